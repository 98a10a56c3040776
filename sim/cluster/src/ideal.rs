//! A cluster whose pods start and stop at once. It tells where the first pods go, before any program runs.

use crate::objects::Objects;
use crate::state::{Cluster, Host, Pod, seconds};
use std::time::Duration;

impl Cluster {
    /// A cluster in which all first pods have been placed and are ready. Those of the workload `packed` come last, and share hosts
    /// and zones as far as their rules allow.
    pub fn started(objects: Objects, hosts: Vec<Host>, seed: u64, packed: Option<usize>) -> Self {
        let mut cluster = Self::new(objects, hosts, seed);
        let late = packed.map(|workload| {
            let autoscaler = cluster.objects.workloads[workload].autoscaler.take();
            (workload, std::mem::take(&mut cluster.progress[workload].replicas), autoscaler)
        });
        cluster.settle();
        if let Some((workload, replicas, autoscaler)) = late {
            cluster.objects.workloads[workload].autoscaler = autoscaler;
            (cluster.progress[workload].replicas, cluster.progress[workload].made) = (replicas, 0);
            cluster.packed = packed;
            cluster.settle();
            cluster.packed = None;
        }
        cluster
    }

    /// A cluster without pods, whose first pods will go where those of this one are.
    pub fn restarted(self) -> Self {
        let pinned =
            self.pods.iter().filter_map(|pod| Some(((pod.workload, pod.ordinal), pod.host?))).collect();
        Self { pinned, ..Self::new(self.objects, self.hosts, self.seed) }
    }

    /// Steps until nothing changes. Pods with a host are ready, and deleted ones gone.
    pub fn settle(&mut self) {
        let slowest = self.objects.workloads.iter().map(|workload| workload.min_ready_seconds).max();
        loop {
            let before = self.pods.clone();
            for Pod { id, deleted, .. } in &before {
                if deleted.is_some() { self.remove(*id, true) } else { self.report(*id, true) }
            }
            let is_waiting = self.pods.iter().any(|pod| pod.is_ready() && !self.is_available(pod));
            let now = self.now + if is_waiting { seconds(slowest.unwrap_or(0)) } else { Duration::ZERO };
            self.hosts.iter_mut().filter(|host| !host.is_unreachable).for_each(|host| host.heard = now);
            self.step(now);
            if self.pods == before {
                return;
            }
        }
    }
}
