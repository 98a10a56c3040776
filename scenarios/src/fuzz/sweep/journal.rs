//! What the jobs of a sweep have found out, one line each.
//!
//! The order of jobs depends only on earlier results. So a sweep continues by beginning again, and taking the known results from here.

use super::{FOLDER, JobResult, Swept};
use crate::campaign::Journal;
use crate::error::ScenarioError;
use crate::fuzz::journal::Entry;
use crate::fuzz::{Run, Shard, Struck};
use crate::identity::{self, Input, Inputs};
use crate::store::{Store, program_digest};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

/// The first line.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) struct Header {
    pub(super) v: u32,
    /// The [name](super::name) of the batch.
    pub(super) batch: String,
    /// Which of the batch's sweeps this is, and their number.
    pub(super) index: u64,
    pub(super) sweeps: u64,
    pub(super) run: Run,
    pub(super) shard: Shard,
    /// The digests of hogwash, of the files that the run without strikes has used, and of its history.
    pub(super) build: String,
    pub(super) files: BTreeSet<(String, String)>,
    pub(super) history: String,
}

impl Header {
    /// What differs in the system that `other` has swept.
    pub(super) fn difference(&self, other: &Self) -> Option<String> {
        let file = self.files.symmetric_difference(&other.files).next().map(|(name, _)| format!("`{name}`"));
        file.or_else(|| (self.history != other.history).then(|| "the run without faults".to_owned()))
    }
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Line<O = JobResult> {
    Header(Header),
    /// The digest of a job's plan, and its outcome.
    Job(String, O),
    /// The state after a round.
    Swept(Swept),
}

/// What a journal has.
#[derive(Default)]
pub(super) struct Content {
    pub(super) header: Option<Header>,
    pub(super) jobs: Vec<(String, JobResult)>,
    pub(super) swept: Option<Swept>,
    pub(super) inputs: Vec<Input>,
}

impl Content {
    /// Reads a journal of `store`, which may have moved from another machine.
    pub(super) fn read(path: &Path, store: &Store) -> Result<Self, ScenarioError> {
        let relocate = |struck: &mut Struck| {
            let name = struck.plan.as_ref().and_then(|plan| Path::new(plan).file_name());
            struck.plan = name.map(|name| store.folder().join(FOLDER).join(name).display().to_string());
        };
        let mut content = Self::default();
        let mut add = |line: &[u8]| match serde_json::from_slice::<Line>(line) {
            Ok(Line::Header(header)) => content.header = Some(header),
            Ok(Line::Job(key, mut outcome)) => {
                if let JobResult::Struck(entry, _) = &mut outcome {
                    entry.run.strike.iter_mut().for_each(relocate);
                    entry.stored.iter_mut().for_each(|run| run.folder = store.folder().join(run.name()));
                }
                content.jobs.push((key, outcome));
            }
            Ok(Line::Swept(mut swept)) => {
                swept.finds.iter_mut().for_each(|find| relocate(&mut find.strike));
                content.swept = Some(swept);
            }
            // Without one of its results, the rest can't be trusted.
            Err(_) => content.header = None,
        };
        let inputs = Journal::read(path, &mut add)?;
        Ok(Self { inputs, ..content })
    }
}

/// Why a journal is empty, although its store has had this sweep.
pub(super) enum Before {
    /// This has changed since.
    Changed(String),
    /// It was finished, with the same programs.
    Finished,
}

/// The journal of one scenario, seed and shard, with the results that earlier commands have left in it.
#[derive(Default)]
pub(super) struct Known {
    journal: Journal,
    known: BTreeMap<String, Vec<JobResult>>,
    /// The last state that earlier commands have noted.
    swept: Option<Swept>,
    is_opened: bool,
}

impl Known {
    pub(super) fn open(store: &Store, header: Header) -> Result<(Self, Option<Before>), ScenarioError> {
        let path = path(store, &header.batch, header.shard, header.index);
        let journal = Journal::open(&path, "sweep")?;
        journal.check()?;
        let content = Content::read(&path, store)?;
        let stale = identity::changed(&content.inputs);
        let was_finished = Content::read(&Journal::finished(&path), store).is_ok_and(|done| {
            done.header.as_ref() == Some(&header) && identity::changed(&done.inputs).is_none()
        });
        // The results of a finished sweep must not be merged for those of this one.
        Journal::remove(&Journal::finished(&path));
        let mut known = Self { journal, is_opened: true, ..Self::default() };
        if stale.is_none() && content.header.as_ref() == Some(&header) {
            known.learn(content);
            return Ok((known, None));
        }
        let changed = content.header.map(|old| {
            Before::Changed(
                old.difference(&header).or(stale).unwrap_or_else(|| "the build of hogwash".to_owned()),
            )
        });
        known.journal.restart(&Line::<JobResult>::Header(header));
        known.journal.check()?;
        Ok((known, changed.or(was_finished.then_some(Before::Finished))))
    }

    fn learn(&mut self, content: Content) {
        content.jobs.into_iter().for_each(|(key, outcome)| self.known.entry(key).or_default().push(outcome));
        self.swept = content.swept;
    }

    /// The runs that nobody has taken, in their order, and the last state that earlier commands have noted. If there was no
    /// time to open it, the file at `path` counts as long as hogwash and all that its runs have used are the same.
    pub(super) fn rest(&mut self, path: &Path, store: &Store) -> (Vec<Entry>, Option<Swept>) {
        if !self.is_opened
            && let Ok(content) = Content::read(path, store)
            && content.header.as_ref().is_some_and(|header| header.build == program_digest())
            && identity::changed(&content.inputs).is_none()
        {
            self.learn(content);
        }
        let runs =
            std::mem::take(&mut self.known).into_values().flatten().filter_map(|outcome| match outcome {
                JobResult::Struck(entry, _) => Some(*entry),
                _ => None,
            });
        let mut runs = Vec::from_iter(runs);
        runs.sort_by_key(|entry| entry.batch_index);
        (runs, self.swept.take())
    }

    /// The number of runs whose results it has, and nobody has taken.
    pub(super) fn runs(&self) -> u64 {
        self.known.values().flatten().filter(|outcome| matches!(outcome, JobResult::Struck(..))).count()
            as u64
    }

    pub(super) fn take(&mut self, key: &str) -> Option<JobResult> {
        self.known.get_mut(key)?.pop()
    }

    /// Adds `line`, after the `inputs` that it lacks. A run that the host has disturbed is left out, and so is all after an error.
    pub(super) fn add(&mut self, line: &Line<&JobResult>, inputs: &Inputs) -> Result<(), ScenarioError> {
        if matches!(line, Line::Job(_, JobResult::Struck(entry, _)) if entry.is_disturbed())
            || self.journal.check().is_err()
        {
            return Ok(());
        }
        self.journal.add(line, inputs)
    }
}

/// The unfinished journal of sweep number `index` of a `batch`.
pub(super) fn path(store: &Store, batch: &str, shard: Shard, index: u64) -> PathBuf {
    store.folder().join(FOLDER).join(format!("{}{index}.jsonl", prefix(batch, shard)))
}

fn prefix(batch: &str, Shard { part, of }: Shard) -> String {
    format!("{batch}-{part}-{of}-")
}

/// The journals in `store` whose names begin with `prefix`.
pub(super) fn all(store: &Store, prefix: &str) -> Vec<PathBuf> {
    let mut paths = Journal::all(&store.folder().join(FOLDER));
    paths.retain(|path| path.file_name().is_some_and(|name| name.to_string_lossy().starts_with(prefix)));
    paths
}

/// Ends a shard of the sweep called `name`: it can be merged, and the next identical one starts from the beginning.
pub(super) fn finish(store: &Store, name: &str, shard: Shard) {
    for path in all(store, &prefix(name, shard)).iter().filter(|path| !Journal::is_finished(path)) {
        // Otherwise the next one repeats these results, which is no less correct.
        let _ = Journal::open(path, "sweep").and_then(Journal::finish);
    }
}
