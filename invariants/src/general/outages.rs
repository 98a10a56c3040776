//! `outages`: users don't lose the service when only a redundant part fails, and no outage is longer than `errors-for`.

mod design;
mod probes;

use crate::names::Names;
use crate::outage::{Outage, Requests, SHARE_OF_REPLICA, Window};
use crate::tolerances::{
    CALM_NS, FAILOVER_NS, FAILOVER_OUTAGE_NS, IN_FLIGHT_NS, REPLICA_OUTAGE_NS, RETURN_OUTAGE_NS,
    SERVED_WITHIN_NS, UNANSWERED_NS,
};
use crate::verdict::Violations;
use crate::{Invariant, Law, Outcome};
use design::Design;
use probes::{Kill, Probes};
use sim::duration_text::readable;
use sim::fault::{Inject, Leaders, Member};
use sim::history::{Down, Event, Fact, NodeIndex, Risk};
use sim::plan::{NodePlan, Plan};
use std::collections::{BTreeMap, BTreeSet};

/// With the objective `errors-for`, every outage is judged. Without it, only those of programs after faults of redundant parts,
/// and those that a liveness probe causes.
pub const LAW: Law = Law {
    name: "outages",
    sentence: "users are served while only redundant parts fail, and no outage is longer than `errors-for`",
    needs: "requests, and either `errors-for` or a long fault of a redundant program",
    survives: &[],
    make: |plan| {
        let is_judged = plan.is_programs() || plan.objectives.errors_for_ns.is_some();
        if is_judged { Box::new(Outages::new(plan)) } else { Box::new(crate::on_request::Unchecked) }
    },
};

/// Fewer failures may be chance.
const FAILED_LEAST: u64 = 3;
/// Without a target, an outage counts if this share of its requests fails, beyond the share before the faults.
const SHARE_LEAST: f64 = 0.1;
/// Number of failed requests in the evidence.
const SHOWN: usize = 5;

struct Outages {
    names: Names,
    design: Design,
    probes: Probes,
    nodes: Vec<NodePlan>,
    /// By fault, both sides of a cut.
    cuts: BTreeMap<u32, [Vec<String>; 2]>,
    /// The faults that are stalls, which fail no part. And when each stall began, and its length.
    stall_faults: BTreeSet<u32>,
    stalls: Vec<(u64, u64)>,
    leaders: Leaders,
    target_ns: Option<u64>,
    requests: Requests,
    faults: BTreeMap<u32, Hit>,
    violations: Violations,
    judged: u64,
    /// Whether the data may have no spare replica, as while an operator takes replicas away.
    is_reduced: bool,
}

struct Hit {
    from_ns: u64,
    to_ns: u64,
    nodes: Vec<NodeIndex>,
}

impl Outages {
    fn new(plan: &Plan) -> Self {
        let sides = |(number, fault): (u32, &sim::fault::Fault)| match &fault.inject {
            Inject::Cut(cut) => Some((number, [cut.from.clone(), cut.to.clone()])),
            _ => None,
        };
        Self {
            names: Names::of(plan),
            design: Design::of(plan),
            probes: Probes::of(plan),
            nodes: plan.nodes.clone(),
            cuts: (0..).zip(&plan.faults).filter_map(sides).collect(),
            stall_faults: (0..)
                .zip(&plan.faults)
                .filter_map(|(number, fault)| matches!(fault.inject, Inject::Stall(_)).then_some(number))
                .collect(),
            stalls: Vec::new(),
            leaders: Leaders::default(),
            target_ns: plan.objectives.errors_for_ns,
            requests: Requests::new(plan),
            faults: BTreeMap::new(),
            violations: Violations::default(),
            judged: 0,
            is_reduced: false,
        }
    }

    /// The smaller side of the fault with this number, if it is a cut that begins now.
    fn cut_off(&mut self, fault: u32) -> Option<Vec<NodeIndex>> {
        let node = |target: &String| match Member::of(target) {
            Some(member) => self.leaders.node(member, self.nodes.iter().map(|node| node.role.as_str())),
            None => {
                (0..).zip(&self.nodes).find(|(_, node)| node.name == *target).map(|(at, _)| NodeIndex(at))
            }
        };
        let [from, to] = self.cuts.get(&fault)?.each_ref().map(|side| side.iter().map(node).collect());
        let (from, to): (Vec<NodeIndex>, Vec<NodeIndex>) = Option::zip(from, to)?;
        Some(if to.len() < from.len() { to } else { from })
    }

    /// The nodes that faults hit in this time or shortly before, if the design can do without them.
    fn spare(&self, from_ns: u64, to_ns: u64) -> Option<BTreeSet<NodeIndex>> {
        let is_near =
            |hit: &&Hit| hit.from_ns < to_ns && from_ns <= hit.to_ns.saturating_add(SERVED_WITHIN_NS);
        let hits: Vec<&Hit> = self.faults.values().filter(is_near).collect();
        let nodes: BTreeSet<NodeIndex> = hits.iter().flat_map(|hit| &hit.nodes).copied().collect();
        // A fault without nodes, such as a surge of load, hits the whole system.
        let is_local = !hits.is_empty() && hits.iter().all(|hit| !hit.nodes.is_empty());
        (is_local && !self.is_reduced && self.design.can_lose(&nodes)).then_some(nodes)
    }

    /// For how long threads were held during `outage`.
    fn stalled_ns(&self, outage: &Outage) -> u64 {
        let within = |(at_ns, length_ns): &(u64, u64)| {
            (at_ns + length_ns).min(outage.to_ns).saturating_sub(outage.from_ns.max(*at_ns))
        };
        self.stalls.iter().map(within).sum()
    }

    fn judge(&mut self, at_ns: u64) {
        let Some(window) = self.requests.in_service() else { return };
        let outages = self.requests.availability(window, |_| true).outages;
        if let Some(target_ns) = self.target_ns {
            self.judged = 1;
            let why = format!("`errors-for` is {}", readable(target_ns));
            let is_long = |outage: &&Outage| {
                outage.failed > 1 && outage.length_ns() > target_ns.saturating_add(self.stalled_ns(outage))
            };
            let long = Vec::from_iter(outages.iter().filter(is_long));
            return long
                .into_iter()
                .for_each(|outage| self.add(at_ns, "longer than its target", outage, &why));
        }
        let during =
            |from_ns, to_ns| self.requests.availability(Window { from_ns, to_ns, ..window }, |_| true);
        let is_test = |hit: &&Hit| {
            let is_long = hit.to_ns - hit.from_ns > FAILOVER_NS;
            is_long
                && during(hit.from_ns, hit.to_ns).sent >= FAILED_LEAST
                && self.spare(hit.from_ns, hit.to_ns).is_some()
                // A fault that ends before the failover doesn't show whether that works.
                && !outages.iter().any(|outage| (outage.from_ns..=outage.to_ns).contains(&hit.to_ns) && self.is_failover(outage, hit))
        };
        let judged = self.faults.values().filter(is_test).count() as u64;
        let before = during(window.from_ns, self.faults.values().map(|hit| hit.from_ns).min().unwrap_or(0));
        #[expect(clippy::cast_precision_loss, reason = "a share")]
        let usual = before.failed as f64 / before.sent.max(1) as f64;
        self.judged = judged;
        // While some requests succeed, a balancer may still be finding out which replica is silent.
        let is_ejecting = |design: &Design, outage: &Outage, nodes: &BTreeSet<NodeIndex>| {
            outage.failed_share() < SHARE_OF_REPLICA
                && outage.length_ns() <= REPLICA_OUTAGE_NS
                && nodes.iter().any(|node| design.is_replaced(*node))
        };
        let relapse = |hit: &Hit| {
            let window = Window { from_ns: hit.from_ns, healed_ns: hit.to_ns, ..window };
            let outage = self.requests.relapse(window, |_| true)?;
            let is_alone = |other: &Hit| {
                other.from_ns <= hit.from_ns && other.to_ns <= hit.to_ns || other.from_ns >= outage.to_ns
            };
            Some((
                outage,
                self.spare(hit.from_ns, outage.to_ns).filter(|_| self.faults.values().all(is_alone))?,
            ))
        };
        let relapses =
            Vec::from_iter(self.faults.values().filter(|hit| hit.to_ns < at_ns).filter_map(relapse));
        for (outage, nodes) in &relapses {
            let names: Vec<&str> = nodes.iter().map(|node| self.names.name(*node)).collect();
            let why = format!("users were served without {}, until that fault ended", names.join(", "));
            self.add(at_ns, "down when a part returns", outage, &why);
        }
        let is_told = |outage: &Outage| relapses.iter().any(|(told, _)| told.to_ns == outage.to_ns);
        for outage in outages.iter().filter(|outage| outage.length_ns() > FAILOVER_NS && !is_told(outage)) {
            if outage.failed >= FAILED_LEAST
                && outage.failed_share() >= 2.0 * usual + SHARE_LEAST
                && let Some(nodes) = self.spare(outage.from_ns, outage.to_ns)
                && !is_ejecting(&self.design, outage, &nodes)
                && !self.faults.values().any(|hit| self.is_failover(outage, hit))
            {
                let names: Vec<&str> = nodes.iter().map(|node| self.names.name(*node)).collect();
                let (names, doubt) = (names.join(", "), self.design.doubt(&nodes));
                let why = format!("only {names} failed, which the system should do without{doubt}");
                self.add(at_ns, "down with a redundant part", outage, &why);
            }
        }
        for kill in Vec::from_iter(self.probes.kills()) {
            self.judge_kill(at_ns, kill, &outages);
        }
    }

    /// Whether `outage` may be the failover from a node of `hit`: it is within the limit, which is lower once the node is back.
    fn is_failover(&self, outage: &Outage, hit: &Hit) -> bool {
        // A request that waits may fail of what happens later.
        let latest_ns = hit.to_ns.saturating_sub(UNANSWERED_NS).max(hit.from_ns + UNANSWERED_NS);
        // If nobody is served until others take over, the replicas are a cluster, whatever they run.
        let was_elected =
            outage.is_over && outage.to_ns < hit.to_ns && outage.failed_share() >= SHARE_OF_REPLICA;
        let fails_over =
            |node: &NodeIndex| self.design.fails_over(*node) || was_elected && self.design.is_replaced(*node);
        let most_ns = if outage.from_ns < latest_ns { FAILOVER_OUTAGE_NS } else { RETURN_OUTAGE_NS };
        outage.from_ns <= hit.to_ns.saturating_add(SERVED_WITHIN_NS)
            && hit.from_ns < outage.to_ns
            && outage.length_ns() <= most_ns
            && hit.nodes.iter().any(fails_over)
    }

    /// A probe is to blame if users were served until it killed a process, and then either they weren't, or no replica was spared.
    fn judge_kill(&mut self, at_ns: u64, kill: Kill, outages: &[Outage]) {
        let sent_ns = kill.at_ns.saturating_sub(IN_FLIGHT_NS);
        let window = Window { from_ns: sent_ns.saturating_sub(CALM_NS), healed_ns: 0, to_ns: sent_ns };
        let before = self.requests.availability(window, |_| true);
        if before.sent == 0 || before.failed > 0 {
            return;
        }
        self.judged += 1;
        let (name, shape) = (self.names.name(kill.node).to_owned(), "killed by a liveness probe");
        let follows = |outage: &&Outage| {
            outage.failed >= FAILED_LEAST && (sent_ns..kill.at_ns + 2 * CALM_NS).contains(&outage.from_ns)
        };
        if let Some(outage) = outages.iter().find(follows) {
            self.add(
                at_ns,
                shape,
                outage,
                &format!("users were served until its liveness probe killed {name}, which no fault hit"),
            );
        } else if kill.takes_all {
            let message = format!(
                "liveness probes kill {name} and all its replicas, though no fault hit them and users were served"
            );
            let exit = Event { at_ns: kill.at_ns, node: kill.node, fact: Fact::Exit { cause: Down::Abort } };
            self.violations.add(at_ns, shape, None, message, self.names.line(&exit));
        }
    }

    fn add(&mut self, at_ns: u64, shape: &str, outage: &Outage, why: &str) {
        let failed: Vec<_> = self.requests.failures(outage.from_ns, u64::MAX).take(SHOWN).collect();
        let line = |one: &crate::outage::Failed| {
            let submit =
                Event { at_ns: one.sent_ns, node: one.node, fact: Fact::Submit { id: one.id, attempt: 1 } };
            format!("{}: {}", self.names.line(&submit), one.detail)
        };
        let (id, lines) = (failed.first().map(|one| one.id), failed.iter().map(line).collect());
        self.violations.add_all(at_ns, shape, id, format!("an outage of {outage}; {why}"), lines);
    }
}

impl Invariant for Outages {
    fn observe(&mut self, event: &Event) {
        if matches!(&event.fact, Fact::FaultStart { fault, .. } | Fact::FaultEnd { fault } if self.stall_faults.contains(fault))
        {
            return;
        }
        self.requests.observe(event);
        self.probes.observe(event);
        self.leaders.observe(event);
        match &event.fact {
            Fact::Lead { .. } => self.design.elects(event.node),
            Fact::Stall { length_ns, .. } => self.stalls.push((event.at_ns, *length_ns)),
            Fact::FaultStart { fault, nodes } => {
                let nodes = self.cut_off(*fault).unwrap_or_else(|| nodes.clone());
                self.faults.entry(*fault).or_insert(Hit { from_ns: event.at_ns, to_ns: u64::MAX, nodes });
            }
            Fact::FaultEnd { fault } => {
                self.faults.entry(*fault).and_modify(|hit| hit.to_ns = event.at_ns);
            }
            Fact::Caveat { risk: Risk::LostDisk, .. } => self.is_reduced = true,
            Fact::End { .. } => self.judge(event.at_ns),
            _ => {}
        }
    }

    fn broken(&self) -> bool {
        !self.violations.is_empty()
    }

    fn finish(self: Box<Self>) -> Outcome {
        Outcome { violations: self.violations.into_vec(), exercised: self.judged, unknown: None }
    }
}
