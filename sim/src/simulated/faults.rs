//! Starts and ends the plan's faults, by time or by trigger.

mod armed;
pub(crate) mod commands;
mod effect;
mod injection;
pub(crate) mod marks;
pub(crate) mod pause;
mod rarity;
pub(crate) mod stalls;
mod waits;

pub(crate) use armed::Armed;
#[cfg(has_std_fs)]
pub(crate) use armed::hear_call;
pub use armed::{at_call, at_call_on, waits_for_calls};
pub use commands::{has_commands, next_command};
pub(crate) use effect::{counts_messages, handshake_lost, sent, strikes};
pub(crate) use injection::{Heal, Injectable, Injection, Schedule};
pub use waits::{begun, hit_nodes, more_than, set_silent};

use super::event_queue::QueuedEvent;
use super::kernel::{self, Kernel};
use super::reached;
use crate::fault_effect::Counted;
use crate::history::{Fact, NodeIndex, WORLD};
use crate::trigger::WHERE_IT_HAPPENED;
use crate::trigger::member::Member;
use armed::SetOff;
use std::collections::BTreeSet;

/// Schedules start and end of every fault.
pub(crate) fn schedule(kernel: &mut Kernel, faults: &[impl Injectable + Clone]) {
    kernel.armed.know(faults);
    for (index, fault) in (0_u32..).zip(faults) {
        let Schedule { start_ns, end_ns, after, .. } = fault.schedule();
        let fault = Box::new(fault.clone());
        if after.is_some() {
            let arm = move || kernel::with(|kernel| armed::arm(kernel, index, fault));
            kernel.event_queue.push(start_ns, QueuedEvent::Control(Box::new(arm)));
        } else {
            let end_ns = end_ns.max(start_ns);
            let (trigger_node, has_waited) = (None, false);
            plan_beginning(kernel, Beginning { index, fault, start_ns, end_ns, trigger_node, has_waited });
        }
    }
}

/// Schedules faults that were triggered.
pub(crate) fn set_off(kernel: &mut Kernel, set_off: Vec<SetOff>) {
    let event = kernel.recorder.events().saturating_sub(1);
    for SetOff { index, fault, cause, trigger_node } in set_off {
        let Schedule { end_ns, after: Some(after), .. } = fault.schedule() else { continue };
        let start_ns = kernel.event_queue.now_ns().saturating_add(after.delay_ns);
        let end_ns = start_ns.saturating_add(after.length_ns).min(end_ns);
        // Also if it never starts, so that an earlier end of the run doesn't take this event from its past.
        kernel.record(WORLD, Fact::SetOff { fault: index, event, cause });
        // All faults end with the plan's duration, so this one never starts.
        if start_ns >= end_ns {
            continue;
        }
        plan_beginning(kernel, Beginning { index, fault, start_ns, end_ns, trigger_node, has_waited: false });
    }
}

/// A fault that is about to start.
struct Beginning {
    index: u32,
    fault: Box<dyn Injectable>,
    start_ns: u64,
    end_ns: u64,
    /// The node of the triggering event.
    trigger_node: Option<NodeIndex>,
    /// Whether its own start has passed.
    has_waited: bool,
}

fn plan_beginning(kernel: &mut Kernel, beginning: Beginning) {
    kernel.armed.starts.insert((beginning.start_ns, beginning.index));
    kernel.event_queue.push(beginning.start_ns, QueuedEvent::Control(Box::new(move || begin(beginning))));
}

/// Returns `beginning` with the nodes that it hits, unless it must [wait](waits).
fn unless_it_waits(kernel: &mut Kernel, beginning: Beginning) -> Option<(Beginning, Vec<NodeIndex>)> {
    let Beginning { index, ref fault, start_ns, end_ns, trigger_node, has_waited } = beginning;
    kernel.armed.starts.remove(&(start_ns, index));
    let nodes = resolve(kernel, &fault.targets(), trigger_node);
    let nodes = pause::unspared(kernel, &**fault, nodes, |nodes| aim(kernel, &**fault, nodes, trigger_node))?;
    let reason = waits::reason(kernel, index, &**fault, &nodes);
    if reason.is_none() && !pause::is_paused(kernel) {
        return Some((beginning, nodes));
    }
    if let Some(reason) = reason.filter(|_| !has_waited) {
        let text = format!("the fault `{}` waits until {reason}", fault.schedule().name);
        kernel.record(WORLD, Fact::Note { text });
    }
    let start_ns = kernel.event_queue.now_ns().saturating_add(waits::RETRY_NS);
    if start_ns < end_ns {
        plan_beginning(kernel, Beginning { start_ns, has_waited: true, ..beginning });
    }
    None
}

/// The nodes that `fault` aims at, if it hits `nodes`. A node that is cut off from others doesn't make them its targets.
fn aim(
    kernel: &Kernel,
    fault: &dyn Injectable,
    nodes: &[NodeIndex],
    trigger_node: Option<NodeIndex>,
) -> Vec<NodeIndex> {
    let Some((from, to)) = fault.links() else { return nodes.to_vec() };
    let side = if to.len() < from.len() { to } else { from };
    resolve(kernel, &side.iter().map(String::as_str).collect::<Vec<_>>(), trigger_node)
}

fn begin(beginning: Beginning) {
    let Some((beginning, nodes)) = kernel::with(|kernel| unless_it_waits(kernel, beginning)) else { return };
    let Beginning { index, fault, end_ns, trigger_node, .. } = beginning;
    let roles = kernel::with(|kernel| {
        let running = nodes.iter().filter(|node| kernel.node(**node).running).count();
        effect::begin(index, fault.effect().counted, &nodes, running as u64);
        kernel.record(WORLD, Fact::FaultStart { fault: index, nodes: nodes.clone() });
        kernel.armed.waits.note_beginning(index, kernel.event_queue.now_ns()..end_ns);
        let aim = aim(kernel, &*fault, &nodes, trigger_node);
        let named = if nodes.len() == kernel.nodes.len() { &aim } else { &nodes };
        let roles = named.iter().map(|node| kernel.node(*node).plan.role.clone()).collect();
        if !fault.is_stall() {
            kernel.armed.waits.aims.insert(index, aim);
        }
        roles
    });
    reached::fault_began(index, fault.word(), roles);
    let heal = fault.begin(&Injection { index, end_ns, nodes, trigger_node, fault: &*fault });
    let effect = fault.effect();
    kernel::with(|kernel| {
        let end = Box::new(move || {
            heal();
            reached::fault_ended(index);
            let times = effect::end(index);
            kernel::with(|kernel| {
                kernel.armed.waits.aims.remove(&index);
                if effect.counted != Counted::Unknown {
                    let effect = effect.words(times);
                    kernel.record(WORLD, Fact::FaultEffect { fault: index, times, effect });
                }
                kernel.record(WORLD, Fact::FaultEnd { fault: index });
            });
        });
        pause::end_at(kernel, index, fault.word(), end_ns, end);
    });
}

/// Resolves target names, which were checked with the plan.
fn resolve(kernel: &Kernel, names: &[&str], trigger_node: Option<NodeIndex>) -> Vec<NodeIndex> {
    let mut nodes = BTreeSet::new();
    for name in names {
        let node = if *name == WHERE_IT_HAPPENED {
            trigger_node
        } else if let Some(member) = Member::of(name) {
            kernel.leaders.node(member, kernel.nodes.iter().map(|node| node.plan.role.as_str()))
        } else {
            kernel.index_of(name)
        };
        nodes.extend(node);
    }
    nodes.into_iter().collect()
}
