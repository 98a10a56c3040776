//! Stalls that hold all threads of a node together, as a slow machine does.
//!
//! Nobody knows how long a test will run, so each order of magnitude of its time gets as many pauses. Some make a timer late, and
//! some fall into the work that follows it, where new timeouts have just begun.
//!
//! A seed with long stalls also pauses a suite while that has only one thread, since no other stall could make its timers late.
//!
//! A pause's visit is the microsecond of its test, without earlier pauses. So it stays in place if those are removed. Its site is
//! the test's, plus the number of earlier turns in that microsecond.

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
/// A wait brings as many pauses again up to 2 to the power of this many turns later.
const LATER_DOUBLINGS: u64 = 6;
/// The most turns of one microsecond that have a site.
const TURNS_MAX: u32 = 4096;
/// A pause is as long as the longest, halved fewer times than this.
const HALVINGS: u64 = 5;
/// After a pause, the threads go on in a random order within this time.
const SPREAD_NS: u64 = 50_000;

#[derive(Default)]
pub(super) struct Pauses {
    /// When the test began, plus the pauses since then.
    begun_ns: Option<u64>,
    /// The microsecond of its last turn, and the number of earlier turns in that.
    last: Option<(u32, u32)>,
    turns: u32,
    /// The turn at which a wait has planned a pause.
    planned: Option<u32>,
    until_ns: u64,
    paused_ns: u64,
    /// If the plan lists the pauses: those of this node that are left.
    only: Option<Option<Vec<Pick>>>,
}

impl Pauses {
    pub(super) fn begin_test(&mut self) {
        (self.begun_ns, self.last, self.turns, self.planned) = (None, None, 0, None);
    }

    /// The pause that begins now in `test`, if one does.
    fn choose(&mut self, active: &Active, node: &str, test: u32) -> Option<Pick> {
        let elapsed_ns = now_ns().saturating_sub(*self.begun_ns.get_or_insert_with(now_ns));
        let visit = u32::try_from(elapsed_ns / 1000).ok()?;
        let (last_us, turn) = self.last.map_or((0, 0), |(last_us, turn)| (last_us, turn + 1));
        // Threads resume one after the other, so an early one sees a smaller time.
        let visit = visit.max(last_us);
        let turn = Some(if visit > last_us { 0 } else { turn }).filter(|turn| *turn < TURNS_MAX)?;
        (self.last, self.turns) = (Some((visit, turn)), self.turns.saturating_add(1));
        let site = test.wrapping_add(turn);
        if let Some(only) = self.only.get_or_insert_with(|| Pick::list(&active.stall.only)) {
            let is_due = |pick: &Pick| {
                let own_turn = pick.site.wrapping_sub(test);
                pick.node == node && own_turn < TURNS_MAX && (pick.visit, own_turn) <= (visit, turn)
            };
            let index = only.iter().position(is_due)?;
            return Some(Pick::new(node, site, visit, only.remove(index).length_ns));
        }
        let draw = |purpose: u64| {
            mix(mix(active.key ^ purpose ^ u64::from(hash_text(node)))
                ^ (u64::from(site) << 32 | u64::from(visit)))
        };
        let is_drawn = |purpose, chance: f64| (draw(purpose) as f64) < chance * u64::MAX as f64;
        let by_time = BY_TIME * f64::from(visit.saturating_sub(last_us)) / (f64::from(visit) + SHORT_US);
        let is_planned = self.planned.take_if(|planned| *planned <= self.turns).is_some();
        if is_drawn(4, by_time) {
            let least = 1 << (draw(5) % LATER_DOUBLINGS);
            self.planned = Some(self.turns.saturating_add(least + draw(6) as u32 % least));
        }
        let is_due = is_planned || is_drawn(3, by_time + BY_TURNS / (f64::from(self.turns) + 2.0));
        let most_ns = active.stall.longest_ns >> (draw(1) % HALVINGS);
        let length_ns = (most_ns - draw(2) % (most_ns / 2 + 1)) / 1000 * 1000;
        let has_time = (self.paused_ns + length_ns) as f64 <= active.length_ns as f64 * active.stall.share;
        (has_time && is_due).then(|| Pick::new(node, site, visit, length_ns))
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
        let is_alone = |active: &Active| {
            host.stalls.is_suite.get()
                && active.nodes == 1
                && host.follow_fault().is_some_and(|chooser| chooser.has_long())
                && !host.has_company()
        };
        let Some(active) = host.active_fault().filter(|active| active.stall.together || is_alone(active))
        else {
            return has_lingered;
        };
        let is_paused = || now_ns() < host.stalls.pauses.borrow().until_ns;
        let has_paused = is_paused() || Box::pin(self.begin_pause(&active)).await;
        if !has_paused {
            return has_lingered;
        }
        loop {
            let until_ns = host.stalls.pauses.borrow().until_ns;
            let left_ns = until_ns.saturating_sub(now_ns());
            sim::time::sleep(Duration::from_nanos(left_ns + self.late_ns(&active))).await;
            if !is_paused() {
                return true;
            }
        }
    }

    /// How long after a pause it goes on.
    fn late_ns(&self, active: &Active) -> u64 {
        mix(active.key ^ u64::from(self.number.unsigned_abs())) % SPREAD_NS
    }

    /// Makes a pause, if one is drawn. Returns whether it was.
    async fn begin_pause(&self, active: &Active) -> bool {
        let host = &self.process.host;
        let test = host.stalls.test.get().unwrap_or(0);
        let Some(Pick { site, visit, length_ns, .. }) =
            host.stalls.pauses.borrow_mut().choose(active, host.name(), test)
        else {
            return false;
        };
        {
            let mut pauses = host.stalls.pauses.borrow_mut();
            pauses.until_ns = now_ns().saturating_add(length_ns);
            pauses.paused_ns = pauses.paused_ns.saturating_add(length_ns);
            let lost_ns = length_ns.saturating_add(self.late_ns(active));
            pauses.begun_ns = pauses.begun_ns.map(|begun_ns| begun_ns.saturating_add(lost_ns));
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
            moment: crate::suites::PAUSED.to_owned(),
            stack: stack.unwrap_or_default(),
        });
        stalls::hold(active.fault, length_ns).await;
        sim::node::record(Fact::Resume { thread, ran: String::new(), others: String::new() });
        true
    }
}
