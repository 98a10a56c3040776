//! How far a campaign is, and how long the rest takes.

use std::time::Duration;

/// Several results may come from one run, so fewer than these say nothing about the time of each.
const TIMED_MIN: u32 = 12;

/// The numbers of a campaign's results.
#[derive(Clone, Copy, Debug, Default)]
#[non_exhaustive]
pub struct Progress {
    /// All that it needs; `None` if they aren't known, or have no end.
    pub total: Option<u64>,
    /// Those that it has, also from earlier commands.
    pub done: u64,
    /// Those that have taken a run of this command.
    pub timed: u32,
}

impl Progress {
    /// A campaign that begins with `done` of its `total` results.
    pub fn new(total: Option<u64>, done: u64) -> Self {
        Self { total, done, timed: 0 }
    }

    /// Counts a result.
    pub fn add(&mut self, took_a_run: bool) {
        self.done += 1;
        self.timed = self.timed.saturating_add(took_a_run.into());
    }

    /// The time that the rest takes at the pace since it has begun, `elapsed` ago, but no more than its `limit` leaves.
    pub fn time_left(&self, elapsed: Duration, limit: Option<Duration>) -> Option<Duration> {
        let until_limit = limit.map(|limit| limit.saturating_sub(elapsed));
        let Some(total) = self.total else { return until_limit.filter(|left| !left.is_zero()) };
        let each = elapsed.checked_div(self.timed).filter(|_| self.timed >= TIMED_MIN)?;
        let all = each.saturating_mul(u32::try_from(total.saturating_sub(self.done)).unwrap_or(u32::MAX));
        Some(until_limit.map_or(all, |left| left.min(all))).filter(|left| !left.is_zero())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_rest_takes_as_long_as_the_results_so_far_unless_the_limit_comes_first() {
        let left = |total, timed, limit: Option<u64>| {
            let progress = Progress { total, done: 20, timed };
            progress
                .time_left(Duration::from_secs(60), limit.map(Duration::from_secs))
                .map(|left| left.as_secs())
        };
        assert_eq!([None, Some(100)].map(|limit| left(Some(164), 12, limit)), [Some(720), Some(40)]);
        assert_eq!([None, Some(100)].map(|limit| left(None, 12, limit)), [None, Some(40)]);
        assert_eq!([left(Some(164), 11, None), left(Some(20), 12, None)], [None, None]);
    }
}
