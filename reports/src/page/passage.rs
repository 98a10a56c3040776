//! The servers that pass a request on without an event of their own, such as load balancers and API servers.
//!
//! A history has no messages, so the plan runs again. A message doesn't name its request: time and length identify it, and only
//! where no other message matches.

use crate::run::past::PastRun;
use crate::run::path::{End, Path, Step};
use sim::history::{Event, Fact, Id, NodeIndex, Observer};
use sim::plan::Plan;
use sim::stack::Stack;
use sim::world::{self, Activity, Limits};
use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// Runs with more events aren't repeated: it would take too long.
pub(crate) const EVENTS_MOST: u64 = 1_000_000;
/// A client sends a request within this time of its event.
const SENT_WITHIN_NS: u64 = 1_000;
/// Messages within this time of each other can be mistaken for each other.
const CLOSE_NS: u64 = 1_000_000;
/// A server that passes a request on changes its length by at most this many bytes.
const CHANGED_BYTES: usize = 24;

/// A request's way from one node to the next.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Hop {
    pub(super) id: Id,
    /// When it was sent.
    pub(super) at_ns: u64,
    pub(super) to: NodeIndex,
    /// Whether a fault kept it from arriving.
    pub(super) lost: bool,
}

/// A message, or a connection being opened, which has no bytes.
#[derive(Clone, Copy, Debug)]
struct Sent {
    at_ns: u64,
    from: NodeIndex,
    to: NodeIndex,
    port: u16,
    bytes: Option<usize>,
    lost: bool,
}

/// The hops of the requests `ids` of `run`, in order.
pub(super) fn hops(run: &PastRun, stack: &Arc<dyn Stack>, ids: &[Id]) -> Vec<Hop> {
    if run.capsule.events > EVENTS_MOST {
        return Vec::new();
    }
    let asked = |event: &Event| matches!(event.fact, Fact::Submit { id, .. } if ids.contains(&id));
    heard(&run.plan, stack, run.events().filter(asked).collect())
}

/// The hops of the requests that were submitted with these events, in order.
fn heard(plan: &Plan, stack: &Arc<dyn Stack>, asked: Vec<Event>) -> Vec<Hop> {
    if asked.is_empty() {
        return Vec::new();
    }
    let ear = Ear { heard: Arc::default(), asked: asked.into(), stop: Arc::default() };
    let mut listener = ear.clone();
    let limits = Limits { stop: Some(ear.stop.clone()), ..Limits::default() };
    let listener = Box::new(move |at_ns, activity| listener.hear(at_ns, activity));
    let observers: Vec<Box<dyn Observer>> = vec![Box::new(ear.clone())];
    // A plan of another version may have settings that this one lacks.
    if world::run_heard(plan, stack.clone(), None, observers, limits, Some(listener)).is_err() {
        return Vec::new();
    }
    let heard = ear.heard();
    let mut hops: Vec<Hop> = heard.same.iter().flat_map(|event| way(plan, event, &heard.sent)).collect();
    hops.sort_by_key(|hop| hop.at_ns);
    hops
}

/// Messages near the submissions of some requests.
#[derive(Default)]
struct Heard {
    sent: Vec<Sent>,
    /// The submissions that also happened in this run; another version of hogwash may have a different one.
    same: Vec<Event>,
    /// Number of submissions whose time is over.
    over: usize,
}

#[derive(Clone)]
struct Ear {
    heard: Arc<Mutex<Heard>>,
    asked: Arc<[Event]>,
    stop: Arc<AtomicBool>,
}

impl Ear {
    fn heard(&self) -> MutexGuard<'_, Heard> {
        self.heard.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn hear(&mut self, at_ns: u64, activity: Activity) {
        let mut heard = self.heard();
        // Longer than one hop takes, since there may be several.
        while self.asked.get(heard.over).is_some_and(|event| at_ns > event.at_ns + 3 * CLOSE_NS) {
            heard.over += 1;
        }
        let Some(next) = self.asked.get(heard.over) else {
            return self.stop.store(true, Ordering::Relaxed);
        };
        if at_ns + CLOSE_NS < next.at_ns {
            return;
        }
        match activity {
            Activity::Connect { from, to, port, lost } => {
                heard.sent.push(Sent { at_ns, from, to, port, bytes: None, lost });
            }
            Activity::Message { from, to, port, bytes, lost } => {
                heard.sent.push(Sent { at_ns, from, to, port, bytes: Some(bytes), lost });
            }
            _ => {}
        }
    }
}

impl Observer for Ear {
    fn observe(&mut self, event: &Event) {
        if self.asked.contains(event) {
            self.heard().same.push(event.clone());
        }
    }
}

/// The hops of a request that was submitted with `event`.
fn way(plan: &Plan, event: &Event, all: &[Sent]) -> Vec<Hop> {
    let Fact::Submit { id, .. } = event.fact else { return Vec::new() };
    let role = |node: NodeIndex| plan.nodes.get(node.0 as usize).map(|node| node.role.as_str());
    let mut hops = Vec::new();
    let mut roles = BTreeSet::from([role(event.node)]);
    let mut next = first(event, all);
    while let Some((at_ns, sent)) = next {
        hops.push(Hop { id, at_ns, to: sent.to, lost: sent.lost });
        roles.insert(role(sent.to));
        // Messages back to the client are answers.
        next = passed_on(&sent, all, |to| !roles.contains(&role(to)));
    }
    hops
}

fn within(all: &[Sent], from_ns: u64, to_ns: u64) -> impl Iterator<Item = &Sent> + Clone {
    let start = all.partition_point(|sent| sent.at_ns < from_ns);
    all[start..].iter().take_while(move |sent| sent.at_ns <= to_ns)
}

fn only<'a>(mut some: impl Iterator<Item = &'a Sent>) -> Option<&'a Sent> {
    some.next().filter(|_| some.next().is_none())
}

/// What the client sends for its event: the time, and the message itself.
fn first(event: &Event, all: &[Sent]) -> Option<(u64, Sent)> {
    let by_client = |sent: &&Sent| sent.from == event.node;
    let begun = only(within(all, event.at_ns, event.at_ns + SENT_WITHIN_NS).filter(by_client))?;
    if begun.bytes.is_some() || begun.lost {
        return Some((begun.at_ns, *begun));
    }
    let same_way = |sent: &&Sent| (sent.from, sent.to, sent.port) == (begun.from, begun.to, begun.port);
    let close = within(all, begun.at_ns.saturating_sub(CLOSE_NS), begun.at_ns + CLOSE_NS).filter(same_way);
    only(close.clone().filter(|sent| sent.bytes.is_none()))?;
    let message = close.clone().find(|sent| sent.at_ns > begun.at_ns && sent.bytes.is_some());
    Some((begun.at_ns, *message.unwrap_or(begun)))
}

/// The message with which the receiver of `sent` passes it on to a node that `is_next`.
fn passed_on(sent: &Sent, all: &[Sent], is_next: impl Fn(NodeIndex) -> bool) -> Option<(u64, Sent)> {
    let bytes = sent.bytes.filter(|_| !sent.lost)?;
    let alike = |other: &&Sent| {
        other.port == sent.port && other.bytes.is_some_and(|other| other.abs_diff(bytes) <= CHANGED_BYTES)
    };
    let close = within(all, sent.at_ns.saturating_sub(CLOSE_NS), sent.at_ns + CLOSE_NS).filter(alike);
    only(close.clone().filter(|other| other.to == sent.to))?;
    let next =
        only(close.filter(|other| other.at_ns > sent.at_ns && other.from == sent.to && is_next(other.to)))?;
    Some((next.at_ns, *next))
}

#[cfg(all(test, feature = "image-service"))]
mod tests {
    use super::*;
    use scenarios::{planner, scenario::Scenario};
    use system::ImageStack;

    const TIERS: &str = r#"
name = "test/tiers"
why = "For tests."
duration = "20s"
[nodes]
balancer = { count = 2 }
api = { count = 3 }
queue = { count = 1 }
worker = { count = 2 }
auth = { count = 1 }
identity = { count = 1 }
client = { count = 1 }
[workload]
clients = 8
rate = "20/s"
"#;

    /// API servers that check accounts record the requests that they admit.
    #[test]
    fn a_request_passes_the_server_that_lets_it_in() {
        let scenario = Scenario::parse(TIERS.as_bytes(), "tiers.toml", &ImageStack).unwrap();
        let plan = planner::plan(&scenario, &ImageStack, None, 3, &[]).unwrap();
        let (mut let_in, mut submitted) = (Vec::new(), Vec::new());
        let all = Arc::new(Mutex::new(Vec::new()));
        let stack: Arc<dyn Stack> = Arc::new(ImageStack);
        world::run(&plan, stack.clone(), None, vec![Box::new(All(all.clone()))]).unwrap();
        for event in all.lock().unwrap().iter() {
            match event.fact {
                Fact::Admit { id, .. } => let_in.push((id, event.node)),
                Fact::Submit { .. } => submitted.push(event.clone()),
                _ => {}
            }
        }
        let hops = heard(&plan, &stack, submitted.clone());
        let api = |node: NodeIndex| plan.nodes[node.0 as usize].role == "api";
        let passed: Vec<_> = hops.iter().filter(|hop| api(hop.to)).map(|hop| (hop.id, hop.to)).collect();
        assert!(passed.iter().all(|passed| let_in.contains(passed)), "{passed:?} {let_in:?}");
        let share = (passed.len(), submitted.len());
        assert!(share.1 > 300 && share.0 * 10 > share.1 * 8, "hops found of requests sent: {share:?}");
    }

    struct All(Arc<Mutex<Vec<Event>>>);

    impl Observer for All {
        fn observe(&mut self, event: &Event) {
            self.0.lock().expect("no observer panics").push(event.clone());
        }
    }

    #[test]
    fn where_two_messages_could_be_meant_nothing_is_told() {
        let (client, balancer, first, second) = (NodeIndex(3), NodeIndex(0), NodeIndex(1), NodeIndex(2));
        let sent =
            |at_ns, from, to, bytes| Sent { at_ns, from, to, port: 80, bytes: Some(bytes), lost: false };
        let request = sent(1_000, client, balancer, 2_000);
        let next = |all: &[Sent]| passed_on(&request, all, |to| to != client).map(|(_, sent)| sent.to);
        let on = sent(50_000, balancer, first, 2_012);
        assert_eq!(next(&[request, on]), Some(first));
        assert_eq!(
            next(&[request, on, sent(60_000, balancer, second, 2_010)]),
            None,
            "it went to one of two"
        );
        assert_eq!(next(&[request, sent(20_000, client, balancer, 1_990), on]), None, "one of two went on");
        assert_eq!(next(&[request, sent(50_000, balancer, first, 300)]), None, "another request went on");
        assert_eq!(next(&[request, sent(50_000, balancer, client, 2_012)]), None, "that is an answer");
    }
}

/// The nodes that got a request to programs: its client's calls, and the same call from a proxy.
pub(super) fn hops_of(path: &Path) -> Vec<Hop> {
    let own = path.steps.iter().filter(|step| !step.is_background && !step.is_guess);
    let is_request = |step: &&Step| own.clone().any(|first| first.depth == 0 && first.text == step.text);
    let hop = |step: &Step| Hop { id: path.id, at_ns: step.at_ns, to: step.to, lost: step.end == End::Lost };
    let mut hops: Vec<Hop> = own.clone().filter(is_request).map(hop).collect();
    hops.sort_by_key(|hop| hop.at_ns);
    hops
}
