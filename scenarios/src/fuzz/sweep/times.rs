//! The lengths of faults that several families share.

pub(super) const MILLISECOND: u64 = 1_000_000;
pub(super) const SECOND: u64 = 1_000 * MILLISECOND;

/// How long a struck node is down.
pub(super) const DOWN_NS: u64 = SECOND;
/// An outage in which replicas notice that one is gone, and fall behind.
pub(super) const LONG_NS: u64 = 4 * SECOND;
/// An outage in which most clusters elect another leader.
pub(super) const ELECTION_NS: u64 = 10 * SECOND;
/// An outage that outlasts sessions, retries and the slowest failovers.
pub(super) const ABSENCE_NS: u64 = 50 * SECOND;
/// The longest pause of TCP between two retransmissions.
pub(super) const RETRANSMISSION_NS: u64 = 120 * SECOND;
/// Time after which a sync has written some of its sectors.
pub(super) const SYNCING_NS: u64 = 50_000;
/// Time after a commit of names at which that has surely happened.
pub(super) const COMMITTED_NS: u64 = 100 * MILLISECOND;

/// The most time from each start or end of a fault to the next, in the short form of a strike.
#[derive(Clone, Copy)]
pub(super) struct Pace {
    /// During a fault: all clusters replace a leader that is cut off, and serve again.
    pub(super) fault_ns: u64,
    /// Between faults: a node starts.
    pub(super) calm_ns: u64,
}
