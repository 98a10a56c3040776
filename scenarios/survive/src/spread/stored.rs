//! Measures the faults `deadly` of any run, from its history.

use super::carriers;
use super::course::{Course, ReplicaSet};
use crate::roles::{self, Link};
use catalogue::spread::Trial;
use invariants::outage::Window;
use sim::description::map::Map;
use sim::fault::Inject;
use sim::history::{Event, Fact};
use sim::plan::Plan;
use std::collections::BTreeSet;

/// What each deadly fault of `plan` has done while it lasted. Lost writes are left to the laws.
pub fn of_run(plan: &Plan, events: &[Event]) -> Vec<Trial> {
    let (mut course, serving) = (Course::new(plan), roles::serving(plan, &BTreeSet::new()));
    events.iter().for_each(|event| course.note(event));
    let map = Map::of(&plan.settings).unwrap_or_default();
    let links = map.links.iter().map(|link| Link::new(&link.from, &link.to)).collect();
    let trial = |(index, start): (usize, &Event)| {
        let Fact::FaultStart { fault, nodes } = &start.fact else { return None };
        let inject = &plan.faults.get(*fault as usize)?.inject;
        matches!(inject, Inject::Deadly(deadly) if deadly.kills).then_some(())?;
        let end = events[index..]
            .iter()
            .find(|event| event.fact == Fact::FaultEnd { fault: *fault })
            .or(events.last())?;
        let window = Window { from_ns: start.at_ns, healed_ns: end.at_ns, to_ns: end.at_ns };
        let hit = Vec::from_iter(nodes.iter().map(|node| &plan.nodes[node.0 as usize].role));
        let set = ReplicaSet::of(serving.iter().filter(|role| hit.contains(&&role.name)));
        let mut trial =
            Trial { event: inject.describe(), seed: plan.seed, ..course.trial(&set, window, false) };
        let mut seen = course.sightings.clone();
        seen.retain(|one| (window.from_ns..window.to_ns).contains(&one.at_ns));
        carriers::name(&mut trial, &seen, &serving, &links, "");
        Some(trial)
    };
    events.iter().enumerate().filter_map(trial).collect()
}
