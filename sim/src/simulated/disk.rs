//! A simulated disk: a volatile cache over a slow medium.
//!
//! Writes go to the cache, where every process sees them and where they survive a crash. What a power loss leaves
//! depends on the [`FileSystem`] ([`content`], [`tree`], [`journal`]). Old unsynced data is written back, as by a
//! real kernel.

mod attributes;
mod cached;
mod content;
mod damage;
mod device;
mod effects;
mod file_system;
mod files;
mod image;
mod journal;
mod loss;
mod syncs;
mod tree;

pub use attributes::{Attributes, Status};
pub(crate) use effects::DiskEffect;
pub use file_system::FileSystem;
pub use files::{File, Files};
pub(crate) use loss::reach_ns;
pub use loss::{LostFile, PowerLoss};

use crate::files::Metadata;
use crate::history::Down;
use crate::plan::DiskPlan;
use crate::rng::Stream;
use bytes::Bytes;
use content::{Content, length_of};
use device::Device;
use effects::{DiskEffects, failure};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::io;
use syncs::Target;
use tree::{Inode, Tree};

/// Age at which unsynced data is written back: Linux's `dirty_expire_centisecs`.
const WRITE_BACK_AGE_NS: u64 = 30_000_000_000;
/// Age at which changed names are committed by the file system's journal: ext4's `commit`.
const COMMIT_AGE_NS: u64 = 5_000_000_000;
/// Interval of write-back: Linux's `dirty_writeback_centisecs`.
const WRITE_BACK_PERIOD_NS: u64 = 5_000_000_000;
/// Fixed cost of an operation on the cache.
const CACHE_NS: u64 = 1_000;
/// Copy speed of the cache.
const CACHE_BYTES_PER_NS: u64 = 10;
/// Maximum file offset.
const LAST_OFFSET: u64 = i64::MAX as u64;

/// An operation's result, and when the caller gets it.
pub(crate) struct Timed<T> {
    pub(crate) result: io::Result<T>,
    pub(crate) done_ns: u64,
}

/// Options for opening a file.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Opening {
    pub(crate) create: bool,
    pub(crate) truncate: bool,
}

/// An open file of the current process.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Handle(u64);

/// What a power loss makes of unsynced appends.
#[derive(Clone, Copy)]
pub(crate) enum Appends {
    /// What the disk's file system does.
    Usual,
    /// The same, at the worst moment: lengths are as far ahead of their data as the file system lets them be.
    Zeroed,
}

/// A node's disk.
pub(crate) struct Disk {
    plan: DiskPlan,
    tree: Tree,
    device: Device,
    next_write_back_ns: u64,
    used_bytes: u64,
    /// Open files of the current process; handles of earlier ones are invalid.
    handles: BTreeMap<Handle, Inode>,
    /// Syncs in progress and their end, in order.
    syncs: VecDeque<(u64, Target)>,
    /// When the latest sync has ended.
    synced_ns: Option<u64>,
    last_handle: u64,
    /// Counts power losses, after which the cache is empty.
    cycle: u32,
    /// Randomness of power losses.
    rng: Stream,
    effects: DiskEffects,
    /// Whether synced data was damaged since the last check.
    damaged: bool,
    file_system: FileSystem,
    /// Files whose data is being written to the medium.
    written: Vec<journal::Written>,
    /// The lengths that the journal has got since the last commit.
    resized: Vec<journal::Resized>,
    /// When the oldest of `written` and `resized` began.
    written_since_ns: Option<u64>,
    /// Where the content differs from what was written, for a page cache elsewhere; `None` without one.
    altered: Option<Vec<(Inode, std::ops::Range<u64>)>>,
    /// The paths at which a guest no longer sees the host's files.
    pub(crate) hidden: BTreeSet<String>,
}

impl Disk {
    /// An empty disk.
    pub(crate) fn new(plan: &DiskPlan, mut rng: Stream) -> Self {
        // Separate streams, so the disk's load doesn't influence what a power loss leaves.
        let speed = Stream::named(rng.next_u64(), "disk/speed");
        let power = Stream::named(rng.next_u64(), "disk/power");
        let effects = DiskEffects::new(Stream::named(rng.next_u64(), "disk/harm"));
        Self {
            plan: plan.clone(),
            tree: Tree::new(plan.sector_bytes, FileSystem::Posix),
            device: Device::new(plan, speed),
            next_write_back_ns: 0,
            used_bytes: 0,
            handles: BTreeMap::new(),
            syncs: VecDeque::new(),
            synced_ns: None,
            last_handle: 0,
            cycle: 1,
            rng: power,
            effects,
            damaged: false,
            file_system: FileSystem::Posix,
            written: Vec::new(),
            resized: Vec::new(),
            written_since_ns: None,
            altered: None,
            hidden: BTreeSet::new(),
        }
    }

    /// Formats the disk if it is empty.
    pub(crate) fn set_file_system(&mut self, file_system: FileSystem) {
        if self.tree.last_change() == 0 {
            self.file_system = file_system;
            self.tree.set_file_system(file_system);
        }
    }

    /// The process ended: closes its files. Its writes remain. Linux completes its syncs, which POSIX doesn't promise.
    pub(crate) fn process_ended(&mut self, cause: Down, now_ns: u64) {
        self.end_syncs(now_ns);
        if !self.file_system.has_journal() {
            self.cancel_syncs(|_, _| true);
        }
        if cause == Down::PowerLoss {
            // No close starts a write any more.
            self.tree.contents().for_each(|content| content.was_truncated = false);
        }
        while let Some((handle, _)) = self.handles.first_key_value() {
            self.close(*handle, now_ns);
        }
    }

    /// Applies a power loss; returns the number of bytes lost, and their files.
    pub(crate) fn power_loss(&mut self, now_ns: u64, appends: Appends) -> (u64, Vec<LostFile>) {
        self.write_back(now_ns);
        self.process_ended(Down::PowerLoss, now_ns);
        match appends {
            Appends::Zeroed if self.file_system.has_journal() => self.commit(self.tree.last_change()),
            _ => self.interrupt_syncs(now_ns),
        }
        self.clear_journal();
        self.cycle += 1;
        self.device.clear();
        let at_risk = loss::AtRisk::of(&mut self.tree);
        self.tree.lose_power(&mut self.rng);
        let (mut lost_bytes, mut by_file) = (0, BTreeMap::new());
        for content in self.tree.take_freed() {
            lost_bytes += content.unsynced_bytes().min(content.length());
            self.used_bytes -= content.allocated_bytes();
        }
        for (file, content) in self.tree.files() {
            if content.unsynced_since_ns.take().is_none() {
                content.forget_writes();
                continue;
            }
            content.write_failed = false;
            self.used_bytes -= content.allocated_bytes();
            let lost = match appends {
                Appends::Usual => content.lose_power(&mut self.rng),
                Appends::Zeroed => content.lose_power_with_zeros(&mut self.rng),
            };
            by_file.insert(file, lost);
            self.used_bytes += content.allocated_bytes();
        }
        debug_assert_eq!(
            self.used_bytes,
            self.tree.contents().map(|content| content.allocated_bytes()).sum::<u64>(),
            "the used space is that of all files"
        );
        (lost_bytes + by_file.values().sum::<u64>(), at_risk.lost(&self.tree, &by_file))
    }

    /// A fault makes the medium slower by `factor`.
    pub(crate) fn slow_by(&mut self, fault: u32, factor: f64) {
        self.device.slow_by(fault, factor);
    }

    /// A fault blocks the medium until `until_ns`.
    pub(crate) fn stick(&mut self, fault: u32, now_ns: u64, until_ns: u64) {
        self.write_back(now_ns);
        self.device.stick(fault, until_ns);
    }

    /// Applies a fault's effect.
    pub(crate) fn affect(&mut self, fault: u32, effect: DiskEffect) {
        self.effects.add(fault, effect);
    }

    /// Removes a fault's effect.
    pub(crate) fn heal(&mut self, fault: u32) {
        self.device.heal(fault);
        self.effects.heal(fault);
    }

    /// Replaces the disk by an empty one. No file may be open.
    pub(crate) fn replace(&mut self) {
        self.tree = Tree::new(self.plan.sector_bytes, self.file_system);
        self.used_bytes = 0;
        self.hidden.clear();
        self.clear_journal();
        self.device.clear();
        self.cycle += 1;
    }

    /// Flips a bit in random sectors; returns their number.
    pub(crate) fn rot(&mut self, probability: f64, now_ns: u64) -> u64 {
        self.write_back(now_ns);
        let (rng, sector_bytes) = (self.effects.rng(), u64::from(self.plan.sector_bytes.max(1)));
        let mut count = 0;
        for (inode, content) in self.tree.files() {
            let sectors = content.rot(probability, rng);
            count += sectors.len() as u64;
            if let Some(altered) = &mut self.altered {
                altered.extend(sectors.into_iter().map(|from| (inode, from..from + sector_bytes)));
            }
        }
        count
    }

    /// Whether `fault` has killed the disk.
    pub(crate) fn is_dead(&self, fault: u32) -> bool {
        self.effects.is_dead(fault)
    }

    /// Returns and clears the damage flag.
    pub(crate) fn take_damage(&mut self) -> bool {
        std::mem::take(&mut self.damaged)
    }

    /// Completes syncs and writes back old data that is due by `now_ns`. Call it before every operation.
    pub(crate) fn write_back(&mut self, now_ns: u64) {
        self.end_syncs(now_ns);
        if self.file_system.has_journal() {
            return self.run_journal(now_ns);
        }
        let is_idle = now_ns < self.next_write_back_ns;
        if is_idle || self.device.free_ns(now_ns) > now_ns || self.effects.is_any_dead() {
            return;
        }
        self.next_write_back_ns = now_ns + WRITE_BACK_PERIOD_NS;
        let old_ns = now_ns.saturating_sub(WRITE_BACK_AGE_NS);
        for content in self.tree.contents() {
            if !content.write_failed && content.unsynced_since_ns.is_some_and(|since_ns| since_ns < old_ns) {
                content.write_back();
                // Data lost by a failed sync stays lost.
                content.unsynced_since_ns = content.unsynced_since_ns.filter(|_| content.is_unsynced());
            }
        }
        self.tree.commit_older(now_ns.saturating_sub(COMMIT_AGE_NS));
        self.account();
    }

    pub(crate) fn open(&mut self, path: &str, how: Opening, now_ns: u64) -> Timed<Handle> {
        if let Err(error) = self.effects.check(now_ns) {
            return from_cache(Err(error), now_ns, 0);
        }
        let names = self.tree.last_change();
        let opened = self.tree.file(path).or_else(|error| {
            let creates = how.create && error.kind() == io::ErrorKind::NotFound;
            if creates { self.tree.create_file(path, now_ns) } else { Err(error) }
        });
        let is_new = self.tree.last_change() != names;
        let result = opened.map(|file| {
            if how.truncate && !is_new {
                self.resize(file, 0, now_ns);
            }
            self.tree.hold(file);
            self.last_handle += 1;
            self.handles.insert(Handle(self.last_handle), file);
            Handle(self.last_handle)
        });
        if is_new || how.truncate { self.journalled(result, now_ns) } else { from_cache(result, now_ns, 0) }
    }

    /// Number of open files of the process.
    pub(crate) fn open_files(&self) -> usize {
        self.handles.len()
    }

    /// Closes a file. Files of an ended process are closed already.
    pub(crate) fn close(&mut self, handle: Handle, now_ns: u64) {
        if let Some(file) = self.handles.remove(&handle) {
            self.write_truncated(file, now_ns);
            self.tree.release(file);
            self.account();
        }
    }

    pub(crate) fn length(&mut self, handle: Handle, now_ns: u64) -> Timed<u64> {
        let length = self.file(handle).map(|file| self.open_content(file).length());
        from_cache(length, now_ns, 0)
    }

    pub(crate) fn read(&mut self, handle: Handle, offset: u64, length: usize, now_ns: u64) -> Timed<Bytes> {
        let cycle = self.cycle;
        let checked = self.effects.check(now_ns).and_then(|()| self.file(handle));
        let read = checked.map(|file| self.open_content(file).read(offset, length, cycle));
        match read {
            Ok((_, missed_bytes)) if missed_bytes > 0 && self.effects.medium_is_dead(now_ns) => {
                from_cache(Err(failure()), now_ns, 0)
            }
            Ok((bytes, missed_bytes)) if missed_bytes > 0 => {
                let done_ns = self.device.take(now_ns, self.plan.latency_ns, missed_bytes);
                Timed { result: Ok(bytes), done_ns }
            }
            Ok((bytes, _)) => {
                let copied_bytes = bytes.len();
                from_cache(Ok(bytes), now_ns, copied_bytes)
            }
            Err(error) => from_cache(Err(error), now_ns, 0),
        }
    }

    /// Writes `pieces` one after another at `offset`.
    pub(crate) fn write(&mut self, handle: Handle, offset: u64, pieces: &[Bytes], now_ns: u64) -> Timed<()> {
        let length = length_of(pieces);
        from_cache(self.try_write(handle, offset, pieces, length, now_ns), now_ns, length)
    }

    fn try_write(
        &mut self,
        handle: Handle,
        offset: u64,
        pieces: &[Bytes],
        length: usize,
        now_ns: u64,
    ) -> io::Result<()> {
        let file = self.file(handle)?;
        check_end(offset.saturating_add(length as u64))?;
        if self.effects.are_under_way() {
            if self.effects.is_noticed(now_ns) {
                return Err(failure());
            }
            // The cache takes it, and the next sync finds out.
            let failed = self.effects.strikes();
            self.open_content(file).write_failed |= failed;
            let file_bytes = self.open_content(file).length();
            let sector_bytes = u64::from(self.plan.sector_bytes.max(1));
            if let Some((to, kept)) = self.effects.astray(offset, length, file_bytes, sector_bytes) {
                self.damaged = true;
                if let Some(altered) = &mut self.altered {
                    let ranges = [offset..offset + length as u64, to..to + kept as u64];
                    altered.extend(ranges.map(|range| (file, range)));
                }
                return self.put(file, to, &beginning(pieces, kept), kept, now_ns);
            }
        }
        self.put(file, offset, pieces, length, now_ns)
    }

    /// Writes if there is room.
    fn put(
        &mut self,
        file: Inode,
        offset: u64,
        pieces: &[Bytes],
        length: usize,
        now_ns: u64,
    ) -> io::Result<()> {
        let growth_bytes = self.open_content(file).growth(offset, length);
        self.find_room(growth_bytes)?;
        let (cycle, old_bytes) = (self.cycle, self.open_content(file).length());
        self.change(file, now_ns, |content, rng| content.write(offset, pieces, cycle, rng));
        self.journal(file, now_ns, |content| content.journal_write(old_bytes, offset));
        Ok(())
    }

    /// Fails unless files can grow by this much.
    fn find_room(&mut self, growth_bytes: u64) -> io::Result<()> {
        if growth_bytes > 0 && self.effects.refuses_growth() {
            return Err(full());
        }
        if self.used_bytes + growth_bytes > self.plan.capacity_bytes {
            // Space of removed files is freed when the removal is durable; a full disk hurries that.
            self.commit(self.tree.last_change());
        }
        if self.used_bytes + growth_bytes > self.plan.capacity_bytes { Err(full()) } else { Ok(()) }
    }

    pub(crate) fn set_length(&mut self, handle: Handle, length: u64, now_ns: u64) -> Timed<()> {
        let result = self.file(handle).and_then(|file| {
            check_end(length)?;
            self.resize(file, length, now_ns);
            Ok(())
        });
        self.journalled(result, now_ns)
    }

    fn resize(&mut self, file: Inode, length: u64, now_ns: u64) {
        let old_bytes = self.open_content(file).length();
        self.change(file, now_ns, |content, rng| content.set_length(length, rng));
        self.journal(file, now_ns, |content| content.journal_resize(old_bytes));
    }

    pub(crate) fn create_directories(&mut self, path: &str, now_ns: u64) -> Timed<()> {
        let made = self.effects.check(now_ns).and_then(|()| self.tree.create_directories(path, now_ns));
        self.journalled(made, now_ns)
    }

    pub(crate) fn rename(&mut self, from: &str, to: &str, now_ns: u64) -> Timed<()> {
        let replaces = self.file_system.flushes_replacements() && self.tree.file(to).is_ok();
        let renamed = self.effects.check(now_ns).and_then(|()| self.tree.rename(from, to, now_ns));
        if replaces
            && renamed.is_ok()
            && let Ok(moved) = self.tree.file(to)
        {
            self.write_replacement(moved, now_ns);
        }
        self.journalled(renamed, now_ns)
    }

    pub(crate) fn remove_file(&mut self, path: &str, now_ns: u64) -> Timed<()> {
        let removed = self.effects.check(now_ns).and_then(|()| self.tree.remove_file(path, now_ns));
        self.journalled(removed, now_ns)
    }

    pub(crate) fn link(&mut self, from: &str, to: &str, now_ns: u64) -> Timed<()> {
        let linked = self.effects.check(now_ns).and_then(|()| self.tree.link(from, to, now_ns));
        self.journalled(linked, now_ns)
    }

    pub(crate) fn remove_directory(&mut self, path: &str, now_ns: u64) -> Timed<()> {
        let removed = self.effects.check(now_ns).and_then(|()| self.tree.remove_directory(path, now_ns));
        self.journalled(removed, now_ns)
    }

    pub(crate) fn metadata(&mut self, path: &str, now_ns: u64) -> Timed<Metadata> {
        let found = match self.tree.directory(path) {
            Ok(_) => Ok(Metadata { is_dir: true, length: 0 }),
            Err(_) => self.tree.file(path).map(|file| {
                let length = self.tree.content(file).map_or(0, |content| content.length());
                Metadata { is_dir: false, length }
            }),
        };
        from_cache(found, now_ns, 0)
    }

    /// Number of power cycles, including new disks. The cache is empty after each.
    pub(crate) fn cycle(&self) -> u32 {
        self.cycle
    }

    pub(crate) fn list(&mut self, path: &str, now_ns: u64) -> Timed<Vec<String>> {
        let listed = self.effects.check(now_ns).and_then(|()| self.tree.list(path));
        from_cache(listed, now_ns, 0)
    }

    pub(crate) fn exists(&self, path: &str, now_ns: u64) -> Timed<bool> {
        from_cache(Ok(self.tree.exists(path)), now_ns, 0)
    }

    /// A change of names or lengths: it goes through the file system's journal, which waits for a stuck disk.
    fn journalled<T>(&self, result: io::Result<T>, now_ns: u64) -> Timed<T> {
        from_cache(result, self.device.free_ns(now_ns), 0)
    }

    fn file(&self, handle: Handle) -> io::Result<Inode> {
        let file = self.handles.get(&handle).copied();
        file.ok_or_else(|| io::Error::new(io::ErrorKind::Interrupted, "the process has ended"))
    }

    fn open_content(&mut self, file: Inode) -> &mut Content {
        self.tree.content(file).expect("open files are held")
    }

    /// Changes a file's content, and updates disk space and write-back state.
    fn change(&mut self, file: Inode, now_ns: u64, change: impl FnOnce(&mut Content, &mut Stream)) {
        let content = self.tree.content(file).expect("open files are held");
        self.used_bytes -= content.allocated_bytes();
        change(content, &mut self.rng);
        self.used_bytes += content.allocated_bytes();
        let since_ns = content.unsynced_since_ns.unwrap_or(now_ns);
        content.unsynced_since_ns = content.is_unsynced().then_some(since_ns);
    }

    /// Frees the space of deleted files.
    fn account(&mut self) {
        for content in self.tree.take_freed() {
            self.used_bytes -= content.allocated_bytes();
        }
    }
}

/// An operation on the cache only.
fn from_cache<T>(result: io::Result<T>, now_ns: u64, bytes: usize) -> Timed<T> {
    Timed { result, done_ns: now_ns + CACHE_NS + bytes as u64 / CACHE_BYTES_PER_NS }
}

/// The first `length` bytes of `pieces`.
fn beginning(pieces: &[Bytes], length: usize) -> Vec<Bytes> {
    let mut left = length;
    let cut = |piece: &Bytes| {
        let part = piece.slice(..left.min(piece.len()));
        left -= part.len();
        part
    };
    pieces.iter().map(cut).collect()
}

fn full() -> io::Error {
    io::Error::new(io::ErrorKind::StorageFull, "the disk is full")
}

fn check_end(end: u64) -> io::Result<()> {
    if end <= LAST_OFFSET {
        return Ok(());
    }
    Err(io::Error::new(io::ErrorKind::FileTooLarge, format!("no file can have a byte at {end}")))
}

#[cfg(test)]
mod tests;
