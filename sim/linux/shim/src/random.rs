//! Random numbers that bypass system calls: the processor's, and those that libc takes before this library is loaded.

use crate::linux::{Context, register};
use crate::page::RANDOM_TRAP;
use crate::turn::page;

/// Executes the instruction at which `context` has faulted, if the world has put it in place of `RDRAND` or `RDSEED`.
pub unsafe fn emulate(context: &mut Context) -> bool {
    /// Indices of registers in a context, by their numbers in instructions.
    const INDEX: [usize; 16] = [13, 14, 12, 11, 15, 10, 9, 8, 0, 1, 2, 3, 4, 5, 6, 7];
    const CARRY: u64 = 1;
    const ARITHMETIC_FLAGS: u64 = 0x8D5;
    let registers = &mut context.registers;
    let code = registers[register::RIP] as *const u8;
    let byte = |index: usize| unsafe { *code.add(index) };
    let is_short = byte(0) == 0x66;
    let prefix = Some(byte(is_short.into())).filter(|prefix| prefix & 0xF0 == 0x40);
    let at = usize::from(is_short) + usize::from(prefix.is_some());
    if byte(at) != 0x0F || byte(at + 1) != RANDOM_TRAP || byte(at + 2) < 0xF0 {
        return false;
    }
    let (prefix, value) = (prefix.unwrap_or(0), unsafe { next() });
    let target = &mut registers[INDEX[usize::from(byte(at + 2) & 7 | (prefix & 1) << 3)]];
    *target = match (prefix & 8 != 0, is_short) {
        (true, _) => value,
        (false, true) => *target & !0xFFFF | value & 0xFFFF,
        (false, false) => value & 0xFFFF_FFFF,
    };
    registers[register::FLAGS] = registers[register::FLAGS] & !ARITHMETIC_FLAGS | CARRY;
    registers[register::RIP] += at as u64 + 3;
    true
}

/// SplitMix64.
unsafe fn next() -> u64 {
    let state = unsafe { &mut (*page()).random };
    *state = state.wrapping_add(0x9E37_79B9_7F4A_7C15);
    let mixed = (*state ^ *state >> 30).wrapping_mul(0xBF58_476D_1CE4_E5B9);
    let mixed = (mixed ^ mixed >> 27).wrapping_mul(0x94D0_49BB_1331_11EB);
    mixed ^ mixed >> 31
}

/// Replaces the stack canary and the pointer guard, which glibc's loader has taken from the machine's `AT_RANDOM`. No function
/// that checks the canary has begun yet.
#[cfg(not(bare))]
pub unsafe fn replace_guards(random: *const [u64; 2]) {
    unsafe extern "C" {
        static __environ: *const *const u8;
    }
    unsafe {
        let [canary, guard] = random.read_unaligned();
        core::arch::asm!("mov fs:[0x28], {}", in(reg) canary & !0xFF);
        // Before glibc 2.34, libpthread may start first, and then libc has guarded pointers already.
        if __environ.is_null() {
            core::arch::asm!("mov fs:[0x30], {}", in(reg) guard);
        }
    }
}
