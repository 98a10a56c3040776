//! Reads compose files into the [model](crate::model).

mod build;
mod forms;
mod ignored;
mod load;
pub(super) mod meaning;
mod merge;
pub(super) mod release;
mod rules;
mod service;
pub(super) mod visit;
mod words;
mod yaml;

#[cfg(test)]
mod tests;

use crate::files::{self, folder_of};
use crate::model::{Container, Document, System};
use crate::secrets::Outside;
use crate::variables::{EnvFile, Scope, Variables};
use anyhow::{Context, Result, bail, ensure};
use load::Loader;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use yaml::text;
use yaml_serde::Value;

/// The names that `docker compose` looks for, in its order.
pub(super) const USUAL: [&str; 4] =
    ["compose.yaml", "compose.yml", "docker-compose.yml", "docker-compose.yaml"];
const OVERRIDES: [&str; 4] = [
    "compose.override.yml",
    "compose.override.yaml",
    "docker-compose.override.yml",
    "docker-compose.override.yaml",
];
/// Maximum number of services.
const SERVICES_MAX: usize = 1000;

/// The files of the project at `path`, a file or a folder, in the order in which they are merged. None if a folder has none.
pub(super) fn files(path: &Path, others: &[PathBuf]) -> Vec<PathBuf> {
    if path.is_dir() {
        // Reading the project reports what is wrong with its `.env`.
        let scope = scope(path, &Outside::default(), &mut Vec::new()).unwrap_or_else(|_| Scope::of_process());
        if let Some(named) = scope.peek("COMPOSE_FILE") {
            let named = named.split(scope.peek("COMPOSE_PATH_SEPARATOR").unwrap_or(":"));
            return named.map(|name| path.join(name)).chain(others.iter().cloned()).collect();
        }
        let first = USUAL.iter().map(|name| path.join(name)).find(|file| file.is_file());
        return first.map(|first| files(&first, others)).unwrap_or_default();
    }
    let stem = path.file_stem().unwrap_or_default().to_string_lossy();
    let names = match USUAL.iter().any(|name| path.ends_with(name)) {
        true => OVERRIDES.map(str::to_owned).to_vec(),
        false => ["yml", "yaml"].map(|extension| format!("{stem}.override.{extension}")).to_vec(),
    };
    let usual =
        names.iter().map(|name| path.with_file_name(name)).find(|file| others.is_empty() && file.is_file());
    [path.to_owned()].into_iter().chain(usual).chain(others.iter().cloned()).collect()
}

/// The variables of this process, and of the `.env` in `folder`.
fn scope(folder: &Path, outside: &Outside, notes: &mut Vec<String>) -> Result<Scope> {
    with_env_file(Scope::of_process(), &files::whole(folder).join(".env"), outside, notes)
}

/// `scope`, and the variables that only the env file at `path` has.
fn with_env_file(scope: Scope, path: &Path, outside: &Outside, notes: &mut Vec<String>) -> Result<Scope> {
    let file =
        EnvFile { path, is_raw: false, outer: &|name| scope.get(name, outside), earlier: &Variables::new() };
    let variables = file.read(outside, notes)?.unwrap_or_default();
    Ok(scope.or(variables))
}

/// The system of the project at `path`, whose `files` are merged. `test_values` outrank its `.env`.
pub(super) fn read(
    path: &Path,
    files: &[PathBuf],
    test_values: Variables,
    notes: &mut Vec<String>,
) -> Result<System> {
    let (first, folder, outside) = (files[0].display(), folder_of(&files[0]), Outside::default());
    let mut scope = Scope::of_process().or(test_values);
    if path.is_dir() {
        scope = with_env_file(scope, &files::whole(path).join(".env"), &outside, notes)?;
    }
    if files::whole(path) != folder {
        scope = with_env_file(scope, &folder.join(".env"), &outside, notes)?;
    }
    let mut loader = Loader::new(&outside, notes);
    let project = loader.project_name(files, &folder, &scope)?;
    let is_named = scope.peek("COMPOSE_PROJECT_NAME").is_some();
    let scope = scope.or([("COMPOSE_PROJECT_NAME".to_owned(), project.clone())].into());
    let document = loader.project(files, &folder, &scope)?;
    let unset = loader.unset();
    notes.extend(unset_note(&unset, &folder));
    let Some(services) = document.get("services").and_then(Value::as_mapping) else {
        bail!("`{first}` has no `services`");
    };
    ensure!(services.len() <= SERVICES_MAX, "`{first}` has more than {SERVICES_MAX} services");
    let (surroundings, mut containers) =
        (service::Surroundings::new(&document, &scope, &outside), Vec::new());
    for (name, value) in services {
        let name = text(name).context("a service's name isn't a text")?;
        let container = service::read(&name, value, &surroundings, notes);
        containers.push(container.with_context(|| format!("the service `{name}` in `{first}`"))?);
    }
    check_order(&containers).with_context(|| format!("`{first}`"))?;
    let profiles = scope.peek("COMPOSE_PROFILES").into_iter().flat_map(|names| names.split(','));
    Ok(System {
        documents: documents(&document, is_named.then_some(&project)),
        name: document.get("name").and_then(text),
        project,
        containers,
        profiles: profiles.map(|name| name.trim().to_owned()).collect(),
        workload: forms::own_keys(&document),
        ignored: ignored::of_project(&document),
        unset: unset.into_iter().collect(),
        outside,
        cluster: None,
    })
}

/// The variables without which Compose refuses `files`, as in `${NAME:?}`, and which have no value.
pub(super) fn required_variables(files: &[PathBuf]) -> Vec<String> {
    let scope = scope(&folder_of(&files[0]), &Outside::default(), &mut Vec::new()).unwrap_or_default();
    let own = files.iter().filter(|file| !crate::is_kubernetes(file));
    let text =
        Vec::from_iter(own.filter_map(|file| files::read_text(file).ok())).join("\n").replace("$$", "");
    let lines = text.lines().filter(|line| !line.trim_start().starts_with('#'));
    let names = lines
        .flat_map(|line| line.split("${").skip(1))
        .filter_map(|rest| Some(rest.split_once('?')?.0.trim_end_matches(':')));
    let is_name = |name: &&str| {
        !name.is_empty() && name.chars().all(|letter| letter.is_ascii_alphanumeric() || letter == '_')
    };
    BTreeSet::from_iter(names.filter(is_name).filter(|name| scope.peek(name).is_none()))
        .into_iter()
        .map(str::to_owned)
        .collect()
}

/// Whether the compose file at `path` has nothing but `x-hogwash`, at its top or in services.
pub fn has_only_own_keys(path: &Path) -> bool {
    let is_own = |value: &Value| yaml::entries(Some(value)).all(|(key, _)| key == "x-hogwash");
    let document = files::read_text(path).ok().and_then(|text| yaml_serde::from_str::<Value>(&text).ok());
    document.is_some_and(|document| {
        yaml::entries(Some(&document)).all(|(key, value)| match key.as_str() {
            "services" => yaml::entries(Some(value)).all(|(_, service)| is_own(service)),
            key => ["x-hogwash", "version"].contains(&key),
        })
    })
}

/// `project` is the name that a variable gives it.
fn documents(document: &Value, project: Option<&str>) -> Vec<Document> {
    let json = |value| serde_json::to_value(value).unwrap_or_default();
    let services = yaml::entries(document.get("services")).map(|(title, service)| Document {
        as_sent: None,
        role: Some(crate::service::role(&title)),
        title,
        value: json(service),
    });
    let mut whole: serde_json::Value = json(document);
    if let Some((keys, name)) = whole.as_object_mut().zip(project) {
        keys.insert("name".to_owned(), name.into());
    }
    let title = "the compose file".to_owned();
    services.chain([Document { title, role: None, value: whole, as_sent: None }]).collect()
}

fn unset_note(unset: &BTreeSet<String>, folder: &Path) -> Option<String> {
    let is_template = |name: &&str| ["example", "sample", "template"].iter().any(|word| name.contains(word));
    let found = files::matching(folder, "*env*");
    let names: Vec<&str> =
        found.iter().filter_map(|file| file.file_name()?.to_str()).filter(is_template).collect();
    let like = if names.is_empty() { String::new() } else { format!(", as in {}", names.join(" or ")) };
    let unset = Vec::from_iter(unset.iter().map(String::as_str)).join(", ");
    (!unset.is_empty()).then(|| format!("no value for {unset}: set variables in `.env`{like}"))
}

/// Refuses services that wait for each other.
fn check_order(containers: &[Container]) -> Result<()> {
    let mut open: BTreeMap<&str, _> =
        containers.iter().map(|one| (one.name.as_str(), &one.deployment.after)).collect();
    let mut path: Vec<&str> = Vec::new();
    while let Some(name) = path.last().or(open.keys().next()).copied() {
        path.extend(path.is_empty().then_some(name));
        let Some((next, _)) = open[name].iter().find(|(other, _)| open.contains_key(other.as_str())) else {
            open.remove(name);
            path.pop();
            continue;
        };
        if let Some(start) = path.iter().position(|known| known == next) {
            bail!("services wait for each other: {} waits for {next}", path[start..].join(" waits for "));
        }
        path.push(next);
    }
    Ok(())
}
