//! Tells the calls that [`RARE_CALL`](crate::fault::RARE_CALL) stands for.

use crate::file_pattern::FilePattern;
use std::collections::BTreeMap;

#[derive(Default)]
pub(super) struct Rarity {
    /// By role, call, kind of file, and whether the call has returned.
    counts: BTreeMap<(String, String, String, bool), u64>,
}

impl Rarity {
    /// Counts a call by a node of `role`. Returns whether it is rare.
    pub(super) fn count(&mut self, role: &str, name: &str, file: Option<&str>, returned: bool) -> bool {
        let Some(file) = file.filter(|file| FilePattern::is_state(file)) else { return false };
        let kind = (role.to_owned(), name.to_owned(), FilePattern::kind_of(file), returned);
        let count = self.counts.entry(kind).or_default();
        *count += 1;
        count.is_power_of_two()
    }
}
