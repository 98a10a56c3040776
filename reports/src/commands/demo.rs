//! `hogwash` without a verb: the demonstration.

use super::run::Watched;
use super::show;
use crate::exit::Exit;
use crate::program::Program;
use crate::run::conclusion::{self, RunVerdict};
use crate::run::reproduce::Reproduce;
use crate::terminal::coloured;
use anyhow::Result;
use render::terminal::Paint;
use scenarios::expectation::Judgement;
use scenarios::runner::Until;
use scenarios::{describe, library, planner};

const SCENARIO: &str = "correlated/shared-power-loss";
const VARIANT: &str = "unsafe-acks";

/// Three replicas lose their shared power feed, first with safe settings and then acknowledging from memory.
/// Succeeds if both runs are as the scenario expects.
pub(crate) fn demo(program: &Program) -> Result<Exit> {
    let scenario = library::find(SCENARIO, program.stack.as_ref())?;
    let paint = Paint(coloured(program.common.color, &std::io::stdout()));
    let draw = |variant| planner::plan(&scenario, program.stack.as_ref(), variant, 0, &[]);
    let plans = [draw(None)?, draw(Some(VARIANT))?];
    if !program.json() {
        println!("{}", paint.strong("Three queue replicas on one power feed lose it, twice:"));
        let faults = plans[0].faults.iter().map(describe::fault);
        faults.flat_map(|fault| conclusion::lines_of("fault", &fault)).for_each(|line| println!("{line}"));
    }
    let mut exit = Exit::Success;
    let mut last = None;
    for plan in plans {
        let watched = Watched::run(program, &plan, false, Until::Ended, None)?;
        let reproduce = Reproduce::of(program, &plan, None, watched.report.stored.as_ref());
        if program.json() || program.common.verbose > 0 {
            show::run(program, &watched.shown(&reproduce));
        } else {
            let with = if plan.variant.is_some() { "without fsync" } else { "with fsync" };
            let outcome = RunVerdict::of(&watched.report.laws).painted(paint);
            println!("  {with:15}{}: {outcome}", conclusion::lost(&watched.happened));
        }
        if watched.report.has(Judgement::Unexpected) || watched.report.has(Judgement::Missing) {
            exit = Exit::Violation;
        }
        last = Some((watched, reproduce));
    }
    if let (Some((watched, reproduce)), false) = (last, program.json()) {
        conclusion::replicas(&watched.sharing).iter().for_each(|line| println!("{line}"));
        show::ways_out(program, &watched.report, &reproduce);
    }
    Ok(exit)
}
