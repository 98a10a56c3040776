//! A file's content: what programs see, and what a power loss may leave.
//!
//! Current data is a [`Rope`]. For sectors written since the last sync, the previous data is kept too; a sync
//! just drops that.

mod blocks;
mod once;
mod power;
mod ranges;
mod reserved;
mod rope;
#[cfg(test)]
mod tests;

pub(super) use blocks::Resize;

use super::FileSystem;
use crate::rng::Stream;
use blocks::Blocks;
use bytes::Bytes;
use ranges::Ranges;
use rope::Rope;
use std::collections::BTreeMap;
use std::ops::Range;

/// Disk space is allocated in chunks of this many sectors.
const CHUNK_SECTORS: u64 = 32;
/// Probability that an unsynced sector reached the medium before it is overwritten, since kernels write back
/// at any time.
const WRITTEN_BACK: f64 = 0.5;

/// A sector's data; `None` for a hole.
type Sector = Option<Bytes>;

/// A file's content.
pub(crate) struct Content {
    sector_bytes: u64,
    bytes: Rope,
    chunks: BTreeMap<u64, Chunk>,
    length: Length,
    durable_length: Length,
    /// Length at the last sync; later data was appended since.
    synced_bytes: u64,
    /// The last append to a file that was durable before. Most writes are like that and are synced before the
    /// next, so this is all that is recorded. No sector is in `unsynced` meanwhile.
    added: Option<Added>,
    unsynced: BTreeMap<u64, Unsynced>,
    /// Start of the unsynced state; maintained by the disk.
    pub(crate) unsynced_since_ns: Option<u64>,
    /// Whether a write to the medium has failed since the last sync, which the next sync reports; maintained
    /// by the disk.
    pub(crate) write_failed: bool,
    /// Change numbers covered by syncs in progress, in ascending order.
    syncing: Vec<u64>,
    /// Number of the last change.
    change: u64,
    /// Space of the chunks.
    allocated_bytes: u64,
    reserved: Ranges,
    /// With a journal, nothing is written back before the disk says so.
    file_system: FileSystem,
    blocks: Blocks,
    /// Whether its data is being written to the medium.
    pub(crate) is_written: bool,
    /// Whether a truncation makes the next close write its data.
    pub(crate) was_truncated: bool,
}

#[derive(Default)]
struct Chunk {
    /// Allocated length from the start.
    held: usize,
    /// Power cycle in which it was last cached.
    cached_in: u32,
}

/// A length, and the change that set it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Length {
    change: u64,
    bytes: u64,
}

struct Added {
    /// Its start.
    offset: u64,
    /// Its sectors.
    sectors: Range<u64>,
}

/// A sector whose current data may not be on the medium.
struct Unsynced {
    /// The change that wrote the current data.
    change: u64,
    /// What the medium holds otherwise.
    durable: Version,
    /// Data covered by a sync in progress and overwritten since, oldest first.
    captured: Vec<Version>,
    /// Whether a failed sync dropped it: only another write brings it to the medium.
    forgotten: bool,
    /// Whether a truncation has removed it, and nothing was written to it since.
    is_cut: bool,
}

impl Unsynced {
    fn new(change: u64, durable: Sector) -> Self {
        let durable = Version { change: 0, bytes: durable };
        Self { change, durable, captured: Vec::new(), forgotten: false, is_cut: false }
    }
}

struct Version {
    change: u64,
    bytes: Sector,
}

/// The state that a sync makes durable.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Snapshot {
    change: u64,
    length_bytes: u64,
    length_change: u64,
}

impl Content {
    pub(crate) fn new(sector_bytes: u32, file_system: FileSystem) -> Self {
        let length = Length { bytes: 0, change: 0 };
        Self {
            sector_bytes: u64::from(sector_bytes.max(1)),
            bytes: Rope::default(),
            chunks: BTreeMap::new(),
            length,
            durable_length: length,
            synced_bytes: length.bytes,
            added: None,
            unsynced: BTreeMap::new(),
            unsynced_since_ns: None,
            write_failed: false,
            syncing: Vec::new(),
            change: 0,
            allocated_bytes: 0,
            reserved: Ranges::default(),
            file_system,
            blocks: Blocks::default(),
            is_written: false,
            was_truncated: false,
        }
    }

    /// The length that programs see.
    pub(crate) fn length(&self) -> u64 {
        self.length.bytes
    }

    /// Allocated bytes, also those that are only reserved.
    pub(crate) fn allocated_bytes(&self) -> u64 {
        self.allocated_bytes + self.reserved.bytes()
    }

    /// Bytes that a sync must write.
    pub(crate) fn unsynced_bytes(&self) -> u64 {
        let added = self.added.as_ref().map_or(0, |added| added.sectors.end - added.sectors.start);
        (added + self.unsynced.len() as u64) * self.sector_bytes
    }

    /// Whether a power loss could change it.
    pub(crate) fn is_unsynced(&self) -> bool {
        self.added.is_some() || !self.unsynced.is_empty() || self.length.bytes != self.durable_length.bytes
    }

    /// Whether a sync has work to do.
    pub(crate) fn is_dirty(&self) -> bool {
        self.added.is_some()
            || self.length.bytes != self.durable_length.bytes
            || self.unsynced.values().any(|sector| !sector.forgotten)
    }

    /// Reads up to `length` bytes. Also returns how many weren't cached in this power `cycle`.
    pub(crate) fn read(&mut self, offset: u64, length: usize, cycle: u32) -> (Bytes, u64) {
        let missed_bytes = self.load(offset, length, cycle);
        let end = offset.saturating_add(length as u64).min(self.length.bytes);
        if offset >= end {
            return (Bytes::new(), 0);
        }
        (self.bytes.read(offset, end), missed_bytes)
    }

    /// Caches a part of the file; returns how many bytes weren't cached in this power `cycle`.
    pub(crate) fn load(&mut self, offset: u64, length: usize, cycle: u32) -> u64 {
        let end = offset.saturating_add(length as u64).min(self.length.bytes);
        if offset >= end {
            return 0;
        }
        let mut missed_bytes = 0;
        let chunks = offset / self.chunk_bytes()..end.div_ceil(self.chunk_bytes());
        for (_, chunk) in self.chunks.range_mut(chunks) {
            if chunk.cached_in != cycle {
                chunk.cached_in = cycle;
                missed_bytes += chunk.held as u64;
            }
        }
        missed_bytes
    }

    /// Whether it is short enough for a quick look, and all of it is cached in this power `cycle`.
    pub(crate) fn is_cached(&self, cycle: u32) -> bool {
        self.chunks.len() <= 64 && self.chunks.values().all(|chunk| chunk.cached_in == cycle)
    }

    /// The whole content.
    pub(crate) fn all(&self) -> Bytes {
        if self.length.bytes == 0 { Bytes::new() } else { self.bytes.read(0, self.length.bytes) }
    }

    /// The content without its holes, by offset.
    pub(crate) fn pieces(&self) -> BTreeMap<u64, Bytes> {
        let (chunk_bytes, length) = (self.chunk_bytes(), self.length.bytes);
        let starts = self.chunks.keys().map(|number| number * chunk_bytes).filter(|start| *start < length);
        starts.map(|start| (start, self.bytes.read(start, length.min(start + chunk_bytes)))).collect()
    }

    /// Additional disk space that a write needs.
    pub(crate) fn growth(&self, offset: u64, length: usize) -> u64 {
        let end = offset.saturating_add(length as u64);
        let growth = |(number, to): (u64, usize)| {
            let held = self.chunks.get(&number).map_or(0, |chunk| chunk.held);
            self.reserved.lacks(self.added_space(number, held, to.max(held)))
        };
        chunks_of(offset, end, self.chunk_bytes()).map(growth).sum()
    }

    /// Writes `pieces` one after another at `offset`.
    pub(crate) fn write(&mut self, offset: u64, pieces: &[Bytes], cycle: u32, rng: &mut Stream) {
        let end = offset + length_of(pieces) as u64;
        if end == offset {
            return;
        }
        let sectors = offset / self.sector_bytes..end.div_ceil(self.sector_bytes);
        if offset >= self.length.bytes && self.added.is_none() && self.unsynced.is_empty() {
            self.change += 1;
            self.added = Some(Added { offset, sectors });
        } else {
            self.note_added();
            self.change += 1;
            sectors.for_each(|sector| self.overwrite(sector, rng));
            self.dirty_again(offset..end);
        }
        for (number, to) in chunks_of(offset, end, self.chunk_bytes()) {
            self.allocate(number, to, Some(cycle));
        }
        let mut at = offset;
        for piece in pieces {
            self.bytes.write(at, piece);
            at += piece.len() as u64;
        }
        if end > self.length.bytes {
            self.change_length(end, rng);
        }
    }

    /// Truncates or extends the file.
    pub(crate) fn set_length(&mut self, length: u64, rng: &mut Stream) {
        if length == self.length.bytes {
            return;
        }
        self.note_added();
        self.change += 1;
        if length < self.length.bytes {
            let mut cut = Vec::new();
            let first_chunk = length / self.chunk_bytes();
            for (number, chunk) in self.chunks.range(first_chunk..) {
                let start = number * CHUNK_SECTORS;
                let sectors = (chunk.held as u64).div_ceil(self.sector_bytes);
                cut.extend(
                    (start..start + sectors).filter(|sector| (sector + 1) * self.sector_bytes > length),
                );
            }
            for sector in cut {
                self.overwrite(sector, rng);
                if let Some(unsynced) = self.unsynced.get_mut(&sector) {
                    unsynced.is_cut = sector * self.sector_bytes >= length;
                }
            }
            self.cut_off(length);
            self.forget_holes();
        }
        self.change_length(length, rng);
    }

    /// Starts a sync.
    pub(crate) fn begin_sync(&mut self) -> Snapshot {
        self.syncing.push(self.change);
        self.submit_length();
        let Length { bytes: length_bytes, change: length_change } = self.length;
        Snapshot { change: self.change, length_bytes, length_change }
    }

    /// Completes a sync: `snapshot` is durable.
    pub(crate) fn end_sync(&mut self, snapshot: &Snapshot) {
        self.cancel_sync(snapshot);
        self.place(snapshot.change);
        self.synced_bytes = snapshot.length_bytes.min(self.length.bytes);
        if snapshot.length_change >= self.durable_length.change {
            self.durable_length = Length { bytes: snapshot.length_bytes, change: snapshot.length_change };
        }
        if self.change <= snapshot.change {
            self.added = None;
        }
        let synced = |sector: &Unsynced| {
            sector.change <= snapshot.change && sector.captured.is_empty() && !sector.forgotten
        };
        if self.unsynced.values().all(synced) {
            // Much faster than removing one by one.
            self.unsynced.clear();
            return;
        }
        self.unsynced.retain(|_, sector| {
            let covered = sector.captured.iter().rposition(|version| version.change <= snapshot.change);
            if let Some(last) = covered {
                let version = sector.captured.drain(..=last).next_back().expect("it holds the last");
                if version.change > sector.durable.change {
                    sector.durable = version;
                }
            }
            sector.change > snapshot.change || sector.forgotten
        });
    }

    /// Ends a failed sync that drops the dirty data, as Linux's file systems do: programs still see it, but
    /// later syncs don't write it (Rebello et al., USENIX ATC 2020, section 3).
    pub(crate) fn forget_sync(&mut self, snapshot: &Snapshot) {
        self.cancel_sync(snapshot);
        self.note_added();
        for sector in self.unsynced.values_mut().filter(|sector| sector.change <= snapshot.change) {
            sector.forgotten = true;
            sector.captured.clear();
        }
        // Lengths are in the file system's journal.
        if snapshot.length_change >= self.durable_length.change {
            self.durable_length = Length { bytes: snapshot.length_bytes, change: snapshot.length_change };
        }
    }

    /// Flips a bit in random sectors; returns their offsets.
    pub(crate) fn rot(&mut self, probability: f64, rng: &mut Stream) -> Vec<u64> {
        self.note_added();
        let mut sectors = Vec::new();
        for (number, chunk) in &self.chunks {
            let start = number * CHUNK_SECTORS * self.sector_bytes;
            for from in (start..start + chunk.held as u64).step_by(index(self.sector_bytes)) {
                if rng.chance(probability) {
                    let to = (from + self.sector_bytes).min(start + chunk.held as u64);
                    let bit = rng.below(0..(to - from) * 8);
                    let mut sector = self.bytes.read(from, to).to_vec();
                    sector[index(bit / 8)] ^= 1 << (bit % 8);
                    self.bytes.write(from, &sector.into());
                    sectors.push(from);
                }
            }
        }
        sectors
    }

    /// Cancels a sync.
    pub(crate) fn cancel_sync(&mut self, snapshot: &Snapshot) {
        if let Some(index) = self.syncing.iter().position(|change| *change == snapshot.change) {
            self.syncing.remove(index);
        }
    }

    /// Makes everything durable, as the kernel does with old data.
    pub(crate) fn write_back(&mut self) {
        self.place(self.change);
        self.submit_length();
        self.added = None;
        self.unsynced.retain(|_, sector| sector.forgotten);
        self.durable_length = self.length;
        self.synced_bytes = self.length.bytes;
    }

    fn is_written_back_early(&self, rng: &mut Stream) -> bool {
        !self.file_system.has_journal() && rng.chance(WRITTEN_BACK)
    }

    fn change_length(&mut self, length: u64, rng: &mut Stream) {
        if self.length.bytes != self.durable_length.bytes && self.is_written_back_early(rng) {
            self.durable_length = self.length;
        }
        self.length = Length { bytes: length, change: self.change };
        self.synced_bytes = self.synced_bytes.min(length);
    }

    /// Records what the medium held before the last append, before anything else changes.
    fn note_added(&mut self) {
        let Some(Added { offset, sectors }) = self.added.take() else { return };
        for sector in sectors {
            let start = sector * self.sector_bytes;
            let bytes = self.padded(start, offset.clamp(start, start + self.sector_bytes));
            self.unsynced.insert(sector, Unsynced::new(self.change, bytes));
        }
    }

    /// Records a sector's previous data before it is overwritten.
    fn overwrite(&mut self, sector: u64, rng: &mut Stream) {
        let change = self.change;
        let Some(unsynced) = self.unsynced.get(&sector) else {
            self.unsynced.insert(sector, Unsynced::new(change, self.sector(sector)));
            return;
        };
        if unsynced.change == change {
            return;
        }
        if unsynced.forgotten {
            let unsynced = self.unsynced.get_mut(&sector).expect("it was there a line ago");
            (unsynced.change, unsynced.forgotten, unsynced.is_cut) = (change, false, false);
            return;
        }
        let covered = self.syncing.last().is_some_and(|syncing| *syncing >= unsynced.change);
        let before = (covered || self.is_written_back_early(rng))
            .then(|| Version { change: unsynced.change, bytes: self.sector(sector) });
        let unsynced = self.unsynced.get_mut(&sector).expect("it was there a line ago");
        (unsynced.change, unsynced.is_cut) = (change, false);
        match before {
            Some(version) if covered => unsynced.captured.push(version),
            Some(version) => {
                unsynced.durable = version;
                unsynced.captured.clear();
            }
            None => {}
        }
    }

    /// Drops unsynced sectors that are holes now and on the medium.
    fn forget_holes(&mut self) {
        let (chunks, sector_bytes) = (&self.chunks, self.sector_bytes);
        self.unsynced.retain(|sector, unsynced| {
            let chunk = chunks.get(&(sector / CHUNK_SECTORS));
            let hole = chunk.is_none_or(|chunk| chunk.held as u64 <= sector % CHUNK_SECTORS * sector_bytes);
            !(hole && unsynced.durable.bytes.is_none() && unsynced.captured.is_empty())
        });
    }

    /// Allocates the first `to` bytes of a chunk. With a power `cycle`, the cache has the chunk.
    fn allocate(&mut self, number: u64, to: usize, cycle: Option<u32>) {
        let chunk = self.chunks.entry(number).or_default();
        chunk.cached_in = cycle.unwrap_or(chunk.cached_in);
        if chunk.held < to {
            let held = std::mem::replace(&mut chunk.held, to);
            let added = self.added_space(number, held, to);
            self.allocated_bytes += added.end - added.start;
            self.reserved.remove(added);
        }
    }

    /// The sectors that a chunk gains when it grows from `held` to `to` bytes, as offsets in the file.
    fn added_space(&self, number: u64, held: usize, to: usize) -> Range<u64> {
        let start = number * self.chunk_bytes();
        start + self.rounded_up(held)..start + self.rounded_up(to)
    }

    /// Frees everything beyond `length`.
    fn cut_off(&mut self, length: u64) {
        self.release(length..u64::MAX);
        self.free_blocks(length);
        let (number, within) = (length / self.chunk_bytes(), index(length % self.chunk_bytes()));
        let beyond = self.chunks.split_off(&(number + u64::from(within > 0)));
        let freed: u64 = beyond.values().map(|chunk| self.rounded_up(chunk.held)).sum();
        self.allocated_bytes -= freed;
        if let Some(chunk) = self.chunks.get_mut(&number) {
            let held = chunk.held;
            chunk.held = within.min(held);
            self.allocated_bytes -= self.rounded_up(held) - self.rounded_up(within.min(held));
        }
        self.bytes.clear(length, u64::MAX);
    }

    fn sector(&self, sector: u64) -> Sector {
        let start = sector * self.sector_bytes;
        self.padded(start, start + self.sector_bytes)
    }

    /// The sector at `start`, truncated at `end`.
    fn padded(&self, start: u64, end: u64) -> Sector {
        let held = self.bytes.read(start, end);
        // In blocks, which the compiler vectorizes.
        if held.chunks(64).all(|block| block.iter().fold(0, |all, byte| all | byte) == 0) {
            return None;
        }
        if held.len() as u64 == self.sector_bytes {
            return Some(held);
        }
        let mut bytes = held.to_vec();
        bytes.resize(index(self.sector_bytes), 0);
        Some(bytes.into())
    }

    fn chunk_bytes(&self) -> u64 {
        CHUNK_SECTORS * self.sector_bytes
    }

    fn rounded_up(&self, bytes: usize) -> u64 {
        (bytes as u64).next_multiple_of(self.sector_bytes)
    }
}

/// The chunks between `offset` and `end`: their numbers, and the end within each.
fn chunks_of(offset: u64, end: u64, chunk_bytes: u64) -> impl Iterator<Item = (u64, usize)> {
    let numbers = if offset < end { offset / chunk_bytes..end.div_ceil(chunk_bytes) } else { 0..0 };
    numbers.map(move |number| (number, index((end - number * chunk_bytes).min(chunk_bytes))))
}

/// Total length of `pieces`.
pub(crate) fn length_of(pieces: &[Bytes]) -> usize {
    pieces.iter().map(Bytes::len).sum()
}

fn index(number: u64) -> usize {
    usize::try_from(number).expect("offsets within a chunk or a buffer fit the memory")
}
