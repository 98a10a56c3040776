//! What a review's own runs show of a shared cause: the replicas that fell in its costliest event, and what was lost.

use crate::compose::Seen;
use crate::deployed::Stop;
use crate::file::Review;
use crate::outcome::Outcome;
use crate::replicas;
use crate::study::plan_name;
use catalogue::spread::{Back, Losses, Trial};
use sim::plan::{CLIENT_ROLE, Plan};
use std::time::Duration;

/// Roles whose nodes are replicas of each other, and the number of these.
pub(crate) type Set = (Vec<String>, usize);

pub(crate) fn of_way(way: &[Stop]) -> Vec<Set> {
    way.iter().map(|stop| (stop.roles.clone(), stop.replicas as usize)).collect()
}

/// The replicas that claims are about, and then each other role.
pub(crate) fn of_topology(review: &Review) -> Vec<Set> {
    let topology = &review.topology;
    let roles = || topology.nodes.iter().map(|nodes| nodes.role.as_str()).filter(|role| *role != CLIENT_ROLE);
    let claimed = review.claims.iter().flat_map(|claim| claim.links()).map(|(name, _)| name);
    let mut all = Vec::<Set>::new();
    for name in claimed.chain(roles()) {
        let own =
            Vec::from_iter(roles().filter(|role| replicas::has(topology, name, role)).map(str::to_owned));
        if all.iter().all(|(known, _)| known.iter().all(|role| !own.contains(role))) {
            all.push((own, replicas::count(topology, name) as usize));
        }
    }
    all
}

/// The first of `all` with the largest `key`.
fn first_most<T, K: PartialOrd>(all: impl Iterator<Item = T>, key: impl Fn(&T) -> K) -> Option<T> {
    all.reduce(|most, one| if key(&one) > key(&most) { one } else { most })
}

/// The worst run at the place that loses data most often, or else costs most downtime.
pub(crate) fn worst(seen: &[Seen<'_>], sets: &[Set]) -> Option<Trial> {
    worst_of(seen.iter(), sets, None)
}

/// The same among the runs with the event of the run `before`, and with its seed if they have that.
pub(crate) fn paired(seen: &[Seen<'_>], sets: &[Set], before: &Trial) -> Option<Trial> {
    let own = || seen.iter().filter(|one| one.stratum.event.as_ref() == Some(&before.event));
    let has_seed = own().flat_map(|one| &one.stratum.plans).any(|plan| plan.seed == before.seed);
    let sets = Vec::from_iter(sets.iter().filter(|(roles, _)| *roles == before.roles).cloned());
    worst_of(own(), &sets, has_seed.then_some(before.seed))
}

fn worst_of<'s>(seen: impl Iterator<Item = &'s Seen<'s>>, sets: &[Set], seed: Option<u64>) -> Option<Trial> {
    let of_place = |one: &Seen<'_>| {
        let (event, runs) = (one.stratum.event.as_ref()?, one.stratum.plans.iter().zip(&one.outcomes));
        let runs = runs.filter(|(plan, _)| seed.is_none_or(|seed| seed == plan.seed));
        let trials = runs.filter_map(|(plan, outcome)| trial(event, plan, (*outcome)?, sets));
        let (lost, down) =
            (one.mean(|outcome| one.lost(outcome)), one.mean(|outcome| one.down_hours(outcome)));
        Some(([lost, down].map(|each| each * one.stratum.per_year), first_most(trials, Trial::harm)?))
    };
    first_most(seen.filter_map(of_place), |(costs, trial)| (*costs, trial.fallen())).map(|(_, trial)| trial)
}

/// A run of `event`, for that one of `sets` of which most replicas fell.
fn trial(event: &str, plan: &Plan, outcome: &Outcome, sets: &[Set]) -> Option<Trial> {
    let (sent, failed) = outcome.requests;
    let losses = Losses {
        sent,
        failed,
        writes: outcome.lost,
        watched_seconds: outcome.watched_seconds,
        down_seconds: outcome.down_within_seconds + outcome.down_after_seconds,
        lasting_share: if outcome.recovered { 0.0 } else { 1.0 - outcome.served.last().unwrap_or(&1.0) },
        ..Losses::default()
    };
    // The real event lasts longer than that of a run, so the time counts from its end.
    let back_ns = Duration::from_secs_f64(outcome.recovery_seconds).as_nanos();
    let of_set = |(roles, replicas): &Set| {
        let is_own =
            |name: &String| plan.nodes.iter().any(|node| node.name == *name && roles.contains(&node.role));
        let falls =
            Vec::from_iter(outcome.falls.iter().filter(|one| is_own(&one.node)).take(*replicas).cloned());
        Trial {
            back: match () {
                () if outcome.is_emptied || losses.lasting_share > 0.5 => Back::No,
                () if falls.is_empty() && failed == 0 => Back::NeverDown,
                () => Back::Unaided(u64::try_from(back_ns).unwrap_or(u64::MAX)),
            },
            roles: roles.clone(),
            replicas: *replicas,
            event: event.to_owned(),
            falls,
            dragged: Vec::new(),
            push: None,
            losses,
            age_ns: 0,
            seed: plan.seed,
            run: Some(plan_name(plan)),
        }
    };
    first_most(sets.iter().map(of_set), |one| (one.fallen() > 1, 100 * one.fallen() / one.replicas.max(1)))
}
