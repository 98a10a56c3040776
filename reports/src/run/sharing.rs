//! How long the replicas of a role were down, each and all at once.
//!
//! A program that runs again may serve nobody, so after all were down, they count as down until users are served.
//! A run has no P for P^N: a node's downtime here comes from the very outage that P^N would have to predict. Reviews compare
//! with P^N, from yearly rates.

use invariants::outage::{Outage, Requests, SHARE_OF_REPLICA};
use invariants::tolerances::CALM_NS;
use serde::Serialize;
use sim::duration_text::readable;
use sim::history::{Event, Fact, NodeIndex, Observer};
use sim::plan::Plan;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::{Arc, Mutex};

/// The downtime of a role.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub struct Sharing {
    /// The role.
    pub role: String,
    /// N, its number of nodes.
    pub nodes: u32,
    /// Duration of load and faults in nanoseconds of true time.
    pub window_ns: u64,
    /// Mean downtime of a node.
    pub down_ns_mean: f64,
    /// Time with all nodes down.
    pub all_down_ns: u64,
    /// The domains through which faults hit these nodes, such as `power=A`.
    pub shared: Vec<String>,
    /// For each of these, how many of the nodes share it.
    pub sharers: Vec<usize>,
}

impl Sharing {
    /// Two lines: the downtime of a node, and that of all at once.
    pub fn lines(&self) -> [String; 2] {
        let Self { role, nodes, .. } = self;
        let (down, window) = (self.down_ns_mean / 1e9, readable(self.window_ns));
        let together = match self.all_down_ns {
            0 => format!("the {nodes} {role} nodes were never all down at once{}", self.cause()),
            _ => self.together(),
        };
        [format!("a {role} node was down for {down:.1} s of {window}, on average"), together]
    }

    /// How long all nodes were down at once.
    pub(crate) fn together(&self) -> String {
        let Self { role, nodes, .. } = self;
        let (down, window) = (seconds(self.all_down_ns), readable(self.window_ns));
        format!("all {nodes} {role} nodes were down at once for {down:.1} s of {window}{}", self.cause())
    }

    /// What they shared, in brackets.
    fn cause(&self) -> String {
        let shared = self.shared.iter().zip(&self.sharers).map(|(domain, sharers)| match *sharers {
            all if all == self.nodes as usize => format!("all share {domain}"),
            some => format!("{some} of {} share {domain}", self.nodes),
        });
        let shared: Vec<String> = shared.collect();
        if shared.is_empty() { String::new() } else { format!(" ({})", shared.join(", ")) }
    }
}

#[expect(clippy::cast_precision_loss, reason = "for ratios")]
fn seconds(nanoseconds: u64) -> f64 {
    nanoseconds as f64 / 1e9
}

/// Measures [`Sharing`] while the history is written.
pub struct SharingObserver {
    roles: BTreeMap<String, Role>,
    role_of: Vec<String>,
    shared: Vec<Option<String>>,
    window_ns: u64,
    /// Only for programs.
    requests: Option<Requests>,
    measured: Arc<Mutex<Vec<Sharing>>>,
}

#[derive(Default)]
struct Role {
    nodes: u32,
    down: u32,
    since_ns: u64,
    /// The time so far, with the number of nodes that were down.
    spans: Vec<(Range<u64>, u32)>,
    /// By domain: the nodes that faults hit through it.
    shared: BTreeMap<String, BTreeSet<NodeIndex>>,
}

impl Role {
    /// Adds the time up to `now_ns`.
    fn advance(&mut self, now_ns: u64) {
        if now_ns > self.since_ns {
            self.spans.push((self.since_ns..now_ns, self.down));
            self.since_ns = now_ns;
        }
    }

    /// The sum of its nodes' downtimes, and the time with all of them down.
    fn downtime(&self, outages: &[Outage]) -> (u64, u64) {
        let (mut down_ns, mut all_down_ns, mut back_ns) = (0, 0, 0);
        let end_ns = |outage: &Outage| if outage.is_over { outage.to_ns } else { u64::MAX };
        for (span, down) in &self.spans {
            if *down == self.nodes {
                // The first request that fails may come only after a short restart.
                let follows = |outage: &&Outage| {
                    outage.from_ns < span.end + CALM_NS && outage.failed_share() >= SHARE_OF_REPLICA
                };
                back_ns = outages.iter().filter(follows).map(end_ns).fold(back_ns.max(span.end), u64::max);
            }
            let all_ns = back_ns.clamp(span.start, span.end) - span.start;
            all_down_ns += all_ns;
            down_ns += all_ns * u64::from(self.nodes) + (span.end - span.start - all_ns) * u64::from(*down);
        }
        (down_ns, all_down_ns)
    }
}

impl SharingObserver {
    /// An observer for a run of `plan`, and its results after the run: one per role with downtime, sorted by
    /// name.
    pub fn new(plan: &Plan) -> (Self, Arc<Mutex<Vec<Sharing>>>) {
        let mut roles: BTreeMap<String, Role> = BTreeMap::new();
        for node in &plan.nodes {
            roles.entry(node.role.clone()).or_default().nodes += 1;
        }
        // All nodes are about to boot.
        roles.values_mut().for_each(|role| role.down = role.nodes);
        let measured = Arc::new(Mutex::new(Vec::new()));
        let observer = Self {
            roles,
            role_of: plan.nodes.iter().map(|node| node.role.clone()).collect(),
            shared: plan.faults.iter().map(|fault| fault.shared.clone()).collect(),
            window_ns: plan.duration_ns,
            requests: plan.is_programs().then(|| Requests::new(plan)),
            measured: measured.clone(),
        };
        (observer, measured)
    }

    fn role_of(&mut self, node: NodeIndex) -> Option<&mut Role> {
        self.roles.get_mut(self.role_of.get(node.0 as usize)?)
    }

    fn begin_fault(&mut self, fault: u32, nodes: &[NodeIndex]) {
        let Some(Some(domain)) = self.shared.get(fault as usize).cloned() else { return };
        for node in nodes {
            if let Some(role) = self.role_of(*node) {
                role.shared.entry(domain.clone()).or_default().insert(*node);
            }
        }
    }

    fn end(&mut self, at_ns: u64) {
        let window_ns = self.window_ns.min(at_ns);
        let mut measured = Vec::new();
        let of = |requests: &Requests| Some(requests.availability(requests.in_service()?, |_| true).outages);
        let outages = self.requests.as_ref().and_then(of).unwrap_or_default();
        for (name, role) in &mut self.roles {
            role.advance(window_ns);
            let (down_ns, all_down_ns) = role.downtime(&outages);
            if down_ns > 0 {
                measured.push(Sharing {
                    role: name.clone(),
                    nodes: role.nodes,
                    window_ns,
                    down_ns_mean: seconds(down_ns) * 1e9 / f64::from(role.nodes),
                    all_down_ns,
                    shared: role.shared.keys().cloned().collect(),
                    sharers: role.shared.values().map(BTreeSet::len).collect(),
                });
            }
        }
        *self.measured.lock().expect("no observer panics") = measured;
    }
}

impl Observer for SharingObserver {
    fn observe(&mut self, event: &Event) {
        let at_ns = event.at_ns.min(self.window_ns);
        self.requests.iter_mut().for_each(|requests| requests.observe(event));
        match &event.fact {
            Fact::Boot { incarnation } => {
                if let Some(role) = self.role_of(event.node) {
                    // Nodes that haven't booted yet don't count as down.
                    if *incarnation > 1 {
                        role.advance(at_ns);
                    }
                    role.down = role.down.saturating_sub(1);
                    role.since_ns = role.since_ns.max(at_ns);
                }
            }
            Fact::Exit { .. } => {
                if let Some(role) = self.role_of(event.node) {
                    role.advance(at_ns);
                    role.down += 1;
                }
            }
            Fact::FaultStart { fault, nodes } => self.begin_fault(*fault, nodes),
            Fact::End { .. } => self.end(event.at_ns),
            _ => {}
        }
    }

    fn is_patient(&self) -> bool {
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use sim::fault::{Fault, Inject, On};
    use sim::plan::{DiskPlan, NetworkPlan, NodePlan, Objectives, PLAN_VERSION, Workload};

    const NODES: [&str; 3] = ["queue-1", "queue-2", "queue-3"];

    fn measure(history: &str) -> Vec<Sharing> {
        let node = |name: &&str| NodePlan {
            name: (*name).to_owned(),
            role: "queue".to_owned(),
            cores: 1,
            memory_bytes: 1,
            domains: BTreeMap::new(),
            clock_offset_ns: 0,
            clock_drift_parts_per_million: 0.0,
        };
        let fault = Fault {
            name: "fault-1".to_owned(),
            after: None,
            start_ns: 0,
            end_ns: 0,
            shared: Some("power=A".to_owned()),
            inject: Inject::PowerLoss(On { nodes: vec![] }),
        };
        let plan = Plan {
            version: PLAN_VERSION,
            stack: "test".to_owned(),
            scenario: "test/sharing".to_owned(),
            variant: None,
            seed: 0,
            duration_ns: 100_000_000_000,
            drain_ns: 0,
            expect: BTreeMap::new(),
            objectives: Objectives::default(),
            settings: BTreeMap::new(),
            workload: Workload { clients: 0, rate_per_s: 0.0, ..Workload::default() },
            network: NetworkPlan::default(),
            disk: DiskPlan::default(),
            usual: BTreeMap::new(),
            secrets: BTreeMap::new(),
            byte_scale: 1,
            nodes: NODES.iter().map(node).collect(),
            faults: vec![fault],
        };
        let (mut observer, measured) = SharingObserver::new(&plan);
        let boots =
            "0s queue-1 boot incarnation=1\n0s queue-2 boot incarnation=1\n0s queue-3 boot incarnation=1\n";
        let events =
            sim::history::from_text(&format!("{boots}{history}\n120s world end messages=0 steps=0"), &NODES);
        events.expect("a history").iter().for_each(|event| observer.observe(event));
        drop(observer);
        Arc::into_inner(measured).map_or_else(Vec::new, |one| one.into_inner().expect("no panic"))
    }

    #[test]
    fn nodes_that_share_a_feed_are_down_at_once() {
        let outage = "10s world fault-start fault=0 nodes=0,1,2\n10s queue-1 exit cause=power-loss\n\
                      10s queue-2 exit cause=power-loss\n10s queue-3 exit cause=power-loss\n\
                      20s queue-1 boot incarnation=2\n20s queue-2 boot incarnation=2\n20s queue-3 boot incarnation=2";
        let [sharing] = measure(outage).try_into().expect("one role");
        assert_eq!(sharing.all_down_ns, 10_000_000_000);
        assert_eq!(
            sharing.lines(),
            [
                "a queue node was down for 10.0 s of 100s, on average",
                "all 3 queue nodes were down at once for 10.0 s of 100s (all share power=A)",
            ]
        );
    }

    #[test]
    fn nodes_that_fail_one_after_another_were_never_down_at_once() {
        let outages = "10s queue-1 exit cause=crash\n20s queue-1 boot incarnation=2\n20s queue-2 exit cause=crash\n\
                       30s queue-2 boot incarnation=2\n95s queue-3 exit cause=crash\n105s queue-3 boot incarnation=2";
        let [sharing] = measure(outages).try_into().expect("one role");
        assert_eq!(sharing.all_down_ns, 0);
        assert!(
            (sharing.down_ns_mean - 25e9 / 3.0).abs() < 1.0,
            "the run's window ends at 100 s: {sharing:?}"
        );
        assert_eq!(sharing.lines()[1], "the 3 queue nodes were never all down at once");
    }

    #[test]
    fn roles_that_were_never_down_are_not_spoken_of() {
        assert_eq!(measure("1s queue-1 healed"), []);
    }
}
