//! Starts processes, threads and newly loaded programs. Each waits until the world lets it run.

use crate::gate::{dispatch, gate_resume, gate_thread};
use crate::linux::*;
use crate::page::{PAGE_AT, PAGE_FD, Page, Slot, notice};
use crate::turn::{ask, hand_over, page, raise, slot};
use crate::{call, epoll, exec, own, raw, signals, time};
use core::ffi::c_int;
use core::sync::atomic::Ordering::Relaxed;

/// Runs before all other code of the program.
#[cfg(not(bare))]
#[used]
#[unsafe(link_section = ".init_array")]
static START: unsafe extern "C" fn(c_int, *mut *mut u8, *mut *mut u8) = load;

pub unsafe extern "C" fn load(_: c_int, _: *mut *mut u8, environment: *mut *mut u8) {
    unsafe {
        let bytes = size_of::<Page>() as u64;
        if raw(call::mmap, [PAGE_AT as u64, bytes, 3, MAP_SHARED_FIXED_NOREPLACE, PAGE_FD as u64, 0]) < 0 {
            return;
        }
        let auxiliary = environment.add(exec::count(environment.cast()) + 1).cast::<[u64; 2]>();
        exec::hide(environment);
        let slot = &raw mut (*page()).slots[(*page()).loading as usize];
        (*own()).ignored = (*slot).ignored;
        (*slot).guarded = 0;
        (*own()).attached = true;
        (*own()).is_go = (*slot).small_stacks != 0;
        signals::catch((*slot).small_stacks != 0);
        time::replace_vdso(value(auxiliary, AT_SYSINFO_EHDR) as usize);
        print_by_lines();
        await_first_turn(slot);
        raw(call::prctl, [PR_SET_NAME, &raw const (*slot).scratch as u64, 0, 0, 0, 0]);
        // Libc remembers the id that the kernel assigned to this thread.
        let mut word = 0_u64;
        if raw(call::prctl, [PR_GET_TID_ADDRESS, &raw mut word as u64, 0, 0, 0, 0]) == 0 && word != 0 {
            *(word as *mut i32) = (*slot).thread;
        }
        ask(call::getrandom, [value(auxiliary, AT_RANDOM), 16, 0, 0, 0, 0]);
        arm();
    }
}

/// A value that the kernel passes to a new process, by its type; 0 if missing.
unsafe fn value(mut auxiliary: *const [u64; 2], kind: u64) -> u64 {
    unsafe {
        while (*auxiliary)[0] != 0 && (*auxiliary)[0] != kind {
            auxiliary = auxiliary.add(1);
        }
        (*auxiliary)[1]
    }
}

/// Makes libc write each line as it ends, even if the output isn't a terminal.
#[cfg(not(bare))]
fn print_by_lines() {
    const LINE_BUFFERED: c_int = 1;
    unsafe extern "C" {
        static stdout: *mut u8;
        fn setvbuf(file: *mut u8, buffer: *mut u8, mode: c_int, size: usize) -> c_int;
    }
    // SAFETY: libc is loaded, and its output hasn't been used yet.
    unsafe { setvbuf(stdout, core::ptr::null_mut(), LINE_BUFFERED, 4096) };
}

#[cfg(bare)]
fn print_by_lines() {}

unsafe fn await_first_turn(slot: *mut Slot) {
    unsafe {
        (*slot).number = notice::ATTACHED;
        hand_over(slot);
    }
}

/// Whether this thread can read the cycle counter, or gets a SIGSEGV.
pub fn show_ticks(show: bool) {
    raw(call::prctl, [PR_SET_TSC, if show { PR_TSC_ENABLE } else { PR_TSC_SIGSEGV }, 0, 0, 0, 0]);
}

/// From now on, this thread's system calls and reads of the cycle counter are intercepted.
fn arm() {
    show_ticks(false);
    dispatch();
    // Signals from before its first turn.
    unsafe { raise(slot()) };
}

/// Starts a thread or a process, like `clone`, `fork` and `vfork`, within the signal handler that intercepted
/// the call.
pub unsafe fn begin(context: &mut Context, flags: u64, a: &[u64; 6]) -> isize {
    unsafe {
        let reserved = ask(call::clone, [flags, a[1], a[2], a[3], a[4], context.registers[register::RSP]]);
        if reserved < 0 {
            return reserved;
        }
        if flags & CLONE_THREAD == 0 {
            epoll::share();
        }
        let child = &raw mut (*page()).slots[reserved as usize];
        if flags & CLONE_PARENT_SETTID != 0 {
            // Before the child runs: at its end, it may clear the same word.
            *(a[2] as *mut i32) = (*child).thread;
        }
        let started = if flags & CLONE_THREAD != 0 {
            let alive = &raw const (*child).alive as u64;
            let stack = thread_stack(context, a[1], reserved as u64);
            let flags = THREAD | flags & CLONE_SETTLS | CLONE_CHILD_SETTID | CLONE_CHILD_CLEARTID;
            gate_thread(flags, stack, 0, alive, a[4])
        } else {
            // A sibling on the machine, so that the world's process can wait for it.
            raw(call::clone, [CLONE_PARENT | SIGCHLD, 0, 0, 0, 0, 0])
        };
        if started == 0 {
            raw(call::prctl, [PR_SET_PDEATHSIG, SIGKILL, 0, 0, 0, 0]);
            await_first_turn(child);
            arm();
            if flags & CLONE_CHILD_SETTID != 0 {
                *(a[3] as *mut i32) = (*child).thread;
            }
            if a[1] != 0 {
                context.registers[register::RSP] = a[1];
            }
            return 0;
        }
        ask(notice::STARTED, [reserved as u64, started as u64, 0, 0, 0, 0])
    }
}

/// Prepares a new thread's stack below `top`.
unsafe fn thread_stack(context: &Context, top: u64, slot: u64) -> u64 {
    let at = (top - 512 - size_of::<Context>() as u64) & !63;
    let mut copy = *context;
    copy.registers[register::RAX] = 0;
    copy.registers[register::RSP] = top;
    copy.floating_point = 0;
    copy.stack = Stack { at: 0, flags: SS_DISABLE, length: 0 };
    // SAFETY: memory that the program reserved for the thread.
    unsafe {
        *(at as *mut Context) = copy;
        *((at - 16) as *mut [u64; 2]) = [at, slot];
    }
    at - 16
}

/// The entry point of a new thread, called by `gate_thread`.
#[unsafe(no_mangle)]
unsafe extern "C" fn begin_thread(context: *const Context, index: usize) -> ! {
    unsafe {
        await_first_turn(&raw mut (*page()).slots[index]);
        arm();
        gate_resume(context)
    }
}

/// Ends this thread. The kernel then clears `alive`, which the world waits for.
pub unsafe fn end(code: u64) -> ! {
    unsafe {
        let slot = slot();
        (*slot).alive.store(1, Relaxed);
        raw(call::set_tid_address, [&raw const (*slot).alive as u64, 0, 0, 0, 0, 0]);
        leave(slot, call::exit, code)
    }
}

/// Ends this process.
pub unsafe fn end_process(code: u64) -> ! {
    unsafe { leave(slot(), call::exit_group, code) }
}

/// Hands over for the last time.
unsafe fn leave(slot: *mut Slot, number: i64, code: u64) -> ! {
    unsafe {
        ((*slot).number, (*slot).args) = (number, [code, 0, 0, 0, 0, 0]);
        hand_over(slot);
    }
    // SAFETY: the world waits for this thread's end, and has set how it ends.
    let number = unsafe { (*slot).number };
    if number == call::exit && raw(call::gettid, [0; 6]) == raw(call::getpid, [0; 6]) {
        // The first thread stays, because the world reaches memory and descriptors by the process's id.
        let alive = unsafe { &(*slot).alive };
        alive.store(0, Relaxed);
        raw(call::set_tid_address, [0; 6]);
        raw(call::futex, [alive.as_ptr() as u64, FUTEX_WAKE, 1, 0, 0, 0]);
        loop {
            raw(call::pause, [0; 6]);
        }
    }
    loop {
        raw(number, [code, 0, 0, 0, 0, 0]);
    }
}
