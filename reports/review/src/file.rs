//! Reads review files: claims, a topology, initiating events with frequencies and sources, and mitigations.
//!
//! As for scenario files, all errors are reported at once, and unknown keys are errors.

mod chain;
mod event;
mod experience;
mod frequencies;
mod inputs;
mod lasting;
mod logs;
mod outages;
mod records;

pub use super::promise::{Period, Promise};
pub use chain::Dependency;
pub use event::{Event, Place, Rate, Sizes};
pub use experience::{FleetLog, PastOutage, Production};
pub use frequencies::{FLAWS, Frequency};
pub use inputs::{Inputs, Needed, Safeguards, USUAL_CLAIM, USUAL_LOSS_CLAIM, Unsimulated};
pub use lasting::Lasting;
pub use records::{Components, LogFile, Records};

#[cfg(not(hogwash_lean))]
pub(super) use event::among;

use super::promise;

use scenarios::ScenarioError;
use scenarios::diagnostics::{Diagnostic, Diagnostics};
use scenarios::scenario::{self, Scenario, Variant};
use scenarios::section::{self, Log, Section};
use scenarios::value::{self, Wrong};
use sim::plan::{CLIENT_ROLE, NodePlan};
use sim::stack::Stack;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use toml::Spanned;
use toml::de::DeValue;

const SECOND: u64 = 1_000_000_000;
const HOUR: u64 = 3_600 * SECOND;
/// A hundred years.
const HORIZON_MAX_NS: u64 = 100 * 8_766 * HOUR;
/// Maximum simulated duration of a run.
const RUN_MAX_NS: u64 = 24 * HOUR;
/// Maximum number of seeds per event.
const SEEDS_MAX: u64 = 1_000_000;
/// Without stated seeds: those that an event may get on average, and those of mitigations.
const SEEDS_PLANNED: u64 = 32;
const MITIGATION_SEEDS: u64 = 2;
/// Maximum number of replicas of a claim. Each number of them that can be down is a stratum.
const REPLICAS_MAX: u32 = 32;
/// Minimum request rate. With fewer requests per second, one second can't show whether the service is up.
const RATE_MIN_PER_S: f64 = 4.0;

/// A review: claims about a stack, and events that may happen to it.
#[derive(Clone, Debug, PartialEq)]
pub struct Review {
    /// Its name.
    pub name: String,
    /// What is to be decided.
    pub why: String,
    /// The horizon for losses, in hours.
    pub horizon_hours: f64,
    /// Confidence level of all intervals.
    pub confidence: f64,
    /// Seeds per event. In [rounds](crate::study::Study::run_in_rounds), the most that it may get.
    pub seeds: u64,
    /// The first seed.
    pub base: u64,
    /// Settings of the runs.
    pub run: Run,
    /// Nodes, load and settings, without faults.
    pub topology: Scenario,
    /// The claims.
    pub claims: Vec<Claim>,
    /// The initiating events.
    pub events: Vec<Event>,
    /// Services that requests need, and that aren't simulated.
    pub dependencies: Vec<Dependency>,
    /// Outages that happened, to be set beside their simulation.
    pub past_outages: Vec<PastOutage>,
    /// Changes that may help.
    pub mitigations: Vec<Variant>,
    /// Seeds per event and mitigation.
    pub mitigation_seeds: u64,
    /// Whether pairs of mitigations are tried too.
    pub combinations: bool,
    /// Seeds per event for each number of replicas, if claims are to be tried over that.
    pub floor_seeds: Option<u64>,
    /// The largest of these numbers.
    pub floor_replicas: u32,
    /// Seeds per possible cut set, if these are wanted.
    pub set_seeds: Option<u64>,
    /// Experience from production.
    pub production: Option<Production>,
    /// Number of nodes of a role that can be repaired at once; `None` if that is no limit.
    pub repair_crews: Option<u32>,
    /// Cost of mitigations per year, by name.
    pub costs: BTreeMap<String, f64>,
}

/// Settings of a review's runs.
#[derive(Clone, Copy, Debug, PartialEq, serde::Serialize)]
#[serde(rename_all = "kebab-case")]
pub struct Run {
    /// Start of the event.
    pub at_ns: u64,
    /// Simulated duration of the event. Longer events are extrapolated.
    pub fault_ns: u64,
    /// Duration of the load after the event.
    pub after_ns: u64,
    /// Time limit to finish all work afterwards.
    pub drain_ns: u64,
    /// What makes a request good.
    pub good: Good,
    /// Time limit for that.
    pub served_within_ns: u64,
    /// Time with a smaller share of good requests is reported separately.
    pub down_below: f64,
}

/// What makes a request good.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Good {
    /// It is accepted.
    Accepted,
    /// The client receives its result.
    Answered,
}

impl Run {
    /// Duration of the load.
    pub fn duration_ns(&self) -> u64 {
        self.at_ns + self.fault_ns + self.after_ns
    }
}

/// A claim such as "N replicas, each fails with probability P, so P^N < R".
#[derive(Clone, Debug, PartialEq)]
pub struct Claim {
    /// Its name.
    pub name: String,
    /// What is to be decided.
    pub measure: Measure,
    /// The role whose nodes are the replicas.
    pub role: String,
    /// Number of replicas that must fail together.
    pub failures: u32,
    /// Other roles that each request needs, with the number of their nodes that must fail together.
    pub chain: BTreeMap<String, u32>,
    /// Whether the downtime of planned maintenance counts.
    pub with_planned: bool,
    /// R: the allowed probability of a loss within the horizon, share of failed requests, or share of periods that break the
    /// promise.
    pub target: f64,
    /// An availability promised for each month or other period; `None` if the target is for the long run.
    pub promise: Option<Promise>,
    /// P, the share of time that one node is down; by default derived from the events.
    pub node_unavailability: Option<f64>,
    /// Who claims it.
    pub source: Option<String>,
}

impl Claim {
    /// Its role and those of its chain, each with the number of nodes that must fail together.
    pub fn links(&self) -> impl Iterator<Item = (&str, u32)> {
        let chain = self.chain.iter().map(|(role, failures)| (role.as_str(), *failures));
        std::iter::once((self.role.as_str(), self.failures)).chain(chain)
    }
}

/// What has a frequency and a duration: an event, or the outages of a dependency.
#[derive(Clone, Copy, Debug)]
pub struct Input<'a> {
    /// Its name.
    pub name: &'a str,
    /// Frequency.
    pub rate: Rate,
    /// Duration.
    pub lasting: Lasting,
}

/// The subject of a claim.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Measure {
    /// Probability of losing an acknowledged request within the horizon.
    Loss,
    /// Share of requests that fail. A minute in which a third fails is 20 seconds of downtime.
    Downtime,
}

impl Review {
    /// The events, then the dependencies.
    pub fn inputs(&self) -> Vec<Input<'_>> {
        let events =
            self.events.iter().map(|one| Input { name: &one.name, rate: one.rate, lasting: one.lasting });
        let others = self.dependencies.iter().map(|one| Input {
            name: &one.name,
            rate: one.rate,
            lasting: one.lasting,
        });
        events.chain(others).collect()
    }

    /// The roles that claims are about.
    pub fn claimed_roles(&self) -> BTreeSet<&str> {
        self.claims.iter().flat_map(Claim::links).map(|(role, _)| role).collect()
    }

    /// Tries each event on this number of seeds, and each mitigation on no more.
    pub fn set_seeds(&mut self, seeds: u64) {
        self.seeds = seeds;
        self.mitigation_seeds = self.mitigation_seeds.min(seeds.max(2));
    }

    /// Parses a review of `stack`. `origin` is the file's path; relative paths start there.
    ///
    /// # Errors
    /// All errors of the file.
    pub fn parse(source: &[u8], origin: &str, stack: &dyn Stack) -> Result<Self, ScenarioError> {
        let source = std::str::from_utf8(source).map_err(|_| {
            ScenarioError::from(Diagnostics::new(origin, "", vec![Diagnostic::of_file("this is not UTF-8")]))
        })?;
        let log = Log::of_file(origin);
        let table = section::parse(source, &log);
        // After a syntax error, further errors would be noise.
        let readable = log.is_empty();
        let root = Section::root(table.get_ref(), "a review", &log);
        let review = if readable { read(&root, origin, stack) } else { None };
        match review {
            Some(review) if log.is_empty() => Ok(review),
            _ => Err(Diagnostics::new(origin, source, log.into_problems()).into()),
        }
    }

    /// The topologies in which every event must be possible: without mitigations, and with each.
    fn worlds(topology: &Scenario, mitigations: &[Variant]) -> Vec<(Option<String>, Vec<NodePlan>)> {
        let changed =
            mitigations.iter().map(|change| (Some(change.name.clone()), topology.with(change).plan_nodes()));
        std::iter::once((None, topology.plan_nodes())).chain(changed).collect()
    }
}

/// Whether the file `source` has this `key` at its top level.
pub fn states(source: &[u8], key: &str) -> bool {
    String::from_utf8_lossy(source).parse::<toml::Table>().is_ok_and(|table| table.contains_key(key))
}

fn read(root: &Section<'_>, origin: &str, stack: &dyn Stack) -> Option<Review> {
    let name = root.need("name", "name = \"region\"", value::text);
    let why = root.need("why", "why = \"what is to be decided, in a sentence\"", value::text);
    let horizon = root.need("horizon", "horizon = \"365d\"", value::duration(HOUR, HORIZON_MAX_NS));
    let confidence = root.get("confidence", value::share(0.5, 0.999_999));
    let seeds = root.get("seeds", value::whole(1, SEEDS_MAX));
    let base = root.get("first-seed", value::whole(0, u64::MAX));
    let run = run(root);
    let topology = topology(root, origin, stack);
    let mitigations = match &topology {
        Some(topology) => scenario::changes(root, "mitigation", stack, topology),
        None => {
            // Their changes are unknown.
            root.raw("mitigation");
            Vec::new()
        }
    };
    let seeds_of_mitigations = root.get("mitigation-seeds", value::whole(2, SEEDS_MAX));
    let combinations = root.get("combinations", value::flag);
    let floor = floor(root);
    let set_seeds = set_seeds(root);
    let production = experience::production(root);
    let repair_crews = root.get("repair-crews", value::whole(1, REPLICAS_MAX.into()));
    let costs = costs(root, &mitigations);
    let worlds = topology.as_ref().map(|topology| Review::worlds(topology, &mitigations));
    let events = event::read(root, worlds.as_deref());
    let dependencies = chain::read(root, &events);
    let past_outages = experience::past_outages(root, worlds.as_deref());
    if root.raw("claim").is_none() {
        root.log.push(Diagnostic::of_file("a review needs at least one `[[claim]]`").help(
            "add `[[claim]]` with `name`, `measure = \"loss\"`, `role = \"queue\"`, `failures = 3` and `target = 1e-9`",
        ));
    }
    let claims = claims(root, &|section| replicas(section, topology.as_ref()));
    root.finish();
    let seeds = seeds.map(Spanned::into_inner);
    Some(Review {
        name: name?.into_inner(),
        why: why?.into_inner(),
        horizon_hours: event::hours(horizon?.into_inner()),
        confidence: confidence.map_or(0.95, Spanned::into_inner),
        seeds: seeds.unwrap_or(SEEDS_PLANNED),
        base: base.map_or(0, Spanned::into_inner),
        run,
        topology: topology?,
        claims,
        events,
        dependencies,
        past_outages,
        mitigations,
        mitigation_seeds: seeds_of_mitigations
            .map(Spanned::into_inner)
            .or(seeds)
            .unwrap_or(MITIGATION_SEEDS)
            .max(2),
        combinations: combinations.is_some_and(Spanned::into_inner),
        floor_seeds: floor.map(|(seeds, _)| seeds),
        floor_replicas: floor.map_or(0, |(_, replicas)| replicas),
        set_seeds,
        production,
        repair_crews: repair_crews.and_then(|crews| u32::try_from(crews.into_inner()).ok()),
        costs,
    })
}

/// Reads what mitigations cost per year.
fn costs(root: &Section<'_>, mitigations: &[Variant]) -> BTreeMap<String, f64> {
    let Some(section) = root.section("mitigation-costs", "the costs of mitigations") else {
        return BTreeMap::new();
    };
    let cost =
        |one: &Variant| Some((one.name.clone(), section.get(&one.name, above_zero(1e15))?.into_inner()));
    let costs = mitigations.iter().filter_map(cost).collect();
    section.finish();
    costs
}

fn run(root: &Section<'_>) -> Run {
    let default = Run {
        at_ns: 10 * SECOND,
        fault_ns: 20 * SECOND,
        after_ns: 30 * SECOND,
        drain_ns: 60 * SECOND,
        good: Good::Accepted,
        served_within_ns: 2 * SECOND,
        down_below: 0.5,
    };
    let Some(section) = root.section("run", "the run") else { return default };
    let duration = |key: &str, least, otherwise| {
        section.get(key, value::duration(least, RUN_MAX_NS)).map_or(otherwise, Spanned::into_inner)
    };
    let run = Run {
        // The stack needs time to elect a leader.
        at_ns: duration("at", 2 * SECOND, default.at_ns),
        // Its second half must contain whole seconds.
        fault_ns: duration("fault", 4 * SECOND, default.fault_ns),
        after_ns: duration("after", SECOND, default.after_ns),
        drain_ns: duration("drain", SECOND, default.drain_ns),
        good: section
            .get("good", |value| match value::text(value).as_deref() {
                Ok("accepted") => Ok(Good::Accepted),
                Ok("answered") => Ok(Good::Answered),
                _ => Err(Wrong::expected("`accepted` or `answered`")),
            })
            .map_or(default.good, Spanned::into_inner),
        served_within_ns: duration("served-within", 1_000_000, default.served_within_ns),
        down_below: section
            .get("down-below", value::share(0.001, 1.0))
            .map_or(default.down_below, Spanned::into_inner),
    };
    if run.fault_ns / 2 < run.served_within_ns + SECOND {
        let title = "the fault is too short for how long a request may take";
        let place = section.place.clone().unwrap_or_default();
        let problem =
            Diagnostic::new(place, title, "its second half must be a second longer than `served-within`");
        section.log.push(problem.help("raise `fault`, or lower `served-within`"));
    }
    section.finish();
    run
}

fn topology(root: &Section<'_>, origin: &str, stack: &dyn Stack) -> Option<Scenario> {
    if root.raw("topology").is_none() {
        root.missing("topology", "topology = { scenario = \"steady/baseline\" }");
    }
    let section = root.section("topology", "the topology")?;
    let find = |name: &str| {
        let beside = Path::new(origin).parent().unwrap_or(Path::new("")).join(name);
        let path = if name.ends_with(".toml") { beside.display().to_string() } else { name.to_owned() };
        scenarios::library::find(&path, stack)
    };
    let topology = scenario::topology(&section, stack, &find)?;
    if topology.workload.rate_per_s < RATE_MIN_PER_S || topology.workload.clients == 0 {
        let title =
            format!("{} requests a second are too few to tell up from down", topology.workload.rate_per_s);
        let problem = Diagnostic::new(section.place.clone().unwrap_or_default(), title, "of this workload");
        section.log.push(problem.help(format!(
            "at least {RATE_MIN_PER_S}/s, as in `workload = {{ clients = 10, rate = \"20/s\" }}`"
        )));
    }
    Some(topology)
}

fn set_seeds(root: &Section<'_>) -> Option<u64> {
    let section = root.section("minimal-sets", "the minimal sets")?;
    let seeds = section.need("seeds", "seeds = 2", value::whole(1, SEEDS_MAX));
    section.finish();
    seeds.map(Spanned::into_inner)
}

fn floor(root: &Section<'_>) -> Option<(u64, u32)> {
    let section = root.section("floor", "the floor")?;
    let seeds = section.need("seeds", "seeds = 4", value::whole(1, SEEDS_MAX));
    let replicas = section.get("replicas", value::whole(1, REPLICAS_MAX.into()));
    section.finish();
    let replicas = replicas.map_or(7, Spanned::into_inner);
    Some((seeds?.into_inner(), u32::try_from(replicas).unwrap_or(REPLICAS_MAX)))
}

/// A claim's role, the number of its nodes that must fail together, and its chain.
type Replicas = (String, u32, BTreeMap<String, u32>);

fn claims(root: &Section<'_>, replicas: &dyn Fn(&Section<'_>) -> Option<Replicas>) -> Vec<Claim> {
    let sections = root.sections("claim", "a claim");
    let mut names = BTreeSet::new();
    let mut claims = Vec::new();
    for section in sections {
        let claim = claim(&section, replicas);
        section.finish();
        let Some(claim) = claim else { continue };
        if !names.insert(claim.name.clone()) {
            let place = section.place.clone().unwrap_or_default();
            let title = format!("two claims are called `{}`", claim.name);
            root.log.push(Diagnostic::new(place.start..place.start + 1, title, "taken by a claim above"));
        }
        claims.push(claim);
    }
    claims
}

fn claim(section: &Section<'_>, replicas: &dyn Fn(&Section<'_>) -> Option<Replicas>) -> Option<Claim> {
    let name = section.need("name", "name = \"three replicas lose nothing\"", value::text);
    let promise = promise::read(section);
    let promised = section.raw("availability").is_some();
    let read_measure = |value: &DeValue<'_>| match value::text(value).as_deref() {
        Ok("loss") if promised => Err(Wrong::expected("`downtime`, which an availability is about")),
        Ok("loss") => Ok(Measure::Loss),
        Ok("downtime") => Ok(Measure::Downtime),
        _ => Err(Wrong::expected("`loss` or `downtime`")),
    };
    let measure = if promised {
        section.get("measure", read_measure).or(Some(Spanned::new(0..0, Measure::Downtime)))
    } else {
        section.need("measure", "measure = \"loss\"", read_measure)
    };
    let replicas = replicas(section);
    let target = match (&promise, section.raw("target")) {
        (_, Some(target)) if promised => {
            let problem =
                Diagnostic::new(target.span(), "a claim has one target", "`availability` is given already");
            section.log.push(problem);
            None
        }
        _ if promised => promise.map(|promise| 1.0 - promise.kept_in),
        _ => section.need("target", "target = 1e-9", may_fail).map(Spanned::into_inner),
    };
    let node_unavailability = section.get("node-unavailability", value::share(0.0, 1.0));
    let source = section.get("source", value::text);
    let with_planned = section.get("with-planned", value::flag).is_some_and(Spanned::into_inner);
    let (role, failures, chain) = replicas?;
    Some(Claim {
        chain,
        with_planned,
        name: name?.into_inner(),
        measure: measure?.into_inner(),
        role,
        failures,
        target: target?,
        promise,
        node_unavailability: node_unavailability.map(Spanned::into_inner),
        source: source.map(Spanned::into_inner),
    })
}

fn replicas(section: &Section<'_>, topology: Option<&Scenario>) -> Option<Replicas> {
    let role = section.need("role", "role = \"queue\"", value::text);
    let nodes = role.as_ref().zip(topology).and_then(|(role, topology)| nodes_of(section, role, topology));
    let most = nodes.unwrap_or(REPLICAS_MAX);
    let failures = section.need("failures", "failures = 3", value::whole(1, most.into()));
    let chain = chain_of(section, role.as_ref().map(Spanned::get_ref), topology);
    Some((role?.into_inner(), u32::try_from(failures?.into_inner()).unwrap_or(REPLICAS_MAX), chain))
}

/// Reads the roles that a claim needs besides its `own`.
fn chain_of(claim: &Section<'_>, own: Option<&String>, topology: Option<&Scenario>) -> BTreeMap<String, u32> {
    let (Some(section), Some(topology)) = (claim.section("chain", "the chain"), topology) else {
        return BTreeMap::new();
    };
    let others = topology.nodes.iter().filter(|nodes| Some(&nodes.role) != own && nodes.role != CLIENT_ROLE);
    let link = |role: &String, count: u32| {
        let failures = section.get(role, value::whole(1, count.min(REPLICAS_MAX).into()))?;
        Some((role.clone(), u32::try_from(failures.into_inner()).ok()?))
    };
    let chain = others.filter_map(|nodes| link(&nodes.role, nodes.count)).collect();
    section.finish();
    chain
}

/// Parses a target, which is above 0 and at most a half.
fn may_fail(value: &DeValue<'_>) -> Result<f64, Wrong> {
    let help = "`target` is what may fail; what has to work is `availability = \"99.95 %\"`";
    match value::share(0.0, 1.0)(value).ok().filter(|share| *share > 0.0) {
        Some(share) if share <= 0.5 => Ok(share),
        Some(_) => Err(Wrong::expected("what may fail, at most 0.5").help(help)),
        None => Err(Wrong::expected("a number above 0, at most 1").help(help)),
    }
}

/// Parses a normal number above 0.
pub(super) fn above_zero(most: f64) -> impl Fn(&DeValue<'_>) -> Result<f64, Wrong> {
    move |value| {
        let inside = value::number(f64::MIN_POSITIVE, most)(value);
        inside.map_err(|_| Wrong::expected(format!("a number above 0, at most {most}")))
    }
}

/// Number of nodes of the claim's role.
fn nodes_of(section: &Section<'_>, role: &Spanned<String>, topology: &Scenario) -> Option<u32> {
    let roles = || topology.nodes.iter().map(|nodes| nodes.role.as_str());
    let Some(nodes) = topology.nodes.iter().find(|nodes| nodes.role == *role.get_ref()) else {
        section.log.push(section::unknown(role.span(), "role", role.get_ref(), "the topology", roles()));
        return None;
    };
    if nodes.count == 0 || nodes.count > REPLICAS_MAX {
        let title = format!("a claim about {} nodes of role `{}`", nodes.count, role.get_ref());
        let problem = Diagnostic::new(role.span(), title, format!("1 to {REPLICAS_MAX} can be reviewed"));
        section.log.push(problem);
        return None;
    }
    Some(nodes.count)
}
