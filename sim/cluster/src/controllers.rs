//! The controllers of workloads: one file for each kind.

mod autoscaler;
pub(crate) mod cron;
mod daemon_set;
mod deployment;
mod job;
pub(crate) mod rollout;
mod stateful_set;

use crate::objects::{Form, Kind, Workload};
use crate::state::Cluster;
use std::time::Duration;

/// What the controllers remember about a workload.
#[derive(Default)]
pub(crate) struct Progress {
    pub(crate) replicas: u32,
    /// Its version, the one before, and the highest so far.
    pub(crate) revision: u32,
    pub(crate) previous: u32,
    pub(crate) last_revision: u32,
    /// The number of its pods so far.
    pub(crate) made: u32,
    /// The ReplicaSets of a Deployment, the oldest first: version, and pods wanted.
    sets: Vec<(u32, u32)>,
    /// How far a Rollout is.
    pub(crate) rollout: rollout::Stage,
    /// The Jobs that haven't ended.
    pub(crate) jobs: Vec<job::Run>,
    /// The last minute that a CronJob has looked at, and whether it owes a Job.
    minute: u64,
    is_due: bool,
    /// The autoscaler's input, its next turn, and its recent advice.
    pub(crate) usage_millis: Option<u64>,
    next_scaling: Duration,
    advice: Vec<(Duration, u32)>,
}

impl Progress {
    pub(crate) fn scale(&mut self, replicas: u32, is_job: bool, now: Duration) {
        self.replicas = if is_job { 1 } else { replicas };
        let numbers = (1..=replicas).filter(|_| is_job).map(|run| self.last_revision + run);
        self.jobs = numbers.map(|number| job::Run::new(number, now)).collect();
        self.last_revision += replicas;
    }

    pub(crate) fn new(workload: &Workload) -> Self {
        let jobs = Vec::from_iter((workload.kind == Kind::Job).then(job::Run::default));
        Self { replicas: workload.replicas, sets: vec![(0, workload.replicas)], jobs, ..Self::default() }
    }
}

/// Lets the controllers of `workload` act.
pub(crate) fn step(cluster: &mut Cluster, workload: usize) {
    autoscaler::step(cluster, workload);
    match cluster.workload(workload).kind {
        Kind::Deployment if cluster.workload(workload).form == Form::Pod => {
            if cluster.progress[workload].made < cluster.wanted(workload) {
                cluster.create(workload, None, 0);
            }
        }
        Kind::Deployment if cluster.workload(workload).is_rollout() => rollout::step(cluster, workload),
        Kind::Deployment => deployment::step(cluster, workload),
        Kind::StatefulSet => stateful_set::step(cluster, workload),
        Kind::DaemonSet => daemon_set::step(cluster, workload),
        Kind::Job => job::step(cluster, workload),
        Kind::CronJob => {
            cron::step(cluster, workload);
            job::step(cluster, workload);
        }
    }
}
