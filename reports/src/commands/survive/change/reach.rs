//! How much of a change runs, for `record --from` and `survive --from`.

use super::versions::{Versions, read};
use crate::commands::survive::{SurviveArgs, open, say, say_notes};
use crate::exit::Exit;
use crate::program::Program;
use crate::survive::reach::text;
use anyhow::Result;
use import::change::Comparison;
use judge::change::Confinement;
use serde_json::json;
use sim::plan::Plan;
use sim::text::harmless;
use survive::reach::{Extent, Reach};
use survive::system::System;

const MEASURING: &str = "measuring which changed lines the requests run …";

pub(super) fn measure(program: &Program, system: &System<'_>, old: &Plan, comparison: &Comparison) -> Reach {
    system.reach(old, comparison, Extent::Whole, || say(program, MEASURING))
}

/// The requests that run changed code, if nothing else differs. Measures the `reach` for that, before the stages.
pub(super) fn confine(
    program: &Program,
    arguments: &SurviveArgs,
    system: &System<'_>,
    ([old, new], comparison): (&[Plan; 2], &Comparison),
    reach: &mut Option<Reach>,
) -> Option<Confinement> {
    // All shards must have the same stages, and only the last one measures.
    (arguments.campaign.shard.is_none() && !comparison.change.lacks_smoke_test).then_some(())?;
    let reach = reach.insert(measure(program, system, old, comparison));
    let old = import::change::with_own_secrets(old.clone(), new);
    survive::worse::confinement([&old, new], comparison, reach)
}

/// `record --from`. `keep` gets the result as a line of JSON.
pub(in crate::commands::survive) fn list(
    program: &Program,
    arguments: &SurviveArgs,
    from: &str,
    keep: impl FnOnce(&str) -> Result<()>,
) -> Result<Exit> {
    // The old version's files last as long as its checkout.
    let Versions { origin, new, comparison, checkout: _checkout, .. } = read(program, arguments, from)?;
    let Some(opened) = open(program, arguments, new)? else { return Ok(Exit::NothingRan) };
    let reach =
        opened.system.reach(&origin.plans[0], &comparison, Extent::UntilCovered, || say(program, MEASURING));
    if opened.is_stopped() {
        return Ok(opened.stopped());
    }
    comparison.unapplied.iter().for_each(|part| say(program, &harmless(&format!("not applied: {part}"))));
    let mut line = json!(reach);
    line["v"] = json!(1);
    line["type"] = json!("reach");
    if program.json() {
        println!("{line}");
    } else {
        for request in &reach.failed {
            let file = request.file.as_ref().map(|file| format!(" of {file}")).unwrap_or_default();
            let place = request.line.map(|line| format!(" in line {line}{file}")).unwrap_or_default();
            let why = request.why.as_deref().unwrap_or_default();
            println!("{}", harmless(&format!("FAILS  {}{place}: {why}", request.operation)));
        }
        match reach.headline() {
            Some(headline) => print!("{} {headline}\n{}", Reach::QUESTION, text(&reach, true)),
            None => println!("the change from {from} has no line of code to measure"),
        }
        // Offered requests stay last, since they are pasted.
        if reach.failed.is_empty()
            && reach.error.is_none()
            && reach.unreached.is_empty()
            && reach.one_sided.is_empty()
        {
            println!("\nNo recorded request fails. Next: `survive` with the same `--from` tests the rollout");
        }
    }
    keep(&format!("{line}\n"))?;
    if reach.error.is_some() {
        say_notes(program, &opened.notes());
        eprintln!(
            "error: nothing is measured\nnext: `record` without `--from` shows whether the system works"
        );
        return Ok(Exit::NothingRan);
    }
    let shortfall = reach.shortfall(&comparison.change).inspect(|why| eprintln!("error: {why}"));
    Ok(if shortfall.is_none() && reach.failed.is_empty() { Exit::Success } else { Exit::Violation })
}
