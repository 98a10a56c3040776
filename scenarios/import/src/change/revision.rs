//! Checks a git revision out into the user's cache. The working tree, its index and its repository stay as they are.
#![expect(clippy::disallowed_methods, reason = "a project's files are the host's")]

use super::contents::{below, differing};
use anyhow::{Context, Result, bail, ensure};
use scenarios::store::DEFAULT_STORE;
use sim::history::Digest;
use sim::plan::Plan;
use std::collections::{BTreeSet, VecDeque};
use std::fs::{self, File};
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

/// An untracked file or folder that is larger is linked, not copied.
const COPY_BYTES_MAX: u64 = 64 << 20;

/// A revision of the repository around a project.
pub struct Checkout {
    pub(super) repository: PathBuf,
    commit: String,
    /// Says so if the revision has commits that the working tree lacks.
    pub behind: Option<String>,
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

fn folder_with(project: &Path) -> PathBuf {
    if project.is_dir() { project.to_owned() } else { crate::files::folder_of(project) }
}

fn commit_of(folder: &Path, revision: &str) -> Result<String> {
    git(folder, None, &["rev-parse", "--verify", "--end-of-options", &format!("{revision}^{{commit}}")])
}

/// Whether `name` is a revision of the repository around `project`.
pub fn is_revision(project: &Path, name: &str) -> bool {
    commit_of(&folder_with(project), name).is_ok()
}

/// If the working tree lacks commits of `revision`: the commit to compare with, and a note. A merge would keep a branch's commits.
fn behind(repository: &Path, revision: &str, commit: &str) -> Option<(String, String)> {
    let merging = commit_of(repository, "MERGE_HEAD").unwrap_or_else(|_| "HEAD".to_owned());
    let base = git(repository, None, &["merge-base", commit, "HEAD", &merging])
        .ok()
        .filter(|base| base != commit)?;
    let name = git(
        repository,
        None,
        &["rev-parse", "--symbolic-full-name", "--verify", "--end-of-options", revision],
    )
    .ok()?;
    let short = &base[..10];
    let lack = format!("the working tree is behind {revision}");
    Some(
        if revision == "FETCH_HEAD" || name.starts_with("refs/heads/") || name.starts_with("refs/remotes/") {
            (
                base.clone(),
                format!(
                    "{lack}, so it is compared with their merge base {short}; `--from {revision}~0` takes the tip"
                ),
            )
        } else {
            (
                commit.to_owned(),
                format!(
                    "{lack}, so this change also undoes commits; `--from {short}` takes their merge base"
                ),
            )
        },
    )
}

impl Checkout {
    /// That of `revision`, in the repository that has `project`. The files in `skipped` are hogwash's own.
    pub fn new(project: &Path, revision: &str, skipped: &[PathBuf]) -> Result<Self> {
        let repository = git(&folder_with(project), None, &["rev-parse", "--show-toplevel"]);
        let repository = PathBuf::from(repository.with_context(|| {
            format!("`{revision}` is no file or folder, and no revision of a git repository")
        })?);
        let Ok(commit) = commit_of(&repository, revision) else {
            if git(&repository, None, &["rev-parse", "--is-shallow-repository"])? == "true" {
                bail!(
                    "this shallow clone lacks `{revision}`: run `git fetch --depth 1 origin BRANCH` and use `--from FETCH_HEAD`, or clone all history"
                );
            }
            bail!(
                "`{revision}` is no file, folder or revision of this repository: correct it, or run `git fetch`"
            );
        };
        let (base, behind) = behind(&repository, revision, &commit).unzip();
        let commit = base.unwrap_or(commit);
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
        let link = own.join(crate::files::WORKING_TREE);
        if !link.is_symlink() {
            std::os::unix::fs::symlink(&repository, link)?;
        }
        check_out(&repository, &commit, &folder, &own)?;
        let mut checkout = Self { repository, commit, behind, folder, untracked: Vec::new(), _lock: lock };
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
        let own = below(&self.folder, whole.strip_prefix(&self.repository).ok()?);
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

    /// The paths of the working tree that git lists for `arguments`.
    fn list(&self, arguments: &[&str]) -> Result<Vec<PathBuf>> {
        Ok(git(&self.repository, None, arguments)?.split_terminator('\0').map(PathBuf::from).collect())
    }

    /// The files of the working tree that differ from the revision, also removed ones.
    pub(super) fn changed(&self, skipped: &[PathBuf]) -> Result<BTreeSet<PathBuf>> {
        // `git diff` would write the index. This also lists files that were only touched.
        let mut listed = self.list(&["diff-index", "-z", "--name-only", &self.commit, "--"])?;
        listed.extend(self.list(&["ls-files", "-z", "--others", "--exclude-standard"])?);
        let mut changed = BTreeSet::new();
        for name in listed {
            let [old, new] = [&self.folder, &self.repository].map(|root| root.join(&name));
            let is_own = |above: &Path| {
                above.ends_with(DEFAULT_STORE)
                    || above.ends_with("__pycache__")
                    || skipped.iter().any(|own| own == above)
            };
            if !new.ancestors().take_while(|above| *above != self.repository).any(is_own) {
                changed.extend(differing([&old, &new], skipped).iter().map(|path| below(&new, path)));
            }
        }
        Ok(changed)
    }

    /// The files that git tracks, from the repository's root.
    pub(super) fn tracked(&self) -> Result<Vec<PathBuf>> {
        self.list(&["ls-files", "-z"])
    }

    /// The ignored file or folder that has `path`, which both versions share.
    pub(super) fn shared(&self, path: &Path) -> Option<&str> {
        self.untracked.iter().map(String::as_str).find(|name| path.starts_with(self.repository.join(name)))
    }

    fn add_untracked(&mut self, skipped: &[PathBuf]) -> Result<()> {
        let list = |more: &[&str]| {
            self.list(&[&["ls-files", "-z", "--others", "--exclude-standard"], more].concat())
        };
        let mut open =
            VecDeque::from([list(&["--ignored", "--directory"])?, list(&["--", ":(glob)**/.env"])?].concat());
        while let Some(name) = open.pop_front() {
            let [source, target] = [&self.repository, &self.folder].map(|root| below(root, &name));
            let is_own = skipped.iter().any(|path| source.starts_with(path))
                || name.iter().any(|part| part == "__pycache__");
            if is_own
                || target.symlink_metadata().is_ok()
                || !target.parent().is_some_and(|above| above.is_dir() && !above.is_symlink())
            {
                continue;
            }
            if skipped.iter().any(|path| path.starts_with(&source)) {
                // Maven and Cargo build beside hogwash's store.
                let inner = crate::files::matching(&source, "*");
                // An empty folder would make the old version's image another than in the first call.
                if !inner.iter().all(|path| skipped.contains(path)) {
                    fs::create_dir(&target)?;
                }
                open.extend(
                    inner
                        .iter()
                        .filter_map(|path| Some(path.strip_prefix(&self.repository).ok()?.to_owned())),
                );
                continue;
            }
            match room_after(&source, COPY_BYTES_MAX).is_some() {
                true => copy(&source, &target),
                false => std::os::unix::fs::symlink(&source, &target),
            }
            .with_context(|| format!("`{}` can't be given to the old version", name.display()))?;
            self.untracked.push(name.components().as_path().display().to_string());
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
    // The caller has the lock on this folder, so git's own is that of a killed checkout.
    if fs::remove_file(index.with_extension("lock")).is_ok() {
        let _ = fs::remove_file(&index);
    }
    let places = [
        format!("--git-dir={}", git(repository, None, &["rev-parse", "--absolute-git-dir"])?),
        format!("--work-tree={}", folder.display()),
    ];
    let there = |arguments: &[&str]| {
        git(folder, Some(&index), &[&[places[0].as_str(), &places[1]], arguments].concat())
    };
    there(&["clean", "-dxffq"])?;
    there(&["read-tree", "--reset", "-u", "--no-recurse-submodules", commit])?;
    // The files of a removed submodule are untracked only now.
    there(&["clean", "-dxffq"])?;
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
