//! Gives a plan what the fault `stall` needs from the start of its nodes. So a run is the same with and without the fault, until
//! that begins.
//!
//! In a suite, stalls begin anew with each test. On half of the seeds with stalls, one stall of a test may last for
//! `longest-pause`, and a program that has only one thread gets pauses instead.

use crate::error::ScenarioError;
use sim::fault::stalls::{KEY, MODES};
use sim::fault::{Fault, Inject, Member, Stall, WHERE_IT_HAPPENED};
use sim::plan::Plan;
use sim::stack::program_roles;
use sim::suite::{LONGEST_PAUSE, PAUSE_DEFAULT, Runner, SeedKind};
use std::collections::{BTreeMap, BTreeSet};

const OFF: &str = MODES[0];
const READY: &str = MODES[1];
const ON: &str = MODES[2];
/// The name of the fault of the roles with `stalls = "on"`.
const FAULT: &str = "stalls";
/// With one core, Go and other runtimes would run nothing else while a thread is held.
const CORES: u32 = 4;
/// From this remainder of a seed by 12 on, one stall of each test may be as long as a pause, and a lone thread gets pauses.
const FIRST_LONG: u64 = 7;

fn key(role: &str) -> String {
    format!("{role}.{KEY}")
}

/// Whether `name` is the setting of a role that says how it stalls.
pub(super) fn is_key(name: &str) -> bool {
    name.rsplit_once('.').is_some_and(|(_, key)| key == KEY)
}

/// Applies the override `stalls` to each program of `base` that isn't exempt.
pub(super) fn set_all(
    value: &str,
    base: &BTreeMap<String, String>,
    settings: &mut BTreeMap<String, String>,
) -> Result<(), ScenarioError> {
    let wrong = |reason: &str| {
        Err(ScenarioError::Set { argument: format!("{KEY}={value}"), reason: reason.to_owned() })
    };
    if !MODES.contains(&value) {
        return wrong("it must be `on`, `ready` or `off`");
    } else if program_roles(base).next().is_none() {
        return wrong(
            "only the threads of programs can stall, and no role of this scenario has `run` or `image`",
        );
    }
    let keys = program_roles(base).map(key).filter(|key| base.get(key).is_none_or(|mode| mode != OFF));
    settings.extend(keys.map(|key| (key, value.to_owned())));
    Ok(())
}

/// Gives each suite whose role doesn't say how it stalls what the [kind](SeedKind) of the seed has.
fn vary_suites(plan: &mut Plan) {
    let is_open =
        |role: &&str| Runner::of(&plan.settings, role).is_some() && !plan.settings.contains_key(&key(role));
    for role in Vec::from_iter(program_roles(&plan.settings).filter(is_open).map(str::to_owned)) {
        let kind = SeedKind::of(plan.seed);
        let longest =
            plan.settings.get(&format!("{role}.{LONGEST_PAUSE}")).map_or(PAUSE_DEFAULT, String::as_str);
        let longest_ns = sim::duration_text::parse(longest).unwrap_or(0);
        let nodes = plan.nodes.iter().filter(|node| node.role == role).map(|node| node.name.clone());
        let mut stall = Stall::on(nodes.collect());
        let has_long = plan.seed % 12 >= FIRST_LONG && longest_ns > stall.longest_ns;
        let (mode, name) = match kind {
            SeedKind::Stalls if has_long => (READY, Some("stalls")),
            SeedKind::Stalls => (ON, None),
            SeedKind::Pauses if longest_ns > 0 => (OFF, Some("pauses")),
            _ => (OFF, None),
        };
        plan.settings.insert(key(&role), mode.to_owned());
        (stall.together, stall.longest_ns) = (kind == SeedKind::Pauses, longest_ns);
        plan.faults.extend(name.map(|name| Fault {
            name: format!("{name}-of-{role}"),
            start_ns: 0,
            end_ns: plan.duration_ns,
            after: None,
            shared: None,
            inject: Inject::Stall(stall),
        }));
    }
}

/// Adds the fault of the roles with `stalls = "on"`, and [prepares](prepare) all nodes that may stall.
pub(super) fn complete(plan: &mut Plan) {
    vary_suites(plan);
    let on =
        plan.nodes.iter().filter(|node| plan.settings.get(&key(&node.role)).is_some_and(|mode| mode == ON));
    let nodes = Vec::from_iter(on.map(|node| node.name.clone()));
    let is_generated =
        |fault: &Fault| fault.name.trim_end_matches('-') == FAULT && matches!(fault.inject, Inject::Stall(_));
    let is_off = |role: &str| plan.settings.get(&key(role)).is_some_and(|mode| mode == OFF);
    if program_roles(&plan.settings).all(is_off) {
        plan.faults.retain(|fault| !is_generated(fault));
    }
    if !nodes.is_empty() && !plan.faults.iter().any(is_generated) {
        // The scenario may have another fault of this name.
        let suffix = if plan.faults.iter().any(|fault| fault.name == FAULT) { "-" } else { "" };
        let (name, inject) = (format!("{FAULT}{suffix}"), Inject::Stall(Stall::on(nodes)));
        plan.faults.push(Fault {
            name,
            start_ns: 0,
            end_ns: plan.duration_ns,
            after: None,
            shared: None,
            inject,
        });
    }
    prepare(plan);
}

/// Gives probes and cores to the programs that a stall of `plan` may hit.
pub(crate) fn prepare(plan: &mut Plan) {
    let stalls =
        plan.faults.iter().filter(|fault| matches!(&fault.inject, Inject::Stall(stall) if !stall.together));
    let targets = BTreeSet::from_iter(stalls.flat_map(|fault| fault.inject.targets()));
    let programs = BTreeSet::from_iter(program_roles(&plan.settings).map(str::to_owned));
    for node in plan.nodes.iter_mut().filter(|node| programs.contains(&node.role)) {
        let is_meant = |target: &&str| {
            [&node.name, WHERE_IT_HAPPENED].contains(target)
                || Member::of(target).is_some_and(|member| member.role == node.role)
        };
        if targets.iter().any(is_meant) {
            plan.settings.entry(key(&node.role)).or_insert_with(|| READY.to_owned());
        }
    }
    let is_ready = |role: &str| plan.settings.get(&key(role)).is_some_and(|mode| mode != OFF);
    plan.nodes
        .iter_mut()
        .filter(|node| node.cores == 1 && is_ready(&node.role))
        .for_each(|node| node.cores = CORES);
    // Without the setting, it would be another run for no reason.
    plan.usual.retain(|name, _| !is_key(name));
}
