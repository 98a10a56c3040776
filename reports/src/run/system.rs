//! Says what hogwash took the system for, which parts of that are guesses, and which keys replace them.

use super::analysis::{Analysis, Subject, Topic};
use invariants::messages::{SCALABLE, first_of};
use invariants::outage::is_may_fail_guessed;
use invariants::tolerances::{FAILOVER_NS, FAILOVER_OUTAGE_NS, REPLICA_OUTAGE_NS};
use serde_json::{Value, json};
use sim::description::{Basis, DUTY, Duty, FAILOVER, Failover, KIND, Kind, MAY_FAIL, Replicas, Role, System};
use sim::duration_text::readable;
use sim::plan::Plan;
use sim::stack::CLUSTER;

pub(super) fn analysis(run: &Subject<'_>) -> Analysis {
    of(run.plan)
}

/// Nothing for a service in Rust, whose stack says what its roles are.
pub(crate) fn of(plan: &Plan) -> Analysis {
    let mut found = Analysis::new("system", Topic::Setup, "What hogwash took the system for");
    if !plan.is_programs() {
        return found;
    }
    let system = System::of(plan);
    let mut parts: Vec<(String, String)> = Vec::new();
    let scalable = plan.settings.get(SCALABLE).map_or("", String::as_str);
    // The second copy of a consumer is no part of the declared system.
    for set in system.replicas.iter().filter(|set| first_of(&set.roles[0], scalable) == set.roles[0]) {
        let Some(role) = system.role(&set.roles[0]).filter(|role| !role.is_outside) else { continue };
        let (roles, text) = (set.roles.join(", "), words(&system, set, role, plan));
        match parts.iter_mut().find(|(_, known)| *known == text && set.nodes.len() == 1) {
            Some((names, _)) => names.extend([", ", &roles]),
            None => parts.push((roles, text)),
        }
    }
    let part = |(roles, text): &(String, String)| {
        let each = if roles.contains(',') && text.starts_with("a ") { "each " } else { "" };
        format!("{roles}: {each}{text}")
    };
    found.line("system", Vec::from_iter(parts.iter().map(part)).join("; "));
    found.field("system", json(&system));
    found
}

fn words(system: &System, set: &Replicas, role: &Role, plan: &Plan) -> String {
    if role.kind.value != Kind::Server {
        return format!("a {}{}", role.kind.value.word(), guess(role.kind.is_guessed(), KIND));
    }
    let duty = match set.duty.value {
        Duty::Cache => Some("a cache"),
        Duty::Manager => Some("a manager of failovers"),
        Duty::Coordinator => Some("a store of the managers"),
        _ => None,
    };
    let mut parts = Vec::from_iter(duty.map(|duty| format!("{duty}{}", guess(set.duty.is_guessed(), DUTY))));
    let (count, may_fail) = (set.nodes.len(), set.may_fail.value);
    if count > 1 {
        let are_guessed = set.roles.len() > 1 && set.basis == Basis::Guessed;
        let how = if are_guessed { format!(" (a guess: set `{CLUSTER}`)") } else { String::new() };
        parts.push(format!(
            "{count} replicas{how}, of which {may_fail} may fail{}",
            guess(is_may_fail_guessed(system, set), MAY_FAIL)
        ));
    } else if parts.is_empty() {
        parts.push(if may_fail > 0 { "a server that may fail" } else { "a single server" }.to_owned());
    }
    if may_fail == 0 {
        return parts.join(", ");
    }
    if set.is_needed() {
        let how = match set.failover.value {
            Failover::Election => "with an election",
            Failover::Manager => "with a managed failover",
            _ => "without a failover",
        };
        parts.push(format!("{how}{}", guess(set.failover.is_guessed(), FAILOVER)));
    }
    let limit = match plan.objectives.errors_for_ns {
        Some(_) => return parts.join(", "),
        None if set.fails_over() => readable(FAILOVER_OUTAGE_NS),
        None if set.is_needed() => format!(
            "{}, or {} if it is partial, unless the run shows an election",
            readable(FAILOVER_NS),
            readable(REPLICA_OUTAGE_NS)
        ),
        None => readable(FAILOVER_NS),
    };
    format!("{}, so an outage may last {limit}", parts.join(", "))
}

fn guess(is_guessed: bool, key: &str) -> String {
    if is_guessed { format!(" (a guess: set `{key}`)") } else { String::new() }
}

/// Every answer, with its basis.
pub(crate) fn json(system: &System) -> Value {
    let role = |role: &Role| {
        let product =
            role.product.map(|product| json!({"value": product.value.name(), "basis": product.basis}));
        json!({"name": role.name, "kind": role.kind, "product": product, "gives-up-after-ns": role.gives_up_ns})
    };
    let set = |set: &Replicas| {
        let basis = if is_may_fail_guessed(system, set) { Basis::Guessed } else { set.may_fail.basis };
        json!({"roles": set.roles, "nodes": set.nodes, "basis": set.basis, "duty": set.duty, "failover": set.failover,
            "may-fail": {"value": set.may_fail.value, "basis": basis}})
    };
    json!({"workload": system.workload.name, "roles": Value::from_iter(system.roles.iter().map(role)),
        "replicas": Value::from_iter(system.replicas.iter().map(set))})
}
