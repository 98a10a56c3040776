//! Members of a cluster that give up waiting for the others when they start, and leave the next attempt to their supervisor.

use crate::tolerances::SHUTS_DOWN_NS;
use sim::description::System;
use sim::fault::Inject;
use sim::history::{Event, Fact, NodeIndex};
use sim::plan::{NodePlan, Plan};
use std::collections::{BTreeMap, BTreeSet};

pub(super) struct RegistrationTimeout {
    /// By member, how long it waits, and when the wait of its last start is over.
    waits_ns: BTreeMap<NodeIndex, u64>,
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
        let system = System::of(plan);
        let wait = |(index, node): (u32, &NodePlan)| {
            Some((NodeIndex(index), system.role(&node.role)?.gives_up_ns?.value))
        };
        let waits_ns = BTreeMap::from_iter((0..).zip(&plan.nodes).filter_map(wait));
        let pauses = (0..).zip(&plan.faults).filter(|(_, fault)| matches!(fault.inject, Inject::Pause(_)));
        Self {
            over_ns: waits_ns.clone(),
            waits_ns,
            pauses: pauses.map(|(index, _)| index).collect(),
            active: BTreeMap::new(),
            calm_ns: 0,
        }
    }

    pub(super) fn observe(&mut self, event: &Event) {
        let now_ns = event.at_ns;
        match &event.fact {
            Fact::Boot { .. } => {
                self.over_ns
                    .extend(self.waits_ns.get(&event.node).map(|wait_ns| (event.node, now_ns + wait_ns)));
            }
            Fact::FaultStart { fault, nodes } => _ = self.active.insert(*fault, (now_ns, nodes.clone())),
            Fact::FaultEnd { fault } => {
                self.calm_ns = now_ns;
                let (start_ns, nodes) = self.active.remove(fault).unwrap_or_default();
                // A paused member notices only now that its time is up.
                for (_, over_ns) in self.over_ns.iter_mut().filter(|(node, _)| nodes.contains(node)) {
                    if self.pauses.contains(fault) && (start_ns..now_ns).contains(over_ns) {
                        *over_ns = now_ns;
                    }
                }
            }
            _ => {}
        }
    }

    /// Whether this `exit` comes when a member's wait is over, and faults have lasted into the second half of that wait.
    pub(super) fn has_timed_out(&self, exit: &Event) -> bool {
        self.over_ns.get(&exit.node).is_some_and(|over_ns| {
            (*over_ns..over_ns + SHUTS_DOWN_NS).contains(&exit.at_ns)
                && (!self.active.is_empty() || self.calm_ns > over_ns - self.waits_ns[&exit.node] / 2)
        })
    }
}
