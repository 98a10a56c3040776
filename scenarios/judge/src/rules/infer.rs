//! From repeated requests to rules: the counts that each repeat has moved by the same amount. No name decides one.

use super::{Count, Rule, amount, has_text, value};
use crate::stores::Snapshot;
use invariants::outcomes::{Change, Entry, Part};
use serde_json::Value;
use sim::history::Limit;
use std::collections::{BTreeMap, BTreeSet};

/// One request without faults.
pub(crate) struct Repeat {
    pub(crate) before: Snapshot,
    /// The stores at its answer, and between the steps of its job.
    pub(crate) stages: Vec<Snapshot>,
    pub(crate) after: Snapshot,
    pub(crate) entries: Vec<Entry>,
    /// A text that only it has.
    pub(crate) mark: Option<String>,
}

impl Repeat {
    fn moves(&self, count: &Count) -> i64 {
        count.between(&self.before, &self.after, &self.entries)
    }

    /// The counts that it may promise to move. A job that is tried again may add more than one that isn't, so its rows are a least number.
    fn counts(&self, queues: &BTreeSet<String>) -> BTreeMap<Count, Limit> {
        let mut counts = BTreeMap::new();
        for Entry { part, change, fields, before } in self.entries.iter().filter(is_counted) {
            let table = part.name().to_owned();
            match (part, change) {
                // A mail may come twice, since SMTP can't confirm one safely.
                (Part::Call(name), _) => {
                    counts.insert(
                        Count::Calls(table),
                        if name.contains('/') { Limit::Exactly } else { Limit::AtLeast },
                    );
                }
                (_, Change::Added) => {
                    let rows = Count::rows(&table);
                    let answered = self.stages.first().map(|stage| rows.between(&self.before, stage, &[]));
                    let is_own = answered == Some(self.moves(&rows)) && !queues.contains(&table);
                    counts.insert(rows, if is_own { Limit::Exactly } else { Limit::AtLeast });
                    counts.extend(self.endings(&table).map(|count| (count, Limit::AtLeast)));
                }
                (_, Change::Updated(_)) if !queues.contains(&table) => {
                    let is_number =
                        |(_, value): &&(String, Option<String>)| value.as_deref().and_then(amount).is_some();
                    // A sum has one value of each row, and which of a list comes first is chance.
                    let is_single = |path: &String| fields.iter().filter(|(own, _)| own == path).count() == 1;
                    let numbers = fields
                        .iter()
                        .filter(|(path, _)| is_single(path))
                        .filter(is_number)
                        .filter(|(path, _)| before.iter().filter(is_number).any(|(old, _)| old == path));
                    counts.extend(numbers.map(|(path, _)| {
                        (Count::Sum { table: table.clone(), column: path.replace('.', "->") }, Limit::Exactly)
                    }));
                }
                _ => {}
            }
        }
        counts
    }

    /// The new rows of `table`, by the states that the job gives them, and by the columns that it fills.
    fn endings(&self, table: &str) -> impl Iterator<Item = Count> {
        let is_new = |key: &&String| self.after[table].row_before(self.before.get(table), key).is_none();
        let mut having = BTreeSet::new();
        for (key, row) in
            self.after.get(table).into_iter().flat_map(|table| &table.rows).filter(|(key, _)| is_new(key))
        {
            let Some(first) = self.stages.iter().find_map(|stage| stage.get(table)?.rows.get(key)) else {
                continue;
            };
            for (column, last) in crate::fields::of_columns(row.fields.iter()) {
                match (value(first, &column), last) {
                    (None, Some(_)) => having.insert((column, None)),
                    (Some(old), Some(word)) if old != word && is_word(&word) && !column.contains("[]") => {
                        having.insert((
                            column,
                            Some(word.parse::<bool>().map_or(Value::from(word), Value::from).to_string()),
                        ))
                    }
                    _ => false,
                };
            }
        }
        let table = table.to_owned();
        having.into_iter().map(move |test| Count::Rows { table: table.clone(), having: vec![test] })
    }
}

/// A stream may be trimmed at any time.
fn is_counted(entry: &&Entry) -> bool {
    !entry.part.is_stream()
}

/// Whether it may name a state, which a date, an amount or an ID doesn't.
pub(crate) fn is_word(value: &str) -> bool {
    let is_spelt = |word: &str| word.len() > 2 && word.chars().all(char::is_alphabetic);
    let has_digit = value.contains(|letter: char| letter.is_ascii_digit());
    !has_digit || value.split('_').any(is_spelt) && !crate::fields::is_id(value)
}

/// The rules of each operation, from its repeats. Where the team has `given` some, they replace its own. Each count gets a rule
/// in all operations that move it, since only totals are judged.
pub(crate) fn rules(
    all: &[Vec<Repeat>],
    given: &[Option<&Vec<Rule>>],
    queues: &BTreeSet<String>,
) -> Vec<Vec<Rule>> {
    let steady = |repeats: &[Repeat], count: &Count| {
        Some(repeats[0].moves(count))
            .filter(|amount| repeats.iter().all(|repeat| repeat.moves(count) == *amount))
    };
    let own = |(repeats, given): (&Vec<Repeat>, &Option<&Vec<Rule>>)| {
        let rule = |(count, limit): (Count, Limit)| {
            let is_sum = matches!(count, Count::Sum { .. });
            let amount = steady(repeats, &count).filter(|amount| *amount > 0 || is_sum)?;
            Some(Rule::Moves { count, limit, amount })
        };
        let new = repeats[0]
            .entries
            .iter()
            .filter(|entry| entry.change == Change::Added && is_counted(entry))
            .map(|entry| entry.part.name());
        // The first repeat's text must have outlasted the others.
        let keeps = |table: &&str| {
            let last = &repeats[repeats.len() - 1].after;
            repeats.iter().all(|repeat| repeat.mark.as_ref().is_some_and(|mark| has_text(last, table, mark)))
        };
        let reached =
            BTreeSet::from_iter(new).into_iter().filter(keeps).map(|table| Rule::Reaches(table.to_owned()));
        let learned = Vec::from_iter(repeats[0].counts(queues).into_iter().filter_map(rule).chain(reached));
        // A load can only look for text where it is known to stay.
        let is_usable = |rule: &&Rule| matches!(rule, Rule::Moves { .. }) || learned.contains(rule);
        given.map(|given| given.iter().filter(is_usable).cloned().collect()).unwrap_or(learned)
    };
    let mut rules: Vec<Vec<Rule>> = all.iter().zip(given).map(own).collect();
    let count = |rule: &Rule| if let Rule::Moves { count, .. } = rule { Some(count.clone()) } else { None };
    let counts = BTreeSet::from_iter(rules.iter().flatten().filter_map(count));
    for ((repeats, rules), given) in all.iter().zip(&mut rules).zip(given) {
        let named = BTreeSet::from_iter(rules.iter().filter_map(count));
        for count in counts.difference(&named).cloned() {
            rules.extend(match steady(repeats, &count) {
                Some(0) => None,
                Some(amount) if given.is_none() && matches!(count, Count::Sum { .. }) => {
                    Some(Rule::Moves { count, limit: Limit::Exactly, amount })
                }
                _ => Some(Rule::Moves { count, limit: Limit::Any, amount: 0 }),
            });
        }
    }
    rules
}

/// For each column whose last state is counted, all states that it has had.
pub(crate) fn states(all: &[Vec<Repeat>], rules: &[Vec<Rule>]) -> Vec<(String, String, BTreeSet<String>)> {
    let column = |rule: &Rule| match rule {
        Rule::Moves { count: Count::Rows { table, having }, .. } => having
            .first()
            .filter(|(_, state)| state.is_some())
            .map(|(column, _)| (table.clone(), column.clone())),
        _ => None,
    };
    let with_states = |(table, column): (String, String)| {
        let snapshots = all.iter().flatten().flat_map(|repeat| repeat.stages.iter().chain([&repeat.after]));
        let rows =
            snapshots.filter_map(|snapshot| snapshot.get(&table)).flat_map(|table| table.rows.values());
        let states = rows.filter_map(|row| value(row, &column)).collect();
        (table, column, states)
    };
    BTreeSet::from_iter(rules.iter().flatten().filter_map(column)).into_iter().map(with_states).collect()
}

/// The rows and calls of a request that was seen only once.
pub(crate) fn of_one(before: &Snapshot, after: &Snapshot, entries: &[Entry]) -> Vec<Rule> {
    let count = |entry: &Entry| match (&entry.part, &entry.change) {
        (Part::Call(name), _) => Some(Count::Calls(name.clone())),
        (_, Change::Updated(_)) => None,
        (part, _) => Some(Count::rows(part.name())),
    };
    let rule = |count: Count| Rule::Moves {
        amount: count.between(before, after, entries),
        count,
        limit: Limit::Exactly,
    };
    BTreeSet::from_iter(entries.iter().filter(is_counted).filter_map(count)).into_iter().map(rule).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::stores::{changes, tests::table};

    fn repeat(name: &str, [before, answered, after]: [&[&str]; 3]) -> Repeat {
        let [before, answered, after] = [before, answered, after].map(|rows| table(name, rows));
        Repeat { entries: changes(&before, &after), before, stages: vec![answered], after, mark: None }
    }

    fn lines(all: &[Vec<Repeat>]) -> Vec<Vec<String>> {
        let all = rules(all, &vec![None; all.len()], &BTreeSet::new());
        all.iter().map(|rules| rules.iter().map(Rule::to_string).collect()).collect()
    }

    #[test]
    fn the_state_that_a_job_reaches_is_a_rule_whatever_its_name_and_its_attempts_are_not() {
        let order = || repeat("a", [&[], &["lock=done n=0"], &["lock=failed n=1"]]);
        assert_eq!(
            lines(&[vec![order(), order()]]),
            [["+1 rows in a", r#"at least +1 rows in a where lock = "failed""#]]
        );
    }

    #[test]
    fn a_sum_inside_json_is_written_with_an_arrow() {
        let likes = |[from, to]: [u8; 2]| {
            let [from, to] = [from, to].map(|likes| format!(r#"stats={{"likes":{likes}}}"#));
            repeat("a", [&[&from], &[&to], &[&to]])
        };
        assert_eq!(lines(&[vec![likes([1, 2]), likes([2, 3])]]), [["+1 sum of a.stats->likes"]]);
    }

    #[test]
    fn the_numbers_of_a_growing_list_are_no_sum() {
        let grown = |from: &str, to: &str| repeat("a", [&[from], &[to], &[to]]);
        let repeats = vec![grown("ids=[1]", "ids=[1,2]"), grown("ids=[1,2]", "ids=[1,2,3]")];
        assert_eq!(lines(&[repeats]), [[""; 0]]);
    }

    #[test]
    fn a_sum_that_another_operation_overwrites_is_left_open_there() {
        let moved = |from: &str, to: &str| repeat("a", [&[from], &[to], &[to]]);
        let (takes, resets) =
            (vec![moved("n=9", "n=7"), moved("n=7", "n=5")], vec![moved("n=7", "n=9"), moved("n=5", "n=9")]);
        assert_eq!(lines(&[takes, resets]), [["-2 sum of a.n"], ["any sum of a.n"]]);
    }
}
