//! The sweep of an Antithesis harness. It has only dense runs: no other strike would meet the commands that a run draws.

use super::agenda::Agenda;
use super::census::Census;
use super::queue::Queue;
use super::system::{System, on};
use super::{State, Sweep, Swept, blame, lock};
use crate::error::ScenarioError;
use crate::fuzz::RunResult;
use crate::partitions::Cluster;
use sim::description::Workload;
use sim::fault::{Group, Inject};
use sim::plan::Plan;

/// The number of its runs without a time limit.
const RUNS: u64 = 40;

/// Whether a sweep goes on although the run of `census`, without faults, has ended in this `state`. That run had only one of a
/// harness's templates, and some of its commands, so its failure must not hide what others show.
pub(super) fn goes_on(system: &System, census: &Census, state: State) -> bool {
    system.is_harness() && state == State::FailsAlone && census.marks.contains(Workload::DRIVER_RUNS)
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
        let mut agenda =
            Agenda::new(Queue::new(true).within(&self.given.scope), self.dense(system, clusters, census));
        self.open_with(RUNS, system, census, &mut agenda, &mut swept, runs);
        let planned = self.given.scope.sweep_runs.unwrap_or(RUNS).min(RUNS);
        let Some(made) = agenda.dense.as_ref().map(|dense| dense.made) else { return swept };
        if self.fills {
            self.open_with(u64::MAX, system, census, &mut agenda, &mut swept, runs);
        }
        Swept { state: if made < planned { swept.state } else { State::Complete }, ..swept }
    }

    /// Whether the failure of a harness in `result` needs a fault of `plan` that its makers may not expect, in words. Antithesis
    /// has no power losses or disk faults, and kills only on request.
    pub(super) fn need_of_faults(
        &self,
        system: &System,
        plan: &Plan,
        result: &RunResult,
    ) -> Result<Option<String>, ScenarioError> {
        let is_silent = matches!(result, RunResult::Ended(summary) if summary.shows_nothing().is_some());
        if !system.is_harness() || blame::ways(result).is_subset(&lock(&self.alone)) || is_silent {
            return Ok(None);
        }
        let kills = without_disks(plan);
        let pauses = without_kills(&kills);
        let mut words = None;
        for (harsher, milder, [needed, needless]) in [(plan, &kills, DISKS), (&kills, &pauses, KILLS)] {
            if milder == harsher || (self.is_over)() {
                continue;
            }
            let Some(made) = self.attempt(milder)? else { break };
            if !blame::is_same(result, &made.result) {
                return Ok(Some(needed.to_owned()));
            }
            words = Some(needless.to_owned());
        }
        Ok(words)
    }
}

/// What the result says if a failure needs these faults, and if it doesn't.
const DISKS: [&str; 2] = [
    "it seems to need a power loss or a failing disk: with only crashes in their place, it doesn't show",
    "it needs no power loss and no failing disk",
];
const KILLS: [&str; 2] = [
    "it seems to need a kill: with only pauses in their place, it doesn't show",
    "it needs no kill, no power loss and no failing disk",
];

/// `plan` with crashes for its power losses, and without failing disks.
fn without_disks(plan: &Plan) -> Plan {
    let mut milder = plan.clone();
    // A slow disk harms nothing, and without it the whole run would have other timings.
    let is_slow = |inject: &Inject| matches!(inject, Inject::SlowDisk(_) | Inject::StuckDisk(_));
    milder.faults.retain(|fault| fault.inject.kind().group != Group::Disk || is_slow(&fault.inject));
    for fault in &mut milder.faults {
        if let Inject::PowerLoss(on) = &fault.inject {
            fault.inject = Inject::Crash(on.clone());
        }
    }
    milder
}

/// `plan` with pauses for its crashes and stops.
fn without_kills(plan: &Plan) -> Plan {
    let mut milder = plan.clone();
    for fault in &mut milder.faults {
        match &fault.inject {
            Inject::Crash(nodes) => fault.inject = Inject::Pause(nodes.clone()),
            Inject::GracefulStop(stop) => fault.inject = Inject::Pause(on(&stop.nodes)),
            _ => {}
        }
    }
    milder.faults.retain(|fault| !fault.inject.restarts());
    milder
}
