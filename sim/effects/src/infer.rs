//! From repeated requests to rules: what each repeat has changed in the same way, and nothing else changes.

use crate::rewrites::names;
use crate::rules::{Count, Rule};
use crate::state::{Change, Row, State, amount, changes, is_bookkeeping};
use crate::stores::{INSIDE, REDIS_KEY};
use crate::traffic::Queue;
use crate::views::{ABSENT, AS_SENT, Fields, STATUS};
use serde_json::Value;
use sim::history::Limit;
use std::collections::{BTreeMap, BTreeSet};

/// A longer text is no state or kind.
const LABEL_CHARS_MAX: usize = 40;
/// How many fields of one view are judged.
const FIELDS_MAX: usize = 6;

/// One request without faults.
#[derive(Default)]
pub(crate) struct Trial {
    pub(crate) mark: String,
    pub(crate) before: State,
    pub(crate) after: State,
    /// The fields of its answer.
    pub(crate) answer: Fields,
    /// By key.
    pub(crate) views: BTreeMap<String, Sight>,
}

/// What a view showed.
pub(crate) struct Sight {
    /// `None` for a view of what the request made.
    pub(crate) before: Option<Fields>,
    pub(crate) after: Fields,
}

/// The repeats of one operation.
#[derive(Default)]
pub(crate) struct Repeats {
    pub(crate) name: String,
    pub(crate) trials: Vec<Trial>,
    /// Tables, each with the assignments of a statement that updates it. For Redis, these are the new words.
    pub(crate) updates: BTreeSet<(String, String)>,
    /// The tables and columns whose numbers a second request for the same things changes.
    pub(crate) tallies: BTreeSet<(String, String)>,
    /// Roles that it calls, and that have steps of their own. Their stores show whether they deduplicate.
    pub(crate) keepers: BTreeSet<String>,
}

/// What says nothing about a request.
#[derive(Default)]
pub(crate) struct Noise {
    /// Tables and kinds of call that grow or shrink without writing requests.
    pub(crate) places: BTreeSet<String>,
    /// Columns that change so.
    columns: BTreeSet<(String, String)>,
    /// A job may be queued twice or stay behind, so long as it is done once.
    pub(crate) queues: BTreeSet<Queue>,
    /// The names of nodes, which say who did the work.
    pub(crate) nodes: Vec<String>,
}

impl Noise {
    /// Adds what has changed in a time without writing requests.
    pub(crate) fn add(&mut self, before: &State, after: &State) {
        for (table, change) in changes(before, after) {
            if !change.added.is_empty() || change.removed > 0 {
                self.places.insert(table.to_owned());
            }
            self.columns
                .extend(changed_cells(&change).map(|(column, ..)| (table.to_owned(), column.clone())));
        }
        let has_grown = |kind: &&String| Count::Calls((*kind).clone()).between(before, after) != 0;
        self.places.extend(after.calls.keys().filter(has_grown).cloned());
    }

    /// Whether `place` is left out of all rules. A table with the `things` that users see is no queue, even if it is polled.
    pub(crate) fn hides(&self, place: &str, things: &BTreeSet<&str>) -> bool {
        let is_queue = |queue: &Queue| match queue {
            Queue::Table(table) => table == place,
            Queue::Keys(start) => place.starts_with(start),
        };
        let is_table = !matches!(Count::read(place), Some(Count::Calls(_)));
        self.places.contains(place)
            || (!things.contains(place)
                && ((is_table && (is_about_tries(place) || is_technical(place)))
                    || self.queues.iter().any(is_queue)))
    }

    fn hides_column(&self, table: &str, column: &str) -> bool {
        is_bookkeeping(column) || self.columns.contains(&(table.to_owned(), column.to_owned()))
    }

    /// Whether `value` may be a state or a kind. One with digits may be an ID or a date, which another run doesn't share.
    fn is_label(&self, value: &Value) -> bool {
        let is_word = |text: &str| {
            text.len() <= LABEL_CHARS_MAX
                && !text.contains(|letter: char| letter.is_ascii_digit())
                && !self.nodes.iter().any(|node| text.contains(node))
        };
        value.is_boolean() || value.as_str().is_some_and(is_word)
    }
}

/// Whether a table or a kind of row records the tries of a request, which faults may add or leave behind.
fn is_about_tries(name: &str) -> bool {
    ["idempoten", "attempt", "job_run", "task_run"].iter().any(|word| name.to_lowercase().contains(word))
}

/// Whether keys of this pattern serve the work, and hold no result of it. `tokens` and `claims` may be what users own.
fn is_technical(pattern: &str) -> bool {
    const WORDS: &str = "cache cached lock locks lease fence fencing epoch version rev etag metric metrics retry retries worker workers";
    let pattern = pattern.to_lowercase();
    let mut words =
        pattern.split_once('.').map_or("", |(_, keys)| keys).split(|sign: char| !sign.is_alphabetic());
    pattern.contains(':') && words.any(|word| WORDS.split(' ').any(|known| known == word))
}

/// Whether a kind of row says that a try has begun.
fn is_beginning(kind: &str) -> bool {
    ["started", "processing", "claimed", "sending"].iter().any(|word| kind.to_lowercase().contains(word))
}

/// The columns that differ in updated rows, each with its value before and after.
fn changed_cells<'a>(change: &'a Change<'a>) -> impl Iterator<Item = (&'a String, &'a Value, &'a Value)> {
    change.updated.iter().flat_map(|(before, after)| {
        let cells =
            after.iter().map(|(column, value)| (column, before.get(column).unwrap_or(&Value::Null), value));
        cells.filter(|(_, before, after)| before != after)
    })
}

/// Why a count is judged.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Reason {
    /// Rows of the kind that a request adds. Faults may add rows of other kinds, such as an event about a failure.
    Kind,
    Other,
}

/// The tables that hold what users see.
pub(crate) fn things(all: &[Repeats]) -> BTreeSet<&str> {
    all.iter().filter_map(thing).collect()
}

/// The table whose new row is most like the operation's answer.
fn thing(repeats: &Repeats) -> Option<&str> {
    let trial = repeats.trials.first()?;
    let likeness = |table: &str, row: &Row| {
        let is_answered = |(column, value): &(&String, &Value)| {
            let mut named =
                trial.answer.iter().filter(|(path, _)| *path != STATUS && is_same_name(path, column));
            named.any(|(_, answered)| answered == AS_SENT || *answered == value.to_string())
        };
        let name = table.rsplit('.').next().unwrap_or_default();
        row.iter().filter(is_answered).count()
            + 2 * usize::from(repeats.name.split(['/', ' ']).any(|part| part == name))
    };
    let changes = changes(&trial.before, &trial.after);
    let rows = changes
        .iter()
        .flat_map(|(table, change)| change.added.iter().map(|row| (likeness(table, row), *table)));
    rows.max().filter(|(likeness, _)| *likeness >= 2).map(|(_, table)| table)
}

/// Whether a column or field holds an ID.
pub(crate) fn is_reference(name: &str) -> bool {
    ["_id", "Id", ".id", "_by"].iter().any(|end| name.ends_with(end)) || name == "id"
}

/// Whether the field at `path` has the name of `column`, in whatever style.
fn is_same_name(path: &str, column: &str) -> bool {
    let plain = |name: &str| name.to_lowercase().replace(['_', '-'], "");
    plain(path.rsplit('.').next().unwrap_or_default()) == plain(column)
}

/// The rules of each operation.
pub(crate) fn rules(all: &[Repeats], noise: &Noise) -> Vec<Vec<Rule>> {
    let things = things(all);
    let mut counts: BTreeMap<Count, Reason> = BTreeMap::new();
    for (count, reason) in all.iter().flat_map(|repeats| candidates(repeats, noise, &things)) {
        let known = counts.entry(count).or_insert(reason);
        *known = reason.max(*known);
    }
    let of = |repeats: &Repeats| {
        let mut rules = moves(repeats, &counts);
        // A place in which the next request replaces the text, such as a profile, says nothing under load.
        let last = repeats.trials.last().into_iter();
        let places = |trial: &Trial| {
            last.clone().flat_map(|last| last.after.places_of(&trial.mark)).cloned().collect()
        };
        let reached = common(repeats.trials.iter().map(places));
        rules.extend(
            reached.into_iter().filter(|place: &String| !noise.hides(place, &things)).map(Rule::Reaches),
        );
        rules.extend(shows(repeats, noise, &rules));
        rules
    };
    all.iter().map(of).collect()
}

/// The tables in which each repeat has changed or removed a row.
pub(crate) fn changed_tables(repeats: &Repeats) -> BTreeSet<String> {
    common(repeats.trials.iter().map(|trial| {
        let all = changes(&trial.before, &trial.after).into_iter();
        all.filter(|(_, change)| change.updated.len() + change.removed > 0)
            .map(|(table, _)| table.to_owned())
            .collect()
    }))
}

/// The tables and columns whose numbers have changed in rows that were there `before`.
pub(crate) fn tallies(before: &State, after: &State) -> BTreeSet<(String, String)> {
    let mut all = BTreeSet::new();
    for (table, change) in changes(before, after) {
        let cells = changed_cells(&change).filter(|(_, old, new)| amount(old).and(amount(new)).is_some());
        all.extend(cells.map(|(column, ..)| (table.to_owned(), column.clone())));
    }
    all
}

/// What is in each of `sets`.
fn common<T: Ord>(sets: impl Iterator<Item = BTreeSet<T>>) -> BTreeSet<T> {
    let both = |mut one: BTreeSet<T>, other: BTreeSet<T>| {
        one.retain(|item| other.contains(item));
        one
    };
    sets.reduce(both).unwrap_or_default()
}

/// The counts that each repeat of an operation has moved by the same amount.
fn candidates(repeats: &Repeats, noise: &Noise, things: &BTreeSet<&str>) -> Vec<(Count, Reason)> {
    let changed: Vec<_> = repeats.trials.iter().map(|trial| changes(&trial.before, &trial.after)).collect();
    let tables = common(changed.iter().map(|changes| changes.keys().copied().collect()));
    let mut found = Vec::new();
    for table in tables.into_iter().filter(|table| !noise.hides(table, things)) {
        let each: Vec<&Change<'_>> = changed.iter().map(|changes| &changes[table]).collect();
        found.push((Count::rows(table), Reason::Other));
        let progress = progress(table, &each, repeats, noise);
        found.extend(kinds(table, &each, &progress, noise).into_iter().map(|count| (count, Reason::Kind)));
        found.extend(progress.into_iter().map(|count| (count, Reason::Other)));
    }
    let calls = repeats.trials.iter().take(1).flat_map(|trial| trial.after.calls.keys());
    found.extend(
        calls
            .filter(|kind| !noise.hides(kind, things))
            .map(|kind| (Count::Calls(kind.clone()), Reason::Other)),
    );
    found.retain(|(count, _)| constant(count, repeats).is_some_and(|amount| amount != 0));
    found
}

/// The amount by which each repeat has moved `count`.
fn constant(count: &Count, repeats: &Repeats) -> Option<i64> {
    let mut amounts = repeats.trials.iter().map(|trial| count.between(&trial.before, &trial.after));
    let first = amounts.next().unwrap_or(0);
    amounts.all(|amount| amount == first).then_some(first)
}

/// Counts for the columns that change after a row is made: tallies and states. Other values of a new row are the application's
/// choice, and may differ under faults, such as a price from a fallback.
fn progress(table: &str, each: &[&Change<'_>], repeats: &Repeats, noise: &Noise) -> BTreeSet<Count> {
    let is_assigned = |name: &str| {
        let updates = repeats.updates.iter().filter(|(updated, _)| updated == table);
        updates.flat_map(|(_, text)| names(text)).any(|word| word.eq_ignore_ascii_case(name))
    };
    let is_redis = each.iter().flat_map(|change| &change.added).any(|row| row.contains_key(REDIS_KEY));
    let is_updated = |column: &str, value: &Value| {
        is_assigned(column.trim_start_matches(INSIDE))
            || (is_redis && noise.is_label(value) && names(&value.to_string()).any(is_assigned))
    };
    let having = |column: &str, value: Option<&Value>| Count::Rows {
        table: table.to_owned(),
        having: vec![(column.to_owned(), value.map(Value::to_string))],
    };
    let of = |change: &&Change<'_>| {
        let new = change.added.iter().flat_map(|row| row.iter());
        let new = new.filter(|(column, value)| {
            is_updated(column, value) || has_moved_on(repeats, column, value, noise)
        });
        let is_tally = |column: &String| repeats.tallies.contains(&(table.to_owned(), column.clone()));
        // A number that is a job's result must be set, to whatever value.
        let new = new
            .filter(|(column, value)| amount(value).is_none() || !is_tally(column))
            .map(|(column, value)| (column, &Value::Null, value));
        let begun = change.added.iter().flat_map(|row| row.iter()).filter(|(column, _)| is_tally(column));
        let cells = changed_cells(change)
            .chain(new)
            .chain(begun.map(|(column, value)| (column, value, value)))
            .filter(|(column, _, after)| !after.is_null() && !noise.hides_column(table, column))
            .filter(|(column, ..)| !gives_ids(table, column, each, repeats));
        let mut counts = BTreeSet::new();
        for (column, before, after) in cells {
            if amount(before).is_some() && amount(after).is_some() && !is_reference(column) {
                let sum = Count::Sum { table: table.to_owned(), column: column.clone() };
                // A transfer leaves the sum as it was.
                counts.insert(if constant(&sum, repeats) == Some(0) {
                    having(column, Some(after))
                } else {
                    sum
                });
            } else {
                counts.extend(noise.is_label(after).then(|| having(column, Some(after))));
                counts.extend(before.is_null().then(|| having(column, None)));
            }
        }
        counts
    };
    let mut counts = common(each.iter().map(of));
    let valued: BTreeSet<String> = counts
        .iter()
        .filter_map(column_of)
        .filter(|(_, has_value)| *has_value)
        .map(|(column, _)| column.clone())
        .collect();
    // Where a state says that the job is done, such a number may be a mere measurement.
    let is_number =
        |column: &String| each[0].added.iter().any(|row| row.get(column).and_then(amount).is_some());
    let is_needless = |column: &String| valued.contains(column) || (!valued.is_empty() && is_number(column));
    counts
        .retain(|count| column_of(count).is_none_or(|(column, has_value)| has_value || !is_needless(column)));
    counts
}

/// Whether `column` counts up to the ID in each answer. Like a sequence, such a counter may have gaps.
fn gives_ids(table: &str, column: &str, each: &[&Change<'_>], repeats: &Repeats) -> bool {
    let is_source = |(change, trial): (&&Change<'_>, &Trial)| {
        let id = trial.answer.get("id").and_then(|id| amount(&id.trim_matches('"').into()));
        id.is_some() && changed_cells(change).any(|(other, _, after)| other == column && amount(after) == id)
    };
    // A tally of all things, such as the number of orders, is equal to the ID too, but has a name of its own.
    let name = format!("{table} {column}").to_lowercase();
    let words = || name.split(|sign: char| !sign.is_alphabetic());
    words().any(|word| ["id", "ids", "seq", "sequence", "next", "last", "counter"].contains(&word))
        && each.iter().zip(&repeats.trials).all(is_source)
}

/// Whether answers show another state than `value` for `column`. That tells an update by a script.
fn has_moved_on(repeats: &Repeats, column: &str, value: &Value, noise: &Noise) -> bool {
    let is_earlier = |(path, answered): (&String, &String)| {
        let answered: Value = serde_json::from_str(answered).unwrap_or_default();
        is_same_name(path, column) && answered.is_string() && noise.is_label(&answered) && answered != *value
    };
    value.is_string()
        && noise.is_label(value)
        && repeats.trials.iter().all(|trial| trial.answer.iter().any(is_earlier))
}

/// The column that a count of rows tests first, and whether for a value.
fn column_of(count: &Count) -> Option<(&String, bool)> {
    let Count::Rows { having, .. } = count else { return None };
    having.first().map(|(column, value)| (column, value.is_some()))
}

/// A count for each kind of row that the operation adds. The kind is in the columns that have the same labels in each repeat.
fn kinds(table: &str, each: &[&Change<'_>], progress: &BTreeSet<Count>, noise: &Noise) -> BTreeSet<Count> {
    let labels = |change: &Change<'_>, column: &str| -> Option<BTreeSet<String>> {
        change
            .added
            .iter()
            .map(|row| row.get(column).filter(|value| noise.is_label(value)).map(Value::to_string))
            .collect()
    };
    let is_kind = |column: &&String| {
        let first = labels(each[0], column);
        first.is_some()
            && each.iter().all(|change| labels(change, column) == first)
            && !noise.hides_column(table, column)
            && progress.iter().filter_map(column_of).all(|(other, _)| other != *column)
    };
    let kind = |row: &&Row| {
        let having: Vec<_> = row
            .keys()
            .filter(is_kind)
            .map(|column| (column.clone(), Some(row[column].to_string())))
            .collect();
        (!having.is_empty()).then(|| Count::Rows { table: table.to_owned(), having })
    };
    each[0].added.iter().filter_map(kind).collect()
}

/// What an operation does to each count that any operation moves.
fn moves(repeats: &Repeats, counts: &BTreeMap<Count, Reason>) -> Vec<Rule> {
    let has_kinds = |table: &str| {
        let is_of_table = |count: &Count| matches!(count, Count::Rows { table: own, .. } if own == table);
        counts.iter().any(|(count, reason)| {
            *reason == Reason::Kind && is_of_table(count) && constant(count, repeats) > Some(0)
        })
    };
    let rule = |(count, reason): (&Count, &Reason)| {
        let Some(amount) = constant(count, repeats) else {
            return Some(Rule::Moves { count: count.clone(), limit: Limit::Any, amount: 0 });
        };
        let limit = match count {
            _ if amount < 0 => Limit::Exactly,
            // Only a log has rows of other kinds beside a beginning.
            Count::Rows { table, having }
                if *reason == Reason::Kind
                    && having.iter().flat_map(|(_, kind)| kind).any(|kind| {
                        is_about_tries(kind)
                            || (is_beginning(kind) && constant(&Count::rows(table), repeats) > Some(amount))
                    }) =>
            {
                return None;
            }
            _ if *reason == Reason::Kind => Limit::AtMost,
            Count::Rows { table, having } if having.is_empty() && has_kinds(table) => Limit::AtLeast,
            Count::Calls(kind)
                if repeats.keepers.iter().any(|role| kind.ends_with(&format!(" to {role}"))) =>
            {
                Limit::AtLeast
            }
            _ => Limit::Exactly,
        };
        (amount != 0).then(|| Rule::Moves { count: count.clone(), limit, amount })
    };
    counts.iter().filter_map(rule).collect()
}

/// The fields that views show alike after each repeat, and that the operation has changed.
fn shows(repeats: &Repeats, noise: &Noise, rules: &[Rule]) -> Vec<Rule> {
    let counted = |field: &str| {
        let counts = rules.iter().filter_map(|rule| {
            if let Rule::Moves { count, limit: Limit::Exactly, .. } = rule { column_of(count) } else { None }
        });
        counts.into_iter().any(|(column, _)| is_same_name(field, column))
    };
    let of = |trial: &Trial| {
        let mut found = BTreeSet::new();
        for (view, Sight { before, after }) in &trial.views {
            let is_promise = |field: &String, value: &String| match before {
                Some(before) if before.get(STATUS) != after.get(STATUS) => field == STATUS,
                Some(before) => {
                    let is_portable = |value: Value| {
                        !value.is_string() || amount(&value).is_some() || noise.is_label(&value)
                    };
                    before.get(field).map_or(ABSENT, String::as_str) != value
                        && !is_reference(field)
                        && serde_json::from_str(value).ok().is_none_or(is_portable)
                }
                None if field == STATUS => value.starts_with('2'),
                // What the answer has shown already is no news, and stores tell better what a worker must set.
                None => {
                    let is_label = serde_json::from_str(value).is_ok_and(|value| noise.is_label(&value));
                    let earlier = trial.answer.get(field).filter(|answered| *answered != value);
                    let is_next_state = earlier.is_some_and(|answered| answered.starts_with('"'));
                    value == AS_SENT
                        || (is_label
                            && (counted(field)
                                || is_next_state
                                || (rules.is_empty() && trial.answer.get(field) != Some(value))))
                }
            };
            let gone = before
                .iter()
                .flat_map(Fields::keys)
                .filter(|field| !after.contains_key(*field) && field.ends_with("(length)"));
            let fields =
                after.iter().filter(|(field, value)| !is_bookkeeping(field) && is_promise(field, value));
            found.extend(fields.map(|(field, value)| (view.clone(), field.clone(), value.clone())));
            found.extend(
                gone.filter(|_| after[STATUS].starts_with('2'))
                    .map(|field| (view.clone(), field.clone(), ABSENT.to_owned())),
            );
        }
        found
    };
    let mut taken: BTreeMap<String, usize> = BTreeMap::new();
    let has_room = |(view, ..): &(String, String, String)| {
        let count = taken.entry(view.clone()).or_default();
        *count += 1;
        *count <= FIELDS_MAX
    };
    let all = common(repeats.trials.iter().map(of));
    all.into_iter().filter(has_room).map(|(view, field, value)| Rule::Shows { view, field, value }).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::state::{mark, tests::state};
    use serde_json::json;

    /// The rules of an operation that turns the tables `before` into what `after` gives for the number and mark of a repeat.
    fn learned(
        before: &Value,
        after: impl Fn(u32, &str) -> Value,
        updates: &str,
        noise: &Noise,
    ) -> Vec<String> {
        let trial = |number| {
            let mut after = state(&after(number, &mark(number)));
            // The texts of earlier repeats are still there.
            let with_text = after.tables.values_mut().filter(|table| !table.marks.is_empty());
            with_text.for_each(|table| table.marks.extend((1..number).map(mark)));
            let answer = [("id".to_owned(), "8".to_owned())].into();
            Trial { before: state(before), after, mark: mark(number), answer, ..Trial::default() }
        };
        let updates = [("a".to_owned(), updates.to_owned())].into();
        let repeats = Repeats {
            name: "POST /a".to_owned(),
            trials: (1..4).map(trial).collect(),
            updates,
            ..Repeats::default()
        };
        rules(&[repeats], noise).remove(0).iter().map(Rule::to_string).collect()
    }

    #[test]
    fn states_and_tallies_are_promised_and_other_values_are_not() {
        let before = json!({"a": [], "b": [{"id": 1, "left": 10, "version": 1}]});
        let after = |number, mark: &str| {
            json!({"a": [{"id": number, "note": mark, "fee": 30, "state": "done", "at": format!("t{number}"), "attempts": 1}],
                "b": [{"id": 1, "left": 8, "version": 2}]})
        };
        let expected = [
            "+1 rows in a",
            "+1 rows in a where at is set",
            r#"+1 rows in a where state = "done""#,
            "-2 sum of b.left",
            "text in a",
        ];
        assert_eq!(
            learned(&before, after, "a set state = ?, at = now(), attempts = ?", &Noise::default()),
            expected
        );
    }

    #[test]
    fn a_number_that_is_filled_in_later_must_be_set_unless_a_state_shows_the_job() {
        let after = |number, _: &str| json!({"a": [{"id": number, "fee": 30, "score": number * 7}]});
        let rules = learned(&json!({}), after, "a set score = ?", &Noise::default());
        assert_eq!(rules, ["+1 rows in a", "+1 rows in a where score is set"]);
        let after = |number, _: &str| json!({"a": [{"id": number, "state": "done", "took": number * 7}]});
        let rules = learned(&json!({}), after, "a set state = ?, took = ?", &Noise::default());
        assert_eq!(rules, ["+1 rows in a", r#"+1 rows in a where state = "done""#]);
    }

    #[test]
    fn a_tally_counts_although_its_request_makes_its_row() {
        let tables = |sold: u32| state(&json!({"sales": [{"id": 1, "sold": sold, "fee": 3}]}));
        let trial = |_| Trial { after: tables(7), ..Trial::default() };
        let (trials, tallies) = ((0..3).map(trial).collect(), tallies(&tables(7), &tables(14)));
        let rules = rules(&[Repeats { trials, tallies, ..Repeats::default() }], &Noise::default()).remove(0);
        assert_eq!(
            Vec::from_iter(rules.iter().map(Rule::to_string)),
            ["+1 rows in sales", "+7 sum of sales.sold"]
        );
    }

    #[test]
    fn a_log_may_get_rows_of_other_kinds() {
        let after = |number, _: &str| json!({"log": [{"id": number, "event": "sent"}]});
        let expected = ["at least +1 rows in log", r#"at most +1 rows in log where event = "sent""#];
        assert_eq!(learned(&json!({}), after, "", &Noise::default()), expected);
    }

    #[test]
    fn tries_may_be_recorded_more_often_than_their_request_is_done() {
        let after = |number, _: &str| json!({"a": [{"id": number}], "idempotency_keys": [{"id": number}], "log": [{"id": number, "event": "attempted"}]});
        assert_eq!(
            learned(&json!({}), after, "", &Noise::default()),
            ["+1 rows in a", "at least +1 rows in log"]
        );
    }

    #[test]
    fn a_thing_that_is_started_counts_like_any_other() {
        let after = |number, _: &str| json!({"rides": [{"id": number, "status": "started"}]});
        let rules = learned(&json!({}), after, "", &Noise::default());
        assert!(
            rules.contains(&r#"at most +1 rows in rides where status = "started""#.to_owned()),
            "{rules:?}"
        );
    }

    #[test]
    fn only_whole_words_make_keys_technical() {
        assert!(["redis.lock:*", "redis.user:*:version"].into_iter().all(is_technical));
        assert!(!["redis.locker:*", "redis.user:*:tokens", "cache.order:*"].into_iter().any(is_technical));
    }

    #[test]
    fn a_counter_of_ids_may_have_gaps() {
        let tables =
            |value| json!({"next_id": [{"id": 1, "value": value}], "sold": [{"id": 1, "value": value}]});
        assert_eq!(learned(&tables(7), |_, _| tables(8), "", &Noise::default()), ["+1 sum of sold.value"]);
    }

    #[test]
    fn queues_and_heartbeats_are_left_out_unless_users_see_them() {
        let mut noise = Noise {
            queues: ["jobs", "a"].map(|table| Queue::Table(table.to_owned())).into(),
            ..Noise::default()
        };
        noise.add(&state(&json!({"beats": []})), &state(&json!({"beats": [{"id": 1}]})));
        let after = |number, _: &str| json!({"a": [{"id": number}], "jobs": [{"id": number}], "beats": [{"id": number}]});
        assert_eq!(learned(&json!({}), after, "", &noise), ["+1 rows in a"]);
    }

    #[test]
    fn a_transfer_is_seen_although_the_sum_stays() {
        let before = json!({"b": [{"id": 1, "n": 10}, {"id": 2, "n": 10}]});
        let after = |_, _: &str| json!({"b": [{"id": 1, "n": 7}, {"id": 2, "n": 13}]});
        assert_eq!(
            learned(&before, after, "", &Noise::default()),
            ["+1 rows in b where n = 13", "+1 rows in b where n = 7"]
        );
    }
}
