//! The faults of a seed if only some classes are wanted. Each seed then has a fault of each class that the scenario offers.

use crate::scenario::{FaultSpec, Harm};
use crate::scope::{FaultClass, Scope};
use crate::stratified;
use invariants::tolerances::{FAILOVER_OUTAGE_NS, RETURN_OUTAGE_NS, SERVED_WITHIN_NS};
use sim::fault::Cause;
use std::borrow::Cow;

/// The longest partition for which a run is prolonged. It outlasts each limit of an outage.
const PARTITION_NS: u64 = FAILOVER_OUTAGE_NS + RETURN_OUTAGE_NS;

/// Those of `faults` that `seed` has in `scope`. The faults of a class that have a chance take turns.
pub(super) fn faults<'a>(faults: &'a [FaultSpec], scope: &Scope, seed: u64) -> Cow<'a, [FaultSpec]> {
    if !scope.is_narrow() {
        return faults.into();
    }
    let all = Vec::from_iter(faults.iter().filter_map(|fault| within(fault, scope)));
    let has_turn = |fault: &&FaultSpec| {
        let is_rival =
            |other: &&FaultSpec| other.chance > 0.0 && other.chance < 1.0 && class(other) == class(fault);
        let rivals = Vec::from_iter(all.iter().filter(is_rival));
        let turn = rivals.get(stratified::turn(seed, "faults/turn", rivals.len()));
        fault.chance >= 1.0 || turn.is_some_and(|own| own.name == fault.name)
    };
    Vec::from_iter(all.iter().filter(has_turn).map(|fault| FaultSpec { chance: 1.0, ..fault.clone() })).into()
}

fn class(fault: &FaultSpec) -> Option<FaultClass> {
    FaultClass::of_fault(fault.harm.kind()?)
}

/// `fault` with only the kinds that `scope` allows, if any is left.
fn within(fault: &FaultSpec, scope: &Scope) -> Option<FaultSpec> {
    let mut fault = fault.clone();
    match &mut fault.harm {
        Harm::Open(kinds) | Harm::OpenOn { kinds, .. } => {
            kinds.retain(|kind| scope.allows(kind.word));
            (!kinds.is_empty()).then_some(fault)
        }
        harm => harm.kind().is_some_and(|word| scope.allows(word)).then_some(fault),
    }
}

/// The length of a run in which each partition among `faults` that follows the clients' first success gets its whole time.
pub(super) fn duration_ns(faults: &[FaultSpec], scope: &Scope, usual_ns: u64) -> u64 {
    let end_ns = |fault: &FaultSpec| match &fault.when {
        crate::scenario::When::After { event: Cause::Fact(_), delay_ns, from_ns } => {
            Some(from_ns.most + delay_ns.most + fault.length_ns.most.min(PARTITION_NS) + SERVED_WITHIN_NS)
        }
        _ => None,
    };
    let partitions =
        faults.iter().filter(|fault| scope.is_narrow() && class(fault) == Some(FaultClass::Partitions));
    partitions.filter_map(end_ns).fold(usual_ns, u64::max)
}
