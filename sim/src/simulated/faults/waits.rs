//! Faults that must wait: for a leader to aim at, or for a silent program, whose hang a restart would hide.
//!
//! Such a fault begins late and ends on time, or doesn't happen.

use super::Injectable;
use crate::history::NodeIndex;
use crate::simulated::kernel::{self, Kernel};
use crate::stack::listed_roles;
use std::collections::BTreeMap;
use std::ops::Range;
use std::task::{Poll, Waker};

/// The time until a fault that waits is tried again.
pub(super) const RETRY_NS: u64 = 50_000_000;

/// What decides whether a fault can begin.
#[derive(Default)]
pub(crate) struct Waits {
    /// By fault, the roles whose leader must be known.
    pub(crate) leaders: Vec<Vec<String>>,
    /// The nodes whose program is silent, each with the number of that process.
    silent: BTreeMap<NodeIndex, u32>,
    /// By active fault, the nodes that it aims at.
    pub(super) aims: BTreeMap<u32, Vec<NodeIndex>>,
    pub(super) pause: super::pause::Pause,
    /// The index and the times of each fault that has begun, and the tasks that wait for the next.
    begun: Vec<(u32, Range<u64>)>,
    wakers: Vec<Waker>,
}

impl Waits {
    pub(super) fn note_beginning(&mut self, index: u32, times_ns: Range<u64>) {
        self.begun.push((index, times_ns));
        self.wakers.drain(..).for_each(Waker::wake);
    }
}

/// The faults that have begun so far, in that order: the index of each in the plan, and its true times.
///
/// Code in a run asks this, and not the plan, so that no later fault changes what happens before it.
pub fn begun() -> Vec<(u32, Range<u64>)> {
    kernel::with(|kernel| kernel.armed.waits.begun.clone())
}

/// Waits until more than `count` faults have [begun].
pub async fn more_than(count: usize) {
    std::future::poll_fn(|context| {
        kernel::with(|kernel| {
            let Waits { begun, wakers, .. } = &mut kernel.armed.waits;
            if begun.len() > count {
                return Poll::Ready(());
            }
            if !wakers.iter().any(|waker| waker.will_wake(context.waker())) {
                wakers.push(context.waker().clone());
            }
            Poll::Pending
        })
    })
    .await;
}

/// What the fault with this `index` must wait for, if it would hit `nodes` now.
pub(super) fn reason(
    kernel: &Kernel,
    index: u32,
    fault: &dyn Injectable,
    nodes: &[NodeIndex],
) -> Option<String> {
    let Waits { leaders, silent, .. } = &kernel.armed.waits;
    let is_unknown = |roles: &&String| {
        let is_member = |role: &str| listed_roles(roles).any(|listed| listed == role);
        let members = (0..).zip(&kernel.nodes).filter(|(_, node)| is_member(&node.plan.role));
        kernel.leaders.leader(&Vec::from_iter(members.map(|(index, _)| NodeIndex(index)))).is_none()
    };
    if let Some(roles) = leaders.get(index as usize).into_iter().flatten().find(is_unknown) {
        return Some(format!("a leader of {roles} is known"));
    }
    nodes.iter().filter(|_| fault.restarts()).find_map(|index| {
        let node = &kernel.nodes[index.0 as usize];
        let is_silent = node.running && silent.get(index) == Some(&node.incarnation);
        is_silent.then(|| format!("{} answers, since a restart would hide a hang", node.plan.name))
    })
}

/// Says whether the program of the current node is silent without a cause. While it is, no fault restarts it.
pub fn set_silent(is_silent: bool) {
    let node = kernel::current();
    kernel::with(|kernel| {
        let incarnation = kernel.node(node).incarnation;
        match is_silent {
            true => kernel.armed.waits.silent.insert(node, incarnation),
            false => kernel.armed.waits.silent.remove(&node),
        }
    });
}

/// The names of the nodes that active faults aim at, without clients. A fault of links aims at its smaller side.
pub fn hit_nodes() -> Vec<String> {
    kernel::with(|kernel| {
        let is_hit = |index: u32| kernel.armed.waits.aims.values().any(|aim| aim.contains(&NodeIndex(index)));
        let hit = (0..).zip(&kernel.nodes).filter(|(index, node)| is_hit(*index) && !node.plan.is_client());
        hit.map(|(_, node)| node.plan.name.clone()).collect()
    })
}
