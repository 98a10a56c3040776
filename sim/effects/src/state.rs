//! All that can be seen of an application at one moment: its tables, and the calls that it has made.

use invariants::effects::ONE;
use serde_json::{Map, Value};
use std::collections::{BTreeMap, BTreeSet};

/// A row by its columns. A key of Redis is a row, too.
pub(crate) type Row = Map<String, Value>;

/// The stores and calls of an application.
#[derive(Clone, Debug, Default)]
pub(crate) struct State {
    /// By `ROLE.TABLE`, or `ROLE.PATTERN` for keys.
    pub(crate) tables: BTreeMap<String, Table>,
    /// By their kind, such as `POST /charges to payments`.
    pub(crate) calls: BTreeMap<String, Calls>,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Table {
    /// The columns of its primary key.
    pub(crate) key: Vec<String>,
    pub(crate) rows: Vec<Row>,
    pub(crate) marks: BTreeSet<String>,
}

/// Calls that took effect. A retry that its receiver recognises isn't counted.
#[derive(Clone, Debug, Default)]
pub(crate) struct Calls {
    pub(crate) count: usize,
    /// The number of calls that differ in their content, whatever their receiver takes them for.
    pub(crate) distinct: usize,
    /// How many of `count` may tell of a failure: mails, and calls with such a state.
    pub(crate) notices: usize,
    /// How many are mails without a `Message-ID`.
    pub(crate) unnamed: usize,
    pub(crate) marks: BTreeSet<String>,
}

impl State {
    /// The tables and kinds of call that have `mark`.
    pub(crate) fn places_of<'a>(&'a self, mark: &'a str) -> impl Iterator<Item = &'a String> {
        let tables = self.tables.iter().map(|(name, table)| (name, &table.marks));
        let calls = self.calls.iter().map(|(name, calls)| (name, &calls.marks));
        tables.chain(calls).filter(move |(_, marks)| marks.contains(mark)).map(|(name, _)| name)
    }

    pub(crate) fn rows(&self, table: &str) -> &[Row] {
        self.tables.get(table).map_or(&[], |table| &table.rows)
    }

    /// This state without the rows that are new since `before`, and for which `is_dropped` holds with their table.
    pub(crate) fn without_new_rows(&self, before: &Self, is_dropped: impl Fn(&str, &Row) -> bool) -> Self {
        let mut state = self.clone();
        for (name, change) in changes(before, self) {
            let stays = |row: &Row| !(is_dropped(name, row) && change.added.contains(&row));
            state.tables.get_mut(name).into_iter().for_each(|table| table.rows.retain(stays));
        }
        state
    }

    /// Gives `row` of `table` its values from `before`, except for amounts.
    pub(crate) fn restore_states(&mut self, table: &str, row: &Row, before: &Row) {
        let rows = self.tables.get_mut(table).into_iter().flat_map(|table| &mut table.rows);
        let states = || before.iter().filter(|(_, value)| amount(value).is_none());
        for found in rows.filter(|other| *other == row) {
            found.extend(states().map(|(column, value)| (column.clone(), value.clone())));
        }
    }
}

/// The texts in `row` that say that its request has failed, such as `declined`.
pub(crate) fn failures(row: &Row) -> impl Iterator<Item = &str> {
    row.values().filter_map(Value::as_str).filter(|text| is_failure(text))
}

/// Whether `text` is a state that says that a request has failed or is taken back.
pub(crate) fn is_failure(text: &str) -> bool {
    const WORDS: [&str; 14] = [
        "fail",
        "declin",
        "reject",
        "cancel",
        "abort",
        "void",
        "error",
        "denied",
        "expired",
        "refunded",
        "reversed",
        "compensated",
        "rolled_back",
        "released",
    ];
    let is_state = text.chars().all(|letter| letter.is_ascii_alphabetic() || "_-".contains(letter));
    let text = text.to_lowercase();
    is_state && WORDS.iter().any(|word| text.contains(word))
}

/// How a table differs between two states.
#[derive(Debug, Default)]
pub(crate) struct Change<'a> {
    pub(crate) added: Vec<&'a Row>,
    /// Rows before and after.
    pub(crate) updated: Vec<(&'a Row, &'a Row)>,
    pub(crate) removed: usize,
}

/// The tables that differ.
pub(crate) fn changes<'a>(before: &'a State, after: &'a State) -> BTreeMap<&'a str, Change<'a>> {
    let names: BTreeSet<&String> = before.tables.keys().chain(after.tables.keys()).collect();
    let change = |name: &'a String| {
        let key = &after.tables.get(name).or(before.tables.get(name))?.key;
        let identity = |row: &Row| match key.is_empty() {
            true => Value::Object(row.clone()).to_string(),
            false => {
                key.iter().filter_map(|column| row.get(column)).map(|value| format!("{value},")).collect()
            }
        };
        let mut old: BTreeMap<String, Vec<&Row>> = BTreeMap::new();
        before.rows(name).iter().for_each(|row| old.entry(identity(row)).or_default().push(row));
        let mut change = Change::default();
        for row in after.rows(name) {
            match old.get_mut(&identity(row)).and_then(Vec::pop) {
                None => change.added.push(row),
                Some(earlier) if earlier != row => change.updated.push((earlier, row)),
                Some(_) => {}
            }
        }
        change.removed = old.values().map(Vec::len).sum();
        (change.added.len() + change.updated.len() + change.removed > 0).then_some((name.as_str(), change))
    };
    names.into_iter().filter_map(change).collect()
}

/// The text by which request `number` is found again.
pub(crate) fn mark(number: u32) -> String {
    format!("mk{:06}", number % 1_000_000)
}

/// The marks in `text`, in whatever case.
pub(crate) fn marks(text: &str) -> impl Iterator<Item = String> {
    let is_mark =
        |bytes: &&[u8]| bytes[..2].eq_ignore_ascii_case(b"mk") && bytes[2..].iter().all(u8::is_ascii_digit);
    text.as_bytes().windows(8).filter(is_mark).map(|bytes| String::from_utf8_lossy(bytes).to_lowercase())
}

/// A number as an amount. Drivers and Redis give some numbers as text.
#[expect(
    clippy::cast_possible_truncation,
    clippy::cast_precision_loss,
    reason = "it saturates, and is rounded anyway"
)]
pub(crate) fn amount(value: &Value) -> Option<i64> {
    let number =
        value.as_f64().or_else(|| value.as_str()?.parse().ok()).filter(|number: &f64| number.is_finite())?;
    Some((number * ONE as f64).round() as i64)
}

/// Whether a column or field of this name says how work was done rather than what, so that faults may change it.
pub(crate) fn is_bookkeeping(name: &str) -> bool {
    const STARTS: [&str; 15] = [
        "cache", "attempt", "retr", "tries", "lock", "lease", "claim", "worker", "version", "revision",
        "token", "fenc", "epoch", "error", "etag",
    ];
    words(name).iter().any(|word| word == "rev" || STARTS.iter().any(|start| word.starts_with(start)))
}

/// Whether a field of this name holds a time.
pub(crate) fn is_time(name: &str) -> bool {
    words(name)
        .last()
        .is_some_and(|word| ["at", "ts", "time", "timestamp", "modified"].contains(&word.as_str()))
}

/// The words of a name in whatever style, in lower case.
pub(crate) fn words(name: &str) -> Vec<String> {
    let spaced = name.chars().zip(" ".chars().chain(name.chars())).flat_map(|(letter, earlier)| {
        [(letter.is_uppercase() && !earlier.is_uppercase()).then_some('_'), Some(letter)]
    });
    let spaced = String::from_iter(spaced.flatten()).to_lowercase();
    spaced
        .split(|sign: char| !sign.is_alphabetic())
        .filter(|word| !word.is_empty())
        .map(str::to_owned)
        .collect()
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use serde_json::json;

    /// A state with these tables, whose key is `id`.
    pub(crate) fn state(tables: &Value) -> State {
        let table = |(name, rows): (&String, &Value)| {
            let marks = marks(&rows.to_string()).collect();
            (
                name.clone(),
                Table {
                    key: vec!["id".to_owned()],
                    rows: serde_json::from_value(rows.clone()).unwrap(),
                    marks,
                },
            )
        };
        State { tables: tables.as_object().unwrap().iter().map(table).collect(), calls: BTreeMap::new() }
    }

    #[test]
    fn rows_are_matched_by_their_key() {
        let before = state(&json!({"a": [{"id": 1, "n": 5}, {"id": 2, "n": 5}], "b": [{"id": 1}]}));
        let after = state(&json!({"a": [{"id": 3, "n": 5}, {"id": 1, "n": 4}], "b": [{"id": 1}]}));
        let changes = changes(&before, &after);
        assert_eq!(Vec::from_iter(changes.keys()), [&"a"]);
        assert_eq!((changes["a"].added.len(), changes["a"].updated.len(), changes["a"].removed), (1, 1, 1));
    }

    #[test]
    fn marks_are_found_in_any_text() {
        assert_eq!(Vec::from_iter(marks("é MK000017@x mk12 amk000002b")), [mark(17), mark(2)]);
    }

    #[test]
    fn only_words_of_a_name_make_it_bookkeeping() {
        assert!(["attempts", "locked_by", "lastError", "retryCount"].into_iter().all(is_bookkeeping));
        assert!(!["stock", "blocked", "entries", "status"].into_iter().any(is_bookkeeping));
    }
}
