//! `hogwash explain`: the faults that a failure needs, the settings that prevent it, and until when the run
//! could be saved.
#![expect(clippy::disallowed_types, reason = "people wait in real time")]

use crate::batch::progress::Steps;
use crate::cli::ExplainArgs;
use crate::exit::Exit;
use crate::interrupt;
use crate::program::Program;
use anyhow::{Context, Result};
use scenarios::explain::{self, ExplainOptions, Explanation, Trial};
use scenarios::replay;
use scenarios::runner::{self, Options};
use scenarios::shrink::{self, ShrinkOptions};
use scenarios::store::StoredRun;
use serde_json::{Value, json};
use sim::text::{counted, harmless};
use std::time::{Duration, Instant};

pub(crate) fn explain(program: &Program, arguments: &ExplainArgs) -> Result<Exit> {
    let store = program.store().optional();
    let path = arguments.run.to_str().context("the path is not UTF-8")?;
    let mut recorded = replay::find(path, &store, program.stack.as_ref())?;
    let _build = super::fuzz::Today::of(program, &mut recorded.plan)?;
    let asked = ShrinkOptions {
        fingerprint: arguments.fingerprint.clone(),
        budget: program.budget(),
        ..ShrinkOptions::default()
    };
    let (broken, verdict) = shrink::failure(&recorded.plan, &program.stack, &asked)?;
    if recorded.plan.workload.only.is_none() && !program.common.quiet {
        eprintln!("`{} shrink {path}` is faster, and explains the result", program.call());
    }
    let stop = interrupt::flag("nothing is explained")?;
    let steps = Steps::new(program.common.quiet);
    let limit = (arguments.time_limit < u64::MAX).then(|| Duration::from_nanos(arguments.time_limit));
    let (begun, options) = (Instant::now(), options(program, arguments.jobs, None, limit));
    let progress =
        |trial, runs| steps.step(&format!("trying {}; {} so far", tried(trial), counted(runs, "run")));
    let explanation = explain::explain_aloud(
        &recorded.plan,
        (&broken, verdict),
        &program.stack,
        &options,
        &stop,
        &progress,
    );
    steps.clear();
    let Some(explanation) = explanation else { return Ok(Exit::Interrupted) };
    let (run, unstored) = match recorded.run {
        Some((run, _)) => (Some(run), None),
        None => {
            let options = Options { store: Some(&store), ..Options::default() };
            let report = runner::run(&recorded.plan, &program.stack, options)?;
            (report.stored, report.unstored)
        }
    };
    if !program.json() {
        println!("{}: {}", broken.invariant, harmless(&broken.message));
    }
    keep_and_show(program, &explanation, run.as_ref())?;
    if limit.is_some_and(|limit| begun.elapsed() >= limit) {
        let untried = explanation.faults.iter().filter(|fault| fault.untried).count();
        let left =
            if untried > 0 { format!(", with {} untried", counted(untried, "fault")) } else { String::new() };
        eprintln!("note: time was up{left}; a longer --time-limit explains more");
    }
    if let (Some(run), false) = (run, program.json()) {
        println!("  kept in {}", run.folder.display());
    }
    if let Some(why) = unstored {
        anyhow::bail!("the run isn't stored: {why}");
    }
    Ok(Exit::Success)
}

fn tried(trial: Trial) -> &'static str {
    match trial {
        Trial::Faults => "the run without each fault",
        Trial::Settings => "other settings",
        _ => "other random draws",
    }
}

/// How to explain, with at most about `runs` for the point of no return.
pub(crate) fn options(
    program: &Program,
    jobs: Option<usize>,
    runs: Option<u64>,
    time_limit: Option<Duration>,
) -> ExplainOptions {
    let options = ExplainOptions {
        jobs: program.jobs(jobs),
        time_limit,
        budget: program.budget(),
        ..ExplainOptions::default()
    };
    runs.map_or(options, |runs| within(runs, options))
}

/// `options` with as many moments as `runs` allow; only the start if these are very few.
fn within(runs: u64, options: ExplainOptions) -> ExplainOptions {
    let moments = runs / options.branches;
    if moments >= options.moments + u64::from(options.halvings) {
        return options;
    }
    let halvings = u32::try_from(moments.saturating_sub(1)).map_or(0, |most| most.min(options.halvings));
    let branches = if moments == 0 { options.branches.min(2) } else { options.branches };
    ExplainOptions { moments: 1, halvings, branches, ..options }
}

/// Prints `explanation`, and then stores it with its run.
pub(crate) fn keep_and_show(
    program: &Program,
    explanation: &Explanation,
    run: Option<&StoredRun>,
) -> Result<()> {
    if program.json() {
        println!("{}", line(explanation, run));
    } else {
        explanation.lines().iter().for_each(|line| println!("  {}", harmless(line)));
    }
    run.map(|run| run.keep_explanation(explanation)).transpose()?;
    Ok(())
}

/// `explanation` as a JSON line.
fn line(explanation: &Explanation, run: Option<&StoredRun>) -> Value {
    json!({"v": 1, "type": "explained", "invariant": explanation.invariant, "fingerprint": explanation.fingerprint,
        "variant": explanation.variant, "request": explanation.request,
        "faults": explanation.faults, "safeguards": explanation.safeguards, "no-return": explanation.no_return,
        "plan": run.map(|run| run.plan_path().display().to_string())})
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn where_runs_take_long_fewer_moments_are_tried() {
        let tried = |runs| {
            let ExplainOptions { moments, halvings, branches, .. } = within(runs, ExplainOptions::default());
            (moments, halvings, branches)
        };
        assert_eq!(tried(1000), (8, 5, 8));
        assert_eq!(tried(40), (1, 4, 8));
        assert_eq!(tried(8), (1, 0, 8));
        assert_eq!(tried(3), (1, 0, 2));
    }
}
