//! What the store keeps of surveys beside their runs: the page of the last rehearsal, and how each finding is checked.
#![expect(clippy::disallowed_methods, reason = "the store is on the host")]

use super::{Survey, page};
use scenarios::store::Store;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

const FILE: &str = "rehearsal.html";
const CHECKS: &str = "checks.json";

/// By the ID of each finding that surveys with this `store` have had, the names that ask about its cause.
pub(crate) fn checks(store: &Path) -> BTreeMap<String, Vec<String>> {
    let bytes = std::fs::read(store.join(CHECKS)).unwrap_or_default();
    serde_json::from_slice(&bytes).unwrap_or_default()
}

fn add_checks(store: &Path, survey: &Survey<'_>) -> std::io::Result<()> {
    let (mut all, findings) = (checks(store), survey.findings());
    if findings.is_empty() {
        return Ok(());
    }
    all.extend(findings.iter().map(|finding| (finding.cause.key(), super::check_names(finding))));
    std::fs::create_dir_all(store)?;
    std::fs::write(store.join(CHECKS), serde_json::to_vec(&all)?)
}

/// Writes to the folder `store`. Returns the path of the page, if `survey` is a rehearsal.
pub(crate) fn write(store: &Path, survey: &Survey<'_>) -> std::io::Result<Option<PathBuf>> {
    if survey.rollout.is_none() {
        return add_checks(store, survey).map(|()| None);
    }
    let path = store.join(FILE);
    std::fs::create_dir_all(store)?;
    std::fs::write(&path, page::html(survey))?;
    Ok(Some(path))
}

/// That page, unless a run has ended since.
pub(crate) fn latest(store: &Path) -> Option<PathBuf> {
    let written = |path: &Path| path.metadata().and_then(|file| file.modified()).ok();
    let (path, run) = (store.join(FILE), Store::new(store).find("latest").ok());
    let run = run.and_then(|run| written(&run.summary_path()));
    (Some(written(&path)?) >= run).then_some(path)
}
