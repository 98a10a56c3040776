//! The faults and the takeover between an answer that has a value, and a later one that lacks it.
//!
//! That a fault was in the run is no evidence. It counts if it kept the value from another server when that was confirmed, or if it
//! hit one of the two servers between the value's last sighting and its first miss.

use super::record::{Hit, Operation, Record};
use super::{Proof, Step, TAKEOVER_NS, What};
use sim::history::NodeIndex;

/// A fault that comes this soon after a confirmation follows it directly.
pub(super) const DIRECTLY_NS: u64 = 1_000_000_000;
/// A server that confirmed none of this many writes before a fault didn't take writes then.
const RECENT_WRITES: usize = 20;
/// Fewer writes don't show that.
const WRITES_LEAST: usize = 5;

pub(super) struct Gap<'a> {
    /// The answer that has the value.
    pub(super) first: &'a Operation,
    /// The server that lacks it, and when that showed.
    pub(super) other: Option<NodeIndex>,
    pub(super) missed_ns: u64,
    /// The time in which it can have vanished.
    pub(super) window: [u64; 2],
    /// Whether it never came back. Only then does a fault of its first server explain the miss.
    pub(super) is_lost: bool,
}

impl Gap<'_> {
    /// The faults and the takeover, in any order.
    pub(super) fn causes(&self, record: &Record) -> Vec<Step> {
        let other = self.other.filter(|other| Some(*other) != self.first.server);
        let mut cover = self.cover(record, other);
        let mut takeover = cover.and_then(|cover| self.takeover(record, cover));
        let mut blows = self.blows(record, cover, other);
        match (&takeover, cover) {
            (_, Some(_)) if !self.is_lost => blows.clear(),
            // The old leader's end is a part of the failover only if it comes well before that shows.
            (Some(step), _) => {
                blows.retain(|hit| hit.from_ns + TAKEOVER_NS <= step.at_ns && self.hits_first(hit))
            }
            _ => {}
        }
        let blow = self.only(record, &blows);
        takeover = takeover.or_else(|| self.takeover(record, blow?));
        if cover.is_none() {
            cover = takeover.as_ref().and_then(|step| self.cover(record, step.node));
            cover = cover.filter(|cover| blow.is_none_or(|blow| blow.index != cover.index));
        }
        let mut steps = Vec::from_iter(cover.into_iter().chain(blow).map(|hit| self.step(hit)));
        if steps.is_empty() {
            steps.extend(undecided(&blows));
        }
        steps.extend(takeover);
        steps
    }

    /// The fault in which the value was confirmed, and couldn't reach `other`.
    fn cover<'a>(&self, record: &'a Record, other: Option<NodeIndex>) -> Option<&'a Hit> {
        let Operation { sent_ns, ended_ns, server, key, .. } = self.first;
        let keeps_it_away = |hit: &&Hit| match (*server, other) {
            (_, Some(other)) if hit.disables => hit.nodes.contains(&other),
            (Some(one), Some(other)) => hit.separates(one, other) || hit.is_cut && hit.isolates(one),
            (Some(one), None) | (None, Some(one)) => hit.is_cut && hit.isolates(one),
            (None, None) => false,
        };
        let has_arrived = |read: &Operation| {
            read.key == *key && read.finds(self.first) && other.is_some() && read.server == other
        };
        let mut earlier = record.answered().filter(|read| read.ended_ns < Some(self.missed_ns));
        let during = record.faults.iter().filter(|hit| hit.overlaps(*sent_ns, ended_ns.unwrap_or(*sent_ns)));
        let found = during.filter(keeps_it_away).max_by_key(|hit| (hit.is_cut, hit.from_ns));
        found.filter(|_| !earlier.any(has_arrived))
    }

    fn hits_first(&self, hit: &Hit) -> bool {
        self.first.server.is_some_and(|node| match hit.sides {
            Some(_) => hit.isolates(node),
            None => hit.nodes.contains(&node),
        })
    }

    /// The faults that can have taken the value, by their start.
    fn blows<'a>(&self, record: &'a Record, cover: Option<&Hit>, other: Option<NodeIndex>) -> Vec<&'a Hit> {
        let [from_ns, to_ns] = self.window;
        let timely = record.faults.iter().filter(|hit| hit.overlaps(from_ns, to_ns));
        let timely = timely.filter(|hit| cover.is_none_or(|cover| cover.index != hit.index));
        let is_near = |hit: &&Hit| {
            let is_between =
                self.first.server.zip(other).is_some_and(|(one, other)| hit.separates(one, other));
            let hits_other = hit.disables && other.is_some_and(|other| hit.nodes.contains(&other));
            hit.takes_data || self.hits_first(hit) || is_between || hits_other
        };
        // A fault of links takes nothing from a server. It loses only what is still on its way, or what a deposed leader has.
        let is_harmless = |hit: &&Hit| {
            let is_late = self.is_lost && hit.sides.is_some() && hit.from_ns > from_ns + DIRECTLY_NS;
            is_late && self.takeover(record, hit).is_none()
        };
        let near = Vec::from_iter(timely.clone().filter(is_near).filter(|hit| !is_harmless(hit)));
        // The server that answers may keep its data on another.
        if near.is_empty() && cover.is_none() { timely.filter(|hit| hit.disables).collect() } else { near }
    }

    /// The one of `blows` that the history ties to the damage.
    fn only<'a>(&self, record: &Record, blows: &[&'a Hit]) -> Option<&'a Hit> {
        let alone = |all: Vec<&'a Hit>| {
            let first = all.iter().copied().max_by_key(|hit| (hit.takes_data, self.hits_first(hit)))?;
            all.iter().all(|hit| hit.from_ns == first.from_ns).then_some(first)
        };
        let such = |is: &dyn Fn(&Hit) -> bool| Vec::from_iter(blows.iter().copied().filter(|hit| is(hit)));
        // Nothing else happens to the first server between such a fault and the takeover.
        let deposes = |hit: &Hit| {
            let is_alone = |step: Step| {
                let later = such(&|next| (hit.from_ns + 1..=step.at_ns).contains(&next.from_ns));
                !later.into_iter().any(|next| self.hits_first(next))
            };
            self.hits_first(hit) && self.takeover(record, hit).is_some_and(is_alone)
        };
        // A delay or a wrong clock takes no data.
        let is_severe = |hit: &Hit| hit.disables || hit.takes_data || hit.is_cut;
        alone(blows.to_vec())
            .or_else(|| such(&deposes).first().copied())
            .or_else(|| alone(such(&is_severe)))
            .or_else(|| alone(such(&|hit| is_severe(hit) && hit.from_ns <= self.window[0] + DIRECTLY_NS)))
    }

    /// Who took over from a node that `hit` has hit, before the miss.
    fn takeover(&self, record: &Record, hit: &Hit) -> Option<Step> {
        let of_key = |node: NodeIndex| {
            let is_its = |one: &&Operation| one.server == Some(node) && one.key == self.first.key;
            record.answered().filter(is_its).filter_map(|one| one.ended_ns).find(|at_ns| *at_ns > hit.from_ns)
        };
        let all = Vec::from_iter(successors(record, hit, self.missed_ns + TAKEOVER_NS));
        // With several leaders, each has its own keys.
        let is_clear = hit.leaders.len() < 2 || !record.is_programs || all.len() == 1;
        let said = all.into_iter().filter(|step| is_clear || step.node.and_then(of_key).is_some());
        let mut said = said.filter_map(|step| match step.at_ns > self.missed_ns {
            true => {
                Some(Step { at_ns: of_key(step.node?).filter(|at_ns| *at_ns <= self.missed_ns)?, ..step })
            }
            false => Some(step),
        });
        said.next().or_else(|| self.new_server(record, hit)).or_else(|| self.new_writer(record, hit))
    }

    /// A server that has refused or redirected all requests, and begins to serve the key after `hit` has hit its first server.
    fn new_server(&self, record: &Record, hit: &Hit) -> Option<Step> {
        let old = self.first.server.filter(|_| self.is_lost && self.hits_first(hit))?;
        let heir = |(node, asked_ns): (&NodeIndex, &u64)| {
            let own = record.answered().filter(|one| one.server == Some(*node));
            let first = own.clone().min_by_key(|one| one.ended_ns)?;
            let at_ns = first.ended_ns.filter(|at_ns| (hit.from_ns..=self.missed_ns).contains(at_ns))?;
            let has_refused = asked_ns + TAKEOVER_NS <= first.sent_ns;
            let has_key = own.clone().any(|one| one.key == self.first.key);
            let what = What::TakesOver(Proof::Answers(old));
            (*node != old && has_refused && has_key).then_some(Step { at_ns, node: Some(*node), what })
        };
        record.asked_ns.iter().filter_map(heir).min_by_key(|step| step.at_ns)
    }

    /// The first server that begins to confirm writes of a key after `hit` has hit the key's last one.
    fn new_writer(&self, record: &Record, hit: &Hit) -> Option<Step> {
        let writes = record.answered().filter(|one| one.is_write());
        let before = writes.clone().filter(|one| one.ended_ns <= Some(hit.from_ns));
        let writers = Vec::from_iter(before.clone().rev().take(RECENT_WRITES).filter_map(|one| one.server));
        (writers.len() >= WRITES_LEAST).then_some(())?;
        let is_hit = |node: &NodeIndex| hit.nodes.contains(node) || hit.isolates(*node);
        let heir = |write: &Operation| {
            let node = write.server.filter(|node| !writers.contains(node))?;
            let last = before.clone().rfind(|one| one.key == write.key).and_then(|one| one.server);
            let is_alone = writers.iter().all(|one| Some(one) == writers.first());
            let old = last.or(writers.first().copied().filter(|_| is_alone)).filter(is_hit)?;
            let what = What::TakesOver(Proof::Confirms(old));
            Some(Step { at_ns: write.ended_ns?, node: Some(node), what })
        };
        // The server that lacks the value may answer a read before its first write.
        let is_timely = |one: &&Operation| {
            let until_ns = self.missed_ns + if one.server == self.other { TAKEOVER_NS } else { 0 };
            one.ended_ns.is_some_and(|at_ns| (hit.from_ns + 1..=until_ns).contains(&at_ns))
        };
        writes.clone().filter(is_timely).filter_map(heir).min_by_key(|step| step.at_ns)
    }

    fn step(&self, hit: &Hit) -> Step {
        let parties = [self.first.server, self.other].into_iter().flatten();
        let own = parties.into_iter().find(|node| hit.nodes.contains(node));
        Step { node: own.or(hit.nodes.first().copied()), ..fault(hit) }
    }
}

pub(super) fn fault(hit: &Hit) -> Step {
    Step { at_ns: hit.from_ns, node: hit.nodes.first().copied(), what: What::Fault(hit.clone()) }
}

/// The step for faults of which none can be blamed.
pub(super) fn undecided(all: &[&Hit]) -> Option<Step> {
    let what =
        What::Faults { faults: all.iter().map(|hit| hit.index).collect(), last_ns: all.last()?.from_ns };
    Some(Step { at_ns: all.first()?.from_ns, node: None, what })
}

/// Whether `hit` has hit a node that led.
pub(super) fn hits_leader(hit: &Hit) -> bool {
    hit.leaders.iter().any(|node| hit.nodes.contains(node) || hit.isolates(*node))
}

/// The nodes that begin to lead after `hit` has hit a leader.
pub(super) fn successors(record: &Record, hit: &Hit, until_ns: u64) -> impl Iterator<Item = Step> {
    let is_new = move |(at_ns, node, leads): &&(u64, NodeIndex, bool)| {
        let is_hit = hit.sides.is_none() && hit.nodes.contains(node);
        *leads && (hit.from_ns..=until_ns).contains(at_ns) && !is_hit && !hit.leaders.contains(node)
    };
    let step = |(at_ns, node, _): &(u64, NodeIndex, bool)| Step {
        at_ns: *at_ns,
        node: Some(*node),
        what: What::TakesOver(Proof::Leads),
    };
    record.standings.iter().filter(move |_| hits_leader(hit)).filter(is_new).map(step)
}
