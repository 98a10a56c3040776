//! Faults that can't happen: their trigger has no node, or a run shows that they wait for load on nodes that never compute, or
//! aim at a leader that no program names.

use crate::diagnostics::{Diagnostic, one_of};
use crate::planner;
use crate::runner::{self, Options};
use crate::scenario::{Scenario, When};
use sim::duration_text::readable;
use sim::fault::{Cause, Load, Member, Trigger, WHERE_IT_HAPPENED};
use sim::plan::Plan;
use sim::stack::Stack;
use sim::world::Limits;
use std::collections::BTreeSet;
use std::sync::Arc;

/// The budget of the run. If it isn't enough, nothing is reported.
const POLLS_MAX: u64 = 20_000_000;

/// A problem for each fault of `scenario` that can't happen. Runs seed 0 if a fault waits for load, or needs a program's word
/// on who leads.
pub fn triggers(scenario: &Scenario, stack: &Arc<dyn Stack>) -> Vec<Diagnostic> {
    let waits = scenario.faults.iter().filter_map(|fault| {
        let When::After { event, .. } = &fault.when else { return None };
        match Trigger::from(event).event {
            Cause::Load(load) => Some((fault.name.as_str(), load)),
            _ => None,
        }
    });
    let waits: Vec<(&str, Load)> = waits.collect();
    let is_long = |load: &Load| load.lasts_ns >= scenario.duration_ns;
    let awaited: BTreeSet<&str> =
        waits.iter().filter(|(_, load)| !is_long(load)).map(|(_, load)| load.role.as_str()).collect();
    let busy = if awaited.is_empty() { None } else { busy_roles(scenario, stack, &awaited) };
    let problem = |(name, load): &(&str, Load)| {
        let (title, role) = (format!("the fault `{name}` can't happen"), &load.role);
        if is_long(load) {
            let (lasts, duration) = (readable(load.lasts_ns), readable(scenario.duration_ns));
            let help = format!("it waits for {lasts} of load, and the run lasts {duration}");
            return Some(Diagnostic::of_file(title).help(help));
        }
        let busy = busy.as_ref().filter(|busy| !busy.contains(role))?;
        let help = format!("it waits for load on `{role}`, whose nodes use no core in this stack");
        let roles = format!("roles that compute: {}", one_of(busy.iter().map(String::as_str)));
        Some(Diagnostic::of_file(title).help(help).help(roles))
    };
    waits
        .iter()
        .filter_map(problem)
        .chain(without_node(scenario))
        .chain(without_leader(scenario, stack))
        .collect()
}

/// The error of a run until a fault hits a follower, or the leader of programs without a `leader` command.
fn without_leader(scenario: &Scenario, stack: &Arc<dyn Stack>) -> Option<Diagnostic> {
    let mut plan = planner::plan(scenario, stack.as_ref(), None, 0, &[]).ok()?;
    let is_unnamed = |role: &str| {
        sim::stack::program_roles(&plan.settings).any(|program| program == role)
            && plan.nodes.iter().filter(|node| node.role == role).count() > 1
            && !plan.settings.contains_key(&format!("{role}.leader"))
    };
    let needs_one = |fault: &&sim::fault::Fault| {
        let mut members = fault.inject.targets().into_iter().filter_map(Member::of);
        members.any(|member| member.rank > 0 || member.roles().any(is_unnamed))
    };
    let first = plan.faults.iter().filter(needs_one).min_by_key(|fault| fault.start_ns)?.clone();
    if first.after.is_none() {
        (plan.duration_ns, plan.drain_ns) = (first.end_ns, 0);
    }
    let limits = Limits { polls: Some(POLLS_MAX), ..Limits::default() };
    let report = runner::run(&plan, stack, Options { limits, ..Options::default() }).ok()?;
    let error = report.nothing_served.filter(|_| report.is_error)?;
    Some(Diagnostic::of_file(format!("the fault `{}` can't happen", first.name)).help(error))
}

/// Faults that target the node of an event without a node: the start or end of another fault.
fn without_node(scenario: &Scenario) -> impl Iterator<Item = Diagnostic> {
    scenario.faults.iter().filter_map(|fault| {
        let When::After { event, .. } = &fault.when else { return None };
        let other = event.fault()?;
        fault.harm.is_where_it_happened().then(|| {
            Diagnostic::of_file(format!("the fault `{}` can't happen", fault.name))
                .help(format!("`{WHERE_IT_HAPPENED}` is no node, since it waits for the fault `{other}`"))
                .help("name its nodes, or wait for an event on a node, such as `boot = \"queue\"`".to_owned())
        })
    })
}

/// The roles whose nodes use a core, found by running the scenario and its variants until all `awaited` roles
/// do; none if a run exceeds its budget.
fn busy_roles(
    scenario: &Scenario,
    stack: &Arc<dyn Stack>,
    awaited: &BTreeSet<&str>,
) -> Option<BTreeSet<String>> {
    let variants = scenario.variants.iter().map(|variant| Some(variant.name.as_str()));
    let mut busy = BTreeSet::new();
    for variant in std::iter::once(None).chain(variants) {
        let plan: Plan = planner::plan(scenario, stack.as_ref(), variant, 0, &[]).ok()?;
        let limits = Limits { polls: Some(POLLS_MAX), ..Limits::default() };
        let report = runner::run(&plan, stack, Options { limits, ..Options::default() }).ok()?;
        if report.cut_off.is_some() {
            return None;
        }
        let used = plan.nodes.iter().zip(&report.busy_ns).filter(|(_, busy_ns)| **busy_ns > 0);
        busy.extend(used.map(|(node, _)| node.role.clone()));
        if awaited.iter().all(|role| busy.contains(*role)) {
            break;
        }
    }
    Some(busy)
}
