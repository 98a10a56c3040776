//! Mixes: runs with several random faults, each of which begins with another, within it, at its end, or just after the recovery.
//!
//! They try the orders that no other family has. Each has only a few kinds of faults, since one kind often hides what another finds.

use super::strike::{DOWN_NS, Family, LONG_NS, MILLISECOND, SECOND, Strike};
use super::system::{Role, System, on};
use super::timed::{ELECTION_NS, stop};
use sim::fault::{ClockStep, Cut, Delay, Inject, SlowDisk};
use sim::rng::Stream;
use std::collections::BTreeMap;

/// Number of mixes for each node of a role.
const MIXES: u32 = 8;
/// Number of kinds in a mix, beside crashes. It has one fault of each, and some more.
const KINDS: usize = 2;
const MORE_FAULTS: std::ops::Range<u64> = 0..4;
const LENGTHS_NS: [u64; 5] = [DOWN_NS / 2, DOWN_NS, LONG_NS, LONG_NS, ELECTION_NS];
/// Time after a restart at which a node is most likely still starting.
const STARTING_NS: u64 = 10 * MILLISECOND;
const STEPS_S: [i64; 6] = [-300, -20, -5, 20, 300, 2 * 86_400];

#[derive(Clone, Copy)]
enum Kind {
    Crash,
    PowerLoss,
    Stop,
    Pause,
    Clock,
    SlowDisk,
    StuckDisk,
    Cut,
    OneWayCut,
    Delay,
}

pub(super) fn all(system: &System) -> Vec<Strike> {
    let mut strikes = Vec::new();
    for role in &system.roles {
        let mut kinds = vec![Kind::Stop, Kind::Pause, Kind::Clock];
        if !role.files.is_empty() {
            kinds.extend([Kind::PowerLoss, Kind::SlowDisk, Kind::StuckDisk]);
        }
        if system.nodes().len() > 1 {
            kinds.extend([Kind::Cut, Kind::Cut, Kind::OneWayCut, Kind::Delay]);
        }
        let rng = &mut Stream::named(system.plan.seed, &format!("sweep/mixes/{}", role.name));
        for (rank, _) in (0..MIXES).flat_map(|rank| role.each().map(move |node| (rank, node))) {
            rng.shuffle(&mut kinds);
            let kinds = [&[Kind::Crash], &kinds[..KINDS]].concat();
            strikes.push(mix(system, role, Strike::new(Family::Mix, rank, &role.name), &kinds, rng));
        }
    }
    strikes
}

fn mix(system: &System, role: &Role, mut strike: Strike, kinds: &[Kind], rng: &mut Stream) -> Strike {
    let mut at_ns = system.at(rng.below(10..40));
    let mut order = Vec::from_iter((0..rng.below(MORE_FAULTS)).map(|_| draw(kinds, rng)));
    order.extend(kinds);
    rng.shuffle(&mut order);
    let mut back_ns: BTreeMap<String, u64> = BTreeMap::new();
    for kind in order {
        let (length_ns, nodes) = (draw(&LENGTHS_NS, rng), victims(system, role, rng));
        // A fault would be wasted on nodes that are all down.
        at_ns =
            at_ns.max(nodes.iter().map(|node| back_ns.get(node).copied().unwrap_or(0)).min().unwrap_or(0));
        strike = strike.at(at_ns, length_ns, inject(system, kind, &nodes, rng));
        back_ns.extend(strike.down.iter().map(|node| (node.clone(), at_ns + length_ns + STARTING_NS)));
        at_ns += draw(&[MILLISECOND, length_ns / 2, length_ns, length_ns + system.recovery_ns()], rng);
    }
    strike.into_series()
}

pub(super) fn draw<T: Copy>(choices: &[T], rng: &mut Stream) -> T {
    *rng.pick(choices).expect("there are choices")
}

/// Mostly one node of `role`, and else all but one, all, or a node of any role.
fn victims(system: &System, role: &Role, rng: &mut Stream) -> Vec<String> {
    let choice = rng.below(0..8);
    let mut nodes = if choice < 2 { system.nodes() } else { role.nodes.clone() };
    rng.shuffle(&mut nodes);
    nodes.truncate(match choice {
        2 => nodes.len(),
        3 => (nodes.len() - 1).max(1),
        _ => 1,
    });
    nodes.sort();
    nodes
}

fn inject(system: &System, kind: Kind, nodes: &[String], rng: &mut Stream) -> Inject {
    let (from, to) = system.sides(nodes);
    match kind {
        Kind::Crash => Inject::Crash(on(nodes)),
        Kind::PowerLoss => Inject::PowerLoss(on(nodes)),
        Kind::Stop => stop(nodes),
        Kind::Pause => Inject::Pause(on(nodes)),
        Kind::Clock => {
            let by_ns = draw(&STEPS_S, rng) * SECOND.cast_signed();
            Inject::ClockStep(ClockStep { nodes: nodes.to_vec(), by_ns, stays: false })
        }
        Kind::SlowDisk => Inject::SlowDisk(SlowDisk { nodes: nodes.to_vec(), factor: 200.0 }),
        Kind::StuckDisk => Inject::StuckDisk(on(nodes)),
        Kind::Cut => Inject::Cut(Cut { from, to, both_ways: true }),
        Kind::OneWayCut if rng.chance(0.5) => Inject::Cut(Cut { from, to, both_ways: false }),
        Kind::OneWayCut => Inject::Cut(Cut { from: to, to: from, both_ways: false }),
        Kind::Delay => {
            Inject::Delay(Delay { from, to, both_ways: true, by_ns: SECOND / 2, jitter_ns: SECOND })
        }
    }
}
