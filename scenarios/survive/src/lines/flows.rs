//! Finds the lines of code that send, write and acknowledge a team's own messages.
//!
//! Each message of a flow passes the same lines, so a short run without faults shows those of any finding.

use super::sources::Sources;
use crate::roles;
use crate::story::Location;
use invariants::messages::{POISON, REFUSE_WRITES, SECOND_CONSUMER};
use programs::stacks::{Sent, Watch};
use scenarios::sandbox::{self, Budget};
use sim::history::{Event, Fact, Hop, Observer};
use sim::plan::Plan;
use sim::stack::Stack;
use sim::world::{self, Limits};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::path::Path;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, Mutex, PoisonError};

/// The most steps of one kind whose stacks are read.
const STEPS_MAX: usize = 20;

/// Where a program takes one step of a flow's messages.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct FlowLine {
    /// The flow's topic.
    pub topic: String,
    role: String,
    hop: Hop,
    /// The table or call, if it writes.
    place: String,
    location: Location,
}

impl fmt::Display for FlowLine {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { role, place, location, .. } = self;
        match self.hop {
            Hop::Written => write!(formatter, "{role} writes it to {place}"),
            Hop::Acknowledged => write!(formatter, "{role} acknowledges it"),
            _ => write!(formatter, "{role} sends it"),
        }?;
        write!(formatter, " at {location}: {}", location.code)
    }
}

/// A topic, the name of a node, its step, and the table if it writes.
type Step = (String, String, Hop, String);

#[derive(Default)]
struct Steps {
    topics: BTreeMap<u64, String>,
    /// The latest times of each.
    times: BTreeMap<Step, Vec<u64>>,
}

struct Listener(Arc<Mutex<Steps>>);

impl Observer for Listener {
    fn observe(&mut self, event: &Event) {
        let steps = &mut *self.0.lock().unwrap_or_else(PoisonError::into_inner);
        match &event.fact {
            Fact::Message { message, topic, .. } => drop(steps.topics.insert(*message, topic.clone())),
            Fact::Hop { message, step, party, place, at_ns } => {
                let is_own =
                    matches!(step, Hop::Sent | Hop::SentUnconfirmed | Hop::Written | Hop::Acknowledged);
                if let Some(topic) = steps.topics.get(message).filter(|_| is_own) {
                    let times =
                        steps.times.entry((topic.clone(), party.clone(), *step, place.clone())).or_default();
                    times.push(*at_ns);
                    times.drain(..times.len().saturating_sub(STEPS_MAX));
                }
            }
            _ => {}
        }
    }
}

/// The lines of the flows of `plan`, whose sources are in `project`, in the order of a message's steps. A client that sends from a
/// thread or task of its own has none. The run for them ends once `is_over`.
pub fn flow_lines(
    plan: &Plan,
    stack: &Arc<dyn Stack>,
    project: &Path,
    budget: Budget,
    is_over: &(dyn Fn() -> bool + Sync),
) -> Vec<FlowLine> {
    let mut plan = Plan { faults: Vec::new(), drain_ns: 0, ..plan.clone() };
    plan.settings.retain(|name, _| ![POISON, REFUSE_WRITES, SECOND_CONSUMER].contains(&name.as_str()));
    let own = roles::all(&plan).into_iter().filter(|role| role.instance.is_none() && !role.is_once);
    let own = BTreeSet::from_iter(own.map(|role| role.name));
    let nodes = plan.nodes.iter().enumerate().filter(|(_, node)| own.contains(&node.role));
    let watch = Watch { nodes: nodes.map(|(index, _)| index).collect(), sent: Arc::default() };
    let (steps, sent, stop) =
        (Arc::<Mutex<Steps>>::default(), watch.sent.clone(), Arc::<AtomicBool>::default());
    let limits = Limits { stop: Some(stop.clone()), polls: Some(budget.polls), ..Limits::default() };
    let observers: Vec<Box<dyn Observer>> = vec![Box::new(Listener(steps.clone()))];
    // What it has shown until a limit is of use too.
    drop(sandbox::within(budget, &stop, is_over, || {
        world::run_prepared(&plan, stack.clone(), observers, limits, Box::new(|| watch.begin())).map(drop)
    }));
    let (sources, sent) = (Sources::new(&plan, project), sent.lock().unwrap_or_else(PoisonError::into_inner));
    let mut lines = Vec::new();
    for ((topic, party, hop, place), times) in &steps.lock().unwrap_or_else(PoisonError::into_inner).times {
        let Some(node) = plan.nodes.iter().position(|node| node.name == *party) else { continue };
        for location in times.iter().filter_map(|at_ns| sources.stack(write(&sent, node, *at_ns)?).own) {
            let (topic, role, place) = (topic.clone(), plan.nodes[node].role.clone(), place.clone());
            let line = FlowLine { topic, role, hop: *hop, place, location };
            if !lines.contains(&line) {
                lines.push(line);
            }
        }
    }
    lines.sort_by_key(|line| line.hop);
    lines
}

/// The one write of `node` at this time.
fn write(sent: &[Sent], node: usize, at_ns: u64) -> Option<&Sent> {
    let then =
        sent[sent.partition_point(|sent| sent.at_ns < at_ns)..].iter().take_while(|sent| sent.at_ns == at_ns);
    let mut own = then.filter(|sent| sent.nodes[0] == node && sent.access.is_none());
    own.next().filter(|first| own.all(|other| other.stack() == first.stack()))
}
