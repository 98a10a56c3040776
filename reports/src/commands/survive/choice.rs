//! Chooses the questions of a survey.

use super::SurviveArgs;
use crate::survive::UNMATCHED;
use anyhow::{Result, ensure};
use catalogue::{Family, Selector};
use sim::plan::Plan;
use sim::text::quoted;
use std::collections::BTreeSet;
use survive::answer::Answer;
use survive::question::Question;
use survive::start::Start;
use survive::{baseline, questions, released};

/// The questions that `words` name.
pub(super) fn named<'a>(questions: &'a [Question], words: &str) -> Vec<&'a Question> {
    Selector::one(words).among(questions)
}

/// What `--only` takes.
pub(super) fn families_hint() -> String {
    format!(
        "`--only` also takes a family: {}",
        Vec::from_iter(Family::ALL.iter().map(|family| family.name())).join(", ")
    )
}

/// The error if `--only` names no question of the system.
#[derive(Debug, thiserror::Error)]
#[error("no question has these words; `--list --all` shows those that are known. {}", families_hint())]
pub(crate) struct NoQuestion;

/// A sentence for each `--only` that names no question of the system. `--check` says itself what it hasn't tested.
pub(super) fn unmatched(
    arguments: &SurviveArgs,
    chosen: &[Question],
    plan: &Plan,
    start: Option<&Start>,
) -> Vec<String> {
    let all = [chosen, &questions::possible(plan, start)].concat();
    let words = arguments
        .only
        .iter()
        .filter(|words| !arguments.check.contains(words) && named(&all, words).is_empty());
    words.map(|words| format!("`--only {}` {UNMATCHED}", quoted(words))).collect()
}

/// Refuses `--only` before the system starts, if it can name no question.
pub(super) fn check_words(plan: &Plan, only: &[String]) -> Result<()> {
    let possible = questions::possible(plan, None);
    ensure!(
        only.is_empty()
            || survive::questions::may_aim(plan)
            || only.iter().any(|words| !named(&possible, words).is_empty()),
        NoQuestion
    );
    Ok(())
}

/// The questions to ask out of `all`. Words that name none of them may name one that is only `possible`, such as one about a
/// link without traffic. A baseline's questions are asked even if they are rare.
pub(super) fn chosen(
    mut all: Vec<Question>,
    possible: Vec<Question>,
    arguments: &SurviveArgs,
    before: Option<&[Answer]>,
) -> Vec<Question> {
    if arguments.only.is_empty() {
        // Baselines without IDs have only sentences.
        let known =
            before.into_iter().flatten().map(|one| if one.id.is_empty() { &one.question } else { &one.id });
        let known = BTreeSet::from_iter(known);
        let is_known = |one: &Question| {
            known.contains(&one.id)
                || known.contains(&one.name)
                || before.into_iter().flatten().any(|earlier| released::is_replaced(earlier, one))
        };
        all.retain(|question| arguments.all || !question.is_rare || is_known(question));
        before.into_iter().for_each(|before| baseline::changed_first(before, &mut all));
        return all;
    }
    let mut ids = BTreeSet::new();
    for words in &arguments.only {
        let mut found = Some(named(&all, words))
            .filter(|found| !found.is_empty())
            .unwrap_or_else(|| named(&possible, words));
        if !arguments.all && found.iter().any(|question| !question.is_rare) {
            found
                .retain(|question| !(question.is_rare && Selector::one(words).has_only_by_family(*question)));
        }
        // Only its parts show whether a failure needs them together.
        ids.extend(found.iter().flat_map(|question| question.parts.iter().chain([&question.id]).cloned()));
        // An effect that is always missing is in no reference, so these questions would pass. A load stands for all operations.
        let has_load = found.iter().any(|question| !question.is_aimed());
        let concerned = found.into_iter().chain(all.iter().filter(|_| has_load));
        ids.extend(concerned.flat_map(|question| question.broken_rules.iter().cloned()));
    }
    all.into_iter().chain(possible).filter(|question| ids.remove(&question.id)).collect()
}
