//! A scene: some requests, the state in which they are sent, and what each serial order makes of them.

mod jobs;
mod late;
mod outcome;
mod recovery;
mod references;

pub(super) use jobs::REST_MAX;

use super::volatile::Volatile;
use super::{Lab, Skip};
use crate::clock::{first, now};
use crate::observe::exchange::Exchange;
use crate::observe::step::Step;
use crate::observe::wire::{Held, Moment};
use crate::requests::{self, Trace};
use crate::stores::Snapshot;
use decode::{HttpRequest, HttpResponse};
use invariants::outcomes::{Change, Comparison, Entry, Part, Reference, STATUS, Sequel};
use sim::net::tap;
use sim::time::sleep;
use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::time::Duration;

/// The least time between two repeats of a reference, so that times in whole seconds differ.
pub(super) const APART: Duration = Duration::from_millis(1100);
/// How long each call waits in a slow repeat, so that measured durations differ.
pub(super) const SLOW: Duration = Duration::from_millis(30);
/// How long no step must happen before a restore.
const AFTER_READS: Duration = Duration::from_millis(100);
/// The most later reads of a scene.
const READS_MAX: usize = 2;

/// A request of a scene.
#[derive(Clone, PartialEq)]
pub(super) struct Actor {
    /// Index of the recorded request that this actor sends or varies.
    pub(super) exchange: usize,
    pub(super) request: HttpRequest,
}

impl Actor {
    pub(super) fn recorded(lab: &Lab, exchange: usize) -> Self {
        Self { exchange, request: lab.operations.exchanges[exchange].request.clone() }
    }
}

/// Some of the actors, one after the other.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Order {
    actors: Vec<usize>,
    /// Whether their jobs wait until the last has its answer.
    defers_jobs: bool,
}

impl Order {
    pub(super) fn of(actors: &[usize]) -> Self {
        Self { actors: actors.to_vec(), defers_jobs: false }
    }

    pub(super) fn deferring(actors: &[usize]) -> Self {
        Self { defers_jobs: true, ..Self::of(actors) }
    }

    /// Whether it has each actor that `is_needed`.
    pub(super) fn has_all(&self, count: usize, is_needed: impl Fn(usize) -> bool) -> bool {
        (0..count).all(|actor| self.actors.contains(&actor) || !is_needed(actor))
    }

    fn words(&self, count: usize, are_equal: bool) -> String {
        let letters = Vec::from_iter(self.actors.iter().map(|actor| letter(*actor))).join(", then ");
        let letters = if are_equal { "one after the other".to_owned() } else { letters };
        match (count, self.actors.len()) {
            (_, 0) => "no request".to_owned(),
            (1, 1) => "the request alone, without faults".to_owned(),
            (1, _) => "the request sent twice".to_owned(),
            (_, 1) if are_equal => "one alone".to_owned(),
            (_, 1) => format!("{letters} alone"),
            _ if self.defers_jobs => format!("{letters}, then their jobs"),
            _ => letters,
        }
    }
}

pub(super) fn letter(actor: usize) -> &'static str {
    ["A", "B"][actor]
}

/// What the request `name` shows.
pub(super) fn shown(name: &str, response: Option<&HttpResponse>) -> Entry {
    let mut fields = response.map(requests::values).unwrap_or_default();
    fields.push((STATUS.to_owned(), response.map(|response| response.status.to_string())));
    Entry { part: Part::Read(name.to_owned()), change: Change::Added, fields, before: Vec::new() }
}

/// Why a request that behaves like this can't be repeated.
pub(super) fn elsewhere(behaviour: &str) -> String {
    format!(
        "after the stores are restored, {behaviour}, so it depends on time, or on state that hogwash can't restore"
    )
}

/// Whether nothing is wrong that a person should look at.
pub(super) fn is_right(comparison: &Comparison) -> bool {
    comparison.verdict().is_none_or(|verdict| !verdict.is_finding())
}

/// What the actors of a scene do in serial order.
#[derive(Clone, serde::Serialize, serde::Deserialize)]
pub(super) struct Usual {
    /// The steps of each when it comes first.
    pub(super) paths: Vec<Vec<Step>>,
    /// Its steps when it comes second.
    pub(super) later_paths: Vec<Vec<Step>>,
    /// The longest that each has waited for its answer.
    pub(super) durations: Vec<Duration>,
    /// The roles whose jobs fail.
    pub(super) failing: BTreeSet<String>,
}

pub(super) struct Scene<'a> {
    pub(super) lab: &'a Lab,
    pub(super) state: Rc<Snapshot>,
    pub(super) actors: Vec<Actor>,
    /// The reads of the recording that may show what the actors change.
    pub(super) reads: Vec<usize>,
    /// Set if the second actor names what the first one makes.
    trace: Option<RefCell<Trace>>,
    /// Each with the time of its last repeat.
    pub(super) references: Vec<(Order, Reference, Duration)>,
    /// Their slow repeats. One holds until the next minute, which a value may show.
    slowed: Vec<(Order, Duration)>,
    /// Those of its outcomes so far, each with the order of its reference.
    pub(super) sequels: Vec<(Order, Sequel)>,
    pub(super) usual: Usual,
    /// Set if its attempts are [branches](super::exact).
    pub(super) exact: Option<Volatile>,
    /// The stores at its latest outcome.
    last_state: RefCell<Rc<Snapshot>>,
    /// Whether releases up to 0.7.0 never raced its actors in its state.
    pub(super) is_new_check: bool,
    is_limited: Cell<bool>,
    /// Whether its last request in serial order has got one.
    has_server_error: bool,
    /// What its programs change whenever they start, and its requests don't.
    pub(super) of_start: Vec<Entry>,
    /// See [`Context::doubts`](invariants::outcomes::Context::doubts).
    pub(super) doubts: BTreeMap<String, String>,
}

impl<'a> Scene<'a> {
    pub(super) fn new(lab: &'a Lab, state: Rc<Snapshot>, actors: Vec<Actor>) -> Self {
        let (reads, paths) = (reads(lab, &actors), vec![Vec::new(); actors.len()]);
        Self {
            lab,
            usual: Usual {
                later_paths: paths.clone(),
                paths,
                durations: vec![Duration::ZERO; actors.len()],
                failing: BTreeSet::new(),
            },
            exact: None,
            slowed: Vec::new(),
            sequels: Vec::new(),
            last_state: state.clone().into(),
            is_new_check: false,
            state,
            actors,
            reads,
            trace: None,
            references: Vec::new(),
            is_limited: Cell::new(false),
            has_server_error: false,
            of_start: Vec::new(),
            doubts: BTreeMap::new(),
        }
    }

    pub(super) fn without_reads(self) -> Self {
        self.with_reads(Vec::new())
    }

    pub(super) fn with_reads(self, reads: Vec<usize>) -> Self {
        Self { reads, ..self }
    }

    pub(super) fn traced(self) -> Self {
        Self { trace: Some(RefCell::default()), ..self }
    }

    pub(super) fn recorded(&self, actor: usize) -> &'a Exchange {
        &self.lab.operations.exchanges[self.actors[actor].exchange]
    }

    pub(super) fn name(&self, actor: usize) -> &'a str {
        &self.lab.operations.names[self.actors[actor].exchange]
    }

    /// How long `actor` takes in serial order. Of equal ones, only the first does all the work there.
    pub(super) fn duration(&self, actor: usize) -> Duration {
        self.usual.durations[actor].max(self.usual.durations[if self.are_equal() { 0 } else { actor }])
    }

    /// Puts its state back, and fills the caches that its actors must invalidate.
    pub(super) async fn begin(&self) -> Result<(), Skip> {
        let Lab { application, operations, throttle, .. } = self.lab;
        if self.exact.is_some() {
            application.wire.borrow_mut().clear();
            return Ok(());
        }
        sleep(throttle.pause()).await;
        self.reset_clocks().await;
        // The reads of the last scene may have started work.
        application.until_quiet(AFTER_READS).await;
        application.restore(&self.state).await.map_err(Skip::NeedsFreshRun)?;
        self.forget().await?;
        let fills = |read: &&usize| {
            let is_fill = |step: &Step| step.is_write && !step.is_sql;
            operations.exchanges[**read].path.iter().any(is_fill)
                && self
                    .actors
                    .iter()
                    .all(|actor| operations.names[actor.exchange] != operations.names[**read])
        };
        for read in self.reads.iter().filter(fills) {
            drop(application.send(&operations.exchanges[*read].request).await);
        }
        application.wire.borrow_mut().clear();
        self.trace.iter().for_each(|trace| drop(trace.take()));
        Ok(())
    }

    pub(super) async fn send(&self, actor: usize) -> Option<HttpResponse> {
        let (Actor { request, .. }, recorded) = (&self.actors[actor], self.recorded(actor));
        let traced = match recorded.label.callback.as_ref().filter(|_| actor == 1 && self.trace.is_some()) {
            Some((cause, callback)) if *cause == self.actors[0].exchange => {
                callback.after(&self.lab.application.wire.borrow().served())
            }
            _ => None,
        };
        let traced = traced.or_else(|| self.trace.as_ref().map(|trace| trace.borrow().apply(request)));
        let sent = traced.as_ref().unwrap_or(request);
        let response = self.lab.application.send_as(actor, sent, &recorded.path).await?;
        self.trace.iter().for_each(|trace| trace.borrow_mut().learn(request, &recorded.response, &response));
        self.is_limited.set(self.is_limited.get() || response.status == 429);
        Some(response)
    }

    /// Whether `actor` is a recorded request in its recorded state.
    pub(super) fn is_in_recorded_state(&self, actor: usize) -> bool {
        let recorded = self.recorded(actor);
        Rc::ptr_eq(&self.state, &recorded.before) && self.actors[actor].request == recorded.request
    }

    /// Whether it has the same request twice, so that one order stands for both.
    pub(super) fn are_equal(&self) -> bool {
        self.trace.is_none() && matches!(&self.actors[..], [one, other] if one.request == other.request)
    }
}

/// Does `work` while each call waits for as long as `delay` says at that time.
pub(super) async fn delayed<T>(
    lab: &Lab,
    delay: impl Fn(Duration) -> Duration,
    work: impl Future<Output = T>,
) -> T {
    delaying(lab, |step| !step.is_background, |_| delay(now()), work).await
}

/// Does `work` while each call that `is_slow` waits for its `delay`.
pub(super) async fn delaying<T>(
    lab: &Lab,
    is_slow: impl Fn(&Step) -> bool + 'static,
    delay: impl Fn(&Held) -> Duration,
    work: impl Future<Output = T>,
) -> T {
    let application = &lab.application;
    application.wire.borrow_mut().trap =
        Some(Box::new(move |step, moment| moment == Moment::Call && is_slow(step)));
    let releasing = async {
        loop {
            if let Some(held) = application.held(lab.terms.within).await {
                sim::control::after(delay(&held), move || tap::release(held.stream));
            }
        }
    };
    let result = first(work, releasing).await;
    application.clear_breakpoint().into_iter().for_each(|held| tap::release(held.stream));
    result
}

/// The reads that come next after the first actor, among those of a table that the actors write, or else of a cache.
fn reads(Lab { operations, .. }: &Lab, actors: &[Actor]) -> Vec<usize> {
    let written =
        BTreeSet::from_iter(actors.iter().flat_map(|actor| &operations.accesses[actor.exchange].writes));
    let is_of_written =
        |read: &usize| operations.accesses[*read].reads.iter().any(|table| written.contains(table));
    let is_of = |read: &usize| {
        let exchange = &operations.exchanges[*read];
        exchange.is_read() && (is_of_written(read) || exchange.path.iter().any(|step| !step.is_sql))
    };
    let first = actors.iter().map(|actor| actor.exchange).min().unwrap_or(0);
    let mut names = BTreeSet::new();
    let mut next = Vec::from_iter((first..operations.exchanges.len()).chain((0..first).rev()).filter(is_of));
    // With sessions in Redis, every read asks a cache.
    next.sort_by_key(|read| !is_of_written(read));
    next.into_iter().filter(|read| names.insert(&operations.names[*read])).take(READS_MAX).collect()
}
