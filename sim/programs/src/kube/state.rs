//! The cluster of this world, and its loop.

use super::cell::Cell;
use super::kubelet::Sandbox;
use super::operator::Operator;
use super::proxy::Endpoints;
use cluster::{CONTROL_PLANE, Cluster, Copies, HOST, Pod, PodId, Setup};
use sim::control;
use sim::history::{Fact, NodeIndex};
use sim::net::overlay;
use sim::rng::Stream;
use sim::stack::Deployment;
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

/// The interval of heartbeats.
const HEARTBEAT: Duration = Duration::from_secs(10);
/// Without a change, controllers look at their timers this often.
const RESYNC: Duration = Duration::from_secs(1);
/// The time over which the CPU of pods is averaged.
const METRICS: Duration = Duration::from_secs(15);
/// What waits for this long is reported.
pub(super) const BLOCKED: Duration = Duration::from_secs(40);

thread_local! {
    /// Each world has its own thread.
    static STATE: RefCell<Option<State>> = const { RefCell::new(None) };
}

pub(super) fn exists() -> bool {
    STATE.with_borrow(Option::is_some)
}

pub(super) fn install(state: State) {
    STATE.set(Some(state));
}

/// Borrows the cluster of this world. Not reentrant.
pub(super) fn with<T>(use_it: impl FnOnce(&mut State) -> T) -> T {
    STATE.with_borrow_mut(|state| use_it(state.as_mut().expect("the cluster has begun")))
}

/// A host's node, and its contact with the control plane.
pub(super) struct Machine {
    pub(super) node: NodeIndex,
    pub(super) is_powered: bool,
    pub(super) is_connected: bool,
    /// When it last was.
    pub(super) connected: Duration,
    next_heartbeat: Duration,
}

pub(super) struct State {
    pub(super) deployment: Arc<Deployment>,
    pub(super) cluster: Cluster,
    pub(super) now: Duration,
    control_plane: Option<NodeIndex>,
    /// By host.
    pub(super) machines: Vec<Machine>,
    /// By workload and slot, the nodes of its containers.
    pub(super) slots: Vec<Vec<Vec<NodeIndex>>>,
    pub(super) cells: BTreeMap<NodeIndex, Cell>,
    /// The pods that kubelets run.
    pub(super) sandboxes: Vec<Sandbox>,
    pub(super) endpoints: Endpoints,
    pub(super) operator: Operator,
    copies: Copies,
    /// The pods after the last step of the control plane, and the time of that.
    stepped: (Vec<Pod>, Duration),
    /// The pods that were reported as waiting.
    blocked: BTreeSet<PodId>,
    /// When CPU was last measured, and what each node had used.
    metrics: (Duration, BTreeMap<NodeIndex, Duration>),
}

/// A time within `millis` that the seed gives to `name`.
pub(super) fn drawn(name: &str, millis: Range<u64>) -> Duration {
    Duration::from_millis(Stream::fixed(control::seed(), &format!("cluster/{name}")).below(millis))
}

impl State {
    pub(super) fn new(setup: Setup, deployment: Arc<Deployment>) -> Self {
        let nodes = |role: &str| -> Vec<NodeIndex> {
            (0..)
                .zip(&deployment.nodes)
                .filter(|(_, node)| node.role == role)
                .map(|(index, _)| NodeIndex(index))
                .collect()
        };
        let slots_of = |workload: &cluster::Workload| {
            let roles: Vec<Vec<NodeIndex>> =
                workload.containers.iter().map(|container| nodes(&container.role)).collect();
            (0..roles[0].len()).map(|slot| roles.iter().map(|role| role[slot]).collect()).collect()
        };
        let slots: Vec<Vec<Vec<NodeIndex>>> = setup.objects.workloads.iter().map(slots_of).collect();
        slots.iter().flatten().for_each(|pod| overlay::share_ports(pod));
        let machine = |(node, host): (NodeIndex, &cluster::Host)| Machine {
            node,
            is_powered: true,
            is_connected: false,
            connected: Duration::ZERO,
            next_heartbeat: drawn(&format!("heartbeat/{}", host.name), 0..10_000),
        };
        Self {
            cluster: setup.started(control::seed()).restarted(),
            now: Duration::ZERO,
            control_plane: nodes(CONTROL_PLANE).first().copied(),
            machines: nodes(HOST).into_iter().zip(&setup.hosts).map(machine).collect(),
            cells: slots.iter().flatten().flatten().map(|node| (*node, Cell::default())).collect(),
            endpoints: Endpoints::new(slots.len()),
            slots,
            sandboxes: Vec::new(),
            operator: Operator::new(setup.script),
            copies: Copies::default(),
            stepped: Default::default(),
            blocked: BTreeSet::new(),
            metrics: Default::default(),
            deployment,
        }
    }

    pub(super) fn tick(&mut self) {
        self.now = control::now();
        let control_plane = self.control_plane.filter(|node| control::process(*node).is_some());
        for (host, machine) in self.machines.iter_mut().enumerate() {
            let was_connected = machine.is_connected;
            machine.is_powered = control::is_powered(machine.node);
            machine.is_connected = control::process(machine.node).is_some()
                && control_plane
                    .is_some_and(|control_plane| overlay::are_connected(machine.node, control_plane));
            if machine.is_connected {
                machine.connected = self.now;
            }
            // A control plane that starts gives all hosts their full time.
            if control_plane.is_none()
                || machine.is_connected && (!was_connected || machine.next_heartbeat <= self.now)
            {
                self.cluster.heartbeat(host, self.now);
            }
            while machine.next_heartbeat <= self.now {
                machine.next_heartbeat += HEARTBEAT;
            }
        }
        self.run_pods();
        if control_plane.is_some() {
            self.operate();
            if self.cluster.pods != self.stepped.0 || self.stepped.1 <= self.now {
                self.step();
            }
        }
    }

    fn step(&mut self) {
        self.measure();
        self.cluster.step(self.now);
        for pod in &self.cluster.pods {
            let role = || self.cluster.objects.workloads[pod.workload].role.clone();
            let was_placed = self.stepped.0.iter().any(|old| old.id == pod.id && old.host.is_some());
            if let Some(host) = pod.host.filter(|_| !was_placed) {
                let host = self.cluster.hosts[host].name.clone();
                sim::node::record(Fact::Place { pod: pod.name.clone(), role: role(), host });
            }
            let waits = pod.created + BLOCKED <= self.now
                && self.sandboxes.iter().all(|sandbox| sandbox.id != pod.id);
            let why = match pod.host {
                None => "finds no host that its rules allow",
                Some(_) if self.cluster.objects.workloads[pod.workload].has_claim => {
                    "waits for the volume that another pod holds"
                }
                Some(_) => continue,
            };
            if waits && self.blocked.insert(pod.id) {
                sim::node::record(Fact::Blocked { role: role(), why: format!("{} {why}", pod.name) });
            }
        }
        for role in self.copies.follow(&self.cluster) {
            let (name, detail) = (format!("{role} keeps its data"), "its new pods start empty".to_owned());
            sim::node::record(Fact::Check { name, ok: false, detail });
        }
        self.publish();
        self.stepped = (self.cluster.pods.clone(), self.now + RESYNC);
    }

    /// Tells autoscalers how much CPU ready pods use.
    fn measure(&mut self) {
        let span = self.now - self.metrics.0;
        if span < METRICS {
            return;
        }
        let used: BTreeMap<NodeIndex, Duration> =
            self.cells.keys().map(|node| (*node, control::cpu_time(*node))).collect();
        for workload in 0..self.slots.len() {
            let is_ready = |sandbox: &&Sandbox| {
                sandbox.workload == workload && self.cluster.pod(sandbox.id).is_some_and(Pod::is_ready)
            };
            let pods: Vec<&Sandbox> = self.sandboxes.iter().filter(is_ready).collect();
            let since =
                |node| used[node].saturating_sub(self.metrics.1.get(node).copied().unwrap_or_default());
            let sum: Duration = pods.iter().flat_map(|pod| &pod.nodes).map(since).sum();
            if let Some(millis) = sum.as_micros().checked_div(span.as_millis() * pods.len() as u128) {
                self.cluster.report_usage(workload, u64::try_from(millis).unwrap_or(u64::MAX));
            }
        }
        self.metrics = (self.now, used);
    }

    /// Whether all workloads have been ready for long enough that everybody knows.
    pub(super) fn has_started(&self) -> bool {
        (0..self.slots.len()).all(|workload| self.cluster.is_rolled_out(workload))
            && self.endpoints.are_known(self.now)
    }
}
