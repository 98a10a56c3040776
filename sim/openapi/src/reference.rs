//! Follows `$ref`.

use crate::{entries, items, join};
use percent_encoding::percent_decode_str;
use serde_json::Value;
use std::collections::BTreeSet;

/// A longer chain of references is taken for a cycle.
const MAX_CHAIN: usize = 12;

/// A `$ref` that leads nowhere: to a URL, to a file or an entry that is missing, or into a cycle of references.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct DeadEnd(String);

impl DeadEnd {
    /// Names a reference of `document` by its file, even if the files are [joined](crate::join).
    pub fn new(document: &Value, reference: &str) -> Self {
        Self(join::unjoined(document, reference).unwrap_or_else(|| reference.to_owned()))
    }
}

impl std::fmt::Display for DeadEnd {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(formatter, "`$ref` to {} leads nowhere", self.0)
    }
}

/// What a reference points to, which may be another reference.
pub fn target<'a>(document: &'a Value, reference: &str) -> Option<&'a Value> {
    document.pointer(&percent_decode_str(reference.strip_prefix('#')?).decode_utf8_lossy())
}

/// What `value` refers to, or else itself. At a dead end, that is the last reference.
pub fn follow<'a>(document: &'a Value, value: &'a Value) -> &'a Value {
    let step = |value: &&'a Value| target(document, value["$ref"].as_str()?);
    std::iter::successors(Some(value), step).take(MAX_CHAIN).last().unwrap_or(value)
}

/// What `value` refers to, or else itself.
///
/// # Errors
/// If it leads nowhere.
pub fn resolve<'a>(document: &'a Value, value: &'a Value) -> Result<&'a Value, DeadEnd> {
    let last = follow(document, value);
    last["$ref"].as_str().map_or(Ok(last), |reference| Err(DeadEnd::new(document, reference)))
}

/// All references of a document that lead nowhere.
pub fn dead_ends(document: &Value) -> BTreeSet<DeadEnd> {
    let (mut found, mut open) = (BTreeSet::new(), vec![document]);
    while let Some(value) = open.pop() {
        found.extend(resolve(document, value).err());
        open.extend(entries(value).map(|(_, inner)| inner).chain(items(value)));
    }
    found
}
