//! Cuts the end off a run of programs.
//!
//! Nothing in a run depends on later faults or requests. So a cut keeps all events before it, and halving finds the step after which
//! the failure is there, however much it depends on timing.
//!
//! Removing a fault changes earlier events in four cases:
//!
//! - A fault that waits for a system call changes the timing from its `start` on, even if it fires later or never.
//! - Outside a cluster's sweep, a fault that aims at a leader or runs a command changes the run from its beginning.
//! - A role's own `leader` command runs shortly before each fault that needs its answer.
//! - A fault during a role's `setup` makes the run repeat that setup, instead of taking it from the cache.

use super::edits::until;
use super::pace::Pace;
use super::tester::has_no_excuse;
use super::{Answer, Outcome};
use crate::aims;
use crate::store::Broken;
use sim::plan::Plan;
use sim::stack::Stack;
use std::sync::Arc;

const MILLISECOND: u64 = 1_000_000;
/// Beside the starts of faults, halving tries the ends of this many equal parts of the run.
const PARTS: u64 = 8;

/// `plan`, ended just after `at_ns`.
fn shown(plan: &Plan, at_ns: u64) -> Plan {
    until(plan, (at_ns + 1).next_multiple_of(100 * MILLISECOND).min(plan.duration_ns))
}

/// `plan` until its first `known` violation, if these are of one law and the rest of its run can't matter.
pub(super) fn until_known(plan: &Plan, known: &[Broken]) -> Option<Plan> {
    let first = known.iter().min_by_key(|one| one.at_ns)?;
    let is_certain = known.iter().all(|one| one.invariant == first.invariant)
        && has_no_excuse(plan, &first.invariant)
        && !aims::are_set(plan);
    is_certain.then(|| shown(plan, first.at_ns)).filter(|shown| shown.duration_ns < plan.duration_ns)
}

/// The plan that ends as early as still fails, and without its faults if it needs none. `starts_ns` are the times at which those
/// began. Also returns the number of plans that were tried.
pub(super) fn earliest(
    plan: &Plan,
    broken: &Broken,
    starts_ns: &[u64],
    (answer, stack, pace): (&Answer, &Arc<dyn Stack>, Pace<'_>),
) -> (Plan, u32) {
    let mut runs = 0;
    let mut fails = |plan: &Plan| {
        runs += 1;
        !pace.is_over() && answer.outcome(plan, stack, pace) == Some(Outcome::Same)
    };
    let shown = shown(plan, broken.at_ns);
    let calm = Plan { faults: Vec::new(), ..shown.clone() };
    // The law may need what follows its evidence.
    let (mut failing, starts_ns) = match () {
        () if calm != *plan && fails(&calm) => (calm, &[][..]),
        () if shown != *plan && shown != calm && fails(&shown) => (shown, starts_ns),
        () => (plan.clone(), starts_ns),
    };
    if failing.faults.len() != 1 {
        let cuts = cuts(&failing, starts_ns);
        let (mut low, mut high) = (0, cuts.len());
        while low < high {
            let middle = low.midpoint(high);
            let shorter = until(&failing, cuts[middle]);
            if fails(&shorter) {
                (failing, high) = (shorter, middle);
            } else {
                low = middle + 1;
            }
        }
    }
    (failing, runs)
}

/// The times at which `plan` may end, sorted.
fn cuts(plan: &Plan, starts_ns: &[u64]) -> Vec<u64> {
    let (from_ns, to_ns) = (plan.disk.warm_ns, plan.duration_ns);
    let parts = (1..PARTS).map(|part| from_ns + to_ns.saturating_sub(from_ns) / PARTS * part);
    let all = starts_ns.iter().copied().chain(parts).map(|at_ns| at_ns / MILLISECOND * MILLISECOND);
    Vec::from_iter(std::collections::BTreeSet::from_iter(
        all.filter(|at_ns| (from_ns + 1..to_ns).contains(at_ns)),
    ))
}
