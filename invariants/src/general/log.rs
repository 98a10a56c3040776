//! Logs on replicas, such as the partitions of Kafka and the streams of NATS. This is a part of the law `delivery`.
//!
//! A position holds one message for good, and in the end each replica has every message that was confirmed or read. One divergence
//! breaks many of these rules, so each log reports only the [`Anomaly`] that explains most.
//!
//! A loss that the product's manual allows must hide nothing. So the log is then judged again without the messages that this loss
//! may take. What is wrong only with them is "as documented", and the rest is reported beside it.

mod documented;
mod finals;
mod reads;
mod state;
mod upsets;
mod writes;

use crate::names::Names;
use crate::verdict::Violations;
use documented::{Allowance, Losses};
use sim::history::{Event, Fact, Id};
use sim::text::counted;
use state::Log;
use std::collections::{BTreeMap, BTreeSet};
use upsets::Upsets;

/// The end of the shape of a loss that a product's manual allows.
pub const AS_DOCUMENTED: &str = "as documented";

/// What can be wrong with a log. Each may cause the later ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Anomaly {
    Invented,
    Aborted,
    Lost,
    LostOnReplica,
    Changed,
    Returned,
    Doubled,
    Differs,
    Torn,
    Skipped,
    Reordered,
    Unconditional,
    Uncommitted,
    Strayed,
    Behind,
    Denied,
    Refused,
}

impl Anomaly {
    fn shape(self) -> &'static str {
        match self {
            Self::Invented => "message invented",
            Self::Aborted => "aborted message read",
            Self::Lost => "message lost",
            Self::LostOnReplica => "message lost on a replica",
            Self::Changed => "position changes its message",
            Self::Returned => "removed message returns",
            Self::Doubled => "message stored twice",
            Self::Differs => "replicas of a log differ",
            Self::Skipped => "read skips a message",
            Self::Reordered => "log reordered",
            Self::Torn => "batch stored in part",
            Self::Unconditional => "condition ignored",
            Self::Uncommitted => "high watermark too high",
            Self::Strayed => "read gives another position",
            Self::Behind => "high watermark too low",
            Self::Denied => "read denies a message",
            Self::Refused => "message refused without reason",
        }
    }
}

/// One victim of an anomaly.
#[derive(Clone)]
struct Case {
    anomaly: Anomaly,
    id: Id,
    message: String,
    evidence: Vec<Event>,
}

/// The message that `fact` is about, if it doesn't name its log.
fn message_of(fact: &Fact) -> Option<Id> {
    match fact {
        Fact::Confirm { id }
        | Fact::Append { id, .. }
        | Fact::Abort { id, .. }
        | Fact::Reject { id, .. }
        | Fact::Mismatch { id, .. }
        | Fact::PublishIf { id, .. }
        | Fact::Batch { id, .. }
        | Fact::Remove { id }
        | Fact::Removed { id }
        | Fact::Retain { id }
        | Fact::Consume { id, .. } => Some(*id),
        _ => None,
    }
}

/// All logs of a run.
#[derive(Default)]
pub(super) struct Logs {
    /// Each with its events.
    logs: BTreeMap<String, (Log, Vec<Event>)>,
    queues: BTreeMap<Id, String>,
    upsets: Upsets,
    losses: Losses,
    /// The logs with an anomaly that no manual allows.
    broken: BTreeSet<String>,
    /// The messages that a documented loss has taken, or hidden from consumers.
    forfeited: BTreeSet<Id>,
}

impl Logs {
    pub(super) fn observe(&mut self, event: &Event, names: &Names, violations: &mut Violations) {
        self.upsets.observe(event);
        self.losses.observe(event);
        let queue = match &event.fact {
            Fact::Publish { id, queue } => {
                self.queues.insert(*id, queue.clone());
                Some(queue)
            }
            Fact::Fetch { queue, .. }
            | Fact::Scan { queue, .. }
            | Fact::Watermark { queue, .. }
            | Fact::Contents { queue, .. }
            | Fact::Caveat { queue, .. } => Some(queue),
            Fact::End { .. } => return self.report(event.at_ns, names, violations),
            other => message_of(other).and_then(|id| self.queues.get(&id)),
        };
        if let Some(queue) = queue {
            let (log, events) =
                self.logs.entry(queue.clone()).or_insert_with(|| (Log::new(queue), Vec::new()));
            log.observe(event, &self.upsets);
            events.push(event.clone());
        }
    }

    fn report(&mut self, at_ns: u64, names: &Names, violations: &mut Violations) {
        let mut report_worst = |cases: Vec<Case>, caveat: Option<&str>| {
            let Some(worst) = cases.iter().map(|case| case.anomaly).min() else { return };
            let (shape, because) = match caveat {
                Some(text) => {
                    (format!("{}, {AS_DOCUMENTED}", worst.shape()), format!("{AS_DOCUMENTED}, {text}: "))
                }
                None => (worst.shape().to_owned(), String::new()),
            };
            let mut victims = BTreeSet::new();
            for case in cases.into_iter().filter(|case| case.anomaly == worst && victims.insert(case.id)) {
                let lines = case.evidence.iter().map(|event| names.line(event)).collect();
                violations.add_all(at_ns, &shape, Some(case.id), format!("{because}{}", case.message), lines);
            }
        };
        for (log, events) in self.logs.values() {
            let mut cases = log.anomalies(&self.upsets);
            let allowance =
                (!cases.is_empty()).then_some(log).and_then(|log| Allowance::of(log, &self.losses));
            let mut documented = None;
            if let Some((rest, caveat)) = allowance.and_then(|it| it.remainder(events, &self.upsets)) {
                let mut all = std::mem::replace(&mut cases, rest.anomalies(&self.upsets));
                let remaining = BTreeSet::from_iter(cases.iter().map(|case| (case.anomaly, case.id)));
                all.retain(|case| !remaining.contains(&(case.anomaly, case.id)));
                // A log that also loses what it had synced has more than the documented loss.
                match cases.iter().any(|case| case.anomaly == Anomaly::Lost) {
                    true => cases.extend(all),
                    false => documented = Some((all, caveat)),
                }
                let unconfirmed = rest.messages.iter().filter(|(_, message)| message.confirmed.is_none());
                self.forfeited.extend(unconfirmed.map(|(id, _)| id).chain(&rest.passed));
            }
            self.broken.extend((!cases.is_empty()).then(|| log.name.clone()));
            report_worst(cases, None);
            documented.into_iter().for_each(|(cases, caveat)| report_worst(cases, Some(caveat)));
        }
    }

    fn all(&self) -> impl Iterator<Item = &Log> {
        self.logs.values().map(|(log, _)| log)
    }

    /// The messages that replicas lack in the end: when that was read, and whether another replica has them.
    pub(super) fn lost(&self) -> impl Iterator<Item = (Id, (u64, bool))> {
        self.all().flat_map(Log::missing).filter_map(|case| {
            Some((case.id, (case.evidence.last()?.at_ns, case.anomaly == Anomaly::LostOnReplica)))
        })
    }

    /// Whether the consumers of `queue` are excused from message `id`: it may be removed, or the log's own anomaly explains its absence.
    pub(super) fn excuses(&self, queue: &str, id: Id) -> bool {
        let message = self.logs.get(queue).and_then(|(log, _)| log.messages.get(&id));
        self.broken.contains(queue)
            || self.forfeited.contains(&id)
            || message.is_some_and(|message| message.removable_ns.is_some())
    }

    /// Whether a replica of `queue` was read to its end.
    pub(super) fn is_read(&self, queue: &str) -> bool {
        self.logs.get(queue).is_some_and(|(log, _)| !log.contents.is_empty())
    }

    /// Which replicas were read, and what no log has done.
    pub(super) fn remarks(&self) -> impl Iterator<Item = String> {
        let replicas = BTreeSet::from_iter(self.all().flat_map(|log| log.contents.keys().cloned()));
        let logs = counted(self.all().filter(|log| !log.contents.is_empty()).count(), "log");
        let read = (!replicas.is_empty())
            .then(|| format!("{logs} read again from {}", Vec::from_iter(replicas).join(", ")));
        let refused = self.all().any(Log::refuses_batches);
        read.into_iter()
            .chain(refused.then(|| "not judged: stored batches, since each was refused".to_owned()))
    }
}
