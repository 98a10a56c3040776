//! The review of a cluster as text.

use super::{Answer, Contribution, Frequency, Hours, Saving};
use crate::models::HOURS_PER_YEAR;
use render::figures::{Unit, rough};
use sim::text::harmless;

const TIME: Unit = Unit::Hours(1.0);
pub(crate) const INPUTS: &str =
    "frequencies are inputs, and no part of the 95 % intervals; `--frequencies FILE` replaces them";

/// The lines of `answer`.
pub fn lines(answer: &Answer) -> Vec<String> {
    let [promised, formula, simulated] = downtime(answer);
    let mut lines = Vec::from_iter(answer.warnings.iter().map(|warning| format!("warning: {warning}")));
    lines.extend([
        "downtime a year".to_owned(),
        format!("  P^N says         {promised}"),
        format!("                   {formula}"),
        format!("  simulation says  {simulated}"),
        String::new(),
        "causes".to_owned(),
    ]);
    let width = answer.events.iter().map(|event| event.name.chars().count()).max().unwrap_or(0);
    lines.extend(answer.events.iter().map(|event| {
        format!("  {:width$}  {:>5} a year  {}", event.name, rough(event.per_year), cost(event))
    }));
    let title = helpful(answer)
        .next()
        .map_or("no known cure helps", |_| "cures (paired seeds), downtime saved a year");
    lines.extend([String::new(), title.to_owned()]);
    for (rank, cure) in (1..).zip(helpful(answer)) {
        lines.push(format!("{rank:2}. {}: {}", cure.name, time(cure.hours)));
        lines.extend(cure.patch.lines().map(|line| format!("        {}", harmless(line))));
    }
    lines.extend([String::new(), INPUTS.to_owned()]);
    lines.extend(frequencies(answer).iter().map(|line| format!("  {line}")));
    lines
}

pub(crate) fn time(hours: Hours) -> String {
    TIME.estimate(hours.value, hours.low, hours.high)
}

/// What P^N promises, its formula, and what the runs give.
pub(crate) fn downtime(answer: &Answer) -> [String; 3] {
    let (promised, simulated) = (answer.promised_hours, answer.simulated_hours);
    let available = |hours: f64| Unit::Rest.with(hours / HOURS_PER_YEAR, 2);
    let replicas =
        answer.promises.iter().map(|promise| format!("P^{} for {}", promise.replicas, promise.role));
    [
        format!("{}, or {} available", TIME.with(promised, 2), available(promised)),
        format!("{}, with P = {} for a host", Vec::from_iter(replicas).join(" + "), rough(answer.p)),
        format!("{}, or {} available", time(simulated), available(simulated.value)),
    ]
}

/// The downtime of `event`, or the bound if no run had any.
pub(crate) fn cost(event: &Contribution) -> String {
    event.harmful_share_below.map_or_else(
        || time(event.hours),
        |share| {
            format!(
                "no failure in {} runs: below {} of such events",
                event.runs,
                Unit::Percent.with(share, 2)
            )
        },
    )
}

pub(crate) fn helpful(answer: &Answer) -> impl Iterator<Item = &Saving> {
    answer.cures.iter().filter(|cure| cure.hours.value > 0.0)
}

/// Each frequency that was used, with its source.
pub(crate) fn frequencies(answer: &Answer) -> Vec<String> {
    let mut frequencies = Vec::from_iter(answer.events.iter().map(|event| &event.frequency));
    frequencies.sort_by_key(|frequency| &frequency.name);
    frequencies.dedup();
    let line = |one: &Frequency| {
        let length = if one.down_hours > 0.0 {
            format!(", for {}", TIME.with(one.down_hours, 2))
        } else {
            String::new()
        };
        let label = if one.is_default { "default" } else { "yours" };
        format!(
            "{}: {} a year each{length} ({label}; {})",
            one.name,
            rough(one.per_year_each),
            harmless(&one.source)
        )
    };
    frequencies.into_iter().map(line).collect()
}
