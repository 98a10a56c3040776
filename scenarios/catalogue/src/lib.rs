//! Every kind of question that hogwash asks of a system.
//!
//! A [`Kind`] has one row in the table, its [`Spec`]. A question is a kind together with its subject, and its [`Id`] names both.
//! The [`Selector`] chooses questions by the words of `--only`, for surveys, stages and regressions alike.

pub mod check;
mod family;
mod id;
mod kinds;
mod released;
mod selector;
mod spec;
pub mod spread;

pub use family::Family;
pub use id::Id;
pub use kinds::Kind;
pub use released::is_alias;
pub use selector::{Candidate, Selector, WORSE};
pub use spec::{Compared, Effect, Isolation, Mode, Spec};
