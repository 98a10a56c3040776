//! What has changed between two snapshots.

use super::{Row, Snapshot, Table, differing};
use crate::fields;
use invariants::outcomes::{Change, Entry, Fields, Part, VOLATILE};
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

/// What isn't the work of any one request.
#[derive(Clone, Debug, Default)]
pub(crate) struct Exempt {
    /// Tables that aren't judged, each with the reason.
    pub(crate) tables: BTreeMap<String, &'static str>,
    /// Those of them that aren't restored either.
    pub(crate) running: BTreeSet<String>,
    /// By table, the keys of the rows that are neither judged nor restored, such as heartbeats.
    pub(crate) rows: BTreeMap<String, BTreeSet<String>>,
    /// By table, the columns whose updates aren't judged, each with the keys of the rows that are an exception.
    pub(crate) columns: BTreeMap<String, BTreeMap<String, BTreeSet<String>>>,
}

impl Exempt {
    /// `wanted`, with what isn't restored as it is `now`.
    pub(super) fn spare(&self, wanted: &Snapshot, now: &Snapshot) -> Snapshot {
        let mut spared = wanted.clone();
        for name in &self.running {
            spared.remove(name);
            spared.extend(now.get(name).map(|table| (name.clone(), table.clone())));
        }
        for (name, keys) in &self.rows {
            let Some(now) = now.get(name) else { continue };
            let empty = || Rc::new(Table { rows: BTreeMap::new(), ..Table::clone(now) });
            let table = Rc::make_mut(spared.entry(name.clone()).or_insert_with(empty));
            table.rows.extend(keys.iter().filter_map(|key| Some((key.clone(), now.rows.get(key)?.clone()))));
        }
        spared
    }

    /// The names of the columns of `table` that aren't judged.
    pub(crate) fn columns_of(&self, table: &str) -> impl Iterator<Item = String> {
        self.columns.get(table).into_iter().flatten().map(move |(column, judged)| match judged.len() {
            0 => format!("{table}.{column}"),
            count => format!("{table}.{column} (but for {})", sim::text::counted(count, "row")),
        })
    }

    /// Takes out of `entry` what isn't judged. Returns whether anything is left.
    pub(crate) fn trim(&self, entry: &mut Entry) -> bool {
        let name = entry.part.name();
        let (Change::Updated(key) | Change::Removed(key)) = &entry.change else {
            return !self.tables.contains_key(name);
        };
        if self.tables.contains_key(name) || self.rows.get(name).is_some_and(|keys| keys.contains(key)) {
            return false;
        }
        if let Some(columns) = self.columns.get(name).filter(|_| !entry.fields.is_empty()) {
            entry.fields.retain(|(path, _)| columns.get(path).is_none_or(|judged| judged.contains(key)));
            return !entry.fields.is_empty();
        }
        true
    }
}

/// An entry for each row that differs in a table without a caveat.
pub(crate) fn changes(before: &Snapshot, after: &Snapshot) -> Vec<Entry> {
    let mut entries = Vec::new();
    for name in BTreeSet::from_iter(before.keys().chain(after.keys())) {
        let (old, new) = (before.get(name), after.get(name));
        let is_judged = |(table, other): (Option<&Rc<Table>>, _)| {
            table.is_none_or(|table| table.caveat.is_none() && table.is_comparable(other))
        };
        if [(old, new), (new, old)].into_iter().all(is_judged) {
            entries.append(&mut of_table(name, [old, new]));
        }
    }
    hide_new_ids(&mut entries, after);
    entries
}

/// The table and key of each row that differs, judged or not.
pub(crate) fn touched(before: &Snapshot, after: &Snapshot) -> BTreeSet<(String, String)> {
    let names = BTreeSet::from_iter(before.keys().chain(after.keys()));
    let rows = |name: &String| {
        let all = differing([before.get(name), after.get(name)]).into_iter();
        let changed = all.filter(|(_, [old, new])| old.map(|row| &row.fields) != new.map(|row| &row.fields));
        Vec::from_iter(changed.map(|(key, _)| (name.clone(), key.clone())))
    };
    names.into_iter().flat_map(rows).collect()
}

/// Whether a row of the store `role` differs.
pub(crate) fn has_changed(role: &str, before: &Snapshot, after: &Snapshot) -> bool {
    let mut own = after.iter().filter(|(_, table)| table.role == role);
    own.any(|(name, table)| !differing([before.get(name), Some(table)]).is_empty())
}

/// The tables that have changed, and whose rows can't be compared, each with the reason.
pub(crate) fn unread_changes<'a>(
    before: &'a Snapshot,
    after: &'a Snapshot,
) -> impl Iterator<Item = (&'a Table, &'static str)> {
    after.iter().filter_map(|(name, table)| {
        if !table.is_comparable(before.get(name)) {
            return Some((&**table, "one request takes it beyond 50 000 rows; use `prepare` for that"));
        }
        let why = table.caveat.filter(|_| table.digest != before.get(name).and_then(|old| old.digest))?;
        // An index follows from the rows that were written with it.
        (why != super::sqlite::SHADOW || !has_changed(&table.role, before, after)).then_some((&**table, why))
    })
}

/// An entry for each row that differs between the old and the new table with this `name`.
pub(crate) fn of_table(name: &str, tables: [Option<&Rc<Table>>; 2]) -> Vec<Entry> {
    let (part, mut entries) = (Part::Table(name.to_owned()), Vec::new());
    let reuses_ids = tables.iter().flatten().all(|table| table.new_ids.own.is_some());
    let apart = differing(tables).into_iter().flat_map(|(key, rows)| match rows {
        // An equal row may be the old one, whose deletion a power loss has undone.
        [Some(old), Some(new)] if reuses_ids && old.raw != new.raw && old.fields != new.fields => {
            vec![(key, [Some(old), None]), (key, [None, Some(new)])]
        }
        _ => vec![(key, rows)],
    });
    for (key, rows) in apart {
        let (change, fields, before) = match rows {
            [None, Some(row)] => (Change::Added, fields::of_columns(row.fields.iter()), Fields::new()),
            // Time removes them too.
            [Some(_), None] if part.expires() || part.is_stream() => continue,
            [Some(_), None] => (Change::Removed(key.clone()), Fields::new(), Fields::new()),
            [Some(old), Some(new)] if old.fields != new.fields => {
                (Change::Updated(key.clone()), changed(new, old), changed(old, new))
            }
            _ => continue,
        };
        entries.push(Entry { part: part.clone(), change, fields, before });
    }
    if part.is_stream() {
        // Its readers can recognise a repeat.
        entries.sort();
        entries.dedup();
    }
    entries
}

/// Replaces the [IDs](super::NewIds) of added rows wherever they stand. Which request gets which is chance.
fn hide_new_ids(entries: &mut [Entry], after: &Snapshot) {
    let mut new = BTreeSet::new();
    for Entry { part, fields, .. } in entries.iter().filter(|entry| entry.change == Change::Added) {
        let own = after.get(part.name()).and_then(|table| table.new_ids.own.as_ref());
        let id = fields.iter().find(|(column, _)| Some(column) == own).and_then(|(_, id)| id.clone());
        new.extend(id.into_iter().flat_map(|id| [(Some(part.name().to_owned()), id.clone()), (None, id)]));
    }
    for Entry { part, fields, .. } in entries.iter_mut().filter(|_| !new.is_empty()) {
        let Some(table) = after.get(part.name()) else { continue };
        for (column, value) in fields {
            let source = table.new_ids.sources.get(column).cloned();
            if source.zip(value.clone()).is_some_and(|id| new.contains(&id)) {
                *value = Some(VOLATILE.to_owned());
            }
        }
    }
}

/// The values of those columns of `row` in which `other` differs. A column that only `other` has is null.
fn changed(row: &Row, other: &Row) -> Fields {
    let by_column = |row: &Row| {
        let mut columns = BTreeMap::<String, Fields>::new();
        row.fields.iter().for_each(|field| columns.entry(field.0.clone()).or_default().push(field.clone()));
        columns
    };
    let (mut own, other) = (by_column(row), by_column(other));
    other
        .keys()
        .for_each(|column| _ = own.entry(column.clone()).or_insert_with(|| vec![(column.clone(), None)]));
    fields::of_columns(
        own.iter()
            .filter(|(column, values)| other.get(*column) != Some(values))
            .flat_map(|(_, values)| values),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    fn snapshot(rows: &[(&str, &str, &str)]) -> Snapshot {
        let row = |(key, name, seen): &(&str, &str, &str)| {
            let fields = [("name", name), ("seen", seen)]
                .map(|(column, value)| (column.to_owned(), Some((*value).to_owned())));
            ((*key).to_owned(), Row { raw: String::new(), fields: fields.into() })
        };
        [("db.users".to_owned(), Rc::new(Table { rows: rows.iter().map(row).collect(), ..Table::default() }))]
            .into()
    }

    #[test]
    fn an_update_has_only_its_changed_columns_and_none_that_is_exempt() {
        let before = snapshot(&[("1", "Ann", "0"), ("2", "Bob", "0"), ("3", "Cy", "0")]);
        let after = snapshot(&[("1", "Anna", "0"), ("2", "Bob", "5"), ("4", "Di", "0")]);
        let mut all = changes(&before, &after);
        let name = |text: &str| vec![("name".to_owned(), Some(text.to_owned()))];
        assert_eq!((&all[0].fields, &all[0].before), (&name("Anna"), &name("Ann")));
        let columns = [("seen".to_owned(), [].into()), ("name".to_owned(), ["1".to_owned()].into())];
        let exempt =
            Exempt { columns: [("db.users".to_owned(), columns.into())].into(), ..Exempt::default() };
        all.retain_mut(|entry| exempt.trim(entry));
        let kinds = Vec::from_iter(all.into_iter().map(|entry| entry.change));
        assert_eq!(kinds, [Change::Updated("1".to_owned()), Change::Removed("3".to_owned()), Change::Added]);
    }
}
