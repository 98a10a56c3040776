//! Strikes without a warm start: crashes before a node accepts its first connection, since clients needn't survive a failure
//! of their own first steps, and power losses afterwards.

use super::census::Census;
use super::points::{self, Harm};
use super::series;
use super::strike::{Family, Strike};
use super::system::System;
use super::times::{COMMITTED_NS, DOWN_NS};
use sim::coverage::{Moment, Step};
use sim::fault::{Inject, On};
use sim::history::NodeIndex;
use std::collections::BTreeMap;

/// `start` is of the first start.
pub(super) fn all(system: &System, start: &Census) -> Vec<Strike> {
    let (Some(served_ns), false) = (start.served_ns, start.moments.is_empty()) else { return Vec::new() };
    let mut strikes = Vec::new();
    for role in system.roles.iter().filter(|role| !role.files.is_empty()) {
        for (rank, after_ns) in [(0, role.commit_ns + COMMITTED_NS), (1, COMMITTED_NS)] {
            let inject = Inject::PowerLoss(On { nodes: role.nodes.clone() });
            strikes.push(Strike::new(Family::FirstStart, rank, &role.name).at(
                served_ns + after_ns,
                DOWN_NS,
                inject,
            ));
        }
    }
    let accepts =
        start.moments.iter().rev().filter(|moment| matches!(moment.step, Step::Call { name: "accept", .. }));
    let ready_ns: BTreeMap<NodeIndex, u64> = accepts.map(|moment| (moment.node, moment.at_ns)).collect();
    let is_early = |moment: &Moment| moment.at_ns < ready_ns.get(&moment.node).copied().unwrap_or(served_ns);
    let mut points = points::merge(system, &start.moments, 0, &is_early);
    points.retain(|point| matches!(point.harm, Harm::Crash | Harm::PowerLoss) && point.has_file());
    strikes.extend(series::of_start(system, &Strike::new(Family::FirstStart, 0, ""), &points, 0));
    strikes.extend(points.iter().map(|point| {
        point.add_to(Strike::new(Family::FirstStart, point.rank + 1, &point.role.name), 0, system)
    }));
    strikes
}
