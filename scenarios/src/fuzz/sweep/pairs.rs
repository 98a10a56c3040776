//! What follows a strike: second ones while a node recovers and at other points, or a longer run that shows whether it recovers.

use super::census::{self, Census};
use super::first_start;
use super::points::{self, Harm, Point};
use super::queue::Job;
use super::series;
use super::shards::{COUNTS_MAX, Dealer};
use super::strike::{Family, Strike};
use super::system::System;
use super::times::SECOND;
use crate::fuzz::RunResult;
use crate::fuzz::journal::Entry;
use sim::coverage::{Moment, Step};
use sim::history::NodeIndex;
use std::collections::{BTreeMap, BTreeSet};

/// A second strike comes within this time after the first is over.
pub(super) const SOON_NS: u64 = 10 * SECOND;
/// A node that doesn't answer anybody counts as recovering for this time.
const RECOVERY_NS: u64 = 3 * SECOND;
/// Pairs are many, so only points up to this rank are second ones, unless their node recovers.
const PAIR_RANK_MAX: u32 = 1;

/// What makes second strikes equal: the role, whether it recovers, and the point.
type Key = (String, bool, u64);

/// Second strikes. Those with a key are tried once for each kind of first strike.
pub(super) type Seconds = Vec<(Option<Key>, Vec<Strike>)>;

pub(super) struct Pairs {
    dealer: Dealer,
    /// Whether the run without strikes shows that the system works.
    is_decidable: bool,
    /// The kinds of points of the run without strikes.
    usual: BTreeSet<u64>,
    /// The marks that any run has reached.
    marks: BTreeSet<String>,
    /// By kind and role of a strike, how often calls were counted after one.
    counts: BTreeMap<(&'static str, String), u32>,
    /// The same with the keys of second points.
    tried: BTreeSet<(&'static str, Key)>,
}

impl Pairs {
    pub(super) fn new(census: &Census, points: &[Point<'_>], dealer: Dealer) -> Self {
        Self {
            dealer,
            usual: points.iter().map(|point| point.kind).collect(),
            is_decidable: !census.is_undecided,
            marks: census.marks.clone(),
            counts: BTreeMap::new(),
            tried: BTreeSet::new(),
        }
    }

    /// The next job if the system has survived `strike`: its longer run, or a count if it may do something new afterwards.
    pub(super) fn after(&mut self, system: &System, strike: Strike, entry: &Entry) -> Option<Job> {
        let RunResult::Ended(summary) = &entry.result else { return None };
        if entry.result.has_failed() || entry.run.strike.as_ref().is_some_and(|struck| struck.missed) {
            return None;
        }
        if self.is_decidable && census::is_undecided(summary) {
            return strike.prolonged(system).map(Job::Strike);
        }
        // Its plan would be lost in a journal.
        if strike.has_own_plan(system) {
            return None;
        }
        let known = self.marks.len();
        self.marks.extend(summary.marks.keys().cloned());
        let rank = if self.marks.len() > known {
            0
        } else if strike.has_seconds() && self.dealer.owns(strike.kind()) {
            let count = self.counts.entry((strike.kind(), strike.role.clone())).or_default();
            *count += 1;
            (*count <= COUNTS_MAX).then(|| *count - 1)?
        } else {
            return None;
        };
        Some(Job::Count(strike.then(strike.family, rank, &strike.role)))
    }

    /// Strikes at the files that a cluster changes in the election after the cut `first`, and in the catch-up after its end.
    /// Calls that it never makes without faults come first.
    fn in_failover(&self, system: &System, first: &Strike, census: &Census) -> Vec<Strike> {
        let (from_ns, mut strikes) = (first.at_ns + 1, Vec::new());
        for is_healed in [true, false] {
            let mut points = points::merge(system, &census.moments, from_ns, &|moment| {
                (moment.at_ns >= first.over_ns) == is_healed
            });
            points.retain(|point| point.has_file() && point.is_of_new_kind);
            for point in
                points.iter().filter(|point| matches!(point.harm, Harm::Crash | Harm::PowerLossOfOne))
            {
                let is_usual = self.usual.contains(&point.kind);
                if is_healed || !is_usual {
                    let second =
                        first.then(Family::Recovery, point.rank + u32::from(is_usual), &point.role.name);
                    strikes.push(point.add_to(second, from_ns, system));
                }
            }
        }
        strikes
    }

    /// Those of the `seconds` after `first` that are new.
    pub(super) fn untried(&mut self, first: &Strike, seconds: Seconds) -> Vec<Strike> {
        let new = seconds
            .into_iter()
            .filter(|(key, _)| key.clone().is_none_or(|key| self.tried.insert((first.kind(), key))));
        new.flat_map(|(_, strikes)| strikes).collect()
    }

    /// The strikes that follow `first`, whose run counted `census`.
    pub(super) fn seconds(&self, system: &System, first: &Strike, census: &Census) -> Seconds {
        if first.family == Family::FirstStart {
            return vec![(None, first_start::all(system, census))];
        }
        if census.has_failed && first.family != Family::Partition {
            return Vec::new();
        }
        if system.is_cluster && first.family == Family::Partition {
            return vec![(None, self.in_failover(system, first, census))];
        }
        let answers = census.moments.iter().rev().filter(|moment| {
            moment.at_ns >= first.over_ns && matches!(moment.step, Step::Call { name: "answer", .. })
        });
        let answers_ns: BTreeMap<NodeIndex, u64> =
            answers.map(|moment| (moment.node, moment.at_ns)).collect();
        let is_recovering = |moment: &Moment| {
            let until_ns = answers_ns.get(&moment.node).copied().unwrap_or(first.over_ns + RECOVERY_NS);
            let is_down = |node: &sim::plan::NodePlan| first.down.contains(&node.name);
            moment.at_ns < until_ns && system.plan.nodes.get(moment.node.0 as usize).is_some_and(is_down)
        };
        let is_soon = |moment: &Moment| moment.at_ns < first.over_ns + SOON_NS && !is_recovering(moment);
        let (from_ns, mut seconds) = (first.at_ns + 1, Vec::new());
        for (family, wanted) in
            [(Family::Recovery, &is_recovering as &dyn Fn(&Moment) -> bool), (Family::Pair, &is_soon)]
        {
            let is_likely = |point: &Point<'_>| {
                family == Family::Recovery
                    || point.rank <= PAIR_RANK_MAX && point.harm != Harm::LatePowerLoss
                    || point.harm == Harm::Cut
            };
            let mut points = points::merge(system, &census.moments, from_ns, wanted);
            points
                .retain(|point| is_likely(point) && !matches!(point.harm, Harm::FullDisk | Harm::FailedSync));
            let is_recovery = family == Family::Recovery;
            if is_recovery {
                let series = series::of_start(system, &first.then(family, 0, &first.role), &points, from_ns);
                seconds.push((Some((first.role.clone(), true, 0)), series));
            }
            for mut point in points {
                // What other roles do after a fault seldom depends on it, unless that is rare enough for a mark.
                let is_related = first.role.is_empty()
                    || first.role == point.role.name
                    || matches!(point.moment.step, Step::Mark(_));
                let role = if is_related { first.role.clone() } else { String::new() };
                let second = first.then(family, point.rank + u32::from(!is_related), &point.role.name);
                let mut strikes = vec![point.add_to(second.clone(), from_ns, system)];
                // A replica that copies from the others may take a part for all.
                if is_recovery && point.harm == Harm::Crash && point.has_file() && point.role.nodes.len() > 1
                {
                    point.harm = Harm::Cut;
                    strikes.push(point.add_to(second, from_ns, system));
                }
                seconds.push((Some((role, is_recovery, point.key)), strikes));
            }
        }
        seconds
    }
}
