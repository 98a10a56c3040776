//! The fault that most likely caused a violation. That it was in the run is no evidence: the history must tie the damage to it.
//!
//! There are three ties:
//!
//! - The [story](super::story) of a value blames it.
//! - One of the team's own messages was on its way during the fault, or less than a second before it.
//! - A program ran until the fault ended it, and exits within 30 s of its restart, before any poison.

use super::analysis::{Analysis, Subject, Topic};
use super::failures::{self, Failure};
use super::happened::{Happened, Struck};
use super::story::{self, Story};
use invariants::{messages, processes};
use scenarios::store::Broken;
use serde_json::json;
use sim::duration_text::readable;
use sim::history::{Down, NodeIndex};
use sim::plan::Plan;
use std::collections::BTreeSet;

/// A fault that comes this soon after a hop follows it directly.
const DIRECTLY_NS: u64 = 1_000_000_000;
/// A process that ends within this time has failed to start.
const START_NS: u64 = 30_000_000_000;

/// A likely cause.
pub(crate) struct Likely {
    /// The faults, by their index in the plan.
    pub(crate) faults: Vec<usize>,
    /// What ties the damage to them, unless a story tells that.
    evidence: Option<String>,
    /// The node with the damage, if it is one.
    pub(crate) node: Option<NodeIndex>,
}

impl Likely {
    /// The faults and the evidence.
    fn sentence(&self, plan: &Plan, happened: &Happened) -> Option<String> {
        Some(format!("{}, since {}", named(plan, happened, &self.faults), self.evidence.as_ref()?))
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
    if let Some(sentence) = first(run).and_then(|likely| likely.sentence(run.plan, run.happened)) {
        found.short_line("cause", format!("most likely {sentence}"), 3);
        found.lead = Some(sentence);
    }
    let entry = |one: Failure<'_>| {
        let fingerprints =
            Vec::from_iter([one.root].into_iter().chain(one.echoes).map(|one| &one.fingerprint));
        let faults = of(run, one.root).map(|likely| likely.faults).unwrap_or_default();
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
    of(run, run.broken.first()?)
}

/// The roles in which the harm was done: that of the story, or else those that the likely cause has hit.
pub(crate) fn roles<'a>(run: &Subject<'a>) -> BTreeSet<&'a str> {
    let hit = || {
        let Some(Likely { faults, node, .. }) = first(run) else { return Vec::new() };
        let hits = run.happened.struck().filter(|fault| faults.contains(&fault.index));
        // A partition doesn't tell which of its sides is to blame.
        let own = hits.filter(|fault| run.plan.faults[fault.index].inject.links().is_none());
        node.map_or_else(|| own.flat_map(|fault| fault.nodes).copied().collect(), |node| vec![node])
    };
    let nodes = run.story().and_then(Story::culprit).map_or_else(hit, |node| vec![node]);
    nodes.iter().filter_map(|node| Some(run.plan.nodes.get(node.0 as usize)?.role.as_str())).collect()
}

/// The likely cause of `broken`, in a run of programs.
fn of(run: &Subject<'_>, broken: &Broken) -> Option<Likely> {
    let (plan, happened, law) = (run.plan, run.happened, broken.invariant.as_str());
    if !plan.is_programs() {
        None
    } else if story::is_about_values(broken) {
        let faults = Story::of(run.record()?, broken)?.faults();
        (!faults.is_empty()).then_some(Likely { faults, evidence: None, node: None })
    } else if law == messages::LAW.name {
        let hops = happened.hops.times(broken)?;
        let is_near =
            |fault: &Struck<'_>| hops.iter().any(|at_ns| fault.overlaps(*at_ns, at_ns + DIRECTLY_NS));
        let evidence = format!("no other came within {} after a hop of that message", readable(DIRECTLY_NS));
        Some(Likely {
            faults: alone(happened.struck().filter(is_near))?,
            evidence: Some(evidence),
            node: None,
        })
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
    Some(Likely {
        faults: alone(happened.struck().filter(hits))?,
        evidence: Some(evidence),
        node: Some(exit.node),
    })
}
