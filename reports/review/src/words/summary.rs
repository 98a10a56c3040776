//! The beginning of a review: each claim with its verdict, P^N beside the simulation, and why they differ.

use super::{TIME, number, say, share_of};
use crate::answer::{Answer, ClaimAnswer, Contributor, Figure};
use crate::figures::{CERTAIN, Unit};
use crate::file::Measure;
use crate::models::HOURS_PER_YEAR;

/// A share of the time, as time in a year.
const YEAR: Unit = Unit::Hours(HOURS_PER_YEAR);
/// Figures that differ by a smaller factor agree.
const NEAR: f64 = 1.25;

/// The heads of [`summary`].
pub(crate) const SUMMARY: [&str; 3] = ["P^N says", "the simulation says", "loss of data"];

/// What P^N says of `claim`, what the simulation says, and the risk of losing data.
pub(crate) fn summary(claim: &ClaimAnswer, answer: &Answer) -> [String; 3] {
    let cell = |figure: &Figure| match figure.value().or(figure.below()) {
        Some(share) if claim.measure == Measure::Downtime && claim.promise.is_none() => {
            let least = if figure.value().is_some() { "" } else { "at least " };
            // With one digit, it wouldn't be the sum of its causes.
            let time = match figure {
                Figure::Estimated { value, interval, .. } if interval.high > interval.low => {
                    let [value, low, high] =
                        [*value, interval.low, interval.high].map(|share| YEAR.with(share, 2));
                    format!("{value} ({low} to {high})")
                }
                _ => say(figure, YEAR),
            };
            format!("{time} a year, or {least}{} available", Unit::Rest.with(share, 2))
        }
        _ => number(claim, figure),
    };
    let loss = match &answer.loss {
        Figure::None { reason } => reason.clone(),
        Figure::Below { below, seen: None, .. } if *below >= CERTAIN => {
            format!(
                "none seen, but the runs are too few to bound it for {}",
                super::years(answer.horizon_hours)
            )
        }
        figure => {
            let seen = if figure.value().is_some() { "" } else { "none seen; " };
            format!(
                "{seen}its probability in {} is {}",
                super::years(answer.horizon_hours),
                say(figure, Unit::Percent)
            )
        }
    };
    [cell(&claim.formula.figure), cell(&claim.correlated.figure), loss]
}

/// Why the simulation of `claim` differs from P^N.
pub(crate) fn difference(claim: &ClaimAnswer, answer: &Answer) -> Option<String> {
    let (formula, simulated) =
        (claim.formula.figure.value()?, claim.correlated.figure.value().unwrap_or(0.0));
    let causes = answer.contributors.iter().filter(|one| one.measure == claim.measure);
    let is_planned =
        |one: &&Contributor| answer.events.iter().any(|event| event.planned && event.name == one.name);
    let causes = causes
        .filter(|one| claim.planned.is_none() || !is_planned(one))
        .take(3)
        .filter(|one| one.share >= 0.1);
    let causes = Vec::from_iter(causes.map(|one| format!("{} ({})", one.name, share_of(one)))).join("; ");
    let why = match simulated / formula {
        ratio if ratio > NEAR => {
            "P^N counts only replicas that fail independently, and at the same time by chance. It has no shared causes, no changes, and no time to notice a failure"
        }
        ratio if ratio * NEAR < 1.0 => {
            "P^N counts a replica as down for as long as its failure lasts. In the runs, it is replaced sooner, or requests do without it"
        }
        _ => "P^N and the simulation agree",
    };
    Some(if causes.is_empty() { format!("{why}.") } else { format!("{why}. The largest causes: {causes}.") })
}

/// For each stop of a request: its name, its replicas, what P^N says of it, and why it counts.
pub(crate) fn way(answer: &Answer) -> Vec<Vec<String>> {
    let p = answer.claims.first().and_then(|claim| claim.node_unavailability);
    let row = |stop: &crate::deployed::Stop| {
        let hours = p.map(|p| TIME.with(p.powf(stop.replicas.into()) * HOURS_PER_YEAR, 2) + " a year");
        vec![
            stop.name(),
            sim::text::counted(stop.replicas, "replica"),
            hours.unwrap_or_default(),
            stop.why.clone(),
        ]
    };
    answer.way.iter().map(row).collect()
}
