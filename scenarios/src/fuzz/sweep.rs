//! Sweeps: runs that strike a scenario at one moment after another.
//!
//! A run without strikes counts the calls and marks. Equivalent ones are merged into points, and each point gets a run with a
//! crash or a power loss. Series strike at many points in one run. Other runs step clocks, fail disks or take nodes down,
//! and dense runs draw their faults and workload at random. After strikes that the system survives, the calls are counted again, and struck too. A cluster boots
//! once, and its runs branch from there. Its sweep begins with dense runs, which get most of its time.
//!
//! Many servers never come back from a power loss in their first half minute, which would hide every other bug. So a sweep
//! makes everything durable when the first change is confirmed (a *warm start*). Separate runs, without a warm start, try
//! faults during the first start.
#![expect(clippy::disallowed_types, reason = "batches have time limits")]

mod agenda;
mod avoid;
mod blame;
mod census;
mod clocks;
mod clusters;
mod dense;
mod first_start;
mod harness;
mod hurry;
mod journal;
mod opening;
mod pairs;
mod points;
mod probe;
mod queue;
mod rotation;
mod series;
mod setup;
mod shards;
mod stalls;
mod stored;
mod strike;
mod swept;
mod system;
mod timed;
mod times;

pub use avoid::{Avoided, Ingredient};
pub use setup::PLAIN_FAULTS;
pub use shards::{is_kept, merge};
pub use strike::Family;
pub use swept::{Count, Find, Notice, State, StyleCount, Swept};

use super::journal::Entry;
use super::steps::Steps;
use super::work::{Made, Work, lock};
use super::{Batch, Event, Events, Run, RunResult, Struck, Summary, causes};
use crate::campaign::{Campaign, End};
use crate::error::ScenarioError;
use crate::partitions::Cluster;
use crate::sandbox::Budget;
use crate::{describe, plan_file, store};
use agenda::Agenda;
use blame::Blamed;
use census::{Census, Counter, Until};
use dense::{Dense, Given};
use journal::{Known, Line};
use opening::first_jobs;
use pairs::{Pairs, Seconds};
use probe::Probe;
use queue::{Job, Queue};
use rotation::Rotation;
use serde::{Deserialize, Serialize};
use setup::Setup;
use shards::Dealer;
use sim::fault::Fault;
use sim::plan::Plan;
use sim::stack::Stack;
use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::{Duration, Instant};
use strike::Strike;
use system::System;

/// Unless the batch has a limit of its own, a dense run may take this much CPU time, or this many times as long as the sweep's
/// first runs. Otherwise a server that spins would take the time of many.
const CAP: (Duration, u32) = (Duration::from_secs(30), 10);

/// The folder of a store for journals, and the plans of strikes.
const FOLDER: &str = ".sweep";

/// The name of the sweep of `batch`, which is the same for all its shards.
pub fn name(batch: &Batch, stack: &dyn Stack) -> String {
    format!("sweep-{}", super::journal::header(batch, stack).batch)
}

/// Sweeps each target of `batch` with each of its seeds. Targets share the time limit evenly. Setting `stop` ends it after the
/// current runs. With a time limit, dense runs of the last seed fill the time that is left. With a store, it continues where it
/// has stopped. It has no regressions, and all its runs are in [`Summary::unwritten`].
///
/// # Errors
/// If a target doesn't have its variant, or can't run.
pub fn sweep(
    batch: &Batch,
    stack: &Arc<dyn Stack>,
    events: &dyn Events,
    stop: &AtomicBool,
) -> Result<(Summary, Vec<Swept>), ScenarioError> {
    let begun = Instant::now();
    let campaign = Campaign::new(batch.jobs, batch.time_limit, stop);
    batch.store.iter().for_each(store::Store::sweep);
    let work = Work { is_sweep: true, ..Work::new(batch, stack, events, &campaign) };
    let name = name(batch, stack.as_ref());
    let (mut all, mut runs, mut is_cut) = (Vec::new(), 0, false);
    for round in 0..batch.seeds {
        let seed = batch.base.wrapping_add(round);
        let is_stored = || {
            batch
                .store
                .iter()
                .any(|store| journal::path(store, &name, batch.shard, all.len() as u64).exists())
        };
        if !all.is_empty() && campaign.end().is_some() && !is_stored() {
            is_cut = true;
            break;
        }
        for (index, target) in batch.targets.iter().enumerate() {
            let setup = Setup::of(target, batch, stack.as_ref());
            let plain_faults = |seed| setup.plain_faults(seed);
            let (plan, given, is_of_seed) = setup.plan(seed, &plain_faults)?;
            let share = campaign.share(u32::try_from(batch.targets.len() - index).unwrap_or(u32::MAX));
            let is_over = || share.end().is_some() || work.is_given_up();
            let (index, journal) = (all.len() as u64, Mutex::default());
            let sweep = Sweep {
                is_of_seed,
                work: &work,
                name: &name,
                index,
                plan,
                given,
                begun: Instant::now(),
                fills: campaign.deadline.is_some() && round + 1 == batch.seeds,
                cap: OnceLock::new(),
                alone: Mutex::default(),
                is_over: &is_over,
                journal,
                rotation: Mutex::default(),
            };
            let swept = sweep.run(&mut runs)?;
            let swept = sweep.with_stored(swept, &mut runs);
            lock(&work.inputs).check()?;
            if swept.state != State::NotCounted {
                sweep.note(&Line::Swept(swept.clone()));
            }
            all.push(swept);
        }
    }
    is_cut |= all.iter().any(Swept::is_cut);
    // One that has used all its time stays open, so that the same command makes new runs.
    let (end, failed_fast) = (campaign.end(), campaign.has_failed_fast());
    let is_done = !is_cut && end.is_none() && work.lost.load(Ordering::Relaxed) == 0;
    if let Some(store) = batch.store.as_ref().filter(|_| is_done || failed_fast) {
        journal::finish(store, &name, batch.shard);
    }
    let interrupted = (is_cut || campaign.deadline.is_some()) && end == Some(End::Interrupted);
    let (tally, _) = work.state.into_inner().unwrap_or_else(PoisonError::into_inner);
    let summary = tally.summary(begun.elapsed(), interrupted, is_cut && !interrupted && !failed_fast);
    Ok((Summary { lost: work.lost.into_inner(), failed_fast, ..summary }, all))
}

/// The sweep of one plan.
struct Sweep<'a> {
    work: &'a Work<'a>,
    /// The name of the batch, and which of its sweeps this is.
    name: &'a str,
    index: u64,
    journal: Mutex<Known>,
    rotation: Mutex<Rotation>,
    plan: Plan,
    /// Whether `run` gives that plan too, and no other values of its draws.
    is_of_seed: bool,
    /// What its dense runs draw, and the CPU time that each may take.
    given: Given<'a>,
    cap: OnceLock<Duration>,
    /// The fingerprints of the violations that show without a strike.
    alone: Mutex<BTreeSet<String>>,
    begun: Instant,
    /// Whether dense runs go on after all other strikes, until the time is up.
    fills: bool,
    is_over: &'a (dyn Fn() -> bool + Sync),
}

/// What a job found out.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
enum JobResult {
    /// The run of a strike, and the faults that it needs.
    Struck(Box<Entry>, Blamed),
    Counted(Seconds),
    /// Time was up, or it couldn't run.
    Nothing,
}

impl Sweep<'_> {
    /// `runs` is the number of the batch's runs so far.
    fn run(&self, runs: &mut u64) -> Result<Swept, ScenarioError> {
        let mut swept = Swept::new(&self.plan);
        let probe = Probe::run(&self.plan, &self.counter())?;
        if let Some(why) = self.work.trunks.obstacle() {
            self.tell(&Notice::Unbranched(why));
        }
        let Some(probe) = &probe else { return self.of_single(swept, runs) };
        let (Probe { plan, tried, census, .. }, (system, clusters)) = (probe, probe.system());
        if !(system.is_cluster || system.is_harness() || census.has_failed && plan.boot().is_some()) {
            return self.of_single(swept, runs);
        }
        self.open_journal(census, &mut swept)?;
        if let Some(state) = self.obstacle(census, &[tried], runs)?
            && !harness::goes_on(&system, census, state)
        {
            return Ok(Swept { state, ..swept });
        }
        if system.is_harness() {
            return Ok(self.of_harness(&system, &clusters, census, swept, runs));
        }
        self.of_cluster(system, &clusters, census, swept, runs)
    }

    /// Sweeps a cluster, whose first run has counted `start`. Dense runs come before all other counting.
    fn of_cluster(
        &self,
        first: System,
        clusters: &[Cluster],
        start: &Census,
        mut swept: Swept,
        runs: &mut u64,
    ) -> Result<Swept, ScenarioError> {
        let mut agenda =
            Agenda::new(Queue::new(true).within(&self.given.scope), self.dense(&first, clusters, start));
        self.open_with(dense::PLAIN, &first, start, &mut agenda, &mut swept, runs);
        let failover_ns = hurry::failover_ns(&first, clusters, &self.counter())?;
        if (self.is_over)() {
            return Ok(swept);
        }
        agenda.dense.iter_mut().for_each(|dense| dense.failover_ns = failover_ns);
        self.open_with(dense::OPENING, &first, start, &mut agenda, &mut swept, runs);
        let listening = census::listening(&first.plan, first.plan.disk.warm_ns);
        let Some(census) = self.counter().count(&listening, Until::Ended)? else { return Ok(swept) };
        if let Some(state) = self.obstacle(&census, &[&listening], runs)? {
            return Ok(Swept {
                state: if state == State::NotCounted { swept.state } else { state },
                ..swept
            });
        }
        let system = System { is_cluster: first.is_cluster, ..System::of(first.plan, start, &census) };
        let Some(pairs) = self.add_jobs(&system, clusters, [start, &census], &mut agenda, &mut swept)? else {
            return Ok(swept);
        };
        // The first start needs a boot of its own, so it is counted when its turn comes.
        if self.plan.disk.warm_ns == 0
            && !census::is_prepared(&self.plan)
            && self.work.batch.shard.numbers().0 == 1
        {
            agenda.queue.add(Job::Count(Strike::new(Family::FirstStart, 0, "")));
        }
        self.strike_all(&system, pairs, &mut agenda, &mut swept, runs);
        Ok(swept)
    }

    /// Sweeps what isn't a cluster of programs.
    fn of_single(&self, mut swept: Swept, runs: &mut u64) -> Result<Swept, ScenarioError> {
        let counter = self.counter();
        let Some(start) = counter.first_start(&self.plan)? else { return Ok(swept) };
        if start.error.is_some() {
            self.open_journal(&start, &mut swept)?;
        }
        if self.has_error(&start, runs) {
            return Ok(Swept { state: State::Error, ..swept });
        }
        let warm = start.warm(&self.plan);
        let listening = census::listening(&warm, warm.disk.warm_ns);
        let Some(census) = counter.count(&listening, Until::Ended)? else { return Ok(swept) };
        self.open_journal(&census, &mut swept)?;
        // Counting changes the order of threads, so either run may be the only one that fails.
        let obstacle = self.obstacle(&census, &[&self.plan, &listening], runs)?;
        if let Some(state) = obstacle.or(start.is_cut_off.then_some(State::NotCounted)) {
            return Ok(Swept { state, ..swept });
        }
        let system = System::of(warm, &start, &census);
        let clusters =
            if system.plan.is_programs() { Vec::new() } else { clusters::find(&system, &counter)? };
        let dense = self.dense(&system, &[], &census);
        let has_operations = dense.as_ref().is_some_and(Dense::has_own_operations);
        let mut agenda = Agenda::new(Queue::new(false).within(&self.given.scope), dense);
        if has_operations {
            swept.moments = points::count(&system, &census);
            self.open_with(dense::SINGLE_OPENING, &system, &census, &mut agenda, &mut swept, runs);
            agenda.opening = None;
        }
        if let Some(pairs) = self.add_jobs(&system, &clusters, [&start, &census], &mut agenda, &mut swept)? {
            self.strike_all(&system, pairs, &mut agenda, &mut swept, runs);
        }
        Ok(swept)
    }

    /// How the sweep ends, if the run of `census` allows no strikes. One of `plans` must show its failure again.
    fn obstacle(
        &self,
        census: &Census,
        plans: &[&Plan],
        runs: &mut u64,
    ) -> Result<Option<State>, ScenarioError> {
        if self.has_error(census, runs) {
            return Ok(Some(State::Error));
        }
        for plan in plans.iter().filter(|_| census.has_failed) {
            if self.fails(plan, runs)? {
                return Ok(Some(State::FailsAlone));
            }
        }
        Ok(census.is_cut_off.then_some(State::NotCounted))
    }

    /// Adds the strikes that follow from the counts of the first start and of the whole run. `None` if time is up.
    fn add_jobs(
        &self,
        system: &System,
        clusters: &[Cluster],
        [start, census]: [&Census; 2],
        agenda: &mut Agenda<'_>,
        swept: &mut Swept,
    ) -> Result<Option<Pairs>, ScenarioError> {
        (swept.counted_until_ns, swept.is_undecided) = (census.full_ns(), census.is_undecided);
        let failover_ns = agenda.dense.as_ref().and_then(|dense| dense.failover_ns);
        let pace = times::Pace::of(system, failover_ns, start.served_ns);
        // The runs that counted may have been cut short, which would give other strikes.
        if (self.is_over)() {
            return Ok(None);
        }
        swept.describe(system);
        swept.moments = points::count(system, census);
        let points = points::merge(system, &census.moments, swept.warm_ns, &|_| true);
        // A scenario with its own warm start is about a system that is set up already.
        let has_start = self.plan.disk.warm_ns == 0 && !agenda.is_opening();
        let cold = if has_start { first_start::all(system, start) } else { Vec::new() };
        let mut dealer = Dealer::new(self.work.batch.shard);
        agenda.queue.add_part(first_jobs(system, clusters, &points, cold, pace), |job| dealer.deals(job));
        agenda.opening = None;
        Ok(Some(Pairs::new(census, &points, dealer)))
    }

    /// The dense runs of `system`, if it has anything to strike.
    fn dense(&self, system: &System, clusters: &[Cluster], census: &Census) -> Option<Dense<'_>> {
        let Batch { budget, shard, .. } = self.work.batch;
        if budget.cpu == Budget::default().cpu {
            self.cap.get_or_init(|| (self.begun.elapsed() * CAP.1).clamp(CAP.0, budget.cpu));
        }
        Dense::new(self.work.stack.as_ref(), self.given.clone(), (system, clusters), census, *shard)
    }

    fn run_of_seed(&self) -> Run {
        Run::of(&self.plan.scenario, &self.plan)
    }

    fn tell(&self, notice: &Notice<'_>) {
        self.work.events.event(&Event::Sweep { run: &self.run_of_seed(), notice });
    }

    fn tell_failure(&self, result: &RunResult) {
        if let RunResult::Ended(summary) = result {
            let broken = causes::in_order(summary, &lock(&self.alone));
            broken.iter().take(1).for_each(|first| self.tell(&Notice::Failed(first)));
        }
    }

    fn counter(&self) -> Counter<'_> {
        Counter {
            stack: self.work.stack,
            budget: self.work.batch.budget,
            trunks: &self.work.trunks,
            is_over: self.is_over,
        }
    }

    /// Whether the run of `census` reached a limit. Only then it is a run of the batch.
    fn has_error(&self, census: &Census, runs: &mut u64) -> bool {
        let Some(cut) = census.error else { return false };
        self.report_alone(&self.plan, Made::from(RunResult::CutOff(cut)).entry(*runs, self.run_of_seed()));
        *runs += 1;
        true
    }

    /// The run of `plan`, unless an interrupt ends it. That must not take along a failure which this run was to explain.
    fn attempt(&self, plan: &Plan) -> Result<Option<Made>, ScenarioError> {
        match self.work.run(plan) {
            Err(ScenarioError::Interrupted) => Ok(None),
            made => made.map(Some),
        }
    }

    /// Whether `plan`, which has no strike, fails. Only then it is a run of the batch.
    fn fails(&self, plan: &Plan, runs: &mut u64) -> Result<bool, ScenarioError> {
        let Some(made) = self.attempt(plan)? else { return Ok(false) };
        if !made.result.has_failed() {
            return Ok(false);
        }
        let mut run = Run::of(&plan.scenario, plan);
        if *plan != self.plan || !self.is_of_seed {
            self.tell_failure(&made.result);
            run.strike = Some(Struck { faults: Vec::new(), missed: false, plan: self.write(plan, &run) });
        }
        *lock(&self.alone) = blame::ways(&made.result);
        self.report_alone(plan, made.entry(*runs, run));
        *runs += 1;
        Ok(true)
    }

    /// The outcome of `job`: from the journal, or else from its run if there is time.
    fn outcome(
        &self,
        system: &System,
        pairs: &Mutex<Pairs>,
        job: &Job,
        known: &[Blamed],
        batch_index: u64,
    ) -> Result<JobResult, ScenarioError> {
        let plan = match job {
            Job::Strike(strike) => strike.plan(system),
            Job::Count(strike) if strike.family == Family::FirstStart => {
                census::listening(&strike.plan(system), 0)
            }
            Job::Count(strike) => census::listening(&strike.plan(system), strike.at_ns + 1),
        };
        let key = store::plan_digest(&plan);
        if let Some(mut outcome) = lock(&self.journal).take(&key) {
            if let JobResult::Struck(entry, _) = &mut outcome {
                self.recount(entry, batch_index);
            }
            return Ok(outcome);
        }
        let outcome = match job {
            _ if (self.is_over)() => return Ok(JobResult::Nothing),
            Job::Strike(strike) => self.strike(system, strike, known, batch_index)?,
            Job::Count(strike) => {
                let soon = Until::Time(strike.over_ns + pairs::SOON_NS);
                match self
                    .counter()
                    .count(&plan, if strike.family == Family::FirstStart { Until::Changed } else { soon })?
                {
                    Some(census) => JobResult::Counted(lock(pairs).seconds(system, strike, &census)),
                    None => return Ok(JobResult::Nothing),
                }
            }
        };
        self.note(&Line::Job(key, &outcome));
        Ok(outcome)
    }

    /// Runs `strike`. If it is a chain with a new failure, the first part that has the same alone takes its place.
    fn narrowed<'s>(
        &self,
        system: &System,
        strike: &'s Strike,
        known: &[Blamed],
    ) -> Result<(&'s Strike, Made), ScenarioError> {
        let plan = strike.plan(system);
        let mut budget = self.work.batch.budget;
        budget.cpu = self.cap.get().filter(|_| strike.family == Family::Dense).copied().unwrap_or(budget.cpu);
        let made = self.work.run_within(&plan, budget)?;
        self.tell_failure(&made.result);
        let is_new =
            made.result.has_failed() && !known.iter().any(|known| known.explains(&made.result, &plan.faults));
        for part in strike.parts.iter().take_while(|_| is_new && !(self.is_over)()) {
            let Some(alone) = self.attempt(&part.plan(system))? else { break };
            if blame::is_same(&made.result, &alone.result) {
                return Ok((part, alone));
            }
        }
        Ok((strike, made))
    }

    fn strike(
        &self,
        system: &System,
        strike: &Strike,
        known: &[Blamed],
        batch_index: u64,
    ) -> Result<JobResult, ScenarioError> {
        let (strike, Made { mut result, mut faults, mut logged, steps }) =
            self.narrowed(system, strike, known)?;
        let mut plan = strike.plan(system);
        let own = &plan.faults[self.plan.faults.len()..];
        let has_happened = |fault: &&Fault| !faults.idle.contains(&fault.name);
        let mut series = strike.series.iter().map(|series| &own[series.clone()]);
        let is_single = |index: &usize| !strike.series.iter().any(|series| series.contains(index));
        let single = Vec::from_iter((0..own.len()).filter(is_single).map(|index| &own[index]));
        // A restart only follows the failure of a disk.
        let main = if strike.family == Family::Disk { single.first() } else { single.last() };
        let missed = !single.iter().all(has_happened)
            || main.is_some_and(|fault| faults.without_effect.contains(&fault.name))
            || series.any(|series| !series.is_empty() && !series.iter().any(|fault| has_happened(&fault)));
        let (first, mut family) = (self.plan.faults.len(), strike.family);
        let mut suspects = if strike.parts.is_empty() { blame::suspects(family, own) } else { Vec::new() };
        // Several long runs aren't worth explaining a failure again.
        if let Some(known) =
            known.iter().find(|known| suspects.len() + strike.parts.len() > 1 && known.explains(&result, own))
        {
            family = known.family;
            suspects.clear();
        }
        for names in suspects {
            let mut fewer = plan.clone();
            fewer.faults.retain(|fault| !names.contains(&fault.name));
            let is_smaller = (first + 1..plan.faults.len()).contains(&fewer.faults.len());
            if is_smaller && result.has_failed() && !(self.is_over)() {
                let Some(made) = self.attempt(&fewer)? else { break };
                if blame::is_same(&result, &made.result) {
                    family = blame::family(&fewer.faults[first..]);
                    (plan, result, faults, logged) = (fewer, made.result, made.faults, made.logged);
                }
            }
        }
        let shown = plan.faults[first..].iter().filter(|fault| missed || !faults.idle.contains(&fault.name));
        let shown = match strike.family {
            Family::Dense => {
                let words = dense::words(strike, &plan, &Vec::from_iter(shown), self.work.stack.as_ref());
                words.into_iter().chain(self.need_of_faults(system, &plan, &result)?).collect()
            }
            _ => shown.map(|fault| describe::fault_in(&plan, fault)).collect(),
        };
        let mut run = self.run_of_seed();
        run.strike = Some(Struck { faults: shown, missed, plan: self.write(&plan, &run) });
        let blamed = Blamed::new(&result, &plan.faults[first..], family);
        let steps = if strike.family == Family::Dense { steps } else { Steps::default() };
        let entry = Made { result, faults, logged, steps }.entry(batch_index, run);
        Ok(JobResult::Struck(Box::new(self.report(&plan, entry)), blamed))
    }

    /// Reports a run without a strike, which has failed.
    fn report_alone(&self, plan: &Plan, entry: Entry) {
        let (key, blamed) = (store::plan_digest(plan), Blamed::new(&entry.result, &[], Family::Outage));
        let outcome = JobResult::Struck(Box::new(self.report(plan, entry)), blamed);
        if lock(&self.journal).take(&key).is_none() {
            self.note(&Line::Job(key, &outcome));
        }
    }

    fn report(&self, plan: &Plan, mut entry: Entry) -> Entry {
        self.work.ended(plan, &mut entry);
        lock(&self.work.state).0.keep_unwritten(&entry);
        entry
    }

    /// Writes the plan of a run that no seed gives. Returns its path.
    fn write(&self, plan: &Plan, run: &Run) -> Option<String> {
        let folder = self.work.batch.store.as_ref()?.folder().join(FOLDER);
        let name = store::target_in_name(&plan.scenario, plan.variant.as_deref());
        let path = folder.join(format!("{name}-{}.toml", &store::plan_digest(plan)[..12]));
        let made = std::fs::create_dir_all(&folder).map_err(|error| store::cannot("write", &folder, &error));
        let written = made.and_then(|()| store::write_file(&path, plan_file::write(plan).as_bytes()));
        written.inspect_err(|error| self.work.lose(run, error)).ok().map(|()| path.display().to_string())
    }
}
