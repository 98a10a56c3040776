//! `store`: what an eventually consistent store must guarantee.

use super::skips::Skips;
use crate::names::Names;
use crate::verdict::Violations;
use crate::{Bound, Invariant, Keepers, Law, Outcome};
use sim::history::{Digest, Event, Fact, Id};
use sim::plan::Plan;
use std::collections::{BTreeMap, BTreeSet};

mod key;
mod last_write;
mod misses;
mod revisions;

use key::{Index, Key, Snapshot};
use last_write::Lag;
pub use misses::{Fate, Losses, LostWrite, Miss, Summary, lost_writes};
use misses::{Missed, Proof};
use revisions::Revisions;

/// The store invents nothing. After healing, its replicas have the same values: everything that was written
/// and not replaced. A client's session sees its own writes, and nothing older than what it has seen.
pub const LAW: Law = Law {
    name: "store",
    sentence: "no acknowledged write is lost; replicas converge; sessions read their own writes",
    needs: "a read that is answered, or replicas that report their data after the faults",
    survives: &[Bound::Disks { of: Keepers::Store, most: 1 }],
    make: |plan| Box::new(Store::new(plan)),
};

/// The state of the law. Sources: DeCandia et al. 2007 ("Dynamo", version histories), Terry et al. 1994
/// (session guarantees). Concurrent writes may both remain, and a stale read outside a session is allowed.
struct Store {
    names: Names,
    keys: BTreeMap<String, Key>,
    operations: BTreeMap<Id, Operation>,
    /// Texts of values, where the history has them.
    texts: BTreeMap<Digest, String>,
    /// Acknowledged changes that reads missed, by key and value.
    misses: BTreeMap<(String, Option<Digest>), Vec<Missed>>,
    lag: Lag,
    revisions: Revisions,
    skips: Skips,
    violations: Violations,
    seen: u64,
    /// When the last fault began that a read has followed, and the last read that was answered.
    asked_after_ns: u64,
    answered_ns: u64,
    healed: bool,
    drained: bool,
}

/// An operation in progress.
enum Operation {
    Change { key: String, value: Option<Digest> },
    Read(Read),
}

/// A read, and what was known when it began.
struct Read {
    key: String,
    session: Option<Snapshot>,
    begun_ns: u64,
    /// The last acknowledged change, and what it proves if the read misses that.
    expected: Option<(Index, Proof)>,
}

impl Store {
    fn new(plan: &Plan) -> Self {
        Self {
            names: Names::of(plan),
            keys: BTreeMap::new(),
            operations: BTreeMap::new(),
            texts: BTreeMap::new(),
            misses: BTreeMap::new(),
            lag: Lag::of(plan),
            revisions: Revisions::default(),
            skips: Skips::default(),
            violations: Violations::default(),
            seen: 0,
            asked_after_ns: 0,
            answered_ns: 0,
            healed: false,
            drained: false,
        }
    }

    fn add(&mut self, at_ns: u64, shape: &str, id: Option<Id>, message: String, events: &[&Event]) {
        let lines = events.iter().map(|event| self.line(event)).collect();
        self.violations.add_all(at_ns, shape, id, message, lines);
    }

    /// An event as a line, with the texts of its values.
    fn line(&self, event: &Event) -> String {
        let mut line = self.names.line(event);
        let values = match &event.fact {
            Fact::Write { value, .. } => std::slice::from_ref(value),
            Fact::Found { values, .. } | Fact::Hold { values, .. } => &values[..],
            _ => &[],
        };
        for value in values {
            if let Some(text) = self.texts.get(value) {
                line = line.replace(&value.to_string(), &format!("{text:?}"));
            }
        }
        line
    }

    fn change(&mut self, event: &Event, id: Id, key: &str, value: Option<Digest>, over: &[Digest]) {
        self.keys.entry(key.to_owned()).or_default().add(id, value, over, event);
        self.operations.insert(id, Operation::Change { key: key.to_owned(), value });
    }

    fn written(&mut self, at_ns: u64, id: Id) {
        if let Some(Operation::Change { key, value }) = self.operations.remove(&id)
            && let Some(state) = self.keys.get_mut(&key)
        {
            state.acknowledge(at_ns, id, value);
        }
    }

    fn not_written(&mut self, event: &Event, id: Id) {
        let Some(Operation::Change { key, value }) = self.operations.remove(&id) else { return };
        let Some(mut state) = self.keys.remove(&key) else { return };
        state.fail(id, value);
        let is_seen = |value: &Digest| state.sessions.values().any(|session| session.has_seen(*value));
        let seen = Vec::from_iter(value.filter(is_seen));
        self.judge_failed(event, (&key, &state), &seen);
        self.keys.insert(key, state);
    }

    /// Reports those of a key's `values` that only failed writes had.
    fn judge_failed(&mut self, event: &Event, (key, state): (&str, &Key), values: &[Digest]) {
        for change in values.iter().filter_map(|value| state.failed(*value)) {
            let message = format!("`{key}` has the value of write {}, which had failed", change.id);
            self.add(
                event.at_ns,
                "a failed write has an effect",
                Some(change.id),
                message,
                &[&change.event, event],
            );
        }
    }

    fn read(&mut self, event: &Event, id: Id, key: &str, session: bool) {
        self.asked_after_ns = self.lag.begun_ns;
        let state = self.keys.get(key);
        let expected = state.and_then(|state| self.lag.expected(event.at_ns, state));
        let then = || state.map(|state| state.snapshot(id.client())).unwrap_or_default();
        let session = session.then(then);
        let read = Read { key: key.to_owned(), session, begun_ns: event.at_ns, expected };
        self.operations.insert(id, Operation::Read(read));
    }

    fn answered(&mut self, id: Id) -> Option<Read> {
        let Operation::Read(read) = self.operations.remove(&id)? else { return None };
        self.answered_ns = self.answered_ns.max(read.begun_ns);
        Some(read)
    }

    fn found(&mut self, event: &Event, id: Id, values: &[Digest]) {
        let Some(read) = self.answered(id) else { return };
        self.seen += 1;
        let (key, client) = (read.key.clone(), id.client());
        let mut state = self.keys.remove(&key).unwrap_or_default();
        for value in values.iter().filter(|value| state.of(**value).is_none()) {
            let value = self.text(*value);
            let message = format!("read {id} of `{key}` found {value}, which was never written");
            self.add(event.at_ns, "invented", Some(id), message, &[event]);
        }
        self.judge_failed(event, (&key, &state), values);
        self.found_again(event.at_ns, &key, values, state.last_id());
        state.read_ns = state.read_ns.max(Some(read.begun_ns));
        let first = values.first().copied();
        match read.session {
            Some(then) if state.holds_the_last_write => {
                self.judge_plain(event, id, (&key, &state), first, &read);
                self.judge_session(event, id, (&key, &state), first, then);
            }
            Some(then) => self.judge_versions(event, id, (&key, &mut state), values, then),
            None if state.holds_the_last_write => self.judge_plain(event, id, (&key, &state), first, &read),
            None => {}
        }
        values.iter().for_each(|value| state.see(client, *value));
        self.keys.insert(key, state);
    }

    /// A session reads a key that keeps concurrent values.
    fn judge_versions(
        &mut self,
        event: &Event,
        id: Id,
        (key, state): (&str, &mut Key),
        values: &[Digest],
        then: Snapshot,
    ) {
        for value in values {
            let Some(newer) = state.newer_seen(id.client(), then, *value) else { continue };
            let value = self.text(*value);
            let message =
                format!("read {id} of `{key}` found {value}, which is older than what its session had seen");
            self.add(event.at_ns, "a session went back", Some(id), message, &[&newer.event, event]);
        }
        // Values that some write may have replaced already can be missing.
        if let Some(change) = state.missing_seen(id.client(), then, values) {
            let message = format!("read {id} of `{key}` misses a value that its session had seen");
            self.add(event.at_ns, "a session lost something", Some(id), message, &[&change.event, event]);
        }
    }

    /// A value for people: its text if the history has that, or its digest.
    fn text(&self, value: Digest) -> String {
        self.texts.get(&value).map_or_else(|| value.to_string(), |text| format!("{text:?}"))
    }

    fn hold(&mut self, event: &Event, key: &str, values: &[Digest]) {
        if self.healed {
            self.seen += 1;
            self.answered_ns = event.at_ns;
            self.found_again(event.at_ns, key, values, self.keys.get(key).and_then(Key::last_id));
            let mut state = self.keys.remove(key).unwrap_or_default();
            self.judge_failed(event, (key, &state), values);
            state.read_ns = Some(event.at_ns);
            state.holds.insert(event.node, (values.iter().copied().collect(), event.clone()));
            self.keys.insert(key.to_owned(), state);
        }
    }

    /// The faults are over and the service is idle.
    fn settle(&mut self, event: &Event) {
        let at_ns = event.at_ns;
        let keys = std::mem::take(&mut self.keys);
        let anybody_says = keys.values().any(|state| !state.holds.is_empty());
        for (key, state) in keys.iter().filter(|(_, state)| anybody_says && state.holds.is_empty()) {
            for change in state.kept() {
                if let Some(value) = change.value.filter(|value| !state.replaced.contains(value)) {
                    let value = self.text(value);
                    let message = format!("no replica has `{key}`, to which {value} was written");
                    self.miss(key, (change, None), event, Proof::Final);
                    self.add(at_ns, "forgotten", Some(change.id), message, &[&change.event, event]);
                }
            }
        }
        for (key, state) in keys.iter().filter(|(_, state)| !state.holds.is_empty()) {
            self.settle_key(at_ns, key, state);
        }
        self.keys = keys;
    }

    fn settle_key(&mut self, at_ns: u64, key: &str, state: &Key) {
        let (first, holding) = state.holds.values().next().expect("it is not empty");
        if let Some((_, other)) = state.holds.values().find(|(values, _)| values != first) {
            let message = format!("replicas have different values of `{key}` after the faults");
            self.add(at_ns, "replicas differ", None, message, &[holding, other]);
        }
        let held: BTreeSet<Digest> = state.holds.values().flat_map(|(values, _)| values).copied().collect();
        for value in held.iter().filter(|value| state.of(**value).is_none()) {
            let value = self.text(*value);
            let message = format!("`{key}` has the value {value}, which was never written");
            self.add(at_ns, "invented", None, message, &[holding]);
        }
        if state.holds_the_last_write {
            return self.settle_last_write(at_ns, key, state);
        }
        let replaced = state.replaced_for_good();
        for value in &held {
            if let Some(by) = replaced.get(value) {
                let what = if by.value.is_some() { "replaced" } else { "deleted" };
                let message = format!("`{key}` has the value {} again, which was {what}", self.text(*value));
                let holder = state.holds.values().find(|(values, _)| values.contains(value));
                let holder = holder.map_or(holding, |(_, holding)| holding);
                self.add(at_ns, "risen from the dead", Some(by.id), message, &[&by.event, holder]);
            }
        }
        for change in state.kept() {
            let lost = |value: &Digest| !held.contains(value) && !state.replaced.contains(value);
            if let Some(value) = change.value.filter(lost) {
                let value = self.text(value);
                let message =
                    format!("`{key}` lost the value {value}, which was acknowledged and never replaced");
                self.miss(key, (change, None), holding, Proof::Final);
                self.add(at_ns, "lost", Some(change.id), message, &[&change.event, holding]);
            }
        }
    }
}

impl Invariant for Store {
    fn observe(&mut self, event: &Event) {
        self.revisions.observe(event);
        self.skips.observe(event);
        match &event.fact {
            Fact::Write { id, key, value, over } => self.change(event, *id, key, Some(*value), over),
            Fact::Delete { id, key, over } => self.change(event, *id, key, None, over),
            Fact::CompareAndSet { id, key, value, .. } => {
                self.change(event, *id, key, Some(*value), &[Digest::ANY])
            }
            Fact::NotWritten { id } => self.not_written(event, *id),
            Fact::Sum { id, .. } => drop(self.answered(*id)),
            Fact::Written { id } => self.written(event.at_ns, *id),
            Fact::Read { id, key, session } => self.read(event, *id, key, *session),
            Fact::Value { value, text } => drop(self.texts.insert(*value, text.clone())),
            Fact::Found { id, values } => self.found(event, *id, values),
            Fact::Hold { key, values } => self.hold(event, key, values),
            Fact::FaultStart { fault, .. } => self.lag.begun(event.at_ns, *fault),
            Fact::FaultEnd { fault } => self.lag.ended(event.at_ns, *fault),
            Fact::Healed {} => self.healed = true,
            Fact::Late { keys: true, .. } => super::late::report(event, &self.names, &mut self.violations),
            Fact::End { .. } => {
                self.settle_missed(event.at_ns);
                // A lost write breaks the history of revisions too, and is one failure.
                if self.violations.are_all(super::late::SHAPE) {
                    self.revisions.report(&self.names, &mut self.violations);
                }
            }
            Fact::Drained {} => {
                self.drained = true;
                self.settle(event);
            }
            _ => {}
        }
    }

    fn broken(&self) -> bool {
        !self.violations.is_empty()
    }

    fn remark(&self) -> Option<String> {
        self.skips.after([])
    }

    fn finish(self: Box<Self>) -> Outcome {
        let kept = || self.keys.values().any(|state| state.last_kept.is_some());
        let gaps = [
            (!self.drained, "the run ended before all replicas had said what they hold"),
            (self.seen > 0 && self.answered_ns < self.asked_after_ns, "all reads since a fault have failed"),
        ];
        let gap = gaps.into_iter().find(|(is_open, _)| *is_open && self.healed && kept());
        let unknown = gap.map(|(_, why)| why.to_owned());
        Outcome {
            violations: self.violations.into_vec(),
            exercised: self.seen + self.revisions.answers,
            unknown,
        }
    }
}
