//! What triggers a fault: an event, and which of its kind. Also the targets that are known only then.

pub(crate) mod call;
pub(crate) mod member;
pub mod message;
pub(crate) mod turns;

use crate::duration_text;
use call::Call;
use serde::{Deserialize, Serialize};

/// Prefix of a target that means the current leader of a role.
pub const LEADER_OF: &str = "leader of ";
/// A target that means the node of the triggering event.
pub const WHERE_IT_HAPPENED: &str = "where it happened";

/// A trigger: an event between the fault's start and end. It fires once.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(from = "AfterInPlan", into = "AfterInPlan")]
pub struct After {
    /// The event.
    pub event: Cause,
    /// Delay after the event, in nanoseconds.
    pub delay_ns: u64,
    /// Duration in nanoseconds.
    pub length_ns: u64,
}

/// An event that can trigger a fault: the first of its kind, unless it is [`Cause::Counted`]. Any version may add variants,
/// so end a `match` with `_`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub enum Cause {
    /// The fault with this name begins, or one called `NAME.1`, `NAME.2` …
    FaultStart(String),
    /// The fault with this name ends, or one called `NAME.1`, `NAME.2` …
    FaultEnd(String),
    /// A node of this role becomes leader.
    Lead(String),
    /// A process of this role ends.
    Exit(String),
    /// A process of this role restarts.
    Boot(String),
    /// The cores of a node of this role are busy for a while.
    Load(Load),
    /// The program reaches this [coverage mark](crate::coverage).
    Mark(String),
    /// A fact with this [`word`](crate::history::Fact::word) is recorded, such as `acknowledge`.
    Fact(String),
    /// A node makes a system call.
    Call(Call),
    /// An event follows another.
    Sequence(Box<Sequence>),
    /// A later event of its kind than the first. Plans write its number as `nth`, beside the event.
    #[serde(skip)]
    Counted(Box<Trigger>),
}

/// [`Cause::Load`].
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub struct Load {
    /// The role.
    pub role: String,
    /// Minimum busy share of the node's cores, 0 to 1.
    pub share: f64,
    /// Minimum duration in nanoseconds.
    #[serde(with = "duration_text", rename = "lasts")]
    pub lasts_ns: u64,
}

/// [`Cause::Sequence`]: the next `then` after each `first`. Two calls must be those of one node. Neither event is load, or a
/// sequence.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub struct Sequence {
    /// The earlier event.
    pub first: Cause,
    /// The later one, which triggers the fault.
    pub then: Cause,
    /// The most time between them, in nanoseconds.
    #[serde(with = "duration_text", rename = "within")]
    pub within_ns: u64,
}

/// An event with its number.
#[derive(Clone, Debug, PartialEq)]
pub struct Trigger {
    /// The event.
    pub event: Cause,
    /// Which of these events, counted from 1.
    pub nth: u64,
    /// Whether each later one triggers the fault again. Plans have a separate fault for each instead.
    pub every: bool,
}

impl From<Cause> for Trigger {
    fn from(cause: Cause) -> Self {
        match cause {
            Cause::Counted(trigger) => *trigger,
            event => Self { event, nth: 1, every: false },
        }
    }
}

impl From<&Cause> for Trigger {
    fn from(cause: &Cause) -> Self {
        cause.clone().into()
    }
}

impl From<Trigger> for Cause {
    fn from(trigger: Trigger) -> Self {
        if trigger.nth == 1 && !trigger.every { trigger.event } else { Self::Counted(Box::new(trigger)) }
    }
}

impl Cause {
    /// Its role, if it has one.
    pub fn role(&self) -> Option<&str> {
        match self {
            Self::Lead(role) | Self::Exit(role) | Self::Boot(role) => Some(role),
            Self::Load(load) => Some(&load.role),
            Self::Call(call) => call.role.as_deref(),
            Self::Sequence(sequence) => sequence.then.role(),
            Self::Counted(trigger) => trigger.event.role(),
            Self::FaultStart(_) | Self::FaultEnd(_) | Self::Mark(_) | Self::Fact(_) => None,
        }
    }

    /// Its fault, if it has one.
    pub fn fault(&self) -> Option<&str> {
        match self {
            Self::FaultStart(name) | Self::FaultEnd(name) => Some(name),
            Self::Sequence(sequence) => sequence.then.fault(),
            Self::Counted(trigger) => trigger.event.fault(),
            _ => None,
        }
    }

    /// The single events that it waits for: two for a sequence, otherwise one.
    pub fn parts(&self) -> impl Iterator<Item = &Self> {
        let event = if let Self::Counted(trigger) = self { &trigger.event } else { self };
        match event {
            Self::Sequence(sequence) => Some(&sequence.first).into_iter().chain([&sequence.then]),
            event => None.into_iter().chain([event]),
        }
    }
}

impl Trigger {
    /// The event as the end of a sentence that begins with "after".
    pub fn describe(&self) -> String {
        let event = match &self.event {
            Cause::FaultStart(name) => format!("`{name}` begins"),
            Cause::FaultEnd(name) => format!("`{name}` ends"),
            Cause::Lead(role) => format!("{} becomes leader", node_of(role)),
            Cause::Exit(role) => format!("the process of {} ends", node_of(role)),
            Cause::Boot(role) => format!("{} restarts", node_of(role)),
            Cause::Load(load) => format!(
                "{:.0} % of the cores of {} have been busy for {}",
                load.share * 100.0,
                node_of(&load.role),
                duration_text::readable(load.lasts_ns)
            ),
            Cause::Mark(mark) if message::is_step(mark) || turns::number(mark).is_some() => mark.clone(),
            Cause::Mark(mark) => format!("the program reaches \"{mark}\""),
            Cause::Fact(word) => format!("`{word}` is recorded"),
            Cause::Call(Call { name, role, file, returned }) => {
                let node = role.as_deref().map_or_else(|| "a node".to_owned(), node_of);
                format!("{node} {}", call::describe(name, file.as_deref(), *returned))
            }
            Cause::Sequence(sequence) => format!(
                "{}, within {} after {}",
                Self::from(&sequence.then).describe(),
                duration_text::readable(sequence.within_ns),
                Self::from(&sequence.first).describe()
            ),
            Cause::Counted(trigger) => trigger.describe(),
        };
        let every = if self.every { " and every later one" } else { "" };
        match self.nth {
            1 if !self.every => event,
            nth => format!("{event} (the {}{every})", ordinal(nth)),
        }
    }
}

/// `an api node`, `a queue node`.
fn node_of(role: &str) -> String {
    if role.contains(',') {
        return format!("one of {role}");
    }
    let article =
        if role.starts_with(['a', 'e', 'i', 'o', 'u']) && !role.starts_with("us") { "an" } else { "a" };
    format!("{article} {role} node")
}

fn ordinal(number: u64) -> String {
    let ending = match (number % 10, number % 100) {
        (_, 11..=13) => "th",
        (1, _) => "st",
        (2, _) => "nd",
        (3, _) => "rd",
        _ => "th",
    };
    format!("{number}{ending} time")
}

/// [`After`] in plans.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
struct AfterInPlan {
    event: Cause,
    #[serde(default = "first", skip_serializing_if = "is_first")]
    nth: u64,
    #[serde(with = "duration_text", rename = "delay")]
    delay_ns: u64,
    #[serde(with = "duration_text", rename = "length")]
    length_ns: u64,
}

fn first() -> u64 {
    1
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde hands over a reference")]
fn is_first(nth: &u64) -> bool {
    *nth == 1
}

impl From<After> for AfterInPlan {
    fn from(After { event, delay_ns, length_ns }: After) -> Self {
        let Trigger { event, nth, .. } = Trigger::from(&event);
        Self { event, nth, delay_ns, length_ns }
    }
}

impl From<AfterInPlan> for After {
    fn from(AfterInPlan { event, nth, delay_ns, length_ns }: AfterInPlan) -> Self {
        Self { event: Trigger { event, nth, every: false }.into(), delay_ns, length_ns }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cause_keeps_all_that_a_trigger_says() {
        let load = Load { role: "worker".to_owned(), share: 0.5, lasts_ns: 7 };
        let text = || "a lease expires".to_owned();
        for event in [
            Cause::FaultStart(text()),
            Cause::FaultEnd(text()),
            Cause::Lead(text()),
            Cause::Exit(text()),
            Cause::Boot(text()),
            Cause::Load(load),
            Cause::Mark(text()),
            Cause::Fact(text()),
        ] {
            for (nth, every) in [(1, false), (1, true), (3, false), (12, true)] {
                let trigger = Trigger { event: event.clone(), nth, every };
                assert_eq!(Trigger::from(&Cause::from(trigger.clone())), trigger);
            }
        }
        assert_eq!(Cause::from(Trigger::from(Cause::Exit(text()))), Cause::Exit(text()));
    }

    #[test]
    fn a_trigger_reads_as_the_end_of_a_sentence() {
        let describe = |event, nth, every| Trigger { event, nth, every }.describe();
        assert_eq!(describe(Cause::Boot("api".to_owned()), 1, false), "an api node restarts");
        assert_eq!(
            describe(Cause::Fact("acknowledge".to_owned()), 3, false),
            "`acknowledge` is recorded (the 3rd time)"
        );
        assert_eq!(
            describe(Cause::Mark("a lease expires".to_owned()), 12, true),
            "the program reaches \"a lease expires\" (the 12th time and every later one)"
        );
    }
}
