//! Tells updates from inserts in Redis, where one command does both.

use decode::{Call, Reply};
use std::collections::{BTreeMap, BTreeSet};

/// The words that have been written to each key, by its role and name.
#[derive(Debug, Default)]
pub(crate) struct Rewrites(BTreeMap<(String, String), BTreeSet<String>>);

impl Rewrites {
    /// Notes a write to the role `to`. If its key existed, returns the names and values that are new in it.
    pub(crate) fn add(&mut self, to: &str, call: &Call, reply: &Reply) -> Option<String> {
        // A script's name and the number of its keys come before the first key.
        let before_key = if call.action.contains(' ') { 3 } else { 1 };
        let mut parts = call.text.splitn(before_key + 2, ' ').skip(before_key);
        let key = (to.to_owned(), parts.next()?.to_owned());
        // HSET answers with the number of new fields.
        let existed = self.0.contains_key(&key) || (call.action == "HSET" && reply.text == "0");
        let known = self.0.entry(key).or_default();
        let new = names(parts.next().unwrap_or_default()).filter(|word| known.insert((*word).to_owned()));
        let new = Vec::from_iter(new).join(" ");
        existed.then_some(new)
    }
}

/// The parts of `text` that may name a column or a state.
pub(crate) fn names(text: &str) -> impl Iterator<Item = &str> {
    text.split(|sign: char| !sign.is_alphanumeric() && sign != '_').filter(|word| !word.is_empty())
}
