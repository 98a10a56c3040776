//! The replicas that a claim is about: the nodes of a role, or those of a cluster whose members have roles of their own.

use scenarios::scenario::Scenario;
use sim::description::Group;
use sim::stack::{CLUSTER, listed_roles};
use std::collections::BTreeMap;

type Settings = BTreeMap<String, String>;

fn cluster_of<'a>(settings: &'a Settings, role: &str) -> Option<&'a String> {
    settings.get(&format!("{role}.{CLUSTER}")).filter(|name| !name.is_empty())
}

/// What claims call `group`: its only role, or else its cluster or the list of its roles.
pub(crate) fn name(settings: &Settings, group: &Group) -> String {
    let cluster = cluster_of(settings, &group.roles[0]).filter(|_| group.roles.len() > 1);
    cluster.cloned().unwrap_or_else(|| group.roles.join(", "))
}

/// Whether the nodes of `role` are among the replicas with this `name`.
pub(crate) fn has(topology: &Scenario, name: &str, role: &str) -> bool {
    listed_roles(name).any(|own| own == role)
        || cluster_of(&topology.settings, role).is_some_and(|own| own == name)
}

/// The number of the replicas with this `name`.
pub(crate) fn count(topology: &Scenario, name: &str) -> u32 {
    topology.nodes.iter().filter(|nodes| has(topology, name, &nodes.role)).map(|nodes| nodes.count).sum()
}
