//! `fuzz` on an API with a worker. Its batches only visit pages, so a survey follows the work instead.

use super::{SurviveArgs, say, survive};
use crate::cli::FuzzArgs;
use crate::compose;
use crate::entry::Entry;
use crate::exit::Exit;
use crate::program::Program;
use anyhow::Result;
use import::{Project, Selection};
use sim::text::{harmless, quoted};
use std::path::Path;

/// The survey that `arguments` stand for; `None` if they are for a batch.
pub(crate) fn survey(program: &Program, arguments: &FuzzArgs) -> Option<Result<Exit>> {
    let [word] = &compose::with_declared(&arguments.scenarios)[..] else { return None };
    let has_client = arguments
        .set
        .iter()
        .any(|(key, _)| [sim::description::Workload::KEY, "workload.pages"].contains(&key.as_str()));
    (arguments.program.is_empty() && compose::is_file(word) && !has_client).then_some(())?;
    // The command that follows says what is wrong with the files, and has their notes.
    let entry = Entry::quietly(program, Path::new(word), &arguments.compose).ok()?.0;
    let selection = Selection { tests_cluster: true, follows_messages: true, ..entry.selection(program) };
    let workers = Project::read(&entry.system, &selection).ok()?.workers_behind_requests().join(", ");
    let about = harmless(&format!(
        "requests may leave work for {}",
        Some(workers).filter(|names| !names.is_empty())?
    ));
    if is_for_batch(arguments) {
        let (call, word) = (program.call(), quoted(word));
        eprintln!(
            "warning: {about}, and a batch with these flags doesn't follow it: `{call} test {word}` does"
        );
        return None;
    }
    let seed = arguments.seed_from_commit.as_deref().map(scenarios::fuzz::seed_of_commit).transpose().ok()?;
    say(
        program,
        &format!("{about}, so hogwash follows it in a survey, as `{} survive` does", program.call()),
    );
    let (set, compose, campaign) =
        (arguments.set.clone(), arguments.compose.clone(), arguments.campaign.clone());
    let (system, seed, errors_for) = (word.clone(), seed.unwrap_or(arguments.base), arguments.errors_for);
    Some(survive(
        program,
        &SurviveArgs { system, seed, set, errors_for, compose, campaign, ..SurviveArgs::default() },
    ))
}

/// Whether a flag has no meaning for a survey.
fn is_for_batch(arguments: &FuzzArgs) -> bool {
    let FuzzArgs { sweep, around, stalls, check_determinism, require_coverage, .. } = arguments;
    [sweep, around, stalls, check_determinism, require_coverage].contains(&&true)
        || arguments.seeds != FuzzArgs::default().seeds
        || !arguments.exclude.is_empty()
        || arguments.variant.is_some()
        || arguments.publish.is_some()
}
