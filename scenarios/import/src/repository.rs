//! Where repositories keep things: compose files, API descriptions, documents, and what says how they are deployed.
//!
//! A rolling Deployment below the compose file hints at a rolling update only if its image is named after that folder or a
//! built service.

use crate::compose::USUAL;
use crate::dockerfile::image_name;
use crate::files::{WORKING_TREE, folder_of, matching, read_text};
use crate::model::Keys;
use crate::service::Service;
use serde::Deserialize;
use serde_json::Value;
use std::path::{Path, PathBuf};

/// Folders whose files describe another system than the project's own.
const FOREIGN: &str =
    "node_modules vendor venv target third_party test tests testdata fixtures e2e cypress example examples";
const DEPTH_MAX: usize = 5;
/// The names of documents, and their folders.
const DOCUMENTS: &str =
    "README LICENSE LICENCE COPYING NOTICE AUTHORS CHANGELOG CHANGES CONTRIBUTING CODEOWNERS";
const DOCUMENT_FOLDERS: [&str; 5] = ["doc", "docs", ".circleci", ".vscode", ".devcontainer"];
/// Extensions of sources and of compiled programs.
const CODE: &str = "py pyz js mjs cjs ts rb php phar go rs java kt cs ex sql jar war dll";
/// The folders in which tools keep their migrations.
const MIGRATION_FOLDERS: [&str; 4] = ["migrations", "migration", "migrate", "alembic"];
/// Files that declare a migration before the old version stops, and how that line begins.
const RELEASE_PHASES: [(&str, &str); 5] = [
    ("Procfile", "release:"),
    ("heroku.yml", "release:"),
    ("fly.toml", "release_command"),
    ("render.yaml", "preDeployCommand:"),
    ("vapor.yml", "deploy:"),
];

fn name(path: &Path) -> String {
    path.file_name().unwrap_or_default().to_string_lossy().to_lowercase()
}

/// `folder`, and those above it up to the root of its repository or checkout.
pub(crate) fn folders_above(folder: &Path) -> impl Iterator<Item = &Path> {
    let is_root =
        |above: &Path| above.join(".git").exists() || above.with_file_name(WORKING_TREE).is_symlink();
    folder.ancestors().take(1 + folder.ancestors().position(is_root).unwrap_or(0))
}

pub(crate) fn is_code(path: &Path) -> bool {
    path.extension().is_some_and(|end| CODE.split(' ').any(|known| end == known))
}

/// Whether `path`, from the root of its repository, is for readers or for the forge, and no program is built of it.
pub(crate) fn is_document(path: &Path) -> bool {
    let top = path.iter().next().unwrap_or_default().to_string_lossy();
    top.starts_with(".git")
        || DOCUMENT_FOLDERS.contains(&&*top) && !is_code(path)
        || is_markup(path)
        || is_about_project(path)
}

fn is_markup(path: &Path) -> bool {
    path.extension().is_some_and(|end| ["md", "rst", "adoc"].iter().any(|known| end == *known))
}

/// Whether `path` is a README, a licence or the like. Other Markdown may be a program's template.
pub(crate) fn is_about_project(path: &Path) -> bool {
    let stem = path.file_stem().unwrap_or_default();
    (is_markup(path) || path.extension().is_none_or(|end| end == "txt"))
        && DOCUMENTS.split(' ').any(|name| stem.eq_ignore_ascii_case(name))
}

/// The name of the migration at `path` in a project, if it is one. Tools number their files or folders.
pub(crate) fn migration_name(path: &Path) -> Option<String> {
    let parts = Vec::from_iter(path.iter().map(|part| part.to_string_lossy().to_lowercase()));
    let folder = parts.iter().rposition(|part| MIGRATION_FOLDERS.contains(&part.as_str()))?;
    let name = parts[folder + 1..].join("/");
    let is_own = is_code(path) && !parts.iter().any(|part| is_foreign(part));
    (is_own && name.contains(char::is_numeric) && !name.ends_with("down.sql")).then_some(name)
}

/// Whether a file or folder of this `name` is hidden, or has another system's files.
pub(crate) fn is_foreign(name: &str) -> bool {
    name.starts_with('.') || FOREIGN.split(' ').any(|foreign| foreign == name)
}

/// The project's own files below `folder` that are `such`.
fn own_files(folder: &Path, depth: usize, such: &dyn Fn(&Path) -> bool) -> Vec<PathBuf> {
    let own = matching(folder, "*").into_iter().filter(|path| !is_foreign(&name(path)));
    let files = |path: PathBuf| match path.is_dir() && !path.is_symlink() && depth < DEPTH_MAX {
        true => own_files(&path, depth + 1, such),
        false => Vec::from_iter(such(&path).then_some(path)),
    };
    own.flat_map(files).collect()
}

/// Whether it is in YAML or JSON.
fn is_data(path: &Path) -> bool {
    matches!(path.extension().and_then(|end| end.to_str()), Some("yml" | "yaml" | "json"))
}

fn data_files(folder: &Path) -> Vec<PathBuf> {
    own_files(folder, 0, &is_data)
}

/// The one of `files` with the lowest `rank`; `None` for a tie.
fn best<R: Ord>(mut files: Vec<PathBuf>, rank: impl Fn(&PathBuf) -> R) -> Option<PathBuf> {
    files.sort_by_cached_key(&rank);
    files.first().filter(|first| files.get(1).is_none_or(|second| rank(second) != rank(first))).cloned()
}

fn count_services(file: &Path) -> Option<usize> {
    let document: yaml_serde::Value = yaml_serde::from_str(&read_text(file).ok()?).ok()?;
    Some(document.get("services")?.as_mapping()?.len())
}

/// The compose files below `folder` that may deploy its project.
pub(crate) fn compose_files_below(folder: &Path) -> Vec<PathBuf> {
    let mut files = data_files(folder);
    files.retain(|file| {
        let name = name(file);
        name.contains("compose")
            && !name.contains("override")
            && !name.contains("test")
            && count_services(file).is_some()
    });
    files
}

/// The files below `folder` that have services as a compose file does, whatever their names.
pub(crate) fn files_with_services(folder: &Path) -> Vec<PathBuf> {
    data_files(folder).into_iter().filter(|file| count_services(file).is_some()).collect()
}

/// The likeliest of the [`compose_files_below`]; several for a tie.
pub(crate) fn likeliest_compose_files(folder: &Path) -> Vec<PathBuf> {
    let rank = |file: &PathBuf| {
        let path = file.strip_prefix(folder).unwrap_or(file).to_string_lossy();
        (
            !USUAL.contains(&&*name(file)),
            !path.contains("prod"),
            path.contains("dev"),
            std::cmp::Reverse(count_services(file)),
        )
    };
    let mut files = compose_files_below(folder);
    let best = files.iter().map(rank).min();
    files.retain(|file| Some(rank(file)) == best);
    files
}

/// The root of the repository around `folder`, or else that folder.
pub fn root_of(folder: &Path) -> PathBuf {
    let folder = crate::files::whole(folder);
    folders_above(&folder).last().unwrap_or(&folder).to_owned()
}

/// Whether `path`, from the root of its repository, is a Dockerfile of the project itself.
pub(crate) fn is_dockerfile(path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    name.split(['.', '-']).any(|part| ["Dockerfile", "Containerfile"].contains(&part))
        && !name.ends_with("ignore")
        && !path.iter().any(|part| is_foreign(&part.to_string_lossy()))
}

/// Those below `root`.
pub(crate) fn dockerfiles(root: &Path) -> Vec<PathBuf> {
    own_files(root, 0, &|path| path.strip_prefix(root).is_ok_and(is_dockerfile))
}

/// Whether `file` below `folder` is an OpenAPI description, by its path and its content.
pub(crate) fn is_description(folder: &Path, file: &Path) -> bool {
    let path = file.strip_prefix(folder).unwrap_or(file).to_string_lossy().to_lowercase();
    let text = || read_text(file).ok().filter(|text| text.contains("paths"));
    let document = || yaml_serde::from_str::<yaml_serde::Value>(&text()?).ok();
    is_data(file)
        && (path.contains("api") || path.contains("swagger"))
        && document()
            .is_some_and(|all| all.get("openapi").or(all.get("swagger")).and(all.get("paths")).is_some())
}

/// The one such file below `folder`.
pub(crate) fn description_below(folder: &Path) -> Option<PathBuf> {
    let mut files = data_files(folder);
    files.retain(|file| is_description(folder, file));
    // One description may be there as YAML and as JSON.
    files.dedup_by_key(|file| file.with_extension(""));
    best(files, |file| file.iter().count())
}

/// The manifest below `root` with a rolling Deployment of an image that has the name of that folder, or of a service that is built.
fn rolling_manifest(root: &Path, services: &[Service]) -> Option<PathBuf> {
    let built = services.iter().filter(|service| service.recipe.is_some() && service.known().is_none());
    let names =
        Vec::from_iter(built.flat_map(|service| {
            [name(root), service.name.clone(), format!("{}-{}", name(root), service.name)]
        }));
    let rolls = |object: Value| {
        let containers = object["spec"]["template"]["spec"]["containers"].as_array().into_iter().flatten();
        let mut images = containers.filter_map(|container| container["image"].as_str());
        object["kind"] == "Deployment"
            && object["spec"]["strategy"]["type"] != "Recreate"
            && images.any(|image| names.iter().any(|own| own == image_name(image)))
    };
    let file = data_files(root).into_iter().find(|file| {
        let text = read_text(file).unwrap_or_default();
        text.contains("apps/v1")
            && yaml_serde::Deserializer::from_str(&text)
                .map_while(|yaml| Value::deserialize(yaml).ok())
                .any(rolls)
    })?;
    Some(file.strip_prefix(root).ok()?.to_owned())
}

/// What a platform runs before the new version serves.
pub(crate) struct ReleasePhase {
    pub(crate) file: PathBuf,
    key: &'static str,
    /// What follows the key in its line, and in the lines that are indented below it.
    pub(crate) lines: Vec<String>,
}

impl ReleasePhase {
    /// That of the project with `compose_file`.
    pub(crate) fn of(compose_file: &Path, services: &[Service]) -> Option<Self> {
        let folder = folder_of(compose_file);
        let copied = Vec::from_iter(
            services.iter().flat_map(|service| &service.recipe).flat_map(|recipe| recipe.copied()),
        );
        let sources = services.iter().flat_map(Service::sources).chain(copied.iter().map(PathBuf::as_path));
        let mut folders = folders_above(&folder).chain(sources);
        folders.find_map(|folder| {
            RELEASE_PHASES.iter().find_map(|(file, key)| Self::read(folder.join(file), key))
        })
    }

    fn read(file: PathBuf, key: &'static str) -> Option<Self> {
        let text = read_text(&file).ok()?;
        let indent = |line: &str| line.len() - line.trim_start().len();
        let mut rest = text.lines().skip_while(|line| !line.trim_start().starts_with(key));
        let first = rest.next()?;
        let own = first.trim_start()[key.len()..].trim_start_matches([' ', '\t', '=']);
        let below = rest.take_while(|line| indent(line) > indent(first));
        Some(Self {
            file,
            key,
            lines: [own].into_iter().chain(below).map(|line| line.trim().to_owned()).collect(),
        })
    }

    /// Its command, if that is one line.
    pub(crate) fn command(&self) -> Option<&str> {
        let [line] = &self.lines[..] else { return None };
        let unquoted =
            ['"', '\''].into_iter().find_map(|quote| line.strip_prefix(quote)?.strip_suffix(quote));
        Some(unquoted.unwrap_or(line)).filter(|command| !command.is_empty())
    }

    /// Such as "`Procfile` has `release:`".
    pub(crate) fn words(&self) -> String {
        format!("`{}` has `{}`", self.file.file_name().unwrap_or_default().display(), self.key)
    }
}

/// Guesses a rolling update if the project of `compose_file` declares a release phase or a Deployment, and `workload` says nothing.
pub(crate) fn add_rollout(
    workload: &mut Keys,
    compose_file: &Path,
    services: &[Service],
    notes: &mut Vec<String>,
) {
    let folder = folder_of(compose_file);
    let found = ReleasePhase::of(compose_file, services);
    let found = found.map(|phase| phase.words()).or_else(|| {
        // Manifests of other projects may be further up.
        let file = rolling_manifest(&folder, services)?;
        notes.push(format!(
            "manifests such as `{}` aren't applied: to rehearse them, name their folder as the system",
            file.display()
        ));
        Some(format!("`{}` has a rolling Deployment", file.display()))
    });
    if let Some(why) = found.filter(|_| workload.iter().all(|(key, _)| key != "rollout")) {
        notes.push(format!(
            "{why}, so old code may serve during the migration. What fails only then warns, until you say `rollout: rolling` or `downtime`"
        ));
        workload.push(("rollout".to_owned(), "\"guessed\"".to_owned()));
    }
}
