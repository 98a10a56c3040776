//! Makes, counts and stores the runs of a batch or a sweep.

use super::happened::{Faults, FaultsObserver};
use super::journal::Entry;
use super::logged::{Logged, LogsObserver};
use super::steps::Steps;
use super::tally::{Claim, Tally};
use super::{Batch, Event, Events, Job, Run, RunResult, Target};
use crate::campaign::{Campaign, Journal};
use crate::diff;
use crate::error::ScenarioError;
use crate::identity::Inputs;
use crate::planner;
use crate::runner::RunReport;
use crate::sandbox::{self, Budget, Ending, Sandbox};
use crate::store::StoredRun;
use crate::trunk::Trunks;
use sim::history::Observer;
use sim::plan::Plan;
use sim::stack::Stack;
use std::fmt;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// The state that a batch's threads share.
pub(super) struct Work<'a> {
    pub(super) batch: &'a Batch,
    pub(super) stack: &'a Arc<dyn Stack>,
    pub(super) events: &'a dyn Events,
    pub(super) campaign: &'a Campaign<&'a AtomicBool>,
    /// The number of seeds and regressions that this command has run or lost.
    pub(super) made: AtomicU64,
    /// Runs without a stored result.
    pub(super) lost: AtomicU64,
    pub(super) state: Mutex<(Tally, Journal)>,
    /// What its runs have used of the host.
    pub(super) inputs: Mutex<Inputs>,
    pub(super) trunks: Trunks,
    /// Whether the logs and the steps of its servers are read.
    pub(super) is_sweep: bool,
}

/// A run's result, its faults, its logs and its steps.
pub(super) struct Made {
    pub(super) result: RunResult,
    pub(super) faults: Faults,
    pub(super) logged: Logged,
    pub(super) steps: Steps,
}

impl Made {
    pub(super) fn entry(self, batch_index: u64, run: Run) -> Entry {
        let Self { result, faults, logged, steps } = self;
        Entry { batch_index, run, result, stored: None, faults, logged, steps }
    }
}

/// What watches a run.
struct Observers {
    faults: FaultsObserver,
    logs: Option<LogsObserver>,
}

impl From<RunResult> for Made {
    fn from(result: RunResult) -> Self {
        Self { result, faults: Faults::default(), logged: Logged::default(), steps: Steps::default() }
    }
}

/// Why a run isn't stored.
enum Unkept {
    /// It had this digest when repeated.
    Otherwise(String),
    /// Another reason.
    Trouble(String),
}

impl<'a> Work<'a> {
    pub(super) fn new(
        batch: &'a Batch,
        stack: &'a Arc<dyn Stack>,
        events: &'a dyn Events,
        campaign: &'a Campaign<&'a AtomicBool>,
    ) -> Self {
        let (made, lost, state, inputs) = Default::default();
        let trunks = Trunks::new(batch.jobs);
        Self { batch, stack, events, campaign, made, lost, state, inputs, trunks, is_sweep: false }
    }

    /// Makes run number `job` of this shard.
    pub(super) fn make(&self, job: u64) {
        let Some((batch_index, job)) = self.batch.job(job) else { return };
        let (run, plan) = self.task(&job);
        match self.run(&plan) {
            Ok(made) => self.ended(&plan, &mut made.entry(batch_index, run)),
            Err(ScenarioError::Interrupted) => return,
            Err(error) => self.lose(&run, &error),
        }
        self.made.fetch_add(1, Ordering::Relaxed);
    }

    fn task(&self, job: &Job<'_>) -> (Run, Plan) {
        let (name, plan) = match job {
            Job::Regression(name, plan) => (*name, (*plan).clone()),
            Job::Seed(index, seed) => {
                let (stack, overrides) = (self.stack.as_ref(), &self.batch.overrides);
                let Target { scenario, variant } = &self.batch.targets[*index];
                let plan = planner::plan(scenario, stack, variant.as_deref(), *seed, overrides);
                let plan = plan.expect("a plan of it was drawn before the batch began");
                (scenario.name.as_str(), plan)
            }
        };
        (Run::of(name, &plan), plan)
    }

    /// Whether no further run counts: after a signal, or after a program has changed.
    pub(super) fn is_given_up(&self) -> bool {
        self.events.is_interrupted() || lock(&self.inputs).check().is_err()
    }

    /// Whether the run of `entry` still has its history, as far as that can be told.
    pub(super) fn repeats(&self, entry: &Entry) -> bool {
        let Some((_, job)) = self.batch.job(entry.batch_index / self.batch.shard.of) else { return true };
        match (self.run(&self.task(&job).1).map(|made| made.result), &entry.result) {
            (Ok(RunResult::Ended(now)), RunResult::Ended(then)) => now.digest == then.digest,
            _ => true,
        }
    }

    pub(super) fn lose(&self, run: &Run, error: &ScenarioError) {
        if matches!(error, ScenarioError::Interrupted) {
            return;
        }
        self.lost.fetch_add(1, Ordering::Relaxed);
        self.events.event(&Event::Trouble { run, message: error.to_string() });
    }

    pub(super) fn run(&self, plan: &Plan) -> Result<Made, ScenarioError> {
        self.run_within(plan, self.batch.budget)
    }

    pub(super) fn run_within(&self, plan: &Plan, budget: Budget) -> Result<Made, ScenarioError> {
        let twice = self.batch.twice;
        let sandbox =
            Sandbox { budget, trace: twice, trunks: Some(self.trunks.clone()), ..Sandbox::default() };
        let (first, Observers { faults, logs }) = match self.in_sandbox(plan, &sandbox)? {
            Ok(made) => made,
            Err(result) => return Ok(result.into()),
        };
        if twice {
            // From its start, as a replay would.
            let (second, _) = match self.in_sandbox(plan, &Sandbox { trunks: None, ..sandbox })? {
                Ok(made) => made,
                Err(result) => return Ok(result.into()),
            };
            if second.digest != first.digest {
                let divergence = diff::divergence(&first, &second);
                let names = ["the first run", "the second"];
                let parting = divergence.map(|one| diff::lines(&one, plan, names)).unwrap_or_default();
                let (first, second) = (first.digest, second.digest);
                return Ok(RunResult::NotDeterministic { first, second, parting }.into());
            }
        }
        let mut summary = first.results();
        if plan.workload.only.is_some() {
            // A regression has only the requests that its bug needs, which may be none.
            (summary.nothing_served, summary.untested) = (None, Vec::new());
        }
        let result = RunResult::Ended(Box::new(summary));
        let logged = logs.map(|logs| logs.logged(plan)).unwrap_or_default();
        let steps = if self.is_sweep {
            Steps::of(plan, &first.coverage.moments, &faults.exits())
        } else {
            Steps::default()
        };
        let faults = faults.faults(plan).within(&crate::scope::Scope::of(&self.batch.overrides)?);
        Ok(Made { result, faults, logged, steps })
    }

    /// The report of a run that ended normally, or else the reason why it didn't.
    fn in_sandbox(
        &self,
        plan: &Plan,
        how: &Sandbox,
    ) -> Result<Result<(Box<RunReport>, Observers), RunResult>, ScenarioError> {
        let (ending, observers) = self.ending(plan, how)?;
        Ok(match ending {
            Ending::Ended(report) => Ok((report, observers)),
            Ending::CutOff(cut) => Err(RunResult::CutOff(cut)),
            Ending::Bug(message) => Err(RunResult::Bug(message)),
        })
    }

    /// Runs `plan`, and notes its inputs. A run that was under way at a signal may have got it too, so it is dropped.
    fn ending(&self, plan: &Plan, how: &Sandbox) -> Result<(Ending, Observers), ScenarioError> {
        let is_over = || self.events.is_interrupted();
        let attempt = || {
            let faults = FaultsObserver::default();
            let logs = (self.is_sweep && plan.is_programs()).then(|| LogsObserver::new(plan));
            let mut all: Vec<Box<dyn Observer>> = vec![Box::new(faults.clone())];
            all.extend(logs.clone().map(|logs| Box::new(logs) as _));
            Ok((sandbox::run_until(plan, self.stack, how, all, &is_over)?, Observers { faults, logs }))
        };
        let made = sandbox::undisturbed(attempt, &is_over)?;
        if let Ending::Ended(report) = &made.0 {
            lock(&self.inputs).add(report);
        }
        if self.is_given_up() { Err(ScenarioError::Interrupted) } else { Ok(made) }
    }

    /// Counts and reports a run, and stores it if it shows something new.
    pub(super) fn ended(&self, plan: &Plan, entry: &mut Entry) {
        let Entry { batch_index, run, result, stored, .. } = &mut *entry;
        let mut new = lock(&self.state).0.claim(*batch_index, run, result);
        if let (false, RunResult::Ended(summary)) = (new.is_empty(), &*result) {
            match self.keep(plan, &summary.digest) {
                Ok(kept) => *stored = kept,
                Err(Unkept::Otherwise(second)) => {
                    // Another run must represent these violations.
                    lock(&self.state).0.release(*batch_index);
                    new.clear();
                    let (first, parting) = (summary.digest.clone(), Vec::new());
                    *result = RunResult::NotDeterministic { first, second, parting };
                }
                Err(Unkept::Trouble(message)) => self.events.event(&Event::Trouble { run, message }),
            }
        }
        self.events.event(&Event::Ended { run, result });
        if self.events.is_enough(run, result) {
            self.campaign.fail_fast();
        }
        for Claim { broken, .. } in new.iter().filter(|claim| claim.news) {
            self.events.event(&Event::New { run, broken, stored: stored.as_ref() });
        }
        let mut state = lock(&self.state);
        state.0.add(entry);
        state.0.trim(entry);
        without_evidence(&mut entry.result, new.is_empty());
        if entry.is_disturbed() {
            return state.0.keep_unwritten(entry);
        }
        let added = state.1.add(entry, &lock(&self.inputs));
        if let Err(error) = added {
            state.0.keep_unwritten(entry);
            drop(state);
            self.lose(&entry.run, &error);
        }
    }

    /// Repeats the run of `plan`, which had `digest`, to store its history. Only runs with new violations are
    /// stored, to save disk space.
    fn keep(&self, plan: &Plan, digest: &str) -> Result<Option<StoredRun>, Unkept> {
        let Some(store) = &self.batch.store else { return Ok(None) };
        let (budget, trace, trunks) = (self.batch.budget, self.batch.twice, Some(self.trunks.clone()));
        let sandbox = Sandbox { budget, store: Some(store.clone()), trace, trunks, ..Sandbox::default() };
        let trouble = |what: &dyn fmt::Display| Unkept::Trouble(format!("the run could not be kept: {what}"));
        let ending = match self.ending(plan, &sandbox) {
            // The failure stands, and its command still gives its run.
            Err(ScenarioError::Interrupted) => return Ok(None),
            made => made.map_err(|error| trouble(&error))?.0,
        };
        match ending {
            Ending::Ended(report) if report.digest == digest => Ok(report.stored.clone()),
            Ending::Ended(report) => Err(Unkept::Otherwise(report.digest)),
            Ending::CutOff(cut) => Err(trouble(&cut)),
            Ending::Bug(message) => Err(trouble(&message)),
        }
    }
}

pub(super) fn lock<T>(shared: &Mutex<T>) -> MutexGuard<'_, T> {
    shared.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Removes evidence of known violations, to keep the journal small.
fn without_evidence(result: &mut RunResult, seen_before: bool) {
    if let (RunResult::Ended(summary), true) = (result, seen_before) {
        summary.violations.iter_mut().for_each(|broken| broken.evidence.clear());
    }
}
