//! Groups failed runs by cause, so that each is in exactly one listed failure.
//!
//! One bug often breaks several laws, and not the same ones on every seed. Runs belong together if they break one law in the
//! same way. Some laws break after any bug, such as `recovers`: runs that break only those belong to the failure with the same
//! faults.

use super::{Run, RunResult};
use crate::expectation::Judgement;
use crate::store::{Broken, RunSummary, StoredRun};
use invariants::{errors, recovers, retries, service};
use serde::Serialize;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

/// Maximum number of seeds that a failure names.
const SEEDS_MAX: usize = 8;

/// More kinds of faults say nothing of a run's cause, and hardly two runs have the same.
const TELLING_FAULTS_MAX: usize = 2;

/// Laws that any bug can break.
const SYMPTOMS: [&str; 5] = [
    recovers::LAW.name,
    service::SERVICE.name,
    service::RESILIENCE.name,
    errors::LAW.name,
    retries::LAW.name,
];

/// Failed runs of one scenario and variant with one cause, as far as their violations tell.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub struct Failure {
    /// The unexpected violations with their numbers of runs, the root first. Empty if there is `trouble`.
    pub broken: Vec<(Broken, u64)>,
    /// Why the runs didn't end normally, or served nobody.
    pub trouble: Option<String>,
    /// Whether that is a limit of the run, and no failure of the system.
    pub is_error: bool,
    /// A run that shows the root: the first in the batch, preferably one that is stored.
    pub first: Run,
    /// Number of runs.
    pub runs: u64,
    /// The smallest of their seeds.
    pub seeds: BTreeSet<u64>,
    /// Path of the first run's plan, if stored.
    pub plan: Option<String>,
}

impl Failure {
    /// The broken laws, the root first, each once.
    pub fn laws(&self) -> impl Iterator<Item = &str> {
        let laws = || self.broken.iter().map(|(broken, _)| broken.invariant.as_str());
        laws()
            .enumerate()
            .filter(move |(index, law)| !laws().take(*index).any(|before| before == *law))
            .map(|(_, law)| law)
    }
}

/// The failed runs so far. Its size depends on the number of ways to fail, not on that of runs.
#[derive(Default)]
pub(super) struct Causes(BTreeMap<Target, BTreeMap<Signature, Seen>>);

/// Scenario and variant.
type Target = (String, Option<String>);

/// What a failed run shows.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Signature {
    /// Fingerprints of the unexpected violations. In a sweep, also that of the first one, which alone names the cause: a run with
    /// many faults often has two bugs, and one divergence fails many checks.
    Broken(BTreeSet<String>, Option<String>),
    Trouble(String),
}

/// The runs with a signature.
struct Seen {
    runs: u64,
    is_error: bool,
    seeds: BTreeSet<u64>,
    /// The smallest set of faults that led to it: kinds with the roles that they hit.
    faults: BTreeSet<String>,
    /// Whether the run isn't stored, and its index in the batch. The least represents the others, whatever the order in which
    /// they end.
    priority: (bool, u64),
    run: Run,
    plan: Option<String>,
    broken: Vec<Broken>,
}

impl Causes {
    /// Adds a run, if it failed. `trouble` is set for one that didn't end normally, or served nobody.
    pub(super) fn add(
        &mut self,
        batch_index: u64,
        run: &Run,
        result: &RunResult,
        trouble: Option<&String>,
        stored: Option<&StoredRun>,
    ) {
        let (signature, broken, faults) = match (result, trouble) {
            (_, Some(trouble)) => (Signature::Trouble(kind(result, trouble)), Vec::new(), BTreeSet::new()),
            (RunResult::Ended(summary), None) => {
                let broken = unexpected(summary);
                if broken.is_empty() {
                    return;
                }
                let fingerprints = broken.iter().map(|one| one.fingerprint.clone()).collect();
                let first =
                    in_order(summary, &BTreeSet::new()).into_iter().next().filter(|_| run.strike.is_some());
                (
                    Signature::Broken(fingerprints, first.map(|first| first.fingerprint)),
                    broken,
                    faults(summary),
                )
            }
            (_, None) => return,
        };
        let target = (run.scenario.clone(), run.variant.clone());
        let seen = Seen {
            runs: 1,
            is_error: result.is_error(),
            seeds: [run.seed].into(),
            faults,
            priority: (stored.is_none(), batch_index),
            run: run.clone(),
            plan: stored.map(|stored| stored.plan_path().display().to_string()),
            broken,
        };
        let of_target = self.0.entry(target).or_default();
        let Some(known) = of_target.remove(&signature) else {
            of_target.insert(signature, seen);
            return;
        };
        let (runs, seeds) = (known.runs + 1, smallest(known.seeds.iter().chain(&seen.seeds)));
        let size = |faults: &BTreeSet<String>| (faults.len(), faults.clone());
        let faults = [known.faults.clone(), seen.faults.clone()].into_iter().min_by_key(size);
        let first = if seen.priority < known.priority { seen } else { known };
        of_target.insert(signature, Seen { runs, seeds, faults: faults.unwrap_or_default(), ..first });
    }

    /// The failures, those with the most runs first.
    pub(super) fn failures(self) -> Vec<Failure> {
        let mut failures: Vec<Failure> =
            self.0.into_values().flat_map(groups).map(|group| group.failure()).collect();
        failures.sort_by_key(|failure| Reverse(failure.runs));
        failures
    }
}

fn smallest<'a>(seeds: impl Iterator<Item = &'a u64>) -> BTreeSet<u64> {
    seeds.collect::<BTreeSet<_>>().into_iter().copied().take(SEEDS_MAX).collect()
}

/// The violations that make the run a failed one.
pub(super) fn unexpected(summary: &RunSummary) -> Vec<Broken> {
    let is_unexpected =
        |one: &&Broken| summary.judgements.get(&one.invariant) == Some(&Judgement::Unexpected);
    // The journal has evidence only for the first of its kind.
    let brief = |one: &Broken| Broken { evidence: Vec::new(), ..one.clone() };
    summary.violations.iter().filter(is_unexpected).map(brief).collect()
}

/// The same with the first one first, but for those that any bug causes, and the fingerprints that show `alone`, without faults.
pub(super) fn in_order(summary: &RunSummary, alone: &BTreeSet<String>) -> Vec<Broken> {
    let mut broken = unexpected(summary);
    broken.sort_by_key(|one| (alone.contains(&one.fingerprint), is_symptom(one), one.at_ns));
    broken
}

fn faults(summary: &RunSummary) -> BTreeSet<String> {
    let of_kind = |(kind, roles): (&String, &BTreeMap<String, u64>)| {
        roles.keys().map(|role| format!("{kind} {role}")).collect::<Vec<_>>()
    };
    summary.faults.iter().flat_map(of_kind).collect()
}

/// Digests of runs that aren't deterministic tell nothing.
fn kind(result: &RunResult, trouble: &str) -> String {
    match result {
        RunResult::NotDeterministic { .. } => "not deterministic".to_owned(),
        _ => trouble.to_owned(),
    }
}

fn is_symptom(broken: &Broken) -> bool {
    SYMPTOMS.contains(&broken.invariant.as_str())
}

/// Signatures with one cause.
#[derive(Default)]
struct Group {
    /// Fingerprints that belong to this cause alone.
    own: BTreeSet<String>,
    faults: BTreeSet<BTreeSet<String>>,
    /// The first fingerprint, if its runs are of a sweep, and have many faults and only symptoms.
    symptom: Option<String>,
    trouble: Option<String>,
    seen: Vec<Seen>,
}

/// The runs of one scenario and variant by cause. Those with the fewest faults and violations come first, because they tell
/// causes apart.
fn groups(all: BTreeMap<Signature, Seen>) -> Vec<Group> {
    let mut all: Vec<(Signature, Seen)> = all.into_iter().collect();
    all.sort_by_key(|(_, seen)| (seen.broken.iter().all(is_symptom), seen.faults.len(), seen.broken.len()));
    let mut groups: Vec<Group> = Vec::new();
    let without_faults =
        all.iter().filter(|(_, seen)| seen.faults.is_empty()).flat_map(|(_, seen)| &seen.broken);
    let alone = BTreeSet::from_iter(without_faults.map(|one| one.fingerprint.clone()));
    for (signature, seen) in all {
        let mut own: BTreeSet<String> =
            seen.broken.iter().filter(|one| !is_symptom(one)).map(|one| one.fingerprint.clone()).collect();
        if let Signature::Broken(_, Some(first)) = &signature {
            // What shows without faults comes first in each run, and would hide what those add.
            let added =
                seen.broken.iter().filter(|one| !is_symptom(one) && !alone.contains(&one.fingerprint));
            let added = added.min_by_key(|one| one.at_ns).filter(|_| alone.contains(first));
            own.retain(|fingerprint| fingerprint == added.map_or(first, |one| &one.fingerprint));
        }
        let is_crowded = seen.faults.len() > TELLING_FAULTS_MAX;
        let has_cause = |group: &Group| match &signature {
            Signature::Trouble(_) => false,
            Signature::Broken(_, first) if own.is_empty() => {
                group.faults.contains(&seen.faults)
                    || is_crowded && first.is_some() && group.symptom == *first
            }
            Signature::Broken(..) => !group.own.is_disjoint(&own),
        };
        let same: Vec<usize> = (0..groups.len()).filter(|index| has_cause(&groups[*index])).collect();
        let index = same.first().copied().unwrap_or_else(|| {
            let trouble = match &signature {
                Signature::Trouble(trouble) => Some(trouble.clone()),
                Signature::Broken(..) => None,
            };
            groups.push(Group { trouble, ..Group::default() });
            groups.len() - 1
        });
        let group = &mut groups[index];
        if let (Signature::Broken(_, first), true) =
            (&signature, is_crowded && own.is_empty() && group.seen.is_empty())
        {
            group.symptom.clone_from(first);
        }
        // A run with two causes joins neither.
        if same.len() < 2 {
            group.own.extend(own);
        }
        if group.trouble.is_none() {
            group.faults.insert(seen.faults.clone());
        }
        group.seen.push(seen);
    }
    groups
}

impl Group {
    fn failure(self) -> Failure {
        let mut broken: BTreeMap<&str, (&Broken, (bool, u64), u64)> = BTreeMap::new();
        for seen in &self.seen {
            for one in &seen.broken {
                let known = broken.entry(&one.fingerprint).or_insert((one, seen.priority, 0));
                known.2 += seen.runs;
                if seen.priority < known.1 {
                    (known.0, known.1) = (one, seen.priority);
                }
            }
        }
        // The root is what most runs show. Of several, the one that was broken first.
        let mut broken: Vec<(Broken, u64)> =
            broken.into_values().map(|(one, _, runs)| (one.clone(), runs)).collect();
        broken.sort_by_key(|(one, runs)| {
            (is_symptom(one), !self.own.contains(&one.fingerprint), Reverse(*runs), one.at_ns)
        });
        let root = broken.first().map(|(root, _)| root.fingerprint.clone());
        let shows = |seen: &&Seen| {
            root.as_ref().is_none_or(|root| seen.broken.iter().any(|one| one.fingerprint == *root))
        };
        let first = self.seen.iter().filter(shows).min_by_key(|seen| seen.priority);
        let first = first.expect("the root is of one of its runs");
        Failure {
            trouble: self.trouble,
            is_error: first.is_error,
            first: first.run.clone(),
            runs: self.seen.iter().map(|seen| seen.runs).sum(),
            seeds: smallest(self.seen.iter().flat_map(|seen| &seen.seeds)),
            plan: first.plan.clone(),
            broken,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::journal::Entry;
    use super::super::tally::Tally;
    use super::*;
    use crate::store::{Provenance, SUMMARY_VERSION, fingerprint};
    use invariants::Verdict;
    use sim::rng::Stream;
    use std::time::Duration;

    /// A run that broke these laws, and whether each was expected, after these kinds of faults.
    fn ended(batch_index: u64, scenario: &str, broken: &[(&str, &str, bool)], faults: &[&str]) -> Entry {
        let of = |(law, shape, _): &(&str, &str, bool)| Broken {
            invariant: (*law).to_owned(),
            fingerprint: fingerprint(law, shape),
            message: (*shape).to_owned(),
            shape: (*shape).to_owned(),
            ..Broken::default()
        };
        let judged = |(law, _, expected): &(&str, &str, bool)| {
            ((*law).to_owned(), if *expected { Judgement::Expected } else { Judgement::Unexpected })
        };
        let hit = |kind: &&str| ((*kind).to_owned(), [("db".to_owned(), 1)].into());
        let summary = RunSummary {
            v: SUMMARY_VERSION,
            scenario: scenario.to_owned(),
            variant: None,
            seed: batch_index,
            digest: String::new(),
            plan_digest: String::new(),
            events: 0,
            messages: 0,
            sim_ns: 0,
            wall_ns: 0,
            verdicts: broken.iter().map(|(law, ..)| ((*law).to_owned(), Verdict::Violated)).collect(),
            exercised: BTreeMap::new(),
            marks: BTreeMap::new(),
            cases: Vec::new(),
            faults: faults.iter().map(hit).collect(),
            judgements: broken.iter().map(judged).collect(),
            violations: broken.iter().map(of).collect(),
            nothing_served: None,
            unchecked: None,
            outage: None,
            power_losses: Vec::new(),
            untested: Vec::new(),
            flows: Vec::new(),
            books: invariants::books::Books::default(),
            provenance: Provenance::here(),
            programs: BTreeMap::new(),
        };
        entry(batch_index, scenario, RunResult::Ended(Box::new(summary)))
    }

    fn entry(batch_index: u64, scenario: &str, result: RunResult) -> Entry {
        let run = Run {
            scenario: scenario.to_owned(),
            variant: None,
            seed: batch_index,
            guided: false,
            strike: None,
        };
        Entry {
            batch_index,
            run,
            result,
            stored: None,
            faults: Default::default(),
            logged: Default::default(),
            steps: Default::default(),
        }
    }

    fn failures(entries: &[Entry]) -> Vec<(u64, Vec<String>)> {
        let mut tally = Tally::default();
        entries.iter().for_each(|entry| tally.add(entry));
        let summary = tally.summary(Duration::ZERO, false, false);
        let laws = |one: &Failure| one.laws().map(str::to_owned).collect();
        summary.failures.iter().map(|one| (one.runs, laws(one))).collect()
    }

    #[test]
    fn dense_runs_that_only_fail_to_recover_are_one_failure() {
        let strike = |(index, faults): (u64, &[&str])| {
            // Runs with the very same violations are one failure anyway.
            let also = format!("error {index}");
            let broken = [("recovers", "not idle", false), ("errors", &also, false)];
            let mut entry = ended(index, "x", &broken, faults);
            entry.run.strike = Some(crate::fuzz::Struck { faults: Vec::new(), missed: false, plan: None });
            entry
        };
        let all: [&[&str]; 4] =
            [&["crash", "cut", "pause"], &["clog", "crash", "delay"], &["full-disk"], &["crash"]];
        let runs = failures(&Vec::from_iter((0..).zip(all).map(strike))).into_iter().map(|(runs, _)| runs);
        assert_eq!(Vec::from_iter(runs), [2, 1, 1]);
    }

    #[test]
    fn one_cause_is_one_failure_and_two_are_two() {
        let lost = ("delivery", "a job is lost", false);
        let backlog = ("recovers", "a backlog", false);
        let dead = ("processes", "the web service ends", false);
        // One wrong setting breaks several laws, and on some seeds only a general one.
        let one = [
            ended(0, "shop", &[lost, ("order", "overtaken", false)], &["power-loss"]),
            ended(1, "shop", &[backlog], &["power-loss"]),
            ended(2, "shop", &[lost, backlog], &["power-loss"]),
        ];
        assert_eq!(failures(&one), [(3, ["delivery", "order", "recovers"].map(str::to_owned).into())]);
        // Two bugs, also where one run shows both.
        let two = [
            ended(0, "shop", &[lost, dead, backlog], &["crash", "power-loss"]),
            ended(1, "shop", &[lost], &["power-loss"]),
            ended(2, "shop", &[dead], &["crash"]),
            ended(3, "shop", &[dead, backlog], &["crash"]),
        ];
        let found = failures(&two);
        let roots: BTreeSet<&str> = found.iter().map(|(_, laws)| laws[0].as_str()).collect();
        assert_eq!((found.len(), roots), (2, ["delivery", "processes"].into()), "{found:?}");
    }

    #[test]
    fn a_sweep_groups_its_runs_by_their_first_violation() {
        let [watch, lost] = [("order", "a watch skips", false), ("store", "lost", false)];
        let struck = |index, broken: &[(&str, &str, bool)]| {
            let mut entry = ended(index, "db", broken, &["crash"]);
            entry.run.strike = Some(crate::fuzz::Struck { faults: Vec::new(), missed: false, plan: None });
            entry
        };
        let found = failures(&[struck(0, &[watch]), struck(1, &[watch, lost]), struck(2, &[lost, watch])]);
        assert_eq!(
            Vec::from_iter(found.iter().map(|(runs, laws)| (*runs, &*laws[0]))),
            [(2, "order"), (1, "store")]
        );
    }

    #[test]
    fn each_failed_run_is_in_exactly_one_failure_that_shows_it() {
        let laws = ["delivery", "order", "processes", "recovers", "service"];
        for seed in 0..300 {
            let rng = &mut Stream::named(seed, "causes");
            let entries: Vec<Entry> = (0..rng.below(1..40))
                .map(|index| {
                    let scenario = *rng.pick(&["a", "b", "c"]).unwrap();
                    if rng.chance(0.1) {
                        return entry(index, scenario, RunResult::Bug("a panic".to_owned()));
                    }
                    if rng.chance(0.1) {
                        let mut entry = ended(index, scenario, &[], &[]);
                        if let RunResult::Ended(summary) = &mut entry.result {
                            summary.nothing_served = Some("no request was sent".to_owned());
                        }
                        return entry;
                    }
                    let count = rng.below(0..4);
                    let broken: Vec<_> = (0..count)
                        .map(|_| {
                            (*rng.pick(&laws).unwrap(), *rng.pick(&["x", "y"]).unwrap(), rng.chance(0.4))
                        })
                        .collect();
                    ended(
                        index,
                        scenario,
                        &broken,
                        &["crash", "cut"][..usize::try_from(rng.below(0..3)).unwrap()],
                    )
                })
                .collect();
            let mut tally = Tally::default();
            entries.iter().for_each(|entry| tally.add(entry));
            let summary = tally.summary(Duration::ZERO, false, false);
            let listed: u64 = summary.failures.iter().map(|one| one.runs).sum();
            assert_eq!(listed, summary.violated + summary.bugs + summary.nothing_served, "seed {seed}");
            let firsts: BTreeSet<u64> = summary.failures.iter().map(|one| one.first.seed).collect();
            assert_eq!(firsts.len(), summary.failures.len(), "no run stands for two");
            for one in &summary.failures {
                let first = entries.iter().find(|entry| entry.run == one.first).unwrap();
                let shows = |root: &Broken| match &first.result {
                    RunResult::Ended(summary) => {
                        unexpected(summary).iter().any(|broken| broken.fingerprint == root.fingerprint)
                    }
                    _ => false,
                };
                assert!(one.broken.first().is_none_or(|(root, _)| shows(root)), "seed {seed}: {one:?}");
            }
            // The order in which runs end changes nothing.
            let mut again = Tally::default();
            entries.iter().rev().for_each(|entry| again.add(entry));
            assert_eq!(again.summary(Duration::ZERO, false, false).failures, summary.failures, "seed {seed}");
        }
    }
}
