//! How much of a headline is a guess: its rates, and the dependency whose other answer changes it most.

use super::deployed::{Context, Entrance};
use super::needs::{self, Alternative, Way};
use super::surveyed::Surveyed;
use anyhow::Result;
use review::answer::{Answer, ClaimAnswer, Doubt, Grounds, Guess, Uncounted};
use review::file::{Inputs, Measure, Needed};
use survive::trial::Stop;

/// A doubt that changes no verdict matters if it changes the downtime by this factor, and by a minute a year.
const FACTOR: f64 = 2.0;
const HOURS_LEAST: f64 = 1.0 / 60.0;
/// The other answer gets this many times fewer seeds.
const FEWER_SEEDS: u64 = 6;
/// An uncounted workload joins the question if it costs this share of what the costliest does.
const COST_LEAST: f64 = 0.1;

/// The events of `answer` whose rate or duration `inputs` don't give.
pub(super) fn guessed(answer: &Answer, inputs: &Inputs) -> Vec<String> {
    // The events that follow from a rate of rollouts have no frequency of their own.
    let is_given = |name: &str| {
        let loses = answer.contributors.iter().any(|one| one.measure == Measure::Loss && one.name == name);
        let has_guessed_restore =
            loses && answer.software.grounds.restore.is_some_and(|(_, is_given)| !is_given);
        inputs.frequencies.iter().any(|one| one.title() == name && !one.has_guess()) && !has_guessed_restore
    };
    answer.events.iter().map(|event| event.name.clone()).filter(|name| !is_given(name)).collect()
}

fn value(claim: &ClaimAnswer) -> f64 {
    claim.correlated.figure.value().unwrap_or(0.0)
}

/// Whether `claim` and the `other` lie on different sides of their target.
fn crosses((claim, other): (&ClaimAnswer, &ClaimAnswer)) -> bool {
    (value(claim) < claim.target) != (value(other) < claim.target)
}

/// Whether `claim` would get another verdict as the `other`. That has fewer runs, so it only shifts the interval of the first.
fn turns((claim, other): (&ClaimAnswer, &ClaimAnswer)) -> bool {
    let figure = &claim.correlated.figure;
    let shifted = figure.clone().map(|end| end + value(other) - value(claim));
    shifted.against(claim.target) != figure.against(claim.target)
}

/// The workloads off `way`, each with its own downtime, the costliest first. An unknown cost may be the largest.
fn uncounted<'w>(
    entrance: &Entrance<'_>,
    way: &'w Way<'_>,
    seeds: u64,
) -> Result<Vec<(&'w Stop, Option<f64>)>> {
    let given = Inputs { dependencies: Vec::new(), claims: Vec::new(), ..entrance.context.given.clone() };
    let mut all = Vec::new();
    for (stop, subject) in way.uncounted() {
        let alone = Entrance::new(Context { given: &given, ..entrance.context }, &subject)?;
        all.push((stop, alone.own_hours(seeds)?));
    }
    all.sort_by(|one, other| other.1.unwrap_or(f64::MAX).total_cmp(&one.1.unwrap_or(f64::MAX)));
    Ok(all)
}

/// What the `answer` for `way` rests on. Its first doubt is one that crosses a target, or else the one with the largest factor.
pub(super) fn grounds(
    entrance: &Entrance<'_>,
    way: &Way<'_>,
    surveyed: &Surveyed,
    answer: &Answer,
) -> Result<Grounds> {
    let mut grounds = answer.software.grounds.clone();
    grounds.needs = way.needs();
    grounds.unrated = way.unrated();
    grounds.surveyed = surveyed.sentences();
    grounds.has_unrated_poison = !surveyed.poisons.is_empty()
        && entrance.inputs.frequencies.iter().all(|one| one.kind != "poison" || one.is_default);
    let hours = answer.down_hours.value().unwrap_or(0.0);
    let seeds = answer.seeds.div_ceil(FEWER_SEEDS);
    let uncounted = uncounted(entrance, way, seeds)?;
    let least = COST_LEAST * uncounted.iter().filter_map(|(_, hours)| *hours).fold(0.0, f64::max);
    let costly = uncounted.iter().filter(|(_, hours)| hours.is_some_and(|hours| hours >= least));
    let added = costly.map(|(stop, _)| (*stop).clone()).collect();
    grounds.uncounted =
        uncounted.iter().map(|(stop, hours)| Uncounted::new(needs::name(stop), *hours)).collect();
    grounds
        .unrated
        .extend(grounds.uncounted.iter().filter(|one| one.hours.is_none()).map(|one| one.name.clone()));
    let mut found = Vec::new();
    for Alternative { workloads, guess, subject } in way.alternatives(added) {
        let mut given = entrance.context.given.clone();
        if guess == Guess::AnyPod {
            given.quorums.extend(workloads.iter().map(|role| (role.clone(), Needed::All)));
        }
        let changed = Entrance::new(Context { given: &given, ..entrance.context }, &subject)?;
        let Some(other) = changed.estimate(seeds)? else {
            grounds.unrated.extend(workloads.into_iter().filter(|_| guess.is_optimistic()));
            continue;
        };
        let other_hours = other.down_hours.value().unwrap_or(0.0);
        let [with, without] = if guess.is_optimistic() { [other_hours, hours] } else { [hours, other_hours] };
        let claims = || answer.claims.iter().zip(&other.claims);
        let is_crossed = claims().any(crosses);
        let weight = (is_crossed, with / without);
        let matters = is_crossed
            || with > without && claims().any(turns)
            || with >= FACTOR * without && with - without >= HOURS_LEAST;
        // The workload that the question names alone has one figure.
        if let ([name], Guess::Unneeded) = (&workloads[..], guess) {
            let own = grounds.uncounted.iter_mut().filter(|one| one.name == *name);
            own.for_each(|one| one.hours = Some((with - without).max(0.0)));
        }
        found.extend(matters.then(|| (weight, Doubt::new(workloads, guess, other_hours))));
    }
    grounds
        .uncounted
        .sort_by(|one, other| other.hours.unwrap_or(f64::MAX).total_cmp(&one.hours.unwrap_or(f64::MAX)));
    found.sort_by(|(one, _), (other, _)| other.0.cmp(&one.0).then(other.1.total_cmp(&one.1)));
    let mut doubts = found.into_iter().map(|(_, doubt)| doubt);
    (grounds.doubt, grounds.further_doubts) = (doubts.next(), doubts.collect());
    Ok(grounds)
}
