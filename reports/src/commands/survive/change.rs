//! `hogwash survive --from`: rehearses the change from an old version of the system.

mod blame;
mod books;
pub(super) mod members;
pub(super) mod reach;
pub(super) mod stages;
mod versions;
mod worse;

use super::{Files, Opened, SurviveArgs, about, call, despite, judge, open, say, show};
use crate::exit::Exit;
use crate::program::Program;
use crate::survive::{Rollout, Survey, UNMATCHED};
use ::judge::change::{AcceptLines, Change, Condition};
use anyhow::{Result, anyhow};
use catalogue::{Kind, Selector};
use import::change::Comparison;
use scenarios::fuzz::Shard;
use sim::text::harmless;
use std::time::Instant;
use survive::answer::Answer;
use survive::change::Sources;
use survive::journal::Journal;
use survive::rollout::Whole;
use survive::shards::{About, Part};
use survive::start::Start;
use survive::system::System;
use versions::{Versions, read};

/// What differs, and the steps of the rollout.
pub(super) fn outline(Comparison { differences, unapplied, inert, steps, .. }: &Comparison) -> Vec<String> {
    let changed = differences.iter().map(|line| format!("changed: {line}"));
    let unapplied = unapplied.iter().map(|line| format!("not applied: {line}"));
    let steps = (1..).zip(steps).map(|(number, step): (usize, _)| format!("step {number}: {step}"));
    let inert = inert.iter().map(|line| format!("no effect: {line}"));
    changed.chain(inert).chain(unapplied).chain(steps).map(|line| harmless(&line)).collect()
}

/// The same, with what git says and what would apply more of the change.
fn whole_outline(versions: &Versions, arguments: &SurviveArgs, from: &str) -> Vec<String> {
    let Versions { comparison, diff, flags, .. } = versions;
    let mut lines = outline(comparison);
    let unchanged = if versions.has_other_files() { "no service changes" } else { "nothing differs" };
    lines.extend((lines.is_empty() && arguments.list).then(|| format!("{unchanged} from {from}")));
    lines.extend(diff.iter().cloned());
    lines.extend(
        flags.iter().filter(|_| !comparison.unapplied.is_empty()).map(|flags| format!("next: add `{flags}`")),
    );
    lines
}

fn say_unusable(program: &Program, why: &str, flags: Option<&str>) {
    eprintln!("error: the old version doesn't work, even without the change\n  {}", harmless(why));
    match flags {
        Some(flags) => eprintln!("{}", program.advice(flags)),
        None => eprintln!(
            "next: correct that, or name another version in `--from`. `record` shows whether its first start works"
        ),
    }
}

pub(super) fn rehearse(
    program: &Program,
    arguments: &SurviveArgs,
    from: &str,
    before: Option<Vec<Answer>>,
) -> Result<Exit> {
    let versions = read(program, arguments, from)?;
    let begun = Instant::now();
    let (outline, has_other_files) = (whole_outline(&versions, arguments, from), versions.has_other_files());
    let Versions { origin, new, comparison, checkout, flags, scope, is_adoption, .. } = versions;
    let change = &comparison.change;
    if arguments.list {
        super::say_notes(program, &new.notes);
        return Ok(list(outline, change));
    }
    outline.iter().for_each(|line| say(program, line));
    Files::of(arguments).make_folders()?;
    let Some(mut opened) = open(program, arguments, new)? else { return Ok(Exit::NothingRan) };
    let mut notes = opened.notes();
    let mut reach = None;
    let confine =
        || reach::confine(program, arguments, &opened.system, (&origin.plans, &comparison), &mut reach);
    let stages::Asked { staged, journal, left } =
        stages::ask(program, arguments, &opened.system, &comparison, confine)?;
    let unapplied = comparison.unapplied.clone();
    let accept_lines = AcceptLines::of(&comparison.plan, change).about_changes();
    let from = from.to_owned();
    let mut whole =
        Whole { from, outline, unapplied, scope, has_other_files, accept_lines, staged, ..Whole::default() };
    (whole.is_adoption, whole.reach) = (is_adoption, reach);
    let rehearsal = whole.rehearsal();
    let logs = |run| format!("all that the programs say: {} events {run} --kind note", call(program));
    notes.extend(rehearsal.run.clone().map(logs));
    if let Some(why) = &rehearsal.unusable {
        super::say_notes(program, &notes);
        say_unusable(program, why, flags.as_deref());
        return Ok(Exit::NothingRan);
    }
    let old_folder = checkout.as_ref().map(|own| &*own.folder);
    let sources = Sources { plan: &comparison.plan, added: &comparison.lines, checkout: old_folder };
    let journals =
        worse::add(program, arguments, &opened, (&origin.plans, &comparison), &sources, &mut whole);
    whole.books = books::of_unused(program, arguments, &mut opened, &whole)?;
    let system = &opened.system;
    let mut answers = rehearsal.answers(change, &sources);
    if blame::is_due(arguments, system, &whole) {
        let blamed = blame::add(program, &opened, (&origin, &comparison), &mut answers);
        notes.extend(blamed.err().map(|error| format!("no setting is blamed: {error}")));
    }
    answers.extend(whole.further.clone());
    let (shard, mut rollout) = (arguments.campaign.shard, Rollout::of(&whole));
    // Only `merge` has the stages of all shards.
    rollout.complaint.retain(|_| shard.is_none_or(|shard| shard.numbers().1 == 1));
    let mut start = Start::default();
    start.warnings.clone_from(&rehearsal.warnings);
    let about = about(program, arguments, &opened.described.plan, (before, &answers), begun);
    let about = About { notes, file: opened.described.file.clone(), ..about };
    let survey = Survey::of(&opened.described.plan, &start, &answers, answers.len(), &about, call(program))
        .with(&rollout);
    let mut unwritten = show(program, &Files::of(arguments), &survey);
    unwritten.extend(shard.and_then(|shard| keep(shard, system, &whole, (&start, &answers, &about)).err()));
    let is_left =
        left.inspect(|left| say(program, left)).is_some() || system.is_late() || system.is_stopped();
    if !is_left || system.campaign.has_failed_fast() {
        journals.iter().chain(&journal).for_each(Journal::close);
    }
    Ok(despite(
        exit(arguments, &opened, &survey, &whole, &answers),
        unmatched(&whole).into_iter().chain(unwritten),
    ))
}

fn list(mut outline: Vec<String>, change: &Change) -> Exit {
    let certain = change.objections.iter().filter(|one| one.condition == Condition::Always);
    outline.extend(certain.map(|one| harmless(&format!("objection: {}: {}", one.subject, one.why))));
    println!("{}", outline.join("\n"));
    Exit::Success
}

/// Stores what `merge` needs of this `shard`.
fn keep(
    shard: Shard,
    system: &System<'_>,
    whole: &Whole,
    (start, answers, about): (&Start, &[Answer], &About),
) -> Result<()> {
    let mut part = Part::new(shard, &[], system.plan.clone(), start.clone(), answers.to_vec(), about.clone());
    part.change = Some(whole.clone());
    part.keep(&system.store)
}

/// An error for each `--only` that has chosen no question.
fn unmatched(whole: &Whole) -> Vec<anyhow::Error> {
    let rehearsal = whole.rehearsal();
    let unmatched = whole.staged.change.only.iter().filter(|words| {
        !rehearsal.has_asked(&Selector::one(words))
            && !worse::has_asked(whole, words)
            && rehearsal.unfinished.is_none()
            // The stages of a rollout that fails are never listed.
            && !rehearsal.has(Kind::Rest)
    });
    unmatched.map(|words| anyhow!("`--only {words}` {UNMATCHED}")).collect()
}

fn exit(
    arguments: &SurviveArgs,
    opened: &Opened<'_>,
    survey: &Survey<'_>,
    whole: &Whole,
    answers: &[Answer],
) -> Exit {
    let is_done = whole.staged.is_done(arguments.campaign.shard.unwrap_or_default());
    // Without a smoke test, the first answer stays valid when a time limit ends the rehearsal.
    let is_cut_short = !is_done
        && (arguments.campaign.time_limit.is_none() || !whole.staged.upgrade.has_started)
        || opened.system.campaign.has_failed_fast();
    match judge(survey, false, arguments.campaign.strict && (arguments.campaign.shard.is_none() || !is_done))
    {
        // The time limit stops runs too, and leaves the verdict.
        _ if opened.system.campaign.is_interrupted() => Exit::Interrupted,
        Exit::Success | Exit::Undecided
            if !whole.staged.change.has_effect() && !whole.unapplied.is_empty() =>
        {
            Exit::NothingRan
        }
        Exit::Success if is_cut_short => Exit::NothingRan,
        Exit::Success if !arguments.check.is_empty() && answers.iter().any(Answer::has_failed) => {
            Exit::Violation
        }
        Exit::Success if arguments.campaign.strict && whole.is_behind() => Exit::Undecided,
        Exit::Success
            if arguments.campaign.strict
                && whole
                    .worse
                    .as_ref()
                    .is_some_and(|tally| tally.is_cut_short || !tally.doubts.is_empty()) =>
        {
            Exit::Undecided
        }
        exit => exit,
    }
}
