//! What keeps users from overloading a service: a retry budget, and load shedding at its entrance.

use super::{Trouble, Why};
use std::cell::Cell;

/// The setting with the delay before the first retry.
pub const BACKOFF: &str = "workload.backoff";
/// The setting with the share of retries.
pub const RETRY_BUDGET: &str = "workload.retry-budget";
/// The setting with the number of requests from which more are shed.
pub const IN_FLIGHT: &str = "workload.in-flight";
/// Number of retries that can be saved up.
const SAVED_MAX: u64 = 10;

thread_local! {
    /// What the budget lacks, in hundredths of a retry. All clients share it, and each world has its own thread.
    static SPENT: Cell<u64> = const { Cell::new(0) };
    static UNDER_WAY: Cell<u64> = const { Cell::new(0) };
}

/// The limits of a workload; 0 is none.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Restraint {
    pub(super) retry_percent: u64,
    pub(super) in_flight: u64,
}

impl Restraint {
    /// A new request adds to the budget.
    pub(super) fn earn(self) {
        SPENT.set(SPENT.get().saturating_sub(self.retry_percent));
    }

    /// Whether a retry may be sent, which is then paid for.
    pub(super) fn may_retry(self) -> bool {
        let has_budget = SPENT.get() + 100 <= SAVED_MAX * 100;
        if self.retry_percent > 0 && has_budget {
            SPENT.set(SPENT.get() + 100);
        }
        self.retry_percent == 0 || has_budget
    }

    /// Admits an attempt, as a gateway with a limit of concurrent requests does.
    pub(super) fn admit(self) -> Result<Option<Admitted>, Trouble> {
        if self.in_flight == 0 {
            return Ok(None);
        }
        if UNDER_WAY.get() >= self.in_flight {
            return Err(Trouble::Unavailable(Why::status(503, "the load is shed")));
        }
        UNDER_WAY.set(UNDER_WAY.get() + 1);
        Ok(Some(Admitted))
    }
}

/// An attempt that is under way.
pub(super) struct Admitted;

impl Drop for Admitted {
    fn drop(&mut self) {
        UNDER_WAY.set(UNDER_WAY.get() - 1);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_budget_allows_its_share_and_what_was_saved() {
        let restraint = Restraint { retry_percent: 10, in_flight: 1 };
        let request = |_: &u32| {
            restraint.earn();
            restraint.may_retry()
        };
        assert_eq!((0..=100).filter(request).count(), 20);
        let first = restraint.admit();
        assert!(first.is_ok() && restraint.admit().is_err());
        drop(first);
        assert!(restraint.admit().is_ok());
    }
}
