//! The story of an outage: what hit the service as it began, who took over, and how it ended.

use super::causes;
use super::record::{Hit, Record};
use super::{Step, What};
use invariants::outage::Outage;
use invariants::processes::Exit;
use invariants::recovers;
use invariants::tolerances::UNANSWERED_NS;
use scenarios::store::Broken;
use sim::history::Down;
use std::collections::{BTreeMap, BTreeSet};

/// An outage begins with a request that is on its way when the fault begins, or just after its end.
const NEAR_NS: u64 = 1_000_000_000;
/// Of more faults than these, none is blamed.
const FAULTS_MOST: usize = 2;

/// `None` if nothing happened as it began.
pub(super) fn of(record: &Record, broken: &Broken) -> Option<Vec<Step>> {
    let outage = outage(record, broken)?;
    let (from_ns, until_ns) = (outage.from_ns, outage.from_ns + NEAR_NS);
    let is_near = |hit: &&Hit| hit.overlaps(from_ns.saturating_sub(NEAR_NS), until_ns);
    let mut faults = Vec::from_iter(record.faults.iter().filter(is_near));
    // What began before the first failure explains it better than what followed.
    if faults.iter().any(|hit| hit.overlaps(from_ns, from_ns) && (hit.disables || hit.is_cut)) {
        faults.retain(|hit| hit.from_ns <= from_ns);
    }
    let mut steps = match faults.len() {
        ..=FAULTS_MOST => Vec::from_iter(faults.iter().map(|hit| causes::fault(hit))),
        _ => Vec::from_iter(causes::undecided(&faults)),
    };
    steps.extend(changes(record, from_ns.saturating_sub(UNANSWERED_NS)..=until_ns));
    steps.extend(exits(record, from_ns.saturating_sub(UNANSWERED_NS)..=outage.to_ns));
    // The first failed request may have been sent just before its cause.
    let at_ns = steps.iter().map(|step| step.at_ns).filter(|at_ns| *at_ns <= until_ns).max()?.max(from_ns);
    steps.push(Step { at_ns, node: None, what: What::Fails { outage, error: error(record, &outage) } });
    let heirs = faults.iter().flat_map(|hit| causes::successors(record, hit, outage.to_ns + NEAR_NS));
    let takeover = heirs.min_by_key(|step| step.at_ns);
    let leaves_peers = |hit: &&Hit| {
        let is_spared = |(_, node, _): &(u64, _, bool)| !hit.nodes.contains(node);
        causes::hits_leader(hit) && record.is_programs && record.standings.iter().any(is_spared)
    };
    let lacks_leader = takeover.is_none() && faults.iter().any(leaves_peers);
    let healed_ns = faults.iter().map(|hit| hit.to_ns).max().filter(|at_ns| *at_ns <= outage.to_ns);
    let what = What::Ends { is_over: outage.is_over, healed_ns, lacks_leader };
    steps.extend(takeover.into_iter().chain([Step { at_ns: outage.to_ns, node: None, what }]));
    Some(steps)
}

/// The outage with a request that `broken` names, or the one from which the service didn't recover in time.
fn outage(record: &Record, broken: &Broken) -> Option<Outage> {
    let requests = &record.requests;
    let all = requests.availability(requests.in_service()?, |_| true).outages;
    let named = requests.failures(0, u64::MAX).find(|failed| broken.ids.contains(&failed.id));
    let with_it = named.and_then(|failed| all.iter().rfind(|outage| outage.from_ns <= failed.sent_ns));
    let last = all.last().filter(|last| !last.is_over || last.to_ns >= record.healed_ns);
    if broken.invariant == recovers::LAW.name { last.copied() } else { with_it.copied() }
}

/// The push and the poison of this time.
fn changes(record: &Record, times_ns: std::ops::RangeInclusive<u64>) -> impl Iterator<Item = Step> {
    let pushed = record.pushes.iter().rfind(|(at_ns, ..)| times_ns.contains(at_ns));
    let first = pushed.and_then(|(.., version)| record.pushes.iter().find(|(.., own)| own == version));
    let push = first.map(|(at_ns, node, version)| Step {
        at_ns: *at_ns,
        node: Some(*node),
        what: What::Push { version: *version },
    });
    let poison = record.poison.iter().find(|(at_ns, _)| times_ns.contains(at_ns)).map(|(at_ns, request)| {
        Step { at_ns: *at_ns, node: None, what: What::Poison { request: request.clone() } }
    });
    push.into_iter().chain(poison)
}

/// The servers that end by themselves in this time, for the same reason as the first.
fn exits(record: &Record, times_ns: std::ops::RangeInclusive<u64>) -> Option<Step> {
    // Only its probe aborts a program.
    let is_own = |exit: &Exit| exit.why.is_some() || exit.cause == Down::Abort && !record.is_programs;
    let all = record.exits.all().iter().filter(|exit| is_own(exit) && times_ns.contains(&exit.at_ns));
    let first = all.clone().next()?;
    let alike = Vec::from_iter(all.filter(|exit| exit.kind == first.kind).map(|exit| exit.node));
    let others = BTreeSet::from_iter(&alike).len() - 1;
    let what = What::Exits { others, times: alike.len(), why: first.why.clone() };
    Some(Step { at_ns: first.at_ns, node: Some(first.node), what })
}

/// The commonest error of its requests.
fn error(record: &Record, outage: &Outage) -> String {
    let mut counts = BTreeMap::<String, usize>::new();
    for failed in record.requests.failures(outage.from_ns, outage.to_ns) {
        *counts.entry(failed.detail).or_default() += 1;
    }
    counts.into_iter().max_by_key(|(_, count)| *count).map(|(error, _)| error).unwrap_or_default()
}
