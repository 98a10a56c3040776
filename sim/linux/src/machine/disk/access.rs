//! The program's rights: the kernel checks them in the folder.

use super::files::check;
use super::names::HERE;
use super::paths::Resolved;
use crate::machine::errno::{Answer, Errno};
use crate::machine::page::call;
use crate::machine::process::thread::Thread;
use sim::fs::volume::{self, Status};
use std::ffi::CString;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

impl Thread {
    /// The user and group whose rights it has on files.
    pub(super) fn ids(&self) -> [u32; 2] {
        self.process.ids.get().map(|ids| ids[3])
    }

    /// The owner of a `file` that the kernel has just created for it.
    pub(super) fn owner_of_new(&self, file: &std::fs::Metadata) -> [u32; 2] {
        if self.process.host.imitates_users { self.ids() } else { [file.uid(), file.gid()] }
    }

    /// Whether no permission limits it.
    pub(crate) fn is_root(&self) -> bool {
        self.ids()[0] == 0
    }

    /// Executes a call on `paths` with the program's rights; `args` gets their addresses. The world does it itself
    /// if it has the same rights, which is faster.
    pub(super) fn act(&self, number: i64, paths: &[&Path], args: impl Fn(&[u64]) -> [u64; 6]) -> Answer {
        // SAFETY: system calls on nothing.
        let is_same = self.ids() == unsafe { [libc::geteuid(), libc::getegid()] };
        if is_same || self.process.host.imitates_users {
            let names: Result<Vec<_>, _> =
                paths.iter().map(|path| CString::new(path.as_os_str().as_bytes())).collect();
            let names = names.map_err(|_| Errno(libc::EINVAL))?;
            let [a, b, c, d, e, f] = args(&names.iter().map(|name| name.as_ptr() as u64).collect::<Vec<_>>());
            // SAFETY: the names live through the call.
            return check(unsafe { libc::syscall(number, a, b, c, d, e, f) });
        }
        let mut text = Vec::new();
        let mut offsets = Vec::new();
        for path in paths {
            offsets.push(text.len() as u64);
            text.extend_from_slice(self.lower().seen(path).as_os_str().as_bytes());
            text.push(0);
        }
        let at = self.lend(&text)?;
        let result =
            self.perform(number, args(&offsets.iter().map(|offset| at + offset).collect::<Vec<_>>()));
        if result < 0 { Err(Errno(-result as i32)) } else { Ok(result) }
    }

    /// Whether the program may use a file in this way.
    pub(crate) fn check_access(&self, real: &Path, mode: i32) -> Answer<()> {
        if let Some(answer) = self.imitated_access(real, mode) {
            return answer;
        }
        self.act(call::faccessat2, &[real], |at| [HERE, at[0], mode as u64, libc::AT_EACCESS as u64, 0, 0])
            .map(drop)
    }

    /// Whether the program may search the directories of the disk that lead to `path`, as its call [names](Thread::named) it.
    pub(super) fn check_search(&self, [folder, at]: [u64; 2], path: &str) -> Answer<()> {
        let user = self.ids()[0];
        if user == 0 {
            return Ok(());
        }
        // What is above the start of the search doesn't count.
        let start = self.absolute(folder, if self.text(at)?.starts_with('/') { "/" } else { "." })?;
        let ends = path.trim_end_matches('/').match_indices('/').skip(1).map(|(end, _)| end);
        for end in ends.filter(|end| start.strip_prefix(&path[..=*end]).is_none_or(str::is_empty)) {
            let Ok(Status { attributes, .. }) = volume::status(&path[..end]) else { break };
            // The kernel decides the cases that aren't obvious.
            let needed = if attributes.owner[0] == user { 0o100 } else { 0o011 };
            if attributes.mode & needed != needed && attributes.mode & libc::S_IFMT == libc::S_IFDIR {
                self.check_access(&self.process.host.disk.real(&path[..end]), libc::X_OK)?;
            }
        }
        Ok(())
    }

    pub(super) fn access(&self, name: [u64; 2], mode: u64, flags: i32) -> Answer {
        let path = self.named(name[0], name[1])?;
        if mode as i32 & !7 != 0
            || flags & !(libc::AT_EACCESS | libc::AT_SYMLINK_NOFOLLOW | libc::AT_EMPTY_PATH) != 0
        {
            return Err(Errno(libc::EINVAL));
        }
        let real = match self.find(&path, flags & libc::AT_SYMLINK_NOFOLLOW == 0)? {
            Resolved::Disk(path) => self.process.host.disk.real(&path),
            Resolved::Machine(real) => real,
            Resolved::Nothing(path) if self.is_made(&path) => {
                return if mode as i32 & libc::X_OK == 0 { Ok(0) } else { Err(Errno(libc::EACCES)) };
            }
            Resolved::Nothing(_) => return Err(Errno(libc::ENOENT)),
        };
        if let Some(answer) = self.imitated_access(&real, mode as i32) {
            return answer.map(|()| 0);
        }
        self.act(call::faccessat2, &[&real], |at| [HERE, at[0], mode, flags as u64, 0, 0])
    }
}
