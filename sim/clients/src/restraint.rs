//! What keeps users from overloading a service: back-off, a retry budget, and load shedding at its entrance.

use sim::rng::Stream;
use sim::stack::Deployment;
use std::cell::Cell;
use std::time::Duration;

/// The setting with the delay before the first retry.
pub const BACKOFF: &str = "workload.backoff";
/// The setting with the share of retries.
pub const RETRY_BUDGET: &str = "workload.retry-budget";
/// The setting with the number of requests from which more are shed.
pub const IN_FLIGHT: &str = "workload.in-flight";
/// What a gateway says with its status 503.
pub const SHED: &str = "the load is shed";
/// The pause before a retry doubles up to this.
const PAUSE_MAX: Duration = Duration::from_secs(2);
/// Number of retries that can be saved up.
const SAVED_MAX: u64 = 10;

thread_local! {
    /// What the budget lacks, in hundredths of a retry. All clients share it, and each world has its own thread.
    static SPENT: Cell<u64> = const { Cell::new(0) };
    static UNDER_WAY: Cell<u64> = const { Cell::new(0) };
}

/// The limits of a workload.
#[derive(Clone, Copy, Debug, Default)]
pub struct Restraint {
    /// The most retries of one request.
    pub retries: u32,
    backoff: Duration,
    /// Both are no limit at 0.
    retry_percent: u64,
    in_flight: u64,
}

impl Restraint {
    /// Those of the settings.
    pub fn of(deployment: &Deployment) -> Self {
        Self {
            retries: u32::try_from(deployment.number("workload.retries")).unwrap_or(u32::MAX),
            backoff: deployment.duration(BACKOFF),
            retry_percent: deployment.number(RETRY_BUDGET),
            in_flight: deployment.number(IN_FLIGHT),
        }
    }

    /// The same retries, for clients that are no users: they have no budget, and pass no gateway.
    pub(super) fn without_limits(self) -> Self {
        Self { retry_percent: 0, in_flight: 0, ..self }
    }

    /// A new request adds to the budget.
    pub fn earn(self) {
        SPENT.set(SPENT.get().saturating_sub(self.retry_percent));
    }

    /// Whether the budget has a retry.
    pub fn has_budget(self) -> bool {
        self.retry_percent == 0 || SPENT.get() + 100 <= SAVED_MAX * 100
    }

    /// Pays for a retry, if the budget has one.
    pub fn pay(self) -> bool {
        let has_budget = self.has_budget();
        if self.retry_percent > 0 && has_budget {
            SPENT.set(SPENT.get() + 100);
        }
        has_budget
    }

    /// The pause after the failed attempt with this number, with jitter.
    pub fn pause(self, attempt: u32, rng: &mut Stream) -> Duration {
        self.mean_pause(attempt).mul_f64(0.5 + rng.unit())
    }

    fn mean_pause(self, attempt: u32) -> Duration {
        let doubled = self.backoff.saturating_mul(2_u32.saturating_pow(attempt.saturating_sub(1)));
        doubled.min(PAUSE_MAX).max(self.backoff)
    }

    /// Admits an attempt, as a gateway with a limit of concurrent requests does.
    pub fn admit(self) -> Option<Admitted> {
        (self.in_flight == 0 || UNDER_WAY.get() < self.in_flight).then(|| {
            let places = self.in_flight.min(1);
            UNDER_WAY.set(UNDER_WAY.get() + places);
            Admitted { places }
        })
    }
}

/// An attempt that is under way.
pub struct Admitted {
    /// 0 without a gateway.
    places: u64,
}

impl Drop for Admitted {
    fn drop(&mut self) {
        UNDER_WAY.set(UNDER_WAY.get() - self.places);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_budget_allows_its_share_and_what_was_saved() {
        let restraint = Restraint { retry_percent: 10, in_flight: 1, ..Restraint::default() };
        let request = |_: &u32| {
            restraint.earn();
            restraint.pay()
        };
        assert_eq!((0..=100).filter(request).count(), 20);
        let first = restraint.admit();
        assert!(first.is_some() && restraint.admit().is_none());
        drop(first);
        assert!(restraint.admit().is_some());
    }

    #[test]
    fn a_pause_doubles_up_to_two_seconds_or_its_own_length() {
        let pauses = |first_ms| {
            let restraint = Restraint { backoff: Duration::from_millis(first_ms), ..Restraint::default() };
            [1, 2, 3, 100].map(|attempt| restraint.mean_pause(attempt).as_millis())
        };
        assert_eq!([pauses(600), pauses(5_000)], [[600, 1_200, 2_000, 2_000], [5_000; 4]]);
    }
}
