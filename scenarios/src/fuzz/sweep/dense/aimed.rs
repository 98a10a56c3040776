//! Faults that wait for a moment which a random time would seldom hit: a system call, an operation of the clients, or an election.
//!
//! Faults that wait for operations let a rare one, such as a compaction or a change of members, meet a fault as often as a
//! write does. Rare steps are those of a snapshot or of a log's truncation.

use super::faults::Faults;
use super::kind::Kind;
use super::recipe::draw;
use crate::fuzz::steps::{FileCall, Step, WITHIN_NS};
use crate::fuzz::sweep::times::{MILLISECOND, SECOND, SYNCING_NS};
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
/// How many faults of a run wait for elections.
const AT_ELECTIONS: u64 = 3;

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
        let (name, within_ns) = (draw(&RECOVERY_CALLS, &mut self.rng), 2 * self.recipe.beat_ns);
        let sequence =
            Sequence { first: Cause::Boot(role.to_owned()), then: self.call(name, role), within_ns };
        // A trigger knows only the first call of its kind.
        let delay_ns = if self.rng.chance(0.5) { self.soon_ns(32) } else { 0 };
        let span_ns = [from_ns, from_ns + self.recipe.beat_ns + within_ns];
        self.kill_after(kind, Cause::Sequence(Box::new(sequence)), delay_ns, span_ns);
    }

    /// Adds a fault of `kind` on `node`, `delay_ns` after an `event` between two times.
    fn add_after(&mut self, kind: Kind, node: &str, (event, delay_ns): (&Cause, u64), span_ns: [u64; 2]) {
        for (kind, later_ns, length_ns) in self.parts(kind) {
            let after = After { event: event.clone(), delay_ns: delay_ns + later_ns, length_ns };
            // The restart after a full disk must not be cut off.
            let (inject, span_ns) =
                (self.inject(kind, &[node.to_owned()]), [span_ns[0], span_ns[1] + later_ns]);
            self.strike = self.strike.clone().within(span_ns, after, inject);
        }
    }

    /// Adds faults at rare steps, of which about `count` happen: `kills`, or a full disk if the recipe has that.
    pub(super) fn add_at_rare_steps(&mut self, kills: &[Kind], count: u64) {
        // A walk often ends early, and these must not prolong it.
        self.span_ns[1] = self.span_ns[1].min(self.strike.over_ns.max(self.span_ns[0] + SECOND));
        let is_struck = |name: &str| self.system.roles.iter().any(|role| role.name == name);
        let aims = self.dense.aims.choose((&self.recipe.kinds, count), is_struck, &mut self.rng);
        // These hit steps that no run has shown yet.
        let ((role, _), mut nth, blind) = (self.victim(0), 0, if aims.is_empty() { count } else { 1 });
        for _ in 0..blind {
            nth += self.rng.below(1..2 * RARE_CALLS / blind);
            let event = Cause::from(Trigger { event: self.call(RARE_CALL, &role), nth, every: false });
            let kill = draw(kills, &mut self.rng);
            self.kill_after(kill, event, 0, self.span_ns);
        }
        for ((step, kind), share) in aims {
            // Otherwise the first restart would get all faults at frequent steps.
            let later_ns = ((self.early_ns() - self.span_ns[0]) as f64 * share) as u64;
            let span_ns = [self.span_ns[0] + later_ns / MILLISECOND * MILLISECOND, self.span_ns[1]];
            let (event, delay_ns) = self.moment(&step, kind);
            self.aimed.push((self.strike.len(), (step, kind)));
            match kind.kills() {
                true => self.kill_after(kind, event, delay_ns, span_ns),
                false => self.add_after(kind, WHERE_IT_HAPPENED, (&event, delay_ns), span_ns),
            }
        }
    }

    /// The event and the delay of a fault of `kind` at `step`.
    fn moment(&mut self, Step { role, change, next }: &Step, kind: Kind) -> (Cause, u64) {
        let call = |(name, file): &FileCall, returned| {
            Cause::Call(Call {
                name: name.clone(),
                role: Some(role.clone()),
                file: Some(file.clone()),
                returned,
            })
        };
        let Some(next) = next else {
            return (call(change, true), if self.rng.chance(0.5) { self.soon_ns(512) } else { 0 });
        };
        let sequence = Sequence { first: call(change, false), then: call(next, false), within_ns: WITHIN_NS };
        let tears = kind == Kind::PowerLoss && next.0 == "fsync" && self.rng.chance(0.5);
        (Cause::Sequence(Box::new(sequence)), if tears { SYNCING_NS } else { 0 })
    }

    /// One kill at a call after the other. Stops come between, if the recipe has them, since they leave other files behind.
    pub(super) fn add_calls(&mut self, kills: &[Kind]) {
        let slot_ns = SLOT_NS.max(self.failover_ns / 2).next_multiple_of(MILLISECOND);
        let [mut at_ns, end_ns] = self.span_ns;
        while at_ns < end_ns {
            let ((role, victim), kill) = (self.victim(at_ns), draw(kills, &mut self.rng));
            if self.recipe.kinds.contains(&Kind::Stop) && self.rng.chance(0.25) {
                let inject = self.inject(Kind::Stop, &[victim]);
                self.add_within([at_ns, 0], MILLISECOND, RESTART_NS, inject);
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

    /// A time in the first two thirds of the faults' time.
    fn early_ns(&mut self) -> u64 {
        let [start_ns, end_ns] = self.span_ns;
        start_ns + self.rng.below(0..(end_ns - start_ns) / 3 * 2) / MILLISECOND * MILLISECOND
    }

    /// Faults shortly after clients have begun one of their `operations`. A rare one gets as many as a frequent one.
    pub(super) fn add_at_operations(&mut self, operations: &[String]) {
        let (mut deck, kinds) = (operations.to_vec(), &self.recipe.kinds);
        self.rng.shuffle(&mut deck);
        for operation in deck.iter().cycle().take(AT_OPERATIONS).filter(|_| !kinds.is_empty()) {
            let (from_ns, delay_ns) = (self.early_ns(), self.soon_ns(256));
            let (kind, (_, victim)) = (draw(kinds, &mut self.rng), self.victim(from_ns));
            self.add_after(
                kind,
                &victim,
                (&Cause::Mark(operation.clone()), delay_ns),
                [from_ns, self.span_ns[1]],
            );
        }
    }

    /// Faults on a node that has just begun to lead.
    pub(super) fn add_at_elections(&mut self) {
        let kinds = Vec::from_iter(self.recipe.kinds.iter().copied().filter(|kind| !kind.hits_links()));
        let roles = Vec::from_iter(self.dense.led().map(|cluster| cluster.roles()));
        for _ in (0..AT_ELECTIONS).filter(|_| !kinds.is_empty()) {
            let Some(roles) = self.rng.pick(&roles).cloned() else { return };
            let (kind, delay_ns, from_ns) = (draw(&kinds, &mut self.rng), self.soon_ns(256), self.early_ns());
            self.add_after(
                kind,
                WHERE_IT_HAPPENED,
                (&Cause::Lead(roles), delay_ns),
                [from_ns, self.span_ns[1]],
            );
        }
    }
}
