//! What clients have left out, which a law that holds must name.

use sim::history::{Event, Fact};
use std::collections::BTreeMap;

/// The reasons, by what was left out.
#[derive(Default)]
pub(super) struct Skips(BTreeMap<String, String>);

impl Skips {
    pub(super) fn observe(&mut self, event: &Event) {
        if let Fact::Skip { what, why } = &event.fact {
            self.0.insert(what.clone(), why.clone());
        }
    }

    /// The `remarks` of a law, followed by what was left out.
    pub(super) fn after(&self, remarks: impl IntoIterator<Item = String>) -> Option<String> {
        let skips = self.0.iter().map(|(what, why)| format!("not judged: {what}, since {why}"));
        let all = Vec::from_iter(remarks.into_iter().chain(skips));
        (!all.is_empty()).then(|| all.join("; "))
    }
}
