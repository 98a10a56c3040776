//! The CPU time that processes use, and the calls that report it.

use super::Process;
use super::thread::Thread;
use crate::machine::errno::{Answer, Errno};
use crate::machine::host::Host;
use std::cell::Cell;

/// Clock ticks, in which some calls have CPU time.
const TICK_NS: u64 = 10_000_000;
/// No process reports less memory.
const LEAST_BYTES: u64 = 1 << 20;

/// A node's figures.
pub(crate) struct Figures {
    /// A random number of this boot.
    pub(crate) boot: u128,
    /// Number of processes that were killed since memory ran out.
    pub(crate) kills: Cell<u64>,
    /// Whether the first process is one of them.
    pub(super) is_ending: Cell<bool>,
    /// CPU time of processes that no longer exist.
    ended_ns: Cell<u64>,
}

impl Figures {
    pub(crate) fn new() -> Self {
        let mut bytes = [0; 16];
        sim::node::stream("boot").fill(&mut bytes);
        Self {
            boot: u128::from_le_bytes(bytes),
            kills: Cell::new(0),
            is_ending: Cell::new(false),
            ended_ns: Cell::new(0),
        }
    }
}

impl Process {
    pub(crate) fn used_ns(&self) -> u64 {
        self.host.used_cpu(self.number)
    }

    /// CPU time as user and as system.
    pub(crate) fn cpu_ns(&self) -> [u64; 2] {
        let used = self.used_ns();
        [used - used / 4, used / 4]
    }

    /// Its CPU time is part of its parent's children's from now on.
    pub(crate) fn is_waited_for(&self) {
        let all = self.used_ns() + self.children_ns.get();
        if let Some(parent) = self.host.process(self.parent.get()) {
            parent.children_ns.set(parent.children_ns.get() + all);
        }
        let ended = &self.host.figures.ended_ns;
        ended.set(ended.get() + self.used_ns());
    }

    /// A `struct rusage` with its own CPU time and that of the children that it has waited for.
    pub(crate) fn whole_usage(&self) -> [u64; 18] {
        usage(self.used_ns() + self.children_ns.get(), self.memory_bytes())
    }

    /// `/proc/PID/io`. Bytes aren't counted.
    pub(crate) fn transferred(&self) -> String {
        format!(
            "rchar: 0\nwchar: 0\nsyscr: {calls}\nsyscw: {calls}\nread_bytes: 0\nwrite_bytes: 0\ncancelled_write_bytes: 0\n",
            calls = self.calls.get() / 2
        )
    }
}

/// A `struct rusage`.
pub(crate) fn usage(used_ns: u64, memory_bytes: u64) -> [u64; 18] {
    let mut words = [0; 18];
    for (index, part) in [used_ns - used_ns / 4, used_ns / 4].into_iter().enumerate() {
        (words[2 * index], words[2 * index + 1]) = (part / 1_000_000_000, part / 1000 % 1_000_000);
    }
    words[4] = memory_bytes / 1024;
    words
}

impl Host {
    /// CPU time of all processes in ticks, as user and as system.
    pub(crate) fn cpu_ticks(&self) -> (u64, u64) {
        let used = self.processes.borrow().values().map(|process| process.used_ns()).sum::<u64>();
        let used = (used + self.figures.ended_ns.get()) / TICK_NS;
        (used - used / 4, used / 4)
    }
}

impl Thread {
    /// `getrusage`; the library answers for a single thread.
    pub(crate) fn resource_usage(&self, args: [u64; 6]) -> Answer {
        let words = match args[0] as i32 {
            libc::RUSAGE_SELF => usage(self.process.used_ns(), self.process.memory_bytes().max(LEAST_BYTES)),
            libc::RUSAGE_CHILDREN => usage(self.process.children_ns.get(), 0),
            _ => return Err(Errno(libc::EINVAL)),
        };
        self.put_longs(args[1], &words);
        Ok(0)
    }

    /// `times`.
    pub(crate) fn times(&self, at: u64) -> Answer {
        let [own, children] = [self.process.used_ns(), self.process.children_ns.get()];
        let ticks = [own - own / 4, own / 4, children - children / 4, children / 4];
        self.put_longs(at, &ticks.map(|span| span / TICK_NS));
        Ok((crate::machine::time::now(false).as_millis() / 10) as isize)
    }
}
