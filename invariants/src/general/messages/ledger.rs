//! The flows and messages of a history.

use super::Framework;
use crate::effects::{Damage, damage_of_count};
use crate::outcomes::{EXPIRING, STREAM};
use sim::history::{Channel, Fact, Hop, Limit};
use sim::stack::listed_roles;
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
    pub(super) framework: Option<&'static Framework>,
    /// Whether its broker waits for acknowledgements.
    pub(super) is_acknowledged: bool,
    /// Whether its consumers note at the broker which messages they have taken.
    pub(super) is_noted: bool,
}

#[derive(Debug)]
pub(super) struct Effect {
    pub(super) name: String,
    pub(super) consumer: String,
    pub(super) limit: Limit,
    pub(super) times: u64,
    column: Option<String>,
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
                let (channel, (effects, framework, is_acknowledged, is_noted)) =
                    (*channel, Default::default());
                let flow = Flow {
                    topic,
                    channel,
                    producer,
                    broker,
                    id,
                    effects,
                    framework,
                    is_acknowledged,
                    is_noted,
                };
                self.flows.insert(flow.topic.clone(), flow);
            }
            Fact::FlowEffect { topic, effect, consumer, limit, times } => {
                let effect = Effect {
                    name: effect.clone(),
                    consumer: consumer.clone(),
                    limit: *limit,
                    times: *times,
                    column: None,
                };
                if let Some(flow) = self.flows.get_mut(topic) {
                    flow.effects.push(effect);
                }
            }
            Fact::FlowColumn { topic, effect, column } => {
                let effects = self.flows.get_mut(topic).into_iter().flat_map(|flow| &mut flow.effects);
                effects.filter(|own| own.name == *effect).for_each(|own| own.column = Some(column.clone()));
            }
            Fact::Framework { topic, name } => {
                self.flows
                    .get_mut(topic)
                    .into_iter()
                    .for_each(|flow| flow.framework = Framework::named(name));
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
                    if let Some(flow) = self.flows.get_mut(&message.topic) {
                        flow.is_acknowledged |= *step == Hop::Delivered;
                        flow.is_noted |= *step == Hop::Committed && flow.is_note(place);
                    }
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
        let Some(flow) = self.flows.get(&message.topic) else { return false };
        let damage = flow.effect(effect).and_then(|effect| effect.damage(*times));
        let is_missing = damage.is_some_and(|damage| damage != Damage::DoneTwice);
        let last =
            message.last(&[Hop::Delivered, Hop::Requeued, Hop::Ignored, Hop::Acknowledged, Hop::Rejected]);
        let may_return = last.is_some_and(|step| !matches!(step.hop, Hop::Acknowledged | Hop::Rejected))
            && flow.channel != Channel::Carried;
        let is_aside =
            message.last(&[Hop::SetAside, Hop::Delivered]).is_some_and(|step| step.hop == Hop::SetAside);
        !is_aside && (is_missing && flow.may_owe(message) || may_return)
    }
}

impl Flow {
    pub(super) fn effect(&self, name: &str) -> Option<&Effect> {
        self.effects.iter().find(|effect| effect.name == name)
    }

    /// Whether the carrier has had `message`, or its producer relies on that. What passes a carrier that isn't decoded may be a
    /// request whose sender has got an error, so there a delivery shows nothing.
    pub(super) fn may_owe(&self, message: &Message) -> bool {
        message.has(&[Hop::Confirmed, Hop::SentUnconfirmed])
            || self.channel != Channel::Carried && message.has(&[Hop::Delivered, Hop::Taken])
    }

    /// Whether a consumer's write to `place` only keeps the books of its framework.
    pub(super) fn is_note(&self, place: &str) -> bool {
        let is_at_broker = |(store, _)| listed_roles(&self.broker).any(|broker| broker == store);
        place.split_once('.').is_some_and(is_at_broker)
            && !self.effects.iter().any(|effect| effect.is_at(place))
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
        let effect = |Effect { name, consumer, limit, times, column }: &Effect| {
            let column =
                column.as_ref().map(|column| format!(" with its ID in `{column}`")).unwrap_or_default();
            match (limit, times) {
                (_, 0) => format!("{consumer} -> {name}"),
                (Limit::AtLeast, _) => format!("{consumer} -> at least {times} {name}{column}"),
                (Limit::AtMost, _) => format!("{consumer} -> … -> {times} {name}{column}"),
                _ => format!("{consumer} -> {times} {name}{column}"),
            }
        };
        let Self { topic, producer, broker, id, effects, .. } = self;
        let effects = Vec::from_iter(effects.iter().map(effect)).join(", and ");
        let known = if id.is_empty() { "judged by totals".to_owned() } else { format!("known by `{id}`") };
        format!("flow: {producer} -> {topic} at {broker} -> {effects} ({known})")
    }
}

impl Effect {
    /// Whether a write to `place`, such as `db.orders`, makes it.
    pub(super) fn is_at(&self, place: &str) -> bool {
        [STREAM, EXPIRING].iter().fold(&*self.name, |name, end| name.trim_end_matches(end)).ends_with(place)
    }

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

    /// The times of its steps, without the looks for it in the end.
    pub(super) fn times(&self) -> impl Iterator<Item = u64> {
        self.steps.iter().filter(|step| !matches!(step.hop, Hop::SetAside | Hop::Left)).map(|step| step.at_ns)
    }

    /// The number of its steps of this kind.
    pub(super) fn count(&self, hops: &[Hop]) -> usize {
        self.steps(hops).count()
    }

    /// Whether each of its sends was part of a transaction that was aborted.
    pub(super) fn is_aborted(&self) -> bool {
        self.has(&[Hop::Aborted])
            && self.count(&[Hop::Aborted]) >= self.count(&[Hop::Sent, Hop::SentUnconfirmed])
    }

    /// The time from its first confirmation until its last effect was first committed, or else until its last delivery.
    pub(super) fn took_ns(&self, flow: &Flow) -> Option<u64> {
        let first = |effect: &Effect| self.steps(&[Hop::Committed]).find(|step| effect.is_at(&step.place));
        let done = flow.effects.iter().filter_map(first).map(|step| step.at_ns).max();
        let done_ns = done.or_else(|| Some(self.last(&[Hop::Delivered, Hop::Taken])?.at_ns))?;
        done_ns.checked_sub(self.steps(&[Hop::Confirmed, Hop::SentUnconfirmed]).next()?.at_ns)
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
