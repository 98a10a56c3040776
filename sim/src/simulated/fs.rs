//! The node's files, on its simulated disk.
//!
//! Paths are absolute and start at the node's root. Written data is visible at once and survives a crash. It
//! survives a power loss after [`File::sync_data`] or [`File::sync_all`]. Created, renamed and removed names
//! do after [`sync_dir`] of their directory; syncing the file isn't enough, unless the disk is formatted ([`format()`]) with
//! a file system that has a journal.
//!
//! ```
//! # extern crate hogwash_sim as sim;
//! let read = sim::world::block_on(7, async {
//!     sim::fs::replace("/name", "value".into()).await?;
//!     sim::fs::read("/name").await
//! });
//! assert_eq!(read?, "value");
//! # Ok::<(), std::io::Error>(())
//! ```

use super::activity::{self, Activity};
use super::disk::{Disk, Handle, Opening, Timed};
use super::event_queue::QueuedEvent;
use super::faults::marks;
use super::faults::{at_call_on, waits_for_calls};
use super::kernel;
use crate::files::allow;
use crate::history::{Fact, NodeIndex, WORLD};
use bytes::Bytes;
use std::collections::BTreeMap;
use std::future::Future;
use std::io;
use std::pin::Pin;
use std::task::{Context, Poll, Waker};

pub mod volume;

pub use super::disk::FileSystem;
pub use crate::files::{Metadata, OpenOptions, copy, remove_dir_all};

impl OpenOptions {
    /// Opens the file called `path`.
    ///
    /// # Errors
    /// If it doesn't exist and isn't to be created, if it is a directory, or if the options contradict each other.
    pub async fn open(self, path: &str) -> io::Result<File> {
        self.check(path)?;
        let Self { read, write, create, truncate } = self;
        let node = node();
        kernel::with(|kernel| kernel.may_open(node))?;
        let opened = on_disk(|disk, now_ns| {
            let opened = disk.open(path, Opening { create, truncate }, now_ns);
            // Wrapped in a `File` at once, so it is closed even if the caller was dropped.
            let result = opened.result.map(|handle| File { node, handle, path: path.into(), read, write });
            Timed { result, done_ns: opened.done_ns }
        });
        in_time(opened).await
    }
}

/// An open file; closed when dropped, or with its process.
#[derive(Debug)]
pub struct File {
    node: NodeIndex,
    handle: Handle,
    /// Its name when it was opened; empty for one of [`volume`].
    path: Box<str>,
    read: bool,
    write: bool,
}

impl File {
    /// Up to `length` bytes from `offset`; fewer only at the end of the file.
    ///
    /// # Errors
    /// If the file wasn't opened for reading.
    pub async fn read_at(&self, offset: u64, length: usize) -> io::Result<Bytes> {
        allow(self.read, "reading")?;
        let bytes = in_time(on_disk(|disk, now_ns| disk.read(self.handle, offset, length, now_ns))).await?;
        if let Some(overlap) = marks::overlap() {
            let from = offset.saturating_sub(overlap as u64);
            let before = volume::part(self, from, usize::try_from(offset - from).unwrap_or(overlap));
            marks::reads_file(&self.path, &before, &bytes).await;
        }
        Ok(bytes)
    }

    /// Writes all of `bytes` at `offset`; what lies between the end of the file and there reads as zeros.
    ///
    /// # Errors
    /// [`io::ErrorKind::StorageFull`] if the disk is full, and others if the file wasn't opened for writing.
    pub async fn write_at(&self, offset: u64, bytes: Bytes) -> io::Result<()> {
        self.write_pieces_at(offset, &[bytes]).await
    }

    /// Like [`File::write_at`], for `pieces` that are written one after another, without copying them
    /// together first.
    ///
    /// # Errors
    /// As [`File::write_at`].
    pub async fn write_pieces_at(&self, offset: u64, pieces: &[Bytes]) -> io::Result<()> {
        allow(self.write, "writing")?;
        call("write", &self.path, || on_disk(|disk, now_ns| disk.write(self.handle, offset, pieces, now_ns)))
            .await
    }

    /// Writes all of `bytes` at `offset` and makes all bytes of the file durable: [`File::write_at`] and
    /// [`File::sync_data`] with one wait.
    ///
    /// # Errors
    /// As both.
    pub async fn write_synced_at(&self, offset: u64, bytes: Bytes) -> io::Result<()> {
        self.write_pieces_synced_at(offset, &[bytes]).await
    }

    /// As [`File::write_synced_at`], of `pieces` as [`File::write_pieces_at`] writes them.
    ///
    /// # Errors
    /// As [`File::write_synced_at`].
    pub async fn write_pieces_synced_at(&self, offset: u64, pieces: &[Bytes]) -> io::Result<()> {
        allow(self.write, "writing")?;
        let write = |disk: &mut Disk, now_ns| {
            let Timed { result, done_ns } = disk.write(self.handle, offset, pieces, now_ns);
            match result {
                Ok(()) => disk.sync(self.handle, true, done_ns),
                failed => Timed { result: failed, done_ns },
            }
        };
        call("fsync", &self.path, || sync(write)).await
    }

    /// Cuts the file off at `length`, or extends it with zeros.
    ///
    /// # Errors
    /// If the file wasn't opened for writing, or the length is too large.
    pub async fn set_len(&self, length: u64) -> io::Result<()> {
        allow(self.write, "writing")?;
        call("truncate", &self.path, || on_disk(|disk, now_ns| disk.set_length(self.handle, length, now_ns)))
            .await
    }

    /// Its length in bytes.
    ///
    /// # Errors
    /// Only in the live world.
    pub async fn len(&self) -> io::Result<u64> {
        in_time(on_disk(|disk, now_ns| disk.length(self.handle, now_ns))).await
    }

    /// Makes its bytes and its length durable, not its name.
    ///
    /// # Errors
    /// If the disk fails. Then it is unknown what is durable.
    pub async fn sync_data(&self) -> io::Result<()> {
        call("fsync", &self.path, || sync(|disk, now_ns| disk.sync(self.handle, true, now_ns))).await
    }

    /// As [`File::sync_data`]. On file systems with a journal, its name is durable, too.
    ///
    /// # Errors
    /// As [`File::sync_data`].
    pub async fn sync_all(&self) -> io::Result<()> {
        call("fsync", &self.path, || sync(|disk, now_ns| disk.sync(self.handle, false, now_ns))).await
    }
}

impl Drop for File {
    fn drop(&mut self) {
        kernel::try_with(|kernel| kernel.close_file(self.node, self.handle));
    }
}

/// Creates the directory `path` and its missing parents.
///
/// # Errors
/// If one of them is a file.
pub async fn create_dir_all(path: &str) -> io::Result<()> {
    in_time(on_disk(|disk, now_ns| disk.create_directories(path, now_ns))).await
}

/// Renames `from` to `to` atomically, replacing an existing file.
///
/// # Errors
/// If `from` or the directory of `to` doesn't exist, or `to` is a directory that can't be replaced.
pub async fn rename(from: &str, to: &str) -> io::Result<()> {
    call("rename", to, || on_disk(|disk, now_ns| disk.rename(from, to, now_ns))).await
}

/// Removes the file `path`. Its content stays until it is closed everywhere.
///
/// # Errors
/// If it doesn't exist or is a directory.
pub async fn remove_file(path: &str) -> io::Result<()> {
    call("unlink", path, || on_disk(|disk, now_ns| disk.remove_file(path, now_ns))).await
}

/// Creates the hard link `to` to the file `from`.
///
/// # Errors
/// If `from` doesn't exist or is a directory, or `to` exists.
pub async fn hard_link(from: &str, to: &str) -> io::Result<()> {
    in_time(on_disk(|disk, now_ns| disk.link(from, to, now_ns))).await
}

/// Removes the directory called `path`, which must be empty.
///
/// # Errors
/// If it doesn't exist, is a file or isn't empty.
pub async fn remove_dir(path: &str) -> io::Result<()> {
    in_time(on_disk(|disk, now_ns| disk.remove_directory(path, now_ns))).await
}

/// Formats this node's disk. Does nothing unless it is empty. Only in the simulated world.
pub fn format(file_system: FileSystem) {
    kernel::with(|kernel| kernel.node(node()).disk.set_file_system(file_system));
}

/// From now on, `std::fs` on this node is the host's. Only in the simulated world.
///
/// Otherwise it is this node's disk on the nodes of a service's roles, and in [`block_on`](crate::world::block_on). Clients
/// always have the host's.
pub fn use_host_files() {
    super::guest::dismiss();
}

/// The disk's power cycle: changes with each power loss and each new disk. Only in the simulated world.
pub fn power_cycle() -> u32 {
    kernel::with(|kernel| kernel.node(node()).disk.cycle())
}

/// Copies this node's disk, by path, in no simulated time and despite any faults. Directories have no
/// content. Only in the simulated world.
pub fn image() -> BTreeMap<String, Option<Bytes>> {
    kernel::with(|kernel| kernel.node(node()).disk.image())
}

/// Adds an [`image`] to this node's disk, durably and in no simulated time. Only in the simulated world.
///
/// # Errors
/// If the disk is full, or one of the paths exists.
pub fn install(image: &BTreeMap<String, Option<Bytes>>) -> io::Result<()> {
    kernel::with(|kernel| {
        let now_ns = kernel.event_queue.now_ns();
        kernel.node(node()).disk.install(image, now_ns)
    })
}

/// Metadata of `path`.
///
/// # Errors
/// If it doesn't exist.
pub async fn metadata(path: &str) -> io::Result<Metadata> {
    in_time(on_disk(|disk, now_ns| disk.metadata(path, now_ns))).await
}

/// The names in the directory called `path`, sorted.
///
/// # Errors
/// If it doesn't exist or is a file.
pub async fn read_dir(path: &str) -> io::Result<Vec<String>> {
    in_time(on_disk(|disk, now_ns| disk.list(path, now_ns))).await
}

/// Makes the names in the directory `path` durable, after files were created, renamed or removed there.
///
/// # Errors
/// If it doesn't exist or is a file, or the disk fails.
pub async fn sync_dir(path: &str) -> io::Result<()> {
    call("fsync", path, || sync(|disk, now_ns| disk.sync_directory(path, now_ns))).await
}

/// All bytes of the file called `path`.
///
/// # Errors
/// If it doesn't exist or is a directory.
pub async fn read(path: &str) -> io::Result<Bytes> {
    let file = OpenOptions::new().read(true).open(path).await?;
    let length = usize::try_from(file.len().await?).map_err(io::Error::other)?;
    file.read_at(0, length).await
}

/// Replaces the content of the file `path` by `bytes`, and creates the file if necessary. Syncs nothing.
///
/// # Errors
/// As [`OpenOptions::open`] and [`File::write_at`].
pub async fn write(path: &str, bytes: Bytes) -> io::Result<()> {
    let file = OpenOptions::new().write(true).create(true).truncate(true).open(path).await?;
    file.write_at(0, bytes).await
}

/// Replaces the content of the file `path` atomically and durably. Writes it to `path.new` first.
///
/// # Errors
/// If the disk fails. The file then has its old or its new content.
pub async fn replace(path: &str, bytes: Bytes) -> io::Result<()> {
    let new = format!("{path}.new");
    let file = OpenOptions::new().read(true).write(true).create(true).truncate(true).open(&new).await?;
    file.write_at(0, bytes).await?;
    file.sync_all().await?;
    rename(&new, path).await?;
    let directory = path.rsplit_once('/').map_or("/", |(directory, _)| directory);
    sync_dir(if directory.is_empty() { "/" } else { directory }).await
}

/// Whether there is a file or a directory called `path`.
pub async fn exists(path: &str) -> bool {
    in_time(on_disk(|disk, now_ns| disk.exists(path, now_ns))).await.unwrap_or(false)
}

fn node() -> NodeIndex {
    let node = kernel::current();
    assert!(node != WORLD, "files belong to nodes: use sim::fs from a node's process");
    node
}

/// Runs `operation` on this node's disk now. If it ends this process, the task stops here for ever.
fn on_disk<T>(operation: impl FnOnce(&mut Disk, u64) -> Timed<T>) -> Timed<T> {
    let node = node();
    kernel::with(|kernel| {
        if let Err(ended) = kernel.alive(node) {
            return Timed { result: Err(ended), done_ns: u64::MAX };
        }
        let now_ns = kernel.event_queue.now_ns();
        let disk = &mut kernel.node(node).disk;
        disk.write_back(now_ns);
        let result = operation(disk, now_ns);
        if disk.take_damage() {
            kernel.record(node, Fact::DiskLoss { unsynced_bytes: 0, synced: true });
        }
        result
    })
}

/// Like [`on_disk`], for a sync.
fn sync(operation: impl FnOnce(&mut Disk, u64) -> Timed<()>) -> Timed<()> {
    let synced = on_disk(operation);
    activity::tell(|| {
        let (node, done_ns, failed) = (node(), synced.done_ns, synced.result.is_err());
        (kernel::with(|kernel| kernel.event_queue.now_ns()), Activity::Sync { node, done_ns, failed })
    });
    synced
}

/// [`in_time`] for an operation that can trigger faults, as the system call `name`.
async fn call<T>(name: &str, path: &str, operation: impl FnOnce() -> Timed<T>) -> io::Result<T> {
    // Boxed, because few runs need it.
    if waits_for_calls() {
        Box::pin(at_call_on(name, Some(path), false)).await;
    }
    let result = in_time(operation()).await;
    if waits_for_calls() && result.is_ok() {
        Box::pin(at_call_on(name, Some(path), true)).await;
    }
    result
}

/// Waits until an operation is done.
async fn in_time<T>(timed: Timed<T>) -> io::Result<T> {
    Until { at_ns: timed.done_ns, waker: None }.await;
    timed.result
}

/// Waits for true time: a drifting clock does not make a disk faster.
struct Until {
    at_ns: u64,
    waker: Option<Waker>,
}

impl Future for Until {
    type Output = ();

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<()> {
        let at_ns = self.at_ns;
        let waker = context.waker();
        let planned = self.waker.as_ref().is_some_and(|planned| planned.will_wake(waker));
        let due = kernel::with(|kernel| {
            let due = kernel.event_queue.now_ns() >= at_ns;
            if !due && !planned && at_ns < u64::MAX {
                kernel.event_queue.push(at_ns, QueuedEvent::Wake(waker.clone()));
            }
            due
        });
        if due {
            return Poll::Ready(());
        }
        if !planned {
            self.waker = Some(waker.clone());
        }
        Poll::Pending
    }
}
