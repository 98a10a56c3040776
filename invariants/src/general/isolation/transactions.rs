//! The transactions of a history.

use sim::history::{Event, Fact, Id, Isolation, ListStep, NodeIndex};
use std::collections::BTreeMap;

/// One attempt of a request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Transaction {
    /// The request.
    pub id: Id,
    /// Its client's node.
    pub node: NodeIndex,
    /// The level that the database must keep.
    pub level: Isolation,
    /// Its steps. Reads have their results once it is committed.
    pub steps: Vec<ListStep>,
    /// When it began, in nanoseconds.
    pub begun_ns: u64,
    /// How it ended.
    pub ending: Ending,
}

/// How a transaction ended, and when its client learnt that, in nanoseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Ending {
    /// It is committed.
    Committed(u64),
    /// It had no effect.
    Aborted(u64),
    /// It may be committed, at any time after its start.
    Unknown,
}

impl Transaction {
    pub(super) fn committed_ns(&self) -> Option<u64> {
        match self.ending {
            Ending::Committed(at_ns) => Some(at_ns),
            Ending::Aborted(_) | Ending::Unknown => None,
        }
    }

    /// The last event that has its steps.
    pub(super) fn last_event(&self) -> Event {
        let (id, node, steps) = (self.id, self.node, self.steps.clone());
        match self.committed_ns() {
            Some(at_ns) => Event { at_ns, node, fact: Fact::Commit { id, steps } },
            None => {
                Event { at_ns: self.begun_ns, node, fact: Fact::Transact { id, level: self.level, steps } }
            }
        }
    }
}

/// Collects the transactions of a history.
#[derive(Debug, Default)]
pub struct Transactions {
    all: Vec<Transaction>,
    /// The index of each request's latest transaction, until it ends.
    open: BTreeMap<Id, usize>,
}

impl Transactions {
    /// Reads the next event.
    pub fn observe(&mut self, event: &Event) {
        let Event { at_ns, node, fact } = event;
        match fact {
            Fact::Transact { id, level, steps } => {
                self.open.insert(*id, self.all.len());
                self.all.push(Transaction {
                    id: *id,
                    node: *node,
                    level: *level,
                    steps: steps.clone(),
                    begun_ns: *at_ns,
                    ending: Ending::Unknown,
                });
            }
            Fact::Commit { id, steps } => {
                if let Some(index) = self.open.remove(id) {
                    self.all[index].steps.clone_from(steps);
                    self.all[index].ending = Ending::Committed(*at_ns);
                }
            }
            Fact::Abort { id, .. } => {
                if let Some(index) = self.open.remove(id) {
                    self.all[index].ending = Ending::Aborted(*at_ns);
                }
            }
            _ => {}
        }
    }

    /// All so far, in the order in which they began.
    pub fn all(&self) -> &[Transaction] {
        &self.all
    }
}
