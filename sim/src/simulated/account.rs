//! Counts the host's CPU time and memory that a run uses, with its programs' processes, and notes whether the host disturbed it.
#![expect(clippy::disallowed_methods, reason = "the host's kernel counts it")]

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

/// The unit of times in `/proc`.
const TICK: Duration = Duration::from_millis(10);
const PAGE_BYTES: u64 = 4096;

thread_local! {
    static CURRENT: RefCell<Option<CpuAccount>> = const { RefCell::new(None) };
}

/// The CPU time of one run, for a watchdog on another thread. Simulations that a [charged](Self::charge) thread starts are
/// charged too.
#[derive(Clone, Debug)]
pub struct CpuAccount(Arc<Shared>);

#[derive(Debug)]
struct Shared {
    limit: Duration,
    is_closed: AtomicBool,
    is_disturbed: AtomicBool,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    /// Of threads and processes that have ended.
    ended: Duration,
    /// By their folders in `/proc`: their CPU time when they joined, and whether they run a simulation.
    threads: BTreeMap<PathBuf, (Duration, bool)>,
    /// With the memory that each had when it joined, which a fork shares with its parent.
    processes: BTreeMap<i32, u64>,
    /// The page faults of each thread at the last [reading](CpuAccount::new_page_faults), or when it joined.
    page_faults: BTreeMap<PathBuf, u64>,
}

/// Ends the charging of a thread, also after a panic.
struct Charged {
    account: CpuAccount,
    outer: Option<CpuAccount>,
    thread: Option<PathBuf>,
}

impl Drop for Charged {
    fn drop(&mut self) {
        CURRENT.set(self.outer.take());
        let mut state = self.account.state();
        if let Some((thread, (before, _))) =
            self.thread.as_ref().and_then(|own| state.threads.remove_entry(own))
        {
            state.page_faults.remove(&thread);
            state.ended += cpu_time(&thread).saturating_sub(before);
        }
    }
}

impl CpuAccount {
    /// For a run that may use `limit`. Its watchdog enforces that.
    pub fn new(limit: Duration) -> Self {
        let (is_closed, is_disturbed, state) = Default::default();
        Self(Arc::new(Shared { limit, is_closed, is_disturbed, state }))
    }

    /// The account that this thread is charged to.
    pub fn current() -> Option<Self> {
        CURRENT.with_borrow(Clone::clone)
    }

    pub(super) fn is_current(&self) -> bool {
        Self::current().is_some_and(|current| Arc::ptr_eq(&current.0, &self.0))
    }

    /// Calls `work`, and charges this thread meanwhile.
    pub fn charge<T>(&self, work: impl FnOnce() -> T) -> T {
        self.charge_thread(false, work)
    }

    pub(super) fn charge_thread<T>(&self, simulates: bool, work: impl FnOnce() -> T) -> T {
        let thread = std::fs::read_link("/proc/thread-self").ok().map(|own| Path::new("/proc").join(own));
        self.state().threads.extend(thread.iter().map(|own| (own.clone(), (cpu_time(own), simulates))));
        self.state().page_faults.extend(thread.iter().map(|own| (own.clone(), page_faults(own))));
        let _charged = Charged { account: self.clone(), outer: CURRENT.replace(Some(self.clone())), thread };
        work()
    }

    /// Charges the host's process with this ID.
    pub fn add_process(&self, id: i32) {
        self.state().processes.insert(id, private_bytes(&folder(id)));
    }

    /// That process ends, and has `used` so much.
    pub fn end_process(&self, id: i32, used: Duration) {
        let mut state = self.state();
        if state.processes.remove(&id).is_some() {
            state.ended += used;
        }
    }

    /// The CPU time that the run may use.
    pub fn limit(&self) -> Duration {
        self.0.limit
    }

    /// The CPU time so far; `None` if the host doesn't report it.
    pub fn used(&self) -> Option<Duration> {
        Path::new("/proc/thread-self/stat").exists().then(|| {
            let state = self.state();
            let threads =
                state.threads.iter().map(|(own, (before, _))| cpu_time(own).saturating_sub(*before));
            state.ended + threads.chain(state.processes.keys().map(|id| cpu_time(&folder(*id)))).sum()
        })
    }

    /// The memory that its processes have taken since they joined.
    pub fn process_bytes(&self) -> u64 {
        let processes = self.state().processes.clone();
        processes.into_iter().map(|(id, before)| private_bytes(&folder(id)).saturating_sub(before)).sum()
    }

    /// The page faults of its threads since the last call.
    pub fn new_page_faults(&self) -> u64 {
        let read = |(thread, before): (&PathBuf, &mut u64)| {
            let now = page_faults(thread);
            now.saturating_sub(std::mem::replace(before, now))
        };
        self.state().page_faults.iter_mut().map(read).sum()
    }

    /// The memory of hogwash's own process, and its page faults so far; zeros if the host doesn't report them.
    pub fn own_memory() -> (u64, u64) {
        let own = Path::new("/proc/self");
        (private_bytes(own), page_faults(own))
    }

    /// The host has interfered with the run, as by a signal to one of its programs. So the run is no result.
    pub fn disturb(&self) {
        self.0.is_disturbed.store(true, Ordering::SeqCst);
    }

    /// Whether it was [disturbed](Self::disturb).
    pub fn is_disturbed(&self) -> bool {
        self.0.is_disturbed.load(Ordering::SeqCst)
    }

    /// Whether the run that this thread is charged to was disturbed.
    pub fn is_current_disturbed() -> bool {
        Self::current().is_some_and(|account| account.is_disturbed())
    }

    /// Whether it has a simulation, and nothing of it runs or waits for a core. A run that waits for another one has none.
    pub fn is_blocked(&self) -> bool {
        let state = self.state();
        state.threads.values().any(|(_, simulates)| *simulates)
            && !state.threads.keys().any(|thread| is_runnable(thread))
            && !state.processes.keys().any(|id| Self::can_run(*id))
    }

    /// Whether a thread of the host's process with this ID runs, or would on a host without other load.
    pub fn can_run(id: i32) -> bool {
        let mut threads = std::fs::read_dir(folder(id).join("task")).into_iter().flatten().flatten();
        threads.any(|thread| is_runnable(&thread.path()))
    }

    /// The run is cut off, so nothing need wait for its programs.
    pub fn close(&self) {
        self.0.is_closed.store(true, Ordering::Relaxed);
    }

    /// Whether it was [closed](Self::close).
    pub fn is_closed(&self) -> bool {
        self.0.is_closed.load(Ordering::Relaxed)
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn folder(id: i32) -> PathBuf {
    format!("/proc/{id}").into()
}

/// The fields of a task's `stat` that follow its name, which may contain anything.
fn fields(task: &Path) -> String {
    let all = std::fs::read(task.join("stat")).unwrap_or_default();
    String::from_utf8_lossy(all.rsplit(|byte| *byte == b')').next().unwrap_or_default()).into_owned()
}

fn cpu_time(task: &Path) -> Duration {
    // In user mode, and in the kernel.
    TICK * fields(task).split_whitespace().skip(11).take(2).flat_map(str::parse::<u32>).sum()
}

fn page_faults(task: &Path) -> u64 {
    fields(task).split_whitespace().nth(7).and_then(|count| count.parse().ok()).unwrap_or(0)
}

/// The resident memory of a process, without mapped files.
fn private_bytes(process: &Path) -> u64 {
    let text = std::fs::read_to_string(process.join("statm")).unwrap_or_default();
    let pages = |index| text.split(' ').nth(index).and_then(|pages| pages.parse::<u64>().ok()).unwrap_or(0);
    pages(1).saturating_sub(pages(2)) * PAGE_BYTES
}

fn is_runnable(thread: &Path) -> bool {
    // `D` waits for the host's disk.
    matches!(fields(thread).split_whitespace().next(), Some("R" | "D"))
}

#[cfg(test)]
#[cfg(target_os = "linux")]
mod tests {
    use super::*;

    #[test]
    fn a_thread_is_charged_for_what_it_computes_meanwhile() {
        let account = CpuAccount::new(Duration::MAX);
        let spin = |more: Duration| {
            let own = Path::new("/proc/thread-self");
            let until = cpu_time(own) + more;
            while cpu_time(own) < until {}
        };
        spin(20 * TICK);
        account.charge(|| spin(3 * TICK));
        spin(20 * TICK);
        let used = account.used().unwrap();
        assert!((3 * TICK..20 * TICK).contains(&used), "{used:?}");
    }

    #[test]
    fn a_process_that_sleeps_cannot_run() {
        assert!(CpuAccount::can_run(std::process::id() as i32), "this thread runs");
        let mut sleeper = std::process::Command::new("sleep").arg("1000").spawn().unwrap();
        // It has to be loaded first.
        let sleeps = (0..10_000).any(|_| {
            std::thread::sleep(Duration::from_millis(1));
            !CpuAccount::can_run(sleeper.id() as i32)
        });
        sleeper.kill().unwrap();
        sleeper.wait().unwrap();
        assert!(sleeps);
    }
}
