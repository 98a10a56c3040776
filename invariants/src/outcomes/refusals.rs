//! An application may refuse a request with a status of success. Only its words tell that from a lost write.

use super::{Answer, Class, Comparison, HIDDEN_ERROR, Trial, Verdict};

impl Trial {
    /// Whether `answer` says something that the request never gets with this status, and lacks something that it always gets.
    fn is_reworded(&self, request: usize, answer: &Answer) -> bool {
        let usual = || {
            self.usual_answers(request)
                .filter(|usual| usual.status == answer.status)
                .map(|usual| &usual.wording)
        };
        let mut constant = usual().take(1).flatten().filter(|text| usual().all(|all| all.contains(text)));
        answer.wording.iter().any(|text| usual().all(|all| !all.contains(text)))
            && constant.any(|text| !answer.wording.contains(text))
    }

    /// Whether the request with this index has a status of success, but words that it has in no reference.
    pub fn may_be_refused(&self, request: usize) -> bool {
        let answer = self.observed.answers.get(request).and_then(Option::as_ref);
        self.is_success(request) && answer.is_some_and(|answer| self.is_reworded(request, answer))
    }
}

impl Comparison {
    /// `verdict`; or one that the team can accept, if all is right but that a request with such an answer has had no effect.
    pub(super) fn unless_refused(&self, mut verdict: Verdict) -> Verdict {
        let is_explained = |request: usize| {
            let mut refused = self.clone();
            refused.trial.observed.answers[request] =
                Some(Answer { status: Some(HIDDEN_ERROR), ..Answer::default() });
            refused.of_effects().is_none_or(|rest| rest.class == Class::Note)
        };
        let mut doubtful =
            (0..self.trial.observed.answers.len()).filter(|request| self.trial.may_be_refused(*request));
        if verdict.class == Class::WrongResult && doubtful.any(is_explained) {
            verdict.class = Class::Call;
            let remark = "the answer has unusual words; if they are a refusal, only its status is wrong";
            verdict.evidence.insert(1.min(verdict.evidence.len()), remark.to_owned());
        }
        verdict
    }
}
