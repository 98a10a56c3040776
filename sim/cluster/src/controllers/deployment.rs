//! Deployments and their ReplicaSets, after `pkg/controller/deployment/rolling.go` and `pkg/controller/replicaset`.

use crate::objects::Strategy;
use crate::state::{Cluster, Pod, PodId, count};
use std::cmp::Reverse;

pub(super) fn step(cluster: &mut Cluster, workload: usize) {
    let (revision, replicas) = (cluster.revision(workload), cluster.wanted(workload));
    loop {
        let before = cluster.progress[workload].sets.clone();
        let mut old: Vec<(u32, u32)> = before.iter().copied().filter(|(of, _)| *of != revision).collect();
        let mut new = before.iter().find(|(of, _)| *of == revision).map_or(0, |(_, wanted)| *wanted);
        if let Strategy::Rolling { surge, unavailable, .. } = cluster.workload(workload).strategy {
            let surge = surge.up(replicas);
            let unavailable = unavailable.down(replicas).max(u32::from(surge == 0)).min(replicas);
            let total = new + old.iter().map(|(_, wanted)| wanted).sum::<u32>();
            let grown = (new + (replicas + surge).saturating_sub(total)).min(replicas);
            if grown == new {
                shrink(cluster, workload, &mut old, (new, replicas - unavailable));
            }
            new = grown;
        } else {
            old.clear();
            let is_clear = cluster.pods_of(workload).all(|pod| pod.revision == revision);
            new = if is_clear { replicas } else { new };
        }
        old.retain(|(_, wanted)| *wanted > 0);
        old.push((revision, new));
        let is_settled = old == before;
        cluster.progress[workload].sets = old;
        fill_sets(cluster, workload);
        if is_settled {
            return;
        }
    }
}

/// The number of available pods of a version.
pub(super) fn available(cluster: &Cluster, workload: usize, revision: u32) -> u32 {
    count(cluster.pods_of(workload).filter(|pod| pod.revision == revision && cluster.is_available(pod)))
}

/// Lowers the `old` sets as far as `least` pods stay available, beside a new set that wants `new` pods.
fn shrink(cluster: &Cluster, workload: usize, old: &mut [(u32, u32)], (new, least): (u32, u32)) {
    let available = |revision: u32| available(cluster, workload, revision);
    let of_new = available(cluster.revision(workload));
    let total = new + old.iter().map(|(_, wanted)| wanted).sum::<u32>();
    let mut room = total.saturating_sub(least + new.saturating_sub(of_new));
    if room == 0 {
        return;
    }
    // Unhealthy pods go first: they would block the rollout.
    for (revision, wanted) in old.iter_mut() {
        let fewer = wanted.saturating_sub(available(*revision)).min(room);
        (*wanted, room) = (*wanted - fewer, room - fewer);
    }
    let all = of_new + old.iter().map(|(revision, _)| available(*revision)).sum::<u32>();
    let mut spare = all.saturating_sub(least);
    for (_, wanted) in old {
        let fewer = spare.min(*wanted);
        (*wanted, spare) = (*wanted - fewer, spare - fewer);
    }
}

/// Gives each ReplicaSet the pods that it wants. Those that are stopping don't count.
pub(super) fn fill_sets(cluster: &mut Cluster, workload: usize) {
    let sets = cluster.progress[workload].sets.clone();
    let active: Vec<&Pod> = cluster.pods_of(workload).filter(|pod| pod.is_active()).collect();
    let mut ranked = active.clone();
    // The least useful first: without a host, not ready, beside others of its kind, ready for the shortest time, new.
    ranked.sort_by_key(|pod| {
        let neighbours = count(active.iter().filter(|other| other.host == pod.host));
        (pod.host.is_some(), pod.is_ready(), Reverse(neighbours), Reverse(pod.ready_since), Reverse(pod.id))
    });
    let have = |revision: u32| count(active.iter().filter(|pod| pod.revision == revision));
    let wanted = |revision: u32| sets.iter().find(|(of, _)| *of == revision).map_or(0, |(_, wanted)| *wanted);
    let is_extra = |(index, pod): &(usize, &&Pod)| {
        count(ranked[*index..].iter().filter(|other| other.revision == pod.revision)) > wanted(pod.revision)
    };
    let extra: Vec<PodId> = ranked.iter().enumerate().filter(is_extra).map(|(_, pod)| pod.id).collect();
    let missing: Vec<u32> = sets.iter().flat_map(|(of, wanted)| (have(*of)..*wanted).map(|_| *of)).collect();
    extra.into_iter().for_each(|id| cluster.delete(id));
    missing.into_iter().for_each(|revision| cluster.create(workload, None, revision));
}
