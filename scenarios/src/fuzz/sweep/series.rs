//! Series: runs with strikes at many points, which try most kinds of points long before each has had a run of its own.
//!
//! The first strike changes the run, so later ones hit the same call of a similar piece of work, or nothing.

use super::points::{Harm, Point};
use super::strike::{Family, Strike};
use super::system::{System, on};
use super::times::{MILLISECOND, SECOND};
use sim::fault::Inject;

/// How long a node is down at each strike.
const DOWN_NS: u64 = 500 * MILLISECOND;
/// The most strikes of a series.
const STRIKES_MAX: usize = 10;
/// A series may last this long even if the load is shorter, since starting a run costs more than going on.
const SPAN_NS: u64 = 12 * SECOND;
/// The same for a cluster, which needs longer between two strikes.
const CLUSTER_SPAN_NS: u64 = 45 * SECOND;
/// Points of a higher rank differ only in neighbours that a series can't aim at.
const RANK_MAX: u32 = 3;

/// Series of crashes, of power losses and of full disks, with the likeliest `points` in the first ones.
pub(super) fn spread(system: &System, points: &[Point<'_>]) -> Vec<Strike> {
    let gap_ns = DOWN_NS + system.recovery_ns();
    let load_ns = system.plan.duration_ns.saturating_sub(system.plan.disk.warm_ns).max(1);
    let span_ns = if system.is_cluster { CLUSTER_SPAN_NS } else { SPAN_NS };
    let laps = span_ns.div_ceil(load_ns).min(STRIKES_MAX as u64);
    let mut points: Vec<&Point<'_>> = points.iter().filter(|point| point.rank <= RANK_MAX).collect();
    points.sort_by_key(|point| point.rank);
    let mut all: Vec<(Family, Vec<(u64, &Point<'_>)>)> = Vec::new();
    for point in points {
        let family = match point.harm {
            Harm::Crash => Family::CrashSeries,
            Harm::PowerLoss | Harm::PowerLossOfOne | Harm::PowerLossInSync => Family::PowerLossSeries,
            Harm::FullDisk => Family::Disk,
            _ => continue,
        };
        let free_ns = |series: &[(u64, &Point<'_>)]| {
            (0..laps).map(|lap| point.work_ns + lap * load_ns).find(|at_ns| {
                let mut own = series.iter().filter(|(_, other)| other.role.name == point.role.name);
                own.all(|(other_ns, _)| at_ns.abs_diff(*other_ns) >= gap_ns)
            })
        };
        // What replicas lose together would hide what one loses.
        let is_of_one = |point: &Point<'_>| point.harm == Harm::PowerLossOfOne;
        let mut open = all.iter_mut().filter(|(of, series)| {
            *of == family && series.len() < STRIKES_MAX && is_of_one(series[0].1) == is_of_one(point)
        });
        match open.find_map(|(_, series)| Some((free_ns(series)?, series))) {
            Some((at_ns, series)) => series.push((at_ns, point)),
            None => all.push((family, vec![(point.work_ns, point)])),
        }
    }
    let strike = |(family, mut series): (Family, Vec<(u64, &Point<'_>)>)| {
        let first = Strike::new(family, series[0].1.rank, "");
        series.sort_by_key(|(at_ns, _)| *at_ns);
        let mut hit = system.nodes();
        hit.retain(|node| series.iter().any(|(_, point)| point.role.nodes.contains(node)));
        let mut strike = series.into_iter().fold(first, |strike, (at_ns, point)| {
            point.add_within(strike, [at_ns, at_ns + gap_ns + DOWN_NS], point.nth_of_work, DOWN_NS, system)
        });
        if family != Family::Disk {
            return strike;
        }
        // Before its single points. A program may need a restart after a failed write.
        strike.rank = strike.rank.saturating_sub(1);
        let over_ns = strike.over_ns;
        strike.at(over_ns, DOWN_NS, Inject::Crash(on(&hit)))
    };
    all.into_iter().filter(|(_, series)| series.len() > 1).map(strike).collect()
}

/// Series that crash a starting node at the first call of each kind after `from_ns`. Each start gets further than the last.
pub(super) fn of_start(system: &System, first: &Strike, points: &[Point<'_>], from_ns: u64) -> Vec<Strike> {
    let is_wanted =
        |point: &&Point<'_>| point.harm == Harm::Crash && point.is_of_new_kind && point.has_file();
    let mut points: Vec<&Point<'_>> = points.iter().filter(is_wanted).collect();
    points.sort_by_key(|point| (&point.role.name, point.moment.at_ns));
    let strike = |series: &[&Point<'_>]| {
        let start_ns = series.iter().map(|point| point.moment.at_ns - from_ns).max().unwrap_or(0);
        let until_ns = from_ns + (start_ns + DOWN_NS) * series.len() as u64 + DOWN_NS;
        series.iter().fold(first.clone(), |strike, point| {
            point.add_within(strike, [from_ns, until_ns], 1, DOWN_NS, system)
        })
    };
    let of_roles = points.chunk_by(|one, next| one.role.name == next.role.name);
    of_roles
        .flat_map(|points| points.chunks(STRIKES_MAX))
        .filter(|series| series.len() > 1)
        .map(strike)
        .collect()
}
