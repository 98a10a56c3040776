//! NATS' protocol for clients. Each message is a call, and a message to its reply subject is the answer.

mod jetstream;

pub(crate) use jetstream::Consumers;

use crate::broker::{Content, Delivered, Destination, Event, Outcome, Sent, Settled, Which};
use crate::context::remember;
use crate::input::Input;
use crate::text::{MAX_TEXT, lossy};
use crate::{Call, Protocol, Reply, Side, Undecodable, Verb, pattern};
use crate::{Codec, MALFORMED, MAX_HEADERS, MAX_KEPT, Output, Step, Stop, Unacknowledged, opens_with};
use jetstream::{Policy, Receipt};
use std::collections::BTreeMap;

/// The line before a message's bytes.
struct Head {
    subject: String,
    reply: Option<String>,
    header_bytes: usize,
    bytes: usize,
}

impl Head {
    /// `words` follow the operation, and end with one or two lengths.
    fn of(words: &[&str], from: Side, has_header: bool) -> Step<Self> {
        let names = words.len().checked_sub(1 + usize::from(has_header)).ok_or(MALFORMED)?;
        let (names, lengths) = words.split_at(names);
        let length = |word: &str| word.parse::<u32>().map(|length| length as usize).map_err(|_| MALFORMED);
        let mut names = names.iter().map(|name| (*name).to_owned());
        Ok(Self {
            subject: names.next().ok_or(MALFORMED)?,
            // A server names the subscription first.
            reply: names.nth(usize::from(from == Side::Server)),
            header_bytes: if has_header { length(lengths[0])? } else { 0 },
            bytes: length(lengths[lengths.len() - 1])?,
        })
    }

    /// Takes the message that `slot` announces, if there is one.
    fn message<'a>(slot: &mut Option<Self>, input: &'a mut Input) -> Step<Option<Packet<'a>>> {
        let Some(length) = slot.as_ref().map(|head| head.bytes) else { return Ok(None) };
        let bytes = input.frame(length + 2, length.min(MAX_KEPT))?;
        Ok(slot.take().map(|head| {
            let (header, body) = bytes.split_at(head.header_bytes.min(bytes.len()));
            Packet { head, header: lossy(header), body }
        }))
    }
}

struct Packet<'a> {
    head: Head,
    header: String,
    body: &'a [u8],
}

impl Packet<'_> {
    /// The server's word that there is no message, or nobody who listens.
    fn status(&self) -> Option<&str> {
        Some(self.header.lines().next()?.strip_prefix("NATS/1.0 ")?.trim())
            .filter(|status| !status.is_empty())
    }

    fn headers(&self) -> impl Iterator<Item = (&str, &str)> {
        let pairs = self.header.lines().skip(1).filter_map(|line| line.split_once(':'));
        pairs.map(|(name, value)| (name, value.trim())).take(MAX_HEADERS)
    }

    fn content(&self) -> Content {
        let headers = self.headers().map(|(name, value)| (name.to_owned(), value.into())).collect();
        Content { key: None, headers, payload: self.body.to_vec() }
    }

    fn call(&self, verb: Verb, action: &str) -> Call {
        let text = format!("{} {}", self.head.subject, lossy(self.body));
        Call {
            key: self.headers().find(|(name, _)| *name == "Nats-Msg-Id").map(|(_, id)| id.to_owned()),
            is_one_way: self.head.reply.is_none(),
            ..Call::new(Protocol::Nats, verb, action, pattern(&self.head.subject), text)
        }
    }
}

/// A call that waits for a message to its reply subject.
struct Pending {
    call: u64,
    sent: Option<u64>,
    is_about_consumer: bool,
}

#[derive(Default)]
pub(crate) struct Nats {
    published: Option<Head>,
    delivered: Option<Head>,
    /// By their reply subject.
    pending: BTreeMap<String, Pending>,
    /// The reply subjects of the requests that this client has got.
    asked: BTreeMap<String, ()>,
    /// By their sequence number and stream.
    unacknowledged: Unacknowledged<(u64, String)>,
}

impl Codec for Nats {
    fn recognises(from: Side, opening: &[u8]) -> Option<bool> {
        opens_with(opening, if from == Side::Server { b"INFO {" } else { b"CONNECT {" })
    }

    fn client(&mut self, input: &mut Input, out: &mut Output) -> Step {
        if let Some(packet) = Head::message(&mut self.published, input)? {
            self.publish(packet, out);
            return Ok(());
        }
        if input.peek()? == [0x16] {
            return Err(Stop::Failed(Undecodable::Tls));
        }
        let line = lossy(input.line(MAX_TEXT)?);
        let words = Vec::from_iter(line.split_ascii_whitespace());
        let Some((operation, words)) = words.split_first() else { return Ok(()) };
        match (operation.to_ascii_uppercase().as_str(), words) {
            (operation @ ("PUB" | "HPUB"), _) => {
                self.published = Some(Head::of(words, Side::Client, operation == "HPUB")?);
            }
            ("SUB", [subject, ..]) if !is_internal(subject) => {
                let call = Call::new(Protocol::Nats, Verb::Other, "subscribe", String::new(), String::new());
                out.call(Call { is_one_way: true, ..call });
            }
            ("CONNECT" | "SUB" | "UNSUB" | "PING" | "PONG", _) => {}
            // Servers greet each other in the same way.
            _ => return Err(Stop::Failed(Undecodable::Unknown)),
        }
        Ok(())
    }

    fn server(&mut self, input: &mut Input, out: &mut Output) -> Step {
        if let Some(packet) = Head::message(&mut self.delivered, input)? {
            match self.pending.remove(&packet.head.subject) {
                Some(pending) => answer(&pending, &packet, out),
                None => self.deliver(&packet, out),
            }
            return Ok(());
        }
        let line = lossy(input.line(MAX_TEXT)?);
        let words = Vec::from_iter(line.split_ascii_whitespace());
        match words.split_first() {
            Some((operation @ (&"MSG" | &"HMSG"), words)) => {
                self.delivered = Some(Head::of(words, Side::Server, *operation == "HMSG")?);
            }
            None | Some((&("INFO" | "PING" | "PONG" | "+OK" | "-ERR"), _)) => {}
            _ => return Err(Stop::Failed(Undecodable::Unknown)),
        }
        Ok(())
    }
}

/// The action of a write to JetStream's stores of keys and objects.
pub(crate) const PUT: &str = "put";

/// Whether the subject belongs to the server, to a store or to an inbox, so that it has no messages of a team.
fn is_internal(subject: &str) -> bool {
    subject.starts_with('$') || subject.starts_with("_INBOX.")
}

impl Nats {
    fn publish(&mut self, packet: Packet<'_>, out: &mut Output) {
        let (subject, mut sent) = (packet.head.subject.as_str(), None);
        let call = if let Some(receipt) = Receipt::of(subject) {
            self.settle(receipt, &packet, out)
        } else if subject.starts_with("$KV.") || subject.starts_with("$O.") {
            packet.call(Verb::Write, PUT)
        } else if subject.starts_with('$') {
            // The answers to a pull are deliveries.
            let is_one_way = packet.head.reply.is_none() || subject.contains(".CONSUMER.MSG.NEXT.");
            Call { is_one_way, ..packet.call(Verb::Other, &pattern(subject)) }
        } else if self.asked.remove(subject).is_some() || is_internal(subject) {
            let call = Call::new(Protocol::Nats, Verb::Write, "reply", String::new(), lossy(packet.body));
            Call { is_one_way: true, ..call }
        } else {
            sent = out.context.has_events.then(|| send(&packet, out));
            packet.call(Verb::Write, "publish")
        };
        let (is_about_consumer, is_one_way) = (subject.contains(".CONSUMER."), call.is_one_way);
        let call = out.call(call);
        if let Some(reply) = packet.head.reply.filter(|_| !is_one_way) {
            remember(&mut self.pending, reply, Pending { call, sent, is_about_consumer });
        }
    }

    fn settle(&mut self, receipt: Receipt, packet: &Packet<'_>, out: &mut Output) -> Call {
        let Some(outcome) = jetstream::outcome(packet.body) else {
            return packet.call(Verb::Other, "progress");
        };
        let is_done = outcome == Outcome::Acknowledged;
        let delivery = self.unacknowledged.0.remove(&(receipt.place.offset, receipt.place.log.clone()));
        let call = Call::settling(Protocol::Nats, is_done, delivery);
        let covers_all = is_done && out.context.shared().consumers.policy(&receipt) == Policy::All;
        let which = if covers_all { Which::UpTo(receipt.place) } else { Which::At(receipt.place) };
        out.event(Event::Settled(Settled { which, outcome, transaction: None }));
        Call { is_one_way: packet.head.reply.is_none() || packet.body.starts_with(b"+NXT"), ..call }
    }

    fn deliver(&mut self, packet: &Packet<'_>, out: &mut Output) {
        let Head { subject, reply, .. } = &packet.head;
        if packet.status().is_some() || is_internal(subject) {
            return;
        }
        let call = Call { is_one_way: true, ..packet.call(Verb::Read, "deliver") };
        let receipt = reply.as_deref().and_then(Receipt::of);
        match (&receipt, reply) {
            (Some(Receipt { place, .. }), _) => {
                self.unacknowledged.add((place.offset, place.log.clone()), &call)
            }
            (None, Some(reply)) => remember(&mut self.asked, reply.clone(), ()),
            (None, None) => {}
        }
        out.delivery(call);
        if out.context.has_events {
            let policy = receipt.as_ref().map(|receipt| out.context.shared().consumers.policy(receipt));
            let is_redelivery = receipt.as_ref().is_some_and(|receipt| receipt.deliveries > 1);
            let place = receipt.map(|receipt| receipt.place);
            out.event(Event::Delivered(Delivered {
                number: out.number(),
                source: Destination::Subject(subject.clone()),
                content: packet.content(),
                place,
                needs_acknowledgement: policy.is_some_and(|policy| policy != Policy::None),
                is_redelivery,
            }));
        }
    }
}

fn send(packet: &Packet<'_>, out: &mut Output) -> u64 {
    let number = out.number();
    out.event(Event::Sent(Sent {
        number,
        destination: Destination::Subject(packet.head.subject.clone()),
        content: packet.content(),
        asks_confirmation: packet.head.reply.is_some(),
        transaction: None,
    }));
    number
}

/// JetStream has its errors in the body.
fn answer(pending: &Pending, packet: &Packet<'_>, out: &mut Output) {
    let (call, body) = (pending.call, lossy(packet.body));
    out.reply(match packet.status() {
        Some(status) if status.starts_with('5') => Reply::error(call, status.to_owned()),
        Some(status) => Reply::ok(call, true, status.to_owned()),
        None if body.contains("\"error\":{\"code\":") => Reply::error(call, body),
        None => Reply::ok(call, body.is_empty(), body),
    });
    match (pending.sent, packet.status()) {
        (Some(sent), Some("503")) => out.answer(sent, Err("503 no responders")),
        (Some(sent), Some(status)) => out.answer(sent, Err(status)),
        (Some(sent), None) => out.answer(sent, jetstream::confirmation(packet.body)),
        (None, _) if pending.is_about_consumer => out.context.shared().consumers.learn(packet.body),
        (None, _) => {}
    }
}
