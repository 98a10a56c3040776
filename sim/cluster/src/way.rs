//! Where users enter a cluster, and the workloads that their requests need, as far as manifests tell.

use crate::names::Named;
use crate::objects::{Kind, Objects, Service, Workload};
use std::collections::BTreeMap;

/// Pods of which a request needs one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Stop {
    /// Their workloads: several if one Service selects them.
    pub roles: Vec<String>,
    /// The only pod that will do, if its caller names one.
    pub pod: String,
    /// The index of the stop that calls it; `None` for the entrance.
    pub caller: Option<usize>,
    /// Why it counts.
    pub reason: Reason,
}

/// Why a [`Stop`] is on the way of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reason {
    /// An Ingress, a route, a `LoadBalancer` or a `NodePort` leads there.
    Exposed,
    /// Nothing is exposed, and no other Service's pods call it.
    Guessed,
    /// The team says so.
    Stated,
    /// Settings of its caller name it.
    Named,
    /// Nothing names its Service, so the code of some caller must.
    Unnamed,
    /// It is in a gossip ring that its caller joins.
    Member,
    /// Its traffic grows with the requests.
    Observed,
}

/// By workload, the workloads that it needs, in place of those that its settings name.
pub type Needs = BTreeMap<String, Vec<String>>;

impl Stop {
    fn covers(&self, other: &Self) -> bool {
        // Whenever one of its pods serves, so does one of the other's.
        self.roles.iter().all(|role| other.roles.contains(role))
            && (other.pod.is_empty() || self.pod == other.pod)
    }
}

/// Joins the `stops` at several pods of one workload: a client that knows them needs only one.
fn join_pods(mut stops: Vec<Stop>) -> Vec<Stop> {
    let pods = Vec::from_iter(stops.iter().filter(|stop| !stop.pod.is_empty()).cloned());
    for stop in &mut stops {
        if pods.iter().any(|other| other.roles == stop.roles && other.pod != stop.pod) {
            stop.pod.clear();
        }
    }
    let mut joined = Vec::new();
    for stop in stops {
        if !joined.contains(&stop) {
            joined.push(stop);
        }
    }
    joined
}

impl Objects {
    /// The pods behind `service`; `None` if none serves.
    fn behind(&self, service: &Service, reason: Reason) -> Option<Stop> {
        let serves = |role: &&String| {
            self.index_of(role)
                .is_some_and(|index| self.workloads[index].replicas > 0 && !self.workloads[index].kind.ends())
        };
        let roles = Vec::from_iter(service.roles.iter().filter(serves).cloned());
        (!roles.is_empty()).then(|| Stop { roles, pod: service.pod.clone(), caller: None, reason })
    }

    /// The Service by which users reach the `port` of the pods of `role`.
    pub fn balanced(&self, role: &str, port: u16) -> Option<&Service> {
        let leads_there =
            |service: &&Service| service.ports.iter().any(|one| one.targets.get(role) == Some(&port));
        self.services
            .iter()
            .filter(leads_there)
            .min_by_key(|service| (!service.is_entrance, service.roles.len()))
    }

    /// Whether the users' balancer sends requests to pods of `role` that aren't ready. A headless Service has no balancer.
    pub fn balances_unready(&self, role: &str) -> bool {
        let own = self.services.iter().filter(|one| {
            !one.is_headless && !one.is_auxiliary && one.roles.iter().any(|other| other == role)
        });
        own.min_by_key(|one| (!one.is_entrance, one.balances_unready)).is_some_and(|one| one.balances_unready)
    }

    /// The other workloads behind the Services and pods that the settings of `caller` name.
    pub fn callees<'a>(&'a self, caller: &'a Workload) -> impl Iterator<Item = &'a Workload> {
        let stops = caller.calls.iter().flat_map(|host| self.at_host(caller, host, Reason::Named));
        let roles = Vec::from_iter(stops.flat_map(|stop| stop.roles));
        self.workloads.iter().filter(move |one| one.role != caller.role && roles.contains(&one.role))
    }

    /// The pods of the workload `role`, with those that share its Service.
    pub fn stop_at(&self, role: &str, reason: Reason) -> Stop {
        let service = self.port_of(role).and_then(|port| self.balanced(role, port));
        let alone = || Stop { roles: vec![role.to_owned()], pod: String::new(), caller: None, reason };
        // A headless Service that a router shares with its shards makes no replicas of them.
        let kind = |role: &str| self.workload_of(role).map(|one| one.kind);
        let is_mixed = |stop: &Stop| stop.roles.iter().any(|other| kind(other) != kind(role));
        let shared = |service: &Service| {
            self.behind(service, reason).filter(|stop| !(service.is_headless && is_mixed(stop)))
        };
        service.and_then(shared).unwrap_or_else(alone)
    }

    /// The stop at the pod of a StatefulSet with this `name`, unless that is a workload's.
    pub fn stop_at_pod(&self, name: &str) -> Option<Stop> {
        let (set, number) = name.rsplit_once('-').filter(|_| self.index_of(name).is_none())?;
        let workload = self.workloads.iter().find(|one| one.kind == Kind::StatefulSet && one.name == set)?;
        (number.parse::<u32>().ok()? < workload.replicas).then(|| Stop {
            roles: vec![workload.role.clone()],
            pod: name.to_owned(),
            caller: None,
            reason: Reason::Stated,
        })
    }

    /// The members of a gossip ring: a headless Service by which workloads with different jobs find each other.
    fn ring(&self, index: usize) -> Option<Vec<Stop>> {
        let ring = &self.services[index];
        let roles = self.behind(ring, Reason::Member).filter(|_| ring.is_headless)?.roles;
        let joins = |one: &Workload| {
            one.calls.iter().any(|host| self.named(host, &one.namespace) == Some(Named::Service(index)))
        };
        let others = self.services.iter().filter(|one| one.pod.is_empty());
        let others = others.filter(|one| !one.is_headless || one.roles != ring.roles);
        let parts = others.filter_map(|one| self.behind(one, Reason::Member));
        let parts = Vec::from_iter(parts.filter(|part| part.roles.iter().all(|role| roles.contains(role))));
        // Workloads that share another Service have the same job.
        let largest = |role: &String| {
            parts.iter().filter(|part| part.roles.contains(role)).max_by_key(|part| part.roles.len()).cloned()
        };
        let members = join_pods(roles.iter().filter_map(largest).collect());
        (members.len() > 1 && roles.iter().filter_map(|role| self.workload_of(role)).any(joins))
            .then_some(members)
    }

    /// The pods that `caller` reaches by the name `host`.
    fn at_host(&self, caller: &Workload, host: &str, reason: Reason) -> Vec<Stop> {
        let behind = |index: usize| self.behind(&self.services[index], reason);
        match self.named(host, &caller.namespace) {
            Some(Named::Service(index)) => self.ring(index).unwrap_or_else(|| Vec::from_iter(behind(index))),
            Some(Named::Pod(index, pod)) => {
                Vec::from_iter(behind(index).map(|stop| Stop { pod: pod.to_owned(), ..stop }))
            }
            _ => Vec::new(),
        }
    }

    /// The setting of `caller` that leads to `stop`, and the name of the host.
    pub fn call_source(&self, caller: &Stop, stop: &Stop) -> Option<(&str, &str)> {
        caller.roles.iter().filter_map(|role| self.workload_of(role)).find_map(|workload| {
            let leads_there = |host: &&String| {
                self.at_host(workload, host, stop.reason)
                    .iter()
                    .any(|one| one.roles == stop.roles || !one.pod.is_empty() && one.pod == stop.pod)
            };
            let hosts = workload.calls.iter().chain(&workload.default_calls).filter(leads_there);
            let all = Vec::from_iter(
                hosts.filter_map(|host| Some((workload.call_sources.get(host)?.as_str(), host.as_str()))),
            );
            // A list of pods says more than a script that mentions their Service.
            all.iter()
                .rev()
                .max_by_key(|(setting, _)| all.iter().filter(|(other, _)| other == setting).count())
                .copied()
        })
    }

    /// What the pods of `stop` call.
    pub fn called(&self, stop: &Stop, needs: &Needs) -> Vec<Stop> {
        let mut all = Vec::new();
        for workload in self.workloads.iter().filter(|workload| stop.roles.contains(&workload.role)) {
            if let Some(names) = needs.get(&workload.role) {
                let stated = |name: &String| {
                    self.stop_at_pod(name).unwrap_or_else(|| self.stop_at(name, Reason::Stated))
                };
                all.extend(names.iter().map(stated));
                continue;
            }
            for (hosts, reason) in
                [(&workload.calls, Reason::Named), (&workload.default_calls, Reason::Unnamed)]
            {
                all.extend(join_pods(
                    hosts.iter().flat_map(|host| self.at_host(workload, host, reason)).collect(),
                ));
            }
        }
        // Several workloads may share the Service that names their pods.
        for one in &mut all {
            if let Some(own) = self.stop_at_pod(&one.pod).filter(|own| one.roles.contains(&own.roles[0])) {
                one.roles = own.roles;
            }
        }
        all.retain(|other| other.roles.iter().all(|role| !stop.roles.contains(role)));
        // A way keeps the first of equal stops, so the better evidence leads.
        all.sort_by_key(|other| other.reason == Reason::Member);
        let pods = Vec::from_iter(all.iter().filter(|one| !one.pod.is_empty()).cloned());
        all.retain(|one| !one.pod.is_empty() || !pods.iter().any(|pod| pod.covers(one)));
        all
    }

    /// Adds `first` to `way`, and all that it calls in turn.
    fn follow(&self, way: &mut Vec<Stop>, first: Stop, needs: &Needs) {
        let mut next = way.len();
        way.push(first);
        while next < way.len() {
            for stop in self.called(&way[next], needs) {
                if !way.iter().any(|known| known.covers(&stop)) {
                    way.push(Stop { caller: Some(next), ..stop });
                }
            }
            next += 1;
        }
    }

    fn reached(&self, first: &Stop, needs: &Needs) -> Vec<String> {
        let mut way = Vec::new();
        self.follow(&mut way, first.clone(), needs);
        way.into_iter().flat_map(|stop| stop.roles).collect()
    }

    /// The pods behind each Service that may take requests.
    fn offered(&self, reason: Reason) -> Vec<Stop> {
        let services = self.services.iter().enumerate();
        let services = services.filter(|(index, one)| !one.is_auxiliary && self.ring(*index).is_none());
        join_pods(services.filter_map(|(_, service)| self.behind(service, reason)).collect())
    }

    /// Whether `stop` is a known database, broker or cache.
    pub fn is_known_store(&self, stop: &Stop) -> bool {
        self.workload_of(&stop.roles[0]).is_some_and(|one| one.is_known_store)
    }

    /// Whether `stop` has only the headless Service that each StatefulSet needs, which is no sign of a caller.
    fn has_only_pod_names(&self, stop: &Stop) -> bool {
        let mut own =
            self.services.iter().filter(|one| !one.is_auxiliary && one.roles.contains(&stop.roles[0]));
        self.workload_of(&stop.roles[0]).is_some_and(|one| one.kind == Kind::StatefulSet)
            && own.all(|one| one.is_headless)
    }

    /// The fewest `stops` from which all others are reached, beside the workloads that are `known`. Those that reach most come first.
    fn roots(&self, stops: Vec<Stop>, known: &mut Vec<String>, needs: &Needs) -> Vec<Stop> {
        let mut stops = Vec::from_iter(stops.into_iter().map(|stop| (self.reached(&stop, needs), stop)));
        stops.sort_by_key(|(reached, stop)| {
            (std::cmp::Reverse(reached.len() - stop.roles.len()), !stop.pod.is_empty(), stop.roles.len())
        });
        stops.retain(|(reached, stop)| {
            let is_root = stop.roles.iter().all(|role| !known.contains(role));
            known.extend(reached.iter().filter(|_| is_root).cloned());
            is_root
        });
        stops.into_iter().map(|(_, stop)| stop).collect()
    }

    /// Where users send their requests.
    pub fn entrances(&self, needs: &Needs) -> Vec<Stop> {
        let exposed = self.services.iter().filter(|service| service.is_entrance);
        let exposed =
            join_pods(exposed.filter_map(|service| self.behind(service, Reason::Exposed)).collect());
        if exposed.is_empty() {
            self.roots(self.offered(Reason::Guessed), &mut Vec::new(), needs)
        } else {
            exposed
        }
    }

    /// The entrances of a review. Beside an application, a store is none, and a worker doesn't hide the server that it calls.
    pub fn reviewed_entrances(&self, needs: &Needs) -> Vec<Stop> {
        let all = self.entrances(needs);
        let mut own = self.offered(Reason::Guessed);
        own.retain(|stop| !self.is_known_store(stop));
        if own.is_empty() || all.iter().any(|stop| stop.reason == Reason::Exposed) {
            return all;
        }
        let (workers, servers) = own.into_iter().partition(|stop| self.has_only_pod_names(stop));
        let mut known = Vec::new();
        [servers, workers].into_iter().flat_map(|stops| self.roots(stops, &mut known, needs)).collect()
    }

    /// `way` without the workloads that are `left_out` and what only they call, and with the `added` stops and what those call.
    pub fn rerouted(&self, way: &[Stop], left_out: &[String], added: &[Stop], needs: &Needs) -> Vec<Stop> {
        let mut rest = self.clone();
        rest.workloads.iter_mut().filter(|one| left_out.contains(&one.role)).for_each(|one| one.replicas = 0);
        let mut new = Vec::new();
        rest.follow(&mut new, way[0].clone(), needs);
        for stop in way.iter().filter(|stop| stop.caller == Some(0)).chain(added) {
            if !left_out.contains(&stop.roles[0]) && !new.iter().any(|known| known.covers(stop)) {
                rest.follow(&mut new, Stop { caller: Some(0), ..stop.clone() }, needs);
            }
        }
        new
    }

    /// All that a request to `entrance`, one of `entrances`, needs. A caller comes before what it calls.
    pub fn way(&self, entrance: &Stop, entrances: &[Stop], needs: &Needs) -> Vec<Stop> {
        let mut way = Vec::new();
        self.follow(&mut way, entrance.clone(), needs);
        if entrance.roles.iter().any(|role| needs.contains_key(role)) {
            return way;
        }
        let mut unnamed = self.unnamed(entrance, entrances, needs);
        unnamed.retain(|stop| !self.is_follower(stop, &way, needs));
        for stop in unnamed {
            self.follow(&mut way, Stop { caller: Some(0), ..stop }, needs);
        }
        way
    }

    /// The Services beside `entrance` to which none of `entrances` leads.
    pub fn unnamed(&self, entrance: &Stop, entrances: &[Stop], needs: &Needs) -> Vec<Stop> {
        // What users can reach by themselves needs no caller.
        let exposed = self.services.iter().filter(|service| service.is_entrance);
        let exposed = Vec::from_iter(exposed.filter_map(|service| self.behind(service, Reason::Exposed)));
        let mut known = entrances.iter().chain(&exposed).flat_map(|stop| self.reached(stop, needs)).collect();
        let namespace = |stop: &Stop| self.workload_of(&stop.roles[0]).map(|workload| &workload.namespace);
        let mut all = self.roots(self.offered(Reason::Unnamed), &mut known, needs);
        // Shards may have only a headless Service, which they share with their router.
        let shared = self.services.iter().filter(|one| one.is_headless && !one.is_auxiliary);
        let roles = shared.filter_map(|one| self.behind(one, Reason::Unnamed)).flat_map(|stop| stop.roles);
        let alone =
            |role| Stop { roles: vec![role], pod: String::new(), caller: None, reason: Reason::Unnamed };
        all.extend(self.roots(roles.map(alone).collect(), &mut known, needs));
        all.retain(|stop| namespace(stop) == namespace(entrance));
        all
    }

    /// Whether `stop` looks like a worker or a read replica of something on `way`.
    fn is_follower(&self, stop: &Stop, way: &[Stop], needs: &Needs) -> bool {
        (self.is_known_store(stop) || self.has_only_pod_names(stop))
            && self.called(stop, needs).iter().any(|one| way.iter().any(|known| known.roles == one.roles))
    }
}
