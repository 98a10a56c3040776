//! The way of one of the team's own messages that was lost, doubled or stuck.

use super::analysis::{Analysis, Block, Subject, Topic};
use invariants::messages;
use scenarios::store::Broken;

/// The flow, the hops and the cure, if `broken` is about such a message.
pub(crate) fn story(broken: &Broken) -> &[String] {
    if broken.invariant == messages::LAW.name { &broken.evidence } else { &[] }
}

/// The summary tells of the first, and the details of one for each cause.
pub(crate) fn analysis(run: &Subject<'_>) -> Analysis {
    let mut analysis = Analysis::new("hops", Topic::Harm, "The hops of the message");
    for (index, broken) in run.broken.iter().filter(|broken| !story(broken).is_empty()).enumerate() {
        let labels = std::iter::once("hops").chain(std::iter::repeat(""));
        for (label, line) in labels.zip(story(broken)).filter(|_| index == 0) {
            analysis.line(label, line);
        }
        analysis.details.extend([Block::Text(broken.message.clone()), Block::Code(story(broken).to_vec())]);
    }
    analysis
}
