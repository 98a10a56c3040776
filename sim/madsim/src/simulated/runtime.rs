//! Worlds whose nodes and faults a test makes itself.

mod builder;
mod determinism;
mod failure;
mod faults;
mod handle;
mod metrics;
mod node;

pub use builder::Builder;
pub use handle::{Handle, TryCurrentError};
pub use metrics::RuntimeMetrics;
pub(crate) use node::NodeState;
pub use node::{NodeBuilder, NodeHandle};

use super::Config;
use super::context::{Home, World};
use super::plugin::Simulator;
use super::time;
use failure::Recent;
use sim::history::NodeIndex;
use sim::plan::{DiskPlan, NetworkPlan};
use sim::world::{Interruption, OpenWorld};
use std::pin::pin;
use std::time::Duration;

/// The node of [`Runtime::block_on`].
const MAIN: NodeIndex = NodeIndex(0);

/// A world on the calling thread, with a seed.
pub struct Runtime {
    /// `None` once it is dropped.
    open: Option<OpenWorld>,
    handle: Handle,
    recent: Recent,
}

impl Default for Runtime {
    fn default() -> Self {
        Self::new()
    }
}

impl Runtime {
    /// A world with seed 0 and the default configuration.
    pub fn new() -> Self {
        Self::with_seed_and_config(0, Config::default())
    }

    /// A world with this seed and configuration.
    ///
    /// # Panics
    /// If `HOGWASH_FAULTS` has faults to draw, which only [`Builder::run`] can do.
    pub fn with_seed_and_config(seed: u64, config: Config) -> Self {
        faults::refuse_own_runtime();
        Self::begin(seed, config)
    }

    fn begin(seed: u64, config: Config) -> Self {
        // The configuration's latency comes on top of this.
        let network =
            NetworkPlan { same_rack_ns: 1_000, jitter: 0.0, slow_tail: 0.0, ..NetworkPlan::default() };
        let recent = Recent::default();
        let open =
            OpenWorld::new(seed, (network, DiskPlan::default()), vec![Box::new(recent.clone())], node::boot);
        let handle = Handle(World::new(Home(Some(open.id())), config));
        let runtime = Self { open: Some(open), handle, recent };
        runtime.create_node().name("madsim-main").build();
        // The test itself prepares fixtures and writes results.
        sim::control::on(MAIN, sim::fs::use_host_files);
        runtime.block_on(async { time::zero() });
        runtime
    }

    /// Makes the world's `S` now, so that it hears of all that happens to nodes.
    pub fn add_simulator<S: Simulator>(&self) {
        self.handle.0.simulator::<S>();
    }

    /// The handle that controls its nodes.
    pub fn handle(&self) -> &Handle {
        &self.handle
    }

    /// Begins a new node.
    pub fn create_node(&self) -> NodeBuilder<'_> {
        self.handle.create_node()
    }

    /// Runs the world, with `future` on its main node, until that is ready.
    ///
    /// # Panics
    /// If a task panics and its node doesn't restart then; if all tasks wait for ever; after the time limit.
    #[track_caller]
    pub fn block_on<F: Future>(&self, future: F) -> F::Output {
        let (_entered, mut future) = (self.handle.0.enter(), pin!(future));
        loop {
            match self.open().run(MAIN, future.as_mut()) {
                Ok(output) => return output,
                Err(Interruption::Panic(node, payload)) => self.handle.panicked(node, payload),
                Err(Interruption::Deadlock) => {
                    panic!(
                        "no events, all tasks will block forever:\n{}",
                        self.handle.metrics().num_tasks_by_node_by_spawn()
                    )
                }
                Err(Interruption::TimeLimit) => {
                    panic!("time limit exceeded: {:?}", self.open().time_limit.unwrap_or_default())
                }
            }
        }
    }

    /// [`Runtime::block_on`] panics after this simulated time.
    pub fn set_time_limit(&mut self, limit: Duration) {
        self.open.iter_mut().for_each(|open| open.time_limit = Some(limit));
    }

    /// Lets tasks start system threads, with which a run isn't deterministic.
    pub fn set_allow_system_thread(&mut self, allowed: bool) {
        self.open.iter_mut().for_each(|open| open.allows_threads = allowed);
    }

    /// Runs `test` twice with `seed`.
    ///
    /// # Panics
    /// At the first poll in which the runs differ.
    pub fn check_determinism<F>(seed: u64, config: Config, test: fn() -> F) -> F::Output
    where
        F: Future + 'static,
        F::Output: Send,
    {
        Builder { seed, count: 1, jobs: 1, config, time_limit: None, check: true, allow_system_thread: false }
            .run(test)
    }

    fn open(&self) -> &OpenWorld {
        self.open.as_ref().expect("only its destructor takes it")
    }
}

impl Drop for Runtime {
    fn drop(&mut self) {
        // Destructors of tasks may use the world, and so may what these hold.
        let _entered = self.handle.0.enter();
        let world = &self.handle.0;
        let nodes = std::mem::take(&mut *crate::lock(&world.nodes));
        drop(nodes);
        self.open = None;
        let simulators = std::mem::take(&mut *crate::lock(&world.simulators));
        drop(simulators);
    }
}

/// Prints `tracing`'s events with simulated time and node. `RUST_LOG` selects them by target and level.
pub fn init_logger() {
    use tracing_subscriber::filter::{LevelFilter, Targets};
    use tracing_subscriber::fmt::{self, format::Writer};
    use tracing_subscriber::prelude::*;
    let stamp: fn(&mut Writer<'_>) -> std::fmt::Result = |writer| match sim::node::stamp() {
        Some((now_ns, node)) => write!(writer, "{} {node}", sim::duration_text::readable(now_ns)),
        None => Ok(()),
    };
    let targets = builder::variable("RUST_LOG").and_then(|text| text.parse().ok());
    let targets = targets.unwrap_or_else(|| Targets::new().with_default(LevelFilter::INFO));
    // A second call changes nothing.
    let _ = tracing_subscriber::registry().with(fmt::layer().with_timer(stamp)).with(targets).try_init();
}
