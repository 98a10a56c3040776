//! What the simulated columns of claims follow from. Claims differ mostly in their targets, so each figure is computed once for all.

use super::Study;
use super::periods::Drawn;
use crate::answer::Figure;
use crate::batch::Runs;
use crate::compose::{self, Seen};
use crate::file::{Claim, Measure, Period};
use crate::outcome::Outcome;
use crate::strata::Stratum;
use std::cell::{OnceCell, RefCell};
use std::collections::BTreeMap;

/// All that goes wrong under one assumption, such as independent failures.
pub(super) struct Basis<'s> {
    /// With planned maintenance.
    pub(super) all: Part<'s>,
    unplanned: Part<'s>,
    pub(super) planned: Part<'s>,
}

impl<'s> Basis<'s> {
    pub(super) fn of(study: &'s Study<'s>, strata: [&'s [Stratum]; 2], runs: &'s Runs) -> Self {
        Self::some_of(study, strata, runs, |_| true)
    }

    /// The same of only the strata that `count`.
    pub(super) fn some_of(
        study: &'s Study<'s>,
        strata: [&'s [Stratum]; 2],
        runs: &'s Runs,
        counts: impl Fn(&Stratum) -> bool,
    ) -> Self {
        let mut all = strata.map(|strata| Seen::all(strata, runs)).concat();
        all.retain(|one| counts(one.stratum));
        let (planned, unplanned) = all.iter().cloned().partition(|one| study.strata.is_planned(one.stratum));
        let [all, unplanned, planned] = [all, unplanned, planned].map(|seen| Part {
            study,
            seen,
            means: RefCell::default(),
            periods: Default::default(),
            replicas: RefCell::default(),
            time_below: OnceCell::new(),
        });
        Self { all, unplanned, planned }
    }

    /// What counts for `claim`.
    pub(super) fn counted(&self, claim: &Claim) -> &Part<'s> {
        if claim.measure == Measure::Loss || claim.with_planned { &self.all } else { &self.unplanned }
    }
}

/// Some strata, and their figures so far.
pub(super) struct Part<'s> {
    study: &'s Study<'s>,
    pub(super) seen: Vec<Seen<'s>>,
    /// By whether it is of losses, and the multiple of the runs.
    means: RefCell<BTreeMap<(bool, u64), Figure>>,
    periods: [OnceCell<Option<Drawn>>; Period::ALL.len()],
    /// By role and number of nodes.
    replicas: RefCell<BTreeMap<(String, u32), Figure>>,
    time_below: OnceCell<Figure>,
}

impl Part<'_> {
    /// The figure that decides `claim`, if there were `times` as many runs. A promise for each period is judged by how many periods
    /// break it, never by the mean.
    pub(super) fn judged(&self, claim: &Claim, times: u64) -> Figure {
        let broken = claim.promise.and_then(|promise| {
            let draw = || self.study.drawn(promise.per.hours(), &self.seen);
            let drawn = self.periods[promise.per as usize].get_or_init(draw).as_ref()?;
            Some(drawn.broken(promise.allowed_hours(), times))
        });
        broken.unwrap_or_else(|| self.mean(claim.measure, times))
    }

    /// `measure` in the unit of claims, if there were `times` as many runs.
    pub(super) fn mean(&self, measure: Measure, times: u64) -> Figure {
        let compute = || {
            let seen: Vec<Seen<'_>> = self.seen.iter().map(|one| Seen { times, ..one.clone() }).collect();
            self.study.weighed(measure, &seen)
        };
        self.means.borrow_mut().entry((measure == Measure::Loss, times)).or_insert_with(compute).clone()
    }

    /// Share of time below the stated share of service.
    pub(super) fn time_below(&self) -> Figure {
        let Self { study, seen, .. } = self;
        let compute = || {
            let figure = compose::hours_below(seen, study.review.confidence, study.run_hours());
            let hours = |_: &Seen<'_>, outcome: &Outcome, hours| outcome.hours_below(hours);
            compose::share_of_time(study.widen(figure, seen, Measure::Downtime, hours))
        };
        self.time_below.get_or_init(compute).clone()
    }

    /// Share of time with at least the claim's number of replicas down at once.
    pub(super) fn replicas_down(&self, claim: &Claim) -> Figure {
        let Self { study, seen, .. } = self;
        let share = |one: &Seen<'_>, outcome: &Outcome| {
            study.strata.share_down(one.stratum, outcome, &claim.role, claim.failures)
        };
        let compute = || {
            let figure = compose::hours_with(seen, study.review.confidence, share);
            let hours = |one: &Seen<'_>, outcome: &Outcome, hours| share(one, outcome) * hours;
            compose::share_of_time(study.widen(figure, seen, Measure::Downtime, hours))
        };
        self.replicas.borrow_mut().entry((claim.role.clone(), claim.failures)).or_insert_with(compute).clone()
    }
}
