//! Users that exist only in the simulation, for a plan that another user has recorded. The kernel sees the user of hogwash.

use super::thread::Thread;
use crate::machine::errno::{Answer, Errno};
use crate::machine::page::call;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

/// The calls on users, then those on groups.
const CALLS: [i64; 12] = [
    call::setuid,
    call::setreuid,
    call::setresuid,
    call::setfsuid,
    call::getresuid,
    call::setgid,
    call::setregid,
    call::setresgid,
    call::setfsgid,
    call::getresgid,
    call::getgroups,
    call::setgroups,
];
/// An id that a call leaves as it is.
const SAME: u32 = u32::MAX;

impl Thread {
    /// Whether the simulation answers this call in place of the kernel.
    pub(super) fn imitates(&self, number: i64) -> bool {
        self.process.host.imitates_users && CALLS.contains(&number)
    }

    /// Answers one of [`CALLS`] as Linux does.
    pub(super) fn imitate(&self, number: i64, args: [u64; 6]) -> Answer {
        let (mut all, is_root) = (self.process.ids.get(), self.process.user() == 0);
        let ids = &mut all[usize::from(!CALLS[..5].contains(&number))];
        let ([real, effective, saved, of_files], [a, b, c, ..]) = (*ids, args.map(|id| id as u32));
        let is_allowed = |id: u32| is_root || [SAME, real, effective, saved].contains(&id);
        let or = |id: u32, known: u32| if id == SAME { known } else { id };
        let wanted = match number {
            call::getgroups => return Ok(0),
            call::setgroups => return if is_root { Ok(0) } else { Err(Errno(libc::EPERM)) },
            call::getresuid | call::getresgid => {
                (0..3).for_each(|index| self.put_int(args[index], ids[index] as i32));
                return Ok(0);
            }
            call::setfsuid | call::setfsgid => {
                ids[3] = if is_allowed(a) { or(a, of_files) } else { of_files };
                self.process.ids.set(all);
                return Ok(of_files as isize);
            }
            call::setuid | call::setgid if is_root => [a; 3],
            call::setuid | call::setgid => [SAME, a, SAME],
            call::setreuid | call::setregid if a == SAME && or(b, real) == real => [a, b, SAME],
            call::setreuid | call::setregid => [a, b, or(b, effective)],
            _ => [a, b, c],
        };
        if !wanted.into_iter().all(is_allowed) {
            return Err(Errno(libc::EPERM));
        }
        let effective = or(wanted[1], effective);
        *ids = [or(wanted[0], real), effective, or(wanted[2], saved), effective];
        self.process.ids.set(all);
        if self.process.threads.borrow().len() > 1 {
            self.process.host.has_hidden_rights.set(true);
        }
        Ok(0)
    }

    /// Whether it may write a file of the machine, which gives it a copy. `None` if the kernel decides about `mode`.
    pub(crate) fn imitated_access(&self, real: &Path, mode: i32) -> Option<Answer<()>> {
        let host = &self.process.host;
        if !host.imitates_users || mode & libc::W_OK == 0 || host.disk.path_of(real).is_some() {
            return None;
        }
        let file = real.metadata().ok()?;
        let needed = if host.disk.lower.owner(&file)[0] == self.process.user() { 0o200 } else { 0o002 };
        Some(if self.is_root() || file.mode() & needed != 0 { Ok(()) } else { Err(Errno(libc::EACCES)) })
    }

    /// The file to open in place of the machine's `real`, if that is the list of users. It has the recorded one.
    #[expect(clippy::disallowed_methods, reason = "the program opens it on the machine")]
    pub(crate) fn imitated_accounts(&self, real: &Path) -> Option<PathBuf> {
        (self.process.host.imitates_users && real == Path::new("/etc/passwd")).then_some(())?;
        let copy = self.process.host.disk.beside("passwd");
        if !copy.exists() {
            let (known, account, [user, _]) =
                (std::fs::read_to_string(real).ok()?, sim::host::account(), sim::host::user());
            let others =
                known.lines().filter(|line| sim::host::ids_of(line).is_none_or(|ids| ids[0] != user));
            let named = Some(account.as_str()).filter(|line| !line.starts_with(':'));
            std::fs::write(
                &copy,
                String::from_iter(named.into_iter().chain(others).flat_map(|line| [line, "\n"])),
            )
            .ok()?;
        }
        Some(copy)
    }
}
