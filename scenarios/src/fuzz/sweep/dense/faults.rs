//! The faults of a dense run, as its recipe has them.
//!
//! A burst waits for an answered request, and is dropped if none comes soon. So faults pause while nothing is answered.

use super::Dense;
use super::aims::Aim;
use super::kind::Kind;
use super::recipe::{Recipe, draw};
use super::style::{Order, Target, Trigger};
use crate::fuzz::sweep::strike::Strike;
use crate::fuzz::sweep::system::{System, on, stop, without};
use crate::fuzz::sweep::times::{DOWN_NS, MILLISECOND, SECOND};
use sim::description::Workload;
use sim::fault::{After, Cause, ClockStep, Cut, Delay, Inject, Links, SlowDisk};
use sim::rng::Stream;

/// Time for a leader to be known.
const LED_NS: u64 = 3 * SECOND;
/// Bursts go on without restarts after this many. One restart of a JVM costs as much CPU time as ten other faults.
const RESTARTS_MOST: u64 = 10;
/// A run has about one fault at a rare step for this many of its beats.
const BEATS_PER_AIM: u64 = 3;
/// The share of faults of links that also hit those to a harness's drivers. In the others, a lone member still gets requests.
const DRIVERS_SHARE: f64 = 0.3;
/// Small steps of a clock, and large ones. Those end what a topic's options promise for a time, such as its deduplication.
const CLOCK_STEPS_S: [[i64; 3]; 2] = [[-20, -5, 20], [-300, 300, 2 * 86_400]];

/// The faults of a dense run, while they are drawn.
pub(super) struct Faults<'a> {
    pub(super) dense: &'a Dense<'a>,
    pub(super) system: &'a System,
    pub(super) recipe: &'a Recipe,
    pub(super) strike: Strike,
    /// How long the cluster needs to serve again without its leader.
    pub(super) failover_ns: u64,
    /// The node of [`Target::Same`], with its role, once it is drawn.
    pub(super) favourite: Option<(String, String)>,
    /// The indexes of its faults at steps.
    pub(super) aimed: Vec<(usize, Aim)>,
    /// When its first and its last burst may begin.
    pub(super) span_ns: [u64; 2],
    /// The fact that shows an answer, and its mean distance under this run's load.
    pub(super) answers: Option<(&'static str, u64)>,
    /// Whether its workload has options.
    pub(super) has_options: bool,
    pub(super) rng: Stream,
}

impl Faults<'_> {
    /// Adds all faults. A walk needs `members`, and clients make these `operations`.
    pub(super) fn add_all(&mut self, members: &[String], operations: &[String]) {
        let (recipe, kills) = (self.recipe, self.recipe.kills());
        match (recipe.style.order, &recipe.kinds[..]) {
            (_, []) => {}
            (Order::Relay, [kind]) => self.add_relay(members, *kind),
            (Order::Walk, _) => self.add_walk(members),
            (Order::Calls, _) if !kills.is_empty() => self.add_calls(&kills),
            _ => self.add_bursts(),
        }
        if recipe.has(Trigger::RareSteps) {
            self.add_at_rare_steps(&kills, recipe.style.beats / BEATS_PER_AIM);
        }
        if recipe.has(Trigger::Operations) {
            self.add_at_operations(operations);
        }
        if recipe.has(Trigger::Elections) {
            self.add_at_elections();
        }
        if recipe.has(Trigger::End) {
            // It may have to wait for a failover, since the faults before it can end a leader's term.
            let (at_ns, all) =
                (self.strike.over_ns.max(self.span_ns[1]), Inject::PowerLoss(on(&self.system.nodes())));
            self.add_within([at_ns, self.failover_ns], MILLISECOND, DOWN_NS, all);
        }
    }

    /// A time of about one of these `percents` of `unit_ns`.
    pub(super) fn jittered(&mut self, unit_ns: u64, percents: &[u64]) -> u64 {
        let length_ns = unit_ns / 100 * draw(percents, &mut self.rng);
        (length_ns / 100 * self.rng.below(70..130)).next_multiple_of(MILLISECOND).max(MILLISECOND)
    }

    /// The same of a beat.
    pub(super) fn about(&mut self, percents: &[u64]) -> u64 {
        self.jittered(self.recipe.beat_ns, percents)
    }

    /// The faults that make one of `kind`, each with its delay and its length.
    pub(super) fn parts(&mut self, kind: Kind) -> Vec<(Kind, u64, u64)> {
        let length_ns = self.about(match kind {
            Kind::FullDisk => &[2, 20, 100],
            Kind::Crash | Kind::PowerLoss => &[2, 10, 50, 200],
            _ => &[20, 100, 200, 400],
        });
        let restart = (kind == Kind::FullDisk)
            .then(|| (Kind::Crash, length_ns + self.about(&[10, 50]), self.about(&[2, 10])));
        [(kind, 0, length_ns)].into_iter().chain(restart).collect()
    }

    fn add_bursts(&mut self) {
        let (mut at_ns, mut kinds) = (self.span_ns[0], self.recipe.kinds.clone());
        while at_ns < self.span_ns[1] && !kinds.is_empty() {
            let (mut kind, mut victim, mut delay_ns) =
                (draw(&kinds, &mut self.rng), self.victim(at_ns), MILLISECOND);
            for _ in 0..draw(&[1, 2, 2, 3, 4], &mut self.rng) {
                self.add_one(kind, &victim, [at_ns, delay_ns]);
                delay_ns += self.about(&[1, 10, 30]);
                // A second kill of a node that is down would be wasted.
                if self.rng.chance(0.5) || kind.kills() {
                    victim = self.victim(at_ns);
                }
                if self.rng.chance(0.5) {
                    kind = draw(&kinds, &mut self.rng);
                }
            }
            at_ns += delay_ns + self.about(&[25, 50, 100, 200]);
            if self.strike.restarts() >= RESTARTS_MOST {
                kinds.retain(|kind| !kind.restarts());
            }
        }
    }

    /// A role, and one of its nodes.
    fn any_node(&mut self) -> (String, String) {
        let nodes =
            self.system.roles.iter().flat_map(|role| role.nodes.iter().map(|node| (&role.name, node)));
        let (role, node) = draw(&Vec::from_iter(nodes), &mut self.rng);
        (role.clone(), node.clone())
    }

    /// A role, and one of its nodes or its leader.
    pub(super) fn victim(&mut self, at_ns: u64) -> (String, String) {
        let (role, node) = self.any_node();
        if self.recipe.target == Target::Same && self.rng.chance(0.6) {
            return self.favourite.get_or_insert((role, node)).clone();
        }
        let share = if self.recipe.target == Target::Leader { 0.8 } else { 0.25 };
        let cluster = self.dense.led().find(|cluster| cluster.group.roles.contains(&role));
        let leader = cluster.filter(|_| at_ns > self.span_ns[0] + LED_NS && self.rng.chance(share));
        (role, leader.map_or(node, |cluster| cluster.member(0)))
    }

    /// The nodes that a fault of `kind` hits, if they are more than its `victim`.
    fn several(&mut self, kind: Kind, victim: &str) -> Option<Vec<String>> {
        let share = match self.recipe.target {
            _ if kind.hits_links() || kind == Kind::FullDisk => 0.0,
            Target::Several => 0.4,
            _ if kind.kills() => 0.08,
            _ => 0.0,
        };
        let mut nodes = self.system.nodes();
        if self.recipe.target == Target::Several && self.rng.chance(0.5) {
            nodes.retain(|node| node != victim);
        }
        (self.rng.chance(share) && nodes.len() > 1 && !self.dense.avoids_shared(kind)).then_some(nodes)
    }

    /// Adds a fault of `kind` to the burst at `at_ns`. A kill may be one at a system call, or have one follow.
    fn add_one(&mut self, kind: Kind, (role, victim): &(String, String), [at_ns, delay_ns]: [u64; 2]) {
        let several = self.several(kind, victim);
        let is_aimed =
            kind.kills() && several.is_none() && self.recipe.has(Trigger::Calls) && self.rng.chance(0.5);
        if is_aimed && self.rng.chance(0.5) {
            return self.kill_at_call(kind, role, [at_ns + delay_ns, at_ns + delay_ns + self.recipe.beat_ns]);
        }
        let nodes = several.unwrap_or_else(|| vec![victim.clone()]);
        // It is cut off soon after the last burst.
        let most_ns = (self.span_ns[1] + self.recipe.beat_ns).saturating_sub(at_ns).max(DOWN_NS);
        for (kind, later_ns, length_ns) in self.parts(kind) {
            let (inject, length_ns) = (self.inject(kind, &nodes), length_ns.min(most_ns));
            self.add_within([at_ns, 0], delay_ns + later_ns, length_ns, inject);
            if is_aimed {
                self.kill_in_recovery(kind, role, at_ns + delay_ns + length_ns);
            }
        }
    }

    /// Adds a fault that begins `delay_ns` after the first answer from `at_ns` on. It waits for that for at least `wait_ns`.
    pub(super) fn add_within(
        &mut self,
        [at_ns, wait_ns]: [u64; 2],
        mut delay_ns: u64,
        length_ns: u64,
        inject: Inject,
    ) {
        let (event, usual_ns) = match self.answers {
            _ if self.system.is_harness() => {
                // Most commands are over within milliseconds.
                delay_ns = delay_ns.saturating_sub(MILLISECOND) + self.soon_ns(64);
                (Cause::Mark(Workload::DRIVER_RUNS.to_owned()), self.recipe.beat_ns)
            }
            Some((word, gap_ns)) => (Cause::Fact(word.to_owned()), (self.recipe.beat_ns / 2).max(6 * gap_ns)),
            None => return self.strike = self.strike.clone().at(at_ns + delay_ns, length_ns, inject),
        };
        let end_ns = (at_ns + wait_ns.max(usual_ns) + delay_ns + length_ns).next_multiple_of(MILLISECOND);
        self.strike =
            self.strike.clone().within([at_ns, end_ns], After { event, delay_ns, length_ns }, inject);
    }

    pub(super) fn inject(&mut self, kind: Kind, nodes: &[String]) -> Inject {
        let (from, all) = (nodes.to_vec(), self.system.nodes());
        let (mut to, both_ways) = (without(&all, nodes), self.rng.chance(0.5));
        let drivers = self.system.drivers();
        if !drivers.is_empty() && (to.is_empty() || self.rng.chance(DRIVERS_SHARE)) {
            to.extend(drivers);
        }
        match kind {
            Kind::Crash => Inject::Crash(on(nodes)),
            Kind::PowerLoss => Inject::PowerLoss(on(nodes)),
            Kind::Stop => stop(nodes),
            Kind::Pause => Inject::Pause(on(nodes)),
            Kind::Clock => {
                let size = usize::from(!self.has_options && self.rng.chance(0.5));
                let by_ns = draw(&CLOCK_STEPS_S[size], &mut self.rng) * SECOND.cast_signed();
                Inject::ClockStep(ClockStep { nodes: from, by_ns, stays: false })
            }
            Kind::StuckDisk => Inject::StuckDisk(on(nodes)),
            Kind::FullDisk => Inject::FullDisk(on(nodes)),
            Kind::SlowDisk => {
                Inject::SlowDisk(SlowDisk { nodes: from, factor: draw(&[10.0, 100.0], &mut self.rng) })
            }
            Kind::Isolate => Inject::Cut(Cut { from, to, both_ways: true }),
            Kind::CutOneLink => {
                Inject::Cut(Cut { from, to: Vec::from_iter(self.rng.pick(&to).cloned()), both_ways })
            }
            Kind::Clog => Inject::Clog(Links { from, to, both_ways }),
            Kind::Delay => Inject::Delay(Delay {
                from,
                to,
                both_ways: true,
                by_ns: self.about(&[2, 10, 40]),
                jitter_ns: 0,
            }),
        }
    }
}
