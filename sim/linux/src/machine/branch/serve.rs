//! The original's side of a branch: it answers requests, passes on limits, and removes what the branch leaves.

use super::inside::{CLOSE, STOP};
use super::link::{self, Request};
use super::proc_text;
use super::programs::Programs;
use crate::machine::disk::leftovers;
use crate::machine::memory::bytes_at;
use crate::machine::process::disturbance;
use crate::machine::process::turn::computed;
use sim::world::CpuAccount;
use std::collections::BTreeSet;
use std::io::Write;
use std::ops::ControlFlow::{self, Break, Continue};
use std::os::unix::net::UnixStream;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;

/// Interval of the checks on a branch that asks nothing.
const LOOK: Duration = Duration::from_millis(25);
/// How long a branch may stay silent after it is told to stop, before it is killed. Waiting for a core doesn't count.
const GRACE: Duration = Duration::from_secs(3);
/// How long a killed process may take to end.
const DYING: Duration = Duration::from_secs(30);

pub(super) enum Ending {
    Ended(Vec<u8>),
    Lost(String),
    /// It waits for a lock that another thread had at the fork.
    Stuck,
}

/// A running branch.
pub(super) struct Served<'a> {
    pid: i32,
    stream: UnixStream,
    programs: &'a Programs,
    /// What it and its own branches have on the host.
    processes: BTreeSet<i32>,
    groups: BTreeSet<i32>,
    folders: Vec<u32>,
}

impl<'a> Served<'a> {
    pub(super) fn new(pid: i32, stream: UnixStream, programs: &'a Programs) -> Self {
        link::begun(pid);
        super::sacrifice(pid);
        let (processes, groups, folders) = Default::default();
        Self { pid, stream, programs, processes, groups, folders }
    }

    /// Serves it. Afterwards, none of its processes runs.
    pub(super) fn until_end(
        mut self,
        stop: &AtomicBool,
        account: Option<&CpuAccount>,
        hear: &mut dyn FnMut(&[u8]),
    ) -> Ending {
        let ending = self.serve(stop, account, hear);
        self.signal(libc::SIGKILL);
        let status = link::reap(self.pid, computed(self.pid)).unwrap_or_default();
        if ending.is_none() && !stop.load(Relaxed) && signal_of(status).is_some_and(disturbance::is_ending) {
            link::disturb();
        }
        let left = Vec::from_iter(self.processes.iter().map(|pid| (*pid, computed(*pid))));
        self.groups.into_iter().for_each(link::sweep);
        for (pid, used) in left {
            // The kernel kills the programs that the branch has started itself, but not a child that they have only just forked.
            // SAFETY: each leads a group, and had that number until a moment ago.
            unsafe { libc::kill(-pid, libc::SIGKILL) };
            link::has_ended(pid, DYING);
            link::reap(pid, used);
        }
        self.folders.into_iter().for_each(|number| _ = std::fs::remove_dir_all(leftovers::folder(number)));
        ending.unwrap_or_else(|| Ending::Lost(cause(status)))
    }

    /// `None` if it ends without a word.
    fn serve(
        &mut self,
        stop: &AtomicBool,
        account: Option<&CpuAccount>,
        hear: &mut dyn FnMut(&[u8]),
    ) -> Option<Ending> {
        let (mut blocked, mut used_before) = (Duration::ZERO, None);
        loop {
            let mut answer = None;
            if link::is_readable(&self.stream, LOOK) {
                match self.answer(Request::read(&self.stream).ok()?, hear) {
                    Continue(number) => answer = Some(number),
                    Break(ending) => return Some(ending),
                }
            } else if self.is_stuck() {
                return Some(Ending::Stuck);
            } else if stop.load(Relaxed) {
                let used = computed(self.pid);
                blocked += if CpuAccount::can_run(self.pid) { Duration::ZERO } else { LOOK };
                if blocked + used.saturating_sub(*used_before.get_or_insert(used)) > GRACE {
                    return None;
                }
            }
            // Before the answer, so that an observer stops it at the same event as an ordinary run.
            if stop.load(Relaxed) {
                self.signal(if account.is_some_and(CpuAccount::is_closed) { CLOSE } else { STOP });
            }
            if let Some(answer) = answer {
                self.stream.write_all(&answer.to_le_bytes()).ok()?;
            }
        }
    }

    fn answer(&mut self, request: Request<'_>, hear: &mut dyn FnMut(&[u8])) -> ControlFlow<Ending, i64> {
        match request {
            Request::Thaw(pid) => match self.programs.thaw(pid) {
                Ok(copy) => {
                    super::sacrifice(copy);
                    self.processes.insert(copy);
                    self.groups.insert(copy);
                    return Continue(copy.into());
                }
                Err(error) => {
                    link::disturb();
                    return Break(Ending::Lost(format!("the host can't fork a program: {error}")));
                }
            },
            Request::Perform(pid, number, args) => {
                let result = self.programs.perform(pid, number, args);
                return Continue(
                    result.unwrap_or_else(|error| -i64::from(error.raw_os_error().unwrap_or(libc::EIO))),
                );
            }
            Request::Begun(pid) => {
                self.processes.insert(pid);
                link::begun(pid);
            }
            Request::Reap(pid, used) => {
                self.processes.remove(&pid);
                return Continue(link::reap(pid, used).unwrap_or(-1).into());
            }
            Request::Sweep(group) => {
                self.groups.remove(&group);
                link::sweep(group);
            }
            Request::Folder => {
                let number = leftovers::new_number();
                self.folders.push(number);
                return Continue(number.into());
            }
            Request::Stuck => return Break(Ending::Stuck),
            Request::Disturbed => link::disturb(),
            Request::Tell(message) => hear(&message),
            Request::End(result) => return Break(Ending::Ended(result.into())),
            Request::Lost(why) => return Break(Ending::Lost(String::from_utf8_lossy(&why).into())),
        }
        Continue(0)
    }

    fn signal(&self, signal: i32) {
        // SAFETY: a child that nobody has waited for, so the number is still its.
        unsafe { libc::kill(self.pid, signal) };
    }

    /// Whether it waits for another thread of its process, of which there are none.
    fn is_stuck(&self) -> bool {
        let call = proc_text(self.pid, "syscall").unwrap_or_default();
        let (number, args) = call.split_once(' ').unwrap_or_default();
        let args = Vec::from_iter(
            args.split(' ').flat_map(|word| u64::from_str_radix(word.trim_start_matches("0x"), 16)),
        );
        match (number.parse(), &args[..]) {
            (Ok(libc::SYS_futex), &[_, operation, _, 0, ..]) => {
                let waits = matches!(
                    operation as i32 & libc::FUTEX_CMD_MASK,
                    libc::FUTEX_WAIT | libc::FUTEX_WAIT_BITSET
                );
                waits && operation as i32 & libc::FUTEX_PRIVATE_FLAG != 0
            }
            // mimalloc waits in a loop of `sleep(0)`.
            (Ok(libc::SYS_clock_nanosleep), &[_, _, time, ..]) => bytes_at(self.pid, time, 16) == [0; 16],
            _ => false,
        }
    }
}

/// The signal in a status of `waitpid`.
fn signal_of(status: i32) -> Option<i32> {
    libc::WIFSIGNALED(status).then(|| libc::WTERMSIG(status))
}

/// Why a branch has ended with this status of `waitpid`.
fn cause(status: i32) -> String {
    match signal_of(status) {
        Some(libc::SIGABRT) => "it has aborted, perhaps because it ran out of memory".to_owned(),
        Some(signal) => format!("it {}", disturbance::cause(signal)),
        None => format!("it has exited with code {}", libc::WEXITSTATUS(status)),
    }
}
