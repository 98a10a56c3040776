//! `hogwash survive`: asks a system what it survives, and prints its findings.
#![expect(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    reason = "people wait in real time, and get files"
)]

mod answers;
mod change;
mod choice;
mod costs;
mod described;
mod experiments;
mod files;
mod fixes;
pub(super) mod for_fuzz;
pub(crate) mod init;
mod list;
mod opened;
mod pushes;
pub(crate) mod record;
mod repeat;
pub(super) mod shards;

pub(super) use choice::NoQuestion;
pub(super) use opened::Opened;
pub(super) use repeat::again;

pub(super) use change::members::{begin_with, is_for as has_members};

use super::outputs::{self, despite};
use crate::cli::{CampaignArgs, ComposeArgs};
use crate::exit::Exit;
use crate::program::Program;
use crate::survive::{Survey, forms, kept, scanning, text};
use crate::terminal::coloured;
use anyhow::{Context, Result, anyhow, ensure};
use choice::{check_words, chosen, named, unmatched};
use clap::Args;
use described::{Described, described};
use experiments::Which;
use files::Files;
use invariants::outcomes::Severity;
use opened::{of_start, open};
use render::terminal::Paint;
use repeat::call;
use scenarios::sandbox::Cut;
use sim::plan::Plan;
use sim::text::{counted, quoted};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Instant;
use survive::answer::{Answer, Outcome};
use survive::journal::Journal;
use survive::question::Question;
use survive::questions;
use survive::shards::{About, Part, share};
use survive::start::Start;
use survive::system::System;

/// `survive`.
#[derive(Clone, Debug, Default, Args)]
pub struct SurviveArgs {
    /// A compose file, Kubernetes manifests (`-`: standard input), their folder, or a scenario, whose faults are left out
    #[arg(default_value = ".")]
    pub system: String,
    /// Rehearse the change from this version of the system: a git revision such as `origin/main`, a folder or a file
    #[arg(long, value_name = "OLD", conflicts_with_all = ["costs", "data_loss", "back_after", "errors_for"])]
    pub from: Option<String>,
    /// With `--from`: start the database from this dump, whose texts stay out of all reports
    #[arg(long, value_name = "FILE", requires = "from")]
    pub dump: Option<PathBuf>,
    /// Ask only the question with this ID, such as `crash:db`, a family such as `races`, or those with these words, such as `"loses power"`
    #[arg(long, value_name = "WORDS")]
    pub only: Vec<String>,
    /// Check the fix of a finding, by its ID or as it prints this flag: ask about its cause, at the steps that the code has now
    #[arg(long, value_name = "CAUSE", conflicts_with = "adopt")]
    pub check: Vec<String>,
    /// Don't make the second run that finds the lines of code of the findings
    #[arg(long)]
    pub no_lines: bool,
    /// Also ask the questions that seldom show what others don't
    #[arg(long)]
    pub all: bool,
    /// The mildest severity that fails the survey: high, medium or low [default: medium]
    #[arg(long, value_name = "SEVERITY", value_parser = crate::survive::severity)]
    pub fail_on: Option<Severity>,
    /// List the questions, and ask none; with `-v`, also their IDs
    #[arg(long, conflicts_with = "adopt")]
    pub list: bool,
    /// How many confirmed writes may be lost (recovery point) [default: the scenario's, or 0]
    #[arg(long, value_name = "WRITES")]
    pub data_loss: Option<usize>,
    /// How long after a fault users may be without the service (recovery time) [default: the scenario's, or 60s]
    #[arg(long, value_name = "DURATION", value_parser = crate::cli::duration)]
    pub back_after: Option<u64>,
    /// How long any outage may last [default: an outage counts only if a cache or replica fails]
    #[arg(long, value_name = "DURATION", value_parser = crate::cli::duration)]
    pub errors_for: Option<u64>,
    /// Write the findings and answers as JSON lines
    #[arg(long, value_name = "FILE")]
    pub json: Option<PathBuf>,
    /// Write a table for a pull request
    #[arg(long, value_name = "FILE")]
    pub markdown: Option<PathBuf>,
    /// Write an HTML page
    #[arg(long, value_name = "FILE")]
    pub html: Option<PathBuf>,
    /// Judge by the rules in this file; if it doesn't exist, write what is learned there
    #[arg(long, value_name = "FILE")]
    pub rules: Option<PathBuf>,
    /// Charge the CPU time in this profile, which is measured if it doesn't exist; `none`: computing is free [default: measured]
    #[arg(long, value_name = "FILE")]
    pub costs: Option<String>,
    /// When workloads of manifests get stand-ins.
    #[arg(skip)]
    pub stand_ins: import::StandIns,
    /// Whether the change of a cluster or a pipeline is rehearsed.
    #[arg(skip)]
    pub rolls_members: bool,
    /// Whether a cluster or a pipeline keeps its own load, as in `fuzz`.
    #[arg(skip)]
    pub follows_members: bool,
    /// Whether an outage only warns if a service with one replica can't avoid it.
    #[arg(skip)]
    pub spares_one_replica: bool,
    /// The seed of all randomness
    #[arg(long, default_value_t = 0)]
    pub seed: u64,
    /// Change a setting of the system
    #[arg(long, value_name = "KEY=VALUE", value_parser = crate::cli::setting)]
    pub set: Vec<(String, String)>,
    /// Take nothing from earlier calls, and don't continue an interrupted survey
    #[arg(long)]
    pub fresh: bool,
    /// The flags of all searches.
    #[command(flatten)]
    pub campaign: CampaignArgs,
    /// Flags for compose files.
    #[command(flatten)]
    pub compose: ComposeArgs,
    /// The system's `hogwash.toml`, once that is found.
    #[arg(skip)]
    pub file: Option<import::ProjectFile>,
    /// From then on, the system and its flags as the command line has them.
    #[arg(skip)]
    pub typed: Option<(String, ComposeArgs)>,
}

pub(super) fn say(program: &Program, text: &str) {
    if !program.common.quiet {
        eprintln!("{text}");
    }
}

/// Says the notes that no table will show.
fn say_notes(program: &Program, notes: &[String]) {
    notes.iter().for_each(|note| say(program, &format!("note: {note}")));
}

pub(crate) fn survive(program: &Program, arguments: &SurviveArgs) -> Result<Exit> {
    let story = import::Story::at(Path::new(&arguments.system)).map(|(story, _)| story);
    story.iter().for_each(|story| say(program, &story.why()));
    let of_findings =
        if arguments.from.is_none() { kept::checks(&program.common.store) } else { BTreeMap::new() };
    let names = |name: &String| of_findings.get(name).cloned().unwrap_or_else(|| vec![name.clone()]);
    let check = Vec::from_iter(arguments.check.iter().flat_map(names));
    let given = [arguments.only.clone(), check.clone()].concat();
    let only =
        story.filter(|_| given.is_empty() && !arguments.all).map(|story| vec![story.question.to_owned()]);
    let arguments = &SurviveArgs { only: only.unwrap_or(given), check, ..arguments.found(program)? };
    let before = files::before(&arguments.campaign)?;
    if let Some(from) = &arguments.from {
        ensure!(
            before.is_none() || !arguments.campaign.fail_fast,
            "a baseline is compared only with a whole rehearsal: leave out `--fail-fast`"
        );
        if change::members::is_for(program, arguments) {
            return change::members::rehearse(program, arguments, from, before);
        }
        return change::rehearse(program, arguments, from, before);
    }
    let described = described(program, arguments)?;
    let plan = &described.plan;
    check_words(plan, &arguments.only)?;
    if arguments.list {
        return list::list(program, arguments, described);
    }
    crate::run::software::check_release(program, plan)?;
    Files::of(arguments).make_folders()?;
    run(program, arguments, described, before.as_deref())
}

/// Reads the system of `arguments` for another command, which may `reword` its notes. `None` if its application can't run.
pub(super) fn opened<'a>(
    program: &'a Program,
    arguments: &SurviveArgs,
    reword: fn(&str) -> String,
) -> Result<Option<(Opened<'a>, Journal)>> {
    let mut described = described(program, arguments)?;
    described.notes.iter_mut().for_each(|note| *note = reword(note));
    let journal = answers::journal(program, arguments, &described.plan, "");
    Ok(open(program, arguments, described)?.map(|opened| (opened, journal)))
}

/// The questions of a call, and what it has got.
struct Whole {
    start: Start,
    /// Those of all shards, and of this one.
    all: Vec<Question>,
    asked: Vec<Question>,
    /// The number of further ones that `--all` asks.
    rare: usize,
    got: answers::Asked,
    journals: Vec<Journal>,
}

/// Makes the experiments with recorded requests, if there are any, and then asks the other questions.
fn ask_all(
    program: &Program,
    arguments: &SurviveArgs,
    opened: &mut Opened<'_>,
    journal: Journal,
    before: Option<&[Answer]>,
) -> Result<Result<Whole, Exit>> {
    if opened.system.may_record() {
        say(program, "recording the requests without faults …");
    }
    let tell = |name: &str, effects: &str| say(program, &format!("{name}: {effects}"));
    let study = match experiments::may_suffice(arguments, &opened.system.plan) {
        true => opened.system.list_experiments(&tell),
        false => opened.system.study(&tell),
    };
    let study = study.map_err(of_start).inspect_err(|_| say_notes(program, &opened.notes()))?;
    let mut leading = None;
    if let Some(study) = &study {
        let has_pushes = opened.rehearse_pushes(program, arguments)?;
        let is_load_first = has_pushes || arguments.only.is_empty() && opened.system.needs_load_first();
        if is_load_first && !has_pushes {
            leading = experiments::ask(program, arguments, opened, study, before, Which::Leading)?;
        }
        let has_error = leading.as_ref().is_some_and(|first| first.got.error.is_some());
        if is_load_first
            && !(leading.is_some() && (has_error || opened.is_stopped() || opened.system.is_late()))
            && let Ok(Ok(start)) = opened.start(program, &journal)
            && !opened.is_stopped()
        {
            return ask_rest(program, arguments, &opened.system, (start, leading), journal, before).map(Ok);
        }
    }
    let rest = Which::After(leading.as_ref().map_or(&[][..], |first| &first.got.answers));
    let first =
        study.map(|study| experiments::ask(program, arguments, opened, &study, before, rest)).transpose()?;
    let is_over = opened.is_stopped() || opened.system.is_late();
    if let Some(mut first) = first.flatten() {
        let is_left = !first.is_all && (is_over || first.got.error.is_some());
        let started = (!first.is_all && !is_left).then(|| opened.start(program, &journal));
        let obstacle = match started.filter(|_| !opened.is_stopped()) {
            Some(Ok(Ok(start))) => {
                return ask_rest(program, arguments, &opened.system, (start, Some(first)), journal, before)
                    .map(Ok);
            }
            Some(Ok(Err(failure))) => failure.reasons.first().cloned(),
            Some(Err(error)) => {
                let of_load =
                    |cut| anyhow::Error::new::<Cut>(cut).context("a run with a steady load didn't end");
                first.got.error = Some(error.downcast().map_or_else(|other| other, of_load));
                None
            }
            None => None,
        };
        let left = (!first.is_all).then(|| questions::guessed(&opened.system.plan));
        return Ok(
            Ok(first.alone(chosen(left.unwrap_or_default(), Vec::new(), arguments, before), obstacle)),
        );
    }
    let start = match (!opened.is_stopped()).then(|| opened.start(program, &journal)).transpose()? {
        Some(Ok(start)) if !opened.is_stopped() => start,
        Some(Err(failure)) => return Ok(Err(opened.not_served(program, &failure))),
        _ => return Ok(Err(opened.stopped())),
    };
    ask_rest(program, arguments, &opened.system, (start, None), journal, before).map(Ok)
}

/// Asks a system that has started all that the `first` part of the survey hasn't.
fn ask_rest(
    program: &Program,
    arguments: &SurviveArgs,
    system: &System<'_>,
    (start, first): (Start, Option<experiments::First>),
    journal: Journal,
    before: Option<&[Answer]>,
) -> Result<Whole> {
    let is_new =
        |warning: &&String| first.as_ref().is_none_or(|first| !first.start.warnings.contains(warning));
    write_rules(arguments, &start)?;
    let all = questions::questions(&system.plan, &system.idle, &start);
    let known = all.len();
    let mut all = chosen(all, questions::possible(&system.plan, Some(&start)), arguments, before);
    first.iter().for_each(|first| first.keep_in(&mut all));
    ensure!(!all.is_empty() || arguments.only.is_empty(), NoQuestion);
    let asked = share(&all, arguments.campaign.shard.unwrap_or_default());
    start.warnings.iter().filter(is_new).for_each(|warning| say(program, &format!("warning: {warning}")));
    say(program, &format!("asking {} …", counted(asked.len(), "question")));
    let journal =
        answers::resumed(program, arguments, &start, journal.with_programs(system.studied.programs()));
    let (earlier, first) = first.map(|first| (first.got.answers, first.journal)).unzip();
    let got =
        answers::ask(program, arguments, system, &asked, &start, &journal, &earlier.unwrap_or_default())?;
    let journals = first.into_iter().chain([journal]).collect();
    Ok(Whole { rare: known.saturating_sub(all.len()), start, all, asked, got, journals })
}

fn run(
    program: &Program,
    arguments: &SurviveArgs,
    described: Described,
    before: Option<&[Answer]>,
) -> Result<Exit> {
    let begun = Instant::now();
    let journal = answers::journal(program, arguments, &described.plan, "");
    let Some(mut opened) = open(program, arguments, described)? else { return Ok(Exit::NothingRan) };
    let Whole { mut start, all, asked, rare, got, journals } =
        match ask_all(program, arguments, &mut opened, journal, before)? {
            Ok(whole) => whole,
            Err(exit) => return Ok(exit),
        };
    let (notes, Opened { system, described, rehearsed }) = (opened.notes(), opened);
    let unmatched = unmatched(arguments, &all, &system.plan, Some(&start));
    start.warnings.extend(unmatched.iter().cloned());
    start.unmatched.clone_from(&unmatched);
    let mut answers = Vec::from_iter(start.answer().into_iter().chain(got.answers.clone()));
    let patches =
        answers.iter_mut().flat_map(|answer| &mut answer.safeguards).flat_map(|tried| &mut tried.patch);
    for patch in patches {
        *patch = import::as_values(Path::new(&arguments.system), &arguments.compose.files, patch)
            .unwrap_or(patch.clone());
    }
    fixes::locate(program, arguments, &system, described.file.as_deref(), &mut answers);
    rehearsed.amend(program, arguments, &system, &described, &asked, &mut answers)?;
    if arguments.spares_one_replica {
        let roles = survive::roles::all(&system.plan);
        answers.iter_mut().for_each(|answer| answer.spare_one_replica(&roles));
    }
    let questions = usize::from(start.answer().is_some()) + asked.len();
    let before = before.map(|before| survive::released::translated(before, &all));
    let about = About {
        notes,
        rare: if arguments.only.is_empty() { rare } else { 0 },
        file: described.file,
        ..about(program, arguments, &system.plan, (before, &answers), begun)
    };
    let survey = Survey::of(&system.plan, &start, &answers, questions, &about, call(program));
    // A full disk takes nothing from what is printed.
    let mut unwritten = show(program, &Files::of(arguments), &survey);
    if let Some(path) = arguments.campaign.adopt.as_ref().filter(|_| unwritten.is_empty()) {
        let path = path.display().to_string();
        say(
            program,
            &format!(
                "commit {path}; this fails only for new findings: {} --baseline {}",
                about.again,
                quoted(&path)
            ),
        );
    }
    if let Some(shard) = arguments.campaign.shard {
        let part = Part::new(shard, &all, system.plan.clone(), start.clone(), answers.clone(), about.clone());
        unwritten.extend(part.keep(&system.store).err());
    }
    if let Some(why) = system.unstored.get().or(got.unkept.as_ref()) {
        unwritten.push(anyhow!("not all runs and answers are stored: {why}"));
    }
    if got.left(&system, arguments, &asked).inspect(|left| say(program, left)).is_none()
        || system.campaign.has_failed_fast()
    {
        journals.iter().for_each(Journal::close);
    }
    if survey.is_weak() && system.campaign.is_interrupted() {
        return Ok(Exit::Interrupted);
    }
    // Other shards may have tested something.
    let exit = judge(&survey, arguments.campaign.shard.is_none(), arguments.campaign.strict);
    // Among all answers, the one that has stopped it may belong to a known finding.
    let is_cut = exit == Exit::Success && system.campaign.has_failed_fast() && answers.len() < questions;
    let exit = fixes::checked(if is_cut { Exit::NothingRan } else { exit }, arguments, &asked, &answers);
    let unmatched = unmatched.iter().map(|why| anyhow!("{why}: correct it, or remove it"));
    Ok(despite(exit, unmatched.chain(got.error).chain(unwritten)))
}

/// What `arguments` decide of the report on `plan`. With `--adopt`, its `answers` take the place of those `before`.
fn about(
    program: &Program,
    arguments: &SurviveArgs,
    plan: &Plan,
    (before, answers): (Option<Vec<Answer>>, &[Answer]),
    begun: Instant,
) -> About {
    let known = &arguments.campaign.known;
    About {
        before: before.or_else(|| known.is_adopted.then(|| answers.to_vec())),
        accepted: known.names(&plan.scenario).cloned().collect(),
        baseline: known.file.clone(),
        fail_on: arguments.fail_on,
        seconds: begun.elapsed().as_secs(),
        again: again(program, "survive", arguments),
        ..About::default()
    }
}

fn write_rules(arguments: &SurviveArgs, start: &Start) -> Result<()> {
    let Some(path) = arguments.rules.as_ref().filter(|path| !path.exists()) else { return Ok(()) };
    let rules = start
        .rules
        .as_ref()
        .context("`--rules` needs an OpenAPI description or a HAR file, and an operation with an effect")?;
    // The next call would judge by half a file.
    let written = std::fs::write(path, rules).inspect_err(|_| drop(std::fs::remove_file(path)));
    written.with_context(|| format!("`{}` can't be written", path.display()))
}

/// Prints a survey, and returns the errors of its files.
fn show(program: &Program, files: &Files<'_>, survey: &Survey<'_>) -> Vec<anyhow::Error> {
    if program.json() {
        forms::findings(survey).into_iter().chain([forms::end(survey)]).for_each(|line| println!("{line}"));
    } else {
        print!(
            "{}",
            text::text(
                survey,
                Paint(coloured(program.common.color, &std::io::stdout())),
                program.common.verbose > 0
            )
        );
    }
    let mut unwritten = files.write(survey);
    unwritten.extend(outputs::write(program, files.flags, scanning::report(survey)));
    match kept::write(&program.common.store, survey) {
        Ok(path) => path.iter().for_each(|path| say(program, &format!("Page: {}", path.display()))),
        Err(error) => eprintln!("warning: the results folder can't keep the findings: {error}"),
    }
    unwritten
}

fn judge(survey: &Survey<'_>, is_whole: bool, is_strict: bool) -> Exit {
    let books = &survey.start.books;
    survey
        .changes()
        .iter()
        .chain(&books.complaint())
        .for_each(|line| eprintln!("{}", sim::text::harmless(line)));
    let Start { refusals, effects, .. } = survey.start;
    if !refusals.is_empty() || effects.is_empty() && books.close().is_none() && survey.only_visits_pages() {
        eprintln!("error: {}", survive::start::NO_WORK);
        refusals.last().inspect(|last| eprintln!("  {last}"));
    }
    if survey.answers.iter().any(|answer| survey.fails(answer)) {
        Exit::Violation
    } else if !refusals.is_empty() {
        Exit::NothingRan
    } else if !survey.lost.is_empty() {
        survey.lost.iter().for_each(|shard| eprintln!("error: {}", crate::lost::words(*shard)));
        Exit::NothingRan
    } else if let Some(limit) = survey.answers.iter().find_map(|answer| answer.limit) {
        eprintln!("error: not all questions have an answer: {limit}");
        Exit::NothingRan
    } else if let Some(answer) = survey.unconfirmed() {
        eprintln!("error: a failure isn't confirmed yet: {}", answer.question);
        Exit::NothingRan
    } else if !survey.complaint().is_empty() {
        survey.complaint().iter().for_each(|line| eprintln!("{line}"));
        Exit::NothingRan
    } else if is_whole && survey.lacks_application() {
        eprintln!("error: the application is not judged: that takes its images");
        Exit::NothingRan
    } else if is_whole
        && survey
            .answers
            .iter()
            .all(|answer| answer.outcome.is_untested() || answer.outcome == Outcome::Undecided)
    {
        eprintln!("error: no question is judged");
        Exit::NothingRan
    } else if is_strict && survey.fails_strictly() {
        Exit::Undecided.with(books)
    } else {
        Exit::Success.with(books)
    }
}
