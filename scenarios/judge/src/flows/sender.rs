//! The messages that hogwash sends itself: copies of the team's sample, and poison that it makes from a real message.

use super::Follower;
use super::flow::Flow;
use super::heard::{self, Door, Heard, What, value};
use super::names::LONG;
use super::trail::{Message, topic_of};
use crate::clock::{now, now_ns};
use crate::requests::damage;
use decode::Protocol;
use decode::broker::{Content, Destination, Event, Sent};
use sim::history::{Channel, Fact};
use sim::rng::Stream;
use sim::stack::Deployment;
use sim::time::{sleep, timeout};
use sim::{control, fault};
use std::cell::RefCell;
use std::collections::BTreeSet;
use std::rc::Rc;
use std::time::Duration;

pub(super) const SAMPLE: &str = "workload.sample";
pub(super) const SAMPLE_TO: &str = "workload.sample-to";

const SAMPLE_PAUSE: Duration = Duration::from_millis(400);
const TIMEOUT: Duration = Duration::from_secs(5);
/// The longest wait for a consumer to get past one poison message, and the time for all.
const POISON_WAIT: Duration = Duration::from_secs(12);
const POISON_TIME: Duration = Duration::from_secs(40);
/// The longest wait for older messages before that.
const CATCHING_UP: Duration = Duration::from_secs(60);

/// The team's sample message.
pub(super) struct Sample {
    protocol: Protocol,
    destination: Destination,
    /// The field of a stream's entry that holds it.
    field: Option<String>,
    text: String,
}

impl Sample {
    /// That of `deployment`, if it has one.
    pub(super) fn of(deployment: &Deployment) -> Result<Option<Self>, String> {
        let (text, to) = (deployment.setting(SAMPLE), deployment.setting(SAMPLE_TO));
        if text.is_empty() {
            return if to.is_empty() { Ok(None) } else { Err(format!("`{SAMPLE_TO}` needs `{SAMPLE}`")) };
        }
        let route = |exchange: &str, key: &str| Destination::Route {
            exchange: exchange.to_owned(),
            key: key.to_owned(),
        };
        let (protocol, destination, field) = match Vec::from_iter(to.split_whitespace())[..] {
            ["topic", name] => (Protocol::Kafka, Destination::Topic(name.to_owned()), None),
            ["subject", name] => (Protocol::Nats, Destination::Subject(name.to_owned()), None),
            ["queue", name] => (Protocol::Amqp, route("", name), None),
            ["exchange", name] => (Protocol::Amqp, route(name, ""), None),
            ["exchange", name, key] => (Protocol::Amqp, route(name, key), None),
            ["stream", name, field] => {
                (Protocol::Redis, Destination::Stream(name.to_owned()), Some(field.to_owned()))
            }
            ["list", name] => (Protocol::Redis, Destination::List(name.to_owned()), None),
            ["channel", name] => (Protocol::Redis, Destination::Channel(name.to_owned()), None),
            _ => {
                return Err(format!(
                    "`{SAMPLE_TO}` must say where the sample goes: `topic NAME`, `subject NAME`, `queue NAME`, \
                     `exchange NAME KEY`, `stream NAME FIELD`, `list NAME` or `channel NAME`"
                ));
            }
        };
        Ok(Some(Self { protocol, destination, field, text: text.to_owned() }))
    }

    fn content(&self, number: u64, rng: &mut Stream) -> Content {
        let [high, low] = [rng.next_u64(), rng.next_u64()];
        let hex = format!("{high:016x}{low:016x}");
        let id = format!("{}-{}-4{}-8{}-{}", &hex[..8], &hex[8..12], &hex[13..16], &hex[17..20], &hex[20..]);
        let bytes = self.text.replace("{id}", &id).replace("{number}", &number.to_string()).into_bytes();
        match &self.field {
            Some(field) => Content { headers: vec![(field.clone(), bytes)], ..Content::default() },
            None => Content { payload: bytes, ..Content::default() },
        }
    }

    /// Sends copies until the producers are held, once a consumer has shown where its broker is. None is sent twice, so no duplicate is hogwash's own.
    pub(super) async fn send(self, follower: Rc<RefCell<Follower>>) {
        let (mut rng, mut turn) = (sim::node::stream("sample"), 0);
        for number in 1..=u64::MAX {
            sleep(SAMPLE_PAUSE).await;
            if follower.borrow().is_resting {
                return;
            }
            let doors = follower.borrow().doors(|door| door.protocol == self.protocol);
            let Some(door) = doors.get(turn % doors.len().max(1)) else { continue };
            let is_sent =
                send(&follower, door, (&self.destination, 0), self.content(number, &mut rng), None).await;
            // Another broker may lead the partition.
            turn += usize::from(!is_sent);
        }
    }
}

/// Sends one message to a destination and its partition, and tells `follower` of it. Returns whether the broker has taken it.
async fn send(
    follower: &RefCell<Follower>,
    door: &Door,
    (destination, partition): (&Destination, u32),
    content: Content,
    poison: Option<String>,
) -> bool {
    let client = control::current().expect("clients run on a node");
    let tell = |what| {
        follower.borrow_mut().hear(Heard { at_ns: now_ns(), client, process: None, server: door.node, what })
    };
    let (node, number) = {
        let follower = &mut *follower.borrow_mut();
        follower.own_sends += 1;
        // The decoders count from the other end.
        (follower.deployment.nodes[door.node.0 as usize].name.clone(), u64::MAX - follower.own_sends)
    };
    let values = heard::values(&content);
    let sent = Sent {
        number,
        destination: destination.clone(),
        content: content.clone(),
        asks_confirmation: true,
        transaction: None,
    };
    tell(match poison {
        Some(name) => What::Poison(sent, values, name),
        None => What::Broker(Event::Sent(sent), values),
    });
    let publishing = clients::publish(&node, door.port, &door.opening, destination, partition, &content);
    let Ok(Ok(place)) = timeout(TIMEOUT, publishing).await else { return false };
    // Silence says only of a plain subject that the broker has the message.
    let channel = follower.borrow().trail.topics.get(&*topic_of(destination)).map(|topic| topic.channel);
    if place.is_none() && channel == Some(Channel::StoredSubject) {
        return false;
    }
    tell(What::Broker(Event::Confirmed { sent: number, place }, Rc::default()));
    true
}

/// `content` with another `id`, which its `number` makes unique. A short one may be part of other values, and stays.
fn renamed(content: &Content, id: &str, number: usize) -> Content {
    let Some(start) = id.get(..id.len().saturating_sub(4)).filter(|_| id.len() >= LONG) else {
        return content.clone();
    };
    let new = format!("{start}{:04}", 9999 - number % 9000);
    let replaced = |bytes: &[u8]| {
        let mut bytes = bytes.to_vec();
        for at in 0..bytes.len() {
            if bytes[at..].starts_with(id.as_bytes()) {
                bytes[at..at + id.len()].copy_from_slice(new.as_bytes());
            }
        }
        bytes
    };
    let headers = content.headers.iter().map(|(name, value)| (name.clone(), replaced(value))).collect();
    Content { key: content.key.as_deref().map(replaced), headers, payload: replaced(&content.payload) }
}

/// Waits until the consumers have got past all messages so far. Otherwise poison would be blamed for what the faults have done.
async fn has_caught_up(follower: &RefCell<Follower>, flows: &[Flow]) -> bool {
    let settled = BTreeSet::from_iter(
        follower.borrow().trail.messages.iter().filter(|one| one.is_finished).map(|one| one.topic.clone()),
    );
    let is_waiting = |one: &Message| {
        one.is_waiting(settled.contains(&one.topic))
            && flows.iter().any(|flow| *flow.topic == *one.topic && one.sent_ns >= flow.from_ns)
    };
    let (mut waiting, end) = (0..follower.borrow().trail.messages.len(), now() + CATCHING_UP);
    loop {
        let first = waiting.find(|index| is_waiting(&follower.borrow().trail.messages[*index]));
        let Some(first) = first else { return true };
        waiting.start = first;
        if now() >= end || fault::are_over() {
            return false;
        }
        sleep(SAMPLE_PAUSE).await;
    }
}

/// Waits until the consumers have caught up, and returns whether poison may follow.
pub(super) async fn is_poison_due(follower: &RefCell<Follower>, flows: &[Flow]) -> bool {
    // Poison may move a total by any amount, and only a decoded broker takes it.
    if flows.iter().any(|flow| flow.effects.is_empty())
        || flows.iter().all(|flow| flow.channel == Channel::Carried)
    {
        return false;
    }
    let is_due = has_caught_up(follower, flows).await;
    if !is_due {
        control::note("no poison is sent, since older messages are still waiting".to_owned());
    }
    is_due
}

/// Sends damaged copies of a real message of one of `flows`, one by one, until its consumer gets past one no more.
pub(super) async fn poison(follower: &RefCell<Follower>, flows: &[Flow], mut rng: Stream) {
    let flows = Vec::from_iter(flows.iter().filter(|flow| flow.channel != Channel::Carried));
    let Some(flow) = rng.pick(&flows) else { return };
    let real = follower.borrow().trail.real_message(&flow.topic);
    let Some((sent, server, partition)) = real else { return };
    let mut doors = {
        let follower = follower.borrow();
        follower.doors(|door| flow.brokers.contains(follower.trail.role(door.node)))
    };
    doors.sort_by_key(|door| door.node != server);
    let values = heard::values(&sent.content);
    let id = flow.naming.path.as_deref().and_then(|path| value(&values, path)).unwrap_or_default();
    let mut order = Vec::from_iter(0..damage::of_message(&sent.content).len());
    rng.shuffle(&mut order);
    let end = now() + POISON_TIME;
    follower.borrow_mut().trail.is_poisoned = true;
    for number in order {
        let Some((name, content)) =
            damage::of_message(&renamed(&sent.content, id, number)).into_iter().nth(number)
        else {
            continue;
        };
        let mut index = 0;
        for _ in 0..doors.len() {
            index = follower.borrow().trail.messages.len();
            let (to, name) = ((&sent.destination, partition), Some(name.clone()));
            if send(follower, &doors[0], to, content.clone(), name).await {
                break;
            }
            // Another broker may lead the partition by now.
            doors.rotate_left(1);
        }
        // The broker may have it without a confirmation too.
        let (is_passed, limit) = (|| follower.borrow().trail.is_passed(index), now() + POISON_WAIT);
        while !is_passed() && now() < limit {
            sleep(SAMPLE_PAUSE / 2).await;
        }
        if now() >= limit.min(end) || fault::are_over() {
            break;
        }
    }
    sleep(TIMEOUT / 2).await;
    let follower = &mut *follower.borrow_mut();
    follower.trail.is_poisoned = false;
    if follower.trail.messages.iter().all(|one| !(one.is_poison && one.is_kept())) {
        let reason =
            format!("no broker takes poison for {}: turn it off with `poison-messages = false`", flow.topic);
        follower.tell(Fact::Unfollowed { topic: String::new(), reason });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn poison_gets_an_id_of_its_own_wherever_the_real_one_was() {
        let content = |id: &str| Content {
            key: Some(id.into()),
            headers: vec![("id".to_owned(), id.into())],
            payload: format!("\x0a\x0c{id}\x10\x07").into_bytes(),
        };
        assert_eq!(renamed(&content("order-abcdef"), "order-abcdef", 2), content("order-ab9997"));
        assert_eq!(renamed(&content("7"), "7", 2), content("7"));
    }
}
