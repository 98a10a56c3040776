//! Finds the system that a path stands for. Every command that takes one asks here.

use crate::compose::USUAL;
use crate::files::{folder_of, relative, whole};
use crate::project_file::{PROJECT_FILE, ProjectFile};
use crate::{compose, is_compose, is_kubernetes, kubernetes, repository};
use anyhow::{Result, bail};
use sim::stack::Stack;
use std::path::{Path, PathBuf};

/// What a path stands for.
#[derive(Debug)]
pub struct Located {
    /// The compose file, the manifests or their folder. Any other path stays as it is.
    pub system: PathBuf,
    /// The `hogwash.toml` of that system.
    pub file: Option<ProjectFile>,
    /// What was guessed, or left aside.
    pub notes: Vec<String>,
}

/// The system of `path`: a folder, a `hogwash.toml`, a compose file or manifests.
pub fn locate(path: &Path, stack: &dyn Stack) -> Result<Located> {
    let mut notes = Vec::new();
    if let Some(own) = [path.to_owned(), path.join(PROJECT_FILE)].iter().find(|own| ProjectFile::is_at(own)) {
        let file = ProjectFile::read(own, stack)?;
        return Ok(Located { system: system_of(&file, &mut notes)?, file: Some(file), notes });
    }
    let mut system = if path.is_dir() { in_folder(path, &mut notes)? } else { path.to_owned() };
    let is_deployed = system.exists() && (is_compose(&system) || is_kubernetes(&system));
    let above = is_deployed.then(|| file_above(&system)).flatten();
    let mut file = above.map(|path| ProjectFile::read(&path, stack)).transpose()?;
    let is_other = |file: &mut ProjectFile| {
        !system_of(file, &mut Vec::new()).is_ok_and(|own| first_file(&own) == first_file(&system))
    };
    if let Some(other) = file.take_if(is_other) {
        notes.push(format!("`{}` is about another system, so it isn't used", other.path.display()));
    }
    system = file.as_ref().and_then(|file| file.system.first().cloned()).unwrap_or(system);
    Ok(Located { system, file, notes })
}

/// Whether `folder` has a system, or several that a `hogwash.toml` must choose from.
pub fn has_system(folder: &Path) -> bool {
    ProjectFile::is_at(&folder.join(PROJECT_FILE))
        || is_compose(folder)
        || is_kubernetes(folder)
        || !repository::compose_files_below(folder).is_empty()
}

fn first_file(system: &Path) -> Option<PathBuf> {
    compose::files(system, &[]).first().map_or(system, PathBuf::as_path).canonicalize().ok()
}

/// The nearest `hogwash.toml` at or above `system`, in its repository or below the current folder.
fn file_above(system: &Path) -> Option<PathBuf> {
    let (start, here) =
        (if system.is_dir() { whole(system) } else { folder_of(system) }, whole(Path::new(".")));
    let folders =
        repository::folders_above(&start).chain(start.ancestors().filter(|above| above.starts_with(&here)));
    let found = folders.map(|folder| folder.join(PROJECT_FILE)).find(|file| ProjectFile::is_at(file))?;
    Some(relative(&found, &here).into())
}

fn system_of(file: &ProjectFile, notes: &mut Vec<String>) -> Result<PathBuf> {
    let folder = file.path.parent().filter(|folder| !folder.as_os_str().is_empty()).unwrap_or(Path::new("."));
    match file.system.first().map_or(folder, PathBuf::as_path) {
        folder if folder.is_dir() => in_folder(folder, notes),
        named if is_compose(named) || is_kubernetes(named) => Ok(named.to_owned()),
        other => bail!(
            "`system` in `{}` names `{}`, which is no compose file or manifest",
            file.path.display(),
            other.display()
        ),
    }
}

fn in_folder(folder: &Path, notes: &mut Vec<String>) -> Result<PathBuf> {
    if is_compose(folder) || kubernetes::has_workloads(folder) {
        return Ok(folder.to_owned());
    }
    match &repository::likeliest_compose_files(folder)[..] {
        [file] => {
            notes.push(format!("the compose file is `{}`", file.display()));
            Ok(file.clone())
        }
        // Reading them says what they lack.
        [] if is_kubernetes(folder) => Ok(folder.to_owned()),
        _ => bail!(no_compose_file(folder)),
    }
}

/// The smallest compose file for a repository that has only a Dockerfile.
const FOR_DOCKERFILE: &str = "services:\n  web: { build: ., ports: [\"8000:8000\"], volumes: [\"data:/data\"] }\nvolumes: { data: {} }";

/// The error for a `folder` without a compose file of a usual name, with those that it has nearby.
pub(crate) fn no_compose_file(folder: &Path) -> String {
    let mut found = repository::compose_files_below(folder);
    if found.is_empty() {
        found = repository::files_with_services(folder);
    }
    if found.is_empty() {
        let patterns = ["*compose*.y*ml", "*/*compose*.y*ml", "*/*/*compose*.y*ml"];
        found.extend(patterns.iter().flat_map(|pattern| crate::files::matching(folder, pattern)));
    }
    let found = Vec::from_iter(found.iter().take(8).map(|file| file.display().to_string())).join(", ");
    let has_dockerfile = folder.join("Dockerfile").is_file();
    let (folder, usual) = (folder.display(), USUAL.join(", "));
    if found.is_empty() && has_dockerfile {
        format!(
            "`{folder}` has no compose file ({usual}). To run its Dockerfile, save this as compose.yaml, with your port and your data folder:\n{FOR_DOCKERFILE}"
        )
    } else if found.is_empty() {
        format!("`{folder}` has no compose file ({usual}): name one, or write a scenario file")
    } else {
        format!(
            "`{folder}` has no compose file of a usual name: name one of {found}\n`system` in {PROJECT_FILE} names it for all commands, and `hogwash init FILE` writes that line"
        )
    }
}
