//! Causes that stay, such as a poisonous row. They may have any outcome of their own, so only their harm to others is graded.

use super::Reason;
use crate::damage::Damage;
use serde::{Deserialize, Serialize};

/// What has come before an aftermath.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Lasting {
    /// A client has sent damaged requests.
    Poison,
    /// A start of this role was interrupted.
    Start(String),
    /// So was its first start, on empty stores.
    FirstStart(String),
    /// This store has lost its last commits, and its old connections are read-only.
    Failover(String),
    /// This store has returned from a backup.
    Backup(String),
    /// Requests or jobs have piled up at this callee.
    Pile(String),
    /// One request has come many times in a row.
    Repeats,
    /// This store has lost power, and its unsynced appends have come back as zeros.
    Zeros(String),
    /// A fault has hit a steady load.
    Fault,
}

/// What goes wrong in an aftermath, and doesn't without its cause.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct Harm {
    /// Its kind.
    pub damage: Damage,
    /// The role, operation or call that suffers it.
    pub subject: String,
    /// It in words.
    pub sentence: String,
    /// Whether it was seen to end by itself.
    pub has_expired: bool,
}

impl Harm {
    pub(super) fn reason(&self, cause: &Lasting) -> Reason {
        match (cause, self.damage) {
            (Lasting::FirstStart(_), _) => Reason::BeforeUse,
            _ if self.has_expired => Reason::Repaired,
            (Lasting::Start(_) | Lasting::Fault, Damage::Lost) => Reason::LostOldData,
            (_, Damage::Crash | Damage::Spin | Damage::NoStart) => Reason::ProgramDown,
            (_, Damage::Blocked | Damage::Stuck) => Reason::Stuck,
            (_, Damage::Fails | Damage::Leak) => Reason::OthersFail,
            (_, Damage::NoTimeout) => Reason::OptionalCallee,
            (_, Damage::RetryStorm) => Reason::Amplified,
            (_, Damage::Starved | Damage::TooManyConnections) => Reason::OnlyAtPeak,
            (_, Damage::ReusedKey) => Reason::NotPromised,
            _ => Reason::Unexplained,
        }
    }
}
