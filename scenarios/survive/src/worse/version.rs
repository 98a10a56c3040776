//! One version alone, and single questions to it.

use crate::answer::{Answer, Outcome};
use crate::question::Question;
use crate::start::Start;
use crate::system::System;
use anyhow::Result;
use judge::{Focus, Study};
use sim::plan::Plan;

/// One version, with what its recording shows.
pub(super) struct Version<'a> {
    pub(super) system: System<'a>,
    pub(super) study: Study,
}

impl<'a> Version<'a> {
    /// `None` if it has no recording.
    pub(super) fn study(base: &System<'a>, plan: &Plan, jobs: usize) -> Result<Option<Self>> {
        let mut plan = crate::costs::without(plan);
        plan.settings.insert(judge::COMPARED.to_owned(), "true".to_owned());
        let mut system = base.with_plan(plan);
        system.campaign.jobs = jobs;
        Ok(system.list_experiments(&|_, _| {})?.map(|study| Self { system, study }))
    }

    /// Asks `system`, which is its own on some seed, unless an earlier push has.
    pub(super) fn recall(
        &self,
        system: &System<'_>,
        question: &Question,
        focus: Option<&Focus>,
        start: &Start,
    ) -> Result<Option<Answer>> {
        let about = format!("{} {question:?} {focus:?} {}", system.plan.seed, start.ready_ns);
        self.system.kept_answer(&about, || ask_one(system, question, focus, start))
    }

    pub(super) fn on_seed(&self, number: u64) -> System<'a> {
        let plan = &self.system.plan;
        self.system.with_plan(Plan { seed: plan.seed.wrapping_add(number), ..plan.clone() })
    }
}

/// The answer to one question, in a stored run. A race begins at `focus`. `None` if the run has tested nothing which it could have.
pub(super) fn ask_one(
    system: &System<'_>,
    question: &Question,
    focus: Option<&Focus>,
    start: &Start,
) -> Result<Option<Answer>> {
    match focus {
        Some(focus) => system.studied.focus().insert(question.id.clone(), focus.clone()),
        None => system.studied.focus().remove(&question.id),
    };
    let question = Question { is_last: true, is_skipped: false, untested: None, ..question.clone() };
    let (mut answers, error) = system.ask(&[question], Vec::new(), start, &|_| {});
    error.map_or(Ok(answers.pop().filter(is_tested)), Err)
}

pub(super) fn is_tested(answer: &Answer) -> bool {
    let has_result = answer.is_void || !matches!(answer.outcome, Outcome::Undecided | Outcome::NotTested);
    has_result && !answer.is_unconfirmed
}
