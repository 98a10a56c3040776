//! What the runner of a suite needs of its program's machine. All of it works on the current node.

pub use crate::machine::suites::{
    begin_test, busy_time, goroutines, hold_printer, printer, signal_handlers, waiters,
};

use sim::fault::stalls::Frame;

/// The moment of a stall that is a pause of the whole program.
pub const PAUSED: &str = "together with all other threads";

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
