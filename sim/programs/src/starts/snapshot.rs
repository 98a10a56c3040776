//! A copy of a node's disk, for a node of another world.

use bytes::Bytes;
use sim::fs::volume::{self, Attributes, Status};
use std::collections::BTreeMap;
use std::io;

/// Maximum length of all files of a copy.
const BYTES_MAX: u64 = 1 << 30;

pub(crate) struct Snapshot {
    pub(super) root: Attributes,
    /// Directories before what is in them.
    pub(super) entries: Vec<(String, Status, Option<Bytes>)>,
}

impl Snapshot {
    /// The current node's disk, unless it is too large.
    pub(crate) fn take() -> Option<Self> {
        let root = volume::status("/").ok()?.attributes;
        (bytes_below("/") <= BYTES_MAX).then(|| Self { root, entries: volume::all() })
    }

    pub(super) fn bytes(&self) -> u64 {
        self.entries.iter().map(|(_, status, _)| status.length).sum()
    }

    /// Fills the current node's empty disk. All of it is durable.
    pub(crate) fn install(&self) -> io::Result<()> {
        volume::change(0, |root| root.clone_from(&self.root));
        let mut first_names = BTreeMap::new();
        for (path, status, content) in &self.entries {
            match first_names.insert(status.inode, path) {
                Some(other) => volume::link(&volume::open(other)?, path)?,
                None => volume::create(path, status.attributes.clone(), content.clone(), true)?,
            }
        }
        volume::settle();
        Ok(())
    }
}

/// The length of all files below a directory, with their holes.
fn bytes_below(path: &str) -> u64 {
    let bytes = |(name, status): (String, Status)| {
        let below = || bytes_below(&format!("{}/{name}", path.trim_end_matches('/')));
        if status.is_directory { below() } else { status.length }
    };
    volume::list(path).into_iter().flatten().map(bytes).fold(0, u64::saturating_add)
}
