//! Counts the effects of each message in the end.

use super::Follower;
use super::filters::{Skip, Successes};
use super::flow::{Effect, Flow};
use super::heard::value;
use super::names::Names;
use super::shelves::{Look, occurrences};
use super::trail::{Message, Trail};
use super::whereabouts::Whereabouts;
use sim::history::{Fact, Limit};
use sim::text::counted;
use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};

/// What one look shows.
#[derive(Default)]
pub(super) struct Count {
    /// The tallies of the owed messages, where some are instead, and which can't be judged.
    pub(super) facts: Vec<Fact>,
    /// Whether further messages may show that a consumer skips some on purpose.
    pub(super) awaits_witness: bool,
    /// Whether a lease or a retry may still bring a message back.
    pub(super) is_due: bool,
}

/// What all looks since the faults have shown.
#[derive(Default)]
pub(super) struct Counter {
    /// Later messages aren't owed.
    owed_ns: u64,
    /// By message and effect, the most that a look has found.
    most: BTreeMap<(usize, String), u64>,
    /// The effects whose entries the programs remove or overwrite by themselves.
    fleeting: BTreeSet<String>,
    /// Whether so much time passes that keys expire.
    pub(super) is_long: bool,
}

impl Counter {
    pub(super) fn new(owed_ns: u64) -> Self {
        Self { owed_ns, ..Self::default() }
    }

    pub(super) fn count(&mut self, follower: &Follower, flows: &[Flow], look: &Look) -> Count {
        let (trail, mut count) = (&follower.trail, Count::default());
        for flow in flows {
            let own = Vec::from_iter(
                trail.messages.iter().enumerate().filter(|(_, one)| *one.topic == *flow.topic),
            );
            let mut lacking = BTreeSet::new();
            for effect in &flow.effects {
                match look.left_out.get(&effect.name).filter(|_| !self.is_long) {
                    Some(why) => {
                        count.doubt(flow, format!("in the end, no {} can be read, since {why}", effect.name))
                    }
                    None => {
                        let found = self.found(&own, (flow, effect), look, &mut count);
                        lacking.extend(self.tally(trail, (flow, effect), &found, &mut count));
                    }
                }
            }
            let owed = Vec::from_iter(own.into_iter().filter(|(_, one)| self.is_owed(flow, one)));
            let whereabouts = Whereabouts::of(follower, flow, look, &owed, &lacking);
            count.is_due |= whereabouts.is_due;
            count.facts.extend(whereabouts.hops);
        }
        // Messages of a consumer that begin only with the faults are retries or dead letters.
        let consumers = BTreeSet::from_iter(flows.iter().flat_map(|flow| &flow.consumers));
        let new = trail.topics.iter().filter(|(name, topic)| {
            !flows.iter().any(|flow| flow.usual.contains_key(&format!("message in {name}")))
                && !topic.producers.iter().all(|role| consumers.contains(role))
        });
        let reason = "its first message came after the flows were learned: let its producer send more often";
        count.facts.extend(
            new.map(|(name, _)| Fact::Unfollowed { topic: name.to_string(), reason: reason.to_owned() }),
        );
        count
    }

    fn is_owed(&self, flow: &Flow, message: &Message) -> bool {
        (flow.from_ns..=self.owed_ns).contains(&message.sent_ns) && !message.is_poison
    }

    /// How often each of `messages` has had `effect`.
    fn found(
        &mut self,
        messages: &[(usize, &Message)],
        (flow, effect): (&Flow, &Effect),
        look: &Look,
        count: &mut Count,
    ) -> Vec<(usize, u64)> {
        let (mut found, reused) = counts(messages, effect, look);
        if reused > 0 {
            let (reused, name) = (counted(reused, "message"), &effect.name);
            count.doubt(flow, format!(
                "its producer reuses the ID of {reused}, so a missing {name} may be a loss: give each message an ID of its own"
            ));
        }
        for (index, times) in &mut found {
            let most = self.most.entry((*index, effect.name.clone())).or_default();
            // No fault is at work between two looks.
            if *times < *most && !self.is_long {
                self.fleeting.insert(effect.name.clone());
            }
            *most = (*times).max(*most);
            *times = *most;
        }
        let message = |index: usize| messages[messages.partition_point(|(own, _)| *own < index)].1;
        if self.fleeting.contains(&effect.name) {
            for (index, times) in &mut found {
                *times = (*times).max(if commits(message(*index), effect).next().is_some() {
                    effect.times
                } else {
                    0
                });
            }
        }
        if effect.varies {
            let sets = Sets::of(effect, found.iter().map(|(index, times)| (message(*index), *times)));
            for (index, times) in &mut found {
                let known = sets.count(message(*index), *times);
                if known.is_none() && self.is_owed(flow, message(*index)) {
                    count.doubt(flow, format!(
                        "the number of each message's {} varies, so it can't show whether a repeated delivery doubled one",
                        effect.title()
                    ));
                }
                *times = known.unwrap_or(1);
            }
        }
        found
    }

    /// Records how often the owed messages have had `effect`, and returns those that lack it.
    fn tally(
        &self,
        trail: &Trail,
        (flow, effect): (&Flow, &Effect),
        found: &[(usize, u64)],
        count: &mut Count,
    ) -> Vec<usize> {
        let all = || found.iter().map(|(index, times)| (&trail.messages[*index], *times > 0));
        let successes = LazyCell::new(|| Successes::of(flow, effect, all(), self.owed_ns));
        let (mut lacking, mut unlike, mut filters) = (Vec::new(), 0_usize, BTreeSet::new());
        for (index, times) in found.iter().copied() {
            let message = &trail.messages[index];
            if !self.is_owed(flow, message) || !effect.is_due(message) {
                continue;
            }
            let is_missing = times < effect.times && effect.limit != Limit::AtMost;
            match is_missing.then(|| successes.skip(message)).flatten() {
                Some(Skip::Shown(path)) => drop(filters.insert(path)),
                Some(Skip::Guessed) => unlike += 1,
                None => {
                    lacking.extend(is_missing.then_some(index));
                    count.facts.push(Fact::Tally { message: index as u64, effect: effect.title(), times });
                }
            }
        }
        count.facts.extend(filters.into_iter().map(|path| Fact::NoFlow {
            topic: format!("{} with an unusual `{path}`", flow.topic),
            reason: format!("such messages have no {} without faults either", effect.name),
        }));
        if unlike > 0 {
            let (unlike, name) = (counted(unlike, "message"), &effect.name);
            count.awaits_witness = true;
            count.doubt(
                flow,
                format!(
                    "its consumer may skip {unlike} on purpose, since none with such values has a {name}"
                ),
            );
        }
        lacking
    }
}

impl Count {
    pub(super) fn doubt(&mut self, flow: &Flow, reason: String) {
        let doubt = Fact::Unfollowed { topic: flow.topic.clone(), reason };
        self.facts.extend((self.facts.last() != Some(&doubt)).then_some(doubt));
    }
}

fn commits<'a>(message: &'a Message, effect: &'a Effect) -> impl Iterator<Item = &'a super::trail::Commit> {
    message.commits.iter().filter(|commit| Some(&commit.place) == effect.place.as_ref())
}

/// What the messages that were delivered once show of an effect whose number varies.
struct Sets<'a> {
    effect: &'a Effect,
    /// The most entries of one of them.
    most: u64,
    /// Whether each write has made one entry.
    is_one_each: bool,
}

impl<'a> Sets<'a> {
    fn of<'b>(effect: &'a Effect, found: impl Iterator<Item = (&'b Message, u64)>) -> Self {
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
    fn count(&self, message: &Message, found: u64) -> Option<u64> {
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

pub(super) fn names<'a>(messages: impl Iterator<Item = (usize, &'a Message)>, path: &str) -> Names {
    let mut names = Names::default();
    for (index, message) in messages {
        value(&message.values, path).into_iter().for_each(|name| names.add(name, index));
    }
    names
}

/// How often each of `messages` has `effect`, and the number of those that share it with an earlier one of the same ID.
fn counts(messages: &[(usize, &Message)], effect: &Effect, look: &Look) -> (Vec<(usize, u64)>, usize) {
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
