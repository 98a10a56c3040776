//! What causes in software cost, and what helps against them.

use super::{ClaimVerdict, Figure, Grounds};
use crate::file::Unsimulated;
use serde::Serialize;
use std::collections::BTreeMap;

/// Causes in software, and what a review's headline rests on.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub struct SoftwareAnswer {
    /// The causes, the costliest first.
    pub causes: Vec<SoftwareCause>,
    /// By name, the verdicts of the claims without the causes whose rates are guesses, if there are such.
    pub verdicts_without_guesses: BTreeMap<String, ClaimVerdict>,
    /// What the headline rests on.
    pub grounds: Grounds,
    /// What changes would save, the largest first.
    pub advice: Vec<Saving>,
    /// The team's inputs that no figure has.
    pub unsimulated: Vec<Unsimulated>,
    /// By the name of a stop with a quorum, the replicas that a request needs.
    pub quorums: BTreeMap<String, u32>,
    /// What a further replica saves: by P^N, and by the simulation.
    pub replica: Option<[Saving; 2]>,
    /// What each safeguard saves, and all together.
    pub safeguards: Vec<Saving>,
    /// For stand-ins: the seconds of a slower start, and the hours a year that it adds.
    pub slow_start: Option<(u64, f64)>,
}

/// One cause at all its places.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub struct SoftwareCause {
    /// Its event.
    pub name: String,
    /// The kind of that.
    pub kind: &'static str,
    /// Its workloads or ConfigMaps.
    pub places: Vec<String>,
    /// Whether the headline has it, which is always so.
    pub in_headline: bool,
    /// Frequency per year at all places (input).
    pub per_year: f64,
    /// The range of that.
    pub per_year_interval: [Option<f64>; 2],
    /// Hours until a person ends it (input).
    pub hours: f64,
    /// The range of that.
    pub hours_interval: [Option<f64>; 2],
    /// Source of the inputs.
    pub source: String,
    /// Hours of downtime per year.
    pub down_hours: f64,
    /// The same by the flaw of a change.
    pub by_flaw: BTreeMap<&'static str, f64>,
}

/// The downtime that a change removes, at the given inputs.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub struct Saving {
    /// The change.
    pub name: String,
    /// Hours per year, or why there are none.
    pub hours: Figure,
    /// For a safeguard: those that it saves once all others are in place.
    pub hours_with_others: Option<f64>,
}
