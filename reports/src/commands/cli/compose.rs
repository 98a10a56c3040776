//! The flags of `review`, and what the flags of a system mean to the importers.

use super::ComposeArgs;
use clap::Args;
use import::{ProjectFile, Selection};
use std::path::PathBuf;

/// `review`.
#[derive(Clone, Debug, Args)]
#[non_exhaustive]
pub struct ReviewArgs {
    /// The review: a .toml file, the built-in `queue` or `region`, Kubernetes manifests, a compose file, their folder, or a cluster's scenario
    #[arg(default_value = ".")]
    pub file: PathBuf,
    /// Seeds per event; more give narrower intervals [default: the file's, or as many as decide the claims; 12 with stand-ins, and 3 with an application's programs]
    #[arg(long, value_parser = clap::value_parser!(u64).range(1..=1_000_000))]
    pub seeds: Option<u64>,
    /// For a deployed system: claims, rates, dependencies, entrances and records in this .toml file
    #[arg(long, value_name = "FILE")]
    pub inputs: Option<PathBuf>,
    /// For a deployed system: replace guesses by this .toml file, incident log, history of deployments or survey's JSON
    #[arg(long, value_name = "FILE")]
    pub frequencies: Option<PathBuf>,
    /// The flags of all searches.
    #[command(flatten)]
    pub campaign: super::CampaignArgs,
    /// Flags for a deployed system.
    #[command(flatten)]
    pub compose: ComposeArgs,
}

impl ComposeArgs {
    /// Whether a container engine may run the Dockerfiles. On the host, only `--build` runs them.
    pub(crate) fn may_build(&self) -> bool {
        self.build || self.wants_build && !self.no_build
    }

    /// What these flags and `file` choose of a project. No image gets hogwash's `own_files`.
    pub(crate) fn selection(&self, own_files: &[PathBuf], file: Option<&ProjectFile>) -> Selection {
        let Self { files, dockerfile, profile, without, hosts, zones, .. } = self.clone();
        let own_files = own_files.iter().cloned().chain(file.into_iter().flat_map(ProjectFile::own_files));
        let own_files = own_files.filter_map(|path| path.canonicalize().ok()).collect();
        Selection {
            files,
            dockerfiles: dockerfile,
            own_files,
            profile,
            without,
            hosts,
            zones,
            file: file.cloned(),
            ..Selection::default()
        }
    }
}
