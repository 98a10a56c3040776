//! The files that a survey reads and writes.

use super::SurviveArgs;
use crate::cli::CampaignArgs;
use crate::forms::scanning::{code_quality, sarif};
use crate::survive::{Survey, forms, markdown, page, scanning};
use anyhow::{Context, Result, ensure};
use std::path::{Path, PathBuf};
use survive::answer::Answer;
use survive::baseline;

pub(super) fn read_baseline(path: &Path) -> Result<Vec<Answer>> {
    let file = path.display();
    let bytes = std::fs::read(path)
        .with_context(|| format!("the baseline `{file}` can't be read; `survive --json {file}` writes it"))?;
    baseline::read(&sim::encoding::lines(&bytes))
        .with_context(|| format!("`{file}` isn't a file that `survive --json` wrote"))
}

/// Writes a survey as text.
pub(super) type Form = fn(&Survey<'_>) -> String;

/// The files to write.
pub(super) type Files<'a> = Vec<(&'a Path, Form)>;

/// Those of the flags for JSON, Markdown, JUnit, HTML, SARIF and Code Quality.
pub(super) fn files(paths: [&Option<PathBuf>; 6]) -> Files<'_> {
    let forms: [Form; 6] = [
        forms::json_lines,
        markdown::markdown,
        forms::junit,
        page::html,
        |survey| sarif(&scanning::findings(survey)),
        |survey| code_quality(&scanning::findings(survey)),
    ];
    paths.into_iter().zip(forms).filter_map(|(path, form)| Some((path.as_deref()?, form))).collect()
}

pub(super) fn files_of(arguments: &SurviveArgs) -> Files<'_> {
    let SurviveArgs {
        json, markdown, html, campaign: CampaignArgs { junit, sarif, code_quality, .. }, ..
    } = arguments;
    let adopted = arguments.campaign.adopt.as_deref().map(|path| (path, forms::json_lines as Form));
    files([json, markdown, junit, html, sarif, code_quality]).into_iter().chain(adopted).collect()
}

/// All that a survey may write beside its store. That is no input of the system, even in a folder that it mounts.
pub(super) fn written(arguments: &SurviveArgs) -> impl Iterator<Item = &Path> {
    files_of(arguments).into_iter().map(|(path, _)| path).chain(arguments.costs.as_deref().map(Path::new))
}

/// Makes the folders of the files now, since an error after the survey would waste it.
pub(super) fn make_folders(files: &Files<'_>) -> Result<()> {
    files.iter().try_for_each(|(path, _)| {
        ensure!(!path.is_dir(), "`{}` is a folder: name a file", path.display());
        let made = path.parent().map_or(Ok(()), std::fs::create_dir_all);
        made.with_context(|| format!("`{}` can't be written", path.display()))
    })
}

/// Writes those that can be written, and returns the errors of the others.
pub(super) fn write_files(files: &Files<'_>, survey: &Survey<'_>) -> Vec<anyhow::Error> {
    let write = |(path, form): &(&Path, Form)| {
        std::fs::write(path, form(survey))
            .with_context(|| format!("`{}` can't be written", path.display()))
            .err()
    };
    files.iter().filter_map(write).collect()
}
