//! Decides whether a service or a whole system has started, from what can be seen of it over time.

use crate::observe::idle::START;
use sim::net::TcpStream;
use sim::time::timeout;
use std::time::Duration;

/// How long a server must stay ready. Its requests follow, and show a later end.
const READY_MIN: Duration = Duration::from_secs(2);
/// How long one without a known port may be silent before it counts as ready, and how long the next of its step waits for it.
pub(crate) const HEAD_START: Duration = Duration::from_secs(10);
/// A job, or a server that is migrating, has Kubernetes' progress deadline.
pub(crate) const JOB_MAX: Duration = Duration::from_secs(600);

/// Whether the node `name` takes connections.
pub(crate) async fn accepts(name: &str, port: u16) -> bool {
    timeout(READY_MIN, TcpStream::connect(name, port)).await.is_ok_and(|stream| stream.is_ok())
}

/// What can be seen of a service that hasn't ended well.
#[derive(Clone, Copy, Default)]
pub(crate) struct Signs {
    pub(crate) is_job: bool,
    /// How often it has ended, and how often it may.
    pub(crate) failures: u32,
    pub(crate) failures_max: u32,
    /// Whether all replicas run and pass their health checks, and how long those may delay that.
    pub(crate) is_healthy: bool,
    pub(crate) health_delay: Duration,
    /// Whether all take connections; `None` if its port isn't known.
    pub(crate) listens: Option<bool>,
    /// Whether all have called another service.
    pub(crate) has_called: bool,
    /// Whether it waits for a database, and when it has last written to one.
    pub(crate) is_busy: bool,
    pub(crate) written_at: Duration,
}

/// A service from its launch on.
#[derive(Clone)]
pub(crate) struct Probation {
    pub(crate) begun: Duration,
    /// How long it must stay ready.
    steady: Duration,
    ready_since: Option<Duration>,
    /// Its failures until then.
    failures: u32,
}

impl Probation {
    pub(crate) fn new(begun: Duration) -> Self {
        Self::lasting(begun, READY_MIN)
    }

    /// One that must stay ready for the time `steady`.
    pub(super) fn lasting(begun: Duration, steady: Duration) -> Self {
        Self { begun, steady, ready_since: None, failures: 0 }
    }

    /// Whether it has started by `now`. The error says why it won't.
    pub(crate) fn judge(&mut self, signs: Signs, now: Duration) -> Result<bool, String> {
        assert!(now >= self.begun, "a service is judged after its launch");
        if signs.failures > signs.failures_max {
            return Err(if signs.is_job { "ends with an error" } else { "ends at its start" }.to_owned());
        }
        let passed = now - self.begun;
        let is_migrating = signs.is_busy && !self.is_over(now);
        let works = signs.listens.unwrap_or(!is_migrating && (signs.has_called || passed > HEAD_START));
        let is_ready = !signs.is_job && signs.is_healthy && signs.failures == self.failures && works;
        self.ready_since = is_ready.then(|| self.ready_since.unwrap_or(now));
        self.failures = signs.failures;
        // A server's time counts from the end of its migration.
        let migrated = signs.written_at.saturating_sub(self.begun).min(JOB_MAX);
        let limit =
            if signs.is_job || signs.is_busy { JOB_MAX } else { migrated + START + signs.health_delay };
        if !is_ready && passed > limit {
            let how = if signs.is_job { "hasn't ended" } else { "isn't ready" };
            return Err(format!("{how} after {} s", passed.as_secs()));
        }
        Ok(self.is_over(now))
    }

    fn is_over(&self, now: Duration) -> bool {
        self.ready_since.is_some_and(|since| since + self.steady <= now)
    }

    /// Whether one of all its `failures` has come after it was ready.
    pub(crate) fn has_relapsed(&self, failures: u32) -> bool {
        self.ready_since.is_some() && failures > self.failures
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The second in which a service with these `signs` has started, or why it hasn't.
    fn start(signs: impl Fn(u64) -> Signs) -> Result<u64, String> {
        let mut probation = Probation::new(Duration::ZERO);
        let mut second = 0;
        while !probation.judge(signs(second), Duration::from_secs(second))? {
            second += 1;
        }
        Ok(second)
    }

    #[test]
    fn a_restart_or_a_migration_delays_a_start_and_silence_or_too_many_exits_end_it() {
        let worker = Signs { is_healthy: true, failures_max: 1, ..Signs::default() };
        let server = Signs { listens: Some(true), ..worker };
        assert_eq!(start(|_| server), Ok(2));
        assert_eq!(start(|_| worker), Ok(13));
        assert_eq!(start(|second| Signs { failures: (second > 0).into(), ..server }), Ok(4));
        assert_eq!(start(|second| Signs { is_busy: second < 300, ..worker }), Ok(302));
        assert_eq!(start(|_| Signs { failures: 2, ..server }).unwrap_err(), "ends at its start");
        assert_eq!(
            start(|_| Signs { listens: Some(false), ..server }).unwrap_err(),
            "isn't ready after 121 s"
        );
        assert_eq!(start(|_| Signs { is_job: true, ..worker }).unwrap_err(), "hasn't ended after 601 s");
    }
}
