//! Timing of the medium: latency, queue and bandwidth.

use crate::plan::DiskPlan;
use crate::rng::Stream;
use crate::simulated::faults;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BinaryHeap};
use std::time::Duration;

/// A disk's speed. Latencies of concurrent operations overlap, up to the queue depth; their bytes share the
/// bandwidth.
pub(crate) struct Device {
    bandwidth_bytes_per_s: f64,
    /// When each queue slot becomes free, earliest first.
    slots_free_ns: BinaryHeap<Reverse<u64>>,
    /// When all requested bytes have been transferred.
    passed_ns: u64,
    /// Slowdown factors of active faults.
    slow_by: BTreeMap<u32, f64>,
    /// Active faults that block the device, and until when.
    stuck_until_ns: BTreeMap<u32, u64>,
    rng: Stream,
}

impl Device {
    pub(crate) fn new(plan: &DiskPlan, rng: Stream) -> Self {
        #[expect(clippy::cast_precision_loss, reason = "a speed needs no more than 53 bits")]
        let bandwidth_bytes_per_s = plan.bandwidth_bytes_per_s.max(1) as f64;
        let slots_free_ns = vec![Reverse(0); plan.queue_depth.max(1) as usize].into();
        Self {
            bandwidth_bytes_per_s,
            slots_free_ns,
            passed_ns: 0,
            slow_by: BTreeMap::new(),
            stuck_until_ns: BTreeMap::new(),
            rng,
        }
    }

    /// Schedules an operation; returns its end.
    pub(crate) fn take(&mut self, now_ns: u64, latency_ns: u64, bytes: u64) -> u64 {
        self.slow_by.keys().chain(self.stuck_until_ns.keys()).for_each(|fault| faults::strikes(*fault));
        let now_ns = self.free_ns(now_ns);
        let [latency, transfer] = self.durations(latency_ns, bytes);
        let mut slot = self.slots_free_ns.peek_mut().expect("the queue has a place");
        let ready_ns = slot.0.max(now_ns).saturating_add(nanos(latency));
        let done_ns = ready_ns.max(self.passed_ns).saturating_add(nanos(transfer));
        *slot = Reverse(done_ns);
        if bytes > 0 {
            self.passed_ns = done_ns;
        }
        done_ns
    }

    /// The end of a write that delays no other operation.
    pub(crate) fn in_background(&mut self, now_ns: u64, latency_ns: u64, bytes: u64) -> u64 {
        self.durations(latency_ns, bytes)
            .map(nanos)
            .into_iter()
            .fold(self.free_ns(now_ns), u64::saturating_add)
    }

    /// The latency of an operation, and the time for its bytes.
    fn durations(&mut self, latency_ns: u64, bytes: u64) -> [Duration; 2] {
        // The maximum, not the product: with several overlapping faults one write would last for hours.
        let factor = self.slow_by.values().copied().reduce(f64::max);
        // Half constant and half exponential, like real devices.
        let half = Duration::from_nanos(latency_ns / 2);
        #[expect(clippy::cast_precision_loss, reason = "a time needs no more than 53 bits")]
        let transfer = Duration::from_secs_f64(bytes as f64 / self.bandwidth_bytes_per_s);
        [half + self.rng.exponential(half), transfer].map(|duration| scaled(duration, factor))
    }

    /// When the device works again; `now_ns` if it isn't stuck.
    pub(crate) fn free_ns(&self, now_ns: u64) -> u64 {
        self.stuck_until_ns.values().copied().fold(now_ns, u64::max)
    }

    /// Drops all operations after a power loss.
    pub(crate) fn clear(&mut self) {
        self.slots_free_ns = vec![Reverse(0); self.slots_free_ns.len()].into();
        self.passed_ns = 0;
    }

    /// Slows the device by `factor`; the greatest of several factors counts.
    pub(crate) fn slow_by(&mut self, fault: u32, factor: f64) {
        self.slow_by.insert(fault, factor);
    }

    /// Blocks new operations until `until_ns`.
    pub(crate) fn stick(&mut self, fault: u32, until_ns: u64) {
        self.stuck_until_ns.insert(fault, until_ns);
    }

    /// Removes a fault's effect.
    pub(crate) fn heal(&mut self, fault: u32) {
        self.slow_by.remove(&fault);
        self.stuck_until_ns.remove(&fault);
    }
}

/// `duration` times `factor`; saturates, also if the factor isn't a number.
fn scaled(duration: Duration, factor: Option<f64>) -> Duration {
    let Some(factor) = factor else { return duration };
    Duration::try_from_secs_f64(factor * duration.as_secs_f64()).unwrap_or(Duration::MAX)
}

fn nanos(duration: Duration) -> u64 {
    u64::try_from(duration.as_nanos()).unwrap_or(u64::MAX)
}
