//! Accounts for the changed programs that no request of a rehearsal passes.

use crate::commands::survive::{Opened, SurviveArgs, answers};
use crate::program::Program;
use anyhow::Result;
use invariants::books::Books;
use survive::rollout::Whole;

/// The books of those programs. Only the map tells a worker from an exporter, so the new version is started as for a survey.
pub(super) fn of_unused(
    program: &Program,
    arguments: &SurviveArgs,
    opened: &mut Opened<'_>,
    whole: &Whole,
) -> Result<Books> {
    let (shard, shards) = arguments.campaign.shard.unwrap_or_default().numbers();
    let unused = whole.unused();
    let of_unused = Books::of_unused(&opened.system.plan, unused.iter().cloned());
    if shard < shards || !opened.described.is_mapped || of_unused.close().is_some() {
        return Ok(Books::default());
    }
    let (plan, latest) = (opened.system.plan.clone(), opened.system.store.find("latest"));
    let start = opened.start(program, &answers::journal(program, arguments, &plan, ""))?;
    opened.system.plan = plan;
    latest.iter().for_each(|run| drop(run.make_latest()));
    Ok(match start {
        Ok(start) if !opened.is_stopped() => of_unused.with_work_in(&start.books),
        _ => of_unused,
    })
}
