//! Names the files that a power loss changes.

use super::tree::{Inode, Tree};
use super::{Disk, WRITE_BACK_AGE_NS, WRITE_BACK_PERIOD_NS};
use crate::history::NodeIndex;
use std::collections::BTreeMap;

/// Number of files that are named for one power loss.
const FILES_MOST: usize = 16;

/// What a power loss took. It is no part of the history.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct PowerLoss {
    /// When it happened, in nanoseconds.
    pub at_ns: u64,
    /// The node that lost power.
    pub node: NodeIndex,
    /// The files that lost most, the worst first.
    pub files: Vec<LostFile>,
}

/// A file that a power loss has changed.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct LostFile {
    /// Its path before the power loss.
    pub path: String,
    /// Number of bytes that are lost.
    pub bytes: u64,
    /// Whether nothing has that path any more.
    pub is_gone: bool,
}

impl std::fmt::Display for LostFile {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let (path, bytes) = (&self.path, crate::text::counted(self.bytes, "byte"));
        if self.is_gone {
            write!(formatter, "all of {path} ({bytes})")
        } else {
            write!(formatter, "{bytes} of {path}")
        }
    }
}

impl Disk {
    /// When the oldest data was written that isn't durable at `now_ns`.
    pub(crate) fn oldest_unsynced_ns(&mut self, now_ns: u64) -> u64 {
        self.write_back(now_ns);
        self.tree.contents().filter_map(|content| content.unsynced_since_ns).min().unwrap_or(now_ns)
    }
}

/// How far back a power loss at `now_ns` reaches. A file that has lost its name takes synced data with it.
pub(crate) fn reach_ns(oldest_unsynced_ns: u64, files: &[LostFile], now_ns: u64) -> u64 {
    match files.iter().any(|file| file.is_gone && file.bytes > 0) {
        true => oldest_unsynced_ns.min(now_ns.saturating_sub(WRITE_BACK_AGE_NS + WRITE_BACK_PERIOD_NS)),
        false => oldest_unsynced_ns,
    }
}

/// The files whose name or content isn't durable, with their paths and lengths.
pub(super) struct AtRisk(Vec<(String, Inode, u64)>);

impl AtRisk {
    pub(super) fn of(tree: &mut Tree) -> Self {
        let (mut files, mut folders) = (Vec::new(), vec!["/".to_owned()]);
        while let Some(folder) = folders.pop() {
            let entries = tree.entries_of(&folder).into_iter().flatten();
            let entries: Vec<(String, Inode)> = entries
                .map(|(name, inode)| (format!("{}/{name}", folder.trim_end_matches('/')), inode))
                .collect();
            for (path, inode) in entries {
                let is_changed = tree.is_changed(inode);
                match tree.content(inode) {
                    None => folders.push(path),
                    Some(content) if is_changed || content.unsynced_since_ns.is_some() => {
                        files.push((path, inode, content.length()));
                    }
                    Some(_) => {}
                }
            }
        }
        Self(files)
    }

    /// Those that `tree` has lost, or that have lost `bytes`.
    pub(super) fn lost(self, tree: &Tree, bytes: &BTreeMap<Inode, u64>) -> Vec<LostFile> {
        let lost = |(path, inode, length): (String, Inode, u64)| match tree.file(&path) {
            Ok(now) if now == inode => bytes.get(&inode).filter(|bytes| **bytes > 0).map(|bytes| LostFile {
                path,
                bytes: *bytes,
                is_gone: false,
            }),
            now => Some(LostFile { path, bytes: length, is_gone: now.is_err() }),
        };
        let mut files: Vec<LostFile> = self.0.into_iter().filter_map(lost).collect();
        files.sort_by_key(|file| std::cmp::Reverse(file.bytes));
        files.truncate(FILES_MOST);
        files
    }
}
