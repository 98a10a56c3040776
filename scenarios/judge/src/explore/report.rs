//! What the run without faults says to the person who writes a recording.

use super::Lab;
use crate::observe::report::Report;
use crate::study::{Company, Study};

impl Lab {
    pub(crate) async fn report(&self, mut study: Study) -> Report {
        let report = self.application.report(&self.operations).await;
        // Each request has its own line.
        study.notes.retain(|note| !self.operations.failures.contains(note));
        let exchanges = || self.operations.exchanges.iter();
        let is_blind =
            exchanges().all(|one| !one.has_effect()) && exchanges().any(|one| !one.unseen.is_empty());
        let usual = study.experiments.iter().filter(|experiment| !experiment.is_rare && !is_blind);
        // Starts and damaged reads need no write, so they don't show that a recording is of use.
        let has_writes = usual.clone().any(|experiment| experiment.company == Company::Passing);
        let experiments = if has_writes { usual.count() } else { 0 };
        Report { notes: study.notes, experiments, ..report }
    }
}
