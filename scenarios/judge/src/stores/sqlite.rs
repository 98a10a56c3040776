//! SQLite. It has no server to ask, so its files are read, and written back under the running programs.
//!
//! The statements can't be seen, only the locks on the database file. So a write is named by the tables that change, and a read
//! may use any table.

use super::sql::{ROWS_MAX, TOO_BUSY, TOO_LARGE, keyed, rows_max};
use super::{NewIds, Saved, Snapshot, Table};
use decode::sqlite::{Image, Schema, Values, log_of_first_page};
use linux::files;
use sim::control;
use sim::history::{Digest, NodeIndex};
use std::collections::BTreeMap;
use std::rc::Rc;

/// The bytes at the start of the database, and of the index of its log, that change with each commit.
const HEADERS: [usize; 2] = [100, 96];
/// Where the first page counts commits, and where it says for which count its length is valid.
const COUNTERS: [usize; 2] = [24, 92];
/// Where it says whether the database has a log.
const MODE: std::ops::Range<usize> = 18..20;
pub(super) const SHADOW: &str = "it is part of a virtual table, such as a full-text index";

pub(crate) struct Database {
    /// What the names of its tables begin with.
    pub(crate) name: String,
    pub(crate) node: NodeIndex,
    pub(crate) path: String,
    /// The headers at the last read, if they stand for its contents.
    version: Option<[Option<Vec<u8>>; 3]>,
    image: Option<Rc<Image>>,
    /// By name, each with the pages that it was read from.
    tables: BTreeMap<String, (Schema, Vec<usize>, Rc<Table>)>,
    /// Each large table when it was first seen. `None` until they are watched, since a start may still fill them.
    originals: Option<Vec<(Schema, Rc<Image>)>>,
    restores: u32,
    /// How often it has been read anew.
    reads: u64,
    /// Its tables when a program first opened it.
    pub(super) first: Snapshot,
}

impl Database {
    pub(crate) fn new(name: String, node: NodeIndex, path: String, watches_large_tables: bool) -> Self {
        let originals = watches_large_tables.then(Vec::new);
        let (version, image, tables, restores, reads, first) = Default::default();
        let mut database =
            Self { name, node, path, version, image, tables, originals, restores, reads, first };
        database.first = database.read().unwrap_or_else(|why| database.unread(why));
        database
    }

    pub(super) fn watch_large_tables(&mut self) {
        self.originals.get_or_insert_default();
        self.version = None;
        self.tables.retain(|_, (.., table)| table.caveat != Some(TOO_LARGE));
    }

    /// Stands for its tables if they can't be read, and changes with each write.
    pub(super) fn unread(&self, why: &'static str) -> Snapshot {
        let stamp =
            |suffix| files::stamp(&format!("{}{suffix}", self.path)).filter(|(_, length, _)| *length > 0);
        let digest =
            Some(Digest::of(format!("{:?}", control::on(self.node, || ["", "-wal"].map(stamp))).as_bytes()));
        let table = Table {
            role: self.name.clone(),
            object: "a table".to_owned(),
            caveat: Some(why),
            digest,
            ..Table::default()
        };
        [(self.name.clone(), Rc::new(table))].into()
    }

    /// From now on, it is read at `path` of `node`.
    pub(crate) fn move_to(&mut self, node: NodeIndex, path: &str) {
        if self.node != node {
            (self.node, self.path, self.version) = (node, path.to_owned(), None);
        }
    }

    fn file(&self, suffix: &str) -> Vec<u8> {
        files::get(&format!("{}{suffix}", self.path)).map(|file| file.content.into()).unwrap_or_default()
    }

    fn headers(&self) -> [Option<Vec<u8>>; 3] {
        let start = |suffix: &str, length| files::part(&format!("{}{suffix}", self.path), length);
        // A power loss may bring back a journal, which undoes the last commit at the next use.
        [start("", HEADERS[0]), start("-shm", HEADERS[1]), start("-journal", 1)]
    }

    /// Its tables after the last commit. An error says why they can't be read.
    pub(crate) fn read(&mut self) -> Result<Snapshot, &'static str> {
        control::on(self.node, || self.update())?;
        let tables =
            self.tables.iter().map(|(name, (.., table))| (format!("{}.{name}", self.name), table.clone()));
        let saved = self.image.clone().map(|image| Saved::Sqlite(image).entry(&self.name));
        Ok(tables.chain(saved).collect())
    }

    fn update(&mut self) -> Result<(), &'static str> {
        let headers = self.headers();
        if !files::is_ready() || self.version.as_ref() == Some(&headers) {
            return Ok(());
        }
        let (main, log, journal) = (self.file(""), self.file("-wal"), self.file("-journal"));
        if !log.is_empty() && headers[1].is_none() {
            return Err("one program locks it for good");
        }
        // A commit that is under way has already changed the header.
        let is_settled = journal.first().is_none_or(|byte| *byte == 0);
        let (is_empty, image) = (main.is_empty(), Image::new(main, &log, &journal).map(Rc::new));
        let mut tables = BTreeMap::new();
        self.reads += 1;
        match &image {
            Some(image) => {
                for schema in image.tables().ok_or("it is damaged")? {
                    tables.insert(schema.name.clone(), self.table(image, schema).ok_or("it is damaged")?);
                }
            }
            None if is_empty || !is_settled => {}
            None => return Err("it is encrypted, or has texts in UTF-16"),
        }
        (self.version, self.image, self.tables) = (is_settled.then_some(headers), image, tables);
        Ok(())
    }

    fn table(&mut self, image: &Rc<Image>, schema: Schema) -> Option<(Schema, Vec<usize>, Rc<Table>)> {
        let is_same = |(known, pages, _): &&(Schema, Vec<usize>, _)| {
            *known == schema
                && self
                    .image
                    .as_ref()
                    .is_some_and(|old| pages.iter().all(|page| old.page(*page) == image.page(*page)))
        };
        if let Some(known) = self.tables.get(&schema.name).filter(is_same) {
            return Some(known.clone());
        }
        let layout = image.layout(&schema)?;
        let pages = Vec::from_iter(layout.pages());
        let mut table = match () {
            () if schema.is_shadow => self.left_out(&schema, SHADOW),
            () if layout.rows > rows_max() => self.large(image, &schema)?,
            () => self.with_rows(&schema, image.rows(&schema, rows_max())?.all),
        };
        if table.caveat.is_some() {
            let digests =
                pages.iter().filter_map(|page| image.page(*page)).flat_map(|page| Digest::of(page).0);
            table.digest = Some(Digest::of(&Vec::from_iter(digests)));
        }
        let sources = schema.columns.iter().filter_map(|column| {
            let own = column.is_row_id().then_some(&schema.name).or(column.references.as_ref());
            let source = own.map(|table| format!("{}.{table}", self.name));
            // A generic relation has no foreign key.
            (source.is_some() || column.name.to_lowercase().ends_with("id"))
                .then(|| (column.name.clone(), source))
        });
        let own = schema.columns.iter().find(|column| column.is_row_id()).map(|column| column.name.clone());
        table.new_ids = NewIds { own, sources: sources.collect() };
        // Once the last row is deleted, the next one gets its ID.
        for (key, row) in
            table.rows.iter_mut().filter(|_| table.new_ids.own.is_some() && table.replaced.is_none())
        {
            let known = self.tables.get(&schema.name).and_then(|(.., old)| old.rows.get(key));
            row.raw = known.map_or_else(|| self.reads.to_string(), |old| old.raw.clone());
        }
        Some((schema, pages, Rc::new(table)))
    }

    fn with_rows(&self, schema: &Schema, rows: Vec<(Option<i64>, Values)>) -> Table {
        let columns = Vec::from_iter(schema.columns.iter().map(|column| (&*column.name, column.is_key)));
        keyed(&self.name, &schema.name, &columns, rows.into_iter().map(|(_, values)| (String::new(), values)))
    }

    fn left_out(&self, schema: &Schema, why: &'static str) -> Table {
        Table { caveat: Some(why), ..self.with_rows(schema, Vec::new()) }
    }

    /// The rows of a large table that differ from what they were when it was first seen.
    fn large(&mut self, image: &Rc<Image>, schema: &Schema) -> Option<Table> {
        let Some(originals) = &mut self.originals else { return Some(self.left_out(schema, TOO_LARGE)) };
        let is_own =
            |(old, _): &(Schema, Rc<Image>)| old.name == schema.name && old.columns == schema.columns;
        if !originals.iter().any(is_own) {
            originals.push((schema.clone(), image.clone()));
        }
        let (old, original) = originals.iter().find(|one| is_own(one))?;
        let sides = decode::sqlite::differing_rows([(original, old), (image, schema)])?;
        if sides.iter().any(|rows| rows.len() > ROWS_MAX) {
            return Some(self.left_out(schema, TOO_BUSY));
        }
        let [replaced, table] = sides.map(|rows| {
            let mut table = self.with_rows(schema, Vec::new());
            for (id, values) in rows {
                for (key, row) in self.with_rows(schema, vec![(id, values)]).rows {
                    // Equal rows may be among those that aren't read.
                    table.add(id.filter(|_| !table.has_key).map_or(key, |id| id.to_string()), row);
                }
            }
            table
        });
        Some(Table { replaced: Some(replaced.rows), ..table })
    }

    /// Writes `wanted` back so that each connection drops its cache. No transaction may be open.
    pub(crate) fn restore(&mut self, snapshot: &Snapshot) -> Result<(), String> {
        let Some(Saved::Sqlite(wanted)) = Saved::of(snapshot, &self.name) else { return Ok(()) };
        self.read()?;
        let is_equal =
            |now: &Rc<Image>| Rc::ptr_eq(now, wanted) || now.pages().skip(1).eq(wanted.pages().skip(1));
        if !self.image.as_ref().is_none_or(is_equal) {
            self.restores += 1;
            control::on(self.node, || self.write(wanted)).map_err(|error| error.to_string())?;
            self.read()?;
        }
        // The rows that are back aren't new ones.
        for (name, (.., table)) in &mut self.tables {
            let old = snapshot.get(&format!("{}.{name}", self.name));
            let Some(old) = old.filter(|old| !Rc::ptr_eq(old, table) && old.rows != table.rows) else {
                continue;
            };
            for (key, row) in &mut Rc::make_mut(table).rows {
                old.rows.get(key).inspect(|old| row.raw.clone_from(&old.raw));
            }
        }
        Ok(())
    }

    fn write(&self, wanted: &Image) -> std::io::Result<()> {
        let (main, mut first) = (self.file(""), wanted.page(1).unwrap_or_default().to_vec());
        // No connection has seen this count.
        let count = self.restores << 16 | 1 << 31;
        COUNTERS.into_iter().for_each(|at| first[at..at + 4].copy_from_slice(&count.to_be_bytes()));
        main.get(MODE).into_iter().for_each(|mode| first[MODE].copy_from_slice(mode));
        let pages = (0..).step_by(first.len()).zip([&first[..]].into_iter().chain(wanted.pages().skip(1)));
        let changed = pages.filter(|(at, page)| main.get(*at..at + page.len()) != Some(page));
        files::set_part(&self.path, &Vec::from_iter(changed.map(|(at, page)| (at as u64, page))), None)?;
        let [journal, log, index] =
            ["-journal", "-wal", "-shm"].map(|suffix| format!("{}{suffix}", self.path));
        if files::stamp(&journal).is_some() {
            files::set_part(&journal, &[], Some(0))?;
        }
        if files::stamp(&log).is_some() && files::stamp(&index).is_some() {
            // Without its header, the index is made anew from the log, which is unlike any before.
            let frames = log_of_first_page(&first, wanted.pages().count() as u32, count);
            files::set_part(&log, &[(0, &frames)], Some(frames.len() as u64))?;
            files::set_part(&index, &[(0, &[0; HEADERS[1]])], None)?;
        }
        Ok(())
    }
}
