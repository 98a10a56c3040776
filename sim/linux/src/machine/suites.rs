//! See [`crate::suites`].

use super::host::Host;
use super::inspect::running_host;
use super::page::{call, notice};
use super::process::Process;
use super::process::signals::bit;
use super::process::thread::Thread;
use super::stacks::go::{Goroutine, Tables};
use crate::inspect::Wait;
use crate::suites::{Author, Waiter};
use sim::fault::stalls::Frame;
use std::rc::Rc;
use std::time::Duration;

/// The least time that most reads of a monotonic clock take in a suite. It stands for the code between two reads: otherwise
/// a timer of a microsecond is never due at once, and Go sleeps a millisecond for it.
pub(super) const CLOCK_READ_NS: u64 = 1000;

/// The simulated CPU time after which a process counts as one that stays busy.
const BUSY_NS: u64 = 30_000_000;

/// What a goroutine does in a function whose name has these words.
const WAITS: [(&str, &str); 11] = [
    ("poll.runtime_", "waits for input or output"),
    ("time.Sleep", "sleeps"),
    ("runtime.chansend", "sends to a channel"),
    ("runtime.chanrecv", "receives from a channel"),
    ("runtime.selectgo", "waits in `select`"),
    ("runtime.block", "waits in an empty `select`"),
    ("SemacquireRWMutex", "locks a read-write mutex"),
    ("SemacquireMutex", "locks a mutex"),
    ("notifyListWait", "waits for a condition variable"),
    ("SemacquireWaitGroup", "waits for a wait group"),
    ("sync.runtime_Semacquire", "waits for a semaphore"),
];

/// The test `name` begins. Stalls and pauses start afresh.
pub fn begin_test(name: &str) {
    running_host().inspect(|host| host.begin_test(name));
}

/// The simulated CPU time of all programs, without the loops that are proved to spin. Those cost little real time.
pub fn busy_time() -> Duration {
    let of_host =
        |host: Rc<Host>| host.used_ns.borrow().values().sum::<u64>().saturating_sub(host.looped_ns.get());
    Duration::from_nanos(running_host().map_or(0, of_host))
}

/// A thread that is to wait before its next turn.
pub(super) struct Lingerer {
    pub(super) slot: usize,
    time: Duration,
    then: Box<dyn FnOnce()>,
}

/// Keeps the thread that has just printed a line from going on for `time`, or for less if the others stay busy. Then calls `then`.
pub fn hold_printer(time: Duration, then: Box<dyn FnOnce()>) {
    if let Some(host) = running_host() {
        let slot = host.shared.with(|page| page.running as usize);
        host.stalls.lingerer.replace(Some(Lingerer { slot, time, then }));
    }
}

/// The process that runs just now, and the slot of its thread.
fn running(host: &Host) -> Option<(Rc<Process>, usize)> {
    let slot = host.shared.with(|page| page.running as usize);
    Some((processes(host).into_iter().find(|process| process.threads.borrow().contains_key(&slot))?, slot))
}

/// Who prints a line just now.
pub fn author() -> Option<Author> {
    let (process, thread) = running_host().and_then(|host| running(&host))?;
    Some(Author { process: process.pid.get(), thread })
}

/// The calls of the goroutine that prints a line just now, if its program is written in Go.
pub fn printer() -> Vec<Frame> {
    let frames = |host: Rc<Host>| {
        let (process, slot) = running(&host)?;
        let (pid, caller) = (process.pid.get(), host.shared.slot(slot, |slot| slot.caller));
        Some(Tables::cached(pid)?.frames(pid, caller.map(|word| word as usize)))
    };
    running_host().and_then(frames).unwrap_or_default()
}

/// Sends `signal` to each process that has a handler for it.
pub fn signal_handlers(signal: i32) {
    let all = running_host().map(|host| processes(&host)).unwrap_or_default();
    let handlers = all.iter().filter(|process| process.dispositions.get().handled & bit(signal) != 0);
    handlers.for_each(|process| process.signal(signal));
}

/// The numbers of the goroutines of the first process.
pub fn goroutines() -> Vec<u64> {
    let of_first = |host: Rc<Host>| {
        let pid = processes(&host).first()?.pid.get();
        Some(Tables::cached(pid)?.goroutines(pid).iter().map(|goroutine| goroutine.number).collect())
    };
    running_host().and_then(of_first).unwrap_or_default()
}

/// The goroutines of programs in Go, and the threads of other programs.
pub fn waiters() -> Vec<Waiter> {
    let (mut all, processes) = (Vec::new(), running_host().map(|host| processes(&host)).unwrap_or_default());
    for (index, process) in processes.iter().enumerate() {
        let mut own = process.waiting_goroutines();
        if own.is_empty() {
            let threads = Vec::from_iter(process.threads.borrow().values().cloned());
            own = threads.iter().map(|thread| thread.as_waiter()).collect();
        } else if index > 0 {
            for waiter in &mut own {
                (waiter.name, waiter.own) = (format!("{} of process {}", waiter.name, process.number), None);
            }
        }
        all.append(&mut own);
    }
    all
}

fn processes(host: &Host) -> Vec<Rc<Process>> {
    let Ok(all) = host.processes.try_borrow() else { return Vec::new() };
    all.values().filter(|process| !process.is_over()).cloned().collect()
}

impl Process {
    /// Without those of the runtime itself.
    pub(super) fn waiting_goroutines(&self) -> Vec<Waiter> {
        let pid = self.pid.get();
        let Some(tables) = Tables::cached(pid) else { return Vec::new() };
        // A thread's registers are those of its last call, unless it was stopped in a loop. Frames count from return addresses.
        let pointers = |thread: &Rc<Thread>| {
            let [code, top, _] = self.host.shared.slot(thread.slot, |slot| slot.registers);
            (thread.last_call.get().number == notice::SPINS).then_some([code as usize + 1, top as usize])
        };
        let spinning = Vec::from_iter(self.threads.borrow().values().filter_map(pointers));
        let waiter = |goroutine: Goroutine| {
            let (number, frames) = (goroutine.number, tables.frames_of(pid, &goroutine, &spinning));
            let is_own = |frame: &Frame| !tables.is_of_library(pid, &frame.file);
            let inner = frames.iter().take_while(|frame| !is_own(frame));
            let known = inner
                .filter_map(|frame| WAITS.iter().find(|(words, ..)| frame.function.contains(words)))
                .next();
            let wait = if goroutine.is_waiting { known.map_or("waits", |(_, wait)| wait) } else { "runs" };
            let has_own = frames.iter().any(is_own);
            let (name, own) = (format!("goroutine {number}"), has_own.then_some(number));
            let is_shown = has_own || frames.iter().any(|frame| frame.function.starts_with("testing."));
            is_shown.then(|| Waiter { name, wait: wait.to_owned(), own, frames })
        };
        let mut all = tables.goroutines(pid);
        all.sort_by_key(|goroutine| goroutine.number);
        all.into_iter().filter_map(waiter).collect()
    }
}

impl Thread {
    pub(super) async fn linger(&self, Lingerer { time, then, .. }: Lingerer) {
        let used_ns = || self.process.host.used_cpu(self.process.number);
        let (before_ns, mut waited) = (used_ns(), Duration::ZERO);
        self.note_sleep(None);
        while waited < time && used_ns() - before_ns < BUSY_NS && !self.is_over() {
            let step = (waited / 2).max(Duration::from_millis(1)).min(time - waited);
            sim::time::sleep(step).await;
            waited += step;
        }
        self.note_waking();
        then();
    }

    fn as_waiter(&self) -> Waiter {
        let wait = match self.awaited().0 {
            Wait::Core => "computes".to_owned(),
            Wait::Time => "sleeps".to_owned(),
            Wait::Mutex(owner) => format!("locks a mutex that thread {owner} holds"),
            Wait::Thread(other) => format!("waits for the end of thread {other}"),
            Wait::Futex(_) => "waits for a lock, a channel or a condition variable".to_owned(),
            Wait::Child => "waits for a child process".to_owned(),
            _ => format!("waits in `{}`", call::name(self.last_call.get().number).unwrap_or("a call")),
        };
        let name = format!("thread {} ({})", self.number, self.process.name(Some(self.number)));
        let frames = self.frames(self.process.host.shared.slot(self.slot, |slot| slot.registers));
        Waiter { name, wait, own: None, frames }
    }
}
