//! Shows the shards of a survey as one.

use super::{Files, despite, judge, show};
use crate::cli::MergeArgs;
use crate::exit::Exit;
use crate::program::Program;
use crate::survive::{Rollout, Survey};
use anyhow::{Result, anyhow};
use survive::shards::Found;

/// `hogwash merge`, for the shards of a survey. One that is lost hides no finding of the others.
pub(crate) fn merge(program: &Program, arguments: &MergeArgs, found: Found) -> Result<Exit> {
    let (whole, lack) = found.join()?;
    let flags = arguments.campaign();
    let files = Files::new([&arguments.json, &arguments.markdown, &arguments.html], &flags);
    files.make_folders()?;
    let rollout = whole.change.as_ref().map(Rollout::of);
    let survey = Survey::of(
        &whole.plan,
        &whole.start,
        &whole.answers,
        whole.questions(),
        &whole.about,
        program.call(),
    );
    let mut survey = rollout.iter().fold(survey, Survey::with);
    survey.lost = &whole.lost;
    let unwritten = show(program, &files, &survey);
    let lack =
        lack.filter(|_| !arguments.partial).map(|why| anyhow!("{why}; `--partial` merges what is there"));
    Ok(despite(judge(&survey, rollout.is_none(), arguments.strict), unwritten.into_iter().chain(lack)))
}
