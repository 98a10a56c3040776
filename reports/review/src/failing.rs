//! Measures which events make a node fail.
//!
//! Each event is tried on one node, with other nodes switched off until the service needs this one. The node has failed if the
//! service is down. That depends on the stack and on the strength of the fault, so it can't be a property of the kind of fault.

use super::batch::{Batch, Ran, Watcher};
use super::figures::percent;
use super::file::{Event, Review};
use super::harm;
use super::outcome::Outcome;
use super::strata::Strata;
use anyhow::{Result, bail};
use scenarios::ScenarioError;
use sim::plan::Plan;
use std::collections::BTreeMap;

/// Tries per event; the majority decides.
const TRIES: u64 = 3;

/// Share of requests that may fail without any event.
pub const UNSERVED_MAX: f64 = 0.1;

/// Which events make nodes fail.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Failing {
    /// By role and event: whether nodes of that role fail when the event hits them.
    by_role: BTreeMap<String, BTreeMap<String, bool>>,
    /// Share of requests that fail without any event.
    pub unserved: f64,
}

/// The tries of one event on one role.
struct Trial {
    role: String,
    event: String,
    plans: Vec<Plan>,
    /// Whether requests fail without nodes of the role. If not, the end of the process counts as the failure.
    told: bool,
}

impl Failing {
    /// Tries every event of `review` on the roles of its claims.
    ///
    /// # Errors
    /// Those of [`Batch::run`], if a setting isn't one of the stack, and if many requests fail without any event.
    pub fn measure(review: &Review, batch: &Batch<'_>, watcher: &dyn Watcher) -> Result<Self> {
        let strata = Strata::new(review, batch.stack.as_ref());
        let roles = review.claimed_roles();
        let nodes = review.topology.plan_nodes();
        let of_role = |role: &str| -> Vec<String> {
            nodes.iter().filter(|node| node.role == role).map(|node| node.name.clone()).collect()
        };
        // Take one node after another off until the service is down: one less can be spared.
        let mut ladders: Vec<(&str, Vec<String>, Vec<Plan>)> = Vec::new();
        for role in roles {
            let names = of_role(role);
            let without = |down| {
                let gone: Vec<String> = names.iter().rev().take(down).cloned().collect();
                strata.without_power(&review.topology, &gone, review.base)
            };
            let plans = (0..=names.len()).map(without).collect::<Result<_, ScenarioError>>()?;
            ladders.push((role, names, plans));
        }
        let runs = batch.run(&ladders.iter().flat_map(|(_, _, plans)| plans).collect::<Vec<_>>(), watcher)?;
        let healthy = ladders.iter().filter_map(|(_, _, plans)| runs.of(plans.first()?)?.outcome());
        let unserved = unserved(review, &healthy.collect::<Vec<_>>())?;
        let mut trials = Vec::new();
        for (role, names, plans) in &ladders {
            let down = |plan: &Plan| runs.of(plan).and_then(Ran::outcome).is_some_and(|one| one.is_down());
            let spare = plans.iter().position(down).and_then(|first| first.checked_sub(1));
            let Some((node, others)) = names.split_first() else { continue };
            let gone: Vec<String> = others.iter().rev().take(spare.unwrap_or(0)).cloned().collect();
            for event in &review.events {
                let Some(place) = strata.place_on(event, role)? else { continue };
                let plans = (0..TRIES)
                    .map(|place| review.base.wrapping_add(place))
                    .map(|seed| strata.critical(event, &place, node, &gone, seed))
                    .collect::<Result<_, ScenarioError>>()?;
                let (role, event) = ((*role).to_owned(), event.name.clone());
                trials.push(Trial { role, event, plans, told: spare.is_some() });
            }
        }
        let runs = batch.run(&trials.iter().flat_map(|trial| &trial.plans).collect::<Vec<_>>(), watcher)?;
        let mut found = Self { unserved, ..Self::default() };
        for trial in &trials {
            let outcomes = trial.plans.iter().filter_map(|plan| runs.of(plan)?.outcome());
            let failed = outcomes.filter(|outcome| match trial.told {
                true => outcome.is_down(),
                false => outcome.share_exited(&trial.role, 1) > 0.5,
            });
            let fails = failed.count() * 2 > trial.plans.len();
            found.by_role.entry(trial.role.clone()).or_default().insert(trial.event.clone(), fails);
        }
        Ok(found)
    }

    /// Whether nodes of `role` fail when `event` hits them. A role without a claim wasn't measured; for it the others decide.
    pub fn fails(&self, event: &Event, role: &str) -> bool {
        let tried = |events: &BTreeMap<String, bool>| events.get(&event.name).copied();
        self.by_role.get(role).and_then(tried).unwrap_or_else(|| {
            let others: Vec<bool> = self.by_role.values().filter_map(tried).collect();
            if others.is_empty() { !harm::degrades(event.injection.kind) } else { others.contains(&true) }
        })
    }

    /// Whether `event` was measured and makes no node fail.
    pub fn spares_all(&self, event: &Event) -> bool {
        let mut tried = self.by_role.values().filter_map(|events| events.get(&event.name)).peekable();
        tried.peek().is_some() && tried.all(|fails| !fails)
    }
}

/// The share of requests that fail in `healthy` runs, which have no event. A review needs a service that works.
fn unserved(review: &Review, healthy: &[&Outcome]) -> Result<f64> {
    if healthy.iter().any(|outcome| outcome.submitted == 0) {
        bail!(
            "without any event, no request is sent, so up can't be told from down: name a `client` in `topology.workload`"
        );
    }
    let unserved = healthy.iter().map(|outcome| outcome.settled_share()).fold(0.0, f64::max);
    if unserved > UNSERVED_MAX {
        bail!(
            "without any event, {} of requests are not served within {}: raise `run.served-within`, lower the load, or add nodes. \
             If the service is still starting, raise `run.at`; if it doesn't start, `hogwash run` of its scenario says why",
            percent(unserved),
            sim::duration_text::readable(review.run.served_within_ns)
        );
    }
    Ok(unserved)
}
