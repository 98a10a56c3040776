//! Delivery of signals.

use super::Process;
use super::thread::Thread;
use crate::End;
use crate::machine::errno::{Answer, Errno};
use crate::machine::host::Host;
use crate::machine::page::{RAISED, Raised, call};
use bytes::Bytes;
use std::rc::Rc;
use std::task::Poll;

/// A process's signal handling, one bit per signal.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Dispositions {
    pub(crate) handled: u64,
    pub(crate) ignored: u64,
    /// Interrupted calls start again after these.
    pub(crate) restarted: u64,
}

/// A pending signal with its cause.
#[derive(Clone, Copy)]
pub(crate) struct Pending {
    raised: Raised,
    /// The id of the thread that gets it; `None`: any.
    thread: Option<i32>,
}

/// Signals that are ignored by default.
const QUIET: u64 = bit(libc::SIGCHLD) | bit(libc::SIGURG) | bit(libc::SIGWINCH) | bit(libc::SIGCONT);
/// Signals that stop a process by default.
const STOPS: u64 = bit(libc::SIGSTOP) | bit(libc::SIGTSTP) | bit(libc::SIGTTIN) | bit(libc::SIGTTOU);
/// The first real-time signal, of which each one is queued.
const QUEUED: i32 = 32;
/// Maximum number of queued signals of a process.
const QUEUE_MAX: usize = 4096;

pub(crate) const fn bit(signal: i32) -> u64 {
    1 << (signal - 1)
}

/// A signal without a sender.
pub(crate) fn from_kernel(signal: i32) -> Raised {
    Raised { signal, code: libc::SI_KERNEL, ids: [0; 2], value: 0 }
}

impl Host {
    /// Sends a signal of the kernel's to a process, or to a group if `owner` is negative.
    pub(crate) fn signal_owner(&self, owner: i32, signal: i32) {
        let is_meant = |process: &&Rc<Process>| {
            process.number == owner || process.has_thread(owner) || -process.group.get() == owner
        };
        let meant: Vec<_> = self.processes.borrow().values().filter(is_meant).cloned().collect();
        meant.iter().for_each(|process| process.signal(signal));
    }
}

impl Process {
    /// The program has set the action of `signal`, with these flags.
    pub(crate) fn has_new_action(&self, signal: i32, flags: u64) -> isize {
        if signal == libc::SIGCHLD {
            self.family.flags.set(flags as i32);
        }
        let Dispositions { handled, ignored, .. } = self.dispositions.get();
        if (1..=64).contains(&signal) {
            self.forget_pending((ignored | QUIET) & !handled & bit(signal));
        }
        0
    }

    /// Adds overruns to the signal of a timer. Returns their number; `None` if that signal isn't pending.
    pub(crate) fn overrun(&self, timer: i32, count: i32) -> Option<i32> {
        let mut queue = self.queue.borrow_mut();
        let pending = queue
            .iter_mut()
            .find(|pending| pending.raised.code == libc::SI_TIMER && pending.raised.ids[0] == timer)?;
        pending.raised.ids[1] = pending.raised.ids[1].saturating_add(count);
        Some(pending.raised.ids[1])
    }

    pub(crate) fn ignores(&self, signal: i32) -> bool {
        self.dispositions.get().ignored & bit(signal) != 0
    }

    /// Whether it handles `signal`, can't ignore it, or blocks it in order to wait for it.
    pub(crate) fn expects(&self, signal: i32) -> bool {
        let blocked = self.threads.borrow().values().fold(0, |all, thread| all | thread.blocked());
        (self.dispositions.get().handled | blocked | bit(libc::SIGKILL)) & bit(signal) != 0
    }

    pub(crate) fn is_stopped(&self) -> bool {
        self.stopped.get() != 0
    }

    /// Sends a signal of the kernel's.
    pub(crate) fn signal(&self, signal: i32) {
        self.send(from_kernel(signal), None);
    }

    /// Sends a signal to `thread`, or to one that doesn't block it, or to the first one that unblocks it.
    pub(crate) fn send(&self, raised: Raised, thread: Option<i32>) {
        let signal = raised.signal;
        if self.end.get().is_some() {
            return;
        }
        if signal == libc::SIGKILL {
            self.prepare_end();
            self.kill();
            self.reap();
            return self.finish(End::Signalled(signal));
        }
        let bit = bit(signal);
        if signal == libc::SIGCONT {
            self.forget_pending(STOPS);
            self.go_on();
        }
        let Dispositions { handled, ignored, .. } = self.dispositions.get();
        let mut threads = self.threads.borrow().values().cloned().collect::<Vec<_>>();
        // Linux prefers the first thread.
        threads.sort_by_key(|thread| thread.number);
        let mut meant =
            threads.iter().filter(|other| thread.is_none_or(|thread| other.number == thread)).peekable();
        let first_blocks = meant.peek().is_some_and(|thread| thread.blocked() & bit != 0);
        let does_nothing = handled & bit == 0 && (ignored | QUIET) & bit != 0;
        if STOPS & bit != 0
            && (signal == libc::SIGSTOP || handled & bit == 0 && !does_nothing && !first_blocks)
        {
            self.forget_pending(self::bit(libc::SIGCONT));
            return self.stop(signal);
        }
        // Blocked signals stay pending, since a `signalfd` may read them.
        if does_nothing && !first_blocks {
            return;
        }
        let target = meant.find(|thread| thread.blocked() & bit == 0).map(|thread| thread.number).or(thread);
        let target = target.filter(|_| !does_nothing || thread.is_some());
        let is_pending = |other: &Pending| other.raised.signal == signal && other.thread == target;
        let mut queue = self.queue.borrow_mut();
        if (signal >= QUEUED || !queue.iter().any(is_pending)) && queue.len() < QUEUE_MAX {
            queue.push(Pending { raised, thread: target });
        }
        drop(queue);
        self.note_pending();
        threads.iter().for_each(|thread| thread.wake());
        self.host.waker.wake_by_ref();
    }

    /// Updates the sets of pending signals.
    fn note_pending(&self) {
        let queue = self.queue.borrow();
        let of = |thread: Option<i32>| {
            queue
                .iter()
                .filter(|pending| pending.thread == thread)
                .fold(0, |set, pending| set | bit(pending.raised.signal))
        };
        self.pending.set(of(None));
        for thread in self.threads.borrow().values() {
            thread.pending.set(of(Some(thread.number)));
        }
    }

    fn forget_pending(&self, set: u64) {
        self.queue.borrow_mut().retain(|pending| bit(pending.raised.signal) & set == 0);
        self.note_pending();
    }

    /// Takes the lowest pending signal of `set`, for `thread` or any.
    fn take(&self, set: u64, thread: i32) -> Option<Raised> {
        let mut queue = self.queue.borrow_mut();
        let is_due = |(_, pending): &(usize, &Pending)| {
            bit(pending.raised.signal) & set != 0 && pending.thread.is_none_or(|target| target == thread)
        };
        let (place, _) = queue
            .iter()
            .enumerate()
            .filter(is_due)
            .min_by_key(|(place, pending)| (pending.raised.signal, *place))?;
        let taken = queue.remove(place);
        drop(queue);
        self.note_pending();
        Some(taken.raised)
    }

    /// Stops all threads before their next step.
    fn stop(&self, signal: i32) {
        if self.stopped.replace(signal) == 0 {
            self.tell_parent(libc::CLD_STOPPED, signal);
        }
    }

    fn go_on(&self) {
        if self.stopped.replace(0) != 0 {
            self.tell_parent(libc::CLD_CONTINUED, libc::SIGCONT);
        }
    }

    /// Notes a change for `wait4` and `waitid`, and sends SIGCHLD.
    fn tell_parent(&self, code: i32, status: i32) {
        self.change.set(Some((code, status)));
        if let Some(parent) = self.host.process(self.parent.get())
            && parent.family.flags.get() & libc::SA_NOCLDSTOP == 0
        {
            parent.send(self.child_signal(code, status), None);
        }
        self.host.waker.wake_by_ref();
    }

    /// The SIGCHLD for its parent.
    pub(crate) fn child_signal(&self, code: i32, status: i32) -> Raised {
        Raised {
            signal: libc::SIGCHLD,
            code,
            ids: [self.number, self.ids.get()[0][0] as i32],
            value: status as u64,
        }
    }
}

impl Thread {
    pub(crate) fn blocked(&self) -> u64 {
        self.process.host.shared.slot(self.slot, |slot| slot.blocked)
    }

    /// Sends a signal to this thread only, for what its call did.
    pub(crate) fn raise(&self, signal: i32) {
        let ids = [self.process.number, self.process.ids.get()[0][0] as i32];
        self.process.send(Raised { signal, code: libc::SI_USER, ids, value: 0 }, Some(self.number));
    }

    /// Signals to deliver to this thread now.
    fn due(&self) -> u64 {
        (self.pending.get() | self.process.pending.get()) & !self.blocked()
    }

    pub(crate) fn is_interrupted(&self) -> bool {
        self.due() != 0 || self.is_over()
    }

    /// Passes the signals to deliver to the thread when it runs next, and the set of the others.
    pub(crate) fn pass_signals(&self) {
        // A thread with a stack of the library's keeps its signal until the end of a call that takes several turns.
        let (mut taken, mut count, most) = self.process.host.shared.slot(self.slot, |slot| {
            (slot.raised, slot.raised_count as usize, if slot.has_own_stack == 0 { RAISED } else { 1 })
        });
        // A thread that has stalled before a call must not take the signal that is to interrupt that call.
        let last = self.last_call.get();
        let takes_signals = last.number != crate::machine::page::notice::STALLED || last.args[0] != 0;
        while takes_signals
            && count < most
            && let Some(raised) = self.process.take(!self.blocked(), self.number)
        {
            let Dispositions { handled, ignored, .. } = self.process.dispositions.get();
            let by_default = bit(raised.signal) & !(handled | ignored | QUIET);
            if by_default & STOPS != 0 {
                self.process.stop(raised.signal);
                continue;
            }
            if by_default != 0 {
                self.process.prepare_end();
            }
            self.process.note_given(raised.signal);
            taken[count] = raised;
            count += 1;
        }
        let pending = self.pending.get() | self.process.pending.get();
        self.process.host.shared.slot(self.slot, |slot| {
            (slot.raised, slot.raised_count, slot.pending) = (taken, count as u32, pending);
        });
    }

    /// Waits while its process is stopped.
    pub(crate) async fn await_continue(&self) {
        std::future::poll_fn(|context| {
            if !self.process.is_stopped() || self.process.is_over() {
                return Poll::Ready(());
            }
            self.process.host.changes.add(context.waker());
            Poll::Pending
        })
        .await;
    }

    /// Whether an interrupted call starts again after the pending signals.
    pub(crate) fn repeats(&self, number: i64) -> bool {
        let once = matches!(
            number,
            call::epoll_wait
                | call::epoll_pwait
                | call::epoll_pwait2
                | call::poll
                | call::ppoll
                | call::select
                | call::pselect6
                | call::nanosleep
                | call::clock_nanosleep
                | call::pause
                | call::rt_sigsuspend
                | call::rt_sigtimedwait
                | call::semop
                | call::semtimedop
                | call::msgsnd
                | call::msgrcv
        );
        let Dispositions { handled, restarted, .. } = self.process.dispositions.get();
        let stopping = self.due() & handled & !restarted;
        if once { self.due() & handled == 0 } else { stopping == 0 }
    }

    /// Takes pending signals of `set`, as many as fit into `most` bytes of a `signalfd`.
    pub(crate) fn poll_signals(&self, set: u64, most: usize) -> Poll<Answer<Bytes>> {
        if most < 128 {
            return Poll::Ready(Err(Errno(libc::EINVAL)));
        }
        let taken = std::iter::from_fn(|| self.process.take(set, self.number)).take(most / 128);
        let bytes: Vec<u8> = taken.flat_map(Raised::for_descriptor).collect();
        if bytes.is_empty() { Poll::Pending } else { Poll::Ready(Ok(bytes.into())) }
    }

    /// Waits for a blocked signal of `set`, and takes it.
    pub(crate) async fn sigtimedwait(&self, args: [u64; 6]) -> Answer {
        let set = self.long(args[0])?;
        let limit = if args[2] == 0 { None } else { Some(self.span(args[2])?) };
        let taken = self
            .wait(limit, |_| self.process.take(set, self.number).map_or(Poll::Pending, Poll::Ready))
            .await?;
        let raised = taken.ok_or(Errno(libc::EAGAIN))?;
        self.poke(args[1], &raised.bytes());
        Ok(raised.signal as isize)
    }

    /// Waits for a signal that kills the process or has a handler.
    pub(crate) async fn pause(&self) -> Answer {
        self.wait::<()>(None, |_| Poll::Pending).await?;
        Ok(0)
    }

    /// `kill`, `tkill`, `tgkill`, `rt_sigqueueinfo`, `rt_tgsigqueueinfo` and `pidfd_send_signal`.
    pub(crate) fn send_signal(&self, number: i64, args: [u64; 6]) -> Answer {
        let to_thread = matches!(number, call::tkill | call::tgkill | call::rt_tgsigqueueinfo);
        let has_group = matches!(number, call::tgkill | call::rt_tgsigqueueinfo);
        let signal = args[if has_group { 2 } else { 1 }] as i32;
        if !(0..=64).contains(&signal) || to_thread && args[usize::from(has_group)] as i32 <= 0 {
            return Err(Errno(libc::EINVAL));
        }
        let code = if to_thread { libc::SI_TKILL } else { libc::SI_USER };
        let mut raised = Raised {
            signal,
            code,
            ids: [self.process.number, self.process.ids.get()[0][0] as i32],
            value: 0,
        };
        let info = match number {
            call::rt_sigqueueinfo | call::pidfd_send_signal => args[2],
            call::rt_tgsigqueueinfo => args[3],
            _ => 0,
        };
        if info != 0 {
            raised = Raised::read(signal, &self.peek(info, 128)?);
        }
        if to_thread {
            let target = args[usize::from(has_group)] as i32;
            let process = &self
                .task(target as u64)
                .ok()
                .filter(|process| process.has_thread(target))
                .ok_or(Errno(libc::ESRCH))?;
            if has_group && process.number != args[0] as i32 {
                return Err(Errno(libc::ESRCH));
            }
            self.may_signal(process, signal)?;
            if signal > 0 {
                process.send(raised, Some(target));
            }
            return Ok(0);
        }
        let target = match number {
            call::pidfd_send_signal => self.process_of(args[0])?.number,
            call::rt_sigqueueinfo if args[0] as i32 <= 0 => return Err(Errno(libc::ESRCH)),
            _ => args[0] as i32,
        };
        self.signal_processes(target, raised, info != 0)
    }

    /// Sends a signal to the processes that `kill` means by `target`. If it `is_queued`, a full queue is an error.
    fn signal_processes(&self, target: i32, raised: Raised, is_queued: bool) -> Answer {
        let signal = raised.signal;
        let all: Vec<_> = self.process.host.processes.borrow().values().cloned().collect();
        let is_meant = |process: &Process| match target {
            0 => process.group.get() == self.process.group.get(),
            -1 => process.number != self.process.number,
            target if target < 0 => -process.group.get() == target,
            target => process.number == target || process.has_thread(target),
        };
        let meant: Vec<_> = all.into_iter().filter(|process| is_meant(process)).collect();
        if target == 1 {
            // The node's supervisor, which ignores signals.
            return if self.process.user() == 0 { Ok(0) } else { Err(Errno(libc::EPERM)) };
        }
        if meant.is_empty() {
            return Err(Errno(libc::ESRCH));
        }
        let allowed: Vec<&Rc<Process>> =
            meant.iter().filter(|process| self.may_signal(process, signal).is_ok()).collect();
        if allowed.is_empty() {
            return Err(Errno(libc::EPERM));
        }
        if is_queued
            && signal >= QUEUED
            && allowed.iter().any(|process| process.queue.borrow().len() >= QUEUE_MAX)
        {
            return Err(Errno(libc::EAGAIN));
        }
        if signal > 0 {
            allowed.iter().for_each(|process| process.send(raised, None));
        }
        Ok(0)
    }

    /// Whether its user may send a signal to `process`.
    fn may_signal(&self, process: &Rc<Process>, signal: i32) -> Answer<()> {
        let ([real, own, ..], [their_real, _, saved, _]) = (self.process.ids.get()[0], process.ids.get()[0]);
        let is_same = [real, own].iter().any(|id| [their_real, saved].contains(id));
        let continues = signal == libc::SIGCONT && process.session.get() == self.process.session.get();
        if own == 0 || Rc::ptr_eq(process, &self.process) || is_same || continues {
            Ok(())
        } else {
            Err(Errno(libc::EPERM))
        }
    }
}
