//! What limits a "yes".

use serde::{Deserialize, Serialize};

/// One limit of the answer "it can roll out".
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "kebab-case", rename_all_fields = "kebab-case")]
pub enum Qualification {
    /// It would fail if the old version served during the rollout.
    NeedsDowntime,
    /// The team stops the old version first, so nothing else is tried.
    PlannedDowntime,
    /// There is no smoke test, so only migrations and starts are judged.
    UpgradeOnly,
    /// No service runs the migrations, and the guessed command doesn't work.
    Unmigrated,
    /// No question about faults and load was judged.
    WithoutFaults,
    /// None of the changed lines has run.
    NotReached,
    /// Files have changed, and none has a line that is measured.
    NotMeasured,
    /// The change removes or alters a condition at which the requests aren't seen to go both ways.
    OneSided,
    /// The change adds a place that only the team can judge.
    NotJudged,
    /// The rules file accepts a difference.
    Accepted,
    /// The named branch has later commits that change a service, and the old version lacks them.
    MergeBase {
        /// As the team has named it.
        branch: String,
    },
    /// The platform's files have changed, and none of its own tools has read them.
    Unvalidated {
        /// What would check them.
        command: String,
    },
}

impl Qualification {
    /// The words that follow "yes, ", and a sentence that says what to do.
    fn words(&self) -> (String, Option<String>) {
        let (limit, advice) = match self {
            Self::NeedsDowntime => (
                "with downtime".to_owned(),
                Some("The old version must stop first; if yours keeps serving, say `rollout: rolling`"),
            ),
            Self::PlannedDowntime => ("with the downtime of `rollout: downtime`".to_owned(), None),
            Self::WithoutFaults => ("for single requests without faults".to_owned(), None),
            Self::Unmigrated => (
                "without its migrations".to_owned(),
                Some("To judge migrations, add a service that runs them"),
            ),
            Self::UpgradeOnly => (
                "for the upgrade itself".to_owned(),
                Some(
                    "To judge requests and data too, record a visit with `hogwash record --proxy`, or name a smoke test in `traffic` or `description`",
                ),
            ),
            Self::NotReached => {
                ("but no changed line ran".to_owned(), Some("Add requests until `record --from` lists none"))
            }
            Self::NotMeasured => {
                ("but it isn't measured whether the changed files were used".to_owned(), None)
            }
            Self::OneSided => ("but a changed condition isn't tested both ways".to_owned(), None),
            Self::NotJudged => ("but a new difference isn't judged".to_owned(), None),
            Self::Accepted => ("with what your rules file accepts".to_owned(), None),
            Self::MergeBase { branch } => {
                let advice = format!(
                    "{branch} has later commits that change a service: merge them, or compare with `--from {branch}~0`"
                );
                return (format!("from the merge base with {branch}"), Some(advice));
            }
            Self::Unvalidated { command } => {
                let advice = format!("hogwash knows only some of its rules, and `{command}` checks all");
                return ("if the platform accepts the changed files".to_owned(), Some(advice));
            }
        };
        (limit, advice.map(str::to_owned))
    }
}

/// `answer` with all limits of its `scope`, and then the advice.
pub(crate) fn qualified(answer: &str, scope: &[Qualification]) -> String {
    let (limits, advice): (Vec<_>, Vec<_>) = scope.iter().map(Qualification::words).unzip();
    let limited = limits.iter().fold(answer.to_owned(), |text, limit| text + ", " + limit);
    advice.into_iter().flatten().fold(limited, |text, sentence| text + ". " + &sentence)
}
