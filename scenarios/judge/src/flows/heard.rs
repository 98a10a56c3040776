//! What the programs say to brokers and stores.

use super::words::Words;
use crate::observe::wire::Wire;
use decode::broker::{Content, Destination, Event, Sent};
use decode::{Call, Message, Protocol, Verb};
use sim::control;
use sim::history::{Digest, NodeIndex};
use sim::net::tap::{Stream, Written};
use std::cell::{Cell, OnceCell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

/// The most bytes of a connection that may hold its login.
const OPENING_MAX: usize = 4096;
/// The most bytes of one write to a socket in which values are looked for.
const CHUNK_MAX: usize = 1 << 20;

thread_local! {
    /// Each world has its own thread.
    static SECRETS: RefCell<Secrets> = RefCell::default();
}

/// The paths and texts of a message's values.
pub(super) type Values = Rc<invariants::outcomes::Fields>;

pub(super) struct Heard {
    pub(super) at_ns: u64,
    /// The node that has opened the connection, and the number of its process.
    pub(super) client: NodeIndex,
    pub(super) process: Option<u32>,
    pub(super) server: NodeIndex,
    pub(super) what: What,
}

pub(super) enum What {
    /// With the values of the message that is sent or delivered.
    Broker(Event, Values),
    /// hogwash sends a message of which this is said to be wrong.
    Poison(Sent, Values, String),
    /// A client begins to speak to a broker.
    Door(Door),
    Write(Rc<Write>),
    /// The server has confirmed that these last.
    Commit(Vec<Rc<Write>>),
    /// The server has answered a write with an error.
    Error,
    /// A client asks for the entries of a stream that others haven't acknowledged.
    Claim,
    /// Bytes of a connection that isn't decoded as one to a broker.
    Bytes(Chunk),
}

pub(super) struct Chunk {
    pub(super) stream: Stream,
    pub(super) is_callers: bool,
    /// Whether its calls are heard as writes too.
    pub(super) is_decoded: bool,
    pub(super) bytes: Vec<u8>,
    words: OnceCell<Words>,
}

/// Bytes with values on their way from one node to another.
pub(super) struct Passage<'a> {
    pub(super) from: NodeIndex,
    pub(super) to: NodeIndex,
    /// If it may hand work over: what is equal for all such calls, and their table, key or path. Both are empty if it isn't decoded.
    pub(super) call: Option<(&'a str, &'a str)>,
    pub(super) bytes: &'a [u8],
    words: &'a OnceCell<Words>,
}

impl<'a> Passage<'a> {
    pub(super) fn words(&self) -> &'a Words {
        self.words.get_or_init(|| Words::of(self.bytes))
    }
}

impl Heard {
    pub(super) fn passage(&self) -> Option<Passage<'_>> {
        let (from, to) = (self.client, self.server);
        match &self.what {
            What::Write(write) if !write.is_push => {
                let call = Some((&*write.shape, &*write.object));
                Some(Passage { from, to, call, bytes: write.text.as_bytes(), words: &write.words })
            }
            What::Bytes(Chunk { is_callers, is_decoded, bytes, words, .. }) => {
                let (from, to) = if *is_callers { (from, to) } else { (to, from) };
                Some(Passage {
                    from,
                    to,
                    call: (*is_callers && !is_decoded).then_some(("", "")),
                    bytes,
                    words,
                })
            }
            _ => None,
        }
    }
}

/// Where a broker takes messages, and the first bytes of a client there, which have its login.
#[derive(Clone)]
pub(super) struct Door {
    pub(super) client: NodeIndex,
    pub(super) node: NodeIndex,
    pub(super) port: u16,
    pub(super) protocol: Protocol,
    pub(super) opening: Vec<u8>,
}

/// A write to a store, or a call that changes something.
pub(super) struct Write {
    /// Its connection, and its number there.
    pub(super) id: (Stream, u64),
    /// Its table, or the pattern of its key or path.
    pub(super) object: String,
    shape: String,
    pub(super) is_update: bool,
    pub(super) is_script: bool,
    /// Whether it adds to a list or stream of Redis, and so is heard as a message too.
    pub(super) is_push: bool,
    /// Whether the answer says that it has changed nothing.
    pub(super) is_void: Cell<bool>,
    pub(super) text: String,
    words: OnceCell<Words>,
}

fn is_push(call: &Call) -> bool {
    call.protocol == Protocol::Redis
        && (call.action == "XADD"
            || decode::QueueCommand::named(&call.action) == Some(decode::QueueCommand::Push))
}

#[derive(Default)]
struct Link {
    transaction: Vec<Rc<Write>>,
    /// By the number of a call, the writes that last if it succeeds.
    open: BTreeMap<u64, Vec<Rc<Write>>>,
}

impl Link {
    fn hear(&mut self, stream: Stream, message: &Message) -> Option<What> {
        match message {
            Message::Event(event) => Some(What::Broker(event.clone(), Values::default())),
            Message::Call(call) if matches!(&*call.action, "XPENDING" | "XCLAIM" | "XAUTOCLAIM") => {
                Some(What::Claim)
            }
            Message::Call(call) if call.verb == Verb::Write && (!call.is_messaging() || is_push(call)) => {
                let write = Rc::new(Write {
                    id: (stream, call.number),
                    object: call.object.clone(),
                    shape: call.shape.clone(),
                    is_update: call.action.eq_ignore_ascii_case("update"),
                    is_script: call.protocol == Protocol::Redis && call.action.starts_with("EVAL"),
                    is_push: is_push(call),
                    is_void: Cell::new(false),
                    text: call.text.clone(),
                    words: OnceCell::new(),
                });
                let list = if call.in_transaction {
                    &mut self.transaction
                } else {
                    self.open.entry(call.number).or_default()
                };
                list.push(write.clone());
                Some(What::Write(write))
            }
            Message::Call(call) if matches!(call.verb, Verb::Commit | Verb::Rollback) => {
                let writes = std::mem::take(&mut self.transaction);
                self.open.extend(
                    (call.verb == Verb::Commit && !writes.is_empty()).then_some((call.number, writes)),
                );
                None
            }
            Message::Reply(reply) => {
                let is_its = |write: &&Rc<Write>| write.id.1 == reply.call;
                let own = self
                    .open
                    .get(&reply.call)
                    .into_iter()
                    .flatten()
                    .chain(self.transaction.iter().rev())
                    .find(is_its);
                own.into_iter().for_each(|write| write.is_void.set(reply.is_empty || !reply.is_ok));
                let has_failed = own.is_some() && !reply.is_ok;
                let commit = self.open.remove(&reply.call).filter(|_| reply.is_ok).map(What::Commit);
                commit.or(has_failed.then_some(What::Error))
            }
            _ => None,
        }
    }
}

/// The bytes of `written`, or the body that they complete, since that may be compressed.
fn chunk(written: &Written<'_>, messages: Option<&[Message]>) -> What {
    let body = messages.into_iter().flatten().find_map(|message| match message {
        Message::Reply(reply) => Some(&*reply.http.as_ref()?.body),
        _ => None,
    });
    let (Written { stream, is_callers, .. }, bytes) = (*written, body.unwrap_or(written.bytes));
    let bytes = bytes[..bytes.len().min(CHUNK_MAX)].to_vec();
    What::Bytes(Chunk { stream, is_callers, is_decoded: messages.is_some(), bytes, words: OnceCell::new() })
}

/// Gives `hear` all that passes `wire`, at the same simulated time. Unlike a tap, it may use the simulation.
/// It gets mere bytes only while it `wants_bytes`.
pub(super) fn listen(
    wire: &RefCell<Wire>,
    wants_bytes: Rc<Cell<bool>>,
    mut hear: impl FnMut(Heard) + 'static,
) {
    let (sender, mut receiver) = tokio::sync::mpsc::unbounded_channel();
    let mut links = BTreeMap::<Stream, Link>::new();
    let (mut openings, mut doors) = (BTreeMap::<Stream, Vec<u8>>::new(), BTreeSet::new());
    let (mut wire, mut brokers) = (wire.borrow_mut(), BTreeSet::new());
    (wire.context, wire.skips_stores) = (decode::Context::with_events(), true);
    wire.listener = Some(Box::new(move |written: &Written<'_>, messages| {
        let (link, mut door) = (links.entry(written.stream).or_default(), None);
        let way @ (client, node, port) = (written.caller, written.callee, written.port);
        if written.bytes.is_empty() {
            openings.remove(&written.stream);
        } else if written.is_callers && !doors.contains(&way) {
            let opening = openings.entry(written.stream).or_default();
            opening.extend(written.bytes.iter().take(OPENING_MAX - opening.len()));
            let call = messages.into_iter().flatten().rev().find_map(|message| match message {
                Message::Call(call) if call.is_messaging() => Some(call),
                _ => None,
            });
            if let Some(call) = call {
                door = Some(Door { client, node, port, protocol: call.protocol, opening: opening.clone() });
                // Until then, the login may be still to come.
                doors.extend((call.verb != Verb::Other || opening.len() == OPENING_MAX).then_some(way));
            }
        }
        let is_to_broker =
            |message: &Message| matches!(message, Message::Call(call) if call.protocol.is_of_broker());
        brokers.extend(messages.into_iter().flatten().any(is_to_broker).then_some((node, port)));
        let is_wanted =
            wants_bytes.get() && !brokers.contains(&(node, port)) && !crate::programs::is_store(client);
        let others = messages.into_iter().flatten().filter_map(|message| link.hear(written.stream, message));
        for what in
            door.map(What::Door).into_iter().chain(others).chain(is_wanted.then(|| chunk(written, messages)))
        {
            let Written { at_ns, caller: client, callee: server, .. } = *written;
            let _ = sender.send(Heard { at_ns, client, process: None, server, what });
        }
        if link.open.is_empty() && link.transaction.is_empty() {
            links.remove(&written.stream);
        }
    }));
    control::spawn(control::current().expect("clients run on a node"), async move {
        while let Some(mut heard) = receiver.recv().await {
            heard.process = control::process(heard.client);
            if let What::Broker(event, values) = &mut heard.what {
                match event {
                    Event::Sent(sent) => *values = read(&sent.content, &sent.destination),
                    Event::Delivered(delivered) => *values = read(&delivered.content, &delivered.source),
                    _ => {}
                }
            }
            hear(heard);
        }
    });
}

fn field(path: &str) -> &str {
    path.rsplit('.').next().unwrap_or(path)
}

/// Whether a field is named like a password or a token. Kafka's `key` is none.
pub(super) fn is_secret(path: &str) -> bool {
    path != "key" && crate::requests::is_credential(&field(path).to_ascii_lowercase())
}

#[derive(Default)]
struct Secrets {
    masked: BTreeSet<Digest>,
    /// Paths that are known to hold none.
    harmless: BTreeSet<String>,
}

/// The values of `content`. Its secrets are masked, as those of recorded requests are, since programs may log them.
pub(super) fn read(content: &Content, destination: &Destination) -> Values {
    SECRETS.with_borrow_mut(|secrets| secrets.read(content, destination))
}

impl Secrets {
    fn read(&mut self, content: &Content, destination: &Destination) -> Values {
        let values = values(content);
        for (path, text) in values.iter() {
            if self.harmless.contains(path) {
                continue;
            }
            if !is_secret(path) {
                self.harmless.insert(path.clone());
                continue;
            }
            // A routing key repeats the destination, which is no secret.
            if let Some(text) = text.as_ref().filter(|text| !destination.to_string().contains(*text))
                && self.masked.insert(Digest::of(text.as_bytes()))
            {
                crate::secrets::hide(&format!("message-{}", self.masked.len()), text, false);
                // A message may be logged, and then never be sent.
                sim::node::with_mask(|mask| mask.learn_field(field(path)));
            }
        }
        values
    }
}

pub(super) fn values(content: &Content) -> Values {
    Rc::new(
        decode::payload::values(content).into_iter().map(|value| (value.path, Some(value.text))).collect(),
    )
}

/// The first value at `path`.
pub(super) fn value<'a>(values: &'a invariants::outcomes::Fields, path: &str) -> Option<&'a str> {
    values.iter().find(|(own, _)| own == path)?.1.as_deref()
}
