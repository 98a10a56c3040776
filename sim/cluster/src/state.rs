//! The state of a cluster, and what kubelets and operators do to it.

use crate::controllers::{self, Progress};
use crate::lifecycle::Lifecycle;
use crate::objects::{Kind, Objects, Strategy, Workload};
use sim::rng::Stream;
use std::collections::BTreeMap;
use std::time::Duration;

/// A host.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Host {
    /// Its name.
    pub name: String,
    /// Its zone.
    pub zone: String,
    /// The CPU that pods may request there, in thousandths of a core.
    pub cpu_millis: u64,
    /// The same for memory.
    pub memory_bytes: u64,
    /// Whether an operator keeps new pods away.
    pub is_cordoned: bool,
    /// Whether the control plane has missed its heartbeats for too long.
    pub is_unreachable: bool,
    pub(crate) heard: Duration,
    /// Since when the tolerations of its pods are running out.
    pub(crate) tainted: Option<Duration>,
}

impl Host {
    /// A host that works.
    pub fn new(name: &str, zone: &str, cpu_millis: u64, memory_bytes: u64) -> Self {
        Self { name: name.to_owned(), zone: zone.to_owned(), cpu_millis, memory_bytes, ..Self::default() }
    }
}

/// The identity of a pod, which no other ever has.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct PodId(pub u32);

/// A pod as the control plane knows it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Pod {
    /// Its identity.
    pub id: PodId,
    /// Its name.
    pub name: String,
    /// The index of its workload.
    pub workload: usize,
    /// Its number in a StatefulSet, the index of its host in a DaemonSet, and else the number of pods before it.
    pub ordinal: u32,
    /// The version of its workload, or the number of its Job.
    pub revision: u32,
    /// The index of its host, once it has one.
    pub host: Option<usize>,
    /// When it was made.
    pub created: Duration,
    /// Since when it is ready.
    pub ready_since: Option<Duration>,
    /// When it was told to stop.
    pub deleted: Option<Duration>,
}

impl Pod {
    /// Whether nobody has told it to stop.
    pub fn is_active(&self) -> bool {
        self.deleted.is_none()
    }

    /// Whether Services send it new connections.
    pub fn is_ready(&self) -> bool {
        self.is_active() && self.ready_since.is_some()
    }
}

/// A cluster.
pub struct Cluster {
    /// What its manifests declare.
    pub objects: Objects,
    /// Its hosts.
    pub hosts: Vec<Host>,
    /// Its pods, the oldest first.
    pub pods: Vec<Pod>,
    pub(crate) now: Duration,
    pub(crate) seed: u64,
    /// By workload.
    pub(crate) progress: Vec<Progress>,
    pub(crate) lifecycle: Lifecycle,
    /// The hosts of first pods, by workload and ordinal.
    pub(crate) pinned: BTreeMap<(usize, u32), usize>,
    /// The hosts at which volumes were made, by workload and ordinal.
    pub(crate) volumes: BTreeMap<(usize, u32), usize>,
    /// The workload whose pods the scheduler keeps together as far as it may.
    pub(crate) packed: Option<usize>,
    pub(crate) last_id: u32,
}

impl Cluster {
    /// A cluster without pods. `seed` breaks the scheduler's ties.
    pub fn new(objects: Objects, hosts: Vec<Host>, seed: u64) -> Self {
        Self {
            progress: objects.workloads.iter().map(Progress::new).collect(),
            objects,
            hosts,
            pods: Vec::new(),
            now: Duration::ZERO,
            seed,
            lifecycle: Lifecycle::default(),
            pinned: BTreeMap::new(),
            volumes: BTreeMap::new(),
            packed: None,
            last_id: 0,
        }
    }

    /// Lets all controllers and the scheduler act at the time `now`.
    pub fn step(&mut self, now: Duration) {
        self.now = now;
        self.watch_hosts();
        (0..self.progress.len()).for_each(|workload| controllers::step(self, workload));
        self.schedule();
    }

    /// The pod with this `id`, unless it is gone.
    pub fn pod(&self, id: PodId) -> Option<&Pod> {
        self.pods.iter().find(|pod| pod.id == id)
    }

    /// The pods of a workload, also those that are stopping.
    pub fn pods_of(&self, workload: usize) -> impl Iterator<Item = &Pod> + Clone {
        self.pods.iter().filter(move |pod| pod.workload == workload)
    }

    /// The number of pods that a workload wants now.
    pub fn wanted(&self, workload: usize) -> u32 {
        match self.workload(workload).kind {
            Kind::DaemonSet => count((0..self.hosts.len()).filter(|host| self.is_selected(workload, *host))),
            _ => self.progress[workload].replicas,
        }
    }

    /// The number of its ready pods.
    pub fn ready(&self, workload: usize) -> u32 {
        count(self.pods_of(workload).filter(|pod| pod.is_ready()))
    }

    /// Whether Services select `pod`. Those of a Rollout that switches its traffic select only the stable version.
    /// Stand-ins that lack their quorum get no requests.
    pub fn has_traffic(&self, pod: &Pod) -> bool {
        let is_selected = self.workload(pod.workload).steps.scale_down_seconds.is_none()
            || pod.revision == self.progress[pod.workload].rollout.stable;
        is_selected && !self.lacks_quorum(pod.workload)
    }

    /// The version that a workload should have.
    pub fn revision(&self, workload: usize) -> u32 {
        self.progress[workload].revision
    }

    /// Whether a workload has all its pods ready, in its latest version. A Job must have ended.
    pub fn is_rolled_out(&self, workload: usize) -> bool {
        let partition = match self.workload(workload).strategy {
            Strategy::Rolling { partition, .. } => partition,
            _ => 0,
        };
        let is_new = |pod: &Pod| {
            pod.is_ready() && (pod.revision == self.revision(workload) || pod.ordinal < partition)
        };
        match self.workload(workload).kind {
            Kind::Job => self.progress[workload].jobs.is_empty(),
            Kind::CronJob => true,
            _ => self.ready(workload) == self.wanted(workload) && self.pods_of(workload).all(is_new),
        }
    }

    /// The kubelet of `host` is heard at the time `now`.
    pub fn heartbeat(&mut self, host: usize, now: Duration) {
        self.hosts[host].heard = now;
    }

    /// A kubelet says whether a pod is ready.
    pub fn report(&mut self, id: PodId, is_ready: bool) {
        let is_heard = |pod: &Pod| pod.host.is_some_and(|host| !self.hosts[host].is_unreachable);
        if let Some(pod) = self.pods.iter_mut().find(|pod| pod.id == id && is_heard(pod)) {
            pod.ready_since = is_ready.then(|| pod.ready_since.unwrap_or(self.now));
        }
    }

    /// A kubelet says that all containers of a pod have ended for good, and whether they ended well.
    pub fn remove(&mut self, id: PodId, is_success: bool) {
        let Some(index) = self.pods.iter().position(|pod| pod.id == id) else { return };
        let pod = self.pods.remove(index);
        if pod.is_active() {
            self.count_end(&pod, is_success);
        }
    }

    /// A kubelet says that a container of a pod has failed, and is started again.
    pub fn report_restart(&mut self, id: PodId) {
        if let Some(pod) = self.pod(id).cloned() {
            self.count_end(&pod, false);
        }
    }

    /// The pods of a workload use this much CPU on average, in thousandths of a core.
    pub fn report_usage(&mut self, workload: usize, cpu_millis: u64) {
        self.progress[workload].usage_millis = Some(cpu_millis);
    }

    /// Gives a workload a new version, and returns its number.
    pub fn roll_out(&mut self, workload: usize) -> u32 {
        let progress = &mut self.progress[workload];
        progress.last_revision += 1;
        (progress.previous, progress.revision) = (progress.revision, progress.last_revision);
        progress.revision
    }

    /// Lets a workload have so many pods. A Job is made anew, that often.
    pub fn scale(&mut self, workload: usize, replicas: u32) {
        let is_job = self.workload(workload).kind == Kind::Job;
        self.progress[workload].scale(replicas, is_job, self.now);
    }

    /// Gives it the version that it had before.
    pub fn roll_back(&mut self, workload: usize) {
        let progress = &mut self.progress[workload];
        std::mem::swap(&mut progress.previous, &mut progress.revision);
    }

    /// Tells a pod to stop, whatever its budget says. One without a host is gone at once.
    pub fn delete(&mut self, id: PodId) {
        let Some(index) = self.pods.iter().position(|pod| pod.id == id && pod.is_active()) else { return };
        let pod = self.pods[index].clone();
        self.count_end(&pod, false);
        match pod.host {
            Some(_) => self.pods[index].deleted = Some(self.now),
            None => drop(self.pods.remove(index)),
        }
    }

    pub(crate) fn workload(&self, index: usize) -> &Workload {
        &self.objects.workloads[index]
    }

    /// Whether `pod` has been ready for long enough.
    pub(crate) fn is_available(&self, pod: &Pod) -> bool {
        let least = seconds(self.workload(pod.workload).min_ready_seconds);
        pod.is_active() && pod.ready_since.is_some_and(|since| since + least <= self.now)
    }

    /// Makes a pod; without an `ordinal`, it gets the next one.
    pub(crate) fn create(&mut self, workload: usize, ordinal: Option<u32>, revision: u32) {
        let made = &mut self.progress[workload].made;
        let (ordinal, number) = (ordinal.unwrap_or(*made), *made);
        *made += 1;
        let Workload { name, kind, role, .. } = self.workload(workload);
        let name = match kind {
            Kind::StatefulSet => format!("{name}-{ordinal}"),
            _ => format!("{name}-{}", suffix(Stream::fixed(self.seed, &format!("pod/{role}/{number}")))),
        };
        self.last_id += 1;
        let (id, created) = (PodId(self.last_id), self.now);
        self.pods.push(Pod {
            id,
            name,
            workload,
            ordinal,
            revision,
            host: None,
            created,
            ready_since: None,
            deleted: None,
        });
    }
}

/// Five letters, as Kubernetes ends the names of pods.
fn suffix(mut rng: Stream) -> String {
    (0..5)
        .filter_map(|_| rng.pick(b"bcdfghjklmnpqrstvwxz2456789").map(|letter| char::from(*letter)))
        .collect()
}

pub(crate) fn count(items: impl Iterator) -> u32 {
    u32::try_from(items.count()).unwrap_or(u32::MAX)
}

pub(crate) fn seconds(seconds: u32) -> Duration {
    Duration::from_secs(seconds.into())
}
