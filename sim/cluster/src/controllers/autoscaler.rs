//! The horizontal pod autoscaler with its default behaviour, after `pkg/controller/podautoscaler`.

use crate::state::Cluster;
use std::time::Duration;

const PERIOD: Duration = Duration::from_secs(15);
/// It shrinks only to the highest advice of this time.
const STABILIZATION: Duration = Duration::from_secs(300);
/// Usage within this share of the target changes nothing.
const TOLERANCE_PERCENT: u64 = 10;
/// In one period, it at most doubles the replicas, or grows to this many.
const GROWTH_LEAST: u32 = 4;

pub(super) fn step(cluster: &mut Cluster, workload: usize) {
    let (ready, now) = (cluster.ready(workload), cluster.now);
    let Some(autoscaler) = &cluster.objects.workloads[workload].autoscaler else { return };
    let progress = &mut cluster.progress[workload];
    if now < progress.next_scaling {
        return;
    }
    progress.next_scaling = now + PERIOD;
    let (replicas, target) = (progress.replicas, autoscaler.target_millis);
    let is_off = |usage: &u64| target > 0 && 100 * usage.abs_diff(target) > TOLERANCE_PERCENT * target;
    let advice = progress.usage_millis.filter(is_off).filter(|_| ready > 0).map_or(replicas, |usage| {
        let needed = u32::try_from((usage * u64::from(ready)).div_ceil(target)).unwrap_or(u32::MAX);
        // Pods that aren't ready count as idle, but never turn growth into shrinking.
        if usage > target { needed.max(replicas) } else { needed }
    });
    progress.advice.retain(|(at, _)| *at + STABILIZATION > now);
    progress.advice.push((now, advice));
    let highest = progress.advice.iter().map(|(_, advice)| *advice).max().unwrap_or(advice);
    progress.replicas =
        highest.min((2 * replicas).max(GROWTH_LEAST)).min(autoscaler.most).max(autoscaler.least);
}
