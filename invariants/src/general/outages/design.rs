//! The parts that a system of programs is designed to do without, by the nodes of a history.

use sim::description::{MAY_FAIL, Replicas, System};
use sim::history::NodeIndex;
use sim::plan::Plan;
use std::collections::BTreeSet;

pub(super) struct Design {
    system: System,
    nodes: Vec<String>,
    /// The nodes whose replicas the run has shown to elect a leader.
    electing: BTreeSet<String>,
}

impl Design {
    pub(super) fn of(plan: &Plan) -> Self {
        let nodes = plan.nodes.iter().map(|node| node.name.clone()).collect();
        Self { system: System::of(plan), nodes, electing: BTreeSet::new() }
    }

    fn name(&self, node: NodeIndex) -> Option<&String> {
        self.nodes.get(node.0 as usize)
    }

    fn replicas(&self, node: NodeIndex) -> Option<&Replicas> {
        let name = self.name(node)?;
        self.system.replicas.iter().find(|set| set.nodes.contains(name))
    }

    /// Takes the replicas of `node` for a cluster, since the run has shown that they are one.
    pub(super) fn elects(&mut self, node: NodeIndex) {
        let nodes = self.replicas(node).map(|set| set.nodes.clone());
        self.electing.extend(nodes.into_iter().flatten());
    }

    /// Whether another node is meant to take over from `node`, after an election or by a manager.
    pub(super) fn fails_over(&self, node: NodeIndex) -> bool {
        self.replicas(node)
            .is_some_and(|set| set.fails_over() || set.is_needed() && self.electing.contains(&set.nodes[0]))
    }

    /// Whether users do without `node` only once its work has moved to another.
    pub(super) fn is_replaced(&self, node: NodeIndex) -> bool {
        self.replicas(node).is_some_and(Replicas::is_needed)
    }

    /// What a result adds if users weren't served without `nodes`, and it is only a guess that they should be.
    pub(super) fn doubt(&self, nodes: &BTreeSet<NodeIndex>) -> String {
        let mut sets = nodes.iter().filter_map(|node| self.replicas(*node));
        let guessed = sets.find(|set| crate::outage::is_may_fail_guessed(&self.system, set));
        guessed.map_or(String::new(), |set| {
            let (spare, count) = (set.may_fail.value, set.nodes.len());
            format!(
                "; that contradicts the guess that {spare} of {count} may fail, which `{MAY_FAIL}` replaces"
            )
        })
    }

    /// Whether users should be served while all `nodes` are down.
    pub(super) fn can_lose(&self, nodes: &BTreeSet<NodeIndex>) -> bool {
        self.system
            .can_lose(&Vec::from_iter(nodes.iter().filter_map(|node| self.name(*node)).map(String::as_str)))
    }
}
