//! Strikes at a time: outages, failing disks and damaged files.

use super::strike::{Family, Strike};
use super::system::{REPLICAS_MIN, Role, System, on, stop, without};
use super::times::{ABSENCE_NS, COMMITTED_NS, DOWN_NS, ELECTION_NS, LONG_NS, SECOND};
use crate::fuzz::files;
use sim::fault::{Cut, Damage, Delay, FileDamage, Inject, OnChance};
use sim::stack::PROGRAMS;

/// The ways to damage a file, and where. Its newest data is the likeliest to be still in use.
const DAMAGES: [(FileDamage, f64); 8] = [
    (FileDamage::Flip, 0.5),
    (FileDamage::Truncate, 0.5),
    (FileDamage::Flip, 1.0),
    (FileDamage::Flip, 0.9),
    (FileDamage::Delete, 0.5),
    (FileDamage::Zero, 0.5),
    (FileDamage::Flip, 0.75),
    (FileDamage::Flip, 0.0),
];

/// All nodes lose power together.
pub(super) fn blackouts(system: &System) -> Vec<Strike> {
    let all = system.nodes();
    let blackout = |(rank, percent)| {
        Strike::new(Family::Outage, rank, "").at(system.at(percent), DOWN_NS, Inject::PowerLoss(on(&all)))
    };
    [(0, 70), (3, 30), (5, 95)].into_iter().filter(|_| !all.is_empty()).map(blackout).collect()
}

pub(super) fn all(system: &System) -> Vec<Strike> {
    let mut strikes = Vec::new();
    for role in &system.roles {
        strikes.extend(outages(system, role));
        if !role.files.is_empty() {
            strikes.extend(disks(system, role));
        }
        if !role.files.is_empty() && role.nodes.len() >= REPLICAS_MIN {
            strikes.extend(damage(system, role));
        } else if system.copies(role) >= REPLICAS_MIN {
            strikes.extend(flips(system, role));
        }
    }
    strikes
}

/// `strike` with a fault for each node of `role`, one after the other. One of them is the leader.
pub(super) fn in_turn(
    system: &System,
    role: &Role,
    strike: Strike,
    length_ns: u64,
    inject: &dyn Fn(&[String]) -> Inject,
) -> Strike {
    role.each().fold(strike.lasting(), |strike, (number, node)| {
        let at_ns = system.at(15) + u64::from(number) * (length_ns + system.recovery_ns());
        strike.at(at_ns, length_ns, inject(node))
    })
}

/// The node of `role` that comes `step` places after the one with this `number`.
fn after(role: &Role, number: u32, step: usize) -> &[String] {
    &role.nodes[(number as usize + step) % role.nodes.len()..][..1]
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
    // Slow links to other roles, and between its replicas.
    let mut sides = vec![system.sides(&role.nodes), system.sides(&role.nodes[..1])];
    sides.dedup();
    for (from, to) in sides.into_iter().filter(|(_, to)| !to.is_empty()) {
        let delay = Delay { from, to, both_ways: true, by_ns: SECOND / 2, jitter_ns: SECOND };
        strikes.push(one(3, 30, ELECTION_NS, Inject::Delay(delay)).lasting());
    }
    let in_turn = |rank, length_ns, inject: &dyn Fn(&[String]) -> Inject| {
        in_turn(system, role, new(rank), length_ns, inject)
    };
    let is_replicated = role.nodes.len() > 1;
    if is_replicated {
        // A cluster gets few runs, and the other families begin with crashes and power losses.
        strikes.insert(0, in_turn(0, ELECTION_NS, &|node| cut(node, true)));
        strikes.extend([
            in_turn(0, LONG_NS, &|node| Inject::PowerLoss(on(node))),
            in_turn(1, ELECTION_NS, &|node| Inject::Pause(on(node))),
            in_turn(2, LONG_NS, &stop),
            in_turn(3, ELECTION_NS, &|node| cut(node, false)),
        ]);
    }
    for (number, node) in role.each().filter(|_| role.nodes.len() >= REPLICAS_MIN) {
        // Two don't reach each other, and the third reaches both.
        let partial = Cut { from: node.to_vec(), to: after(role, number, 1).to_vec(), both_ways: true };
        strikes.push(one(3 + number, 30, ELECTION_NS, Inject::Cut(partial)).lasting());
        // Only a bare majority has the last changes. Then one of it forgets what it hasn't synced, and the next is away.
        let [forgets, away] = [1, 2].map(|step| after(role, number, step));
        let then_ns = system.at(25) + ELECTION_NS;
        let behind = one(1 + number, 25, ELECTION_NS, cut(node, true)).lasting();
        strikes.push(behind.at(then_ns, DOWN_NS, Inject::PowerLoss(on(forgets))).at(
            then_ns,
            ELECTION_NS,
            cut(away, true),
        ));
        // After elections, all restart but one. It comes back with its old state, just as the others restart again.
        let (down_ns, back_ns) =
            (system.at(15) + LONG_NS + system.recovery_ns(), LONG_NS + system.recovery_ns());
        let crash = |nodes: &[String]| Inject::Crash(on(nodes));
        let late = one(1 + number, 15, LONG_NS, cut(node, true)).lasting().at(down_ns, back_ns, crash(node));
        let restarted = late.at(down_ns, DOWN_NS, crash(&without(&role.nodes, node)));
        let again_ns = down_ns + back_ns - DOWN_NS;
        strikes.push(restarted.at(again_ns, DOWN_NS, crash(forgets)).at(again_ns, LONG_NS, crash(away)));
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

/// A program may refuse to go on after a failed sync, so that ends with a restart. After a full disk, a restart shows some bugs and heals others.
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
        full(0, all),
        new(1).at(at_ns, DOWN_NS, failed_syncs).at(later_ns, DOWN_NS, Inject::PowerLoss(on(first))),
        full(2, all).at(at_ns + LONG_NS / 4, LONG_NS, stop(all)),
        restart.at(committed_ns, DOWN_NS, Inject::PowerLoss(on(all))),
    ];
    // Whatever is confirmed or passed on while syncs hang is lost, however soon its sync would have followed.
    for (rank, percent) in [(0, 20), (1, 50), (2, 5), (3, 80)] {
        let (strike, at_ns) =
            (Strike::new(Family::PowerLoss, rank, &role.name).lasting(), system.at(percent));
        let hanging = strike.at(at_ns, LONG_NS + DOWN_NS / 2, Inject::StuckDisk(on(all)));
        strikes.push(hanging.at(at_ns + LONG_NS, DOWN_NS, Inject::PowerLoss(on(all))));
    }
    // Such a leader still looks alive.
    let hanging = in_turn(system, role, new(u32::from(all.len() == 1) * 3), ELECTION_NS, &|node| {
        Inject::StuckDisk(on(node))
    });
    strikes.insert(1, hanging.into_series());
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
    // Only a service in Rust has laws that know which losses its design survives.
    for (number, node) in role.each().filter(|_| system.plan.stack != PROGRAMS) {
        // Not at the end of a file, since nobody can tell a damaged last record from an interrupted write.
        let damage =
            Damage { nodes: node.to_vec(), file: "*".to_owned(), how: FileDamage::Flip, position: 0.0 };
        let losses = [Inject::Damage(damage), Inject::LostDisk(on(node))];
        strikes.extend(losses.map(|loss| witness(system, role, number, loss)));
    }
    // Files of one name come first, together. One that is seldom changed may be a temporary one, and gone by then.
    let names = files::names(&role.files);
    let alone = role.files.iter().filter(|kind| !names.contains(kind));
    for (index, file) in (0..).zip(names.iter().chain(alone)) {
        for (way, (how, position)) in (0..).zip(DAMAGES) {
            let nodes = after(role, index + way, 0).to_vec();
            let rank = index / 2 + way;
            let others = Inject::Crash(on(&without(&role.nodes, &nodes)));
            let damage = Inject::Damage(Damage { nodes, file: file.clone(), how, position });
            strikes.push(new(rank).at(at_ns, 2 * DOWN_NS, others).at(at_ns, DOWN_NS, damage.clone()));
            strikes.push(new(rank + 2).at(at_ns, DOWN_NS, damage));
        }
    }
    strikes
}

/// The replica with this `number` has a `loss` when only it could tell the next one what that has missed. It restarts
/// once more before it can be repaired, and must still know that it lacks something.
fn witness(system: &System, role: &Role, number: u32, loss: Inject) -> Strike {
    let [own, behind, away] = [0, 1, 2].map(|step| Inject::Crash(on(after(role, number, step))));
    let (from_ns, at_ns) = (system.at(10), system.at(60));
    let strike = Strike::new(Family::Damage, number, &role.name).lasting();
    let missed = strike.at(from_ns, at_ns - from_ns + DOWN_NS, behind);
    missed.at(at_ns, ELECTION_NS, away).at(at_ns, DOWN_NS, loss).at(at_ns + 2 * DOWN_NS, DOWN_NS / 2, own)
}

/// Flipped bits on a node whose copies have another role. They may follow it blindly, so nothing looks like an interrupted write or a new disk.
fn flips(system: &System, role: &Role) -> Vec<Strike> {
    let mut strikes = Vec::new();
    for (index, file) in (0..).zip(files::names(&role.files)) {
        for (way, (how, position)) in (0..)
            .zip(DAMAGES.into_iter().filter(|(how, position)| *how == FileDamage::Flip && *position < 1.0))
        {
            let damage = Damage { nodes: after(role, way, 0).to_vec(), file: file.clone(), how, position };
            let strike = Strike::new(Family::Damage, index + way, &role.name);
            strikes.push(strike.at(system.at(60), DOWN_NS, Inject::Damage(damage)));
        }
    }
    strikes
}
