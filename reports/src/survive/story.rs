//! The story of a finding as plain text, and the sentences that its other forms share.

use super::{Survey, words};
use invariants::outcomes::Reason;
use sim::text::{counted, harmless};
use survive::answer::Answer;
use survive::finding::Finding;
use survive::story::{Kind, Step, Story, Weight};

/// The most further questions that a story names.
const NAMED_MOST: usize = 2;
/// A location follows a text of up to this many letters on its line.
const TEXT_WIDTH: usize = 64;

/// What follows the steps: each label with its sentences.
pub(super) fn conclusions(story: &Story) -> Vec<(&'static str, Vec<String>)> {
    let stale =
        story.steps.iter().filter(|step| step.is_stale).map(|step| format!("{}'s {}", step.actor, step.text));
    let all = [
        ("Stale", stale.collect()),
        ("Wrong now", story.wrong.clone()),
        ("Expected", story.expected.clone()),
        ("Before", story.before.clone()),
        ("Change", story.change.clone()),
        ("Remove", story.remove.clone()),
        ("P^N", story.odds.clone()),
        ("Usual fix", Vec::from_iter(Some(story.fix.clone()).filter(|fix| !fix.is_empty()))),
        ("No lines", Vec::from_iter(story.no_lines.clone())),
    ];
    all.into_iter().filter(|(_, sentences)| !sentences.is_empty()).collect()
}

/// Those, with what only the survey knows.
pub(super) fn all_conclusions(finding: &Finding<'_>, story: &Story) -> Vec<(&'static str, Vec<String>)> {
    let damage = |answer: &Answer| Some(answer.broken.first()?.differences.first()?.damage);
    let mut others = finding.answers[1..].to_vec();
    // One changed line may do several kinds of harm.
    others.sort_by_key(|answer| !story.before.is_empty() && damage(answer) == damage(finding.answers[0]));
    let question = |answer: &&Answer| {
        match answer.broken.iter().find_map(|broken| broken.story.as_ref()) {
            // It may be another bug.
            Some(own) if own.is_race && own.wrong.first() != story.wrong.first() => {
                format!("{} ({})", own.question, own.wrong.first().map_or("", String::as_str))
            }
            own => own.map_or(&answer.question, |own| &own.question).clone(),
        }
    };
    let mut also = Vec::from_iter(others.iter().take(NAMED_MOST).map(question));
    also.extend(
        (others.len() > NAMED_MOST)
            .then(|| format!("and in {}", counted(others.len() - NAMED_MOST, "more question"))),
    );
    let notes = finding.evidence.iter().skip(story.told).cloned().collect();
    let why = |reason: Reason| format!("{}, since {}", finding.severity.word(), reason.words());
    let mut all = conclusions(story);
    all.extend(
        [
            (
                "Severity",
                Vec::from_iter(
                    finding.reason().filter(|reason| reason.severity() == finding.severity).map(why),
                ),
            ),
            ("Tried", finding.safeguards.iter().map(words::tried).collect()),
            ("Also when", also),
            ("Note", notes),
        ]
        .into_iter()
        .filter(|(_, sentences)| !sentences.is_empty()),
    );
    all
}

/// Such as `3 other calls`.
pub(super) fn skipped(step: &Step) -> Option<String> {
    (step.skipped > 0).then(|| counted(step.skipped, "other call"))
}

/// The steps as aligned lines. An arrow marks the cause.
fn steps(story: &Story, quotes_code: bool) -> Vec<String> {
    let width = |text: &String| text.chars().count();
    let actors = story.steps.iter().map(|step| width(&step.actor)).max().unwrap_or(0);
    let located = story.steps.iter().filter(|step| step.location.is_some()).map(|step| width(&step.text));
    let texts = located.filter(|width| *width <= TEXT_WIDTH).max().unwrap_or(0);
    let mut lines = Vec::new();
    for step in &story.steps {
        let below = |text: String| format!("  {:actors$}      {text}", "");
        let mark = if step.weight == Weight::Cause { '>' } else { ' ' };
        let line = format!("{mark} {:actors$}  ", step.actor);
        match &step.location {
            Some(location) if width(&step.text) <= TEXT_WIDTH => {
                lines.push(format!("{line}{:texts$}  {location}", step.text))
            }
            location => {
                lines.push(line + &step.text);
                lines.extend(location.iter().map(|location| below(format!("at {location}"))));
            }
        }
        let quoted = step.location.iter().filter(|location| quotes_code && !location.code.is_empty());
        lines.extend(quoted.map(|location| below(format!("{} | {}", location.line, location.code))));
        lines.extend(step.via.iter().map(|location| below(format!("via {location}"))));
    }
    lines
}

/// All of a finding below its headline, but its commands.
pub(super) fn text(finding: &Finding<'_>, story: &Story) -> Vec<String> {
    let mut lines = Vec::from_iter(story.location().map(|location| format!("at {location}")));
    // The steps tell a fault themselves.
    if story.steps.iter().all(|step| step.kind != Kind::Fault) {
        lines.extend(story.summary.iter().cloned());
    }
    // An experiment's steps are statements already.
    lines.extend(steps(story, finding.broken.is_some_and(|broken| broken.law == survive::change::LAW)));
    for (label, sentences) in all_conclusions(finding, story) {
        let labels = [format!("{label}:")].into_iter().chain(std::iter::repeat(String::new()));
        lines.extend(labels.zip(sentences).map(|(label, sentence)| format!("{label:10} {sentence}")));
    }
    lines.iter().map(|line| harmless(&line.replace(['\n', '\r'], " "))).collect()
}

/// That, and its commands.
pub(super) fn lines(survey: &Survey<'_>, finding: &Finding<'_>, story: &Story) -> Vec<String> {
    let page = survey.page_command(finding).map(|command| format!("Its page:  {command}"));
    let commands = [format!("Check fix: {}", survey.check(finding))].into_iter().chain(page);
    let patch =
        words::patch(finding).into_iter().flat_map(str::lines).map(|line| harmless(&format!("    {line}")));
    text(finding, story)
        .into_iter()
        .chain(patch)
        .chain(commands.map(|line| harmless(&line.replace(['\n', '\r'], " "))))
        .collect()
}
