//! Questions about a cluster in which stand-ins replace programs. They can show that manifests fail, but nothing survives by them.
//!
//! In a survey, a stand-in calls nothing. So where users reach only stand-ins, each workload is judged by requests that go straight to it.

use super::Concern;
use crate::question::{Kind, Question};
use crate::roles::{self, Link};
use crate::usage::Usage;
use crate::{setting, stores};
use programs::cluster::{
    OBJECTS, Reason, STAND_IN, STAND_IN_PORT, Service, ServicePort, Setup, StandIn, Stop, Workload,
};
use sim::plan::Plan;
use std::collections::BTreeSet;

/// The keys of `[workload]` that don't depend on what users talk to.
const GENERAL: [&str; 6] = ["timeout", "retries", "keys", "back-after", "data-loss", "caches"];

/// What requests depend on without faults, and all links with traffic.
type Traffic<'a> = (&'a Usage, &'a BTreeSet<Link>);

/// Whose requests judge a question.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Witness {
    Users,
    /// hogwash's own clients of the store, which talks to these other roles.
    Probes(BTreeSet<String>),
    /// Callers of the workload's stand-in, at this port.
    Callers(u16),
    /// Nobody calls it, so it only counts whether the operator's work ends.
    Operator,
    /// Nothing can, for this reason.
    Nobody(String),
}

pub(crate) fn mode(plan: &Plan, role: &str) -> StandIn {
    StandIn::named(setting(plan, &format!("{role}.{STAND_IN}")))
}

/// The roles with this mode.
pub(crate) fn with_mode(plan: &Plan, wanted: StandIn) -> BTreeSet<String> {
    plan.nodes.iter().map(|node| node.role.clone()).filter(|role| mode(plan, role) == wanted).collect()
}

/// The roles for which stand-ins run.
pub fn all(plan: &Plan) -> BTreeSet<String> {
    with_mode(plan, StandIn::Always)
}

/// The workloads that are stand-ins.
pub fn workloads(plan: &Plan) -> Vec<String> {
    let all = Setup::of(plan).into_iter().flat_map(|setup| setup.objects.workloads);
    all.filter(|one| !one.kind.ends() && mode(plan, &one.role) == StandIn::Always)
        .map(|one| one.role)
        .collect()
}

/// Whether the application isn't tested: requests end at a stand-in, or reach only known products while there is one.
pub fn replace_application(plan: &Plan, usage: &Usage) -> bool {
    let replaced = workloads(plan);
    let is_used = |role: &String| usage.roles.contains(role);
    let has_own = || roles::all(plan).iter().any(|role| role.instance.is_none() && is_used(&role.name));
    replaced.iter().any(is_used) || !replaced.is_empty() && !has_own()
}

/// Lets stand-ins run for `roles`, and for all containers of the pods whose main containers they are.
pub(crate) fn replace(plan: &mut Plan, roles: &BTreeSet<String>) {
    let Some(Setup { objects, .. }) = Setup::of(plan) else { return };
    let pods = objects.workloads.iter().filter(|workload| roles.contains(&workload.role));
    let others = pods.flat_map(|workload| &workload.containers).map(|container| &container.role);
    for role in roles.iter().chain(others) {
        plan.settings.insert(format!("{role}.{STAND_IN}"), StandIn::Always.word().to_owned());
    }
    stores::stop_probes(plan, roles);
    let is_target = |role: &&String| {
        sim::description::Workload::chosen(&plan.settings).is_none()
            || setting(plan, "workload.target") == *role
    };
    if let Some(target) = roles.iter().filter(|role| objects.index_of(role).is_some()).find(is_target) {
        send_users(plan, target, objects.port_of(target).unwrap_or(STAND_IN_PORT));
    }
}

fn send_users(plan: &mut Plan, role: &str, port: u16) {
    plan.settings.retain(|name, _| {
        name == stores::BESIDE || name.strip_prefix("workload.").is_none_or(|key| GENERAL.contains(&key))
    });
    let port = port.to_string();
    let keys = [
        ("client", "web"),
        ("target", role),
        ("port", &port),
        ("pages", "/"),
        ("http-headers", "connection: close"),
    ];
    plan.settings.extend(keys.map(|(key, value)| (format!("workload.{key}"), value.to_owned())));
    *plan = crate::system::prepared(plan.clone());
}

/// The plan in which stand-ins replace all programs, and pass each request of users along the stops of `way` that are `kept`.
pub(crate) fn chained(base: &Plan, way: &[Stop], kept: &dyn Fn(usize) -> bool) -> Plan {
    let (mut plan, Some(Setup { mut objects, .. })) = (base.clone(), Setup::of(base)) else {
        return base.clone();
    };
    let stops = || way.iter().enumerate().filter(|(index, _)| kept(*index));
    // The callers of a headless Service choose a pod themselves.
    let balancers = Vec::from_iter(objects.services.iter().filter(|one| !one.is_headless).cloned());
    let publishes_unready = |stop: &Stop| {
        let own = balancers.iter().filter(|one| one.roles.iter().any(|role| stop.roles.contains(role)));
        own.map(|one| one.publishes_unready).min().unwrap_or(false)
    };
    let balances_unready = objects.balances_unready(&way[0].roles[0]);
    let service = |(index, stop): (usize, &Stop)| Service {
        publishes_unready: publishes_unready(stop),
        balances_unready: index == 0 && balances_unready,
        name: format!("stop-{index}"),
        is_entrance: index == 0,
        pod: stop.pod.clone(),
        ports: vec![ServicePort {
            port: STAND_IN_PORT,
            targets: stop.roles.iter().map(|role| (role.clone(), STAND_IN_PORT)).collect(),
        }],
        roles: stop.roles.clone(),
        ..Service::default()
    };
    objects.services = stops().map(service).collect();
    let rank = |role: &String| way.iter().position(|stop| stop.roles.contains(role));
    for workload in &mut objects.workloads {
        // A workload may be in several stops, and no call may lead back.
        let is_called = |(_, stop): &(usize, &Stop)| {
            stop.caller.is_some_and(|caller| way[caller].roles.contains(&workload.role))
                && stop.roles.iter().all(|role| rank(role) > rank(&workload.role))
        };
        workload.needs = stops().filter(is_called).map(|stop| service(stop).name).collect();
    }
    plan.settings.insert(Setup::setting(OBJECTS), objects.json());
    replace(&mut plan, &objects.workloads.into_iter().map(|workload| workload.role).collect());
    stores::stop_probes(&mut plan, &stores::stores(base).into_iter().map(|store| store.name).collect());
    send_users(&mut plan, &way[0].roles[0], STAND_IN_PORT);
    plan.workload.clients = 2;
    drop_unrelated(&mut plan, &Vec::from_iter(stops().flat_map(|(_, stop)| &stop.roles).map(String::as_str)));
    plan
}

/// Removes the stand-ins that neither users nor the rules, budgets and Services of `roles` refer to. Each would slow every run down.
fn drop_unrelated(plan: &mut Plan, roles: &[&str]) {
    let Some(Setup { mut objects, .. }) = Setup::of(plan) else { return };
    let has_one = |others: &[String]| others.iter().any(|other| roles.contains(&other.as_str()));
    let mut kept = BTreeSet::from([setting(plan, "workload.target").to_owned()]);
    let own = || objects.workloads.iter().filter(|workload| roles.contains(&workload.role.as_str()));
    kept.extend(own().flat_map(|workload| objects.stop_at(&workload.role, Reason::Stated).roles));
    for workload in &objects.workloads {
        let terms = workload.affinities.iter().map(|term| &term.roles);
        let named =
            Vec::from_iter(terms.chain(workload.spreads.iter().map(|term| &term.roles)).flatten().cloned());
        let shares_claim =
            own().any(|one| one.shared_claims.iter().any(|claim| workload.shared_claims.contains(claim)));
        if roles.contains(&workload.role.as_str()) || has_one(&named) || shares_claim {
            kept.extend(named.into_iter().chain([workload.role.clone()]));
        }
    }
    let budgets = objects.budgets.iter().filter(|budget| has_one(&budget.roles));
    kept.extend(budgets.flat_map(|budget| budget.roles.clone()));
    let is_gone = |one: &mut Workload| !kept.contains(&one.role) && mode(plan, &one.role) == StandIn::Always;
    let gone = objects.workloads.extract_if(.., is_gone).flat_map(|workload| workload.containers);
    let gone: BTreeSet<String> = gone.map(|container| container.role).collect();
    for workload in &mut objects.workloads {
        workload.affinities.retain(|term| term.roles.iter().any(|role| !gone.contains(role)));
    }
    plan.nodes.retain(|node| !gone.contains(&node.role));
    plan.settings.retain(|name, _| name.split_once('.').is_none_or(|(role, _)| !gone.contains(role)));
    plan.settings.insert(Setup::setting(OBJECTS), objects.json());
}

impl Witness {
    pub(crate) fn of(plan: &Plan, (usage, links): Traffic<'_>, Concern { kind, role, .. }: &Concern) -> Self {
        let subject = if *kind == Kind::Poison { setting(plan, "workload.target") } else { role };
        let is_replaced = mode(plan, subject) == StandIn::Always;
        let is_unreached =
            replace_application(plan, usage) && !role.is_empty() && !usage.roles.contains(role);
        let is_probed = stores::stores(plan).iter().any(|store| store.is_probe && store.name == *role);
        let needs_program = matches!(
            kind,
            Kind::SlowDependency
                | Kind::BadConfigMap
                | Kind::LatentConfigMap
                | Kind::RotatedSecret
                | Kind::RotatedPassword
        );
        match kind {
            _ if is_replaced && (needs_program || *kind == Kind::Poison)
                || is_unreached && *kind == Kind::RotatedPassword =>
            {
                Self::Nobody("that takes the program, and not a stand-in".to_owned())
            }
            _ if needs_program => Self::Users,
            _ if !is_replaced && !is_unreached => Self::Users,
            _ => match (is_probed, Setup::of(plan).and_then(|setup| setup.objects.port_of(role))) {
                (true, _) => {
                    let links = links.iter().filter(|link| link.from == *role || link.to == *role);
                    Self::Probes(links.flat_map(|link| [link.from.clone(), link.to.clone()]).collect())
                }
                (false, Some(port)) => Self::Callers(port),
                (false, None) if matches!(kind, Kind::Rollout | Kind::Drain) => Self::Operator,
                (false, None) => {
                    Self::Nobody("no Service leads there, and the application doesn't run".to_owned())
                }
            },
        }
    }

    /// Marks `question` if nobody can judge it. Returns whether users needn't depend on what it hits.
    pub(crate) fn marks(plan: &Plan, traffic: Traffic<'_>, question: &mut Question) -> bool {
        match question.concern.as_ref().map(|concern| Self::of(plan, traffic, concern)) {
            None | Some(Self::Users) => return false,
            Some(Self::Nobody(why)) => (question.untested, question.is_skipped) = (Some(why), true),
            Some(_) => {}
        }
        true
    }

    /// The plan in which it sees the workload `role`. Stand-ins replace all that it can't see, which makes runs cheap.
    pub(crate) fn plan(&self, base: &Plan, role: &str) -> Plan {
        let mut plan = base.clone();
        let workloads = Setup::of(base).into_iter().flat_map(|setup| setup.objects.workloads);
        let mut others: BTreeSet<String> = workloads.map(|workload| workload.role).collect();
        let port = match self {
            Self::Users | Self::Nobody(_) => return plan,
            Self::Probes(linked) => {
                others.retain(|other| other != role && !linked.contains(other));
                None
            }
            Self::Callers(port) => Some(*port),
            Self::Operator => Some(STAND_IN_PORT),
        };
        replace(&mut plan, &others);
        port.into_iter().for_each(|port| send_users(&mut plan, role, port));
        drop_unrelated(&mut plan, &[role]);
        plan
    }

    /// The index of the store in [its plan](Self::plan) whose clients it is.
    pub(crate) fn store(&self, plan: &Plan, role: &str) -> usize {
        let is_own =
            |store: &stores::Store| matches!(self, Self::Probes(_)) && store.is_probe && store.name == role;
        stores::stores(plan).iter().position(is_own).unwrap_or(0)
    }

    /// Whether what it sees comes from stand-ins.
    pub(crate) fn sees_stand_ins(&self, plan: &Plan, usage: &Usage) -> bool {
        match self {
            Self::Callers(_) | Self::Operator => true,
            Self::Users => replace_application(plan, usage),
            Self::Probes(_) | Self::Nobody(_) => false,
        }
    }
}
