//! Syncs of files and directories, which take effect when the medium has completed them.

use super::content::{Content, Snapshot};
use super::effects::{SyncEnd, failure};
use super::tree::Inode;
use super::{Disk, FileSystem, Handle, Timed, from_cache};
use crate::fs::volume::Synced;

/// Probability that the oldest sync in flight is complete when the power fails, though its caller never learns that.
const COMPLETE: f64 = 0.125;

/// The target of a sync.
pub(super) enum Target {
    /// A file's state when the sync began, the sync's outcome, and the last change of names that it commits.
    File(Inode, Snapshot, SyncEnd, Option<u64>),
    /// A directory and its last change when the sync began.
    Directory(Inode, u64),
    /// All names up to this change.
    Everything(u64),
}

impl Disk {
    /// Syncs a file's current content and length; unless `data_only`, also its attributes. A journal commits all
    /// names with it, if the file isn't in the medium's journal as it is.
    pub(crate) fn sync(&mut self, handle: Handle, data_only: bool, now_ns: u64) -> Timed<()> {
        let file = match self.file(handle) {
            Ok(file) => file,
            Err(error) => return from_cache(Err(error), now_ns, 0),
        };
        let is_changed = if data_only { self.tree.is_new(file) } else { self.tree.is_changed(file) };
        let has_journal = self.file_system.has_journal();
        let last_change = self.tree.last_change();
        let content = self.open_content(file);
        if !content.is_dirty() && !(has_journal && (is_changed || content.is_written)) {
            if !data_only {
                self.tree.commit_attributes(file);
            }
            return from_cache(Ok(()), now_ns, 0);
        }
        let commits = has_journal && (!data_only || is_changed || content.needs_commit());
        self.journal(file, now_ns, Content::journal_submission);
        let content = self.open_content(file);
        let (bytes, snapshot) = (content.unsynced_bytes(), content.begin_sync());
        let end = match std::mem::take(&mut content.write_failed) {
            true => SyncEnd::Fails,
            false => self.effects.sync_end(now_ns),
        };
        let target = Target::File(file, snapshot, end, commits.then_some(last_change));
        let done_ns = self.begin_sync(target, bytes, now_ns);
        Timed { result: if end == SyncEnd::Good { Ok(()) } else { Err(failure()) }, done_ns }
    }

    /// Syncs a directory's current names.
    pub(crate) fn sync_directory(&mut self, path: &str, now_ns: u64) -> Timed<()> {
        match self.effects.check(now_ns).and_then(|()| self.tree.directory(path)) {
            Ok(_) if self.effects.medium_is_dead(now_ns) => from_cache(Err(failure()), now_ns, 0),
            // XFS forces its log only if the directory is in it.
            Ok(directory) if self.file_system == FileSystem::Xfs && !self.tree.is_changed(directory) => {
                from_cache(Ok(()), now_ns, 0)
            }
            Ok(directory) => {
                let target = Target::Directory(directory, self.tree.last_change());
                let done_ns = self.begin_sync(target, u64::from(self.plan.sector_bytes), now_ns);
                Timed { result: Ok(()), done_ns }
            }
            Err(error) => from_cache(Err(error), now_ns, 0),
        }
    }

    /// What no power loss can change of `path` now. Nothing counts unless a sync has ended after `since_ns`.
    pub(crate) fn synced(&mut self, path: &str, since_ns: u64, now_ns: u64) -> Synced {
        self.end_syncs(now_ns);
        let content = self.tree.file(path).ok().and_then(|file| self.tree.content(file));
        let [is_unsynced, has_bytes] =
            content.map_or([false; 2], |content| [content.is_unsynced(), content.length() > 0]);
        if self.synced_ns <= Some(since_ns) || is_unsynced {
            Synced::Nothing
        } else if self.tree.is_name_durable(path) {
            Synced::All
        } else if has_bytes {
            Synced::Content
        } else {
            Synced::Nothing
        }
    }

    /// Starts a sync; returns its end.
    fn begin_sync(&mut self, target: Target, bytes: u64, now_ns: u64) -> u64 {
        let done_ns = self.device.take(now_ns, self.plan.sync_ns, bytes);
        let index = self.syncs.partition_point(|(other_ns, _)| *other_ns <= done_ns);
        self.syncs.insert(index, (done_ns, target));
        done_ns
    }

    /// The power fails. Afterwards, only those syncs are left that have written a part of their data.
    pub(super) fn interrupt_syncs(&mut self, now_ns: u64) {
        let (free_ns, is_dead) = (self.device.free_ns(now_ns), self.effects.is_any_dead());
        let is_stuck = |done_ns| now_ns < free_ns && free_ns < done_ns;
        self.cancel_syncs(|done_ns, end| is_dead || is_stuck(done_ns) || end != SyncEnd::Good);
        if let Some((done_ns, _)) = self.syncs.front()
            && self.rng.chance(COMPLETE)
        {
            self.end_syncs(*done_ns);
            self.synced_ns = Some(now_ns);
        }
    }

    /// Cancels the syncs that `is_meant` picks by the time and kind of their end.
    pub(super) fn cancel_syncs(&mut self, is_meant: impl Fn(u64, SyncEnd) -> bool) {
        self.syncs.retain(|(done_ns, target)| match target {
            Target::File(file, snapshot, end, _) if is_meant(*done_ns, *end) => {
                self.tree.content(*file).into_iter().for_each(|content| content.cancel_sync(snapshot));
                false
            }
            _ => !is_meant(*done_ns, SyncEnd::Good),
        });
    }

    /// Completes syncs that are due.
    pub(super) fn end_syncs(&mut self, now_ns: u64) {
        while self.syncs.front().is_some_and(|(done_ns, _)| *done_ns <= now_ns) {
            let (done_ns, target) = self.syncs.pop_front().expect("there is a first");
            self.synced_ns = Some(done_ns);
            match target {
                Target::Everything(last) => self.commit(last),
                Target::Directory(_, last) if self.file_system.has_journal() => self.commit_at(last, done_ns),
                Target::Directory(directory, last) => {
                    self.tree.commit(directory, last);
                    self.tree.commit_attributes(directory);
                    self.account();
                }
                Target::File(file, snapshot, end, commits) => {
                    if let (Some(last), SyncEnd::Good) = (commits, end) {
                        self.commit_at(last, done_ns);
                    } else if end == SyncEnd::Good {
                        self.tree.commit_attributes(file);
                    }
                    let Some(content) = self.tree.content(file) else { continue };
                    match end {
                        SyncEnd::Good => {
                            content.end_sync(&snapshot);
                            // What is still unsynced was written since.
                            content.unsynced_since_ns = content.is_unsynced().then_some(done_ns);
                        }
                        SyncEnd::Fails => content.cancel_sync(&snapshot),
                        SyncEnd::Forgets => content.forget_sync(&snapshot),
                    }
                }
            }
        }
    }
}
