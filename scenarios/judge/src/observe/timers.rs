//! Tells the work of rare timers from that of requests, such as statistics that are written every five minutes.
//!
//! No watch of the idle system is long enough to see them all.

use super::exchange::Exchange;
use super::step::{Kind, Step};
use super::wire::Wire;
use crate::stores::Snapshot;
use invariants::outcomes::{Change, Entry};
use std::collections::{BTreeMap, BTreeSet};

/// What the requests of the recording do.
pub(super) struct Usual {
    /// The keys of their steps.
    keys: BTreeSet<String>,
    /// The parts that they change, each with the columns that they update.
    columns: BTreeMap<String, BTreeSet<String>>,
}

pub(crate) fn column(path: &str) -> &str {
    path.split(['.', '[']).next().unwrap_or(path)
}

impl Exchange {
    /// Leaves out a job that a scheduler has queued meanwhile: it comes from a broker to which the request has sent nothing, and uses
    /// none of the tables that the request has written.
    pub(super) fn drop_scheduled_job(&mut self) {
        let (job, own): (Vec<&Step>, Vec<&Step>) = self.path.iter().partition(|step| step.is_background);
        let written = |steps: &[&Step]| {
            BTreeSet::from_iter(
                steps.iter().filter(|step| step.is_write).flat_map(|step| step.targets(&self.after)),
            )
        };
        let (of_request, of_job) = (written(&own), written(&job));
        let is_unrelated = |step: &&Step| {
            matches!(step.kind, Kind::Sql | Kind::Message | Kind::Take)
                && own.iter().all(|other| other.from != step.from)
                && step.tables(&self.after).is_disjoint(&of_request)
        };
        let is_scheduled = job.first().is_some_and(|first| !first.is_sql)
            && !own.is_empty()
            && own.iter().all(|step| step.kind == Kind::Sql || step.kind == Kind::Message && !step.is_write)
            && job.iter().all(is_unrelated);
        if is_scheduled && self.unseen.is_empty() && (self.label.timer + self.label.skipped).is_zero() {
            self.entries.retain(|entry| !of_job.contains(entry.part.name()));
            self.path.retain(|step| !step.is_background);
        }
    }
}

impl Usual {
    pub(super) fn of(exchanges: &[Exchange]) -> Self {
        let keys =
            exchanges.iter().flat_map(|exchange| &exchange.path).map(|step| step.key.clone()).collect();
        let mut columns = BTreeMap::<_, BTreeSet<_>>::new();
        for Entry { part, change, fields, .. } in exchanges.iter().flat_map(|exchange| &exchange.entries) {
            let updated = fields.iter().filter(|_| *change != Change::Added);
            let own = columns.entry(part.name().to_owned()).or_default();
            own.extend(updated.map(|(path, _)| column(path).to_owned()));
        }
        Self { keys, columns }
    }

    /// Takes out what no request ever changes, in the tables that a habit has written, or an unknown step while nobody waited for it.
    pub(super) fn drop_timed(&self, entries: &mut Vec<Entry>, wire: &Wire, catalogue: &Snapshot) {
        let is_timed = |step: &&Step| step.is_write && step.is_unasked && !self.keys.contains(&step.key);
        let steps = wire.steps.iter().filter(is_timed).chain(wire.habitual.values());
        let timed = BTreeSet::from_iter(steps.flat_map(|step| step.targets(catalogue)));
        entries.retain_mut(|entry| match (self.columns.get(entry.part.name()), &entry.change) {
            _ if !timed.contains(entry.part.name()) => true,
            (None, _) => false,
            (Some(columns), Change::Updated(_)) => {
                entry.fields.retain(|(path, _)| columns.contains(column(path)));
                entry.before.retain(|(path, _)| columns.contains(column(path)));
                !entry.fields.is_empty()
            }
            (Some(_), _) => true,
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::stores::tests::table;
    use invariants::outcomes::Part;

    fn timer() -> Step {
        Step { is_write: true, is_unasked: true, key: "timer".into(), ..Step::of_sqlite("app", "", "", 0) }
    }

    fn update(name: &str, paths: &[&str]) -> Entry {
        let fields = Vec::from_iter(paths.iter().map(|path| ((*path).to_owned(), None)));
        Entry {
            part: Part::Table(name.into()),
            change: Change::Updated("1".into()),
            before: fields.clone(),
            fields,
        }
    }

    /// What stays of `entry` if `step` has written its table. Requests update only `users.name`.
    fn kept(step: Step, entry: Entry) -> Option<Entry> {
        let usual =
            Usual { keys: ["job".into()].into(), columns: [("users".into(), ["name".into()].into())].into() };
        let (catalogue, mut entries, mut wire) =
            (table(entry.part.name(), &[]), vec![entry], Wire::default());
        wire.steps.push(step);
        usual.drop_timed(&mut entries, &wire, &catalogue);
        entries.pop()
    }

    #[test]
    fn drops_what_only_a_timer_changes() {
        assert_eq!(kept(timer(), update("stats", &["count"])), None);
        assert_eq!(kept(timer(), update("users", &["seen"])), None);
    }

    #[test]
    fn keeps_the_columns_that_requests_update() {
        let paths = ["name", "name.first", "name[0]", "seen"];
        assert_eq!(kept(timer(), update("users", &paths)), Some(update("users", &paths[..3])));
    }

    #[test]
    fn keeps_the_writes_of_requests_and_known_jobs() {
        for step in [Step { is_unasked: false, ..timer() }, Step { key: "job".into(), ..timer() }] {
            assert_eq!(kept(step, update("stats", &["count"])), Some(update("stats", &["count"])));
        }
    }
}
