//! The host's files below those of a node.
#![expect(clippy::disallowed_methods, reason = "this is where a node reads the host's files")]

use super::{Answer, Stop, fail, kind, look};
use crate::history::NodeIndex;
use crate::simulated::disk::{Attributes, Status};
use crate::simulated::host_data::{self, Use};
use std::collections::BTreeMap;
use std::fs::Metadata;
use std::os::unix::fs::{DirEntryExt, MetadataExt};
use std::time::Duration;

/// Where a path leads.
pub(super) enum Found {
    Disk(Status),
    Host(Metadata),
    Nowhere(libc::c_int),
}

/// A name in a directory, its inode, and its `d_type`.
pub(super) type Entry = (String, u64, u8);

pub(super) fn find(node: NodeIndex, path: &str) -> Answer<Found> {
    match look(node, |disk, _| disk.status(path))?.map_err(Stop::from) {
        Ok(status) => Ok(Found::Disk(status)),
        Err(Stop::Error(errno)) => Ok(on_host(node, path)?.map_or(Found::Nowhere(errno), Found::Host)),
        Err(other) => Err(other),
    }
}

/// The host's file at `path`, unless the node has removed it.
fn on_host(node: NodeIndex, path: &str) -> Answer<Option<Metadata>> {
    let mut above = std::iter::successors(Some(path), |path| Some(path.rsplit_once('/')?.0));
    let is_hidden = look(node, |disk, _| above.any(|path| disk.hidden.contains(path)))?;
    let metadata = || std::fs::metadata(path).or_else(|_| std::fs::symlink_metadata(path)).ok();
    Ok(if is_hidden { None } else { metadata() })
}

pub(super) fn parent(path: &str) -> &str {
    path.rsplit_once('/').map(|(parent, _)| parent).filter(|parent| !parent.is_empty()).unwrap_or("/")
}

pub(super) fn join(directory: &str, name: &str) -> String {
    format!("{}/{name}", directory.trim_end_matches('/'))
}

/// The status of `path` on the node's disk. If only the host has it, the disk gets a copy that has always been there.
pub(super) fn copy_up(node: NodeIndex, path: &str) -> Answer<Status> {
    let metadata = match find(node, path)? {
        Found::Disk(status) => return Ok(status),
        Found::Nowhere(errno) => return fail(errno),
        Found::Host(metadata) if metadata.is_dir() || metadata.is_file() => metadata,
        Found::Host(_) => return Err(Stop::Refused("a change of a special file", path.to_owned())),
    };
    copy_up(node, parent(path))?;
    if metadata.is_file() && metadata.len() > 0 {
        host_data::note(node, path, Use::Changes);
    }
    let content = metadata.is_file().then(|| std::fs::read(path)).transpose()?.map(Into::into);
    let attributes = new_attributes(metadata.is_dir(), metadata.mode(), Duration::ZERO);
    look(node, |disk, now_ns| disk.create_with(path, attributes, content, true, now_ns))??;
    super::descriptors::follow_copy(node, path)?;
    Ok(look(node, |disk, _| disk.status(path))??)
}

/// Makes sure that the node's disk has the directory in which `path` is.
pub(super) fn copy_parent(node: NodeIndex, path: &str) -> Answer<()> {
    if copy_up(node, parent(path))?.is_directory { Ok(()) } else { fail(libc::ENOTDIR) }
}

/// Copies what the host has at and below `path`, and no longer looks there. The name can then be removed or replaced.
pub(super) fn detach(node: NodeIndex, path: &str) -> Answer<()> {
    if on_host(node, path)?.is_none() {
        return Ok(());
    }
    if copy_up(node, path)?.is_directory {
        list(node, path)?.iter().try_for_each(|(name, ..)| detach(node, &join(path, name)))?;
    }
    hide(node, path)
}

pub(super) fn hide(node: NodeIndex, path: &str) -> Answer<()> {
    look(node, |disk, _| _ = disk.hidden.insert(path.to_owned()))
}

/// The entries of a directory, sorted.
pub(super) fn list(node: NodeIndex, path: &str) -> Answer<Vec<Entry>> {
    let d_type = |is_directory| if is_directory { libc::DT_DIR } else { libc::DT_REG };
    let mut entries = BTreeMap::new();
    if on_host(node, path)?.is_some_and(|metadata| metadata.is_dir()) {
        for entry in std::fs::read_dir(path)? {
            let entry = entry?;
            let (name, file_type) = (entry.file_name().to_string_lossy().into_owned(), entry.file_type()?);
            if !look(node, |disk, _| disk.hidden.contains(&join(path, &name)))? {
                let is_plain = file_type.is_dir() || file_type.is_file();
                let d_type = if is_plain { d_type(file_type.is_dir()) } else { libc::DT_UNKNOWN };
                entries.insert(name, (entry.ino(), d_type));
            }
        }
    }
    for (name, status) in look(node, |disk, _| disk.list_status(path))?.unwrap_or_default() {
        entries.insert(name, (status.inode + 1, d_type(status.is_directory)));
    }
    Ok(entries.into_iter().map(|(name, (inode, d_type))| (name, inode, d_type)).collect())
}

/// Those of a file that is made at the time `now`, with the usual umask.
pub(super) fn new_attributes(is_directory: bool, mode: u32, now: Duration) -> Attributes {
    let mode = kind(is_directory) | mode & 0o7755;
    Attributes { mode, read: now, written: now, changed: now, born: now, ..Attributes::default() }
}

/// The status of a host's file that a node has opened.
pub(super) fn status(file: &Metadata) -> Status {
    let (attributes, length) = (new_attributes(false, file.mode(), Duration::ZERO), file.len());
    Status {
        inode: file.ino() | 1 << 62,
        attributes,
        is_directory: false,
        length,
        allocated: length,
        links: 1,
    }
}

/// Opens a file of the host for reading.
pub(super) fn open(path: &str) -> std::io::Result<std::fs::File> {
    std::fs::File::open(path)
}
