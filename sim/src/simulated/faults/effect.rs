//! Counts what each fault affects, so that a fault without an effect can be named.

use crate::fault_effect::Counted;
use crate::history::{Down, NodeIndex};
use crate::simulated::activity::Activity;
use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;

thread_local! {
    static ACTIVE: RefCell<BTreeMap<u32, Effects>> = const { RefCell::new(BTreeMap::new()) };
    /// Whether a fault counts messages.
    static COUNTS_MESSAGES: Cell<bool> = const { Cell::new(false) };
}

/// The effects of an active fault so far.
struct Effects {
    counted: Counted,
    nodes: Vec<NodeIndex>,
    links: Vec<(NodeIndex, NodeIndex)>,
    times: u64,
    /// That is no message of a program, and only counts if nothing else does.
    has_stopped_handshake: bool,
}

/// A fault begins. `running` is the number of its nodes whose process runs.
pub(super) fn begin(fault: u32, counted: Counted, nodes: &[NodeIndex], running: u64) {
    let times = match counted {
        Counted::Nodes => nodes.len() as u64,
        Counted::Running => running,
        _ => 0,
    };
    let effects =
        Effects { counted, nodes: nodes.to_vec(), links: Vec::new(), times, has_stopped_handshake: false };
    ACTIVE.with_borrow_mut(|active| active.insert(fault, effects));
    watch_messages();
}

/// The links that a fault hits. Without this call, it hits all links of its nodes.
pub(super) fn on_links(fault: u32, links: &[(NodeIndex, NodeIndex)]) {
    ACTIVE.with_borrow_mut(|active| {
        if let Some(effects) = active.get_mut(&fault) {
            effects.links = links.to_vec();
            effects.links.sort_unstable();
            effects.nodes.clear();
        }
    });
}

/// A fault ends. Returns how often it had an effect.
pub(super) fn end(fault: u32) -> u64 {
    let ended = ACTIVE.with_borrow_mut(|active| active.remove(&fault));
    watch_messages();
    ended.map_or(0, |effects| effects.times.max(effects.has_stopped_handshake.into()))
}

fn watch_messages() {
    let counts = |effects: &Effects| matches!(effects.counted, Counted::Messages | Counted::Lost);
    COUNTS_MESSAGES.set(ACTIVE.with_borrow(|active| active.values().any(counts)));
}

/// `fault` affects an operation. Call this wherever the simulator applies a fault of [`Counted::Calls`].
pub(crate) fn strikes(fault: u32) {
    ACTIVE.with_borrow_mut(|active| {
        if let Some(effects) = active.get_mut(&fault) {
            effects.times += 1;
        }
    });
}

/// A process ended.
pub(super) fn process_ended(node: NodeIndex, cause: Down) {
    let by_a_fault =
        matches!(cause, Down::Crash | Down::PowerLoss | Down::Stop | Down::OutOfMemory | Down::Mark);
    ACTIVE.with_borrow_mut(|active| {
        for effects in active.values_mut() {
            let counts = effects.counted == Counted::Exits && effects.nodes.contains(&node);
            effects.times += u64::from(by_a_fault && counts);
        }
    });
}

/// Whether [`sent`] needs to know about messages.
#[inline]
pub(crate) fn counts_messages() -> bool {
    COUNTS_MESSAGES.get()
}

/// A message or a call was sent.
pub(crate) fn sent(activity: &Activity) {
    let (Activity::Message { from, to, lost, .. } | Activity::Connect { from, to, lost, .. }) = *activity
    else {
        return;
    };
    ACTIVE.with_borrow_mut(|active| {
        for effects in active.values_mut() {
            let counts = effects.counted == Counted::Messages || effects.counted == Counted::Lost && lost;
            if counts && from != to && effects.has(from, to) {
                effects.times += 1;
            }
        }
    });
}

/// The answer to a connection request didn't pass.
pub(crate) fn handshake_lost(from: NodeIndex, to: NodeIndex) {
    ACTIVE.with_borrow_mut(|active| {
        for effects in active.values_mut() {
            effects.has_stopped_handshake |= effects.counted == Counted::Lost && effects.has(from, to);
        }
    });
}

impl Effects {
    fn has(&self, from: NodeIndex, to: NodeIndex) -> bool {
        self.links.binary_search(&(from, to)).is_ok()
            || self.nodes.contains(&from)
            || self.nodes.contains(&to)
    }
}
