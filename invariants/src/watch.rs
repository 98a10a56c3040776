//! Checks all laws on one history, during the run or afterwards.

use crate::accepted::Accepted;
use crate::books::{Accountant, Books};
use crate::bounds::Damage;
use crate::run_error::RunErrors;
use crate::{Finding, Invariant, Law, Outcome, Verdict, laws_of, recovers};
use sim::fault::Inject;
use sim::history::{Event, Fact};
use sim::plan::Plan;

const NO_STALL: &str = "no thread stalled, which needs two threads or processes at work during the fault";

impl Finding {
    /// Whether the law isn't exercised because no thread has stalled.
    pub fn lacks_stalls(&self) -> bool {
        self.because.as_deref() == Some(NO_STALL)
    }
}

/// The state of all laws for one run.
pub struct Watch {
    damage: Damage,
    laws: Vec<(&'static Law, Box<dyn Invariant>)>,
    accepted: Accepted,
    ended: bool,
    /// Whether the plan's faults are stalls, and no thread has stalled yet.
    lacks_stalls: bool,
    errors: RunErrors,
}

impl Watch {
    /// Starts with a run of `plan`.
    pub fn new(plan: &Plan) -> Self {
        let laws = laws_of(&plan.stack).map(|law| (law, law.begin(plan))).collect();
        let lacks_stalls = !plan.faults.is_empty()
            && plan.faults.iter().all(|fault| matches!(fault.inject, Inject::Stall(_)));
        let (damage, accepted) = (Damage::new(plan), Accepted::of(plan));
        Self { damage, laws, accepted, ended: false, lacks_stalls, errors: RunErrors::new(plan) }
    }

    /// Reads consecutive events, in the order of the history.
    pub fn observe_all(&mut self, events: &[Event]) {
        for event in events {
            self.damage.observe(event);
            self.errors.observe(event);
            self.lacks_stalls &= !matches!(event.fact, Fact::Stall { .. });
        }
        self.laws.iter_mut().for_each(|(_, invariant)| invariant.observe_all(events));
        self.ended |= events.iter().any(|event| matches!(event.fact, Fact::End { .. }));
    }

    /// The laws that are broken so far, whatever follows. Of a law with accepted violations, only the end can tell that.
    pub fn broken(&self) -> impl Iterator<Item = &'static Law> {
        self.laws
            .iter()
            .filter(|(law, invariant)| invariant.broken() && !self.accepted.names(law))
            .map(|(law, _)| *law)
    }

    /// Why the run says nothing about the system from some time on, such as a limit of hogwash.
    pub fn error(&self) -> Option<&str> {
        self.errors.first.as_ref().map(|(_, reason)| reason.as_str())
    }

    /// The books that `accountant` has for `plan`, with the [gaps](Invariant::gaps) of the laws.
    pub fn books(&self, accountant: &Accountant, plan: &Plan) -> Books {
        let laws = self.laws.iter().filter(|_| self.ended);
        accountant.books(plan).with(laws.flat_map(|(_, invariant)| invariant.gaps()), plan)
    }

    /// Each law's finding, in the order of [`laws_of`]. If the run was cut off (no [`Fact::End`]), no law can
    /// be found to hold. After an [error](Self::error), only earlier violations count.
    pub fn finish(self) -> Vec<(&'static Law, Finding)> {
        let Self { damage, laws, accepted, ended, lacks_stalls, errors } = self;
        let finish = |(law, invariant): (&'static Law, Box<dyn Invariant>)| {
            let is_broken = invariant.broken();
            let (remark, mut outcome) = accepted.finish(law, invariant);
            if !ended && (!is_broken || accepted.names(law) && outcome.violations.is_empty()) {
                outcome.violations.clear();
                outcome.unknown = Some("the run was cut off".to_owned());
            }
            if let Some((error_ns, reason)) = &errors.first {
                outcome.violations.retain(|violation| violation.at_ns < *error_ns);
                // Without `recovers`, a run counts as one that served nobody.
                let is_open = outcome.exercised > 0 && law.name != recovers::LAW.name;
                (outcome.exercised, outcome.unknown) = (0, is_open.then(|| reason.clone()));
            }
            let mut finding = finding(law, outcome, remark, &damage);
            if lacks_stalls && finding.verdict == Verdict::Held {
                (finding.verdict, finding.because) = (Verdict::NotExercised, Some(NO_STALL.to_owned()));
            }
            (law, finding)
        };
        laws.into_iter().map(finish).collect()
    }
}

/// Checks a complete history of a run of `plan` against `law`.
pub fn check<'a>(law: &Law, plan: &Plan, events: impl IntoIterator<Item = &'a Event>) -> Finding {
    let (mut damage, mut invariant) = (Damage::new(plan), law.begin(plan));
    for event in events {
        damage.observe(event);
        invariant.observe(event);
    }
    let (remark, outcome) = Accepted::of(plan).finish(law, invariant);
    finding(law, outcome, remark, &damage)
}

/// Turns a law's outcome into a verdict, given the faults that happened.
fn finding(law: &Law, outcome: Outcome, remark: Option<String>, damage: &Damage) -> Finding {
    let Outcome { violations, exercised, unknown } = outcome;
    let beyond: Vec<_> = law.survives.iter().filter_map(|bound| damage.past(*bound)).collect();
    let (verdict, because) = match (violations.is_empty(), beyond.is_empty(), unknown) {
        (false, false, _) => (Verdict::BeyondDesign, Some(beyond.join("; "))),
        (false, true, _) => (Verdict::Violated, None),
        (true, _, Some(unknown)) => (Verdict::Undecided, Some(unknown)),
        (true, _, None) if exercised == 0 => (Verdict::NotExercised, Some(format!("it needs {}", law.needs))),
        (true, _, None) => (Verdict::Held, remark),
    };
    Finding { verdict, violations, exercised, because }
}
