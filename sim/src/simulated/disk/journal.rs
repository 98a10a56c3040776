//! File systems with a journal: all changes of names, lengths and attributes are committed together and in order.
//!
//! Data is written to the medium before the commit that makes it visible (`data=ordered`). Data that overwrites
//! other data is there before any commit, in parts if power fails meanwhile.

use super::content::Length;
use super::tree::Inode;
use super::{Disk, WRITE_BACK_AGE_NS, WRITE_BACK_PERIOD_NS};

/// After this time without an operation, everything is on the medium.
const SETTLED_NS: u64 = 3 * WRITE_BACK_AGE_NS;

/// A file has become shorter.
pub(super) struct Cut {
    file: Inode,
    length: Length,
    /// The number of the last change of names before it.
    after: u64,
}

impl Disk {
    /// Lets the next commit make the length of `file` durable, if that is below `old_bytes`. It needs no data for that.
    pub(super) fn journal_cut(&mut self, file: Inode, old_bytes: u64, now_ns: u64) {
        let length = self.tree.content(file).and_then(|content| content.length_below(old_bytes));
        if let Some(length) = length.filter(|_| self.file_system.has_journal()) {
            self.cuts.push(Cut { file, length, after: self.tree.last_change() });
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
        self.written_since_ns = None;
        for (file, snapshot, at_ns) in std::mem::take(&mut self.written) {
            let Some(content) = self.tree.content(file) else { continue };
            content.end_sync(&snapshot);
            content.is_written = false;
            // What is still unsynced was written since.
            content.unsynced_since_ns = content.is_unsynced().then_some(at_ns);
        }
        for Cut { file, length, .. } in self.cuts.extract_if(.., |cut| cut.after <= last) {
            self.tree.content(file).into_iter().for_each(|content| content.commit_length(length));
        }
        self.tree.commit_through(last);
        self.account();
    }

    /// Starts to write a file's data to the medium. The next commit makes it durable.
    pub(crate) fn start_write(&mut self, file: Inode, now_ns: u64) {
        let Some(content) = self.tree.content(file) else { return };
        if !self.file_system.has_journal() || content.is_written || !content.is_dirty() {
            return;
        }
        content.is_written = true;
        self.written.push((file, content.begin_sync(), now_ns));
        self.written_since_ns.get_or_insert(now_ns);
    }

    /// A file is closed: if it was emptied and written again, its data is written to the medium.
    pub(super) fn write_replaced(&mut self, file: Inode) {
        let Some(content) = self.tree.content(file) else { return };
        if std::mem::take(&mut content.was_emptied) {
            let now_ns = content.unsynced_since_ns.unwrap_or(0);
            // The next commit has its new content, or that of an earlier close.
            self.cuts.retain(|cut| cut.file != file);
            self.start_write(file, now_ns);
        }
    }
}
