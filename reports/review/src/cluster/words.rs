//! The review of a cluster as text.

use super::{Answer, Hours};
use crate::models::HOURS_PER_YEAR;
use render::figures::{Unit, figure, rough};
use sim::text::harmless;

const TIME: Unit = Unit::Hours(1.0);

/// The lines of `answer`.
pub fn lines(answer: &Answer) -> Vec<String> {
    let time = |hours: Hours| TIME.estimate(hours.value, hours.low, hours.high);
    let (promised, simulated) = (answer.promised_hours, answer.simulated_hours);
    let available = |hours: f64| Unit::Rest.with(hours / HOURS_PER_YEAR, 2);
    let replicas =
        answer.promises.iter().map(|promise| format!("P^{} for {}", promise.replicas, promise.role));
    let mut lines = vec![
        "downtime a year".to_owned(),
        format!("  P^N says         {}, or {} available", TIME.with(promised, 2), available(promised)),
        format!(
            "                   {}, with P = {} for a host",
            Vec::from_iter(replicas).join(" + "),
            figure(answer.p)
        ),
        format!("  simulation says  {}, or {} available", time(simulated), available(simulated.value)),
        String::new(),
        "causes".to_owned(),
    ];
    let width = answer.events.iter().map(|event| event.name.chars().count()).max().unwrap_or(0);
    lines.extend(answer.events.iter().map(|event| {
        let cost = match event.harmful_share_below {
            Some(share) => format!(
                "no failure in {} runs: below {} of such events",
                event.runs,
                Unit::Percent.with(share, 2)
            ),
            None => time(event.hours),
        };
        format!("  {:width$}  {:>5} a year  {cost}", event.name, rough(event.per_year))
    }));
    let helpful: Vec<_> = answer.cures.iter().filter(|cure| cure.hours.value > 0.0).collect();
    lines.extend([
        String::new(),
        if helpful.is_empty() {
            "no known cure helps"
        } else {
            "cures (paired seeds), downtime saved a year"
        }
        .to_owned(),
    ]);
    for (rank, cure) in (1..).zip(helpful) {
        lines.push(format!("{rank:2}. {}: {}", cure.name, time(cure.hours)));
        lines.extend(cure.patch.lines().map(|line| format!("        {}", harmless(line))));
    }
    lines.extend([
        String::new(),
        "frequencies are inputs, and no part of the 95 % intervals; `--frequencies FILE` replaces them"
            .to_owned(),
    ]);
    let mut frequencies = Vec::from_iter(answer.events.iter().map(|event| &event.frequency));
    frequencies.sort_by_key(|frequency| &frequency.name);
    frequencies.dedup();
    lines.extend(frequencies.into_iter().map(|one| {
        let length = if one.down_hours > 0.0 {
            format!(", for {}", TIME.with(one.down_hours, 2))
        } else {
            String::new()
        };
        let label = if one.is_default { "default" } else { "yours" };
        format!(
            "  {}: {} a year each{length} ({label}; {})",
            one.name,
            rough(one.per_year_each),
            harmless(&one.source)
        )
    }));
    lines
}
