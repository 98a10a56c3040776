//! The stack as seen by its users: through the front door, over the world's network. `cargo test` simulates
//! everything; `cargo live-test -p hogwash-system` runs the tests without faults on the machine.
#![expect(clippy::unwrap_used, reason = "a test may panic")]

mod bytes;
mod doors;
mod harness;
mod http;
mod identity;
#[path = "../resize/malformed.rs"]
mod malformed;
mod outside;
#[path = "../resize/pictures.rs"]
#[expect(dead_code, reason = "the tests of conversions use the rest")]
mod pictures;
mod stack;
mod tiers;
mod tiers_and_faults;

extern crate hogwash_system as system;
