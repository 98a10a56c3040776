//! Decodes the calls between services, and tells work from what they do while idle.

use crate::receipts::Receipts;
use crate::rewrites::Rewrites;
use crate::trap::{Caught, Trap};
use decode::{Call, Decoder, HttpRequest, Message, Protocol, Reply, Side, Verb};
use serde::{Deserialize, Serialize};
use sim::history::{Digest, NodeIndex};
use sim::net::tap::{self, Passage, Stream, Written};
use sim::plan::NodePlan;
use sim::stack::Deployment;
use std::collections::{BTreeMap, BTreeSet};

/// The header with the target of a user's request. Proxies pass it on, which tells their calls from the application's own.
pub(crate) const USER_HEADER: &str = "x-hogwash-target";
/// The start of the line with which the stand-in of outside services names the caller of a connection to itself.
const PROXY: &str = "PROXY ";
/// The commands of Redis that wait for a job in a list.
const TAKES: [&str; 5] = ["BLPOP", "BRPOP", "BRPOPLPUSH", "BLMOVE", "BLMPOP"];

/// A call with a lasting effect, or to another service.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Step {
    /// Equal for the same call with other values.
    pub(crate) key: String,
    /// The roles of caller and callee.
    pub(crate) from: String,
    pub(crate) to: String,
    /// Such as `INSERT things`.
    pub(crate) words: String,
    pub(crate) kind: StepKind,
    /// Whether the user doesn't wait for it.
    pub(crate) is_background: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum StepKind {
    Sql,
    /// To a key-value store or a broker.
    Message,
    /// A poll that finds work. Only its answer tells it from those that don't.
    Take,
    HttpRead,
    HttpWrite,
    Mail,
}

impl StepKind {
    pub(crate) fn is_http(self) -> bool {
        matches!(self, Self::HttpRead | Self::HttpWrite)
    }
}

/// The keys of calls that happen without requests.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Idle {
    /// Those that find nothing.
    pub(crate) polls: BTreeSet<String>,
    /// Heartbeats and health checks.
    pub(crate) noise: BTreeSet<String>,
}

/// What is noted for learning.
#[derive(Debug, Default)]
pub(crate) struct Notes {
    /// While the system is watched idle: when each node polled with each key.
    pub(crate) polled: Option<BTreeMap<(String, NodeIndex), Vec<u64>>>,
    /// Starts of the names of tables and keys that are polled.
    pub(crate) queues: BTreeSet<Queue>,
    /// The lists of Redis from which programs take jobs, each with the last time that one asked for a job.
    pub(crate) lists: BTreeMap<String, u64>,
    /// Tables, each with the assignments of a statement that updates it. For Redis, these are the new words.
    pub(crate) updates: BTreeSet<(String, String)>,
    rewrites: Rewrites,
    /// The roles that were called by HTTP.
    pub(crate) called: BTreeSet<String>,
    /// The last role that got a user's request unchanged, and its port.
    pub(crate) server: Option<(String, u16)>,
    /// While they are wanted: the PUTs between services, in the order of their answers.
    pub(crate) puts: Option<Vec<Put>>,
    /// Links that can't be decoded, and why.
    pub(crate) undecodable: BTreeSet<String>,
}

/// A PUT that its receiver has accepted.
#[derive(Debug)]
pub(crate) struct Put {
    pub(crate) sent_ns: u64,
    pub(crate) request: HttpRequest,
}

/// Where jobs wait.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Queue {
    Table(String),
    /// Keys with this start. Job libraries keep their books beside their lists.
    Keys(String),
}

/// One connection.
struct Link {
    decoder: Decoder,
    caller: NodeIndex,
    /// The callee as the caller knows it.
    host: String,
    open: BTreeMap<u64, Open>,
    /// The writes of its transaction, by their number.
    written: BTreeMap<u64, String>,
    /// Whether its caller is known to listen still. Behind the stand-in of outside services, that isn't seen.
    is_awaited: bool,
}

/// A call without an answer yet.
struct Open {
    call: Call,
    step: Step,
    sent_ns: u64,
    /// Whether it is a step, unless it is idle.
    is_lasting: bool,
    is_held: bool,
}

pub(crate) struct Traffic {
    nodes: Vec<NodePlan>,
    /// The role that stands in for outside services.
    outside: Option<String>,
    links: BTreeMap<Stream, Link>,
    pub(crate) idle: Idle,
    pub(crate) notes: Notes,
    pub(crate) receipts: Receipts,
    pub(crate) trap: Trap,
    /// The steps since the log was started, each with its time and caller.
    pub(crate) log: Option<Vec<(u64, NodeIndex, Step)>>,
    pub(crate) last_step_ns: u64,
}

impl Traffic {
    pub(crate) fn new(deployment: &Deployment, idle: Idle) -> Self {
        let nodes = crate::twins::nodes(deployment);
        let outside =
            nodes.iter().map(|node| node.role.clone()).find(|role| crate::is_outside(deployment, role));
        let (links, notes, receipts, trap) = Default::default();
        Self { nodes, outside, links, idle, notes, receipts, trap, log: None, last_step_ns: 0 }
    }

    fn role(&self, node: NodeIndex) -> &str {
        &self.nodes[node.0 as usize].role
    }

    /// Starts to note steps, and who is called.
    pub(crate) fn start_log(&mut self) {
        self.log = Some(Vec::new());
        self.notes.called.clear();
        self.notes.rewrites = Rewrites::default();
    }

    /// Whether the caller of `stream` still waits for an answer on it.
    pub(crate) fn is_awaited(&self, stream: Stream) -> bool {
        tap::is_open(stream) && self.links.get(&stream).is_some_and(|link| link.is_awaited)
    }

    /// The connections on which a poll waits for the role `to`.
    pub(crate) fn waiting_polls(&self, to: &str) -> Vec<Stream> {
        let is_poll = |open: &Open| open.step.kind == StepKind::Take && open.step.to == to;
        self.links
            .iter()
            .filter(|(_, link)| link.open.values().any(is_poll))
            .map(|(stream, _)| *stream)
            .collect()
    }

    /// Forgets the connections that are over.
    pub(crate) fn tidy(&mut self) {
        self.links.retain(|stream, _| tap::is_open(*stream));
    }

    /// Ends the watch of the idle system. Calls that still wait are polls that block.
    pub(crate) fn end_idle(&mut self) -> BTreeMap<(String, NodeIndex), Vec<u64>> {
        self.tidy();
        for open in self
            .links
            .values()
            .flat_map(|link| link.open.values())
            .filter(|open| open.call.protocol == Protocol::Redis)
        {
            self.idle.polls.insert(open.step.key.clone());
            self.notes.queues.extend(queue(&open.call, &open.step.to));
        }
        self.notes.polled.take().unwrap_or_default()
    }

    pub(crate) fn hear(&mut self, written: Written<'_>) -> Passage {
        let Some(mut link) = self.links.remove(&written.stream) else {
            let Some((link, is_used_up)) = self.new_link(&written) else { return Passage::Pass };
            self.links.insert(written.stream, link);
            return if is_used_up { Passage::Pass } else { self.hear(written) };
        };
        let side = if written.is_callers { Side::Client } else { Side::Server };
        link.is_awaited &= !(written.is_callers && written.bytes.is_empty());
        let messages = if written.bytes.is_empty() {
            link.decoder.close(side)
        } else {
            link.decoder.feed(side, written.bytes)
        };
        let caught = Caught { stream: written.stream, caller: link.caller, callee: written.callee };
        let (from, to) = (self.role(link.caller), self.role(written.callee));
        let holds = if written.is_callers {
            self.trap.wants_link(from, to)
        } else {
            // What Redis answers has already left its queue, so there the poll is held instead.
            link.open.is_empty() && self.trap.wants_delivery(from, to, written.stream)
        };
        let mut passage = if holds { Passage::Hold } else { Passage::Pass };
        for message in messages {
            let wanted = match message {
                Message::Call(call) => self.call(&mut link, call, &written),
                Message::Reply(reply) => self.reply(&mut link, &reply, written.at_ns),
                Message::Undecodable(why) => {
                    self.notes.undecodable.insert(format!(
                        "{} to {} ({why})",
                        self.role(link.caller),
                        link.host
                    ));
                    Passage::Pass
                }
            };
            passage = if passage == Passage::Hold || wanted == Passage::Pass { passage } else { wanted };
        }
        if passage == Passage::Hold {
            self.trap.catch(caught);
        }
        self.links.insert(written.stream, link);
        passage
    }

    /// A link for the first bytes of a connection, and whether they only introduce it; `None` if it isn't watched.
    fn new_link(&self, written: &Written<'_>) -> Option<(Link, bool)> {
        let link = |caller, host: &str| Link {
            decoder: Decoder::default(),
            caller,
            host: host.to_owned(),
            open: BTreeMap::new(),
            written: BTreeMap::new(),
            is_awaited: written.caller != written.callee,
        };
        let (caller, callee) =
            (&self.nodes[written.caller.0 as usize], &self.nodes[written.callee.0 as usize]);
        let is_outside = self.outside.as_ref() == Some(&callee.role);
        if written.caller != written.callee {
            let is_watched =
                !caller.is_client() && !callee.is_client() && !is_outside && !written.bytes.is_empty();
            return is_watched.then(|| (link(written.caller, &callee.role), false));
        }
        let line = std::str::from_utf8(written.bytes).ok().filter(|_| is_outside)?;
        let (name, host) = line.strip_prefix(PROXY)?.trim_end().split_once(' ')?;
        let caller = (0..).zip(&self.nodes).find(|(_, node)| node.name == name)?.0;
        Some((link(NodeIndex(caller), if host == "-" { &callee.role } else { host }), true))
    }

    fn call(&mut self, link: &mut Link, call: Call, written: &Written<'_>) -> Passage {
        let (from, to) = (self.role(link.caller).to_owned(), self.role(written.callee).to_owned());
        if let Some(request) = &call.http {
            self.notes.called.insert(to.clone());
            if let Some((_, target)) = request.headers.iter().find(|(name, _)| name == USER_HEADER) {
                self.notes.server = (*target == request.target).then_some((to, written.port));
                return Passage::Pass;
            }
        }
        let mut words = format!("{} {}", call.action, call.object).trim_end().to_owned();
        let mut shape = call.shape.clone();
        let is_lasting = match call.verb {
            Verb::Write => {
                self.note_update(&call, &to);
                link.written.extend(call.in_transaction.then(|| (call.number, words.clone())));
                !call.in_transaction
            }
            Verb::Commit => {
                let mut writes: Vec<String> = std::mem::take(&mut link.written).into_values().collect();
                writes.dedup();
                words = format!("{} of {}", call.action, writes.join(", "));
                shape.clone_from(&words);
                !writes.is_empty()
            }
            Verb::Read => call.protocol == Protocol::Http,
            Verb::Begin | Verb::Rollback => {
                link.written.clear();
                return Passage::Pass;
            }
            Verb::Other => return Passage::Pass,
        };
        let key = Digest::of(format!("{from} {to} {shape}").as_bytes()).to_string()[..12].to_owned();
        let is_poll = self.idle.polls.contains(&key);
        // A list that only requests wait for is a pool of tokens, and no queue.
        if (is_poll || self.notes.polled.is_some()) && TAKES.contains(&call.action.as_str()) {
            self.notes.lists.insert(format!("{to}.{}", call.object), written.at_ns);
        }
        let kind = match call.protocol {
            _ if is_poll => StepKind::Take,
            Protocol::Http if call.verb == Verb::Read => StepKind::HttpRead,
            Protocol::Http => StepKind::HttpWrite,
            Protocol::Smtp => StepKind::Mail,
            Protocol::Postgres | Protocol::Mysql => StepKind::Sql,
            Protocol::Redis | Protocol::Amqp => StepKind::Message,
        };
        let step = Step { key, from, to, words, kind, is_background: false };
        let is_work = !is_poll && !self.idle.noise.contains(&step.key);
        if is_work && is_lasting {
            self.step(written.at_ns, link.caller, &step);
        }
        // A claim of a job is a write too, but to hold each idle poll would only slow the worker down.
        let holds = if is_work {
            (is_lasting || call.verb == Verb::Write) && self.trap.wants_call(&step, &call)
        } else {
            self.trap.wants_poll(&step)
        };
        let is_held = !holds && is_work && is_lasting && self.trap.wants_answer(&step.key);
        if call.protocol != Protocol::Amqp || is_held {
            link.open.insert(call.number, Open { call, step, sent_ns: written.at_ns, is_lasting, is_held });
        }
        match (holds, is_held) {
            (true, _) => Passage::Hold,
            (_, true) => Passage::HoldAnswer,
            _ => Passage::Pass,
        }
    }

    fn reply(&mut self, link: &mut Link, reply: &Reply, at_ns: u64) -> Passage {
        let Some(Open { call, step, sent_ns, is_lasting, mut is_held }) = link.open.remove(&reply.call)
        else {
            return Passage::Pass;
        };
        let is_sql = matches!(call.protocol, Protocol::Postgres | Protocol::Mysql);
        if is_sql && reply.is_empty {
            link.written.remove(&reply.call);
        }
        if let (Some(log), Protocol::Redis, Verb::Write) = (&self.log, call.protocol, call.verb) {
            self.notes.updates.extend(self.notes.rewrites.add(
                &step.to,
                (link.caller, log.len()),
                &call,
                reply,
            ));
        }
        if let Some(polled) = &mut self.notes.polled {
            let is_poll = reply.is_empty && call.http.is_none() && call.verb != Verb::Commit;
            if is_poll || self.idle.polls.contains(&step.key) {
                polled.entry((step.key.clone(), link.caller)).or_default().push(at_ns);
                self.idle.polls.insert(step.key.clone());
            } else {
                self.idle.noise.insert(step.key.clone());
            }
            self.notes.queues.extend(queue(&call, &step.to).filter(|_| is_poll || !is_sql));
        }
        if step.kind == StepKind::Take && is_lasting && !reply.is_empty {
            self.step(at_ns, link.caller, &step);
            is_held = self.trap.wants_answer(&step.key);
        }
        is_held |= step.kind == StepKind::Take && !reply.is_empty && self.trap.wants_find(&step.from);
        if reply.is_ok && matches!(step.kind, StepKind::HttpWrite | StepKind::Mail) {
            // Without TLS, only the request says which outside service it is for.
            let mut headers = call
                .http
                .iter()
                .flat_map(|request| &request.headers)
                .filter(|_| self.outside.as_ref() == Some(&link.host));
            let host = headers.find(|(name, _)| name == "host").map_or(&link.host, |(_, host)| host);
            self.receipts.add(&format!("{} to {host}", step.words), &call, reply);
            if let Some(puts) = &mut self.notes.puts {
                puts.extend(
                    call.http
                        .filter(|request| request.method == "PUT")
                        .map(|request| Put { sent_ns, request }),
                );
            }
        }
        if is_held { Passage::Hold } else { Passage::Pass }
    }

    fn step(&mut self, at_ns: u64, caller: NodeIndex, step: &Step) {
        self.last_step_ns = at_ns;
        self.log.iter_mut().for_each(|log| log.push((at_ns, caller, step.clone())));
    }

    fn note_update(&mut self, call: &Call, to: &str) {
        if self.log.is_some() && matches!(call.protocol, Protocol::Postgres | Protocol::Mysql) {
            let shape = call.shape.to_lowercase();
            if let Some((_, rest)) = shape.rsplit_once("update ") {
                let assignments = rest
                    .split(" where ")
                    .next()
                    .unwrap_or_default()
                    .split(" returning ")
                    .next()
                    .unwrap_or_default();
                self.notes.updates.insert((format!("{to}.{}", call.object), assignments.to_owned()));
            }
        }
    }
}

/// The queue that an idle `call` to the role `to` looks at.
fn queue(call: &Call, to: &str) -> Option<Queue> {
    const PLAIN: [&str; 8] = ["GET", "SET", "SETEX", "PSETEX", "HSET", "EXPIRE", "PEXPIRE", "INCR"];
    let name = format!("{to}.{}", call.object);
    match call.protocol {
        _ if call.object.is_empty() => None,
        Protocol::Postgres | Protocol::Mysql => Some(Queue::Table(name)),
        Protocol::Redis if PLAIN.contains(&call.action.as_str()) => None,
        Protocol::Redis => Some(
            name.rfind(':')
                .map_or_else(|| Queue::Table(name.clone()), |end| Queue::Keys(name[..=end].to_owned())),
        ),
        _ => None,
    }
}
