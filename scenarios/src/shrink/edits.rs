//! The edits of a plan that reductions try.

use crate::kinds::{FieldKind, Hits};
use crate::planner::{inject_of, names_of, take_apart};
use sim::duration_text;
use sim::fault::{Fault, Inject, Member, WHERE_IT_HAPPENED};
use sim::history::Id;
use sim::plan::{NodePlan, Plan};
use sim::stack::Operation;
use std::collections::BTreeSet;

pub(super) const MILLISECOND: u64 = 1_000_000;

/// The requests of the plan's clients, sorted by client.
pub(crate) fn requests(plan: &Plan) -> impl Iterator<Item = Operation> {
    let of =
        |client| sim::workload::operations(&plan.workload, plan.workload_seed(), client, plan.duration_ns);
    (0..plan.workload.clients).flat_map(of)
}

/// Their ids.
pub(super) fn operations(plan: &Plan) -> Vec<Id> {
    requests(plan).map(|operation| operation.id).collect()
}

pub(super) fn last_operation_ns(plan: &Plan) -> u64 {
    requests(plan).map(|operation| operation.at_ns).max().unwrap_or(0)
}

/// `plan` with only these requests.
pub(crate) fn with_operations(plan: &Plan, kept: &[Id]) -> Plan {
    let mut plan = plan.clone();
    plan.workload.only = Some(ranges(kept));
    plan
}

/// `CLIENT.FIRST-LAST` for each range of consecutive requests.
fn ranges(ids: &[Id]) -> Vec<String> {
    let mut ranges: Vec<(u32, u32, u32)> = Vec::new();
    for id in ids.iter().collect::<BTreeSet<_>>() {
        match ranges.last_mut() {
            Some((client, _, last)) if *client == id.client() && *last + 1 == id.operation() => *last += 1,
            _ => ranges.push((id.client(), id.operation(), id.operation())),
        }
    }
    let text = |(client, first, last): (u32, u32, u32)| match first == last {
        true => format!("{client}.{first}"),
        false => format!("{client}.{first}-{last}"),
    };
    ranges.into_iter().map(text).collect()
}

/// The plan with only the nodes `kept`; `None` if a fault would have no target or clients no node.
pub(super) fn with_nodes(plan: &Plan, kept: &[NodePlan]) -> Option<Plan> {
    let names: BTreeSet<&str> = kept.iter().map(|node| node.name.as_str()).collect();
    if kept.is_empty() || (plan.workload.clients > 0 && !kept.iter().any(NodePlan::is_client)) {
        return None;
    }
    let stays = |name: &String| match Member::of(name) {
        Some(member) => kept.iter().filter(|node| member.has(&node.role)).count() > member.rank,
        None if name == WHERE_IT_HAPPENED => true,
        None => names.contains(name.as_str()),
    };
    let faults = plan.faults.iter().map(|fault| {
        let (kind, mut fields) = take_apart(&fault.inject);
        for side in ["nodes", "from", "to"] {
            if fields.contains_key(side) {
                let names: Vec<String> = names_of(&fields, side).into_iter().filter(stays).collect();
                if names.is_empty() {
                    return None;
                }
                fields.insert(side.to_owned(), names.into());
            }
        }
        Some(Fault { inject: inject_of(kind.word, fields), ..fault.clone() })
    });
    Some(Plan { faults: faults.collect::<Option<_>>()?, nodes: kept.to_vec(), ..plan.clone() })
}

pub(super) fn with_times(plan: &Plan, index: usize, start_ns: u64, end_ns: u64) -> Plan {
    let mut plan = plan.clone();
    (plan.faults[index].start_ns, plan.faults[index].end_ns) = (start_ns, end_ns);
    plan
}

pub(super) fn with_length(plan: &Plan, index: usize, length_ns: u64) -> Plan {
    let mut plan = plan.clone();
    let fault = &mut plan.faults[index];
    match &mut fault.after {
        None => fault.end_ns = fault.start_ns + length_ns,
        Some(after) => after.length_ns = length_ns,
    }
    plan
}

/// `plan`, whose load and faults end at `end_ns`.
pub(super) fn until(plan: &Plan, end_ns: u64) -> Plan {
    let mut plan = plan.clone();
    plan.faults.retain(|fault| fault.start_ns < end_ns);
    plan.faults.iter_mut().for_each(|fault| fault.end_ns = fault.end_ns.min(end_ns));
    with_duration(&plan, end_ns)
}

/// The plan with another duration, also for faults that wait for a trigger.
pub(crate) fn with_duration(plan: &Plan, duration_ns: u64) -> Plan {
    let mut plan = Plan { duration_ns, ..plan.clone() };
    plan.workload.steps.retain(|step| step.at_ns < duration_ns);
    for fault in plan.faults.iter_mut().filter(|fault| fault.after.is_some()) {
        fault.end_ns = fault.end_ns.min(duration_ns);
        fault.start_ns = fault.start_ns.min(fault.end_ns.saturating_sub(1));
    }
    plan
}

pub(super) fn with_field(plan: &Plan, index: usize, name: &str, value: toml::Value) -> Plan {
    let mut plan = plan.clone();
    let (kind, mut fields) = take_apart(&plan.faults[index].inject);
    fields.insert(name.to_owned(), value);
    plan.faults[index].inject = inject_of(kind.word, fields);
    plan
}

/// For each target, the fault with only that target. For links, one of their source nodes.
pub(crate) fn one_target_each(inject: &Inject) -> Vec<Inject> {
    let (kind, fields) = take_apart(inject);
    let side = if kind.hits == Hits::Nodes { "nodes" } else { "from" };
    let alone = |name: String| {
        let mut fields = fields.clone();
        fields.insert(side.to_owned(), vec![name].into());
        inject_of(kind.word, fields)
    };
    names_of(&fields, side).into_iter().map(alone).collect()
}

/// Weaker values of a fault's field, weakest first, down to the smallest with an effect.
pub(super) fn weaker(value: &toml::Value, kind: FieldKind) -> Vec<toml::Value> {
    match (kind, value) {
        (FieldKind::Flag, toml::Value::Boolean(true)) => vec![false.into()],
        (FieldKind::Duration, toml::Value::String(text)) => {
            let length_ns = duration_text::parse(text).unwrap_or(0);
            let shorter =
                [0, length_ns / 8, length_ns / 2].map(|shorter| shorter / MILLISECOND * MILLISECOND);
            let shorter = shorter.into_iter().filter(|shorter| *shorter < length_ns);
            shorter.map(|shorter| duration_text::format(shorter).into()).collect()
        }
        (FieldKind::SignedDuration, toml::Value::String(text)) => {
            let by_ns = duration_text::signed::parse(text).unwrap_or(0);
            let sign = if by_ns < 0 { "-" } else { "" };
            let smaller = [8, 2].map(|parts| by_ns.unsigned_abs() / parts / MILLISECOND * MILLISECOND);
            let smaller = smaller.into_iter().filter(|smaller| *smaller > 0);
            smaller.map(|smaller| format!("{sign}{}", duration_text::format(smaller)).into()).collect()
        }
        (FieldKind::Number(least, most), toml::Value::Float(number)) => {
            let floor = if most <= 1.0 { 0.01 } else { least.max(1.0) };
            let half = (number / 2.0 * 1e4).round() / 1e4;
            let felt = half.abs() >= floor && half.abs() < number.abs() && half >= least;
            felt.then_some(half.into()).into_iter().collect()
        }
        _ => Vec::new(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn requests_are_written_as_ranges() {
        let ids = [(3, 1), (3, 2), (3, 3), (3, 7), (1, 0)].map(|(client, number)| Id::new(client, number));
        assert_eq!(ranges(&ids), ["1.0", "3.1-3", "3.7"]);
        assert!(ranges(&[]).is_empty());
    }
}
