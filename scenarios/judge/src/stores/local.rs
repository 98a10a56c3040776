//! The stores on the programs' own disks: SQLite databases, and other files.

use super::files::{Files, Id};
use super::sqlite::Database;
use super::{Pending, Saved, Snapshot, Store};
use linux::files::Action;
use sim::control;
use sim::history::NodeIndex;
use std::borrow::Cow;
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::time::Duration;

/// The longest wait for the end of a transaction. A program that has crashed never ends its own.
const WRITING_MAX: Duration = Duration::from_secs(2);
/// The ends of the names of the files beside a database.
const BESIDE: [&str; 3] = ["-journal", "-wal", "-shm"];

#[derive(Default)]
pub(crate) struct Local {
    /// The roles whose disks are watched.
    pub(crate) roles: BTreeSet<String>,
    pub(crate) databases: BTreeMap<Id, Database>,
    pub(crate) files: Files,
    /// The databases that a program has locked for writing.
    pub(crate) locked: BTreeSet<Id>,
    /// By name, why a database can't be read.
    pub(crate) unreadable: BTreeMap<String, &'static str>,
    watches_large_tables: bool,
}

impl Local {
    /// The database that `path` of the current `node` belongs to, if that is known to be one.
    pub(crate) fn database_of(&self, node: NodeIndex, path: &str) -> Option<Id> {
        let main = BESIDE.iter().find_map(|suffix| path.strip_suffix(suffix)).unwrap_or(path);
        Some(Files::id(node, main)).filter(|id| self.databases.contains_key(id))
    }

    /// See [`Files::hear`].
    pub(crate) fn hear(&mut self, node: NodeIndex, path: &str, action: Action<'_>) -> Option<String> {
        let table = self.files.hear(node, path, action);
        // A database that is renamed, as a finished backup is, would else come back with each restore.
        if let Action::Replace(source) = action
            && self.database_of(node, source).is_some()
        {
            self.files.forget(node, source);
        }
        table
    }

    /// Takes `path` of the current `node` for a database.
    pub(crate) fn add_database(&mut self, node: NodeIndex, path: &str) {
        let (id, file) = (Files::id(node, path), path.rsplit('/').next().unwrap_or(path).replace(' ', "_"));
        if let Some(known) = self.databases.get_mut(&id) {
            // In a shared volume, the node that has made it may run only once.
            known.move_to(node, path);
            return;
        }
        BESIDE.iter().chain(&[""]).for_each(|suffix| self.files.forget(node, &format!("{path}{suffix}")));
        let is_free = |name: &String| self.databases.values().all(|other| other.name != *name);
        let name =
            [file.clone()].into_iter().chain((2..).map(|count| format!("{file}#{count}"))).find(is_free);
        self.databases.insert(
            id,
            Database::new(name.unwrap_or(file), node, path.to_owned(), self.watches_large_tables),
        );
    }

    /// `snapshot` with the databases that no program had opened then, as they were when one did.
    pub(crate) fn completed<'a>(&self, snapshot: &'a Snapshot) -> Cow<'a, Snapshot> {
        let mut whole = Cow::Borrowed(snapshot);
        for database in self.databases.values() {
            if !database.first.is_empty() && Saved::of(snapshot, &database.name).is_none() {
                let missing = database.first.iter().filter(|(name, _)| !snapshot.contains_key(*name));
                whole.to_mut().extend(missing.map(|(name, table)| (name.clone(), table.clone())));
            }
        }
        whole
    }

    fn read(&mut self) -> Snapshot {
        let mut snapshot = self.files.read();
        for database in self.databases.values_mut() {
            match database.read() {
                Ok(tables) => snapshot.extend(tables),
                Err(why) => {
                    self.unreadable.insert(database.name.clone(), why);
                    snapshot.extend(database.unread(why));
                }
            }
        }
        snapshot
    }

    fn restore(&mut self, wanted: &Snapshot) -> Result<(), String> {
        self.locked.clear();
        let wanted = &*self.completed(wanted);
        self.databases.values_mut().try_for_each(|database| database.restore(wanted))?;
        self.files.restore(wanted)
    }
}

impl Store for Rc<RefCell<Local>> {
    fn read(&mut self, _: bool) -> Pending<'_, Snapshot> {
        Box::pin(async { Ok(self.borrow_mut().read()) })
    }

    fn restore<'a>(&'a mut self, _: &'a Snapshot, wanted: &'a Snapshot) -> Pending<'a, ()> {
        Box::pin(async {
            let end = control::now() + WRITING_MAX;
            while !self.borrow().locked.is_empty() && control::now() < end {
                sim::time::sleep(WRITING_MAX / 1000).await;
            }
            self.borrow_mut().restore(wanted)
        })
    }

    fn watch_large_tables(&mut self) {
        let mut local = self.borrow_mut();
        local.watches_large_tables = true;
        local.databases.values_mut().for_each(Database::watch_large_tables);
    }
}
