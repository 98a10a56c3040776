//! Outage and recovery, as users see them. The laws, `run`, `survive` and `review` share this definition.
//!
//! A request *fails* if it is given up or wrongly refused, or has no answer within [`UNANSWERED_NS`]. An *outage* lasts from a
//! failed request to the first answer after which all requests succeed for [`CALM_NS`]. A service has *recovered* if it has answered
//! since its last fault, and no outage is open: [`Availability::recovery_ns`].

use crate::ids::IdSet;
use crate::table::Table;
use crate::tolerances::{CALM_NS, RETURN_OUTAGE_NS, UNANSWERED_NS};
use serde::{Deserialize, Serialize};
use sim::description::{Basis, Replicas, System, Work};
use sim::duration_text::readable;
use sim::history::{Event, Fact, FailureKind, Id, NodeIndex, Then};
use sim::plan::Plan;
use sim::stack::PROGRAMS;
use std::collections::BTreeMap;
use std::fmt;

/// Below this share of failed requests, other replicas serve the rest.
pub const SHARE_OF_REPLICA: f64 = 0.75;

/// Whether `fact` tells a client that its write, message, transaction or lock has taken effect.
pub fn confirms_write(fact: &Fact) -> bool {
    matches!(fact, Fact::Written { .. } | Fact::Confirm { .. } | Fact::Commit { .. } | Fact::Acquire { .. })
}

/// Whether it is a guess how many of the replicas `set` may fail. A majority follows only from the row of a product that needs
/// one, or from the copies that the clients of a broker ask for.
pub fn is_may_fail_guessed(system: &System, set: &Replicas) -> bool {
    let product = system.role(&set.roles[0]).and_then(|role| role.product);
    let is_known =
        product.is_some_and(|it| it.value.needs_majority) || system.workload.work == Work::Messages;
    let is_of_majority =
        set.may_fail.basis == Basis::Known && set.basis == Basis::Declared && set.is_needed();
    set.may_fail.is_guessed() || is_of_majority && !is_known
}

/// The node that the client of request `id` stays with during faults. Such a client is no user, so its failures are no outage.
pub fn stays_with(id: Id) -> Option<NodeIndex> {
    id.client().checked_sub(1_000_000).filter(|node| *node < 10_000).map(NodeIndex)
}

/// Whether request `id` is a user's. Built-in clients make further operations under a number of their own, without retries.
pub(crate) fn is_of_user(id: Id) -> bool {
    stays_with(id).is_none() && id.client() != 2_000_000
}

/// A part of a run. A request belongs to it if it was first sent in it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Window {
    /// Its start.
    pub from_ns: u64,
    /// When its last fault ends.
    pub healed_ns: u64,
    /// Its end, which isn't part of it.
    pub to_ns: u64,
}

/// A time in which requests failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct Outage {
    /// When the first failed request was sent.
    pub from_ns: u64,
    /// When users were served again, or else the last time at which a request was known to fail.
    pub to_ns: u64,
    /// Number of requests from the first failed one to the last.
    pub sent: u64,
    /// Number of those that failed.
    pub failed: u64,
    /// Whether users were served again.
    pub is_over: bool,
}

impl Outage {
    /// Its length.
    pub fn length_ns(&self) -> u64 {
        self.to_ns.saturating_sub(self.from_ns)
    }

    /// The share of its requests that failed.
    #[expect(clippy::cast_precision_loss, reason = "a share")]
    pub fn failed_share(&self) -> f64 {
        self.failed as f64 / self.sent.max(1) as f64
    }
}

impl fmt::Display for Outage {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (length, from) = (readable(self.length_ns()), readable(self.from_ns));
        let (more, percent) =
            (if self.is_over { "" } else { " or more" }, 100 * self.failed / self.sent.max(1));
        write!(
            formatter,
            "{length}{more} from {from}: {} of {} requests failed ({percent} %)",
            self.failed, self.sent
        )
    }
}

/// A failed request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Failed {
    /// The request.
    pub id: Id,
    /// The node that sent it.
    pub node: NodeIndex,
    /// When it was first sent.
    pub sent_ns: u64,
    /// How it failed.
    pub kind: FailureKind,
    /// The error, for people.
    pub detail: String,
}

/// What users saw in a [`Window`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Availability {
    /// Number of requests.
    pub sent: u64,
    /// Number of those that failed.
    pub failed: u64,
    /// The same by kind.
    pub reasons: BTreeMap<FailureKind, u64>,
    /// The failed request that was sent last.
    pub last_failure: Option<Failed>,
    /// The outages in order.
    pub outages: Vec<Outage>,
    /// The time from which all requests succeed; `None` if the last ones fail, or none is served after the faults.
    pub served_from_ns: Option<u64>,
    /// From the end of the faults until then; 0 without failures.
    pub recovery_ns: Option<u64>,
}

impl Availability {
    /// The longest outage.
    pub fn longest(&self) -> Option<Outage> {
        self.outages.iter().copied().max_by_key(Outage::length_ns)
    }
}

/// What became of a request, however long it took.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum State {
    Open,
    Served,
    Failed,
    /// An ordinary refusal, which shows neither an outage nor its end.
    Neutral,
}

#[derive(Clone, Copy)]
pub(crate) struct Request {
    pub(crate) id: Id,
    /// Whether a fact says that it changes data, and the service took it for valid.
    pub(crate) is_write: bool,
    pub(crate) node: NodeIndex,
    pub(crate) state: State,
    pub(crate) sent_ns: u64,
    pub(crate) ended_ns: u64,
}

/// The requests of a run. It reads events in order, and can be asked at any time.
pub struct Requests {
    /// Whether all servers are unmodified programs.
    programs: bool,
    /// Whether the client that writes after the faults counts, though it is no user.
    counts_last_client: bool,
    /// In the order in which they were first sent.
    all: Vec<Request>,
    /// Index of each open request.
    open: Table<Id, usize>,
    /// Requests that are invalid on purpose.
    invalid: IdSet,
    /// The last error of open and failed requests, by index, and whether the client called it final.
    errors: BTreeMap<usize, (FailureKind, String, bool)>,
    /// Statuses of refusals that a program's own client got before the first fault.
    ordinary: Vec<u32>,
    /// Refusals with other statuses since the last answer, by index. They are failures unless an answer or the first fault follows.
    doubtful: Vec<(usize, u32)>,
    /// The slowest answer before the first fault.
    slowest_ns: u64,
    has_fault: bool,
    healed_ns: u64,
    now_ns: u64,
}

impl Requests {
    /// Starts with a run of `plan`.
    pub fn new(plan: &Plan) -> Self {
        Self {
            programs: plan.stack == PROGRAMS,
            counts_last_client: false,
            all: Vec::new(),
            open: Table::default(),
            invalid: IdSet::default(),
            errors: BTreeMap::new(),
            ordinary: Vec::new(),
            doubtful: Vec::new(),
            slowest_ns: 0,
            has_fault: false,
            healed_ns: 0,
            now_ns: 0,
        }
    }

    /// Like [`new`](Self::new), with the client that writes after the faults. Its requests are the only ones after a fault that
    /// lasts as long as the load.
    pub(crate) fn with_last_client(plan: &Plan) -> Self {
        Self { counts_last_client: true, ..Self::new(plan) }
    }

    /// All requests, in the order in which they were first sent.
    pub(crate) fn all(&self) -> &[Request] {
        &self.all
    }

    pub(crate) fn is_open(&self, id: Id) -> bool {
        self.open.contains_key(&id)
    }

    /// Reads the next event.
    pub fn observe(&mut self, event: &Event) {
        self.now_ns = event.at_ns;
        match &event.fact {
            Fact::Submit { id, attempt: 1 } | Fact::Read { id, .. } => self.send(event, *id, false),
            Fact::Write { id, .. }
            | Fact::Delete { id, .. }
            | Fact::Add { id, .. }
            | Fact::Publish { id, .. }
            | Fact::Transact { id, .. }
            | Fact::CompareAndSet { id, .. } => self.send(event, *id, true),
            Fact::Expect { id, output: None } => drop(self.invalid.insert(*id)),
            Fact::Acknowledge { id }
            | Fact::Receive { id, .. }
            | Fact::Written { id }
            | Fact::Confirm { id }
            | Fact::Commit { id, .. }
            | Fact::Abort { id, failed: false }
            | Fact::Found { id, .. }
            | Fact::Sum { id, .. } => self.end(*id, State::Served),
            Fact::Failure { id, kind, then, detail } => {
                if let Some(index) = self.open.get(id) {
                    self.errors.insert(*index, (*kind, detail.trim().to_owned(), *then != Then::Retry));
                }
            }
            Fact::Refuse { id, status } => self.refuse(*id, *status),
            Fact::GiveUp { id } => self.end(*id, State::Failed),
            // Without an error, it is the right answer, as to a compare-and-set that came too late.
            Fact::NotWritten { id } => {
                self.end(*id, if self.has_final_error(*id) { State::Failed } else { State::Served });
            }
            Fact::FaultStart { .. } => {
                self.accept_refusals();
                self.has_fault = true;
            }
            Fact::FaultEnd { .. } => self.healed_ns = event.at_ns,
            // A client that has ended gave its requests up at a time that nobody knows.
            Fact::Complete {} => {
                let own =
                    self.open.sorted().into_iter().filter(|(_, index)| self.all[**index].node == event.node);
                for (id, index) in own.map(|(id, index)| (*id, *index)).collect::<Vec<_>>() {
                    self.end(id, State::Failed);
                    self.all[index].ended_ns = self.all[index].sent_ns;
                }
            }
            _ => {}
        }
    }

    fn send(&mut self, event: &Event, id: Id, is_write: bool) {
        if let Some(index) = self.open.get(&id) {
            self.all[*index].is_write |= is_write;
        } else if (self.counts_last_client || id.client() != u32::MAX) && is_of_user(id) {
            self.open.insert(id, self.all.len());
            let (node, sent_ns) = (event.node, event.at_ns);
            self.all.push(Request { id, is_write, node, state: State::Open, sent_ns, ended_ns: sent_ns });
        }
    }

    fn has_final_error(&self, id: Id) -> bool {
        self.open.get(&id).and_then(|index| self.errors.get(index)).is_some_and(|(.., is_final)| *is_final)
    }

    fn refuse(&mut self, id: Id, status: u32) {
        let Some(index) = self.open.get(&id).copied() else { return };
        let state = if matches!(status, 408 | 429 | 500..) {
            State::Failed
        } else if !self.programs || self.invalid.contains(id) {
            State::Served
        } else if self.has_final_error(id) {
            State::Failed
        } else if self.ordinary.contains(&status) {
            State::Neutral
        } else if self.has_fault {
            // A service that has lost its sessions or its tables refuses all requests.
            State::Failed
        } else {
            self.doubtful.push((index, status));
            State::Failed
        };
        // Its stock or quota may be used up, which says nothing about the store.
        self.all[index].is_write &= matches!(status, 408 | 429 | 500..);
        if !self.has_final_error(id) {
            self.errors.insert(index, (FailureKind::Status(status), status.to_string(), true));
        }
        self.end(id, state);
    }

    /// Takes the doubtful refusals for ordinary ones.
    fn accept_refusals(&mut self) {
        for (index, status) in self.doubtful.drain(..) {
            self.all[index].state = State::Neutral;
            if !self.ordinary.contains(&status) {
                self.ordinary.push(status);
            }
        }
    }

    fn end(&mut self, id: Id, state: State) {
        let Some(index) = self.open.remove(&id) else { return };
        let request = &mut self.all[index];
        (request.state, request.ended_ns) = (state, self.now_ns);
        let took_ns = self.now_ns - request.sent_ns;
        if state == State::Served && !self.has_fault {
            self.slowest_ns = self.slowest_ns.max(took_ns);
            self.accept_refusals();
        }
        if state != State::Failed && took_ns <= UNANSWERED_NS {
            self.errors.remove(&index);
        }
    }

    /// The run so far.
    pub fn whole(&self) -> Window {
        Window { from_ns: 0, healed_ns: self.healed_ns, to_ns: self.now_ns.saturating_add(1) }
    }

    /// The run from the first request that was served; `None` if none was.
    pub fn in_service(&self) -> Option<Window> {
        let served =
            self.all.iter().find(|request| request.state == State::Served).map(|request| request.sent_ns);
        Some(Window { from_ns: served?, ..self.whole() })
    }

    /// The longest outage since the service began to work.
    pub fn longest_outage(&self) -> Option<Outage> {
        self.availability(self.in_service()?, |_| true).longest()
    }

    /// The outage that begins when the fault of `window` ends, as when a node comes back and deposes the leader: most requests
    /// were served just before, and then nearly all fail for longer than [`RETURN_OUTAGE_NS`].
    pub fn relapse(&self, window: Window, counts: impl Fn(Id) -> bool) -> Option<Outage> {
        // Later requests may still wait when the fault ends.
        let to_ns = window.healed_ns.saturating_sub(UNANSWERED_NS);
        let from_ns = to_ns.checked_sub(CALM_NS).filter(|from_ns| *from_ns >= window.from_ns)?;
        let before = self.availability(Window { from_ns, to_ns, ..window }, &counts);
        let after = self.availability(Window { from_ns: window.healed_ns, ..window }, &counts);
        let is_relapse = |outage: &Outage| {
            outage.from_ns <= window.healed_ns + RETURN_OUTAGE_NS
                && outage.length_ns() > RETURN_OUTAGE_NS
                && outage.failed_share() >= SHARE_OF_REPLICA
                && outage.failed > 2
        };
        after.outages.into_iter().find(is_relapse).filter(|_| 2 * before.failed < before.sent)
    }

    /// A request's state for its user, who doesn't wait for ever, and when it had that state.
    fn outcome(&self, request: &Request) -> (State, u64) {
        // Some services take long by design.
        let patience_ns = UNANSWERED_NS.max(2 * self.slowest_ns);
        let ended_ns = if request.state == State::Open { self.now_ns } else { request.ended_ns };
        let is_late = request.state != State::Neutral && ended_ns - request.sent_ns > patience_ns;
        (if is_late { State::Failed } else { request.state }, ended_ns)
    }

    fn within(&self, from_ns: u64, to_ns: u64) -> impl Iterator<Item = (usize, &Request)> {
        let first = self.all.partition_point(|request| request.sent_ns < from_ns);
        (first..).zip(&self.all[first..]).take_while(move |(_, request)| request.sent_ns < to_ns)
    }

    fn failed(&self, index: usize) -> Failed {
        let Request { id, node, sent_ns, .. } = self.all[index];
        let (kind, detail) = self.error(index);
        Failed { id, node, sent_ns, kind, detail: detail.to_owned() }
    }

    fn error(&self, index: usize) -> (FailureKind, &str) {
        let error = self.errors.get(&index);
        error.map_or((FailureKind::Timeout, "no answer"), |(kind, detail, _)| (*kind, detail))
    }

    /// The failed requests that were sent from `from_ns` until before `to_ns`, in order.
    pub fn failures(&self, from_ns: u64, to_ns: u64) -> impl Iterator<Item = Failed> {
        let has_failed = |(_, request): &(usize, &Request)| self.outcome(request).0 == State::Failed;
        self.within(from_ns, to_ns).filter(has_failed).map(|(index, _)| self.failed(index))
    }

    /// What became of the requests in `window` that `counts` picks.
    pub fn availability(&self, window: Window, counts: impl Fn(Id) -> bool) -> Availability {
        let mut seen = Availability::default();
        let mut last = None;
        // Since the last failure: the number of requests, and the first and the last answer.
        let (mut since, mut answers) = (0, None::<(u64, u64)>);
        for (index, request) in self.within(window.from_ns, window.to_ns).filter(|(_, one)| counts(one.id)) {
            let (state, ended_ns) = self.outcome(request);
            (seen.sent, since) = (seen.sent + 1, since + 1);
            if state == State::Served {
                let (first_ns, last_ns) = answers.unwrap_or((ended_ns, ended_ns));
                answers = Some((first_ns.min(ended_ns), last_ns.max(ended_ns)));
            } else if state == State::Failed {
                seen.failed += 1;
                *seen.reasons.entry(self.error(index).0).or_default() += 1;
                let is_new =
                    seen.end_outage(answers).is_some_and(|back_ns| back_ns + CALM_NS <= request.sent_ns);
                seen.fail(is_new, since, request.sent_ns, ended_ns.min(window.to_ns));
                (last, since, answers) = (Some(index), 0, None);
            }
        }
        seen.end_outage(answers);
        seen.last_failure = last.map(|index| self.failed(index));
        let end_ns = window.to_ns.min(self.now_ns);
        let is_calm = seen.last_failure.as_ref().is_none_or(|last| last.sent_ns + CALM_NS <= end_ns);
        let served = answers.filter(|(_, last_ns)| is_calm && *last_ns >= window.healed_ns);
        seen.served_from_ns = served.map(|(first_ns, _)| first_ns);
        let recovery =
            |from_ns: u64| if last.is_some() { from_ns.saturating_sub(window.healed_ns) } else { 0 };
        seen.recovery_ns = seen.served_from_ns.map(recovery);
        seen
    }
}

impl Availability {
    /// Ends the last outage with the first of `answers`, and returns that time.
    fn end_outage(&mut self, answers: Option<(u64, u64)>) -> Option<u64> {
        let (outage, (first_ns, _)) = self.outages.last_mut().zip(answers)?;
        (outage.to_ns, outage.is_over) = (first_ns, true);
        Some(first_ns)
    }

    /// Adds a failed request, which is the last of `sent` since the previous failure.
    fn fail(&mut self, is_new: bool, sent: u64, from_ns: u64, to_ns: u64) {
        match self.outages.last_mut().filter(|_| !is_new) {
            Some(outage) => {
                (outage.sent, outage.failed) = (outage.sent + sent, outage.failed + 1);
                (outage.to_ns, outage.is_over) = (outage.to_ns.max(to_ns), false);
            }
            None => self.outages.push(Outage { from_ns, to_ns, sent: 1, failed: 1, is_over: false }),
        }
    }
}
