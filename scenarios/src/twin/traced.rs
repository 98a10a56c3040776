//! Runs a plan with traps on its programs' code, and checks that this keeps the verdict.

use crate::runner::{RunReport, Watching};
use crate::sandbox::{self, Budget, Sandbox};
use crate::shrink::Pace;
use linux::executed::{Hit, Trace, Tracing};
use sim::history::{Event, Observer};
use sim::plan::Plan;
use sim::stack::Stack;
use sim::world::{self, Limits};
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, Mutex, PoisonError};

/// Stacks are dear, so they are only kept from this long before the last steps on.
const STACKS_NS: u64 = 5_000_000_000;

/// A run with its history, and with what its programs have executed.
#[derive(Default)]
pub(super) struct Traced {
    pub(super) events: Vec<Event>,
    pub(super) trace: Trace,
    /// From when a twin differs from the failing run.
    pub(super) from_ns: u64,
    /// Of a failing run: what a run without faults and requests executes too.
    pub(super) routine: Vec<Hit>,
}

#[derive(Clone, Default)]
struct Kept(Arc<Mutex<Vec<Event>>>);

impl Kept {
    /// The history as a store has it, without the secrets that its run has `learned`.
    fn events(&self, learned: &sim::secrets::Learned) -> Vec<Event> {
        let mut events = take(&self.0);
        if let Some(mask) = learned.mask() {
            events.iter_mut().for_each(|event| mask.conceal_earlier(&mut event.fact));
        }
        events
    }
}

impl Observer for Kept {
    fn observe(&mut self, event: &Event) {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).push(event.clone());
    }

    fn is_patient(&self) -> bool {
        true
    }
}

fn take<T: Default>(shared: &Mutex<T>) -> T {
    std::mem::take(&mut shared.lock().unwrap_or_else(PoisonError::into_inner))
}

pub(super) struct Tracer<'a> {
    pub(super) stack: &'a Arc<dyn Stack>,
    pub(super) law: &'a str,
    pub(super) budget: Budget,
    pub(super) pace: Pace<'a>,
}

impl Tracer<'_> {
    /// The run of `plan`, whose history has this `digest`. If traps change its verdict, it is the run without them.
    pub(super) fn failing(&self, plan: &Plan, digest: &str, gaps: &mut Vec<String>) -> Option<Traced> {
        let stacks_from_ns = Some(super::steps::first_ns(plan).saturating_sub(STACKS_NS));
        let clients =
            plan.nodes.iter().enumerate().filter(|(_, node)| node.is_client()).map(|(index, _)| index);
        let tracing = Tracing { stacks_from_ns, clients: clients.collect(), ..Tracing::default() };
        if let Some((report, traced)) = self.run(plan, tracing).filter(|(report, _)| self.breaks(report)) {
            gaps.extend(traced.trace.gaps.iter().cloned());
            if report.digest != digest {
                gaps.push("tracing has changed the run's history, but not its verdict".to_owned());
            }
            return Some(traced);
        }
        let kept = Kept::default();
        let report = self.pace.run(plan, self.stack, Sandbox::default(), vec![Box::new(kept.clone())])?;
        gaps.push("the run doesn't fail when it is traced, so no code is named".to_owned());
        Some(Traced { events: kept.events(&report.coverage.learned), ..Traced::default() })
    }

    /// The run of `plan`, if the law holds in it. It has traps only where the `failing` run has first been from `from_ns` on, and
    /// keeps its stacks from then on if it `has_stacks`.
    pub(super) fn twin(
        &self,
        plan: &Plan,
        failing: &Traced,
        from_ns: u64,
        has_stacks: bool,
    ) -> Option<Traced> {
        let late = failing.trace.hits.iter().filter(|hit| hit.at_ns >= from_ns);
        let (only, stacks_from_ns) =
            (Some(late.map(|hit| hit.site).collect()), has_stacks.then_some(from_ns));
        let (report, traced) = self.run(plan, Tracing { only, stacks_from_ns, ..Tracing::default() })?;
        (!self.breaks(&report) && !report.is_error).then_some(Traced { from_ns, ..traced })
    }

    fn breaks(&self, report: &RunReport) -> bool {
        report.broken().iter().any(|broken| broken.invariant == self.law)
    }

    /// `None` if it doesn't come to its end.
    fn run(&self, plan: &Plan, tracing: Tracing) -> Option<(RunReport, Traced)> {
        let (stop, kept, trace) = (Arc::<AtomicBool>::default(), Kept::default(), tracing.trace.clone());
        let laws = Watching::new(plan, Vec::new(), stop.clone());
        let limits = Limits { stop: Some(stop.clone()), polls: Some(self.budget.polls), ..Limits::default() };
        let observers: Vec<Box<dyn Observer>> = vec![Box::new(laws.clone()), Box::new(kept.clone())];
        let run =
            || world::run_prepared(plan, self.stack.clone(), observers, limits, Box::new(|| tracing.begin()));
        let pace = self.pace;
        (!pace.is_over()).then_some(())?;
        let (outcome, cut) = sandbox::within(self.budget, &stop, &|| pace.is_over(), run);
        let outcome = outcome.ok().filter(|outcome| cut.is_none() && outcome.cut_off.is_none())?;
        let events = kept.events(&outcome.coverage.learned);
        Some((laws.report(plan, &outcome), Traced { events, trace: take(&trace), ..Traced::default() }))
    }
}
