//! Slows a harness down if it sends too much. Computing is free, so a driver that never waits would send thousands of
//! requests in each simulated second, and one run would take minutes.

use super::composer;
use sim::control::{self, Impairment};
use sim::history::{Fact, NodeIndex};
use sim::{node, time};
use std::cell::Cell;
use std::time::Duration;

const TICK: Duration = Duration::from_millis(10);
/// The messages that each tick allows, and those that may be saved for a burst.
const PER_TICK: u64 = 6;
const SAVED_MOST: u64 = 400;
/// The added latencies. More would make the timeouts of usual clients fire.
const STEPS_MS: [u64; 3] = [4, 8, 16];
/// The number of its impairment.
const NUMBER: u32 = 1 << 30;
/// The length of a pause. Pauses are few and long, since each makes the open requests time out.
const PAUSE_TICKS: u64 = 150;
/// The messages that pauses leave for each tick. With more, etcd's harness makes under ten runs in a CPU minute.
const PAUSED_PER_TICK: u64 = 3;

thread_local! {
    /// Each world has its own thread.
    static IS_PAUSING: Cell<bool> = const { Cell::new(false) };
}

/// Adds more latency each time that the messages exceed their budget, and then pauses `drivers` whenever they do.
pub(super) async fn watch(drivers: Vec<NodeIndex>) {
    for by in STEPS_MS.map(Duration::from_millis) {
        exceed(PER_TICK, SAVED_MOST).await;
        control::heal(NUMBER);
        control::impair(NUMBER, [None, None], &Impairment::Delay(by - by / 8..by + by / 8));
        node::record(Fact::Throttle { by_ns: u64::try_from(by.as_nanos()).unwrap_or(u64::MAX) });
    }
    while !drivers.is_empty() {
        exceed(PAUSED_PER_TICK, PAUSE_TICKS * PAUSED_PER_TICK).await;
        if composer::may_pause() {
            node::record(Fact::Note { text: crate::DRIVERS_PAUSED.to_owned() });
            IS_PAUSING.set(true);
            drivers.iter().copied().for_each(control::pause);
            for _ in (0..PAUSE_TICKS).take_while(|_| composer::may_pause()) {
                time::sleep(TICK).await;
            }
            drivers.iter().copied().for_each(control::resume);
            IS_PAUSING.set(false);
        }
    }
}

pub(super) fn is_pausing() -> bool {
    IS_PAUSING.get()
}

/// Waits until the messages are more than `saved_most` ahead of a budget of `per_tick`.
async fn exceed(per_tick: u64, saved_most: u64) {
    let mut allowed = control::messages() + saved_most;
    while control::messages() <= allowed {
        allowed = (allowed + per_tick).min(control::messages() + saved_most);
        time::sleep(TICK).await;
    }
}
