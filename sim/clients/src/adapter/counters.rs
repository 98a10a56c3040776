//! Keeps the doubt about a counter small.
//!
//! Each addition without an answer may or may not count, and an outage leaves enough of them to hide a doubled or a lost
//! one. So the first counter is *exact*: it has at most one such addition, and a new counter then takes its place. The second
//! takes the others, and is where additions compete.

use crate::Trouble;
use sim::time::Instant;
use std::cell::RefCell;
use std::time::Duration;

/// An exact counter is replaced if another addition is confirmed this long after its open one was sent.
const GIVEN_UP_AFTER: Duration = Duration::from_secs(2);
const SHARED: u64 = 1;

#[derive(Default)]
struct Counters {
    /// The number of the exact one, and when its addition without an answer was sent.
    exact: u64,
    open: Option<Instant>,
}

thread_local! {
    /// Each world has its own thread.
    static COUNTERS: RefCell<Counters> = RefCell::default();
}

fn name(number: u64) -> String {
    format!("counter{number}")
}

/// All so far.
pub(super) fn keys() -> Vec<String> {
    COUNTERS.with_borrow(|counters| (0..=counters.exact.max(SHARED)).map(name).collect())
}

/// The key of a request that is sent now, and was meant for `key`.
pub(super) fn choose(key: &str, is_read: bool) -> String {
    COUNTERS.with_borrow_mut(|counters| {
        if key == name(SHARED) || !is_read && counters.open.is_some() {
            return name(SHARED);
        }
        counters.open = counters.open.or((!is_read).then(Instant::now));
        name(counters.exact)
    })
}

/// An addition to `key` has got this `answer`.
pub(super) fn note(key: &str, answer: &Result<(), Trouble>) {
    COUNTERS.with_borrow_mut(|counters| {
        if key == name(counters.exact) && matches!(answer, Ok(()) | Err(Trouble::Unavailable(_))) {
            counters.open = None;
        } else if answer.is_ok() && counters.open.is_some_and(|sent| sent.elapsed() > GIVEN_UP_AFTER) {
            *counters = Counters { exact: counters.exact.max(SHARED) + 1, open: None };
        }
    });
}
