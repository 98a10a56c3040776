//! Stores that number their changes, such as etcd and ZooKeeper: all answers must fit one sequential run of the requests.
//!
//! The revisions give the order, so nothing is searched. No replica is trusted to tell the history. Each answer reveals a part of it,
//! and in the end each is held against all that the others have revealed. So a write that one replica lacks shows even if it was
//! overwritten, or never confirmed. A request without an answer may have taken effect once, at any free revision after its start.

mod conditions;
mod deletions;
mod history;
mod reads;
mod requests;
mod watches;

use crate::names::Names;
use crate::verdict::Violations;
use history::History;
use requests::End;
use sim::history::{Event, Fact, Id, Refusal};
use std::collections::BTreeSet;

/// Who has said what is no replica's answer.
const NO_REPLICA: &str = "the store";

/// An answer that doesn't fit the history.
struct Anomaly {
    shape: &'static str,
    message: String,
    /// The indexes of the events that contradict each other.
    events: BTreeSet<usize>,
    /// The key that it is about. Evidence leaves out the others.
    key: String,
}

impl Anomaly {
    fn new(shape: &'static str, message: String, events: impl IntoIterator<Item = usize>, key: &str) -> Self {
        Self { shape, message, events: events.into_iter().collect(), key: key.to_owned() }
    }

    /// The event that made it certain.
    fn last(&self) -> usize {
        self.events.last().copied().unwrap_or_default()
    }
}

#[derive(Default)]
pub(super) struct Revisions {
    /// The events of this model, in order. The modules name them by their index.
    events: Vec<Event>,
    pub(super) answers: u64,
}

impl Revisions {
    pub(super) fn observe(&mut self, event: &Event) {
        match event.fact {
            Fact::Apply { .. } | Fact::View { .. } | Fact::Watch { .. } => self.answers += 1,
            Fact::Propose { .. }
            | Fact::Invoke { .. }
            | Fact::Require { .. }
            | Fact::Decline { .. }
            | Fact::Compact { .. }
            | Fact::Stat { .. }
            | Fact::Notify { .. }
            | Fact::Lease { .. }
            | Fact::Expire { .. }
            | Fact::Lapse { .. }
            | Fact::FaultStart { .. }
            | Fact::FaultEnd { .. }
            | Fact::Healed {} => {}
            Fact::Abort { .. } | Fact::Return { .. } if !self.events.is_empty() => {}
            _ => return,
        }
        self.events.push(event.clone());
    }

    /// Once replicas have diverged, most later answers are wrong, so only the first anomaly of the data is reported. Watches are
    /// judged if the data is right.
    pub(super) fn report(&self, names: &Names, violations: &mut Violations) {
        let mut anomalies = Vec::new();
        let history = History::of(&self.events, &mut anomalies);
        conditions::judge(&history, &mut anomalies);
        let deletions = deletions::judge(&history, &mut anomalies);
        reads::judge(&history, &mut anomalies);
        let first =
            anomalies.into_iter().min_by_key(Anomaly::last).map(|first| with_suspect(&history, first));
        for anomaly in first.map_or_else(|| watches::judge(&history, &deletions), |first| vec![first]) {
            let (ids, events) = self.evidence(&anomaly);
            let lines = events.iter().map(|at| names.line(&about(&self.events[*at], &anomaly.key)));
            let at_ns = self.events[anomaly.last()].at_ns;
            violations.add_all(at_ns, anomaly.shape, ids, anomaly.message, lines.collect());
        }
    }

    /// The requests that contradict each other, and their events: the start, the conditions and the error of each, and the
    /// compaction for which one was refused.
    fn evidence(&self, anomaly: &Anomaly) -> (BTreeSet<Id>, BTreeSet<usize>) {
        let earlier = || self.events[..=anomaly.last()].iter().map(|event| &event.fact).enumerate();
        let mut events = anomaly.events.clone();
        for at in &anomaly.events {
            let Fact::Decline { id, reason: Refusal::Compacted, .. } = self.events[*at].fact else {
                continue;
            };
            let needed = earlier().find_map(|(_, fact)| requests::needed_revision(fact, id));
            let drops_it =
                |fact: &Fact| matches!(fact, Fact::Compact { revision, .. } if Some(*revision) > needed);
            events.extend(earlier().find(|(_, fact)| drops_it(fact)).map(|(at, _)| at));
        }
        let ids = BTreeSet::from_iter(events.iter().filter_map(|at| request(&self.events[*at].fact)));
        let explains = |fact: &Fact| match fact {
            Fact::Invoke { id, .. } | Fact::Require { id, .. } | Fact::Return { id, .. } => ids.contains(id),
            _ => false,
        };
        events.extend(earlier().filter(|(_, fact)| explains(fact)).map(|(at, _)| at));
        (ids, events)
    }
}

/// Replicas diverge if only one of them refuses a write. Where two contradict each other, this adds the latest write that one of
/// them had refused for a compaction, since its value may be overwritten before any read shows it.
fn with_suspect(history: &History, mut anomaly: Anomaly) -> Anomaly {
    let named = anomaly.events.iter().map(|at| replica(&history.events[*at].fact));
    let replicas = BTreeSet::from_iter(named.filter(|name| *name != NO_REPLICA));
    let writes = history.requests.attempts.iter().filter(|attempt| !attempt.puts.is_empty());
    let refusals = writes.filter_map(|attempt| match attempt.end {
        End::Refused(at) if at < anomaly.last() => Some((at, attempt.id)),
        _ => None,
    });
    let is_suspect = |(at, _): &(usize, Id)| {
        let fact = &history.events[*at].fact;
        matches!(fact, Fact::Decline { reason: Refusal::Compacted, .. }) && replicas.contains(replica(fact))
    };
    let suspect = refusals.filter(is_suspect).max().filter(|_| replicas.len() > 1);
    if let Some((at, id)) = suspect
        && anomaly.events.insert(at)
    {
        anomaly.message =
            format!("{}; a suspect is write {id}, refused by {}", anomaly.message, history.who(at));
    }
    anomaly
}

/// The request or watch that `fact` is about.
fn request(fact: &Fact) -> Option<Id> {
    match fact {
        Fact::Invoke { id, .. }
        | Fact::Return { id, .. }
        | Fact::Propose { id, .. }
        | Fact::Require { id, .. }
        | Fact::Apply { id, .. }
        | Fact::Abort { id, .. }
        | Fact::Decline { id, .. }
        | Fact::Compact { id, .. }
        | Fact::View { id, .. }
        | Fact::Stat { id, .. }
        | Fact::Watch { id, .. }
        | Fact::Notify { id, .. } => Some(*id),
        _ => None,
    }
}

/// The replica whose answer `fact` is.
fn replica(fact: &Fact) -> &str {
    match fact {
        Fact::Apply { replica, .. }
        | Fact::Decline { replica, .. }
        | Fact::Compact { replica, .. }
        | Fact::View { replica, .. }
        | Fact::Watch { replica, .. }
        | Fact::Notify { replica, .. } => replica,
        _ => NO_REPLICA,
    }
}

/// Whether `key` is one of `keys`: a key, or a prefix followed by `*`.
fn covers(keys: &str, key: &str) -> bool {
    keys.strip_suffix('*').map_or(keys == key, |prefix| key.starts_with(prefix))
}

/// `event` without the versions of other keys than `key`, if it is a long list.
fn about(event: &Event, key: &str) -> Event {
    let mut event = event.clone();
    if let Fact::View { versions, .. } | Fact::Watch { versions, .. } = &mut event.fact
        && versions.len() > 3
    {
        versions.retain(|version| version.key == key);
        versions.truncate(8);
    }
    event
}
