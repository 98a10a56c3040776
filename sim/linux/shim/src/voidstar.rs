//! The library that Antithesis's SDKs load as `/usr/lib/libvoidstar.so`, and the root of a crate of its own. It passes their
//! messages to the simulation, and ignores coverage. It takes its few functions from whichever libc the program has.
#![no_std]

use core::ffi::{c_char, c_void};

const OUTPUT: &core::ffi::CStr = c"/run/antithesis/sdk.jsonl";
const O_WRONLY: i32 = 1;
const O_CLOEXEC: i32 = 0o2_000_000;
const GETRANDOM: i64 = 318;

unsafe extern "C" {
    fn open(path: *const c_char, flags: i32, ...) -> i32;
    fn write(descriptor: i32, bytes: *const c_void, length: usize) -> isize;
    fn close(descriptor: i32) -> i32;
    fn syscall(number: i64, ...) -> i64;
    safe fn abort() -> !;
}

/// Passes one message on.
///
/// # Safety
/// `message` must have `length` bytes.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn fuzz_json_data(message: *const u8, length: usize) {
    // SAFETY: the caller vouches for the bytes, and the descriptor is this call's own. A program might close a kept one.
    unsafe {
        let (descriptor, mut written) = (open(OUTPUT.as_ptr(), O_WRONLY | O_CLOEXEC), 0);
        if descriptor < 0 {
            return;
        }
        while written < length {
            let count @ 1.. = write(descriptor, message.add(written).cast(), length - written) else { break };
            written += count.unsigned_abs();
        }
        close(descriptor);
    }
}

/// Does nothing, since no message waits.
#[unsafe(no_mangle)]
pub extern "C" fn fuzz_flush() {}

/// A number from the run's seed.
#[unsafe(no_mangle)]
pub extern "C" fn fuzz_get_random() -> u64 {
    let mut number = 0_u64;
    // SAFETY: the kernel fills these eight bytes.
    unsafe { syscall(GETRANDOM, &raw mut number, 8_usize, 0_usize) };
    number
}

/// The offset of a module's edges.
#[unsafe(no_mangle)]
pub extern "C" fn init_coverage_module(_: usize, _: *const c_char) -> usize {
    0
}

/// Whether to report this edge again.
#[unsafe(no_mangle)]
pub extern "C" fn notify_coverage(_: usize) -> bool {
    false
}

/// A hook of LLVM's coverage.
#[unsafe(no_mangle)]
pub extern "C" fn __sanitizer_cov_trace_pc_guard_init(_: *mut u32, _: *mut u32) {}

/// A hook of LLVM's coverage.
#[unsafe(no_mangle)]
pub extern "C" fn __sanitizer_cov_trace_pc_guard(_: *mut u32) {}

/// The form in which the SDK for C and C++ calls that hook.
#[unsafe(no_mangle)]
pub extern "C" fn __sanitizer_cov_trace_pc_guard_internal(_: *mut u32, _: u64) {}

#[panic_handler]
fn panic(_: &core::panic::PanicInfo<'_>) -> ! {
    abort()
}
