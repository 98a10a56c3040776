//! Descriptions of kinds of faults.

use crate::fault_effect::Effect;
use crate::history::Down;

/// A kind of fault, without its effect.
#[derive(Debug, PartialEq)]
pub struct Kind {
    /// Its name in scenario files.
    pub word: &'static str,
    /// Its effect in a few words.
    pub why: &'static str,
    /// The part of the system that it affects.
    pub group: Group,
    /// Whether its targets are nodes or links.
    pub hits: Hits,
    /// Its fields, without the targets.
    pub fields: &'static [Field],
    /// What the nodes lack during the fault. Some laws promise to survive this only for a limited time.
    pub outage: Outage,
    /// Whether the nodes serve nobody during the fault.
    pub takes_down: bool,
    /// How a process may end during the fault without being a bug. Panics are always bugs.
    pub excuses: Option<Down>,
    /// Its effect, for the line that says what a fault affected.
    pub effect: Effect,
}

/// The part of the system that a kind of fault affects.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Group {
    /// Power.
    Power,
    /// Processes.
    Process,
    /// Links.
    Network,
    /// Disks.
    Disk,
    /// Clocks.
    Clock,
    /// Cores and memory.
    Host,
    /// Names (DNS).
    Names,
}

impl Group {
    /// All groups.
    pub const ALL: [Self; 7] =
        [Self::Power, Self::Process, Self::Network, Self::Disk, Self::Clock, Self::Host, Self::Names];

    /// Its name in scenario files.
    pub fn word(self) -> &'static str {
        match self {
            Self::Power => "power",
            Self::Process => "process",
            Self::Network => "network",
            Self::Disk => "disk",
            Self::Clock => "clock",
            Self::Host => "host",
            Self::Names => "names",
        }
    }
}

/// The targets of a kind of fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Hits {
    /// Nodes.
    Nodes,
    /// Links between nodes, from one set to another.
    Links,
}

/// What a node lacks during a fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outage {
    /// Nothing that a law limits.
    None,
    /// Working links or name resolution.
    Links,
    /// A process that makes progress.
    Pause,
    /// A running process, or a disk that it needs.
    Down,
}

/// A field of a kind of fault.
#[derive(Debug, PartialEq)]
pub struct Field {
    /// Its key.
    pub name: &'static str,
    /// What it is for.
    pub why: &'static str,
    /// A line that sets it.
    pub example: &'static str,
    /// The allowed values.
    pub range: Range,
    /// The range from which open values are drawn.
    pub open: Range,
    /// The default; `None` if scenarios must give it.
    pub default: Option<Range>,
}

/// Minimum and maximum of a field.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Range {
    /// Nanoseconds.
    Duration(u64, u64),
    /// Signed nanoseconds.
    SignedDuration(i64, i64),
    /// A number.
    Number(f64, f64),
    /// `true` or `false`. As a default, this value.
    Flag(bool),
    /// Text, which no seed can choose.
    Text(Text),
}

/// What a field of text holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Text {
    /// A command line.
    Command,
    /// A [`FilePattern`](super::FilePattern).
    Files,
    /// One of these words.
    OneOf(&'static [&'static str]),
    /// A list of [stalls](super::stalls::Pick).
    Stalls,
    /// A mark, which is long enough not to come by chance.
    Mark,
}

impl Field {
    /// A field with values in `range`.
    pub(super) const fn new(
        name: &'static str,
        why: &'static str,
        example: &'static str,
        range: Range,
    ) -> Self {
        Self { name, why, example, range, open: range, default: None }
    }

    /// A duration. Open values are drawn from `open`, in nanoseconds.
    pub(super) const fn duration(
        name: &'static str,
        why: &'static str,
        example: &'static str,
        open: (u64, u64),
    ) -> Self {
        Self::new(name, why, example, Range::Duration(0, u64::MAX)).open(Range::Duration(open.0, open.1))
    }

    /// A probability.
    pub(super) const fn chance(why: &'static str, example: &'static str, open: (f64, f64)) -> Self {
        Self::new("probability", why, example, Range::Number(0.0, 1.0)).open(Range::Number(open.0, open.1))
    }

    /// The range from which open values are drawn.
    pub(super) const fn open(mut self, open: Range) -> Self {
        self.open = open;
        self
    }

    /// Sets the default.
    pub(super) const fn or(mut self, default: Range) -> Self {
        self.default = Some(default);
        self
    }
}
