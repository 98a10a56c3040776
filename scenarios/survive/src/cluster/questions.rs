//! The questions of a cluster, and the faults and actions of each.

use super::Concern;
use super::connects;
use crate::SECOND_NS;
use crate::question::{Kind, Question, Setting};
use crate::roles::{self, Link};
use crate::system::TIMEOUT;
use invariants::tolerances::UNANSWERED_NS;
use programs::cluster::{
    self, ACTIONS, Action, CONTROL_PLANE, Check, Cluster, PACKED, Setup, Topology, Workload,
};
use programs::known_products::Instance;
use sim::fault::{Cut, Delay, Inject, On};
use sim::plan::Plan;
use std::collections::BTreeSet;

/// Seconds for which hosts are away: until their pods have no endpoints, or also until these have been replaced.
const AWAY: u64 = 90;
const LONG_AWAY: u64 = 420;
/// Seconds until an operator takes a bad change back. Mounted files need up to a minute to change.
const BAD: u64 = 100;
/// No rollout or drain is waited for longer, beside the delays of probes.
const ROLLOUT_MAX: u64 = 400;

/// The questions of the cluster in `plan`. Its roles connect as in `links`, and it serves after `ready_ns`.
pub(crate) fn all(plan: &Plan, links: &BTreeSet<Link>, ready_ns: u64) -> Vec<Question> {
    let Some(setup) = Setup::of(plan) else { return Vec::new() };
    let mut concerns = vec![Concern::new(Kind::ClusterRestart, "", "")];
    if sim::description::Workload::of(&plan.settings).is_http {
        concerns.push(Concern::new(Kind::Poison, "", ""));
    }
    for workload in setup.objects.workloads.iter().filter(|workload| !workload.kind.ends()) {
        concerns.extend(of_placement(&setup, workload));
        concerns.extend(workload.replaces_pods().then(|| Concern::new(Kind::Rollout, &workload.role, "")));
        concerns.extend(can_roll(workload).then(|| Concern::new(Kind::BadImage, &workload.role, "")));
        let is_used = |other: &&Workload| other.role != workload.role && connects(links, workload, other);
        let used = setup.objects.workloads.iter().filter(is_used);
        concerns.extend(used.map(|other| Concern::new(Kind::SlowDependency, &workload.role, &other.role)));
    }
    let roles = roles::all(plan);
    // A database keeps the password of its first start.
    let is_database = |user: &Workload| {
        roles.iter().any(|role| {
            role.name == user.role && role.instance.as_ref().is_some_and(|one| one.product.is_database)
        })
    };
    for config in &setup.objects.configs {
        let users = || setup.objects.users_of(&config.id);
        let is_server = |user: &&Workload| {
            !is_database(user) && users().any(|other| other.role != user.role && connects(links, other, user))
        };
        let (kind, user) = match config.is_secret {
            true => (Kind::RotatedSecret, users().find(is_server)),
            false => (Kind::BadConfigMap, users().find(|user| can_roll(user))),
        };
        concerns.extend(user.map(|user| Concern::new(kind, &user.role, &config.id)));
    }
    concerns.extend(super::latent::concerns(plan, &setup, links));
    concerns.sort_by_key(|concern| concern.kind);
    let question = |concern: &Concern| {
        let mut question = concern.question(plan, ready_ns, false)?;
        if concern.kind == Kind::RotatedPassword {
            crate::passwords::skip_if_shared(&mut question, plan, links, &concern.role);
        }
        Some(question)
    };
    concerns.iter().filter_map(question).collect()
}

/// Whether a workload can serve while a new version doesn't.
fn can_roll(workload: &Workload) -> bool {
    workload.replaces_pods()
        && (workload.replicas > 1 || workload.kind != cluster::Kind::StatefulSet && !workload.has_claim)
}

/// The liveness and readiness probes of `workload` that may ask more than its own process.
fn deep_probes(workload: &Workload) -> impl Iterator<Item = &cluster::Probe> {
    let probes = workload
        .containers
        .iter()
        .flat_map(|container| container.liveness.iter().chain(&container.readiness));
    probes.filter(|probe| !matches!(probe.check, Check::Tcp(_)))
}

/// The questions whose answers depend on where the pods of `workload` are.
fn of_placement(setup: &Setup, workload: &Workload) -> Vec<Concern> {
    let role = workload.role.as_str();
    let has_zones = setup.hosts.iter().any(|host| host.zone != setup.hosts[0].zone)
        && (workload.replicas > 1 || workload.zones.only.len() == 1);
    let kinds = [Kind::HostLost, Kind::HostCutOff, Kind::Drain, Kind::ZoneLost, Kind::ZoneCutOff];
    let mut concerns = Vec::new();
    for kind in kinds.into_iter().filter(|kind| has_zones || topology(*kind) == Topology::Host) {
        if workload.kind == cluster::Kind::DaemonSet && kind == Kind::Drain {
            continue;
        }
        concerns.push(Concern::new(kind, role, ""));
        concerns.extend(
            (workload.replicas > 1).then(|| Concern { is_worst: true, ..Concern::new(kind, role, "") }),
        );
    }
    concerns
}

pub(crate) fn topology(kind: Kind) -> Topology {
    if matches!(kind, Kind::ZoneLost | Kind::ZoneCutOff) { Topology::Zone } else { Topology::Host }
}

pub(crate) fn domain(host: &cluster::Host, topology: Topology) -> &str {
    if topology == Topology::Zone { &host.zone } else { &host.name }
}

/// The number of pods of `role` in the host or zone with this `name`.
pub(crate) fn pods_in(cluster: &Cluster, role: &str, topology: Topology, name: &str) -> usize {
    let pods = cluster.objects.index_of(role).into_iter().flat_map(|workload| cluster.pods_of(workload));
    pods.filter(|pod| pod.host.is_some_and(|host| domain(&cluster.hosts[host], topology) == name)).count()
}

/// The host or zone with the most pods of `role`, and their number. Of equals, it is the one that hurts others least.
fn fullest(cluster: &Cluster, role: &str, topology: Topology) -> (String, usize) {
    let rank = |name: &&str| {
        let others =
            cluster.objects.workloads.iter().filter(|other| other.role != role && !other.kind.ends());
        let share = |other: &Workload| {
            100 * pods_in(cluster, &other.role, topology, name) / other.replicas.max(1) as usize
        };
        (std::cmp::Reverse(pods_in(cluster, role, topology, name)), others.map(share).max())
    };
    let name = cluster.hosts.iter().map(|host| domain(host, topology)).min_by_key(rank).unwrap_or_default();
    (name.to_owned(), pods_in(cluster, role, topology, name))
}

/// The seconds that it takes at most to replace the pods of `workload`, each of which starts within `start` seconds.
pub(crate) fn rollout_seconds(workload: &Workload, start: u64, is_drain: bool) -> u64 {
    let (grace, pods) = (u64::from(workload.grace_seconds), u64::from(workload.replicas));
    let each = start + u64::from(workload.min_ready_seconds);
    let is_serial = is_drain || workload.kind != cluster::Kind::Deployment;
    // What is blocked is reported after 40 s.
    (pods * (each + if is_serial { grace } else { 0 }) + grace)
        .clamp(50, ROLLOUT_MAX + pods * workload.unready_seconds())
        + if is_drain && workload.is_bound_to_hosts() { pods * cluster::UPGRADE_SECONDS } else { 0 }
}

impl Concern {
    pub(crate) fn new(kind: Kind, role: &str, other: &str) -> Self {
        Self { kind, role: role.to_owned(), other: other.to_owned(), is_worst: false }
    }

    /// Whether hosts go away.
    pub(crate) fn takes_hosts(&self) -> bool {
        matches!(self.kind, Kind::HostLost | Kind::HostCutOff | Kind::ZoneLost | Kind::ZoneCutOff)
    }

    /// The cluster once its pods are placed, and the host or zone that the question hits.
    pub(crate) fn placed(&self, setup: &Setup, seed: u64) -> (Cluster, String) {
        let packed = setup.objects.index_of(&self.role).filter(|_| self.is_worst).or(setup.packed);
        let cluster = Setup { packed, ..setup.clone() }.started(seed);
        let (name, _) = fullest(&cluster, &self.role, topology(self.kind));
        (cluster, name)
    }

    fn sentence(&self) -> String {
        let Self { role, other, .. } = self;
        let sentence = match self.kind {
            Kind::HostLost => format!("a host of {role} is lost"),
            Kind::HostCutOff => format!("a host of {role} is cut off"),
            Kind::ZoneLost => format!("a zone of {role} is lost"),
            Kind::ZoneCutOff => format!("a zone of {role} is cut off"),
            Kind::Drain => format!("the hosts of {role} are drained one by one"),
            Kind::Rollout => format!("{role} is rolled out"),
            Kind::BadImage => format!("{role} gets an image that never answers"),
            Kind::BadConfigMap => format!("{other} gets wrong values"),
            Kind::LatentConfigMap => format!("{other} is broken long before the next start of {role}"),
            Kind::RotatedPassword => format!("the password of {role} is rotated, there and in {other}"),
            Kind::RotatedSecret => format!("{other} is rotated, and {role} restarts"),
            Kind::SlowDependency => format!("{other} is slow while {role} is probed"),
            Kind::Poison => "a poison request visits each replica".to_owned(),
            _ => "all hosts restart at once".to_owned(),
        };
        sentence + if self.is_worst { ", at the worst placement" } else { "" }
    }

    /// The question for `plan`, which serves after `ready_ns`. If it `is_long`, hosts stay away until pods have been replaced.
    pub(crate) fn question(&self, plan: &Plan, ready_ns: u64, is_long: bool) -> Option<Question> {
        let (setup, Self { kind, role, other, .. }) = (Setup::of(plan)?, self);
        let subjects = [role.as_str(), other, if self.is_worst { "worst" } else { "" }];
        let mut question = Question::new(
            *kind,
            &Vec::from_iter(subjects.into_iter().filter(|word| !word.is_empty())),
            self.sentence(),
        );
        (question.concern, question.is_last) = (Some(self.clone()), true);
        question.is_rare = matches!(kind, Kind::HostCutOff | Kind::ZoneCutOff);
        question.roles.extend((!role.is_empty()).then(|| role.clone()));
        if self.is_worst {
            let most = |is_worst| {
                fullest(&Self { is_worst, ..self.clone() }.placed(&setup, plan.seed).0, role, topology(*kind))
                    .1
            };
            // The manifests may allow nothing worse than what is likely.
            question.is_rare |= most(true) <= most(false);
            question = question.set(Setup::setting(PACKED), Setting::Text(role.clone()));
        }
        let hosts = |counts: &dyn Fn(&cluster::Host) -> bool| {
            Vec::from_iter(setup.hosts.iter().filter(|host| counts(host)).map(|host| host.name.clone()))
        };
        Some(match kind {
            _ if self.takes_hosts() => {
                let (_, name) = self.placed(&setup, plan.seed);
                let nodes = hosts(&|host| domain(host, topology(*kind)) == name);
                let inject = if matches!(kind, Kind::HostLost | Kind::ZoneLost) {
                    Inject::PowerLoss(On { nodes })
                } else {
                    let outside = plan.nodes.iter().filter(|node| {
                        node.is_client()
                            || node.role == CONTROL_PLANE
                            || setup.objects.workload_of(&node.role).is_none()
                    });
                    let to =
                        outside.map(|node| node.name.clone()).filter(|name| !nodes.contains(name)).collect();
                    Inject::Cut(Cut { from: nodes, to, both_ways: true })
                };
                question.and(0, if is_long { LONG_AWAY } else { AWAY }, inject)
            }
            Kind::ClusterRestart => question.and(0, 5, Inject::PowerLoss(On { nodes: hosts(&|_| true) })),
            Kind::Poison => question.lasting(15).set("workload.poison-at".to_owned(), Setting::Start),
            Kind::LatentConfigMap | Kind::RotatedPassword => {
                // For a database, those changed only the Secret.
                let is_database =
                    Instance::of_role(&plan.settings, role).is_some_and(|one| one.product.is_database);
                let users =
                    setup.objects.users_of(other).filter(|_| *kind == Kind::RotatedPassword && is_database);
                question.aliases.extend(users.map(|user| Kind::RotatedSecret.id(&[&user.role, other])));
                let seconds = |user| rollout_seconds(user, ready_ns / SECOND_NS, false);
                self.latent(question, plan, setup.objects.users_of(other).map(seconds).max()?)
            }
            Kind::SlowDependency => self.slow(question, plan, &setup)?,
            _ => {
                let (script, seconds) = self.script(&setup, ready_ns / SECOND_NS);
                // A rollout that is only slow gets more time.
                let more =
                    if is_long && matches!(kind, Kind::Rollout | Kind::Drain) { ROLLOUT_MAX } else { 0 };
                question.lasting(seconds + more).set(Setup::setting(ACTIONS), Setting::Script(script))
            }
        })
    }

    /// Makes each round trip to the dependency take longer than a probe waits, for as long as the probes need to fail.
    fn slow(&self, mut question: Question, plan: &Plan, setup: &Setup) -> Option<Question> {
        let [own, other] = [&self.role, &self.other].map(|role| setup.objects.workload_of(role));
        let (own, other) = (own?, other?);
        let nodes = |workload: &Workload| {
            let own = plan
                .nodes
                .iter()
                .filter(|node| workload.containers.iter().any(|container| container.role == node.role));
            Vec::from_iter(own.map(|node| node.name.clone()))
        };
        let probes = || {
            own.containers.iter().flat_map(|container| container.liveness.iter().chain(&container.readiness))
        };
        let timeout = probes().map(|probe| u64::from(probe.timeout_seconds)).max().unwrap_or(1);
        let seconds = probes()
            .map(|probe| (u64::from(probe.failures) + 2) * timeout.max(probe.period_seconds.into()))
            .max();
        let delay = Delay {
            from: nodes(own),
            to: nodes(other),
            both_ways: true,
            by_ns: timeout * SECOND_NS / 10 * 6,
            jitter_ns: 0,
        };
        question.link = Some(Link::new(&self.role, &self.other));
        question.is_rare = deep_probes(own).next().is_none();
        let question = question.set(TIMEOUT.0.to_owned(), Setting::Text(format!("{UNANSWERED_NS}ns")));
        Some(question.and(0, seconds.unwrap_or(0).clamp(30, 180), Inject::Delay(delay)))
    }

    /// What the operator does after how many seconds, and the seconds until that is done. Pods start within `start` seconds.
    fn script(&self, setup: &Setup, start: u64) -> (Vec<(u64, Action)>, u64) {
        let (role, id, objects) = (self.role.clone(), self.other.clone(), &setup.objects);
        let seconds = |workload: &Workload| rollout_seconds(workload, start, self.kind == Kind::Drain);
        let own = objects.workload_of(&role).map_or(0, seconds);
        let rolls = objects.configs.iter().any(|config| config.id == id && config.rolls_users);
        let of_users = objects.users_of(&id).map(seconds).max().unwrap_or(0);
        let change = |at: u64, action: Action| {
            [(at, action)].into_iter().chain((!rolls).then(|| (at, Action::RollOut(role.clone()))))
        };
        match self.kind {
            Kind::Drain => (vec![(0, Action::Drain(role))], own),
            Kind::BadImage => {
                (vec![(0, Action::BadImage(role.clone())), (BAD, Action::RollBack(role))], BAD + own)
            }
            Kind::BadConfigMap => (
                change(0, Action::Change(id.clone()))
                    .chain(change(BAD, Action::Restore(id.clone())))
                    .collect(),
                BAD + of_users,
            ),
            Kind::RotatedSecret => (change(0, Action::Change(id.clone())).collect(), of_users),
            _ => (vec![(0, Action::RollOut(role))], own),
        }
    }

    /// The seconds after which the operator takes a bad change back, if it makes one.
    pub(crate) fn bad_seconds(&self) -> Option<u64> {
        matches!(self.kind, Kind::BadImage | Kind::BadConfigMap).then_some(BAD)
    }
}
