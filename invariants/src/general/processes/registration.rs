//! Kafka's brokers, which give up waiting for the others when they start, and leave the next attempt to their supervisor.

use crate::tolerances::{GIVES_UP_NS, SHUTS_DOWN_NS};
use sim::fault::Inject;
use sim::history::{Event, Fact, NodeIndex};
use sim::plan::Plan;
use sim::stack::CLUSTER;
use std::collections::{BTreeMap, BTreeSet};

pub(super) struct RegistrationTimeout {
    /// By broker, when the wait of its last start is over.
    over_ns: BTreeMap<NodeIndex, u64>,
    /// The faults that are pauses.
    pauses: BTreeSet<u32>,
    /// By fault, its start and its nodes.
    active: BTreeMap<u32, (u64, Vec<NodeIndex>)>,
    /// When a fault ended last.
    calm_ns: u64,
}

impl RegistrationTimeout {
    pub(super) fn new(plan: &Plan) -> Self {
        let is_kafka = plan.settings.get("workload.client").is_some_and(|client| client == "kafka");
        let is_member = |role: &str| is_kafka && plan.settings.contains_key(&format!("{role}.{CLUSTER}"));
        let members = (0..).zip(&plan.nodes).filter(|(_, node)| is_member(&node.role));
        let over_ns = members.map(|(index, _)| (NodeIndex(index), GIVES_UP_NS)).collect();
        let pauses = (0..).zip(&plan.faults).filter(|(_, fault)| matches!(fault.inject, Inject::Pause(_)));
        Self {
            over_ns,
            pauses: pauses.map(|(index, _)| index).collect(),
            active: BTreeMap::new(),
            calm_ns: 0,
        }
    }

    pub(super) fn observe(&mut self, event: &Event) {
        let now_ns = event.at_ns;
        match &event.fact {
            Fact::Boot { .. } => {
                _ = self.over_ns.entry(event.node).and_modify(|at_ns| *at_ns = now_ns + GIVES_UP_NS)
            }
            Fact::FaultStart { fault, nodes } => _ = self.active.insert(*fault, (now_ns, nodes.clone())),
            Fact::FaultEnd { fault } => {
                self.calm_ns = now_ns;
                let (start_ns, nodes) = self.active.remove(fault).unwrap_or_default();
                // A paused broker notices only now that its time is up.
                for (_, over_ns) in self.over_ns.iter_mut().filter(|(node, _)| nodes.contains(node)) {
                    if self.pauses.contains(fault) && (start_ns..now_ns).contains(over_ns) {
                        *over_ns = now_ns;
                    }
                }
            }
            _ => {}
        }
    }

    /// Whether this `exit` comes when a broker's wait is over, and faults have lasted into the second half of that wait.
    pub(super) fn has_timed_out(&self, exit: &Event) -> bool {
        self.over_ns.get(&exit.node).is_some_and(|over_ns| {
            (*over_ns..over_ns + SHUTS_DOWN_NS).contains(&exit.at_ns)
                && (!self.active.is_empty() || self.calm_ns > over_ns - GIVES_UP_NS / 2)
        })
    }
}
