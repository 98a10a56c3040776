//! Flags for compose files.

use clap::Args;
use import::{Charts, Images, Project, Selection};
use std::path::{Path, PathBuf};

/// Flags for compose files.
#[derive(Clone, Debug, Default, Args)]
#[command(next_help_heading = "Compose files and manifests")]
pub struct ComposeArgs {
    /// Build the images with Docker or Podman; without these, run the Dockerfiles' package managers and compilers on this host
    #[arg(long)]
    pub build: bool,
    /// Merge this compose file into the first, in place of its override file; for a chart a values file, for manifests a patch
    #[arg(short = 'f', long = "file", value_name = "FILE")]
    pub files: Vec<PathBuf>,
    /// Add the services of this profile
    #[arg(long, value_name = "PROFILE")]
    pub profile: Vec<String>,
    /// Leave out this service
    #[arg(long, value_name = "SERVICE")]
    pub without: Vec<String>,
    /// The number of the cluster's hosts [default: 6]
    #[arg(long, value_name = "COUNT")]
    pub hosts: Option<u32>,
    /// The number of its zones [default: 3]
    #[arg(long, value_name = "COUNT")]
    pub zones: Option<u32>,
}

impl ComposeArgs {
    /// Reads the compose file at `path`. Its services get their images from `sources`, and are built only if `is_to_run`.
    pub(crate) fn project(
        &self,
        path: &Path,
        sources: &images::Sources,
        is_to_run: bool,
        change: Option<(&Charts, Option<&Path>)>,
    ) -> anyhow::Result<Project> {
        let Self { files, profile, without, build, hosts, zones } = self;
        let selection = Selection {
            files: files.clone(),
            profile: profile.clone(),
            without: without.clone(),
            hosts: *hosts,
            zones: *zones,
            successor: change.and_then(|(_, successor)| successor).map(Path::to_owned),
            change: change.map(|(charts, _)| charts.clone()),
        };
        Project::read_with(path, &selection, Some(Images { sources, may_build: *build && is_to_run }))
    }
}
