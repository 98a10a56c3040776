//! `execve`: makes the new program load this library too.

use crate::linux::{MAP_PRIVATE_ANONYMOUS, PAGE_BYTES};
use crate::page::Slot;
use crate::turn::ask;
use crate::{call, raw, start};

/// The first environment variables of each program, which it never sees: `LD_PRELOAD` with this library, and these. The second is
/// only for a program with a sanitizer, whose search for leaks would need `ptrace`.
const HIDDEN: [&core::ffi::CStr; 2] =
    [c"GLIBC_TUNABLES=glibc.pthread.rseq=0", c"LSAN_OPTIONS=detect_leaks=0"];
const LIBRARY: &[u8] = b"/proc/self/fd/1001";
const PRELOAD: &[u8] = b"LD_PRELOAD=";
/// The loader would run that library before this one, with the host's system calls.
const AUDIT: &[u8] = b"LD_AUDIT=";
const TUNABLES: &[u8] = b"GLIBC_TUNABLES=";

pub unsafe fn execute(a: [u64; 6]) -> isize {
    unsafe { ask(call::execve, a) }
}

/// Number of strings in a null-terminated list.
pub unsafe fn count(list: *const *const u8) -> usize {
    if list.is_null() {
        0
    } else {
        unsafe { (0..).take_while(|index| !(*list.add(*index)).is_null()).count() }
    }
}

pub unsafe fn begins_with(text: *const u8, start: &[u8]) -> bool {
    start.iter().enumerate().all(|(index, byte)| unsafe { *text.add(index) } == *byte)
}

pub unsafe fn length(text: *const u8) -> usize {
    unsafe { (0..).take_while(|index| *text.add(*index) != 0).count() }
}

/// Executes `order::EXECUTE`: `scratch` holds the program's path, what precedes this library in `LD_PRELOAD`, the number of arguments that replace the
/// first one, and these arguments; `args` are the call's. Returns only if the kernel refuses.
pub unsafe fn replace(slot: *mut Slot) -> isize {
    unsafe {
        let path = (&raw const (*slot).scratch).cast::<u8>();
        let (arguments, environment) =
            ((*slot).args[1] as *const *const u8, (*slot).args[2] as *const *const u8);
        let sanitizer = path.add(length(path) + 1);
        let mut next = sanitizer.add(length(sanitizer) + 1);
        let leading = usize::from(*next);
        next = next.add(1);

        let own_preload = (0..count(environment))
            .map(|index| *environment.add(index))
            .find(|text| begins_with(*text, PRELOAD) && *text.add(PRELOAD.len()) != 0);
        let strings = own_preload.map_or(0, |text| length(text)) + length(sanitizer) + 64;
        let pointers = leading + count(arguments) + count(environment) + HIDDEN.len() + 3;
        let bytes = (pointers * 8 + strings).next_multiple_of(PAGE_BYTES);
        let memory = raw(call::mmap, [0, bytes as u64, 3, MAP_PRIVATE_ANONYMOUS, u64::MAX, 0]);
        if memory < 0 {
            return memory;
        }
        let mut at = memory as *mut *const u8;
        let mut push = |text: *const u8| {
            *at = text;
            at = at.add(1);
        };
        for _ in 0..leading {
            push(next);
            next = next.add(length(next) + 1);
        }
        for index in usize::from(leading > 0)..count(arguments) {
            push(*arguments.add(index));
        }
        push(core::ptr::null());
        let new_environment = memory as usize
            + 8 * (leading + count(arguments) + 1 - usize::from(leading > 0 && count(arguments) > 0));
        let preload = (memory as *mut u8).add(pointers * 8);
        let mut end = preload;
        let mut append = |text: *const u8, length: usize| {
            core::ptr::copy_nonoverlapping(text, end, length);
            end = end.add(length);
        };
        append(PRELOAD.as_ptr(), PRELOAD.len());
        append(sanitizer, length(sanitizer));
        append(LIBRARY.as_ptr(), LIBRARY.len());
        if let Some(theirs) = own_preload {
            append(c":".as_ptr().cast(), 1);
            append(theirs.add(PRELOAD.len()), length(theirs) - PRELOAD.len());
        }
        push(preload);
        push(HIDDEN[0].as_ptr().cast());
        if *sanitizer != 0 {
            push(HIDDEN[1].as_ptr().cast());
        }
        for index in 0..count(environment) {
            let text = *environment.add(index);
            if !begins_with(text, PRELOAD) && !begins_with(text, TUNABLES) && !begins_with(text, AUDIT) {
                push(text);
            }
        }
        push(core::ptr::null());
        let arguments = memory as u64;
        // The loader reads the cycle counter before it can be simulated.
        start::show_ticks(true);
        let failed = raw(call::execve, [path as u64, arguments, new_environment as u64, 0, 0, 0]);
        start::show_ticks(false);
        raw(call::munmap, [memory as u64, bytes as u64, 0, 0, 0, 0]);
        failed
    }
}

/// Removes the variables of [`HIDDEN`] from the environment, in place.
pub unsafe fn hide(environment: *mut *mut u8) {
    unsafe {
        let mut kept = 0;
        for index in 0..count(environment.cast()) {
            let text = *environment.add(index);
            let ours = || (0..length(text)).find(|at| begins_with(text.add(*at), LIBRARY));
            let end = begins_with(text, PRELOAD).then(ours).flatten().map(|at| at + LIBRARY.len());
            let is_hidden = HIDDEN.iter().any(|hidden| begins_with(text, hidden.to_bytes_with_nul()));
            if is_hidden || end.is_some_and(|end| *text.add(end) == 0) {
                continue;
            }
            *environment.add(kept) = text;
            if let Some(end) = end {
                // `LD_PRELOAD=ours:theirs`: moves the name up to the program's own libraries.
                let start = text.add(end + 1 - PRELOAD.len());
                core::ptr::copy_nonoverlapping(PRELOAD.as_ptr(), start, PRELOAD.len());
                *environment.add(kept) = start;
            }
            kept += 1;
        }
        *environment.add(kept) = core::ptr::null_mut();
    }
}
