//! The failures of a harness's commands that a kill or a disk fault of their own container may explain.
//!
//! Such a failure is only *doubtful*: it is excused once the same command has ended well, and counts if that fails after the faults
//! too. A command that has already ended well since the fault has no excuse.

use crate::names::Names;
use crate::verdict::Violations;
use sim::fault::{Fault, Group, Inject};
use sim::history::{Event, Fact, NodeIndex};
use sim::plan::Plan;
use std::collections::{BTreeMap, BTreeSet};

/// For this long after a fault, a command that ends well doesn't show that its container is back.
const START_NS: u64 = 5_000_000_000;

/// A command that has started.
pub(super) struct Command {
    pub(super) node: NodeIndex,
    pub(super) name: String,
    pub(super) begun_ns: u64,
    /// Whether it is the last one, for which there is no excuse.
    pub(super) is_last: bool,
}

/// How a command has failed: as a violation's message, and its evidence.
pub(super) struct Failure {
    pub(super) at_ns: u64,
    pub(super) message: String,
    pub(super) line: String,
}

pub(super) struct Doubts {
    /// By fault, its kind if it can explain a failure, and whether that is a fault of the disk.
    kinds: Vec<Option<(&'static str, bool)>>,
    hit: BTreeMap<NodeIndex, Hit>,
    /// By node, what may have damaged the files in which its commands keep their books.
    damage: BTreeMap<NodeIndex, String>,
    /// The nodes whose disks have failed, after which even a sound program may refuse its files.
    spoiled: BTreeSet<NodeIndex>,
    /// By node and command.
    open: BTreeMap<(NodeIndex, String), Doubt>,
    /// By command, its first failure that is excused.
    pub(super) warnings: BTreeMap<String, String>,
    healed_ns: Option<u64>,
}

/// A container that such faults have hit.
#[derive(Default)]
struct Hit {
    /// The kind of the last one, and those that still last.
    kind: &'static str,
    active: BTreeSet<u32>,
    /// From when on a command shows that it is back, and those that have.
    back_ns: u64,
    working: BTreeSet<String>,
}

struct Doubt {
    failure: Failure,
    /// The fault that may explain it, in words.
    excuse: String,
    /// Whether the command has failed again after the faults.
    is_confirmed: bool,
}

/// A slow disk harms nothing.
fn kind(fault: &Fault) -> Option<(&'static str, bool)> {
    let (inject, kind) = (&fault.inject, fault.inject.kind());
    let is_of_disk =
        kind.group == Group::Disk && !matches!(inject, Inject::SlowDisk(_) | Inject::StuckDisk(_));
    (inject.restarts() || is_of_disk).then_some((kind.word, is_of_disk))
}

impl Doubts {
    pub(super) fn new(plan: &Plan) -> Self {
        Self {
            kinds: plan.faults.iter().map(kind).collect(),
            hit: BTreeMap::new(),
            damage: BTreeMap::new(),
            spoiled: BTreeSet::new(),
            open: BTreeMap::new(),
            warnings: BTreeMap::new(),
            healed_ns: None,
        }
    }

    pub(super) fn observe(&mut self, event: &Event, violations: &mut Violations) {
        match &event.fact {
            Fact::FaultStart { fault, nodes } => {
                let Some(&Some((kind, is_of_disk))) = self.kinds.get(*fault as usize) else { return };
                for node in nodes {
                    let hit = self.hit.entry(*node).or_default();
                    hit.kind = kind;
                    hit.active.insert(*fault);
                    hit.working.clear();
                    if is_of_disk {
                        self.spoiled.insert(*node);
                        self.damage.insert(*node, format!("the `{kind}` may have damaged its files"));
                    }
                }
            }
            Fact::FaultEnd { fault } => {
                for hit in self.hit.values_mut() {
                    if hit.active.remove(fault) {
                        hit.back_ns = event.at_ns + START_NS;
                    }
                }
            }
            Fact::Boot { .. } => {
                if let Some(hit) = self.hit.get_mut(&event.node) {
                    hit.back_ns = event.at_ns + START_NS;
                    hit.working.clear();
                }
            }
            Fact::DiskLoss { unsynced_bytes, synced } if *unsynced_bytes > 0 || *synced => {
                self.spoiled.extend(synced.then_some(event.node));
                self.damage.insert(event.node, "its container has lost data that may be its own".to_owned());
            }
            Fact::Healed {} => self.healed_ns = Some(event.at_ns),
            Fact::End { .. } => {
                let is_proven = |(node, _): &(NodeIndex, String), doubt: &mut Doubt| {
                    doubt.is_confirmed && !self.damage.contains_key(node)
                };
                for ((_, name), Doubt { failure, .. }) in self.open.extract_if(.., is_proven) {
                    violations.add(failure.at_ns, &name, None, failure.message, failure.line);
                }
            }
            _ => {}
        }
    }

    /// `command` has ended with its container.
    pub(super) fn note_killed(&mut self, Command { node, name, .. }: &Command) {
        self.damage.insert(*node, format!("`{name}` was killed, and may have left its files half-written"));
    }

    /// `command` has ended well.
    pub(super) fn note_success(&mut self, command: &Command) {
        let Some(hit) = self.hit.get_mut(&command.node) else { return };
        if hit.active.is_empty() && command.begun_ns >= hit.back_ns {
            hit.working.insert(command.name.clone());
        }
        let key = (command.node, command.name.clone());
        if self.open.get(&key).is_some_and(|doubt| doubt.failure.at_ns <= command.begun_ns)
            && let Some(Doubt { failure, excuse, .. }) = self.open.remove(&key)
        {
            let warning =
                format!("warning: {}; {excuse} may explain that, and it ended well later", failure.message);
            self.warnings.entry(key.1).or_insert(warning);
        }
    }

    /// `command` has failed. Returns its `failure`, unless that is doubtful.
    pub(super) fn note_failure(
        &mut self,
        command: &Command,
        failure: Failure,
        names: &Names,
    ) -> Option<Failure> {
        let is_doubtful = |hit: &&Hit| !command.is_last && !hit.working.contains(&command.name);
        let Some(hit) = self.hit.get(&command.node).filter(is_doubtful) else { return Some(failure) };
        let key = (command.node, command.name.clone());
        match self.open.get_mut(&key) {
            Some(doubt) => {
                let after_ns = self.healed_ns.unwrap_or(u64::MAX).max(doubt.failure.at_ns);
                doubt.is_confirmed |= command.begun_ns >= after_ns;
            }
            None => {
                let excuse = format!("the `{}` of {}", hit.kind, names.name(command.node));
                self.open.insert(key, Doubt { failure, excuse, is_confirmed: false });
            }
        }
        None
    }

    /// The commands whose failure is still doubtful, although no disk has failed under them.
    pub(super) fn unsettled(&self) -> impl Iterator<Item = &String> {
        self.open.keys().filter(|(node, _)| !self.spoiled.contains(node)).map(|(_, name)| name)
    }

    /// Why the run is undecided, if a failure is still doubtful at its end.
    pub(super) fn undecided(&self) -> Option<String> {
        let ((node, _), Doubt { failure, excuse, is_confirmed }) = self.open.first_key_value()?;
        Some(match self.damage.get(node).filter(|_| *is_confirmed) {
            Some(damage) => format!("{}; it fails after the faults too, but {damage}", failure.message),
            None => format!("{}; {excuse} may explain that, but it hasn't ended well since", failure.message),
        })
    }
}
