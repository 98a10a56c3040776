//! What would settle a claim whose interval has its target in it.

use super::basis::Part;
use super::{Study, groups, measured, name_of};
use crate::answer::{ClaimVerdict, Figure, Open};
use crate::compose::Seen;
use crate::file::{Claim, Measure, Run};
use crate::models::real;
use crate::outcome::Outcome;
use crate::worlds::{self, Factor};

/// The number of seeds up to which their effect is computed. Beyond it, bounds shrink in proportion.
const SEEDS_MAX: u64 = 1_000_000;

impl Study<'_> {
    /// Why a claim isn't settled by `part`; `None` if it is.
    pub(super) fn open(&self, claim: &Claim, part: &Part<'_>) -> Option<Open> {
        let (judged, seen) = (|times| part.judged(claim, times), &part.seen[..]);
        let now = judged(1);
        now.below()?;
        match now.against(claim.target) {
            ClaimVerdict::Missed => return None,
            ClaimVerdict::Met => return unseen(&self.review.run, claim, seen),
            ClaimVerdict::Open => {}
        }
        let is_open = |times| judged(times).against(claim.target) == ClaimVerdict::Open;
        // After rounds, the strata that matter have more than the mean.
        let made = match self.seeds == self.review.seeds {
            true => self.seeds,
            false => seen.iter().map(|one| one.outcomes.len() as u64).fold(1, u64::max),
        };
        let (mut few, mut enough) = (1, (SEEDS_MAX / made).max(2));
        let at_most = judged(enough);
        if at_most.against(claim.target) == ClaimVerdict::Open {
            let input = at_most.value().and_then(|_| self.widest_input(claim, seen));
            let more = (at_most.below()? / claim.target).max(2.0);
            #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "a number of seeds")]
            let seeds = (real(enough * made) * more) as u64;
            return input.or_else(|| Some(Open::Runs { seeds, event: self.least_known(claim, seen) }));
        }
        while enough > few + 1 + few / 8 {
            let middle = (few * enough).isqrt().max(few + 1);
            if is_open(middle) { few = middle } else { enough = middle }
        }
        Some(Open::Runs { seeds: enough * made, event: self.least_known(claim, seen) })
    }

    /// The event whose runs leave the widest interval.
    fn least_known(&self, claim: &Claim, seen: &[Seen<'_>]) -> String {
        let width = |group: &[Seen<'_>]| match self.a_year(claim.measure, group) {
            Figure::Estimated { interval, .. } => interval.high - interval.low,
            other => other.below().unwrap_or(0.0),
        };
        let widths = groups(seen).into_iter().map(|group| (width(&group), name_of(&group)));
        widths
            .max_by(|one, other| one.0.total_cmp(&other.0))
            .map(|(_, name)| name.to_owned())
            .unwrap_or_default()
    }

    /// The input whose range alone moves the claim's measure most; `None` if none does.
    fn widest_input(&self, claim: &Claim, seen: &[Seen<'_>]) -> Option<Open> {
        let total = worlds::total(seen, measured(claim.measure));
        // A rare event may decide the mean, and break hardly any period.
        let in_world = |factors: &[Factor]| match &claim.promise {
            Some(promise) => self.broken_in(promise, seen, factors),
            None => total(factors),
        };
        let mut widths = Vec::new();
        for (index, input) in self.review.inputs().into_iter().enumerate() {
            let (rate, hours) = (input.rate.per_year, input.lasting.hours_mean());
            let per_year = [input.rate.per_year_low, input.rate.per_year_high].map(|end| end.unwrap_or(rate));
            let range = input.lasting.hours_range.map(|end| end.unwrap_or(hours));
            let width = |[low, high]: [Factor; 2]| match low == high {
                true => 0.0,
                false => in_world(&high.alone(index)) - in_world(&low.alone(index)),
            };
            let event = || input.name.to_owned();
            let by_frequency = width(per_year.map(|end| Factor { frequency: end / rate, duration: 1.0 }));
            let by_duration = width(range.map(|end| Factor { frequency: 1.0, duration: end / hours }));
            widths.push((by_duration, Open::Duration { event: event(), hours: range }));
            widths.push((by_frequency, Open::Frequency { event: event(), per_year }));
        }
        let widest = widths.into_iter().max_by(|one, other| one.0.total_cmp(&other.0));
        widest.filter(|(width, _)| *width > 0.0).map(|(_, open)| open)
    }
}

/// What runs didn't show to its end, so that their figure may be too good.
fn unseen(run: &Run, claim: &Claim, seen: &[Seen<'_>]) -> Option<Open> {
    // Losses are known once all work is done. Downtime after the end of the load isn't measured.
    let is_stuck = |outcome: &Outcome| {
        outcome.ends_down(run) && (claim.measure == Measure::Downtime || !outcome.drained)
    };
    let event = |one: &Seen<'_>| one.stratum.name.clone();
    let stuck = seen.iter().find(|one| one.known().any(is_stuck));
    let unfinished = || seen.iter().find(|one| one.outcomes.iter().any(Option::is_none));
    stuck
        .map(|one| Open::Recovery { event: event(one) })
        .or_else(|| unfinished().map(|one| Open::Unfinished { event: event(one) }))
}
