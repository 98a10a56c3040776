//! A thread: runs it from one system call to the next.

use super::Process;
use super::spin::Stop;
use crate::End;
use crate::machine::errno::{Errno, INTERRUPTED};
use crate::machine::page::{call, notice};
use sim::trace;
use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::task::Waker;
use std::time::Duration;

/// CPU time per system call.
pub(crate) const CALL_NS: u64 = 1_000;
/// Minimum CPU time that is charged at once.
const CHARGE_NS: u64 = 50_000;
/// CPU time from which the charge isn't put off for a [`Reply::Open`].
const DEBT_NS_MAX: u64 = 2 * CHARGE_NS;
/// A thread that only makes calls without an effect waits for something. So that time passes quickly, each of these calls
/// takes this part of the time since the first one, up to a limit.
const SPIN_PART: u64 = 32;
const SPIN_NS_MAX: u64 = 64_000;
/// The same limit for a thread that spins without calls.
const LOOP_NS_MAX: u64 = 10_000_000;
/// The time in which such a thread fills the memory between two of `notice::GREW`: a loop that works for a given time must not
/// run out of memory because its rounds cost nothing.
const GROWTH_NS: u64 = 8_000_000;
/// Runtimes yield some hundred times before they sleep. That many need few hand-overs if no other thread can run.
const IDLE_YIELDS_MAX: u32 = 512;

pub(crate) struct Thread {
    pub(crate) process: Rc<Process>,
    pub(crate) slot: usize,
    /// Its simulated thread id.
    pub(crate) number: i32,
    /// Pending signals for this thread only, one bit each.
    pub(crate) pending: Cell<u64>,
    /// Address of a futex that is cleared when the thread ends.
    pub(crate) cleared: Cell<u64>,
    /// Address of its list of robust mutexes.
    pub(crate) robust_list: Cell<u64>,
    /// Number of times that it was woken at a futex since its last call of another kind.
    pub(crate) wakes: Cell<u32>,
    /// Where it was last found spinning.
    pub(crate) stop: RefCell<Stop>,
    pub(crate) stalls: crate::machine::stalls::OfThread,
    /// Wakes it from a wait that doesn't depend on its host.
    pub(crate) waker: RefCell<Option<Waker>>,
    gone: Cell<bool>,
    /// Whether it is in a call that may wait.
    pub(crate) is_waiting: Cell<bool>,
    /// Its last call, and the true time of that.
    pub(crate) last_call: Cell<Call>,
    pub(crate) called: Cell<Duration>,
    /// The epoll that it has last asked without waiting.
    pub(crate) polled: Cell<Option<u64>>,
    /// CPU time since the last call with an effect.
    spun_ns: Cell<u64>,
    /// Its yields in a row since another thread of the host last did something, and the host's number of calls then.
    yields: Cell<(u32, u64)>,
    /// CPU time so far, and the part that wasn't charged yet.
    pub(crate) used_ns: Cell<u64>,
    debt_ns: Cell<u64>,
}

/// A system call.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Call {
    pub(crate) number: i64,
    pub(crate) args: [u64; 6],
}

/// The world's answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Reply {
    /// This result.
    Answer(isize),
    /// The machine's answer to another call.
    Finish(i64, [u64; 6]),
    /// This descriptor, which the thread gets by an `openat` with these arguments. No other thread may run before.
    Open(i32, [u64; 6]),
    /// Deliver signals, and repeat the call.
    Repeat,
}

impl Reply {
    fn words(self) -> [u64; 2] {
        match self {
            Self::Answer(result) => [0, result as u64],
            Self::Open(descriptor, _) => [0, descriptor as u64],
            Self::Finish(number, _) => [1, number as u64],
            Self::Repeat => [2, 0],
        }
    }
}

impl Thread {
    /// The thread of `process` at `slot`. The first one has the process's id.
    pub(crate) fn new(process: &Rc<Process>, slot: usize) -> Rc<Self> {
        let is_first = process.threads.borrow().is_empty();
        let number = if is_first { process.number } else { process.host.next_number() };
        let thread = Rc::new(Self {
            process: process.clone(),
            slot,
            number,
            pending: Cell::new(0),
            cleared: Cell::new(0),
            robust_list: Cell::new(0),
            wakes: Cell::new(0),
            stop: RefCell::default(),
            stalls: Default::default(),
            waker: RefCell::default(),
            gone: Cell::new(false),
            is_waiting: Cell::new(false),
            last_call: Cell::new(Call { number: notice::ATTACHED, args: [0; 6] }),
            called: Cell::new(sim::control::now()),
            polled: Cell::new(None),
            spun_ns: Cell::new(0),
            yields: Cell::new((0, 0)),
            used_ns: Cell::new(0),
            debt_ns: Cell::new(0),
        });
        process.threads.borrow_mut().insert(slot, thread.clone());
        process.host.shared.slot(slot, |slot| {
            (slot.thread, slot.process) = (number, process.number);
            (slot.guarded, slot.raised_count, slot.pending, slot.idle_yields) = (0, 0, 0, 0);
            slot.reads = Default::default();
            slot.turn.store(1, std::sync::atomic::Ordering::Relaxed);
            slot.alive.store(1, std::sync::atomic::Ordering::Relaxed);
        });
        thread
    }

    /// Makes it check again whether it must wait.
    pub(crate) fn wake(&self) {
        self.note_waking();
        self.waker.take().into_iter().for_each(Waker::wake);
    }

    /// The machine has ended only this thread.
    pub(crate) fn is_gone(&self) {
        self.gone.set(true);
        self.wake();
    }

    /// Whether its process has ended, or runs another program without it.
    pub(crate) fn is_over(&self) -> bool {
        self.gone.get() || self.process.is_over()
    }

    /// It waits, so it wasn't spinning.
    pub(crate) fn rests(&self) {
        self.spun_ns.set(0);
    }

    /// Notes CPU time.
    pub(crate) fn works(&self, span_ns: u64) {
        self.used_ns.set(self.used_ns.get() + span_ns);
        self.debt_ns.set(self.debt_ns.get() + span_ns);
        self.process.host.use_cpu(self.process.number, span_ns);
    }

    /// Whether its next turn may follow at once, before its CPU time is charged.
    pub(crate) fn may_go_on(&self) -> bool {
        let runs = !self.is_over() && !self.process.is_stopped();
        runs && self.debt_ns.get() < DEBT_NS_MAX && !sim::fault::waits_for_calls()
    }

    /// Lets a thread that yields again and again do that without hand-overs, more often each time.
    fn allow_yields(&self, call: Call) {
        let host = &self.process.host;
        let mut allowed = 0;
        if call.number == call::sched_yield {
            let (count, calls) = self.yields.get();
            let count = if calls == host.calls.get() && host.computing.get() == 0 { count } else { 0 };
            allowed = if count < IDLE_YIELDS_MAX { count * 3 } else { 0 };
            self.yields.set((count.saturating_add(allowed + 1), host.calls.get()));
        } else if call.number != notice::LOOKED {
            host.calls.set(host.calls.get() + 1);
        }
        host.shared.slot(self.slot, |slot| slot.idle_yields = allowed);
    }

    /// Charges CPU time for the last call.
    async fn charge(&self, call: Call, answer: &Result<Reply, Errno>) {
        if has_effect(call.number, answer) {
            self.spun_ns.set(0);
            self.works(CALL_NS);
        } else if call.number == notice::SPINS {
            // Each check takes real time, so there should be few.
            let span_ns = self.spun_ns.get().clamp(CALL_NS, LOOP_NS_MAX);
            self.spun_ns.set(self.spun_ns.get() + span_ns);
            self.process.host.looped_ns.update(|looped_ns| looped_ns + span_ns);
            self.works(span_ns);
        } else {
            let span_ns = (self.spun_ns.get() / SPIN_PART).clamp(CALL_NS, SPIN_NS_MAX);
            self.spun_ns.set(self.spun_ns.get() + span_ns);
            let least_ns = match call.number {
                notice::LOOKED => u64::from(call.args[0] as u16) * CALL_NS + u64::from(call.args[1] as u32),
                notice::GREW if span_ns == SPIN_NS_MAX => GROWTH_NS,
                _ => 0,
            };
            self.works(span_ns.max(least_ns));
        }
        let computing = &self.process.host.computing;
        if computing.get() > 0 && matches!(call.number, call::sched_yield | notice::SPINS) {
            // It probably waits for one of these, and each look costs real time.
            self.works(CHARGE_NS.saturating_sub(self.debt_ns.get()));
        }
        if matches!(answer, Ok(Reply::Open(..))) {
            return;
        }
        if self.debt_ns.get() >= CHARGE_NS {
            let debt = Duration::from_nanos(self.debt_ns.take());
            computing.set(computing.get() + 1);
            if self.process.host.costs.is_at_work() && call.number != notice::LOOKED {
                // Linux lets a thread that needs little go first.
                sim::time::sleep(debt).await;
            } else {
                sim::cpu::run(debt, || ()).await;
            }
            computing.set(computing.get() - 1);
        }
        self.compute_after(call, answer).await;
    }
}

/// Whether a call did something, or a thread that waits might repeat it.
fn has_effect(number: i64, answer: &Result<Reply, Errno>) -> bool {
    match answer {
        Err(Errno(libc::EAGAIN)) => false,
        Ok(Reply::Answer(0)) => !matches!(
            number,
            notice::LOOKED
                | notice::GREW
                | notice::SPINS
                | call::sched_yield
                | call::poll
                | call::ppoll
                | call::select
                | call::pselect6
                | call::epoll_wait
                | call::epoll_pwait
                | call::epoll_pwait2
        ),
        _ => true,
    }
}

/// Runs `thread` from call to call, until it or its process has ended.
pub(crate) async fn live(thread: Rc<Thread>) {
    let process = thread.process.clone();
    let mut reply = Reply::Answer(0);
    loop {
        if process.is_over() || thread.gone.get() || process.host.figures.is_ending.get() {
            return;
        }
        if !matches!(reply, Reply::Open(..)) && thread.await_pause().await && thread.is_over() {
            return;
        }
        thread.await_continue().await;
        let Some(call) = thread.turn(reply) else { return };
        thread.last_call.set(call);
        if !thread.is_of_probe(call) {
            thread.note_call_meanwhile(call.number);
        }
        thread.called.set(sim::control::now());
        if call.number == call::exit_group {
            process.account_for_memory(call.number);
        }
        match call.number {
            call::exit_group if process.is_over() => return,
            call::exit_group => return thread.end_process(call.args[0]),
            call::exit => return thread.end(call.args[0]),
            call::futex => {}
            _ => thread.wakes.set(0),
        }
        trace::saw_call(|| thread.traced(call));
        process.account_for_memory(call.number);
        if process.is_over() {
            return;
        }
        thread.compute_before(call).await;
        if thread.is_over() {
            return;
        }
        // Immediately, because the futex must still have the value that the program saw.
        let answer = thread.answer_observed(call).await;
        if !thread.is_of_probe(call) {
            thread.charge(call, &answer).await;
        }
        thread.allow_yields(call);
        reply = thread.reply(call, answer);
        trace::saw(|| (thread.describe(call) + "'s result", digest(reply.words())));
    }
}

impl Thread {
    /// The answer to `call`, after signals.
    fn reply(&self, call: Call, answer: Result<Reply, Errno>) -> Reply {
        match answer {
            Ok(reply) => reply,
            Err(INTERRUPTED) if self.repeats(call.number) => Reply::Repeat,
            Err(INTERRUPTED) => Reply::Answer(-libc::EINTR as isize),
            Err(Errno(number)) => Reply::Answer(-number as isize),
        }
    }

    pub(crate) fn describe(&self, call: Call) -> String {
        let name = call::name(call.number).unwrap_or("a call of hogwash's library");
        format!("{} process {} `{name}`", self.process.host.name(), self.process.number)
    }

    /// What must be equal in all runs: a hash of the memory that the call reads, and its arguments. Except for the library's
    /// own calls, which may contain process ids of the machine.
    fn traced(&self, call: Call) -> (String, u64, Vec<u32>) {
        if call::name(call.number).is_none() {
            return (self.describe(call), digest([call.number as u64]), Vec::new());
        }
        let read = self.process.host.shared.slot(self.slot, |slot| {
            let read = meaning(call.number, &slot.data[..slot.lent as usize]);
            digest(read.iter().map(|byte| u64::from(*byte)))
        });
        (self.describe(call), read, super::arguments::used(call))
    }

    /// Ends it. The process continues unless it was the last thread.
    fn end(&self, code: u64) {
        let process = &self.process;
        if process.threads.borrow().len() == 1 {
            return self.end_process(code);
        }

        self.abandon_mutexes();
        self.leave();
        process.threads.borrow_mut().remove(&self.slot);
        if self.cleared.get() != 0 {
            self.poke(self.cleared.get(), &[0; 4]);
            self.wake_private(self.cleared.get(), usize::MAX);
        }
        process.host.sleepers.borrow().has_ended();
        process.host.end_idle_stall();
    }

    /// Ends its process, and waits for that on the machine.
    fn end_process(&self, code: u64) {
        self.process.return_memory();
        self.process.prepare_end();
        // Also if it only ends itself, since the first thread never ends on the machine.
        self.process.host.shared.slot(self.slot, |slot| slot.number = call::exit_group);
        self.let_go();
        let end = self.process.reap();
        self.process.finish(end.unwrap_or(End::Exited(i32::from(code as u8))));
    }
}

/// The part of `read`, the memory that a call reads, that matters: beyond the path of a Unix socket, it is
/// uninitialized.
fn meaning(number: i64, read: &[u8]) -> &[u8] {
    let is_path =
        matches!(number, call::connect | call::bind) && read.first() == Some(&(libc::AF_UNIX as u8));
    // An abstract name begins with a null.
    let end = read.iter().skip(3).position(|byte| is_path && *byte == 0);
    &read[..end.map_or(read.len(), |end| end + 3)]
}

/// A hash.
pub(crate) fn digest(words: impl IntoIterator<Item = u64>) -> u64 {
    let add = |hash: u64, word: u64| (hash ^ word).wrapping_mul(0x9E37_79B9_7F4A_7C15).rotate_left(23);
    words.into_iter().fold(0, add)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_ends_with_its_path() {
        let path = b"\x01\0/run/s\0garbage";
        assert_eq!(meaning(call::connect, path), b"\x01\0/run/s");
        assert_eq!(meaning(call::connect, b"\x01\0\0name\0garbage"), b"\x01\0\0name");
        assert_eq!(meaning(call::write, path), path);
        assert_eq!(meaning(call::connect, b"\x02\0\0\x50\x0a\0\0\x01"), b"\x02\0\0\x50\x0a\0\0\x01");
    }
}
