//! Resolves paths. The node's disk is an overlay over the machine's files, which are read-only.
//!
//! Paths are texts. Bytes that aren't UTF-8 become characters of the last private plane, and bytes again where the
//! kernel or a program gets them.

use super::WHITEOUT;
use super::files::Folder;
use super::lower::{Lower, is_unreadable};
use crate::inputs::{self, Use};
use crate::machine::errno::{Answer, Errno};
use crate::machine::io::open::FileKind;
use crate::machine::page::call;
use crate::machine::process::credentials::{Capability, permit};
use crate::machine::process::thread::Thread;
use crate::machine::process::used;
use crate::machine::pseudo::contents::{Made, is_system};
use sim::fs::volume;
use std::ffi::{CString, OsString};
use std::fs;
use std::os::unix::ffi::{OsStrExt, OsStringExt};
use std::path::{Path, PathBuf};

/// The result of resolving a path.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Resolved {
    /// Something on the node's disk, with its canonical path there.
    Disk(String),
    /// A read-only file or directory of the machine or of the image, where hogwash finds it ([`Lower`]).
    Machine(PathBuf),
    /// Nothing.
    Nothing(String),
}

/// Maximum number of links in a path.
const LINKS_MAX: usize = 40;
/// Maximum length of a name.
pub(super) const NAME_MAX: usize = 255;
/// The character for a byte that isn't UTF-8.
const BYTES: u32 = 0x10_FF00;

/// A path or name from its bytes.
pub(crate) fn text_of(bytes: &[u8]) -> String {
    let mut text = String::with_capacity(bytes.len());
    for chunk in bytes.utf8_chunks() {
        text.push_str(chunk.valid());
        text.extend(chunk.invalid().iter().filter_map(|byte| char::from_u32(BYTES + u32::from(*byte))));
    }
    text
}

/// The bytes of a path or name.
pub(crate) fn bytes_of(text: &str) -> Vec<u8> {
    if text.is_ascii() {
        return text.into();
    }
    let mut bytes = Vec::with_capacity(text.len());
    for letter in text.chars() {
        match u32::from(letter).checked_sub(BYTES).and_then(|byte| u8::try_from(byte).ok()) {
            Some(byte) => bytes.push(byte),
            None => bytes.extend(letter.encode_utf8(&mut [0; 4]).bytes()),
        }
    }
    bytes
}

/// The machine's path for `text`.
pub(crate) fn os_path(text: &str) -> PathBuf {
    OsString::from_vec(bytes_of(text)).into()
}

/// `path` as the kernel takes it.
pub(crate) fn c_path(path: &Path) -> std::io::Result<CString> {
    Ok(CString::new(path.as_os_str().as_bytes())?)
}

/// `path` from `folder`, without `.` and `..`.
pub(crate) fn join(folder: &str, path: &str) -> String {
    let mut names: Vec<&str> = Vec::new();
    let base = if path.starts_with('/') { "" } else { folder };
    for name in base.split('/').chain(path.split('/')) {
        match name {
            "" | "." => {}
            ".." => drop(names.pop()),
            name => names.push(name),
        }
    }
    format!("/{}", names.join("/"))
}

/// The directory of a path.
pub(crate) fn parent(path: &str) -> &str {
    match path.trim_end_matches('/').rsplit_once('/') {
        Some(("", _)) | None => "/",
        Some((parent, _)) => parent,
    }
}

/// The length of the start of `path` that needn't be resolved: its directory, if the disk has that by this very name.
fn known_length(path: &str) -> usize {
    let above = &path[..path.rfind('/').unwrap_or(0)];
    let is_plain = !above.is_empty() && !above.ends_with('/') && !above.contains("//") && !is_system(above);
    if is_plain && volume::status(above).is_ok_and(|status| status.is_directory) { above.len() } else { 0 }
}

/// Whether a path only names a directory: it ends with a slash.
pub(crate) fn names_directory(path: &str) -> bool {
    path.len() > 1 && path.ends_with('/')
}

impl Thread {
    pub(crate) fn lower(&self) -> &Lower {
        &self.process.host.disk.lower
    }

    /// The absolute path of `path`, relative to the directory `folder`. A slash at its end stays. It fails if the program
    /// may not search a directory on the way.
    pub(crate) fn absolute(&self, folder: u64, path: &str) -> Answer<String> {
        let root = self.process.root.borrow();
        let base = if path.starts_with('/') {
            root.clone()
        } else if folder as i32 == libc::AT_FDCWD {
            self.process.folder.borrow().clone()
        } else {
            match self.open(folder) {
                Ok(open) => match &open.kind {
                    FileKind::Folder(Folder { path: base, .. }) => base.borrow().clone(),
                    FileKind::Listing(listing) => listing.path.clone(),
                    _ => return Err(Errno(libc::ENOTDIR)),
                },
                // A path on the machine.
                Err(_) => {
                    let base = fs::read_link(self.real(folder)).map_err(|_| Errno(libc::EBADF))?;
                    if !self.real(folder).is_dir() {
                        return Err(Errno(libc::ENOTDIR));
                    }
                    self.process.host.disk.seen(&base)
                }
            }
        };
        let mut at = base.clone();
        let names = path.split('/').filter(|name| !matches!(*name, "" | "."));
        for name in names {
            if name.len() > NAME_MAX && bytes_of(name).len() > NAME_MAX {
                return Err(Errno(libc::ENAMETOOLONG));
            }
            if name != ".." {
                at.extend([if at == "/" { "" } else { "/" }, name]);
                continue;
            }
            // `..` is the parent of what the path so far stands for, not of its text.
            at = match self.find(&at, true)? {
                Resolved::Disk(path) => path,
                Resolved::Machine(real) => self.lower().path(&real),
                Resolved::Nothing(path) if path.starts_with("/proc") || path.starts_with("/sys") => path,
                Resolved::Nothing(_) => return Err(Errno(libc::ENOENT)),
            };
            at = if at == *root { at } else { parent(&at).to_owned() };
        }
        self.check_search(&base, &at)?;
        let ends = path.ends_with(['/']) || path.ends_with("/.");
        if ends && at != "/" {
            at.push('/');
        }
        Ok(if at.is_empty() { "/".to_owned() } else { at })
    }

    /// The absolute path in a call's arguments.
    pub(crate) fn named(&self, folder: u64, at: u64) -> Answer<String> {
        let text = self.text(at)?;
        if text.is_empty() {
            return Err(Errno(libc::ENOENT));
        }
        if text.len() >= libc::PATH_MAX as usize && bytes_of(&text).len() >= libc::PATH_MAX as usize {
            return Err(Errno(libc::ENAMETOOLONG));
        }
        self.absolute(folder, &text)
    }

    /// Resolves the absolute path `path`. With `follow`, also a link at its end.
    pub(crate) fn find(&self, path: &str, follow: bool) -> Answer<Resolved> {
        if let Some(library) = crate::machine::sdk::library_at(path) {
            return Ok(Resolved::Machine(library?));
        }
        let follow = follow || names_directory(path);
        let mut links = 0;
        let names = |path: &str| path.split('/').rev().map(str::to_owned).collect::<Vec<_>>();
        let (known, unknown) = path.split_at(known_length(path));
        // What is still to be resolved, last first.
        let mut rest = names(unknown);
        let mut at = known.to_owned();
        let mut place = Place::Disk;
        let mut is_directory = true;
        while let Some(name) = rest.pop() {
            if !is_directory && !name.is_empty() {
                return Err(Errno(libc::ENOTDIR));
            }
            match &*name {
                "" | "." => continue,
                ".." => {
                    at.truncate(at.rfind('/').unwrap_or(0));
                    place = if at.is_empty() || volume::status(&at).is_ok() {
                        Place::Disk
                    } else {
                        Place::Machine
                    };
                    continue;
                }
                _ => {}
            }
            let child = [&*at, "/", &*name].concat();
            if links > 0 {
                self.check_search(&at, &child)?;
            }
            let Some((found, entry)) = self.look(&child, place)? else {
                rest.retain(|name| !name.is_empty());
                let beyond = rest.iter().rev().map(|name| format!("/{name}")).collect::<String>();
                return Ok(Resolved::Nothing(child + &beyond));
            };
            match entry {
                Entry::Link(target) if follow || rest.iter().any(|name| !name.is_empty()) => {
                    links += 1;
                    if links > LINKS_MAX {
                        return Err(Errno(libc::ELOOP));
                    }
                    if target.starts_with('/') {
                        let root = self.process.root.borrow();
                        at = if *root == "/" { String::new() } else { root.clone() };
                    }
                    rest.extend(names(&target));
                    place = if at.is_empty() || volume::status(&at).is_ok() {
                        Place::Disk
                    } else {
                        Place::Machine
                    };
                    continue;
                }
                Entry::Directory => {}
                Entry::Link(_) | Entry::File => is_directory = false,
            }
            (at, place) = (child, found);
        }
        if names_directory(path) && !is_directory {
            return Err(Errno(libc::ENOTDIR));
        }
        Ok(match place {
            Place::Disk => Resolved::Disk(if at.is_empty() { "/".to_owned() } else { at }),
            Place::Machine => Resolved::Machine(self.lower().real(&at)),
            Place::Made => Resolved::Nothing(at),
        })
    }

    /// What is at `path`, whose directory is at `place`; `None` if there is nothing.
    fn look(&self, path: &str, place: Place) -> Answer<Option<(Place, Entry)>> {
        let disk = &self.process.host.disk;
        // Redis looks below it ten times a second, and its list of names is costly.
        if path == "/proc" {
            return Ok(Some((Place::Made, Entry::Directory)));
        }
        if let Some(made) = self.system_file(path) {
            let entry = match made {
                // Others name sockets and the like.
                Made::Link(target) if !target.contains(':') => Entry::Link(target),
                Made::Folder(_) => Entry::Directory,
                _ => Entry::File,
            };
            return Ok(Some((Place::Made, entry)));
        }
        let place = if disk.refresh(path) { Place::Disk } else { place };
        if place == Place::Disk
            && let Ok(status) = volume::status(path)
        {
            return Ok(match status.attributes.mode {
                WHITEOUT => None,
                _ if status.is_directory => Some((Place::Disk, Entry::Directory)),
                mode if mode & libc::S_IFMT == libc::S_IFLNK => {
                    Some((Place::Disk, Entry::Link(disk.target(path)?)))
                }
                _ => Some((Place::Disk, Entry::File)),
            });
        }
        if disk.is_hidden(path) {
            return Ok(None);
        }
        if disk.add_passwords(path)? {
            return Ok(Some((Place::Disk, Entry::File)));
        }
        // Paths that were compiled into a program lead to the same files as its relative ones.
        let checkouts = &disk.lower.checkouts;
        if let Some(name) =
            checkouts.own().filter(|own| own.as_os_str() == path).and_then(|own| checkouts.name(own))
        {
            return Ok(Some((Place::Machine, Entry::Link(name))));
        }
        let real = disk.lower.real(path);
        inputs::note(&real, Use::Name);
        if disk.lower_directories.borrow().contains_key(path) {
            return Ok(Some((Place::Machine, Entry::Directory)));
        }
        let Ok(file) = fs::symlink_metadata(&real) else { return Ok(None) };
        Ok(Some((
            Place::Machine,
            if file.is_dir() {
                disk.lower_directories.borrow_mut().insert(path.to_owned(), disk.lower.rights(&real, &file));
                Entry::Directory
            } else if file.is_symlink() {
                used::note_name(&real, disk);
                Entry::Link(text_of(fs::read_link(&real)?.as_os_str().as_bytes()))
            } else {
                Entry::File
            },
        )))
    }

    /// A path on the disk for a new name. Creates its directory if only the machine has it.
    pub(crate) fn new_path(&self, path: &str) -> Answer<String> {
        let path = path.trim_end_matches('/');
        let above = match self.find(parent(path), true)? {
            Resolved::Disk(above) => above,
            Resolved::Machine(machine) if machine.is_dir() => {
                let above = self.lower().path(&machine);
                self.copy_directories(&above)?;
                above
            }
            Resolved::Machine(_) => return Err(Errno(libc::ENOTDIR)),
            Resolved::Nothing(_) => return Err(Errno(libc::ENOENT)),
        };
        if !volume::status(&above)?.is_directory {
            return Err(Errno(libc::ENOTDIR));
        }
        Ok(join(&above, path.rsplit('/').next().unwrap_or_default()))
    }

    /// Creates directories of the machine on the node's disk.
    pub(crate) fn copy_directories(&self, path: &str) -> Answer<()> {
        if let Some(root) = path.split('/').nth(1) {
            self.process.host.answer_for(root);
        }
        Ok(self.process.host.disk.copy_directories(path)?)
    }

    /// Copies a file or link of the machine to the node's disk, where it can be changed.
    pub(crate) fn copy_up(&self, machine: &Path) -> Answer<String> {
        let path = self.lower().path(machine);
        self.copy_directories(parent(&path))?;
        if machine.is_dir() {
            self.copy_directories(&path)?;
        } else if volume::status(&path).is_err() {
            self.process.host.disk.copy_file(&path, machine)?;
        }
        Ok(path)
    }

    /// The machine's directory `real`, or an empty one on the disk if the user of hogwash may not read it.
    pub(super) fn enterable(&self, real: PathBuf) -> Answer<PathBuf> {
        let is_closed = is_unreadable(&real) && real.is_dir();
        Ok(if is_closed { self.process.host.disk.real(&self.copy_up(&real)?) } else { real })
    }

    /// Where the machine has a path of the node; `None` if nobody has it.
    pub(crate) fn locate(&self, path: &str, follow: bool) -> Answer<PathBuf> {
        match self.find(path, follow)? {
            Resolved::Disk(path) => Ok(self.process.host.disk.real(&path)),
            Resolved::Machine(real) => Ok(real),
            Resolved::Nothing(_) => Err(Errno(libc::ENOENT)),
        }
    }

    /// `chdir` and `fchdir`.
    pub(crate) fn change_folder(&self, number: i64, args: [u64; 6]) -> Answer {
        let path = if number == call::chdir {
            self.named(libc::AT_FDCWD as u64, args[0])?
        } else {
            self.absolute(args[0], ".")?
        };
        let (path, real) = match self.find(&path, true)? {
            Resolved::Disk(path) => (path.clone(), self.locate(&path, true)?),
            Resolved::Machine(real) => (self.lower().path(&real), self.enterable(real)?),
            Resolved::Nothing(path) => match self.system_file(&path) {
                Some(Made::Folder(_)) => (path, self.process.host.disk.real("/")),
                Some(_) => return Err(Errno(libc::ENOTDIR)),
                None => return Err(Errno(libc::ENOENT)),
            },
        };
        if real.is_dir() {
            self.check_access(&real, libc::X_OK)?;
        }
        let result = self.perform(call::chdir, [self.lend_path(&real)?, 0, 0, 0, 0, 0]);
        if result == 0 {
            *self.process.folder.borrow_mut() = path;
        }
        Ok(result)
    }

    /// `chroot`: paths of the process begin there.
    pub(crate) fn change_root(&self, at: u64) -> Answer {
        let path = self.named(libc::AT_FDCWD as u64, at)?;
        let path = match self.find(&path, true)? {
            Resolved::Disk(path) => path,
            Resolved::Machine(real) => self.lower().path(&real),
            Resolved::Nothing(_) => return Err(Errno(libc::ENOENT)),
        };
        if !self.locate(&path, true)?.is_dir() {
            return Err(Errno(libc::ENOTDIR));
        }
        permit(self.process.has(Capability::Chroot))?;
        // The library must not answer for the machine's directories any more.
        self.process.host.answer_for_all();
        *self.process.root.borrow_mut() = path;
        Ok(0)
    }
}

/// Who has a file.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Place {
    Disk,
    Machine,
    /// A simulated file below `/proc` or `/sys`.
    Made,
}

/// What a name stands for.
enum Entry {
    Directory,
    Link(String),
    File,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_of_any_bytes_come_back() {
        for name in [&b"plain"[..], b"\xff\xfe caf\xc3\xa9 \x80", "ü\u{1F600}".as_bytes()] {
            assert_eq!(bytes_of(&text_of(name)), name);
        }
    }
}
