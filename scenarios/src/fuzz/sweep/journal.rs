//! What the jobs of a sweep have found out, one line each.
//!
//! The order of jobs depends only on earlier results. So a sweep continues by beginning again, and taking the known results from here.
#![expect(clippy::disallowed_methods, reason = "the journal is a file of the machine")]

use super::{FOLDER, Outcome, Swept};
use crate::error::ScenarioError;
use crate::fuzz::journal::{Entry, lines};
use crate::fuzz::{Run, Shard, Struck};
use crate::identity::{self, Input, Inputs};
use crate::store::{Store, cannot, program_digest};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::fs::{File, OpenOptions, TryLockError};
use std::io::Write as _;
use std::path::{Path, PathBuf};

/// File extensions of unfinished and finished journals.
const OPEN: &str = "jsonl";
const DONE: &str = "done.jsonl";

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
pub(super) enum Line<O = Outcome> {
    Header(Header),
    /// The digest of a job's plan, and its outcome.
    Job(String, O),
    /// What the jobs that follow have used of the host.
    Inputs(Vec<Input>),
    /// The state after a round.
    Swept(Swept),
}

/// What a journal has.
#[derive(Default)]
pub(super) struct Content {
    pub(super) header: Option<Header>,
    pub(super) jobs: Vec<(String, Outcome)>,
    pub(super) swept: Option<Swept>,
    pub(super) inputs: Vec<Input>,
    /// The length of its whole lines.
    bytes: u64,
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
                if let Outcome::Struck(entry, _) = &mut outcome {
                    entry.run.strike.iter_mut().for_each(relocate);
                    entry.stored.iter_mut().for_each(|run| run.folder = store.folder().join(run.name()));
                }
                content.jobs.push((key, outcome));
            }
            Ok(Line::Inputs(inputs)) => content.inputs.extend(inputs),
            Ok(Line::Swept(mut swept)) => {
                swept.finds.iter_mut().for_each(|find| relocate(&mut find.strike));
                content.swept = Some(swept);
            }
            // Without one of its results, the rest can't be trusted.
            Err(_) => content.header = None,
        };
        let bytes = File::open(path).and_then(|file| lines(&file, &mut add));
        Ok(Self { bytes: bytes.map_err(|error| cannot("read", path, &error))?, ..content })
    }
}

/// Why a journal is empty, although its store has had this sweep.
pub(super) enum Before {
    /// This has changed since.
    Changed(String),
    /// It was finished, with the same programs.
    Finished,
}

/// The journal of one scenario, seed and shard.
#[derive(Default)]
pub(super) struct Journal {
    file: Option<(PathBuf, File)>,
    known: BTreeMap<String, Vec<Outcome>>,
    /// The last state that earlier commands have noted.
    swept: Option<Swept>,
    is_opened: bool,
    /// Number of inputs that this command has written.
    written: usize,
}

impl Journal {
    pub(super) fn open(store: &Store, header: Header) -> Result<(Self, Option<Before>), ScenarioError> {
        let (folder, path) =
            (store.folder().join(FOLDER), path(store, &header.batch, header.shard, header.index));
        let open = |()| OpenOptions::new().append(true).create(true).open(&path);
        let file = std::fs::create_dir_all(&folder)
            .and_then(open)
            .map_err(|error| cannot("write", &path, &error))?;
        if let Err(TryLockError::WouldBlock) = file.try_lock() {
            let reason = "another hogwash is at work on this sweep in this store".to_owned();
            return Err(ScenarioError::File { what: "use", path: path.display().to_string(), reason });
        }
        let content = Content::read(&path, store)?;
        let stale = identity::changed(&content.inputs);
        let is_same = stale.is_none() && content.header.as_ref() == Some(&header);
        file.set_len(if is_same { content.bytes } else { 0 })
            .map_err(|error| cannot("write", &path, &error))?;
        let was_finished = Content::read(&path.with_extension(DONE), store).is_ok_and(|done| {
            done.header.as_ref() == Some(&header) && identity::changed(&done.inputs).is_none()
        });
        // The results of a finished sweep must not be merged for those of this one.
        let _ = std::fs::remove_file(path.with_extension(DONE));
        let mut journal = Self { file: Some((path, file)), is_opened: true, ..Self::default() };
        if is_same {
            journal.learn(content);
            return Ok((journal, None));
        }
        let changed = content.header.map(|old| {
            Before::Changed(
                old.difference(&header).or(stale).unwrap_or_else(|| "the build of hogwash".to_owned()),
            )
        });
        journal.add(&Line::Header(header))?;
        Ok((journal, changed.or(was_finished.then_some(Before::Finished))))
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
                Outcome::Struck(entry, _) => Some(*entry),
                _ => None,
            });
        let mut runs = Vec::from_iter(runs);
        runs.sort_by_key(|entry| entry.batch_index);
        (runs, self.swept.take())
    }

    /// The number of runs whose results it has, and nobody has taken.
    pub(super) fn runs(&self) -> u64 {
        self.known.values().flatten().filter(|outcome| matches!(outcome, Outcome::Struck(..))).count() as u64
    }

    pub(super) fn take(&mut self, key: &str) -> Option<Outcome> {
        self.known.get_mut(key)?.pop()
    }

    /// Adds `line`, after the `inputs` that it lacks. A run that the host has disturbed is left out.
    pub(super) fn add_with(&mut self, line: &Line<&Outcome>, inputs: &Inputs) -> Result<(), ScenarioError> {
        if matches!(line, Line::Job(_, Outcome::Struck(entry, _)) if entry.is_disturbed()) {
            return Ok(());
        }
        if let Some(new) = inputs.line(&mut self.written) {
            self.add(&Line::Inputs(new.inputs))?;
        }
        self.add(line)
    }

    /// After an error it writes no more, since the last line may be incomplete.
    fn add(&mut self, line: &Line<&Outcome>) -> Result<(), ScenarioError> {
        let Some((path, file)) = &mut self.file else { return Ok(()) };
        let line = serde_json::to_string(line).expect("a journal is JSON") + "\n";
        let written = file.write_all(line.as_bytes()).map_err(|error| cannot("write", path, &error));
        written.inspect_err(|_| self.file = None)
    }
}

/// The unfinished journal of sweep number `index` of a `batch`.
pub(super) fn path(store: &Store, batch: &str, shard: Shard, index: u64) -> PathBuf {
    store.folder().join(FOLDER).join(format!("{}{index}.{OPEN}", prefix(batch, shard)))
}

fn prefix(batch: &str, Shard { part, of }: Shard) -> String {
    format!("{batch}-{part}-{of}-")
}

/// The journals in `store` whose names begin with `prefix`.
pub(super) fn all(store: &Store, prefix: &str) -> Vec<PathBuf> {
    let files = std::fs::read_dir(store.folder().join(FOLDER)).into_iter().flatten().flatten();
    let named = files.filter(|file| {
        file.file_name().to_str().is_some_and(|name| name.starts_with(prefix) && name.ends_with(OPEN))
    });
    Vec::from_iter(BTreeSet::from_iter(named.map(|file| file.path())))
}

/// Ends a shard of the sweep called `name`: it can be merged, and the next identical one starts from the beginning.
pub fn close(store: &Store, name: &str, shard: Shard) {
    for path in
        all(store, &prefix(name, shard)).into_iter().filter(|path| !path.to_string_lossy().ends_with(DONE))
    {
        // Otherwise the next one repeats these results, which is no less correct.
        let _ = std::fs::rename(&path, path.with_extension(DONE));
    }
}
