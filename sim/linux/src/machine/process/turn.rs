//! Lets a thread run, and waits in real time for its next system call.

use super::launch::ended;
use super::signals::Dispositions;
use super::thread::{Call, Reply, Thread};
use crate::machine::page::{notice, order};
use crate::machine::time::now;
use crate::machine::{branch, requirements};
use crate::{End, Refusal};
use sim::duration_text::readable;
use sim::world::CpuAccount;
use std::sync::atomic::AtomicU32;
use std::sync::atomic::Ordering::{Acquire, Release};
use std::time::Duration;

/// Interval of the check whether the process still exists.
const SHORT: Duration = Duration::from_micros(100);
const LOOK: Duration = Duration::from_millis(20);
/// Limit of CPU time between two system calls, which normally take microseconds. A tenth of the run's limit, if that is more.
const COMPUTES: Duration = Duration::from_secs(60);
/// Limit of the time in one turn for which the host's kernel blocks a process. Waiting for a core or a disk doesn't count.
const BLOCKS: Duration = Duration::from_secs(9);

impl Thread {
    /// Passes the thread the answer to its last call, runs it, and returns its next call; `None` if its
    /// process has ended.
    pub(crate) fn turn(&self, reply: Reply) -> Option<Call> {
        let host = &self.process.host;
        let Some(mut watch) = self.watch_turn() else {
            return Some(Call { number: notice::SPINS, args: [0; 6] });
        };
        self.prepare_sites();
        self.pass_signals();
        self.promise(reply);
        self.process.lend_streams();
        host.shared.slot(self.slot, |slot| {
            (slot.order, slot.result) = match reply {
                Reply::Answer(result) => (order::ANSWER, result as i64),
                Reply::Open(descriptor, args) => {
                    slot.args = args;
                    (order::OPEN, descriptor.into())
                }
                Reply::Repeat => (order::REPEAT, 0),
                Reply::Finish(number, args) => {
                    (slot.number, slot.args) = (number, args);
                    (order::FINISH, 0)
                }
            };
        });
        let ahead_ns = self.give_turn();
        let came_back = self.await_stop(watch.first(), watch.longest(LOOK), |computed| watch.check(computed));
        self.leave_sites();
        self.works(host.ahead_ns() - ahead_ns);
        self.process.take_streams(self);
        if let Some(refusal) = self.host_shortage() {
            branch::give_up(&refusal);
            host.finish(Err(refusal));
            return None;
        }
        if !came_back {
            return None;
        }
        let call = host.shared.slot(self.slot, |slot| {
            let (handled, ignored, restarted) = (slot.handled, slot.ignored, slot.restarted);
            self.process.dispositions.set(Dispositions { handled, ignored, restarted });
            Call { number: slot.number, args: slot.args }
        });
        if let Reply::Open(descriptor, _) = reply
            && let Err(refusal) = self.confirm_open(descriptor, call)
        {
            host.finish(Err(refusal));
            return None;
        }
        Some(call)
    }

    /// Makes the thread execute a system call on the machine.
    pub(crate) fn perform(&self, number: i64, args: [u64; 6]) -> isize {
        self.order(order::PERFORM, number, args)
    }

    /// Like [`Thread::perform`], for any order with a result.
    pub(crate) fn order(&self, order: u32, number: i64, args: [u64; 6]) -> isize {
        if self.process.is_over() {
            return -libc::ESRCH as isize;
        }
        self.begin_order(order, number, args);
        if self.await_turn() { self.ordered() } else { -libc::ESRCH as isize }
    }

    /// Makes the thread start an order.
    pub(crate) fn begin_order(&self, order: u32, number: i64, args: [u64; 6]) {
        self.process.note_lock(number, args);
        let shared = &self.process.host.shared;
        shared.slot(self.slot, |slot| {
            (slot.order, slot.number, slot.args) = (order, number, args);
            // This turn hides whether other threads have run since its call.
            slot.free = -1;
        });
        self.give_turn();
    }

    /// The result of the thread's last order; 0 if it runs a new program.
    pub(crate) fn ordered(&self) -> isize {
        self.process
            .host
            .shared
            .slot(self.slot, |slot| if slot.number == notice::PERFORMED { slot.result as isize } else { 0 })
    }

    /// Whether the thread has stopped, after a short wait.
    pub(crate) fn has_handed_over(&self) -> bool {
        let turn = self.process.host.shared.turn(self.slot);
        wait_at(turn, 1, SHORT);
        turn.load(Acquire) == 0
    }

    /// Lets the thread run. Returns how far its clock is [ahead](crate::machine::host::Host::ahead_ns).
    fn give_turn(&self) -> u64 {
        self.process.thawed();
        let host = &self.process.host;
        let (monotonic_ns, wall) = (now(false).as_nanos() as u64, now(true));
        let process_ns = host.used_cpu(self.process.number);
        host.shared.slot(self.slot, |slot| {
            (slot.thread_ns, slot.process_ns) = (self.used_ns.get(), process_ns);
            slot.memory_bytes = self.process.footprint.last_bytes();
            let [users, groups] = self.process.ids.get();
            slot.ids = [users[0], users[1], groups[0], groups[1]];
        });
        let ahead_ns = host.shared.with(|page| {
            page.running = self.slot as u32;
            page.ahead_ns = page.ahead_ns.saturating_sub(monotonic_ns.saturating_sub(page.monotonic_ns));
            (page.monotonic_ns, page.wall_ns) = (monotonic_ns, wall.as_nanos() as u64);
            page.sleepers = host.sleepers.borrow().count();
            page.ahead_ns
        });
        super::counter::hide();
        give(host.shared.turn(self.slot));
        ahead_ns
    }

    /// Waits until the thread stops. False if the process has ended.
    pub(crate) fn await_turn(&self) -> bool {
        let has_stopped = self.await_stop(LOOK, LOOK, |_| false);
        self.leave_sites();
        has_stopped
    }

    /// Waits until the thread stops. After `first`, and then at intervals that grow to `longest`, it calls `check` with the CPU time
    /// since the start of this turn, until that returns whether the thread will stop soon.
    fn await_stop(
        &self,
        first: Duration,
        longest: Duration,
        mut check: impl FnMut(Duration) -> bool,
    ) -> bool {
        let host = &self.process.host;
        let turn = host.shared.turn(self.slot);
        let pid = self.process.pid.get();
        let (mut begun, mut interval, mut stops, mut blocked) = (None, first, false, Duration::ZERO);
        loop {
            if turn.load(Acquire) != 0 {
                wait_at(turn, 1, interval);
            }
            if turn.load(Acquire) == 0 {
                if !self.has_mapped_code() && !self.process.asks_for_memory_check() && !self.has_met_site() {
                    return true;
                }
                give(turn);
                continue;
            }
            interval = (interval * 2).min(longest);
            if ended(pid) {
                // What it wrote before it crashed.
                self.process.take_streams(self);
                if let Some(end) = self.process.reap() {
                    // A write through a map has found no room.
                    if end == End::Signalled(libc::SIGBUS) {
                        requirements::full_disk().into_iter().for_each(branch::give_up);
                    }
                    self.process.finish(end);
                }
                return false;
            }
            if host.is_debugged.get() && super::super::inspect::is_traced(pid) {
                continue;
            }
            let now = computed(pid);
            let begun = begun.get_or_insert(now);
            let used = first + now.saturating_sub(*begun);
            stops = stops || check(used);
            // A check's single steps aren't the program's work. Else each check would earn a longer one.
            *begun += computed(pid).saturating_sub(now);
            // Looks are counted, since the clock goes on while hogwash is suspended.
            if interval == longest && !CpuAccount::can_run(pid) {
                blocked += longest;
            }
            // It may have handed over meanwhile, and sleep for that reason.
            if let Some(why) = given_up(used, blocked).filter(|_| turn.load(Acquire) != 0) {
                let mut refusal =
                    Refusal::new(format!("process {} of {} {why}", self.process.number, host.name()));
                refusal.is_endless = used > COMPUTES && blocked <= BLOCKS;
                host.finish(Err(refusal));
                return false;
            }
        }
    }

    /// Lets an ending thread run for the last time, and waits for its end on the machine.
    pub(crate) fn leave(&self) {
        self.let_go();
        let alive = self.process.host.shared.alive(self.slot);
        while alive.load(Acquire) != 0 && !ended(self.process.pid.get()) {
            wait_at(alive, alive.load(Acquire), LOOK);
        }
    }

    /// Lets the thread run for the last time.
    pub(crate) fn let_go(&self) {
        give(self.process.host.shared.turn(self.slot));
    }
}

/// Why a turn that has `used` so much CPU time, and was `blocked` for so long, isn't waited for any longer.
fn given_up(used: Duration, blocked: Duration) -> Option<String> {
    let account = branch::account();
    let limit = account.as_ref().map(CpuAccount::limit).filter(|limit| *limit < Duration::MAX);
    let most = COMPUTES.max(limit.unwrap_or_default() / 10);
    let length = |time: Duration| readable(time.as_nanos() as u64);
    match () {
        () if account.is_some_and(|account| account.is_closed()) => {
            Some("is cut off with its run".to_owned())
        }
        () if used > most => Some(format!(
            "has used {} of CPU time without a system call, which is the limit: a tenth of `--cpu-limit`, and a minute at least",
            length(most)
        )),
        () if blocked > BLOCKS => Some(format!(
            "hangs: the host has blocked it for {} outside the simulation, which is the limit",
            length(BLOCKS)
        )),
        () => None,
    }
}

fn give(turn: &AtomicU32) {
    turn.store(1, Release);
    // SAFETY: wakes the thread that waits for the word.
    unsafe { libc::syscall(libc::SYS_futex, turn.as_ptr(), libc::FUTEX_WAKE, 1, 0, 0, 0) };
}

/// Waits while `word` is `value`, at most for `limit`.
fn wait_at(word: &AtomicU32, value: u32, limit: Duration) {
    let limit = libc::timespec { tv_sec: 0, tv_nsec: limit.subsec_nanos().into() };
    // SAFETY: reads the word and the time, both of which live longer.
    unsafe { libc::syscall(libc::SYS_futex, word.as_ptr(), libc::FUTEX_WAIT, value, &raw const limit, 0, 0) };
}

/// A process's CPU time. It asks the kernel, since libc's clocks are simulated here.
pub(crate) fn computed(pid: i32) -> Duration {
    // The kernel's id of another process's CPU clock.
    let clock = !pid << 3 | 2;
    let mut time = libc::timespec { tv_sec: 0, tv_nsec: 0 };
    // SAFETY: writes the time.
    unsafe { libc::syscall(libc::SYS_clock_gettime, clock, &raw mut time) };
    Duration::new(time.tv_sec.unsigned_abs(), u32::try_from(time.tv_nsec).unwrap_or(0))
}
