//! Linux's types and constants on x86_64.

/// An `iovec`.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct Piece {
    pub at: u64,
    pub length: u64,
}

#[repr(C)]
pub struct Message {
    pub name: u64,
    pub name_length: u64,
    pub pieces: u64,
    pub count: u64,
}

#[repr(C)]
pub struct Time {
    pub seconds: i64,
    /// Nanoseconds, or microseconds in a `timeval`.
    pub fraction: i64,
}

/// A signal's action.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct Action {
    pub handler: usize,
    pub flags: u64,
    pub restorer: usize,
    pub mask: u64,
}

#[repr(C)]
#[derive(Clone, Copy)]
pub struct Stack {
    pub at: u64,
    pub flags: i32,
    pub length: u64,
}

impl Stack {
    pub const NONE: Self = Self { at: 0, flags: SS_DISABLE, length: 0 };

    /// Whether a stack pointer is on it.
    pub fn holds(&self, pointer: u64) -> bool {
        pointer > self.at && pointer - self.at <= self.length
    }
}

/// A `siginfo_t`.
pub type Info = [u64; 16];

/// The context to which a signal handler returns.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct Context {
    pub flags: u64,
    pub link: u64,
    pub stack: Stack,
    pub registers: [u64; 23],
    pub floating_point: u64,
    pub reserved: [u64; 8],
    pub mask: u64,
}

/// Indices into [`Context::registers`].
pub mod register {
    pub const R8: usize = 0;
    pub const R9: usize = 1;
    pub const R10: usize = 2;
    pub const RDI: usize = 8;
    pub const RSI: usize = 9;
    pub const RBP: usize = 10;
    pub const RDX: usize = 12;
    pub const RAX: usize = 13;
    pub const RCX: usize = 14;
    pub const RSP: usize = 15;
    pub const RIP: usize = 16;
    pub const FLAGS: usize = 17;
    pub const ERROR: usize = 19;
    pub const TRAP: usize = 20;
}

pub const EPERM: isize = -1;
pub const ESRCH: isize = -3;
pub const EBADF: isize = -9;
pub const EAGAIN: isize = -11;
pub const ENOMEM: isize = -12;
pub const EINVAL: isize = -22;
pub const EMFILE: isize = -24;
pub const ENOSPC: isize = -28;
pub const ENOTTY: isize = -25;
pub const ENOSYS: isize = -38;

pub const SIGTRAP: u64 = 5;
pub const SIGSEGV: u64 = 11;
pub const SIGCHLD: u64 = 17;
pub const SIGSYS: u64 = 31;
pub const SIGKILL: u64 = 9;
pub const SIGABRT: u64 = 6;
pub const SA_SIGINFO: u64 = 4;
pub const SA_RESTORER: u64 = 0x0400_0000;
pub const SA_ONSTACK: u64 = 0x0800_0000;
pub const SA_RESTART: u64 = 0x1000_0000;
pub const SA_NODEFER: u64 = 0x4000_0000;
pub const SA_RESETHAND: u64 = 0x8000_0000;
pub const SS_ONSTACK: i32 = 1;
pub const SS_DISABLE: i32 = 2;
pub const SS_AUTODISARM: i32 = i32::MIN;

pub const CLONE_VM: u64 = 0x100;
pub const CLONE_PARENT: u64 = 0x8000;
pub const CLONE_THREAD: u64 = 0x1_0000;
pub const CLONE_SETTLS: u64 = 0x8_0000;
pub const CLONE_PARENT_SETTID: u64 = 0x10_0000;
pub const CLONE_CHILD_CLEARTID: u64 = 0x20_0000;
pub const CLONE_CHILD_SETTID: u64 = 0x100_0000;
/// What threads share: memory, directories, descriptors, signal handlers and semaphores.
pub const THREAD: u64 = 0x100 | 0x200 | 0x400 | 0x800 | 0x1_0000 | 0x4_0000;

pub const FUTEX_WAIT: u64 = 0;
pub const FUTEX_WAKE: u64 = 1;
pub const FUTEX_WAIT_BITSET: u64 = 9;
pub const FUTEX_WAKE_BITSET: u64 = 10;
/// Flags of a futex operation: private, and wall clock.
pub const FUTEX_FLAGS: u64 = 128 | 256;

pub const PROT_EXEC: u64 = 4;
pub const MAP_PRIVATE: u64 = 2;
pub const MAP_FIXED: u64 = 0x10;
pub const MAP_ANONYMOUS: u64 = 0x20;
pub const MADV_DONTNEED: u64 = 4;
pub const MAP_SHARED_FIXED_NOREPLACE: u64 = 0x01 | 0x10_0000;
pub const MAP_PRIVATE_ANONYMOUS: u64 = 0x22;
pub const FUTEX_PRIVATE: u64 = 128;
pub const AT_EMPTY_PATH: u64 = 0x1000;
pub const O_APPEND: u64 = 0o2000;
pub const O_NONBLOCK: u64 = 0o4000;
pub const O_ASYNC: u64 = 0o20_000;
pub const O_DIRECT: u64 = 0o40_000;
pub const SEEK_CUR: u64 = 1;
pub const SEEK_END: u64 = 2;
pub const F_GETFL: u64 = 3;
pub const F_SETFL: u64 = 4;
pub const F_DUPFD: u64 = 0;
pub const F_DUPFD_CLOEXEC: u64 = 1030;
/// The flag for "close on `execve`", the same for all calls.
pub const CLOEXEC: u64 = 0x8_0000;
/// Flags for opening a file to write, create or truncate it, or without a name.
pub const O_CHANGES: u64 = 0o3 | 0o100 | 0o1000 | 0o200_000 | 0o20_000_000;
pub const MSG_NOSIGNAL: u64 = 0x4000;
pub const TCGETS: u64 = 0x5401;

pub const PR_SET_PDEATHSIG: u64 = 1;
pub const PR_SET_NAME: u64 = 15;
pub const PR_SET_TSC: u64 = 26;
pub const PR_TSC_ENABLE: u64 = 1;
pub const PR_TSC_SIGSEGV: u64 = 2;
pub const PR_GET_TID_ADDRESS: u64 = 40;
pub const PR_SET_SYSCALL_USER_DISPATCH: u64 = 59;
pub const PR_SET_PTRACER: u64 = 0x5961_6d61;
pub const CLOCK_REALTIME: u64 = 0;
pub const CLOCK_MONOTONIC: u64 = 1;
pub const CLOCK_PROCESS_CPUTIME_ID: u64 = 2;
pub const CLOCK_THREAD_CPUTIME_ID: u64 = 3;
pub const CLOCK_REALTIME_COARSE: u64 = 5;
pub const CLOCK_TAI: u64 = 11;
pub const AT_UID: u64 = 11;
pub const AT_EGID: u64 = 14;
pub const AT_RANDOM: u64 = 25;
pub const AT_EXECFN: u64 = 31;
pub const AT_SYSINFO_EHDR: u64 = 33;
pub const EPOLL_CTL_ADD: u64 = 1;
pub const EPOLL_CTL_DEL: u64 = 2;
pub const EPOLL_CTL_MOD: u64 = 3;
pub const PAGE_BYTES: usize = 4096;
pub const CLONE_VFORK: u64 = 0x4000;
