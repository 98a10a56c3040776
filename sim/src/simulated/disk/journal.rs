//! File systems with a journal: all changes of names, lengths and attributes are committed together and in order.
//!
//! Data in new blocks becomes visible with a commit, after it is written (`data=ordered`). Data that overwrites
//! other data is there before any commit, in parts if power fails meanwhile. A length can be committed before its data.

use super::content::{Content, Resize, Snapshot};
use super::tree::Inode;
use super::{Disk, WRITE_BACK_AGE_NS, WRITE_BACK_PERIOD_NS};

/// After this time without an operation, everything is on the medium.
const SETTLED_NS: u64 = 3 * WRITE_BACK_AGE_NS;

/// A write of a file's data that no program waits for. The first commit after its end makes it durable.
pub(super) struct Written {
    file: Inode,
    snapshot: Snapshot,
    at_ns: u64,
    done_ns: u64,
}

/// A new length of a file.
pub(super) struct Resized {
    file: Inode,
    resize: Resize,
    at_ns: u64,
    /// The number of the last change of names before it.
    after: u64,
}

impl Disk {
    /// Lets the next commit make a length of `file` durable, if `resize` gives one.
    pub(super) fn journal(
        &mut self,
        file: Inode,
        now_ns: u64,
        resize: impl FnOnce(&mut Content) -> Option<Resize>,
    ) {
        if let Some(resize) = self.tree.content(file).and_then(resize) {
            self.resized.push(Resized { file, resize, at_ns: now_ns, after: self.tree.last_change() });
            self.written_since_ns.get_or_insert(now_ns);
        }
    }

    /// Commits and writes back what is due by `now_ns`.
    pub(super) fn run_journal(&mut self, now_ns: u64) {
        if self.device.free_ns(now_ns) > now_ns || self.effects.is_any_dead() {
            return;
        }
        self.next_write_back_ns = self.next_write_back_ns.max(now_ns.saturating_sub(SETTLED_NS));
        while self.next_write_back_ns <= now_ns {
            let at_ns = self.next_write_back_ns;
            self.next_write_back_ns += WRITE_BACK_PERIOD_NS;
            self.commit_due(at_ns);
            let old_ns = at_ns.saturating_sub(WRITE_BACK_AGE_NS);
            let is_old = |since_ns: Option<u64>| since_ns.is_some_and(|since_ns| since_ns < old_ns);
            let old: Vec<Inode> = self
                .tree
                .files()
                .filter(|(_, content)| !content.write_failed && is_old(content.unsynced_since_ns))
                .map(|(file, _)| file)
                .collect();
            old.into_iter().for_each(|file| self.start_write(file, at_ns));
        }
        self.commit_due(now_ns);
    }

    /// Commits if the oldest change is old enough.
    fn commit_due(&mut self, now_ns: u64) {
        let oldest_ns = self.tree.oldest_ns().into_iter().chain(self.written_since_ns).min();
        if oldest_ns.is_some_and(|oldest_ns| oldest_ns + self.file_system.commit_age_ns() <= now_ns) {
            self.commit(self.tree.last_change());
        }
    }

    /// Makes all changes up to number `last` durable, with the data that was written for them.
    pub(super) fn commit(&mut self, last: u64) {
        self.commit_at(last, u64::MAX);
    }

    /// The same, without waiting for data that is still on its way at `now_ns`.
    pub(super) fn commit_at(&mut self, last: u64, now_ns: u64) {
        for Written { file, snapshot, at_ns, .. } in
            self.written.extract_if(.., |written| written.done_ns <= now_ns)
        {
            let Some(content) = self.tree.content(file) else { continue };
            content.end_sync(&snapshot);
            content.is_written = false;
            // What is still unsynced was written since.
            content.unsynced_since_ns = content.is_unsynced().then_some(at_ns);
        }
        for Resized { file, resize, at_ns, .. } in
            self.resized.extract_if(.., |resized| resized.after <= last)
        {
            let Some(content) = self.tree.content(file) else { continue };
            content.commit_resize(resize);
            let since_ns = content.unsynced_since_ns.unwrap_or(at_ns);
            content.unsynced_since_ns = content.is_unsynced().then_some(since_ns);
        }
        self.written_since_ns = self.written.first().map(|written| written.at_ns);
        self.tree.commit_through(last);
        self.account();
    }

    /// Starts to write a file's data to the medium. The next commit makes it durable.
    pub(crate) fn start_write(&mut self, file: Inode, now_ns: u64) {
        let Some(content) = self.tree.content(file) else { return };
        if !self.file_system.has_journal() || content.is_written || !content.is_dirty() {
            return;
        }
        self.journal(file, now_ns, Content::journal_submission);
        let content = self.open_content(file);
        content.is_written = true;
        let (snapshot, bytes) = (content.begin_sync(), content.unsynced_bytes());
        let done_ns = self.device.in_background(now_ns, self.plan.latency_ns, bytes);
        self.written.push(Written { file, snapshot, at_ns: now_ns, done_ns });
        self.written_since_ns.get_or_insert(now_ns);
    }

    /// Like [`Disk::start_write`], also if earlier data of the file is on its way.
    pub(super) fn restart_write(&mut self, file: Inode, now_ns: u64) {
        // One write of all its data replaces the earlier one.
        if let Some(index) = self.written.iter().position(|written| written.file == file) {
            let Written { snapshot, .. } = self.written.remove(index);
            let content = self.open_content(file);
            content.cancel_sync(&snapshot);
            content.is_written = false;
        }
        self.start_write(file, now_ns);
    }

    /// `file` replaces other data, so its own is written to the medium, unless all of that has its blocks already.
    pub(super) fn write_replacement(&mut self, file: Inode, now_ns: u64) {
        if self.open_content(file).has_delayed_blocks() {
            self.restart_write(file, now_ns);
        }
    }

    /// A file is closed. If it was truncated, it counts as a replacement.
    pub(super) fn write_truncated(&mut self, file: Inode, now_ns: u64) {
        if self.tree.content(file).is_some_and(|content| std::mem::take(&mut content.was_truncated)) {
            self.write_back(now_ns);
            self.write_replacement(file, now_ns);
        }
    }

    /// Drops what no commit has made durable.
    pub(super) fn clear_journal(&mut self) {
        self.syncs.clear();
        self.written.clear();
        self.resized.clear();
        self.written_since_ns = None;
    }
}

#[cfg(test)]
mod tests;
