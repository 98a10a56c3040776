//! Strikes that stall the threads of programs.

use super::strike::{Family, Strike};
use super::system::System;
use sim::fault::stalls::{KEY, MODES};
use sim::fault::{Inject, Stall};

/// The strikes with stalls alone. Each chooses other sites.
const STRIKES: u32 = 20;

/// The nodes of the roles that aren't exempt.
fn nodes(system: &System) -> Vec<String> {
    let is_off =
        |role: &str| system.plan.settings.get(&format!("{role}.{KEY}")).is_some_and(|mode| mode == MODES[0]);
    system.roles.iter().filter(|role| !is_off(&role.name)).flat_map(|role| role.nodes.clone()).collect()
}

/// Whether a thread of `system` can stall, and its plan doesn't do that already.
fn is_open(system: &System) -> bool {
    let has_stalls = system.plan.faults.iter().any(|fault| matches!(fault.inject, Inject::Stall(_)));
    system.plan.is_programs() && system.has_threads && !has_stalls && !nodes(system).is_empty()
}

pub(super) fn all(system: &System) -> Vec<Strike> {
    // A test's work may be over before any warm start.
    let start_ns =
        if system.roles.iter().any(|role| system.description.ends(&role.name)) { 0 } else { system.at(0) };
    let strike = |number: u32| {
        let (length_ns, stall) =
            (system.plan.duration_ns.saturating_sub(start_ns), Inject::Stall(Stall::on(nodes(system))));
        Strike::new(Family::Stall, number / 2, "")
            .at(start_ns, length_ns, stall)
            .numbered(number.into())
            .lasting()
    };
    (0..STRIKES).filter(|_| is_open(system) && start_ns < system.plan.duration_ns).map(strike).collect()
}

/// The dense run `number` with stalls from `from_ns` on.
pub(super) fn beside(strike: Strike, system: &System, number: u64, from_ns: u64) -> Strike {
    if !is_open(system) || strike.over_ns <= from_ns {
        return strike;
    }
    let length_ns = strike.over_ns - from_ns;
    strike.at(from_ns, length_ns, Inject::Stall(Stall::on(nodes(system)))).numbered(number)
}
