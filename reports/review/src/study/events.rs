//! The effect of each event, and common-cause failures.

use super::{Study, groups, heaviest, measured, weighted};
use crate::answer::{BlastRadius, CommonCause, DependencyAnswer, EventAnswer, Figure};
use crate::compose::{self, Seen};
use crate::file::{Dependency, Measure};
use crate::models::intervals::{bound_after_none, clopper_pearson};
use crate::models::real;
use crate::outcome::Outcome;
use crate::strata::Strata;
use crate::worlds::{self, Factor};
use std::collections::BTreeSet;

impl Study<'_> {
    pub(super) fn events(&self, shared: &[Seen<'_>]) -> Vec<EventAnswer> {
        self.review
            .events
            .iter()
            .zip(groups(shared))
            .map(|(event, seen)| {
                let known = weighted(&seen);
                let per_year: f64 = seen.iter().map(|one| one.stratum.per_year).sum();
                let hours = event.lasting.hours_mean();
                let settled = compose::a_year(&seen, |one, outcome| {
                    outcome.settled_share() * one.stratum.hours / hours
                });
                let mut places = Vec::from_iter(seen.iter().filter_map(|one| one.stratum.place.clone()));
                places.dedup();
                let in_runs = compose::simulated(&seen);
                EventAnswer {
                    name: event.name.clone(),
                    places,
                    mechanism: event.injection.kind,
                    cause: event.cause,
                    per_year,
                    per_year_interval: [event.rate.per_year_low, event.rate.per_year_high]
                        .map(|end| end.map(|end| end * per_year / event.rate.per_year)),
                    hours,
                    hours_interval: event.lasting.hours_range,
                    planned: event.is_planned,
                    source: event.source.clone(),
                    runs: in_runs.iter().flat_map(Seen::known).count() as u64,
                    loss: self.loss(&in_runs, per_year),
                    lost_most: known.iter().map(|(_, outcome)| outcome.lost).max().unwrap_or(0),
                    down_hours: self.down_hours(&seen, per_year),
                    down_share: settled / per_year,
                    recovery_seconds: recoveries(&known),
                    stall: None,
                    replay: heaviest(&seen, &[Measure::Loss, Measure::Downtime]),
                }
            })
            .collect()
    }

    /// The probability that an event loses requests. `seen` are its locations, at which it happens `per_year` times in all.
    fn loss(&self, seen: &[Seen<'_>], per_year: f64) -> Figure {
        if seen.is_empty() {
            return Figure::None { reason: "not measured".to_owned() };
        }
        let known = weighted(seen);
        // Runs that weigh the same are one sample, with an exact interval.
        if known.windows(2).all(|pair| (pair[0].0 / pair[1].0 - 1.0).abs() < 1e-9) {
            let hits = known.iter().filter(|(_, outcome)| outcome.lost > 0).count();
            return chance(hits as u64, known.len() as u64, self.review.confidence);
        }
        self.a_year(Measure::Loss, seen).map(|losses| (losses / per_year).min(1.0))
    }

    /// Its hours of downtime each time, with the range of its duration.
    fn down_hours(&self, seen: &[Seen<'_>], per_year: f64) -> Figure {
        let times = worlds::total(seen, |_, _, _| 1.0);
        let (down, lasted) =
            (worlds::total(seen, measured(Measure::Downtime)), worlds::total(seen, |_, _, hours| hours));
        let figure = self.a_year(Measure::Downtime, seen).map(|hours| hours / per_year);
        self.worlds.widen(figure, |world| down(world) / times(world), |world| lasted(world) / times(world))
    }

    pub(super) fn dependencies(&self) -> Vec<DependencyAnswer> {
        let answer = |one: &Dependency| DependencyAnswer {
            name: one.name.clone(),
            per_year: one.rate.per_year,
            per_year_interval: [one.rate.per_year_low, one.rate.per_year_high],
            hours: one.lasting.hours_mean(),
            share: one.share,
            source: one.source.clone(),
        };
        self.review.dependencies.iter().map(answer).collect()
    }

    pub(super) fn common_causes(&self, shared: &[Seen<'_>]) -> Vec<CommonCause> {
        let roles = self.review.claimed_roles();
        let mechanisms: BTreeSet<&str> =
            self.review.events.iter().map(|event| event.injection.kind).collect();
        let mut causes = Vec::new();
        for role in roles {
            let of = |mechanism: Option<&str>| {
                let kind = |one: &Seen<'_>| {
                    let event = self
                        .review
                        .events
                        .iter()
                        .find(|event| one.stratum.event.as_ref() == Some(&event.name));
                    event.map(|event| event.injection.kind)
                };
                let seen: Vec<Seen<'_>> = shared
                    .iter()
                    .filter(|one| !self.strata.is_planned(one.stratum) && one.stratum.known().is_none())
                    .filter(|one| mechanism.is_none() || kind(one) == mechanism)
                    .cloned()
                    .collect();
                self.common_cause(role, mechanism.unwrap_or("all"), &seen)
            };
            // A single node has none to fail with.
            if crate::replicas::count(&self.review.topology, role) == 1 {
                continue;
            }
            causes.extend(of(None));
            let each: Vec<CommonCause> =
                mechanisms.iter().filter_map(|mechanism| of(Some(mechanism))).collect();
            // The only mechanism would repeat `all`.
            if each.len() > 1 {
                causes.extend(each);
            }
        }
        causes
    }

    fn common_cause(&self, role: &str, mechanism: &str, seen: &[Seen<'_>]) -> Option<CommonCause> {
        let taken = |one: &Seen<'_>, outcome: &Outcome| self.strata.down_at_once(one.stratum, outcome, role);
        let most = seen.iter().flat_map(|one| one.known().map(move |outcome| taken(one, outcome))).max();
        let most = most.filter(|most| *most > 0)?;
        let runs = seen.iter().flat_map(Seen::known).count() as u64;
        let failures = |least: u32| {
            worlds::total(seen, move |one, outcome, _| {
                f64::from(Some(taken(one, outcome)).filter(|nodes| *nodes >= least).unwrap_or(0))
            })
        };
        let (all, together) = (failures(1), failures(2));
        let beta = match most {
            1 => chance(0, runs, self.review.confidence),
            _ => self.computed(|world: &[Factor]| together(world) / all(world)),
        };
        let of_size =
            |size| compose::a_year(seen, |one, outcome| f64::from(u8::from(taken(one, outcome) == size)));
        let events: Vec<f64> = (1..=most).map(of_size).collect();
        let whole: f64 = events.iter().sum();
        Some(CommonCause {
            role: role.to_owned(),
            mechanism: mechanism.to_owned(),
            beta,
            alphas: events.iter().map(|events| Some(events / whole).filter(|alpha| *alpha > 0.0)).collect(),
            runs,
            replay: heaviest(seen, &[Measure::Loss, Measure::Downtime]),
        })
    }
}

/// Median, p90 and p99 of the seconds until the service was back; `None` where it wasn't.
fn recoveries(known: &[(f64, &Outcome)]) -> [Option<f64>; 3] {
    let seconds =
        |outcome: &Outcome| if outcome.recovered { outcome.recovery_seconds } else { f64::INFINITY };
    let mut times: Vec<(f64, f64)> =
        known.iter().map(|(weight, outcome)| (*weight, seconds(outcome))).collect();
    times.sort_by(|one, other| one.1.total_cmp(&other.1));
    [0.5, 0.9, 0.99].map(|share| {
        let mut reached = 0.0;
        let (_, seconds) = times.iter().find(|(weight, _)| {
            reached += weight;
            reached >= share - 1e-9
        })?;
        seconds.is_finite().then_some(*seconds)
    })
}

/// A probability from `hits` in `runs`.
pub(super) fn chance(hits: u64, runs: u64, confidence: f64) -> Figure {
    if runs == 0 {
        return Figure::None { reason: "none of its runs ended".to_owned() };
    }
    let exact = if hits == 0 {
        bound_after_none(runs, confidence).map(|below| {
            let reason = format!("0 in {runs} is below 3/{runs}");
            Figure::Below { below, seen: None, runs, reason }
        })
    } else {
        clopper_pearson(hits, runs, confidence).map(|interval| Figure::Estimated {
            value: real(hits) / real(runs),
            interval,
            runs,
            effective_sample_size: real(runs),
        })
    };
    exact.unwrap_or_else(|error| Figure::None { reason: error.to_string() })
}

/// The event that took most nodes down at once.
pub(super) fn blast_radius(strata: &Strata<'_>, shared: &[Seen<'_>]) -> Option<BlastRadius> {
    let mut largest: Option<BlastRadius> = None;
    for seen in shared {
        let Some(plan) = seen.stratum.plans.first() else { continue };
        let of =
            u32::try_from(plan.nodes.iter().filter(|node| !node.is_client()).count()).unwrap_or(u32::MAX);
        for outcome in seen.known() {
            let nodes: u32 = outcome
                .down_at_once
                .keys()
                .filter(|role| plan.nodes.iter().any(|node| !node.is_client() && node.role == **role))
                .map(|role| strata.down_at_once(seen.stratum, outcome, role))
                .sum::<u32>()
                .min(of);
            let unserved = 1.0 - outcome.served.iter().copied().fold(1.0, f64::min);
            let larger = largest.as_ref().is_none_or(|one| (nodes, unserved) > (one.nodes, one.unserved));
            if larger {
                largest = Some(BlastRadius { event: seen.stratum.name.clone(), nodes, of, unserved });
            }
        }
    }
    largest
}
