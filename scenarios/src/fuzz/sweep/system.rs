//! The system that a sweep strikes, as its runs without strikes show it.

use super::census::Census;
use super::times::{MILLISECOND, SECOND};
use crate::fuzz::files;
use sim::description::{self, Kind};
use sim::fault::{GracefulStop, Inject, On};
use sim::fs::FileSystem;
use sim::history::NodeIndex;
use sim::plan::{NodePlan, Plan};
use sim::stack::{FILE_SYSTEM, program_roles};
use std::cmp::Reverse;
use std::collections::BTreeMap;

/// The least and the most time that a node is given to serve again, before its next strike.
const RECOVERY_NS: (u64, u64) = (SECOND, 4 * SECOND);
/// The usual time that a supervisor gives a program to stop.
const GRACE_NS: u64 = 10 * SECOND;
/// With fewer replicas, no majority is left to repair damage.
pub(super) const REPLICAS_MIN: usize = 3;
/// Only this many nodes of a role are struck one by one.
const NODES_MAX: usize = 5;

pub(super) struct System {
    /// The plan without strikes, with its warm start.
    pub(super) plan: Plan,
    pub(super) description: description::System,
    /// The roles under test.
    pub(super) roles: Vec<Role>,
    /// Whether it has programs that form a cluster, whose runs are costly and whose recovery may be slow.
    pub(super) is_cluster: bool,
    /// Whether its programs have threads or processes that can race.
    pub(super) has_threads: bool,
}

pub(super) struct Role {
    pub(super) name: String,
    pub(super) nodes: Vec<String>,
    /// The kinds of files that it changes, those with the most calls first.
    pub(super) files: Vec<String>,
    /// Time after which a changed name is durable, and unsynced data isn't yet.
    pub(super) commit_ns: u64,
}

impl System {
    /// Clients are the test, and aren't struck. A program that makes its own requests is struck if it keeps files, as an
    /// embedded store does, or if there is nothing else.
    pub(super) fn of(plan: Plan, start: &Census, steady: &Census) -> Self {
        let description = description::System::of(&plan);
        let is_server =
            |role: &Role| description.role(&role.name).is_some_and(|role| role.kind.value == Kind::Server);
        let asks = |role: &Role| {
            steady.askers.iter().any(|node| node_of(&plan, *node).is_some_and(|node| node.role == role.name))
        };
        let inside = description.roles.iter().filter(|role| !role.is_outside);
        let (servers, others): (Vec<Role>, Vec<Role>) = inside
            .map(|role| Role::of(&role.name, &plan, [start, steady]))
            .partition(|role| is_server(role) && (!asks(role) || !role.files.is_empty()));
        let (embedded, others): (Vec<Role>, Vec<Role>) =
            others.into_iter().partition(|role| asks(role) && !role.files.is_empty());
        let roles =
            [servers, embedded, others].into_iter().find(|roles| !roles.is_empty()).unwrap_or_default();
        Self {
            plan,
            description,
            roles,
            is_cluster: false,
            has_threads: start.has_threads || steady.has_threads,
        }
    }

    /// The role of `node`, if it is under test.
    pub(super) fn role_of(&self, node: NodeIndex) -> Option<&Role> {
        let node = node_of(&self.plan, node)?;
        self.roles.iter().find(|role| role.name == node.role)
    }

    /// Number of nodes with the data of `role`: its own, and those of the roles that it follows or that follow it.
    pub(super) fn copies(&self, role: &Role) -> usize {
        let follows = |role: &Role, other: &Role| {
            self.description.role(&role.name).is_some_and(|role| role.follows.contains(&other.name))
                && role.files.iter().any(|kind| other.files.contains(kind))
        };
        let has_copy =
            |other: &&Role| other.name == role.name || follows(role, other) || follows(other, role);
        self.roles.iter().filter(has_copy).map(|other| other.nodes.len()).sum()
    }

    pub(super) fn is_harness(&self) -> bool {
        self.description.workload.work == description::Work::Harness
    }

    /// How long the drivers of a harness are started.
    pub(super) fn drive_ns(&self) -> u64 {
        let (name, default) = description::Workload::DRIVE_FOR;
        let length_ns =
            sim::duration_text::parse(self.plan.settings.get(name).map_or(default, String::as_str));
        length_ns.unwrap_or(0).max(SECOND)
    }

    /// The nodes that drive a harness, unless they are exempt from faults of the network.
    pub(super) fn drivers(&self) -> Vec<String> {
        let is_open = |role: &&description::Role| {
            let exempt = self.plan.settings.get(&format!("{}.exempt", role.name));
            self.is_harness()
                && role.is_program
                && role.kind.value == Kind::Client
                && exempt.is_none_or(|kinds| !kinds.contains("network"))
        };
        let nodes = self.description.roles.iter().filter(is_open).flat_map(|role| role.nodes.clone());
        without(&Vec::from_iter(nodes), &self.nodes())
    }

    /// All nodes under test.
    pub(super) fn nodes(&self) -> Vec<String> {
        self.roles.iter().flat_map(|role| role.nodes.clone()).collect()
    }

    /// `nodes` and the others; if there are none, the first of them and the rest.
    pub(super) fn sides(&self, nodes: &[String]) -> (Vec<String>, Vec<String>) {
        let all = self.nodes();
        let own = if nodes.len() < all.len() { nodes } else { &nodes[..1] };
        (own.to_vec(), without(&all, own))
    }

    /// The time at this many percent between the warm start and the end of the load, in whole milliseconds.
    pub(super) fn at(&self, percent: u64) -> u64 {
        let warm_ns = self.plan.disk.warm_ns;
        warm_ns + self.plan.duration_ns.saturating_sub(warm_ns) / 100 * percent / MILLISECOND * MILLISECOND
    }

    /// Time after which a packet has most likely arrived. A power loss takes those that haven't.
    pub(super) fn arrival_ns(&self) -> u64 {
        let is_spread = self.plan.nodes.iter().any(|node| !node.domains.is_empty());
        2 * if is_spread { self.plan.network.same_region_ns } else { self.plan.network.same_rack_ns }
    }

    /// Time after a restart at which a node most likely serves or catches up, judging by the first start.
    pub(super) fn recovery_ns(&self) -> u64 {
        self.plan.disk.warm_ns.clamp(RECOVERY_NS.0, RECOVERY_NS.1)
    }
}

pub(super) fn on(nodes: &[String]) -> On {
    On { nodes: nodes.to_vec() }
}

pub(super) fn stop(nodes: &[String]) -> Inject {
    Inject::GracefulStop(GracefulStop { nodes: nodes.to_vec(), grace_ns: GRACE_NS })
}

pub(super) fn without(all: &[String], some: &[String]) -> Vec<String> {
    all.iter().filter(|node| !some.contains(node)).cloned().collect()
}

fn node_of(plan: &Plan, node: NodeIndex) -> Option<&NodePlan> {
    plan.nodes.get(node.0 as usize)
}

impl Role {
    /// Each of its nodes alone, with its number from 0.
    pub(super) fn each(&self) -> impl Iterator<Item = (u32, &[String])> {
        (0..).zip(self.nodes.chunks(1).take(NODES_MAX))
    }

    fn of(name: &str, plan: &Plan, censuses: [&Census; 2]) -> Self {
        let mut calls: BTreeMap<String, u64> = BTreeMap::new();
        for Census { moments, .. } in censuses {
            let kinds = files::kinds(moments);
            let own = moments
                .iter()
                .filter(|moment| node_of(plan, moment.node).is_some_and(|node| node.role == name));
            for path in own.filter_map(files::path).filter(|path| sim::fault::FilePattern::is_state(path)) {
                *calls.entry(kinds[path].clone()).or_default() += 1;
            }
        }
        let is_folder = |kind: &str| {
            kind == "/"
                || calls
                    .keys()
                    .any(|other| other.strip_prefix(kind).is_some_and(|rest| rest.starts_with('/')))
        };
        let mut kinds: Vec<String> = calls.keys().filter(|kind| !is_folder(kind)).cloned().collect();
        kinds.sort_by_key(|kind| Reverse(calls[kind]));
        let usual = if program_roles(&plan.settings).any(|role| role == name) {
            FileSystem::Ext4
        } else {
            FileSystem::Posix
        };
        let named =
            plan.settings.get(&format!("{name}.{FILE_SYSTEM}")).and_then(|name| FileSystem::named(name));
        Self {
            name: name.to_owned(),
            nodes: plan.nodes.iter().filter(|node| node.role == name).map(|node| node.name.clone()).collect(),
            files: kinds,
            commit_ns: named.unwrap_or(usual).commit_age_ns(),
        }
    }
}
