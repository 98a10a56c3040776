//! Runs that count: they have a fault that waits for all calls and marks, and never happens.
//!
//! A strike that begins to wait at the same time sees the same calls in the same order.

use crate::error::ScenarioError;
use crate::expectation::Judgement;
use crate::fuzz::work::lock;
use crate::sandbox::{self, Budget, Cut, Ending, Sandbox};
use crate::store::RunSummary;
use crate::trunk::Trunks;
use invariants::Verdict;
use sim::coverage::{MOMENTS_MAX, Moment};
use sim::fault::{After, Call, Cause, Fault, Inject, On, Sequence, WHERE_IT_HAPPENED};
use sim::history::{Event, Fact, NodeIndex, Observer};
use sim::plan::Plan;
use sim::stack::Stack;
use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};

const MILLISECOND: u64 = 1_000_000;
/// The facts that show an answer, those that any workload has first, and how many a run must have of one.
const ANSWERS: [&str; 6] = ["receive", "written", "confirm", "acknowledge", "commit", "found"];
const ANSWERS_LEAST: u64 = 8;

/// What a run has counted.
#[derive(Default)]
pub(super) struct Census {
    pub(super) moments: Vec<Moment>,
    /// The marks that it reached, also before it began to count.
    pub(super) marks: BTreeSet<String>,
    /// The nodes that made requests.
    pub(super) askers: BTreeSet<NodeIndex>,
    /// The nodes that have led.
    pub(super) leaders: BTreeSet<NodeIndex>,
    /// The indexes of the faults that had an effect.
    pub(super) effective: BTreeSet<usize>,
    /// Just after the first change was confirmed, or else the first read or check. If the load ends before, when programs were ready.
    pub(super) served_ns: Option<u64>,
    /// When a node began to lead, in the span of [`Until::Led`].
    pub(super) led_ns: Option<u64>,
    /// The digests of the files that it used, and of its history.
    pub(super) files: BTreeSet<(String, String)>,
    pub(super) digest: String,
    /// The fact that shows an answer, and the mean time between two, if there were enough.
    pub(super) answers: Option<(&'static str, u64)>,
    pub(super) ended_ns: u64,
    pub(super) has_threads: bool,
    pub(super) has_failed: bool,
    pub(super) is_undecided: bool,
    /// Whether the run exceeded its budget or hit a bug, and so has counted nothing.
    pub(super) is_cut_off: bool,
    /// The limit that it reached, if that is an error of the run.
    pub(super) error: Option<Cut>,
}

impl Census {
    /// `plan` with a warm start when this run was first served, unless it has its own.
    pub(super) fn warm(&self, plan: &Plan) -> Plan {
        let mut warm = plan.clone();
        if warm.disk.warm_ns == 0 {
            warm.disk.warm_ns = self.served_ns.unwrap_or(0);
        }
        warm
    }

    /// The time of its last moment, if there were more than a run keeps.
    pub(super) fn full_ns(&self) -> Option<u64> {
        self.moments.get(MOMENTS_MAX - 1).map(|last| last.at_ns)
    }
}

/// `plan` with a fault that counts from `from_ns` on.
pub(super) fn listening(plan: &Plan, from_ns: u64) -> Plan {
    let then = Cause::Call(Call { name: "fsync".to_owned(), role: None, file: None, returned: false });
    let first = Cause::Mark("a mark that no program has".to_owned());
    let event = Cause::Sequence(Box::new(Sequence { first, then, within_ns: 0 }));
    let mut plan = plan.clone();
    plan.faults.push(Fault {
        name: "counts-calls".to_owned(),
        start_ns: from_ns.min(plan.duration_ns - 1),
        end_ns: plan.duration_ns,
        after: Some(After { event, delay_ns: 0, length_ns: 1 }),
        shared: None,
        inject: Inject::Crash(On { nodes: vec![WHERE_IT_HAPPENED.to_owned()] }),
    });
    plan
}

/// Whether a run ended before it showed whether the system recovers.
pub(super) fn is_undecided(summary: &RunSummary) -> bool {
    let law = invariants::recovers::LAW.name;
    summary.verdicts.get(law) == Some(&Verdict::Undecided)
        && summary.judgements.get(law) == Some(&Judgement::Weak)
}

/// Whether a role's disk is prepared before its program starts. Striking that would test the preparation, and repeat it in
/// each run.
pub(super) fn is_prepared(plan: &Plan) -> bool {
    sim::description::System::of(plan).roles.iter().any(|role| role.is_prepared)
}

/// When a run that counts is stopped.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Until {
    Ended,
    /// When its first change is confirmed.
    Changed,
    Time(u64),
    /// When a node begins to lead in this span, or at its end.
    Led([u64; 2]),
}

/// Makes runs that count. They return `None` if time was up.
pub(super) struct Counter<'a> {
    pub(super) stack: &'a Arc<dyn Stack>,
    pub(super) budget: Budget,
    pub(super) trunks: &'a Trunks,
    pub(super) is_over: &'a dyn Fn() -> bool,
}

impl Counter<'_> {
    /// Runs `plan` until its first change is confirmed. It has no moments if disks are prepared.
    pub(super) fn first_start(&self, plan: &Plan) -> Result<Option<Census>, ScenarioError> {
        self.count(&if is_prepared(plan) { plan.clone() } else { listening(plan, 0) }, Until::Changed)
    }

    /// Runs `plan`, which has moments if it is [`listening`].
    pub(super) fn count(&self, plan: &Plan, until: Until) -> Result<Option<Census>, ScenarioError> {
        if (self.is_over)() {
            return Ok(None);
        }
        let sandbox =
            Sandbox { budget: self.budget, trunks: Some(self.trunks.clone()), ..Sandbox::default() };
        let attempt = || {
            let (seen, stop) = (Arc::new(Mutex::new(Seen::default())), Arc::new(AtomicBool::new(false)));
            let observer = Box::new(Requests { seen: seen.clone(), until, stop: stop.clone() });
            Ok((
                sandbox::run_stoppable(plan, self.stack, &sandbox, vec![observer], self.is_over, &stop)?,
                seen,
            ))
        };
        let (ending, seen) = sandbox::undisturbed(attempt, self.is_over)?;
        let Ending::Ended(report) = ending else {
            let error = if let Ending::CutOff(cut) = ending { cut.is_error().then_some(cut) } else { None };
            return Ok((!(self.is_over)()).then(|| Census {
                has_failed: true,
                is_cut_off: true,
                error,
                ..Census::default()
            }));
        };
        let Seen { askers, leaders, effective, changed_ns, read_ns, ready_ns, led_ns, answers } =
            std::mem::take(&mut *lock(&seen));
        let times_ns = [changed_ns, read_ns, ready_ns].into_iter().flatten();
        let mut times_ns = times_ns.map(|at_ns| (at_ns / MILLISECOND + 1) * MILLISECOND);
        let serves_nobody = report.nothing_served.is_some() && report.broken().is_empty();
        let summary = report.summary();
        Ok(Some(Census {
            has_failed: serves_nobody || report.has(Judgement::Unexpected),
            is_undecided: is_undecided(&summary),
            files: crate::store::by_name(&summary.programs),
            digest: summary.digest,
            led_ns,
            answers: ANSWERS
                .into_iter()
                .zip(answers)
                .find(|(_, (count, _))| *count >= ANSWERS_LEAST)
                .map(|(word, (count, [first_ns, last_ns]))| (word, (last_ns - first_ns) / count)),
            ended_ns: report.simulated_ns,
            marks: report.coverage.marks.keys().map(|mark| (*mark).to_owned()).collect(),
            has_threads: report.coverage.has_threads,
            moments: report.coverage.moments,
            askers,
            leaders,
            effective,
            is_cut_off: false,
            error: None,
            served_ns: times_ns.find(|at_ns| *at_ns < plan.duration_ns),
        }))
    }
}

#[derive(Default)]
struct Seen {
    askers: BTreeSet<NodeIndex>,
    leaders: BTreeSet<NodeIndex>,
    effective: BTreeSet<usize>,
    changed_ns: Option<u64>,
    read_ns: Option<u64>,
    led_ns: Option<u64>,
    /// When the last program that others wait for got ready.
    ready_ns: Option<u64>,
    /// For each of [`ANSWERS`], their number, and the times of the first and the last.
    answers: [(u64, [u64; 2]); ANSWERS.len()],
}

/// Notes who makes requests, and when the first ones succeed.
struct Requests {
    seen: Arc<Mutex<Seen>>,
    until: Until,
    stop: Arc<AtomicBool>,
}

impl Observer for Requests {
    fn observe(&mut self, event: &Event) {
        if matches!(self.until, Until::Time(until_ns) | Until::Led([_, until_ns]) if event.at_ns > until_ns) {
            self.stop.store(true, Ordering::Relaxed);
        }
        if let Some(index) = ANSWERS.iter().position(|word| *word == event.fact.word()) {
            let (count, [first_ns, last_ns]) = &mut lock(&self.seen).answers[index];
            (*first_ns, *last_ns) = (if *count == 0 { event.at_ns } else { *first_ns }, event.at_ns);
            *count += 1;
        }
        match event.fact {
            Fact::Submit { .. }
            | Fact::Read { .. }
            | Fact::Write { .. }
            | Fact::Delete { .. }
            | Fact::Add { .. }
            | Fact::Publish { .. }
            | Fact::Transact { .. }
            | Fact::CompareAndSet { .. } => drop(lock(&self.seen).askers.insert(event.node)),
            Fact::Written { .. }
            | Fact::Acknowledge { .. }
            | Fact::Receive { .. }
            | Fact::Confirm { .. }
            | Fact::Drive { .. }
            | Fact::Commit { .. } => {
                lock(&self.seen).changed_ns.get_or_insert(event.at_ns);
                self.stop.fetch_or(self.until == Until::Changed, Ordering::Relaxed);
            }
            Fact::Found { .. } | Fact::Sum { .. } | Fact::Check { .. } | Fact::Done { .. } => {
                lock(&self.seen).read_ns.get_or_insert(event.at_ns);
            }
            Fact::Lead { .. } if matches!(self.until, Until::Led([from_ns, to_ns]) if (from_ns..to_ns).contains(&event.at_ns)) =>
            {
                lock(&self.seen).led_ns.get_or_insert(event.at_ns);
                self.stop.store(true, Ordering::Relaxed);
            }
            Fact::Lead { .. } => drop(lock(&self.seen).leaders.insert(event.node)),
            Fact::FaultEffect { fault, times: 1.., .. } => {
                lock(&self.seen).effective.insert(fault as usize);
            }
            Fact::Ready { .. } => lock(&self.seen).ready_ns = Some(event.at_ns),
            _ => {}
        }
    }

    fn is_patient(&self) -> bool {
        self.until == Until::Ended
    }
}
