//! The oracle for applications: an outcome is right if the same requests have it without faults, in some serial order.
//!
//! [`Comparison::verdict`] is a pure function of what was observed. It reads no name of a table, column, state or route.
//! One table gives each [`Difference`] a [`Reason`], and so a [`Severity`]. A verdict has the severity of its worst difference.

mod answers;
mod difference;
mod doubts;
mod evidence;
mod lasting;
mod mask;
mod oracle;
mod setup;
mod severity;
mod table;
#[cfg(test)]
mod tests;
pub mod versions;

pub use difference::{Difference, Mismatch, Value};
pub use lasting::{Harm, Lasting};
pub use mask::VOLATILE;
pub use setup::{Breakpoint, Release, Request, Schedule, Setup, State};
pub use severity::{Reason, Severity};

use crate::damage::Damage;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The first word of a line of the rules file that accepts a difference.
pub const ACCEPT: &str = "accept";

/// Values by column or JSON path, sorted. Paths have no list indexes, so lists compare as multisets. `None` is null.
pub type Fields = Vec<(String, Option<String>)>;

/// Where an effect shows.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Part {
    /// A table, or the keys of one pattern, such as `db.orders`.
    Table(String),
    /// The calls or mails of one kind, such as `POST /charges to payments`.
    Call(String),
    /// A later read, such as `GET /orders`.
    Read(String),
}

/// Stands for the status of an answer that says in its body that the request has failed, as GraphQL's do.
pub const HIDDEN_ERROR: u16 = 498;

/// How the name of a table begins whose rows are the files of a folder or a bucket.
pub const FILES: &str = "files:";

/// How the name of a table ends whose keys expire.
pub const EXPIRING: &str = " (expiring)";

/// How the name of a table ends whose rows are the entries of a stream.
pub const STREAM: &str = " (stream)";

/// The path of the field with the status of a read.
pub const STATUS: &str = "(status)";

/// The path of the field with the key of an entry in a key-value store.
pub const KEY: &str = "(key)";

/// The name of a column or path in sentences.
pub fn label(path: &str) -> &str {
    match path {
        STATUS => "the HTTP status",
        KEY => "key",
        _ => path,
    }
}

impl Part {
    /// Whether it has keys that expire.
    pub fn expires(&self) -> bool {
        matches!(self, Self::Table(name) if name.ends_with(EXPIRING))
    }

    /// Whether it has the entries of a stream.
    pub fn is_stream(&self) -> bool {
        matches!(self, Self::Table(name) if name.ends_with(STREAM))
    }

    /// Whether it is a table that keeps its rows: no stream, and no keys that expire.
    pub fn is_lasting(&self) -> bool {
        matches!(self, Self::Table(_)) && !self.expires() && !self.is_stream()
    }

    fn has_files(&self) -> bool {
        matches!(self, Self::Table(name) if name.starts_with(FILES))
    }

    /// The host that gets the calls.
    fn receiver(&self) -> Option<&str> {
        if let Self::Call(name) = self { name.rsplit(' ').next() } else { None }
    }

    /// Its name in findings and rules.
    pub fn name(&self) -> &str {
        let (Self::Table(name) | Self::Call(name) | Self::Read(name)) = self;
        name
    }
}

/// What happened to a row. Calls and reads count as added.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Change {
    /// It is new.
    Added,
    /// The row with this key has other values.
    Updated(String),
    /// The row with this key is gone.
    Removed(String),
}

/// One changed row, call or read.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Entry {
    /// Where it is.
    pub part: Part,
    /// What happened to it.
    pub change: Change,
    /// All values of what is new, and the changed ones of an update.
    pub fields: Fields,
    /// The earlier values of an update's columns.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub before: Fields,
}

/// What the sender of a request was told.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Answer {
    /// `None` without an answer.
    pub status: Option<u16>,
    /// The top fields of its body, and where it redirects to. An error in an answer with status 200 has another shape.
    pub shape: BTreeSet<String>,
    /// In a race, the short values with a digit in those fields, unless a request has them too.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub numbers: BTreeMap<String, String>,
    /// For status 200, short digests of its fields' names, and of its texts without a digit.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub wording: BTreeSet<u16>,
    /// The code or message of a top-level error of GraphQL, which is how such a server reports an exception.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
}

/// All that some requests led to.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Outcome {
    /// One for each request; `None` for one that a reference leaves out.
    pub answers: Vec<Option<Answer>>,
    /// The changes in all stores, the outgoing calls, and the later reads.
    pub entries: Vec<Entry>,
}

/// The outcome of one serial order without faults.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reference {
    /// The order in words, such as `A, then B`.
    pub order: String,
    /// The index of the request that comes first, if there are two different ones.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub first: Option<usize>,
    /// Its runs; never empty. What differs between them is volatile.
    pub repeats: Vec<Outcome>,
}

impl Reference {
    /// One in which it doesn't matter which request comes first.
    pub fn new(order: impl Into<String>, repeats: Vec<Outcome>) -> Self {
        Self { order: order.into(), first: None, repeats }
    }
}

/// An outcome, and those that it may equal.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Trial {
    /// What happened.
    pub observed: Outcome,
    /// From the same state; never empty.
    pub references: Vec<Reference>,
}

/// What was done to the requests.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Disturbance {
    /// They overlapped.
    Race,
    /// A fault hit one.
    Fault {
        /// What had changed when it hit. Later values that no reference has are the application's reaction.
        earlier: Vec<Entry>,
        /// If the request had no success: all changes after the user's retry too, beside those of sending it once and twice.
        retry: Option<Trial>,
        /// The parts that the request changes even when it is refused, such as a rate limit. A failed attempt may too.
        of_refusals: BTreeSet<String>,
        /// The answer to a new request long after the fault, if that fails or lacks effects.
        lasting: Option<Answer>,
        /// The times of the call that it hit and of its repeats while the fault lasted, if that is a call to a service.
        tries_ns: Vec<u64>,
    },
    /// Something came before or beside them that must not matter.
    Circumstance {
        /// What it was.
        what: Circumstance,
        /// What had changed when the request had its answer. For unusual text, also when the recorded request had its own.
        earlier: Vec<Entry>,
    },
    /// One was sent twice, and must act once.
    Repeat {
        /// Whether it has an idempotency key, which makes that a promise.
        has_key: bool,
        /// Whether it is a DELETE, or has an ID that its sender has made. Either suggests that promise.
        #[serde(default)]
        has_id: bool,
    },
    /// They came in the aftermath of something that stays.
    Aftermath {
        /// What that is.
        cause: Lasting,
        /// What it has done to them, or to programs.
        harms: Vec<Harm>,
    },
}

/// What must not matter to a request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Circumstance {
    /// This role has restarted, and is back.
    Restart(String),
    /// This role is asked to stop while it serves the request.
    Stop(String),
    /// Earlier requests were refused, lost their connections, or made calls.
    Requests,
    /// What it changes was read before.
    Reads,
    /// It is read back at another replica.
    Replica,
    /// It is read while it is under way. The references are reads before, between and after its steps.
    Midway,
    /// Many come at once.
    Burst,
    /// Its text is unusual.
    Text,
    /// All replicas start at once. Each table is an entry with its number of rows.
    Start,
    /// A provider calls back at an awkward time. A reference that leaves out the second actor shows what that one does.
    Callback(Delivery),
    /// This replica of a store lags behind its primary.
    Lag(String),
}

/// When a callback comes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Delivery {
    /// Before the request that causes it has stored the answer to its call.
    Early,
    /// After a later request of a user.
    Late,
    /// After a later callback.
    OutOfOrder,
    /// Once more, after it was accepted.
    Again {
        /// Whether the application has left out a write then, and so has recognised it.
        is_noticed: bool,
    },
}

impl Disturbance {
    /// What had changed before the application could react; `None` if there is nothing to react to.
    fn earlier(&self) -> Option<&[Entry]> {
        match self {
            Self::Fault { earlier, .. } | Self::Circumstance { earlier, .. } => Some(earlier),
            Self::Race | Self::Repeat { .. } | Self::Aftermath { .. } => None,
        }
    }

    fn circumstance(&self) -> Option<&Circumstance> {
        if let Self::Circumstance { what, .. } = self { Some(what) } else { None }
    }
}

/// All that the oracle needs to judge one experiment.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct Comparison {
    /// The operation, or both of a race.
    pub operation: String,
    /// The step that was held or hit, whichever operation takes it. Findings at one step have one cause.
    pub step: String,
    /// What happened in which order, for people.
    pub story: Vec<String>,
    /// What was done.
    pub disturbance: Disturbance,
    /// What came of it.
    pub trial: Trial,
    /// The tables that writing requests and workers read.
    pub inputs: BTreeSet<String>,
    /// The tables that workers poll.
    pub queues: BTreeSet<String>,
    /// The team's lines that accept differences.
    pub accepted: BTreeSet<String>,
    /// What the restarted programs change without any request too.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub of_start: Vec<Entry>,
    /// Further evidence for grading.
    #[serde(default)]
    pub context: Context,
    /// How to repeat the experiment. The oracle reads only its requests.
    #[serde(default)]
    pub setup: Setup,
}

/// What the steps of an experiment show, beyond its outcomes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", default)]
pub struct Context {
    /// A sentence for each call or write of the requests that couldn't be seen.
    pub unseen: BTreeSet<String>,
    /// By part, a sentence about something there that may be harmful, and that no reference can show to be.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub doubts: BTreeMap<String, String>,
    /// A sentence for each job that ended in an error, although it doesn't in the references.
    pub failed_jobs: BTreeSet<String>,
    /// The tables whose read stops the second request in serial order.
    pub guards: BTreeSet<String>,
    /// The tables to which each request may add a row.
    pub shared: BTreeSet<String>,
    /// The changed tables of database servers that neither request is seen to query.
    pub unread: BTreeSet<String>,
    /// The tables that a request writes just after a count, sum or maximum which the other changes.
    pub recounted: BTreeSet<String>,
    /// The tables to which several operations only append, and on which no write depends.
    pub logs: BTreeSet<String>,
    /// By later read, the tables that it queries.
    pub sources: BTreeMap<String, BTreeSet<String>>,
    /// What later requests make of the outcome, if that was tried.
    pub sequel: Option<Sequel>,
    /// The changed tables with a value of a request that its [`Setup`] masks, such as a name that equals the password.
    pub masked: BTreeSet<String>,
    /// The operations of the requests, each once.
    pub operations: Vec<String>,
    /// The changed tables that are keys of a key-value store.
    pub keyed: BTreeSet<String>,
    /// The parts that only the job of the first request changes.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub of_jobs: BTreeSet<String>,
    /// By table with new rows, the column that has their keys.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub id_columns: BTreeMap<String, String>,
    /// What a program has logged for the server error of a race, if two versions are compared.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
}

impl Context {
    /// The word for a row of `part`.
    pub fn noun(&self, part: &Part) -> &'static str {
        match () {
            () if part.has_files() => "file",
            () if self.keyed.contains(part.name()) => "key",
            () => "row",
        }
    }
}

/// The same ordinary requests, sent after the outcome, after its nearest reference, and in the starting state.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sequel {
    /// The tables that they may repair.
    pub tables: BTreeSet<String>,
    /// All changes since the starting state, after the outcome.
    pub observed: Outcome,
    /// The same after the reference.
    pub reference: Reference,
    /// The same without the experiment's requests. This tells a value that is recomputed from one that is overwritten.
    pub alone: Outcome,
}

/// The coarse grade that JSON has beside the [`Severity`], the worst first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Class {
    /// State that later work builds on is as no order of the requests leaves it.
    WrongResult,
    /// An outgoing call is doubled, lost or changed, or a read stays wrong without any fault. A second charge looks like a second
    /// webhook, so it fails until the team accepts it.
    Call,
    /// Only the team can say whether it matters.
    Decision,
    /// It is no finding.
    Note,
}

/// How an outcome differs from its nearest reference.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Verdict {
    /// That of its worst difference.
    pub class: Class,
    /// Its kind.
    pub damage: Damage,
    /// Its worst difference in a few words; empty if only answers differ.
    pub gist: String,
    /// The differences in words, the worst first.
    pub evidence: Vec<String>,
    /// The lines of the rules file that accept it.
    pub accepting: Vec<String>,
    /// That of its worst difference.
    pub severity: Severity,
    /// Never empty. Those that make a finding come first, the worst of them first.
    pub differences: Vec<Difference>,
    /// The index of the nearest reference.
    pub reference: Option<usize>,
}

impl Verdict {
    /// Whether a person should look at it. Traces of a retry are no finding, and neither is what wasn't seen.
    pub fn is_finding(&self) -> bool {
        self.class < Class::Note
    }

    /// A sentence for each thing that wasn't judged.
    pub fn unseen(&self) -> impl Iterator<Item = String> {
        let unseen = self.differences.iter().filter(|one| one.severity == Severity::NotJudged);
        unseen.map(|one| one.sentence.clone())
    }

    /// Those of them that were seen, and that only the team can judge.
    pub fn doubts(&self) -> impl Iterator<Item = String> {
        self.differences.iter().filter(|one| one.is_doubt()).map(|one| one.sentence.clone())
    }
}

/// The line of the rules file that accepts `damage` in `part` for `operation`. The word `any` may stand for the first and the last.
pub fn accepting(damage: &str, part: &str, operation: &str) -> String {
    format!("{ACCEPT} {damage} in {part} for {operation}")
}
