//! The sweep of an Antithesis harness. It has only dense runs: no other strike would meet the commands that a run draws.

use super::agenda::Agenda;
use super::census::Census;
use super::queue::Queue;
use super::system::System;
use super::{State, Sweep, Swept, blame};
use crate::error::ScenarioError;
use crate::fuzz::RunResult;
use crate::partitions::Cluster;
use sim::description::Workload;
use sim::fault::{Group, Inject};
use sim::plan::Plan;

/// The number of its runs without a time limit.
const RUNS: u64 = 40;

/// How long the drivers of `plan` are started.
pub(super) fn drive_ns(plan: &Plan) -> u64 {
    let (name, default) = Workload::DRIVE_FOR;
    let length_ns = sim::duration_text::parse(plan.settings.get(name).map_or(default, String::as_str));
    length_ns.unwrap_or(0).max(super::strike::SECOND)
}

impl Sweep<'_> {
    /// `census` is of its run without faults.
    pub(super) fn of_harness(
        &self,
        system: &System,
        clusters: &[Cluster],
        census: &Census,
        mut swept: Swept,
        runs: &mut u64,
    ) -> Swept {
        let mut agenda = Agenda::new(Queue::new(true), self.dense(system, clusters, census));
        self.open_with(RUNS, system, census, &mut agenda, &mut swept, runs);
        let Some(made) = agenda.dense.as_ref().map(|dense| dense.made) else { return swept };
        if self.fills {
            self.open_with(u64::MAX, system, census, &mut agenda, &mut swept, runs);
        }
        Swept { state: if made < RUNS { swept.state } else { State::Complete }, ..swept }
    }

    /// Whether the failure of a harness in `result` needs one of the faults of `plan` that Antithesis doesn't have, in words.
    pub(super) fn need_of_disks(
        &self,
        system: &System,
        plan: &Plan,
        result: &RunResult,
    ) -> Result<Option<String>, ScenarioError> {
        let mut milder = plan.clone();
        milder.faults.retain(|fault| fault.inject.kind().group != Group::Disk);
        for fault in &mut milder.faults {
            if let Inject::PowerLoss(on) = &fault.inject {
                fault.inject = Inject::Crash(on.clone());
            }
        }
        if !system.is_harness() || !result.has_failed() || milder == *plan || (self.is_over)() {
            return Ok(None);
        }
        let words = match blame::is_same(result, &self.work.run(&milder)?.result) {
            true => "it needs no power loss and no disk fault",
            false => {
                "it needs a power loss or a disk fault: with only crashes in their place, it doesn't show"
            }
        };
        Ok(Some(words.to_owned()))
    }
}
