//! The started systems of a survey, one for each job. Runs with experiments are their branches.

use crate::seen::Watching;
use crate::system::System;
use judge::LATE_SETTINGS;
use scenarios::error::ScenarioError;
use scenarios::runner::{self, Options, RunReport};
use scenarios::trunk::Trunk;
use sim::plan::Plan;
use std::sync::{Arc, Mutex, MutexGuard, Once, PoisonError};

/// The most jobs that start before it is known whether there are questions for them.
const EARLY_MAX: usize = 4;

pub(crate) struct Trunks {
    unused: Mutex<Vec<Trunk>>,
    told: Once,
}

impl Default for Trunks {
    fn default() -> Self {
        Self { unused: Mutex::default(), told: Once::new() }
    }
}

impl System<'_> {
    fn trunks(&self) -> MutexGuard<'_, Vec<Trunk>> {
        self.studied.trunks.unused.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Runs `plan`, as a branch if it can be one.
    pub(crate) fn run_or_branch(
        &self,
        plan: &Plan,
        options: Options<'_>,
    ) -> Result<RunReport, ScenarioError> {
        if !judge::has_common_start(plan) {
            return runner::run(plan, self.stack, options);
        }
        let mut trunk = {
            let mut all = self.trunks();
            all.sort_by_key(|trunk| trunk.fits(plan, &LATE_SETTINGS));
            all.pop().unwrap_or_default()
        };
        if !trunk.fits(plan, &LATE_SETTINGS)
            && !self.studied.is_part
            && !self.studied.trunks.told.is_completed()
        {
            self.studied.pace.tell("starting a simulated copy of the system …");
        }
        let report = trunk.run(plan, self.stack, options, &LATE_SETTINGS);
        if let Some(why) = trunk.obstacle() {
            let note = || {
                self.studied.pace.tell(&format!(
                    "note: each run starts the system anew, since it can't be branched: {why}"
                ))
            };
            self.studied.trunks.told.call_once(note);
        }
        self.trunks().push(trunk);
        report
    }

    /// Calls `study`, while the other jobs start their systems.
    pub(crate) fn beside_starts<T>(&self, study: impl FnOnce() -> T) -> T {
        let plan = judge::starting(&self.plan_for_judge());
        std::thread::scope(|scope| {
            for _ in (1..self.campaign.jobs.min(EARLY_MAX)).filter(|_| judge::has_common_start(&plan)) {
                // What fails here fails in the study too.
                scope.spawn(|| {
                    drop(self.run(&plan, Watching::for_script(&plan, &self.idle), &Arc::default(), false))
                });
            }
            study()
        })
    }

    /// Frees the memory of those that aren't in use.
    pub(crate) fn end_trunks(&self) {
        self.trunks().clear();
    }

    /// The same for one of them.
    pub(crate) fn end_trunk(&self) {
        self.trunks().pop();
    }
}
