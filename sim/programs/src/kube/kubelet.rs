//! The kubelets: they give pods a slot, start their containers in order, stop them, and report.

use super::cell::{Cell, Phase};
use super::state::{State, drawn};
use cluster::{Kind, Pod, PodId, Stage};
use sim::control;
use sim::history::{Down, NodeIndex};
use sim::net::overlay;
use std::net::Ipv4Addr;
use std::ops::Range;
use std::time::Duration;

/// Milliseconds until a new pod's first container starts: its network is set up, and its image is on the host already.
const START_MILLIS: Range<u64> = 500..2_500;
/// The same after its host has got power again.
const REBOOT_MILLIS: Range<u64> = 5_000..15_000;

/// A pod as its kubelet knows it.
pub(super) struct Sandbox {
    pub(super) id: PodId,
    pub(super) name: String,
    pub(super) workload: usize,
    pub(super) ordinal: u32,
    pub(super) revision: u32,
    pub(super) host: usize,
    pub(super) slot: usize,
    /// The nodes of its containers, and that of the first main one, whose address is the pod's.
    pub(super) nodes: Vec<NodeIndex>,
    pub(super) main: NodeIndex,
    starts: Duration,
    /// The number of its containers that have been told to run.
    launched: usize,
    /// When its containers are killed, once it stops.
    deadline: Option<Duration>,
    is_dark: bool,
}

impl Sandbox {
    pub(super) fn address(&self) -> Ipv4Addr {
        overlay::address_of(self.main)
    }
}

impl State {
    pub(super) fn run_pods(&mut self) {
        let is_new = |pod: &&Pod| {
            pod.host.is_some_and(|host| self.machines[host].is_connected)
                && self.sandboxes.iter().all(|one| one.id != pod.id)
        };
        for pod in self.cluster.pods.iter().filter(is_new).cloned().collect::<Vec<_>>() {
            if pod.is_active() { self.admit(&pod) } else { self.cluster.remove(pod.id, false) }
        }
        let mut sandboxes = std::mem::take(&mut self.sandboxes);
        sandboxes.retain_mut(|sandbox| self.follow_power(sandbox) || self.sync(sandbox));
        self.sandboxes = sandboxes;
    }

    /// Gives `pod` its slot, unless another pod holds that.
    fn admit(&mut self, pod: &Pod) {
        let (workload, slots) = (&self.cluster.objects.workloads[pod.workload], &self.slots[pod.workload]);
        let is_free = |slot: &usize| {
            self.sandboxes.iter().all(|other| (other.workload, other.slot) != (pod.workload, *slot))
        };
        let is_numbered = matches!(workload.kind, Kind::StatefulSet | Kind::DaemonSet);
        let slot =
            (0..slots.len()).filter(is_free).find(|slot| !is_numbered || *slot == pod.ordinal as usize);
        let (Some(slot), Some(host)) = (slot, pod.host) else { return };
        let main =
            workload.containers.iter().position(|container| container.role == workload.role).unwrap_or(0);
        for node in &slots[slot] {
            overlay::put_on(*node, self.machines[host].node);
        }
        self.sandboxes.push(Sandbox {
            id: pod.id,
            name: pod.name.clone(),
            workload: pod.workload,
            ordinal: pod.ordinal,
            revision: pod.revision,
            host,
            slot,
            nodes: slots[slot].clone(),
            main: slots[slot][main],
            starts: self.now + drawn(&format!("start/{}/{}", pod.name, pod.revision), START_MILLIS),
            launched: 0,
            deadline: None,
            is_dark: false,
        });
    }

    /// Lets a pod lose power with its host, and start anew with it. Returns whether it is without power.
    fn follow_power(&mut self, sandbox: &mut Sandbox) -> bool {
        let is_dark = !self.machines[sandbox.host].is_powered;
        if is_dark == std::mem::replace(&mut sandbox.is_dark, is_dark) {
            return is_dark;
        }
        for node in &sandbox.nodes {
            if is_dark {
                self.cells.entry(*node).and_modify(|cell| *cell = cell.renewed(false));
                control::power_off(*node);
            } else {
                overlay::change_address(*node);
                control::power_on(*node);
            }
        }
        let reboot = drawn(&format!("reboot/{}", self.cluster.hosts[sandbox.host].name), REBOOT_MILLIS);
        (sandbox.launched, sandbox.starts) = (0, self.now + reboot);
        is_dark
    }

    /// Brings a pod closer to what it should be. Returns whether it still exists.
    fn sync(&mut self, sandbox: &mut Sandbox) -> bool {
        let workload = &self.cluster.objects.workloads[sandbox.workload];
        let stages: Vec<Stage> = workload.containers.iter().map(|container| container.stage).collect();
        let phases: Vec<Phase> = sandbox.nodes.iter().map(|node| self.cells[node].phase(*node)).collect();
        let mut all = stages.iter().zip(&phases);
        let is_success =
            all.clone().all(|(stage, phase)| *stage != Stage::Main || *phase == Phase::Ended(true));
        let is_ready = all.all(|(stage, phase)| *stage == Stage::Init || *phase == Phase::Ready);
        let is_connected = self.machines[sandbox.host].is_connected;
        let is_deleted = is_connected && !self.cluster.pod(sandbox.id).is_some_and(Pod::is_active);
        if is_deleted || is_success || phases.contains(&Phase::Ended(false)) {
            sandbox.deadline.get_or_insert(self.now + Duration::from_secs(workload.grace_seconds.into()));
        }
        if is_connected {
            self.cluster.report(sandbox.id, is_ready);
            let failures = sandbox
                .nodes
                .iter()
                .filter_map(|node| Some(std::mem::take(&mut self.cells.get_mut(node)?.failures)));
            (0..failures.sum()).for_each(|_: u32| self.cluster.report_restart(sandbox.id));
        }
        if let Some(deadline) = sandbox.deadline {
            let is_over = self.stop(sandbox, &stages, deadline) && is_connected;
            if is_over {
                self.release(sandbox);
                self.cluster.remove(sandbox.id, is_success);
            }
            return !is_over;
        }
        // After a reboot, a kubelet learns of its pods from the control plane.
        let may_launch = sandbox.starts <= self.now && (is_connected || sandbox.launched > 0);
        while may_launch && sandbox.launched < stages.len() {
            let before = sandbox.launched.checked_sub(1).map(|before| (stages[before], phases[before]));
            if !matches!(
                before,
                None | Some((Stage::Main, _) | (_, Phase::Ended(true) | Phase::Started | Phase::Ready))
            ) {
                break;
            }
            let cell = self.cells.entry(sandbox.nodes[sandbox.launched]).or_default();
            cell.is_wanted = true;
            cell.wake();
            sandbox.launched += 1;
        }
        true
    }

    /// Stops a pod's containers. All hooks begin at once; sidecars get their signal after all others, the last one first.
    /// Returns whether none runs.
    fn stop(&mut self, sandbox: &Sandbox, stages: &[Stage], deadline: Duration) -> bool {
        let running = |is_sidecar: bool| {
            let all = sandbox
                .nodes
                .iter()
                .zip(stages)
                .filter(move |(_, stage)| (**stage == Stage::Sidecar) == is_sidecar);
            all.map(|(node, _)| *node).filter(|node| !self.cells[node].is_quiet(*node)).collect::<Vec<_>>()
        };
        let (others, sidecars) = (running(false), running(true));
        let next = if others.is_empty() { Vec::from_iter(sidecars.last().copied()) } else { others };
        for node in &sandbox.nodes {
            let cell = self.cells.entry(*node).or_default();
            cell.is_wanted = false;
            cell.is_held = !next.contains(node);
            if !cell.is_quiet(*node) {
                cell.deadline = Some(deadline);
                cell.wake();
            }
        }
        next.is_empty()
    }

    /// Frees a pod's slot. Its address is gone, and its disks are unless it has a claim.
    fn release(&mut self, sandbox: &Sandbox) {
        let has_claim = self.cluster.objects.workloads[sandbox.workload].has_claim;
        for node in &sandbox.nodes {
            self.cells.entry(*node).and_modify(|cell: &mut Cell| *cell = cell.renewed(!has_claim));
            control::stop(*node, Down::Stop);
            overlay::change_address(*node);
            control::forgive(*node);
            control::start(*node);
        }
    }
}
