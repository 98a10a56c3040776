//! What the programs of a rehearsed change share with their fleet.

pub(crate) mod disks;

use crate::Program;
use crate::effects::CHANGE;
use sim::stack::{Deployment, Process};
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};

#[derive(Default)]
pub(crate) struct State {
    /// The number of replicas by role.
    pub(crate) wanted: BTreeMap<String, u32>,
    /// The roles that get no new connections, since another version does.
    pub(crate) shunned: BTreeSet<String>,
    /// The Services that containers have used, by the caller's role, namespace, name and port.
    pub(crate) calls: BTreeSet<(String, String, String, Option<u16>)>,
}

thread_local! {
    /// `None` without a rehearsal. Each world has its own thread.
    pub(crate) static STATE: RefCell<Option<State>> = const { RefCell::new(None) };
}

pub(crate) fn with<T: Default>(use_it: impl FnOnce(&mut State) -> T) -> T {
    STATE.with_borrow_mut(|state| state.as_mut().map(use_it).unwrap_or_default())
}

pub(crate) fn is_rehearsed(deployment: &Deployment) -> bool {
    !deployment.setting(CHANGE).is_empty()
}

pub(crate) fn is_shunned(role: &str) -> bool {
    with(|state| state.shunned.contains(role))
}

/// Notes that `role` connects to `port` of `service`, or without one looks up its pods.
pub(crate) fn note_call(role: &str, service: &cluster::Service, port: Option<u16>) {
    with(|state| {
        state.calls.insert((role.to_owned(), service.namespace.clone(), service.name.clone(), port))
    });
}

/// Prepares the disk of a `process` that has been launched. One that the world has started waits for good.
pub(crate) async fn admit(program: &Program, process: &Process) {
    if !with(|state| state.wanted.contains_key(&process.node.role)) {
        std::future::pending::<()>().await;
    }
    disks::prepare(program, process).await;
}
