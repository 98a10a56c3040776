//! Each rule that the manual states for a workload has a planted breach, which the built-in clients and the laws must catch.
//!
//! A product is a small server of its protocol that runs in the simulation. Without a breach, it keeps all rules.
#![cfg(not(live))]
#![expect(clippy::unwrap_used, reason = "a test may panic")]

extern crate hogwash_clients as clients;

mod amqp;
mod etcd;
mod kafka;
mod log;
mod nats;
mod redis_streams;
mod store;
mod zookeeper;

use invariants::{Finding, Verdict, Watch};
use sim::history::{Event, Observer};
use sim::plan::{CLIENT_ROLE, DiskPlan, NetworkPlan, NodePlan, Objectives, PLAN_VERSION, Plan, Workload};
use sim::stack::{Client, Deployment, Process, Role, Setting, Stack, Task};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};

const PRODUCTS: &[&Product] = &[
    &amqp::PRODUCT,
    &amqp::ORDER,
    &etcd::PRODUCT,
    &kafka::PRODUCT,
    &nats::PRODUCT,
    &nats::ORDER,
    &redis_streams::PRODUCT,
    &redis_streams::ORDER,
    &zookeeper::PRODUCT,
];

const SECOND_NS: u64 = 1_000_000_000;
/// The breach of a server that keeps all rules.
const NONE: &str = "none";

/// A server with its planted breaches.
struct Product {
    /// The law that judges it.
    law: &'static str,
    /// The clients' settings.
    settings: &'static [(&'static str, &'static str)],
    /// Runs one of the nodes `server-1` to `server-3` with a breach.
    serve: fn(Process, &'static str) -> Task,
    /// Adds what a breach needs to show, such as a fault or an option.
    adapt: fn(&mut Plan, &'static str),
    /// Each breach, and the failure that hogwash must report for it.
    breaches: &'static [(&'static str, &'static str)],
}

struct Planted(&'static Product, &'static str);

impl Stack for Planted {
    fn name(&self) -> &'static str {
        "planted"
    }

    fn roles(&self) -> &'static [Role] {
        &[Role { name: "server", why: "has the breach", count: 3, cores: 1 }]
    }

    fn settings(&self) -> &'static [Setting] {
        clients::SETTINGS
    }

    fn boot(&self, process: Process) -> Task {
        let (agent, server) = (clients::attend(process.clone()), (self.0.serve)(process, self.1));
        Box::pin(async {
            sim::task::spawn(agent);
            server.await;
        })
    }

    fn client(&self, client: Client) -> Task {
        clients::client(client)
    }

    fn drained(&self, deployment: Arc<Deployment>) -> Task<bool> {
        clients::drained(deployment)
    }
}

#[derive(Clone, Default)]
struct Seen(Arc<Mutex<Vec<Event>>>);

impl Observer for Seen {
    fn observe(&mut self, event: &Event) {
        self.0.lock().unwrap().push(event.clone());
    }
}

impl Product {
    fn plan(&self, breach: &'static str, seed: u64) -> Plan {
        let node = |name: String, role: &str| NodePlan {
            name,
            role: role.to_owned(),
            cores: 1,
            memory_bytes: 1 << 30,
            domains: BTreeMap::new(),
            clock_offset_ns: 0,
            clock_drift_parts_per_million: 0.0,
        };
        let servers = (1..=3).map(|number| node(format!("server-{number}"), "server"));
        let settings = self.settings.iter();
        let mut plan = Plan {
            version: PLAN_VERSION,
            stack: "planted".to_owned(),
            scenario: format!("planted/{breach}"),
            variant: None,
            seed,
            duration_ns: 8 * SECOND_NS,
            drain_ns: 60 * SECOND_NS,
            expect: BTreeMap::new(),
            objectives: Objectives::default(),
            settings: settings.map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect(),
            workload: Workload { clients: 3, rate_per_s: 40.0, ..Workload::default() },
            network: NetworkPlan::default(),
            disk: DiskPlan::default(),
            usual: BTreeMap::new(),
            secrets: BTreeMap::new(),
            byte_scale: 1,
            nodes: servers.chain([node("client-1".to_owned(), CLIENT_ROLE)]).collect(),
            faults: Vec::new(),
        };
        (self.adapt)(&mut plan, breach);
        plan
    }

    /// What the product's law finds in a run with `breach`, and the run's history.
    fn run(&'static self, breach: &'static str, plan: &Plan) -> (Finding, Vec<Event>) {
        let seen = Seen::default();
        sim::world::run(plan, Arc::new(Planted(self, breach)), None, vec![Box::new(seen.clone())]).unwrap();
        let events = std::mem::take(&mut *seen.0.lock().unwrap());
        let mut watch = Watch::new(plan);
        watch.observe_all(&events);
        (watch.finish().into_iter().find(|(law, _)| law.name == self.law).unwrap().1, events)
    }

    /// Panics unless the server holds without a breach, and each breach is reported as its failure.
    fn assert_breaches_are_caught(&'static self) {
        let (control, _) = self.run(NONE, &self.plan(NONE, 0));
        assert_eq!(control.verdict, Verdict::Held, "{control:#?}");
        let missed = self.breaches.iter().filter_map(|(breach, failure)| {
            let (finding, _) = self.run(breach, &self.plan(breach, 0));
            let found = Vec::from_iter(finding.violations.iter().map(|it| (&it.shape, &it.message)));
            let is_caught = found.iter().any(|(shape, _)| shape == failure);
            (!is_caught).then(|| format!("{breach}: expected `{failure}`, but found {found:?}"))
        });
        let missed = Vec::from_iter(missed);
        assert!(missed.is_empty(), "{}", missed.join("\n"));
    }

    /// Panics unless the server holds without a breach on a few seeds, in plans that `change` has changed.
    fn assert_holds_with(&'static self, change: fn(&mut Plan)) {
        // More with `HOGWASH_SEEDS=1000`.
        #[expect(clippy::disallowed_methods, reason = "the environment says how many seeds a test runs")]
        let seeds = std::env::var("HOGWASH_SEEDS").ok().and_then(|seeds| seeds.parse().ok()).unwrap_or(3);
        for seed in 0..seeds {
            let mut plan = self.plan(NONE, seed);
            change(&mut plan);
            let (finding, _) = self.run(NONE, &plan);
            assert_eq!(finding.verdict, Verdict::Held, "seed {seed}: {finding:#?}");
        }
    }
}

/// The failures in the first column of the manual's tables of rules. Each row must name one.
fn failures(manual: &str) -> BTreeSet<&str> {
    let mut failures = BTreeSet::new();
    for table in manual.split("| failure | rule |").skip(1) {
        for row in table.lines().skip(2).take_while(|line| line.starts_with('|')) {
            let names = Vec::from_iter(row.split('|').nth(1).unwrap().split('`').skip(1).step_by(2));
            assert!(!names.is_empty(), "this rule names no failure: {row}");
            failures.extend(names);
        }
    }
    failures
}

#[test]
fn each_rule_of_the_manual_has_a_breach_and_each_breach_has_a_rule() {
    let manual = include_str!("../../../../docs/reference/workloads.md");
    let stated = failures(manual);
    let planted = BTreeSet::from_iter(PRODUCTS.iter().flat_map(|it| it.breaches).map(|breach| breach.1));
    assert_eq!(Vec::from_iter(stated.difference(&planted)), [&""; 0], "these rules have no planted breach");
    assert_eq!(Vec::from_iter(planted.difference(&stated)), [&""; 0], "the manual lacks these rules");
    assert!(!manual.contains("\n- "), "state each rule as a row of a table, where this test finds it");
}
