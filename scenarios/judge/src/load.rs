//! A steady load of the recording's requests, for faults that come by the clock. A round ends in a pause of the load, or with it.

mod old_data;
mod poison;
mod round;
mod start_over;
mod values;

use crate::clock::now;
use crate::lesson::{Lesson, Steady, Write};
use crate::observe::brisk::successes;
use crate::observe::exchange::Exchange;
use crate::observe::{Application, Failure, Shell};
use crate::requests::{self, Trace, vary};
use clients::restraint::{Restraint, SHED};
use decode::{HttpRequest, HttpResponse};
use invariants::effects::Judge;
use invariants::outcomes::accepting;
use round::Round;
use sim::history::{Digest, Fact, FailureKind, Id, Then};
use sim::rng::Stream;
use sim::stack::{Deployment, Operation, Task};
use sim::time::sleep;
use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::io;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

/// A pause of the load from this length on is used to judge.
pub const PAUSE: Duration = Duration::from_secs(8);
/// One of this many requests writes.
const WRITES_ONE_IN: u32 = 3;
/// The variant of its texts that the first write has. Earlier requests of the recording may have the nearest ones.
const TURN_MIN: u32 = 20;

thread_local! {
    /// The times of all clients' requests. Each world has its own thread.
    static OPERATIONS: RefCell<Vec<Operation>> = const { RefCell::new(Vec::new()) };
}

/// What has come of one request, in a run that is [compared](crate::COMPARED).
#[derive(Clone, Debug, serde::Serialize, serde::Deserialize)]
pub struct Served {
    /// Whether it has succeeded. It comes first, since a reply is known by its first field.
    pub is_served: bool,
    /// Its operation.
    pub operation: String,
    /// When it was sent.
    pub sent_ns: u64,
}

/// A write of a round.
#[derive(Clone)]
struct Sent {
    id: Id,
    /// Its index among the writes of the load.
    position: usize,
    mark: Option<String>,
    /// Set if it was acknowledged.
    response: Option<HttpResponse>,
    /// The things that users had then.
    things: Rc<Trace>,
}

struct Load {
    application: Application,
    steady: Steady,
    /// The requests that have come before it.
    exchanges: Vec<Exchange>,
    /// Each with the index of its exchange.
    writes: Vec<(usize, Write)>,
    reads: Vec<HttpRequest>,
    restraint: Restraint,
    timeout: Duration,
    jitter: RefCell<Stream>,
    /// The law's judge, which has heard what the history has. It says whether to wait longer.
    judge: RefCell<Judge>,
    round: RefCell<Round>,
    restarts: RefCell<start_over::Restarts>,
    /// The values that users have got since they last started over.
    trace: RefCell<Rc<Trace>>,
    turns: Cell<u32>,
    under_way: Cell<usize>,
    /// The lines that accept differences.
    accepted: BTreeSet<String>,
    /// Whether any round has had requests without rules, which may have changed IDs and amounts.
    has_others: Cell<bool>,
}

/// Takes note of the times at which a client would send requests.
pub(crate) fn schedule(operations: Vec<Operation>) {
    OPERATIONS.with_borrow_mut(|all| all.extend(operations));
}

/// Sends a request at each of these times, from when the system serves.
pub(crate) async fn run(
    deployment: Arc<Deployment>,
    lesson: Lesson,
    ready: Task,
    shell: &Shell,
) -> Result<(), Failure> {
    let mut accepted = crate::settings::accepted(&deployment).map_err(Failure::Unusable)?;
    for (name, open) in &lesson.unpromised {
        accepted.extend(open.iter().map(|(damage, place)| accepting(damage, place, name)));
    }
    requests::DATA_FLAGS.set(lesson.steady.data_flags.clone());
    let application = Application::new(deployment);
    ready.await;
    let exchanges = match application.record_briskly(shell, &lesson).await {
        Err(Failure::Down(obstacle) | Failure::Refused(obstacle)) => {
            sim::node::record(Fact::Quiet { obstacle });
            return Ok(());
        }
        exchanges => exchanges?,
    };
    let load = Rc::new(Load::new(application, lesson.steady, exchanges, accepted).await);
    let (node, mut operations) = (sim::control::current().expect("clients run on a node"), OPERATIONS.take());
    operations.sort_by_key(|operation| operation.at_ns);
    // The later the first look, the less of the system's own start falls into the first round.
    let first = Duration::from_nanos(operations.first().map_or(0, |operation| operation.at_ns));
    sleep(first.saturating_sub(now() + PAUSE / 4)).await;
    if let Err(obstacle) = load.begin().await {
        load.tell(Fact::Quiet { obstacle });
        return Ok(());
    }
    drop(sim::control::spawn(node, crate::poison::send(load.application.deployment.clone(), load.clone())));
    let begun = now();
    for (at, id) in operations
        .into_iter()
        .map(|one| (Duration::from_nanos(one.at_ns), one.id))
        .filter(|(at, _)| *at >= begun)
    {
        if at > now() + PAUSE - PAUSE / 4 {
            load.end_round(Some(at)).await;
        }
        sleep(at.saturating_sub(now())).await;
        load.under_way.set(load.under_way.get() + 1);
        let load = load.clone();
        sim::control::spawn(node, async move {
            load.request(id).await;
            load.under_way.set(load.under_way.get() - 1);
        });
    }
    while !sim::fault::are_over() {
        sleep(PAUSE / 8).await;
    }
    load.end_round(None).await;
    Ok(())
}

impl Load {
    async fn new(
        application: Application,
        steady: Steady,
        exchanges: Vec<Exchange>,
        accepted: BTreeSet<String>,
    ) -> Self {
        let found = |write: &Write| Some((write.spot.find(&exchanges)?, write.clone()));
        let (writes, mut reads) = (Vec::from_iter(steady.writes.iter().filter_map(found)), Vec::new());
        let latest = steady.reads.iter().filter_map(|kind| successes(&exchanges, kind).next_back());
        for request in latest.map(|index| &exchanges[index].request) {
            // What it has read may be gone by now.
            reads.extend(
                application.send(request).await.is_ok_and(|one| one.status < 300).then(|| request.clone()),
            );
        }
        if reads.is_empty() && writes.is_empty() {
            reads.push(HttpRequest {
                method: "GET".to_owned(),
                target: "/".to_owned(),
                ..HttpRequest::default()
            });
        }
        let (restraint, timeout) =
            (Restraint::of(&application.deployment), application.deployment.duration("workload.timeout"));
        let (jitter, (judge, round, restarts, trace, turns, under_way)) =
            (sim::node::stream("retries").into(), Default::default());
        Self {
            application,
            steady,
            exchanges,
            writes,
            reads,
            restraint,
            timeout,
            jitter,
            judge,
            round,
            restarts,
            trace,
            turns,
            under_way,
            accepted,
            has_others: Cell::new(false),
        }
    }

    fn tell(&self, fact: Fact) {
        self.judge.borrow_mut().hear(&fact);
        match fact {
            Fact::Compare { .. } => crate::secrets::record_as::<invariants::outcomes::Comparison>(fact),
            other => sim::node::record(other),
        }
    }

    async fn request(&self, id: Id) {
        let turn = self.turns.replace(self.turns.get() + 1);
        let nth = |length: usize, turn: u32| turn as usize % length;
        self.restraint.earn();
        self.tell(Fact::Submit { id, attempt: 1 });
        if self.writes.is_empty() || !self.reads.is_empty() && !turn.is_multiple_of(WRITES_ONE_IN) {
            self.send(id, &self.reads[nth(self.reads.len(), turn - turn / WRITES_ONE_IN)], None).await;
        } else {
            let share = if self.reads.is_empty() { 1 } else { WRITES_ONE_IN };
            self.write(id, nth(self.writes.len(), turn / share), turn).await;
        }
    }

    /// Sends the write at `position`, with the texts of `turn`.
    async fn write(&self, id: Id, position: usize, turn: u32) {
        let (index, write) = &self.writes[position];
        let request = vary::varied(&self.exchanges[*index].request, &write.places, turn + TURN_MIN);
        self.tell(Fact::Perform { id, operation: write.name.clone() });
        let response = self.send(id, &request, Some(write)).await;
        let mark =
            self.application.mark(&self.exchanges[*index], (&request, &write.places), response.as_ref());
        self.round.borrow_mut().sent.push(Sent {
            id,
            position,
            mark,
            response,
            things: self.trace.borrow().clone(),
        });
    }

    /// Sends a request once, which may be one of a `write`. An error inside its answer gives that a status of failure.
    async fn ask(&self, request: &HttpRequest, write: Option<&Write>) -> io::Result<HttpResponse> {
        let response = self.application.send_in_load(request, self.timeout).await?;
        Ok(match write {
            Some(write) => requests::unmasked_by(&write.wording, response),
            None => response,
        })
    }

    /// Sends a request whose first attempt is recorded, and returns its answer if it succeeds. As SDKs do, users repeat only reads,
    /// and writes with an idempotency key.
    async fn send(&self, id: Id, request: &HttpRequest, write: Option<&Write>) -> Option<HttpResponse> {
        let (restraint, is_write) = (self.restraint, write.is_some());
        let sent_ns = crate::clock::now_ns();
        let retries =
            if !is_write || requests::key_header(request).is_some() { restraint.retries } else { 0 };
        for attempt in 1.. {
            let answer = match restraint.admit() {
                Some(_admitted) => self.ask_or_start_over(request, write).await,
                // The answer of a gateway that has too many requests under way.
                None => Ok(Some(HttpResponse { status: 503, body: SHED.into(), ..HttpResponse::default() })),
            };
            let (kind, detail) = match answer {
                Ok(Some(response)) if response.status >= 400 => {
                    (FailureKind::Status(requests::status(&response).into()), requests::brief(&response))
                }
                Ok(response) => {
                    if is_write && response.is_some() {
                        self.tell(Fact::Acknowledge { id });
                    }
                    self.tell(Fact::Receive { id, output: Digest::of(b"") });
                    self.note_served(request, write, sent_ns, true);
                    return response;
                }
                Err(error) => (error.kind().into(), error.to_string()),
            };
            if !self.failed(id, attempt, (kind, detail), attempt <= retries && restraint.has_budget()) {
                break;
            }
            restraint.pay();
            let pause = restraint.pause(attempt, &mut self.jitter.borrow_mut());
            sleep(pause).await;
            self.tell(Fact::Submit { id, attempt: attempt + 1 });
        }
        self.note_served(request, write, sent_ns, false);
        None
    }

    fn note_served(&self, request: &HttpRequest, write: Option<&Write>, sent_ns: u64, is_served: bool) {
        if self.application.is_compared() {
            let operation = write.map_or_else(|| requests::kind(request), |write| write.name.clone());
            let json = serde_json::json!(Served { is_served, operation, sent_ns }).to_string();
            crate::secrets::record_as::<Served>(Fact::Lesson { json });
        }
    }

    /// Records that an attempt has failed. Returns whether it is retried, which it is only if it `may_retry`.
    fn failed(&self, id: Id, attempt: u32, (kind, detail): (FailureKind, String), may_retry: bool) -> bool {
        // An error inside a success may be the server's.
        let status = if let FailureKind::Status(status @ 400..) = kind { status } else { u32::MAX };
        // A conflict may be an earlier attempt that is still at work.
        let is_final = status < 500 && !matches!(status, 408 | 409 | 425 | 429);
        let then = match () {
            () if may_retry && !is_final => Then::Retry,
            () if status < 500 && attempt == 1 => Then::Refuse,
            () => Then::GiveUp,
        };
        self.tell(Fact::Failure { id, kind, then, detail });
        match then {
            Then::Retry => return true,
            Then::Refuse => self.tell(Fact::Refuse { id, status }),
            Then::GiveUp => self.tell(Fact::GiveUp { id }),
        }
        false
    }
}
