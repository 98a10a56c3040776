//! Requests pile up at a callee that is slow. Once it answers again, the system must recover.
//!
//! Pools, threads and workers are counts, so this needs no model of CPU time, and no lasting load.
//!
//! To build a pile, hogwash holds back all calls of one replica to a database or cache, or one kind of call to a service. It
//! doubles the number of concurrent requests until no further one reaches that call, as happens when a pool is full. It stops
//! at 64 requests for each process, or 256 in all. Requests with a password stop at 12, since hashing is costly. Then the
//! callee answers again, and the application must recover. Only the calls that background jobs make to a service stay
//! unanswered, since a job has no user who would hang up.

mod budget;
mod crowd;
mod endings;
mod single;

use super::subject::Subject;
use crate::explore::aftermath::{Found, Kind, Listed, Report, harm};
use crate::explore::{Lab, Skip};
use crate::observe::step::{Kind as StepKind, Step};
use crate::programs;
use crate::strain::Dependency;
use futures_util::future::join_all;
use invariants::effects::Damage;
use invariants::outcomes::{Disturbance, Lasting};
use sim::time::timeout;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// The operations that pile up at each store of a role by default, and the further ones that take a second connection there.
const PER_STORE: usize = 2;
const NESTED_MAX: usize = 4;
/// The most unrelated reads that are sent while a callee fails.
const BYSTANDERS_MAX: usize = 4;
/// How long a request may wait for nothing.
const STUCK: Duration = Duration::from_secs(5);

impl Lab {
    /// The subject in the ID of the pile at `step`. It names no statement, so other versions have it too.
    pub(in crate::explore) fn pile_subject(&self, step: &Step) -> String {
        let link = format!("{}>{}", step.from, step.callee());
        if self.is_to_store(step) { link } else { format!("{link}:{}", step.words) }
    }

    pub(in crate::explore) fn pile_question(&self, step: &Step) -> String {
        let Step { from, words, .. } = step;
        match self.is_to_store(step) {
            true => format!("the calls of {from} pile up at {}", step.callee()),
            false => format!("the calls {words} of {from} pile up at {}", step.callee()),
        }
    }

    /// The indexes of one step of `exchange` for each store and each call to a service: the first, or one within a transaction.
    pub(in crate::explore) fn calls_of(&self, exchange: usize) -> Vec<usize> {
        let path = &self.exchange(exchange).path;
        let mut all = Vec::from_iter(0..path.len());
        all.retain(|at| !matches!(path[*at].kind, StepKind::Take | StepKind::Disk));
        all.sort_by_key(|at| (path[*at].is_background, path[*at].holds.is_empty()));
        let mut ids = BTreeSet::new();
        all.retain(|at| ids.insert(self.pile_subject(&path[*at])));
        all
    }

    /// What the recording shows of that step.
    pub(in crate::explore) fn dependency(&self, exchange: usize, at: usize) -> Dependency {
        let step = &self.exchange(exchange).path[at];
        let nodes = self.application.nodes(&step.from);
        Dependency {
            operation: self.operations.names[exchange].clone(),
            role: step.from.clone(),
            callee: step.callee().to_owned(),
            call: if self.is_to_store(step) { String::new() } else { step.words.clone() },
            is_job: step.is_background,
            holds: step.holds.clone(),
            replicas: nodes.into_iter().filter(|node| programs::is_running(*node)).count(),
            ..Dependency::default()
        }
    }

    /// Each operation has all its piles. Those that another operation stands for are rare.
    pub(in crate::explore) fn listed_piles(&self, examples: &[usize]) -> Vec<Listed> {
        let of_example = |index: &usize| std::iter::repeat(*index).zip(self.calls_of(*index));
        let mut all = Vec::from_iter(examples.iter().flat_map(of_example));
        all.sort_by_cached_key(|(index, at)| {
            let recorded = self.exchange(*index);
            let step = &recorded.path[*at];
            let is_unfit = self.has_password(*index) || recorded.request.method == "DELETE";
            let calls = recorded.path.iter().filter(|other| other.to == step.to).count();
            (step.holds.is_empty(), self.is_to_store(step), is_unfit, Reverse(calls))
        });
        let mut counts = BTreeMap::<_, usize>::new();
        let listed = |(index, at): (usize, usize)| {
            let step = &self.exchange(index).path[at];
            let most = match step.is_sql && !step.is_background {
                true if step.holds.is_empty() && self.has_password(index) => 1,
                true if step.holds.is_empty() => PER_STORE,
                true => NESTED_MAX,
                false => 1,
            };
            let count = counts.entry((self.pile_subject(step), &step.holds, step.is_background)).or_default();
            *count += 1;
            let mut listed = self.brief(index, Kind::Pile(at), *count > most);
            listed.experiment.roles = vec![step.from.clone(), step.to.clone()];
            listed
        };
        all.into_iter().map(listed).collect()
    }

    pub(in crate::explore) async fn with_pile(&self, exchange: usize, at: usize) -> Result<Report, Skip> {
        let subject = Subject::learn(self, exchange).await?;
        let step = &self.exchange(exchange).path[at];
        let mut report = subject.report(Lasting::Pile(step.callee().to_owned()));
        let (usual, calls) = subject.traced(subject.afresh()).await;
        if usual.status() == Some(429) {
            return Err(Skip::NotApplicable("a rate limit lets too few requests through".to_owned()));
        } else if !usual
            .path
            .iter()
            .any(|own| own.key == step.key || self.is_to_store(step) && own.to == step.to)
        {
            return Err(Skip::NotApplicable("only its first request makes that call".to_owned()));
        } else if step.is_background && !subject.repeated.has(step) && subject.end_of_job().is_none() {
            return Err(Skip::NotApplicable(
                "a repeat of its request makes no job, so none pile up".to_owned(),
            ));
        }
        let call =
            calls.into_iter().find(|event| event.call.as_ref().is_some_and(|call| call.key == step.key));
        report.timeline.extend(call);
        let mut pile = Pile {
            lab: self,
            subject: &subject,
            step,
            usual_calls: usual.path.iter().filter(|own| own.key == step.key).count().max(1),
            patience: STUCK + usual.took,
            bystanders: Vec::new(),
            row: self.dependency(exchange, at),
            found: Vec::new(),
        };
        if let Err(why) = pile.make().await {
            report.not_judged(why);
            self.is_harmed.set(true);
        }
        // Jobs may be retried much later.
        self.is_harmed.set(self.is_harmed.get() || !subject.is_whole() || subject.recorded.has_job());
        report.comparison.story.extend(pile.summary());
        report.strain.get_or_insert_default().dependencies.push(pile.row);
        report.add_all(pile.found);
        Ok(report)
    }
}

impl Report {
    /// Adds the worst last, since the story is about that.
    fn add_all(&mut self, mut all: Vec<Found>) {
        all.sort_by_cached_key(|found| {
            let mut alone = self.comparison.clone();
            if let Disturbance::Aftermath { harms, .. } = &mut alone.disturbance {
                *harms = vec![found.harm.clone()];
            }
            alone.verdict().map(|verdict| Reverse(verdict.differences[0].reason))
        });
        all.into_iter().for_each(|found| _ = self.add(found));
    }
}

/// One operation, and one of its callees.
struct Pile<'a> {
    lab: &'a Lab,
    subject: &'a Subject<'a>,
    step: &'a Step,
    /// How often an undisturbed request takes that step.
    usual_calls: usize,
    /// The time without progress after which requests are stuck.
    patience: Duration,
    /// The reads that work, and don't use the callee.
    bystanders: Vec<usize>,
    row: Dependency,
    found: Vec<Found>,
}

impl Pile<'_> {
    /// An error says why it can't be judged.
    async fn make(&mut self) -> Result<(), String> {
        self.choose_bystanders().await;
        // The pile comes first: a failed call may end a program, or open a circuit breaker.
        if self.pile_up().await? && !self.step.is_background {
            self.lab.application.front.pinned.take();
            self.single_requests().await;
            self.other_endings().await;
        }
        Ok(())
    }

    async fn choose_bystanders(&mut self) {
        let mut all = self.lab.examples();
        all.retain(|index| {
            let other = self.lab.exchange(*index);
            other.is_read()
                && other.server == self.subject.recorded.server
                && other.path.iter().all(|step| step.callee() != self.step.callee())
        });
        // One without any step tells full workers from an empty pool.
        let plain = all.iter().copied().find(|index| self.lab.exchange(*index).path.is_empty());
        all.sort_by_key(|index| (Some(*index) != plain, self.lab.exchange(*index).path.is_empty()));
        all.truncate(BYSTANDERS_MAX);
        self.bystanders = all;
        let failing = self.failing_bystanders(STUCK / 5).await;
        self.bystanders.retain(|index| !failing.contains(index));
    }

    async fn failing_bystanders(&self, within: Duration) -> Vec<usize> {
        let fails = async |index: &usize| {
            let answer = timeout(within, self.lab.application.send(&self.lab.exchange(*index).request)).await;
            (!matches!(answer, Ok(Ok(response)) if response.status < 500)).then_some(*index)
        };
        join_all(self.bystanders.iter().map(fails)).await.into_iter().flatten().collect()
    }

    fn names(&self, exchanges: &[usize]) -> BTreeSet<String> {
        exchanges.iter().map(|index| self.lab.operations.names[*index].clone()).collect()
    }

    /// Notes a harm that has hit this number of `replicas`.
    fn note(&mut self, damage: Damage, sentence: String, replicas: usize) {
        let subject = match damage {
            Damage::Fails => self.subject.name,
            Damage::NoTimeout | Damage::RetryStorm | Damage::Starved => self.step.callee(),
            _ => &self.step.from,
        };
        self.found.push(self.subject.found(harm(damage, subject, sentence), &self.step.from, replicas));
    }

    fn summary(&self) -> Option<String> {
        let piled = self.row.piled?;
        Some(match self.row.fills {
            Some(fills) => format!("of {piled} requests, each replica lets {fills} get to the call"),
            None => format!("the pile-up ends at {piled} requests, which show no bound"),
        })
    }
}

fn listed(names: &BTreeSet<String>) -> String {
    Vec::from_iter(names.iter().map(String::as_str)).join(", ")
}

fn milliseconds(time: Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}
