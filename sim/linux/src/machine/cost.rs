//! Charges a node's programs for computing, and records what it really takes.
//!
//! A thread computes before it sends a message, for as long as the node's costs say. So work that a program skips costs nothing, such
//! as a query after a cache hit, or a request that it sheds.

mod kinds;
mod log;
mod talk;

pub(crate) use talk::Talk;

use super::errno::{Answer, Errno};
use super::page::{call, notice};
use super::process::Process;
use super::process::thread::{Call, Reply, Thread};
use crate::cost::{CLOCK_LOOP, Computing, Message, Recording, Then};
use log::Log;
use sim::rng::Stream;
use sim::time::Instant;
use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;
use tokio::sync::Mutex;

/// Threads that compute take turns after this time, as under Linux's scheduler.
const SLICE_NS: u64 = 3_000_000;
/// The period of a CPU limit, as in Docker and Kubernetes.
const PERIOD_NS: u64 = 100_000_000;
/// If no message costs more, each is charged after it was sent. That saves a hand-over, which takes a tenth of this.
const LIGHT_NS: u64 = 250_000;
/// While a start is measured, a thread waits this long for those that it has woken.
const WOKEN: Duration = Duration::from_micros(200);
/// The longest time between two reads of the clock in a loop.
const LAP_NS_MAX: u64 = 1_000_000_000;
/// Interpreters whose threads share one lock, and so one core.
const LOCKED: [&str; 3] = ["python", "pypy", "ruby"];

/// The CPU time of a node's programs.
pub(crate) struct Account {
    computing: Option<(Computing, RefCell<Stream>)>,
    /// When computing is no longer free.
    from: Instant,
    is_light: bool,
    log: Option<Log>,
    has_listened: Cell<bool>,
    has_accepted: Cell<bool>,
    has_answered: Cell<bool>,
    /// Whether something has arrived since the last turn ended.
    has_received: Cell<bool>,
    /// The cost of requests that were closed without an answer, which the next thread pays.
    owed_ns: Cell<u64>,
    /// The time of a loop's lap, until the shared page has it.
    lap_ns: Cell<Option<u64>>,
    /// Number of threads that compute.
    jobs: Cell<u32>,
    /// The number of the CPU limit's period, and the time used in it.
    period: Cell<(u64, u64)>,
    /// By process: the lock of its interpreter, if it has one.
    locks: RefCell<BTreeMap<i32, Option<Rc<Mutex<()>>>>>,
}

impl Account {
    pub(crate) fn new(computing: Option<Computing>, node: &str) -> Rc<Self> {
        let is_light = |computing: &Computing| {
            let mut times = computing.costs.kinds.values().flatten();
            computing.limit.is_none()
                && times.all(|time_ns| time_ns.saturating_mul(computing.factor) <= LIGHT_NS)
        };
        let lap_ns = |computing: &Computing| computing.costs.kinds.get(CLOCK_LOOP)?.first().copied();
        Rc::new(Self {
            lap_ns: Cell::new(computing.as_ref().and_then(lap_ns)),
            from: Instant::now() + computing.as_ref().map_or(Duration::ZERO, |computing| computing.free_for),
            is_light: computing.as_ref().is_none_or(is_light),
            computing: computing.map(|computing| (computing, sim::node::stream("costs").into())),
            log: Recording::current().map(|recording| Log::new(recording, node)),
            has_listened: Cell::new(false),
            has_accepted: Cell::new(false),
            has_answered: Cell::new(false),
            has_received: Cell::new(false),
            owed_ns: Cell::new(0),
            jobs: Cell::new(0),
            period: Cell::new((0, 0)),
            locks: RefCell::default(),
        })
    }

    fn is_measured(&self) -> bool {
        self.log.as_ref().is_some_and(Log::is_detailed)
    }

    /// Whether a thread lets those go first that it wakes, while the time until the first answer is measured.
    /// On Linux, a JIT compiler interrupts the loop that has asked for it. Here, that loop would be interpreted to its end.
    pub(crate) fn prefers_woken(&self) -> bool {
        self.is_measured() && self.has_accepted.get() && !self.has_answered.get()
    }

    fn follows_messages(&self) -> bool {
        self.computing.is_some() || self.is_measured()
    }

    fn charging(&self) -> Option<&(Computing, RefCell<Stream>)> {
        self.computing.as_ref().filter(|_| Instant::now() >= self.from)
    }

    /// Whether the world must see a message before it is sent.
    fn holds_messages(&self) -> bool {
        self.is_measured() || !self.is_light && self.charging().is_some()
    }

    /// Whether a thread computes.
    pub(crate) fn is_at_work(&self) -> bool {
        self.jobs.get() > 0
    }

    /// Draws the cost of `message`.
    fn cost_ns(&self, message: &Message) -> u64 {
        let Some((computing, rng)) = self.charging() else { return 0 };
        let draw = |times: &[u64]| times[rng.borrow_mut().below(0..times.len() as u64) as usize];
        computing.costs.of(message, draw).saturating_mul(computing.factor)
    }

    /// Takes the time that the first process needs until it listens.
    pub(crate) async fn start(&self) {
        let mut left_ns = self.charging().map_or(0, |(computing, _)| computing.costs.start_ns);
        while left_ns > 0 {
            left_ns -= self.slice(left_ns).await;
        }
    }

    /// The process has ended, or runs another program.
    pub(crate) fn forget_program(&self, process: i32) {
        self.locks.borrow_mut().remove(&process);
    }

    /// Computes for a part of `left_ns`, and returns that.
    async fn slice(&self, left_ns: u64) -> u64 {
        let mut slice_ns = left_ns.min(SLICE_NS);
        if let Some(limit) = self.computing.as_ref().and_then(|(computing, _)| computing.limit) {
            let quota_ns = limit.max(1) * (PERIOD_NS / 1000);
            let (number, used_ns) = loop {
                let now_ns = Instant::now().as_nanos();
                match self.period.get() {
                    (number, _) if number != now_ns / PERIOD_NS => break (now_ns / PERIOD_NS, 0),
                    (number, used_ns) if used_ns < quota_ns => break (number, used_ns),
                    _ => sim::time::sleep(Duration::from_nanos(PERIOD_NS - now_ns % PERIOD_NS)).await,
                }
            };
            slice_ns = slice_ns.min(quota_ns - used_ns);
            self.period.set((number, used_ns + slice_ns));
        }
        sim::cpu::run(Duration::from_nanos(slice_ns), || ()).await;
        slice_ns
    }
}

impl Thread {
    /// Records the turn that has ended with `call`, and computes if that sends a message.
    pub(crate) async fn compute_before(&self, call: Call) {
        let account = &self.process.host.costs;
        let message = if account.follows_messages() { self.message(call) } else { None };
        let cost_ns = message.as_ref().map_or(0, |message| account.cost_ns(message));
        if let Some(lap_ns) = account.lap_ns.get().filter(|_| account.charging().is_some()) {
            account.lap_ns.set(None);
            self.process.host.shared.with(|page| page.lap_ns = lap_ns.min(LAP_NS_MAX));
        }
        if message.as_ref().is_some_and(|message| message.is_answer) {
            account.has_answered.set(true);
        }
        if let Some(log) = &account.log {
            let has_received = account.has_received.take();
            let then = match message {
                Some(message) => Then::Sends(message),
                None if self.listens_first(call) => Then::Listens,
                None if has_received => Then::Receives,
                None => log.new_laps(self).map_or(Then::Nothing, Then::Loops),
            };
            // Finding a loop without calls takes time that the program doesn't need.
            log.note(&self.process, then, call.number != notice::SPINS);
        }
        if account.is_light {
            self.works(cost_ns);
        } else {
            self.compute(cost_ns).await;
        }
    }

    /// Computes what follows from `call`: the rest of a start, or requests whose connections it has closed.
    pub(crate) async fn compute_after(&self, call: Call, answer: &Answer<Reply>) {
        let account = &self.process.host.costs;
        let mut cost_ns = account.owed_ns.take();
        if answer.is_ok() && self.listens_first(call) {
            account.has_listened.set(true);
            cost_ns += account.charging().map_or(0, |(computing, _)| computing.costs.warm_up_ns);
        }
        if account.prefers_woken() && call.number == call::futex && matches!(answer, Ok(Reply::Answer(1..))) {
            sim::time::sleep(WOKEN).await;
        }
        self.compute(cost_ns).await;
    }

    fn listens_first(&self, call: Call) -> bool {
        call.number == call::listen
            && !self.process.host.costs.has_listened.get()
            && self.with_tcp(call.args[0], |_| ()).is_some()
    }

    /// The message that `call` begins to send, if it does.
    fn message(&self, Call { number, args }: Call) -> Option<Message> {
        if !matches!(number, call::write | call::sendto | call::writev | call::sendmsg | call::sendfile) {
            return None;
        }
        let head = || {
            let pieces = match number {
                call::sendfile => Vec::new(),
                call::writev => self.pieces(args[1], args[2])?,
                call::sendmsg => {
                    let [at, count] = self.pair(args[1].wrapping_add(16))?;
                    self.pieces(at, count)?
                }
                _ => vec![(args[1], args[2] as usize)],
            };
            let first = pieces.into_iter().find(|(_, length)| *length > 0);
            first.map_or(Ok::<_, Errno>(Vec::new()), |(at, length)| {
                self.peek(at, length.min(kinds::HEAD_BYTES))
            })
        };
        let of_talk = |talk: &mut Talk| talk.is_due().then(head)?.ok().and_then(|head| talk.message(&head));
        self.with_tcp(args[0], |socket| {
            socket.with_connection(|connection| of_talk(connection.talk.as_mut()?))
        })??
    }

    /// Uses a core for `cost_ns`.
    async fn compute(&self, mut cost_ns: u64) {
        if cost_ns == 0 {
            return;
        }
        let (host, lock) = (&self.process.host, self.interpreter_lock());
        let account = &host.costs;
        self.rests();
        account.jobs.update(|jobs| jobs + 1);
        host.computing.update(|threads| threads + 1);
        while cost_ns > 0 && !self.is_over() {
            let _held = match &lock {
                Some(lock) => Some(lock.lock().await),
                None => None,
            };
            let slice_ns = account.slice(cost_ns).await;
            cost_ns -= slice_ns;
            self.used_ns.update(|used_ns| used_ns + slice_ns);
            host.use_cpu(self.process.number, slice_ns);
        }
        host.computing.update(|threads| threads - 1);
        account.jobs.update(|jobs| jobs - 1);
    }

    /// A thread that sends has released its interpreter's lock, which it would hold while it computes.
    fn interpreter_lock(&self) -> Option<Rc<Mutex<()>>> {
        let find = || runs(&self.process, &LOCKED).then(Rc::default);
        self.process.host.costs.locks.borrow_mut().entry(self.process.number).or_insert_with(find).clone()
    }
}

/// Whether `process` runs one of these programs.
fn runs(process: &Process, names: &[&str]) -> bool {
    let program = std::fs::read_link(format!("/proc/{}/exe", process.pid.get())).unwrap_or_default();
    let name = program.file_name().unwrap_or_default().to_string_lossy();
    names.contains(&without_version(&name))
}

/// Linux adds " (deleted)" to the name of a file that was replaced.
fn without_version(name: &str) -> &str {
    let end = name.find(|letter: char| letter.is_ascii_digit() || letter == ' ').unwrap_or(name.len());
    name[..end].trim_end_matches('-')
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_runtime_is_known_in_each_version_and_not_by_the_start_of_another_name() {
        let names = ["python3.11", "pypy3-c", "node-20", "ruby (deleted)", "node_exporter", "node-agent"];
        let known = ["python", "pypy", "node", "ruby", "node_exporter", "node-agent"];
        assert_eq!(names.map(super::without_version), known);
    }
}
