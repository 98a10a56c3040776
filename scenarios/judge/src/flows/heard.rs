//! What the programs say to brokers and stores.

use crate::observe::wire::Wire;
use decode::broker::{Content, Destination, Event, Sent};
use decode::{Message, Protocol, Verb};
use sim::control;
use sim::history::{Digest, NodeIndex};
use sim::net::tap::{Stream, Written};
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

/// The most bytes of a connection that may hold its login.
const OPENING_MAX: usize = 4096;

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
    /// Its table, or the pattern of its key or path.
    pub(super) object: String,
    pub(super) is_update: bool,
    pub(super) is_script: bool,
    pub(super) text: String,
}

#[derive(Default)]
struct Link {
    transaction: Vec<Rc<Write>>,
    /// By the number of a call, the writes that last if it succeeds.
    open: BTreeMap<u64, Vec<Rc<Write>>>,
}

impl Link {
    fn hear(&mut self, message: &Message) -> Option<What> {
        match message {
            Message::Event(event) => Some(What::Broker(event.clone(), Values::default())),
            Message::Call(call) if call.verb == Verb::Write && !call.is_messaging() => {
                let is_update = call.action.eq_ignore_ascii_case("update");
                let is_script = call.protocol == Protocol::Redis && call.action.starts_with("EVAL");
                let (object, text) = (call.object.clone(), call.text.clone());
                let write = Rc::new(Write { object, is_update, is_script, text });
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
            Message::Reply(reply) => self.open.remove(&reply.call).filter(|_| reply.is_ok).map(What::Commit),
            _ => None,
        }
    }
}

/// Gives `hear` all that passes `wire`, at the same simulated time. Unlike a tap, it may use the simulation.
pub(super) fn listen(wire: &RefCell<Wire>, mut hear: impl FnMut(Heard) + 'static) {
    let (sender, mut receiver) = tokio::sync::mpsc::unbounded_channel();
    let mut links = BTreeMap::<Stream, Link>::new();
    let (mut openings, mut doors) = (BTreeMap::<Stream, Vec<u8>>::new(), BTreeSet::new());
    let mut wire = wire.borrow_mut();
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
        let others = messages.into_iter().flatten().filter_map(|message| link.hear(message));
        for what in door.map(What::Door).into_iter().chain(others) {
            let Written { at_ns, caller: client, callee: server, .. } = *written;
            let _ = sender.send(Heard { at_ns, client, process: None, server, what });
        }
        if link.open.is_empty() && link.transaction.is_empty() {
            links.remove(&written.stream);
        }
    }));
    control::spawn(control::current().expect("clients run on a node"), async move {
        let mut secrets = Secrets::default();
        while let Some(mut heard) = receiver.recv().await {
            heard.process = control::process(heard.client);
            if let What::Broker(event, values) = &mut heard.what {
                match event {
                    Event::Sent(sent) => *values = secrets.read(&sent.content, &sent.destination),
                    Event::Delivered(delivered) => {
                        *values = secrets.read(&delivered.content, &delivered.source)
                    }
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

impl Secrets {
    /// The values of `content`. Its secrets are masked, as those of recorded requests are, since programs may log them.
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
