//! Docker and Podman, through their command lines.

use crate::config::PLATFORM;
use crate::{Cache, Digest, Error, Name};
use serde_json::Value;
use std::collections::{BTreeMap, VecDeque};
use std::fs;
use std::io::{self, BufRead, BufReader, Read, Write};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

/// The variable that chooses an engine.
const CHOICE: &str = "HOGWASH_ENGINE";
/// The lines of a failed build that are shown.
const LINES_SHOWN: usize = 15;

/// A container engine of the host.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Engine {
    /// `docker`.
    Docker,
    /// `podman`.
    Podman,
}

/// Names an image that must get no name of the project, until it is copied.
const TEMPORARY: &str = "hogwash-temporary";

/// What builds an image.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Build {
    /// The folder or URL that is built.
    pub context: PathBuf,
    /// The steps.
    pub dockerfile: Dockerfile,
    /// The stage to build; by default the last.
    pub target: Option<String>,
    /// The values for `ARG`.
    pub arguments: BTreeMap<String, String>,
    /// Further contexts, by name.
    pub contexts: BTreeMap<String, String>,
    /// The secrets for `RUN --mount=type=secret`, as `--secret` takes them.
    pub secrets: Vec<String>,
    /// The network of `RUN`.
    pub network: Option<String>,
}

/// Where the steps of a build are.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Dockerfile {
    /// In this file.
    File(PathBuf),
    /// In this text.
    Text(String),
}

impl Dockerfile {
    /// Its steps, if they can be read here.
    pub fn content(&self) -> Option<Vec<u8>> {
        match self {
            Self::File(path) => fs::read(path).ok(),
            Self::Text(text) => Some(text.clone().into_bytes()),
        }
    }
}

/// What hogwash adds to a [`Build`].
#[derive(Clone, Copy)]
pub struct Options<'a> {
    /// What messages call the image.
    pub name: &'a Name,
    /// Whether the engine gives it that name. Otherwise it keeps none.
    pub is_tagged: bool,
    /// Files and folders that the context must not have, such as hogwash's store.
    pub excluded: &'a [PathBuf],
}

impl Build {
    /// Its `.dockerignore`. One that is named after the Dockerfile comes first.
    pub fn ignore_file(&self) -> PathBuf {
        let own = match &self.dockerfile {
            Dockerfile::File(path) => Some(PathBuf::from(format!("{}.dockerignore", path.display()))),
            Dockerfile::Text(_) => None,
        };
        own.filter(|path| path.is_file()).unwrap_or_else(|| self.context.join(".dockerignore"))
    }

    /// The same build with a Dockerfile in `work`, whose own `.dockerignore` also has the `excluded` paths.
    fn without(&self, excluded: &[PathBuf], work: &Path) -> io::Result<Option<Self>> {
        let within = excluded.iter().filter(|path| path.exists()).filter_map(|path| {
            // `target` may only be there to hold the store.
            let is_alone = |path: &Path| {
                path.parent().and_then(|above| above.read_dir().ok()).is_some_and(|all| all.count() == 1)
            };
            path.ancestors().find(|path| !is_alone(path))?.strip_prefix(&self.context).ok()
        });
        let lines = String::from_iter(within.map(|path| format!("\n{}", path.display())));
        let Some(steps) = self.dockerfile.content().filter(|_| !lines.is_empty()) else { return Ok(None) };
        fs::write(work.join("Dockerfile"), steps)?;
        let ignored = [fs::read(self.ignore_file()).unwrap_or_default(), lines.into_bytes()].concat();
        fs::write(work.join("Dockerfile.dockerignore"), ignored)?;
        Ok(Some(Self { dockerfile: Dockerfile::File(work.join("Dockerfile")), ..self.clone() }))
    }
}

/// An image that an engine has.
pub(crate) struct Found {
    pub(crate) id: Digest,
    /// Its names in registries, each with a digest.
    origins: Vec<Name>,
    platform: String,
}

impl Found {
    /// The digest by which others can pull `name`, or else its ID. Podman gives what it builds the registry `localhost`.
    pub(crate) fn digest(&self, name: &Name) -> Digest {
        let is_origin = |origin: &&Name| origin.place() == name.place() && origin.registry() != "localhost";
        let pulled = self.origins.iter().filter(is_origin).filter_map(|origin| origin.digest.as_ref()).min();
        name.digest.as_ref().or(pulled).unwrap_or(&self.id).clone()
    }

    pub(crate) fn check_platform(&self) -> Result<(), Error> {
        if self.platform == PLATFORM { Ok(()) } else { Err(Error::Platform(self.platform.clone())) }
    }
}

impl Engine {
    /// The engines to ask, in order: that of `HOGWASH_ENGINE`, or else those that are set up. It starts none.
    pub fn present() -> Result<Vec<Self>, Error> {
        match std::env::var_os(CHOICE).unwrap_or_default().to_str() {
            Some("") => {
                Ok([Self::Docker, Self::Podman].into_iter().filter(|engine| engine.is_set_up()).collect())
            }
            Some("docker") => Ok(vec![Self::Docker]),
            Some("podman") => Ok(vec![Self::Podman]),
            Some("none") => Ok(Vec::new()),
            _ => Err(Error::Setting(format!("{CHOICE} must be `docker`, `podman` or `none`"))),
        }
    }

    /// Its program.
    pub fn name(self) -> &'static str {
        match self {
            Self::Docker => "docker",
            Self::Podman => "podman",
        }
    }

    /// Whether its program is installed. Many hosts have Docker's client and no daemon.
    fn is_set_up(self) -> bool {
        let variable = |name| std::env::var_os(name).filter(|value| !value.is_empty());
        let has_daemon = || {
            let home = || Some(Path::new(&variable("HOME")?).join(".docker"));
            let settings = variable("DOCKER_CONFIG").map(PathBuf::from).or_else(home);
            variable("DOCKER_HOST").is_some()
                || Path::new("/var/run/docker.sock").exists()
                || settings.is_some_and(|folder| folder.join("contexts").is_dir())
        };
        let path = variable("PATH").unwrap_or_default();
        std::env::split_paths(&path).any(|folder| folder.join(self.name()).is_file())
            && (self == Self::Podman || has_daemon())
    }

    fn command(self, words: &[&str]) -> Command {
        let mut command = Command::new(self.name());
        command.args(words).stdin(Stdio::null());
        command
    }

    fn failure(self, said: &str) -> Error {
        let last = said.lines().rfind(|line| !line.trim().is_empty()).unwrap_or("it says nothing");
        Error::Engine(self.name(), last.trim().replace(char::is_control, " "))
    }

    /// The image with this exact name or ID, if it has one.
    pub(crate) fn find(self, name: &str) -> Result<Option<Found>, Error> {
        let output = self.command(&["image", "inspect", name]).output();
        let output = output.map_err(|error| self.failure(&error.to_string()))?;
        if !output.status.success() {
            let said = String::from_utf8_lossy(&output.stderr);
            let is_missing =
                ["no such image", "image not known"].iter().any(|words| said.to_lowercase().contains(words));
            return if is_missing { Ok(None) } else { Err(self.failure(&said)) };
        }
        let all: Value = serde_json::from_slice(&output.stdout).unwrap_or_default();
        let text = |key: &str| all[0][key].as_str().unwrap_or_default();
        let id = format!("sha256:{}", text("Id").trim_start_matches("sha256:")).parse();
        let origins = all[0]["RepoDigests"].as_array().into_iter().flatten();
        Ok(Some(Found {
            id: id.map_err(|_| self.failure("`image inspect` prints no ID"))?,
            origins: origins.filter_map(|origin| origin.as_str()?.parse().ok()).collect(),
            platform: format!("{}/{}", text("Os"), text("Architecture")),
        }))
    }

    /// Copies its image `found` to `cache`, as `digest`.
    pub(crate) fn copy(self, found: &Found, digest: &Digest, cache: &Cache) -> Result<(), Error> {
        let mut save = self.command(&["save", found.id.as_str()]);
        let child = save.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn();
        let mut child = child.map_err(|error| self.failure(&error.to_string()))?;
        let (archive, mut errors) = child.stdout.take().zip(child.stderr.take()).expect("both are piped");
        let (added, said) = std::thread::scope(|scope| {
            let said = scope.spawn(move || io::read_to_string(&mut errors).unwrap_or_default());
            // An archive that ends between two files looks whole.
            let finish = || child.wait()?.success().then_some(()).ok_or(io::ErrorKind::UnexpectedEof.into());
            (cache.add_saved(digest, archive, finish), said.join().unwrap_or_default())
        });
        let _ = child.wait();
        match added.map_err(Error::from) {
            Err(Error::Damaged(_)) if said.contains("Error") && !said.contains("broken pipe") => {
                Err(self.failure(&said))
            }
            other => other,
        }
    }

    /// Whether BuildKit has pulled `name` for an earlier build. Docker doesn't list such an image.
    pub(crate) fn has_built_from(self, name: &Name) -> bool {
        let records =
            || self.command(&["system", "df", "--verbose", "--format", "{{json .BuildCache}}"]).output();
        self == Self::Docker && records().is_ok_and(|output| has_pulled(&output.stdout, name))
    }

    /// Builds an image, and returns its name or ID. `say` gets a line for each step.
    pub(crate) fn build(
        self,
        build: &Build,
        options: Options<'_>,
        may_pull: bool,
        say: &dyn Fn(&str),
    ) -> Result<String, Error> {
        let (work, _lock) =
            Cache::of_user().and_then(|cache| cache.work(&build.context)).map_err(Error::Cache)?;
        let narrowed = build.without(options.excluded, &work).map_err(Error::Cache)?;
        let build = narrowed.as_ref().unwrap_or(build);
        // Docker's containerd store may not know the ID that `--iidfile` gives.
        let temporary = (self == Self::Docker).then(|| format!("{TEMPORARY}:{}", std::process::id()));
        let tag = options.is_tagged.then(|| options.name.exact()).or(temporary);
        let failed = |error: io::Error| self.failure(&error.to_string());
        let (output, writer) = io::pipe().map_err(failed)?;
        let mut child = {
            // The command holds the pipe open until it is dropped.
            let mut command = self.build_command(build, may_pull);
            match &tag {
                Some(tag) => command.args(["--tag", tag]),
                None => command.arg("--iidfile").arg(work.join("id")),
            };
            if self == Self::Podman && narrowed.is_some() {
                command.arg("--ignorefile").arg(build.ignore_file());
            }
            command
                .arg("--")
                .arg(&build.context)
                .stdin(Stdio::piped())
                .stdout(writer.try_clone().map_err(failed)?)
                .stderr(writer)
                .spawn()
                .map_err(failed)?
        };
        if let (Some(mut input), Dockerfile::Text(text)) = (child.stdin.take(), &build.dockerfile) {
            // If it ends before it has read this, its output says why.
            let _ = input.write_all(text.as_bytes());
        }
        let last = follow(output, say);
        if !child.wait().map_err(failed)?.success() {
            return Err(Error::Build(self.name(), last));
        }
        tag.map_or_else(|| fs::read_to_string(work.join("id")).map_err(failed), Ok)
    }

    /// Takes away the `name` that a build has returned, if it is only a temporary one. The layers stay for the next build.
    pub(crate) fn untag(self, name: &str) {
        if name.split_once(':').is_some_and(|(repository, _)| repository == TEMPORARY) {
            drop(self.command(&["rmi", "--no-prune", name]).output());
        }
    }

    fn build_command(self, build: &Build, may_pull: bool) -> Command {
        let mut command = self.command(&["build"]);
        match self {
            // Attestations would give each build another ID.
            Self::Docker => command
                .args(["--platform", PLATFORM])
                .env("BUILDX_NO_DEFAULT_ATTESTATIONS", "1")
                .env("BUILDKIT_PROGRESS", "plain"),
            // OCI's format has no `HEALTHCHECK` and no `SHELL`.
            Self::Podman => {
                command.args(["--format=docker", if may_pull { "--pull=missing" } else { "--pull=never" }])
            }
        };
        command.arg("--file").arg(match &build.dockerfile {
            Dockerfile::File(path) => path,
            Dockerfile::Text(_) => Path::new("-"),
        });
        command.args(build.target.iter().map(|target| format!("--target={target}")));
        command.args(build.network.iter().map(|network| format!("--network={network}")));
        command.args(build.arguments.iter().map(|(name, value)| format!("--build-arg={name}={value}")));
        command.args(build.contexts.iter().map(|(name, value)| format!("--build-context={name}={value}")));
        command.args(build.secrets.iter().map(|secret| format!("--secret={secret}")));
        command
    }
}

/// Whether the `records` of BuildKit's cache have a layer of `name`.
fn has_pulled(records: &[u8], name: &Name) -> bool {
    let records: Vec<Value> = serde_json::from_slice(records).unwrap_or_default();
    let origin =
        |record: &Value| record["Description"].as_str()?.strip_prefix("pulled from ")?.parse::<Name>().ok();
    records.iter().filter_map(origin).any(|origin| match &name.digest {
        Some(_) => origin.digest == name.digest,
        None => origin.place() == name.place() && origin.tag() == name.tag(),
    })
}

/// Passes the steps in a build's `output` to `say`, and returns the last lines of the step that fails, or else of all.
fn follow(output: impl Read, say: &dyn Fn(&str)) -> String {
    let mut last = VecDeque::new();
    // BuildKit mixes the lines of its steps, and ends with an excerpt of the Dockerfile.
    let (mut by_step, mut failed) = (BTreeMap::<u32, VecDeque<String>>::new(), None);
    for line in BufReader::new(output).split(b'\n').map_while(Result::ok) {
        let line = String::from_utf8_lossy(&line).replace(char::is_control, " ");
        // Podman's, the classic builder's, and BuildKit's `#5 [2/4] RUN …`.
        let is_step = line.contains("STEP ")
            || line.starts_with("Step ")
            || line.starts_with('#')
                && line.split(' ').nth(1).is_some_and(|word| word.starts_with('[') && word != "[internal]");
        if is_step {
            say(&line);
        }
        if let Some((number, text)) = line.strip_prefix('#').and_then(|rest| rest.split_once(' '))
            && let Ok(number) = number.parse()
            && !text.starts_with("sha256:")
        {
            let own = by_step.entry(number).or_default();
            own.push_back(format!("\n  | {}", text.trim_end()));
            // The first line names the step.
            own.drain(1..own.len().saturating_sub(2 * LINES_SHOWN).max(1));
            failed = if text.starts_with("ERROR") && !text.contains("context canceled") {
                Some(number)
            } else {
                failed
            };
        }
        if !line.trim().is_empty() {
            last.push_back(format!("\n  | {}", line.trim_end()));
            last.drain(..last.len().saturating_sub(LINES_SHOWN));
        }
    }
    failed.and_then(|number| by_step.remove(&number)).unwrap_or(last).into_iter().collect()
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_failed_build_shows_its_step_and_what_that_has_said() {
        let output = [
            "#4 [2/2] RUN pip install .\n",
            &"#4 0.1 Collecting\n".repeat(99),
            "#4 0.2 LookupError: no version\n",
            &"#5 0.3 another stage\n".repeat(40),
            "#4 ERROR: exit code: 1\n#5 ERROR: context canceled\n",
            &"  12 | >>> && more \\\n".repeat(40),
        ];
        let shown = super::follow(output.concat().as_bytes(), &|_| {});
        assert!(
            shown.starts_with("\n  | [2/2] RUN pip")
                && shown.contains("LookupError")
                && !shown.contains("another"),
            "{shown}"
        );
    }
}
