//! The beginning of a review: each claim with its verdict, P^N beside the simulation, and why they differ.

use super::{TIME, number, say, share_of};
use crate::answer::{Answer, ClaimAnswer, Contributor, Figure};
use crate::figures::{CERTAIN, Unit};
use crate::file::Measure;
use crate::models::HOURS_PER_YEAR;

/// A share of the time, as time in a year.
pub(crate) const YEAR: Unit = Unit::Hours(HOURS_PER_YEAR);
/// Figures that differ by a smaller factor agree.
const NEAR: f64 = 1.25;

/// The heads of [`summary`].
pub(crate) const SUMMARY: [&str; 3] = ["P^N says", "the simulation says", "loss of data"];

/// A share of the time, as the time in a year.
pub(crate) fn time_a_year(figure: &Figure) -> String {
    // With one digit, it wouldn't be the sum of its causes.
    match figure {
        Figure::Estimated { value, interval, .. } if interval.high > interval.low => {
            let [value, low, high] = [*value, interval.low, interval.high].map(|share| YEAR.with(share, 2));
            format!("{value} ({low} to {high})")
        }
        _ => say(figure, YEAR),
    }
}

/// A share of the time, as downtime and as availability.
pub(super) fn a_year(figure: &Figure) -> Option<String> {
    let share = figure.value().or(figure.below())?;
    let least = if figure.value().is_some() { "" } else { "at least " };
    let time = time_a_year(figure);
    Some(format!("{time} a year, or {least}{} available", Unit::Rest.with(share, 2)))
}

/// A `figure` of `claim`. All figures of one claim have one unit.
fn cell(claim: &ClaimAnswer, figure: &Figure) -> String {
    let is_mean = claim.measure == Measure::Downtime && claim.promise.is_none();
    a_year(figure).filter(|_| is_mean).unwrap_or_else(|| number(claim, figure))
}

/// What production has shown of `claim`, if anything.
pub(crate) fn production(claim: &ClaimAnswer, answer: &Answer) -> Option<String> {
    claim.production.figure.below()?;
    let seen = answer.production.as_ref().filter(|one| one.outages > 0 && claim.measure == Measure::Downtime);
    let seen = seen.and_then(|one| {
        Some(format!(
            ", estimated from {} of outages in {}",
            TIME.with(one.down_hours?, 2),
            TIME.with(one.hours, 3)
        ))
    });
    Some(cell(claim, &claim.production.figure) + &seen.unwrap_or_default())
}

/// What P^N says of `claim`, what the simulation says, and the risk of losing data.
pub(crate) fn summary(claim: &ClaimAnswer, answer: &Answer) -> [String; 3] {
    let loss = match &answer.loss {
        Figure::None { reason } => reason.clone(),
        Figure::Below { seen: None, runs, .. } if answer.software.grounds.is_cluster => {
            format!("none in {}", sim::text::counted(*runs, "run"))
        }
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
    [cell(claim, &claim.formula.figure), cell(claim, &claim.correlated.figure), loss]
}

/// The causes that count for `claim`, the largest first.
pub(crate) fn causes_of<'a>(
    claim: &'a ClaimAnswer,
    answer: &'a Answer,
) -> impl Iterator<Item = &'a Contributor> {
    let is_planned =
        |one: &Contributor| answer.events.iter().any(|event| event.planned && event.name == one.name);
    let counts = move |one: &&Contributor| {
        one.measure == claim.measure && (claim.planned.is_none() || !is_planned(one))
    };
    answer.contributors.iter().filter(counts)
}

/// The largest causes of what `claim` is about, with their shares.
pub(super) fn largest_causes(claim: &ClaimAnswer, answer: &Answer) -> String {
    let causes = causes_of(claim, answer).take(3).filter(|one| one.share >= 0.1);
    Vec::from_iter(causes.map(|one| format!("{} ({})", one.name, share_of(one)))).join("; ")
}

/// Why the simulation of `claim` differs from P^N.
pub(crate) fn difference(claim: &ClaimAnswer, answer: &Answer) -> Option<String> {
    let (formula, simulated) =
        (claim.formula.figure.value()?, claim.correlated.figure.value().unwrap_or(0.0));
    claim.correlated.figure.below()?;
    let causes = largest_causes(claim, answer);
    let is_within_bound = match claim.correlated.figure {
        Figure::Below { below, .. } => (simulated..=below).contains(&formula),
        _ => false,
    };
    let why = match simulated / formula {
        _ if is_within_bound => "The runs give only an upper bound, and P^N lies below it",
        ratio if ratio > NEAR => {
            "P^N counts only replicas that fail independently, and at the same time by chance. It has no shared causes, no changes, and no time to notice a failure"
        }
        ratio if ratio < 1.0 && !answer.way.is_empty() => {
            "The simulation is more optimistic than P^N. The formula keeps a replica down until its host or zone is back, and adds up the workloads as if they never failed together. In the runs, a pod that can move is replaced in minutes, and workloads that fail together make one outage"
        }
        ratio if ratio * NEAR < 1.0 => {
            "P^N counts a replica as down for as long as its failure lasts. In the runs, it is replaced sooner, or requests do without it"
        }
        _ => "P^N and the simulation agree",
    };
    let causes = if causes.is_empty() { causes } else { format!(" The largest causes: {causes}.") };
    Some(format!("{why}.{causes}"))
}

/// For each stop of a request: its name, its replicas, what P^N says of it, and why it counts.
pub(crate) fn way(answer: &Answer) -> Vec<Vec<String>> {
    let row = |stop: &crate::deployed::Stop| {
        let needed = answer.software.quorums.get(&stop.name()).copied();
        let hours = answer.hours_by_formula(stop.replicas, needed.unwrap_or(1)).map(|hours| {
            if stop.replicas == 1 { "none".to_owned() } else { TIME.with(hours, 2) + " a year" }
        });
        vec![
            stop.name(),
            needed.map(|needed| format!("{needed} of ")).unwrap_or_default()
                + &sim::text::counted(stop.replicas, "replica"),
            hours.unwrap_or_default(),
            stop.why.clone(),
        ]
    };
    answer.way.iter().map(row).collect()
}
