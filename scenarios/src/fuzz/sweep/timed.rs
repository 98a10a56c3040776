//! Strikes at a time: outages, failing disks and damaged files.

use super::files;
use super::strike::{COMMITTED_NS, DOWN_NS, Family, LONG_NS, SECOND, Strike};
use super::system::{Role, System, on, without};
use sim::fault::{Cut, Damage, Delay, FileDamage, GracefulStop, Inject, OnChance};

/// An outage in which most clusters elect another leader.
const ELECTION_NS: u64 = 10 * SECOND;
/// An outage that outlasts sessions, retries and the slowest failovers.
const ABSENCE_NS: u64 = 50 * SECOND;
/// The usual time that a supervisor gives a program to stop.
const GRACE_NS: u64 = 10 * SECOND;
/// With fewer replicas, no majority is left to repair damage.
const REPLICAS_MIN: usize = 3;
/// The ways to damage a file, and where.
const DAMAGES: [(FileDamage, f64); 6] = [
    (FileDamage::Flip, 0.5),
    (FileDamage::Truncate, 0.5),
    (FileDamage::Flip, 1.0),
    (FileDamage::Delete, 0.5),
    (FileDamage::Zero, 0.5),
    (FileDamage::Flip, 0.0),
];

pub(super) fn all(system: &System) -> Vec<Strike> {
    let (all, mut strikes) = (system.nodes(), Vec::new());
    for (rank, percent) in [(0, 70), (3, 30), (5, 95)].into_iter().filter(|_| !all.is_empty()) {
        let strike = Strike::new(Family::Outage, rank, "");
        strikes.push(strike.at(system.at(percent), DOWN_NS, Inject::PowerLoss(on(&all))));
    }
    for role in &system.roles {
        strikes.extend(outages(system, role));
        if !role.files.is_empty() {
            strikes.extend(disks(system, role));
        }
        if !role.files.is_empty() && role.nodes.len() >= REPLICAS_MIN {
            strikes.extend(damage(system, role));
        }
    }
    strikes
}

fn stop(nodes: &[String]) -> Inject {
    Inject::GracefulStop(GracefulStop { nodes: nodes.to_vec(), grace_ns: GRACE_NS })
}

fn outages(system: &System, role: &Role) -> Vec<Strike> {
    let all = system.nodes();
    let new = |rank| Strike::new(Family::Outage, rank, &role.name);
    let one = |rank, percent, length_ns, inject| new(rank).at(system.at(percent), length_ns, inject);
    let cut = |node: &[String], both_ways| {
        Inject::Cut(Cut { from: node.to_vec(), to: without(&all, node), both_ways })
    };
    let mut strikes = vec![
        one(0, 20, DOWN_NS, Inject::Crash(on(&role.nodes))),
        one(2, 50, LONG_NS, stop(&role.nodes)),
        one(4, 40, ABSENCE_NS, Inject::Crash(on(&role.nodes))),
    ];
    let clients = without(&Vec::from_iter(system.plan.nodes.iter().map(|node| node.name.clone())), &all);
    if !clients.is_empty() {
        let cut = Cut { from: role.nodes.clone(), to: clients, both_ways: false };
        strikes.push(one(3, 40, ELECTION_NS, Inject::Cut(cut)));
    }
    if all.len() > 1 {
        let (from, to) = (role.nodes.clone(), all.clone());
        let delay = Delay { from, to, both_ways: true, by_ns: SECOND / 2, jitter_ns: SECOND };
        strikes.push(one(3, 30, ELECTION_NS, Inject::Delay(delay)).lasting());
    }
    // One of them is the leader.
    let in_turn = |rank, length_ns: u64, inject: &dyn Fn(&[String]) -> Inject| {
        role.each().fold(new(rank).lasting(), |strike, (number, node)| {
            let at_ns = system.at(15) + u64::from(number) * (length_ns + system.recovery_ns());
            strike.at(at_ns, length_ns, inject(node))
        })
    };
    let is_replicated = role.nodes.len() > 1;
    if is_replicated {
        strikes.extend([
            in_turn(0, LONG_NS, &|node| Inject::PowerLoss(on(node))),
            in_turn(0, ELECTION_NS, &|node| cut(node, true)),
            in_turn(1, ELECTION_NS, &|node| Inject::Pause(on(node))),
            in_turn(2, LONG_NS, &stop),
            in_turn(3, ELECTION_NS, &|node| cut(node, false)),
        ]);
    }
    for (number, node) in role.each().filter(|_| role.nodes.len() >= REPLICAS_MIN) {
        // Two don't reach each other, and the third reaches both.
        let next = role.nodes[(number as usize + 1) % role.nodes.len()].clone();
        let partial = Cut { from: node.to_vec(), to: vec![next], both_ways: true };
        strikes.push(one(3 + number, 30, ELECTION_NS, Inject::Cut(partial)).lasting());
        // Only a bare majority has the last changes. Then one of it forgets what it hasn't synced, and the next is away.
        let [forgets, away] =
            [1, 2].map(|step| &role.nodes[(number as usize + step) % role.nodes.len()..][..1]);
        let then_ns = system.at(25) + ELECTION_NS;
        let behind = one(1 + number, 25, ELECTION_NS, cut(node, true)).lasting();
        strikes.push(behind.at(then_ns, DOWN_NS, Inject::PowerLoss(on(forgets))).at(
            then_ns,
            ELECTION_NS,
            cut(away, true),
        ));
    }
    for (number, node) in role.each() {
        let rank = number + 2 * u32::from(is_replicated);
        strikes.push(one(rank + 2, 40, ELECTION_NS, Inject::Pause(on(node))));
        if all.len() > 1 {
            strikes.extend([
                one(rank, 50, LONG_NS, Inject::PowerLoss(on(node))),
                one(rank + 1, 30, LONG_NS, Inject::Crash(on(node))),
                one(rank + 1, 30, LONG_NS, cut(node, true)),
                one(number + 2, 30, ABSENCE_NS, cut(node, true)),
                one(rank + 3, 30, ABSENCE_NS, Inject::PowerLoss(on(node))),
            ]);
        }
    }
    strikes
}

/// A program may refuse to go on after an error of its disk, so each ends with a restart.
fn disks(system: &System, role: &Role) -> Vec<Strike> {
    let (at_ns, all, first) = (system.at(30), &role.nodes[..], &role.nodes[..1]);
    let new = |rank| Strike::new(Family::Disk, rank, &role.name);
    let later_ns = at_ns + LONG_NS + system.recovery_ns();
    let full = |rank, nodes| new(rank).at(at_ns, LONG_NS, Inject::FullDisk(on(nodes)));
    let failed_syncs = Inject::FailedSync(OnChance { nodes: first.to_vec(), probability: 1.0 });
    // What a program writes when it stops and starts is seldom synced.
    let restart = Strike::new(Family::LatePowerLoss, 0, &role.name).at(at_ns, DOWN_NS, stop(all));
    let committed_ns = at_ns + DOWN_NS + system.recovery_ns() + role.commit_ns + COMMITTED_NS;
    let mut strikes = vec![
        full(0, all).at(later_ns, DOWN_NS, Inject::Crash(on(all))),
        new(1).at(at_ns, DOWN_NS, failed_syncs).at(later_ns, DOWN_NS, Inject::PowerLoss(on(first))),
        full(2, all).at(at_ns + LONG_NS / 4, LONG_NS, stop(all)),
        restart.at(committed_ns, DOWN_NS, Inject::PowerLoss(on(all))),
    ];
    if system.nodes().len() > 1 {
        strikes.push(new(3).at(at_ns, ELECTION_NS, Inject::StuckDisk(on(first))));
    }
    if all.len() > 1 {
        strikes.push(full(3, first).at(later_ns, DOWN_NS, Inject::Crash(on(first))));
    }
    strikes
}

/// Each kind of file on one replica, and its whole disk. If all restart, the damaged one may become their leader.
fn damage(system: &System, role: &Role) -> Vec<Strike> {
    let at_ns = system.at(60);
    let new = |rank| Strike::new(Family::Damage, rank, &role.name);
    let lost =
        role.each().map(|(number, node)| new(2 + number).at(at_ns, DOWN_NS, Inject::LostDisk(on(node))));
    let mut strikes: Vec<Strike> = lost.collect();
    // Files of one name come first, together. One that is seldom changed may be a temporary one, and gone by then.
    let names = files::names(&role.files);
    let alone = role.files.iter().filter(|kind| !names.contains(kind));
    for (index, file) in (0..).zip(names.iter().chain(alone)) {
        for (way, (how, position)) in (0..).zip(DAMAGES) {
            let nodes = vec![role.nodes[(index + way) as usize % role.nodes.len()].clone()];
            let rank = index / 2 + way;
            let others = Inject::Crash(on(&without(&role.nodes, &nodes)));
            let damage = Inject::Damage(Damage { nodes, file: file.clone(), how, position });
            strikes.push(new(rank).at(at_ns, 2 * DOWN_NS, others).at(at_ns, DOWN_NS, damage.clone()));
            strikes.push(new(rank + 2).at(at_ns, DOWN_NS, damage));
        }
    }
    strikes
}
