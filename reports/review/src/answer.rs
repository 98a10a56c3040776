//! The answer of a review: every number with its interval and number of runs.

mod claim;
mod figure;
mod grounds;
mod software;

pub use claim::{COLUMNS, ClaimAnswer, Column, Kept, Link, Open};
pub use figure::{ClaimVerdict, Figure};
pub use grounds::{Certainty, Doubt, Grounds, Guess, Idle, Need, Uncounted};
pub use software::{Saving, SoftwareAnswer, SoftwareCause};

pub(super) use claim::HEADS;

use super::file::{Measure, Production, Run};
use super::models::Interval;
use catalogue::spread::{Row, SharedCause};
use serde::Serialize;
use std::collections::BTreeMap;

/// A review's answer.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub struct Answer {
    /// The review.
    pub review: String,
    /// What it is about.
    pub why: String,
    /// The horizon, in hours.
    pub horizon_hours: f64,
    /// The confidence of every interval.
    pub confidence: f64,
    /// The settings of its runs.
    pub run: Run,
    /// The first seed.
    pub first_seed: u64,
    /// Seeds of each event.
    pub seeds: u64,
    /// Number of different runs that the review needs.
    pub runs: u64,
    /// Number of runs made. Smaller if the review was interrupted.
    pub made: u64,
    /// Runs without an outcome, with the reason.
    pub failed: Vec<String>,
    /// What power, config and poison do to the system.
    pub rows: Vec<Row>,
    /// The claims with their verdicts.
    pub claims: Vec<ClaimAnswer>,
    /// For a deployed system: what a request needs, the entrance first.
    pub way: Vec<super::deployed::Stop>,
    /// Whether stand-ins ran in place of its programs, so that only its manifests are judged.
    pub has_stand_ins: bool,
    /// For a deployed system: what the figures lack, so that they may be too good.
    pub caveats: Vec<String>,
    /// Hours of downtime per year, with planned maintenance.
    pub down_hours: Figure,
    /// Probability of losing acknowledged requests within the horizon.
    pub loss: Figure,
    /// Causes in software, and what the figures above rest on.
    pub software: SoftwareAnswer,
    /// The effect of each event.
    pub events: Vec<EventAnswer>,
    /// The services that aren't simulated.
    pub dependencies: Vec<DependencyAnswer>,
    /// Downtime by phase, if any event says how long detection or response take.
    pub phases: Vec<Phase>,
    /// Outages that happened, beside their simulation.
    pub past_outages: Vec<PastAnswer>,
    /// Causes of loss and downtime, by importance.
    pub contributors: Vec<Contributor>,
    /// Share of the downtime after the end of its trigger.
    pub after_trigger: Option<f64>,
    /// The largest effect of a single event.
    pub blast_radius: Option<BlastRadius>,
    /// Common-cause failures by role, for all mechanisms and for each.
    pub common_causes: Vec<CommonCause>,
    /// The effect of mitigations.
    pub mitigations: Vec<MitigationAnswer>,
    /// Claims over the number of replicas.
    pub floors: Vec<Floor>,
    /// Minimal cut sets.
    pub minimal_sets: Vec<MinimalSet>,
    /// What production has shown.
    pub production: Option<Production>,
    /// Data for the page's pictures.
    pub curves: Curves,
    /// Known answers beside those of this build.
    pub known_answers: Vec<super::known::Known>,
    /// What the figures leave out.
    pub not_modelled: Vec<String>,
}

impl Answer {
    /// The hours a year in which P^N leaves fewer than `needed` of these `replicas`.
    pub fn hours_by_formula(&self, replicas: u32, needed: u32) -> Option<f64> {
        let mut nodes = self.claims.first()?.nodes?;
        nodes.nodes = replicas;
        Some(nodes.share_from((replicas + 1).saturating_sub(needed)) * super::models::HOURS_PER_YEAR)
    }

    /// Marks the events with these `names` as guessed.
    pub fn mark_guessed(&mut self, names: impl IntoIterator<Item = String>) {
        let grounds = &mut self.software.grounds;
        grounds.guessed.extend(names);
        let causes = self.contributors.iter().filter(|one| one.measure == Measure::Downtime);
        let all: f64 = causes.clone().map(|one| one.per_year).sum();
        let guessed = causes.filter(|one| grounds.guessed.contains(&one.name));
        grounds.guessed_share = (all > 0.0).then(|| guessed.fold(0.0, |sum, one| sum + one.per_year) / all);
    }

    /// The verdict of `claim` that counts for the exit code. Guessed causes in software alone decide none.
    pub fn binding_verdict(&self, claim: &ClaimAnswer) -> ClaimVerdict {
        match claim.correlated.verdict {
            ClaimVerdict::Met => ClaimVerdict::Met,
            verdict => self.software.verdicts_without_guesses.get(&claim.name).copied().unwrap_or(verdict),
        }
    }

    /// Whether it follows from a review file, whose keys the reader can change.
    pub(crate) fn has_file(&self) -> bool {
        self.way.is_empty() && !self.software.grounds.is_cluster
    }

    /// All references to plans.
    pub fn replays_mut(&mut self) -> Vec<&mut String> {
        let claims =
            self.claims.iter_mut().flat_map(|one| one.columns_mut().map(|column| &mut column.replay));
        let floors = self.floors.iter_mut().flat_map(|one| &mut one.steps);
        let floors = floors.flat_map(|one| [&mut one.twin_replay, &mut one.replay]);
        let trials = self.rows.iter_mut().flat_map(|row| {
            row.trials.iter_mut().chain(row.remedies.iter_mut().map(|remedy| &mut remedy.then))
        });
        claims
            .chain(floors)
            .chain(trials.map(|one| &mut one.run))
            .chain(self.events.iter_mut().map(|one| &mut one.replay))
            .chain(self.past_outages.iter_mut().map(|one| &mut one.replay))
            .chain(self.contributors.iter_mut().map(|one| &mut one.replay))
            .chain(self.common_causes.iter_mut().map(|one| &mut one.replay))
            .chain(self.mitigations.iter_mut().map(|one| &mut one.replay))
            .chain(self.minimal_sets.iter_mut().map(|one| &mut one.replay))
            .flatten()
            .collect()
    }
}

/// Data for the page's pictures.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub struct Curves {
    /// By role: share of time with at least 1, 2, … nodes down.
    pub down_at_once: Vec<DownAtOnce>,
    /// Distribution of a year's downtime.
    pub year: Option<Year>,
    /// By event: mean share of requests served in each second.
    pub served: Vec<Served>,
    /// By event: total downtime per year if its frequency is low or high.
    pub tornado: Vec<Tornado>,
}

/// How many nodes of a role are down at once.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub struct DownAtOnce {
    /// The role.
    pub role: String,
    /// By formula, for independent failures.
    pub formula: Vec<f64>,
    /// With all causes.
    pub correlated: Vec<f64>,
}

/// The distribution of a year's downtime.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub struct Year {
    /// Number of simulated years.
    pub years: u64,
    /// Share of years with any downtime.
    pub any: f64,
    /// Share of years with more than a minute.
    pub over_a_minute: f64,
    /// Share of years, and the hours that they exceed.
    pub exceeded: Vec<(f64, f64)>,
}

/// The course of an event.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub struct Served {
    /// The event.
    pub event: String,
    /// Its start and end in seconds.
    pub acts: [f64; 2],
    /// Mean share of requests served, by second.
    pub shares: Vec<f64>,
}

/// Sensitivity of a year's downtime to an event's frequency or duration.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub struct Tornado {
    /// The event.
    pub event: String,
    /// Whether its duration varies, and not its frequency.
    pub of_duration: bool,
    /// Whether the input gives the range. Otherwise it is half to twice the frequency.
    pub given: bool,
    /// Hours at the lower end.
    pub low: f64,
    /// Hours at the upper end.
    pub high: f64,
}

/// The effect of an event.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub struct EventAnswer {
    /// Its name.
    pub name: String,
    /// Its locations, if there are several.
    pub places: Vec<String>,
    /// The kind of fault.
    pub mechanism: &'static str,
    /// The shared cause in whose row it counts.
    pub cause: Option<SharedCause>,
    /// Frequency per year over all locations (input).
    pub per_year: f64,
    /// The range of that, if given.
    pub per_year_interval: [Option<f64>; 2],
    /// Mean duration in hours (input).
    pub hours: f64,
    /// The range of that, if given.
    pub hours_interval: [Option<f64>; 2],
    /// Whether it is planned maintenance.
    pub planned: bool,
    /// Source of the inputs.
    pub source: String,
    /// Number of runs.
    pub runs: u64,
    /// Probability of losing acknowledged requests.
    pub loss: Figure,
    /// Maximum number of requests lost in one run.
    pub lost_most: u64,
    /// Hours of downtime per event.
    pub down_hours: Figure,
    /// Share of requests that fail in the event's steady state.
    pub down_share: f64,
    /// Seconds from its end until the service stays up: median, p90, p99; `None` if that is after the end of the load.
    pub recovery_seconds: [Option<f64>; 3],
    /// If it is asked for: seconds without any answer, and their probability.
    pub stall: Option<(f64, Figure)>,
    /// Plan of the run with the most losses, or the longest downtime.
    pub replay: Option<String>,
}

/// A service that isn't simulated. All figures are inputs.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub struct DependencyAnswer {
    /// Its name.
    pub name: String,
    /// Outages per year.
    pub per_year: f64,
    /// The range of that, if given.
    pub per_year_interval: [Option<f64>; 2],
    /// Their mean duration.
    pub hours: f64,
    /// The share of requests that need it.
    pub share: f64,
    /// Source of the figures.
    pub source: String,
}

/// A phase of all unplanned outages.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub struct Phase {
    /// `detection`, `response`, `repair`, or `failover and recovery`, which the service does by itself.
    pub name: &'static str,
    /// Hours of downtime per year that would go if it took no time.
    pub hours: Figure,
    /// Their share of all. Shares may add up to more than 1, since shorter failures also overlap less.
    pub share: f64,
}

/// An outage that happened, beside its simulation.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub struct PastAnswer {
    /// Its name.
    pub name: String,
    /// The report.
    pub source: String,
    /// Each thing that was reported.
    pub compared: Vec<Compared>,
    /// Number of runs.
    pub runs: u64,
    /// Plan of the run with the most losses, or the longest downtime.
    pub replay: Option<String>,
}

/// Something that was reported of an outage, and what its runs showed.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub struct Compared {
    /// What it is.
    pub what: &'static str,
    /// As reported.
    pub reported: String,
    /// As simulated.
    pub simulated: String,
    /// Whether they agree: shares within 10 points, times within a factor of two, and a loss or its absence in some run.
    pub agrees: bool,
}

/// The contribution of an event to a year.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub struct Contributor {
    /// Loss or downtime.
    pub measure: Measure,
    /// The event, or the overlapping failures.
    pub name: String,
    /// Losses or hours of downtime per year, as seen.
    pub per_year: f64,
    /// The same with its interval.
    pub figure: Figure,
    /// Whether its rank is certain: the intervals of the differences to all below it are above 0. `None` for the last.
    pub apart: Option<bool>,
    /// Its share of the total (Fussell–Vesely).
    pub share: f64,
    /// Factor by which the total would shrink without it (risk reduction worth); `None` if it is everything.
    pub reduction_worth: Option<f64>,
    /// The location that causes more than half of it, if there are several.
    pub mostly: Option<String>,
    /// Plan of the run that contributes most.
    pub replay: Option<String>,
}

/// The largest effect of a single event.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub struct BlastRadius {
    /// The event.
    pub event: String,
    /// Number of nodes down at once.
    pub nodes: u32,
    /// Number of all nodes.
    pub of: u32,
    /// Largest share of requests that failed within one second.
    pub unserved: f64,
}

/// Common-cause failures of a role, measured from the histories.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub struct CommonCause {
    /// The role.
    pub role: String,
    /// The kind of fault, or `all`.
    pub mechanism: String,
    /// β: share of a node's failures that came together with another's.
    pub beta: Figure,
    /// α_k: share of events that took exactly k nodes, weighted by frequency; `None` if no run showed one.
    pub alphas: Vec<Option<f64>>,
    /// Number of runs.
    pub runs: u64,
    /// Plan of the run that contributes most.
    pub replay: Option<String>,
}

/// The effect of one or two mitigations.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub struct MitigationAnswer {
    /// Their names.
    pub names: Vec<String>,
    /// The change as a patch, if hogwash has found it.
    pub patch: Option<String>,
    /// Pairs of runs, of the same event and seed.
    pub pairs: u64,
    /// Losses per year without it.
    pub losses_before: Figure,
    /// Change of losses per year.
    pub losses: Change,
    /// Hours of downtime per year without it.
    pub down_hours_before: Figure,
    /// Change of hours of downtime per year.
    pub down_hours: Change,
    /// Cost per year, if given for all of them.
    pub cost: Option<f64>,
    /// Hours of downtime that it avoids for each 1000 of that.
    pub hours_avoided_per_thousand: Option<f64>,
    /// Plan of the run that contributes most.
    pub replay: Option<String>,
}

/// A difference between pairs of runs.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub struct Change {
    /// With the mitigation, minus without it.
    pub value: f64,
    /// Its interval.
    pub interval: Interval,
}

/// A claim over the number of replicas.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub struct Floor {
    /// The claim.
    pub claim: String,
    /// What it is about.
    pub measure: Measure,
    /// N = 1, 2, …
    pub steps: Vec<FloorStep>,
    /// The number of replicas from which on further ones improve nothing by a tenth, if there is one.
    pub stops_helping: Option<u32>,
    /// Mitigations whose whole interval is an improvement.
    pub would_help: Vec<String>,
}

/// One number of replicas.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub struct FloorStep {
    /// N.
    pub replicas: u32,
    /// Number of replicas that must fail together.
    pub failures: u32,
    /// P^N.
    pub formula: Figure,
    /// Simulated with independent failures of the replicas only.
    pub twin: Figure,
    /// Simulated with all causes, without overlapping failures.
    pub correlated: Figure,
    /// Effective redundancy.
    pub effective_replicas: Option<f64>,
    /// Plan of the run that contributes most to `twin`.
    pub twin_replay: Option<String>,
    /// Plan of the run that contributes most to `correlated`.
    pub replay: Option<String>,
}

/// A minimal cut set: the service fails without it, and doesn't without any part of it.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub struct MinimalSet {
    /// Nodes or domains that lose power together.
    pub members: Vec<String>,
    /// Whether the service is down without them.
    pub down: bool,
    /// Whether acknowledged requests are lost.
    pub lost: bool,
    /// Number of runs that were down, and that lost requests.
    pub seen: BTreeMap<&'static str, u64>,
    /// Number of runs.
    pub runs: u64,
    /// Plan of the first run that showed it.
    pub replay: Option<String>,
}
