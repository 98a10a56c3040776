//! What all runs of a test add up to.

use super::cause::Cause;
use super::trial::{TestEnd, Trial};
use crate::store::StoredRun;
use sim::suite::{SeedKind, TESTS};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// A test that has failed on fewer seeds, and passed on none, may still be flaky. This many seeds in a row include each kind.
pub(super) const BROKEN_SEEDS: u64 = 12;
/// Fewer failures among the others, and none alone, may be chance.
const AMONG_RUNS: u64 = 3;

/// How often a test has failed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Rate {
    /// Its failures.
    pub failed: u64,
    /// Its runs.
    pub runs: u64,
}

/// The verdict of a test.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Status {
    /// It never ran.
    Skipped,
    /// It passed each run.
    Passed,
    /// It failed some runs, and passed others.
    Flaky,
    /// It failed each run, or each among the others, but these were too few to call it broken, or none was plain.
    Failed,
    /// It fails on every seed.
    Broken,
}

impl Status {
    /// Its word in results.
    pub fn word(self) -> &'static str {
        ["skipped", "passed", "flaky", "failed", "broken"][self as usize]
    }
}

/// A test with its results.
#[derive(Default)]
pub struct Test {
    /// By whether it ran alone, and by the kind of the seed.
    rates: BTreeMap<(bool, SeedKind), Rate>,
    /// The mildest run of each of those in which it failed.
    failures: BTreeMap<(bool, SeedKind), Arc<Trial>>,
    /// The seeds on which it failed.
    pub seeds: BTreeSet<u64>,
    /// The first line of each distinct failure, by its [shape](TestEnd::shape).
    pub messages: BTreeMap<String, String>,
    /// Whether it has failed [outside](TestEnd::is_outside) any test.
    pub(super) is_outside: bool,
    /// Why it was skipped.
    pub skip: String,
    /// The simulated time of its first run.
    pub length_ns: u64,
    /// Whether the suite's last fuzzing didn't have it.
    pub is_new: bool,
    /// Why it is flaky, if that was found out.
    pub cause: Option<Cause>,
    /// Its smallest failing run.
    pub stored: Option<StoredRun>,
}

impl Test {
    pub(super) fn add(&mut self, name: &str, end: &TestEnd, trial: &Arc<Trial>) {
        if !end.step.has_run() {
            return self.skip.clone_from(&end.detail);
        }
        if self.rates.is_empty() {
            self.length_ns = end.span_ns.end - end.span_ns.start;
        }
        let key = (trial.names(TESTS) == [name], trial.kind_for(name));
        let rate = self.rates.entry(key).or_default();
        rate.runs += 1;
        if end.step.is_failure() {
            rate.failed += 1;
            self.is_outside |= end.is_outside;
            self.seeds.insert(trial.plan.seed);
            // A long stall would hide a race that a later seed shows.
            let longest_ns = |trial: &Trial| trial.held.iter().map(|held| held.lasted_ns).max();
            let kept = self.failures.entry(key).or_insert_with(|| trial.clone());
            if longest_ns(trial) < longest_ns(kept) {
                *kept = trial.clone();
            }
            let line = || end.detail.lines().next().unwrap_or_default().to_owned();
            self.messages.entry(format!("{:?}", end.shape())).or_insert_with(line);
        }
    }

    /// What fails outside any test has passed all other `runs` of its suite.
    pub(super) fn credit(&mut self, runs: &BTreeMap<SeedKind, u64>) {
        for (kind, count) in runs.iter().filter(|_| self.is_outside) {
            let rate = self.rates.entry((false, *kind)).or_default();
            rate.runs = rate.runs.max(*count);
        }
    }

    /// That of the runs for which `counts` holds, which gets whether it ran alone and the kind of the seed.
    pub fn rate(&self, counts: impl Fn(bool, SeedKind) -> bool) -> Rate {
        let all = self.rates.iter().filter(|((is_alone, kind), _)| counts(*is_alone, *kind));
        all.fold(Rate::default(), |sum, (_, one)| Rate {
            failed: sum.failed + one.failed,
            runs: sum.runs + one.runs,
        })
    }

    /// Its verdict. One that always fails among the others is broken, even if it passes alone.
    pub fn status(&self) -> Status {
        let among = self.rate(|is_alone, _| !is_alone);
        let needs_others = among.failed == among.runs
            && among.runs >= AMONG_RUNS
            && self.rate(|is_alone, _| is_alone).failed == 0;
        let is_proved =
            self.seeds.len() as u64 >= BROKEN_SEEDS && self.failure_with(SeedKind::Plain).is_some();
        match self.rate(|_, _| true) {
            Rate { runs: 0, .. } => Status::Skipped,
            Rate { failed: 0, .. } => Status::Passed,
            Rate { failed, runs } if failed < runs && !needs_others => Status::Flaky,
            _ if is_proved => Status::Broken,
            _ => Status::Failed,
        }
    }

    /// Whether it has failed each run among the others, also a plain one. No delay is then to blame.
    pub fn always_fails(&self) -> bool {
        self.status() > Status::Flaky && self.failure_with(SeedKind::Plain).is_some()
    }

    /// Its mildest failing run of this `kind`, alone if it fails alone.
    pub fn failure_with(&self, kind: SeedKind) -> Option<&Arc<Trial>> {
        [true, false].into_iter().find_map(|is_alone| self.failures.get(&(is_alone, kind)))
    }

    /// The failing run to store: the one with only the stalls that its cause needs, if that is known.
    pub(super) fn smallest(&self) -> Option<&Arc<Trial>> {
        self.cause.as_ref().map(|cause| &cause.smallest).or_else(|| self.failure())
    }

    /// The failing run to show: one in which it ran alone, if there is any, and then the one whose cause is known, or the mildest.
    pub fn failure(&self) -> Option<&Arc<Trial>> {
        let is_explained = |trial| self.cause.as_ref().is_some_and(|cause| Arc::ptr_eq(&cause.seen, trial));
        let all = self.failures.iter();
        all.min_by_key(|&((is_alone, kind), trial)| (!is_alone, !is_explained(trial), *kind))
            .map(|(_, trial)| trial)
    }
}
