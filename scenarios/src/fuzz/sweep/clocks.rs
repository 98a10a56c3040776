//! Steps of clocks. The first runs have several, since most servers survive all.

use super::points::{Harm, Point};
use super::strike::{Family, Strike};
use super::system::{Role, System, on, without};
use super::timed::in_turn;
use super::times::{DOWN_NS, ELECTION_NS, LONG_NS, MILLISECOND, SECOND};
use sim::fault::{ClockStep, Inject};

const DAY_S: i64 = 86_400;
/// Longer than most runs. Twice this is less than the 15 minutes after which servers refuse signed requests.
const BACK_S: i64 = -300;
/// Past what expires daily.
const AHEAD_S: i64 = 2 * DAY_S;
/// Steps that get runs of their own, the likeliest to find a bug first: few programs expect time to go back.
const STEPS_S: [i64; 7] = [-3_600, AHEAD_S, -20, -2 * DAY_S, 3_600, 20, 40 * DAY_S];

pub(super) fn all(system: &System, points: &[Point<'_>]) -> Vec<Strike> {
    let (all, mut strikes) = (system.nodes(), Vec::new());
    for role in &system.roles {
        for (rank, by_s) in [(0, BACK_S), (3, AHEAD_S)] {
            strikes.extend(twice(system, role, points, rank, by_s));
            if role.nodes.len() > 1 {
                // Timeouts by the wall clock show only when a failover needs them.
                let stepped = Strike::new(Family::Clock, rank, &role.name).at(
                    system.at(10),
                    MILLISECOND,
                    step(&all, by_s, true),
                );
                strikes.push(in_turn(system, role, stepped, ELECTION_NS, &|node| Inject::Crash(on(node))));
            }
        }
    }
    if all.len() > 1 {
        strikes.extend(of(system, 0, "", &all));
    }
    for role in &system.roles {
        for (number, node) in role.each() {
            strikes.extend(of(system, 2 * number + u32::from(all.len() > 1), &role.name, node));
        }
    }
    strikes
}

fn step(nodes: &[String], by_s: i64, stays: bool) -> Inject {
    Inject::ClockStep(ClockStep { nodes: nodes.to_vec(), by_ns: by_s * SECOND.cast_signed(), stays })
}

/// A node restarts with a stepped clock. While it catches up, all clocks are stepped, since a restart heals some bugs.
///
/// The times of unfinished work matter most. So the first node crashes when it has promised some, and once the other roles are
/// away before.
fn twice(system: &System, role: &Role, points: &[Point<'_>], rank: u32, by_s: i64) -> Vec<Strike> {
    let (all, at_ns) = (system.nodes(), system.at(20));
    let down_ns = if all.len() > 1 { LONG_NS } else { DOWN_NS };
    let new = |more: u32| Strike::new(Family::Clock, rank + more, &role.name);
    let crash = |strike: Strike, at_ns, node: &[String]| strike.at(at_ns, down_ns, Inject::Crash(on(node)));
    let is_promise =
        |point: &&Point<'_>| point.is_promise && point.harm == Harm::Crash && point.role.name == role.name;
    let promise = points.iter().filter(is_promise).min_by_key(|point| point.moment.at_ns.abs_diff(at_ns));
    let mut crashes =
        Vec::from_iter(promise.map(|point| point.add_for(new(0), system.at(0), down_ns, system)));
    let later = 2 * u32::from(promise.is_some());
    crashes.extend(role.each().map(|(number, node)| crash(new(later + 2 * number), at_ns, node)));
    let others = without(&all, &role.nodes);
    if !others.is_empty() {
        let away = new(1).at(at_ns, LONG_NS, Inject::Crash(on(&others)));
        crashes.push(crash(away, at_ns + LONG_NS / 2, &role.nodes[..1]));
    }
    let stepped = |crashed: Strike| {
        let (node, crash_ns, back_ns) = (crashed.down.clone(), crashed.at_ns, crashed.over_ns);
        let restarted = crashed.at(crash_ns + MILLISECOND, MILLISECOND, step(&node, by_s, true));
        restarted.at(back_ns + system.recovery_ns(), MILLISECOND, step(&all, by_s, true))
    };
    crashes.into_iter().map(stepped).collect()
}

/// The steps of `nodes`: wrong clocks that are corrected, and each step for good. Some come with a restart.
fn of(system: &System, rank: u32, role: &str, nodes: &[String]) -> Vec<Strike> {
    let (at_ns, others) = (system.at(25), without(&system.nodes(), nodes));
    let new = |more: u32| Strike::new(Family::Clock, rank + more, role);
    let restart = |strike: Strike| strike.at(at_ns + MILLISECOND, DOWN_NS, Inject::Crash(on(nodes)));
    let wrong_ns = DOWN_NS + system.recovery_ns() + SECOND;
    let mut strikes = vec![
        new(0).at(at_ns, LONG_NS, step(nodes, AHEAD_S, false)),
        restart(new(3).at(at_ns, wrong_ns, step(nodes, 40 * DAY_S, false))),
        restart(new(4).at(at_ns, wrong_ns, step(nodes, -400 * DAY_S, false))),
    ];
    for (size, by_s) in (1..).zip(STEPS_S) {
        strikes.push(new(2 * size - 1).at(at_ns, MILLISECOND, step(nodes, by_s, true)));
        strikes.push(restart(new(2 * size).at(at_ns, MILLISECOND, step(nodes, by_s, true))));
        if !others.is_empty() {
            let away = new(2 * size + 1).at(at_ns, LONG_NS, Inject::Crash(on(nodes)));
            let back_ns = at_ns + LONG_NS + system.recovery_ns();
            strikes.push(away.at(back_ns, MILLISECOND, step(&others, by_s, true)));
        }
    }
    strikes
}
