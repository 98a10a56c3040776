//! The memory that processes use, and the node's limit.
//!
//! Counting a process's pages takes a millisecond of real time for each 100 MB. So that is done only when a program asks for the
//! number, or when the kernel's rough totals come near the limit.

use super::{FIRST, Process};
use crate::Line;
use crate::machine::disk::read;
use crate::machine::host::Host;
use crate::machine::page::call;
use std::cell::Cell;
use std::rc::{Rc, Weak};
use std::time::Duration;

/// Number of calls between two checks of a process's memory.
const CALLS: u64 = 1024;
/// Such a check is left out this soon after the last one.
const SOON_NS: u64 = 20_000_000;
/// How long a count stands if the process maps nothing. Servers ask for it many times a second.
const COUNT_NS: u64 = 1_000_000_000;
/// Interval in which the node's memory is checked anyway: other programs may take some, and a process may fill its own and then wait.
const WATCH: Duration = Duration::from_millis(500);
/// How far the kernel's total of a process may lag behind.
const LAG_BYTES: u64 = 2 << 20;
/// About what a process writes just to be forked.
const LEAST_BYTES: u64 = 32 << 10;

thread_local! {
    static ARE_SHARES_FIXED: Cell<bool> = const { Cell::new(false) };
}

/// From now on, what each process shares stays as it was [noted](Process::note_share). The kernel would divide a branch's memory
/// between it and the frozen programs. Nothing changes for a process that shares none.
pub(crate) fn fix_shares() {
    ARE_SHARES_FIXED.set(true);
}

/// What is known of a process's memory.
#[derive(Default)]
pub(crate) struct Footprint {
    /// The last count, and while it stands the number of mapped pages then and its end. It is renewed at the same calls in
    /// every run.
    counted: Cell<u64>,
    stands: Cell<Option<(u64, u64)>>,
    /// A number of mapped pages, and the bytes of them that are the program's.
    mapped: Cell<(u64, u64)>,
    /// An upper bound, and the process's number of calls then. It differs between runs.
    bound: Cell<Option<(u64, u64)>>,
    /// Whether the process has just mapped memory, which it uses before its next call.
    pub(crate) has_grown: Cell<bool>,
    /// When it may be checked again without having grown.
    next_check_ns: Cell<u64>,
    /// Once shares are [fixed](fix_shares): the part of its memory that counts for other processes.
    pub(super) of_others: Cell<u64>,
    /// The pages of its code that only hogwash has written to.
    unseen: Cell<u64>,
}

impl Footprint {
    /// The last count, however old.
    pub(crate) fn last_bytes(&self) -> u64 {
        self.counted.get()
    }
}

impl Process {
    /// Notes a system call, and checks the node's memory from time to time, and before the process gives up its own.
    pub(crate) fn account_for_memory(&self, number: i64) {
        let (calls, footprint) = (self.calls.get() + 1, &self.footprint);
        self.calls.set(calls);
        let now_ns = || sim::time::Instant::now().as_nanos();
        if footprint.has_grown.take() || matches!(number, call::execve | call::exit_group) {
            self.check_memory();
        } else if calls.is_multiple_of(CALLS) && now_ns() >= footprint.next_check_ns.get() {
            footprint.next_check_ns.set(now_ns() + SOON_NS);
            self.check_memory();
        }
    }

    /// The process has mapped memory.
    pub(crate) fn has_mapped_memory(&self) {
        self.check_memory();
        self.footprint.has_grown.set(true);
    }

    /// Whether it has handed over only to ask if its node still has enough memory. That is answered, and changes nothing.
    pub(super) fn asks_for_memory_check(&self) -> bool {
        let host = &self.host;
        let has_asked = host.shared.with(|page| page.may_lack_memory != 0);
        if has_asked {
            self.footprint.bound.set(None);
            let lacks = host.is_near_limit()
                && host.counted().iter().map(|(bytes, _)| bytes).sum::<u64>() > sim::memory::limit();
            self.footprint.bound.set(None);
            host.shared.with(|page| page.may_lack_memory = lacks.into());
        }
        has_asked
    }

    fn check_memory(&self) {
        self.footprint.stands.set(None);
        self.host.enforce_memory();
    }

    /// Its memory, as programs see it.
    pub(crate) fn memory_bytes(&self) -> u64 {
        let footprint = &self.footprint;
        if self.pid.get() == 0 {
            return 0;
        }
        let ([mapped, ..], now_ns) = (self.pages(), sim::time::Instant::now().as_nanos());
        if footprint.stands.get().is_none_or(|(pages, end_ns)| pages != mapped || now_ns >= end_ns) {
            footprint.stands.set(Some((mapped, now_ns + COUNT_NS)));
            footprint.counted.set(self.resident_bytes());
        }
        footprint.counted.get()
    }

    /// The bytes that it has mapped. They are counted by `count` only after a change.
    pub(crate) fn mapped_bytes(&self, count: impl FnOnce() -> u64) -> u64 {
        let [mapped, ..] = self.pages();
        if self.footprint.mapped.get().0 != mapped {
            self.footprint.mapped.set((mapped, count()));
        }
        self.footprint.mapped.get().1
    }

    /// Memory that it has written, without files; what several share is divided between them.
    fn resident_bytes(&self) -> u64 {
        let [all, share] = self.written_bytes();
        if ARE_SHARES_FIXED.get() {
            all.saturating_sub(self.footprint.of_others.get()).max(all.min(LEAST_BYTES))
        } else {
            share
        }
    }

    /// All such memory, and its share by the kernel's count.
    fn written_bytes(&self) -> [u64; 2] {
        let text = self.kernels_text("smaps_rollup");
        ["Anonymous:", "Pss_Anon:"].map(|name| {
            let line = text.lines().find_map(|line| line.strip_prefix(name));
            let kib: Option<u64> = line.and_then(|line| line.trim().strip_suffix(" kB")?.trim().parse().ok());
            (kib.unwrap_or(0) * 1024).saturating_sub(self.footprint.unseen.get())
        })
    }

    /// Lets `patch` change the code of its new program. The pages that this copies don't count, since programs report their memory.
    pub(crate) fn patch_unseen(&self, patch: impl FnOnce()) {
        self.footprint.unseen.set(0);
        let [before, _] = self.written_bytes();
        patch();
        self.footprint.unseen.set(self.written_bytes()[0].saturating_sub(before));
    }

    /// Notes what it shares now, unless that is [fixed](fix_shares) already.
    pub(crate) fn note_share(&self) {
        if !ARE_SHARES_FIXED.get() {
            let [all, share] = self.written_bytes();
            self.footprint.of_others.set(all.saturating_sub(share));
        }
    }

    /// It has just been forked. With [fixed](fix_shares) shares, all that it has inherited counts for its parent.
    pub(super) fn note_inherited(&self) {
        if ARE_SHARES_FIXED.get() {
            self.footprint.of_others.set(self.written_bytes()[0]);
        }
    }

    /// At least [`Process::resident_bytes`], and cheap.
    fn most_bytes(&self) -> u64 {
        if self.pid.get() == 0 {
            return 0;
        }
        // Only a process that runs can grow.
        if let Some((bytes, _)) = self.footprint.bound.get().filter(|(_, calls)| *calls == self.calls.get()) {
            return bytes;
        }
        let [_, resident, of_files] = self.pages();
        let bytes = resident.saturating_sub(of_files) * 4096 + LAG_BYTES;
        self.footprint.bound.set(Some((bytes, self.calls.get())));
        bytes
    }

    /// The kernel's totals of pages: mapped, resident, and resident for files. Only the first is exact.
    fn pages(&self) -> [u64; 3] {
        let text = self.kernels_text("statm");
        let mut counts = text.split(' ');
        std::array::from_fn(|_| counts.next().and_then(|count| count.parse().ok()).unwrap_or(0))
    }

    fn kernels_text(&self, name: &str) -> String {
        let bytes = read(format!("/proc/{}/{name}", self.pid.get()).as_ref()).unwrap_or_default();
        String::from_utf8_lossy(&bytes).into_owned()
    }
}

impl Host {
    pub(crate) fn memory_used(&self) -> u64 {
        self.processes.borrow().values().map(|process| process.memory_bytes()).sum()
    }

    /// Whether the kernel's rough totals call for a count.
    fn is_near_limit(&self) -> bool {
        let limit = sim::memory::limit();
        let most: u64 = self.processes.borrow().values().map(|process| process.most_bytes()).sum();
        // The margin is for what a process has done in a turn that ended without a call.
        most > limit - limit / 16
    }

    /// The living processes, each with its memory.
    fn counted(&self) -> Vec<(u64, Rc<Process>)> {
        let processes = self.processes.borrow().values().cloned().collect::<Vec<_>>();
        let alive = processes.into_iter().filter(|process| process.end.get().is_none());
        alive.map(|process| (process.resident_bytes(), process)).collect()
    }

    /// Kills processes until the others fit into the node's memory.
    fn enforce_memory(&self) {
        if !self.is_near_limit() {
            return;
        }
        let limit = sim::memory::limit();
        while !self.is_over() && !self.figures.is_ending.get() {
            let counted = self.counted();
            let used = counted.iter().map(|(bytes, _)| bytes).sum();
            let badness = |(bytes, process): &(u64, Rc<Process>)| {
                i128::from(*bytes) + i128::from(limit) * i128::from(process.sacrifice.get()) / 1000
            };
            let mortal = counted.into_iter().filter(|(_, process)| process.sacrifice.get() > -1000);
            let Some((bytes, victim)) = mortal.max_by_key(badness).filter(|_| used > limit) else { return };
            self.figures.kills.set(self.figures.kills.get() + 1);
            self.say(Line::Error(&format!(
                "out of memory: {} kills process {} ({}), which uses {} MiB; the node has {} MiB",
                self.name(),
                victim.number,
                victim.name(None),
                bytes >> 20,
                limit >> 20
            )));
            if victim.number == FIRST {
                self.figures.is_ending.set(true);
                // The node's service ends with its first process, and the history has the reason.
                drop(sim::memory::reserve(used));
            } else {
                victim.signal(libc::SIGKILL);
            }
        }
    }
}

/// Enforces the node's limit when it shrinks or a process has run, as long as the node runs.
pub(crate) async fn watch_limit(host: Weak<Host>) {
    let (mut limit, mut calls) = (sim::memory::limit(), 0);
    loop {
        sim::time::sleep(WATCH).await;
        let Some(host) = host.upgrade().filter(|host| !host.is_over()) else { return };
        let now: u64 = host.processes.borrow().values().map(|process| process.calls.get()).sum();
        let has_run = std::mem::replace(&mut calls, now) != now;
        if std::mem::replace(&mut limit, sim::memory::limit()) > limit || has_run {
            host.enforce_memory();
        }
    }
}
