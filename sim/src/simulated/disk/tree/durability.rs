//! Commits changes of names, and undoes those that a power loss takes.
//!
//! Of the unsynced changes, a power loss keeps none on file systems with a journal, which commits all changes in
//! order. Without one, it keeps a prefix of each directory's changes; a rename between directories survives in both
//! or neither.

use super::{Change, Inode, ROOT, Tree};
use crate::rng::Stream;
use std::collections::{BTreeMap, BTreeSet, VecDeque};

impl Tree {
    /// Syncs changes of a directory up to number `last`, with all changes they depend on: for a rename from
    /// another directory, that directory's earlier changes too.
    pub(crate) fn commit(&mut self, directory: Inode, last: u64) {
        let mut needed = BTreeSet::from([directory]);
        let mut moved_to = BTreeSet::new();
        let mut keep = VecDeque::new();
        let mut commit = Vec::new();
        while let Some(change) = self.journal.pop_back() {
            let of_needed = change.edits.iter().any(|edit| needed.contains(&edit.directory));
            let placed =
                change.edits.iter().filter_map(|edit| edit.after).any(|after| moved_to.contains(&after));
            if change.number > last || !(of_needed || placed) {
                keep.push_front(change);
                continue;
            }
            let across = change.edits.windows(2).any(|edits| edits[0].directory != edits[1].directory);
            for edit in &change.edits {
                needed.insert(edit.directory);
                // The deletion of a directory must not lose a file that was moved out of it.
                needed.extend(edit.before);
                if across || placed {
                    moved_to.insert(edit.directory);
                }
            }
            commit.push(change);
        }
        self.journal = keep;
        commit.into_iter().rev().for_each(|change| self.forget(change));
    }

    /// Commits all changes up to number `last`, as a journal does.
    pub(crate) fn commit_through(&mut self, last: u64) {
        while self.journal.front().is_some_and(|change| change.number <= last) {
            let change = self.journal.pop_front().expect("there is a first");
            self.forget(change);
        }
        for inode in std::mem::take(&mut self.touched) {
            self.commit_attributes(inode);
        }
    }

    /// Commits only change number `number`, the last one.
    pub(crate) fn commit_one(&mut self, number: u64) {
        if self.journal.back().is_some_and(|change| change.number == number)
            && let Some(change) = self.journal.pop_back()
        {
            self.forget(change);
        }
    }

    /// Whether no power loss can change what `path` names, or that it names nothing.
    pub(crate) fn is_name_durable(&self, path: &str) -> bool {
        let mut directory = ROOT;
        for name in path.split('/').filter(|name| !name.is_empty()) {
            let mut edits = self.journal.iter().flat_map(|change| &change.edits);
            if edits.any(|edit| edit.directory == directory && edit.name == name) {
                return false;
            }
            match self.entries(directory).ok().and_then(|entries| entries.get(name)) {
                Some(next) => directory = *next,
                None => break,
            }
        }
        true
    }

    /// When the oldest change happened that isn't durable.
    pub(crate) fn oldest_ns(&self) -> Option<u64> {
        self.journal.front().map(|change| change.at_ns)
    }

    /// Commits changes older than `before_ns`.
    pub(crate) fn commit_older(&mut self, before_ns: u64) {
        while self.journal.front().is_some_and(|change| change.at_ns < before_ns) {
            let change = self.journal.pop_front().expect("there is a first");
            self.forget(change);
        }
    }

    /// Applies a power loss.
    pub(crate) fn lose_power(&mut self, rng: &mut Stream) {
        let has_journal = self.file_system.has_journal();
        for inode in std::mem::take(&mut self.touched) {
            let Some(entry) = self.inodes.get_mut(&inode) else { continue };
            if let Some(durable) = entry.durable.take()
                && (has_journal || rng.chance(0.5))
            {
                entry.attributes = *durable;
            }
        }
        if has_journal {
            let lost = std::mem::take(&mut self.journal);
            return lost.into_iter().rev().for_each(|change| self.undo(change));
        }
        self.keep_prefixes(rng);
    }

    /// Keeps a prefix of each directory's changes.
    fn keep_prefixes(&mut self, rng: &mut Stream) {
        let mut left: BTreeMap<Inode, u64> = BTreeMap::new();
        for edit in self.journal.iter().flat_map(|change| &change.edits) {
            *left.entry(edit.directory).or_default() += 1;
        }
        for count in left.values_mut() {
            *count = rng.below(0..*count + 1);
        }
        // Entries touched by a lost change; later changes that depend on them are lost too.
        let mut stopped = BTreeSet::new();
        let mut lost = Vec::new();
        for change in std::mem::take(&mut self.journal) {
            let kept = change.edits.iter().all(|edit| {
                let stands = |inode: &Inode| !stopped.contains(inode);
                left[&edit.directory] > 0 && stands(&edit.directory) && edit.before.iter().all(stands)
            });
            for edit in &change.edits {
                let left = left.get_mut(&edit.directory).expect("counted above");
                *left = left.saturating_sub(1);
                if !kept {
                    stopped.insert(edit.directory);
                    stopped.extend(edit.after);
                }
            }
            if kept {
                self.forget(change);
            } else {
                lost.push(change);
            }
        }
        lost.into_iter().rev().for_each(|change| self.undo(change));
    }

    /// Releases what only this change, now durable, could have restored.
    fn forget(&mut self, change: Change) {
        change.edits.into_iter().filter_map(|edit| edit.before).for_each(|before| self.release(before));
    }

    fn undo(&mut self, change: Change) {
        for edit in change.edits.into_iter().rev() {
            self.set(edit.directory, &edit.name, edit.before);
            if let Some(after) = edit.after {
                self.release(after);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::simulated::disk::FileSystem;

    /// The directories `/a`, `/b`, `/c` and the file `/a/f`, all durable.
    fn tree() -> (Tree, Inode) {
        let mut tree = Tree::new(512, FileSystem::Posix);
        for path in ["/a", "/b", "/c"] {
            tree.create_directories(path, 0).unwrap();
        }
        let file = tree.create_file("/a/f", 0).unwrap();
        tree.commit_older(1);
        (tree, file)
    }

    #[test]
    fn a_synced_file_is_under_its_old_or_its_new_name_whatever_becomes_of_the_directories() {
        let (mut under_old, mut under_new) = (0, 0);
        for seed in 0..200 {
            let (mut tree, file) = tree();
            tree.create_directories("/c/new", 1).unwrap();
            tree.rename("/a/f", "/c/new/f", 1).unwrap();
            tree.rename("/b", "/a", 1).unwrap();
            match seed % 3 {
                0 => tree.commit(tree.directory("/").unwrap(), tree.last_change()),
                1 => tree.commit(tree.directory("/c/new").unwrap(), tree.last_change()),
                _ => {}
            }
            tree.lose_power(&mut Stream::named(seed, "power"));
            let (old, new) = (tree.file("/a/f"), tree.file("/c/new/f"));
            assert!(old.is_ok() != new.is_ok(), "seed {seed}: {old:?}, {new:?}");
            under_old += u32::from(old.is_ok());
            under_new += u32::from(new.is_ok());
            assert_eq!(old.or(new).unwrap(), file);
            assert!(tree.take_freed().is_empty());
        }
        assert!(under_old > 20 && under_new > 120, "{under_old} and {under_new} of 200");
    }

    #[test]
    fn every_prefix_of_a_directorys_changes_comes_about() {
        let mut seen = BTreeSet::new();
        for seed in 0..200 {
            let (mut tree, _) = tree();
            for name in ["/b/1", "/b/2", "/b/3"] {
                tree.create_file(name, 1).unwrap();
            }
            tree.commit(tree.directory("/b").unwrap(), tree.last_change() - 2);
            tree.lose_power(&mut Stream::named(seed, "power"));
            seen.insert(tree.list("/b").unwrap().len());
        }
        assert_eq!(seen, BTreeSet::from([1, 2, 3]));
    }

    #[test]
    fn what_nothing_can_bring_back_is_freed() {
        let (mut tree, file) = tree();
        tree.hold(file);
        tree.remove_file("/a/f", 1).unwrap();
        tree.commit_older(2);
        assert!(tree.take_freed().is_empty(), "it is open");
        tree.release(file);
        assert_eq!(tree.take_freed().len(), 1);
        tree.create_file("/a/g", 3).unwrap();
        tree.lose_power(&mut Stream::named(3, "power"));
        let lost = tree.file("/a/g").is_err();
        assert_eq!(tree.take_freed().len(), usize::from(lost));
    }
}
