//! The progress of a batch, one line per run, so that an interrupted batch can continue.
#![expect(clippy::disallowed_methods, reason = "the journal is a file of the machine")]

use super::happened::Faults;
use super::logged::Logged;
use super::steps::Steps;
use super::{Batch, Place, Run, RunResult, Shard, Target, place};
use crate::campaign::Journal;
use crate::error::ScenarioError;
use crate::identity::{self, Input};
use crate::plan_file;
use crate::planner;
use crate::sandbox::Cut;
use crate::store::{Provenance, Store, StoredRun, cannot, program_digest};
use serde::{Deserialize, Serialize};
use sim::stack::Stack;
use std::collections::BTreeMap;
use std::fs::File;
use std::io::{BufRead as _, BufReader};
use std::path::{Path, PathBuf};

/// Format version of journals.
const JOURNAL_VERSION: u32 = 3;

/// The folder of journals in a store.
const FOLDER: &str = ".fuzz";

/// The first line of a journal; identifies the part of a batch.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) struct Header {
    pub(super) v: u32,
    /// Hash of the targets and seeds. The same for all shards, and for every build of a version.
    pub(super) batch: String,
    /// The build that ran it.
    pub(super) program: String,
    /// Its targets, as text.
    pub(super) targets: Vec<String>,
    pub(super) base: u64,
    pub(super) seeds: u64,
    pub(super) shard: Shard,
    /// Number of runs in this shard.
    pub(super) runs: u64,
    /// Number of runs in all shards.
    pub(super) runs_of_all: u64,
    /// Its regressions, to name those that weren't tried.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) regressions: Vec<Run>,
}

impl Header {
    /// The name of its file, without extension.
    pub(super) fn name(&self) -> String {
        format!("{}-{}-{}", self.batch, self.shard.part, self.shard.of)
    }

    fn is_sound(&self) -> bool {
        self.v == JOURNAL_VERSION && self.shard.is_sound()
    }

    /// Run number `batch_index`. `None` for a regression in a journal that doesn't name them.
    pub(super) fn run(&self, batch_index: u64) -> Option<Run> {
        let targets = u64::try_from(self.targets.len()).unwrap_or(u64::MAX);
        let regressions = self.runs_of_all.saturating_sub(self.seeds.saturating_mul(targets));
        match place(batch_index, usize::try_from(regressions).ok()?, targets) {
            Place::Regression(index) => self.regressions.get(index).cloned(),
            Place::Seed { target, round } => {
                let target = self.targets.get(target)?;
                let (scenario, variant) = match target.split_once(" --variant ") {
                    Some((scenario, variant)) => (scenario, Some(variant.to_owned())),
                    None => (target.as_str(), None),
                };
                let seed = self.base.wrapping_add(round);
                Some(Run { scenario: scenario.to_owned(), variant, seed, guided: false, strike: None })
            }
        }
    }
}

/// A finished run.
#[derive(Serialize, Deserialize)]
pub(super) struct Entry {
    /// Its index in the whole batch.
    #[serde(rename = "place")]
    pub(super) batch_index: u64,
    pub(super) run: Run,
    pub(super) result: RunResult,
    #[serde(default, skip_serializing_if = "Option::is_none", with = "folder")]
    pub(super) stored: Option<StoredRun>,
    /// Which of its faults happened.
    #[serde(default, skip_serializing_if = "Faults::is_empty")]
    pub(super) faults: Faults,
    /// What its servers have logged, if it is a run of a sweep.
    #[serde(default, skip_serializing_if = "Logged::is_empty")]
    pub(super) logged: Logged,
    /// What they have done with their files while a fault waited for a call, if it is a dense run.
    #[serde(default, skip_serializing_if = "Steps::is_empty")]
    pub(super) steps: Steps,
}

impl Entry {
    /// Whether the host has disturbed its run, which the next command makes again.
    pub(super) fn is_disturbed(&self) -> bool {
        self.result == RunResult::CutOff(Cut::Disturbed)
    }
}

mod folder {
    use super::{PathBuf, StoredRun};
    use serde::{Deserialize, Deserializer, Serialize, Serializer};

    pub(super) fn serialize<S: Serializer>(
        run: &Option<StoredRun>,
        serializer: S,
    ) -> Result<S::Ok, S::Error> {
        run.as_ref().map(|run| &run.folder).serialize(serializer)
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(
        deserializer: D,
    ) -> Result<Option<StoredRun>, D::Error> {
        Ok(Option::<PathBuf>::deserialize(deserializer)?.map(|folder| StoredRun { folder }))
    }
}

/// Opens the journal of `batch`, and calls `each` for its runs. Returns what has changed, if that makes it begin anew. `repeats` says
/// whether a run still has its result.
pub(super) fn open(
    store: &Store,
    batch: &Batch,
    stack: &dyn Stack,
    repeats: &dyn Fn(&Entry) -> bool,
    each: &mut dyn FnMut(Entry),
) -> Result<(Journal, Option<String>), ScenarioError> {
    let header = header(batch, stack);
    let path = store.folder().join(FOLDER).join(header.name() + ".jsonl");
    let mut journal = Journal::open(&path, "batch")?;
    // A merge would take the finished results for those of this batch.
    if stale(&Journal::finished(&path), &header, &|_| true).is_some() {
        Journal::remove(&Journal::finished(&path));
    }
    let changed = stale(&path, &header, repeats);
    journal.resume(&header, changed.is_some(), each)?;
    Ok((journal, changed))
}

/// What has changed since the runs of the journal at `path`, in words. Programs read some files unnoticed, so one run is repeated.
fn stale(path: &Path, now: &Header, repeats: &dyn Fn(&Entry) -> bool) -> Option<String> {
    let (mut header, mut first) = (None::<Header>, None::<Entry>);
    let inputs = Journal::read(path, &mut |line| {
        if header.is_none() {
            header = serde_json::from_slice(line).ok();
        } else if first.is_none() {
            first = serde_json::from_slice(line)
                .ok()
                .filter(|one: &Entry| matches!(one.result, RunResult::Ended(_)));
        }
    })
    .ok()?;
    if header?.program != now.program {
        return Some("the build of hogwash".to_owned());
    }
    identity::changed(&inputs).or_else(|| {
        let first = first.filter(|first| !inputs.is_empty() && !repeats(first))?;
        Some(format!("the run of seed {}", first.run.seed))
    })
}

/// A journal in a file.
pub(super) struct Left {
    pub(super) path: PathBuf,
    pub(super) header: Header,
    /// The store that it is in now.
    store: PathBuf,
}

impl Left {
    /// The inputs of its runs.
    pub(super) fn inputs(&self) -> Result<Vec<Input>, ScenarioError> {
        Journal::read(&self.path, &mut |_| ())
    }

    /// Calls `each` for its runs, in the order in which they ended.
    pub(super) fn runs(&self, each: &mut dyn FnMut(Entry)) -> Result<(), ScenarioError> {
        let mut show = |line: &[u8]| {
            let Ok(mut entry) = serde_json::from_slice::<Entry>(line) else { return };
            if let Some(run) = &mut entry.stored {
                // The store may have moved from another machine.
                let here = self.store.join(run.name());
                if here.is_dir() {
                    run.folder = here;
                }
            }
            each(entry);
        };
        // The first line is the header.
        Journal::read(&self.path, &mut show).map(drop)
    }
}

/// All journals in `store`, sorted by name. If a finished batch was started again, the finished journal. If
/// one is `asked` for, unreadable others don't matter.
pub(super) fn all(store: &Store, asked: Option<&str>) -> Result<Vec<Left>, ScenarioError> {
    let folder = store.folder().join(FOLDER);
    // Its command has ended before the first run.
    if store.folder().is_dir() && !folder.exists() {
        return Ok(Vec::new());
    }
    folder.read_dir().map_err(|error| cannot("read", &folder, &error))?;
    let (paths, mut left) = (Journal::all(&folder), Vec::new());
    for path in &paths {
        if paths.contains(&Journal::finished(path)) {
            continue;
        }
        let mut header = Vec::new();
        let read = File::open(path).and_then(|file| BufReader::new(file).read_until(b'\n', &mut header));
        read.map_err(|error| cannot("read", path, &error))?;
        // A full disk ended the shard before its first run.
        if !header.ends_with(b"\n") && (header.is_empty() || header.starts_with(b"{")) {
            continue;
        }
        let header = serde_json::from_slice::<Header>(&header).ok();
        let Some(header) = header.filter(Header::is_sound) else {
            let name = path.file_name().unwrap_or_default().to_string_lossy();
            if asked.is_some_and(|asked| !name.starts_with(asked)) {
                continue;
            }
            let reason = "it is no batch of this version of hogwash".to_owned();
            return Err(ScenarioError::File { what: "read", path: path.display().to_string(), reason });
        };
        left.push(Left { path: path.clone(), header, store: store.folder().to_owned() });
    }
    Ok(left)
}

/// Removes the names that Compose gives containers, which begin with the name of the project's folder. A program that uses one has it
/// in its command or its files.
fn without_containers(settings: &mut BTreeMap<String, String>) {
    for (_, aliases) in settings.iter_mut().filter(|(name, _)| name.ends_with(".aliases")) {
        *aliases = Vec::from_iter(aliases.split(' ').filter(|alias| !alias.ends_with("-{number}"))).join(" ");
    }
}

pub(super) fn header(batch: &Batch, stack: &dyn Stack) -> Header {
    let mut hasher = blake3::Hasher::new();
    for target in &batch.targets {
        let mut scenario = target.scenario.clone();
        without_containers(&mut scenario.settings);
        if batch.shard.of > 1 {
            identity::without_shell(&mut scenario.settings, &mut scenario.secrets);
        }
        let plan = planner::plan(&scenario, stack, target.variant.as_deref(), 0, &batch.overrides);
        let plan = plan.map(|plan| plan_file::write(&plan)).unwrap_or_default();
        hasher.update(identity::without_place(&format!("{plan}{scenario:?}")).as_bytes());
    }
    for (name, plan) in &batch.regressions {
        hasher.update(identity::without_place(&format!("{name}{}", plan_file::write(plan))).as_bytes());
    }
    // No plan shows which faults a sweep may add.
    for (_, classes) in batch.overrides.iter().filter(|(name, _)| name == crate::scope::FAULTS) {
        hasher.update(classes.as_bytes());
    }
    let Batch { base, seeds, shard, twice, .. } = batch;
    hasher.update(format!("{base} {seeds} {} {twice}", shard.of).as_bytes());
    hasher.update(&serde_json::to_vec(&Provenance::here()).expect("it has only texts"));
    // Runs of another build don't count, since it may behave differently.
    Header {
        v: JOURNAL_VERSION,
        batch: hasher.finalize().to_hex()[..16].to_owned(),
        program: program_digest(),
        targets: batch.targets.iter().map(Target::name).collect(),
        base: *base,
        seeds: *seeds,
        shard: *shard,
        runs: batch.runs(),
        runs_of_all: batch.runs_of_all(),
        regressions: batch.regressions.iter().map(|(name, plan)| Run::of(name, plan)).collect(),
    }
}
