//! What the clients of stores with revisions record beside their data, and their wait for leases to expire.

use super::Trouble;
use super::patience::Patience;
use super::settings::{Endpoint, Settings};
use sim::history::{Condition, Fact, Id, Version};
use sim::node::record;
use sim::time::Instant;
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// The final reads wait for leases up to this length.
const SHORT_LEASE: Duration = Duration::from_secs(10);

#[derive(Default)]
struct Shared {
    /// The recorded counts of overwrites, with their keys and revisions.
    counts: BTreeSet<(String, u64, u64)>,
    /// By key, its short lease and the length of that.
    expiring: BTreeMap<String, (u64, Duration)>,
    /// By replica, since when the final reads have waited for such keys.
    waits: BTreeMap<String, (Instant, Patience)>,
}

thread_local! {
    /// Each world has its own thread.
    static SHARED: RefCell<Shared> = RefCell::default();
}

/// The start of request `id`.
pub(super) fn invocation(id: Id, endpoint: &Endpoint, request: impl Into<String>) -> Fact {
    Fact::Invoke { id, replica: endpoint.node.clone(), request: request.into() }
}

/// Records the error of request `id`, if `answer` is one.
pub(super) fn noting<T>(id: Id, answer: Result<T, Trouble>) -> Result<T, Trouble> {
    answer.inspect_err(|trouble| record(Fact::Return { id, error: trouble.why().to_owned() }))
}

/// Records that request `id` has ended without an error.
pub(super) fn done(id: Id) {
    record(Fact::Return { id, error: String::new() });
}

/// Records that request `id` writes nothing, and must see all that has happened before it.
pub(super) fn propose_read(id: Id) {
    record(Fact::Propose { id, puts: String::new(), deletes: String::new(), lease: 0 });
}

pub(super) fn require(id: Id, condition: Condition, key: &str, number: u64) {
    record(Fact::Require { id, condition, key: key.to_owned(), number });
}

/// Records how often read `id` says that a key was overwritten, unless another has said the same.
pub(super) fn count(id: Id, found: &Version, version: u64) {
    let (key, revision) = (found.key.clone(), found.revision);
    if SHARED.with_borrow_mut(|shared| shared.counts.insert((key.clone(), revision, version))) {
        record(Fact::Stat { id, key, revision, version });
    }
}

/// The store must delete `key` when `lease` has run out after `length`. Returns whether the final reads wait for that.
pub(super) fn expect_expiry(key: &str, lease: u64, length: Duration) -> bool {
    let is_short = length <= SHORT_LEASE;
    if is_short {
        SHARED.with_borrow_mut(|shared| shared.expiring.insert(key.to_owned(), (lease, length)));
    }
    is_short
}

/// The facts for those of a replica's final `versions` that should have expired. A new leader starts each lease anew, so the wait
/// begins with the replica's first final read. They are late after twice the lease and `workload.converge`.
///
/// # Errors
/// While that wait isn't over.
pub(super) fn lapses(replica: &str, versions: &[Version], settings: &Settings) -> Result<Vec<Fact>, Trouble> {
    SHARED.with_borrow_mut(|Shared { expiring, waits, .. }| {
        let left = Vec::from_iter(versions.iter().filter_map(|version| expiring.get(&version.key).copied()));
        let Some(due) = left.iter().map(|(_, length)| *length * 2).max() else {
            if let Some((_, patience)) = waits.remove(replica) {
                patience.record(&format!("the leases expired on {replica}"), patience.late_by());
            }
            return Ok(Vec::new());
        };
        let (begun, patience) = waits.entry(replica.to_owned()).or_insert_with(|| {
            sim::stack::prolong_drain(due + settings.converge);
            (Instant::now(), Patience::new(settings))
        });
        let waited = begun.elapsed();
        if waited < due || !patience.is_spent(waited.saturating_sub(due)) {
            return Err(Trouble::unavailable("a lease hasn't expired yet"));
        }
        let waited_ns = u64::try_from(waited.as_nanos()).unwrap_or(u64::MAX);
        Ok(left.into_iter().map(|(lease, _)| Fact::Lapse { lease, waited_ns }).collect())
    })
}
