//! Checks whether a concurrent history is linearizable.
//!
//! It is if its operations fit into one order that respects real time (an operation that returned before
//! another was called comes first), and that a sequential object could have executed (Herlihy and Wing 1990).
//! The object can be any [`Model`]. This module doesn't depend on the simulator.
//!
//! ```
//! use hogwash_invariants::linearizability::models::{Register, RegisterCall, RegisterReturn};
//! use hogwash_invariants::linearizability::{History, Verdict, check, validate};
//!
//! let mut history = History::new();
//! let write = history.call(RegisterCall::Write(1));
//! let read = history.call(RegisterCall::Read);
//! history.returned(read, RegisterReturn::Value(Some(1)))?;
//! // The write never returns: it may happen at any time after its call, or never.
//! let late_read = history.call(RegisterCall::Read);
//!
//! // The write must have happened, since its value was read.
//! let Verdict::Linearizable { order } = check(&Register::new(), &history) else { panic!("it is linearizable") };
//! assert_eq!(order, [write, read]);
//! validate(&Register::new(), &history, &order)?;
//!
//! // Once read, it cannot have been undone.
//! history.returned(late_read, RegisterReturn::Value(None))?;
//! let Verdict::Violated(violation) = check(&Register::new(), &history) else { panic!("it is not") };
//! assert_eq!(
//!     violation.describe(&history).to_string(),
//!     "operation #2 saw the initial value, but #1, which must come later, had returned before #2 was called
//!   #1 Read -> Value(Some(1)), called at event 1, returned at event 2
//!   #2 Read -> Value(None), called at event 3, returned at event 4"
//! );
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! # Method
//! The problem is NP-complete, so there are several methods, the cheapest first:
//! 1. Split the history by [`Model::key`], and decide each part alone.
//! 2. Use the model's [`Model::shortcut`], if it has one for this history. It takes nearly linear time:
//!    [`chains`] does so for registers whose reads identify the writes that they saw.
//! 3. Run two general searches in turns: one along time, which keeps every explanation of the past that isn't covered
//!    by another, and a depth-first one with a cache.
//!
//! Beyond a budget of steps, the verdict is [`Verdict::Undecided`]. The same history always gets the same verdict,
//! since there is no clock, thread or randomness.
//!
//! # What a verdict proves
//! [`Verdict::Linearizable`] has an order, which [`validate`] checks in linear time with separate code. A
//! [`Violation`] names the operations that contradict each other, or the longest prefix with an explanation and the
//! operation that doesn't fit.
//!
//! # Conventions
//! Collections of histories differ in these, and each can change a verdict:
//! - **Touching operations** (one returns at the time at which another is called) are concurrent: see
//!   [`History::from_intervals`].
//! - **Refused** is not **unknown**: [`History::did_not_happen`] is for the former, an operation that stays open for
//!   the latter. If it is known to have happened but not with which answer: [`History::returned_something`].
//! - **Reading nothing** is not reading something unknown, and the **initial value** is the model's: see
//!   [`models::Register`].

pub mod chains;
pub mod models;

mod checker;
mod depth_first;
mod frontier;
mod history;
mod intern;
mod just_in_time;
mod model;
mod partition;
mod problem;
mod search;
mod slots;
mod validate;
mod verdict;

pub use checker::{Checker, Strategy, check};
pub use history::{Event, History, HistoryError, HistoryOf, Interval, Operation, OperationId};
pub use model::{Effect, Model};
pub use partition::Partition;
pub use validate::{OrderError, validate};
pub use verdict::{Decision, Stuck, Verdict, Violation};
