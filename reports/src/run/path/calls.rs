//! Decodes the packets of a run into calls between nodes.

use super::secrets::Passwords;
use decode::{Decoder, Message, Protocol, Side, Undecodable, Verb};
use sim::history::{Id, NodeIndex};
use sim::inspect::{Packet, Payload};
use sim::net::tap::Stream;
use sim::text::counted;
use std::collections::{BTreeMap, BTreeSet};

/// Bytes that are kept of a text.
const TEXT_BYTES: usize = 2048;
/// The stand-in of outside services passes each call on to itself, without TLS, after a line that begins so and names the caller.
const PROXY: &[u8] = b"PROXY ";

/// How a call ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum End {
    Answered,
    /// The answer is an error.
    Failed,
    /// It arrived, and its protocol has no answer for it.
    Sent,
    Lost,
    Unanswered,
    Refused,
    Reset,
    Closed,
}

/// A request, statement or command, or an attempt to connect that failed. Its texts may have secrets.
#[derive(Clone, Debug)]
pub(super) struct Call {
    pub(super) at_ns: u64,
    pub(super) from: NodeIndex,
    pub(super) to: NodeIndex,
    pub(super) port: u16,
    /// The outside service that `to` stands in for.
    pub(super) host: Option<String>,
    pub(super) protocol: Option<Protocol>,
    pub(super) text: String,
    /// Equal for the same call with other values; `None` for an attempt to connect.
    pub(super) shape: Option<String>,
    /// The key or route, if it goes to Redis or a broker.
    pub(super) queue: Option<String>,
    /// It may never get an answer.
    pub(super) is_one_way: bool,
    pub(super) end: End,
    pub(super) end_ns: Option<u64>,
    pub(super) answer: String,
    /// The task that sent it, and the one that answered.
    pub(super) task: u32,
    pub(super) answered_by: Option<u32>,
    /// The request of a client that it is, and whether the client's own task sent it.
    pub(super) request: Option<(Id, bool)>,
    /// The number of its transaction. A call outside of one has a number of its own.
    pub(super) unit: usize,
}

/// A connection.
struct Link {
    /// The attempt to connect, which its calls take after.
    attempt: usize,
    decoder: Decoder,
    undecodable: Option<Undecodable>,
    /// Calls without an answer, by the decoder's number.
    open: BTreeMap<u64, usize>,
    transaction: Option<usize>,
}

/// All calls so far.
#[derive(Default)]
pub(super) struct Calls {
    names: Vec<String>,
    all: Vec<Call>,
    links: BTreeMap<Stream, Link>,
    context: decode::Context,
    /// The request that each task of a client works on.
    working: BTreeMap<u32, (NodeIndex, Id)>,
    /// By node, the last request if nothing was sent for it yet. Another task may do that.
    unsent: BTreeMap<NodeIndex, Id>,
    /// By caller and callee, the task that sent last.
    senders: BTreeMap<[NodeIndex; 2], u32>,
    stand_ins: BTreeSet<NodeIndex>,
    passwords: Passwords,
}

impl Calls {
    pub(super) fn new(names: Vec<&str>) -> Self {
        Self { names: names.into_iter().map(str::to_owned).collect(), ..Self::default() }
    }

    /// A client's `task` begins an attempt of the request `id`.
    pub(super) fn begin(&mut self, id: Id, node: NodeIndex, task: u32) {
        self.working.insert(task, (node, id));
        self.unsent.insert(node, id);
    }

    pub(super) fn end(&mut self, id: Id) {
        self.working.retain(|_, (_, other)| *other != id);
        self.unsent.retain(|_, other| *other != id);
    }

    /// The calls in order, without connections that were made.
    pub(super) fn finish(&mut self) -> (Vec<Call>, Passwords) {
        let mut all = std::mem::take(&mut self.all);
        all.retain(|call| match call.shape {
            None => call.end != End::Answered,
            Some(_) => call.host.is_some() || !self.stand_ins.contains(&call.to),
        });
        (all, std::mem::take(&mut self.passwords))
    }

    fn request_of(&mut self, node: NodeIndex, task: u32) -> Option<(Id, bool)> {
        let own = self.working.get(&task).filter(|(at, _)| *at == node).map(|(_, id)| (*id, true));
        let request = own.or_else(|| Some((*self.unsent.get(&node)?, false)))?;
        self.unsent.retain(|_, id| *id != request.0);
        Some(request)
    }

    /// Takes a packet that `task` has sent, or that was sent after it ran.
    pub(super) fn hear(&mut self, packet: &Packet, task: u32) {
        let Some((stream, is_callers)) = packet.stream else { return };
        let mut link = self.links.remove(&stream).unwrap_or_else(|| self.connect(packet, task));
        let is_connecting = self.all[link.attempt].end == End::Lost;
        match (&packet.payload, is_callers) {
            (Payload::Arrived(..), true) if is_connecting => self.all[link.attempt].end = End::Answered,
            (Payload::Reset, false) if is_connecting => self.close(link.attempt, End::Refused, packet.at_ns),
            (Payload::Arrived(..), false) => {
                for index in link.open.values() {
                    let call = &mut self.all[*index];
                    call.end = if call.is_one_way { End::Sent } else { End::Unanswered };
                }
            }
            (Payload::Reset, false) => self.close_all(&mut link, End::Reset, packet.at_ns),
            (Payload::Data(bytes, ends), _) => {
                let side = if is_callers { Side::Client } else { Side::Server };
                let bytes = self.after_introduction(&link, packet, bytes);
                self.read(&mut link, (side, bytes, *ends), packet.at_ns, task);
                self.senders.insert(packet.nodes, task);
                if *ends && !is_callers {
                    self.close_all(&mut link, End::Closed, packet.at_ns);
                }
            }
            _ => {}
        }
        self.links.insert(stream, link);
    }

    fn connect(&mut self, packet: &Packet, task: u32) -> Link {
        let ([from, to], attempt) = (packet.nodes, self.all.len());
        let request = self.request_of(from, task);
        self.all.push(Call {
            at_ns: packet.at_ns,
            from,
            to,
            port: packet.addresses[1].port(),
            host: None,
            protocol: None,
            text: "connect".to_owned(),
            shape: None,
            queue: None,
            is_one_way: false,
            end: End::Lost,
            end_ns: None,
            answer: String::new(),
            task,
            answered_by: None,
            request,
            unit: attempt,
        });
        Link {
            attempt,
            decoder: self.context.decoder(),
            undecodable: None,
            open: BTreeMap::new(),
            transaction: None,
        }
    }

    /// `bytes` without the line with which a stand-in names its caller. From then on, the link is that caller's.
    fn after_introduction<'a>(&mut self, link: &Link, packet: &Packet, bytes: &'a [u8]) -> &'a [u8] {
        let introduction = || {
            let line = bytes.strip_prefix(PROXY)?.split_inclusive(|byte| *byte == b'\n').next()?;
            let (name, host) = std::str::from_utf8(line).ok()?.trim_end().split_once(' ')?;
            let caller = NodeIndex((0..).zip(&self.names).find(|(_, other)| *other == name)?.0);
            (packet.nodes[0] == packet.nodes[1]).then_some((PROXY.len() + line.len(), caller, host))
        };
        let Some((length, caller, host)) = introduction() else { return bytes };
        let attempt = &mut self.all[link.attempt];
        let host = if host == "-" { &self.names[attempt.to.0 as usize] } else { host };
        (attempt.from, attempt.host) = (caller, Some(host.to_owned()));
        self.stand_ins.insert(attempt.to);
        &bytes[length..]
    }

    fn read(&mut self, link: &mut Link, (side, bytes, ends): (Side, &[u8], bool), at_ns: u64, task: u32) {
        let mut messages = link.decoder.feed(side, bytes);
        messages.extend(if ends { link.decoder.close(side) } else { Vec::new() });
        for message in messages {
            match message {
                Message::Call(call) => self.call(link, &call, at_ns, task),
                Message::Reply(reply) => {
                    let Some(index) = link.open.remove(&reply.call) else { continue };
                    reply.http.iter().for_each(|response| self.passwords.read_response(response));
                    let status = reply.http.map_or(String::new(), |response| format!("{} ", response.status));
                    let end = if reply.is_ok { End::Answered } else { End::Failed };
                    self.answer(index, end, (status + &reply.text, at_ns, task));
                }
                Message::Event(_) => {}
                Message::Undecodable(why) => link.undecodable = Some(why),
            }
        }
        // Of such a connection, each turn of the caller counts as a call.
        let Some(why) = link.undecodable.filter(|_| !bytes.is_empty()) else { return };
        let size = counted(bytes.len() as u64, "byte");
        if side == Side::Server {
            for index in std::mem::take(&mut link.open).into_values() {
                self.answer(index, End::Answered, (size.clone(), at_ns, task));
            }
        } else if link.open.is_empty() {
            let call = Call {
                text: format!("{size} of {why}"),
                shape: Some(why.to_string()),
                ..self.new_call(link, at_ns, task)
            };
            link.open.insert(0, self.all.len());
            self.all.push(call);
        }
    }

    fn new_call(&mut self, link: &Link, at_ns: u64, task: u32) -> Call {
        let attempt = self.all[link.attempt].clone();
        // The stand-in's own task says nothing about the caller.
        let task =
            attempt.host.as_ref().and(self.senders.get(&[attempt.from, attempt.to]).copied()).unwrap_or(task);
        let first = self.all[link.attempt].request.take();
        let is_own = self.working.get(&task).is_some_and(|(node, _)| *node == attempt.from);
        let request = first.filter(|_| !is_own).or_else(|| self.request_of(attempt.from, task));
        Call { at_ns, end: End::Lost, task, request, unit: self.all.len(), ..attempt }
    }

    fn call(&mut self, link: &mut Link, decoded: &decode::Call, at_ns: u64, task: u32) {
        let decode::Call { action, text, protocol, verb, .. } = decoded;
        let mut call = self.new_call(link, at_ns, task);
        if let Some(request) = &decoded.http {
            self.passwords.read_request(request);
            let named = request.header("host").filter(|_| call.host.is_some());
            call.host = named.map(str::to_owned).or(call.host);
        }
        call.text = cut(match protocol {
            // Logins and settings are among these.
            _ if *verb == Verb::Other && decoded.http.is_none() => action.clone(),
            // These may set a user's password.
            Protocol::Postgres | Protocol::Mysql
                if ["CREATE", "ALTER", "GRANT"].contains(&action.as_str()) =>
            {
                action.clone()
            }
            Protocol::Postgres | Protocol::Mysql | Protocol::Redis | Protocol::Mongodb => text.clone(),
            Protocol::Amqp => format!("{action} {} {text}", decoded.object),
            Protocol::Http | Protocol::Smtp | Protocol::Nats | Protocol::Kafka => format!("{action} {text}"),
        });
        (call.protocol, call.shape) = (Some(*protocol), Some(decoded.shape.clone()));
        call.is_one_way = decoded.is_one_way;
        call.queue =
            (*protocol == Protocol::Redis || protocol.is_of_broker()).then(|| decoded.object.clone());
        let is_within = decoded.in_transaction || matches!(verb, Verb::Commit | Verb::Rollback);
        call.unit = link.transaction.filter(|_| is_within).unwrap_or(call.unit);
        link.transaction = (decoded.in_transaction || *verb == Verb::Begin).then_some(call.unit);
        link.open.insert(decoded.number, self.all.len());
        self.all.push(call);
    }

    fn answer(&mut self, index: usize, end: End, (text, at_ns, task): (String, u64, u32)) {
        self.close(index, end, at_ns);
        (self.all[index].answer, self.all[index].answered_by) = (cut(text), Some(task));
    }

    fn close(&mut self, index: usize, end: End, at_ns: u64) {
        (self.all[index].end, self.all[index].end_ns) = (end, Some(at_ns));
    }

    fn close_all(&mut self, link: &mut Link, end: End, at_ns: u64) {
        for index in std::mem::take(&mut link.open).into_values() {
            if self.all[index].end != End::Sent {
                self.close(index, end, at_ns);
            }
        }
    }
}

/// The mark at its end lets a mask find a secret that was cut.
fn cut(mut text: String) -> String {
    if text.len() > TEXT_BYTES {
        text.truncate((0..=TEXT_BYTES).rfind(|end| text.is_char_boundary(*end)).unwrap_or(0));
        text.push('…');
    }
    text
}
