//! Starts processes, threads and newly loaded programs. Each waits until the world lets it run.

use crate::gate::{dispatch, gate_park, gate_resume, gate_thread};
use crate::linux::*;
use crate::page::{PAGE_AT, PAGE_FD, Page, Slot, notice};
use crate::turn::{ask, hand_over, page, raise, slot};
use crate::{call, epoll, exec, frames, own, raw, signals, time};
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
        (*own()).has_own_stacks = (*slot).small_stacks != 0;
        if (*own()).has_own_stacks {
            (*slot).alternate = [0; 3];
            frames::install((*page()).loading as usize);
        }
        signals::catch((*own()).has_own_stacks);
        time::replace_vdso(value(auxiliary, AT_SYSINFO_EHDR) as usize);
        print_by_lines();
        join_world();
        await_first_turn(slot);
        correct(auxiliary, slot);
        raw(call::prctl, [PR_SET_NAME, &raw const (*slot).scratch as u64, 0, 0, 0, 0]);
        // Libc remembers the id that the kernel assigned to this thread.
        let mut word = 0_u64;
        if raw(call::prctl, [PR_GET_TID_ADDRESS, &raw mut word as u64, 0, 0, 0, 0]) == 0 && word != 0 {
            *(word as *mut i32) = (*slot).thread;
        }
        ask(call::getrandom, [value(auxiliary, AT_RANDOM), 16, 0, 0, 0, 0]);
        #[cfg(not(bare))]
        crate::random::replace_guards(value(auxiliary, AT_RANDOM) as *const _);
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

/// Puts the simulation's IDs among those values, and the program's path in its image.
unsafe fn correct(mut auxiliary: *mut [u64; 2], slot: *const Slot) {
    unsafe {
        loop {
            match &mut *auxiliary {
                [0, _] => return,
                [kind @ AT_UID..=AT_EGID, id] => *id = (*slot).ids[(*kind - AT_UID) as usize % 4].into(),
                [AT_EXECFN, path] => *path += (*page()).lower.copy_prefix,
                _ => {}
            }
            auxiliary = auxiliary.add(1);
        }
    }
}

/// Makes libc write each line as it ends, even if the output isn't a terminal.
#[cfg(not(bare))]
fn print_by_lines() {
    const LINE_BUFFERED: c_int = 1;
    unsafe extern "C" {
        static stdout: *mut u8;
        // By this name, no sanitizer intercepts it, and so starts too early.
        #[link_name = "_IO_setvbuf"]
        fn setvbuf(file: *mut u8, buffer: *mut u8, mode: c_int, size: usize) -> c_int;
    }
    // SAFETY: libc is loaded, and its output hasn't been used yet.
    unsafe { setvbuf(stdout, core::ptr::null_mut(), LINE_BUFFERED, 4096) };
}

#[cfg(bare)]
fn print_by_lines() {}

/// Sets what is lost in a fork, and in an `execve` by another thread than the first.
unsafe fn join_world() {
    raw(call::prctl, [PR_SET_PDEATHSIG, SIGKILL, 0, 0, 0, 0]);
    // Yama lets only its ancestors reach a process, and a branch of the world is a child of hogwash.
    raw(call::prctl, [PR_SET_PTRACER, unsafe { (*page()).world } as u64, 0, 0, 0, 0]);
}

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
        let is_thread = flags & CLONE_THREAD != 0;
        (*child).alternate = if is_thread { [0; 3] } else { (*slot()).alternate };
        // For `settle`.
        (*child).args = [flags, a[3], 0, 0, 0, 0];
        // A sibling on the machine, so that the world's process can wait for it.
        let forks = CLONE_PARENT | SIGCHLD;
        let started = if is_thread {
            let alive = &raw const (*child).alive as u64;
            let flags = THREAD | flags & CLONE_SETTLS | CLONE_CHILD_SETTID | CLONE_CHILD_CLEARTID;
            gate_thread(flags, first_stack(context, a[1], reserved as usize), 0, alive, a[4])
        } else if (*own()).has_own_stacks {
            gate_thread(forks, first_stack(context, a[1], reserved as usize), 0, 0, 0)
        } else {
            raw(call::clone, [forks, 0, 0, 0, 0, 0])
        };
        if started == 0 {
            settle(child);
            if a[1] != 0 {
                context.registers[register::RSP] = a[1];
            }
            return 0;
        }
        ask(notice::STARTED, [reserved as u64, started as u64, 0, 0, 0, 0])
    }
}

/// Prepares the stack on which the child in the slot `index` begins. It goes on with the stack pointer `top`, unless that is 0.
unsafe fn first_stack(context: &Context, top: u64, index: usize) -> u64 {
    unsafe {
        let copy = if (*own()).has_own_stacks {
            frames::inherit(context, index)
        } else {
            let copy = ((top - 512 - size_of::<Context>() as u64) & !63) as *mut Context;
            *copy = Context { floating_point: 0, stack: Stack::NONE, ..*context };
            copy
        };
        (*copy).registers[register::RAX] = 0;
        if top != 0 {
            (*copy).registers[register::RSP] = top;
        }
        let at = copy as u64 - 16;
        *(at as *mut [u64; 2]) = [copy as u64, index as u64];
        at
    }
}

/// The first steps of a new thread or process.
unsafe fn settle(slot: *mut Slot) {
    unsafe {
        let [flags, word, ..] = (*slot).args;
        if flags & CLONE_THREAD == 0 {
            join_world();
        }
        await_first_turn(slot);
        if flags & CLONE_CHILD_SETTID != 0 {
            *(word as *mut i32) = (*slot).thread;
        }
        arm();
    }
}

/// The entry point of a child of `gate_thread`.
#[unsafe(no_mangle)]
unsafe extern "C" fn begin_thread(context: *mut Context, index: usize) -> ! {
    unsafe {
        if (*own()).has_own_stacks {
            frames::install(index);
        }
        settle(&raw mut (*page()).slots[index]);
        frames::finish(&mut *context);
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
        raw(call::set_tid_address, [0; 6]);
        // SAFETY: the slot and its stack are free from then on, and aren't used any more.
        unsafe { gate_park((*slot).alive.as_ptr()) }
    }
    loop {
        raw(number, [code, 0, 0, 0, 0, 0]);
    }
}
