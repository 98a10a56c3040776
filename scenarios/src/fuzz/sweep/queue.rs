//! The order of a sweep's jobs: families take turns, and each begins with its lowest rank.

use super::strike::{Family, Strike};
use super::system::System;
use super::{Count, Find, StyleCount};
use crate::fuzz::journal::Entry;
use crate::fuzz::{RunResult, causes};
use crate::sandbox::Cut;
use crate::scope::Scope;
use crate::store::Broken;
use std::collections::{BTreeMap, BTreeSet, VecDeque};

pub(super) enum Job {
    Strike(Strike),
    /// Counts what follows this strike.
    Count(Strike),
}

impl Job {
    pub(super) fn strike(&self) -> &Strike {
        let (Self::Strike(strike) | Self::Count(strike)) = self;
        strike
    }
}

/// How long a family waits after a turn, which grows with the rank of its strike. Those that have found most known bugs of public servers wait least.
fn pause(family: Family, is_cluster: bool) -> u64 {
    match family {
        Family::Recovery if is_cluster => 2,
        Family::Clock if is_cluster => 4,
        Family::Clock | Family::Outage | Family::CrashSeries | Family::Dense => 2,
        Family::PowerLossSeries => 3,
        Family::Damage | Family::Disk | Family::Mix | Family::Partition | Family::Stall => 4,
        // Series try most points much sooner.
        Family::Crash | Family::PowerLoss | Family::LatePowerLoss | Family::FirstStart | Family::Recovery => {
            6
        }
        Family::Pair => 10,
    }
}

/// By how many ranks a strike is put off if it would most likely show a known bug again.
const SPENT_RANKS: u32 = 6;

/// The most finds for the details of one check, which may be random words.
const DETAILS_MAX: usize = 8;

/// Whether a client's check fails with other words than before. One check often notices several bugs.
fn is_new_detail(details: &mut BTreeMap<String, BTreeSet<String>>, broken: &Broken) -> bool {
    if broken.invariant != invariants::checks::LAW.name {
        return false;
    }
    let words = broken.message.split("; ").take(1).flat_map(str::split_whitespace);
    let plain = words.filter(|word| !word.contains(|sign: char| sign.is_ascii_digit())).collect();
    let known = details.entry(broken.fingerprint.clone()).or_default();
    known.len() < DETAILS_MAX && known.insert(plain)
}

/// How the runs with a kind of fault have ended.
#[derive(Default)]
struct Record {
    held: u32,
    failed: u32,
}

impl Record {
    /// Whether it fails whatever the moment, as a power loss does if a server never syncs.
    fn is_spent(&self) -> bool {
        self.failed >= 2 && self.failed > 2 * self.held
    }
}

#[derive(Default)]
pub(super) struct Queue {
    is_cluster: bool,
    pub(super) scope: Scope,
    /// By [`Strike::means`].
    records: BTreeMap<(&'static str, bool), Record>,
    /// The strikes that come before the families take turns.
    opening: VecDeque<Strike>,
    lanes: BTreeMap<Family, Lane>,
    /// The turn of the last job.
    now: u64,
    added: u64,
    /// By the fingerprint of a check, the words with which it has failed.
    details: BTreeMap<String, BTreeSet<String>>,
    pub(super) counts: BTreeMap<Family, Count>,
    pub(super) styles: BTreeMap<String, StyleCount>,
    pub(super) finds: Vec<Find>,
}

/// The jobs of a family.
#[derive(Default)]
struct Lane {
    /// By rank and arrival.
    jobs: BTreeMap<(u32, u64), Job>,
    /// When its next turn is.
    turn: u64,
    /// The fingerprints of its failures, and the laws that it left undecided.
    known: BTreeSet<String>,
}

impl Queue {
    pub(super) fn new(is_cluster: bool) -> Self {
        Self { is_cluster, ..Self::default() }
    }

    /// Makes it drop the strikes that are outside `scope`.
    pub(super) fn within(self, scope: &Scope) -> Self {
        Self { scope: scope.clone(), ..self }
    }

    pub(super) fn add(&mut self, job: Job) {
        if !job.strike().is_within(&self.scope) {
            return;
        }
        let (family, rank) = match &job {
            Job::Strike(strike) => {
                self.counts.entry(strike.family).or_default().planned += u64::from(!strike.is_prolonged());
                (strike.family, strike.rank)
            }
            Job::Count(strike) if strike.family == Family::FirstStart => (strike.family, strike.rank),
            Job::Count(strike) if strike.down.is_empty() && strike.family != Family::Partition => {
                (Family::Pair, strike.rank)
            }
            Job::Count(strike) => (Family::Recovery, strike.rank),
        };
        let lane = self.lanes.entry(family).or_default();
        if lane.jobs.is_empty() {
            lane.turn = lane.turn.max(self.now + pause(family, self.is_cluster) / 2);
        }
        self.added += 1;
        lane.jobs.insert((rank, self.added), job);
    }

    /// Adds a strike that comes before all jobs of [`Queue::add`].
    pub(super) fn open_with(&mut self, strike: Strike) {
        if !strike.is_within(&self.scope) {
            return;
        }
        self.counts.entry(strike.family).or_default().planned += 1;
        self.opening.push_back(strike);
    }

    /// The [work](Strike::work) of its jobs.
    pub(super) fn work(&self, system: &System) -> u64 {
        let jobs = self.lanes.values().flat_map(|lane| lane.jobs.values()).map(Job::strike);
        jobs.chain(&self.opening).map(|strike| strike.work(system)).sum()
    }

    /// Adds those jobs of `all` that `is_own` chooses, which sees them in their order.
    pub(super) fn add_part(&mut self, mut all: Self, mut is_own: impl FnMut(&Job) -> bool) {
        let opening = all.opening.len();
        for (index, job) in std::iter::from_fn(|| all.next()).enumerate().filter(|(_, job)| is_own(job)) {
            match job {
                Job::Strike(strike) if index < opening => self.open_with(strike),
                job => self.add(job),
            }
        }
    }

    pub(super) fn next(&mut self) -> Option<Job> {
        if let Some(strike) = self.opening.pop_front() {
            return Some(Job::Strike(strike));
        }
        loop {
            let waiting = self.lanes.iter_mut().rev().filter(|(_, lane)| !lane.jobs.is_empty());
            let (family, lane) = waiting.min_by_key(|(_, lane)| lane.turn)?;
            self.now = lane.turn;
            let ((rank, number), job) = lane.jobs.pop_first()?;
            let is_spent = |means| self.records.get(&means).is_some_and(Record::is_spent);
            if matches!(&job, Job::Strike(strike) if strike.rank == rank && strike.means().into_iter().any(is_spent))
            {
                lane.jobs.insert((rank + SPENT_RANKS, number), job);
                // Otherwise a family that has nothing else would keep its turn.
                lane.turn += 1;
                continue;
            }
            lane.turn += pause(*family, self.is_cluster) * (2 + u64::from(rank));
            return Some(job);
        }
    }

    /// Counts the run of `strike` under the `family` of the faults that it needs. The fingerprints that show `alone` are no finds.
    pub(super) fn struck(
        &mut self,
        strike: &Strike,
        family: Family,
        entry: &Entry,
        alone: &BTreeSet<String>,
    ) {
        let has_failed = entry.result.has_failed();
        // The first run of a prolonged strike is counted already.
        let new = u64::from(!strike.is_prolonged());
        if let Some((style, _)) = strike.recipe {
            let count = self.styles.entry(style.to_owned()).or_default();
            (count.runs, count.failed) = (count.runs + new, count.failed + u64::from(has_failed));
        }
        if family != strike.family {
            let [from, to] = [strike.family, family].map(|family| *self.counts.entry(family).or_default());
            let moved = 1 - new;
            self.counts.insert(
                strike.family,
                Count { planned: from.planned - 1, struck: from.struck - moved, ..from },
            );
            self.counts.insert(family, Count { planned: to.planned + 1, struck: to.struck + moved, ..to });
        }
        let (count, lane) = (self.counts.entry(family).or_default(), self.lanes.entry(family).or_default());
        let Some(struck) = &entry.run.strike else { return };
        if entry.result.is_error() {
            count.errors += new;
            count.capped += new * u64::from(matches!(entry.result, RunResult::CutOff(Cut::Cpu { .. })));
            return;
        }
        if struck.missed && !has_failed {
            count.missed += new;
            return;
        }
        (count.struck, count.failed) = (count.struck + new, count.failed + u64::from(has_failed));
        // A chain or a dense run has too many kinds to blame one.
        for means in strike.means().into_iter().filter(|_| strike.parts.is_empty() && family != Family::Dense)
        {
            let record = self.records.entry(means).or_default();
            *(if has_failed { &mut record.failed } else { &mut record.held }) += 1;
        }
        let RunResult::Ended(summary) = &entry.result else { return };
        let mut new = causes::unexpected(summary);
        if family == Family::Dense {
            new = causes::in_order(summary, alone).into_iter().take(1).collect();
        }
        new.retain(|one| !alone.contains(&one.fingerprint));
        let mut reworded = new.clone();
        reworded.retain(|one| is_new_detail(&mut self.details, one));
        new.retain(|one| lane.known.insert(one.fingerprint.clone()));
        new.truncate(1);
        reworded.retain(|one| new.iter().all(|first| first.fingerprint != one.fingerprint));
        let find = |Broken { invariant, message, .. }| Find {
            family,
            law: invariant,
            message,
            strike: struck.clone(),
        };
        self.finds.extend(new.into_iter().chain(reworded).map(find));
        let law = invariants::recovers::LAW.name.to_owned();
        if !has_failed && strike.hangs(&entry.result) && lane.known.insert(law.clone()) {
            let message = "not judged, also with a longer load, but not without these faults".to_owned();
            self.finds.push(Find { family, law, message, strike: struck.clone() });
        }
    }
}
