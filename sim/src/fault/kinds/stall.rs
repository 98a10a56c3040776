//! `stall`: a thread loses its core for a moment.

use crate::fault::common::*;
use crate::fault_stall::{LONGEST_NS, SHARE, Stall};
#[cfg(not(live))]
use crate::simulated::faults::stalls;

pub(in crate::fault) const KIND: Kind = Kind {
    word: "stall",
    why: "one thread of a program after another is held for a moment, at atomic instructions, system calls, and lines of Python and Java; `any` never draws it",
    group: Group::Process,
    hits: Hits::Nodes,
    fields: &[
        Field::new(
            "share",
            "largest share of the time in which a thread is held",
            "share = 0.2",
            Range::Number(0.0, 1.0),
        )
        .open(Range::Number(SHARE, SHARE))
        .or(Range::Number(SHARE, SHARE)),
        Field::duration("longest", "the longest stall", "longest = \"50ms\"", (LONGEST_NS, LONGEST_NS))
            .or(Range::Duration(LONGEST_NS, LONGEST_NS)),
        Field::new(
            "atomics",
            "whether atomic instructions get traps; turn it off for code that checks its own bytes",
            "atomics = false",
            Range::Flag(true),
        )
        .or(Range::Flag(true)),
        Field::new(
            "together",
            "whether all threads of a node are held together, a few times in each test, as on a slow machine",
            "together = true",
            Range::Flag(false),
        )
        .or(Range::Flag(false)),
        Field::new(
            "only",
            "the only stalls, as `shrink` writes them; without it, the seed chooses",
            "only = \"queue-1/9f3a12c4.7/850us\"",
            Range::Text(Text::Stalls),
        )
        .or(Range::Text(Text::Stalls)),
    ],
    outage: Outage::None,
    takes_down: false,
    excuses: None,
    effect: Effect::new(Counted::Calls, "made", "stall", "stalls"),
};

pub(in crate::fault) fn describe(stall: &Stall) -> String {
    let nodes = list(&stall.nodes);
    match crate::fault::stalls::Pick::list(&stall.only).as_deref() {
        Some([one]) if stall.together => {
            format!("all threads of {} pause once, for {}", one.node, duration(one.length_ns))
        }
        None if stall.together => {
            format!("all threads of {nodes} pause for up to {}", duration(stall.longest_ns))
        }
        Some([one]) => format!("a thread of {} stalls once, for {}", one.node, duration(one.length_ns)),
        Some(all) => format!("threads of {nodes} stall {} times", all.len()),
        None => format!("threads of {nodes} stall for up to {}", duration(stall.longest_ns)),
    }
}

#[cfg(not(live))]
pub(in crate::fault) fn begin(stall: &Stall, fault: &Injection<'_>) -> Heal {
    let index = fault.index;
    let active = std::sync::Arc::new(stalls::Active {
        fault: index,
        key: fault.stream("sites").next_u64(),
        length_ns: fault.end_ns.saturating_sub(fault.now_ns()),
        nodes: fault.nodes.len(),
        stall: stall.clone(),
    });
    fault.each_with(|kernel, node| kernel.node(node).stalls.push(active.clone()));
    fault.heal_each_with(move |kernel, node| kernel.node(node).stalls.retain(|one| one.fault != index))
}
