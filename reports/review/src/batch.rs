//! The runs of a review, on all cores. Results are saved as they come, so an interrupted review continues where it was.

use super::file::Run;
use super::outcome::{Frame, Outcome, OutcomeObserver};
use anyhow::Result;
use scenarios::campaign::{Campaign, Journal};
use scenarios::identity::{self, Inputs};
use scenarios::runner::RunReport;
use scenarios::sandbox::{self, Budget, Cut, Ending, Sandbox};
use scenarios::store::{plan_digest, program_digest};
use scenarios::trunk::Trunks;
use serde::{Deserialize, Serialize};
use sim::plan::Plan;
use sim::stack::Stack;
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, PoisonError};

/// Version of the ledger format.
const LEDGER_VERSION: u32 = 3;

/// A boot costs about as much as a run, so each job should have this many runs to branch from its own.
const RUNS_PER_BOOT: usize = 4;

/// How the run of a plan ended.
#[derive(Clone, Debug, PartialEq)]
pub enum Ran {
    /// Normally.
    Ended(Box<Outcome>),
    /// It exceeded its budget, perhaps because of a bug in the stack.
    CutOff(Cut),
    /// A bug in hogwash.
    Bug(String),
}

impl Ran {
    /// The outcome, if there is one.
    pub fn outcome(&self) -> Option<&Outcome> {
        match self {
            Self::Ended(outcome) => Some(outcome),
            Self::CutOff(_) | Self::Bug(_) => None,
        }
    }

    /// Why there is no outcome.
    pub fn why_none(&self) -> Option<String> {
        match self {
            Self::Ended(_) => None,
            Self::CutOff(cut) => Some(cut.to_string()),
            Self::Bug(message) => Some(format!("a bug of hogwash: {message}")),
        }
    }
}

/// Finished runs, by the digest of their plan.
#[derive(Debug, Default)]
pub struct Runs(BTreeMap<String, Ran>);

impl Runs {
    /// Whether any run hit a bug in hogwash.
    pub fn any_bug(&self) -> bool {
        self.0.values().any(|ran| matches!(ran, Ran::Bug(_)))
    }

    /// Whether any run reached a limit that another host might not have reached.
    pub fn any_error(&self) -> bool {
        self.0.values().any(|ran| matches!(ran, Ran::CutOff(cut) if cut.is_error()))
    }

    /// Lets each store that a run has emptied be down for these `seconds`, until its data is restored.
    pub fn set_restore(&mut self, seconds: f64) {
        for ran in self.0.values_mut() {
            if let Ran::Ended(outcome) = ran
                && outcome.is_emptied
            {
                outcome.restore_seconds = seconds;
            }
        }
    }

    /// The run of `plan`; `None` if the review was interrupted before it.
    pub fn of(&self, plan: &Plan) -> Option<&Ran> {
        self.0.get(&plan_digest(plan))
    }
}

/// Receives the progress, from all threads.
pub trait Watcher: Sync {
    /// The number of runs, and how many of them are done already.
    fn begin(&self, runs: u64, done: u64);
    /// One more run is done.
    fn ended(&self);
    /// Whether no further run may start.
    fn is_late(&self) -> bool {
        false
    }
}

/// How plans are run.
pub struct Batch<'a> {
    /// The stack.
    pub stack: &'a Arc<dyn Stack>,
    /// How outcomes are measured.
    pub run: &'a Run,
    /// Budget of one run.
    pub budget: Budget,
    /// Number of parallel runs.
    pub jobs: usize,
    /// The file for results, if they are to be kept.
    pub ledger: Option<&'a Path>,
    /// Stops the batch. The current runs are given up, since the signal that sets it may have reached their programs too.
    pub stop: &'a AtomicBool,
}

/// First line of a ledger. Runs of another build aren't reused.
#[derive(Serialize)]
struct Header {
    v: u32,
    program: String,
}

/// Every other line but those with inputs: a run that ended normally. Others are tried again by the next review.
#[derive(Serialize, Deserialize)]
struct Line {
    /// How the outcome was measured.
    measured: String,
    plan: String,
    outcome: Outcome,
}

impl Batch<'_> {
    /// Runs those of `plans` that aren't done yet, and equal ones only once.
    ///
    /// # Errors
    /// If the ledger can't be read or written, or is in use by another review, or if a program changes meanwhile. A failed run doesn't end the batch.
    pub fn run(&self, plans: &[&Plan], watcher: &dyn Watcher) -> Result<Runs> {
        self.resume(Runs::default(), plans.iter().map(|plan| (*plan, None)), watcher)
    }

    /// The same for plans that may have frames, beside the runs that were made `before`.
    ///
    /// # Errors
    /// Those of [`Self::run`].
    pub fn resume<'p>(
        &self,
        before: Runs,
        plans: impl Iterator<Item = (&'p Plan, Option<Frame>)>,
        watcher: &dyn Watcher,
    ) -> Result<Runs> {
        let wanted = BTreeMap::from_iter(plans.map(|run| (plan_digest(run.0), run)));
        let measured = format!("{:?}", self.run);
        let (mut journal, mut done) = self.open(&measured)?;
        done.extend(before.0);
        done.retain(|digest, _| wanted.contains_key(digest));
        let mut left = Vec::from_iter(wanted.iter().filter(|(digest, _)| !done.contains_key(*digest)));
        left.sort_by_cached_key(|(_, (plan, _))| plan.boot().map(|boot| plan_digest(&boot)));
        let has_boots = left.iter().any(|(_, (plan, _))| plan.boot().is_some());
        let jobs = if has_boots { self.jobs.min(left.len().div_ceil(RUNS_PER_BOOT)) } else { self.jobs };
        let trunks = has_boots.then(|| Trunks::new(jobs));
        watcher.begin(wanted.len() as u64, done.len() as u64);
        let (campaign, mut inputs) = (Campaign::new(jobs, None, self.stop), Inputs::default());
        campaign.each(
            left.into_iter().take_while(|_| !watcher.is_late()),
            |(digest, (plan, frame))| (digest, self.one(plan, frame.as_ref(), trunks.clone())),
            |(digest, (ran, report))| {
                report.iter().for_each(|report| inputs.add(report));
                if inputs.check().is_err() {
                    campaign.fail_fast();
                }
                if campaign.end().is_some() {
                    return;
                }
                if let Some(outcome) = ran.outcome().cloned() {
                    // The journal keeps its error for the end.
                    let _ = journal
                        .add(&Line { measured: measured.clone(), plan: digest.clone(), outcome }, &inputs);
                }
                done.insert(digest.clone(), ran);
                watcher.ended();
            },
        );
        inputs.check()?;
        journal.check()?;
        Ok(Runs(done))
    }

    /// Opens the journal, and reads the runs in it that were measured in the same way, with the same programs and files.
    fn open(&self, measured: &str) -> Result<(Journal, BTreeMap<String, Ran>)> {
        let Some(path) = self.ledger else { return Ok(Default::default()) };
        let (mut journal, mut done) = (Journal::open(path, "review")?, BTreeMap::new());
        journal.check()?;
        let is_stale = identity::changed(&Journal::read(path, &mut |_| ())?).is_some();
        journal.resume(
            &Header { v: LEDGER_VERSION, program: program_digest() },
            is_stale,
            &mut |line: Line| {
                if line.measured == measured {
                    done.insert(line.plan, Ran::Ended(Box::new(line.outcome)));
                }
            },
        )?;
        journal.check()?;
        Ok((journal, done))
    }

    fn one(
        &self,
        plan: &Plan,
        frame: Option<&Frame>,
        trunks: Option<Trunks>,
    ) -> (Ran, Option<Box<RunReport>>) {
        let sandbox = Sandbox { budget: self.budget, trunks, ..Sandbox::default() };
        let is_over = || self.stop.load(Ordering::Relaxed);
        let attempt = || {
            let (observer, outcome) = OutcomeObserver::new(plan, self.run);
            let observer = frame.into_iter().fold(observer, OutcomeObserver::within);
            Ok((sandbox::run_until(plan, self.stack, &sandbox, vec![Box::new(observer)], &is_over)?, outcome))
        };
        match sandbox::undisturbed(attempt, &is_over) {
            Ok((Ending::Ended(report), outcome)) => (
                Ran::Ended(Box::new(outcome.lock().unwrap_or_else(PoisonError::into_inner).clone())),
                Some(report),
            ),
            Ok((Ending::CutOff(cut), _)) => (Ran::CutOff(cut), None),
            Ok((Ending::Bug(message), _)) => (Ran::Bug(message), None),
            Err(error) => (Ran::Bug(error.to_string()), None),
        }
    }
}
