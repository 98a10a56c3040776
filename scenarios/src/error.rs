//! Errors in what users pass in.

use crate::diagnostics::Diagnostics;
use thiserror::Error;

/// An invalid scenario, plan or request. The command line prints it and exits with code 2.
#[derive(Debug, Error)]
pub enum ScenarioError {
    /// A file has problems, each with its position.
    #[error("{0}")]
    Invalid(Box<Diagnostics>),
    /// A file can't be read or written.
    #[error("cannot {what} `{path}`: {reason}")]
    File {
        /// `read` or `write`.
        what: &'static str,
        /// The path as given.
        path: String,
        /// The system's error message.
        reason: String,
    },
    /// An unknown name.
    #[error("there is no {sort} `{name}`{hint}")]
    Unknown {
        /// What it should name: a scenario, a variant.
        sort: &'static str,
        /// The name as typed.
        name: String,
        /// A suggestion that begins with a colon, or empty.
        hint: String,
    },
    /// The program is built without the image service.
    #[error(
        "{what} needs the image service, which this hogwash lacks: build it without `--no-default-features`"
    )]
    NoImageService {
        /// What needs it.
        what: String,
    },
    /// A plan has a setting that the service doesn't have.
    #[error(transparent)]
    Setting(#[from] sim::stack::SettingError),
    /// A run was given up at a signal, and has no result.
    #[error("the run was interrupted")]
    Interrupted,
    /// An invalid setting on the command line.
    #[error("--set {argument}: {reason}")]
    Set {
        /// The argument as typed.
        argument: String,
        /// Why it is invalid, and valid choices.
        reason: String,
    },
}

impl From<sim::stack::CannotRun> for ScenarioError {
    fn from(error: sim::stack::CannotRun) -> Self {
        Self::File { what: "run", path: error.program, reason: error.reason }
    }
}

impl From<Diagnostics> for ScenarioError {
    fn from(diagnostics: Diagnostics) -> Self {
        Self::Invalid(Box::new(diagnostics))
    }
}

impl ScenarioError {
    /// The message as [`std::fmt::Display`] has it, optionally in colour.
    pub fn render(&self, coloured: bool) -> String {
        match self {
            Self::Invalid(diagnostics) => diagnostics.render(coloured),
            other => format!("error: {other}"),
        }
    }
}

pub(crate) fn cannot(what: &'static str, path: &std::path::Path, error: &std::io::Error) -> ScenarioError {
    ScenarioError::File { what, path: path.display().to_string(), reason: error.to_string() }
}
