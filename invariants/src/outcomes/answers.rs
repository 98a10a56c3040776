//! What the answers say: which requests were acknowledged, and how the answers and the service differ from the references.

use super::mask::Mask;
use super::{
    Answer, Circumstance, Comparison, Delivery, Disturbance, HIDDEN_ERROR, Outcome, Part, Reason, Reference,
    Trial,
};
use crate::damage::Damage;
use crate::storm;
use sim::text::length;

/// A difference that is in no store.
pub(super) type Symptom = (Reason, Damage, String);

/// Statuses below 500 that leave open whether a request was done: a timeout, a conflict with an earlier attempt, a failed
/// dependency, a limit, and a connection that a proxy closed.
const OPEN_STATUSES: [u16; 6] = [408, 409, 424, 429, HIDDEN_ERROR, 499];

impl Answer {
    /// Whether it leaves open if the request was done.
    pub fn is_open(&self) -> bool {
        self.status.is_none_or(|status| status >= 500 || OPEN_STATUSES.contains(&status))
    }

    /// Whether the server has failed, and not refused.
    pub fn is_server_error(&self) -> bool {
        self.status.is_none_or(|status| status >= 500) || self.error.is_some()
    }

    /// Such as `status 200`.
    pub fn words(&self) -> String {
        match self.status {
            None => "no answer".to_owned(),
            Some(HIDDEN_ERROR) => "an error inside a status of success".to_owned(),
            Some(status) => format!("status {status}"),
        }
    }
}

impl Trial {
    pub(super) fn usual_answers(&self, request: usize) -> impl Iterator<Item = &Answer> {
        let repeats = self.references.iter().flat_map(|reference| &reference.repeats);
        repeats.filter_map(move |repeat| repeat.answers.get(request)?.as_ref())
    }

    /// Whether the request with this index was acknowledged: by an answer below 400 that it also gets without faults.
    pub fn is_success(&self, request: usize) -> bool {
        let Some(Some(answer)) = self.observed.answers.get(request) else { return false };
        let is_usual = |field| self.usual_answers(request).any(|usual| usual.shape.contains(field));
        answer.status.is_some_and(|status| status < 400)
            && self.usual_answers(request).any(|usual| usual.status == answer.status)
            && answer.shape.iter().all(is_usual)
    }

    /// Whether the outcome has the effects of a reference, whatever its answers.
    pub fn has_effects_of_a_reference(&self) -> bool {
        let mask = Mask::of(self.references.iter());
        let effects =
            |outcome: &Outcome| mask.apply(&outcome.entries).into_iter().filter(|(part, _)| !part.expires());
        let mut repeats = self.references.iter().flat_map(|one| &one.repeats);
        repeats.any(|repeat| effects(repeat).eq(effects(&self.observed)))
    }

    /// Whether the request with this index has a status of success, but other words than in each reference.
    pub fn may_be_refused(&self, request: usize) -> bool {
        let Some(Some(answer)) = self.observed.answers.get(request) else { return false };
        let alike = self.usual_answers(request).filter(|usual| usual.status == answer.status);
        let usual = Vec::from_iter(alike.map(|usual| &usual.wording));
        let is_dropped =
            |text: &u16| usual.iter().all(|all| all.contains(text)) && !answer.wording.contains(text);
        self.is_success(request)
            && answer.wording.iter().any(|text| usual.iter().all(|all| !all.contains(text)))
            && usual.iter().copied().flatten().any(is_dropped)
    }

    /// Whether the observed answers allow that the requests were done as in `reference`.
    pub(super) fn fits(&self, reference: &Reference) -> bool {
        reference.repeats.iter().any(|repeat| self.fits_repeat(repeat))
    }

    fn fits_repeat(&self, reference: &Outcome) -> bool {
        self.observed.answers.iter().zip(&reference.answers).enumerate().all(|(request, answers)| {
            match answers {
                (Some(found), Some(usual)) if self.is_success(request) => found.status == usual.status,
                (Some(found), Some(usual)) => {
                    found.is_open() || found.status < Some(400) || usual.status >= Some(400)
                }
                _ => !self.is_success(request),
            }
        })
    }

    /// Whether all acknowledged requests were sent in `reference`.
    pub(super) fn has_successes(&self, reference: &Reference) -> bool {
        let mut answers = reference.repeats[0].answers.iter().enumerate();
        answers.all(|(request, answer)| answer.is_some() || !self.is_success(request))
    }

    /// The observed answers that say that the server has failed, though it doesn't without faults.
    fn errors(&self) -> impl Iterator<Item = &Answer> {
        let answers = self
            .observed
            .answers
            .iter()
            .enumerate()
            .filter_map(|(index, answer)| Some((index, answer.as_ref()?)));
        let is_error = |(request, answer): &(usize, &Answer)| {
            answer.is_server_error()
                && self
                    .usual_answers(*request)
                    .all(|usual| (usual.status, &usual.error) != (answer.status, &answer.error))
        };
        answers.filter(is_error).map(|(_, answer)| answer)
    }
}

impl Comparison {
    pub(super) fn symptoms(&self) -> impl Iterator<Item = Symptom> {
        let jobs =
            self.context.failed_jobs.iter().map(|job| (Reason::AnswerOnly, Damage::Fails, job.clone()));
        [
            self.failures(),
            self.equal_numbers(),
            self.lasting_harm(),
            self.retry_storm(),
            self.refused_callback(),
        ]
        .into_iter()
        .flatten()
        .chain(jobs)
    }

    /// Requests that fail although no fault has hit them.
    fn failures(&self) -> Option<Symptom> {
        let first = self.trial.errors().next()?.words();
        let (failed, sent) = (self.trial.errors().count(), self.trial.observed.answers.len());
        let (reason, sentence) = match self.disturbance.circumstance() {
            None if self.disturbance != Disturbance::Race => return None,
            None | Some(Circumstance::Callback(_)) => {
                (Reason::AnswerOnly, format!("a request gets {first}; one after the other, none does"))
            }
            Some(Circumstance::Text) => (Reason::AnswerOnly, format!("it gets {first}, and no refusal")),
            Some(Circumstance::Burst) => (
                if 2 * failed > sent { Reason::OthersFail } else { Reason::AnswerOnly },
                format!("{failed} of {sent} fail, the first with {first}; one after the other, none does"),
            ),
            Some(_) => (Reason::OthersFail, format!("it gets {first}, though nothing is down")),
        };
        Some((reason, Damage::Fails, sentence))
    }

    /// Whether both requests of a race get the same number, which they never do one after the other.
    fn equal_numbers(&self) -> Option<Symptom> {
        let of = |outcome: &Outcome, path: &String| match &outcome.answers[..] {
            [Some(one), Some(other)] => {
                Some([one.numbers.get(path)?.clone(), other.numbers.get(path)?.clone()])
            }
            _ => None,
        };
        let Trial { observed, references } = &self.trial;
        let first = observed.answers.first()?.as_ref().filter(|_| self.disturbance == Disturbance::Race)?;
        let (path, value) = first.numbers.iter().find(|(path, _)| {
            let told = references.iter().map(|reference| {
                Vec::from_iter(reference.repeats.iter().filter_map(|repeat| of(repeat, path)))
            });
            let told = Vec::from_iter(told);
            // A time differs between repeats, and may well be equal in a race.
            of(observed, path).is_some_and(|[one, other]| one == other)
                && told.iter().any(|repeats| repeats.len() > 1)
                && told
                    .iter()
                    .all(|repeats| repeats.iter().all(|pair| pair[0] != pair[1] && *pair == repeats[0]))
        })?;
        let evidence = format!("both answers have {path} = {value}; one after the other, each gets its own");
        Some((Reason::AnswerOnly, Damage::Race, evidence))
    }

    /// Whether the application stays broken after the fault.
    fn lasting_harm(&self) -> Option<Symptom> {
        let Disturbance::Fault { lasting: Some(answer), .. } = &self.disturbance else { return None };
        let (reason, what) = match answer.status {
            _ if answer.is_server_error() => (Reason::OthersFail, format!("still gets {}", answer.words())),
            Some(400..) => return None,
            _ => (Reason::Unexplained, "still lacks some of its effects".to_owned()),
        };
        Some((reason, Damage::Fails, format!("long after the fault, a new request {what}")))
    }

    fn retry_storm(&self) -> Option<Symptom> {
        let Disturbance::Fault { tries_ns, .. } = &self.disturbance else { return None };
        let mut entries = self.trial.references.iter().flat_map(|reference| &reference.repeats[0].entries);
        let took =
            length(storm::length_ns(tries_ns, entries.all(|entry| matches!(entry.part, Part::Read(_))))?);
        let sentence = format!("one request causes {} tries of that call within {took}", tries_ns.len());
        Some((Reason::NoBackoff, Damage::RetryStorm, sentence))
    }

    /// Whether a callback that has come early is refused for good. Its effects then equal those of its cause alone.
    fn refused_callback(&self) -> Option<Symptom> {
        let is_early = self.disturbance.circumstance() == Some(&Circumstance::Callback(Delivery::Early));
        let answer = self.trial.observed.answers.get(1)?.as_ref()?;
        (is_early && self.trial.is_success(0) && answer.status >= Some(400)).then(|| {
            let sentence =
                format!("long after its cause is over, the callback still gets {}", answer.words());
            (Reason::Unexplained, Damage::Fails, sentence)
        })
    }
}
