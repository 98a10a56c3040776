//! The faults that can hit a step, and how each is carried out.

use crate::clock::now;
use crate::observe::Application;
use crate::observe::step::Step;
use crate::observe::wire::{Held, Moment};
use catalogue::Kind;
use sim::control;
use sim::history::NodeIndex;
use sim::net::tap::{self, Stream};
use sim::time::sleep;
use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::time::Duration;

/// How long a crashed process is away.
pub(super) const AWAY: Duration = Duration::from_secs(2);
/// How long a callee fails: longer than the retries of drivers.
pub(super) const OUTAGE: Duration = Duration::from_secs(6);
/// How long the service that a job calls is out of reach. A job should outlast a deployment there.
const LONG_OUTAGE: Duration = Duration::from_secs(30);
/// How late a late answer is: beyond the usual timeouts of 30 s.
const LATE: Duration = Duration::from_secs(35);
/// The longest lease that a pause outlasts, and that a job is awaited for after a fault.
pub(super) const LEASE: Duration = Duration::from_secs(70);
/// How long an answer takes at most, and less than a store waits until it writes in the background.
const ARRIVAL: Duration = Duration::from_millis(3);
/// Docker's time between SIGTERM and SIGKILL.
pub(super) const GRACE: Duration = Duration::from_secs(10);
/// How far a wrong clock is ahead: a wrong time zone.
const AHEAD_NS: i64 = 3_600_000_000_000;
const DECLINED: &[u8] =
    b"HTTP/1.1 422 Unprocessable Entity\r\ncontent-type: application/json\r\ncontent-length: 20\r\n\
    connection: close\r\n\r\n{\"error\":\"declined\"}";
const POLL: Duration = Duration::from_millis(500);
pub(crate) const UNAVAILABLE: &[u8] =
    b"HTTP/1.1 503 Service Unavailable\r\ncontent-length: 0\r\nconnection: close\r\n\r\n";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Fault {
    CrashBefore,
    CrashAfter,
    Unreachable,
    AnswerLost,
    Slow,
    Unavailable,
    /// The caller is paused until another node has taken over its job.
    Pause,
    /// The callee loses power just after its answer.
    PowerLoss,
    /// The call waits while the job that its request has queued already runs.
    Late,
    /// The callee is out of reach, and then the caller crashes with what it has buffered.
    UnreachableCrash,
    /// The callee takes the call, and neither answers nor closes the connection.
    Silent,
    /// The callee refuses the call, as it does a card without funds.
    Declined,
    /// The callee crashes while the message waits in it.
    CalleeCrashes,
    /// The caller is asked to stop, as in a deployment.
    Stop,
    /// The caller takes its job while its clock is ahead, and crashes.
    ClockAhead,
}

impl Fault {
    pub(super) fn kind(self) -> Kind {
        match self {
            Self::CrashBefore => Kind::CrashBefore,
            Self::CrashAfter => Kind::CrashAfter,
            Self::Unreachable => Kind::UnreachableAtStep,
            Self::AnswerLost => Kind::AnswerLost,
            Self::Slow => Kind::Slow,
            Self::Unavailable => Kind::Unavailable,
            Self::Pause => Kind::Pause,
            Self::PowerLoss => Kind::PowerLossAtStep,
            Self::Late => Kind::Late,
            Self::UnreachableCrash => Kind::UnreachableCrash,
            Self::Silent => Kind::Silent,
            Self::Declined => Kind::Declined,
            Self::CalleeCrashes => Kind::CalleeCrashes,
            Self::Stop => Kind::Stop,
            Self::ClockAhead => Kind::ClockAheadAtStep,
        }
    }

    pub(super) fn describe(self, Step { from, to, words, .. }: &Step) -> String {
        self.sentence(from, to, words)
    }

    pub(super) fn sentence(self, from: &str, to: &str, words: &str) -> String {
        match self {
            Self::CrashBefore => format!("{from} crashes before its {words} to {to}"),
            Self::CrashAfter => format!("{from} crashes after its {words} to {to}"),
            Self::Unreachable => format!("{from} can't reach {to} for its {words}"),
            Self::AnswerLost => format!("the answer of {to} to {words} of {from} is lost"),
            Self::Slow => format!("{to} answers {words} of {from} late"),
            Self::Unavailable => format!("{to} answers {words} of {from} with 503"),
            Self::Pause => format!("{from} is paused beyond its lease after its {words} to {to}"),
            Self::PowerLoss => format!("{to} loses power just after {words} of {from}"),
            Self::Late => format!("{words} of {from} reaches {to} late, while others read and write"),
            Self::UnreachableCrash => format!("{from} crashes while {to} is out of reach for {words}"),
            Self::Silent => format!("{to} never answers {words} of {from}"),
            Self::Declined => format!("{to} declines {words} of {from} for good"),
            Self::CalleeCrashes => format!("{to} crashes after {words} of {from}"),
            Self::Stop => format!("{from} is asked to stop during its {words} to {to}"),
            Self::ClockAhead => {
                format!("{from} crashes after its {words} to {to}, while its clock is 1 h ahead")
            }
        }
    }

    pub(super) fn moment(self) -> Moment {
        match self {
            Self::CrashBefore
            | Self::Unreachable
            | Self::Unavailable
            | Self::Late
            | Self::UnreachableCrash
            | Self::Declined
            | Self::CalleeCrashes
            | Self::Stop => Moment::Call,
            Self::CrashAfter
            | Self::AnswerLost
            | Self::Slow
            | Self::Pause
            | Self::PowerLoss
            | Self::Silent
            | Self::ClockAhead => Moment::Answer,
        }
    }
}

/// Carries out faults. It knows no recording and no references.
pub(super) struct Striker<'a> {
    pub(super) application: &'a Application,
    /// The connections that stay without an answer until the experiment is judged.
    pub(super) silent: &'a RefCell<Vec<Stream>>,
}

impl<'a> Striker<'a> {
    /// The nodes that a fault can hit.
    pub(super) fn nodes(&self) -> impl Iterator<Item = NodeIndex> + use<'a> {
        (0..)
            .zip(self.application.deployment.nodes.iter())
            .filter(|(_, node)| !node.is_client())
            .map(|(index, _)| NodeIndex(index))
    }

    /// Calls `treat` with all that is held in the time of an `outage`.
    async fn during_outage(&self, outage: Duration, mut treat: impl FnMut(Held)) {
        let end = now() + outage;
        while let Some(held) = self.application.held(end.saturating_sub(now())).await {
            treat(held);
        }
        self.application.clear_breakpoint().into_iter().for_each(treat);
    }

    /// Ends when the fault is over, and a job that it hit has had its time to be done again.
    pub(super) async fn strike(&self, path: &[Step], at: usize, fault: Fault, held: Held) {
        let step = &path[at];
        let logged = self.application.logged();
        let Held { stream, caller, callee } = held;
        match fault {
            Fault::CrashBefore | Fault::CrashAfter => crash(caller, stream).await,
            Fault::Unreachable | Fault::UnreachableCrash => {
                tap::reset(stream);
                match step.is_http() {
                    true => self.trap_all(step, fault),
                    false => self.cut(step),
                }
                let outage = if step.is_http() && step.is_background { LONG_OUTAGE } else { OUTAGE };
                self.during_outage(outage, |held| tap::reset(held.stream)).await;
                if fault == Fault::UnreachableCrash {
                    crash(caller, stream).await;
                }
            }
            Fault::AnswerLost => tap::reset(stream),
            Fault::Slow => {
                let mut late = vec![stream];
                self.trap_all(step, fault);
                self.during_outage(OUTAGE, |held| late.push(held.stream)).await;
                sleep(LATE - OUTAGE).await;
                late.into_iter().for_each(tap::release);
            }
            Fault::Silent => self.silence(step, stream).await,
            Fault::Unavailable | Fault::Declined => {
                let answer = if fault == Fault::Declined { DECLINED } else { UNAVAILABLE };
                refuse(stream, answer);
                self.trap_all(step, fault);
                self.during_outage(OUTAGE, |held| refuse(held.stream, answer)).await;
            }
            Fault::Pause => {
                control::pause(caller);
                tap::release(stream);
                self.until_finished(path, at, logged).await;
                self.application.until_quiet(POLL).await;
                control::resume(caller);
            }
            Fault::Late => {
                self.application.unpark();
                self.application.until_quiet(self.application.poll + POLL / 2).await;
                tap::release(stream);
            }
            Fault::PowerLoss => {
                tap::release(stream);
                sleep(ARRIVAL).await;
                control::crash(callee);
                control::lose_unsynced(callee);
                sleep(AWAY).await;
                control::bring_up(callee);
            }
            Fault::CalleeCrashes => self.crash_callee(path, step, held).await,
            Fault::Stop => {
                // Computing is free here, so the thread that accepted the request may not have run since.
                sleep(POLL / 10).await;
                control::ask_to_stop(caller, GRACE);
                sleep(POLL).await;
                tap::release(stream);
                start_again(caller).await;
            }
            Fault::ClockAhead => self.restart_on_time(&step.from, Some(stream)).await,
        }
        // All effects may be there while the job is still due to be done again.
        self.until_finished(path, at, logged).await;
    }

    fn trap_all(&self, step: &Step, fault: Fault) {
        let key = step.key.clone();
        self.application.wire.borrow_mut().trap =
            Some(Box::new(move |step, moment| step.key == key && moment == fault.moment()));
    }

    fn cut(&self, step: &Step) {
        self.application.wire.borrow_mut().cut = Some((step.from.clone(), step.to.clone()));
    }

    /// If step `at` is a job's, waits for a lease at most until the log has the job's last step after the first `logged`.
    async fn until_finished(&self, path: &[Step], at: usize, logged: usize) {
        // A rival that finds the job still leased may acknowledge its message, without doing the work.
        let last_of = |is: fn(&Step) -> bool| path[at..].iter().rfind(|step| step.is_lasting && is(step));
        let last = last_of(|step| step.is_sql).or(last_of(|_| true)).filter(|_| path[at].is_background);
        let is_over = || {
            let steps = &self.application.wire.borrow().steps[logged..];
            last.is_none_or(|last| steps.iter().any(|step| step.key == last.key))
        };
        let end = now() + LEASE;
        while now() < end && !is_over() {
            sleep(POLL).await;
        }
    }

    /// Each node of the caller may get one call that is never answered.
    async fn silence(&self, step: &Step, first: Stream) {
        self.silent.borrow_mut().push(first);
        self.application.unpark();
        for _ in 1..self.application.nodes(&step.from).len() {
            self.trap_all(step, Fault::Silent);
            let held = self.application.held(LATE).await;
            self.silent
                .borrow_mut()
                .extend(held.into_iter().chain(self.application.clear_breakpoint()).map(|held| held.stream));
        }
    }

    /// The consumers are down, so that the message is still there. One that is only paused would find it in its socket.
    async fn crash_callee(&self, path: &[Step], step: &Step, Held { stream, callee, .. }: Held) {
        let others =
            path.iter().filter(|other| other.is_background && other.to == step.to && other.from != step.from);
        let roles = BTreeSet::from_iter(others.map(|other| &other.from));
        let consumers = Vec::from_iter(roles.into_iter().flat_map(|role| self.application.nodes(role)));
        consumers.iter().copied().for_each(control::crash);
        if consumers.is_empty() {
            // The sender consumes too. It must live to hear the confirmation, so only its other connections fail early.
            self.cut(step);
            self.application.wire.borrow_mut().spared = Some(stream);
            let polls = self.application.wire.borrow().waiting_polls(&step.to);
            polls.into_iter().filter(|poll| *poll != stream).for_each(tap::reset);
        }
        sleep(POLL / 10).await;
        tap::release(stream);
        sleep(POLL / 2).await;
        control::crash(callee);
        self.application.clear_breakpoint().into_iter().for_each(|held| tap::reset(held.stream));
        sleep(AWAY).await;
        control::bring_up(callee);
        sleep(AWAY).await;
        consumers.into_iter().for_each(control::bring_up);
        self.application.until_quiet(OUTAGE).await;
    }

    /// Sets the clocks of `role` ahead, or with a negative `direction` right again.
    pub(super) fn step_clocks(&self, role: &str, direction: i64) {
        assert_eq!(direction.abs(), 1, "the clocks must get right again");
        self.application
            .nodes(role)
            .into_iter()
            .for_each(|node| control::step_clock(node, direction * AHEAD_NS));
    }

    /// Crashes all nodes of `role` and sets their clocks right, so that no process sees its clock go back.
    pub(super) async fn restart_on_time(&self, role: &str, held: Option<Stream>) {
        let nodes = self.application.nodes(role);
        nodes.iter().copied().for_each(control::crash);
        held.into_iter().for_each(tap::reset);
        self.step_clocks(role, -1);
        sleep(AWAY).await;
        nodes.into_iter().for_each(control::bring_up);
    }

    /// Stands in for a crash at the `held` step: all calls of its node fail for as long as it would be away. If the request has
    /// ended by then, the stores are as after a crash. Returns whether it has.
    ///
    /// The program may still come back to the `rest` of its steps. These are then held until [`Self::end_staged_crash`].
    pub(super) async fn stage_crash(&self, held: Held, rest: &[Step], is_answered: &Cell<bool>) -> bool {
        let (application, end) = (&self.application, now() + AWAY);
        application.wire.borrow_mut().isolated = Some(held.caller);
        tap::reset(held.stream);
        while let Some(held) = application.held(end.saturating_sub(now())).await {
            tap::reset(held.stream);
        }
        application.clear_breakpoint().into_iter().for_each(|held| tap::reset(held.stream));
        if is_answered.get() {
            let from = rest[0].from.clone();
            let keys = BTreeSet::from_iter(
                rest.iter().filter(|step| step.is_write && !step.is_background).map(|step| step.key.clone()),
            );
            application.wire.borrow_mut().trap = Some(Box::new(move |step, moment| {
                moment == Moment::Call && step.from == from && keys.contains(&step.key)
            }));
        }
        is_answered.get()
    }

    /// Crashes a program that has gone on with a request after its staged crash.
    pub(super) async fn end_staged_crash(&self) {
        let all = self.application.clear_breakpoint();
        if let Some(Held { caller, .. }) = all.first() {
            control::crash(*caller);
            all.iter().for_each(|held| tap::reset(held.stream));
            sleep(AWAY).await;
            control::bring_up(*caller);
        }
    }
}

async fn crash(caller: NodeIndex, stream: Stream) {
    control::crash(caller);
    tap::reset(stream);
    sleep(AWAY).await;
    control::bring_up(caller);
}

/// Waits until a process that was asked to stop has ended, and starts it again.
pub(super) async fn start_again(node: NodeIndex) {
    while control::process(node).is_some() {
        sleep(POLL / 5).await;
    }
    control::bring_up(node);
}

/// Answers in the name of the callee, which never gets the call.
pub(crate) fn refuse(stream: Stream, answer: &'static [u8]) {
    tap::answer(stream, answer.into());
    control::after(POLL, move || tap::reset(stream));
}
