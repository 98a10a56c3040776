//! Runs a plan in a sandbox: a watchdog enforces its budget, and panics are caught, so one run can't end a
//! batch.

mod watchdog;

use crate::error::ScenarioError;
use crate::runner::{self, Options, RunReport, Until};
use crate::store::Store;
use crate::trunk::Trunks;
use serde::{Deserialize, Serialize};
use sim::duration_text::readable;
use sim::history::Observer;
use sim::plan::Plan;
use sim::stack::Stack;
use sim::world::{CutOff, FreshChance, Limits};
use std::fmt;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::Duration;
use watchdog::{LOOK, Watchdog};

/// Limits for one run.
#[derive(Clone, Copy, Debug)]
pub struct Budget {
    /// CPU time of its threads and programs together. It may be blocked for as long, too.
    pub cpu: Duration,
    /// Real time. By default there is no such limit, since the host's load would decide.
    pub wall: Duration,
    /// Task polls. Stops a task that spins without time passing, after the same number of polls on every
    /// machine.
    pub polls: u64,
    /// Memory of its simulation and its programs together.
    pub memory_bytes: u64,
}

impl Default for Budget {
    fn default() -> Self {
        Self {
            cpu: Duration::from_secs(600),
            wall: Duration::MAX,
            polls: 2_000_000_000,
            memory_bytes: 4 << 30,
        }
    }
}

impl Budget {
    /// For a run that has the host to itself: no limit but most of the memory that there is to spare.
    pub fn of_host() -> Self {
        Self {
            cpu: Duration::MAX,
            wall: Duration::MAX,
            polls: u64::MAX,
            memory_bytes: available_bytes() / 4 * 3,
        }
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

/// The exceeded limit, or what else has kept a run from its end.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", rename_all_fields = "kebab-case")]
pub enum Cut {
    /// Polls: a task spins.
    Polls,
    /// Real time.
    Wall,
    /// Memory.
    Memory,
    /// Another limit, and the run didn't stop when told to: a task loops without awaiting. Its thread is
    /// abandoned and keeps a core busy until the program ends.
    Stuck,
    /// CPU time.
    Cpu {
        /// The limit.
        limit_ns: u64,
    },
    /// Time in which it neither computed nor waited for a core: a task blocks its thread.
    Blocked {
        /// The limit.
        limit_ns: u64,
    },
    /// The host has interfered, as by a signal to one of its programs.
    Disturbed,
}

impl Cut {
    /// Whether another host might not have reached this limit, so that it is an error of the run and no failure of the system.
    pub fn is_error(self) -> bool {
        self != Self::Polls
    }
}

impl std::error::Error for Cut {}

impl fmt::Display for Cut {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self {
            Self::Cpu { limit_ns } => {
                let limit = readable(*limit_ns);
                return write!(formatter, "the run reached its limit of {limit} of CPU time (`--cpu-limit`)");
            }
            Self::Blocked { limit_ns } => {
                let limit = readable(*limit_ns);
                return write!(
                    formatter,
                    "a task blocks its thread: the run has hung for {limit} (`--cpu-limit`)"
                );
            }
            Self::Polls => "a task spins: the run exceeded its budget of polls",
            Self::Wall => "the run exceeded its budget of real time",
            Self::Memory => "the run exceeded its budget of memory (`--memory-limit`)",
            Self::Disturbed => "the host has killed a process of the run, by a signal or for lack of memory",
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
    /// The booted worlds that it may branch from.
    pub trunks: Option<Trunks>,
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

/// Makes the run of `attempt` again while the host disturbs it, a few times. `attempt` also returns what its observers have seen.
///
/// # Errors
/// Those of `attempt`.
pub fn undisturbed<T>(
    mut attempt: impl FnMut() -> Result<(Ending, T), ScenarioError>,
    is_over: &dyn Fn() -> bool,
) -> Result<(Ending, T), ScenarioError> {
    const ATTEMPTS: usize = 3;
    let mut made = attempt()?;
    for _ in 1..ATTEMPTS {
        if !matches!(made.0, Ending::CutOff(Cut::Disturbed)) || is_over() {
            break;
        }
        made = attempt()?;
    }
    Ok(made)
}

/// Like [`run_observed`], but cut off once `is_over`.
///
/// # Errors
/// Those of [`runner::run`].
pub fn run_until(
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
        ..Limits::default()
    };
    let (sender, receiver) = mpsc::channel();
    let (plan, stack, owned) = (plan.clone(), stack.clone(), sandbox.clone());
    let mut watchdog = Watchdog::new(sandbox.budget);
    let account = watchdog.account.clone();
    let thread = std::thread::Builder::new().name(format!("sandbox-{}", plan.seed)).spawn(move || {
        let options = Options {
            store: owned.store.as_ref(),
            observers,
            limits,
            until: owned.until_broken.as_deref().map_or(Until::Ended, Until::Broken),
        };
        let report = account.charge(|| match &owned.trunks {
            Some(trunks) => trunks.run(&plan, &stack, options),
            None => runner::run(&plan, &stack, options),
        });
        // Trunks must end with their owner, and not on a thread that nobody waits for.
        drop(owned);
        // The receiver of an abandoned run is gone.
        let _ = sender.send(report);
    });
    let thread = thread.expect("the machine has a thread to spare");
    loop {
        match receiver.recv_timeout(LOOK) {
            Ok(_) | Err(RecvTimeoutError::Disconnected) if watchdog.cut() == Some(Cut::Disturbed) => {
                return Ok(Ending::CutOff(Cut::Disturbed));
            }
            Ok(report) => return Ok(ending(report?, watchdog.cut())),
            Err(RecvTimeoutError::Disconnected) => {
                let payload = thread.join().expect_err("it ended without a report");
                return Ok(Ending::Bug(runner::panic_text(payload.as_ref())));
            }
            Err(RecvTimeoutError::Timeout) => {}
        }
        watchdog.look(stop, is_over());
        if let Some(cut) = watchdog.stuck() {
            return Ok(Ending::CutOff(cut));
        }
    }
}

/// Calls `run` on this thread, and sets `stop` once it exceeds `budget`, or with [`Cut::Wall`] once `is_over`. Returns which
/// limit it reached. `run` must count polls itself.
pub fn within<T>(
    budget: Budget,
    stop: &AtomicBool,
    is_over: &(dyn Fn() -> bool + Sync),
    run: impl FnOnce() -> T,
) -> (T, Option<Cut>) {
    let mut watchdog = Watchdog::new(budget);
    let account = watchdog.account.clone();
    std::thread::scope(|scope| {
        let (running, ended) = mpsc::channel::<()>();
        let watching = scope.spawn(move || {
            while ended.recv_timeout(LOOK) == Err(RecvTimeoutError::Timeout) {
                watchdog.look(stop, is_over());
            }
            watchdog.cut()
        });
        let result = account.charge(run);
        drop(running);
        (result, watching.join().ok().flatten())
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
        // A program was cut off in the run's last step.
        (None, Some(cut)) if report.is_error => Ending::CutOff(cut),
        _ => Ending::Ended(Box::new(report)),
    }
}
