//! AMQP 0-9-1.

mod messages;
mod properties;
mod publishing;

pub(crate) use publishing::publishing;

use crate::broker::{self, Destination, Outcome};
use crate::context::remember;
use crate::input::{Fields, Input, append};
use crate::text::{MAX_TEXT, lossy};
use crate::{Call, Protocol, Reply, Side, Verb, pattern};
use crate::{Codec, MALFORMED, MAX_KEPT, MAX_PENDING, Output, Step, TOO_LONG, Unacknowledged, opens_with};
use messages::{Messages, Mode};
use properties::Properties;
use std::collections::BTreeMap;

/// How often a quorum queue of RabbitMQ 4 delivers a message again by default.
const DELIVERY_LIMIT: u64 = 20;
const HEADER: &[u8] = b"AMQP\0\0\x09\x01";
const CONNECTION: u64 = 10;
const CHANNEL: u64 = 20;
const QUEUE: u64 = 50;
const BASIC: u64 = 60;
const CONFIRM: u64 = 85;
const TX: u64 = 90;

const MAX_CHANNELS: usize = 2048;

enum Purpose {
    Publish {
        is_mandatory: bool,
    },
    /// Without a consumer, it answers a get.
    Deliver {
        consumer: Option<String>,
        tag: u64,
        is_redelivery: bool,
    },
    Return {
        reason: String,
    },
}

/// A message whose header and body frames are arriving.
struct Content {
    purpose: Purpose,
    route: Destination,
    properties: Properties,
    body: Vec<u8>,
    left: u64,
}

#[derive(Default)]
struct Channel {
    sending: Option<Content>,
    receiving: Option<Content>,
    /// The number of publishes since confirms were turned on.
    published: Option<u64>,
    is_transactional: bool,
    /// The next confirm is for a message that reached no queue.
    was_returned: bool,
    /// Calls by their publish sequence number.
    unconfirmed: BTreeMap<u64, u64>,
    /// A get, consume, commit or rollback that waits for its answer.
    waiting: Option<u64>,
    unacked: Unacknowledged<u64>,
    messages: Messages,
}

#[derive(Default)]
pub(crate) struct Amqp {
    has_started: bool,
    channels: BTreeMap<u16, Channel>,
}

impl Codec for Amqp {
    fn recognises(from: Side, opening: &[u8]) -> Option<bool> {
        // Some clients state the version as 1-1-0-9.
        Some(
            from == Side::Client
                && (opens_with(opening, HEADER)? || opens_with(opening, b"AMQP\x01\x01\0\x09")?),
        )
    }

    fn client(&mut self, input: &mut Input, out: &mut Output) -> Step {
        if !self.has_started {
            input.frame(HEADER.len(), HEADER.len())?;
            self.has_started = true;
        }
        self.frame(Side::Client, input, out)
    }

    fn server(&mut self, input: &mut Input, out: &mut Output) -> Step {
        self.frame(Side::Server, input, out)
    }
}

impl Amqp {
    fn frame(&mut self, from: Side, input: &mut Input, out: &mut Output) -> Step {
        let [kind, high, low, size @ ..] = input.peek::<7>()?;
        let (number, size) = (u16::from_be_bytes([high, low]), u32::from_be_bytes(size) as usize);
        if !matches!(kind, 1..=3 | 8) {
            return Err(MALFORMED);
        }
        let mut fields = Fields(&input.frame(size + 8, 7 + size.min(MAX_KEPT))?[7..]);
        if self.channels.len() > MAX_CHANNELS {
            return Err(TOO_LONG);
        }
        let channel = self.channels.entry(number).or_default();
        if kind != 1 {
            return channel.content(from, kind, size, fields, out);
        }
        match (from, (fields.big_endian(2)?, fields.big_endian(2)?)) {
            (Side::Server, method @ ((CONNECTION, 50) | (CHANNEL, 40))) => {
                let error = format!("{} {}", fields.big_endian(2)?, lossy(fields.counted(1)?));
                let numbers = if method.0 == CHANNEL { number..=number } else { 0..=u16::MAX };
                for (_, channel) in self.channels.range_mut(numbers) {
                    let Channel { unconfirmed, waiting, messages, .. } = std::mem::take(channel);
                    unconfirmed
                        .into_values()
                        .chain(waiting)
                        .for_each(|call| out.reply(Reply::error(call, error.clone())));
                    messages.close(&error, out);
                }
            }
            (_, (CHANNEL, 10 | 41)) => drop(self.channels.remove(&number)),
            (Side::Client, method) => channel.client_method(method, fields, out)?,
            (Side::Server, method) => channel.server_method(method, fields, out)?,
        }
        Ok(())
    }
}

impl Channel {
    fn client_method(&mut self, method: (u64, u64), mut fields: Fields<'_>, out: &mut Output) -> Step {
        let plain = |verb, action| Call::new(Protocol::Amqp, verb, action, String::new(), String::new());
        match method {
            (QUEUE, 10) => {
                let (_, queue, _) = (fields.bytes(2)?, lossy(fields.counted(1)?), fields.byte()?);
                let arguments = properties::arguments(Fields(fields.counted(4)?));
                if arguments.iter().any(|(name, _)| name == "x-dead-letter-exchange") {
                    let limit = properties::number(&arguments, "x-delivery-limit");
                    remember(
                        &mut out.context.shared().dead_lettering,
                        queue,
                        limit.unwrap_or(DELIVERY_LIMIT),
                    );
                }
            }
            (BASIC, 20) => {
                let (_, queue, tag) =
                    (fields.bytes(2)?, lossy(fields.counted(1)?), lossy(fields.counted(1)?));
                let source = messages::Source { queue, is_automatic: fields.byte()? & 2 != 0 };
                remember(&mut self.messages.consumers, tag, source);
                self.waiting = Some(out.call(plain(Verb::Other, "consume")));
            }
            (BASIC, 40) => {
                let (_, route) = (fields.bytes(2)?, route(&mut fields)?);
                self.sending =
                    Some(Content::new(Purpose::Publish { is_mandatory: fields.byte()? & 1 == 1 }, route));
            }
            (BASIC, 70) => {
                fields.bytes(2)?;
                let queue = lossy(fields.counted(1)?);
                // Without acknowledgement, the message is gone at once.
                let is_automatic = fields.byte()? & 1 == 1;
                let verb = if is_automatic { Verb::Write } else { Verb::Read };
                self.messages.asked = messages::Source { queue: queue.clone(), is_automatic };
                self.waiting = Some(out.call(Call::new(Protocol::Amqp, verb, "get", pattern(&queue), queue)));
            }
            (BASIC, kind @ (80 | 90 | 120)) => {
                let (tag, bits) = (fields.big_endian(8)?, fields.byte()?);
                let outcome = match (kind, bits & 1, bits & 2) {
                    (80, ..) => Outcome::Acknowledged,
                    (90, 1, _) | (120, _, 2) => Outcome::Requeued,
                    _ => Outcome::Rejected,
                };
                let is_multiple = bits & 1 == 1 && kind != 90;
                let known = settle(&mut self.unacked.0, tag, is_multiple);
                let unknown = known.is_empty().then_some(None);
                for delivery in known.into_iter().map(|(_, call)| Some(call)).chain(unknown) {
                    out.call(
                        Call::settling(Protocol::Amqp, kind == 80, delivery).within(self.is_transactional),
                    );
                }
                self.messages.settle((tag, is_multiple), outcome, self.is_transactional, out);
            }
            (BASIC, 100 | 110) => self.messages.settle((0, true), Outcome::Requeued, false, out),
            (CONFIRM, 10) => self.published = self.published.or(Some(0)),
            (TX, 10) => self.is_transactional = true,
            (TX, kind @ (20 | 30)) => {
                let call = if kind == 20 {
                    plain(Verb::Commit, "commit")
                } else {
                    plain(Verb::Rollback, "rollback")
                };
                self.waiting = Some(out.call(call));
                self.messages.asks_to_end(kind == 20);
            }
            _ => {}
        }
        Ok(())
    }

    fn server_method(&mut self, method: (u64, u64), mut fields: Fields<'_>, out: &mut Output) -> Step {
        match method {
            (BASIC, 21) => {
                if let Some(call) = self.waiting.take() {
                    out.reply(Reply::ok(call, false, String::new()));
                }
                if let Some(source) = self.messages.consumers.remove("") {
                    self.messages.consumers.insert(lossy(fields.counted(1)?), source);
                }
            }
            (BASIC, 50) => {
                let reason = format!("{} {}", fields.big_endian(2)?, lossy(fields.counted(1)?));
                self.receiving = Some(Content::new(Purpose::Return { reason }, route(&mut fields)?));
            }
            (BASIC, kind @ (60 | 71)) => {
                let consumer = if kind == 60 { Some(lossy(fields.counted(1)?)) } else { None };
                let (tag, is_redelivery) = (fields.big_endian(8)?, fields.byte()? & 1 == 1);
                let purpose = Purpose::Deliver { consumer, tag, is_redelivery };
                self.receiving = Some(Content::new(purpose, route(&mut fields)?));
            }
            (BASIC, 72) | (TX, 21 | 31) => {
                if let Some(call) = self.waiting.take() {
                    out.reply(Reply::ok(call, method.0 == BASIC, String::new()));
                }
                if method.0 == TX {
                    self.messages.end(if method.1 == 21 { Ok(()) } else { Err("rolled back") }, out);
                }
            }
            (BASIC, kind @ (80 | 120)) => {
                let (tag, is_multiple) = (fields.big_endian(8)?, fields.byte()? & 1 == 1);
                let is_empty = std::mem::take(&mut self.was_returned) && !is_multiple;
                for (_, call) in settle(&mut self.unconfirmed, tag, is_multiple) {
                    out.reply(match kind {
                        80 => Reply::ok(call, is_empty, "ack".to_owned()),
                        _ => Reply::error(call, "nack".to_owned()),
                    });
                }
                self.messages.confirm(tag, is_multiple, if kind == 80 { Ok(()) } else { Err("nack") }, out);
            }
            _ => {}
        }
        Ok(())
    }

    /// Takes a header, body or heartbeat frame.
    fn content(
        &mut self,
        from: Side,
        kind: u8,
        size: usize,
        mut fields: Fields<'_>,
        out: &mut Output,
    ) -> Step {
        let slot = if from == Side::Client { &mut self.sending } else { &mut self.receiving };
        let Some(content) = slot.as_mut().filter(|_| kind != 8) else { return Ok(()) };
        if kind == 2 {
            fields.bytes(4)?;
            content.left = fields.big_endian(8)?;
            content.properties = Properties::of(fields, out.context.has_events);
        } else {
            content.left = content.left.saturating_sub(size as u64);
            append(&mut content.body, fields.0, if out.context.has_events { MAX_KEPT } else { MAX_TEXT });
        }
        slot.take_if(|content| content.left == 0).map_or(Ok(()), |content| self.complete(content, out))
    }

    fn complete(&mut self, content: Content, out: &mut Output) -> Step {
        let Content { purpose, route, properties, body, .. } = content;
        let call = |verb, action| Call {
            key: properties.id.clone(),
            ..Call::new(
                Protocol::Amqp,
                verb,
                action,
                pattern(&route.to_string()),
                lossy(&body) + &properties.text,
            )
        };
        match &purpose {
            Purpose::Return { .. } => self.was_returned = true,
            Purpose::Publish { .. } => {
                let call = out.call(call(Verb::Write, "publish").within(self.is_transactional));
                if let Some(published) = &mut self.published {
                    *published += 1;
                    self.unconfirmed.insert(*published, call);
                }
            }
            Purpose::Deliver { consumer, tag, .. } => {
                let call = call(Verb::Read, "deliver");
                self.unacked.add(*tag, &call);
                match self.waiting.take_if(|_| consumer.is_none()) {
                    Some(get) => out.reply(Reply::ok(get, false, call.text)),
                    None => out.delivery(call),
                }
            }
        }
        let content = broker::Content { key: None, headers: properties.headers, payload: body };
        match purpose {
            _ if !out.context.has_events => {}
            Purpose::Return { reason } => self.messages.returns(&route, &content, &reason, out),
            Purpose::Publish { is_mandatory } => {
                let (sequence, is_transactional) = (self.published, self.is_transactional);
                let mode = Mode { sequence, is_transactional, is_mandatory };
                self.messages.publish(route, content, mode, out);
            }
            Purpose::Deliver { consumer, tag, is_redelivery } => {
                let source =
                    consumer.map_or(Some(&self.messages.asked), |tag| self.messages.consumers.get(&tag));
                self.messages.deliver(
                    (tag, is_redelivery),
                    source.cloned().unwrap_or_default(),
                    (route, content),
                    out,
                );
            }
        }
        if self.unconfirmed.len() > MAX_PENDING { Err(TOO_LONG) } else { Ok(()) }
    }
}

impl Content {
    fn new(purpose: Purpose, route: Destination) -> Self {
        Self { purpose, route, properties: Properties::default(), body: Vec::new(), left: 0 }
    }
}

fn route(fields: &mut Fields<'_>) -> Step<Destination> {
    Ok(Destination::Route { exchange: lossy(fields.counted(1)?), key: lossy(fields.counted(1)?) })
}

/// Removes what an acknowledgement covers. A multiple one with tag 0 covers everything.
fn settle<T>(open: &mut BTreeMap<u64, T>, tag: u64, is_multiple: bool) -> Vec<(u64, T)> {
    if !is_multiple {
        return open.remove_entry(&tag).into_iter().collect();
    }
    let next = || Some(open.first_entry().filter(|first| tag == 0 || *first.key() <= tag)?.remove_entry());
    std::iter::from_fn(next).collect()
}
