//! The aimed faults of a plan. They are a setting, since only the users of an application know their moments.

use invariants::effects::{AIMS, ALL_AIMS};
use sim::history::{Event, Fact, Observer};
use sim::plan::Plan;
use std::sync::{Arc, Mutex, PoisonError};

fn setting(plan: &Plan) -> &str {
    plan.settings.get(AIMS).map_or("", |aims| aims.trim())
}

/// Whether the users of `plan` try aimed faults in place of a steady load.
pub(crate) fn are_set(plan: &Plan) -> bool {
    !setting(plan).is_empty()
}

/// The IDs that `plan` names one by one.
pub(crate) fn named(plan: &Plan) -> Vec<String> {
    let lines = setting(plan).lines().map(str::trim);
    lines.filter(|id| !id.is_empty() && *id != ALL_AIMS).map(str::to_owned).collect()
}

/// `plan` with only these aims; `None` for none, which would be a steady load.
pub(crate) fn with(plan: &Plan, ids: &[String]) -> Option<Plan> {
    let mut plan = plan.clone();
    plan.settings.insert(AIMS.to_owned(), ids.join("\n"));
    (!ids.is_empty()).then_some(plan)
}

/// The aims of a run, each with a time at which it had begun.
#[derive(Clone, Default)]
pub(crate) struct Tried(Arc<Mutex<Vec<(u64, String)>>>);

impl Tried {
    /// Those that had begun before `at_ns`, in their order.
    pub(crate) fn before(&self, at_ns: u64) -> Vec<String> {
        let all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        all.iter().filter(|(begun_ns, _)| *begun_ns < at_ns).map(|(_, id)| id.clone()).collect()
    }
}

impl Observer for Tried {
    fn observe(&mut self, event: &Event) {
        let (Fact::Round { aim, .. } | Fact::Compare { experiment: aim, .. }) = &event.fact else { return };
        let mut all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if !aim.is_empty() && all.iter().all(|(_, id)| id != aim) {
            // An experiment shows only at its end, and so does its violation.
            all.push((event.at_ns.saturating_sub(1), aim.clone()));
        }
    }

    fn is_patient(&self) -> bool {
        true
    }
}
