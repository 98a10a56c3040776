//! Clocks. No simulated time passes while a thread runs, so the shared page has the time. Each read takes a little, so that
//! two reads differ. The kernel's own functions for this (the vDSO) are patched to use it too.

use crate::linux::*;
use crate::page::notice;
use crate::turn::{ask, page, slot};
use crate::{call, loops, own, raw};

const SECOND_NS: u64 = 1_000_000_000;
/// Time in a loop after which the world lets it pass.
const OWED_NS_MAX: u64 = 100_000;
/// After this many reads in one turn, others must run: the program may be waiting.
const LOOKS: u32 = 250;

/// What `getrusage` is asked for by [`usage`].
pub const RUSAGE_THREAD: i32 = 1;

/// Nanoseconds on a clock.
unsafe fn now_ns(clock: u64) -> u64 {
    unsafe {
        let own = &mut *own();
        own.looks += 1;
        let read_ns = match loops::read() {
            read_ns if clock == CLOCK_REALTIME => read_ns.max((*page()).wall_read_ns),
            read_ns => loops::lengthened(read_ns),
        };
        if own.looks >= LOOKS || (*slot()).reads.owed_ns >= OWED_NS_MAX {
            ask(notice::LOOKED, [0, core::mem::take(&mut (*slot()).reads.owed_ns), 0, 0, 0, 0]);
        } else {
            own.looked_ns += read_ns;
        }
        (*page()).ahead_ns += read_ns;
        let ahead_ns = (*page()).ahead_ns;
        match clock {
            CLOCK_REALTIME | CLOCK_REALTIME_COARSE | CLOCK_TAI => (*page()).wall_ns + ahead_ns,
            CLOCK_THREAD_CPUTIME_ID => (*slot()).thread_ns + own.looked_ns,
            // Others of its kind have negative numbers.
            CLOCK_PROCESS_CPUTIME_ID | 0x8000_0000.. => (*slot()).process_ns + own.looked_ns,
            _ => (*page()).monotonic_ns + ahead_ns,
        }
    }
}

pub unsafe extern "C" fn clock_gettime(clock: u64, time: *mut Time) -> isize {
    unsafe {
        let now_ns = now_ns(clock);
        if !time.is_null() {
            *time = Time { seconds: (now_ns / SECOND_NS) as i64, fraction: (now_ns % SECOND_NS) as i64 };
        }
    }
    0
}

pub unsafe extern "C" fn gettimeofday(time: *mut Time) -> isize {
    unsafe {
        let now_ns = now_ns(CLOCK_REALTIME);
        if !time.is_null() {
            *time =
                Time { seconds: (now_ns / SECOND_NS) as i64, fraction: (now_ns % SECOND_NS / 1000) as i64 };
        }
    }
    0
}

pub unsafe extern "C" fn time(out: *mut i64) -> isize {
    unsafe {
        let seconds = (now_ns(CLOCK_REALTIME) / SECOND_NS) as i64;
        if !out.is_null() {
            *out = seconds;
        }
        seconds as isize
    }
}

/// `getrusage` of this thread, which Java's collectors use as a clock. A quarter of its time is the system's.
pub unsafe fn usage(out: *mut [u64; 18]) -> isize {
    unsafe {
        let used_ns = now_ns(CLOCK_THREAD_CPUTIME_ID);
        let mut words = [0; 18];
        for (index, part_ns) in [used_ns - used_ns / 4, used_ns / 4].into_iter().enumerate() {
            (words[2 * index], words[2 * index + 1]) = (part_ns / SECOND_NS, part_ns % SECOND_NS / 1000);
        }
        words[4] = (*slot()).memory_bytes / 1024;
        *out = words;
    }
    0
}

/// Whether a yield only takes its time, because no other thread could run.
#[cfg(not(bare))]
pub unsafe fn yields_in_vain() -> bool {
    const YIELD_NS: u64 = 250;
    unsafe {
        let is_in_vain = (*own()).attached && (*slot()).idle_yields > 0;
        if is_in_vain {
            (*slot()).idle_yields -= 1;
            (*page()).ahead_ns += YIELD_NS;
        }
        is_in_vain
    }
}

/// The cycle counter: one per nanosecond.
pub unsafe fn ticks() -> u64 {
    unsafe { now_ns(CLOCK_MONOTONIC) }
}

unsafe extern "C" fn clock_getres(_: u64, time: *mut Time) -> isize {
    if !time.is_null() {
        unsafe { *time = Time { seconds: 0, fraction: 1 } };
    }
    0
}

unsafe extern "C" fn getcpu(cpu: *mut u32, node: *mut u32) -> isize {
    for out in [cpu, node] {
        if !out.is_null() {
            unsafe { *out = 0 };
        }
    }
    0
}

/// Makes its caller use a system call.
extern "C" fn getrandom() -> isize {
    ENOSYS
}

/// Patches the vDSO at `base`, an ELF image that the kernel maps into each process, to jump to our functions.
pub unsafe fn replace_vdso(base: usize) {
    if base == 0 {
        return;
    }
    unsafe {
        // It can only be made writable as a whole.
        let open = |pages| raw(call::mprotect, [base as u64, pages * 4096, 7, 0, 0, 0]) == 0;
        let Some(pages) = (1..=16).find(|pages| open(*pages)) else { return };
        let word = |at: usize| *((base + at) as *const u64) as usize;
        let half = |at: usize| usize::from(*((base + at) as *const u16));
        let headers = word(32);
        let dynamic = (0..half(56)).map(|index| headers + index * half(54)).find(|at| word(*at) as u32 == 2);
        let Some(mut entry) = dynamic.map(|at| word(at + 8)) else { return };
        let (mut names, mut symbols) = (0, 0);
        while word(entry) != 0 {
            match word(entry) {
                5 => names = word(entry + 8),
                6 => symbols = word(entry + 8),
                _ => {}
            }
            entry += 16;
        }
        // The names follow the symbols.
        for symbol in (symbols + 24..names).step_by(24) {
            let name = base + names + word(symbol) as u32 as usize;
            let is = |text: &[u8]| (0..text.len()).all(|index| *((name + index) as *const u8) == text[index]);
            let ours = if is(b"__vdso_clock_gettime\0") {
                clock_gettime as *const () as usize
            } else if is(b"__vdso_gettimeofday\0") {
                gettimeofday as *const () as usize
            } else if is(b"__vdso_time\0") {
                time as *const () as usize
            } else if is(b"__vdso_clock_getres\0") {
                clock_getres as *const () as usize
            } else if is(b"__vdso_getcpu\0") {
                getcpu as *const () as usize
            } else if is(b"__vdso_getrandom\0") {
                getrandom as *const () as usize
            } else {
                continue;
            };
            // mov rax, ours; jmp rax
            let code = (base + word(symbol + 8)) as *mut u8;
            *code.cast::<u16>() = 0xB848;
            code.add(2).cast::<usize>().write_unaligned(ours);
            code.add(10).cast::<u16>().write_unaligned(0xE0FF);
        }
        raw(call::mprotect, [base as u64, pages * 4096, 5, 0, 0, 0]);
    }
}
