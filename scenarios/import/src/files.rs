//! Paths, and the host's files.
#![expect(clippy::disallowed_methods, reason = "a project's files are the host's")]

use anyhow::{Context, Result, ensure};
use std::path::{Component, Path, PathBuf};

/// Maximum length of a file that is read as text.
const TEXT_BYTES_MAX: u64 = 4 << 20;

/// The text of a file in any usual encoding, with Unix line ends.
pub(super) fn read_text(path: &Path) -> Result<String> {
    let cannot = || format!("`{}` can't be read", path.display());
    let file = path.metadata().with_context(cannot)?;
    ensure!(file.is_file() && file.len() <= TEXT_BYTES_MAX, "{}: it isn't a file of at most 4 MiB", cannot());
    Ok(sim::encoding::lines(&std::fs::read(path).with_context(cannot)?))
}

/// The absolute form of `path`.
pub(super) fn whole(path: &Path) -> PathBuf {
    cleaned(&std::path::absolute(Path::new(".").join(path)).unwrap_or_else(|_| path.to_owned()))
}

/// The folder that the file `path` is in.
pub(super) fn folder_of(path: &Path) -> PathBuf {
    whole(path).parent().map(Path::to_owned).unwrap_or_default()
}

/// `path` as a file in `folder` names it.
pub(super) fn relative(path: &Path, folder: &Path) -> String {
    path.strip_prefix(folder)
        .map_or(path.to_owned(), |below| Path::new(".").join(below))
        .display()
        .to_string()
}

/// The way from `folder` to `path`, which is the same in every clone.
pub(super) fn path_from(folder: &Path, path: &Path) -> String {
    let (folder, path) = (whole(folder), whole(path));
    let shared = folder.iter().zip(&path).take_while(|(one, other)| one == other).count();
    let way =
        PathBuf::from_iter(folder.iter().skip(shared).map(|_| "..".as_ref()).chain(path.iter().skip(shared)));
    if way.as_os_str().is_empty() { ".".to_owned() } else { way.display().to_string() }
}

/// `path` without `.` and `..`.
pub(super) fn cleaned(path: &Path) -> PathBuf {
    let mut result = PathBuf::new();
    for part in path.components() {
        if part == Component::ParentDir {
            result.pop();
        } else {
            result.push(part);
        }
    }
    result
}

/// The name of the program at `path`.
pub(super) fn name(path: &str) -> &str {
    path.rsplit('/').next().unwrap_or_default()
}

/// `path` as seen from `folder`, without `.`, `..` and a slash at the end.
pub(super) fn within(folder: &str, path: &str) -> String {
    cleaned(&PathBuf::from("/").join(folder).join(path)).display().to_string()
}

/// Whether `name` fits `pattern`, with `*`, `?` and `[a-z]`. As in `COPY`, `**` is only `*`.
fn fits(pattern: &str, name: &str) -> bool {
    pattern == name
        || glob::Pattern::new(&pattern.replace("**", "*")).is_ok_and(|pattern| pattern.matches(name))
}

/// The files and folders that `pattern`, such as `package*.json`, means below `folder`.
pub(super) fn matching(folder: &Path, pattern: &str) -> Vec<PathBuf> {
    let mut found = vec![folder.to_owned()];
    for part in within("/", pattern).split('/').filter(|part| !part.is_empty()) {
        let below = |folder: &PathBuf| {
            let entries = std::fs::read_dir(folder).into_iter().flatten().flatten();
            entries.filter(|entry| fits(part, &entry.file_name().to_string_lossy())).map(|entry| entry.path())
        };
        found = found.iter().flat_map(below).collect();
    }
    found.sort();
    found
}

/// The folder of all checkouts in the user's cache.
pub(crate) const REVISIONS: &str = "revisions";

/// Beside a checkout, the link to its working tree.
pub(crate) const WORKING_TREE: &str = ".working-tree";

/// What `path` means in a file of `folder`. If it leads out of a checkout, it means what it does in the working tree.
pub(crate) fn resolved(folder: &Path, path: &str) -> PathBuf {
    let plain = cleaned(&folder.join(path));
    let outside = || {
        let revisions = images::user_cache()?.join(REVISIONS);
        let checkout = folder.ancestors().find(|above| above.ancestors().nth(2) == Some(&revisions))?;
        let tree = checkout
            .with_file_name(WORKING_TREE)
            .read_link()
            .ok()
            .filter(|_| !plain.starts_with(checkout))?;
        let meant = cleaned(&tree.join(folder.strip_prefix(checkout).ok()?).join(path));
        // `${PWD}` leads back into the repository.
        Some(meant.strip_prefix(&tree).map_or(meant.clone(), |below| cleaned(&checkout.join(below))))
    };
    outside().unwrap_or(plain)
}

/// Whether `path` is a checkout's link into the working tree. A build must copy its files, or it would write there.
pub(crate) fn is_lent(path: &Path) -> bool {
    let is_in = |cache: PathBuf| {
        let above = folder_of(path).canonicalize().ok()?;
        Some(above.starts_with(cache.join(REVISIONS).canonicalize().ok()?))
    };
    path.read_link()
        .is_ok_and(|target| target.is_absolute() && target.file_name() == path.file_name() && target.exists())
        && images::user_cache().and_then(is_in) == Some(true)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn brackets_make_a_source_optional() {
        assert!(fits("yarn.loc[k]", "yarn.lock") && fits("[id].js", "[id].js") && !fits("a?", "a"));
    }

    #[test]
    fn no_path_leaves_its_root() {
        assert_eq!(within("/app", "../../../etc/./x/"), "/etc/x");
    }
}
