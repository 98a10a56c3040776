//! When a replica of a log may be outdated: in a fault or an operator's change, and afterwards until it has caught up.
//!
//! A former leader, a new one or a restarted replica may then deny its newest messages, show removed ones, and refuse messages by
//! its old state. It may never skip a message before one that it shows, or ignore a condition. A follower is only held to what it
//! has shown itself.

use super::state::Log;
use crate::tolerances::LAG_NS;
use sim::history::{Event, Fact};
use std::collections::BTreeMap;

/// The longest time for elections and for catching up.
const SETTLES_WITHIN_NS: u64 = 60_000_000_000;
/// The time in which a request for another leader or a restart takes effect.
const TAKES_EFFECT_WITHIN_NS: u64 = 5_000_000_000;
/// A leader that is cut off learns of its successor with the next retransmission, or steps down by itself within this time.
pub(super) const DEPOSED_WITHIN_NS: u64 = 15_000_000_000;

#[derive(Default)]
pub(super) struct Upsets {
    /// The start and end of each fault and request.
    times: Vec<[u64; 2]>,
    /// By fault, its index among the times until it ends.
    open: BTreeMap<u32, usize>,
}

impl Upsets {
    pub(super) fn observe(&mut self, event: &Event) {
        match event.fact {
            Fact::FaultStart { fault, .. } if !self.open.contains_key(&fault) => {
                self.open.insert(fault, self.times.len());
                self.times.push([event.at_ns, u64::MAX]);
            }
            Fact::FaultEnd { fault } => {
                self.open.remove(&fault).into_iter().for_each(|index| self.times[index][1] = event.at_ns);
            }
            Fact::Handover {} => self.times.push([event.at_ns; 2]),
            _ => {}
        }
    }

    /// Those that have begun by `at_ns`, and aren't long over.
    fn recent(&self, at_ns: u64) -> impl Iterator<Item = [u64; 2]> {
        self.times.iter().copied().filter(move |[start_ns, end_ns]| {
            (*start_ns..=end_ns.saturating_add(SETTLES_WITHIN_NS)).contains(&at_ns)
        })
    }

    pub(super) fn have_begun(&self, at_ns: u64) -> bool {
        self.times.first().is_some_and(|[start_ns, _]| *start_ns <= at_ns)
    }
}

/// A request to a log.
#[derive(Clone, Copy)]
pub(super) struct Asked<'a> {
    /// The follower that answers it; `None` for whichever replica takes itself for the leader.
    pub(super) follower: Option<&'a str>,
    pub(super) asked_ns: u64,
    pub(super) answered_ns: u64,
}

impl Log {
    /// Whether the answer may be that of a former leader, or of a replica that is catching up. That is over once the follower, or
    /// else any replica, has shown a message that was published after the upset had taken effect.
    pub(super) fn may_be_outdated(&self, asked: Asked<'_>, upsets: &Upsets) -> bool {
        let newest = self.reach.before(asked.asked_ns, asked.follower).and_then(|position| self.at(position));
        let published_ns = newest.map_or(0, |(_, message)| message.published_ns);
        upsets.recent(asked.answered_ns).any(|[start_ns, end_ns]| {
            let lingers_ns = TAKES_EFFECT_WITHIN_NS + (end_ns - start_ns).min(DEPOSED_WITHIN_NS);
            published_ns <= end_ns.saturating_add(lingers_ns)
        })
    }

    /// Whether an upset explains that the answer lacks a change that was known at `known_ns`. A replica that returns may force an
    /// election much later, but the winner of that lacks only the last moment's changes.
    pub(super) fn may_lack(&self, known_ns: u64, asked: Asked<'_>, upsets: &Upsets) -> bool {
        asked.asked_ns < known_ns + LAG_NS && upsets.recent(asked.answered_ns).next().is_some()
            || self.may_be_outdated(asked, upsets)
    }
}
