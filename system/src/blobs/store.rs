//! One replica's blob store: append-only segments with an index in memory.

use super::segment::{self, HEAD_BYTES, Head};
use super::{AsOf, BLOB_WINDOW_NS};
use crate::contents;
use crate::durability::{Durability, make_directory};
use crate::limits::{GROUP_BLOBS, RECENT_BLOBS};
use bytes::Bytes;
use sim::fs::{self, File};
use sim::history::Digest;
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use tokio::sync::{Notify, Semaphore, mpsc, oneshot};

const DIRECTORY: &str = "/queue/blobs";
/// Default size at which a segment is closed.
const SEGMENT_BYTES: u64 = 16 << 20;
/// Blobs below this size are copied into one write with their headers.
const JOINED_BYTES_MAX: usize = 16 << 10;
/// The largest blob in the cache of recent ones.
const RECENT_BYTES_MAX: usize = 64 << 10;
/// Maximum number of closed segments that are read at once.
const READS_MAX: usize = 16;

/// A handle to the store. Cheap to clone.
#[derive(Clone)]
pub struct Store {
    shared: Arc<Mutex<Shared>>,
    /// Unbounded, since every producer waits for its result.
    work: mpsc::UnboundedSender<Work>,
    /// Notified when a needed blob is missing.
    missing: Arc<Notify>,
    /// Reads of closed segments, each of which opens its file.
    reads: Arc<Semaphore>,
}

struct Shared {
    index: BTreeMap<Digest, Location>,
    segments: BTreeMap<u64, Segment>,
    /// The log position that this replica has applied.
    as_of: AsOf,
    /// Blobs that the queue's state needs.
    needed: BTreeSet<Digest>,
    /// Blobs by the time they were stored (queue's clock), to delete those that are never needed.
    stored: BTreeSet<(u64, Digest)>,
    recent: Recent,
    /// Blobs that are only in the queue's log. Most are no longer needed when that is truncated.
    carried: BTreeMap<Digest, Bytes>,
}

/// A direct-mapped cache of short recent blobs: most are read again soon.
struct Recent(Vec<(Digest, Bytes)>);

impl Recent {
    fn place_of(digest: Digest) -> usize {
        usize::from(u16::from_le_bytes([digest.0[0], digest.0[1]])) % RECENT_BLOBS.get()
    }

    fn remember(&mut self, digest: Digest, bytes: &Bytes) {
        if bytes.len() <= RECENT_BYTES_MAX {
            self.0.resize(RECENT_BLOBS.get(), (Digest([0; 16]), Bytes::new()));
            let (before, _) = std::mem::replace(&mut self.0[Self::place_of(digest)], (digest, bytes.clone()));
            if ![digest, Digest([0; 16])].contains(&before) {
                RECENT_BLOBS.reach();
            }
        }
    }

    fn get(&self, digest: Digest) -> Option<Bytes> {
        let (of, bytes) = self.0.get(Self::place_of(digest))?;
        (*of == digest).then(|| bytes.clone())
    }
}

#[derive(Clone, Copy)]
struct Location {
    segment: u64,
    offset: u64,
    head: Head,
}

impl Location {
    fn is_same(&self, other: &Self) -> bool {
        (self.segment, self.offset) == (other.segment, other.offset)
    }
}

struct Segment {
    /// While it is written to. Others are opened for each read: a large store has more segments than a process may have
    /// open files.
    file: Option<Arc<File>>,
    /// Number of live blobs in the segment.
    live: u64,
    live_bytes: u64,
    bytes: u64,
}

enum Work {
    Put(Put),
    Remove(u64),
}

struct Put {
    digest: Digest,
    bytes: Bytes,
    /// For a blob moved by compaction: its original position.
    moved: Option<AsOf>,
    /// Called when the blob is durable.
    stored: Box<dyn FnOnce(AsOf) + Send + Sync>,
}

/// Writes blobs to disk; run it as a task.
pub struct Writer {
    shared: Arc<Mutex<Shared>>,
    work: mpsc::UnboundedReceiver<Work>,
    durability: Durability,
    /// Size at which a segment is closed.
    segment_bytes: u64,
    number: u64,
    file: Arc<File>,
    end: u64,
}

impl Store {
    /// Opens or creates the store. `needed` are the blobs that the replica's initial state needs.
    ///
    /// # Errors
    /// If the disk fails.
    pub async fn open(
        durability: Durability,
        needed: BTreeSet<Digest>,
        as_of: AsOf,
    ) -> io::Result<(Self, Writer)> {
        make_directory(durability, DIRECTORY).await?;
        let names = fs::read_dir(DIRECTORY).await?;
        let numbers: Vec<u64> =
            names.iter().filter_map(|name| name.strip_suffix(".blobs")?.parse().ok()).collect();
        let (index, segments, stored) = (BTreeMap::new(), BTreeMap::new(), BTreeSet::new());
        let (recent, carried) = (Recent(Vec::new()), BTreeMap::new());
        let mut shared = Shared { index, segments, as_of, needed, stored, recent, carried };
        for number in &numbers {
            shared.load(durability, *number, numbers.last() == Some(number)).await?;
        }
        let number = numbers.last().copied().unwrap_or(0) + 1;
        let (sender, work) = mpsc::unbounded_channel();
        let shared = Arc::new(Mutex::new(shared));
        let (file, end) = begin_segment(durability, &shared, number).await?;
        let segment_bytes = SEGMENT_BYTES;
        let writer = Writer { shared: shared.clone(), work, durability, segment_bytes, number, file, end };
        let store = Self {
            shared,
            work: sender,
            missing: Arc::new(Notify::new()),
            reads: Arc::new(Semaphore::new(READS_MAX)),
        };
        store.sweep();
        store.missing.notify_one();
        Ok((store, writer))
    }

    /// Stores a blob durably. Returns the log position applied before.
    ///
    /// # Errors
    /// If the writer has ended, for example after a disk failure.
    pub async fn put(&self, digest: Digest, bytes: Bytes) -> io::Result<AsOf> {
        self.write(digest, bytes, None).await
    }

    /// Like [`Store::put`] without waiting: calls `stored` with the result, or drops it on failure.
    pub fn begin_put(&self, digest: Digest, bytes: Bytes, stored: impl FnOnce(AsOf) + Send + Sync + 'static) {
        // An error means that the writer has ended.
        let _ = self.work.send(Work::Put(Put { digest, bytes, moved: None, stored: Box::new(stored) }));
    }

    /// Whether the writer has ended, so that nothing is stored any more.
    pub(super) fn is_closed(&self) -> bool {
        self.work.is_closed()
    }

    /// Adds a blob that arrived in the log, which holds it until [`Store::settle`].
    pub fn carry(&self, digest: Digest, bytes: Bytes) {
        let mut shared = lock(&self.shared);
        shared.recent.remember(digest, &bytes);
        if !shared.index.contains_key(&digest) {
            shared.carried.insert(digest, bytes);
        }
    }

    /// Keeps those of a log entry's blobs that the state needs after it. One may have been released and
    /// needed again within the entry.
    pub fn keep_needed(&self, carried: Vec<(Digest, Bytes)>) {
        let mut shared = lock(&self.shared);
        for (digest, bytes) in carried {
            if !shared.needed.contains(&digest) {
                shared.carried.remove(&digest);
            } else if !shared.index.contains_key(&digest) {
                shared.carried.insert(digest, bytes);
            }
        }
    }

    /// Stores all blobs that are only in the log. After that the log can be truncated.
    ///
    /// # Errors
    /// If the writer has ended, for example after a disk failure.
    pub async fn settle(&self) -> io::Result<()> {
        let mut carried: Vec<_> =
            lock(&self.shared).carried.iter().map(|(digest, bytes)| (*digest, bytes.clone())).collect();
        let Some((last, bytes)) = carried.pop() else { return Ok(()) };
        carried.into_iter().for_each(|(digest, bytes)| self.begin_put(digest, bytes, |_| ()));
        // They are written in order, so waiting for the last is enough.
        self.put(last, bytes).await.map(drop)
    }

    async fn write(&self, digest: Digest, bytes: Bytes, moved: Option<AsOf>) -> io::Result<AsOf> {
        let (done, result) = oneshot::channel();
        let stored = Box::new(move |as_of| {
            // The caller may be gone.
            let _ = done.send(as_of);
        });
        // An error means that the writer has ended, which the receiver notices too.
        let _ = self.work.send(Work::Put(Put { digest, bytes, moved, stored }));
        result.await.map_err(|_| io::Error::other("the store has ended"))
    }

    /// Reads a blob; `None` if it is missing or damaged.
    ///
    /// # Errors
    /// If the disk fails; the blob may be intact.
    pub async fn get(&self, digest: Digest) -> io::Result<Option<Bytes>> {
        if let Some(bytes) = lock(&self.shared).carried.get(&digest) {
            return Ok(Some(bytes.clone()));
        }
        let Some((location, bytes)) = self.read(digest).await? else { return Ok(None) };
        let whole = Some(bytes).filter(|bytes| contents::check(bytes) == location.head.check);
        if whole.is_none() {
            // Damaged; another replica has it.
            self.discard(digest, |found| found.is_same(&location));
            self.missing.notify_one();
        }
        Ok(whole)
    }

    /// The bytes at a blob's place, unchecked.
    async fn read(&self, digest: Digest) -> io::Result<Option<(Location, Bytes)>> {
        loop {
            let (location, open) = {
                let shared = lock(&self.shared);
                let Some(location) = shared.index.get(&digest).copied() else { return Ok(None) };
                (location, shared.segments.get(&location.segment).and_then(|segment| segment.file.clone()))
            };
            let length = location.head.length as usize;
            if let Some(file) = open {
                return Ok(Some((location, file.read_at(location.offset, length).await?)));
            }
            let _one_of_few = self.reads.acquire().await.map_err(io::Error::other)?;
            match fs::OpenOptions::new().read(true).open(&path_of(location.segment)).await {
                // Compaction deletes a file once its blobs are elsewhere, so look again. If the file was deleted by hand, the
                // blob comes from another replica.
                Err(error) if error.kind() == io::ErrorKind::NotFound => {
                    self.discard(digest, |found| found.is_same(&location));
                    self.missing.notify_one();
                }
                file => return Ok(Some((location, file?.read_at(location.offset, length).await?))),
            }
        }
    }

    /// A recent short blob from the cache; it may have been deleted since.
    pub fn recent(&self, digest: Digest) -> Option<Bytes> {
        lock(&self.shared).recent.get(digest)
    }

    /// Updates the applied log position and deletes old blobs that were never needed.
    pub fn applied(&self, as_of: AsOf) {
        let old: Vec<_> = {
            let mut shared = lock(&self.shared);
            shared.as_of = as_of;
            let limit = as_of.clock_ns.saturating_sub(BLOB_WINDOW_NS);
            let old = |(clock_ns, _): &(u64, Digest)| *clock_ns < limit;
            let mut digests = Vec::new();
            while shared.stored.first().is_some_and(old) {
                digests.extend(shared.stored.pop_first());
            }
            digests.retain(|(_, digest)| !shared.needed.contains(digest));
            digests
        };
        for (clock_ns, digest) in old {
            self.discard(digest, |location| location.head.as_of.clock_ns == clock_ns);
        }
    }

    /// The state needs a blob.
    pub fn hold(&self, digest: Digest) {
        let mut shared = lock(&self.shared);
        shared.needed.insert(digest);
        if !shared.has(digest) {
            self.missing.notify_one();
        }
    }

    /// The state no longer needs a blob, as of `position`.
    pub fn release(&self, digest: Digest, position: u64) {
        {
            let mut shared = lock(&self.shared);
            shared.needed.remove(&digest);
            shared.carried.remove(&digest);
        }
        self.discard(digest, |location| location.head.as_of.position < position);
    }

    /// The state was replaced by one that needs these blobs.
    pub fn replace_needed(&self, needed: BTreeSet<Digest>, as_of: AsOf) {
        {
            let mut shared = lock(&self.shared);
            shared.needed = needed;
            shared.as_of = as_of;
        }
        self.sweep();
        self.missing.notify_one();
    }

    /// Needed blobs that are missing.
    pub fn missing(&self) -> Vec<Digest> {
        let shared = lock(&self.shared);
        shared.needed.iter().filter(|digest| !shared.has(**digest)).copied().collect()
    }

    /// What it keeps at rest, if the queue's state needs this many blobs.
    pub(crate) fn kept(&self, needed: usize) -> [crate::rest::Kept; 4] {
        let shared = lock(&self.shared);
        [
            ("stored images", shared.index.len().max(shared.stored.len()), needed),
            ("images from the log", shared.carried.len(), needed),
            ("images marked as needed", shared.needed.len(), needed),
            ("segments of images", shared.segments.len(), needed + 1),
        ]
    }

    /// Waits until a blob may be missing.
    pub async fn until_missing(&self) {
        self.missing.notified().await;
    }

    /// Moves blobs out of mostly empty segments, so that these can be deleted.
    pub async fn compact(&self) {
        let sparse: Vec<_> = {
            let shared = lock(&self.shared);
            let segments = &shared.segments;
            let is_sparse =
                |location: &Location| segments.get(&location.segment).is_some_and(Segment::is_sparse);
            let locations = shared.index.iter().filter(|(_, location)| is_sparse(location));
            locations.map(|(digest, location)| (*digest, location.head.as_of)).collect()
        };
        for (digest, as_of) in sparse {
            if let Ok(Some(bytes)) = self.get(digest).await
                && self.write(digest, bytes, Some(as_of)).await.is_err()
            {
                return;
            }
        }
    }

    /// Deletes unneeded blobs stored before the current window, and empty segments.
    fn sweep(&self) {
        let (empty, dropped) = {
            let shared = lock(&self.shared);
            let unneeded = |digest: &&Digest| !shared.needed.contains(digest);
            // Within the window a command may still refer to them.
            let limit = shared.as_of.clock_ns.saturating_sub(BLOB_WINDOW_NS);
            let old = |digest: &&Digest| shared.index[*digest].head.as_of.clock_ns < limit;
            let dropped: Vec<_> = shared.index.keys().filter(unneeded).filter(old).copied().collect();
            let empty = shared.segments.iter().filter(|(_, segment)| segment.is_empty());
            (empty.map(|(number, _)| *number).collect::<Vec<_>>(), dropped)
        };
        for digest in dropped {
            self.discard(digest, |_| true);
        }
        for number in empty {
            // If the writer has ended, the file is deleted at the next start.
            let _ = self.work.send(Work::Remove(number));
        }
    }

    fn discard(&self, digest: Digest, really: impl FnOnce(&Location) -> bool) {
        let empty = {
            let mut shared = lock(&self.shared);
            match shared.index.get(&digest).copied() {
                Some(location) if really(&location) => shared.unlink(digest, location),
                _ => None,
            }
        };
        if let Some(number) = empty {
            let _ = self.work.send(Work::Remove(number));
        }
    }
}

impl Writer {
    /// The same, which closes segments at this size.
    #[must_use]
    pub fn with_segment_bytes(self, segment_bytes: u64) -> Self {
        Self { segment_bytes, ..self }
    }

    /// Runs until all handles are dropped.
    ///
    /// # Errors
    /// If the disk fails; what is durable is unknown then.
    pub async fn run(mut self) -> io::Result<()> {
        while let Some(work) = self.work.recv().await {
            let mut group = Vec::new();
            let mut next = Some(work);
            while let Some(work) = next.take() {
                match work {
                    Work::Put(put) => group.push(put),
                    Work::Remove(number) => self.remove(number).await?,
                }
                if !GROUP_BLOBS.is_reached_by(group.len()) {
                    next = self.work.try_recv().ok();
                }
            }
            self.write(group).await?;
        }
        Ok(())
    }

    /// Appends a group of blobs with one sync.
    async fn write(&mut self, group: Vec<Put>) -> io::Result<()> {
        if group.is_empty() {
            return Ok(());
        }
        let now = lock(&self.shared).as_of;
        let mut locations = Vec::with_capacity(group.len());
        // Headers and blobs to write, and their offset.
        let (mut pieces, mut begin) = (Vec::with_capacity(2 * group.len()), self.end);
        for put in &group {
            let length = u32::try_from(put.bytes.len()).map_err(io::Error::other)?;
            let as_of = put.moved.unwrap_or(now);
            let head = Head { digest: put.digest, length, as_of, check: contents::check(&put.bytes) };
            pieces.push(segment::write_head(&head, self.number, self.end));
            let offset = self.end + HEAD_BYTES as u64;
            self.end = offset + u64::from(length);
            if put.bytes.len() <= JOINED_BYTES_MAX {
                pieces.push(put.bytes.clone());
            } else {
                self.file.write_pieces_at(begin, &std::mem::take(&mut pieces)).await?;
                self.file.write_at(offset, put.bytes.clone()).await?;
                begin = self.end;
            }
            locations.push(Location { segment: self.number, offset, head });
        }
        match self.durability {
            Durability::Disk => self.file.write_pieces_synced_at(begin, &pieces).await?,
            Durability::Memory => self.file.write_pieces_at(begin, &pieces).await?,
        }
        let mut empty = Vec::new();
        for (put, location) in group.into_iter().zip(locations) {
            {
                let mut shared = lock(&self.shared);
                shared.recent.remember(put.digest, &put.bytes);
                empty.extend(shared.link(location));
            }
            (put.stored)(location.head.as_of);
        }
        if self.end >= self.segment_bytes {
            self.number += 1;
            empty.extend(close_segment(&self.shared, self.number - 1));
            (self.file, self.end) = begin_segment(self.durability, &self.shared, self.number).await?;
        }
        for number in empty {
            self.remove(number).await?;
        }
        Ok(())
    }

    async fn remove(&self, number: u64) -> io::Result<()> {
        // Compaction may have added blobs meanwhile.
        let removed = {
            let mut shared = lock(&self.shared);
            let removable = shared.segments.get(&number).is_some_and(|segment| segment.is_empty());
            removable.then(|| shared.segments.remove(&number)).flatten()
        };
        if removed.is_none() {
            return Ok(());
        }
        let deleted = fs::remove_file(&path_of(number)).await;
        // It may have been deleted by hand.
        deleted.or_else(|error| if error.kind() == io::ErrorKind::NotFound { Ok(()) } else { Err(error) })
    }
}

impl Shared {
    fn has(&self, digest: Digest) -> bool {
        self.index.contains_key(&digest) || self.carried.contains_key(&digest)
    }

    async fn load(&mut self, durability: Durability, number: u64, is_last: bool) -> io::Result<()> {
        let file = fs::OpenOptions::new().read(true).write(is_last).open(&path_of(number)).await?;
        let mut locations = Vec::new();
        let found = |head, offset| locations.push(Location { segment: number, offset, head });
        let bytes = segment::scan(&file, number, is_last, found).await?;
        if is_last && bytes < file.len().await? {
            // An incomplete write at power loss; it was never acknowledged.
            file.set_len(bytes).await?;
        }
        if is_last && durability == Durability::Disk {
            segment::write_again(&file, bytes).await?;
        }
        let segment = Segment { file: None, live: 0, live_bytes: 0, bytes };
        self.segments.insert(number, segment);
        for location in locations {
            self.link(location);
        }
        Ok(())
    }

    /// Indexes a blob. Returns the number of a segment that became empty.
    fn link(&mut self, location: Location) -> Option<u64> {
        let digest = location.head.digest;
        self.carried.remove(&digest);
        let before = self.index.insert(digest, location);
        let empty = before.and_then(|before| self.forget(digest, before));
        self.stored.insert((location.head.as_of.clock_ns, digest));
        let segment = self.segments.get_mut(&location.segment).expect("it was written to");
        segment.live += 1;
        segment.live_bytes += u64::from(location.head.length);
        segment.bytes = segment.bytes.max(location.offset + u64::from(location.head.length));
        empty.filter(|number| *number != location.segment)
    }

    /// Removes a blob from the index. Returns the number of a segment that became empty.
    fn unlink(&mut self, digest: Digest, location: Location) -> Option<u64> {
        self.index.remove(&digest);
        self.forget(digest, location)
    }

    /// Removes a blob at `location`, even if the index has another location for it; like [`Shared::unlink`].
    fn forget(&mut self, digest: Digest, location: Location) -> Option<u64> {
        self.stored.remove(&(location.head.as_of.clock_ns, digest));
        let segment = self.segments.get_mut(&location.segment)?;
        segment.live -= 1;
        segment.live_bytes -= u64::from(location.head.length);
        segment.is_empty().then_some(location.segment)
    }
}

impl Segment {
    fn is_sparse(&self) -> bool {
        self.file.is_none() && self.live_bytes < self.bytes / 4
    }

    /// Whether its file can be deleted.
    fn is_empty(&self) -> bool {
        self.file.is_none() && self.live == 0
    }
}

async fn begin_segment(
    durability: Durability,
    shared: &Mutex<Shared>,
    number: u64,
) -> io::Result<(Arc<File>, u64)> {
    let options = fs::OpenOptions::new().read(true).write(true).create(true).truncate(true);
    let file = Arc::new(options.open(&path_of(number)).await?);
    if durability == Durability::Disk {
        fs::sync_dir(DIRECTORY).await?;
    }
    let segment = Segment { file: Some(file.clone()), live: 0, live_bytes: 0, bytes: 0 };
    lock(shared).segments.insert(number, segment);
    Ok((file, 0))
}

/// Closes a segment; returns its number if it is empty.
fn close_segment(shared: &Mutex<Shared>, number: u64) -> Option<u64> {
    let mut shared = lock(shared);
    let segment = shared.segments.get_mut(&number)?;
    segment.file = None;
    segment.is_empty().then_some(number)
}

fn lock(shared: &Mutex<Shared>) -> MutexGuard<'_, Shared> {
    shared.lock().unwrap_or_else(PoisonError::into_inner)
}

fn path_of(number: u64) -> String {
    format!("{DIRECTORY}/{number:016}.blobs")
}
