//! Gives the oracle what counts can't show: new rows and calls with other values than without faults, and effects that can't be seen.

use super::{Load, Sent};
use crate::clock::now;
use crate::lesson::{Column, Write, columns};
use crate::requests::vary;
use crate::rules::Count;
use crate::stores::{self, Snapshot};
use invariants::outcomes::{
    Change, Circumstance, Comparison, Disturbance, Entry, Fields, Outcome, Part, Reference, Trial,
};
use sim::history::{Fact, Limit};
use sim::time::{sleep, timeout};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// The time for a control, of which it sends for half at most. It fits into the default drain.
const CONTROL_TIME: Duration = Duration::from_secs(30);
/// The pause after each of its writes.
const PACE: Duration = Duration::from_millis(200);

/// A usual value that a new row or a call lacks.
#[derive(Debug, PartialEq)]
pub(super) struct Odd {
    pub(super) part: Part,
    column: Column,
    /// Both have only the values of that column.
    found: Fields,
    expected: Fields,
}

impl Odd {
    /// The found and the expected number.
    fn numbers(&self) -> Option<[f64; 2]> {
        let sum = |all: &Fields| {
            all.iter().map(|(_, value)| value.as_ref()?.parse::<f64>().ok()).sum::<Option<f64>>()
        };
        (self.found.len() == self.expected.len()).then_some([sum(&self.found)?, sum(&self.expected)?])
    }

    fn is_amount(&self) -> bool {
        matches!(self.part, Part::Call(_)) && self.numbers().is_some()
    }

    /// Whether one of `changes` takes the usual value from a row, as a timer or a later request may.
    pub(super) fn comes_with_age(&self, changes: &[Entry]) -> bool {
        changes
            .iter()
            .any(|row| row.part == self.part && self.expected.iter().all(|own| row.before.contains(own)))
    }
}

/// New rows and calls, each with its columns by path.
struct Effects(Vec<(Entry, BTreeMap<String, Column>)>);

/// How often some writes must have given each usual value.
type Needed = BTreeMap<Column, usize>;

impl Effects {
    fn new<'a>(entries: impl IntoIterator<Item = &'a Entry>) -> Self {
        let added = entries.into_iter().filter(|entry| entry.change == Change::Added);
        Self(added.map(|entry| (entry.clone(), columns(entry))).collect())
    }

    fn count(&self, part: &Part) -> usize {
        self.0.iter().filter(|(entry, _)| entry.part == *part).count()
    }

    fn lacks(&self, column: Column, needed: &Needed) -> bool {
        let count = self.0.iter().filter(|(_, all)| all.values().any(|own| *own == column)).count();
        needed.get(&column).is_some_and(|least| count < *least)
    }

    /// The entry that most likely should have `column`. `None` unless one of them or of the `earlier` ones has it, since an ID may
    /// differ between runs.
    fn odd(&self, column: Column, needed: &Needed, earlier: &Self) -> Option<Odd> {
        let (example, usual, path) =
            self.0.iter().chain(&earlier.0).find_map(|(entry, all)| {
                Some((entry, all, all.iter().find(|(_, own)| **own == column)?.0))
            })?;
        let others =
            self.0.iter().filter(|(entry, own)| entry.part == example.part && own.get(path) != Some(&column));
        let (nearest, _) = others.max_by_key(|(_, own)| {
            let is_unusual = own.get(path).is_some_and(|other| !needed.contains_key(other));
            (is_unusual, usual.iter().filter(|(path, column)| own.get(*path) == Some(column)).count())
        })?;
        let [found, expected] = [nearest, example]
            .map(|entry| entry.fields.iter().filter(|(own, _)| own == path).cloned().collect());
        Some(Odd { part: example.part.clone(), column, found, expected })
    }
}

fn needed<'a>(usual: impl Iterator<Item = &'a Column>) -> Needed {
    let mut all = Needed::new();
    usual.for_each(|column| *all.entry(*column).or_default() += 1);
    all
}

/// The number of rows or calls that `writes` promise in `part`.
fn promised(writes: &[&Write], part: &Part) -> usize {
    let whole = [Count::rows(part.name()), Count::Calls(part.name().to_owned())];
    let counts = writes.iter().flat_map(|write| write.counts());
    let own = counts.filter(|(count, limit, _)| {
        whole.contains(count) && matches!(limit, Limit::Exactly | Limit::AtLeast)
    });
    own.filter_map(|(.., amount)| usize::try_from(amount / invariants::effects::ONE).ok()).sum()
}

impl Load {
    /// The values for which the oracle fails the writes that were `sent`. They have led to `changes`, and to all but the `earlier` calls.
    /// Unless the round `has_counts` that are right, a value may lack only because its whole row or call does.
    pub(super) fn odd_values(
        &self,
        sent: &[Sent],
        changes: &[Entry],
        earlier: usize,
        has_counts: bool,
    ) -> Vec<Odd> {
        let write = |one: &Sent| &self.writes[one.position].1;
        let acknowledged = Vec::from_iter(sent.iter().filter(|one| one.response.is_some()).map(write));
        let (sent, calls) = (Vec::from_iter(sent.iter().map(write)), self.application.calls(|_| true));
        let (effects, earlier) =
            (Effects::new(changes.iter().chain(&calls[earlier..])), Effects::new(&calls[..earlier]));
        let needed = needed(acknowledged.iter().flat_map(|write| &write.values));
        let lacks = |odd: &Odd| has_counts && effects.lacks(odd.column, &needed);
        // A request that fails may leave any row, but no call with another amount than all others.
        let is_only_amount = |odd: &Odd| {
            sent.iter().flat_map(|write| &write.values).filter(|own| **own == odd.column).count()
                == promised(&sent, &odd.part)
        };
        let is_wrong = |odd: &Odd| match odd.is_amount() {
            true => lacks(odd) || is_only_amount(odd),
            false => lacks(odd) && sim::fault::ended() > 0 && !odd.comes_with_age(changes),
        };
        // A job counts its attempts in its row, or has a row or a call for each.
        let counts_attempts = |odd: &Odd| {
            let has_states = self.steady.states.iter().any(|(table, ..)| table == odd.part.name());
            odd.numbers().is_some_and(|[found, usual]| [0.0, 1.0].contains(&usual) && found > usual)
                && (has_states || effects.count(&odd.part) > promised(&sent, &odd.part))
        };
        let fails = |odd: &Odd| {
            let verdict = self.writer(odd).and_then(|write| self.comparison(write, &[odd]).verdict());
            verdict.is_some_and(|one| one.severity.fails())
        };
        let all = needed.keys().filter_map(|column| effects.odd(*column, &needed, &earlier));
        all.filter(|odd| is_wrong(odd) && !counts_attempts(odd) && fails(odd)).collect()
    }

    /// The first write that usually gives what `odd` lacks, if all that do promise their row or call.
    fn writer(&self, odd: &Odd) -> Option<&Write> {
        let mut all =
            self.writes.iter().map(|(_, write)| write).filter(|write| write.values.contains(&odd.column));
        all.clone().next().filter(|_| all.all(|write| promised(&[write], &odd.part) > 0))
    }

    /// Sends the round's writes once more in `state`, now that no fault is left, and returns the `odd` values that these lack too.
    /// `None` unless they have their effects.
    async fn control(&self, state: &Snapshot, odd: &[Odd]) -> Option<BTreeSet<Column>> {
        let positions = Vec::from_iter(self.round.borrow().sent.iter().map(|one| one.position));
        let (earlier, end, mut sent) =
            (self.application.calls(|_| true).len(), now() + CONTROL_TIME / 2, Vec::new());
        for (position, turn) in positions.into_iter().zip(self.turns.get()..).take_while(|_| now() < end) {
            let (index, write) = &self.writes[position];
            let request =
                vary::varied(&self.exchanges[*index].request, &write.places, turn + super::TURN_MIN);
            let answer = self.ask(&request, Some(write)).await;
            sent.extend(answer.is_ok_and(|response| response.status < 400).then_some(write));
            sleep(PACE).await;
        }
        let needed = needed(sent.iter().flat_map(|write| &write.values));
        sleep(self.steady.settling.clamp(CONTROL_TIME / 6, CONTROL_TIME / 3)).await;
        let changes = stores::changes(state, &self.look().await.ok()?);
        let effects = Effects::new(changes.iter().chain(&self.application.calls(|_| true)[earlier..]));
        let is_tried = |one: &Odd| {
            needed.contains_key(&one.column) && effects.count(&one.part) >= promised(&sent, &one.part)
        };
        let volatile =
            odd.iter().filter(|one| effects.lacks(one.column, &needed) || one.comes_with_age(&changes));
        odd.iter().all(is_tried).then(|| volatile.map(|one| one.column).collect())
    }

    /// A comparison for each write that has `odd` values in `state`, or effects that can't be seen.
    pub(super) async fn compare_values(&self, state: &Snapshot, odd: &[Odd]) -> Vec<Fact> {
        // A wrong amount in a call counts even if it stays.
        let volatile = match odd.iter().all(Odd::is_amount) {
            true => Some(BTreeSet::new()),
            false => timeout(CONTROL_TIME, self.control(state, odd)).await.ok().flatten(),
        };
        let compare = |(_, write): &(usize, Write)| {
            let (wrong, others): (Vec<&Odd>, Vec<&Odd>) = odd
                .iter()
                .filter(|one| self.writer(one).is_some_and(|own| own.name == write.name))
                .partition(|one| {
                    one.is_amount() || volatile.as_ref().is_some_and(|all| !all.contains(&one.column))
                });
            let mut comparison = self.comparison(write, &wrong);
            comparison.context.unseen.extend(others.iter().filter(|_| volatile.is_none()).map(|one| {
                format!(
                    "{} has unusual values, and the requests that would show whether that is normal fail or are too slow",
                    one.part.name()
                )
            }));
            comparison.verdict()?;
            Some(Fact::Compare { experiment: String::new(), json: serde_json::to_string(&comparison).ok()? })
        };
        self.writes.iter().filter_map(compare).collect()
    }

    fn comparison(&self, write: &Write, odd: &[&Odd]) -> Comparison {
        let outcome = |side: fn(&Odd) -> &Fields| {
            let mut parts = BTreeMap::<Part, Fields>::new();
            odd.iter()
                .for_each(|one| parts.entry(one.part.clone()).or_default().extend_from_slice(side(one)));
            let entry = |(part, fields)| Entry { part, change: Change::Added, fields, before: Vec::new() };
            Outcome { answers: Vec::new(), entries: parts.into_iter().map(entry).collect() }
        };
        let (observed, expected) = (outcome(|one| &one.found), outcome(|one| &one.expected));
        let disturbance = Disturbance::Circumstance { what: Circumstance::Requests, earlier: Vec::new() };
        let references = vec![Reference::new("a request without faults", vec![expected])];
        let mut comparison = Comparison::new(write.name.clone(), disturbance, Trial { observed, references });
        comparison.accepted.clone_from(&self.accepted);
        comparison.queues.clone_from(&self.steady.queues);
        comparison.context.unseen.clone_from(&write.unseen);
        comparison.setup.is_new_check = true;
        comparison
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn row(kind: &str, cents: i32) -> Entry {
        let fields = [("kind", kind.to_owned()), ("cents", cents.to_string())];
        Entry {
            part: Part::Table("db.ledger".to_owned()),
            change: Change::Added,
            fields: fields.map(|(path, value)| (path.to_owned(), Some(value))).into(),
            before: Vec::new(),
        }
    }

    /// What is odd in `rows`, after two requests that each add a debit and a credit.
    fn odd(rows: &[(&str, i32)]) -> Vec<[f64; 2]> {
        let usual = [row("debit", -5), row("credit", 5)].map(|row| columns(&row));
        let needed = needed(usual.iter().chain(&usual).flat_map(BTreeMap::values));
        let effects = Effects::new(&Vec::from_iter(rows.iter().map(|(kind, cents)| row(kind, *cents))));
        let lacking = needed.keys().filter(|column| effects.lacks(**column, &needed));
        lacking
            .filter_map(|column| effects.odd(*column, &needed, &Effects::new(&[])))
            .map(|one| one.numbers().unwrap())
            .collect()
    }

    #[test]
    fn each_acknowledged_request_needs_its_usual_values() {
        let found = odd(&[("debit", -5), ("credit", 5), ("credit", 0), ("debit", -5)]);
        assert_eq!(found, [[0.0, 5.0]]);
        let found = odd(&[("debit", -5), ("credit", 5), ("credit", 5), ("debit", 5)]);
        assert_eq!(found, [[5.0, -5.0]]);
    }

    #[test]
    fn neither_the_row_of_a_failed_request_is_odd_nor_a_value_of_another_run() {
        assert!(odd(&[("debit", -5), ("credit", 5), ("failed", 0), ("debit", -5), ("credit", 5)]).is_empty());
        assert!(odd(&[("debit", -7), ("credit", 7), ("debit", -7), ("credit", 7)]).is_empty());
    }
}
