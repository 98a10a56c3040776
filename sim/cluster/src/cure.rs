//! Changes of manifests that cure a failure: what each does to the objects, and the patch that says so.

use crate::objects::{
    Amount, Budget, Check, Container, Form, Kind, Objects, Probe, Spread, Stage, Strategy, Topology, Workload,
};
use crate::patch::{Document, Patch};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::fmt;

/// Longer than endpoints lag.
const PRE_STOP_SECONDS: u32 = 5;
/// The tries of a startup probe, one each 5 s.
const STARTUP_TRIES: u32 = 60;

/// A change of the manifests. Workloads are named by their roles, ConfigMaps and Secrets by their ids.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Cure {
    /// Requires that the pods of a workload are spread.
    Spread(String, Topology),
    /// Gives a workload without a volume claim a second replica.
    SecondReplica(String),
    /// Lets its pods serve until their endpoints are gone.
    PreStop(String),
    /// Adds a readiness probe of its port.
    Readiness(String),
    /// Lets its readiness probe request this path, as users do.
    UsersProbe(String, String),
    /// Lets its liveness and readiness probes ask only its port.
    ShallowProbes(String),
    /// Adds a startup probe, so that the liveness probe waits.
    Startup(String),
    /// Lets its budget, or a new one, allow one pod to go at a time.
    Budget(String),
    /// Lets a Deployment remove an old pod only once a new one is available.
    Surge(String),
    /// Lets a Deployment remove an old pod first, where its rules leave no room for a further one.
    Room(String),
    /// Lets a StatefulSet replace a broken pod without waiting for it.
    Parallel(String),
    /// Makes each change of a ConfigMap a new object.
    Versioned(String),
    /// Rolls out all users of a Secret when it changes.
    RollUsers(String),
}

impl fmt::Display for Cure {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.phrase(self.subject()))
    }
}

impl Cure {
    /// Its name, if it is about `subject`.
    pub fn phrase(&self, subject: &str) -> String {
        match self {
            Self::Spread(_, Topology::Host) => format!("{subject} spread over hosts"),
            Self::Spread(_, Topology::Zone) => format!("{subject} spread over zones"),
            Self::SecondReplica(_) => format!("a second replica of {subject}"),
            Self::PreStop(_) => format!("a preStop sleep for {subject}"),
            Self::Readiness(_) => format!("a readiness probe for {subject}"),
            Self::UsersProbe(_, path) => format!("a readiness probe of `GET {path}` for {subject}"),
            Self::ShallowProbes(_) => format!("probes that ask only {subject} itself"),
            Self::Startup(_) => format!("a startup probe for {subject}"),
            Self::Budget(_) => format!("a budget of one unavailable pod for {subject}"),
            Self::Surge(_) => format!("`maxUnavailable: 0` for {subject}"),
            Self::Room(_) => format!("`maxSurge: 0` for {subject}"),
            Self::Parallel(_) => format!("`podManagementPolicy: Parallel` for {subject}"),
            Self::Versioned(_) => format!("a new, immutable {subject} for each change"),
            Self::RollUsers(_) => format!("a rollout of all users of {subject}"),
        }
    }

    /// The role or id that it is about.
    pub fn subject(&self) -> &str {
        let (Self::Spread(subject, _)
        | Self::SecondReplica(subject)
        | Self::PreStop(subject)
        | Self::Readiness(subject)
        | Self::UsersProbe(subject, _)
        | Self::ShallowProbes(subject)
        | Self::Startup(subject)
        | Self::Budget(subject)
        | Self::Surge(subject)
        | Self::Room(subject)
        | Self::Parallel(subject)
        | Self::Versioned(subject)
        | Self::RollUsers(subject)) = self;
        subject
    }

    /// Changes `objects`, and returns the change as strategic merge patches. `None` if it doesn't fit them, or they have it.
    pub fn apply(&self, objects: &mut Objects) -> Option<String> {
        self.change(objects).map(|patch| patch.to_string())
    }

    /// The same, as a patch that others can join.
    pub fn change(&self, objects: &mut Objects) -> Option<Patch> {
        let document = match self {
            Self::Budget(role) => budget(objects, role)?,
            Self::SecondReplica(role) => second_replica(objects, role)?,
            Self::Versioned(id) => {
                let config =
                    objects.configs.iter_mut().find(|config| config.id == *id && !config.is_versioned)?;
                config.is_versioned = true;
                let config = config.clone();
                let head = ["v1", "ConfigMap", &config.namespace, &config.name];
                Document::new(objects, head, json!({"immutable": true}))
                    .with("and a new name for each change")
            }
            Self::RollUsers(id) => {
                objects
                    .configs
                    .iter_mut()
                    .find(|config| config.id == *id && !config.rolls_users)?
                    .rolls_users = true;
                let spec = json!({"template": {"metadata": {"annotations": {"checksum/secret": "HASH-OF-THE-SECRET"}}}});
                let users = objects.users_of(id).filter(|user| user.form != Form::Pod);
                return Some(users.map(|user| Document::of_workload(objects, user, spec.clone())).collect());
            }
            _ => {
                let (index, port) = (objects.index_of(self.subject())?, objects.port_of(self.subject()));
                let workload = &mut objects.workloads[index];
                let spec =
                    self.change_workload(workload).or_else(|| self.change_containers(workload, port))?;
                let workload = &objects.workloads[index];
                let document = Document::of_workload(objects, workload, spec);
                match self {
                    Self::Parallel(_) => document.with(&format!(
                        "the field is immutable: first `kubectl delete statefulset {} --cascade=orphan`, which keeps its pods",
                        workload.name
                    )),
                    _ => document,
                }
            }
        };
        Some(Patch::from_iter([document]))
    }

    /// The change of `spec`.
    fn change_workload(&self, workload: &mut Workload) -> Option<Value> {
        let is_deployment = workload.kind == Kind::Deployment && workload.form == Form::Usual;
        let (replicas, rolling) = (workload.replicas, |surge, unavailable| Strategy::Rolling {
            surge: Amount::Pods(surge),
            unavailable: Amount::Pods(unavailable),
            partition: 0,
        });
        let is_safe = matches!(workload.strategy, Strategy::Rolling { unavailable, surge, .. }
            if unavailable.down(replicas) == 0 && surge.up(replicas) > 0);
        let (surge, unavailable) = match self {
            Self::Spread(_, topology) => return spread(workload, *topology),
            Self::Parallel(_) if workload.kind == Kind::StatefulSet && !workload.is_parallel => {
                workload.is_parallel = true;
                return Some(json!({"podManagementPolicy": "Parallel"}));
            }
            Self::Surge(_)
                if is_deployment && !is_safe && !workload.has_claim && workload.shared_claims.is_empty() =>
            {
                (1, 0)
            }
            Self::Room(_) if is_deployment && is_safe && replicas > 1 => (0, 1),
            _ => return None,
        };
        workload.strategy = rolling(surge, unavailable);
        Some(
            json!({"strategy": {"type": "RollingUpdate", "rollingUpdate": {"maxSurge": surge, "maxUnavailable": unavailable}}}),
        )
    }

    fn change_containers(&self, workload: &mut Workload, port: Option<u16>) -> Option<Value> {
        // A Pod can't be changed, and a patch of a custom resource would replace its whole list of containers.
        if matches!(workload.form, Form::Pod | Form::Rollout | Form::RolloutByReference) {
            return None;
        }
        let mut changes = Vec::new();
        for container in workload.containers.iter_mut().filter(|container| container.stage == Stage::Main) {
            let port = port.filter(|_| container.role == workload.role);
            if let Some(mut change) = self.change_container(container, port) {
                change["name"] = container.name.clone().into();
                changes.push(change);
            }
        }
        let mut pod = (!changes.is_empty()).then(|| json!({"containers": changes}))?;
        // The sleep counts against the grace period, and the API server refuses one that is longer.
        if matches!(self, Self::PreStop(_)) && workload.grace_seconds < 3 * PRE_STOP_SECONDS {
            workload.grace_seconds += PRE_STOP_SECONDS;
            pod["terminationGracePeriodSeconds"] = workload.grace_seconds.into();
        }
        Some(json!({"template": {"spec": pod}}))
    }

    fn change_container(&self, container: &mut Container, port: Option<u16>) -> Option<Value> {
        match self {
            Self::PreStop(_) if container.pre_stop.is_none() && !container.lacks_pre_stop => {
                container.pre_stop = Some(Check::Sleep(PRE_STOP_SECONDS));
                Some(json!({"lifecycle": {"preStop": {"sleep": {"seconds": PRE_STOP_SECONDS}}}}))
            }
            Self::Readiness(_) if container.readiness.is_none() => {
                let port = port?;
                container.readiness = Some(Probe { period_seconds: 2, ..Probe::new(Check::Tcp(port)) });
                Some(json!({"readinessProbe": {"tcpSocket": {"port": port}, "periodSeconds": 2}}))
            }
            Self::UsersProbe(_, path) => {
                let (port, old) = (port?, container.readiness.as_ref());
                let check = Check::Http { port, path: path.clone(), headers: Vec::new() };
                old.is_none_or(|old| old.check != check).then_some(())?;
                container.readiness = Some(Probe { period_seconds: 2, ..Probe::new(check) });
                let get = json!({"path": path, "port": port});
                Some(json!({"readinessProbe": {"$patch": "replace", "httpGet": get, "periodSeconds": 2}}))
            }
            Self::Startup(_) if container.startup.is_none() && container.liveness.is_some() => {
                let port = port?;
                container.startup = Some(Probe {
                    period_seconds: 5,
                    failures: STARTUP_TRIES,
                    ..Probe::new(Check::Tcp(port))
                });
                Some(
                    json!({"startupProbe": {"tcpSocket": {"port": port}, "periodSeconds": 5, "failureThreshold": STARTUP_TRIES}}),
                )
            }
            Self::ShallowProbes(_) => {
                let probes = [
                    ("livenessProbe", &mut container.liveness),
                    ("readinessProbe", &mut container.readiness),
                ];
                let changes = probes.into_iter().filter_map(|(key, probe)| {
                    let check = &mut probe.as_mut()?.check;
                    let (old, port) = match check {
                        Check::Http { port, .. } => ("httpGet", *port),
                        Check::Exec(_) => ("exec", port?),
                        Check::Tcp(_) | Check::Sleep(_) => return None,
                    };
                    *check = Check::Tcp(port);
                    Some((key, json!({old: null, "tcpSocket": {"port": port}})))
                });
                Some(Value::from_iter(changes)).filter(|changes| *changes != json!({}))
            }
            _ => None,
        }
    }
}

fn spread(workload: &mut Workload, topology: Topology) -> Option<Value> {
    let old = workload.spreads.iter().find(|other| other.topology == topology);
    let is_apart = |term: &crate::Affinity| {
        term.is_anti
            && term.weight.is_none()
            && term.topology == topology
            && term.roles.contains(&workload.role)
    };
    // A volume stays in its zone, so a new rule could leave a pod without a host.
    let has_volumes = workload.has_claim && topology == Topology::Zone || workload.has_local_claim;
    let fits = match workload.form {
        // A patch of a custom resource replaces the whole list.
        Form::Rollout => workload.spreads.is_empty(),
        form => form == Form::Usual,
    };
    let is_needless = workload.replicas < 2
        || workload.kind == Kind::DaemonSet
        || old.is_some_and(|old| old.is_required && old.max_skew == 1)
        || workload.affinities.iter().any(is_apart);
    if !fits || is_needless || has_volumes || workload.tie(topology).is_some() {
        return None;
    }
    let spread = Spread {
        roles: vec![workload.role.clone()],
        topology,
        max_skew: 1,
        is_required: true,
        is_per_revision: workload.kind == Kind::Deployment,
        honors_taints: true,
        ..old.cloned().unwrap_or_default()
    };
    let mut term = json!({"topologyKey": topology.key(), "maxSkew": 1, "whenUnsatisfiable": "DoNotSchedule",
        "nodeTaintsPolicy": "Honor", "labelSelector": {"matchLabels": workload.labels}});
    if spread.is_per_revision {
        let key =
            if workload.form == Form::Rollout { "rollouts-pod-template-hash" } else { "pod-template-hash" };
        term["matchLabelKeys"] = json!([key]);
    }
    workload.spreads.retain(|other| other.topology != topology);
    workload.spreads.push(spread);
    Some(json!({"template": {"spec": {"topologySpreadConstraints": [term]}}}))
}

fn second_replica(objects: &mut Objects, role: &str) -> Option<Document> {
    let index = objects.index_of(role).filter(|index| objects.workloads[*index].may_get_second_replica())?;
    let workload = &mut objects.workloads[index];
    workload.replicas = 2;
    workload.autoscaler.iter_mut().for_each(|one| (one.least, one.most) = (2, one.most.max(2)));
    let workload = &objects.workloads[index];
    Some(match &workload.autoscaler {
        Some(one) => Document::new(
            objects,
            [&one.version, "HorizontalPodAutoscaler", &workload.namespace, &one.name],
            json!({"spec": if one.most > 2 { json!({"minReplicas": 2}) } else { json!({"minReplicas": 2, "maxReplicas": 2}) }}),
        ),
        None => Document::of_workload(objects, workload, json!({"replicas": 2})),
    })
}

fn budget(objects: &mut Objects, role: &str) -> Option<Document> {
    const HEAD: [&str; 2] = ["policy/v1", "PodDisruptionBudget"];
    let workload = objects.workloads[objects.index_of(role)?].clone();
    // The controller can't count the pods of a bare Pod or a DaemonSet, and would allow no eviction.
    (workload.form != Form::Pod && workload.kind != Kind::DaemonSet).then_some(())?;
    let (one, mut spec) = (Some(Amount::Pods(1)), json!({"maxUnavailable": 1}));
    if let Some(old) =
        objects.budgets.iter_mut().find(|budget| budget.roles.iter().any(|other| other == role))
    {
        (std::mem::replace(&mut old.max_unavailable, one) != one).then_some(())?;
        if old.min_available.take().is_some() {
            spec["minAvailable"] = Value::Null;
        }
        let name = old.name.clone();
        return Some(Document::new(
            objects,
            [HEAD[0], HEAD[1], &workload.namespace, &name],
            json!({"spec": spec}),
        ));
    }
    let roles = vec![role.to_owned()];
    objects.budgets.push(Budget {
        name: workload.name.clone(),
        roles,
        max_unavailable: one,
        ..Budget::default()
    });
    spec["selector"] = json!({"matchLabels": workload.labels});
    // An overlay renames it as it does the workload.
    let (namespace, name) =
        objects.before_overlay(workload.declared_as().1, &workload.namespace, &workload.name);
    Some(Document::new(objects, [HEAD[0], HEAD[1], namespace, name], json!({"spec": spec})).created())
}
