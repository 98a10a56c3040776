//! Dense runs: each draws its workload, the settings of its servers, and many short [faults].
//!
//! A cluster boots once for each set of settings. If runs share their boots, one set in three keeps the plain settings, since a
//! snapshot can also heal a damaged replica. Some runs restart nothing, since a restart heals whatever is wrong in memory. In
//! others, most faults hit the same node. The first run draws no options, since one such as flushing every message could hide a
//! loss that the team's own setup has.
//!
//! Every second cluster that boots with small limits gets nearly all of them, since some code needs several together.

mod aimed;
mod faults;
mod rolls;
mod style;
mod walk;

use super::avoid::{Avoided, Avoider, Ingredient};
use super::census::Census;
use super::mixes::draw;
use super::strike::{DOWN_NS, Family, MILLISECOND, SECOND, Strike};
use super::system::{System, on};
use super::timed::REPLICAS_MIN;
use crate::draws::{self, Open};
use crate::fuzz::journal::Entry;
use crate::fuzz::{RunResult, Shard, causes};
use crate::partitions::Cluster;
use crate::{boot, describe, usual};
use faults::{Faults, Kind};
use sim::description::Workload;
use sim::fault::{Fault, Inject};
use sim::plan::Plan;
use sim::rng::Stream;
use sim::stack::{Choice, Stack};
use std::collections::BTreeSet;
use std::sync::Arc;
use style::{Style, Subject};

/// The number of dense runs before a cluster's calls are counted, and before the other strikes at a server with further operations.
pub(super) const OPENING: u64 = 22;
pub(super) const SINGLE_OPENING: u64 = 16;
/// The number of those that have the plain settings of servers, and so share the first boot.
pub(super) const PLAIN: u64 = 2;
/// The least and the most runs that share the next settings. A boot costs about as much as three of a run's restarts.
const SHARING: (u64, u64) = (4, 32);
/// The runs that end with a power loss of all nodes. The first has little else, so that its result comes soon.
const BLACKOUTS: [u64; 2] = [0, 4];
/// The time that a restart or an election is taken to need. A client of the scenario's may have less time, down to the first.
const BEAT_NS: (u64, u64) = (SECOND / 2, 3 * SECOND / 2);
/// The faults of a run take this many beats. Beside a client of the scenario's, they take its time up to the second limit.
const SPAN: (u64, u64) = (16, 60 * SECOND);
/// Time for a drawn workload to make its topics.
const SET_UP_NS: u64 = SECOND / 2;
/// The time that a failover is taken to need, if it couldn't be timed.
const FAILOVER_NS: u64 = 5 * SECOND;
/// The setting with the operations of built-in clients, each of which reaches a mark of its name.
const OPERATIONS: &str = "workload.operations";
const OPTIONS: &str = "workload.options";
/// The end of the setting with a role's small limits.
const LIMITS: &str = ".limits";

/// Draws the dense runs of a sweep.
pub(super) struct Dense<'a> {
    stack: &'a dyn Stack,
    open: Open,
    clusters: Vec<Cluster>,
    /// The fact that shows an answer, and its mean distance, if the run without faults had enough of them.
    answers: Option<(&'static str, u64)>,
    shard: Shard,
    /// How long the clusters need to serve again without their leaders, once that is timed.
    pub(super) failover_ns: Option<u64>,
    /// The number of runs so far.
    pub(super) made: u64,
    pub(super) avoider: Avoider,
}

/// The unit of a run's times, the time that it allows for a failover, and the time of all its faults.
struct Pace {
    beat_ns: u64,
    failover_ns: u64,
    span_ns: u64,
}

impl<'a> Dense<'a> {
    pub(super) fn new(
        stack: &'a dyn Stack,
        mut open: Open,
        clusters: Vec<Cluster>,
        census: &Census,
        shard: Shard,
    ) -> Self {
        // Clients that make operations without being told, as those of an adapter do, have shown all that they can make.
        for choice in &mut open.choices {
            if let Choice::SomeOf { setting, words } = choice
                && setting == OPERATIONS
                && words.iter().any(|word| census.marks.contains(word))
            {
                words.retain(|word| census.marks.contains(word));
            }
        }
        Self {
            stack,
            open,
            clusters,
            answers: census.answers,
            shard,
            failover_ns: None,
            made: 0,
            avoider: Avoider::default(),
        }
    }

    /// Whether its runs differ in more than their faults.
    pub(super) fn has_draws(&self) -> bool {
        !self.open.choices.is_empty()
    }

    /// Whether its runs have operations or limits that no other run of the sweep has.
    pub(super) fn has_own_operations(&self) -> bool {
        self.open.choices.iter().any(|choice| matches!(choice, Choice::SomeOf { .. }))
    }

    pub(super) fn next(&mut self, system: &System) -> Strike {
        let (seed, number) = (system.plan.seed, self.shard.batch_index(self.made));
        let mut rng = Stream::named(seed, &format!("sweep/dense/{number}"));
        let workload_seed = rng.next_u64();
        let groups = self.clusters.iter().map(|cluster| &cluster.group.nodes);
        let quorums = Vec::from_iter(groups.filter(|nodes| nodes.len() >= REPLICAS_MIN));
        let subject = match &system.roles[..] {
            _ if !quorums.is_empty() => Subject::Quorum,
            [role] if role.nodes.len() == 1 && !role.files.is_empty() => Subject::Store,
            _ => Subject::Other,
        };
        let style = Style::of(self.made, subject);
        let mut plan = self.drawn(system, number, style, workload_seed);
        let members = rng.pick(&quorums).map_or(&[][..], |nodes| nodes);
        let from_ns = plan.disk.warm_ns + if system.is_harness() { 0 } else { SET_UP_NS };
        let Pace { beat_ns, failover_ns, span_ns } = self.pace(system, style, number, from_ns);
        let (own_per_s, load) = (system.plan.workload.rate_per_s, &mut plan.workload);
        if self.sets_load(system) {
            load.rate_per_s =
                style.rate_per_s(own_per_s, load.rate_per_s, failover_ns as f64 / SECOND as f64);
        }
        let rarer = if load.clients > 0 { own_per_s / load.rate_per_s } else { 1.0 };
        rolls::add(&mut plan, number, [from_ns, from_ns + span_ns]);
        let plan = Arc::new(plan);
        let mut faults = Faults {
            dense: self,
            system,
            strike: Strike::new(Family::Dense, 0, "").on(plan.clone()),
            beat_ns: beat_ns * draw(&[2, 3, 4, 6], &mut rng) / 4,
            failover_ns,
            favourite: None,
            span_ns: [from_ns, from_ns + span_ns],
            answers: self.answers.map(|(word, gap_ns)| (word, (gap_ns as f64 * rarer) as u64)),
            rng,
        };
        match number {
            0 => faults.add_bursts(&[Kind::Pause, Kind::SlowDisk]),
            _ => faults.add_all(style, style.turn(self.made, subject), members, &self.operations(&plan)),
        }
        let blackout = Inject::PowerLoss(on(&system.nodes()));
        if BLACKOUTS.contains(&number) && !self.avoids(&blackout, system) {
            faults.add(faults.strike.over_ns.max(from_ns + span_ns), MILLISECOND, DOWN_NS, blackout);
        }
        let mut strike = faults.strike.into_series();
        if !self.avoider.avoids(&Ingredient::Fault("stall".to_owned()), self.made) {
            strike = super::stalls::mixed(strike, system, number, from_ns);
        }
        self.made += 1;
        strike
    }

    fn sets_load(&self, system: &System) -> bool {
        self.open.has_load && system.plan.workload.steps.is_empty()
    }

    /// The times of run `number`, whose faults begin at `from_ns`.
    fn pace(&self, system: &System, style: Style, number: u64, from_ns: u64) -> Pace {
        let failover_ns = self.failover_ns.unwrap_or(if self.clusters.is_empty() { 0 } else { FAILOVER_NS });
        // A client of the scenario's keeps its own pace.
        let is_own = system.plan.workload.clients == 0;
        let beat_ns = match is_own {
            true => (system.plan.disk.warm_ns / 2).clamp(BEAT_NS.0, BEAT_NS.1),
            false => (BEAT_NS.1 as f64 * style.stretch()) as u64,
        };
        let span_ns = match style {
            _ if number == 0 => 4 * beat_ns,
            _ if system.is_harness() => super::harness::drive_ns(&system.plan),
            _ if is_own => system.at(85).saturating_sub(from_ns).clamp(4 * beat_ns, SPAN.1),
            // These are long, and need their low load.
            Style::Walk | Style::Relay if self.sets_load(system) => walk::STEPS * failover_ns,
            Style::Calls | Style::Restarts if self.sets_load(system) => 2 * SPAN.0 * beat_ns,
            _ => SPAN.0 * beat_ns,
        };
        Pace { beat_ns, failover_ns: failover_ns.min(span_ns / 4), span_ns }
    }

    /// The operations that the built-in clients of `plan` make.
    fn operations(&self, plan: &Plan) -> Vec<String> {
        let made =
            Vec::from_iter(plan.settings.get(OPERATIONS).iter().flat_map(|words| words.split_whitespace()));
        let known = draws::choices(plan, self.stack).into_iter().flat_map(|choice| match choice {
            Choice::SomeOf { setting, words } if setting == OPERATIONS => words,
            _ => Vec::new(),
        });
        known.filter(|word| made.contains(&word.as_str()) || made == ["all"]).collect()
    }

    /// The plan of run `number` without its faults.
    fn drawn(&self, system: &System, number: u64, style: Style, workload_seed: u64) -> Plan {
        let (mut plan, mut open) = (system.plan.clone(), self.open.clone());
        (open.wide, open.small) = match style {
            // Kills at calls can only hit the code that runs, and with little data each of its steps is hit more often.
            Style::Calls => (vec![OPERATIONS.to_owned()], Some("workload.keys")),
            // The one write that a walk has left without a quorum must not be overwritten.
            Style::Walk | Style::Relay => (Vec::new(), Some("workload.writes-per-key")),
            // Options decide what is kept in files.
            Style::Restarts => (vec![OPTIONS.to_owned()], Some("workload.writes-per-key")),
            _ => (Vec::new(), None),
        };
        let has_boot = plan.boot().is_some();
        let is_late = |name: &str| !has_boot || name == "load" || boot::is_late(&system.plan, name);
        // Small limits hide bugs too: a snapshot heals what a damaged log would pass on. So one set in three is plain.
        let servers = servers(self.made).filter(|set| set % 3 != 1);
        open.choices.retain(|choice| servers.is_some() || is_late(draws::name(choice)));
        // Some code needs several small limits together, as a snapshot that is sent to a member does.
        if servers.is_some_and(|set| set % 3 == 0) {
            let limits = open.choices.iter().map(draws::name).filter(|name| name.ends_with(LIMITS));
            open.wide.extend(limits.map(str::to_owned));
        }
        // The first power loss tests the user's own setup, which an option such as `flush` would cure.
        // An adapter makes all its operations unless some are drawn.
        let narrows = if *system.description.workload == Workload::ADAPTER { OPERATIONS } else { OPTIONS };
        open.choices.retain(|choice| number != BLACKOUTS[0] || draws::name(choice) != narrows);
        let stream = |name: &str| {
            let set = self.shard.batch_index(servers.unwrap_or(0));
            let owner = if is_late(name) { format!("dense/{number}") } else { format!("servers/{set}") };
            Stream::named(system.plan.seed, &format!("sweep/{owner}/{name}"))
        };
        let is_avoided =
            |drawn: &draws::Drawn| self.avoider.avoids(&Ingredient::Drawn(drawn.clone()), self.made);
        open.draw(&mut plan, self.stack, &stream, &is_avoided);
        if open.has_load && is_late(sim::boot::SEED) {
            plan.settings.entry(sim::boot::SEED.to_owned()).or_insert((workload_seed >> 32).to_string());
        }
        let is_driver = |role: &sim::description::Role| role.ends && !role.is_awaited;
        if system.description.roles.iter().any(is_driver) && is_late(sim::boot::ENTROPY) {
            plan.settings.entry(sim::boot::ENTROPY.to_owned()).or_insert((workload_seed >> 32).to_string());
        }
        // A harness has made what it needs, and ends its load itself.
        if system.is_harness() {
            return plan;
        }
        plan.disk.warm_ns += SET_UP_NS;
        // Its faults decide how long it lasts, unless the scenario has times of its own.
        if plan.faults.is_empty() && plan.workload.steps.is_empty() && plan.workload.clients > 0 {
            plan.duration_ns = plan.disk.warm_ns;
        }
        plan
    }

    fn avoids(&self, inject: &Inject, system: &System) -> bool {
        ingredients(inject, system).any(|part| self.avoider.avoids(&part, self.made))
    }

    /// Notes the run of `strike`. Returns what is left out from now on, if that is news.
    pub(super) fn note(&mut self, system: &System, strike: &Strike, entry: &Entry) -> Option<Avoided> {
        let RunResult::Ended(summary) = &entry.result else { return None };
        let plan = strike.plan(system);
        let added = plan.faults[system.plan.faults.len()..].iter();
        let broken = causes::in_order(summary);
        let until_ns = broken.first().map_or(u64::MAX, |first| first.at_ns);
        let faults =
            added.filter(|fault| fault.start_ns <= until_ns && entry.faults.happened.contains(&fault.name));
        let mut had = BTreeSet::from_iter(faults.flat_map(|fault| ingredients(&fault.inject, system)));
        had.extend(draws::drawn(&plan, self.stack).into_iter().map(Ingredient::Drawn));
        had.retain(|part| match part {
            Ingredient::Drawn(drawn) => {
                self.open.choices.iter().any(|choice| draws::name(choice) == drawn.setting)
            }
            _ => true,
        });
        self.avoider.note(had, &broken, self.made)
    }
}

/// The number of the servers' settings that the dense run after `made` others has; `None` for the plain ones.
fn servers(made: u64) -> Option<u64> {
    let mut left = made.checked_sub(PLAIN)?;
    (0..).find(|set| {
        let runs = (SHARING.0 << (set / 4).min(8)).min(SHARING.1);
        left.checked_sub(runs).map(|rest| left = rest).is_none()
    })
}

fn ingredients(inject: &Inject, system: &System) -> impl Iterator<Item = Ingredient> {
    let (kind, nodes) = (inject.word().to_owned(), inject.targets().len());
    let is_shared = inject.links().is_none() && nodes > 1 && nodes == system.nodes().len();
    is_shared.then(|| Ingredient::SharedFault(kind.clone())).into_iter().chain([Ingredient::Fault(kind)])
}

/// The `faults` of a dense run and what `plan` has drawn, in a few lines.
pub(super) fn words(plan: &Plan, faults: &[&Fault], stack: &dyn Stack) -> Vec<String> {
    let mut lines = vec![describe::kinds(faults.iter().copied())];
    let changed = usual::changed(plan, stack);
    lines.extend(changed.iter().map(|changed| format!("with {} = {}", changed.name, changed.value)));
    lines
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ever_more_runs_share_the_settings_of_servers() {
        let sets = [0, 1, 2, 5, 6, 17, 18, 25, 26].map(servers);
        assert_eq!(sets, [None, None, Some(0), Some(0), Some(1), Some(3), Some(4), Some(4), Some(5)]);
    }
}
