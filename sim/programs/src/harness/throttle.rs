//! Slows the network down if a harness sends too much. Computing is free, so a driver that never waits would send thousands of
//! requests in each simulated second, and one run would take minutes.

use sim::control::{self, Impairment};
use sim::history::Fact;
use sim::{node, time};
use std::time::Duration;

const TICK: Duration = Duration::from_millis(10);
/// The messages that each tick allows, and those that may be saved for a burst.
const PER_TICK: u64 = 6;
const SAVED_MOST: u64 = 400;
/// The added latencies. More would make the timeouts of usual clients fire.
const STEPS_MS: [u64; 3] = [4, 8, 16];
/// The number of its impairment.
const NUMBER: u32 = 1 << 30;

/// Adds more latency each time that the messages exceed their budget.
pub(super) async fn watch() {
    for by in STEPS_MS.map(Duration::from_millis) {
        let mut allowed = control::messages() + SAVED_MOST;
        while control::messages() <= allowed {
            allowed = (allowed + PER_TICK).min(control::messages() + SAVED_MOST);
            time::sleep(TICK).await;
        }
        control::heal(NUMBER);
        control::impair(NUMBER, [None, None], &Impairment::Delay(by - by / 8..by + by / 8));
        node::record(Fact::Throttle { by_ns: u64::try_from(by.as_nanos()).unwrap_or(u64::MAX) });
    }
}
