//! Compares two versions of an application with each other, and a stage of their rollout with both.
//!
//! Versions differ on purpose, so whole outcomes can't be compared. What users have [`Sent`] is the fixed point: a version may
//! rename or move it, but not drop it, double it, or give it to another entity. All functions here are pure.
//!
//! A *user's entry* is an object or a row in an answer that has a sent value. The case of a sent value that is a single word
//! doesn't matter, nor do zeros at the end of decimals. The change fails if, in the new version:
//!
//! - a mail, a mail's link with a token, or a writing call vanishes or doubles (`no-call`, `doubled`);
//! - reads or pages no longer show a sent value, or show it altered (`dropped`);
//! - a sent value that no read showed is no longer stored anywhere (`dropped`);
//! - a list lacks, gains or repeats a user's entry (`dropped`, `differs`, `doubled`);
//! - a request no longer adds its row to a folder or surviving table, nor elsewhere (`dropped`);
//! - a request no longer deletes any row, and makes no other write instead (`dropped`);
//! - an update is no longer made, and the next read shows that (`dropped`);
//! - an update ignores a sent value (`dropped`);
//! - a field of a user's entry becomes empty, or a stored list gets shorter (`dropped`);
//! - the same data gives another total or state, or a number becomes 0 (`differs`);
//! - a user's entry gets a value that it had earlier, or another entry has (`differs`);
//! - a user's entry gets another number or flag, or an answer another top-level flag (`differs`);
//! - a user's stored row has another flag, or other digits than were sent (`differs`);
//! - a request deletes more rows than before from a table with users' data (`differs`);
//! - a sent text is escaped differently, or a password is exposed (`differs`, `dropped`);
//! - an answer loses its content type, a needed header, or a cookie's `HttpOnly` (`differs`);
//! - an answer no longer redirects to the address that its request names (`differs`);
//! - a body is no longer valid JSON or XML (`differs`).
//!
//! Only its looks say whether a number is a total or a setting. Such a guess may lower a failure to a warning, but never hides
//! the difference. These differences warn:
//!
//! - Any other field of a successful answer, a mail or an outside call has another value, such as a count, a date or a message.
//!   The word is `other-result`.
//! - A page that reads a store has another figure among the same words, or another text in a user's entry.
//! - A list has another order, since ordinary commits often intend that.
//! - A user's stored row has another value, even if no read shows it, or a sent figure is kept only in another unit.
//! - A write is lost, moved or doubled in a way that the list above doesn't name, or a request deletes from a further table.
//! - A field outside users' entries has become empty, or a field is gone and no new one has its value.
//! - A request that was refused as invalid is accepted.
//!
//! A smoke test has few users, and doesn't read all that it stores. So these differences warn too, even if every answer is the
//! same:
//!
//! - A statement to PostgreSQL or MySQL has lost its condition on a column, such as that of the owner. It isn't lost if a new
//!   statement of the operation tests that column of the same table, or if the column is gone.
//! - A folder gets files with another extension in place of the old ones, so the old files may no longer be read.
//! - A sent value that the old version keeps in a plain file is in no file, row or read any more. It may only be compressed, so
//!   this doesn't fail.
//!
//! One mistake changes many values, so most of these warnings wait until nothing fails.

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
