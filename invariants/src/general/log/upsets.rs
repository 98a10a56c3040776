//! When the leaders of logs may change: in faults, at an operator's request, and for a while afterwards.

use sim::history::{Event, Fact};
use std::collections::BTreeMap;

/// The time for elections and for catching up.
const SETTLES_WITHIN_NS: u64 = 60_000_000_000;

#[derive(Default)]
pub(super) struct Upsets {
    /// The start and end of each fault and request.
    times: Vec<[u64; 2]>,
    /// By fault, its index among the times until it ends.
    open: BTreeMap<u32, usize>,
}

impl Upsets {
    pub(super) fn observe(&mut self, event: &Event) {
        match event.fact {
            Fact::FaultStart { fault, .. } if !self.open.contains_key(&fault) => {
                self.open.insert(fault, self.times.len());
                self.times.push([event.at_ns, u64::MAX]);
            }
            Fact::FaultEnd { fault } => {
                self.open.remove(&fault).into_iter().for_each(|index| self.times[index][1] = event.at_ns);
            }
            Fact::Handover {} => self.times.push([event.at_ns; 2]),
            _ => {}
        }
    }

    /// Whether a replica that answers at `at_ns` may be a former leader, a new one, or one that has restarted.
    pub(super) fn covers(&self, at_ns: u64) -> bool {
        self.times
            .iter()
            .any(|[start_ns, end_ns]| (*start_ns..=end_ns.saturating_add(SETTLES_WITHIN_NS)).contains(&at_ns))
    }

    pub(super) fn have_begun(&self, at_ns: u64) -> bool {
        self.times.first().is_some_and(|[start_ns, _]| *start_ns <= at_ns)
    }
}
