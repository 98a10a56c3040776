//! Carries out a fault that is aimed at one step of a request.

use crate::aim::Strike;
use crate::app::{nanos, now_ns};
use crate::learned::Behaviour;
use crate::round::Users;
use crate::traffic::{Step, StepKind};
use crate::trap::{Caught, Prey};
use sim::control;
use sim::history::{Fact, NodeIndex};
use sim::net::tap::{self, Stream};
use sim::time::{sleep, timeout};
use std::collections::BTreeSet;
use std::task::Poll;
use std::time::Duration;

/// How long a crashed process is away.
const AWAY: Duration = Duration::from_secs(2);
/// How long a callee fails: longer than the retries of drivers.
const OUTAGE: Duration = Duration::from_secs(6);
/// How late a late answer is: beyond the usual timeouts of 30 s.
const LATE: Duration = Duration::from_secs(35);
/// The longest lease that a pause outlasts, and that a job is awaited for after a crash.
const LEASE: Duration = Duration::from_secs(70);
/// Docker's time between SIGTERM and SIGKILL.
const GRACE: Duration = Duration::from_secs(10);
/// How long an answer takes at most, and less than a store waits until it writes in the background.
const ARRIVAL: Duration = Duration::from_millis(3);
/// How far a wrong clock is ahead: a wrong time zone.
const AHEAD_NS: i64 = 3_600_000_000_000;
const POLL: Duration = Duration::from_millis(500);
/// The most calls of one node that stay without an answer.
const THREADS_MAX: usize = 4;
/// How many tries of a call are recorded.
const TRIES_MAX: usize = 200;
const UNAVAILABLE: &[u8] =
    b"HTTP/1.1 503 Service Unavailable\r\ncontent-length: 0\r\nconnection: close\r\n\r\n";

impl Users {
    /// The next connection that the trap holds; `None` if there is none `within` that time.
    pub(crate) async fn caught(&self, within: Duration) -> Option<Caught> {
        let next = std::future::poll_fn(|context| {
            let trap = &mut self.app.traffic.borrow_mut().trap;
            trap.hunter = Some(context.waker().clone());
            trap.caught.pop_front().map_or(Poll::Pending, Poll::Ready)
        });
        timeout(within, next).await.ok()
    }

    pub(crate) fn set_trap(&self, prey: Option<Prey>) {
        self.app.traffic.borrow_mut().trap.prey = prey;
    }

    /// Calls `treat` with all that `prey` catches for `length`.
    async fn trap_for(&self, prey: Prey, length: Duration, mut treat: impl FnMut(Caught)) {
        self.set_trap(Some(prey));
        let end_ns = now_ns() + nanos(length);
        while let Some(caught) = self.caught(Duration::from_nanos(end_ns.saturating_sub(now_ns()))).await {
            treat(caught);
        }
        self.set_trap(None);
    }

    /// Delays each write, so that all requests have read before any has written. Never ends by itself.
    pub(crate) async fn delay_writes(&self, delay: impl Fn(NodeIndex) -> Duration) {
        loop {
            if let Some(caught) = self.caught(LEASE).await {
                control::after(delay(caught.caller), move || tap::release(caught.stream));
            }
        }
    }

    /// Takes the trap away, and lets go what it holds.
    pub(crate) fn open_trap(&self) {
        self.set_trap(None);
        let held = std::mem::take(&mut self.app.traffic.borrow_mut().trap.caught);
        held.iter().for_each(|caught| tap::release(caught.stream));
    }

    /// Holds what the trap catches first, if it does `within` that time, for `length`. Returns at once, with its caller.
    pub(crate) async fn hold_first(&self, within: Duration, length: Duration) -> Option<NodeIndex> {
        let caught = self.caught(within).await;
        self.set_trap(None);
        let held = std::mem::take(&mut self.app.traffic.borrow_mut().trap.caught);
        for Caught { stream, .. } in caught.into_iter().chain(held) {
            control::after(length, move || tap::release(stream));
        }
        caught.map(|caught| caught.caller)
    }

    /// How long a request may take to come to a step of its path.
    pub(crate) fn reach(&self, behaviour: &Behaviour) -> Duration {
        Duration::from_nanos(behaviour.takes_ns) + self.app.quiet.get() + OUTAGE
    }

    /// Sets the trap for `strike` at step `at`.
    pub(crate) fn aim_at(&self, behaviour: &Behaviour, at: usize, strike: Strike) {
        if strike == Strike::ClockAhead {
            self.step_clocks(&behaviour.path[at].from, AHEAD_NS);
        }
        self.set_trap(Some(match strike {
            Strike::CrashBefore
            | Strike::Unreachable
            | Strike::UnreachableCrash
            | Strike::Unavailable
            | Strike::CalleeCrashes
            | Strike::Stop => Prey::call(&behaviour.path, at),
            Strike::CrashAfter
            | Strike::AnswerLost
            | Strike::Slow
            | Strike::Silent
            | Strike::Pause
            | Strike::ClockAhead
            | Strike::PowerLoss => Prey::answer(&behaviour.path, at),
        }));
    }

    fn step_clocks(&self, role: &str, by_ns: i64) {
        self.app.nodes(role).into_iter().for_each(|node| control::step_clock(node, by_ns));
    }

    /// Crashes all nodes of `role` and sets their clocks right, so that no process sees its clock go back.
    async fn restart_on_time(&self, role: &str, held: Option<Stream>) {
        let nodes = self.app.nodes(role);
        nodes.iter().copied().for_each(control::crash);
        held.into_iter().for_each(tap::reset);
        self.step_clocks(role, -AHEAD_NS);
        sleep(AWAY).await;
        nodes.into_iter().for_each(control::bring_up);
    }

    /// Waits for the request to come to step `at`, and strikes. Ends when the fault is over.
    pub(crate) async fn strike(&self, behaviour: &Behaviour, at: usize, strike: Strike) {
        let step = &behaviour.path[at];
        let Some(caught @ Caught { stream, caller, .. }) = self.caught(self.reach(behaviour)).await else {
            self.open_trap();
            if strike == Strike::ClockAhead {
                self.restart_on_time(&step.from, None).await;
            }
            return;
        };
        self.tell(Fact::Strike { what: strike.describe(self.app.name(caller), step) });
        let struck_ns = now_ns();
        match strike {
            Strike::CrashBefore | Strike::CrashAfter => crash(caller, stream).await,
            Strike::Unreachable | Strike::UnreachableCrash => {
                tap::reset(stream);
                let prey = if step.kind.is_http() {
                    Prey::Calls(step.key.clone())
                } else {
                    Prey::Link(step.from.clone(), step.to.clone())
                };
                self.trap_for(prey, OUTAGE, |caught| tap::reset(caught.stream)).await;
                if strike == Strike::UnreachableCrash {
                    crash(caller, stream).await;
                }
            }
            Strike::AnswerLost => tap::reset(stream),
            Strike::ClockAhead => self.restart_on_time(&step.from, Some(stream)).await,
            Strike::Slow => {
                let mut held = vec![stream];
                self.trap_for(Prey::Answers(step.key.clone()), OUTAGE, |caught| held.push(caught.stream))
                    .await;
                sleep(LATE - OUTAGE).await;
                held.into_iter().for_each(tap::release);
            }
            Strike::Unavailable => {
                refuse(caught);
                self.trap_for(Prey::Calls(step.key.clone()), OUTAGE, refuse).await;
            }
            Strike::Silent => self.silence(step, stream).await,
            Strike::PowerLoss => cut_power(caught).await,
            Strike::Pause => self.pause(&behaviour.path, at, caught).await,
            Strike::CalleeCrashes => self.crash_callee(behaviour, step, caught).await,
            Strike::Stop => {
                // Computing is free here, so the thread that accepted the request may not have run since.
                sleep(POLL / 10).await;
                control::ask_to_stop(caller, GRACE);
                sleep(POLL).await;
                tap::release(stream);
                restart(caller).await;
            }
        }
        // Several calls of one kind would look like retries.
        let is_single = behaviour.path.iter().filter(|other| other.key == step.key).count() == 1;
        if step.kind.is_http() && is_single {
            self.tell_tries(step, struck_ns);
        }
        let is_over =
            matches!(strike, Strike::CrashAfter | Strike::AnswerLost) && at + 1 == behaviour.path.len();
        if step.is_background && !is_over {
            // All effects may be there while the job is still due to be done again.
            self.until_finished(
                &behaviour.path,
                struck_ns,
                None,
                strike == Strike::CrashBefore && at > 0 && behaviour.path[at - 1].from == step.from,
            )
            .await;
        }
    }

    /// Each node of the caller may get one call that is never answered. While it waits for all of these, so does each further thread.
    async fn silence(&self, step: &Step, first: Stream) {
        self.silent.borrow_mut().push(first);
        let nodes = self.app.nodes(&step.from).len();
        let waits =
            || self.silent.borrow().iter().all(|stream| self.app.traffic.borrow().is_awaited(*stream));
        for count in 1..nodes * THREADS_MAX {
            if count >= nodes && !waits() {
                break;
            }
            self.set_trap(Some(Prey::Answer(step.key.clone(), 0)));
            let Some(Caught { stream, .. }) = self.caught(LATE).await else { break };
            if count >= nodes && !waits() {
                tap::release(stream);
                break;
            }
            self.silent.borrow_mut().push(stream);
        }
        self.open_trap();
    }

    async fn pause(&self, path: &[Step], at: usize, Caught { stream, caller, .. }: Caught) {
        // A rival that finds the job still leased may acknowledge its message, without doing the work.
        let work = path.iter().rposition(|step| !matches!(step.kind, StepKind::Message | StepKind::Take));
        let path = work.filter(|last| *last > at).map_or(path, |last| &path[..=last]);
        control::pause(caller);
        tap::release(stream);
        self.until_finished(path, now_ns(), Some(caller), false).await;
        self.app.until_quiet(POLL).await;
        control::resume(caller);
    }

    /// The consumers are down, so that the message is still there. One that is only paused would find it in its socket.
    async fn crash_callee(&self, behaviour: &Behaviour, step: &Step, Caught { stream, callee, .. }: Caught) {
        let consumers = behaviour
            .path
            .iter()
            .filter(|other| other.is_background && other.to == step.to && other.from != step.from);
        let roles: BTreeSet<&String> = consumers.map(|other| &other.from).collect();
        let consumers: Vec<NodeIndex> = roles.into_iter().flat_map(|role| self.app.nodes(role)).collect();
        consumers.iter().copied().for_each(control::crash);
        if consumers.is_empty() {
            // The sender consumes too. It must live to hear the confirmation, so only its other connections fail early.
            self.set_trap(Some(Prey::Deliveries(step.to.clone(), stream)));
            let polls = self.app.traffic.borrow().waiting_polls(&step.to);
            polls.into_iter().filter(|poll| *poll != stream).for_each(tap::reset);
        }
        sleep(POLL / 10).await;
        tap::release(stream);
        sleep(POLL / 2).await;
        control::crash(callee);
        self.set_trap(None);
        let held = std::mem::take(&mut self.app.traffic.borrow_mut().trap.caught);
        held.iter().for_each(|caught| tap::reset(caught.stream));
        sleep(AWAY).await;
        control::bring_up(callee);
        sleep(AWAY).await;
        consumers.into_iter().for_each(control::bring_up);
    }

    /// Waits until a node other than `but` takes the last step of `path` after `since_ns`, for a lease at most. `is_crash` says that a
    /// worker has crashed with the job.
    async fn until_finished(&self, path: &[Step], since_ns: u64, but: Option<NodeIndex>, is_crash: bool) {
        let is_last = |(at_ns, node, step): &(u64, NodeIndex, Step)| {
            *at_ns > since_ns && Some(*node) != but && path.last().is_some_and(|last| last.key == step.key)
        };
        let is_finished = || self.app.traffic.borrow().log.iter().flatten().any(is_last);
        let role = path.last().map(|last| last.from.clone()).unwrap_or_default();
        // Once a job has come back after a crash, its role's lease is known.
        let lease = self.leases.borrow().get(&role).map_or(LEASE, |lease| (*lease * 2 + OUTAGE).min(LEASE));
        while now_ns() < since_ns + nanos(lease) && !is_finished() {
            sleep(POLL).await;
        }
        if is_finished() && is_crash {
            let mut leases = self.leases.borrow_mut();
            let known = leases.entry(role).or_default();
            *known = Duration::from_nanos(now_ns() - since_ns).max(*known);
        }
    }

    fn tell_tries(&self, step: &Step, since_ns: u64) {
        let log = self.app.traffic.borrow().log.clone().unwrap_or_default();
        let tries =
            log.iter().filter(|(at_ns, _, other)| other.key == step.key && *at_ns < since_ns + nanos(OUTAGE));
        for (at_ns, ..) in tries.take(TRIES_MAX) {
            self.tell(Fact::Try { call: format!("{} to {}", step.words, step.to), at_ns: *at_ns });
        }
    }
}

async fn crash(caller: NodeIndex, stream: Stream) {
    control::crash(caller);
    tap::reset(stream);
    sleep(AWAY).await;
    control::bring_up(caller);
}

fn refuse(caught: Caught) {
    answer_for_callee(caught, UNAVAILABLE);
}

/// Answers in the name of the callee, who never gets the call.
pub(crate) fn answer_for_callee(Caught { stream, .. }: Caught, answer: &'static [u8]) {
    tap::answer(stream, answer.into());
    control::after(POLL, move || tap::reset(stream));
}

/// The callee loses power as soon as its answer has arrived.
async fn cut_power(Caught { stream, callee, .. }: Caught) {
    tap::release(stream);
    sleep(ARRIVAL).await;
    control::crash(callee);
    control::lose_unsynced(callee);
    sleep(AWAY).await;
    control::bring_up(callee);
}

/// Waits until a process that was asked to stop has ended, and starts it again.
async fn restart(node: NodeIndex) {
    while control::process(node).is_some() {
        sleep(POLL / 5).await;
    }
    control::bring_up(node);
}

/// Restarts the nodes of a role, as an operator does.
pub(crate) async fn restart_all(nodes: &[NodeIndex]) {
    nodes.iter().for_each(|node| control::ask_to_stop(*node, GRACE));
    for node in nodes {
        restart(*node).await;
    }
}
