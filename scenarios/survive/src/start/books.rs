//! The books of a survey: which parts of the map its requests can test.

use super::Start;
use crate::cluster::stand_ins;
use crate::setting;
use crate::system::System;
use invariants::books::Accountant;
use sim::description::{Work, Workload};
use sim::plan::Plan;
use std::collections::BTreeSet;

impl System<'_> {
    /// Gives `start` the books of its map. `declared` is the plan before the start, and the user has named its client or target
    /// if it `is_aimed`.
    pub fn account(&self, start: &mut Start, declared: &Plan, is_aimed: bool) {
        let mut map = std::mem::take(&mut start.map);
        map.is_aimed = is_aimed;
        // The plans of single questions get no map: their own books would lack what the other questions judge.
        let mut plan = self.plan.clone();
        map.put(&mut plan.settings);
        let workload = Workload::of(&self.plan.settings);
        let has_pages = |plan: &Plan| !setting(plan, "workload.pages").is_empty();
        let only_reads =
            start.effects.is_empty() && (workload.work == Work::Recording || has_pages(&self.plan));
        // A survey of stand-ins says itself that it lacks the application.
        let are_reads_enough = has_pages(declared)
            || judge::has_recording(declared)
            || stand_ins::replace_application(&self.plan, &start.usage);
        let judged = if workload.is_application() {
            &(&start.usage.roles | &start.recorded) - &start.silent
        } else {
            BTreeSet::new()
        };
        start.books = Accountant::of_survey(judged, only_reads && !are_reads_enough).books(&plan);
    }
}
