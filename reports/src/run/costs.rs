//! Measures the cost profile of a scenario, and tells where a run needs one.

use crate::exit::Exit;
use crate::program::Program;
use anyhow::{Result, ensure};
use programs::costs::{COST, Enough, Measurement, Meter};
use scenarios::costs::{self, COSTS, NONE, Profile};
use scenarios::planner;
use scenarios::runner::{self, Options, RunReport};
use scenarios::scenario::Scenario;
use sim::plan::Plan;
use sim::text::length;
use sim::world::Limits;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// Free computing matters from this much real CPU time on, if this many tries of each request would fill a core.
const NOTICEABLE_NS: u64 = 3_000_000_000;
const TRIES: u64 = 5;

/// Writes the profile that a run names, unless it exists. Returns an exit code if the run can't follow.
pub(crate) fn measure_if_missing(
    program: &Program,
    scenario: &Scenario,
    variant: Option<&str>,
    overrides: &[(String, String)],
    interrupted: &Arc<AtomicBool>,
) -> Result<Option<Exit>> {
    let named = costs::named(scenario, variant, overrides).filter(|name| name != NONE);
    let Some(path) = named.map(PathBuf::from).filter(|path| !path.exists()) else { return Ok(None) };
    let free = [overrides, &[(COSTS.to_owned(), NONE.to_owned())]].concat();
    let plan = planner::plan(scenario, program.stack.as_ref(), variant, 0, &free)?;
    ensure!(
        sim::stack::program_roles(&plan.settings).next().is_some(),
        "a cost profile is for roles that run programs, and `{}` has none",
        plan.scenario
    );
    if !program.common.quiet {
        eprintln!("measuring the CPU time of programs in a run without faults, for {} …", path.display());
    }
    match measure(program, plan, interrupted)? {
        _ if interrupted.load(Ordering::Relaxed) => return Ok(Some(Exit::Interrupted)),
        Ok(profile) => drop(profile.keep(&path)?),
        Err(why) => {
            eprintln!("error: costs can't be measured, since the system doesn't work without faults: {why}");
            return Ok(Some(Exit::NothingRan));
        }
    }
    Ok(None)
}

/// `plan` with the measured costs of its requests, if they can be measured. Starts stay free, since they overload nobody.
pub(crate) fn charged(program: &Program, plan: &Plan, interrupted: &Arc<AtomicBool>) -> Result<Option<Plan>> {
    let Ok(profile) = measure(program, plan.clone(), interrupted)? else { return Ok(None) };
    let mut plan = plan.clone();
    profile.without_starts().apply(&mut plan.settings);
    Ok((!interrupted.load(Ordering::Relaxed)).then_some(plan))
}

/// The costs in a run of `plan` without its faults, or why that served nobody.
fn measure(
    program: &Program,
    mut plan: Plan,
    interrupted: &Arc<AtomicBool>,
) -> Result<Result<Profile, String>> {
    plan.faults.clear();
    plan.settings.retain(|name, _| {
        name.rsplit_once('.').is_none_or(|(_, key)| key != COST && !key.ends_with("-during"))
    });
    plan.drain_ns = plan.drain_ns.min(1_000_000_000);
    let (mut measurement, report) = metered(program, &plan, interrupted, |enough| enough)?;
    let has_users =
        plan.workload.rate_per_s > 0.0 && sim::description::Workload::of(&plan.settings).has_users();
    let has_failed = report.is_error || report.cut_off.is_none() && has_users;
    if let Some(why) = report.nothing_served.filter(|_| has_failed) {
        return Ok(Err(why));
    }
    if let Some(warming) = measurement.warming(&plan) {
        measurement.warm_with(metered(program, &warming, interrupted, |enough| enough.warming(&warming))?.0);
    }
    Ok(Ok(Profile(measurement.profile())))
}

/// Runs `plan` until enough of it is measured.
fn metered(
    program: &Program,
    plan: &Plan,
    interrupted: &Arc<AtomicBool>,
    adjust: impl FnOnce(Enough) -> Enough,
) -> Result<(Measurement, RunReport)> {
    let (meter, stop) = (Meter::detailed(), Arc::new(AtomicBool::new(false)));
    let enough = adjust(Enough::new(meter.clone(), interrupted.clone(), stop.clone()));
    let options = Options {
        observers: vec![Box::new(meter.clone()), Box::new(enough)],
        limits: Limits { stop: Some(stop), ..Limits::default() },
        ..Options::default()
    };
    let report = runner::run(plan, &program.stack, options)?;
    Ok((meter.finish(plan), report))
}

/// Names the role of `plan` that has computed so much for free that a real one might be overloaded.
pub(crate) fn free_computing(plan: &Plan, meter: &Meter) -> Option<String> {
    let measurement = meter.finish(plan);
    let (role, cpu_ns, span_ns) = measurement.busiest()?;
    let is_free = !plan.settings.contains_key(&format!("{role}.{COST}"));
    (is_free && cpu_ns >= NOTICEABLE_NS.max(span_ns / TRIES))
        .then(|| format!("{role} computed for {} in {} of simulated time", length(cpu_ns), length(span_ns)))
}
