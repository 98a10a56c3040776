//! The table that grades each difference in a store, a call or a read.
//!
//! A rule sees one column, or one whole row or call. So an excuse covers only its own difference.
//!
//! A low severity needs evidence that a difference is mild. Suppose an order ends as `paid` in the references. If it stays
//! `pending` after a fault, the work is stuck, which is of high severity. If it ends as `failed`, the application has given it
//! up. That excuses the missing work, but wouldn't excuse a second debit.

use super::difference::{Delta, Mismatch, Value};
use super::evidence::{Evidence, are_other_words};
use super::mask::{Parts, VOLATILE, entries, values_at};
use super::{Change, Circumstance, Delivery, Disturbance, Entry, Part, Reason};

type Rule = fn(&Case<'_>) -> bool;

/// The first rule that applies gives the reason. Without one, a difference is [`Reason::Unexplained`].
const TABLE: [(Rule, Reason); 23] = [
    (|case| case.is_part_of_giving_up(), Reason::RecordedFailure),
    (|case| case.follows_from_the_experiment(), Reason::Trace),
    (|case| case.loses_a_job(), Reason::LostWrite),
    (|case| case.is_equal_by_chance(), Reason::Trace),
    (|case| case.is_spare_key(), Reason::Trace),
    (|case| case.records_an_attempt(), Reason::Trace),
    (|case| case.records_a_repeat(), Reason::Trace),
    (|case| case.is_other_path_of_callback(), Reason::Trace),
    (|case| case.varies_without_faults(), Reason::Unseen),
    (|case| case.circumstance() == Some(&Circumstance::Midway), Reason::AnswerOnly),
    (|case| case.is_done_anyway(), Reason::NotPromised),
    (|case| case.has_no_promised_order(), Reason::NotPromised),
    (|case| case.is_in_a_log(), Reason::Bookkeeping),
    (|case| case.is_note_of_a_job(), Reason::Bookkeeping),
    (|case| case.is_spare_file(), Reason::Bookkeeping),
    (|case| case.expires(), Reason::Repaired),
    (|case| case.is_repaired_later(), Reason::Repaired),
    (|case| case.lacks_file(), Reason::MissingFile),
    (|case| case.bypasses_a_check() && !case.is_side_effect(), Reason::CheckBypassed),
    (|case| case.is_done_twice(), Reason::DoneTwice),
    (|case| case.loses_a_write(), Reason::LostWrite),
    (|case| case.is_confirmed_work() && case.is_as_at_fault(), Reason::Stuck),
    (|case| case.bypasses_a_check(), Reason::SideEffect),
];

/// One difference from one reference.
#[derive(Clone, Copy)]
pub(super) struct Case<'a> {
    pub(super) evidence: &'a Evidence<'a>,
    /// The repeats of the reference.
    pub(super) expected: &'a [Parts],
    pub(super) delta: &'a Delta,
    /// The column, if the entry is changed.
    pub(super) value: Option<&'a Value>,
}

/// What the rules are made of.
impl Case<'_> {
    pub(super) fn reason(&self) -> Reason {
        TABLE.iter().find(|(applies, _)| applies(self)).map_or(Reason::Unexplained, |(_, reason)| *reason)
    }

    fn part(&self) -> &Part {
        &self.delta.entry.part
    }

    fn rows<'p>(&self, parts: &'p Parts) -> &'p [Entry] {
        entries(parts, self.part())
    }

    fn is_table(&self) -> bool {
        matches!(self.part(), Part::Table(_))
    }

    fn is_new(&self) -> bool {
        self.delta.entry.change == Change::Added
    }

    fn is_missing(&self) -> bool {
        self.delta.kind == Mismatch::Missing
    }

    /// Whether it is a new row or a call too many.
    fn is_surplus(&self) -> bool {
        self.is_new() && matches!(self.delta.kind, Mismatch::Extra | Mismatch::Doubled)
    }

    /// Whether it is a time or an ID in an old row.
    fn is_touch(&self) -> bool {
        !self.is_new() && self.value.is_some_and(Value::is_volatile)
    }

    fn is_one_more(&self) -> bool {
        self.value.and_then(Value::excess) == Some(1.0)
    }

    fn disturbance(&self) -> &Disturbance {
        &self.evidence.comparison.disturbance
    }

    fn circumstance(&self) -> Option<&Circumstance> {
        self.disturbance().circumstance()
    }

    fn delivery(&self) -> Option<Delivery> {
        if let Some(Circumstance::Callback(delivery)) = self.circumstance() { Some(*delivery) } else { None }
    }

    fn is_race(&self) -> bool {
        *self.disturbance() == Disturbance::Race || self.circumstance() == Some(&Circumstance::Burst)
    }

    /// Whether something went wrong that the application may react to.
    fn is_fault(&self) -> bool {
        self.disturbance().earlier().is_some() && !self.is_race() && self.delivery().is_none()
    }

    fn is_confirmed_work(&self) -> bool {
        self.is_fault() && self.evidence.is_confirmed && self.part().is_lasting()
    }

    fn was_at_fault(&self, path: &str, text: &str) -> bool {
        values_at(&self.evidence.earlier, self.part(), path).contains(&text)
    }

    /// Whether the column hasn't moved since the fault, or has been set back.
    fn is_as_at_fault(&self) -> bool {
        self.value.is_some_and(|Value { path, found, before, .. }| {
            found == before || found.as_deref().is_none_or(|found| self.was_at_fault(path, found))
        })
    }

    /// Whether a row of interrupted work stays, with no state that says so.
    fn is_leftover(&self) -> bool {
        self.is_surplus()
            && self.rows(&self.evidence.earlier).iter().any(|row| row.change == Change::Added)
            && !self.evidence.endings(&self.delta.entry).contains(&false)
            && !self.has_own_state()
    }

    /// Whether a state of the row is one that neither the references nor the rows at the fault have, while these two differ.
    fn has_own_state(&self) -> bool {
        self.delta.entry.fields.iter().any(|(path, value)| {
            let then = values_at(&self.evidence.earlier, self.part(), path);
            let usual = self.evidence.usual_values(self.part(), path);
            let is_own = |value: &str| then.iter().chain(&usual).all(|known| are_other_words(known, value));
            usual.iter().any(|end| !then.contains(end)) && value.as_deref().is_some_and(is_own)
        })
    }

    /// Whether all usual rows of its table were there at the fault, so that a further one repeats them.
    fn was_complete(&self) -> bool {
        let usual = self.rows(&self.expected[0]);
        !usual.is_empty() && usual.iter().all(|row| self.rows(&self.evidence.earlier).contains(row))
    }

    /// Whether a callback has left no mark in this part, or a state is as without it.
    fn lacks_callback(&self) -> bool {
        self.evidence.without_last().any(|without| {
            let is_old_state = |Value { path, found, expected, .. }: &Value| {
                found.as_deref().zip(expected.as_deref()).is_some_and(|(found, expected)| {
                    are_other_words(found, expected) && values_at(without, self.part(), path).contains(&found)
                })
            };
            // Rows that it adds, as to a history, may name the old state too.
            let adds_none = self.rows(without).len() == self.rows(&self.expected[0]).len();
            self.rows(without) == self.rows(&self.evidence.observed)
                || adds_none && self.value.is_some_and(is_old_state)
        })
    }

    fn has_only_expiring_effects(&self) -> bool {
        self.evidence.usual_parts().all(|part| part.expires() || matches!(part, Part::Read(_)))
    }
}

/// The rules that show a difference to be mild.
impl Case<'_> {
    /// A stored failure explains its own state, and work that is absent or undone. It explains no further amount or call.
    fn is_part_of_giving_up(&self) -> bool {
        let is_own_row = self.evidence.failures.contains(&self.delta.entry);
        let is_explained = |value: &Value| {
            // Undoing a change raises the version of its row.
            let is_undone = self.delta.values.iter().any(|other| other.found == other.before);
            self.is_as_at_fault()
                || value.is_volatile()
                || !value.is_number() && (is_own_row || self.is_new())
                || self.is_one_more() && is_undone
                || is_own_row && self.is_new() && !value.is_doubled()
        };
        self.evidence.has_given_up()
            && match self.value {
                Some(value) => self.is_table() && is_explained(value),
                None => self.is_missing() || is_own_row && self.delta.kind == Mismatch::Extra,
            }
    }

    /// The references had other texts, another order or another moment.
    fn follows_from_the_experiment(&self) -> bool {
        let is_stuck = |value: &Value| {
            let was_there = |text: &Option<String>| Some(self.was_at_fault(&value.path, text.as_deref()?));
            !value.is_volatile()
                && (was_there(&value.found), was_there(&value.expected)) == (Some(true), Some(false))
        };
        let is_known = |(path, value): &(String, Option<String>)| {
            let known = self.evidence.usual_values(self.part(), path);
            value.as_deref().is_none_or(|value| known.is_empty() || known.contains(&value))
        };
        match self.circumstance() {
            Some(Circumstance::Text) => {
                // More words may give more rows of an index, which look alike without their IDs.
                let is_doubled = self.delta.kind == Mismatch::Doubled
                    && (!self.is_table()
                        || self.evidence.has_sent_value(&self.delta.entry)
                            && self.rows(&self.expected[0]).len() == 1
                            && self.rows(&self.evidence.observed).len() == 2);
                !(self.is_missing() || is_doubled || self.is_table() && self.value.is_some_and(is_stuck))
            }
            Some(Circumstance::Start) => self.value.and_then(Value::excess).is_none_or(|excess| excess < 0.0),
            Some(Circumstance::Midway) => {
                self.delta.entry.fields.iter().all(is_known) || self.varies_without_faults()
            }
            Some(Circumstance::Burst) => self.varies_without_faults(),
            // Equal entries of a stream count once, and in a race their times may be equal too.
            _ => {
                self.is_race()
                    && self.part().is_stream()
                    && self.is_missing()
                    && self.rows(&self.evidence.observed).contains(&self.delta.entry)
            }
        }
    }

    /// A column may refer to old and new rows of several tables. The ID of a new one escapes the mask if it equals an old one's.
    fn is_equal_by_chance(&self) -> bool {
        self.value.is_some_and(|Value { found, expected, .. }| {
            expected.as_deref() == Some(VOLATILE)
                && found.as_deref().is_some_and(|found| self.evidence.has_generated(found))
        })
    }

    /// Beside other effects or after a failure, a key that expires is a cache or a lock.
    fn is_spare_key(&self) -> bool {
        let is_data = || match (self.disturbance(), self.value) {
            (_, Some(value)) if value.is_volatile() => false,
            (Disturbance::Race, Some(_)) => true,
            (Disturbance::Race | Disturbance::Fault { .. }, _) => {
                self.delta.kind != Mismatch::Extra && self.has_only_expiring_effects()
            }
            _ => false,
        };
        self.part().expires()
            && !(self.evidence.is_confirmed && self.evidence.is_usual(self.part()) && is_data())
    }

    fn expires(&self) -> bool {
        self.part().expires() && !(self.is_race() && self.has_only_expiring_effects())
    }

    /// An attempt that fails may leave an alarm, a compensation, a row of its own, an error text or a count.
    fn records_an_attempt(&self) -> bool {
        let (evidence, part) = (self.evidence, self.part());
        let has_failed = !evidence.is_confirmed || evidence.has_given_up();
        if !self.is_fault() {
            return self.is_race()
                && has_failed
                && (self.is_touch() || self.is_surplus() && !evidence.is_usual(part));
        }
        let is_extra = self.is_surplus() && self.delta.kind == Mismatch::Extra && !part.has_files();
        let is_like_success =
            || evidence.repeats().any(|repeat| self.rows(repeat).contains(&self.delta.entry));
        match (part, self.value) {
            (Part::Read(_), _) => false,
            (Part::Call(_), _) => {
                !evidence.is_usual(part)
                    && (has_failed || evidence.usual_parts().all(|usual| usual.receiver() != part.receiver()))
            }
            (_, Some(value)) => {
                let is_job = self.is_new() && evidence.is_queue(part);
                let has_row_for_each =
                    self.rows(&evidence.observed).len() > self.rows(&self.expected[0]).len();
                let is_error =
                    value.expected.is_none() && (self.is_new() || has_failed || evidence.is_queue(part));
                self.is_new() && has_row_for_each && value.is_number()
                    || !self.is_as_at_fault() && (is_error || is_job && value.is_number())
            }
            _ if !is_extra || self.is_leftover() && evidence.is_input(part) && !evidence.has_given_up() => {
                false
            }
            _ if !evidence.is_usual(part) => {
                has_failed || evidence.is_queue(part) || !evidence.is_input(part)
            }
            _ if has_failed => evidence.has_given_up() || !is_like_success(),
            _ => !self.was_complete(),
        }
    }

    /// A request that comes again may be logged and counted.
    fn records_a_repeat(&self) -> bool {
        let is_noticed = match (self.disturbance(), self.delivery()) {
            (Disturbance::Repeat { .. }, _) => false,
            (_, Some(Delivery::Again { is_noticed })) => is_noticed,
            _ => return false,
        };
        let is_logged = !self.evidence.is_usual(self.part())
            || !self.evidence.is_input(self.part()) && (is_noticed || self.delta.kind == Mismatch::Extra);
        self.is_table()
            && (self.value.is_some_and(Value::is_volatile)
                || self.is_surplus() && is_logged
                || self.delivery().is_some() && self.is_new() && self.is_one_more())
    }

    /// A callback at another time may skip a state, or be kept for later. That shows in histories and versions.
    fn is_other_path_of_callback(&self) -> bool {
        let is_history = || match self.value {
            Some(value) if value.is_number() => value.excess().is_some_and(|excess| excess.abs() <= 1.0),
            _ if self.is_table() => self.is_new(),
            _ => self.is_missing() && self.delivery() != Some(Delivery::Early),
        };
        matches!(self.delivery(), Some(Delivery::Early | Delivery::Late | Delivery::OutOfOrder))
            && (self.is_touch()
                || self.is_surplus() && !self.evidence.is_usual(self.part())
                || !self.lacks_callback() && is_history())
    }

    fn varies_without_faults(&self) -> bool {
        self.expected.iter().any(|repeat| self.rows(repeat) != self.rows(&self.expected[0]))
    }

    /// A refusal or a restart makes the same change without any fault.
    fn is_done_anyway(&self) -> bool {
        self.evidence.is_changed_by_refusals(self.part())
            || self.evidence.comparison.is_work_of_start(self.delta, self.value)
    }

    /// Nothing says that a command acts once, or what a callback means after a user's later request.
    fn has_no_promised_order(&self) -> bool {
        match self.delivery() {
            None => *self.disturbance() == Disturbance::Repeat { has_key: false, has_id: false },
            // Whatever it means, it doubles no call and no amount.
            Some(Delivery::Late) => match self.value {
                Some(value) => !value.is_doubled(),
                None => self.is_table() || self.delta.kind != Mismatch::Doubled,
            },
            // In the other order, there may be nothing to take back.
            Some(Delivery::OutOfOrder) if self.rows(&self.evidence.observed).is_empty() => {
                self.lacks_callback()
            }
            Some(_) => !self.evidence.is_confirmed,
        }
    }

    /// A row that a fault takes from a log isn't excused: that may be the entry of a ledger.
    fn is_in_a_log(&self) -> bool {
        let is_unread = self.is_table() && self.is_new() && !self.evidence.is_input(self.part());
        match self.delivery() {
            Some(Delivery::Again { is_noticed: true }) => self.is_table() && self.is_surplus(),
            // An early callback may take a code path that writes no log row.
            Some(Delivery::Early | Delivery::OutOfOrder) => is_unread && self.is_missing(),
            _ => {
                is_unread
                    && self.evidence.comparison.context.logs.contains(self.part().name())
                    && (self.is_race() || self.is_surplus())
            }
        }
    }

    /// A job may skip a stage whose time it notes. One that is resumed finishes with one more attempt.
    fn is_note_of_a_job(&self) -> bool {
        let is_resumed = |value: &Value| {
            matches!(value.expected.as_deref(), Some("0" | "1"))
                && self.is_one_more()
                && !self.evidence.endings(&self.delta.entry).is_empty()
        };
        let is_time = |value: &Value| value.is_volatile() && self.evidence.is_queue(self.part());
        self.is_new() && self.value.is_some_and(|value| is_time(value) || is_resumed(value))
    }

    /// No transaction spans a file and its row, and a file too many is the lesser harm.
    fn is_spare_file(&self) -> bool {
        let has_rows = self.evidence.usual_parts().any(|part| part.is_lasting() && !part.has_files());
        let is_draft =
            self.delta.kind == Mismatch::Extra && self.is_fault() && !self.evidence.is_input(self.part());
        self.part().has_files() && self.is_surplus() && (has_rows || is_draft)
    }

    /// Later requests leave the table as they do after the reference, and not by overwriting or deleting what differs.
    fn is_repaired_later(&self) -> bool {
        let (Some([observed, reference, alone]), Some(sequel)) =
            (&self.evidence.sequel, &self.evidence.comparison.context.sequel)
        else {
            return false;
        };
        let keeps_work = match self.value {
            Some(Value { path, expected, .. }) => {
                let [with, without] = [reference, alone].map(|parts| values_at(parts, self.part(), path));
                with != without
                    && (!without.is_empty() || expected.as_deref().is_some_and(|one| with.contains(&one)))
            }
            None if self.is_missing() => self.is_new() && self.rows(observed).contains(&self.delta.entry),
            None => self.rows(reference) != self.rows(alone),
        };
        sequel.tables.contains(self.part().name())
            && self.rows(observed) == self.rows(reference)
            && keeps_work
    }
}

/// The rules that show a breach of the application's own intent.
impl Case<'_> {
    /// An accepted job that never runs is lost, even if all that it would have written expires.
    fn loses_a_job(&self) -> bool {
        let (evidence, of_jobs) = (self.evidence, &self.evidence.comparison.context.of_jobs);
        let mut effects = evidence.usual_parts().filter(|part| of_jobs.contains(part.name()));
        matches!(self.disturbance(), Disturbance::Fault { .. })
            && evidence.is_confirmed
            && self.is_missing()
            && of_jobs.contains(self.part().name())
            && !self.varies_without_faults()
            && effects.all(|part| part.expires() && entries(&evidence.observed, part).is_empty())
    }

    fn lacks_file(&self) -> bool {
        let evidence = self.evidence;
        let is_removal = |entry: &Entry| matches!(entry.change, Change::Removed(_));
        let mut folders = evidence.usual_parts().filter(|part| part.has_files());
        if self.part().has_files() {
            let is_gone = self.value.is_none()
                && self.is_missing() != is_removal(&self.delta.entry)
                && !self.is_surplus();
            is_gone && evidence.usual_parts().any(|part| part.is_lasting() && !part.has_files())
        } else if self.is_missing() && is_removal(&self.delta.entry) {
            folders.any(|folder| entries(&evidence.observed, folder).iter().any(is_removal))
        } else {
            let files = |parts: &Parts, folder| {
                entries(parts, folder).iter().filter(|one| one.change == Change::Added).count()
            };
            let lacks = |folder| {
                evidence.repeats().any(|usual| files(usual, folder) > files(&evidence.observed, folder))
            };
            self.is_table() && self.is_leftover() && folders.any(lacks)
        }
    }

    fn bypasses_a_check(&self) -> bool {
        let is_guard = self.evidence.comparison.context.guards.contains(self.part().name());
        let matters =
            self.part().receiver().is_some() || self.is_table() && self.evidence.is_input(self.part());
        self.is_race()
            && self.evidence.is_confirmed
            && (is_guard && self.value.is_none()
                || self.evidence.is_refused_in_order() && matters
                || self.shares_a_name())
    }

    /// Whether it only goes with the work of a request: a time, a count, a job, or a row that no user has asked for.
    fn is_side_effect(&self) -> bool {
        let evidence = self.evidence;
        // What a deletion adds is mostly a note about it, or an orphan.
        let deletes = evidence.comparison.setup.requests.iter().any(|request| request.method == "DELETE");
        let is_unasked = self.is_table()
            && self.is_surplus()
            && !evidence.has_sent_value(&self.delta.entry)
            && (deletes || !evidence.is_refused_in_order());
        let is_job = evidence.is_queue(self.part())
            && !evidence.comparison.context.guards.contains(self.part().name());
        self.is_touch() || self.is_recounted() || is_job || is_unasked
    }

    /// Whether two new rows have one text, which the application makes unique in serial order.
    fn shares_a_name(&self) -> bool {
        self.value.is_some_and(|value @ Value { path, found, expected, .. }| {
            let count = |parts, text: &Option<String>| {
                values_at(parts, self.part(), path)
                    .into_iter()
                    .filter(|own| Some(*own) == text.as_deref())
                    .count()
            };
            let (observed, usual) = (&self.evidence.observed, &self.expected[0]);
            self.is_table()
                && self.is_new()
                && !value.is_number()
                && found.as_deref() != Some(VOLATILE)
                && [count(observed, found), count(usual, found), count(usual, expected)] == [2, 1, 1]
        })
    }

    /// Whether it is a number that a request computes anew from other rows. Those still have each write.
    fn is_recounted(&self) -> bool {
        self.value.is_some_and(Value::is_number)
            && self.evidence.comparison.context.recounted.contains(self.part().name())
    }

    fn is_done_twice(&self) -> bool {
        let is_repeated = self.is_surplus() && !self.rows(&self.expected[0]).is_empty();
        match (self.disturbance(), self.circumstance()) {
            (_, Some(Circumstance::Start)) => true,
            (Disturbance::Repeat { has_key, .. }, _) => *has_key && self.part().is_lasting(),
            _ => self.is_confirmed_work() && (is_repeated || self.value.is_some_and(Value::is_doubled)),
        }
    }

    fn loses_a_write(&self) -> bool {
        let evidence = self.evidence;
        if self.is_race() {
            let is_shared = evidence.comparison.context.shared.contains(self.part().name());
            // An update of a table without a key shows as a new row too.
            let added = self.rows(&evidence.observed).iter().filter(|row| row.change == Change::Added);
            let is_one_row = !self.is_new() || is_shared && added.count() == 1;
            let is_overwritten =
                is_one_row && self.value.is_some_and(|value| !value.is_volatile()) && !self.is_recounted();
            // A value that nobody has read isn't stale, and a row that no user has sent isn't theirs.
            let is_read = !evidence.comparison.context.unread.contains(self.part().name());
            let is_gone = self.is_new() && self.is_missing() && self.part().is_lasting();
            evidence.is_confirmed
                && (is_overwritten && is_read || is_gone && evidence.has_sent_value(&self.delta.entry))
        } else if self.delivery() == Some(Delivery::Early) {
            self.is_table() && self.value.is_some() && self.lacks_callback()
        } else {
            let is_unchanged = |value: &Value| !self.is_new() && value.found == value.before;
            self.is_confirmed_work() && (self.is_missing() || self.value.is_some_and(is_unchanged))
        }
    }
}
