//! The blocks and the length of a file on ext4 and XFS.
//!
//! A write into a block that has data on the medium happens in place. Any other block becomes part of the file only with a
//! commit of the journal. The journal can get a length before the data, which then reads as zeros after a power loss.

use super::ranges::Ranges;
use super::{Content, Length, Unsynced, Version, index};
use crate::simulated::disk::FileSystem;
use std::ops::Range;

/// The default size of a block.
const BLOCK_BYTES: u64 = 4096;

/// What the file system knows of a file.
#[derive(Default)]
pub(super) struct Blocks {
    /// The blocks that are written in place.
    placed: Ranges,
    /// The blocks of `fallocate`. They read as zeros until a commit says that they have data.
    preallocated: Ranges,
    /// The length that is on its way to the medium: `i_disksize` in ext4, `i_disk_size` in XFS.
    known_bytes: u64,
    /// The last change that made the file shorter.
    last_cut: u64,
}

/// A length in the journal, which the next commit makes durable.
pub(crate) struct Resize {
    length: Length,
    /// Whether the data beyond it is removed.
    is_cut: bool,
    /// The sectors that are written before that commit.
    written: Vec<(u64, Version)>,
}

impl Content {
    /// What the journal gets after a truncation or extension from `old_bytes`, as in `ext4_setattr` and `xfs_setattr_size`.
    pub(crate) fn journal_resize(&mut self, old_bytes: u64) -> Option<Resize> {
        let (new_bytes, known_bytes) = (self.length.bytes, self.blocks.known_bytes);
        let written = match self.file_system {
            FileSystem::Posix => return None,
            FileSystem::Ext4 => {
                self.was_truncated |= new_bytes == 0;
                self.partial_block(old_bytes.min(new_bytes)).unwrap_or_default()
            }
            FileSystem::Xfs => {
                self.was_truncated |= new_bytes < old_bytes;
                let has_appends = known_bytes < old_bytes.min(new_bytes);
                if has_appends { self.whole_blocks(known_bytes..new_bytes) } else { 0..0 }
            }
        };
        (new_bytes != old_bytes).then(|| self.resize(new_bytes, new_bytes < old_bytes, written))
    }

    /// What the journal gets after a write at `offset` to a file of `old_bytes`. ext4 doesn't wait for the data of an append
    /// that needs no new block: see `ext4_da_should_update_i_disksize`.
    pub(crate) fn journal_write(&mut self, old_bytes: u64, offset: u64) -> Option<Resize> {
        if self.file_system != FileSystem::Ext4 || self.length.bytes == old_bytes {
            return None;
        }
        let last = self.partial_block(old_bytes)?;
        let bytes = if offset < last.end { self.length.bytes.min(last.end) } else { self.blocks.known_bytes };
        // It writes the block in which it clears a gap.
        Some(self.resize(bytes, false, if offset > old_bytes { last } else { 0..0 }))
    }

    /// What the journal gets when the data begins to be written. ext4 sets the length at once, so a commit can come before
    /// the data arrives: see `mpage_map_and_submit_extent`.
    pub(crate) fn journal_submission(&mut self) -> Option<Resize> {
        let grows = self.file_system == FileSystem::Ext4 && self.blocks.known_bytes < self.length.bytes;
        grows.then(|| self.resize(self.length.bytes, false, 0..0))
    }

    fn resize(&mut self, bytes: u64, is_cut: bool, written: Range<u64>) -> Resize {
        if !written.is_empty() {
            self.note_added();
        }
        self.blocks.known_bytes = bytes;
        let sectors = self.unsynced.range(written.start / self.sector_bytes..written.end / self.sector_bytes);
        let written = sectors
            .filter(|(_, unsynced)| !unsynced.is_cut && !unsynced.forgotten)
            .map(|(sector, unsynced)| {
                (*sector, Version { change: unsynced.change, bytes: self.sector(*sector) })
            })
            .collect();
        Resize { length: Length { change: self.length.change, bytes }, is_cut, written }
    }

    /// Makes `resize` durable, unless a sync has covered it.
    pub(crate) fn commit_resize(&mut self, Resize { length, is_cut, written }: Resize) {
        if length <= self.durable_length {
            return;
        }
        self.durable_length = length;
        if is_cut {
            self.commit_cut(length);
        }
        for (sector, version) in written {
            self.note_added();
            if length.change >= self.blocks.last_cut {
                self.place_sector(sector);
            }
            let unsynced = self.unsynced.entry(sector).or_insert_with(|| Unsynced::new(self.change, None));
            if unsynced.change == version.change {
                self.unsynced.remove(&sector);
            } else {
                unsynced.captured.retain(|captured| captured.change > version.change);
                unsynced.durable = version;
            }
        }
    }

    /// What was beyond `length` doesn't come back if the file grows again.
    fn commit_cut(&mut self, length: Length) {
        for (sector, unsynced) in self.unsynced.range_mut(length.bytes / self.sector_bytes..) {
            let kept = index(length.bytes.saturating_sub(sector * self.sector_bytes));
            let versions = std::iter::once(&mut unsynced.durable).chain(&mut unsynced.captured);
            for version in versions.filter(|version| version.change < length.change) {
                version.bytes = version.bytes.take().filter(|_| kept > 0).map(|bytes| {
                    let mut bytes = bytes.to_vec();
                    bytes[kept..].fill(0);
                    bytes.into()
                });
            }
        }
        self.forget_holes();
    }

    /// Whether even `fdatasync` needs a commit: for a new length, or for new blocks.
    pub(crate) fn needs_commit(&self) -> bool {
        self.length != self.durable_length
            || self.dirty_blocks(u64::MAX).into_iter().any(|blocks| self.blocks.placed.lacks(blocks) > 0)
    }

    /// Whether it has data for which no block is allocated yet. Only that makes a close or a rename write the file.
    pub(crate) fn has_delayed_blocks(&self) -> bool {
        let Blocks { placed, preallocated, .. } = &self.blocks;
        let step = index(self.block_bytes());
        let mut starts = self.dirty_blocks(u64::MAX).into_iter().flat_map(|blocks| blocks.step_by(step));
        starts.any(|start| !placed.contains(start) && !preallocated.contains(start))
    }

    /// Linux writes whole blocks. So a write to `range` also brings back what a failed sync has dropped from the same blocks.
    pub(super) fn dirty_again(&mut self, range: Range<u64>) {
        if !self.file_system.has_journal() {
            return;
        }
        let blocks = self.whole_blocks(range);
        let sectors =
            self.unsynced.range_mut(blocks.start / self.sector_bytes..blocks.end / self.sector_bytes);
        for (_, unsynced) in sectors.filter(|(_, unsynced)| unsynced.forgotten) {
            (unsynced.change, unsynced.forgotten) = (self.change, false);
        }
    }

    /// Whether `sector` is written in place.
    pub(super) fn is_placed(&self, sector: u64) -> bool {
        self.blocks.placed.contains(sector * self.sector_bytes)
    }

    /// The data of all changes up to number `last` is durable.
    pub(super) fn place(&mut self, last: u64) {
        if self.file_system.has_journal() && last >= self.blocks.last_cut {
            self.dirty_blocks(last).into_iter().for_each(|blocks| self.blocks.placed.add(blocks));
        }
    }

    pub(super) fn place_sector(&mut self, sector: u64) {
        let start = sector * self.sector_bytes;
        self.blocks.placed.add(self.whole_blocks(start..start + 1));
    }

    pub(super) fn preallocate(&mut self, range: Range<u64>) {
        self.blocks.preallocated.add(self.whole_blocks(range));
    }

    /// The present length is on its way to the medium.
    pub(super) fn submit_length(&mut self) {
        self.blocks.known_bytes = self.length.bytes;
    }

    /// Frees the blocks beyond `length`.
    pub(super) fn free_blocks(&mut self, length: u64) {
        let beyond = length.next_multiple_of(self.block_bytes())..u64::MAX;
        self.blocks.placed.remove(beyond.clone());
        self.blocks.preallocated.remove(beyond);
        self.blocks.last_cut = self.change;
    }

    /// The block that a file of `length` fills in part, if it is on the medium.
    fn partial_block(&self, length: u64) -> Option<Range<u64>> {
        let block = self.whole_blocks(length..length);
        let is_written_back = self.is_written && block.start < self.blocks.known_bytes;
        (!block.is_empty() && (self.blocks.placed.contains(block.start) || is_written_back)).then_some(block)
    }

    /// The blocks with unsynced data of the changes up to number `last`.
    fn dirty_blocks(&self, last: u64) -> Vec<Range<u64>> {
        let has_data = |unsynced: &Unsynced| {
            let first = unsynced.captured.first().map_or(unsynced.change, |version| version.change);
            first <= last && !unsynced.is_cut && !unsynced.forgotten
        };
        let added = self.added.iter().filter(|_| self.change <= last).map(|added| added.sectors.clone());
        let others = self.unsynced.iter().filter(|(_, unsynced)| has_data(unsynced));
        let mut all: Vec<Range<u64>> = Vec::new();
        for sectors in added.chain(others.map(|(sector, _)| *sector..sector + 1)) {
            let blocks =
                self.whole_blocks(sectors.start * self.sector_bytes..sectors.end * self.sector_bytes);
            match all.last_mut() {
                Some(before) if before.end >= blocks.start => before.end = blocks.end,
                _ => all.push(blocks),
            }
        }
        all
    }

    fn whole_blocks(&self, range: Range<u64>) -> Range<u64> {
        let block_bytes = self.block_bytes();
        range.start / block_bytes * block_bytes..range.end.next_multiple_of(block_bytes)
    }

    fn block_bytes(&self) -> u64 {
        BLOCK_BYTES.next_multiple_of(self.sector_bytes)
    }
}
