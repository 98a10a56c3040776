//! The node's disk under another page cache, such as the real kernel's for unedited programs.
//!
//! The cache has all contents. It reports each change here at the moment when it happens, and waits where a disk
//! would. Nothing here waits but [`ready`], [`read`] and the syncs. Only in the simulated world.

use super::{File, in_time, node, on_disk, sync};
use crate::simulated::disk::Disk;
use crate::simulated::host_data::{self, Use};
use crate::simulated::kernel;
use bytes::Bytes;
use std::collections::BTreeMap;
use std::io;
use std::ops::Range;

pub use crate::simulated::disk::{Attributes, Status};

fn with<T>(use_it: impl FnOnce(&mut Disk, u64) -> T) -> T {
    let node = node();
    kernel::with(|kernel| {
        let now_ns = kernel.event_queue.now_ns();
        use_it(&mut kernel.node(node).disk, now_ns)
    })
}

/// Waits until the disk can change names and attributes.
///
/// # Errors
/// If the disk fails.
pub async fn ready() -> io::Result<()> {
    let ready = on_disk(Disk::ready);
    // Nothing to wait for, in most cases.
    if ready.done_ns == 0 { ready.result } else { in_time(ready).await }
}

/// Waits until files can change their length.
///
/// # Errors
/// If the file system has noticed that its disk is dead.
pub async fn writable() -> io::Result<()> {
    let writable = on_disk(Disk::writable);
    if writable.done_ns == 0 { writable.result } else { in_time(writable).await }
}

/// The status of `path`, without following links.
///
/// # Errors
/// If it doesn't exist.
pub fn status(path: &str) -> io::Result<Status> {
    with(|disk, _| disk.status(path))
}

/// The status of an open file.
pub fn status_of(file: &File) -> Option<Status> {
    with(|disk, _| disk.status_of(file.handle))
}

/// The names in the directory `path`, sorted, with their status.
///
/// # Errors
/// If it isn't a directory.
pub fn list(path: &str) -> io::Result<Vec<(String, Status)>> {
    with(|disk, _| disk.list_status(path))
}

/// Creates a file with this content, or a directory if there is none. Only its existence may be lost at a power
/// loss, not a part of its content. With `durable`, it has always been there.
///
/// # Errors
/// If it exists, or its directory doesn't.
pub fn create(path: &str, attributes: Attributes, content: Option<Bytes>, durable: bool) -> io::Result<()> {
    with(|disk, now_ns| disk.create_with(path, attributes, content, durable, now_ns))
}

/// Warns that the node changes its copy of the host's file `path`, which may have the data of a run outside the simulation.
pub fn warn_of_host_data(path: &str) {
    host_data::note(node(), path, Use::Changes);
}

/// Opens a file, which nobody has to allow.
///
/// # Errors
/// If it isn't a file.
pub fn open(path: &str) -> io::Result<File> {
    let node = node();
    let handle = with(|disk, _| disk.hold(path))?;
    Ok(File { node, handle, path: Box::default(), read: true, write: true })
}

/// Creates a file without a name.
pub fn open_nameless(attributes: Attributes) -> File {
    let node = node();
    File {
        node,
        handle: with(|disk, _| disk.hold_nameless(attributes)),
        path: Box::default(),
        read: true,
        write: true,
    }
}

/// Creates the name `to` for an open file.
///
/// # Errors
/// If the name exists.
pub fn link(file: &File, to: &str) -> io::Result<()> {
    with(|disk, now_ns| disk.link_open(file.handle, to, now_ns))
}

/// Renames, replacing `to`, or exchanges both names.
///
/// # Errors
/// If one of them doesn't exist.
pub fn rename(from: &str, to: &str, exchanges: bool) -> io::Result<()> {
    with(
        |disk, now_ns| {
            if exchanges { disk.exchange(from, to, now_ns) } else { disk.rename(from, to, now_ns).result }
        },
    )
}

/// Removes the name of a file, or an empty directory.
///
/// # Errors
/// If it doesn't exist.
pub fn remove(path: &str) -> io::Result<()> {
    with(|disk, now_ns| disk.remove(path, now_ns))
}

/// Changes the attributes of `inode`.
pub fn change(inode: u64, change: impl FnOnce(&mut Attributes)) {
    with(|disk, _| disk.change_attributes(inode, change));
}

/// Writes to a file.
///
/// # Errors
/// If the disk is full or fails.
pub fn write(file: &File, offset: u64, bytes: Bytes) -> io::Result<()> {
    on_disk(|disk, now_ns| disk.write(file.handle, offset, &[bytes], now_ns)).result
}

/// Truncates or extends a file.
///
/// # Errors
/// If the length is too large.
pub fn set_length(file: &File, length: u64) -> io::Result<()> {
    with(|disk, now_ns| disk.set_length(file.handle, length, now_ns)).result
}

/// Reserves space for a part of a file, so that writes there succeed on a full disk. The length doesn't change.
///
/// # Errors
/// If the disk is full.
pub fn reserve(file: &File, range: Range<u64>) -> io::Result<()> {
    with(|disk, now_ns| disk.reserve(file.handle, range, now_ns))
}

/// Frees the space that is [reserved](reserve) and not written in a part of a file.
pub fn release(file: &File, range: Range<u64>) {
    with(|disk, now_ns| disk.release(file.handle, range, now_ns));
}

/// Waits until this part of a file has been read from the medium, if the cache doesn't have it.
///
/// # Errors
/// If the disk fails.
pub async fn read(file: &File, offset: u64, length: usize) -> io::Result<()> {
    let read = on_disk(|disk, now_ns| disk.load(file.handle, offset, length, now_ns));
    if read.done_ns == 0 { read.result } else { in_time(read).await }
}

/// Whether no fault is at work on the disk or has left [damage](altered), so that writes and cached reads succeed.
pub fn is_sound() -> bool {
    with(|disk, _| disk.is_sound())
}

/// Whether the cache is known to have all of a file, so that no [`read`] of it waits until the next power loss.
pub fn is_cached(file: &File) -> bool {
    with(|disk, _| disk.is_cached(file.handle))
}

/// The part of a changed file that no power loss can undo.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Synced {
    /// It may be lost, or damaged.
    Nothing,
    /// It is whole, but may lose its name.
    Content,
    /// Its name too, or its removal.
    All,
}

/// What is safe of `path`. Without a sync of the disk after `since_ns`, it is durable only by chance, and nothing counts.
pub fn synced(path: &str, since_ns: u64) -> Synced {
    with(|disk, now_ns| disk.synced(path, since_ns, now_ns))
}

/// The attributes of `inode`.
pub fn attributes(inode: u64) -> Option<Attributes> {
    with(|disk, _| disk.attributes(inode))
}

/// Opens an open file once more.
///
/// # Errors
/// If its process has ended and nobody else has it.
pub fn reopen(file: &File) -> io::Result<File> {
    let node = node();
    Ok(File {
        node,
        handle: with(|disk, _| disk.hold_again(file.handle))?,
        path: Box::default(),
        read: true,
        write: true,
    })
}

/// Capacity and free space in bytes.
pub fn space() -> (u64, u64) {
    with(|disk, _| disk.space())
}

/// Makes everything durable at once, as on a disk that was prepared before.
pub fn settle() {
    with(|disk, _| disk.settle());
}

/// The same for the content of one file.
pub fn settle_file(file: &File) {
    with(|disk, _| disk.settle_file(file.handle));
}

/// A part of a file as the simulated disk has it.
pub fn part(file: &File, offset: u64, length: usize) -> Bytes {
    with(|disk, _| disk.part(file.handle, offset, length))
}

/// A file as the simulated disk has it.
pub fn content(file: &File) -> Bytes {
    with(|disk, _| disk.all(file.handle))
}

/// Syncs a file; with `data_only` as `fdatasync`.
///
/// # Errors
/// If the disk fails.
pub async fn sync_file(file: &File, data_only: bool) -> io::Result<()> {
    in_time(sync(|disk, now_ns| disk.sync(file.handle, data_only, now_ns))).await
}

/// Syncs a directory. Like all here, it triggers no fault: its caller reports its own system calls.
///
/// # Errors
/// If the disk fails.
pub async fn sync_directory(path: &str) -> io::Result<()> {
    in_time(sync(|disk, now_ns| disk.sync_directory(path, now_ns))).await
}

/// Syncs the whole disk.
///
/// # Errors
/// If the disk fails.
pub async fn sync_disk() -> io::Result<()> {
    in_time(sync(Disk::sync_all)).await
}

/// Starts to write a file's data to the medium, without making it durable.
pub fn start_write(file: &File) {
    with(|disk, now_ns| disk.start_write_of(file.handle, now_ns));
}

/// Like [`start_write`], also if earlier data of the file is on its way. The next commit makes all of it durable.
pub fn write_through(file: &File) {
    with(|disk, now_ns| disk.write_through(file.handle, now_ns));
}

/// Parts of files in which the medium has other data than was written, since the last call: by inode.
pub fn altered() -> Vec<(u64, Range<u64>)> {
    with(|disk, _| disk.take_altered())
}

/// Everything on the disk: directories before what is in them. Files with several names appear once for each.
pub fn entries() -> Vec<(String, Status)> {
    with(|disk, _| disk.all_entries())
}

/// The [`entries`] with their contents.
pub fn all() -> Vec<(String, Status, Option<Bytes>)> {
    let with_content = |(path, status): (String, Status)| {
        let content = with(|disk, _| disk.content_of(status.inode).map(|content| content.all()));
        (path, status, content)
    };
    entries().into_iter().map(with_content).collect()
}

/// The content of the file `inode` without its holes, by offset.
pub fn pieces(inode: u64) -> BTreeMap<u64, Bytes> {
    with(|disk, _| disk.content_of(inode).map(|content| content.pieces())).unwrap_or_default()
}
