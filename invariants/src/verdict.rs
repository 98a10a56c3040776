//! Verdicts and violations.

use serde::{Deserialize, Serialize};
use sim::history::Id;
use std::fmt;
use std::str::FromStr;
use thiserror::Error;

/// A law's verdict on a run.
///
/// ```
/// use hogwash_invariants::Verdict;
///
/// assert_eq!("beyond-design".parse(), Ok(Verdict::BeyondDesign));
/// assert_eq!(Verdict::NotExercised.to_string(), "not-exercised");
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Verdict {
    /// The law held.
    Held,
    /// Broken, although the faults were within what the design must survive: a bug.
    Violated,
    /// Broken by more faults than the design promises to survive.
    BeyondDesign,
    /// The run ended too early, or the search ran out of budget.
    Undecided,
    /// Nothing in this run could have broken it.
    NotExercised,
}

impl Verdict {
    /// All verdicts.
    pub const ALL: [Self; 5] =
        [Self::Held, Self::Violated, Self::BeyondDesign, Self::Undecided, Self::NotExercised];

    /// Its name.
    pub fn word(self) -> &'static str {
        match self {
            Self::Held => "held",
            Self::Violated => "violated",
            Self::BeyondDesign => "beyond-design",
            Self::Undecided => "undecided",
            Self::NotExercised => "not-exercised",
        }
    }
}

impl fmt::Display for Verdict {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.pad(self.word())
    }
}

/// Not a verdict.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("`{0}` isn't a verdict: use `held`, `violated`, `beyond-design`, `undecided`, `not-exercised`")]
pub struct UnknownVerdict(String);

impl FromStr for Verdict {
    type Err = UnknownVerdict;

    fn from_str(word: &str) -> Result<Self, UnknownVerdict> {
        Self::ALL
            .into_iter()
            .find(|verdict| verdict.word() == word)
            .ok_or_else(|| UnknownVerdict(word.to_owned()))
    }
}

/// What waits in a backlog that wasn't cleared in time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Backlog {
    /// Only requests without an answer.
    Requests,
    /// Acknowledged jobs that aren't done, and perhaps requests too.
    Jobs,
}

/// A violation.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct Violation {
    /// When it became certain, in nanoseconds of true time.
    pub at_ns: u64,
    /// What is wrong, for people, with numbers and names.
    pub message: String,
    /// What is wrong, without numbers, names and times: equal for equal bugs.
    pub shape: String,
    /// The requests in the evidence.
    pub ids: Vec<Id>,
    /// Events that show it, one per line. If truncated, the last line says so.
    pub evidence: Vec<String>,
    /// What waits, if it is about a backlog. Both kinds have one shape.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub backlog: Option<Backlog>,
}

/// How the message of a violation with several victims ends.
const MORE_LIKE_IT: &str = " more like it";

impl Violation {
    /// The number of requests, messages or events that show it.
    pub fn victims(&self) -> u64 {
        let others = || self.message.strip_suffix(MORE_LIKE_IT)?.rsplit_once("; ")?.1.parse::<u64>().ok();
        1 + others().unwrap_or(0)
    }
}

/// A law's result before it is graded by the faults that happened.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Outcome {
    /// Violations.
    pub violations: Vec<Violation>,
    /// How often something happened that could have broken the law.
    pub exercised: u64,
    /// Why the result is unknown, if it is.
    pub unknown: Option<String>,
}

/// A law's final result.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct Finding {
    /// The verdict.
    pub verdict: Verdict,
    /// Violations; empty unless the verdict is `violated` or `beyond-design`.
    pub violations: Vec<Violation>,
    /// How often something happened that could have broken the law.
    pub exercised: u64,
    /// Reason for any other verdict than `held` and `violated`: which bound was exceeded, what is unknown, or
    /// what would have had to happen. With `held`, the law's [remark](crate::Invariant::remark).
    pub because: Option<String>,
}

/// Violations of one law, grouped by shape, so that one bug with a thousand victims is one violation.
#[derive(Debug, Default)]
pub(crate) struct Violations(Vec<Gathered>);

#[derive(Debug)]
struct Gathered {
    violation: Violation,
    victims: usize,
    /// Number of victims with evidence.
    shown: usize,
}

/// Maximum lines of evidence per violation.
const EVIDENCE_LINES: usize = 40;

impl Violations {
    /// Adds a victim of `shape`; only the first one's `message` is kept.
    pub(crate) fn add(&mut self, at_ns: u64, shape: &str, id: Option<Id>, message: String, evidence: String) {
        self.add_all(at_ns, shape, id, message, vec![evidence]);
    }

    /// Adds a victim that takes several events to explain.
    pub(crate) fn add_all(
        &mut self,
        at_ns: u64,
        shape: &str,
        ids: impl IntoIterator<Item = Id>,
        message: String,
        evidence: Vec<String>,
    ) {
        match self.0.iter_mut().find(|one| one.violation.shape == shape) {
            Some(known) => {
                known.victims += 1;
                if known.violation.evidence.len() + evidence.len() <= EVIDENCE_LINES {
                    known.shown += 1;
                    known.violation.evidence.extend(evidence);
                    known.violation.ids.extend(ids);
                }
            }
            None => {
                let (shape, ids) = (shape.to_owned(), ids.into_iter().collect());
                let violation = Violation { at_ns, message, shape, ids, evidence, backlog: None };
                self.0.push(Gathered { violation, victims: 1, shown: 1 });
            }
        }
    }

    /// Notes what waits in the violation of `shape`.
    pub(crate) fn set_backlog(&mut self, shape: &str, backlog: Backlog) {
        let own = self.0.iter_mut().filter(|one| one.violation.shape == shape);
        own.for_each(|one| one.violation.backlog = Some(backlog));
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Whether there is none of another shape.
    pub(crate) fn are_all(&self, shape: &str) -> bool {
        self.0.iter().all(|one| one.violation.shape == shape)
    }

    /// The violations, with the number of further victims.
    pub(crate) fn into_vec(self) -> Vec<Violation> {
        let summary = |Gathered { mut violation, victims, shown }: Gathered| {
            if victims > 1 {
                violation.message = format!("{}; {}{MORE_LIKE_IT}", violation.message, victims - 1);
            }
            if victims > shown {
                violation.evidence.push(format!("{} more are not shown", victims - shown));
            }
            violation
        };
        self.0.into_iter().map(summary).collect()
    }
}
