//! Coverage marks and assertions in a service's code.
//!
//! [`sometimes!`] marks a rare moment that a batch of runs should reach. A batch counts the runs that reached it, and
//! lists the marks of [`Stack::marks`] that none did: a test that never reaches its moment proves nothing. Marks
//! aren't events and don't change the history.
//!
//! A [`Case`] is a cell of a table that a batch should fill, such as an option of a request, or a limit.
//!
//! [`always!`] asserts what must hold whenever its line is reached.
//!
//! [`always!`]: crate::always
//! [`sometimes!`]: crate::sometimes
//! [`Stack::marks`]: crate::stack::Stack::marks

use crate::history::NodeIndex;
#[cfg(not(live))]
use crate::simulated::reached;
use std::collections::{BTreeMap, BTreeSet};

/// Marks a rare moment as reached, optionally under a condition.
///
/// ```
/// # extern crate hogwash_sim as sim;
/// # let (attempts, torn) = (3, false);
/// sim::sometimes!(attempts > 1, "a request is sent again");
/// if torn {
///     sim::sometimes!("a log ends within a record");
/// }
/// ```
#[macro_export]
macro_rules! sometimes {
    ($mark:literal $(,)?) => {
        $crate::coverage::reach($mark)
    };
    ($condition:expr, $mark:literal $(,)?) => {
        if $condition {
            $crate::coverage::reach($mark);
        }
    };
}

/// Asserts what must hold whenever this line is reached, such as that a counter is 0 when nothing is in flight.
///
/// Otherwise, a simulated process panics, which the law `processes` reports; a live one logs an error and goes on.
///
/// ```
/// # extern crate hogwash_sim as sim;
/// # let (waiting, reserved) = (Vec::<u8>::new(), 0);
/// sim::always!(!waiting.is_empty() || reserved == 0, "nothing is reserved for requests that are over");
/// ```
#[macro_export]
macro_rules! always {
    ($condition:expr, $statement:literal $(,)?) => {
        if !$condition {
            $crate::coverage::contradict($statement);
        }
    };
}

/// Marks that a run reached, and the faults it had.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Coverage {
    /// How often each mark was reached; unreached ones are absent.
    pub marks: BTreeMap<&'static str, u64>,
    /// How often a fault of each kind hit a node of each role.
    pub faults: BTreeMap<(&'static str, String), u64>,
    /// Files of the machine that unedited programs ran: programs and libraries.
    pub files: BTreeSet<std::path::PathBuf>,
    /// The folders of a project that they listed or got a copy of, and the links of the machine that they followed.
    pub names: BTreeSet<std::path::PathBuf>,
    /// The cases that it tried.
    pub cases: BTreeSet<Case>,
    /// The first [`MOMENTS_MAX`] calls and marks that came while a fault waited for one, in order.
    pub moments: Vec<Moment>,
    /// Whether a program had threads or processes that can race with each other.
    pub has_threads: bool,
    /// The service's `static`s that had changed when a node started again.
    pub statics: BTreeSet<String>,
    /// How often each assertion of Antithesis's SDKs was true that some run should reach; 0 if it is only known.
    pub assertions: BTreeMap<String, u64>,
    /// The secrets that it came across. Its observers may have got lines with them before that.
    pub learned: crate::secrets::Learned,
}

/// Maximum length of [`Coverage::moments`].
pub const MOMENTS_MAX: usize = 200_000;

/// A moment that can trigger a fault.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Moment {
    /// True time in nanoseconds.
    pub at_ns: u64,
    /// Its node.
    pub node: NodeIndex,
    /// What the node does.
    pub step: Step,
}

/// What a node does at a [`Moment`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Step {
    /// A system call begins or returns.
    Call {
        /// One of [`CALLS`](crate::fault::CALLS).
        name: &'static str,
        /// The path of its file, if it has one.
        file: Option<String>,
        /// Whether it has returned.
        returned: bool,
    },
    /// It reaches a mark.
    Mark(&'static str),
}

/// A cell of a table of coverage. `fuzz` lists those of [`Stack::cases`](crate::stack::Stack::cases) that no run tried.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Case {
    /// What the table is about, in the plural, such as `options of requests`.
    pub table: &'static str,
    /// The row, such as `POST /accounts`.
    pub row: &'static str,
    /// The column, such as `without a body`.
    pub column: &'static str,
}

impl Case {
    /// Notes that this run tries it. This isn't an event, and doesn't change the history.
    pub fn note(self) {
        #[cfg(not(live))]
        reached::tried(self);
    }

    /// Its name in results.
    pub fn name(&self) -> String {
        format!("{}: {}", self.row, self.column)
    }
}

/// Called by [`sometimes!`](crate::sometimes).
pub fn reach(mark: &'static str) {
    #[cfg(not(live))]
    reached::note(mark);
    #[cfg(live)]
    tracing::trace!(mark, "reached");
}

/// Called by [`always!`](crate::always) if its condition is false.
#[track_caller]
pub fn contradict(statement: &'static str) {
    #[cfg(not(live))]
    panic!("this doesn't always hold: {statement}");
    #[cfg(live)]
    tracing::error!(place = %std::panic::Location::caller(), "this doesn't always hold: {statement}");
}

#[cfg(all(test, not(live)))]
mod tests {
    #[test]
    #[should_panic(expected = "this doesn't always hold: one is more than two")]
    fn a_false_assertion_ends_the_process() {
        crate::always!(2 > 1, "two is more than one");
        crate::always!(1 > 2, "one is more than two");
    }
}
