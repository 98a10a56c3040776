//! The simulated world: a kernel, an event queue and an executor per thread.

pub(crate) mod account;
mod activity;
mod block_on;
mod boot;
mod clock;
pub mod cpu;
pub(crate) mod disk;
mod entropy;
pub(crate) mod event_queue;
pub(crate) mod executor;
pub(crate) mod faults;
pub mod forked;
pub mod fs;
pub(crate) mod guest;
mod host_data;
pub mod inspect;
pub(crate) mod kernel;
mod libc_calls;
mod limits;
pub mod memory;
pub(crate) mod names;
pub mod net;
pub mod node;
mod open_world;
pub(crate) mod panics;
pub(crate) mod reached;
pub(crate) mod rest;
mod statics;
#[cfg(has_std_fs)]
mod std_fs;
pub mod task;
pub mod time;
mod tokio_rng;
pub(crate) mod watch;
pub mod world;
