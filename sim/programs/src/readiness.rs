//! Readiness in plain scenarios: a role's name, and the built-in clients, lead only to its nodes that are ready.

use crate::probe::{Probe, READINESS};
use sim::control;
use sim::history::{Fact, NodeIndex};
use sim::net::overlay::{self, Overlay, Route};
use sim::stack::Deployment;
use sim::task::JoinHandle;
use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::rc::Rc;
use std::sync::Arc;

thread_local! {
    /// The nodes that are ready, each with the number of its process. Each world has its own thread.
    static READY: RefCell<BTreeMap<NodeIndex, u32>> = const { RefCell::new(BTreeMap::new()) };
}

struct Balancer {
    deployment: Arc<Deployment>,
    turn: Cell<usize>,
}

/// Starts the readiness probe of the current node, if its `role` has one.
pub(crate) fn watch(deployment: &Arc<Deployment>, role: &str) -> Option<JoinHandle<()>> {
    let probe = Probe::of(deployment, role, READINESS).ok()??;
    let (node, role) = (control::current()?, role.to_owned());
    let (process, deployment) = (control::process(node)?, deployment.clone());
    if !crate::rehearsal::is_rehearsed(&deployment) {
        overlay::install(Rc::new(Balancer { deployment: deployment.clone(), turn: Cell::new(0) }));
    }
    Some(sim::task::spawn(probe.watch_readiness(sim::time::Instant::now(), move |is_ready| {
        READY.with_borrow_mut(
            |ready| if is_ready { ready.insert(node, process) } else { ready.remove(&node) },
        );
        let ready =
            ready_nodes(&deployment, &role).map_or(0, |nodes| u32::try_from(nodes.len()).unwrap_or(u32::MAX));
        sim::node::record(Fact::Replicas { role: role.clone(), ready });
    })))
}

/// The ready nodes of `role`; `None` if it has no probe.
pub(crate) fn ready_nodes(deployment: &Deployment, role: &str) -> Option<Vec<NodeIndex>> {
    deployment.program(role, READINESS).filter(|text| !matches!(*text, "" | "none"))?;
    let ready = READY.with_borrow(Clone::clone).into_iter();
    let own = ready.filter(|(node, _)| deployment.nodes[node.0 as usize].role == role);
    Some(
        own.filter(|(node, process)| control::process(*node) == Some(*process))
            .map(|(node, _)| node)
            .collect(),
    )
}

impl Overlay for Balancer {
    fn route(&self, from: NodeIndex, to: SocketAddr) -> Route {
        let plan = |node: NodeIndex| self.deployment.nodes.get(node.0 as usize);
        let IpAddr::V4(ip) = to.ip() else { return Route::Direct };
        let called = overlay::node_at(ip).filter(|_| plan(from).is_some_and(|node| node.is_client()));
        match called.and_then(|node| Some((node, ready_nodes(&self.deployment, &plan(node)?.role)?))) {
            Some((_, ready)) if ready.is_empty() => Route::Refused,
            Some((node, ready)) if !ready.contains(&node) => {
                let other = ready[self.turn.replace(self.turn.get() + 1) % ready.len()];
                Route::To((overlay::address_of(other), to.port()).into())
            }
            _ => Route::Direct,
        }
    }

    fn resolve(&self, _: NodeIndex, name: &str) -> Option<Vec<Ipv4Addr>> {
        Some(ready_nodes(&self.deployment, name)?.into_iter().map(overlay::address_of).collect())
    }
}
