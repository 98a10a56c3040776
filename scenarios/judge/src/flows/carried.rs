//! Tells the sends, confirmations and deliveries of a carrier that isn't decoded, by the values that pass it.
//!
//! A send is confirmed by its commit or its successful answer. In an unknown protocol, that is the answer which sends get
//! without faults.

use super::heard::{self, Chunk, Heard, Passage, Values, What};
use super::names::LONG;
use super::words::{Class, Field, Word};
use decode::broker::{Content, Delivered, Destination, Event, Sent};
use sim::history::NodeIndex;
use sim::net::tap::Stream;
use sim::plan::NodePlan;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

/// A framework may read a job several times while it takes it.
const ONE_DELIVERY_NS: u64 = 1_000_000_000;
/// The most words of a send that count as its values.
const WORDS_MOST: usize = 32;

/// The way of a series of values from one program through a carrier to others. Its names are roles.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct Route {
    pub(super) topic: String,
    pub(super) producer: String,
    /// It may be the consumer itself, which then gets its work by calls.
    pub(super) carrier: String,
    pub(super) consumers: BTreeSet<String>,
    /// As in [`Passage::call`].
    pub(super) shape: String,
    pub(super) object: String,
    /// Where a send has the value.
    pub(super) field: Field,
    /// If its sends aren't decoded, the answer that they get without faults; `None` if they get none.
    pub(super) answer: Option<Answer>,
}

/// The first bytes of an answer, as far as they are always the same.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct Answer(Vec<Option<u8>>);

impl Answer {
    const BYTES: usize = 12;
    /// With this many fixed bytes, it is also recognised behind another frame.
    const DISTINCT: usize = 3;

    pub(super) fn of(answers: &[&[u8]]) -> Option<Self> {
        let first = answers.first()?;
        // A counter has only begun, so its digits and its high bytes will change.
        let fixed = |(at, byte): (usize, &u8)| {
            (*byte != 0 && !byte.is_ascii_digit() && answers.iter().all(|other| other.get(at) == Some(byte)))
                .then_some(*byte)
        };
        let start = first.iter().take_while(|byte| !byte.is_ascii_digit()).take(Self::BYTES);
        Some(Self(start.enumerate().map(fixed).collect()))
    }

    fn is_in(&self, bytes: &[u8]) -> bool {
        let fits = |start: usize| {
            (start..).zip(&self.0).all(|(at, fixed)| fixed.is_none_or(|fixed| bytes.get(at) == Some(&fixed)))
        };
        let is_distinct = self.0.iter().flatten().count() >= Self::DISTINCT;
        (0..if is_distinct { bytes.len() } else { 1 }).any(fits)
    }
}

impl Route {
    /// The path of the value among those of its messages.
    pub(super) fn path(&self) -> &str {
        if self.field.label.is_empty() { "value" } else { &self.field.label }
    }
}

/// A value that was sent.
struct Parcel {
    values: Values,
    /// By node, when that got it last.
    seen_ns: BTreeMap<NodeIndex, u64>,
}

/// The sends of a connection that isn't decoded. An answer names none, so they are confirmed once each has had one.
#[derive(Default)]
struct Unanswered {
    sends: Vec<u64>,
    /// The number of the usual answers that are still to come.
    missing: usize,
    /// Whether the carrier has said anything since the last send.
    has_spoken: bool,
}

#[derive(Default)]
pub(super) struct Carriers {
    pub(super) routes: Vec<Route>,
    /// For each route, by their text.
    parcels: Vec<BTreeMap<String, Parcel>>,
    /// The words that the producers have sent.
    pub(super) words: BTreeSet<Rc<str>>,
    numbers: u64,
    /// By the write that has made them, the sends that wait for its commit.
    uncommitted: BTreeMap<(Stream, u64), Vec<u64>>,
    unanswered: BTreeMap<(Stream, usize), Unanswered>,
}

impl Carriers {
    pub(super) fn new(routes: Vec<Route>) -> Self {
        // The decoders count from 0, and hogwash's own sends from the other end.
        Self {
            parcels: routes.iter().map(|_| BTreeMap::new()).collect(),
            routes,
            numbers: u64::MAX / 2,
            ..Self::default()
        }
    }

    pub(super) fn route(&self, topic: &str) -> Option<&Route> {
        self.routes.iter().find(|route| route.topic == topic)
    }

    /// The steps of messages that `heard` shows.
    pub(super) fn steps(&mut self, heard: &Heard, nodes: &[NodePlan]) -> Vec<Heard> {
        let confirmation = |sent| Heard {
            what: What::Broker(Event::Confirmed { sent, place: None }, Values::default()),
            ..*heard
        };
        let mut steps = Vec::new();
        if let What::Commit(writes) = &heard.what {
            let sends = writes.iter().filter_map(|write| self.uncommitted.remove(&write.id));
            steps.extend(sends.flatten().map(confirmation));
        }
        let Some(passage) = heard.passage() else { return steps };
        let [from, to] = [passage.from, passage.to].map(|node| &nodes[node.0 as usize].role);
        for index in 0..self.routes.len() {
            let Route { producer, carrier, consumers, shape, .. } = &self.routes[index];
            let is_send =
                (producer, carrier) == (from, to) && passage.call.is_some_and(|(own, _)| own == shape);
            let is_answer = (carrier, producer) == (from, to);
            let may_deliver = consumers.contains(to) && (carrier == from || is_send);
            if is_send {
                steps.extend(self.sends(index, heard, &passage));
            } else if let (true, What::Bytes(chunk)) = (is_answer, &heard.what) {
                steps.extend(self.answered(index, chunk).into_iter().map(confirmation));
            }
            if may_deliver {
                steps.extend(self.deliveries(index, heard.at_ns, &passage));
            }
        }
        steps
    }

    fn sends(&mut self, index: usize, heard: &Heard, passage: &Passage<'_>) -> Vec<Heard> {
        let (route, words) = (&self.routes[index], passage.words());
        let ids = BTreeSet::from_iter(
            words.values.iter().filter(|word| word.field == route.field).map(|word| &word.text),
        );
        let (mut steps, mut numbers) = (Vec::new(), Vec::new());
        for id in &ids {
            let mut values = vec![(route.path().to_owned(), Some((*id).clone()))];
            // In a batch, nothing says to which message the other values belong.
            values.extend((ids.len() == 1).then(|| other_values(route, passage)).into_iter().flatten());
            let values = Rc::new(values);
            // Only the first send needs its text, which shows its framework.
            let text = self.parcels[index].is_empty().then(|| ("text".to_owned(), passage.bytes.to_vec()));
            let content =
                Content { key: None, headers: Vec::from_iter(text), payload: id.as_bytes().to_vec() };
            self.parcels[index]
                .insert((*id).clone(), Parcel { values: values.clone(), seen_ns: BTreeMap::new() });
            self.numbers += 1;
            numbers.push(self.numbers);
            let sent = Sent {
                number: self.numbers,
                destination: Destination::Topic(route.topic.clone()),
                content,
                asks_confirmation: !route.shape.is_empty() || route.answer.is_some(),
                transaction: None,
            };
            steps.push(Heard { what: What::Broker(Event::Sent(sent), values), ..*heard });
        }
        self.words.extend(words.labels.iter().cloned());
        match &heard.what {
            _ if numbers.is_empty() => {}
            What::Write(write) => self.uncommitted.entry(write.id).or_default().extend(numbers),
            What::Bytes(chunk) if route.answer.is_some() => {
                let open = self.unanswered.entry((chunk.stream, index)).or_default();
                if open.has_spoken {
                    *open = Unanswered::default();
                }
                open.sends.extend(numbers);
                open.missing += 1;
            }
            _ => {}
        }
        steps
    }

    /// The sends that `chunk` confirms.
    fn answered(&mut self, index: usize, chunk: &Chunk) -> Vec<u64> {
        let key = (chunk.stream, index);
        let Some((open, answer)) = self.unanswered.get_mut(&key).zip(self.routes[index].answer.as_ref())
        else {
            return Vec::new();
        };
        open.has_spoken = true;
        open.missing -= usize::from(answer.is_in(&chunk.bytes));
        if open.missing == 0 { self.unanswered.remove(&key).unwrap_or_default().sends } else { Vec::new() }
    }

    fn deliveries(&mut self, index: usize, at_ns: u64, passage: &Passage<'_>) -> Vec<Heard> {
        let (route, mut steps) = (&self.routes[index], Vec::new());
        let may_be_id = |word: &&Word| word.text.len() >= LONG || word.field.label == route.field.label;
        for Word { text, .. } in passage.words().values.iter().filter(may_be_id) {
            let Some(parcel) = self.parcels[index].get_mut(text) else { continue };
            if parcel
                .seen_ns
                .insert(passage.to, at_ns)
                .is_some_and(|last_ns| at_ns < last_ns + ONE_DELIVERY_NS)
            {
                continue;
            }
            self.numbers += 1;
            let delivered = Delivered {
                number: self.numbers,
                source: Destination::Topic(route.topic.clone()),
                content: Content { payload: text.as_bytes().to_vec(), ..Content::default() },
                place: None,
                needs_acknowledgement: true,
                is_redelivery: false,
            };
            let what = What::Broker(Event::Delivered(delivered), parcel.values.clone());
            let (client, server) = (passage.to, passage.from);
            steps.push(Heard { at_ns, client, process: sim::control::process(client), server, what });
        }
        steps
    }
}

/// The values of the objects of JSON in a send, its UUIDs, and its last words.
fn other_values(route: &Route, passage: &Passage<'_>) -> invariants::outcomes::Fields {
    let (mut values, mut rest) = (Vec::new(), passage.bytes);
    while let Some(start) = rest.windows(2).position(|pair| pair == b"{\"") {
        let mut objects =
            serde_json::Deserializer::from_slice(&rest[start..]).into_iter::<serde::de::IgnoredAny>();
        let length = if matches!(objects.next(), Some(Ok(_))) { objects.byte_offset() } else { 0 };
        let content = Content { payload: rest[start..start + length].to_vec(), ..Content::default() };
        values.extend(heard::read(&content, &Destination::Topic(route.topic.clone())).iter().cloned());
        rest = &rest[start + length.max(1)..];
    }
    let uuids = passage.words().values.iter().filter(|word| word.field.class == Class::Uuid);
    values.extend(uuids.map(|word| (format!("after {}", word.field.label), Some(word.text.clone()))));
    // In any other format, a word may say of which kind the message is. Those of a statement come before its values.
    let pairs = passage.words().labels.windows(2).rev().take(WORDS_MOST).rev();
    values.extend(pairs.map(|pair| (format!("word after {}", pair[0]), Some(pair[1].to_string()))));
    values.retain(|(path, _)| path != route.path());
    values
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_usual_answer_is_told_from_an_error_whatever_its_counter() {
        let text = Answer::of(&[b"INSERTED 1\r\n", b"INSERTED 2\r\n"]).unwrap();
        assert!(text.is_in(b"INSERTED 1234\r\n") && !text.is_in(b"BURIED 3\r\n"));
        let binary = Answer::of(&[b"\x40\x02\x00\x01", b"\x40\x02\x00\x02"]).unwrap();
        assert!(binary.is_in(b"\x40\x02\x07\x09") && !binary.is_in(b"\xd0\x00"));
    }
}
