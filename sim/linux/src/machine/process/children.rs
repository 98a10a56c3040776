//! Starting threads and processes, and waiting for their end.

use super::Process;
use super::thread::{CALL_NS, Thread};
use super::vfork::Lender;
use crate::machine::errno::{Answer, Errno};
use crate::machine::io::open::{FileKind, Open};
use crate::machine::page::{call, notice};
use crate::{End, Refusal};
use std::cell::Cell;
use std::rc::Rc;
use std::task::Poll;
use std::time::Duration;

/// Flags of `clone` for new namespaces.
const NAMESPACES: i32 = libc::CLONE_NEWNS
    | libc::CLONE_NEWCGROUP
    | libc::CLONE_NEWUTS
    | libc::CLONE_NEWIPC
    | libc::CLONE_NEWUSER
    | libc::CLONE_NEWPID
    | libc::CLONE_NEWNET;

/// How a process began, and what it does with its children.
#[derive(Default)]
pub(crate) struct Family {
    /// Whether it has run another program since it began.
    pub(crate) has_executed: Cell<bool>,
    /// The words of that program, and when it began, if commands are watched.
    pub(super) command: Cell<Option<(Vec<String>, Duration)>>,
    /// How many forks of its parent have failed in a row before it, each replaced by the next; and the same for its own next child.
    pub(super) predecessors: Cell<u32>,
    pub(super) failed_children: Cell<u32>,
    /// Whether orphans below it become its children (`PR_SET_CHILD_SUBREAPER`).
    pub(crate) adopts: Cell<bool>,
    /// The flags of its action for SIGCHLD.
    pub(crate) flags: Cell<i32>,
    /// Where its parent wants a `pidfd` of it; 0 for nowhere.
    descriptor_at: Cell<u64>,
}

impl Family {
    pub(crate) fn of_child(&self) -> Self {
        Self {
            flags: self.flags.clone(),
            predecessors: self.failed_children.take().into(),
            ..Self::default()
        }
    }
}

impl Process {
    /// It has ended: the nearest ancestor that adopts gets its children, or else the supervisor.
    pub(crate) fn leave_children(&self) {
        let parent = |process: &Self| self.host.process(process.parent.get());
        let mut ancestors = std::iter::successors(parent(self), |ancestor| parent(ancestor));
        let heir = ancestors.find(|ancestor| ancestor.family.adopts.get()).map_or(1, |heir| heir.number);
        let all: Vec<_> = self.host.processes.borrow().values().cloned().collect();
        for child in all.into_iter().filter(|child| child.parent.get() == self.number) {
            child.parent.set(heir);
            if child.end.get().is_some() {
                child.tell_end();
            } else if child.last_wish.get() != 0 {
                child.signal(child.last_wish.get());
            }
        }
    }

    /// Sends SIGCHLD for its end. It stays until its parent waits for it, unless that one never does.
    pub(crate) fn tell_end(&self) {
        let (code, status) = match self.end.get() {
            Some(End::Exited(code)) => (libc::CLD_EXITED, code),
            Some(End::Signalled(signal)) => (libc::CLD_KILLED, signal),
            None => return,
        };
        let parent = self.host.process(self.parent.get()).filter(|parent| !parent.ignores(libc::SIGCHLD));
        if let Some(parent) = &parent {
            parent.send(self.child_signal(code, status), None);
        }
        if parent.is_none_or(|parent| parent.family.flags.get() & libc::SA_NOCLDWAIT != 0) {
            self.host.processes.borrow_mut().remove(&self.number);
        }
    }
}

impl Thread {
    /// Calls that start and await processes; `None` if `number` isn't one.
    pub(crate) async fn answer_children(&self, number: i64, args: [u64; 6]) -> Option<Answer> {
        Some(match number {
            call::clone => self.reserve(args),
            notice::STARTED => self.started(args).await,
            call::wait4 => self.wait_for(args).await,
            call::waitid => self.wait_by_id(args).await,
            call::pidfd_open => self.open_process(args),
            call::pidfd_getfd => self.take_descriptor(args),
            call::process_vm_readv | call::process_vm_writev => self.reach_memory(number, args),
            call::kill
            | call::tkill
            | call::tgkill
            | call::rt_sigqueueinfo
            | call::rt_tgsigqueueinfo
            | call::pidfd_send_signal => self.send_signal(number, args),
            _ => return None,
        })
    }

    /// Reserves a slot for a new thread or process.
    fn reserve(&self, args: [u64; 6]) -> Answer {
        let (flags, stack, child_word, stack_pointer) = (args[0] as i32, args[1], args[3], args[5]);
        self.check_start(flags)?;
        let slot = self.process.host.free_slot().ok_or(Errno(libc::EAGAIN))?;
        let thread = if flags & libc::CLONE_THREAD != 0 {
            Self::new(&self.process, slot)
        } else {
            let child = self.process.fork();
            if flags & libc::CLONE_VFORK != 0 {
                let (number, is_alone) = (self.process.number, self.process.threads.borrow().len() == 1);
                child.borrowed.set(Some(Lender { number, stack_pointer, keeps_stack: stack != 0, is_alone }));
            }
            if flags & libc::CLONE_PIDFD != 0 {
                child.family.descriptor_at.set(args[2]);
            }
            if flags & libc::CLONE_PARENT != 0 {
                child.parent.set(self.process.parent.get());
            }
            Self::new(&child, slot)
        };
        if flags & libc::CLONE_CHILD_CLEARTID != 0 {
            thread.cleared.set(child_word);
        }
        let blocked = self.blocked();
        self.process.host.shared.slot(slot, |slot| slot.blocked = blocked);
        Ok(slot as isize)
    }

    /// Whether it may start a thread or process with these flags.
    fn check_start(&self, flags: i32) -> Answer<()> {
        let has = |flag: i32| flags & flag != 0;
        if has(libc::CLONE_THREAD) && !has(libc::CLONE_SIGHAND)
            || has(libc::CLONE_SIGHAND) && !has(libc::CLONE_VM)
        {
            return Err(Errno(libc::EINVAL));
        }
        if has(NAMESPACES) {
            self.lacks(call::clone, "new namespaces fail with EPERM, as in a container");
            return Err(Errno(libc::EPERM));
        }
        if has(libc::CLONE_VM | libc::CLONE_FILES) && !has(libc::CLONE_THREAD | libc::CLONE_VFORK) {
            self.lacks(call::clone, "the new process shares neither memory nor descriptors with its parent");
        }
        if !has(libc::CLONE_THREAD) {
            self.check_process_count()?;
        }
        let (user, most) = (self.process.ids.get()[0][0], self.process.limit(libc::RLIMIT_NPROC));
        if user == 0 || most == u64::MAX {
            return Ok(());
        }
        let processes = self.process.host.processes.borrow();
        let own = processes.values().filter(|process| process.ids.get()[0][0] == user);
        let count: usize = own.map(|process| process.threads.borrow().len().max(1)).sum();
        if count as u64 >= most { Err(Errno(libc::EAGAIN)) } else { Ok(()) }
    }

    /// Ends the run before a node's processes harm the machine. `EAGAIN` alone would be tried again.
    fn check_process_count(&self) -> Answer<()> {
        let host = &self.process.host;
        let count = host.processes.borrow().values().filter(|process| process.end.get().is_none()).count();
        if count < host.processes_max as usize {
            return Ok(());
        }
        host.finish(Err(Refusal::new(format!(
            "`{}` starts another process while {} has {count}, which is its limit: if that is no fork storm, raise the role's `processes`",
            self.process.name(None),
            host.name(),
        ))));
        Err(Errno(libc::EAGAIN))
    }

    /// The machine has started it, or failed to.
    async fn started(&self, args: [u64; 6]) -> Answer {
        let (slot, machines) = (args[0] as usize, args[1] as i64);
        let host = &self.process.host;
        let found =
            host.processes.borrow().values().find_map(|process| process.threads.borrow().get(&slot).cloned());
        let thread = found.ok_or(Errno(libc::EAGAIN))?;
        let is_process = !Rc::ptr_eq(&thread.process, &self.process);
        if machines < 0 {
            if matches!(-machines as i32, libc::EAGAIN | libc::ENOMEM) {
                crate::machine::branch::give_up("the host has no memory or process ID for another thread");
            }
            thread.process.threads.borrow_mut().remove(&slot);
            if is_process {
                host.processes.borrow_mut().remove(&thread.process.number);
                thread.process.forget();
            }
            return Err(Errno(-machines as i32));
        }
        if is_process {
            thread.process.begin(machines as i32);
        }
        let (number, child) = (thread.number, thread.process.clone());
        if thread.await_turn() {
            if is_process {
                child.note_inherited();
            }
            host.note_start(is_process);
            host.begin_thread(thread);
        }
        if is_process && child.family.descriptor_at.get() != 0 {
            let descriptor =
                self.assign(Open::new(FileKind::Ended(child.clone()), false), libc::O_CLOEXEC)?;
            self.put_int(child.family.descriptor_at.take(), descriptor as i32);
        }
        // After `vfork`, the parent waits until the child ends or runs another program. Signals wait too.
        std::future::poll_fn(|context| {
            if !is_process || child.borrowed.get().is_none() || child.is_over() || self.process.is_over() {
                return Poll::Ready(());
            }
            host.changes.add(context.waker());
            Poll::Pending
        })
        .await;
        Ok(number as isize)
    }

    /// The child that changed first as `options` ask, and how: `CLD_EXITED` and so on, with its status. An error if no child is
    /// meant.
    fn changed_child(
        &self,
        options: i32,
        is_meant: &impl Fn(&Process) -> bool,
    ) -> Poll<Answer<(Rc<Process>, i32, i32)>> {
        let processes = self.process.host.processes.borrow();
        let mut children = processes
            .values()
            .filter(|child| child.parent.get() == self.process.number && is_meant(child))
            .peekable();
        if children.peek().is_none() {
            return Poll::Ready(Err(Errno(libc::ECHILD)));
        }
        let change = |child: &Rc<Process>| {
            let (code, status) = match child.end.get() {
                Some(End::Exited(code)) => (libc::CLD_EXITED, code),
                Some(End::Signalled(signal)) => (libc::CLD_KILLED, signal),
                None => child.change.get()?,
            };
            let option = match code {
                libc::CLD_STOPPED => libc::WSTOPPED,
                libc::CLD_CONTINUED => libc::WCONTINUED,
                _ => libc::WEXITED,
            };
            (options & option != 0).then(|| (child.clone(), code, status))
        };
        children.find_map(change).map_or(Poll::Pending, |found| Poll::Ready(Ok(found)))
    }

    async fn await_child(
        &self,
        options: i32,
        is_meant: impl Fn(&Process) -> bool,
    ) -> Answer<Option<(Rc<Process>, i32, i32)>> {
        let limit = if options & libc::WNOHANG == 0 { None } else { Some(Duration::ZERO) };
        let changed = self.wait(limit, |_| self.changed_child(options, &is_meant)).await?.transpose()?;
        if let Some((child, ..)) = &changed
            && options & libc::WNOWAIT == 0
        {
            child.change.set(None);
            if child.end.get().is_some() {
                child.is_waited_for();
                self.process.host.processes.borrow_mut().remove(&child.number);
            }
        }
        if changed.as_ref().is_some_and(|(child, ..)| child.end.get().is_some()) {
            // Calls that its threads were waiting in keep their files open until they have noticed the end.
            sim::time::sleep(Duration::from_nanos(CALL_NS)).await;
        }
        Ok(changed)
    }

    /// `wait4`.
    async fn wait_for(&self, args: [u64; 6]) -> Answer {
        let (which, group) = (args[0] as i32, self.process.group.get());
        let is_meant = |child: &Process| match which {
            -1 => true,
            0 => child.group.get() == group,
            which if which < 0 => child.group.get() == which.wrapping_neg(),
            which => child.number == which,
        };
        let known = libc::WNOHANG
            | libc::WUNTRACED
            | libc::WCONTINUED
            | libc::__WALL
            | libc::__WCLONE
            | libc::__WNOTHREAD;
        let options = args[2] as i32;
        if options & !known != 0 {
            return Err(Errno(libc::EINVAL));
        }
        let Some((child, code, status)) = self.await_child(options | libc::WEXITED, is_meant).await? else {
            return Ok(0);
        };
        let status = match code {
            libc::CLD_EXITED => (status & 0xFF) << 8,
            libc::CLD_STOPPED => status << 8 | 0x7F,
            libc::CLD_CONTINUED => 0xFFFF,
            _ => status,
        };
        self.put_int(args[1], status);
        self.put_longs(args[3], &child.whole_usage());
        Ok(child.number as isize)
    }

    async fn wait_by_id(&self, args: [u64; 6]) -> Answer {
        let (kind, options) = (args[0] as u32, args[3] as i32);
        let id = match kind {
            libc::P_PIDFD => self.process_of(args[1])?.number,
            _ => args[1] as i32,
        };
        let changes = libc::WEXITED | libc::WSTOPPED | libc::WCONTINUED;
        let known =
            changes | libc::WNOHANG | libc::WNOWAIT | libc::__WALL | libc::__WCLONE | libc::__WNOTHREAD;
        if options & changes == 0
            || options & !known != 0
            || kind > libc::P_PIDFD
            || kind == libc::P_PID && id <= 0
        {
            return Err(Errno(libc::EINVAL));
        }
        let is_meant = |child: &Process| match kind {
            libc::P_ALL => true,
            libc::P_PID | libc::P_PIDFD => child.number == id,
            _ => child.group.get() == if id == 0 { self.process.group.get() } else { id },
        };
        let is_impatient =
            kind == libc::P_PIDFD && self.open(args[1])?.nonblocking.get() && options & libc::WNOHANG == 0;
        let found =
            self.await_child(if is_impatient { options | libc::WNOHANG } else { options }, is_meant).await?;
        if is_impatient && found.is_none() {
            return Err(Errno(libc::EAGAIN));
        }
        let info = found
            .as_ref()
            .map_or([0; 128], |(child, code, status)| child.child_signal(*code, *status).bytes());
        self.poke(args[2], &info);
        if let Some((child, ..)) = found {
            self.put_longs(args[4], &child.whole_usage());
        }
        Ok(0)
    }

    /// The process of a `pidfd`.
    pub(crate) fn process_of(&self, descriptor: u64) -> Answer<Rc<Process>> {
        match &self.open(descriptor)?.kind {
            FileKind::Ended(process) => Ok(process.clone()),
            // Its directory in `/proc` works too.
            FileKind::Listing(listing) => {
                let number = listing.path.strip_prefix("/proc/").and_then(|number| number.parse().ok());
                self.process.host.process(number.ok_or(Errno(libc::EBADF))?).ok_or(Errno(libc::ESRCH))
            }
            _ => Err(Errno(libc::EBADF)),
        }
    }

    /// A thread of `process`, if this one may look into that.
    fn inside_of(&self, process: &Process) -> Answer<Rc<Self>> {
        if ![0, process.user()].contains(&self.process.user()) {
            return Err(Errno(libc::EPERM));
        }
        process.threads.borrow().values().next().cloned().ok_or(Errno(libc::ESRCH))
    }

    /// `pidfd_getfd`.
    fn take_descriptor(&self, args: [u64; 6]) -> Answer {
        let passed = self.inside_of(&*self.process_of(args[0])?)?.passable(args[1] as i32)?;
        self.receive_descriptor(&passed, true).map(|descriptor| descriptor as isize)
    }

    /// `process_vm_readv` and `process_vm_writev`.
    fn reach_memory(&self, number: i64, args: [u64; 6]) -> Answer {
        let other = self.inside_of(&*self.task(args[0])?)?;
        let (ours, theirs) = (self.pieces(args[1], args[2])?, self.pieces(args[3], args[4])?);
        let ((from, source), (to, target)) = if number == call::process_vm_readv {
            ((&*other, theirs), (self, ours))
        } else {
            ((self, ours), (&*other, theirs))
        };
        let bytes = from.gather(&source)?;
        to.scatter(&target, &bytes);
        to.check_addresses()?;
        Ok(bytes.len().min(target.iter().map(|(_, length)| length).sum()) as isize)
    }

    /// `pidfd_open`.
    fn open_process(&self, args: [u64; 6]) -> Answer {
        if args[0] as i32 <= 0 || args[1] as i32 & !libc::O_NONBLOCK != 0 {
            return Err(Errno(libc::EINVAL));
        }
        let process = self.process.host.process(args[0] as i32).ok_or(Errno(libc::ESRCH))?;
        let nonblocking = args[1] as i32 & libc::O_NONBLOCK != 0;
        Ok(self.create(Open::new(FileKind::Ended(process), nonblocking), true))
    }
}
