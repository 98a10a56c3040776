//! How many confirmed messages are lost, unless the run's story says so.

use super::analysis::{Analysis, Subject, Topic};
use super::story::{Loss, What};
use invariants::delivery::{AS_DOCUMENTED, LAW};
use scenarios::expectation::Judgement;

pub(super) fn analysis(run: &Subject<'_>) -> Analysis {
    let mut found = Analysis::new("first-loss", Topic::Harm, "Lost messages");
    let messages = run.happened.confirmations(run.plan);
    if run.plan.is_programs() {
        found.field("confirmed-messages", messages.all.len());
        found.field("lost-messages", messages.lost().count());
    }
    let Some((share, time)) = messages.share().zip(messages.time()) else { return found };
    let mut steps = run.story().into_iter().flat_map(|story| &story.steps);
    if !steps.any(|step| matches!(step.what, What::Loss(Loss { noun: "message", .. }))) {
        found.line("lost", format!("{share}{}, confirmed {time}", messages.place()));
    }
    let is_unexpected = run.summary.judgements.get(LAW.name) == Some(&Judgement::Unexpected);
    if is_unexpected && run.broken.iter().any(|one| one.shape.ends_with(AS_DOCUMENTED)) {
        let key = format!("accept = \"{}: {AS_DOCUMENTED}\"", LAW.name);
        found.line("accept", format!("if the documented loss is fine, add to `[workload]`: {key}"));
    }
    found
}
