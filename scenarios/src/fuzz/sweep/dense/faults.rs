//! The faults of a dense run: many short ones of a few kinds, in bursts.
//!
//! A burst waits for an answered request, and is dropped if none comes soon. So faults pause while nothing is answered.

use super::Dense;
use crate::fuzz::sweep::avoid::Ingredient;
use crate::fuzz::sweep::mixes::draw;
use crate::fuzz::sweep::strike::{DOWN_NS, MILLISECOND, SECOND, Strike};
use crate::fuzz::sweep::system::{System, on, without};
use crate::fuzz::sweep::timed::{REPLICAS_MIN, stop};
use sim::fault::{After, Call, Cause, Cut, Delay, Inject, Links, Sequence, SlowDisk, WHERE_IT_HAPPENED};
use sim::rng::Stream;

/// Time for a leader to be known.
const LED_NS: u64 = 3 * SECOND;
/// The calls at which a node is killed while it recovers, and at other times.
const RECOVERY_CALLS: [&str; 7] = ["create", "rename", "unlink", "truncate", "write", "fsync", "connect"];
const CALLS: [&str; 6] = ["fsync", "fsync", "write", "send", "rename", "unlink"];

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    Crash,
    PowerLoss,
    Stop,
    Pause,
    StuckDisk,
    SlowDisk,
    Isolate,
    CutOneLink,
    Clog,
    Delay,
}

use Kind as K;

const KILLS: [Kind; 2] = [K::Crash, K::PowerLoss];
/// The kinds that keep a node from taking part.
const ABSENCES: [Kind; 5] = [K::Crash, K::PowerLoss, K::Stop, K::Pause, K::Isolate];
const OF_NODES: [Kind; 6] = [K::Crash, K::Stop, K::Stop, K::Pause, K::StuckDisk, K::SlowDisk];
const OF_LINKS: [Kind; 5] = [K::Isolate, K::Isolate, K::CutOneLink, K::Clog, K::Delay];

impl Kind {
    fn word(self) -> &'static str {
        match self {
            K::Crash => "crash",
            K::PowerLoss => "power-loss",
            K::Stop => "graceful-stop",
            K::Pause => "pause",
            K::StuckDisk => "stuck-disk",
            K::SlowDisk => "slow-disk",
            K::Isolate | K::CutOneLink => "cut",
            K::Clog => "clog",
            K::Delay => "delay",
        }
    }
}

/// The faults of a dense run, while they are drawn.
pub(super) struct Faults<'a> {
    pub(super) dense: &'a Dense<'a>,
    pub(super) system: &'a System,
    pub(super) strike: Strike,
    /// The unit of its times.
    pub(super) beat_ns: u64,
    /// When its first and its last burst may begin.
    pub(super) span_ns: [u64; 2],
    /// The fact that shows an answer, and its mean distance under this run's load.
    pub(super) answers: Option<(&'static str, u64)>,
    pub(super) rng: Stream,
}

impl Faults<'_> {
    /// One way to kill, and up to four other kinds. With all kinds in each run, one would hide what another finds.
    pub(super) fn kinds(&mut self, number: u64) -> Vec<Kind> {
        let mut others = OF_NODES.to_vec();
        others.extend(OF_LINKS.iter().filter(|_| self.system.nodes().len() > 1));
        let mut kills = KILLS.to_vec();
        for kinds in [&mut others, &mut kills] {
            kinds.retain(|kind| {
                !self.dense.avoider.avoids(&Ingredient::Fault(kind.word().to_owned()), self.dense.made)
            });
            self.rng.shuffle(kinds);
        }
        if number == 0 {
            return vec![K::Pause, K::SlowDisk];
        }
        let count = draw(&[1, 2, 2, 3, 4], &mut self.rng);
        kills.into_iter().take(1).chain(others.into_iter().take(count)).collect()
    }

    /// A time of about this many hundredths of a beat.
    fn about(&mut self, hundredths: &[u64]) -> u64 {
        let length_ns = self.beat_ns / 100 * draw(hundredths, &mut self.rng);
        (length_ns / 100 * self.rng.below(70..130)).next_multiple_of(MILLISECOND).max(MILLISECOND)
    }

    pub(super) fn add_bursts(&mut self, kinds: &[Kind]) {
        let (mut at_ns, aimed) = (self.span_ns[0], draw(&[0.0, 0.3, 0.7], &mut self.rng));
        while at_ns < self.span_ns[1] && !kinds.is_empty() {
            let (mut kind, mut victim, mut delay_ns) =
                (draw(kinds, &mut self.rng), self.victim(at_ns), MILLISECOND);
            for _ in 0..draw(&[1, 2, 2, 3, 4], &mut self.rng) {
                self.add_one(kind, &victim, [at_ns, delay_ns], aimed);
                delay_ns += self.about(&[1, 10, 30]);
                // A second kill of a node that is down would be wasted.
                if self.rng.chance(0.5) || KILLS.contains(&kind) {
                    victim = self.victim(at_ns);
                }
                if self.rng.chance(0.5) {
                    kind = draw(kinds, &mut self.rng);
                }
            }
            at_ns += delay_ns + self.about(&[25, 50, 100, 200]);
        }
    }

    /// Keeps one member after the other away. Each returns only when the next has left, and meanwhile another may have a short fault.
    /// Without a cluster that can spare a member, it adds bursts.
    pub(super) fn add_relay(&mut self, kinds: &[Kind]) {
        let absences = Vec::from_iter(kinds.iter().copied().filter(|kind| ABSENCES.contains(kind)));
        let groups = self.dense.clusters.iter().map(|cluster| &cluster.group.nodes);
        let groups = Vec::from_iter(groups.filter(|nodes| nodes.len() >= REPLICAS_MIN));
        let Some(members) = self.rng.pick(&groups).filter(|_| !absences.is_empty()) else {
            return self.add_bursts(kinds);
        };
        let (mut at_ns, mut away) = (self.span_ns[0], Vec::new());
        while at_ns < self.span_ns[1] {
            away = self.some(without(members, &away), (members.len() - 1) / 2);
            let (leg_ns, kind) = (self.about(&[150, 200, 300]), draw(&absences, &mut self.rng));
            let (overlap_ns, inject) = (self.about(&[20, 50]), self.inject(kind, &away));
            self.add(at_ns, MILLISECOND, leg_ns + overlap_ns, inject);
            if self.rng.chance(0.5) {
                let (other, kind) = (self.some(without(members, &away), 1), draw(kinds, &mut self.rng));
                let (length_ns, inject) = (self.about(&[10, 40]), self.inject(kind, &other));
                self.add(at_ns + leg_ns / 2, MILLISECOND, length_ns, inject);
            }
            at_ns += leg_ns;
        }
    }

    fn some(&mut self, mut nodes: Vec<String>, count: usize) -> Vec<String> {
        self.rng.shuffle(&mut nodes);
        nodes.truncate(count);
        nodes
    }

    /// A role, and one of its nodes or its leader.
    fn victim(&mut self, at_ns: u64) -> (String, String) {
        let nodes =
            self.system.roles.iter().flat_map(|role| role.nodes.iter().map(|node| (&role.name, node)));
        let (role, node) = draw(&Vec::from_iter(nodes), &mut self.rng);
        let cluster = self
            .dense
            .clusters
            .iter()
            .find(|cluster| cluster.names_leader() && cluster.group.roles.contains(role));
        let leader = cluster.filter(|_| at_ns > self.span_ns[0] + LED_NS && self.rng.chance(0.3));
        (role.clone(), leader.map_or(node.clone(), |cluster| cluster.member(0)))
    }

    /// Adds a fault of `kind` to the burst at `at_ns`. With the probability `aimed`, a kill is one at a system call, or has one follow.
    fn add_one(
        &mut self,
        kind: Kind,
        (role, victim): &(String, String),
        [at_ns, delay_ns]: [u64; 2],
        aimed: f64,
    ) {
        let is_kill = KILLS.contains(&kind);
        let length_ns = self.about(if is_kill { &[2, 10, 50, 200] } else { &[20, 100, 200, 400] });
        let shared = self.inject(kind, &self.system.nodes());
        let is_shared = is_kill && self.rng.chance(0.08) && !self.dense.avoids(&shared, self.system);
        let inject = if is_shared { shared } else { self.inject(kind, std::slice::from_ref(victim)) };
        if !is_kill || is_shared || !self.rng.chance(aimed) {
            return self.add(at_ns, delay_ns, length_ns, inject);
        }
        let (returned, in_recovery) = (self.rng.chance(0.5), self.rng.chance(0.5));
        let name = draw(if in_recovery { &RECOVERY_CALLS[..] } else { &CALLS[..] }, &mut self.rng).to_owned();
        let mut event = Cause::Call(Call { name, role: Some(role.clone()), file: None, returned });
        let (mut from_ns, mut until_ns) = (at_ns + delay_ns, at_ns + delay_ns + self.beat_ns);
        if in_recovery {
            self.add(at_ns, delay_ns, length_ns, inject);
            (from_ns, until_ns) = (from_ns + length_ns, until_ns + length_ns + 2 * self.beat_ns);
            event = Cause::Sequence(Box::new(Sequence {
                first: Cause::Boot(role.clone()),
                then: event,
                within_ns: 2 * self.beat_ns,
            }));
        }
        let length_ns = self.about(&[2, 10, 50]);
        let (after, inject) =
            (After { event, delay_ns: 0, length_ns }, self.inject(kind, &[WHERE_IT_HAPPENED.to_owned()]));
        self.strike = self.strike.clone().within([from_ns, until_ns + length_ns], after, inject);
    }

    /// Adds a fault that begins `delay_ns` after the first answer from `at_ns` on. It is cut off soon after the last burst.
    pub(super) fn add(&mut self, at_ns: u64, delay_ns: u64, length_ns: u64, inject: Inject) {
        let length_ns = length_ns.min((self.span_ns[1] + self.beat_ns).saturating_sub(at_ns).max(DOWN_NS));
        self.strike = match self.answers {
            Some((word, gap_ns)) => {
                let after = After { event: Cause::Fact(word.to_owned()), delay_ns, length_ns };
                let wait_ns = (self.beat_ns / 2).max(6 * gap_ns).next_multiple_of(MILLISECOND);
                self.strike.clone().within([at_ns, at_ns + wait_ns + delay_ns + length_ns], after, inject)
            }
            None => self.strike.clone().at(at_ns + delay_ns, length_ns, inject),
        };
    }

    fn inject(&mut self, kind: Kind, nodes: &[String]) -> Inject {
        let (from, all) = (nodes.to_vec(), self.system.nodes());
        let (to, both_ways) = (without(&all, nodes), self.rng.chance(0.5));
        match kind {
            K::Crash => Inject::Crash(on(nodes)),
            K::PowerLoss => Inject::PowerLoss(on(nodes)),
            K::Stop => stop(nodes),
            K::Pause => Inject::Pause(on(nodes)),
            K::StuckDisk => Inject::StuckDisk(on(nodes)),
            K::SlowDisk => {
                Inject::SlowDisk(SlowDisk { nodes: from, factor: draw(&[10.0, 100.0], &mut self.rng) })
            }
            K::Isolate => Inject::Cut(Cut { from, to, both_ways: true }),
            K::CutOneLink => {
                Inject::Cut(Cut { from, to: Vec::from_iter(self.rng.pick(&to).cloned()), both_ways })
            }
            K::Clog => Inject::Clog(Links { from, to, both_ways }),
            K::Delay => Inject::Delay(Delay {
                from,
                to,
                both_ways: true,
                by_ns: self.about(&[2, 10, 40]),
                jitter_ns: 0,
            }),
        }
    }
}
