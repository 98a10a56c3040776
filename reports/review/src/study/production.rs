//! A claim as production has shown it.

use super::Study;
use super::formula::broken_by;
use crate::answer::Figure;
use crate::figures::{time, two_digits};
use crate::file::{Claim, FleetLog, Measure, Production, among};
use crate::models::intervals::garwood;
use crate::models::lifetimes::exponential;
use crate::models::{HOURS_PER_YEAR, Interval, ModelError, real};

/// The losses or outages of production.
struct Shown {
    /// Their number. From a fleet's log, it is the mean over all choices of nodes.
    number: f64,
    /// The number of events behind that.
    events: u64,
    /// Their total duration.
    hours: Option<f64>,
    /// Whether one that takes all nodes may have been missed.
    is_of_fleet: bool,
}

impl Study<'_> {
    pub(super) fn production(&self, claim: &Claim) -> Figure {
        let figure = self
            .review
            .production
            .as_ref()
            .ok_or_else(|| "the file has no `[production]` with hours and outages".to_owned());
        figure
            .and_then(|production| self.shown_by(claim, production))
            .unwrap_or_else(|reason| Figure::None { reason })
    }

    fn shown_by(&self, claim: &Claim, production: &Production) -> Result<Figure, String> {
        let is_loss = claim.measure == Measure::Loss;
        let events = if is_loss { production.losses } else { production.outages };
        let shown = match &production.fleet {
            Some(fleet) if events == 0 => {
                let nodes = crate::replicas::count(&self.review.topology, &claim.role);
                of_fleet(fleet, nodes.into(), claim.failures.into())?
            }
            _ => Shown { number: real(events), events, hours: production.down_hours, is_of_fleet: false },
        };
        // The claim's measure, for a yearly rate and a duration in hours.
        let measure = |per_year: f64, hours: f64| match &claim.promise {
            Some(promise) => broken_by(promise, per_year, hours),
            None if is_loss => -(-per_year * self.review.horizon_hours / HOURS_PER_YEAR).exp_m1(),
            None => (per_year * hours / HOURS_PER_YEAR).min(1.0),
        };
        let (years, confidence) = (production.hours / HOURS_PER_YEAR, self.review.confidence);
        let unseen = garwood(0, years, confidence).map_err(|error| error.to_string())?.high;
        let missed = measure(unseen, self.event_hours_mean());
        if shown.events == 0 {
            let lasting = format!(", if one lasts {}, the mean of the events", time(self.event_hours_mean()));
            let (what, lasting) = if is_loss { ("loss", "") } else { ("outage", lasting.as_str()) };
            let reason = format!("no {what} in {} hours{lasting}", two_digits(production.hours));
            return Ok(Figure::Below { below: missed, seen: None, runs: 0, reason });
        }
        let hours = shown
            .hours
            .or(is_loss.then_some(1.0))
            .ok_or("`down-hours` doesn't say how long its outages lasted")?;
        let (per_year, each) = (shown.number / years, hours / shown.number);
        let [count, length] =
            factors(shown.events, is_loss, confidence).map_err(|error| error.to_string())?;
        let high = measure(per_year * count.high, each * length.high);
        let interval = Interval {
            low: measure(per_year * count.low, each * length.low),
            high: if shown.is_of_fleet { (high + missed).min(1.0) } else { high },
            confidence,
        };
        let value = measure(per_year, each);
        Ok(Figure::Estimated { value, interval, runs: 0, effective_sample_size: real(shown.events) })
    }

    fn event_hours_mean(&self) -> f64 {
        let hours: f64 = self.shared.iter().map(|stratum| stratum.per_year * stratum.hours).sum();
        hours / self.shared.iter().map(|stratum| stratum.per_year).sum::<f64>()
    }

    /// Failure-free hours that would prove the target, at the review's confidence.
    pub(super) fn clean_hours_needed(&self, claim: &Claim) -> f64 {
        let nothing_seen = -(-self.review.confidence).ln_1p();
        let hours = self.event_hours_mean();
        match (&claim.promise, claim.measure) {
            (Some(promise), _) => {
                // The frequency of outages that breaks as many periods as may be, by bisection of its logarithm.
                let (mut low, mut high) = (1e-12_f64, 1e9_f64);
                for _ in 0..60 {
                    let middle = (low * high).sqrt();
                    if broken_by(promise, middle, hours) < claim.target {
                        low = middle
                    } else {
                        high = middle
                    }
                }
                nothing_seen * HOURS_PER_YEAR / low
            }
            (None, Measure::Loss) => nothing_seen * self.review.horizon_hours / -(-claim.target).ln_1p(),
            // The target as a frequency of outages that last as long as events do on average.
            (None, Measure::Downtime) => nothing_seen * hours / claim.target,
        }
    }
}

/// By which factors the frequency and the mean duration of `events` may be off. Their number is Poisson, their duration exponential,
/// and each gets half of the error (Bonferroni), unless only the number matters.
fn factors(events: u64, only_number: bool, confidence: f64) -> Result<[Interval; 2], ModelError> {
    let each = if only_number { confidence } else { f64::midpoint(1.0, confidence) };
    let events = events.min(1_000_000);
    Ok([garwood(events, real(events), each)?, exponential(events, real(events), each)?.interval])
}

/// The times at which `failures` of `nodes` were down at once, if these are any of the log's components.
fn of_fleet(fleet: &FleetLog, nodes: u64, failures: u64) -> Result<Shown, String> {
    if nodes > fleet.components {
        return Err(format!("the log has {} components, fewer than the {nodes} nodes", fleet.components));
    }
    let fails =
        |down: u64| (failures..=nodes).map(|hit| among(hit, nodes, down, fleet.components)).sum::<f64>();
    let rises = |(down, times): (&u64, &u64)| real(*times) * (fails(*down) - fails(down - 1)).max(0.0);
    let begun: Vec<f64> = fleet.times_down.iter().map(rises).collect();
    let number: f64 = begun.iter().sum();
    // The events that count are those that reached the level at which half of the outages had begun.
    let mut sum = 0.0;
    let middle = begun.iter().zip(fleet.times_down.values()).find(|(begun, _)| {
        sum += **begun;
        sum > number / 2.0
    });
    let hours = fleet.hours_down.iter().map(|(down, hours)| hours * fails(*down)).sum();
    Ok(Shown { number, events: middle.map_or(0, |(_, times)| *times), hours: Some(hours), is_of_fleet: true })
}
