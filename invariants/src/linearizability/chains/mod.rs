//! Registers whose reads identify the writes that they saw: an exact check in nearly linear time.
//!
//! If all written values differ, a read identifies its write.
//! So each operation belongs to a *chain*: a blind
//! write, the writes that build on it, and the reads of each link. (The first chain begins with the initial
//! value.) In every order that explains the history
//! - a chain has the order that its reads show, and
//! - chains don't interleave, since each one overwrites the previous one.
//!
//! Let f(C) be the first return in chain C, and s(C) the last call. C must precede D if f(C) < s(D). If two
//! chains must precede each other, there is no order. Otherwise there is one: in a longer cycle, take the chain
//! C with the latest s, and D and E that follow it; then f(D) < s(E) <= s(C), so D must both precede and follow
//! C. (For single writes, these are the zones of Gibbons and Korach, 1997.)
//!
//! A write that no read saw is a chain of its own. If it never returned, it is left out, since nothing depends on it.

mod arrange;
mod patterns;
mod register;

pub use patterns::Pattern;
pub use register::decide_register;

use super::partition::Partition;
use super::verdict::{Decision, Violation};
use patterns::Found;

/// The position of an operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Role {
    /// A link of a chain: its write, or a read that saw it.
    Link { chain: u32, link: u32, is_read: bool },
    /// Anywhere between its call and its return, since it shows nothing.
    Anywhere,
    /// Nowhere: it never returned, and nothing depends on it.
    LeftOut,
}

/// The chain of the initial value.
const INITIAL: u32 = 0;

fn decision<Call, Return>(part: &Partition<'_, Call, Return>, roles: Result<Vec<Role>, Found>) -> Decision {
    let order = roles.and_then(|roles| arrange::arrange(part, &roles));
    match order {
        Ok(order) => {
            Decision::Linearizable(order.into_iter().map(|operation| part.id(operation as usize)).collect())
        }
        Err(found) => {
            Decision::Violated(Violation::Chain(found.pattern(|operation| part.id(operation as usize))))
        }
    }
}
