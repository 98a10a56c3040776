//! Waits after the faults until nothing is due, and records what is there then.
//!
//! First the producers go on, which shows whether work moves again. If a lease or a retry may still bring a message back, they are
//! held between the looks, so that hours of simulated time cost little.

use super::count::Count;
use super::flow::Flow;
use super::shelves::Shelves;
use super::tally::Counter;
use super::trail::{Message, Trail};
use super::{Follower, PAUSE, totals};
use crate::clock::{now, now_ns};
use crate::observe::work_done;
use invariants::tolerances::SERVED_WITHIN_NS;
use sim::history::{Channel, Fact, NodeIndex};
use sim::time::sleep;
use sim::{control, fault};
use std::cell::RefCell;
use std::time::Duration;

/// The longest pause between two looks while the producers go on, and afterwards.
const PAUSE_MAX: Duration = Duration::from_secs(10);
const LONG_PAUSE_MAX: Duration = Duration::from_secs(240);
/// The messages of this time after the last fault are owed too, since a fault may have left a program broken.
const AFTERMATH: Duration = Duration::from_secs(3);
/// The end of the plan's drain that is left for the last look.
const LAST_LOOK: Duration = Duration::from_secs(10);
/// The longest wait for a lease. Celery's lasts an hour.
const HORIZON: Duration = Duration::from_mins(75);
/// The most [work](work_done) that the programs do meanwhile. That is the same on all hosts.
const WORK_MAX: u64 = 6_000_000;
/// The last time, which shows whether consumers gain on their backlog.
const TREND_NS: u64 = 30_000_000_000;
/// The messages of this time after all that a fault may excuse show whether consumers work again.
const LATER_NS: u64 = 5_000_000_000;
/// A held producer runs for this time before each look, since it may also be the one that brings lost work back.
const TURN: Duration = Duration::from_secs(2);
/// A producer stands still if it is silent for this many of its usual pauses.
const PAUSES_MOST: u64 = 3;

struct Watch<'a> {
    follower: &'a RefCell<Follower>,
    shelves: &'a mut Shelves,
    flows: &'a [Flow],
    totals: totals::Best,
    counter: Counter,
}

pub(super) async fn settle(
    follower: &RefCell<Follower>,
    shelves: &mut Shelves,
    flows: &[Flow],
    totals: totals::Best,
) {
    let deployment = follower.borrow().deployment.clone();
    let drain = Duration::from_nanos(deployment.plan().map_or(0, |plan| plan.drain_ns));
    let (whole, healed_ns) = (AFTERMATH + crate::settings::within(&deployment), now_ns());
    let (end, limit) = (now() + whole, now() + whole.min(drain.saturating_sub(LAST_LOOK)));
    sleep(AFTERMATH.min(limit - now())).await;
    let mut watch = Watch { follower, shelves, flows, totals, counter: Counter::new(now_ns()) };
    let mut count = watch.under_load(limit, healed_ns).await;
    let mut facts =
        Vec::from_iter(standstills(follower, flows, healed_ns).into_iter().filter(|_| now() >= end));
    // A carrier that isn't decoded doesn't show which messages it will deliver again.
    let is_unseen = fault::have_begun() && flows.iter().any(|flow| flow.channel == Channel::Carried);
    let backlog =
        flows.iter().map(|flow| Backlog::of(&follower.borrow().trail, flow)).max().unwrap_or(Backlog::None);
    let is_due =
        count.as_ref().is_ok_and(|count| count.is_due) || backlog == Backlog::Shrinks && now() >= end;
    // A team's own `effects-within` is its deadline.
    let is_open = limit == end
        && deployment.plan().is_some_and(|plan| !plan.settings.contains_key("workload.effects-within"));
    let horizon = if is_open { limit + HORIZON } else { limit };
    if (is_due || is_unseen) && backlog != Backlog::Grows && now() < horizon {
        sim::stack::prolong_drain(horizon - limit);
        count = watch.at_rest(if is_unseen { limit } else { now() }, horizon).await;
    }
    let follower = &mut *follower.borrow_mut();
    follower.trail.stop();
    facts.extend(match count {
        Ok(mut count) => {
            for flow in flows
                .iter()
                .filter(|flow| now() >= end && Backlog::of(&follower.trail, flow) == Backlog::Shrinks)
            {
                count.doubt(
                    flow,
                    "its consumers are still working through a backlog: raise `effects-within`".to_owned(),
                );
            }
            count.facts
        }
        Err(reason) => vec![Fact::Unfollowed { topic: String::new(), reason }],
    });
    facts.into_iter().chain([Fact::Tallied { is_final: now() >= end }]).for_each(sim::node::record);
}

impl Watch<'_> {
    async fn look(&mut self) -> Result<Count, String> {
        let look = self.shelves.look(self.follower).await?;
        let follower = self.follower.borrow();
        let mut count = self.counter.count(&follower, self.flows, &look);
        count.facts.extend(self.totals.add(&follower, self.flows, &look));
        Ok(count)
    }

    /// Looks until nothing is missing and each producer has sent again, or until `limit`.
    async fn under_load(&mut self, limit: Duration, healed_ns: u64) -> Result<Count, String> {
        let mut pause = PAUSE;
        loop {
            sleep(pause.min(limit.saturating_sub(now()))).await;
            pause = (pause * 3 / 2).min(PAUSE_MAX);
            let count = self.look().await;
            // A consumer may set all aside from now on, so further messages are owed.
            let later_ns = healed_ns + SERVED_WITHIN_NS + LATER_NS;
            let has_room = Duration::from_nanos(later_ns + LATER_NS) < limit && now() < limit;
            if has_room
                && self.counter.owed_ns < later_ns
                && count.as_ref().is_ok_and(|count| count.has_aside)
            {
                self.counter.owed_ns = later_ns;
                sleep(Duration::from_nanos(later_ns).saturating_sub(now())).await;
                continue;
            }
            let follower = self.follower.borrow();
            let waits = |count: &Count| {
                count.awaits_witness || count.facts.iter().any(|fact| follower.ledger.waits_for(fact))
            };
            let is_silent = self.flows.iter().any(|flow| silence(&follower, flow, healed_ns).is_some());
            if now() >= limit || !is_silent && count.as_ref().is_ok_and(|count| !waits(count)) {
                return count;
            }
        }
    }

    /// Holds the producers, and looks until `least` and until nothing is due, or until the `horizon`.
    async fn at_rest(&mut self, least: Duration, horizon: Duration) -> Result<Count, String> {
        self.follower.borrow_mut().is_resting = true;
        self.counter.is_long = true;
        let sources = self.sources();
        let (mut pause, work_max, mut was_due) = (PAUSE, work_done() + WORK_MAX, true);
        loop {
            let wait = if was_due { pause } else { least.saturating_sub(now()).max(PAUSE) };
            let wait = wait.min(horizon.saturating_sub(now()));
            if wait > PAUSE_MAX {
                sources.iter().copied().for_each(control::pause);
                sleep(wait - TURN).await;
                sources.iter().copied().for_each(control::resume);
            }
            sleep(if wait > PAUSE_MAX { TURN } else { wait }).await;
            pause = (pause * 3 / 2).min(LONG_PAUSE_MAX);
            let count = self.look().await;
            let has_backlog = self
                .flows
                .iter()
                .any(|flow| Backlog::of(&self.follower.borrow().trail, flow) != Backlog::None);
            let is_due = has_backlog || !count.as_ref().is_ok_and(|count| !count.is_due);
            // A message may move on between the reads of two stores, so only a second look counts.
            let is_settled = !std::mem::replace(&mut was_due, is_due) && !is_due;
            if now() >= horizon || now() >= least && (is_settled || work_done() >= work_max) {
                return count;
            }
        }
    }

    /// The programs that bring work in, and that no other needs.
    fn sources(&self) -> Vec<NodeIndex> {
        let follower = self.follower.borrow();
        let (trail, wire) = (&follower.trail, self.shelves.application.wire.borrow());
        let is_source = |role: &str| {
            self.flows.iter().any(|flow| flow.producers.contains(role))
                && trail.topics.values().all(|topic| !topic.brokers.contains(role))
                && self.flows.iter().all(|flow| !flow.direct.contains(role))
                && wire.pairs.iter().all(|(_, called)| called != role)
        };
        crate::programs::nodes().into_iter().filter(|node| is_source(trail.role(*node))).collect()
    }
}

/// What the consumers of a flow have yet to get to.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Backlog {
    /// They keep up, or they don't move at all.
    None,
    Shrinks,
    Grows,
}

impl Backlog {
    fn of(trail: &Trail, flow: &Flow) -> Self {
        let from_ns = now_ns().saturating_sub(TREND_NS);
        let own = || {
            trail.messages.iter().filter(|one| *one.topic == *flow.topic && one.is_kept() && !one.is_poison)
        };
        let passed = own().filter(|one| one.passed_ns.is_some_and(|at_ns| at_ns >= from_ns)).count();
        let oldest = own().rev().take_while(|one| one.passed_ns.is_none()).last();
        match () {
            () if passed == 0 || oldest.is_none_or(|one| one.sent_ns >= from_ns) => Self::None,
            () if 2 * passed < own().filter(|one| one.sent_ns >= from_ns).count() => Self::Grows,
            () => Self::Shrinks,
        }
    }
}

/// The last message of `flow`, if none has reached its carrier since `healed_ns` although a producer should be at work.
fn silence<'a>(follower: &'a Follower, flow: &Flow, healed_ns: u64) -> Option<&'a Message> {
    let trail = &follower.trail;
    let is_done = |node: &NodeIndex| crate::programs::is_up(*node) && !crate::programs::is_running(*node);
    let mut producers =
        crate::programs::nodes().into_iter().filter(|node| flow.producers.contains(trail.role(*node)));
    let last =
        trail.messages.iter().rfind(|one| *one.topic == *flow.topic && one.is_kept() && !one.is_poison)?;
    let is_at_work = !flow.naming.is_derived && fault::have_begun() && producers.any(|node| !is_done(&node));
    (is_at_work && last.sent_ns < healed_ns).then_some(last)
}

fn standstills(follower: &RefCell<Follower>, flows: &[Flow], healed_ns: u64) -> Vec<Fact> {
    let follower = follower.borrow();
    let first_ns = fault::begun().iter().map(|(_, time)| time.start).min().unwrap_or(0);
    let standstill = |flow: &Flow| {
        let since_ns = silence(&follower, flow, healed_ns)?.sent_ns;
        let calm =
            follower.trail.messages.iter().filter(|one| *one.topic == *flow.topic && one.sent_ns <= first_ns);
        let pause_ns = Vec::from_iter(calm).windows(2).map(|pair| pair[1].sent_ns - pair[0].sent_ns).max()?;
        (now_ns() - since_ns > PAUSES_MOST * pause_ns).then(|| Fact::Standstill {
            topic: flow.topic.clone(),
            since_ns,
            pause_ns,
        })
    };
    flows.iter().filter_map(standstill).collect()
}
