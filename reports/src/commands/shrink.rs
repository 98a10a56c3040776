//! `hogwash shrink`: a smaller plan with the same violation.
#![expect(clippy::disallowed_types, reason = "people wait in real time")]

use super::explain;
use crate::batch::progress::Steps;
use crate::batch::selection;
use crate::cli::ShrinkArgs;
use crate::exit::Exit;
use crate::forms::analysis;
use crate::interrupt;
use crate::program::Program;
use crate::run::analysis::Subject;
use crate::run::happened::Happened;
use crate::run::reproduce::{self, Reproduce, VariantOf};
use crate::run::story::{Story, words};
use crate::run::words::{brief, moment};
use crate::run::{stalls, twin, unsynced};
use anyhow::{Context, Result, bail};
use scenarios::explain::{ExplainOptions, Explanation, explain_shrunk};
use scenarios::replay::{self, Recorded};
use scenarios::shrink::{self, Event, ShrinkOptions, Shrunk, Size};
use scenarios::store::StoredRun;
use scenarios::twin::Comparison;
use scenarios::{describe, library, planner, usual};
use serde_json::json;
use sim::text::counted;
use sim::text::harmless;
use std::cell::Cell;
use std::path::Path;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

/// The [work](shrink::work) for smaller plans, unless a time limit replaces it. Their explanation gets a third as much.
pub(super) const WORK: u64 = 12_000_000;

pub(crate) fn shrink(program: &Program, arguments: &ShrinkArgs) -> Result<Exit> {
    let begun = Instant::now();
    let Begun { mut recorded, origin } = begin(program, arguments)?;
    let _build = super::fuzz::Today::of(program, &mut recorded.plan)?;
    let variant = VariantOf::plan(program, &recorded.plan, origin.as_deref());
    let limit = (arguments.time_limit < u64::MAX).then(|| Duration::from_nanos(arguments.time_limit));
    let options = ShrinkOptions {
        fingerprint: arguments.fingerprint.clone(),
        known: recorded.run.as_ref().map(|(_, summary)| summary.violations.clone()).unwrap_or_default(),
        without_variant: variant.as_ref().map(|variant| variant.base.clone()),
        jobs: program.jobs(arguments.jobs),
        // Twins take longer than the rest of an explanation.
        time_limit: limit
            .map(|limit| if recorded.plan.is_programs() { limit * 3 / 5 } else { limit * 3 / 4 }),
        work_max: limit.map_or(WORK, |_| u64::MAX),
        store: Some(program.store().optional()),
        budget: program.budget(),
        ..ShrinkOptions::default()
    };
    let stop = interrupt::flag("the smallest plan so far is kept")?;
    let steps = Steps::new(program.common.quiet);
    let progress = progress(program, &recorded, &steps);
    let shrunk = shrink::shrink(&recorded.plan, &program.stack, &options, &progress, &stop);
    drop(progress);
    steps.clear();
    let shrunk = shrunk?;
    let saved = arguments.save.then(|| shrink::save(&shrunk, Path::new(library::REGRESSIONS))).transpose();
    let story = story(&shrunk);
    if !program.json() {
        show(&shrunk, story.as_ref());
        needs(&shrunk, program.stack.as_ref()).iter().for_each(|line| println!("  {line}"));
    }
    show_stalls(program, &shrunk);
    let left = || limit.map(|limit| limit.saturating_sub(begun.elapsed()));
    let compare = || scenarios::twin::compare(&shrunk, &program.stack, (program.budget(), left()), &stop);
    let mut comparison = (!arguments.no_explain).then(compare).flatten();
    comparison.iter_mut().zip(&story).for_each(|(twins, story)| twin::follow(twins, story, &shrunk.plan));
    let ask = || {
        let options = explaining(program, arguments, &shrunk, comparison.as_ref(), left());
        let explanation = explain_shrunk(&shrunk, &program.stack, &options, &stop);
        let variant = variant.as_ref().map(|variant| variant.effect(program, &shrunk));
        Explanation { variant, ..explanation }
    };
    let stored = shrunk.report.stored.clone();
    // What couldn't be shrunk may be stored already.
    let before = recorded.run.map(|(run, _)| run);
    let stored = stored.or_else(|| before.clone().filter(|_| shrunk.plan == recorded.plan));
    let explanation = (!arguments.no_explain).then(ask);
    let kept = explanation.map(|explanation| explain::keep_and_show(program, &explanation, stored.as_ref()));
    if kept.is_none() && !program.json() {
        show_plan(program, &shrunk);
    }
    let compared = comparison.map(|comparison| keep_and_show(program, &comparison, stored.as_ref()));
    let interrupted = stop.load(Ordering::Relaxed);
    let mut reproduce = Reproduce::of(program, &shrunk.plan, origin.as_deref(), stored.as_ref());
    if reproduce.line().is_empty() {
        // Without a file of the smallest plan, only the first one can be run again.
        reproduce = Reproduce::of(program, &recorded.plan, origin.as_deref(), before.as_ref())
            .or_replay(program, &arguments.run.to_string_lossy());
    }
    let file = saved.as_ref().ok().and_then(Option::as_deref);
    let first = Reproduce::of(program, &recorded.plan, origin.as_deref(), before.as_ref());
    if !program.json() && file.is_none() && reproduce.anywhere.is_none() && first.anywhere.is_some() {
        first.minimize().iter().for_each(|command| println!("Without the stored run: {command} --save"));
    }
    end(program, &shrunk, stored.as_ref(), file, &reproduce, interrupted);
    // A full disk takes nothing from what is printed.
    saved?;
    kept.transpose()?;
    compared.transpose()?;
    if let Some(why) = &shrunk.report.unstored {
        bail!("the smallest plan isn't stored: {why}");
    }
    Ok(if interrupted { Exit::Interrupted } else { Exit::Success })
}

/// How to explain `shrunk` in the time that is `left`.
fn explaining(
    program: &Program,
    arguments: &ShrinkArgs,
    shrunk: &Shrunk,
    comparison: Option<&Comparison>,
    left: Option<Duration>,
) -> ExplainOptions {
    let runs = match left {
        Some(left) => u64::try_from(left.as_nanos() / shrunk.report.wall.as_nanos().max(1)).ok(),
        None => Some(WORK / 3 / shrink::work(&shrunk.report)),
    };
    let options = explain::options(program, arguments.jobs, runs, left);
    // A decisive step says more than the moment until which chance could have saved the run.
    let is_decided = comparison.is_some_and(|comparison| comparison.decisive.is_some());
    ExplainOptions { moments: if is_decided { 0 } else { options.moments }, ..options }
}

fn show_plan(program: &Program, shrunk: &Shrunk) {
    describe::faults(&shrunk.plan).iter().for_each(|fault| println!("  fault: {fault}"));
    for setting in usual::changed(&shrunk.plan, program.stack.as_ref()) {
        println!("  setting: {} = {}", setting.name, setting.value);
    }
}

/// Prints `comparison`, and then stores it with its run.
fn keep_and_show(program: &Program, comparison: &Comparison, run: Option<&StoredRun>) -> Result<()> {
    if program.json() {
        println!(
            "{}",
            json!({"v": 1, "type": "compared", "twin": comparison, "run": run.map(StoredRun::name)})
        );
    } else {
        let step = comparison
            .decisive
            .iter()
            .map(|step| format!("decisive step: at {}, {}", moment(step.at_ns), step.what));
        let lines =
            step.map(|line| harmless(&line)).chain(analysis::lines(&twin::details(comparison, false)));
        lines.for_each(|line| println!("  {line}"));
    }
    Ok(run.map_or(Ok(()), |run| run.keep_comparison(comparison))?)
}

/// Shows how far shrinking is.
fn progress(program: &Program, recorded: &Recorded, steps: &Steps) -> impl Fn(&Event<'_>) {
    let faults = Cell::new(recorded.plan.faults.len());
    move |event: &Event<'_>| match event {
        Event::Begun { size: left, .. } => steps.step(&format!("shrinking {}", size(left))),
        Event::Smaller { size: left, runs, .. } => {
            let text = format!("{} left after {}", size(left), counted(*runs, "run"));
            // Runs of programs are slow, and this may be all that the user waits for.
            if left.faults < faults.replace(left.faults)
                && recorded.plan.is_programs()
                && !program.common.quiet
            {
                steps.clear();
                eprintln!("{text}");
            } else {
                steps.step(&text);
            }
        }
        // The first answers to why it fails, long before the last.
        Event::Tried { without, holds } if !program.common.quiet => {
            steps.clear();
            eprintln!("without {without}, {}", if *holds { "it holds" } else { "it still fails" });
        }
        Event::Tried { .. } => {}
    }
}

/// The plan to shrink.
struct Begun {
    recorded: Recorded,
    /// The scenario that the command line names.
    origin: Option<String>,
}

/// Finds the stored run or plan that the arguments name, or draws the plan of a scenario.
fn begin(program: &Program, arguments: &ShrinkArgs) -> Result<Begun> {
    let (stack, path) = (program.stack.as_ref(), arguments.run.to_str().context("the path is not UTF-8")?);
    if let Some(note) = arguments.commit.as_deref().and_then(reproduce::other_commit) {
        eprintln!("note: {note}");
    }
    let of_scenario = arguments.variant.is_some() || arguments.seed.is_some() || !arguments.set.is_empty();
    if of_scenario || selection::is_scenario(path) {
        let scenario = super::run::scenario(program, path, &arguments.compose, &arguments.set)?;
        let (variant, seed) = (arguments.variant.as_deref(), arguments.seed.unwrap_or(0));
        let plan = planner::plan(&scenario, stack, variant, seed, &arguments.set)?;
        return Ok(Begun { recorded: Recorded { plan, run: None }, origin: Some(path.to_owned()) });
    }
    arguments.compose.refuse_for("a plan or a stored run")?;
    let recorded = replay::find(path, &program.store(), stack)?;
    let origin = recorded.run.as_ref().and_then(|(run, _)| reproduce::origin(run));
    Ok(Begun { recorded, origin })
}

/// What is left of the draws and the faults, if the plan had draws.
pub(super) fn needs(shrunk: &Shrunk, stack: &dyn sim::stack::Stack) -> Option<String> {
    let mut parts =
        Vec::from_iter(scenarios::draws::drawn(&shrunk.plan, stack).iter().map(ToString::to_string));
    if parts.is_empty() {
        return None;
    }
    parts.push(describe::kinds(&shrunk.plan.faults));
    let verb = if shrunk.complete { "needs" } else { "needs at most" };
    Some(harmless(&format!("{verb} {}", parts.join(", and "))))
}

/// The story of the smallest run.
fn story(shrunk: &Shrunk) -> Option<Story> {
    let (summary, happened) = (shrunk.report.summary(), Happened::default());
    let (stored, broken) = (shrunk.report.stored.clone(), vec![shrunk.broken.clone()]);
    Subject { stored, broken, ..Subject::new(&shrunk.plan, &summary, &happened) }.story().cloned()
}

/// Its `story`, and what remains of the plan besides its faults.
fn show(shrunk: &Shrunk, story: Option<&Story>) {
    let sentences = story.into_iter().flat_map(|story| words::sentences(story, &shrunk.plan));
    sentences.for_each(|sentence| println!("{}", harmless(&sentence)));
    println!("{}: {}", shrunk.broken.invariant, harmless(&brief(&shrunk.broken.message)));
    println!("  from {}", size(&shrunk.before));
    println!("  to   {}, in {}", size(&shrunk.after), counted(shrunk.runs, "run"));
    for loss in shrunk.report.power_losses.iter().filter(|_| shrunk.plan.is_programs()) {
        println!("  {}: {}", unsynced::LOST, harmless(&unsynced::sentence(&shrunk.plan, loss)));
    }
}

/// Where the remaining stalls are.
fn show_stalls(program: &Program, shrunk: &Shrunk) {
    let (summary, happened) = (shrunk.report.summary(), Happened::default());
    let found = stalls::analysis(&Subject {
        stored: shrunk.report.stored.clone(),
        call: program.call(),
        wants_details: true,
        ..Subject::new(&shrunk.plan, &summary, &happened)
    });
    if !program.json() {
        analysis::lines(&found.details).iter().for_each(|line| println!("  {line}"));
    } else if let Some(stalls) = found.fields.get(stalls::FIELD) {
        println!("{}", json!({"v": 1, "type": "stalls", "count": stalls["count"], "last": stalls["last"]}));
    }
}

/// Where it is stored, and how to view it.
fn end(
    program: &Program,
    shrunk: &Shrunk,
    stored: Option<&StoredRun>,
    saved: Option<&Path>,
    reproduce: &Reproduce,
    interrupted: bool,
) {
    if program.json() {
        let plan = stored.map(|kept| kept.plan_path().display().to_string());
        println!(
            "{}",
            json!({"v": 1, "type": "shrink-finished", "runs": shrunk.runs, "complete": shrunk.complete, "limit": shrunk.limit,
                "before": shrunk.before, "after": shrunk.after, "invariant": shrunk.broken.invariant,
                "fingerprint": shrunk.broken.fingerprint, "plan": plan, "saved": saved, "interrupted": interrupted})
        );
        return;
    }
    if let Some(limit) = shrunk.limit {
        println!("  more might go, since a smaller plan is not judged: {limit}");
    } else if !shrunk.complete {
        println!("  more might go: shrink it again with a longer --time-limit, such as 10min");
    }
    if let Some(saved) = saved {
        println!("  saved as {}", saved.display());
    }
    if let Some(run) = stored.map(StoredRun::name) {
        let call = program.call();
        println!("See what happened: {call} report {run}");
        println!("Before and after your fix, run: {call} fuzz {run} --around");
    }
    println!("Reproduce with: {}", reproduce.line());
}

fn size(size: &Size) -> String {
    let (faults, operations) = (counted(size.faults, "fault"), counted(size.operations, "request"));
    format!("{faults}, {operations}, {}", counted(size.nodes, "node"))
}
