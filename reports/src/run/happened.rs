//! What really happened in a run: faults that took effect, versions that nodes ran, and lost requests.

use crate::run::loss::{self, Confirmations};
use crate::run::messages::Hops;
use invariants::messages::{SCALABLE, first_of};
use invariants::outage::Outage;
use invariants::processes::Exit;
use review::harm;
use scenarios::damage::{Damage, Timeline};
use scenarios::describe;
use scenarios::minority::Minorities;
use scenarios::store::Broken;
use sim::duration_text::readable;
use sim::fault::{Fault, Inject, Leaders, Member, WHERE_IT_HAPPENED};
use sim::history::{Down, Event, Fact, Id, NodeIndex, Observer};
use sim::plan::Plan;
use sim::text::counted;
use sim::text::length;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;
use std::sync::{Arc, Mutex};

/// Versions adopted before this time are the initial ones.
const BEGUN_NS: u64 = 1_000_000_000;

/// Signals with which programs end processes that have done their work.
const ORDINARY: [&str; 4] = ["SIGHUP", "SIGINT", "SIGPIPE", "SIGTERM"];

/// Findings from the history.
#[derive(Clone, Debug, Default)]
pub(crate) struct Happened {
    /// Faults that hit a node, by index in the plan.
    faults: BTreeMap<u32, Began>,
    /// Descriptions of the events that triggered faults.
    causes: BTreeMap<u32, String>,
    /// When nodes lost unsynced data.
    disk_losses: BTreeSet<(u64, NodeIndex)>,
    /// Versions by number.
    versions: BTreeMap<u64, Version>,
    /// Number of accepted requests.
    pub(crate) accepted: usize,
    /// Accepted requests that were neither done nor quarantined.
    open: BTreeSet<Id>,
    done: BTreeSet<Id>,
    /// Invalid facts: node and reason of the first, and their number.
    invalid: Option<(NodeIndex, String, u64)>,
    /// Number of processes that a signal killed, by node and signal.
    killed: BTreeMap<(NodeIndex, String), u32>,
    /// How often each node's process was aborted, or stopped as unhealthy.
    probed: BTreeMap<NodeIndex, u32>,
    /// System calls that hogwash can't answer, with their program and effect, and their callers.
    pub(crate) unanswered: BTreeMap<[String; 3], BTreeSet<NodeIndex>>,
    /// When poisonous requests were sent, and which.
    poison: Vec<(u64, String)>,
    /// The number of those that experiments have blamed.
    culprits: usize,
    leaders: Leaders,
    timeline: Timeline,
    pub(crate) minorities: Minorities,
    /// Whether web clients have looked for a way to write, and found none.
    pub(crate) only_reads: bool,
    /// What the nodes have logged.
    pub(crate) lines: invariants::logs::Lines,
    pub(crate) exits: invariants::processes::Exits,
    /// The events about messages.
    pub(crate) messages: Vec<Event>,
    pub(crate) hops: Hops,
    /// Whether hogwash's clients may have aimed faults of their own, which the plan doesn't list.
    pub(crate) has_own_faults: bool,
}

/// When and where a fault took effect.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Struck<'a> {
    /// Its index in the plan.
    pub(crate) index: usize,
    pub(crate) from_ns: u64,
    pub(crate) to_ns: u64,
    pub(crate) nodes: &'a [NodeIndex],
}

impl Struck<'_> {
    pub(crate) fn overlaps(&self, from_ns: u64, to_ns: u64) -> bool {
        self.from_ns <= to_ns && self.to_ns >= from_ns
    }
}

/// A fault that took effect.
#[derive(Clone, Debug)]
struct Began {
    at_ns: u64,
    end_ns: Option<u64>,
    nodes: Vec<NodeIndex>,
    /// Who led then.
    leaders: Leaders,
    /// What it affected, in words, which are empty if that is nothing. `None` in histories of older versions.
    effect: Option<String>,
}

/// A version that a node ran.
#[derive(Clone, Debug, Default)]
struct Version {
    first_ns: u64,
    nodes: BTreeSet<NodeIndex>,
    condemned_ns: Option<u64>,
}

fn is_second_copy(plan: &Plan, node: NodeIndex) -> bool {
    let scalable = plan.settings.get(SCALABLE).map_or("", String::as_str);
    plan.nodes.get(node.0 as usize).is_some_and(|node| first_of(&node.role, scalable) != node.role)
}

impl Happened {
    /// Evaluates `events`.
    pub(crate) fn of(events: impl Iterator<Item = Event>) -> Self {
        let mut happened = Self::default();
        events.for_each(|event| happened.note(&event));
        happened
    }

    fn note(&mut self, event: &Event) {
        self.leaders.observe(event);
        self.timeline.observe(event);
        self.minorities.observe(event);
        self.exits.observe(event);
        self.hops.hear(&event.fact);
        self.has_own_faults |= is_of_own_faults(&event.fact);
        self.messages.extend(loss::is_about_messages(&event.fact).then(|| event.clone()));
        match &event.fact {
            Fact::Poison { request } => self.poison.push((event.at_ns, request.clone())),
            #[cfg(not(hogwash_lean))]
            Fact::Compare { json, .. } if self.poison.len() > self.culprits => self.keep_culprits(json),
            Fact::FaultStart { fault, nodes } if !nodes.is_empty() => {
                let (nodes, leaders) = (nodes.clone(), self.leaders.clone());
                let began = Began { at_ns: event.at_ns, end_ns: None, nodes, leaders, effect: None };
                self.faults.entry(*fault).or_insert(began);
            }
            Fact::FaultEnd { fault } => {
                if let Some(began) = self.faults.get_mut(fault) {
                    began.end_ns = Some(event.at_ns);
                }
            }
            Fact::FaultEffect { fault, effect, .. } => self.note_effect(*fault, effect),
            Fact::DiskLoss { unsynced_bytes: 1.., .. } => {
                _ = self.disk_losses.insert((event.at_ns, event.node))
            }
            Fact::Unsupported { call, program, effect, .. } => {
                self.unanswered
                    .entry([call, program, effect].map(String::clone))
                    .or_default()
                    .insert(event.node);
            }
            Fact::Discover { settings } => {
                let found: serde_json::Value = serde_json::from_str(settings).unwrap_or_default();
                self.only_reads = found["pages"].as_str().is_some_and(|pages| !pages.is_empty());
            }
            Fact::Note { text } => self.lines.add(event.node, event.at_ns, text),
            Fact::InvalidFact { why, .. } => {
                self.invalid.get_or_insert_with(|| (event.node, why.clone(), 0)).2 += 1
            }
            // Other signals are how programs end their own helpers.
            Fact::Killed { signal, .. } if !ORDINARY.contains(&signal.as_str()) => {
                *self.killed.entry((event.node, signal.clone())).or_default() += 1;
            }
            Fact::Exit { cause: Down::Abort } | Fact::Unhealthy { .. } => {
                *self.probed.entry(event.node).or_default() += 1
            }
            Fact::SetOff { fault, cause, .. } => drop(self.causes.insert(*fault, cause.clone())),
            Fact::Adopt { version } => {
                let version = self.versions.entry(*version).or_default();
                if version.nodes.is_empty() {
                    version.first_ns = event.at_ns;
                }
                version.nodes.insert(event.node);
            }
            Fact::Condemn { version } => {
                self.versions.entry(*version).or_default().condemned_ns.get_or_insert(event.at_ns);
            }
            Fact::Acknowledge { id } => {
                self.accepted += 1;
                if !self.done.contains(id) {
                    self.open.insert(*id);
                }
            }
            // A request may be done before its client receives the acknowledgement.
            Fact::Finish { id, .. } | Fact::Quarantine { id, .. } if !self.open.remove(id) => {
                self.done.insert(*id);
            }
            _ => {}
        }
    }

    fn note_effect(&mut self, fault: u32, effect: &str) {
        let Some(began) = self.faults.get_mut(&fault) else { return };
        // A node that is down has no process to end, but still has its page cache.
        let is_lost = effect.is_empty()
            && began.nodes.iter().any(|node| self.disk_losses.contains(&(began.at_ns, *node)));
        began.effect = Some(if is_lost { "took unsynced data" } else { effect }.to_owned());
    }

    /// When the first fault began, and when the last ended.
    pub(crate) fn span(&self) -> Option<(u64, u64)> {
        let ends = self.faults.values().map(|began| began.end_ns.unwrap_or(u64::MAX));
        self.faults.values().map(|began| began.at_ns).min().zip(ends.max())
    }

    /// The faults that took effect, without those that are known to have affected nothing.
    pub(crate) fn struck(&self) -> impl Iterator<Item = Struck<'_>> {
        let effective = self.faults.iter().filter(|(_, began)| began.effect.as_deref() != Some(""));
        effective.map(|(index, Began { at_ns, end_ns, nodes, .. })| Struck {
            index: *index as usize,
            from_ns: *at_ns,
            to_ns: end_ns.unwrap_or(u64::MAX),
            nodes,
        })
    }

    /// When the damage behind `broken` was done, in a run with this longest `outage`.
    pub(crate) fn dated(&self, broken: &Broken, outage: Option<Outage>) -> Option<Damage> {
        self.timeline.damage(broken, outage)
    }

    /// The messages that brokers have confirmed.
    pub(crate) fn confirmations(&self, plan: &Plan) -> Confirmations {
        Confirmations::of(plan, self.messages.iter().cloned())
    }

    /// Number of faults that took effect.
    pub(crate) fn begun(&self) -> usize {
        self.faults.len()
    }

    /// The exits of programs by themselves, in order.
    pub(crate) fn unordered_exits(&self, plan: &Plan) -> Vec<&Exit> {
        let programs = Vec::from_iter(sim::stack::program_roles(&plan.settings));
        let is_program = |exit: &&Exit| {
            plan.nodes.get(exit.node.0 as usize).is_some_and(|node| programs.contains(&node.role.as_str()))
        };
        self.exits.all().iter().filter(|exit| exit.why.is_some()).filter(is_program).collect()
    }

    /// The exits of a run of `plan`, without those by which hogwash holds back the second copy of a consumer.
    pub(crate) fn own_exits(&self, plan: &Plan) -> impl Iterator<Item = &Exit> {
        self.exits.all().iter().filter(|exit| exit.booted_ns > 0 || !is_second_copy(plan, exit.node))
    }

    /// Whether `node` is a second copy that this run never uses.
    pub(crate) fn is_unused(&self, plan: &Plan, node: NodeIndex) -> bool {
        is_second_copy(plan, node) && self.own_exits(plan).all(|exit| exit.node != node)
    }

    /// Accepted requests that were never done.
    pub(crate) fn lost(&self) -> usize {
        self.open.len()
    }

    /// A sentence for each fault that took effect, in order of time.
    pub(crate) fn faults(&self, plan: &Plan) -> Vec<String> {
        self.faults_after(plan, &[])
    }

    /// The same, but those with these indexes come `first`.
    pub(crate) fn faults_after(&self, plan: &Plan, first: &[usize]) -> Vec<String> {
        let mut begun: Vec<_> = self.faults.iter().collect();
        begun.sort_by_key(|(index, began)| (!first.contains(&(**index as usize)), began.at_ns));
        let told = |(index, began): (&u32, &Began)| Some(self.fault(plan, *index)? + &began.met());
        begun.into_iter().filter_map(told).collect()
    }

    /// The plan's fault number `index` with the nodes and times that it really had, if it took effect.
    pub(crate) fn fault(&self, plan: &Plan, index: u32) -> Option<String> {
        let (fault, began) = plan.faults.get(index as usize).zip(self.faults.get(&index))?;
        let (inject, end_ns) = (began.hits(fault, plan), began.end_ns.unwrap_or(fault.end_ns));
        let taken = Fault { start_ns: began.at_ns, end_ns, after: None, inject, ..fault.clone() };
        let cause = self.causes.get(&index).map(|cause| format!(", triggered when {cause}"));
        let cause = cause.or_else(|| describe::purpose(plan, fault));
        // One side of such a cut is a whole role, which has the member too.
        let has_member = fault.inject.targets().into_iter().any(|name| Member::of(name).is_some());
        let what = if has_member { describe::fault_in(plan, &taken) } else { describe::fault(&taken) };
        Some(began.with_names(what, fault, plan) + &cause.unwrap_or_default())
    }

    /// The same in a few words: what it did, and when it began.
    pub(crate) fn fault_in_brief(&self, plan: &Plan, index: usize) -> Option<String> {
        let (fault, began) = plan.faults.get(index).zip(self.faults.get(&u32::try_from(index).ok()?))?;
        let what = began.with_names(began.hits(fault, plan).describe(), fault, plan);
        Some(format!("{what} at {}", readable(began.at_ns)))
    }

    /// A sentence for each fault of the plan, in its order.
    pub(crate) fn all_faults(&self, plan: &Plan) -> Vec<String> {
        let told = |(index, fault): (u32, &Fault)| {
            self.fault(plan, index).unwrap_or_else(|| match fault.after {
                Some(_) if !self.causes.contains_key(&index) => {
                    format!("{}: never triggered", describe::fault(fault))
                }
                Some(_) => format!("{}: triggered, but never began", describe::fault(fault)),
                None => describe::fault(fault),
            })
        };
        (0..).zip(&plan.faults).map(told).collect()
    }

    /// The sentence of the first fault that `is_wanted`, and has hit several nodes.
    pub(crate) fn first_shared(&self, plan: &Plan, is_wanted: fn(&Inject) -> bool) -> Option<String> {
        let shared =
            self.faults.iter().filter(|(_, began)| began.nodes.len() > 1).map(|(index, _)| *index as usize);
        let wanted = Vec::from_iter(
            shared.filter(|index| plan.faults.get(*index).is_some_and(|fault| is_wanted(&fault.inject))),
        );
        self.faults_after(plan, &wanted).into_iter().next().filter(|_| !wanted.is_empty())
    }

    /// Whether the request `id` was accepted, and never done.
    pub(crate) fn is_lost(&self, id: &Id) -> bool {
        self.open.contains(id)
    }

    /// Of the damaged requests of an experiment, only those that its `json` blames are poison.
    #[cfg(not(hogwash_lean))]
    fn keep_culprits(&mut self, json: &str) {
        let trail = serde_json::from_str(json).ok().and_then(|all: judge::timeline::Timelines| all.trail);
        let (mut sent, times) = (self.poison.split_off(self.culprits), trail.unwrap_or_default().sent_ns);
        sent.retain(|(at_ns, _)| times.contains(at_ns));
        self.poison.append(&mut sent);
        self.culprits = self.poison.len();
    }

    /// Whether a poisonous request was sent in this time.
    pub(crate) fn has_poison(&self, times_ns: RangeInclusive<u64>) -> bool {
        self.poison.iter().any(|(at_ns, _)| times_ns.contains(at_ns))
    }

    /// The poisonous requests that were sent, if any.
    pub(crate) fn poison(&self) -> Option<String> {
        let ((at_ns, first), others) = self.poison.split_first()?;
        let more = if others.is_empty() { String::new() } else { format!(", and {} more", others.len()) };
        Some(format!("`{first}` is sent at {}{more}", length(*at_ns)))
    }

    /// What the plan's fault number `index` affected, as the end of a sentence.
    pub(crate) fn met(&self, index: u32) -> String {
        self.faults.get(&index).map(Began::met).unwrap_or_default()
    }

    /// Faults that happened and affected nothing. Those of one `[[fault]]` block count as one.
    pub(crate) fn without_effect<'a>(&self, plan: &'a Plan) -> Vec<&'a Fault> {
        let of = |index: u32| self.faults.get(&index)?.effect.as_ref().map(String::is_empty);
        let has_effect = |(index, _): &(u32, &'a Fault)| of(*index) == Some(false);
        let faults = || (0..).zip(&plan.faults);
        let mut known: BTreeSet<&str> =
            faults().filter(has_effect).filter_map(|(_, fault)| block(fault)).collect();
        let idle = faults().filter(|(index, _)| of(*index) == Some(true)).map(|(_, fault)| fault);
        idle.filter(|fault| block(fault).is_none_or(|block| known.insert(block))).collect()
    }

    /// The lines that programs printed as facts and that no law could read, if any.
    pub(crate) fn invalid_facts(&self, plan: &Plan) -> Option<String> {
        let (node, why, count) = self.invalid.as_ref()?;
        let name = plan.nodes.get(node.0 as usize).map_or("?", |node| node.name.as_str());
        Some(format!("{}, first of {name}: {why}", counted(*count, "invalid fact")))
    }

    /// Processes that a signal killed, apart from those that the nodes were started with, and programs that a probe killed.
    pub(crate) fn killed(&self, plan: &Plan) -> Vec<String> {
        let line = |((node, signal), count): (&(NodeIndex, String), &u32)| {
            let name = plan.nodes.get(node.0 as usize).map_or("?", |node| node.name.as_str());
            format!("{} of {name} by {signal}", counted_processes(*count))
        };
        // Only its probe aborts a program.
        let programs: BTreeSet<&str> = sim::stack::program_roles(&plan.settings).collect();
        let by_probe = |(node, count): (&NodeIndex, &u32)| {
            let node =
                plan.nodes.get(node.0 as usize).filter(|node| programs.contains(node.role.as_str()))?;
            Some(format!("{} of {} by its liveness probe", counted_processes(*count), node.name))
        };
        self.probed.iter().filter_map(by_probe).chain(self.killed.iter().map(line)).collect()
    }

    /// The plan's faults that never took effect: they weren't triggered, or had no target. Faults of one `[[fault]]` block count
    /// as one.
    pub(crate) fn never<'a>(&self, plan: &'a Plan) -> Vec<&'a Fault> {
        let of = |happened: bool| {
            let faults = (0..).zip(&plan.faults);
            faults
                .filter(move |(index, _)| self.faults.contains_key(index) == happened)
                .map(|(_, fault)| fault)
        };
        let mut known: BTreeSet<&str> = of(true).filter_map(block).collect();
        of(false).filter(|fault| block(fault).is_none_or(|block| known.insert(block))).collect()
    }

    /// A sentence for each version that was pushed during the run.
    pub(crate) fn versions(&self, plan: &Plan) -> Vec<String> {
        self.versions_until(plan, u64::MAX)
    }

    /// The same for those whose push began by `until_ns`.
    pub(crate) fn versions_until(&self, plan: &Plan, until_ns: u64) -> Vec<String> {
        let is_pushed = |version: &Version| {
            !version.nodes.is_empty() && (BEGUN_NS..=until_ns).contains(&version.first_ns)
        };
        let pushed = self.versions.iter().filter(|(_, version)| is_pushed(version));
        pushed
            .map(|(number, version)| {
                let roles: BTreeSet<&str> = version
                    .nodes
                    .iter()
                    .filter_map(|node| Some(plan.nodes.get(node.0 as usize)?.role.as_str()))
                    .collect();
                let roles: Vec<&str> = roles.into_iter().collect();
                let (count, from) = (version.nodes.len(), length(version.first_ns));
                let nodes = if count == 1 { "node" } else { "nodes" };
                let end = version
                    .condemned_ns
                    .map_or(String::new(), |at_ns| format!(", condemned at {}", length(at_ns)));
                format!(
                    "version {number} reaches {count} {} {nodes} from {from} on{end}",
                    roles.join(" and ")
                )
            })
            .collect()
    }
}

/// Whether `fact` is of a client that aims faults: an experiment, or the follower of the team's messages.
fn is_of_own_faults(fact: &Fact) -> bool {
    matches!(fact, Fact::Round { .. } | Fact::Strike { .. } | Fact::Compare { .. } | Fact::Flow { .. })
}

fn counted_processes(count: u32) -> String {
    if count == 1 { "1 process".to_owned() } else { format!("{count} processes") }
}

impl Began {
    /// What it affected, as the end of a sentence.
    fn met(&self) -> String {
        match self.effect.as_deref() {
            None => String::new(),
            Some("") => ": it had no effect".to_owned(),
            Some(effect) => format!(": it {effect}"),
        }
    }

    /// The fault, with the node that it really hit in place of that of its trigger.
    fn hits(&self, fault: &Fault, plan: &Plan) -> Inject {
        let ([WHERE_IT_HAPPENED], [node]) = (&fault.inject.targets()[..], &self.nodes[..]) else {
            return fault.inject.clone();
        };
        let name = plan.nodes.get(node.0 as usize).map(|node| node.name.clone());
        name.map_or_else(|| fault.inject.clone(), |name| harm::only(&fault.inject, &[name]))
    }

    /// The `sentence` about `fault`, with the names of the leader and the followers that it hit.
    fn with_names(&self, sentence: String, fault: &Fault, plan: &Plan) -> String {
        let targets = BTreeSet::from_iter(fault.inject.targets());
        targets.into_iter().filter_map(Member::of).fold(sentence, |sentence, member| {
            let node = self.leaders.node(member, plan.nodes.iter().map(|node| node.role.as_str()));
            let Some(node) = node.map(|node| &plan.nodes[node.0 as usize].name) else { return sentence };
            sentence.replacen(&member.words(), &format!("{} ({node})", member.words()), 1)
        })
    }
}

/// The `[[fault]]` block that a triggered fault comes from, if that has several.
fn block(fault: &Fault) -> Option<&str> {
    let (block, number) = fault.name.rsplit_once('.')?;
    let is_number = !number.is_empty() && number.bytes().all(|byte| byte.is_ascii_digit());
    (fault.after.is_some() && is_number).then_some(block)
}

/// Collects [`Happened`] during a run.
pub(crate) struct HappenedObserver(Arc<Mutex<Happened>>);

impl HappenedObserver {
    /// The observer, and the place where it leaves its findings at the end.
    pub(crate) fn new() -> (Self, Arc<Mutex<Happened>>) {
        let happened = Arc::default();
        (Self(Arc::clone(&happened)), happened)
    }
}

impl Observer for HappenedObserver {
    fn observe(&mut self, event: &Event) {
        self.observe_all(std::slice::from_ref(event));
    }

    fn observe_all(&mut self, events: &[Event]) {
        let mut happened = self.0.lock().expect("no observer panics");
        events.iter().for_each(|event| happened.note(event));
    }

    fn is_patient(&self) -> bool {
        true
    }
}
