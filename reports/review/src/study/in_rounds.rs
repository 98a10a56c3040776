//! Runs a study in [rounds](crate::rounds), and lets its strata share runs and boots.

use super::{Study, mitigations};
use crate::alike;
use crate::batch::{Batch, Runs, Watcher};
use crate::compose::Seen;
use crate::file::{Claim, Measure, Review};
use crate::rounds::{self, Counted, End, FIRST};
use crate::strata::{Origin, Strata, Stratum};
use anyhow::Result;
use scenarios::{library, partitions};
use sim::plan::Plan;
use sim::stack::Stack;
use std::collections::BTreeMap;
use std::sync::atomic::Ordering;

impl Study<'_> {
    /// Makes plans equal that differ only in what their runs can't notice, so that they run once. Plans of a cluster also get a
    /// boot, from which their runs branch.
    #[must_use]
    pub fn sharing_runs(mut self) -> Self {
        self.shares_runs = true;
        self.share_runs();
        self
    }

    fn share_runs(&mut self) {
        let stack = self.strata.stack;
        if self.shares_runs {
            self.plans_mut().for_each(|plan| simplify(plan, stack));
        }
    }

    /// Runs a few seeds of each stratum, and then more of those that keep a claim open, up to the planned seeds. The study keeps
    /// only the plans that it has asked for.
    ///
    /// # Errors
    /// Those of [`Batch::run`].
    pub fn run_in_rounds(&mut self, batch: &Batch<'_>, watcher: &dyn Watcher) -> Result<Runs> {
        let planned = Vec::from_iter(self.growing().map(|stratum| stratum.plans.clone()));
        self.growing().for_each(|stratum| stratum.plans.truncate(if is_rare(stratum) { 1 } else { FIRST }));
        self.shorten_rare_mitigated();
        let strict = Review { confidence: rounds::stricter(self.review.confidence), ..self.review.clone() };
        let judge = Study::empty(Strata::with(&strict, self.strata.stack, self.strata.failing.clone()));
        let run = |study: &Self, runs| {
            batch.resume(runs, study.plans().into_iter().map(|plan| (plan, None)), watcher)
        };
        let mut runs = run(self, Runs::default())?;
        while !batch.stop.load(Ordering::Relaxed) && !watcher.is_late() {
            let useful = self.useful(&judge, &planned, &runs);
            if useful.is_empty() {
                if self.pair_rare_losses(&runs)? {
                    runs = run(self, runs)?;
                }
                break;
            }
            // Strata with the same fault must keep the same runs.
            for (stratum, all) in self.growing().zip(&planned) {
                let is_own = |(plan, _): &&(Plan, usize)| {
                    all.first().is_some_and(|own| alike::have_same_faults(own, plan))
                };
                let seeds = useful
                    .iter()
                    .filter(is_own)
                    .map(|(_, seeds)| *seeds)
                    .fold(stratum.plans.len(), usize::max);
                stratum.plans = all[..seeds.min(all.len())].to_vec();
            }
            runs = run(self, runs)?;
        }
        let seeds = self.shared.iter().map(|one| one.plans.len() as u64).filter(|seeds| *seeds > 0);
        self.seeds = seeds.clone().sum::<u64>().div_ceil(seeds.count().max(1) as u64);
        Ok(runs)
    }

    /// The strata that rounds add to.
    fn growing(&mut self) -> impl Iterator<Item = &mut Stratum> {
        let Self { shared, shared_rest, private, private_rest, past, .. } = self;
        [shared, shared_rest, private, private_rest, past].into_iter().flatten()
    }

    /// The strata to grow in the next round, each by its first plan and its new number of seeds.
    fn useful(&self, judge: &Study<'_>, planned: &[Vec<Plan>], runs: &Runs) -> Vec<(Plan, usize)> {
        let may_grow = |one: &Stratum| {
            let all = [&self.shared, &self.shared_rest, &self.private, &self.private_rest, &self.past];
            let mut all = all.into_iter().flatten().zip(planned);
            all.any(|(stratum, all)| std::ptr::eq(stratum, one) && stratum.plans.len() < all.len())
        };
        // No run narrows a guess.
        let basis = self.without_guesses(judge, runs);
        let of_claim = |claim: &Claim| {
            let (part, measure) = (basis.counted(claim), claim.measure);
            // Harm that is rare is sought where a shared cause takes all the replicas that the claim relies on.
            let is_suspect = |one: &Seen<'_>| {
                let takes =
                    |outcome| self.strata.down_at_once(one.stratum, outcome, &claim.role) >= claim.failures;
                one.stratum.event.is_some() && one.known().any(takes)
            };
            let by_hours = measure == Measure::Downtime && claim.promise.is_none();
            let useful = |end| {
                let counts = |one: &Seen<'_>| may_grow(one.stratum) && (end != End::Find || is_suspect(one));
                rounds::most_useful(&part.seen, Counted { measure, by_hours }, end, counts)
            };
            let times_most = self.review.seeds.div_ceil(FIRST as u64);
            let open = rounds::open_end(|times| part.judged(claim, times), claim.target, times_most);
            open.map(useful).unwrap_or_default().into_iter().map(|one| one.stratum)
        };
        let of_claims = |are_promises: bool| {
            self.review
                .claims
                .iter()
                .filter(move |claim| claim.promise.is_some() == are_promises)
                .flat_map(of_claim)
        };
        // A run that wasn't made yet may agree with the report.
        let past = self.past.iter().zip(self.past_outages(runs));
        let past = past
            .filter(|(stratum, answer)| may_grow(stratum) && answer.compared.iter().any(|one| !one.agrees));
        let mut all = Vec::from_iter(of_claims(false).chain(past.map(|(stratum, _)| stratum)));
        // A promise takes long to judge, and the runs for the other claims may decide it too.
        if all.is_empty() {
            all.extend(of_claims(true));
        }
        all.into_iter().map(|one| (one.plans[0].clone(), rounds::grown(one.plans.len()))).collect()
    }

    /// Gives mitigations all the seeds of each stratum that loses data in only some runs, since their few might miss those. Returns
    /// whether there is one.
    fn pair_rare_losses(&mut self, runs: &Runs) -> Result<bool> {
        let is_mixed = |one: &Seen<'_>| {
            [true, false].iter().all(|loses| one.known().any(|run| (run.lost > 0) == *loses))
        };
        let mixed = Seen::all(&self.shared, runs).into_iter().filter(is_mixed);
        let seeds =
            BTreeMap::from_iter(mixed.map(|one| (one.stratum.name.clone(), one.outcomes.len() as u64)));
        if seeds.is_empty() || self.mitigated.is_empty() {
            return Ok(false);
        }
        self.strata.seeds_least = seeds;
        self.unmitigated = mitigations::strata_of(&self.strata, &self.review.topology)?;
        self.mitigated = mitigations::all(&self.strata)?;
        self.shorten_rare_mitigated();
        self.share_runs();
        Ok(true)
    }

    fn shorten_rare_mitigated(&mut self) {
        let all = self.mitigated.iter_mut().flat_map(|(_, strata)| strata).chain(&mut self.unmitigated);
        all.filter(|stratum| is_rare(stratum)).for_each(|stratum| stratum.plans.truncate(1));
    }
}

/// Whether it is too rare to matter beside a shared cause, so that it begins with one run.
fn is_rare(stratum: &Stratum) -> bool {
    matches!(stratum.origin, Origin::Coincidence(..))
}

/// Takes from `plan` the name of its only fault, and the domains that only faults look at. Its faults name their nodes.
fn simplify(plan: &mut Plan, stack: &dyn Stack) {
    if let [fault] = &mut plan.faults[..] {
        crate::strata::forget_cause(fault);
    }
    // A user's own stack may read any domain.
    if plan.is_programs() || stack.name() == library::BUILT_IN_FOR {
        plan.nodes.iter_mut().for_each(|node| node.domains.retain(|kind, _| partitions::is_network(kind)));
    }
    if let Some(booted) = scenarios::trunk::with_boot(plan, stack) {
        *plan = booted;
    }
}
