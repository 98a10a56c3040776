//! Tests the built-in clients with a small simulated store: what they record, checked by the laws.
#![cfg(not(live))]
#![expect(clippy::unwrap_used, reason = "a test may panic")]

extern crate hogwash_programs as programs;

#[macro_use]
#[path = "../../tests/common/needs.rs"]
mod needs;
#[path = "../../tests/common/skip.rs"]
mod skip;
mod toy;

use invariants::{Finding, Verdict, Watch};
use programs::supported;
use sim::fault::{Cut, Fault, Inject, On};
use sim::history::{Event, Fact, Observer};
use sim::plan::{CLIENT_ROLE, DiskPlan, NetworkPlan, NodePlan, Objectives, PLAN_VERSION, Plan, Workload};
use sim::stack::Stack;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

const SECOND_NS: u64 = 1_000_000_000;

fn plan(seed: u64, stores: u32, settings: &[(&str, &str)], faults: Vec<Inject>) -> Plan {
    let node = |name: String, role: &str| NodePlan {
        name,
        role: role.to_owned(),
        cores: 1,
        memory_bytes: 1 << 30,
        domains: BTreeMap::new(),
        clock_offset_ns: 0,
        clock_drift_parts_per_million: 0.0,
    };
    let fault = |(index, inject): (u64, Inject)| Fault {
        name: format!("fault-{index}"),
        start_ns: (2 + 3 * index) * SECOND_NS + seed * 37_000_000 % SECOND_NS,
        end_ns: (4 + 3 * index) * SECOND_NS,
        after: None,
        shared: None,
        inject,
    };
    let stores = (1..=stores).map(|number| node(format!("store-{number}"), "store"));
    Plan {
        version: PLAN_VERSION,
        stack: "toy".to_owned(),
        scenario: "toy/clients".to_owned(),
        variant: None,
        seed,
        duration_ns: 10 * SECOND_NS,
        drain_ns: 60 * SECOND_NS,
        expect: BTreeMap::from([("linearizable".to_owned(), "held".to_owned())]),
        objectives: Objectives::default(),
        settings: settings.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect(),
        workload: Workload { clients: 3, rate_per_s: 60.0, ..Workload::default() },
        network: NetworkPlan::default(),
        disk: DiskPlan::default(),
        usual: BTreeMap::new(),
        secrets: BTreeMap::new(),
        byte_scale: 1,
        nodes: stores.chain([node("client-1".to_owned(), CLIENT_ROLE)]).collect(),
        faults: (0..).zip(faults).map(fault).collect(),
    }
}

#[derive(Clone)]
struct Seen(Arc<Mutex<Vec<Event>>>);

impl Observer for Seen {
    fn observe(&mut self, event: &Event) {
        self.0.lock().unwrap().push(event.clone());
    }
}

/// The findings of a run by law, and its history.
fn run(plan: &Plan) -> (BTreeMap<&'static str, Finding>, Vec<Event>) {
    run_on(plan, Arc::new(toy::Toy))
}

fn run_on(plan: &Plan, stack: Arc<dyn Stack>) -> (BTreeMap<&'static str, Finding>, Vec<Event>) {
    let seen = Seen(Arc::default());
    sim::world::run(plan, stack, None, vec![Box::new(seen.clone())]).unwrap();
    let events = std::mem::take(&mut *seen.0.lock().unwrap());
    let mut watch = Watch::new(plan);
    watch.observe_all(&events);
    let findings = watch.finish().into_iter().map(|(law, finding)| (law.name, finding));
    (findings.collect(), events)
}

/// Panics if any law is broken, or one of `held` doesn't hold.
fn assert_held(plan: &Plan, held: &[&str]) {
    let (findings, _) = run(plan);
    for (law, finding) in &findings {
        assert!(finding.violations.is_empty(), "seed {}, {law}: {finding:#?}", plan.seed);
    }
    for law in held {
        assert_eq!(findings[law].verdict, Verdict::Held, "seed {}, {law}: {:?}", plan.seed, findings[law]);
    }
}

fn on(node: &str) -> On {
    On { nodes: vec![node.to_owned()] }
}

fn cut() -> Inject {
    Inject::Cut(Cut { from: vec!["client-1".to_owned()], to: vec!["store-1".to_owned()], both_ways: true })
}

const ALL: [&str; 4] = ["store", "linearizable", "recovers", "processes"];

#[test]
#[ignore = "slow: it runs real programs"]
fn a_right_store_gets_no_false_alarm_whatever_happens_to_it() {
    // More with `HOGWASH_SEEDS=1000`.
    #[expect(clippy::disallowed_methods, reason = "the environment says how many seeds a test runs")]
    let seeds = std::env::var("HOGWASH_SEEDS").ok().and_then(|seeds| seeds.parse().ok()).unwrap_or(20);
    for seed in 0..seeds {
        for protocol in ["redis", "http", "postgres"] {
            let settings =
                [("workload.client", protocol), ("workload.password", "secret"), ("workload.keys", "5")];
            let settings = if protocol == "postgres" { &settings[..] } else { &[settings[0], settings[2]] };
            let faults = [
                cut(),
                Inject::PowerLoss(on("store-1")),
                Inject::Pause(on("store-1")),
                Inject::Crash(on("store-1")),
            ];
            let first = usize::try_from(seed).unwrap() % faults.len();
            let faults = faults.iter().cycle().skip(first).take(2).cloned().collect();
            assert_held(&plan(seed, 1, settings, faults), &ALL);
        }
    }
}

#[test]
fn http_clients_create_what_is_missing_and_read_where_a_redirection_leads() {
    let settings = [
        ("workload.client", "http"),
        ("workload.http-create", "POST /kv/{key}"),
        ("workload.keys", "5"),
        ("toy.keeps", "addresses"),
    ];
    assert_held(&plan(0, 1, &settings, vec![cut()]), &ALL);
    let (findings, _) = run(&plan(0, 1, &[settings[0], settings[3]], Vec::new()));
    assert_eq!(findings["recovers"].verdict, Verdict::Violated);
    let why = &findings["recovers"].violations[0].message;
    assert!(why.starts_with("the backlog wasn't done 1min after the load: ") && why.contains("404"), "{why}");
}

#[test]
fn http_clients_close_when_asked_so_that_a_single_worker_serves_them_all() {
    let plan = plan(0, 1, &[("workload.client", "http"), ("toy.keeps", "turns")], Vec::new());
    assert_held(&plan, &ALL);
    assert!(!run(&plan).1.iter().any(|event| matches!(event.fact, Fact::Failure { .. })));
}

#[test]
fn http_clients_have_headers_and_read_by_queries() {
    let settings = [
        ("workload.client", "http"),
        ("workload.http-read", "POST /query"),
        ("workload.http-read-body", "{key}"),
        ("toy.keeps", "queries"),
        ("workload.http-headers", "content-type: text/plain\nauthorization: Bearer secret\n"),
    ];
    assert_held(&plan(0, 1, &settings, vec![cut()]), &ALL);
    let (findings, _) = run(&plan(0, 1, &settings[..4], Vec::new()));
    let why = &findings["recovers"].violations[0].message;
    assert!(why.contains("401"), "{why}");
}

#[test]
fn a_write_that_was_acknowledged_from_memory_is_found_missing() {
    let settings = [("workload.client", "redis"), ("toy.acknowledges", "from-memory")];
    let lost = |seed| {
        let plan = plan(seed, 1, &settings, vec![Inject::PowerLoss(on("store-1"))]);
        run(&plan).0["store"].verdict == Verdict::Violated
    };
    assert!((0..10).any(lost));
}

#[test]
fn a_lost_write_is_found_whichever_client_writes_its_key_next() {
    let settings = [
        ("workload.client", "redis"),
        ("workload.reads", "1"),
        ("workload.keys", "1"),
        ("workload.retries", "0"),
        ("workload.timeout", "10ms"),
        ("toy.acknowledges", "from-memory"),
    ];
    let lost = |seed: &u64| {
        let mut plan = plan(*seed, 1, &settings, vec![Inject::PowerLoss(on("store-1"))]);
        (plan.workload.clients, plan.workload.rate_per_s) = (50, 30.0);
        run(&plan).0["store"].verdict == Verdict::Violated
    };
    let found = (0..10).filter(lost).count();
    assert!(
        found >= 5,
        "{found} of 10; in the others the last write was on disk, or one under way replaced it"
    );
}

#[test]
fn after_a_fault_a_key_is_read_before_it_is_written_again() {
    let settings = [("workload.client", "redis"), ("workload.reads", "1"), ("workload.keys", "10")];
    let (_, events) = run(&plan(0, 1, &settings, vec![Inject::Crash(on("store-1"))]));
    let end = events.iter().position(|event| matches!(event.fact, Fact::FaultEnd { .. })).unwrap();
    let begun_before = |id| events[..end].iter().any(|event| event.fact == Fact::Submit { id, attempt: 1 });
    let mut first = BTreeMap::new();
    for event in &events[end..] {
        match &event.fact {
            Fact::Read { key, .. } => drop(first.entry(key.clone()).or_insert("read")),
            Fact::Write { id, key, .. } if !begun_before(*id) && key != "healed" => {
                first.entry(key.clone()).or_insert("write");
            }
            _ => {}
        }
    }
    assert_eq!(first.into_values().collect::<Vec<_>>(), ["read"; 10]);
}

#[test]
fn replicas_that_lag_agree_in_the_end_and_their_stale_answers_are_told_as_they_are() {
    let settings = [("workload.client", "redis"), ("workload.read-from", "any"), ("workload.keys", "2")];
    let mut stale = 0;
    for seed in 0..5 {
        let (findings, _) = run(&plan(seed, 3, &settings, vec![cut()]));
        assert_eq!(findings["store"].verdict, Verdict::Held, "{:?}", findings["store"]);
        assert_eq!(findings["recovers"].verdict, Verdict::Held, "{:?}", findings["recovers"]);
        stale += u32::from(findings["linearizable"].verdict == Verdict::Violated);
    }
    assert!(stale > 0, "copies are 200 ms old");
    // A client that reads where it writes doesn't see the copies.
    assert_held(&plan(0, 3, &settings[..1], vec![cut()]), &ALL);
}

#[test]
fn a_store_that_answers_nobody_after_a_crash_has_not_recovered() {
    let settings = [("workload.client", "redis"), ("toy.serves", "once")];
    let (findings, events) = run(&plan(0, 1, &settings, vec![Inject::Crash(on("store-1"))]));
    assert_eq!(findings["recovers"].verdict, Verdict::Violated);
    let gave_up = events.iter().filter(|event| matches!(event.fact, Fact::GiveUp { .. })).count();
    assert!(gave_up > 10, "{gave_up} operations were given up");
}

#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
#[test]
fn a_program_that_never_gets_an_answer_is_not_served() {
    needs_programs!();
    let recovers = |then: &str| {
        let script = format!(r#"sh -c 'echo "{{\"fact\": \"submit\", \"id\": 1}}"; {then}; sleep 1000'"#);
        let plan = plan(0, 1, &[("store.run", &script)], Vec::new());
        let stack = programs::Hosting::new(programs::Alone, Vec::new());
        run_on(&plan, Arc::new(stack)).0.remove("recovers").unwrap()
    };
    let unserved = recovers("true");
    assert!(unserved.violations[0].message.contains("let servers listen on 0.0.0.0"), "{unserved:?}");
    let answer = r#"echo "{\"fact\": \"receive\", \"id\": 1, \"output\": 2}""#;
    assert_eq!(recovers(answer).verdict, Verdict::Held);
}

#[test]
fn a_refusal_says_why() {
    let settings = [("workload.client", "postgres"), ("workload.password", "wrong")];
    let (_, events) = run(&plan(0, 1, &settings, Vec::new()));
    assert!(events.iter().any(|event| matches!(event.fact, Fact::Refuse { status: 401, .. })));
    let notes = events.iter().filter_map(|event| event.fact.message());
    assert!(notes.into_iter().any(|text| text.ends_with("is refused: wrong password")));
}

/// Runs a program with these settings of the role `store`, and panics if a law is broken.
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
fn assert_program_held(settings: &[(&str, &str)], faults: Vec<Inject>) -> Vec<Event> {
    let plan = plan(0, 1, settings, faults);
    let stack = programs::Hosting::new(programs::Alone, Vec::new());
    let (findings, events) = run_on(&plan, Arc::new(stack));
    for (law, finding) in &findings {
        assert!(finding.violations.is_empty(), "{law}: {finding:#?}");
    }
    assert_eq!(findings["store"].verdict, Verdict::Held, "{:?}", findings["store"]);
    events
}

#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
#[test]
#[ignore = "slow: it runs real programs"]
fn memcached_keeps_values_of_any_length_and_starts_as_its_image_does() {
    needs_programs!();
    if !programs::known_products::Product::find("memcached").unwrap().is_installed() {
        skip::skip("there is no memcached");
        return;
    }
    let settings = [
        ("workload.client", "memcached"),
        ("workload.value-bytes", "100000"),
        ("store.image", "memcached:1.6-alpine"),
        ("store.run", "-m 64"),
        ("store.ready", "11211"),
    ];
    assert_program_held(&settings, vec![cut()]);
}

#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
#[test]
fn web_clients_register_log_in_and_write_with_the_ids_of_a_service() {
    needs_programs!();
    let notes = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/notes.py:/app/notes.py");
    let settings = [
        ("workload.client", "web"),
        ("store.ready", "8000"),
        ("workload.http-register", "POST /register"),
        ("workload.http-login", "POST /login"),
        ("workload.http-create", "POST /notes"),
        ("workload.http-read", "GET /notes/{id}"),
        ("workload.http-write", "PUT /notes/{id}"),
        ("workload.http-body", r#"{"title": "{value}"}"#),
        ("workload.http-id", "data.id"),
        ("workload.keys", "5"),
        ("store.run", "python3 notes.py"),
        ("store.folder", "/app"),
        ("store.volumes", notes),
    ];
    let events = assert_program_held(&settings, vec![Inject::PowerLoss(on("store-1"))]);
    let changes = events.iter().filter(|event| matches!(event.fact, Fact::Written { .. })).count();
    assert!(changes > 100, "{changes} writes");
}
