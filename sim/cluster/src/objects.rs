//! What manifests declare, with selectors resolved to roles. What a container runs is in its role, so no secret is here.

mod queries;

use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Declares a struct whose fields are left out of its JSON while they are empty.
macro_rules! object {
    ($(#[$doc:meta])* $name:ident { $($(#[$field_doc:meta])* $field:ident: $type:ty,)+ }) => {
        $(#[$doc])*
        #[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
        #[serde(default, rename_all = "kebab-case", deny_unknown_fields)]
        pub struct $name {
            $($(#[$field_doc])* #[serde(skip_serializing_if = "is_default")] pub $field: $type,)+
        }
    };
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

object! {
    /// All objects of a cluster.
    Objects {
        /// What runs.
        workloads: Vec<Workload>,
        /// How it is reached.
        services: Vec<Service>,
        /// The disruption budgets.
        budgets: Vec<Budget>,
        /// The ConfigMaps and Secrets that containers use.
        configs: Vec<Config>,
        /// The resources that only an operator acts on, such as `Cluster/db`.
        operated: Vec<String>,
        /// For the objects that an overlay renames or moves: by `KIND/NAMESPACE/NAME`, the `NAMESPACE/NAME` that its patches know.
        renamed: BTreeMap<String, String>,
        /// The workloads that need several pods to serve.
        quorums: Vec<crate::Quorum>,
    }
}

object! {
    /// A Deployment, StatefulSet, DaemonSet, Job or CronJob.
    Workload {
        /// The role of its first container, by which all else refers to it.
        role: String,
        /// Its kind.
        kind: Kind,
        /// What it is declared as.
        form: Form,
        /// Its name in the manifests.
        name: String,
        /// Its namespace.
        namespace: String,
        /// The labels that select its pods.
        labels: BTreeMap<String, String>,
        /// The pods that it wants; for a Job, those that run at once.
        replicas: u32,
        /// Its containers, in the order of their start.
        containers: Vec<Container>,
        /// How its pods are replaced.
        strategy: Strategy,
        /// What a Rollout adds to that.
        steps: Steps,
        /// Whether a StatefulSet starts its pods without waiting for each other.
        is_parallel: bool,
        /// The headless Service that gives its pods names.
        subdomain: String,
        /// How long a pod must be ready to count as available.
        min_ready_seconds: u32,
        /// How long a pod may take to stop.
        grace_seconds: u32,
        /// How long a pod stays on an unreachable host; `None` is for good.
        toleration_seconds: Option<u32>,
        /// The CPU that a pod requests, in thousandths of a core.
        cpu_millis: u64,
        /// The memory that a pod requests.
        memory_bytes: u64,
        /// The pods that its own seek or avoid.
        affinities: Vec<Affinity>,
        /// How its pods are spread.
        spreads: Vec<Spread>,
        /// Whether each pod has a volume that outlives it, and that only one pod can use at a time.
        has_claim: bool,
        /// Whether that volume is on the disks of one host.
        has_local_claim: bool,
        /// What the longest-lived of its other volumes belongs to.
        volume: Volume,
        /// Whether a run checks that some pod or volume keeps its data.
        checks_data: bool,
        /// The `ReadWriteOnce` claims that several pods use, who must therefore share a host.
        shared_claims: Vec<String>,
        /// The hosts that its pods may have.
        hosts: Places,
        /// The zones that they may have.
        zones: Places,
        /// The names of the cluster's DNS that its settings have.
        calls: Vec<String>,
        /// The Services after which its variables without a value are called. Its code may have them as defaults.
        default_calls: Vec<String>,
        /// By each name of these two lists, the first variable, flag or file that has it.
        call_sources: BTreeMap<String, String>,
        /// Whether its settings name its own first pod, as a list of a cluster's first voters does.
        lists_own_pods: bool,
        /// Its variables that name hosts which the manifests lack.
        outside: Vec<String>,
        /// The Services that its stand-in asks before it answers a request.
        needs: Vec<String>,
        /// Whether its manifest shows that it is a store.
        is_store: bool,
        /// Whether it shows that this store is only a cache.
        is_cache: bool,
        /// Whether its image is that of a known database, broker or cache.
        is_known_store: bool,
        /// Whether nothing in its manifest shows that it keeps no data.
        may_keep_data: bool,
        /// Its autoscaler.
        autoscaler: Option<Autoscaler>,
        /// What a Job or CronJob adds.
        job: Job,
    }
}

/// The kind of a workload.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Kind {
    /// Pods that replace each other.
    #[default]
    Deployment,
    /// Pods with a number, and often a volume.
    StatefulSet,
    /// One pod on each host.
    DaemonSet,
    /// Pods that end.
    Job,
    /// Jobs on a schedule.
    CronJob,
}

/// The object that declares a workload.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Form {
    /// One of its [`Kind`].
    #[default]
    Usual,
    /// A bare Pod, which nothing replaces.
    Pod,
    /// A ReplicaSet.
    ReplicaSet,
    /// A ReplicationController.
    ReplicationController,
    /// A Rollout of Argo.
    Rollout,
    /// One that takes its template from a Deployment.
    RolloutByReference,
}

object! {
    /// How a Rollout of Argo gets to a new version.
    Steps {
        /// The new version's share of the pods at each step, in percent.
        weights: Vec<u32>,
        /// If traffic is switched to the new version at once: how long the old pods stay after that.
        scale_down_seconds: Option<u32>,
        /// Its pauses and analyses, in order.
        holds: Vec<crate::Hold>,
        /// Its background analysis: the index of its first weight, and the seconds in which it fails a bad version.
        background: Option<(usize, u32)>,
    }
}

/// What a volume belongs to, and ends with.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Volume {
    /// Its pod.
    #[default]
    Pod,
    /// A host, where a later pod finds it.
    Host,
    /// A storage system.
    Storage,
}

object! {
    /// The hosts or zones that a selector allows. They are numbered, since their names in a real cluster mean nothing here.
    Places {
        /// Only these; all if there are none.
        only: Vec<u32>,
        /// Not these.
        except: Vec<u32>,
    }
}

impl Places {
    /// Whether it allows the place with this `index` among `count`.
    pub fn allows(&self, index: usize, count: usize) -> bool {
        let has = |numbers: &[u32]| numbers.iter().any(|number| *number as usize % count == index);
        if self.only.is_empty() {
            !self.except.iter().any(|number| *number as usize == index)
        } else {
            has(&self.only)
        }
    }
}

impl Kind {
    /// Whether its pods are meant to end.
    pub fn ends(self) -> bool {
        matches!(self, Self::Job | Self::CronJob)
    }
}

/// How a workload's pods are replaced.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Strategy {
    /// A few at a time.
    Rolling {
        /// How many more than wanted may exist.
        surge: Amount,
        /// How many fewer than wanted may be available.
        unavailable: Amount,
        /// A StatefulSet's pods with a lower number keep their version.
        partition: u32,
    },
    /// All end before new ones start.
    Recreate,
    /// Only when something else deletes them.
    OnDelete,
}

impl Default for Strategy {
    fn default() -> Self {
        Self::Rolling { surge: Amount::Percent(25), unavailable: Amount::Percent(25), partition: 0 }
    }
}

/// A number of pods.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Amount {
    /// This many.
    Pods(u32),
    /// This share of those that are wanted.
    Percent(u32),
}

impl Amount {
    /// The number among `total` pods, rounded up.
    pub fn up(self, total: u32) -> u32 {
        match self {
            Self::Pods(pods) => pods,
            Self::Percent(percent) => percent.saturating_mul(total).div_ceil(100),
        }
    }

    /// The same, rounded down.
    pub fn down(self, total: u32) -> u32 {
        match self {
            Self::Pods(pods) => pods,
            Self::Percent(percent) => percent.saturating_mul(total) / 100,
        }
    }
}

/// What hosts share.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Topology {
    /// Nothing: each is a domain.
    #[default]
    Host,
    /// A zone.
    Zone,
}

impl Topology {
    /// The label of hosts that names it.
    pub fn key(self) -> &'static str {
        match self {
            Self::Host => "kubernetes.io/hostname",
            Self::Zone => "topology.kubernetes.io/zone",
        }
    }
}

object! {
    /// A term of pod affinity or anti-affinity.
    Affinity {
        /// The workloads whose pods it is about.
        roles: Vec<String>,
        /// What it shares with them, or avoids sharing.
        topology: Topology,
        /// Whether it avoids them.
        is_anti: bool,
        /// Its weight if it is only preferred; `None` if it is required.
        weight: Option<u32>,
        /// Whether only pods of the same version count.
        is_per_revision: bool,
    }
}

object! {
    /// A topology spread constraint.
    Spread {
        /// The workloads whose pods count.
        roles: Vec<String>,
        /// The domains.
        topology: Topology,
        /// How many more pods a domain may have than the emptiest.
        max_skew: u32,
        /// Whether a pod waits rather than exceed that.
        is_required: bool,
        /// Whether only pods of the same version count.
        is_per_revision: bool,
        /// Whether cordoned and unreachable hosts are left out of the count.
        honors_taints: bool,
        /// Whether hosts count that the pod's own selector excludes.
        ignores_selector: bool,
        /// With fewer domains, the emptiest counts as empty.
        min_domains: u32,
    }
}

object! {
    /// A container of a pod.
    Container {
        /// The role whose nodes run it.
        role: String,
        /// Its name in the manifests.
        name: String,
        /// When it runs.
        stage: Stage,
        /// The probe that holds back the others.
        startup: Option<Probe>,
        /// The probe that decides whether its pod gets connections.
        readiness: Option<Probe>,
        /// The probe that restarts it.
        liveness: Option<Probe>,
        /// What runs after its start, before it counts as running.
        post_start: Option<Check>,
        /// What runs before its stop signal.
        pre_stop: Option<Check>,
        /// Whether its manifest has a preStop hook that can't run on this host.
        lacks_pre_stop: bool,
        /// The variables that tell it about its pod.
        fields: BTreeMap<String, Field>,
        /// What it takes from ConfigMaps and Secrets.
        uses: Vec<Use>,
        /// The volumes that it shares with the other containers of its pod: their names by path.
        empty_dirs: BTreeMap<String, String>,
    }
}

/// When a container runs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Stage {
    /// To its end, before the next one starts.
    Init,
    /// From before the next one starts until all others have ended.
    Sidecar,
    /// Once all of the others have finished or started.
    #[default]
    Main,
}

/// What the downward API tells.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Field {
    /// The pod's name.
    Name,
    /// Its number in a StatefulSet.
    Index,
    /// Its address.
    Address,
    /// Its host's name.
    Host,
    /// Its host's address.
    HostAddress,
}

/// What a probe or a hook does.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Check {
    /// Opens a connection to this port.
    Tcp(u16),
    /// Expects a status from 200 to 399.
    Http {
        /// The port.
        port: u16,
        /// The path.
        path: String,
        /// Lines such as `Host: shop`.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        headers: Vec<String>,
    },
    /// Runs a command in the container.
    Exec(Vec<String>),
    /// Waits for this many seconds.
    Sleep(u32),
}

impl Check {
    /// The seconds for which it sleeps, also as a part of a command.
    pub fn sleep_seconds(&self) -> Option<u32> {
        match self {
            Self::Sleep(seconds) => Some(*seconds),
            Self::Exec(words) => {
                let mut words = words.iter().flat_map(|word| word.split([' ', '\n', ';']));
                words.find(|word| word.rsplit('/').next() == Some("sleep"))?;
                words.next()?.trim_end_matches('s').parse().ok()
            }
            Self::Tcp(_) | Self::Http { .. } => None,
        }
    }
}

/// A probe.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub struct Probe {
    /// What it does.
    pub check: Check,
    /// The time from the container's start until it begins.
    pub delay_seconds: u32,
    /// The time between tries.
    pub period_seconds: u32,
    /// The time for one try.
    pub timeout_seconds: u32,
    /// The tries in a row that must fail.
    pub failures: u32,
    /// The tries in a row that must succeed.
    pub successes: u32,
}

impl Probe {
    /// A probe with Kubernetes' defaults.
    pub fn new(check: Check) -> Self {
        Self { check, delay_seconds: 0, period_seconds: 10, timeout_seconds: 1, failures: 3, successes: 1 }
    }
}

object! {
    /// What a container takes from a ConfigMap or Secret.
    Use {
        /// The [`Config::id`] of that.
        config: String,
        /// The variables, which change only when the container starts.
        variables: Vec<String>,
        /// The files of mounted folders, which change while it runs.
        files: Vec<String>,
        /// The files that are mounted with `subPath`, which change only when it starts.
        fixed_files: Vec<String>,
    }
}

object! {
    /// A ConfigMap or Secret.
    Config {
        /// Such as `configmap/shop`.
        id: String,
        /// Its name in the manifests.
        name: String,
        /// Its namespace.
        namespace: String,
        /// Whether it is a Secret.
        is_secret: bool,
        /// Whether each change makes a new object, which only the pods of a rollout get.
        is_versioned: bool,
        /// Whether each change rolls out all workloads that use it, as an annotation with its checksum does.
        rolls_users: bool,
    }
}

object! {
    /// A Service.
    Service {
        /// Its name.
        name: String,
        /// Its namespace.
        namespace: String,
        /// Whether its name gives the addresses of its pods, and it has none of its own.
        is_headless: bool,
        /// The host name that its own stands for, if its type is `ExternalName`.
        external: String,
        /// Whether pods count before they are ready.
        publishes_unready: bool,
        /// Whether they count for the users' balancer too.
        balances_unready: bool,
        /// Whether users reach it from outside the cluster.
        is_entrance: bool,
        /// Whether only the API server or monitoring calls it.
        is_auxiliary: bool,
        /// The only pod that it selects, if it names one.
        pod: String,
        /// Its ports.
        ports: Vec<ServicePort>,
        /// The workloads that it selects.
        roles: Vec<String>,
    }
}

object! {
    /// A port of a Service.
    ServicePort {
        /// The port that callers use.
        port: u16,
        /// By workload, the port of its pods.
        targets: BTreeMap<String, u16>,
    }
}

object! {
    /// A pod disruption budget.
    Budget {
        /// Its name.
        name: String,
        /// The workloads that it selects.
        roles: Vec<String>,
        /// The pods that must stay ready.
        min_available: Option<Amount>,
        /// Or those that may be missing.
        max_unavailable: Option<Amount>,
        /// Whether a pod that isn't ready may always be evicted.
        always_evicts_unready: bool,
    }
}

object! {
    /// A horizontal pod autoscaler that follows CPU.
    Autoscaler {
        /// Its name.
        name: String,
        /// Its API version.
        version: String,
        /// The fewest replicas.
        least: u32,
        /// The most.
        most: u32,
        /// The CPU that a pod should use, in thousandths of a core; 0 if it follows something else.
        target_millis: u64,
    }
}

object! {
    /// What a Job or CronJob adds to a workload.
    Job {
        /// The pods that must end well.
        completions: u32,
        /// The failures after which it gives up.
        backoff_limit: u32,
        /// Whether a failed container restarts in its pod, in place of a new pod.
        restarts_in_place: bool,
        /// After this time, it gives up.
        deadline_seconds: Option<u32>,
        /// The schedule of a CronJob.
        schedule: String,
        /// What a CronJob does if its last Job still runs.
        overlap: Overlap,
    }
}

/// What a CronJob does if its last Job still runs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Overlap {
    /// It starts another.
    #[default]
    Allow,
    /// It waits.
    Forbid,
    /// It deletes the last one.
    Replace,
}
