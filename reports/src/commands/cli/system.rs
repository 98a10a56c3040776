//! The flags that choose and build a system. Every command that takes a compose file or manifests has them all.

use clap::Args;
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
    /// Whether `hogwash.toml` or the command itself asks for builds. Without `--build`, only a container engine makes them.
    #[arg(skip)]
    pub wants_build: bool,
    /// Take this Dockerfile, or that of this folder, as the build of a service that names only an image, or of an image
    #[arg(long, value_name = "SERVICE=PATH", value_parser = service_and_path)]
    pub dockerfile: Vec<(String, PathBuf)>,
    /// Merge this compose file into the first, in place of its override file; for a chart a values file, for manifests a patch
    #[arg(id = "file_to_merge", short = 'f', long = "file", value_name = "FILE")]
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

#[cfg(not(live))]
impl ComposeArgs {
    /// These flags as the end of a command line, each after a space.
    pub(crate) fn line(&self) -> String {
        let Self { build, no_build, wants_build: _, dockerfile, files, profile, without, hosts, zones } =
            self;
        let values = files
            .iter()
            .map(|file| ("--file", file.display().to_string()))
            .chain(profile.iter().map(|profile| ("--profile", profile.clone())))
            .chain(without.iter().map(|service| ("--without", service.clone())))
            .chain(
                dockerfile.iter().map(|(name, path)| ("--dockerfile", format!("{name}={}", path.display()))),
            )
            .chain(hosts.map(|hosts| ("--hosts", hosts.to_string())))
            .chain(zones.map(|zones| ("--zones", zones.to_string())));
        let switches = [(build, " --build"), (no_build, " --no-build")];
        let switches =
            switches.into_iter().filter(|(is_given, _)| **is_given).map(|(_, flag)| flag.to_owned());
        values.map(|(flag, value)| format!(" {flag} {}", sim::text::quoted(&value))).chain(switches).collect()
    }

    /// Refuses these flags for `what`, which is no compose file or manifest. `--no-build` holds for anything.
    pub(crate) fn refuse_for(&self, what: &str) -> anyhow::Result<()> {
        match (Self { no_build: false, ..self.clone() }).line().split_whitespace().next() {
            Some(flag) => anyhow::bail!("`{flag}` is for compose files and manifests, and not for {what}"),
            None => Ok(()),
        }
    }
}
