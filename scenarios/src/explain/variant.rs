//! What differs between two plans of a scenario, in words.

use sim::duration_text::readable;
use sim::plan::{NodePlan, Plan};
use sim::stack::Stack;
use std::collections::BTreeSet;

/// The settings and nodes of `plan` that differ from those of `base`.
pub(super) fn changes(plan: &Plan, base: &Plan, stack: &dyn Stack) -> Vec<String> {
    let names: BTreeSet<&String> = plan.settings.keys().chain(base.settings.keys()).collect();
    let value = |of: &Plan, name: &String| {
        let default = || stack.setting(name).map_or(String::new(), |setting| setting.default.to_owned());
        of.settings.get(name).cloned().unwrap_or_else(default)
    };
    let changed = names.into_iter().filter_map(|name| {
        let (new, old) = (value(plan, name), value(base, name));
        (new != old).then(|| setting(name, &new, &old))
    });
    let mut changes: Vec<String> = changed.collect();
    let roles: BTreeSet<&str> = plan.nodes.iter().chain(&base.nodes).map(|node| node.role.as_str()).collect();
    roles.into_iter().for_each(|role| changes.extend(of_role(role, plan, base)));
    changes
}

/// `plan`, with the settings and nodes of `base` where `shrunk` has dropped its own.
pub(super) fn left(plan: &Plan, base: &Plan, shrunk: &Plan) -> Plan {
    let is_kept = |name: &String| plan.settings.get(name) == shrunk.settings.get(name);
    let has_role = |node: &&NodePlan| shrunk.nodes.iter().any(|kept| kept.role == node.role);
    let kept = plan.settings.iter().filter(|(name, _)| is_kept(name));
    let settings = kept.chain(base.settings.iter().filter(|(name, _)| !is_kept(name)));
    let nodes = plan.nodes.iter().filter(has_role).chain(base.nodes.iter().filter(|node| !has_role(node)));
    Plan {
        settings: settings.map(|(name, value)| (name.clone(), value.clone())).collect(),
        nodes: nodes.cloned().collect(),
        ..plan.clone()
    }
}

fn setting(name: &str, new: &str, old: &str) -> String {
    // Of an environment, only what differs.
    let other = |text: &str, than: &str| {
        let than: BTreeSet<&str> = than.split_whitespace().collect();
        let words: Vec<&str> = text.split_whitespace().filter(|word| !than.contains(word)).collect();
        words.join(" ")
    };
    let is_environment = name.ends_with(".env");
    let (new, old) =
        if is_environment { (other(new, old), other(old, new)) } else { (new.to_owned(), old.to_owned()) };
    let [new, old] = [new, old].map(|text| if text.is_empty() { "none".to_owned() } else { text });
    format!("{name} is {new}, not {old}")
}

fn of_role(role: &str, plan: &Plan, base: &Plan) -> Vec<String> {
    let of = |plan: &'_ Plan| {
        plan.nodes.iter().filter(|node| node.role == role).cloned().collect::<Vec<NodePlan>>()
    };
    let (new, old) = (of(plan), of(base));
    let mut changes = Vec::new();
    if new.len() != old.len() {
        let nodes = if new.len() == 1 { "node" } else { "nodes" };
        changes.push(format!("{} {role} {nodes}, not {}", new.len(), old.len()));
    }
    if new.is_empty() || old.is_empty() {
        return changes;
    }
    let kinds: BTreeSet<&String> = new.iter().chain(&old).flat_map(|node| node.domains.keys()).collect();
    for kind in kinds {
        let values = |nodes: &[NodePlan]| {
            nodes.iter().filter_map(|node| node.domains.get(kind).cloned()).collect::<BTreeSet<String>>()
        };
        let (now, before) = (values(&new), values(&old));
        // Nodes that share nothing still don't if their number changes.
        if now == before || now.len() == new.len() && before.len() == old.len() && new.len() != old.len() {
            continue;
        }
        let (is_spread, was_spread) = (now.len() > 1, before.len() > 1);
        let [now, before] = [now, before].map(|values| match values.len() {
            0 => "none".to_owned(),
            _ => values.into_iter().collect::<Vec<_>>().join(", "),
        });
        let all = if new.len() > 1 { "all " } else { "" };
        changes.push(match (is_spread, was_spread) {
            (true, _) => format!("{role} nodes are spread over {kind}={now}, not {before}"),
            (false, true) => {
                format!("{all}{role} nodes share {kind}={now}, instead of being spread over {before}")
            }
            (false, false) => format!("{all}{role} nodes share {kind}={now}, not {before}"),
        });
    }
    let first = |what: &str, value: &dyn Fn(&NodePlan) -> String| {
        let (now, before) = (value(&new[0]), value(&old[0]));
        (now != before).then(|| format!("{role} nodes have {what} {now}, not {before}"))
    };
    changes.extend(first("cores:", &|node| node.cores.to_string()));
    changes.extend(first("memory:", &|node| format!("{} MB", node.memory_bytes >> 20)));
    changes.extend(first("a clock that is off by", &|node| {
        let sign = if node.clock_offset_ns < 0 { "-" } else { "" };
        format!("{sign}{}", readable(node.clock_offset_ns.unsigned_abs()))
    }));
    changes
}

/// Changes of the load, if any. For chosen requests to programs, they only say when each comes.
pub(super) fn load(plan: &Plan) -> Option<String> {
    if plan.is_programs() && plan.workload.only.is_some() {
        return None;
    }
    let rate = |rate_per_s: f64| format!("{}/s", (rate_per_s * 10.0).round() / 10.0);
    let steps: Vec<String> = plan
        .workload
        .steps
        .iter()
        .map(|step| format!("{} at {}", rate(step.rate_per_s), readable(step.at_ns)))
        .collect();
    let from = rate(plan.workload.rate_per_s);
    (!steps.is_empty()).then(|| format!("the load changes from {from} to {}", steps.join(", then ")))
}

pub(super) fn with_even_load(plan: &Plan) -> Plan {
    let mut plan = plan.clone();
    plan.workload.steps.clear();
    plan
}
