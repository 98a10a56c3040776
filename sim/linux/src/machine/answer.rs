//! Dispatches system calls. Unknown ones are refused and reported by name; they never reach the real machine.

use super::errno::{Answer, Errno};
use super::io::epoll::Epoll;
use super::io::open::FileKind;
use super::page::{call, notice};

use super::process::thread::{Call, Reply, Thread};
use std::rc::Rc;

/// Calls that libraries try at each start, and never need.
const PROBED: [i64; 4] = [call::get_mempolicy, call::pkey_alloc, call::clone3, call::rseq];
/// Optional calls, without which most programs work as well, as on an older kernel.
const TRIED: [i64; 4] =
    [call::perf_event_open, call::landlock_create_ruleset, call::userfaultfd, call::keyctl];
/// The last call of the kernel that programs see. Later ones fail as they do there.
const LAST: i64 = call::set_mempolicy_home_node;

/// What the lack of other calls means for a program.
const EFFECTS: [(i64, &str); 2] = [
    (call::io_uring_setup, "it has to use ordinary calls instead"),
    (call::seccomp, "its own system calls aren't filtered"),
];

impl Thread {
    pub(crate) async fn answer(self: &Rc<Self>, Call { number, args }: Call) -> Answer<Reply> {
        self.process.count_cpu();
        let args = self.limit_size(number, args)?;
        let is_local = self.sends_locally(number, args);
        self.is_waiting
            .set(!matches!(number, call::sched_yield | notice::LOOKED | notice::SPINS | notice::STALLED));
        let answer = self.dispatch(number, args).await;
        self.is_waiting.set(false);
        self.note_waking();
        self.process.host.gap.note(self, number, &answer);
        self.check_addresses()?;
        if is_local && answer.is_ok() {
            sim::time::sleep(super::net::sockets::LOCAL_ROUND).await;
        }
        // Not before the call, since the thread may have done its part already, such as closing a descriptor.
        if !matches!(answer, Ok(Reply::Open(..)))
            && let Some(length) = super::conversation::preemption(&self.process.host, number)
        {
            sim::time::sleep(length).await;
        }
        match answer {
            Ok(Reply::Answer(0..)) if output(number).is_some_and(|index| args[index] == 0) => {
                Err(Errno(libc::EFAULT))
            }
            answer => answer,
        }
    }

    /// Reports that the world doesn't model what the program asks for, and the `effect` of that.
    pub(crate) fn lacks(&self, number: i64, effect: &str) {
        self.process.host.gap.is_met.set(true);
        self.process.host.report_gap(
            &self.process.name(None),
            call::name(number).unwrap_or_default(),
            effect,
        );
    }

    async fn dispatch(self: &Rc<Self>, number: i64, args: [u64; 6]) -> Answer<Reply> {
        // The most frequent first.
        match number {
            call::read | call::readv | call::pread64 | call::preadv | call::preadv2 => {
                let read = self.read(number, args).await;
                self.was_read(args[0]);
                return read;
            }
            call::write | call::writev | call::pwrite64 | call::pwritev | call::pwritev2 => {
                return self.write(number, args).await;
            }
            call::epoll_wait | call::epoll_pwait | call::epoll_pwait2 => {
                return value(self.epoll_wait(number, args).await);
            }

            call::futex => return value(self.futex(args).await),
            _ => {}
        }
        if let Some(answer) = self.answer_sockets(number, args).await {
            if let call::recvfrom | call::recvmsg | call::accept | call::accept4 = number {
                self.was_read(args[0]);
            }
            return value(answer);
        }
        if let Some(answer) = self.answer_descriptors(number, args).await {
            return answer;
        }
        if let Some(answer) = self.answer_time(number, args).await {
            return value(answer);
        }
        if let Some(answer) = self.answer_status(number, args) {
            return answer;
        }
        if let Some(answer) = self.answer_names(number, args).await {
            return value(answer);
        }
        if let Some(answer) = self.answer_children(number, args).await {
            return value(answer);
        }
        if let Some(answer) = self.answer_files(number, args).await {
            return answer;
        }
        if let Some(answer) = self.answer_waiting(number, args).await {
            return value(answer);
        }
        value(self.answer_others(number, args).await)
    }

    async fn answer_others(self: &Rc<Self>, number: i64, args: [u64; 6]) -> Answer {
        let answer = self
            .answer_identity(number, args)
            .or_else(|| self.answer_events(number, args))
            .or_else(|| self.answer_timers(number, args))
            .or_else(|| self.answer_resources(number, args))
            .or_else(|| self.answer_scheduling(number, args))
            .or_else(|| self.answer_system(number, args));
        if let Some(answer) = answer {
            return answer;
        }
        if let Some(answer) = self.answer_ipc(number, args).await {
            return answer;
        }
        if let Some(answer) = self.answer_aio(number, args).await {
            return answer;
        }
        if TRIED.contains(&number) {
            self.process.host.gap.is_met.set(true);
        } else if !PROBED.contains(&number) && call::name(number).is_some() && number <= LAST {
            let effect = EFFECTS.iter().find(|(known, _)| *known == number).map(|(_, effect)| *effect);
            self.lacks(number, effect.unwrap_or("it fails with ENOSYS"));
        }
        Err(Errno(libc::ENOSYS))
    }

    fn was_read(&self, descriptor: u64) {
        if let Ok(open) = self.open(descriptor) {
            open.was_read(self);
        }
    }

    /// Calls on open files; `None` if `number` isn't one.
    async fn answer_files(&self, number: i64, args: [u64; 6]) -> Option<Answer<Reply>> {
        Some(match number {
            call::open | call::openat | call::creat => self.open_file(number, args).await,
            call::openat2 => self.open_within(args).await,
            call::ftruncate | call::fallocate => self.resize(number, args).await,
            call::truncate => value(self.truncate(args).await),
            call::fsync | call::fdatasync => value(self.sync(args[0], number == call::fdatasync).await),
            call::sync | call::syncfs => value(self.sync_all().await),
            call::mmap => self.map(args),
            call::msync => value(self.sync_map(args).await),
            call::getdents64 | call::lseek => match self.open(args[0]).as_deref().map(|open| &open.kind) {
                Ok(FileKind::Listing(listing)) if number == call::lseek => value(listing.seek(args)),
                Ok(FileKind::Listing(listing)) => value(listing.read(self, args[1], args[2])),
                _ if number == call::lseek => self.seek(args).await,
                _ => self.list(args),
            },
            call::flock => value(self.lock_file(args).await),
            call::memfd_create => Ok(Reply::Finish(number, args)),
            call::execve | call::execveat => self.execute(number, args),
            call::sync_file_range => value(self.start_sync(args)),
            // Hints, which may be ignored.
            call::fadvise64 | call::readahead => {
                value(match self.open_as(args[0], 0).as_deref().map(|open| &open.kind) {
                    Err(Errno(libc::EBADF)) => Err(Errno(libc::EBADF)),
                    Ok(FileKind::Pipe(_)) => Err(Errno(libc::ESPIPE)),
                    _ if number == call::fadvise64 && args[3] as u32 > 5 => Err(Errno(libc::EINVAL)),
                    _ => Ok(0),
                })
            }
            _ => {
                let answer =
                    self.answer_attributes(number, args).or_else(|| self.answer_watches(number, args));
                let answer = match answer {
                    None => self.answer_transfers(number, args).await,
                    answer => answer,
                };
                return answer.map(value);
            }
        })
    }

    /// Pipes, and waiting for descriptors and signals; `None` if `number` isn't one.
    async fn answer_waiting(self: &Rc<Self>, number: i64, args: [u64; 6]) -> Option<Answer> {
        let [a, b, ..] = args;
        Some(match number {
            call::epoll_ctl => self.epoll_control(args),
            call::epoll_create1 if a as i32 & !libc::O_CLOEXEC != 0 => Err(Errno(libc::EINVAL)),
            call::epoll_create1 => self.create_with(FileKind::Epoll(Epoll::default()), a as i32),
            call::epoll_create if a as i32 <= 0 => Err(Errno(libc::EINVAL)),
            call::epoll_create => self.create_with(FileKind::Epoll(Epoll::default()), 0),
            call::poll | call::ppoll => self.poll_all(number, args).await,
            call::select | call::pselect6 => self.select(number, args).await,
            call::pipe => self.pipe(a, 0),
            call::pipe2 => self.pipe(a, b as i32),
            call::rt_sigaction => Ok(self.process.has_new_action(a as i32, b)),
            call::pause | call::rt_sigsuspend => self.pause().await,
            call::rt_sigtimedwait => self.sigtimedwait(args).await,
            call::rt_sigpending => {
                self.put_longs(a, &[self.pending.get() | self.process.pending.get()]);
                Ok(0)
            }
            call::sched_yield | notice::LOOKED | notice::SPINS => {
                sim::task::yield_now().await;
                Ok(0)
            }
            notice::GREW => {
                self.process.has_mapped_memory();
                Ok(0)
            }

            notice::STALLED => self.stall().await,
            notice::ATTACHED | notice::UNBLOCKED => Ok(0),
            _ => return None,
        })
    }
}

fn value(answer: Answer) -> Answer<Reply> {
    answer.map(Reply::Answer)
}

/// The argument of a call that mustn't be null, because its result goes there.
fn output(number: i64) -> Option<usize> {
    Some(match number {
        call::uname | call::sysinfo | call::getcwd | call::rt_sigpending => 0,
        call::stat
        | call::lstat
        | call::fstat
        | call::statfs
        | call::fstatfs
        | call::getrusage
        | call::getrlimit
        | call::getitimer
        | call::readlink
        | call::getdents64
        | call::timer_gettime
        | call::timerfd_gettime
        | call::sched_getparam => 1,
        call::newfstatat
        | call::readlinkat
        | call::sched_getaffinity
        | call::getsockname
        | call::getpeername => 2,
        call::statx => 4,
        _ => return None,
    })
}
