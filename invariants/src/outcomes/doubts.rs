//! The places where only a guess makes an outcome mild or right. A bug looks just the same there, so they are not judged.
//!
//! These are such places:
//!
//! - Both requests of a race succeed, though the second is refused in serial order, and the stored data is right. A one-time
//!   token may be used twice, or a second click may do no harm.
//! - A race adds a further row to a table that is only appended to. That table may be a ledger, or a log.
//! - After a fault, a table has a second row with other numbers, and no word marks it as failed. It may be a second payment, or
//!   the record of an attempt.
//! - A retry after a stored failure leaves a table or a call as no reference does, as with a second debit.
//! - Since a fault, a field has other values, and each request changes them again. It may be a wrong total, or an average age.
//! - A column keeps ordinary text as it was sent, but not unusual text. The text may be damaged, or escaped on purpose.
//! - After a backup is restored, another store still has the ID of a lost row, which a new row gets. The new row may then count
//!   as already seen.

use super::difference::number;
use super::evidence::are_other_words;
use super::mask::{self, Mask, VOLATILE};
use super::oracle::ANSWERS;
use super::{
    Change, Comparison, Difference, Disturbance, Mismatch, Outcome, Part, Reason, Value, accepting, label,
};
use crate::damage::Damage;
use std::collections::BTreeSet;

/// A number below this is no time since 1970.
const COUNT_MAX: f64 = 1e9;

impl Comparison {
    /// The fields with counts or amounts that differ between the references too, such as a counter in memory. They are masked like
    /// times and IDs, so a wrong value there passes.
    pub fn masked_numbers(&self) -> BTreeSet<String> {
        let mask = Mask::of(self.trial.references.iter());
        let (mut numbers, mut others) = (BTreeSet::new(), BTreeSet::new());
        for repeat in self.trial.references.iter().flat_map(|one| &one.repeats) {
            let is_id = |((part, path), _): &((&Part, &str), &str)| {
                self.context.id_columns.get(part.name()).is_some_and(|column| column == path)
            };
            let ids = BTreeSet::from_iter(mask::fields(&repeat.entries).filter(is_id).map(|(_, id)| id));
            for (place, value) in mask::fields(&repeat.entries) {
                if number(Some(value)).is_none_or(|value| value.abs() >= COUNT_MAX) {
                    others.insert(place);
                } else if mask.hides(place, value) && !ids.contains(value) {
                    numbers.insert(place);
                }
            }
        }
        numbers
            .difference(&others)
            .map(|(part, path)| format!("{} in {}", label(path), part.name()))
            .collect()
    }

    /// The doubts about an outcome with these `differences`, of which none fails.
    pub(super) fn doubts(&self, differences: &[Difference]) -> Vec<Difference> {
        let of_rows = differences.iter().filter_map(|one| {
            let (part, why) = (one.part.as_ref()?, self.may_be_harmful(one)?);
            self.doubt(one.damage, part.name(), &format!("{} gets {why}", part.name()))
        });
        let of_steps =
            self.context.doubts.iter().filter_map(|(part, why)| self.doubt(Damage::OtherValues, part, why));
        let why = "both requests succeed, though the second is refused one after the other, so a token or a download may be used twice";
        let of_answers = self.serves_twice().then(|| self.doubt(Damage::Race, ANSWERS, why)).flatten();
        of_rows.chain(of_steps).chain(of_answers).collect()
    }

    /// A doubt about `part`, unless the team has accepted that `damage` there.
    pub(super) fn doubt(&self, damage: Damage, part: &str, why: &str) -> Option<Difference> {
        let accept = accepting(damage.word(), part, &self.operation);
        let sentence = format!("{why}; if that is fine, add to the rules file: {accept}");
        (!self.is_accepted(damage, part))
            .then(|| Difference { accept, ..Difference::new(damage, Reason::Unseen, sentence) })
    }

    /// What a further row may be, if the table has taken it for a log's or an attempt's.
    fn may_be_harmful(&self, one: &Difference) -> Option<&'static str> {
        let part = one.part.as_ref().filter(|part| part.is_lasting() && !part.has_files())?;
        match (&self.disturbance, one.reason, one.kind) {
            _ if one.row.is_some() || self.queues.contains(part.name()) => None,
            (Disturbance::Race, Reason::Bookkeeping, Mismatch::Extra | Mismatch::Doubled) => {
                Some("a further row in a race, which is harmless in a log, but not in a ledger")
            }
            (Disturbance::Fault { .. }, Reason::Trace, Mismatch::Extra) => self
                .is_second_row(part, &one.values)
                .then_some("a second row with other values, and no word in it marks a failed attempt"),
            _ => None,
        }
    }

    /// Whether `part` gets more rows than from the request alone, and the one with these `values` has only the usual words.
    fn is_second_row(&self, part: &Part, values: &[Value]) -> bool {
        let rows = |outcome: &Outcome| {
            let added = outcome.entries.iter().filter(|one| one.part == *part && one.change == Change::Added);
            Vec::from_iter(added.cloned())
        };
        let usual = Vec::from_iter(self.trial.references.iter().flat_map(|one| &one.repeats).map(rows));
        let is_usual = |value: &Value| {
            let fields = usual.iter().flatten().flat_map(|row| &row.fields);
            let mut known = fields.filter(|(path, _)| *path == value.path).flat_map(|(_, known)| known);
            let found = value.found.as_deref().filter(|found| *found != VOLATILE);
            found.is_none_or(|found| known.any(|known| !are_other_words(known, found)))
        };
        let retry = match &self.disturbance {
            Disturbance::Fault { retry: Some(retry), .. } => retry,
            _ => &self.trial,
        };
        let most = usual.iter().map(Vec::len).max().unwrap_or(0);
        most > 0 && rows(&retry.observed).len() > most && values.iter().all(is_usual)
    }

    /// Whether an operation succeeds twice in a race, and in no serial order. HTTP allows that for a `PUT` or a `DELETE`.
    fn serves_twice(&self) -> bool {
        let is_idempotent = self.setup.requests.iter().any(|one| ["PUT", "DELETE"].contains(&&*one.method));
        let is_refused =
            |repeat: &Outcome| repeat.answers.iter().flatten().any(|one| one.status >= Some(400));
        let mut repeats = self.trial.references.iter().flat_map(|one| &one.repeats);
        self.disturbance == Disturbance::Race
            && self.context.operations.len() < 2
            && !is_idempotent
            && (0..2).all(|request| self.trial.is_success(request))
            && repeats.any(is_refused)
            && !self.trial.references.iter().any(|one| self.trial.fits(one))
    }
}
