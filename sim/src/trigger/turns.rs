//! The turns of an operator as triggers. An operator who rolls a change out takes each step only when the system is healthy.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};

const PREFIX: &str = "the operator is ready for step ";

/// The mark that the operator reaches at the turn with this `number`.
pub fn mark(number: u32) -> &'static str {
    static MARKS: Mutex<BTreeMap<u32, &str>> = Mutex::new(BTreeMap::new());
    let mut marks = MARKS.lock().unwrap_or_else(PoisonError::into_inner);
    marks.entry(number).or_insert_with(|| format!("{PREFIX}{number}").leak())
}

pub(crate) fn number(mark: &str) -> Option<u32> {
    mark.strip_prefix(PREFIX)?.parse().ok()
}
