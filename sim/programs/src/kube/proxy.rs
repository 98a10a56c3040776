//! Endpoints, and those who learn of them late: kube-proxy on each host, the users' balancer, and DNS.

use super::state::{self, State, drawn};
use crate::known_products::Product;
use cluster::{Kind, Named, Service};
use sim::control;
use sim::history::{Fact, NodeIndex};
use sim::net::overlay::{self, Overlay, Route};
use sim::plan::NodePlan;
use sim::rng::Stream;
use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::ops::Range;
use std::time::Duration;

/// Milliseconds until a change of endpoints reaches a host's rules, the users' balancer, and DNS.
const HOST_LAG: Range<u64> = 100..1_000;
const BALANCER_LAG: Range<u64> = 500..2_000;
const DNS_LAG: Range<u64> = 500..3_000;
/// Where each node's resolver listens.
const DNS_SERVER: Ipv4Addr = Ipv4Addr::new(127, 0, 0, 11);

/// A pod that Services may select.
#[derive(Clone, PartialEq, Eq)]
struct Endpoint {
    pod: String,
    address: Ipv4Addr,
    /// Whether its probes pass.
    is_serving: bool,
    is_terminating: bool,
}

impl Endpoint {
    fn is_ready(&self) -> bool {
        self.is_serving && !self.is_terminating
    }
}

pub(super) struct Endpoints {
    /// By workload, each change with its time.
    history: Vec<Vec<(Duration, Vec<Endpoint>)>>,
    /// By caller, what chooses among the pods of a Service.
    callers: BTreeMap<NodeIndex, Stream>,
    /// By workload, the connections that the users' balancer has passed on.
    turns: Vec<usize>,
    /// How late each viewer learns of changes.
    lags: BTreeMap<String, Duration>,
}

impl Endpoints {
    pub(super) fn new(workloads: usize) -> Self {
        Self {
            history: vec![Vec::new(); workloads],
            callers: BTreeMap::new(),
            turns: vec![0; workloads],
            lags: BTreeMap::new(),
        }
    }

    /// Whether the last change has reached everybody.
    pub(super) fn are_known(&self, now: Duration) -> bool {
        let mut last = self.history.iter().filter_map(|changes| changes.last());
        last.all(|(at, _)| *at + Duration::from_millis(DNS_LAG.end) <= now)
    }

    fn at(&self, workload: usize, time: Duration) -> &[Endpoint] {
        self.history[workload].iter().rfind(|(at, _)| *at <= time).map_or(&[], |(_, endpoints)| endpoints)
    }

    /// The time whose endpoints `viewer` knows now.
    fn known_to(&mut self, viewer: &str, lag: Range<u64>) -> Duration {
        let lag = self.lags.entry(viewer.to_owned()).or_insert_with(|| drawn(&format!("lag/{viewer}"), lag));
        control::now().saturating_sub(*lag)
    }
}

impl State {
    /// Notes the endpoints of all workloads, if they have changed.
    pub(super) fn publish(&mut self) {
        for (workload, changes) in self.endpoints.history.iter_mut().enumerate() {
            let endpoint = |pod: &cluster::Pod| {
                let address = self.sandboxes.iter().find(|sandbox| sandbox.id == pod.id)?.address();
                Some(Endpoint {
                    pod: pod.name.clone(),
                    address,
                    is_serving: pod.ready_since.is_some(),
                    is_terminating: !pod.is_active(),
                })
            };
            let selected = || self.cluster.pods_of(workload).filter(|pod| self.cluster.has_traffic(pod));
            let endpoints: Vec<Endpoint> = selected().filter_map(endpoint).collect();
            let before = changes.last().map_or(&[][..], |(_, endpoints)| endpoints);
            let ready = selected().filter(|pod| pod.is_ready()).map(|_| 1).sum::<u32>();
            let declared = &self.cluster.objects.workloads[workload];
            if before.iter().filter(|endpoint| endpoint.is_ready()).count() != ready as usize
                && !declared.kind.ends()
            {
                sim::node::record(Fact::Replicas { role: declared.role.clone(), ready });
            }
            if before != endpoints {
                changes.push((self.now, endpoints));
            }
        }
    }

    /// The variables that tell pods in `namespace` about its Services.
    pub(super) fn service_variables(&self, namespace: &str) -> Vec<(String, String)> {
        let services = (0..).zip(&self.cluster.objects.services);
        let variables = |(number, service): (u16, &Service)| {
            let (name, port) = (service.name.to_uppercase().replace('-', "_"), service.ports.first()?.port);
            let host = (format!("{name}_SERVICE_HOST"), overlay::service_address(number).to_string());
            Some([host, (format!("{name}_SERVICE_PORT"), port.to_string())])
        };
        services
            .filter(|(_, service)| {
                service.namespace == namespace && !service.is_headless && service.external.is_empty()
            })
            .filter_map(variables)
            .flatten()
            .collect()
    }

    /// The endpoints of `service` at `time`, each with its workload's role.
    fn selected<'a>(
        &'a self,
        service: &'a Service,
        time: Duration,
    ) -> impl Iterator<Item = (&'a str, &'a Endpoint)> {
        let workloads = service
            .roles
            .iter()
            .filter(|role| !crate::rehearsal::is_shunned(role))
            .filter_map(|role| Some((role.as_str(), self.cluster.objects.index_of(role)?)));
        let all = workloads.flat_map(move |(role, workload)| {
            self.endpoints.at(workload, time).iter().map(move |one| (role, one))
        });
        all.filter(|(_, endpoint)| service.pod.is_empty() || service.pod == endpoint.pod)
    }

    /// Where kube-proxy sends a connection to `port` of the Service with this index.
    fn behind_service(&mut self, from: NodeIndex, service: usize, port: u16) -> Vec<SocketAddr> {
        let host =
            self.sandboxes.iter().find(|sandbox| sandbox.nodes.contains(&from)).map(|sandbox| sandbox.host);
        let time = self.endpoints.known_to(host.map_or("", |host| &self.cluster.hosts[host].name), HOST_LAG);
        // A host that is cut off keeps its old rules.
        let time = host
            .map(|host| &self.machines[host])
            .filter(|machine| !machine.is_connected)
            .map_or(time, |machine| machine.connected.min(time));
        let service = &self.cluster.objects.services[service];
        let Some(port) = service.ports.iter().find(|one| one.port == port) else { return Vec::new() };
        let those = |counts: &dyn Fn(&Endpoint) -> bool| -> Vec<SocketAddr> {
            let all = self.selected(service, time).filter(|(_, endpoint)| counts(endpoint));
            all.filter_map(|(role, endpoint)| Some((endpoint.address, *port.targets.get(role)?).into()))
                .collect()
        };
        let ready = those(&|endpoint| endpoint.is_ready() || service.publishes_unready);
        // Without any, it falls back on pods that are stopping.
        if ready.is_empty() { those(&|endpoint| endpoint.is_serving) } else { ready }
    }

    /// Where the users' balancer sends a connection to `port` of a slot's `node`; `None` if they reach that node itself.
    fn behind_balancer(&mut self, node: NodeIndex, port: u16) -> Option<Route> {
        let workload = self.slots.iter().position(|slots| slots.iter().flatten().any(|one| *one == node))?;
        let declared = &self.cluster.objects.workloads[workload];
        let product =
            Product::of_role(|key| self.deployment.program(&declared.role, key).unwrap_or_default());
        // Clients of a replicated store find its leader themselves.
        let is_store = product.is_some_and(|product| product.kind.holds_data());
        if declared.kind == Kind::StatefulSet
            && is_store
            && !super::is_stand_in(&self.deployment, &declared.role)
        {
            return None;
        }
        let time = self.endpoints.known_to("users", BALANCER_LAG);
        self.endpoints.turns[workload] += 1;
        let role = declared.role.as_str();
        let takes_unready = self.cluster.objects.balances_unready(role);
        let counts = |endpoint: &Endpoint| endpoint.is_ready() || takes_unready;
        let ready: Vec<SocketAddr> = match self.cluster.objects.balanced(role, port) {
            // It may lead to other workloads too.
            Some(service) if service.roles.len() > 1 => {
                let targets = &service.ports.iter().find(|one| one.targets.get(role) == Some(&port))?.targets;
                let ready = self.selected(service, time).filter(|(_, endpoint)| counts(endpoint));
                ready
                    .filter_map(|(role, endpoint)| Some((endpoint.address, *targets.get(role)?).into()))
                    .collect()
            }
            _ => {
                let ready = self.endpoints.at(workload, time).iter().filter(|endpoint| counts(endpoint));
                ready.map(|endpoint| (endpoint.address, port).into()).collect()
            }
        };
        let turn = self.endpoints.turns[workload] % ready.len().max(1);
        Some(ready.get(turn).map_or(Route::Refused, |to| Route::To(*to)))
    }

    fn route(&mut self, from: NodeIndex, ip: Ipv4Addr, port: u16) -> Route {
        let services = 0..self.cluster.objects.services.len();
        let service = services.zip(0..).find(|(_, number)| overlay::service_address(*number) == ip);
        let caller = &self.deployment.nodes[from.0 as usize];
        let (name, is_user) = (caller.name.clone(), caller.is_client());
        let Some((service, _)) = service else {
            let node = overlay::node_at(ip).filter(|_| is_user);
            return node.and_then(|node| self.behind_balancer(node, port)).unwrap_or(Route::Direct);
        };
        crate::rehearsal::note_call(&caller.role, &self.cluster.objects.services[service], Some(port));
        let targets = self.behind_service(from, service, port);
        let rng = self
            .endpoints
            .callers
            .entry(from)
            .or_insert_with(|| Stream::named(control::seed(), &format!("cluster/proxy/{name}")));
        rng.pick(&targets).map_or(Route::Refused, |to| Route::To(*to))
    }

    fn resolve(&mut self, from: NodeIndex, name: &str) -> Option<Vec<Ipv4Addr>> {
        let time = self.endpoints.known_to("dns", DNS_LAG);
        let objects = &self.cluster.objects;
        let asker = objects.workload_of(&self.deployment.nodes[from.0 as usize].role)?;
        let published = |service: usize, pod: Option<&str>| {
            let service = &objects.services[service];
            crate::rehearsal::note_call(&asker.role, service, None);
            let all = self.selected(service, time).map(|(_, endpoint)| endpoint);
            let named = all.filter(|endpoint| pod.is_none_or(|pod| pod == endpoint.pod));
            named
                .filter(|endpoint| endpoint.is_ready() || service.publishes_unready)
                .map(|endpoint| endpoint.address)
                .collect()
        };
        let own = self
            .sandboxes
            .iter()
            .find(|sandbox| sandbox.nodes.contains(&from))
            .map(|sandbox| sandbox.name.as_str());
        Some(match objects.named(name, &asker.namespace) {
            // A pod has its own name in `/etc/hosts`.
            Some(Named::Pod(_, pod)) if own == Some(pod) => vec![overlay::address_of(from)],
            Some(Named::Pod(service, pod)) => published(service, Some(pod)),
            Some(Named::Service(service)) if objects.services[service].is_headless => {
                published(service, None)
            }
            Some(Named::Service(service)) => vec![overlay::service_address(u16::try_from(service).ok()?)],
            Some(Named::External) => {
                let stands_in = |(_, node): &(u32, &NodePlan)| {
                    self.deployment.program(&node.role, "outside") == Some("true")
                };
                let stand_in = (0..).zip(&self.deployment.nodes).find(stands_in);
                Vec::from_iter(stand_in.map(|(index, _)| overlay::address_of(NodeIndex(index))))
            }
            Some(Named::Server) => vec![DNS_SERVER],
            // Roles and slots have no names in a cluster.
            None if objects.workload_of(name).is_none() => return None,
            Some(Named::Nothing) | None => Vec::new(),
        })
    }
}

/// The overlay of a cluster.
pub(crate) struct Proxy;

impl Overlay for Proxy {
    fn route(&self, from: NodeIndex, to: SocketAddr) -> Route {
        match to.ip() {
            IpAddr::V4(ip) if !ip.is_loopback() => state::with(|state| state.route(from, ip, to.port())),
            _ => Route::Direct,
        }
    }

    fn resolve(&self, from: NodeIndex, name: &str) -> Option<Vec<Ipv4Addr>> {
        state::with(|state| state.resolve(from, name))
    }
}
