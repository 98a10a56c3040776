//! What the run without faults says to the person who writes a recording.

use super::rivals::rows;
use crate::observe::Application;
use crate::observe::operations::{Operation, Operations};
use crate::observe::report::{Report, Tour};
use crate::study::Study;
use catalogue::Isolation;
use std::collections::BTreeSet;

pub(crate) struct Reporter<'a> {
    pub(super) application: &'a Application,
    pub(super) operations: &'a Operations,
}

impl Reporter<'_> {
    /// What came of its requests.
    pub(crate) fn requests(&self) -> Report {
        Report { requests: self.operations.requests(), ..Report::default() }
    }

    /// Its requests, and what could be added to them.
    pub(crate) async fn tour(&self) -> Report {
        let from_ns = crate::clock::now_ns();
        let (tries, untried) = self.application.tour(&self.operations.exchanges).await;
        let tour = Tour { lone_writes: self.lone_writes(), from_ns, tries, untried };
        Report { tour: Some(tour), ..self.requests() }
    }

    /// The writes of existing rows that no other write uses. The request that adds a row can't race for it.
    fn lone_writes(&self) -> BTreeSet<String> {
        let used = |operation: &Operation| {
            BTreeSet::from_iter(
                operation.exchanges.iter().flat_map(|index| rows(&self.operations.exchanges[*index])),
            )
        };
        let writes = self.operations.all.iter().filter(|operation| operation.is_write);
        let all = Vec::from_iter(writes.map(|operation| (&operation.name, used(operation))));
        let lone = all.iter().filter(|(name, own)| {
            !own.is_empty() && all.iter().all(|(other, theirs)| other == name || own.is_disjoint(theirs))
        });
        lone.map(|(name, _)| String::clone(name)).collect()
    }

    pub(crate) async fn report(&self, mut study: Study) -> Report {
        let report = self.application.report(self.operations).await;
        // Each request has its own line.
        study.notes.retain(|note| !self.operations.failures.contains(note));
        let exchanges = || self.operations.exchanges.iter();
        let is_blind =
            exchanges().all(|one| !one.has_effect()) && exchanges().any(|one| !one.unseen.is_empty());
        let usual = study.experiments.iter().filter(|experiment| !experiment.is_rare && !is_blind);
        // Starts and damaged reads need no write, so they don't show that a recording is of use.
        let has_writes = usual.clone().any(|experiment| experiment.isolation == Isolation::Passing);
        let experiments = if has_writes { usual.count() } else { 0 };
        Report { notes: study.notes, experiments, ..report }
    }
}
