//! Causes in software: bad releases, bad configuration and poison. Their outcomes come from runs that a survey has made, or else
//! from a model.
//!
//! All count for the headline. A guessed rate is marked, and alone changes no exit code.
//!
//! In the model, each flaw is played through the model of Kubernetes' controllers, with the team's rollout strategy, probes,
//! `minReadySeconds`, and the pauses and analyses of Argo Rollouts.

use crate::deployed::RUN;
use crate::file::{Event, Frequency, Lasting, Review};
use crate::models::real;
use crate::outcome::{Below, Outcome};
use crate::strata::{Origin, Stratum};
use catalogue::spread::Losses;
use std::collections::BTreeMap;
use std::ops::Range;

/// The flaw of an [`Exposure`] whose outcome is that of a run.
pub const MEASURED: &str = "measured";

/// What a system's software adds to its review.
#[derive(Clone, Debug, Default)]
pub struct Software {
    /// What can go wrong.
    pub exposures: Vec<Exposure>,
    /// The same with each cure of a deployed system.
    pub cured: Vec<Vec<Exposure>>,
    /// By the name of a stop with a quorum, the replicas that a request needs.
    pub quorums: BTreeMap<String, u32>,
}

/// One way in which a cause hits one workload or ConfigMap.
#[derive(Clone, Debug)]
pub struct Exposure {
    /// The inputs of its event.
    pub frequency: Frequency,
    /// The workload or ConfigMap.
    pub place: String,
    /// How a change is bad, as a phrase; empty for poison, and [`MEASURED`] if runs have shown its outcome.
    pub flaw: &'static str,
    /// How often it happens in this way.
    pub per_year: f64,
    /// Where it counts.
    pub standing: Standing,
    /// What users see.
    pub outcome: Outcome,
}

/// Where an [`Exposure`] counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Standing {
    /// In the headline, and for the exit code.
    Headline,
    /// In the headline alone, since its rate is a guess.
    Guessed,
    /// Only for the worth of safeguards, since runs have it in the headline already.
    InRuns,
}

impl Software {
    /// The exposures that the headline has.
    pub fn counted(&self) -> impl Iterator<Item = &Exposure> {
        self.exposures.iter().filter(|one| one.standing != Standing::InRuns)
    }
}

impl Review {
    /// Adds the events of `exposures`, which none of its mitigations changes.
    pub fn expose(&mut self, exposures: Vec<Exposure>) -> Software {
        for one in &exposures {
            if self.events.iter().all(|event| event.name != one.frequency.title()) {
                let mut event = crate::deployed::event(&one.frequency, one.lasting());
                event.injection.kind = Event::MODELLED;
                self.events.push(event);
            }
        }
        let cures = self.mitigations.len();
        Software { cured: vec![exposures.clone(); cures * (cures + 1) / 2], exposures, ..Software::default() }
    }
}

impl Exposure {
    /// Its hours of downtime a year.
    pub fn down_hours(&self) -> f64 {
        self.per_year * self.outcome.down_hours(self.lasting().hours_mean())
    }

    pub(crate) fn lasting(&self) -> Lasting {
        self.frequency.lasting.unwrap_or_default()
    }

    /// Its stratum, if its event has this `index` among the review's inputs.
    pub(crate) fn stratum(&self, index: usize) -> Stratum {
        Stratum {
            name: format!("{}: {} {}", self.frequency.title(), self.place, self.flaw),
            event: Some(self.frequency.title()),
            place: Some(self.place.clone()),
            per_year: self.per_year,
            hours: self.lasting().hours_mean(),
            origin: Origin::Modelled(index, Box::new(self.outcome.clone())),
            plans: Vec::new(),
        }
    }
}

/// The outcome of a run with these `losses`. What still fails at its end goes on until a person ends the cause.
pub fn measured(losses: &Losses) -> Outcome {
    let is_down = 1.0 - losses.lasting_share < RUN.down_below;
    Outcome {
        lost: losses.writes,
        fault_seconds: losses.watched_seconds,
        down_within_seconds: losses.down_seconds,
        settled_seconds: 1.0,
        down_settled_seconds: losses.lasting_share,
        below: Below {
            within_seconds: losses.down_seconds,
            settled_seconds: f64::from(u8::from(is_down)),
            after_seconds: 0.0,
        },
        recovered: true,
        drained: true,
        ..Outcome::default()
    }
}

/// The outcome of a cause that lasts for `seconds`. `failures` has the seconds in which requests fail, with their share.
pub fn outcome(seconds: u64, failures: &[(Range<u64>, f64)]) -> Outcome {
    let sums = |weight: fn(f64) -> f64| {
        [0..seconds, seconds / 2..seconds, seconds..u64::MAX].map(|part| {
            let common =
                |time: &Range<u64>| time.end.min(part.end).saturating_sub(time.start.max(part.start));
            failures.iter().fold(0.0, |sum, (time, share)| sum + real(common(time)) * weight(*share))
        })
    };
    let [down_within_seconds, down_settled_seconds, down_after_seconds] = sums(|share| share);
    let [within_seconds, settled_seconds, after_seconds] =
        sums(|share| f64::from(1.0 - share < RUN.down_below));
    Outcome {
        fault_seconds: real(seconds),
        settled_seconds: real(seconds - seconds / 2),
        down_within_seconds,
        down_settled_seconds,
        down_after_seconds,
        below: Below { within_seconds, settled_seconds, after_seconds },
        recovery_seconds: real(failures.last().map_or(0, |(time, _)| time.end.saturating_sub(seconds))),
        recovered: true,
        drained: true,
        ..Outcome::default()
    }
}
