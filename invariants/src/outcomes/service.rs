//! Verdicts about the service itself: requests that fail though nothing is down, and calls that are repeated without a pause.

use super::{Circumstance, Class, Comparison, Disturbance, Verdict};
use crate::damage::Damage;
use crate::storm;
use sim::text::length;

impl Comparison {
    /// Whether the application stays broken after the fault.
    pub(super) fn of_recovery(&self) -> Option<Verdict> {
        let Disturbance::Fault { lasting: Some(answer), .. } = &self.disturbance else { return None };
        let (class, what) = match answer.status {
            None | Some(500..) => (Class::WrongResult, format!("still gets {}", answer.words())),
            Some(400..) => return None,
            Some(_) => (Class::Decision, "still lacks some of its effects".to_owned()),
        };
        self.of_answers(class, Damage::Fails, format!("long after the fault, a new request {what}"))
    }

    /// Whether requests fail for something that must not matter.
    pub(super) fn of_failures(&self) -> Option<Verdict> {
        let (what, first) = (self.disturbance.circumstance()?, self.trial.errors().next()?.words());
        let (failed, sent) = (self.trial.errors().count(), self.trial.observed.answers.len());
        let (class, evidence) = match what {
            Circumstance::Text => (Class::Decision, format!("it gets {first}, and no refusal")),
            Circumstance::Callback(_) => {
                (Class::Decision, format!("a request gets {first}; in order, none does"))
            }
            Circumstance::Burst => (
                if 2 * failed > sent { Class::WrongResult } else { Class::Decision },
                format!("{failed} of {sent} fail, the first with {first}; one after the other, none does"),
            ),
            _ => (Class::WrongResult, format!("it gets {first}, though nothing is down")),
        };
        self.of_answers(class, Damage::Fails, evidence)
    }

    pub(super) fn of_retries(&self) -> Option<Verdict> {
        let Disturbance::Fault { tries_ns, .. } = &self.disturbance else { return None };
        let is_awaited = self.trial.references.iter().all(|reference| {
            reference.repeats[0].entries.iter().all(|entry| matches!(entry.part, super::Part::Read(_)))
        });
        let took = length(storm::length_ns(tries_ns, is_awaited)?);
        let evidence = format!("one request causes {} tries of that call within {took}", tries_ns.len());
        self.of_answers(Class::WrongResult, Damage::RetryStorm, evidence)
    }
}
