//! The fields of the JSON line `cluster-review-finished`, which 0.6.0 released, from the answer for the first entrance.

use review::answer::{Answer, EventAnswer, Figure, MitigationAnswer};
use review::file::{Inputs, Measure};
use review::models::HOURS_PER_YEAR;
use review::models::intervals::bound_after_none;
use serde_json::{Value, json};

fn hours(figure: Option<&Figure>) -> Value {
    let low = if let Some(Figure::Estimated { interval, .. }) = figure { interval.low } else { 0.0 };
    let [value, high] =
        [figure.and_then(Figure::value), figure.and_then(Figure::below)].map(Option::unwrap_or_default);
    json!({"value": value, "low": low, "high": high})
}

pub(super) fn review(answer: &Answer, inputs: &Inputs, warnings: &[String]) -> Value {
    let p = answer.claims.first().and_then(|claim| claim.node_unavailability).unwrap_or_default();
    let promised = |replicas: u32| p.powf(replicas.into()) * HOURS_PER_YEAR;
    let promises = answer.way.iter().map(
        |stop| json!({"role": stop.name(), "replicas": stop.replicas, "hours": promised(stop.replicas)}),
    );
    let event = |event: &EventAnswer| {
        let cause =
            answer.contributors.iter().find(|one| one.measure == Measure::Downtime && one.name == event.name);
        let frequency = inputs.frequency(event.mechanism).map(|one| {
            json!({"name": one.kind, "per-year-each": one.rate.per_year, "source": one.source, "is-default": one.is_default,
                "down-hours": one.lasting.map_or(0.0, |lasting| lasting.hours_mean())})
        });
        let unseen = bound_after_none(event.runs, answer.confidence).ok().filter(|_| cause.is_none());
        json!({"name": event.name, "per-year": event.per_year, "frequency": frequency, "runs": event.runs,
            "hours": hours(cause.map(|one| &one.figure)), "harmful-share-below": unseen})
    };
    let mut events = Vec::from_iter(answer.events.iter().map(event));
    let cost = |event: &Value| event["hours"]["value"].as_f64().unwrap_or_default();
    events.sort_by(|one, other| cost(other).total_cmp(&cost(one)));
    let cure = |MitigationAnswer { names, patch, down_hours: change, .. }: &MitigationAnswer| {
        let hours =
            json!({"value": -change.value, "low": -change.interval.high, "high": -change.interval.low});
        json!({"name": names.join(" and "), "hours": hours, "patch": patch})
    };
    json!({
        "p": p,
        "promises": Vec::from_iter(promises),
        "promised-hours": answer.way.iter().map(|stop| promised(stop.replicas)).sum::<f64>(),
        "simulated-hours": hours(Some(&answer.down_hours)),
        "events": events,
        "cures": Vec::from_iter(answer.mitigations.iter().map(cure)),
        "warnings": Vec::from_iter(warnings.iter().chain(&answer.caveats)),
    })
}
