//! Sleeping, and clocks that the shared page doesn't have.

use super::errno::{Answer, Errno};
use super::page::call;
use super::process::thread::Thread;
use super::wait::Limit;
use std::task::Poll;
use std::time::Duration;

/// The monotonic clock at a node's boot. Linux's is past 0 before any program starts, and programs use 0 for "never".
const BOOT: Duration = Duration::from_secs(100);
/// A thread that has waited for another one this long isn't in a loop that watches the clock.
const REST: Duration = Duration::from_millis(3);

impl Thread {
    /// Notes a wait at a futex, which began at `begun`.
    pub(crate) fn has_waited(&self, begun: sim::time::Instant) {
        if begun.elapsed() >= REST {
            let shared = &self.process.host.shared;
            shared.slot(self.slot, |slot| {
                slot.reads.laps = 0;
                slot.reads.sites.iter_mut().for_each(|site| site.rounds = 0);
            });
        }
    }

    /// A duration in the program's memory.
    pub(crate) fn span(&self, at: u64) -> Answer<Duration> {
        let [seconds, nanoseconds] = self.pair(at)?;
        match u32::try_from(nanoseconds) {
            Ok(nanoseconds) if nanoseconds < 1_000_000_000 && seconds as i64 >= 0 => {
                Ok(Duration::new(seconds, nanoseconds))
            }
            _ => Err(Errno(libc::EINVAL)),
        }
    }

    /// A deadline in the program's memory.
    pub(crate) fn deadline(&self, at: u64, by_wall: bool) -> Answer<Limit> {
        let time = self.span(at)?;
        Ok(if by_wall { Limit::Wall(time) } else { Limit::After(time.saturating_sub(now(false))) })
    }

    /// Calls about time; `None` if `number` isn't one.
    pub(crate) async fn answer_time(&self, number: i64, args: [u64; 6]) -> Option<Answer> {
        Some(match number {
            call::nanosleep => self.sleep(args[0], args[1]).await,
            call::clock_nanosleep if args[1] as i32 & libc::TIMER_ABSTIME == 0 => {
                self.sleep(args[2], args[3]).await
            }
            call::clock_nanosleep => match self.deadline(args[2], is_wall(args[0])) {
                Ok(limit) => self.sleep_until(limit).await,
                Err(error) => Err(error),
            },
            call::clock_getres => {
                self.put_longs(args[1], &[0, 1]);
                Ok(0)
            }
            call::times => self.times(args[0]),
            _ => return None,
        })
    }

    async fn sleep(&self, at: u64, left_at: u64) -> Answer {
        let span = self.span(at)?;
        let end = now(false) + span;
        let span = if span.is_zero() { span } else { span.max(self.process.host.timer_slack) };
        let slept = self.sleep_until(Limit::After(span)).await;
        if slept.is_err() {
            let left = end.saturating_sub(now(false));
            self.put_longs(left_at, &[left.as_secs(), left.subsec_nanos().into()]);
        }
        slept
    }

    async fn sleep_until(&self, limit: Limit) -> Answer {
        self.note_sleep(Some(limit));
        self.wait_until::<()>(Some(limit), |_| Poll::Pending).await.map(|_| 0)
    }
}

/// Whether it is a wall clock.
pub(crate) fn is_wall(clock: u64) -> bool {
    matches!(clock as i32, libc::CLOCK_REALTIME | libc::CLOCK_REALTIME_COARSE | libc::CLOCK_TAI)
}

/// The time of a clock on this node.
pub(crate) fn now(by_wall: bool) -> Duration {
    if by_wall { sim::time::wall_now() } else { monotonic(sim::time::Instant::now()) }
}

/// What the monotonic clock of programs shows at `instant`.
pub(crate) fn monotonic(instant: sim::time::Instant) -> Duration {
    BOOT + Duration::from_nanos(instant.as_nanos())
}
