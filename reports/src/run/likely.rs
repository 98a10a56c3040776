//! The fault that most likely caused a violation. That it was in the run is no evidence: the history must tie the damage to it.
//!
//! There are four ties:
//!
//! - Most lost messages were the last to be confirmed before the fault, or were confirmed during it.
//! - One of the team's own messages was on its way during the fault, or less than a second before it.
//! - A write was there before the fault, and was missing after it.
//! - A program ran until the fault ended it, and exits within 30 s of its restart, before any poison.

use super::analysis::{Analysis, Subject, Topic};
use super::failures::{self, Failure};
use super::happened::{Happened, Struck};
use super::loss::Confirmations;
use invariants::{delivery, linearizable, messages, processes, store};
use scenarios::store::Broken;
use serde_json::json;
use sim::duration_text::readable;
use sim::history::{Down, NodeIndex};
use sim::plan::Plan;
use sim::text::counted;
use std::collections::BTreeMap;

/// A fault that comes this soon after a confirmation follows it directly, whatever else was confirmed meanwhile.
const DIRECTLY_NS: u64 = 1_000_000_000;
/// A process that ends within this time has failed to start.
const START_NS: u64 = 30_000_000_000;

/// A likely cause.
pub(crate) struct Likely {
    /// Faults that began together, by their index in the plan.
    pub(crate) faults: Vec<usize>,
    /// What ties the damage to them.
    evidence: String,
    /// The node with the damage, if it is one.
    pub(crate) node: Option<NodeIndex>,
}

impl Likely {
    /// The faults and the evidence.
    fn sentence(&self, plan: &Plan, happened: &Happened) -> String {
        format!("{}, since {}", named(plan, happened, &self.faults), self.evidence)
    }
}

/// The names of `faults`, and what it did if there is one.
pub(super) fn named(plan: &Plan, happened: &Happened, faults: &[usize]) -> String {
    let names = faults.iter().filter_map(|index| Some(format!("`{}`", plan.faults.get(*index)?.name)));
    let what = match faults {
        [only] => happened.fault_in_brief(plan, *only).map(|what| format!(" ({what})")),
        _ => None,
    };
    format!("the fault {}{}", Vec::from_iter(names).join(" or "), what.unwrap_or_default())
}

pub(super) fn analysis(run: &Subject<'_>) -> Analysis {
    let mut found = Analysis::new("likely-cause", Topic::Cause, "Likely cause");
    if let Some(sentence) = first(run).map(|likely| likely.sentence(run.plan, run.happened)) {
        found.short_line("cause", format!("most likely {sentence}"), 3);
        found.lead = Some(sentence);
    }
    let entry = |one: Failure<'_>| {
        let fingerprints =
            Vec::from_iter([one.root].into_iter().chain(one.echoes).map(|one| &one.fingerprint));
        let faults = of(run.plan, run.happened, one.root).map(|likely| likely.faults).unwrap_or_default();
        let faults =
            Vec::from_iter(faults.into_iter().filter_map(|index| Some(&run.plan.faults.get(index)?.name)));
        json!({"violations": fingerprints, "likely-cause": faults})
    };
    if run.plan.is_programs() {
        let all = failures::group(&run.broken, run.happened, true);
        found.field("failures", Vec::from_iter(all.into_iter().map(entry)));
    }
    found
}

/// The likely cause of the worst violation.
pub(super) fn first(run: &Subject<'_>) -> Option<Likely> {
    of(run.plan, run.happened, run.broken.first()?)
}

/// The likely cause of `broken`, in a run of programs.
fn of(plan: &Plan, happened: &Happened, broken: &Broken) -> Option<Likely> {
    let (law, confirmed) = (broken.invariant.as_str(), happened.confirmations(plan));
    if !plan.is_programs() {
        None
    } else if law == delivery::LAW.name && broken.ids.iter().any(|id| confirmed.find_lost(*id).is_some()) {
        // If a queue stays idle through several faults, the one that follows directly counts.
        [u64::MAX, DIRECTLY_NS].into_iter().find_map(|within_ns| of_messages(happened, &confirmed, within_ns))
    } else if law == messages::LAW.name {
        let hops = happened.hops.times(broken)?;
        let is_near =
            |fault: &Struck<'_>| hops.iter().any(|at_ns| fault.overlaps(*at_ns, at_ns + DIRECTLY_NS));
        let evidence = format!("no other came within {} after a hop of that message", readable(DIRECTLY_NS));
        Some(Likely { faults: alone(happened.struck().filter(is_near))?, evidence, node: None })
    } else if [store::LAW.name, linearizable::LAW.name].contains(&law) {
        let damage = happened.dated(broken, None)?;
        let [from, to] = [damage.from_ns, damage.to_ns].map(readable);
        let evidence =
            format!("a write was there at {from} and missing at {to}, with no other fault between");
        let faults = alone(happened.struck().filter(|fault| fault.overlaps(damage.from_ns, damage.to_ns)))?;
        Some(Likely { faults, evidence, node: None })
    } else if law == processes::LAW.name {
        of_exit(plan, happened, broken.at_ns)
    } else {
        None
    }
}

/// The indices of `faults`, if there are some, and all began at one time.
fn alone<'a>(faults: impl Iterator<Item = Struck<'a>>) -> Option<Vec<usize>> {
    let faults = Vec::from_iter(faults);
    let first_ns = faults.first()?.from_ns;
    faults.iter().all(|one| one.from_ns == first_ns).then(|| faults.iter().map(|one| one.index).collect())
}

/// A fault takes the messages that were confirmed last before it, or during it. So each series of lost messages points to the faults
/// between its end and the next message that is kept, if they come `within_ns` of its end.
fn of_messages(happened: &Happened, messages: &Confirmations, within_ns: u64) -> Option<Likely> {
    let mut all = Vec::from_iter(&messages.all);
    all.sort_by_key(|one| &one.queue);
    let mut taken: BTreeMap<usize, usize> = BTreeMap::new();
    for queue in all.chunk_by(|one, other| one.queue == other.queue) {
        let mut series =
            queue.chunk_by(|one, other| one.missed_ns.is_some() == other.missed_ns.is_some()).peekable();
        while let Some(one) = series.next() {
            let Some((last, missed_ns)) = one.last().and_then(|last| Some((last, last.missed_ns?))) else {
                continue;
            };
            let next_ns = series
                .peek()
                .map_or(missed_ns, |kept| kept[0].at_ns)
                .clamp(last.at_ns + DIRECTLY_NS, last.at_ns.saturating_add(within_ns));
            for fault in happened.struck().filter(|fault| fault.overlaps(last.at_ns, next_ns)) {
                *taken.entry(fault.index).or_default() += one.len();
            }
        }
    }
    let lost = messages.lost().count();
    let most = taken.values().copied().max().filter(|most| 2 * most > lost)?;
    let faults = alone(happened.struck().filter(|fault| taken.get(&fault.index) == Some(&most)))?;
    let which = match most {
        1 => "the lost message was".to_owned(),
        _ if most == lost => format!("all {lost} lost messages were"),
        _ => format!("{most} of the {} were", counted(lost, "lost message")),
    };
    let evidence = format!("{which} the last to be confirmed before it, or confirmed during it");
    Some(Likely { faults, evidence, node: None })
}

/// A program that ran until a fault ended it, and then fails to start.
fn of_exit(plan: &Plan, happened: &Happened, at_ns: u64) -> Option<Likely> {
    let all = happened.exits.all();
    let index = all.iter().position(|exit| exit.at_ns == at_ns && exit.why.is_some())?;
    let exit = &all[index];
    let before = all[..index].iter().rfind(|earlier| earlier.node == exit.node)?;
    let is_ordered = matches!(before.cause, Down::Crash | Down::PowerLoss | Down::Stop);
    (is_ordered && at_ns - exit.booted_ns <= START_NS && !happened.has_poison(exit.booted_ns..=at_ns))
        .then_some(())?;
    let hits = |fault: &Struck<'_>| fault.nodes.contains(&exit.node) && fault.overlaps(before.at_ns, at_ns);
    let (name, lived) = (&plan.nodes.get(exit.node.0 as usize)?.name, readable(at_ns - exit.booted_ns));
    let evidence = format!("{name} ran until then, and ends {lived} after its restart");
    Some(Likely { faults: alone(happened.struck().filter(hits))?, evidence, node: Some(exit.node) })
}
