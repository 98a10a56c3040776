//! Turns the calls between services into steps, and holds back those that an experiment asks for.

mod decoding;
mod disk;
mod tls;

pub(crate) use disk::SCRATCH;

use super::step::{Kind, Step};
use crate::requests::hurl::Served;
use crate::requests::mail::Mail;
use crate::stores::Local;
use crate::stores::services::{self, Product};
use decode::{Call, HttpResponse, Message, Protocol, Reply, Verb};
use sim::history::NodeIndex;
use sim::net::tap::{self, Passage, Stream, Written};
use sim::plan::NodePlan;
use sim::stack::Deployment;
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::hash::{DefaultHasher, Hasher};
use std::rc::Rc;
use std::task::Waker;
use std::time::Duration;

/// The header of a user's request. Proxies pass it on, which tells their calls from the application's own.
pub(crate) const USER_HEADER: &str = "x-hogwash";
/// The same as FastCGI, SCGI and uwsgi pass it on.
const USER_VARIABLE: &str = "HTTP_X_HOGWASH";
/// The start of the line with which the stand-in of outside services names the caller of a connection to itself.
const PROXY: &str = "PROXY ";

/// The most mails that the mailbox has.
const MAILS_MAX: usize = 500;

/// When a step is held.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Moment {
    /// Before the callee gets it.
    Call,
    /// After the callee has done it.
    Answer,
}

/// Says which steps to hold.
pub(crate) type Trap = Box<dyn FnMut(&Step, Moment) -> bool>;

/// Hears each write between services, with the messages that it completes; `None` if it can't be decoded.
pub(crate) type Listener = Box<dyn FnMut(&Written<'_>, Option<&[Message]>)>;

/// Sees the bytes of all connections, and says whether to hold them.
pub(crate) type Probe = Box<dyn FnMut(&Written<'_>) -> bool>;

/// A connection that is held.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Held {
    pub(crate) stream: Stream,
    pub(crate) caller: NodeIndex,
    pub(crate) callee: NodeIndex,
}

/// A call or mail that its receiver has accepted.
pub(crate) struct Outgoing {
    /// Such as `POST /charges to payments`.
    pub(crate) name: String,
    /// The roles that sent and got it.
    pub(crate) from: String,
    pub(crate) to: String,
    pub(crate) call: Call,
    pub(crate) answer: Option<HttpResponse>,
}

/// A role, and the key of its step.
type Habit = (String, String);

/// What programs do without requests.
#[derive(Default)]
pub(crate) struct Idle {
    /// Calls that find nothing, each with the times at which each node made it.
    pub(crate) polls: BTreeMap<Habit, (Step, BTreeMap<NodeIndex, Vec<u64>>)>,
    /// Heartbeats and health checks.
    pub(crate) noise: BTreeMap<Habit, Step>,
    /// The caller, callee and length of each message that can't be decoded.
    undecoded: BTreeSet<(String, String, usize)>,
}

struct Link {
    decoder: decoding::Reader,
    caller: NodeIndex,
    /// The callee as the caller knows it.
    host: String,
    open: BTreeMap<u64, Open>,
    /// The words of the writes of its transaction, by their number.
    written: BTreeMap<u64, String>,
    /// Has what the callee has sent since the oldest open call.
    answers: DefaultHasher,
    in_transaction: bool,
    /// Whether its roles are among the pairs, although its calls are no steps.
    is_paired: bool,
}

/// A call without an answer yet.
struct Open {
    call: Call,
    step: Step,
    /// Its place among all steps of the run.
    logged: Option<usize>,
    is_held: bool,
}

#[derive(Default)]
pub(crate) struct Wire {
    /// With one role for [twins](super::twins).
    pub(crate) nodes: Vec<NodePlan>,
    /// The role that stands in for outside services.
    outside: Option<String>,
    /// By role, the stores that speak HTTP.
    pub(super) products: BTreeMap<String, Product>,
    links: BTreeMap<Stream, Box<Link>>,
    /// Makes the decoders of new links.
    pub(crate) context: decode::Context,
    /// The roles that others connect to. All others fetch their work.
    called: BTreeSet<String>,
    /// The roles that get the requests of users.
    serving: BTreeSet<String>,
    /// The pairs of roles of which the first passes those requests on in a form of CGI.
    gateways: BTreeSet<(String, String)>,
    /// The role of each command that runs in place of a request.
    pub(super) running: Vec<String>,
    pub(crate) local: Rc<RefCell<Local>>,
    pub(crate) disks: disk::Disks,
    /// The role and port to which a proxy has last passed a request on, with its path unchanged.
    pub(crate) server: Option<(String, u16)>,
    /// All pairs of roles with a step.
    pub(crate) pairs: BTreeSet<(String, String)>,
    /// Links that can't be decoded, and why.
    pub(crate) undecodable: BTreeSet<String>,
    /// The caller and callee of those that were used since the log was last cleared.
    pub(super) undecoded: BTreeSet<(String, String, decode::Undecodable)>,
    pub(crate) idle: Idle,
    pub(crate) is_learning_idle: bool,
    /// The steps since the log was last cleared, and how many came before.
    pub(crate) steps: Vec<Step>,
    cleared: usize,
    /// The writes to SQL databases since then that are habits, and so not among the steps.
    pub(super) habitual: BTreeMap<Habit, Step>,
    pub(crate) last_step_ns: u64,
    /// The keys of Redis that the open requests have set.
    pub(super) set_keys: Vec<String>,
    /// The number of requests that wait for their answer.
    pub(super) open_requests: usize,
    pub(crate) outgoing: Vec<Outgoing>,
    /// Those in the mailbox.
    pub(crate) mails: Vec<Mail>,
    pub(crate) trap: Option<Trap>,
    pub(crate) listener: Option<Listener>,
    /// Whether calls to stores and brokers are steps only while there is a trap. The listener hears them all the same.
    pub(crate) skips_stores: bool,
    pub(crate) probe: Option<Probe>,
    /// All that the first role sends to the second is held.
    pub(crate) cut: Option<(String, String)>,
    /// All that this node sends on connections that it has opened is held.
    pub(crate) isolated: Option<NodeIndex>,
    /// If it is set, so is what the second role delivers to the first, but on this connection.
    pub(crate) spared: Option<Stream>,
    pub(crate) held: VecDeque<Held>,
    /// The task that waits for what is held.
    pub(crate) waker: Option<Waker>,
    /// While it is set, the steps of workers and those with these keys wait.
    pub(crate) parking: Option<BTreeSet<String>>,
    pub(crate) parked: Vec<Stream>,
    pub(crate) recorder: super::recorder::Recorder,
}

/// The next connection that the trap holds; `None` if there is none `within` that time.
pub(crate) async fn next_held(wire: &RefCell<Wire>, within: Duration) -> Option<Held> {
    let next = std::future::poll_fn(|context| {
        let mut wire = wire.borrow_mut();
        wire.waker = Some(context.waker().clone());
        wire.held.pop_front().map_or(std::task::Poll::Pending, std::task::Poll::Ready)
    });
    sim::time::timeout(within, next).await.ok()
}

impl Wire {
    pub(crate) fn new(deployment: &Deployment) -> Self {
        let mut roles = deployment.nodes.iter().map(|node| node.role.clone());
        let outside = roles.find(|role| deployment.program(role, "outside") == Some("true"));
        Self {
            nodes: super::twins::nodes(deployment),
            outside,
            products: services::products(deployment),
            ..Self::default()
        }
    }

    pub(crate) fn role(&self, node: NodeIndex) -> &str {
        &self.nodes[node.0 as usize].role
    }

    /// Whether a user may be waiting for what `role` does.
    fn is_awaited(&self, role: &String) -> bool {
        self.called.contains(role) || self.running.contains(role)
    }

    /// Whether `role` uses others, and nobody calls it.
    pub(crate) fn is_worker(&self, role: &str) -> bool {
        let mut habits = self.idle.polls.keys().chain(self.idle.noise.keys());
        let is_connected = self.links.values().any(|link| self.role(link.caller) == role);
        !self.called.contains(role) && (is_connected || habits.any(|(from, _)| from == role))
    }

    /// The steps since the log was last cleared, and the writes among the habits.
    pub(crate) fn all_steps(&self) -> impl Iterator<Item = &Step> {
        self.steps.iter().chain(self.habitual.values())
    }

    /// Those since the log was last cleared.
    pub(crate) fn new_mails(&self) -> Vec<Mail> {
        let calls = self.outgoing.iter().map(|outgoing| &outgoing.call);
        calls.filter(|call| call.protocol == Protocol::Smtp).map(|call| Mail::of(&call.text)).collect()
    }

    /// The HTTP calls since then.
    pub(crate) fn served(&self) -> Vec<Served> {
        let served = |Outgoing { name, call, answer, .. }: &Outgoing| {
            Some(Served::of(name, call.http.as_ref()?, answer.as_ref()?))
        };
        self.outgoing.iter().filter_map(served).collect()
    }

    /// Forgets the steps and calls so far, and the connections that are over.
    pub(crate) fn clear(&mut self) {
        self.cleared += std::mem::take(&mut self.steps).len();
        self.outgoing.clear();
        self.undecoded.clear();
        self.habitual.clear();
        self.recorder.begin_attempt();
        self.links.retain(|stream, _| tap::is_open(*stream));
    }

    /// Ends a watch of the idle system. Calls that still wait are polls that block.
    pub(crate) fn end_idle(&mut self) {
        self.clear();
        self.is_learning_idle = false;
        for Open { call, step, .. } in self.links.values_mut().flat_map(|link| link.open.values_mut()) {
            if call.protocol == Protocol::Redis && !self.idle.noise.contains_key(&habit(step)) {
                step.kind = Kind::Take;
                self.idle.polls.entry(habit(step)).or_insert_with(|| (step.clone(), BTreeMap::new()));
            }
        }
    }

    /// The open connections between services, each with its caller, and the name of its callee.
    pub(crate) fn connections(&self) -> Vec<(Stream, NodeIndex, String)> {
        let open = self.links.iter().filter(|(stream, _)| tap::is_open(**stream));
        open.map(|(stream, link)| (*stream, link.caller, link.host.clone())).collect()
    }

    /// Whether the role `from` has a transaction open.
    pub(crate) fn has_transaction(&self, from: &str) -> bool {
        let mut open = self.links.iter().filter(|(stream, _)| tap::is_open(**stream));
        open.any(|(_, link)| link.in_transaction && self.role(link.caller) == from)
    }

    /// The connections on which a poll waits for the role `to`.
    pub(crate) fn waiting_polls(&self, to: &str) -> Vec<Stream> {
        let is_poll = |open: &Open| open.step.kind == Kind::Take && open.step.to == to;
        let waiting = self.links.iter().filter(|(_, link)| link.open.values().any(is_poll));
        waiting.map(|(stream, _)| *stream).collect()
    }

    /// Since when a request has waited for an answer or for the lock of SQLite. Calls before `begun` don't count.
    pub(crate) fn waits_since(&self, begun: Duration) -> Option<Duration> {
        let open =
            self.links.values().flat_map(|link| link.open.values()).filter(|open| open.logged.is_some());
        let steps =
            open.map(|open| &open.step).chain(self.disks.waiting()).filter(|step| !step.is_background);
        steps.map(|step| Duration::from_nanos(step.at_ns)).filter(|since| *since >= begun).min()
    }

    pub(crate) fn hear(&mut self, written: Written<'_>) -> Passage {
        let Some(mut link) = self.links.remove(&written.stream) else {
            let Some((link, is_used_up)) = self.new_link(&written) else { return Passage::Pass };
            self.links.insert(written.stream, Box::new(link));
            return if is_used_up { Passage::Pass } else { self.hear(written) };
        };
        let messages = self.decode(&mut link, &written);
        link.in_transaction &= !written.bytes.is_empty();
        let roles = (self.role(link.caller), self.role(written.callee));
        let is_cut = written.is_callers
            && (self.isolated == Some(link.caller)
                || self.cut.as_ref().is_some_and(|(from, to)| (&**from, &**to) == roles));
        // What Redis answers has already left its queue, so only what a broker sends unasked is held.
        let is_delivery = !written.is_callers
            && link.open.is_empty()
            && self.cut.as_ref().is_some_and(|(from, to)| (&**from, &**to) == roles)
            && self.spared.is_some_and(|spared| spared != written.stream);
        let (mut passage, first) =
            (if is_cut || is_delivery { Passage::Hold } else { Passage::Pass }, self.steps.len());
        for message in messages {
            if let Message::Reply(reply) = &message {
                self.recorder.reply(written.stream, reply);
            }
            let wanted = match message {
                Message::Call(_) if is_cut => Passage::Pass,
                Message::Call(call) if self.skips(&call) => self.skip(&mut link, &call, written.callee),
                Message::Call(call) => self.call(&mut link, call, &written),
                Message::Reply(reply) => self.reply(&mut link, &reply, written.at_ns),
                Message::Event(_) | Message::Undecodable(_) => Passage::Pass,
            };
            passage = if passage == Passage::Hold || wanted == Passage::Pass { passage } else { wanted };
        }
        let is_parked = |keys: &BTreeSet<String>| {
            self.steps[first..].iter().any(|step| step.is_background || keys.contains(&step.key))
        };
        if passage == Passage::Hold {
            self.held.push_back(Held { stream: written.stream, caller: link.caller, callee: written.callee });
            self.waker.take().into_iter().for_each(Waker::wake);
        } else if passage == Passage::Pass && self.parking.as_ref().is_some_and(is_parked) {
            self.parked.push(written.stream);
            passage = Passage::Hold;
        }
        self.links.insert(written.stream, link);
        passage
    }

    /// A link for the first bytes of a connection, and whether they only introduce it; `None` if it isn't watched.
    fn new_link(&mut self, written: &Written<'_>) -> Option<(Link, bool)> {
        let link = |caller, host: &str| {
            let (open, written, answers, in_transaction, is_paired) = Default::default();
            let decoder = decoding::Reader::new(self.context.decoder());
            Link { decoder, caller, host: host.to_owned(), open, written, answers, in_transaction, is_paired }
        };
        let [caller, callee] = [written.caller, written.callee].map(|node| &self.nodes[node.0 as usize]);
        let is_outside = self.outside.as_ref() == Some(&callee.role);
        if written.caller != written.callee {
            if !self.called.contains(&callee.role) {
                self.called.insert(callee.role.clone());
            }
            let has = |name: &str| written.bytes.windows(name.len()).any(|word| word == name.as_bytes());
            if caller.is_client() && !self.serving.contains(&callee.role) && has(USER_HEADER) {
                self.serving.insert(callee.role.clone());
            } else if self.serving.contains(&caller.role) && has(USER_VARIABLE) {
                self.serving.insert(callee.role.clone());
                self.gateways.insert((caller.role.clone(), callee.role.clone()));
            }
            let is_watched =
                !caller.is_client() && !callee.is_client() && !is_outside && !written.bytes.is_empty();
            return is_watched.then(|| (link(written.caller, &callee.role), false));
        }
        let line = std::str::from_utf8(written.bytes).ok().filter(|_| is_outside)?;
        let (name, host) = line.strip_prefix(PROXY)?.trim_end().split_once(' ')?;
        let caller = (0..).zip(&self.nodes).find(|(_, node)| node.name == name)?.0;
        Some((link(NodeIndex(caller), if host == "-" { &callee.role } else { host }), true))
    }

    fn skips(&self, call: &Call) -> bool {
        self.skips_stores && self.trap.is_none() && !matches!(call.protocol, Protocol::Http | Protocol::Smtp)
    }

    fn skip(&mut self, link: &mut Link, call: &Call, callee: NodeIndex) -> Passage {
        linux::stacks::name_object(&call.object);
        if matches!(call.verb, Verb::Read | Verb::Write) && !std::mem::replace(&mut link.is_paired, true) {
            self.pairs.insert((self.role(link.caller).to_owned(), self.role(callee).to_owned()));
        }
        Passage::Pass
    }

    fn call(&mut self, link: &mut Link, call: Call, written: &Written<'_>) -> Passage {
        let passed_on = call.http.as_ref().and_then(|request| Some((request, request.header(USER_HEADER)?)));
        if let Some((request, path)) = passed_on {
            let role = self.role(written.callee).to_owned();
            self.pairs.insert((self.role(link.caller).to_owned(), role.clone()));
            self.serving.insert(role.clone());
            self.server = (crate::requests::path(request) == path).then_some((role, written.port));
            return Passage::Pass;
        }
        let mut step = Step::of(&call, self.role(link.caller), self.role(written.callee), written.at_ns);
        step.hide_ids();
        if self.outside.as_ref() == Some(&step.to) {
            let named = call.http.as_ref().and_then(|request| request.header("host"));
            step.host = Some(named.unwrap_or(&link.host).to_owned());
        }
        link.in_transaction = step.is_sql && (call.in_transaction || call.verb == Verb::Begin);
        let holding = self.links.values().filter(|other| other.in_transaction && other.caller == link.caller);
        step.holds = holding.map(|other| other.host.clone()).collect();
        if call.protocol == Protocol::Redis && call.action.contains("SET") && self.open_requests > 0 {
            self.set_keys.extend(call.text.split(' ').nth(1).map(str::to_owned));
        }
        if let Some((product, request)) = self.products.get(&step.to).zip(call.http.as_ref()) {
            step.is_about(product.access(request), &request.method);
        }
        match call.verb {
            Verb::Write if call.in_transaction => drop(link.written.insert(call.number, step.words.clone())),
            Verb::Commit if !link.written.is_empty() => {
                step.commits(std::mem::take(&mut link.written).into_values())
            }
            Verb::Begin | Verb::Rollback | Verb::Commit => {
                link.written.clear();
                self.recorder.end_transaction(written.stream);
                return Passage::Pass;
            }
            Verb::Other => return Passage::Pass,
            Verb::Write | Verb::Read => {}
        }
        if self.idle.polls.contains_key(&habit(&step)) {
            step.kind = Kind::Take;
        }
        step.is_background = step.kind == Kind::Take || !self.is_awaited(&step.from);
        step.is_unasked = step.is_background || self.open_requests == 0;
        let is_work = step.kind != Kind::Take && !self.idle.noise.contains_key(&habit(&step));
        if !is_work && step.kind == Kind::Sql && step.is_write {
            self.habitual.entry(habit(&step)).or_insert_with(|| step.clone());
        }
        let logged = is_work.then(|| self.log(&step));
        let holds = is_work && self.wants(&step, Moment::Call);
        let is_held = is_work && !holds && self.wants(&step, Moment::Answer);
        if is_work || step.kind == Kind::Take {
            self.recorder.call((&call, &step), (link.caller, written), holds || is_held);
        }
        if !call.is_one_way || is_held {
            link.open.insert(call.number, Open { call, step, logged, is_held });
        }
        match (holds, is_held) {
            (true, _) => Passage::Hold,
            (_, true) => Passage::HoldAnswer,
            _ => Passage::Pass,
        }
    }

    fn reply(&mut self, link: &mut Link, reply: &Reply, at_ns: u64) -> Passage {
        let Some(Open { call, mut step, logged, mut is_held }) = link.open.remove(&reply.call) else {
            return Passage::Pass;
        };
        if let Some(step) = logged.and_then(|place| self.steps.get_mut(place.checked_sub(self.cleared)?)) {
            // MySQL reports no rows for a commit.
            step.is_lasting &=
                reply.is_ok && !(step.kind == Kind::Sql && reply.is_empty && !step.is_commit());
            step.answer = link.answers.finish();
        }
        // The commit of an empty poll is no habit, also before the poll is known as one.
        if (step.kind == Kind::Take || self.is_learning_idle) && reply.is_empty {
            link.written.remove(&reply.call);
        }
        if self.is_learning_idle {
            self.learn(&step, link.caller, reply.is_empty && call.http.is_none(), at_ns);
        } else if step.kind == Kind::Take && !reply.is_empty {
            step.at_ns = at_ns;
            self.log(&step);
            is_held = self.wants(&step, Moment::Answer);
            if is_held {
                self.recorder.hold_reply();
            }
        }
        if reply.is_ok && logged.is_some() && matches!(step.kind, Kind::HttpWrite | Kind::Mail) {
            if step.kind == Kind::Mail && self.mails.len() < MAILS_MAX {
                self.mails.push(Mail::of(&call.text));
            }
            // Without TLS, only the request says which outside service it is for.
            let named = call.http.as_ref().and_then(|request| request.header("host"));
            let host = named.filter(|_| self.outside.as_ref() == Some(&link.host)).unwrap_or(&link.host);
            let (name, answer) = (format!("{} to {host}", step.words), reply.http.clone());
            self.outgoing.push(Outgoing { name, from: step.from, to: step.to, call, answer });
        }
        if is_held { Passage::Hold } else { Passage::Pass }
    }

    fn learn(&mut self, step: &Step, caller: NodeIndex, finds_nothing: bool, at_ns: u64) {
        if step.kind == Kind::Take || finds_nothing && !self.idle.noise.contains_key(&habit(step)) {
            let poll = || (Step { kind: Kind::Take, ..step.clone() }, BTreeMap::new());
            let (_, times) = self.idle.polls.entry(habit(step)).or_insert_with(poll);
            times.entry(caller).or_default().push(at_ns);
        } else {
            self.idle.noise.insert(habit(step), step.clone());
        }
    }

    fn wants(&mut self, step: &Step, moment: Moment) -> bool {
        self.trap.as_mut().is_some_and(|trap| trap(step, moment))
    }

    /// Returns its place among all steps of the run.
    fn log(&mut self, step: &Step) -> usize {
        self.last_step_ns = step.at_ns;
        self.pairs.extend((step.kind != Kind::Disk).then(|| (step.from.clone(), step.to.clone())));
        self.steps.push(step.clone());
        self.cleared + self.steps.len() - 1
    }
}

pub(crate) fn habit(step: &Step) -> Habit {
    (step.from.clone(), step.key.clone())
}
