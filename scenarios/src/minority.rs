//! Whether clients asked the smaller side of each partition. If not, a run says nothing about what that side would answer.

use invariants::outage::stays_with;
use sim::description::Workload;
use sim::fault::{Inject, Leaders, Member};
use sim::history::{Event, Fact, NodeIndex};
use sim::plan::Plan;
use std::collections::{BTreeMap, BTreeSet};

/// The replicas that a fault has cut off from their peers.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize)]
#[non_exhaustive]
pub struct Minority {
    /// The fault's name.
    pub fault: String,
    /// The nodes.
    pub nodes: Vec<String>,
    /// The requests of the clients that stayed with them.
    pub asked: u64,
    /// Those that succeeded during the fault.
    pub served: u64,
}

/// Reads a history, and finds its minorities.
#[derive(Clone, Debug, Default)]
pub struct Minorities {
    leaders: Leaders,
    faults: BTreeMap<u32, Seen>,
}

#[derive(Clone, Debug, Default)]
struct Seen {
    leaders: Leaders,
    is_over: bool,
    /// By node, its requests and its answers.
    counts: BTreeMap<NodeIndex, [u64; 2]>,
}

impl Minorities {
    /// Reads the next event.
    pub fn observe(&mut self, event: &Event) {
        self.leaders.observe(event);
        let (id, column) = match event.fact {
            Fact::FaultStart { fault, .. } => {
                return drop(
                    self.faults.insert(fault, Seen { leaders: self.leaders.clone(), ..Seen::default() }),
                );
            }
            Fact::FaultEnd { fault } => {
                return self.faults.get_mut(&fault).into_iter().for_each(|seen| seen.is_over = true);
            }
            Fact::Read { id, .. }
            | Fact::Write { id, .. }
            | Fact::Add { id, .. }
            | Fact::CompareAndSet { id, .. }
            | Fact::Publish { id, .. }
            | Fact::Transact { id, .. } => (id, 0),
            Fact::Found { id, .. }
            | Fact::Written { id }
            | Fact::Confirm { id }
            | Fact::Commit { id, .. } => (id, 1),
            _ => return,
        };
        let Some(node) = stays_with(id) else { return };
        for seen in self.faults.values_mut().filter(|seen| !seen.is_over) {
            seen.counts.entry(node).or_default()[column] += 1;
        }
    }

    /// One for each partition among the replicas of a program in `plan`.
    pub fn all(&self, plan: &Plan) -> Vec<Minority> {
        // A harness has its own clients.
        let has_clients = plan.is_programs() && *Workload::of(&plan.settings) != Workload::HARNESS;
        let groups = if has_clients { sim::description::System::of(plan).groups() } else { Vec::new() };
        let name = |node: &NodeIndex| plan.nodes[node.0 as usize].name.clone();
        let minority = |(index, seen): (&u32, &Seen)| {
            let fault = plan.faults.get(*index as usize)?;
            let is_cut = matches!(fault.inject, Inject::Cut(_) | Inject::Flap(_) | Inject::Clog(_));
            let node = |target: &String| match Member::of(target) {
                Some(member) => seen.leaders.node(member, plan.nodes.iter().map(|node| node.role.as_str())),
                None => (0..)
                    .zip(&plan.nodes)
                    .find(|(_, node)| node.name == *target)
                    .map(|(index, _)| NodeIndex(index)),
            };
            let (from, to) = fault.inject.links().filter(|_| is_cut)?;
            let few = groups.iter().find_map(|group| {
                let is_member = |node: &NodeIndex| group.nodes.contains(&name(node));
                let mut sides = [from, to]
                    .map(|side| BTreeSet::from_iter(side.iter().filter_map(node).filter(is_member)));
                sides.sort_by_key(BTreeSet::len);
                let [few, others] = sides;
                (!few.is_empty() && few.union(&others).count() > 1).then_some(few)
            })?;
            let sum = |column: usize| {
                few.iter().filter_map(|node| seen.counts.get(node)).map(|counts| counts[column]).sum()
            };
            Some(Minority {
                fault: fault.name.clone(),
                nodes: few.iter().map(name).collect(),
                asked: sum(0),
                served: sum(1),
            })
        };
        self.faults.iter().filter_map(minority).collect()
    }
}
