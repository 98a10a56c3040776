//! DaemonSets, after `pkg/controller/daemon/update.go`. A surge counts as one unavailable pod.

use crate::objects::Strategy;
use crate::state::{Cluster, PodId, count};

pub(super) fn step(cluster: &mut Cluster, workload: usize) {
    let (revision, hosts) = (cluster.revision(workload), cluster.wanted(workload));
    for host in 0..count(cluster.hosts.iter()) {
        if cluster.is_selected(workload, host as usize)
            && cluster.pods_of(workload).all(|pod| pod.ordinal != host)
        {
            cluster.create(workload, Some(host), revision);
        }
    }
    let Strategy::Rolling { unavailable, .. } = cluster.workload(workload).strategy else { return };
    let missing = hosts - count(cluster.pods_of(workload).filter(|pod| cluster.is_available(pod)));
    let room = unavailable.up(hosts).max(1).saturating_sub(missing) as usize;
    let old = cluster.pods_of(workload).filter(|pod| pod.is_active() && pod.revision != revision);
    let (working, broken): (Vec<_>, Vec<_>) = old.partition(|pod| cluster.is_available(pod));
    let replaced: Vec<PodId> = broken.iter().chain(working.iter().take(room)).map(|pod| pod.id).collect();
    replaced.into_iter().for_each(|id| cluster.delete(id));
}
