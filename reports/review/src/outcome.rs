//! The outcome of one run: requests served and lost, downtime, recovery time, and nodes down at once.
//!
//! Availability is good requests ÷ valid requests. A request is good if it is served in time. An invalid one that is rightly
//! refused doesn't count. Downtime is the rest: a minute in which a third of the requests fail is 20 seconds of downtime. Time
//! below a stated share of service is measured separately.

use super::compose::seconds;
use super::file::{Good, Run};
use super::{harm, replicas};
use catalogue::spread::Fall;
use invariants::delivery::confirmations;
use invariants::effects::{Damage, Judge};
use invariants::outage::{Requests, Window};
use invariants::service::is_of_the_input;
use invariants::store::lost_writes;
use serde::{Deserialize, Serialize};
use sim::history::{Event, Fact, Id, Observer, WORLD};
use sim::plan::{NodePlan, Plan};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::{Arc, Mutex, PoisonError};

const SECOND: u64 = 1_000_000_000;
/// The end of a [`Frame`] that counts as steady.
const STEADY: u64 = 30 * SECOND;

/// The outcome of one run.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct Outcome {
    /// Requests that clients sent.
    pub submitted: u64,
    /// Requests that were acknowledged and never done, not even after recovery, and confirmed writes and messages that are gone.
    pub lost: u64,
    /// Whether a store started anew without any of its data.
    #[serde(default)]
    pub is_emptied: bool,
    /// The time until that data is restored, which is an input. The store answers meanwhile, but it isn't up.
    #[serde(default)]
    pub restore_seconds: f64,
    /// Whether the stack finished its work within the time limit.
    pub drained: bool,
    /// Duration of the faults.
    pub fault_seconds: f64,
    /// Downtime during the faults: each second counts by its share of failed requests.
    pub down_within_seconds: f64,
    /// Duration of the steady state: the second half of the faults, without the last seconds, whose requests could still be
    /// served after the end.
    pub settled_seconds: f64,
    /// Downtime in the steady state. A longer event continues it.
    pub down_settled_seconds: f64,
    /// Downtime after the faults had ended.
    pub down_after_seconds: f64,
    /// Seconds below the stated share of service.
    pub below: Below,
    /// Seconds from the end of the faults until all requests succeed again, as [`invariants::outage`] defines it.
    pub recovery_seconds: f64,
    /// Whether that was seen before the load ended.
    pub recovered: bool,
    /// Share of requests served in each second.
    pub served: Vec<f64>,
    /// The users' requests since the faults began, and those of them that failed.
    #[serde(default)]
    pub requests: (u64, u64),
    /// The time from then until the end of the load.
    #[serde(default)]
    pub watched_seconds: f64,
    /// The nodes whose process ended in that time, in that order.
    #[serde(default)]
    pub falls: Vec<Fall>,
    /// By role: maximum number of nodes down at once, if every node that is hit fails.
    pub down_at_once: BTreeMap<String, u32>,
    /// By role: seconds with exactly 0, 1, 2, … nodes down, if every node that is hit fails.
    pub down_seconds: BTreeMap<String, Vec<f64>>,
    /// Like `down_at_once`, if only nodes fail whose process ended.
    pub exited_at_once: BTreeMap<String, u32>,
    /// Like `down_seconds`, if only nodes fail whose process ended.
    pub exited_seconds: BTreeMap<String, Vec<f64>>,
}

/// Seconds below the stated share of service. Each counts in full.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct Below {
    /// During the faults.
    pub within_seconds: f64,
    /// In the steady state, which is judged as a whole: all of it or none.
    pub settled_seconds: f64,
    /// After the faults.
    pub after_seconds: f64,
}

impl Outcome {
    /// Hours of downtime if the faults lasted `hours`, extrapolated from the steady state.
    pub fn down_hours(&self, hours: f64) -> f64 {
        self.lasting(hours, [self.down_within_seconds, self.down_settled_seconds, self.down_after_seconds])
    }

    /// Hours below the stated share of service if the faults lasted `hours`.
    pub fn hours_below(&self, hours: f64) -> f64 {
        let Below { within_seconds, settled_seconds, after_seconds } = self.below;
        self.lasting(hours, [within_seconds, settled_seconds, after_seconds])
    }

    fn lasting(&self, hours: f64, [within, settled_seconds, after]: [f64; 3]) -> f64 {
        let share = if self.settled_seconds > 0.0 { settled_seconds / self.settled_seconds } else { 0.0 };
        // A shorter event than the simulated one ends sooner.
        let simulated = self.fault_seconds.min(hours * 3_600.0);
        let within = within - share * (self.fault_seconds - simulated);
        let seen = after + if simulated < self.fault_seconds { within.min(simulated) } else { within };
        (seen.max(0.0) + self.restore_seconds + share * (hours * 3_600.0 - simulated)) / 3_600.0
    }

    /// Share of requests that fail in the steady state.
    pub fn settled_share(&self) -> f64 {
        if self.settled_seconds > 0.0 { self.down_settled_seconds / self.settled_seconds } else { 0.0 }
    }

    /// Whether the last second of the load is below the stated share of service, so that more downtime would follow.
    pub fn ends_down(&self, run: &Run) -> bool {
        self.served.last().is_some_and(|share| *share < run.down_below)
    }

    /// Whether the steady state is below the stated share of service.
    pub fn is_down(&self) -> bool {
        self.below.settled_seconds > 0.0
    }

    /// Share of the faults' duration with at least `failures` nodes of `role` down, if every node that is hit fails.
    pub fn share_down(&self, role: &str, failures: u32) -> f64 {
        self.share_with(&self.down_seconds, role, failures)
    }

    /// Share of the faults' duration with the processes of at least `failures` nodes of `role` ended.
    pub fn share_exited(&self, role: &str, failures: u32) -> f64 {
        self.share_with(&self.exited_seconds, role, failures)
    }

    fn share_with(&self, seconds: &BTreeMap<String, Vec<f64>>, role: &str, failures: u32) -> f64 {
        let seconds = seconds.get(role).map_or(&[][..], Vec::as_slice);
        let down: f64 = seconds.iter().skip(usize::try_from(failures).unwrap_or(usize::MAX)).sum();
        if self.fault_seconds > 0.0 { down / self.fault_seconds } else { 0.0 }
    }
}

/// What a plan alone doesn't tell about its run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Frame {
    /// The time for which the event lasts. Only its end is steady, since pods may be replaced on the way.
    pub lasts: Range<u64>,
    /// Each n-th client is a user. The others only probe stores.
    pub users_apart: u32,
}

/// Measures an [`Outcome`] during a run.
pub struct OutcomeObserver {
    run: Run,
    plan: Plan,
    /// When all faults are active: from the last start to the first end.
    window: (u64, u64),
    frame: Option<Frame>,
    role_of: Vec<String>,
    /// By node: its role, and its cluster if that has several.
    counts_for: Vec<BTreeSet<String>>,
    index_of: BTreeMap<String, usize>,
    /// By fault: names of the nodes that it hits, including `leader of ROLE`.
    hits: Vec<Vec<String>>,
    /// By active fault: the nodes that it hits.
    holds: BTreeMap<u32, Vec<usize>>,
    /// By node: number of active faults that hit it.
    held: Vec<u32>,
    /// By role: the latest leader.
    leaders: BTreeMap<String, usize>,
    exited: Vec<bool>,
    falls: Vec<Fall>,
    /// By role: nodes that are hit or have ended, and nodes that have ended.
    down: BTreeMap<String, [Down; 2]>,
    submitted: BTreeMap<Id, Request>,
    /// Judges the recovery, as for `run` and `survive`.
    requests: Requests,
    /// Invalid requests, which must be refused.
    senseless: BTreeSet<Id>,
    acknowledged: BTreeSet<Id>,
    done: BTreeSet<Id>,
    /// Requests that write a key. They are lost if the key lacks them later.
    writes: BTreeSet<Id>,
    /// The events that show this.
    of_store: Vec<Event>,
    /// All events since the first message was published.
    of_broker: Vec<Event>,
    /// Requests that were served before a store lost all its data.
    emptied: usize,
    /// Judges the rounds of an application's users, and the number of their writes whose effects are missing.
    effects: (Judge, usize),
    drained: bool,
    result: Arc<Mutex<Outcome>>,
}

/// A request.
struct Request {
    at_ns: u64,
    served: bool,
    /// Whether it was rightly refused.
    refused: bool,
}

/// How many nodes of a role are down.
#[derive(Default)]
struct Down {
    now: usize,
    since_ns: u64,
    most: usize,
    /// Nanoseconds with 0, 1, 2, … nodes down.
    spent_ns: Vec<u64>,
}

impl OutcomeObserver {
    /// An observer of a run of `plan`, and the place where it leaves the outcome at the end.
    pub fn new(plan: &Plan, run: &Run) -> (Self, Arc<Mutex<Outcome>>) {
        let result = Arc::new(Mutex::new(Outcome::default()));
        let start = plan.faults.iter().map(|fault| fault.start_ns).max().unwrap_or(0);
        let end = plan.faults.iter().map(|fault| fault.end_ns).min().unwrap_or(0);
        let mut down: BTreeMap<String, [Down; 2]> = BTreeMap::new();
        let groups =
            if plan.is_programs() { sim::description::System::of(plan).groups() } else { Vec::new() };
        let counts_for = Vec::from_iter(plan.nodes.iter().map(|node| {
            let own = groups.iter().filter(|group| group.nodes.contains(&node.name));
            BTreeSet::from_iter(
                own.map(|group| replicas::name(&plan.settings, group)).chain([node.role.clone()]),
            )
        }));
        for name in counts_for.iter().flatten() {
            down.entry(name.clone()).or_default().iter_mut().for_each(|down| down.spent_ns.push(0));
        }
        down.values_mut().flatten().for_each(|down| down.spent_ns.push(0));
        let observer = Self {
            run: *run,
            plan: plan.clone(),
            window: (start, end.max(start)),
            frame: None,
            role_of: plan.nodes.iter().map(|node| node.role.clone()).collect(),
            counts_for,
            index_of: plan.nodes.iter().enumerate().map(|(index, node)| (node.name.clone(), index)).collect(),
            hits: plan.faults.iter().map(|fault| harm::hit(&fault.inject)).collect(),
            holds: BTreeMap::new(),
            held: vec![0; plan.nodes.len()],
            leaders: BTreeMap::new(),
            exited: vec![false; plan.nodes.len()],
            falls: Vec::new(),
            down,
            submitted: BTreeMap::new(),
            requests: Requests::new(plan),
            senseless: BTreeSet::new(),
            acknowledged: BTreeSet::new(),
            done: BTreeSet::new(),
            writes: BTreeSet::new(),
            of_store: Vec::new(),
            of_broker: Vec::new(),
            emptied: 0,
            effects: Default::default(),
            drained: false,
            result: result.clone(),
        };
        (observer, result)
    }

    /// The same within `frame`.
    #[must_use]
    pub fn within(self, frame: &Frame) -> Self {
        Self { window: (frame.lasts.start, frame.lasts.end), frame: Some(frame.clone()), ..self }
    }

    fn is_of_user(&self, id: Id) -> bool {
        self.frame.as_ref().is_none_or(|frame| id.client().is_multiple_of(frame.users_apart))
    }

    /// Applies `change`, and counts `node` anew if that took it down or up.
    fn change(&mut self, node: usize, at_ns: u64, change: impl FnOnce(&mut Self)) {
        let before = self.is_down(node);
        change(self);
        let after = self.is_down(node);
        let window = self.window;
        let Some(names) = self.counts_for.get(node) else { return };
        let own = self.down.iter_mut().filter(|(name, _)| names.contains(*name));
        for ((down, before), after) in own.flat_map(|(_, downs)| downs.iter_mut().zip(before).zip(after)) {
            if before == after {
                continue;
            }
            down.advance(at_ns, window);
            down.now = if after { down.now + 1 } else { down.now.saturating_sub(1) };
            if at_ns <= window.1 {
                down.most = down.most.max(down.now);
            }
        }
    }

    /// Whether the node is hit or has ended, and whether it has ended.
    fn is_down(&self, node: usize) -> [bool; 2] {
        let exited = self.exited.get(node).copied().unwrap_or(false);
        [exited || self.held.get(node).is_some_and(|faults| *faults > 0), exited]
    }

    fn exit(&mut self, node: usize, at_ns: u64) {
        self.change(node, at_ns, |this| set(&mut this.exited, node, true));
        let after_ns = at_ns.checked_sub(self.window.0).filter(|_| at_ns < self.plan.duration_ns);
        let (Some(after_ns), Some(NodePlan { name, .. })) = (after_ns, self.plan.nodes.get(node)) else {
            return;
        };
        match self.falls.iter_mut().find(|fall| fall.node == *name) {
            Some(fall) => fall.times += 1,
            None => {
                self.falls.push(Fall { node: name.clone(), after_ns, times: 1, carrier: None, again: None })
            }
        }
    }

    fn begin_fault(&mut self, fault: u32, at_ns: u64) {
        let names = self.hits.get(fault as usize).cloned().unwrap_or_default();
        let held: Vec<usize> = names.iter().filter_map(|name| self.node_called(name)).collect();
        for node in &held {
            self.change(*node, at_ns, |this| this.held[*node] += 1);
        }
        self.holds.insert(fault, held);
    }

    fn end_fault(&mut self, fault: u32, at_ns: u64) {
        for node in self.holds.remove(&fault).unwrap_or_default() {
            self.change(node, at_ns, |this| this.held[node] = this.held[node].saturating_sub(1));
        }
    }

    fn node_called(&self, name: &str) -> Option<usize> {
        let leader = name.strip_prefix(harm::LEADER_OF).map(|role| {
            let first = || self.index_of.get(&format!("{role}-1")).copied();
            self.leaders.get(role).copied().or_else(first)
        });
        leader.unwrap_or_else(|| self.index_of.get(name).copied())
    }

    /// Marks a request as served, if `by` makes it good and the time limit is kept. An answer is an acceptance too,
    /// and the only one of a read.
    fn serve(&mut self, id: Id, at_ns: u64, by: Good) {
        let is_good = by == Good::Answered || self.run.good == by;
        if let Some(request) = self.submitted.get_mut(&id).filter(|_| is_good) {
            request.served |= at_ns.saturating_sub(request.at_ns) <= self.run.served_within_ns;
        }
    }

    /// Keeps what tells whether writes are lost.
    fn note_store(&mut self, event: &Event) {
        let is_client = self.plan.nodes.get(event.node.0 as usize).is_some_and(NodePlan::is_client);
        if !self.of_broker.is_empty() || is_client && matches!(event.fact, Fact::Publish { .. }) {
            self.of_broker.push(event.clone());
        }
        let (judge, missing) = &mut self.effects;
        judge.hear(&event.fact);
        match &event.fact {
            Fact::Quiet { obstacle } if obstacle.is_empty() => {
                let breaches = judge.breaches().into_iter();
                *missing += breaches
                    .filter(|breach| matches!(breach.damage, Damage::Lost | Damage::HalfDone))
                    .count();
                return;
            }
            Fact::Write { id, .. } | Fact::Delete { id, .. } if is_client => drop(self.writes.insert(*id)),
            Fact::Write { .. } | Fact::Delete { .. } | Fact::Written { .. } => {}
            Fact::Read { .. } | Fact::Found { .. } | Fact::Hold { .. } => {}
            Fact::FaultStart { .. }
            | Fact::FaultEnd { .. }
            | Fact::Healed {}
            | Fact::Drained {}
            | Fact::End { .. } => {}
            _ => return,
        }
        self.of_store.push(event.clone());
    }

    fn lost(&mut self) -> u64 {
        let jobs = self.acknowledged.difference(&self.done).filter(|id| !self.writes.contains(id)).count();
        // Programs don't tell when a job is done.
        let jobs = if self.frame.is_some() { self.emptied.max(self.effects.1) } else { jobs };
        let messages = confirmations(&self.plan, std::mem::take(&mut self.of_broker));
        let jobs =
            jobs + messages.iter().filter(|one| one.missed_ns.is_some() && !one.is_on_a_replica).count();
        if self.writes.is_empty() {
            return jobs as u64;
        }
        let gone = lost_writes(&self.plan, std::mem::take(&mut self.of_store));
        (jobs + gone.iter().filter(|write| self.writes.contains(&write.id)).count()) as u64
    }

    /// For each second, the users' valid requests and the good ones.
    fn bins(&self) -> Vec<(u32, u32)> {
        let count = usize::try_from(self.plan.duration_ns / SECOND).unwrap_or(0);
        let mut bins = vec![(0_u32, 0_u32); count];
        for (_, request) in
            self.submitted.iter().filter(|(id, request)| !request.refused && self.is_of_user(**id))
        {
            let second = usize::try_from(request.at_ns / SECOND).ok();
            let Some((valid, good)) = second.and_then(|second| bins.get_mut(second)) else { continue };
            *valid += 1;
            *good += u32::from(request.served);
        }
        bins
    }

    fn end(&mut self) {
        let ((start, end), bins) = (self.window, self.bins());
        let share = |valid: u32, good: u32| if valid == 0 { 1.0 } else { f64::from(good) / f64::from(valid) };
        let served: Vec<f64> = bins.iter().map(|(valid, good)| share(*valid, *good)).collect();
        let window = Window { from_ns: start, healed_ns: end, to_ns: self.plan.duration_ns };
        let recovery_ns = self.requests.availability(window, |_| true).recovery_ns;
        let mut outcome = Outcome {
            submitted: self.submitted.len() as u64,
            lost: self.lost(),
            is_emptied: self.emptied > 0,
            drained: self.drained,
            fault_seconds: seconds(end - start),
            recovery_seconds: seconds(recovery_ns.unwrap_or(window.to_ns.saturating_sub(end))),
            recovered: recovery_ns.is_some(),
            watched_seconds: seconds(window.to_ns.saturating_sub(start)),
            falls: std::mem::take(&mut self.falls),
            ..Outcome::default()
        };
        let middle = start + (end - start) / 2;
        let middle = if self.frame.is_some() { middle.max(end.saturating_sub(STEADY)) } else { middle };
        let settled = middle..end.saturating_sub(self.run.served_within_ns).max(middle);
        let mut judged = (0_u32, 0_u32);
        for ((second, share), (valid, good)) in (0_u64..).zip(&served).zip(&bins) {
            let (from, until) = (second * SECOND, (second + 1) * SECOND);
            if from >= settled.start && until <= settled.end {
                outcome.settled_seconds += 1.0;
                judged = (judged.0 + valid, judged.1 + good);
            }
            if until <= start {
                continue;
            }
            outcome.requests.0 += u64::from(*valid);
            outcome.requests.1 += u64::from(valid - good);
            let below = f64::from(u8::from(*share < self.run.down_below));
            if from < end {
                outcome.down_within_seconds += 1.0 - share;
                outcome.below.within_seconds += below;
            } else {
                outcome.down_after_seconds += 1.0 - share;
                outcome.below.after_seconds += below;
            }
        }
        let settled = share(judged.0, judged.1);
        outcome.down_settled_seconds = (1.0 - settled) * outcome.settled_seconds;
        if settled < self.run.down_below {
            outcome.below.settled_seconds = outcome.settled_seconds;
        }
        outcome.served = served.iter().map(|share| (share * 1e3).round() / 1e3).collect();
        for (role, downs) in &mut self.down {
            let [(most, spent), (exited, exited_spent)] = downs.each_mut().map(|down| {
                down.advance(self.plan.duration_ns, (start, end));
                let spent = down.spent_ns.iter().map(|spent| seconds(*spent)).collect();
                (u32::try_from(down.most).unwrap_or(u32::MAX), spent)
            });
            outcome.down_at_once.insert(role.clone(), most);
            outcome.down_seconds.insert(role.clone(), spent);
            outcome.exited_at_once.insert(role.clone(), exited);
            outcome.exited_seconds.insert(role.clone(), exited_spent);
        }
        *self.result.lock().unwrap_or_else(PoisonError::into_inner) = outcome;
    }
}

impl Down {
    /// Adds the time up to `at_ns`, as far as it lies within the window.
    fn advance(&mut self, at_ns: u64, (start, end): (u64, u64)) {
        let spent = at_ns.min(end).saturating_sub(self.since_ns.max(start));
        if let Some(entry) = self.spent_ns.get_mut(self.now) {
            *entry += spent;
        }
        self.since_ns = at_ns;
    }
}

impl Observer for OutcomeObserver {
    fn observe(&mut self, event: &Event) {
        let (at_ns, node) = (event.at_ns, event.node.0 as usize);
        self.note_store(event);
        self.requests.observe(event);
        match &event.fact {
            Fact::Submit { id, attempt: 1 } => {
                self.submitted.insert(*id, Request { at_ns, served: false, refused: false });
            }
            Fact::Expect { id, output: None } => drop(self.senseless.insert(*id)),
            Fact::Refuse { id, status } => {
                // Clients of programs send only valid requests.
                let right =
                    self.senseless.contains(id) || is_of_the_input(*status) && !self.plan.is_programs();
                if let Some(request) = self.submitted.get_mut(id) {
                    request.refused = right && !request.served;
                }
            }
            Fact::Acknowledge { id } => {
                self.acknowledged.insert(*id);
                self.serve(*id, at_ns, Good::Accepted);
            }
            Fact::Receive { id, .. } => self.serve(*id, at_ns, Good::Answered),
            Fact::Finish { id, .. } | Fact::Quarantine { id, .. } => drop(self.done.insert(*id)),
            Fact::Exit { .. } => self.exit(node, at_ns),
            Fact::Boot { .. } => self.change(node, at_ns, |this| set(&mut this.exited, node, false)),
            Fact::FaultStart { fault, .. } => self.begin_fault(*fault, at_ns),
            Fact::FaultEnd { fault } => self.end_fault(*fault, at_ns),
            Fact::Lead { .. } => {
                if let Some(role) = self.role_of.get(node) {
                    self.leaders.insert(role.clone(), node);
                }
            }
            // The only thing that the simulation itself checks is that a store keeps its data.
            Fact::Check { ok: false, .. } if event.node == WORLD => {
                self.emptied = self.submitted.values().filter(|request| request.served).count();
            }
            Fact::Drained {} => self.drained = true,
            Fact::End { .. } => self.end(),
            _ => {}
        }
    }
}

fn set(exited: &mut [bool], node: usize, value: bool) {
    if let Some(entry) = exited.get_mut(node) {
        *entry = value;
    }
}
