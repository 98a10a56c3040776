//! The conditions of requests to stores with revisions, and the reasons of refusals.

use super::effects::words;
use super::fields::Show;
use super::wire::{Malformed, Wire};
use serde::{Deserialize, Serialize};

words! {
    /// What must hold for a request to succeed.
    #[non_exhaustive]
    Condition {
        /// The key doesn't exist.
        Absent = 0 "absent",
        /// The key exists.
        Present = 1 "present",
        /// The key's value is that of this revision.
        Revision = 2 "revision",
        /// The key has been overwritten this often since its creation.
        Version = 3 "version",
        /// The store has made this revision, and hasn't compacted it.
        Retained = 4 "retained",
        /// The replica has reached this revision, which the session has seen.
        Reached = 5 "reached",
        /// This lease hasn't ended.
        Lease = 6 "lease",
    }
}

impl Condition {
    /// The condition with its `key` and `number`, as a clause.
    pub fn describe(self, key: &str, number: u64) -> String {
        match self {
            Self::Absent => format!("`{key}` doesn't exist"),
            Self::Present => format!("`{key}` exists"),
            Self::Revision => format!("`{key}` was last written at revision {number}"),
            Self::Version => format!("`{key}` has version {number}"),
            Self::Retained => format!("the store has revision {number}"),
            Self::Reached => format!("the replica has reached revision {number}"),
            Self::Lease => format!("lease {number} exists"),
        }
    }
}

words! {
    /// Why a store has refused a request.
    #[non_exhaustive]
    Refusal {
        /// A condition on a key doesn't hold.
        Conflict = 0 "conflict",
        /// The revision that it needs is compacted.
        Compacted = 1 "compacted",
        /// The revision that it needs is in the future.
        Future = 2 "future",
        /// Its lease doesn't exist.
        NoLease = 3 "no-lease",
    }
}

impl Refusal {
    /// The reason as a clause.
    pub fn describe(self) -> &'static str {
        match self {
            Self::Conflict => "its condition doesn't hold",
            Self::Compacted => "its revision is compacted",
            Self::Future => "its revision is in the future",
            Self::NoLease => "its lease doesn't exist",
        }
    }
}
