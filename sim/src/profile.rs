//! A sampling profiler by component. While profiling is on, a world publishes which part of it is running,
//! and a sampler in another thread reads that. The world reads no clock, and without profiling it only checks
//! a flag.
//!
//! ```
//! use hogwash_sim::profile::{self, Part};
//!
//! // A run would be made here, and looked at from another thread.
//! let watched = profile::watched(|| profile::now());
//! assert_eq!(watched, Part::Outside);
//! ```

use crate::history::NodeIndex;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};

/// A part of a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Part {
    /// Any other part: before or after the run, or the executor itself.
    Outside,
    /// The simulated network, disks, clocks and timers.
    Kernel,
    /// Encoding and hashing the history.
    History,
    /// Observers of the history: laws.
    Observers,
    /// The service's code on this node.
    Node(NodeIndex),
}

/// Whether profiling is on. Global, like the next, but invisible to worlds.
static WATCHED: AtomicBool = AtomicBool::new(false);
/// The part that is running.
static NOW: AtomicU32 = AtomicU32::new(OUTSIDE);

const OUTSIDE: u32 = u32::MAX;
const KERNEL: u32 = u32::MAX - 1;
const HISTORY: u32 = u32::MAX - 2;
const OBSERVERS: u32 = u32::MAX - 3;

/// Runs `run` with profiling on. No other world may run in this process meanwhile, or the samples mix.
pub fn watched<T>(run: impl FnOnce() -> T) -> T {
    WATCHED.store(true, Ordering::Relaxed);
    let output = run();
    WATCHED.store(false, Ordering::Relaxed);
    output
}

/// The part that is running now. Call it from another thread.
pub fn now() -> Part {
    match NOW.load(Ordering::Relaxed) {
        OUTSIDE => Part::Outside,
        KERNEL => Part::Kernel,
        HISTORY => Part::History,
        OBSERVERS => Part::Observers,
        node => Part::Node(NodeIndex(node)),
    }
}

/// Publishes `part` until the guard is dropped.
#[inline]
pub(crate) fn during(part: Part) -> During {
    During(WATCHED.load(Ordering::Relaxed).then(|| NOW.swap(number(part), Ordering::Relaxed)))
}

/// Guard of a running part; restores the previous one on drop.
pub(crate) struct During(Option<u32>);

impl Drop for During {
    #[inline]
    fn drop(&mut self) {
        if let Some(before) = self.0 {
            NOW.store(before, Ordering::Relaxed);
        }
    }
}

#[inline]
fn number(part: Part) -> u32 {
    match part {
        Part::Outside => OUTSIDE,
        Part::Kernel => KERNEL,
        Part::History => HISTORY,
        Part::Observers => OBSERVERS,
        Part::Node(node) => node.0,
    }
}
