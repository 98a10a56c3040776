//! Calls that take a path, which is absolute and has no `.` or `..` here.

use super::descriptors::{self, Body};
use super::overlay::{self, Found};
use super::{Answer, Change, Stop, call, fail, look, operate};
use crate::history::NodeIndex;
use crate::simulated::disk::{Disk, Opening, Status, Timed};
use crate::simulated::host_data::{self, Use};
use crate::simulated::{kernel, time};
use libc::c_int;

/// `path` from the root. A relative one starts at the descriptor `directory`, or in the host's current folder.
pub(crate) fn resolve(directory: c_int, path: &[u8]) -> Answer<String> {
    let not_text = |path: String| Stop::Refused("a name that isn't UTF-8", path);
    let path = str::from_utf8(path).map_err(|_| not_text(String::from_utf8_lossy(path).into_owned()))?;
    let start = match directory {
        _ if path.is_empty() => return fail(libc::ENOENT),
        _ if path.starts_with('/') => std::path::PathBuf::new(),
        libc::AT_FDCWD => std::env::current_dir()?,
        descriptors::FIRST.. => descriptors::path(directory)?.into(),
        _ => std::fs::read_link(format!("/proc/self/fd/{directory}"))?,
    };
    let mut names = Vec::new();
    let start = start.to_str().ok_or_else(|| not_text(start.display().to_string()))?;
    for name in start.split('/').chain(path.split('/')) {
        match name {
            "" | "." => {}
            ".." => _ = names.pop(),
            _ if name.len() > 255 => return fail(libc::ENAMETOOLONG),
            _ => names.push(name),
        }
    }
    Ok(format!("/{}", names.join("/")))
}

/// The status of `path` on the node's disk.
pub(crate) fn status(node: NodeIndex, path: &str) -> Answer<Status> {
    match overlay::find(node, path)? {
        Found::Disk(status) => Ok(status),
        Found::Host(_) => Err(Stop::Host),
        Found::Nowhere(errno) => fail(errno),
    }
}

pub(crate) fn open(node: NodeIndex, path: &str, flags: c_int, mode: u32) -> Answer {
    let has = |flag: c_int| flags & flag == flag;
    let writes = flags & libc::O_ACCMODE != libc::O_RDONLY;
    if ["/dev/random", "/dev/urandom"].contains(&path) {
        return descriptors::add(node, path, flags, Body::Entropy);
    }
    let is_directory = match overlay::find(node, path)? {
        Found::Nowhere(libc::ENOENT) if has(libc::O_CREAT) => return create(node, path, flags, mode),
        Found::Nowhere(errno) => return fail(errno),
        _ if has(libc::O_CREAT | libc::O_EXCL) => return fail(libc::EEXIST),
        Found::Host(_) if has(libc::O_NOFOLLOW) && std::path::Path::new(path).is_symlink() => {
            return fail(libc::ELOOP);
        }
        Found::Host(file) if !file.is_dir() && !file.is_file() => return Err(Stop::Host),
        Found::Host(file) if file.is_file() && !writes && !has(libc::O_DIRECTORY) => {
            host_data::note(node, path, Use::Reads);
            return descriptors::add(node, path, flags, Body::Host(overlay::open(path)?));
        }
        Found::Host(_) | Found::Disk(_) => overlay::copy_up(node, path)?.is_directory,
    };
    kernel::with(|kernel| kernel.may_open(node))?;
    let body = match is_directory {
        true if has(libc::O_TMPFILE) => {
            let attributes = overlay::new_attributes(false, mode, time::wall_now());
            Body::File(look(node, |disk, _| disk.hold_nameless(attributes))?)
        }
        true if writes => return fail(libc::EISDIR),
        true => Body::Directory(None),
        false if has(libc::O_DIRECTORY) => return fail(libc::ENOTDIR),
        false if has(libc::O_TRUNC) && writes => {
            let how = Opening { create: false, truncate: true };
            Body::File(call(node, ("truncate", path), |disk, now_ns| disk.open(path, how, now_ns))?)
        }
        false => Body::File(operate(node, |disk, now_ns| disk.open(path, Opening::default(), now_ns))?),
    };
    descriptors::add(node, path, flags, body)
}

fn create(node: NodeIndex, path: &str, flags: c_int, mode: u32) -> Answer {
    overlay::copy_parent(node, path)?;
    host_data::note(node, path, Use::Adds);
    kernel::with(|kernel| kernel.may_open(node))?;
    let attributes = overlay::new_attributes(false, mode, time::wall_now());
    let handle = call(node, ("create", path), |disk, now_ns| {
        let create =
            |disk: &mut Disk| disk.create_with(path, attributes, Some(Default::default()), false, now_ns);
        when_ready(disk, now_ns, |disk| create(disk).and_then(|()| disk.hold(path)))
    })?;
    descriptors::add(node, path, flags, Body::File(handle))
}

/// A change of names, which waits for a stuck disk and fails with a broken one.
fn when_ready<T>(
    disk: &mut Disk,
    now_ns: u64,
    change: impl FnOnce(&mut Disk) -> std::io::Result<T>,
) -> Timed<T> {
    let Timed { result, done_ns } = disk.ready(now_ns);
    Timed { result: result.and_then(|()| change(disk)), done_ns }
}

/// Fails if `path` exists, or its directory doesn't.
fn make_room(node: NodeIndex, path: &str) -> Answer<()> {
    match overlay::find(node, path)? {
        Found::Nowhere(_) => overlay::copy_parent(node, path),
        Found::Disk(_) | Found::Host(_) => fail(libc::EEXIST),
    }
}

pub(crate) fn make_directory(node: NodeIndex, path: &str, mode: u32) -> Answer {
    make_room(node, path)?;
    let attributes = overlay::new_attributes(true, mode, time::wall_now());
    operate(node, |disk, now_ns| {
        when_ready(disk, now_ns, |disk| disk.create_with(path, attributes, None, false, now_ns).map(|()| 0))
    })
}

pub(crate) fn remove_file(node: NodeIndex, path: &str) -> Answer {
    match overlay::find(node, path)? {
        Found::Host(file) if !file.is_dir() && !file.is_file() || std::path::Path::new(path).is_symlink() => {
            return overlay::hide(node, path).map(|()| 0);
        }
        Found::Host(file) if file.is_dir() => return fail(libc::EISDIR),
        Found::Disk(Status { is_directory: true, .. }) => return fail(libc::EISDIR),
        Found::Nowhere(errno) => return fail(errno),
        Found::Host(_) | Found::Disk(_) => overlay::detach(node, path)?,
    }
    call(node, ("unlink", path), |disk, now_ns| disk.remove_file(path, now_ns)).map(|()| 0)
}

pub(crate) fn remove_directory(node: NodeIndex, path: &str) -> Answer {
    if !overlay::list(node, path)?.is_empty() {
        return fail(libc::ENOTEMPTY);
    }
    overlay::detach(node, path)?;
    operate(node, |disk, now_ns| disk.remove_directory(path, now_ns)).map(|()| 0)
}

/// As `renameat2`.
pub(crate) fn rename(node: NodeIndex, from: &str, to: &str, flags: u32) -> Answer {
    overlay::detach(node, from)?;
    status(node, from)?;
    match flags {
        0 if !overlay::list(node, to)?.is_empty() && from != to => {
            return fail(if status(node, from)?.is_directory { libc::ENOTEMPTY } else { libc::EISDIR });
        }
        0 | libc::RENAME_EXCHANGE => {
            overlay::copy_parent(node, to).and_then(|()| overlay::detach(node, to))?
        }
        libc::RENAME_NOREPLACE => make_room(node, to)?,
        _ => return fail(libc::EINVAL),
    }
    call(node, ("rename", to), |disk, now_ns| match flags {
        libc::RENAME_EXCHANGE => when_ready(disk, now_ns, |disk| disk.exchange(from, to, now_ns)),
        _ => disk.rename(from, to, now_ns),
    })?;
    descriptors::follow_rename(node, from, to);
    Ok(0)
}

pub(crate) fn link(node: NodeIndex, from: &str, to: &str) -> Answer {
    if overlay::copy_up(node, from)?.is_directory {
        return fail(libc::EPERM);
    }
    make_room(node, to)?;
    operate(node, |disk, now_ns| disk.link(from, to, now_ns)).map(|()| 0)
}

pub(crate) fn change(node: NodeIndex, path: &str, change: Change) -> Answer {
    super::change(node, &overlay::copy_up(node, path)?, change)
}

pub(crate) fn sync_disk(node: NodeIndex) -> Answer {
    call(node, ("fsync", "/"), Disk::sync_all).map(|()| 0)
}
