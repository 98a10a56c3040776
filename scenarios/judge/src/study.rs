//! What a recording shows, and the experiments that it allows.

use crate::lesson::Lesson;
use catalogue::{Id, Isolation, Kind};
use invariants::release::Release;
use serde::{Deserialize, Serialize};
use sim::plan::Plan;
use std::collections::{BTreeMap, BTreeSet};

/// What a recording shows, and what can be tried with it.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Study {
    /// Each operation that writes, and what it leads to.
    pub operations: Vec<(String, String)>,
    /// The likeliest to show a bug come first.
    pub experiments: Vec<Experiment>,
    /// The roles that call each other for a request.
    pub links: Vec<(String, String)>,
    /// Those that do for a request of the steady load.
    pub loaded: Vec<(String, String)>,
    /// The roles that work for those requests. One may call nobody, and share a volume instead.
    #[serde(default)]
    pub working: Vec<String>,
    /// The workers whose jobs leave nothing that can be seen.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub silent: BTreeSet<String>,
    /// The files and pages of the repository from which hogwash has taken requests.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub sources: Vec<String>,
    /// What isn't judged, and why.
    pub notes: Vec<String>,
    /// What each operation leads to, as a file that a team can keep.
    pub rules: String,
    /// Whether `GET /` gets status 500.
    pub is_home_broken: bool,
    /// Whether it gets status 400, so that no visitor finds a page.
    #[serde(default)]
    pub is_home_refused: bool,
    /// The queues whose workers stop to take jobs without faults, with the number of jobs that wait.
    pub piles: BTreeMap<String, usize>,
    /// By operation, how its job ends in an error without faults.
    #[serde(default)]
    pub failed_jobs: BTreeMap<String, String>,
    /// By operation, in a run that is [compared](crate::COMPARED).
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub footprints: BTreeMap<String, Footprint>,
    /// By table, in such a run.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub columns: BTreeMap<String, BTreeSet<String>>,
    /// By kind, the targets of the reads that any visitor can send: they need no header and no earlier request.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub pages: BTreeMap<String, String>,
    pub(crate) lesson: Lesson,
}

/// What an operation does without faults.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Footprint {
    /// A digest of its steps, without their values.
    pub steps: String,
    /// The methods and routes of its requests, by which a load knows its reads.
    pub kinds: BTreeSet<String>,
    /// The roles that are called for it.
    pub callees: BTreeSet<String>,
    /// Those of them that get SQL.
    pub databases: BTreeSet<String>,
    /// The time of its quickest answer.
    pub took_ns: u64,
    /// About how many system calls it takes.
    pub cost: u64,
    /// Whether a repeat needs no query; `None` if the recording repeats no such read.
    pub is_cached: Option<bool>,
    /// Whether its commit is synced before its answer; `None` if it makes none to SQLite.
    pub is_synced: Option<bool>,
    /// For each of its requests that changes plain files, and by folder, how many of them are synced before its answer.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub files: Vec<BTreeMap<String, Syncs>>,
    /// The same for the files that no step of the request names: those that stay open, and those of its job.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub other_files: Vec<BTreeMap<String, Syncs>>,
    /// `None` unless it adds rows, and does the same whenever it is repeated.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub repeat: Option<Repeat>,
}

/// Some changed files, by whether a power loss could undo their change.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub struct Syncs {
    /// The number of those that are safe.
    pub synced: usize,
    /// That of the others.
    pub unsynced: usize,
    /// That of those others whose content is safe, but not their name.
    pub unnamed: usize,
}

/// What a write does if it is sent a second time.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Repeat {
    /// Whether it gets an answer like the first.
    pub is_served: bool,
    /// The tables whose new row has a value of the request.
    pub with_sent_values: BTreeSet<String>,
    /// By table that has got a row the first time, whether it gets another.
    pub doubles: BTreeMap<String, bool>,
}

impl Study {
    /// Whether it has only what the recording shows. That is enough for experiments, but not for a steady load.
    pub fn is_draft(&self) -> bool {
        self.lesson.is_draft
    }

    /// Whether `role` keeps data that is judged.
    pub fn is_store(&self, role: &str) -> bool {
        self.lesson.steady.stores.contains(role)
    }

    /// Whether it has writes, and they or its reads can be sent again and again. Their effects needn't be countable.
    pub fn has_repeatable_requests(&self) -> bool {
        let steady = &self.lesson.steady;
        !steady.writes.is_empty() || steady.last.is_some() && !steady.reads.is_empty()
    }

    /// The kinds of the reads that can be sent again and again, but not as [pages](Self::pages).
    pub fn private_reads(&self) -> impl Iterator<Item = &str> {
        self.lesson.steady.reads.iter().map(String::as_str).filter(|kind| !self.pages.contains_key(*kind))
    }

    /// Gives `plan` what later runs need to know.
    pub fn teach(&self, plan: &mut Plan) {
        self.lesson.teach(plan);
    }
}

/// The two halves of an experiment's question.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Topic {
    /// The operation that it begins with.
    pub operation: String,
    /// What is done to that, in words.
    pub what: String,
    /// Set if that is a fault at one of its hops.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hop: Option<Hop>,
}

/// A step by which the work of an operation moves on, such as a commit, a message or the taking of a job.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct Hop {
    /// Its place among the operation's steps.
    pub position: usize,
    /// The role that takes it.
    pub from: String,
    /// The role that it calls.
    pub to: String,
    /// Such as `INSERT orders`.
    pub words: String,
    /// Whether the operation leaves work for after its answer.
    pub has_job: bool,
}

/// Some schedules or one fault, for one or two operations.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Experiment {
    /// Its name in [`AIMS`](invariants::effects::AIMS) and in baselines.
    pub id: String,
    /// The IDs of the released questions that it replaces. One that ends in a colon stands for all that begin so.
    pub aliases: Vec<String>,
    /// The IDs of the experiments which show that its operations break the team's rules. They are made with it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub broken_rules: Vec<String>,
    /// The experiment as a sentence.
    pub question: String,
    /// `None` if it is about a start.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub topic: Option<Topic>,
    /// The role that its fault hits, and the one that it calls then.
    pub roles: Vec<String>,
    /// Whether it seldom shows what others don't.
    pub is_rare: bool,
    /// A digest of the steps of its operations. It changes with their statements and transactions.
    pub steps: String,
    /// The experiments that it may share a run with.
    #[serde(default, rename = "company")]
    pub isolation: Isolation,
    /// Whether a store loses power in it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub cuts_power: bool,
    /// About how many system calls it takes.
    #[serde(default)]
    pub cost: u64,
    /// Equal for those that share their references if one follows the other.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub references: Option<usize>,
    /// The release that added it, if that came after 0.8.0.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub since: Option<Release>,
}

impl Experiment {
    /// One with this `id`, and with what its kind's row says. Histories have those columns too.
    pub(crate) fn new(id: Id<'_>, question: String) -> Self {
        Self {
            id: id.to_string(),
            question,
            isolation: id.kind.spec().isolation,
            cuts_power: id.kind == Kind::PowerLossAtStep,
            since: id.kind.added_in().filter(|release| *release > Release::V0_8),
            ..Self::default()
        }
    }

    /// One that does `what` to `operation`.
    pub(crate) fn with(operation: &str, id: Id<'_>, what: &str) -> Self {
        Self {
            topic: Some(Topic { operation: operation.to_owned(), what: what.to_owned(), hop: None }),
            ..Self::new(id.of(operation), format!("{operation}: {what}"))
        }
    }

    /// Its ID as data.
    ///
    /// # Panics
    /// If another build has listed it, under a kind that this one lacks. A kept study is only used by its own build.
    pub fn parts(&self) -> Id<'_> {
        let operation = self.topic.as_ref().map(|topic| topic.operation.as_str());
        Id::read(&self.id, operation).expect("each experiment is made from a row of the catalogue")
    }
}
