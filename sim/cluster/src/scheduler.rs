//! The scheduler's default profile: its filters, and the scores for spreading, affinity and free resources.

use crate::objects::{Affinity, Kind, Places, Spread, Topology, Workload};
use crate::state::{Cluster, Pod, count};
use sim::rng::{Stream, ln};
use std::cmp::Reverse;
use std::collections::BTreeSet;

/// The weights of `PodTopologySpread` and `InterPodAffinity`. Those of the scores for resources are 1.
const WEIGHT: i64 = 2;
/// What a pod without requests counts as in scores.
const CPU_MILLIS: u64 = 100;
const MEMORY_BYTES: u64 = 200 << 20;
/// The constraints of a pod that has none.
const DEFAULT_SKEWS: [(Topology, u32); 2] = [(Topology::Host, 3), (Topology::Zone, 5)];

impl Cluster {
    /// Gives a host to each pod that has none, if one fits.
    pub fn schedule(&mut self) {
        for index in 0..self.pods.len() {
            let pod = &self.pods[index];
            if pod.host.is_some() {
                continue;
            }
            let (allowed, key) = (self.allowed_hosts(pod), (pod.workload, pod.ordinal));
            let pinned = self.pinned.get(&key).copied().filter(|host| allowed.contains(host));
            let Some(host) = pinned.or_else(|| self.choose(pod, &allowed)) else { continue };
            if let Some(volume) = self.volume_of(pod) {
                self.volumes.entry(volume).or_insert(host);
            }
            self.pinned.remove(&key);
            self.pods[index].host = Some(host);
        }
    }

    /// The hosts that pass all filters for `pod`.
    pub fn allowed_hosts(&self, pod: &Pod) -> Vec<usize> {
        let workload = self.workload(pod.workload);
        let fits = |host: &usize| {
            let (cpu_millis, memory_bytes) = self.requested(pod, *host, (0, 0));
            let is_open = match workload.kind {
                Kind::DaemonSet => pod.ordinal as usize == *host,
                _ => self.is_untainted(*host),
            };
            is_open
                && self.is_selected(pod.workload, *host)
                && self.reaches_volumes(pod, *host)
                && cpu_millis <= self.hosts[*host].cpu_millis
                && memory_bytes <= self.hosts[*host].memory_bytes
                && self.meets_affinities(pod, *host)
                && workload
                    .spreads
                    .iter()
                    .filter(|spread| spread.is_required)
                    .all(|spread| self.meets(spread, pod, *host))
        };
        (0..self.hosts.len()).filter(fits).collect()
    }

    fn volume_of(&self, pod: &Pod) -> Option<(usize, u32)> {
        let workload = self.workload(pod.workload);
        (workload.has_claim || !workload.shared_claims.is_empty())
            .then_some((pod.workload, if workload.kind == Kind::StatefulSet { pod.ordinal } else { 0 }))
    }

    /// Whether the node selector and node affinity of a workload allow `host`.
    pub(crate) fn is_selected(&self, workload: usize, host: usize) -> bool {
        let Workload { hosts, zones, .. } = self.workload(workload);
        // The zone of a named host isn't known.
        if !hosts.only.is_empty() || *zones == Places::default() {
            return hosts.allows(host, self.hosts.len());
        }
        let all = BTreeSet::from_iter(self.hosts.iter().map(|host| &host.zone));
        let zone = all.iter().take_while(|zone| ***zone != self.hosts[host].zone).count();
        hosts.allows(host, self.hosts.len()) && zones.allows(zone, all.len())
    }

    /// Whether `pod` can mount its volumes on `host`. The real scheduler also places it where a shared claim can't be attached, and
    /// there it never starts.
    fn reaches_volumes(&self, pod: &Pod, host: usize) -> bool {
        let Workload { has_local_claim, shared_claims, .. } = self.workload(pod.workload);
        let reach = if *has_local_claim { Topology::Host } else { Topology::Zone };
        let made_at = self.volume_of(pod).and_then(|volume| self.volumes.get(&volume));
        let holds_one_elsewhere = |other: &Pod| {
            other.host.is_some_and(|at| at != host)
                && self
                    .workload(other.workload)
                    .shared_claims
                    .iter()
                    .any(|claim| shared_claims.contains(claim))
        };
        made_at.is_none_or(|at| self.share(*at, host, reach))
            && (shared_claims.is_empty() || !self.pods.iter().any(holds_one_elsewhere))
    }

    fn is_untainted(&self, host: usize) -> bool {
        !self.hosts[host].is_cordoned && !self.hosts[host].is_unreachable
    }

    /// The pods in the domain of `host`.
    fn around(&self, host: usize, topology: Topology) -> impl Iterator<Item = &Pod> {
        self.pods.iter().filter(move |pod| pod.host.is_some_and(|other| self.share(host, other, topology)))
    }

    fn share(&self, one: usize, other: usize, topology: Topology) -> bool {
        one == other || topology == Topology::Zone && self.hosts[one].zone == self.hosts[other].zone
    }

    /// The CPU and memory that `host` has promised once it has `pod`. Pods without requests count as `defaults`.
    fn requested(&self, pod: &Pod, host: usize, defaults: (u64, u64)) -> (u64, u64) {
        let or = |amount, default| if amount == 0 { default } else { amount };
        self.around(host, Topology::Host).chain([pod]).fold((0, 0), |(cpu, memory): (u64, u64), pod| {
            let Workload { cpu_millis, memory_bytes, .. } = self.workload(pod.workload);
            (
                cpu.saturating_add(or(*cpu_millis, defaults.0)),
                memory.saturating_add(or(*memory_bytes, defaults.1)),
            )
        })
    }

    /// Whether the `term` of `owner` is about `other`.
    fn selects(&self, term: &Affinity, owner: &Pod, other: &Pod) -> bool {
        term.roles.contains(&self.workload(other.workload).role)
            && (!term.is_per_revision || owner.revision == other.revision)
    }

    fn meets_affinities(&self, pod: &Pod, host: usize) -> bool {
        let required =
            |pod: &Pod| self.workload(pod.workload).affinities.iter().filter(|term| term.weight.is_none());
        let placed = || self.pods.iter().filter_map(|other| Some((other, other.host?)));
        let is_met = |term: &Affinity| {
            let is_near = self.around(host, term.topology).any(|other| self.selects(term, pod, other));
            // The first of pods that seek each other may go anywhere.
            let is_first =
                || self.selects(term, pod, pod) && !placed().any(|(other, _)| self.selects(term, pod, other));
            if term.is_anti { !is_near } else { is_near || is_first() }
        };
        let repels = |(other, at): (&Pod, usize)| {
            required(other).any(|term| {
                term.is_anti && self.share(host, at, term.topology) && self.selects(term, other, pod)
            })
        };
        required(pod).all(is_met) && !placed().any(repels)
    }

    /// The pods that `spread` counts in the domain of `host`.
    fn counted(&self, spread: &Spread, pod: &Pod, host: usize) -> u32 {
        count(self.around(host, spread.topology).filter(|other| {
            other.is_active()
                && spread.roles.contains(&self.workload(other.workload).role)
                && (!spread.is_per_revision || other.revision == pod.revision)
                && other.host.is_some_and(|at| self.is_eligible(spread, pod, at))
        }))
    }

    /// Whether `host` counts for the `spread` of `pod`.
    fn is_eligible(&self, spread: &Spread, pod: &Pod, host: usize) -> bool {
        (!spread.honors_taints || self.is_untainted(host))
            && (spread.ignores_selector || self.is_selected(pod.workload, host))
    }

    fn meets(&self, spread: &Spread, pod: &Pod, host: usize) -> bool {
        let hosts = Vec::from_iter((0..self.hosts.len()).filter(|host| self.is_eligible(spread, pod, *host)));
        let fewest = hosts.iter().map(|host| self.counted(spread, pod, *host)).min();
        let fewest =
            fewest.filter(|_| self.domains(&hosts, spread.topology) >= spread.min_domains).unwrap_or(0);
        let own = u32::from(spread.roles.contains(&self.workload(pod.workload).role));
        self.counted(spread, pod, host) + own <= fewest + spread.max_skew
    }

    /// The number of domains that `hosts` are in.
    fn domains(&self, hosts: &[usize], topology: Topology) -> u32 {
        let is_first = |(index, one): &(usize, &usize)| {
            !hosts[..*index].iter().any(|other| self.share(**one, *other, topology))
        };
        count(hosts.iter().enumerate().filter(is_first))
    }

    /// The best of the `allowed` hosts.
    fn choose(&self, pod: &Pod, allowed: &[usize]) -> Option<usize> {
        if self.packed == Some(pod.workload) {
            return allowed.iter().copied().min_by_key(|host| {
                let pods = |topology, is_own| {
                    count(
                        self.around(*host, topology)
                            .filter(|other| (other.workload == pod.workload) == is_own),
                    )
                };
                // Away from other workloads, so that only this one is to blame.
                (
                    Reverse((pods(Topology::Host, true), pods(Topology::Zone, true))),
                    pods(Topology::Zone, false),
                    pods(Topology::Host, false),
                )
            });
        }
        let (spread, affinity) = (self.spread_scores(pod, allowed), self.affinity_scores(pod, allowed));
        let score = |index: usize| {
            let host = allowed[index];
            WEIGHT * (spread[index] + affinity[index])
                + self.free_score(pod, host)
                + self.balance_score(pod, host)
        };
        let best = (0..allowed.len()).map(score).max()?;
        let ties: Vec<usize> = (0..allowed.len()).filter(|index| score(*index) == best).collect();
        let mut rng = Stream::fixed(self.seed, &format!("scheduler/{}/{}", pod.name, pod.revision));
        rng.pick(&ties).map(|index| allowed[*index])
    }

    /// `LeastAllocated`.
    fn free_score(&self, pod: &Pod, host: usize) -> i64 {
        let (cpu, memory) = self.requested(pod, host, (CPU_MILLIS, MEMORY_BYTES));
        let free = |used: u64, all: u64| u128::from(all.saturating_sub(used)) * 100 / u128::from(all.max(1));
        let host = &self.hosts[host];
        i64::try_from((free(cpu, host.cpu_millis) + free(memory, host.memory_bytes)) / 2).unwrap_or(0)
    }

    /// `BalancedAllocation`: it prefers hosts on which equal shares of CPU and memory are requested.
    fn balance_score(&self, pod: &Pod, host: usize) -> i64 {
        const WHOLE: u128 = 1_000_000;
        let workload = self.workload(pod.workload);
        if workload.cpu_millis == 0 && workload.memory_bytes == 0 {
            return 0;
        }
        let (cpu, memory) = self.requested(pod, host, (0, 0));
        let share = |used: u64, all: u64| (u128::from(used) * WHOLE / u128::from(all.max(1))).min(WHOLE);
        let host = &self.hosts[host];
        let gap = share(cpu, host.cpu_millis).abs_diff(share(memory, host.memory_bytes));
        i64::try_from((WHOLE - gap / 2) * 100 / WHOLE).unwrap_or(0)
    }

    #[expect(clippy::cast_possible_truncation, reason = "Kubernetes rounds these small sums")]
    fn spread_scores(&self, pod: &Pod, allowed: &[usize]) -> Vec<i64> {
        let workload = self.workload(pod.workload);
        let mut spreads: Vec<Spread> =
            workload.spreads.iter().filter(|spread| !spread.is_required).cloned().collect();
        if workload.spreads.is_empty() && !workload.kind.ends() {
            // They count the pods of one ReplicaSet.
            let is_per_revision = workload.kind == Kind::Deployment;
            spreads.extend(DEFAULT_SKEWS.map(|(topology, max_skew)| Spread {
                roles: vec![workload.role.clone()],
                topology,
                max_skew,
                is_per_revision,
                ..Spread::default()
            }));
        }
        let cost = |host: usize, spread: &Spread| {
            let domains = self.domains(allowed, spread.topology);
            f64::from(self.counted(spread, pod, host)) * ln(f64::from(domains + 2))
                + f64::from(spread.max_skew)
                - 1.0
        };
        let costs: Vec<i64> = allowed
            .iter()
            .map(|host| spreads.iter().map(|spread| cost(*host, spread)).sum::<f64>().round() as i64)
            .collect();
        let (least, most) = bounds(&costs);
        costs.iter().map(|cost| if most == 0 { 100 } else { 100 * (most + least - cost) / most }).collect()
    }

    fn affinity_scores(&self, pod: &Pod, allowed: &[usize]) -> Vec<i64> {
        let pull = |host: usize, at: usize, owner: &Pod, other: &Pod| -> i64 {
            // The required affinity of a pod that has a host counts with `hardPodAffinityWeight`.
            let weight =
                |term: &Affinity| term.weight.or((owner.host.is_some() && !term.is_anti).then_some(1));
            let terms = self.workload(owner.workload).affinities.iter();
            let met =
                terms.filter(|term| self.share(host, at, term.topology) && self.selects(term, owner, other));
            met.filter_map(|term| Some(i64::from(weight(term)?) * if term.is_anti { -1 } else { 1 })).sum()
        };
        let sum = |host: &usize| {
            let placed = self.pods.iter().filter_map(|other| Some((other, other.host?)));
            placed.map(|(other, at)| pull(*host, at, pod, other) + pull(*host, at, other, pod)).sum()
        };
        let sums: Vec<i64> = allowed.iter().map(sum).collect();
        let (least, most) = bounds(&sums);
        sums.iter().map(|sum| 100 * (sum - least) / (most - least).max(1)).collect()
    }
}

fn bounds(values: &[i64]) -> (i64, i64) {
    (values.iter().copied().min().unwrap_or(0), values.iter().copied().max().unwrap_or(0))
}
