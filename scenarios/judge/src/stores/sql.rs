//! What SQL databases share: tables are read only if their checksum is new, and restored row by row.

use super::{Pending, Row, Snapshot, Store, Table, json, unequal};
use clients::query;
use std::collections::BTreeMap;
use std::rc::{Rc, Weak};

/// A table with more rows is neither judged nor restored.
pub(super) const ROWS_MAX: usize = 50_000;
pub(super) const TOO_LARGE: &str = "it has over 50 000 rows";
/// A table up to this size is written anew, so that queries without an order find its rows as before.
const REWRITTEN_MAX: usize = 200;

/// A table of the catalogue.
#[derive(Clone, Debug, serde::Deserialize)]
pub(super) struct Source {
    /// Its name in SQL, quoted and qualified.
    pub(super) sql: String,
    /// Its name for people, and in calls.
    pub(super) name: String,
    pub(super) object: String,
    pub(super) columns: Vec<Column>,
}

#[derive(Clone, Debug, serde::Deserialize)]
pub(super) struct Column {
    pub(super) name: String,
    pub(super) is_key: bool,
    pub(super) is_generated: bool,
    #[serde(default)]
    pub(super) is_binary: bool,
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
    /// What to send, so that `statements` are one transaction that no foreign key hinders.
    fn transaction(statements: Vec<String>) -> Vec<String>;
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
            (self.sources, self.catalogue, self.last) =
                (D::sources(&mut self.server).await?, catalogue, None);
        }
        if self.sources.is_empty() {
            return Ok(Snapshot::new());
        }
        let checksums = |sources: &[Source]| D::list(&Vec::from_iter(sources.iter().map(D::checksum)));
        let Some(versions) = versions else { return self.by_checksums(&checksums(&self.sources)).await };
        let last = self.last.take().filter(|(last, _)| last.connection == versions.connection);
        let snapshot = match last {
            Some((last, snapshot)) if last.contents == versions.contents => snapshot,
            _ => {
                if last.is_none() {
                    // Planning this query takes much longer than running it.
                    self.run([format!("deallocate all; prepare sums as {}", checksums(&self.sources))])
                        .await?;
                }
                self.by_checksums("execute sums").await?
            }
        };
        self.last = Some((versions, snapshot.clone()));
        Ok(snapshot)
    }

    /// Reads the tables for which `query` gives a new checksum.
    async fn by_checksums(&mut self, query: &str) -> Result<Snapshot, String> {
        let (mut snapshot, mut unknown) = (Snapshot::new(), Vec::new());
        self.known.retain(|_, table| table.strong_count() > 0);
        for (source, checksum) in self.sources.iter().zip(json::<Vec<String>>(&mut self.server, query).await?)
        {
            let count = checksum.split(':').next().and_then(|count| count.parse().ok()).unwrap_or(0);
            let known = self.known.get(&(self.name(source), checksum)).and_then(Weak::upgrade);
            match known {
                Some(table) => drop(snapshot.insert(self.name(source), table)),
                None if count == 0 || count > ROWS_MAX => {
                    let table =
                        Table { caveat: (count > 0).then_some(TOO_LARGE), ..self.table(source, Vec::new()) };
                    snapshot.insert(self.name(source), table.into());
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
            let values = D::values(&raw);
            (raw, values)
        });
        keyed(self.server.role(), &source.object, &columns, rows)
    }

    async fn put_back(&mut self, now: &Snapshot, wanted: &Snapshot) -> Result<(), String> {
        let (mut deletes, mut inserts) = (Vec::new(), Vec::new());
        for source in &self.sources {
            let tables = [now, wanted].map(|snapshot| snapshot.get(&self.name(source)));
            let [stale, mut missing] = unequal(tables);
            let Some(table) =
                tables[1].filter(|_| tables.iter().flatten().all(|table| table.caveat.is_none()))
            else {
                // It was made after that moment.
                deletes.extend((!stale.is_empty() && tables[1].is_none()).then(|| D::delete(source, None)));
                continue;
            };
            if stale.is_empty() && missing.is_empty() {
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
}
