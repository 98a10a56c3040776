//! What a sweep tells while it runs, and in the end.

use super::avoid::Avoided;
use super::strike::Family;
use super::system::System;
use crate::fuzz::{Run, Struck};
use crate::store::Broken;
use serde::{Deserialize, Serialize};
use sim::plan::Plan;
use std::collections::BTreeMap;
use std::time::Duration;

/// What the sweep of one scenario and seed covered.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub struct Swept {
    /// The scenario, variant and seed.
    pub run: Run,
    /// How far it got.
    pub state: State,
    /// The time of the warm start; 0 without one.
    pub warm_ns: u64,
    /// Number of calls and marks in the run without strikes.
    pub moments: u64,
    /// Until when they were counted, if there were too many. Later ones aren't struck.
    pub counted_until_ns: Option<u64>,
    /// Whether the run without strikes leaves `recovers` undecided.
    pub is_undecided: bool,
    /// The roles that it struck.
    pub roles: Vec<String>,
    /// The strikes of each family that has any.
    pub strikes: BTreeMap<Family, Count>,
    /// The dense runs of each style that has any.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub styles: BTreeMap<String, StyleCount>,
    /// The first strike of each family for each way to fail. Different bugs may break a law in the same way.
    pub finds: Vec<Find>,
    /// Number of runs that an earlier command has made.
    pub continued: u64,
    /// What has changed since that command, so that its runs no longer count.
    pub changed: Option<String>,
    /// Whether the store has had this sweep to its end, with the same programs.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_repeated: bool,
    /// Number of strikes that earlier versions have survived, and that therefore come last.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub postponed: u64,
    /// What its dense runs have left out after their failures.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub avoided: Vec<Avoided>,
}

/// What a sweep tells while it runs.
#[non_exhaustive]
pub enum Notice<'a> {
    /// The run has failed, with this violation first. Explaining and storing it follow.
    Failed(&'a Broken),
    /// Dense runs leave something out from now on.
    Avoids(&'a Avoided),
    /// Each run boots anew, since the system can't be branched for this reason.
    Unbranched(&'a str),
    /// The strikes that are known will take about this long.
    Left(Duration),
    /// The store has had this sweep to its end, so it makes the same runs again.
    Repeats,
    /// All known strikes are tried, and dense runs take the rest of the time.
    Fills,
}

/// A strike whose run failed, or didn't show that the system recovers even with a longer load.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Find {
    /// Its family.
    pub family: Family,
    /// The law that didn't hold.
    pub law: String,
    /// How.
    pub message: String,
    /// Its faults and its plan.
    pub strike: Struck,
}

/// How far a sweep got.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum State {
    /// It was stopped before the calls were counted.
    NotCounted,
    /// The scenario fails without a strike, so none was tried.
    FailsAlone,
    /// It was stopped with strikes left, and perhaps with some that it doesn't know yet.
    Stopped,
    /// It tried all strikes at the moments that it had counted.
    Complete,
    /// A run without a strike reached a limit, so none was tried.
    Error,
}

/// Numbers of strikes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Count {
    /// All that are known.
    pub planned: u64,
    /// Those that happened, or failed their run anyway.
    pub struck: u64,
    /// Those of `struck` whose run failed.
    pub failed: u64,
    /// Those whose run never came to their moment, or had nothing to hit.
    pub missed: u64,
    /// Those whose run reached a limit.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub errors: u64,
    /// Those of `errors` whose limit was CPU time.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub capped: u64,
}

/// Numbers of the dense runs of a style.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct StyleCount {
    /// All that were made.
    pub runs: u64,
    /// Those that failed.
    pub failed: u64,
}

fn is_zero(count: &u64) -> bool {
    *count == 0
}

impl Swept {
    pub(super) fn new(plan: &Plan) -> Self {
        Self {
            run: Run::of(&plan.scenario, plan),
            state: State::NotCounted,
            warm_ns: 0,
            moments: 0,
            counted_until_ns: None,
            is_undecided: false,
            roles: Vec::new(),
            strikes: BTreeMap::new(),
            styles: BTreeMap::new(),
            finds: Vec::new(),
            continued: 0,
            changed: None,
            is_repeated: false,
            postponed: 0,
            avoided: Vec::new(),
        }
    }

    pub(super) fn describe(&mut self, system: &System) {
        self.warm_ns = system.plan.disk.warm_ns;
        self.roles = system.roles.iter().map(|role| role.name.clone()).collect();
    }

    pub(super) fn is_cut(&self) -> bool {
        matches!(self.state, State::NotCounted | State::Stopped)
    }

    /// Number of dense runs that were given up at their cap, if most others came to their end. They are untested, like strikes that
    /// no time was left for, and no error of the sweep.
    pub fn capped(&self) -> u64 {
        let dense = self.strikes.get(&Family::Dense).filter(|count| count.errors < count.struck);
        dense.map_or(0, |count| count.capped)
    }

    /// Number of strikes with a run.
    pub(super) fn tried(&self) -> u64 {
        self.strikes.values().map(|count| count.struck + count.missed + count.errors).sum()
    }

    /// Number of known strikes without a run.
    pub fn untried(&self) -> u64 {
        self.strikes.values().map(|count| count.planned).sum::<u64>() - self.tried()
    }
}
