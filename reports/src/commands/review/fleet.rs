//! The workloads that bad changes and poison are played against: those of manifests, of a compose file, or of a review file.

use super::stated;
use super::surveyed::Surveyed;
use programs::cluster::{Container, Fleet, Objects, Quorum, Reason, Safeguard, Setup, Strategy, Workload};
use review::file::{Claim, Inputs, Measure, Review};
use review::servers::Servers;
use sim::node::Restart;
use sim::plan::Plan;
use std::time::Duration;
use survive::roles::{self, Role};
use survive::trial::Subject;

const SECOND: u64 = 1_000_000_000;

/// The fleet of `subject`, whose programs serve after `ready_ns`.
pub(super) fn of(subject: &Subject, inputs: &Inputs, surveyed: &Surveyed, ready_ns: u64) -> Fleet {
    let mut roles = roles::all(subject.plan());
    roles.retain(|role| subject.way.iter().any(|stop| stop.roles.contains(&role.name)));
    let role_of = |workload: &Workload| roles.iter().find(|role| role.name == workload.role);
    let mut fleet = match Setup::of(subject.plan()) {
        Some(Setup { objects, hosts, .. }) => {
            Fleet { objects, hosts, way: subject.way.clone(), ..Fleet::default() }
        }
        None => of_containers(&roles, subject.way.iter().map(|stop| &stop.roles), inputs),
    };
    let objects = &mut fleet.objects;
    objects.quorums = stated::quorums(subject, inputs);
    objects.workloads.retain(|workload| role_of(workload).is_some());
    let used =
        objects.configs.iter().filter(|one| !one.is_secret && objects.users_of(&one.id).next().is_some());
    objects.configs = used.cloned().collect();
    for workload in &mut objects.workloads {
        workload.is_store |= role_of(workload).is_some_and(Role::is_store);
        if inputs.safeguards.canaries.contains(&workload.role) && workload.may_get_canary() {
            workload.add_canary();
        }
    }
    let measured_ns = (!subject.has_stand_ins).then_some(ready_ns);
    let start = |role: &Role| {
        let measured_ns = surveyed.starts_ns.get(&role.name).copied().or(measured_ns);
        Some((role.name.clone(), role.start_ns.filter(|ns| *ns > 0).or(measured_ns)?.div_ceil(SECOND)))
    };
    Fleet {
        starts: roles.iter().filter_map(start).collect(),
        rollback_seconds: inputs.safeguards.rollback_seconds,
        retries: inputs.safeguards.retries,
        ..fleet
    }
}

/// Compose stops containers before it starts their successors. Twins are replicas of one workload, unless the inputs name them.
fn of_containers<'a>(roles: &[Role], sets: impl Iterator<Item = &'a Vec<String>>, inputs: &Inputs) -> Fleet {
    let is_free =
        |role: &Role| !role.is_store() && stated::workloads(inputs).all(|(_, name)| *name != role.name);
    let (mut workloads, mut firsts) = (Vec::<Workload>::new(), Vec::<&Role>::new());
    for role in roles {
        let replicas = u32::try_from(role.replicas).unwrap_or(1);
        if let Some(index) =
            firsts.iter().position(|first| first.is_twin_of(role) && is_free(first) && is_free(role))
        {
            workloads[index].replicas += replicas;
        } else {
            firsts.push(role);
            workloads.push(Workload { strategy: Strategy::Recreate, ..workload(&role.name, replicas) });
        }
    }
    let restart = |role: &Role| match role.restart {
        roles::Restart::Never => Restart::NEVER,
        _ => Restart::after(Duration::ZERO),
    };
    let mut fleet = in_series(workloads);
    stated::join_replicas(&mut fleet.way, sets);
    Fleet { restarts: roles.iter().map(|role| (role.name.clone(), restart(role))).collect(), ..fleet }
}

/// The containers of `plan` that are on this `way`.
pub(super) fn of_plan(plan: &Plan, way: &[review::deployed::Stop], inputs: &Inputs) -> Fleet {
    let mut roles = roles::all(plan);
    roles.retain(|role| way.iter().any(|stop| stop.roles.contains(&role.name)));
    let mut fleet = of_containers(&roles, way.iter().map(|stop| &stop.roles), inputs);
    for workload in &mut fleet.objects.workloads {
        workload.is_store = roles.iter().any(|role| role.name == workload.role && role.is_store());
    }
    Fleet {
        rollback_seconds: inputs.safeguards.rollback_seconds,
        retries: inputs.safeguards.retries,
        ..fleet
    }
}

/// A review file doesn't say how its roles are changed, so they get probes and a rolling update.
pub(super) fn of_file(review: &Review) -> Fleet {
    let claimed = review.claimed_roles();
    let nodes = review.topology.nodes.iter().filter(|nodes| claimed.contains(nodes.role.as_str()));
    let mut fleet = in_series(nodes.map(|nodes| workload(&nodes.role, nodes.count)).collect());
    let quorum = |workload: &Workload| {
        let links =
            review.claims.iter().filter(|claim| claim.measure == Measure::Downtime).flat_map(Claim::links);
        let (_, failures) = links.filter(|(role, _)| *role == workload.role).min()?;
        Some(Quorum {
            roles: vec![workload.role.clone()],
            pods: workload.replicas.saturating_sub(failures) + 1,
            is_enforced: false,
        })
    };
    fleet.objects.quorums = fleet.objects.workloads.iter().filter_map(quorum).collect();
    fleet.with(Safeguard::Probes)
}

/// An operator replaces the members of a cluster one by one, and waits for their health.
pub(super) fn of_clusters(servers: &Servers) -> Fleet {
    let clusters = servers.clusters();
    let store = |(name, count, _): &(String, u32, u32)| Workload { is_store: true, ..workload(name, *count) };
    let mut fleet = in_series(clusters.iter().map(store).collect());
    let quorum = |(name, _, pods)| Quorum { roles: vec![name], pods, is_enforced: false };
    fleet.objects.quorums = clusters.into_iter().map(quorum).collect();
    fleet.with(Safeguard::Probes)
}

fn workload(role: &str, replicas: u32) -> Workload {
    let containers = vec![Container { role: role.to_owned(), ..Container::default() }];
    Workload { role: role.to_owned(), replicas, containers, ..Workload::default() }
}

fn in_series(workloads: Vec<Workload>) -> Fleet {
    let objects = Objects { workloads, ..Objects::default() };
    let way = objects.workloads.iter().map(|one| objects.stop_at(&one.role, Reason::Observed)).collect();
    Fleet { objects, way, ..Fleet::default() }
}
