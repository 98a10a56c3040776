//! All places in which effects show: tables, keys, files, outgoing calls and topics.

use super::Follower;
use super::heard::{Heard, Values, What};
use super::names::Names;
use super::trail::Trail;
use crate::clock::now_ns;
use crate::fields;
use crate::observe::Application;
use crate::observe::step::Kind;
use crate::stores::{self, Snapshot, Stores, Table, files};
use invariants::outcomes::{FILES, STREAM};
use sim::history::Channel;
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::time::Duration;

/// A key that lives this long outlasts each run.
const LASTING: Duration = Duration::from_secs(15 * 60);

/// One such place.
pub(super) struct Shelf {
    /// The role of its store, or of the receiver of its calls.
    pub(super) role: String,
    /// Whether its rows are keys of Redis.
    pub(super) has_keys: bool,
    /// The roles that write there.
    pub(super) writers: BTreeSet<String>,
    /// Its name in calls, if programs write to it over the network.
    pub(super) object: Option<String>,
    pub(super) sort: Sort,
    /// The values of each row, call or message, and how often it is there.
    pub(super) rows: Vec<(Values, u64)>,
}

impl Shelf {
    /// Its name in writes, such as `db.orders`.
    pub(super) fn place(&self) -> Option<String> {
        Some(format!("{}.{}", self.role, self.object.as_ref()?))
    }
}

#[derive(Clone, PartialEq, Eq)]
pub(super) enum Sort {
    Table,
    /// A file that is only appended to.
    Log,
    Calls,
    Topic(Rc<str>),
}

/// All places at one moment.
pub(super) struct Look {
    /// When the reading began and ended.
    pub(super) from_ns: u64,
    pub(super) to_ns: u64,
    /// By the name of one of their things, such as `row in db.orders`.
    pub(super) shelves: BTreeMap<String, Shelf>,
    /// The pairs of roles of which the first calls the second.
    pub(super) pairs: BTreeSet<(String, String)>,
    /// Why some stores or tables aren't among them.
    pub(super) unread: Vec<String>,
    /// By the name of their shelves, why such tables aren't.
    pub(super) left_out: BTreeMap<String, &'static str>,
}

impl Look {
    /// `roles` with all that they call.
    pub(super) fn reached(&self, mut roles: BTreeSet<String>) -> BTreeSet<String> {
        while let Some((_, called)) =
            self.pairs.iter().find(|(from, to)| roles.contains(from) && !roles.contains(to))
        {
            roles.insert(called.clone());
        }
        roles
    }
}

/// By store and table, the roles that write there.
#[derive(Default)]
pub(super) struct Writers(BTreeMap<String, BTreeMap<String, BTreeSet<String>>>);

impl Writers {
    pub(super) fn hear(&mut self, trail: &Trail, heard: &Heard) {
        if let What::Write(write) = &heard.what {
            let [from, to] = [heard.client, heard.server].map(|node| trail.role(node));
            self.add(to, &write.object, from);
        }
    }

    fn add(&mut self, store: &str, object: &str, role: &str) {
        self.0
            .entry(store.to_owned())
            .or_default()
            .entry(object.to_owned())
            .or_default()
            .insert(role.to_owned());
    }

    /// A trigger or a procedure may write a table that no call names. In a broker, such a one holds messages.
    fn of(&self, table: &Table, is_in_broker: bool) -> BTreeSet<String> {
        let Some(store) = self.0.get(&table.role) else { return BTreeSet::new() };
        let others = || {
            store.values().flatten().filter(|_| !is_in_broker && table.role != files::ROLE).cloned().collect()
        };
        store.get(&table.object).cloned().unwrap_or_else(others)
    }
}

/// By the ID that it has, column and form, the number of values of `shelf`. Only rows that `count` are looked at.
pub(super) fn occurrences<'a>(
    shelf: &'a Shelf,
    names: &'a Names,
    counts: impl Fn(&Values, &str) -> bool,
) -> BTreeMap<(&'a str, String), BTreeMap<&'a str, u64>> {
    let mut all = BTreeMap::<_, BTreeMap<_, u64>>::new();
    for (row, times) in &shelf.rows {
        for (column, value) in row.iter().filter(|(column, _)| counts(row, column)) {
            for (name, form) in value.iter().flat_map(|value| names.in_value(value)) {
                *all.entry((column.as_str(), form)).or_default().entry(name).or_default() += times;
            }
        }
    }
    all
}

pub(super) struct Shelves {
    pub(super) application: Application,
    /// Set once all can be read.
    stores: Option<Stores>,
}

impl Shelves {
    pub(super) fn new(application: Application) -> Self {
        Self { application, stores: None }
    }

    /// The connections that can't be decoded, if there are any.
    pub(super) fn unread_links(&self) -> Option<String> {
        let links = Vec::from_iter(self.application.wire.borrow().undecodable.iter().cloned());
        (!links.is_empty()).then(|| links.join(", "))
    }

    /// Empties the log of steps, which would grow with each message.
    pub(super) fn tidy(&self, writers: &mut Writers) {
        let mut wire = self.application.wire.borrow_mut();
        for step in wire
            .steps
            .iter()
            .filter(|step| step.is_write && matches!(step.kind, Kind::Disk | Kind::HttpWrite))
        {
            step.objects.iter().for_each(|object| writers.add(&step.to, object, &step.from));
        }
        let outgoing = std::mem::take(&mut wire.outgoing);
        wire.clear();
        wire.outgoing = outgoing;
    }

    /// The stores, and why some can't be read. They are kept once all can.
    async fn open(&mut self) -> (Stores, Vec<String>) {
        match self.stores.take() {
            Some(stores) => (stores, Vec::new()),
            None => self.application.open_stores().await,
        }
    }

    /// The sequences of all databases.
    pub(super) async fn sequences(&mut self) -> Vec<stores::Sequence> {
        let (mut stores, unread) = self.open().await;
        let all = stores.sequences().await;
        self.stores = unread.is_empty().then_some(stores);
        all
    }

    /// Lets `sequence` go on from `number`. Returns whether it does.
    pub(super) async fn restart(&mut self, sequence: &stores::Sequence, number: u64) -> bool {
        let (mut stores, unread) = self.open().await;
        let is_done = stores.restart(sequence, number).await.is_ok();
        self.stores = unread.is_empty().then_some(stores);
        is_done
    }

    pub(super) async fn look(&mut self, follower: &RefCell<Follower>) -> Result<Look, String> {
        self.tidy(&mut follower.borrow_mut().writers);
        {
            let (Follower { writers, trail, .. }, wire) =
                (&mut *follower.borrow_mut(), self.application.wire.borrow());
            for (table, node) in wire.local.borrow().files.writers() {
                writers.add(files::ROLE, table, trail.role(node));
            }
        }
        let (mut stores, mut unread) = self.open().await;
        let (from_ns, written) = (now_ns(), BTreeSet::from_iter(follower.borrow().writers.0.keys().cloned()));
        let snapshot = stores.read_of(|role| role == files::ROLE || written.contains(role), true).await;
        let store_roles = stores.roles();
        self.stores = unread.is_empty().then_some(stores);
        let (snapshot, follower) = (snapshot?, follower.borrow());
        let (mut left_out, in_doubt) = (BTreeMap::new(), follower.trail.in_doubt());
        let mut shelves = self.tables(&follower, &snapshot, &mut left_out);
        unread.extend(left_out.iter().map(|(name, why)| format!("no {name} is read, since {why}")));
        shelves.extend(self.calls(&store_roles));
        for (name, topic) in &follower.trail.topics {
            // What nobody listens to is gone at once, and so is no effect.
            let is_heard = topic.channel != Channel::Broadcast || !topic.consumers.is_empty();
            let own =
                follower.trail.messages.iter().enumerate().filter(|(_, one)| is_heard && one.topic == *name);
            let rows = own
                .map(|(index, one)| {
                    (one.values.clone(), one.copies.max((one.is_kept() || in_doubt.contains(&index)).into()))
                })
                .collect();
            let shelf = Shelf {
                role: topic.brokers.first().cloned().unwrap_or_default(),
                has_keys: false,
                writers: topic.producers.clone(),
                object: None,
                sort: Sort::Topic(name.clone()),
                rows,
            };
            shelves.insert(format!("message in {name}"), shelf);
        }
        unread.extend(self.unread_links().map(|links| format!("these connections can't be read: {links}")));
        let wire = self.application.wire.borrow();
        let pairs = wire.pairs.iter().flat_map(|(from, to)| {
            self.application.twins(from).into_iter().map(move |from| (from, to.clone()))
        });
        Ok(Look { from_ns, to_ns: now_ns(), shelves, pairs: pairs.collect(), unread, left_out })
    }

    fn tables(
        &self,
        follower: &Follower,
        snapshot: &Snapshot,
        left_out: &mut BTreeMap<String, &'static str>,
    ) -> BTreeMap<String, Shelf> {
        let brokers = BTreeSet::from_iter(follower.trail.topics.values().flat_map(|topic| &topic.brokers));
        let (local, mut shelves) = (self.application.wire.borrow().local.clone(), BTreeMap::new());
        // The entries of a stream that a group consumes aren't read.
        for (name, table) in
            snapshot.iter().filter(|(name, table)| !name.ends_with(STREAM) || table.caveat.is_none())
        {
            let has_keys = table.rows.values().any(|row| row.redis_key().is_some());
            let is_in_broker = brokers.contains(&table.role);
            let writers = follower.writers.of(table, is_in_broker && has_keys);
            // Work may wait in a key that only scripts write.
            if writers.is_empty() && !is_in_broker {
                continue;
            }
            let sort = if local.borrow().files.is_log(name) { Sort::Log } else { Sort::Table };
            let noun = match name.strip_prefix(FILES) {
                Some(path) if sort == Sort::Log => format!("line in {path}"),
                Some(path) => format!("file in {path}"),
                None if has_keys => format!("value in {name}"),
                None => format!("row in {name}"),
            };
            if let Some(caveat) = table.caveat.filter(|_| table.lifetime.is_none_or(|left| left < LASTING)) {
                left_out.extend((!writers.is_empty()).then_some((noun, caveat)));
                continue;
            }
            let is_remote = follower.deployment.of_role(&table.role).next().is_some();
            let rows = table.rows.values().map(|row| (Rc::new(values_of(&row.fields)), 1)).collect();
            shelves.insert(
                noun,
                Shelf {
                    role: table.role.clone(),
                    has_keys,
                    writers,
                    object: is_remote.then(|| table.object.clone()),
                    sort,
                    rows,
                },
            );
        }
        shelves
    }

    /// The calls whose receiver keeps nothing that can be read.
    fn calls(&self, stores: &BTreeSet<String>) -> BTreeMap<String, Shelf> {
        let (wire, mut shelves) = (self.application.wire.borrow(), BTreeMap::new());
        let keeps = |role: &String| {
            stores.iter().any(|store| store == role || wire.pairs.contains(&(role.clone(), store.clone())))
        };
        for entry in self.application.calls(|to| !keeps(to)) {
            let name = entry.part.name();
            let shelf = shelves.entry(format!("call of {name}")).or_insert_with(|| {
                let calls = wire.outgoing.iter().filter(|call| call.name == name);
                let role = calls.clone().next().map(|call| call.to.clone()).unwrap_or_default();
                let writers = calls.map(|call| &call.from);
                let writers = BTreeSet::from_iter(writers)
                    .into_iter()
                    .flat_map(|role| self.application.twins(role))
                    .collect();
                Shelf { role, has_keys: false, writers, object: None, sort: Sort::Calls, rows: Vec::new() }
            });
            shelf.rows.push((Rc::new(entry.fields), 1));
        }
        shelves
    }
}

/// The values of a row: those in its JSON, in its binary columns, and in each line of its texts.
fn values_of(columns: &invariants::outcomes::Fields) -> invariants::outcomes::Fields {
    let mut values = Vec::new();
    for (column, value) in columns {
        let text = value
            .as_deref()
            .map(|text| text.strip_prefix("\\x").map_or_else(|| text.to_owned(), stores::unhex));
        match text {
            Some(text) if serde_json::from_str::<serde::de::IgnoredAny>(&text).is_ok() => {
                values.push((column.clone(), Some(text)))
            }
            Some(text) if !text.is_empty() => {
                values.extend(text.lines().map(|line| (column.clone(), Some(line.to_owned()))))
            }
            other => values.push((column.clone(), other)),
        }
    }
    fields::of_columns(values.iter())
}
