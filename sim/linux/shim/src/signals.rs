//! Signal handling. SIGSYS intercepts system calls, SIGSEGV reads of the cycle counter. The kernel runs the
//! program's own handlers, unless the library has [stacks of its own](frames).

use crate::gate::{gate_failed, gate_restore, gate_resume};
use crate::linux::*;
use crate::page::{ENDING_SIGNALS, LINE_TRAP, Raised, Slot, notice, site};
use crate::turn::{ask, slot};
use crate::{call, frames, own, random, raw, sites, start, time};

/// Signals that no program may block, since they intercept its calls.
pub const OURS: u64 = 1 << (SIGSYS - 1) | 1 << (SIGSEGV - 1);
/// SIGKILL and SIGSTOP, which can't be blocked.
const NEVER: u64 = 1 << 8 | 1 << 18;
/// SIGILL, SIGTRAP, SIGBUS, SIGFPE and SIGSEGV, which the processor raises.
const FAULTS: u64 = 1 << 3 | 1 << 4 | 1 << 6 | 1 << 7 | 1 << 10;
const IGNORE: usize = 1;
/// Code of a SIGSEGV raised by the processor, such as for a forbidden instruction.
const FROM_KERNEL: i32 = 0x80;
/// Code of a SIGSYS for an intercepted system call.
const USER_DISPATCH: i32 = 2;

#[repr(C)]
pub struct Cause {
    number: i32,
    error: i32,
    code: i32,
}

/// What the program has asked for, and the kernel doesn't know.
pub struct Actions {
    /// By signal, from 1.
    all: [Action; 64],
    /// Signals whose handler runs only once, one bit each.
    once: u64,
    /// Those of [`ENDING_SIGNALS`] that the world has sent. Until then the kernel doesn't get their handlers, so that one from the
    /// host ends the process, which the world notices.
    released: u64,
    /// Those that a program has sent, and whose handler hasn't begun yet.
    sent: u64,
}

const NO_ACTION: Action = Action { handler: 0, flags: 0, restorer: 0, mask: 0 };

impl Actions {
    pub const DEFAULT: Self = Self { all: [NO_ACTION; 64], once: 0, released: 0, sent: 0 };
}

/// Installs the signal handlers. `small_stacks`: on the library's own stacks.
pub fn catch(small_stacks: bool) {
    let flags = SA_SIGINFO | SA_NODEFER | SA_RESTORER;
    let on_stack = if small_stacks { SA_ONSTACK } else { 0 };
    let restorer = gate_restore as *const () as usize;
    set(
        SIGSYS,
        &Action { handler: on_call as *const () as usize, flags: flags | on_stack, restorer, mask: 0 },
    );
    set(
        SIGSEGV,
        &Action { handler: on_fault as *const () as usize, flags: flags | SA_ONSTACK, restorer, mask: 0 },
    );
}

fn set(signal: u64, action: &Action) -> isize {
    raw(call::rt_sigaction, [signal, &raw const *action as u64, 0, 8, 0, 0])
}

/// Answers `rt_sigaction`.
pub unsafe fn action(a: [u64; 6]) -> isize {
    unsafe {
        let own = &mut *own();
        let (signal, old) = (a[0] & 0xFFFF_FFFF, a[2] as *mut Action);
        let new = (a[1] as *const Action).as_ref().copied();
        let Some(kept) = own.actions.all.get_mut((signal as usize).wrapping_sub(1)) else { return EINVAL };
        let (mut before, bit) = (*kept, 1 << (signal - 1));
        let is_held = ENDING_SIGNALS & !NEVER & !own.actions.released & bit != 0;
        if !matches!(signal, SIGSEGV | SIGSYS) {
            let wanted = new.map(|new| {
                if is_held && new.handler > IGNORE { NO_ACTION } else { for_kernel(new, own.has_own_stacks) }
            });
            let at = wanted.as_ref().map_or(0, |wanted| &raw const *wanted as u64);
            let result = raw(call::rt_sigaction, [signal, at, &raw mut before as u64, a[3], 0, 0]);
            if result < 0 {
                return result;
            }
        }
        if before.handler == before_handler as *const () as usize {
            before.handler = kept.handler;
        } else if signal == SIGTRAP && own.ignored & bit != 0 {
            // The kernel forgets this when the world follows a thread step by step.
            before.handler = IGNORE;
        }
        if !old.is_null() {
            let is_kept =
                before.handler == on_signal as *const () as usize || is_held && kept.handler > IGNORE;
            *old = if is_kept { *kept } else { before };
        }
        let Some(new) = new else { return 0 };
        *kept = new;
        let note = |word: &mut u64, is: bool| *word = if is { *word | bit } else { *word & !bit };
        note(&mut own.handled, new.handler > IGNORE);
        note(&mut own.ignored, new.handler == IGNORE);
        note(&mut own.restarted, new.flags & SA_RESTART != 0);
        note(&mut own.actions.once, new.flags & SA_RESETHAND != 0);
        // The world has the children, and the pending signals.
        if signal == SIGCHLD || (*slot()).pending & bit != 0 {
            ask(call::rt_sigaction, [signal, new.flags, 0, 0, 0, 0]);
        }
        0
    }
}

/// The action that the kernel gets for one of the program's.
fn for_kernel(action: Action, has_own_stacks: bool) -> Action {
    if !has_own_stacks || action.handler <= IGNORE {
        let handler =
            if action.handler > IGNORE { before_handler as *const () as usize } else { action.handler };
        return Action { handler, mask: action.mask & !OURS, ..action };
    }
    let (handler, restorer) = (on_signal as *const () as usize, gate_restore as *const () as usize);
    Action { handler, flags: SA_SIGINFO | SA_ONSTACK | SA_RESTORER, restorer, mask: u64::MAX }
}

/// Where the kernel starts a program's handler. It leaves no frame of its own.
#[unsafe(naked)]
unsafe extern "C" fn before_handler() {
    core::arch::naked_asm!(
        "push rdi",
        "push rsi",
        "push rdx",
        "call {prepare}",
        "mov r11, rax",
        "pop rdx",
        "pop rsi",
        "pop rdi",
        "xor eax, eax",
        // An earlier handler may have removed this one.
        "cmp r11, {ignore}",
        "jbe 2f",
        "jmp r11",
        "2: ret",
        prepare = sym prepare_handler,
        ignore = const IGNORE,
    );
}

/// Returns the program's handler.
unsafe extern "C" fn prepare_handler(signal: i32, _: *mut Cause, context: *mut Context) -> usize {
    unsafe {
        forget_trap(signal as u64, context);
        (*own()).actions.all.get(signal as usize - 1).map_or(0, |action| action.handler)
    }
}

/// Clears the thread's last trap in `context`, unless that has raised `signal`: it may be a single step by the world. Returns whether
/// a program has sent the signal.
unsafe fn forget_trap(signal: u64, context: *mut Context) -> bool {
    unsafe {
        let (sent, bit) = (&mut (*own()).actions.sent, 1 << (signal - 1));
        let is_sent = *sent & bit != 0;
        *sent &= !bit;
        if is_sent || FAULTS & bit == 0 {
            let registers = &mut (*context).registers;
            (registers[register::TRAP], registers[register::ERROR]) = (0, 0);
        }
        is_sent
    }
}

/// The program's action for a signal whose handler is about to run.
pub unsafe fn take_action(signal: u64) -> Action {
    let own = unsafe { &mut *own() };
    let kept = &mut own.actions.all[signal as usize - 1];
    let action = *kept;
    if action.flags & SA_RESETHAND != 0 {
        kept.handler = 0;
        own.handled &= !(1 << (signal - 1));
        if OURS & 1 << (signal - 1) == 0 {
            set(signal, kept);
        }
    }
    action
}

pub fn info(raised: &Raised) -> Info {
    let mut info = [0; 16];
    info[0] = raised.signal as u64;
    info[1] = u64::from(raised.code as u32);
    info[2] = u64::from(raised.ids[0] as u32) | u64::from(raised.ids[1] as u32) << 32;
    info[3] = raised.value;
    info
}

/// Raises a signal in this thread.
pub unsafe fn deliver(raised: &Raised) {
    let (own, signal, info) = (own(), raised.signal as u64, info(raised));
    unsafe {
        if signal == SIGTRAP && (*own).ignored & 1 << (SIGTRAP - 1) != 0 {
            // The kernel may have forgotten that.
            return;
        }
        let (actions, bit) = (&mut (*own).actions, 1 << (signal - 1));
        if ENDING_SIGNALS & !actions.released & bit != 0 {
            actions.released |= bit;
            if let Some(kept) = actions.all.get(signal as usize - 1).filter(|kept| kept.handler > IGNORE) {
                set(signal, &for_kernel(*kept, (*own).has_own_stacks));
            }
        }
        (*own).handled &= !((*own).actions.once & bit);
        (*own).actions.sent |= bit;
    }
    let (process, thread) = (raw(call::getpid, [0; 6]) as u64, raw(call::gettid, [0; 6]) as u64);
    raw(call::rt_tgsigqueueinfo, [process, thread, signal, &raw const info as u64, 0, 0]);
}

/// Does what the program's action says for a signal that the library has caught.
unsafe fn act(signal: u64, cause: *mut Cause, context: *mut Context) {
    unsafe {
        let handler = (*own()).actions.all[signal as usize - 1].handler;
        let was_sent = (*cause).code <= 0 || signal == SIGSYS;
        if handler == IGNORE && was_sent {
            return;
        }
        if handler <= IGNORE || frames::is_own((*context).registers[register::RSP]) {
            die(signal);
        } else if (*own()).has_own_stacks {
            frames::enter(&mut *context, &*cause.cast(), (*context).mask);
        } else {
            let handler: unsafe extern "C" fn(i32, *mut Cause, *mut Context) =
                core::mem::transmute(take_action(signal).handler);
            handler(signal as i32, cause, context);
        }
    }
}

/// Ends the process by `signal`, at the latest when the running handler returns.
pub fn die(signal: u64) {
    set(signal, &NO_ACTION);
    raw(call::tgkill, [raw(call::getpid, [0; 6]) as u64, raw(call::gettid, [0; 6]) as u64, signal, 0, 0, 0]);
}

/// Answers `sigaltstack` for a thread whose alternate stack is `kept`, and whose stack pointer is `pointer`.
unsafe fn other_stack(kept: *mut Stack, pointer: u64, new: *const Stack, old: *mut Stack) -> isize {
    const LEAST: u64 = 2048;
    unsafe {
        let mut before = *kept;
        if before.length == 0 {
            before.flags = SS_DISABLE;
        } else if before.holds(pointer) && before.flags & SS_AUTODISARM == 0 {
            before.flags |= SS_ONSTACK;
        }
        if let Some(new) = new.as_ref() {
            match new.flags & !SS_AUTODISARM {
                _ if before.flags & SS_ONSTACK != 0 => return EPERM,
                0 | SS_ONSTACK if new.length < LEAST => return ENOMEM,
                0 | SS_ONSTACK => *kept = Stack { flags: new.flags & SS_AUTODISARM, ..*new },
                SS_DISABLE => *kept = Stack::NONE,
                _ => return EINVAL,
            }
        }
        if !old.is_null() {
            *old = before;
        }
    }
    0
}

/// The signals that the kernel blocks for this thread, which also change while handlers run.
pub fn kernels_mask() -> u64 {
    let mut mask = 0_u64;
    raw(call::rt_sigprocmask, [0, 0, &raw mut mask as u64, 8, 0, 0]);
    mask
}

/// The signals that this thread blocks.
fn mask_now(slot: *mut Slot) -> u64 {
    // SAFETY: the thread's own slot.
    kernels_mask() & !OURS | unsafe { (*slot).blocked } & OURS
}

/// Tells the world which signals this thread blocks.
pub fn note_mask(slot: *mut Slot) {
    // SAFETY: as above.
    unsafe { (*slot).blocked = mask_now(slot) };
}

/// Answers `rt_sigprocmask`. Returns after the handlers of signals that are no longer blocked.
pub unsafe fn mask(a: [u64; 6]) -> isize {
    unsafe {
        if a[3] != 8 {
            return EINVAL;
        }
        let before = mask_now(slot());
        if a[1] != 0 {
            let set = *(a[1] as *const u64) & !NEVER;
            let blocked = match a[0] as i32 {
                0 => before | set,
                1 => before & !set,
                2 => set,
                _ => return EINVAL,
            };
            set_mask(blocked);
        }
        if a[2] != 0 {
            *(a[2] as *mut u64) = before;
        }
        take_unblocked();
    }
    0
}

/// Takes the pending signals that are no longer blocked, until one has to wait for the end of the call.
unsafe fn take_unblocked() {
    unsafe {
        while (*slot()).pending & !(*slot()).blocked != 0 && (*slot()).raised_count == 0 {
            ask(notice::UNBLOCKED, [0; 6]);
        }
    }
}

pub unsafe fn set_mask(blocked: u64) {
    let kernels = blocked & !OURS;
    unsafe { (*slot()).blocked = blocked };
    raw(call::rt_sigprocmask, [2, &raw const kernels as u64, 0, 8, 0, 0]);
}

/// A call that waits with another signal mask, so that signals which this mask allows interrupt it.
pub unsafe fn with_mask(number: i64, a: [u64; 6]) -> isize {
    unsafe {
        let mask = match number {
            call::rt_sigsuspend => a[0],
            call::ppoll => a[3],
            call::pselect6 if a[5] != 0 => *(a[5] as *const u64),
            call::pselect6 => 0,
            _ => a[4],
        } as *const u64;
        if mask.is_null() {
            return ask(number, a);
        }
        let before = mask_now(slot());
        set_mask(*mask & !NEVER);
        let result = ask(number, a);
        if (*slot()).raised_count > 0 {
            // Its handler starts with this mask, and returns to the earlier one.
            (*slot()).blocked = before;
            return result;
        }
        set_mask(before);
        take_unblocked();
        result
    }
}

/// Handles an intercepted system call, or the world's signal to a thread that spins.
unsafe extern "C" fn on_call(_: i32, cause: *mut Cause, context: *mut Context) {
    unsafe {
        if forget_trap(SIGSYS, context) {
            return act(SIGSYS, cause, context);
        }
        let context = &mut *context;
        if (*cause).code != USER_DISPATCH {
            (*slot()).registers = sites::of(context);
            ask(notice::SPINS, [0; 6]);
        } else if context.registers[register::RAX] as i64 != call::rt_sigreturn {
            match answer(context) {
                // Back to the instruction, whose number is still in its register.
                frames::RESTART => context.registers[register::RIP] -= 2,
                result => context.registers[register::RAX] = result as u64,
            }
        } else if (*own()).has_own_stacks {
            frames::leave(context);
        } else {
            gate_resume(context.registers[register::RSP] as *const Context);
        }
        frames::finish(context);
    }
}

/// The result of the system call at which `context` was intercepted.
unsafe fn answer(context: &mut Context) -> isize {
    let (number, pointer) = (context.registers[register::RAX] as i64, context.registers[register::RSP]);
    let a = [register::RDI, register::RSI, register::RDX, register::R10, register::R8, register::R9]
        .map(|register| context.registers[register]);
    unsafe {
        (*slot()).caller = [context.registers[register::RIP], pointer];
        match number {
            call::rt_sigprocmask => {
                let result = crate::call(number, a);
                // The thread continues with the mask to which this handler returns.
                context.mask = kernels_mask();
                result
            }
            call::sigaltstack => {
                // The kernel takes its stack from the context when the handler returns.
                let kept = if (*own()).has_own_stacks { frames::alternate() } else { &raw mut context.stack };
                other_stack(kept, pointer, a[0] as *const Stack, a[1] as *mut Stack)
            }
            call::clone => {
                let result = start::begin(context, a[0], &a);
                if result > 0 {
                    sites::at_call(site::AFTER_CALL, number, sites::of_call(context));
                }
                result
            }
            call::fork => start::begin(context, SIGCHLD, &[0; 6]),
            call::vfork => start::begin(context, CLONE_VFORK | CLONE_VM | SIGCHLD, &[0; 6]),
            call::exit => start::end(a[0]),
            call::exit_group => start::end_process(a[0]),
            _ => sites::around(number, sites::of_call(context), || crate::call(number, a)),
        }
    }
}

/// Handles a signal for which the program has a handler, if the library has stacks of its own.
unsafe extern "C" fn on_signal(signal: i32, cause: *mut Cause, context: *mut Context) {
    unsafe {
        forget_trap(signal as u64, context);
        act(signal as u64, cause, context);
    }
}

/// Handles a read of the cycle counter or of a random number, or a real fault of the program.
unsafe extern "C" fn on_fault(_: i32, cause: *mut Cause, context: *mut Context) {
    unsafe {
        forget_trap(SIGSEGV, context);
        let guarded = if (*cause).code > 0 { core::mem::take(&mut (*slot()).guarded) } else { 0 };
        if (*cause).code == FROM_KERNEL
            && (read_ticks(&mut *context)
                || random::emulate(&mut *context)
                || passes_trap(&*context)
                || sites::passes_trap(&*context))
        {
            (*slot()).guarded = guarded;
            frames::finish(&mut *context);
        } else if guarded != 0 {
            // The library met a bad address in a call's arguments.
            let registers = &mut (*context).registers;
            (registers[register::RSP], registers[register::RIP]) = (guarded, gate_failed as *const () as u64);
        } else {
            act(SIGSEGV, cause, context);
        }
    }
}

/// Whether `context` has faulted at a watched line, and can go on now.
unsafe fn passes_trap(context: &Context) -> bool {
    let address = context.registers[register::RIP];
    // SAFETY: the processor has just fetched this byte.
    unsafe { *(address as *const u8) == LINE_TRAP && ask(notice::TRAPPED, [address, 0, 0, 0, 0, 0]) == 1 }
}

/// Executes the instruction at which `context` has faulted, if it is `RDTSC` or `RDTSCP`.
unsafe fn read_ticks(context: &mut Context) -> bool {
    let registers = &mut context.registers;
    let code = registers[register::RIP] as *const u8;
    let byte = |index: usize| unsafe { *code.add(index) };
    let length = match byte(0) {
        0x0F if byte(1) == 0x31 => 2,
        0x0F if byte(1) == 0x01 && byte(2) == 0xF9 => 3,
        _ => return false,
    };
    let ticks = unsafe { time::ticks() };
    (registers[register::RAX], registers[register::RDX]) = (ticks & 0xFFFF_FFFF, ticks >> 32);
    if length == 3 {
        registers[register::RCX] = 0;
    }
    registers[register::RIP] += length;
    true
}
