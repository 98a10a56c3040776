//! Makes the upgrade of a rehearsal, and asks its stages.

use super::super::{SurviveArgs, answers, say};
use crate::program::Program;
use anyhow::Result;
use import::change::Comparison;
use judge::change::{Change, Confinement, avoid};
use scenarios::fuzz::Shard;
use sim::plan::Plan;
use sim::text::harmless;
use std::time::Duration;
use survive::change::{Staged, unsafe_stages};
use survive::journal::Journal;
use survive::start::Start;
use survive::system::System;

/// The upgrade starts the system several times, so it may take longer than a survey's run.
const CPU_MAX: Duration = Duration::from_secs(3600);

/// What one call has got.
#[derive(Default)]
pub(crate) struct Asked {
    pub(crate) staged: Staged,
    /// Keeps its answers until the whole command has ended.
    pub(crate) journal: Option<Journal>,
    /// Why stages are left, and what gets their answers.
    pub(crate) left: Option<String>,
}

fn rehearsing<'a>(program: &Program, system: &System<'a>, plan: &Plan, change: &Change) -> System<'a> {
    let mut system = system.rehearsing(plan, change);
    system.budget.cpu = program.common.cpu_limit.unwrap_or(CPU_MAX);
    system
}

/// Asks the stages that the change names, and neither shows nor keeps their answers.
pub(super) fn ask_quietly(
    program: &Program,
    system: &System<'_>,
    Comparison { plan, change, .. }: &Comparison,
) -> Result<Staged> {
    let mut system = rehearsing(program, system, plan, change);
    let mut staged = Staged::new(change, system.upgrade(&|_| {})?);
    avoid(&mut system.plan, unsafe_stages(&staged.answers));
    let (answers, error) =
        system.ask(&staged.questions(Shard::default()), Vec::new(), &Start::default(), &|_| {});
    staged.add(answers);
    error.map_or(Ok(staged), Err)
}

/// If the versions do the same, `confine` may tell which requests run changed code.
pub(crate) fn ask(
    program: &Program,
    arguments: &SurviveArgs,
    system: &System<'_>,
    Comparison { plan, change, .. }: &Comparison,
    confine: impl FnOnce() -> Option<Confinement>,
) -> Result<Asked> {
    if !change.has_effect() {
        return Ok(Asked::default());
    }
    let mut system = rehearsing(program, system, plan, change);
    let upgrade = system.upgrade(&|line| say(program, &harmless(line)))?;
    let mut staged = Staged::new(change, upgrade);
    if let Some(confinement) = staged.is_alike().then(confine).flatten() {
        staged.confine(&confinement);
    }
    let start = Start::default();
    let journal =
        answers::journal(program, arguments, &system.plan, "").with_programs(system.studied.programs());
    let journal = answers::resumed(program, arguments, &start, journal);
    // A survey has dealt the whole rehearsal to one of its shards.
    let shard = arguments.campaign.shard.filter(|_| arguments.from.is_some()).unwrap_or_default();
    let mut asked = Vec::new();
    let mut left = None;
    // A partial rollout that fails leads to the stages of another order.
    while let Some(questions) = Some(staged.questions(shard)).filter(|next| *next != asked && left.is_none())
    {
        avoid(&mut system.plan, unsafe_stages(&staged.answers));
        let got = answers::ask(program, arguments, &system, &questions, &start, &journal, &staged.answers)?;
        left = got.left(&system, arguments, &questions);
        got.error.map_or(Ok(()), Err)?;
        staged.add(got.answers);
        asked = questions;
    }
    Ok(Asked { staged, journal: Some(journal), left })
}
