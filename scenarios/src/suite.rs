//! Gives each test of a project's own suites a verdict.
//!
//! All tests run on the first seeds. Further seeds go to those that are new or have failed, and then [`Cause::of`] looks for the
//! mildest disturbance that makes a flaky one fail.
//!
//! A command runs its own copy of what Go or Cargo has built.
//! Cargo's copy is beside the test binary, and Go's is below `.tests` in the results folder. The copies of two earlier builds
//! stay, for `inspect` and `report`.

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
