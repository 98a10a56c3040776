//! Who connects to whom, in which protocol, and what for.

use super::places::Places;
use decode::broker::Event;
use decode::{Call, Context, Decoder, Message, Reply, Side, Undecodable, Verb};
use sim::description::map::{Link, Protocol, Traffic};
use sim::description::{System, Work};
use sim::net::tap::{Stream, Written};
use sim::plan::CLIENT_ROLE;
use std::collections::{BTreeMap, BTreeSet};

/// The most calls of a connection that wait for their replies.
const OPEN_MAX: usize = 256;

pub(super) struct Links {
    all: BTreeMap<(String, String, u16), Link>,
    /// The roles at their ends.
    roles: BTreeSet<String>,
    connections: BTreeMap<Stream, Connection>,
    context: Context,
    /// Whether hogwash's clients only look at the stores.
    are_clients_readers: bool,
}

struct Connection {
    decoder: Decoder,
    open: BTreeMap<u64, Call>,
}

impl Links {
    pub(super) fn new(system: &System) -> Self {
        let (all, roles, connections) = Default::default();
        let are_clients_readers = system.workload.work == Work::Flows;
        Self { all, roles, connections, context: Context::with_events(), are_clients_readers }
    }

    pub(super) fn all(&self) -> Vec<Link> {
        self.all.values().cloned().collect()
    }

    pub(super) fn size(&self) -> usize {
        self.all.len()
    }

    pub(super) fn has(&self, role: &str) -> bool {
        self.roles.contains(role)
    }

    /// Takes bytes between two roles. Returns whether they show that a call has succeeded.
    pub(super) fn read(
        &mut self,
        (from, to): (&str, &str),
        written: &Written<'_>,
        places: &mut Places,
    ) -> bool {
        if to == CLIENT_ROLE || written.bytes.is_empty() && !self.connections.contains_key(&written.stream) {
            return false;
        }
        let new = || Connection { decoder: self.context.decoder(), open: BTreeMap::new() };
        let Connection { decoder, open } = self.connections.entry(written.stream).or_insert_with(new);
        let side = if written.is_callers { Side::Client } else { Side::Server };
        let messages =
            if written.bytes.is_empty() { decoder.close(side) } else { decoder.feed(side, written.bytes) };
        // They still tell the decoders of other connections about topics.
        if from == CLIENT_ROLE && self.are_clients_readers {
            return false;
        }
        let link = self.all.entry((from.to_owned(), to.to_owned(), written.port)).or_insert_with(|| {
            self.roles.extend([from, to].map(str::to_owned));
            let mut link = Link::default();
            (link.from, link.to, link.port) = (from.to_owned(), to.to_owned(), written.port);
            link
        });
        link.protocol = link.protocol.max(protocol(decoder));
        let mut has_worked = decoder.failure().is_some() && !written.is_callers;
        if decoder.failure().is_some() {
            link.traffic = Traffic::Unreadable;
        }
        for message in messages {
            match message {
                Message::Call(call) if call.is_messaging() => {
                    let is_use =
                        call.verb != Verb::Other || call.action.to_ascii_lowercase().ends_with("subscribe");
                    link.traffic = link.traffic.max(if is_use { Traffic::Messages } else { Traffic::Idle });
                    has_worked |= is_use;
                }
                Message::Call(call)
                    if matches!(call.verb, Verb::Read | Verb::Write) && open.len() < OPEN_MAX =>
                {
                    link.traffic = link.traffic.max(Traffic::Reads);
                    open.insert(call.number, call);
                }
                Message::Reply(reply) => {
                    let Some(call) = open.remove(&reply.call) else { continue };
                    has_worked |= reply.is_ok || call.http.is_some();
                    link.has_form |= has_form(&reply);
                    if call.verb == Verb::Write && reply.is_ok && (!reply.is_empty || call.http.is_some()) {
                        link.traffic = link.traffic.max(Traffic::Writes);
                        places.write(from, to, &call);
                    }
                }
                Message::Event(Event::Sent(sent)) => places.send(from, to, &sent.destination),
                Message::Event(Event::Delivered(delivered)) => places.deliver(from, &delivered),
                Message::Call(_) | Message::Event(_) | Message::Undecodable(_) => {}
            }
        }
        has_worked
    }
}

fn protocol(decoder: &Decoder) -> Protocol {
    match (decoder.protocol(), decoder.failure()) {
        (Some(decode::Protocol::Postgres), _) => Protocol::Postgres,
        (Some(decode::Protocol::Mysql), _) => Protocol::Mysql,
        (_, Some(Undecodable::Tls)) => Protocol::Tls,
        (_, Some(Undecodable::Http2)) => Protocol::Http2,
        (Some(decode::Protocol::Http), _) => Protocol::Http,
        (Some(decode::Protocol::Redis), _) => Protocol::Redis,
        (Some(decode::Protocol::Mongodb), _) => Protocol::Mongodb,
        (Some(decode::Protocol::Amqp), _) => Protocol::Amqp,
        (Some(decode::Protocol::Kafka), _) => Protocol::Kafka,
        (Some(decode::Protocol::Nats), _) => Protocol::Nats,
        (Some(decode::Protocol::Smtp), _) => Protocol::Smtp,
        (None, _) => Protocol::Unknown,
    }
}

/// Whether `reply` is a page with a form that posts.
fn has_form(reply: &Reply) -> bool {
    let Some(response) = reply.http.as_ref().filter(|_| reply.is_ok) else { return false };
    let page = String::from_utf8_lossy(&response.body).to_ascii_lowercase();
    let mut tags = page.split("<form").skip(1).filter_map(|rest| rest.split('>').next());
    tags.any(|tag| tag.replace(['"', '\'', ' '], "").contains("method=post"))
}
