//! Folders that aren't part of one node's disk alone: those in memory, and volumes that several nodes share.
//!
//! Each node has its own copy of a shared volume. When a program looks up a name there, it gets the latest change that any node
//! has made to it, as with NFS. A file is as durable as the disk of its last writer makes it.

use super::paths::{join, parent, text_of};
use super::{DISKS, Disk, link_content, own, read, write};
use crate::files::Entry;
use crate::{Program, Refusal};
use bytes::Bytes;
use sim::fs::volume::{self, Attributes};
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, Permissions};
use std::io;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::rc::Rc;

thread_local! {
    /// The names that have been looked up in this world's shared volumes, by volume and path within it.
    static NAMES: RefCell<BTreeMap<(String, String), Versions>> = const { RefCell::new(BTreeMap::new()) };
}

/// What the nodes have at one name; `None` is nothing.
#[derive(Default)]
struct Versions {
    latest: Option<Entry>,
    /// The node that made the latest change.
    writer: String,
    /// By node, what it had at the last lookup, and the power cycle of its disk then.
    seen: BTreeMap<String, (Option<Entry>, u32)>,
}

impl Versions {
    /// Takes note of what `node` has now.
    fn notice(&mut self, node: &str, now: Option<Entry>, cycle: u32, is_inside: bool) {
        let before = self.seen.insert(node.to_owned(), (now.clone(), cycle));
        let is_change = match before {
            // What a node comes with only fills a gap. Each makes the top folder for its own user.
            None => is_inside && now.is_some() && self.writer.is_empty(),
            // A power loss may damage a copy, but only the writer's counts.
            Some((before, then)) => before != now && (then == cycle || self.writer == node),
        };
        if is_change {
            (self.latest, self.writer) = (now, node.to_owned());
        }
    }
}

impl Disk {
    /// Makes the folders that `program` mounts, and empties those in memory if it has run before.
    pub(in crate::machine) fn mount(&self, program: &Program) -> Result<(), Refusal> {
        let is_first = self.shared.get().is_none();
        let shared = self.shared.get_or_init(|| {
            let all = program.shared.iter().map(|(name, target)| (name.clone(), mount_point(target)));
            // Only folders are shared.
            all.filter(|(_, path)| volume::status(path).ok().is_none_or(|status| status.is_directory))
                .collect()
        });
        let failed = |path: &str, error| Refusal::new(format!("`{path}` can't be mounted: {error}"));
        for (_, path) in shared {
            self.copy_directories(path).map_err(|error| failed(path, error))?;
        }
        let inner = program.volumes.iter().map(|(_, target)| target).chain(program.texts.keys());
        let inner: Vec<String> =
            inner.chain(shared.iter().map(|(_, path)| path)).map(|path| mount_point(path)).collect();
        for path in program.tmpfs.iter().map(|target| mount_point(target)) {
            let emptied = if is_first { Ok(()) } else { self.empty(&path, &inner) };
            emptied.and_then(|()| self.make_tmpfs(&path)).map_err(|error| failed(&path, error))?;
        }
        Ok(())
    }

    fn make_tmpfs(&self, path: &str) -> io::Result<()> {
        let is_new = volume::status(path).is_err();
        self.copy_directories(path)?;
        if is_new {
            volume::change(volume::status(path)?.inode, |folder| {
                folder.mode = libc::S_IFDIR | 0o1777;
                if self.lower.image.is_some() {
                    Self::set_opaque(folder);
                }
            });
            fs::set_permissions(self.real(path), Permissions::from_mode(0o1777))?;
        }
        Ok(())
    }

    /// Removes what is in the folder `path`, but for the mounts `inner`.
    fn empty(&self, path: &str, inner: &[String]) -> io::Result<()> {
        for (name, _) in volume::list(path).into_iter().flatten() {
            let child = join(path, &name);
            if !inner.iter().any(|mount| Path::new(mount).starts_with(&child)) {
                self.remove_all(&child)?;
            } else if !inner.contains(&child) {
                self.empty(&child, inner)?;
            }
        }
        Ok(())
    }

    fn remove_all(&self, path: &str) -> io::Result<()> {
        self.empty(path, &[])?;
        volume::remove(path)?;
        let real = self.real(path);
        // The name that hides a file of the host isn't in the page cache.
        match real.symlink_metadata() {
            Ok(file) if file.is_dir() => fs::remove_dir(real),
            Ok(_) => fs::remove_file(real),
            Err(_) => Ok(()),
        }
    }

    /// The shared volume that has `path`, and the rest of the path.
    pub(super) fn volume_at<'a>(&'a self, path: &'a str) -> Option<(&'a str, &'a str)> {
        let within = |(name, folder): &'a (String, String)| {
            let rest =
                path.strip_prefix(folder.as_str()).filter(|rest| rest.is_empty() || rest.starts_with('/'))?;
            Some((name.as_str(), rest))
        };
        let innermost = self.shared.get()?.iter().filter_map(within).min_by_key(|(_, rest)| rest.len());
        innermost.filter(|_| self.lower.checkouts.mounted(path).is_none())
    }

    /// Brings `path` up to date if it belongs to a shared volume, and returns whether it is inside one.
    pub(super) fn refresh(&self, path: &str) -> bool {
        let Some((name, rest)) = self.volume_at(path) else { return false };
        let is_inside = !rest.is_empty();
        if is_inside {
            self.refresh(parent(path));
        }
        let (me, key) = (sim::node::name(), (name.to_owned(), rest.to_owned()));
        let mut versions = NAMES.with_borrow_mut(|names| names.remove(&key)).unwrap_or_default();
        for (node, disk, folder) in members(name) {
            versions.notice(&node, disk.entry(&format!("{folder}{rest}")), disk.cycle.get(), is_inside);
        }
        let is_old = versions.seen.get(&me).is_some_and(|(own, _)| *own != versions.latest);
        if is_old && (is_inside || versions.latest.is_some()) {
            // If the disk fails, the next lookup tries again.
            let _ = self.put(path, versions.latest.as_ref());
            versions.seen.insert(me, (self.entry(path), self.cycle.get()));
        }
        NAMES.with_borrow_mut(|names| names.insert(key, versions));
        is_inside
    }

    /// Brings all names in the folder `path` up to date, if it is in a shared volume.
    pub(super) fn refresh_listing(&self, path: &str) {
        let Some((name, rest)) = self.volume_at(path) else { return };
        let folders =
            members(name).into_iter().flat_map(|(_, disk, folder)| disk.places(&format!("{folder}{rest}")));
        let entries = folders.flat_map(|folder| fs::read_dir(folder).into_iter().flatten().flatten());
        let names: BTreeSet<String> = entries.map(|entry| text_of(entry.file_name().as_bytes())).collect();
        for name in names {
            self.refresh(&join(path, &name));
        }
    }

    /// Where the host may have `path`: in the page cache, and in the image, whose files fill a new volume.
    fn places(&self, path: &str) -> Vec<PathBuf> {
        [self.real(path)]
            .into_iter()
            .chain(self.lower.image.as_ref().map(|_| self.lower.followed(path)))
            .collect()
    }

    /// What this disk has at `path`. Sockets and pipes aren't shared.
    pub(super) fn entry(&self, path: &str) -> Option<Entry> {
        // The host would follow a link on the way out of the disk.
        let above = self.real(parent(path));
        if above.canonicalize().is_ok_and(|real| !real.ends_with(parent(path).trim_start_matches('/'))) {
            return None;
        }
        let (real, file) = self
            .places(path)
            .into_iter()
            .find_map(|real| real.symlink_metadata().ok().map(|file| (real, file)))?;
        let content = if file.is_symlink() {
            let target = real.read_link().ok()?;
            link_content(&self.path_of(&target).unwrap_or_else(|| text_of(target.as_os_str().as_bytes())))
        } else if file.is_file() {
            read(&real).ok()?.into()
        } else {
            file.is_dir().then(Bytes::new)?
        };
        let owner =
            if sim::host::is_other_user() { self.attributes(0).owner } else { [file.uid(), file.gid()] };
        Some(Entry { mode: file.mode(), owner, content, written: None })
    }

    /// Makes `path` what `entry` says. A file keeps its inode, so those who have it open see the change.
    pub(super) fn put(&self, path: &str, entry: Option<&Entry>) -> io::Result<()> {
        let kind = entry.map(|entry| entry.mode & libc::S_IFMT);
        let is_other = |mode: u32| Some(mode & libc::S_IFMT) != kind || kind == Some(libc::S_IFLNK);
        if volume::status(path).is_ok_and(|status| is_other(status.attributes.mode)) {
            self.remove_all(path)?;
        }
        let Some(Entry { mode, owner, content, written }) = entry else {
            let is_in_image = self.places(path).iter().any(|real| real.symlink_metadata().is_ok());
            return if is_in_image {
                self.copy_directories(parent(path)).and_then(|()| self.hide(path))
            } else {
                Ok(())
            };
        };
        self.copy_directories(parent(path))?;
        let (real, attributes) = (self.real(path), Attributes { owner: *owner, ..self.attributes(*mode) });
        let attributes = Attributes { written: written.unwrap_or(attributes.written), ..attributes };
        let is_folder = kind == Some(libc::S_IFDIR);
        match volume::status(path) {
            Ok(status) => {
                if !is_folder {
                    let file = volume::open(path)?;
                    volume::write(&file, 0, content.clone())?;
                    volume::set_length(&file, content.len() as u64)?;
                }
                volume::change(status.inode, |own| *own = Attributes { born: own.born, ..attributes });
            }
            Err(_) => volume::create(path, attributes, (!is_folder).then(|| content.clone()), true)?,
        }
        match mode & libc::S_IFMT {
            libc::S_IFLNK => {
                return self.make_link(&text_of(content), &real).and_then(|()| own(&real, *owner));
            }
            libc::S_IFDIR => fs::create_dir_all(&real)?,
            _ => write(&real, content)?,
        }
        own(&real, *owner)?;
        fs::set_permissions(&real, Permissions::from_mode(mode & 0o7777))
    }
}

/// The nodes that have mounted the volume `name`, with their disks and its folder there.
fn members(name: &str) -> Vec<(String, Rc<Disk>, String)> {
    let member = |(node, disk): (&String, &Rc<Disk>)| {
        let (_, folder) = disk.shared.get()?.iter().find(|(volume, _)| volume == name)?;
        Some((node.clone(), disk.clone(), folder.clone()))
    };
    DISKS.with_borrow(|disks| disks.iter().filter_map(member).collect())
}

/// The canonical path of a mount's `target`.
fn mount_point(target: &str) -> String {
    let path = join("/", target);
    if Path::new(&path).starts_with("/var/run") { path["/var".len()..].to_owned() } else { path }
}
