//! The directory tree. Each creation, removal or rename is a journal entry until it is [durable](durability).

mod durability;

use super::attributes::{Attributes, Status};
use super::content::Content;
use super::file_system::FileSystem;
use crate::files::components;
use std::cell::RefCell;
use std::collections::{BTreeMap, VecDeque};
use std::io;

/// The root directory.
const ROOT: u64 = 0;

/// Number of a file or directory.
pub(crate) type Inode = u64;

/// A disk's directory tree.
pub(crate) struct Tree {
    /// Boxed, since the map moves its values.
    inodes: BTreeMap<Inode, Box<Entry>>,
    next: Inode,
    /// Unsynced changes, oldest first.
    journal: VecDeque<Change>,
    /// Number of the last change.
    last: u64,
    sector_bytes: u32,
    /// Deleted files whose space the disk must free.
    freed: Vec<Content>,
    file_system: FileSystem,
    /// Entries whose attributes aren't durable.
    touched: Vec<Inode>,
    last_way: RefCell<Way>,
}

/// The directories on the way to the last name that was looked up. A call of a program looks at the same ones several times.
#[derive(Default)]
struct Way {
    path: String,
    /// Each with the length of its own path.
    directories: Vec<(usize, Inode)>,
}

impl Way {
    fn find(&self, path: &str) -> Option<Inode> {
        let (_, directory) = self.directories.iter().find(|(length, _)| *length == path.len())?;
        self.path.starts_with(path).then_some(*directory)
    }
}

struct Entry {
    body: Body,
    /// References from directory entries, open files and the journal.
    references: u32,
    /// Number of a file's names, or of the directories in a directory.
    links: u32,
    attributes: Attributes,
    /// The attributes on the medium, if they differ.
    durable: Option<Box<Attributes>>,
    /// The last change of its names, or within the directory.
    changed: u64,
    /// The change that gave it its first name.
    created: u64,
}

impl Entry {
    fn new(body: Body, attributes: Attributes) -> Self {
        Self { body, references: 0, links: 0, attributes, durable: None, changed: 0, created: 0 }
    }
}

enum Body {
    File(Box<Content>),
    Directory(BTreeMap<String, Inode>),
}

/// An atomic change.
struct Change {
    number: u64,
    at_ns: u64,
    edits: Vec<Edit>,
}

struct Edit {
    directory: Inode,
    name: String,
    before: Option<Inode>,
    after: Option<Inode>,
}

impl Edit {
    fn new(directory: Inode, name: &str, before: Option<Inode>, after: Option<Inode>) -> Self {
        Self { directory, name: name.to_owned(), before, after }
    }
}

impl Tree {
    pub(crate) fn new(sector_bytes: u32, file_system: FileSystem) -> Self {
        let root =
            Entry { references: 1, ..Entry::new(Body::Directory(BTreeMap::new()), Attributes::default()) };
        let inodes = BTreeMap::from([(ROOT, Box::new(root))]);
        let (journal, freed, touched) = (VecDeque::new(), Vec::new(), Vec::new());
        let last_way = RefCell::default();
        Self { inodes, next: ROOT + 1, journal, last: 0, sector_bytes, freed, file_system, touched, last_way }
    }

    /// Formats an empty disk.
    pub(crate) fn set_file_system(&mut self, file_system: FileSystem) {
        self.file_system = file_system;
    }

    /// Number of the last change.
    pub(crate) fn last_change(&self) -> u64 {
        self.last
    }

    /// The content of a linked or open file.
    pub(crate) fn content(&mut self, file: Inode) -> Option<&mut Content> {
        match &mut self.inodes.get_mut(&file)?.body {
            Body::File(content) => Some(content),
            Body::Directory(_) => None,
        }
    }

    /// All files, by creation.
    pub(crate) fn files(&mut self) -> impl Iterator<Item = (Inode, &mut Content)> {
        self.inodes.iter_mut().filter_map(|(inode, entry)| match &mut entry.body {
            Body::File(content) => Some((*inode, &mut **content)),
            Body::Directory(_) => None,
        })
    }

    /// All files' contents, by creation.
    pub(crate) fn contents(&mut self) -> impl Iterator<Item = &mut Content> {
        self.inodes.values_mut().filter_map(|entry| match &mut entry.body {
            Body::File(content) => Some(&mut **content),
            Body::Directory(_) => None,
        })
    }

    /// Looks up a file.
    pub(crate) fn file(&self, path: &str) -> io::Result<Inode> {
        let (directory, name) = self.parent(path)?;
        let inode = *self.entries(directory)?.get(name).ok_or_else(|| missing(path))?;
        match self.inodes[&inode].body {
            Body::File(_) => Ok(inode),
            Body::Directory(_) => Err(is_directory(path)),
        }
    }

    /// Looks up a file or directory.
    pub(crate) fn entry(&self, path: &str) -> io::Result<Inode> {
        if path == "/" {
            return Ok(ROOT);
        }
        let (directory, name) = self.parent(path)?;
        self.entries(directory)?.get(name).copied().ok_or_else(|| missing(path))
    }

    /// The status of an entry, whose content the caller adds.
    pub(crate) fn status(&self, inode: Inode) -> Option<Status> {
        let entry = self.inodes.get(&inode)?;
        let is_directory = matches!(entry.body, Body::Directory(_));
        let (length, allocated) = match &entry.body {
            Body::File(content) => (content.length(), content.allocated_bytes()),
            Body::Directory(_) => (4096, 4096),
        };
        let links = if is_directory { entry.links + 2 } else { entry.links };
        Some(Status { inode, attributes: entry.attributes.clone(), is_directory, length, allocated, links })
    }

    /// Changes an entry's attributes.
    pub(crate) fn change_attributes(&mut self, inode: Inode, change: impl FnOnce(&mut Attributes)) {
        let Some(entry) = self.inodes.get_mut(&inode) else { return };
        if entry.durable.is_none() {
            entry.durable = Some(Box::new(entry.attributes.clone()));
            self.touched.push(inode);
        }
        change(&mut entry.attributes);
    }

    /// Makes an entry's attributes durable.
    pub(crate) fn commit_attributes(&mut self, inode: Inode) {
        if let Some(entry) = self.inodes.get_mut(&inode) {
            entry.durable = None;
        }
    }

    /// Whether a power loss could change an entry's names or attributes.
    pub(crate) fn is_changed(&self, inode: Inode) -> bool {
        let committed = self.committed();
        self.inodes.get(&inode).is_some_and(|entry| entry.changed > committed || entry.durable.is_some())
    }

    /// Whether it hasn't been in any commit yet.
    pub(crate) fn is_new(&self, inode: Inode) -> bool {
        self.inodes.get(&inode).is_some_and(|entry| entry.created > self.committed())
    }

    /// Number of the last change that is durable with all before it.
    fn committed(&self) -> u64 {
        self.journal.front().map_or(self.last, |change| change.number - 1)
    }

    /// Looks up a directory.
    pub(crate) fn directory(&self, path: &str) -> io::Result<Inode> {
        let mut at = ROOT;
        for name in components(path)? {
            at = *self.entries(at)?.get(name).ok_or_else(|| missing(path))?;
        }
        self.entries(at).map(|_| at).map_err(|_| not_directory(path))
    }

    /// Whether `path` exists.
    pub(crate) fn exists(&self, path: &str) -> bool {
        self.directory(path).is_ok() || self.file(path).is_ok()
    }

    /// Lists a directory, sorted.
    pub(crate) fn list(&self, path: &str) -> io::Result<Vec<String>> {
        Ok(self.entries(self.directory(path)?)?.keys().cloned().collect())
    }

    /// The entries of a directory, sorted.
    pub(crate) fn entries_of(&self, path: &str) -> io::Result<impl Iterator<Item = (&String, Inode)>> {
        let directory = if path == "/" { ROOT } else { self.directory(path)? };
        Ok(self.entries(directory)?.iter().map(|(name, inode)| (name, *inode)))
    }

    /// Creates an empty file, which must not exist.
    pub(crate) fn create_file(&mut self, path: &str, now_ns: u64) -> io::Result<Inode> {
        self.create_with(path, Attributes::default(), false, now_ns)
    }

    /// Creates an empty file or directory with these attributes. It must not exist.
    pub(crate) fn create_with(
        &mut self,
        path: &str,
        attributes: Attributes,
        is_directory: bool,
        now_ns: u64,
    ) -> io::Result<Inode> {
        let (directory, name) = self.parent(path)?;
        let edit = Edit::new(directory, name, None, Some(self.next));
        let body = if is_directory { Body::Directory(BTreeMap::new()) } else { self.new_file() };
        Ok(self.create(edit, body, attributes, now_ns))
    }

    /// Creates an empty file without a name.
    pub(crate) fn create_nameless(&mut self, attributes: Attributes) -> Inode {
        let inode = self.next;
        self.next += 1;
        let body = self.new_file();
        self.inodes.insert(inode, Box::new(Entry::new(body, attributes)));
        inode
    }

    fn new_file(&self) -> Body {
        Body::File(Box::new(Content::new(self.sector_bytes, self.file_system)))
    }

    /// Creates a directory and its parents, if needed.
    pub(crate) fn create_directories(&mut self, path: &str, now_ns: u64) -> io::Result<()> {
        let mut at = ROOT;
        for name in components(path)? {
            at = match self.entries(at).map_err(|_| not_directory(path))?.get(name) {
                Some(inode) => *inode,
                None => {
                    let edit = Edit::new(at, name, None, Some(self.next));
                    self.create(edit, Body::Directory(BTreeMap::new()), Attributes::default(), now_ns)
                }
            };
        }
        self.entries(at).map(drop).map_err(|_| not_directory(path))
    }

    /// Renames; replaces `to` if it exists.
    pub(crate) fn rename(&mut self, from: &str, to: &str, now_ns: u64) -> io::Result<()> {
        let (from_directory, from_name) = self.parent(from)?;
        let moved = *self.entries(from_directory)?.get(from_name).ok_or_else(|| missing(from))?;
        let (directory, name) = self.parent(to)?;
        let replaced = self.entries(directory)?.get(name).copied();
        if replaced == Some(moved) {
            return Ok(());
        }
        let moves_directory = self.entries(moved).is_ok();
        let mut inner = components(to)?;
        if moves_directory && components(from)?.all(|name| inner.next() == Some(name)) {
            return Err(invalid(format!("`{from}` cannot be moved into itself, to `{to}`")));
        }
        match replaced.map(|inode| self.entries(inode)) {
            Some(Ok(_)) if !moves_directory => return Err(is_directory(to)),
            Some(Err(_)) if moves_directory => return Err(not_directory(to)),
            Some(Ok(entries)) if !entries.is_empty() => return Err(not_empty(to)),
            _ => {}
        }
        let away = Edit::new(from_directory, from_name, Some(moved), None);
        let here = Edit::new(directory, name, replaced, Some(moved));
        self.apply(vec![away, here], now_ns);
        Ok(())
    }

    /// Exchanges two names.
    pub(crate) fn exchange(&mut self, one: &str, other: &str, now_ns: u64) -> io::Result<()> {
        let entries = [self.entry(one)?, self.entry(other)?].map(Some);
        let ((directory, name), (other_directory, other_name)) = (self.parent(one)?, self.parent(other)?);
        let first = Edit::new(directory, name, entries[0], entries[1]);
        let second = Edit::new(other_directory, other_name, entries[1], entries[0]);
        self.apply(vec![first, second], now_ns);
        Ok(())
    }

    /// Removes a file's name; its content goes with the last handle.
    pub(crate) fn remove_file(&mut self, path: &str, now_ns: u64) -> io::Result<()> {
        let file = self.file(path)?;
        let (directory, name) = self.parent(path)?;
        let edit = Edit::new(directory, name, Some(file), None);
        self.apply(vec![edit], now_ns);
        Ok(())
    }

    /// Creates a hard link.
    pub(crate) fn link(&mut self, from: &str, to: &str, now_ns: u64) -> io::Result<()> {
        let file = self.file(from)?;
        self.link_inode(file, to, now_ns)
    }

    /// Like [`Tree::link`], for a file that may have no name.
    pub(crate) fn link_inode(&mut self, file: Inode, to: &str, now_ns: u64) -> io::Result<()> {
        let (directory, name) = self.parent(to)?;
        if self.entries(directory)?.contains_key(name) {
            return Err(io::Error::new(io::ErrorKind::AlreadyExists, format!("`{to}` is there already")));
        }
        let is_first = self.inodes[&file].links == 0;
        self.apply(vec![Edit::new(directory, name, None, Some(file))], now_ns);
        if let Some(entry) = self.inodes.get_mut(&file).filter(|_| is_first) {
            entry.created = self.last;
        }
        Ok(())
    }

    /// Removes an empty directory.
    pub(crate) fn remove_directory(&mut self, path: &str, now_ns: u64) -> io::Result<()> {
        let removed = self.directory(path)?;
        if !self.entries(removed)?.is_empty() {
            return Err(not_empty(path));
        }
        let (directory, name) = self.parent(path)?;
        let edit = Edit::new(directory, name, Some(removed), None);
        self.apply(vec![edit], now_ns);
        Ok(())
    }

    /// References `inode` for an open file.
    pub(crate) fn hold(&mut self, inode: Inode) {
        if let Some(entry) = self.inodes.get_mut(&inode) {
            entry.references += 1;
        }
    }

    /// Releases a reference.
    pub(crate) fn release(&mut self, inode: Inode) {
        let Some(entry) = self.inodes.get_mut(&inode) else { return };
        entry.references -= 1;
        if entry.references > 0 {
            return;
        }
        match self.inodes.remove(&inode).expect("it was there a line ago").body {
            Body::File(content) => self.freed.push(*content),
            Body::Directory(entries) => entries.into_values().for_each(|child| self.release(child)),
        }
    }

    /// Returns files deleted since the last call.
    pub(crate) fn take_freed(&mut self) -> Vec<Content> {
        std::mem::take(&mut self.freed)
    }

    fn create(&mut self, edit: Edit, body: Body, attributes: Attributes, now_ns: u64) -> Inode {
        let inode = self.next;
        self.next += 1;
        self.inodes.insert(inode, Box::new(Entry { created: self.last + 1, ..Entry::new(body, attributes) }));
        self.apply(vec![edit], now_ns);
        inode
    }

    /// Applies `edits` and adds them to the journal.
    fn apply(&mut self, edits: Vec<Edit>, now_ns: u64) {
        for edit in &edits {
            self.set(edit.directory, &edit.name, edit.after);
            if let Some(after) = edit.after {
                self.hold(after);
            }
            // The replaced entry's reference now belongs to the journal.
        }
        self.last += 1;
        for inode in edits.iter().flat_map(|edit| [Some(edit.directory), edit.before, edit.after]).flatten() {
            if let Some(entry) = self.inodes.get_mut(&inode) {
                entry.changed = self.last;
            }
        }
        self.journal.push_back(Change { number: self.last, at_ns: now_ns, edits });
    }

    fn set(&mut self, directory: Inode, name: &str, inode: Option<Inode>) {
        let body = self.inodes.get_mut(&directory).map(|entry| &mut entry.body);
        let Some(Body::Directory(entries)) = body else {
            unreachable!("journalled directories stay as long as their changes")
        };
        let before = match inode {
            Some(inode) => entries.insert(name.to_owned(), inode),
            None => entries.remove(name),
        };
        for (inode, is_there) in [(before, false), (inode, true)] {
            let Some(inode) = inode else { continue };
            // A file has names; directories are counted where they are.
            let is_directory = self.entries(inode).is_ok();
            if is_directory {
                self.last_way.take();
            }
            let counted = if is_directory { directory } else { inode };
            if let Some(entry) = self.inodes.get_mut(&counted) {
                entry.links = if is_there { entry.links + 1 } else { entry.links.saturating_sub(1) };
            }
        }
    }

    /// The parent directory and the name within it.
    fn parent<'a>(&self, path: &'a str) -> io::Result<(Inode, &'a str)> {
        let mut above = components(path)?;
        let name = above.next_back().ok_or_else(|| is_directory(path))?;
        let mut way = self.last_way.borrow_mut();
        let written = path.strip_suffix(name).and_then(|rest| rest.strip_suffix('/'));
        if let Some(directory) =
            written.and_then(|above| if above.is_empty() { Some(ROOT) } else { way.find(above) })
        {
            return Ok((directory, name));
        }
        way.path.clear();
        way.directories.clear();
        let mut at = ROOT;
        for name in above {
            at = *self.entries(at)?.get(name).ok_or_else(|| missing(path))?;
            self.entries(at).map_err(|_| not_directory(path))?;
            way.path.extend(["/", name]);
            let length = way.path.len();
            way.directories.push((length, at));
        }
        Ok((at, name))
    }

    fn entries(&self, inode: Inode) -> io::Result<&BTreeMap<String, Inode>> {
        match self.inodes.get(&inode).map(|entry| &entry.body) {
            Some(Body::Directory(entries)) => Ok(entries),
            _ => Err(io::ErrorKind::NotADirectory.into()),
        }
    }
}

fn invalid(text: String) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidInput, text)
}

fn not_empty(path: &str) -> io::Error {
    io::Error::new(io::ErrorKind::DirectoryNotEmpty, format!("the directory `{path}` is not empty"))
}

fn missing(path: &str) -> io::Error {
    io::Error::new(io::ErrorKind::NotFound, format!("there is no `{path}`"))
}

fn is_directory(path: &str) -> io::Error {
    io::Error::new(io::ErrorKind::IsADirectory, format!("`{path}` is a directory"))
}

fn not_directory(path: &str) -> io::Error {
    io::Error::new(io::ErrorKind::NotADirectory, format!("a name on the way of `{path}` is not a directory"))
}
