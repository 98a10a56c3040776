//! A summary from a program's own samples.

use super::{Answer, Contribution, Frequency, Hours, Saving};
use crate::models::intervals::{bound_after_none, students_quantile};
use crate::models::{HOURS_PER_YEAR, ModelError, real};
use crate::outcome::Outcome;

/// The fewest runs of an event that give an interval.
pub const SEEDS_LEAST: u64 = 5;
const CONFIDENCE: f64 = 0.95;

/// What an event has cost users in one run.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Sample {
    /// The downtime in the run.
    pub seconds: f64,
    /// How long the cause lasted there.
    pub lasted_seconds: f64,
    /// The share of requests that still failed then, and would for as long as the cause lasts.
    pub lasting_share: f64,
}

/// An event and its runs.
#[derive(Clone, Debug)]
pub struct Runs {
    /// What happens, as a sentence.
    pub name: String,
    /// The frequency of its kind.
    pub frequency: Frequency,
    /// The number of hosts or zones that have it each.
    pub places: u64,
    /// One for each seed.
    pub samples: Vec<Sample>,
}

/// A change of the manifests, and its runs with the same seeds.
#[derive(Clone, Debug)]
pub struct Trial {
    /// The change as a phrase.
    pub name: String,
    /// The change as a patch.
    pub patch: String,
    /// By the index of each event that it was tried with.
    pub samples: Vec<(usize, Vec<Sample>)>,
}

impl Runs {
    fn per_year(&self) -> f64 {
        self.frequency.per_year_each * real(self.places)
    }

    /// The hours a year if each such event were like `sample`.
    pub fn hours(&self, sample: &Sample) -> f64 {
        let outcome = Outcome {
            fault_seconds: sample.lasted_seconds,
            down_within_seconds: sample.seconds,
            settled_seconds: 1.0,
            down_settled_seconds: sample.lasting_share,
            ..Outcome::default()
        };
        // What ends by itself has no duration.
        let hours = Some(self.frequency.down_hours).filter(|hours| *hours > 0.0);
        self.per_year() * outcome.down_hours(hours.unwrap_or(sample.lasted_seconds / 3_600.0))
    }
}

/// The mean of `values`, which each seed gives one of, with Student's interval.
fn mean(values: &[f64]) -> Result<Hours, ModelError> {
    let count = values.len() as u64;
    let value = values.iter().sum::<f64>() / real(count);
    let variance =
        values.iter().map(|one| (one - value).powi(2)).sum::<f64>() / real(count.saturating_sub(1));
    let margin = students_quantile(CONFIDENCE, count.saturating_sub(1))? * (variance / real(count)).sqrt();
    Ok(Hours { value, low: value - margin, high: value + margin })
}

/// The mean of the sums of `rows`. Events share their seeds, and so their placements: they aren't independent.
fn mean_of_sums(rows: &[Vec<f64>]) -> Result<Hours, ModelError> {
    let seeds = rows.iter().map(Vec::len).min().unwrap_or(0);
    mean(&Vec::from_iter((0..seeds).map(|seed| rows.iter().map(|row| row[seed]).sum::<f64>())))
}

/// The review of `workloads`, each with its replicas, on hosts that fail as `host` says.
pub fn answer(
    workloads: &[(String, u64)],
    host: &Frequency,
    events: &[Runs],
    trials: &[Trial],
) -> Result<Answer, ModelError> {
    let p = (host.per_year_each * host.down_hours / HOURS_PER_YEAR).min(1.0);
    let rows: Vec<Vec<f64>> =
        events.iter().map(|runs| runs.samples.iter().map(|sample| runs.hours(sample)).collect()).collect();
    let positive = |hours: Hours| Hours { low: hours.low.max(0.0), ..hours };
    let contribution = |(runs, row): (&Runs, &Vec<f64>)| {
        let count = row.len() as u64;
        let is_harmless = runs.samples.iter().all(|sample| sample.seconds <= 0.0);
        Ok(Contribution {
            name: runs.name.clone(),
            per_year: runs.per_year(),
            frequency: runs.frequency.clone(),
            hours: positive(mean(row)?),
            runs: count,
            harmful_share_below: is_harmless.then(|| bound_after_none(count, CONFIDENCE)).transpose()?,
        })
    };
    let saving = |trial: &Trial| {
        let saved = |(event, samples): &(usize, Vec<Sample>)| {
            samples
                .iter()
                .zip(&rows[*event])
                .map(|(sample, before)| before - events[*event].hours(sample))
                .collect()
        };
        let hours = mean_of_sums(&Vec::from_iter(trial.samples.iter().map(saved)))?;
        Ok(Saving { name: trial.name.clone(), hours, patch: trial.patch.clone() })
    };
    Ok(Answer::new(
        p,
        workloads.iter().cloned(),
        positive(mean_of_sums(&rows)?),
        events.iter().zip(&rows).map(contribution).collect::<Result<_, ModelError>>()?,
        trials.iter().map(saving).collect::<Result<_, ModelError>>()?,
    ))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::Frequencies;

    #[test]
    fn what_still_fails_counts_for_as_long_as_the_cause_lasts() {
        let frequency = Frequency {
            per_year_each: 2.0,
            down_hours: 1.0,
            ..Frequencies::default().of("host-lost").unwrap().clone()
        };
        let sample = |seconds, lasting_share| Sample { seconds, lasted_seconds: 360.0, lasting_share };
        // One of five hosts has the only replica: 10 losses a year, of which a fifth costs an hour.
        let samples =
            vec![sample(360.0, 1.0), sample(0.0, 0.0), sample(0.0, 0.0), sample(0.0, 0.0), sample(0.0, 0.0)];
        let events = [Runs { name: "lost".to_owned(), frequency: frequency.clone(), places: 5, samples }];
        let cure = Trial {
            name: "cure".to_owned(),
            patch: String::new(),
            samples: vec![(0, vec![sample(0.0, 0.0); 5])],
        };
        let answer = answer(&[("api".to_owned(), 2)], &frequency, &events, &[cure]).unwrap();
        let is_near = |one: f64, other: f64| (one / other - 1.0).abs() < 2e-3;
        assert!(is_near(answer.promised_hours, 4.0 / 8766.0));
        // The standard error is 2, and Student's quantile for 4 degrees of freedom 2.776.
        assert!(
            is_near(answer.simulated_hours.value, 2.0)
                && is_near(answer.simulated_hours.high, 2.0 + 2.0 * 2.776)
        );
        assert!(is_near(answer.cures[0].hours.value, 2.0));
        let page = crate::page::of_cluster("shop", &answer, "hogwash review shop", &[]);
        assert!(page.contains("the simulation says 2 h") && page.contains("cure saves 2 h"), "{page}");
    }
}
