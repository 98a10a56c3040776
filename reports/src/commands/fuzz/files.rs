//! The files that a batch or a sweep writes for CI.

use super::Finish;
use crate::cli::CampaignArgs;
use crate::forms::batch::Batch;
use crate::forms::scanning;
use anyhow::{Context as _, Result, ensure};
use std::path::Path;

/// Their paths.
pub(crate) struct Files<'a> {
    pub(crate) junit: Option<&'a Path>,
    pub(crate) sarif: Option<&'a Path>,
    pub(crate) code_quality: Option<&'a Path>,
    /// The new baseline.
    pub(crate) adopt: Option<&'a Path>,
}

impl<'a> Files<'a> {
    pub(super) fn of(CampaignArgs { junit, sarif, code_quality, adopt, .. }: &'a CampaignArgs) -> Self {
        let [junit, sarif, code_quality, adopt] = [junit, sarif, code_quality, adopt].map(Option::as_deref);
        Self { junit, sarif, code_quality, adopt }
    }

    /// Writes those that can be written, and returns the errors of the others. The JUnit file needs all its cases to be `added`.
    pub(super) fn write(
        &self,
        report: &mut Batch<'_>,
        added: std::io::Result<()>,
        how: &Finish<'_>,
    ) -> Vec<anyhow::Error> {
        let cannot = |path: &Path| format!("`{}` cannot be written", path.display());
        let write = |path: &Path, text: String| {
            let folder = path.parent().map_or(Ok(()), std::fs::create_dir_all);
            folder.and_then(|()| std::fs::write(path, text)).with_context(|| cannot(path))
        };
        let findings = report.findings(how.left, how.sweeps);
        // An interrupted batch would drop failures from the old file.
        let adopted = self.adopt.zip(how.started.baseline.as_ref()).filter(|_| !report.summary.interrupted);
        let results = [
            self.junit.map(|path| added.and_then(|()| report.write_junit()).with_context(|| cannot(path))),
            self.sarif.map(|path| write(path, scanning::sarif(&findings))),
            self.code_quality.map(|path| write(path, scanning::code_quality(&findings))),
            adopted.map(|(path, baseline)| write(path, baseline.text())),
        ];
        results.into_iter().flatten().filter_map(Result::err).collect()
    }
}

/// Refuses the flags that need findings, since a command's tests have verdicts in their place.
pub(super) fn refuse_for_tests(arguments: &CampaignArgs) -> Result<()> {
    let CampaignArgs { baseline, adopt, sarif, code_quality, .. } = arguments;
    let flags =
        [("--baseline", baseline), ("--adopt", adopt), ("--sarif", sarif), ("--code-quality", code_quality)];
    flags.iter().try_for_each(|(flag, path)| {
        ensure!(
            path.is_none(),
            "`{flag}` isn't for a test suite: `--junit` reports its tests, and `--skip` leaves one out"
        );
        Ok(())
    })
}
