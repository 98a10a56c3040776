//! A rehearsal's answers and findings, as a survey has them.

use super::{LAW, Rehearsal, Sources, words};
use crate::answer::{Answer, Broken, Outcome};
use crate::story::{Story, Weight};
use catalogue::Kind;
use invariants::effects::Damage;
use judge::change::{self, Change, Finding};

/// `finding`, with the clues that another of `all` has for it. If a request or job ends a program, only its finding has the error.
fn explained(finding: &Finding, all: &[Finding], change: &Change) -> Finding {
    let is_silent_end = finding.harm == change::Harm::NoStart && finding.clues.error.is_none();
    let has_its_error = |Finding { clues, .. }: &&Finding| {
        clues.error.is_some()
            && clues.role.as_ref().is_some_and(|role| change.name_of(role) == finding.subject)
    };
    let source = all.iter().rfind(has_its_error).filter(|_| is_silent_end).unwrap_or(finding);
    Finding { clues: source.clues.clone(), ..finding.clone() }
}

impl Rehearsal {
    /// Its answers, as a survey has them.
    pub fn answers(&self, change: &Change, sources: &Sources<'_>) -> Vec<Answer> {
        let answer = |change::Answer { question, findings, unjudged, .. }: &change::Answer| {
            let broken = Vec::from_iter(findings.iter().map(|finding| Broken {
                cause: format!("{LAW}:{}", finding.cause()),
                ..self.broken(&explained(finding, findings, change), &question.text, change, sources)
            }));
            let answer = Answer {
                id: question.id.clone(),
                question: question.text.clone(),
                outcome: if broken.is_empty() { Outcome::Survived } else { Outcome::Failed },
                causes: broken.iter().map(|broken| broken.headline.clone()).collect(),
                broken,
                run: self.runs.get(&question.id).cloned(),
                since: question.kind().and_then(Kind::added_in),
                is_aimed: true,
                back_ns: Some(0),
                is_back_in_time: true,
                ..Answer::default()
            };
            answer.with_unseen(Vec::from_iter(unjudged.clone()))
        };
        self.answers.iter().map(answer).collect()
    }

    pub(super) fn broken(
        &self,
        finding: &Finding,
        question: &str,
        change: &Change,
        sources: &Sources<'_>,
    ) -> Broken {
        let differences = finding.graded(change);
        let severity = differences[0].severity;
        let (headline, mut steps) =
            (words::headline(finding), sources.steps(finding, change, &self.migration));
        steps.iter_mut().take(1).for_each(|step| step.weight = Weight::Cause);
        let mut evidence = finding.wrong.clone();
        evidence.extend((!finding.stage.is_reached).then(|| words::unreached(finding).to_owned()));
        evidence.extend(
            finding
                .fails(change)
                .then(|| format!("if that is intended, add to the rules file: {}", finding.accepting())),
        );
        let first = self
            .answers
            .iter()
            .find(|answer| answer.findings.iter().any(|one| one.cause() == finding.cause()));
        let story = Story {
            headline: headline.clone(),
            question: question.to_owned(),
            wrong: finding.wrong.clone(),
            fix: words::safe_way(
                finding,
                change,
                first.and_then(|answer| answer.question.kind()),
                steps.first().filter(|step| step.actor == "change"),
            )
            .to_owned(),
            steps,
            told: finding.wrong.len(),
            ..Story::default()
        };
        Broken {
            law: LAW.to_owned(),
            cause: format!("{LAW}:{}", finding.cause()),
            headline,
            evidence,
            story: Some(story.into()),
            is_outage: !matches!(
                differences[0].damage,
                Damage::Lost | Damage::HalfDone | Damage::DoneTwice | Damage::OtherValues
            ),
            differences,
            since: finding.stage.since,
            ..Broken::graded(severity)
        }
    }
}
