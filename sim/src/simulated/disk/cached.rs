//! Operations for a page cache elsewhere: see [`crate::fs::volume`].

use super::content::Content;
use super::effects::SyncEnd;
use super::tree::Inode;
use super::{Attributes, Disk, Handle, Status, Target, Timed, check_end, failure};
use bytes::Bytes;
use std::io;
use std::ops::Range;

/// An operation that needs no waiting.
fn at_once<T>(result: io::Result<T>) -> Timed<T> {
    Timed { result, done_ns: 0 }
}

impl Disk {
    /// Whether names and attributes can change, and when.
    pub(crate) fn ready(&mut self, now_ns: u64) -> Timed<()> {
        let result = self.effects.check(now_ns);
        let free_ns = self.device.free_ns(now_ns);
        if free_ns > now_ns { Timed { result, done_ns: free_ns } } else { at_once(result) }
    }

    /// Like [`Disk::ready`], without faults that only operations on the medium meet.
    pub(crate) fn writable(&mut self, now_ns: u64) -> Timed<()> {
        let result = if self.effects.is_noticed(now_ns) { Err(failure()) } else { Ok(()) };
        let free_ns = self.device.free_ns(now_ns);
        if free_ns > now_ns { Timed { result, done_ns: free_ns } } else { at_once(result) }
    }

    pub(crate) fn status(&self, path: &str) -> io::Result<Status> {
        let inode = self.tree.entry(path)?;
        self.tree.status(inode).ok_or_else(|| io::ErrorKind::NotFound.into())
    }

    pub(crate) fn status_of(&self, handle: Handle) -> Option<Status> {
        self.tree.status(*self.handles.get(&handle)?)
    }

    pub(crate) fn list_status(&self, path: &str) -> io::Result<Vec<(String, Status)>> {
        let entries = self.tree.entries_of(path)?;
        Ok(entries.filter_map(|(name, inode)| Some((name.clone(), self.tree.status(inode)?))).collect())
    }

    pub(crate) fn create_with(
        &mut self,
        path: &str,
        attributes: Attributes,
        content: Option<Bytes>,
        durable: bool,
        now_ns: u64,
    ) -> io::Result<()> {
        self.altered.get_or_insert_default();
        self.write_back(now_ns);
        let before = self.tree.last_change();
        let inode = self.tree.create_with(path, attributes, content.is_none(), now_ns)?;
        if let Some(content) = content.filter(|content| !content.is_empty()) {
            let length = content.len();
            self.put(inode, 0, &[content], length, now_ns)?;
            let installed = self.open_content(inode);
            installed.write_back();
            installed.unsynced_since_ns = None;
        }
        if durable {
            self.tree.commit_one(before + 1);
        }
        Ok(())
    }

    /// Opens `path`.
    pub(crate) fn hold(&mut self, path: &str) -> io::Result<Handle> {
        let file = self.tree.file(path)?;
        Ok(self.hold_inode(file))
    }

    pub(crate) fn hold_nameless(&mut self, attributes: Attributes) -> Handle {
        let file = self.tree.create_nameless(attributes);
        self.hold_inode(file)
    }

    fn hold_inode(&mut self, file: Inode) -> Handle {
        self.tree.hold(file);
        self.last_handle += 1;
        self.handles.insert(Handle(self.last_handle), file);
        Handle(self.last_handle)
    }

    pub(crate) fn link_open(&mut self, handle: Handle, to: &str, now_ns: u64) -> io::Result<()> {
        let file = self.file(handle)?;
        self.tree.link_inode(file, to, now_ns)
    }

    pub(crate) fn exchange(&mut self, one: &str, other: &str, now_ns: u64) -> io::Result<()> {
        self.tree.exchange(one, other, now_ns)
    }

    pub(crate) fn remove(&mut self, path: &str, now_ns: u64) -> io::Result<()> {
        match self.tree.directory(path) {
            Ok(_) => self.tree.remove_directory(path, now_ns),
            Err(_) => self.tree.remove_file(path, now_ns),
        }
    }

    pub(crate) fn change_attributes(&mut self, inode: Inode, change: impl FnOnce(&mut Attributes)) {
        self.tree.change_attributes(inode, change);
    }

    pub(crate) fn reserve(&mut self, handle: Handle, range: Range<u64>, now_ns: u64) -> io::Result<()> {
        let file = self.file(handle)?;
        check_end(range.end)?;
        if !range.is_empty() {
            let growth_bytes = self.open_content(file).reservation(range.clone());
            self.find_room(growth_bytes)?;
            self.change(file, now_ns, |content, _| content.reserve(range));
        }
        Ok(())
    }

    pub(crate) fn release(&mut self, handle: Handle, range: Range<u64>, now_ns: u64) {
        if let Ok(file) = self.file(handle) {
            self.change(file, now_ns, |content, _| content.release(range));
        }
    }

    /// Reads a part of a file from the medium, unless it is cached.
    pub(crate) fn load(&mut self, handle: Handle, offset: u64, length: usize, now_ns: u64) -> Timed<()> {
        if let Err(error) = self.effects.check(now_ns) {
            return at_once(Err(error));
        }
        let cycle = self.cycle;
        let file = match self.file(handle) {
            Ok(file) => file,
            Err(error) => return at_once(Err(error)),
        };
        match self.open_content(file).load(offset, length, cycle) {
            0 => at_once(Ok(())),
            _ if self.effects.medium_is_dead(now_ns) => at_once(Err(failure())),
            missed_bytes => {
                let done_ns = self.device.take(now_ns, self.plan.latency_ns, missed_bytes);
                Timed { result: Ok(()), done_ns }
            }
        }
    }

    pub(crate) fn is_sound(&self) -> bool {
        !self.effects.are_under_way() && self.altered.as_ref().is_none_or(Vec::is_empty)
    }

    pub(crate) fn is_cached(&mut self, handle: Handle) -> bool {
        let cycle = self.cycle;
        cycle == 1 || self.file(handle).is_ok_and(|file| self.open_content(file).is_cached(cycle))
    }

    pub(crate) fn attributes(&self, inode: Inode) -> Option<Attributes> {
        self.tree.status(inode).map(|status| status.attributes)
    }

    pub(crate) fn hold_again(&mut self, handle: Handle) -> io::Result<Handle> {
        let file = self.file(handle)?;
        Ok(self.hold_inode(file))
    }

    pub(crate) fn space(&self) -> (u64, u64) {
        let free = if self.effects.filler().is_some() {
            0
        } else {
            self.plan.capacity_bytes.saturating_sub(self.used_bytes)
        };
        (self.plan.capacity_bytes, free)
    }

    pub(crate) fn settle(&mut self) {
        self.commit(self.tree.last_change());
        for content in self.tree.contents() {
            content.write_back();
            content.unsynced_since_ns = None;
        }
    }

    pub(crate) fn settle_file(&mut self, handle: Handle) {
        if let Ok(file) = self.file(handle) {
            let content = self.open_content(file);
            content.write_back();
            content.unsynced_since_ns = None;
        }
    }

    pub(crate) fn part(&mut self, handle: Handle, offset: u64, length: usize) -> Bytes {
        let cycle = self.cycle;
        self.file(handle).map_or(Bytes::new(), |file| self.open_content(file).read(offset, length, cycle).0)
    }

    pub(crate) fn all(&mut self, handle: Handle) -> Bytes {
        self.file(handle).map_or(Bytes::new(), |file| self.open_content(file).all())
    }

    /// Syncs all files and names.
    pub(crate) fn sync_all(&mut self, now_ns: u64) -> Timed<()> {
        let end = self.effects.sync_end(now_ns);
        let last_change = self.tree.last_change();
        let mut bytes = u64::from(self.plan.sector_bytes);
        let mut targets = vec![Target::Everything(last_change)];
        for (file, content) in self.tree.files().filter(|(_, content)| content.is_dirty()) {
            bytes += content.unsynced_bytes();
            let end = if std::mem::take(&mut content.write_failed) { SyncEnd::Fails } else { end };
            targets.push(Target::File(file, content.begin_sync(), end, None));
        }
        if end != SyncEnd::Good {
            targets.swap_remove(0);
        }
        let done_ns = self.device.take(now_ns, self.plan.sync_ns, bytes);
        let index = self.syncs.partition_point(|(other_ns, _)| *other_ns <= done_ns);
        for target in targets {
            self.syncs.insert(index, (done_ns, target));
        }
        Timed { result: if end == SyncEnd::Good { Ok(()) } else { Err(failure()) }, done_ns }
    }

    pub(crate) fn start_write_of(&mut self, handle: Handle, now_ns: u64) {
        if let Ok(file) = self.file(handle) {
            self.start_write(file, now_ns);
        }
    }

    pub(crate) fn write_through(&mut self, handle: Handle, now_ns: u64) {
        if let Ok(file) = self.file(handle) {
            self.restart_write(file, now_ns);
        }
    }

    pub(crate) fn take_altered(&mut self) -> Vec<(Inode, Range<u64>)> {
        self.altered.as_mut().map(std::mem::take).unwrap_or_default()
    }

    pub(crate) fn all_entries(&mut self) -> Vec<(String, Status)> {
        let mut entries = Vec::new();
        let mut directories = vec![String::new()];
        while let Some(directory) = directories.pop() {
            let root = if directory.is_empty() { "/" } else { &directory };
            for (name, status) in self.list_status(root).unwrap_or_default() {
                let path = format!("{directory}/{name}");
                if status.is_directory {
                    directories.push(path.clone());
                }
                entries.push((path, status));
            }
        }
        entries
    }

    pub(crate) fn content_of(&mut self, inode: u64) -> Option<&Content> {
        self.tree.content(inode).map(|content| &*content)
    }
}
