//! Runs scenarios with many seeds on all cores, after the committed regressions, and groups violations by
//! fingerprint.
#![expect(clippy::disallowed_types, reason = "batches have time limits")]

pub mod around;
mod causes;
mod done;
mod files;
mod happened;
mod journal;
mod logged;
mod merge;
mod steps;
pub mod sweep;
mod tally;
mod work;

pub use crate::campaign::Shard;
pub use causes::Failure;
pub use happened::Tried;
pub use logged::{Exercised, Occurred, RareLine};
pub use merge::{MergeError, Merged, Results, merge, outcomes};
pub use tally::{Distinct, Summary};

use crate::campaign::{Campaign, End, Journal};
use crate::error::ScenarioError;
use crate::expectation::Judgement;
use crate::planner;
use crate::sandbox::{Budget, Cut};
use crate::scenario::Scenario;
use crate::store::{Broken, RunSummary, Store, StoredRun};
use done::Done;
use journal::Entry;
use serde::{Deserialize, Serialize};
use sim::plan::Plan;
use sim::stack::Stack;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, PoisonError};
use std::time::{Duration, Instant};
use tally::Tally;
use work::Work;

/// A scenario of a batch, possibly with a variant.
#[derive(Clone, Debug)]
pub struct Target {
    /// The scenario.
    pub scenario: Scenario,
    /// Its variant.
    pub variant: Option<String>,
}

impl Target {
    /// Scenario and variant as text.
    fn name(&self) -> String {
        target_name(&self.scenario.name, self.variant.as_deref())
    }
}

fn target_name(scenario: &str, variant: Option<&str>) -> String {
    variant.map_or(scenario.to_owned(), |variant| format!("{scenario} --variant {variant}"))
}

/// The settings of a batch.
pub struct Batch {
    /// What to run with every seed.
    pub targets: Vec<Target>,
    /// Plans to run first: name and plan.
    pub regressions: Vec<(String, Plan)>,
    /// The first seed.
    pub base: u64,
    /// Number of seeds.
    pub seeds: u64,
    /// The part of the batch to run.
    pub shard: Shard,
    /// Settings from the command line.
    pub overrides: Vec<(String, String)>,
    /// Number of parallel runs.
    pub jobs: usize,
    /// No run starts after this.
    pub time_limit: Option<Duration>,
    /// Budget per run.
    pub budget: Budget,
    /// Runs every plan twice and compares.
    pub twice: bool,
    /// Stores runs with violations and the batch's progress.
    pub store: Option<Store>,
}

/// An event of a batch.
pub enum Event<'a> {
    /// The batch starts or resumes.
    Begun {
        /// Number of runs in this shard.
        runs: u64,
        /// Number of runs that are done.
        done: u64,
        /// Number of distinct violations in these.
        distinct: u64,
    },
    /// The batch starts from its beginning, since its earlier results are stale.
    Stale {
        /// What has changed.
        what: &'a str,
    },
    /// A run ended.
    Ended {
        /// The run.
        run: &'a Run,
        /// Its result.
        result: &'a RunResult,
    },
    /// A violation that is new to this batch.
    New {
        /// The run.
        run: &'a Run,
        /// The violation.
        broken: &'a Broken,
        /// Its run.
        stored: Option<&'a StoredRun>,
    },
    /// A sweep has news.
    Sweep {
        /// The run, or the sweep's scenario and seed.
        run: &'a Run,
        /// The news.
        notice: &'a sweep::Notice<'a>,
    },
    /// Something failed; the batch continues.
    Trouble {
        /// The run.
        run: &'a Run,
        /// The error message.
        message: String,
    },
}

/// Identifies a run of a batch.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct Run {
    /// The scenario, or the regression's name.
    pub scenario: String,
    /// The variant.
    pub variant: Option<String>,
    /// The seed.
    pub seed: u64,
    /// Only in stored batches of versions with guided search: scenario and seed alone don't identify its plan.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub guided: bool,
    /// What a [sweep] added to the plan of its seed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub strike: Option<Struck>,
}

/// What a [sweep] did in a run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct Struck {
    /// Its faults, in words.
    pub faults: Vec<String>,
    /// Whether the moment of one never came, or the last one hit nothing.
    pub missed: bool,
    /// The file with its plan, if the batch has a store.
    pub plan: Option<String>,
}

impl Run {
    /// The run of `plan`, whose scenario or file is called `name`.
    fn of(name: &str, plan: &Plan) -> Self {
        let (scenario, variant) = (name.to_owned(), plan.variant.clone());
        Self { scenario, variant, seed: plan.seed, guided: false, strike: None }
    }
}

/// The result of a run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum RunResult {
    /// It ended normally.
    Ended(Box<RunSummary>),
    /// It exceeded its budget.
    CutOff(Cut),
    /// hogwash panicked.
    Bug(String),
    /// It had another digest when repeated.
    NotDeterministic {
        /// Digest of the first run.
        first: String,
        /// Digest of the second run.
        second: String,
        /// Where the runs differ, if both were traced.
        #[serde(default)]
        parting: Vec<String>,
    },
}

impl RunResult {
    /// Whether the run counts as failed.
    pub fn has_failed(&self) -> bool {
        match self {
            Self::Ended(summary) => summary.shows_nothing().is_some() || has(summary, Judgement::Unexpected),
            _ => !self.is_error(),
        }
    }

    /// Whether it reached a limit, and so says nothing about the system.
    pub fn is_error(&self) -> bool {
        matches!(self, Self::CutOff(cut) if cut.is_error())
    }
}

/// Receives events from all threads.
pub trait Events: Sync {
    /// Handles an event.
    fn event(&self, event: &Event<'_>);

    /// Whether the process has got a signal to end. The current runs are then given up, and none of them counts.
    fn is_interrupted(&self) -> bool {
        false
    }

    /// Whether this result decides the batch. No further run starts then, and the next identical batch starts from the beginning.
    fn is_enough(&self, _: &Run, _: &RunResult) -> bool {
        false
    }
}

/// A unit of work.
enum Job<'a> {
    Regression(&'a str, &'a Plan),
    /// Index of the target, and seed.
    Seed(usize, u64),
}

/// Runs the batch. Setting `stop` ends it after the current runs.
///
/// # Errors
/// If a target doesn't have its variant, a program changes meanwhile, or the store can't be written. A failing run never ends a batch.
pub fn fuzz(
    batch: &Batch,
    stack: &Arc<dyn Stack>,
    events: &dyn Events,
    stop: &AtomicBool,
) -> Result<Summary, ScenarioError> {
    let (begun, campaign) = (Instant::now(), Campaign::new(batch.jobs, batch.time_limit, stop));
    for target in &batch.targets {
        planner::plan(&target.scenario, stack.as_ref(), target.variant.as_deref(), 0, &batch.overrides)?;
    }
    let (mut tally, mut done) = (Tally::default(), Done::default());
    let mut add = |entry: Entry| {
        let job = entry.batch_index / batch.shard.of;
        if done.insert(job) {
            tally.add(&entry);
        }
    };
    let mut work = Work::new(batch, stack, events, &campaign);
    let mut journal = Journal::default();
    if let Some(store) = &batch.store {
        store.sweep();
        let control = Work::new(batch, stack, events, &campaign);
        let changed;
        (journal, changed) =
            journal::open(store, batch, stack.as_ref(), &|entry| control.repeats(entry), &mut add)?;
        changed.iter().for_each(|what| events.event(&Event::Stale { what }));
    }
    events.event(&Event::Begun { runs: batch.runs(), done: done.count(), distinct: tally.distinct() });
    work.state = (tally, journal).into();
    let jobs = (0..batch.runs()).filter(|job| !done.contains(*job)).take_while(|_| !work.is_given_up());
    campaign.each(jobs, |job| work.make(job), drop);
    work::lock(&work.inputs).check()?;
    let (tally, journal) = work.state.into_inner().unwrap_or_else(PoisonError::into_inner);
    let (end, lost) = (campaign.end(), work.lost.into_inner());
    let (is_cut, failed_fast) =
        (done.count() + work.made.into_inner() < batch.runs(), campaign.has_failed_fast());
    if failed_fast || !is_cut && lost == 0 {
        journal.finish()?;
    }
    let interrupted = is_cut && end == Some(End::Interrupted);
    let timed_out = is_cut && !interrupted && !failed_fast;
    Ok(Summary { lost, failed_fast, ..tally.summary(begun.elapsed(), interrupted, timed_out) })
}

/// The seed for a commit: unpredictable, and the same for everyone.
///
/// # Errors
/// If the text has fewer than 16 hexadecimal digits.
pub fn seed_of_commit(hash: &str) -> Result<u64, String> {
    let digits = hash.get(..16).filter(|_| hash.chars().all(|digit| digit.is_ascii_hexdigit()));
    let seed = digits.and_then(|digits| u64::from_str_radix(digits, 16).ok());
    seed.ok_or_else(|| format!("`{hash}` isn't a commit hash of at least 16 digits"))
}

impl Batch {
    /// Number of runs in this shard.
    pub fn runs(&self) -> u64 {
        self.shard.runs(self.runs_of_all())
    }

    /// A name that distinguishes the results of this shard from all others in its store.
    pub fn name(&self, stack: &dyn Stack) -> String {
        journal::header(self, stack).name()
    }

    /// Number of runs in all shards.
    fn runs_of_all(&self) -> u64 {
        self.seeds.saturating_mul(count(&self.targets)).saturating_add(count(&self.regressions))
    }

    /// Run number `job` of this shard, with its index in the whole batch. Computed, not listed, since a batch
    /// may be limited only by time.
    fn job(&self, job: u64) -> Option<(u64, Job<'_>)> {
        if job >= self.runs() {
            return None;
        }
        let batch_index = self.shard.batch_index(job);
        Some((batch_index, self.job_at(batch_index)))
    }

    fn job_at(&self, index: u64) -> Job<'_> {
        match place(index, self.regressions.len(), count(&self.targets)) {
            Place::Regression(index) => {
                let (name, plan) = &self.regressions[index];
                Job::Regression(name, plan)
            }
            Place::Seed { target, round } => Job::Seed(target, self.base.wrapping_add(round)),
        }
    }
}

/// What a run of a batch is, by index.
enum Place {
    Regression(usize),
    Seed { target: usize, round: u64 },
}

/// Regressions come first, then all targets with the first seed, then all with the next.
fn place(index: u64, regressions: usize, targets: u64) -> Place {
    if let Some(index) = usize::try_from(index).ok().filter(|index| *index < regressions) {
        return Place::Regression(index);
    }
    let index = index - regressions as u64;
    let round = index / targets;
    // Each round begins with another target, or a shard would have the same ones in every round.
    let mut offsets: Vec<u64> = (0..targets).collect();
    sim::rng::Stream::named(round / targets, "fuzz/round").shuffle(&mut offsets);
    let offset = offsets[usize::try_from(round % targets).expect("less than their number")];
    let target = usize::try_from((index + offset) % targets).expect("less than their number");
    Place::Seed { target, round }
}

fn count<T>(list: &[T]) -> u64 {
    u64::try_from(list.len()).unwrap_or(u64::MAX)
}

/// Whether any law of the run has this judgement.
fn has(summary: &RunSummary, judgement: Judgement) -> bool {
    summary.judgements.values().any(|one| *one == judgement)
}
