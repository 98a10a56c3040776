//! Gives times to the faults that have waited for an answer, as those of dense runs do. Then each can go without moving the others.

use sim::fault::{Cause, Fault};
use sim::history::{Event, Fact, Observer};
use sim::plan::Plan;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

/// Notes when each fault begins.
#[derive(Clone, Default)]
pub(super) struct Starts(Arc<Mutex<BTreeMap<u32, u64>>>);

impl Starts {
    /// The times at which faults have begun.
    pub(super) fn all(&self) -> Vec<u64> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).values().copied().collect()
    }

    /// `plan`, whose run it has seen, with those faults at the times that they had, and without those that never began.
    pub(super) fn timed(&self, plan: &Plan) -> Plan {
        let starts_ns = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let timed = |(index, fault): (u32, &Fault)| match &fault.after {
            Some(after)
                if matches!(after.event, Cause::Fact(_))
                    && !fault.inject.targets().contains(&sim::fault::WHERE_IT_HAPPENED) =>
            {
                let start_ns = *starts_ns.get(&index)?;
                let end_ns = (start_ns + after.length_ns).min(fault.end_ns);
                Some(Fault { start_ns, end_ns, after: None, ..fault.clone() })
            }
            _ => Some(fault.clone()),
        };
        Plan { faults: (0..).zip(&plan.faults).filter_map(timed).collect(), ..plan.clone() }
    }
}

impl Observer for Starts {
    fn observe(&mut self, event: &Event) {
        if let Fact::FaultStart { fault, .. } = event.fact {
            self.0.lock().unwrap_or_else(PoisonError::into_inner).insert(fault, event.at_ns);
        }
    }

    fn is_patient(&self) -> bool {
        true
    }
}
