//! Opens and creates files.

use super::access::{Rights, needed_to_open};
use super::cache::kernel_mode;
use super::files::{File, Folder, OURS};
use super::inodes::Opened;
use super::lower::is_unreadable;
use super::paths::{Resolved, names_directory, parent};
use crate::machine::branch::{held::Held, spared};
use crate::machine::errno::{Answer, Errno};
use crate::machine::io::open::{FileKind, Open};
use crate::machine::page::call;
use crate::machine::process::thread::{Reply, Thread};
use crate::machine::process::used;
use crate::machine::pseudo::contents::is_device;
use bytes::Bytes;
use sim::fs::volume::{self, Attributes};
use std::cell::{Cell, OnceCell, RefCell};
use std::path::{Path, PathBuf};
use std::rc::Rc;

impl Thread {
    /// `open`, `openat` and `creat`.
    pub(crate) async fn open_file(&self, number: i64, args: [u64; 6]) -> Answer<Reply> {
        let here = libc::AT_FDCWD as u64;
        let (folder, at, flags, mode) = match number {
            call::open => (here, args[0], args[1] as i32, args[2]),
            call::creat => (here, args[0], libc::O_CREAT | libc::O_WRONLY | libc::O_TRUNC, args[1]),
            _ => (args[0], args[1], args[2] as i32, args[3]),
        };
        // No read changes a time, and the kernel would refuse this flag for the host's files.
        let flags = flags & !libc::O_NOATIME;
        if flags & (libc::O_CREAT | libc::O_TRUNC) != 0 {
            volume::ready().await?;
        }
        let path = self.named(folder, at)?;
        let gate = self.before_writing(&path, flags).await?;
        let opened = self.open_path(&path, flags, mode, gate.is_none()).await;
        self.after_change(gate).await;
        opened
    }

    async fn open_path(&self, path: &str, flags: i32, mode: u64, may_defer: bool) -> Answer<Reply> {
        let creates = flags & libc::O_CREAT != 0;
        let writes = flags & (libc::O_ACCMODE | libc::O_TRUNC) != 0;
        let is_bundle = !creates && !writes && crate::aliases::is_replaced_bundle(path);
        let path = if is_bundle { crate::aliases::BUNDLE } else { path };
        let draft = self.draft_path(path, flags);
        let path = draft.as_deref().unwrap_or(path);
        if let Some(made) = self.open_made(path, flags) {
            return made.map(Reply::Answer);
        }
        if let Some(real) = self.compiled_file(path, flags).or_else(|| self.class_archive(path, flags)) {
            return self.open_machines(&real, flags);
        }
        let is_exclusive = creates && flags & libc::O_EXCL != 0;
        let follow = flags & libc::O_NOFOLLOW == 0 && !is_exclusive;
        if creates && names_directory(path) {
            return Err(Errno(libc::EISDIR));
        }
        let path = match self.find(path, follow)? {
            Resolved::Disk(_) | Resolved::Machine(_) if is_exclusive => return Err(Errno(libc::EEXIST)),
            Resolved::Disk(path) => path,
            Resolved::Machine(real) if is_device(&real) => return self.open_linked(&real, flags),
            Resolved::Machine(real) if flags & libc::O_TMPFILE == libc::O_TMPFILE && real.is_dir() => {
                self.copy_up(&real)?
            }
            Resolved::Machine(real) if !writes => return self.open_for_reading(real, flags),
            Resolved::Machine(real) if real.is_dir() => return Err(Errno(libc::EISDIR)),
            Resolved::Machine(real) => self.copy_for_writing(&real, flags)?,
            Resolved::Nothing(found) => {
                // A link may lead to a simulated file.
                if found != path
                    && let Some(made) = self.open_made(&found, flags)
                {
                    return made.map(Reply::Answer);
                }
                if !creates {
                    // A server's configuration may be in a folder that hogwash can't search.
                    if found.starts_with("/etc/") {
                        self.report_unreadable(&self.lower().real(&found));
                    }
                    return Err(Errno(libc::ENOENT));
                }
                let path = self.new_path(&found)?;
                return self.open_on_disk(path, flags, mode, true, may_defer);
            }
        };
        let status = volume::status(&path)?;
        if status.is_directory && flags & libc::O_TMPFILE != libc::O_TMPFILE {
            let real = self.process.host.disk.real(&path);
            if creates || writes {
                return Err(Errno(libc::EISDIR));
            }
            return self.open_folder(path, &real, flags);
        }
        if status.attributes.mode & libc::S_IFMT == libc::S_IFIFO && flags & libc::O_PATH == 0 {
            if flags & libc::O_DIRECTORY != 0 {
                return Err(Errno(libc::ENOTDIR));
            }
            return self.open_pipe(&path, flags).await.map(Reply::Answer);
        }
        if !creates && !writes {
            self.before_reading(&path).await?;
            // Another node may have replaced it while this call was held.
            self.process.host.disk.refresh(&path);
        }
        self.open_on_disk(path, flags, mode, false, may_defer)
    }

    /// Opens the machine's file or directory `real`, if the program may.
    fn open_for_reading(&self, real: PathBuf, flags: i32) -> Answer<Reply> {
        let disk = &self.process.host.disk;
        if real.is_dir() && flags & libc::O_PATH == 0 {
            return self.open_folder(self.lower().path(&real), &self.enterable(real)?, flags);
        }
        if flags & (libc::O_PATH | libc::O_DIRECTORY) == 0 {
            self.check_access(&real, libc::R_OK)?;
            self.report_unreadable(&real);
        }
        used::note_file(&real, disk);
        self.open_machines(&disk.users_with_own(&real).unwrap_or(real), flags)
    }

    /// Says so in the run if the program may read the machine's file `real`, but hogwash may not.
    fn report_unreadable(&self, real: &Path) {
        if is_unreadable(real) {
            let path = self.lower().path(real);
            self.lacks(
                call::open,
                &format!("the user of hogwash may not read the host's `{path}`: mount a copy"),
            );
        }
    }

    /// Lets the program open a file of the machine, which it then reads by itself.
    fn open_machines(&self, real: &Path, flags: i32) -> Answer<Reply> {
        Ok(Reply::Finish(call::openat, [libc::AT_FDCWD as u64, self.lend_path(real)?, flags as u64, 0, 0, 0]))
    }

    fn open_folder(&self, path: String, real: &Path, flags: i32) -> Answer<Reply> {
        self.check_access(real, needed_to_open(flags))?;
        let real = self.lend_path(real)?;
        let descriptor = self.perform(call::openat, [libc::AT_FDCWD as u64, real, flags as u64, 0, 0, 0]);
        if descriptor >= 0 {
            let folder = Folder {
                path: RefCell::new(path),
                names: RefCell::default(),
                position: Cell::new(0),
                kernel: OnceCell::new(),
            };
            let open = Open::new(FileKind::Folder(folder), false);
            self.insert(descriptor as i32, open, flags & libc::O_CLOEXEC != 0);
        }
        Ok(Reply::Answer(descriptor))
    }

    /// Copies the machine's file `real` to the disk, since it is opened for writing. Returns its path there.
    fn copy_for_writing(&self, real: &Path, flags: i32) -> Answer<String> {
        self.check_access(real, libc::W_OK)?;
        let path = self.copy_up(real)?;
        if flags & libc::O_TRUNC == 0 && self.lower().may_have_data(real) {
            volume::warn_of_host_data(&path);
        }
        Ok(path)
    }

    /// Opens a file, in the program and here. It is created if it `is_new`, or with `O_TMPFILE`. If that is certain to succeed,
    /// and it `may_defer`, the program opens it at the start of its next turn, which saves a hand-over.
    fn open_on_disk(
        &self,
        path: String,
        flags: i32,
        mode: u64,
        is_new: bool,
        may_defer: bool,
    ) -> Answer<Reply> {
        let disk = &self.process.host.disk;
        let real = disk.real(&path);
        let created = self.check_opening(&path, flags, mode as u32, is_new)?;
        let rights = created.as_ref().map(Rights::from);
        let mode = rights.map_or(0, kernel_mode).into();
        let args = [libc::AT_FDCWD as u64, self.lend_path(&real)?, (flags & !OURS) as u64, mode, 0, 0];
        if is_new {
            disk.uncover(&path);
        } else if flags & (libc::O_ACCMODE | libc::O_TRUNC) != 0 {
            spared::before_writing(&real, flags & libc::O_TRUNC != 0);
        }
        // Another node may look before that turn.
        if let Some(descriptor) =
            self.free_descriptor().filter(|_| may_defer && disk.volume_at(&path).is_none())
            && self.opens_for_certain(&path, &real, flags, is_new)
        {
            let file = self.hold(path, flags, created, OnceCell::new())?;
            self.insert_file(descriptor, file, flags, is_new)?;
            return Ok(Reply::Open(descriptor, args));
        }
        let descriptor = self.tries(call::openat, args)?;
        let opened = self.kernels(descriptor).and_then(|kernel| {
            rights.inspect(|rights| disk.remember_rights(&self.real(descriptor), *rights));
            self.insert_file(
                descriptor as i32,
                self.hold(path, flags, created, kernel.into())?,
                flags,
                is_new,
            )
        });
        opened.inspect_err(|_| _ = self.perform(call::close, [descriptor, 0, 0, 0, 0, 0]))?;
        Ok(Reply::Answer(descriptor as isize))
    }

    /// Whether the program may open `path` on the disk. Returns the attributes of the file if that creates one.
    fn check_opening(&self, path: &str, flags: i32, mode: u32, is_new: bool) -> Answer<Option<Attributes>> {
        let mode = libc::S_IFREG | mode & 0o7777;
        if is_new || needed_to_open(flags) & libc::W_OK != 0 {
            self.process.host.disk.check_mount(path)?;
        }
        if is_new {
            return self.attributes_of_new(parent(path), mode).map(Some);
        }
        let file = Rights::on_disk(path)?;
        if file.is_directory() {
            self.attributes_of_new(path, mode).map(Some)
        } else if flags & libc::O_DIRECTORY != 0 {
            Err(Errno(libc::ENOTDIR))
        } else {
            self.check_rights(file, needed_to_open(flags)).map(|()| None)
        }
    }

    /// Opens `path` on the simulated disk, after creating it if it has attributes in `created`.
    fn hold(
        &self,
        path: String,
        flags: i32,
        created: Option<Attributes>,
        kernel: OnceCell<Held>,
    ) -> Answer<File> {
        let handle = match created {
            Some(attributes) if flags & libc::O_TMPFILE == libc::O_TMPFILE => {
                volume::open_nameless(attributes)
            }
            Some(attributes) => {
                volume::create(&path, attributes, Some(Bytes::new()), false)?;
                self.changed_names(&path);
                volume::open(&path)?
            }
            None => volume::open(&path)?,
        };
        let inode = volume::status_of(&handle).map_or(0, |status| status.inode);
        let (access, flags) = (flags & libc::O_ACCMODE, Cell::new(flags & (OURS | libc::O_PATH)));
        *self.process.host.open_counts.borrow_mut().entry(inode).or_default() += 1;
        let host = Rc::downgrade(&self.process.host);
        let shared = self.process.host.disk.inode(&path).map(Opened::new);
        let (path, was_mapped) = (RefCell::new(path), Cell::new(false));
        Ok(File { handle, inode, path, kernel, access, flags, was_mapped, host, shared })
    }

    fn insert_file(&self, descriptor: i32, file: File, flags: i32, is_new: bool) -> Answer<()> {
        if is_new {
            file.tell(libc::IN_CREATE);
        }
        file.tell(libc::IN_OPEN);
        if flags & libc::O_TRUNC != 0 && !is_new {
            volume::set_length(&file.handle, 0)?;
            file.is_written();
            file.tell(libc::IN_MODIFY);
        }
        let open = Open::new(FileKind::File(file), flags & libc::O_NONBLOCK != 0);
        self.insert(descriptor, open, flags & libc::O_CLOEXEC != 0);
        Ok(())
    }
}
