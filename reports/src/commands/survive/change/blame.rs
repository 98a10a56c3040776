//! Names the setting for which a stage fails, by rehearsing that stage without it.

use super::versions::Origin;
use super::{Opened, SurviveArgs, say, stages};
use crate::program::Program;
use anyhow::Result;
use import::change::Comparison;
use sim::plan::Plan;
use survive::answer::Answer;
use survive::rollout::Whole;
use survive::system::System;
use survive::worse::Parts;

/// The most changed settings that are listed if none is the cause alone.
const SHOWN_MAX: usize = 3;

/// Changed code has its stack and its statements to show for it, and many more parts to take back.
pub(super) fn is_due(arguments: &SurviveArgs, system: &System<'_>, whole: &Whole) -> bool {
    let change = &whole.staged.change;
    let has_code =
        whole.reach.as_ref().is_some_and(|reach| reach.lines > 0) || change.added_migrations.is_some();
    change.asks_worse && !has_code && !arguments.no_lines && !system.is_late() && !system.is_stopped()
}

/// Adds that setting to the first of the stages' `answers` that fails, and to those with its cause.
pub(super) fn add(
    program: &Program,
    opened: &Opened<'_>,
    (origin, comparison): (&Origin, &Comparison),
    answers: &mut [Answer],
) -> Result<()> {
    let failure = answers.iter().find_map(|answer| {
        let broken = answer.broken.iter().find(|broken| broken.severity().fails())?;
        Some((answer.id.clone(), broken.cause.clone()))
    });
    let Some((id, cause)) = failure else { return Ok(()) };
    let scratch = tempfile::tempdir()?;
    let cures = |plan: Plan| {
        say(program, "taking a part of the change back …");
        // Half of a change may be no valid system.
        let Ok(mut partial) = origin.compared_with(plan, comparison) else { return Ok(false) };
        partial.change.only = vec![id.clone()];
        Ok(!partial.change.has_effect()
            || stages::ask_quietly(program, &opened.system, &partial)?
                .rehearsal()
                .passes(&id, &partial.change))
    };
    let old = import::change::with_own_secrets(origin.plans[0].clone(), &origin.plans[1]);
    let plans = [&old, &origin.plans[1]];
    let parts = Parts::of(plans, comparison);
    let latest = opened.system.store.find("latest");
    let blamed = parts.blame(plans, scratch.path(), cures);
    latest.iter().for_each(|run| drop(run.make_latest()));
    let words = match blamed? {
        Some((words, _)) => vec![words],
        None => {
            let all = Some(parts.words(plans)).filter(|all| all.len() <= SHOWN_MAX).unwrap_or_default();
            all.iter().map(|words| format!("{words}; not shown to be the cause")).collect()
        }
    };
    for broken in answers.iter_mut().flat_map(|answer| &mut answer.broken).filter(|one| one.cause == cause) {
        broken.blame(&words);
    }
    Ok(())
}
