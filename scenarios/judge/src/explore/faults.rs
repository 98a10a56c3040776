//! One fault at one step of a request.

use super::scene::{Actor, Order, Scene, is_right};
use super::schedule::Hold;
use super::strikes::{AWAY, Fault, LEASE, OUTAGE};
use super::{Lab, Skip};
use crate::clock::{now, retry_until};
use crate::observe::step::{Address, Step, site};
use crate::requests;
use futures_util::future::join;
use invariants::effects::Damage;
use invariants::outcomes::{Answer, Circumstance, Comparison, Disturbance, Entry, Outcome, Schedule};
use sim::control;
use sim::history::Fact;
use sim::net::tap;
use sim::time::sleep;
use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::time::Duration;

/// The most tries of a call that are recorded.
const TRIES_MAX: usize = 200;

impl Lab {
    /// Hits the step with the index `at`. Without one, the request loses its idempotency key, and its last write is hit: a
    /// driver or a proxy may repeat that, and only the key would hide it.
    pub(super) async fn with_fault(
        &self,
        exchange: usize,
        at: Option<usize>,
        fault: Fault,
    ) -> Result<Comparison, Skip> {
        let mut actor = Actor::recorded(self, exchange);
        if let Some(key) = requests::key_header(&actor.request).filter(|_| at.is_none()) {
            actor.request.headers.remove(key);
        }
        let scene = self.alone(actor).await?;
        let path = if at.is_some() { &self.exchange(exchange).path } else { &scene.usual.paths[0] }.clone();
        let missed = || Skip::NotApplicable("the request doesn't come to that step".to_owned());
        let at = at
            .or_else(|| path.iter().rposition(|step| step.is_lasting && !step.is_background))
            .ok_or_else(missed)?;
        let processes = Vec::from_iter(self.striker().nodes().map(|node| (node, control::process(node))));
        let struck = now();
        let (answer, earlier) = self.hit(&scene, &path, at, fault).await?.ok_or_else(missed)?;
        let story = format!("{}, and the request gets {}", fault.describe(&path[at]), answer.words());
        let (step, hold) = (site(&path, at), Hold { moment: fault.moment(), ..Hold::before(0, &path, at) });
        let told = |mut comparison: Comparison, step| {
            comparison.setup.schedule =
                Schedule::Fault { at: hold.breakpoint(), fault: fault.kind().word().to_owned() };
            Ok(Comparison { story: vec![story], step, ..comparison })
        };
        if fault == Fault::Stop && !path[at].is_background {
            let what = Circumstance::Stop(path[at].from.clone());
            drop(self.application.until_up(self.terms.within).await);
            return told(self.judge_under(scene, what, answer, earlier).await?, step);
        }
        let tries_ns = self.tries(&path, at);
        let has_restarted = |role: &String| {
            self.application
                .nodes(role)
                .into_iter()
                .any(|node| !processes.contains(&(node, control::process(node))))
        };
        let restarted = path.iter().map(|step| step.from.clone()).filter(has_restarted).collect();
        let mut comparison = self.judge_alone(scene, answer, (struck, earlier), restarted).await?;
        if let Disturbance::Fault { tries_ns: own, .. } = &mut comparison.disturbance {
            *own = tries_ns;
        }
        let is_silent = path[at].is_background && self.operations.has_silent_job(self.exchange(exchange));
        comparison.context.unseen.extend(
            is_silent.then(|| format!("the job of {} leaves nothing that can be seen", path[at].from)),
        );
        // Up to 0.7.0, only a role's last write got a power loss.
        comparison.setup.is_new_check |= fault == Fault::PowerLoss
            && path[at + 1..].iter().any(|later| {
                later.from == path[at].from
                    && (later.is_http() || later.is_lasting && !self.operations.is_routine(later))
            });
        // A store that forgets a commit does so for any request.
        let is_forgotten =
            fault == Fault::PowerLoss && comparison.verdict().is_some_and(|one| one.damage == Damage::Lost);
        let step = if is_forgotten { format!("a commit to {}", path[at].to) } else { step };
        told(comparison, step)
    }

    /// Sends the request of `scene` with the fault. Returns its answer and what had changed at the fault, if it comes to that step.
    async fn hit(
        &self,
        scene: &Scene<'_>,
        path: &[Step],
        at: usize,
        fault: Fault,
    ) -> Result<Option<(Answer, Vec<Entry>)>, Skip> {
        let application = &self.application;
        scene.begin().await?;
        match fault {
            // The loss of the restored rows would be taken for that of the request's.
            Fault::PowerLoss | Fault::CalleeCrashes => sleep(AWAY).await,
            Fault::ClockAhead => self.striker().step_clocks(&path[at].from, 1),
            _ => {}
        }
        let running = Vec::from_iter(self.striker().nodes().filter(|node| control::process(*node).is_some()));
        self.application.set_breakpoint(Address::of(path, at), fault.moment(), false);
        scene.park();
        let is_answered = Cell::new(false);
        let is_staged = fault == Fault::CrashBefore && self.can_stage_crash(&path[at]);
        let sending = async {
            let response = scene.send(0).await.filter(|_| !is_staged);
            is_answered.set(true);
            application.unpark();
            requests::answer(response.as_ref())
        };
        let striking = async {
            let held = self.application.until_held(scene.due(path, at) + AWAY).await;
            let (held, earlier) = (held?, scene.changes().await);
            sim::node::record(Fact::Strike { what: fault.describe(&path[at]) });
            application.wire.borrow_mut().recorder.fault(fault.describe(&path[at]));
            if !is_staged || !self.striker().stage_crash(held, &path[at..], &is_answered).await {
                self.striker().strike(path, at, fault, held).await;
            }
            Some(earlier)
        };
        let (answer, earlier) = join(sending, striking).await;
        // A late step is still the request's own work, and no reaction to the fault.
        let earlier = match earlier {
            Some(_) if fault == Fault::Late => Some(scene.changes().await),
            earlier => earlier,
        };
        if earlier.is_none() && fault == Fault::ClockAhead {
            self.striker().restart_on_time(&path[at].from, None).await;
        }
        // A program that ends at a broken connection, and that nothing restarts, is started by hand.
        running.into_iter().for_each(control::start);
        scene.settle().await;
        Ok(earlier.transpose()?.map(|earlier| (answer, earlier)))
    }

    /// The times at which the log has the call of step `at`, during an outage. Several calls of one kind would look like retries.
    fn tries(&self, path: &[Step], at: usize) -> Vec<u64> {
        let is_same = |step: &&Step| step.key == path[at].key;
        let is_single = path[at].is_http() && path.iter().filter(is_same).count() == 1;
        let wire = self.application.wire.borrow();
        let mut times_ns =
            Vec::from_iter(wire.steps.iter().filter(is_same).map(|step| step.at_ns).take(TRIES_MAX));
        let first_ns = times_ns.first().copied().unwrap_or(0);
        times_ns.retain(|at_ns| is_single && Duration::from_nanos(at_ns - first_ns) < OUTAGE);
        times_ns
    }

    /// Waits for the effects of the one request of `scene`, and sends it again if it had no success. `earlier` is what had changed
    /// at the fault, which came just after `struck`.
    async fn judge_alone(
        &self,
        mut scene: Scene<'_>,
        answer: Answer,
        (struck, earlier): (Duration, Vec<Entry>),
        restarted: BTreeSet<String>,
    ) -> Result<Comparison, Skip> {
        let (of_refusals, mut lasting) = (RefCell::default(), None);
        let compared = |scene: &Scene<'_>, first: &Outcome, retried: Option<&Outcome>| {
            let retry = retried.map(|retried| scene.trial(retried, |requests| requests > 0));
            let fault = Disturbance::Fault {
                earlier: earlier.clone(),
                retry,
                of_refusals: RefCell::clone(&of_refusals).into_inner(),
                lasting: None,
                tries_ns: Vec::new(),
            };
            scene.comparison(fault, scene.trial(first, |requests| requests < 2))
        };
        let (answers, begun, at_first) = (vec![Some(answer)], now(), scene.changes().await?);
        let is_success =
            scene.trial(&Outcome { answers: answers.clone(), entries: Vec::new() }, |_| true).is_success(0);
        let first = scene
            .outcome(answers, self.terms.within, is_success, |first| is_right(&compared(&scene, first, None)))
            .await?;
        let first = match is_success {
            true => scene.in_the_end(first, struck, |outcome| compared(&scene, outcome, None)).await,
            false => first,
        };
        self.silent.take().into_iter().for_each(tap::reset);
        // What happens every few minutes happens in a reference too, if that takes as long.
        let took = if scene.changes().await? == at_first { Duration::ZERO } else { now() - begun };
        self.striker().end_staged_crash().await;
        let (end, mut retried) = (scene.last_state(), None);
        if !is_success {
            retried = Some(
                self.retry(&scene, &first, |retried| is_right(&compared(&scene, &first, Some(retried))))
                    .await?,
            );
        }
        self.is_harmed
            .set(!scene.recovers(self.terms.within, |scene, outcome| compared(scene, outcome, None)).await);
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
        } else if self.only_shows_calls() {
            return Ok(compared(&scene, &first, retried.as_ref()));
        } else if !is_right(&compared(&scene, &first, retried.as_ref())) {
            if retried.is_some() {
                scene.record_reference(&Order::of(&[0, 0]), None).await?;
            }
            if !is_right(&compared(&scene, &first, retried.as_ref())) {
                scene.complete(&[], took).await?;
                if retried.is_some() {
                    of_refusals.replace(self.probe(scene.actors[0].exchange).await?.of_refusals);
                }
                scene.learn_start(restarted, &first).await?;
            }
        }
        let mut comparison = compared(&scene, &first, retried.as_ref());
        if let Disturbance::Fault { lasting: own, .. } = &mut comparison.disturbance {
            *own = lasting;
        }
        comparison.context.sequel = scene.sequel(&comparison, end).await;
        self.references.borrow_mut().has_worked(&scene.actors[0]);
        Ok(comparison)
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
        let outcome =
            scene.outcome(vec![Some(answer.clone())], self.terms.within, false, is_whole).await.ok()?;
        (!is_whole(&outcome)).then_some(answer)
    }

    /// Sends the request again after its `first` outcome, as its user would, until an answer settles it.
    async fn retry(
        &self,
        scene: &Scene<'_>,
        first: &Outcome,
        is_right: impl Fn(&Outcome) -> bool,
    ) -> Result<Outcome, Skip> {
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
        let (Ok(answer) | Err(answer)) = retry_until(self.terms.within * 8 / 3, attempt).await;
        scene.settle().await;
        // A worker may still be starting. What the first attempt has begun may be right beside what this one does.
        let wait = if scene.has_jobs() { LEASE / if is_begun { 4 } else { 1 } } else { Duration::ZERO };
        scene.outcome(vec![Some(answer)], wait, false, is_right).await
    }
}
