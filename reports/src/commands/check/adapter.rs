//! `hogwash check --adapter`: tries an adapter without faults, with requests whose answers are known.

use crate::compose;
use crate::exit::Exit;
use crate::program::Program;
use anyhow::{Result, bail};
use programs::clients::adapter::TRIAL;
use scenarios::runner::{self, Options, RunReport};
use scenarios::{library, planner};
use serde_json::json;
use sim::description::Workload;
use sim::history::{Event, Fact, Observer};
use sim::stack::Choice;
use sim::text::harmless;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

/// The simulated time that the servers and the trial may take.
const DURATION_NS: u64 = 300_000_000_000;
const VALUE_BYTES: &str = "workload.value-bytes";

/// What was tried, and its problem.
type Try = (String, Option<String>);

#[derive(Clone, Default)]
struct Tried(Arc<Mutex<Vec<Try>>>);

impl Observer for Tried {
    fn observe(&mut self, event: &Event) {
        if let Fact::Check { name, ok, detail } = &event.fact {
            self.0
                .lock()
                .unwrap_or_else(PoisonError::into_inner)
                .push((name.clone(), (!ok).then(|| detail.clone())));
        }
    }
}

/// The setting for the longest values that a sweep would draw, unless the `settings` leave it no choice.
fn longest_values(settings: &BTreeMap<String, String>) -> Option<(String, String)> {
    programs::clients::choices(settings).into_iter().find_map(|choice| match choice {
        Choice::OneOf { setting, values } if setting == VALUE_BYTES && !settings.contains_key(&setting) => {
            Some((setting, values.into_iter().max_by_key(|bytes| bytes.parse::<u64>().ok())?))
        }
        _ => None,
    })
}

/// What has gone wrong apart from the answers: the run itself, or a program that has ended.
fn beside_requests(report: &RunReport, has_no_answers: bool) -> Vec<Try> {
    let ended =
        report.broken().into_iter().filter(|broken| broken.invariant == invariants::processes::LAW.name);
    let ended = ended.take(1).map(|broken| ("the servers".to_owned(), Some(broken.message)));
    let error = report.nothing_served.clone().filter(|_| report.is_error || has_no_answers);
    ended.chain(error.map(|why| ("the trial".to_owned(), Some(why)))).collect()
}

/// Tries the adapter of the scenario or compose file `word`.
pub(super) fn check(program: &Program, word: &str, flags: &crate::cli::ComposeArgs) -> Result<Exit> {
    let scenario = match compose::is_file(word) {
        true => compose::scenario(program, word, flags, compose::Faults::None, &[])?,
        false => {
            flags.refuse_for("a scenario").and_then(|()| Ok(library::find(word, program.stack.as_ref())?))?
        }
    };
    if *Workload::of(&scenario.settings) != Workload::ADAPTER {
        bail!("`{word}` has no adapter: set `client` to `adapter`, in `[workload]` or in `x-hogwash`");
    }
    let mut settings = vec![(TRIAL.to_owned(), "true".to_owned())];
    settings.extend(longest_values(&scenario.settings));
    let mut plan = planner::plan(&scenario, program.stack.as_ref(), None, 0, &settings)?;
    crate::run::software::check_release(program, &plan)?;
    plan.faults.clear();
    (plan.duration_ns, plan.workload.clients) = (plan.duration_ns.max(DURATION_NS), 1);
    let (tried, store) = (Tried::default(), program.store().optional());
    let observers: Vec<Box<dyn Observer>> = vec![Box::new(tried.clone())];
    let run = |limits| {
        runner::run(
            &plan,
            &program.stack,
            Options { store: Some(&store), observers, limits, ..Options::default() },
        )
    };
    let report = crate::commands::run::within_limits(program, run, |report| report)?;
    let mut tried = std::mem::take(&mut *tried.0.lock().unwrap_or_else(PoisonError::into_inner));
    tried.extend(beside_requests(&report, tried.is_empty()));
    let is_right = tried.iter().all(|(_, problem)| problem.is_none());
    if program.json() {
        let problems = tried
            .iter()
            .filter_map(|(name, problem)| Some(json!({"operation": name, "message": problem.as_ref()?})));
        println!(
            "{}",
            json!({"v": 1, "type": "checked", "path": word, "what": "adapter", "problems": Vec::from_iter(problems)})
        );
    } else {
        for (name, problem) in &tried {
            println!(
                "{}",
                harmless(
                    &problem.as_ref().map_or(format!("ok     {name}"), |why| format!("WRONG  {name}: {why}"))
                )
            );
        }
        match is_right {
            true => println!("{word}: the adapter works"),
            false => println!(
                "{word}: the adapter doesn't work yet; `{} events latest` shows what it has logged",
                program.call()
            ),
        }
    }
    Ok(if is_right { Exit::Success } else { Exit::Usage })
}
