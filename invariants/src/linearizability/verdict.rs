//! Results of a check, and their text for people.

use std::fmt::{self, Debug};

use super::chains;
use super::history::{History, OperationId};

/// The result of a check.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// An order explains all answers.
    Linearizable {
        /// The order. It may omit operations with an unknown outcome.
        order: Vec<OperationId>,
    },
    /// No order does.
    Violated(Violation),
    /// The budget ran out.
    Undecided {
        /// The number of steps.
        steps: u64,
    },
}

/// The result for the part of a history that concerns one object.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Decision {
    /// An order explains it.
    Linearizable(Vec<OperationId>),
    /// No order explains it.
    Violated(Violation),
}

/// Why no order explains a history.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Violation {
    /// There is an explanation up to a return, but not for that return.
    Stuck(Stuck),
    /// Reads contradict every order of the writes.
    Chain(chains::Pattern),
}

/// The longest prefix with an explanation, and the operation that doesn't fit.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Stuck {
    /// An order of everything that returned before `operation`, and of the other operations that this needs.
    pub prefix: Vec<OperationId>,
    /// The first operation, by return, that doesn't fit.
    pub operation: OperationId,
    /// Possible states just before it; at most [`Stuck::STATES_MAX`].
    pub states: Vec<String>,
}

impl Stuck {
    /// Maximum number of states in the explanation.
    pub const STATES_MAX: usize = 8;
}

impl Verdict {
    /// Whether the history is linearizable; `None` if undecided.
    #[must_use]
    pub fn is_linearizable(&self) -> Option<bool> {
        match self {
            Self::Linearizable { .. } => Some(true),
            Self::Violated(_) => Some(false),
            Self::Undecided { .. } => None,
        }
    }
}

impl Violation {
    /// The operations that contradict each other; for [`Violation::Stuck`] the one that doesn't fit.
    #[must_use]
    pub fn operations(&self) -> Vec<OperationId> {
        match self {
            Self::Stuck(stuck) => vec![stuck.operation],
            Self::Chain(pattern) => pattern.operations(),
        }
    }

    /// The violation as text: a sentence, then one line per operation.
    pub fn describe<'a, Call: Debug, Return: Debug>(
        &'a self,
        history: &'a History<Call, Return>,
    ) -> impl fmt::Display + 'a {
        Description { violation: self, history }
    }
}

impl fmt::Display for Violation {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Stuck(stuck) => {
                write!(formatter, "operation {} fits in no order", stuck.operation)?;
                write!(
                    formatter,
                    " (all that returned before it does, in an order of {}",
                    stuck.prefix.len()
                )?;
                write!(formatter, "); just before, the state could be {}", stuck.states.join(" or "))
            }
            Self::Chain(pattern) => write!(formatter, "{pattern}"),
        }
    }
}

struct Description<'a, Call, Return> {
    violation: &'a Violation,
    history: &'a History<Call, Return>,
}

impl<Call: Debug, Return: Debug> fmt::Display for Description<'_, Call, Return> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}", self.violation)?;
        for id in self.violation.operations() {
            let Some(operation) = self.history.get(id) else { continue };
            write!(formatter, "\n  {id} {:?}", operation.call())?;
            match (operation.returned(), operation.returned_at()) {
                (Some(returned), _) => write!(formatter, " -> {returned:?}")?,
                (None, Some(_)) => write!(formatter, " -> something")?,
                (None, None) => write!(formatter, " -> unknown")?,
            }
            write!(formatter, ", called at event {}", operation.called_at())?;
            match operation.returned_at() {
                Some(position) => write!(formatter, ", returned at event {position}")?,
                None => write!(formatter, ", never returned")?,
            }
        }
        Ok(())
    }
}
