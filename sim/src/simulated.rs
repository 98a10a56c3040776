//! The simulated world: a kernel, an event queue and an executor per thread.

pub(crate) mod activity;
mod block_on;
mod clock;
pub mod cpu;
pub(crate) mod disk;
mod entropy;
pub(crate) mod event_queue;
pub(crate) mod executor;
pub(crate) mod faults;
pub mod fs;
pub mod inspect;
pub(crate) mod kernel;
mod libc_calls;
mod limits;
pub mod memory;
pub(crate) mod names;
pub mod net;
pub mod node;
mod open_world;
mod panics;
pub(crate) mod reached;
pub(crate) mod rest;
pub mod task;
pub mod time;
mod tokio_rng;
pub(crate) mod watch;
pub mod world;
