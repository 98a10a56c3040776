//! A set of offsets in a file.

use std::collections::BTreeMap;
use std::ops::Range;

/// Disjoint ranges of offsets in a file.
#[derive(Default)]
pub(super) struct Ranges {
    /// The end of each range, by its start.
    ends: BTreeMap<u64, u64>,
    bytes: u64,
}

impl Ranges {
    pub(super) fn bytes(&self) -> u64 {
        self.bytes
    }

    /// The ranges that overlap `range`.
    fn overlapping(&self, range: Range<u64>) -> impl Iterator<Item = Range<u64>> {
        let earlier = self.ends.range(..range.end).rev().map(|(start, end)| *start..*end);
        earlier.take_while(move |found| found.end > range.start && !range.is_empty())
    }

    /// Number of bytes in `range` that it doesn't have.
    pub(super) fn lacks(&self, range: Range<u64>) -> u64 {
        let common = |found: Range<u64>| found.end.min(range.end) - found.start.max(range.start);
        range.end - range.start - self.overlapping(range.clone()).map(common).sum::<u64>()
    }

    pub(super) fn contains(&self, offset: u64) -> bool {
        self.overlapping(offset..offset + 1).next().is_some()
    }

    /// Adds `range`, and joins it with its neighbours.
    pub(super) fn add(&mut self, range: Range<u64>) {
        if self.lacks(range.clone()) == 0 {
            return;
        }
        let touched = self.overlapping(range.start.saturating_sub(1)..range.end + 1);
        let joined = touched.fold(range, |all, found| all.start.min(found.start)..all.end.max(found.end));
        self.remove(joined.clone());
        self.insert(joined);
    }

    pub(super) fn remove(&mut self, range: Range<u64>) {
        if self.bytes == 0 {
            return;
        }
        for found in self.overlapping(range.clone()).collect::<Vec<_>>() {
            self.ends.remove(&found.start);
            self.bytes -= found.end - found.start;
            self.insert(found.start..range.start);
            self.insert(range.end..found.end);
        }
    }

    /// Adds a range that overlaps no other.
    fn insert(&mut self, range: Range<u64>) {
        if !range.is_empty() {
            self.bytes += range.end - range.start;
            self.ends.insert(range.start, range.end);
        }
    }
}
