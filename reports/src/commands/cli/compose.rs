//! Flags for compose files.

use clap::Args;
use import::{ProjectFile, Selection};
use std::path::PathBuf;

/// Flags for compose files.
#[derive(Clone, Debug, Default, Args)]
#[command(next_help_heading = "Compose files and manifests")]
pub struct ComposeArgs {
    /// Build the images with Docker or Podman; without these, run the Dockerfiles' package managers and compilers on this host
    #[arg(long)]
    pub build: bool,
    /// Build nothing, whatever hogwash.toml says
    #[arg(long, overrides_with = "build")]
    pub no_build: bool,
    /// Take this Dockerfile, or that of this folder, as the build of a service that names only an image, or of an image
    #[arg(long, value_name = "SERVICE=PATH", value_parser = service_and_path)]
    pub dockerfile: Vec<(String, PathBuf)>,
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
    /// The number of its zones [default: 3]; in the review of a store's cluster, that of power feeds [default: 1]
    #[arg(long, value_name = "COUNT")]
    pub zones: Option<u32>,
}

fn service_and_path(text: &str) -> Result<(String, PathBuf), &'static str> {
    let (service, path) =
        text.split_once('=').ok_or("it needs a service and a path, such as `web=Dockerfile`")?;
    Ok((service.to_owned(), path.into()))
}

impl ComposeArgs {
    /// What these flags and `file` choose of a project. No image gets hogwash's `own_files`.
    pub(crate) fn selection(&self, own_files: &[PathBuf], file: Option<&ProjectFile>) -> Selection {
        let Self { files, dockerfile, profile, without, build: _, no_build: _, hosts, zones } = self.clone();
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
