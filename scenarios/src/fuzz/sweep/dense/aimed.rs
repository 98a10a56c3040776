//! Faults that wait for a moment which a random time would seldom hit: a system call, or an operation of the clients.
//!
//! Faults that wait for operations let a rare one, such as a compaction or a change of members, meet a fault as often as a
//! write does. Rare calls are those of a snapshot or of a log's truncation. In some runs, the disk is full from such a call on,
//! and the node is then restarted. Runs that kill at calls use nearly all operations, since a kill can only interrupt code that
//! runs.

use super::faults::{Faults, Kind};
use crate::fuzz::sweep::mixes::draw;
use crate::fuzz::sweep::strike::{MILLISECOND, SECOND};
use sim::fault::{After, Call, Cause, RARE_CALL, Sequence, Trigger, WHERE_IT_HAPPENED};

/// The calls at which a node is killed while it recovers.
const RECOVERY_CALLS: [&str; 7] = ["create", "rename", "unlink", "truncate", "write", "fsync", "connect"];
/// Those at other times, each with the most calls of its kind that may pass first. The first one after a pause is nearly always
/// the start of a request, and work in the background comes later.
const CALLS: [(&str, u64); 10] = [
    ("fsync", 16),
    ("fsync", 16),
    ("fsync", 16),
    ("fsync", 16),
    ("fsync", 16),
    ("write", 24),
    ("send", 24),
    ("rename", 2),
    ("unlink", 2),
    ("create", 2),
];
/// The least time from one kill at a call to the next, and the part of it that is left for the restart.
const SLOT_NS: u64 = 2 * SECOND;
const RESTART_NS: u64 = SECOND / 2;
/// The faults of a run wait for about this many rare calls in all. A cluster makes them in some restarts and a minute of work.
const RARE_CALLS: u64 = 200;
/// About how many faults of a run wait for operations.
const AT_OPERATIONS: usize = 6;

impl Faults<'_> {
    /// From a quarter of a millisecond to `most_ms`, with each order of magnitude as likely as the next.
    pub(super) fn soon_ns(&mut self, most_ms: u64) -> u64 {
        let least = 1 << self.rng.below(0..u64::from((4 * most_ms).ilog2()));
        self.rng.below(250 * least..500 * least) * 1_000
    }

    fn kill_after(&mut self, kind: Kind, event: Cause, delay_ns: u64, [from_ns, until_ns]: [u64; 2]) {
        let length_ns = self.jittered(RESTART_NS, &[5, 20, 40]);
        let inject = self.inject(kind, &[WHERE_IT_HAPPENED.to_owned()]);
        let span_ns = [from_ns, until_ns + delay_ns.next_multiple_of(MILLISECOND) + length_ns];
        self.strike = self.strike.clone().within(span_ns, After { event, delay_ns, length_ns }, inject);
    }

    fn call(&mut self, name: &str, role: &str) -> Cause {
        let returned = self.rng.chance(0.5);
        Cause::Call(Call { name: name.to_owned(), role: Some(role.to_owned()), file: None, returned })
    }

    /// Kills a node of `role` at a call between two times.
    pub(super) fn kill_at_call(&mut self, kind: Kind, role: &str, span_ns: [u64; 2]) {
        let (name, most) = draw(&CALLS, &mut self.rng);
        let trigger =
            Trigger { event: self.call(name, role), nth: self.rng.below(1..most + 1), every: false };
        self.kill_after(kind, trigger.into(), 0, span_ns);
    }

    /// Kills a node of `role` while it starts, if one does from `from_ns` on.
    pub(super) fn kill_in_recovery(&mut self, kind: Kind, role: &str, from_ns: u64) {
        let (name, within_ns) = (draw(&RECOVERY_CALLS, &mut self.rng), 2 * self.beat_ns);
        let sequence =
            Sequence { first: Cause::Boot(role.to_owned()), then: self.call(name, role), within_ns };
        // A trigger knows only the first call of its kind.
        let delay_ns = if self.rng.chance(0.5) { self.soon_ns(32) } else { 0 };
        let span_ns = [from_ns, from_ns + self.beat_ns + within_ns];
        self.kill_after(kind, Cause::Sequence(Box::new(sequence)), delay_ns, span_ns);
    }

    /// Adds `count` faults at rare calls, such as those of a snapshot, of a log's truncation or of its last file's deletion. They are
    /// `kills`, or else the disk is full from that call on, and the node is then restarted, as a program may need that.
    pub(super) fn add_at_rare_calls(&mut self, kills: &[Kind], count: u64) {
        let fills = self.rng.chance(0.25) && !self.avoids(Kind::FullDisk);
        let ((role, _), mut nth) = (self.victim(0), 0);
        for _ in (0..count).filter(|_| !kills.is_empty()) {
            nth += self.rng.below(1..2 * RARE_CALLS / count);
            let event = Cause::from(Trigger { event: self.call(RARE_CALL, &role), nth, every: false });
            let (mut kill, mut delay_ns) = (draw(kills, &mut self.rng), 0);
            if fills {
                let length_ns = self.about(&[2, 20, 100]);
                let inject = self.inject(Kind::FullDisk, &[WHERE_IT_HAPPENED.to_owned()]);
                let after = After { event: event.clone(), delay_ns, length_ns };
                let [from_ns, until_ns] = self.span_ns;
                self.strike = self.strike.clone().within([from_ns, until_ns], after, inject);
                (kill, delay_ns) = (Kind::Crash, length_ns + self.about(&[10, 50]));
            }
            self.kill_after(kill, event, delay_ns, self.span_ns);
        }
    }

    /// One kill at a call after the other. If it `has_stops`, some come between, since they leave other files behind. In half of the
    /// runs, every second kill waits for a rare call.
    pub(super) fn add_calls(&mut self, kills: &[Kind], has_stops: bool) {
        let mut slot_ns = SLOT_NS.max(self.failover_ns / 2).next_multiple_of(MILLISECOND);
        if self.rng.chance(0.5) {
            slot_ns *= 2;
            self.add_at_rare_calls(kills, ((self.span_ns[1] - self.span_ns[0]) / slot_ns).clamp(4, 16));
        }
        let [mut at_ns, end_ns] = self.span_ns;
        while at_ns < end_ns {
            let ((role, victim), kill) = (self.victim(at_ns), draw(kills, &mut self.rng));
            if has_stops && self.rng.chance(0.25) {
                let (length_ns, inject) = (RESTART_NS, self.inject(Kind::Stop, &[victim]));
                self.add(at_ns, MILLISECOND, length_ns, inject);
            } else {
                // The many calls of the restart are over before the next kill waits, or they would get most kills.
                self.kill_at_call(kill, &role, [at_ns, at_ns + slot_ns - RESTART_NS]);
            }
            if self.rng.chance(0.15) {
                self.kill_in_recovery(kill, &role, at_ns);
            }
            at_ns += slot_ns;
        }
    }

    /// Faults of these `kinds` shortly after clients have begun one of their `operations`. A rare one gets as many as a frequent one.
    pub(super) fn add_at_operations(&mut self, operations: &[String], kinds: &[Kind]) {
        let mut deck = operations.to_vec();
        self.rng.shuffle(&mut deck);
        let [start_ns, end_ns] = self.span_ns;
        for operation in deck.into_iter().cycle().take(AT_OPERATIONS).filter(|_| !kinds.is_empty()) {
            let from_ns =
                self.rng.below(start_ns..end_ns - (end_ns - start_ns) / 3) / MILLISECOND * MILLISECOND;
            let (kind, (_, victim)) = (draw(kinds, &mut self.rng), self.victim(from_ns));
            let (delay_ns, length_ns) = (self.soon_ns(256), self.length_ns(kind));
            let after = After { event: Cause::Mark(operation), delay_ns, length_ns };
            let inject = self.inject(kind, &[victim]);
            self.strike = self.strike.clone().within([from_ns, end_ns], after, inject);
        }
    }
}
