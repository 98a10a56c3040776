//! The faults and requests of a run, and the plans that differ from its own in one of them.

use crate::describe;
use crate::shrink::{requests, with_duration, with_operations};
use serde::{Deserialize, Serialize};
use sim::history::{Event, Fact, Id};
use sim::plan::Plan;

/// What a request sends is looked for until the next step, but no longer than this.
const REQUEST_NS: u64 = 2_000_000_000;
const PARTS_MOST: usize = 4;
/// The number of last steps that are tried, and the number of last faults that are tried even if more steps follow them.
const STEPS_MOST: usize = 4;
const FAULTS_LEAST: usize = 2;

/// A fault or a request.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub struct Step {
    /// When it begins.
    pub at_ns: u64,
    /// What it is, in words.
    pub what: String,
    /// The nodes that a fault hits; none for a request.
    pub nodes: Vec<String>,
}

/// A step, and where its plan has it.
pub(super) struct Edit {
    pub(super) step: Step,
    place: Place,
}

#[derive(Clone, Copy)]
enum Place {
    Fault(usize),
    Request(Id),
}

/// The last steps of `plan` until `until_ns`, the latest first.
pub(super) fn last(plan: &Plan, events: &[Event], until_ns: u64) -> Vec<Edit> {
    let fault = |event: &Event| {
        let Fact::FaultStart { fault, nodes } = &event.fact else { return None };
        let names = nodes.iter().filter_map(|node| Some(plan.nodes.get(node.0 as usize)?.name.clone()));
        let (index, nodes) = (*fault as usize, names.collect());
        let step =
            Step { at_ns: event.at_ns, what: describe::begun_fault(plan, plan.faults.get(index)?), nodes };
        Some(Edit { step, place: Place::Fault(index) })
    };
    let requests = requests(plan).map(|request| Edit {
        step: Step { at_ns: request.at_ns, what: format!("request {}", request.id), nodes: Vec::new() },
        place: Place::Request(request.id),
    });
    let mut all = Vec::from_iter(events.iter().filter_map(fault).chain(requests));
    all.sort_by_key(|edit| std::cmp::Reverse(edit.step.at_ns));
    let mut next_ns = u64::MAX;
    all.retain(|edit| edit.step.at_ns <= until_ns);
    let (mut steps, mut faults) = (0, 0);
    all.retain(|edit| {
        let is_fault = matches!(edit.place, Place::Fault(_));
        (steps, faults) = (steps + 1, faults + usize::from(is_fault));
        steps <= STEPS_MOST || is_fault && faults <= FAULTS_LEAST
    });
    for Edit { step, .. } in all.iter_mut().filter(|edit| matches!(edit.place, Place::Request(_))) {
        let times = step.at_ns..next_ns.min(until_ns + 1).min(step.at_ns + REQUEST_NS);
        let own = events.iter().filter(|event| times.contains(&event.at_ns));
        let parts = Vec::from_iter(
            own.take_while(|event| event.fact != Fact::Healed {}).filter_map(sent).take(PARTS_MOST),
        );
        if !parts.is_empty() {
            step.what = format!("{} ({})", step.what, parts.join("; "));
        }
        next_ns = step.at_ns;
    }
    all
}

/// A time before which none of the [`last`] steps of `plan` begins, unless some of its faults never do.
pub(super) fn first_ns(plan: &Plan) -> u64 {
    let nth_last = |mut times_ns: Vec<u64>, count: usize| {
        times_ns.sort_unstable();
        times_ns.get(times_ns.len().saturating_sub(count)).copied()
    };
    let faults = Vec::from_iter(plan.faults.iter().map(|fault| fault.start_ns));
    let all = Vec::from_iter(requests(plan).map(|one| one.at_ns).chain(faults.iter().copied()));
    nth_last(faults, FAULTS_LEAST).into_iter().chain(nth_last(all, STEPS_MOST)).min().unwrap_or(0)
}

fn sent(event: &Event) -> Option<String> {
    let Fact::Invoke { replica, request, .. } = &event.fact else { return None };
    Some(format!("{replica}: {request}"))
}

impl Edit {
    /// `plan` without it.
    pub(super) fn without(&self, plan: &Plan) -> Plan {
        match self.place {
            Place::Request(id) => with_operations(
                plan,
                &Vec::from_iter(requests(plan).map(|one| one.id).filter(|one| *one != id)),
            ),
            Place::Fault(index) => {
                let mut plan = plan.clone();
                let fault = &mut plan.faults[index];
                match &mut fault.after {
                    // It still waits, since a run that watches calls has another timing.
                    Some(after) => after.delay_ns = fault.end_ns,
                    None => drop(plan.faults.remove(index)),
                }
                plan
            }
        }
    }

    /// `plan` in which it comes later, if it is a fault.
    pub(super) fn delayed(&self, plan: &Plan, by_ns: u64) -> Option<Plan> {
        let Place::Fault(index) = self.place else { return None };
        let mut later = plan.clone();
        let fault = &mut later.faults[index];
        *fault.after.as_mut().map_or(&mut fault.start_ns, |after| &mut after.delay_ns) += by_ns;
        fault.end_ns += by_ns;
        let end_ns = fault.end_ns;
        if end_ns <= plan.duration_ns {
            return Some(later);
        }
        // The longer run must have no further requests.
        Some(with_duration(
            &with_operations(&later, &Vec::from_iter(requests(plan).map(|one| one.id))),
            end_ns,
        ))
    }
}
