//! The causes of a log as initiating events of a review: failures of one component, and apart from them those of several at once.

use super::bursts::count;
use super::lives::Fleet;
use super::repairs::Sample;
use super::{Incident, Watch, clusters, hours, log};
use crate::models::lifetimes::Observation;
use crate::models::survival::{kaplan_meier, percentile};
use crate::models::{HOURS_PER_YEAR, Interval, ModelError, real};
use serde::Serialize;
use sim::text::counted;
use std::collections::BTreeMap;

/// A cause. Its incidents that start together are one event.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub struct InitiatingEvent {
    /// Its name in the log.
    pub name: String,
    /// Events per year.
    pub per_year: f64,
    /// Lower end of their interval.
    pub per_year_low: f64,
    /// Upper end of their interval.
    pub per_year_high: f64,
    /// Confidence level of the interval.
    pub confidence: f64,
    /// Failures per component and year.
    pub per_year_each: f64,
    /// Number of components in the log.
    pub components: u64,
    /// Number of those that had this cause.
    #[serde(skip)]
    pub components_hit: u64,
    /// Mean number of components per event.
    pub components_mean: f64,
    /// Maximum number of components per event.
    pub components_max: u64,
    /// Median downtime in hours, if enough incidents have ended.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub down_hours_median: Option<f64>,
    /// Mean downtime in hours, if any incident has ended.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub down_hours_mean: Option<f64>,
    /// 90th percentile of the downtime in hours, if enough incidents have ended.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub down_hours_p90: Option<f64>,
    /// Source of the figures.
    pub source: String,
    /// Its events of one component and of several, as far as there were any.
    pub parts: Vec<Part>,
    /// Whether it is planned maintenance.
    #[serde(skip)]
    pub is_planned: bool,
}

/// Events of a cause that took one component, or those that took several.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub struct Part {
    /// Whether they took several components.
    pub several: bool,
    /// Number of events.
    pub events: u64,
    /// Events per year: of each component if they take one, else of all components together.
    pub per_year: f64,
    /// Lower end of their interval.
    pub per_year_low: f64,
    /// Upper end of their interval.
    pub per_year_high: f64,
    /// Number of events by number of components.
    pub sizes: BTreeMap<u64, u64>,
    /// Mean number of components in service.
    pub components: u64,
    /// Downtime in hours.
    pub down: DownHours,
}

/// Downtime in hours.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub struct DownHours {
    /// Median, if enough incidents have ended.
    pub median: Option<f64>,
    /// Mean, if any incident has ended.
    pub mean: Option<f64>,
    /// 90th percentile, if enough incidents have ended.
    pub p90: Option<f64>,
    /// The mean's interval.
    pub mean_interval: Option<Interval>,
}

impl DownHours {
    fn of(events: &[&Vec<&Incident>], watch: &Watch, confidence: f64) -> Result<Self, ModelError> {
        let lasted = |one: &&Incident| {
            let time = hours(one.start_seconds, one.end_seconds.unwrap_or(watch.until));
            (!one.end_is_estimated && time > 0.0)
                .then_some(Observation { time, ended: one.end_seconds.is_some() })
        };
        let down: Vec<Observation> = events.iter().copied().flatten().filter_map(lasted).collect();
        let curve = if down.is_empty() { Vec::new() } else { kaplan_meier(&down, confidence)? };
        let ended = |event: &&Vec<&Incident>| {
            event.iter().filter_map(lasted).filter(|one| one.ended).map(|one| one.time).collect()
        };
        let sample = Sample::of(events.iter().map(ended));
        Ok(Self {
            median: percentile(&curve, 0.5),
            mean: sample.mean(),
            p90: percentile(&curve, 0.9),
            mean_interval: sample.law(None).and_then(|law| sample.mean_interval(&law, confidence)),
        })
    }
}

/// What all causes share.
pub(super) struct Log<'a> {
    pub(super) watch: &'a Watch,
    pub(super) fleet: &'a Fleet<'a>,
    /// Variance of a number of failures over that of independent ones.
    pub(super) dispersion: f64,
    pub(super) source: &'a str,
    pub(super) window: clusters::Window,
    pub(super) confidence: f64,
}

impl Log<'_> {
    pub(super) fn causes(&self, incidents: &[Incident]) -> Result<Vec<InitiatingEvent>, ModelError> {
        let mut causes: BTreeMap<&str, Vec<&Incident>> = BTreeMap::new();
        for incident in incidents {
            causes.entry(&incident.cause).or_default().push(incident);
        }
        causes.into_iter().map(|(name, incidents)| self.event(name, &incidents)).collect()
    }

    /// The events of a review, which simulates each: the causes with the most downtime, all others together, and planned work.
    /// `causes` are those of the `log`, and `failed` its incidents without those that overlap.
    pub(super) fn for_review(
        &self,
        causes: &[InitiatingEvent],
        failed: &[Incident],
        log: &log::Log,
    ) -> Result<Vec<InitiatingEvent>, ModelError> {
        const MOST: usize = 8;
        let mut down: BTreeMap<&str, f64> = BTreeMap::new();
        for one in failed {
            *down.entry(&one.cause).or_default() +=
                hours(one.start_seconds, one.end_seconds.unwrap_or(self.watch.until));
        }
        let mut worst: Vec<(&str, f64)> = down.into_iter().collect();
        worst.sort_by(|one, other| other.1.total_cmp(&one.1));
        let others = format!("{} other causes", worst.len().saturating_sub(MOST - 1));
        worst.truncate(if worst.len() > MOST { MOST - 1 } else { MOST });
        let pooled = |one: &Incident| match worst.iter().any(|(name, _)| *name == one.cause) {
            true => one.clone(),
            false => Incident { cause: others.clone(), ..one.clone() },
        };
        let mut events = match failed.len() == log.incidents.len() && worst.len() == causes.len() {
            true => causes.to_vec(),
            false => self.causes(&failed.iter().map(pooled).collect::<Vec<_>>())?,
        };
        let windows: Vec<&Incident> = log.planned.iter().filter(|one| one.end_seconds.is_some()).collect();
        if !windows.is_empty() {
            events.push(InitiatingEvent { is_planned: true, ..self.event("planned maintenance", &windows)? });
        }
        Ok(events)
    }

    fn event(&self, name: &str, incidents: &[&Incident]) -> Result<InitiatingEvent, ModelError> {
        let (watch, confidence) = (self.watch, self.confidence);
        let events = clusters::events(incidents, self.window);
        let years = watch.hours() / HOURS_PER_YEAR * self.fleet.up_share();
        let number = events.len() as u64;
        let (low, high) = count(real(number), watch.ends, self.dispersion, confidence);
        let sizes: Vec<u64> = events.iter().map(|event| clusters::components(event)).collect();
        let parts = [self.part(false, &events, confidence)?, self.part(true, &events, confidence)?];
        let parts: Vec<Part> = parts.into_iter().flatten().collect();
        let down = match &parts[..] {
            [only] => only.down,
            _ => DownHours::of(&events.iter().collect::<Vec<_>>(), watch, confidence)?,
        };
        Ok(InitiatingEvent {
            name: name.to_owned(),
            per_year: real(number) / years,
            per_year_low: low / years,
            per_year_high: high / years,
            confidence,
            per_year_each: real(sizes.iter().sum()) / years / self.fleet.in_service,
            components: self.fleet.components,
            components_hit: clusters::components(incidents),
            components_mean: real(sizes.iter().sum()) / real(number),
            components_max: sizes.iter().copied().max().unwrap_or(1),
            down_hours_median: down.median,
            down_hours_mean: down.mean,
            down_hours_p90: down.p90,
            source: format!(
                "{}: {}, {}, {}",
                self.source,
                counted(number, "event"),
                counted(incidents.len() as u64, "incident"),
                watch.span()
            ),
            parts,
            is_planned: false,
        })
    }

    /// The events of one component, or of several.
    fn part(
        &self,
        several: bool,
        events: &[Vec<&Incident>],
        confidence: f64,
    ) -> Result<Option<Part>, ModelError> {
        let own: Vec<_> =
            events.iter().filter(|event| (clusters::components(event) > 1) == several).collect();
        if own.is_empty() {
            return Ok(None);
        }
        let number = own.len() as u64;
        let years = self.watch.hours() / HOURS_PER_YEAR
            * self.fleet.up_share()
            * if several { 1.0 } else { self.fleet.in_service };
        let (low, high) = count(real(number), self.watch.ends, self.dispersion, confidence);
        let mut sizes = BTreeMap::new();
        own.iter().for_each(|event| *sizes.entry(clusters::components(event)).or_default() += 1);
        #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "a number of components")]
        let in_service = self.fleet.in_service.round() as u64;
        Ok(Some(Part {
            several,
            events: number,
            per_year: real(number) / years,
            per_year_low: low / years,
            per_year_high: high / years,
            components: in_service.max(sizes.keys().last().copied().unwrap_or(1)),
            sizes,
            down: DownHours::of(&own, self.watch, confidence)?,
        }))
    }
}
