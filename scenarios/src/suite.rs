//! Gives each test of a project's own suites a verdict.
//!
//! All tests run on the first seeds. Further seeds go to those that are new or have failed, and then [`Cause::of`] looks for the
//! mildest disturbance that makes a flaky one fail.

mod cause;
mod drafts;
mod search;
mod trial;
mod verdict;

pub use cause::{Cause, Kind};
pub use drafts::Drafts;
pub use search::{Examined, Options, Suite, examine};
pub use trial::{Bench, Held, ROLE, TestEnd, Trial, Waiter};
pub use verdict::{Rate, Status, Test};
