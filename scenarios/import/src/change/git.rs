//! Asks git about a repository, and changes nothing in it.

use anyhow::{Context, Result, ensure};
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

pub(crate) fn git(folder: &Path, index: Option<&Path>, arguments: &[&str]) -> Result<String> {
    let mut command = Command::new("git");
    command.current_dir(folder).args([
        "-c",
        "core.fsmonitor=false",
        "-c",
        "core.hooksPath=/dev/null",
        "-c",
        "core.sparseCheckout=false",
        "-c",
        "core.splitIndex=false",
    ]);
    // A hook that calls hogwash has these.
    for name in ["GIT_DIR", "GIT_WORK_TREE", "GIT_INDEX_FILE", "GIT_COMMON_DIR", "GIT_PREFIX"] {
        command.env_remove(name);
    }
    command.args(arguments).envs(index.map(|index| ("GIT_INDEX_FILE", index))).stdin(Stdio::null());
    let output = command
        .output()
        .context("`git` can't be started: install it, or name a folder with the old version")?;
    ensure!(
        output.status.success(),
        "git says: {}",
        sim::text::harmless(String::from_utf8_lossy(&output.stderr).trim())
    );
    Ok(String::from_utf8_lossy(&output.stdout).trim_end_matches('\n').to_owned())
}

pub(super) fn commit_of(folder: &Path, revision: &str) -> Result<String> {
    git(folder, None, &["rev-parse", "--verify", "--end-of-options", &format!("{revision}^{{commit}}")])
}

/// The paths that git lists for `arguments`, which have `-z`.
pub(super) fn list(repository: &Path, arguments: &[&str]) -> Result<Vec<PathBuf>> {
    Ok(git(repository, None, arguments)?.split_terminator('\0').map(PathBuf::from).collect())
}

/// Where `repository` keeps `name`, such as `objects`.
pub(super) fn own_path(repository: &Path, name: &str) -> Result<PathBuf> {
    Ok(repository.join(git(repository, None, &["rev-parse", "--git-path", name])?))
}

/// The tracked files of the working tree whose content isn't that of `commit`, by git's own rules for line ends and flags.
pub(super) fn modified(repository: &Path, commit: &str, scratch: &Path) -> Result<Vec<PathBuf>> {
    // `git diff` writes the index, so it gets a copy. Its time tells git which entries it can't trust.
    let (index, copy) = (own_path(repository, "index")?, scratch.join(".listing"));
    let _ = [&copy, &copy.with_extension("lock")].map(fs::remove_file);
    if index.exists() {
        fs::copy(&index, &copy)?;
        File::options().write(true).open(&copy)?.set_modified(index.metadata()?.modified()?)?;
    }
    let flags = ["-z", "--name-only", "--no-renames", "--no-ext-diff", "--ignore-submodules=none"];
    let arguments = [&["-c", "diff.autoRefreshIndex=true", "diff"], &flags[..], &[commit, "--"]].concat();
    Ok(git(repository, Some(&copy), &arguments)?.split_terminator('\0').map(PathBuf::from).collect())
}

/// The commit and the path of each submodule in the output of `ls-files -z --stage`.
pub(super) fn submodules(listing: &str) -> impl Iterator<Item = (&str, &str)> {
    listing.split('\0').filter_map(|entry| entry.strip_prefix("160000 ")?.split_once(" 0\t"))
}
