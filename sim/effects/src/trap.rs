//! Holds back the messages at which a fault is aimed.

use crate::learned::Behaviour;
use crate::traffic::Step;
use decode::{Call, Verb};
use sim::history::NodeIndex;
use sim::net::tap::Stream;
use std::collections::{BTreeSet, VecDeque};
use std::task::Waker;

/// What a trap waits for. A key is that of a [step](crate::traffic::Step).
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Prey {
    /// A call, before it is sent, after this many others of its key.
    Call(String, usize),
    /// The answer to a call, once the callee has done it.
    Answer(String, usize),
    /// All calls with a key.
    Calls(String),
    /// Those of them that repeat one of these calls.
    Repeats(String, BTreeSet<String>),
    /// The answers to all calls with a key.
    Answers(String),
    /// The answer to a poll of this role that finds something.
    Find(String),
    /// All that one role sends to another.
    Link(String, String),
    /// The ways out of the broker with this role: polls, and what it sends to clients except on the publisher's connection.
    Deliveries(String, Stream),
    /// All calls that write.
    Writes,
    /// Those to this role.
    WritesTo(String),
    /// Those to these tables.
    WritesIn(BTreeSet<String>),
}

impl Prey {
    /// The call of step `at`.
    pub(crate) fn call(path: &[Step], at: usize) -> Self {
        Self::Call(path[at].key.clone(), earlier(path, at))
    }

    /// The moments between a request's reads and its writes. Its first write may come before its reads, as for an idempotency key
    /// or a rate limit.
    pub(crate) fn before_writes(behaviour: &Behaviour) -> Vec<Self> {
        let changes = Some(behaviour.changes.clone()).filter(|tables| !tables.is_empty());
        [Self::Writes].into_iter().chain(changes.map(Self::WritesIn)).collect()
    }

    /// The answer to it.
    pub(crate) fn answer(path: &[Step], at: usize) -> Self {
        Self::Answer(path[at].key.clone(), earlier(path, at))
    }
}

fn earlier(path: &[Step], at: usize) -> usize {
    path[..at].iter().filter(|other| other.key == path[at].key).count()
}

/// A connection that is held.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Caught {
    pub(crate) stream: Stream,
    pub(crate) caller: NodeIndex,
    pub(crate) callee: NodeIndex,
}

#[derive(Debug, Default)]
pub(crate) struct Trap {
    pub(crate) prey: Option<Prey>,
    /// Whether [`Prey::Repeats`] also takes calls that it doesn't know yet.
    pub(crate) takes_new: bool,
    pub(crate) caught: VecDeque<Caught>,
    /// The task that takes what is caught.
    pub(crate) hunter: Option<Waker>,
}

impl Trap {
    /// Whether to hold the call of `step`.
    pub(crate) fn wants_call(&mut self, Step { key, to, .. }: &Step, call: &Call) -> bool {
        let is_write = call.verb != Verb::Read;
        match &mut self.prey {
            Some(Prey::Repeats(wanted, known)) if wanted == key => {
                known.extend(self.takes_new.then(|| call.text.clone()));
                known.contains(&call.text)
            }
            // It is no step of the path: its commit is.
            Some(Prey::Call(..)) if call.verb == Verb::Write && call.in_transaction => false,
            Some(Prey::Call(..)) => self.is_due(key),
            Some(Prey::Calls(wanted)) => wanted == key,
            Some(Prey::Writes) => is_write,
            Some(Prey::WritesTo(wanted)) => is_write && wanted == to,
            Some(Prey::WritesIn(tables)) => is_write && tables.contains(&format!("{to}.{}", call.object)),
            _ => false,
        }
    }

    /// Whether to hold the answer to a call with `key`.
    pub(crate) fn wants_answer(&mut self, key: &str) -> bool {
        match &self.prey {
            Some(Prey::Answer(..)) => self.is_due(key),
            Some(Prey::Answers(wanted)) => wanted == key,
            _ => false,
        }
    }

    pub(crate) fn wants_find(&self, from: &str) -> bool {
        matches!(&self.prey, Some(Prey::Find(role)) if role == from)
    }

    pub(crate) fn wants_link(&self, from: &str, to: &str) -> bool {
        matches!(&self.prey, Some(Prey::Link(one, other)) if one == from && other == to)
    }

    pub(crate) fn wants_delivery(&self, from: &str, to: &str, on: Stream) -> bool {
        // A cluster needs its peers to confirm the message.
        from != to && matches!(&self.prey, Some(Prey::Deliveries(broker, but)) if broker == to && *but != on)
    }

    pub(crate) fn wants_poll(&self, Step { from, to, .. }: &Step) -> bool {
        from != to && matches!(&self.prey, Some(Prey::Deliveries(broker, _)) if broker == to)
    }

    /// Counts a call. A trap for a single one is sprung by it.
    fn is_due(&mut self, key: &str) -> bool {
        let Some(Prey::Call(wanted, others) | Prey::Answer(wanted, others)) = &mut self.prey else {
            return false;
        };
        if wanted != key {
            return false;
        }
        let is_due = *others == 0;
        *others = others.saturating_sub(1);
        self.prey.take_if(|_| is_due).is_some()
    }

    pub(crate) fn catch(&mut self, caught: Caught) {
        self.caught.push_back(caught);
        self.hunter.take().into_iter().for_each(Waker::wake);
    }
}
