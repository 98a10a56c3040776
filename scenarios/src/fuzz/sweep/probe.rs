//! The first run of what may be a cluster of programs: a short one without faults, which leaves a booted system to branch from.

use super::census::{Census, Counter, Until};
use super::clusters::Question;
use super::system::System;
use super::times::SECOND;
use crate::boot;
use crate::error::ScenarioError;
use crate::partitions::Cluster;
use sim::plan::Plan;

/// How long it goes on after the boot, unless that serves nobody.
const LOAD_NS: u64 = 6 * SECOND;
/// The setting that lengthens tiny sleeps, and its value. Without it, Go's monitor thread takes a quarter of the CPU time.
const TIMER_SLACK: (&str, &str) = ("workload.timer-slack", "1ms");

pub(super) struct Probe {
    /// The scenario's plan, with a boot if it can have one.
    pub(super) plan: Plan,
    /// The same with the duration of this run.
    pub(super) tried: Plan,
    pub(super) census: Census,
    question: Question,
}

impl Probe {
    /// Makes it for `plan`. `None` if that has no replicas of programs and is no harness, or if time is up.
    pub(super) fn run(plan: &Plan, counter: &Counter<'_>) -> Result<Option<Self>, ScenarioError> {
        let description = sim::description::System::of(plan);
        let (groups, is_harness) =
            (description.groups(), description.workload.work == sim::description::Work::Harness);
        if !plan.is_programs() || groups.is_empty() && !is_harness {
            return Ok(None);
        }
        let mut plan = boot::with(plan, counter.stack.as_ref()).unwrap_or_else(|| plan.clone());
        if plan.boot().is_some() {
            plan.settings.entry(TIMER_SLACK.0.to_owned()).or_insert_with(|| TIMER_SLACK.1.to_owned());
        }
        let of_length = |duration_ns| {
            let tried = Plan { duration_ns, ..plan.clone() };
            let (asking, question) = Question::new(tried.clone(), groups.clone(), duration_ns);
            let census = counter.count(&asking, Until::Ended)?;
            Ok(census.map(|census| Self { plan: plan.clone(), tried, census, question }))
        };
        // The scenario's own faults and clients need their time.
        if plan.boot().is_some() && plan.faults.is_empty() && plan.workload.clients > 0 && !is_harness {
            let booted =
                counter.count(&Plan { duration_ns: 1, drain_ns: 0, ..plan.clone() }, Until::Ended)?;
            let short_ns = booted.map(|booted| (booted.ended_ns + LOAD_NS).next_multiple_of(SECOND));
            if let Some(short_ns) = short_ns.filter(|short_ns| *short_ns < plan.duration_ns) {
                let short = of_length(short_ns)?;
                if short.as_ref().is_none_or(|short| short.census.answers.is_some()) {
                    return Ok(short);
                }
            }
        }
        of_length(plan.duration_ns)
    }

    /// The system as far as it shows, and its clusters.
    pub(super) fn system(&self) -> (System, Vec<Cluster>) {
        let mut system = System::of(self.census.warm(&self.plan), &self.census, &self.census);
        let clusters = self.question.clusters(&system, &self.census);
        system.is_cluster = !clusters.is_empty();
        (system, clusters)
    }
}
