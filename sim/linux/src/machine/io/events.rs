//! `eventfd`, `timerfd` and `signalfd`.

use super::open::{FileKind, Open, event};
use crate::machine::errno::{Answer, Errno};
use crate::machine::page::call;
use crate::machine::process::thread::Thread;
use crate::machine::time::{is_wall, monotonic, now};
use bytes::Bytes;
use std::cell::{Cell, RefCell};
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

/// A counter that writes increase and reads reset.
pub(crate) struct Counter {
    count: Cell<u64>,
    /// Whether a read takes only one.
    one_by_one: bool,
}

impl Counter {
    /// Whether it is certain to take many numbers of 32 bits.
    pub(crate) fn has_room(&self) -> bool {
        self.count.get() < 1 << 62
    }

    pub(crate) fn ready(&self) -> u32 {
        event::when(self.count.get() > 0, event::IN)
            | event::when(self.count.get() < u64::MAX - 1, event::OUT)
    }

    pub(crate) fn poll_read(&self, thread: &Thread) -> Poll<Answer<Bytes>> {
        let count = self.count.get();
        if count == 0 {
            return Poll::Pending;
        }
        let taken = if self.one_by_one { 1 } else { count };
        self.count.set(count - taken);
        thread.process.host.waker.wake_by_ref();
        Poll::Ready(Ok(taken.to_le_bytes().to_vec().into()))
    }

    pub(crate) fn poll_write(&self, thread: &Thread, bytes: &mut Bytes) -> Poll<Answer<()>> {
        let Some(added) = bytes
            .first_chunk::<8>()
            .map(|bytes| u64::from_le_bytes(*bytes))
            .filter(|added| *added < u64::MAX)
        else {
            return Poll::Ready(Err(Errno(libc::EINVAL)));
        };
        let Some(count) = self.count.get().checked_add(added).filter(|count| *count < u64::MAX) else {
            return Poll::Pending;
        };
        self.count.set(count);
        bytes.clear();
        thread.process.host.waker.wake_by_ref();
        Poll::Ready(Ok(()))
    }
}

/// A `timerfd`.
pub(crate) struct Timer {
    by_wall: bool,
    interval: Cell<Duration>,
    sleep: RefCell<Option<Pin<Box<sim::time::Sleep>>>>,
    /// Number of expirations since the last read, and ever.
    expired: Cell<u64>,
    arrivals: Cell<u64>,
}

impl Timer {
    pub(crate) fn new(by_wall: bool) -> Self {
        Self {
            by_wall,
            interval: Cell::default(),
            sleep: RefCell::default(),
            expired: Cell::new(0),
            arrivals: Cell::new(0),
        }
    }

    /// Sets it to fire after `first`, and then every `interval`; never if `first` is zero.
    pub(crate) fn set(&self, first: Option<Duration>, interval: Duration) {
        self.interval.set(interval);
        self.expired.set(0);
        *self.sleep.borrow_mut() = first.map(|first| Box::pin(sim::time::sleep(first)));
    }

    /// Number of expirations since the last read.
    pub(crate) fn expirations(&self, context: &mut Context<'_>) -> u64 {
        let mut sleep = self.sleep.borrow_mut();
        while let Some(next) = sleep.as_mut()
            && next.as_mut().poll(context).is_ready()
        {
            let (deadline, interval) = (monotonic(next.deadline()), self.interval.get());
            let (count, left) = periods(now(false).saturating_sub(deadline), interval);
            self.expired.set(self.expired.get().saturating_add(count));
            self.arrivals.set(self.arrivals.get() + 1);
            *sleep = left.map(|left| Box::pin(sim::time::sleep(left)));
        }
        self.expired.get()
    }

    pub(crate) fn arrivals(&self) -> u64 {
        self.arrivals.get()
    }

    /// Time until it fires.
    pub(crate) fn left(&self) -> Duration {
        let deadline = self.sleep.borrow().as_ref().map(|sleep| monotonic(sleep.deadline()));
        deadline.map_or(Duration::ZERO, |deadline| deadline.saturating_sub(now(false)))
    }

    pub(crate) fn poll_read(&self, context: &mut Context<'_>) -> Poll<Answer<Bytes>> {
        match self.expirations(context) {
            0 => Poll::Pending,
            count => {
                self.expired.set(0);
                Poll::Ready(Ok(count.to_le_bytes().to_vec().into()))
            }
        }
    }
}

/// How often a timer has expired `late` after its deadline, and the time until it does again.
pub(crate) fn periods(late: Duration, interval: Duration) -> (u64, Option<Duration>) {
    if interval.is_zero() {
        return (1, None);
    }
    let (late, period) = (late.as_nanos(), interval.as_nanos());
    ((late / period) as u64 + 1, Some(interval - Duration::from_nanos((late % period) as u64)))
}

impl Thread {
    /// Calls that create and set these descriptors; `None` if `number` isn't one.
    pub(crate) fn answer_events(&self, number: i64, args: [u64; 6]) -> Option<Answer> {
        let [a, b, _, d, ..] = args;
        let counter = |flags: u64| {
            let one_by_one = flags as i32 & libc::EFD_SEMAPHORE != 0;
            let counter = Counter { count: Cell::new(a & 0xFFFF_FFFF), one_by_one };
            self.create_with(FileKind::Counter(counter), flags as i32 & !libc::EFD_SEMAPHORE)
        };
        Some(match number {
            call::eventfd => counter(0),
            call::eventfd2 => counter(b),
            call::timerfd_create
                if ![libc::CLOCK_REALTIME, libc::CLOCK_MONOTONIC, libc::CLOCK_BOOTTIME]
                    .contains(&(a as i32)) =>
            {
                Err(Errno(libc::EINVAL))
            }
            call::timerfd_create => self.create_with(FileKind::Timer(Timer::new(is_wall(a))), b as i32),
            call::timerfd_settime | call::timerfd_gettime => self.readable_timer(number, args),
            call::signalfd => self.readable_signals(a, b, 0),
            call::signalfd4 => self.readable_signals(a, b, d as i32),
            _ => return None,
        })
    }

    /// Assigns a new file to the reserved descriptor. `flags` may have `O_NONBLOCK` and `O_CLOEXEC`.
    pub(crate) fn create_with(&self, kind: FileKind, flags: i32) -> Answer {
        if flags & !(libc::O_NONBLOCK | libc::O_CLOEXEC) != 0 {
            return Err(Errno(libc::EINVAL));
        }
        Ok(self.create(Open::new(kind, flags & libc::O_NONBLOCK != 0), flags & libc::O_CLOEXEC != 0))
    }

    /// `signalfd`.
    fn readable_signals(&self, descriptor: u64, at: u64, flags: i32) -> Answer {
        let set = self.long(at)?;
        if descriptor as i32 == -1 {
            return self.create_with(FileKind::Signals(Cell::new(set)), flags);
        }
        let FileKind::Signals(known) = &self.open_as(descriptor, libc::EINVAL)?.kind else {
            return Err(Errno(libc::EINVAL));
        };
        known.set(set);
        self.process.host.waker.wake_by_ref();
        Ok(descriptor as i32 as isize)
    }

    /// `timerfd_settime` and `timerfd_gettime`.
    fn readable_timer(&self, number: i64, args: [u64; 6]) -> Answer {
        let open = self.open_as(args[0], libc::EINVAL)?;
        let FileKind::Timer(timer) = &open.kind else { return Err(Errno(libc::EINVAL)) };
        let host = &self.process.host;
        let sets = number == call::timerfd_settime;
        timer.expirations(&mut Context::from_waker(&host.waker));
        let words = |span: Duration| [span.as_secs(), span.subsec_nanos().into()];
        let before = [words(timer.interval.get()), words(timer.left())].concat();
        if sets {
            let flags = args[1] as i32;
            if flags & !(libc::TFD_TIMER_ABSTIME | libc::TFD_TIMER_CANCEL_ON_SET) != 0 {
                return Err(Errno(libc::EINVAL));
            }
            let (interval, first) = (self.span(args[2])?, self.span(args[2] + 16)?);
            let is_absolute = flags & libc::TFD_TIMER_ABSTIME != 0;
            let left =
                if is_absolute { first.saturating_sub(now(timer.by_wall)) } else { self.on_node(first) };
            timer.set((!first.is_zero()).then_some(left), interval);
            host.waker.wake_by_ref();
        }
        self.put_longs(args[if sets { 3 } else { 1 }], &before);
        Ok(0)
    }
}
