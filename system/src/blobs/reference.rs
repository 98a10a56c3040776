//! How the queue's commands refer to a stored blob.

use serde::{Deserialize, Serialize};
use sim::history::Digest;

/// How long a stored blob waits for its first reference, in the queue's time.
pub const BLOB_WINDOW_NS: u64 = 60_000_000_000;

/// How far a replica had applied the log.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct AsOf {
    /// The last position.
    pub position: u64,
    /// The queue's time.
    pub clock_ns: u64,
}

impl AsOf {
    /// For an inline blob, which is in the same entry as the command and so always present.
    pub const INLINE: Self = Self { position: u64::MAX, clock_ns: u64::MAX };
}

/// A reference to a blob that a majority has stored, or that is inline.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BlobRef {
    /// Its hash.
    pub digest: Digest,
    /// A time before the first of the majority confirmed it.
    pub as_of: AsOf,
}
