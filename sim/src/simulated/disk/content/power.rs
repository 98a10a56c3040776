//! What a power loss leaves of a file's content.

use super::{CHUNK_SECTORS, Content, Sector, Unsynced, index};
use crate::rng::Stream;
use bytes::Bytes;

/// The greatest share of a file's unsynced sectors that a power loss keeps without a journal.
const KEPT_MOST: f64 = 0.875;
/// Probability that all sectors in flight have reached the medium.
const ALL_ARRIVE: f64 = 0.125;
/// Probability that appended data survives a power loss in order, up to the surviving length: journaling file
/// systems such as ext4 with `data=ordered` lengthen a file once its data is on the medium. Otherwise any
/// sector may be missing.
const IN_ORDER: f64 = 0.75;

impl Content {
    /// Applies a power loss on a file system with a journal: the length is the last committed one. Each sector that
    /// was just being written in place is kept or lost; all others are as before. Returns the number of lost bytes.
    fn lose_uncommitted(&mut self, rng: &mut Stream) -> u64 {
        self.note_added();
        let (seen_bytes, length) = (self.length.bytes, self.durable_length.bytes);
        let until = self.syncing.last().copied().unwrap_or(0);
        let kept = rng.unit() / (1.0 - ALL_ARRIVE);
        let unsynced = std::mem::take(&mut self.unsynced).into_iter();
        let sectors: Vec<_> = unsynced.map(|(sector, it)| (sector, self.is_placed(sector), it)).collect();
        let mut lost_bytes = 0;
        for (sector, is_placed, mut unsynced) in sectors {
            let newest = self.sector(sector);
            let start = sector * self.sector_bytes;
            let left = if !is_placed {
                unsynced.durable.bytes
            } else if unsynced.change <= until {
                unsynced.survivor(&newest, kept, rng)
            } else {
                let in_flight = unsynced.captured.pop().filter(|version| version.change <= until);
                in_flight.filter(|_| rng.unit() < kept).unwrap_or(unsynced.durable).bytes
            };
            if left.is_some() {
                self.place_sector(sector);
            }
            if start >= length || left != newest {
                lost_bytes += seen_bytes.saturating_sub(start).min(self.sector_bytes);
                self.put_sector(sector, left.as_ref());
            }
        }
        self.has_length(length);
        lost_bytes
    }

    /// Its length after a power loss.
    fn has_length(&mut self, length: u64) {
        self.cut_off(length);
        self.length.bytes = length;
        self.durable_length = self.length;
        self.synced_bytes = length;
        self.forget_writes();
    }

    /// Nothing is in flight after a power loss.
    pub(crate) fn forget_writes(&mut self) {
        self.submit_length();
        self.syncing.clear();
        (self.is_written, self.was_truncated) = (false, false);
    }

    /// Applies a power loss: each unsynced sector is kept or lost, and one of the lengths survives.
    /// Appended data mostly survives in order. Returns the number of lost bytes.
    pub(crate) fn lose_power(&mut self, rng: &mut Stream) -> u64 {
        if self.file_system.has_journal() {
            return self.lose_uncommitted(rng);
        }
        self.note_added();
        let seen_bytes = self.length.bytes;
        let length = self.surviving_length(rng);
        let appended_from = if rng.chance(IN_ORDER) { self.synced_bytes } else { u64::MAX };
        let kept = rng.unit() * KEPT_MOST;
        let mut lost_bytes = 0;
        for (sector, unsynced) in std::mem::take(&mut self.unsynced) {
            let newest = self.sector(sector);
            let start = sector * self.sector_bytes;
            let in_order = start.saturating_add(self.sector_bytes) > appended_from && !unsynced.forgotten;
            let left = if in_order { newest.clone() } else { unsynced.survivor(&newest, kept, rng) };
            if start >= length || left != newest {
                lost_bytes += seen_bytes.saturating_sub(start).min(self.sector_bytes);
                self.put_sector(sector, left.as_ref());
            }
        }
        self.has_length(length);
        lost_bytes
    }

    /// The same, but without a journal, a file that grew keeps its length, and has zeros beyond its durable one.
    pub(crate) fn lose_power_with_zeros(&mut self, rng: &mut Stream) -> u64 {
        let appended = self.durable_length.bytes..self.length.bytes;
        let lost_bytes = self.lose_power(rng);
        if appended.is_empty() || self.file_system.has_journal() {
            return lost_bytes;
        }
        self.cut_off(appended.start);
        self.has_length(appended.end);
        lost_bytes.max(appended.end - appended.start)
    }

    /// A file that grew gets any length in between; a file that shrank gets its old or its new length.
    fn surviving_length(&self, rng: &mut Stream) -> u64 {
        let (old, new) = (self.durable_length.bytes, self.length.bytes);
        match rng.below(0..3) {
            0 => old,
            1 => new,
            _ if old < new => rng.below(old..new),
            _ => new,
        }
    }

    fn put_sector(&mut self, sector: u64, bytes: Option<&Bytes>) {
        let start = sector * self.sector_bytes;
        let Some(bytes) = bytes else {
            self.bytes.clear(start, start + self.sector_bytes);
            return;
        };
        self.bytes.write(start, bytes);
        let end = index((sector % CHUNK_SECTORS + 1) * self.sector_bytes);
        self.allocate(sector / CHUNK_SECTORS, end, None);
    }
}

impl Unsynced {
    /// What a power loss leaves of a sector; `newest` is its current data. A disk writes a sector whole or not at all.
    fn survivor(mut self, newest: &Sector, kept: f64, rng: &mut Stream) -> Sector {
        if self.forgotten {
            return self.durable.bytes;
        }
        if rng.unit() < kept {
            return newest.clone();
        }
        self.captured.insert(0, self.durable);
        self.captured.swap_remove(index(rng.below(0..self.captured.len() as u64))).bytes
    }
}
