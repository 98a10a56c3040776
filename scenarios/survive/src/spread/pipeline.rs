//! Starts a pipeline, whose own producers make its load.

use super::course::{Course, Recorder};
use crate::SECOND_NS;
use crate::roles::Link;
use crate::seen::{Watcher, Watching};
use crate::start::Start;
use crate::system::{System, unshared};
use anyhow::Result;
use invariants::messages::{POISON, REFUSE_WRITES, SECOND_CONSUMER, TAKE_TURNS};
use sim::history::Observer;
use sim::net::tap::Written;
use sim::world;
use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, PoisonError};

/// How long effects may take once a cause is gone, unless the team has a deadline. What comes later isn't counted as lost.
const EFFECTS_WITHIN: (&str, &str) = ("workload.effects-within", "40s");

/// Runs the pipeline of `system` until its flows are learned, or says why none is. Its plan loses all troubles of its own.
///
/// # Errors
/// Why a program can't run, or the limit that the run reaches.
pub fn start(system: &mut System<'_>) -> Result<Result<Start, String>> {
    let settings = &mut system.plan.settings;
    settings.extend(
        [POISON, REFUSE_WRITES, SECOND_CONSUMER, TAKE_TURNS].map(|key| (key.to_owned(), "false".to_owned())),
    );
    settings.entry(EFFECTS_WITHIN.0.to_owned()).or_insert_with(|| EFFECTS_WITHIN.1.to_owned());
    let plan = &system.plan;
    scenarios::runner::check_programs(plan, system.stack.as_ref())?;
    let (course, pairs) = (Arc::new(Mutex::new(Course::new(plan))), Arc::new(Mutex::new(BTreeSet::new())));
    let heard = pairs.clone();
    let reader = move |Written { caller, callee, .. }: Written<'_>| {
        heard.lock().unwrap_or_else(PoisonError::into_inner).insert([caller, callee]);
    };
    let watching = Arc::new(Mutex::new(Watching::for_script(plan, &system.idle)));
    system.limited(&Arc::default(), |limits| {
        let taps: (world::Listener, sim::net::tap::Reader) = (Box::new(|_, _| {}), Box::new(reader));
        let observers: Vec<Box<dyn Observer>> =
            vec![Box::new(Recorder(course.clone())), Box::new(Watcher(watching.clone()))];
        world::run_tapped(plan, system.stack.clone(), observers, limits, taps)
    })??;
    let course = unshared(course);
    let Some(learned_ns) = course.learned_ns else {
        let endings = unshared(watching).logs.endings;
        let failure =
            endings.iter().rfind(|one| !one.is_success).map(|one| format!("{} ends: {}", one.node, one.why));
        return Ok(Err(failure.or(course.unfollowed).unwrap_or_else(|| "no message flows".to_owned())));
    };
    let nodes = unshared(pairs).into_iter().map(|pair| pair.map(|node| &plan.nodes[node.0 as usize]));
    let links = nodes.filter(|[from, _]| !from.is_client()).map(|[from, to]| Link::new(&from.role, &to.role));
    Ok(Ok(Start {
        ready_ns: learned_ns.max(plan.disk.warm_ns) + SECOND_NS,
        links: links.collect(),
        ..Start::default()
    }))
}
