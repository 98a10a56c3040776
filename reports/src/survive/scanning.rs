//! The report of a survey for CI: its findings with their lines of code.

use super::{Survey, forms, markdown, never_works, reach, story, words};
use crate::finding::{self, Note, Place, Report, Rule, in_repository, incomplete};
use sim::history::Digest;
use sim::text::counted;
use std::collections::BTreeMap;
use std::path::Path;
use survive::answer::Outcome;
use survive::cause::Cause;
use survive::finding::Finding;
use survive::story::{Location, Step, Story};

const HELP: &str =
    "After a fix, run the command that follows \"Check fix\": it exits with 0 once the cause is gone.";

/// `None` unless it is in the repository.
fn place(Location { file, is_on_host, line, function, code }: &Location) -> Option<Place> {
    let file = in_repository(Path::new(file)).filter(|_| *is_on_host)?;
    Some(Place { file, line: Some(*line), function: function.clone(), code: code.clone() })
}

fn rule(finding: &Finding<'_>) -> String {
    finding
        .cause
        .key()
        .split(':')
        .take(if matches!(finding.cause, Cause::Law { .. }) { 2 } else { 1 })
        .collect::<Vec<_>>()
        .join("/")
}

/// What all findings of its rule have in common.
fn meaning(cause: &Cause) -> &'static str {
    match cause {
        Cause::Law { .. } => {
            "The system breaks an invariant, such as that each acknowledged request takes effect exactly once."
        }
        Cause::Lost { .. } => "Writes that were confirmed to users are gone after a fault.",
        Cause::CrashLoop { .. } => "A process exits each time that it is started.",
        Cause::StaleAddress { .. } => "A service keeps using an address that DNS no longer gives.",
        Cause::Stuck { .. } => "All programs run again after a fault, but requests still fail.",
        Cause::Overload { .. } => "An overload sustains itself, at a load that the system otherwise serves.",
        Cause::Outage { .. } => "Users aren't served while a redundant or optional part is down.",
        Cause::Cluster { .. } => "The Kubernetes manifests let one event take a workload down.",
        Cause::LongOutage => "An outage lasts longer than its target allows.",
        Cause::NoRestart { .. } => "A process exits, and nothing starts it again.",
        Cause::NotDurable { .. } => "A store loses writes that it has confirmed.",
        Cause::OneDisk { .. } => "Data is kept on one disk only.",
    }
}

/// Whether a rollout fails, and no limit has ended its rehearsal. The stages behind a failure can't be judged, so it lacks nothing.
fn is_decided_rollout(survey: &Survey<'_>) -> bool {
    survey.rollout.is_some()
        && survey.answers.iter().any(|answer| survey.fails(answer))
        && survey.answers.iter().all(|answer| answer.id != catalogue::Kind::Unfinished.id(&[]))
}

/// Why the survey may lack findings.
fn incompleteness(survey: &Survey<'_>) -> Option<String> {
    let decided = survey.answers.iter().filter(|answer| answer.outcome != Outcome::Undecided).count();
    let why = if let Some(shard) = survey.lost.first() {
        format!("shard {shard} has left no answer")
    } else if survey.lacks_application() {
        "stand-ins ran in place of the application".to_owned()
    } else if never_works(survey.answers) {
        "the system fails even without faults".to_owned()
    } else if let Some(warning) = survey.start.unmatched.first() {
        warning.clone()
    } else if is_decided_rollout(survey) {
        return None;
    } else if let Some(why) = survey.answers.iter().find_map(|answer| answer.unseen.first()) {
        format!("{} not judged ({why})", counted(survey.not_judged(), "question"))
    } else if survey.is_weak() || decided == 0 {
        format!("it decided {decided} of {}", counted(survey.questions, "question"))
    } else {
        return None;
    };
    Some(incomplete("survey", &why))
}

/// All of `finding` below its headline.
fn details(survey: &Survey<'_>, finding: &Finding<'_>) -> Vec<String> {
    finding.story.as_ref().map_or_else(
        || {
            let tried = finding.safeguards.iter().map(words::tried);
            let check = format!("Check fix: {}", survey.check(finding));
            [words::when(finding)]
                .into_iter()
                .chain(finding.evidence.clone())
                .chain(tried)
                .chain([check])
                .collect()
        },
        |told| story::lines(survey, finding, told),
    )
}

/// A note for each function of the repository with changed lines that haven't run.
fn unreached(survey: &Survey<'_>) -> Vec<Note> {
    let mut counts = BTreeMap::<String, usize>::new();
    let note = |(line, text): (Location, String)| {
        let (place, rule) = (place(&line)?, Rule { id: reach::RULE.0.to_owned(), meaning: reach::RULE.1 });
        let name = format!("{} {} {}", rule.id, place.file, place.function);
        let count = counts.entry(name.clone()).and_modify(|count| *count += 1).or_default();
        Some(Note {
            rule,
            place,
            text,
            fingerprint: Digest::of(format!("{name} {count}").as_bytes()).to_string(),
        })
    };
    survey.reach().into_iter().flat_map(reach::annotations).filter_map(note).collect()
}

pub(crate) fn report(survey: &Survey<'_>) -> Report {
    let subject = &survey.plan.scenario;
    let file = survey.file.and_then(in_repository).unwrap_or_else(|| subject.clone());
    let step = |step: &Step| {
        Some((place(step.location.as_ref().or(step.via.first())?)?, format!("{}: {}", step.actor, step.text)))
    };
    let of = |finding: &Finding<'_>| {
        let story = finding.story.as_ref();
        finding::Finding {
            subject: subject.clone(),
            rule: Rule { id: rule(finding), meaning: meaning(&finding.cause) },
            key: finding.cause.key(),
            headline: words::headline(finding),
            gist: story.map(|story| format!("{}. Usual fix: {}", story.wrong.join("; "), story.fix)),
            severity: finding.severity,
            evidence: details(survey, finding),
            run: survey.command(finding.answers[0]),
            place: story.and_then(Story::location).and_then(place).unwrap_or_else(|| Place::of(file.clone())),
            steps: story.iter().flat_map(|story| &story.steps).filter_map(step).collect(),
            fails: survey.is_failed_by(finding),
        }
    };
    Report {
        title: "hogwash survive".to_owned(),
        findings: survey.findings().iter().map(of).collect(),
        subject: subject.clone(),
        file,
        notes: unreached(survey),
        incompleteness: incompleteness(survey),
        caveats: survey.caveats(),
        help: HELP,
        suites: vec![forms::junit(survey)],
        markdown: markdown::markdown(survey),
        adoption: forms::json_lines(survey),
    }
}
