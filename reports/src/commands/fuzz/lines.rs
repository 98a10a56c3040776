//! What a batch prints while it runs.

use crate::batch::progress::Progress;
use crate::cli::FuzzArgs;
use crate::forms::{batch, swept};
use crate::program::Program;
use crate::run::reproduce::Started;
use scenarios::expectation::Judgement;
use scenarios::fuzz::sweep::Notice;
use scenarios::fuzz::{Event, Events, Run, RunResult};
use scenarios::store::{Broken, RunSummary};
use serde_json::{Value, json};
use sim::text::harmless;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, PoisonError};
use std::thread::ThreadId;
use std::time::Duration;

/// Prints events of the batch, one per line.
pub(super) struct Lines<'a> {
    program: &'a Program,
    pub(super) progress: Progress,
    fails_fast: bool,
    started: &'a Started,
    /// Whether the system is a compose file. If it doesn't serve before its faults, it won't on another seed either.
    is_compose: bool,
    /// Reasons that were reported: a full disk is one problem, not one per run.
    troubles: Mutex<BTreeSet<String>>,
    /// By thread: laws that its last run broke unexpectedly, until that is reported.
    broken: Mutex<Vec<(ThreadId, BTreeSet<String>)>>,
    /// The failures that sweeps have printed, by target and first violation.
    found: Mutex<BTreeSet<(String, String)>>,
    /// What has been said about flows, without its numbers and examples.
    flows: Mutex<BTreeSet<String>>,
}

impl<'a> Lines<'a> {
    pub(super) fn new(
        program: &'a Program,
        arguments: &FuzzArgs,
        started: &'a Started,
        is_compose: bool,
    ) -> Self {
        let progress = Progress::new(program.common.quiet)
            .within(arguments.campaign.time_limit.map(Duration::from_nanos));
        let (troubles, broken, found, flows) = Default::default();
        Self {
            program,
            progress,
            fails_fast: arguments.campaign.fail_fast,
            started,
            is_compose,
            troubles,
            broken,
            found,
            flows,
        }
    }

    fn tell(&self, run: &Run, notice: &Notice<'_>) {
        if let Notice::Failed(broken) = notice {
            let key = (batch::target(run), broken.fingerprint.clone());
            if self.found.lock().unwrap_or_else(PoisonError::into_inner).insert(key) {
                self.progress.distinct();
                if !self.program.json() {
                    self.progress.beside(|| println!("{}", violation(run, broken)));
                }
            }
        } else if let Some(line) = swept::notice(notice).filter(|_| !self.program.common.quiet) {
            self.progress.beside(|| eprintln!("{line}"));
        }
    }

    /// Prints what is new about the team's own messages.
    fn tell_flows(&self, run: &Run, summary: &RunSummary) {
        let mut told = self.flows.lock().unwrap_or_else(PoisonError::into_inner);
        let gist = |line: &str| line.split(" (").next().unwrap_or(line).replace(char::is_numeric, "");
        for line in summary.flows.iter().filter(|line| told.insert(gist(line))) {
            self.progress
                .beside(|| println!("{}, seed {}: {}", batch::target(run), run.seed, harmless(line)));
        }
    }

    /// Notes what a run of this thread broke unexpectedly.
    fn note(&self, result: &RunResult) {
        let mut broken = self.broken.lock().unwrap_or_else(PoisonError::into_inner);
        let this = std::thread::current().id();
        broken.retain(|(thread, _)| *thread != this);
        if let RunResult::Ended(summary) = result {
            let laws = summary.judgements.iter().filter(|(_, one)| **one == Judgement::Unexpected);
            broken.push((this, laws.map(|(law, _)| law.clone()).collect()));
        }
    }

    /// Whether this is the first unexpected violation of this thread's run that is new.
    fn is_news(&self, one: &Broken) -> bool {
        let mut broken = self.broken.lock().unwrap_or_else(PoisonError::into_inner);
        let this = std::thread::current().id();
        let mut laws = broken.iter_mut().filter(|(thread, _)| *thread == this).map(|(_, laws)| laws);
        let Some(laws) = laws.next().filter(|laws| laws.contains(&one.invariant)) else { return false };
        laws.clear();
        true
    }
}

impl Events for Lines<'_> {
    fn is_interrupted(&self) -> bool {
        crate::interrupt::has_come()
    }

    fn is_enough(&self, run: &Run, result: &RunResult) -> bool {
        let is_idle =
            matches!(result, RunResult::Ended(run) if run.shows_nothing().is_some() && run.faults.is_empty());
        let is_known = batch::is_known(self.started, run, result);
        result.has_failed() && !is_known && (self.fails_fast || self.is_compose && is_idle)
    }

    fn event(&self, event: &Event<'_>) {
        match event {
            Event::Begun { runs, done, distinct } => self.progress.begin(*runs, *done, Some(*distinct)),
            Event::Stale { what } if !self.program.common.quiet => {
                eprintln!("the batch begins anew, since {} has changed", harmless(what));
            }
            Event::Stale { .. } => {}
            Event::Ended { run, result } => {
                if let RunResult::Ended(summary) = result {
                    self.progress.faults(faults(summary));
                    if !self.program.json() {
                        self.tell_flows(run, summary);
                    }
                }
                self.progress.ended();
                self.note(result);
                if self.program.json() {
                    let line = ended(run, result);
                    self.progress.beside(|| println!("{line}"));
                }
            }
            Event::Sweep { run, notice } => self.tell(run, notice),
            // A sweep has told its failure already.
            Event::New { run, .. } if run.strike.is_some() => {}
            Event::New { run, broken, .. } => {
                self.progress.distinct();
                // One line per run is enough: its other violations are in the summary.
                if !self.program.json() && self.is_news(broken) {
                    self.progress.beside(|| println!("{}", violation(run, broken)));
                }
            }
            Event::Trouble { run, message } => {
                let reason = message.rsplit(": ").next().unwrap_or(message).to_owned();
                if self.troubles.lock().unwrap_or_else(PoisonError::into_inner).insert(reason) {
                    let message = harmless(message);
                    self.progress.beside(|| eprintln!("{}, seed {}: {message}", run.scenario, run.seed));
                }
            }
        }
    }
}

/// The number of faults that happened in a run. One that hits several roles counts for each.
fn faults(summary: &RunSummary) -> u64 {
    summary.faults.values().flat_map(BTreeMap::values).sum()
}

/// The JSON line of a run, of the same type as in `run`.
fn ended(run: &Run, result: &RunResult) -> Value {
    let mut line = json!({"v": 1, "type": "run-finished", "scenario": run.scenario, "variant": run.variant,
        "seed": run.seed, "seed-text": run.seed.to_string()});
    if run.guided {
        line["guided"] = json!(true);
    }
    if let Some(strike) = &run.strike {
        line["strike"] = json!(strike);
    }
    if let RunResult::Ended(summary) = result {
        line["digest"] = json!(summary.digest);
        line["events"] = json!(summary.events);
        line["messages"] = json!(summary.messages);
        line["faults"] = json!(faults(summary));
        line["sim-ns"] = json!(summary.sim_ns);
        line["wall-ns"] = json!(summary.wall_ns);
        line["verdicts"] = json!(summary.verdicts);
        line["violations"] = json!(summary.violations);
        if !summary.flows.is_empty() {
            line["flows"] = json!(summary.flows);
        }
        line["nothing-served"] = json!(summary.nothing_served);
        line["outage"] = json!(summary.outage.map(crate::forms::json::outage));
    } else {
        line["failed"] = json!(result);
    }
    line
}

/// A violation, on one line.
fn violation(run: &Run, broken: &Broken) -> String {
    let guided = if run.guided { ", guided" } else { "" };
    let (target, law, message) = (batch::target(run), &broken.invariant, harmless(&broken.message));
    format!("{target}, seed {}{guided}: {law}: {message}", run.seed)
}
