//! What follows from the objects of a cluster, and from those of one workload.

use super::{Container, Form, Kind, Objects, Probe, Strategy, Topology, Volume, Workload};

/// No start of a pod is waited for longer, whatever its probes say.
const UNREADY_SECONDS_MAX: u64 = 900;

impl Objects {
    /// The namespace and name by which the patches of an overlay know an object.
    pub(crate) fn before_overlay<'a>(
        &'a self,
        kind: &str,
        namespace: &'a str,
        name: &'a str,
    ) -> (&'a str, &'a str) {
        let before = self.renamed.get(&format!("{kind}/{namespace}/{name}"));
        before.and_then(|before| before.split_once('/')).unwrap_or((namespace, name))
    }

    /// The index of the workload with this role.
    pub fn index_of(&self, role: &str) -> Option<usize> {
        self.workloads.iter().position(|workload| workload.role == role)
    }

    /// The workload with a container of this role.
    pub fn workload_of(&self, role: &str) -> Option<&Workload> {
        self.workloads.iter().find(|workload| workload.containers.iter().any(|one| one.role == role))
    }

    /// The workloads that use the ConfigMap or Secret `id`, Jobs apart.
    pub fn users_of<'a>(&'a self, id: &'a str) -> impl Iterator<Item = &'a Workload> {
        let uses = move |container: &Container| container.uses.iter().any(|used| used.config == id);
        self.workloads
            .iter()
            .filter(move |workload| !workload.kind.ends() && workload.containers.iter().any(uses))
    }

    /// The seconds that probes add to the start of all pods.
    pub fn unready_seconds(&self) -> u64 {
        let of = |workload: &Workload| {
            let is_serial = workload.kind == Kind::StatefulSet && !workload.is_parallel;
            workload.unready_seconds() * if is_serial { workload.replicas.into() } else { 1 }
        };
        self.workloads.iter().map(of).max().unwrap_or(0)
    }

    /// The first port at which a Service reaches the pods of `role`.
    pub fn port_of(&self, role: &str) -> Option<u16> {
        self.services
            .iter()
            .flat_map(|service| &service.ports)
            .find_map(|port| port.targets.get(role).copied())
    }
}

impl Workload {
    /// The API version and kind of its object.
    pub fn declared_as(&self) -> (&'static str, &'static str) {
        match (self.form, self.kind) {
            (Form::Pod, _) => ("v1", "Pod"),
            (Form::ReplicaSet, _) => ("apps/v1", "ReplicaSet"),
            (Form::ReplicationController, _) => ("v1", "ReplicationController"),
            (Form::Rollout | Form::RolloutByReference, _) => ("argoproj.io/v1alpha1", "Rollout"),
            (Form::Usual, Kind::Deployment) => ("apps/v1", "Deployment"),
            (Form::Usual, Kind::StatefulSet) => ("apps/v1", "StatefulSet"),
            (Form::Usual, Kind::DaemonSet) => ("apps/v1", "DaemonSet"),
            (Form::Usual, Kind::Job) => ("batch/v1", "Job"),
            (Form::Usual, Kind::CronJob) => ("batch/v1", "CronJob"),
        }
    }

    /// What keeps all its pods in one host or zone, if something does.
    pub fn tie(&self, topology: Topology) -> Option<&'static str> {
        let is_one_volume = self.kind != Kind::StatefulSet || self.replicas == 1;
        match topology {
            _ if self.hosts.only.len() == 1 => Some("it selects one host"),
            _ if !self.shared_claims.is_empty() => Some("its pods share a ReadWriteOnce claim"),
            _ if self.has_local_claim && is_one_volume => Some("its volume is on one host"),
            Topology::Zone if self.zones.only.len() == 1 => Some("it selects one zone"),
            _ => None,
        }
    }

    /// Whether a pod of it may have to wait for its own host.
    pub fn is_bound_to_hosts(&self) -> bool {
        self.has_local_claim || self.hosts.only.len() == 1
    }

    /// Its first main container.
    pub fn main(&self) -> Option<&Container> {
        self.containers.iter().find(|container| container.role == self.role)
    }

    /// The seconds for which its probes keep a new pod from being ready, however fast that starts.
    pub fn unready_seconds(&self) -> u64 {
        let probes = self.containers.iter().flat_map(|one| one.startup.iter().chain(&one.readiness));
        let seconds = |probe: &Probe| {
            u64::from(probe.delay_seconds) + u64::from(probe.period_seconds) * u64::from(probe.successes)
        };
        probes.map(seconds).sum::<u64>().min(UNREADY_SECONDS_MAX)
    }

    /// Whether one of its volumes outlives its pod.
    pub fn has_lasting_volume(&self) -> bool {
        self.has_claim || self.volume != Volume::Pod
    }

    /// Whether Argo's controller rolls it out.
    pub fn is_rollout(&self) -> bool {
        matches!(self.form, Form::Rollout | Form::RolloutByReference)
    }

    /// Whether a new version replaces any of its pods by itself.
    pub fn replaces_pods(&self) -> bool {
        match self.strategy {
            Strategy::Rolling { partition, .. } => partition < self.replicas,
            strategy => strategy == Strategy::Recreate,
        }
    }

    /// Whether it has one replica, and a second one wouldn't have other data on a volume.
    pub fn may_get_second_replica(&self) -> bool {
        matches!(self.kind, Kind::Deployment | Kind::StatefulSet)
            && self.replicas == 1
            && !self.has_claim
            && self.shared_claims.is_empty()
            && self.form != Form::Pod
    }

    /// The number of nodes that each of its roles needs among `hosts`: pods that are stopping or lost hold on to theirs.
    pub fn slots(&self, hosts: u32) -> u32 {
        let most =
            self.autoscaler.as_ref().map_or(self.replicas, |autoscaler| autoscaler.most.max(self.replicas));
        match self.kind {
            Kind::StatefulSet => most,
            _ if self.has_claim => 1,
            Kind::DaemonSet => hosts,
            Kind::Deployment => 2 * most + 1,
            Kind::Job => most + 1,
            Kind::CronJob => 3 * most,
        }
    }
}
