//! The story of a finding: what was asked, what happened in order, what is wrong, and the usual fix.

mod expected;
pub(crate) mod fixes;
pub(crate) mod lasting;
mod released;
mod steps;

pub(crate) use steps::{USERS, ids, requests_digest};

use invariants::effects::Damage;
use invariants::outcomes::{Circumstance, Comparison, Delivery, Disturbance, Verdict};
pub use judge::timeline::Kind;
use judge::timeline::Timelines;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::fmt;

/// The file of a stored run with the stories of its findings, as the survey has told them.
pub const FILE: &str = "story.json";

/// A line of code.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", default)]
pub struct Location {
    /// On the host, from the folder of the survey if it is within that. Otherwise on its node.
    pub file: String,
    /// Whether `file` is on the host.
    pub is_on_host: bool,
    /// Counts from 1.
    pub line: usize,
    /// Empty if it has no name.
    pub function: String,
    /// The start of the line's text.
    pub code: String,
}

impl fmt::Display for Location {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let within = if self.function.is_empty() { "" } else { " in " };
        write!(formatter, "{}:{}{within}{}", self.file, self.line, self.function)
    }
}

/// How much a step has to do with the bug.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Weight {
    /// Things go wrong here.
    Cause,
    /// The cause builds on it, or it does the damage.
    Partner,
    /// It helps to follow the story.
    #[default]
    Context,
}

/// One line of a story.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", default)]
pub struct Step {
    /// Names a call in any run that makes the same calls.
    pub id: String,
    /// What it is.
    pub kind: Kind,
    /// `A` or `B` if two requests overlap. Otherwise `user`, `users`, `fault`, `system`, or the role that calls.
    pub actor: String,
    /// The role that is called.
    pub to: String,
    /// What happens, with its values.
    pub text: String,
    /// How much it has to do with the bug.
    pub weight: Weight,
    /// Whether it is a read whose value the other actor changes before this one writes.
    pub is_stale: bool,
    /// The number of calls before it that are left out.
    pub skipped: usize,
    /// Where the application's own code makes the call.
    pub location: Option<Location>,
    /// Where libraries other than its ORM and driver pass it on, the outermost first.
    pub via: Vec<Location>,
}

/// See [the module](self).
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", default)]
pub struct Story {
    /// What goes wrong, in one sentence.
    pub headline: String,
    /// The question that shows it.
    pub question: String,
    /// What was done to the requests.
    pub summary: Vec<String>,
    /// Whether requests overlap.
    pub is_race: bool,
    /// Whether its fault comes under a steady load, and at no particular call.
    pub is_under_load: bool,
    /// What happened, in order.
    pub steps: Vec<Step>,
    /// What happens in one serial order without faults.
    pub reference: Vec<Step>,
    /// What is wrong now.
    pub wrong: Vec<String>,
    /// What it would be otherwise.
    pub expected: Vec<String>,
    /// What the old version does, if a change has brought it in.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub before: Vec<String>,
    /// The lines or settings of that change.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub change: Vec<String>,
    /// The rows, messages and files that hold its poison.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub remove: Vec<String>,
    /// What P^N says of the replicas that fail, and what happened to them.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub odds: Vec<String>,
    /// The log of the program that fails, until its line is found.
    #[serde(skip)]
    pub clues: Option<judge::change::Clues>,
    /// When its poison was sent, and its last event. The run has tried other poison before and after that.
    #[serde(skip)]
    pub(crate) poisoned_ns: Option<[u64; 2]>,
    /// The usual fix.
    pub fix: String,
    /// Why it lacks lines, if they were looked for.
    pub no_lines: Option<String>,
    /// The number of the first lines of evidence that it tells.
    pub told: usize,
    /// A digest of the calls that its users wait for.
    pub calls: String,
}

/// What a finding is about, and its headline. A failure that any operation would have is about its role.
pub(crate) fn headline<'a>(comparison: &'a Comparison, verdict: &Verdict) -> (&'a String, String) {
    let Comparison { operation, disturbance, trial, .. } = comparison;
    let what = if let Disturbance::Circumstance { what, .. } = disturbance { Some(what) } else { None };
    let (subject, mut headline) = match (verdict.damage, what) {
        _ if matches!(disturbance, Disturbance::Aftermath { .. }) => {
            (operation, lasting::headline(comparison, &[]))
        }
        (_, Some(Circumstance::Lag(replica))) => {
            let gist = if verdict.gist.is_empty() { &verdict.evidence[0] } else { &verdict.gist };
            (operation, format!("{operation} goes wrong while {replica} lags: {gist}"))
        }
        (Damage::Fails, Some(Circumstance::Restart(role))) => {
            (role, format!("the first request after a restart of {role} fails, though {role} is back"))
        }
        (Damage::Fails, Some(Circumstance::Stop(role))) => (
            role,
            format!("each deployment drops requests: {role} doesn't finish them after its stop signal"),
        ),
        (Damage::Fails, Some(Circumstance::Burst)) => {
            (operation, format!("{operation} hangs or fails if many requests come at once"))
        }
        (Damage::Fails, Some(Circumstance::Text)) => {
            (operation, format!("{operation} fails for unusual text"))
        }
        (Damage::Fails, None) if *disturbance == Disturbance::Race => {
            (operation, format!("{operation} can fail if requests overlap"))
        }
        (Damage::Race, Some(Circumstance::Callback(delivery))) if !verdict.gist.is_empty() => {
            let when = match delivery {
                Delivery::Early => "early",
                Delivery::OutOfOrder => "out of order",
                Delivery::Late | Delivery::Again { .. } => "late",
            };
            (operation, format!("a callback comes {when}, with {operation}: {}", verdict.gist))
        }
        (Damage::Race, _) => {
            let rivals = match trial.observed.answers.len() {
                _ if comparison.context.operations.len() > 1 => operation.clone(),
                ..=2 => format!("two requests to {operation}"),
                count => format!("{count} requests to {operation}"),
            };
            let gist = if verdict.gist.is_empty() {
                "they get answers that no serial order gives"
            } else {
                &verdict.gist
            };
            (operation, format!("race between {rivals}: {gist}"))
        }
        (damage, _) => {
            let carrier = fixes::crashed_carrier(comparison).map(|role| format!(", if {role} crashes"));
            (operation, damage.sentence(operation) + &carrier.unwrap_or_default())
        }
    };
    headline[..1].make_ascii_uppercase();
    (subject, headline)
}

/// What is wrong now, in sentences.
fn wrong(comparison: &Comparison, verdict: &Verdict) -> Vec<String> {
    let answers = verdict.reference.map(|index| &comparison.trial.references[index].repeats[0].answers[..]);
    let is_against_nothing = matches!(answers, Some([None])) && verdict.differences[0].part.is_some();
    let remark = is_against_nothing.then(|| "that is compared with the state before the request".to_owned());
    verdict.evidence.iter().cloned().chain(remark).collect()
}

impl Story {
    /// The story of a [comparison](sim::history::Fact::Compare) that answers `question`, if it fails.
    pub fn of_json(json: &str, question: &str) -> Option<Self> {
        let comparison = released::completed(serde_json::from_str(json).ok()?);
        let verdict = comparison.verdict().filter(Verdict::is_finding)?;
        Some(Self::of(&comparison, &verdict, &serde_json::from_str(json).ok()?, question))
    }

    fn of(comparison: &Comparison, verdict: &Verdict, timelines: &Timelines, question: &str) -> Self {
        if let Some(trail) = &timelines.trail {
            return lasting::story(comparison, verdict, trail, question).with_calls(&timelines.timeline);
        }
        let parts = expected::wrong_parts(verdict);
        let teller =
            steps::Teller::new(comparison, &parts, matches!(verdict.damage, Damage::Lost | Damage::HalfDone));
        let events = [&timelines.timeline[..], &timelines.serial_timeline].concat();
        let named = |line: &str| steps::with_meanings(line, events.iter());
        let (steps, reference) = teller.both(timelines);
        // The steps have the requests and their answers.
        let is_race = comparison.disturbance == Disturbance::Race;
        let summary = match &comparison.story[..] {
            [_, what, _] if is_race && !steps.is_empty() => std::slice::from_ref(what),
            _ if steps.first().is_some_and(|step| step.actor == steps::USERS) => &[],
            all => all,
        };
        Self {
            headline: headline(comparison, verdict).1,
            question: named(question),
            summary: summary.iter().map(|line| named(line)).collect(),
            is_race: steps::has_overlap(comparison),
            steps,
            reference,
            wrong: wrong(comparison, verdict),
            expected: expected::sentences(comparison, &parts, &verdict.differences),
            fix: fixes::usual(comparison, verdict.damage, &parts, &timelines.timeline).to_owned(),
            told: comparison.story.len() + verdict.evidence.len(),
            calls: requests_digest(&timelines.timeline),
            ..Self::default()
        }
    }

    /// Whether it has a step that a line of code can be found for.
    pub fn has_calls(&self) -> bool {
        self.steps.iter().any(|step| step.kind == Kind::Call)
    }

    /// The cause and its partners, the cause first.
    pub fn key_steps(&self) -> Vec<&Step> {
        let mut steps = Vec::from_iter(self.steps.iter().rev().filter(|step| step.weight < Weight::Context));
        steps.sort_by_key(|step| step.weight);
        steps
    }

    /// The key of its cause, if that is a step of a job.
    pub(crate) fn taking(&self) -> Option<&str> {
        let cause = self.steps.iter().find(|step| step.weight == Weight::Cause)?;
        cause.id.strip_prefix(&cause.actor)?.split(':').nth(1)
    }

    /// The line to look at first: in the application's own code, if any of its key steps comes from there.
    pub fn location(&self) -> Option<&Location> {
        let steps = self.key_steps();
        let own = steps.iter().find_map(|step| step.location.as_ref());
        own.or_else(|| steps.iter().find_map(|step| step.via.first()))
    }

    /// Whether both go wrong at the same lines, in a way that has the same fix.
    pub(crate) fn has_cause_of(&self, other: &Self) -> bool {
        // One line may be a helper's, which makes the calls of many.
        let has_same_call = || self.key_steps()[0].id == other.key_steps()[0].id;
        let lines = self.lines().filter(|lines| Some(lines) == other.lines().as_ref());
        self.fix == other.fix && lines.is_some_and(|lines| lines.len() > 1 || has_same_call())
    }

    /// The innermost line of each key step; none unless all have one.
    fn lines(&self) -> Option<BTreeSet<&Location>> {
        let lines = self.key_steps().into_iter().map(|step| step.via.last().or(step.location.as_ref()));
        lines.collect::<Option<BTreeSet<_>>>().filter(|lines| !lines.is_empty())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::answer::{Answer, Broken, Outcome};

    #[test]
    fn findings_with_the_same_lines_and_fix_are_one() {
        let failed = |(operation, fix, lines): (&str, &str, &[usize])| {
            let step = |line: &usize| Step {
                id: operation.to_owned(),
                weight: Weight::Partner,
                location: Some(Location { line: *line, ..Location::default() }),
                ..Step::default()
            };
            let story =
                Story { steps: lines.iter().map(step).collect(), fix: fix.to_owned(), ..Story::default() };
            let broken =
                Broken { cause: operation.to_owned(), story: Some(story.into()), ..Broken::default() };
            Answer {
                question: operation.to_owned(),
                outcome: Outcome::Failed,
                broken: vec![broken],
                ..Answer::default()
            }
        };
        let all: [(_, _, &[_]); 6] = [
            ("a", "lock", &[1, 2]),
            ("b", "lock", &[1, 3]),
            ("c", "lock", &[2, 1]),
            ("d", "key", &[1, 2]),
            ("e", "lock", &[9]),
            ("f", "lock", &[9]),
        ];
        let answers = all.map(failed);
        let questions = |finding: &crate::finding::Finding<'_>| {
            String::from_iter(finding.answers.iter().map(|answer| answer.question.as_str()))
        };
        assert_eq!(
            Vec::from_iter(crate::finding::findings(&answers).iter().map(questions)),
            ["ac", "b", "d", "e", "f"]
        );
    }
}
