//! What a batch never tried: kinds of fault on tiers, and the cases that the service lists.

use crate::batch::exercised;
use scenarios::fuzz::Summary;
use scenarios::kinds;
use sim::stack::Stack;
use std::collections::{BTreeMap, BTreeSet};

/// A table of coverage.
pub(crate) struct Table {
    /// What it is about, in the plural.
    name: &'static str,
    cells: usize,
    /// By row, the columns that no run tried.
    empty: BTreeMap<&'static str, Vec<String>>,
    /// The number of columns, if all rows have the same.
    columns: Option<usize>,
}

/// The tables of a batch. Those of a service are left out if the batch ran only unedited programs.
pub(crate) fn tables(stack: &dyn Stack, summary: &Summary) -> Vec<Table> {
    let is_own = !summary.marks.is_empty() || !summary.cases.is_empty();
    let hits = exercised::hits(summary);
    let hit = hits.values().flat_map(|roles| roles.keys()).map(String::as_str);
    let own = stack.roles().iter().filter(|_| is_own).map(|role| role.name);
    let roles: BTreeSet<&str> = hit.chain(own).filter(|role| *role != sim::plan::CLIENT_ROLE).collect();
    let mut faults = Table::new("pairs of a fault and a role", Some(roles.len()));
    for (kind, role) in kinds::open().flat_map(|kind| roles.iter().map(move |role| (kind.word, *role))) {
        faults.add(kind, role, hits.get(kind).is_some_and(|roles| roles.contains_key(role)));
    }
    let mut tables = vec![faults];
    for cases in stack.cases().chunk_by(|one, next| one.table == next.table).filter(|_| is_own) {
        let mut table = Table::new(cases[0].table, None);
        cases.iter().for_each(|case| table.add(case.row, case.column, summary.cases.contains(&case.name())));
        tables.push(table);
    }
    tables.retain(|table| table.cells > 0);
    tables
}

/// By table and row, the columns that no run tried.
pub(crate) fn json(tables: &[Table]) -> serde_json::Value {
    tables.iter().map(|table| (table.name, serde_json::json!(table.empty))).collect()
}

impl Table {
    fn new(name: &'static str, columns: Option<usize>) -> Self {
        Self { name, cells: 0, empty: BTreeMap::new(), columns }
    }

    fn add(&mut self, row: &'static str, column: &str, is_tried: bool) {
        self.cells += 1;
        if !is_tried {
            self.empty.entry(row).or_default().push(column.to_owned());
        }
    }

    /// How much of it was tried, and a line for each row with empty cells. Rows that are all empty share one.
    pub(crate) fn lines(&self) -> Vec<String> {
        let tried = self.cells - self.empty.values().map(Vec::len).sum::<usize>();
        let mut lines = vec![format!("{tried} of {} {} tried", self.cells, self.name)];
        let (whole, parts): (Vec<_>, Vec<_>) =
            self.empty.iter().partition(|(_, columns)| Some(columns.len()) == self.columns);
        if !whole.is_empty() {
            let rows: Vec<&str> = whole.into_iter().map(|(row, _)| *row).collect();
            lines.push(format!("  never: {}", rows.join(", ")));
        }
        lines.extend(
            parts.into_iter().map(|(row, columns)| format!("  never: {row}: {}", columns.join(", "))),
        );
        lines
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn empty_cells_are_listed_by_row() {
        let mut table = Table::new("pairs", Some(2));
        for (row, tried) in
            [("crash", [true, true]), ("cut", [true, false]), ("flap", [false; 2]), ("loss", [false; 2])]
        {
            ["api", "db"]
                .into_iter()
                .zip(tried)
                .for_each(|(column, is_tried)| table.add(row, column, is_tried));
        }
        assert_eq!(table.lines(), ["3 of 8 pairs tried", "  never: flap, loss", "  never: cut: db"]);
        assert_eq!(json(&[table])["pairs"]["cut"], serde_json::json!(["db"]));
    }
}
