//! What the headline of a deployed system rests on.

use serde::Serialize;
use std::collections::BTreeSet;

/// What the headline of a deployed system rests on.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub struct Grounds {
    /// The entrance, what its requests need, and what they may need. A caller comes before what it calls.
    pub needs: Vec<Need>,
    /// The file in which the team can correct them.
    pub file: String,
    /// The doubt that matters most, if any could change a verdict, or double or halve the downtime.
    pub doubt: Option<Doubt>,
    /// The other doubts that matter, the largest first.
    pub further_doubts: Vec<Doubt>,
    /// Each workload that isn't counted, the costliest first.
    pub uncounted: Vec<Uncounted>,
    /// What requests may need, and no figure has.
    pub unrated: Vec<String>,
    /// The events whose rate or duration is hogwash's own.
    pub guessed: BTreeSet<String>,
    /// Their share of the downtime.
    pub guessed_share: Option<f64>,
    /// What a survey has measured, in sentences.
    pub surveyed: Vec<String>,
    /// Whether it has found poison whose rate the team hasn't given.
    pub has_unrated_poison: bool,
    /// The hours for which a store that has lost its data counts as down, and whether the team has given them.
    pub restore: Option<(f64, bool)>,
    /// The stores that lose their data with their pods, and that no patch can give a volume claim.
    pub unpatched_stores: Vec<String>,
    /// Whether it is of a [cluster](crate::servers), whose events and cures are hogwash's own.
    pub is_cluster: bool,
    /// What requests need that has one replica, and so no P^N.
    pub single: Vec<String>,
    /// The hours of downtime a year by formula.
    pub formula_hours: Option<f64>,
    /// The safeguards that are declared and do nothing.
    pub idle: Vec<Idle>,
}

/// A safeguard that is declared and does nothing.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub struct Idle {
    /// Its name.
    pub name: String,
    /// Why it does nothing, as a predicate.
    pub why: String,
    /// The hours of downtime a year that its correction saves, if runs have shown that.
    pub saved_hours: Option<f64>,
}

impl Idle {
    /// The one with this `name`.
    pub fn new(name: String, why: String, saved_hours: Option<f64>) -> Self {
        Self { name, why, saved_hours }
    }
}

/// A workload off the way of requests.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub struct Uncounted {
    /// Its name.
    pub name: String,
    /// The most hours of downtime a year that it would add: its own, or the difference that it makes if a question names it
    /// alone; `None` if its runs don't tell.
    pub hours: Option<f64>,
}

impl Uncounted {
    /// The workload with this `name`.
    pub fn new(name: String, hours: Option<f64>) -> Self {
        Self { name, hours }
    }
}

/// A dependency, or the entrance.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub struct Need {
    /// Its workloads.
    pub name: String,
    /// The index of its caller; `None` for the entrance.
    pub caller: Option<usize>,
    /// The replicas that can serve a request; `None` if the figures don't count it.
    pub replicas: Option<u32>,
    /// How it is known.
    pub certainty: Certainty,
    /// From what.
    pub evidence: String,
}

/// How a dependency is known.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Certainty {
    /// The programs have shown it.
    Measured,
    /// The manifests or the team say so.
    Stated,
    /// Nothing settles it.
    Guessed,
}

/// A guess about some workloads that may be wrong.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub struct Doubt {
    /// Their names.
    pub workloads: Vec<String>,
    /// What the headline takes for granted.
    pub guess: Guess,
    /// The hours of downtime a year if that is wrong.
    pub other_hours: f64,
}

/// What a headline guesses about some workloads.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Guess {
    /// Requests need them.
    Needed,
    /// Requests do without them.
    Unneeded,
    /// Users reach them only through the guessed entrance.
    NoEntrance,
    /// Their pods are replicas, and no shards.
    AnyPod,
    /// Only the pod that a setting names will do.
    NamedPod,
}

impl Guess {
    /// Whether the downtime is longer if it is wrong.
    pub fn is_optimistic(self) -> bool {
        matches!(self, Self::Unneeded | Self::AnyPod)
    }
}

impl Need {
    /// One that the figures don't count.
    pub fn new(name: String, caller: Option<usize>, certainty: Certainty, evidence: String) -> Self {
        Self { name, caller, replicas: None, certainty, evidence }
    }
}

impl Certainty {
    /// Its word.
    pub fn word(self) -> &'static str {
        match self {
            Self::Measured => "measured",
            Self::Stated => "stated",
            Self::Guessed => "guessed",
        }
    }
}

impl Doubt {
    /// The doubt about these `workloads`.
    pub fn new(workloads: Vec<String>, guess: Guess, other_hours: f64) -> Self {
        Self { workloads, guess, other_hours }
    }
}
