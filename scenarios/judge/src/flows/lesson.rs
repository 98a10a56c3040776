//! What the time without faults shows of all topics: which are flows, which only accompany those, and which can't be followed.

use super::Follower;
use super::flow::Flow;
use super::learn::{Evidence, Gap, listed};
use super::names::LONG;
use super::shelves::Look;
use super::totals::Reading;
use super::trail::{Topic, Trail};
use sim::history::{Channel, Fact, Limit};
use std::collections::BTreeSet;

/// The number of a flow's messages after which learning may end.
const SAMPLE_ENOUGH: usize = 10;
/// A topic that seems to be no flow has this time to get a consumer or an effect.
const DOUBT_NS: u64 = 30_000_000_000;
const ONLY_IDS: &str = "it carries only a framework's IDs for the messages of another flow";

#[derive(Default)]
pub(super) struct Lesson {
    pub(super) flows: Vec<Flow>,
    /// Topics, and why their messages can't be followed.
    pub(super) unfollowed: Vec<(String, String)>,
    /// The topics that are no flows, and why.
    others: Vec<(String, &'static str)>,
    /// Whether each flow had enough messages, and enough time.
    is_ripe: bool,
}

impl Lesson {
    pub(super) fn without_flows(why: String) -> Self {
        Self { unfollowed: vec![(String::new(), why)], ..Self::default() }
    }

    pub(super) fn of(follower: &Follower, look: &Look, readings: &[Reading]) -> Self {
        let (mut lesson, trail) = (Self { is_ripe: true, ..Self::default() }, &follower.trail);
        let mut gaps = Vec::new();
        for (name, topic) in &trail.topics {
            let evidence = Evidence::of(follower, look, name, topic);
            match evidence.flow(readings) {
                Ok(flow) => {
                    lesson.is_ripe &= evidence.sample.len() >= SAMPLE_ENOUGH;
                    lesson.flows.push(flow);
                }
                Err(gap) => gaps.push((name.to_string(), topic, gap)),
            }
        }
        let is_early = trail.messages.first().is_some_and(|first| look.from_ns < first.sent_ns + DOUBT_NS);
        let is_books = |flow: &&Flow| flow.has_only_books && lesson.has_ids_of(trail, &flow.topic);
        let books = Vec::from_iter(lesson.flows.iter().filter(is_books).map(|flow| flow.topic.clone()));
        lesson.flows.retain(|flow| !books.contains(&flow.topic));
        lesson.others.extend(books.into_iter().map(|topic| (topic, ONLY_IDS)));
        for (name, topic, gap) in gaps {
            let shelf = format!("message in {name}");
            let is_there = |name: &String| {
                let table =
                    look.shelves.get(name).and_then(|shelf| Some((&shelf.role, shelf.object.as_ref()?)));
                *name == shelf
                    || table.is_some_and(|(store, key)| {
                        topic.brokers.contains(store) && topic.object.as_ref() == Some(key)
                    })
            };
            let is_effect =
                lesson.flows.iter().flat_map(|flow| &flow.effects).any(|effect| is_there(&effect.name));
            match (gap, lesson.why_no_flow(topic)) {
                _ if lesson.has_ids_of(trail, &name) => lesson.others.push((name, ONLY_IDS)),
                // A consumer may still be starting.
                _ if is_effect && topic.consumers.is_empty() => lesson.is_ripe &= !is_early,
                (Gap::Traceless(_), Some(why)) => {
                    lesson.is_ripe &= !is_early;
                    lesson.others.push((name, why));
                }
                (Gap::Rare(_), Some(_))
                    if topic.channel == Channel::Broadcast || lesson.precedes(trail, &name) =>
                {
                    lesson.is_ripe &= !is_early;
                    lesson.others.push((
                        name,
                        "a consumer sends a few messages there, as it starts or as a broadcast",
                    ));
                }
                (Gap::Rare(why) | Gap::Traceless(why) | Gap::Uneven(why), _) => {
                    lesson.is_ripe = false;
                    lesson.unfollowed.push((name, why));
                }
            }
        }
        lesson.unfollowed.extend(
            trail.unreadable.iter().map(|why| (String::new(), format!("some messages can't be read: {why}"))),
        );
        lesson
    }

    /// Whether the messages of `topic` only name those of a flow that is followed by its values, at the same carrier.
    fn has_ids_of(&self, trail: &Trail, topic: &str) -> bool {
        let ids = trail.messages.iter().filter(|one| *one.topic == *topic).flat_map(|one| one.values.iter());
        let ids =
            BTreeSet::from_iter(ids.filter_map(|(_, text)| text.as_ref()).filter(|text| text.len() >= LONG));
        let Topic { channel, brokers, .. } = &trail.topics[topic];
        let mut carried =
            self.flows.iter().filter(|flow| flow.channel == Channel::Carried && !flow.has_only_books);
        *channel != Channel::Carried
            && carried.any(|flow| {
                let mut values = trail
                    .messages
                    .iter()
                    .filter(|one| *one.topic == *flow.topic)
                    .flat_map(|one| one.values.iter());
                flow.brokers == *brokers
                    && values.any(|(_, text)| text.as_ref().is_some_and(|text| ids.contains(text)))
            })
    }

    /// Why `topic`, whose messages show no effect, only accompanies the flows: as heartbeats, results or a log of changes do.
    fn why_no_flow(&self, topic: &Topic) -> Option<&'static str> {
        let consumers = BTreeSet::from_iter(topic.consumers.keys().cloned());
        let mut led_to =
            self.flows.iter().filter(|flow| topic.producers.is_subset(&flow.consumers)).peekable();
        led_to.peek()?;
        match () {
            () if consumers.is_empty() => Some("a consumer sends its messages, and no program reads them"),
            () if consumers.is_subset(&topic.producers) => {
                Some("only its senders read it, and they store nothing of it")
            }
            () => led_to
                .any(|flow| consumers.is_subset(&flow.producers))
                .then_some("it carries answers to a producer, which stores nothing of them"),
        }
    }

    /// Whether all messages of `topic` were sent before a flow's first one could have led to them.
    fn precedes(&self, trail: &Trail, topic: &str) -> bool {
        let first_ns =
            self.flows.iter().filter_map(|flow| trail.topics[&*flow.topic].first_delivery_ns).min();
        let last = trail.messages.iter().rfind(|one| *one.topic == *topic);
        last.zip(first_ns).is_some_and(|(last, first_ns)| last.sent_ns < first_ns)
    }

    /// Whether it is complete, and the same as the `earlier` one.
    pub(super) fn confirms(&self, earlier: &Self) -> bool {
        self.is_ripe && !self.flows.is_empty() && self.facts() == earlier.facts()
    }

    pub(super) fn facts(&self) -> Vec<Fact> {
        let unfollowed =
            self.unfollowed.iter().cloned().map(|(topic, reason)| Fact::Unfollowed { topic, reason });
        let others = self
            .others
            .iter()
            .map(|(topic, why)| Fact::NoFlow { topic: topic.clone(), reason: (*why).to_owned() });
        self.flows.iter().flat_map(Flow::facts).chain(others).chain(unfollowed).collect()
    }
}

impl Flow {
    fn facts(&self) -> Vec<Fact> {
        let (topic, id) =
            (&self.topic, self.naming.path.clone().filter(|_| !self.effects.is_empty()).unwrap_or_default());
        let [producer, broker] = [&self.producers, &self.brokers].map(listed);
        let flow = Fact::Flow { topic: topic.clone(), channel: self.channel, producer, broker, id };
        let effects = self
            .effects
            .iter()
            .map(|effect| (effect.title(), effect.consumer.clone(), effect.limit, effect.times));
        let totals =
            self.totals.iter().map(|total| (total.name.clone(), listed(&self.consumers), Limit::Exactly, 0));
        let effect = |(effect, consumer, limit, times)| Fact::FlowEffect {
            topic: topic.clone(),
            effect,
            consumer,
            limit,
            times,
        };
        let columns = self.effects.iter().filter(|own| own.name.starts_with("row ")).map(|own| {
            Fact::FlowColumn { topic: topic.clone(), effect: own.title(), column: own.column.clone() }
        });
        let framework =
            self.framework.map(|own| Fact::Framework { topic: topic.clone(), name: own.name.to_owned() });
        [flow].into_iter().chain(effects.chain(totals).map(effect)).chain(columns).chain(framework).collect()
    }
}
