//! All keys of review files as a tree, for `hogwash check --explain` and editors.

use scenarios::reference::{Key, Shape};
use sim::stack::Stack;

/// The keys of a review for `stack`.
pub fn keys(stack: &dyn Stack) -> Vec<Key> {
    let scenario = scenarios::reference::keys(stack);
    let duration = || Shape::Written("a duration such as `20s`");
    let seeds = |example| key("seeds", "number of seeds", Shape::Whole(1, 1_000_000), example).needed();
    let shared = |name: &str| scenario.iter().find(|key| key.name == name).cloned();
    let mut topology = vec![key(
        "scenario",
        "a scenario to take nodes and load from",
        Shape::Text,
        "scenario = \"steady/baseline\"",
    )];
    let parts = ["nodes", "workload", "settings", "network", "disk", "byte-scale"];
    topology.extend(parts.iter().filter_map(|name| shared(name)).map(|key| Key { needed: false, ..key }));
    let run = vec![
        key("at", "start of the event", duration(), "at = \"10s\"").or("10s"),
        key(
            "fault",
            "simulated duration of the event; longer events are extrapolated",
            duration(),
            "fault = \"20s\"",
        )
        .or("20s"),
        key("after", "duration of the load after the event", duration(), "after = \"30s\"").or("30s"),
        key("drain", "time limit to finish all work afterwards", duration(), "drain = \"60s\"").or("60s"),
        key(
            "good",
            "whether a request is good once it is accepted, or once its result is there",
            Shape::Choice(vec!["accepted".to_owned(), "answered".to_owned()]),
            "good = \"answered\"",
        )
        .or("accepted"),
        key(
            "served-within",
            "latency limit; a request that takes longer has failed",
            duration(),
            "served-within = \"2s\"",
        )
        .or("2s"),
        key(
            "down-below",
            "time with a smaller share of served requests is reported beside the availability",
            share(),
            "down-below = 0.5",
        )
        .or("0.5"),
    ];
    vec![
        key("name", "name", Shape::Text, "name = \"region\"").needed(),
        key("why", "what is to be decided, in a sentence", Shape::Text, "why = \"Do three replicas do?\"").needed(),
        key("horizon", "period over which the risk of a loss is given", duration(), "horizon = \"365d\"").needed(),
        key("seeds", "seeds per event and location, on average", Shape::Whole(1, 1_000_000), "seeds = 40").or("as many as decide the claims"),
        key("first-seed", "the first seed", Shape::Whole(0, u64::MAX), "first-seed = 0").or("0"),
        key("confidence", "confidence level of all intervals", share(), "confidence = 0.95").or("0.95"),
        key("run", "settings of the runs, and what counts as served", Shape::Table(run), "run = { served-within = \"500ms\" }"),
        key("topology", "nodes, load and settings of the service", Shape::Table(topology), "topology = { scenario = \"steady/baseline\" }").needed(),
        key("claim", "a claim to review", Shape::List(claim()), "claim = [{ name = \"uptime\", availability = \"99.95 %\", per = \"month\", role = \"queue\", failures = 2 }]").needed(),
        key("initiating-event", "an event: its frequency, duration and fault", Shape::List(event(&scenario)), "initiating-event = [{ name = \"feed lost\", per-year = 0.1, down-hours-median = 6, source = \"a guess\", inject.power-loss = { domain = \"power=A\" } }]").needed(),
        key("dependency", "a service that requests need, and that isn't simulated", Shape::List(dependency()), "dependency = [{ name = \"payments\", availability = \"99.95 %\", down-hours-mean = 1, source = \"its contract\" }]"),
        key("past-outage", "an outage that happened, to be shown beside its simulation", Shape::List(past_outage(&scenario)), "past-outage = [{ name = \"3 May\", source = \"its post-mortem\", lost = true, inject.power-loss = { domain = \"power=A\" } }]"),
        key("mitigation", "a change that may help, tried with the same seeds; it has the keys of a scenario's variant", shared("variant").map_or(Shape::Text, |key| key.shape), "mitigation = [{ name = \"synced logs\", why = \"…\", set = { \"queue.durability\" = \"disk\" } }]"),
        key("mitigation-costs", "what mitigations cost per year, by name, in any currency", Shape::Map(Box::new(Shape::Number(0.0, 1e15))), "mitigation-costs = { \"synced logs\" = 5000 }"),
        key("repair-crews", "number of nodes of a role that can be repaired at once", Shape::Whole(1, 32), "repair-crews = 1").or("no limit"),
        key("mitigation-seeds", "seeds per event and mitigation", Shape::Whole(2, 1_000_000), "mitigation-seeds = 20").or("seeds, or else 2"),
        key("combinations", "whether to try pairs of mitigations too", Shape::Flag, "combinations = true").or("false"),
        key("floor", "tries each claim with 1, 2, … replicas", Shape::Table(vec![seeds("seeds = 4"), key("replicas", "maximum number of replicas", Shape::Whole(1, 32), "replicas = 7").or("7")]), "floor = { seeds = 4 }"),
        key("minimal-sets", "finds the nodes and domains whose loss takes the service down", Shape::Table(vec![seeds("seeds = 2")]), "minimal-sets = { seeds = 2 }"),
        key("production", "experience from production", Shape::Table(production()), "production = { hours = 8766, outages = 1, down-hours = 2, source = \"the incident log\" }"),
    ]
}

fn share() -> Shape {
    Shape::WrittenOrNumber("a share such as `99.95 %`")
}

fn claim() -> Vec<Key> {
    vec![
        key("name", "name", Shape::Text, "name = \"four nines\"").needed(),
        key(
            "availability",
            "promised share of good requests among valid ones, for each period",
            share(),
            "availability = \"99.95 %\"",
        ),
        key("per", "period of the promise", word(&["week", "month", "quarter", "year"]), "per = \"month\"")
            .or("month"),
        key("kept-in", "share of periods that must keep the promise", share(), "kept-in = \"99 %\"")
            .or("95 %"),
        key(
            "breach-cost",
            "cost of a period that breaks it, in any currency",
            Shape::Number(0.0, 1e15),
            "breach-cost = 5000",
        ),
        key(
            "measure",
            "meaning of `target`: probability of losing accepted requests within the horizon, or share of requests that fail",
            word(&["loss", "downtime"]),
            "measure = \"loss\"",
        ),
        key("target", "allowed failures, instead of `availability`", share(), "target = 1e-6"),
        key("role", "role whose nodes are the replicas", Shape::Text, "role = \"queue\"").needed(),
        key("failures", "number of replicas that must fail together", Shape::Whole(1, 32), "failures = 3")
            .needed(),
        key(
            "chain",
            "other roles that each request needs, with the number of their nodes that must fail together",
            Shape::Map(Box::new(Shape::Whole(1, 32))),
            "chain = { api = 2 }",
        ),
        key(
            "with-planned",
            "whether the downtime of planned maintenance counts",
            Shape::Flag,
            "with-planned = true",
        )
        .or("false"),
        key(
            "node-unavailability",
            "P of the claim: share of time that one node is down",
            share(),
            "node-unavailability = 1e-3",
        )
        .or("from the events"),
        key("source", "who claims it", Shape::Text, "source = \"the design review\""),
    ]
}

fn word(words: &[&str]) -> Shape {
    Shape::Choice(words.iter().map(|word| (*word).to_owned()).collect())
}

fn number(name: &str, why: &str, example: &str) -> Key {
    key(name, why, Shape::Number(0.0, 1e9), example)
}

/// The keys that events and dependencies share.
fn input() -> Vec<Key> {
    vec![
        key("name", "what it is called", Shape::Text, "name = \"payments down\"").needed(),
        key("source", "source of its figures", Shape::Text, "source = \"the provider's status page\"")
            .needed(),
        number("per-year", "frequency per year over all locations", "per-year = 0.5"),
        number("per-year-low", "lower end of its range", "per-year-low = 0.05"),
        number("per-year-high", "upper end of its range", "per-year-high = 1"),
        number("down-hours-median", "median duration", "down-hours-median = 0.5"),
        number("down-hours-mean", "mean duration", "down-hours-mean = 1.2"),
        number("down-hours-p90", "90th percentile of the duration", "down-hours-p90 = 3"),
        number("down-hours-low", "lower end of the range of the mean duration", "down-hours-low = 0.5"),
        number("down-hours-high", "upper end of that range", "down-hours-high = 4"),
        number(
            "detection-hours",
            "the part of the mean duration until it is noticed",
            "detection-hours = 0.2",
        ),
        number("response-hours", "the part from then until the repair begins", "response-hours = 0.3"),
    ]
}

fn event(scenario: &[Key]) -> Vec<Key> {
    let own = [
        number(
            "per-year-each",
            "instead of `per-year`: frequency at each location, which is a node or a domain",
            "per-year-each = 0.1",
        ),
        number(
            "components",
            "number of components that `per-year` is for, if it comes from a log",
            "components = 1800",
        ),
        number(
            "components-mean",
            "mean number of components per event, if from a log",
            "components-mean = 1.5",
        ),
        key(
            "events-by-size",
            "number of events by how many of the log's `components` they took; the chance to hit 1, 2, … of the role's nodes follows",
            Shape::Map(Box::new(Shape::Whole(1, 1_000_000_000))),
            "events-by-size = { 2 = 5, 12 = 1 }",
        ),
        key(
            "cause",
            "the row in which it counts; it replaces hogwash's guess for that cause",
            word(&["power", "config", "poison"]),
            "cause = \"config\"",
        )
        .or("from its fault"),
        key(
            "planned",
            "whether it is planned maintenance, of which two windows never overlap",
            Shape::Flag,
            "planned = true",
        )
        .or("false"),
        key(
            "stall",
            "asks how probable it is that no request is answered for this long, even if plain runs would never show it",
            Shape::Written("a duration such as `20s`"),
            "stall = \"3s\"",
        ),
        number("components-max", "maximum number of components per event; not used", "components-max = 3"),
        number("confidence", "confidence level of the range; not used", "confidence = 0.95"),
    ];
    input().into_iter().chain(own).chain(inject(scenario)).collect()
}

/// The key `inject` of scenarios.
fn inject(scenario: &[Key]) -> Option<Key> {
    let Shape::List(fault) = &scenario.iter().find(|key| key.name == "fault")?.shape else { return None };
    fault.iter().find(|key| key.name == "inject").cloned()
}

fn dependency() -> Vec<Key> {
    let own = [
        key(
            "availability",
            "instead of `per-year`: the share of time that it is up",
            share(),
            "availability = \"99.95 %\"",
        ),
        key("share", "share of requests that need it", share(), "share = \"20 %\"").or("100 %"),
    ];
    input().into_iter().chain(own).collect()
}

fn past_outage(scenario: &[Key]) -> Vec<Key> {
    let own = [
        key("name", "name", Shape::Text, "name = \"the power cut of 3 May\"").needed(),
        key("source", "the report", Shape::Text, "source = \"its post-mortem\"").needed(),
        key("failed", "share of requests that failed while its cause lasted", share(), "failed = \"100 %\""),
        key("lost", "whether acknowledged data was lost", Shape::Flag, "lost = true"),
        key(
            "recovery",
            "from the end of its cause until the service was back",
            Shape::Written("a duration such as `20s`"),
            "recovery = \"20s\"",
        ),
    ];
    own.into_iter().chain(inject(scenario)).collect()
}

fn production() -> Vec<Key> {
    vec![
        key("hours", "hours of operation", Shape::Number(0.0, 1e12), "hours = 20000").needed(),
        key("losses", "number of losses", Shape::Whole(0, 1_000_000), "losses = 0").or("0"),
        key("outages", "number of outages", Shape::Whole(0, 1_000_000), "outages = 1").or("0"),
        key("down-hours", "total duration of the outages", Shape::Number(0.0, 1e12), "down-hours = 2"),
        key(
            "components",
            "for a log of many components: their number",
            Shape::Whole(1, 1_000_000_000),
            "components = 50",
        ),
        key(
            "times-down",
            "how often the number of these that were down rose to 1, 2, …",
            Shape::Map(Box::new(Shape::Whole(1, 1_000_000_000))),
            "times-down = { 1 = 40, 2 = 1 }",
        ),
        key(
            "hours-down",
            "hours with exactly 1, 2, … of them down",
            Shape::Map(Box::new(Shape::Number(0.0, 1e12))),
            "hours-down = { 1 = 160, 2 = 3.5 }",
        ),
        key("source", "source of the figures", Shape::Text, "source = \"incidents.csv\"").needed(),
    ]
}

fn key(name: &str, why: &str, shape: Shape, example: &str) -> Key {
    let (name, why, example) = (name.to_owned(), why.to_owned(), example.to_owned());
    Key { name, why, shape, needed: false, default: None, example }
}

/// Adds to the description of a key.
trait Described {
    fn needed(self) -> Self;
    fn or(self, default: &str) -> Self;
}

impl Described for Key {
    fn needed(self) -> Self {
        Self { needed: true, ..self }
    }

    fn or(self, default: &str) -> Self {
        Self { default: Some(default.to_owned()), ..self }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::library::BUILT_IN;

    /// The keys of `table` that `keys` does not explain, with their paths.
    fn unexplained(keys: &[Key], table: &toml::Table, path: &str) -> Vec<String> {
        let mut found = Vec::new();
        for (name, value) in table {
            let path = format!("{path}/{name}");
            match keys.iter().find(|key| key.name == *name).map(|key| &key.shape) {
                None => found.push(path),
                Some(shape) => found.extend(within(shape, value, &path)),
            }
        }
        found
    }

    fn within(shape: &Shape, value: &toml::Value, path: &str) -> Vec<String> {
        match (shape, value) {
            (Shape::Table(keys) | Shape::List(keys), toml::Value::Table(table)) => {
                unexplained(keys, table, path)
            }
            (Shape::List(_), toml::Value::Array(tables)) => {
                tables.iter().flat_map(|table| within(shape, table, path)).collect()
            }
            (Shape::Either(shapes), value) => {
                let all = shapes.iter().map(|shape| within(shape, value, path));
                all.min_by_key(Vec::len).unwrap_or_default()
            }
            _ => Vec::new(),
        }
    }

    #[test]
    fn every_key_of_the_built_in_reviews_is_explained() {
        let keys = keys(&system::ImageStack);
        for (name, text) in BUILT_IN {
            let table: toml::Table = text.parse().unwrap();
            assert_eq!(unexplained(&keys, &table, name), Vec::<String>::new());
        }
    }
}
