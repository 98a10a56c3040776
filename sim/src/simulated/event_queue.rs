//! The event queue: what happens next, in order of time.

use super::kernel::Kernel;
use super::net::{NetEvent, Token};
use super::{libc_calls, net};
use std::cmp::Ordering;
use std::collections::{BTreeMap, BinaryHeap};
use std::task::Waker;

/// An event.
pub(crate) enum QueuedEvent {
    /// A sleep's timer fires.
    Timer { slot: u32 },
    /// Wakes a task.
    Wake(Waker),
    /// A network event.
    Net(NetEvent),
    /// Runs without the kernel borrowed, for example to kill or start a process.
    Control(Box<dyn FnOnce() + Send>),
}

/// An event in the heap, which moves its entries all the time: most are arrivals, and the others are boxed.
enum Small {
    Arrive { connection: Token, side: u8 },
    Other(Box<QueuedEvent>),
}

struct Entry {
    when: When,
    event: Small,
}

impl PartialEq for Entry {
    fn eq(&self, other: &Self) -> bool {
        self.when == other.when
    }
}

impl Eq for Entry {}

impl PartialOrd for Entry {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for Entry {
    /// Reversed, because `BinaryHeap` returns the greatest.
    fn cmp(&self, other: &Self) -> Ordering {
        other.when.cmp(&self.when)
    }
}

/// Time and sequence number as one integer, which compares fast.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct When(u128);

impl When {
    fn new(at_ns: u64, sequence: u64) -> Self {
        Self(u128::from(at_ns) << 64 | u128::from(sequence))
    }

    /// After everything else.
    const NEVER: Self = Self(u128::MAX);

    fn at_ns(self) -> u64 {
        (self.0 >> 64) as u64
    }
}

/// The current time and the event queue.
pub(crate) struct EventQueue {
    now_ns: u64,
    heap: BinaryHeap<Entry>,
    /// Timers by slot. Most are timeouts that are far away and get cancelled, so they are kept apart from the
    /// events that happen soon.
    timers: BTreeMap<When, u32>,
    /// The first of them.
    next_timer: When,
    sequence: u64,
    steps: u64,
}

impl EventQueue {
    /// An empty queue at time 0.
    pub(crate) fn new() -> Self {
        Self {
            now_ns: 0,
            heap: BinaryHeap::new(),
            timers: BTreeMap::new(),
            next_timer: When::NEVER,
            sequence: 0,
            steps: 0,
        }
    }

    /// True time in nanoseconds since the start.
    pub(crate) fn now_ns(&self) -> u64 {
        self.now_ns
    }

    /// Advances time.
    pub(crate) fn pass(&mut self, duration_ns: u64) {
        self.now_ns += duration_ns;
        libc_calls::show_time(self.now_ns);
    }

    /// Advances time to the next event.
    ///
    /// # Panics
    /// If there is none.
    pub(crate) fn go_on(&mut self) {
        let next = self.next_event().min(self.next_timer);
        assert!(next != When::NEVER, "a world ends before nothing is left to happen in it");
        self.now_ns = self.now_ns.max(next.at_ns());
        libc_calls::show_time(self.now_ns);
    }

    /// The time of the next event; `u64::MAX` if there is none.
    pub(crate) fn next_ns(&self) -> u64 {
        self.next_event().min(self.next_timer).at_ns()
    }

    /// Schedules an event; immediately if `at_ns` has passed.
    pub(crate) fn push(&mut self, at_ns: u64, event: QueuedEvent) {
        let when = self.next_key(at_ns);
        let event = match event {
            QueuedEvent::Net(NetEvent::Arrive { connection, side }) => Small::Arrive { connection, side },
            other => Small::Other(Box::new(other)),
        };
        self.heap.push(Entry { when, event });
    }

    /// Sets a timer; it fires immediately if `at_ns` has passed.
    pub(crate) fn set_timer(&mut self, at_ns: u64, slot: u32) -> When {
        let when = self.next_key(at_ns);
        self.timers.insert(when, slot);
        self.next_timer = self.next_timer.min(when);
        when
    }

    /// Cancels a timer.
    pub(crate) fn cancel_timer(&mut self, timer: When) {
        let removed = self.timers.remove(&timer);
        debug_assert!(removed.is_some(), "a timer is cancelled once, and not after it has fired");
        if timer == self.next_timer {
            self.next_timer = self.first_timer();
        }
    }

    /// Cancels all starts and ends of faults and processes.
    pub(crate) fn drop_controls(&mut self) {
        self.heap.retain(
            |entry| !matches!(&entry.event, Small::Other(event) if matches!(**event, QueuedEvent::Control(_))),
        );
    }

    /// Number of processed events, which reveals nondeterminism.
    pub(crate) fn steps(&self) -> u64 {
        self.steps
    }

    fn next_key(&mut self, at_ns: u64) -> When {
        self.sequence += 1;
        When::new(at_ns, self.sequence)
    }

    #[inline]
    fn pop_due(&mut self) -> Option<QueuedEvent> {
        debug_assert!(self.next_timer == self.first_timer(), "the next timer is the first in the map");
        let event = self.next_event();
        let next = event.min(self.next_timer);
        if next.at_ns() > self.now_ns || next == When::NEVER {
            return None;
        }
        self.steps += 1;
        if next == event {
            self.heap.pop().map(|entry| match entry.event {
                Small::Arrive { connection, side } => QueuedEvent::Net(NetEvent::Arrive { connection, side }),
                Small::Other(event) => *event,
            })
        } else {
            let slot = self.timers.pop_first().map(|(_, slot)| slot);
            self.next_timer = self.first_timer();
            slot.map(|slot| QueuedEvent::Timer { slot })
        }
    }

    #[inline]
    fn next_event(&self) -> When {
        self.heap.peek().map_or(When::NEVER, |entry| entry.when)
    }

    fn first_timer(&self) -> When {
        self.timers.first_key_value().map_or(When::NEVER, |(timer, _)| *timer)
    }
}

/// Processes due events, up to the first that needs the kernel released.
pub(crate) fn process_due(kernel: &mut Kernel) -> Option<Box<dyn FnOnce() + Send>> {
    while let Some(event) = kernel.event_queue.pop_due() {
        match event {
            QueuedEvent::Timer { slot } => kernel.timers.fire(slot),
            QueuedEvent::Wake(waker) => waker.wake(),
            QueuedEvent::Net(event) => net::process_event(kernel, event),
            QueuedEvent::Control(control) => return Some(control),
        }
    }
    None
}
