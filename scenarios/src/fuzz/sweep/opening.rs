//! The jobs with which a sweep begins.

use super::hurry::{self, OPENING_RANK};
use super::points::{self, Point};
use super::queue::{Job, Queue};
use super::strike::Strike;
use super::system::System;
use super::times::Pace;
use super::{clocks, clusters, series, stalls, timed};
use crate::partitions::Cluster;

/// The jobs that need no earlier result. `cold` are the strikes of the first start.
pub(super) fn first_jobs(
    system: &System,
    clusters: &[Cluster],
    points: &[Point<'_>],
    cold: Vec<Strike>,
    pace: Option<Pace>,
) -> Queue {
    let mut queue = Queue::new(system.is_cluster);
    let (mut of_clusters, mut timed) = (clusters::all(system, clusters), timed::all(system));
    let long = of_clusters.iter_mut().chain(&mut timed);
    let mut chains = pace.map(|pace| hurry::chains(system, long, pace)).unwrap_or_default();
    let second = of_clusters.len().min(1);
    of_clusters.splice(second..second, timed::blackouts(system));
    // Runs of a service in Rust are cheap, so no family needs a head start.
    let opens = |strike: &Strike| strike.rank == 0 && system.is_cluster;
    let (mut opening, later): (Vec<Strike>, Vec<Strike>) = of_clusters.into_iter().partition(opens);
    let is_early = |chain: &mut Strike| chain.rank <= if chain.parts.is_empty() { 0 } else { OPENING_RANK };
    let third = opening.len().min(2);
    opening.splice(third..third, chains.extract_if(.., is_early));
    opening.into_iter().for_each(|strike| queue.open_with(strike));
    let others = [
        later,
        chains,
        timed,
        clocks::all(system, points),
        cold,
        points::steady(system, points),
        series::spread(system, points),
        stalls::all(system),
    ];
    others.into_iter().flatten().for_each(|strike| queue.add(Job::Strike(strike)));
    for cluster in clusters.iter().filter(|_| system.is_cluster) {
        clusters::failover(system, cluster).into_iter().for_each(|cut| queue.add(Job::Count(cut)));
    }
    queue
}
