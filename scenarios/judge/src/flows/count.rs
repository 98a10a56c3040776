//! Counts how often each message has an effect in one look at the stores.

use super::flow::{Effect, Flow};
use super::heard::value;
use super::names::Names;
use super::shelves::{Look, occurrences};
use super::trail::{Commit, Message, Trail};
use sim::history::{Fact, Limit};
use std::collections::{BTreeMap, BTreeSet};

/// What one look shows.
#[derive(Default)]
pub(super) struct Count {
    /// The tallies of the owed messages, where some are instead, and which can't be judged.
    pub(super) facts: Vec<Fact>,
    /// Whether further messages may show that a consumer skips some on purpose.
    pub(super) awaits_witness: bool,
    /// Whether a message is set aside, which a fault excuses only for a while.
    pub(super) has_aside: bool,
    /// Whether a lease or a retry may still bring a message back.
    pub(super) is_due: bool,
}

impl Count {
    pub(super) fn doubt(&mut self, flow: &Flow, reason: String) {
        let doubt = Fact::Unfollowed { topic: flow.topic.clone(), reason };
        self.facts.extend((self.facts.last() != Some(&doubt)).then_some(doubt));
    }
}

pub(super) fn names<'a>(messages: impl Iterator<Item = (usize, &'a Message)>, path: &str) -> Names {
    let mut names = Names::default();
    for (index, message) in messages {
        value(&message.values, path).into_iter().for_each(|name| names.add(name, index));
    }
    names
}

/// How often each of `messages` has `effect`, and the number of those that share it with an earlier one of the same ID.
pub(super) fn counts(
    messages: &[(usize, &Message)],
    effect: &Effect,
    look: &Look,
) -> (Vec<(usize, u64)>, usize) {
    let names = names(messages.iter().copied(), &effect.path);
    let all = look.shelves.get(&effect.name).map(|shelf| {
        occurrences(shelf, &names, |row, column| column == effect.column && effect.is_done(row))
    });
    let found = all
        .and_then(|mut all| all.remove(&(effect.column.as_str(), effect.form.clone())))
        .unwrap_or_default();
    let (mut handled, mut reused) = (BTreeMap::<usize, u64>::new(), 0);
    let count = |(index, message): &(usize, &Message)| {
        let name = value(&message.values, &effect.path)?;
        let (mut times, others) =
            (found.get(name).copied().unwrap_or(0), names.messages(name).len() as u64 - 1);
        if let Some(path) = &effect.items {
            // A part of its list is as bad as none of it.
            times = match message.items(path) {
                0 => effect.times,
                // Only the start of a long payload is read.
                items if message.values.len() >= decode::payload::MAX_VALUES => times.min(items) / items,
                items if times < items => 0,
                items => times.div_ceil(items),
            };
        }
        if others > 0 && message.is_finished && !message.is_poison && effect.limit == Limit::Exactly {
            let count = handled.entry(names.messages(name)[0]).or_default();
            *count += 1;
            reused += usize::from(*count > 1 && times < *count * effect.times);
        }
        // Messages with the same ID may each have the effect, or share it.
        Some((*index, times.saturating_sub(others * effect.times).max(times.min(effect.times))))
    };
    let counts = messages.iter().filter_map(count).collect();
    (counts, reused)
}

/// Other flows may put the same IDs on the shelf of `effect`. A message doesn't owe the entries of those that were never sent.
pub(super) fn add_unsent(
    found: &mut [(usize, u64)],
    trail: &Trail,
    flows: &[Flow],
    (flow, effect): (&Flow, &Effect),
) {
    let id = |index: usize| value(&trail.messages[index].values, &effect.path);
    let sibling = |other: &Flow| {
        let same =
            other.effects.iter().find(|own| (&own.name, &own.column) == (&effect.name, &effect.column))?;
        let kept = trail.messages.iter().filter(|one| *one.topic == *other.topic && one.is_kept());
        let ids = BTreeSet::from_iter(kept.filter_map(|one| value(&one.values, &same.path)));
        found.iter().any(|(index, _)| id(*index).is_some_and(|id| ids.contains(id))).then_some(ids)
    };
    let siblings = Vec::from_iter(
        flows.iter().filter(|other| effect.times > 1 && other.topic != flow.topic).filter_map(sibling),
    );
    for (index, times) in found.iter_mut().filter(|(_, times)| (1..effect.times).contains(times)) {
        let unsent = siblings.iter().filter(|ids| id(*index).is_some_and(|id| !ids.contains(id))).count();
        *times = effect.times.min(*times + unsent as u64 * (effect.times / (siblings.len() as u64 + 1)));
    }
}

pub(super) fn commits<'a>(message: &'a Message, effect: &'a Effect) -> impl Iterator<Item = &'a Commit> {
    message.commits.iter().filter(|commit| Some(&commit.place) == effect.place.as_ref())
}

/// What the messages that were delivered once show of an effect whose number varies.
pub(super) struct Sets<'a> {
    effect: &'a Effect,
    /// The most entries of one of them.
    most: u64,
    /// Whether each write has made one entry.
    is_one_each: bool,
}

impl<'a> Sets<'a> {
    pub(super) fn of<'b>(effect: &'a Effect, found: impl Iterator<Item = (&'b Message, u64)>) -> Self {
        let once = Vec::from_iter(found.filter(|(message, times)| message.deliveries == 1 && *times > 0));
        let alike =
            once.iter().filter(|(message, times)| commits(message, effect).count() as u64 == *times).count();
        // A fault may take the answer to a write.
        Self {
            effect,
            most: once.iter().map(|(_, times)| *times).max().unwrap_or(0),
            is_one_each: 10 * alike >= 9 * once.len(),
        }
    }

    /// How many sets the entries of `message` are; `None` if a later delivery may have completed the set of an earlier one.
    pub(super) fn count(&self, message: &Message, found: u64) -> Option<u64> {
        let own = Vec::from_iter(commits(message, self.effect));
        let longest =
            own.chunk_by(|one, other| one.delivery == other.delivery).map(<[_]>::len).max().unwrap_or(0);
        let repeats = || {
            own.iter().any(|one| {
                own.iter().any(|other| other.delivery > one.delivery && other.likeness == one.likeness)
            })
        };
        match () {
            () if found <= 1 || message.deliveries <= 1 || self.is_one_each && found <= longest as u64 => {
                Some(found.min(1))
            }
            () if found > self.most || self.is_one_each && repeats() => Some(2),
            () => None,
        }
    }
}
