//! `hogwash replay`: repeats a stored run and compares.

use super::run::within_limits;
use super::show::{self, Shown};
use crate::cli::ReplayArgs;
use crate::exit::Exit;
use crate::program::Program;
use crate::run::conclusion::title;
use crate::run::happened::HappenedObserver;
use crate::run::moment::{Listener, Stopper};
use crate::run::reproduce::{self, Reproduce};
use crate::run::words;
use anyhow::{Context, Result, bail};
use scenarios::diff;
use scenarios::replay::{self, Comparison, Difference, Recorded, Replay};
use scenarios::runner::{self, Options, RunReport};
use scenarios::store::Broken;
use serde_json::{Value, json};
use sim::description::{Work, Workload};
use sim::history::Observer;
use sim::plan::Plan;
use sim::trace::Divergence;
use sim::world::Limits;
use std::path::Path;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, PoisonError};

/// Environment variable: runs another world first, so that leaks between worlds show.
const IN_A_USED_PROCESS: &str = "HOGWASH_IN_A_USED_PROCESS";

pub(crate) fn replay(program: &Program, arguments: &ReplayArgs) -> Result<Exit> {
    let is_changed = !arguments.set.is_empty();
    let store = if is_changed { program.store().keeping_plans() } else { program.store() };
    let path = arguments.run.to_str().context("the path is not UTF-8")?;
    let mut recorded = replay::find(path, &store, program.stack.as_ref())?;
    let _checkouts = crate::compose::restore_checkouts(program, &mut recorded.plan)?;
    let _build = super::fuzz::Today::of(program, &mut recorded.plan)?;
    recorded.plan = scenarios::planner::overridden(&recorded.plan, program.stack.as_ref(), &arguments.set)?;
    if let Some(until_ns) = arguments.until {
        return stand(program, &recorded.plan, until_ns);
    }
    if let Some(window) = &arguments.log {
        return listen(program, &recorded.plan, window);
    }
    if std::env::var_os(IN_A_USED_PROCESS).is_some() {
        replay::use_process(&recorded.plan, &program.stack)?;
    }
    let (store, (observer, happened)) = (store.optional(), HappenedObserver::new());
    let run = |limits| {
        let observers: Vec<Box<dyn Observer>> = vec![Box::new(observer)];
        let options = Options { store: Some(&store), observers, limits, ..Options::default() };
        replay::replay_with(&recorded, &program.stack, options)
    };
    let replayed = within_limits(program, run, |replayed| &replayed.report)?;
    let report = &replayed.report;
    let happened = happened.lock().unwrap_or_else(PoisonError::into_inner).clone();
    let before = recorded.run.as_ref().map(|(run, _)| run);
    let origin = before.and_then(reproduce::origin);
    let reproduce =
        Reproduce::of(program, &report.plan, origin.as_deref(), report.stored.as_ref().or(before))
            .or_replay(program, path);
    let mut words = words(&recorded, &replayed, is_changed);
    words.extend(search(program, arguments, &recorded, report));
    if program.json() {
        println!("{}", line(&replayed, &words));
    }
    show::run(
        program,
        &Shown {
            report,
            happened: &happened,
            sharing: &[],
            figures: None,
            reproduce: &reproduce,
            is_measured: false,
        },
    );
    if !program.json() {
        words.iter().for_each(|line| println!("  {line}"));
    }
    if matches!(replayed.comparison, Comparison::Different { .. }) && !is_changed {
        return Ok(Exit::NotDeterministic);
    }
    if let Some(divergence) = replayed.parting.as_ref().filter(|_| !is_changed) {
        eprintln!("  nondeterminism that hasn't reached the history yet:");
        divergence_lines(divergence, &recorded.plan).iter().for_each(|line| eprintln!("  {line}"));
    }
    show::further_commands(program, report, &reproduce);
    Ok(show::exit(report, &happened, arguments.strict))
}

/// Runs `plan`, and shows what one node logs in `window`.
fn listen(program: &Program, plan: &Plan, window: &crate::log::Window) -> Result<Exit> {
    if plan.nodes.iter().all(|node| node.name != window.node) {
        let names: Vec<&str> = plan.nodes.iter().map(|node| node.name.as_str()).collect();
        bail!("this run has no node `{}`; it has {}", window.node, names.join(", "))
    }
    let listener = Listener { plan: plan.clone(), window: window.clone() };
    let stop = Arc::new(AtomicBool::new(false));
    let (stopper, _) = Stopper::new(window.to_ns, stop.clone());
    let limits = Limits { stop: Some(stop), ..Limits::default() };
    let options =
        Options { observers: vec![Box::new(listener), Box::new(stopper)], limits, ..Options::default() };
    runner::run(plan, &program.stack, options)?;
    Ok(Exit::Success)
}

/// Runs `plan` up to a given time, and shows the state then.
fn stand(program: &Program, plan: &Plan, until_ns: u64) -> Result<Exit> {
    let stop = Arc::new(AtomicBool::new(false));
    let (stopper, standing) = Stopper::new(until_ns, stop.clone());
    let limits = Limits { stop: Some(stop), ..Limits::default() };
    let options = Options { observers: vec![Box::new(stopper)], limits, ..Options::default() };
    let report = runner::run(plan, &program.stack, options)?;
    let lines = standing.lock().unwrap_or_else(PoisonError::into_inner).lines(plan);
    println!("{} at {}", title(&report), words::moment(until_ns.min(report.simulated_ns)));
    lines.iter().for_each(|line| println!("  {line}"));
    Ok(Exit::Success)
}

/// The comparison with the stored run, and what changed in the build.
fn words(recorded: &Recorded, replayed: &Replay, is_changed: bool) -> Vec<String> {
    let mut words = Vec::new();
    for (what, now, then) in &replayed.changed {
        words.push(format!("note: {what}: {now} now, {then} when it was recorded"));
    }
    match &replayed.comparison {
        Comparison::Nothing => {
            words.push("there is no stored run to compare with".to_owned());
        }
        Comparison::Same => words.push(format!("same history: digest {}", &replayed.report.digest[..16])),
        Comparison::Different { .. } if is_changed => {
            words.push("the changed settings give another history".to_owned());
            words.extend(again(recorded, &replayed.report));
        }
        Comparison::Different { recorded: digest, first } => {
            let now = &replayed.report.digest;
            words.push(format!("DIFFERENT history: recorded digest {digest}, now {now}"));
            let moved = replayed_elsewhere(&recorded.plan, &replayed.report);
            words.push(if let Some(advice) = other_release(recorded) {
                advice
            } else if replayed.changed.iter().any(|(what, ..)| *what == replay::FILE) {
                "the files named above differ: the same history needs the recorded ones".to_owned()
            } else if let Some(folder) = moved {
                format!("the checkout was at `{folder}`, which programs can tell if a setting or file spells that out: replay it in that place")
            } else if replayed.changed.is_empty() {
                "the code has changed, or the run isn't deterministic: `run --check-determinism` finds out"
                    .to_owned()
            } else {
                "hogwash, the compiler, dependencies, programs or secrets have changed (see above), which may change a history"
                    .to_owned()
            });
            words.extend(again(recorded, &replayed.report));
            if let Some(divergence) = &replayed.parting {
                words.extend(divergence_lines(divergence, &recorded.plan));
            } else if let Some(first) = first {
                words.extend(difference(first, &recorded.plan));
            }
        }
    }
    words
}

/// Says which release made the run, if that is another. Its plan runs on today's model.
fn other_release(Recorded { run, .. }: &Recorded) -> Option<String> {
    let version = &run.as_ref()?.1.provenance.hogwash;
    (version != env!("CARGO_PKG_VERSION")).then(|| {
        format!("hogwash {version} made this run, and its plan now runs on a newer model: only that release gives the same history")
    })
}

/// The folder in which `plan` was recorded, if that is another, and the run has used files in this one.
fn replayed_elsewhere<'a>(plan: &'a Plan, report: &RunReport) -> Option<&'a String> {
    let (then, here) = (plan.settings.get(sim::host::FOLDER)?, std::env::current_dir().ok()?);
    (here != Path::new(then) && report.coverage.files.iter().any(|file| file.starts_with(&here)))
        .then_some(then)
}

/// Whether the same violations occurred.
fn again(recorded: &Recorded, report: &RunReport) -> Vec<String> {
    let broken = report.broken();
    let is_again = |then: &Broken| broken.iter().any(|now| now.fingerprint == then.fingerprint);
    let then = recorded.run.iter().flat_map(|(_, summary)| &summary.violations);
    then.map(|then| {
        let outcome = if is_again(then) { "occurs again" } else { "isn't in this run" };
        format!("the recorded violation {outcome}: {}", then.fingerprint)
    })
    .collect()
}

/// The command that tells a fix from luck, if the run lacks a violation that its plan had or may have had.
fn search(
    program: &Program,
    arguments: &ReplayArgs,
    recorded: &Recorded,
    report: &RunReport,
) -> Option<String> {
    let (broken, run) = (report.broken(), recorded.run.as_ref());
    let is_gone = |then: &Broken| broken.iter().all(|now| now.fingerprint != then.fingerprint);
    let looks_fixed = run.map_or(broken.is_empty(), |(_, summary)| summary.violations.iter().any(is_gone));
    let is_experiment = Workload::of(&recorded.plan.settings).work == Work::Recording;
    let path = reproduce::quoted(&run.map_or(&arguments.run, |(run, _)| &run.folder).display().to_string());
    let set = arguments
        .set
        .iter()
        .map(|(name, value)| format!(" --set {}", reproduce::quoted(&format!("{name}={value}"))));
    (looks_fixed && !is_experiment).then(|| {
        format!(
            "one run shows no fix; this does: {} fuzz {path} --around{}",
            program.call(),
            String::from_iter(set)
        )
    })
}

/// The comparison as a JSON line.
fn line(replayed: &Replay, words: &[String]) -> Value {
    let changed = replayed.changed.iter();
    let changed = changed.map(|(what, now, then)| json!({"what": what, "now": now, "then": then}));
    let (result, digest) = match &replayed.comparison {
        Comparison::Nothing => ("nothing-to-compare", None),
        Comparison::Same => ("same", Some(&replayed.report.digest)),
        Comparison::Different { recorded, .. } => ("different", Some(recorded)),
    };
    json!({"v": 1, "type": "replay-compared", "result": result, "recorded": digest, "now": replayed.report.digest,
        "changed": changed.collect::<Vec<_>>(), "words": words})
}

/// Where two traced runs differ.
fn divergence_lines(divergence: &Divergence, plan: &Plan) -> Vec<String> {
    let mut lines = diff::lines(divergence, plan, ["recorded", "now"]);
    let side = |label: &str| {
        lines.iter().find_map(|line| Some(line.trim().strip_prefix(label)?.trim_start_matches([':', ' '])))
    };
    if side("recorded").is_some() && side("recorded") == side("now") {
        lines.push("it is the same step in both runs, with other arguments or data".to_owned());
    }
    lines
}

/// The first different event, as lines.
fn difference(first: &Difference, plan: &Plan) -> Vec<String> {
    let line = |event: &Option<sim::history::Event>| {
        event.as_ref().map_or("nothing: the history has ended".to_owned(), |event| replay::line(event, plan))
    };
    vec![
        format!("the first {} events are equal; the last of them: {}", first.equal, line(&first.before)),
        format!("then recorded: {}", line(&first.first)),
        format!("and now:       {}", line(&first.second)),
    ]
}

/// Replays a stored run in another process, and reports whether its history differs.
pub(crate) fn in_another_process(program: &Program, report: &RunReport) -> Result<Exit> {
    let stored = report.stored.as_ref().context("the run isn't stored")?;
    report.trace.as_ref().map(|trace| stored.keep_trace(trace)).transpose()?;
    let program_path = std::env::current_exe().context("this program cannot be found")?;
    let output = std::process::Command::new(program_path)
        .args(["--quiet", "--store"])
        .arg(&program.common.store)
        .arg("replay")
        .arg(&stored.folder)
        .env(IN_A_USED_PROCESS, "")
        .output()
        .context("this program can't be started again")?;
    let messages = String::from_utf8_lossy(&output.stderr);
    let code = output.status.code();
    // The verdict is known already. Here only the history counts.
    let is_same = [Exit::Success, Exit::Violation, Exit::NothingRan, Exit::Undecided]
        .iter()
        .any(|exit| code == Some(*exit as i32));
    if !is_same && code != Some(3) {
        stored.drop_trace();
        anyhow::bail!("the run could not be compared in another process: {}", messages.trim());
    }
    if is_same {
        stored.drop_trace();
        eprintln!("  the same history in another process");
        eprint!("{messages}");
        return Ok(Exit::Success);
    }
    eprint!("{}{messages}", String::from_utf8_lossy(&output.stdout));
    Ok(Exit::NotDeterministic)
}
