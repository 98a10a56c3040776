//! StatefulSets, after `pkg/controller/statefulset/stateful_set_control.go`.

use crate::objects::Strategy;
use crate::state::Cluster;

pub(super) fn step(cluster: &mut Cluster, workload: usize) {
    let (revision, replicas) = (cluster.revision(workload), cluster.wanted(workload));
    let (strategy, is_ordered) =
        (cluster.workload(workload).strategy, !cluster.workload(workload).is_parallel);
    let partition = if let Strategy::Rolling { partition, .. } = strategy { partition } else { 0 };
    let numbered =
        |cluster: &Cluster, ordinal| cluster.pods_of(workload).find(|pod| pod.ordinal == ordinal).cloned();
    for ordinal in 0..replicas {
        // A pod that is stopping keeps its number, also on a lost host.
        let pod = numbered(cluster, ordinal);
        if pod.is_none() {
            cluster.create(workload, Some(ordinal), if ordinal < partition { 0 } else { revision });
        }
        // So a rollback waits for good behind a pod that never gets ready.
        if is_ordered && !pod.is_some_and(|pod| cluster.is_available(&pod)) {
            return;
        }
    }
    let extra = cluster.pods_of(workload).filter(|pod| pod.ordinal >= replicas).max_by_key(|pod| pod.ordinal);
    if let Some(id) = extra.map(|pod| pod.id) {
        return cluster.delete(id);
    }
    if strategy == Strategy::OnDelete {
        return;
    }
    for ordinal in (partition..replicas).rev() {
        let Some(pod) = numbered(cluster, ordinal) else { return };
        if pod.revision != revision {
            return cluster.delete(pod.id);
        }
        if !cluster.is_available(&pod) {
            return;
        }
    }
}
