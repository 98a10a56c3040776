//! Plans a rollout from one version of a system to another, and back, whose steps wait for health and not for the clock.
//!
//! It is a fault of the kind `change` whose stops are the [turns] of an operator.

use super::change::{add_settings, ends, in_order, key};
use crate::scenario::Change;
use sim::description::{Work, Workload};
use sim::fault::{After, Cause, Fault, GracefulStop, Inject, On, turns};
use sim::plan::Plan;
use sim::stack::{ADDRESS, Stack};
use std::collections::{BTreeMap, BTreeSet};

/// The name of the change.
pub const NAME: &str = "rollout";
const SECOND: u64 = 1_000_000_000;
/// The keys that join a node to others. It keeps them through a change.
pub const KEPT: [&str; 4] = ["aliases", "networks", "shared", ADDRESS];

/// One step of an operator.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Step {
    /// This node is replaced by its new version.
    Forward(String),
    /// This node is replaced by its old version.
    Back(String),
    /// This node is stopped for a while, as for maintenance.
    Stop(String),
    /// This target of a fault crashes, and stays down for longer than a usual failover.
    Crash(String),
    /// These nodes lose power at once.
    PowerLoss(Vec<String>),
    /// This node is stopped, and starts again with the same version.
    Restart(String),
}

/// Adds to `settings` that `roles` have a version with the `new` ones.
pub fn declare(
    settings: &mut BTreeMap<String, String>,
    new: &BTreeMap<String, String>,
    roles: &BTreeSet<String>,
    stack: &dyn Stack,
) {
    let keys_of = |role: &String| {
        let all = stack.program_settings().iter().filter(|own| !KEPT.contains(&own.name));
        let keys = all.filter_map(|own| {
            let name = format!("{role}.{}", own.name);
            let value = new.get(&name).map(String::as_str).or(settings.get(&name).map(|_| own.default))?;
            Some((own.name.to_owned(), value.to_owned()))
        });
        (role.clone(), keys.chain([("whole".to_owned(), true.to_string())]).collect())
    };
    let change = Change { roles: roles.iter().map(keys_of).collect(), is_together: false, back_ns: None };
    add_settings(NAME, &change, settings);
}

/// The nodes of `plan` that have a [declared](declare) version, in the order in which they get it.
pub fn nodes(plan: &Plan) -> Vec<String> {
    let is_changed = |role: &str| !key(&plan.settings, &format!("{role}@{NAME}"), "whole").is_empty();
    in_order(&plan.nodes, &plan.settings, is_changed).into_iter().map(|node| node.name.clone()).collect()
}

/// The faults of `steps`, which may happen from `start_ns` until `end_ns`.
pub fn faults(plan: &Plan, steps: &[Step], [start_ns, end_ns]: [u64; 2]) -> Vec<Fault> {
    let role = |name: &str| plan.nodes.iter().find(|node| node.name == name).map_or("", |node| &*node.role);
    let stop = |name: &String| match ends(&plan.settings, role(name)) {
        true => Inject::Restart(On { nodes: vec![name.clone()] }),
        false => Inject::GracefulStop(GracefulStop { nodes: vec![name.clone()], grace_ns: 10 * SECOND }),
    };
    // A container has its own time to stop, also beyond the fault's end.
    // In a pipeline, messages of the old version queue up meanwhile, also if a program ignores SIGTERM for Docker's 10 s.
    let away = if Workload::of(&plan.settings).work == Work::Flows { 15 } else { 2 };
    let replacement =
        |name: &str| if key(&plan.settings, role(name), "container") == "true" { away } else { 10 };
    let mut counts = BTreeMap::new();
    let fault = |(turn, step): (u32, &Step)| {
        let (name, seconds, inject) = match step {
            Step::Forward(node) => (NAME.to_owned(), replacement(node), stop(node)),
            Step::Back(node) => (format!("{NAME}-back"), replacement(node), stop(node)),
            Step::Restart(node) => ("restart".to_owned(), replacement(node), stop(node)),
            Step::Stop(node) => ("maintenance".to_owned(), 15, stop(node)),
            Step::Crash(target) => {
                ("outage".to_owned(), 25, Inject::Crash(On { nodes: vec![target.clone()] }))
            }
            Step::PowerLoss(nodes) => {
                ("power-loss".to_owned(), 2, Inject::PowerLoss(On { nodes: nodes.clone() }))
            }
        };
        let count = *counts.entry(name.clone()).and_modify(|count| *count += 1).or_insert(1);
        let event = Cause::Mark(turns::mark(turn).to_owned());
        let after = Some(After { event, delay_ns: 0, length_ns: seconds * SECOND });
        Fault { name: format!("{name}.{count}"), start_ns, end_ns, after, shared: None, inject }
    };
    (1..).zip(steps).map(fault).collect()
}

/// The first `count` steps of a rollout and its rollback, evenly spread between two times. They wait for nothing, so they also
/// happen among faults that leave no member healthy.
pub(crate) fn timed(plan: &Plan, count: usize, [from_ns, to_ns]: [u64; 2]) -> Vec<Fault> {
    let nodes = nodes(plan);
    let lasts = |name: &&String| {
        plan.nodes.iter().any(|node| node.name == **name && !ends(&plan.settings, &node.role))
    };
    let back = nodes.iter().rev().filter(lasts).cloned().map(Step::Back);
    let steps = Vec::from_iter(nodes.iter().cloned().map(Step::Forward).chain(back).take(count));
    let step_ns = (to_ns - from_ns) / (steps.len() as u64 + 1);
    let at = |(number, fault): (u64, Fault)| {
        let start_ns = from_ns + number * step_ns - step_ns / 2;
        Fault { start_ns, end_ns: start_ns + (step_ns / 2).clamp(1, SECOND), after: None, ..fault }
    };
    (1..).zip(faults(plan, &steps, [from_ns, to_ns])).map(at).collect()
}
