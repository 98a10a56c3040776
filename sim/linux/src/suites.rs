//! What the runner of a suite needs of its program's machine. All of it works on the current node.

pub use crate::machine::suites::{
    author, begin_test, busy_time, goroutines, hold_printer, printer, signal_handlers, waiters,
};

use sim::fault::stalls::Frame;

/// The moment of a stall that is a pause of the whole program.
pub const PAUSED: &str = "together with all other threads";

/// The thread that prints a line. Its numbers are only good for comparisons.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Author {
    /// Its process.
    pub process: i32,
    /// Tells it from the other threads.
    pub thread: usize,
}

/// A thread or goroutine that waits.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Waiter {
    /// Such as `goroutine 7`.
    pub name: String,
    /// What it does, such as `receives from a channel`.
    pub wait: String,
    /// Its number, if it is a goroutine of the first process, and has code outside Go's own library.
    pub own: Option<u64>,
    /// Its calls, the innermost first.
    pub frames: Vec<Frame>,
}
