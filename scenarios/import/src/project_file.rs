//! `hogwash.toml`: what a repository's own files can't say. Both versions of a change share it.

mod read;

use crate::files::{cleaned, whole};
use crate::model::{Container, Keys, Volume};
use crate::own_images::ImageBuild;
use crate::variables::Variables;
use crate::write::quoted;
use scenarios::ScenarioError;
use scenarios::diagnostics::{Diagnostic, Diagnostics};
use scenarios::section::unknown;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use toml::{Spanned, Table, Value};

/// The name of the file.
pub const PROJECT_FILE: &str = "hogwash.toml";
/// The recording beside it, which counts unless it names other requests.
pub const RECORDING: &str = "hogwash.hurl";
/// The value that `init` leaves where only a person can decide.
pub const OPEN: &str = "CHOOSE";
/// The keys of `[workload]` that name files or folders.
pub(crate) const PATH_KEYS: [&str; 5] = ["description", "examples", "rules", "folder", "outside"];

/// By service and variable, the values of the team's files that test values replace.
pub(crate) type Replaced = BTreeMap<(String, String), String>;

/// What the file has changed in a system.
pub(crate) struct Applied {
    pub(crate) replaced: Replaced,
    /// The compose file that makes the same changes.
    pub(crate) overrides: String,
}

/// A `hogwash.toml` without errors.
#[derive(Clone, Debug, Default)]
pub struct ProjectFile {
    /// Where it is.
    pub path: PathBuf,
    /// The compose file or the manifests, and the files that are merged into that.
    pub system: Vec<PathBuf>,
    /// As `--build`.
    pub build: bool,
    /// As `--profile`.
    pub profiles: Vec<String>,
    /// As `--without`.
    pub without: Vec<String>,
    /// As `--hosts`.
    pub hosts: Option<u32>,
    /// As `--zones`.
    pub zones: Option<u32>,
    /// By image or service; `None` for one that runs as it is published.
    pub(crate) images: Vec<(Spanned<String>, Option<ImageBuild>)>,
    pub(crate) variables: Variables,
    /// The mounted folders that hold data.
    empty: Vec<Spanned<String>>,
    workload: Table,
    services: Vec<(Spanned<String>, ServiceKeys)>,
    source: String,
    /// For the old version of a change, its counterpart of the file's folder.
    old_folder: Option<PathBuf>,
}

/// A table of `[services]`.
#[derive(Clone, Debug, Default)]
struct ServiceKeys {
    environment: Variables,
    /// Empty if it migrates by itself.
    migration: Option<String>,
    /// Keys of its role.
    own: Table,
}

/// The folder beside `recording` for the files that a visit has uploaded.
pub fn uploads_of(recording: &Path) -> String {
    let stem = recording.file_stem().unwrap_or_default().to_string_lossy();
    format!("{}-uploads", stem.replace(|letter: char| !letter.is_alphanumeric(), "-"))
}

/// The lines of a text, or the items of a list.
fn lines(value: &Value) -> Vec<String> {
    match value {
        Value::String(text) => text.lines().map(str::to_owned).collect(),
        Value::Array(items) => items.iter().flat_map(lines).collect(),
        other => vec![other.to_string()],
    }
}

impl ProjectFile {
    /// The folder that its paths start from.
    pub fn folder(&self) -> PathBuf {
        crate::files::folder_of(&self.path)
    }

    /// The same for the old version of a change, whose files are in `folder`.
    #[must_use]
    pub fn for_old_version(&self, folder: &Path) -> Self {
        Self { old_folder: Some(whole(folder)), ..self.clone() }
    }

    /// For the old version: whether that lacks the file, or has another.
    pub fn is_changed(&self) -> bool {
        !crate::files::read_text(&self.sources().join(PROJECT_FILE)).is_ok_and(|old| old == self.source)
    }

    /// The folder with this version's sources.
    pub(crate) fn sources(&self) -> PathBuf {
        self.old_folder.clone().unwrap_or_else(|| self.folder())
    }

    /// This version's file at `path`. An old version that lacks it shares the new one's.
    fn own_or_shared(&self, path: &str) -> PathBuf {
        let own = cleaned(&self.sources().join(path));
        let exists = judge::matching(&own).iter().any(|file| file.exists());
        if exists { own } else { cleaned(&self.folder().join(path)) }
    }

    /// The path of its one Hurl file, which may not exist yet. `None` if it names other requests.
    pub fn recording(&self) -> Option<PathBuf> {
        Some(self.path.with_file_name(self.recording_name()?))
    }

    fn recording_name(&self) -> Option<&str> {
        let name = self.workload.get("description").map_or(Some(RECORDING), Value::as_str)?;
        (name.ends_with(".hurl") && !name.contains(['*', '\n']) && !self.workload.contains_key("traffic"))
            .then_some(name)
    }

    /// The mounted folders that start empty, whatever the host has in them.
    pub(crate) fn empty_folders(&self) -> Vec<PathBuf> {
        self.empty.iter().map(|path| crate::files::resolved(&self.sources(), path.get_ref())).collect()
    }

    /// The test values of `service`.
    pub(crate) fn environment(&self, service: &str) -> Variables {
        self.services
            .iter()
            .filter(|(name, _)| name.get_ref() == service)
            .flat_map(|(_, keys)| keys.environment.clone())
            .collect()
    }

    /// It, its recording, its rules and the folders with data, in both versions. They are no part of the system.
    pub fn own_files(&self) -> Vec<PathBuf> {
        let rules = self.workload.get("rules").and_then(Value::as_str);
        let recording = self.recording_name().map(PathBuf::from);
        let uploads = recording.as_ref().map(|file| file.with_file_name(uploads_of(file)));
        let names = [Some(PROJECT_FILE.into()), rules.map(PathBuf::from), recording, uploads];
        let in_both = |name: PathBuf| [self.folder(), self.sources()].map(|root| cleaned(&root.join(&name)));
        let data = self.empty.iter().map(|path| path.get_ref().into());
        names.into_iter().flatten().chain(data).flat_map(in_both).collect()
    }

    /// Lets its keys replace those of `x-hogwash` in `workload`.
    pub(crate) fn add_workload(&self, workload: &mut Keys) {
        let mut own = self.workload.clone();
        if let Some(name) = self.recording_name().filter(|name| self.folder().join(name).exists()) {
            own.insert("description".to_owned(), name.into());
        }
        let commands = ["traffic", "prepare"].map(|key| own.get(key).map(lines).unwrap_or_default()).concat();
        if !commands.is_empty() {
            own.entry("folder").or_insert(".".into());
        }
        let lacks_script = |folder: &str| {
            commands.iter().flat_map(|line| line.split([' ', ';', '"', '\''])).any(|word| {
                let [old, new] = [self.sources(), self.folder()].map(|root| root.join(folder).join(word));
                new.exists() && !old.exists()
            })
        };
        workload.retain(|(key, _)| {
            !own.contains_key(key) && (key != "traffic" || !own.contains_key("description"))
        });
        for (key, value) in &own {
            let line = |text: &String| match key.as_str() {
                key if !PATH_KEYS.contains(&key) => text.clone(),
                key if key == "rules" || key == "folder" && lacks_script(text) => {
                    cleaned(&self.folder().join(text)).display().to_string()
                }
                _ => self.own_or_shared(text).display().to_string(),
            };
            let text = || quoted(&Vec::from_iter(lines(value).iter().map(line)).join("\n"));
            workload.push((
                key.clone(),
                if value.is_str() || value.is_array() { text() } else { value.to_string() },
            ));
        }
    }

    /// Gives `containers` their test values and keys.
    pub(crate) fn add_services(&self, containers: &mut [Container]) -> Replaced {
        let (mut replaced, empty) = (Replaced::new(), self.empty_folders());
        for (_, volume) in containers.iter_mut().flat_map(|container| &mut container.volumes) {
            if let Volume::Bind(source) = volume
                && empty.contains(source)
            {
                *volume = Volume::Empty { name: Some(source.display().to_string()) };
            }
        }
        for (name, keys) in &self.services {
            let Some(container) = containers.iter_mut().find(|one| one.name == *name.get_ref()) else {
                continue;
            };
            for (variable, value) in &keys.environment {
                let before = container.environment.insert(variable.clone(), value.clone());
                replaced.extend(before.map(|value| ((container.name.clone(), variable.clone()), value)));
            }
            container.deployment.migration.clone_from(&keys.migration);
            container.deployment.own.retain(|(key, _)| !keys.own.contains_key(key));
            for (key, value) in &keys.own {
                match value.as_str().filter(|text| key == "image" && sim::stack::is_image_path(text)) {
                    Some(archive) => container.archive = Some(self.own_or_shared(archive)),
                    None => {
                        container.deployment.own.push((key.clone(), self.with_paths(key, value).to_string()))
                    }
                }
            }
        }
        replaced
    }

    /// The `value` of a role's `key`, with absolute paths.
    fn with_paths(&self, key: &str, value: &Value) -> Value {
        let volume = |text: &str| match text.split_once(':') {
            Some((source, target)) => format!("{}:{target}", self.own_or_shared(source).display()),
            None => text.to_owned(),
        };
        match (key, value) {
            ("files", Value::String(path)) => self.own_or_shared(path).display().to_string().into(),
            ("volumes", Value::String(text)) => Vec::from_iter(text.split_whitespace().map(volume)).into(),
            ("volumes", list) => Vec::from_iter(lines(list).iter().map(|text| volume(text))).into(),
            _ => value.clone(),
        }
    }

    /// Refuses what applies to none of the `containers`.
    pub(crate) fn check(&self, containers: &[Container], is_cluster: bool) -> Result<(), ScenarioError> {
        let mut problems = Vec::new();
        let services = || containers.iter().map(|one| one.name.as_str());
        for (name, _) in self.services.iter().filter(|(name, _)| services().all(|own| own != name.get_ref()))
        {
            problems.push(unknown(name.span(), "service", name.get_ref(), "the system", services()));
        }
        for (name, _) in &self.images {
            if !containers.iter().any(|one| crate::own_images::concerns(name.get_ref(), one)) {
                let images =
                    containers.iter().map(|one| one.image.as_str()).filter(|image| !image.is_empty());
                problems.push(unknown(
                    name.span(),
                    "image",
                    name.get_ref(),
                    "the system",
                    images.chain(services()),
                ));
            }
        }
        for (name, folder) in self.empty.iter().zip(self.empty_folders()) {
            let mut volumes = containers.iter().flat_map(|container| &container.volumes);
            if !volumes.any(|(_, volume)| matches!(volume, Volume::Bind(source) if *source == folder)) {
                let title = format!("no service mounts `{}`", name.get_ref());
                problems.push(Diagnostic::new(name.span(), title, "it isn't the source of a volume"));
            }
        }
        if is_cluster && !self.variables.is_empty() {
            let help = "set `environment` under `[services.NAME]`";
            problems.push(Diagnostic::of_file("`[variables]` has no effect on manifests").help(help));
        }
        self.refuse(problems)
    }

    fn refuse(&self, problems: Vec<Diagnostic>) -> Result<(), ScenarioError> {
        match problems.is_empty() {
            true => Ok(()),
            false => Err(Diagnostics::new(self.path.display().to_string(), &self.source, problems).into()),
        }
    }
}
