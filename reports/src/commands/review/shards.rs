//! Splits the runs of a review over several hosts. Their merge is the same review, which finds its runs made.

use super::folder;
use crate::cli::{ApplicationVerb, CampaignArgs, Cli, ComposeArgs, MergeArgs, ReviewArgs, Verb};
use crate::commands::outputs;
use crate::commands::survive::say;
use crate::exit::Exit;
use crate::finding::{Report, incomplete};
use crate::junit::{Case, CaseResult, Suite};
use crate::program::Program;
use anyhow::{Context as _, Result, bail, ensure};
use clap::Parser as _;
use scenarios::campaign::{Journal, Shard};
use scenarios::store::Store;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

/// What a shard leaves beside the journal of its runs.
#[derive(Serialize, Deserialize)]
struct Part {
    shard: Shard,
    /// Its command line.
    arguments: Vec<String>,
}

const PART: &str = "shard.json";

/// The items of `shard` among `all`.
pub(super) fn share<T>(shard: Shard, all: impl IntoIterator<Item = T>) -> impl Iterator<Item = T> {
    (0..).zip(all).filter(move |(index, _)| shard.owns(*index)).map(|(_, item)| item)
}

/// Ends `shard`, whose runs may have had `trouble`. No claim has a verdict without those of the others.
pub(super) fn end(
    program: &Program,
    flags: &CampaignArgs,
    shard: Shard,
    trouble: Option<Exit>,
) -> Result<Exit> {
    let (path, arguments) = (folder(program).join(PART), std::env::args().collect());
    std::fs::write(&path, serde_json::to_string(&Part { shard, arguments })?)
        .with_context(|| outputs::cannot(&path))?;
    let why = format!("shard {shard} has only a part of the runs, and `merge` judges the claims");
    say(program, &why);
    let case = Case::new("shards", &format!("shard {shard}"), CaseResult::Skipped(why.clone()));
    let report = Report {
        title: "hogwash review".to_owned(),
        incompleteness: Some(incomplete("review", &why)),
        suites: vec![Suite::of("shards", [case])],
        ..Report::default()
    };
    let exit = if crate::interrupt::has_come() { Some(Exit::Interrupted) } else { trouble };
    Ok(outputs::despite(exit.unwrap_or(Exit::Success), outputs::write(program, flags, report)))
}

/// `hogwash merge`, for the shards of a review. It makes the runs that they lack. `None` if `stores` have no such shard.
pub(crate) fn merge(program: &Program, arguments: &MergeArgs, stores: &[Store]) -> Result<Option<Exit>> {
    let (mut parts, mut journals) = (Vec::new(), BTreeMap::<PathBuf, Vec<PathBuf>>::new());
    for own in stores.iter().map(|store| store.folder().join(super::FOLDER)) {
        let Ok(bytes) = std::fs::read(own.join(PART)) else { continue };
        let part = serde_json::from_slice::<Part>(&bytes);
        parts
            .push(part.with_context(|| format!("`{}` isn't a shard of a review", own.join(PART).display()))?);
        for path in Journal::all(&own) {
            journals
                .entry(folder(program).join(path.file_name().unwrap_or_default()))
                .or_default()
                .push(path);
        }
    }
    let Some(first) = parts.first() else { return Ok(None) };
    arguments.refuse_files_of_surveys()?;
    let Ok(Cli { verb: Some(Verb::Application(ApplicationVerb::Review(review))), .. }) =
        Cli::try_parse_from(&first.arguments)
    else {
        bail!("shard {} has no command line of a review by this version of hogwash", first.shard)
    };
    let there = BTreeSet::from_iter(parts.iter().map(|part| part.shard));
    if let Some(lost) = first.shard.all().find(|shard| !there.contains(shard)) {
        ensure!(arguments.partial, "shard {lost} is missing; with `--partial`, the merge makes its runs");
    }
    journals.iter().try_for_each(|(path, others)| Journal::join(path, others))?;
    let mut campaign = CampaignArgs { baseline: review.campaign.baseline.clone(), ..arguments.campaign() };
    outputs::prepare(program, &mut campaign)?;
    // A store may be a stranger's, so it can't allow a build on this host.
    let compose = ComposeArgs { build: false, ..review.compose.clone() };
    super::review(program, &ReviewArgs { campaign, compose, ..review }).map(Some)
}
