//! `execve`: another program in the same process.

use super::bare;
use super::elf::{Executable, look_at};
use super::launch::{BARE_FD, ended};
use super::thread::{Reply, Thread};
use crate::Line;
use crate::machine::disk::inherited::outwait;
use crate::machine::disk::paths::Resolved;
use crate::machine::errno::{Answer, Errno};
use crate::machine::page::{call, order};
use std::io::Read;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::PermissionsExt;

impl Thread {
    /// `execve` and `execveat`.
    pub(crate) fn execute(&self, number: i64, args: [u64; 6]) -> Answer<Reply> {
        let host = &self.process.host;
        let (folder, at, flags, args) = match number {
            call::execveat => (args[0], args[1], args[4] as i32, [args[1], args[2], args[3], 0, 0, 0]),
            _ => (libc::AT_FDCWD as u64, args[0], 0, args),
        };
        let mut name = self.text(at)?;
        let path = if name.is_empty() && flags & libc::AT_EMPTY_PATH != 0 {
            name = format!("/dev/fd/{}", folder as i32);
            self.process.link_of(folder as i32).ok_or(Errno(libc::EBADF))?;
            format!("/proc/self/fd/{}", folder as i32)
        } else {
            self.named(folder, at)?
        };
        let real = match self.find(&path, true)? {
            Resolved::Disk(path) => host.disk.real(&path),
            Resolved::Machine(real) => {
                // The first says in which folder of the `PATH` it was found.
                [path.as_ref(), real.as_path()]
                    .iter()
                    .for_each(|file| super::used::note_file(file, &host.disk));
                real
            }
            // A file in memory, or a removed one.
            Resolved::Nothing(_) => self.real(self.own_descriptor(&path).ok_or(Errno(libc::ENOENT))?),
        };
        let file = real.metadata()?;
        if !file.is_file() || file.permissions().mode() & 0o111 == 0 {
            return Err(Errno(libc::EACCES));
        }
        self.check_access(&real, libc::X_OK)?;
        self.check_script(&real)?;
        let locate = |path: &str| {
            self.absolute(libc::AT_FDCWD as u64, path)
                .and_then(|path| self.locate(&path, true))
                .unwrap_or_default()
        };
        let executable = look_at(&real, &name, &locate).map_err(|refusal| {
            host.say(Line::Error(&refusal.to_string()));
            Errno(libc::ENOEXEC)
        })?;
        let (file, first) = (self.loadable(&executable)?, executable.first_preload());
        let mut order_text =
            [file.as_os_str().as_bytes(), first.as_bytes(), &[executable.leading.len() as u8]].join(&0);
        for text in &executable.leading {
            order_text.extend(text.bytes().chain([0]));
        }
        host.shared.with(|page| page.loading = self.slot as u32);
        host.shared.slot(self.slot, |slot| slot.small_stacks = executable.is_go.into());
        let attempt = || {
            self.lend(&order_text)?;
            if self.is_traced(&executable) {
                self.execute_traced(&executable, args)
            } else {
                Ok(self.order(order::EXECUTE, call::execve, args))
            }
        };
        let is_busy =
            |result: &isize| *result == -libc::ETXTBSY as isize && !host.is_writing(&executable.real);
        let result = outwait(attempt, |result| result.as_ref().is_ok_and(is_busy))?;
        if result < 0 {
            return Ok(Reply::Answer(result));
        }
        self.is_new();
        self.process.begin_command();
        self.process.trap_random_numbers();
        super::used::note(self.process.pid.get(), &host.disk);
        self.is_called(&name)?;
        Ok(Reply::Answer(0))
    }

    /// Fails like Linux for a script whose interpreter is missing, and for a text without `#!`, which shells then run themselves.
    fn check_script(&self, real: &std::path::Path) -> Answer<()> {
        let mut start = [0; 256];
        let length = std::fs::OpenOptions::new().read(true).open(real)?.read(&mut start)?;
        let Some(line) = start[..length].strip_prefix(b"#!") else {
            return if start.starts_with(b"\x7fELF") { Ok(()) } else { Err(Errno(libc::ENOEXEC)) };
        };
        let line = line.split(|byte| *byte == b'\n').next().unwrap_or_default();
        let interpreter =
            line.split(u8::is_ascii_whitespace).find(|word| !word.is_empty()).ok_or(Errno(libc::ENOEXEC))?;
        self.locate(&self.absolute(libc::AT_FDCWD as u64, &String::from_utf8_lossy(interpreter))?, true)
            .map(drop)
    }

    /// Whether `program` has to be stopped at its first instruction.
    pub(super) fn is_traced(&self, program: &Executable) -> bool {
        program.is_bare || self.lower().image.is_some()
    }

    /// Brings the library into such a program. Returns what its loader has printed.
    pub(super) fn load_library(&self, program: &Executable) -> std::io::Result<String> {
        if program.is_bare {
            bare::put_in(self.process.pid.get(), BARE_FD).map(|()| String::new())
        } else {
            self.guide_loader()
        }
    }

    fn execute_traced(&self, program: &Executable, args: [u64; 6]) -> Answer {
        // This thread gets the process's id with the new program.
        let (pid, own) = (self.process.pid.get(), self.machine_id());
        bare::follow(own)?;
        self.begin_order(order::EXECUTE, call::execve, args);
        let mut has_begun = false;
        while !has_begun {
            let gave_up = self.has_handed_over();
            has_begun = bare::has_begun(if gave_up { own } else { pid }, gave_up)
                .inspect_err(|_| self.process.kill())?;
            if gave_up {
                return Ok(self.ordered());
            }
            if has_begun {
                self.load_library(program).inspect_err(|_| self.process.kill())?;
            } else if ended(pid) {
                break;
            }
        }
        if self.await_turn() { Ok(0) } else { Err(Errno(libc::ESRCH)) }
    }

    /// Names the process after its program, or after its script, as it takes its first step.
    pub(crate) fn is_called(&self, path: &str) -> Answer<()> {
        let name = path.rsplit('/').next().unwrap_or_default();
        self.lend(&[&name.as_bytes()[..name.len().min(15)], b"\0"].concat()).map(drop)
    }

    /// Another program runs in this process: drops the state of the last one.
    fn is_new(&self) {
        let process = &self.process;
        process.descriptors.borrow_mut().retain(|_, descriptor| !descriptor.closes);
        process.streams.take();
        process.host.costs.forget_program(process.number);
        self.robust_list.set(0);
        process.segments.take();
        process.aio.take();
        process.stalls.take();
        process.footprint.of_others.take();
        process.borrowed.take();
        process.timers.borrow_mut().retain(|number, _| *number < 0);

        process.family.has_executed.set(true);
        process.family.flags.set(0);
        process.renew_credentials();
        process.host.shared.alive(self.slot).store(1, std::sync::atomic::Ordering::Relaxed);
        self.cleared.set(0);
        // The kernel has ended all other threads.
        let others = process.threads.take();
        for (slot, thread) in others {
            if slot == self.slot {
                process.threads.borrow_mut().insert(slot, thread);
            } else {
                thread.is_gone();
            }
        }
        process.host.waker.wake_by_ref();
    }
}
