//! Volumes that several nodes share, as containers on one host do.
//!
//! Each node has its own names for them. When a program looks one up, it gets the latest change that any node has made to it.
//! The names of a file lead to [one inode](super::inodes). It is as durable as the disk of its last writer makes it.

use super::access::Rights;
use super::inodes::Inode;
use super::paths::{join, parent, text_of};
use super::{DISKS, Disk, WHITEOUT};
use crate::files::{Entry, Volumes};
use sim::control;
use sim::fs::volume::{self, Attributes};
use sim::history::NodeIndex;
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::os::unix::ffi::OsStrExt;
use std::rc::Rc;
use std::{fs, io};

thread_local! {
    /// The names that have been looked up in this world's shared volumes, by volume and path within it.
    static NAMES: RefCell<BTreeMap<(String, String), Versions>> = const { RefCell::new(BTreeMap::new()) };
}

/// What a name stands for.
#[derive(Clone, PartialEq)]
struct Version {
    entry: Entry,
    /// Has the content of a file in the page cache.
    inode: Option<Rc<Inode>>,
}

/// What one node had at a name when that was last looked up.
struct Seen {
    version: Option<Version>,
    /// The power cycle of its page cache.
    cycle: u32,
    stamp: Stamp,
}

/// The inode, mode and owner on the simulated disk. They are much cheaper than a look at the page cache.
type Stamp = Option<(u64, u32, [u32; 2])>;

/// What the nodes have at one name; `None` is nothing.
#[derive(Default)]
struct Versions {
    latest: Option<Version>,
    /// The node that made the latest change.
    writer: Option<NodeIndex>,
    seen: BTreeMap<NodeIndex, Seen>,
}

impl Versions {
    /// Takes note of what `disk` has at `rest` of its `folder` now.
    fn notice(&mut self, disk: &Disk, folder: &str, rest: &str) {
        let (node, path) = (disk.node, format!("{folder}{rest}"));
        let (stamp, cycle) = (control::on(node, || stamp(&path)), disk.cycle.get());
        // After a power loss, the simulated disk may have forgotten a change that the page cache still has.
        let is_powered = control::on(node, sim::fs::power_cycle) == cycle;
        if is_powered && self.seen.get(&node).is_some_and(|seen| (seen.stamp, seen.cycle) == (stamp, cycle)) {
            return;
        }
        let now = control::on(node, || disk.look(&path));
        let is_change = match self.seen.get(&node) {
            // What a node comes with only fills a gap. Each makes the top folder for its own user.
            None => !rest.is_empty() && now.version.is_some() && self.writer.is_none(),
            Some(before) if before.version == now.version => false,
            Some(before) => before.cycle == cycle || before.version == self.latest && self.depends_on(node),
        };
        if is_change {
            (self.latest, self.writer) = (now.version.clone(), Some(node));
        }
        self.seen.insert(node, now);
    }

    /// Whether a power loss of `node` may damage the latest version.
    fn depends_on(&self, node: NodeIndex) -> bool {
        let is_used = self.seen.iter().any(|(other, seen)| *other != node && seen.version.is_some());
        match &self.latest {
            Some(Version { inode: Some(inode), .. }) => inode.depends_on(node),
            // Others may have synced files in it.
            Some(Version { entry, .. }) if entry.is_folder() && is_used => false,
            _ => self.writer == Some(node),
        }
    }
}

fn stamp(path: &str) -> Stamp {
    volume::status(path).ok().map(|status| (status.inode, status.attributes.mode, status.attributes.owner))
}

impl Disk {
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
        let key = (name.to_owned(), rest.to_owned());
        let mut versions = NAMES.with_borrow_mut(|names| names.remove(&key)).unwrap_or_default();
        members(name).iter().for_each(|(disk, folder)| versions.notice(disk, folder, rest));
        let Versions { latest, seen, .. } = &mut versions;
        if let Some(own) = seen.get_mut(&self.node) {
            if own.version != *latest && (is_inside || latest.is_some()) {
                // If the disk fails, the next lookup tries again.
                let is_done = self.adopt(path, own.version.as_ref(), latest.as_ref()).is_ok();
                if own.stamp.is_some_and(|(old, ..)| stamp(path).is_none_or(|(new, ..)| new != old)) {
                    // Otherwise its power loss could bring back what another node has durably replaced.
                    volume::settle();
                }
                *own = self.look(path);
                if let Some((latest, own)) = latest.as_mut().zip(own.version.as_ref()).filter(|_| is_done) {
                    // A file of an image has got its inode only now.
                    (latest.entry.content, latest.inode) = (own.entry.content.clone(), own.inode.clone());
                }
            }
            if let Some(Version { inode: Some(inode), .. }) = &own.version {
                volume::open(path).iter().for_each(|file| inode.catch_up(file));
            }
        }
        NAMES.with_borrow_mut(|names| names.insert(key, versions));
        is_inside
    }

    /// Brings all names in the folder `path` up to date, if it is in a shared volume.
    pub(super) fn refresh_listing(&self, path: &str) {
        let Some((name, rest)) = self.volume_at(path) else { return };
        let folders =
            members(name).into_iter().flat_map(|(disk, folder)| disk.places(&format!("{folder}{rest}")));
        let entries = folders.flat_map(|folder| fs::read_dir(folder).into_iter().flatten().flatten());
        let mut names = BTreeSet::from_iter(entries.map(|entry| text_of(entry.file_name().as_bytes())));
        // The only node that had a name may be gone.
        NAMES.with_borrow(|all| {
            let above = format!("{rest}/");
            let below = all.range((name.to_owned(), above.clone())..(name.to_owned(), format!("{rest}0")));
            let known = below
                .filter(|(_, versions)| versions.latest.is_some())
                .map(|((_, own), _)| &own[above.len()..]);
            names.extend(known.filter(|own| !own.contains('/')).map(str::to_owned));
        });
        for name in names {
            self.refresh(&join(path, &name));
        }
    }

    /// The same for all that is below `path`, which is about to move.
    pub(super) fn refresh_tree(&self, path: &str) {
        if self.volume_at(path).is_some() && volume::status(path).is_ok_and(|status| status.is_directory) {
            self.refresh_listing(path);
            volume::list(path)
                .into_iter()
                .flatten()
                .for_each(|(name, _)| self.refresh_tree(&join(path, &name)));
        }
    }

    /// Takes note of its changes that no lookup has seen. Its page cache is about to be lost, or has just been made anew.
    pub(super) fn publish(&self) {
        NAMES.with_borrow_mut(|names| {
            for ((name, rest), versions) in names {
                self.folder_of(name).iter().for_each(|folder| versions.notice(self, folder, rest));
            }
        });
    }

    /// Its node gets another disk, as a new pod does. What it has written stays in the volumes.
    pub(super) fn leave(&self) {
        self.publish();
        NAMES.with_borrow_mut(|names| {
            for versions in names.values_mut() {
                versions.seen.remove(&self.node);
                versions
                    .latest
                    .iter()
                    .flat_map(|version| &version.inode)
                    .for_each(|inode| inode.leave(self.node));
            }
        });
    }

    /// Makes all that it has in its volumes the latest version. No other node has used them yet.
    pub(in crate::machine) fn publish_all(&self) {
        let mut open = Vec::from_iter(self.shared.get().into_iter().flatten().map(|(_, top)| top.clone()));
        let unchanged = (libc::S_IFDIR | 0o755, self.attributes(0).owner);
        while let Some(path) = open.pop() {
            open.extend(volume::list(&path).into_iter().flatten().map(|(name, _)| join(&path, &name)));
            let (Some((name, rest)), own) = (self.volume_at(&path), self.look(&path)) else { continue };
            if !rest.is_empty() || own.stamp.is_some_and(|(_, mode, owner)| (mode, owner) != unchanged) {
                let versions = Versions {
                    latest: own.version.clone(),
                    writer: Some(self.node),
                    seen: [(self.node, own)].into(),
                };
                NAMES.with_borrow_mut(|names| names.insert((name.to_owned(), rest.to_owned()), versions));
            }
        }
    }

    pub(in crate::machine) fn save_volumes() -> Volumes {
        let mut volumes = Volumes::new();
        for disk in DISKS.with_borrow(|disks| Vec::from_iter(disks.values().cloned())) {
            control::on(disk.node, || {
                disk.reopen_maps();
                let mut open =
                    Vec::from_iter(disk.shared.get().into_iter().flatten().map(|(_, top)| top.clone()));
                open.iter().for_each(|top| disk.refresh_tree(top));
                while let Some(path) = open.pop() {
                    open.extend(
                        volume::list(&path).into_iter().flatten().map(|(name, _)| join(&path, &name)),
                    );
                    let key = disk.volume_at(&path).map(|(name, rest)| (name.to_owned(), rest.to_owned()));
                    volumes.extend(key.zip(disk.described(&path, true)));
                }
            });
        }
        volumes
    }

    pub(in crate::machine) fn restore_volumes(volumes: &Volumes) {
        let versions = |entry: &Entry| Versions {
            latest: Some(Version { entry: entry.clone(), inode: None }),
            writer: Some(sim::history::WORLD),
            seen: BTreeMap::new(),
        };
        drop(NAMES.replace(volumes.iter().map(|(key, entry)| (key.clone(), versions(entry))).collect()));
    }

    /// That of the file `path`, if it is in a shared volume.
    pub(super) fn inode(&self, path: &str) -> Option<Rc<Inode>> {
        self.volume_at(path)?;
        self.refresh(path);
        Inode::of(self, path)
    }

    fn folder_of(&self, volume: &str) -> Option<&String> {
        self.shared.get()?.iter().find(|(name, _)| name == volume).map(|(_, folder)| folder)
    }

    fn look(&self, path: &str) -> Seen {
        let (stamp, inode) = (stamp(path), Inode::of(self, path));
        let is_removed = stamp.is_some_and(|(_, mode, _)| mode == WHITEOUT);
        let entry = self.described(path, inode.is_none()).filter(|_| !is_removed);
        let version = entry.map(|entry| Version { entry, inode });
        Seen { version, cycle: self.cycle.get(), stamp }
    }

    /// Replaces its `own` version at `path`.
    fn adopt(&self, path: &str, own: Option<&Version>, latest: Option<&Version>) -> io::Result<()> {
        let Some(Version { entry: Entry { mode, owner, .. }, inode: Some(inode) }) = latest else {
            return self.put(path, latest.map(|version| &version.entry));
        };
        let rights = Rights { mode: *mode, owner: *owner };
        if own.is_some_and(|own| own.inode.as_ref() == Some(inode)) {
            volume::change(volume::status(path)?.inode, |own| (own.mode, own.owner) = (*mode, *owner));
            return self.set_rights(&self.real(path), rights);
        }
        if volume::status(path).is_ok() {
            self.remove_all(path)?;
        }
        self.copy_directories(parent(path))?;
        volume::create(
            path,
            Attributes { owner: *owner, ..self.attributes(*mode) },
            Some([].as_slice().into()),
            true,
        )?;
        inode.link(&self.real(path))?;
        self.set_rights(&self.real(path), rights)
    }
}

/// The disks that have mounted the volume `name`, each with its folder there.
fn members(name: &str) -> Vec<(Rc<Disk>, String)> {
    let member = |disk: &Rc<Disk>| disk.folder_of(name).map(|folder| (disk.clone(), folder.clone()));
    DISKS.with_borrow(|disks| disks.values().filter_map(member).collect())
}
