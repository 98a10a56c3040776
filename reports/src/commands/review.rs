//! `hogwash review`: reviews reliability claims such as P^N < R.
#![expect(clippy::disallowed_methods, reason = "plans of the worst runs are kept on the machine's disk")]

mod advice;
mod deployed;
mod doubts;
mod exposures;
mod fleet;
mod gaps;
mod needs;
mod records;
mod servers;
mod stated;
mod surveyed;
mod system;
mod variants;
mod worth;

use crate::batch::progress::Progress;
use crate::cli::ReviewArgs;
use crate::exit::Exit;
use crate::interrupt;
use crate::program::Program;
use anyhow::{Context, Result};
use review::answer::{Answer, ClaimVerdict};
use review::batch::{Batch, Runs, Watcher};
use review::failing::Failing;
use review::file::{Inputs, Review, USUAL_CLAIM, USUAL_LOSS_CLAIM, states};
use review::page::Stamp;
use review::software::Software;
use review::study::Study;
use review::{library, page, stalls, words};
use scenarios::plan_file;
use serde_json::json;
use sim::text::quoted;
use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering;

/// The file in the folder of reviews that keeps their runs.
const LEDGER: &str = ".runs.jsonl";

/// What the runs of a review have shown.
#[derive(Default)]
struct Reviewed {
    /// One for each entrance.
    answers: Vec<Answer>,
    /// The texts that the answers follow from.
    sources: Vec<Vec<u8>>,
    /// The command that makes it again, without the flags that only reviews have.
    command: String,
    notes: Vec<String>,
    /// The exit code for runs without an outcome, unless the system is to blame.
    trouble: Option<Exit>,
    /// The number of claims that only the guessed time of a restore misses. They don't change the exit code.
    missed_by_guess: usize,
    is_interrupted: bool,
}

pub(crate) fn review(program: &Program, arguments: &ReviewArgs) -> Result<Exit> {
    let entry = crate::entry::Entry::find(program, &arguments.file, &arguments.compose)?;
    let reviewed = if servers::is_cluster(program, &entry) {
        servers::review(program, arguments, entry)?
    } else if entry.is_deployed() {
        system::review(program, arguments, entry)?
    } else {
        Ok(of_file(program, arguments)?)
    };
    let reviewed = match reviewed {
        Ok(reviewed) => reviewed,
        Err(exit) => return Ok(exit),
    };
    let (answers, stamp) = (&reviewed.answers, stamp(&reviewed, arguments));
    let page = folder(program).join(format!("{}.html", file_name(&answers[0].review)));
    std::fs::write(&page, page::stamped(answers, &program.call(), Some(&stamp), &reviewed.notes))
        .with_context(|| format!("cannot write `{}`", page.display()))?;
    show(program, &reviewed, &stamp, &page)?;
    if reviewed.is_interrupted {
        return Ok(Exit::Interrupted);
    }
    if let Some(exit) = reviewed.trouble {
        return Ok(exit);
    }
    let missed = answers.iter().map(missed_claims).sum::<usize>() > reviewed.missed_by_guess;
    // A run in which a task spins leaves the claims unproven.
    Ok(if missed || answers.iter().any(|answer| !answer.failed.is_empty()) {
        Exit::Violation
    } else {
        Exit::Success
    })
}

/// The number of the team's own claims that `answer` misses.
fn missed_claims(answer: &Answer) -> usize {
    let own = answer.claims.iter().filter(|claim| ![USUAL_CLAIM, USUAL_LOSS_CLAIM].contains(&&*claim.name));
    own.filter(|claim| claim.correlated.verdict == ClaimVerdict::Missed).count()
}

fn trouble(runs: &Runs) -> Option<Exit> {
    if runs.any_bug() { Some(Exit::Bug) } else { runs.any_error().then_some(Exit::NothingRan) }
}

fn folder(program: &Program) -> PathBuf {
    program.common.store.join("reviews")
}

/// The file with the dependencies of the system with this `name`.
fn needs_file(program: &Program, name: &str) -> PathBuf {
    folder(program).join(format!("{}.needs.toml", file_name(name)))
}

/// Gives `review` the seeds of the command line, and `with_mitigations` its mitigations too.
fn set_seeds(arguments: &ReviewArgs, review: &mut Review, with_mitigations: bool) {
    let Some(seeds) = arguments.seeds else { return };
    review.set_seeds(seeds);
    if with_mitigations {
        review.mitigation_seeds = seeds;
    }
}

fn of_file(program: &Program, arguments: &ReviewArgs) -> Result<Reviewed> {
    anyhow::ensure!(
        arguments.frequencies.is_none() && arguments.inputs.is_none(),
        "`--inputs` and `--frequencies` are for manifests, compose files and scenarios: a review file has its own"
    );
    let stack = program.stack.as_ref();
    let (source, origin) = (library::find(&arguments.file)?, arguments.file.display().to_string());
    if !arguments.file.exists() {
        scenarios::library::require_service(stack, "a built-in review")?;
    }
    let mut review = Review::parse(&source, &origin, stack)?;
    let has_seeds = states(&source, "seeds");
    set_seeds(arguments, &mut review, !has_seeds && !states(&source, "mitigation-seeds"));
    let stop = interrupt::flag("the same command continues from here")?;
    let ledger = folder(program).join(LEDGER);
    let batch = Batch {
        stack: &program.stack,
        run: &review.run,
        budget: program.budget(),
        jobs: program.jobs(arguments.jobs),
        ledger: Some(&ledger),
        stop: &stop,
    };
    let progress = Shown(Progress::new(program.common.quiet));
    let exposures = exposures::all(exposures::Exposed {
        fleet: &fleet::of_file(&review),
        inputs: &Inputs::default(),
        surveyed: &surveyed::Surveyed::default(),
        cases: &[],
    });
    let software = Software { exposures, ..Software::default() };
    let made = Failing::measure(&review, &batch, &progress).and_then(|failing| {
        let study = Study::with(&review, stack, failing)?.with_software(&software);
        // Stated seeds keep the very runs of earlier releases.
        let mut study = if has_seeds { study } else { study.sharing_runs() };
        let runs = match has_seeds || arguments.seeds.is_some() {
            true => batch.run(&study.plans(), &progress)?,
            false => study.run_in_rounds(&batch, &progress)?,
        };
        Ok((study, runs))
    });
    progress.0.finish();
    let (study, runs) = made?;
    let mut answer = study.answer(&runs)?;
    if !stop.load(Ordering::Relaxed) {
        stalls::add(&mut answer, &review, &program.stack)?;
    }
    keep_plans(&mut answer, &study, &folder(program))?;
    // Its topology may be in another file.
    let topology = study.plans().into_iter().take(1).map(|plan| plan_file::write(plan).into_bytes());
    Ok(Reviewed {
        answers: vec![answer],
        sources: topology.chain([source]).collect(),
        command: format!("{} review {}", program.call(), quoted(&origin)),
        trouble: trouble(&runs),
        is_interrupted: stop.load(Ordering::Relaxed),
        ..Reviewed::default()
    })
}

fn stamp(reviewed: &Reviewed, arguments: &ReviewArgs) -> Stamp {
    let files = [("inputs", &arguments.inputs), ("frequencies", &arguments.frequencies)];
    let files = files.into_iter().filter_map(|(flag, path)| {
        Some(format!(" --{flag} {}", quoted(&path.as_ref()?.display().to_string())))
    });
    let seeds = arguments.seeds.map(|seeds| format!(" --seeds {seeds}"));
    Stamp {
        date: jiff::Timestamp::now().strftime("%Y-%m-%d").to_string(),
        version: env!("CARGO_PKG_VERSION").to_owned(),
        inputs: review::library::digest(&reviewed.sources),
        command: [reviewed.command.clone()].into_iter().chain(files).chain(seeds).collect(),
    }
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

fn show(program: &Program, reviewed: &Reviewed, stamp: &Stamp, page: &Path) -> Result<()> {
    if !program.json() {
        if program.common.verbose > 0 {
            let texts = reviewed.answers.iter().map(|answer| words::lines(answer).join("\n"));
            println!("{}", Vec::from_iter(texts).join("\n\n"));
        } else {
            println!("{}", words::screen(&reviewed.answers, &program.call()).join("\n"));
        }
        println!("the page: {}", page.display());
        return Ok(());
    }
    for answer in &reviewed.answers {
        let mut line = json!({"v": 1, "type": "review-finished", "page": page, "stamp": stamp});
        if let (Some(line), serde_json::Value::Object(answer)) =
            (line.as_object_mut(), serde_json::to_value(answer)?)
        {
            line.extend(answer);
        }
        println!("{line}");
    }
    Ok(())
}
