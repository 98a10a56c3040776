//! Tells a retry storm from retries with a backoff.

use crate::tolerances::{STORM_PAUSE_NS, STORM_PAUSE_WHILE_WAITING_NS};

/// The number of tries of one call, without growing pauses, that makes a retry storm.
const TRIES: usize = 8;

/// The time from the first of `tries_ns` to the last, if they are a storm. A call `is_awaited` if a user waits for it.
pub(crate) fn length_ns(tries_ns: &[u64], is_awaited: bool) -> Option<u64> {
    let (first, last) = (tries_ns.get(..TRIES)?, tries_ns.last()?);
    let pause_ns = if is_awaited { STORM_PAUSE_WHILE_WAITING_NS } else { STORM_PAUSE_NS };
    let between = |from: usize, to: usize| first[to].saturating_sub(first[from]);
    // With a backoff, the last three pauses are far longer than the first three.
    let is_storm = between(0, TRIES - 1) < pause_ns * (TRIES as u64 - 1)
        && between(TRIES - 4, TRIES - 1) < 3 * between(0, 3).max(STORM_PAUSE_NS / 25);
    is_storm.then(|| last.saturating_sub(first[0]))
}
