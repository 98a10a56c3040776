//! Strikes at clusters: partitions, lost leaders and shared domains. A cluster's runs are costly, so the first have several.

use super::census::{Census, Counter, Until};
use super::strike::{Family, Strike};
use super::system::{REPLICAS_MIN, System, on, without};
use super::times::{ABSENCE_NS, DOWN_NS, ELECTION_NS, LONG_NS, RETRANSMISSION_NS, SECOND};
use crate::error::ScenarioError;
use crate::partitions::{self, Cluster, Shape};
use invariants::tolerances::{RETURN_OUTAGE_NS, SERVED_WITHIN_NS};
use sim::description::Group;
use sim::fault::{Cut, Delay, Fault, Inject};
use sim::plan::{Plan, Step};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Most clusters have another leader by then, which has taken some writes.
const AWAY_NS: u64 = 12 * SECOND;
/// A fault that outlasts the usual elections.
const STEP_NS: u64 = 20 * SECOND;
/// Time between two faults, so that `outages` judges each alone.
const GAP_NS: u64 = SERVED_WITHIN_NS + 5 * SECOND;
/// A leader is known this long after the first write at the latest.
pub(super) const ELECTED_NS: u64 = 3 * SECOND;
/// Cuts that outlast the longest usual timeouts, and the rate of requests in them.
const LONG_CUTS_NS: [u64; 2] = [80 * SECOND, 150 * SECOND];
pub(super) const QUIET_PER_S: f64 = 2.0;
/// The most requests per second in the other runs that mostly wait for failovers.
const LIGHT_PER_S: f64 = 10.0;
/// Partitions under which a correct cluster may be unable to keep a leader.
const PARTIAL: [Shape; 5] = [Shape::Minority, Shape::Bridge, Shape::Deaf, Shape::Mute, Shape::Flapping];

/// When the first fault begins.
fn start_ns(system: &System) -> u64 {
    system.at(30).max(system.plan.disk.warm_ns + ELECTED_NS)
}

/// The groups of replicas that talk to each other, as a run until the first strike shows.
pub(super) fn find(system: &System, counter: &Counter<'_>) -> Result<Vec<Cluster>, ScenarioError> {
    let mut groups = system.description.groups();
    groups.retain(|group| without(&group.nodes, &system.nodes()).is_empty());
    if groups.is_empty() {
        return Ok(Vec::new());
    }
    let (mut plan, end_ns) = (system.plan.clone(), start_ns(system) - SECOND);
    plan.duration_ns = plan.duration_ns.max(start_ns(system));
    let (plan, question) = Question::new(plan, groups, end_ns);
    let census = counter.count(&plan, Until::Time(end_ns))?;
    Ok(census.map(|census| question.clusters(system, &census)).unwrap_or_default())
}

/// Asks a run which groups of replicas talk to each other, and which have a leader.
pub(super) struct Question {
    groups: Vec<Group>,
    /// The index of the fault for the first group.
    first: usize,
}

impl Question {
    /// It, and `plan` with the faults that answer it by `end_ns`.
    pub(super) fn new(mut plan: Plan, groups: Vec<Group>, end_ns: u64) -> (Plan, Self) {
        let first = plan.faults.len();
        for group in &groups {
            // A delay of nothing counts the messages on its links.
            let (from, to) = (group.nodes[..1].to_vec(), group.nodes[1..].to_vec());
            let inject = Inject::Delay(Delay { from, to, both_ways: true, by_ns: 0, jitter_ns: 0 });
            let name = format!("counts-messages-of-{}", group.roles[0]);
            plan.faults.push(Fault { name, start_ns: 0, end_ns, after: None, shared: None, inject });
        }
        (partitions::finding_leaders(plan), Self { groups, first })
    }

    /// The clusters of `system`, by the `census` of that run.
    pub(super) fn clusters(&self, system: &System, census: &Census) -> Vec<Cluster> {
        let has_leader = |group: &Group| {
            let mut roles = census.leaders.iter().filter_map(|node| system.role_of(*node));
            roles.any(|role| group.roles.contains(&role.name))
        };
        let talking = (self.first..).zip(&self.groups).filter(|(fault, group)| {
            census.effective.contains(fault) && without(&group.nodes, &system.nodes()).is_empty()
        });
        talking.map(|(_, group)| Cluster { has_leader: has_leader(group), group: group.clone() }).collect()
    }
}

/// The strikes at `clusters`. Those of rank 0 have each fault once.
pub(super) fn all(system: &System, clusters: &[Cluster]) -> Vec<Strike> {
    let mut strikes: Vec<Strike> = clusters.iter().flat_map(|cluster| of(system, cluster)).collect();
    if !clusters.is_empty() {
        strikes.extend(domains(system));
    }
    strikes
}

/// `strike` with these faults, one after another.
fn series(system: &System, strike: Strike, faults: impl IntoIterator<Item = (u64, Inject)>) -> Strike {
    let add = |(strike, at_ns): (Strike, u64), (length_ns, inject)| {
        (strike.at(at_ns, length_ns, inject), at_ns + length_ns + GAP_NS)
    };
    faults.into_iter().fold((strike, start_ns(system)), add).0.followed_by(GAP_NS + RETURN_OUTAGE_NS)
}

fn of(system: &System, cluster: &Cluster) -> Vec<Strike> {
    let light = lighter(system, start_ns(system) + LONG_NS, LIGHT_PER_S);
    let cuts = |rank, shapes: &[(Shape, u64)]| {
        let faults =
            shapes.iter().filter_map(|(shape, length_ns)| Some((*length_ns, cluster.partition(*shape)?)));
        series(system, Strike::new(Family::Partition, rank, cluster.name()).on(light.clone()), faults)
    };
    let (leader, follower) = (on(&[cluster.member(0)]), on(&[cluster.member(1)]));
    let losses = [
        (STEP_NS, Inject::Pause(leader.clone())),
        (STEP_NS, Inject::Crash(leader.clone())),
        (LONG_NS, Inject::PowerLoss(follower)),
        (LONG_NS, Inject::PowerLoss(leader)),
    ];
    let mut strikes = vec![
        cuts(0, &[(Shape::Leader, ABSENCE_NS), (Shape::Follower, ABSENCE_NS)]),
        cuts(0, &PARTIAL.map(|shape| (shape, STEP_NS))).lasting(),
        series(system, Strike::new(Family::Outage, 0, cluster.name()).on(light.clone()), losses).lasting(),
        // The cut heals in the middle of the failover.
        cuts(1, &[2, 6, 12, 32].map(|seconds| (Shape::Leader, seconds * SECOND))).lasting(),
    ];
    let possible = PARTIAL.into_iter().filter(|shape| cluster.partition(*shape).is_some());
    strikes.extend(possible.map(|shape| partial(system, cuts(2, &[(shape, ABSENCE_NS)]))));
    strikes
        .extend((0..).zip(&cluster.group.nodes).map(|(rank, last)| stale_first(system, cluster, last, rank)));
    if system.is_cluster {
        strikes.insert(1, caught_up(system, cluster));
        for (rank, node) in (0..).zip(cluster.group.nodes.chunks(1).rev()) {
            strikes.push(left_behind(system, cluster, node, rank));
            strikes.extend(without_names(system, cluster, node, 1 + 2 * rank));
        }
        strikes.extend(lost_leaders(system, cluster));
        strikes.extend(long_cuts(system, cluster));
    }
    strikes
}

/// Few clusters fail over from a node that half works. So that outage counts only if the scenario asks for it, and then comes early.
fn partial(system: &System, mut strike: Strike) -> Strike {
    let is_named =
        system.plan.expect.get(invariants::outages::LAW.name).is_some_and(|verdict| verdict == "held");
    if !system.is_cluster || !is_named && system.plan.objectives.errors_for_ns.is_none() {
        return strike.lasting();
    }
    strike.rank = 1;
    strike
}

/// The plan with at most `rate_per_s` from `at_ns` on, if it is a cluster of programs with a steady load.
pub(super) fn lighter(system: &System, at_ns: u64, rate_per_s: f64) -> Arc<Plan> {
    let mut plan = system.plan.clone();
    if system.is_cluster && plan.workload.steps.is_empty() && plan.workload.rate_per_s > rate_per_s {
        plan.workload.steps.push(Step { at_ns, rate_per_s });
    }
    Arc::new(plan)
}

/// Very long cuts at a low load. The run goes on until TCP has delivered what was sent before the cut.
fn long_cuts(system: &System, cluster: &Cluster) -> Vec<Strike> {
    let (at_ns, quiet) = (start_ns(system), lighter(system, start_ns(system) + LONG_NS, QUIET_PER_S));
    let cuts = LONG_CUTS_NS
        .into_iter()
        .flat_map(|length_ns| [Shape::Leader, Shape::Follower].map(|shape| (length_ns, shape)));
    let strike = |(rank, (length_ns, shape)): (u32, (u64, Shape))| {
        let strike = Strike::new(Family::Partition, rank, cluster.name()).on(quiet.clone()).lasting();
        Some(
            strike
                .at(at_ns, length_ns, cluster.partition(shape)?)
                .followed_by(length_ns.min(RETRANSMISSION_NS) + GAP_NS),
        )
    };
    (1..).zip(cuts).filter_map(strike).collect()
}

/// The leader fails in each way for longer than a failover may take. If it isn't known, each node does.
fn lost_leaders(system: &System, cluster: &Cluster) -> Vec<Strike> {
    let mut strikes = Vec::new();
    for rank in 0..if cluster.names_leader() { 1 } else { cluster.group.nodes.len() } {
        let leader = || on(&[cluster.member(rank)]);
        let one = |family, rank, inject| {
            Strike::new(family, rank, cluster.name())
                .at(start_ns(system), ABSENCE_NS, inject)
                .followed_by(ELECTION_NS)
        };
        strikes.extend([
            one(Family::Outage, 0, Inject::PowerLoss(leader())),
            one(Family::Outage, 1, Inject::Pause(leader())),
            one(Family::Outage, 1, Inject::Crash(leader())),
        ]);
        if system.roles.iter().any(|role| role.name == cluster.name() && !role.files.is_empty()) {
            strikes.push(one(Family::Disk, 1, Inject::FullDisk(leader())));
            strikes.push(partial(system, one(Family::Disk, 2, Inject::StuckDisk(leader()))));
        }
    }
    strikes
}

/// Each node in turn is cut off, catches up, and restarts from what it has stored of that.
fn caught_up(system: &System, cluster: &Cluster) -> Strike {
    let (nodes, rest_ns) = (&cluster.group.nodes, system.recovery_ns() + LONG_NS);
    let turn = |strike: Strike, node: &[String]| {
        let at_ns = start_ns(system).max(strike.over_ns + rest_ns);
        let cut = Inject::Cut(Cut { from: node.to_vec(), to: without(nodes, node), both_ways: true });
        strike.at(at_ns, AWAY_NS, cut).at(at_ns + AWAY_NS + rest_ns, DOWN_NS, Inject::Crash(on(node)))
    };
    let first = Strike::new(Family::Outage, 0, cluster.name());
    nodes.chunks(1).take(REPLICAS_MIN).fold(first, turn).lasting().followed_by(ELECTION_NS)
}

/// `node` misses nearly all that the scenario does, and catches up. Then the others go down in turn, so that it may lead.
fn left_behind(system: &System, cluster: &Cluster, node: &[String], rank: u32) -> Strike {
    let away_ns = (system.at(100) - system.at(10)).max(STEP_NS);
    let back =
        Strike::new(Family::Outage, rank, cluster.name()).at(system.at(10), away_ns, Inject::Crash(on(node)));
    let others = without(&cluster.group.nodes, node);
    let crashes = others.chunks(1).take(2).map(|other| (other, AWAY_NS)).chain([(node, DOWN_NS)]);
    let crash = |strike: Strike, (node, length_ns)| {
        let at_ns = strike.over_ns + ELECTION_NS;
        strike.at(at_ns, length_ns, Inject::Crash(on(node)))
    };
    crashes.fold(back, crash).lasting().followed_by(ELECTION_NS)
}

/// `node` restarts while no server can look up names, or while the others can't, as when a container's name goes with it.
fn without_names(system: &System, cluster: &Cluster, node: &[String], rank: u32) -> [Strike; 2] {
    [system.nodes(), without(&system.nodes(), node)].map(|nodes| {
        Strike::new(Family::Outage, rank, cluster.name())
            .at(start_ns(system), AWAY_NS, Inject::NoNames(on(&nodes)))
            .at(start_ns(system) + DOWN_NS, LONG_NS, Inject::Crash(on(node)))
            .lasting()
            .followed_by(ELECTION_NS)
    })
}

/// A cut with an election and a catch-up, whose calls are counted and struck.
pub(super) fn failover(system: &System, cluster: &Cluster) -> Option<Strike> {
    let strike = Strike::new(Family::Partition, 0, cluster.name()).lasting().followed_by(ELECTION_NS);
    Some(strike.at(start_ns(system), STEP_NS, cluster.partition(Shape::Leader)?))
}

/// All nodes but `last` go down, and return without its newest changes once it is down too. They must not go on without those.
fn stale_first(system: &System, cluster: &Cluster, last: &String, rank: u32) -> Strike {
    let (last, at_ns) = (std::slice::from_ref(last), start_ns(system));
    Strike::new(Family::Outage, rank, cluster.name())
        .lasting()
        .at(at_ns, LONG_NS + DOWN_NS, Inject::Crash(on(&without(&cluster.group.nodes, last))))
        .at(at_ns + LONG_NS, ABSENCE_NS, Inject::Crash(on(last)))
        .followed_by(GAP_NS + RETURN_OUTAGE_NS)
}

/// For each kind of domain, a run in which its domains of several nodes are cut off in turn, and one in which they lose power.
fn domains(system: &System) -> Vec<Strike> {
    let all = system.nodes();
    let mut kinds: BTreeMap<&str, BTreeMap<&str, Vec<String>>> = BTreeMap::new();
    for node in system.plan.nodes.iter().filter(|node| all.contains(&node.name)) {
        for (kind, value) in &node.domains {
            kinds.entry(kind).or_default().entry(value).or_default().push(node.name.clone());
        }
    }
    let mut strikes = Vec::new();
    for (kind, mut domains) in kinds {
        domains.retain(|_, nodes| (2..all.len()).contains(&nodes.len()));
        let each = |family, inject: &dyn Fn(&[String]) -> Inject| {
            let faults = domains.values().map(|nodes| (ABSENCE_NS, inject(nodes)));
            let names = domains.keys().map(|value| format!("{kind}={value}"));
            (!domains.is_empty()).then(|| series(system, Strike::new(family, 0, ""), faults).sharing(names))
        };
        if partitions::is_network(kind) {
            let cut =
                |nodes: &[String]| Cut { from: nodes.to_vec(), to: without(&all, nodes), both_ways: true };
            strikes.extend(each(Family::Partition, &|nodes| Inject::Cut(cut(nodes))));
        }
        strikes.extend(each(Family::Outage, &|nodes| Inject::PowerLoss(on(nodes))));
    }
    strikes
}
