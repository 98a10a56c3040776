//! An agent for the JVM, and the root of a library of its own. It sets the breakpoints that the simulation asks for, and tells their hits.
//!
//! # Safety
//! For every `unsafe` block here: the numbers and parameters of functions are those of the JVMTI specification, each parameter is
//! one word, and a result is read only after its function has succeeded.
#![no_std]

mod agent;
#[cfg(stalls)]
mod entries;

use agent::Line;
use core::ptr::null;
use core::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};

/// Of the `JavaVM`. Functions count from 1.
const GET_ENV: usize = 7;
const SET_EVENT_NOTIFICATION_MODE: usize = 2;
const SET_BREAKPOINT: usize = 38;
const CLEAR_BREAKPOINT: usize = 39;
const DEALLOCATE: usize = 47;
const GET_CLASS_SIGNATURE: usize = 48;
const GET_SOURCE_FILE_NAME: usize = 50;
const GET_CLASS_METHODS: usize = 52;
const GET_METHOD_NAME: usize = 64;
const GET_LINE_NUMBER_TABLE: usize = 70;
const GET_STACK_TRACE: usize = 104;
const SET_EVENT_CALLBACKS: usize = 122;
const ADD_CAPABILITIES: usize = 142;

const VERSION: u64 = 0x3001_0000;
/// Names of source files, line numbers, and breakpoints. Stalls need the entries of methods too.
const CAPABILITIES: u128 = 1 << 11 | 1 << 12 | 1 << 19 | (cfg!(stalls) as u128) << 24;
const FIRST_EVENT: usize = 50;
const EVENTS: usize = 16;
const CLASS_PREPARE: usize = 56;
const BREAKPOINT: usize = 62;

/// Recent breakpoints, each with whether it was told. That keeps a loop fast.
static TOLD: [(AtomicU64, AtomicBool); 4093] = [const { (AtomicU64::new(0), AtomicBool::new(false)) }; _];

unsafe extern "C" {
    fn write(descriptor: i32, bytes: *const core::ffi::c_void, length: usize) -> isize;
    safe fn abort() -> !;
}

/// A `JavaVM` or a `jvmtiEnv`.
#[repr(transparent)]
#[derive(Clone, Copy)]
struct Interface(*const *const unsafe extern "C" fn(Interface, ...) -> i32);

impl Interface {
    /// Returns whether it succeeds.
    fn call<const COUNT: usize>(self, function: usize, words: [u64; COUNT]) -> bool {
        let [a, b, c, d, e] = core::array::from_fn(|index| words.get(index).copied().unwrap_or(0));
        unsafe { (*(*self.0).add(function - 1))(self, a, b, c, d, e) == 0 }
    }

    /// Lends `use_it` the address of the text that `function` has for `subject`.
    fn with_text(self, function: usize, subject: u64, use_it: impl FnOnce(u64)) {
        let mut text = 0_u64;
        if self.call(function, [subject, &raw mut text as u64, 0, 0]) {
            use_it(text);
            self.call(DEALLOCATE, [text, 0, 0, 0]);
        }
    }

    /// The same for an array and its length.
    fn with_array<T>(self, function: usize, subject: u64, use_it: impl FnOnce(*const T, usize)) {
        let mut count = 0_u32;
        let mut array = null::<T>();
        if self.call(function, [subject, &raw mut count as u64, &raw mut array as u64, 0]) {
            use_it(array, count as usize);
            self.call(DEALLOCATE, [array as u64, 0, 0, 0]);
        }
    }
}

fn ask(words: [u64; 6]) -> u64 {
    unsafe { write(agent::DESCRIPTOR as i32, words.as_ptr().cast(), size_of_val(&words)).max(0) as u64 }
}

/// It never fails, since the program must go on, with or without lines.
#[unsafe(export_name = "Agent_OnLoad")]
extern "C" fn load(machine: Interface) -> i32 {
    let mut tool = Interface(null());
    let capabilities = CAPABILITIES;
    let mut callbacks = [null::<()>(); EVENTS];
    callbacks[CLASS_PREPARE - FIRST_EVENT] = prepared as *const ();
    callbacks[BREAKPOINT - FIRST_EVENT] = hit as *const ();
    if machine.call(GET_ENV, [&raw mut tool as u64, VERSION, 0, 0])
        && tool.call(ADD_CAPABILITIES, [&raw const capabilities as u64, 0, 0, 0])
    {
        #[cfg(stalls)]
        entries::prepare(tool, &mut callbacks);
        tool.call(SET_EVENT_CALLBACKS, [callbacks.as_ptr() as u64, size_of_val(&callbacks) as u64, 0, 0]);
        for event in [CLASS_PREPARE, BREAKPOINT] {
            tool.call(SET_EVENT_NOTIFICATION_MODE, [1, event as u64, 0, 0]);
        }
    }
    0
}

extern "C" fn prepared(tool: Interface, _jni: u64, _thread: u64, class: u64) {
    offer(tool, agent::CLASS, class);
}

/// Tells of `class` in a message of this `kind`, and sets the breakpoints that the simulation wants there.
fn offer(tool: Interface, kind: u64, class: u64) {
    let mut source = 0;
    tool.with_text(GET_SOURCE_FILE_NAME, class, |file| {
        tool.with_text(GET_CLASS_SIGNATURE, class, |name| source = ask([kind, name, file, 0, 0, 0]));
    });
    if source != 0 {
        tool.with_array::<u64>(GET_CLASS_METHODS, class, |methods, count| {
            (0..count).for_each(|index| watch(tool, source, unsafe { *methods.add(index) }));
        });
    }
}

fn watch(tool: Interface, source: u64, method: u64) {
    tool.with_array::<Line>(GET_LINE_NUMBER_TABLE, method, |lines, count| {
        tool.with_text(GET_METHOD_NAME, method, |name| {
            ask([agent::METHOD, source, method, name, lines as u64, count as u64]);
        });
        let all = (0..count).map(|index| unsafe { lines.add(index).read_volatile() });
        for (index, line) in all.filter(|line| line.number != 0).enumerate() {
            if cfg!(stalls) && index.is_multiple_of(8) {
                ask([agent::SETS, 0, 0, 0, 0, 0]);
            }
            tool.call(SET_BREAKPOINT, [method, line.location, 0, 0]);
        }
    });
}

extern "C" fn hit(tool: Interface, _jni: u64, _thread: u64, method: u64, location: u64) {
    // A method has less than 64 KiB of code.
    let breakpoint = method << 16 | location;
    let (last, is_told) = &TOLD[breakpoint as usize % TOLD.len()];
    let is_same = last.swap(breakpoint, Relaxed) == breakpoint;
    let is_silent = is_told.swap(true, Relaxed) && is_same;
    #[cfg(stalls)]
    entries::count_hit(is_silent);
    if !is_silent {
        let (mut frames, mut count) = ([[0_u64; 2]; agent::FRAMES], 0_u32);
        let at = &raw mut frames as u64;
        tool.call(GET_STACK_TRACE, [0, 0, agent::FRAMES as u64, at, &raw mut count as u64]);
        if ask([agent::HIT, method, location, is_told.as_ptr() as u64, at, count.into()]) == 1 {
            tool.call(CLEAR_BREAKPOINT, [method, location]);
        }
    }
}

#[panic_handler]
fn panic(_: &core::panic::PanicInfo<'_>) -> ! {
    abort()
}

/// The core library refers to it, since it was compiled for unwinding. Nothing unwinds here.
#[unsafe(no_mangle)]
extern "C" fn rust_eh_personality() {}
