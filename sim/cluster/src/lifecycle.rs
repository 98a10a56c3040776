//! Lost hosts and the eviction of their pods, after `pkg/controller/nodelifecycle` and `pkg/controller/tainteviction`.

use crate::state::{Cluster, Host, Pod, PodId, seconds};
use std::collections::BTreeMap;
use std::time::Duration;

/// `--node-monitor-period` and `--node-monitor-grace-period`.
const PERIOD: Duration = Duration::from_secs(5);
const GRACE: Duration = Duration::from_secs(50);
/// The time between the taints of two hosts of a zone: usually, and in a large zone that has lost many.
const PACE: Duration = Duration::from_secs(10);
const SLOW_PACE: Duration = Duration::from_secs(100);
/// `--unhealthy-zone-threshold` and `--large-cluster-size-threshold`.
const MANY_PERCENT: usize = 55;
const LARGE: usize = 50;

#[derive(Default)]
pub(crate) struct Lifecycle {
    next_check: Duration,
    /// By zone, the time before which it taints no other host.
    next_taint: BTreeMap<String, Duration>,
}

impl Cluster {
    pub(crate) fn watch_hosts(&mut self) {
        if self.lifecycle.next_check <= self.now {
            self.lifecycle.next_check = self.now + PERIOD;
            self.check_heartbeats();
        }
        if self.hosts.iter().all(|host| !host.is_unreachable) {
            return;
        }
        self.taint();
        let is_overdue = |pod: &&Pod| {
            let since = pod.host.and_then(|host| self.hosts[host].tainted);
            let toleration = self.workload(pod.workload).toleration_seconds;
            since.zip(toleration).is_some_and(|(since, toleration)| since + seconds(toleration) <= self.now)
        };
        let overdue: Vec<PodId> = self.pods.iter().filter(is_overdue).map(|pod| pod.id).collect();
        overdue.into_iter().for_each(|id| self.delete(id));
    }

    fn check_heartbeats(&mut self) {
        for host in &mut self.hosts {
            host.is_unreachable = host.heard + GRACE < self.now;
        }
        // If all are lost, the control plane is more likely the one that is cut off.
        let is_alone = self.hosts.iter().all(|host| host.is_unreachable);
        self.hosts
            .iter_mut()
            .filter(|host| is_alone || !host.is_unreachable)
            .for_each(|host| host.tainted = None);
        for pod in
            self.pods.iter_mut().filter(|pod| pod.host.is_some_and(|host| self.hosts[host].is_unreachable))
        {
            pod.ready_since = None;
        }
    }

    /// Starts the tolerations on unreachable hosts, at the pace of their zones.
    fn taint(&mut self) {
        if self.hosts.iter().all(|host| host.is_unreachable) {
            return;
        }
        for index in 0..self.hosts.len() {
            let host = &self.hosts[index];
            let is_due = self.lifecycle.next_taint.get(&host.zone).is_none_or(|next| *next <= self.now);
            if !host.is_unreachable || host.tainted.is_some() || !is_due {
                continue;
            }
            let zone: Vec<&Host> = self.hosts.iter().filter(|other| other.zone == host.zone).collect();
            let lost = zone.iter().filter(|host| host.is_unreachable).count();
            let has_lost_many = lost > 2 && lost < zone.len() && 100 * lost >= MANY_PERCENT * zone.len();
            if has_lost_many && zone.len() <= LARGE {
                continue;
            }
            let pace = if has_lost_many { SLOW_PACE } else { PACE };
            self.lifecycle.next_taint.insert(host.zone.clone(), self.now + pace);
            self.hosts[index].tainted = Some(self.now);
        }
    }
}
