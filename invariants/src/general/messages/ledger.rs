//! The flows and messages of a history.

use crate::effects::{Damage, damage_of_count};
use sim::history::{Channel, Fact, Hop, Limit};
use std::collections::BTreeMap;

/// Reads the facts about the team's messages. Their recorder can ask it whether to wait longer.
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct Ledger {
    pub(super) flows: BTreeMap<String, Flow>,
    pub(super) messages: BTreeMap<u64, Message>,
    pub(super) totals: Vec<Total>,
    /// The numbers of the messages that are poison.
    pub(super) poison: Vec<u64>,
    /// For each place in a broker's log, the first message that was confirmed there.
    pub(super) places: BTreeMap<String, u64>,
}

#[derive(Debug)]
pub(super) struct Flow {
    pub(super) topic: String,
    pub(super) channel: Channel,
    pub(super) producer: String,
    pub(super) broker: String,
    id: String,
    effects: Vec<Effect>,
    /// Where its consumers could set a message aside.
    pub(super) spare: Option<String>,
    /// Whether its broker waits for acknowledgements.
    pub(super) is_acknowledged: bool,
}

#[derive(Debug)]
pub(super) struct Effect {
    pub(super) name: String,
    pub(super) consumer: String,
    pub(super) limit: Limit,
    pub(super) times: u64,
}

#[derive(Debug)]
pub(super) struct Message {
    pub(super) number: u64,
    pub(super) topic: String,
    pub(super) name: String,
    pub(super) steps: Vec<Step>,
    /// How often it has had each effect that it owes.
    pub(super) tallies: Vec<(String, u64)>,
}

#[derive(Debug)]
pub(super) struct Step {
    pub(super) hop: Hop,
    pub(super) party: String,
    pub(super) place: String,
    pub(super) at_ns: u64,
}

#[derive(Debug)]
pub(super) struct Total {
    pub(super) topic: String,
    pub(super) effect: String,
    pub(super) found: i64,
    pub(super) least: i64,
    pub(super) most: i64,
}

impl Ledger {
    /// Takes note of a fact.
    pub fn hear(&mut self, fact: &Fact) {
        match fact {
            Fact::Flow { topic, channel, producer, broker, id } => {
                let [topic, producer, broker, id] = [topic, producer, broker, id].map(String::clone);
                let (effects, spare, is_acknowledged) = Default::default();
                let flow =
                    Flow { topic, channel: *channel, producer, broker, id, effects, spare, is_acknowledged };
                self.flows.insert(flow.topic.clone(), flow);
            }
            Fact::FlowEffect { topic, effect, consumer, limit, times } => {
                let effect =
                    Effect { name: effect.clone(), consumer: consumer.clone(), limit: *limit, times: *times };
                if let Some(flow) = self.flows.get_mut(topic) {
                    flow.effects.push(effect);
                }
            }
            Fact::SparePlace { topic, place } => {
                self.flows.get_mut(topic).into_iter().for_each(|flow| flow.spare = Some(place.clone()));
            }
            Fact::Message { message, topic, name } => {
                let (topic, name, (steps, tallies)) = (topic.clone(), name.clone(), Default::default());
                self.messages.insert(*message, Message { number: *message, topic, name, steps, tallies });
            }
            Fact::Hop { message, step, party, place, at_ns } => {
                self.poison.extend((*step == Hop::Poison).then_some(*message));
                if *step == Hop::Confirmed && !place.is_empty() {
                    self.places.entry(place.clone()).or_insert(*message);
                }
                if let Some(message) = self.messages.get_mut(message) {
                    let flow = (*step == Hop::Delivered).then(|| self.flows.get_mut(&message.topic));
                    flow.into_iter().flatten().for_each(|flow| flow.is_acknowledged = true);
                    message.steps.push(Step {
                        hop: *step,
                        party: party.clone(),
                        place: place.clone(),
                        at_ns: *at_ns,
                    });
                }
            }
            Fact::Tally { message, effect, times } => {
                if let Some(message) = self.messages.get_mut(message) {
                    message.tallies.push((effect.clone(), *times));
                }
            }
            Fact::FlowTotal { .. } => self.totals.extend(Total::of(fact)),
            _ => {}
        }
    }

    /// Whether time may still change the verdict on this [tally](Fact::Tally) or [total](Fact::FlowTotal): an owed effect is missing, or
    /// the broker may deliver the message again.
    pub fn waits_for(&self, fact: &Fact) -> bool {
        let Fact::Tally { message, effect, times } = fact else {
            return Total::of(fact)
                .and_then(|total| total.damage())
                .is_some_and(|damage| damage != Damage::DoneTwice);
        };
        let Some(message) = self.messages.get(message) else { return false };
        let effect = self.flows.get(&message.topic).and_then(|flow| flow.effect(effect));
        let is_missing =
            effect.and_then(|effect| effect.damage(*times)).is_some_and(|damage| damage != Damage::DoneTwice);
        let is_owed = message.has(&[Hop::Confirmed, Hop::SentUnconfirmed, Hop::Delivered, Hop::Taken]);
        let last = message.last(&[Hop::Delivered, Hop::Requeued, Hop::Acknowledged, Hop::Rejected]);
        let may_return = last.is_some_and(|step| matches!(step.hop, Hop::Delivered | Hop::Requeued));
        let is_aside =
            message.last(&[Hop::SetAside, Hop::Delivered]).is_some_and(|step| step.hop == Hop::SetAside);
        !is_aside && (is_missing && is_owed || may_return)
    }
}

impl Flow {
    pub(super) fn effect(&self, name: &str) -> Option<&Effect> {
        self.effects.iter().find(|effect| effect.name == name)
    }

    /// The effects that `message` has too seldom or too often.
    pub(super) fn wrong_effects<'a>(
        &'a self,
        message: &'a Message,
    ) -> impl Iterator<Item = (&'a Effect, Damage)> {
        message.tallies.iter().filter_map(|(name, found)| {
            let effect = self.effect(name)?;
            Some((effect, effect.damage(*found)?))
        })
    }

    /// Such as `flow: producer -> orders at broker -> consumer -> 1 row in db.orders, by its id`.
    pub(super) fn line(&self) -> String {
        let effect = |Effect { name, consumer, limit, times }: &Effect| match (limit, times) {
            (_, 0) => format!("{consumer} -> {name}"),
            (Limit::AtLeast, _) => format!("{consumer} -> at least {times} {name}"),
            (Limit::AtMost, _) => format!("{consumer} -> … -> {times} {name}"),
            _ => format!("{consumer} -> {times} {name}"),
        };
        let Self { topic, producer, broker, id, effects, .. } = self;
        let effects = Vec::from_iter(effects.iter().map(effect)).join(", and ");
        let known = if id.is_empty() { "judged by totals".to_owned() } else { format!("known by `{id}`") };
        format!("flow: {producer} -> {topic} at {broker} -> {effects} ({known})")
    }
}

impl Effect {
    fn damage(&self, found: u64) -> Option<Damage> {
        damage_of_count(self.limit, self.times.cast_signed(), found.cast_signed())
    }
}

impl Message {
    pub(super) fn steps<'a>(&'a self, hops: &'a [Hop]) -> impl DoubleEndedIterator<Item = &'a Step> {
        self.steps.iter().filter(|step| hops.contains(&step.hop))
    }

    pub(super) fn has(&self, hops: &[Hop]) -> bool {
        self.last(hops).is_some()
    }

    pub(super) fn last(&self, hops: &[Hop]) -> Option<&Step> {
        self.steps.iter().rfind(|step| hops.contains(&step.hop))
    }

    pub(super) fn found(&self, effect: &Effect) -> u64 {
        self.tallies.iter().find(|(name, _)| *name == effect.name).map_or(0, |(_, times)| *times)
    }
}

impl Total {
    fn of(fact: &Fact) -> Option<Self> {
        let Fact::FlowTotal { topic, effect, found, least, most } = fact else { return None };
        Some(Self { topic: topic.clone(), effect: effect.clone(), found: *found, least: *least, most: *most })
    }

    pub(super) fn damage(&self) -> Option<Damage> {
        let too_much = || damage_of_count(Limit::AtMost, self.most, self.found);
        too_much()
            .or_else(|| damage_of_count(Limit::AtLeast, self.least, self.found).filter(|_| self.least != 0))
    }
}
