//! Shrinks a failing plan to a smaller one with the same violation.
//!
//! Uses delta debugging (Zeller and Hildebrandt 2002) on each list in a plan, and halves each amount, until
//! nothing gets smaller. Random streams are named, so what remains in a plan draws the same values as before.
//!
//! A smaller plan must fail as the first one did, and must work without its faults and settings: a service without servers fails
//! too, and explains nothing. It keeps what the reader must learn: the replicas that a shared cause hits together, all that describes
//! a defect, and faults no harsher than they were.
//!
//! One bug of a store or a broker shows in several ways. So for programs, any violation of the same law about data will do, unless the
//! user has asked for a fingerprint.

mod control;
mod early;
mod edits;
mod ends;
mod first;
mod gates;
mod hurry;
mod pace;
mod passes;
pub(crate) mod stalls;
mod tester;

pub use pace::work;
pub use tester::is_about_data;

pub(crate) use control::Answers;
pub(crate) use edits::{one_target_each, requests, with_duration, with_operations};
pub(crate) use pace::Pace;
pub(crate) use tester::{Answer, Outcome};

use control::Control;
use first::{First, Seen};
use tester::Tester;

use crate::damage::Damage;
use crate::error::ScenarioError;
use crate::expectation::{Expectation, Judgement};
use crate::requests::Failed;
use crate::runner::{Options, RunReport};
use crate::sandbox::{Budget, Cut};
use crate::store::{Broken, Store, plain, write_file};
use crate::trunk::Trunks;
use crate::{aims, boot, describe, draws, plan_file};
use invariants::Verdict;
use serde::Serialize;
use sim::plan::Plan;
use sim::stack::Stack;
use std::fmt::Write as _;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use thiserror::Error;

/// The shapes of the violations that lose what was acknowledged. They are the gravest, but often certain only at a run's end.
const LOSSES: [&str; 6] = [
    "missing after enqueue",
    "missing without enqueue",
    "never done",
    "redrive never done",
    "message lost",
    "lost",
];

/// Options. Later versions may have more.
#[derive(Clone, Debug)]
pub struct ShrinkOptions {
    /// Fingerprint or law of the violation to keep; by default the one that the plan must show, otherwise the run's gravest.
    pub fingerprint: Option<String>,
    /// The violations of an earlier run of the plan. They may save repeating that run to its end.
    pub known: Vec<Broken>,
    /// The plan of the same scenario and seed without its variant.
    pub without_variant: Option<Plan>,
    /// Number of parallel runs.
    pub jobs: usize,
    /// Maximum number of runs.
    pub runs_max: u32,
    /// No smaller plan is tried after this much [`work`] on such plans.
    pub work_max: u64,
    /// Ends runs in progress, too.
    pub time_limit: Option<Duration>,
    /// Budget per run.
    pub budget: Budget,
    /// Where to store the smallest run.
    pub store: Option<Store>,
}

impl Default for ShrinkOptions {
    fn default() -> Self {
        Self {
            fingerprint: None,
            known: Vec::new(),
            without_variant: None,
            jobs: 1,
            runs_max: 400,
            work_max: u64::MAX,
            time_limit: None,
            budget: Budget::default(),
            store: None,
        }
    }
}

/// The size of a plan.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub struct Size {
    /// Number of faults.
    pub faults: usize,
    /// Number of requests.
    pub operations: usize,
    /// Number of clients.
    pub clients: u32,
    /// Number of nodes.
    pub nodes: usize,
    /// Duration of load and faults.
    pub duration_ns: u64,
}

impl Size {
    /// The size of `plan`.
    pub fn of(plan: &Plan) -> Self {
        Self {
            faults: plan.faults.len()
                + aims::named(plan).len()
                + crate::poison::describe(plan).iter().count(),
            operations: if aims::are_set(plan) { 0 } else { edits::operations(plan).len() },
            clients: plan.workload.clients,
            nodes: plan.nodes.len(),
            duration_ns: plan.duration_ns,
        }
    }
}

/// An event of shrinking. Later versions may have more.
pub enum Event<'a> {
    /// The original plan fails.
    Begun {
        /// The violation to keep.
        broken: &'a Broken,
        /// The plan's size.
        size: Size,
    },
    /// Whether the law holds without something, as a first answer.
    Tried {
        /// What was left out.
        without: &'a str,
        /// Whether the law holds.
        holds: bool,
    },
    /// The plan got smaller.
    Smaller {
        /// What was removed.
        what: &'a str,
        /// The new size.
        size: Size,
        /// Number of runs so far.
        runs: u32,
    },
}

/// The result. Later versions may have more fields.
#[derive(Clone)]
pub struct Shrunk {
    /// The smallest plan.
    pub plan: Plan,
    /// Its violation.
    pub broken: Broken,
    /// Whether that is a bug or beyond design.
    pub verdict: Verdict,
    /// Its run.
    pub report: RunReport,
    /// Size of the original plan.
    pub before: Size,
    /// Size of the smallest plan.
    pub after: Size,
    /// Number of runs.
    pub runs: u32,
    /// Whether nothing could be made smaller. Otherwise runs or time ran out, or a run reached a limit.
    pub complete: bool,
    /// The first limit that a run reached. Such a run says nothing.
    pub limit: Option<Cut>,
    /// Whether the law holds without the plan's variant, if that was tried.
    pub holds_without_variant: Option<bool>,
    pub(crate) answers: Answers,
    pub(crate) failed: Failed,
}

/// Why a plan can't be shrunk or explained. Later versions may have more reasons.
#[derive(Debug, Error)]
pub enum ShrinkError {
    /// It has no violation.
    #[error("no law is violated in this run: there is nothing to shrink or explain")]
    Held,
    /// It doesn't have the requested violation.
    #[error("this run doesn't violate `{asked}`; it violates {there}")]
    Other {
        /// The requested fingerprint.
        asked: String,
        /// The existing ones.
        there: String,
    },
    /// The run exceeded its budget.
    #[error("the run cannot be shrunk or explained: {0}")]
    CutOff(String),
    /// Not even the first run ended within the time limit.
    #[error("time was up before the first run ended: give more, such as `--time-limit 10min`")]
    Late,
    /// The plan can't be run.
    #[error(transparent)]
    Scenario(#[from] ScenarioError),
}

/// Shrinks `plan`. Setting `stop` ends it early with the smallest plan so far.
///
/// # Errors
/// If the plan doesn't fail, or doesn't have the requested violation.
pub fn shrink(
    plan: &Plan,
    stack: &Arc<dyn Stack>,
    options: &ShrinkOptions,
    events: &dyn Fn(&Event<'_>),
    stop: &AtomicBool,
) -> Result<Shrunk, ShrinkError> {
    let (reached, worked, trunks) = (OnceLock::new(), AtomicU64::new(0), Trunks::new(options.jobs));
    let pace =
        Pace::new(options.budget, options.time_limit, stop).noting(&reached, &worked).branching(&trunks);
    let whole = plan;
    let First { plan, broken, verdict, report: first, seen } = First::of(whole, stack, options, pace)?;
    let (plan, Seen { mut failed, tried, dating, starts }) = (&plan, seen);
    let tried = tried.before(broken.at_ns);
    let before = Size::of(aims::with(whole, &tried).as_ref().unwrap_or(whole));
    events(&Event::Begun { broken: &broken, size: before });
    let is_worded = options.fingerprint.as_ref() == Some(&broken.fingerprint);
    let answer = Answer::to(&broken, verdict).in_plan(plan, is_worded);
    let damage = dating.take().damage(&broken, first.outage);
    let (short, early_runs) = begin(plan, &starts, &broken, damage.as_ref(), &answer, stack, pace);
    let (holds_without_faults, control, short) = controlled(plan, short, &answer, stack, pace, options.jobs);
    if short != *whole {
        events(&Event::Smaller { what: "the run's end", size: Size::of(&short), runs: 1 + early_runs });
    }
    if let Some(holds) = holds_without_faults {
        events(&Event::Tried { without: "its faults", holds });
    }
    let base = options.without_variant.as_ref();
    let holds_without_variant = base.and_then(|base| control.holds(base, stack, pace));
    if let Some(holds) = holds_without_variant {
        events(&Event::Tried { without: "its variant", holds });
    }
    // These first answers may take all the time. A smaller plan is run twice in the end.
    let pace =
        pace.ending(first.wall.mul_f64(2.0 * short.duration_ns as f64 / plan.duration_ns.max(1) as f64));
    let mut tester = Tester::new(stack, options, answer, control, pace).after(early_runs);
    // It has the full length, so it is no gain over a plan that was cut short.
    let base = base.filter(|_| holds_without_variant == Some(false) && short == *plan);
    let begin = base.map_or(&short, |base| passes::without_variant(&short, base, &mut tester, events));
    let mut smallest = passes::shorten(begin, &broken, &tried, &mut tester, events);
    smallest = stalls::fewest(smallest, (stack, pace), &mut tester, events);
    tester.control_settings(&smallest);
    if passes::is_of_servers(&smallest, &broken) {
        smallest = draws::as_drawn(smallest, stack.as_ref());
    }
    smallest = rounds(smallest, &broken, &mut tester, events);
    let (limit, runs) = (reached.get().copied(), tester.runs());
    let complete = !tester.is_spent() && limit.is_none();
    let answers = tester.into_answers();
    // After an interrupt, start no further run. Otherwise even an unchanged plan is stored, so that it is the latest run.
    let is_stopped = stop.load(Ordering::Relaxed);
    let report = if smallest == *plan && (is_stopped || options.store.is_none()) {
        first
    } else {
        if !is_stopped && smallest != *whole {
            only_expect(&mut smallest, &broken.invariant, |plan| {
                trunks.run(plan, stack, Options::default())
            })?;
        }
        failed = Failed::default();
        let (store, observers) = (options.store.as_ref(), vec![Box::new(failed.clone()) as _]);
        trunks.run(&smallest, stack, Options { store, observers, ..Options::default() })?
    };
    let after = Size::of(&smallest);
    Ok(Shrunk {
        plan: smallest,
        broken: clearest(&report, broken),
        verdict,
        report,
        before,
        after,
        runs,
        complete,
        limit,
        holds_without_variant,
        answers,
        failed,
    })
}

/// The violation of `report` that is most like the `first`: one in the same words, or else a loss.
fn clearest(report: &RunReport, first: Broken) -> Broken {
    let of_law = report.broken().into_iter().filter(|one| one.invariant == first.invariant);
    let rank = |one: &Broken| (one.fingerprint != first.fingerprint, !LOSSES.contains(&one.shape.as_str()));
    of_law.min_by_key(rank).unwrap_or(first)
}

/// A plan with the same violation whose runs are much cheaper, if there is one, and the number of plans that were tried. A cluster
/// gets a boot, and its faults the times in `starts`.
fn begin(
    plan: &Plan,
    starts: &gates::Starts,
    broken: &Broken,
    damage: Option<&Damage>,
    answer: &Answer,
    stack: &Arc<dyn Stack>,
    pace: Pace<'_>,
) -> (Option<Plan>, u32) {
    if answer.has_no_excuse() && !aims::are_set(plan) {
        return begin_with_ends(plan, starts, broken, damage, (answer, stack, pace));
    }
    let (short, runs) = if plan.boot().is_some() {
        (Some(starts.timed(plan)), 0)
    } else {
        early::shortest(plan, broken, damage, answer, stack, pace)
    };
    let booted = boot::with(short.as_ref().unwrap_or(plan), stack.as_ref()).filter(|booted| booted != plan);
    let runs = runs + u32::from(booted.is_some());
    let booted = booted.filter(|booted| answer.outcome(booted, stack, pace) == Some(Outcome::Same));
    if plan.boot().is_none() {
        return (booted.or(short), runs);
    }
    // The damage names the faults of `plan`.
    let start = booted.as_ref().unwrap_or(plan);
    let (short, more) = early::shortest(
        start,
        broken,
        damage.filter(|_| start.faults.len() == plan.faults.len()),
        answer,
        stack,
        pace,
    );
    (short.or(booted), runs + more)
}

/// The same for wrong data or a crash. Its end is cut first, since that keeps the rest of the run as it was.
fn begin_with_ends(
    plan: &Plan,
    starts: &gates::Starts,
    broken: &Broken,
    damage: Option<&Damage>,
    how @ (answer, stack, pace): (&Answer, &Arc<dyn Stack>, Pace<'_>),
) -> (Option<Plan>, u32) {
    let (mut short, mut runs) = ends::earliest(plan, broken, &starts.all(), how);
    let mut timed = starts.timed(plan);
    timed.faults.retain(|fault| short.faults.iter().any(|kept| kept.name == fault.name));
    let timed = edits::until(&timed, short.duration_ns);
    if let Some(booted) = boot::with(&timed, stack.as_ref()).filter(|booted| *booted != short) {
        runs += 1;
        if answer.outcome(&booted, stack, pace) == Some(Outcome::Same) {
            short = booted;
        }
    }
    // The damage names the faults of `plan`.
    let kept = |index: &usize| short.faults.iter().position(|fault| fault.name == plan.faults[*index].name);
    let damage =
        damage.map(|damage| Damage { faults: damage.faults.iter().filter_map(kept).collect(), ..*damage });
    let (shorter, more) = early::shortest(&short, broken, damage.as_ref(), answer, stack, pace);
    (shorter.or(Some(short)), runs + more)
}

/// Whether the law holds without faults, the control runs, and their plan: the `short` one, unless that is no use.
fn controlled(
    plan: &Plan,
    short: Option<Plan>,
    answer: &Answer,
    stack: &Arc<dyn Stack>,
    pace: Pace<'_>,
    jobs: usize,
) -> (Option<bool>, Control, Plan) {
    let had_faults = !plan.faults.is_empty();
    let controlled = |plan: Plan| {
        let control = Control::of(&plan, answer.law(), stack, pace, jobs);
        let calm = (!plan.faults.is_empty()).then(|| Plan { faults: Vec::new(), ..plan.clone() });
        let holds = calm.and_then(|calm| control.holds(&calm, stack, pace));
        (holds.or((had_faults && plan.faults.is_empty()).then_some(false)), control, plan)
    };
    // One that fails without its faults may only be too short, unless it has no excuse.
    let short = short.map(controlled).filter(|(holds, ..)| *holds != Some(false) || answer.has_no_excuse());
    short.unwrap_or_else(|| controlled(plan.clone()))
}

/// Repeats all reductions until none helps, or runs or time are spent.
fn rounds(mut plan: Plan, broken: &Broken, tester: &mut Tester<'_>, events: &dyn Fn(&Event<'_>)) -> Plan {
    let mut is_first = true;
    loop {
        let round = passes::round(&plan, broken, std::mem::take(&mut is_first), tester, events);
        if round == plan || tester.is_spent() {
            return round;
        }
        plan = round;
    }
}

/// What is left of a plan that had to break several laws breaks the one that was kept; the others may hold now, and may be broken
/// where that one is meant to be.
fn only_expect(
    plan: &mut Plan,
    law: &str,
    run: impl FnOnce(&Plan) -> Result<RunReport, ScenarioError>,
) -> Result<(), ScenarioError> {
    let is_meant = Expectation::of_plan(plan.expect.get(law)).allows(Verdict::Violated);
    let shown = is_meant.then(|| run(plan)).transpose()?;
    for (_, expected) in plan.expect.iter_mut().filter(|(name, _)| *name != law) {
        *expected = Expectation::of_plan(Some(expected)).relaxed().to_string();
    }
    let others =
        shown.iter().flat_map(|shown| &shown.laws).filter(|one| one.judgement == Judgement::Unexpected);
    for other in others.filter(|other| other.law.name != law) {
        plan.expect.insert(other.law.name.to_owned(), "held | violated".to_owned());
    }
    Ok(())
}

/// The requested violation of `plan`, with its verdict. By default the one that the plan must show, otherwise the first
/// unexpected one, otherwise the first. Among equals, a loss comes first.
///
/// # Errors
/// As [`shrink`].
///
/// # Panics
/// If there is a bug in hogwash.
pub fn failure(
    plan: &Plan,
    stack: &Arc<dyn Stack>,
    options: &ShrinkOptions,
) -> Result<(Broken, Verdict), ShrinkError> {
    let go = AtomicBool::new(false);
    let pace = Pace::new(options.budget, options.time_limit, &go);
    first::failure(plan, stack, options, pace, Vec::new()).map(|(broken, verdict, _)| (broken, verdict))
}

/// Writes the plan to `folder` as a regression to commit. The file is named after scenario and violation, and
/// begins with a description.
///
/// # Errors
/// If it can't be written.
pub fn save(shrunk: &Shrunk, folder: &Path) -> Result<PathBuf, ScenarioError> {
    std::fs::create_dir_all(folder).map_err(|error| crate::store::cannot("write", folder, &error))?;
    let name = format!("{}-{}.toml", plain(&shrunk.plan.scenario), shrunk.broken.fingerprint);
    let path = folder.join(name);
    let mut text = String::new();
    let _ = writeln!(text, "# {}: {}", shrunk.broken.invariant, one_line(&shrunk.broken.message));
    for fault in describe::faults(&shrunk.plan) {
        let _ = writeln!(text, "#   {fault}");
    }
    text.push_str(&plan_file::write(&sim::host::unpin(&shrunk.report.pinned_plan())));
    write_file(&path, text.as_bytes())?;
    Ok(path)
}

fn one_line(text: &str) -> String {
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}
