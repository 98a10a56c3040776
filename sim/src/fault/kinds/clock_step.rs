//! `clock-step`: wall clocks that jump.

use crate::fault::common::*;

fields! {
    /// [`Inject::ClockStep`](crate::fault::Inject::ClockStep).
    ClockStep on nodes {
        /// Size of the jump, in signed nanoseconds; negative: back.
        #[serde(with = "duration_text::signed", rename = "by")]
        pub by_ns: i64,
        /// Whether the clock stays there when the fault ends.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        pub stays: bool,
    }
}

pub(in crate::fault) const KIND: Kind = Kind {
    word: "clock-step",
    why: "the wall clock jumps at the start, and back at the end unless it `stays`",
    group: Group::Clock,
    hits: Hits::Nodes,
    fields: &[
        Field::new(
            "by",
            "size of the jump; negative: back",
            "by = \"-2s\"",
            Range::SignedDuration(i64::MIN, i64::MAX),
        )
        .open(Range::SignedDuration(-60_000_000_000, 60_000_000_000)),
        Field::new(
            "stays",
            "whether the clock stays there when the fault ends",
            "stays = true",
            Range::Flag(false),
        )
        .or(Range::Flag(false)),
    ],
    outage: Outage::None,
    takes_down: false,
    excuses: None,
    effect: Effect::new(Counted::Running, "changed", "clock", "clocks"),
};

pub(in crate::fault) fn describe(step: &ClockStep) -> String {
    let direction = if step.by_ns < 0 { "back" } else { "forward" };
    let (clocks, are) = (thing("wall clock", &step.nodes), verb(&step.nodes, "is", "are"));
    let stays = if step.stays { " for good" } else { "" };
    format!("{clocks} {are} stepped {direction}{stays} by {}", duration(step.by_ns.unsigned_abs()))
}

#[cfg(not(live))]
pub(in crate::fault) fn begin(step: &ClockStep, fault: &Injection<'_>) -> Heal {
    let by_ns = step.by_ns;
    fault.each_with(|kernel, node| kernel.node(node).clock.step(by_ns));
    if step.stays {
        return Box::new(|| {});
    }
    fault.heal_each_with(move |kernel, node| kernel.node(node).clock.step(-by_ns))
}
