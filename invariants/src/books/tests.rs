use super::*;
use serde_json::{Value, json};
use sim::description::map::Map;
use sim::history::{Channel, Fact, Limit};
use sim::plan::Plan;

/// A plan with the Redis servers `db` and `broker`, the team's other programs in `map`, and these `settings`.
fn plan(map: Value, settings: &[(&str, &str)]) -> Plan {
    let map: Map = serde_json::from_value(map).unwrap();
    let node = |role: &String| {
        json!({"name": format!("{role}-1"), "role": role, "cores": 1, "memory-bytes": 1, "clock-offset": "0s",
            "clock-drift-parts-per-million": 0.0})
    };
    let plan = json!({"version": 1, "stack": "programs", "scenario": "shop", "seed": 0, "duration": "1s", "drain": "1s",
        "workload": sim::plan::Workload::default(), "network": sim::plan::NetworkPlan::default(),
        "disk": sim::plan::DiskPlan::default(), "node": Value::from_iter(map.programs.keys().map(node))});
    let mut plan: Plan = serde_json::from_value(plan).unwrap();
    for role in map.programs.keys() {
        let command = if ["db", "broker"].contains(&&**role) { "redis-server" } else { role };
        plan.settings.insert(format!("{role}.run"), command.to_owned());
    }
    plan.settings.extend(settings.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())));
    map.put(&mut plan.settings);
    plan
}

fn link(from: &str, to: &str, protocol: &str, traffic: &str) -> Value {
    json!({"from": from, "to": to, "port": 1, "protocol": protocol, "traffic": traffic})
}

fn gaps(plan: &Plan, facts: &[Fact]) -> Vec<(String, Reason)> {
    let mut accountant = Accountant::default();
    facts.iter().for_each(|fact| accountant.hear(fact));
    let books = accountant.books(plan);
    let gaps = Vec::from_iter(books.gaps().map(|(subject, reason)| (subject.to_string(), reason.clone())));
    assert_eq!(books.close().is_some(), gaps.is_empty());
    gaps
}

const ON_STORE: [(&str, &str); 2] = [("workload.client", "redis"), ("workload.target", "db")];

fn beside_store(holds: &str, is_aimed: bool) -> Value {
    json!({"programs": {"db": "runs", "worker": "runs"}, "is-aimed": is_aimed, "links": [link("worker", "db", "redis", "writes")],
        "places": [{"writer": "worker", "store": "db", "name": "order:*", "holds": holds}]})
}

#[test]
fn a_program_beside_a_tested_store_is_a_gap_if_it_has_work() {
    let of = |holds, is_aimed| gaps(&plan(beside_store(holds, is_aimed), &ON_STORE), &[]);
    assert_eq!(of("work", false), [("worker".to_owned(), Reason::BesideStores(vec!["db".to_owned()]))]);
    assert_eq!([of("cache", false), of("status", false), of("work", true)], [[], [], []]);
}

#[test]
fn the_printed_line_accepts_the_gaps_and_keeps_what_was_accepted() {
    let with = |lines| {
        plan(beside_store("work", false), &[ON_STORE[0], ON_STORE[1], (crate::accepted::SETTING, lines)])
    };
    let line = Accountant::default().books(&with("checks: \"sum\"")).accepting();
    assert_eq!(line.unwrap(), r#"accept = ["checks: \"sum\"", "unjudged: worker"]"#);
    assert_eq!(gaps(&with("unjudged: worker"), &[]), []);
    assert_eq!(gaps(&with("unjudged: work"), &[]).len(), 1);
}

/// The gaps of a pipeline whose consumer also has `link`, and fills `ledger:*`. Its flow has these `effects`.
fn of_pipeline(other: Value, effects: &[(&str, Limit)]) -> Vec<(String, Reason)> {
    let map = json!({"programs": {"db": "runs", "broker": "runs", "shop": "runs", "packer": "runs", "prices": "runs"},
        "links": [link("shop", "broker", "redis", "messages"), link("packer", "db", "redis", "writes"), other],
        "places": [{"writer": "packer", "store": "db", "name": "ledger:*", "is-effect": true}]});
    let [topic, producer, broker, id] = ["orders", "shop", "broker", "id"].map(str::to_owned);
    let flow = Fact::Flow { topic, channel: Channel::Stream, producer, broker, id };
    let effect = |(effect, limit): &(&str, Limit)| {
        let [topic, effect, consumer] = ["orders", effect, "packer"].map(str::to_owned);
        Fact::FlowEffect { topic, effect, consumer, limit: *limit, times: 1 }
    };
    let facts = Vec::from_iter([flow].into_iter().chain(effects.iter().map(effect)));
    gaps(&plan(map, &[("workload.client", "messages")]), &facts)
}

#[test]
fn a_place_that_messages_fill_needs_a_counted_effect() {
    let of = |effect, limit| of_pipeline(link("packer", "broker", "redis", "messages"), &[(effect, limit)]);
    assert_eq!(of("value in db.ledger:*", Limit::Exactly), []);
    assert_eq!(of("value in db.ledger:*", Limit::AtLeast), [("db.ledger:*".to_owned(), Reason::Uncounted)]);
    assert_eq!(
        of("value in db.old-ledger:*", Limit::Exactly),
        [("db.ledger:*".to_owned(), Reason::NoEffect)]
    );
}

#[test]
fn an_unreadable_connection_is_a_gap_if_it_may_hide_work() {
    let of = |from, to| {
        of_pipeline(link(from, to, "tls", "unreadable"), &[("value in db.ledger:*", Limit::Exactly)])
    };
    assert_eq!(
        of("packer", "broker"),
        [("packer -> broker:1".to_owned(), Reason::Unreadable(Protocol::Tls))]
    );
    assert_eq!(of("prices", "broker"), [("prices".to_owned(), Reason::BesideFlows)]);
    assert_eq!(of("packer", "prices"), []);
}

#[test]
fn reads_are_enough_only_for_a_server_that_keeps_nothing() {
    let of = |has_form: bool, pages: &str| {
        let map = json!({"programs": {"web": "runs"},
            "links": [{"from": "client", "to": "web", "protocol": "http", "traffic": "reads", "has-form": has_form}]});
        let found = Fact::Discover { settings: json!({"pages": pages}).to_string() };
        gaps(&plan(map, &[("workload.client", "web"), ("workload.target", "web")]), &[found])
    };
    assert_eq!(of(true, "/"), [("web".to_owned(), Reason::OnlyRead)]);
    assert_eq!([of(false, "/"), of(true, "")], [[], []]);
}

#[test]
fn one_run_with_a_gap_decides_a_batch_in_any_order() {
    let of = |reason: &str| {
        let mut accountant = Accountant::default();
        accountant.hear(&Fact::Unfollowed { topic: "orders".to_owned(), reason: reason.to_owned() });
        accountant.books(&plan(json!({"programs": {"db": "runs"}}), &[("workload.client", "messages")]))
    };
    let batch = |runs: [Books; 3]| {
        let mut all = Books::default();
        runs.iter().for_each(|run| all.add_gaps(run));
        all
    };
    let (one, other) =
        (batch([of("a"), of("b"), Books::default()]), batch([Books::default(), of("b"), of("a")]));
    assert!(one.close().is_none() && one == other && one.gaps().count() == 1);
}

#[test]
fn an_accepted_topic_covers_its_consumer() {
    let of = |accepted| {
        let map = json!({"programs": {"db": "runs", "broker": "runs", "counter": "runs"},
            "links": [link("counter", "broker", "redis", "messages"), link("counter", "db", "redis", "writes")],
            "places": [{"writer": "counter", "store": "db", "name": "page:*"}]});
        let unfollowed = Fact::Unfollowed { topic: "clicks".to_owned(), reason: "no ID".to_owned() };
        gaps(
            &plan(map, &[("workload.client", "messages"), (crate::messages::ACCEPT, accepted)]),
            &[unfollowed],
        )
        .len()
    };
    assert_eq!(["", "unjudged clicks"].map(of), [2, 0]);
}

#[test]
fn a_driver_of_a_harness_that_serves_is_a_gap() {
    let of = |links: &[(&str, &str)], exempt| {
        let links = Value::from_iter(links.iter().map(|(from, to)| link(from, to, "http", "writes")));
        let map = json!({"programs": {"db": "runs", "app": "runs", "test": "runs"}, "links": links});
        let kinds = [("app.kind", "client"), ("test.kind", "client"), ("app.exempt", exempt)];
        gaps(&plan(map, &[&kinds[..], &[("workload.client", "harness")]].concat()), &[])
    };
    let (served, gap) = ([("test", "app"), ("app", "db")], [("app".to_owned(), Reason::TakenForDriver)]);
    assert_eq!([of(&served, ""), of(&[("db", "app")], "")], [gap.clone(), gap]);
    // A server may call a driver back.
    assert_eq!([of(&served, "kill"), of(&[("app", "db"), ("db", "app")], "")], [[], []]);
}
