//! Disk space that a file has reserved and not written yet, as by `fallocate`.

use super::Content;
use std::ops::Range;

impl Content {
    /// The space that writes in `range` would allocate.
    fn holes(&self, range: Range<u64>) -> Vec<Range<u64>> {
        let chunk_bytes = self.chunk_bytes();
        // A chunk is allocated from its start.
        let mut from = range.start / chunk_bytes * chunk_bytes;
        let end = range.end.next_multiple_of(self.sector_bytes);
        let mut holes = Vec::new();
        for (number, chunk) in self.chunks.range(from / chunk_bytes..end.div_ceil(chunk_bytes)) {
            holes.push(from..number * chunk_bytes);
            from = number * chunk_bytes + self.rounded_up(chunk.held);
        }
        holes.push(from..end);
        holes.retain(|hole| !hole.is_empty());
        holes
    }

    /// Additional disk space that [`Content::reserve`] needs.
    pub(crate) fn reservation(&self, range: Range<u64>) -> u64 {
        self.holes(range).into_iter().map(|hole| self.reserved.lacks(hole)).sum()
    }

    /// Reserves space, so that writes in `range` need no more.
    pub(crate) fn reserve(&mut self, range: Range<u64>) {
        self.preallocate(range.clone());
        for hole in self.holes(range) {
            self.reserved.add(hole);
        }
    }

    /// Frees the reserved sectors within `range`.
    pub(crate) fn release(&mut self, range: Range<u64>) {
        let start = range.start.checked_next_multiple_of(self.sector_bytes).unwrap_or(u64::MAX);
        self.reserved.remove(start..range.end / self.sector_bytes * self.sector_bytes);
    }
}
