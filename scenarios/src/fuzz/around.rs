//! A search around a failure: runs its plan, and then variations of it.
//!
//! Any change of a program gives another history, so one run that holds shows no fix. The rate at which the variations fail does,
//! beside their rate before the change. The store keeps that.
#![expect(clippy::disallowed_types, reason = "searches have time limits")]

mod vary;

use super::happened::FaultsObserver;
use crate::error::ScenarioError;
use crate::expectation::{Expectation, Judgement};
use crate::replay::Recorded;
use crate::sandbox::{self, Budget, Ending, Sandbox};
use crate::store::{self, Broken, RunSummary, Store};
use crate::trunk::Trunks;
use crate::{boot, describe, library, plan_file, planner};
use invariants::{Verdict, checks, outages, processes, recovers, service};
use serde::{Deserialize, Serialize};
use sim::plan::Plan;
use sim::stack::Stack;
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

/// The folder of a store for rates, and for the plans of failed variations.
const FOLDER: &str = ".around";
/// So many failures give a rate, and end the search.
const FAILURES_ENOUGH: u64 = 8;
/// Fewer variations have too few long faults to show a fix.
pub const RUNS_LEAST: u64 = 20;
/// A rare failure gets up to this many times the variations.
const RARE_TIMES: u64 = 3;
/// The most probability that an unchanged rate looks like a fix.
const SIGNIFICANCE: f64 = 0.01;
/// The number of variations with a very long fault, its length, and the most events and messages that it may add to a run.
const LONG_RUNS: u64 = 3;
const LONG_NS: u64 = 600_000_000_000;
const LONG_WORK: u64 = 1_000_000;
/// The laws whose limits are meant for the plan's own faults.
const OF_OUTAGES: [&str; 3] = [outages::LAW.name, service::SERVICE.name, service::RESILIENCE.name];

/// How to search.
pub struct Search<'a> {
    /// What runs the plans.
    pub stack: &'a Arc<dyn Stack>,
    /// Keeps rates and failing plans.
    pub store: &'a Store,
    /// The number of the first variation.
    pub base: u64,
    /// The number of variations. A rare failure gets more, if these are enough to show a fix.
    pub runs: u64,
    /// Whether the first failure ends it.
    pub fail_fast: bool,
    /// Number of parallel runs.
    pub jobs: usize,
    /// No run starts after this.
    pub time_limit: Option<Duration>,
    /// Budget per run.
    pub budget: Budget,
    /// Ends it after the current runs.
    pub stop: &'a AtomicBool,
    /// Sees the counts after each run.
    pub progress: &'a (dyn Fn(&Rate) + Sync),
}

/// How one version of a system fares.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", default)]
#[non_exhaustive]
pub struct Rate {
    /// Whether the plan itself has the failure; `None` if its run has no verdict.
    pub plan_fails: Option<bool>,
    /// Variations that show whether the failure occurs.
    pub runs: u64,
    /// Those in which it does.
    pub failed: u64,
    /// The shortest run with the failure.
    pub example: Option<Example>,
    /// Runs that fail only in other ways.
    pub others: u64,
    /// The shortest of these.
    pub other: Option<Example>,
    /// Runs without a verdict on the failure, by reason.
    pub unjudged: BTreeMap<String, u64>,
    /// Whether a time limit or an interrupt ended the search.
    pub is_cut: bool,
    /// The longest fault among the variations that hold.
    pub longest_fault_ns: u64,
    /// Further variations with a very long fault that hold.
    pub long_runs: u64,
}

impl Rate {
    /// Whether the plan has no verdict, or over a quarter of its variations. The failure may have become a hang.
    pub fn lacks_verdicts(&self) -> bool {
        self.plan_fails.is_none() || 3 * self.unjudged.values().sum::<u64>() > self.runs
    }

    /// Whether a search of `asked` variations needs another one, if the version before the change has had `before`.
    fn needs_more(&self, asked: u64, before: u64) -> bool {
        let tried = self.runs + self.unjudged.values().sum::<u64>();
        let is_open = match self.plan_fails {
            // Too few failures make no fix significant.
            Some(true) => tried < asked.saturating_mul(RARE_TIMES),
            _ => self.failed + self.others == 0 && self.runs < asked.max(before),
        };
        let may_go_on = asked >= RUNS_LEAST && !self.lacks_verdicts();
        tried < asked || is_open && may_go_on
    }
}

/// A run that fails.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub struct Example {
    /// The law.
    pub law: String,
    /// How it breaks.
    pub message: String,
    /// The faults, in words.
    pub faults: Vec<String>,
    /// The length of its load.
    pub duration_ns: u64,
    /// The file with its plan.
    pub plan: String,
}

/// What a search concludes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Conclusion {
    /// The plan has the failure.
    Fails,
    /// The plan holds, but variations have the failure.
    Hidden,
    /// Runs fail, but in other ways.
    FailsOtherwise,
    /// No run fails, which would be unlikely at the rate before the change.
    Fixed,
    /// No run fails, but that may be chance.
    Unproven,
    /// No variation has a verdict.
    NoVerdict,
}

/// The result of a search.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Around {
    /// The system as it is.
    pub now: Rate,
    /// The system before the change, if that was searched.
    pub before: Option<Rate>,
    /// The settings and files that have changed since.
    pub changed: Vec<String>,
}

impl Around {
    /// What the rates show.
    pub fn conclusion(&self) -> Conclusion {
        let now = &self.now;
        // Fisher's exact test: the probability that all failures are among the earlier runs.
        let is_significant = |before: &Rate| {
            let share = |taken: u64| {
                before.runs.saturating_sub(taken) as f64
                    / (before.runs + now.runs).saturating_sub(taken) as f64
            };
            (0..before.failed.min(before.runs)).map(share).product::<f64>() <= SIGNIFICANCE
        };
        match now.plan_fails {
            Some(false) if now.failed > 0 => Conclusion::Hidden,
            _ if now.failed > 0 || now.plan_fails == Some(true) => Conclusion::Fails,
            _ if now.others > 0 => Conclusion::FailsOtherwise,
            _ if now.runs == 0 => Conclusion::NoVerdict,
            _ if now.lacks_verdicts() => Conclusion::Unproven,
            _ if now.runs >= RUNS_LEAST && self.before.as_ref().is_some_and(is_significant) => {
                Conclusion::Fixed
            }
            _ => Conclusion::Unproven,
        }
    }
}

/// A search, as the store keeps it.
#[derive(Default, Serialize, Deserialize)]
struct Searched {
    /// The failure: by [`kind`], its law.
    failure: BTreeMap<String, String>,
    /// The digests of its settings and files, by name.
    settings: BTreeMap<String, String>,
    files: BTreeSet<(String, String)>,
    rate: Rate,
    /// The simulated time of its variations, and their events and messages.
    #[serde(skip)]
    simulated_ns: u64,
    #[serde(skip)]
    work: u64,
}

impl Searched {
    fn changes(&self, other: &Self) -> Vec<String> {
        let names = self.settings.keys().chain(other.settings.keys());
        let settings = names.filter(|name| self.settings.get(*name) != other.settings.get(*name));
        let files = self.files.difference(&other.files).map(|(name, _)| name);
        BTreeSet::from_iter(settings).into_iter().chain(BTreeSet::from_iter(files)).cloned().collect()
    }
}

/// What tells failures apart. One bug breaks a law of data in several ways, but each crash and each check is its own.
fn kind(broken: &Broken) -> &String {
    if [processes::LAW.name, checks::LAW.name].contains(&broken.invariant.as_str()) {
        &broken.fingerprint
    } else {
        &broken.invariant
    }
}

/// The violations of a run of `plan` that are unexpected, or else those that it is meant to show.
fn failures<'a>(plan: &Plan, summary: &'a RunSummary) -> Vec<&'a Broken> {
    let all = |is: &dyn Fn(&String) -> bool| {
        Vec::from_iter(summary.violations.iter().filter(|one| is(&one.invariant)))
    };
    let found = all(&|law| summary.judgements.get(law) == Some(&Judgement::Unexpected));
    if !found.is_empty() {
        return found;
    }
    all(&|law| {
        let expected = Expectation::of_plan(plan.expect.get(law));
        summary.verdicts.get(law) == Some(&Verdict::Violated)
            && expected.allows(Verdict::Violated)
            && !expected.allows(Verdict::Held)
    })
}

fn kinds(failures: Vec<&Broken>) -> BTreeMap<String, String> {
    failures.into_iter().map(|one| (kind(one).clone(), one.invariant.clone())).collect()
}

fn settings(plan: &Plan) -> BTreeMap<String, String> {
    let digest = |(name, value): (String, String)| (name, store::digest_of_plan(value.as_bytes()));
    sim::host::unpin(plan).settings.into_iter().map(digest).collect()
}

/// A run's summary and whether it had its faults, or why it didn't end.
type Ran = Result<(RunSummary, bool), String>;

impl Search<'_> {
    /// Searches around `recorded`, with these `overrides` of its settings. Without them, it is the system before the change.
    ///
    /// # Errors
    /// If the plan can't run or has no such settings, or the store can't be written.
    pub fn around(
        &self,
        recorded: &Recorded,
        overrides: &[(String, String)],
    ) -> Result<Around, ScenarioError> {
        let (old, begun) = (&recorded.plan, Instant::now());
        if crate::aims::are_set(old) {
            let reason = "it is an experiment of `survive`, whose faults have no times: ask it again with `survive --only`".to_owned();
            return Err(ScenarioError::File { what: "vary", path: old.scenario.clone(), reason });
        }
        let new = planner::overridden(old, self.stack.as_ref(), overrides)?;
        // A plan has one rate, whatever its settings are.
        let (none, usual, expect, secrets) = Default::default();
        let path = self.path(&Plan { settings: none, usual, expect, secrets, ..old.clone() }, "json")?;
        let keep = |searched: &Searched| {
            store::write_file(&path, &serde_json::to_vec(searched).expect("a rate is JSON"))
        };
        let mut before =
            library::read_file(&path).ok().and_then(|text| serde_json::from_slice::<Searched>(&text).ok());
        let mut failure =
            recorded.run.as_ref().map(|(_, summary)| kinds(failures(old, summary))).unwrap_or_default();
        let end = |parts: u32| self.time_limit.and_then(|limit| begun.checked_add(limit / parts));
        let is_weak = |rate: &Rate| rate.failed < FAILURES_ENOUGH && rate.needs_more(self.runs, 0);
        if new != *old
            && before.as_ref().is_none_or(|before| before.settings != settings(old) || is_weak(&before.rate))
        {
            let searched = self.measure(old, failure.clone(), FAILURES_ENOUGH, 0, end(2))?;
            searched.rate.example.iter().try_for_each(|_| keep(&searched))?;
            before = Some(searched);
        }
        if let Some(before) = before.as_ref().filter(|_| failure.is_empty()) {
            failure.clone_from(&before.failure);
        }
        let runs_before = before.as_ref().map_or(0, |before| before.rate.runs);
        let mut now = self.measure(
            &new,
            failure,
            if self.fail_fast { 1 } else { FAILURES_ENOUGH },
            runs_before,
            end(1),
        )?;
        let changed = before.as_ref().map(|before| now.changes(before)).unwrap_or_default();
        // The version whose plan fails is the one before the change. A longer search of it gives a better rate.
        let worth = |rate: &Rate| (rate.plan_fails, if changed.is_empty() { rate.failed } else { 0 });
        if new == *old
            && now.rate.example.is_some()
            && before.as_ref().is_none_or(|before| worth(&before.rate) < worth(&now.rate))
        {
            keep(&now)?;
        }
        let before = before.filter(|_| !changed.is_empty()).map(|before| before.rate);
        let around = Around { now: now.rate.clone(), before, changed };
        if around.conclusion() == Conclusion::Fixed {
            self.try_long_faults(&new, &mut now, end(1))?;
        }
        Ok(Around { now: now.rate, ..around })
    }

    fn is_over(&self, end: Option<Instant>) -> bool {
        self.stop.load(Ordering::Relaxed) || end.is_some_and(|end| Instant::now() >= end)
    }

    /// A larger buffer or timeout hides a bug from all short faults. The long ones at most double the simulated time of a search.
    fn try_long_faults(
        &self,
        plan: &Plan,
        searched: &mut Searched,
        end: Option<Instant>,
    ) -> Result<(), ScenarioError> {
        let cheap_ns = (searched.simulated_ns / searched.work.max(1)).saturating_mul(LONG_WORK);
        let more_ns =
            LONG_NS.min(cheap_ns).min(searched.simulated_ns / LONG_RUNS) / 1_000_000_000 * 1_000_000_000;
        // A correct system needs longer for a longer backlog.
        let timed = || OF_OUTAGES.into_iter().chain([recovers::LAW.name]);
        if more_ns < 2 * searched.rate.longest_fault_ns
            || timed().any(|law| searched.failure.contains_key(law))
        {
            return Ok(());
        }
        let (mut base, trunks) = (self.booted(plan), Trunks::new(1));
        base.expect.extend(timed().map(|law| (law.to_owned(), "any".to_owned())));
        let plans =
            (0..LONG_RUNS).filter_map(|number| vary::long(&base, self.base.wrapping_add(number), more_ns));
        for plan in plans.take_while(|_| !self.is_over(end)) {
            let verdict = self.judge(&plan, self.run(&plan, &trunks)?, searched)?;
            let rate = &mut searched.rate;
            match verdict {
                Ok(true) => {
                    rate.runs += 1;
                    rate.failed += 1;
                    break;
                }
                Ok(false) => {
                    rate.long_runs += 1;
                    rate.longest_fault_ns = rate.longest_fault_ns.max(vary::longest_ns(&plan));
                }
                Err(why) => *rate.unjudged.entry(format!("with a very long fault, {why}")).or_default() += 1,
            }
        }
        Ok(())
    }

    fn measure(
        &self,
        plan: &Plan,
        failure: BTreeMap<String, String>,
        enough: u64,
        runs_before: u64,
        end: Option<Instant>,
    ) -> Result<Searched, ScenarioError> {
        let trunks = Trunks::new(self.jobs);
        let (mut searched, exact) =
            (Searched { failure, settings: settings(plan), ..Searched::default() }, self.run(plan, &trunks)?);
        if let Ok((summary, _)) = &exact {
            searched.files = store::by_name(&summary.programs);
            searched
                .files
                .extend((!plan.is_programs()).then(|| ("the service".to_owned(), store::program_digest())));
        }
        searched.rate.plan_fails = self.judge(plan, exact, &mut searched)?.ok();
        let mut base = self.booted(plan);
        for law in OF_OUTAGES {
            if !searched.failure.contains_key(law) {
                base.expect.insert(law.to_owned(), "any".to_owned());
            }
        }
        let mut plans = (0..).map(|number| vary::variation(&base, self.base.wrapping_add(number)));
        while searched.rate.needs_more(self.runs, runs_before) {
            if self.is_over(end) {
                searched.rate.is_cut = true;
                break;
            }
            let some = Vec::from_iter(plans.by_ref().take(self.runs.min(self.jobs.max(1) as u64) as usize));
            let runs = crate::campaign::map(some.len(), &some, |plan| self.run(plan, &trunks));
            for (plan, ran) in some.iter().zip(runs) {
                if let Ok(Ok((summary, _))) = &ran {
                    searched.simulated_ns += summary.sim_ns;
                    searched.work += summary.events + summary.messages;
                }
                let (verdict, rate) = (self.judge(plan, ran?, &mut searched)?, &mut searched.rate);
                if verdict == Ok(false) {
                    rate.longest_fault_ns = rate.longest_fault_ns.max(vary::longest_ns(plan));
                }
                match verdict {
                    Ok(fails) => (rate.runs, rate.failed) = (rate.runs + 1, rate.failed + u64::from(fails)),
                    Err(why) => *rate.unjudged.entry(why).or_default() += 1,
                }
                (self.progress)(rate);
                if rate.failed >= enough || !rate.needs_more(self.runs, runs_before) {
                    return Ok(searched);
                }
            }
        }
        Ok(searched)
    }

    /// `plan`, with a boot for all its variations if it is a cluster's.
    fn booted(&self, plan: &Plan) -> Plan {
        boot::with(plan, self.stack.as_ref()).unwrap_or_else(|| plan.clone())
    }

    fn run(&self, plan: &Plan, trunks: &Trunks) -> Result<Ran, ScenarioError> {
        let (sandbox, faults) = (
            Sandbox { budget: self.budget, trunks: Some(trunks.clone()), ..Sandbox::default() },
            FaultsObserver::default(),
        );
        Ok(match sandbox::run_observed(plan, self.stack, &sandbox, vec![Box::new(faults.clone())])? {
            Ending::Ended(report) => Ok((report.summary(), !faults.faults(plan).none_happened())),
            Ending::CutOff(cut) => Err(cut.to_string()),
            Ending::Bug(message) => Err(format!("this is a bug in hogwash: {message}")),
        })
    }

    /// Whether a run has the failure, or why that is unknown. If no failure is known yet, the first one is it.
    fn judge(
        &self,
        plan: &Plan,
        ran: Ran,
        Searched { failure, rate, .. }: &mut Searched,
    ) -> Result<Result<bool, String>, ScenarioError> {
        let (summary, had_faults) = match ran {
            Ok(ran) => ran,
            Err(why) => return Ok(Err(why)),
        };
        let found = failures(plan, &summary);
        if failure.is_empty() {
            *failure = kinds(found.clone());
        }
        if let Some(broken) = found.iter().find(|one| failure.contains_key(kind(one))) {
            return self.show(plan, broken, &mut rate.example).map(|()| Ok(true));
        }
        if let Some(broken) =
            found.iter().find(|one| summary.judgements.get(&one.invariant) == Some(&Judgement::Unexpected))
        {
            rate.others += 1;
            self.show(plan, broken, &mut rate.other)?;
        }
        let is_open =
            |law: &&String| !matches!(summary.verdicts.get(*law), Some(Verdict::Held | Verdict::Violated));
        let open = failure.values().next().filter(|_| failure.values().all(|law| is_open(&law)));
        Ok(match (&summary.nothing_served, open) {
            (Some(why), _) => Err(why.clone()),
            _ if !had_faults => Err("no fault happened".to_owned()),
            (None, Some(law)) => {
                Err(format!("`{law}` is {}", summary.verdicts.get(law).unwrap_or(&Verdict::NotExercised)))
            }
            (None, None) => Ok(false),
        })
    }

    /// Makes `plan` the `example`, unless that is shorter.
    fn show(&self, plan: &Plan, broken: &Broken, example: &mut Option<Example>) -> Result<(), ScenarioError> {
        if example.as_ref().is_none_or(|known| plan.duration_ns < known.duration_ns) {
            let path = self.path(plan, "toml")?;
            store::write_file(&path, plan_file::write(plan).as_bytes())?;
            *example = Some(Example {
                law: broken.invariant.clone(),
                message: broken.message.clone(),
                faults: plan.faults.iter().map(|fault| describe::fault_in(plan, fault)).collect(),
                duration_ns: plan.duration_ns,
                plan: path.display().to_string(),
            });
        }
        Ok(())
    }

    fn path(&self, plan: &Plan, extension: &str) -> Result<PathBuf, ScenarioError> {
        let folder = self.store.folder().join(FOLDER);
        std::fs::create_dir_all(&folder).map_err(|error| store::cannot("write", &folder, &error))?;
        let name = store::target_in_name(&plan.scenario, plan.variant.as_deref());
        Ok(folder.join(format!("{name}-{}.{extension}", &store::plan_digest(plan)[..12])))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rate(plan_fails: bool, failed: u64, runs: u64, unjudged: u64) -> Rate {
        let unjudged = [("it hangs".to_owned(), unjudged)].into();
        Rate { plan_fails: Some(plan_fails), runs, failed, unjudged, ..Rate::default() }
    }

    #[test]
    fn a_fix_needs_verdicts_and_enough_failures_before_it() {
        let after = |failed, now| {
            Around { now, before: Some(rate(true, failed, 36, 0)), changed: Vec::new() }.conclusion()
        };
        assert_eq!(after(8, rate(false, 0, 36, 0)), Conclusion::Fixed);
        assert_eq!(after(3, rate(false, 0, 36, 0)), Conclusion::Unproven);
        assert_eq!(after(8, rate(false, 0, 36, 13)), Conclusion::Unproven);
        assert_eq!(after(8, Rate { plan_fails: None, ..rate(false, 0, 36, 0) }), Conclusion::Unproven);
    }

    #[test]
    fn a_rare_failure_gets_more_variations_before_and_after_a_change() {
        assert!(rate(true, 0, 36, 0).needs_more(36, 0) && !rate(true, 7, 108, 0).needs_more(36, 0));
        assert!(rate(false, 0, 69, 0).needs_more(20, 70) && !rate(false, 0, 70, 0).needs_more(36, 70));
        assert!(rate(false, 0, 19, 1).needs_more(20, 8), "one without a verdict is replaced");
        assert!(!rate(false, 1, 36, 0).needs_more(36, 70), "it is known to be hidden");
        assert!(!rate(true, 1, 3, 0).needs_more(3, 0), "a short search stays short");
    }
}
