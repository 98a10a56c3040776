//! Dense runs: each draws its workload, the settings of its servers, and many short [faults].

mod faults;

use super::avoid::{Avoided, Avoider, Ingredient};
use super::mixes::draw;
use super::strike::{DOWN_NS, Family, MILLISECOND, SECOND, Strike};
use super::system::{System, on};
use crate::draws::{self, Open};
use crate::fuzz::journal::Entry;
use crate::fuzz::{RunResult, Shard, causes};
use crate::partitions::Cluster;
use crate::{boot, describe, usual};
use faults::Faults;
use sim::fault::{Fault, Inject};
use sim::plan::Plan;
use sim::rng::Stream;
use sim::stack::{Choice, Stack};
use std::collections::BTreeSet;
use std::sync::Arc;

/// The number of dense runs before a cluster's calls are counted.
pub(super) const OPENING: u64 = 14;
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
/// Requests cost more CPU time than faults. So a run's load is drawn around this rate, unless the scenario's is lower.
const RATE_PER_S: f64 = 10.0;
/// A quick run multiplies the scenario's load only up to this rate.
const QUICK_PER_S: f64 = 100.0;
/// The most load of a quiet run.
const QUIET_PER_S: f64 = 2.0;

/// How a run arranges its faults.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Style {
    Bursts,
    /// Shorter faults under more load, so that they meet requests, and requests meet each other.
    Quick,
    /// Longer faults under less load, which outlast timeouts of many seconds.
    Slow,
    /// One node after the other stays away, so the cluster lives on its bare quorum, and each must catch up from the one before.
    Relay,
    /// So few requests that no later write repairs what a fault interrupts.
    Quiet,
}

/// Runs have these in turn.
const STYLES: [Style; 9] = {
    use Style::{Bursts, Quick, Quiet, Relay, Slow};
    [Bursts, Bursts, Quick, Relay, Bursts, Slow, Relay, Quick, Quiet]
};

impl Style {
    /// The factor of its times. Its load has the inverse one, so most runs have about as many requests.
    fn stretch(self) -> f64 {
        match self {
            Self::Quick => 0.25,
            Self::Bursts | Self::Quiet => 1.0,
            Self::Relay => 1.5,
            Self::Slow => 4.0,
        }
    }

    /// Its rate of requests, if the seed has made `drawn` of the scenario's `own`.
    fn rate_per_s(self, own: f64, drawn: f64) -> f64 {
        match self {
            Self::Quick => (drawn / self.stretch()).min(QUICK_PER_S.max(drawn)),
            Self::Quiet => own.min(QUIET_PER_S),
            _ => (own.min(RATE_PER_S) * (drawn / own).max(0.5) / self.stretch()).ceil(),
        }
    }
}

/// Draws the dense runs of a sweep.
pub(super) struct Dense<'a> {
    stack: &'a dyn Stack,
    open: Open,
    clusters: Vec<Cluster>,
    /// The fact that shows an answer, and its mean distance, if the run without faults had enough of them.
    answers: Option<(&'static str, u64)>,
    shard: Shard,
    /// The number of runs so far.
    pub(super) made: u64,
    pub(super) avoider: Avoider,
}

impl<'a> Dense<'a> {
    pub(super) fn new(
        stack: &'a dyn Stack,
        open: Open,
        clusters: Vec<Cluster>,
        answers: Option<(&'static str, u64)>,
        shard: Shard,
    ) -> Self {
        Self { stack, open, clusters, answers, shard, made: 0, avoider: Avoider::default() }
    }

    /// Whether its runs have operations or limits that no other run of the sweep has.
    pub(super) fn has_own_operations(&self) -> bool {
        self.open.choices.iter().any(|choice| matches!(choice, Choice::SomeOf { .. }))
    }

    pub(super) fn next(&mut self, system: &System) -> Strike {
        let (seed, number) = (system.plan.seed, self.shard.batch_index(self.made));
        let mut rng = Stream::named(seed, &format!("sweep/dense/{number}"));
        let mut plan = self.drawn(system, number, rng.next_u64());
        let style = STYLES[self.made as usize % STYLES.len()];
        let (own_per_s, load) = (system.plan.workload.rate_per_s, &mut plan.workload);
        let beat_ns = match load.clients {
            // A client of the scenario's keeps its own pace.
            0 => (system.plan.disk.warm_ns / 2).clamp(BEAT_NS.0, BEAT_NS.1),
            _ => (BEAT_NS.1 as f64 * style.stretch()) as u64,
        };
        if self.open.has_load && load.steps.is_empty() {
            load.rate_per_s = style.rate_per_s(own_per_s, load.rate_per_s);
        }
        let rarer = if load.clients > 0 { own_per_s / load.rate_per_s } else { 1.0 };
        let from_ns = plan.disk.warm_ns + SET_UP_NS;
        let span_ns = match (number, plan.workload.clients) {
            (0, _) => 4 * beat_ns,
            (_, 0) => system.at(85).saturating_sub(from_ns).clamp(4 * beat_ns, SPAN.1),
            _ => SPAN.0 * beat_ns,
        };
        let mut faults = Faults {
            dense: self,
            system,
            strike: Strike::new(Family::Dense, 0, "").on(Arc::new(plan)),
            beat_ns: beat_ns * draw(&[2, 3, 4, 6], &mut rng) / 4,
            span_ns: [from_ns, from_ns + span_ns],
            answers: self.answers.map(|(word, gap_ns)| (word, (gap_ns as f64 * rarer) as u64)),
            rng,
        };
        let kinds = faults.kinds(number);
        match style {
            Style::Relay => faults.add_relay(&kinds),
            _ => faults.add_bursts(&kinds),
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

    /// The plan of run `number` without its faults.
    fn drawn(&self, system: &System, number: u64, workload_seed: u64) -> Plan {
        let (mut plan, mut open) = (system.plan.clone(), self.open.clone());
        let has_boot = plan.boot().is_some();
        let is_late = |name: &str| !has_boot || name == "load" || boot::is_late(&system.plan, name);
        let servers = servers(self.made);
        open.choices.retain(|choice| servers.is_some() || is_late(draws::name(choice)));
        // The first power loss tests the user's own setup, which an option such as `flush` would cure.
        open.choices.retain(|choice| number != BLACKOUTS[0] || draws::name(choice) != "workload.options");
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
    fn only_quick_runs_have_a_high_load() {
        let rates =
            |own, drawn| [Style::Quick, Style::Bursts, Style::Slow].map(|style| style.rate_per_s(own, drawn));
        assert_eq!(rates(10.0, 20.0), [80.0, 20.0, 5.0]);
        assert_eq!(rates(500.0, 500.0), [500.0, 10.0, 3.0]);
        assert_eq!(rates(4.0, 1.0), [4.0, 2.0, 1.0]);
    }

    #[test]
    fn a_quiet_run_ignores_the_drawn_load() {
        assert_eq!([500.0, 0.5].map(|own| Style::Quiet.rate_per_s(own, 4.0 * own)), [2.0, 0.5]);
    }

    #[test]
    fn ever_more_runs_share_the_settings_of_servers() {
        let sets = [0, 1, 2, 5, 6, 17, 18, 25, 26].map(servers);
        assert_eq!(sets, [None, None, Some(0), Some(0), Some(1), Some(3), Some(4), Some(4), Some(5)]);
    }
}
