//! What came before a request must not matter: restarts, broken connections, refusals, and the replica that has served it.

use super::rivals::subjects;
use super::scene::{Actor, Scene, is_right};
use super::strikes::{AWAY, GRACE, start_again};
use super::{Lab, Skip};
use crate::clock::{now, retry_until};
use crate::observe::exchange::Exchange;
use crate::observe::idle::START;
use crate::observe::step::Address;
use crate::observe::wire::Moment;
use crate::requests::vary::{self, Place};
use crate::{fields, requests};
use decode::HttpRequest;
use futures_util::future::join;
use invariants::outcomes::{
    Answer, Circumstance, Comparison, Disturbance, Entry, Outcome, Part, Reference, Trial,
};
use sim::control;
use sim::net::tap;
use sim::time::sleep;
use std::collections::BTreeSet;
use std::time::Duration;

/// How long programs get to notice that a role is back. A broker can't be asked whether it is.
const AFTER_RESTART: [Duration; 2] = [Duration::from_secs(8), Duration::from_secs(20)];
/// The connections that break for each replica: more than a usual pool has.
const BREAKS: usize = 24;
/// After this many requests that don't come to the step, no more connections break.
const MISSES_MAX: usize = 4;
/// The most operations that are refused before a request, and the most reads that follow one.
const REFUSED_MAX: usize = 4;
const READS_MAX: usize = 3;

#[derive(Clone, Debug)]
pub(super) enum Prelude {
    /// This role restarts while all is idle.
    Restart(String),
    /// The first role starts while the second is down.
    LateStore(String, String),
    /// The connection breaks before the step with this index, in many requests.
    Broken(usize),
    Refusals,
}

impl Lab {
    pub(super) async fn after_prelude(&self, exchange: usize, prelude: &Prelude) -> Result<Comparison, Skip> {
        let (scene, application) = (self.alone(Actor::recorded(self, exchange)).await?, &self.application);
        let running = Vec::from_iter(self.striker().nodes().filter(|node| control::process(*node).is_some()));
        scene.begin().await?;
        let story = match prelude {
            Prelude::Restart(role) => self.restart(role, None).await,
            Prelude::LateStore(role, store) => self.restart(store, Some(role)).await,
            Prelude::Broken(at) => self.break_often(&scene, *at).await?,
            Prelude::Refusals => self.refuse().await,
        };
        let what = match prelude {
            Prelude::Restart(role) | Prelude::LateStore(_, role) => Circumstance::Restart(role.clone()),
            Prelude::Broken(_) | Prelude::Refusals => Circumstance::Requests,
        };
        running.into_iter().for_each(control::start);
        drop(application.until_up(self.terms.within).await);
        let end = now() + self.terms.within;
        let is_patient = matches!(prelude, Prelude::Broken(_) | Prelude::LateStore(..));
        let answer = loop {
            match prelude {
                // A restore would wait for the locks of a transaction that a refusal has left open.
                Prelude::Refusals => {
                    // What no recorded request changes, such as a log of errors, has no bearing on it.
                    let recorded = || self.operations.exchanges.iter().flat_map(|one| &one.entries);
                    let changes = scene.changes().await?;
                    if let Some(entry) = changes.iter().find(|one| recorded().any(|own| own.part == one.part))
                    {
                        return Err(Skip::NotApplicable(format!(
                            "refused requests change {} too",
                            entry.part.name()
                        )));
                    }
                }
                _ => scene.begin().await?,
            }
            scene.park();
            let answer = requests::answer(scene.send(0).await.as_ref());
            // A proxy or a circuit breaker may take a while to trust it again.
            if !(is_patient && answer.is_open() && now() < end) {
                break answer;
            }
            scene.settle().await;
            sleep(AWAY).await;
        };
        let earlier = scene.changes().await?;
        scene.settle().await;
        let story = vec![format!("{story}, and then the request gets {}", answer.words())];
        Ok(Comparison { story, ..self.judge_under(scene, what, answer, earlier).await? })
    }

    /// Waits for the effects of the request of `scene`, which has got `answer` with the changes `earlier`. The references get the recorded request.
    pub(super) async fn judge_under(
        &self,
        mut scene: Scene<'_>,
        what: Circumstance,
        answer: Answer,
        earlier: Vec<Entry>,
    ) -> Result<Comparison, Skip> {
        let with_reads = what != Circumstance::Text && !answer.is_open();
        let within = if answer.is_open() { Duration::ZERO } else { self.terms.within };
        let restarted =
            if let Circumstance::Stop(role) = &what { [role.clone()].into() } else { BTreeSet::new() };
        let disturbance = Disturbance::Circumstance { what, earlier };
        let compared = |scene: &Scene<'_>, outcome: &Outcome| {
            scene.comparison(disturbance.clone(), scene.trial(outcome, |_| true))
        };
        let (begun, steps) = (now(), self.application.logged());
        let observed = scene
            .outcome(vec![Some(answer)], within, with_reads, |outcome| is_right(&compared(&scene, outcome)))
            .await?;
        if !is_right(&compared(&scene, &observed)) {
            let took = if self.application.logged() > steps { now() - begun } else { Duration::ZERO };
            self.is_harmed.set(!scene.recovers(self.terms.within / 4, compared).await);
            if !self.is_harmed.get() {
                scene.complete(&[], took).await?;
                scene.learn_start(restarted, &observed).await?;
            }
        }
        Ok(compared(&scene, &observed))
    }

    /// Restarts `role` as an operator does. While it is down, the role `user` restarts too.
    async fn restart(&self, role: &str, user: Option<&String>) -> String {
        let application = &self.application;
        let (own, users) =
            (application.nodes(role), user.map(|user| application.nodes(user)).unwrap_or_default());
        for node in own.iter().chain(&users) {
            control::ask_to_stop(*node, GRACE);
        }
        for node in &users {
            start_again(*node).await;
        }
        sleep(if user.is_some() { GRACE } else { Duration::ZERO }).await;
        for node in own {
            start_again(node).await;
        }
        drop(retry_until(START, async || application.snapshot(false).await).await);
        sleep(AFTER_RESTART[usize::from(!application.store_roles.contains(role))]).await;
        match user {
            Some(user) => format!("{user} starts while {role} is down"),
            None => format!("{role} restarts while all is idle"),
        }
    }

    async fn break_often(&self, scene: &Scene<'_>, at: usize) -> Result<String, Skip> {
        let (application, path) = (&self.application, &scene.recorded(0).path);
        let (most, mut broken, mut missed) = (BREAKS * application.nodes(&path[at].from).len().min(3), 0, 0);
        while broken < most && missed < MISSES_MAX {
            self.application.set_breakpoint(Address::of(path, at), Moment::Call, false);
            let reset = async { application.held(AWAY).await.map(|held| tap::reset(held.stream)) };
            let (response, was_reset) = join(scene.send(0), reset).await;
            application.clear_breakpoint();
            *if was_reset.is_some() { &mut broken } else { &mut missed } += 1;
            // It has tried again by itself, so the next request needs the old state.
            if response.is_some_and(|response| response.status < 400) && scene.begin().await.is_err() {
                break;
            }
        }
        if broken == 0 {
            return Err(Skip::NotApplicable("the request doesn't come to that step".to_owned()));
        }
        Ok(format!("{broken} connections of {} to {} break", path[at].from, path[at].to))
    }

    /// The requests of some writes, for things that don't exist.
    pub(super) fn refusable(&self) -> Vec<HttpRequest> {
        let writes = self.operations.all.iter().filter(|operation| operation.is_write);
        writes
            .filter_map(|operation| missing(self.exchange(operation.exchanges[0])))
            .take(REFUSED_MAX)
            .collect()
    }

    async fn refuse(&self) -> String {
        let all = self.refusable();
        for request in &all {
            // Each replica gets one.
            for _ in 0..2 * self.application.front.count() {
                drop(self.application.send(request).await);
            }
        }
        format!(
            "{} are sent for things that don't exist",
            Vec::from_iter(all.iter().map(requests::kind)).join(", ")
        )
    }

    /// The reads that follow an exchange, before the next write.
    pub(super) fn reads_after(&self, exchange: usize) -> Vec<usize> {
        let later = exchange + 1..self.operations.exchanges.len();
        let mut kinds = BTreeSet::new();
        let reads = later.take_while(|read| requests::is_read(&self.exchange(*read).request));
        reads.filter(|read| kinds.insert(&self.exchange(*read).request.target)).take(READS_MAX).collect()
    }

    /// Sends a request to one replica, and reads it back there and at another.
    pub(super) async fn at_each_replica(&self, exchange: usize) -> Result<Comparison, Skip> {
        let (recorded, front) = (self.exchange(exchange), &self.application.front);
        let (replicas, reads) =
            (self.application.replicas(recorded.server.as_ref()), self.reads_after(exchange));
        let (own, other) = (&replicas[0], &replicas[replicas.len() - 1]);
        let scene = Scene::new(self, recorded.before.clone(), vec![Actor::recorded(self, exchange)]).traced();
        // What another role serves isn't at these addresses.
        let scene = scene.with_reads(
            reads.into_iter().filter(|read| self.exchange(*read).server == recorded.server).collect(),
        );
        if scene.reads.is_empty() && !self.reads_after(exchange).is_empty() {
            return Err(Skip::NotApplicable("another role serves the reads after it".to_owned()));
        }
        let read_at = async |replica, within, is_right: &dyn Fn(&Outcome) -> bool| {
            front.pinned.replace(Option::clone(replica));
            scene.begin().await?;
            scene.read().await;
            front.pinned.replace(own.clone());
            let answer = requests::answer(scene.send(0).await.as_ref());
            scene.settle().await;
            front.pinned.replace(Option::clone(replica));
            if answer.status != Some(recorded.response.status) {
                return Err(Skip::NotApplicable(format!("at a single replica, it gets {}", answer.words())));
            }
            scene.outcome(vec![Some(answer)], within, true, is_right).await
        };
        let mut repeats = Vec::new();
        let compared = |repeats: &[Outcome], observed: &Outcome| {
            let references = vec![Reference::new("a read at the same replica", repeats.to_vec())];
            let disturbance = Disturbance::Circumstance { what: Circumstance::Replica, earlier: Vec::new() };
            scene.comparison(disturbance, only_reads(Trial { observed: observed.clone(), references }))
        };
        for _ in 0..2 {
            repeats.push(read_at(own, Duration::ZERO, &|_| true).await?);
            sleep(AWAY).await;
        }
        let observed =
            read_at(other, self.terms.within, &|outcome| is_right(&compared(&repeats, outcome))).await?;
        if !is_right(&compared(&repeats, &observed)) {
            // What only names the replica differs at the other one too, if the request goes there.
            front.pinned.replace(other.clone());
            scene.begin().await?;
            let answers = vec![Some(requests::answer(scene.send(0).await.as_ref()))];
            scene.settle().await;
            repeats.push(scene.outcome(answers, Duration::ZERO, true, |_| true).await?);
        }
        let name = |replica: &Option<(String, u16)>| {
            replica.clone().map_or("one replica".to_owned(), |(node, _)| node)
        };
        let story = vec![format!("the request goes to {}, and is read back at {}", name(own), name(other))];
        Ok(Comparison { story, ..compared(&repeats, &observed) })
    }
}

/// Its request for a thing that doesn't exist.
pub(super) fn missing(exchange: &Exchange) -> Option<HttpRequest> {
    let is_id = |(place, value): &(Place, String)| matches!(place, Place::Segment(_)) && fields::is_id(value);
    let named = subjects(exchange).into_iter().map(|subject| (subject.place, subject.key));
    let (place, value) = vary::values(&exchange.request).into_iter().filter(is_id).chain(named).next()?;
    Some(vary::with(&exchange.request, &place, &vary::other(&value, 70_001)))
        .filter(|other| *other != exchange.request)
}

/// `trial` with only what reads show.
fn only_reads(mut trial: Trial) -> Trial {
    let repeats = trial.references.iter_mut().flat_map(|reference| &mut reference.repeats);
    for outcome in repeats.chain([&mut trial.observed]) {
        outcome.entries.retain(|entry| matches!(entry.part, Part::Read(_)));
    }
    trial
}
