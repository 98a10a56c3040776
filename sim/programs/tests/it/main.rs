//! Real programs in the simulated world.
#![cfg(all(target_os = "linux", target_arch = "x86_64", not(live)))]
#![expect(
    clippy::unwrap_used,
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "a test may panic, and look at the machine"
)]

#[macro_use]
#[path = "../../../tests/common/needs.rs"]
mod needs;

mod catalogue;
mod determinism;
mod disk;
mod faults;
mod inspections;
mod linux;
mod network;
mod processes;
mod real_disks;
mod refusals;
mod safety;
mod sanitizers;
mod shortcuts;
mod signals;
#[path = "../../../tests/common/skip.rs"]
mod skip;
mod static_programs;
mod surroundings;
mod terminals;
mod threads;
mod volumes;
mod worlds;

use hogwash_programs::supported;
