//! Ties sends, confirmations, deliveries, writes and acknowledgements to the messages that they are about.

use super::carried::{Carriers, Route};
use super::heard::{Heard, Values, What, Write, is_secret, value};
use super::names::{LONG, Names};
use super::words::{UUID_LETTERS, is_uuid};
use decode::broker::{Content, Delivered, Destination, Event, Outcome, Place, Sent, Settled, Which};
use invariants::messages::{Framework, SCALABLE, first_of};
use sim::history::{Channel, Digest, Fact, Hop, NodeIndex};
use sim::plan::NodePlan;
use sim::stack::Deployment;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

/// The most letters of an ID or an error in the history.
const LETTERS_MAX: usize = 80;
/// From this length on, a part of a topic that has a digit is an ID.
const ID_LETTERS_MIN: usize = 16;
/// A producer has this time to note that a message is sent.
const NOTING_NS: u64 = 2_000_000_000;
/// A consumer that still gets messages this long after one has finished with that.
const WORK_NS: u64 = 5_000_000_000;

/// How the messages of a flow are told apart.
#[derive(Clone, Default)]
pub(super) struct Naming {
    /// The path of their ID. Without one, each confirmed send is another message.
    pub(super) path: Option<String>,
    /// Whether a consumer sends them, and so may repeat one when its own input is delivered again.
    pub(super) is_derived: bool,
}

pub(super) struct Topic {
    pub(super) channel: Channel,
    pub(super) producers: BTreeSet<String>,
    pub(super) brokers: BTreeSet<String>,
    /// By role, when the first message that it got was sent.
    pub(super) consumers: BTreeMap<String, u64>,
    pub(super) first_delivery_ns: Option<u64>,
    /// Whether its broker waits for acknowledgements.
    pub(super) is_acknowledged: bool,
    /// The table or the pattern of the key that holds its messages, if a store does.
    pub(super) object: Option<String>,
    pub(super) framework: Option<&'static Framework>,
    names: Names,
    /// Its first send, and the broker that got it.
    first: (Sent, NodeIndex),
}

#[derive(Default)]
pub(super) struct Message {
    pub(super) topic: Rc<str>,
    pub(super) values: Values,
    pub(super) sent_ns: u64,
    digest: Option<Digest>,
    /// The process that has sent it last.
    sender: Option<Process>,
    /// The number of faults that were over when it was first sent, and whether one was active.
    faults: (u64, bool),
    /// How often the broker has accepted it as a new message, or got it without being asked to confirm it.
    pub(super) copies: u64,
    places: Vec<Place>,
    pub(super) is_confirmed: bool,
    /// The nodes that have got it.
    pub(super) receivers: Vec<NodeIndex>,
    /// The number of its deliveries, the process that has got the last, and when.
    pub(super) deliveries: usize,
    holder: Option<(Process, u64)>,
    /// The writes with its ID that have changed something.
    pub(super) commits: Vec<Commit>,
    /// When a consumer first got past it.
    pub(super) passed_ns: Option<u64>,
    /// Whether its last delivery is settled for good.
    pub(super) is_finished: bool,
    pub(super) is_dead_letter: bool,
    /// Whether a consumer has written its ID.
    is_written: bool,
    /// Whether it is poison, or may have been made from poison, or hogwash has disturbed it in another way.
    pub(super) is_poison: bool,
}

/// A node, and the number of its process.
type Process = (NodeIndex, Option<u32>);

pub(super) struct Commit {
    /// Such as `db.orders`.
    pub(super) place: String,
    /// The number of the message's deliveries before it.
    pub(super) delivery: usize,
    /// Equal for writes that differ only in IDs and times.
    pub(super) likeness: Digest,
}

/// What waits for the end of a transaction.
#[derive(Default)]
struct Transaction {
    /// Its messages, and the places of those that are confirmed.
    sent: Vec<usize>,
    confirmed: Vec<(usize, Option<Place>)>,
    settled: Vec<Settled>,
}

#[derive(Default)]
pub(super) struct Trail {
    pub(super) carriers: Carriers,
    nodes: Vec<NodePlan>,
    /// By topic, the flows, whose facts are told. The messages of other topics are known by their content.
    flows: BTreeMap<String, Naming>,
    pub(super) topics: BTreeMap<Rc<str>, Topic>,
    pub(super) messages: Vec<Message>,
    /// Why some messages can't be read.
    pub(super) unreadable: BTreeSet<&'static str>,
    /// By the number of a send or a delivery, its message.
    sends: BTreeMap<u64, (usize, Option<u64>)>,
    deliveries: BTreeMap<u64, usize>,
    /// By the consumer's role and place, the messages that aren't settled.
    unsettled: BTreeMap<(String, Place), usize>,
    /// Those whose last acknowledgement has settled them, unless the broker says otherwise.
    acknowledged: BTreeMap<(String, Place), usize>,
    /// By process, when it last got a message.
    served_ns: BTreeMap<Process, u64>,
    transactions: BTreeMap<u64, Transaction>,
    /// By node, the message that it has sent last.
    latest: BTreeMap<NodeIndex, usize>,
    /// By their content, the messages that hogwash has damaged.
    poison: BTreeMap<Digest, usize>,
    /// Whether poison is under way.
    pub(super) is_poisoned: bool,
    facts: Vec<Fact>,
}

pub(super) fn topic_of(destination: &Destination) -> String {
    general(&destination.to_string())
}

/// `name` without the IDs in it, such as that of `orders.17`.
pub(super) fn general(name: &str) -> String {
    let is_separator = |letter: char| ".:/".contains(letter);
    let general = |piece: &str| {
        let part = piece.trim_end_matches(is_separator);
        if let Some(start) =
            part.len().checked_sub(UUID_LETTERS).filter(|start| is_uuid(&part.as_bytes()[*start..]))
        {
            return format!("{}*{}", &part[..start], &piece[part.len()..]);
        }
        let digits = part.bytes().filter(u8::is_ascii_digit).count();
        let is_id = digits > 0 && (digits == part.len() || part.len() >= ID_LETTERS_MIN && digits > 3);
        if is_id { format!("*{}", &piece[part.len()..]) } else { piece.to_owned() }
    };
    name.split_inclusive(is_separator).map(general).collect()
}

/// A broker may add headers, so they count only if there is nothing else.
fn digest(Content { key, headers, payload }: &Content) -> Digest {
    let fields = headers.iter().filter(|_| payload.is_empty()).map(|(_, value)| value.as_slice());
    Digest::of(&Vec::from_iter(key.as_deref().into_iter().chain(fields).chain([payload.as_slice()])).join(&0))
}

/// The digest of a write without its long values, which may be new in each attempt.
fn likeness(text: &str) -> Digest {
    let words = text.split(|letter: char| !letter.is_alphanumeric() && !"-:.".contains(letter));
    let is_steady = |word: &&str| word.len() < LONG || !word.contains(|letter: char| letter.is_ascii_digit());
    Digest::of(Vec::from_iter(words.filter(is_steady)).join(" ").as_bytes())
}

impl Message {
    /// Whether a fault came so soon after its send that its producer may not have taken note of that.
    fn has_met_fault(&self) -> bool {
        sim::fault::begun()
            .iter()
            .any(|(_, time)| time.start <= self.sent_ns + NOTING_NS && self.sent_ns <= time.end)
    }

    /// Whether no fault can have made its producer doubt its confirmation.
    fn is_calm(&self) -> bool {
        self.faults == (sim::fault::ended(), false) && !sim::fault::are_active()
    }

    /// Whether the broker has had it, and no consumer is done with it. A write shows that only if its consumers never `settle` any.
    pub(super) fn is_waiting(&self, settle: bool) -> bool {
        self.is_kept() && !(self.is_finished || self.is_poison || self.is_written && !settle)
    }

    /// The number of its values at `path`.
    pub(super) fn items(&self, path: &str) -> u64 {
        self.values.iter().filter(|(own, _)| own == path).count() as u64
    }

    /// Whether the broker has had it, as far as can be seen.
    pub(super) fn is_kept(&self) -> bool {
        self.is_confirmed || !self.receivers.is_empty()
    }
}

impl Trail {
    pub(super) fn new(deployment: &Deployment, flows: BTreeMap<String, Naming>, routes: Vec<Route>) -> Self {
        let as_first = |node: &NodePlan| NodePlan {
            role: first_of(&node.role, deployment.setting(SCALABLE)).to_owned(),
            ..node.clone()
        };
        let nodes = deployment.nodes.iter().map(as_first).collect();
        Self { nodes, flows, carriers: Carriers::new(routes), ..Self::default() }
    }

    /// The topic whose messages are in this table or key of a store.
    pub(super) fn topic_at(&self, store: &str, object: &str) -> Option<(&Rc<str>, &Topic)> {
        self.topics
            .iter()
            .find(|(_, topic)| topic.object.as_deref() == Some(object) && topic.brokers.contains(store))
    }

    /// Whether the process that has got `message` last has lived long enough to finish it.
    pub(super) fn has_gone_on(&self, message: &Message) -> bool {
        message.holder.is_some_and(|(process @ (node, number), at_ns)| {
            sim::control::process(node) == number || self.served_ns[&process] > at_ns + WORK_NS
        })
    }

    pub(super) fn take_facts(&mut self) -> Vec<Fact> {
        std::mem::take(&mut self.facts)
    }

    /// Tells no further facts.
    pub(super) fn stop(&mut self) {
        self.flows.clear();
    }

    pub(super) fn role(&self, node: NodeIndex) -> &str {
        &self.nodes[node.0 as usize].role
    }

    /// The first message of `topic`, the broker that got it, and its partition there.
    pub(super) fn real_message(&self, topic: &str) -> Option<(Sent, NodeIndex, u32)> {
        let (sent, broker) = self.topics.get(topic)?.first.clone();
        let first = self.messages.iter().find(|message| *message.topic == *topic)?;
        Some((sent, broker, first.places.first().and_then(|place| place.partition).unwrap_or(0)))
    }

    /// Whether a consumer is done with the message at `index`, or has got on to a later one of its partition.
    pub(super) fn is_passed(&self, index: usize) -> bool {
        let partition = |message: &Message| message.places.first().and_then(|place| place.partition);
        let Some(own) = self.messages.get(index) else { return true };
        let mut later = self.messages[index + 1..].iter().filter(|one| {
            one.topic == own.topic && (own.places.is_empty() || partition(one) == partition(own))
        });
        own.is_finished || later.any(|one| one.is_finished || one.is_written)
    }

    /// The messages of transactions whose end nobody has been told, and which may be committed.
    pub(super) fn in_doubt(&self) -> BTreeSet<usize> {
        self.transactions.values().flat_map(|open| &open.confirmed).map(|(index, _)| *index).collect()
    }

    /// Returns the steps that `heard` shows by its values alone.
    pub(super) fn hear(&mut self, heard: &Heard) -> Vec<Heard> {
        self.take(heard);
        let steps = self.carriers.steps(heard, &self.nodes);
        steps.iter().for_each(|step| self.take(step));
        steps
    }

    fn take(&mut self, heard: &Heard) {
        match &heard.what {
            What::Broker(Event::Sent(sent), values) => self.send(heard, (sent, values), None),
            What::Poison(sent, values, name) => self.send(heard, (sent, values), Some(name)),
            What::Door(_) | What::Error | What::Claim | What::Bytes(_) => {}
            What::Broker(Event::Confirmed { sent, place }, _) => match self.sends.get(sent).copied() {
                Some((message, None)) => self.confirm(heard, message, place.as_ref()),
                Some((message, Some(open))) => {
                    self.transactions.entry(open).or_default().confirmed.push((message, place.clone()))
                }
                None => {}
            },
            What::Broker(Event::Refused { sent, reason }, _) => {
                // AMQP confirms a message that it has just returned.
                if let Some((message, _)) = self.sends.remove(sent) {
                    self.hop(heard, message, Hop::Refused, reason);
                }
            }
            What::Broker(Event::Delivered(delivered), values) => self.deliver(heard, delivered, values),
            What::Broker(Event::Settled(settled), _) => match settled.transaction {
                Some(open) => self.transactions.entry(open).or_default().settled.push(settled.clone()),
                None => self.settle(heard, settled),
            },
            What::Broker(Event::Ignored(place), _) => {
                let key = (self.role(heard.client).to_owned(), place.clone());
                if let Some(index) = self.acknowledged.remove(&key) {
                    self.unsettled.insert(key, index);
                    self.messages[index].is_finished = false;
                    self.hop(heard, index, Hop::Ignored, "");
                }
            }
            What::Broker(Event::Committed(number), _) => {
                let Transaction { confirmed, settled, .. } =
                    self.transactions.remove(number).unwrap_or_default();
                confirmed.iter().for_each(|(message, place)| self.confirm(heard, *message, place.as_ref()));
                settled.iter().for_each(|settled| self.settle(heard, settled));
            }
            What::Broker(Event::Aborted(number), _) => {
                for message in self.transactions.remove(number).unwrap_or_default().sent {
                    self.hop(heard, message, Hop::Aborted, "");
                }
            }
            What::Broker(Event::Unreadable(why), _) => drop(self.unreadable.insert(why)),
            What::Write(write) => self.write(heard, write, Hop::Written),
            What::Commit(writes) => writes.iter().for_each(|write| self.write(heard, write, Hop::Committed)),
        }
    }

    fn name(&self, topic: &str, content: &Content, values: &Values) -> String {
        let path = self.flows.get(topic).and_then(|naming| naming.path.as_deref());
        path.and_then(|path| value(values, path)).map_or_else(|| digest(content).to_string(), str::to_owned)
    }

    /// The message that a send with this `name` and `digest` repeats, if it is no new one.
    fn repeated(&self, heard: &Heard, topic: &str, name: &str, digest: Digest) -> Option<usize> {
        let index = *self.topics.get(topic)?.names.messages(name).last()?;
        let (earlier, naming) = (&self.messages[index], self.flows.get(topic));
        // Its confirmation may have been lost, or its producer killed before it took note of that.
        let has_moved_on = earlier.sender == Some((heard.client, heard.process))
            && self.latest.get(&heard.client) != Some(&index);
        // A consumer puts it back, with a count of its attempts.
        let is_retry = earlier.receivers.iter().any(|node| self.role(*node) == self.role(heard.client));
        let is_repeat = match naming.filter(|naming| naming.path.is_some()) {
            _ if earlier.copies == 0 => true,
            Some(naming) => {
                naming.is_derived
                    || is_retry
                    // Each attempt may have a time of its own.
                    || name.len() >= LONG && earlier.has_met_fault()
                    || earlier.digest == Some(digest) && !(has_moved_on && earlier.is_calm())
            }
            None => false,
        };
        is_repeat.then_some(index)
    }

    /// `poison` says what is wrong with a message of hogwash's own.
    fn send(&mut self, heard: &Heard, (sent, values): (&Sent, &Values), poison: Option<&String>) {
        let (name_of_topic, digest) = (topic_of(&sent.destination), digest(&sent.content));
        let name = self.name(&name_of_topic, &sent.content, values);
        let repeated = self
            .poison_in(&name_of_topic, digest)
            .or_else(|| self.repeated(heard, &name_of_topic, &name, digest));
        let repeated = repeated.filter(|_| poison.is_none());
        let is_derived = self.flows.get(&name_of_topic).is_some_and(|naming| naming.is_derived);
        let is_poison = poison.is_some()
            || repeated.map_or(self.is_poisoned && is_derived, |index| self.messages[index].is_poison);
        let known = self.topics.get_key_value(name_of_topic.as_str()).map(|(known, _)| known.clone());
        let key = known.unwrap_or_else(|| name_of_topic.into());
        let topic = self
            .topics
            .entry(key.clone())
            .or_insert_with(|| Topic::new(sent, heard.server, self.carriers.route(&key)));
        for (roles, node) in [(&mut topic.producers, heard.client), (&mut topic.brokers, heard.server)] {
            roles.insert(self.nodes[node.0 as usize].role.clone());
        }
        let (index, sender) = (repeated.unwrap_or(self.messages.len()), Some((heard.client, heard.process)));
        if repeated.is_none() {
            topic.names.add(&name, index);
            self.poison.extend(poison.map(|_| (digest, index)));
            if let Some(Naming { path, .. }) = self.flows.get(&*key) {
                // A mail address is private, even if it is all that tells messages apart.
                let is_shown = !name.contains('@')
                    && path.as_deref().is_some_and(|path| !is_secret(path) && value(values, path).is_some());
                let name = poison.or(is_shown.then_some(&name));
                let name =
                    name.map_or_else(|| format!("#{index}"), |name| crate::secrets::cut(name, LETTERS_MAX));
                self.facts.push(Fact::Message { message: index as u64, topic: key.to_string(), name });
            }
            let (values, sent_ns, faults) =
                (values.clone(), heard.at_ns, (sim::fault::ended(), sim::fault::are_active()));
            let digest = Some(digest);
            self.messages.push(Message {
                topic: key,
                values,
                sent_ns,
                digest,
                faults,
                is_poison,
                ..Message::default()
            });
            self.latest.insert(heard.client, index);
        }
        let is_unconfirmed = !sent.asks_confirmation;
        self.messages[index].sender = sender;
        self.messages[index].copies += u64::from(is_unconfirmed);
        self.sends.insert(sent.number, (index, sent.transaction));
        if let Some(open) = sent.transaction {
            self.transactions.entry(open).or_default().sent.push(index);
        }
        let hop = if is_unconfirmed { Hop::SentUnconfirmed } else { Hop::Sent };
        self.hop(heard, index, if is_poison { Hop::Poison } else { hop }, "");
    }

    fn poison_in(&self, topic: &str, digest: Digest) -> Option<usize> {
        self.poison.get(&digest).copied().filter(|index| *self.messages[*index].topic == *topic)
    }

    fn confirm(&mut self, heard: &Heard, index: usize, place: Option<&Place>) {
        let message = &mut self.messages[index];
        message.is_confirmed = true;
        // A broker that drops a repeat confirms the place of the first.
        if place.is_none_or(|place| !message.places.contains(place)) {
            message.copies += 1;
            message.places.extend(place.cloned());
        }
        self.note_place(index, place);
        self.hop(heard, index, Hop::Confirmed, &place.map(Place::to_string).unwrap_or_default());
    }

    /// A subject whose messages have places is stored.
    fn note_place(&mut self, index: usize, place: Option<&Place>) {
        let topic = self.topics.get_mut(&self.messages[index].topic);
        if let Some(topic) = topic.filter(|topic| topic.channel == Channel::Broadcast && place.is_some()) {
            topic.channel = Channel::StoredSubject;
        }
    }

    fn deliver(&mut self, heard: &Heard, delivered: &Delivered, values: &Values) {
        let (topic, role) = (topic_of(&delivered.source), self.role(heard.client).to_owned());
        let name = self.name(&topic, &delivered.content, values);
        let same = self.topics.get(topic.as_str()).map_or(&[][..], |topic| topic.names.messages(&name));
        // Of equal messages, it is the one at that place, or else the oldest that waits.
        let is_there = |index: &&usize| {
            delivered.place.as_ref().is_some_and(|place| self.messages[**index].places.contains(place))
        };
        let waits =
            |index: &&usize| self.messages[**index].receivers.iter().all(|node| self.role(*node) != role);
        let waiting = || same.iter().rev().take_while(waits).last().filter(|_| !delivered.is_redelivery);
        let there = || delivered.place.as_ref().and_then(|_| same.iter().rfind(is_there));
        let real = || there().or_else(waiting).or(same.last()).copied();
        let poison =
            (!self.poison.is_empty()).then(|| self.poison_in(&topic, digest(&delivered.content))).flatten();
        let Some(index) = poison.or_else(real) else {
            return;
        };
        let message = &mut self.messages[index];
        message.is_finished = !delivered.needs_acknowledgement;
        if !message.receivers.contains(&heard.client) {
            message.receivers.push(heard.client);
        }
        message.deliveries += 1;
        message.holder = Some(((heard.client, heard.process), heard.at_ns));
        self.served_ns.insert((heard.client, heard.process), heard.at_ns);
        if let Some(topic) = self.topics.get_mut(&message.topic) {
            // No acknowledgement will show there.
            message.is_written |= topic.channel == Channel::Carried;
            message.passed_ns =
                message.passed_ns.or((message.is_written || message.is_finished).then_some(heard.at_ns));
            topic.consumers.entry(role.clone()).or_insert(message.sent_ns);
            topic.first_delivery_ns.get_or_insert(heard.at_ns);
            topic.is_acknowledged |= delivered.needs_acknowledgement;
        }
        if delivered.needs_acknowledgement {
            self.deliveries.insert(delivered.number, index);
            self.unsettled.extend(delivered.place.clone().map(|place| ((role, place), index)));
        }
        self.note_place(index, delivered.place.as_ref());
        let hop = if delivered.needs_acknowledgement { Hop::Delivered } else { Hop::Taken };
        self.hop(heard, index, hop, &delivered.place.as_ref().map(Place::to_string).unwrap_or_default());
    }

    fn settle(&mut self, heard: &Heard, Settled { which, outcome, .. }: &Settled) {
        let role = self.role(heard.client).to_owned();
        let key = |place: &Place| (role.clone(), place.clone());
        let settled = match which {
            Which::Delivery(number) => Vec::from_iter(self.deliveries.remove(number)),
            Which::At(place) => {
                let index = self.unsettled.remove(&key(place));
                self.acknowledged.remove(&key(place));
                self.acknowledged.extend(index.map(|index| (key(place), index)));
                Vec::from_iter(index)
            }
            Which::UpTo(place) => {
                let range = key(&Place { offset: 0, sequence: None, ..place.clone() })..=key(place);
                let keys = Vec::from_iter(self.unsettled.range(range).map(|(key, _)| key.clone()));
                keys.iter().filter_map(|key| self.unsettled.remove(key)).collect()
            }
        };
        let (hop, place) = match outcome {
            Outcome::Acknowledged => (Hop::Acknowledged, ""),
            Outcome::Requeued => (Hop::Requeued, ""),
            Outcome::Rejected => (Hop::Rejected, ""),
            Outcome::DeadLettered => (Hop::SetAside, "dead letter"),
        };
        for index in settled {
            self.messages[index].is_finished = hop != Hop::Requeued;
            self.messages[index].passed_ns.get_or_insert(heard.at_ns);
            self.messages[index].is_dead_letter |= hop == Hop::SetAside;
            self.hop(heard, index, hop, place);
        }
    }

    fn write(&mut self, heard: &Heard, write: &Write, hop: Hop) {
        let role = self.role(heard.client);
        // A push to a queue is a message of its own, whose hops tell of it.
        if write.is_push
            && self
                .topic_at(self.role(heard.server), &write.object)
                .is_some_and(|(_, topic)| !topic.consumers.is_empty())
        {
            return;
        }
        let consumed = self
            .topics
            .iter()
            .filter(|(name, topic)| topic.consumers.contains_key(role) && self.flows.contains_key(&***name));
        let named = consumed.flat_map(|(_, topic)| {
            topic
                .names
                .find(&write.text)
                .filter_map(|(name, _)| Some((*topic.names.messages(name).last()?, name.len())))
        });
        // A short ID may be another value of the statement, such as its amount.
        let is_at_work = |(index, length): &(usize, usize)| {
            let message = &self.messages[*index];
            message.receivers.contains(&heard.client)
                && (*length >= LONG || !message.is_finished || *index + 2 >= self.messages.len())
        };
        let place = format!("{}.{}", self.role(heard.server), write.object);
        for index in BTreeSet::from_iter(named.filter(is_at_work).map(|(index, _)| index)) {
            let message = &mut self.messages[index];
            message.is_written = true;
            message.passed_ns.get_or_insert(heard.at_ns);
            if hop == Hop::Committed && !write.is_void.get() {
                let (place, delivery) = (place.clone(), message.deliveries);
                message.commits.push(Commit { place, delivery, likeness: likeness(&write.text) });
            }
            self.hop(heard, index, hop, &place);
        }
    }

    fn hop(&mut self, heard: &Heard, index: usize, step: Hop, place: &str) {
        if self.flows.contains_key(&*self.messages[index].topic) {
            let party = self.nodes[heard.client.0 as usize].name.clone();
            let place = if place.len() > LETTERS_MAX {
                crate::secrets::cut(place, LETTERS_MAX)
            } else {
                place.to_owned()
            };
            self.facts.push(Fact::Hop { message: index as u64, step, party, place, at_ns: heard.at_ns });
        }
    }
}

impl Topic {
    fn new(sent: &Sent, broker: NodeIndex, route: Option<&Route>) -> Self {
        let channel = match sent.destination {
            _ if route.is_some() => Channel::Carried,
            Destination::Topic(_) => Channel::Topic,
            Destination::Route { .. } => Channel::Queue,
            Destination::Stream(_) => Channel::Stream,
            Destination::List(_) => Channel::List,
            Destination::Subject(_) | Destination::Channel(_) => Channel::Broadcast,
        };
        let (producers, brokers, consumers, is_acknowledged, names, first_delivery_ns) = Default::default();
        let key = matches!(channel, Channel::Stream | Channel::List)
            .then(|| decode::pattern(&sent.destination.to_string()));
        let fields = sent.content.headers.iter().flat_map(|(name, value)| [name.as_bytes(), value]);
        let text = Vec::from_iter(fields.chain([&*sent.content.payload])).join(&b' ');
        Self {
            channel,
            object: key.or_else(|| Some(route?.object.clone())),
            framework: Framework::of_message(&String::from_utf8_lossy(&text)),
            producers,
            brokers,
            consumers,
            is_acknowledged,
            names,
            first_delivery_ns,
            first: (sent.clone(), broker),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_topic_loses_its_ids_and_keeps_its_version() {
        let topic = |name: &str| topic_of(&Destination::Subject(name.to_owned()));
        assert_eq!(topic("orders.17.paid"), "orders.*.paid");
        assert_eq!(topic("user:0b9f6c1e-54a7-4c1d-8f3e-2a7d9c4b6e10"), "user:*");
        assert_eq!(topic("result-0b9f6c1e-54a7-4c1d-8f3e-2a7d9c4b6e10"), "result-*");
        assert_eq!(topic("order-confirmations-v2"), "order-confirmations-v2");
    }
}
