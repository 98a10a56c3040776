//! Turns the looks after the faults into the tallies of the owed messages.

use super::Follower;
use super::count::{Count, Sets, add_unsent, commits, counts};
use super::filters::{Skip, Successes};
use super::flow::{Effect, Flow};
use super::shelves::Look;
use super::trail::{Message, Trail};
use super::whereabouts::Search;
use sim::history::{Fact, Limit};
use sim::text::counted;
use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};

/// What all looks since the faults have shown.
#[derive(Default)]
pub(super) struct Counter {
    /// Later messages aren't owed.
    pub(super) owed_ns: u64,
    /// By message and effect, the most that a look has found.
    most: BTreeMap<(usize, String), u64>,
    /// The effects whose entries the programs remove or overwrite by themselves.
    fleeting: BTreeSet<String>,
    /// By topic, whether its messages can be seen in its carrier.
    open: BTreeMap<String, bool>,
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
            let (mut lacking, mut done) = (BTreeSet::new(), BTreeSet::new());
            for effect in &flow.effects {
                match look.left_out.get(&effect.name).filter(|_| !self.is_long) {
                    Some(why) => {
                        count.doubt(flow, format!("in the end, no {} can be read, since {why}", effect.name))
                    }
                    None => {
                        let mut found = self.found(&own, (flow, effect), look, &mut count);
                        add_unsent(&mut found, trail, flows, (flow, effect));
                        done.extend(found.iter().filter(|(_, times)| *times > 0).map(|(index, _)| *index));
                        lacking.extend(self.tally(trail, (flow, effect), &found, &mut count));
                    }
                }
            }
            let owed =
                own.iter().filter(|(_, one)| self.is_owed(flow, one)).map(|(index, _)| *index).collect();
            let search = Search { follower, flow, look, messages: &own, owed, lacking, done };
            search.tell(self.open.entry(flow.topic.clone()).or_default(), &mut count);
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
