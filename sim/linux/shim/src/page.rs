//! The memory page that the processes of a node share with the simulated world.
//!
//! Either one thread or the world runs, never both: the thread runs until its next system call, then the
//! world until it has answered. Atomics synchronize them. The side that runs owns all other fields.

use core::sync::atomic::AtomicU32;

/// The signals with which hosts end their jobs, one bit each: HUP, INT, QUIT, KILL, USR1, USR2, ALRM, TERM, XCPU and PWR.
pub const ENDING_SIGNALS: u64 = 0b111 | 1 << 8 | 1 << 9 | 1 << 11 | 1 << 13 | 1 << 14 | 1 << 23 | 1 << 29;

/// The page's address in each process: far from what loaders, heaps and language runtimes use. It is just below that of
/// programs, since sanitizers and Go's race detector take most other addresses for their shadow memory.
pub const PAGE_AT: usize = 0x5500_0000_0000;
/// The page's descriptor in each process, which the program can't close.
pub const PAGE_FD: i32 = 1000;

/// Like [`PAGE_FD`]: a placeholder in the kernel for simulated files, so that it assigns their numbers. It
/// can't be read or written.
pub const STAND_IN_FD: i32 = 1003;

/// The alignment and length of the code whose system calls reach the kernel. Threads wait within its first [`GATE_ALIGNMENT`] bytes.
pub const GATE_ALIGNMENT: u64 = 64;
pub const GATE_BYTES: u64 = 192;

/// Maximum number of threads of a node.
pub const SLOTS: usize = 16_384;
/// Maximum size of a call's data in the page.
pub const DATA: usize = 32 * 1024;
/// Size of the memory for calls that a thread executes for the world: room for two paths.
pub const SCRATCH: usize = 8 * 1024;
/// Size of the library's stack for a thread: room for two of the kernel's signal frames.
pub const STACK: usize = 32 * 1024;
/// The second byte of `CLTS`, which programs may not execute. It replaces that of `RDRAND` and `RDSEED`.
pub const RANDOM_TRAP: u8 = 0x06;
/// Number of descriptors whose streams can be in the page.
pub const STREAMS: usize = 256;
/// Maximum data of a stream in the page, in each direction.
pub const ROOM: usize = 16 * 1024;

/// Maximum number of signals that a thread gets per turn.
pub const RAISED: usize = 8;
/// Maximum number of deferred `epoll_ctl` calls per turn.
pub const POSTED: usize = 64;

/// Calls that the kernel doesn't have, with which the library reports to the world.
pub mod notice {
    /// A new process or thread is about to start, or a new program was loaded.
    pub const ATTACHED: i64 = 10_001;
    /// A thread has executed an order.
    pub const PERFORMED: i64 = 10_002;
    /// Whether the process or thread for a reserved slot was started: `(slot, its id on the machine)`.
    pub const STARTED: i64 = 10_003;
    /// The program has read the clock many times, or made many other calls without a hand-over: `(number of these calls,
    /// nanoseconds that its loop has taken)`.
    pub const LOOKED: i64 = 10_004;
    /// The program waits in a loop without calls.
    pub const SPINS: i64 = 10_006;
    /// The process allocated more memory.
    pub const GREW: i64 = 10_005;
    /// The thread no longer blocks a pending signal.
    pub const UNBLOCKED: i64 = 10_007;
    /// The kernel hasn't opened a file as the world has promised: `(its result)`.
    pub const NOT_OPENED: i64 = 10_008;
    /// The thread has met [`super::LINE_TRAP`]: `(its address)`. The answer is 1 if the world has put the instruction back.
    pub const TRAPPED: i64 = 10_009;
    /// The thread waits for the end of the stall that the world has chosen: `(whether it can take signals then)`.
    pub const STALLED: i64 = 10_010;
}

/// Replaces the first byte of a watched line: `CLI`, which faults, and which no program has.
pub const LINE_TRAP: u8 = 0xFA;

/// Replaces the first byte of an instruction at which a thread may stall: `STI`, which is as foreign to programs.
pub const STALL_TRAP: u8 = 0xFB;
/// Number of counters in [`Sites::skips`].
pub const SKIPS: usize = 1 << 14;

/// What a thread has met, and then the world's answer.
pub mod site {
    pub const NONE: u32 = 0;
    pub const TRAP: u32 = 1;
    pub const BEFORE_CALL: u32 = 2;
    pub const AFTER_CALL: u32 = 3;
    /// The thread goes on in the same turn.
    pub const PASS: u32 = 4;
    /// The thread asks with [`super::notice::STALLED`].
    pub const STALL: u32 = 5;
}

/// The places at which a thread may stall. A visit that isn't a stall doesn't end the turn, so it leaves no trace in the history.
#[repr(C)]
pub struct Sites {
    /// Whether system calls are sites now.
    pub has_calls: u32,
    /// One of [`site`].
    pub met: u32,
    /// The thread's instruction, stack and frame pointers there.
    pub registers: [u64; 3],
    /// The number of the system call, and the index of its counter.
    pub number: i64,
    pub counter: u32,
    /// By a hash of a call and its stack depth, the number of visits that the world needn't see.
    pub skips: [u16; SKIPS],
}

/// What a thread must do when its turn begins.
pub mod order {
    /// Return `result` from the call.
    pub const ANSWER: u32 = 0;
    /// Execute `number` with `args`, and hand over with its result.
    pub const PERFORM: u32 = 1;
    /// Execute `number` with `args`, and return its result from the call.
    pub const FINISH: u32 = 2;
    /// Replace the process's program by the one in `scratch`.
    pub const EXECUTE: u32 = 3;
    /// Repeat the call after the signals.
    pub const REPEAT: u32 = 4;
    /// Execute `openat` with `args`, which is certain to return `result`.
    pub const OPEN: u32 = 5;
}

/// Keeps the search for spinning threads out of calls on the host's files. To the kernel, its stop is a signal, which cuts a listing
/// or a read short.
pub mod claim {
    pub const NONE: u32 = 0;
    /// The thread is in such a call.
    pub const CALL: u32 = 1;
    /// The world is about to stop the thread.
    pub const STOP: u32 = 2;
}

/// A signal to raise, with the first fields of its `siginfo_t`.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct Raised {
    pub signal: i32,
    pub code: i32,
    /// Mostly the sender's process and user.
    pub ids: [i32; 2],
    pub value: u64,
}

/// A place at which a thread reads the clock.
#[repr(C)]
#[derive(Clone, Copy, Default)]
pub struct Site {
    /// The stack pointer there, which tells callers apart.
    pub depth: u64,
    /// Number of its reads since the thread's last system call.
    pub row: u32,
    /// Measures its reads since the thread last did anything but compute.
    pub rounds: u32,
    /// Whether it was ever part of a loop.
    pub is_loop: u32,
}

/// How a thread has read the clock.
#[repr(C)]
#[derive(Clone, Copy, Default)]
pub struct Reads {
    /// The latest places, and the index of the next one to replace.
    pub sites: [Site; 8],
    pub next: u32,
    /// The index of the place of its last read.
    pub last: u32,
    /// 1 if its last read has taken less than [`Page::clock_read_ns`].
    pub was_quick: u64,
    /// Time that its loop has taken, and that the world doesn't know of yet.
    pub owed_ns: u64,
    /// Number of reads in a loop, at all places, since it last did anything but compute.
    pub laps: u64,
}

/// From this many [laps](Reads::laps) on, each takes the time that was measured for it.
pub const LAPS_FREE: u64 = 32;

/// A thread's slot.
#[repr(C)]
pub struct Slot {
    /// 0: the world's turn; 1: the thread's. Both wait for this word.
    pub turn: AtomicU32,
    /// The kernel clears it when the thread has ended.
    pub alive: AtomicU32,
    /// One of [`claim`].
    pub claim: AtomicU32,
    /// One of [`order`].
    pub order: u32,
    /// Whether the program that is being loaded may have stacks that are too small for the library.
    pub small_stacks: u32,
    /// Whether the running one has. It takes one signal at a time.
    pub has_own_stack: u32,
    /// The alternate stack that such a program has set, as a `stack_t`.
    pub alternate: [u64; 3],
    /// The descriptor, offset, address and length of code that it has just mapped; else zeros. The turn goes on after that.
    pub mapped_code: [u64; 4],
    /// The call's number.
    pub number: i64,
    pub args: [u64; 6],
    pub result: i64,
    /// The instruction and stack pointers at the last call that was intercepted.
    pub caller: [u64; 2],
    /// The instruction, stack and frame pointers at its last call, also one that libc has made.
    pub registers: [u64; 3],
    /// The simulated ids of the thread and its process.
    pub thread: i32,
    pub process: i32,
    /// Signals to raise in this turn.
    pub raised: [Raised; RAISED],
    pub raised_count: u32,
    /// Other pending signals, one bit each.
    pub pending: u64,
    /// The stack pointer with which a call returns EFAULT if the library meets a bad address; 0 outside calls.
    pub guarded: u64,
    /// Signals that the thread blocks.
    pub blocked: u64,
    /// Signals that its process handles, ignores, and after which it repeats interrupted calls.
    pub handled: u64,
    pub ignored: u64,
    pub restarted: u64,
    /// CPU time of the thread and of its process.
    pub thread_ns: u64,
    pub process_ns: u64,
    pub reads: Reads,
    /// Its real and effective user, and the same for its group.
    pub ids: [u32; 4],
    /// `EMFILE` or `ENOSPC`, if a call of this turn has failed with it: the host may be the cause.
    pub shortage: i64,
    /// The memory of its process.
    pub memory_bytes: u64,
    /// Number of times that it may yield without a hand-over, since no other thread of the node can run.
    pub idle_yields: u32,
    /// Descriptors reserved for what the call creates.
    pub reserved: [i32; 2],
    /// In a call that opens a file: the lowest free descriptor, or an error.
    pub free: i32,
    /// The program's memory that `data` has a copy of.
    pub lent_at: u64,
    pub lent: u64,
    /// The program's memory that the call fills from `data`, and its length.
    pub fill_at: u64,
    pub fill: u64,
    pub filled: u64,
    pub scratch: [u8; SCRATCH],
    pub data: [u8; DATA],
}

/// The state of a stream in this turn. No time passes in a turn, so reading received data and writing into
/// free buffers need no hand-over.
#[repr(C)]
pub struct Stream {
    /// Whether the fields below are valid; otherwise ask the world.
    pub known: u32,
    pub nonblocking: u32,
    /// Its other flags as `F_GETFL` has them; negative if it has several users, and only the world may change `nonblocking`.
    pub flags: i32,
    pub arrived: u32,
    pub taken: u32,
    /// Bytes written in this turn, which the world sends afterwards.
    pub sent: u32,
    /// Whether the world must see its next write, which costs CPU time.
    pub is_charged: u32,
    /// Whether a read got less than it requested.
    pub drained: u32,
    pub inbox: [u8; ROOM],
    pub outbox: [u8; ROOM],
}

/// Maximum size of the calls that a turn posts, with their data.
pub const POST: usize = 128 * 1024;
/// Number of calls after which a thread hands over in spite of promises, so that time passes and others run.
pub const POST_CALLS: u32 = 50;
/// Maximum number of futexes in [`Post::futexes`].
pub const FUTEXES: usize = 256;
/// In place of a number of waiting threads there: a wake needs a hand-over, so that the sleeper runs first.
pub const STARVES: u64 = u64::MAX;
/// The [`Room::bytes`] of an `eventfd` that takes small numbers.
pub const COUNTER: u32 = u32::MAX;

/// What a process may do with a descriptor without a hand-over.
pub mod may {
    /// Seek and close: it is a file of the disk.
    pub const SEEK: u8 = 1;
    /// Read and write that file, while the disk is sound.
    pub const READ: u8 = 2;
    pub const WRITE: u8 = 4;
    /// Write any amount: it leads to the node's log.
    pub const PRINT: u8 = 8;
    /// Answer that it is no terminal.
    pub const DENY_TERMINAL: u8 = 16;
}

/// What a pipe, Unix socket or `eventfd` is certain to take in this turn.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct Room {
    pub bytes: u32,
    pub is_socket: u32,
}

/// A posted call: `write` with its descriptor and offset, `close`, or a wake with its futex and number of threads.
#[repr(C)]
pub struct Posted {
    pub number: i64,
    pub target: u64,
    pub value: u64,
    /// Number of bytes that follow.
    pub length: u64,
}

/// The world's promises for this turn, and the calls that have relied on them.
#[repr(C)]
pub struct Post {
    /// The descriptor of the last call, bits of [`may`] for it, and its `struct stat` and `struct statx`.
    pub described: u64,
    pub may: u8,
    pub has_status: u8,
    pub status: [u8; 144],
    pub extended_status: [u8; 256],
    /// Whether reads and writes of files succeed at once, and nobody watches them.
    pub disk_is_sound: u8,
    /// Whether `described` is an epoll without events.
    pub is_idle: u8,
    /// One more than the descriptor of an epoll that has no events unless the turn writes to a pipe, socket or `eventfd`; or 0.
    pub idle_epoll: u64,
    /// Number of calls, also of those that the world needn't execute, and of bytes in `calls_and_data`.
    pub calls: u32,
    pub length: u32,
    /// The process's private futexes with their numbers of waiting threads; unknown if they don't fit.
    pub futex_count: u32,
    pub futexes: [[u64; 2]; FUTEXES],
    /// By descriptor.
    pub rooms: [Room; STREAMS],
    pub calls_and_data: [u8; POST],
}

/// The whole page.
#[repr(C)]
pub struct Page {
    /// The machine's id of hogwash's process: programs end with it.
    pub world: i32,
    /// The slot of the thread whose turn it is.
    pub running: u32,
    /// The slot of the program that is being loaded.
    pub loading: u32,
    /// The node's clocks at the start of this turn.
    pub monotonic_ns: u64,
    pub wall_ns: u64,
    /// Time that reads of the clock took, and that hasn't passed on the node yet.
    pub ahead_ns: u64,
    /// The least time that a read of the wall clock takes.
    pub wall_read_ns: u64,
    /// The same for most reads of the other clocks.
    pub clock_read_ns: u64,
    /// The state of the random numbers for the clock's jitter.
    pub jitter: u64,
    /// The measured time between two reads of the clock in a long loop, or 0.
    pub lap_ns: u64,
    /// Number of threads that wait for a futex; if there are none, a wake needs no hand-over.
    pub sleepers: u32,
    /// Set by a thread that has enlarged a mapping or is about to free memory, before it hands over. The world clears it if the node has enough memory.
    pub may_lack_memory: u32,
    /// Directories below `/` that the world simulates, by [`answered_bit`]; the machine answers reads in all
    /// others.
    pub answered: [u64; 4],
    /// The state of the numbers that `RDRAND` and `RDSEED` return.
    pub random: u64,
    /// Deferred calls of `epoll_ctl`: epoll, operation, descriptor, events and data.
    pub posted: [[u64; 5]; POSTED],
    pub posted_count: u32,
    pub post: Post,
    pub lower: crate::lower::Lower,
    pub sites: Sites,
    pub slots: [Slot; SLOTS],
    /// By descriptor.
    pub streams: [Stream; STREAMS],
    /// By slot.
    pub stacks: [[u8; STACK]; SLOTS],
}

/// The bit of a directory below `/` in [`Page::answered`].
pub fn answered_bit(name: impl Iterator<Item = u8>) -> usize {
    let hash = name
        .fold(0xcbf2_9ce4_8422_2325_u64, |hash, byte| (hash ^ u64::from(byte)).wrapping_mul(0x100_0000_01b3));
    // The last bytes have only reached the lower bits so far.
    (hash.wrapping_mul(0x9E37_79B9_7F4A_7C15) >> 56) as usize
}
