//! What SQL databases share: tables are read only if their checksum is new, and restored row by row.
//!
//! A large table is never read. A trigger notes the key and the original of each row that changes in a *shadow* table.

use super::{Pending, Row, Snapshot, Store, Table, json, unequal};
use clients::query;
use sim::history::Digest;
use std::collections::BTreeMap;
use std::rc::{Rc, Weak};

/// The most rows of a table that are read.
pub(super) const ROWS_MAX: usize = 50_000;
/// The same if [everything](super::read_everything) is read.
const ALL_ROWS_MAX: usize = 1_000_000;
pub(super) const TOO_LARGE: &str = "it has over 50 000 rows";
const NO_KEY: &str = "it has over 50 000 rows, and no primary key";
const NO_TRIGGER: &str = "it has over 50 000 rows, and the login may not add a trigger to it";
pub(super) const TOO_BUSY: &str = "over 50 000 of its rows change";
/// A table up to this size is written anew, so that queries without an order find its rows as before.
const REWRITTEN_MAX: usize = 200;

/// The most rows of a table that are read in this world.
pub(super) fn rows_max() -> usize {
    if super::READS_EVERYTHING.get() { ALL_ROWS_MAX } else { ROWS_MAX }
}

/// A table of the catalogue.
#[derive(Clone, Debug, PartialEq, Eq, serde::Deserialize)]
pub(super) struct Source {
    /// Its name in SQL, quoted and qualified.
    pub(super) sql: String,
    /// Its name for people, and in calls.
    pub(super) name: String,
    pub(super) object: String,
    pub(super) columns: Vec<Column>,
}

#[derive(Clone, Debug, PartialEq, Eq, serde::Deserialize)]
pub(super) struct Column {
    pub(super) name: String,
    pub(super) is_key: bool,
    pub(super) is_generated: bool,
    #[serde(default)]
    pub(super) is_binary: bool,
}

impl Source {
    pub(super) fn keys(&self) -> impl Iterator<Item = &Column> {
        self.columns.iter().filter(|column| column.is_key)
    }

    /// The name of its shadow, within the schema `hogwash`.
    pub(super) fn shadow(&self) -> String {
        format!("shadow_{}", &Digest::of(self.sql.as_bytes()).to_string()[..12])
    }
}

/// Texts that stay the same while these do. They are much cheaper than checksums.
#[derive(Clone, Debug, Default, PartialEq, Eq, serde::Deserialize)]
pub(super) struct Versions {
    connection: String,
    catalogue: Option<String>,
    contents: String,
}

/// What differs between servers.
pub(super) trait Dialect {
    /// Statements that precede each read or restore, for a connection that may be new.
    const SESSION: &[&str];
    /// What makes JSON of a literal with its text.
    const AS_JSON: &str;
    /// A query for a JSON list with the name and the last number of each sequence that has room for 31 bits.
    const SEQUENCES: &str;
    /// Statements that let one of them go on from `number`.
    fn restart(sequence: &str, number: u64) -> Vec<String>;
    /// `None` if the server can't tell. Only with `is_anew` does it look at the catalogue.
    async fn versions(server: &mut query::Store, is_anew: bool) -> Result<Option<Versions>, String>;
    async fn sources(server: &mut query::Store) -> Result<Vec<Source>, String>;
    /// A JSON text with the number of rows, a colon and a checksum.
    fn checksum(source: &Source) -> String;
    /// A JSON list with the raw form of each row.
    fn rows(source: &Source) -> String;
    /// A query for the JSON list of these JSON expressions.
    fn list(expressions: &[String]) -> String;
    fn values(raw: &str) -> Vec<Option<String>>;
    /// Deletes these rows; `None`: all.
    fn delete(source: &Source, rows: Option<&[&Row]>) -> String;
    fn insert(source: &Source, rows: &[&Row]) -> String;
    /// Statements that give `source` an empty shadow, and the triggers that fill it.
    fn watch(source: &Source) -> Vec<String>;
    /// A query for a JSON list with a pair for each row of the shadow: the raw form of the original, and of the row now.
    fn touched(source: &Source) -> String;
    /// Deletes these rows of a large table, and from its shadow those that have come and gone.
    fn delete_by_key(source: &Source, rows: &[&Row]) -> Vec<String>;
    /// What to send, so that `statements` are one transaction that no foreign key hinders.
    fn transaction(statements: Vec<String>) -> Vec<String>;
}

impl Column {
    /// Some applications keep their texts in binary columns. Keys stay hexadecimal, so that no two become equal.
    fn readable(&self, value: String) -> String {
        let text = (self.is_binary && !self.is_key).then(|| super::unhex(&value));
        let is_letter =
            |sign: char| sign != char::REPLACEMENT_CHARACTER && (!sign.is_control() || sign == '\n');
        // A single byte is rather a number.
        text.filter(|text| text.len() > 1 && text.chars().all(is_letter)).unwrap_or(value)
    }
}

/// The table `object` of `role`. Each of its `columns` has whether it is part of the key, and each row its raw form and its values.
pub(super) fn keyed(
    role: &str,
    object: &str,
    columns: &[(&str, bool)],
    rows: impl Iterator<Item = (String, Vec<Option<String>>)>,
) -> Table {
    let has_key = columns.iter().any(|(_, is_key)| *is_key);
    let mut table = Table { role: role.to_owned(), object: object.to_owned(), has_key, ..Table::default() };
    for (raw, values) in rows {
        let in_key = columns.iter().zip(&values).filter(|((_, is_key), _)| *is_key || !has_key);
        let key = Vec::from_iter(in_key.map(|(_, value)| value.as_deref().unwrap_or_default())).join(", ");
        let fields = columns.iter().map(|(name, _)| (*name).to_owned()).zip(values).collect();
        table.add(key, Row { raw, fields });
    }
    table
}

pub(super) struct Database<D> {
    server: query::Store,
    /// What the names of its tables begin with.
    prefix: String,
    sources: Vec<Source>,
    /// By name and checksum, the tables that some snapshot still has.
    known: BTreeMap<(String, String), Weak<Table>>,
    /// Keeps those of the last read there. A restore reads again.
    recent: Snapshot,
    /// By name, the large tables, each with the reason if it has no shadow.
    large: BTreeMap<String, Option<&'static str>>,
    may_watch: bool,
    /// The version of the catalogue that `sources` are from.
    catalogue: Option<String>,
    /// The last snapshot. Its connection has prepared the query of the checksums.
    last: Option<(Versions, Snapshot)>,
    dialect: std::marker::PhantomData<D>,
}

impl<D: Dialect> Database<D> {
    pub(super) fn new(server: query::Store, prefix: String) -> Self {
        Self {
            server,
            prefix,
            sources: Vec::new(),
            known: BTreeMap::new(),
            recent: Snapshot::new(),
            large: BTreeMap::new(),
            may_watch: false,
            catalogue: None,
            last: None,
            dialect: std::marker::PhantomData,
        }
    }

    fn name(&self, source: &Source) -> String {
        format!("{}.{}", self.prefix, source.name)
    }

    async fn run(&mut self, statements: impl IntoIterator<Item = impl AsRef<str>>) -> Result<(), String> {
        for statement in statements {
            self.server.ask(statement.as_ref()).await.map_err(|error| error.why)?;
        }
        Ok(())
    }

    async fn snapshot(&mut self, is_anew: bool) -> Result<Snapshot, String> {
        self.run(D::SESSION).await?;
        let versions = D::versions(&mut self.server, is_anew).await?;
        let catalogue = versions.as_ref().and_then(|versions| versions.catalogue.clone());
        if is_anew && (catalogue.is_none() || catalogue != self.catalogue) {
            let sources = D::sources(&mut self.server).await?;
            // Triggers and rows name the columns.
            for old in std::mem::take(&mut self.sources).iter().filter(|old| !sources.contains(old)) {
                let name = self.name(old);
                self.large.remove(&name);
                self.known.retain(|(table, _), _| *table != name);
            }
            (self.sources, self.catalogue, self.last) = (sources, catalogue, None);
        }
        if self.sources.is_empty() {
            return Ok(Snapshot::new());
        }
        let Some(versions) = versions else { return self.all(&self.checksums()).await };
        let last = self.last.take().filter(|(last, _)| last.connection == versions.connection);
        let large = self.large.len();
        let snapshot = match last {
            Some((last, snapshot)) if last.contents == versions.contents => snapshot,
            _ => {
                if last.is_none() {
                    // Planning this query takes much longer than running it.
                    self.run([format!("deallocate all; prepare sums as {}", self.checksums())]).await?;
                }
                self.all("execute sums").await?
            }
        };
        self.last = (self.large.len() == large).then(|| (versions, snapshot.clone()));
        Ok(snapshot)
    }

    fn checksums(&self) -> String {
        let is_large = |source: &Source| self.large.contains_key(&self.name(source));
        let checksum =
            |source| if is_large(source) { r#"'"0:"'"#.to_owned() + D::AS_JSON } else { D::checksum(source) };
        D::list(&Vec::from_iter(self.sources.iter().map(checksum)))
    }

    /// All tables. `query` gives their checksums.
    async fn all(&mut self, query: &str) -> Result<Snapshot, String> {
        let mut snapshot = self.by_checksums(query).await?;
        self.recent.clone_from(&snapshot);
        let is_large = |source: &&Source| {
            self.large.contains_key(&self.name(source))
                || self.may_watch
                    && snapshot.get(&self.name(source)).is_some_and(|table| table.caveat.is_some())
        };
        for source in Vec::from_iter(self.sources.iter().filter(is_large).cloned()) {
            snapshot.insert(self.name(&source), self.by_shadow(&source).await?.into());
        }
        Ok(snapshot)
    }

    /// Gives a large table its shadow. Returns why it can't have one.
    async fn watch(&mut self, source: &Source) -> Result<Option<&'static str>, String> {
        if source.keys().next().is_none() {
            return Ok(Some(NO_KEY));
        }
        if self.run(D::watch(source)).await.is_ok() {
            return Ok(None);
        }
        // Only a server that works can refuse.
        self.run(["select 1"]).await?;
        Ok(self.run(D::watch(source)).await.err().map(|_| NO_TRIGGER))
    }

    /// The rows of a large table that differ from what they were when it was first seen.
    async fn by_shadow(&mut self, source: &Source) -> Result<Table, String> {
        let mut caveat = match self.large.get(&self.name(source)) {
            Some(known) => *known,
            None => self.watch(source).await?,
        };
        let mut pairs = Vec::<[Option<String>; 2]>::new();
        if caveat.is_none() {
            self.large.insert(self.name(source), None);
            pairs = json(&mut self.server, &D::touched(source)).await?;
            caveat = (pairs.len() > ROWS_MAX).then_some(TOO_BUSY);
        }
        self.large.insert(self.name(source), caveat);
        pairs.retain(|[original, now]| original != now && caveat.is_none());
        let (originals, rows): (Vec<_>, Vec<_>) =
            pairs.into_iter().map(|[original, now]| (original, now)).unzip();
        let [originals, table] =
            [originals, rows].map(|raws| self.table(source, raws.into_iter().flatten().collect()));
        Ok(Table { caveat, replaced: Some(originals.rows), ..table })
    }

    /// Reads the tables for which `query` gives a new checksum.
    async fn by_checksums(&mut self, query: &str) -> Result<Snapshot, String> {
        let (mut snapshot, mut unknown) = (Snapshot::new(), Vec::new());
        self.known.retain(|_, table| table.strong_count() > 0);
        for (source, checksum) in self.sources.iter().zip(json::<Vec<String>>(&mut self.server, query).await?)
        {
            let count = checksum.split(':').next().and_then(|count| count.parse().ok()).unwrap_or(0);
            let key = (self.name(source), checksum);
            match self.known.get(&key).and_then(Weak::upgrade) {
                Some(table) => drop(snapshot.insert(key.0, table)),
                None if count == 0 || count > rows_max() => {
                    let caveat = (count > 0).then_some(TOO_LARGE);
                    let table = Rc::new(Table { caveat, ..self.table(source, Vec::new()) });
                    // Most tables of a test are empty, and snapshots needn't compare a table that they share.
                    self.known.insert(key, Rc::downgrade(&table));
                    snapshot.insert(self.name(source), table);
                }
                None => unknown.push(source),
            }
        }
        if !unknown.is_empty() {
            // A table may have changed since its checksum was read.
            let both = unknown.iter().flat_map(|source| [D::checksum(source), D::rows(source)]);
            let read: Vec<serde_json::Value> =
                json(&mut self.server, &D::list(&Vec::from_iter(both))).await?;
            let mut read = read.into_iter();
            for source in unknown {
                let checksum =
                    read.next().and_then(|text| serde_json::from_value(text).ok()).unwrap_or_default();
                let rows = read.next().and_then(|rows| serde_json::from_value(rows).ok()).unwrap_or_default();
                let table = Rc::new(self.table(source, rows));
                self.known.insert((self.name(source), checksum), Rc::downgrade(&table));
                snapshot.insert(self.name(source), table);
            }
        }
        Ok(snapshot)
    }

    fn table(&self, source: &Source, raws: Vec<String>) -> Table {
        let columns = Vec::from_iter(source.columns.iter().map(|column| (&*column.name, column.is_key)));
        let rows = raws.into_iter().map(|raw| {
            let values = source.columns.iter().zip(D::values(&raw));
            (raw, values.map(|(column, value)| value.map(|value| column.readable(value))).collect())
        });
        keyed(self.server.role(), &source.object, &columns, rows)
    }

    async fn put_back(&mut self, now: &Snapshot, wanted: &Snapshot) -> Result<(), String> {
        let (mut deletes, mut inserts) = (Vec::new(), Vec::new());
        for source in &self.sources {
            let tables = [now, wanted].map(|snapshot| snapshot.get(&self.name(source)));
            let [stale, mut missing] = unequal(tables);
            let is_restored = tables.iter().flatten().all(|table| table.caveat.is_none())
                && tables[0].is_none_or(|table| table.is_comparable(tables[1]));
            if !is_restored || stale.is_empty() && missing.is_empty() {
                continue;
            }
            let Some(table) = tables[1] else {
                // It was made after that moment.
                deletes.push(D::delete(source, None));
                continue;
            };
            if table.replaced.is_some() {
                deletes.extend(D::delete_by_key(source, &stale).into_iter().filter(|_| !stale.is_empty()));
                inserts.extend((!missing.is_empty()).then(|| D::insert(source, &missing)));
                continue;
            }
            let is_rewritten = !table.has_key || (table.rows.len() <= REWRITTEN_MAX && !missing.is_empty());
            if is_rewritten {
                missing = table.rows.values().collect();
                // Numbers as keys are in their order this way.
                missing.sort_by_key(|row| {
                    row.fields.first().and_then(|(_, value)| value.as_ref()?.parse::<i64>().ok())
                });
            }
            deletes.extend(
                (is_rewritten || !stale.is_empty())
                    .then(|| D::delete(source, (!is_rewritten).then_some(&stale))),
            );
            inserts.extend((!missing.is_empty()).then(|| D::insert(source, &missing)));
        }
        deletes.append(&mut inserts);
        if deletes.is_empty() { Ok(()) } else { self.run(D::transaction(deletes)).await }
    }
}

impl<D: Dialect> Store for Database<D> {
    fn read(&mut self, is_anew: bool) -> Pending<'_, Snapshot> {
        Box::pin(self.snapshot(is_anew))
    }

    fn restore<'a>(&'a mut self, now: &'a Snapshot, wanted: &'a Snapshot) -> Pending<'a, ()> {
        Box::pin(self.put_back(now, wanted))
    }

    fn sequences(&mut self) -> Pending<'_, Vec<(String, u64)>> {
        Box::pin(async {
            self.run(D::SESSION).await?;
            json(&mut self.server, D::SEQUENCES).await
        })
    }

    fn restart<'a>(&'a mut self, sequence: &'a str, number: u64) -> Pending<'a, ()> {
        Box::pin(self.run(D::restart(sequence, number)))
    }

    fn watch_large_tables(&mut self) {
        (self.may_watch, self.last) = (true, None);
    }
}
