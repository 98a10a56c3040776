//! What is known of one log: its messages, and what replicas have said about them.

use super::reads::{Reach, Scan};
use super::upsets::{Asked, Upsets};
use super::writes::Condition;
use super::{Anomaly, Case};
use crate::names::Stamp;
use sim::duration_text::readable;
use sim::history::{Entry, Event, Fact, Id, Risk};
use std::collections::{BTreeMap, BTreeSet};

/// A replica has said that a message is at a position.
#[derive(Clone)]
pub(super) struct Sighting {
    pub(super) entry: Entry,
    pub(super) replica: String,
    pub(super) stamp: Stamp,
    pub(super) is_confirmation: bool,
}

impl Sighting {
    /// Its event, without the other entries of a read.
    pub(super) fn event(&self, queue: &str) -> Event {
        let (Entry { position, id, .. }, replica) = (self.entry, self.replica.clone());
        self.stamp.event(match self.is_confirmation {
            true => Fact::Append { id, position, replica },
            false => Fact::Fetch { queue: queue.to_owned(), replica, entries: vec![self.entry] },
        })
    }

    pub(super) fn words(&self) -> String {
        let verb = if self.is_confirmation { "confirmed by" } else { "read from" };
        format!("{verb} {} at {}", self.replica, readable(self.stamp.at_ns))
    }
}

#[derive(Default)]
pub(super) struct Message {
    /// When it was first published.
    pub(super) published_ns: u64,
    /// How many copies the log may have.
    pub(super) publications: usize,
    /// The highest position that was confirmed before its first publication, and the highest watermark.
    pub(super) after: Option<Sighting>,
    pub(super) watermark: Option<Watermark>,
    pub(super) condition: Option<Condition>,
    pub(super) confirmed: Option<Stamp>,
    /// Its confirmed position, or else the first at which it was read.
    pub(super) seen: Option<Sighting>,
    pub(super) last_read: Option<Sighting>,
    pub(super) consumed: Option<Event>,
    pub(super) is_handled: bool,
    /// Its abort, or the refusal of its only attempt.
    pub(super) aborted: Option<Event>,
    /// From when on the log may lack it.
    pub(super) removable_ns: Option<u64>,
    pub(super) removed: Option<Event>,
}

impl Message {
    /// Whether the log must still have it at `at_ns`.
    pub(super) fn is_kept_at(&self, at_ns: u64) -> bool {
        self.removable_ns.is_none_or(|removable_ns| removable_ns > at_ns)
    }

    /// The confirmation of its removal from `position`, if that had come by `at_ns`.
    pub(super) fn removal_before(&self, position: u64, at_ns: u64) -> Option<&Event> {
        let is_there = self.seen.as_ref().is_some_and(|seen| seen.entry.position == position);
        self.removed.as_ref().filter(|removal| is_there && removal.at_ns <= at_ns)
    }
}

/// A replica has said that all before a position is committed.
#[derive(Clone)]
pub(super) struct Watermark {
    pub(super) position: u64,
    pub(super) event: Event,
}

/// A read of consecutive entries, or of all.
pub(super) struct Read {
    pub(super) replica: String,
    pub(super) stamp: Stamp,
    pub(super) entries: Vec<Entry>,
    pub(super) is_copy: bool,
}

impl Read {
    /// Its event, with only the entries next to `position`.
    pub(super) fn near(&self, queue: &str, position: u64, is_final: bool) -> Event {
        let at = self.entries.partition_point(|entry| entry.position < position);
        let entries = self.entries.iter().skip(at.saturating_sub(1)).take(2).copied().collect();
        let (queue, replica) = (queue.to_owned(), self.replica.clone());
        self.stamp.event(match is_final {
            true => Fact::Contents { queue, replica, entries, copy: self.is_copy },
            false => Fact::Fetch { queue, replica, entries },
        })
    }
}

#[derive(Default)]
pub(super) struct Log {
    pub(super) name: String,
    pub(super) messages: BTreeMap<Id, Message>,
    pub(super) positions: BTreeMap<u64, Sighting>,
    pub(super) highest: Option<Sighting>,
    pub(super) watermark: Option<Watermark>,
    pub(super) reach: Reach,
    pub(super) fetches: Vec<Read>,
    pub(super) scans: Vec<Scan>,
    /// The refusals of messages.
    pub(super) refusals: Vec<Event>,
    /// The messages of each atomic batch, by its first.
    pub(super) batches: BTreeMap<Id, Vec<Id>>,
    /// By replica, what it has in the end.
    pub(super) contents: BTreeMap<String, Read>,
    pub(super) caveats: BTreeMap<Risk, String>,
    /// The messages at positions that a documented loss has freed. A reader that had passed those misses them.
    pub(super) passed: BTreeSet<Id>,
    pub(super) cases: Vec<Case>,
}

impl Log {
    pub(super) fn new(name: &str) -> Self {
        Self { name: name.to_owned(), ..Self::default() }
    }

    /// Reads an `event` that is about this log.
    pub(super) fn observe(&mut self, event: &Event, upsets: &Upsets) {
        let stamp = Stamp::of(event);
        let read = |replica: &str, entries: &[Entry], is_copy| Read {
            replica: replica.to_owned(),
            stamp,
            entries: entries.to_vec(),
            is_copy,
        };
        match &event.fact {
            Fact::Publish { id, .. } => {
                let new = || Message {
                    published_ns: event.at_ns,
                    after: self.highest.clone(),
                    watermark: self.watermark.clone(),
                    ..Message::default()
                };
                let message = self.messages.entry(*id).or_insert_with(new);
                (message.publications, message.aborted) = (message.publications + 1, None);
            }
            Fact::Append { id, position, replica } => {
                let (entry, replica) = (Entry::new(*position, *id), replica.clone());
                self.see(Sighting { entry, replica, stamp, is_confirmation: true });
            }
            Fact::Fetch { replica, entries, .. } | Fact::Scan { replica, entries, .. } => {
                let read = read(replica, entries, false);
                self.read(&read, false);
                self.fetches.push(read);
            }
            Fact::Watermark { replica, position, .. } if *position > 0 => {
                self.reach.note(replica, position - 1, event.at_ns);
                if self.watermark.as_ref().is_none_or(|highest| highest.position < *position) {
                    self.watermark = Some(Watermark { position: *position, event: event.clone() });
                }
            }
            Fact::Contents { replica, entries, copy, .. } => {
                let read = read(replica, entries, *copy);
                self.read(&read, true);
                self.contents.insert(replica.clone(), read);
            }
            Fact::Batch { id, first } => self.batches.entry(*first).or_default().push(*id),
            Fact::Caveat { risk, text, .. } => drop(self.caveats.insert(*risk, text.clone())),
            _ => self.change(event, upsets),
        }
        self.scans.extend(Scan::of(event));
    }

    /// Reads an `event` that is about one message.
    fn change(&mut self, event: &Event, upsets: &Upsets) {
        // A former leader may refuse what the new one does.
        let asked = Asked { follower: None, asked_ns: event.at_ns, answered_ns: event.at_ns };
        if matches!(event.fact, Fact::Retain { .. }) && self.may_be_outdated(asked, upsets) {
            return;
        }
        let Some(message) = super::message_of(&event.fact).and_then(|id| self.messages.get_mut(&id)) else {
            return;
        };
        match &event.fact {
            Fact::Confirm { .. } => message.confirmed = message.confirmed.or(Some(Stamp::of(event))),
            Fact::Abort { .. } => message.aborted = Some(event.clone()),
            Fact::Reject { .. } | Fact::Mismatch { .. } => {
                message.publications = message.publications.saturating_sub(1);
                message.aborted = (message.publications == 0).then(|| event.clone());
                self.refusals.push(event.clone());
            }
            Fact::PublishIf { subject, last, .. } => {
                message.condition =
                    Some(Condition { subject: subject.clone(), last: *last, event: event.clone() });
            }
            Fact::Remove { .. } => message.removable_ns = message.removable_ns.or(Some(event.at_ns)),
            Fact::Removed { .. } => {
                (message.removable_ns, message.removed) =
                    (message.removable_ns.or(Some(0)), Some(event.clone()));
            }
            Fact::Retain { .. } => message.removable_ns = None,
            Fact::Consume { handled, .. } => {
                (message.consumed, message.is_handled) =
                    (Some(event.clone()), message.is_handled || *handled);
            }
            _ => {}
        }
    }

    /// All that is wrong with it.
    pub(super) fn anomalies(&self, upsets: &Upsets) -> Vec<Case> {
        let mut cases = self.cases.clone();
        cases.extend(self.aborted().chain(self.missing()).chain(self.surplus()).chain(self.skipped()));
        cases.extend(self.differences().into_iter().chain(self.overtaken()));
        cases.extend(self.wrong_scans(upsets));
        cases.extend(self.torn_batches().chain(self.ignored_conditions()).chain(self.wrong_refusals(upsets)));
        cases
    }

    /// The first sighting at `position`, with its message.
    pub(super) fn at(&self, position: u64) -> Option<(&Sighting, &Message)> {
        let seen = self.positions.get(&position)?;
        Some((seen, self.messages.get(&seen.entry.id)?))
    }

    fn read(&mut self, read: &Read, is_final: bool) {
        let (name, replica) = (self.name.clone(), &read.replica);
        for pair in read.entries.windows(2).filter(|pair| pair[0].position >= pair[1].position) {
            let (first, second) = (pair[0].position, pair[1].position);
            let message = format!("{replica} gives position {second} of `{name}` after {first}");
            let fact = Fact::Fetch { queue: name.clone(), replica: replica.clone(), entries: pair.to_vec() };
            let evidence = vec![read.stamp.event(fact)];
            self.cases.push(Case { anomaly: Anomaly::Reordered, id: pair[1].id, message, evidence });
        }
        for entry in read.entries.iter().copied() {
            if !self.messages.contains_key(&entry.id) {
                let message = format!(
                    "{replica} has a message that nobody published at position {} of `{name}`",
                    entry.position
                );
                let evidence = vec![read.near(&name, entry.position, is_final)];
                self.cases.push(Case { anomaly: Anomaly::Invented, id: entry.id, message, evidence });
            } else if !read.is_copy {
                self.see(Sighting {
                    entry,
                    replica: replica.clone(),
                    stamp: read.stamp,
                    is_confirmation: false,
                });
            }
        }
    }

    fn see(&mut self, sighting: Sighting) {
        let (Entry { position, id, .. }, name) = (sighting.entry, &self.name);
        let Some(message) = self.messages.get_mut(&id) else { return };
        let first = self.positions.entry(position).or_insert_with(|| sighting.clone());
        let mut blame = |anomaly, other: &Sighting, message| {
            let evidence = vec![other.event(name), sighting.event(name)];
            self.cases.push(Case { anomaly, id, message, evidence });
        };
        if first.entry.id != id {
            let (old, was, is) = (first.entry.id, first.words(), sighting.words());
            let text =
                format!("position {position} of `{name}` had message {old}, {was}, and then {id}, {is}");
            blame(Anomaly::Changed, first, text);
        } else if let Some(after) = message.after.as_ref().filter(|after| position < after.entry.position) {
            let (other, how) = (after.entry.id, after.words());
            let text =
                format!("message {id} was published after {other} was {how}, but is before it in `{name}`");
            blame(Anomaly::Reordered, after, text);
        } else if let Some(mark) = message.watermark.as_ref().filter(|mark| position < mark.position) {
            let (end, at) = (mark.position, readable(mark.event.at_ns));
            let text = format!(
                "the high watermark of `{name}` was {end} at {at}, but message {id} was published later, and got position {position}"
            );
            let evidence = vec![mark.event.clone(), sighting.event(name)];
            self.cases.push(Case { anomaly: Anomaly::Uncommitted, id, message: text, evidence });
        }
        self.reach.note(&sighting.replica, position, sighting.stamp.at_ns);
        if sighting.is_confirmation {
            if self.highest.as_ref().is_none_or(|highest| highest.entry.position < position) {
                self.highest = Some(sighting.clone());
            }
            message.seen = Some(sighting);
        } else {
            message.seen.get_or_insert_with(|| sighting.clone());
            message.last_read = Some(sighting);
        }
    }
}
