//! One fault at one step of a request.

use super::races::aim;
use super::scene::{Actor, Order, Scene, is_right};
use super::screen::AWAY;
use super::{Lab, Obstacle};
use crate::observe::step::{Address, Step, site};
use crate::observe::wire::{Held, Moment};
use crate::observe::{now, persist};
use crate::requests;
use futures_util::future::join;
use invariants::outcomes::{Answer, Comparison, Disturbance, Entry, Outcome};
use sim::control;
use sim::history::{Fact, NodeIndex};
use sim::net::tap;
use sim::time::sleep;
use std::cell::{Cell, RefCell};
use std::time::Duration;

/// How long a callee fails: longer than the retries of drivers.
const OUTAGE: Duration = Duration::from_secs(6);
/// How late a late answer is: beyond the usual timeouts of 30 s.
const LATE: Duration = Duration::from_secs(35);
/// The longest lease that a pause outlasts, and that a job is awaited for after a fault.
const LEASE: Duration = Duration::from_secs(70);
/// How long an answer takes at most, and less than a store waits until it writes in the background.
const ARRIVAL: Duration = Duration::from_millis(3);
const POLL: Duration = Duration::from_millis(500);
const UNAVAILABLE: &[u8] =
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
}

impl Fault {
    pub(super) fn word(self) -> &'static str {
        match self {
            Self::CrashBefore => "crash-before",
            Self::CrashAfter => "crash-after",
            Self::Unreachable => "unreachable",
            Self::AnswerLost => "answer-lost",
            Self::Slow => "slow",
            Self::Unavailable => "unavailable",
            Self::Pause => "pause",
            Self::PowerLoss => "power-loss",
            Self::Late => "late",
        }
    }

    pub(super) fn describe(self, Step { from, to, words, .. }: &Step) -> String {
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
        }
    }

    fn moment(self) -> Moment {
        match self {
            Self::CrashBefore | Self::Unreachable | Self::Unavailable | Self::Late => Moment::Call,
            Self::CrashAfter | Self::AnswerLost | Self::Slow | Self::Pause | Self::PowerLoss => {
                Moment::Answer
            }
        }
    }
}

impl Lab {
    pub(super) async fn with_fault(
        &self,
        exchange: usize,
        at: usize,
        fault: Fault,
    ) -> Result<Comparison, Obstacle> {
        let recorded = &self.operations.exchanges[exchange];
        let (path, application) = (&recorded.path, &self.application);
        let mut scene = Scene::new(self, recorded.before.clone(), vec![Actor::recorded(self, exchange)]);
        scene.spare_reads().await;
        for order in [&[0][..], &[], &[0]] {
            scene.refer(&Order::of(order), None).await?;
        }
        scene.begin().await?;
        if fault == Fault::PowerLoss {
            // The loss of the restored rows would be taken for that of the request's.
            sleep(AWAY).await;
        }
        let running = Vec::from_iter(self.nodes().filter(|node| control::process(*node).is_some()));
        aim(self, Address::of(path, at), fault.moment(), false);
        scene.park();
        let is_answered = Cell::new(false);
        let is_staged = self.screen.is_some() && fault == Fault::CrashBefore && !path[at].is_background;
        let sending = async {
            let response = scene.send(0).await.filter(|_| !is_staged);
            is_answered.set(true);
            application.unpark();
            requests::answer(response.as_ref())
        };
        let striking = async {
            let reach = Duration::from_nanos(path[at].at_ns - path[0].at_ns) + scene.quiet() + AWAY;
            let held = application.held(reach).await;
            application.open_trap();
            let (held, earlier) = (held?, scene.changes().await);
            sim::node::record(Fact::Strike { what: fault.describe(&path[at]) });
            if !is_staged || !self.stage_crash(held, &path[at..], &is_answered).await {
                self.strike(path, at, fault, held).await;
            }
            Some(earlier)
        };
        let (answer, earlier) = join(sending, striking).await;
        // A program that ends at a broken connection, and that nothing restarts, is started by hand.
        running.into_iter().for_each(control::start);
        scene.settle().await;
        let earlier =
            earlier.ok_or_else(|| Obstacle::Void("the request doesn't come to that step".to_owned()))??;
        let story = format!("{}, and the request gets {}", fault.describe(&path[at]), answer.words());
        self.judge_alone(scene, answer, earlier, story, site(path, at)).await
    }

    /// Waits for the effects of the one request of `scene`, and sends it again if it had no success. `earlier` is what had changed
    /// at the fault.
    async fn judge_alone(
        &self,
        mut scene: Scene<'_>,
        answer: Answer,
        earlier: Vec<Entry>,
        story: String,
        step: String,
    ) -> Result<Comparison, Obstacle> {
        let (of_refusals, mut lasting) = (RefCell::default(), None);
        let compared = |scene: &Scene<'_>, first: &Outcome, retried: Option<&Outcome>| {
            let retry = retried.map(|retried| scene.trial(retried, |requests| requests > 0));
            let fault = Disturbance::Fault {
                earlier: earlier.clone(),
                retry,
                of_refusals: RefCell::clone(&of_refusals).into_inner(),
                lasting: None,
            };
            scene.comparison(fault, scene.trial(first, |requests| requests < 2))
        };
        let (answers, begun, at_first) = (vec![Some(answer)], now(), scene.changes().await?);
        let is_success =
            scene.trial(&Outcome { answers: answers.clone(), entries: Vec::new() }, |_| true).is_success(0);
        let first = scene
            .outcome(answers, self.within, is_success, |first| is_right(&compared(&scene, first, None)))
            .await?;
        // What happens every few minutes happens in a reference too, if that takes as long.
        let took = if scene.changes().await? == at_first { Duration::ZERO } else { now() - begun };
        self.end_staged_crash().await;
        let mut retried = None;
        if !is_success {
            retried = Some(
                self.retry(&scene, &first, |retried| is_right(&compared(&scene, &first, Some(retried))))
                    .await?,
            );
        }
        let recovers = async || {
            let outcome = scene.serial(&Order::of(&[0])).await.map_err(drop)?;
            is_right(&compared(&scene, &outcome, None)).then_some(()).ok_or(())
        };
        self.is_harmed.set(persist(self.within, recovers).await.is_err());
        if self.is_harmed.get() {
            lasting = self.lasting_harm(&scene).await;
            // Without the reference of two requests, only the failure of a retry can be judged.
            retried.take_if(|retried| {
                retried
                    .answers
                    .iter()
                    .flatten()
                    .all(|answer| answer.status.is_some_and(|status| status < 500))
            });
        } else if !is_right(&compared(&scene, &first, retried.as_ref())) {
            if retried.is_some() {
                scene.refer(&Order::of(&[0, 0]), None).await?;
            }
            if !is_right(&compared(&scene, &first, retried.as_ref())) {
                scene.complete(&[], took).await?;
                if retried.is_some() {
                    of_refusals.replace(self.probe(scene.actors[0].exchange).await?.of_refusals);
                }
            }
        }
        let mut comparison = compared(&scene, &first, retried.as_ref());
        if let Disturbance::Fault { lasting: own, .. } = &mut comparison.disturbance {
            *own = lasting;
        }
        Ok(Comparison { story: vec![story], step, ..comparison })
    }

    /// The answer to the request in its recorded state, unless it has its status and changes all that it did then.
    async fn lasting_harm(&self, scene: &Scene<'_>) -> Option<Answer> {
        scene.begin().await.ok()?;
        let (answer, usual) = (requests::answer(scene.send(0).await.as_ref()), scene.recorded(0));
        if answer.status != Some(usual.response.status) {
            return answer.is_open().then_some(answer);
        }
        scene.settle().await;
        let is_whole = |outcome: &Outcome| {
            let mut parts = usual.entries.iter().map(|entry| &entry.part);
            parts.all(|part| outcome.entries.iter().any(|entry| entry.part == *part))
        };
        let outcome = scene.outcome(vec![Some(answer.clone())], self.within, false, is_whole).await.ok()?;
        (!is_whole(&outcome)).then_some(answer)
    }

    /// Sends the request again after its `first` outcome, as its user would, until an answer settles it.
    async fn retry(
        &self,
        scene: &Scene<'_>,
        first: &Outcome,
        is_right: impl Fn(&Outcome) -> bool,
    ) -> Result<Outcome, Obstacle> {
        let is_begun = first
            .entries
            .iter()
            .any(|entry| scene.recorded(0).entries.iter().any(|usual| usual.part == entry.part));
        let begun = now();
        let attempt = async || {
            let answer = requests::answer(scene.send(0).await.as_ref());
            // A conflict with what is stored lasts. One with a lock or a key that is left behind must end.
            let is_lasting = is_begun && matches!(answer.status, Some(..502)) && now() > begun + OUTAGE;
            if answer.is_open() && !is_lasting { Err(answer) } else { Ok(answer) }
        };
        let (Ok(answer) | Err(answer)) = persist(self.within * 8 / 3, attempt).await;
        scene.settle().await;
        // A worker may still be starting. What the first attempt has begun may be right beside what this one does.
        let patience = if scene.has_jobs() { LEASE / if is_begun { 4 } else { 1 } } else { Duration::ZERO };
        scene.outcome(vec![Some(answer)], patience, false, is_right).await
    }

    fn nodes(&self) -> impl Iterator<Item = NodeIndex> {
        (0..)
            .zip(self.application.deployment.nodes.iter())
            .filter(|(_, node)| !node.is_client())
            .map(|(index, _)| NodeIndex(index))
    }

    /// Calls `treat` with all that is held in the time of an outage.
    async fn during_outage(&self, mut treat: impl FnMut(Held)) {
        let end = now() + OUTAGE;
        while let Some(held) = self.application.held(end.saturating_sub(now())).await {
            treat(held);
        }
        self.application.open_trap().into_iter().for_each(treat);
    }

    /// Ends when the fault is over, and a job that it hit has had its time to be done again.
    async fn strike(
        &self,
        path: &[Step],
        at: usize,
        fault: Fault,
        held @ Held { stream, caller, callee }: Held,
    ) {
        let (step, wire, logged) = (&path[at], &self.application.wire, self.application.logged());
        let key = step.key.clone();
        let trap_all = || {
            wire.borrow_mut().trap =
                Some(Box::new(move |step, moment| step.key == key && moment == fault.moment()))
        };
        let last = path.iter().rfind(|step| step.is_lasting).filter(|_| step.is_background);
        let finished = async || {
            let is_over = || {
                last.is_none_or(|last| wire.borrow().steps[logged..].iter().any(|step| step.key == last.key))
            };
            let end = now() + LEASE;
            while now() < end && !is_over() {
                sleep(POLL).await;
            }
        };
        match fault {
            Fault::CrashBefore | Fault::CrashAfter => {
                control::crash(caller);
                tap::reset(stream);
                sleep(AWAY).await;
                control::bring_up(caller);
            }
            Fault::Unreachable => {
                tap::reset(stream);
                match step.is_http() {
                    true => trap_all(),
                    false => wire.borrow_mut().cut = Some((step.from.clone(), step.to.clone())),
                }
                self.during_outage(|held| tap::reset(held.stream)).await;
            }
            Fault::AnswerLost => tap::reset(stream),
            Fault::Slow => {
                let mut late = vec![stream];
                trap_all();
                self.during_outage(|held| late.push(held.stream)).await;
                sleep(LATE - OUTAGE).await;
                late.into_iter().for_each(tap::release);
            }
            Fault::Unavailable => {
                refuse(held);
                trap_all();
                self.during_outage(refuse).await;
            }
            Fault::Pause => {
                control::pause(caller);
                tap::release(stream);
                finished().await;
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
        }
        // All effects may be there while the job is still due to be done again.
        finished().await;
    }
}

/// Answers in the name of the callee, which never gets the call.
fn refuse(Held { stream, .. }: Held) {
    tap::answer(stream, UNAVAILABLE.into());
    control::after(POLL, move || tap::reset(stream));
}
