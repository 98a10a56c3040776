//! Gives the plan of a cluster a [boot](sim::boot), from which its runs branch.

use crate::{aims, draws};
use sim::boot::{BOOT, ENTROPY, LATE, SEED};
use sim::description::{Kind, Role, System, Work};
use sim::plan::Plan;
use sim::stack::{DRAW, RUN, Stack, program_roles};

/// The role of Kubernetes' own nodes. Its controllers keep the settings with which they have started.
const CONTROL_PLANE: &str = "control-plane";

/// `plan` with a boot; `None` unless it has replicas of programs, and hogwash can tell when these are ready.
pub(crate) fn with(plan: &Plan, stack: &dyn Stack) -> Option<Plan> {
    if plan.boot().is_some() {
        return Some(plan.clone());
    }
    let system = System::of(plan);
    let limit_ns = plan.faults.iter().map(|fault| fault.start_ns).fold(plan.duration_ns, u64::min);
    let shows_readiness =
        program_roles(&plan.settings).any(|role| !["", "0"].contains(&key(plan, role, "ready")));
    // The users of an application have a branch point of their own.
    let is_fit = plan.is_programs()
        && system.workload.work != Work::Recording
        && !aims::are_set(plan)
        && plan.nodes.iter().all(|node| node.role != CONTROL_PLANE);
    // A harness says itself when it is ready.
    let has_start = system.workload.work == Work::Harness || shows_readiness && !system.groups().is_empty();
    if limit_ns == 0 || !is_fit || !has_start {
        return None;
    }
    let mut booted = plan.clone();
    booted.settings.insert(BOOT.to_owned(), sim::duration_text::format(limit_ns));
    booted.settings.insert(LATE.to_owned(), late(plan, &system, stack).join(" "));
    Some(booted)
}

/// `plan` without a boot, so that its faults can hit the first start.
pub(crate) fn without(mut plan: Plan) -> Plan {
    plan.settings.retain(|name, _| ![BOOT, LATE].contains(&name.as_str()));
    plan
}

/// `plan` with another `seed`. If it has a boot, that stays as it is, and only the workload gets the seed.
pub(crate) fn reseeded(mut plan: Plan, seed: u64) -> Plan {
    if plan.boot().is_none() {
        plan.seed = seed;
    }
    if plan.boot().is_some() || plan.settings.contains_key(SEED) {
        plan.settings.insert(SEED.to_owned(), (seed % (1 << 32)).to_string());
    }
    plan
}

/// Whether runs with different values of the setting `name` can share the boot of `plan`.
pub(crate) fn is_late(plan: &Plan, name: &str) -> bool {
    plan.settings.get(LATE).is_some_and(|late| late.split(' ').any(|late| late == name))
}

fn key<'a>(plan: &'a Plan, role: &str, key: &str) -> &'a str {
    plan.settings.get(&format!("{role}.{key}")).map_or("", |value| value.trim())
}

/// The settings and roles that can wait for the end of a boot: all that only clients use.
fn late(plan: &Plan, system: &System, stack: &dyn Stack) -> Vec<String> {
    let is_client = |role: &&Role| role.kind.value == Kind::Client && role.ends && !role.is_awaited;
    let clients = Vec::from_iter(system.roles.iter().filter(is_client).map(|role| role.name.as_str()));
    // A disk is prepared before the run, with all of a role's keys but its command. A setup may do with the boot's seed.
    let waits = |role: &str, name: &str, draw: &str| {
        let is_prepared = system.role(role).is_none_or(|role| role.is_prepared);
        let is_for_program =
            name == RUN || name == "env" && (draw == "draw:seed" || key(plan, role, "setup").is_empty());
        clients.contains(&role) && (!is_prepared || is_for_program)
    };
    let is_for_clients = |draw: &str| {
        let mut users = plan.settings.iter().filter(|(_, text)| text.contains(&format!("{{{draw}}}")));
        users.all(|(name, _)| name.rsplit_once('.').is_some_and(|(role, name)| waits(role, name, draw)))
    };
    let choices = draws::choices(plan, stack);
    let settings = choices.iter().map(draws::name);
    let settings = settings
        .filter(|name| name.starts_with("workload.") || name.starts_with(DRAW) && is_for_clients(name));
    let seed = is_for_clients("draw:seed").then_some(SEED);
    let entropy = (!clients.is_empty()).then_some(ENTROPY);
    settings.chain(seed).chain(entropy).chain(clients.iter().copied()).map(str::to_owned).collect()
}
