//! Tests whether plans still fail in the same way, in parallel and each only once.
use super::ShrinkOptions;
use super::control::{Answers, Control};
use super::pace::Pace;
use crate::campaign;
use crate::runner::RunReport;
use crate::sandbox::Sandbox;
use crate::store::{Broken, plan_digest};
use invariants::{Backlog, Verdict, delivery, isolation, linearizable, order, processes, store};
use sim::plan::Plan;
use sim::stack::Stack;
use sim::world::FreshChance;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The laws about data. Their shapes say how damage has shown, while those of other laws tell crashes or assertions apart.
const ABOUT_DATA: [&str; 5] =
    [store::LAW.name, linearizable::LAW.name, delivery::LAW.name, order::LAW.name, isolation::LAW.name];

/// Whether `law` judges the data of a store or a broker.
pub fn is_about_data(law: &str) -> bool {
    ABOUT_DATA.contains(&law)
}

/// Whether a violation of `law` counts whatever is taken from `plan`. A program without clients may be a test, which fails on purpose.
pub(super) fn has_no_excuse(plan: &Plan, law: &str) -> bool {
    plan.is_programs() && (is_about_data(law) || law == processes::LAW.name && plan.workload.clients > 0)
}

/// The failure that must stay: law, fingerprint, verdict, and what waits where something does.
#[derive(Clone, Debug)]
pub(crate) struct Answer {
    law: String,
    /// `None` if any will do.
    fingerprint: Option<String>,
    verdict: Verdict,
    backlog: Option<Backlog>,
    /// A loss that the product's manual allows is another failure than a bug.
    is_documented: bool,
    /// Whether it is wrong with any load and any faults, as wrong data or the crash of a server is.
    has_no_excuse: bool,
}

/// How a changed plan ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Outcome {
    /// The law holds.
    Holds,
    /// With the same violation.
    Same,
    /// With another violation of the law.
    Otherwise,
}

impl Answer {
    pub(crate) fn to(broken: &Broken, verdict: Verdict) -> Self {
        let (law, fingerprint) = (broken.invariant.clone(), Some(broken.fingerprint.clone()));
        Self {
            law,
            fingerprint,
            verdict,
            backlog: broken.backlog,
            is_documented: is_documented(broken),
            has_no_excuse: false,
        }
    }

    /// The answer for `plan`. With programs, any violation of a law about data is the same, unless its wording `is_asked` for.
    pub(super) fn in_plan(mut self, plan: &Plan, is_asked: bool) -> Self {
        self.fingerprint.take_if(|_| plan.is_programs() && !is_asked && is_about_data(&self.law));
        Self { has_no_excuse: has_no_excuse(plan, &self.law), ..self }
    }

    pub(super) fn has_no_excuse(&self) -> bool {
        self.has_no_excuse
    }

    pub(super) fn law(&self) -> &str {
        &self.law
    }

    fn is_in(&self, report: &RunReport) -> bool {
        let verdict = report.laws.iter().find(|law| law.law.name == self.law).map(|law| law.finding.verdict);
        verdict == Some(self.verdict) && report.broken().iter().any(|one| self.fits(one))
    }

    fn fits(&self, broken: &Broken) -> bool {
        broken.invariant == self.law
            && self.fingerprint.as_ref().is_none_or(|own| *own == broken.fingerprint)
            && self.backlog.is_none_or(|own| broken.backlog == Some(own))
            && is_documented(broken) == self.is_documented
    }

    /// How `plan` ends; `None` if it can't be run, has an error or exceeds its budget.
    pub(crate) fn outcome(&self, plan: &Plan, stack: &Arc<dyn Stack>, pace: Pace<'_>) -> Option<Outcome> {
        // Most violations are certain long before the run ends, but another one may come first.
        let early = Sandbox { until_broken: Some(self.law.clone()), ..Sandbox::default() };
        let mut report = pace.run(plan, stack, early, Vec::new())?;
        if !self.is_in(&report) && report.cut_off.is_some() {
            report = pace.run(plan, stack, Sandbox::default(), Vec::new())?;
        }
        Some(match report.broken().iter().any(|broken| broken.invariant == self.law) {
            false if report.is_error => return None,
            false => Outcome::Holds,
            true if self.is_in(&report) => Outcome::Same,
            true => Outcome::Otherwise,
        })
    }

    /// Whether the law holds in `plan` with other random draws from a moment on. Any violation counts as
    /// broken; `None` if the run shows nothing.
    pub(crate) fn passes(
        &self,
        plan: &Plan,
        stack: &Arc<dyn Stack>,
        pace: Pace<'_>,
        fresh_chance: FreshChance,
    ) -> Option<bool> {
        let fresh_chance = Some(fresh_chance);
        let how = Sandbox { until_broken: Some(self.law.clone()), fresh_chance, ..Sandbox::default() };
        let report = pace.run(plan, stack, how, Vec::new())?;
        let holds =
            report.cut_off.is_none() && report.broken().iter().all(|broken| broken.invariant != self.law);
        (!holds || !report.is_error).then_some(holds)
    }
}

fn is_documented(broken: &Broken) -> bool {
    broken.shape.ends_with(delivery::AS_DOCUMENTED)
}

/// Tests many plans.
pub(crate) struct Tester<'a> {
    stack: &'a Arc<dyn Stack>,
    answer: Answer,
    pace: Pace<'a>,
    jobs: usize,
    runs_max: u32,
    work_max: u64,
    runs: u32,
    spent: bool,
    tried: BTreeMap<String, bool>,
    kept: Answers,
    control: Control,
    /// The number of nodes with which a plan needs no control runs, since its failure has no excuse.
    uncontrolled: Option<usize>,
}

impl<'a> Tester<'a> {
    pub(crate) fn new(
        stack: &'a Arc<dyn Stack>,
        options: &ShrinkOptions,
        answer: Answer,
        control: Control,
        pace: Pace<'a>,
    ) -> Self {
        Self {
            stack,
            answer,
            pace,
            jobs: options.jobs.max(1),
            runs_max: options.runs_max,
            work_max: options.work_max.saturating_add(pace.worked()),
            // The run with the violation.
            runs: 1,
            spent: false,
            tried: BTreeMap::new(),
            kept: Answers::default(),
            control,
            uncontrolled: None,
        }
    }

    pub(super) fn stack(&self) -> &dyn Stack {
        self.stack.as_ref()
    }

    /// Counts `runs` that were made without it.
    pub(super) fn after(self, runs: u32) -> Self {
        Self { runs: self.runs + runs, ..self }
    }

    /// From now on, what alone saves `plan` must save each smaller one.
    pub(super) fn control_settings(&mut self, plan: &Plan) {
        if self.has_no_excuse() {
            self.uncontrolled = Some(plan.nodes.len());
        } else {
            self.control.keep_settings(plan, self.stack, self.pace, self.jobs);
        }
    }

    pub(super) fn has_no_excuse(&self) -> bool {
        self.answer.has_no_excuse
    }

    /// From now on, each smaller plan must survive each hit alone if `plan` does.
    pub(super) fn control_hits(&mut self, plan: &Plan) {
        if !self.may_run() {
            return;
        }
        self.control.keep_hits(plan, self.stack, self.pace, self.jobs);
    }

    /// Whether the plan works once its faults and settings are gone, so that these explain its failure.
    pub(crate) fn is_controlled(&self) -> bool {
        self.control.is_passed()
    }

    /// The first of `plans` that still fails, independent of the number of parallel runs.
    pub(crate) fn first(&mut self, plans: &[Plan]) -> Option<usize> {
        for (round, chunk) in plans.chunks(self.jobs).enumerate() {
            let unknown = chunk.iter().filter(|plan| !self.tried.contains_key(&plan_digest(plan))).count();
            if unknown > 0 && !self.may_run() {
                return None;
            }
            let answers = self.ask(chunk);
            if let Some(place) = answers.iter().position(|fails| *fails) {
                return Some(round * self.jobs + place);
            }
        }
        None
    }

    fn may_run(&mut self) -> bool {
        self.spent |=
            self.pace.is_over() || self.runs() >= self.runs_max || self.pace.worked() >= self.work_max;
        !self.spent
    }

    fn ask(&mut self, plans: &[Plan]) -> Vec<bool> {
        let digests: Vec<String> = plans.iter().map(plan_digest).collect();
        let (answer, stack, pace, tried) = (&self.answer, self.stack, self.pace, &self.tried);
        let (control, uncontrolled, kept) = (&self.control, self.uncontrolled, &self.kept);
        let explains = |plan: &Plan| {
            let outcome = answer.outcome(plan, stack, pace);
            if outcome == Some(Outcome::Holds) {
                kept.add(plan);
            }
            outcome == Some(Outcome::Same)
                && (uncontrolled == Some(plan.nodes.len()) || control.passes(plan, stack, pace))
        };
        let answers = campaign::map(plans.len(), plans.iter().zip(&digests), |(plan, digest)| {
            tried.get(digest).map_or_else(|| (explains(plan), true), |known| (*known, false))
        });
        for (digest, (fails, new)) in digests.into_iter().zip(&answers) {
            self.runs += u32::from(*new);
            self.tried.insert(digest, *fails);
        }
        answers.into_iter().map(|(fails, _)| fails).collect()
    }

    /// The plans that have kept the law.
    pub(super) fn into_answers(self) -> Answers {
        self.control.added_to(self.kept)
    }

    pub(crate) fn runs(&self) -> u32 {
        self.runs + self.control.runs()
    }

    /// Whether runs, work or time ran out.
    pub(crate) fn is_spent(&self) -> bool {
        self.spent
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of_delivery(shape: &str) -> Broken {
        Broken { invariant: delivery::LAW.name.to_owned(), shape: shape.to_owned(), ..Broken::default() }
    }

    #[test]
    fn requests_that_wait_are_another_failure_than_jobs_that_are_not_done() {
        let [jobs, requests] =
            [Backlog::Jobs, Backlog::Requests].map(|own| Broken { backlog: Some(own), ..Broken::default() });
        let answer = Answer::to(&jobs, Verdict::Violated);
        assert!(answer.fits(&jobs) && !answer.fits(&requests));
    }

    #[test]
    fn any_shape_of_a_bug_fits_but_no_documented_loss() {
        let answer = Answer { fingerprint: None, ..Answer::to(&of_delivery("lost"), Verdict::Violated) };
        let fits = ["replicas differ", "lost, as documented"].map(|shape| answer.fits(&of_delivery(shape)));
        assert_eq!(fits, [true, false]);
    }
}
