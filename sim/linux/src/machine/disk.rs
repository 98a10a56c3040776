//! A node's disk as programs see it: a folder in the machine's memory is the page cache, the simulated disk the medium.
//!
//! The kernel has each file open there, and handles offsets, contents, maps and locks. Each change is reported to the
//! simulated disk at the same moment, which delays or refuses it, and knows what is durable. After a power loss, the
//! folder is created again from what the disk kept.

pub(crate) mod access;
mod accounts;
pub(crate) mod aio;
pub(crate) mod attributes;
mod beneath;
pub(crate) mod bytecode;
pub(crate) mod cache;
mod certain;
pub(crate) mod checkout;
mod class_archives;
mod data;
mod direct;
pub(crate) mod files;
mod folders;
pub(crate) mod inherited;
mod inodes;
pub(crate) mod leftovers;
mod lengths;
mod locks;
pub(crate) mod lower;
pub(crate) mod maps;
mod modes;
mod mounts;
pub(crate) mod names;
mod opening;
mod owners;
pub(crate) mod paths;
mod shared;
pub(crate) mod status;
mod syncs;
pub(crate) mod tapped;
mod volumes;
pub(crate) mod watches;

pub(super) use volumes::is_mounted;

use super::branch::{self, spared};
use super::process::loader;
use super::time::now;
use crate::inputs::{self, Use};
use crate::{Program, Refusal};
use access::{Rights, mark_public};
use bytes::Bytes;
use lower::Lower;
use maps::Mapped;
use paths::{bytes_of, c_path, join, os_path, parent, text_of};
use sim::fs::FileSystem;
use sim::fs::volume::{self, Attributes};
use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, Metadata};
use std::io;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::time::Duration;

thread_local! {
    /// The disks of this thread's world, by node.
    static DISKS: RefCell<BTreeMap<String, Rc<Disk>>> = const { RefCell::new(BTreeMap::new()) };
}

/// The date of all files of the machine, the same everywhere: the start of 2025.
pub(crate) const MACHINE_DATE: Duration = Duration::from_secs(1_735_689_600);
/// The mode of a name that hides a file of the machine, which was removed.
pub(crate) const WHITEOUT: u32 = libc::S_IFCHR;
/// A directory that hides the machine's: an extended attribute.
const OPAQUE: &str = "hogwash.opaque";
/// The folder of a checkout whose files a directory shows: an extended attribute.
const MOUNT: &str = "hogwash.mount";
/// The number that a file had before it was copied from the machine, by which programs recognize it: an extended attribute.
const NUMBER: &str = "hogwash.number";
/// Directories and files of the machine that programs don't see. Those after the first three are visible in an image.
const HIDDEN: [&str; 9] =
    ["/dev/shm", "/proc", "/sys", "/run", "/var/run", "/tmp", "/var/tmp", "/etc/localtime", "/etc/timezone"];
/// A directory that isn't listed in `/`, where programs see only their own files: an extended attribute.
pub(crate) const UNLISTED: &str = "hogwash.unlisted";
/// Directories of each disk, with their modes.
const DIRECTORIES: [(&str, u32); 4] =
    [("/dev/shm", 0o1777), ("/run", 0o755), ("/tmp", 0o1777), ("/var/tmp", 0o1777)];

pub(crate) struct Disk {
    node: sim::history::NodeIndex,
    /// Holds `root`, and files that are only in memory.
    base: PathBuf,
    root: PathBuf,
    cycle: Cell<u32>,
    /// When a program first ran on it, by the node's clock.
    first_start: Duration,
    /// The owner of new files, unless that is the plan's user.
    ids: Option<[u32; 2]>,
    pub(crate) lower: Lower,
    /// The paths that are directories in `lower`. Each path has many, and the kernel would walk from the root for each.
    lower_directories: RefCell<BTreeMap<String, Rights>>,
    trusted: bytecode::Trusted,
    /// The rights of the page cache's files, by their inode on the host, if it has shared volumes.
    cached_rights: Option<RefCell<BTreeMap<u64, Rights>>>,
    /// What is visible of the machine's hidden directories: what the program's command names.
    named: Vec<String>,
    /// Files with writable shared maps, by inode.
    pub(crate) mapped: RefCell<BTreeMap<u64, Mapped>>,
    /// The volumes that it shares with other disks, from its first start on: the name of each, and its folder here.
    shared: std::cell::OnceCell<Vec<(String, String)>>,
    /// Whether each mount is read-only, by its path. Empty if none is.
    read_only: RefCell<BTreeMap<String, bool>>,
}

impl Disk {
    /// The current node's disk, as the last process or a power loss left it.
    pub(crate) async fn of_this_node(program: &Program) -> Result<Rc<Self>, Refusal> {
        let node = sim::node::name();
        let known = DISKS.with_borrow(|disks| disks.get(&node).cloned());
        let cycle = sim::fs::power_cycle();
        if let Some(disk) = known.as_ref().filter(|disk| disk.cycle.get() == cycle) {
            disk.reopen_maps();
            return Ok(disk.clone());
        }
        let failed =
            |error: io::Error| Refusal::new(format!("the disk of {node} can't be kept in a folder: {error}"));
        let disk = match known {
            Some(disk) => disk,
            None => Rc::new(Self::new(program).map_err(failed)?),
        };
        disk.publish();
        disk.cycle.set(cycle);
        disk.mapped.take();
        disk.lower.checkouts.mounts.take();
        sim::fs::format(program.file_system.unwrap_or(FileSystem::Ext4));
        if volume::list("/").is_ok_and(|names| names.is_empty()) {
            disk.fill(program.files.as_deref()).map_err(|error| match &program.files {
                Some(files) => Refusal::new(format!("the files for {node}, `{}`: {error}", files.display())),
                None => failed(error),
            })?;
            disk.add_volumes(program)?;
        }
        disk.restore().map_err(failed)?;
        disk.publish();
        DISKS.with_borrow_mut(|disks| disks.insert(node.clone(), disk.clone()));
        Ok(disk)
    }

    /// The current node's disk, if a program has used it since it last lost power.
    pub(crate) fn in_use() -> Option<Rc<Self>> {
        let known = DISKS.with_borrow(|disks| disks.get(&sim::node::name()).cloned());
        known.filter(|disk| disk.cycle.get() == sim::fs::power_cycle())
    }

    /// The machine's folders of this world: those of its nodes' disks and of `others`, and that of its shared volumes.
    pub(crate) fn folders(mut others: Vec<Rc<Self>>) -> io::Result<BTreeSet<PathBuf>> {
        DISKS.with_borrow(|disks| others.extend(disks.values().cloned()));
        Ok(others.iter().map(|disk| disk.base.clone()).chain([inodes::folder()?]).collect())
    }

    /// Forgets the current node's disk.
    pub(crate) fn forget() {
        let name = sim::node::name();
        DISKS.with_borrow_mut(|disks| disks.remove(&name)).iter().for_each(|disk| disk.leave());
    }

    fn new(program: &Program) -> io::Result<Self> {
        let base = leftovers::new_folder();
        let lower = Lower::of(program).with_owners()?;
        let root = base.join("disk");
        let (mapped, named) = (RefCell::default(), named(program));
        let disk = Self {
            node: sim::control::current().expect("programs run on nodes"),
            base,
            root,
            cycle: Cell::new(0),
            first_start: now(true),
            ids: program.ids(),
            lower,
            lower_directories: RefCell::default(),
            trusted: bytecode::Trusted::of(program),
            cached_rights: (!program.shared.is_empty()).then(RefCell::default),
            named,
            mapped,
            shared: std::cell::OnceCell::new(),
            read_only: RefCell::default(),
        };
        leftovers::make_folder(&disk.root)?;
        Ok(disk)
    }

    /// Creates the first content of a new disk: the program's files, which have always been there.
    fn fill(&self, files: Option<&Path>) -> io::Result<()> {
        let attributes = self.attributes(libc::S_IFDIR | 0o755);
        volume::change(0, |root| *root = attributes);
        for (path, mode) in DIRECTORIES {
            self.note_directories(path)?;
            volume::change(volume::status(path)?.inode, |directory| directory.mode = libc::S_IFDIR | mode);
            let root = &path[..=path[1..].find('/').unwrap_or(path.len() - 1)];
            volume::change(volume::status(root)?.inode, |directory| {
                directory.extended.insert(UNLISTED.to_owned(), Vec::new());
            });
        }
        match files {
            Some(files) if files.is_file() => {
                let name = text_of(files.file_name().unwrap_or_default().as_bytes());
                self.install(files, &format!("/{name}"))?;
            }
            Some(files) => self.install_below(files, "")?,
            None => {}
        }
        volume::settle();
        Ok(())
    }

    fn install_below(&self, folder: &Path, path: &str) -> io::Result<()> {
        inputs::note(folder, Use::Listing);
        // The order gives the files their numbers, which programs see.
        let mut entries = fs::read_dir(folder)?.collect::<io::Result<Vec<_>>>()?;
        sim::node::uses_name(folder.to_owned());
        entries.retain(|entry| !sim::host::is_own_folder(&entry.path()));
        entries.sort_by_key(fs::DirEntry::file_name);
        for entry in entries {
            let path = format!("{path}/{}", text_of(entry.file_name().as_bytes()));
            if entry.file_type()?.is_dir() {
                if volume::status(&path).is_err() {
                    let mode = entry.metadata()?.mode();
                    volume::create(&path, self.attributes_of_copy(mode), None, true)?;
                }
                self.install_below(&entry.path(), &path)?;
            } else {
                self.install(&entry.path(), &path)?;
            }
        }
        Ok(())
    }

    /// Adds a file or link of the machine to the simulated disk.
    fn install(&self, machine: &Path, path: &str) -> io::Result<()> {
        inputs::note(machine, Use::Name);
        let file = fs::symlink_metadata(machine)?;
        let content = if file.is_symlink() {
            fs::read_link(machine)?.as_os_str().as_bytes().to_vec()
        } else if file.is_file() {
            sim::node::runs_file(machine.to_owned());
            read(machine)?
        } else {
            return Ok(());
        };
        let attributes = class_archives::with_host_date(self.attributes_of_copy(file.mode()), path, &file);
        volume::create(path, attributes, Some(content.into()), true)
    }

    /// Attributes for a file of the project. If the whole project is closed to others, that is due to a umask.
    fn attributes_of_copy(&self, mode: u32) -> Attributes {
        let is_closed = |mode: u32| mode & libc::S_IROTH == 0;
        let is_masked = is_closed(mode) && fs::metadata(".").is_ok_and(|project| is_closed(project.mode()));
        mark_public(self.attributes(mode), is_masked)
    }

    /// Attributes of a new file, which belongs to the program's user.
    pub(crate) fn attributes(&self, mode: u32) -> Attributes {
        let [own, _] = sim::host::user();
        let now = now(true);
        Attributes {
            mode,
            owner: self.ids.unwrap_or([own; 2]),
            read: now,
            written: now,
            changed: now,
            born: now,
            ..Attributes::default()
        }
    }

    /// Creates the folder again from the simulated disk.
    fn restore(&self) -> io::Result<()> {
        for entry in fs::read_dir(&self.root)? {
            spared::remove(&entry?.path())?;
        }
        let mut first_names = BTreeMap::<u64, PathBuf>::new();
        let mut volatile = Vec::new();
        for (path, status) in volume::entries() {
            if is_in_memory(&path) {
                volatile.push(path);
                continue;
            }
            let mount = status.attributes.extended.get(MOUNT).map(|source| (path.clone(), text_of(source)));
            self.lower.checkouts.mounts.borrow_mut().extend(mount);
            let real = self.real(&path);
            if let Some(other) = first_names.get(&status.inode) {
                fs::hard_link(other, &real)?;
                continue;
            }
            let pieces = volume::pieces(status.inode);
            let mode = status.attributes.mode;
            match mode & libc::S_IFMT {
                _ if status.is_directory => fs::create_dir(&real)?,
                _ if mode == WHITEOUT => continue,
                libc::S_IFLNK => {
                    self.make_link(&text_of(&Vec::from_iter(pieces.into_values()).concat()), &real)?
                }
                libc::S_IFIFO | libc::S_IFSOCK => make_node(&real, mode)?,
                _ => write_with_holes(&real, status.length, &pieces)?,
            }
            self.set_rights(&real, &status.attributes)?;
            if !status.is_directory && status.links > 1 {
                first_names.insert(status.inode, real);
            }
        }
        for path in volatile.iter().rev() {
            volume::remove(path)?;
        }
        Ok(())
    }

    /// Whether programs don't see a path of the machine.
    pub(crate) fn is_hidden(&self, path: &str) -> bool {
        let is_below = |path: &str, folder: &str| {
            path.strip_prefix(folder).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
        };
        let is_named = |named: &String| is_below(path, named) || is_below(named, path);
        let hidden = if self.lower.image.is_some() { &HIDDEN[..3] } else { &HIDDEN };
        if hidden.iter().any(|hidden| is_below(path, hidden))
            && !self.named.iter().any(is_named)
            && self.lower.checkouts.mounted(path).is_none()
        {
            return true;
        }
        let mut above = parent(path);
        while above != "/" {
            if volume::status(above).is_ok_and(|above| above.attributes.extended.contains_key(OPAQUE)) {
                return true;
            }
            above = parent(above);
        }
        self.lower.checkouts.is_cached(path)
    }

    /// Whether a directory of the disk also shows what the machine has there.
    pub(crate) fn shows_machines(&self, path: &str) -> bool {
        (path != "/" || self.lower.image.is_some())
            && !self.is_hidden(path)
            && !volume::status(path).is_ok_and(|status| status.attributes.extended.contains_key(OPAQUE))
    }

    /// The directories and files directly below `/`.
    pub(crate) fn roots(&self) -> Vec<String> {
        volume::list("/").into_iter().flatten().map(|(name, _)| name).collect()
    }

    /// The machine's path of a path on the disk.
    pub(crate) fn real(&self, path: &str) -> PathBuf {
        branch::note_disk();
        self.root.join(os_path(path.trim_start_matches('/')))
    }

    /// The machine's path for a file that no program sees, and that goes with this disk.
    pub(crate) fn beside(&self, name: &str) -> PathBuf {
        self.base.join(name)
    }

    /// The path on the disk of a machine's path; `None` outside.
    pub(crate) fn path_of(&self, real: &Path) -> Option<String> {
        let below = real.strip_prefix(&self.root).ok()?;
        Some(join("/", &text_of(below.as_os_str().as_bytes())))
    }

    /// What programs call the file that the kernel has at `real`.
    pub(crate) fn seen(&self, real: &Path) -> String {
        if let Some(earlier) = spared::removed_from(real) {
            return self.seen(&earlier) + " (deleted)";
        }
        self.path_of(real).or_else(|| loader::original(real)).unwrap_or_else(|| self.lower.path(real))
    }

    /// The rights of `path`, if that is a directory below this disk.
    fn lower_directory(&self, path: &str) -> Option<Rights> {
        let known = self.lower_directories.borrow().get(path).copied();
        known.or_else(|| {
            let real = (!self.is_hidden(path)).then_some(self.lower.real(path))?;
            Some(self.lower.rights(&real, &real.symlink_metadata().ok().filter(Metadata::is_dir)?))
        })
    }

    /// What a symbolic link says.
    pub(crate) fn target(&self, path: &str) -> io::Result<String> {
        Ok(text_of(&volume::content(&volume::open(path)?)))
    }

    /// A file in memory of this length, for processes to share.
    pub(crate) fn new_memory(&self, bytes: u64) -> io::Result<PathBuf> {
        let number = fs::read_dir(&self.base)?.count();
        let path = self.base.join(format!("memory-{number:08x}"));
        let file = fs::OpenOptions::new().write(true).create_new(true).open(&path)?;
        file.set_len(bytes)?;
        Ok(path)
    }

    /// Creates a symbolic link in the folder. Absolute targets are relative to the folder.
    pub(crate) fn make_link(&self, target: &str, real: &Path) -> io::Result<()> {
        let target = if target.starts_with('/') { self.real(target) } else { os_path(target) };
        std::os::unix::fs::symlink(target, real)
    }

    /// Creates directories of the machine on the simulated disk, where they have always been.
    fn note_directories(&self, path: &str) -> io::Result<Vec<String>> {
        let mut made = Vec::new();
        let mut at = String::new();
        for name in path.split('/').filter(|name| !name.is_empty()) {
            at = format!("{at}/{name}");
            if volume::status(&at).is_err() {
                let real = self.lower.followed(&at);
                let machines = fs::metadata(&real).ok().filter(|file| file.is_dir());
                let mut attributes = self.attributes(libc::S_IFDIR | 0o755);
                if let Some(file) = machines {
                    attributes = as_machines(attributes, &real, &file, &self.lower);
                }
                if self.is_hidden(&at) || at == "/dev" {
                    // It isn't the machine's, whose number may differ after each boot.
                    attributes.extended.remove(NUMBER);
                }
                volume::create(&at, attributes, None, true)?;
                made.push(at.clone());
            }
        }
        Ok(made)
    }

    /// Creates directories of the machine on the node's disk.
    pub(crate) fn copy_directories(&self, path: &str) -> io::Result<()> {
        for path in self.note_directories(path)? {
            let (real, status) = (self.real(&path), volume::status(&path)?);
            fs::create_dir(&real)?;
            self.set_rights(&real, &status.attributes)?;
        }
        Ok(())
    }

    /// Copies a file of the machine to the node's disk, where it has always been.
    pub(crate) fn copy_file(&self, path: &str, machine: &Path) -> io::Result<()> {
        let file = fs::symlink_metadata(machine)?;
        let real = self.real(path);
        let content = if file.is_symlink() {
            let target = fs::read_link(machine)?;
            self.make_link(&text_of(target.as_os_str().as_bytes()), &real)?;
            target.as_os_str().as_bytes().to_vec()
        } else if file.is_file() {
            // Such as a server's log, which the node's root may continue.
            let content = if lower::is_unreadable(machine) { Vec::new() } else { read(machine)? };
            write(&real, &content)?;
            content
        } else {
            // A device, which can't be copied.
            return Err(io::Error::from_raw_os_error(libc::EACCES));
        };
        let attributes = as_machines(self.attributes(file.mode()), machine, &file, &self.lower);
        self.set_rights(&real, &attributes)?;
        volume::create(path, attributes, Some(content.into()), true)
    }

    /// Hides a file of the machine.
    pub(crate) fn hide(&self, path: &str) -> io::Result<()> {
        volume::create(
            path,
            Attributes { mode: WHITEOUT, ..Attributes::default() },
            Some(Bytes::new()),
            false,
        )
    }

    /// Makes room for a new name where a file of the machine was removed. Returns whether there was one.
    pub(crate) fn uncover(&self, path: &str) -> bool {
        let is_hidden = volume::status(path).is_ok_and(|status| status.attributes.mode == WHITEOUT);
        is_hidden && volume::remove(path).is_ok()
    }

    /// Makes a new directory hide the machine's of the same name.
    pub(crate) fn set_opaque(attributes: &mut Attributes) {
        attributes.extended.insert(OPAQUE.to_owned(), Vec::new());
    }
}

impl Drop for Disk {
    fn drop(&mut self) {
        let _ = spared::remove(&self.base);
    }
}

/// Names the folders that all worlds share, so that a branch doesn't get its own.
pub(crate) fn prepare_fork() {
    std::sync::LazyLock::force(&bytecode::FOLDER);
    loader::prefix_length();
}

/// Whether `path` is on the file system in memory, of which the simulated disk has only names and lengths.
fn is_in_memory(path: &str) -> bool {
    path.starts_with("/dev/shm/")
}

/// `attributes` with the owner, date and number of a file of the machine.
fn as_machines(mut attributes: Attributes, real: &Path, file: &Metadata, lower: &Lower) -> Attributes {
    attributes.extended.insert(NUMBER.to_owned(), file.ino().to_le_bytes().into());
    let (mode, owner, date) = (file.mode(), lower.owner(file), MACHINE_DATE);
    let attributes =
        Attributes { mode, owner, read: date, written: date, changed: date, born: date, ..attributes };
    mark_public(attributes, lower.is_public(real, file))
}

/// Creates a pipe's or socket's name.
fn make_node(real: &Path, mode: u32) -> io::Result<()> {
    let name = c_path(real)?;
    // SAFETY: the name lives through the call.
    if unsafe { libc::mknod(name.as_ptr(), mode, 0) } == 0 { Ok(()) } else { Err(io::Error::last_os_error()) }
}

/// The folders for temporary files that a program's command and environment name, such as `/tmp/build`.
fn named(program: &Program) -> Vec<String> {
    const AROUND_PATHS: [char; 11] = [' ', '\t', '\n', ':', ';', '\'', '"', '(', ')', ',', '='];
    let words = program.command.iter().chain(program.environment.values());
    let here = std::env::current_dir().unwrap_or_default();
    let words = words.cloned().chain([text_of(here.as_os_str().as_bytes())]);
    let words = words.chain(program.volumes.iter().map(|(source, _)| text_of(source.as_os_str().as_bytes())));
    let words: Vec<String> = words.collect();
    // A path may lead there through a link. Only folders count: `/dev/stdout` leads wherever hogwash writes.
    let linked =
        words.iter().flat_map(|word| word.split(AROUND_PATHS).chain([word.as_str()])).filter_map(|path| {
            let folder = Path::new(path).ancestors().find(|above| above.is_absolute() && above.is_dir())?;
            Some(text_of(folder.canonicalize().ok()?.as_os_str().as_bytes()))
        });
    let mut named = Vec::new();
    for word in words.iter().cloned().chain(linked) {
        for folder in ["/tmp/", "/var/tmp/"] {
            for (start, _) in word.match_indices(folder) {
                let rest = &word[start + folder.len()..];
                let end = rest
                    .find(|letter: char| letter == '/' || AROUND_PATHS.contains(&letter))
                    .unwrap_or(rest.len());
                if end > 0 {
                    named.push(format!("{folder}{}", &rest[..end]));
                }
            }
        }
    }
    named
}

#[expect(clippy::disallowed_methods, reason = "the page cache is the machine's")]
pub(crate) fn read(path: &Path) -> io::Result<Vec<u8>> {
    fs::read(path)
}

#[expect(clippy::disallowed_methods, reason = "the page cache is the machine's")]
pub(super) fn write(path: &Path, bytes: &[u8]) -> io::Result<()> {
    fs::write(path, bytes)
}

/// Servers reserve many megabytes for a log, and writing their zeros would take longer than a restart.
#[expect(clippy::disallowed_methods, reason = "the page cache is the machine's")]
fn write_with_holes(path: &Path, length: u64, pieces: &BTreeMap<u64, Bytes>) -> io::Result<()> {
    let file = fs::File::create(path)?;
    file.set_len(length)?;
    pieces.iter().try_for_each(|(offset, piece)| file.write_all_at(piece, *offset))
}

/// The bytes that a link's target has on the disk.
pub(crate) fn link_content(target: &str) -> Bytes {
    bytes_of(target).into()
}
