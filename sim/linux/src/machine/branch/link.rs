//! What a branch asks of its original. An original that is a branch itself passes on what it can't do.
//!
//! The copy of a program has the same parent as the program, so a branch can't wait for all its processes itself.

use sim::world::CpuAccount;
use std::borrow::Cow;
use std::cell::Cell;
use std::io::{self, Read, Write};
use std::os::fd::{AsRawFd, FromRawFd, OwnedFd};
use std::os::unix::net::UnixStream;
use std::time::Duration;

/// A request begins with its kind, a process, a number and six arguments. Bytes follow if it has any, as many as that number.
const WORDS: usize = 9;

thread_local! {
    static LINK: Cell<Option<&'static UnixStream>> = const { Cell::new(None) };
}

/// Each is answered by a number.
pub(crate) enum Request<'a> {
    /// Fork this frozen process. The answer is the copy.
    Thaw(i32),
    /// Let this frozen process make a system call. The answer is the kernel's.
    Perform(i32, i64, [u64; 6]),
    /// See [`begun`].
    Begun(i32),
    /// See [`reap`]. The answer is the status, or -1.
    Reap(i32, Duration),
    /// See [`sweep`].
    Sweep(i32),
    /// The answer is the number for a new folder, which goes with the branch.
    Folder,
    /// The branch has inherited a lock that nobody will release.
    Stuck,
    /// See [`disturb`].
    Disturbed,
    /// See [`tell`].
    Tell(Cow<'a, [u8]>),
    /// The branch ends with this result, or without one for this reason.
    End(Cow<'a, [u8]>),
    Lost(Cow<'a, [u8]>),
}

impl Request<'_> {
    fn encode(&self) -> Vec<u8> {
        let (kind, pid, number, args, bytes): (u64, _, _, _, &[u8]) = match self {
            Self::Thaw(pid) => (0, *pid, 0, [0; 6], &[]),
            Self::Perform(pid, number, args) => (1, *pid, *number as u64, *args, &[]),
            Self::Begun(pid) => (2, *pid, 0, [0; 6], &[]),
            Self::Reap(pid, used) => (3, *pid, used.as_nanos() as u64, [0; 6], &[]),
            Self::Sweep(group) => (4, *group, 0, [0; 6], &[]),
            Self::Folder => (5, 0, 0, [0; 6], &[]),
            Self::Stuck => (6, 0, 0, [0; 6], &[]),
            Self::Tell(bytes) => (7, 0, bytes.len() as u64, [0; 6], bytes),
            Self::End(bytes) => (8, 0, bytes.len() as u64, [0; 6], bytes),
            Self::Disturbed => (10, 0, 0, [0; 6], &[]),
            Self::Lost(bytes) => (9, 0, bytes.len() as u64, [0; 6], bytes),
        };
        let words = [kind, pid as u64, number].into_iter().chain(args);
        words.flat_map(u64::to_le_bytes).chain(bytes.iter().copied()).collect()
    }

    pub(super) fn read(mut stream: &UnixStream) -> io::Result<Self> {
        let mut words = [[0; 8]; WORDS];
        stream.read_exact(words.as_flattened_mut())?;
        let [kind, pid, number, args @ ..] = words.map(u64::from_le_bytes);
        let mut bytes = || {
            let mut bytes = vec![0; number as usize];
            stream.read_exact(&mut bytes).map(|()| bytes.into())
        };
        Ok(match kind {
            0 => Self::Thaw(pid as i32),
            1 => Self::Perform(pid as i32, number as i64, args),
            2 => Self::Begun(pid as i32),
            3 => Self::Reap(pid as i32, Duration::from_nanos(number)),
            4 => Self::Sweep(pid as i32),
            5 => Self::Folder,
            6 => Self::Stuck,
            7 => Self::Tell(bytes()?),
            8 => Self::End(bytes()?),
            9 => Self::Lost(bytes()?),
            _ => Self::Disturbed,
        })
    }
}

/// This process is a branch, whose original is at the other end of `stream`.
pub(super) fn connect(stream: UnixStream) {
    LINK.set(Some(Box::leak(Box::new(stream))));
}

/// Whether this world is a branch.
pub(crate) fn is_inside() -> bool {
    LINK.get().is_some()
}

/// The original's answer; `None` if this is no branch.
pub(crate) fn ask(request: &Request<'_>) -> Option<i64> {
    let (mut stream, mut answer) = (LINK.get()?, [0; 8]);
    if stream.write_all(&request.encode()).and_then(|()| stream.read_exact(&mut answer)).is_err() {
        // SAFETY: the original is gone, and nothing here must be cleaned up.
        unsafe { libc::_exit(1) };
    }
    Some(i64::from_le_bytes(answer))
}

/// Passes `message` from this branch to its original, and waits until that has heard it.
pub fn tell(message: &[u8]) {
    ask(&Request::Tell(message.into()));
}

/// The machine has a new process of this world.
pub(crate) fn begun(pid: i32) {
    if ask(&Request::Begun(pid)).is_none() {
        CpuAccount::current().inspect(|account| account.add_process(pid));
    }
}

/// The host has interfered with this world, so its run is no result.
pub(crate) fn disturb() {
    if ask(&Request::Disturbed).is_none() {
        CpuAccount::current().inspect(|account| account.disturb());
    }
}

/// Waits for the end of a process that has `used` so much CPU time, and returns its status.
pub(crate) fn reap(pid: i32, used: Duration) -> Option<i32> {
    if !is_inside() {
        CpuAccount::current().inspect(|account| account.end_process(pid, used));
    }
    let own = wait(pid);
    own.or(ask(&Request::Reap(pid, used)).filter(|status| *status >= 0).map(|status| status as i32))
}

/// The status of a child of this thread, as `waitpid` names it, after its end.
pub(super) fn wait(which: i32) -> Option<i32> {
    let mut status = 0;
    // SAFETY: the kernel fills the status in.
    (unsafe { libc::waitpid(which, &raw mut status, libc::__WALL | libc::__WNOTHREAD) } > 0).then_some(status)
}

/// Kills and reaps what is left of the process group of a copy, which has all that it has forked.
pub(super) fn sweep(group: i32) {
    let options = libc::WEXITED | libc::WNOHANG | libc::WNOWAIT | libc::__WNOTHREAD;
    // SAFETY: the kernel fills the answer in. While a child is in the group, its number is no other's.
    unsafe {
        if libc::waitid(libc::P_PGID, group as u32, &mut std::mem::zeroed(), options) == 0 {
            libc::kill(-group, libc::SIGKILL);
            while wait(-group).is_some() {}
        }
    }
    ask(&Request::Sweep(group));
}

/// Whether any process has ended, after waiting up to `limit` for that.
pub(crate) fn has_ended(pid: i32, limit: Duration) -> bool {
    match handle(pid) {
        Ok(handle) => is_readable(&handle, limit),
        Err(error) if matches!(error.raw_os_error(), Some(libc::ESRCH | libc::EINVAL | libc::ENOENT)) => true,
        Err(error) => {
            super::give_up(format_args!("the host can't watch a program: {error}"));
            false
        }
    }
}

/// The machine's handle of a process.
pub(super) fn handle(pid: i32) -> io::Result<OwnedFd> {
    // SAFETY: a system call on numbers; the new descriptor is owned here.
    unsafe { Ok(OwnedFd::from_raw_fd(super::checked(libc::syscall(libc::SYS_pidfd_open, pid, 0))? as i32)) }
}

pub(super) fn is_readable(file: &impl AsRawFd, limit: Duration) -> bool {
    let mut wanted = libc::pollfd { fd: file.as_raw_fd(), events: libc::POLLIN, revents: 0 };
    // SAFETY: the kernel reads and fills in one entry.
    unsafe { libc::poll(&raw mut wanted, 1, limit.as_millis() as i32) > 0 }
}
