//! The answers of experiments with recorded requests.

use crate::answer::{Answer, Broken, Outcome, late_words};
use crate::change::stages;
use crate::logs::short;
use crate::question::{Kind, Question};
use crate::rounds::{self, Round};
use crate::seen::Watching;
use crate::story::Story;
use invariants::effects::Damage;
use invariants::outcomes::{Comparison, Disturbance, Severity, Verdict};
use judge::Reply;
use judge::change::News;
use judge::timeline::{Late, Timelines};
use sim::history::Fact;

fn unasked(question: &Question) -> Answer {
    Answer { outcome: Outcome::Undecided, is_aimed: true, ..Answer::untested(question) }
}

/// The answer to `question`, if `fact` has it.
pub(super) fn of_fact(question: &Question, fact: &Fact) -> Option<Answer> {
    match fact {
        // What goes wrong after an error of hogwash says nothing about the system.
        Fact::RunError { reason } => Some(Answer { causes: vec![short(reason)], ..unasked(question) }),
        Fact::Untested { experiment, reason, is_void } if *experiment == question.id => Some(Answer {
            outcome: Outcome::NotTested,
            is_void: *is_void,
            causes: vec![reason.clone()],
            ..unasked(question)
        }),
        Fact::Lesson { .. } if question.is_stage() => match Reply::read(fact) {
            Ok(Some(Reply::Change(news))) => match *news {
                News::Probed(probed) if probed.answers(&question.id) => {
                    Some(stages::answer(probed, unasked(question)))
                }
                _ => None,
            },
            // One that can't be read has become an error of the run.
            _ => None,
        },
        Fact::Compare { experiment, json } if *experiment == question.id => {
            let mut answer = match Reply::read(fact) {
                Ok(Some(Reply::Compared(comparison))) => judged(&comparison, unasked(question)),
                other => Answer { causes: Vec::from_iter(other.err()), ..unasked(question) },
            };
            answer.strain = judge::strain::Strain::of_json(json);
            answer.late = Late::of_json(json).filter(|late| late.is_done || answer.has_failed());
            if answer.has_failed() {
                answer.other_schedules =
                    serde_json::from_str(json).ok().and_then(|all: Timelines| all.other_schedules);
            }
            for broken in &mut answer.broken {
                broken.story = Story::of_json(json, &question.name).map(Box::new);
                broken.evidence.extend(answer.late.map(|late| format!("the work is {}", late_words(late))));
                if outlasts_late_store(question, broken) {
                    tell_late_store(question, broken);
                }
                broken.story.iter().for_each(|story| broken.headline.clone_from(&story.headline));
            }
            Some(answer)
        }
        _ => None,
    }
}

/// Whether requests have failed for as long as `question` waits, after a program has started without its store.
pub(super) fn is_stuck(question: &Question, answer: &Answer) -> bool {
    answer.broken.iter().any(|broken| outlasts_late_store(question, broken))
}

fn outlasts_late_store(question: &Question, broken: &Broken) -> bool {
    question.kind == Kind::LateStores && matches!(broken.damage, Some((Damage::Fails, _)))
}

/// The oracle takes that for any restart of the store.
fn tell_late_store(question: &Question, broken: &mut Broken) {
    broken.is_transient = false;
    if let Some(story) = &mut broken.story {
        story.headline =
            format!("The application never recovers if it starts before {}", question.roles.join(" and "));
        "let the start retry its connections until the store is up, or end the whole container so that it is restarted"
            .clone_into(&mut story.fix);
    }
}

/// What a run shows of `question`.
pub(super) fn answer(question: &Question, watching: &Watching) -> Answer {
    let (found, unasked) = (watching.find(|fact| of_fact(question, fact)), unasked(question));
    // A team's own rules are judged as a round.
    let round = watching.rounds.all.iter().find(|round| round.aim == question.id && round.to_ns.is_some());
    let by_rules = || round.map(|round| ruled(round, unasked.clone()));
    let mut answer = found
        .or_else(by_rules)
        .unwrap_or_else(|| Answer { causes: vec!["its run didn't get to it".to_owned()], ..unasked });
    answer.causes.extend(last_poison(watching).filter(|_| answer.outcome == Outcome::Undecided));
    answer
}

/// A loop without system calls ends the whole run, and only this names its cause.
pub(super) fn last_poison(watching: &Watching) -> Option<String> {
    watching.find_last(|fact| match fact {
        Fact::Poison { request } => Some(Some(format!("the last request was a {request}"))),
        Fact::Compare { .. } | Fact::Untested { .. } => Some(None),
        _ => None,
    })?
}

fn ruled(round: &Round, unasked: Answer) -> Answer {
    let told = |broken: &Broken| [vec![broken.headline.clone()], broken.evidence.clone()].concat();
    Answer {
        outcome: if round.broken.is_empty() { Outcome::Survived } else { Outcome::Failed },
        causes: round.broken.iter().flat_map(told).collect(),
        effects: round.broken.is_empty().then_some(round.judged),
        broken: round.broken.clone(),
        back_ns: Some(0),
        is_back_in_time: true,
        requests: round.requests,
        ..unasked
    }
}

fn judged(comparison: &Comparison, unasked: Answer) -> Answer {
    let requests = comparison.trial.observed.answers.len();
    let is_aftermath = matches!(comparison.disturbance, Disturbance::Aftermath { .. });
    let answer = Answer { back_ns: Some(0), is_back_in_time: true, requests, is_aftermath, ..unasked };
    let verdict = comparison.verdict();
    let unseen = Vec::from_iter(verdict.iter().flat_map(Verdict::unseen));
    let doubts = verdict.iter().flat_map(Verdict::doubts).collect();
    let answer = Answer { doubts, masked: Vec::from_iter(comparison.masked_numbers()), ..answer };
    let answer = match verdict {
        Some(mut verdict) if verdict.is_finding() => {
            if crate::released::was_accepted(&answer.id, comparison) {
                verdict.class = invariants::outcomes::Class::Decision;
                verdict
                    .differences
                    .iter_mut()
                    .filter(|one| one.severity.fails())
                    .for_each(|one| one.severity = Severity::Low);
            }
            let broken = rounds::graded(comparison, verdict);
            let causes = [vec![broken.headline.clone()], broken.evidence.clone()].concat();
            Answer { outcome: Outcome::Failed, causes, broken: vec![broken], ..answer }
        }
        note => Answer {
            outcome: Outcome::Survived,
            effects: Some(
                (0..requests).filter(|request| comparison.trial.is_success(*request)).count() as u64
            ),
            causes: note
                .into_iter()
                .flat_map(|note| note.evidence)
                .take(1)
                .map(|line| format!("harmless: {line}"))
                .chain(comparison.story.iter().filter(|_| is_aftermath).cloned())
                .collect(),
            ..answer
        },
    };
    answer.with_unseen(unseen)
}
