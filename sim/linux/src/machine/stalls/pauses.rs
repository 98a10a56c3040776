//! Stalls that hold all threads of a node together, as a slow machine does.
//!
//! Nobody knows how long a test will run, so each order of magnitude of its time gets as many pauses. A pause's site is its
//! test, and its visit is the microsecond of that test, without earlier pauses. So it stays in place if those are removed.

use super::choice::mix;
use super::{hash_text, now_ns};
use crate::machine::process::thread::Thread;
use sim::fault::stalls::{self, Active, Frame, Pick};
use sim::history::Fact;
use std::time::Duration;

/// The pauses to expect while a test's time grows by the factor e, from [`SHORT_US`] on, and while its number of turns does.
const BY_TIME: f64 = 0.7;
const BY_TURNS: f64 = 0.2;
const SHORT_US: f64 = 5000.0;
/// A pause is as long as the longest, halved fewer times than this.
const HALVINGS: u64 = 5;
/// After a pause, the threads go on in a random order within this time.
const SPREAD_NS: u64 = 50_000;

#[derive(Default)]
pub(super) struct Pauses {
    /// When the test began, plus the pauses since then.
    begun_ns: Option<u64>,
    /// The microsecond of its last turn, and the number of those with a turn.
    last_us: Option<u32>,
    turns: u32,
    until_ns: u64,
    paused_ns: u64,
    /// If the plan lists the pauses: those of this node that are left.
    only: Option<Option<Vec<Pick>>>,
}

impl Pauses {
    pub(super) fn begin_test(&mut self) {
        (self.begun_ns, self.last_us, self.turns) = (None, None, 0);
    }

    /// The visit and the length of the pause that begins now, if one does.
    fn choose(&mut self, active: &Active, node: &str, site: u32) -> Option<(u32, u64)> {
        let elapsed_ns = now_ns().saturating_sub(*self.begun_ns.get_or_insert_with(now_ns));
        let visit = u32::try_from(elapsed_ns / 1000).ok().filter(|visit| Some(*visit) > self.last_us)?;
        let waited_us = visit - self.last_us.replace(visit).unwrap_or(0);
        self.turns += 1;
        if let Some(only) = self.only.get_or_insert_with(|| Pick::list(&active.stall.only)) {
            let index =
                only.iter().position(|pick| pick.node == node && pick.site == site && pick.visit <= visit)?;
            return Some((visit, only.remove(index).length_ns));
        }
        let draw = |purpose: u64| {
            mix(mix(active.key ^ purpose ^ u64::from(hash_text(node)))
                ^ (u64::from(site) << 32 | u64::from(visit)))
        };
        let chance = BY_TIME * f64::from(waited_us) / (f64::from(visit) + SHORT_US)
            + BY_TURNS / f64::from(self.turns + 2);
        let most_ns = active.stall.longest_ns >> (draw(1) % HALVINGS);
        let length_ns = (most_ns - draw(2) % (most_ns / 2 + 1)) / 1000 * 1000;
        let has_time = (self.paused_ns + length_ns) as f64 <= active.length_ns as f64 * active.stall.share;
        (has_time && (draw(3) as f64) < chance * u64::MAX as f64).then_some((visit, length_ns))
    }
}

impl Thread {
    /// Waits while it is held between two turns. Returns whether it has waited.
    pub(crate) async fn await_pause(&self) -> bool {
        let host = &self.process.host;
        let lingers = host.stalls.lingerer.borrow_mut().take_if(|one| one.slot == self.slot);
        let has_lingered = lingers.is_some();
        if let Some(lingerer) = lingers {
            Box::pin(self.linger(lingerer)).await;
        }
        let Some(active) = host.active_fault().filter(|active| active.stall.together) else {
            return has_lingered;
        };
        let is_paused = || now_ns() < host.stalls.pauses.borrow().until_ns;
        let has_paused = is_paused() || Box::pin(self.begin_pause(&active)).await;
        if !has_paused {
            return has_lingered;
        }
        loop {
            let until_ns = host.stalls.pauses.borrow().until_ns;
            let late_ns = mix(active.key ^ u64::from(self.number.unsigned_abs())) % SPREAD_NS;
            sim::time::sleep(Duration::from_nanos(until_ns.saturating_sub(now_ns()) + late_ns)).await;
            if !is_paused() {
                return true;
            }
        }
    }

    /// Makes a pause, if one is drawn. Returns whether it was.
    async fn begin_pause(&self, active: &Active) -> bool {
        let host = &self.process.host;
        let site = host.stalls.test.get().unwrap_or(0);
        let Some((visit, length_ns)) = host.stalls.pauses.borrow_mut().choose(active, host.name(), site)
        else {
            return false;
        };
        {
            let mut pauses = host.stalls.pauses.borrow_mut();
            pauses.until_ns = now_ns().saturating_add(length_ns);
            pauses.paused_ns = pauses.paused_ns.saturating_add(length_ns);
            pauses.begun_ns = pauses.begun_ns.map(|begun_ns| begun_ns.saturating_add(length_ns));
        }
        // Only the few pauses that a plan lists are worth a look at all goroutines.
        let waiters =
            if active.stall.only.is_empty() { Vec::new() } else { self.process.waiting_goroutines() };
        let is_test = |frames: &&Vec<Frame>| frames.iter().any(|frame| frame.function == "testing.tRunner");
        let stack =
            waiters.iter().map(|waiter| &waiter.frames).rfind(is_test).map(|frames| Frame::text(frames));
        let thread = self.number.unsigned_abs();
        sim::node::record(Fact::Stall {
            fault: active.fault,
            process: self.process.number.unsigned_abs(),
            thread,
            name: self.process.name(Some(self.number)),
            site,
            visit,
            length_ns,
            moment: "together with all other threads".to_owned(),
            stack: stack.unwrap_or_default(),
        });
        stalls::hold(active.fault, length_ns).await;
        sim::node::record(Fact::Resume { thread, ran: String::new(), others: String::new() });
        true
    }
}
