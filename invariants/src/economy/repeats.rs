//! Requests that clients of unedited programs send again, or give up. Programs record no setbacks of their own.
//!
//! Which nodes a request passes is unknown, so any fault explains it. One that may break connections does so for ever, since a
//! pool may keep a broken one for any time.

use super::causes::SETTLE_NS;
use crate::table::Table;
use sim::fault::{Group, Inject};
use sim::history::{Event, Fact, Id, NodeIndex};
use sim::plan::Plan;
use std::collections::BTreeSet;

pub(super) struct Repeats {
    /// By fault: whether it only delays, and so breaks no connection.
    only_delays: Vec<bool>,
    faults: u32,
    /// The end of the effects of faults that are over.
    explained_until_ns: u64,
    /// Clients that had an answer. Before that, one may look for a node that serves it.
    served: BTreeSet<(NodeIndex, u32)>,
    /// Nodes whose clients say `submit`, and number themselves.
    submitting: BTreeSet<NodeIndex>,
    /// Open requests of served clients, and when each was first sent.
    sent_ns: Table<Id, u64>,
}

impl Repeats {
    /// `None` unless the system is one of unedited programs.
    pub(super) fn of(plan: &Plan) -> Option<Self> {
        let programs: BTreeSet<&str> = sim::stack::program_roles(&plan.settings).collect();
        let only_delays =
            |inject: &Inject| matches!(inject, Inject::Pause(_)) || inject.kind().group == Group::Host;
        plan.nodes.iter().all(|node| node.is_client() || programs.contains(node.role.as_str())).then(|| {
            Self {
                only_delays: plan.faults.iter().map(|fault| only_delays(&fault.inject)).collect(),
                faults: 0,
                explained_until_ns: 0,
                served: BTreeSet::new(),
                submitting: BTreeSet::new(),
                sent_ns: Table::default(),
            }
        })
    }

    /// The request that `event` repeats or ends in vain, and which of these, if no fault explains it.
    pub(super) fn observe(&mut self, event: &Event) -> Option<(Id, &'static str)> {
        let submits = self.submitting.contains(&event.node);
        let client = |id: Id| (event.node, if submits { id.client() } else { 0 });
        match event.fact {
            Fact::Submit { id, .. } => {
                self.submitting.insert(event.node);
                return self.send(id, (event.node, id.client()), event.at_ns);
            }
            Fact::Write { id, .. } | Fact::Delete { id, .. } | Fact::Read { id, .. } if !submits => {
                return self.send(id, client(id), event.at_ns);
            }
            Fact::GiveUp { id } | Fact::Refuse { id, status: 500.. } => {
                let sent_ns = self.sent_ns.remove(&id)?;
                return self.is_unexplained(sent_ns).then_some((id, "fails"));
            }
            Fact::Written { id }
            | Fact::Found { id, .. }
            | Fact::Receive { id, .. }
            | Fact::Refuse { id, .. } => {
                self.served.insert(client(id));
                self.sent_ns.remove(&id);
            }
            Fact::FaultStart { .. } => self.faults += 1,
            Fact::FaultEnd { fault } => {
                let only_delays = self.only_delays.get(fault as usize).is_some_and(|only| *only);
                let until_ns = if only_delays { event.at_ns.saturating_add(SETTLE_NS) } else { u64::MAX };
                (self.faults, self.explained_until_ns) =
                    (self.faults.saturating_sub(1), until_ns.max(self.explained_until_ns));
            }
            // Even a fault that only delays can make a process end.
            Fact::Exit { .. } if !self.is_unexplained(event.at_ns) => self.explained_until_ns = u64::MAX,
            Fact::Stage { .. } => self.explained_until_ns = u64::MAX,
            _ => {}
        }
        None
    }

    fn send(&mut self, id: Id, client: (NodeIndex, u32), at_ns: u64) -> Option<(Id, &'static str)> {
        if let Some(sent_ns) = self.sent_ns.get(&id) {
            return self.is_unexplained(*sent_ns).then_some((id, "is sent again"));
        }
        if self.served.contains(&client) {
            self.sent_ns.insert(id, at_ns);
        }
        None
    }

    fn is_unexplained(&self, since_ns: u64) -> bool {
        self.faults == 0 && since_ns >= self.explained_until_ns
    }
}
