//! Chooses the cost profile of a survey.

use super::SurviveArgs;
use anyhow::{Result, bail};
use scenarios::costs::{self, COSTS, NONE, Profile};
use scenarios::scenario::Scenario;
use std::path::PathBuf;
use survive::baseline;
use survive::costs::Source;

/// Where the profile comes from. It is taken out of `settings`, since the system first starts without it.
pub(super) fn source(
    scenario: &Scenario,
    arguments: &SurviveArgs,
    settings: &mut Vec<(String, String)>,
) -> Result<Source> {
    let named = arguments.costs.clone().or_else(|| costs::named(scenario, None, settings));
    if named.is_some() {
        settings.push((COSTS.to_owned(), NONE.to_owned()));
    }
    let of_baseline = || baseline::costs(arguments.campaign.known.survey.as_deref()?);
    Ok(match named.map(PathBuf::from) {
        Some(path) if path.as_os_str() == NONE => Source::None,
        Some(path) if path.as_os_str().is_empty() => bail!("`--costs` needs a file, or `{NONE}`"),
        Some(path) if path.exists() => {
            // An error after the system's start would waste that.
            Profile::read(&path)?;
            Source::File(path)
        }
        Some(path) => Source::File(path),
        None => match of_baseline() {
            Some(profile) => Source::Baseline(profile),
            None if arguments.campaign.shard.is_some() && arguments.from.is_none() => {
                bail!(
                    "shards must use one cost profile: add `--costs FILE` or `--set {COSTS}=FILE`, with a file that is committed or that all of them can write"
                )
            }
            None => Source::Store,
        },
    })
}
