//! Unmodified programs as a [stack](Hosting): their starts, health checks and images.
//!
//! `hogwash-linux` runs the programs, and `hogwash-clients` sends them requests. This crate re-exports both.
#![cfg_attr(all(hogwash_lean, not(live)), expect(dead_code, reason = "only the judge rehearses changes"))]

#[cfg(not(live))]
mod access;
#[cfg(not(live))]
mod adapter;
#[cfg(not(live))]
mod changes;
#[cfg(not(live))]
mod command;
#[cfg(not(live))]
pub mod costs;
#[cfg(not(live))]
pub mod effects;
#[cfg(not(live))]
mod facts;
#[cfg(not(live))]
#[cfg_attr(hogwash_lean, path = "lean/fleet.rs")]
mod fleet;
#[cfg(not(live))]
mod formation;
#[cfg(not(live))]
mod harness;
#[cfg(not(live))]
mod health;
#[cfg(not(live))]
pub mod images;
#[cfg(not(live))]
mod jobs;
// The only module that imports the judge.
#[cfg(not(live))]
#[cfg_attr(hogwash_lean, path = "lean/judging.rs")]
mod judging;
#[cfg(not(live))]
mod keys;
#[cfg(not(live))]
pub mod known_products;
#[cfg(not(live))]
mod kube;
#[cfg(not(live))]
mod leader;
#[cfg(not(live))]
mod lessons;
#[cfg(not(live))]
#[doc(hidden)]
pub mod misconfig;
#[cfg(not(live))]
mod operator;
pub mod packages;
#[cfg(not(live))]
mod poison;
#[cfg(not(live))]
mod probe;
#[cfg(not(live))]
mod readiness;
#[cfg(not(live))]
mod rehearsal;
#[cfg(not(live))]
mod rollout;
#[cfg(not(live))]
#[doc(hidden)]
pub mod rotation;
#[cfg(all(test, target_os = "linux", target_arch = "x86_64", not(live)))]
#[path = "../../tests/common/skip.rs"]
mod skip;
#[cfg(not(live))]
mod stack;
#[cfg(not(live))]
mod starts;
#[cfg(not(live))]
mod suites;
#[cfg(not(live))]
mod turns;

pub use clients;
pub use cluster;
#[cfg(not(live))]
pub use command::words;
#[cfg(not(live))]
#[doc(hidden)]
pub use health::CHECK_SKIPPED;
pub use linux::{End, Line, Program, Refusal, check, run, signal_number, supported, supports_images};
#[cfg(not(live))]
pub use linux::{FileSystem, inspect, stacks};
#[cfg(not(live))]
#[doc(hidden)]
pub use outside::certificates;
#[cfg(not(live))]
pub use probe::LIVENESS;
#[cfg(not(live))]
pub use stack::{Alone, Hosting, OtherRelease, Software, other_release, output, software};
#[cfg(not(live))]
pub use starts::StartCache;

/// The note of each pause that hogwash gives the drivers of a harness.
pub const DRIVERS_PAUSED: &str = "hogwash: the drivers are paused, since they send so much";
