//! Faults with every choice made, as in plans.

mod common;
mod kind;
mod kinds;
pub mod stalls;
pub mod turns;

pub use crate::fault_effect::{Counted, Effect};
pub use crate::fault_stall::Stall;
pub use crate::file_pattern::FilePattern;
#[cfg(not(live))]
pub use crate::simulated::faults::marks::{overlap as overlap_of_marks, reads_file};
#[cfg(not(live))]
pub use crate::simulated::faults::pause::{EXEMPTIONS, are_stopping, exempt, pause, resume};
#[cfg(not(live))]
pub use crate::simulated::faults::{
    at_call, at_call_on, begun, has_commands, hit_nodes, more_than, next_command, set_silent, waits_for_calls,
};
pub use crate::trigger::call::{CALLS, CALLS_OF_CONNECTIONS, CALLS_OF_FILES, Call, RARE_CALL};
pub use crate::trigger::member::{Leaders, Member};
pub use crate::trigger::message;
pub use crate::trigger::{After, Cause, LEADER_OF, Load, Sequence, Trigger, WHERE_IT_HAPPENED};
pub use common::{Chance, Links, On, OnChance, Share};
pub use kind::{Field, Group, Hits, Kind, Outage, Range, Text};
pub use kinds::*;

use crate::duration_text;
#[cfg(not(live))]
use crate::simulated::faults::{Heal, Injectable, Injection, Schedule};
use serde::{Deserialize, Serialize};

/// The number of faults of this run that are over; 0 in the live world. For a test's clients, which look for damage then.
pub fn ended() -> u64 {
    #[cfg(not(live))]
    return crate::simulated::reached::faults_ended();
    #[cfg(live)]
    0
}

/// The live world has no faults.
#[cfg(live)]
pub fn begun() -> Vec<(u32, std::ops::Range<u64>)> {
    Vec::new()
}

/// Never returns, since the live world has no faults.
#[cfg(live)]
pub async fn more_than(_count: usize) {
    std::future::pending().await
}

/// Whether all faults of this run are over, so that clients start no new requests.
#[cfg(not(live))]
pub fn are_over() -> bool {
    crate::simulated::kernel::with(|kernel| kernel.armed.is_healed())
}

/// Whether any fault of this run has begun.
#[cfg(not(live))]
pub fn have_begun() -> bool {
    crate::simulated::kernel::with(|kernel| kernel.armed.has_begun)
}

/// Whether a fault of this run is active, or has just been triggered.
#[cfg(not(live))]
pub fn are_active() -> bool {
    crate::simulated::reached::has_active_faults()
        || crate::simulated::kernel::with(|kernel| kernel.armed.is_due(kernel.event_queue.now_ns()))
}

/// Whether a fault of this run aims at the leader of `role` or at a follower, or waits for a new leader.
#[cfg(not(live))]
pub fn needs_leader(role: &str) -> bool {
    crate::simulated::kernel::with(|kernel| kernel.armed.led_roles.contains(role))
}

/// A fault: kind, targets, start and end.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub struct Fault {
    /// Unique in its plan. The fault's randomness comes from the stream `fault/NAME`.
    pub name: String,
    /// Start in nanoseconds of true time; with `after`, the earliest trigger.
    #[serde(with = "duration_text", rename = "start")]
    pub start_ns: u64,
    /// End; with `after`, the latest.
    #[serde(with = "duration_text", rename = "end")]
    pub end_ns: u64,
    /// The trigger, if the fault doesn't start by time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub after: Option<After>,
    /// The domain that all targets share, as `kind=value`, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub shared: Option<String>,
    /// The kind with its targets and fields.
    pub inject: Inject,
}

/// How the names of the faults begin that a sweep adds to a plan.
pub const SWEPT: &str = "sweep-";

impl Inject {
    /// Whether the processes of its nodes start anew.
    pub fn restarts(&self) -> bool {
        matches!(
            self,
            Self::PowerLoss(_)
                | Self::MainsLoss(_)
                | Self::Crash(_)
                | Self::CrashLoop(_)
                | Self::Restart(_)
                | Self::GracefulStop(_)
                | Self::LostDisk(_)
                | Self::Damage(_)
        )
    }
}

#[cfg(not(live))]
impl Injectable for Fault {
    fn schedule(&self) -> Schedule<'_> {
        Schedule {
            name: &self.name,
            start_ns: self.start_ns,
            end_ns: self.end_ns,
            after: self.after.as_ref(),
        }
    }

    fn word(&self) -> &'static str {
        self.inject.word()
    }

    fn effect(&self) -> Effect {
        self.inject.kind().effect
    }

    fn is_command(&self) -> bool {
        matches!(self.inject, Inject::Command(_))
    }

    fn is_stall(&self) -> bool {
        matches!(self.inject, Inject::Stall(_))
    }

    fn restarts(&self) -> bool {
        self.inject.restarts()
    }

    fn targets(&self) -> Vec<&str> {
        self.inject.targets()
    }

    fn links(&self) -> Option<(&[String], &[String])> {
        self.inject.links()
    }

    fn begin(&self, injection: &Injection<'_>) -> Heal {
        self.inject.begin(injection)
    }
}

/// Targets: a set of nodes, or links between two sets.
enum Sides<'a> {
    Nodes(&'a [String]),
    Links(&'a [String], &'a [String]),
}

macro_rules! inject {
    ($($name:ident($fields:ty) = $word:literal in $file:ident, $hits:ident)+) => {
        /// A fault with its targets and fields. [`Inject::kind`] describes each kind. Any version may add kinds, so end a
        /// `match` with `_`.
        #[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
        #[serde(deny_unknown_fields)]
        pub enum Inject {
            $(#[doc = concat!("`", $word, "`")] #[serde(rename = $word)] $name($fields),)+
        }

        /// All kinds of fault.
        pub const KINDS: &[Kind] = &[$(kinds::$file::KIND),+];

        $(const _: () = assert!(is_same($word, kinds::$file::KIND.word), "the kind's file has another word for it");)+

        impl Inject {
            /// The description of its kind.
            pub fn kind(&self) -> &'static Kind {
                match self { $(Self::$name(_) => &kinds::$file::KIND,)+ }
            }

            /// The fault in words, as the start of a sentence.
            pub fn describe(&self) -> String {
                match self { $(Self::$name(fields) => kinds::$file::describe(fields),)+ }
            }

            /// Starts the fault, and returns what ends it.
            #[cfg(not(live))]
            fn begin(&self, fault: &Injection<'_>) -> Heal {
                match self { $(Self::$name(fields) => kinds::$file::begin(fields, fault),)+ }
            }

            fn sides(&self) -> Sides<'_> {
                match self { $(Self::$name(fields) => inject!($hits fields),)+ }
            }
        }
    };
    (nodes $fields:ident) => { Sides::Nodes(&$fields.nodes) };
    (links $fields:ident) => { Sides::Links(&$fields.from, &$fields.to) };
}

// To add a kind, write a file in `kinds`, and add a line to `kinds.rs` and one here. The compiler reports what is missing in
// the file, and `tests/kinds.rs` needs a test of the effect.
inject! {
    PowerLoss(On) = "power-loss" in power_loss, nodes
    MainsLoss(MainsLoss) = "mains-loss" in mains_loss, nodes
    Crash(On) = "crash" in crash, nodes
    CrashLoop(CrashLoop) = "crash-loop" in crash_loop, nodes
    Restart(On) = "restart" in restart, nodes
    GracefulStop(GracefulStop) = "graceful-stop" in graceful_stop, nodes
    Pause(On) = "pause" in pause, nodes
    Cut(Cut) = "cut" in cut, links
    Flap(Flap) = "flap" in flap, links
    Clog(Links) = "clog" in clog, links
    SwizzleClog(On) = "swizzle-clog" in swizzle_clog, nodes
    Delay(Delay) = "delay" in delay, links
    Loss(Loss) = "loss" in loss, links
    Duplicate(Chance) = "duplicate" in duplicate, links
    Reorder(Reorder) = "reorder" in reorder, links
    Corrupt(Corrupt) = "corrupt" in corrupt, links
    Bandwidth(Bandwidth) = "bandwidth" in bandwidth, links
    SlowDisk(SlowDisk) = "slow-disk" in slow_disk, nodes
    StuckDisk(On) = "stuck-disk" in stuck_disk, nodes
    FullDisk(On) = "full-disk" in full_disk, nodes
    DiskError(DiskError) = "disk-error" in disk_error, nodes
    FailedSync(OnChance) = "failed-sync" in failed_sync, nodes
    BitRot(OnChance) = "bit-rot" in bit_rot, nodes
    MisdirectedWrite(OnChance) = "misdirected-write" in misdirected_write, nodes
    TornWrite(OnChance) = "torn-write" in torn_write, nodes
    LostDisk(On) = "lost-disk" in lost_disk, nodes
    DiskDeath(DiskDeath) = "disk-death" in disk_death, nodes
    ClockStep(ClockStep) = "clock-step" in clock_step, nodes
    ClockDrift(ClockDrift) = "clock-drift" in clock_drift, nodes
    ClockFreeze(On) = "clock-freeze" in clock_freeze, nodes
    ClockLeap(ClockLeap) = "clock-leap" in clock_leap, nodes
    BadTimeSource(BadTimeSource) = "bad-time-source" in bad_time_source, nodes
    SlowCpu(SlowCpu) = "slow-cpu" in slow_cpu, nodes
    StolenCpu(StolenCpu) = "stolen-cpu" in stolen_cpu, nodes
    MemoryPressure(Share) = "memory-pressure" in memory_pressure, nodes
    NoNames(On) = "no-names" in no_names, nodes
    StaleNames(On) = "stale-names" in stale_names, nodes
    WrongNames(On) = "wrong-names" in wrong_names, nodes
    LateNames(LateNames) = "late-names" in late_names, nodes
    Damage(Damage) = "damage" in damage, nodes
    Command(Command) = "command" in command, nodes
    Stall(Stall) = "stall" in stall, nodes
    Deadly(Deadly) = "deadly" in deadly, nodes
}

const fn is_same(one: &str, other: &str) -> bool {
    let (one, other) = (one.as_bytes(), other.as_bytes());
    let mut index = 0;
    while index < one.len() && index < other.len() && one[index] == other[index] {
        index += 1;
    }
    index == one.len() && index == other.len()
}

impl Inject {
    /// The kind's name in scenario files.
    pub fn word(&self) -> &'static str {
        self.kind().word
    }

    /// Names of the targets on both sides, as written; may include a [`Member`].
    pub fn targets(&self) -> Vec<&str> {
        let (one, other): (&[String], &[String]) = match self.sides() {
            Sides::Nodes(nodes) => (nodes, &[]),
            Sides::Links(from, to) => (from, to),
        };
        one.iter().chain(other).map(String::as_str).collect()
    }

    /// Both sides of a fault of links.
    pub fn links(&self) -> Option<(&[String], &[String])> {
        match self.sides() {
            Sides::Nodes(_) => None,
            Sides::Links(from, to) => Some((from, to)),
        }
    }
}
