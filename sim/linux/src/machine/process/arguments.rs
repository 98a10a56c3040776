//! The arguments that each system call uses. Its other registers may contain anything.

use super::thread::Call;
use crate::machine::page::call;

/// The calls with no argument, with one, and so on up to six. Those whose number varies have the least.
const BY_COUNT: [&str; 7] = [
    "fork getegid geteuid getgid getpgrp getpid getppid gettid getuid inotify_init munlockall pause restart_syscall \
     rt_sigreturn sched_yield setsid sync vfork vhangup",
    "alarm brk chdir chroot close dup epoll_create epoll_create1 eventfd fchdir fdatasync fsync getpgid getsid \
     inotify_init1 io_destroy membarrier mlockall mq_unlink personality pipe prctl rmdir sched_get_priority_max \
     sched_get_priority_min sched_getscheduler set_tid_address setfsgid setfsuid setgid setuid shmdt sysinfo syncfs \
     time timer_delete timer_getoverrun times umask uname unlink unshare",
    "access arch_prctl capget capset chmod clock_getres clock_gettime clock_settime clone clone3 creat dup2 eventfd2 \
     fchmod fcntl flock fremovexattr fstat fstatfs ftruncate futex getcpu getcwd getgroups getitimer getpriority \
     getrlimit getrusage gettimeofday inotify_rm_watch io_setup io_uring_setup ioctl ioprio_get kill link listen \
     lremovexattr lstat memfd_create mkdir mknod mlock mq_notify mq_open msgctl msgget munlock munmap nanosleep open \
     pidfd_open pipe2 removexattr rename rt_sigpending rt_sigsuspend sched_getparam sched_rr_get_interval \
     sched_setparam set_robust_list setgroups sethostname setns setpgid setregid setreuid setrlimit shutdown \
     sigaltstack stat statfs symlink timer_gettime timerfd_create timerfd_gettime tkill truncate umount2 utime utimes",
    "accept bind chown close_range connect dup3 execve faccessat fchmodat fchown flistxattr futimesat getdents \
     getdents64 getpeername getrandom getresgid getresuid getsockname inotify_add_watch io_cancel io_submit ioprio_set lchown \
     listxattr llistxattr lseek madvise mincore mkdirat mknodat mlock2 mprotect mq_getsetattr msync openat poll read \
     readahead readlink readv recvmsg rt_sigqueueinfo sched_getaffinity sched_setaffinity sched_setattr \
     sched_setscheduler seccomp semctl semget semop sendmsg setitimer setpriority setresgid setresuid shmat shmctl \
     shmget signalfd socket symlinkat tgkill timer_create unlinkat write writev",
    "accept4 clock_nanosleep epoll_ctl epoll_wait faccessat2 fadvise64 fallocate fchmodat2 fgetxattr getxattr \
     lgetxattr mremap msgsnd newfstatat openat2 pidfd_send_signal pread64 preadv prlimit64 pwrite64 pwritev \
     readlinkat renameat rseq rt_sigaction rt_sigprocmask rt_sigtimedwait rt_tgsigqueueinfo sched_getattr semtimedop \
     sendfile sendmmsg signalfd4 socketpair sync_file_range tee timer_settime timerfd_settime utimensat vmsplice wait4",
    "epoll_pwait epoll_pwait2 execveat fchownat fsetxattr getsockopt io_getevents linkat lsetxattr mount \
     mq_timedreceive mq_timedsend msgrcv ppoll recvfrom recvmmsg renameat2 select sendto setsockopt setxattr statx waitid",
    "copy_file_range mmap preadv2 process_vm_readv process_vm_writev pselect6 pwritev2 splice",
];

/// The lower halves of the arguments of `call`. The upper half of an `int` is undefined.
pub(super) fn used(call: Call) -> Vec<u32> {
    call.args.iter().take(count(call)).map(|argument| *argument as u32).collect()
}

fn count(Call { number, args }: Call) -> usize {
    let creates = |flags: u64| flags as i32 & libc::O_CREAT != 0;
    match (number, args[1] as i32) {
        (call::open, _) if creates(args[1]) => 3,
        (call::openat, _) if creates(args[2]) => 4,
        (call::fcntl, libc::F_DUPFD | libc::F_DUPFD_CLOEXEC | libc::F_SETFD | libc::F_SETFL) => 3,
        (call::futex, operation) => match operation & libc::FUTEX_CMD_MASK {
            libc::FUTEX_WAKE => 3,
            libc::FUTEX_WAIT | libc::FUTEX_WAIT_BITSET => 4,
            _ => 2,
        },
        _ => {
            thread_local! {
                static COUNTS: Vec<usize> = (0..512).map(listed).collect();
            }
            COUNTS.with(|counts| counts.get(number as usize).copied().unwrap_or(0))
        }
    }
}

/// The number of arguments in [`BY_COUNT`]; none for a call that isn't there.
fn listed(number: i64) -> usize {
    let has_it = |names: &&str| names.split(' ').any(|name| Some(name) == call::name(number));
    BY_COUNT.iter().position(has_it).unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_listed_call_exists_and_is_listed_once() {
        let mut names: Vec<&str> = BY_COUNT.iter().flat_map(|names| names.split(' ')).collect();
        names.sort_unstable();
        let mut known: Vec<&str> =
            (0..512).filter_map(call::name).filter(|name| names.contains(name)).collect();
        known.sort_unstable();
        assert_eq!(names, known);
    }

    #[test]
    fn only_what_the_call_reads_counts() {
        let of = |number, second| used(Call { number, args: [1 << 32 | 7, second, 3, 4, 5, 6] });
        assert_eq!(of(call::rename, 2), [7, 2]);
        assert_eq!(of(call::pwrite64, 2), [7, 2, 3, 4]);
        assert_eq!(
            [libc::F_GETFL, libc::F_SETFL].map(|command| of(call::fcntl, command as u64).len()),
            [2, 3]
        );
    }
}
