//! Jobs, after `pkg/controller/job`.

use crate::state::{Cluster, Pod, PodId, count, seconds};
use std::time::Duration;

/// The wait after the first failed pod, which doubles each time, and the longest.
const BACKOFF: Duration = Duration::from_secs(10);
const BACKOFF_MAX: Duration = Duration::from_secs(600);

/// A Job that hasn't ended.
#[derive(Clone, Default)]
pub(crate) struct Run {
    /// The revision of its pods.
    number: u32,
    started: Duration,
    succeeded: u32,
    failed: u32,
    /// Failures since the last success, and the time before which it makes no pod.
    in_a_row: u32,
    not_before: Duration,
}

impl Run {
    pub(super) fn new(number: u32, started: Duration) -> Self {
        Self { number, started, ..Self::default() }
    }
}

impl Cluster {
    /// Counts the end of a container or pod for its Job, if it has one.
    pub(crate) fn count_end(&mut self, pod: &Pod, is_success: bool) {
        let Some(run) = self.progress[pod.workload].jobs.iter_mut().find(|run| run.number == pod.revision)
        else {
            return;
        };
        if is_success {
            (run.succeeded, run.in_a_row) = (run.succeeded + 1, 0);
        } else {
            run.not_before = self.now + (BACKOFF * (1 << run.in_a_row.min(10))).min(BACKOFF_MAX);
            (run.failed, run.in_a_row) = (run.failed + 1, run.in_a_row + 1);
        }
    }
}

pub(super) fn step(cluster: &mut Cluster, workload: usize) {
    let (job, parallel, now) =
        (cluster.workload(workload).job.clone(), cluster.wanted(workload), cluster.now);
    cluster.progress[workload].jobs.retain(|run| {
        let is_late = job.deadline_seconds.is_some_and(|limit| run.started + seconds(limit) <= now);
        run.succeeded < job.completions && run.failed <= job.backoff_limit && !is_late
    });
    let runs = cluster.progress[workload].jobs.clone();
    let is_orphan = |pod: &&Pod| runs.iter().all(|run| run.number != pod.revision);
    let orphans: Vec<PodId> = cluster.pods_of(workload).filter(is_orphan).map(|pod| pod.id).collect();
    orphans.into_iter().for_each(|id| cluster.delete(id));
    for run in runs.iter().filter(|run| run.not_before <= now) {
        let active =
            count(cluster.pods_of(workload).filter(|pod| pod.revision == run.number && pod.is_active()));
        for _ in active..parallel.min(job.completions - run.succeeded) {
            cluster.create(workload, None, run.number);
        }
    }
}
