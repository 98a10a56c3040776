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
    /// An aftermath has this in their place.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub trail: Option<Trail>,
    /// Set for a race, and for poison in a run that is [compared](crate::COMPARED).
    #[serde(skip_serializing_if = "Option::is_none")]
    pub focus: Option<crate::lesson::Focus>,
    /// Set for a race in a run that is [compared](crate::COMPARED), unless only its focus was tried.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub other_schedules: Option<OtherSchedules>,
}

/// How long accepted work was waited for after a fault, if it wasn't done in the usual time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct Late {
    /// Whether it was done in the end.
    pub is_done: bool,
    /// The time by the system's clocks.
    pub after: std::time::Duration,
    /// Whether these were set ahead for a part of it, so that it may have taken less.
    pub has_skipped: bool,
}

impl Late {
    /// That in the JSON of a [comparison](sim::history::Fact::Compare).
    pub fn of_json(json: &str) -> Option<Self> {
        #[derive(Deserialize)]
        struct Whole {
            late: Option<Late>,
        }
        serde_json::from_str::<Whole>(json).ok()?.late
    }
}

/// The schedules of a race that do other harm than its worst one.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct OtherSchedules {
    /// One for each further harm.
    pub all: Vec<crate::lesson::Focus>,
    /// Whether there can be no more.
    pub is_whole: bool,
}

/// How a cause that stays has spread, and what it has left.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Trail {
    /// What is wrong with each poisonous request, such as `title is empty`.
    pub flaws: Vec<String>,
    /// When each was sent.
    pub sent_ns: Vec<u64>,
    /// What happened, in order.
    pub hops: Vec<Hop>,
    /// What the failing program has logged.
    pub clues: crate::service::Clues,
    /// The rows, messages and files that the poison has written.
    pub left: Vec<Leftover>,
    /// The number of replicas of the failing role that have ended, and of all.
    pub replicas: [usize; 2],
}

/// One event of a trail.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Hop {
    /// True time.
    pub at: std::time::Duration,
    /// What it is.
    pub kind: Kind,
    /// The node or user that acts.
    pub actor: String,
    /// The node that gets something.
    pub to: String,
    /// What the actor does.
    pub text: String,
}

/// A row, message or file.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Leftover {
    /// Its table, queue or folder.
    pub table: String,
    /// Empty if hogwash can't read that store.
    pub key: String,
    /// Whether it wasn't there before.
    pub is_new: bool,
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

/// One thing that happens. A call stands where its callee has done it, or has begun to pass it on.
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
    /// For a request, how it differs from the other actor's.
    pub difference: Option<Difference>,
    /// In a burst, the number of events like it that it stands for. Otherwise 0.
    pub times: usize,
    /// Set for a call.
    pub call: Option<Call>,
}

/// What tells a request from another to the same method and target.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Difference {
    /// Its body.
    Body,
    /// The header with this name.
    Header(String),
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
    /// That library, if it is known.
    pub library: Option<String>,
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
    /// What came of it.
    pub end: End,
    /// Where it was seen.
    pub write: Write,
    /// If it stands for several reads of SQLite in a row, the last of the others.
    pub later: Vec<Write>,
}

impl Call {
    /// Its meaning, after the name of its library.
    pub fn purpose(&self) -> Option<String> {
        let meaning = self.meaning.as_ref()?;
        Some(self.library.as_ref().map_or(meaning.clone(), |library| format!("{library}: {meaning}")))
    }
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

/// The write to a connection that completed a call, or the access to a file that began one.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Write {
    /// The indexes of the nodes of caller and callee.
    pub nodes: [usize; 2],
    /// True time.
    pub at_ns: u64,
    /// Its bytes; `None` if the stand-in for outside services has passed it on, a little later.
    pub length: Option<usize>,
    /// Set for SQLite and files: which of the accesses at that time it is.
    pub access: Option<usize>,
}
