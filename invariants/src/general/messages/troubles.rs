//! The faults and exits of a run, and how far its consumers have got.

use super::ledger::{Effect, Ledger, Message, Step};
use super::settings::{SCALABLE, first_of};
use crate::tolerances::SERVED_WITHIN_NS;
use sim::history::{Channel, Down, Event, Fact, Hop, NodeIndex, Upset};
use sim::plan::Plan;
use sim::stack::listed_roles;
use std::cell::OnceCell;
use std::collections::BTreeMap;

/// The hops that show that a consumer has got as far as a message.
const PROGRESS: &[Hop] = &[Hop::Taken, Hop::Committed, Hop::Acknowledged];

pub(super) struct Fault {
    /// Such as `crash of db-1`.
    pub(super) what: String,
    /// The nodes that it hits, and whether it takes their memory.
    pub(super) nodes: Vec<String>,
    pub(super) is_pressure: bool,
    pub(super) from_ns: u64,
    pub(super) to_ns: u64,
}

pub(super) struct Exit {
    pub(super) node: String,
    pub(super) cause: Down,
    pub(super) at_ns: u64,
}

/// By topic and role, the number and time of each hop that shows progress with a newer message than all before.
type Progress = BTreeMap<(String, String), Vec<(u64, u64)>>;

/// The faults and exits of a run.
pub(super) struct Troubles {
    /// The name and role of each node.
    nodes: Vec<(String, String)>,
    kinds: Vec<&'static str>,
    /// By their index in the plan, or else by their kind.
    pub(super) faults: BTreeMap<Result<u32, Upset>, Fault>,
    pub(super) exits: Vec<Exit>,
    progress: OnceCell<Progress>,
}

impl Troubles {
    pub(super) fn new(plan: &Plan) -> Self {
        let scalable = plan.settings.get(SCALABLE).map_or("", String::as_str);
        let nodes = plan
            .nodes
            .iter()
            .map(|node| (node.name.clone(), first_of(&node.role, scalable).to_owned()))
            .collect();
        let kinds = plan.faults.iter().map(|fault| fault.inject.kind().word).collect();
        Self { nodes, kinds, faults: BTreeMap::new(), exits: Vec::new(), progress: OnceCell::new() }
    }

    pub(super) fn observe(&mut self, event: &Event) {
        let name = |node: &NodeIndex| self.nodes.get(node.0 as usize).map(|(name, _)| name.clone());
        match &event.fact {
            Fact::FaultStart { fault, nodes } => {
                let kind = self.kinds.get(*fault as usize).copied().unwrap_or("fault");
                let nodes = Vec::from_iter(nodes.iter().filter_map(name));
                let what = format!("{kind} of {}", nodes.join(", "));
                let is_pressure = kind == "memory-pressure";
                self.faults.insert(
                    Ok(*fault),
                    Fault { what, nodes, is_pressure, from_ns: event.at_ns, to_ns: u64::MAX },
                );
            }
            Fact::FaultEnd { fault } => {
                _ = self.faults.entry(Ok(*fault)).and_modify(|fault| fault.to_ns = event.at_ns)
            }
            Fact::Upset { trouble, party, is_over: false } => {
                let what = match trouble {
                    Upset::SecondConsumer => format!("{party} joins"),
                    _ => format!("stores and services refuse the writes of {party}"),
                };
                self.faults.insert(
                    Err(*trouble),
                    Fault {
                        what,
                        nodes: Vec::new(),
                        is_pressure: false,
                        from_ns: event.at_ns,
                        to_ns: u64::MAX,
                    },
                );
            }
            Fact::Upset { trouble, .. } => {
                _ = self.faults.entry(Err(*trouble)).and_modify(|fault| fault.to_ns = event.at_ns)
            }
            Fact::Exit { cause } => {
                let exit = name(&event.node).map(|node| Exit { node, cause: *cause, at_ns: event.at_ns });
                self.exits.extend(exit);
            }
            _ => {}
        }
    }

    pub(super) fn has_faults(&self) -> bool {
        !self.faults.is_empty()
    }

    pub(super) fn role(&self, node: &str) -> &str {
        self.nodes.iter().find(|(name, _)| name == node).map_or("", |(_, role)| role)
    }

    pub(super) fn is_of(&self, roles: &str, node: &str) -> bool {
        listed_roles(roles).any(|role| role == self.role(node))
    }

    /// The first exit of one of `roles` between two times.
    pub(super) fn exit(&self, roles: &str, from_ns: u64, to_ns: u64) -> Option<&Exit> {
        self.exits
            .iter()
            .find(|exit| (from_ns..=to_ns).contains(&exit.at_ns) && self.is_of(roles, &exit.node))
    }

    /// Whether a fault or an exit may have affected what happened between two times.
    pub(super) fn explains(&self, from_ns: u64, to_ns: u64) -> bool {
        let faults = self.faults.values().map(|fault| (fault.from_ns, fault.to_ns));
        let mut all = faults.chain(self.exits.iter().map(|exit| (exit.at_ns, exit.at_ns)));
        all.any(|(begun_ns, ended_ns)| {
            begun_ns <= to_ns && from_ns <= ended_ns.saturating_add(SERVED_WITHIN_NS)
        })
    }

    /// The steps of `message` at the consumers of `effect`.
    pub(super) fn at_consumer<'a>(
        &'a self,
        message: &'a Message,
        effect: &'a Effect,
        hops: &'a [Hop],
    ) -> impl DoubleEndedIterator<Item = &'a Step> {
        message.steps(hops).filter(|step| self.is_of(&effect.consumer, &step.party))
    }

    /// When the consumers of `effect` got past `message`, which the broker has at this `rank`, and when they last got further at all.
    pub(super) fn progress(
        &self,
        ledger: &Ledger,
        (message, rank): (&Message, u64),
        effect: &Effect,
    ) -> (Option<u64>, u64) {
        let all = self.progress.get_or_init(|| {
            let mut all = Progress::new();
            for one in ledger.messages.values() {
                // No acknowledgement shows there.
                let is_carried =
                    ledger.flows.get(&one.topic).is_some_and(|flow| flow.channel == Channel::Carried);
                for step in one.steps(if is_carried { &[Hop::Delivered] } else { PROGRESS }) {
                    let own = all.entry((one.topic.clone(), self.role(&step.party).to_owned())).or_default();
                    own.extend(
                        own.last()
                            .is_none_or(|(last, _)| *last < one.number)
                            .then_some((one.number, step.at_ns)),
                    );
                }
            }
            all
        });
        let own = || {
            listed_roles(&effect.consumer)
                .filter_map(|role| all.get(&(message.topic.clone(), role.to_owned())))
        };
        let next =
            |own: &Vec<(u64, u64)>| Some(own.get(own.partition_point(|(number, _)| *number <= rank))?.1);
        (own().filter_map(next).min(), own().filter_map(|own| Some(own.last()?.1)).max().unwrap_or(0))
    }

    /// The number of messages of `topic` that the consumers of `effect` have got past since a time.
    pub(super) fn passed_since(&self, topic: &str, effect: &Effect, from_ns: u64) -> usize {
        let own = |role: &str| self.progress.get()?.get(&(topic.to_owned(), role.to_owned()));
        listed_roles(&effect.consumer)
            .filter_map(own)
            .flatten()
            .filter(|(_, at_ns)| *at_ns >= from_ns)
            .count()
    }

    /// The last fault that has hit one of `roles` between two times.
    pub(super) fn fault_of(&self, roles: &str, from_ns: u64, to_ns: u64) -> Option<&Fault> {
        let then = self.faults.values().filter(|fault| fault.from_ns <= to_ns && from_ns <= fault.to_ns);
        then.filter(|fault| fault.nodes.iter().any(|node| self.is_of(roles, node)))
            .max_by_key(|fault| fault.from_ns)
    }
}
