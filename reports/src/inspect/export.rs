//! Writes a node's files into a new folder of the host, and nowhere else.

use super::files::{Kind, target};
use anyhow::{Context, Result, bail};
use programs::inspect::host_path;
use sim::inspect::{File, Files};
use std::fs;
use std::io::{self, Seek, SeekFrom, Write};
use std::path::{Component, Path, PathBuf};

/// Checks that `folder` doesn't exist, or is empty.
pub(crate) fn check(folder: &Path) -> Result<()> {
    let name = folder.display();
    match folder.read_dir().map(|mut entries| entries.next().is_none()) {
        Ok(true) => Ok(()),
        Ok(false) => bail!("`{name}` isn't empty: name a new folder for the files"),
        Err(_) if folder.symlink_metadata().is_ok() => {
            bail!("`{name}` is no folder that can be read: name a new one")
        }
        Err(_) => Ok(()),
    }
}

/// Writes `files` to `folder`, which only this user can enter. Returns the number of regular files.
pub(crate) fn write(folder: &Path, files: &Files) -> Result<u64> {
    check(folder)?;
    let cannot = |path: &Path| format!("`{}` cannot be written", path.display());
    fs::create_dir_all(folder).and_then(|()| set_mode(folder, 0o700)).with_context(|| cannot(folder))?;
    let mut count = 0;
    // Folders come first, and a name is either a folder or a link: so no path leads through a link.
    for (path, file) in &files.by_path {
        let Some(kind) = Kind::of(file) else { continue };
        let within = host_path(path.trim_start_matches('/'));
        if !within.components().all(|part| matches!(part, Component::Normal(_))) {
            bail!("`{path}` is no valid name on this host");
        }
        let real = folder.join(&within);
        count += u64::from(kind == Kind::Regular);
        let written = match kind {
            Kind::Folder => fs::create_dir(&real).and_then(|()| keep_mode(&real, file, 0o700)),
            Kind::Regular => write_file(&real, file).and_then(|()| keep_mode(&real, file, 0o600)),
            Kind::Link => link(&confined(&within, Path::new(&target(file))), &real),
        };
        written.with_context(|| cannot(&real))?;
    }
    Ok(count)
}

/// Holes stay holes.
fn write_file(real: &Path, file: &File) -> io::Result<()> {
    let mut new = fs::File::create_new(real)?;
    for (at, piece) in &file.pieces {
        new.seek(SeekFrom::Start(*at))?;
        new.write_all(piece)?;
    }
    new.set_len(file.status.length)
}

/// What the link at `path` must say to lead to `target` within the export. Otherwise a program that is run on the export would
/// reach the host's files.
fn confined(path: &Path, target: &Path) -> PathBuf {
    if target.components().all(|part| matches!(part, Component::Normal(_) | Component::CurDir)) {
        return target.to_owned();
    }
    let folder = path.parent().unwrap_or(path);
    let mut within = folder.to_owned();
    for part in target.components() {
        match part {
            Component::Normal(name) => within.push(name),
            Component::ParentDir => _ = within.pop(),
            Component::RootDir | Component::Prefix(_) => within.clear(),
            Component::CurDir => {}
        }
    }
    let up: PathBuf = folder.components().map(|_| Component::ParentDir).collect();
    Path::new(".").join(up).components().chain(within.components()).collect()
}

/// Gives `real` the permissions of `file`, without setuid and the like, and with `own` for its new owner.
fn keep_mode(real: &Path, file: &File, own: u32) -> io::Result<()> {
    set_mode(real, file.status.attributes.mode & 0o755 | own)
}

#[cfg(unix)]
fn set_mode(path: &Path, mode: u32) -> io::Result<()> {
    fs::set_permissions(path, std::os::unix::fs::PermissionsExt::from_mode(mode))
}

#[cfg(not(unix))]
fn set_mode(_: &Path, _: u32) -> io::Result<()> {
    Ok(())
}

#[cfg(unix)]
fn link(target: &Path, path: &Path) -> io::Result<()> {
    std::os::unix::fs::symlink(target, path)
}

/// Only programs make links, and they need Linux.
#[cfg(not(unix))]
fn link(_: &Path, _: &Path) -> io::Result<()> {
    Err(io::ErrorKind::Unsupported.into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_link_leads_out_of_the_export() {
        for (path, target, expected) in [
            ("data/current", "v2/file", "v2/file"),
            ("data/wal", "/wal", "./../wal"),
            ("data/wal", "../logs/x", "./../logs/x"),
            ("a/b/up", "../../../../etc", "./../../etc"),
            ("root", "/", "."),
            ("sly", "root/../..", "."),
        ] {
            assert_eq!(confined(Path::new(path), Path::new(target)).to_str(), Some(expected));
        }
    }
}
