//! Users, groups and sessions of processes.

use super::Process;
use super::thread::Thread;
use crate::machine::errno::{Answer, Errno};
use crate::machine::page::call;
use std::rc::Rc;

/// Users and groups of a node's first process.
pub(crate) fn first_ids(ids: Option<[u32; 2]>) -> [[u32; 4]; 2] {
    ids.unwrap_or_else(sim::host::user).map(|id| [id; 4])
}

impl Thread {
    /// Calls about identity; `None` if `number` isn't one.
    pub(crate) fn answer_identity(&self, number: i64, args: [u64; 6]) -> Option<Answer> {
        let process = &self.process;
        Some(match number {
            call::getppid => Ok(process.parent.get() as isize),
            call::getpgrp => Ok(process.group.get() as isize),
            call::getpgid | call::getsid if args[0] as i32 == 1 => Ok(1),
            call::getpgid => self.other(args[0]).map(|other| other.group.get() as isize),
            call::getsid => self.other(args[0]).map(|other| other.session.get() as isize),
            call::setpgid => self.set_group(args[0], args[1] as i32),
            // The leader of a group may not leave it.
            call::setsid
                if process
                    .host
                    .processes
                    .borrow()
                    .values()
                    .any(|other| other.group.get() == process.number) =>
            {
                Err(Errno(libc::EPERM))
            }
            call::setsid => {
                process.session.set(process.number);
                process.group.set(process.number);
                Ok(process.number as isize)
            }
            call::set_tid_address => {
                self.cleared.set(args[0]);
                Ok(self.number as isize)
            }
            call::set_robust_list => {
                self.robust_list.set(args[0]);
                Ok(0)
            }
            call::get_robust_list => self.tell_robust_list(args),
            // The world creates new files.
            call::umask => Ok(process.umask.replace(args[0] as u32 & 0o777) as isize),
            call::setuid
            | call::setgid
            | call::setresuid
            | call::setresgid
            | call::setreuid
            | call::setregid
            | call::setgroups
                if self.lower().ignores_users() =>
            {
                Ok(0)
            }
            _ if self.imitates(number) => self.imitate(number, args),
            call::getgroups | call::getresuid | call::getresgid | call::setgroups => {
                Ok(self.perform(number, args))
            }
            call::capget | call::capset => self.capabilities(number, args),
            call::setuid
            | call::setgid
            | call::setresuid
            | call::setresgid
            | call::setreuid
            | call::setregid
            | call::setfsuid
            | call::setfsgid => {
                let result = self.perform(number, args);
                let ids = |name| process.listed(self.machine_id(), name).try_into().ok();
                if let (Some(users), Some(groups)) = (ids("Uid:"), ids("Gid:")) {
                    process.ids.set([users, groups]);
                }
                if process.threads.borrow().len() > 1 {
                    process.host.has_hidden_rights.set(true);
                }
                Ok(result)
            }
            _ => return None,
        })
    }

    /// The process of a thread's id; 0 is this thread.
    pub(crate) fn task(&self, number: u64) -> Answer<Rc<Process>> {
        let number = number as i32;
        if number < 0 {
            return Err(Errno(libc::EINVAL));
        }
        let processes = self.process.host.processes.borrow();
        let found = processes.values().find(|process| {
            // The node's supervisor has no state of its own.
            (number == 0 || number == 1) && process.number == self.process.number
                || process.number == number
                || process.has_thread(number)
        });
        found.cloned().ok_or(Errno(libc::ESRCH))
    }

    /// Like [`Thread::task`], where a negative id doesn't exist.
    pub(crate) fn other(&self, number: u64) -> Answer<Rc<Process>> {
        self.task(number).map_err(|_| Errno(libc::ESRCH))
    }

    fn set_group(&self, number: u64, group: i32) -> Answer {
        let other = self.other(number)?;
        let (own, group) = (&self.process, if group == 0 { other.number } else { group });
        if group < 0 {
            return Err(Errno(libc::EINVAL));
        }
        if other.number != own.number && other.parent.get() != own.number {
            return Err(Errno(libc::ESRCH));
        }
        if other.number != own.number
            && other.family.has_executed.get()
            && other.session.get() == own.session.get()
        {
            return Err(Errno(libc::EACCES));
        }
        let processes = own.host.processes.borrow();
        let exists = processes
            .values()
            .any(|member| member.group.get() == group && member.session.get() == own.session.get());
        if other.session.get() == other.number
            || other.session.get() != own.session.get()
            || group != other.number && !exists
        {
            return Err(Errno(libc::EPERM));
        }
        other.group.set(group);
        Ok(0)
    }

    /// `capget` and `capset`, which the machine handles. The first argument names a process.
    fn capabilities(&self, number: i64, mut args: [u64; 6]) -> Answer {
        let [version, process] = [self.int(args[0])?, self.int(args[0] + 4)?];
        if process != 0 {
            if self.task(process as u64)?.number != self.process.number && number == call::capset {
                return Err(Errno(libc::EPERM));
            }
            args[0] = self.lend(&[version, 0].map(i32::to_le_bytes).concat())?;
        }
        Ok(self.perform(number, args))
    }
}

impl Process {
    /// Its effective user.
    pub(crate) fn user(&self) -> u32 {
        self.identity()[0]
    }

    /// Its effective user and group.
    pub(crate) fn identity(&self) -> [u32; 2] {
        self.ids.get().map(|ids| ids[1])
    }

    /// Its other groups.
    pub(crate) fn groups(&self) -> Vec<u32> {
        self.listed(self.pid.get(), "Groups:")
    }

    /// The lines of `/proc/PID/status` on its capabilities and privileges.
    pub(crate) fn capability_lines(&self, thread: Option<i32>) -> String {
        let thread = thread.and_then(|number| self.thread(number));
        let status = self.machines_status(thread.map_or(self.pid.get(), |thread| thread.machine_id()));
        let lines = status.split_inclusive('\n').filter(|line| line.starts_with("Cap"));
        let is_limited = u8::from(self.settings.get().has_no_new_privileges);
        format!("{}NoNewPrivs:\t{is_limited}\n", lines.collect::<String>())
    }

    fn machines_status(&self, thread: i32) -> String {
        let path = format!("/proc/{}/task/{thread}/status", self.pid.get());
        String::from_utf8_lossy(&crate::machine::disk::read(path.as_ref()).unwrap_or_default()).into_owned()
    }

    /// The numbers of a line in the status that the machine has of a thread.
    fn listed(&self, thread: i32, name: &str) -> Vec<u32> {
        let text = self.machines_status(thread);
        let line = text.lines().find_map(|line| line.strip_prefix(name)).unwrap_or_default();
        line.split_whitespace().filter_map(|id| id.parse().ok()).collect()
    }
}
