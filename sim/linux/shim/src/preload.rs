//! The library that is loaded into a program before its libc. It passes each system call to the simulated world and waits for
//! the answer.
//!
//! It intercepts system calls in two ways. Its functions replace libc's, which is fast. Direct system calls are caught by
//! Linux's syscall user dispatch ([`signals`]), which is complete. The library only interprets calls that the shared page
//! can answer. It doesn't allocate or use thread-locals, because it runs in signal handlers and in programs in any state.
//!
//! With `--cfg bare` it works without a libc, for programs that can't load it: see [`bare`].
//!
//! # Safety
//! For every `unsafe` block here: one thread of a world runs at a time, so no other one uses [`Own`] or the page during its
//! turn; the page is mapped until the process ends; and addresses in a call are the program's own, which the kernel would
//! read and write too.
#![no_std]
#![cfg_attr(bare, no_builtins)]

#[cfg(bare)]
mod bare;

#[allow(dead_code, reason = "the world uses the rest")]
mod call;
mod epoll;
mod exec;
mod frames;
mod gate;
mod linux;
mod loops;
mod lower;
mod page;
mod paths;
mod posting;
mod random;
mod signals;
mod sites;
mod start;
mod stat;
#[cfg(not(bare))]
mod symbols;
mod time;
mod turn;

use gate::raw;
use linux::*;
use turn::{ask, page};

/// The state of one process. A child gets a copy.
struct Own {
    attached: bool,
    is_go: bool,
    /// Whether the library has [stacks of its own](frames).
    has_own_stacks: bool,
    /// Descriptors of files that only the machine has, one bit each: calls on them don't need the world.
    machines: [u64; 64],
    handled: u64,
    ignored: u64,
    restarted: u64,
    /// The program's actions for the signals that the library uses itself.
    actions: signals::Actions,
    /// Number of clock reads in this turn, and the time that they took.
    looks: u32,
    looked_ns: u64,
    /// Calls of this turn that needed no hand-over, and other such calls that found nothing yet.
    calls: u32,
    calls_in_vain: u32,
    watched: epoll::Watched,
    promised: posting::Promised,
    /// Memory allocated since the last report to the world, and the end of the heap.
    grown: u64,
    heap_end: u64,
    /// Memory given back since the world last checked the total for that reason.
    freed: u64,
}

// Not in anonymous memory, which a child of `vfork` passes back to its parent.
#[unsafe(link_section = ".data")]
static mut OWN: Own = Own {
    attached: false,
    is_go: false,
    has_own_stacks: false,
    machines: [0; 64],
    handled: 0,
    ignored: 0,
    restarted: 0,
    actions: signals::Actions::DEFAULT,
    looks: 0,
    looked_ns: 0,
    calls: 0,
    calls_in_vain: 0,
    watched: epoll::Watched::NOTHING,
    promised: posting::Promised::NOTHING,
    grown: 0,
    heap_end: 0,
    freed: 0,
};

/// Memory that a process can allocate before the world checks it.
const GROWTH: u64 = 16 << 20;
/// Memory that a process can give back before the world checks it, and so how much of a peak can go unseen.
const DECLINE: u64 = 4 << 20;

fn own() -> *mut Own {
    &raw mut OWN
}

impl Own {
    fn is_machines(&self, descriptor: u64) -> bool {
        self.machines.get(descriptor as usize / 64).is_some_and(|word| word >> (descriptor % 64) & 1 == 1)
    }

    fn set_machines(&mut self, descriptor: u64, is: bool) {
        if let Some(word) = self.machines.get_mut(descriptor as usize / 64) {
            *word = *word & !(1 << (descriptor % 64)) | u64::from(is) << (descriptor % 64);
        }
    }
}

/// A system call by the program, however it was intercepted.
///
/// # Safety
/// As for the kernel: addresses in the arguments may be wrong.
unsafe fn call(number: i64, a: [u64; 6]) -> isize {
    unsafe {
        if !(*own()).attached {
            return raw(number, a);
        }
        loops::note_call(number);
        let result = gate::gate_guard(number, &raw const a, &raw mut (*turn::slot()).guarded);
        if matches!(result, EMFILE | ENOSPC) {
            (*turn::slot()).shortage = -result as i64;
        }
        turn::count_call(result);
        result
    }
}

/// Answers a call; a bad address ends it.
#[unsafe(no_mangle)]
unsafe extern "C" fn answer(number: i64, a: *const [u64; 6]) -> isize {
    unsafe {
        check_peak(number, &*a);
        let (own, a) = (&mut *own(), *a);
        match number {
            call::clock_gettime => time::clock_gettime(a[0], a[1] as *mut Time),
            call::gettimeofday => time::gettimeofday(a[0] as *mut Time),
            call::time => time::time(a[0] as *mut i64),
            call::getrusage if a[0] as i32 == time::RUSAGE_THREAD => time::usage(a[1] as *mut _),
            call::getpid => (*turn::slot()).process as isize,
            call::gettid => (*turn::slot()).thread as isize,
            call::getuid => (*turn::slot()).ids[0] as isize,
            call::geteuid => (*turn::slot()).ids[1] as isize,
            call::getgid => (*turn::slot()).ids[2] as isize,
            call::getegid => (*turn::slot()).ids[3] as isize,
            call::rt_sigaction => signals::action(a),
            call::rt_sigprocmask => signals::mask(a),
            call::rt_sigsuspend | call::ppoll | call::pselect6 | call::epoll_pwait | call::epoll_pwait2 => {
                posting::answer(number, &a).unwrap_or_else(|| signals::with_mask(number, a))
            }
            call::execve => exec::execute(a),
            call::futex if is_settled(&a) => {
                if is_wake(&a) {
                    0
                } else {
                    EAGAIN
                }
            }
            call::close => close(a),
            call::fcntl
            | call::fstat
            | call::newfstatat
            | call::read
            | call::write
            | call::lseek
            | call::ioctl
            | call::dup
                if turn::is_own_descriptor(a[0]) =>
            {
                EBADF
            }
            call::epoll_ctl if own.watched.post(&a) => 0,
            call::brk | call::mmap if number == call::brk || a[3] & MAP_ANONYMOUS != 0 => {
                take_memory(number, a)
            }
            call::mremap => resize_memory(a),
            _ if is_machines_memory(number) => raw(number, a),
            _ if takes_descriptor(number) && own.is_machines(a[0]) => turn::on_file(number, &a),
            _ if own.is_machines(a[0]) && posting::is_of_descriptor(number, &a) => turn::on_file(number, &a),
            call::ioctl if a[1] == TCGETS && own.is_machines(a[0]) => ENOTTY,
            call::mmap => map_file(a),
            _ => {
                let known = turn::at_hand(number, &a).or_else(|| posting::answer(number, &a));
                if let Some(result) = known.or_else(|| paths::answer(number, &a)) {
                    return result;
                }
                match number {
                    call::dup2 | call::dup3 => {
                        own.watched.forget(a[1]);
                        own.promised.set(a[1], 0);
                    }
                    call::fcntl if a[1] == F_SETFL && a[2] & O_DIRECT != 0 => own.promised.set(a[0], 0),
                    call::close_range => {
                        for descriptor in a[0]..=a[1].min(own.machines.len() as u64 * 64) {
                            own.set_machines(descriptor, false);
                            own.watched.forget(descriptor);
                            own.promised.set(descriptor, 0);
                        }
                    }
                    _ => {}
                }
                let result = ask(number, a);
                own.watched.learn(number, &a, result);
                result
            }
        }
    }
}

fn is_wake(a: &[u64; 6]) -> bool {
    matches!(a[1] & !FUTEX_FLAGS, FUTEX_WAKE | FUTEX_WAKE_BITSET)
}

/// Whether the result of a futex call is certain: nobody waits, or the value has changed.
unsafe fn is_settled(a: &[u64; 6]) -> bool {
    unsafe {
        match a[1] & !FUTEX_FLAGS {
            FUTEX_WAKE | FUTEX_WAKE_BITSET => (*page()).sleepers == 0,
            FUTEX_WAIT | FUTEX_WAIT_BITSET => *(a[0] as *const u32) != a[2] as u32,
            _ => false,
        }
    }
}

/// Closes a descriptor on the machine, then in the world, which uses the same numbers.
unsafe fn close(a: [u64; 6]) -> isize {
    unsafe {
        if turn::is_own_descriptor(a[0]) {
            return EBADF;
        }
        let result = raw(call::close, a);
        let own = &mut *own();
        own.watched.forget(a[0]);
        if result < 0 || own.is_machines(a[0]) {
            own.set_machines(a[0], false);
            return result;
        }
        if posting::closed(a[0]) { 0 } else { ask(call::close, a) }
    }
}

/// Maps a file, and lets the world look at it if it is code.
unsafe fn map_file(a: [u64; 6]) -> isize {
    unsafe {
        let result = if (*own()).is_machines(a[4]) { raw(call::mmap, a) } else { ask(call::mmap, a) };
        if result > 0 && a[2] & PROT_EXEC != 0 && a[3] & 3 == MAP_PRIVATE {
            (*turn::slot()).mapped_code = [a[4], a[5], result as u64, a[1]];
            turn::switch(turn::slot());
        }
        result
    }
}

/// Allocates memory on the machine, and lets the world check the total now and then.
unsafe fn take_memory(number: i64, a: [u64; 6]) -> isize {
    let result = raw(number, a);
    unsafe {
        let own = &mut *own();
        if number == call::mmap {
            own.grown += a[1];
        } else {
            let end = result as u64;
            own.grown += if own.heap_end == 0 { 0 } else { end.saturating_sub(own.heap_end) };
            own.heap_end = end;
        }
        if own.grown >= GROWTH {
            own.grown = 0;
            ask(page::notice::GREW, [0; 6]);
        }
    }
    result
}

/// Resizes a mapping on the machine, as `realloc` does with a large buffer, and lets the world check the total as it grows.
unsafe fn resize_memory(a: [u64; 6]) -> isize {
    let result = raw(call::mremap, a);
    if a[2] / GROWTH > a[1] / GROWTH {
        // SAFETY: this thread has its turn.
        unsafe { check_memory() };
    }
    result
}

/// Lets the world check the total before a call frees memory, since it may be at its peak.
unsafe fn check_peak(number: i64, a: &[u64; 6]) {
    // SAFETY: this thread has its turn.
    unsafe {
        let own = own();
        let freed = match number {
            call::munmap => a[1],
            call::madvise if a[2] == MADV_DONTNEED => a[1],
            call::mmap if a[3] & MAP_FIXED != 0 && a[3] & MAP_ANONYMOUS != 0 => a[1],
            call::mremap => a[1].saturating_sub(a[2]),
            call::brk if a[0] != 0 => (*own).heap_end.saturating_sub(a[0]),
            _ => return,
        };
        (*own).freed = (*own).freed.saturating_add(freed);
        if (*own).freed >= DECLINE {
            (*own).freed = 0;
            check_memory();
        }
    }
}

/// Lets the world check the node's memory. Only a lack of it makes a call, which takes time, and so changes the history.
unsafe fn check_memory() {
    // SAFETY: the page is mapped, and this thread has its turn.
    unsafe {
        let flag = &raw mut (*page()).may_lack_memory;
        flag.write_volatile(1);
        turn::switch(turn::slot());
        if flag.read_volatile() != 0 {
            flag.write_volatile(0);
            ask(page::notice::GREW, [0; 6]);
        }
    }
}

/// Calls on memory with the same result in every run.
fn is_machines_memory(number: i64) -> bool {
    matches!(number, call::mprotect | call::munmap | call::madvise | call::arch_prctl)
}

/// Calls on a descriptor that need only the machine if it is a file of the machine.
fn takes_descriptor(number: i64) -> bool {
    matches!(
        number,
        call::read
            | call::pread64
            | call::readv
            | call::preadv
            | call::lseek
            | call::fstat
            | call::getdents64
    )
}

/// A bug in this library ends the program, so that the world notices it.
#[panic_handler]
fn panic(_: &core::panic::PanicInfo<'_>) -> ! {
    loop {
        raw(call::rt_sigaction, [SIGABRT, 0, 0, 8, 0, 0]);
        raw(call::kill, [raw(call::getpid, [0; 6]) as u64, SIGABRT, 0, 0, 0, 0]);
        raw(call::exit_group, [134, 0, 0, 0, 0, 0]);
    }
}

/// The core library refers to it, since it was compiled for unwinding. Nothing unwinds here.
#[unsafe(no_mangle)]
extern "C" fn rust_eh_personality() {}
