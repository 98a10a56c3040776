//! Merges the shards of a batch.

use super::done::Done;
use super::journal::{self, Left};
use super::tally::Tally;
use super::{Run, RunResult, Shard, Summary};
use crate::error::ScenarioError;
use crate::identity;
use crate::store::Store;
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::time::Duration;
use thiserror::Error;

/// A merged batch.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Merged {
    /// The summary, as for a batch without shards. Its time is the sum of all shards' times.
    pub summary: Summary,
    /// By shard: number of finished runs, number of all runs.
    pub shards: Vec<(Shard, u64, u64)>,
    /// Number of missing runs.
    pub missing: u64,
    /// Whether the shards were run by different builds of the same version.
    pub builds_differ: bool,
}

/// Why shards can't be merged.
#[derive(Debug, Error)]
pub enum MergeError {
    /// No store has a batch.
    #[error(
        "no batch is kept in {0}: give the `--store` of a `fuzz` or `survive --shard` that got beyond its start"
    )]
    Nothing(String),
    /// Several batches match.
    #[error("these stores hold {} batches; name one with `--batch`: {}", .0.len(), .0.join("; "))]
    Several(Vec<String>),
    /// No batch has this name.
    #[error("there is no batch `{asked}`; there are: {}", .there.join("; "))]
    Unknown {
        /// The requested name.
        asked: String,
        /// The existing batches.
        there: Vec<String>,
    },
    /// Two stores have the same shard.
    #[error("shard {shard} is there twice: in `{}` and in `{}`", .first.display(), .second.display())]
    Doubled {
        /// The shard.
        shard: Shard,
        /// The first store.
        first: PathBuf,
        /// The second store.
        second: PathBuf,
    },
    /// A journal has a run twice, or a run of another shard.
    #[error("`{}` is damaged: run {place} is there twice, or does not belong there", .path.display())]
    Damaged {
        /// The journal.
        path: PathBuf,
        /// The run's index in the batch.
        place: u64,
    },
    /// Runs are missing.
    #[error("{missing} of {runs} runs are missing: {}; add or finish these shards, or give `--partial`", .shards.join(", "))]
    Missing {
        /// Number of missing runs.
        missing: u64,
        /// Number of all runs.
        runs: u64,
        /// Their shards.
        shards: Vec<String>,
    },
    /// Two shards have tested different systems.
    #[error("shards {} and {} have tested different systems: {what} differs; give all the same programs and the same `PATH`", .shards[0], .shards[1])]
    Differ {
        /// The shards.
        shards: [Shard; 2],
        /// What differs.
        what: String,
    },
    /// These shards of a sweep are missing or unfinished.
    #[error("shards are missing or unfinished: {}; add or finish them, or give `--partial`", Vec::from_iter(.0.iter().map(Shard::to_string)).join(", "))]
    Unfinished(Vec<Shard>),
    /// A store can't be read.
    #[error(transparent)]
    Scenario(#[from] ScenarioError),
}

/// Merges the shards in `stores` of the batch whose name begins with `batch`, or of the only batch. With
/// `partial`, runs may be missing.
///
/// # Errors
/// If there is no such batch, a run is missing or duplicated, or the shards have run different programs.
pub fn merge(stores: &[Store], batch: Option<&str>, partial: bool) -> Result<Merged, MergeError> {
    let ledgers = of_one_batch(stores, batch)?;
    let of = ledgers[0].header.shard.of;
    let whole = ledgers[0].header.runs_of_all;
    let mut by_part: BTreeMap<u64, Left> = BTreeMap::new();
    for journal in ledgers {
        let shard = journal.header.shard;
        if let Some(first) = by_part.get(&shard.part) {
            let (first, second) = (first.path.clone(), journal.path);
            return Err(MergeError::Doubled { shard, first, second });
        }
        by_part.insert(shard.part, journal);
    }
    let inputs = by_part.values().map(|journal| Ok((journal.header.shard, journal.inputs()?)));
    check_alike(&inputs.collect::<Result<Vec<_>, ScenarioError>>()?)?;
    let (mut shards, mut tally, mut wall_ns) = (Vec::new(), Tally::default(), 0_u64);
    for part in 1..=of {
        let shard = Shard { part, of };
        let there = by_part.get(&part).map(|journal| add(journal, &mut tally, &mut wall_ns));
        let there = there.transpose()?.unwrap_or(0);
        shards.push((shard, there, shard.runs(whole)));
    }
    let missing = whole - shards.iter().map(|(_, there, _)| there).sum::<u64>();
    if missing > 0 && !partial {
        let shards = shards.iter().filter(|(_, there, runs)| there < runs);
        let shards = shards.map(|(shard, there, runs)| format!("shard {shard} has {there} of {runs}"));
        return Err(MergeError::Missing { missing, runs: whole, shards: shards.collect() });
    }
    let programs: BTreeSet<String> = by_part.values().map(|journal| journal.header.program.clone()).collect();
    let lost = shards.iter().filter(|(_, there, runs)| *there == 0 && *runs > 0);
    let lost_shards = lost.map(|(shard, ..)| *shard).collect();
    let summary = Summary { lost_shards, ..tally.summary(Duration::from_nanos(wall_ns), false, false) };
    Ok(Merged { summary, shards, missing, builds_differ: programs.len() > 1 })
}

/// Refuses shards that have run different programs or files.
pub(super) fn check_alike(all: &[(Shard, Vec<identity::Input>)]) -> Result<(), MergeError> {
    // Most shards have used the same.
    let mut distinct: Vec<&(Shard, Vec<identity::Input>)> = Vec::new();
    for one @ (shard, inputs) in all {
        if distinct.iter().any(|(_, known)| known == inputs) {
            continue;
        }
        for (other, known) in &distinct {
            if let Some(what) = identity::difference(known, inputs) {
                return Err(MergeError::Differ { shards: [*other, *shard], what });
            }
        }
        distinct.push(one);
    }
    Ok(())
}

/// What [`outcomes`] knows besides the runs.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Results {
    /// Scenario and name of each fault that never happened.
    pub idle: Vec<(String, String)>,
    /// The same of each fault that happened, and had an effect in no run.
    pub without_effect: Vec<(String, String)>,
    /// Runs that weren't tried, at most 10 000.
    pub untried: Vec<Run>,
}

/// Maximum number of untried runs that are listed. A batch may be limited only by time.
const UNTRIED_MAX: usize = 10_000;

/// Calls `each` for all runs of the batch whose name begins with `batch`, or of the only batch, shard by
/// shard. If `batch` is the whole name of one shard, runs of others don't count as untried.
/// `each` also learns whether the run had faults, of which none happened.
///
/// # Errors
/// If there is no such batch.
pub fn outcomes(
    stores: &[Store],
    batch: Option<&str>,
    each: &mut dyn FnMut(&Run, &RunResult, bool),
) -> Result<Results, MergeError> {
    let (mut happened, mut idle, mut with_effect) = (BTreeSet::new(), BTreeSet::new(), BTreeSet::new());
    let journals = of_one_batch(stores, batch)?;
    let header = journals[0].header.clone();
    let is_shard = journals.iter().any(|journal| Some(journal.header.name().as_str()) == batch);
    let of = header.shard.of;
    let mut done: BTreeMap<u64, Done> =
        if is_shard { BTreeMap::new() } else { (1..=of).map(|part| (part, Done::default())).collect() };
    for journal in journals {
        let done = done.entry(journal.header.shard.part).or_default();
        journal.runs(&mut |entry| {
            done.insert(entry.batch_index / of);
            each(&entry.run, &entry.result, entry.faults.none_happened());
            let of_run = |name: String| (entry.run.scenario.clone(), name);
            with_effect
                .extend((&entry.faults.happened - &entry.faults.without_effect).into_iter().map(of_run));
            happened.extend(entry.faults.happened.into_iter().map(of_run));
            idle.extend(entry.faults.idle.into_iter().map(of_run));
        })?;
    }
    let mut untried = Vec::new();
    for (part, done) in done {
        let shard = Shard { part, of };
        let left = (0..shard.runs(header.runs_of_all)).filter(|job| !done.contains(*job));
        let runs = left.filter_map(|job| header.run(shard.batch_index(job)));
        untried.extend(runs.take(UNTRIED_MAX - untried.len()));
    }
    let without_effect = happened.difference(&with_effect).cloned().collect();
    Ok(Results { idle: idle.difference(&happened).cloned().collect(), without_effect, untried })
}

/// The journals of the selected batch, at least one.
fn of_one_batch(stores: &[Store], asked: Option<&str>) -> Result<Vec<Left>, MergeError> {
    let mut ledgers = Vec::new();
    for store in stores {
        ledgers.extend(journal::all(store, asked)?);
    }
    let mut there: BTreeMap<String, String> = BTreeMap::new();
    for Left { header, .. } in &ledgers {
        let journal::Header { batch, targets, base, seeds, .. } = header;
        let words = format!("{batch} ({}, {seeds} seeds from {base})", targets.join(", "));
        there.insert(batch.clone(), words);
    }
    let words = || there.values().cloned().collect();
    if let Some(asked) = asked {
        ledgers.retain(|journal| journal.header.name().starts_with(asked));
    }
    let first = ledgers.first().map(|journal| journal.header.batch.clone());
    match (first, asked) {
        (None, Some(asked)) if !there.is_empty() => {
            Err(MergeError::Unknown { asked: asked.to_owned(), there: words() })
        }
        (None, _) => {
            let folders: Vec<_> =
                stores.iter().map(|store| format!("`{}`", store.folder().display())).collect();
            Err(MergeError::Nothing(folders.join(", ")))
        }
        (Some(first), _) if ledgers.iter().any(|journal| journal.header.batch != first) => {
            Err(MergeError::Several(words()))
        }
        (Some(_), _) => Ok(ledgers),
    }
}

/// Adds the runs of a journal, and checks that each is in its shard and there once. Returns their number.
fn add(journal: &Left, tally: &mut Tally, wall_ns: &mut u64) -> Result<u64, MergeError> {
    let (shard, mut done, mut damaged) = (journal.header.shard, Done::default(), None);
    journal.runs(&mut |entry| {
        let batch_index = entry.batch_index;
        let belongs = shard.owns(batch_index) && batch_index < journal.header.runs_of_all;
        if !belongs || !done.insert(batch_index / shard.of) {
            damaged.get_or_insert(batch_index);
            return;
        }
        if let RunResult::Ended(summary) = &entry.result {
            *wall_ns = wall_ns.saturating_add(summary.wall_ns);
        }
        tally.add(&entry);
    })?;
    match damaged {
        Some(place) => Err(MergeError::Damaged { path: journal.path.clone(), place }),
        None => Ok(done.count()),
    }
}
