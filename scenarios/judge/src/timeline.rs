//! What the actors of an experiment did, in order. It is recorded beside a comparison that fails, and decides nothing.

use serde::{Deserialize, Serialize};

/// The part of [`Fact::Compare`](sim::history::Fact::Compare) that the oracle doesn't read. Older histories have none.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Timelines {
    /// What led to the observed outcome.
    pub timeline: Vec<Event>,
    /// The same requests in one serial order, without faults.
    pub serial_timeline: Vec<Event>,
}

/// What an event is.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Kind {
    /// A user sends a request.
    Request,
    /// A program calls a store or a service.
    #[default]
    Call,
    /// The experiment's fault.
    Fault,
    /// A user gets an answer, or gives up.
    Answer,
}

/// One thing that happens. A call stands where its callee has done it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Event {
    /// What it is.
    pub kind: Kind,
    /// The index of the request that it belongs to; `None` for a fault, and for work in the background.
    pub actor: Option<usize>,
    /// With its values, but short.
    pub text: String,
    /// The status of an answer.
    pub status: Option<u16>,
    /// Set for a call.
    pub call: Option<Call>,
}

/// A call to a store or a service.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Call {
    /// Equal for the same call with other values.
    pub key: String,
    /// The role that makes it.
    pub from: String,
    /// The role that gets it.
    pub to: String,
    /// Its name in questions, such as `INSERT orders`.
    pub words: String,
    /// What it does, if a queue library makes it.
    pub meaning: Option<String>,
    /// The tables or patterns of keys that it writes, or else the first that it reads.
    pub objects: Vec<String>,
    /// Whether it may change something.
    pub is_write: bool,
    /// Whether its effect outlasts a crash of the caller.
    pub is_lasting: bool,
    /// Whether it ends a transaction.
    pub is_commit: bool,
    /// Whether the experiment has held it, or its answer.
    pub is_held: bool,
    /// Whether it goes to SQLite or a file, and over no connection.
    pub is_on_disk: bool,
    /// What came of it.
    pub end: End,
    /// Where it was seen.
    pub write: Write,
}

/// What came of a call.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum End {
    /// Its callee hasn't answered.
    #[default]
    Open,
    /// It worked.
    Done,
    /// It found or changed nothing.
    Empty,
    /// It failed with this error.
    Failed(String),
}

/// The write to a connection that completed a call.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Write {
    /// The indexes of the nodes of caller and callee.
    pub nodes: [usize; 2],
    /// True time.
    pub at_ns: u64,
    /// Its bytes; `None` if the stand-in for outside services has passed it on, a little later.
    pub length: Option<usize>,
}
