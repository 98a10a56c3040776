//! Combines outcomes of runs into figures per year: strata weighted by their frequencies.

use super::alike;
use super::answer::{Change, Figure};
use super::batch::{Ran, Runs};
use super::models::intervals::{bound_after_none, two_sided_quantile};
use super::models::{HOURS_PER_YEAR, Interval, real};
use super::outcome::Outcome;
use super::rare::{self, Tally};
use super::strata::Stratum;
use sim::plan::Plan;
use std::collections::BTreeMap;

/// A stratum with the outcomes of its runs.
#[derive(Clone)]
pub struct Seen<'a> {
    /// The stratum.
    pub stratum: &'a Stratum,
    /// Outcomes in the order of the seeds; `None` if a run failed or is missing.
    pub outcomes: Vec<Option<&'a Outcome>>,
    /// How often each outcome counts: 1, unless it is asked what more runs like these would show.
    pub times: u64,
}

impl<'a> Seen<'a> {
    /// Pairs `strata` with their outcomes.
    pub fn all(strata: &'a [Stratum], runs: &'a Runs) -> Vec<Self> {
        let seen = |stratum: &'a Stratum| {
            let ran = stratum.plans.iter().map(|plan| runs.of(plan).and_then(Ran::outcome));
            Self { stratum, outcomes: ran.chain(stratum.known().map(Some)).collect(), times: 1 }
        };
        strata.iter().map(seen).collect()
    }

    /// The outcomes that exist.
    pub fn known(&self) -> impl Iterator<Item = &'a Outcome> {
        self.outcomes.iter().copied().flatten()
    }

    /// 1 if acknowledged requests were lost, else 0.
    pub fn lost(&self, outcome: &Outcome) -> f64 {
        if outcome.lost > 0 { 1.0 } else { 0.0 }
    }

    /// Hours of downtime, for an event of mean duration.
    pub fn down_hours(&self, outcome: &Outcome) -> f64 {
        outcome.down_hours(self.stratum.hours)
    }

    /// Hours below the stated share of service, for an event of mean duration.
    pub fn hours_below(&self, outcome: &Outcome) -> f64 {
        outcome.hours_below(self.stratum.hours)
    }

    fn tally(&self, measure: impl Fn(&Outcome) -> f64) -> Tally {
        let mut tally = Tally::default();
        self.known().for_each(|outcome| tally.record(measure(outcome)));
        tally.times(self.times)
    }

    /// Mean over its runs.
    pub fn mean(&self, measure: impl Fn(&Outcome) -> f64) -> f64 {
        let tally = self.tally(measure);
        if tally.runs == 0 { 0.0 } else { tally.sum / real(tally.runs) }
    }
}

/// The strata whose outcomes come from runs.
pub(crate) fn simulated<'a>(seen: &[Seen<'a>]) -> Vec<Seen<'a>> {
    seen.iter().filter(|one| one.stratum.known().is_none()).cloned().collect()
}

/// Losses per year.
pub fn losses(seen: &[Seen<'_>], confidence: f64) -> Figure {
    let without_runs = |one: &Seen<'_>| Some(one.stratum.per_year * one.lost(one.stratum.known()?));
    let known: f64 = seen.iter().filter_map(without_runs).sum();
    let seen = simulated(seen);
    let pools = alike::pools(&seen);
    let tallies: Vec<Tally> =
        pools.iter().map(|pool| pool[0].tally(|outcome| pool[0].lost(outcome))).collect();
    let per_year: Vec<f64> =
        pools.iter().map(|pool| pool.iter().map(|one| one.stratum.per_year).sum()).collect();
    let of_runs =
        figure(&pools, &tallies, &per_year, |strata| rare::probability(strata, &tallies, confidence));
    plus(of_runs, known, pools.is_empty() && known > 0.0, confidence)
}

/// The figure `of_runs`, with what is `known` without any. That may be all.
fn plus(of_runs: Figure, known: f64, is_all: bool, confidence: f64) -> Figure {
    let exactly = |value, high, runs| {
        let interval = Interval { low: known, high, confidence };
        Figure::Estimated { value, interval, runs, effective_sample_size: real(runs) }
    };
    match of_runs {
        _ if is_all => exactly(known, known, 0),
        figure if known <= 0.0 => figure,
        Figure::Below { below, seen, runs, .. } => exactly(known + seen.unwrap_or(0.0), known + below, runs),
        figure => figure.map(|value| value + known),
    }
}

/// Hours per year: `share` is the part of the event's duration plus `run_hours` that an outcome counts.
///
/// Outcomes are split into large ones (at least half of the hours) and small ones. The probability of a large one gets an exact
/// interval, which also bounds what stayed unseen. Within each class outcomes vary little, so the normal approximation is
/// enough. Strata are combined as in [`rare::probability`].
fn hours(
    seen: &[Seen<'_>],
    confidence: f64,
    run_hours: f64,
    share: impl Fn(&Seen<'_>, &Outcome) -> f64,
) -> Figure {
    let longest = |one: &Seen<'_>| one.stratum.hours + run_hours;
    let without_runs =
        |one: &Seen<'_>| Some(one.stratum.per_year * longest(one) * share(one, one.stratum.known()?));
    let known: f64 = seen.iter().filter_map(without_runs).sum();
    let is_all_known = !seen.is_empty() && seen.iter().all(|one| one.stratum.known().is_some());
    let seen = simulated(seen);
    let pools = alike::pools(&seen);
    let exposed = |one: &&Seen<'_>| one.stratum.per_year * longest(one);
    let per_year: Vec<f64> = pools.iter().map(|pool| pool.iter().map(exposed).sum()).collect();
    let parts: Vec<[Tally; 2]> = pools
        .iter()
        .zip(&per_year)
        .map(|(pool, whole)| {
            let mut parts = [Tally::default(); 2];
            for outcome in pool[0].known() {
                let hours: f64 = pool.iter().map(|one| exposed(one) * share(one, outcome)).sum();
                let share = if *whole > 0.0 { hours / whole } else { 0.0 };
                parts[usize::from(share >= 0.5)].record(share);
            }
            parts.map(|part| part.times(pool[0].times))
        })
        .collect();
    let tallies: Vec<Tally> = parts.iter().map(|[small, large]| small.and(large)).collect();
    let of_runs =
        figure(&pools, &tallies, &per_year, |strata| rare::mean_of_two_sorts(strata, &parts, confidence));
    plus(of_runs, known, is_all_known, confidence)
}

/// Hours of downtime per year; a run lasts `run_hours`.
pub fn down_hours(seen: &[Seen<'_>], confidence: f64, run_hours: f64) -> Figure {
    hours(seen, confidence, run_hours, |one, outcome| {
        one.down_hours(outcome) / (one.stratum.hours + run_hours)
    })
}

/// Hours per year below the stated share of service; a run lasts `run_hours`.
pub fn hours_below(seen: &[Seen<'_>], confidence: f64, run_hours: f64) -> Figure {
    hours(seen, confidence, run_hours, |one, outcome| {
        one.hours_below(outcome) / (one.stratum.hours + run_hours)
    })
}

/// Hours per year, of which an outcome counts the given `share`.
pub fn hours_with(seen: &[Seen<'_>], confidence: f64, share: impl Fn(&Seen<'_>, &Outcome) -> f64) -> Figure {
    hours(seen, confidence, 0.0, share)
}

fn figure(
    pools: &[Vec<&Seen<'_>>],
    tallies: &[Tally],
    weights: &[f64],
    estimate: impl Fn(&[rare::Stratum]) -> Result<rare::Estimate, rare::RareError>,
) -> Figure {
    if pools.is_empty() {
        return Figure::None { reason: "nothing happens here".to_owned() };
    }
    if tallies.iter().any(|tally| tally.runs == 0) {
        return Figure::None {
            reason: "runs are missing: the review was interrupted, or all of an event's failed".to_owned(),
        };
    }
    let strata: Vec<rare::Stratum> = pools
        .iter()
        .zip(weights)
        .map(|(pool, weight)| rare::Stratum { name: pool[0].stratum.name.clone(), weight: *weight })
        .collect();
    let raw = weights.iter().zip(tallies).map(|(weight, tally)| weight * tally.sum / real(tally.runs)).sum();
    let firsts: Vec<Seen<'_>> = pools.iter().map(|pool| pool[0].clone()).collect();
    let runs = alike::runs(&firsts);
    Figure::of(estimate(&strata).map(|estimate| rare::Estimate { runs, ..estimate }), raw, runs)
}

/// The change per year between two topologies, from pairs of runs with the same event, location and seed. Locations that only
/// one topology has count in full.
///
/// Pairs that agree don't prove that all would. So each stratum widens the interval by 3/n of an outcome as large as `largest`,
/// unless the event is the same run in both topologies. All strata without a difference are bounded together.
pub fn change(
    before: &[Seen<'_>],
    after: &[Seen<'_>],
    confidence: f64,
    largest: impl Fn(&Seen<'_>) -> f64,
    measure: impl Fn(&Seen<'_>, &Outcome) -> f64,
) -> Option<(Change, u64)> {
    let quantile = two_sided_quantile(confidence).ok()?;
    let a_year = |one: &Seen<'_>, outcome: &Outcome| one.stratum.per_year * measure(one, outcome);
    let known =
        |all: &[Seen<'_>]| all.iter().filter_map(|one| Some(a_year(one, one.stratum.known()?))).sum::<f64>();
    let mut value = known(after) - known(before);
    let (before, after) = (&simulated(before), &simulated(after));
    let called = |all: &[Seen<'_>], name: &str| all.iter().position(|one| one.stratum.name == name);
    let (firsts_before, firsts_after) = (alike::firsts(before), alike::firsts(after));
    // By the runs that they compare: the difference in each, and the most that one can be.
    let mut pools: BTreeMap<[Option<usize>; 2], (Vec<f64>, f64)> = BTreeMap::new();
    let mut add = |runs: [Option<usize>; 2], differences: Vec<f64>, most: f64| {
        let pool = pools.entry(runs).or_insert_with(|| (vec![0.0; differences.len()], 0.0));
        pool.0.iter_mut().zip(differences).for_each(|(sum, difference)| *sum += difference);
        pool.1 += most;
    };
    for (one, first) in before.iter().zip(firsts_before) {
        let most = one.stratum.per_year * largest(one);
        if let Some(place) = called(after, &one.stratum.name) {
            let other = &after[place];
            let both = one.outcomes.iter().zip(&other.outcomes);
            let differences = both.filter_map(|(was, is)| Some(a_year(other, (*is)?) - a_year(one, (*was)?)));
            let most = if are_the_same(one, other) {
                0.0
            } else {
                most.max(other.stratum.per_year * largest(other))
            };
            add([Some(first), Some(firsts_after[place])], differences.collect(), most);
        } else {
            add([Some(first), None], one.known().map(|was| -a_year(one, was)).collect(), most);
        }
    }
    for (other, first) in after.iter().zip(&firsts_after) {
        if called(before, &other.stratum.name).is_none() {
            let most = other.stratum.per_year * largest(other);
            add([None, Some(*first)], other.known().map(|is| a_year(other, is)).collect(), most);
        }
    }
    let (mut variance, mut hidden, mut unseen, mut pairs) = (0.0, 0.0, 0.0_f64, 0);
    for (runs, (differences, most)) in pools {
        let number = Some(differences.len() as u64).filter(|number| *number > 0)?;
        let count = real(number);
        let mean = differences.iter().sum::<f64>() / count;
        value += mean;
        let spread: f64 = differences.iter().map(|difference| (difference - mean).powi(2)).sum();
        variance += spread / (count - 1.0).max(1.0) / count;
        if differences.iter().all(|difference| *difference == 0.0) {
            // As for a probability of an event that was never seen.
            unseen = unseen.max(most * -(-bound_after_none(1, confidence).ok()?).ln_1p() / count);
        } else {
            hidden += (most * bound_after_none(number, confidence).ok()?).powi(2);
        }
        pairs += if runs.contains(&None) { 0 } else { number };
    }
    let half = ((quantile * quantile) * variance + hidden + unseen * unseen).sqrt();
    let interval = Interval { low: value - half, high: value + half, confidence };
    Some((Change { value, interval }, pairs))
}

/// Whether a mitigation leaves this stratum as it is: plans differ only in names of domains, and all outcomes are equal.
fn are_the_same(one: &Seen<'_>, other: &Seen<'_>) -> bool {
    let nameless = |plan: &Plan| {
        let mut plan = plan.clone();
        plan.nodes.iter_mut().for_each(|node| node.domains.clear());
        plan
    };
    let (plans, outcomes) = (&one.stratum.plans, &one.outcomes);
    !plans.is_empty()
        && one.stratum.per_year.total_cmp(&other.stratum.per_year).is_eq()
        && plans.iter().zip(&other.stratum.plans).all(|(one, other)| nameless(one) == nameless(other))
        && outcomes.iter().zip(&other.outcomes).all(|(one, other)| one == other)
}

/// The mean of `measure` per year, without an interval.
pub fn a_year(seen: &[Seen<'_>], measure: impl Fn(&Seen<'_>, &Outcome) -> f64) -> f64 {
    seen.iter().map(|one| one.stratum.per_year * one.mean(|outcome| measure(one, outcome))).sum()
}

/// Converts losses per year to the probability of at least one within `hours`.
pub fn within(per_year: Figure, hours: f64) -> Figure {
    per_year.map(|rate| -(-rate * hours / HOURS_PER_YEAR).exp_m1())
}

/// Converts hours per year to a share of time.
pub fn share_of_time(hours_a_year: Figure) -> Figure {
    hours_a_year.map(|hours| (hours / HOURS_PER_YEAR).min(1.0))
}

/// Nanoseconds in seconds.
#[expect(clippy::cast_precision_loss, reason = "seconds of a run")]
pub fn seconds(nanoseconds: u64) -> f64 {
    nanoseconds as f64 / 1e9
}

/// The quantile `share` of `times`; `None` if it falls on one that never ended.
pub fn quantile(times: &mut [f64], share: f64) -> Option<f64> {
    times.sort_by(f64::total_cmp);
    #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "an index of a list")]
    let place = ((real(times.len() as u64) * share).ceil() as usize).max(1) - 1;
    times.get(place).copied().filter(|time| time.is_finite())
}
