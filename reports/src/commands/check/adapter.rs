//! `hogwash check --adapter`: tries an adapter without faults, with requests whose answers are known.

use crate::compose;
use crate::exit::Exit;
use crate::program::Program;
use anyhow::{Result, bail};
use programs::clients::adapter::TRIAL;
use scenarios::runner::{self, Options};
use scenarios::{library, planner};
use serde_json::json;
use sim::description::Workload;
use sim::history::{Event, Fact, Observer};
use sim::text::harmless;
use std::sync::{Arc, Mutex, PoisonError};

/// The simulated time that the servers and the trial may take.
const DURATION_NS: u64 = 300_000_000_000;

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

/// Tries the adapter of the scenario or compose file `word`.
pub(super) fn check(program: &Program, word: &str) -> Result<Exit> {
    let scenario = match compose::is_file(word) {
        true => compose::scenario(program, word, false)?,
        false => library::find(word, program.stack.as_ref())?,
    };
    if *Workload::of(&scenario.settings) != Workload::ADAPTER {
        bail!("`{word}` has no adapter: set `client` to `adapter`, in `[workload]` or in `x-hogwash`");
    }
    let mut plan =
        planner::plan(&scenario, program.stack.as_ref(), None, 0, &[(TRIAL.to_owned(), "true".to_owned())])?;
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
    let error = report.nothing_served.filter(|_| report.is_error || tried.is_empty());
    tried.extend(error.map(|why| ("the trial".to_owned(), Some(why))));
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
