//! Makes experiments in a running system, one after the other.

mod aftermath;
mod callbacks;
mod circumstances;
mod conditions;
mod conflicts;
mod context;
mod exact;
mod failovers;
mod faults;
mod first_use;
mod footprints;
mod fresh;
mod generators;
mod harmful;
mod lab;
mod lasting;
mod list;
mod memory;
mod midway;
mod overload;
mod poison;
mod preconditions;
mod promises;
mod races;
mod released;
mod repeats;
mod report;
mod rivals;
mod scene;
mod schedule;
mod screen;
mod shared;
mod startup;
mod states;
mod steady;
mod strikes;
mod study;
mod throttle;
mod unpromised;
mod volatile;
mod without_cache;

pub(crate) use strikes::{UNAVAILABLE, refuse};

pub(crate) use lab::Lab;
pub(crate) use startup::Interruption;

use crate::lesson::Focus;
use crate::settings;
use crate::timeline::Timelines;
use catalogue::is_alias;
use invariants::effects::ALL_AIMS;
use invariants::outcomes::Comparison;
use list::{Kind, Listed};
use rivals::Rivals;
use serde::Deserialize;
use sim::history::Fact;
use sim::net::tap;
use std::collections::BTreeSet;

/// Why an experiment has no result.
#[derive(Clone, Debug, serde::Serialize, serde::Deserialize)]
enum Skip {
    /// There is nothing to test.
    NotApplicable(String),
    /// A request doesn't work in its own state, or a store fails. A new run may help, as when a token has expired.
    NeedsFreshRun(String),
    /// A rate limit refuses requests.
    RateLimited,
}

impl Lab {
    /// Makes the experiments that `ids` names, until the system no longer works. `all` ends with the load.
    pub(crate) async fn make_all(&self, ids: &str) {
        let all = &self.listed;
        let mut named = Vec::from_iter(ids.lines().map(str::trim).filter(|id| !id.is_empty()));
        if ids == ALL_AIMS {
            let mut rng = sim::node::stream("aims");
            named = all
                .iter()
                .filter(|listed| !listed.is_spare())
                .map(|listed| listed.experiment.id.as_str())
                .collect();
            // A short run would miss a broken rule that comes late.
            let broken = BTreeSet::from_iter(
                all.iter().flat_map(|one| &one.experiment.broken_rules).map(String::as_str),
            );
            named.sort_by_cached_key(|id| (!broken.contains(id), rng.next_u64()));
        }
        for (position, id) in named.into_iter().enumerate() {
            // The recording may outlast a short scenario, and what is named must still be made.
            if self.is_harmed.get() || ids == ALL_AIMS && sim::fault::are_over() {
                return;
            }
            let listed = all.iter().find(|listed| listed.experiment.id == id);
            let result = match listed
                .or_else(|| all.iter().find(|listed| is_alias(&listed.experiment.aliases, id)))
            {
                Some(Listed { kind: Kind::Rules, operation, .. }) => {
                    self.promises().record(id, &self.operations.all[*operation]);
                    continue;
                }
                Some(Listed { kind: Kind::WithoutCache, operation, .. }) => {
                    let Err(obstacle) = self.without_cache(id, &self.operations.all[*operation]).await else {
                        continue;
                    };
                    Err(obstacle)
                }
                Some(listed) => self.attempt(listed, position == 0).await.map(|one| self.json(&one)),
                None => self.make_lasting(id).await,
            };
            let experiment = id.to_owned();
            record(match result {
                Ok(json) => Fact::Compare { experiment, json },
                Err(Skip::NeedsFreshRun(_)) if position > 0 => return,
                Err(obstacle) => obstacle.fact(experiment),
            });
        }
    }

    fn json(&self, comparison: &Comparison) -> String {
        self.application.wire.borrow().recorder.json(comparison)
    }

    /// Makes one experiment. If it `is_first` in its run, a fresh run wouldn't help it.
    async fn attempt(&self, listed: &Listed, is_first: bool) -> Result<Comparison, Skip> {
        let recorded = self.exchange(self.operations.all[listed.operation].exchanges[0]);
        if !is_first && recorded.has_job() {
            // Workers that an earlier experiment has released together poll in step, and would race in the references.
            let timer = recorded.label.timer.min(settings::longest_timer(&self.application.deployment));
            self.application.stagger_polls(timer).await;
        }
        let make = async || {
            let at = async |focus: Option<&Focus>| {
                self.retry_if_rate_limited(async || self.make(listed, focus.cloned()).await).await
            };
            // The code may have changed since, so only a failure there is enough. Between versions, a mild one counts too.
            if let Some(focus) = self.lesson.focus.get(&listed.experiment.id)
                && let Ok(comparison) = at(Some(focus)).await
                && let Some(verdict) = comparison.verdict()
                && (verdict.severity.fails()
                    || self.application.is_compared() && verdict.is_finding()
                    || self.only_shows_calls())
            {
                return Ok(comparison);
            }
            at(None).await
        };
        let result =
            match self.check_operations([listed.operation].into_iter().chain(listed.kind.other())).await {
                Ok(()) => match make().await {
                    Err(Skip::NeedsFreshRun(_)) if is_first && self.regains(listed).await => make().await,
                    result => result,
                },
                Err(obstacle) => Err(obstacle),
            };
        let operation = &self.operations.all[listed.operation];
        let result = match (result, &listed.kind) {
            (Err(obstacle @ Skip::NeedsFreshRun(_)), Kind::Race(Rivals::AtOnce)) if is_first => {
                self.at_once_with_memory(operation).await.ok_or(obstacle)
            }
            (result, _) => result,
        };
        result.or_else(|obstacle| self.not_judged(operation).ok_or(obstacle))
    }

    async fn make(
        &self,
        Listed { operation, kind, .. }: &Listed,
        focus: Option<Focus>,
    ) -> Result<Comparison, Skip> {
        let operation = &self.operations.all[*operation];
        let mut worst = match (focus, kind) {
            (None, Kind::Race(_)) if self.application.is_compared() && !self.only_shows_calls() => {
                races::Worst::of_all_schedules()
            }
            (focus, _) => races::Worst::at(focus),
        };
        let first = operation.exchanges[0];
        self.application.front.pinned.take();
        self.application.wire.borrow_mut().recorder.begin_experiment();
        let ended = match kind {
            Kind::Race(rivals) => self.race(&mut worst, operation, *rivals).await,
            Kind::Early => self.early(&mut worst, operation).await,
            Kind::Redelivered => self.redelivered(&mut worst, operation).await,
            Kind::Overtaken(other) => {
                self.overtaken(&mut worst, operation, &self.operations.all[*other]).await
            }
            Kind::Midway(reads) => return self.read_midway(first, reads).await,
            Kind::Twice => return self.twice(first).await,
            Kind::Again => return self.again(first).await,
            Kind::Fault { exchange, at, fault } => {
                return self.with_fault(*exchange, Some(*at), *fault).await;
            }
            Kind::Keyless(fault) => return self.with_fault(first, None, *fault).await,
            Kind::After(prelude) => return self.after_prelude(first, prelude).await,
            Kind::Replicas => return self.at_each_replica(first).await,
            Kind::Warm(later) => return self.when_warm(first, later).await,
            Kind::Text(kind) => return self.with_text(first, *kind).await,
            Kind::PartlyRefused(exchange) => return self.partly_refused(*exchange).await,
            Kind::Burst => return self.burst(first).await,
            Kind::Start => return Ok(self.started_at_once()),
            Kind::Rules | Kind::WithoutCache => {
                return Err(Skip::NotApplicable("it makes no comparison".to_owned()));
            }
        };
        let ended = async {
            ended?;
            self.race_with_memory(&mut worst).await
        }
        .await;
        let recorder = &mut self.application.wire.borrow_mut().recorder;
        recorder.focus = worst.focus.take();
        recorder.other_schedules = worst.other_schedules(ended.is_ok());
        worst.finish(ended)
    }

    /// Tries `attempt` more slowly while a rate limit refuses it.
    async fn retry_if_rate_limited<T>(&self, attempt: impl AsyncFn() -> Result<T, Skip>) -> Result<T, Skip> {
        loop {
            let result = attempt().await;
            if result.is_err() {
                // What it holds would hinder the next one.
                self.silent.take().into_iter().for_each(tap::reset);
                self.striker().end_staged_crash().await;
                self.application.unpark();
            }
            if !(matches!(result, Err(Skip::RateLimited)) && self.throttle.slow_down()) {
                self.throttle.reset();
                return result;
            }
        }
    }
}

impl Skip {
    fn fact(&self, experiment: String) -> Fact {
        Fact::Untested { experiment, reason: self.words(), is_void: matches!(self, Self::NotApplicable(_)) }
    }

    fn words(&self) -> String {
        match self {
            Self::NotApplicable(why) | Self::NeedsFreshRun(why) => why.clone(),
            Self::RateLimited => {
                "it gets status 429, even after a minute: raise the rate limit for the test".to_owned()
            }
        }
    }
}

/// Records what came of an experiment.
fn record(fact: Fact) {
    crate::secrets::record_with(fact, &|json| {
        Comparison::deserialize(json).is_ok()
            && Timelines::deserialize(json).is_ok()
            && json.get("strain").is_none_or(|strain| crate::strain::Strain::deserialize(strain).is_ok())
    });
}
