//! Evictions and disruption budgets, after `pkg/registry/core/pod/storage/eviction.go` and `pkg/controller/disruption`.

use crate::objects::Budget;
use crate::state::{Cluster, PodId};

impl Cluster {
    /// Tells a pod to stop, if its budget allows that.
    ///
    /// # Errors
    /// The name of the budget that doesn't.
    pub fn evict(&mut self, id: PodId) -> Result<(), String> {
        let Some(pod) = self.pod(id).filter(|pod| pod.is_active()) else { return Ok(()) };
        let role = &self.workload(pod.workload).role;
        let budgets: Vec<&Budget> =
            self.objects.budgets.iter().filter(|budget| budget.roles.contains(role)).collect();
        match budgets[..] {
            _ if pod.host.is_none() => {}
            [] => {}
            [budget] => {
                let (ready, needed) = self.standing(budget);
                let is_free =
                    !pod.is_ready() && (budget.always_evicts_unready || ready >= needed && needed > 0);
                // Without numbers, the controller expects no pods, and allows no disruption.
                let has_numbers = budget.min_available.or(budget.max_unavailable).is_some();
                if !is_free && (ready <= needed || !has_numbers) {
                    return Err(budget.name.clone());
                }
            }
            // The API server refuses a pod with several.
            [first, ..] => return Err(first.name.clone()),
        }
        self.delete(id);
        Ok(())
    }

    /// The ready pods of `budget`, and those that it needs.
    fn standing(&self, budget: &Budget) -> (u32, u32) {
        let workloads = budget.roles.iter().filter_map(|role| self.objects.index_of(role));
        let (ready, wanted) = workloads.fold((0, 0), |(ready, wanted), workload| {
            (ready + self.ready(workload), wanted + self.wanted(workload))
        });
        let needed = match (budget.max_unavailable, budget.min_available) {
            (Some(most), _) => wanted.saturating_sub(most.up(wanted)),
            (None, least) => least.map_or(0, |least| least.up(wanted)),
        };
        (ready, needed)
    }
}
