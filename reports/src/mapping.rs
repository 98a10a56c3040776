//! Starts a system once without faults, for its [`Map`].

use crate::exit::Unstarted;
use crate::program::Program;
use anyhow::Result;
use judge::map::Mapper;
use scenarios::runner::{self, Options};
use scenarios::scenario::Scenario;
use scenarios::{ScenarioError, planner, sandbox};
use sim::description::map::Map;
use sim::plan::Plan;
use sim::secrets::Mask;
use sim::stack::{CannotRun, Deployment};
use sim::world::{self, Limits};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

/// The map of `scenario`, which has no faults, with these `overrides`. All seeds have that of seed 0.
pub(crate) fn of(program: &Program, scenario: &Scenario, overrides: &[(String, String)]) -> Result<Map> {
    // A profile of costs may be still to be measured.
    let overrides =
        Vec::from_iter(overrides.iter().filter(|(name, _)| name != scenarios::costs::COSTS).cloned());
    let plan = planner::plan(scenario, program.stack.as_ref(), None, 0, &overrides)?;
    crate::run::software::check_release(program, &plan)?;
    check(program, &plan)?;
    let (stop, budget) = (Arc::new(AtomicBool::new(false)), program.budget());
    let mapper = Mapper::new(&plan, Some(stop.clone()));
    let limits = Limits { stop: Some(stop.clone()), polls: Some(budget.polls), ..Limits::default() };
    let reading = mapper.clone();
    let run = || {
        let taps: (world::Listener, sim::net::tap::Reader) =
            (Box::new(|_, _| {}), Box::new(move |written| reading.read(written)));
        world::run_tapped(&plan, program.stack.clone(), vec![Box::new(mapper.clone())], limits, taps)
    };
    let (outcome, cut) = sandbox::within(budget, &stop, &|| false, run);
    outcome.map_err(ScenarioError::from)?;
    if let Some(cut) = cut {
        return Err(anyhow::Error::new(cut).context("no verdict, since the start without faults didn't end"));
    }
    match mapper.unstarted() {
        Some(unstarted) => Err(explained(program, plan, &unstarted)?.into()),
        None => Ok(mapper.map()),
    }
}

/// Fails as a run of `plan` would, if its programs or files are missing.
fn check(program: &Program, plan: &Plan) -> Result<(), ScenarioError> {
    let deployment = Deployment::of_plan(program.stack.as_ref(), plan)?;
    sim::host::of_plan(plan, || program.stack.check(&deployment)).map_err(|CannotRun { program, reason }| {
        let mask = Mask::of(&plan.secrets);
        CannotRun { program: mask.conceal(&program).into(), reason: mask.conceal(&reason).into() }.into()
    })
}

/// Repeats the run until the program fails, so that the store has all that it logged.
fn explained(program: &Program, plan: Plan, unstarted: &judge::map::Unstarted) -> Result<Unstarted> {
    let judge::map::Unstarted { node, why, at_ns } = unstarted;
    let (plan, store) = (Plan { duration_ns: at_ns + 1, drain_ns: 0, ..plan }, program.store().optional());
    let report = runner::run(&plan, &program.stack, Options { store: Some(&store), ..Options::default() })?;
    // The laws know more about a member of a cluster, and about the host's program in place of an image.
    let known = report.nothing_served.filter(|error| report.is_error && error.contains(why.as_str()));
    let mut lines = vec![
        "the system doesn't work, even without faults".to_owned(),
        format!("  {}", known.unwrap_or_else(|| format!("{node} doesn't start: {why}"))),
    ];
    let folder = report.stored.map(|stored| sim::text::quoted(&stored.folder.display().to_string()));
    lines.extend(
        folder.map(|run| format!("all that the programs say: {} events {run} --kind note", program.call())),
    );
    Ok(Unstarted(lines.join("\n")))
}
