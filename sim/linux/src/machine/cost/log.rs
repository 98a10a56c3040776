//! Records the real CPU time of a node's processes.

use crate::cost::{Boot, Recording, Stretch, Then};
use crate::machine::page::LAPS_FREE;
use crate::machine::process::Process;
use crate::machine::process::thread::Thread;
use crate::machine::process::turn::computed;
use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::sync::PoisonError;

/// Without details, the CPU clock is read after this many turns.
const TURNS: u32 = 32;
/// Turns that follow each other within this simulated time are one stretch.
const GAP_NS: u64 = 500_000;
/// Runtimes that compile what runs often.
const WITH_JIT: [&str; 7] = ["java", "node", "nodejs", "dotnet", "deno", "bun", "pypy"];

pub(super) struct Log {
    recording: Recording,
    /// The index of its boot.
    index: usize,
    /// By process: its CPU clock at the last look.
    clocks: RefCell<BTreeMap<i32, u64>>,
    /// By the slot of a thread: the laps of its loop at the last look.
    laps: RefCell<BTreeMap<usize, u64>>,
    turns: Cell<u32>,
}

impl Log {
    pub(super) fn new(recording: Recording, node: &str) -> Self {
        let mut boots = recording.boots.lock().unwrap_or_else(PoisonError::into_inner);
        boots.push(Boot { node: node.to_owned(), ..Boot::default() });
        let index = boots.len() - 1;
        drop(boots);
        Self { recording, index, clocks: RefCell::default(), laps: RefCell::default(), turns: Cell::new(0) }
    }

    pub(super) fn is_detailed(&self) -> bool {
        self.recording.is_detailed
    }

    /// How often `thread` has read the clock since the last look, if it is in a long loop.
    pub(super) fn new_laps(&self, thread: &Thread) -> Option<u64> {
        if !self.is_detailed() {
            return None;
        }
        let laps = thread.process.host.shared.slot(thread.slot, |slot| slot.reads.laps);
        let before = self.laps.borrow_mut().insert(thread.slot, laps).filter(|before| *before <= laps);
        Some(laps - before.unwrap_or(0)).filter(|new| *new > 0 && laps > LAPS_FREE)
    }

    /// A thread of `process` has ended its turn. Only one thread runs at a time, so the process's clock has its time.
    pub(super) fn note(&self, process: &Process, then: Then, counts: bool) {
        self.turns.update(|turns| turns.wrapping_add(1));
        if !self.is_detailed() && then == Then::Nothing && counts && !self.turns.get().is_multiple_of(TURNS) {
            return;
        }
        let clock_ns = computed(process.pid.get()).as_nanos() as u64;
        let before_ns = self.clocks.borrow_mut().insert(process.number, clock_ns).unwrap_or(0);
        let cpu_ns = if counts { clock_ns.saturating_sub(before_ns) } else { 0 };
        let at_ns = sim::time::Instant::now().as_nanos();
        let mut boots = self.recording.boots.lock().unwrap_or_else(PoisonError::into_inner);
        let Boot { has_jit, stretches, .. } = &mut boots[self.index];
        if self.is_detailed() && matches!(then, Then::Sends(_)) {
            *has_jit = *has_jit || super::runs(process, &WITH_JIT);
        }
        let goes_on = |last: &&mut Stretch| {
            last.then == Then::Nothing && last.process == process.number && at_ns <= last.at_ns + GAP_NS
        };
        match stretches.last_mut().filter(goes_on) {
            Some(last) => {
                let (span_ns, cpu_ns) = (last.span_ns + at_ns - last.at_ns, last.cpu_ns + cpu_ns);
                *last = Stretch { at_ns, span_ns, process: process.number, cpu_ns, then };
            }
            None => stretches.push(Stretch { at_ns, span_ns: 0, process: process.number, cpu_ns, then }),
        }
    }
}
