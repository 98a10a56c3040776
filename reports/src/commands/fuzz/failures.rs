//! The failures of a batch: their causes, commands and pages.

use crate::baseline::Acceptance;
use crate::forms::analysis;
use crate::forms::batch::{self, Failure};
use crate::interrupt;
use crate::page::{EVENTS_MOST, Page};
use crate::program::Program;
use crate::run::analyses;
use crate::run::analysis::{Subject, Topic};
use crate::run::happened::Happened;
use crate::run::past::PastRun;
use crate::run::reproduce::{self, Started};
use crate::run::story::words;
use crate::run::told;
use crate::run::words::brief;
use scenarios::store::StoredRun;
use scenarios::{describe, fuzz, replay, usual};
use sim::plan::Plan;
use std::path::Path;

/// Maximum number of faults or settings in a failure's cause.
const CAUSES_MOST: usize = 2;

/// A failure with its command, and the place of its page.
pub(super) fn failure(program: &Program, one: &fuzz::Failure, started: &Started, with_page: bool) -> Failure {
    let plan = one.plan.as_deref().filter(|plan| Path::new(plan).is_file());
    let run = plan.and_then(|plan| {
        replay::find(plan, &program.store(), program.stack.as_ref()).ok().filter(|found| found.run.is_some())
    });
    let file = started.files.get(&one.first.scenario).cloned();
    if let (Some(file), Some((stored, _))) = (&file, run.as_ref().and_then(|run| run.run.as_ref())) {
        reproduce::keep_origin(file, stored);
    }
    // Only the stored run has the evidence.
    let stored = run.as_ref().and_then(|run| run.run.as_ref());
    let story = stored.zip(one.broken.first()).and_then(|((_, summary), (root, _))| {
        let broken = summary.violations.iter().find(|broken| broken.fingerprint == root.fingerprint)?;
        Some(crate::run::messages::story(broken).to_vec())
    });
    let others =
        one.broken.iter().skip(1).filter(|(other, _)| other.invariant == invariants::messages::LAW.name);
    let root = plan.zip(one.broken.first()).filter(|_| with_page);
    let [sentences, others_say] =
        root.and_then(|(plan, (root, _))| leads(program, plan, &root.fingerprint)).unwrap_or_default();
    let trouble = one.trouble.clone().unwrap_or_default();
    let acceptance = acceptance(one);
    Failure {
        target: batch::target(&one.first),
        laws: one.laws().map(str::to_owned).collect(),
        is_known: started.baseline.has(&acceptance),
        acceptance,
        message: one.broken.first().map_or(trouble, |(root, _)| root.message.clone()),
        story: story.unwrap_or_default(),
        others: others.map(|(other, _)| other.message.clone()).collect(),
        cause: match &one.first.strike {
            Some(strike) => strike.faults.clone(),
            None => run.as_ref().map(|run| cause(program, &run.plan, plan)).unwrap_or_default(),
        },
        told: sentences.len(),
        leads: [sentences, others_say].concat(),
        is_error: one.is_error,
        first: one.first.clone(),
        runs: one.runs,
        outage: None,
        seeds: one.seeds.iter().copied().collect(),
        reproduce: started.command(&program.call(), &one.first, plan),
        page: run
            .and_then(|run| run.run)
            .filter(|_| with_page)
            .map(|(run, _)| run.page_path().display().to_string()),
    }
}

pub(super) fn acceptance(one: &fuzz::Failure) -> Acceptance {
    batch::acceptance(&one.first, one.broken.iter().map(|(broken, _)| broken))
}

/// The faults of a plan and its changed settings, if there are few.
fn cause(program: &Program, plan: &Plan, stored: Option<&str>) -> Vec<String> {
    let mut cause = match plan.faults.len() {
        ..=CAUSES_MOST => timed(program, plan, stored).unwrap_or_else(|| describe::faults(plan)),
        faults => vec![format!("{faults} faults")],
    };
    let changed = usual::changed(plan, program.stack.as_ref());
    let changed = changed.iter().map(|changed| format!("{}={}", changed.name, changed.value));
    let changed: Vec<String> = changed.take(CAUSES_MOST).collect();
    if !changed.is_empty() {
        cause.push(format!("with {}", changed.join(" ")));
    }
    cause.iter().map(|cause| brief(cause)).collect()
}

/// The faults with their real times, if some wait for a trigger, and the `stored` run is short.
fn timed(program: &Program, plan: &Plan, stored: Option<&str>) -> Option<Vec<String>> {
    let stored = stored.filter(|_| plan.faults.iter().any(|fault| fault.after.is_some()))?;
    let run = PastRun::find(stored, &program.store(), program.stack.as_ref()).ok()?;
    (run.capsule.events <= EVENTS_MOST).then_some(())?;
    let named = plan.faults.iter().zip(Happened::of(run.events()).all_faults(plan));
    Some(named.map(|(fault, words)| format!("{}  {words}", fault.name)).collect())
}

/// The story of the violation `root`, and what the other analyses say of its cause, if the `stored` run is short.
fn leads(program: &Program, stored: &str, root: &str) -> Option<[Vec<String>; 2]> {
    let run = PastRun::find(stored, &program.store(), program.stack.as_ref()).ok()?;
    (run.capsule.events <= EVENTS_MOST).then_some(())?;
    let happened = Happened::of(run.events());
    let mut subject = Subject { wants_details: false, ..Subject::of(&run, &happened) };
    subject.broken.sort_by_key(|broken| broken.fingerprint != root);
    let all = analyses::of(&subject);
    let story = subject.story().into_iter().flat_map(|story| words::sentences(story, &run.plan));
    let others = all.iter().filter(|one| one.topic == Topic::Cause && one.id != told::ID);
    Some([story.collect(), others.filter_map(analysis::lead).collect()])
}

/// Writes the pages of `failures`. If there `is_time`, and no signal has come, each run is repeated for the calls of its requests.
pub(super) fn write_pages(program: &Program, failures: &[Failure], is_time: bool) {
    for path in failures.iter().filter_map(|failure| failure.page.as_deref()) {
        if let Err(error) = write_page(program, &Path::new(path).with_file_name(""), is_time) {
            eprintln!("warning: `{path}` cannot be written: {error:#}");
        }
    }
}

/// The same for the run in `folder`.
pub(super) fn write_page(program: &Program, folder: &Path, is_time: bool) -> anyhow::Result<()> {
    let stack = program.stack.as_ref();
    let run = PastRun::find(&folder.to_string_lossy(), &program.store(), stack)?;
    let page = Page::of(&run, stack, &program.call());
    let page =
        if is_time && !interrupt::has_come() { page.with_passage(program.stack.clone()) } else { page };
    Ok(std::fs::write(StoredRun { folder: folder.to_owned() }.page_path(), page.html())?)
}
