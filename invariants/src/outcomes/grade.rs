//! How much each difference from one reference weighs.

use super::difference::{self, Difference, Value};
use super::mask::{Parts, VOLATILE};
use super::{Change, Circumstance, Class, Comparison, Disturbance, Entry, Part};
use std::collections::BTreeSet;

/// A trial after masking.
pub(super) struct Masked<'a> {
    pub(super) comparison: &'a Comparison,
    pub(super) observed: Parts,
    /// The repeats of each reference, and whether its answers fit the observed ones.
    pub(super) references: Vec<(Vec<Parts>, bool)>,
    /// What had changed when the fault hit.
    pub(super) earlier: Parts,
    pub(super) has_failure: bool,
}

pub(super) fn of<'a>(parts: &'a Parts, part: &Part) -> &'a [Entry] {
    parts.get(part).map_or(&[], Vec::as_slice)
}

pub(super) fn values_at<'a>(parts: &'a Parts, part: &Part, path: &'a str) -> impl Iterator<Item = &'a str> {
    let fields = of(parts, part).iter().flat_map(|entry| &entry.fields);
    fields.filter(move |(other, _)| other == path).filter_map(|(_, value)| value.as_deref())
}

impl Masked<'_> {
    fn all_repeats(&self) -> impl Iterator<Item = &Parts> {
        self.references.iter().flat_map(|(repeats, _)| repeats)
    }

    /// The differences from the reference with these `repeats`, each with its class.
    pub(super) fn graded(&self, repeats: &[Parts]) -> Vec<(Class, Difference)> {
        let parts: BTreeSet<&Part> = self.observed.keys().chain(repeats[0].keys()).collect();
        let mut graded = Vec::new();
        for part in parts {
            let found = of(&self.observed, part);
            let is_unread = matches!(part, Part::Read(_)) && found.is_empty();
            if is_unread || repeats.iter().any(|repeat| of(repeat, part) == found) {
                continue;
            }
            let is_steady = repeats.iter().all(|repeat| of(repeat, part) == of(&repeats[0], part));
            let all = difference::between(found, of(&repeats[0], part));
            let class = |one: &Difference| match &self.comparison.disturbance {
                _ if !is_steady => Class::Note,
                // Equal entries count once, and in a race their times may be equal too.
                Disturbance::Race
                    if part.is_stream()
                        && matches!(one, Difference::Missing(entry) if found.contains(entry)) =>
                {
                    Class::Note
                }
                Disturbance::Race => self.in_race(one),
                Disturbance::Fault { of_refusals, .. }
                    if matches!(part, Part::Table(_)) && of_refusals.contains(part.name()) =>
                {
                    self.after_fault(one, &all).max(Class::Decision)
                }
                Disturbance::Fault { .. } => self.after_fault(one, &all),
                Disturbance::Circumstance { what: Circumstance::Callback(delivery), .. } => {
                    self.after_callback(*delivery, one, &repeats[0])
                }
                Disturbance::Circumstance { what, .. } => self.under(what, one, &all),
                Disturbance::Repeat { has_key, has_id } => self.after_repeat(one, *has_key, *has_id),
            };
            let worst = |one| match () {
                () if self.is_time_of_job(one) => Class::Decision,
                // An entry is a message to others, as a call is.
                () if part.is_stream() => Class::Call,
                () => Class::WrongResult,
            };
            graded.extend(all.iter().map(|one| (class(one).max(worst(one)), one.clone())));
        }
        graded
    }

    /// Whether only times or IDs differ in a new row that workers poll. They may note a stage that a job can skip.
    fn is_time_of_job(&self, difference: &Difference) -> bool {
        let Difference::Changed(row, values) = difference else { return false };
        row.change == Change::Added
            && self.comparison.queues.contains(row.part.name())
            && values.iter().all(Value::is_volatile)
    }

    pub(super) fn is_input(&self, part: &Part) -> bool {
        self.comparison.inputs.contains(part.name())
    }

    fn in_race(&self, difference: &Difference) -> Class {
        let part = &difference.entry().part;
        match (part, difference) {
            (Part::Read(_), _) | (Part::Call(_), Difference::Changed(..)) => Class::Decision,
            (Part::Call(_), _) if self.is_known(part) => Class::Call,
            (Part::Call(_), _) => Class::Note,
            // A request that fails may have noted when it came, or why it failed.
            _ if self.has_failure && (is_touch(difference) || !self.is_known(part)) => Class::Note,
            _ if self.is_input(part) => Class::WrongResult,
            // Nothing keeps two writers of a file apart, so it may have parts of both.
            (_, Difference::Changed(..)) if is_folder(part) => Class::WrongResult,
            // This part is as after one order, and the rest as after another.
            _ if self.is_as_after_one(part) => Class::WrongResult,
            (_, Difference::Doubled(_)) if !self.has_failure => Class::Decision,
            _ => Class::Note,
        }
    }

    /// Whether `part` is as after an order that fits the answers.
    fn is_as_after_one(&self, part: &Part) -> bool {
        let mut fitting = self.references.iter().filter(|(_, fits)| *fits).flat_map(|(repeats, _)| repeats);
        fitting.any(|repeat| of(repeat, part) == of(&self.observed, part))
    }

    fn after_repeat(&self, difference: &Difference, has_key: bool, has_id: bool) -> Class {
        let class = match &difference.entry().part {
            Part::Call(_) => Class::Call,
            part @ Part::Table(_) if self.is_input(part) && !is_touch(difference) => Class::WrongResult,
            Part::Table(_) if (has_key || has_id) && matches!(difference, Difference::Doubled(_)) => {
                Class::WrongResult
            }
            Part::Table(_) | Part::Read(_) => Class::Note,
        };
        if has_key { class } else { class.max(Class::Decision) }
    }

    /// `all` are the differences of its part.
    fn under(&self, circumstance: &Circumstance, difference: &Difference, all: &[Difference]) -> Class {
        let (part, values) = (&difference.entry().part, difference.values());
        let number = |value: &Option<String>| value.as_deref().and_then(|text| text.parse::<u64>().ok());
        // It has kept a value from before the job, and lacks one that only the job gives.
        let is_stuck = |value: &Value| {
            let was_there = |one: &Option<String>| {
                one.as_deref().map(|one| values_at(&self.earlier, part, &value.path).any(|old| old == one))
            };
            !value.is_volatile()
                && was_there(&value.found) == Some(true)
                && was_there(&value.expected) == Some(false)
        };
        match (circumstance, part, difference) {
            (Circumstance::Start, ..)
                if values.iter().any(|one| number(&one.found) > number(&one.expected)) =>
            {
                Class::WrongResult
            }
            (Circumstance::Start, ..) => Class::Note,
            (Circumstance::Midway, ..) if self.is_unheard_of(difference.entry()) => Class::Decision,
            (Circumstance::Midway, ..) => Class::Note,
            (Circumstance::Burst, ..) => self.in_race(difference),
            (Circumstance::Reads | Circumstance::Replica, Part::Read(_), _) => Class::Call,
            // Any value may follow from the text, so only work that isn't done counts.
            (Circumstance::Text, Part::Table(_), Difference::Changed(..)) if values.iter().any(is_stuck) => {
                Class::WrongResult
            }
            (
                Circumstance::Text,
                _,
                Difference::Changed(..) | Difference::Extra(_) | Difference::Doubled(_),
            ) => Class::Note,
            _ => self.after_fault(difference, all),
        }
    }

    /// `all` are the differences of its part.
    fn after_fault(&self, difference: &Difference, all: &[Difference]) -> Class {
        let entry @ Entry { part, .. } = difference.entry();
        let is_log = |one: &Difference| matches!(one, Difference::Extra(row) if row.change == Change::Added && !self.is_leftover(row));
        match (part, difference) {
            (Part::Read(_), _) => Class::Decision,
            // An alarm, or a call that takes another back.
            (Part::Call(_), _) if !self.is_known(part) => Class::Note,
            (Part::Call(_), _) => Class::Call,
            // No transaction spans a file and its row, and a file too many is the lesser harm.
            _ if is_log(difference) && part.name().starts_with(super::FILES) => Class::Decision,
            _ if is_log(difference) => Class::Note,
            // A table of attempts has a row for each, and numbers them.
            (_, Difference::Changed(..)) if entry.change == Change::Added && all.iter().any(is_log) => {
                Class::Note
            }
            (_, Difference::Changed(_, values)) if !values.iter().any(|value| self.is_harm(entry, value)) => {
                Class::Note
            }
            // A library that resumes its work at the start counts that, and polls nothing.
            (_, Difference::Changed(_, values))
                if self.has_moved_on(entry) && values.iter().all(Value::is_one_more) =>
            {
                Class::Decision
            }
            _ => Class::WrongResult,
        }
    }

    /// Whether a new row has reached another state since the fault, as that of a job does.
    fn has_moved_on(&self, Entry { part, change, fields, .. }: &Entry) -> bool {
        let is_later = |(path, value): &(String, Option<String>)| {
            let earlier = Vec::from_iter(values_at(&self.earlier, part, path));
            value
                .as_deref()
                .filter(is_word)
                .is_some_and(|word| !earlier.is_empty() && !earlier.contains(&word))
        };
        *change == Change::Added && fields.iter().any(is_later)
    }

    /// Whether a read has a value that no reference has in its place. A mix of earlier and later values is usual.
    fn is_unheard_of(&self, Entry { part, fields, .. }: &Entry) -> bool {
        fields.iter().any(|(path, value)| {
            let known = Vec::from_iter(self.all_repeats().flat_map(|repeat| values_at(repeat, part, path)));
            value.as_deref().is_some_and(|value| !known.is_empty() && !known.contains(&value))
        })
    }

    /// Whether some reference has entries in `part`.
    pub(super) fn is_known(&self, part: &Part) -> bool {
        self.all_repeats().any(|repeat| repeat.contains_key(part))
    }

    /// Whether a row of interrupted work stays where later work reads it, with no word that says so.
    fn is_leftover(&self, Entry { part, fields, .. }: &Entry) -> bool {
        let is_usual = |(path, value): &(String, Option<String>)| {
            let mut known =
                self.all_repeats().chain([&self.earlier]).flat_map(|parts| values_at(parts, part, path));
            value.as_deref().filter(is_word).is_none_or(|word| known.any(|other| other == word))
        };
        self.is_input(part)
            && of(&self.earlier, part).iter().any(|row| row.change == Change::Added)
            && fields.iter().all(is_usual)
    }

    fn is_harm(&self, Entry { part, change, .. }: &Entry, value: &Value) -> bool {
        let was_there =
            |found: &str| values_at(&self.earlier, part, &value.path).any(|earlier| earlier == found);
        let is_stuck = value.found == value.before || value.found.as_deref().is_none_or(was_there);
        let is_job = *change == Change::Added && self.comparison.queues.contains(part.name());
        match () {
            // Workers count their attempts.
            () if is_job && value.is_number() => is_stuck,
            // They also keep the last error and the time of the next attempt.
            () if value.expected.is_none() && !is_stuck => false,
            () => is_stuck || value.is_number() || self.is_input(part),
        }
    }

    /// Whether the application has met the fault by storing another end than it ever reaches without one, such as `failed` for `paid`.
    pub(super) fn has_given_up(&self) -> bool {
        self.observed.values().flatten().any(|row| self.records_failure(row))
    }

    fn records_failure(&self, Entry { part, fields, .. }: &Entry) -> bool {
        let is_other_end = |(path, value): &(String, Option<String>)| {
            let usual: BTreeSet<&str> =
                self.all_repeats().flat_map(|repeat| values_at(repeat, part, path)).collect();
            value.as_deref().filter(is_word).is_some_and(|value| {
                usual.iter().any(is_word)
                    && !values_at(&self.observed, part, path).any(|found| usual.contains(found))
                    && !values_at(&self.earlier, part, path).any(|earlier| earlier == value)
            })
        };
        matches!(part, Part::Table(_)) && fields.iter().any(is_other_end)
    }

    /// Whether the request itself is stored as failed, while an old row keeps a number as after its success, such as a balance.
    pub(super) fn keeps_amount(&self) -> bool {
        let is_job = |row: &&Entry| self.comparison.queues.contains(row.part.name());
        let is_taken_anyway = |row: &Entry| matches!(&self.comparison.disturbance, Disturbance::Fault { of_refusals, .. } if of_refusals.contains(row.part.name()));
        let is_kept = |row: &Entry| {
            let is_amount = |(path, value): &(String, Option<String>)| {
                value.as_deref().is_some_and(|value| {
                    value.parse::<f64>().is_ok()
                        && self
                            .all_repeats()
                            .any(|repeat| values_at(repeat, &row.part, path).any(|usual| usual == value))
                })
            };
            matches!(row.change, Change::Updated(_))
                && self.is_input(&row.part)
                && !is_taken_anyway(row)
                && row.fields.iter().any(is_amount)
        };
        let rows = self.observed.values().flatten().filter(|row| !is_job(row));
        let (failed, others): (Vec<&Entry>, Vec<&Entry>) = rows.partition(|row| self.records_failure(row));
        !failed.is_empty() && others.into_iter().any(is_kept)
    }

    /// Whether a usual call was made, and no other that could take it back.
    pub(super) fn keeps_call(&self) -> bool {
        let calls = || self.observed.keys().filter(|part| matches!(part, Part::Call(_)));
        calls().next().is_some() && calls().all(|part| self.is_known(part))
    }
}

/// Whether it is a folder on a disk, and no bucket.
fn is_folder(part: &Part) -> bool {
    part.name().strip_prefix(super::FILES).is_some_and(|path| path.starts_with('/'))
}

/// Whether it may name a state, which a date, an amount or an ID doesn't.
pub(super) fn is_word(value: &&str) -> bool {
    *value != VOLATILE && !value.contains(|letter: char| letter.is_ascii_digit())
}

/// Whether only times or IDs of an old row differ.
pub(super) fn is_touch(difference: &Difference) -> bool {
    matches!(difference, Difference::Changed(row, values) if row.change != Change::Added && values.iter().all(Value::is_volatile))
}
