//! Results of a batch so far: counts, and each distinct violation once. Its memory use doesn't grow with the
//! number of runs.

use super::causes::{Causes, Failure};
use super::journal::Entry;
use super::logged::{Exercised, Logs};
use super::{Run, RunResult, Shard, has, target_name};
use crate::expectation::Judgement;
use crate::store::{Broken, Hits, RunSummary, StoredRun};
use invariants::Verdict;
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// Maximum number of stored examples of runs that didn't end normally.
const EXAMPLES_MAX: usize = 20;

/// A violation, possibly with many runs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub struct Distinct {
    /// The violation, as in the first run.
    pub broken: Broken,
    /// Whether the scenario expects it.
    pub expected: bool,
    /// A run that shows it: the first in the batch, preferably one that is stored.
    pub first: Run,
    /// Number of runs with it.
    pub runs: u64,
    /// Path of that run's plan, if stored.
    pub plan: Option<String>,
}

/// Results of a batch. Later versions may have more fields.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub struct Summary {
    /// Runs that ended, for whatever reason.
    pub runs: u64,
    /// Runs in which every verdict was as expected.
    pub held: u64,
    /// Runs with an unexpected violation.
    pub violated: u64,
    /// Runs with only expected violations.
    pub expected: u64,
    /// Runs with a law broken beyond the design's limits.
    pub excused: u64,
    /// Runs with a law that was undecided or not exercised.
    pub weak: u64,
    /// Runs that served no request and broke no law, and so show nothing.
    pub nothing_served: u64,
    /// Other runs without a violation in which a law is undecided.
    pub undecided: u64,
    /// Other runs without a violation whose faults never happened, and which so haven't passed.
    pub without_fault: u64,
    /// Laws that a scenario asks for and that none of its runs exercised: scenario with variant, and law.
    pub untested: Vec<(String, String)>,
    /// The work that some run hasn't judged.
    #[serde(skip_serializing_if = "invariants::books::Books::is_empty")]
    pub books: invariants::books::Books,
    /// Runs that exceeded their budget.
    pub cut_off: u64,
    /// Those of `cut_off` that are errors of the run, and no failures of the system.
    pub errors: u64,
    /// Runs that failed because of a bug in hogwash.
    pub bugs: u64,
    /// Runs that differed when repeated.
    pub not_deterministic: u64,
    /// Distinct violations.
    pub distinct: Vec<Distinct>,
    /// The failed runs by cause. Each is in exactly one of these.
    pub failures: Vec<Failure>,
    /// Examples of runs that served nobody, were cut off, hit a bug in hogwash, or weren't deterministic.
    pub troubles: Vec<(Run, String)>,
    /// Expected violations that no seed showed: scenario, variant and law.
    pub missing: Vec<(String, String)>,
    /// Number of runs that reached each mark. Marks that no run reached are absent.
    pub marks: BTreeMap<String, u64>,
    /// The same for the [assertions](crate::assertions) of programs, with 0 for those that are only known.
    pub assertions: BTreeMap<String, u64>,
    /// By scenario, kind of fault and role: number of nodes hit.
    pub faults: BTreeMap<String, Hits>,
    /// Names of the [cases](sim::coverage::Case) that any run tried.
    pub cases: BTreeSet<String>,
    /// By scenario with variant: what the logs of its servers show, if the batch is a sweep.
    pub exercised: BTreeMap<String, Exercised>,
    /// Partitions among the replicas of a program.
    pub partitions: u64,
    /// Those whose smaller side clients asked.
    pub minorities_asked: u64,
    /// What all runs have tried.
    pub tried: super::Tried,
    /// Simulated time of all runs.
    pub sim_ns: u64,
    /// Events of all runs.
    pub events: u64,
    /// Runs whose plan was derived from earlier ones, in stored batches of versions with guided search.
    pub guided: u64,
    /// Real time of the batch.
    pub wall_ns: u64,
    /// Runs whose result couldn't be computed or stored. The same command tries them again.
    pub lost: u64,
    /// The shards of a merge that had runs to make, and have left no result.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub lost_shards: Vec<Shard>,
    /// Finished runs whose result couldn't be stored. Not in files.
    #[serde(skip)]
    pub unwritten: Vec<(Run, RunResult)>,
    /// Whether it was interrupted.
    pub interrupted: bool,
    /// Whether it hit its time limit.
    pub timed_out: bool,
    /// Whether a result [was enough](super::Events::is_enough) to end it. Not in files.
    #[serde(skip)]
    pub failed_fast: bool,
}

#[derive(Default)]
pub(super) struct Tally {
    summary: Summary,
    distinct: BTreeMap<String, (Priority, Distinct)>,
    causes: Causes,
    /// By violation: batch index of the run that is stored for it.
    claimed: BTreeMap<String, u64>,
    /// Examples of runs that didn't end normally, by batch index.
    troubles: BTreeMap<u64, (Run, String)>,
    /// By target.
    logs: BTreeMap<String, Logs>,
    /// By target and law: whether the expected violation occurred.
    expected: BTreeMap<(String, String), bool>,
    /// By target: the laws that it asks for, and that no run has exercised.
    untested: BTreeMap<String, Vec<String>>,
}

/// Order in which runs represent a violation: stored runs first, then by batch index. So the choice doesn't
/// depend on the number of threads or shards.
type Priority = (bool, u64);

/// A violation that a run is stored for.
pub(super) struct Claim {
    pub(super) broken: Broken,
    /// Whether it is new to the batch. False if a later run, which ended earlier, had shown it.
    pub(super) news: bool,
}

impl Tally {
    /// Assigns to this run the violations of `result` that no earlier run of the batch showed, and returns
    /// them.
    pub(super) fn claim(&mut self, batch_index: u64, run: &Run, result: &RunResult) -> Vec<Claim> {
        let RunResult::Ended(run_summary) = result else { return Vec::new() };
        let mut claims = Vec::new();
        for broken in &run_summary.violations {
            let key = key(run, broken, run_summary);
            let before = self.claimed.get(&key).copied();
            if before.is_none_or(|before| batch_index < before) {
                let news = before.is_none() && !self.distinct.contains_key(&key);
                self.claimed.insert(key, batch_index);
                claims.push(Claim { broken: broken.clone(), news });
            }
        }
        claims
    }

    /// Removes run `batch_index` from these violations, since it can't represent them.
    pub(super) fn release(&mut self, batch_index: u64) {
        self.claimed.retain(|_, claimed| *claimed != batch_index);
    }

    /// Keeps a result in memory, because its journal can't be written.
    pub(super) fn keep_unwritten(&mut self, entry: &Entry) {
        let mut result = entry.result.clone();
        if let RunResult::Ended(summary) = &mut result {
            summary.marks.clear();
            summary.cases.clear();
            summary.exercised.clear();
            summary.faults.clear();
        }
        self.summary.unwritten.push((entry.run.clone(), result));
    }

    /// Removes what a journal doesn't need of the logs of a run that was added.
    pub(super) fn trim(&self, entry: &mut Entry) {
        self.logs.get(&target(&entry.run)).iter().for_each(|logs| logs.trim(&mut entry.logged));
    }

    /// The number of distinct violations so far.
    pub(super) fn distinct(&self) -> u64 {
        u64::try_from(self.distinct.len()).unwrap_or(u64::MAX)
    }

    /// Adds a run.
    pub(super) fn add(&mut self, entry: &Entry) {
        let Entry { batch_index, run, result, stored, faults, logged, .. } = entry;
        let (batch_index, stored) = (*batch_index, stored.as_ref());
        // The lines of a stored run may all be common, and so left out.
        if !logged.is_empty() || self.logs.contains_key(&target(run)) {
            self.logs.entry(target(run)).or_default().add(batch_index, run, logged);
        }
        let summary = &mut self.summary;
        summary.runs += 1;
        summary.partitions += faults.minorities.len() as u64;
        summary.minorities_asked += faults.minorities.iter().filter(|is_asked| **is_asked).count() as u64;
        summary.tried += faults.tried;
        summary.guided += u64::from(run.guided);
        let trouble = match result {
            RunResult::Ended(run_summary) => {
                let is_missed = run.strike.as_ref().map_or(faults.none_happened(), |strike| strike.missed);
                self.add_counts(run, run_summary, is_missed);
                self.add_violations(batch_index, run, run_summary, stored);
                run_summary.shows_nothing().map(|why| format!("nothing served\n{why}"))
            }
            RunResult::CutOff(cut) => {
                summary.cut_off += 1;
                summary.errors += u64::from(cut.is_error());
                Some(cut.to_string())
            }
            RunResult::Bug(message) => {
                summary.bugs += 1;
                Some(format!("this is a bug in hogwash: {message}"))
            }
            RunResult::NotDeterministic { first, second, parting } => {
                summary.not_deterministic += 1;
                let mut lines = vec![format!(
                    "not deterministic: digest {} and then {}",
                    &first[..8.min(first.len())],
                    &second[..8.min(second.len())]
                )];
                lines.extend(parting.iter().map(|line| format!("    {line}")));
                Some(lines.join("\n"))
            }
        };
        self.causes.add(batch_index, run, result, trouble.as_ref(), stored);
        if let Some(message) = trouble {
            self.troubles.insert(batch_index, (run.clone(), message));
            if self.troubles.len() > EXAMPLES_MAX {
                self.troubles.pop_last();
            }
        }
    }

    fn add_counts(&mut self, run: &Run, run_summary: &RunSummary, is_missed: bool) {
        let summary = &mut self.summary;
        summary.sim_ns = summary.sim_ns.saturating_add(run_summary.sim_ns);
        summary.events += run_summary.events;
        for (mark, times) in &run_summary.marks {
            match mark.strip_prefix(crate::assertions::PREFIX) {
                Some(name) => {
                    *summary.assertions.entry(name.to_owned()).or_default() += u64::from(*times > 0)
                }
                None => *summary.marks.entry(mark.clone()).or_default() += 1,
            }
        }
        summary.books.add_gaps(&run_summary.books);
        summary.cases.extend(run_summary.cases.iter().cloned());
        let faults = summary.faults.entry(run.scenario.clone()).or_default();
        for (kind, roles) in &run_summary.faults {
            for (role, times) in roles {
                *faults.entry(kind.clone()).or_default().entry(role.clone()).or_default() += times;
            }
        }
        let unexpected = has(run_summary, Judgement::Unexpected);
        summary.violated += u64::from(unexpected);
        summary.expected += u64::from(!unexpected && !run_summary.violations.is_empty());
        summary.excused += u64::from(has(run_summary, Judgement::Excused));
        summary.weak += u64::from(has(run_summary, Judgement::Weak));
        // A law that wasn't exercised counts as held, since few services exercise all laws.
        let held = |(law, judgement): (&String, &Judgement)| {
            *judgement == Judgement::Expected || run_summary.verdicts.get(law) == Some(&Verdict::NotExercised)
        };
        let nothing = run_summary.shows_nothing();
        summary.held +=
            u64::from(!unexpected && nothing.is_none() && run_summary.judgements.iter().all(held));
        summary.nothing_served += u64::from(nothing.is_some());
        let is_quiet = nothing.is_none() && run_summary.violations.is_empty();
        let is_undecided = run_summary.undecided().next().is_some();
        summary.undecided += u64::from(is_quiet && is_undecided);
        summary.without_fault += u64::from(is_quiet && !is_undecided && is_missed);
        if nothing.is_none() {
            let untested = self.untested.entry(target(run)).or_insert_with(|| run_summary.untested.clone());
            untested.retain(|law| run_summary.untested.contains(law));
        }
        for (law, judgement) in &run_summary.judgements {
            let violated = run_summary.violations.iter().any(|broken| broken.invariant == *law);
            let seen = *judgement == Judgement::Expected && violated;
            if seen || *judgement == Judgement::Missing {
                *self.expected.entry((target(run), law.clone())).or_default() |= seen;
            }
        }
    }

    fn add_violations(
        &mut self,
        batch_index: u64,
        run: &Run,
        run_summary: &RunSummary,
        stored: Option<&StoredRun>,
    ) {
        for broken in &run_summary.violations {
            let key = key(run, broken, run_summary);
            if stored.is_some() {
                let claimed = self.claimed.entry(key.clone()).or_insert(batch_index);
                *claimed = batch_index.min(*claimed);
            }
            let priority = (stored.is_none(), batch_index);
            let known = self.distinct.get(&key);
            let runs = known.map_or(0, |(_, one)| one.runs) + 1;
            if known.is_none_or(|(first, _)| priority < *first) {
                let distinct = Distinct {
                    broken: broken.clone(),
                    expected: is_expected(run_summary, broken),
                    first: run.clone(),
                    runs,
                    plan: stored.map(|stored| stored.plan_path().display().to_string()),
                };
                self.distinct.insert(key, (priority, distinct));
            } else if let Some((_, one)) = self.distinct.get_mut(&key) {
                one.runs = runs;
            }
        }
    }

    pub(super) fn summary(self, wall: Duration, interrupted: bool, timed_out: bool) -> Summary {
        let missing = self.expected.into_iter().filter(|(_, seen)| !seen).map(|(target, _)| target);
        let mut distinct: Vec<Distinct> = self.distinct.into_values().map(|(_, one)| one).collect();
        // Bugs first, then by number of runs.
        distinct.sort_by_key(|one| (one.expected, std::cmp::Reverse(one.runs)));
        let wall_ns = u64::try_from(wall.as_nanos()).unwrap_or(u64::MAX);
        let troubles = self.troubles.into_values().collect();
        let (missing, failures) = (missing.collect(), self.causes.failures());
        let of_target =
            |(target, laws): (String, Vec<String>)| laws.into_iter().map(move |law| (target.clone(), law));
        Summary {
            untested: self.untested.into_iter().flat_map(of_target).collect(),
            exercised: self.logs.into_iter().map(|(target, logs)| (target, logs.exercised())).collect(),
            distinct,
            failures,
            troubles,
            missing,
            wall_ns,
            interrupted,
            timed_out,
            ..self.summary
        }
    }
}

/// Identifies a violation. What one scenario or variant expects can be a bug in another, and what one seed may break beyond the
/// design's limits, another may not.
fn key(run: &Run, broken: &Broken, summary: &RunSummary) -> String {
    let expected = if is_expected(summary, broken) { "expected" } else { "unexpected" };
    format!("{} | {} | {expected}", target(run), broken.fingerprint)
}

fn is_expected(summary: &RunSummary, broken: &Broken) -> bool {
    summary.judgements.get(&broken.invariant) != Some(&Judgement::Unexpected)
}

fn target(run: &Run) -> String {
    target_name(&run.scenario, run.variant.as_deref())
}
