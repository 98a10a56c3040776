//! Cuts a long run of programs short before anything else is tried, since each later run costs as much as it lasts.

use super::edits::{requests, until, with_duration};
use super::pace::Pace;
use super::passes::judges_shares;
use super::{Answer, Outcome};
use crate::aims;
use crate::damage::{Damage, is_about_service};
use crate::retime::{retime, span};
use crate::store::Broken;
use sim::plan::Plan;
use sim::stack::Stack;
use std::sync::Arc;

const SECOND: u64 = 1_000_000_000;
/// In a shorter run, starting the programs costs most.
const LONG_NS: u64 = 30 * SECOND;
/// Time between the warm start and a fault that is moved forward.
const LEAD_NS: u64 = 5 * SECOND;
/// The most faults that are tried alone, the seeds for each, and the most such runs.
const ALONE_MOST: usize = 4;
const SEEDS: u64 = 3;
const SUSPECTS_MOST: usize = 6;

/// A much shorter plan with the same violation, if there is one, and the number of plans that were tried.
pub(super) fn shortest(
    plan: &Plan,
    broken: &Broken,
    damage: Option<&Damage>,
    answer: &Answer,
    stack: &Arc<dyn Stack>,
    pace: Pace<'_>,
) -> (Option<Plan>, u32) {
    if !plan.is_programs() || aims::are_set(plan) || judges_shares(&broken.invariant) {
        return (None, 0);
    }
    let damage = damage.filter(|_| plan.faults.len() > 1);
    let mut all =
        damage.map(|damage| suspects(plan, damage, is_about_service(&broken.invariant))).unwrap_or_default();
    if plan.duration_ns > LONG_NS {
        let shorter = guesses(plan, damage.map_or_else(|| shown_ns(plan, broken), |damage| damage.to_ns));
        all.append(&mut shorter.into_iter().filter(|guess| !all.contains(guess)).collect());
    }
    let mut runs = 0;
    let found = all.into_iter().take_while(|_| !pace.is_over()).find(|guess| {
        runs += 1;
        answer.outcome(guess, stack, pace) == Some(Outcome::Same)
    });
    (found, runs)
}

/// Plans with only the faults in which the `damage` was done: each alone, and all with the one before, which may have prepared it.
fn suspects(plan: &Plan, damage: &Damage, needs_time: bool) -> Vec<Plan> {
    let Some((first_ns, last_ns)) = span(&plan.faults) else { return Vec::new() };
    let start_ns = |index: &usize| plan.faults[*index].start_ns;
    let is_earlier = |index: &usize| !damage.faults.contains(index) && start_ns(index) <= damage.from_ns;
    let before = (0..plan.faults.len()).filter(is_earlier).max_by_key(start_ns);
    let mut sets = Vec::from_iter(damage.faults.iter().take(ALONE_MOST).map(|index| vec![*index]));
    sets.push(before.into_iter().chain(damage.faults.iter().copied()).collect());
    sets.dedup();
    sets.retain(|set| set.len() < plan.faults.len());
    let only = |set: &Vec<usize>| {
        let mut faults = Vec::from_iter(set.iter().map(|index| plan.faults[*index].clone()));
        let (from_ns, to_ns) = span(&faults)?;
        retime(&mut faults, first_ns, |length_ns, _| length_ns);
        let rest_ns = plan.duration_ns.saturating_sub(last_ns);
        let rest_ns = if needs_time { rest_ns } else { rest_ns.min(LEAD_NS) };
        Some(with_duration(
            &Plan { faults, ..plan.clone() },
            (first_ns + to_ns - from_ns + rest_ns).next_multiple_of(SECOND),
        ))
    };
    let plans = Vec::from_iter(sets.iter().filter_map(only));
    // Without the other faults it is another run, in which another node leads. So a failure may need a few seeds to return.
    let reseeded = |plan: &Plan, more: u64| match more {
        0 => plan.clone(),
        _ => crate::boot::reseeded(plan.clone(), plan.workload_seed().wrapping_add(more)),
    };
    (0..if plan.workload.only.is_some() { 1 } else { SEEDS })
        .flat_map(|more| plans.iter().map(move |plan| reseeded(plan, more)))
        .take(SUSPECTS_MOST)
        .collect()
}

/// When the violation first shows. Many laws judge only at the end, but name a request.
fn shown_ns(plan: &Plan, broken: &Broken) -> u64 {
    let named = requests(plan).filter(|operation| broken.ids.contains(&operation.id));
    named.map(|operation| operation.at_ns).min().unwrap_or(broken.at_ns)
}

/// Plans that end soon after `shown_ns`, the shortest first.
fn guesses(plan: &Plan, shown_ns: u64) -> Vec<Plan> {
    let Some(first_ns) = plan.faults.iter().map(|fault| fault.start_ns).min() else { return Vec::new() };
    let from_ns = if shown_ns < plan.duration_ns { shown_ns.max(first_ns) } else { first_ns };
    let ends = [3, 10, 30].map(|seconds| (from_ns + seconds * SECOND).next_multiple_of(SECOND));
    let cut = ends.map(|end_ns| until(plan, end_ns.min(plan.duration_ns)));
    let mut guesses = Vec::from_iter(cut.iter().filter_map(|cut| only_from(cut, from_ns)));
    guesses.extend(cut);
    guesses.retain(|guess| guess.duration_ns <= plan.duration_ns / 4 * 3);
    guesses.sort_by_key(|guess| guess.duration_ns);
    guesses.dedup();
    guesses
}

/// `plan` without the faults that were over before the last one until `at_ns` began. The others come early, if that saves much.
fn only_from(plan: &Plan, at_ns: u64) -> Option<Plan> {
    let last_ns =
        plan.faults.iter().map(|fault| fault.start_ns).filter(|start_ns| *start_ns <= at_ns).max()?;
    let mut plan = plan.clone();
    plan.faults.retain(|fault| fault.end_ns > last_ns);
    let first_ns = plan.faults.iter().map(|fault| fault.start_ns).min()?;
    let saved_ns = first_ns.checked_sub(plan.disk.warm_ns + LEAD_NS)? / SECOND * SECOND;
    for fault in &mut plan.faults {
        (fault.start_ns, fault.end_ns) = (fault.start_ns - saved_ns, fault.end_ns - saved_ns);
    }
    (saved_ns > plan.duration_ns / 2).then(|| with_duration(&plan, plan.duration_ns - saved_ns))
}
