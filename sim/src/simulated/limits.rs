//! Ends a run early: on request, or when its budget is used up.

use super::event_queue::QueuedEvent;
use super::kernel::Kernel;
use crate::rng;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

/// Limits of a run, and where its randomness is reseeded.
#[derive(Clone, Debug, Default)]
pub struct Limits {
    /// Ends the run soon after it is set. Set by an observer, it ends equal runs at the same event; it can
    /// also be set from another thread.
    pub stop: Option<Arc<AtomicBool>>,
    /// Maximum number of task polls. The only budget that catches a task which spins without time passing.
    pub polls: Option<u64>,
    /// Gets the number of those polls when the run ends, unless that is a branch. It is the same on every host.
    pub polled: Option<Arc<AtomicU64>>,
    /// Points at which randomness is reseeded, to explore other outcomes. Each replaces the one before.
    pub fresh_chance: Vec<FreshChance>,
    /// Whether to trace every random draw with its task: see [`trace`](crate::trace).
    pub trace: bool,
    /// Lets other threads see how far the run is.
    pub progress: Option<super::watch::Progress>,
}

/// Reseeds randomness from a moment on; until then the run is unchanged.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FreshChance {
    /// The moment, in nanoseconds of true time.
    pub from_ns: u64,
    /// The salt; 0 restores the plan's own randomness.
    pub salt: u64,
}

/// Why a run was cut off.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CutOff {
    /// [`Limits::stop`] was set.
    Stopped,
    /// [`Limits::polls`] ran out.
    Polls,
}

/// A run's budget, and the polls that it has spent.
pub(crate) struct Budget {
    stop: Option<Arc<AtomicBool>>,
    polls: u64,
    spent: u64,
    polled: Option<Arc<AtomicU64>>,
}

impl Budget {
    pub(crate) fn new(limits: &Limits) -> Self {
        let (stop, polled) = (limits.stop.clone(), limits.polled.clone());
        Self { stop, polls: limits.polls.unwrap_or(u64::MAX), spent: 0, polled }
    }

    /// Counts a poll; returns a reason to end the run, if any.
    pub(crate) fn spend_poll(&mut self) -> Option<CutOff> {
        if self.stop.as_ref().is_some_and(|stop| stop.load(Ordering::Relaxed)) {
            return Some(CutOff::Stopped);
        }
        self.spent += 1;
        (self.spent > self.polls).then_some(CutOff::Polls)
    }
}

impl Drop for Budget {
    fn drop(&mut self) {
        if let Some(polled) = &self.polled {
            polled.store(self.spent, Ordering::Relaxed);
        }
    }
}

/// Schedules the reseeding.
pub(crate) fn schedule_fresh_chance(kernel: &mut Kernel, fresh: &[FreshChance]) {
    for &FreshChance { from_ns, salt } in fresh {
        kernel.event_queue.push(from_ns, QueuedEvent::Control(Box::new(move || rng::draw_anew(salt))));
    }
}
