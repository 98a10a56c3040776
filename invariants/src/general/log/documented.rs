//! The losses that a product's manual allows, and the messages that each of them may take.
//!
//! A power loss may take a message that was published before it, and isn't older than the oldest unsynced data of the nodes that
//! lost power. Those nodes must be a majority of the log's replicas, unless an operator has taken replicas away.

use super::state::Log;
use super::upsets::{DEPOSED_WITHIN_NS, Upsets};
use sim::history::{Entry, Event, Fact, Id, NodeIndex, Risk};
use std::collections::{BTreeMap, BTreeSet};

/// A broker may hold a message for this long before it writes it, and an answer may be on its way for as long.
const SLACK_NS: u64 = 1_000_000_000;

/// A node has lost what it wrote between these times.
struct Loss {
    risk: Risk,
    node: NodeIndex,
    since_ns: u64,
    until_ns: u64,
}

/// The risks that have come true in a run.
#[derive(Default)]
pub(super) struct Losses {
    all: Vec<Loss>,
    /// How far back the next loss of unsynced data reaches. Histories of earlier releases don't say that.
    unsynced_since_ns: Option<u64>,
    /// By fault, its index among the losses until it ends.
    open: BTreeMap<u32, usize>,
}

impl Losses {
    pub(super) fn observe(&mut self, event: &Event) {
        let loss = |risk, since_ns, until_ns| Loss { risk, node: event.node, since_ns, until_ns };
        match event.fact {
            Fact::Unsynced { since_ns } => self.unsynced_since_ns = Some(since_ns),
            Fact::DiskLoss { unsynced_bytes, synced } => {
                let since_ns = self.unsynced_since_ns.take().unwrap_or(0).saturating_sub(SLACK_NS);
                self.all
                    .extend((unsynced_bytes > 0).then(|| loss(Risk::UnsyncedData, since_ns, event.at_ns)));
                self.all.extend(synced.then(|| loss(Risk::LostDisk, 0, event.at_ns)));
            }
            Fact::FaultStart { fault, .. } if !self.open.contains_key(&fault) => {
                self.open.insert(fault, self.all.len());
                self.all.push(loss(Risk::AnyFault, 0, u64::MAX));
            }
            Fact::FaultEnd { fault } => {
                if let Some(index) = self.open.remove(&fault) {
                    self.all[index].until_ns = event.at_ns + DEPOSED_WITHIN_NS;
                }
            }
            _ => {}
        }
    }
}

/// What the caveats of one log allow after these losses.
pub(super) struct Allowance<'a> {
    log: &'a Log,
    losses: Vec<&'a Loss>,
    /// Replication must make up for the unsynced data of a minority of these, unless an operator has taken replicas away.
    replicas: usize,
    /// What any replica has in the end.
    kept: BTreeSet<Entry>,
    kept_ids: BTreeSet<Id>,
}

impl<'a> Allowance<'a> {
    /// `None` if no risk of its caveats has come true.
    pub(super) fn of(log: &'a Log, losses: &'a Losses) -> Option<Self> {
        let losses = Vec::from_iter(losses.all.iter().filter(|loss| log.caveats.contains_key(&loss.risk)));
        let reads = || log.contents.values().filter(|read| !read.is_copy);
        let replicas = if log.caveats.contains_key(&Risk::LostDisk) { 1 } else { reads().count() };
        (!losses.is_empty()).then(|| {
            let kept = BTreeSet::from_iter(reads().flat_map(|read| read.entries.iter().copied()));
            Self { log, losses, replicas, kept_ids: kept.iter().map(|entry| entry.id).collect(), kept }
        })
    }

    /// The risk that may undo a change which was asked for at `asked_ns`, and known at `known_ns`.
    fn risk(&self, asked_ns: u64, known_ns: u64) -> Option<Risk> {
        let hits =
            || self.losses.iter().filter(|loss| asked_ns <= loss.until_ns && loss.since_ns <= known_ns);
        let unsynced =
            BTreeSet::from_iter(hits().filter(|loss| loss.risk == Risk::UnsyncedData).map(|loss| loss.node));
        hits()
            .map(|loss| loss.risk)
            .filter(|risk| *risk != Risk::UnsyncedData || 2 * unsynced.len() > self.replicas)
            .max()
    }

    /// `event` without what a documented loss may have undone, and the risk of that loss.
    fn undone(&self, event: &Event) -> Option<(Option<Fact>, Risk)> {
        let of = |id: &Id| {
            let message = self.log.messages.get(id).filter(|message| message.aborted.is_none())?;
            self.risk(message.published_ns, event.at_ns)
        };
        let lost = |entry: &Entry| of(&entry.id).filter(|_| !self.kept.contains(entry));
        let of_answer = || self.risk(event.at_ns.saturating_sub(SLACK_NS), event.at_ns);
        let risk = match &event.fact {
            Fact::Confirm { id } if !self.kept_ids.contains(id) => of(id),
            Fact::Append { id, position, .. } => lost(&Entry::new(*position, *id)),
            Fact::Batch { .. } | Fact::Mismatch { .. } | Fact::Watermark { .. } => of_answer(),
            Fact::Removed { id } => return Some((Some(Fact::Remove { id: *id }), of_answer()?)),
            Fact::Fetch { entries, .. } | Fact::Scan { entries, .. } => {
                let (risk, mut fact) = (entries.iter().filter_map(lost).max()?, event.fact.clone());
                if let Fact::Fetch { entries, .. } | Fact::Scan { entries, .. } = &mut fact {
                    entries.retain(|entry| lost(entry).is_none());
                }
                return Some((Some(fact), risk));
            }
            _ => None,
        };
        Some((None, risk?))
    }

    /// The log as if what may be lost had never been confirmed or read, and what the manual says. `events` are the log's own.
    pub(super) fn remainder(&self, events: &[Event], upsets: &Upsets) -> Option<(Log, &'a str)> {
        let (mut rest, mut worst) = (Log::new(&self.log.name), None);
        for event in events {
            let undone = self.undone(event);
            worst = worst.max(undone.as_ref().map(|(_, risk)| *risk));
            match undone {
                Some((Some(fact), _)) => rest.observe(&Event { fact, ..*event }, upsets),
                Some((None, _)) => {}
                None => rest.observe(event, upsets),
            }
        }
        let is_undone =
            |entry: Entry| rest.positions.get(&entry.position).is_none_or(|seen| seen.entry != entry);
        let freed = Vec::from_iter(self.log.positions.values().filter(|seen| is_undone(seen.entry)));
        let is_passed = |id: &Id| {
            let message = &rest.messages[id];
            let position = message.seen.as_ref().map_or(u64::MAX, |seen| seen.entry.position);
            let mut from_there = freed[freed.partition_point(|old| old.entry.position < position)..].iter();
            from_there.any(|old| {
                old.entry.id != *id && old.stamp.at_ns < message.seen.as_ref().map_or(0, |it| it.stamp.at_ns)
            })
        };
        rest.passed = rest.messages.keys().copied().filter(is_passed).collect();
        Some((rest, self.log.caveats.get(&worst?)?))
    }
}
