//! The faults of a dense run: many short ones of a few kinds, mostly in bursts.
//!
//! A burst waits for an answered request, and is dropped if none comes soon. So faults pause while nothing is answered.

use super::Dense;
use super::style::Style;
use crate::fuzz::sweep::avoid::Ingredient;
use crate::fuzz::sweep::mixes::draw;
use crate::fuzz::sweep::strike::{DOWN_NS, MILLISECOND, SECOND, Strike};
use crate::fuzz::sweep::system::{System, on, without};
use crate::fuzz::sweep::timed::stop;
use sim::description::Workload;
use sim::fault::{After, Cause, Cut, Delay, Inject, Links, SlowDisk};
use sim::rng::Stream;

/// Time for a leader to be known.
const LED_NS: u64 = 3 * SECOND;
/// Bursts go on without restarts after this many. One restart of a JVM costs as much CPU time as ten other faults.
const RESTARTS_MOST: u64 = 10;
/// The share of walks and bursts that are rough, and the kills at rare calls that these get. A rough walk also disturbs catching up.
const ROUGH_SHARE: f64 = 0.4;
const RARE_KILLS: u64 = 4;
/// The share of faults of links that also hit those to a harness's drivers. In the others, a lone member still gets requests.
const DRIVERS_SHARE: f64 = 0.3;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    Crash,
    PowerLoss,
    Stop,
    Pause,
    StuckDisk,
    SlowDisk,
    FullDisk,
    Isolate,
    CutOneLink,
    Clog,
    Delay,
}

use Kind as K;

const KILLS: [Kind; 2] = [K::Crash, K::PowerLoss];
/// The kinds that keep a node from taking part.
const ABSENCES: [Kind; 5] = [K::Crash, K::PowerLoss, K::Stop, K::Pause, K::Isolate];
/// The kinds with which a node starts anew.
const RESTARTS: [Kind; 3] = [K::Crash, K::PowerLoss, K::Stop];
/// The fewest restarts of two kinds that have each order of three.
const SEQUENCE: usize = 10;
/// The kinds that restart nothing.
const OF_NODES: [Kind; 4] = [K::Pause, K::Pause, K::StuckDisk, K::SlowDisk];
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
            K::FullDisk => "full-disk",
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
    /// How long the cluster needs to serve again without its leader.
    pub(super) failover_ns: u64,
    /// A node, with its role, that most faults hit. Some bugs need one node to fail again and again.
    pub(super) favourite: Option<(String, String)>,
    /// When its first and its last burst may begin.
    pub(super) span_ns: [u64; 2],
    /// The fact that shows an answer, and its mean distance under this run's load.
    pub(super) answers: Option<(&'static str, u64)>,
    pub(super) rng: Stream,
}

impl Faults<'_> {
    /// Adds the faults of a run in this `style`, which has had `turn` runs before. A walk needs `members`, and clients make these `operations`.
    pub(super) fn add_all(&mut self, style: Style, turn: usize, members: &[String], operations: &[String]) {
        let fits_sequence = self.slot_ns() >= 2 * self.beat_ns && !self.avoids(K::Stop);
        match (style, self.in_turn(&RESTARTS, turn), self.in_turn(&KILLS, turn)) {
            (Style::Relay, Some(kind), _) => self.add_relay(members, kind),
            (Style::Restarts, _, Some(kill)) if fits_sequence => self.add_restarts(kill),
            (Style::Relay, ..) => self.add_drawn(Style::Walk, members, operations),
            _ => self.add_drawn(style, members, operations),
        }
    }

    /// The one of `kinds` whose turn it is. Costly clusters get few runs, so chance would often leave one out.
    fn in_turn(&self, kinds: &[Kind], turn: usize) -> Option<Kind> {
        kinds.iter().copied().filter(|kind| !self.avoids(*kind)).cycle().nth(turn)
    }

    /// The time from one restart of a sequence to the next.
    fn slot_ns(&self) -> u64 {
        (self.span_ns[1] - self.span_ns[0]) / SEQUENCE as u64 / MILLISECOND * MILLISECOND
    }

    /// Restarts one node again and again, so that each order of three stops and `kill`s occurs.
    fn add_restarts(&mut self, kill: Kind) {
        let ((_, node), slot_ns) = (self.victim(0), self.slot_ns());
        for (step, kind) in (0..).zip(sequence(kill, &mut self.rng)) {
            let inject = self.inject(kind, std::slice::from_ref(&node));
            // A stop that isn't done by the fault's end becomes a kill.
            let length_ns = self.jittered(slot_ns, if kind == K::Stop { &[50] } else { &[5, 10, 20] });
            self.strike = self.strike.clone().at(self.span_ns[0] + step * slot_ns, length_ns, inject);
        }
        self.strike = self.strike.clone().followed_by(slot_ns);
    }

    /// Adds faults of a few drawn kinds.
    fn add_drawn(&mut self, style: Style, members: &[String], operations: &[String]) {
        let kinds = self.kinds(style);
        let victim = self.victim(0);
        self.favourite = self.rng.chance(0.4).then_some(victim);
        let kills = Vec::from_iter(kinds.iter().copied().filter(|kind| KILLS.contains(kind)));
        let is_rough = self.rng.chance(ROUGH_SHARE);
        match style {
            Style::Walk if !kinds.is_empty() => {
                self.add_walk(members, &kinds, is_rough);
                return self.add_at_rare_calls(if is_rough { &kills } else { &[] }, RARE_KILLS);
            }
            Style::Calls if !kills.is_empty() => self.add_calls(&kills, kinds.contains(&K::Stop)),
            _ => {
                self.add_at_rare_calls(if is_rough { &kills } else { &[] }, RARE_KILLS);
                self.add_bursts(&kinds);
            }
        }
        self.add_at_operations(operations, &kinds);
    }

    /// A few kinds. With all kinds in each run, one would hide what another finds. So some runs restart nothing, since a restart
    /// heals whatever is wrong in memory.
    fn kinds(&mut self, style: Style) -> Vec<Kind> {
        let mut others = OF_NODES.to_vec();
        others
            .extend(OF_LINKS.iter().filter(|_| self.system.nodes().len() + self.system.drivers().len() > 1));
        others.retain(|kind| style != Style::Walk || ABSENCES.contains(kind));
        let (mut kills, mut stops) = (KILLS.to_vec(), vec![K::Stop]);
        for kinds in [&mut others, &mut kills, &mut stops] {
            kinds.retain(|kind| !self.avoids(*kind));
            self.rng.shuffle(kinds);
        }
        let restarts = style == Style::Calls || self.rng.chance(0.75);
        kills.truncate(if restarts { draw(&[1, 2], &mut self.rng) } else { 0 });
        stops.truncate((restarts && self.rng.chance(0.7)).into());
        others.truncate(match style {
            Style::Calls => 0,
            _ if kills.is_empty() => draw(&[2, 3, 4], &mut self.rng),
            Style::Walk => draw(&[0, 0, 1, 2], &mut self.rng),
            _ => draw(&[0, 1, 2, 2, 3, 4], &mut self.rng),
        });
        [kills, stops, others].concat()
    }

    /// A time of about one of these `percents` of `unit_ns`.
    pub(super) fn jittered(&mut self, unit_ns: u64, percents: &[u64]) -> u64 {
        let length_ns = unit_ns / 100 * draw(percents, &mut self.rng);
        (length_ns / 100 * self.rng.below(70..130)).next_multiple_of(MILLISECOND).max(MILLISECOND)
    }

    /// The same of a beat.
    pub(super) fn about(&mut self, percents: &[u64]) -> u64 {
        self.jittered(self.beat_ns, percents)
    }

    /// Whether this `kind` is left out because of a failure.
    pub(super) fn avoids(&self, kind: Kind) -> bool {
        self.dense.avoider.avoids(&Ingredient::Fault(kind.word().to_owned()), self.dense.made)
    }

    /// Whether a failure has shown that this `kind` must not hit all nodes at once.
    pub(super) fn avoids_shared(&self, kind: Kind) -> bool {
        self.dense.avoider.avoids(&Ingredient::SharedFault(kind.word().to_owned()), self.dense.made)
    }

    pub(super) fn length_ns(&mut self, kind: Kind) -> u64 {
        self.about(if KILLS.contains(&kind) { &[2, 10, 50, 200] } else { &[20, 100, 200, 400] })
    }

    pub(super) fn add_bursts(&mut self, kinds: &[Kind]) {
        let (mut at_ns, aimed) = (self.span_ns[0], draw(&[0.0, 0.3, 0.7], &mut self.rng));
        let mut kinds = kinds.to_vec();
        while at_ns < self.span_ns[1] && !kinds.is_empty() {
            let (mut kind, mut victim, mut delay_ns) =
                (draw(&kinds, &mut self.rng), self.victim(at_ns), MILLISECOND);
            for _ in 0..draw(&[1, 2, 2, 3, 4], &mut self.rng) {
                self.add_one(kind, &victim, [at_ns, delay_ns], aimed);
                delay_ns += self.about(&[1, 10, 30]);
                // A second kill of a node that is down would be wasted.
                if self.rng.chance(0.5) || KILLS.contains(&kind) {
                    victim = self.victim(at_ns);
                }
                if self.rng.chance(0.5) {
                    kind = draw(&kinds, &mut self.rng);
                }
            }
            at_ns += delay_ns + self.about(&[25, 50, 100, 200]);
            if self.strike.restarts() >= RESTARTS_MOST {
                kinds.retain(|kind| !KILLS.contains(kind) && *kind != K::Stop);
            }
        }
    }

    /// A role, and one of its nodes or its leader.
    pub(super) fn victim(&mut self, at_ns: u64) -> (String, String) {
        if let Some(favourite) = self.favourite.clone().filter(|_| self.rng.chance(0.6)) {
            return favourite;
        }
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
        let length_ns = self.length_ns(kind);
        let shared = self.inject(kind, &self.system.nodes());
        let is_shared = is_kill && self.rng.chance(0.08) && !self.dense.avoids(&shared, self.system);
        let inject = if is_shared { shared } else { self.inject(kind, std::slice::from_ref(victim)) };
        if !is_kill || is_shared || !self.rng.chance(aimed) {
            self.add(at_ns, delay_ns, length_ns, inject);
        } else if self.rng.chance(0.5) {
            self.add(at_ns, delay_ns, length_ns, inject);
            self.kill_in_recovery(kind, role, at_ns + delay_ns + length_ns);
        } else {
            self.kill_at_call(kind, role, [at_ns + delay_ns, at_ns + delay_ns + self.beat_ns]);
        }
    }

    /// Adds a fault that begins `delay_ns` after the first answer from `at_ns` on. It is cut off soon after the last burst.
    pub(super) fn add(&mut self, at_ns: u64, delay_ns: u64, length_ns: u64, inject: Inject) {
        let length_ns = length_ns.min((self.span_ns[1] + self.beat_ns).saturating_sub(at_ns).max(DOWN_NS));
        self.strike = match self.answers {
            // Most commands are over within milliseconds.
            _ if self.system.is_harness() => {
                let delay_ns = delay_ns - MILLISECOND.min(delay_ns) + self.soon_ns(64);
                let after =
                    After { event: Cause::Mark(Workload::DRIVER_RUNS.to_owned()), delay_ns, length_ns };
                let end_ns = (at_ns + self.beat_ns + delay_ns + length_ns).next_multiple_of(MILLISECOND);
                self.strike.clone().within([at_ns, end_ns], after, inject)
            }
            Some((word, gap_ns)) => {
                let after = After { event: Cause::Fact(word.to_owned()), delay_ns, length_ns };
                let wait_ns = (self.beat_ns / 2).max(6 * gap_ns).next_multiple_of(MILLISECOND);
                self.strike.clone().within([at_ns, at_ns + wait_ns + delay_ns + length_ns], after, inject)
            }
            None => self.strike.clone().at(at_ns + delay_ns, length_ns, inject),
        };
    }

    pub(super) fn inject(&mut self, kind: Kind, nodes: &[String]) -> Inject {
        let (from, all) = (nodes.to_vec(), self.system.nodes());
        let (mut to, both_ways) = (without(&all, nodes), self.rng.chance(0.5));
        let drivers = self.system.drivers();
        if !drivers.is_empty() && (to.is_empty() || self.rng.chance(DRIVERS_SHARE)) {
            to.extend(drivers);
        }
        match kind {
            K::Crash => Inject::Crash(on(nodes)),
            K::PowerLoss => Inject::PowerLoss(on(nodes)),
            K::Stop => stop(nodes),
            K::Pause => Inject::Pause(on(nodes)),
            K::StuckDisk => Inject::StuckDisk(on(nodes)),
            K::FullDisk => Inject::FullDisk(on(nodes)),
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

/// Stops and `kill`s that have each order of three.
fn sequence(kill: Kind, rng: &mut Stream) -> Vec<Kind> {
    // As a ring, these have each order once.
    let ring = [K::Stop, K::Stop, K::Stop, kill, K::Stop, kill, kill, kill];
    let first = rng.below(0..ring.len() as u64) as usize;
    ring.into_iter().cycle().skip(first).take(SEQUENCE).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    #[test]
    fn a_sequence_of_restarts_has_each_order_of_three_wherever_it_begins() {
        for seed in 0..40 {
            let kinds = sequence(K::Crash, &mut Stream::named(seed, "restarts"));
            let words = Vec::from_iter(kinds.into_iter().map(Kind::word));
            assert_eq!(BTreeSet::from_iter(words.windows(3)).len(), 8, "{words:?}");
        }
    }
}
