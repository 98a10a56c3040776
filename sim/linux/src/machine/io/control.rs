//! `fcntl` and `ioctl`.

use super::open::{FileKind, Open, event};
use crate::machine::errno::{Answer, Errno};
use crate::machine::page::call;
use crate::machine::process::thread::Thread;
use std::rc::{Rc, Weak};
use std::task::{Context, Poll};

const F_SETSIG: i32 = 10;
const F_GETSIG: i32 = 11;
const F_SETOWN_EX: i32 = 15;
const F_GETOWN_EX: i32 = 16;
/// The kind of owner that is a process group.
const OWNER_GROUP: i32 = 2;
const FIOASYNC: u64 = 0x5452;
/// Set and get the owner of a socket.
const SET_OWNER: [u64; 2] = [0x8901, 0x8902];
const GET_OWNER: [u64; 2] = [0x8903, 0x8904];

impl Thread {
    /// `fcntl`.
    pub(crate) async fn control(self: &Rc<Self>, args: [u64; 6]) -> Answer {
        let (operation, value) = (args[1] as i32, args[2] as i32);
        match operation {
            libc::F_DUPFD | libc::F_DUPFD_CLOEXEC => {
                return Ok(self.duplicate(args[0], call::fcntl, args, operation == libc::F_DUPFD_CLOEXEC));
            }
            libc::F_SETLKW | libc::F_OFD_SETLKW => return self.lock_range(args).await,
            libc::F_GETLK => return self.lock_of_other(args),
            libc::F_SETFD => return Ok(self.set_closes(args[0], value & libc::FD_CLOEXEC != 0)),
            // The machine would send signals at its own times.
            libc::F_NOTIFY
                if self.open(args[0]).is_ok_and(|open| matches!(open.kind, FileKind::Folder(_))) =>
            {
                self.lacks(call::fcntl, "F_NOTIFY never sends a signal");
                return Ok(0);
            }
            libc::F_SETLEASE | libc::F_NOTIFY => {
                self.lacks(call::fcntl, "leases fail with EINVAL");
                return Err(Errno(libc::EINVAL));
            }
            _ => {}
        }
        if let Ok(open) = self.open(args[0])
            && let Some(answer) = self.control_open(&open, operation, args[2])
        {
            if let FileKind::Tcp(_) = open.kind {
                self.process.use_stream(args[0] as i32);
            }
            return answer;
        }
        if let libc::F_SETOWN | libc::F_GETOWN | F_SETOWN_EX | F_SETSIG = operation {
            return if self.has_descriptor(args[0]) { Ok(0) } else { Err(Errno(libc::EBADF)) };
        }
        if let libc::F_SETLK | libc::F_OFD_SETLK = operation {
            return self.try_lock(args).await;
        }
        Ok(self.perform(call::fcntl, args))
    }

    /// Operations of `fcntl` on a file description; `None` if the machine answers.
    fn control_open(self: &Rc<Self>, open: &Rc<Open>, operation: i32, argument: u64) -> Option<Answer> {
        let (value, [owner, signal]) = (argument as i32, open.owner.get());
        Some(match (operation, &open.kind) {
            (libc::F_GETFL, _) => Ok(open.all_flags() as isize),
            (libc::F_SETFL, kind) => {
                open.nonblocking.set(value & libc::O_NONBLOCK != 0);
                match kind {
                    FileKind::File(file) => {
                        file.set_appends(value & libc::O_APPEND != 0);
                        file.set_direct(value & libc::O_DIRECT != 0);
                    }
                    _ => self.set_flags(open, value),
                }
                Ok(0)
            }
            (libc::F_GETPIPE_SZ, FileKind::Pipe(pipe)) => Ok(pipe.capacity() as isize),
            (libc::F_SETPIPE_SZ, FileKind::Pipe(pipe)) => {
                pipe.resize(self, value as u32).map(|bytes| bytes as isize)
            }
            (libc::F_GETPIPE_SZ | libc::F_SETPIPE_SZ, FileKind::Lines(_)) => Ok(65_536),
            (libc::F_GETOWN, _) => Ok(owner as isize),
            (libc::F_SETOWN, _) => Ok(open.own(value, signal)),
            (F_GETSIG, _) => Ok(signal as isize),
            (F_SETSIG, _) if (0..=64).contains(&value) => Ok(open.own(owner, value)),
            (F_SETSIG, _) => Err(Errno(libc::EINVAL)),
            (F_GETOWN_EX, _) => {
                let kind = if owner < 0 { OWNER_GROUP } else { 1 };
                self.fill(argument, &[kind, owner.wrapping_abs()].map(i32::to_le_bytes).concat());
                Ok(0)
            }
            (F_SETOWN_EX, _) => self.long(argument).map(|both| {
                let (kind, id) = (both as i32, (both >> 32) as i32);
                open.own(if kind == OWNER_GROUP { id.wrapping_neg() } else { id }, signal)
            }),
            _ => return None,
        })
    }

    fn set_closes(&self, descriptor: u64, closes: bool) -> isize {
        if let Some(descriptor) = self.process.descriptors.borrow_mut().get_mut(&(descriptor as i32)) {
            descriptor.closes = closes;
        }
        self.perform(call::fcntl, [descriptor, libc::F_SETFD as u64, closes.into(), 0, 0, 0])
    }

    fn set_flags(self: &Rc<Self>, open: &Rc<Open>, flags: i32) {
        let before = open.flags.replace(flags & (libc::O_APPEND | libc::O_ASYNC));
        if flags & !before & libc::O_ASYNC != 0 {
            let host = &self.process.host;
            let known = (open.ready(self, &mut Context::from_waker(&host.waker)), open.edges()[0]);
            host.run_beside(announce(self.clone(), Rc::downgrade(open), known));
        } else if before & !flags & libc::O_ASYNC != 0 {
            self.process.host.waker.wake_by_ref();
        }
    }

    /// `ioctl`.
    pub(crate) fn device_control(self: &Rc<Self>, args: [u64; 6]) -> Answer {
        let (request, at) = (args[1] & 0xFFFF_FFFF, args[2]);
        if let libc::FIOCLEX | libc::FIONCLEX = request {
            return Ok(self.set_closes(args[0], request == libc::FIOCLEX));
        }
        let open = match self.open_as(args[0], libc::ENOTTY) {
            // Other requests could change the machine's files.
            Err(_) if matches!(request, libc::FIONBIO | libc::FIONREAD) => {
                return Ok(self.perform(call::ioctl, args));
            }
            open => open?,
        };
        let [owner, signal] = open.owner.get();
        match (request, &open.kind) {
            (libc::FIONBIO, _) => open.nonblocking.set(self.int(at)? != 0),
            (libc::FIONREAD, FileKind::File(_)) => return Ok(self.perform(call::ioctl, args)),
            (libc::FIONREAD, _) => {
                let arrived = open.arrived(&mut Context::from_waker(&self.process.host.waker))?;
                // nginx reads just this much, and counts on an event for what arrives meanwhile.
                open.is_drained();
                self.fill(at, &i32::try_from(arrived).unwrap_or(i32::MAX).to_le_bytes());
            }
            (FIOASYNC, _) => {
                let others = open.flags.get() & !libc::O_ASYNC;
                self.set_flags(&open, if self.int(at)? == 0 { others } else { others | libc::O_ASYNC });
            }
            _ if SET_OWNER.contains(&request) => return Ok(open.own(self.int(at)?, signal)),
            _ if GET_OWNER.contains(&request) => self.put_int(at, owner),
            (_, FileKind::Terminal(terminal)) => return self.control_terminal(terminal, request, at),
            _ => return self.socket_control(&open, request, at),
        }
        Ok(0)
    }
}

impl Open {
    /// Its flags, as `F_GETFL` returns them.
    pub(crate) fn all_flags(&self) -> i32 {
        let access = match &self.kind {
            FileKind::File(file) => file.flags() & !libc::O_NONBLOCK,
            FileKind::Folder(_) | FileKind::Listing(_) => libc::O_DIRECTORY,
            FileKind::Lines(_) | FileKind::Knob(_) => libc::O_WRONLY,
            FileKind::Pipe(pipe) => pipe.access(),
            FileKind::Mailbox(mailbox) => mailbox.access,
            _ => libc::O_RDWR,
        };
        access | self.flags.get() | if self.nonblocking.get() { libc::O_NONBLOCK } else { 0 }
    }

    fn own(&self, owner: i32, signal: i32) -> isize {
        self.owner.set([owner, signal]);
        0
    }

    /// Number of bytes that can be read.
    fn arrived(&self, context: &mut Context<'_>) -> Answer<usize> {
        Ok(match &self.kind {
            FileKind::Tcp(socket) if socket.is_listening() => return Err(Errno(libc::EINVAL)),
            FileKind::Tcp(socket) => socket.arrived(context),
            FileKind::Udp(socket) => socket.arrived(context),
            FileKind::Unix(socket) => socket.arrived(),
            FileKind::Pipe(pipe) => pipe.arrived(),
            FileKind::Terminal(terminal) => terminal.arrived(),
            FileKind::Watches(watches) => watches.arrived(),
            FileKind::Lines(_) => 0,
            _ => return Err(Errno(libc::ENOTTY)),
        })
    }
}

/// Signals the owner of `open` whenever it has new events, as long as it has `O_ASYNC`. `known` are its last events and
/// arrivals.
async fn announce(thread: Rc<Thread>, open: Weak<Open>, mut known: (u32, u64)) {
    let host = &thread.process.host;
    std::future::poll_fn(|context| {
        let Some(open) = open.upgrade().filter(|open| open.flags.get() & libc::O_ASYNC != 0) else {
            return Poll::Ready(());
        };
        let now = (open.ready(&thread, &mut Context::from_waker(&host.waker)), open.edges()[0]);
        let before = std::mem::replace(&mut known, now);
        if now.0 & !before.0 != 0 || now.0 & event::IN != 0 && now.1 != before.1 {
            let [owner, signal] = open.owner.get();
            host.signal_owner(owner, if signal == 0 { libc::SIGIO } else { signal });
        }
        host.changes.add(context.waker());
        Poll::Pending
    })
    .await;
}
