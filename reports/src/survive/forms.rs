//! A survey for other programs: JSON lines and JUnit.

use super::{Survey, words};
use crate::junit::{Case, CaseResult, Problem, Suite};
use invariants::release::Release;
use serde_json::{Value, json};
use survive::answer::{Answer, Outcome};
use survive::cluster::stand_ins;
use survive::story::Story;

/// The JSON line of an answer.
pub(crate) fn line(answer: &Answer) -> Value {
    let mut line = json!(answer);
    line["v"] = json!(1);
    line["type"] = json!("answer");
    line["release"] = json!(Release::CURRENT);
    line["severity"] = json!(answer.severity());
    line
}

/// The JSON lines of the findings, the worst first.
pub(crate) fn findings(survey: &Survey<'_>) -> Vec<Value> {
    let lines = (1..).zip(survey.findings()).map(|(rank, finding): (usize, _)| {
        let questions: Vec<&str> = finding.answers.iter().map(|answer| answer.id.as_str()).collect();
        let setup = finding.broken.and_then(|broken| broken.setup.as_deref());
        json!({"v": 1, "type": "finding", "rank": rank, "id": finding.cause.key(), "class": finding.class,
            "headline": finding.headline, "extent": finding.extent, "questions": questions, "evidence": finding.evidence,
            "safeguards": finding.safeguards, "command": survey.command(finding.answers[0]),
            "story": finding.story, "location": finding.story.as_ref().and_then(Story::location), "check": survey.check(&finding),
            "has-stand-ins": finding.answers.iter().all(|answer| answer.has_stand_ins),
            "severity": finding.severity, "reason": finding.reason(),
            "differences": finding.broken.map_or(&[][..], |broken| &broken.differences),
            "state": setup.map(|setup| &setup.state), "requests": setup.map(|setup| &setup.requests),
            "schedule": setup.map(|setup| &setup.schedule),
            "fails": finding.severity <= survey.fail_on, "is-new": survey.is_failed_by(&finding),
            "accept-with": survey.accepting(&finding)})
    });
    lines.collect()
}

/// The findings, all answers, and the end, one a line.
pub(crate) fn json_lines(survey: &Survey<'_>) -> String {
    let lines = findings(survey).into_iter().chain(survey.answers.iter().map(line)).chain([end(survey)]);
    lines.map(|line| format!("{line}\n")).collect()
}

pub(crate) fn end(survey: &Survey<'_>) -> Value {
    let count = |is: fn(Outcome) -> bool| survey.answers.iter().filter(|answer| is(answer.outcome)).count();
    let warnings = &survey.start.warnings;
    json!({"v": 1, "type": "survive-finished", "system": survey.plan.scenario, "questions": survey.questions,
        "answers": survey.answers.len(), "survived": count(|outcome| outcome == Outcome::Survived),
        "failed": count(|outcome| outcome == Outcome::Failed), "not-tested": count(Outcome::is_untested),
        "findings": survey.findings().len(), "warnings": warnings, "seconds": survey.seconds,
        "not-judged": survey.not_judged(), "is-complete": !survey.is_weak(), "change": survey.rollout.map(|own| json!({"summary": own.summary.bare_answers(), "scope": own.summary.scope, "order": own.summary.order, "reach": own.summary.reach, "worse": own.summary.worse, "outline": own.outline, "stages": own.stages, "differences": own.differences})),
        "stand-ins": stand_ins::all(survey.plan), "books": survey.start.books, "routes": survey.routes(),
        "costs": survey.start.costs.profile.as_ref().map(|(profile, _)| profile),
        "notes": ([survey.changes(), warnings.clone(), survey.traffic(), survey.caveats()].concat())})
}

/// A case for each question.
pub(super) fn junit(survey: &Survey<'_>) -> Suite {
    let replaced = Vec::from_iter(stand_ins::all(survey.plan)).join(", ");
    let case = |answer: &Answer| Case {
        class: survey.plan.scenario.clone(),
        name: answer.question.clone(),
        seconds: 0.0,
        result: result(survey, answer),
        output: if replaced.is_empty() { String::new() } else { format!("stand-ins replace {replaced}") },
    };
    let left = survey.questions.saturating_sub(survey.answers.len());
    let unfinished = (left > 0).then(|| Case {
        name: "the survey is finished".to_owned(),
        result: CaseResult::Skipped(format!(
            "not judged: {left} of {} questions have no answer",
            survey.questions
        )),
        ..case(&Answer::default())
    });
    let lost = survey.lost.iter().copied().map(crate::lost::case);
    Suite::of(&survey.plan.scenario, survey.answers.iter().map(case).chain(unfinished).chain(lost))
}

fn result(survey: &Survey<'_>, answer: &Answer) -> CaseResult {
    if let Some(limit) = answer.limit {
        return CaseResult::Error(Problem::new("limit", limit.to_string()));
    }
    match answer.outcome {
        Outcome::Survived => CaseResult::Passed,
        Outcome::NoEffect | Outcome::NotTested | Outcome::Undecided | Outcome::NotJudged => {
            CaseResult::Skipped(format!("{}: {}", answer.brief(), survey.remarks(answer).join("; ")))
        }
        Outcome::Failed if !survey.is_severe(answer) => {
            let severity = answer.severity().map_or("", |severity| severity.word());
            let unseen = String::from_iter(answer.unseen.iter().map(|why| format!("; not judged: {why}")));
            CaseResult::Skipped(format!("{severity}, doesn't fail: {}{unseen}", answer.causes.join("; ")))
        }
        Outcome::Failed if !survey.fails(answer) => {
            CaseResult::Skipped(format!("as in the baseline: {}", answer.brief()))
        }
        Outcome::Failed => {
            let saw = format!("users saw: {}", words::saw(answer));
            let tried = answer.safeguards.iter().map(words::tried).collect();
            let text =
                [vec![saw], answer.causes.clone(), tried, vec![survey.command(answer)]].concat().join("\n");
            CaseResult::Failure(Problem { kind: "not-survived".to_owned(), message: answer.brief(), text })
        }
    }
}
