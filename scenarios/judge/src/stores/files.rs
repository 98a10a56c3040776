//! The files that programs write on their own disks. Those of one folder are a table.

use super::{READS_EVERYTHING, Row, Saved, Snapshot, Table};
use invariants::outcomes::FILES;
use linux::files::{self, Action, Entry};
use sim::control;
use sim::fs::volume::Synced;
use sim::history::{Digest, NodeIndex};
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::rc::{Rc, Weak};
use std::time::Duration;

/// The callee of all steps with files.
pub const ROLE: &str = "disk";
/// The longest text that is compared value by value.
const TEXT_MAX: usize = 1 << 16;
/// The longest name of a file in Linux.
const NAME_MAX: usize = 255;
pub(crate) const LOG: &str = "files are only appended to there, as to a log";
const OPEN: &str = "a program keeps a file open there, so it can't be restored";
pub(crate) const READS: &str = "reads write there too, or it has sessions";
/// The longest that a call may be held before it makes its file.
const HELD_MAX: Duration = Duration::from_secs(60);

/// A node and a path; or, in a volume that nodes share, only its name there.
pub(crate) type Id = (Option<NodeIndex>, String);
/// By its table and name, what is synced of each file.
pub(crate) type SyncedFiles = BTreeMap<(String, String), Synced>;
/// What each file was at one moment.
pub(super) type Contents = BTreeMap<Id, Option<Rc<Entry>>>;

struct File {
    node: NodeIndex,
    path: String,
    /// The name of its table, and its own in that.
    table: String,
    name: String,
    /// What was there before any snapshot knew it.
    original: Option<Rc<Entry>>,
    stamp: Option<(u64, u64, Duration)>,
    entry: Option<Rc<Entry>>,
    row: Option<Row>,
    /// Its contents in snapshots.
    earlier: Vec<Weak<Entry>>,
    touched: Duration,
    /// Whether it was written under another name first.
    is_renamed: bool,
    /// Whether it was first opened to append. It may be a log, so it has a table of its own.
    is_appended: bool,
    /// Whether only the start has written it.
    is_of_start: bool,
    /// Whether its node has turned out to be a service. It then stays as the snapshots have it, and isn't restored.
    is_left: bool,
}

#[derive(Default)]
pub(crate) struct Files {
    all: BTreeMap<Id, File>,
    /// The folders that programs have made, each with whether it is named by an ID, a date, a hash or a value of its request.
    made: BTreeMap<String, bool>,
    /// The values of the requests, in lower case. Under load, many are under way at once.
    values: BTreeSet<String>,
    /// Whether a snapshot has been taken.
    has_begun: bool,
    /// By table, why it is neither judged nor restored.
    caveats: BTreeMap<String, &'static str>,
    /// The tables with files that were written in place. In the others, those are drafts.
    direct: BTreeSet<String>,
    /// The tables of appended files, each with whether a program has read one. If not, they are logs.
    appended: BTreeMap<String, bool>,
    /// The open files with the number of a process, which are no data unless that changes without a restart. Each has that
    /// number, and which start of its node has written it.
    locks: BTreeMap<Id, (File, [u32; 2])>,
    /// The tables that had files on disks which are replaced since. They still exist, so that a missing write shows.
    emptied: BTreeSet<String>,
    /// Once the recording is made: the tables that its requests change, and whether reads do.
    learned: Option<BTreeMap<String, bool>>,
}

/// A file's row, which is the same for an object in a bucket.
pub(super) fn row(name: &str, content: &[u8]) -> Row {
    let text = match READS_EVERYTHING.get() {
        // One damaged line must not hide the others.
        true => Some(String::from_utf8_lossy(content)),
        false => std::str::from_utf8(content).ok().filter(|text| text.len() <= TEXT_MAX).map(Cow::from),
    };
    let digest = || format!("{} bytes, {}", content.len(), &Digest::of(content).to_string()[..12]);
    let fields = [("content", text.map_or_else(digest, Cow::into_owned)), ("name", name.to_owned())];
    Row { raw: String::new(), fields: fields.map(|(column, value)| (column.to_owned(), Some(value))).into() }
}

fn is_long(path: &str) -> bool {
    files::stamp(path).is_some_and(|(_, length, _)| length > TEXT_MAX as u64)
}

/// What is judged of a file. Its time is only restored, since programs may take it for a version.
fn untimed(entry: &Option<Rc<Entry>>) -> Option<Entry> {
    entry.as_ref().map(|entry| Entry { written: None, ..Entry::clone(entry) })
}

impl File {
    /// Reads it again if it has changed.
    fn update(&mut self, is_read: bool) {
        if self.is_left {
            return;
        }
        let stamp = files::stamp(&self.path);
        if !files::is_ready() || std::mem::replace(&mut self.stamp, stamp) == stamp {
            return;
        }
        let name = &self.name;
        self.entry = is_read.then(|| files::get(&self.path)).flatten().map(Rc::new);
        self.earlier.retain(|entry| entry.strong_count() > 0);
        self.earlier.extend(self.entry.as_ref().map(Rc::downgrade));
        self.row = match &self.entry {
            _ if !is_read => stamp.map(|stamp| row(name, format!("{stamp:?}").as_bytes())),
            entry
                if untimed(entry) == untimed(&self.original)
                    || entry.iter().chain(&self.original).all(|entry| entry.is_folder()) =>
            {
                None
            }
            Some(entry) => Some(row(name, &entry.content)),
            None => Some(row(name, b"(removed)")),
        };
    }

    /// Its content, if that is a number and a program keeps it open, and the number of its node's process.
    fn open_number(&self) -> Option<[u32; 2]> {
        let read = || files::is_open(&self.path).then(|| files::part(&self.path, NAME_MAX)).flatten();
        let number = String::from_utf8_lossy(&control::on(self.node, read)?).trim().parse().ok()?;
        Some([number, control::process(self.node)?])
    }

    /// Whether it was there at the last look, or a snapshot has it.
    fn has_existed(&self) -> bool {
        self.stamp.is_some()
            || self.original.is_some()
            || self.earlier.iter().any(|entry| entry.strong_count() > 0)
    }
}

impl Files {
    /// The table of `path`: its folder, up to the first part that was made for one thing. Then its name there.
    fn place(&self, path: &str, is_appended: bool) -> (String, String) {
        let mut folder = "";
        for (end, _) in path.match_indices('/').skip(1) {
            if self.made.get(&path[..end]) == Some(&true) {
                break;
            }
            folder = &path[..end];
        }
        let table = match path.rsplit('/').next().filter(|_| is_appended) {
            Some(name) => format!("{folder}/{}", decode::pattern(name)),
            None if folder.is_empty() => "/".to_owned(),
            None => folder.to_owned(),
        };
        // Rules name it as one word.
        (format!("{FILES}{table}").replace(' ', "_"), path[folder.len()..].trim_start_matches('/').to_owned())
    }

    /// That of `path` on the current `node`.
    pub(super) fn id(node: NodeIndex, path: &str) -> Id {
        files::shared_name(path).map_or_else(|| (Some(node), path.to_owned()), |name| (None, name))
    }

    /// Follows `path` from now on, and what is in it.
    fn follow(&mut self, node: NodeIndex, path: &str, action: Action<'_>) {
        let (id, has_begun) = (Self::id(node, path), self.has_begun);
        if self.locks.contains_key(&id) {
            return;
        }
        let known = self.all.get(&id);
        // A program may make the folder only after it has failed to open the file.
        let is_placed = known.is_some_and(File::has_existed);
        let is_appended =
            known.is_some_and(|file| file.is_appended) || action == Action::Append && !is_placed;
        let (table, name) = self.place(path, is_appended);
        if is_appended {
            self.appended.entry(table.clone()).or_default();
        }
        let file = self.all.entry(id).or_insert_with(|| {
            let is_kept = has_begun && files::stamp(path).is_some() && !(is_appended && is_long(path));
            let original = is_kept.then(|| files::get(path)).flatten().map(Rc::new);
            let (stamp, entry) = (original.as_ref().and_then(|_| files::stamp(path)), original.clone());
            let (path, (row, earlier, touched, is_renamed)) = (path.to_owned(), Default::default());
            File {
                node,
                path,
                table: table.clone(),
                name: name.clone(),
                original,
                stamp,
                entry,
                row,
                earlier,
                touched,
                is_renamed,
                is_appended,
                is_of_start: true,
                is_left: false,
            }
        });
        // The node that wrote it first may be one that runs only once.
        if file.path == path {
            file.node = node;
            if !is_placed {
                (file.table, file.name, file.is_appended) = (table, name, is_appended);
            }
        }
        file.touched = control::now();
        (file.is_of_start, file.is_left) = (file.is_of_start && !has_begun, false);
        file.is_renamed |= matches!(action, Action::Replace(_));
        // A program may write it again before the clock moves.
        file.stamp = file.stamp.map(|(inode, length, _)| (inode, length, Duration::MAX));
        if let Action::Replace(source) = action {
            self.follow(node, source, Action::Remove);
            for name in files::names(source) {
                self.follow(node, &format!("{path}/{name}"), Action::Replace(&format!("{source}/{name}")));
            }
        }
    }

    /// Takes note of the values of a request.
    pub(crate) fn note(&mut self, values: impl Iterator<Item = String>) {
        self.values
            .extend(values.filter(|value| value.len() <= NAME_MAX).map(|value| value.to_ascii_lowercase()));
    }

    /// Takes note of a call on the current `node`. If it is a step, returns its table.
    pub(crate) fn hear(&mut self, node: NodeIndex, path: &str, action: Action<'_>) -> Option<String> {
        // Python compiles a module at its first import, which may be during a request.
        if path.split('/').any(|name| name == "__pycache__") {
            return None;
        }
        if action == Action::MakeFolder && files::stamp(path).is_none() {
            let name = path.rsplit('/').next().unwrap_or_default();
            let stems = [name, name.split('.').next().unwrap_or(name)];
            let is_value = stems.iter().any(|own| self.values.contains(&own.to_ascii_lowercase()));
            let is_for_one = name.len() <= 2 || decode::pattern(name) != name || is_value;
            self.made.entry(path.to_owned()).or_insert(is_for_one);
        }
        if action != Action::Read {
            self.follow(node, path, action);
        }
        let file = self.all.get(&Self::id(node, path))?;
        if action == Action::Read && self.has_begun {
            self.appended.entry(file.table.clone()).and_modify(|is_read| *is_read = true);
        }
        let is_folder =
            action == Action::MakeFolder || file.entry.as_ref().is_some_and(|entry| entry.is_folder());
        (self.has_begun && !is_folder && self.counts(file) && self.caveat(&file.table).is_none())
            .then(|| file.table.clone())
    }

    /// Of the files that were changed after `since_ns`, when they were last read, what is synced by now.
    pub(crate) fn synced(&self, since_ns: u64) -> SyncedFiles {
        let synced = |file: &File| {
            // No call names a file that stays open.
            let is_changed = file.touched >= Duration::from_nanos(since_ns)
                || !file.is_left && files::is_ready() && files::stamp(&file.path) != file.stamp;
            let key = || (file.table.clone(), file.name.clone());
            is_changed.then(|| (key(), sim::fs::volume::synced(&file.path, since_ns)))
        };
        self.all.values().filter_map(|file| control::on(file.node, || synced(file))).collect()
    }

    /// Stops to follow the files of a database.
    pub(crate) fn forget(&mut self, node: NodeIndex, path: &str) {
        self.all.remove(&Self::id(node, path));
    }

    /// All disks have been replaced. A node's files count again once it uses its disk, so another version doesn't seem to have them.
    pub(crate) fn forget_contents(&mut self) {
        for file in self.all.values_mut().filter(|file| !file.is_left) {
            self.emptied.extend(file.row.take().map(|_| file.table.clone()));
            (file.stamp, file.entry) = (None, None);
        }
    }

    /// Stops following the files of a service. Those in a snapshot mustn't look removed.
    pub(crate) fn forget_all(&mut self, node: NodeIndex) {
        self.all.retain(|(own, _), file| *own != Some(node) || file.row.is_some());
        self.all
            .iter_mut()
            .filter(|((own, _), _)| *own == Some(node))
            .for_each(|(_, file)| file.is_left = true);
    }

    fn caveat(&self, table: &str) -> Option<&'static str> {
        let is_of_reads = self.learned.as_ref().is_some_and(|all| all.get(table) == Some(&true));
        self.caveats.get(table).copied().or(is_of_reads.then_some(READS))
    }

    /// Each table, with a node that has written one of its files. A file that stays open shows in no step.
    pub(crate) fn writers(&self) -> BTreeSet<(&str, NodeIndex)> {
        self.all.values().map(|file| (file.table.as_str(), file.node)).collect()
    }

    /// Whether programs append to the files of `table`, and none has read one.
    pub(crate) fn is_log(&self, table: &str) -> bool {
        self.appended.get(table) == Some(&false)
    }

    /// Whether `table` is a folder that no request changes. Only the snapshots of the recording still have it.
    pub(crate) fn is_dropped(&self, table: &str) -> bool {
        let is_folder = table.strip_prefix(FILES).is_some_and(|path| path.starts_with('/'));
        is_folder && self.learned.as_ref().is_some_and(|all| !all.contains_key(table))
    }

    fn counts(&self, file: &File) -> bool {
        // A folder may also arrive by `rename`.
        let is_above = |table: &String| Path::new(&table[FILES.len()..]).starts_with(&file.path);
        self.learned.as_ref().is_none_or(|all| all.contains_key(&file.table) || all.keys().any(is_above))
    }

    /// Whether its content is read and restored.
    fn is_kept(&self, file: &File) -> bool {
        self.caveat(&file.table).is_none_or(|caveat| caveat == READS)
    }

    /// From now on, only these tables count, each with whether reads change it.
    pub(crate) fn learn(&mut self, tables: BTreeMap<String, bool>) {
        self.learned = Some(tables);
    }

    /// All tables count again, since another version may write elsewhere. Returns those that did.
    pub(crate) fn unlearn(&mut self) -> BTreeMap<String, bool> {
        self.learned.take().unwrap_or_default()
    }

    fn sort_out_locks(&mut self) {
        if !self.has_begun {
            for (id, file) in std::mem::take(&mut self.all) {
                match file.open_number() {
                    None => drop(self.all.insert(id, file)),
                    Some(number) => drop(self.locks.insert(id, (file, number))),
                }
            }
        } else if self.learned.is_none() {
            let (locks, data) =
                std::mem::take(&mut self.locks).into_iter().partition(|(_, (file, [old, then]))| {
                    file.open_number().is_none_or(|[new, now]| new == *old || now != *then)
                });
            self.locks = locks;
            self.all.extend(data.into_iter().map(|(id, (file, _))| (id, file)));
        }
    }

    pub(crate) fn read(&mut self) -> Snapshot {
        self.sort_out_locks();
        self.has_begun = true;
        let mut all = std::mem::take(&mut self.all);
        for File { node, path, table, is_appended, .. } in
            all.values().filter(|file| self.learned.is_none() && !file.is_left && !READS_EVERYTHING.get())
        {
            // An empty one is only a lock.
            let is_open =
                || files::is_open(path) && files::stamp(path).is_some_and(|(_, length, _)| length > 0);
            let is_left_out = control::on(*node, || is_open() || *is_appended && is_long(path));
            self.caveats.extend(is_left_out.then(|| (table.clone(), if *is_appended { LOG } else { OPEN })));
        }
        all.retain(|_, file| self.counts(file));
        for file in all.values_mut() {
            let is_kept = self.is_kept(file);
            control::on(file.node, || file.update(is_kept));
        }
        // A call may be about to make it.
        all.retain(|_, file| file.has_existed() || control::now() < file.touched + HELD_MAX);
        self.all = all;
        let is_direct = |file: &&File| file.row.is_some() && !file.is_renamed && !file.is_of_start;
        if self.learned.is_none() {
            self.direct.extend(self.all.values().filter(is_direct).map(|file| file.table.clone()));
        }
        let is_draft =
            |file: &&File| is_direct(file) && file.original.is_none() && !self.direct.contains(&file.table);
        let empty = |name: &String| {
            let (role, object, caveat) = (ROLE.to_owned(), name.clone(), self.caveat(name));
            Table { role, object, has_key: true, caveat, ..Table::default() }
        };
        let emptied = self.emptied.iter().filter(|name| !self.is_dropped(name));
        let mut tables = BTreeMap::from_iter(emptied.map(|name| (name.clone(), empty(name))));
        for file in self.all.values().filter(|file| !is_draft(file)) {
            let Some(row) = file.row.clone() else { continue };
            let table = tables.entry(file.table.clone()).or_insert_with_key(empty);
            table.add(row.fields[1].1.clone().unwrap_or_default(), row);
        }
        let contents = self.all.iter().map(|(id, file)| (id.clone(), file.entry.clone())).collect();
        let tables = tables.into_iter().map(|(name, table)| (name, Rc::new(table)));
        tables.chain([Saved::Files(contents).entry(ROLE)]).collect()
    }

    /// It must just have been read.
    pub(crate) fn restore(&self, wanted: &Snapshot) -> Result<(), String> {
        let Some(Saved::Files(wanted)) = Saved::of(wanted, ROLE) else { return Ok(()) };
        let changes = self.all.iter().filter(|(_, file)| self.counts(file) && self.is_kept(file)).filter_map(
            |(id, file)| {
                let entry = wanted.get(id).unwrap_or(&file.original);
                (*entry != file.entry && !file.is_left).then_some((file, entry))
            },
        );
        let (gone, back): (Vec<_>, Vec<_>) = changes.partition(|(_, entry)| entry.is_none());
        for (File { node, path, .. }, entry) in gone.into_iter().rev().chain(back) {
            // A folder may hold what isn't restored.
            let put = || {
                (entry.is_some() || files::names(path).is_empty()).then(|| files::put(path, entry.as_deref()))
            };
            control::on(*node, put).transpose().map_err(|error| format!("`{path}`: {error}"))?;
        }
        Ok(())
    }
}
