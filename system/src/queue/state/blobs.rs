//! Tracks which blobs are needed, and detects references to blobs that may be gone.
//!
//! A blob is stored before the command that refers to it is proposed. Meanwhile the last other job that needs
//! the same bytes may end, and replicas delete them. So each replica reports how far it had applied the log
//! when it stored a blob ([`AsOf`]), deletes only blobs stored before the release, and commands whose blob
//! was released since are refused. Blobs without any reference are deleted after [`BLOB_WINDOW_NS`] of the
//! queue's time, and later references refused. Inline blobs need none of this.

use super::Effect;
use crate::blobs::{AsOf, BLOB_WINDOW_NS, BlobRef};
use serde::{Deserialize, Serialize};
use sim::history::Digest;
use std::collections::{BTreeMap, VecDeque};

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Blobs {
    needed: BTreeMap<Digest, u32>,
    /// The latest release of each blob, as long as it matters.
    drops: BTreeMap<Digest, AsOf>,
    drop_order: VecDeque<(u64, Digest)>,
}

impl Blobs {
    pub(super) fn is_needed(&self, digest: Digest) -> bool {
        self.needed.contains_key(&digest)
    }

    pub(super) fn needed(&self) -> impl Iterator<Item = Digest> + '_ {
        self.needed.keys().copied()
    }

    /// Adds a reference. Returns false, without effect, if the blob may be gone.
    pub(super) fn hold(&mut self, blob: &BlobRef, clock_ns: u64, effects: &mut Vec<Effect>) -> bool {
        if let Some(count) = self.needed.get_mut(&blob.digest) {
            *count += 1;
            return true;
        }
        let dropped = self.drops.get(&blob.digest).is_some_and(|drop| drop.position > blob.as_of.position);
        let late = clock_ns.saturating_sub(blob.as_of.clock_ns) >= BLOB_WINDOW_NS;
        if dropped || late {
            return false;
        }
        self.needed.insert(blob.digest, 1);
        effects.push(Effect::Hold(blob.digest));
        true
    }

    pub(super) fn drop(&mut self, digest: Digest, now: AsOf, effects: &mut Vec<Effect>) {
        let count = self.needed.get_mut(&digest).expect("what is dropped was held");
        *count -= 1;
        if *count == 0 {
            self.needed.remove(&digest);
            self.drops.insert(digest, now);
            self.drop_order.push_back((now.clock_ns, digest));
            effects.push(Effect::Drop { digest, position: now.position });
        }
    }

    /// The number of releases that should be forgotten by now.
    pub(super) fn old_drops(&self, clock_ns: u64) -> usize {
        let times = self
            .drops
            .values()
            .map(|drop| drop.clock_ns)
            .chain(self.drop_order.iter().map(|(at_ns, _)| *at_ns));
        times.filter(|at_ns| clock_ns.saturating_sub(*at_ns) > BLOB_WINDOW_NS).count()
    }

    /// Forgets releases that are older than any valid reference.
    pub(super) fn forget_drops(&mut self, clock_ns: u64) {
        let old = |(at_ns, _): &(u64, Digest)| clock_ns.saturating_sub(*at_ns) >= BLOB_WINDOW_NS;
        while self.drop_order.front().is_some_and(old) {
            let (at_ns, digest) = self.drop_order.pop_front().expect("it was there");
            if self.drops.get(&digest).is_some_and(|drop| drop.clock_ns == at_ns) {
                self.drops.remove(&digest);
            }
        }
    }
}
