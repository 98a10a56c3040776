//! Completes the plan of a pipeline: the faults and troubles of its seed, its second consumers, and the [boot](sim::boot) that its seeds share.

use crate::scope::{FaultClass, Scope};
use crate::stratified;
use invariants::messages::{POISON, REFUSE_WRITES, SCALABLE, SECOND_CONSUMER, TAKE_TURNS, second_of};
use sim::boot::{BOOT, LATE, SEED, SHARED_SEED};
use sim::description::{Work, Workload};
use sim::fault::{Cause, Fault, Trigger, message};
use sim::plan::{NodePlan, Plan};
use sim::stack::listed_roles;

/// This many neighbouring seeds have the same boot.
const SEEDS_PER_BOOT: u64 = 1024;
/// This many neighbouring seeds have each fault once, if they take turns.
const ROUND: usize = 3;

pub(super) fn complete(plan: &mut Plan, scope: &Scope) {
    if Workload::of(&plan.settings).work != Work::Flows {
        return;
    }
    let scalable = plan.settings.get(SCALABLE).cloned().unwrap_or_default();
    listed_roles(&scalable).for_each(|role| add_second(plan, role));
    if scope.names(FaultClass::Poison) {
        plan.settings.insert(POISON.to_owned(), true.to_string());
        plan.usual.insert(POISON.to_owned(), false.to_string());
    }
    // A narrow scope leaves so few faults that each seed has them all.
    if plan.settings.get(TAKE_TURNS).is_some_and(|flag| flag == "true") && !scope.is_narrow() {
        take_turn(plan, !scalable.is_empty());
    }
    // The run would wait for a fault that follows one which this seed doesn't have.
    let names = Vec::from_iter(plan.faults.iter().map(|fault| fault.name.clone()));
    plan.faults.retain(|fault| match trigger(fault) {
        Some(Cause::FaultStart(first) | Cause::FaultEnd(first)) => {
            names.iter().any(|name| name.starts_with(&first))
        }
        _ => true,
    });
    if plan.faults.iter().all(waits_for_flows) {
        let settings = [
            (BOOT, sim::duration_text::format(plan.duration_ns)),
            (LATE, [POISON, REFUSE_WRITES, SECOND_CONSUMER, SEED].join(" ")),
            (SHARED_SEED, (plan.seed / SEEDS_PER_BOOT % (1 << 32)).to_string()),
        ];
        for (name, value) in settings {
            plan.settings.entry(name.to_owned()).or_insert(value);
        }
    }
}

/// Leaves `plan` the faults and troubles whose turn it is. A fault that follows another stays with that.
fn take_turn(plan: &mut Plan, is_scalable: bool) {
    let seed = plan.seed;
    plan.faults.retain(|fault| {
        let follows = matches!(trigger(fault), Some(Cause::FaultStart(_) | Cause::FaultEnd(_)));
        follows || stratified::turn(seed, &format!("faults/{}/turn", fault.name), ROUND) == 0
    });
    // A seed costs a minute with a large broker, and these show much, so they come first.
    let troubles: &[_] = match seed % ROUND as u64 {
        0 => &[(REFUSE_WRITES, "true"), (POISON, "true")],
        1 if is_scalable => &[(SECOND_CONSUMER, "true")],
        _ => &[],
    };
    for (name, value) in troubles {
        if !plan.settings.contains_key(*name) {
            plan.settings.insert((*name).to_owned(), (*value).to_owned());
            // Shrinking takes it back.
            plan.usual.insert((*name).to_owned(), false.to_string());
        }
    }
}

/// Adds a copy of `role` that no name leads to. It stays down until the workload starts it.
fn add_second(plan: &mut Plan, role: &str) {
    let Some(last) = plan.nodes.iter().rposition(|node| node.role == role) else { return };
    let second = second_of(role);
    let keys = plan.settings.iter().filter_map(|(name, value)| {
        let key = name.strip_prefix(role)?.strip_prefix('.')?;
        (!["aliases", "hostname"].contains(&key)).then(|| (format!("{second}.{key}"), value.clone()))
    });
    plan.settings.extend(Vec::from_iter(keys));
    let node = NodePlan { name: format!("{second}-1"), role: second, ..plan.nodes[last].clone() };
    plan.nodes.insert(last + 1, node);
}

/// Whether `fault` can't begin before the flows are learned, unless another does.
fn waits_for_flows(fault: &Fault) -> bool {
    match trigger(fault) {
        Some(Cause::Mark(mark)) => message::is_step(&mark),
        cause => matches!(cause, Some(Cause::FaultStart(_) | Cause::FaultEnd(_))),
    }
}

fn trigger(fault: &Fault) -> Option<Cause> {
    Some(Trigger::from(&fault.after.as_ref()?.event).event)
}
