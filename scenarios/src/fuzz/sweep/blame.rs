//! Finds the faults that a failed strike needs, so that it is booked under their family.

use super::strike::Family;
use crate::fuzz::{RunResult, causes};
use sim::fault::{Fault, Inject};
use std::collections::BTreeSet;

/// The family of strikes that have only faults like this one.
fn family_of(fault: &Fault) -> Family {
    match fault.inject {
        Inject::ClockStep(_) => Family::Clock,
        Inject::Stall(_) => Family::Stall,
        Inject::FullDisk(_) | Inject::StuckDisk(_) | Inject::SlowDisk(_) | Inject::FailedSync(_) => {
            Family::Disk
        }
        Inject::Damage(_) | Inject::LostDisk(_) => Family::Damage,
        Inject::Cut(_) | Inject::Flap(_) | Inject::Clog(_) => Family::Partition,
        Inject::Crash(_) if fault.after.is_some() => Family::Crash,
        Inject::PowerLoss(_) if fault.after.is_some() => Family::PowerLoss,
        _ => Family::Outage,
    }
}

fn kinds(faults: &[Fault]) -> BTreeSet<String> {
    faults.iter().map(|fault| fault.inject.word().to_owned()).collect()
}

/// The names of the faults that a strike of `family` is tried without, one set after another.
pub(super) fn suspects(family: Family, faults: &[Fault]) -> Vec<BTreeSet<String>> {
    let names = |is: &dyn Fn(&Fault) -> bool| {
        faults.iter().filter(|one| is(one)).map(|one| one.name.clone()).collect()
    };
    match family {
        // Their other faults only prepare the one that names them.
        Family::Clock | Family::Disk | Family::Damage => vec![names(&|fault| family_of(fault) == family)],
        // Later faults come first, since the failure is often there before them.
        Family::Partition => faults.iter().rev().map(|fault| [fault.name.clone()].into()).collect(),
        // A failover's cut is hit even if it fails alone.
        Family::Recovery if faults.first().is_some_and(|first| family_of(first) == Family::Partition) => {
            vec![names(&|fault| family_of(fault) != Family::Partition)]
        }
        _ => Vec::new(),
    }
}

/// The family of a strike of which only `needed` are left.
pub(super) fn family(needed: &[Fault]) -> Family {
    match Vec::from_iter(BTreeSet::from_iter(needed.iter().map(family_of)))[..] {
        [only] => only,
        _ => Family::Outage,
    }
}

/// A failure, and the kinds of faults that it needs.
#[derive(Clone, serde::Serialize, serde::Deserialize)]
pub(super) struct Blamed {
    ways: BTreeSet<String>,
    kinds: BTreeSet<String>,
    pub(super) family: Family,
}

impl Blamed {
    pub(super) fn new(result: &RunResult, needed: &[Fault], family: Family) -> Self {
        Self { ways: ways(result), kinds: kinds(needed), family }
    }

    /// Whether a run with these `faults` most likely shows only this failure again.
    pub(super) fn explains(&self, result: &RunResult, faults: &[Fault]) -> bool {
        let ways = ways(result);
        !ways.is_empty() && ways.is_subset(&self.ways) && self.kinds.is_subset(&kinds(faults))
    }
}

/// The fingerprints of a run's unexpected violations.
pub(super) fn ways(result: &RunResult) -> BTreeSet<String> {
    let RunResult::Ended(summary) = result else { return BTreeSet::new() };
    causes::unexpected(summary).into_iter().map(|one| one.fingerprint).collect()
}

/// Whether `other` breaks all laws that `result` does, in the same ways.
pub(super) fn is_same(result: &RunResult, other: &RunResult) -> bool {
    let [ways, others] = [result, other].map(ways);
    !ways.is_empty() && ways.is_subset(&others)
}
