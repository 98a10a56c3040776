//! The files that a survey reads and writes.

use super::SurviveArgs;
use crate::cli::CampaignArgs;
use crate::commands::outputs;
use crate::survive::{Survey, forms, markdown, page};
use anyhow::{Context, Result};
use std::path::{Path, PathBuf};
use survive::answer::Answer;
use survive::baseline;

/// The answers in the baseline, if that has any.
pub(super) fn before(flags: &CampaignArgs) -> Result<Option<Vec<Answer>>> {
    let answers = flags.known.survey.as_deref().map(baseline::read).transpose();
    answers.context("the baseline has a line that no survey wrote")
}

/// Writes a survey as text.
type Form = fn(&Survey<'_>) -> String;

/// The files to write.
pub(super) struct Files<'a> {
    /// Those that only a survey has.
    own: Vec<(&'a Path, Form)>,
    pub(super) flags: &'a CampaignArgs,
}

impl<'a> Files<'a> {
    /// With those of the flags for JSON, Markdown and HTML.
    pub(super) fn new(paths: [&'a Option<PathBuf>; 3], flags: &'a CampaignArgs) -> Self {
        let forms: [Form; 3] = [forms::json_lines, markdown::markdown, page::html];
        let own = paths.into_iter().zip(forms).filter_map(|(path, form)| Some((path.as_deref()?, form)));
        Self { own: own.collect(), flags }
    }

    pub(super) fn of(arguments: &'a SurviveArgs) -> Self {
        Self::new([&arguments.json, &arguments.markdown, &arguments.html], &arguments.campaign)
    }

    /// Makes their folders now, since an error after the survey would waste it.
    pub(super) fn make_folders(&self) -> Result<()> {
        self.own.iter().try_for_each(|(path, _)| outputs::make_folder(path))
    }

    /// Writes those of its own that can be written, and returns the errors of the others.
    pub(super) fn write(&self, survey: &Survey<'_>) -> Vec<anyhow::Error> {
        let write = |(path, form): &(&Path, Form)| {
            std::fs::write(path, form(survey)).with_context(|| outputs::cannot(path)).err()
        };
        self.own.iter().filter_map(write).collect()
    }
}

/// All that a survey may write beside its store. That is no input of the system, even in a folder that it mounts.
pub(super) fn written(arguments: &SurviveArgs) -> impl Iterator<Item = &Path> {
    let own = Files::of(arguments).own.into_iter().map(|(path, _)| path);
    own.chain(outputs::paths(&arguments.campaign)).chain(arguments.costs.as_deref().map(Path::new))
}
