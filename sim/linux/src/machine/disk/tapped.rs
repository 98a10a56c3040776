//! See [`crate::files`].

use super::Disk;
use super::names::HERE;
use super::paths::Resolved;
use crate::files::{Action, Entry, Hold, Overhearer, Touch, Watcher};
use crate::inspect::Wait;
use crate::machine::errno::{Answer, Errno};
use crate::machine::inspect::running_host;
use crate::machine::page::call;
use crate::machine::process::thread::Thread;
use crate::machine::time::now;
use bytes::Bytes;
use sim::fs::volume;
use sim::history::NodeIndex;
use sim::net::tap::{self, Gate, Stream};
use sim::time::sleep;
use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::os::unix::fs::FileExt;
use std::rc::Rc;
use std::time::Duration;
use std::{fs, io};

/// The first and the longest pause between two looks at a gate.
const LOOKS: [Duration; 2] = [Duration::from_micros(500), Duration::from_millis(20)];
/// How long a held lock may keep other threads of its process waiting.
const OBSTRUCTION_MAX: Duration = Duration::from_millis(40);
/// The place of the offset in a `struct flock`.
const START: u64 = 8;

thread_local! {
    /// Each world has its own thread.
    static WATCHED: RefCell<BTreeSet<NodeIndex>> = const { RefCell::new(BTreeSet::new()) };
    /// The last instant at which calls were shown, and their number.
    static SHOWN: Cell<(Duration, usize)> = const { Cell::new((Duration::ZERO, 0)) };
    static ARE_LOCKS_BUSY: Cell<bool> = const { Cell::new(false) };
    static WATCHER: RefCell<Option<Watcher>> = const { RefCell::new(None) };
    static OVERHEARER: RefCell<Option<Overhearer>> = const { RefCell::new(None) };
}

/// Tells `overhearer` which files the programs of all nodes write. It may listen beside a [watcher](watch).
pub fn overhear(overhearer: Overhearer) {
    OVERHEARER.set(Some(overhearer));
}

/// Shows `watcher` the calls of the programs on `nodes`.
pub fn watch(nodes: BTreeSet<NodeIndex>, watcher: Watcher) {
    WATCHED.set(nodes);
    WATCHER.set(Some(watcher));
}

/// While this is set, a held attempt to lock fails as if the lock were taken. That frees a mutex that can't be seen, such as Go's.
pub fn report_locks_as_busy(are_busy: bool) {
    ARE_LOCKS_BUSY.set(are_busy);
}

fn is_watched() -> bool {
    WATCHED.with_borrow(|nodes| sim::control::current().is_some_and(|node| nodes.contains(&node)))
}

/// Whether a program has used the disk since it last lost power. Until then, it seems to have no files.
pub fn is_ready() -> bool {
    Disk::in_use().is_some()
}

/// The name of `path` for all nodes, if it is in a volume that they share.
pub fn shared_name(path: &str) -> Option<String> {
    Disk::in_use()?.volume_at(path).map(|(name, rest)| format!("{name}{rest}"))
}

/// The current node's disk, with what others have done to `path`.
fn refreshed(path: &str) -> Option<Rc<Disk>> {
    Disk::in_use().inspect(|disk| _ = disk.refresh(path))
}

/// The inode, length and time of change of `path`, as a program that looks it up would get them.
pub fn stamp(path: &str) -> Option<(u64, u64, Duration)> {
    refreshed(path)?;
    let status = volume::status(path).ok()?;
    Some((status.inode, status.length, status.attributes.changed))
}

/// What the disk has at `path`.
pub fn get(path: &str) -> Option<Entry> {
    let entry = refreshed(path)?.described(path, true)?;
    let status = volume::status(path).ok().filter(|_| !entry.is_folder());
    Some(Entry { written: status.map(|status| status.attributes.written), ..entry })
}

/// The names in the folder `path`.
pub fn names(path: &str) -> Vec<String> {
    refreshed(path).iter().for_each(|disk| disk.refresh_listing(path));
    volume::list(path).into_iter().flatten().map(|(name, _)| name).collect()
}

/// Up to `length` bytes from the start of a file, with what was written through maps.
pub fn part(path: &str, length: usize) -> Option<Vec<u8>> {
    let (file, mut bytes) =
        (fs::OpenOptions::new().read(true).open(refreshed(path)?.real(path)).ok()?, vec![0; length]);
    let length = file.read_at(&mut bytes, 0).ok()?;
    bytes.truncate(length);
    Some(bytes)
}

/// Whether a program has `path` open.
pub fn is_open(path: &str) -> bool {
    let both = running_host().zip(volume::status(path).ok());
    both.is_some_and(|(host, file)| {
        host.open_counts.borrow().get(&file.inode).is_some_and(|count| *count > 0)
    })
}

/// Makes `path` what `entry` says, durably.
///
/// # Errors
/// If the disk fails.
pub fn put(path: &str, entry: Option<&Entry>) -> io::Result<()> {
    let disk = refreshed(path).ok_or(io::ErrorKind::NotFound)?;
    disk.put(path, entry)?;
    disk.was_written(path);
    volume::settle();
    Ok(())
}

/// Writes `parts` of a file, each at its offset, and makes all of the disk durable. With `length`, it is cut there.
///
/// # Errors
/// If the file doesn't exist, or the disk fails.
pub fn set_part(path: &str, parts: &[(u64, &[u8])], length: Option<u64>) -> io::Result<()> {
    let disk = refreshed(path).ok_or(io::ErrorKind::NotFound)?;
    let (file, cached) = (volume::open(path)?, fs::OpenOptions::new().write(true).open(disk.real(path))?);
    for (at, bytes) in parts {
        volume::write(&file, *at, Bytes::copy_from_slice(bytes))?;
        cached.write_all_at(bytes, *at)?;
    }
    if let Some(length) = length {
        volume::set_length(&file, length)?;
        cached.set_len(length)?;
    }
    let now = now(true);
    volume::change(volume::status(path)?.inode, |file| (file.written, file.changed) = (now, now));
    disk.was_written(path);
    volume::settle();
    Ok(())
}

/// Waits at `gate`, unless it `gives_up` after some time.
async fn pass(gate: Stream, gives_up: impl Fn(Duration) -> bool) -> Answer<()> {
    let begun = sim::control::now();
    loop {
        let waited = sim::control::now() - begun;
        match tap::state(gate) {
            Some(Gate::Closed) if gives_up(waited) => return Err(Errno(libc::EAGAIN)),
            Some(Gate::Closed) => sleep((waited / 16).clamp(LOOKS[0], LOOKS[1])).await,
            Some(Gate::Reset) => return Err(Errno(libc::EIO)),
            Some(Gate::Released) | None => return Ok(()),
        }
    }
}

impl Thread {
    fn show(&self, path: &str, action: Action<'_>) -> Option<Hold> {
        let (now, (then, count)) = (sim::control::now(), SHOWN.get());
        let number = if now == then { count } else { 0 };
        SHOWN.set((now, number + 1));
        self.note_access(path, action, number);
        let touch = Touch { process: self.process.number, thread: self.number, number, path, action };
        WATCHER.with_borrow_mut(|watcher| watcher.as_mut()?(touch))
    }

    /// Returns the gate at which the call waits afterwards.
    async fn before(&self, path: &str, action: Action<'_>) -> Answer<Option<Stream>> {
        match self.show(path, action) {
            Some(Hold::Before(gate)) => {
                pass(gate, |_| false).await.map(|()| self.show(path, Action::Passed(gate)).and(None))
            }
            Some(Hold::After(gate)) => Ok(Some(gate)),
            None => Ok(None),
        }
    }

    pub(super) async fn after_change(&self, gate: Option<Stream>) {
        if let Some(gate) = gate {
            // What is done stays done.
            let _ = pass(gate, |_| false).await;
        }
    }

    /// Where the disk has `path`, or would have it.
    fn place(&self, path: &str, follow: bool) -> Option<String> {
        match self.find(path.trim_end_matches('/'), follow).ok()? {
            Resolved::Disk(path) => Some(path),
            Resolved::Nothing(path) => Some(path).filter(|path| !self.is_made(path)),
            // The call is about to copy it too.
            Resolved::Machine(real) => real.is_file().then(|| self.copy_up(&real).ok())?,
        }
    }

    pub(super) async fn before_reading(&self, path: &str) -> Answer<()> {
        if is_watched() {
            let gate = self.before(path, Action::Read).await?;
            self.after_change(gate).await;
        }
        Ok(())
    }

    pub(super) async fn before_syncing(&self, descriptor: u64) -> Answer<()> {
        if let Some(Ok(path)) = is_watched().then(|| self.path_of(descriptor)) {
            self.after_change(self.before(&path, Action::Sync).await?).await;
        }
        Ok(())
    }

    pub(super) async fn before_writing(&self, path: &str, flags: i32) -> Answer<Option<Stream>> {
        let writes = flags & (libc::O_ACCMODE | libc::O_TRUNC | libc::O_CREAT) != 0;
        let is_shown = writes
            && flags & libc::O_DIRECTORY == 0
            && (is_watched() || OVERHEARER.with_borrow(Option::is_some));
        let Some(path) = is_shown.then(|| self.place(path, true)).flatten() else { return Ok(None) };
        let appends = flags & (libc::O_APPEND | libc::O_TRUNC | libc::O_EXCL) == libc::O_APPEND;
        if let Some(node) = sim::control::current() {
            OVERHEARER.with_borrow_mut(|one| one.iter_mut().for_each(|hear| hear(node, &path, appends)));
        }
        if !is_watched() {
            return Ok(None);
        }
        self.before(&path, if appends { Action::Append } else { Action::Write }).await
    }

    /// For a call that may make, move or remove a name.
    pub(super) async fn before_naming(
        &self,
        number: i64,
        [a, b, c, d, ..]: [u64; 6],
    ) -> Answer<Option<Stream>> {
        let (name, source, action) = match number {
            _ if !is_watched() => return Ok(None),
            call::mkdir => ([HERE, a], None, Action::MakeFolder),
            call::mkdirat => ([a, b], None, Action::MakeFolder),
            call::rmdir | call::unlink => ([HERE, a], None, Action::Remove),
            call::unlinkat => ([a, b], None, Action::Remove),
            call::symlink => ([HERE, b], None, Action::Write),
            call::symlinkat => ([b, c], None, Action::Write),
            call::rename | call::link => ([HERE, b], Some([HERE, a]), Action::Write),
            call::renameat | call::renameat2 | call::linkat => ([c, d], Some([a, b]), Action::Write),
            _ => return Ok(None),
        };
        let place = |[folder, at]: [u64; 2]| self.place(&self.named(folder, at).ok()?, false);
        let (Some(path), source) = (place(name), source.and_then(place)) else { return Ok(None) };
        self.before(&path, source.as_deref().map_or(action, Action::Replace)).await
    }

    /// `F_SETLK`.
    pub(crate) async fn try_lock(&self, args: [u64; 6]) -> Answer {
        let asked = || {
            Some((
                self.path_of(args[0]).ok()?,
                self.int(args[2]).ok()? as i16,
                self.long(args[2] + START).ok()?,
            ))
        };
        let asked = is_watched().then(asked).flatten().map(|(path, kind, at)| (path, i32::from(kind), at));
        let hold = match &asked {
            Some((path, libc::F_RDLCK, at)) => self.show(path, Action::ReadLock(*at)),
            Some((path, libc::F_WRLCK, at)) => self.show(path, Action::WriteLock(*at)),
            _ => None,
        };
        if let Some(Hold::Before(gate)) = hold {
            // SQLite asks within a mutex of its process. Told that the lock is taken, it lets the others in, and asks again.
            let may_obstruct = || ARE_LOCKS_BUSY.get() && self.process.threads.borrow().len() > 1;
            pass(gate, |waited| may_obstruct() || waited >= OBSTRUCTION_MAX && self.obstructs()).await?;
        }
        let result = self.perform(call::fcntl, args);
        // The kernel has the locks, and others may wait for this one.
        self.process.host.waker.wake_by_ref();
        let hold = match &asked {
            Some((path, libc::F_WRLCK, at)) if result == 0 => self.show(path, Action::WriteLocked(*at)),
            Some((path, libc::F_UNLCK, at)) if result == 0 => self.show(path, Action::Unlocked(*at)),
            _ => None,
        };
        self.after_change(hold.map(|(Hold::Before(gate) | Hold::After(gate))| gate)).await;
        Ok(result)
    }

    /// Whether another thread waits for a mutex that this one holds.
    pub(crate) fn obstructs(&self) -> bool {
        let threads = self.process.threads.borrow().clone();
        threads.values().any(|other| other.awaited().0 == Wait::Mutex(self.number))
    }
}
