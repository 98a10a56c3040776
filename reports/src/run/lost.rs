//! How many confirmed messages are lost, and the trail of one.

use super::analysis::{Analysis, Subject, Topic};
use super::loss::Trail;
use invariants::delivery::{AS_DOCUMENTED, LAW};
use scenarios::expectation::Judgement;

pub(super) fn analysis(run: &Subject<'_>) -> Analysis {
    let mut found = Analysis::new("first-loss", Topic::Harm, "A lost message");
    let messages = run.happened.confirmations(run.plan);
    if run.plan.is_programs() {
        found.field("confirmed-messages", messages.all.len());
        found.field("lost-messages", messages.lost().count());
    }
    let (Some(share), Some(time), Some(first)) =
        (messages.share(), messages.time(), messages.shown(&run.broken))
    else {
        return found;
    };
    found.line("lost", format!("{share}{}, confirmed {time}", messages.place()));
    let trail = Trail::of(first, &run.happened.messages);
    // Otherwise its violation tells as much.
    if !trail.sightings.is_empty() {
        found.line("trail", trail.sentence());
    }
    let is_unexpected = run.summary.judgements.get(LAW.name) == Some(&Judgement::Unexpected);
    if is_unexpected && run.broken.iter().any(|one| one.shape.ends_with(AS_DOCUMENTED)) {
        let key = format!("accept = \"{}: {AS_DOCUMENTED}\"", LAW.name);
        found.line("accept", format!("if the documented loss is fine, add to `[workload]`: {key}"));
    }
    found.lead = Some(trail.sentence());
    found
}
