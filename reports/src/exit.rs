//! Exit codes; part of the documented interface.

use invariants::books::{Books, Pass};
use std::process::ExitCode;

/// How a command ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Exit {
    /// Everything as expected.
    Success = 0,
    /// A law was violated that should hold, or held although it should be violated.
    Violation = 1,
    /// Invalid arguments, scenario or plan.
    Usage = 2,
    /// A run wasn't deterministic.
    NotDeterministic = 3,
    /// Nothing ran, the system doesn't work without faults, or some of its work isn't judged.
    NothingRan = 4,
    /// Undecided, or not exercised though the scenario names it, under `--strict`.
    Undecided = 5,
    /// A bug in hogwash.
    Bug = 101,
    /// Interrupted; what was finished is kept.
    Interrupted = 130,
}

/// The meanings of [`Exit::Undecided`].
pub(crate) const WEAK: &str = "a law or question is not judged, a fault never happened or had no effect, or a time limit left runs or questions untried";

/// The exit code that shells report after SIGPIPE: 128 plus the signal's number.
pub(crate) const READER_GONE: i32 = 141;

/// Why a system doesn't start, even without faults.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub(crate) struct Unstarted(pub(crate) String);

impl Exit {
    /// This one, unless it would let work pass that `books` leave unjudged.
    pub(crate) fn with(self, books: &Books) -> Self {
        match (self, books.close()) {
            (Self::Success, Some(Pass { .. })) => Self::Success,
            (Self::Success | Self::Undecided, None) => Self::NothingRan,
            (other, _) => other,
        }
    }
}

impl From<Exit> for ExitCode {
    fn from(exit: Exit) -> Self {
        Self::from(exit as u8)
    }
}
