//! Runs a plan in a sandbox: a watchdog enforces its budget, and panics are caught, so one run can't end a
//! batch.
#![expect(clippy::disallowed_types, reason = "a watchdog lives in real time")]

use crate::error::ScenarioError;
use crate::runner::{self, Options, RunReport, Until};
use crate::store::Store;
use serde::{Deserialize, Serialize};
use sim::history::Observer;
use sim::plan::Plan;
use sim::stack::Stack;
use sim::world::{CutOff, FreshChance, Limits};
use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::{Duration, Instant};

/// Polling interval of the watchdog.
const LOOK: Duration = Duration::from_millis(50);
/// Time for a run to stop when told to; after that its thread is abandoned.
const GRACE: Duration = Duration::from_secs(5);

/// Limits for one run.
#[derive(Clone, Copy, Debug)]
pub struct Budget {
    /// Real time.
    pub wall: Duration,
    /// Task polls. Stops a task that spins without time passing, after the same number of polls on every
    /// machine.
    pub polls: u64,
    /// Growth of the process's memory.
    pub memory_bytes: u64,
}

impl Default for Budget {
    fn default() -> Self {
        Self { wall: Duration::from_secs(300), polls: 2_000_000_000, memory_bytes: 4 << 30 }
    }
}

/// How a run ended.
pub enum Ending {
    /// Normally, or because the law to watch was broken.
    Ended(Box<RunReport>),
    /// It exceeded its budget.
    CutOff(Cut),
    /// hogwash or a law panicked.
    Bug(String),
}

/// The exceeded limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Cut {
    /// Polls: a task spins.
    Polls,
    /// Real time.
    Wall,
    /// Memory.
    Memory,
    /// Real time, and the run didn't stop when told to: a task loops without awaiting. Its thread is
    /// abandoned and keeps a core busy until the program ends.
    Stuck,
}

impl fmt::Display for Cut {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self {
            Self::Polls => "a task spins: the run exceeded its budget of polls",
            Self::Wall => "the run exceeded its budget of real time",
            Self::Memory => "the run exceeded its budget of memory",
            Self::Stuck => {
                "a task loops without awaiting: the run can't be stopped, and its thread is abandoned"
            }
        })
    }
}

/// Options of a run.
#[derive(Clone, Debug, Default)]
pub struct Sandbox {
    /// Its limits.
    pub budget: Budget,
    /// Where to store it.
    pub store: Option<Store>,
    /// Ends the run when this law is broken.
    pub until_broken: Option<String>,
    /// Reseeds randomness from a moment on.
    pub fresh_chance: Option<FreshChance>,
    /// Whether to trace random draws.
    pub trace: bool,
}

/// Runs `plan` within a budget.
///
/// # Errors
/// Those of [`runner::run`].
pub fn run(plan: &Plan, stack: &Arc<dyn Stack>, sandbox: &Sandbox) -> Result<Ending, ScenarioError> {
    run_observed(plan, stack, sandbox, Vec::new())
}

/// Like [`run`], with observers of its events.
///
/// # Errors
/// Those of [`runner::run`].
pub fn run_observed(
    plan: &Plan,
    stack: &Arc<dyn Stack>,
    sandbox: &Sandbox,
    observers: Vec<Box<dyn Observer>>,
) -> Result<Ending, ScenarioError> {
    run_until(plan, stack, sandbox, observers, &|| false)
}

/// Like [`run_observed`], but cut off once `is_over`.
pub(crate) fn run_until(
    plan: &Plan,
    stack: &Arc<dyn Stack>,
    sandbox: &Sandbox,
    observers: Vec<Box<dyn Observer>>,
    is_over: &dyn Fn() -> bool,
) -> Result<Ending, ScenarioError> {
    run_stoppable(plan, stack, sandbox, observers, is_over, &Arc::default())
}

/// Like [`run_until`]. An observer may set `stop`, which ends the run normally.
pub(crate) fn run_stoppable(
    plan: &Plan,
    stack: &Arc<dyn Stack>,
    sandbox: &Sandbox,
    observers: Vec<Box<dyn Observer>>,
    is_over: &dyn Fn() -> bool,
    stop: &Arc<AtomicBool>,
) -> Result<Ending, ScenarioError> {
    let limits = Limits {
        stop: Some(stop.clone()),
        polls: Some(sandbox.budget.polls),
        fresh_chance: sandbox.fresh_chance.into_iter().collect(),
        trace: sandbox.trace,
        progress: None,
    };
    let (sender, receiver) = mpsc::channel();
    let (plan, stack, owned) = (plan.clone(), stack.clone(), sandbox.clone());
    let thread = std::thread::Builder::new().name(format!("sandbox-{}", plan.seed)).spawn(move || {
        let options = Options {
            store: owned.store.as_ref(),
            observers,
            limits,
            until: owned.until_broken.as_deref().map_or(Until::Ended, Until::Broken),
        };
        // The receiver of an abandoned run is gone.
        let _ = sender.send(runner::run(&plan, &stack, options));
    });
    let thread = thread.expect("the machine has a thread to spare");
    let (begun, memory_bytes) = (Instant::now(), resident_bytes());
    let mut cut: Option<(Cut, Instant)> = None;
    loop {
        match receiver.recv_timeout(LOOK) {
            Ok(report) => return Ok(ending(report?, cut.map(|(cut, _)| cut))),
            Err(RecvTimeoutError::Disconnected) => {
                let payload = thread.join().expect_err("it ended without a report");
                return Ok(Ending::Bug(panic_text(payload.as_ref())));
            }
            Err(RecvTimeoutError::Timeout) => {}
        }
        let grown = resident_bytes().saturating_sub(memory_bytes) > sandbox.budget.memory_bytes;
        match cut {
            Some((_, at)) if at.elapsed() > GRACE => return Ok(Ending::CutOff(Cut::Stuck)),
            None if grown || begun.elapsed() > sandbox.budget.wall || is_over() => {
                cut = Some((if grown { Cut::Memory } else { Cut::Wall }, Instant::now()));
                stop.store(true, Ordering::Relaxed);
            }
            _ => {}
        }
    }
}

/// Calls `run`, and sets `stop` once the process has grown by most of the memory that the machine had to spare. Returns by how many
/// bytes, if it did.
pub fn within_memory<T>(stop: &AtomicBool, run: impl FnOnce() -> T) -> (T, Option<u64>) {
    let (before, most) = (resident_bytes(), available_bytes() / 4 * 3);
    let (running, ended) = mpsc::channel::<()>();
    std::thread::scope(|scope| {
        let watchdog = scope.spawn(move || {
            while ended.recv_timeout(LOOK) == Err(RecvTimeoutError::Timeout) {
                if resident_bytes().saturating_sub(before) > most {
                    stop.store(true, Ordering::Relaxed);
                    return Some(most);
                }
            }
            None
        });
        let result = run();
        drop(running);
        (result, watchdog.join().ok().flatten())
    })
}

/// The memory that the machine and the process's container have to spare; all if the system doesn't report it.
fn available_bytes() -> u64 {
    let read = |path: &str| std::fs::read_to_string(path).unwrap_or_default();
    let machine = read("/proc/meminfo");
    let machine = machine.lines().find_map(|line| line.strip_prefix("MemAvailable:")?.strip_suffix("kB"));
    let machine = machine.and_then(|kib| kib.trim().parse::<u64>().ok()).map(|kib| kib << 10);
    let container = read("/sys/fs/cgroup/memory.max").trim().parse().ok();
    machine.into_iter().chain(container).min().unwrap_or(u64::MAX)
}

fn ending(report: RunReport, cut: Option<Cut>) -> Ending {
    match (report.cut_off, cut) {
        (Some(CutOff::Polls), _) => Ending::CutOff(Cut::Polls),
        (Some(CutOff::Stopped), Some(cut)) => Ending::CutOff(cut),
        _ => Ending::Ended(Box::new(report)),
    }
}

fn panic_text(payload: &(dyn std::any::Any + Send)) -> String {
    let owned = payload.downcast_ref::<String>().cloned();
    owned.or_else(|| payload.downcast_ref::<&str>().map(ToString::to_string)).unwrap_or_default()
}

/// The process's resident memory; 0 if the system doesn't report it.
fn resident_bytes() -> u64 {
    const PAGE_BYTES: u64 = 4096;
    let statistics = std::fs::read_to_string("/proc/self/statm").unwrap_or_default();
    let pages = statistics.split(' ').nth(1).and_then(|pages| pages.parse::<u64>().ok());
    pages.unwrap_or(0) * PAGE_BYTES
}
