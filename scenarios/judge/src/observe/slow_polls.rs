//! Workers that look for jobs too seldom for the usual watch of the idle system.
//!
//! Their work belongs to the request that has left it, and would else fall into some outcomes and references by chance.

use super::Application;
use super::idle::POLL_MAX_NS;
use super::step::Step;
use crate::clock::now;
use crate::service::Kind;
use crate::stores::Snapshot;
use sim::history::NodeIndex;
use sim::time::sleep;
use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// The longest further watch, which shows a poll once a minute twice.
const WATCH_MAX: Duration = Duration::from_secs(125);
/// The calls of one look for jobs come within this time.
const LOOK: Duration = Duration::from_secs(1);

/// A rare look for rows or jobs that aren't there. It may take jobs, or only sweep up after faults.
pub(super) struct SlowPoll {
    step: Step,
    period: Duration,
    /// Whether it has found work after a request; `None` until it had the chance.
    finds_work: Cell<Option<bool>>,
}

/// The longest pause between the `times` of a poll, if they are of several looks.
fn period(times: &[u64]) -> Option<Duration> {
    times.windows(2).map(|pair| Duration::from_nanos(pair[1] - pair[0])).max().filter(|pause| *pause > LOOK)
}

/// Whether these `times` of a poll on one node are all of one look.
fn is_single(times: &[u64]) -> bool {
    times.first().zip(times.last()).is_none_or(|(first, last)| Duration::from_nanos(last - first) <= LOOK)
}

impl Application {
    /// The workers that have queried a database so far.
    pub(super) fn querying_workers(&self) -> BTreeSet<String> {
        let wire = self.wire.borrow();
        let is_server = |role: &String| {
            self.nodes(role).into_iter().any(|node| crate::programs::kind(node) == Some(Kind::Server))
        };
        let roles = BTreeSet::from_iter(wire.steps.iter().filter(|step| step.is_sql).map(|step| &step.from));
        roles.into_iter().filter(|role| wire.is_worker(role) && is_server(role)).cloned().collect()
    }

    /// Goes on watching the idle system until each poll of a database has a period, and each of the `workers` has a poll.
    pub(super) async fn learn_slow_polls(&mut self, workers: &BTreeSet<String>) {
        let is_open = || {
            let polls = &self.wire.borrow().idle.polls;
            workers.iter().any(|worker| polls.keys().all(|(role, _)| role != worker))
                || polls.values().any(|(step, times)| step.is_sql && times.values().all(|own| is_single(own)))
        };
        let end = now() + WATCH_MAX;
        while is_open() && now() < end {
            sleep(LOOK).await;
        }
        let wire = self.wire.borrow();
        // A call that blocks gets its job at once, however long it waits without one.
        let returns = |(step, times): &&(Step, BTreeMap<NodeIndex, Vec<u64>>)| {
            step.is_sql
                || times
                    .values()
                    .flatten()
                    .min()
                    .is_some_and(|first| is_single(&[step.at_ns.min(*first), *first]))
        };
        let slow = wire.idle.polls.values().filter(returns).filter_map(|(step, times)| {
            let period = times.values().filter_map(|own| period(own)).max()?;
            (period > Duration::from_nanos(POLL_MAX_NS)).then(|| SlowPoll {
                step: step.clone(),
                period,
                finds_work: Cell::new(None),
            })
        });
        self.slow_polls = slow.collect();
    }

    /// Waits for each slow poll of a table to which the request in the log has added a row, unless it has proved to be a sweep.
    pub(super) async fn await_slow_polls(&self, catalogue: &Snapshot) {
        let has_step = |is_it: &dyn Fn(&Step) -> bool| self.wire.borrow().steps.iter().any(is_it);
        let is_fed = |SlowPoll { step: poll, finds_work, .. }: &SlowPoll| {
            let tables = poll.tables(catalogue);
            let adds = |step: &Step| match step.is_sql {
                true => step.words.contains("INSERT") && !step.targets(catalogue).is_disjoint(&tables),
                false => step.to == poll.to && poll.objects.iter().any(|key| step.objects.contains(key)),
            };
            finds_work.get() != Some(false) && has_step(&|step| step.is_write && adds(step))
        };
        // One worker may leave a job for the next.
        let mut open = Vec::from_iter(&self.slow_polls);
        while let Some(at) = open.iter().position(|poll| is_fed(poll)) {
            let SlowPoll { step: poll, period, finds_work } = open.remove(at);
            let works = |step: &Step| step.is_write && step.is_unasked && step.from == poll.from;
            let end = now() + *period + LOOK;
            while !has_step(&works) && now() < end {
                sleep(LOOK).await;
            }
            finds_work.set(finds_work.get().max(Some(has_step(&works))));
            if !open.is_empty() {
                self.until_quiet(LOOK).await;
            }
        }
    }

    /// How long a job may wait for one of the slow polls that take jobs.
    pub(super) fn slow_poll(&self) -> Duration {
        let takers = self.slow_polls.iter().filter(|poll| poll.finds_work.get() == Some(true));
        takers.map(|poll| poll.period).max().unwrap_or_default()
    }
}
