//! `hogwash merge`: merges the shards of a batch, a sweep, a survey or a review.

use super::{fuzz, outputs};
use crate::batch::remote;
use crate::cli::MergeArgs;
use crate::exit::Exit;
use crate::program::Program;
use crate::run::reproduce::Started;
use anyhow::{Context as _, Result};
use scenarios::fuzz::{MergeError, merge as shards, sweep};
use scenarios::store::Store;
use sim::text::counted;

pub(crate) fn merge(program: &Program, arguments: &MergeArgs) -> Result<Exit> {
    let stores = (1..).zip(&arguments.stores).map(|(number, store)| at_hand(program, number, store));
    let mut stores = stores.collect::<Result<Vec<Store>>>()?;
    // A shard that was lost before its start has no folder.
    if arguments.partial && stores.iter().any(|store| store.folder().exists()) {
        for lost in stores.extract_if(.., |store| !store.folder().exists()) {
            eprintln!("note: `{}` is missing", lost.folder().display());
        }
    }
    let flags = &arguments.campaign();
    outputs::paths(flags).try_for_each(outputs::make_folder)?;
    if let Some(merged) = super::applications::merge(program, arguments, &stores) {
        return merged;
    }
    arguments.refuse_files_of_surveys()?;
    let sweep = arguments.batch.as_deref().unwrap_or_default();
    let has_sweep = sweep::is_kept(&stores, sweep);
    let (merged, sweeps) = match shards(&stores, arguments.batch.as_deref(), arguments.partial) {
        Err(MergeError::Nothing(_) | MergeError::Unknown { .. }) if has_sweep => {
            sweep::merge(&stores, sweep, arguments.partial)?
        }
        merged => {
            if has_sweep {
                eprintln!("note: these folders have a sweep too, which `--batch sweep` merges");
            }
            (merged?, Vec::new())
        }
    };
    if merged.summary.timed_out {
        eprintln!("note: some shards are missing or unfinished");
    }
    if merged.builds_differ {
        eprintln!("note: different builds of this version ran these shards");
    }
    for (shard, there, runs) in &merged.shards {
        if there < runs {
            eprintln!("note: shard {shard} has {there} of {}", counted(*runs, "run"));
        }
    }
    let name = arguments.batch.as_deref();
    let started = Started::find(&stores, name);
    let how = fuzz::Finish {
        stores: &stores,
        name,
        flags,
        started: &started,
        left: merged.missing,
        is_capped: false,
        all_marks: arguments.require_coverage,
        sweeps: &sweeps,
    };
    let finished = fuzz::finish(program, &merged.summary, &how)?;
    Ok(fuzz::exit(program, &merged.summary, &how, &finished))
}

/// The store, or its download if it is a URL. The download is kept, so that its runs can be replayed.
fn at_hand(program: &Program, number: usize, store: &str) -> Result<Store> {
    if !remote::is_url(store) {
        return Ok(Store::new(store));
    }
    let folder = program.common.store.join(remote::FETCHED).join(number.to_string());
    if folder.exists() {
        std::fs::remove_dir_all(&folder).with_context(|| format!("cannot remove `{}`", folder.display()))?;
    }
    remote::fetch(store, &folder)?;
    Ok(Store::new(folder))
}
