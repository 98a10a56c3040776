//! `hogwash review`: reviews reliability claims such as P^N < R.
#![expect(clippy::disallowed_methods, reason = "plans of the worst runs are kept on the machine's disk")]

mod advice;
mod claims;
mod deployed;
mod doubts;
mod exposures;
mod fleet;
mod gaps;
mod needs;
mod pipeline;
mod records;
mod rows;
mod servers;
pub(super) mod shards;
mod stated;
mod surveyed;
mod system;
mod variants;
mod worth;

use super::outputs;
use super::survive::{SurviveArgs, say};
use crate::batch::progress::Progress;
use crate::cli::{CampaignArgs, ReviewArgs};
use crate::exit::Exit;
use crate::interrupt;
use crate::program::Program;
use anyhow::{Context, Result, ensure};
use catalogue::spread::SharedCause;
use import::StandIns;
use review::answer::{Answer, ClaimVerdict};
use review::batch::{Batch, Runs, Watcher};
use review::failing::Failing;
use review::file::{Inputs, Measure, Review, Run, states};
use review::page::Stamp;
use review::software::{Exposure, Software};
use review::study::Study;
use review::{library, page, stalls, words};
use scenarios::campaign::Campaign;
use scenarios::plan_file;
use serde_json::json;
use sim::text::{harmless, quoted};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

/// The folder of reviews in a store.
const FOLDER: &str = "reviews";
/// The file in the folder of reviews that keeps their runs.
const LEDGER: &str = ".runs.jsonl";
const MISSED_BY_GUESS: &str = "note: without the guessed rates of bad changes and poison, the runs don't show that the claim is missed, so it doesn't change the exit code";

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
    /// By the index of their answer, the claims that only the guessed time of a restore misses. They don't change the exit code.
    missed_by_guess: BTreeMap<usize, Vec<String>>,
    /// Whether fixes or entrances weren't tried.
    has_skipped: bool,
}

pub(crate) fn review(program: &Program, arguments: &ReviewArgs) -> Result<Exit> {
    let entry = crate::entry::Entry::find(program, &arguments.file, &arguments.compose)?;
    let reviewed = if pipeline::is_pipeline(program, &entry) {
        pipeline::review(program, arguments, entry)?
    } else if servers::is_cluster(program, &entry)? {
        servers::review(program, arguments, entry)?
    } else if entry.is_deployed() {
        system::review(program, arguments, entry)?
    } else {
        of_file(program, arguments)?
    };
    let reviewed = match reviewed {
        Ok(reviewed) => reviewed,
        Err(exit) => return Ok(exit),
    };
    let (answers, stamp) = (&reviewed.answers, stamp(&reviewed, arguments));
    let page = folder(program).join(format!("{}.html", file_name(&answers[0].review)));
    std::fs::write(&page, page::stamped(answers, &program.call(), Some(&stamp), &reviewed.notes))
        .with_context(|| format!("cannot write `{}`", page.display()))?;
    let (flags, screen) = (&arguments.campaign, words::screen(answers, &program.call()));
    let report = reviewed.report(&flags.known, &arguments.file, &stamp.command, &screen);
    let unwritten = outputs::write(program, flags, report);
    show(program, &reviewed, &stamp, &page)?;
    if answers.iter().any(claims::is_missed_by_guess) {
        say(program, MISSED_BY_GUESS);
    }
    if !program.json() {
        for (answer, claim) in reviewed.failing(&flags.known) {
            let command = claims::acceptance(answer, claim).command(flags.baseline.as_deref());
            println!("{}", harmless(&format!("Accept with: {command}")));
        }
    }
    let is_open =
        |answer: &Answer| answer.claims.iter().any(|one| answer.binding_verdict(one) == ClaimVerdict::Open);
    let exit = match reviewed.trouble {
        _ if interrupt::has_come() => Exit::Interrupted,
        Some(exit) => exit,
        None if reviewed.fails(&flags.known) => Exit::Violation,
        None if answers.iter().any(|answer| answer.made < answer.runs) => Exit::NothingRan,
        None if flags.strict && (reviewed.is_cut_short() || answers.iter().any(is_open)) => Exit::Undecided,
        None => Exit::Success,
    };
    Ok(outputs::despite(exit, unwritten))
}

/// The campaign of a review, whose time begins now.
fn campaign(program: &Program, arguments: &ReviewArgs) -> Result<Campaign> {
    Ok(arguments.campaign.begin(program, interrupt::flag("the same command continues from here")?))
}

/// The arguments with which a survey reads the system.
fn as_survey(arguments: &ReviewArgs, inputs: &Inputs) -> SurviveArgs {
    SurviveArgs {
        system: arguments.file.display().to_string(),
        campaign: CampaignArgs::with_jobs(arguments.campaign.jobs),
        set: inputs.settings.clone(),
        stand_ins: if inputs.wants_stand_ins { StandIns::Always } else { StandIns::WithoutEntrances },
        compose: arguments.compose.clone(),
        ..SurviveArgs::default()
    }
}

fn trouble(runs: &Runs) -> Option<Exit> {
    if runs.any_bug() { Some(Exit::Bug) } else { runs.any_error().then_some(Exit::NothingRan) }
}

fn folder(program: &Program) -> PathBuf {
    program.common.store.join(FOLDER)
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

fn of_file(program: &Program, arguments: &ReviewArgs) -> Result<Result<Reviewed, Exit>> {
    ensure!(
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
    let (fleet, inputs, surveyed) =
        (&fleet::of_file(&review), &Inputs::default(), &surveyed::Surveyed::default());
    let exposed = exposures::Exposed { fleet, inputs, surveyed, cases: &[], measured: &[], blackouts: &[] };
    // The file's own bad changes stand for bad releases too.
    let is_replaced = |one: &Exposure| {
        review.events.iter().any(|event| event.cause == one.frequency.cause().or(Some(SharedCause::Config)))
    };
    let guesses = Vec::from_iter(exposures::all(exposed).into_iter().filter(|one| !is_replaced(one)));
    let software = review.expose(guesses);
    let campaign = campaign(program, arguments)?;
    let simulation = Simulation {
        program,
        arguments,
        campaign: &campaign,
        software: &software,
        ledger: &folder(program).join(LEDGER),
        is_file: true,
        has_seeds,
        complete: &|answer| {
            rows::complete(answer, exposed, &[]);
            match campaign.end() {
                None => Ok(stalls::add(answer, &review, &program.stack)?),
                Some(_) => Ok(()),
            }
        },
    };
    Ok(simulation.of(&review)?.map(|reviewed| Reviewed {
        sources: [reviewed.sources, vec![source]].concat(),
        command: format!("{} review {}", program.call(), quoted(&origin)),
        ..reviewed
    }))
}

/// How the events of a review file or a cluster are simulated.
struct Simulation<'a> {
    program: &'a Program,
    arguments: &'a ReviewArgs,
    campaign: &'a Campaign,
    software: &'a Software,
    ledger: &'a Path,
    /// The events of a file may be of any kind, so runs first show which of them make a node fail.
    is_file: bool,
    /// Whether the file states its seeds, which keep the very runs of earlier releases.
    has_seeds: bool,
    /// Adds to the answer what only its kind of review has.
    complete: &'a dyn Fn(&mut Answer) -> Result<()>,
}

impl Simulation<'_> {
    /// Makes the runs of `review`. With `--fail-fast`, those of its claims come first, and only they if one is missed.
    fn of(&self, review: &Review) -> Result<Result<Reviewed, Exit>> {
        let flags = &self.arguments.campaign;
        let bare = Review { mitigations: Vec::new(), floor_seeds: None, set_seeds: None, ..review.clone() };
        if flags.fail_fast
            && flags.shard.is_none()
            && bare != *review
            && let Ok(reviewed) = self.whole(&bare)?
            && reviewed.fails(&flags.known)
        {
            return Ok(Ok(Reviewed { has_skipped: true, ..reviewed }));
        }
        self.whole(review)
    }

    fn whole(&self, review: &Review) -> Result<Result<Reviewed, Exit>> {
        let Self { program, arguments, campaign, .. } = *self;
        let (shard, is_fixed) = (arguments.campaign.shard, self.has_seeds || arguments.seeds.is_some());
        ensure!(
            is_fixed || shard.is_none(),
            "`--shard` needs `--seeds`: without it, each round of runs depends on all results so far"
        );
        let (batch, progress) = batch(program, campaign, &review.run, Some(self.ledger));
        let failing =
            if self.is_file { Failing::measure(review, &batch, &progress)? } else { Failing::default() };
        let study = Study::with(review, program.stack.as_ref(), failing)?.with_software(self.software);
        let mut study = if self.has_seeds { study } else { study.sharing_runs() };
        let runs = match is_fixed {
            true => batch
                .run(&Vec::from_iter(shards::share(shard.unwrap_or_default(), study.plans())), &progress)?,
            false => study.run_in_rounds(&batch, &progress)?,
        };
        drop(progress);
        if let Some(shard) = shard {
            return shards::end(program, &arguments.campaign, shard, trouble(&runs)).map(Err);
        }
        let mut answer = study.answer(&runs)?;
        keep_plans(&mut answer, &study, &folder(program))?;
        (self.complete)(&mut answer)?;
        Ok(Ok(Reviewed {
            answers: vec![answer],
            // Its topology may be in another file.
            sources: Vec::from_iter(study.plans().first().map(|plan| plan_file::write(plan).into_bytes())),
            trouble: trouble(&runs),
            has_skipped: campaign.end().is_some(),
            ..Reviewed::default()
        }))
    }
}

/// What makes runs for `campaign` and keeps them in `ledger`, and what shows their progress.
fn batch<'a>(
    program: &'a Program,
    campaign: &'a Campaign,
    run: &'a Run,
    ledger: Option<&'a Path>,
) -> (Batch<'a>, Shown<'a>) {
    let (stack, budget) = (&program.stack, program.budget());
    let progress = Progress::new(program.common.quiet).within(campaign.time_left());
    (
        Batch { stack, run, budget, jobs: campaign.jobs, ledger, stop: &campaign.stop },
        Shown(progress, campaign),
    )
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

/// Shows the progress until it is dropped, and tells when the time is up.
struct Shown<'a>(Progress, &'a Campaign);

impl Drop for Shown<'_> {
    fn drop(&mut self) {
        self.0.finish();
    }
}

impl Watcher for Shown<'_> {
    fn begin(&self, runs: u64, done: u64) {
        self.0.begin(runs, done, None);
    }

    fn ended(&self) {
        self.0.ended();
    }

    fn is_late(&self) -> bool {
        self.1.time_left().is_some_and(|left| left.is_zero())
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
            let first = words::first_screen(&reviewed.answers, &program.call()).join("\n");
            println!("{first}\n\n{}", Vec::from_iter(texts).join("\n\n"));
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
        add_released_names(&mut line["software"], answer);
        println!("{line}");
    }
    Ok(())
}

/// Adds the names under which the JSON of releases has the total with guessed causes, which is now the only one.
fn add_released_names(software: &mut serde_json::Value, answer: &Answer) {
    let has_guesses = !answer.software.verdicts_without_guesses.is_empty();
    let claims = answer.claims.iter().filter(|claim| has_guesses && claim.measure == Measure::Downtime);
    let verdicts = BTreeMap::from_iter(claims.clone().map(|claim| (&claim.name, claim.correlated.verdict)));
    let total =
        json!({"down-hours": answer.down_hours, "verdicts": verdicts, "tornado": answer.curves.tornado});
    software["with-guesses"] = json!(has_guesses.then_some(total));
    software["claims-with-guesses"] =
        json!(BTreeMap::from_iter(claims.map(|claim| (&claim.name, &claim.correlated.figure))));
    let savings =
        answer.software.replica.iter().map(|[_, simulated]| simulated).chain(&answer.software.safeguards);
    software["headline-savings"] =
        json!(BTreeMap::from_iter(savings.map(|one| (&one.name, one.hours.value().unwrap_or(0.0)))));
}
