//! What a survey does for those who fix its findings: it looks for their lines, and checks a fix.

use super::{SurviveArgs, say};
use crate::exit::Exit;
use crate::program::Program;
use std::path::{Path, PathBuf};
use survive::answer::Answer;
use survive::question::Question;
use survive::story::Story;
use survive::system::System;
use survive::{check, finding};

/// The folder with the sources of the system that `file` describes.
pub(super) fn project(file: Option<&Path>) -> PathBuf {
    let folder = file.and_then(|file| if file.is_dir() { Some(file) } else { file.parent() });
    Path::new(".").join(folder.unwrap_or(Path::new("")))
}

/// Gives the stories of `answers` their lines, and stores them. `file` describes the system.
pub(super) fn locate(
    program: &Program,
    arguments: &SurviveArgs,
    system: &System<'_>,
    file: Option<&Path>,
    answers: &mut [Answer],
) {
    if !arguments.no_lines
        && finding::findings(answers)
            .iter()
            .any(|finding| finding.story.as_ref().is_some_and(Story::has_calls))
    {
        say(program, "looking for the lines of code in a second run …");
        system.locate(answers, &project(file));
    }
    system.keep_stories(answers);
}

/// `exit`, unless a check would pass without having tested its cause, or although that still shows.
pub(super) fn checked(exit: Exit, arguments: &SurviveArgs, asked: &[Question], answers: &[Answer]) -> Exit {
    if exit != Exit::Success || arguments.check.is_empty() {
        return exit;
    }
    if answers.iter().any(Answer::has_failed) {
        return Exit::Violation;
    }
    let untested = arguments.check.iter().find(|name| !check::is_tested(asked, answers, name));
    untested.filter(|_| arguments.campaign.shard.is_none()).map_or(exit, |name| {
        eprintln!("error: the fix isn't checked, since `{name}` wasn't tested: its requests must still work, and be seen");
        Exit::NothingRan
    })
}
