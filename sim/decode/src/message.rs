//! What a decoder reports.

use crate::broker::Event;
use crate::compression::expanded;
use crate::text::cut;
use std::fmt;

/// A protocol that can be decoded.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Protocol {
    /// HTTP/1.0 and 1.1.
    Http,
    /// PostgreSQL, version 3.
    Postgres,
    /// MySQL and MariaDB.
    Mysql,
    /// RESP2 and RESP3.
    Redis,
    /// AMQP 0-9-1.
    Amqp,
    /// SMTP.
    Smtp,
    /// MongoDB's `OP_MSG`.
    Mongodb,
    /// NATS, with JetStream.
    Nats,
    /// Kafka, without share groups.
    Kafka,
}

impl Protocol {
    /// Whether it only carries messages. Its calls include `publish`, `deliver` and `ack`.
    pub fn is_of_broker(self) -> bool {
        matches!(self, Self::Amqp | Self::Nats | Self::Kafka)
    }
}

impl fmt::Display for Protocol {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Http => "HTTP",
            Self::Postgres => "PostgreSQL",
            Self::Mysql => "MySQL",
            Self::Redis => "Redis",
            Self::Amqp => "AMQP",
            Self::Smtp => "SMTP",
            Self::Mongodb => "MongoDB",
            Self::Nats => "NATS",
            Self::Kafka => "Kafka",
        })
    }
}

/// One end of a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Side {
    /// The end that connected.
    Client,
    /// The end that accepted.
    Server,
}

/// Something that a connection's bytes complete.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Message {
    /// A request, statement or command.
    Call(Call),
    /// The answer to an earlier call.
    Reply(Reply),
    /// A step of a message at a broker, only [on request](crate::Context::with_events). Its call is reported too.
    Event(Event),
    /// Comes once. All later bytes are ignored.
    Undecodable(Undecodable),
}

/// Why a stream can't be decoded.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Undecodable {
    /// It is encrypted.
    Tls,
    /// It is HTTP/2, such as gRPC.
    Http2,
    /// Its protocol isn't known, or it is compressed.
    Unknown,
    /// It breaks its protocol's rules.
    Malformed,
    /// A header, or the number of open calls, exceeds the decoder's limits.
    TooLong,
}

impl fmt::Display for Undecodable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Tls => "TLS",
            Self::Http2 => "HTTP/2",
            Self::Unknown => "an unknown protocol",
            Self::Malformed => "a malformed message",
            Self::TooLong => "a message that is too long",
        })
    }
}

/// What a call does to the server's data.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Verb {
    /// Changes nothing.
    Read,
    /// May change data. Includes pops and scripts.
    Write,
    /// Starts a transaction.
    Begin,
    /// Commits a transaction.
    Commit,
    /// Abandons a transaction.
    Rollback,
    /// Handshakes, pings, settings, savepoints and reads of the catalogue.
    Other,
}

/// A request, statement or command.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Call {
    /// Counts from 0 on each connection.
    pub number: u64,
    /// The connection's protocol.
    pub protocol: Protocol,
    /// What it does.
    pub verb: Verb,
    /// Such as `INSERT`, `LPUSH`, `EVALSHA 1a2b3c`, `POST`, `publish` or `mail`.
    pub action: String,
    /// The table written, else the first one read; or the [`pattern`](crate::pattern) of the key, path or route.
    pub object: String,
    /// Equal for the same statement or command with other values.
    pub shape: String,
    /// The call with its values, cut at 16 KiB.
    pub text: String,
    /// It has no lasting effect before a later commit. False for begin, commit and rollback themselves.
    pub in_transaction: bool,
    /// Nobody need wait for its reply, which may never come: any call of AMQP, a delivery of NATS or Kafka, and a
    /// message that asks them for no answer.
    pub is_one_way: bool,
    /// Its idempotency key or message ID.
    pub key: Option<String>,
    /// The request, if this is HTTP.
    pub http: Option<HttpRequest>,
}

impl Call {
    pub(crate) fn new(protocol: Protocol, verb: Verb, action: &str, object: String, text: String) -> Self {
        let shape = if object.is_empty() { action.to_owned() } else { format!("{action} {object}") };
        let (action, text) = (action.to_owned(), cut(text));
        Self {
            number: 0,
            protocol,
            verb,
            action,
            object,
            shape,
            text,
            in_transaction: false,
            is_one_way: protocol == Protocol::Amqp,
            key: None,
            http: None,
        }
    }

    /// The acknowledgement or refusal of a delivery, if that is still known.
    pub(crate) fn settling(protocol: Protocol, is_done: bool, delivery: Option<Self>) -> Self {
        let (object, text, key) = delivery.map(|call| (call.object, call.text, call.key)).unwrap_or_default();
        Self { key, ..Self::new(protocol, Verb::Write, if is_done { "ack" } else { "nack" }, object, text) }
    }

    /// Whether it only moves messages or keeps track of them, which [events](Event) describe.
    pub fn is_messaging(&self) -> bool {
        match self.protocol {
            Protocol::Redis => crate::redis::is_messaging(&self.action),
            Protocol::Nats => self.action != crate::nats::PUT,
            protocol => protocol.is_of_broker(),
        }
    }

    /// Sets `in_transaction` from whether one is open.
    pub(crate) fn within(self, is_open: bool) -> Self {
        let is_boundary = matches!(self.verb, Verb::Begin | Verb::Commit | Verb::Rollback);
        Self { in_transaction: is_open && !is_boundary, ..self }
    }
}

/// The answer to a call. One that [is one-way](Call::is_one_way) may have none.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reply {
    /// The call's number.
    pub call: u64,
    /// No error. For HTTP, a status below 400. False for a commit that rolled back.
    pub is_ok: bool,
    /// Nothing was found or changed.
    pub is_empty: bool,
    /// The body, tag or error, cut at 16 KiB.
    pub text: String,
    /// The response, if this is HTTP.
    pub http: Option<HttpResponse>,
}

impl Reply {
    pub(crate) fn ok(call: u64, is_empty: bool, text: String) -> Self {
        Self { call, is_ok: true, is_empty, text: cut(text), http: None }
    }

    pub(crate) fn error(call: u64, text: String) -> Self {
        Self { is_ok: false, ..Self::ok(call, false, text) }
    }
}

/// An HTTP request.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct HttpRequest {
    /// Such as `POST`.
    pub method: String,
    /// The path and query, as sent.
    pub target: String,
    /// With lower-case names.
    pub headers: Vec<(String, String)>,
    /// Without chunk framing, cut at 1 MiB.
    pub body: Vec<u8>,
}

impl HttpRequest {
    /// The first header with this lower-case name.
    pub fn header(&self, name: &str) -> Option<&str> {
        header(&self.headers, name)
    }

    /// Its body, without compression.
    pub fn content(&self) -> std::borrow::Cow<'_, [u8]> {
        let expanded = self.header("content-encoding").and_then(|encoding| expanded(encoding, &self.body));
        expanded.map_or_else(|| self.body.as_slice().into(), Into::into)
    }
}

/// An HTTP response.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct HttpResponse {
    /// Such as 200.
    pub status: u16,
    /// With lower-case names.
    pub headers: Vec<(String, String)>,
    /// Without chunk framing and compression, cut at 1 MiB.
    pub body: Vec<u8>,
}

impl HttpResponse {
    /// The first header with this lower-case name.
    pub fn header(&self, name: &str) -> Option<&str> {
        header(&self.headers, name)
    }
}

pub(crate) fn header<'a>(headers: &'a [(String, String)], name: &str) -> Option<&'a str> {
    headers.iter().find(|(known, _)| known == name).map(|(_, value)| value.as_str())
}
