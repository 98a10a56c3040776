//! Members of a cluster that give up waiting for the others when they start, and leave the next attempt to their supervisor.

use crate::tolerances::GIVES_UP_NS;
use sim::history::{Event, Fact, NodeIndex};
use sim::plan::Plan;
use sim::stack::CLUSTER;
use std::collections::{BTreeMap, BTreeSet};

pub(super) struct Patience {
    /// By member, when it started last.
    booted_ns: BTreeMap<NodeIndex, u64>,
    active: BTreeSet<u32>,
    /// When a fault ended last.
    calm_ns: u64,
}

impl Patience {
    pub(super) fn new(plan: &Plan) -> Self {
        let is_member = |role: &str| plan.settings.contains_key(&format!("{role}.{CLUSTER}"));
        let members = (0..).zip(&plan.nodes).filter(|(_, node)| is_member(&node.role));
        let booted_ns = members.map(|(index, _)| (NodeIndex(index), 0)).collect();
        Self { booted_ns, active: BTreeSet::new(), calm_ns: 0 }
    }

    pub(super) fn observe(&mut self, event: &Event) {
        match event.fact {
            Fact::Boot { .. } => {
                _ = self.booted_ns.entry(event.node).and_modify(|at_ns| *at_ns = event.at_ns)
            }
            Fact::FaultStart { fault, .. } => _ = self.active.insert(fault),
            Fact::FaultEnd { fault } => (_, self.calm_ns) = (self.active.remove(&fault), event.at_ns),
            _ => {}
        }
    }

    /// Whether this `exit` comes when a member's wait is over, and faults have lasted into the second half of that wait.
    pub(super) fn has_run_out(&self, exit: &Event) -> bool {
        self.booted_ns.get(&exit.node).is_some_and(|booted_ns| {
            GIVES_UP_NS.contains(&(exit.at_ns - booted_ns))
                && (!self.active.is_empty() || self.calm_ns > booted_ns + GIVES_UP_NS.start / 2)
        })
    }
}
