//! `hogwash review`: reviews reliability claims such as P^N < R.
#![expect(clippy::disallowed_methods, reason = "plans of the worst runs are kept on the machine's disk")]

mod cluster;

use crate::batch::progress::Progress;
use crate::cli::ReviewArgs;
use crate::exit::Exit;
use crate::interrupt;
use crate::program::Program;
use anyhow::{Context, Result};
use review::answer::{Answer, ClaimVerdict};
use review::batch::{Batch, Watcher};
use review::failing::Failing;
use review::file::Review;
use review::study::Study;
use review::{library, page, stalls, words};
use scenarios::plan_file;
use serde_json::json;
use std::path::Path;
use std::sync::atomic::Ordering;

pub(crate) fn review(program: &Program, arguments: &ReviewArgs) -> Result<Exit> {
    if import::is_kubernetes(&arguments.file) {
        return cluster::review(program, arguments);
    }
    anyhow::ensure!(
        arguments.frequencies.is_none(),
        "`--frequencies` is for manifests: a review file has its own"
    );
    let stack = program.stack.as_ref();
    let source = library::find(&arguments.file)?;
    if !arguments.file.exists() {
        scenarios::library::require_service(stack, "a built-in review")?;
    }
    let mut review = Review::parse(&source, &arguments.file.display().to_string(), stack)?;
    if let Some(seeds) = arguments.seeds {
        review.set_seeds(seeds);
    }
    let stop = interrupt::flag("current runs will be finished; the same command continues from there")?;
    let folder = program.common.store.join("reviews");
    let ledger = folder.join(".runs.jsonl");
    let jobs = program.jobs(arguments.jobs);
    let batch = Batch {
        stack: &program.stack,
        run: &review.run,
        budget: program.budget(),
        jobs,
        ledger: Some(&ledger),
        stop: &stop,
    };
    let progress = Shown(Progress::new(program.common.quiet));
    let made = Failing::measure(&review, &batch, &progress).and_then(|failing| {
        let study = Study::with(&review, stack, failing)?;
        let runs = batch.run(&study.plans(), &progress)?;
        Ok((study, runs))
    });
    progress.0.finish();
    let (study, runs) = made?;
    let mut answer = study.answer(&runs)?;
    if !stop.load(Ordering::Relaxed) {
        stalls::add(&mut answer, &review, &program.stack)?;
    }
    keep_plans(&mut answer, &study, &folder)?;
    let page = folder.join(format!("{}.html", file_name(&answer.review)));
    std::fs::write(&page, page::html(&answer, &program.call()))
        .with_context(|| format!("cannot write `{}`", page.display()))?;
    show(program, &answer, &page)?;
    if stop.load(Ordering::Relaxed) {
        return Ok(Exit::Interrupted);
    }
    if runs.any_bug() {
        return Ok(Exit::Bug);
    }
    let missed = answer.claims.iter().any(|claim| claim.correlated.verdict == ClaimVerdict::Missed);
    // As in `fuzz`, a run that exceeded its budget is a failure.
    Ok(if missed || !answer.failed.is_empty() { Exit::Violation } else { Exit::Success })
}

/// Shows the progress.
struct Shown(Progress);

impl Watcher for Shown {
    fn begin(&self, runs: u64, done: u64) {
        self.0.begin(runs, done, None);
    }

    fn ended(&self) {
        self.0.ended();
    }
}

/// Saves the plans that the answer names, so their runs can be replayed.
fn keep_plans(answer: &mut Answer, study: &Study<'_>, folder: &Path) -> Result<()> {
    std::fs::create_dir_all(folder).with_context(|| format!("cannot write `{}`", folder.display()))?;
    let plans = study.plans_by_name();
    for name in answer.replays_mut() {
        let path = folder.join(&name);
        let plan = plans.get(name).expect("an answer names plans of its study");
        let cannot = || format!("cannot write `{}`", path.display());
        std::fs::write(&path, plan_file::write(plan)).with_context(cannot)?;
        *name = path.display().to_string();
    }
    Ok(())
}

/// Converts a name to a file name.
fn file_name(name: &str) -> String {
    name.chars().map(|letter| if letter.is_ascii_alphanumeric() { letter } else { '-' }).collect()
}

fn show(program: &Program, answer: &Answer, page: &Path) -> Result<()> {
    if !program.json() {
        words::lines(answer).iter().for_each(|line| println!("{line}"));
        println!("the page: {}", page.display());
        return Ok(());
    }
    let mut line = json!({"v": 1, "type": "review-finished", "page": page});
    if let (Some(line), serde_json::Value::Object(answer)) =
        (line.as_object_mut(), serde_json::to_value(answer)?)
    {
        line.extend(answer);
    }
    println!("{line}");
    Ok(())
}
