//! Strikes at a time: outages, steps of clocks and damaged files.

use super::strike::{DOWN_NS, Family, MILLISECOND, SECOND, Strike};
use super::system::{Role, System};
use sim::fault::{ClockStep, Cut, Damage, FileDamage, GracefulStop, Inject, On};

/// An outage in which replicas notice that one is gone, and fall behind.
const LONG_NS: u64 = 4 * SECOND;
/// The usual time that a supervisor gives a program to stop.
const GRACE_NS: u64 = 10 * SECOND;
/// Time after a restart at which the node has most likely asked the others for what it missed, and still waits.
const CATCHING_UP_NS: u64 = 1_500 * MILLISECOND;
/// Steps of clocks in seconds, the likeliest to find a bug first: few programs expect time to go back.
const STEPS_S: [i64; 7] = [-3_600, 3_600, -20, -2 * 86_400, 2 * 86_400, 20, 40 * 86_400];
/// Only this many nodes of a role are struck one by one.
const NODES_MAX: usize = 5;
/// With fewer replicas, no majority is left to repair damage.
const REPLICAS_MIN: usize = 3;

pub(super) fn all(system: &System) -> Vec<Strike> {
    let mut strikes = outages(system);
    strikes.extend(clock_steps(system));
    for role in &system.roles {
        strikes.extend(damage(system, role));
    }
    strikes
}

fn on(nodes: &[String]) -> On {
    On { nodes: nodes.to_vec() }
}

/// Each node of `role` alone, with its number from 0.
fn each(role: &Role) -> impl Iterator<Item = (u32, &[String])> {
    (0..).zip(role.nodes.chunks(1).take(NODES_MAX))
}

fn without(all: &[String], some: &[String]) -> Vec<String> {
    all.iter().filter(|node| !some.contains(node)).cloned().collect()
}

fn outages(system: &System) -> Vec<Strike> {
    let (all, mut strikes) = (system.nodes(), Vec::new());
    let mut add = |rank, role: &str, percent, length_ns, inject| {
        strikes.push(Strike::new(Family::Outage, rank, role).at(system.at(percent), length_ns, inject));
    };
    for (rank, percent) in [(0, 70), (3, 30), (5, 95)].into_iter().filter(|_| !all.is_empty()) {
        add(rank, "", percent, DOWN_NS, Inject::PowerLoss(on(&all)));
    }
    for role in &system.roles {
        let (name, nodes) = (&role.name, &role.nodes);
        add(0, name, 20, DOWN_NS, Inject::Crash(on(nodes)));
        add(
            2,
            name,
            50,
            LONG_NS,
            Inject::GracefulStop(GracefulStop { nodes: nodes.clone(), grace_ns: GRACE_NS }),
        );
        for (number, node) in each(role).filter(|_| all.len() > 1) {
            let cut = Cut { from: node.to_vec(), to: without(&all, node), both_ways: true };
            add(1 + number, name, 30, LONG_NS, Inject::Crash(on(node)));
            add(1 + number, name, 50, LONG_NS, Inject::PowerLoss(on(node)));
            add(2 + number, name, 30, LONG_NS, Inject::Cut(cut));
            add(3 + number, name, 40, LONG_NS, Inject::Pause(on(node)));
        }
    }
    strikes
}

/// Each step on each node, on its own, with a restart, and while another node catches up.
fn clock_steps(system: &System) -> Vec<Strike> {
    let (all, at_ns, mut strikes) = (system.nodes(), system.at(25), Vec::new());
    for (size, by_s) in (0..).zip(STEPS_S) {
        let step = |nodes: &[String]| {
            Inject::ClockStep(ClockStep {
                nodes: nodes.to_vec(),
                by_ns: by_s * SECOND.cast_signed(),
                stays: true,
            })
        };
        let mut add = |rank: u32, role: &str, nodes: &[String]| {
            let new = |rank| Strike::new(Family::Clock, 2 * size + rank, role);
            strikes.push(new(rank).at(at_ns, MILLISECOND, step(nodes)));
            let restart = Inject::Crash(on(nodes));
            strikes.push(new(rank + 1).at(at_ns, MILLISECOND, step(nodes)).at(
                at_ns + MILLISECOND,
                DOWN_NS,
                restart,
            ));
            let others = without(&all, nodes);
            if !others.is_empty() {
                let away = new(rank + 1).at(at_ns, LONG_NS, Inject::Crash(on(nodes)));
                strikes.push(away.at(at_ns + LONG_NS + CATCHING_UP_NS, MILLISECOND, step(&others)));
            }
        };
        for role in &system.roles {
            each(role).for_each(|(number, node)| add(3 * number, &role.name, node));
        }
        if all.len() > 1 {
            add(1, "", &all);
        }
    }
    strikes
}

/// Each kind of file on one replica. If all restart, the damaged one may become their leader.
fn damage(system: &System, role: &Role) -> Vec<Strike> {
    let (at_ns, mut strikes) = (system.at(60), Vec::new());
    let ways = [FileDamage::Flip, FileDamage::Truncate, FileDamage::Zero, FileDamage::Delete];
    for (index, file) in role.files.iter().enumerate().filter(|_| role.nodes.len() >= REPLICAS_MIN) {
        for ((rank, how), turn) in (0..).zip(ways).zip(index..) {
            let nodes = vec![role.nodes[turn % role.nodes.len()].clone()];
            let others = Inject::Crash(on(&without(&role.nodes, &nodes)));
            let damage = Inject::Damage(Damage { nodes, file: file.clone(), how, position: 0.5 });
            // A file that is seldom changed may be a temporary one, and gone by then.
            let new =
                |rank| Strike::new(Family::Damage, rank + u32::try_from(index).unwrap_or(0), &role.name);
            strikes.push(new(rank).at(at_ns, 2 * DOWN_NS, others).at(at_ns, DOWN_NS, damage.clone()));
            strikes.push(new(rank + 2).at(at_ns, DOWN_NS, damage));
        }
    }
    strikes
}
