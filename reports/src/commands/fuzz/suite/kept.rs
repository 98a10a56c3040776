//! Copies of what a build tool has made. Each is named by its content, so no later build changes what a command runs.

use anyhow::{Context, Result};
use sim::history::Digest;
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

/// The number of earlier builds that stay for their stored runs, beside those that commands still use.
const EARLIER: usize = 2;
const DIGITS: usize = 16;

/// A copy, which stays at least as long as this does.
pub(super) struct Kept {
    pub(super) path: PathBuf,
    _lock: File,
}

fn remove(path: &Path) {
    let _ = fs::remove_file(path).or_else(|_| fs::remove_dir_all(path));
}

impl Kept {
    /// A folder in `builds` with the `files`, by their paths in there.
    pub(super) fn files(files: &BTreeMap<PathBuf, PathBuf>, builds: &Path) -> Result<Self> {
        let keep = || {
            let line = |(name, file): (&PathBuf, &PathBuf)| {
                Ok(format!("{name:?} {}\n", Digest::of(&fs::read(file)?)))
            };
            let digest = Digest::of(files.iter().map(line).collect::<io::Result<String>>()?.as_bytes());
            Self::new(builds, "", digest, |new| {
                fs::create_dir(new)?;
                files.iter().try_for_each(|(name, file)| {
                    new.join(name).parent().map_or(Ok(()), fs::create_dir_all)?;
                    fs::copy(file, new.join(name)).map(drop)
                })
            })
        };
        keep().with_context(|| format!("cannot write `{}`", builds.display()))
    }

    /// A file beside `program`. A program may find other files by its own path.
    pub(super) fn beside(program: &Path) -> Result<Self> {
        let start = format!("{}.hogwash-", program.file_name().unwrap_or_default().display());
        let keep = || {
            let digest = Digest::of(&fs::read(program)?);
            let folder = program.parent().unwrap_or(Path::new("."));
            Self::new(folder, &start, digest, |new| fs::copy(program, new).map(drop))
        };
        keep().with_context(|| format!("cannot write beside `{}`", program.display()))
    }

    /// The copy in `folder` whose name is `start` and `digest`. `write` makes it if it is missing.
    fn new(
        folder: &Path,
        start: &str,
        digest: Digest,
        write: impl Fn(&Path) -> io::Result<()>,
    ) -> io::Result<Self> {
        fs::create_dir_all(folder)?;
        // One command at a time adds and removes copies. Without file locks, none is removed.
        let turn = File::open(folder)?;
        let _ = turn.lock();
        let path = folder.join(format!("{start}{}", &digest.to_string()[..DIGITS]));
        if !path.exists() {
            let new = folder.join(format!("{start}new"));
            remove(&new);
            write(&new).and_then(|()| fs::rename(&new, &path)).inspect_err(|_| remove(&new))?;
        }
        let lock = File::open(&path)?;
        let _ = lock.lock_shared();
        let is_copy = |entry: &fs::DirEntry| {
            entry.file_name().to_string_lossy().strip_prefix(start).is_some_and(|rest| rest.len() == DIGITS)
        };
        let mut unused =
            Vec::from_iter(folder.read_dir()?.flatten().filter(is_copy).map(|entry| entry.path()));
        unused.retain(|other| File::open(other).is_ok_and(|other| other.try_lock().is_ok()));
        unused.sort_by_key(|other| other.metadata().and_then(|other| other.modified()).ok());
        unused.iter().rev().skip(EARLIER).for_each(|old| remove(old));
        Ok(Self { path, _lock: lock })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_copy_in_use_outlasts_any_number_of_builds_and_others_are_removed() {
        let folder = tempfile::tempdir().unwrap();
        let program = folder.path().join("tests");
        let build = |number: u32| {
            fs::write(&program, number.to_string()).unwrap();
            Kept::beside(&program).unwrap()
        };
        let running = build(0);
        (1..9).for_each(|number| drop(build(number)));
        assert_eq!(fs::read_to_string(&running.path).unwrap(), "0");
        assert_eq!(folder.path().read_dir().unwrap().count(), 3 + EARLIER);
        assert_eq!(build(0).path, running.path);
    }
}
