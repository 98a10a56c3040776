//! Short forms of a cluster's long strikes.
//!
//! Those allow for the slowest failovers, and a cluster costs CPU time even while it waits. So one that fails over quickly first gets
//! each series at its own pace. The long form follows later, since some bugs need a long absence.

use super::census::{Counter, Until};
use super::clusters::start_ns;
use super::strike::{Family, SECOND, Strike};
use super::system::{System, on};
use crate::error::ScenarioError;
use crate::partitions::{Cluster, Shape};
use sim::fault::{After, Cause, Inject, Trigger, WHERE_IT_HAPPENED};

/// A slower failover leaves little to save.
const FAILOVER_MAX_NS: u64 = 9 * SECOND;
/// Time for the next leader to take writes, and for a slower election than the measured one.
const SERVING_NS: u64 = 2 * SECOND;
/// By how many ranks the long form is put off.
const LATER_RANKS: u32 = 4;

/// The time in which all `clusters` replace a leader that is cut off, and serve again. `None` if one doesn't, or time is up.
pub(super) fn pace_ns(
    system: &System,
    clusters: &[Cluster],
    counter: &Counter<'_>,
) -> Result<Option<u64>, ScenarioError> {
    let (from_ns, mut slowest_ns) = (start_ns(system), None);
    for cluster in clusters.iter().filter(|_| system.is_cluster) {
        let Some(cut) = cluster.partition(Shape::Leader).filter(|_| cluster.names_leader()) else {
            return Ok(None);
        };
        // It never happens, but makes the run look for leaders.
        let event =
            Trigger { event: Cause::Lead(cluster.name().to_owned()), nth: u32::MAX.into(), every: false }
                .into();
        let (after, crash) =
            (After { event, delay_ns: 0, length_ns: 1 }, Inject::Crash(on(&[WHERE_IT_HAPPENED.to_owned()])));
        let span = [from_ns, from_ns + FAILOVER_MAX_NS];
        let strike = Strike::new(Family::Partition, 0, "")
            .at(from_ns, FAILOVER_MAX_NS, cut)
            .within(span, after, crash);
        let census = counter.count(&strike.plan(system), Until::Led(span))?;
        let Some(led_ns) = census.and_then(|census| census.led_ns) else { return Ok(None) };
        slowest_ns = slowest_ns.max(Some((led_ns - from_ns + SERVING_NS).next_multiple_of(SECOND / 10)));
    }
    Ok(slowest_ns)
}

/// `strikes`, each after its short form if it has one.
pub(super) fn all(system: &System, strikes: Vec<Strike>, pace_ns: Option<u64>) -> Vec<Strike> {
    let both = |mut strike: Strike| {
        let short = pace_ns.and_then(|pace_ns| strike.hurried(system, pace_ns));
        strike.rank += if short.is_some() { LATER_RANKS } else { 0 };
        short.into_iter().chain([strike])
    };
    strikes.into_iter().flat_map(both).collect()
}
