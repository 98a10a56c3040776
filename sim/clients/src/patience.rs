//! How long the final reads wait for what is missing. Before they call it lost, they wait several times longer, once.

use super::settings::Settings;
use sim::history::Fact;
use sim::node::record;
use sim::time::Instant;
use std::time::Duration;

/// The long wait, as a multiple of `workload.converge`. By default that makes two minutes, TCP's longest pause.
const TIMES_LONGER: u32 = 8;

/// One wait for messages or replicas.
pub(super) struct Patience {
    allowed: Duration,
    is_about_keys: bool,
    /// When the long wait began, and how long the wait had lasted then.
    overdue: Option<(Instant, Duration)>,
}

impl Patience {
    pub(super) fn new(settings: &Settings) -> Self {
        Self { allowed: settings.converge, is_about_keys: !settings.protocol.is_broker(), overdue: None }
    }

    /// Whether to give up on what is still missing after it has `waited`. The drain is prolonged for the long wait.
    pub(super) fn is_spent(&mut self, waited: Duration) -> bool {
        let longest = self.allowed.saturating_mul(TIMES_LONGER);
        if self.overdue.is_none() && waited >= self.allowed {
            self.overdue = Some((Instant::now(), waited));
            sim::stack::prolong_drain(longest);
        }
        self.late_by().is_some_and(|waited| waited >= longest)
    }

    /// How long it has waited, once that is longer than allowed.
    pub(super) fn late_by(&self) -> Option<Duration> {
        self.overdue.map(|(since, before)| before + since.elapsed())
    }

    /// The pause before the next look. In the long wait it grows, since each look costs CPU time.
    pub(super) fn pause(&self, usual: Duration) -> Duration {
        usual.max(self.late_by().unwrap_or_default() / TIMES_LONGER)
    }

    /// Records that `what` has happened after this time, if that is one of the long wait.
    pub(super) fn record(&self, what: &str, late_by: Option<Duration>) {
        let nanos = |time: Duration| u64::try_from(time.as_nanos()).unwrap_or(u64::MAX);
        if let Some(by_ns) = late_by.map(nanos) {
            let (keys, allowed_ns) = (self.is_about_keys, nanos(self.allowed));
            record(Fact::Late { what: what.to_owned(), keys, by_ns, allowed_ns });
        }
    }
}
