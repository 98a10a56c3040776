//! Counts what happens in each second of a run under load.

use crate::SECOND_NS;
use crate::costs::real;
use crate::roles::Link;
use sim::history::{Down, Event, Fact, NodeIndex};
use sim::plan::Plan;
use sim::world::Activity;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

/// Some seconds of a run.
pub(super) type Seconds = Range<u64>;

/// Times at which something happened, in order.
#[derive(Clone, Debug, Default)]
pub(super) struct Times(Vec<u64>);

impl Times {
    pub(super) fn within(&self, seconds: &Seconds) -> f64 {
        let before = |second: u64| self.0.partition_point(|at_ns| *at_ns < second * SECOND_NS) as u64;
        real(before(seconds.end).saturating_sub(before(seconds.start)))
    }

    pub(super) fn rate(&self, seconds: &Seconds) -> f64 {
        self.within(seconds) / real(seconds.end.saturating_sub(seconds.start).max(1))
    }
}

#[derive(Clone, Debug, Default)]
pub(super) struct Tally {
    /// By node.
    roles: Vec<String>,
    /// The requests of users, all attempts at them, and how they ended.
    pub(super) sent: Times,
    pub(super) attempts: Times,
    pub(super) served: Times,
    failed: Times,
    /// By role: when a probe killed a process, and when one ended by itself.
    pub(super) kills: BTreeMap<String, Times>,
    pub(super) endings: BTreeMap<String, Times>,
    /// The messages from callers, without the answers.
    pub(super) calls: BTreeMap<Link, Times>,
    connections: BTreeSet<(u32, u32, u16)>,
    /// The limit of hogwash that makes the run worthless.
    pub(super) error: Option<String>,
}

impl Tally {
    pub(super) fn new(plan: &Plan) -> Self {
        Self { roles: plan.nodes.iter().map(|node| node.role.clone()).collect(), ..Self::default() }
    }

    fn role(&self, node: NodeIndex) -> String {
        self.roles.get(node.0 as usize).cloned().unwrap_or_default()
    }

    pub(super) fn observe(&mut self, Event { at_ns, node, fact }: &Event) {
        let times = match fact {
            Fact::Submit { attempt, .. } => {
                self.sent.0.extend((*attempt == 1).then_some(*at_ns));
                &mut self.attempts
            }
            Fact::Receive { .. } => &mut self.served,
            Fact::GiveUp { .. } | Fact::Refuse { .. } => &mut self.failed,
            Fact::Exit { cause: Down::Abort } => self.kills.entry(self.role(*node)).or_default(),
            Fact::Exit { cause: Down::Returned | Down::OutOfMemory | Down::Panic } => {
                self.endings.entry(self.role(*node)).or_default()
            }
            Fact::RunError { reason } => return self.error = Some(reason.clone()),
            _ => return,
        };
        times.0.push(*at_ns);
    }

    pub(super) fn hear(&mut self, at_ns: u64, activity: Activity) {
        match activity {
            Activity::Connect { from, to, port, .. } => drop(self.connections.insert((from.0, to.0, port))),
            Activity::Message { from, to, port, bytes: 1.., .. }
                if from != to && self.connections.contains(&(from.0, to.0, port)) =>
            {
                self.calls
                    .entry(Link { from: self.role(from), to: self.role(to) })
                    .or_default()
                    .0
                    .push(at_ns);
            }
            _ => {}
        }
    }

    /// The answers in `seconds`, as a share of the requests that were sent then.
    pub(super) fn served_share(&self, seconds: &Seconds) -> f64 {
        // One request may be on its way.
        ((self.served.within(seconds) + 1.0) / (self.sent.within(seconds) + 1.0)).min(1.0)
    }

    pub(super) fn failed_share(&self, seconds: &Seconds) -> f64 {
        self.failed.within(seconds) / self.sent.within(seconds).max(1.0)
    }

    /// The mean number of open requests at the ends of `seconds`.
    pub(super) fn backlog(&self, seconds: &Seconds) -> f64 {
        let at = |second: u64| {
            let before = 0..second + 1;
            self.sent.within(&before) - self.served.within(&before) - self.failed.within(&before)
        };
        seconds.clone().map(at).sum::<f64>() / real(seconds.end.saturating_sub(seconds.start).max(1))
    }
}
