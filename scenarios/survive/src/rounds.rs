//! The rounds in which an application's users judge its effects, with what went wrong in each.

use crate::answer::Broken;
use crate::logs::short;
use invariants::effects::{Breach, Damage, Judge, LAW};
use invariants::outcomes::{Class, Comparison, Reason, Severity, Verdict};
use judge::Reply;
use sim::history::{Event, Fact};

/// Number of lines of evidence for one cause.
const EVIDENCE_MOST: usize = 3;

/// One round.
#[derive(Clone, Debug, Default)]
pub(crate) struct Round {
    /// The ID of its aim; empty under a steady load.
    pub(crate) aim: String,
    pub(crate) from_ns: u64,
    /// When it was judged.
    pub(crate) to_ns: Option<u64>,
    /// Number of requests, and of the acknowledged ones with effects to look for.
    pub(crate) requests: usize,
    pub(crate) judged: u64,
    /// Why it can't be judged.
    pub(crate) obstacle: Option<String>,
    pub(crate) broken: Vec<Broken>,
    /// What can't be seen of its requests.
    pub(crate) unseen: Vec<String>,
}

#[derive(Default)]
pub(crate) struct Rounds {
    judge: Judge,
    pub(crate) all: Vec<Round>,
    /// The operations of the latest round's requests.
    operations: Vec<String>,
    /// Why users never began.
    pub(crate) obstacle: Option<String>,
}

impl Rounds {
    pub(crate) fn observe(&mut self, event: &Event) {
        self.judge.hear(&event.fact);
        let open = self.all.last_mut().filter(|round| round.to_ns.is_none());
        match (&event.fact, open) {
            (Fact::Round { aim, .. }, _) => {
                self.operations.clear();
                self.all.push(Round { aim: aim.clone(), from_ns: event.at_ns, ..Round::default() });
            }
            (Fact::Perform { operation, .. }, Some(round)) => {
                self.operations.push(operation.clone());
                round.requests += 1;
            }
            (Fact::Compare { experiment, .. }, Some(round)) if experiment.is_empty() => {
                let comparison = match Reply::read(&event.fact) {
                    Ok(Some(Reply::Compared(comparison))) => comparison,
                    other => return round.obstacle = other.err(),
                };
                let Some(verdict) = comparison.verdict() else { return };
                round.unseen.extend(verdict.unseen());
                let broken = verdict.is_finding().then(|| graded(&comparison, verdict));
                round.broken.extend(broken.map(|broken| Broken { setup: None, ..broken }));
            }
            (Fact::Quiet { obstacle }, None) => self.obstacle = Some(obstacle.clone()),
            (Fact::Quiet { obstacle }, Some(round)) => {
                round.to_ns = Some(event.at_ns);
                if obstacle.is_empty() {
                    round.judged = self.judge.judged();
                    round.broken.splice(..0, broken(self.judge.breaches(), &self.operations));
                } else {
                    round.obstacle = Some(obstacle.clone());
                }
            }
            _ => {}
        }
    }

    /// The round of a steady load that has the requests at `at_ns`.
    pub(crate) fn at(&self, at_ns: u64) -> Option<&Round> {
        self.all.iter().rfind(|round| round.from_ns <= at_ns)
    }
}

/// The key of a finding.
pub(crate) fn cause(damage: Damage, subject: &str) -> String {
    format!("{}:{}:{subject}", LAW.name, damage.word())
}

/// What the oracle has found in `comparison`.
pub(crate) fn graded(comparison: &Comparison, verdict: Verdict) -> Broken {
    for one in &verdict.differences {
        tracing::info!(damage = ?one.damage, severity = ?one.severity, "graded: {}", one.reason.words());
    }
    let (subject, headline) = crate::story::headline(comparison, &verdict);
    let Comparison { operation, step, story, setup, trial, .. } = comparison;
    let Verdict { class, damage, evidence, accepting, differences, .. } = verdict;
    let (needs_decision, severity) = (class != Class::WrongResult, differences[0].severity);
    let advice = accepting.iter().filter(|_| needs_decision || severity != Severity::High);
    let advice = advice.map(|line| format!("if that is fine, add to the rules file: {line}"));
    let has_exception = trial.observed.answers.iter().flatten().any(|answer| answer.error.is_some());
    let is_in_expiring_key = differences[0].part.as_ref().is_some_and(|part| part.expires());
    let lasting = crate::story::lasting::word(comparison);
    Broken {
        law: LAW.name.to_owned(),
        cause: cause(damage, &lasting.map_or(subject.clone(), |word| format!("{word}:{subject}"))),
        headline,
        damage: Some((damage, operation.clone())),
        step: step.clone(),
        is_outage: matches!(
            damage,
            Damage::Fails
                | Damage::RetryStorm
                | Damage::Crash
                | Damage::Spin
                | Damage::NoStart
                | Damage::Stuck
                | Damage::NoTimeout
                | Damage::Leak
        ) && !needs_decision,
        is_transient: subject != operation,
        needs_decision,
        evidence: story.iter().cloned().chain(evidence).chain(advice).collect(),
        is_new_check: setup.is_new_check || has_exception && damage == Damage::Fails || is_in_expiring_key,
        since: setup.since,
        differences,
        setup: Some(setup.clone().into()),
        ..Broken::graded(severity)
    }
}

/// One entry for each kind of damage to an operation.
fn broken(mut breaches: Vec<Breach>, operations: &[String]) -> Vec<Broken> {
    breaches.sort_by_key(|breach| breach.damage);
    let mut all: Vec<Broken> = Vec::new();
    for breach in breaches {
        let cause = cause(breach.damage, &breach.operation);
        if let Some(known) = all.iter_mut().find(|known| known.cause == cause) {
            known.count += 1;
            continue;
        }
        let mut headline = breach.damage.sentence(&breach.operation);
        headline[..1].make_ascii_uppercase();
        // Totals don't tell how many requests it happened to, and one of one says nothing.
        let of = operations.iter().filter(|operation| **operation == breach.operation).count();
        let of = if breach.id.is_some() && of > 1 { of } else { 0 };
        let evidence = breach.evidence.iter().take(EVIDENCE_MOST).map(|line| short(line)).collect();
        let is_outage = matches!(breach.damage, Damage::Fails | Damage::RetryStorm);
        let law = LAW.name.to_owned();
        // Counts don't say whether a row or only a notice is missing.
        let reason = match breach.damage {
            Damage::Lost => Reason::LostWrite,
            Damage::Fails => Reason::OthersFail,
            _ => Reason::Unexplained,
        };
        let severity = reason.severity();
        let damage = Some((breach.damage, breach.operation));
        all.push(Broken {
            law,
            cause,
            headline,
            damage,
            is_outage,
            evidence,
            of,
            totals: breach.totals,
            ..Broken::graded(severity)
        });
    }
    all
}
