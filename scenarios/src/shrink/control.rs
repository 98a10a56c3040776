//! Control runs: a smaller plan must work without whatever the first one works without: its faults, its settings, one setting
//! alone, or all faults but one on one node. Otherwise it fails for another reason.

use super::one_target_each;
use super::pace::Pace;
use crate::campaign;
use crate::sandbox::Sandbox;
use crate::store::plan_digest;
use crate::usual;
use sim::fault::Fault;
use sim::history::{Event, Fact, Observer};
use sim::plan::Plan;
use sim::stack::Stack;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

/// The most hits that are tried alone.
const HITS_MOST: usize = 6;

/// What control runs remove from a plan.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Without {
    Faults,
    Settings,
    Both,
    /// Settings that describe one thing.
    Unit(Vec<String>),
    /// All hits but one, for each hit.
    OtherHits,
}

impl Without {
    fn apply(&self, plan: &Plan) -> Vec<Plan> {
        let calm = |plan: Plan| Plan { faults: Vec::new(), ..plan };
        match self {
            Self::Faults => vec![calm(plan.clone())],
            Self::Settings => vec![usual::all(plan)],
            Self::Both => vec![calm(usual::all(plan))],
            Self::Unit(names) => vec![usual::with_all(plan, names)],
            Self::OtherHits => hits(plan),
        }
    }
}

/// For each node that a fault hits, the plan with only that. Faults that wait for a trigger do nothing alone.
fn hits(plan: &Plan) -> Vec<Plan> {
    let alone = |fault: &Fault| {
        let fault = fault.clone();
        let each = one_target_each(&fault.inject).into_iter();
        each.map(move |inject| Fault { inject, ..fault.clone() })
    };
    let hits = plan.faults.iter().filter(|fault| fault.after.is_none()).flat_map(alone);
    hits.take(HITS_MOST).map(|fault| Plan { faults: vec![fault], ..plan.clone() }).collect()
}

/// The outcome of control runs that kept the law.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Passed {
    drained: bool,
    /// Requests without a good answer.
    lost: u64,
}

/// How a control run ends.
#[derive(Clone, Copy)]
enum Ending {
    Kept(Passed),
    Broken,
}

impl Ending {
    fn passed(self) -> Option<Passed> {
        if let Self::Kept(passed) = self { Some(passed) } else { None }
    }
}

/// The control runs so far, and what they must keep.
pub(super) struct Control {
    law: String,
    /// The controls in which the first plan keeps the law.
    kept: Vec<(Without, Passed)>,
    /// By the plan's digest; `None` if the run says nothing.
    made: Mutex<BTreeMap<String, Option<Ending>>>,
}

impl Control {
    /// Of `plan`, which breaks `law`, on `jobs` cores.
    pub(super) fn of(plan: &Plan, law: &str, stack: &Arc<dyn Stack>, pace: Pace<'_>, jobs: usize) -> Self {
        let mut control = Self { law: law.to_owned(), kept: Vec::new(), made: Mutex::default() };
        let has = (!plan.faults.is_empty(), !usual::spare(plan).is_empty());
        let each = match has {
            (true, true) => vec![Without::Faults, Without::Settings],
            _ => vec![Without::Both],
        };
        control.keep(plan, &each, stack, pace, jobs);
        if control.kept.is_empty() && has == (true, true) {
            control.keep(plan, &[Without::Both], stack, pace, jobs);
        }
        control
    }

    /// Adds the settings that alone save `plan`. They must save each smaller one: else that one fails for another reason.
    pub(super) fn keep_settings(&mut self, plan: &Plan, stack: &Arc<dyn Stack>, pace: Pace<'_>, jobs: usize) {
        let changed = usual::changed(plan, stack.as_ref());
        let names = changed.iter().map(|changed| changed.name.to_owned()).collect();
        let each: Vec<Without> = usual::units(names).into_iter().map(Without::Unit).collect();
        self.keep(plan, &each, stack, pace, jobs);
    }

    /// If `plan` survives each hit alone, so must each smaller one: else that one lacks what protects the first, such as replicas.
    pub(super) fn keep_hits(&mut self, plan: &Plan, stack: &Arc<dyn Stack>, pace: Pace<'_>, jobs: usize) {
        if self.kept.iter().any(|(without, _)| *without == Without::OtherHits) {
            return;
        }
        let hits = hits(plan);
        let survives = |some: &[Plan]| {
            campaign::map(jobs, some, |hit| self.run(hit, stack, pace)).iter().all(Option::is_some)
        };
        if !hits.is_empty() && !hits.contains(plan) && hits.chunks(jobs.max(1)).all(survives) {
            self.keep(plan, &[Without::OtherHits], stack, pace, jobs);
        }
    }

    /// Keeps those of `all` in which `plan` keeps the law.
    fn keep(&mut self, plan: &Plan, all: &[Without], stack: &Arc<dyn Stack>, pace: Pace<'_>, jobs: usize) {
        let run =
            |without: &Without| Some((without.clone(), self.run_all(&without.apply(plan), stack, pace)?));
        let kept = campaign::map(jobs, all, run);
        self.kept.extend(kept.into_iter().flatten());
    }

    /// Whether the first plan works without its faults or settings; otherwise too much is asked of too few nodes.
    pub(super) fn is_passed(&self) -> bool {
        !self.kept.is_empty()
    }

    /// Whether `plan` works without its faults and settings, as far as the first plan did.
    pub(super) fn passes(&self, plan: &Plan, stack: &Arc<dyn Stack>, pace: Pace<'_>) -> bool {
        self.kept.iter().all(|(without, first)| {
            let passed = self.run_all(&without.apply(plan), stack, pace);
            passed.is_some_and(|now| now.lost <= first.lost && (now.drained || !first.drained))
        })
    }

    /// The worst outcome of `plans`.
    fn run_all(&self, plans: &[Plan], stack: &Arc<dyn Stack>, pace: Pace<'_>) -> Option<Passed> {
        plans.iter().try_fold(Passed { drained: true, lost: 0 }, |worst, plan| {
            let passed = self.run(plan, stack, pace)?;
            let (drained, lost) = (worst.drained && passed.drained, worst.lost.max(passed.lost));
            Some(Passed { drained, lost })
        })
    }

    fn run(&self, plan: &Plan, stack: &Arc<dyn Stack>, pace: Pace<'_>) -> Option<Passed> {
        self.ending(plan, stack, pace)?.passed()
    }

    /// `None` if the run says nothing.
    fn ending(&self, plan: &Plan, stack: &Arc<dyn Stack>, pace: Pace<'_>) -> Option<Ending> {
        let question = question(plan);
        let known = self.made().get(&question).copied();
        known.unwrap_or_else(|| {
            let ending = ending(plan, &self.law, stack, pace);
            // With more time, it would have ended.
            if !pace.is_over() {
                self.made().insert(question, ending);
            }
            ending
        })
    }

    /// Whether `plan` keeps the law; `None` if time is up, or its run has an error.
    pub(super) fn holds(&self, plan: &Plan, stack: &Arc<dyn Stack>, pace: Pace<'_>) -> Option<bool> {
        Some(self.ending(plan, stack, pace)?.passed().is_some())
    }

    /// `answers`, with those of the control runs.
    pub(super) fn added_to(self, answers: Answers) -> Answers {
        let made = self.made.into_inner().unwrap_or_else(PoisonError::into_inner);
        let kept =
            made.into_iter().filter(|(_, ending)| ending.is_some_and(|ending| ending.passed().is_some()));
        answers.all().extend(kept.map(|(question, _)| question));
        answers
    }

    /// Number of control runs.
    pub(super) fn runs(&self) -> u32 {
        u32::try_from(self.made().len()).unwrap_or(u32::MAX)
    }

    fn made(&self) -> std::sync::MutexGuard<'_, BTreeMap<String, Option<Ending>>> {
        self.made.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The plans that have kept the law, so that an explanation needn't run them again.
#[derive(Clone, Debug, Default)]
pub(crate) struct Answers(Arc<Mutex<BTreeSet<String>>>);

impl Answers {
    pub(crate) fn holds(&self, plan: &Plan) -> bool {
        self.all().contains(&question(plan))
    }

    pub(crate) fn add(&self, plan: &Plan) {
        self.all().insert(question(plan));
    }

    fn all(&self) -> std::sync::MutexGuard<'_, BTreeSet<String>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The plan without what changes no run: a variant is the same as its settings, and what they were before tells only people.
fn question(plan: &Plan) -> String {
    plan_digest(&Plan { expect: BTreeMap::new(), variant: None, usual: BTreeMap::new(), ..plan.clone() })
}

/// Whether `plan` keeps `law`; `None` if its run has an error or doesn't end.
fn ending(plan: &Plan, law: &str, stack: &Arc<dyn Stack>, pace: Pace<'_>) -> Option<Ending> {
    let lost = Lost::default();
    let how = Sandbox { until_broken: Some(law.to_owned()), ..Sandbox::default() };
    let report = pace.run(plan, stack, how, vec![Box::new(lost.clone())])?;
    let breaks = |law: &str| report.broken().iter().any(|broken| broken.invariant == law);
    let drained = !breaks(invariants::recovers::LAW.name);
    if breaks(law) {
        return Some(Ending::Broken);
    }
    (!report.is_error).then(|| Ending::Kept(Passed { drained, lost: lost.0.load(Ordering::Relaxed) }))
}

/// Counts the requests that a client gave up, or was refused for no fault of its own.
#[derive(Clone, Default)]
struct Lost(Arc<AtomicU64>);

impl Observer for Lost {
    fn observe(&mut self, event: &Event) {
        let is_lost = match event.fact {
            Fact::GiveUp { .. } => true,
            Fact::Refuse { status, .. } => !invariants::service::is_of_the_input(status),
            _ => false,
        };
        self.0.fetch_add(u64::from(is_lost), Ordering::Relaxed);
    }

    fn is_patient(&self) -> bool {
        true
    }
}
