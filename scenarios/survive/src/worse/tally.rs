//! The answer to "does it make anything worse?", and what it rests on.

use crate::answer::Answer;
use serde::{Deserialize, Serialize};
use sim::text::counted;
use std::collections::{BTreeMap, BTreeSet};

/// Whether a change makes anything worse.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Verdict {
    /// A new harm fails it.
    Yes,
    /// None does, in the questions that were asked.
    No,
    /// No question was judged, or an error has ended them.
    #[default]
    NotKnown,
}

/// That answer, as JSON has it.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", default)]
pub struct Tally {
    /// The answer.
    pub answer: Verdict,
    /// That of the worst failure.
    pub headline: Option<String>,
    /// The IDs of the questions that the new version was asked.
    pub asked: Vec<String>,
    /// The number of those that aren't wholly judged.
    pub not_judged: usize,
    /// The new places that only the team can judge, in words, each with the first question that has shown it.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub doubts: BTreeMap<String, String>,
    /// The fields whose numbers aren't compared, since they differ between runs without faults.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub masked: BTreeSet<String>,
    /// The number of those whose harm the old version has too.
    pub known: usize,
    /// The number of those that have lost a part of their harm. Where none is left, the old version isn't asked.
    pub removed: usize,
    /// The number of those whose new harm the rules file accepts.
    pub accepted: usize,
    /// The lines that have accepted harm.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub accepted_by: Vec<judge::change::Accepted>,
    /// The number of further questions that the change touches.
    pub left: usize,
    /// The number of those that are left out since both versions must come out of them alike.
    #[serde(skip_serializing_if = "is_zero")]
    pub skipped: usize,
    /// Why questions weren't asked.
    pub obstacle: Option<String>,
    /// Whether that is a limit or an error.
    pub is_cut_short: bool,
}

fn is_zero(count: &usize) -> bool {
    *count == 0
}

impl Tally {
    /// The question.
    pub const QUESTION: &str = "Does it make anything worse?";

    /// That of a change which isn't asked.
    pub fn unasked(why: &str) -> Self {
        Self { obstacle: Some(why.to_owned()), ..Self::default() }
    }

    /// This one, which a limit or an error has ended.
    pub fn cut_short(self, why: &str) -> Self {
        Self { obstacle: Some(why.to_owned()), is_cut_short: true, ..self }
    }

    pub(super) fn note(&mut self, answers: &[Answer]) {
        let worst = crate::finding::findings(answers).into_iter().find(|finding| finding.severity.fails());
        self.headline = worst.map(|finding| finding.headline);
        self.answer = match self.headline {
            Some(_) => Verdict::Yes,
            None if self.obstacle.is_none() && self.asked.len() > self.not_judged => Verdict::No,
            None => Verdict::NotKnown,
        };
    }

    /// Whether a "yes" holds only for single requests without faults.
    pub fn is_open(&self) -> bool {
        self.answer == Verdict::NotKnown && (self.obstacle.is_some() || self.left + self.not_judged > 0)
    }

    /// The answer, for a reader.
    pub fn words(&self) -> String {
        let asked = counted(self.asked.len(), "question");
        let first = match (self.answer, &self.obstacle) {
            (Verdict::Yes, _) => format!("yes, after {asked} about faults and load"),
            (Verdict::No, _) => format!("not in {asked} about faults and load, on small tables"),
            (Verdict::NotKnown, Some(why)) => format!("not judged: {}", crate::logs::short(why)),
            (Verdict::NotKnown, None) if self.is_open() => "not judged".to_owned(),
            (Verdict::NotKnown, None) => {
                "not judged: no fault or race fits what the requests reach of it".to_owned()
            }
        };
        let counts = [
            (self.known, "with harm that the old version has too"),
            (self.removed, "with less harm than before"),
            (self.accepted, "accepted"),
            (self.not_judged, "not judged"),
            (self.skipped, "skipped, since both versions take the same steps at a stop or a power loss"),
            (self.left - self.skipped, "more with `--all`"),
        ];
        counts
            .iter()
            .filter(|(count, _)| *count > 0)
            .fold(first, |text, (count, what)| format!("{text}; {count} {what}"))
    }
}
