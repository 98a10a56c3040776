//! Formats a claim, its verdict and the details.

use super::figure::origin;
use super::{TIME, YEAR, say, years};
use crate::answer::{Answer, ClaimAnswer, ClaimVerdict, Column, Figure, Open};
use crate::figures::{Unit, percent, time, two_digits};
use crate::file::{Good, Measure};
use crate::models::{HOURS_PER_YEAR, real};
use sim::text::counted;

/// The limit of `--seeds`.
pub(super) const SEEDS_MAX: u64 = 1_000_000;

/// A verdict in a word.
pub fn verdict(verdict: ClaimVerdict) -> &'static str {
    match verdict {
        ClaimVerdict::Met => "met",
        ClaimVerdict::Missed => "missed",
        ClaimVerdict::Open => "not judged",
    }
}

/// The result of a claim in a sentence.
pub fn sentence(claim: &ClaimAnswer, answer: &Answer) -> String {
    result(claim, answer) + &lacking(claim, answer)
}

/// What would settle an open claim.
pub(super) fn lacking(claim: &ClaimAnswer, answer: &Answer) -> String {
    match &claim.open {
        None => String::new(),
        Some(Open::Runs { .. }) if is_unproven(claim, answer) => String::new(),
        Some(Open::Runs { seeds, event }) => {
            // Rounded up to two digits.
            let step = 10_u64.pow(seeds.max(&10).ilog10() - 1);
            let needed = two_digits(real(seeds.div_ceil(step).saturating_mul(step)));
            match *seeds > SEEDS_MAX {
                true => format!(
                    ". Most of the doubt comes from too few runs of `{event}`: it would take some {needed} seeds, more than can be run"
                ),
                false => format!(
                    ". Most of the doubt comes from too few runs of `{event}`: about {needed} seeds would settle it (`--seeds`)"
                ),
            }
        }
        Some(Open::Frequency { event, per_year: [low, high] }) => format!(
            ". It depends most on how often `{event}` happens ({} to {} a year), and no number of seeds can settle that",
            two_digits(*low),
            two_digits(*high)
        ),
        Some(Open::Duration { event, hours: [low, high] }) => format!(
            ". It depends most on how long `{event}` lasts ({} to {}), and no number of seeds can settle that",
            TIME.with(*low, 2),
            TIME.with(*high, 2)
        ),
        Some(Open::Unfinished { event }) => {
            format!(
                ". But a run of `{event}` has no outcome, and may be the one that fails: the warnings at the end say why"
            )
        }
        Some(Open::Recovery { event }) => {
            // Only a review file has these keys.
            let longer = if answer.has_file() { ", or raise `run.after` and `run.drain`" } else { "" };
            format!(
                ". The real figure may be higher, since after `{event}` the service wasn't back when a run ended: replay it{longer}"
            )
        }
    }
}

/// Whether `claim` is about the losses of a cluster that has lost nothing, and its bound says only how few the runs were.
pub(crate) fn is_unproven(claim: &ClaimAnswer, answer: &Answer) -> bool {
    let Column { figure, verdict, .. } = &claim.correlated;
    let is_open = matches!(figure, Figure::Below { seen: None, .. }) && *verdict == ClaimVerdict::Open;
    answer.software.grounds.is_cluster && claim.measure == Measure::Loss && is_open
}

pub(super) fn result(claim: &ClaimAnswer, answer: &Answer) -> String {
    let figure = &claim.correlated.figure;
    if let Figure::None { reason } = figure {
        return reason.clone();
    }
    match (&claim.promise, claim.measure) {
        (Some(kept), _) => {
            let costs = kept.breach_costs_a_year.as_ref();
            format!(
                "{} is kept in {} of {}s, where {} are asked{}",
                percent(kept.promise.availability),
                say(figure, Unit::Rest),
                kept.promise.per.word(),
                percent(kept.promise.kept_in),
                costs.map_or(String::new(), |costs| format!(
                    "; breaches cost {} a year",
                    say(costs, Unit::Plain)
                ))
            )
        }
        (None, Measure::Loss) if is_unproven(claim, answer) => format!(
            "no confirmed write was lost in {}, which are too few to prove a risk below {}",
            counted(answer.made, "run"),
            percent(claim.target)
        ),
        (None, Measure::Loss) => format!(
            "the probability of losing {} within {} is {}; claimed: below {}",
            if answer.software.grounds.is_cluster { "a confirmed write" } else { "an accepted request" },
            years(answer.horizon_hours),
            say(figure, Unit::Percent),
            percent(claim.target)
        ),
        (None, Measure::Downtime) => format!(
            "{} of downtime a year in the long run; claimed: below {} ({} availability)",
            super::time_a_year(figure),
            YEAR.with(claim.target, 2),
            percent(1.0 - claim.target)
        ),
    }
}

/// One way to answer a claim: its verdict and its number.
pub fn cell(claim: &ClaimAnswer, column: &Column) -> String {
    format!("{}: {}", verdict(column.verdict), number(claim, &column.figure))
}

/// A figure in the claim's own unit, with its origin.
pub(crate) fn number(claim: &ClaimAnswer, figure: &Figure) -> String {
    let number = match (figure, &claim.promise, claim.measure) {
        (Figure::None { reason }, ..) => return reason.clone(),
        (_, Some(kept), _) => {
            format!("{} of {}s broken", say(figure, Unit::Percent), kept.promise.per.word())
        }
        (_, None, Measure::Loss) => say(figure, Unit::Percent),
        (_, None, Measure::Downtime) => format!("{} a year", super::time_a_year(figure)),
    };
    number + &origin(figure)
}

/// The details of a claim.
pub fn notes(claim: &ClaimAnswer, answer: &Answer) -> Vec<String> {
    let mut lines = budget(claim);
    lines.extend(claim.planned.iter().map(|share| {
        format!(
            "planned maintenance doesn't count: {} of downtime a year; `with-planned = true` counts it",
            say(share, YEAR)
        )
    }));
    lines.extend(
        claim
            .chain
            .iter()
            .map(|link| format!("in the chain, by formula: {}: {}", link.name, number(claim, &link.figure))),
    );
    lines.extend(replicas(claim));
    lines.extend(claim.time_below.iter().map(|below| {
        format!(
            "time with less than {} of requests served: {} a year",
            percent(answer.run.down_below),
            say(below, YEAR)
        )
    }));
    lines.extend(claim.mean_over_ranges.map(|mean| {
        let mean = match claim.measure {
            Measure::Loss => Unit::Percent.with(mean, 2),
            Measure::Downtime => format!("{} of downtime a year", YEAR.with(mean, 2)),
        };
        format!("on average over the given ranges of all inputs: {mean}")
    }));
    lines.extend(answer.production.iter().filter_map(|production| production.fleet.as_ref()).map(|fleet| {
        format!(
            "production: how often {} {} nodes would have been down at once, had they been any of the log's {} components",
            claim.failures, claim.role, fleet.components
        )
    }));
    lines.push(format!(
        "to show this target, production would need {} without a failure",
        years(claim.clean_hours_needed)
    ));
    lines
}

/// The error budget, and how fast it is used up.
fn budget(claim: &ClaimAnswer) -> Vec<String> {
    let Some(burn_rate) = &claim.burn_rate else { return Vec::new() };
    let (allowed, period, hours) = match claim.promise.as_ref().map(|kept| kept.promise) {
        Some(promise) => (1.0 - promise.availability, promise.per.word(), promise.per.hours()),
        None => (claim.target, "year", HOURS_PER_YEAR),
    };
    vec![
        format!(
            "error budget: {} a {period}; expected downtime: {}",
            time(allowed * hours),
            say(burn_rate, Unit::Hours(allowed * hours))
        ),
        format!(
            "burn rate, where 1 uses up the budget: {} on average, and {} while all requests fail",
            say(burn_rate, Unit::Plain),
            two_digits(1.0 / allowed)
        ),
    ]
}

/// How the claim's nodes fail; nothing if no event makes one fail.
fn replicas(claim: &ClaimAnswer) -> Vec<String> {
    let Some(nodes) = claim.nodes else { return Vec::new() };
    let (role, of, [formula, twin, correlated]) = (&claim.role, nodes.nodes, &claim.replicas_down);
    let mut lines = vec![format!(
        "each {role} node fails {} times a year, for {} on average, so it is down {} of the time (P)",
        two_digits(nodes.per_year),
        TIME.with(nodes.hours, 2),
        Unit::Percent.with(nodes.unavailability(), 2)
    )];
    lines.extend(
        nodes
            .crews
            .map(|crews| format!("{} can be repaired at once, and others wait", counted(crews, "node"))),
    );
    if correlated.below().is_none() && twin.below().is_none() {
        return lines;
    }
    lines.push(format!(
        "time a year with {} of {of} {role} nodes down: {} by formula, {} simulated, {} with all causes",
        claim.failures,
        say(formula, YEAR),
        say(twin, YEAR),
        say(correlated, YEAR)
    ));
    lines.extend(claim.effective_replicas.filter(|_| of > 1).map(|effective| {
        format!(
            "effective redundancy: {} (the number of independent nodes, each enough alone, that would be as good)",
            two_digits(effective)
        )
    }));
    lines
}

/// The definition of availability and downtime.
pub fn definition(answer: &Answer) -> String {
    let run = &answer.run;
    let good = match run.good {
        Good::Accepted => "accepted",
        Good::Answered => "answered",
    };
    format!(
        "availability: the share of valid requests that are {good} within {}; downtime is the rest. Invalid requests, which must be refused, don't count",
        sim::duration_text::readable(run.served_within_ns)
    )
}

/// The frequencies that are taken as exact, because they have no range.
pub fn exact_frequencies(answer: &Answer) -> Option<String> {
    let exact = answer.events.iter().filter(|event| event.per_year_interval == [None; 2]);
    let others = answer.dependencies.iter().filter(|one| one.per_year_interval == [None; 2]);
    let exact: Vec<&str> =
        exact.map(|event| event.name.as_str()).chain(others.map(|one| one.name.as_str())).collect();
    if exact.is_empty() {
        return None;
    }
    Some(format!(
        "these frequencies count as exact, because no range is given (`per-year-low`, `per-year-high`): {}",
        exact.join(", ")
    ))
}

/// The warning of a review that a signal or its time limit has stopped.
pub fn interrupted(answer: &Answer) -> Option<String> {
    (answer.made < answer.runs).then(|| {
        format!(
            "INTERRUPTED after {} of {}: nothing below is final; the same command continues from there",
            answer.made,
            counted(answer.runs, "run")
        )
    })
}
