//! Lets the steps of messages trigger faults, one fault at a time.

use super::flow::Flow;
use super::heard::{Heard, What, Write};
use super::trail::Trail;
use crate::clock::now;
use decode::broker::{Event, Outcome};
use sim::fault::{self, Cause, Trigger, message};
use sim::history::Channel;
use sim::rng::Stream;
use sim::stack::Deployment;
use std::collections::BTreeSet;
use std::rc::Rc;
use std::time::Duration;

/// The time after a fault in which programs restart and catch up. Every other fault doesn't wait for it, and so meets a backlog.
const CALM: Duration = Duration::from_secs(4);
/// A consumer's calls to its carrier are about a message for this long after it has got or finished that.
const BUSY: Duration = Duration::from_millis(100);
/// Each consumer of each flow is aimed at for this time, in turn.
const TURN: Duration = Duration::from_secs(2);
/// If no step has triggered a fault for so many rounds of turns and so many deliveries, the remaining ones never begin.
const ROUNDS_MAX: u32 = 8;
const DELIVERIES_MAX: u32 = 20;
/// With fewer deliveries, they get this much longer. A group may need it to notice that a member is gone.
const RECOVERY: Duration = Duration::from_secs(45);

#[derive(Default)]
pub(super) struct Aims {
    /// For each turn, the producers of a flow and one of its consumers.
    turns: Vec<(BTreeSet<String>, String)>,
    /// The brokers at which a framework or a carrier that isn't decoded keeps its books, and the places of all effects.
    keepers: BTreeSet<String>,
    places: BTreeSet<String>,
    /// When the consumer that is aimed at has last got a message, or committed its work.
    busy: Duration,
    /// The seed decides who is first.
    first: u64,
    rng: Option<Stream>,
    /// Whether a fault waits for the mark of another party, such as the operator of a rollout. That one ends the load.
    is_led: bool,
    /// The number of the plan's faults.
    faults: u64,
    /// No step triggers a fault before this time.
    calm_from: Duration,
    /// The last time at which the plan starts a fault, or the wait for a trigger.
    last_start: Duration,
    /// Messages flow until then, also without faults. A sweep counts its moments in such a run.
    least_end: Duration,
    /// The number of faults that had ended at the last look.
    ended: u64,
    /// The number of deliveries since then that could have triggered one.
    deliveries: u32,
}

impl Aims {
    pub(super) fn new(deployment: &Deployment, flows: &[Flow], mut rng: Stream) -> Self {
        let turns = flows
            .iter()
            .flat_map(|flow| flow.consumers.iter().map(|role| (flow.producers.clone(), role.clone())));
        let Some(plan) = deployment.plan() else { return Self::default() };
        let keeping =
            flows.iter().filter(|flow| flow.channel == Channel::Carried || flow.framework.is_some());
        let effects = flows.iter().flat_map(|flow| &flow.effects).map(|effect| &effect.place);
        Self {
            turns: turns.collect(),
            keepers: keeping.flat_map(|flow| &flow.brokers).cloned().collect(),
            places: effects.chain(flows.iter().flat_map(|flow| &flow.totals).map(|total| &total.place)).flatten().cloned().collect(),
            busy: Duration::ZERO,
            first: rng.below(0..1 << 16),
            rng: Some(rng),
            is_led: plan.faults.iter().filter_map(|fault| fault.after.as_ref()).any(|after| matches!(Trigger::from(&after.event).event, Cause::Mark(mark) if !message::is_step(&mark))),
            faults: plan.faults.len() as u64,
            calm_from: now().max(Duration::from_nanos(plan.disk.warm_ns)),
            last_start: Duration::from_nanos(
                plan.faults.iter().map(|fault| fault.start_ns).max().unwrap_or(0),
            ),
            least_end: now() + CALM,
            ended: 0,
            deliveries: 0,
        }
    }

    /// Whether a step may trigger a fault now.
    fn is_calm(&mut self) -> bool {
        if fault::are_active() {
            return false;
        } else if std::mem::replace(&mut self.ended, fault::ended()) != self.ended {
            self.deliveries = 0;
            let waits = self.rng.as_mut().is_some_and(|rng| rng.chance(0.5));
            self.calm_from = now() + if waits { CALM } else { Duration::ZERO };
        }
        now() >= self.calm_from && !fault::are_over()
    }

    /// Whether no further fault is to come.
    pub(super) fn are_spent(&mut self) -> bool {
        let recovery = if self.deliveries < DELIVERIES_MAX { RECOVERY } else { Duration::ZERO };
        let patience = recovery + TURN * ROUNDS_MAX * u32::try_from(self.turns.len()).unwrap_or(1);
        let is_given_up = self.is_calm() && now() >= self.calm_from.max(self.last_start) + patience;
        !self.is_led && (fault::ended() >= self.faults && now() >= self.least_end || is_given_up)
    }

    /// Whether `heard` is a call by which a consumer only keeps the books of its carrier.
    fn is_bookkeeping(&self, server: &str, heard: &Heard) -> bool {
        let is_work = |write: &Rc<Write>| self.places.contains(&format!("{server}.{}", write.object));
        self.keepers.contains(server)
            && match &heard.what {
                What::Write(write) => !is_work(write),
                What::Commit(writes) => !writes.iter().any(is_work),
                What::Bytes(chunk) => chunk.is_callers && !chunk.is_decoded,
                _ => false,
            }
    }

    /// Takes a step of a program.
    pub(super) fn hear(&mut self, trail: &Trail, heard: &Heard) {
        let role = trail.role(heard.client);
        if self.turns.is_empty() || !self.is_calm() || role == sim::plan::CLIENT_ROLE {
            return;
        }
        let turn = (self.first + now().as_secs() / TURN.as_secs()) % self.turns.len() as u64;
        let (producers, consumer) = &self.turns[usize::try_from(turn).unwrap_or(0)];
        let is_sender = producers.contains(role) || role == consumer;
        let is_bookkeeping = self.is_bookkeeping(trail.role(heard.server), heard);
        // A consumer's own message is also its write.
        let mut is_write = || role == consumer && self.rng.as_mut().is_some_and(|rng| rng.chance(0.5));
        let mark = match &heard.what {
            What::Broker(Event::Sent(_), _) if is_write() => message::WRITTEN,
            What::Broker(Event::Confirmed { .. }, _) if is_write() => message::COMMITTED,
            What::Broker(Event::Sent(_), _) if is_sender => message::SENT,
            What::Broker(Event::Confirmed { .. }, _) if is_sender => message::CONFIRMED,
            _ if role != consumer => return,
            What::Broker(Event::Delivered(_), _) => message::DELIVERED,
            What::Broker(Event::Settled(settled), _) if settled.outcome == Outcome::Acknowledged => {
                message::ACKNOWLEDGED
            }
            // Any such call may be the acknowledgement, unless the consumer is idle.
            _ if is_bookkeeping && now() < self.busy + BUSY && is_write() => message::ACKNOWLEDGED,
            _ if is_bookkeeping => return,
            What::Broker(..)
            | What::Poison(..)
            | What::Door(_)
            | What::Error
            | What::Claim
            | What::Bytes(_) => return,
            // Its message has counted.
            What::Write(write) if write.is_push => return,
            What::Commit(writes) if writes.iter().all(|write| write.is_push) => return,
            // Otherwise each fault would hit the first write of a message.
            _ if !is_write() => return,
            What::Write(_) => message::WRITTEN,
            What::Commit(_) => message::COMMITTED,
        };
        if [message::DELIVERED, message::COMMITTED].contains(&mark) {
            self.busy = now();
        }
        self.deliveries += u32::from(mark == message::DELIVERED);
        sim::control::on(heard.client, || sim::coverage::reach(mark));
    }
}
