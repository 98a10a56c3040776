//! Which faults of a plan happened, so that a batch can name those that never did.

use crate::minority::Minorities;
use crate::scope::{FaultClass, Scope};
use serde::{Deserialize, Serialize};
use sim::fault::Inject;
use sim::history::{Event, Fact, Hop, NodeIndex, Observer};
use sim::plan::Plan;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, PoisonError};

/// The faults of a run by the names of their blocks in the scenario, sorted.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Faults {
    /// Those that hit something.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(super) happened: BTreeSet<String>,
    /// Those that didn't: nothing triggered them, or they had no target.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(super) idle: BTreeSet<String>,
    /// Those of `happened` that affected nothing, such as a full disk that refused no write.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(super) without_effect: BTreeSet<String>,
    /// For each partition among replicas, whether clients asked its smaller side.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) minorities: Vec<bool>,
    #[serde(default, skip_serializing_if = "Tried::is_empty")]
    pub(super) tried: Tried,
}

/// What runs have tried, and so what a pass rests on.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", default)]
#[non_exhaustive]
pub struct Tried {
    /// The faults of the class `partitions` that had an effect.
    pub partitions: u64,
    /// How often another node began to lead once a fault had begun.
    pub failovers: u64,
    /// The confirmed writes, which the laws have checked.
    pub writes: u64,
    /// The poison messages that were sent.
    pub poison: u64,
}

impl Tried {
    fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}

impl std::ops::AddAssign for Tried {
    fn add_assign(&mut self, other: Self) {
        self.partitions += other.partitions;
        self.failovers += other.failovers;
        self.writes += other.writes;
        self.poison += other.poison;
    }
}

impl Faults {
    pub(super) fn is_empty(&self) -> bool {
        self.happened.is_empty() && self.idle.is_empty() && self.tried.is_empty()
    }

    /// Takes note of the classes that `scope` names. A run without any fault of them hasn't passed.
    pub(super) fn within(mut self, scope: &Scope) -> Self {
        if self.tried.poison > 0 && scope.names(FaultClass::Poison) {
            self.happened.insert(FaultClass::Poison.word().to_owned());
        } else if self.happened.is_empty() && self.idle.is_empty() {
            let named = FaultClass::ALL.into_iter().filter(|class| scope.names(*class));
            self.idle.extend(named.map(|class| class.word().to_owned()));
        }
        self
    }

    /// Whether the run had faults, and none of them happened.
    pub(super) fn none_happened(&self) -> bool {
        self.happened.is_empty() && !self.idle.is_empty()
    }
}

/// The nodes whose process has ended, each with the time of that.
pub(super) type Exits = BTreeSet<(NodeIndex, u64)>;

#[derive(Default)]
struct Seen {
    /// The faults that hit something, and whether each had an effect.
    hit: BTreeMap<u32, bool>,
    minorities: Minorities,
    exits: Exits,
    tried: Tried,
    /// The nodes that have led, and haven't stepped down.
    leaders: BTreeSet<NodeIndex>,
}

/// Notes what the faults of a run do.
#[derive(Clone, Default)]
pub(super) struct FaultsObserver(Arc<Mutex<Seen>>);

impl FaultsObserver {
    pub(super) fn exits(&self) -> Exits {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).exits.clone()
    }

    /// The faults of `plan`, whose run has ended.
    pub(super) fn faults(&self, plan: &Plan) -> Faults {
        let Seen { hit, minorities, tried, .. } = &*self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let (mut faults, mut with_effect) = (Faults { tried: *tried, ..Faults::default() }, BTreeSet::new());
        // Such a run is not exercised until a thread stalls.
        let needs_effect = plan.faults.iter().all(|fault| matches!(fault.inject, Inject::Stall(_)));
        for (index, fault) in (0..).zip(&plan.faults) {
            let has_happened = hit.get(&index).is_some_and(|has_effect| *has_effect || !needs_effect);
            let names = if has_happened { &mut faults.happened } else { &mut faults.idle };
            names.insert(block(&fault.name).to_owned());
            if hit.get(&index) == Some(&true) {
                with_effect.insert(block(&fault.name).to_owned());
                let class = FaultClass::of_fault(fault.inject.word());
                faults.tried.partitions += u64::from(class == Some(FaultClass::Partitions));
            }
        }
        faults.minorities = minorities.all(plan).iter().map(|minority| minority.asked > 0).collect();
        faults.without_effect = &faults.happened - &with_effect;
        faults.idle.retain(|name| !faults.happened.contains(name));
        faults
    }
}

impl Observer for FaultsObserver {
    fn observe(&mut self, event: &Event) {
        self.observe_all(std::slice::from_ref(event));
    }

    fn observe_all(&mut self, events: &[Event]) {
        let Seen { hit, minorities, exits, tried, leaders } =
            &mut *self.0.lock().unwrap_or_else(PoisonError::into_inner);
        for event in events {
            minorities.observe(event);
            match &event.fact {
                Fact::FaultStart { fault, nodes } if !nodes.is_empty() => drop(hit.insert(*fault, true)),
                Fact::Exit { .. } => drop(exits.insert((event.node, event.at_ns))),
                Fact::FaultEffect { fault, effect, .. } if effect.is_empty() => {
                    hit.entry(*fault).and_modify(|has_effect| *has_effect = false);
                }
                Fact::Lead { .. } => {
                    tried.failovers += u64::from(leaders.insert(event.node) && !hit.is_empty())
                }
                Fact::Follow {} => drop(leaders.remove(&event.node)),
                Fact::Hop { step: Hop::Poison, .. } => tried.poison += 1,
                fact => tried.writes += u64::from(invariants::outage::confirms_write(fact)),
            }
        }
    }

    fn is_patient(&self) -> bool {
        true
    }
}

/// The scenario's block that the fault called `name` comes from: `feed` for `feed.2`.
fn block(name: &str) -> &str {
    let numbered = name.rsplit_once('.').filter(|(_, number)| number.parse::<u64>().is_ok());
    numbered.map_or(name, |(block, _)| block)
}
