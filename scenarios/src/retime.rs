//! Moves faults in time, and keeps the order of all their starts and ends. So no two overlap that didn't.

use sim::fault::Fault;
use std::collections::{BTreeMap, BTreeSet};

/// Lets the first of `faults` begin at `first_ns`. `length` gets each span until the next start or end, with the faults that are
/// active in it, and returns its new length.
pub(crate) fn retime(faults: &mut [Fault], first_ns: u64, mut length: impl FnMut(u64, &[&Fault]) -> u64) {
    let times =
        Vec::from_iter(BTreeSet::from_iter(faults.iter().flat_map(|fault| [fault.start_ns, fault.end_ns])));
    let mut moved = BTreeMap::from_iter(times.first().map(|at_ns| (*at_ns, first_ns)));
    for span in times.windows(2) {
        let active =
            Vec::from_iter(faults.iter().filter(|fault| (fault.start_ns..fault.end_ns).contains(&span[0])));
        moved.insert(span[1], moved[&span[0]] + length(span[1] - span[0], &active).max(1));
    }
    for fault in faults {
        (fault.start_ns, fault.end_ns) = (moved[&fault.start_ns], moved[&fault.end_ns]);
    }
}

/// When the first of `faults` begins, and the last ends.
pub(crate) fn span(faults: &[Fault]) -> Option<(u64, u64)> {
    faults.iter().map(|fault| fault.start_ns).min().zip(faults.iter().map(|fault| fault.end_ns).max())
}
