//! The books of an application's rehearsal: what keeps its answer from being "yes", and the lines that accept that.

use super::Whole;
use crate::change::Rehearsal;
use invariants::books::UNJUDGED;
use judge::change::{Accepted, Answer, accept_line, fingerprint, with_fingerprint, without_numbers};
use sim::text::harmless;

/// The line of the rules file that accepts the gap of `answer`, with its fingerprint and without. Only time cures a late one.
fn lines(answer: &Answer) -> Option<[String; 2]> {
    let why = answer.unjudged.as_ref().filter(|_| !crate::change::is_late(answer))?;
    let line = accept_line(UNJUDGED, &answer.question.id);
    Some([with_fingerprint(&line, &fingerprint(&without_numbers(why))), line])
}

impl Rehearsal {
    /// Closes the gaps that these `accepted` lines name.
    pub(super) fn waive(&mut self, accepted: &[String]) {
        for answer in &self.answers {
            if let Some(line) = lines(answer).into_iter().flatten().find(|line| accepted.contains(line)) {
                let subject = answer.question.text.clone();
                self.accepted.push(Accepted { line, subject, what: "not judged".to_owned() });
                self.waived.insert(answer.question.id.clone());
            }
        }
    }
}

impl Whole {
    /// Each gap with its reason, and the line that accepts it. Empty if there is none, or if `--only` has chosen the questions.
    pub fn complaint(&self) -> Vec<String> {
        let (rehearsal, mut all) = (self.rehearsal(), self.books.complaint());
        for answer in rehearsal.gaps().filter(|_| self.staged.change.only.is_empty()) {
            let why = answer.unjudged.as_deref().unwrap_or_default();
            all.push(format!("not judged: {}: {why}", answer.question.text));
            all.push(match lines(answer) {
                Some([line, _]) => format!("  to accept that, add to the rules file: {line}"),
                None => "  cure: the same command continues".to_owned(),
            });
        }
        all.iter().map(|line| harmless(line)).collect()
    }
}
