//! The image service that hogwash's scenarios break: clients, load balancers, API servers, a replicated
//! queue, workers, usage, billing, archive, accounts and configuration.
//!
//! [`ImageStack`] runs it in a simulated world or for real: all code calls `sim` instead of the machine and
//! doesn't know which. It records what happens; laws elsewhere judge it. `system/docs/image-service.md`
//! describes the design.

pub mod api;
pub mod archive;
pub mod auth;
pub mod balancer;
pub mod billing;
pub mod blobs;
pub mod client;
pub mod config;
mod contents;
mod drained;
mod durability;
pub mod http;
mod limits;
mod marks;
mod poison;
pub mod queue;
mod ranges;
mod records;
pub mod resize;
mod rest;
mod roles;
pub mod rpc;
mod stack;
mod table;
pub mod usage;
pub mod wire;
pub mod worker;

pub use stack::{ImageStack, SERVED};

/// Nanoseconds of a duration, saturating.
pub(crate) fn nanoseconds(duration: std::time::Duration) -> u64 {
    u64::try_from(duration.as_nanos()).unwrap_or(u64::MAX)
}

/// Records that `what` failed between this node and `peer`, a node or a role, which worked at `worked` for all that it knows.
pub(crate) fn setback(what: &str, peer: &str, worked: sim::time::Instant) {
    let (what, peer, age_ns) = (what.to_owned(), peer.to_owned(), nanoseconds(worked.elapsed()));
    sim::node::record(sim::history::Fact::Setback { what, peer, age_ns });
}
