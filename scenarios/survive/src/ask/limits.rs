//! What becomes of the questions of a run that reaches a limit.

use super::{Job, Work};
use crate::answer::{Answer, Outcome};
use scenarios::sandbox::Cut;

impl Work<'_> {
    /// A run of `job` has reached a limit. Several questions are asked again in two runs.
    pub(super) fn reached(&self, job: Job, cut: Cut) {
        let (mut open, sort): (_, fn(Vec<usize>) -> Job) = match job {
            Job::Shared(indexes) => (indexes, Job::Shared),
            Job::Aimed(indexes) => (indexes, Job::Aimed),
            Job::Alone(index, before) => return self.cut_off(index, cut, before.as_deref()),
            Job::Confirm(index, before) => return self.cut_off(index, cut, Some(&before)),
            Job::Silent(index, _) | Job::Leaks(index, _) => return self.cut_off(index, cut, None),
        };
        let mut state = self.lock();
        open.retain(|index| state.answers.iter().all(|answer| answer.id != self.questions[*index].id));
        if open.len() > 1 {
            state.jobs.push_front(sort(open.split_off(open.len() / 2)));
            return state.jobs.push_front(sort(open));
        }
        drop(state);
        open.into_iter().for_each(|index| self.cut_off(index, cut, None));
    }

    /// Leaves a question undecided. `before` is its answer in a shared run.
    pub(super) fn cut_off(&self, index: usize, cut: Cut, before: Option<&Answer>) {
        self.cut_off_at(index, cut, before, None);
    }

    /// The same, with a sentence on how far it has got.
    pub(super) fn cut_off_at(&self, index: usize, cut: Cut, before: Option<&Answer>, last: Option<String>) {
        let seen = before.filter(|before| before.has_failed());
        let seen = seen.map(|before| format!("it failed in a run with other faults: {}", before.brief()));
        self.answered(Answer {
            outcome: Outcome::Undecided,
            limit: Some(cut),
            causes: [cut.to_string()].into_iter().chain(seen).chain(last).collect(),
            ..Answer::untested(&self.questions[index])
        });
    }
}

/// `None` if the run reached a limit, for runs that an answer can do without.
pub(super) fn unless_cut<T>(result: anyhow::Result<T>) -> anyhow::Result<Option<T>> {
    let is_limit =
        |error: &anyhow::Error| error.downcast_ref::<Cut>().is_some_and(|cut| *cut != Cut::Disturbed);
    result.map(Some).or_else(|error| if is_limit(&error) { Ok(None) } else { Err(error) })
}
