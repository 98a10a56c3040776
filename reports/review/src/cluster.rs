//! The review of a cluster: what its replica counts promise, beside the downtime that its shared causes leave.
//!
//! Downtime is the time of a full outage that fails as many requests. Each event adds its frequency times its mean loss.

mod frequencies;
pub(crate) mod words;

pub use frequencies::{Frequencies, Frequency};
pub use words::lines;

use crate::models::intervals::{bound_after_none, students_quantile};
use crate::models::redundancy::all_fail;
use crate::models::{HOURS_PER_YEAR, ModelError, real};
use serde::Serialize;

/// The fewest runs of an event that give an interval.
pub const SEEDS_LEAST: u64 = 5;
const CONFIDENCE: f64 = 0.95;
const SECONDS_PER_HOUR: f64 = 3600.0;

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

/// Hours a year, with their interval.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize)]
pub struct Hours {
    /// The estimate.
    pub value: f64,
    /// The lower end.
    pub low: f64,
    /// The upper end.
    pub high: f64,
}

/// The review of a cluster.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub struct Answer {
    /// The share of time for which one host is down.
    pub p: f64,
    /// The workloads that users need.
    pub promises: Vec<Promise>,
    /// The hours a year that P^N gives them together.
    pub promised_hours: f64,
    /// What the runs give.
    pub simulated_hours: Hours,
    /// The events, the costliest first.
    pub events: Vec<Contribution>,
    /// The cures, the best first.
    pub cures: Vec<Saving>,
    /// What a reader must know before the figures.
    pub warnings: Vec<String>,
}

/// What P^N says of a workload.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Promise {
    /// Its role.
    pub role: String,
    /// N.
    pub replicas: u64,
    /// The hours a year in which all replicas are down by chance.
    pub hours: f64,
}

/// What an event costs.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub struct Contribution {
    /// What happens.
    pub name: String,
    /// How often, in the whole cluster.
    pub per_year: f64,
    /// The frequency of its kind.
    pub frequency: Frequency,
    /// Its downtime.
    pub hours: Hours,
    /// The number of its runs.
    pub runs: u64,
    /// If no run lost a request: the share of such events that may, at most.
    pub harmful_share_below: Option<f64>,
}

/// What a cure saves.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Saving {
    /// The change.
    pub name: String,
    /// The downtime that it removes.
    pub hours: Hours,
    /// Its patch.
    pub patch: String,
}

impl Runs {
    fn per_year(&self) -> f64 {
        self.frequency.per_year_each * real(self.places)
    }

    /// The hours a year if each such event were like `sample`.
    pub fn hours(&self, sample: &Sample) -> f64 {
        let rest = (self.frequency.down_hours - sample.lasted_seconds / SECONDS_PER_HOUR).max(0.0);
        self.per_year() * (sample.seconds / SECONDS_PER_HOUR + sample.lasting_share * rest)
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
    let promise = |(role, replicas): &(String, u64)| {
        Ok(Promise {
            role: role.clone(),
            replicas: *replicas,
            hours: all_fail(p, *replicas)? * HOURS_PER_YEAR,
        })
    };
    let promises = workloads.iter().map(promise).collect::<Result<Vec<_>, ModelError>>()?;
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
    let mut answer = Answer {
        p,
        promised_hours: promises.iter().map(|promise| promise.hours).sum(),
        promises,
        warnings: Vec::new(),
        simulated_hours: positive(mean_of_sums(&rows)?),
        events: events.iter().zip(&rows).map(contribution).collect::<Result<_, ModelError>>()?,
        cures: trials.iter().map(saving).collect::<Result<_, ModelError>>()?,
    };
    answer.events.sort_by(|one, other| other.hours.value.total_cmp(&one.hours.value));
    answer.cures.sort_by(|one, other| other.hours.value.total_cmp(&one.hours.value));
    Ok(answer)
}

#[cfg(test)]
mod tests {
    use super::*;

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
    }
}
