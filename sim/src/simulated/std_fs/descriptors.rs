//! Calls that take the descriptor of an open file.

use super::overlay::{self, Entry};
use super::{Answer, Change, Stop, call, fail, look, operate};
use crate::history::NodeIndex;
use crate::simulated::activity::{self, Activity};
use crate::simulated::disk::{Disk, Handle, Status, Timed};
use crate::simulated::{kernel, libc_calls, time};
use bytes::Bytes;
use libc::c_int;
use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::os::fd::AsRawFd;
use std::os::unix::fs::FileExt;
use std::rc::Rc;

/// The lowest simulated descriptor. Linux has none so high, so a call that isn't caught fails instead of using a host's file.
pub(crate) const FIRST: c_int = 1 << 30;

thread_local! {
    /// Numbers aren't used again, so that a file of an ended process is known as such.
    static OPENED: Cell<c_int> = const { Cell::new(0) };
}

/// The open files of a world's guests.
#[derive(Default)]
pub(crate) struct Descriptors(BTreeMap<c_int, Rc<Open>>);

/// An open file, which duplicates of its descriptor share.
pub(crate) struct Open {
    pub(crate) node: NodeIndex,
    process: u32,
    path: RefCell<String>,
    flags: Cell<c_int>,
    offset: Cell<u64>,
    /// As `flock` takes it.
    lock: Cell<c_int>,
    body: RefCell<Body>,
}

pub(super) enum Body {
    File(Handle),
    /// With its entries, once they are read.
    Directory(Option<Vec<Entry>>),
    /// A file of the host, until the node changes it.
    Host(std::fs::File),
    Entropy,
}

pub(super) fn add(node: NodeIndex, path: &str, flags: c_int, body: Body) -> Answer {
    let process = kernel::with(|kernel| kernel.node(node).incarnation);
    let (path, flags, body) = (path.to_owned().into(), flags.into(), body.into());
    Ok(number(Rc::new(Open {
        node,
        process,
        path,
        flags,
        offset: 0.into(),
        lock: libc::LOCK_UN.into(),
        body,
    })))
}

fn number(open: Rc<Open>) -> usize {
    let descriptor = FIRST + OPENED.replace((OPENED.get() + 1) % FIRST);
    kernel::with(|kernel| kernel.descriptors.0.insert(descriptor, open));
    descriptor as usize
}

/// The open file with this descriptor.
pub(crate) fn get(descriptor: c_int) -> Answer<Rc<Open>> {
    let open = kernel::with(|kernel| kernel.descriptors.0.get(&descriptor).cloned());
    let open = open.ok_or(Stop::Error(libc::EBADF))?;
    match kernel::with(|kernel| kernel.alive(open.node)) {
        Ok(process) if process == open.process => Ok(open),
        Ok(_) => Err(open.refuse("a file that a `static` kept open over a restart")),
        Err(_) => Err(Stop::Killed),
    }
}

pub(super) fn path(descriptor: c_int) -> Answer<String> {
    Ok(get(descriptor)?.path())
}

pub(crate) fn close(descriptor: c_int) {
    kernel::try_with(|kernel| {
        let last = kernel.descriptors.0.remove(&descriptor).and_then(Rc::into_inner);
        if let Some(Open { node, body, .. }) = last
            && let Body::File(handle) = body.into_inner()
        {
            kernel.close_file(node, handle);
        }
    });
}

/// All open files of the present process of `node`.
fn of_process(node: NodeIndex) -> Vec<Rc<Open>> {
    kernel::with(|kernel| {
        let process = kernel.node(node).incarnation;
        kernel
            .descriptors
            .0
            .values()
            .filter(|open| (open.node, open.process) == (node, process))
            .cloned()
            .collect()
    })
}

pub(super) fn follow_rename(node: NodeIndex, from: &str, to: &str) {
    for open in of_process(node) {
        if let Some(rest) =
            open.path().strip_prefix(from).filter(|rest| rest.is_empty() || rest.starts_with('/'))
        {
            open.path.replace(format!("{to}{rest}"));
        }
    }
}

/// The node's disk has got a copy of `path`, which those who read the host's file must see from now on.
pub(super) fn follow_copy(node: NodeIndex, path: &str) -> Answer<()> {
    let is_reader = |open: &Rc<Open>| open.on_host().is_some() && open.path() == path;
    for open in of_process(node).into_iter().filter(is_reader) {
        open.body.replace(Body::File(look(node, |disk, _| disk.hold(path))??));
    }
    Ok(())
}

impl Open {
    /// The host's descriptor, if it is a file of the host.
    pub(crate) fn on_host(&self) -> Option<c_int> {
        let Body::Host(file) = &*self.body.borrow() else { return None };
        Some(file.as_raw_fd())
    }

    fn path(&self) -> String {
        self.path.borrow().clone()
    }

    pub(crate) fn refuse(&self, call: &'static str) -> Stop {
        Stop::Refused(call, self.path())
    }

    /// The file, unless it was opened with the access mode `wrong`.
    fn file(&self, wrong: c_int) -> Answer<Handle> {
        match *self.body.borrow() {
            _ if self.flags.get() & libc::O_ACCMODE == wrong => fail(libc::EBADF),
            Body::File(handle) => Ok(handle),
            Body::Directory(_) => fail(libc::EISDIR),
            Body::Host(_) | Body::Entropy => fail(libc::EINVAL),
        }
    }

    pub(crate) fn status(&self) -> Answer<Status> {
        let status = match *self.body.borrow() {
            Body::File(handle) => look(self.node, |disk, _| disk.status_of(handle))?,
            Body::Directory(_) => look(self.node, |disk, _| disk.status(&self.path()).ok())?,
            Body::Host(ref file) => Some(overlay::status(&file.metadata()?)),
            Body::Entropy => None,
        };
        status.ok_or(Stop::Error(libc::EIO))
    }

    /// Reads at `offset`, or at the file's own.
    pub(crate) fn read(&self, offset: Option<u64>, length: usize) -> Answer<Bytes> {
        if matches!(*self.body.borrow(), Body::Entropy) {
            let mut bytes = vec![0; length];
            libc_calls::draw_raw(&mut bytes);
            return Ok(bytes.into());
        }
        let at = offset.unwrap_or(self.offset.get());
        let bytes = if let Body::Host(file) = &*self.body.borrow() {
            let mut bytes = vec![0; length];
            let count = file.read_at(&mut bytes, at)?;
            Bytes::from(bytes).slice(..count)
        } else {
            let handle = self.file(libc::O_WRONLY)?;
            operate(self.node, |disk, now_ns| disk.read(handle, at, length, now_ns))?
        };
        if offset.is_none() {
            self.offset.set(at + bytes.len() as u64);
        }
        Ok(bytes)
    }

    /// Writes at `offset`, or at the file's own.
    pub(crate) fn write(&self, offset: Option<u64>, bytes: Bytes) -> Answer {
        let (handle, flags, length) = (self.file(libc::O_RDONLY)?, self.flags.get(), bytes.len());
        if length == 0 {
            return Ok(0);
        }
        let appends = flags & libc::O_APPEND != 0;
        let at = if appends { self.status()?.length } else { offset.unwrap_or(self.offset.get()) };
        call(self.node, ("write", &self.path()), |disk, now_ns| disk.write(handle, at, &[bytes], now_ns))?;
        self.change(Change::Times([None, Some(time::wall_now())]))?;
        if offset.is_none() {
            self.offset.set(at + length as u64);
        }
        if flags & libc::O_DSYNC != 0 {
            self.sync(flags & libc::O_SYNC != libc::O_SYNC)?;
        }
        Ok(length)
    }

    pub(crate) fn seek(&self, offset: i64, whence: c_int) -> Answer {
        let (from, offset) = match whence {
            libc::SEEK_SET => (0, offset),
            libc::SEEK_CUR => (self.offset.get(), offset),
            libc::SEEK_END => (self.status()?.length, offset),
            // Linux lets a file system say that a file has no holes.
            libc::SEEK_DATA | libc::SEEK_HOLE if offset.cast_unsigned() >= self.status()?.length => {
                return fail(libc::ENXIO);
            }
            libc::SEEK_DATA => (0, offset),
            libc::SEEK_HOLE => (self.status()?.length, 0),
            _ => return fail(libc::EINVAL),
        };
        let to = from.checked_add_signed(offset).filter(|to| to.cast_signed() >= 0);
        self.offset.set(to.ok_or(Stop::Error(libc::EINVAL))?);
        Ok(self.offset.get() as usize)
    }

    pub(crate) fn sync(&self, data_only: bool) -> Answer {
        if self.on_host().is_some() {
            return Ok(0);
        }
        let (node, path, file) = (self.node, self.path(), self.file(libc::O_ACCMODE).ok());
        let mut began = None;
        let synced = call(node, ("fsync", &path), |disk, now_ns| {
            let synced = match file {
                Some(handle) => disk.sync(handle, data_only, now_ns),
                None => disk.sync_directory(&path, now_ns),
            };
            began = Some((
                now_ns,
                Activity::Sync { node, done_ns: synced.done_ns, failed: synced.result.is_err() },
            ));
            synced
        });
        began.into_iter().for_each(|began| activity::tell(|| began));
        synced.map(|()| 0)
    }

    pub(crate) fn set_length(&self, length: i64) -> Answer {
        let handle = self.file(libc::O_RDONLY).or_else(|_| fail(libc::EINVAL))?;
        let length = u64::try_from(length).or_else(|_| fail(libc::EINVAL))?;
        call(self.node, ("truncate", &self.path()), |disk, now_ns| disk.set_length(handle, length, now_ns))?;
        self.change(Change::Times([None, Some(time::wall_now())]))
    }

    /// As `fallocate`.
    pub(crate) fn allocate(&self, mode: c_int, offset: i64, length: i64) -> Answer {
        let handle = self.file(libc::O_RDONLY)?;
        if mode & !libc::FALLOC_FL_KEEP_SIZE != 0 {
            return Err(self.refuse("this mode of `fallocate`"));
        }
        let end = offset.checked_add(length).filter(|_| offset >= 0 && length > 0);
        let end = end.ok_or(Stop::Error(libc::EINVAL))?;
        let range = offset.cast_unsigned()..end.cast_unsigned();
        let reserve =
            |disk: &mut Disk, now_ns| Timed { result: disk.reserve(handle, range, now_ns), done_ns: now_ns };
        operate(self.node, reserve)?;
        if mode == 0 && end.cast_unsigned() > self.status()?.length { self.set_length(end) } else { Ok(0) }
    }

    pub(crate) fn change(&self, change: Change) -> Answer {
        if self.on_host().is_some() {
            overlay::copy_up(self.node, &self.path())?;
        }
        super::change(self.node, &self.status()?, change)
    }

    /// As `flock`.
    pub(crate) fn lock(&self, operation: c_int) -> Answer {
        let (wanted, inode) = (operation & !libc::LOCK_NB, self.status()?.inode);
        let conflicts = |other: &Rc<Self>| {
            let both = [wanted, other.lock.get()];
            !both.contains(&libc::LOCK_UN)
                && both.contains(&libc::LOCK_EX)
                && !std::ptr::eq(self, &**other)
                && other.status().is_ok_and(|status| status.inode == inode)
        };
        match of_process(self.node).iter().any(conflicts) {
            true if wanted != operation => fail(libc::EWOULDBLOCK),
            true => Err(self.refuse("a `flock` that waits for its own process")),
            false => {
                self.lock.set(wanted);
                Ok(0)
            }
        }
    }

    /// As `fcntl`, for the commands that take a number.
    pub(crate) fn control(self: &Rc<Self>, command: c_int, argument: c_int) -> Answer {
        const OF_OPENING: c_int = libc::O_CREAT | libc::O_EXCL | libc::O_TRUNC | libc::O_CLOEXEC;
        match command {
            libc::F_DUPFD | libc::F_DUPFD_CLOEXEC => Ok(number(self.clone())),
            libc::F_GETFL => Ok((self.flags.get() & !OF_OPENING) as usize),
            libc::F_SETFL => {
                self.flags.set(self.flags.get() & !libc::O_APPEND | argument & libc::O_APPEND);
                Ok(0)
            }
            // The node has one process, whose record locks never conflict.
            libc::F_SETFD | libc::F_SETLK | libc::F_SETLKW => Ok(0),
            _ => Err(self.refuse("this command of `fcntl`")),
        }
    }

    /// The next entry of a directory, and the offset after it.
    pub(crate) fn next_entry(&self) -> Answer<Option<(Entry, u64)>> {
        let offset = self.offset.get();
        let Body::Directory(entries) = &mut *self.body.borrow_mut() else { return fail(libc::ENOTDIR) };
        if offset == 0 || entries.is_none() {
            *entries = Some(overlay::list(self.node, &self.path())?);
        }
        let entry = entries.as_ref().and_then(|entries| entries.get(offset as usize)).cloned();
        self.offset.set(offset + u64::from(entry.is_some()));
        Ok(entry.map(|entry| (entry, offset + 1)))
    }
}
