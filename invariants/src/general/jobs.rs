//! `jobs`: an acknowledged job gets done, as its client or its worker sees it. Where a queue records its log, `delivery` judges.
//!
//! If a job isn't done after 10 s without faults, or after twice the slowest job's time, it counts as lost, unless a backlog of
//! jobs is still shrinking. A run waits for open jobs for up to its `drain`, as long as a program that has reported a job's end
//! still runs. Before it calls a job lost, it waits three times as long again, and at least two minutes. A job that is done in
//! that time is reported as `late`.

use super::late;
use crate::ids::IdSet;
use crate::names::{Names, Stamp};
use crate::tolerances::{IN_FLIGHT_NS, SERVED_WITHIN_NS, UNANSWERED_NS};
use crate::verdict::Violations;
use crate::{Invariant, Law, Outcome};
use sim::duration_text::readable;
use sim::history::{Event, Fact, Id};
use sim::text::counted;
use std::collections::{BTreeMap, BTreeSet};

/// Each `acknowledge` is followed by `done`, `receive` or `refuse`, if the run waits long enough after the faults.
pub const LAW: Law = Law {
    name: "jobs",
    sentence: "every acknowledged job gets done",
    needs: "an acknowledged job, and a client or worker that prints `done`, `receive` or `give-up`",
    survives: &[],
    make: |plan| {
        let starts_within_ns =
            if plan.network.drain_after_retransmissions { RETRANSMITS_WITHIN_NS } else { 0 };
        Box::new(Jobs {
            names: Names::of(plan),
            drain_ns: plan.drain_ns.saturating_add(starts_within_ns),
            overdue: None,
            seen: Seen::default(),
            violations: Violations::default(),
        })
    },
};

/// TCP's longest pause. A drain that counts from the last retransmission may begin this late.
const RETRANSMITS_WITHIN_NS: u64 = 120_000_000_000;

struct Jobs {
    names: Names,
    /// How long after the faults the drain ends at the latest.
    drain_ns: u64,
    /// Once it has ended: when that was, and the jobs that had had enough time by then.
    overdue: Option<(u64, BTreeSet<Id>)>,
    seen: Seen,
    violations: Violations,
}

#[derive(Default)]
struct Seen {
    has_queue: bool,
    /// Acknowledged jobs that aren't done.
    open: BTreeMap<Id, Job>,
    /// A job may be done before its acknowledgement arrives.
    done: IdSet,
    /// Those of them whose end was reported, and that count once they are acknowledged.
    early: BTreeSet<Id>,
    /// Number of jobs whose end was watched. A client that only prints `acknowledge` says nothing about that.
    watched: u64,
    /// Whether any acknowledged request has ended, even at once.
    has_ends: bool,
    slowest_ns: u64,
    last_done_ns: u64,
    /// The latest acknowledgement of a job that is done.
    newest_done_ns: u64,
    faults: BTreeSet<u32>,
    calm_since_ns: u64,
    healed_ns: Option<u64>,
    /// Number of open jobs that may still have been done.
    unsure: usize,
}

struct Job {
    acknowledged: Stamp,
    /// If its client gave up: for how long it had waited without a fault.
    waited_ns: Option<u64>,
}

impl Seen {
    fn calm_ns(&self, job: &Job, now_ns: u64) -> u64 {
        if self.faults.is_empty() { now_ns - job.acknowledged.at_ns.max(self.calm_since_ns) } else { 0 }
    }

    fn end(&mut self, at_ns: u64, id: Id, is_reported: bool) {
        self.done.insert(id);
        let Some(job) = self.open.remove(&id) else {
            self.early.extend(is_reported.then_some(id));
            return;
        };
        // An answer that comes with its acknowledgement is no job.
        self.watched += u64::from(is_reported || job.acknowledged.at_ns < at_ns);
        self.slowest_ns = self.slowest_ns.max(self.calm_ns(&job, at_ns));
        (self.last_done_ns, self.has_ends) = (at_ns, true);
        self.newest_done_ns = self.newest_done_ns.max(job.acknowledged.at_ns);
    }

    /// Whether `job` had enough time, and isn't just waiting in a backlog that still shrinks.
    fn is_lost(&self, job: &Job, now_ns: u64) -> bool {
        let (waited_ns, least_ns) = match job.waited_ns {
            Some(waited_ns) => (waited_ns, UNANSWERED_NS),
            None => (self.calm_ns(job, now_ns), SERVED_WITHIN_NS),
        };
        let is_passed = job.acknowledged.at_ns < self.newest_done_ns;
        let is_idle = self.last_done_ns + least_ns <= now_ns;
        waited_ns >= least_ns.max(2 * self.slowest_ns) && (is_passed || is_idle)
    }

    /// Whether `job` came after the load's end, and has taken no longer than jobs do. A producer that never stops always has such.
    fn is_in_flight(&self, job: &Job, now_ns: u64) -> bool {
        let at_ns = job.acknowledged.at_ns;
        self.healed_ns.is_some_and(|healed_ns| healed_ns <= at_ns)
            && now_ns - at_ns <= IN_FLIGHT_NS.max(2 * self.slowest_ns)
    }
}

impl Jobs {
    /// Notes the overdue jobs if the run goes on after its drain at `now_ns`.
    fn pass_time(&mut self, now_ns: u64) {
        let end_ns = self.seen.healed_ns.map(|healed_ns| healed_ns.saturating_add(self.drain_ns));
        if let Some(end_ns) = end_ns.filter(|end_ns| *end_ns < now_ns && self.overdue.is_none()) {
            let lost = self.seen.open.iter().filter(|(_, job)| self.seen.is_lost(job, end_ns));
            self.overdue = Some((end_ns, lost.map(|(id, _)| *id).collect()));
        }
    }

    /// Job `id` ends with `event`.
    fn end(&mut self, event: &Event, id: Id, is_reported: bool) {
        self.seen.end(event.at_ns, id, is_reported);
        let Some((end_ns, overdue)) = &mut self.overdue else { return };
        if overdue.remove(&id) {
            let by = readable(event.at_ns - *end_ns);
            let message = format!("job {id} was done, but late by {by}; if that is fine, raise `drain`");
            self.violations.add(event.at_ns, late::SHAPE, Some(id), message, self.names.line(event));
        }
    }

    fn judge(&mut self, at_ns: u64) {
        for (id, job) in &self.seen.open {
            let is_overdue = self.overdue.as_ref().is_some_and(|(_, overdue)| overdue.contains(id));
            if is_overdue || self.seen.is_lost(job, at_ns) {
                let message = format!(
                    "job {id} was acknowledged at {}, but never done",
                    readable(job.acknowledged.at_ns)
                );
                let line = self.names.line(&job.acknowledged.event(Fact::Acknowledge { id: *id }));
                self.violations.add(at_ns, "never done", Some(*id), message, line);
            } else if !self.seen.is_in_flight(job, at_ns) {
                self.seen.unsure += 1;
            }
        }
    }
}

impl Invariant for Jobs {
    fn observe(&mut self, event: &Event) {
        self.pass_time(event.at_ns);
        let seen = &mut self.seen;
        match event.fact {
            _ if seen.has_queue => {}
            Fact::Enqueue { .. } | Fact::Finish { .. } => *seen = Seen { has_queue: true, ..Seen::default() },
            Fact::Acknowledge { id } if !seen.done.contains(id) => {
                seen.open.entry(id).or_insert(Job { acknowledged: Stamp::of(event), waited_ns: None });
            }
            Fact::Acknowledge { id } => seen.watched += u64::from(seen.early.remove(&id)),
            Fact::Healed {} => seen.healed_ns = Some(event.at_ns),
            Fact::Done { id } => self.end(event, id, true),
            Fact::Receive { id, .. } | Fact::Refuse { id, .. } | Fact::Written { id } => {
                self.end(event, id, false)
            }
            Fact::GiveUp { id } => {
                if let Some(job) = seen.open.remove(&id) {
                    let waited_ns = Some(seen.calm_ns(&job, event.at_ns));
                    seen.open.insert(id, Job { waited_ns, ..job });
                    seen.watched += 1;
                }
            }
            Fact::FaultStart { fault, .. } => drop(seen.faults.insert(fault)),
            Fact::FaultEnd { fault } => {
                seen.faults.remove(&fault);
                seen.calm_since_ns = event.at_ns;
            }
            Fact::End { .. } if seen.watched > 0 || seen.has_ends || !seen.early.is_empty() => {
                self.judge(event.at_ns)
            }
            _ => {}
        }
    }

    fn broken(&self) -> bool {
        !self.violations.is_empty()
    }

    fn finish(self: Box<Self>) -> Outcome {
        let unknown = (self.seen.unsure > 0).then(|| {
            let (jobs, wait) = (counted(self.seen.unsure, "acknowledged job"), readable(SERVED_WITHIN_NS));
            format!(
                "nobody saw the end of {jobs}: wait for {wait} or more after the last job and the last fault"
            )
        });
        Outcome { violations: self.violations.into_vec(), exercised: self.seen.watched, unknown }
    }
}
