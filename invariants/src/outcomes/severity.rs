//! How bad a difference is, and why.

use serde::{Deserialize, Serialize};

/// How bad a difference or a finding is, the worst first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Severity {
    /// It breaks the application's own intent.
    High,
    /// Nothing shows that it is mild.
    Medium,
    /// It couldn't be seen or decoded.
    NotJudged,
    /// It is shown to be mild.
    Low,
}

impl Severity {
    /// Its name for people.
    pub fn word(self) -> &'static str {
        match self {
            Self::High => "high",
            Self::Medium => "medium",
            Self::NotJudged => "not judged",
            Self::Low => "low",
        }
    }

    /// Whether it fails by default.
    pub fn fails(self) -> bool {
        self <= Self::Medium
    }
}

/// Why a difference has its severity, the most harmful first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Reason {
    /// Data is lost that the disk has had for long.
    LostOldData,
    /// A check that stops the second request in serial order was bypassed.
    CheckBypassed,
    /// A confirmed write is done twice.
    DoneTwice,
    /// A row lacks its file.
    MissingFile,
    /// A confirmed write is lost.
    LostWrite,
    /// Accepted work stays as it was at the fault.
    Stuck,
    /// A program ends, spins or no longer starts, for a cause that all its replicas share.
    ProgramDown,
    /// Requests that no fault has hit fail.
    OthersFail,
    /// A request succeeds that was refused for lack of rights.
    AccessGranted,
    /// An entity has a value of another.
    WrongEntity,
    /// A test or a rule of the team fails.
    TestFails,
    /// Requests fail for a callee that they can do without.
    OptionalCallee,
    /// No rule explains it.
    Unexplained,
    /// A check was bypassed, but only a time, a count, a job or a row without a sent value differs.
    SideEffect,
    /// One request causes many tries of a failing call, as when several layers retry.
    Amplified,
    /// A failed call is repeated without backoff.
    NoBackoff,
    /// A request is stored as failed, but keeps a call or an amount.
    NotUndone,
    /// A write is lost, unless the unusual words of its answer are a refusal.
    MayBeRefused,
    /// Requests fail after the rollback of a rolling deployment.
    RollbackFails,
    /// It would be mild, but the team requires otherwise.
    Required,
    /// It couldn't be seen or decoded, or the references disagree about it.
    Unseen,
    /// An answer or a log differs. The stores are graded apart.
    AnswerOnly,
    /// The application has stored that the request failed.
    RecordedFailure,
    /// The application does that without the disturbance too, or nothing promises otherwise.
    NotPromised,
    /// It is in a log, a counter of attempts, or a file without a row.
    Bookkeeping,
    /// Requests fail only while a callee is slow, and many wait for it.
    OnlyAtPeak,
    /// What releases up to 0.10.0 stored for a store that refuses zeros after a power loss.
    OtherFileSystem,
    /// An installation fails, on which no user depends yet.
    BeforeUse,
    /// The team's rollout doesn't reach its stage.
    NotReached,
    /// It takes a further event, such as a rollback or an interrupted migration.
    Conditional,
    /// Versions differ, but not in what users have sent.
    MayBeIntended,
    /// Rows keep their values, and get other keys.
    Renumbered,
    /// A retry, a later request or an expiry repairs it.
    Repaired,
    /// A correct application leaves it too, as the record of a failed attempt. It is no finding.
    Trace,
}

impl Reason {
    fn row(self) -> (Severity, &'static str) {
        use Severity::{High, Low, Medium, NotJudged};
        match self {
            Self::LostOldData => (High, "data is lost that was safely stored"),
            Self::CheckBypassed => (High, "a check that stops the second request was bypassed"),
            Self::DoneTwice => (High, "a confirmed write is doubled"),
            Self::MissingFile => (High, "a file is gone, and its row isn't"),
            Self::LostWrite => (High, "a confirmed write is lost"),
            Self::Stuck => (High, "accepted work stays stuck"),
            Self::ProgramDown => (High, "the same cause can take down every replica"),
            Self::OthersFail => (High, "requests fail although nothing is down"),
            Self::AccessGranted => (High, "a request that was denied now succeeds"),
            Self::WrongEntity => (High, "one entry gets the data of another"),
            Self::TestFails => (High, "your own test or rule fails"),
            Self::OptionalCallee => (High, "requests fail for a callee that they can do without"),
            Self::Unexplained => (Medium, "nothing shows that it is harmless"),
            Self::SideEffect => {
                (Medium, "a check was bypassed, but only a side effect of the request differs")
            }
            Self::Amplified => (Medium, "retries multiply the load on a failing service"),
            Self::NoBackoff => (Medium, "such retries keep a failing service down"),
            Self::NotUndone => (Medium, "a request that has failed keeps an effect"),
            Self::MayBeRefused => {
                (Medium, "the answer has unusual words; if they are a refusal, only its status is wrong")
            }
            Self::RollbackFails => (Medium, "a rolling deployment relies on its rollback"),
            Self::Required => (Medium, "your `require` makes this warning fail"),
            Self::Unseen => (NotJudged, "hogwash couldn't see it"),
            Self::AnswerOnly => (Low, "only an answer or a log differs"),
            Self::RecordedFailure => (Low, "the application has recorded the failure"),
            Self::NotPromised => (Low, "the application doesn't promise otherwise"),
            Self::Bookkeeping => (Low, "only a log, a job's own row or a spare file differs"),
            Self::OnlyAtPeak => (Low, "requests fail only while many wait for a slow callee"),
            Self::OtherFileSystem => (Low, "only some file systems leave that after a power loss"),
            Self::BeforeUse => (Low, "an installation fails before any user depends on it"),
            Self::NotReached => (Low, "your rollout doesn't reach this stage"),
            Self::Conditional => {
                (Low, "it takes a rollback, an interruption, or an open transaction or page")
            }
            Self::MayBeIntended => (Low, "ordinary releases do this on purpose too"),
            Self::Renumbered => (Low, "the rows keep their values"),
            Self::Repaired => (Low, "a retry, a later request or an expiry repairs it"),
            Self::Trace => (Low, "a correct application leaves such traces too"),
        }
    }

    /// The severity that it gives.
    pub fn severity(self) -> Severity {
        self.row().0
    }

    /// It as a sentence.
    pub fn words(self) -> &'static str {
        self.row().1
    }
}
