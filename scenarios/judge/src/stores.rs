//! Reads the application's stores, puts earlier contents back, and says what has changed.

mod changes;
pub(crate) mod files;
mod local;
mod meilisearch;
mod mongodb;
mod mysql;
mod postgres;
mod redis;
mod s3;
mod server;
pub(crate) mod services;
mod sql;
mod sqlite;

pub(crate) use changes::{Exempt, changes, has_changed, of_table, touched, unread_changes};
pub(crate) use local::Local;

use clients::query::{self, Language};
use futures_util::future::LocalBoxFuture;
use invariants::outcomes::Fields;
use sim::stack::Deployment;
use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::time::Duration;

/// The setting with the stores that experiments restore, and don't judge.
pub(crate) const CACHE_URLS: &str = "workload.cache-urls";

thread_local! {
    /// Each world has its own thread.
    static READS_EVERYTHING: Cell<bool> = const { Cell::new(false) };
}

/// In this world, nothing is restored. So large tables of SQL, and files that are long or open, are read too.
pub(crate) fn read_everything() {
    READS_EVERYTHING.set(true);
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Row {
    /// The form from which its store makes it again. If its store reuses IDs, what tells it from other rows that had its ID.
    raw: String,
    pub(crate) fields: Fields,
}

/// Why the tables of a cache aren't compared.
pub(crate) const CACHED: &str = "it is a cache, which is judged by what reads show";

/// A table, or the keys of one pattern.
#[derive(Clone, Debug, Default)]
pub(crate) struct Table {
    pub(crate) role: String,
    /// Its name in calls.
    pub(crate) object: String,
    /// By primary key; without one, by their values.
    pub(crate) rows: BTreeMap<String, Row>,
    /// Set for a large table. Then `rows` has only those that differ from the run's start, and this has what they were, and those
    /// that are gone.
    pub(crate) replaced: Option<BTreeMap<String, Row>>,
    has_key: bool,
    /// The longest time that one of its keys still has to live, if they expire.
    pub(crate) lifetime: Option<Duration>,
    /// Why it isn't judged.
    pub(crate) caveat: Option<&'static str>,
    /// If its rows aren't read, a digest of the bytes that hold them.
    digest: Option<sim::history::Digest>,
    new_ids: NewIds,
    saved: Option<Rc<Saved>>,
}

/// The text that `hex` spells. Other bytes are replaced.
pub(crate) fn unhex(hex: &str) -> String {
    let byte = |digits: &[u8]| u8::from_str_radix(std::str::from_utf8(digits).ok()?, 16).ok();
    String::from_utf8_lossy(&Vec::from_iter(hex.as_bytes().chunks(2).filter_map(byte))).into_owned()
}

impl Row {
    /// Its key without the number of its database, if it is in Redis.
    pub(crate) fn redis_key(&self) -> Option<&str> {
        self.fields.iter().find(|(path, _)| path == invariants::outcomes::KEY)?.1.as_deref()
    }
}

impl Table {
    /// Adds `row`, also if another has its `key`.
    fn add(&mut self, mut key: String, row: Row) {
        while self.rows.contains_key(&key) {
            key.push('\'');
        }
        self.rows.insert(key, row);
    }

    /// Its row with this key. One that is as at the start of a large table is known only if the `other` has changed it.
    pub(crate) fn row<'a>(&'a self, other: Option<&'a Rc<Self>>, key: &str) -> Option<&'a Row> {
        self.row_beside(other.map(Rc::as_ref), key)
    }

    fn row_beside<'a>(&'a self, other: Option<&'a Self>, key: &str) -> Option<&'a Row> {
        let is_untouched = self.replaced.as_ref().is_some_and(|replaced| !replaced.contains_key(key));
        self.rows.get(key).or_else(|| other.filter(|_| is_untouched)?.replaced.as_ref()?.get(key))
    }

    /// That row in the `earlier` table.
    pub(crate) fn row_before<'a>(&'a self, earlier: Option<&'a Rc<Self>>, key: &str) -> Option<&'a Row> {
        earlier?.row_beside(Some(self), key)
    }

    /// The column that has the key of each row, if one has.
    pub(crate) fn key_column(&self) -> Option<&str> {
        let has_key = |path: &&String| {
            let is_key = |key: &String, (own, value): &(String, Option<String>)| {
                own == *path && value.as_ref() == Some(key)
            };
            self.rows.iter().all(|(key, row)| row.fields.iter().any(|field| is_key(key, field)))
        };
        self.rows.values().next()?.fields.iter().map(|(path, _)| path).find(has_key).map(String::as_str)
    }

    /// Whether it has too many rows to be read.
    pub(crate) fn is_too_large(&self) -> bool {
        self.caveat == Some(sql::TOO_LARGE)
    }

    /// Whether both are large, or neither.
    pub(crate) fn is_comparable(&self, other: Option<&Rc<Self>>) -> bool {
        self.replaced.is_some() == other.is_some_and(|other| other.replaced.is_some())
    }
}

/// The columns with IDs that a restore takes back, so that repeats don't show them to be generated.
#[derive(Clone, Debug, Default)]
struct NewIds {
    /// That in which its own rows get theirs.
    own: Option<String>,
    /// All that may hold one, each with the table that gives it, if that is known.
    sources: BTreeMap<String, Option<String>>,
}

/// What a store that isn't restored row by row needs. A snapshot has it in a table without rows, which no step names.
#[derive(Debug)]
enum Saved {
    Sqlite(Rc<decode::sqlite::Image>),
    Files(files::Contents),
    Streams(redis::Streams),
}

impl Saved {
    fn entry(self, store: &str) -> (String, Rc<Table>) {
        (format!("({store})"), Rc::new(Table { saved: Some(Rc::new(self)), ..Table::default() }))
    }

    fn of<'a>(snapshot: &'a Snapshot, store: &str) -> Option<&'a Self> {
        snapshot.get(&format!("({store})"))?.saved.as_deref()
    }
}

/// All tables at one moment, by names such as `db.orders`. Snapshots share the tables that are equal.
pub(crate) type Snapshot = BTreeMap<String, Rc<Table>>;

type Pending<'a, T> = LocalBoxFuture<'a, Result<T, String>>;

/// What gives a table its serial IDs.
pub(crate) struct Sequence {
    /// The place of its database among the stores, and its name there.
    store: usize,
    name: String,
    /// The last number that it has given, as far as that is known.
    pub(crate) last: u64,
}

impl Sequence {
    pub(crate) fn is_same(&self, other: &Self) -> bool {
        (self.store, &self.name) == (other.store, &other.name)
    }
}

/// One database of one server.
trait Store {
    /// Its tables. With `is_anew`, it also looks for new ones.
    fn read(&mut self, is_anew: bool) -> Pending<'_, Snapshot>;
    /// Turns those tables of `now` that are its own into those of `wanted`.
    fn restore<'a>(&'a mut self, now: &'a Snapshot, wanted: &'a Snapshot) -> Pending<'a, ()>;
    /// Lets later reads add triggers to large tables.
    fn watch_large_tables(&mut self) {}
    /// The name and the last number of each sequence that has room for 31 bits.
    fn sequences(&mut self) -> Pending<'_, Vec<(String, u64)>> {
        Box::pin(async { Ok(Vec::new()) })
    }
    /// Lets one of them go on from `number`.
    fn restart<'a>(&'a mut self, _sequence: &'a str, _number: u64) -> Pending<'a, ()> {
        Box::pin(async { Ok(()) })
    }
}

/// The stores of a run.
#[derive(Default)]
pub(crate) struct Stores {
    all: Vec<(String, Box<dyn Store>)>,
    /// The roles whose contents are restored, and not judged.
    caches: BTreeSet<String>,
    /// Those whose own disks are read.
    watched: BTreeSet<String>,
}

impl Stores {
    /// Those that can be read, and why each other can't.
    pub(crate) async fn open(deployment: &Deployment, local: Rc<RefCell<Local>>) -> (Self, Vec<String>) {
        let (mut stores, mut reasons) = (Self::default(), Vec::new());
        let caches = query::Store::all_in(deployment, CACHE_URLS);
        stores.caches.extend(caches.iter().map(|cache| cache.role().to_owned()));
        for server in query::Store::all(deployment).into_iter().chain(caches) {
            let role = server.role().to_owned();
            match databases(server).await {
                Ok(all) => stores.all.extend(all.into_iter().map(|store| (role.clone(), store))),
                Err(why) => reasons.push(format!("{role} isn't judged, since it can't be read: {why}")),
            }
        }
        for (role, mut store) in services::all(deployment) {
            match store.read(true).await {
                Ok(_) => stores.all.push((role, store)),
                Err(why) => reasons.push(format!("{role} isn't judged, since it can't be read: {why}")),
            }
        }
        stores.watched = local.borrow().roles.clone();
        stores.all.push((files::ROLE.to_owned(), Box::new(local)));
        (stores, reasons)
    }

    /// The servers that are judged.
    pub(crate) fn roles(&self) -> BTreeSet<String> {
        self.all
            .iter()
            .map(|(role, _)| role.clone())
            .filter(|role| role != files::ROLE && !self.caches.contains(role))
            .collect()
    }

    /// Whether it reads the data of all `roles`.
    pub(crate) fn covers(&self, roles: &BTreeSet<String>) -> bool {
        (&self.roles() | &self.watched).is_superset(roles)
    }

    pub(crate) fn without_caches(mut self) -> Self {
        self.all.retain(|(role, _)| !self.caches.contains(role));
        self
    }

    pub(crate) async fn read(&mut self, is_anew: bool) -> Result<Snapshot, String> {
        self.read_of(|_| true, is_anew).await
    }

    /// The tables of the stores whose role `is_wanted`.
    pub(crate) async fn read_of(
        &mut self,
        is_wanted: impl Fn(&str) -> bool,
        is_anew: bool,
    ) -> Result<Snapshot, String> {
        let mut snapshot = Snapshot::new();
        for (role, store) in self.all.iter_mut().filter(|(role, _)| is_wanted(role)) {
            snapshot.extend(store.read(is_anew).await.map_err(|why| format!("{role} can't be read: {why}"))?);
        }
        for table in snapshot.values_mut().filter(|table| self.caches.contains(&table.role)) {
            let table = Rc::make_mut(table);
            (table.caveat, table.lifetime) = (Some(CACHED), None);
        }
        Ok(snapshot)
    }

    /// Those of the databases that answer.
    pub(crate) async fn sequences(&mut self) -> Vec<Sequence> {
        let mut all = Vec::new();
        for (index, (_, store)) in self.all.iter_mut().enumerate() {
            let own = store.sequences().await.unwrap_or_default();
            all.extend(own.into_iter().map(|(name, last)| Sequence { store: index, name, last }));
        }
        all
    }

    /// Lets `sequence` go on from `number`.
    pub(crate) async fn restart(&mut self, sequence: &Sequence, number: u64) -> Result<(), String> {
        let (_, store) = self.all.get_mut(sequence.store).ok_or("its database can't be read")?;
        store.restart(&sequence.name, number).await
    }

    /// Call this after the migrations, which triggers would break.
    pub(crate) fn watch_large_tables(&mut self) {
        self.all.iter_mut().for_each(|(_, store)| store.watch_large_tables());
    }

    /// Puts `wanted` back, but for what is `exempt`.
    pub(crate) async fn restore(&mut self, wanted: &Snapshot, exempt: &Exempt) -> Result<(), String> {
        let now = self.read(false).await?;
        let wanted = exempt.spare(wanted, &now);
        for (role, store) in &mut self.all {
            store.restore(&now, &wanted).await.map_err(|why| format!("{role} can't be restored: {why}"))?;
        }
        Ok(())
    }
}

async fn databases(server: query::Store) -> Result<Vec<Box<dyn Store>>, String> {
    let mut all: Vec<Box<dyn Store>> = match server.language() {
        Language::Postgres => postgres::databases(server).await?,
        Language::Mysql => vec![mysql::databases(server)],
        Language::Lua => vec![Box::new(redis::Redis(server))],
    };
    for store in &mut all {
        store.read(true).await?;
    }
    Ok(all)
}

/// The JSON that `query` gives; the default for null.
async fn json<T: serde::de::DeserializeOwned + Default>(
    server: &mut query::Store,
    query: &str,
) -> Result<T, String> {
    parsed(server.ask(query).await)
}

fn parsed<T: serde::de::DeserializeOwned + Default>(
    answer: Result<Option<String>, query::Error>,
) -> Result<T, String> {
    let text = answer.map_err(|error| error.why)?;
    text.filter(|text| !text.is_empty()).map_or(Ok(T::default()), |text| {
        serde_json::from_str(&text).map_err(|error| format!("its answer isn't JSON: {error}"))
    })
}

/// Each key at which two tables differ, with its row in both.
fn differing([one, other]: [Option<&Rc<Table>>; 2]) -> Vec<(&String, [Option<&Row>; 2])> {
    if one.zip(other).is_some_and(|(one, other)| Rc::ptr_eq(one, other)) {
        return Vec::new();
    }
    let rows =
        one.into_iter().chain(other).flat_map(|table| [&table.rows].into_iter().chain(&table.replaced));
    let keys = BTreeSet::from_iter(rows.flat_map(BTreeMap::keys)).into_iter();
    keys.map(|key| (key, [(one, other), (other, one)].map(|(own, other)| own?.row(other, key))))
        .filter(|(_, [one, other])| one != other)
        .collect()
}

/// The rows that only the first table has, and those that only the second has.
fn unequal(tables: [Option<&Rc<Table>>; 2]) -> [Vec<&Row>; 2] {
    let all = differing(tables);
    [0, 1].map(|side| all.iter().filter_map(|(_, rows)| rows[side]).collect())
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;

    /// A snapshot with one table. Each row is written as `column=value …`.
    pub(crate) fn table(name: &str, rows: &[&str]) -> Snapshot {
        let row = |(key, row): (usize, &&str)| {
            let fields = row.split(' ').filter_map(|field| field.split_once('='));
            let fields = fields.map(|(column, value)| (column.to_owned(), Some(value.to_owned()))).collect();
            (key.to_string(), Row { raw: String::new(), fields })
        };
        [(
            name.to_owned(),
            Rc::new(Table { rows: rows.iter().enumerate().map(row).collect(), ..Table::default() }),
        )]
        .into()
    }
}
