//! A simulated network, disk, clock and CPU for distributed systems.
//!
//! A service that uses [`net`], [`fs`], [`time`], [`task`], [`cpu`], [`memory`] and [`rng`] runs unchanged in two worlds.
//! By default they are simulated: one seed gives one [`history`], bit for bit, and [`fault`]s can be injected. With
//! `--cfg live` they are tokio and the real machine. [`from_tokio`] lists each call of tokio and std with its
//! counterpart; `docs/reference/simulation-model.md` in the repository says what is simulated.
//!
//! ```
//! use hogwash_sim::{time, world};
//! use std::time::Duration;
//!
//! // An hour on a simulated node takes no real time.
//! let waited = world::block_on(7, async {
//!     let start = time::Instant::now();
//!     time::sleep(Duration::from_secs(3600)).await;
//!     start.elapsed()
//! });
//! assert_eq!(waited.as_secs(), 3600);
//! ```
//!
//! To run a whole service, implement [`stack::Stack`]. The crate `hogwash` gives it a command line that runs scenarios,
//! replays failures and shrinks them.

pub mod boot;
#[cfg(not(live))]
pub mod control;
pub mod coverage;
pub mod description;
pub mod duration_text;
pub mod encoding;
pub mod fault;
mod fault_effect;
mod fault_stall;
mod file_pattern;
mod files;
#[cfg(feature = "hyper")]
pub mod hyper;
#[doc = include_str!("from_tokio.md")]
pub mod from_tokio {}
pub mod history;
pub mod host;
mod instant;
mod interval;
mod join_set;
pub mod memo;
mod peer;
pub mod plan;
#[cfg(not(live))]
pub mod profile;
pub mod rest;
mod restart;
pub mod rng;
pub mod rpc;
pub mod secrets;
pub mod stack;
pub mod suite;
pub mod text;
#[cfg(not(live))]
pub mod trace;
mod trigger;
pub mod workload;

#[cfg(live)]
mod live;
#[cfg(not(live))]
mod simulated;

#[cfg(live)]
pub use live::{cpu, fs, memory, net, node, server, task, time};
#[cfg(not(live))]
pub use simulated::{cpu, fs, inspect, memory, net, node, task, time, world};

/// Whether this build is simulated, and not live.
pub const IS_SIMULATED: bool = cfg!(not(live));
