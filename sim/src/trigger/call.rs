//! System calls as triggers, for faults inside a step of a program that has no marks.

use serde::{Deserialize, Serialize};

/// The kinds of system calls that can trigger a fault, and what each stands for. A service in Rust has the first
/// [`CALLS_OF_FILES`], through [`fs`](crate::fs).
pub const CALLS: [(&str, &str); 10] = [
    ("write", "writes to a file"),
    ("fsync", "syncs a file or folder"),
    ("rename", "renames a file"),
    ("unlink", "deletes a file"),
    ("truncate", "changes the length of a file"),
    ("create", "opens a file that it may create"),
    ("connect", "connects"),
    ("accept", "accepts a connection"),
    ("send", "sends on a connection that it opened"),
    ("answer", "answers on a connection that it accepted"),
];

/// How many of the first [`CALLS`] a service in Rust has.
pub const CALLS_OF_FILES: usize = 5;

/// Those of [`CALLS`] that are about a connection, and have no file.
pub const CALLS_OF_CONNECTIONS: [&str; 4] = ["connect", "accept", "send", "answer"];

/// In place of one of [`CALLS`]: a call on a file that is the 1st, 2nd, 4th, 8th … of its name on that kind of file. So a step that
/// a program takes twice counts about as often as one that it takes all the time.
pub const RARE_CALL: &str = "rare";

/// [`Cause::Call`](super::Cause::Call).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub struct Call {
    /// One of [`CALLS`], or [`RARE_CALL`].
    pub name: String,
    /// The role of the node; without it, any node but the clients'.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub role: Option<String>,
    /// Only calls on these files count: a [`FilePattern`](crate::fault::FilePattern). For `rename`, it is the new name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub file: Option<String>,
    /// Whether the fault begins when the call has returned, and not before it has any effect.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub returned: bool,
}

impl Call {
    /// The names that a call may have.
    pub fn names() -> impl Iterator<Item = &'static str> {
        CALLS.iter().map(|(name, _)| *name).chain([RARE_CALL])
    }
}

/// What a node does in the call `name` on `file`, as the end of a sentence that begins with the node.
pub(crate) fn describe(name: &str, file: Option<&str>, returned: bool) -> String {
    let mut all = CALLS.iter().chain(&[(RARE_CALL, "makes a call that is rare for its kind of file")]);
    let does = all.find(|(known, _)| *known == name).map_or(name, |(_, does)| does);
    let file = file.map(|file| format!(" ({file})")).unwrap_or_default();
    format!(
        "{does}{file}, {}",
        if returned { "at the end of that call" } else { "at the start of that call" }
    )
}
