//! `execve`: makes the new program load this library too.

use crate::linux::{MAP_PRIVATE_ANONYMOUS, PAGE_BYTES};
use crate::page::Slot;
use crate::turn::ask;
use crate::{call, raw, start};

/// The first environment variables of each program, which it never sees.
pub const HIDDEN: [&core::ffi::CStr; 2] =
    [c"LD_PRELOAD=/proc/self/fd/1001", c"GLIBC_TUNABLES=glibc.pthread.rseq=0"];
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

/// Executes `order::EXECUTE`: `scratch` holds the program's path, the number of arguments that replace the
/// first one, and these arguments; `args` are the call's. Returns only if the kernel refuses.
pub unsafe fn replace(slot: *mut Slot) -> isize {
    unsafe {
        let path = (&raw const (*slot).scratch).cast::<u8>();
        let (arguments, environment) =
            ((*slot).args[1] as *const *const u8, (*slot).args[2] as *const *const u8);
        let mut next = path.add(length(path) + 1);
        let leading = usize::from(*next);
        next = next.add(1);

        let own_preload = (0..count(environment))
            .map(|index| *environment.add(index))
            .find(|text| begins_with(*text, PRELOAD) && *text.add(PRELOAD.len()) != 0);
        let strings = own_preload.map_or(0, |text| length(text)) + 64;
        let pointers = leading + count(arguments) + count(environment) + HIDDEN.len() + 2;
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
        let ours = HIDDEN[0].to_bytes();
        core::ptr::copy_nonoverlapping(ours.as_ptr(), preload, ours.len());
        if let Some(theirs) = own_preload {
            *preload.add(ours.len()) = b':';
            let rest = theirs.add(PRELOAD.len());
            core::ptr::copy_nonoverlapping(rest, preload.add(ours.len() + 1), length(rest));
        }
        push(preload);
        push(HIDDEN[1].as_ptr().cast());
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
            let ours = HIDDEN[0].to_bytes();
            if begins_with(text, HIDDEN[1].to_bytes())
                || begins_with(text, ours) && *text.add(ours.len()) == 0
            {
                continue;
            }
            *environment.add(kept) = text;
            if begins_with(text, ours) {
                // `LD_PRELOAD=ours:theirs`: moves the name up to the program's own libraries.
                let start = text.add(ours.len() + 1 - PRELOAD.len());
                core::ptr::copy_nonoverlapping(PRELOAD.as_ptr(), start, PRELOAD.len());
                *environment.add(kept) = start;
            }
            kept += 1;
        }
        *environment.add(kept) = core::ptr::null_mut();
    }
}
