//! Simulates the downtime of many months or years from the frequencies, durations and outcomes of events.

use super::{Study, compose, measured};
use crate::alike;
use crate::answer::Figure;
use crate::compose::Seen;
use crate::file::{Lasting, Measure, Promise, Review};
use crate::models::intervals::bound_after_none;
use crate::models::{HOURS_PER_YEAR, Interval, real};
use crate::outcome::Outcome;
use crate::strata::{Origin, Stratum};
use crate::worlds::{self, Factor};
use sim::rng::Stream;
use std::collections::BTreeMap;

/// Number of simulated periods.
const PERIODS: u64 = 20_000;
/// Maximum number of events in them; more events mean fewer periods.
const EVENTS_MAX: f64 = 4e6;
/// Number of worlds for an interval, each with some periods.
const WORLDS: usize = 200;

/// A cause of downtime.
#[derive(Clone)]
struct Way<'a> {
    stratum: &'a Stratum,
    /// The index of the first way with the same runs.
    first: usize,
    per_year: f64,
    /// The law of its duration; `None` for a coincidence, which ends with the first of several repairs.
    lasting: Option<Lasting>,
    hours: f64,
    outcomes: Vec<&'a Outcome>,
}

impl Way<'_> {
    /// Draws a duration in hours.
    fn lasts(&self, rng: &mut Stream) -> f64 {
        match &self.lasting {
            Some(law) => law.draw(rng),
            None => -self.hours * sim::rng::ln(1.0 - rng.unit()),
        }
    }
}

/// All causes of downtime.
pub(super) struct Periods<'a> {
    ways: Vec<Way<'a>>,
    /// The events of all ways in an hour.
    per_hour: f64,
}

impl<'a> Periods<'a> {
    /// `None` if runs are missing.
    pub(super) fn of(review: &Review, seen: &[Seen<'a>]) -> Option<Self> {
        let inputs = review.inputs();
        let way = |(one, first): (&Seen<'a>, usize)| {
            let stratum = one.stratum;
            let lasting = stratum.input().map(|index| inputs[index].lasting);
            let outcomes: Vec<_> = one.known().collect();
            (!outcomes.is_empty()).then(|| Way {
                stratum,
                first,
                per_year: stratum.per_year,
                lasting: lasting.map(|lasting| lasting.times(stratum.hours / lasting.hours_mean())),
                hours: stratum.hours,
                outcomes,
            })
        };
        seen.iter().zip(alike::firsts(seen)).map(way).collect::<Option<_>>().map(Self::new)
    }

    fn new(ways: Vec<Way<'a>>) -> Self {
        Self { per_hour: ways.iter().map(|way| way.per_year).sum::<f64>() / HOURS_PER_YEAR, ways }
    }

    /// `count`, or fewer periods of `hours` if there are many events.
    fn number(&self, hours: f64, count: u64) -> u64 {
        #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "a number of periods")]
        let most = (EVENTS_MAX * real(count) / real(PERIODS) / (self.per_hour * hours)).max(100.0) as u64;
        count.min(most)
    }

    /// Hours of downtime of `count` periods of `hours` each, or of fewer if there are many events.
    pub(super) fn draw(&self, hours: f64, count: u64, rng: &mut Stream) -> Vec<f64> {
        (0..self.number(hours, count)).map(|_| self.one(hours, None, rng).min(hours)).collect()
    }

    /// Draws `count` periods of `hours` that have an event. The share of such periods is known.
    fn sample(&self, hours: f64, count: u64, rng: &mut Stream) -> Sample {
        let eventful = -(-self.per_hour * hours).exp_m1();
        if eventful <= 0.0 {
            return Sample { each: 0.0, hours: Vec::new() };
        }
        let count = self.number(hours, count);
        let drawn = (0..count).map(|_| {
            let first = -sim::rng::ln(1.0 - rng.unit() * eventful) / self.per_hour;
            self.one(hours, Some(first), rng).min(hours)
        });
        let mut hours: Vec<f64> = drawn.filter(|hours| *hours > 0.0).collect();
        hours.sort_unstable_by(f64::total_cmp);
        Sample { each: eventful / real(count), hours }
    }

    /// Hours of downtime of one period, whose first event may be given. An outage counts in the period in which it begins.
    fn one(&self, hours: f64, first: Option<f64>, rng: &mut Stream) -> f64 {
        let per_hour = self.per_hour;
        let (mut next, mut at, mut down) = (first, 0.0, 0.0);
        if per_hour <= 0.0 {
            return down;
        }
        loop {
            at = next.take().unwrap_or_else(|| at - sim::rng::ln(1.0 - rng.unit()) / per_hour);
            if at >= hours || down >= hours {
                return down;
            }
            let mut left = rng.unit() * per_hour * HOURS_PER_YEAR;
            let drawn = self.ways.iter().find(|way| {
                left -= way.per_year;
                left < 0.0
            });
            if let Some(way) = drawn.or(self.ways.last())
                && let Some(outcome) = rng.pick(&way.outcomes)
            {
                down += outcome.down_hours(way.lasts(rng));
            }
        }
    }

    /// The same in a world with other frequencies and durations.
    fn in_world(&self, factors: &[Factor]) -> Self {
        let way = |way: &Way<'a>| {
            let (per_year, hours) = way.stratum.at(factors);
            Way {
                per_year,
                hours,
                lasting: way.lasting.map(|law| law.times(hours / way.hours)),
                ..way.clone()
            }
        };
        Self::new(self.ways.iter().map(way).collect())
    }

    /// The same with runs drawn with replacement.
    fn resampled(mut self, rng: &mut Stream) -> Self {
        for index in 0..self.ways.len() {
            let Way { first, outcomes, .. } = &self.ways[index];
            self.ways[index].outcomes = match *first == index {
                true => outcomes.iter().filter_map(|_| rng.pick(outcomes).copied()).collect(),
                false => self.ways[*first].outcomes.clone(),
            };
        }
        self
    }
}

/// Drawn periods.
struct Sample {
    /// The share of all periods that each stands for.
    each: f64,
    /// The downtime of those that have any, least first.
    hours: Vec<f64>,
}

impl Sample {
    fn share_above(&self, allowed: f64) -> f64 {
        self.each * real((self.hours.len() - self.hours.partition_point(|hours| *hours <= allowed)) as u64)
    }
}

/// Periods of one length. They answer every promise for such a period.
pub(super) struct Drawn {
    /// At the given inputs.
    given: Sample,
    /// In each world, with runs drawn with replacement.
    resampled: Vec<Sample>,
    /// In each world, as if all runs were known.
    in_worlds: Vec<Sample>,
    /// The shares of periods that runs which weren't made may break, each with the most hours of one such event.
    hidden: Vec<(f64, f64)>,
    runs: u64,
    confidence: f64,
}

impl Drawn {
    /// The share of periods with more than `allowed` hours of downtime, if there were `times` as many runs with the same outcomes.
    pub(super) fn broken(&self, allowed: f64, times: u64) -> Figure {
        let Self { runs, confidence, .. } = *self;
        let (value, times) = (self.given.share_above(allowed), real(times));
        let side = (1.0 - confidence) / 2.0;
        let reach = |samples: &[Sample]| {
            let mut shares: Vec<f64> = samples.iter().map(|sample| sample.share_above(allowed)).collect();
            let mut end = |share| compose::quantile(&mut shares, share).unwrap_or(value);
            [value - end(side).min(value), end(1.0 - side + 1e-9).max(value) - value]
        };
        let (both, inputs) = (reach(&self.resampled), reach(&self.in_worlds));
        let [down, up] = [0, 1].map(|side| {
            let (both, inputs) = (both[side].powi(2), inputs[side].powi(2));
            (inputs + (both - inputs).max(0.0) / times).sqrt()
        });
        let hidden = self
            .hidden
            .iter()
            .filter(|(_, hours)| *hours > allowed)
            .fold(0.0, |sum: f64, (share, _)| sum.hypot(*share));
        let high = (value + up.hypot(hidden / times)).min(1.0);
        if value == 0.0 {
            // Periods that weren't drawn may break it, too.
            let below = high.hypot(3.0 * self.given.each).min(1.0);
            return Figure::Below { below, seen: None, runs, reason: "no drawn period broke it".to_owned() };
        }
        let interval = Interval { low: (value - down).max(0.0), high, confidence };
        Figure::Estimated { value, interval, runs, effective_sample_size: real(runs) }
    }
}

impl Study<'_> {
    /// Draws periods of `hours`; `None` if runs are missing.
    pub(super) fn drawn(&self, hours: f64, seen: &[Seen<'_>]) -> Option<Drawn> {
        let confidence = self.review.confidence;
        let periods = Periods::of(self.review, seen)?;
        let mut rng = Stream::named(self.review.base, "review/periods");
        let given = periods.sample(hours, PERIODS, &mut rng);
        let worlds = self.some_worlds(seen);
        let few = PERIODS / 10;
        let mut others = Stream::named(self.review.base, "review/worlds");
        let resampled = (0..WORLDS).map(|index| {
            let world = periods.in_world(worlds.get(index).copied().unwrap_or_default());
            world.resampled(&mut others).sample(hours, few, &mut rng)
        });
        let resampled = resampled.collect();
        let in_worlds =
            worlds.iter().map(|world| periods.in_world(world).sample(hours, few, &mut rng)).collect();
        // Events that were harmless may break the promise in a run that wasn't made.
        let mut hidden = BTreeMap::new();
        for way in periods.ways.iter().filter(|way| way.stratum.known().is_none()) {
            let made = way.outcomes.len() as u64;
            let harmless = way.outcomes.iter().filter(|outcome| outcome.settled_share() < 0.5).count();
            let bound = bound_after_none(made, confidence).ok()? * real(harmless as u64) / real(made);
            let per_year = worlds.iter().map(|world| way.stratum.at(world).0).sum::<f64>()
                / real(worlds.len().max(1) as u64);
            let is_brief = matches!(way.stratum.origin, Origin::Operation(_));
            let most = if is_brief { way.hours + self.run_hours() } else { f64::INFINITY };
            hidden.entry(way.first).or_insert((0.0, most)).0 +=
                per_year.max(way.per_year) * hours / HOURS_PER_YEAR * bound;
        }
        let hidden = hidden.into_values().collect();
        Some(Drawn { given, resampled, in_worlds, hidden, runs: alike::runs(seen), confidence })
    }

    /// The share of periods that break `promise` in the world of these `factors`.
    pub(super) fn broken_in(&self, promise: &Promise, seen: &[Seen<'_>], factors: &[Factor]) -> f64 {
        let Some(periods) = Periods::of(self.review, seen) else { return 0.0 };
        let mut rng = Stream::named(self.review.base, "review/periods");
        let sample = periods.in_world(factors).sample(promise.per.hours(), PERIODS, &mut rng);
        sample.share_above(promise.allowed_hours())
    }

    /// [`WORLDS`] of the worlds, evenly from the one with least downtime to the one with most; none if all are alike.
    fn some_worlds(&self, seen: &[Seen<'_>]) -> Vec<&[Factor]> {
        let total = worlds::total(seen, measured(Measure::Downtime));
        let mut all: Vec<(f64, &[Factor])> =
            self.worlds.all().iter().map(|world| (total(world), &world[..])).collect();
        all.sort_by(|one, other| one.0.total_cmp(&other.0));
        let step = all.len().div_ceil(WORLDS).max(1);
        all.into_iter().skip(step / 2).step_by(step).map(|(_, world)| world).collect()
    }
}
