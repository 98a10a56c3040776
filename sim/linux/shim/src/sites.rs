//! Shows the world the places at which the fault `stall` may hold a thread: its traps, and system calls.

use crate::linux::{Context, register};
use crate::page::{SKIPS, STALL_TRAP, notice, site};
use crate::turn::{ask, page, slot, switch};
use crate::{call, own};

/// The instruction, stack and frame pointers, from which the world unwinds the stack.
type Registers = [u64; 3];

pub fn of(context: &Context) -> Registers {
    [register::RIP, register::RSP, register::RBP].map(|index| context.registers[index])
}

/// Within the instruction that has made an intercepted call.
pub fn of_call(context: &Context) -> Registers {
    let [code, stack, frame] = of(context);
    [code - 1, stack, frame]
}

#[cfg(not(bare))]
#[inline(always)]
pub fn here() -> Registers {
    let (code, stack, frame): (u64, u64, u64);
    // SAFETY: reads registers.
    unsafe {
        core::arch::asm!(
            "mov rcx, rsp", "mov rdx, rbp", "lea rax, [rip - 1]",
            out("rax") code, out("rcx") stack, out("rdx") frame,
            // Without `nostack`, the caller's frame is complete here.
            options(nomem, preserves_flags),
        );
    }
    [code, stack, frame]
}

/// Makes the call `number` with `make`, and may stall before and after it.
#[inline(always)]
pub unsafe fn around(number: i64, registers: Registers, make: impl FnOnce() -> isize) -> isize {
    unsafe {
        at_call(site::BEFORE_CALL, number, registers);
        if (*own()).attached {
            (*slot()).registers = registers;
        }
        let result = make();
        at_call(site::AFTER_CALL, number, registers);
        result
    }
}

#[inline(always)]
pub unsafe fn at_call(side: u32, number: i64, registers: Registers) {
    unsafe {
        if (*own()).attached && (*page()).sites.has_calls != 0 {
            count(side, number, registers);
        }
    }
}

#[inline(never)]
unsafe fn count(side: u32, number: i64, registers: Registers) {
    unsafe {
        // A signal that is about to be delivered must not wait.
        if matches!(number, call::getpid | call::gettid | call::rt_sigaction) || (*slot()).raised_count > 0 {
            return;
        }
        // The stacks of threads begin at the same place in a page.
        let key = registers[0] << 24 ^ (registers[1] & 0xFFF) << 12 ^ (number as u64) << 2 ^ u64::from(side);
        let counter = (key.wrapping_mul(0x9E37_79B9_7F4A_7C15) >> 40) as usize % SKIPS;
        let sites = &raw mut (*page()).sites;
        if (*sites).skips[counter] > 0 {
            (*sites).skips[counter] -= 1;
        } else {
            ((*sites).number, (*sites).counter) = (number, counter as u32);
            visit(side, registers, false);
        }
    }
}

/// Whether `context` has faulted at a trap, and can go on now.
pub unsafe fn passes_trap(context: &Context) -> bool {
    // SAFETY: the processor has just fetched this byte.
    let is_trap = unsafe { *(context.registers[register::RIP] as *const u8) } == STALL_TRAP;
    // Any other program's handlers would run on the small stack that it has for faults.
    is_trap && unsafe { visit(site::TRAP, of(context), (*own()).has_own_stacks) }
}

/// Returns whether the world knows the site.
unsafe fn visit(met: u32, registers: Registers, takes_signals: bool) -> bool {
    unsafe {
        let sites = &raw mut (*page()).sites;
        ((*sites).met, (*sites).registers) = (met, registers);
        switch(slot());
        let answer = core::mem::replace(&mut (*sites).met, site::NONE);
        if answer == site::STALL {
            ask(notice::STALLED, [takes_signals.into(), 0, 0, 0, 0, 0]);
        }
        matches!(answer, site::PASS | site::STALL)
    }
}
