//! Explains a failure: the faults that it needs, the settings that prevent it, and until when the run could
//! be saved.

mod pushed;
mod variant;
mod words;

use crate::error::ScenarioError;
use crate::requests::Failed;
use crate::sandbox::{Budget, Sandbox};
use crate::shrink::{Answer, Answers, Outcome, Pace, Shrunk};
use crate::store::{Broken, StoredRun, read_json, write_file};
use crate::usual;
use crate::{aims, campaign, describe};
use invariants::effects::AIMS;
use invariants::{Verdict, recovers, service};
use serde::{Deserialize, Serialize};
use sim::fault::Fault;
use sim::plan::Plan;
use sim::stack::Stack;
use sim::world::FreshChance;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

/// Format version of explanations in files.
pub const EXPLANATION_VERSION: u32 = 1;

/// Options. Later versions may have more.
#[derive(Clone, Copy, Debug)]
pub struct ExplainOptions {
    /// Number of parallel runs.
    pub jobs: usize,
    /// Number of other random seeds tried per moment.
    pub branches: u64,
    /// Number of evenly spaced moments tried first, or 0 for none. Then the interval that decides is halved.
    pub moments: u64,
    /// How often it is halved.
    pub halvings: u32,
    /// Budget per run.
    pub budget: Budget,
    /// Ends runs in progress, too. What wasn't tried by then is left out.
    pub time_limit: Option<Duration>,
}

impl Default for ExplainOptions {
    fn default() -> Self {
        Self { jobs: 1, branches: 8, moments: 8, halvings: 5, budget: Budget::default(), time_limit: None }
    }
}

/// Why a run fails. Later versions may have more fields.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct Explanation {
    /// [`EXPLANATION_VERSION`].
    pub v: u32,
    /// The broken law.
    pub invariant: String,
    /// Fingerprint of the violation.
    pub fingerprint: String,
    /// What became of a request that failed, with the status and code of its last answer.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub request: Option<String>,
    /// The plan's variant, if it has one and its scenario is at hand.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub variant: Option<WithoutVariant>,
    /// Each fault of the plan, and whether the law holds without it.
    pub faults: Vec<WithoutFault>,
    /// Each setting that isn't at its default, and whether the law holds with the default.
    pub safeguards: Vec<WithSafeguard>,
    /// Until when other random draws could have saved the run.
    pub no_return: NoReturn,
}

/// What a variant changes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct WithoutVariant {
    /// Its name.
    pub name: String,
    /// Its description.
    pub why: String,
    /// Its settings and nodes, compared with the scenario's.
    pub changes: Vec<String>,
    /// Whether the law holds without it; `None` if that wasn't tried.
    pub passes: Option<bool>,
}

impl WithoutVariant {
    /// The variant of `plan`, compared with `base`, which is the plan without it.
    pub fn of(plan: &Plan, base: &Plan, why: &str, stack: &dyn Stack, passes: Option<bool>) -> Self {
        let name = plan.variant.clone().unwrap_or_default();
        let why = why.split_whitespace().collect::<Vec<_>>().join(" ");
        Self { name, why, changes: variant::changes(plan, base, stack), passes }
    }

    /// Like [`WithoutVariant::of`], without the changes that `shrunk`, which comes from `plan`, doesn't need.
    pub fn left_in(shrunk: &Shrunk, plan: &Plan, base: &Plan, why: &str, stack: &dyn Stack) -> Self {
        let mut all = Self::of(plan, base, why, stack, shrunk.holds_without_variant);
        let left = variant::changes(&variant::left(plan, base, &shrunk.plan), base, stack);
        if !left.is_empty() {
            all.changes = left;
        }
        all
    }
}

/// A removed fault. Later versions may have more fields.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct WithoutFault {
    /// Its name.
    pub name: String,
    /// Its description.
    pub what: String,
    /// Whether the law holds without it.
    pub passes: bool,
    /// Whether the law is broken in another way without it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub otherwise: bool,
    /// Whether there was no time to try.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub untried: bool,
    /// For a fault of several nodes: whether the law holds if it hits only one of them, whichever that is.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub passes_if_not_shared: Option<bool>,
}

impl WithoutFault {
    fn of(name: &str, what: String, outcome: Option<Outcome>) -> Self {
        Self {
            name: name.to_owned(),
            what,
            passes: outcome == Some(Outcome::Holds),
            otherwise: outcome == Some(Outcome::Otherwise),
            untried: outcome.is_none(),
            passes_if_not_shared: None,
        }
    }
}

/// A setting changed back to its default.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct WithSafeguard {
    /// The setting.
    pub setting: String,
    /// Its value in the plan.
    pub value: String,
    /// Its default.
    pub default: String,
    /// The setting's description.
    pub why: String,
    /// Whether the law holds with the default.
    pub passes: bool,
    /// Whether the law is broken in another way with the default.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub otherwise: bool,
}

/// Until when other random draws could have saved the run. A run is saved if the law holds.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct NoReturn {
    /// The latest moment from which some other draws saved it. `None` if even draws from the start never did:
    /// then only faults and requests decide.
    pub at_ns: Option<u64>,
    /// All tried moments, sorted by time.
    pub tried: Vec<Moment>,
}

/// A moment, and the results of other draws from there on.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct Moment {
    /// Its time.
    pub at_ns: u64,
    /// Number of saved runs.
    pub saved: u64,
    /// Number of runs.
    pub of: u64,
}

/// What is being tried.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Trial {
    /// The run without each of its faults.
    Faults,
    /// The run with each changed setting at its default.
    Settings,
    /// Other random draws, from ever later moments on.
    Draws,
}

/// Hears what is being tried, and the number of runs that have ended.
type Progress<'a> = &'a (dyn Fn(Trial, u64) + Sync);

/// Explains the failure `broken` of `plan`, which had this verdict. Works best with a shrunk plan. `None` if
/// interrupted.
pub fn explain(
    plan: &Plan,
    broken: &Broken,
    verdict: Verdict,
    stack: &Arc<dyn Stack>,
    options: &ExplainOptions,
    stop: &AtomicBool,
) -> Option<Explanation> {
    explain_aloud(plan, (broken, verdict), stack, options, stop, &|_, _| {})
}

/// Like [`explain`]. Before each run, `progress` hears what it tries, and how many have ended.
pub fn explain_aloud(
    plan: &Plan,
    (broken, verdict): (&Broken, Verdict),
    stack: &Arc<dyn Stack>,
    options: &ExplainOptions,
    stop: &AtomicBool,
    progress: &(dyn Fn(Trial, u64) + Sync),
) -> Option<Explanation> {
    let failed = Failed::default();
    let trunks = crate::trunk::Trunks::new(options.jobs);
    let pace = Pace::new(options.budget, options.time_limit, stop).branching(&trunks);
    pace.run(plan, stack, Sandbox::default(), vec![Box::new(failed.clone())]);
    let explanation = explained(plan, (broken, verdict), stack, options, &Answers::default(), pace, progress);
    (!stop.load(Ordering::Relaxed)).then(|| Explanation { request: request(&failed, broken), ..explanation })
}

/// Explains what is left of a plan. Knows what shrinking found out, so it answers even if there is no time left.
pub fn explain_shrunk(
    shrunk: &Shrunk,
    stack: &Arc<dyn Stack>,
    options: &ExplainOptions,
    stop: &AtomicBool,
) -> Explanation {
    let Shrunk { plan, broken, verdict, answers, failed, .. } = shrunk;
    let trunks = crate::trunk::Trunks::new(options.jobs);
    let pace = Pace::new(options.budget, options.time_limit, stop).branching(&trunks);
    let explanation = explained(plan, (broken, *verdict), stack, options, answers, pace, &|_, _| {});
    Explanation { request: request(failed, broken), ..explanation }
}

/// A failed request that `broken` names. Laws about all requests may name none.
fn request(failed: &Failed, broken: &Broken) -> Option<String> {
    let of_all = [recovers::LAW.name, service::SERVICE.name, service::RESILIENCE.name];
    let names_none = broken.ids.is_empty() && of_all.contains(&broken.invariant.as_str());
    if names_none { failed.last() } else { failed.first_of(&broken.ids) }
}

fn explained(
    plan: &Plan,
    (broken, verdict): (&Broken, Verdict),
    stack: &Arc<dyn Stack>,
    options: &ExplainOptions,
    known: &Answers,
    pace: Pace<'_>,
    progress: Progress<'_>,
) -> Explanation {
    let runs = &AtomicU64::new(0);
    let asker = |trial| Asker {
        answer: Answer::to(broken, verdict),
        stack,
        options,
        known,
        pace,
        trial,
        progress,
        runs,
    };
    Explanation {
        v: EXPLANATION_VERSION,
        invariant: broken.invariant.clone(),
        fingerprint: broken.fingerprint.clone(),
        request: None,
        variant: None,
        faults: asker(Trial::Faults).faults(plan),
        safeguards: asker(Trial::Settings).safeguards(plan),
        no_return: asker(Trial::Draws)
            .no_return(plan, broken)
            .unwrap_or(NoReturn { at_ns: None, tried: Vec::new() }),
    }
}

struct Asker<'a> {
    answer: Answer,
    stack: &'a Arc<dyn Stack>,
    options: &'a ExplainOptions,
    known: &'a Answers,
    pace: Pace<'a>,
    trial: Trial,
    progress: Progress<'a>,
    runs: &'a AtomicU64,
}

impl Asker<'_> {
    /// How each of `plans` ends; `None` where time was up.
    fn outcomes(&self, plans: &[(Plan, Option<FreshChance>)]) -> Vec<Option<Outcome>> {
        campaign::map(self.options.jobs, plans, |(plan, fresh_chance)| self.answer(plan, *fresh_chance))
    }

    /// Whether the law holds for each of `plans`; `None` if time was up for one.
    fn passes(&self, plans: &[(Plan, Option<FreshChance>)]) -> Option<Vec<bool>> {
        self.outcomes(plans).into_iter().map(|outcome| Some(outcome? == Outcome::Holds)).collect()
    }

    fn answer(&self, plan: &Plan, fresh_chance: Option<FreshChance>) -> Option<Outcome> {
        if fresh_chance.is_none() && self.known.holds(plan) {
            return Some(Outcome::Holds);
        }
        if self.pace.is_over() {
            return None;
        }
        (self.progress)(self.trial, self.runs.load(Ordering::Relaxed));
        let outcome = match fresh_chance {
            None => self.answer.outcome(plan, self.stack, self.pace),
            Some(fresh_chance) => (self.answer.passes(plan, self.stack, self.pace, fresh_chance))
                .map(|holds| if holds { Outcome::Holds } else { Outcome::Same }),
        };
        self.runs.fetch_add(1, Ordering::Relaxed);
        outcome
    }

    /// The plan's faults, the version that operators push, poison, and changes of the load: all that can set off a failure.
    fn faults(&self, plan: &Plan) -> Vec<WithoutFault> {
        let without = |index: usize| {
            let mut plan = plan.clone();
            plan.faults.remove(index);
            (plan, None)
        };
        let outcomes = self.outcomes(&(0..plan.faults.len()).map(without).collect::<Vec<_>>());
        let faults = plan.faults.iter().enumerate().zip(outcomes).map(|((index, fault), outcome)| {
            let single_targets = self.single_targets(plan, index, fault);
            let is_asked = single_targets.len() > 1 && outcome == Some(Outcome::Holds);
            let passes = is_asked.then(|| self.passes(&single_targets)).flatten();
            let passes_if_not_shared = passes.map(|passes| !passes.contains(&false));
            let what = describe::fault_in(plan, fault);
            WithoutFault { passes_if_not_shared, ..WithoutFault::of(&fault.name, what, outcome) }
        });
        let faults: Vec<WithoutFault> = faults.collect();
        let others = [
            (usual::PUSHED, pushed::describe(plan), pushed::without(plan)),
            ("poison", crate::poison::describe(plan), crate::poison::without(plan)),
            ("load", variant::load(plan), variant::with_even_load(plan)),
        ];
        let others = others.into_iter().filter_map(|(name, what, without)| {
            Some(WithoutFault::of(name.trim_end_matches('.'), what?, self.answer(&without, None)))
        });
        faults.into_iter().chain(others).chain(self.aims(plan)).collect()
    }

    /// The aimed faults. Without the only one, nothing would be sent, so that isn't tried.
    fn aims(&self, plan: &Plan) -> Vec<WithoutFault> {
        let named = aims::named(plan);
        let without = |id: &String| {
            let others: Vec<String> = named.iter().filter(|other| *other != id).cloned().collect();
            let outcome = aims::with(plan, &others).and_then(|plan| self.answer(&plan, None));
            WithoutFault::of(id, format!("the aim `{id}`"), outcome)
        };
        named.iter().map(without).collect()
    }

    /// For each node, the plan in which the fault hits only that node.
    fn single_targets(&self, plan: &Plan, index: usize, fault: &Fault) -> Vec<(Plan, Option<FreshChance>)> {
        if fault.shared.is_none() {
            return Vec::new();
        }
        let single_targets = crate::shrink::one_target_each(&fault.inject).into_iter();
        let plan_of = |inject| {
            let mut plan = plan.clone();
            plan.faults[index].inject = inject;
            (plan, None)
        };
        single_targets.map(plan_of).collect()
    }

    fn safeguards(&self, plan: &Plan) -> Vec<WithSafeguard> {
        let off = usual::changed(plan, self.stack.as_ref());
        let off: Vec<_> =
            off.into_iter().filter(|one| !one.name.starts_with(usual::PUSHED) && one.name != AIMS).collect();
        let with = |changed: &usual::Changed<'_>| (usual::with(plan, changed.name), None);
        let outcomes = self.outcomes(&off.iter().map(with).collect::<Vec<_>>());
        let turned_on = off.into_iter().zip(outcomes).filter_map(|(changed, outcome)| {
            Some(WithSafeguard {
                setting: changed.name.to_owned(),
                value: changed.value.to_owned(),
                default: changed.usual,
                why: changed.setting.why.to_owned(),
                passes: outcome? == Outcome::Holds,
                otherwise: outcome? == Outcome::Otherwise,
            })
        });
        turned_on.collect()
    }

    fn no_return(&self, plan: &Plan, broken: &Broken) -> Option<NoReturn> {
        let end_ns = broken.at_ns.min(plan.duration_ns);
        let count = Some(self.options.moments).filter(|count| *count > 0)?;
        let mut tried = vec![self.moment(plan, 0)?];
        if tried[0].saved == 0 {
            // If no other draws from the start on save the run, none from later on do.
            return Some(NoReturn { at_ns: None, tried });
        }
        let (mut saved_ns, mut lost_ns) = (0, end_ns);
        // From the end, since only the latest moment matters.
        for step in (1..count).rev() {
            let at_ns = end_ns / count * step;
            let moment = self.moment(plan, at_ns)?;
            tried.push(moment);
            if moment.saved > 0 {
                saved_ns = at_ns;
                break;
            }
            lost_ns = at_ns;
        }
        for _ in 0..self.options.halvings {
            let middle_ns = saved_ns.midpoint(lost_ns);
            let moment = self.moment(plan, middle_ns)?;
            if moment.saved > 0 {
                saved_ns = middle_ns;
            } else {
                lost_ns = middle_ns;
            }
            tried.push(moment);
        }
        tried.sort_by_key(|moment| moment.at_ns);
        Some(NoReturn { at_ns: Some(saved_ns), tried })
    }

    fn moment(&self, plan: &Plan, from_ns: u64) -> Option<Moment> {
        let branch = |salt| (plan.clone(), Some(FreshChance { from_ns, salt }));
        let passes = self.passes(&(1..=self.options.branches).map(branch).collect::<Vec<_>>())?;
        let saved = passes.iter().filter(|passes| **passes).count();
        Some(Moment { at_ns: from_ns, saved: u64::try_from(saved).unwrap_or(0), of: self.options.branches })
    }
}

/// The file of a stored run that has its explanation.
const EXPLANATION: &str = "explanation.json";

impl StoredRun {
    /// Reads the explanation, if there is one.
    ///
    /// # Errors
    /// If the file is invalid or of another version.
    pub fn explanation(&self) -> Result<Option<Explanation>, ScenarioError> {
        let path = self.folder.join(EXPLANATION);
        if !path.exists() {
            return Ok(None);
        }
        read_json(&path, EXPLANATION_VERSION, "explain the run again").map(Some)
    }

    /// Stores an explanation with the run.
    ///
    /// # Errors
    /// If it can't be written.
    pub fn keep_explanation(&self, explanation: &Explanation) -> Result<(), ScenarioError> {
        let text = serde_json::to_string_pretty(explanation).expect("an explanation is JSON");
        write_file(&self.folder.join(EXPLANATION), (text + "\n").as_bytes())
    }
}
