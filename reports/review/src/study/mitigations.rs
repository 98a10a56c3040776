//! What mitigations change, from pairs of runs with and without them.

use super::{Study, heaviest, measured};
use crate::answer::{Change, Figure, MitigationAnswer};
use crate::batch::Runs;
use crate::compose::{self, Seen};
use crate::file::Measure;
use crate::models::Interval;
use crate::strata::{Strata, Stratum};
use crate::worlds;
use scenarios::ScenarioError;
use scenarios::scenario::Scenario;

/// Names of mitigations, and what can go wrong with them in place.
pub(super) type Mitigated = (Vec<String>, Vec<Stratum>);

/// All that can go wrong in `topology`, on the seeds of mitigations; nothing if the review has none.
pub(super) fn strata_of(strata: &Strata<'_>, topology: &Scenario) -> Result<Vec<Stratum>, ScenarioError> {
    let seeds = strata.review.mitigation_seeds;
    if strata.review.mitigations.is_empty() {
        return Ok(Vec::new());
    }
    Ok([strata.shared(topology, seeds)?, strata.rest(topology, true, seeds, 0)?].concat())
}

/// Each mitigation, and each pair if the review asks for it.
pub(super) fn all(strata: &Strata<'_>) -> Result<Vec<Mitigated>, ScenarioError> {
    let review = strata.review;
    let mut all = Vec::new();
    for one in &review.mitigations {
        all.push((vec![one.name.clone()], strata_of(strata, &review.topology.with(one))?));
    }
    for (index, one) in review.mitigations.iter().enumerate().filter(|_| review.combinations) {
        for other in &review.mitigations[index + 1..] {
            let both = review.topology.with(one).with(other);
            all.push((vec![one.name.clone(), other.name.clone()], strata_of(strata, &both)?));
        }
    }
    Ok(all)
}

impl Study<'_> {
    pub(super) fn mitigations(&self, runs: &Runs) -> Vec<MitigationAnswer> {
        let before = Seen::all(&self.unmitigated, runs);
        let confidence = self.review.confidence;
        let answers = self.mitigated.iter().filter_map(|(names, strata)| {
            let after = Seen::all(strata, runs);
            let longest = |one: &Seen<'_>| one.stratum.hours + self.run_hours();
            let (losses, pairs) =
                compose::change(&before, &after, confidence, |_| 1.0, |one, outcome| one.lost(outcome))?;
            let (down_hours, _) = compose::change(&before, &after, confidence, longest, |one, outcome| {
                one.down_hours(outcome)
            })?;
            let losses = self.change_with_inputs(losses, Measure::Loss, &before, &after);
            let down_hours = self.change_with_inputs(down_hours, Measure::Downtime, &before, &after);
            let losses_before = self.with_inputs(Measure::Loss, &before);
            let down_hours_before = self.with_inputs(Measure::Downtime, &before);
            // A mitigation can't remove more than there was.
            let floor = |change: Change, before: &Figure| Change {
                interval: Interval {
                    low: change.interval.low.max(-before.below().unwrap_or(f64::INFINITY)),
                    ..change.interval
                },
                ..change
            };
            let cost: Option<f64> = names.iter().map(|name| self.review.costs.get(name)).sum();
            Some(MitigationAnswer {
                names: names.clone(),
                patch: None,
                pairs,
                losses: floor(losses, &losses_before),
                down_hours: floor(down_hours, &down_hours_before),
                losses_before,
                down_hours_before,
                cost,
                hours_avoided_per_thousand: cost.map(|cost| (-down_hours.value).max(0.0) * 1000.0 / cost),
                replay: heaviest(&after, &[Measure::Loss, Measure::Downtime]),
            })
        });
        answers.collect()
    }

    /// Widens a change by the given ranges of inputs. Both parts of the interval are added in squares (Zou & Donner 2008).
    fn change_with_inputs(
        &self,
        change: Change,
        measure: Measure,
        before: &[Seen<'_>],
        after: &[Seen<'_>],
    ) -> Change {
        let (was, is) = (worlds::total(before, measured(measure)), worlds::total(after, measured(measure)));
        let Some(spread) = self.worlds.spread(|factors| is(factors) - was(factors)) else { return change };
        let Change { value, interval } = change;
        // Rarer events make a change smaller, and never one in the other direction: near 0, the parts are factors.
        let toward_zero = |of_runs: f64, of_inputs: f64| {
            value / (value / of_runs).ln().hypot((value / of_inputs).max(1.0).ln()).exp()
        };
        let low = match interval.low > 0.0 && spread.low > 0.0 {
            true => toward_zero(interval.low, spread.low),
            false => value - (value - interval.low).hypot((value - spread.low).max(0.0)),
        };
        let high = match interval.high < 0.0 && spread.high < 0.0 {
            true => toward_zero(interval.high, spread.high),
            false => value + (interval.high - value).hypot((spread.high - value).max(0.0)),
        };
        Change { value, interval: Interval { low, high, ..interval } }
    }
}
