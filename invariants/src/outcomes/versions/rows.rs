//! Compares the rows that hold users' values: whole, without their generated keys, and in both directions.

use super::view::{Entity, entity, is_blank};
use super::{Deviation, Sent, Values};
use crate::outcomes::{Fields, Mismatch, Part, Reason};
use sim::text::counted;
use std::collections::{BTreeMap, BTreeSet};

/// Tables by names such as `db.orders`.
pub type Tables = BTreeMap<String, Table>;

/// A table, or the keys of one pattern.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Table {
    /// Whether rows come and go without requests, as in a cache. Then it only shows that a value is stored.
    pub is_transient: bool,
    /// Whether it has too many rows to be read.
    pub is_large: bool,
    /// The number of all its rows.
    pub(super) count: usize,
    /// By column, the number of their values that aren't blank.
    filled: BTreeMap<String, usize>,
    /// The rows that are kept, each with its generated key.
    pub(super) rows: Vec<(Option<u64>, Entity)>,
}

impl Table {
    /// Counts a row, and keeps it if one of its values `is_wanted`. `fields` lack the `key` that a sequence has given it.
    pub fn add(&mut self, key: Option<u64>, fields: Fields, is_wanted: impl Fn(&str) -> bool) {
        self.count += 1;
        for (column, value) in &fields {
            *self.filled.entry(column.clone()).or_default() +=
                usize::from(value.as_deref().is_some_and(|value| !is_blank(value)));
        }
        if fields.iter().any(|(_, value)| is_wanted(value.as_deref().unwrap_or_default())) {
            self.rows.push((key, entity(fields)));
        }
    }

    /// Leaves `column` out of all comparisons with this table.
    pub(super) fn remove(&mut self, column: &str) {
        self.rows.iter_mut().for_each(|(_, row)| row.retain(|(own, _)| own != column));
    }

    pub(super) fn kept(&self) -> usize {
        self.rows.len()
    }

    pub(super) fn columns(&self) -> BTreeSet<&str> {
        self.rows.iter().flat_map(|(_, row)| row).map(|(column, _)| column.as_str()).collect()
    }

    pub(super) fn column(&self, name: &str) -> Values {
        column(self.rows.iter().map(|(_, row)| row), name)
    }

    pub(super) fn values(&self) -> impl Iterator<Item = &str> {
        self.rows.iter().flat_map(|(_, row)| row).map(|(_, value)| value.as_str())
    }

    fn projected(&self, columns: &BTreeSet<&str>) -> Vec<Entity> {
        let project =
            |row: &Entity| row.iter().filter(|(own, _)| columns.contains(own.as_str())).cloned().collect();
        self.rows.iter().map(|(_, row)| project(row)).collect()
    }
}

pub(super) fn column<'a>(rows: impl IntoIterator<Item = &'a Entity>, name: &str) -> Values {
    Values::of(rows.into_iter().flatten().filter(|(own, _)| own == name).map(|(_, value)| value.as_str()))
}

/// The generated keys that rows have in place of others. A value that follows them is no difference.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Renumbering(BTreeSet<(u64, u64)>);

/// `text` in runs of digits, and of all else.
fn runs(text: &str) -> impl Iterator<Item = Result<u64, &[u8]>> {
    let all = text.as_bytes().chunk_by(|one, other| one.is_ascii_digit() == other.is_ascii_digit());
    all.map(|run| std::str::from_utf8(run).ok().and_then(|run| run.parse().ok()).ok_or(run))
}

impl Renumbering {
    /// Adds the keys of the rows that have the same sent values in both.
    pub fn learn(&mut self, expected: &Tables, got: &Tables, sent: &Sent) {
        for (name, table) in expected {
            self.0.extend(got.get(name).into_iter().flat_map(|got| renumbered(table, got, sent)));
        }
    }

    /// Whether all rows have kept their keys.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn may_be_in(&self, value: &str) -> bool {
        self.0.iter().any(|(old, new)| runs(value).any(|run| run == Ok(*old) || run == Ok(*new)))
    }

    fn explains(&self, expected: &str, found: &str) -> bool {
        runs(expected).count() == runs(found).count()
            && runs(expected).zip(runs(found)).all(|pair| match pair {
                (Ok(old), Ok(new)) if self.0.contains(&(old, new)) => true,
                (old, new) => old == new,
            })
    }

    /// Those of `expected` that `got` lacks. Keys may have moved up by one, so any new key makes up for any old one.
    pub(super) fn missing(&self, expected: &Values, got: &Values) -> Values {
        let mut missing = expected.without(got);
        missing.0.retain(|value, _| {
            !self.may_be_in(value)
                || !got.distinct().any(|found| found != value && self.explains(value, found))
        });
        missing
    }
}

fn renumbered(expected: &Table, got: &Table, sent: &Sent) -> Vec<(u64, u64)> {
    let [expected, got] = [expected, got].map(|table| {
        let mut keys = BTreeMap::<_, BTreeSet<u64>>::new();
        for (key, row) in &table.rows {
            let inputs = BTreeSet::from_iter(row.iter().flat_map(|(_, value)| sent.found_in(value)));
            keys.entry(inputs).or_default().extend(*key);
        }
        keys
    });
    let alike = expected.iter().filter_map(|(inputs, old)| Some((old, got.get(inputs)?)));
    let pairs = alike.filter(|(old, new)| old.len() == new.len()).flat_map(|(old, new)| old.iter().zip(new));
    pairs.filter(|(old, new)| old != new).map(|(old, new)| (*old, *new)).collect()
}

/// The entities that only `expected` has, and those that only `found` has.
pub(super) fn unmatched(
    mut expected: Vec<Entity>,
    mut found: Vec<Entity>,
    keys: &Renumbering,
) -> [Vec<Entity>; 2] {
    expected.sort();
    found.sort();
    if expected == found {
        return Default::default();
    }
    let fits = |wanted: &Entity, own: &Entity| {
        wanted == own
            || !keys.0.is_empty()
                && wanted.len() == own.len()
                && wanted
                    .iter()
                    .zip(own)
                    .all(|(one, other)| one.0 == other.0 && keys.explains(&one.1, &other.1))
    };
    expected
        .retain(|wanted| found.iter().position(|own| fits(wanted, own)).map(|at| found.remove(at)).is_none());
    [expected, found]
}

/// Each table in which both versions have as many rows with users' values, with the columns on which they agree.
fn agreed([old, new]: [&Tables; 2]) -> impl Iterator<Item = (&String, [&Table; 2], BTreeSet<&str>)> {
    old.iter().filter(|(_, old)| !old.is_transient && !old.rows.is_empty()).filter_map(move |(name, old)| {
        let Some(new) = new.get(name).filter(|new| !new.is_transient && new.kept() == old.kept()) else {
            tracing::debug!(table = name, "not compared: the versions write different numbers of rows");
            return None;
        };
        let (columns, masked): (BTreeSet<_>, BTreeSet<_>) =
            old.columns().into_iter().partition(|column| old.column(column) == new.column(column));
        tracing::debug!(table = name, ?masked, "the versions don't agree on these columns");
        Some((name, [old, new], columns))
    })
}

/// How the rows of one table differ in `columns`. `source` says who has the `expected` ones.
fn compare(
    name: &str,
    [expected, got]: [&Table; 2],
    columns: &BTreeSet<&str>,
    source: &str,
    sent: &Sent,
    keys: &Renumbering,
) -> Vec<Deviation> {
    let part = Part::Table(name.to_owned());
    let [missing, extra] = unmatched(expected.projected(columns), got.projected(columns), keys);
    let users = |rows: &[Entity]| {
        Values::of(rows.iter().flatten().map(|(_, value)| value.as_str()).filter(|value| sent.is_in(value)))
    };
    if missing.len() != extra.len() {
        let [lost, gained] =
            [users(&missing).without(&users(&extra)), users(&extra).without(&users(&missing))];
        let count = counted(missing.len().abs_diff(extra.len()), "row");
        let (kind, reason, text) = match missing.len() > extra.len() {
            true => (
                Mismatch::Missing,
                Reason::LostWrite,
                format!("it lacks {count} with {}, which {source}", sent.quote(&lost)),
            ),
            false => (
                Mismatch::Doubled,
                Reason::DoneTwice,
                format!("it has {count} more than {source}, with {}", sent.quote(&gained)),
            ),
        };
        return vec![Deviation::new(&part, "(rows)", kind, reason, text).at("(rows)", &gained, &lost, sent)];
    }
    let changed = |place: &&str| {
        let [wanted, found] = [&missing, &extra].map(|rows| column(rows, place));
        let lost = Some(keys.missing(&wanted, &found)).filter(|lost| !lost.is_empty())?;
        let found = found.without(&wanted);
        let text =
            format!("`{place}` has {} instead of {}, which {source}", sent.quote(&found), sent.quote(&lost));
        Some(
            Deviation::new(&part, place, Mismatch::Changed, Reason::LostWrite, text)
                .at(place, &found, &lost, sent),
        )
    };
    let mut all = Vec::from_iter(columns.iter().filter_map(changed));
    if all.is_empty() && !missing.is_empty() {
        let text = format!(
            "{} have each other's values, such as that with {}",
            counted(missing.len(), "row"),
            sent.quote(&users(&missing[..1]))
        );
        all.push(Deviation::new(&part, "(entities)", Mismatch::Changed, Reason::WrongEntity, text));
    }
    all
}

/// The rows or values that the table `name` has fewer of than `expected`, if both versions have as many as each other.
fn shrunk(
    name: &str,
    [old, new]: [&Tables; 2],
    [expected, got]: [&Tables; 2],
    source: &str,
    reason: Reason,
) -> Option<Deviation> {
    let [old, new, expected, got] =
        [old, new, expected, got].map(|tables| tables.get(name).filter(|table| !table.is_transient));
    let [old, new, expected, got] = [old?, new?, expected?, got?];
    let part = Part::Table(name.to_owned());
    if old.count != new.count || old.count == 0 {
        return None;
    } else if got.count < expected.count {
        let text =
            format!("it has {} instead of the {} that {source}", counted(got.count, "row"), expected.count);
        return Some(Deviation::new(&part, "(rows)", Mismatch::Missing, reason, text));
    }
    expected.filled.iter().find_map(|(column, usual)| {
        let found = got
            .filled
            .get(column)
            .filter(|found| *found < usual && old.filled.get(column) == new.filled.get(column))?;
        let text =
            format!("`{column}` has {} instead of the {usual} that {source}", counted(*found, "value"));
        let nothing = Values::default();
        Some(Deviation::new(&part, column, Mismatch::Changed, reason, text).at(
            column,
            &nothing,
            &nothing,
            &Sent::default(),
        ))
    })
}

/// What a step of the rollout has done to the rows that were there `before` it, in the same run.
pub fn compare_carried(
    references: [&Tables; 2],
    before: &Tables,
    after: &Tables,
    sent: &Sent,
) -> Vec<Deviation> {
    let mut keys = Renumbering::default();
    keys.learn(before, after, sent);
    let mut all = Vec::new();
    for (name, _, columns) in agreed(references) {
        let Some((before, after)) = before.get(name).zip(after.get(name)) else { continue };
        all.extend(compare(name, [before, after], &columns, "it had before", sent, &keys));
        if let count @ 1.. = renumbered(before, after, sent).len() {
            let text = format!(
                "it has other keys for {}; whatever keeps the old keys now points elsewhere",
                counted(count, "row")
            );
            all.push(Deviation::new(
                &Part::Table(name.clone()),
                "(keys)",
                Mismatch::Other,
                Reason::Renumbered,
                text,
            ));
        }
    }
    // Rows without a sent value may be a user's, as those of a join table are, or the application's own.
    let others = before.iter().filter(|(_, table)| table.rows.is_empty());
    all.extend(others.filter_map(|(name, _)| {
        shrunk(name, references, [before, after], "it had before", Reason::MayBeIntended)
    }));
    all.sort_by_key(|one| one.difference.severity);
    all
}

/// How the rows that a rollout's requests have written differ from those of both versions. Other runs may agree by chance on
/// what they generate, so only columns with sent values count. Of the tables that are `seeded`, only the sizes do.
pub fn compare_written(
    references: [&Tables; 2],
    got: &Tables,
    sent: &Sent,
    seeded: &BTreeSet<String>,
) -> Vec<Deviation> {
    let mut keys = Renumbering::default();
    keys.learn(references[0], got, sent);
    let mut all = Vec::new();
    for (name, [old, new], mut columns) in agreed(references) {
        columns.retain(|column| old.column(column).distinct().any(|value| sent.is_in(value)));
        let is_agreed = unmatched(old.projected(&columns), new.projected(&columns), &keys)[0].is_empty();
        if let Some(got) = got.get(name).filter(|_| is_agreed && !columns.is_empty()) {
            all.extend(compare(name, [old, got], &columns, "both versions store", sent, &keys));
        }
    }
    if all.is_empty() {
        all.extend(super::unstored(&references, got, sent, &[]).into_iter().map(|(_, one)| one));
    }
    let source = "a new installation of either version has";
    all.extend(
        seeded
            .iter()
            .filter_map(|name| shrunk(name, references, [references[0], got], source, Reason::LostWrite)),
    );
    all
}

/// The columns in which both runs of the new version store the same, and the old one as many other values.
pub fn changed_columns([old, new, repeat]: [&super::View; 3]) -> Vec<String> {
    let is_changed =
        |place: &String| old.at(place).total() == new.at(place).total() && new.at(place) == repeat.at(place);
    old.differing(new).into_iter().filter(is_changed).collect()
}
