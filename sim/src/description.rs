//! What a system is: its roles, which of them are replicas, how many may fail, and what its workload can do.
//!
//! [`System`] is a pure function of a plan, and isn't stored. Laws, the planner, sweeps, reviews and pages ask it, and don't read
//! commands or the names of images themselves. Each answer has a [`Basis`]. A guess may have more of a run judged, but never gives
//! a longer limit or an excuse, so an argument that a program ignores can't turn a violation into a pass.

mod activity;
mod command;
mod keys;
pub mod map;
mod product;
pub mod products;
mod replicas;
mod role;
mod workload;

pub use activity::{Activity, Phase};
pub use keys::{DUTY, FAILOVER, GIVES_UP_AFTER, KIND, MAY_FAIL, ONCE, PRODUCT, check_keys, runs_once};
pub use product::{Duty, Failover, Product};
pub use replicas::{Group, Replicas};
pub use role::{Kind, Role};
pub use workload::{Cure, Work, Workload};

use crate::plan::{NodePlan, Plan};
use keys::Keys;
use map::Map;
use std::collections::BTreeMap;

/// Where an answer comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Basis {
    /// The scenario says so.
    Declared,
    /// It follows from the row of a product or a workload, or from what the scenario declares.
    Known,
    /// It is the plainest reading of the scenario, and may be wrong.
    Guessed,
    /// The [map] shows it.
    Observed,
}

/// An answer of a [`System`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize)]
#[non_exhaustive]
pub struct Answer<T> {
    /// The answer itself.
    pub value: T,
    /// Where it comes from.
    pub basis: Basis,
}

impl<T> Answer<T> {
    fn declared(value: T) -> Self {
        Self { value, basis: Basis::Declared }
    }

    fn observed(value: T) -> Self {
        Self { value, basis: Basis::Observed }
    }

    fn known(value: T) -> Self {
        Self { value, basis: Basis::Known }
    }

    fn guessed(value: T) -> Self {
        Self { value, basis: Basis::Guessed }
    }

    /// Whether it is a guess.
    pub fn is_guessed(&self) -> bool {
        self.basis == Basis::Guessed
    }
}

/// The description of a system.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct System {
    /// What its users do.
    pub workload: &'static Workload,
    /// Its roles by name, without that of the built-in clients.
    pub roles: Vec<Role>,
    /// Its nodes as sets of replicas. Each role is in one set, which may have a single node.
    pub replicas: Vec<Replicas>,
}

impl System {
    /// The system of `plan`.
    pub fn of(plan: &Plan) -> Self {
        Self::new(&plan.settings, &plan.nodes)
    }

    /// The system of a plan that will have these `settings` and `nodes`.
    pub fn new(settings: &BTreeMap<String, String>, nodes: &[NodePlan]) -> Self {
        let (keys, workload) = (Keys(settings), Workload::of(settings));
        let roles = role::all(keys, nodes, workload, &Map::of(settings).unwrap_or_default());
        Self { workload, replicas: replicas::all(keys, nodes, workload, &roles), roles }
    }

    /// The role with this `name`.
    pub fn role(&self, name: &str) -> Option<&Role> {
        self.roles.iter().find(|role| role.name == name)
    }

    /// Whether the program of `role` is meant to end.
    pub fn ends(&self, role: &str) -> bool {
        self.role(role).is_some_and(|role| role.ends)
    }

    /// The sets of two or more replicas.
    pub fn groups(&self) -> Vec<Group> {
        let managers = || self.replicas.iter().filter(|set| set.duty.value.manages());
        let group = |set: &Replicas| Group {
            roles: set.roles.clone(),
            nodes: set.nodes.clone(),
            managers: match set.failover.value == Failover::Manager && !set.duty.value.manages() {
                true => managers().flat_map(|set| set.nodes.clone()).collect(),
                false => Vec::new(),
            },
        };
        self.replicas.iter().filter(|set| set.nodes.len() > 1).map(group).collect()
    }

    /// Whether it has nodes that take over from each other, after an election or by a manager. That gives the whole
    /// system more time to recover, so a guess doesn't count.
    pub fn has_failover(&self) -> bool {
        self.replicas.iter().any(|set| set.fails_over() && !set.failover.is_guessed())
    }

    /// Whether users should be served while all of these `nodes` are down.
    pub fn can_lose(&self, nodes: &[&str]) -> bool {
        let down = |set: &Replicas| set.nodes.iter().filter(|node| nodes.contains(&node.as_str())).count();
        let are_servers = self.replicas.iter().map(down).sum::<usize>() == nodes.len();
        let hit = || self.replicas.iter().filter(|set| down(set) > 0);
        let has_no_quorum =
            hit().any(|set| set.duty.value == Duty::Coordinator && 2 * down(set) >= set.nodes.len());
        // A failover needs its managers, and they need their store.
        let managed = hit().filter(|set| set.failover.value == Failover::Manager).count();
        are_servers
            && managed <= usize::from(!has_no_quorum)
            && hit().all(|set| down(set) <= set.may_fail.value)
    }
}

#[cfg(test)]
mod tests;
