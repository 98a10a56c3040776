//! Decides which tests run on which seeds.
//!
//! A test that has failed then runs alone on as many seeds again, 60 at most, and on 12 at least if it has never passed. So do
//! up to 100 tests that the last call with the same command and folder of runs didn't have. With `--seeds 1`, no further run
//! follows. With `--time-limit`, the last third of the time is left for those runs once a test has failed.
#![expect(clippy::disallowed_types, reason = "the search has a time limit")]

use super::cause::Cause;
use super::trial::{Bench, ROLE, Trial};
use super::verdict::{BROKEN_SEEDS, Status, Test};
use crate::campaign::Campaign;
use crate::error::ScenarioError;
use crate::planner;
use crate::scenario::Scenario;
use sim::suite::{Runner, SKIP_TESTS, SeedKind, Step, TESTS};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

/// After this many seeds, a test that always ends its program is left out.
const FIRST_SEEDS: u64 = 6;
/// How often the program of one seed starts again, without the tests that have ended it.
const RESTARTS_MAX: usize = 8;
/// The most further seeds for a suspect, and the most new tests that get any.
const FURTHER_MAX: u64 = 60;
const NEW_MAX: usize = 100;
/// The time to find one cause.
const CAUSE_TIME: Duration = Duration::from_secs(60);

/// One test program.
pub struct Suite {
    /// The scenario that runs it as [`ROLE`].
    pub scenario: Scenario,
    /// How it reports.
    pub runner: Runner,
    /// The only tests to run; all if it is empty.
    pub only: Vec<String>,
    /// Those to leave out.
    pub skipped: Vec<String>,
    /// The tests that it had when it was last fuzzed, if it was.
    pub known: Option<BTreeSet<String>>,
}

/// How to fuzz suites.
pub struct Options<'a> {
    /// What makes the runs. Its store gets a failing run of each test.
    pub bench: Bench<'a>,
    /// The first seed.
    pub base: u64,
    /// The number of seeds on which all tests run.
    pub seeds: u64,
    /// Settings from the command line.
    pub overrides: &'a [(String, String)],
    /// The threads and the limits. Once a test has failed, the last third of the time is left for further seeds and causes.
    pub campaign: Campaign,
    /// Whether the first failure ends the seeds of all tests.
    pub fails_fast: bool,
    /// Whether a baseline has the failure of a test, by the index of its suite and its name. Such a test gets no further runs.
    pub is_known: &'a (dyn Fn(usize, &str) -> bool + Sync),
    /// Whether each seed runs twice, for a comparison.
    pub twice: bool,
    /// Hears of each run of a seed, with the index of its suite.
    pub ran: &'a (dyn Fn(usize, &Trial) + Sync),
}

/// The results of a suite.
#[derive(Default)]
pub struct Examined {
    /// By name. A test with subtests is among them only if it has failed itself.
    pub tests: BTreeMap<String, Test>,
    /// Its first run.
    pub first: Option<Arc<Trial>>,
    /// The number of seeds on which all of it ran.
    pub seeds: u64,
    /// The number of seeds that were left out.
    pub left: u64,
    /// The number of runs of all its tests, by the kind of their seeds.
    runs: BTreeMap<SeedKind, u64>,
    /// By error of a run, the seeds that had it.
    pub errors: BTreeMap<String, BTreeSet<u64>>,
    /// The seeds whose run had another history when it was repeated.
    pub not_deterministic: BTreeSet<u64>,
    /// Why a failing run isn't stored.
    pub unstored: Option<String>,
}

impl Examined {
    /// Whether its program has never got as far as a test.
    pub fn never_starts(&self) -> bool {
        let has_only_itself =
            self.tests.len() == 1 && self.tests.get("").is_some_and(|own| own.status() > Status::Flaky);
        let has_exited = |trial: &Arc<Trial>| {
            Runner::of(&trial.plan.settings, ROLE) != Some(Runner::ExitCode)
                && trial.failure("").is_some_and(|end| end.step == Step::Fail)
        };
        has_only_itself && self.first.as_ref().is_some_and(has_exited)
    }

    /// Whether further seeds would show no more.
    fn is_hopeless(&self) -> bool {
        self.first.as_ref().is_some_and(|first| first.is_empty)
            || self.seeds >= FIRST_SEEDS / 2 && self.never_starts()
    }

    /// Counts the runs of one seed. Each test counts in the first in which it ran.
    fn add(&mut self, Made { trials, is_repeatable, gap }: Made) {
        let mut counted = BTreeSet::new();
        for trial in &trials {
            self.first.get_or_insert_with(|| trial.clone());
            for (name, end) in
                trial.tests.iter().filter(|(name, end)| !end.step.has_run() || counted.insert(*name))
            {
                self.tests.entry(name.clone()).or_default().add(name, end, trial);
            }
            if let Some(error) = trial.error.as_ref().filter(|_| !trial.is_empty) {
                self.errors.entry(error.clone()).or_default().insert(trial.plan.seed);
            }
        }
        let Some(first) = trials.first() else { return };
        if let Some(gap) = gap {
            self.errors.entry(gap).or_default().insert(first.plan.seed);
        }
        self.not_deterministic.extend((!is_repeatable).then_some(first.plan.seed));
        if first.error.is_none() && first.names(TESTS) == self.first.as_ref().unwrap_or(first).names(TESTS) {
            *self.runs.entry(first.kind()).or_default() += 1;
            self.tests.values_mut().for_each(|test| test.credit(&self.runs));
        }
    }
}

/// A seed for some tests of a suite.
struct Job {
    suite: usize,
    seed: u64,
    only: Vec<String>,
    skipped: Vec<String>,
}

struct Made {
    trials: Vec<Arc<Trial>>,
    is_repeatable: bool,
    /// Why tests haven't run, if only known failures have kept them from it.
    gap: Option<String>,
}

/// One of the `files` that had another content in `trial`.
fn changed<'a>(files: &BTreeMap<String, String>, trial: &'a Trial) -> Option<&'a String> {
    let differs = |path: &String, digest: &String| files.get(path).is_some_and(|known| known != digest);
    trial.files.iter().find(|(path, digest)| differs(path, digest)).map(|(path, _)| path)
}

struct Search<'a> {
    suites: &'a [Suite],
    options: &'a Options<'a>,
    begun: Instant,
    results: Vec<Examined>,
    /// The digests of the files that the runs have used, by path.
    files: BTreeMap<String, String>,
}

impl Search<'_> {
    /// The campaign, for as long as this `share` of its time lasts.
    fn within(&self, share: f64) -> Campaign {
        let mut campaign = self.options.campaign.clone();
        campaign.deadline = campaign.deadline.map(|end| self.begun + (end - self.begun).mul_f64(share));
        campaign
    }

    fn is_over(&self) -> bool {
        self.options.campaign.end().is_some()
    }

    /// Whether `trial` has another history when it runs again with the same files.
    fn differs(&self, trial: &Trial) -> Result<bool, ScenarioError> {
        let again = Bench { drafts: None, ..self.options.bench }.run(trial.plan.clone())?;
        let has_ended = !again.digest.is_empty() && !trial.digest.is_empty();
        Ok(has_ended && again.digest != trial.digest && changed(&trial.files, &again).is_none())
    }

    fn make(&self, job: &Job) -> Result<Made, ScenarioError> {
        let Options { bench, overrides, twice, ran, is_known, base, .. } = *self.options;
        let mut made = Made { trials: Vec::new(), is_repeatable: true, gap: None };
        let mut skipped = job.skipped.clone();
        loop {
            let lists = [(TESTS, &job.only), (SKIP_TESTS, &skipped)]
                .into_iter()
                .filter(|(_, names)| !names.is_empty());
            let lists = lists.map(|(key, names)| (format!("{ROLE}.{key}"), names.join("\n")));
            let overrides = Vec::from_iter(overrides.iter().cloned().chain(lists));
            let plan = planner::plan(
                &self.suites[job.suite].scenario,
                bench.stack.as_ref(),
                None,
                job.seed,
                &overrides,
            )?;
            let trial = bench.run(plan)?;
            // Go before 1.20 can't leave tests out, and says so.
            if !made.trials.is_empty() && trial.tests.keys().all(String::is_empty) {
                return Ok(made);
            }
            made.is_repeatable &= !twice || !self.differs(&trial)?;
            ran(job.suite, &trial);
            // A failure of the baseline doesn't fail the command, so it mustn't keep other tests from running.
            let is_accepted = trial.failed().all(|name| is_known(job.suite, name));
            let left_out = trial.left_out.clone().filter(|_| is_accepted);
            let fatal = match left_out {
                Some(_) => Vec::from_iter(trial.failed()),
                None => Vec::from_iter(trial.fatal()),
            };
            let fatal = fatal.into_iter().filter(|name| !name.is_empty() && !skipped.contains(name));
            let fatal = Vec::from_iter(fatal.cloned());
            made.trials.push(Arc::new(trial));
            if fatal.is_empty() {
                return Ok(Made { gap: left_out, ..made });
            } else if fatal == job.only || self.is_over() && job.seed != base {
                return Ok(made);
            } else if made.trials.len() > RESTARTS_MAX || self.is_over() {
                let why =
                    "known failures have ended its program before its last test: fix some, or use `--skip`";
                return Ok(Made { gap: is_accepted.then(|| why.to_owned()), ..made });
            }
            skipped.extend(fatal);
        }
    }

    /// Runs `jobs` until `share` of the time is used up. Returns the suite of each that ran.
    fn run(&mut self, jobs: &[Job], share: f64) -> Result<Vec<usize>, ScenarioError> {
        let mut ran = Vec::new();
        let all = self.within(share).map(jobs, |job| self.make(job));
        for (job, made) in jobs.iter().zip(all) {
            let error = match made {
                Err(ScenarioError::Interrupted) => continue,
                Err(error) if self.results[job.suite].first.is_none() => return Err(error),
                Err(error) => error.to_string(),
                Ok(made) => match made.trials.iter().find_map(|trial| changed(&self.files, trial)) {
                    Some(path) => format!("`{path}` has changed between two runs"),
                    None => {
                        self.files.extend(made.trials.iter().flat_map(|trial| trial.files.clone()));
                        self.results[job.suite].add(made);
                        ran.push(job.suite);
                        continue;
                    }
                },
            };
            // No further run would belong to the same results.
            self.options.campaign.fail_fast();
            self.results[job.suite].errors.entry(error).or_default().insert(job.seed);
        }
        Ok(ran)
    }

    fn job(&self, suite: usize, round: u64, only: Option<Vec<String>>) -> Job {
        let (Suite { only: chosen, skipped, .. }, mut left_out) = (&self.suites[suite], Vec::new());
        if round >= FIRST_SEEDS && only.is_none() {
            let is_fatal = |name: &String, test: &Test| {
                test.failure().is_some_and(|trial| trial.fatal().any(|one| one == name))
            };
            let broken = self.results[suite]
                .tests
                .iter()
                .filter(|(name, test)| test.always_fails() && is_fatal(name, test));
            left_out.extend(broken.map(|(name, _)| name.clone()));
        }
        let (only, skipped) = (only.unwrap_or_else(|| chosen.clone()), [&skipped[..], &left_out].concat());
        Job { suite, seed: self.options.base.wrapping_add(round), only, skipped }
    }

    /// Runs all tests on each seed.
    fn run_all(&mut self) -> Result<(), ScenarioError> {
        let Options { seeds, campaign: Campaign { jobs, .. }, fails_fast, .. } = *self.options;
        let at_once = (jobs * if fails_fast || jobs == 1 { 1 } else { 4 })
            .div_ceil(self.suites.len().max(1))
            .max(1) as u64;
        let mut round = 0;
        while round < seeds {
            let has_failed = !self.new_failures().is_empty();
            let share = if has_failed { 2.0 / 3.0 } else { 1.0 };
            let open =
                Vec::from_iter((0..self.suites.len()).filter(|suite| !self.results[*suite].is_hopeless()));
            if has_failed && fails_fast || self.within(share).end().is_some() || open.is_empty() {
                break;
            }
            let end = round
                .saturating_add(at_once)
                .min(if round < FIRST_SEEDS { FIRST_SEEDS } else { seeds })
                .min(seeds);
            let pairs = (round..end).flat_map(|round| open.iter().map(move |suite| (*suite, round)));
            let jobs = Vec::from_iter(pairs.map(|(suite, round)| self.job(suite, round, None)));
            self.run(&jobs, share)?.into_iter().for_each(|suite| self.results[suite].seeds += 1);
            round = end;
        }
        self.results.iter_mut().filter(|one| !one.is_hopeless()).for_each(|one| one.left = seeds - one.seeds);
        Ok(())
    }

    /// Forgets the tests that only hold subtests.
    fn drop_parents(&mut self) {
        for (Suite { runner, .. }, Examined { tests, .. }) in self.suites.iter().zip(&mut self.results) {
            let Some(separator) = runner.separator() else { continue };
            let above = |name: &String| {
                Vec::from_iter(name.match_indices(separator).map(|(at, _)| name[..at].to_owned()))
            };
            let parents = BTreeSet::from_iter(tests.keys().flat_map(above));
            tests.retain(|name, test| test.status() > Status::Passed || !parents.contains(name));
        }
    }

    /// The tests of `suite` that have passed, and that it didn't have last time. None if they are too many.
    fn new_tests(&self, suite: usize) -> Vec<String> {
        let Some(known) = &self.suites[suite].known else { return Vec::new() };
        let new = self.results[suite].tests.iter().filter(|(name, test)| {
            !name.is_empty() && test.status() == Status::Passed && !known.contains(*name)
        });
        Some(Vec::from_iter(new.map(|(name, _)| name.clone())))
            .filter(|new| new.len() <= NEW_MAX)
            .unwrap_or_default()
    }

    /// Runs the new tests `names` of `suite` on as many seeds again.
    fn run_new(&mut self, suite: usize, names: &[String]) -> Result<(), ScenarioError> {
        for name in names {
            self.results[suite].tests.entry(name.clone()).and_modify(|test| test.is_new = true);
        }
        if names.is_empty() {
            return Ok(());
        }
        // A test may need those before it, and a runner may demand their coverage. Then all tests run.
        let Options { base, seeds, .. } = *self.options;
        let plain = (0..).find(|round| SeedKind::of(base.wrapping_add(*round)) == SeedKind::Plain);
        let control = self.make(&self.job(suite, plain.unwrap_or(0), Some(names.to_vec())));
        let is_fine = |trial: &Arc<Trial>| trial.error.is_none() && trial.failed().next().is_none();
        let only = control.is_ok_and(|made| made.trials.iter().all(is_fine)).then(|| names.to_vec());
        let rounds = seeds..seeds.saturating_add(seeds.min(FURTHER_MAX));
        self.run(&Vec::from_iter(rounds.map(|round| self.job(suite, round, only.clone()))), 0.8).map(drop)
    }

    /// Runs the test `name`, which has failed, alone.
    fn run_suspect(&mut self, suite: usize, name: &str) -> Result<(), ScenarioError> {
        let (examined, base) = (&self.results[suite], self.options.base);
        let (test, count) = (&examined.tests[name], self.options.seeds.min(FURTHER_MAX));
        let is_alone = examined.tests.len() == 1 || test.is_outside;
        let only = (!is_alone).then(|| vec![name.to_owned()]);
        let rounds = match test.status() {
            Status::Failed if is_alone => examined.seeds..BROKEN_SEEDS,
            _ if is_alone => return Ok(()),
            Status::Broken => 0..1,
            Status::Failed => 0..count.max(BROKEN_SEEDS),
            _ => 0..count.max(FIRST_SEEDS),
        };
        let end = rounds.end;
        self.run(&Vec::from_iter(rounds.map(|round| self.job(suite, round, only.clone()))), 0.85)?;
        let test = &self.results[suite].tests[name];
        if test.status() == Status::Flaky && !is_alone && test.rate(|is_alone, _| is_alone).failed == 0 {
            // As many again, of the kinds on which it has failed.
            let fails = |round: &u64| test.failure_with(SeedKind::of(base.wrapping_add(*round))).is_some();
            let rounds = (end..end + 6 * count).filter(fails).take(count as usize);
            self.run(&Vec::from_iter(rounds.map(|round| self.job(suite, round, only.clone()))), 0.85)?;
        }
        Ok(())
    }

    fn failed(&self) -> Vec<(usize, String)> {
        let of = |(suite, one): (usize, &Examined)| {
            let failed =
                one.tests.iter().filter(|(_, test)| test.status() > Status::Passed && !one.never_starts());
            Vec::from_iter(failed.map(|(name, _)| (suite, name.clone())))
        };
        self.results.iter().enumerate().flat_map(of).collect()
    }

    fn new_failures(&self) -> Vec<(usize, String)> {
        Vec::from_iter(
            self.failed().into_iter().filter(|(suite, name)| !(self.options.is_known)(*suite, name)),
        )
    }

    /// Finds the cause of each test that doesn't always fail.
    fn explain(&mut self) {
        let (Options { bench, campaign, .. }, failed) = (self.options, self.new_failures());
        let explain = |(suite, name): &(usize, String)| {
            let test = Some(&self.results[*suite].tests[name]).filter(|test| !test.always_fails())?;
            let until = campaign.deadline.into_iter().chain([Instant::now() + CAUSE_TIME]).min()?;
            let cause = Cause::mildest(*bench, |kind| test.failure_with(kind), name, until)?;
            changed(&self.files, &cause.smallest).is_none().then_some(cause)
        };
        for ((suite, name), cause) in failed.iter().zip(campaign.map(&failed, explain)) {
            self.results[*suite].tests.entry(name.clone()).and_modify(|test| test.cause = cause);
        }
    }

    /// Repeats each run that shows a failure once, however many tests it fails.
    fn confirm(&mut self) {
        let mut shown: Vec<(usize, Arc<Trial>)> = Vec::new();
        for (suite, name) in self.new_failures() {
            let trial = self.results[suite].tests[&name].smallest();
            let new = trial.filter(|trial| !shown.iter().any(|(_, known)| Arc::ptr_eq(known, trial)));
            shown.extend(new.map(|trial| (suite, trial.clone())));
        }
        let differs = |(_, trial): &(usize, Arc<Trial>)| self.differs(trial).unwrap_or(false);
        for ((suite, trial), differs) in shown.iter().zip(self.options.campaign.map(&shown, differs)) {
            self.results[*suite].not_deterministic.extend(differs.then_some(trial.plan.seed));
        }
    }

    /// Stores the smallest run of each failure.
    fn store(&mut self) {
        let Some(drafts) = self.options.bench.drafts else { return };
        for (suite, name) in self.failed() {
            let Examined { tests, unstored, .. } = &mut self.results[suite];
            let Some(test) = tests.get_mut(&name) else { continue };
            match test.smallest().and_then(|trial| trial.draft.as_ref()) {
                Some(Ok((run, _))) => match drafts.keep(run) {
                    Ok(run) => test.stored = Some(run),
                    Err(error) => *unstored = Some(error.to_string()),
                },
                Some(Err(why)) => *unstored = Some(why.clone()),
                None => {}
            }
        }
    }
}

/// Fuzzes `suites`, and returns the results of each. If further runs follow the seeds of all tests, `so_far` first gets the
/// results of those seeds. A single seed is a replay, and is followed by no other run.
///
/// # Errors
/// If a suite can't run.
pub fn examine(
    suites: &[Suite],
    options: &Options<'_>,
    so_far: impl FnOnce(&[Examined]),
) -> Result<Vec<Examined>, ScenarioError> {
    let results = suites.iter().map(|_| Examined::default()).collect();
    let mut search = Search { suites, options, begun: Instant::now(), results, files: BTreeMap::new() };
    search.run_all()?;
    search.drop_parents();
    let is_whole = search.results.iter().all(|examined| examined.left == 0);
    let new = Vec::from_iter((0..suites.len()).filter(|_| is_whole).map(|suite| search.new_tests(suite)));
    let has_more = new.iter().any(|names| !names.is_empty()) || !search.new_failures().is_empty();
    if options.seeds > 1 && has_more && !search.is_over() {
        so_far(&search.results);
        new.iter().enumerate().try_for_each(|(suite, names)| search.run_new(suite, names))?;
        search.new_failures().iter().try_for_each(|(suite, name)| search.run_suspect(*suite, name))?;
        search.drop_parents();
        search.explain();
        search.confirm();
    }
    search.store();
    Ok(search.results)
}
