//! The writes that the old version makes in only some runs, as when a time in seconds is set to what it was.

use crate::observe::exchange::Exchange;
use crate::stores::{self, Snapshot};
use invariants::outcomes::Change;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// How many rows are added, updated and removed.
type Counts = [usize; 3];

/// Operations and tables, each with the counts of a run that differs from the recording.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct Unsteady(BTreeSet<(String, String, Counts)>);

/// Those of each table between two snapshots.
fn counts([before, after]: [&Snapshot; 2]) -> BTreeMap<String, Counts> {
    let mut all = BTreeMap::<_, Counts>::new();
    for entry in stores::changes(before, after) {
        let kind = match entry.change {
            Change::Added => 0,
            Change::Updated(_) => 1,
            Change::Removed(_) => 2,
        };
        all.entry(entry.part.name().to_owned()).or_default()[kind] += 1;
    }
    all
}

impl Unsteady {
    /// Notes where the `repeat` of an `operation` writes otherwise than the `recorded` request.
    pub(super) fn learn(&mut self, operation: &str, recorded: &Exchange, [before, after]: [&Snapshot; 2]) {
        // An SQLite file is known only once a program has opened it. Until then, it is as in the recording.
        let mut whole = Snapshot::clone(&recorded.before);
        whole.extend(before.clone());
        whole.retain(|name, _| after.contains_key(name));
        let now = counts([&whole, after]);
        for (table, usual) in counts([&recorded.before, &recorded.after]) {
            let own = now.get(&table).copied().unwrap_or_default();
            self.0.extend((own != usual).then(|| (operation.to_owned(), table, own)));
        }
    }

    pub(super) fn join(&mut self, other: Self) {
        self.0.extend(other.0);
    }

    /// Whether an `exchange` of `operation` writes no less to `table` than the old version does in some run.
    pub(super) fn explains(&self, operation: &str, table: &str, exchange: &Exchange) -> bool {
        let own = || counts([&exchange.before, &exchange.after]).remove(table).unwrap_or_default();
        let mut seen = self.0.iter().filter(|(name, written, _)| name == operation && written == table);
        seen.any(|(.., least)| own().iter().zip(least).all(|(count, least)| count >= least))
    }
}
