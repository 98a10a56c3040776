//! The order of a sweep's jobs: families take turns, and each begins with its lowest rank.

use super::strike::{Family, Strike};
use super::{Count, fingerprints};
use crate::fuzz::journal::Entry;
use std::collections::{BTreeMap, BTreeSet};

pub(super) enum Job {
    Strike(Strike),
    /// Counts what follows this strike.
    Count(Strike),
}

/// How long a family waits after each turn. Those that have found most known bugs of public servers wait least.
fn pause(family: Family) -> u64 {
    match family {
        Family::Crash | Family::PowerLoss | Family::Clock => 2,
        Family::Outage | Family::Recovery => 3,
        Family::LatePowerLoss | Family::Damage => 4,
        Family::FirstStart | Family::Pair => 6,
    }
}

#[derive(Default)]
pub(super) struct Queue {
    lanes: BTreeMap<Family, Lane>,
    /// The turn of the last job.
    now: u64,
    added: u64,
    pub(super) counts: BTreeMap<Family, Count>,
}

/// The jobs of a family.
#[derive(Default)]
struct Lane {
    /// By rank and arrival.
    jobs: BTreeMap<(u32, u64), Job>,
    /// When its next turn is.
    turn: u64,
}

impl Queue {
    pub(super) fn add(&mut self, job: Job) {
        let (family, rank) = match &job {
            Job::Strike(strike) => {
                self.counts.entry(strike.family).or_default().planned += 1;
                (strike.family, strike.rank)
            }
            Job::Count(strike) if strike.down.is_empty() => (Family::Pair, strike.rank),
            Job::Count(strike) => (Family::Recovery, strike.rank),
        };
        let lane = self.lanes.entry(family).or_default();
        if lane.jobs.is_empty() {
            lane.turn = lane.turn.max(self.now + pause(family) / 2);
        }
        self.added += 1;
        lane.jobs.insert((rank, self.added), job);
    }

    pub(super) fn next(&mut self) -> Option<Job> {
        let waiting = self.lanes.iter_mut().filter(|(_, lane)| !lane.jobs.is_empty());
        let (family, lane) = waiting.min_by_key(|(_, lane)| lane.turn)?;
        self.now = lane.turn;
        lane.turn += pause(*family);
        lane.jobs.pop_first().map(|(_, job)| job)
    }

    /// Counts a run. A family whose runs fail in `known` ways loses turns, so that one bug doesn't take all the time.
    pub(super) fn struck(&mut self, family: Family, entry: &Entry, known: &mut BTreeSet<String>) {
        let count = self.counts.entry(family).or_default();
        if entry.result.has_failed() {
            (count.struck, count.failed) = (count.struck + 1, count.failed + 1);
            let before = known.len();
            known.extend(fingerprints(&entry.result).into_iter().map(str::to_owned));
            if known.len() == before {
                self.lanes.entry(family).or_default().turn += 2 * pause(family);
            }
        } else if entry.run.strike.as_ref().is_some_and(|strike| strike.missed) {
            count.missed += 1;
        } else {
            count.struck += 1;
        }
    }
}
