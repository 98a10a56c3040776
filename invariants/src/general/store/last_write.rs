//! Keys that hold only their last write, as in Redis or a database table.

use super::key::{Change, Index, Key, Snapshot};
use super::misses::Proof;
use super::{Read, Store};
use crate::tolerances::LAG_NS;
use sim::description::System;
use sim::history::{Digest, Event, Id};
use sim::plan::Plan;
use std::collections::BTreeSet;

/// Whether replicas may lag, so that a read outside a session misses a write that isn't lost.
pub(super) struct Lag {
    /// Whether there is only one server.
    is_alone: bool,
    /// Active faults, and when the last of the others ended.
    faults: BTreeSet<u32>,
    calm_since_ns: u64,
    /// When the last fault began.
    pub(super) begun_ns: u64,
}

impl Lag {
    pub(super) fn of(plan: &Plan) -> Self {
        let servers: usize =
            System::of(plan).roles.iter().filter(|role| role.is_server()).map(|role| role.nodes.len()).sum();
        Self { is_alone: servers == 1, faults: BTreeSet::new(), calm_since_ns: 0, begun_ns: 0 }
    }

    pub(super) fn begun(&mut self, at_ns: u64, fault: u32) {
        self.faults.insert(fault);
        self.begun_ns = at_ns;
    }

    pub(super) fn ended(&mut self, at_ns: u64, fault: u32) {
        self.faults.remove(&fault);
        self.calm_since_ns = at_ns;
    }

    /// The change that a read should find if it begins now, and what it proves if it doesn't.
    pub(super) fn expected(&self, at_ns: u64, state: &Key) -> Option<(Index, Proof)> {
        let last = state.last_kept?;
        let is_calm = self.faults.is_empty() && self.calm_since_ns + LAG_NS <= at_ns;
        let is_settled = state.changes[last].kept_ns.is_some_and(|kept_ns| kept_ns + LAG_NS <= at_ns);
        Some((last, if self.is_alone || is_calm && is_settled { Proof::Read } else { Proof::Weak }))
    }
}

impl Store {
    /// A client reads `value` in its session, which had seen `then`.
    pub(super) fn judge_session(
        &mut self,
        event: &Event,
        id: Id,
        (key, state): (&str, &Key),
        value: Option<Digest>,
        then: Snapshot,
    ) {
        let Some(latest) = then.latest else { return };
        let Some(old) = state.is_older(value, latest) else { return };
        let missing = &state.changes[latest];
        let message = format!(
            "`{key}` went back to {}: read {id} misses {}, which its client had seen",
            self.value_of(old),
            self.write(missing)
        );
        let events: Vec<_> =
            old.into_iter().chain([missing]).map(|change| &change.event).chain([event]).collect();
        if let Some(missed) = self.miss(key, (missing, old), event, Proof::Read) {
            missed.report = None;
        }
        self.add(event.at_ns, "a session went back", Some(id), message, &events);
    }

    /// A client reads `value`. Replicas may lag, so only a write that stays away is lost.
    pub(super) fn judge_plain(
        &mut self,
        event: &Event,
        id: Id,
        (key, state): (&str, &Key),
        value: Option<Digest>,
        read: &Read,
    ) {
        let Some((latest, proof)) = read.expected else { return };
        let Some(old) = state.is_older(value, latest) else { return };
        let missing = &state.changes[latest];
        let message = format!("{}: read {id} finds {}", self.loss(key, missing), self.value_of(old));
        let events = old.into_iter().chain([missing]).map(|change| &change.event).chain([event]);
        let lines = events.map(|event| self.line(event)).collect();
        if let Some(missed) = self.miss(key, (missing, old), event, proof).filter(|_| proof == Proof::Read) {
            missed.report.get_or_insert((id, message, lines));
        }
    }

    /// After healing: some replica of the key has its last write.
    pub(super) fn settle_last_write(&mut self, at_ns: u64, key: &str, state: &Key) {
        let Some(latest) = state.last_kept else { return };
        let mut found = None;
        for (values, holding) in state.holds.values() {
            let Some(old) = state.is_older(values.first().copied(), latest) else { return };
            found.get_or_insert((old, holding));
        }
        if let Some((old, holding)) = found {
            let missing = &state.changes[latest];
            let message = format!("{}: it has {}", self.loss(key, missing), self.value_of(old));
            let events: Vec<_> =
                old.into_iter().chain([missing]).map(|change| &change.event).chain([holding]).collect();
            self.miss(key, (missing, old), holding, Proof::Final);
            self.add(at_ns, "lost", Some(missing.id), message, &events);
        }
    }

    fn loss(&self, key: &str, missing: &Change) -> String {
        format!("`{key}` lost {}, which was acknowledged", self.write(missing))
    }

    fn value_of(&self, old: Option<&Change>) -> String {
        old.map_or("nothing".to_owned(), |old| format!("the older {}", self.write(old)))
    }

    /// A change in words: its value if the history has the text, and its operation.
    fn write(&self, change: &Change) -> String {
        let Some(value) = change.value else { return format!("deletion {}", change.id) };
        match self.texts.get(&value) {
            Some(text) => format!("value {text:?} of write {}", change.id),
            None => format!("write {}", change.id),
        }
    }
}
