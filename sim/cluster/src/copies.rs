//! Where the data of stores is. A store is taken to be as good as one can be: it syncs each write, and each replica has all of them.

use crate::objects::Volume;
use crate::state::{Cluster, Pod};
use std::collections::{BTreeMap, BTreeSet};

/// By workload, the pods or hosts that have its data.
#[derive(Default)]
pub struct Copies(BTreeMap<usize, BTreeSet<usize>>);

impl Copies {
    /// Follows `cluster`, and returns the roles of the stores that have just lost their data. Only those with `checks_data` count.
    pub fn follow<'a>(&mut self, cluster: &'a Cluster) -> Vec<&'a str> {
        let mut lost = Vec::new();
        for (index, store) in cluster.objects.workloads.iter().enumerate() {
            if !store.checks_data || store.has_claim || store.volume == Volume::Storage {
                continue;
            }
            let place =
                |pod: &Pod| if store.volume == Volume::Host { pod.host } else { Some(pod.id.0 as usize) };
            let pods = cluster.pods_of(index).filter(|pod| pod.is_active());
            let ready = BTreeSet::from_iter(pods.clone().filter(|pod| pod.is_ready()).filter_map(place));
            let copies = self.0.entry(index).or_default();
            // A single replica copies from nobody, even while two pods run.
            if copies.is_empty() || cluster.wanted(index) > 1 && !copies.is_disjoint(&ready) {
                copies.extend(ready);
            } else if !ready.is_empty() && !pods.filter_map(place).any(|place| copies.contains(&place)) {
                lost.push(store.role.as_str());
                *copies = ready;
            }
        }
        lost
    }
}
