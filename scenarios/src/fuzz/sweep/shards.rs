//! Deals the jobs of a sweep to shards, and merges their results.

use super::journal::{self, Content, Header};
use super::queue::Job;
use super::{JobResult, State, Swept};
use crate::error::ScenarioError;
use crate::fuzz::tally::Tally;
use crate::fuzz::{MergeError, Merged, RunResult, Shard, Summary};
use crate::store::Store;
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::time::Duration;

/// For how many strikes of one kind on one role the calls are counted again. Recoveries differ with what they find.
pub(super) const COUNTS_MAX: u32 = 3;

/// Deals jobs in turn. What follows a kind of strike is tried once, so one shard gets the first strikes of each kind.
#[derive(Default)]
pub(super) struct Dealer {
    shard: Shard,
    dealt: u64,
    /// By kind, the shard that follows it up, from 0.
    owners: BTreeMap<&'static str, u64>,
    firsts: BTreeMap<(&'static str, String), u32>,
}

impl Dealer {
    pub(super) fn new(shard: Shard) -> Self {
        Self { shard, ..Self::default() }
    }

    /// Whether the next job is this shard's.
    pub(super) fn deals(&mut self, job: &Job) -> bool {
        if let Job::Strike(strike) = job
            && strike.has_seconds()
        {
            let (next, firsts) = (
                self.owners.len() as u64 % self.shard.of,
                self.firsts.entry((strike.kind(), strike.role.clone())).or_default(),
            );
            self.owners.entry(strike.kind()).or_insert(next);
            *firsts += 1;
            if *firsts <= COUNTS_MAX {
                return self.owns(strike.kind());
            }
        }
        self.dealt += 1;
        self.shard.owns(self.dealt - 1)
    }

    /// Whether this shard tries second strikes after those of `kind`.
    pub(super) fn owns(&self, kind: &str) -> bool {
        self.owners.get(kind).is_none_or(|owner| self.shard.owns(*owner))
    }
}

/// Whether `stores` have a sweep whose name begins with `name`.
pub fn is_kept(stores: &[Store], name: &str) -> bool {
    stores.iter().any(|store| !journal::all(store, name).is_empty())
}

/// By sweep and shard.
type Parts = BTreeMap<(u64, u64), (PathBuf, Header, Content)>;

/// The journals of one batch and one system.
fn parts(stores: &[Store], name: &str) -> Result<Parts, MergeError> {
    let mut all = Vec::new();
    for store in stores {
        for path in journal::all(store, name) {
            let mut content = Content::read(&path, store)?;
            let header = content.header.take().filter(|header| header.v == 1 && header.shard.is_sound());
            let reason = "it is damaged, or no sweep of this version of hogwash".to_owned();
            let header = header.ok_or_else(|| ScenarioError::File {
                what: "read",
                path: path.display().to_string(),
                reason,
            })?;
            all.push((path, header, content));
        }
    }
    let words = |Header { batch, run, shard, .. }: &Header| {
        (batch.clone(), format!("{batch} ({}, seed {}, in {} parts)", run.scenario, run.seed, shard.of))
    };
    let batches = BTreeMap::from_iter(all.iter().rev().map(|(_, header, _)| words(header)));
    if batches.len() > 1 {
        return Err(MergeError::Several(batches.into_values().collect()));
    }
    let mut parts = Parts::new();
    for (path, header, content) in all {
        for (first, other, _) in parts.values().filter(|(_, other, _)| other.index == header.index) {
            if other.shard == header.shard {
                return Err(MergeError::Doubled { shard: header.shard, first: first.clone(), second: path });
            }
            if let Some(what) = other.difference(&header) {
                return Err(MergeError::Differ { shards: [other.shard, header.shard], what });
            }
        }
        parts.insert((header.index, header.shard.part), (path, header, content));
    }
    let inputs = parts.values().map(|(_, header, content)| (header.shard, content.inputs.clone()));
    crate::fuzz::merge::check_alike(&Vec::from_iter(inputs))?;
    Ok(parts)
}

/// Merges the shards in `stores` of the sweep whose name begins with `name`. With `partial`, they may be unfinished or missing.
///
/// # Errors
/// If there is no such sweep or several, or its shards swept different systems, or one is there twice or lacks runs.
pub fn merge(stores: &[Store], name: &str, partial: bool) -> Result<(Merged, Vec<Swept>), MergeError> {
    let parts = parts(stores, name)?;
    let (_, first, _) =
        parts.values().next().ok_or_else(|| MergeError::Nothing("these stores".to_owned()))?;
    let (split, count, mut with_runs) = (first.shard, first.sweeps, BTreeSet::new());
    let builds_differ = parts.values().any(|(_, header, _)| header.build != first.build);
    let (mut tally, mut runs, mut wall_ns) = (Tally::default(), 0, 0_u64);
    let (mut sweeps, mut finished) = (BTreeMap::<u64, Swept>::new(), BTreeMap::<u64, u64>::new());
    for ((index, part), (_, _, content)) in parts {
        for (_, outcome) in content.jobs {
            let JobResult::Struck(mut entry, _) = outcome else { continue };
            (entry.batch_index, runs) = (runs, runs + 1);
            if let RunResult::Ended(summary) = &entry.result {
                wall_ns = wall_ns.saturating_add(summary.wall_ns);
            }
            with_runs.insert(part);
            tally.add(&entry);
            tally.keep_unwritten(&entry);
        }
        let Some(swept) = content.swept else { continue };
        *finished.entry(part).or_default() += u64::from(!swept.is_cut());
        sweeps.entry(index).and_modify(|all| all.add(&swept)).or_insert(swept);
    }
    let unfinished = Vec::from_iter(split.all().filter(|shard| finished.get(&shard.part) != Some(&count)));
    if !unfinished.is_empty() && !partial {
        return Err(MergeError::Unfinished(unfinished));
    }
    let mut sweeps = Vec::from_iter(sweeps.into_values());
    for swept in sweeps.iter_mut().filter(|swept| swept.state == State::Complete && !unfinished.is_empty()) {
        swept.state = State::Stopped;
    }
    let summary = tally.summary(Duration::from_nanos(wall_ns), false, !unfinished.is_empty());
    let lost_shards = unfinished.into_iter().filter(|shard| !with_runs.contains(&shard.part)).collect();
    let summary = Summary { lost_shards, ..summary };
    let missing = sweeps.iter().map(Swept::untried).sum();
    Ok((Merged { summary, shards: Vec::new(), missing, builds_differ }, sweeps))
}

impl Swept {
    /// Adds what another shard has covered.
    fn add(&mut self, other: &Self) {
        self.postponed += other.postponed;
        self.avoided.extend(other.avoided.iter().cloned());
        for (family, more) in &other.strikes {
            let count = self.strikes.entry(*family).or_default();
            count.planned += more.planned;
            count.struck += more.struck;
            count.failed += more.failed;
            count.missed += more.missed;
            count.errors += more.errors;
            count.capped += more.capped;
        }
        for (style, more) in &other.styles {
            let count = self.styles.entry(style.clone()).or_default();
            (count.runs, count.failed) = (count.runs + more.runs, count.failed + more.failed);
        }
        let known = BTreeSet::from_iter(self.finds.iter().map(|find| (find.family, find.message.clone())));
        self.finds.extend(
            other.finds.iter().filter(|find| !known.contains(&(find.family, find.message.clone()))).cloned(),
        );
    }
}
