//! Waiting threads. Every change on a host wakes all of them, and each checks its own condition.

use super::errno::{Answer, INTERRUPTED};
use super::process::thread::{Thread, digest};
use super::stalls::mix;
use std::cell::RefCell;
use std::future::poll_fn;
use std::pin::pin;
use std::sync::{Arc, Mutex, PoisonError};
use std::task::{Context, Poll, Wake, Waker};
use std::time::Duration;

/// Interval in which a wait by the wall clock looks whether that was set.
const STEP_CHECK: Duration = Duration::from_millis(100);

/// No timed wait is shorter, as with Linux's default timer slack. Loops of tiny sleeps would need a hand-over each microsecond.
const WAIT_MIN: Duration = Duration::from_micros(50);

/// When a wait ends.
#[derive(Clone, Copy)]
pub(crate) enum Limit {
    After(Duration),
    /// When the wall clock shows this time, even if it is set meanwhile.
    Wall(Duration),
}

/// A host's waiting threads.
#[derive(Default)]
pub(crate) struct Changes(Mutex<Vec<Waker>>);

impl Changes {
    pub(crate) fn add(&self, waker: &Waker) {
        let mut all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if !all.iter().any(|other| other.will_wake(waker)) {
            all.push(waker.clone());
        }
    }
}

impl Wake for Changes {
    fn wake(self: Arc<Self>) {
        self.wake_by_ref();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        let all = std::mem::take(&mut *self.0.lock().unwrap_or_else(PoisonError::into_inner));
        all.into_iter().for_each(Waker::wake);
    }
}

impl Thread {
    /// A time span from the program's present, which is a little ahead of the node's.
    pub(crate) fn on_node(&self, span: Duration) -> Duration {
        span.saturating_add(Duration::from_nanos(self.process.host.ahead_ns()))
    }

    /// Linux ends a timed wait up to its timer slack late, so two timeouts at the same time come in either order. In a suite, each
    /// thread is always as late, so that a run stays alike when stalls are removed.
    fn lateness(&self) -> Duration {
        let of_thread =
            |key| mix(digest([key, self.number.unsigned_abs().into()])) % WAIT_MIN.as_nanos() as u64;
        Duration::from_nanos(self.process.host.lateness.map_or(0, of_thread))
    }

    /// Waits until `limit`; without one, forever.
    pub(crate) async fn reach(&self, limit: Option<Limit>) {
        match limit {
            None => std::future::pending().await,
            Some(Limit::After(span)) => {
                let span =
                    if span.is_zero() { span } else { span.saturating_add(self.lateness()).max(WAIT_MIN) };
                sim::time::sleep(self.on_node(span)).await;
            }
            Some(Limit::Wall(time)) => {
                let time = time.saturating_add(self.lateness());
                while let Some(left) = time.checked_sub(sim::time::wall_now()).filter(|left| !left.is_zero())
                {
                    sim::time::sleep(left.clamp(WAIT_MIN, STEP_CHECK)).await;
                }
            }
        }
    }

    /// Polls `ready` after each change on this host. `None` if `limit` passes first.
    pub(crate) async fn wait<T>(
        &self,
        limit: Option<Duration>,
        ready: impl FnMut(&mut Context<'_>) -> Poll<T>,
    ) -> Answer<Option<T>> {
        self.wait_until(limit.map(Limit::After), ready).await
    }

    /// Like [`Thread::wait`], with any limit.
    pub(crate) async fn wait_until<T>(
        &self,
        limit: Option<Limit>,
        ready: impl FnMut(&mut Context<'_>) -> Poll<T>,
    ) -> Answer<Option<T>> {
        let host = &self.process.host;
        let ready = RefCell::new(ready);
        let look = || (ready.borrow_mut())(&mut Context::from_waker(&host.waker));
        // Most calls don't have to wait.
        if let Poll::Ready(value) = look() {
            return Ok(Some(value));
        }
        if matches!(limit, Some(Limit::After(Duration::ZERO))) {
            return Ok(None);
        }
        self.rests();
        let mut end = pin!(self.reach(limit));
        poll_fn(|context| {
            if self.is_over() {
                // Others may wait for the end of a file that this call has kept open.
                host.waker.wake_by_ref();
                return Poll::Ready(Err(INTERRUPTED));
            }
            if self.process.is_stopped() {
                // What arrives meanwhile is left for others.
                host.changes.add(context.waker());
                return Poll::Pending;
            }
            if let Poll::Ready(value) = look() {
                return Poll::Ready(Ok(Some(value)));
            }
            if self.is_interrupted() {
                return Poll::Ready(Err(INTERRUPTED));
            }
            host.changes.add(context.waker());
            end.as_mut().poll(context).map(|()| Ok(None))
        })
        .await
    }
}
