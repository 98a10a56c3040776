//! Runs the pods of a [cluster](cluster::Cluster) as programs: kubelets, kube-proxy, DNS, and what operators do.
//!
//! Each container of a workload is a role. The nodes with the same number in these roles are a slot, which holds one pod at a
//! time. Hosts are nodes too, so any fault can hit them, and their pods share their fate.

mod cell;
mod container;
mod kubelet;
mod operator;
pub(crate) mod proxy;
mod stand_in;
mod state;

pub(crate) use stand_in::is_stand_in;

use crate::Program;
use cluster::{CONTROL_PLANE, HOST, OBJECTS, Setup};
use sim::history::{NodeIndex, WORLD};
use sim::stack::{CannotRun, Deployment, Process, Task};
use sim::{control, time};
use state::State;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

/// The interval in which kubelets and the control plane look at what has changed.
const TICK: Duration = Duration::from_millis(100);
/// Users wait at most this long for all workloads to be ready, beside the delays of probes.
const START: Duration = Duration::from_secs(120);

/// Whether `deployment` is a cluster.
pub(crate) fn is_cluster(deployment: &Deployment) -> bool {
    deployment.program(CONTROL_PLANE, OBJECTS).is_some()
}

/// Whether `role` is a part of the cluster itself, which runs no program.
pub(crate) fn is_built_in(deployment: &Deployment, role: &str) -> bool {
    [CONTROL_PLANE, HOST].contains(&role) && is_cluster(deployment)
}

/// The cluster of `deployment`, if it has one.
pub(crate) fn setup(deployment: &Deployment) -> Result<Option<Setup>, CannotRun> {
    Setup::read(&deployment.nodes, |key| deployment.program(CONTROL_PLANE, key))
        .map_err(|reason| CannotRun { program: CONTROL_PLANE.to_owned(), reason })
}

/// Starts the cluster of `deployment` in this world, unless it runs or there is none.
pub(crate) fn begin(deployment: &Arc<Deployment>) {
    if !is_cluster(deployment) || state::exists() {
        return;
    }
    let Ok(Some(setup)) = setup(deployment) else { return };
    state::install(State::new(setup, deployment.clone()));
    sim::net::overlay::install(Rc::new(proxy::Proxy));
    // No fault of a node stops this task.
    drop(control::spawn(WORLD, async {
        loop {
            state::with(State::tick);
            time::sleep(TICK).await;
        }
    }));
}

/// The process of a node of a slot; otherwise `program` comes back. `wrong` returns the program with its role's `bad-setting`.
pub(crate) fn boot(
    program: Program,
    wrong: impl FnOnce() -> Option<Program>,
    process: &Process,
) -> Result<Task, Box<Program>> {
    match control::current()
        .filter(|node| state::exists() && state::with(|state| state.cells.contains_key(node)))
    {
        Some(node) => Ok(Box::pin(container::run(program, wrong(), process.clone(), node))),
        None => Err(program.into()),
    }
}

/// Lets the workload `role` have so many pods. A Job runs that often at once.
pub(crate) fn scale(role: &str, replicas: u32) {
    state::with(|state| {
        state.cluster.objects.index_of(role).inspect(|workload| state.cluster.scale(*workload, replicas))
    });
}

/// The main node of each of its pods, and whether that is ready for all to know.
pub(crate) fn pods(role: &str) -> Vec<(NodeIndex, bool)> {
    state::with(|state| {
        let own =
            state.sandboxes.iter().filter(|one| state.cluster.objects.workloads[one.workload].role == role);
        let is_ready = |id| {
            state.cluster.pod(id).is_some_and(cluster::Pod::is_ready) && state.endpoints.are_known(state.now)
        };
        own.map(|sandbox| (sandbox.main, is_ready(sandbox.id))).collect()
    })
}

pub(crate) fn has_pod(node: NodeIndex) -> bool {
    state::with(|state| state.sandboxes.iter().any(|sandbox| sandbox.nodes.contains(&node)))
}

/// Whether its containers get a second try.
pub(crate) fn is_retried(role: &str) -> bool {
    state::with(|state| {
        state
            .cluster
            .objects
            .workload_of(role)
            .is_some_and(|one| !one.kind.ends() || one.job.backoff_limit > 0)
    })
}

/// Waits until all workloads are ready, and users can reach them.
pub(crate) async fn until_started(deployment: &Arc<Deployment>) {
    begin(deployment);
    if !state::exists() {
        return;
    }
    let end = START + Duration::from_secs(state::with(|state| state.cluster.objects.unready_seconds()));
    while control::now() < end && !state::with(|state| state.has_started()) {
        time::sleep(TICK).await;
    }
}
