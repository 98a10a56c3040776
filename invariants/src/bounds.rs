//! The limits within which laws must hold, and whether a run exceeded them.

use sim::duration_text;
use sim::fault::{Inject, Outage};
use sim::history::{Event, Fact, NodeIndex};
use sim::plan::{NodePlan, Plan};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

/// A limit on faults. If a run exceeds any of a law's bounds, breaking the law is beyond design.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Bound {
    /// Fewer than half of these nodes' disks lose synced data.
    MinorityOfDisks(Keepers),
    /// At most this many of these nodes' disks lose synced data.
    Disks {
        /// The nodes.
        of: Keepers,
        /// The maximum.
        most: usize,
    },
    /// No clock drifts by more than this.
    ClockDrift {
        /// The maximum in parts per million.
        parts_per_million_max: u32,
    },
    /// No process is paused for longer.
    Pause {
        /// The maximum in nanoseconds.
        ns_max: u64,
    },
    /// No link is cut, slow or lossy for longer.
    Cut {
        /// The maximum in nanoseconds.
        ns_max: u64,
    },
    /// No process is down for longer, after a crash or without power.
    Down {
        /// The maximum in nanoseconds.
        ns_max: u64,
    },
}

/// Nodes with the data that a law is about. Recognised by their events; each stands for all nodes of its
/// role.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Keepers {
    /// Nodes that enqueue and finish items.
    Queue,
    /// Nodes that accept and choose values.
    Replicas,
    /// Nodes that record usage in a ledger.
    Ledger,
    /// Nodes that hold a store's values.
    Store,
    /// Nodes that hold copies of archived data.
    Archive,
}

impl Keepers {
    /// What they hold, if only such nodes have this event.
    fn of(fact: &Fact) -> Option<Self> {
        match fact {
            Fact::Enqueue { .. } | Fact::Finish { .. } | Fact::Quarantine { .. } | Fact::Redrive { .. } => {
                Some(Self::Queue)
            }
            Fact::Lead { .. } | Fact::Promise { .. } | Fact::Accept { .. } | Fact::Choose { .. } => {
                Some(Self::Replicas)
            }
            Fact::Count { .. } => Some(Self::Ledger),
            Fact::Hold { .. } => Some(Self::Store),
            Fact::Archive { .. } | Fact::Discard { .. } | Fact::Inventory { .. } => Some(Self::Archive),
            _ => None,
        }
    }

    /// Its bit.
    fn bit(self) -> u8 {
        1 << self as u8
    }
}

impl fmt::Display for Keepers {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self {
            Self::Queue => "the queue's nodes",
            Self::Replicas => "the replicas",
            Self::Ledger => "the ledger's nodes",
            Self::Store => "the store's nodes",
            Self::Archive => "the archive's nodes",
        })
    }
}

impl fmt::Display for Bound {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::MinorityOfDisks(keepers) => {
                write!(formatter, "fewer than half of {keepers} lose synced data")
            }
            Self::Disks { of, most } => {
                let lose = if *most == 1 { "loses" } else { "lose" };
                write!(formatter, "at most {most} of {of} {lose} synced data")
            }
            Self::ClockDrift { parts_per_million_max } => {
                write!(formatter, "no clock drifts by more than {parts_per_million_max} parts per million")
            }
            Self::Pause { ns_max } => {
                write!(formatter, "no process is paused for longer than {}", duration_text::readable(*ns_max))
            }
            Self::Cut { ns_max } => {
                write!(formatter, "no link fails for longer than {}", duration_text::readable(*ns_max))
            }
            Self::Down { ns_max } => {
                write!(formatter, "no process is down for longer than {}", duration_text::readable(*ns_max))
            }
        }
    }
}

/// The voting nodes of a role, if membership changes, and their lost disks.
///
/// A replaced node's loss no longer counts, and a new node has none, since it copied the others' state first.
/// So the losses between two membership changes count, not the total.
#[derive(Default)]
struct Seats {
    since: u64,
    voters: BTreeSet<NodeIndex>,
    lost: BTreeSet<NodeIndex>,
    /// At each loss: the voters, and all losses that still count.
    losses: Vec<(BTreeSet<NodeIndex>, BTreeSet<NodeIndex>)>,
}

impl Seats {
    fn lose(&mut self, node: NodeIndex) {
        self.lost.insert(node);
        self.losses.push((self.voters.clone(), self.lost.clone()));
    }

    fn change(&mut self, since: u64, replicas: &[NodeIndex]) {
        let voters: BTreeSet<_> = replicas.iter().copied().collect();
        if self.voters.is_empty() || since > self.since {
            let stay = |node: &NodeIndex| voters.contains(node) == self.voters.contains(node);
            self.lost.retain(stay);
            (self.since, self.voters) = (since, voters);
        }
    }
}

/// The faults of a run, as far as bounds need them.
pub(crate) struct Damage {
    plan: Plan,
    /// By role, if only some of its nodes vote.
    seats: BTreeMap<String, Seats>,
    /// By node, a bit per kind of data that it holds.
    keeps: Vec<u8>,
    disks_lost: BTreeSet<NodeIndex>,
    /// The faults that have begun, with the nodes that they hit.
    faults: BTreeMap<usize, Vec<NodeIndex>>,
    /// The nodes that have acquired a lock.
    holders: BTreeSet<NodeIndex>,
}

impl Damage {
    /// No faults yet, for a run of `plan`.
    pub(crate) fn new(plan: &Plan) -> Self {
        Self {
            plan: plan.clone(),
            seats: BTreeMap::new(),
            keeps: vec![0; plan.nodes.len()],
            disks_lost: BTreeSet::new(),
            faults: BTreeMap::new(),
            holders: BTreeSet::new(),
        }
    }

    pub(crate) fn observe(&mut self, event: &Event) {
        match &event.fact {
            Fact::DiskLoss { synced: true, .. } => {
                self.disks_lost.insert(event.node);
                if let Some(seats) = self.role_of(event.node).and_then(|role| self.seats.get_mut(&role)) {
                    seats.lose(event.node);
                }
            }
            Fact::Members { since, replicas, .. } => {
                if let Some(role) = self.role_of(event.node) {
                    self.seats.entry(role).or_default().change(*since, replicas);
                }
            }
            Fact::FaultStart { fault, nodes } => {
                self.faults.entry(*fault as usize).or_default().extend(nodes)
            }
            Fact::Acquire { .. } => drop(self.holders.insert(event.node)),
            // Brokers and databases don't say what they hold, so any server may have the data.
            Fact::Publish { .. } => self.suspect_servers(Keepers::Queue),
            Fact::Transact { .. } | Fact::Propose { .. } => self.suspect_servers(Keepers::Store),
            fact => {
                if let Some(keepers) = Keepers::of(fact)
                    && let Some(keeps) = self.keeps.get_mut(event.node.0 as usize)
                {
                    *keeps |= keepers.bit();
                }
            }
        }
    }

    fn suspect_servers(&mut self, keepers: Keepers) {
        let servers = self.keeps.iter_mut().zip(&self.plan.nodes).filter(|(_, node)| !node.is_client());
        servers.for_each(|(keeps, _)| *keeps |= keepers.bit());
    }

    /// How the run exceeded `bound`, or `None`.
    pub(crate) fn past(&self, bound: Bound) -> Option<String> {
        match bound {
            Bound::MinorityOfDisks(keepers) => self.disks_past(keepers, |lost, of| 2 * lost >= of),
            Bound::Disks { of, most } => self.disks_past(of, |lost, _| lost > most),
            Bound::ClockDrift { parts_per_million_max } => self.drift_past(parts_per_million_max.into()),
            Bound::Pause { .. } if self.spares_holders() => None,
            Bound::Pause { ns_max } => self.longer_than(ns_max, "paused", Outage::Pause),
            Bound::Cut { ns_max } => self.longer_than(ns_max, "had bad links", Outage::Links),
            Bound::Down { ns_max } => self.longer_than(ns_max, "went down", Outage::Down),
        }
    }

    /// Whether programs or built-in clients hold locks, and none of them was paused. A server that sleeps excuses no second holder.
    fn spares_holders(&self) -> bool {
        let is_client =
            |node: &NodeIndex| self.plan.nodes.get(node.0 as usize).is_some_and(NodePlan::is_client);
        let has_programs = sim::stack::program_roles(&self.plan.settings).next().is_some();
        let is_pause = |index: usize| {
            self.plan.faults.get(index).is_some_and(|it| it.inject.kind().outage == Outage::Pause)
        };
        let mut paused =
            self.faults.iter().filter(|(index, _)| is_pause(**index)).flat_map(|(_, nodes)| nodes);
        self.holders.iter().any(|node| has_programs || is_client(node))
            && !paused.any(|node| self.holders.contains(node))
    }

    fn longer_than(&self, ns_max: u64, what: &str, outage: Outage) -> Option<String> {
        let such = self.injected().filter(|(_, _, inject)| inject.kind().outage == outage);
        let (length_ns, nodes) = such.map(|(nodes, length_ns, _)| (length_ns, nodes)).max()?;
        (length_ns > ns_max).then(|| format!("{nodes} {what} for {}", duration_text::readable(length_ns)))
    }

    fn role_of(&self, node: NodeIndex) -> Option<String> {
        self.plan.nodes.get(node.0 as usize).map(|node| node.role.clone())
    }

    /// Counts voters for the queue's order, and all nodes for its other data.
    fn seats_past(
        &self,
        keepers: Keepers,
        seats: &Seats,
        is_past: impl Fn(usize, usize) -> bool,
    ) -> Option<String> {
        seats.losses.iter().find_map(|(voters, lost)| {
            let counts = |node: &&NodeIndex| keepers != Keepers::Replicas || voters.contains(node);
            let lost: Vec<_> = lost.iter().filter(counts).map(|node| node.0 as usize).collect();
            let names: Vec<_> = lost.iter().map(|index| self.plan.nodes[*index].name.as_str()).collect();
            let past = !lost.is_empty() && is_past(lost.len(), voters.len());
            past.then(|| format!("{} lost synced data while {} voted", names.join(" and "), voters.len()))
        })
    }

    fn disks_past(&self, keepers: Keepers, is_past: impl Fn(usize, usize) -> bool) -> Option<String> {
        let speaks = |index: &usize| self.keeps[*index] & keepers.bit() != 0;
        let role = |index: usize| self.plan.nodes[index].role.as_str();
        let roles: BTreeSet<_> = (0..self.keeps.len()).filter(speaks).map(role).collect();
        roles.into_iter().find_map(|one| {
            if let Some(seats) = self.seats.get(one) {
                return self.seats_past(keepers, seats, &is_past);
            }
            let nodes: Vec<_> = (0..self.keeps.len()).filter(|index| role(*index) == one).collect();
            let is_lost = |index: &&usize| self.disks_lost.iter().any(|lost| lost.0 as usize == **index);
            let lost: Vec<_> =
                nodes.iter().filter(is_lost).map(|index| self.plan.nodes[*index].name.as_str()).collect();
            let past = !lost.is_empty() && is_past(lost.len(), nodes.len());
            past.then(|| format!("{} of {} lost synced data", lost.join(" and "), nodes.len()))
        })
    }

    fn drift_past(&self, most: f64) -> Option<String> {
        let always =
            self.plan.nodes.iter().map(|node| (node.clock_drift_parts_per_million, node.name.clone()));
        let injected = self.injected().filter_map(|(nodes, _, inject)| match inject {
            Inject::ClockDrift(drift) => Some((drift.parts_per_million, nodes)),
            // A frozen clock has lost its whole rate.
            Inject::ClockFreeze(_) => Some((-1e6, nodes)),
            _ => None,
        });
        let past = always.chain(injected).find(|(drift, _)| drift.abs() > most);
        past.map(|(drift, nodes)| format!("the clock of {nodes} drifted by {drift} parts per million"))
    }

    /// The faults that happened: nodes, duration, kind.
    fn injected(&self) -> impl Iterator<Item = (String, u64, &Inject)> {
        let began = self.faults.keys().filter_map(|fault| self.plan.faults.get(*fault));
        began.map(|fault| {
            let window_ns = fault.end_ns.saturating_sub(fault.start_ns);
            let length_ns = fault.after.as_ref().map_or(window_ns, |after| after.length_ns.min(window_ns));
            (fault.inject.targets().join(" and "), length_ns, &fault.inject)
        })
    }
}
