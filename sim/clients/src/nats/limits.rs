//! The stream's limits: which messages they may evict, and which they must.

use super::Connection;
use crate::{messages, mix};
use sim::history::{Entry, Id};
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet, VecDeque};

/// The limits of the options `max-messages` and `max-per-subject`.
pub(super) const MESSAGES_MOST: u64 = 100;
pub(super) const PER_SUBJECT_MOST: u64 = 5;
/// Each message on this subject replaces the earlier ones.
pub(super) const ROLLUP: &str = "hogwash.rollup";

/// The messages under one limit.
#[derive(Default)]
struct Limited {
    most: u64,
    attempts: u64,
    settled: u64,
    /// Those that can't be evicted yet, each with the number of attempts that are surely before it.
    safe: VecDeque<(Id, u64)>,
    ids: BTreeSet<Id>,
}

thread_local! {
    /// By subject, and with an empty one for the whole stream. Each world has its own thread.
    static LIMITED: RefCell<BTreeMap<String, Limited>> = const { RefCell::new(BTreeMap::new()) };
    /// The confirmed rollups that no later one is known to have replaced.
    static ROLLED_UP: RefCell<BTreeSet<Entry>> = const { RefCell::new(BTreeSet::new()) };
}

impl Connection {
    /// The limits that apply to a message on `subject`, by their keys in [`LIMITED`].
    fn limits<'a>(&self, subject: &'a str) -> impl Iterator<Item = (&'a str, u64)> + use<'a> {
        let own = if subject == ROLLUP {
            Some(1)
        } else {
            self.uses("max-per-subject").then_some(PER_SUBJECT_MOST)
        };
        let all = self.uses("max-messages").then_some(MESSAGES_MOST);
        own.map(|most| (subject, most)).into_iter().chain(all.map(|most| ("", most)))
    }

    /// Counts an attempt to publish `id`, and records which messages may be evicted from now on.
    pub(super) fn count_attempt(&self, id: Id, subject: &str) {
        for (key, most) in self.limits(subject) {
            let evicted = LIMITED.with_borrow_mut(|all| {
                let limited = all.entry(key.to_owned()).or_default();
                limited.most = most;
                limited.ids.insert(id);
                limited.attempts += 1;
                limited.safe.push_back((id, limited.settled));
                let count =
                    limited.safe.iter().take_while(|(_, before)| limited.attempts - before > most).count();
                Vec::from_iter(limited.safe.drain(..count))
            });
            if evicted.iter().any(|(own, _)| *own == id) {
                mix::skip(
                    "whether later messages are kept",
                    "so many had no answer that a limit may evict any",
                );
            }
            evicted.into_iter().for_each(|(id, _)| messages::allow_removal_of(id));
        }
    }

    /// Counts an attempt that can't land after a later one: it is confirmed, or surely had no effect.
    pub(super) fn count_settled(&self, subject: &str) {
        for (key, _) in self.limits(subject) {
            LIMITED.with_borrow_mut(|all| all.entry(key.to_owned()).or_default().settled += 1);
        }
    }

    /// Counts an attempt that is confirmed. A rollup has then deleted the messages before it.
    pub(super) fn count_stored(&self, entry: Entry, subject: &str) {
        self.count_settled(subject);
        if subject == ROLLUP {
            ROLLED_UP.with_borrow_mut(|all| {
                all.insert(entry);
                let later = all.split_off(&entry);
                std::mem::replace(all, later)
                    .iter()
                    .for_each(|earlier| messages::confirm_removal(earlier.id));
            });
        }
    }
}

/// Records that those of a replica's `entries` are evicted after which it has as many as a limit allows.
pub(super) fn record_evictions(entries: &[Entry]) {
    LIMITED.with_borrow(|all| {
        for Limited { most, ids, .. } in all.iter().filter(|(key, _)| *key != ROLLUP).map(|(_, it)| it) {
            let limited = entries.iter().rev().filter(|entry| ids.contains(&entry.id));
            limited
                .zip(0..)
                .filter(|(_, later)| later >= most)
                .for_each(|(entry, _)| messages::confirm_removal(entry.id));
        }
    });
}
