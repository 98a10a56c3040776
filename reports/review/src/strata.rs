//! The strata of a review: each way in which a year can go wrong, with its frequency and its simulated runs. There are shared
//! events, the same events on one node at a time, and independent failures that overlap.

mod nodes;
mod plans;

pub use nodes::{FailureRates, Maintenance, NodeFailures};

pub(crate) use plans::forget_cause;

use super::alike;
use super::deployed::Deployed;
use super::failing::Failing;
use super::file::{Dependency, Event, Place, Review, Run};
use super::harm;
use super::models::{HOURS_PER_YEAR, real};
use super::outcome::{Below, Outcome};
use super::replicas;
use super::worlds::Factor;
use nodes::CauseRate;
use scenarios::ScenarioError;
use scenarios::scenario::{Scenario, Targets};
use scenarios::target::Target;
use sim::plan::{CLIENT_ROLE, NodePlan, Plan};
use sim::stack::Stack;
use std::collections::BTreeMap;

/// Coincidences of a role without a claim aren't simulated if they take a smaller share of the time.
const NEGLIGIBLE: f64 = 1e-9;
/// Draws of an event that estimate how often it hits a node.
const DRAWS: u64 = 256;

/// One way in which things go wrong: an event at one location, overlapping failures, or an outage of a dependency.
#[derive(Clone, Debug, PartialEq)]
pub struct Stratum {
    /// Its name: the event and its location, or the number of nodes down at once.
    pub name: String,
    /// The event; none for a coincidence.
    pub event: Option<String>,
    /// The event's location, if there are several.
    pub place: Option<String>,
    /// Frequency per year.
    pub per_year: f64,
    /// Mean duration in hours. A crash loop lasts for as long as its processes are down.
    pub hours: f64,
    /// What its frequency follows from.
    pub origin: Origin,
    /// Its runs, one plan per seed.
    pub plans: Vec<Plan>,
}

/// What the frequency of a stratum follows from.
#[derive(Clone, Debug, Default, PartialEq)]
pub enum Origin {
    /// Nothing that is uncertain.
    #[default]
    Fixed,
    /// The event with this index among the review's inputs.
    Event(usize),
    /// The same for an event that ends by itself, such as a rollout. Its runs show all of it.
    Operation(usize),
    /// The dependency with this index among them. What its outages do is known without any run.
    Dependency(usize, Box<Outcome>),
    /// Independent failures, of which this many overlap.
    Coincidence(FailureRates, u32),
    /// The [cause in software](crate::software) with this index among the review's inputs, and its outcome.
    Modelled(usize, Box<Outcome>),
}

impl Stratum {
    /// The index of its event or dependency among the review's inputs.
    pub fn input(&self) -> Option<usize> {
        match self.origin {
            Origin::Event(index)
            | Origin::Operation(index)
            | Origin::Dependency(index, _)
            | Origin::Modelled(index, _) => Some(index),
            Origin::Fixed | Origin::Coincidence(..) => None,
        }
    }

    /// Its outcome, if that is known without any run.
    pub fn known(&self) -> Option<&Outcome> {
        if let Origin::Dependency(_, outcome) | Origin::Modelled(_, outcome) = &self.origin {
            Some(outcome)
        } else {
            None
        }
    }

    /// Its frequency per year and mean duration if those of the inputs are `factors` times the given ones.
    pub fn at(&self, factors: &[Factor]) -> (f64, f64) {
        if let Origin::Coincidence(rates, down) = &self.origin {
            return rates.at(factors).coincidence(*down);
        }
        let factor = self.input().map_or(Factor::ONE, |index| Factor::of(factors, index));
        let duration = if matches!(self.origin, Origin::Operation(_)) { 1.0 } else { factor.duration };
        (self.per_year * factor.frequency, self.hours * duration)
    }
}

/// Makes the strata of a review.
pub struct Strata<'a> {
    /// The review.
    pub review: &'a Review,
    /// The stack.
    pub stack: &'a dyn Stack,
    /// Which events make nodes fail.
    pub failing: Failing,
    /// The deployed system that the review is of, unless it is of its own topology.
    pub(crate) deployed: Option<&'a Deployed>,
    /// By name, the seeds that a stratum gets at least.
    pub(crate) seeds_least: BTreeMap<String, u64>,
    /// Mean [`pull`] of all locations of events.
    pull_mean: f64,
}

/// Weight of a location when seeds are distributed. After n runs without a failure, up to 3/n of the location's hours a year may
/// have stayed unseen. The sum of squares of these bounds is smallest if n grows with the hours to the power of 2/3.
fn pull(per_year: f64, hours: f64) -> f64 {
    (per_year * hours).powf(2.0 / 3.0)
}

impl<'a> Strata<'a> {
    /// The strata of `review` on `stack`, before it is measured which events make nodes fail.
    pub fn new(review: &'a Review, stack: &'a dyn Stack) -> Self {
        Self::with(review, stack, Failing::default())
    }

    /// The strata of `review`, given which events make nodes fail.
    pub fn with(review: &'a Review, stack: &'a dyn Stack, failing: Failing) -> Self {
        let nodes = review.topology.plan_nodes();
        let mut pulls = Vec::new();
        // Events that make no node fail get no seeds at the expense of others.
        for event in review.events.iter().filter(|event| !failing.spares_all(event)) {
            let hours = event.lasting.hours_mean();
            pulls.extend(event.places(&nodes).iter().map(|place| pull(place.per_year, hours)));
        }
        let pull_mean = pulls.iter().sum::<f64>() / real(pulls.len().max(1) as u64);
        Self { review, stack, failing, deployed: None, seeds_least: BTreeMap::new(), pull_mean }
    }

    /// What the `review` of a `deployed` system needs beside its cases.
    pub(crate) fn of(review: &'a Review, stack: &'a dyn Stack, deployed: &'a Deployed) -> Self {
        Self { deployed: Some(deployed), ..Self::new(review, stack) }
    }

    /// The seeds of one location, if the mean is `seeds`: more for those that matter more.
    fn share(&self, per_year: f64, hours: f64, seeds: u64) -> u64 {
        let share = if self.pull_mean > 0.0 { pull(per_year, hours) / self.pull_mean } else { 1.0 };
        #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "a number of seeds")]
        let share = (real(seeds) * share).round() as u64;
        share.clamp(self.few(seeds), seeds.saturating_mul(10))
    }

    /// Minimum number of seeds: a quarter of the mean.
    fn few(&self, seeds: u64) -> u64 {
        seeds.div_ceil(4).max(2).min(seeds)
    }

    /// Every event at each of its locations in `topology`, with shared causes; `seeds` runs of each on average.
    ///
    /// The location decides most of the outcome, and its probability is known. Drawing it per seed would only add noise.
    pub fn shared(&self, topology: &Scenario, seeds: u64) -> Result<Vec<Stratum>, ScenarioError> {
        let nodes = topology.plan_nodes();
        let mut drafts = Vec::new();
        for (index, event) in self.review.events.iter().enumerate() {
            for place in event.places(&nodes) {
                let name = match &place.name {
                    Some(place) => format!("{}: {place}", event.name),
                    None => event.name.clone(),
                };
                drafts.push(Draft { name, index, per_year: place.per_year, place, node: None });
            }
        }
        self.with_runs(topology, drafts, seeds)
    }

    /// The baseline without shared causes: each node fails as often as with them, but alone.
    pub fn private(&self, topology: &Scenario, seeds: u64) -> Result<Vec<Stratum>, ScenarioError> {
        let mut drafts = Vec::new();
        for (index, event) in self.review.events.iter().enumerate() {
            let mut by_node: BTreeMap<String, (f64, Place)> = BTreeMap::new();
            for hits in self.hits(topology, event)? {
                for node in hits.draws.iter().flatten() {
                    let rate = hits.place.per_year / real(hits.draws.len() as u64);
                    by_node.entry(node.clone()).or_insert((0.0, hits.place.clone())).0 += rate;
                }
            }
            for (node, (per_year, place)) in by_node {
                let name = format!("{}: {node} alone", event.name);
                drafts.push(Draft { name, index, per_year, place, node: Some(node) });
            }
        }
        self.with_runs(topology, drafts, seeds)
    }

    /// Plans the runs of `drafts`. Those with the same fault all get the seeds of the one that has most, so that they are [`alike`].
    fn with_runs(
        &self,
        topology: &Scenario,
        drafts: Vec<Draft>,
        seeds: u64,
    ) -> Result<Vec<Stratum>, ScenarioError> {
        let plan = |draft: &Draft, seed| {
            let event = &self.review.events[draft.index];
            match &draft.node {
                Some(node) => self.alone(topology, event, &draft.place, node, seed),
                None => self.plan(topology, event, &draft.place, seed),
            }
        };
        // Each fault's first plan, unless its nodes are drawn, and its seeds.
        let mut faults: Vec<(Option<Plan>, u64)> = Vec::new();
        let mut fault_of = Vec::new();
        for draft in &drafts {
            let is_fixed = draft.node.is_some() || !is_open(&draft.place);
            let first = is_fixed.then(|| plan(draft, self.review.base)).transpose()?;
            let known = faults.iter().position(|(other, _)| {
                other
                    .as_ref()
                    .zip(first.as_ref())
                    .is_some_and(|(one, other)| alike::have_same_faults(one, other))
            });
            let fault = known.unwrap_or_else(|| {
                faults.push((first, 0));
                faults.len() - 1
            });
            let own = self.share(draft.per_year, self.review.events[draft.index].lasting.hours_mean(), seeds);
            faults[fault].1 =
                faults[fault].1.max(own).max(self.seeds_least.get(&draft.name).copied().unwrap_or(0));
            fault_of.push(fault);
        }
        let stratum = |(draft, fault): (Draft, usize)| {
            let event = &self.review.events[draft.index];
            Ok(Stratum {
                plans: self
                    .seeds(faults[fault].1)
                    .map(|seed| plan(&draft, seed))
                    .collect::<Result<_, _>>()?,
                hours: self.hours(topology, event, &draft.place)?,
                name: draft.name,
                event: Some(event.name.clone()),
                place: draft.node.or(draft.place.name),
                per_year: draft.per_year,
                origin: Origin::Event(draft.index),
            })
        };
        drafts.into_iter().zip(fault_of).map(stratum).collect()
    }

    /// Independent failures of `role` that overlap: a stratum for each number of nodes down, from `least` on. With
    /// `only_private`, only failures of one node at a time count, because shared ones have strata of their own.
    pub fn overlaps(
        &self,
        topology: &Scenario,
        role: &str,
        only_private: bool,
        least: u32,
        seeds: u64,
    ) -> Result<Vec<Stratum>, ScenarioError> {
        self.overlaps_with(topology, role, only_private, least, |_, _| seeds)
    }

    /// The same, with `seeds` by frequency and duration. Strata without any are left out.
    fn overlaps_with(
        &self,
        topology: &Scenario,
        role: &str,
        only_private: bool,
        least: u32,
        seeds: impl Fn(f64, f64) -> u64,
    ) -> Result<Vec<Stratum>, ScenarioError> {
        let causes = self.causes(topology, role, only_private)?;
        let Some(rates) = self.rates(&causes, replicas::count(topology, role)) else { return Ok(Vec::new()) };
        let failures = rates.at(&[]);
        let mut strata = Vec::new();
        for down in least..=failures.nodes {
            let (per_year, hours) = failures.coincidence(down);
            let seeds = self.seeds(if per_year > 0.0 { seeds(per_year, hours) } else { 0 });
            let plans: Vec<Plan> = seeds
                .map(|seed| self.coincidence(topology, role, &causes, down, seed))
                .collect::<Result<_, _>>()?;
            let name = format!("{down} of {} {role} nodes by coincidence", failures.nodes);
            let origin = Origin::Coincidence(rates.clone(), down);
            if !plans.is_empty() {
                strata.push(Stratum { name, event: None, place: None, per_year, hours, origin, plans });
            }
        }
        Ok(strata)
    }

    /// What can go wrong besides single events: overlapping failures in every role, and outages of dependencies. Those of a claim's
    /// role get at least `least` seeds.
    pub fn rest(
        &self,
        topology: &Scenario,
        only_private: bool,
        seeds: u64,
        least: u64,
    ) -> Result<Vec<Stratum>, ScenarioError> {
        let claimed = self.review.claimed_roles();
        let mut strata = Vec::new();
        let mut names = Vec::new();
        for nodes in topology.nodes.iter().filter(|nodes| nodes.role != CLIENT_ROLE) {
            let cluster = claimed.iter().copied().find(|name| replicas::has(topology, name, &nodes.role));
            let name = cluster.unwrap_or(&nodes.role);
            if replicas::count(topology, name) > 1 && !names.contains(&name) {
                names.push(name);
            }
        }
        for name in names {
            let is_claimed = claimed.contains(name);
            let seeds = |per_year: f64, hours: f64| match self.share(per_year, hours, seeds) {
                seeds if is_claimed => seeds.max(least),
                _ if per_year * hours < NEGLIGIBLE * HOURS_PER_YEAR => 0,
                seeds => seeds,
            };
            strata.extend(self.overlaps_with(topology, name, only_private, 2, seeds)?);
        }
        strata.extend(
            (self.review.events.len()..)
                .zip(&self.review.dependencies)
                .map(|(index, one)| of_dependency(index, one, &self.review.run)),
        );
        Ok(strata)
    }

    /// Whether `stratum` is a window of planned maintenance.
    pub fn is_planned(&self, stratum: &Stratum) -> bool {
        stratum.input().and_then(|index| self.review.events.get(index)).is_some_and(|event| event.is_planned)
    }

    /// Failures of `role`'s nodes over all events; `None` if no event hits any.
    pub fn node_failures(
        &self,
        topology: &Scenario,
        role: &str,
    ) -> Result<Option<NodeFailures>, ScenarioError> {
        Ok(self.failure_rates(topology, role)?.map(|rates| rates.at(&[])))
    }

    /// The same by event.
    pub fn failure_rates(
        &self,
        topology: &Scenario,
        role: &str,
    ) -> Result<Option<FailureRates>, ScenarioError> {
        if let Some(deployed) = self.deployed {
            // A replica fails with its host or zone.
            let events = self.review.events.iter().enumerate();
            let causes =
                events.filter(|(_, event)| ["host-lost", "zone-lost"].contains(&event.injection.kind));
            let causes = Vec::from_iter(causes.map(|(index, event)| Cause {
                index,
                event,
                place: Place {
                    name: None,
                    per_year: event.rate.per_year,
                    injection: event.injection.clone(),
                },
                per_year: event.rate.per_year,
                hours: event.lasting.hours_mean(),
            }));
            return Ok(deployed
                .way
                .iter()
                .find(|stop| stop.name() == role)
                .and_then(|stop| self.rates(&causes, stop.replicas)));
        }
        Ok(self.rates(&self.causes(topology, role, false)?, replicas::count(topology, role)))
    }

    fn rates(&self, causes: &[Cause<'_>], nodes: u32) -> Option<FailureRates> {
        let rate = |&Cause { index, event, per_year, hours, .. }: &Cause<'_>| CauseRate {
            index,
            per_year,
            hours,
            spread: event.lasting.spread(),
            is_planned: event.is_planned,
        };
        let causes: Vec<CauseRate> = causes.iter().map(rate).collect();
        let fail = nodes > 0 && causes.iter().any(|cause| cause.per_year > 0.0);
        fail.then_some(FailureRates { nodes, crews: self.review.repair_crews, causes })
    }

    /// Whether `stratum` makes the nodes of `role` fail that it hits.
    fn fails(&self, stratum: &Stratum, role: &str) -> bool {
        let event = self.review.events.iter().find(|event| stratum.event.as_ref() == Some(&event.name));
        event.is_none_or(|event| self.failing.fails(event, role))
    }

    /// Maximum number of nodes of `role` down at once in a run of `stratum`.
    pub fn down_at_once(&self, stratum: &Stratum, outcome: &Outcome, role: &str) -> u32 {
        let fails = self.fails(stratum, role);
        let by_role = if fails { &outcome.down_at_once } else { &outcome.exited_at_once };
        by_role.get(role).copied().unwrap_or(0)
    }

    /// The share of a run of `stratum` in which at least `failures` nodes of `role` were down.
    pub fn share_down(&self, stratum: &Stratum, outcome: &Outcome, role: &str, failures: u32) -> f64 {
        let fails = self.fails(stratum, role);
        if fails { outcome.share_down(role, failures) } else { outcome.share_exited(role, failures) }
    }

    /// A location at which `event` hits a node of `role`, if there is one.
    pub(super) fn place_on(&self, event: &Event, role: &str) -> Result<Option<Place>, ScenarioError> {
        let topology = &self.review.topology;
        let nodes = topology.plan_nodes();
        let hits = self.hits(topology, event)?.into_iter();
        let mut on_role =
            hits.filter(|hits| hits.draws.iter().flatten().any(|name| is_of(name, role, topology, &nodes)));
        Ok(on_role.next().map(|hits| hits.place))
    }

    fn seeds(&self, seeds: u64) -> impl Iterator<Item = u64> + use<> {
        let base = self.review.base;
        (0..seeds).map(move |place| base.wrapping_add(place))
    }

    /// The events that make nodes of `role` fail, with their frequency per node.
    fn causes(
        &self,
        topology: &Scenario,
        role: &str,
        only_private: bool,
    ) -> Result<Vec<Cause<'_>>, ScenarioError> {
        let nodes = topology.plan_nodes();
        let count = replicas::count(topology, role);
        let counts = |name: &&String| is_of(name, role, topology, &nodes);
        let mut causes = Vec::new();
        let events = self.review.events.iter().enumerate();
        for (index, event) in events.filter(|(_, event)| self.failing.fails(event, role)) {
            let (mut per_year, mut place) = (0.0, None);
            for hits in self.hits(topology, event)? {
                let each = hits.draws.iter().map(|draw| draw.iter().filter(counts).count() as u64);
                let hit: u64 = each.filter(|hit| !only_private || *hit == 1).sum();
                per_year += hits.place.per_year * real(hit) / real(hits.draws.len() as u64);
                if hit > 0 {
                    place.get_or_insert(hits.place);
                }
            }
            if let Some(place) = place {
                let (per_year, hours) = (per_year / f64::from(count), self.hours(topology, event, &place)?);
                causes.push(Cause { index, event, place, per_year, hours });
            }
        }
        Ok(causes)
    }

    /// The nodes that an event hits at each location: several draws if they depend on the seed.
    fn hits(&self, topology: &Scenario, event: &Event) -> Result<Vec<Hits>, ScenarioError> {
        let places = event.places(&topology.plan_nodes()).into_iter().map(|place| {
            let draws = if is_open(&place) { DRAWS } else { 1 };
            let draw = |seed| {
                let plan = self.plan(topology, event, &place, seed)?;
                Ok::<_, ScenarioError>(
                    plan.faults.iter().flat_map(|fault| harm::hit(&fault.inject)).collect(),
                )
            };
            Ok(Hits { draws: (0..draws).map(draw).collect::<Result<_, _>>()?, place })
        });
        places.collect()
    }
}

fn of_dependency(index: usize, dependency: &Dependency, run: &Run) -> Stratum {
    let is_down = 1.0 - dependency.share < run.down_below;
    let outcome = Outcome {
        settled_seconds: 1.0,
        down_settled_seconds: dependency.share,
        below: Below { settled_seconds: f64::from(u8::from(is_down)), ..Below::default() },
        recovered: true,
        drained: true,
        ..Outcome::default()
    };
    Stratum {
        name: dependency.name.clone(),
        event: Some(dependency.name.clone()),
        place: None,
        per_year: dependency.rate.per_year,
        hours: dependency.lasting.hours_mean(),
        origin: Origin::Dependency(index, Box::new(outcome)),
        plans: Vec::new(),
    }
}

/// A stratum before its runs are planned.
struct Draft {
    name: String,
    /// Its event's index in the review.
    index: usize,
    per_year: f64,
    place: Place,
    /// The only node that it hits, if the event is taken apart.
    node: Option<String>,
}

/// The nodes that an event hits at a location.
struct Hits {
    place: Place,
    draws: Vec<Vec<String>>,
}

/// Whether the nodes hit at `place` depend on the seed.
fn is_open(place: &Place) -> bool {
    let drawn = |target: &Target| match target {
        Target::Nodes(_) | Target::LeaderOf(_) | Target::FollowerOf(_) | Target::All => false,
        Target::Domain { value, fraction, .. } => value.is_none() || fraction.is_some(),
        Target::Role { count, .. } => count.is_some(),
        Target::Any(_) | Target::Open | Target::OpenPeers => true,
    };
    match &place.injection.targets {
        Targets::On(target) => drawn(target),
        Targets::Between { from, to } => from.iter().chain(to).any(drawn),
    }
}

/// An event that makes nodes of a role fail.
struct Cause<'a> {
    /// Its place in the review.
    index: usize,
    event: &'a Event,
    /// A location at which it does.
    place: Place,
    /// Failures per node and year.
    per_year: f64,
    hours: f64,
}

/// Whether a fault's target `name` is a node of `role` or its leader.
fn is_of(name: &str, role: &str, topology: &Scenario, nodes: &[NodePlan]) -> bool {
    match sim::fault::Member::of(name) {
        Some(member) => member.has(role),
        None => nodes.iter().any(|node| node.name == name && replicas::has(topology, role, &node.role)),
    }
}
