//! The story of a failure as an analysis, or else the operations that contradict each other.

use super::analysis::{Analysis, Subject, Topic};
use super::story::{self, words};
use serde_json::json;

pub(crate) const ID: &str = "story";
/// The label of the lines of a contradiction, and their maximum number.
pub(super) const EVIDENCE: &str = "evidence";
const EVIDENCE_MOST: usize = 5;
/// Maximum number of the terminal's rows for a sentence.
const ROWS_MOST: usize = 2;

pub(super) fn analysis(run: &Subject<'_>) -> Analysis {
    let mut found = Analysis::new(ID, Topic::Cause, "What happened");
    let Some(story) = run.story() else {
        let evidence = run.broken.first().filter(|one| story::is_about_values(one)).map(|one| &one.evidence);
        let labels = std::iter::once(EVIDENCE).chain(std::iter::repeat(""));
        for (label, line) in labels.zip(evidence.into_iter().flatten().take(EVIDENCE_MOST)) {
            found.short_line(label, line, 1);
        }
        return Analysis { is_only_summary: true, ..found };
    };
    let sentences = words::sentences(story, run.plan);
    for (label, sentence) in std::iter::once(ID).chain(std::iter::repeat("")).zip(&sentences) {
        found.short_line(label, sentence, ROWS_MOST);
    }
    found.lead = sentences.join(" ").strip_suffix('.').map(str::to_owned);
    let faults = Vec::from_iter(story.faults().into_iter().map(|index| &run.plan.faults[index].name));
    let field =
        json!({"harm": story.harm, "violation": story.fingerprint, "faults": faults, "sentences": sentences});
    found.field(ID, field);
    found
}
