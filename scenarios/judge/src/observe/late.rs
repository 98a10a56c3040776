//! Waits for work that a lease or a retry holds back, for hours if need be.

use super::{Application, work_done};
use crate::clock::now;
use crate::timeline::Late;
use sim::time::sleep;
use std::time::Duration;

/// No lease of a usual queue is longer.
const HORIZON: Duration = Duration::from_secs(12 * 3600);
/// The most [work](work_done) for time that really passes. After that, the clocks are set ahead: that ends leases, and costs nothing.
const WORK_MAX: u64 = 150_000;
/// The time between two looks at the work done, and that for which programs run after a step of the clocks.
const SLICE: Duration = Duration::from_secs(15);

impl Application {
    /// Whether the team has named no time for effects, which would be a deadline.
    pub(crate) fn waits_for_late_work(&self) -> bool {
        self.deployment.plan().is_some_and(|plan| !plan.settings.contains_key(crate::settings::WITHIN))
    }

    /// Lets time pass until a `look` finds the work done that has been due since `begun`. At most `real` of it really passes,
    /// beside a few minutes.
    ///
    /// Sessions end in that time, so no request may follow.
    pub(crate) async fn await_late<T>(
        &self,
        begun: Duration,
        real: Duration,
        mut look: impl AsyncFnMut() -> Option<T>,
    ) -> (Late, Option<T>) {
        let (work_max, mut skipped) = (work_done() + WORK_MAX, Duration::ZERO);
        let is_cheap = || now() - begun < real && work_done() < work_max;
        loop {
            let passed = now() - begun + skipped;
            if is_cheap() {
                let end = now() + passed / 4;
                sleep(SLICE).await;
                while is_cheap() && now() < end {
                    sleep(SLICE).await;
                }
            } else {
                let step = (passed * 3 / 5).min(HORIZON.saturating_sub(passed));
                self.set_ahead(self.ahead.get() + step);
                skipped += step;
                sleep(SLICE.max(self.poll * 3 / 2)).await;
            }
            let (found, passed) = (look().await, now() - begun + skipped);
            if found.is_some() || passed >= HORIZON {
                let last_step = Duration::from_nanos(self.wire.borrow().last_step_ns).checked_sub(begun);
                let after = last_step.filter(|_| found.is_some() && skipped.is_zero()).unwrap_or(passed);
                return (Late { is_done: found.is_some(), after, has_skipped: !skipped.is_zero() }, found);
            }
        }
    }
}
