//! Compares two versions of an application with each other, and a stage of their rollout with both.
//!
//! Versions differ on purpose, so whole outcomes can't be compared. What users have [`Sent`] is the fixed point: a version may
//! rename or move it, but not drop it, double it, or give it to another entity. All functions here are pure.

mod alone;
mod answers;
mod computed;
mod dump;
mod noise;
mod rest;
mod rows;
mod sent;
#[cfg(test)]
mod tests;
mod texts;
mod view;

pub use alone::{compare_calls, compare_echoes, compare_reads, compare_writes, unstored};
pub use answers::{changes, compare_answer, emptied};
pub use computed::{Served, Source, compare_results};
pub use dump::compare_dump;
pub use noise::Noise;
pub use rest::{compare_other_columns, compare_other_fields};
pub use rows::{Renumbering, Table, Tables, changed_columns, compare_carried, compare_written};
pub use sent::Sent;
pub use texts::compare_stored;
pub use view::{Values, View, WHOLE};

use super::{Difference, Mismatch, Part, Reason, Value};
use crate::damage::Damage;

/// A difference, and what identifies it in another run.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Deviation {
    /// Its place or value. That may be private, so it is never shown.
    pub key: String,
    /// The difference, without its `accept` line.
    pub difference: Difference,
}

impl Deviation {
    fn new(part: &Part, key: &str, kind: Mismatch, reason: Reason, sentence: String) -> Self {
        tracing::debug!(part = part.name(), ?kind, ?reason, "versions differ");
        let damage = match kind {
            Mismatch::Missing => Damage::Lost,
            Mismatch::Doubled => Damage::DoneTwice,
            Mismatch::Extra | Mismatch::Changed | Mismatch::Other => Damage::OtherValues,
        };
        let difference =
            Difference { part: Some(part.clone()), kind, ..Difference::new(damage, reason, sentence) };
        Self { key: format!("{}: {key}", part.name()), difference }
    }

    fn at(mut self, path: &str, found: &Values, expected: &Values, sent: &Sent) -> Self {
        let [found, expected] = [found, expected].map(|values| sent.public(values).joined());
        self.difference.values.push(Value { path: path.to_owned(), found, expected, before: None });
        self
    }
}
