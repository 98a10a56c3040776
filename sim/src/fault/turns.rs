//! Faults that are the steps of an operator, who takes each only when the system is healthy.

use super::{Cause, Fault};
pub use crate::trigger::turns::mark;
use crate::trigger::turns::number;

/// The number of the turn that `fault` waits for, if it is a step of an operator.
pub fn of(fault: &Fault) -> Option<u32> {
    match &fault.after.as_ref()?.event {
        Cause::Mark(mark) => number(mark),
        _ => None,
    }
}
