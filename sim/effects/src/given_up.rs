//! Requests that the application gives up under a fault. A record of that is no effect, and neither is what it has taken back.

use crate::round::{Round, Sent, Users};
use crate::rules::Count;
use crate::state::{self, Calls, Change, Row, State, changes};
use crate::stores::REDIS_KEY;
use crate::views;
use invariants::effects::ONE;
use serde_json::Value;
use sim::history::Id;
use std::collections::BTreeMap;

/// The words of a call that takes back an earlier one.
const UNDOS: [&str; 7] = ["delete ", "refund", "void", "cancel", "revers", "release", "rollback"];
/// The states of a row that keeps something from others.
const HOLDS: [&str; 4] = ["held", "reserved", "locked", "booked"];
/// Words in the names of tables whose rows add up to a balance.
const LEDGERS: [&str; 2] = ["ledger", "movement"];

type Changes<'a> = BTreeMap<&'a str, Change<'a>>;

/// A row that says that a request has failed, with its table.
type Record<'a> = (&'a str, &'a Row);

impl Users {
    /// The requests of `round` that the application has stored as failed, and `state` without their records and what is taken back.
    pub(crate) fn given_up(&self, round: &Round, state: &State) -> (Vec<Id>, Option<State>) {
        let is_struck = self.is_struck();
        if !is_struck && round.sent.iter().all(|sent| sent.thing.is_some()) {
            return (Vec::new(), None);
        }
        let (changes, is_alone) = (changes(&round.before, state), round.sent.len() == 1);
        let record = |sent: &Sent| match sent.thing {
            None => self.failure(sent, &changes, is_alone),
            // A later request, such as a cancellation, has given it its state.
            Some(_) if sent.is_only_counted && !is_alone => None,
            Some(_) => self.failed_state(sent, &changes, is_alone).filter(|_| is_struck),
        };
        let mut records: BTreeMap<Id, Record<'_>> =
            round.sent.iter().filter_map(|sent| Some((sent.id, record(sent)?))).collect();
        if !is_alone {
            // An application that gives up all requests since the fault hasn't recovered.
            let accepted = || round.sent.iter().filter(|sent| sent.thing.is_some());
            let failing = accepted().filter(|sent| records.contains_key(&sent.id));
            let failing = Vec::from_iter(failing.map(|sent| sent.draft.operation));
            if let Some(last) = accepted().rfind(|sent| failing.contains(&sent.draft.operation)) {
                records.remove(&last.id);
            }
        }
        if records.is_empty() && !state.calls.iter().any(|(kind, calls)| is_undo(kind) || calls.unnamed > 0) {
            return (Vec::new(), None);
        }
        let ids = Vec::from_iter(records.keys().copied());
        let mut net = match ids.len() == round.sent.len() && !ids.is_empty() {
            true => state.without_new_rows(&round.before, |table, _| {
                !(is_alone && changes.get(table).is_some_and(|change| is_left_behind(table, change)))
            }),
            false => state.without_new_rows(&round.before, |table, row| {
                records.values().any(|record| belongs_to((table, row), *record))
            }),
        };
        for (table, record) in records.values() {
            let earlier = changes[table].updated.iter().find(|(_, after)| after == record);
            earlier.into_iter().for_each(|(before, _)| net.restore_states(table, record, before));
        }
        if is_struck {
            self.take_back_calls(round, &ids, &mut net);
        }
        (ids, Some(net))
    }

    /// The record of a request that wasn't acknowledged.
    fn failure<'a>(&self, sent: &Sent, changes: &Changes<'a>, is_alone: bool) -> Option<Record<'a>> {
        // Several new rows of one request are a log, which may also note a failed attempt.
        let tables = changes.iter().filter(|(_, change)| !is_alone || change.added.len() == 1);
        let mut added = tables.flat_map(|(table, change)| change.added.iter().map(|row| (*table, *row)));
        let is_record = |(_, row): &Record<'_>| {
            (is_alone || has_mark(row, sent)) && state::failures(row).any(|word| self.is_unusual(sent, word))
        };
        added.find(is_record).or_else(|| self.failed_state(sent, changes, is_alone))
    }

    /// A row that has a failure in place of the state that `sent` leads to. None counts while another row still has the state that the
    /// answer showed, since a failed payment doesn't end its order. Nor does a failed mail, once the order has its usual state.
    fn failed_state<'a>(&self, sent: &Sent, changes: &Changes<'a>, is_alone: bool) -> Option<Record<'a>> {
        let answer =
            sent.thing.as_ref().and_then(|thing| views::fields(&thing.response, false, &sent.draft.mark));
        let answered = |value: &String| answer.iter().flatten().any(|(_, shown)| shown == value);
        let is_own = |table: &str, row: &Row| {
            let id = answer.iter().flatten().find(|(field, _)| is_id_of(field, table));
            is_alone || has_mark(row, sent) || id.is_some_and(|(_, id)| has_id(row, id.trim_matches('"')))
        };
        let is_main = |table: &str| {
            let path = self.learned.api.operations[sent.draft.operation].path();
            let name = table.split_once('.').map_or(table, |(_, name)| name).to_lowercase();
            let stem = name.split(':').next().unwrap_or_default().trim_end_matches('s');
            path.to_lowercase().split('/').any(|part| part.trim_end_matches('s') == stem)
        };
        let mut record = None;
        for (count, _) in
            self.learned.behaviours[sent.draft.operation].counts().filter(|(_, amount)| *amount > 0)
        {
            let Count::Rows { table, having } = count else { continue };
            let ([(column, Some(usual))], Some((table, change))) =
                (&having[..], changes.get_key_value(&**table))
            else {
                continue;
            };
            let rows = change.added.iter().chain(change.updated.iter().map(|(_, after)| after));
            for (row, value) in
                rows.filter(|row| is_own(table, row)).filter_map(|row| Some((*row, row.get(column)?)))
            {
                let json = value.to_string();
                if json == *usual && ["status", "state"].contains(&column.as_str()) && is_main(table) {
                    return None;
                }
                match value.as_str().filter(|_| json != *usual) {
                    Some(word) if state::is_failure(word) && self.is_unusual(sent, word) => {
                        record = Some((*table, row));
                    }
                    Some(_) if answered(&json) => return None,
                    _ => {}
                }
            }
        }
        record
    }

    /// Whether `sent` never leads to `word` without faults, as a cancellation leads to `cancelled`.
    fn is_unusual(&self, sent: &Sent, word: &str) -> bool {
        self.learned.behaviours[sent.draft.operation]
            .rules
            .iter()
            .all(|rule| !rule.to_string().contains(word))
    }

    /// Takes from `state` the calls that were undone, such as a charge and its refund, those that tell of a request that is
    /// `given_up`, and the mails that no sender could have spared.
    fn take_back_calls(&self, round: &Round, given_up: &[Id], state: &mut State) {
        // Of several requests, any that wasn't acknowledged may be done.
        let may_be_done =
            |sent: &&Sent| (sent.thing.is_some() || round.sent.len() > 1) && !given_up.contains(&sent.id);
        let spare = |state: &State, kind: &String| {
            let count = Count::Calls(kind.clone());
            let sent = round
                .sent
                .iter()
                .filter(|sent| may_be_done(sent) || (is_undo(kind) && !given_up.contains(&sent.id)));
            let rules = sent.flat_map(|sent| self.learned.behaviours[sent.draft.operation].counts());
            let explained: i64 = rules.filter(|(other, _)| **other == count).map(|(_, amount)| amount).sum();
            usize::try_from((count.between(&round.before, state) - explained) / ONE).unwrap_or(0)
        };
        let subtract = |state: &mut State, kind: &String, most: usize| {
            let number = spare(state, kind).min(most);
            state.calls.get_mut(kind).into_iter().for_each(|calls| calls.count -= number);
            number
        };
        let kinds = Vec::from_iter(state.calls.keys().cloned());
        let failed = round.sent.iter().filter(|sent| sent.thing.is_none() || given_up.contains(&sent.id));
        for undo in kinds.iter().filter(|kind| is_undo(kind)) {
            // A request that has failed may be undone although its call never arrived.
            let others = |sent: &&Sent| {
                self.learned.behaviours[sent.draft.operation]
                    .counts()
                    .all(|(count, _)| *count != Count::Calls(undo.clone()))
            };
            let (undos, mut used) = (spare(state, undo), failed.clone().filter(others).count());
            for kind in kinds.iter().filter(|kind| !is_undo(kind) && call(kind).1 == call(undo).1) {
                used = used.max(subtract(state, kind, undos));
            }
            subtract(state, undo, used);
        }
        for kind in &kinds {
            let new = |part: fn(&Calls) -> usize| {
                part(&state.calls[kind]) - round.before.calls.get(kind).map_or(0, part)
            };
            let repeats = new(|calls| calls.unnamed).min(self.mail_repeats.get());
            let most = new(|calls| calls.notices).min(given_up.len()) + repeats;
            subtract(state, kind, most);
        }
    }
}

/// The words and the receiver of a kind of call.
fn call(kind: &str) -> (&str, &str) {
    kind.rsplit_once(" to ").unwrap_or((kind, ""))
}

/// Whether a failed request has left a reservation in `table`, or an entry that no second one cancels.
fn is_left_behind(table: &str, change: &Change<'_>) -> bool {
    let [row] = change.added[..] else { return false };
    let holds = |(column, value): (&String, &Value)| {
        ["status", "state"].contains(&column.as_str())
            && value.as_str().is_some_and(|text| HOLDS.contains(&&*text.to_lowercase()))
    };
    state::failures(row).next().is_none()
        && (row.iter().any(holds) || LEDGERS.iter().any(|word| table.to_lowercase().contains(word)))
}

pub(crate) fn is_undo(kind: &str) -> bool {
    UNDOS.iter().any(|word| call(kind).0.to_lowercase().contains(word))
}

fn has_mark(row: &Row, sent: &Sent) -> bool {
    row.values().any(|value| value.to_string().contains(&sent.draft.mark))
}

/// Whether a field of this name has the ID of a row in `table`, as `id` and `order_id` have for `db.orders`.
fn is_id_of(field: &str, table: &str) -> bool {
    let [field, table] =
        [field, table].map(|name| name.rsplit('.').next().unwrap_or_default().to_lowercase());
    field.strip_suffix("id").is_some_and(|stem| table.starts_with(stem.trim_end_matches(['_', 'y'])))
}

fn has_id(row: &Row, id: &str) -> bool {
    let key = row.get(REDIS_KEY).and_then(Value::as_str).unwrap_or_default();
    key.split(':').any(|part| part == id)
        || row.get("id").is_some_and(|own| own.to_string().trim_matches('"') == id)
}

/// Whether a row is `record`, or refers to it.
fn belongs_to((table, row): Record<'_>, (its_table, record): Record<'_>) -> bool {
    let refers = |(column, value): (&String, &Value)| {
        column != "id" && is_id_of(column, its_table) && record.get("id") == Some(value)
    };
    (table == its_table && row == record) || row.iter().any(refers)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::state::tests::state;
    use serde_json::json;

    #[test]
    fn a_reservation_or_a_single_entry_is_not_taken_back() {
        let (before, after) = (
            State::default(),
            state(&json!({
                "holds": [{"id": 1, "status": "held"}], "freed": [{"id": 1, "status": "released"}], "lines": [{"id": 1, "count": 2}],
                "ledger": [{"id": 1, "amount": -5}], "stock_movements": [{"id": 1, "by": -1}, {"id": 2, "by": 1}],
            })),
        );
        let all = changes(&before, &after);
        let left = all.iter().filter(|(table, change)| is_left_behind(table, change));
        assert_eq!(Vec::from_iter(left.map(|(table, _)| *table)), ["holds", "ledger"]);
    }
}
