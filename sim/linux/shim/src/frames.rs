//! Keeps the library off the stacks of programs that have small ones, or none at times: those for Go and musl.
//!
//! The kernel runs the library's handlers on a stack in the shared page. The program's handlers run after that has returned, on a
//! frame like the kernel's. So they see where the program was interrupted, which musl needs to cancel a thread.

use crate::linux::*;
use crate::page::{PAGE_AT, Page, STACK, notice};
use crate::turn::{ask, page, slot};
use crate::{call, own, raw, signals};
use core::mem::offset_of;

/// The result of a call that starts again after a signal's handler.
pub const RESTART: isize = -512;
/// Bytes below the stack pointer that a function may use.
const RED_ZONE: u64 = 128;

/// What a handler finds on its stack.
#[repr(C)]
struct Frame {
    restorer: usize,
    context: Context,
    info: Info,
}

/// Whether `address` is on one of the library's stacks.
pub fn is_own(address: u64) -> bool {
    const FIRST: u64 = (PAGE_AT + offset_of!(Page, stacks)) as u64;
    (FIRST..=(PAGE_AT + size_of::<Page>()) as u64).contains(&address)
}

/// Whether the caller runs there, so that signals must wait for [`finish`].
#[inline]
pub fn are_deferred() -> bool {
    let pointer: u64;
    // SAFETY: reads a register.
    unsafe { core::arch::asm!("mov {}, rsp", out(reg) pointer, options(nomem, nostack, preserves_flags)) };
    is_own(pointer)
}

fn stack_of(index: usize) -> Stack {
    // SAFETY: only an address.
    Stack { at: unsafe { &raw const (*page()).stacks[index] } as u64, flags: 0, length: STACK as u64 }
}

/// From now on, the kernel runs this thread's handlers on the stack of the slot `index`.
pub fn install(index: usize) {
    let stack = stack_of(index);
    raw(call::sigaltstack, [&raw const stack as u64, 0, 0, 0, 0, 0]);
}

/// The program's alternate stack for this thread.
pub unsafe fn alternate() -> *mut Stack {
    unsafe { (&raw mut (*slot()).alternate).cast() }
}

/// Copies the vector and floating-point registers of `context` below `top`, and returns their address there.
unsafe fn push_registers(context: &Context, top: u64) -> u64 {
    /// Where Linux notes that the state is longer than the original one, and how long.
    const NOTE_AT: u64 = 464;
    const EXTENDED: u32 = 0x4650_5853;
    let from = context.floating_point;
    if from == 0 {
        return top;
    }
    unsafe {
        let [mark, length] = *((from + NOTE_AT) as *const [u32; 2]);
        let length = if mark == EXTENDED { u64::from(length) } else { 512 };
        let to = (top - length) & !63;
        core::ptr::copy(from as *const u8, to as *mut u8, length as usize);
        to
    }
}

/// Puts a copy of `context` for a new thread or process on the stack of its slot, and returns its address.
pub unsafe fn inherit(context: &Context, index: usize) -> *mut Context {
    let stack = stack_of(index);
    unsafe {
        let registers = push_registers(context, stack.at + stack.length);
        let copy = ((registers - size_of::<Context>() as u64) & !63) as *mut Context;
        *copy = Context { stack, floating_point: registers, ..*context };
        copy
    }
}

/// Makes `context` go on in the program's handler, which starts with `mask` and what its action blocks.
pub unsafe fn enter(context: &mut Context, info: &Info, mask: u64) {
    /// The processor's flags for direction, tracing and resuming.
    const CLEARED: u64 = 0x400 | 0x100 | 0x1_0000;
    let signal = info[0] & 0xFF;
    unsafe {
        let (action, stack) = (signals::take_action(signal), *alternate());
        let mut top = context.registers[register::RSP] - RED_ZONE;
        let switches = action.flags & SA_ONSTACK != 0 && stack.length != 0 && !stack.holds(top);
        if switches {
            top = stack.at + stack.length;
        }
        let registers = push_registers(context, top);
        let frame = (((registers - size_of::<Frame>() as u64) & !15) - 8) as *mut Frame;
        if (switches || stack.holds(top)) && !stack.holds(frame as u64) {
            return signals::die(SIGSEGV);
        }
        let floating_point = if context.floating_point == 0 { 0 } else { registers };
        *frame = Frame {
            restorer: action.restorer,
            context: Context { stack, floating_point, ..*context },
            info: *info,
        };
        if stack.flags & SS_AUTODISARM != 0 {
            *alternate() = Stack::NONE;
        }
        let registers = &mut context.registers;
        (registers[register::RIP], registers[register::RSP]) = (action.handler as u64, frame as u64);
        (registers[register::RDI], registers[register::RAX]) = (signal, 0);
        registers[register::RSI] = &raw const (*frame).info as u64;
        registers[register::RDX] = &raw const (*frame).context as u64;
        registers[register::FLAGS] &= !CLEARED;
        context.floating_point = 0;
        let itself = if action.flags & SA_NODEFER == 0 { 1 << (signal - 1) } else { 0 };
        context.mask = (mask | action.mask | itself) & !signals::OURS;
    }
}

/// Answers `rt_sigreturn`: makes `context` go on where the program's handler has interrupted it.
pub unsafe fn leave(context: &mut Context) {
    unsafe {
        let saved = *(context.registers[register::RSP] as *const Context);
        *context = Context { stack: context.stack, mask: saved.mask & !signals::OURS, ..saved };
        if saved.stack.flags & SS_AUTODISARM != 0 {
            *alternate() = saved.stack;
        }
        take_unblocked(context);
    }
}

/// Asks for the next pending signal that the mask of `context` allows.
unsafe fn take_unblocked(context: &Context) {
    unsafe {
        let blocked = context.mask | (*slot()).blocked & signals::OURS;
        if (*slot()).pending & !blocked != 0 {
            signals::set_mask(blocked);
            ask(notice::UNBLOCKED, [0; 6]);
        }
    }
}

/// The library is about to return to `context`: delivers the signals that have waited for that.
pub unsafe fn finish(context: &mut Context) {
    unsafe {
        while (*slot()).raised_count > 0 && !is_own(context.registers[register::RSP]) {
            (*slot()).raised_count = 0;
            let raised = (*slot()).raised[0];
            if (*own()).handled & 1 << (raised.signal - 1) == 0 {
                signals::deliver(&raised);
            } else {
                // A call such as `sigsuspend` has another mask than the one to which the handler returns.
                enter(context, &signals::info(&raised), signals::kernels_mask());
            }
            // As on Linux, the next one interrupts the handler before its first instruction.
            take_unblocked(context);
        }
    }
}
