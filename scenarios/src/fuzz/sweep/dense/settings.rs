//! The settings that a dense run draws: its workload, and how its servers are set up.
//!
//! A cluster boots once for each set of its servers' settings, with a new seed, and ever more runs share one. Every second set gets nearly all
//! small limits, since some code needs several together. One in four keeps the usual ones, since a snapshot can also heal a damaged
//! replica. In turn, sets have a file system that keeps only what POSIX promises, a topic with one replica, or threads that stall.

use super::style::{OPENERS, OPERATIONS, OPTIONS, Style};
use crate::draws::{self, Drawn, Open};
use crate::fuzz::sweep::system::System;
use sim::description::Workload;
use sim::plan::Plan;
use sim::rng::Stream;
use sim::stack::{FILE_SYSTEM, Stack, program_roles};

/// The number of runs that have the plain settings of servers, and so share the first boot.
pub(in crate::fuzz::sweep) const PLAIN: u64 = OPENERS.len() as u64;
/// The least and the most runs that share the next settings. A boot costs about as much as three of a run's restarts.
const SHARING: (u64, u64) = (4, 32);
/// One in this many sets has each [variation](variations), and stalls.
const VARIED: u64 = 5;
const STALLED: u64 = 7;
const HURRY: &str = "workload.hurry";
/// The end of the setting with a role's small limits.
const LIMITS: &str = ".limits";

/// What the settings of a run are drawn from.
pub(super) struct Draw<'a> {
    pub(super) system: &'a System,
    pub(super) stack: &'a dyn Stack,
    pub(super) open: &'a Open,
    /// The number of the run among those of all shards.
    pub(super) number: u64,
    /// The number of its set among those of this shard, and of all; `None` for the plain settings.
    pub(super) set: Option<(u64, u64)>,
}

impl Draw<'_> {
    /// Whether runs that share a boot may differ in the setting `name`.
    fn is_late(&self, name: &str) -> bool {
        let plan = &self.system.plan;
        plan.boot().is_none() || name == "load" || crate::boot::is_late(plan, name)
    }

    fn stream(&self, name: &str) -> Stream {
        let owner = match self.set.filter(|_| !self.is_late(name)) {
            Some((_, set)) => format!("servers/{set}"),
            None => format!("dense/{}", self.number),
        };
        Stream::named(self.system.plan.seed, &format!("sweep/{owner}/{name}"))
    }

    /// Whether its servers' threads may stall. That needs probes from their start on, and more than doubles the cost of a
    /// harness's run, whose drivers set its load.
    pub(super) fn has_stalls(&self) -> bool {
        self.set.is_some() && !self.system.is_harness() && self.is_turn_of("stalls", STALLED)
    }

    /// Whether it is the one in `period` runs or sets that has `name`. A short sweep has few sets, so chance would give that to
    /// none or to most.
    fn is_turn_of(&self, name: &str, period: u64) -> bool {
        let number = self.set.filter(|_| !self.is_late(name)).map_or(self.number, |(_, set)| set);
        // Each stretch draws its place anew, or it could always meet the same style or variation.
        let stretch = format!("sweep/turn/{name}/{}", number / period);
        number % period == Stream::named(self.system.plan.seed, &stretch).below(0..period)
    }

    /// The plan without its faults, and without what `is_avoided`.
    pub(super) fn plan(&self, style: &Style, is_avoided: &dyn Fn(&Drawn) -> bool) -> Plan {
        let (system, mut plan, mut open) = (self.system, self.system.plan.clone(), self.open.clone());
        (open.wide, open.small) = (Vec::from_iter(style.wide.map(str::to_owned)), style.small);
        let limited = self.set.map(|(set, _)| set % 4).filter(|place| *place != 1);
        open.choices.retain(|choice| limited.is_some() || self.is_late(draws::name(choice)));
        if limited.is_some_and(|place| place % 2 == 0) {
            let limits = open.choices.iter().map(draws::name).filter(|name| name.ends_with(LIMITS));
            open.wide.extend(limits.map(str::to_owned));
        }
        // The first power loss tests the user's own setup, which an option such as `flush` would cure.
        // An adapter makes all its operations unless some are drawn.
        let narrows = if *system.description.workload == Workload::ADAPTER { OPERATIONS } else { OPTIONS };
        open.choices.retain(|choice| self.number != 0 || draws::name(choice) != narrows);
        open.draw(&mut plan, self.stack, &|name| self.stream(name), is_avoided);
        for variation in variations(system).into_iter().filter(|_| self.set.is_some() && open.has_load) {
            let Some(drawn) = variation.drawn() else { continue };
            if self.is_turn_of(&drawn.setting, VARIED) && !is_avoided(&drawn) {
                variation.apply(&mut plan, self.stack);
            }
        }
        // With one seed, the first power loss of each run would keep or lose the same.
        if self.set.is_some() && open.has_load {
            plan.seed = self.stream("simulation").next_u64() >> 32;
        }
        // The first runs keep the boot of the runs that count calls.
        if self.set.is_some() && plan.boot().is_some() {
            plan.settings.entry(HURRY.to_owned()).or_insert_with(|| "true".to_owned());
        }
        let has_drivers = system.description.roles.iter().any(|role| role.ends && !role.is_awaited);
        let seed =
            Stream::named(system.plan.seed, &format!("sweep/dense/{}/seed", self.number)).next_u64() >> 32;
        for (name, is_used) in [(sim::boot::SEED, open.has_load), (sim::boot::ENTROPY, has_drivers)] {
            if is_used && self.is_late(name) {
                plan.settings.entry(name.to_owned()).or_insert(seed.to_string());
            }
        }
        plan
    }
}

/// The names of settings that a sweep changes together, and the value that they get.
pub(super) struct Variation(Vec<String>, &'static str);

impl Variation {
    /// Its name for the sweep's guesses.
    pub(super) fn drawn(&self) -> Option<Drawn> {
        self.0.first().map(|setting| Drawn { setting: setting.clone(), word: None })
    }

    /// Gives `plan` its settings, up to the first that the system doesn't have.
    fn apply(&self, plan: &mut Plan, stack: &dyn Stack) {
        for name in &self.0 {
            let Some(setting) = stack.setting(name) else { return };
            if !draws::set(plan, stack, name, self.1.to_owned()) {
                return;
            }
            plan.usual.insert(name.clone(), setting.default.to_owned());
        }
    }
}

/// Those that the scenario leaves open. Peers repair what one replica loses, and most file systems keep more than they must.
pub(super) fn variations(system: &System) -> Vec<Variation> {
    let settings = &system.plan.settings;
    let programs = Vec::from_iter(program_roles(settings));
    let keepers =
        system.roles.iter().filter(|role| !role.files.is_empty() && programs.contains(&role.name.as_str()));
    let mut all =
        vec![Variation(keepers.map(|role| format!("{}.{FILE_SYSTEM}", role.name)).collect(), "posix")];
    if system.is_cluster {
        all.push(Variation(["workload.copies", "workload.in-sync"].map(str::to_owned).into(), "1"));
    }
    all.retain(|Variation(names, _)| {
        !system.is_harness() && names.iter().all(|name| !settings.contains_key(name))
    });
    all
}

/// The number of the servers' settings that the dense run after `made` others has; `None` for the plain ones.
pub(super) fn set_after(made: u64) -> Option<u64> {
    let mut left = made.checked_sub(PLAIN)?;
    (0..).find(|set| {
        let runs = (SHARING.0 << (set / 4).min(8)).min(SHARING.1);
        left.checked_sub(runs).map(|rest| left = rest).is_none()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ever_more_runs_share_the_settings_of_servers() {
        let sets = [0, 2, 3, 6, 7, 18, 19, 26, 27].map(set_after);
        assert_eq!(sets, [None, None, Some(0), Some(0), Some(1), Some(3), Some(4), Some(4), Some(5)]);
    }
}
