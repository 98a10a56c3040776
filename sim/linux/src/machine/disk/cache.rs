//! Reads from the page cache what the simulated disk doesn't know yet.

use super::files::BLOCK;
use super::{DISKS, is_in_memory};
use bytes::Bytes;
use sim::inspect::Files;
use std::collections::BTreeMap;
use std::io::{self, Read};
use std::path::Path;

/// See [`crate::inspect::update`].
pub(crate) fn update(node: &str, files: &mut Files) {
    let disk = DISKS.with_borrow(|disks| disks.get(node).cloned());
    // After a power loss, the folder is stale until the next start.
    let Some(disk) = disk.filter(|disk| disk.cycle.get() == files.cycle) else {
        return files.by_path.retain(|path, _| !is_in_memory(path));
    };
    for (path, file) in &mut files.by_path {
        let is_regular = file.status.attributes.mode & libc::S_IFMT == libc::S_IFREG;
        if is_regular
            && (is_in_memory(path) || disk.mapped.borrow().contains_key(&file.status.inode))
            && let Ok(pieces) = pieces(&disk.real(path))
        {
            file.pieces = pieces;
        }
    }
}

/// The blocks of a file that aren't all zeros.
fn pieces(path: &Path) -> io::Result<BTreeMap<u64, Bytes>> {
    let (mut file, mut pieces, mut at) =
        (std::fs::OpenOptions::new().read(true).open(path)?, BTreeMap::new(), 0);
    let (zeros, mut block) = ([0; BLOCK], [0; BLOCK]);
    loop {
        let length = file.read(&mut block)?;
        if length == 0 {
            return Ok(pieces);
        }
        if block[..length] != zeros[..length] {
            pieces.insert(at, Bytes::copy_from_slice(&block[..length]));
        }
        at += length as u64;
    }
}
