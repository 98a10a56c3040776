//! Plans a change as stops of its nodes, so that shrinking and searching treat it like other faults.
//!
//! The stops of the change `NAME` are called `NAME.1` and so on, and those of its rollback `NAME-back.1`. A node that one of them has
//! stopped starts with the settings `ROLE@NAME.KEY`, or without them again.

use super::Draw;
use crate::scenario::{Change, FaultSpec, When};
use crate::target::draw_duration;
use sim::description::runs_once;
use sim::fault::{Fault, GracefulStop, Inject, On};
use sim::plan::NodePlan;
use sim::rng::Stream;
use sim::stack::{FILES, IMAGE};
use std::collections::{BTreeMap, BTreeSet};

/// How long a node may take to stop, and is away, if the rollout has time for that.
const AWAY_NS: u64 = 10_000_000_000;

type Settings = BTreeMap<String, String>;

/// Adds those of the change called `name`.
pub(super) fn add_settings(name: &str, change: &Change, settings: &mut Settings) {
    for (role, keys) in &change.roles {
        settings.extend(keys.iter().map(|(key, value)| (format!("{role}@{name}.{key}"), value.clone())));
        let names = settings.entry(format!("{role}.changes")).or_default();
        *names = format!("{names} {}", sim::text::quoted(name)).trim_start().to_owned();
        if [IMAGE, "digest", FILES, "volumes", "texts", "inherits"].iter().any(|key| keys.contains_key(*key))
        {
            // A remembered disk doesn't tell the program's data from the files that it came with.
            settings.insert(format!("{role}.remember"), false.to_string());
        }
    }
}

pub(super) fn key<'a>(settings: &'a Settings, role: &str, key: &str) -> &'a str {
    settings.get(&format!("{role}.{key}")).map_or("", String::as_str)
}

pub(super) fn ends(settings: &Settings, role: &str) -> bool {
    runs_once(|name| key(settings, role, name))
}

/// Those of `all` whose role `is_changed`. A role comes after those that it waits for.
pub(super) fn in_order<'a>(
    all: &'a [NodePlan],
    settings: &Settings,
    is_changed: impl Fn(&str) -> bool,
) -> Vec<&'a NodePlan> {
    let depth = |role: &str| {
        let awaited = |roles: &BTreeSet<&str>| {
            BTreeSet::from_iter(roles.iter().flat_map(|role| key(settings, role, "after").split_whitespace()))
        };
        let levels = std::iter::successors(Some(awaited(&[role].into())), |roles| Some(awaited(roles)));
        levels.take_while(|roles| !roles.is_empty()).take(all.len()).count()
    };
    let mut nodes = Vec::from_iter(all.iter().filter(|node| is_changed(&node.role)));
    nodes.sort_by_cached_key(|node| (depth(&node.role), !ends(settings, &node.role)));
    nodes
}

/// The stops of `fault`, evenly spread.
pub(super) fn draw(fault: &FaultSpec, change: &Change, from: &Draw<'_>) -> Vec<Fault> {
    let When::At(at_ns) = &fault.when else { return Vec::new() };
    let drawn = |what: &str, range| {
        draw_duration(range, &mut Stream::named(from.seed, &format!("faults/{}/{what}", fault.name)))
    };
    let nodes = in_order(from.nodes, from.settings, |role| change.roles.contains_key(role));
    let steps = Vec::from_iter(nodes.chunk_by(|one, other| change.is_together && one.role == other.role));
    let (begun_ns, length_ns) = (drawn("at", at_ns), drawn("for", &fault.length_ns));
    let back =
        change.back_ns.as_ref().map(|back_ns| ("-back", begun_ns + length_ns + drawn("back", back_ns)));
    let step_ns = length_ns / steps.len().max(1) as u64;
    let (away_ns, mut faults) = ((step_ns / 2).clamp(1, AWAY_NS), Vec::new());
    for (suffix, begun_ns) in [("", begun_ns)].into_iter().chain(back) {
        for (number, step) in (0..).zip(&steps) {
            let nodes = step.iter().map(|node| node.name.clone()).collect();
            let inject = match ends(from.settings, &step[0].role) {
                true => Inject::Restart(On { nodes }),
                false => Inject::GracefulStop(GracefulStop { nodes, grace_ns: away_ns }),
            };
            let (name, start_ns) =
                (format!("{}{suffix}.{}", fault.name, number + 1), begun_ns + number * step_ns);
            faults.push(Fault {
                name,
                start_ns,
                end_ns: start_ns + away_ns,
                after: None,
                shared: None,
                inject,
            });
        }
    }
    faults
}
