//! Leads from a shrunk failure of programs to their code, by comparing its run with passing twins.
//!
//! A twin lacks one fault or request, or has one fault later. Until then it is the same run. What only the failing run executes or
//! logs is a suspect, and no proof: a missing check is in code that both run.
//!
//! A twin may have nothing left for the law to judge. Each of the last few faults and requests is taken away in turn, and
//! the last one without which the law isn't violated is the decisive step. If that is a fault, it is also delayed by 1 ms, 20 ms,
//! 200 ms and 2 s. The first delay that passes gives the nearest twin.
//!
//! Housekeeping is no suspect, so hogwash also traces a run without any fault or request, and leaves out the lines that run
//! there too. If a server takes over in the run's story, what it executes and logs in the second before that comes first.

mod crashed;
mod interrupted;
mod steps;
mod suspects;
mod traced;

pub use steps::Step;
pub use suspects::{Call, Function, Logged};

use crate::error::ScenarioError;
use crate::sandbox::Budget;
use crate::shrink::{Answer, Outcome, Pace, Shrunk, with_duration, with_operations};
use crate::store::{StoredRun, read_json, write_file};
use crate::trunk::Trunks;
use linux::executed::Hit;
use serde::{Deserialize, Serialize};
use sim::plan::Plan;
use sim::stack::Stack;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;
use steps::Edit;
use traced::{Traced, Tracer};

/// Format version of a [`Comparison`] in its file.
const VERSION: u32 = 1;
const FILE: &str = "twin.json";
/// The delays that are tried for the decisive fault.
const DELAYS_NS: [u64; 4] = [1_000_000, 20_000_000, 200_000_000, 2_000_000_000];
/// The function that a fault interrupts follows this many of those that only the failing run executes.
const INTERRUPTED_AFTER: usize = 2;

/// What a failing run has, and its passing twins lack.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub struct Comparison {
    /// The version of its format.
    pub v: u32,
    /// The violated law.
    pub invariant: String,
    /// The name of the shrunk run that it is about, if it is stored with the run before shrinking.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub of_shrunk: Option<String>,
    /// The last step without which the law holds.
    pub decisive: Option<Step>,
    /// The shortest delay that was tried and makes that fault harmless.
    pub harmless_after_ns: Option<u64>,
    /// The longest delay that was tried and doesn't.
    pub harmful_after_ns: Option<u64>,
    /// The number of passing twins that were compared.
    pub twins: usize,
    /// The functions with lines that a twin doesn't execute, the one that a fault interrupts, and those of a crash. The likeliest come first.
    pub functions: Vec<Function>,
    /// The kinds of line that its twins don't log, the earliest first.
    pub logged: Vec<Logged>,
    /// The last syncs before the decisive step, and the answer that has shown the violation.
    pub calls: Vec<Call>,
    /// What couldn't be found out, and why.
    pub gaps: Vec<String>,
}

/// Compares the run of `shrunk` with its twins. `None` unless it has programs under a steady load, or if `stop` is set.
pub fn compare(
    shrunk: &Shrunk,
    stack: &Arc<dyn Stack>,
    (budget, time_limit): (Budget, Option<Duration>),
    stop: &AtomicBool,
) -> Option<Comparison> {
    let Shrunk { plan, broken, verdict, .. } = shrunk;
    if !plan.is_programs() || crate::aims::are_set(plan) {
        return None;
    }
    let trunks = Trunks::new(1);
    let pace = Pace::new(budget, time_limit, stop).branching(&trunks);
    let tracer = Tracer { stack, law: &broken.invariant, budget, pace };
    let mut found = Comparison { v: VERSION, invariant: broken.invariant.clone(), ..Comparison::default() };
    let mut failing = tracer.failing(plan, &shrunk.report.digest, &mut found.gaps)?;
    // A later step can make an earlier answer wrong, so each that shrinking has had to keep counts.
    let until_ns = if shrunk.complete { plan.duration_ns.max(broken.at_ns) } else { broken.at_ns };
    let edits = steps::last(plan, &failing.events, until_ns);
    let mut twins = Vec::new();
    for edit in &edits {
        // Until its step, a twin runs what the failing run does.
        let from_ns = edit.step.at_ns;
        let without = edit.without(plan);
        let twin = tracer.twin(&without, &failing, from_ns, false).inspect(|_| shrunk.answers.add(&without));
        if twin.is_some() && found.decisive.is_none() {
            found.decisive = Some(edit.step.clone());
            let holds = |plan: &Plan| {
                Answer::to(broken, *verdict).outcome(plan, stack, pace).map(|it| it == Outcome::Holds)
            };
            let later = later(plan, edit, holds, &mut found);
            twins.extend(later.and_then(|later| tracer.twin(&later, &failing, from_ns, true)));
        }
        twins.extend(twin);
    }
    if !twins.is_empty() {
        failing.routine = routine(shrunk, &tracer, &failing, &twins);
    }
    found.add_suspects(shrunk, &failing, &twins);
    if twins.is_empty() {
        found.gaps.push(match edits.len() {
            _ if pace.is_over() => "time was up before a control run was found".to_owned(),
            0 => "it has no passing control run, since it fails without any fault or request".to_owned(),
            count => format!(
                "it has no passing control run: none of its last {count} steps can be left out to make the law hold"
            ),
        });
    }
    Some(found)
}

/// What the programs also execute if nothing happens for as long as the failing run lasts, such as their timers and heartbeats.
fn routine(shrunk: &Shrunk, tracer: &Tracer<'_>, failing: &Traced, twins: &[Traced]) -> Vec<Hit> {
    let from_ns = twins.iter().map(|twin| twin.from_ns).min().unwrap_or(0);
    let last_ns = failing.trace.hits.iter().map(|hit| hit.at_ns).max().unwrap_or(0);
    let calm = with_operations(&Plan { faults: Vec::new(), ..shrunk.plan.clone() }, &[]);
    let idle = with_duration(&calm, last_ns.max(calm.duration_ns));
    tracer.twin(&idle, failing, from_ns, false).map(|idle| idle.trace.hits).unwrap_or_default()
}

/// The plan in which the fault of `edit` comes late enough to be harmless.
fn later(
    plan: &Plan,
    edit: &Edit,
    holds: impl Fn(&Plan) -> Option<bool>,
    found: &mut Comparison,
) -> Option<Plan> {
    for delay_ns in DELAYS_NS {
        let later = edit.delayed(plan, delay_ns)?;
        if holds(&later)? {
            found.harmless_after_ns = Some(delay_ns);
            return Some(later);
        }
        found.harmful_after_ns = Some(delay_ns);
    }
    None
}

impl Comparison {
    /// The nearest of the `twins` comes first.
    fn add_suspects(&mut self, shrunk: &Shrunk, failing: &Traced, twins: &[Traced]) {
        let plan = &shrunk.plan;
        self.twins = twins.len();
        self.functions = suspects::after(plan, failing, twins);
        if self.harmless_after_ns.is_none() {
            // The nearest twin lacks a whole step, such as a restart. What that runs in all other twins too is no suspect.
            self.functions.retain(|function| function.lacking >= twins.len().min(2));
            // That step may only reveal what an earlier one has done.
            let later = std::mem::take(&mut self.functions);
            self.functions = suspects::in_turn(later, suspects::before(plan, failing, twins));
        }
        let later = twins.first().zip(self.harmless_after_ns);
        let interrupted =
            self.decisive.as_ref().and_then(|step| interrupted::function(plan, failing, later, step));
        if let Some(function) = interrupted {
            let is_listed = |one: &Function| (&one.name, &one.file) == (&function.name, &function.file);
            if !self.functions.iter().take(INTERRUPTED_AFTER).any(is_listed) {
                self.functions.retain(|one| !is_listed(one));
                self.functions.insert(self.functions.len().min(INTERRUPTED_AFTER), function);
            }
        }
        if self.invariant == invariants::processes::LAW.name {
            let crashed = crashed::functions(plan, failing, shrunk.broken.at_ns);
            self.functions = suspects::in_turn(std::mem::take(&mut self.functions), crashed);
        }
        self.logged = suspects::logged(plan, failing, twins);
        if self.logged.is_empty() && self.harmless_after_ns.is_some() {
            // A twin without an earlier step may do the same damage, with nothing to lose.
            self.logged = suspects::logged(plan, failing, &twins[..twins.len().min(1)]);
        }
        self.calls = suspects::calls(plan, failing, self.decisive.as_ref(), shrunk.broken.at_ns);
        let unnamed = self.functions.iter().find(|function| function.name.is_empty());
        self.gaps.extend(unnamed.map(|function| {
            format!(
                "`{}` lacks symbols, so some of its suspects are addresses, as `addr2line` takes them",
                function.file
            )
        }));
    }
}

impl StoredRun {
    /// Reads the comparison with its twins, if there is one.
    ///
    /// # Errors
    /// If the file is invalid or of another version.
    pub fn comparison(&self) -> Result<Option<Comparison>, ScenarioError> {
        let path = self.folder.join(FILE);
        path.exists().then(|| read_json(&path, VERSION, "shrink the run again")).transpose()
    }

    /// Stores a comparison with the run.
    ///
    /// # Errors
    /// If it can't be written.
    pub fn keep_comparison(&self, comparison: &Comparison) -> Result<(), ScenarioError> {
        let text = serde_json::to_string_pretty(comparison).expect("a comparison is JSON");
        write_file(&self.folder.join(FILE), (text + "\n").as_bytes())
    }
}
