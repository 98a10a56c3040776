//! Decodes both directions of one TCP connection into calls and replies. No I/O.
//!
//! Give a [`Decoder`] each side's bytes with [`Decoder::feed`], and each side's end with [`Decoder::close`].
//! The protocol is recognised from the first bytes. Memory is bounded for each connection, and time is linear.
//!
//! The decoders of one system come from one [`Context`]. They can also report what happens to each message at a [`broker`].

mod amqp;
pub mod broker;
pub mod bson;
mod compression;
mod context;
pub mod cookies;
mod http;
mod input;
mod kafka;
mod mail;
mod message;
mod mongodb;
mod mysql;
mod nats;
pub mod payload;
mod postgres;
pub mod publish;
mod redis;
mod smtp;
mod sql;
pub mod sqlite;
mod text;

pub use context::Context;
pub use http::{ResponseReader, is_idempotency_key};
pub use message::{Call, HttpRequest, HttpResponse, Message, Protocol, Reply, Side, Undecodable, Verb};
pub use redis::{QueueCommand, arguments_before_keys};
pub use text::pattern;

use broker::{Event, Place};
use input::Input;
use std::collections::{BTreeMap, VecDeque};

/// The protocols, in the order in which they are tried.
const PROTOCOLS: &[Entry] = &[
    // Its `CONNECT {` would pass for HTTP.
    entry::<nats::Nats>(Protocol::Nats),
    entry::<http::Http>(Protocol::Http),
    entry::<postgres::Postgres>(Protocol::Postgres),
    entry::<mysql::Mysql>(Protocol::Mysql),
    entry::<amqp::Amqp>(Protocol::Amqp),
    entry::<smtp::Smtp>(Protocol::Smtp),
    entry::<mongodb::Mongodb>(Protocol::Mongodb),
    entry::<redis::Redis>(Protocol::Redis),
    entry::<kafka::Kafka>(Protocol::Kafka),
];

/// Bytes that are enough to recognise any protocol.
const OPENING: usize = 32;
/// Most bytes kept of one statement, packet or body. The rest is skipped.
const MAX_KEPT: usize = 1 << 20;
/// Most bytes kept of a batch of messages, which is above the limits that brokers have by default.
const MAX_BATCH: usize = 128 << 20;
/// What each part of a batch counts beside its bytes.
const PART_COST: usize = 64;
/// Most headers kept of a message.
const MAX_HEADERS: usize = 256;
/// Most calls that wait for their replies.
const MAX_PENDING: usize = 1 << 17;

/// Why a codec can't go on.
enum Stop {
    NeedMore,
    Failed(Undecodable),
}

const MALFORMED: Stop = Stop::Failed(Undecodable::Malformed);
const TOO_LONG: Stop = Stop::Failed(Undecodable::TooLong);

type Step<T = ()> = Result<T, Stop>;

/// One protocol's state for one connection. `client` and `server` each take one unit, such as a line or a packet.
trait Codec: Send {
    /// Whether a connection that opens so speaks this protocol. `None`: more bytes are needed.
    fn recognises(from: Side, opening: &[u8]) -> Option<bool>
    where
        Self: Sized;
    fn client(&mut self, input: &mut Input, out: &mut Output) -> Step;
    fn server(&mut self, input: &mut Input, out: &mut Output) -> Step;
    fn server_closed(&mut self, _out: &mut Output) {}
}

struct Entry {
    protocol: Protocol,
    recognises: fn(Side, &[u8]) -> Option<bool>,
    codec: fn() -> Box<dyn Codec>,
}

const fn entry<C: Codec + Default + 'static>(protocol: Protocol) -> Entry {
    Entry { protocol, recognises: C::recognises, codec: || Box::new(C::default()) }
}

/// Whether `bytes` start with `prefix`. `None`: too few to tell.
fn opens_with(bytes: &[u8], prefix: &[u8]) -> Option<bool> {
    (bytes.len() >= prefix.len() || !prefix.starts_with(bytes)).then(|| bytes.starts_with(prefix))
}

/// The first word, and what follows it. `None`: the word may go on.
fn first_word(bytes: &[u8]) -> Option<(&[u8], &[u8])> {
    bytes.iter().position(|byte| !byte.is_ascii_alphabetic()).map(|end| bytes.split_at(end))
}

fn enqueue<T>(queue: &mut VecDeque<T>, item: T) -> Step {
    if queue.len() >= MAX_PENDING {
        return Err(TOO_LONG);
    }
    queue.push_back(item);
    Ok(())
}

/// Collects messages, and numbers the calls.
#[derive(Default)]
struct Output {
    messages: Vec<Message>,
    calls: u64,
    context: Context,
}

impl Output {
    fn call(&mut self, call: Call) -> u64 {
        let number = self.calls;
        self.calls += 1;
        self.messages.push(Message::Call(Call { number, ..call }));
        number
    }

    fn reply(&mut self, reply: Reply) {
        self.messages.push(Message::Reply(reply));
    }

    /// A message that a server sends unasked is a call with its reply.
    fn delivery(&mut self, call: Call) {
        let text = call.text.clone();
        let call = self.call(call);
        self.reply(Reply::ok(call, false, text));
    }

    fn event(&mut self, event: Event) {
        self.messages.extend(self.context.has_events.then_some(Message::Event(event)));
    }

    /// The broker's answer to a send: the message's place, or an error.
    fn answer(&mut self, sent: u64, result: Result<Option<Place>, impl Into<String>>) {
        self.event(match result {
            Ok(place) => Event::Confirmed { sent, place },
            Err(reason) => Event::Refused { sent, reason: reason.into() },
        });
    }

    fn number(&self) -> u64 {
        self.context.shared().number()
    }
}

/// The start of the last deliveries, which their acknowledgements repeat.
struct Unacknowledged<K>(BTreeMap<K, Call>);

impl<K> Default for Unacknowledged<K> {
    fn default() -> Self {
        Self(BTreeMap::new())
    }
}

impl<K: Ord> Unacknowledged<K> {
    /// Most deliveries, and most bytes of each.
    const MAX: usize = 1024;

    fn add(&mut self, key: K, call: &Call) {
        let text = text::lossy(&call.text.as_bytes()[..call.text.len().min(Self::MAX)]);
        let start = Call::new(call.protocol, call.verb, "", call.object.clone(), text);
        self.0.insert(key, Call { key: call.key.clone(), ..start });
        if self.0.len() > Self::MAX {
            self.0.pop_first();
        }
    }
}

/// Decodes one connection.
#[derive(Default)]
pub struct Decoder {
    protocol: Option<Protocol>,
    codec: Option<Box<dyn Codec>>,
    failure: Option<Undecodable>,
    client: Input,
    server: Input,
    out: Output,
}

impl Decoder {
    /// Takes the next bytes of one side, and returns the messages that they complete.
    pub fn feed(&mut self, from: Side, bytes: &[u8]) -> Vec<Message> {
        if self.failure.is_some() {
            return Vec::new();
        }
        // In pieces, so that a huge write is never copied whole.
        for piece in bytes.chunks(1 << 16) {
            if let Err(Stop::Failed(reason)) = self.decode(from, piece) {
                let mut messages = std::mem::take(&mut self.out.messages);
                messages.push(Message::Undecodable(reason));
                *self = Self { protocol: self.protocol, failure: Some(reason), ..Self::default() };
                return messages;
            }
        }
        std::mem::take(&mut self.out.messages)
    }

    /// Takes the orderly end of one side. It completes an HTTP response that states no length.
    pub fn close(&mut self, from: Side) -> Vec<Message> {
        if let (Side::Server, Some(codec)) = (from, &mut self.codec) {
            codec.server_closed(&mut self.out);
        }
        std::mem::take(&mut self.out.messages)
    }

    /// The protocol, once it is recognised.
    pub fn protocol(&self) -> Option<Protocol> {
        self.protocol
    }

    /// Why it has stopped decoding, if it has.
    pub fn failure(&self) -> Option<Undecodable> {
        self.failure
    }

    fn decode(&mut self, from: Side, bytes: &[u8]) -> Step {
        let input = match from {
            Side::Client => &mut self.client,
            Side::Server => &mut self.server,
        };
        input.push(bytes);
        let codec = match &mut self.codec {
            Some(codec) => codec,
            none => {
                let entry = recognise(from, input.unread())?;
                self.protocol = Some(entry.protocol);
                none.insert((entry.codec)())
            }
        };
        loop {
            match from {
                Side::Client => codec.client(input, &mut self.out)?,
                Side::Server => codec.server(input, &mut self.out)?,
            }
        }
    }
}

fn recognise(from: Side, bytes: &[u8]) -> Step<&'static Entry> {
    let opening = &bytes[..bytes.len().min(OPENING)];
    let decided = |answer: Option<bool>| answer.or((opening.len() == OPENING).then_some(false));
    for (prefix, reason) in [(&b"\x16\x03"[..], Undecodable::Tls), (b"PRI * HTTP/2", Undecodable::Http2)] {
        if from == Side::Client && opens_with(opening, prefix).ok_or(Stop::NeedMore)? {
            return Err(Stop::Failed(reason));
        }
    }
    for entry in PROTOCOLS {
        if decided((entry.recognises)(from, opening)).ok_or(Stop::NeedMore)? {
            return Ok(entry);
        }
    }
    Err(Stop::Failed(Undecodable::Unknown))
}
