//! The troubles that need the flows to be known: a second consumer, and stores and services that refuse writes.

use super::flow::Flow;
use super::{Follower, PAUSE};
use crate::clock::{now, now_ns};
use crate::explore::{UNAVAILABLE, refuse};
use crate::observe::Application;
use crate::observe::step::Kind;
use crate::observe::wire::{Held, Moment};
use invariants::messages::{SCALABLE, SECOND_CONSUMER, first_of, second_of};
use sim::control;
use sim::history::{Fact, NodeIndex, Upset};
use sim::net::tap;
use sim::rng::Stream;
use sim::stack::{Deployment, listed_roles};
use sim::time::sleep;
use std::cell::RefCell;
use std::collections::BTreeSet;
use std::rc::Rc;
use std::time::Duration;

/// The longest wait for a second consumer to get messages of its own.
const JOINING: Duration = Duration::from_secs(12);
/// By this age, a message has reached all consumers that get it.
const SPREAD_NS: u64 = 1_000_000_000;
/// As in Docker.
const GRACE: Duration = Duration::from_secs(10);

/// Checks the settings of a second consumer.
pub(super) fn check(deployment: &Deployment) -> Result<(), String> {
    let scalable = deployment.setting(SCALABLE);
    if scalable.is_empty() && deployment.flag(SECOND_CONSUMER) {
        return Err(format!("`{SECOND_CONSUMER}` needs the consumer's role in `{SCALABLE}`"));
    }
    let mut roles = listed_roles(scalable).filter(|role| !role.is_empty());
    let unknown = roles.find(|role| deployment.of_role(role).next().is_none());
    unknown.map_or(Ok(()), |role| Err(format!("`{SCALABLE}` names `{role}`, which is no role")))
}

/// Keeps all second copies down, and lets them count as their roles.
pub(super) fn hold_back_seconds(application: &Application) {
    let (deployment, mut wire) = (&application.deployment, application.wire.borrow_mut());
    let mut seconds = Vec::new();
    for (index, node) in deployment.nodes.iter().enumerate() {
        let role = first_of(&node.role, deployment.setting(SCALABLE));
        let first = deployment.nodes.iter().position(|first| first.role == role && role != node.role);
        if let Some((first, second)) = first.zip(u32::try_from(index).ok()) {
            wire.nodes[index].role = wire.nodes[first].role.clone();
            seconds.push(NodeIndex(second));
        }
    }
    drop(wire);
    seconds.into_iter().for_each(control::crash);
}

fn record(trouble: Upset, party: &str, is_over: bool) {
    sim::node::record(Fact::Upset { trouble, party: party.to_owned(), is_over });
}

/// A second consumer that runs.
pub(super) struct Second {
    node: NodeIndex,
    name: String,
}

impl Second {
    /// Starts a copy of a consumer that can share its messages, if there is one.
    pub(super) async fn join(follower: &RefCell<Follower>, flows: &[Flow]) -> Option<Self> {
        let deployment = follower.borrow().deployment.clone();
        let can_share = |role: &&String| {
            // A copy of a producer would send the same IDs.
            let is_source = |flow: &Flow| flow.producers.contains(*role) && !flow.naming.is_derived;
            flows
                .iter()
                .all(|flow| !is_source(flow) && (flow.is_shareable || !flow.consumers.contains(*role)))
        };
        let roles = flows.iter().flat_map(|flow| &flow.consumers).filter(can_share);
        let roles = BTreeSet::from_iter(roles.map(|role| second_of(role)));
        let nodes =
            Vec::from_iter((0..).zip(&deployment.nodes).filter(|(_, node)| roles.contains(&node.role)));
        let (index, node) = super::stream(&deployment, "second").pick(&nodes)?;
        let second = Self { node: NodeIndex(*index), name: node.name.clone() };
        record(Upset::SecondConsumer, &second.name, false);
        crate::programs::launch(second.node);
        if second.shares(follower).await {
            return Some(second);
        }
        // Each copy gets all messages, so that the duplicates so far are hogwash's doing.
        second.leave().await;
        follower.borrow_mut().trail.messages.iter_mut().for_each(|message| message.is_poison = true);
        None
    }

    /// Waits for its first messages. Returns whether it gets some alone, or none at all, as a standby does.
    async fn shares(&self, follower: &RefCell<Follower>) -> bool {
        let end = now() + JOINING;
        loop {
            sleep(PAUSE).await;
            let trail = &follower.borrow().trail;
            let own = || trail.messages.iter().rev().filter(|one| one.receivers.contains(&self.node));
            let is_same = |node: &&NodeIndex| trail.role(**node) == trail.role(self.node);
            if own().any(|one| {
                one.sent_ns + SPREAD_NS < now_ns() && one.receivers.iter().filter(is_same).count() == 1
            }) {
                return true;
            } else if now() >= end {
                return own().next().is_none();
            }
        }
    }

    pub(super) async fn leave(self) {
        crate::programs::stop(self.node, GRACE);
        while control::process(self.node).is_some() {
            sleep(PAUSE).await;
        }
        record(Upset::SecondConsumer, &self.name, true);
    }
}

/// For some seconds, services answer the writes of consumers with status 503, and stores break the connection.
pub(super) async fn refuse_writes(application: &Application, flows: &[Flow], mut rng: Stream) {
    let roles = |of: fn(&Flow) -> &BTreeSet<String>| BTreeSet::from_iter(flows.iter().flat_map(of).cloned());
    let (consumers, brokers) = (roles(|flow| &flow.consumers), roles(|flow| &flow.brokers));
    let party = Vec::from_iter(consumers.iter().map(String::as_str)).join(", ");
    let services = Rc::new(RefCell::new(BTreeSet::new()));
    let called = services.clone();
    application.wire.borrow_mut().trap = Some(Box::new(move |step, moment| {
        called.borrow_mut().extend(step.is_http().then(|| step.to.clone()));
        let is_remote_write = step.is_write && step.kind != Kind::Disk && !brokers.contains(&step.to);
        moment == Moment::Call && is_remote_write && consumers.contains(&step.from)
    }));
    let fail = |held: Held| {
        let is_http = services.borrow().contains(application.wire.borrow().role(held.callee));
        if is_http { refuse(held.stream, UNAVAILABLE) } else { tap::reset(held.stream) }
    };
    // It begins with the first write, for which a consumer may still have to recover.
    let first = application.held(super::LEARNING_MAX).await;
    if let Some(first) = first {
        record(Upset::Refusal, &party, false);
        fail(first);
        let end = now() + Duration::from_millis(rng.below(1000..12_000));
        while let Some(held) = application.held(end.saturating_sub(now())).await {
            fail(held);
            if now() >= end {
                break;
            }
        }
        record(Upset::Refusal, &party, true);
    }
    application.clear_breakpoint().into_iter().for_each(fail);
}
