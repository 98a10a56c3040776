//! Checks a git revision out into the user's cache. The working tree, its index and its repository stay as they are.
#![expect(clippy::disallowed_methods, reason = "a project's files are the host's")]

use anyhow::{Context, Result, bail, ensure};
use sim::history::Digest;
use sim::plan::Plan;
use std::fs::{self, File};
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

/// An untracked file or folder that is larger is linked, not copied.
const COPY_BYTES_MAX: u64 = 64 << 20;

/// A revision of the repository around a project.
pub struct Checkout {
    repository: PathBuf,
    /// It has the repository's name, of which Compose and Helm make theirs.
    pub folder: PathBuf,
    /// What git ignores, such as `.env` and `node_modules`. Both versions have the working tree's.
    pub untracked: Vec<String>,
    /// All revisions of a repository use one folder, so that its builds stay mostly valid.
    _lock: File,
}

fn git(folder: &Path, index: Option<&Path>, arguments: &[&str]) -> Result<String> {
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

impl Checkout {
    /// That of `revision`, in the repository that has `project`. The files in `skipped` are hogwash's own.
    pub fn new(project: &Path, revision: &str, skipped: &[PathBuf]) -> Result<Self> {
        let here = if project.is_dir() { project.to_owned() } else { crate::files::folder_of(project) };
        let repository = git(&here, None, &["rev-parse", "--show-toplevel"]);
        let repository = PathBuf::from(repository.with_context(|| {
            format!("`{revision}` is no file or folder, and no revision of a git repository")
        })?);
        let Ok(commit) = git(
            &repository,
            None,
            &["rev-parse", "--verify", "--end-of-options", &format!("{revision}^{{commit}}")],
        ) else {
            if git(&repository, None, &["rev-parse", "--is-shallow-repository"])? == "true" {
                bail!(
                    "this shallow clone lacks `{revision}`: run `git fetch --depth 1 origin BRANCH` and use `--from FETCH_HEAD`, or clone all history"
                );
            }
            bail!(
                "`{revision}` is no file, folder or revision of this repository: correct it, or run `git fetch`"
            );
        };
        let cache =
            images::user_cache().context("there is no folder for the old version: set XDG_CACHE_HOME")?;
        let own = cache
            .join(crate::files::REVISIONS)
            .join(&Digest::of(repository.as_os_str().as_encoded_bytes()).to_string()[..12]);
        let folder = own.join(repository.file_name().unwrap_or("project".as_ref()));
        // It gets copies of `.env` and other secrets.
        let made = fs::DirBuilder::new()
            .recursive(true)
            .mode(0o700)
            .create(&own)
            .and_then(|()| File::create(own.join(".lock")));
        let lock = made.with_context(|| format!("`{}` can't be made: set XDG_CACHE_HOME", own.display()))?;
        lock.lock()?;
        check_out(&repository, &commit, &folder, &own)?;
        let mut checkout = Self { repository, folder, untracked: Vec::new(), _lock: lock };
        checkout.add_untracked(&Vec::from_iter(
            skipped.iter().chain([&cache]).filter_map(|path| path.canonicalize().ok()),
        ))?;
        Ok(checkout)
    }

    /// Where it has the working tree's `path`, if it does.
    pub fn find(&self, path: &Path) -> Option<PathBuf> {
        // A link to a file may have led elsewhere.
        let whole = if path.is_file() {
            crate::files::folder_of(path).canonicalize().ok()?.join(path.file_name()?)
        } else {
            path.canonicalize().ok()?
        };
        let own = super::contents::below(&self.folder, whole.strip_prefix(&self.repository).ok()?);
        own.exists().then_some(own)
    }

    /// Lets `plan` mount the revision's files where it names the working tree's, as `${PWD}` does.
    pub fn redirect(&self, plan: &mut Plan) {
        let moved = |word: &String| {
            let (source, target) = word.rsplit_once(':')?;
            Some(format!("{}:{target}", self.find(Path::new(source))?.display()))
        };
        for (_, value) in plan.settings.iter_mut().filter(|(key, _)| key.ends_with(".volumes")) {
            let words = programs::words(value).into_iter().flatten();
            *value = super::joined(&Vec::from_iter(words.map(|word| moved(&word).unwrap_or(word))));
        }
    }

    fn add_untracked(&mut self, skipped: &[PathBuf]) -> Result<()> {
        let list = |more: &[&str]| {
            git(
                &self.repository,
                None,
                &[&["ls-files", "-z", "--others", "--exclude-standard"], more].concat(),
            )
        };
        let names = list(&["--ignored", "--directory"])? + &list(&["--", ":(glob)**/.env"])?;
        for name in names.split('\0').map(|name| name.trim_end_matches('/')).filter(|name| !name.is_empty()) {
            let (source, target) = (self.repository.join(name), self.folder.join(name));
            let is_own = skipped.iter().any(|path| source.starts_with(path) || path.starts_with(&source))
                || name.contains("__pycache__");
            if is_own
                || target.symlink_metadata().is_ok()
                || !target.parent().is_some_and(|above| above.is_dir() && !above.is_symlink())
            {
                continue;
            }
            match room_after(&source, COPY_BYTES_MAX).is_some() {
                true => copy(&source, &target),
                false => std::os::unix::fs::symlink(&source, &target),
            }
            .with_context(|| format!("`{name}` can't be given to the old version"))?;
            self.untracked.push(name.to_owned());
        }
        Ok(())
    }
}

/// `bytes` minus the size of `path`. `None` if it is too large, or can't be read.
fn room_after(path: &Path, bytes: u64) -> Option<u64> {
    let file = path.symlink_metadata().ok().filter(|file| !file.is_file() || File::open(path).is_ok())?;
    let left = bytes.checked_sub(file.len().max(4096))?;
    if file.is_dir() {
        fs::read_dir(path).ok()?.try_fold(left, |left, entry| room_after(&entry.ok()?.path(), left))
    } else {
        Some(left)
    }
}

fn copy(from: &Path, to: &Path) -> std::io::Result<()> {
    if from.is_symlink() {
        std::os::unix::fs::symlink(fs::read_link(from)?, to)?;
    } else if from.is_file() {
        fs::copy(from, to)?;
    } else if from.is_dir() {
        fs::create_dir(to)?;
        for entry in fs::read_dir(from)? {
            let name = entry?.file_name();
            copy(&from.join(&name), &to.join(&name))?;
        }
    }
    Ok(())
}

/// Makes `folder` what `commit` has, with its submodules. Files that stay the same keep their times.
fn check_out(repository: &Path, commit: &str, folder: &Path, indexes: &Path) -> Result<()> {
    fs::create_dir_all(folder)?;
    let index = indexes.join(format!(".index-{}", Digest::of(folder.as_os_str().as_encoded_bytes())));
    let places = [
        format!("--git-dir={}", git(repository, None, &["rev-parse", "--absolute-git-dir"])?),
        format!("--work-tree={}", folder.display()),
    ];
    let there = |arguments: &[&str]| {
        git(folder, Some(&index), &[&[places[0].as_str(), &places[1]], arguments].concat())
    };
    there(&["clean", "-dxfq"])?;
    there(&["read-tree", "--reset", "-u", "--no-recurse-submodules", commit])?;
    // The files of a removed submodule are untracked only now.
    there(&["clean", "-dxfq"])?;
    for entry in
        there(&["ls-files", "-z", "--stage"])?.split('\0').filter_map(|entry| entry.strip_prefix("160000 "))
    {
        let Some((commit, path)) =
            entry.split_once(" 0\t").filter(|(_, path)| repository.join(path).join(".git").exists())
        else {
            continue;
        };
        check_out(&repository.join(path), commit, &folder.join(path), indexes)
            .with_context(|| format!("the submodule `{path}` lacks its old commit: run `git fetch` there"))?;
    }
    Ok(())
}
