//! Counts coverage marks in this thread's world.

use super::{faults, kernel};
use crate::coverage::{Case, Coverage, MOMENTS_MAX, Moment, Step};
use crate::history::NodeIndex;
use crate::trigger::call::CALLS;
use std::cell::RefCell;
use std::collections::BTreeSet;

#[derive(Default)]
struct State {
    coverage: Coverage,
    /// The indexes in the plan of the active faults.
    faults: Vec<u32>,
    /// The number of faults that are over.
    ended: u64,
}

thread_local! {
    /// `None` outside a world, since a service's own tests call its code too.
    static STATE: RefCell<Option<State>> = const { RefCell::new(None) };
}

/// Starts to count.
pub(crate) fn begin() {
    STATE.set(Some(State::default()));
}

/// A fault of this kind began and hits nodes of these roles.
pub(crate) fn fault_began(index: u32, kind: &'static str, roles: BTreeSet<String>) {
    STATE.with_borrow_mut(|state| {
        let Some(state) = state else { return };
        state.faults.push(index);
        for role in roles {
            *state.coverage.faults.entry((kind, role)).or_default() += 1;
        }
    });
}

/// A fault ended.
pub(crate) fn fault_ended(index: u32) {
    STATE.with_borrow_mut(|state| {
        if let Some(state) = state {
            state.faults.retain(|of| *of != index);
            state.ended += 1;
        }
    });
}

pub(crate) fn has_active_faults() -> bool {
    STATE.with_borrow(|state| state.as_ref().is_some_and(|state| !state.faults.is_empty()))
}

pub(crate) fn faults_ended() -> u64 {
    STATE.with_borrow(|state| state.as_ref().map_or(0, |state| state.ended))
}

/// A program ran a file of the machine.
pub(crate) fn ran_file(path: std::path::PathBuf) {
    STATE.with_borrow_mut(|state| {
        if let Some(state) = state {
            state.coverage.files.insert(path);
        }
    });
}

/// A program used a folder's listing or a link of the machine.
pub(crate) fn used_name(path: std::path::PathBuf) {
    STATE.with_borrow_mut(|state| state.as_mut().map(|state| state.coverage.names.insert(path)));
}

/// A program has threads or processes that can race with each other.
pub fn note_threads() {
    STATE.with_borrow_mut(|state| state.iter_mut().for_each(|state| state.coverage.has_threads = true));
}

/// A changed `static` has survived the restart of a node.
pub(crate) fn kept_static(name: String) {
    STATE.with_borrow_mut(|state| state.as_mut().map(|state| state.coverage.statics.insert(name)));
}

/// The run tries a case.
pub(crate) fn tried(case: Case) {
    STATE.with_borrow_mut(|state| {
        if let Some(state) = state {
            state.coverage.cases.insert(case);
        }
    });
}

/// `node` makes a call while a fault waits for one.
pub(crate) fn called(at_ns: u64, node: NodeIndex, name: &str, file: Option<&str>, returned: bool) {
    let Some((name, _)) = CALLS.iter().find(|(known, _)| *known == name) else { return };
    STATE.with_borrow_mut(|state| {
        if let Some(state) = state {
            state.add_moment(at_ns, node, || Step::Call { name, file: file.map(str::to_owned), returned });
        }
    });
}

/// Stops and returns the coverage.
pub(crate) fn end() -> Coverage {
    STATE.take().map(|state| state.coverage).unwrap_or_default()
}

/// Counts `mark`, and starts the faults that wait for it.
pub(crate) fn note(mark: &'static str) {
    let node = kernel::current();
    let is_awaited =
        STATE.with_borrow_mut(|state| state.as_mut().is_some_and(|state| state.note(mark, node)));
    if is_awaited {
        // A law may reach a mark of its own while it reads what is recorded here.
        kernel::try_with(|kernel| {
            let now_ns = kernel.event_queue.now_ns();
            let due = kernel.armed.reach(mark, now_ns, node, &kernel.nodes);
            faults::set_off(kernel, due);
        });
    }
}

impl State {
    /// Whether a fault waits for a mark.
    fn note(&mut self, mark: &'static str, node: NodeIndex) -> bool {
        *self.coverage.marks.entry(mark).or_default() += 1;
        // The kernel is borrowed while a law reads an event, and a law is on no node.
        let here = kernel::try_with(|kernel| (kernel.event_queue.now_ns(), kernel.armed.waits_for_marks()));
        let Some((now_ns, is_awaited)) = here else { return false };
        if is_awaited {
            self.add_moment(now_ns, node, || Step::Mark(mark));
        }
        is_awaited
    }

    fn add_moment(&mut self, at_ns: u64, node: NodeIndex, step: impl FnOnce() -> Step) {
        if self.coverage.moments.len() < MOMENTS_MAX {
            self.coverage.moments.push(Moment { at_ns, node, step: step() });
        }
    }
}
