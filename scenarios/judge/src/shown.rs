//! Reads the files in which a repository shows its requests. The setting names them, one a line.

use crate::host::{bytes_of, text_of};
use crate::requests::examples::{self, Example, Host};
use std::path::{Component, Path, PathBuf};
use users::Api;

/// One of those files.
pub(crate) struct Shown {
    pub(crate) path: PathBuf,
    /// Its path from their common folder, which is the same on each host.
    pub(crate) name: String,
    /// The folders in which a reader may run its commands.
    folders: Vec<PathBuf>,
}

/// Whether the file `name` with this `text` shows a request that may bring work.
pub fn shows_requests(name: &str, text: &str) -> bool {
    examples::of_file(name, text).iter().any(|one| !one.is_read() || one.host().0 == Host::Local)
}

pub(crate) fn files(setting: &str) -> Vec<Shown> {
    let paths = Vec::from_iter(setting.lines().map(str::trim).filter(|line| !line.is_empty()).map(Path::new));
    let file = |path: &&Path| {
        let above = || path.ancestors().skip(1);
        let common =
            above().position(|folder| paths.iter().all(|other| other.starts_with(folder))).unwrap_or(0);
        let root = above().position(|folder| folder.join(".git").exists()).unwrap_or(0);
        let name = above().nth(common).and_then(|folder| path.strip_prefix(folder).ok()).unwrap_or(path);
        let folders = above().take(1 + common.max(root)).map(|folder| Path::new(".").join(folder)).collect();
        Shown { path: path.to_path_buf(), name: name.display().to_string(), folders }
    };
    paths.iter().map(file).collect()
}

impl Shown {
    fn is_description(&self) -> bool {
        self.path.extension().is_some_and(|end| ["json", "yaml", "yml"].iter().any(|own| end == *own))
    }

    pub(crate) fn examples(&self) -> Result<Vec<Example>, String> {
        let text = if self.is_description() { String::new() } else { text_of(&self.path.to_string_lossy())? };
        Ok(examples::of_file(&self.name, &text))
    }

    /// Its operations, if it is an OpenAPI description.
    pub(crate) fn description(&self) -> Option<Result<Api, String>> {
        let path = self.path.to_string_lossy();
        let read = || {
            Api::from_file(&path, &text_of(&path)?, &|other| text_of(other).ok())
                .map_err(|why| why.to_string())
        };
        self.is_description().then(read)
    }

    /// The file that an example names. A document may name any, so it must be in the repository, and not be hidden as `.env` is.
    pub(crate) fn find(&self, name: &str) -> Option<PathBuf> {
        let inside = |folder: &PathBuf| {
            let path = folder.join(name).canonicalize().ok()?;
            let below =
                self.folders.iter().find_map(|own| path.strip_prefix(own.canonicalize().ok()?).ok())?;
            let is_plain = |part: Component<'_>| !part.as_os_str().to_string_lossy().starts_with('.');
            (below.components().all(is_plain) && path.is_file()).then(|| path.clone())
        };
        self.folders.iter().find_map(inside)
    }

    pub(crate) fn read(&self, name: &str) -> Option<Vec<u8>> {
        bytes_of(&self.find(name)?.to_string_lossy()).ok()
    }

    /// Its own path, and those of the files that it names.
    pub(crate) fn paths(&self) -> Vec<PathBuf> {
        let examples = self.examples().unwrap_or_default();
        let named = examples.iter().flat_map(Example::files).filter_map(|name| self.find(name));
        named.chain([self.path.clone()]).collect()
    }
}
