//! Decides when a run has exceeded its budget. It counts CPU time, so a slow, busy or suspended host changes nothing.
#![expect(clippy::disallowed_types, reason = "a watchdog lives in real time")]

use super::{Budget, Cut};
use sim::world::CpuAccount;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};

/// Polling interval.
pub(super) const LOOK: Duration = Duration::from_millis(50);
/// Number of looks for each reading of the CPU time, which opens a file for each process.
const LOOKS_PER_READING: u32 = 5;
/// What a run may use up after it was told to stop.
const GRACE: Duration = Duration::from_secs(5);

pub(super) struct Watchdog {
    pub(super) account: CpuAccount,
    budget: Budget,
    begun: Instant,
    memory: Memory,
    looks: u32,
    cpu: Duration,
    /// Counted in looks, since the clock goes on while hogwash is suspended.
    blocked: Duration,
    /// Why the run was told to stop, and what it had used up by then.
    cut: Option<(Cut, Duration)>,
}

impl Watchdog {
    pub(super) fn new(budget: Budget) -> Self {
        Self {
            account: CpuAccount::new(budget.cpu),
            budget,
            begun: Instant::now(),
            memory: Memory::new(),
            looks: 0,
            cpu: Duration::ZERO,
            blocked: Duration::ZERO,
            cut: None,
        }
    }

    /// Sets `stop` if the run must stop, also because its caller's time `is_over`. To be called after each [`LOOK`].
    pub(super) fn look(&mut self, stop: &AtomicBool, is_over: bool) {
        if self.looks.is_multiple_of(LOOKS_PER_READING) {
            self.read();
        }
        // Near its limit, a run may pass it and end between two readings.
        if self.looks.is_multiple_of(LOOKS_PER_READING) || self.memory.bytes() > self.budget.memory_bytes / 2
        {
            self.memory.read(&self.account);
        }
        self.looks = self.looks.wrapping_add(1);
        if self.cut.is_none()
            && let Some(cut) = self.exceeded().or(is_over.then_some(Cut::Wall))
        {
            self.cut = Some((cut, self.cpu + self.blocked));
            // In this order, so that nothing remembers what a program that was cut off has left.
            stop.store(true, Ordering::SeqCst);
            self.account.close();
        }
    }

    /// Why the run was told to stop.
    pub(super) fn cut(&self) -> Option<Cut> {
        if self.account.is_disturbed() { Some(Cut::Disturbed) } else { self.cut.map(|(cut, _)| cut) }
    }

    /// Why the run is given up, if it doesn't stop.
    pub(super) fn stuck(&self) -> Option<Cut> {
        let (cut, _) = self.cut.filter(|(_, used)| self.cpu + self.blocked > *used + GRACE)?;
        Some(if matches!(cut, Cut::Blocked { .. } | Cut::Disturbed) { cut } else { Cut::Stuck })
    }

    fn read(&mut self) {
        let interval = LOOK * LOOKS_PER_READING;
        // Where the host doesn't count, the run is taken to have had a core.
        let cpu = self.account.used().unwrap_or(self.cpu + interval);
        if cpu <= self.cpu && self.account.is_blocked() {
            self.blocked += interval;
        }
        self.cpu = self.cpu.max(cpu);
    }

    fn exceeded(&self) -> Option<Cut> {
        let Budget { cpu, wall, memory_bytes, .. } = self.budget;
        let limit_ns = u64::try_from(cpu.as_nanos()).unwrap_or(u64::MAX);
        match () {
            () if self.account.is_disturbed() => Some(Cut::Disturbed),
            () if self.memory.bytes() >= memory_bytes => Some(Cut::Memory),
            () if self.cpu >= cpu => Some(Cut::Cpu { limit_ns }),
            () if self.blocked >= cpu => Some(Cut::Blocked { limit_ns }),
            () => (self.begun.elapsed() > wall).then_some(Cut::Wall),
        }
    }
}

/// The page faults of all runs so far.
static PAGE_FAULTS: AtomicU64 = AtomicU64::new(0);

/// The memory of one run among many.
struct Memory {
    /// Of its programs and its branch.
    process_bytes: u64,
    /// Its part of the growth of hogwash itself, which has its simulated disks.
    own_bytes: u64,
    /// The memory of hogwash at the run's start, and at the last reading.
    first_bytes: u64,
    last_bytes: u64,
    /// [`PAGE_FAULTS`] at the last reading.
    last_faults: u64,
}

impl Memory {
    fn new() -> Self {
        let ((bytes, _), last_faults) = (CpuAccount::own_memory(), PAGE_FAULTS.load(Ordering::Relaxed));
        Self { process_bytes: 0, own_bytes: 0, first_bytes: bytes, last_bytes: bytes, last_faults }
    }

    fn bytes(&self) -> u64 {
        self.process_bytes + self.own_bytes
    }

    /// The threads of all runs share one heap. A thread that takes a new page has a page fault, so those tell whose growth it is.
    fn read(&mut self, account: &CpuAccount) {
        let ((bytes, counted_faults), own) = (CpuAccount::own_memory(), account.new_page_faults());
        let faults = PAGE_FAULTS.fetch_add(own, Ordering::Relaxed) + own;
        let all = faults - std::mem::replace(&mut self.last_faults, faults);
        let grown = bytes.saturating_sub(std::mem::replace(&mut self.last_bytes, bytes));
        // Some hosts count no page faults.
        let part = if counted_faults == 0 { grown } else { grown / 1024 * own / all.max(1) * 1024 };
        self.own_bytes = (self.own_bytes + part).min(bytes.saturating_sub(self.first_bytes));
        self.process_bytes = account.process_bytes();
    }
}
