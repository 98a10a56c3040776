//! Changes modes, owners and times.

use super::names::HERE;
use super::paths::{Resolved, text_of};
use crate::machine::errno::{Answer, Errno};
use crate::machine::io::open::FileKind;
use crate::machine::page::call;
use crate::machine::process::thread::Thread;
use crate::machine::pseudo::contents::Made;
use crate::machine::time::now;
use sim::fs::volume;
use std::fs::{self, Metadata};
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::MetadataExt;
use std::path::PathBuf;
use std::time::Duration;

impl Thread {
    /// A file on the disk: where the machine has it, and its inode.
    pub(super) fn file_named(&self, name: [u64; 2], follow: bool) -> Answer<(PathBuf, u64)> {
        let path = match self.find(&self.named(name[0], name[1])?, follow)? {
            Resolved::Disk(path) => path,
            // A pipe or socket, such as `/dev/stdout`, which entrypoints pass on to another user.
            Resolved::Nothing(path) if follow && matches!(self.system_file(&path), Some(Made::Link(_))) => {
                return Ok((PathBuf::from("/dev/null"), u64::MAX));
            }
            _ => self.on_disk(&self.named(name[0], name[1])?, follow)?,
        };
        Ok((self.process.host.disk.real(&path), volume::status(&path)?.inode))
    }

    /// As [`Thread::file_named`], of an open file, which may have no name any more.
    pub(super) fn file_of(&self, descriptor: u64) -> Answer<(PathBuf, u64)> {
        let path = match self.open(descriptor).as_deref().map(|open| &open.kind) {
            Ok(FileKind::File(file)) => return Ok((self.real(descriptor), file.inode)),
            Ok(FileKind::Folder(folder)) => folder.path.borrow().clone(),
            // It has no attributes that anybody sees.
            Ok(_) => return Ok((self.real(descriptor), u64::MAX)),
            Err(_) => match fs::read_link(self.real(descriptor)).map_err(|_| Errno(libc::EBADF))? {
                // A file of the machine that is open for reading.
                path if path.is_file() => text_of(path.as_os_str().as_bytes()),
                _ => return Ok((self.real(descriptor), u64::MAX)),
            },
        };
        let path = self.on_disk(&path, false)?;
        Ok((self.process.host.disk.real(&path), volume::status(&path)?.inode))
    }

    /// The kernel has changed a file's attributes.
    fn note(&self, inode: u64, file: &Metadata) {
        let now = now(true);
        volume::change(inode, |known| {
            (known.mode, known.changed) = (file.mode(), now);
            if !self.process.host.imitates_users {
                known.owner = [file.uid(), file.gid()];
            }
        });
    }

    pub(super) fn change_mode(&self, file: Answer<(PathBuf, u64)>, mode: u64) -> Answer {
        let (real, inode) = file?;
        if inode == u64::MAX {
            return Ok(0);
        }
        self.act(call::chmod, &[&real], |at| [at[0], mode & 0o7777, 0, 0, 0, 0])?;
        let is_program = |mode: u32| mode & libc::S_IFMT == libc::S_IFREG && mode & 0o111 != 0;
        if mode & 0o111 == 0 && volume::attributes(inode).is_some_and(|before| is_program(before.mode)) {
            self.process.host.has_hidden_rights.set(true);
        }
        self.note(inode, &fs::metadata(real)?);
        self.process.host.tell_attributes(inode);
        Ok(0)
    }

    pub(super) fn change_owner(&self, file: Answer<(PathBuf, u64)>, owner: [u64; 2]) -> Answer {
        let (real, inode) = file?;
        if inode == u64::MAX {
            return Ok(0);
        }
        // Paths are resolved already, but descriptors are links.
        let follow = if real.starts_with("/proc") { 0 } else { libc::AT_SYMLINK_NOFOLLOW as u64 };
        let [user, group] =
            owner.map(|id| u64::from(if self.lower().ignores_users() { u32::MAX } else { id as u32 }));
        if self.process.host.imitates_users {
            self.imitate_owner(inode, [user as u32, group as u32])?;
        } else {
            self.act(call::fchownat, &[&real], |at| [HERE, at[0], user, group, follow, 0])?;
        }
        let file = if follow == 0 { fs::metadata(real)? } else { fs::symlink_metadata(real)? };
        self.note(inode, &file);
        self.process.host.tell_attributes(inode);
        Ok(0)
    }

    /// Changes an owner only in the simulation. The highest id leaves one as it is.
    fn imitate_owner(&self, inode: u64, wanted: [u32; 2]) -> Answer<()> {
        let before = volume::attributes(inode).map_or(self.ids(), |file| file.owner);
        let owner = [0, 1].map(|index| if wanted[index] == u32::MAX { before[index] } else { wanted[index] });
        if !self.is_root() && owner != before && (before[0] != owner[0] || owner != self.ids()) {
            return Err(Errno(libc::EPERM));
        }
        volume::change(inode, |file| file.owner = owner);
        Ok(())
    }

    /// `utimensat` and its older forms.
    pub(super) fn change_times(&self, number: i64, args: [u64; 6]) -> Answer {
        let is_precise = number == call::utimensat;
        let (name, at) = match number {
            call::utime | call::utimes => ([HERE, args[0]], args[1]),
            _ => ([args[0], args[1]], args[2]),
        };
        let follow = !is_precise || args[3] as i32 & libc::AT_SYMLINK_NOFOLLOW == 0;
        let by_descriptor = name[1] == 0 || is_precise && args[3] as i32 & libc::AT_EMPTY_PATH != 0;
        let (real, inode) =
            if by_descriptor { self.file_of(name[0])? } else { self.file_named(name, follow)? };
        let owner = volume::attributes(inode).map_or(0, |file| file.owner[0]);
        if !self.is_root() && owner != self.ids()[0] {
            if at != 0 {
                return Err(Errno(libc::EPERM));
            }
            self.check_access(&real, libc::W_OK)?;
        }
        let now = now(true);
        let mut times = [Some(now); 2];
        if at != 0 {
            for (index, time) in times.iter_mut().enumerate() {
                let [seconds, fraction] = match number {
                    call::utime => [self.long(at + index as u64 * 8)?, 0],
                    _ => self.pair(at + index as u64 * 16)?,
                };
                *time = match fraction as i64 {
                    libc::UTIME_OMIT if is_precise => None,
                    libc::UTIME_NOW if is_precise => Some(now),
                    0..1_000_000_000 if is_precise => Some(Duration::new(seconds, fraction as u32)),
                    0..1_000_000 => Some(Duration::new(seconds, fraction as u32 * 1000)),
                    _ => return Err(Errno(libc::EINVAL)),
                };
            }
        }
        volume::change(inode, |file| {
            file.read = times[0].unwrap_or(file.read);
            file.written = times[1].unwrap_or(file.written);
            file.changed = now;
        });
        self.process.host.tell_attributes(inode);
        Ok(0)
    }
}
