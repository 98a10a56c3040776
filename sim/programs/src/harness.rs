//! Antithesis's harnesses: their assertions, which count in every run, and their test templates.

mod composer;
mod sdk;
mod templates;
mod throttle;

pub(crate) use composer::{client, drained};
pub(crate) use sdk::{await_setup, hear};

use crate::{End, Program, Refusal};
use sim::description::{KIND, Work, Workload};
use sim::fault::{self, EXEMPTIONS};
use sim::stack::{CannotRun, Deployment, Process, Setting, SettingKind};
use std::cell::Cell;
use std::collections::BTreeMap;
use std::time::Duration;

/// The key of a role for the faults that spare it.
pub(crate) const EXEMPT: &str = "exempt";
/// The setting with the roles that stand in for a provider's services.
pub(crate) const MANAGED: &str = "workload.managed";
const TEMPLATE: &str = "workload.template";
const FINISH_WITHIN: &str = "workload.finish-within";

pub(crate) const SETTINGS: &[Setting] = &[
    Setting {
        name: TEMPLATE,
        why: "with `harness`: the test template of all runs; empty: each run draws one",
        default: "",
        kind: SettingKind::Text,
    },
    Setting {
        name: Workload::DRIVE_FOR.0,
        why: "with `harness`: how long drivers are started and faults hit, unless a singleton ends earlier",
        default: Workload::DRIVE_FOR.1,
        kind: SettingKind::Duration,
    },
    Setting {
        name: FINISH_WITHIN,
        why: "with `harness`: how long the running commands may take after the faults, and then the last one",
        default: "120s",
        kind: SettingKind::Duration,
    },
    Setting {
        name: sim::boot::ENTROPY,
        why: "set by sweeps: the seed of the random bytes that programs with `once` get, in place of the run's",
        default: "0",
        kind: SettingKind::Number { least: 0, most: u32::MAX as u64 },
    },
];

thread_local! {
    /// Whether the faults have been told to wait for the harness. Each world has its own thread.
    static HAS_PAUSED: Cell<bool> = const { Cell::new(false) };
}

pub(crate) fn is_used(deployment: &Deployment) -> bool {
    deployment.workload().work == Work::Harness
}

/// Refuses those of the `changed` settings that would be ignored.
pub(crate) fn check_settings(changed: &BTreeMap<String, String>) -> Result<(), String> {
    let own = [TEMPLATE, Workload::DRIVE_FOR.0, FINISH_WITHIN];
    let is_harness = Workload::of(changed).work == Work::Harness;
    if let Some(name) = own.into_iter().find(|name| changed.contains_key(*name) && !is_harness) {
        return Err(format!("`{name}` needs the client `{}`", Workload::HARNESS.name));
    }
    for role in sim::stack::program_roles(changed) {
        let mut words =
            changed.get(&format!("{role}.{EXEMPT}")).into_iter().flat_map(|words| words.split_whitespace());
        if let Some(word) = words.find(|word| !EXEMPTIONS.contains(word)) {
            return Err(format!(
                "`{role}.{EXEMPT}` has `{word}`; separate any of these by spaces: {}",
                EXEMPTIONS.join(" ")
            ));
        }
    }
    Ok(())
}

/// Checks the test templates. `program` returns that of a node.
pub(crate) fn check(
    deployment: &Deployment,
    program: impl Fn(&sim::plan::NodePlan) -> Option<Program>,
) -> Result<(), CannotRun> {
    if !is_used(deployment) {
        return Ok(());
    }
    let programs = Vec::from_iter(deployment.nodes.iter().map(program));
    let commands = templates::find(deployment, &programs, templates::Moment::BeforeStart)?;
    let (names, wanted) = (templates::names(&commands), deployment.setting(TEMPLATE));
    if wanted.is_empty() || names.contains(&wanted) {
        return Ok(());
    }
    let known = if names.is_empty() { "none".to_owned() } else { names.join(", ") };
    Err(CannotRun {
        program: wanted.to_owned(),
        reason: format!("it is no test template; the harness has {known}"),
    })
}

/// The node of `process` starts, and will run `program`.
pub(crate) fn prepare(program: &mut Program, Process { deployment, node, incarnation, .. }: &Process) {
    let exempt = deployment.program(&node.role, EXEMPT).unwrap_or_default();
    // A provider keeps its service up.
    let is_managed = sim::stack::listed_roles(deployment.setting(MANAGED)).any(|role| role == node.role);
    let words =
        Vec::from_iter(exempt.split_whitespace().chain(["kill", "stop"].into_iter().filter(|_| is_managed)));
    EXEMPTIONS.into_iter().filter(|kind| words.contains(kind)).for_each(fault::exempt);
    program.is_in_harness = is_used(deployment);
    if program.is_in_harness && *incarnation > 1 {
        composer::note_restart();
    }
    if program.is_in_harness && !HAS_PAUSED.replace(true) {
        fault::pause(Duration::MAX);
    }
    if let seed @ 1.. = deployment.number(sim::boot::ENTROPY)
        && deployment.runs_once(&node.role)
    {
        linux::inside::reseed(seed);
    }
}

/// The program of the current node has ended in this way.
pub(crate) fn note_end(deployment: &Deployment, role: &str, end: &Result<End, Refusal>) {
    let stays_down = matches!(deployment.program(role, sim::stack::RESTART), Some("never" | "on-failure"));
    // It may have prepared the others, and a fault would start it again.
    if is_used(deployment) && *end == Ok(End::Exited(0)) && stays_down {
        EXEMPTIONS.into_iter().for_each(fault::exempt);
    }
    let is_server = deployment.program(role, KIND) != Some("client") && !deployment.runs_once(role);
    if is_server && end.as_ref().is_ok_and(|end| *end != End::Exited(0)) {
        composer::note_failure();
    }
}
