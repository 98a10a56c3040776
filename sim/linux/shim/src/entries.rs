//! The part of the JVM's agent that only stalls need: it tells which classes run outside the main thread, and when a thread loops.
//!
//! Breakpoints are too dear for all classes, and those that load first belong to a launcher or a test framework.

use crate::{FIRST_EVENT, Interface, SET_EVENT_NOTIFICATION_MODE, agent, offer};
use core::sync::atomic::{AtomicU64, Ordering::Relaxed};

const CREATE_RAW_MONITOR: usize = 31;
const RAW_MONITOR_ENTER: usize = 33;
const RAW_MONITOR_EXIT: usize = 34;
const GET_METHOD_DECLARING_CLASS: usize = 65;
const GET_THREAD_LOCAL_STORAGE: usize = 102;
const SET_THREAD_LOCAL_STORAGE: usize = 103;

const VM_INIT: usize = 50;
const THREAD_START: usize = 52;
const METHOD_ENTRY: usize = 65;

/// A watched thread is interpreted. So it is left alone after this many calls of known methods in a row, and all are after the total.
const IDLE_MAX: u64 = 10_000;
const CALLS_MAX: u64 = 1_000_000;

/// The main thread's `JNIEnv`.
static MAIN: AtomicU64 = AtomicU64::new(0);
/// Held while a class gets its breakpoints, so that no other thread runs past them.
static MONITOR: AtomicU64 = AtomicU64::new(0);
static CALLS: AtomicU64 = AtomicU64::new(0);
/// Recent methods whose classes were told.
static KNOWN: [AtomicU64; 32_749] = [const { AtomicU64::new(0) }; _];

/// A loop with breakpoints takes too long a way through the JVM for the simulation to see that it spins.
pub fn count_hit(is_silent: bool) {
    const HITS: u64 = 256;
    static SILENT: AtomicU64 = AtomicU64::new(0);
    let count = if is_silent { SILENT.load(Relaxed) + 1 } else { 0 };
    SILENT.store(count, Relaxed);
    if is_silent && count.is_multiple_of(HITS) {
        crate::ask([agent::LOOPS, count / HITS, 0, 0, 0, 0]);
    }
}

pub fn prepare(tool: Interface, callbacks: &mut [*const (); crate::EVENTS]) {
    callbacks[VM_INIT - FIRST_EVENT] = begun as *const ();
    callbacks[THREAD_START - FIRST_EVENT] = started as *const ();
    callbacks[METHOD_ENTRY - FIRST_EVENT] = entered as *const ();
    tool.call(SET_EVENT_NOTIFICATION_MODE, [1, VM_INIT as u64, 0]);
}

extern "C" fn begun(tool: Interface, jni: u64, _thread: u64) {
    MAIN.store(jni, Relaxed);
    if tool.call(CREATE_RAW_MONITOR, [c"hogwash".as_ptr() as u64, MONITOR.as_ptr() as u64]) {
        tool.call(SET_EVENT_NOTIFICATION_MODE, [1, THREAD_START as u64, 0]);
    }
}

extern "C" fn started(tool: Interface, jni: u64, thread: u64) {
    if jni != MAIN.load(Relaxed) && CALLS.load(Relaxed) < CALLS_MAX {
        tool.call(SET_EVENT_NOTIFICATION_MODE, [1, METHOD_ENTRY as u64, thread]);
    }
}

extern "C" fn entered(tool: Interface, _jni: u64, thread: u64, method: u64) {
    let known = &KNOWN[method as usize % KNOWN.len()];
    let (mut idle, mut class) = (0_u64, 0_u64);
    if known.load(Relaxed) == method {
        tool.call(GET_THREAD_LOCAL_STORAGE, [0, &raw mut idle as u64]);
    } else if tool.call(GET_METHOD_DECLARING_CLASS, [method, &raw mut class as u64]) {
        tool.call(RAW_MONITOR_ENTER, [MONITOR.load(Relaxed)]);
        offer(tool, agent::RUNS, class);
        known.store(method, Relaxed);
        tool.call(RAW_MONITOR_EXIT, [MONITOR.load(Relaxed)]);
    }
    tool.call(SET_THREAD_LOCAL_STORAGE, [0, idle + 1]);
    if idle >= IDLE_MAX || CALLS.fetch_add(1, Relaxed) >= CALLS_MAX {
        tool.call(SET_EVENT_NOTIFICATION_MODE, [0, METHOD_ENTRY as u64, thread]);
    }
}
