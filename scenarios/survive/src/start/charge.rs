//! Makes a cost profile part of a system's plan, once the run without faults has measured one.

use super::Start;
use crate::costs::{Costs, Measured, Source, are_charged, core_of, real};
use crate::journal::Journal;
use crate::roles::{self, Role};
use crate::system::System;
use crate::{SECOND_NS, setting};
use anyhow::Result;
use programs::costs::{self, Enough, Meter};
use scenarios::costs::Profile;
use scenarios::runner::{self, Options};
use sim::plan::Plan;
use sim::text::length;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

/// A profile is out of date if a role needs this many times more or less. A busy host measures up to half as much again.
const CHANGED: f64 = 2.5;
/// Smaller differences never count: in the CPU time of all requests of a run without faults, and in that of a start.
const DEMAND_NS: u64 = 100_000_000;
const START_NS: u64 = 500_000_000;
/// A guessed load uses at most this share of a core on each node, and the least load of a survey.
const BUSY_MOST: f64 = 0.3;
const RATE_LEAST: f64 = 0.5;
/// From this share on, a team's own load gets a warning.
const BUSY_WARNING: f64 = 0.6;

impl System<'_> {
    /// Makes a profile part of the plan. A load that `is_guessed` is lowered if the system couldn't bear it.
    pub fn charge(
        &mut self,
        start: &mut Start,
        source: Source,
        is_guessed: bool,
        journal: &Journal,
    ) -> Result<()> {
        if source != Source::None {
            self.warm_up(&mut start.costs.measured)?;
        }
        let fresh = Profile(start.costs.measured.measurement.profile());
        let with = |profile: &Profile, start: &mut Start| self.charged(profile, start, is_guessed);
        let (profile, path) = match source {
            _ if fresh.0.is_empty() => return Ok(()),
            Source::None => {
                (self.plan, _) = with(&Profile::default(), start);
                return Ok(());
            }
            Source::File(path) if path.exists() => (Profile::read(&path)?, path),
            Source::File(path) => (fresh.keep(&path)?, path),
            Source::Baseline(profile) => remember(profile, journal.profile_path())?,
            Source::Store => {
                let known = Profile::read(&journal.profile_path())
                    .ok()
                    .filter(|known| journal.is_open() || self.changes(known, &fresh, start).is_empty());
                remember(known.unwrap_or_else(|| fresh.clone()), journal.profile_path())?
            }
        };
        let changes = self.changes(&profile, &fresh, start);
        let (plan, warning) = with(&profile, start);
        if !changes.is_empty() {
            start.warnings.push(format!(
                "the cost profile is out of date, or from another host: {}",
                changes.join("; ")
            ));
        }
        start.warnings.extend(warning);
        (self.plan, start.costs.profile) = (plan, Some((profile, path)));
        Ok(())
    }

    /// Measures again with many more requests, if JIT compilers need them.
    fn warm_up(&self, measured: &mut Measured) -> Result<()> {
        let Some(plan) = &measured.warming else { return Ok(()) };
        let (meter, stop) = (Meter::detailed(), Arc::<AtomicBool>::default());
        let enough = Enough::new(meter.clone(), self.campaign.stop.clone(), stop.clone()).warming(plan);
        self.limited(&stop, |limits| {
            let options = Options {
                observers: vec![Box::new(meter.clone()), Box::new(enough)],
                limits,
                ..Options::default()
            };
            runner::run(plan, self.stack, options)
        })??;
        measured.measurement.warm_with(meter.finish(plan));
        Ok(())
    }

    /// The plan with `profile`, and a warning if its load is high.
    fn charged(&self, profile: &Profile, start: &mut Start, is_guessed: bool) -> (Plan, Option<String>) {
        let mut plan = self.plan.clone();
        profile.apply(&mut plan.settings);
        if !are_charged(&plan) {
            return (plan, None);
        }
        plan.settings.insert(costs::FROM.to_owned(), format!("{}ns", start.ready_ns));
        let factor: u64 = setting(&plan, costs::FACTOR).parse().unwrap_or(1);
        let Costs { measured, request_ns, .. } = &mut start.costs;
        let demand = measured.demand_ns(&plan);
        *request_ns = demand.values().sum::<u64>().saturating_mul(factor) / measured.requests.max(1);
        let span_ns = (measured.busy.end - measured.busy.start).max(SECOND_NS);
        let share = |role: Role| {
            let most_ns = role.nodes.iter().filter_map(|node| demand.get(node)).max().copied().unwrap_or(0);
            (real(most_ns.saturating_mul(factor)) / real(span_ns) / core_of(&plan, &role), role.name)
        };
        let busiest = roles::serving(&plan, &self.idle)
            .into_iter()
            .map(share)
            .max_by(|one, other| one.0.total_cmp(&other.0));
        let (mut share, role) = busiest.unwrap_or_default();
        let high = format!("the clients' requests need {:.0} % of the core that {role} has", share * 100.0);
        if !is_guessed || share <= BUSY_MOST {
            return (plan, (share >= BUSY_WARNING).then_some(high));
        }
        while share > BUSY_MOST && plan.workload.rate_per_s >= 2.0 * RATE_LEAST {
            (share, plan.workload.rate_per_s) = (share / 2.0, plan.workload.rate_per_s / 2.0);
        }
        let rate = plan.workload.rate_per_s;
        (
            plan,
            Some(format!("{high}, so the load is lowered to {rate:.1}/s; `rate` under `x-hogwash` sets it")),
        )
    }

    /// The roles that need much more or less than `known` says.
    fn changes(&self, known: &Profile, fresh: &Profile, start: &Start) -> Vec<String> {
        let measured = &start.costs.measured;
        let [before, now] = [known, fresh].map(|profile| {
            let mut plan = self.plan.clone();
            profile.apply(&mut plan.settings);
            measured.demand_ns(&plan)
        });
        let differ = |one: u64, other: u64, least_ns| {
            one.abs_diff(other) >= least_ns && real(one.max(other)) > CHANGED * real(one.min(other))
        };
        let mut changes = Vec::new();
        for Role { name, nodes, .. } in roles::serving(&self.plan, &self.idle) {
            let [before, now] =
                [&before, &now].map(|demand| nodes.iter().filter_map(|node| demand.get(node)).sum::<u64>());
            if differ(before, now, DEMAND_NS) {
                let [before, now] = [before, now].map(|all_ns| length(all_ns / measured.requests.max(1)));
                changes.push(format!("{name} needs {now} for a request, not {before}"));
            }
            let (before, now) = (known.start_ns(&name), fresh.start_ns(&name));
            changes.extend(
                differ(before, now, START_NS)
                    .then(|| format!("{name} needs {} to start, not {}", length(now), length(before))),
            );
        }
        changes
    }
}

/// Keeps `profile` in the store, so that the same question gets the same answer again.
fn remember(profile: Profile, path: PathBuf) -> Result<(Profile, PathBuf)> {
    if Profile::read(&path).is_ok_and(|known| known == profile) {
        return Ok((profile, path));
    }
    let _ = std::fs::remove_file(&path);
    profile.keep(&path)?;
    Ok((profile, path))
}
