//! Flags for compose files, and those of `review`, which takes them too.

use clap::Args;
use import::{ProjectFile, Selection};
use std::path::PathBuf;

/// `review`.
#[derive(Clone, Debug, Args)]
pub struct ReviewArgs {
    /// The review: a .toml file, the built-in `queue` or `region`, Kubernetes manifests, a compose file, their folder, or a cluster's scenario
    #[arg(default_value = ".")]
    pub file: PathBuf,
    /// Seeds per event; more give narrower intervals [default: the file's, or as many as decide the claims; 12 with stand-ins, and 3 with an application's programs]
    #[arg(long, value_parser = clap::value_parser!(u64).range(1..=1_000_000))]
    pub seeds: Option<u64>,
    /// Runs at once [default: the number of cores]
    #[arg(long)]
    pub jobs: Option<usize>,
    /// For a deployed system: claims, rates, dependencies, entrances and records in this .toml file
    #[arg(long, value_name = "FILE")]
    pub inputs: Option<PathBuf>,
    /// For a deployed system: replace guesses by this .toml file, incident log, history of deployments or survey's JSON
    #[arg(long, value_name = "FILE")]
    pub frequencies: Option<PathBuf>,
    /// Flags for a deployed system.
    #[command(flatten)]
    pub compose: ComposeArgs,
}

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
