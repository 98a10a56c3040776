//! Makes experiments in a running system, one after the other.

mod conflicts;
mod faults;
mod list;
mod races;
mod repeats;
mod rivals;
mod scene;
mod screen;

use crate::observe::Application;
use crate::observe::operations::Operations;
use crate::observe::recording::Exchange;
use crate::{Failure, Shell, Study, settings};
use invariants::effects::ALL_AIMS;
use invariants::outcomes::{Comparison, Part};
use list::{Kind, Listed};
use scene::{Actor, Order, Scene};
use sim::history::Fact;
use sim::stack::{Deployment, Task};
use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

/// The pauses before each scene once the application has answered 429: they outlast the usual windows of rate limits.
const PAUSES: [Duration; 3] = [Duration::ZERO, Duration::from_secs(11), Duration::from_secs(61)];

/// Why an experiment has no result.
#[derive(Clone, Debug)]
enum Obstacle {
    /// There is nothing to test.
    Void(String),
    /// A request doesn't work in its own state, or a store fails. A new run may help, as when a token has expired.
    Spent(String),
    /// A rate limit refuses requests.
    Limited,
}

/// A system with its recording.
pub(crate) struct Lab {
    application: Application,
    operations: Operations,
    accepted: BTreeSet<String>,
    /// How long after a fault an effect may be missing.
    within: Duration,
    /// An index into [`PAUSES`].
    pause: Cell<usize>,
    /// Whether a fault has left the system so that later experiments would be blamed.
    is_harmed: Cell<bool>,
    /// By exchange.
    probed: RefCell<BTreeMap<usize, rivals::Probed>>,
    /// Set in a run whose failures are confirmed by another.
    screen: Option<screen::Screen>,
}

impl Lab {
    pub(crate) async fn open(
        deployment: Arc<Deployment>,
        ready: Task,
        shell: &Shell,
    ) -> Result<Self, Failure> {
        let accepted = settings::accepted(&deployment).map_err(Failure::Unusable)?;
        let within = settings::within(&deployment);
        let mut application = Application::new(deployment);
        ready.await;
        let recording = application.record(shell).await?;
        let operations = Operations::new(recording, &mut application);
        let (pause, is_harmed, probed) = Default::default();
        Ok(Self { application, operations, accepted, within, pause, is_harmed, probed, screen: None })
    }

    /// Lists the experiments with those operations that work again once the stores are restored.
    pub(crate) async fn study(&self) -> Study {
        let Operations { all, exchanges, names, notes, .. } = &self.operations;
        let mut study = Study { notes: notes.clone(), ..Study::default() };
        study.links.extend(self.application.wire.borrow().pairs.iter().cloned());
        if self.application.store_roles.is_empty() {
            study.notes.push(
                "no experiment is made with the recorded requests: that takes PostgreSQL, MySQL or Redis"
                    .to_owned(),
            );
            return study;
        }
        let mut lost = BTreeSet::new();
        for (index, operation) in all.iter().enumerate() {
            let exchange = operation.exchanges[0];
            match self.insist(async || self.replay(exchange).await).await {
                Ok(()) if operation.is_write => {
                    study.operations.push((operation.name.clone(), exchanges[exchange].summary()))
                }
                Ok(()) => {}
                Err(obstacle) => {
                    study.notes.push(format!(
                        "no experiment is made with {}: {}",
                        operation.name,
                        obstacle.words()
                    ));
                    lost.insert(index);
                }
            }
        }
        let writes = exchanges
            .iter()
            .zip(names)
            .filter(|(one, _)| one.request.method != "GET" && one.response.status < 400);
        let (seen, unseen): (Vec<(&Exchange, &String)>, Vec<_>) =
            writes.partition(|(exchange, _)| !exchange.entries.is_empty());
        let unseen = BTreeSet::from_iter(
            unseen
                .into_iter()
                .map(|(_, name)| name)
                .filter(|name| seen.iter().all(|(_, other)| other != name)),
        );
        study
            .operations
            .extend(unseen.into_iter().map(|name| (name.clone(), "no effect that can be seen".to_owned())));
        let is_kept = |one: &Listed| {
            !lost.contains(&one.operation) && one.kind.other().is_none_or(|other| !lost.contains(&other))
        };
        study.experiments.extend(list::all(self).into_iter().filter(is_kept).map(|listed| listed.experiment));
        study
    }

    /// Checks that a request does again what it did in the recording.
    async fn replay(&self, exchange: usize) -> Result<(), Obstacle> {
        let recorded = &self.operations.exchanges[exchange];
        let mut scene =
            Scene::new(self, recorded.before.clone(), vec![Actor::recorded(self, exchange)]).without_reads();
        let outcome = scene.serial(&Order::of(&[0])).await?;
        let is_repeated = |part: &Part| outcome.entries.iter().any(|entry| entry.part == *part);
        match recorded.entries.is_empty() || recorded.entries.iter().any(|entry| is_repeated(&entry.part)) {
            true => Ok(()),
            false => Err(Obstacle::Spent(scene::elsewhere("it changes nothing"))),
        }
    }

    /// Makes the experiments that `ids` names, until the system no longer works or the load is over.
    pub(crate) async fn make_all(&self, ids: &str) {
        let all = list::all(self);
        let ids: Vec<&str> = match ids {
            ALL_AIMS => all.iter().map(|listed| listed.experiment.id.as_str()).collect(),
            _ => ids.lines().map(str::trim).filter(|id| !id.is_empty()).collect(),
        };
        for (position, id) in ids.into_iter().enumerate() {
            if self.is_harmed.get() || sim::fault::are_over() {
                return;
            }
            let result = match all.iter().find(|listed| listed.experiment.id == id) {
                Some(listed) => self.insist(async || self.make(listed).await).await,
                None => Err(Obstacle::Void("this run's recording has no such step or operation".to_owned())),
            };
            let experiment = id.to_owned();
            sim::node::record(match result {
                Ok(comparison) => Fact::Compare {
                    experiment,
                    json: serde_json::to_string(&comparison).expect("it has no maps"),
                },
                Err(Obstacle::Spent(_)) if position > 0 => return,
                Err(obstacle) => Fact::Untested {
                    experiment,
                    reason: obstacle.words(),
                    is_void: matches!(obstacle, Obstacle::Void(_)),
                },
            });
        }
    }

    async fn make(&self, Listed { operation, kind, .. }: &Listed) -> Result<Comparison, Obstacle> {
        let operation = &self.operations.all[*operation];
        let mut worst = races::Worst::default();
        let ended = match kind {
            Kind::AtOnce => self.at_once(&mut worst, operation).await,
            Kind::OtherValues => self.with_other_values(&mut worst, operation).await,
            Kind::AtOnceLater => self.at_once_later(&mut worst, operation).await,
            Kind::Scarce => self.at_the_limit(&mut worst, operation).await,
            Kind::With(other) => self.with(&mut worst, operation, &self.operations.all[*other]).await,
            Kind::During(other) => self.during(&mut worst, operation, &self.operations.all[*other]).await,
            Kind::Twice => return self.twice(operation.exchanges[0]).await,
            Kind::Fault(exchange, at, fault) => return self.with_fault(*exchange, *at, *fault).await,
        };
        worst.finish(ended)
    }

    /// Tries `attempt` more slowly while a rate limit refuses it.
    async fn insist<T>(&self, attempt: impl AsyncFn() -> Result<T, Obstacle>) -> Result<T, Obstacle> {
        loop {
            match attempt().await {
                Err(Obstacle::Limited) if self.pause.get() + 1 < PAUSES.len() => {
                    self.pause.set(self.pause.get() + 1)
                }
                result => {
                    self.pause.set(0);
                    return result;
                }
            }
        }
    }
}

impl Obstacle {
    fn words(&self) -> String {
        match self {
            Self::Void(why) | Self::Spent(why) => why.clone(),
            Self::Limited => {
                "it gets status 429, even after a minute: raise the rate limit for the test".to_owned()
            }
        }
    }
}
