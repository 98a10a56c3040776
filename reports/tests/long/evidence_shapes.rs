//! Intervals of `hogwash evidence` hold the truth for logs of many shapes, with options and without any.
#![expect(clippy::unwrap_used, reason = "a test may panic")]

use hogwash::review::evidence::{self, Evidence, Fit, Options, Share};
use hogwash::review::models::Interval;
use sim::rng::Stream;
use std::collections::BTreeMap;
use std::fmt::Write;

const YEAR_HOURS: f64 = 8_766.0;
/// The start of every log, in seconds since 1970.
const START: i64 = 1_000_000_000;

/// How a log is generated. Rates are per component and year, but `shared` events are counted for all together.
#[derive(Clone, Copy)]
struct Shape {
    name: &'static str,
    components: u64,
    years: f64,
    own: f64,
    /// Weibull shape of the time between a component's own failures.
    ageing: f64,
    /// Spread of the components' own rates.
    uneven: f64,
    shared: f64,
    /// Draws the share of components that a shared event takes.
    takes: fn(&mut Stream) -> f64,
    /// Draws the hours of a repair of this share of components.
    repair: fn(&mut Stream, f64) -> f64,
    /// Shared failures are noticed within this many seconds.
    noticed: f64,
}

const PLAIN: Shape = Shape {
    name: "independent",
    components: 20,
    years: 3.0,
    own: 3.0,
    ageing: 1.0,
    uneven: 0.0,
    shared: 0.0,
    takes: |_| 1.0,
    repair: |rng, _| normal(rng).exp(),
    noticed: 20.0,
};
const THREE: Shape =
    Shape { name: "three components", components: 3, years: 10.0, own: 2.0, shared: 1.0, ..PLAIN };
const SHARED: Shape = Shape { shared: 2.0, takes: Stream::unit, ..PLAIN };

const SHAPES: [Shape; 16] = [
    PLAIN,
    THREE,
    Shape { name: "three, noticed within minutes", noticed: 300.0, ..THREE },
    Shape { name: "shared, noticed within minutes", noticed: 300.0, ..SHARED },
    Shape { name: "a random share of 500", components: 500, own: 0.2, shared: 3.0, ..SHARED },
    Shape { name: "mostly small events", components: 60, own: 1.0, shared: 10.0, takes: beta, ..PLAIN },
    Shape { name: "wear", ageing: 3.0, ..PLAIN },
    Shape { name: "infant mortality", ageing: 0.6, ..PLAIN },
    Shape { name: "uneven components", uneven: 1.0, ..PLAIN },
    Shape { name: "repairs of 200 h", repair: |rng, _| 121.0 * normal(rng).exp(), shared: 1.0, ..PLAIN },
    Shape { name: "one service, a handful of rows", components: 1, own: 2.0, ..PLAIN },
    Shape {
        name: "very different repairs",
        repair: |rng, _| (2.0 * normal(rng)).exp(),
        shared: 1.0,
        ..PLAIN
    },
    Shape { name: "exponential repairs", repair: |rng, _| -4.0 * (1.0 - rng.unit()).ln(), ..SHARED },
    Shape {
        name: "reboots and spare parts",
        repair: |rng, _| (0.5 * normal(rng)).exp() * if rng.chance(0.2) { 30.0 } else { 0.2 },
        ..PLAIN
    },
    Shape {
        name: "large events last longer",
        repair: |rng, share| (0.8 * normal(rng) + 2.0 * share).exp(),
        ..SHARED
    },
    Shape { name: "disks that seldom fail", components: 1_000, own: 0.02, ..PLAIN },
];

fn normal(rng: &mut Stream) -> f64 {
    (-2.0 * (1.0 - rng.unit()).ln()).sqrt() * (std::f64::consts::TAU * rng.unit()).cos()
}

/// Draws from Beta(0.3, 3) (Jöhnk 1964).
fn beta(rng: &mut Stream) -> f64 {
    loop {
        let (one, other) = (rng.unit().powf(1.0 / 0.3), rng.unit().powf(1.0 / 3.0));
        if one + other <= 1.0 {
            return one / (one + other);
        }
    }
}

/// What a shape's logs should show.
struct Truth {
    /// Mean number of components of a shared event, and of those that took several.
    taken: [f64; 2],
    /// Of all repairs: mean, median, p90 and p99.
    repairs: [f64; 4],
}

impl Shape {
    /// A log, and the components' own rates per year. What isn't repaired at its end is open.
    fn log(&self, seed: u64) -> (String, Vec<f64>) {
        let mut rng = Stream::named(seed, self.name);
        let until = self.years * YEAR_HOURS;
        let mut rows: Vec<(f64, f64, u64, &str)> = Vec::new();
        let mut rates = Vec::new();
        for component in 0..self.components {
            let rate = self.own * (self.uneven * normal(&mut rng) - self.uneven.powi(2) / 2.0).exp();
            rates.push(rate);
            // Old enough to have forgotten when it was new.
            let mut at = -5.0 * YEAR_HOURS / rate.max(0.2);
            while at < until {
                at += self.scale(rate) * (-(1.0 - rng.unit()).ln()).powf(1.0 / self.ageing);
                let hours = (self.repair)(&mut rng, 0.0);
                if (0.0..until).contains(&at) {
                    rows.push((at, hours, component, "own"));
                }
                at += hours;
            }
        }
        // Without shared failures, the first one is infinitely far.
        let next = |rng: &mut Stream| -YEAR_HOURS / self.shared * (1.0 - rng.unit()).ln();
        let mut at = next(&mut rng);
        while at < until - 1.0 {
            let (taken, hours) = self.event(&mut rng);
            let mut components: Vec<u64> = (0..self.components).collect();
            rng.shuffle(&mut components);
            for component in components.into_iter().take(taken as usize) {
                rows.push((at + rng.unit() * self.noticed / 3_600.0, hours, component, "shared"));
            }
            at += next(&mut rng);
        }
        rows.sort_by(|one, other| one.0.total_cmp(&other.0));
        let mut up = vec![0.0; self.components as usize];
        let mut text = "start,end,component,cause\n".to_owned();
        for (at, hours, component, cause) in rows {
            if at >= up[component as usize] {
                up[component as usize] = at + hours;
                let end =
                    if at + hours < until { (seconds(at + hours) + 1).to_string() } else { String::new() };
                writeln!(text, "{},{end},{component},{cause}", seconds(at)).unwrap();
            }
        }
        (text, rates)
    }

    fn scale(&self, per_year: f64) -> f64 {
        YEAR_HOURS / per_year / statrs::function::gamma::gamma(1.0 + 1.0 / self.ageing)
    }

    /// Draws the number of components of a shared event, and its hours.
    fn event(&self, rng: &mut Stream) -> (f64, f64) {
        let share = (self.takes)(rng);
        ((share * self.components as f64).ceil().max(1.0), (self.repair)(rng, share))
    }

    fn truth(&self, draws: u32) -> Truth {
        let mut rng = Stream::named(0, "truth");
        let events: Vec<(f64, f64)> = (0..draws).map(|_| self.event(&mut rng)).collect();
        let taken = |least: f64| {
            events.iter().map(|(taken, _)| taken).filter(|taken| **taken >= least).sum::<f64>()
                / f64::from(draws)
        };
        // Each repair with the number of its like.
        let mut repairs: Vec<(f64, f64)> =
            events.iter().map(|(taken, hours)| (*hours, taken * self.shared)).collect();
        repairs.extend((0..draws).map(|_| ((self.repair)(&mut rng, 0.0), self.own * self.components as f64)));
        repairs.sort_by(|one, other| one.0.total_cmp(&other.0));
        let all: f64 = repairs.iter().map(|(_, number)| number).sum();
        let percentile = |share: f64| {
            let mut left = share * all;
            let reached = repairs.iter().find(|(_, number)| {
                left -= number;
                left < 0.0
            });
            reached.unwrap().0
        };
        let mean = repairs.iter().map(|(hours, number)| hours * number).sum::<f64>() / all;
        Truth {
            taken: [taken(1.0), taken(2.0)],
            repairs: [mean, percentile(0.5), percentile(0.9), percentile(0.99)],
        }
    }

    /// Each figure that `found` shows, and whether its interval holds the truth.
    fn held(&self, found: &Evidence, truth: &Truth, rates: &[f64]) -> Vec<(&'static str, bool)> {
        let mut held = Vec::new();
        let mut count = |figure, interval: Option<Interval>, truth: f64| {
            held.push((figure, interval.is_some_and(|interval| interval.contains(truth))));
        };
        let (failure, repair) = (&found.time_to_failure, &found.time_to_repair);
        let own: f64 = rates.iter().sum();
        let all = own + self.shared * truth.taken[0];
        let to_failure = YEAR_HOURS * self.components as f64 / all;
        count("time to failure", Some(failure.exponential.interval), to_failure);
        count("availability", found.availability_interval, to_failure / (to_failure + truth.repairs[0]));
        count("mean repair", repair.mean_interval, truth.repairs[0]);
        count("median repair", repair.median_interval, truth.repairs[1]);
        count("p90 of repairs", repair.p90_interval, truth.repairs[2]);
        if repair.p99_hours.is_some() {
            count("p99 of repairs", repair.p99_interval, truth.repairs[3]);
        }
        // Uneven components have no common Weibull distribution.
        if let (Fit::Fitted(fit), 0.0) = (&failure.weibull, self.uneven) {
            count("Weibull shape", Some(fit.shape_interval), self.ageing);
            count("Weibull scale", Some(fit.scale_interval), self.scale(all / self.components as f64));
        }
        for cause in &found.causes {
            let interval = Interval { low: cause.per_year_low, high: cause.per_year_high, confidence: 0.95 };
            let (figure, rate) =
                if cause.name == "own" { ("own cause", own) } else { ("shared cause", self.shared) };
            count(figure, Some(interval), rate);
        }
        for component in &found.by_component {
            let own = rates[component.name.parse::<usize>().unwrap_or(0)];
            let rate = (own + self.shared * truth.taken[0] / self.components as f64) / YEAR_HOURS;
            count("components", Some(component.rate_per_hour), rate);
        }
        let beta = self.shared * truth.taken[1] / all;
        held.push(match found.clusters.beta {
            Share::Seen { interval, .. } => ("beta", interval.contains(beta)),
            Share::Below(bound) => ("beta", beta <= bound),
        });
        let ages = failure.ageing.since_repair;
        held.push((
            "ageing",
            if self.ageing == 1.0 { ages.abs() < 1.96 } else { ages * (self.ageing - 1.0).signum() > 1.96 },
        ));
        held
    }

    /// By figure: the share of `logs` whose interval holds the truth.
    fn coverage(&self, logs: u64, with_options: bool) -> BTreeMap<&'static str, f64> {
        let given = Options {
            watched_from: Some(START.to_string()),
            watched_until: Some((seconds(self.years * YEAR_HOURS) + 1).to_string()),
            components: Some(self.components),
            ..Options::default()
        };
        let options = if with_options { given } else { Options::default() };
        let truth = self.truth(u32::try_from(logs * 200).unwrap());
        let mut counts: BTreeMap<&str, (f64, f64)> = BTreeMap::new();
        for (text, rates) in (0..logs).map(|seed| self.log(seed)).filter(|(text, _)| text.lines().count() > 2)
        {
            for (figure, holds) in
                self.held(&evidence::evidence(&text, "log.csv", &options).unwrap(), &truth, &rates)
            {
                let (held, all) = counts.entry(figure).or_default();
                (*held, *all) = (*held + f64::from(u8::from(holds)), *all + 1.0);
            }
        }
        counts.into_iter().map(|(figure, (held, all))| (figure, held / all)).collect()
    }
}

fn seconds(hours: f64) -> i64 {
    START + (hours * 3_600.0) as i64
}

/// A few logs of one shape may have bad luck; those of all shapes together may not.
#[test]
fn intervals_hold_the_truth_without_any_option() {
    let mut by_figure: BTreeMap<&str, Vec<(f64, &str)>> = BTreeMap::new();
    for shape in SHAPES {
        for (figure, share) in shape.coverage(if shape.components > 100 { 8 } else { 20 }, false) {
            by_figure.entry(figure).or_default().push((share, shape.name));
        }
    }
    for (figure, shares) in by_figure {
        let mean = shares.iter().map(|(share, _)| share).sum::<f64>() / shares.len() as f64;
        assert!(mean >= 0.93 && shares.iter().all(|(share, _)| *share >= 0.75), "{figure}: {shares:?}");
    }
}

#[test]
#[ignore = "takes minutes: `.ci/nightly`"]
fn every_interval_holds_the_truth_in_93_of_100_logs_of_every_shape() {
    let mut missed = Vec::new();
    for (shape, with_options) in SHAPES.iter().flat_map(|shape| [(shape, false), (shape, true)]) {
        let coverage = shape.coverage(1_000, with_options);
        let name = format!("{}{}", shape.name, if with_options { ", with options" } else { "" });
        let cells: Vec<String> =
            coverage.iter().map(|(figure, share)| format!("{figure} {:.1}", share * 100.0)).collect();
        println!("{name}: {}", cells.join(", "));
        missed
            .extend(coverage.into_iter().filter(|(_, share)| *share < 0.93).map(|cell| (name.clone(), cell)));
    }
    assert!(missed.is_empty(), "{missed:#?}");
}
