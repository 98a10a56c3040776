//! Open files and directories of the node's disk.
//!
//! The kernel has each file open as the program asked for it, and decides on offsets, appends and access. The world has a
//! duplicate of that description, writes through it, and reports each change to the simulated disk at the same moment.

use super::inodes::Opened;
use super::is_in_memory;
use crate::machine::branch::held::{self, Held};
use crate::machine::errno::{Answer, Errno};
use crate::machine::host::Host;
use crate::machine::page::may;
use crate::machine::process::thread::Thread;
use crate::machine::time::now;
use bytes::Bytes;
use sim::fs::volume;
use std::cell::{Cell, OnceCell, RefCell};
use std::fs;
use std::io::{Seek, SeekFrom};
use std::os::fd::{AsRawFd, FromRawFd, OwnedFd};
use std::os::unix::fs::FileExt;
use std::path::PathBuf;
use std::rc::Weak;

/// Unit of comparing shared maps with the simulated disk.
pub(super) const BLOCK: usize = 4096;
/// Flags that the world takes care of, not the kernel.
pub(super) const OURS: i32 = libc::O_DIRECT | libc::O_SYNC | libc::O_DSYNC;
/// The kernel's `O_LARGEFILE`, which every file has on a 64-bit system. libc's is 0.
pub(super) const LARGE_FILE: i32 = 0o10_0000;

/// An open file.
pub(crate) struct File {
    pub(crate) handle: sim::fs::File,
    pub(crate) inode: u64,
    pub(crate) path: RefCell<String>,
    /// A duplicate of the program's file description, from the end of the turn in which it was opened.
    pub(super) kernel: OnceCell<Held>,
    /// Its `O_ACCMODE`.
    pub(super) access: i32,
    /// Those of [`OURS`], and `O_PATH`.
    pub(super) flags: Cell<i32>,
    /// Whether a map may keep its description, and so its locks, after it is closed.
    pub(super) was_mapped: Cell<bool>,
    pub(super) host: Weak<Host>,
    /// Set in a shared volume.
    pub(super) shared: Option<Opened>,
}

impl Drop for File {
    fn drop(&mut self) {
        let host = self.host.upgrade().filter(|host| !host.is_over());
        if let Some(kernel) = self.kernel.get() {
            let is_mapped = |host: &std::rc::Rc<Host>| !held::may_keep_locks() || host.has_map_of(kernel);
            if !self.was_mapped.get() || !host.as_ref().is_some_and(is_mapped) {
                kernel.release_locks();
            }
        }
        if let Some(host) = host {
            let event = if self.may_write() { libc::IN_CLOSE_WRITE } else { libc::IN_CLOSE_NOWRITE };
            self.tell(event);
            host.has_closed(self.inode);
        }
    }
}

/// A name in a directory, with the number and mode of its file.
pub(super) type Name = (Vec<u8>, (u64, u32));

/// An open directory.
pub(crate) struct Folder {
    pub(crate) path: RefCell<String>,
    /// Its names when their reading began, so that none is missed or read twice while others change.
    pub(super) names: RefCell<Vec<Name>>,
    /// Number of names that were read.
    pub(super) position: Cell<usize>,
    /// A duplicate of the program's file description, once that may be locked.
    pub(super) kernel: OnceCell<Held>,
}

impl Drop for Folder {
    fn drop(&mut self) {
        self.kernel.get().inspect(|kernel| kernel.release_locks());
    }
}

impl File {
    pub(super) fn kernel(&self) -> &fs::File {
        self.kernel.get().expect("a file that outlasts the turn of its opening has a duplicate")
    }

    /// Its flags, as `F_GETFL` returns them.
    pub(crate) fn flags(&self) -> i32 {
        // SAFETY: a system call on numbers.
        let kernels = unsafe { libc::fcntl(self.kernel().as_raw_fd(), libc::F_GETFL) };
        kernels | self.flags.get() | LARGE_FILE
    }

    pub(crate) fn set_appends(&self, appends: bool) {
        let others = self.flags() & !libc::O_APPEND & !OURS;
        let flags = if appends { others | libc::O_APPEND } else { others };
        // SAFETY: a system call on numbers.
        unsafe { libc::fcntl(self.kernel().as_raw_fd(), libc::F_SETFL, flags) };
    }

    pub(super) fn may_read(&self) -> bool {
        self.flags.get() & libc::O_PATH == 0 && self.access != libc::O_WRONLY
    }

    pub(super) fn may_write(&self) -> bool {
        self.flags.get() & libc::O_PATH == 0 && self.access != libc::O_RDONLY
    }

    /// Whether its data is on no disk.
    pub(super) fn is_in_memory(&self) -> bool {
        is_in_memory(&self.path.borrow())
    }

    /// The offset at which the next read or write begins.
    pub(super) fn position(&self) -> u64 {
        // SAFETY: a system call on numbers.
        let at = unsafe { libc::lseek(self.kernel().as_raw_fd(), 0, libc::SEEK_CUR) };
        at.unsigned_abs()
    }

    pub(super) fn length(&self) -> u64 {
        self.kernel().metadata().map_or(0, |file| file.len())
    }

    /// Reports an event to those who watch it or its directory.
    pub(crate) fn tell(&self, event: u32) {
        if let Some(host) = self.host.upgrade() {
            host.tell_watches(&self.path.borrow(), self.inode, event);
        }
    }

    /// Waits until a write is durable, if its flags ask for that, or the `RWF_` flags in `asked`. Returns whether they do.
    pub(crate) async fn sync_write(&self, asked: i32) -> Answer<bool> {
        let flags = self.flags.get();
        let is_whole = flags & libc::O_SYNC == libc::O_SYNC || asked & libc::RWF_SYNC != 0;
        let syncs = is_whole || flags & libc::O_DSYNC != 0 || asked & libc::RWF_DSYNC != 0;
        if syncs {
            volume::sync_file(&self.handle, !is_whole).await?;
        }
        Ok(syncs)
    }

    /// Its content changed now.
    pub(super) fn is_written(&self) {
        let now = now(true);
        volume::change(self.inode, |file| (file.written, file.changed) = (now, now));
        self.shared.iter().for_each(|shared| shared.0.was_written(self.inode));
    }

    /// Gives the simulated disk what other nodes have written to it.
    pub(super) fn catch_up(&self) {
        self.shared.iter().for_each(|shared| shared.0.catch_up(&self.handle));
    }

    /// What a program may do with it [without a hand-over](may).
    pub(crate) fn promises(&self) -> u8 {
        let when = |is: bool, what: u8| if is && self.flags.get() == 0 { what } else { 0 };
        let is_on_disk = !self.is_in_memory();
        when(true, may::SEEK)
            | when(volume::is_cached(&self.handle), may::READ)
            | when(is_on_disk && self.shared.is_none(), may::WRITE)
    }

    /// The program has written `bytes` at `at`, as it was promised that it could.
    pub(crate) fn was_written(&self, at: u64, bytes: Bytes) {
        let written = volume::write(&self.handle, at, bytes);
        debug_assert!(written.is_ok(), "the disk was sound: {written:?}");
        self.is_written();
    }

    /// Writes at `at`, or where the kernel is, and moves its offset then.
    pub(crate) fn write(&self, bytes: Vec<u8>, at: Option<u64>) -> Answer<usize> {
        self.put(bytes.into(), at, false)
    }

    /// The same for `zeros`, which take no memory at the file's end. They take space on the simulated disk all the same.
    pub(crate) fn write_zeros(&self, zeros: &'static [u8], at: Option<u64>) -> Answer<usize> {
        self.put(Bytes::from_static(zeros), at, true)
    }

    fn put(&self, bytes: Bytes, at: Option<u64>, are_zeros: bool) -> Answer<usize> {
        if bytes.is_empty() {
            return Ok(0);
        }
        self.catch_up();
        let appends = self.flags() & libc::O_APPEND != 0;
        let start = match at {
            _ if appends => self.length(),
            Some(at) => at,
            None => self.position(),
        };
        if start > i64::MAX as u64 {
            return Err(Errno(libc::EINVAL));
        }
        if self.is_in_memory() {
            volume::set_length(&self.handle, self.length().max(start + bytes.len() as u64))?;
        } else {
            volume::write(&self.handle, start, bytes.clone())?;
        }
        if are_zeros && start >= self.length() {
            self.kernel().set_len(start + bytes.len() as u64)?;
            if at.is_none() {
                self.kernel().seek(SeekFrom::End(0))?;
            }
            self.is_written();
            return Ok(bytes.len());
        }
        let (file, from, length) = (self.kernel().as_raw_fd(), bytes.as_ptr().cast(), bytes.len());
        // SAFETY: the bytes live through the call.
        let written = unsafe {
            match at {
                Some(at) => libc::pwrite(file, from, length, at as i64),
                None => libc::write(file, from, length),
            }
        };
        if written < 0 {
            return Err(std::io::Error::last_os_error().into());
        }
        self.is_written();
        Ok(written.unsigned_abs())
    }

    /// Reports the content from `from` to `to` to the simulated disk, after the kernel has changed it.
    pub(super) fn report(&self, from: u64, to: u64) -> Answer<()> {
        volume::set_length(&self.handle, self.length())?;
        if !self.is_in_memory() {
            compare(&self.handle, self.kernel(), from, to)?;
        }
        self.is_written();
        Ok(())
    }
}

/// Reports what differs between `from` and `to`.
pub(super) fn compare(handle: &sim::fs::File, kernel: &fs::File, from: u64, to: u64) -> std::io::Result<()> {
    let mut buffer = vec![0; 16 * BLOCK];
    let mut at = from / BLOCK as u64 * BLOCK as u64;
    while at < to {
        let length = kernel.read_at(&mut buffer, at)?;
        if length == 0 {
            break;
        }
        let known = volume::part(handle, at, length);
        if known != buffer[..length] {
            for (index, block) in buffer[..length].chunks(BLOCK).enumerate() {
                let start = index * BLOCK;
                if known.get(start..start + block.len()) != Some(block) {
                    volume::write(handle, at + start as u64, Bytes::copy_from_slice(block))?;
                }
            }
        }
        at += length as u64;
    }
    Ok(())
}

/// The kernel's answer to a call by this process.
pub(crate) fn check(result: i64) -> Answer<isize> {
    if result < 0 { Err(std::io::Error::last_os_error().into()) } else { Ok(result as isize) }
}

impl Thread {
    /// Where the machine has what a descriptor stands for.
    pub(crate) fn real(&self, descriptor: u64) -> PathBuf {
        format!("/proc/{}/fd/{}", self.process.pid.get(), descriptor as i32).into()
    }

    /// A duplicate of a file description of the program.
    pub(crate) fn kernels(&self, descriptor: u64) -> Answer<Held> {
        let pid = self.process.thawed();
        let mut handle = self.process.handle.borrow_mut();
        // SAFETY: system calls on numbers; the new descriptors are owned here.
        unsafe {
            let owned = |number: i64| match i32::try_from(number) {
                Ok(number) if number >= 0 => Ok(OwnedFd::from_raw_fd(number)),
                _ => {
                    let error = Errno::from(std::io::Error::last_os_error());
                    if error == Errno(libc::EMFILE) {
                        self.process.host.finish(Err(crate::machine::requirements::too_few_files()));
                    }
                    Err(error)
                }
            };
            let process = match &mut *handle {
                Some(process) => process,
                none => none.insert(owned(libc::syscall(libc::SYS_pidfd_open, pid, 0))?),
            };
            let file = libc::syscall(libc::SYS_pidfd_getfd, process.as_raw_fd(), descriptor as i32, 0);
            owned(file).map(|file| Held::new(file.into()))
        }
    }
}
