//! A replica's write-ahead log and snapshots.
//!
//! ```text
//! /queue/log/0000000000000001.log     segments: batches of records, each written and synced as one
//! /queue/snapshots/0000000000004711.snapshot   the state after this many slots; only the latest is kept
//! ```
//! Each segment starts with the highest promise and the replica's nonce, so earlier segments can be deleted
//! once a snapshot covers their slots.
//!
//! A write that a power loss interrupted is cut off. Damage to durable data is reported: a replica that
//! continued without it could break its promises, so it must not vote.

mod segment;
mod snapshot;

pub use crate::durability::Durability;
pub use snapshot::{Snapshot, load_snapshot, save_snapshot};

use super::paxos::{Ballot, Durable, Record, Slot};
use crate::durability::make_directory;
use crate::records::OtherVersion;
use bytes::Bytes;
use segment::HEAD_BYTES;
use sim::fs;
use std::collections::VecDeque;
use std::io;

const DIRECTORY: &str = "/queue/log";

/// Why a log can't be opened.
#[derive(Debug, thiserror::Error)]
pub enum LogError {
    /// The disk failed.
    #[error("the disk failed: {0}")]
    Disk(#[from] io::Error),
    /// Durable data is damaged.
    #[error("`{file}` is damaged at byte {offset}, which was durable once")]
    Damaged {
        /// The file.
        file: String,
        /// Offset of the first damage.
        offset: u64,
    },
    /// Files are missing.
    #[error("the log has a hole: {0}")]
    Hole(String),
    /// Intact data that this version can't read.
    #[error(transparent)]
    OtherVersion(#[from] OtherVersion),
}

/// An open log.
pub struct Log {
    durability: Durability,
    /// All segments; the last one is open.
    segments: VecDeque<Segment>,
    file: fs::File,
    /// Offset of the next batch.
    end: u64,
    /// Length of the open segment's durable part.
    synced: u64,
    memory: Memory,
}

/// What the first segment must repeat from deleted ones.
#[derive(Clone, Copy, Debug)]
struct Memory {
    promised: Ballot,
    /// The nonce of a replica that remembers no promise.
    nonce: Option<u64>,
}

impl Memory {
    fn records(self) -> Vec<Record> {
        let draw = self.nonce.filter(|_| self.promised == Ballot::NONE).map(|nonce| Record::Draw { nonce });
        [Record::Promise { ballot: self.promised }].into_iter().chain(draw).collect()
    }
}

#[derive(Clone, Copy, Debug)]
struct Segment {
    number: u64,
    /// The highest slot in the segment.
    last: Slot,
}

impl Log {
    /// Opens or creates the log, and adds its records to `durable`, which holds the snapshot's state.
    ///
    /// # Errors
    /// All but [`LogError::Disk`] mean that this replica must not vote.
    pub async fn open(durability: Durability, durable: &mut Durable) -> Result<Self, LogError> {
        make_directory(durability, DIRECTORY).await?;
        let mut segments = VecDeque::new();
        let mut open = None;
        let numbers = segment_numbers().await?;
        for (index, number) in numbers.iter().copied().enumerate() {
            let before: Option<&Segment> = segments.back();
            if before.is_some_and(|before| before.number + 1 != number) {
                remove_covered(&mut segments, durable.compacted, number).await?;
            }
            let bytes = fs::read(&path_of(number)).await?;
            let scan = segment::scan(number, &bytes);
            if scan.of_other_version {
                return Err(OtherVersion::of_file(&path_of(number)).into());
            }
            if scan.damaged {
                return Err(LogError::Damaged { file: path_of(number), offset: scan.end });
            }
            let last = scan.records.iter().map(last_slot).max().unwrap_or(0);
            scan.records.into_iter().for_each(|record| durable.replay(record));
            segments.push_back(Segment { number, last });
            open = Some(scan.end);
            let torn = scan.end < bytes.len() as u64 || scan.sealed.is_none();
            if torn {
                sim::sometimes!(scan.end < bytes.len() as u64, "a log ends within a record");
                cut_off_behind(durability, number, scan.end, numbers.get(index + 1).copied()).await?;
                break;
            }
        }
        if let Some(gap) = durable.gap() {
            return Err(LogError::Hole(format!("slot {gap} was chosen and is not there")));
        }
        let memory = Memory { promised: durable.promised, nonce: durable.nonce };
        let log = match open {
            Some(end) if end >= HEAD_BYTES as u64 => Self::resume(durability, segments, end, memory).await?,
            // No segment, or one without a complete header.
            _ => {
                let number = segments.pop_back().map_or(1, |segment| segment.number);
                Self::begin(durability, segments, number, memory).await?
            }
        };
        Ok(log)
    }

    /// Reopens the last segment, truncated at `end`.
    async fn resume(
        durability: Durability,
        segments: VecDeque<Segment>,
        end: u64,
        memory: Memory,
    ) -> io::Result<Self> {
        let number = segments.back().expect("it has a last segment").number;
        let file = fs::OpenOptions::new().read(true).write(true).open(&path_of(number)).await?;
        if file.len().await? > end {
            file.set_len(end).await?;
        }
        if durability == Durability::Memory {
            return Ok(Self { durability, segments, file, end, synced: 0, memory });
        }
        // The bytes may only be in the page cache, and after a failed sync only a new write makes them
        // durable (Rebello et al. 2020, "Can applications recover from fsync failures?").
        let bytes = file.read_at(0, usize::try_from(end).unwrap_or(usize::MAX)).await?;
        file.write_at(0, bytes).await?;
        file.sync_data().await?;
        Ok(Self { durability, segments, file, end, synced: end, memory })
    }

    /// Creates and opens segment `number`.
    async fn begin(
        durability: Durability,
        mut segments: VecDeque<Segment>,
        number: u64,
        memory: Memory,
    ) -> io::Result<Self> {
        let options = fs::OpenOptions::new().read(true).write(true).create(true).truncate(true);
        let file = options.open(&path_of(number)).await?;
        file.write_at(0, segment::head(number, durability == Durability::Disk)).await?;
        segments.push_back(Segment { number, last: 0 });
        let mut log = Self { durability, segments, file, end: HEAD_BYTES as u64, synced: 0, memory };
        log.write(&memory.records()).await?;
        if durability == Durability::Disk {
            fs::sync_dir(DIRECTORY).await?;
        }
        Ok(log)
    }

    /// Appends records durably, and closes the segment if it has reached `segment_bytes`.
    ///
    /// # Errors
    /// If the disk fails. What is durable is unknown then, and the log must not be used any more.
    pub async fn append(&mut self, records: &[Record], segment_bytes: u64) -> io::Result<()> {
        self.write(records).await?;
        if self.end >= segment_bytes {
            let segments = std::mem::take(&mut self.segments);
            let number = segments.back().expect("it has a last segment").number + 1;
            *self = Self::begin(self.durability, segments, number, self.memory).await?;
        }
        Ok(())
    }

    /// Deletes segments whose slots are all covered by a durable snapshot up to `slot`.
    ///
    /// # Errors
    /// If the disk fails.
    pub async fn forget(&mut self, slot: Slot) -> io::Result<()> {
        let mut removed = false;
        while self.segments.len() > 1 && self.segments[0].last <= slot {
            let segment = self.segments.pop_front().expect("more than one");
            fs::remove_file(&path_of(segment.number)).await?;
            removed = true;
        }
        if removed && self.durability == Durability::Disk {
            fs::sync_dir(DIRECTORY).await?;
        }
        Ok(())
    }

    /// Appends a batch and syncs it.
    async fn write(&mut self, records: &[Record]) -> io::Result<()> {
        let segment = self.segments.back_mut().expect("it has a last segment");
        for record in records {
            segment.last = segment.last.max(last_slot(record));
            match record {
                Record::Promise { ballot } | Record::Accept { ballot, .. } => {
                    self.memory.promised = self.memory.promised.max(*ballot);
                }
                Record::Draw { nonce } => self.memory.nonce = Some(*nonce),
                Record::Learn { .. } => {}
            }
        }
        let batch = segment::batch(segment.number, self.end, self.synced, records);
        let end = self.end + batch.iter().map(|piece| piece.len() as u64).sum::<u64>();
        match self.durability {
            Durability::Disk => {
                self.file.write_pieces_synced_at(self.end, &batch).await?;
                self.synced = end;
            }
            Durability::Memory => self.file.write_pieces_at(self.end, &batch).await?,
        }
        self.end = end;
        Ok(())
    }
}

/// The highest slot of a record.
fn last_slot(record: &Record) -> Slot {
    match record {
        Record::Promise { .. } | Record::Draw { .. } => 0,
        Record::Accept { slot, .. } => *slot,
        Record::Learn { first, values } => first + (values.len() as u64).saturating_sub(1),
    }
}

/// Handles a gap before segment `number`. That is fine if a snapshot covers the missing segments: they were
/// being deleted, and deletions may become durable in any order.
async fn remove_covered(
    segments: &mut VecDeque<Segment>,
    covered: Slot,
    number: u64,
) -> Result<(), LogError> {
    if segments.iter().any(|segment| segment.last > covered) {
        return Err(LogError::Hole(format!("a segment is missing before `{}`", path_of(number))));
    }
    for segment in segments.drain(..) {
        fs::remove_file(&path_of(segment.number)).await?;
    }
    Ok(())
}

/// Truncates segment `number` at `end`. The rest was never durable, or the next segment's header would say
/// so.
async fn cut_off_behind(
    durability: Durability,
    number: u64,
    end: u64,
    next: Option<u64>,
) -> Result<(), LogError> {
    let Some(next) = next else { return Ok(()) };
    let bytes = fs::read(&path_of(next)).await?;
    if durability == Durability::Disk || segment::scan(next, &bytes).sealed == Some(true) {
        return Err(LogError::Damaged { file: path_of(number), offset: end });
    }
    for later in segment_numbers().await?.into_iter().filter(|later| *later > number) {
        fs::remove_file(&path_of(later)).await?;
    }
    fs::sync_dir(DIRECTORY).await?;
    Ok(())
}

async fn segment_numbers() -> io::Result<Vec<u64>> {
    let names = fs::read_dir(DIRECTORY).await?;
    let numbers = names.iter().filter_map(|name| name.strip_suffix(".log")?.parse().ok());
    let mut numbers: Vec<u64> = numbers.collect();
    numbers.sort_unstable();
    Ok(numbers)
}

fn path_of(number: u64) -> String {
    format!("{DIRECTORY}/{number:016}.log")
}

/// Deletes all of a replica's log and snapshots, for one that never syncs and found gaps.
///
/// # Errors
/// If the disk fails.
pub async fn wipe() -> io::Result<()> {
    for directory in [DIRECTORY, snapshot::DIRECTORY] {
        if fs::exists(directory).await {
            for name in fs::read_dir(directory).await? {
                fs::remove_file(&format!("{directory}/{name}")).await?;
            }
        }
    }
    Ok(())
}

/// Writes a file atomically.
pub(super) async fn write_whole(
    durability: Durability,
    directory: &str,
    name: &str,
    bytes: Bytes,
) -> io::Result<()> {
    let (path, temporary) = (format!("{directory}/{name}"), format!("{directory}/{name}.new"));
    let options = fs::OpenOptions::new().write(true).create(true).truncate(true);
    let file = options.open(&temporary).await?;
    file.write_at(0, bytes).await?;
    if durability == Durability::Disk {
        file.sync_data().await?;
    }
    fs::rename(&temporary, &path).await?;
    if durability == Durability::Disk {
        fs::sync_dir(directory).await?;
    }
    Ok(())
}
