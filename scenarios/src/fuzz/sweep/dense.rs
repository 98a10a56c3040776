//! Dense runs: the sweep's one random generator. Each run draws its [settings], and a [recipe] for many short [faults] from the
//! row of its [style].

mod aimed;
mod aims;
mod faults;
mod kind;
mod recipe;
mod rolls;
mod settings;
mod style;
mod walk;

pub(super) use settings::PLAIN;

use super::avoid::{Avoided, Avoider, Ingredient};
use super::census::Census;
use super::stalls;
use super::strike::{Family, Strike};
use super::system::{REPLICAS_MIN, System};
use super::times::SECOND;
use crate::draws::{self, Drawn, Open};
use crate::error::ScenarioError;
use crate::fuzz::journal::Entry;
use crate::fuzz::{RunResult, Shard, causes};
use crate::partitions::Cluster;
use crate::scope::Scope;
use crate::{describe, usual};
use aims::{Aim, Aims};
use faults::Faults;
use kind::Kind;
use recipe::{Allowed, Recipe};
use sim::fault::{Fault, Inject};
use sim::plan::Plan;
use sim::rng::Stream;
use sim::stack::{Choice, Stack};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use style::{Load, OPERATIONS, Order, Style, Subject, Target, Trigger, Turns};

/// The number of dense runs before a cluster's calls are counted, and before the other strikes at a server with further operations.
pub(super) const OPENING: u64 = 22;
pub(super) const SINGLE_OPENING: u64 = 16;
/// The setting with the names of the styles that are off.
pub(super) const SKIPPED: &str = "workload.skip-styles";
/// The time that a restart or an election is taken to need. A client of the scenario's may have less time, down to the first.
const BEAT_NS: (u64, u64) = (SECOND / 2, 3 * SECOND / 2);
/// Beside a client of the scenario's, faults take its time, but at least half of their beats, and at most this long.
const OWN_SPAN_NS: u64 = 60 * SECOND;
/// A style with no more beats than this is as short for every system.
const SHORT_BEATS: u64 = 4;
/// Time for a drawn workload to make its topics.
const SET_UP_NS: u64 = SECOND / 2;
/// The time that a failover is taken to need, if it couldn't be timed.
const FAILOVER_NS: u64 = 5 * SECOND;

/// What a scenario leaves to its dense runs.
#[derive(Clone)]
pub(super) struct Given<'a> {
    pub(super) open: Open,
    /// The value of [`SKIPPED`].
    pub(super) skipped: String,
    pub(super) scope: Scope,
    /// The faults that `fuzz` gives a seed, if the sweep has them only in some runs.
    pub(super) plain_faults: Option<&'a (dyn Fn(u64) -> Vec<Fault> + Sync)>,
}

impl Given<'_> {
    /// # Errors
    /// If it skips a style that there isn't, or all that come again and again.
    pub(super) fn check(&self) -> Result<(), ScenarioError> {
        let names = Vec::from_iter(Style::all().map(|style| style.name));
        let reason = match self.skipped.split_whitespace().find(|name| !names.contains(name)) {
            Some(name) => format!("there is no style `{name}`, only {}", names.join(", ")),
            None if Turns::new(Subject::Quorum, |style| !self.skips(style)).is_some() => return Ok(()),
            None => "it leaves no style but that of the first run".to_owned(),
        };
        Err(ScenarioError::Set { argument: format!("{SKIPPED}={}", self.skipped), reason })
    }

    fn skips(&self, style: &Style) -> bool {
        self.skipped.split_whitespace().any(|name| name == style.name)
    }

    /// Whether runs of `system` get the load that suits their style.
    fn sets_load(&self, system: &System) -> bool {
        self.open.has_load && system.plan.workload.steps.is_empty()
    }
}

/// Draws the dense runs of a sweep.
pub(super) struct Dense<'a> {
    stack: &'a dyn Stack,
    given: Given<'a>,
    turns: Turns,
    clusters: Vec<Cluster>,
    /// The fact that shows an answer, and its mean distance, if the run without faults had enough of them.
    answers: Option<(&'static str, u64)>,
    shard: Shard,
    /// How long the clusters need to serve again without their leaders, once that is timed.
    pub(super) failover_ns: Option<u64>,
    /// The number of runs so far.
    pub(super) made: u64,
    pub(super) avoider: Avoider,
    aims: Aims,
    /// For each run that isn't noted yet, by its number, the indexes of its faults at steps.
    aimed: BTreeMap<u64, Vec<(usize, Aim)>>,
}

/// The unit of a run's times, the time that it allows for a failover, and the time of all its faults.
struct Times {
    beat_ns: u64,
    failover_ns: u64,
    span_ns: u64,
}

impl<'a> Dense<'a> {
    /// `None` if `system` has nothing to strike, or no style is left for it. `census` is of its run without faults.
    pub(super) fn new(
        stack: &'a dyn Stack,
        mut given: Given<'a>,
        (system, clusters): (&System, &[Cluster]),
        census: &Census,
        shard: Shard,
    ) -> Option<Self> {
        // Clients that make operations without being told, as those of an adapter do, have shown all that they can make.
        for choice in &mut given.open.choices {
            if let Choice::SomeOf { setting, words } = choice
                && setting == OPERATIONS
                && words.iter().any(|word| census.marks.contains(word))
            {
                words.retain(|word| census.marks.contains(word));
            }
        }
        let subject = match &system.roles[..] {
            [] => return None,
            _ if !quorums(clusters).is_empty() => Subject::Quorum,
            [role] if role.nodes.len() == 1 && !role.files.is_empty() && !given.open.choices.is_empty() => {
                Subject::Store
            }
            _ => Subject::Other,
        };
        // The commands of a harness make their own load.
        let draws_load = !system.is_harness()
            && given.sets_load(system)
            && system.plan.workload.clients > 0
            && !given.open.choices.is_empty();
        let turns = Turns::new(subject, |style| {
            !given.skips(style)
                && (!given.scope.is_narrow() || style.has_faults(|kind| given.scope.allows(kind.word())))
                && (style.order != Order::Plain || given.plain_faults.is_some())
                && (!style.is_only_load() || draws_load)
                // A client of the scenario's has its own pace and load.
                && (style.stretch >= 1.0 || system.plan.workload.clients > 0)
        })?;
        let (clusters, answers) = (clusters.to_vec(), census.answers);
        let (failover_ns, made, avoider, aims, aimed) = Default::default();
        Some(Self { stack, given, turns, clusters, answers, shard, failover_ns, made, avoider, aims, aimed })
    }

    /// Whether its runs have operations or limits that no other run of the sweep has.
    pub(super) fn has_own_operations(&self) -> bool {
        self.given.open.choices.iter().any(|choice| matches!(choice, Choice::SomeOf { .. }))
    }

    pub(super) fn next(&mut self, system: &System) -> Strike {
        let ((style, turn), number) = (self.turns.after(self.made), self.shard.batch_index(self.made));
        let mut rng = Stream::named(system.plan.seed, &format!("sweep/dense/{number}"));
        let set = settings::set_after(self.made).map(|set| (set, self.shard.batch_index(set)));
        let draw = settings::Draw { system, stack: self.stack, open: &self.given.open, number, set };
        let mut plan = draw.plan(style, &|drawn| self.avoids(&Ingredient::Drawn(drawn.clone())));
        let from_ns = begin(&mut plan, system, style);
        let Times { beat_ns, failover_ns, span_ns } = self.times(system, style, from_ns);
        let (own_per_s, load) = (system.plan.workload.rate_per_s, &mut plan.workload);
        if self.given.sets_load(system) {
            load.rate_per_s =
                style.rate_per_s(own_per_s, load.rate_per_s, failover_ns as f64 / SECOND as f64);
        }
        let rate_per_s = (load.clients > 0).then_some(load.rate_per_s);
        let rarer = rate_per_s.map_or(1.0, |rate_per_s| own_per_s / rate_per_s);
        rolls::add(&mut plan, number, [from_ns, from_ns + span_ns]);
        let (operations, has_options) = (self.operations(&plan), plan.settings.contains_key(style::OPTIONS));
        let recipe = self.recipe(system, (style, turn), beat_ns, !operations.is_empty(), &mut rng);
        let mut strike = Strike::new(Family::Dense, 0, "").on(Arc::new(plan)).of_recipe(
            self.made,
            style.name,
            recipe.words(rate_per_s.filter(|_| !system.is_harness())),
        );
        if let Some(faults) = self.given.plain_faults.filter(|_| style.order == Order::Plain) {
            let is_free = |fault: &Fault| !ingredients(&fault.inject, system).any(|part| self.avoids(&part));
            strike = faults(rng.next_u64() >> 32).into_iter().filter(is_free).fold(strike, Strike::and);
        } else if recipe.kinds.is_empty() {
            strike.over_ns = from_ns + span_ns;
        }
        let members = rng.pick(&quorums(&self.clusters)).map_or(&[][..], |nodes| *nodes);
        let mut faults = Faults {
            dense: self,
            system,
            recipe: &recipe,
            strike,
            failover_ns,
            favourite: None,
            aimed: Vec::new(),
            has_options,
            span_ns: [from_ns, from_ns + span_ns],
            answers: self.answers.map(|(word, gap_ns)| (word, (gap_ns as f64 * rarer) as u64)),
            rng,
        };
        faults.add_all(members, &operations);
        let (mut strike, aimed) = (faults.strike.into_series(), faults.aimed);
        if draw.has_stalls() && !self.avoids(&Ingredient::Fault("stall".to_owned())) {
            strike = stalls::beside(strike, system, number, from_ns);
        }
        self.aimed.insert(self.made, aimed);
        self.made += 1;
        strike
    }

    /// Draws a recipe that fits `system`, and leaves out what its failures seem to need.
    fn recipe(
        &self,
        system: &System,
        (style, turn): (&'static Style, usize),
        beat_ns: u64,
        has_operations: bool,
        rng: &mut Stream,
    ) -> Recipe {
        let (nodes, has_leader) = (system.nodes().len(), self.led().next().is_some());
        let has_files = system.roles.iter().any(|role| !role.files.is_empty());
        let kind = |kind: Kind| {
            !self.avoids_kind(kind)
                && (!kind.hits_links() || nodes + system.drivers().len() > 1)
                && (!kind.hits_disks() || has_files)
                && (kind != Kind::FullDisk || !self.avoids_kind(Kind::Crash))
                // Antithesis changes clocks only on request.
                && (kind != Kind::Clock || !system.is_harness())
        };
        let target = |target| match target {
            Target::Any => true,
            Target::Same | Target::Several => nodes > 1,
            Target::Leader => has_leader,
        };
        let trigger = |trigger| match trigger {
            Trigger::Operations => has_operations,
            Trigger::Elections => has_leader,
            Trigger::End => !self.avoids_kind(Kind::PowerLoss) && !self.avoids_shared(Kind::PowerLoss),
            Trigger::Calls | Trigger::RareSteps | Trigger::CatchUps => true,
        };
        Recipe::draw(style, turn, beat_ns, &Allowed { kind: &kind, target: &target, trigger: &trigger }, rng)
    }

    /// The clusters whose leaders are known.
    fn led(&self) -> impl Iterator<Item = &Cluster> {
        self.clusters.iter().filter(|cluster| cluster.names_leader())
    }

    /// The times of a run whose faults begin at `from_ns`.
    fn times(&self, system: &System, style: &Style, from_ns: u64) -> Times {
        let failover_ns = self.failover_ns.unwrap_or(if self.clusters.is_empty() { 0 } else { FAILOVER_NS });
        // A client of the scenario's keeps its own pace, unless faults are to outlast long timeouts.
        let is_own = system.plan.workload.clients == 0 && (style.stretch <= 1.0 || system.is_harness());
        let beat_ns = match is_own {
            true => (system.plan.disk.warm_ns / 2).clamp(BEAT_NS.0, BEAT_NS.1),
            false => (BEAT_NS.1 as f64 * style.stretch) as u64,
        };
        let span_ns = match style.load {
            _ if style.beats <= SHORT_BEATS => style.beats * beat_ns,
            _ if system.is_harness() => system.drive_ns(),
            _ if is_own => {
                system.at(85).saturating_sub(from_ns).clamp(style.beats / 2 * beat_ns, OWN_SPAN_NS)
            }
            // Long runs need their low load.
            _ if !self.given.sets_load(system) => style.beats.min(style::BURSTS.beats) * beat_ns,
            Load::PerFailover(_) => style.beats * failover_ns,
            _ => style.beats * beat_ns,
        };
        let failover_ns = if style.beats <= SHORT_BEATS { failover_ns } else { failover_ns.min(span_ns / 4) };
        Times { beat_ns, failover_ns, span_ns }
    }

    /// The operations that the built-in clients of `plan` make. Each reaches a mark of its name.
    fn operations(&self, plan: &Plan) -> Vec<String> {
        let made =
            Vec::from_iter(plan.settings.get(OPERATIONS).iter().flat_map(|words| words.split_whitespace()));
        let known = draws::choices(plan, self.stack).into_iter().flat_map(|choice| match choice {
            Choice::SomeOf { setting, words } if setting == OPERATIONS => words,
            _ => Vec::new(),
        });
        known.filter(|word| made.contains(&word.as_str()) || made == ["all"]).collect()
    }

    /// Whether the next run does without this `part`, because of a failure or the scope.
    fn avoids(&self, part: &Ingredient) -> bool {
        matches!(part, Ingredient::Fault(word) if !self.given.scope.allows(word))
            || self.avoider.avoids(part, self.made)
    }

    fn avoids_kind(&self, kind: Kind) -> bool {
        self.avoids(&Ingredient::Fault(kind.word().to_owned()))
    }

    /// Whether a failure has shown that this `kind` must not hit all nodes at once.
    fn avoids_shared(&self, kind: Kind) -> bool {
        self.avoids(&Ingredient::SharedFault(kind.word().to_owned()))
    }

    /// Notes the run of `strike`. Returns what is left out from now on, if that is news. No fault is to blame for the fingerprints
    /// that show `alone`.
    pub(super) fn note(
        &mut self,
        system: &System,
        strike: &Strike,
        entry: &Entry,
        alone: &BTreeSet<String>,
    ) -> Option<Avoided> {
        let aimed = self.aimed.remove(&strike.number).unwrap_or_default();
        let RunResult::Ended(summary) = &entry.result else { return None };
        let plan = strike.plan(system);
        let added = &plan.faults[system.plan.faults.len()..];
        let hit = aimed.into_iter().filter(|(index, _)| entry.faults.happened.contains(&added[*index].name));
        if !strike.is_prolonged() {
            self.aims.note(&entry.steps, hit.map(|(_, aim)| aim));
        }
        let added = added.iter();
        let mut broken = causes::in_order(summary, alone);
        broken.retain(|one| !alone.contains(&one.fingerprint));
        let until_ns = broken.first().map_or(u64::MAX, |first| first.at_ns);
        let faults =
            added.filter(|fault| fault.start_ns <= until_ns && entry.faults.happened.contains(&fault.name));
        let mut had = BTreeSet::from_iter(faults.flat_map(|fault| ingredients(&fault.inject, system)));
        let is_open =
            |drawn: &Drawn| self.given.open.choices.iter().any(|choice| draws::name(choice) == drawn.setting);
        had.extend(draws::drawn(&plan, self.stack).into_iter().filter(is_open).map(Ingredient::Drawn));
        let varied = settings::variations(system).into_iter().filter_map(|variation| variation.drawn());
        had.extend(varied.filter(|drawn| plan.settings.contains_key(&drawn.setting)).map(Ingredient::Drawn));
        self.avoider.note(had, &broken, self.made)
    }
}

/// The members of each cluster that can spare one.
fn quorums(clusters: &[Cluster]) -> Vec<&[String]> {
    clusters
        .iter()
        .map(|cluster| &cluster.group.nodes[..])
        .filter(|nodes| nodes.len() >= REPLICAS_MIN)
        .collect()
}

/// Gives `plan` the times of a run in this `style`, and returns when its faults begin.
fn begin(plan: &mut Plan, system: &System, style: &Style) -> u64 {
    // A harness has made what it needs, and ends its load itself.
    if system.is_harness() {
        return plan.disk.warm_ns;
    }
    plan.disk.warm_ns += SET_UP_NS;
    // Its faults decide how long it lasts, unless the scenario has times of its own.
    if plan.faults.is_empty()
        && plan.workload.steps.is_empty()
        && plan.workload.clients > 0
        && style.order != Order::Plain
    {
        plan.duration_ns = plan.disk.warm_ns;
    }
    plan.disk.warm_ns + SET_UP_NS
}

fn ingredients(inject: &Inject, system: &System) -> impl Iterator<Item = Ingredient> {
    let (kind, nodes) = (inject.word().to_owned(), inject.targets().len());
    let is_shared = inject.links().is_none() && nodes > 1 && nodes == system.nodes().len();
    is_shared.then(|| Ingredient::SharedFault(kind.clone())).into_iter().chain([Ingredient::Fault(kind)])
}

/// The `faults` of a dense run, its recipe, and what `plan` has drawn, in a few lines.
pub(super) fn words(strike: &Strike, plan: &Plan, faults: &[&Fault], stack: &dyn Stack) -> Vec<String> {
    let mut lines = vec![describe::kinds(faults.iter().copied())];
    lines.extend(strike.recipe.iter().map(|(_, words)| words.clone()));
    let changed = usual::changed(plan, stack);
    lines.extend(changed.iter().map(|changed| format!("with {} = {}", changed.name, changed.value)));
    lines
}
