//! Tells the host's signals from the simulation's. A run whose program the host has ended is no result.

use super::Process;
use crate::Refusal;
use crate::machine::branch::{self, link};
use shim::page::ENDING_SIGNALS;

/// Whether hosts end their jobs with `signal`.
pub(crate) fn is_ending(signal: i32) -> bool {
    ENDING_SIGNALS >> (signal - 1) & 1 == 1
}

/// What has happened to a process that the host ended with `signal`.
pub(crate) fn cause(signal: i32) -> String {
    match signal {
        libc::SIGKILL => "was killed, perhaps because the host ran out of memory".to_owned(),
        _ => format!("was killed by {}", crate::signal_name(signal)),
    }
}

impl Process {
    /// The simulation gives it `signal`.
    pub(super) fn note_given(&self, signal: i32) {
        self.given.set(self.given.get() | 1 << (signal - 1));
    }

    /// It has died of `signal`. If that came from the host, its run ends with an error.
    pub(super) fn check_origin(&self, signal: i32) {
        if is_ending(signal) && self.given.get() >> (signal - 1) & 1 == 0 {
            let why = format!("a program on {} {}", self.host.name(), cause(signal));
            link::disturb();
            branch::give_up(&why);
            self.host.finish(Err(Refusal::new(why)));
        }
    }
}
