//! Leads connections for a service to the version that serves, whichever address a caller remembers.

use super::Fleet;
use crate::kube::proxy::Proxy;
use crate::rehearsal::is_shunned;
use sim::history::NodeIndex;
use sim::net::overlay::{self, Overlay, Route};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};

impl Fleet {
    fn role(&self, node: NodeIndex) -> &str {
        self.deployment.nodes.get(node.0 as usize).map_or("", |node| &node.role)
    }

    /// The nodes that get the connections of `from` for the service `name`. A replica stays within its own version.
    fn serving(&self, from: NodeIndex, name: &str) -> Vec<NodeIndex> {
        if self.change.name_of(self.role(from)) == name {
            return self.launched(self.role(from));
        }
        let preferred = self.change.containers().find(|one| one.name == name && !is_shunned(&one.role));
        preferred.map(|container| self.launched(&container.role)).unwrap_or_default()
    }
}

impl Overlay for Fleet {
    fn route(&self, from: NodeIndex, to: SocketAddr) -> Route {
        let is_user = self.role(from) == sim::plan::CLIENT_ROLE;
        let called = match to.ip() {
            IpAddr::V4(ip) if !ip.is_loopback() => overlay::node_at(ip).filter(|node| *node != from),
            _ => None,
        };
        let Some(called) = called.filter(|_| is_user || !self.is_cluster()) else {
            return if self.is_cluster() { Proxy.route(from, to) } else { Route::Direct };
        };
        let (role, serving) = (self.role(called), self.serving(from, self.change.name_of(self.role(called))));
        let number = self.nodes(role).iter().position(|node| *node == called).unwrap_or(0);
        match serving.get(number % serving.len().max(1)) {
            // The rehearsal's own users choose their replica.
            Some(node) if *node != called && !(is_user && self.launched(role).contains(&called)) => {
                Route::To((overlay::address_of(*node), to.port()).into())
            }
            _ => Route::Direct,
        }
    }

    fn resolve(&self, from: NodeIndex, name: &str) -> Option<Vec<Ipv4Addr>> {
        if self.is_cluster() {
            return Proxy.resolve(from, name);
        }
        // Further names are those of the versions that run, and need no help.
        let unit = self.change.units.iter().find(|unit| unit.is_changed() && unit.name == name)?;
        let serving = Vec::from_iter(self.serving(from, &unit.name).into_iter().map(overlay::address_of));
        // A proxy that the rollout leaves alone would have looked the name up before.
        let usual = || {
            unit.groups
                .get(&crate::judging::change::Version::New)
                .map(|new| overlay::address_of(self.nodes(&new.role)[0]))
        };
        Some(if serving.is_empty() { Vec::from_iter(usual()) } else { serving })
    }
}
