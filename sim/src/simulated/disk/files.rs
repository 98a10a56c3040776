//! A copy of a disk's files for an [inspection](crate::inspect).

use super::{Disk, Status};
use bytes::Bytes;
use std::collections::BTreeMap;

/// Everything on a disk at one moment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Files {
    /// By path, so that a directory comes before what is in it.
    pub by_path: BTreeMap<String, File>,
    /// The disk's [power cycle](crate::fs::power_cycle).
    pub cycle: u32,
}

/// A file or directory.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct File {
    /// Its length and attributes.
    pub status: Status,
    /// Its content, by offset. What no piece covers is a hole: zeros.
    pub pieces: BTreeMap<u64, Bytes>,
}

impl Disk {
    /// Changes nothing, not even what is cached.
    pub(crate) fn files(&mut self) -> Files {
        let (mut by_path, mut directories) = (BTreeMap::new(), vec!["/".to_owned()]);
        while let Some(directory) = directories.pop() {
            for (name, status) in self.list_status(&directory).unwrap_or_default() {
                let path = format!("{}/{name}", directory.trim_end_matches('/'));
                directories.extend(status.is_directory.then(|| path.clone()));
                let pieces = self.tree.content(status.inode).map(|content| content.pieces());
                by_path.insert(path, File { status, pieces: pieces.unwrap_or_default() });
            }
        }
        Files { by_path, cycle: self.cycle }
    }
}
