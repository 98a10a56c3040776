//! Shows the shards of a survey as one.

use super::{files, judge, make_folders, show};
use crate::cli::MergeArgs;
use crate::exit::Exit;
use crate::program::Program;
use crate::survive::Survey;
use anyhow::Result;
use survive::answer::Outcome;
use survive::shards::Part;

/// `hogwash merge`, for the shards of a survey.
pub(crate) fn merge(program: &Program, arguments: &MergeArgs, parts: Vec<Part>) -> Result<Exit> {
    let whole = Part::join(parts, arguments.partial)?;
    let files = files([&arguments.json, &arguments.markdown, &arguments.junit, &arguments.html]);
    make_folders(&files)?;
    let survey = Survey::of(
        &whole.plan,
        &whole.start,
        &whole.answers,
        whole.questions(),
        &whole.about,
        program.call(),
    );
    show(program, &files, &survey)?;
    let exit = judge(&survey, true);
    let is_weak = whole.answers.len() < whole.questions()
        || whole.answers.iter().any(|answer| answer.outcome == Outcome::Undecided);
    Ok(if exit == Exit::Success && arguments.strict && is_weak { Exit::Undecided } else { exit })
}
