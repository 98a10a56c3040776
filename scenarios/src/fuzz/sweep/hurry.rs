//! Short forms of a cluster's long strikes.
//!
//! Those allow for the slowest failovers, and a cluster costs CPU time even while it waits. So one that fails over quickly first gets
//! each series at its own pace, and several of them in one run: a chain. The long form follows later, since some bugs need a long
//! absence, and a chain's restart may heal what an earlier series has broken.

use super::census::{Counter, Until};
use super::clusters::{ELECTED_NS, QUIET_PER_S, lighter};
use super::strike::{Family, Strike};
use super::system::{System, on};
use super::times::{Pace, SECOND};
use crate::error::ScenarioError;
use crate::partitions::{Cluster, Shape};
use sim::fault::{After, Cause, Inject, Trigger, WHERE_IT_HAPPENED};

/// A slower failover isn't waited for, and one that takes longer than the second time leaves little to save.
const FAILOVER_MAX_NS: u64 = 20 * SECOND;
const QUICK_NS: u64 = 9 * SECOND;
/// Time for the next leader to take writes, and for a slower election than the measured one.
const SERVING_NS: u64 = 3 * SECOND / 2;
/// By how many ranks the long form is put off, unless it is one of the likeliest.
const LATER_RANKS: u32 = 4;
/// Chains up to this rank open a sweep. They take about as long as the long forms of rank 0, which follow them.
pub(super) const OPENING_RANK: u32 = 2;
/// The most faults of a chain. More would save little, and make a failure harder to read.
const CHAIN_FAULTS: usize = 24;

impl Pace {
    /// That of a `system` with this failover, whose first start took `started_ns`. `None` if it doesn't fail over quickly.
    pub(super) fn of(system: &System, failover_ns: Option<u64>, started_ns: Option<u64>) -> Option<Self> {
        let fault_ns = failover_ns.filter(|failover_ns| *failover_ns <= QUICK_NS + SERVING_NS)?;
        // The first start also had an election, and waited for a write.
        let restart_ns = started_ns.unwrap_or(u64::MAX) / 2;
        let calm_ns = restart_ns.clamp(SECOND, system.recovery_ns()).next_multiple_of(SECOND / 10);
        Some(Self { fault_ns, calm_ns })
    }
}

/// The time in which all `clusters` replace a leader that is cut off, and serve again, up to a limit. `None` if one has no known
/// leader, or time is up.
pub(super) fn failover_ns(
    system: &System,
    clusters: &[Cluster],
    counter: &Counter<'_>,
) -> Result<Option<u64>, ScenarioError> {
    let (from_ns, mut slowest_ns) = (system.plan.disk.warm_ns + ELECTED_NS, None);
    for cluster in clusters {
        let Some(cut) = cluster.partition(Shape::Leader).filter(|_| cluster.names_leader()) else {
            return Ok(None);
        };
        // It never happens, but makes the run look for leaders.
        let event =
            Trigger { event: Cause::Lead(cluster.roles()), nth: u32::MAX.into(), every: false }.into();
        let (after, crash) =
            (After { event, delay_ns: 0, length_ns: 1 }, Inject::Crash(on(&[WHERE_IT_HAPPENED.to_owned()])));
        let span = [from_ns, from_ns + FAILOVER_MAX_NS];
        let strike = Strike::new(Family::Partition, 0, "")
            .on(lighter(system, from_ns, QUIET_PER_S))
            .at(from_ns, FAILOVER_MAX_NS, cut)
            .within(span, after, crash);
        let census = counter.count(&strike.plan(system), Until::Led(span))?;
        let Some(led_ns) = census.map(|census| census.led_ns.unwrap_or(span[1])) else { return Ok(None) };
        slowest_ns = slowest_ns.max(Some((led_ns - from_ns + SERVING_NS).next_multiple_of(SECOND / 10)));
    }
    Ok(slowest_ns)
}

/// Chains of the short forms of `strikes`, the likeliest first. Puts off the strikes that have one.
pub(super) fn chains<'a>(
    system: &System,
    strikes: impl Iterator<Item = &'a mut Strike>,
    pace: Pace,
) -> Vec<Strike> {
    let shorten = |strike: &mut Strike| {
        let short = strike.hurried(system, pace)?;
        strike.rank += if strike.rank == 0 { 0 } else { LATER_RANKS };
        Some(short)
    };
    let (mut shorts, mut chains) = (Vec::from_iter(strikes.filter_map(shorten)), Vec::<Strike>::new());
    shorts.sort_by_key(|short| short.rank);
    for short in shorts {
        if !chains.iter_mut().any(|chain| chain.chain(&short, system, CHAIN_FAULTS)) {
            chains.push(short);
        }
    }
    chains
}

#[cfg(test)]
mod tests {
    use super::*;
    use sim::plan::{DiskPlan, NetworkPlan, Workload};

    #[test]
    fn series_of_a_family_are_shortened_and_share_a_run() {
        let plan = serde_json::json!({
            "version": 1, "stack": "programs", "scenario": "x", "seed": 0, "duration": "10s", "drain": "1s", "node": [],
            "workload": Workload::default(), "network": NetworkPlan::default(), "disk": DiskPlan::default(),
        });
        let plan = serde_json::from_value(plan).expect("it is a plan");
        let description = sim::description::System::of(&plan);
        let system = System { plan, description, roles: Vec::new(), is_cluster: true, has_threads: false };
        let nodes = on(&["db-1".to_owned()]);
        let series = |family, rank, first| {
            let strike = Strike::new(family, rank, "db").at(5 * SECOND, 20 * SECOND, first);
            strike.at(40 * SECOND, SECOND, Inject::Crash(nodes.clone())).into_series()
        };
        let pause = || Inject::Pause(nodes.clone());
        let mut long = [
            series(Family::Outage, 0, pause()),
            series(Family::Disk, 0, pause()),
            // It excuses crashes, which the others must not inherit.
            series(Family::Outage, 1, Inject::NoNames(nodes.clone())),
            series(Family::Outage, 2, pause()),
        ];
        let chains = chains(&system, long.iter_mut(), Pace { fault_ns: 3 * SECOND, calm_ns: SECOND });
        assert_eq!(Vec::from_iter(chains.iter().map(|chain| chain.parts.len())), [2, 0, 0]);
        let faults = chains[0].plan(&system).faults;
        let times =
            Vec::from_iter(faults.iter().map(|fault| [fault.start_ns / SECOND, fault.end_ns / SECOND]));
        assert_eq!(times, [[5, 8], [9, 10], [12, 15], [16, 17]]);
        assert_eq!(chains[0].series, [0..2, 2..4]);
        assert_eq!(long.map(|strike| strike.rank), [0, 0, 5, 6]);
    }
}
