//! Asks one question in a run of its own, explains a failure, and tries safeguards.

use super::Work;
use super::limits::unless_cut;
use crate::answer::{Answer, Logged, Outcome, Tried};
use crate::question::Question;
use crate::safeguards::{self, Safeguard};
use crate::seen::Seen;
use crate::system::TIMEOUT;
use crate::{setting, timetable};
use anyhow::Result;
use invariants::tolerances::{CALM_NS, UNANSWERED_NS};
use sim::history::FailureKind;
use std::time::Duration;

const REFUSED_ANYWAY: &str = "even without the fault, requests are refused after that long: raise rate limits, quotas and the lives of logins for the test";

/// How a question is asked.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
struct Manner {
    /// Whether the run waits for the whole recovery time. That is costly, and of no use if a process has ended for good.
    waits: bool,
    /// Whether users wait longer for each answer, so that a service that is only slow doesn't count as down.
    is_patient: bool,
}

impl Work<'_> {
    /// The answer in a run that is stored, with causes and safeguards if it fails. `before` is its answer in a shared run.
    pub(super) fn examine(&self, question: &Question, before: Option<&Answer>) -> Result<(Seen, Answer)> {
        let manner = before.map_or(Manner::default(), |before| self.next(Manner::default(), before));
        let (manner, seen, mut answer) = self.until_sure(question, None, manner)?;
        let is_serious = |before: &&Answer| {
            let has_lasting_harm = self.targets.is_too_much(before) || before.waited_ns.is_none();
            before.has_failed() && has_lasting_harm
        };
        match (answer.outcome, before.filter(is_serious)) {
            (Outcome::Failed, _) if self.is_refused_anyway(question, manner, &seen, &answer)? => {
                answer.outcome = Outcome::Undecided;
                answer.causes.push(REFUSED_ANYWAY.to_owned());
            }
            (Outcome::Failed, _) => self.explain(question, manner, &seen, &mut answer)?,
            (Outcome::Undecided, _) => answer.causes.push(
                match (&seen.error, seen.round.as_ref().and_then(|round| round.obstacle.as_ref())) {
                    (Some(error), _) => format!("its run had an error: {error}"),
                    (None, Some(obstacle)) => format!("its effects can't be judged: {obstacle}"),
                    (None, None) => "its run ended before the question was over".to_owned(),
                },
            ),
            (_, Some(before)) => {
                answer.outcome = Outcome::Undecided;
                let brief = before.brief();
                answer.causes.push(format!(
                    "survived in this run, but not in one after other faults: {brief}; try other seeds"
                ));
            }
            _ if manner.is_patient => {
                answer.causes.push(format!("requests succeed, but take more than {}", TIMEOUT.1))
            }
            _ => {}
        }
        Ok((seen, answer))
    }

    /// Whether `answer` only fails for refusals that never end, and these come without the fault too. The start's run is shorter.
    fn is_refused_anyway(
        &self,
        question: &Question,
        manner: Manner,
        seen: &Seen,
        answer: &Answer,
    ) -> Result<bool> {
        // A quota may end in an exception. Higher statuses say that the service is down.
        let is_refusal = |kind: &FailureKind| matches!(kind, FailureKind::Status(400..=500));
        let lasting = |seen: &Seen| {
            let last = seen.last_failure.as_ref().filter(|_| seen.back_ns.is_none());
            last.map(|(_, failed)| failed.kind).filter(is_refusal)
        };
        // Other failures may come only while the fault lasts, and just after it.
        let seconds = Duration::from_nanos(question.length_ns + CALM_NS).as_secs_f64();
        let excused = seconds * self.system.plan.workload.rate_per_s * f64::from(question.load);
        let others =
            seen.failed.iter().filter(|(kind, _)| Some(**kind) != lasting(seen)).map(|(_, count)| count);
        if lasting(seen).is_none()
            || others.sum::<u64>() as f64 > excused
            || answer.waited_ns.is_none()
            || !answer.broken.is_empty()
            || !answer.lost.is_empty()
        {
            return Ok(false);
        }
        let control = Question { harms: Vec::new(), settings: Vec::new(), load: 1, ..question.clone() };
        let run = unless_cut(self.once(&control, Some(&Safeguard::default()), manner))?;
        Ok(run.is_some_and(|(control, _)| lasting(&control) == lasting(seen)))
    }

    /// The answer in one short run, which isn't stored.
    pub(super) fn briefly(&self, question: &Question) -> Result<Answer> {
        Ok(self.once(question, Some(&Safeguard::default()), Manner::default())?.1)
    }

    fn explain(&self, question: &Question, manner: Manner, seen: &Seen, answer: &mut Answer) -> Result<()> {
        let case = self.case(question, seen, answer);
        let (symptoms, clues) = (case.symptoms(), case.clues(&self.start.workers));
        let mut tried = Vec::new();
        for safeguard in safeguards::fitting(&case, &self.system.plan, &self.start.links) {
            // The cure of what a change makes worse is in that change.
            if self.system.is_compared()
                || self.system.is_late()
                || tried.last().is_some_and(|last: &Tried| last.survived)
            {
                break;
            }
            let Some((.., then)) = unless_cut(self.until_sure(question, Some(&safeguard), manner))? else {
                continue;
            };
            let survived = !matches!(then.outcome, Outcome::Failed | Outcome::Undecided);
            // It was asked about the failure, whether or not users depend on the role.
            let then = if survived { Answer { outcome: Outcome::Survived, ..then } } else { then };
            tried.push(Tried {
                with: safeguard.with.join(" and "),
                survived,
                has_stand_ins: false,
                then: then.brief(),
                patch: None,
            });
        }
        answer.broken.iter_mut().take(1).for_each(|broken| broken.evidence.extend_from_slice(&clues));
        let headlines = answer.broken.iter().map(|broken| broken.headline.clone());
        answer.causes =
            headlines.chain(symptoms.iter().flat_map(|symptom| symptom.evidence.clone())).collect();
        answer.causes.dedup();
        (answer.symptoms, answer.safeguards) = (symptoms, tried);
        answer.logged = self.telling(seen.logged.clone(), answer.back_ns.is_none());
        Ok(())
    }

    /// `lines` with those of the application first. If the system `is_stuck`, their first error is fatal.
    pub(super) fn telling(&self, mut lines: Vec<Logged>, is_stuck: bool) -> Vec<Logged> {
        let role = |one: &Logged| self.roles.iter().find(|role| role.name == one.role);
        let is_own = |one: &Logged| role(one).is_some_and(|role| role.instance.is_none());
        // A store tells of its own recovery.
        lines.retain(|one| one.is_fatal || !role(one).is_some_and(|role| role.is_store()));
        lines.sort_by_key(|one| (!one.is_fatal, !is_own(one)));
        lines.iter_mut().take(1).for_each(|first| first.is_fatal |= is_stuck && is_own(first));
        lines
    }

    /// Repeats the question while another manner could change its answer.
    fn until_sure(
        &self,
        question: &Question,
        safeguard: Option<&Safeguard>,
        mut manner: Manner,
    ) -> Result<(Manner, Seen, Answer)> {
        loop {
            let (seen, answer) = self.once(question, safeguard, manner)?;
            let next = self.next(manner, &answer);
            if next == manner || self.system.is_stopped() {
                return Ok((manner, seen, answer));
            }
            manner = next;
        }
    }

    /// The manner that decides what `answer` leaves open.
    fn next(&self, manner: Manner, answer: &Answer) -> Manner {
        let may_recover = answer.has_failed() && answer.back_ns.is_none() && answer.waited_ns.is_some();
        let is_own_limit =
            self.targets.errors_for_ns.is_none() && setting(&self.system.plan, TIMEOUT.0) == TIMEOUT.1;
        let may_be_slow = answer.is_out_too_long
            && !answer.fails_but_for_outage(&self.targets)
            && answer.failed.contains_key(&FailureKind::Timeout.label().to_string());
        Manner {
            waits: manner.waits || may_recover,
            is_patient: manner.is_patient || is_own_limit && may_be_slow,
        }
    }

    /// One run. It is stored unless it has a safeguard.
    fn once(
        &self,
        question: &Question,
        safeguard: Option<&Safeguard>,
        manner: Manner,
    ) -> Result<(Seen, Answer)> {
        let mut base = self.system.plan.clone();
        base.settings.extend(safeguard.into_iter().flat_map(|safeguard| safeguard.settings.clone()));
        if manner.is_patient {
            base.settings.insert(TIMEOUT.0.to_owned(), format!("{UNANSWERED_NS}ns"));
        }
        let wait_ns = if manner.waits { self.targets.back_after_ns + 2 * CALM_NS } else { 0 };
        let (mut plan, slots) = timetable::plan(&base, &[question], self.start.ready_ns, wait_ns);
        plan.variant = Some(question.name.clone());
        let probe = safeguard.and_then(|safeguard| safeguard.fault(slots[0].window.healed_ns));
        plan.faults.extend(probe.filter(|fault| fault.end_ns <= plan.duration_ns));
        let (mut seen, run) = self.system.seen(&plan, &slots, safeguard.is_none())?;
        let seen = seen.remove(0);
        let answer = Answer { run, ..Answer::new(&self.targets, question, &seen) };
        Ok((seen, answer))
    }
}
