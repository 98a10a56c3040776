//! A step: one call of a program to a store or a service.

use crate::stores::{Snapshot, Table};
use decode::{Call, Protocol, Verb};
use serde::{Deserialize, Serialize};
use sim::history::Digest;
use std::collections::BTreeSet;
use std::rc::Rc;

/// The most writes that the words of a commit name.
const NAMED_MAX: usize = 5;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Kind {
    Sql,
    /// To a key-value store or a broker.
    Message,
    /// A poll that finds work. Only its answer tells it from those that don't.
    Take,
    HttpRead,
    HttpWrite,
    Mail,
    /// To SQLite or another file on the caller's own disk.
    Disk,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Step {
    /// Equal for the same call with other values, from any replica.
    pub(crate) key: String,
    /// The roles of caller and callee.
    pub(crate) from: String,
    pub(crate) to: String,
    /// The name of its callee, if that is an outside service.
    pub(crate) host: Option<String>,
    /// The stores in which its caller has a transaction open on another connection.
    pub(crate) holds: BTreeSet<String>,
    /// Such as `INSERT orders`.
    pub(crate) words: String,
    pub(crate) kind: Kind,
    pub(crate) is_sql: bool,
    pub(crate) is_write: bool,
    /// Whether its effect outlasts a crash of the caller: a commit, or a write outside a transaction.
    pub(crate) is_lasting: bool,
    /// Whether the user doesn't wait for it.
    pub(crate) is_background: bool,
    /// Whether no request was open that could have led to it directly.
    pub(crate) is_unasked: bool,
    pub(crate) at_ns: u64,
    /// The tables or patterns of keys that it writes, or else the first that it reads.
    pub(crate) objects: Vec<String>,
    /// A digest of the bytes of its answer; 0 without one.
    pub(crate) answer: u64,
    /// If it is a commit, the words of its writes.
    pub(super) committed: Vec<String>,
    /// The call without its values.
    pub(super) shape: String,
}

/// Where a step is in a path. It stays the same if unrelated steps come or go.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Address {
    pub(crate) key: String,
    /// The number of earlier steps with that key.
    pub(crate) earlier: usize,
}

impl Address {
    pub(crate) fn of(path: &[Step], at: usize) -> Self {
        let key = path[at].key.clone();
        Self { earlier: path[..at].iter().filter(|step| step.key == key).count(), key }
    }
}

/// Names the code that takes the step `at`, whichever operation calls it: by that step, and the one that it builds on.
pub(crate) fn site(path: &[Step], at: usize) -> String {
    let step = &path[at];
    let same =
        path[..at].iter().rfind(|earlier| earlier.objects.iter().any(|object| step.objects.contains(object)));
    let earlier = same.or(path[..at].last()).map_or("", |earlier| &earlier.key);
    format!("{} ({})", step.words, key(earlier, &step.key))
}

fn key(to: &str, shape: &str) -> String {
    Digest::of(format!("{to} {shape}").as_bytes()).to_string()[..12].to_owned()
}

impl Step {
    /// The first word of a sync. Only a start has such steps.
    pub(crate) const SYNC: &str = "SYNC";

    pub(crate) fn of(call: &Call, from: &str, to: &str, at_ns: u64) -> Self {
        let kind = match call.protocol {
            Protocol::Http if call.verb == Verb::Read => Kind::HttpRead,
            Protocol::Http => Kind::HttpWrite,
            Protocol::Smtp => Kind::Mail,
            Protocol::Postgres | Protocol::Mysql | Protocol::Mongodb => Kind::Sql,
            Protocol::Redis | Protocol::Amqp | Protocol::Nats | Protocol::Kafka => Kind::Message,
        };
        Self {
            key: key(to, &call.shape),
            from: from.to_owned(),
            to: to.to_owned(),
            host: None,
            holds: BTreeSet::new(),
            words: format!("{} {}", call.action, call.object).trim_end().to_owned(),
            kind,
            is_sql: kind == Kind::Sql,
            is_write: call.verb != Verb::Read,
            is_lasting: call.verb == Verb::Write && !call.in_transaction,
            is_background: false,
            is_unasked: false,
            at_ns,
            objects: vec![call.object.clone()],
            answer: 0,
            committed: Vec::new(),
            shape: call.shape.clone(),
        }
    }

    /// A read of the SQLite database `to`, which may be of any table. `tag` tells it from others.
    pub(crate) fn of_sqlite(from: &str, to: &str, tag: &str, at_ns: u64) -> Self {
        Self {
            key: key(to, tag),
            from: from.to_owned(),
            to: to.to_owned(),
            host: None,
            holds: BTreeSet::new(),
            words: "read".to_owned(),
            kind: Kind::Disk,
            is_sql: true,
            is_write: false,
            is_lasting: false,
            is_background: false,
            is_unasked: false,
            at_ns,
            objects: Vec::new(),
            answer: 0,
            committed: Vec::new(),
            shape: "read".to_owned(),
        }
    }

    /// `verb` is `READ`, or what else is done to a file of `table`.
    pub(super) fn of_file(from: &str, to: &str, verb: &str, table: String, at_ns: u64) -> Self {
        let (words, is_write) = (format!("{verb} {table}"), verb != "READ");
        // What is written doesn't depend on what was there.
        let shape = if is_write { "insert file" } else { "read" }.to_owned();
        let step = Self::of_sqlite(from, to, &words, at_ns);
        Self { words, is_sql: false, is_write, is_lasting: is_write, objects: vec![table], shape, ..step }
    }

    /// Makes it a call to a store, about this table. The rest of its path is a value.
    pub(super) fn is_about(&mut self, (table, is_read): (String, bool), method: &str) {
        self.words = format!("{method} {table}").trim_end().to_owned();
        self.shape = format!("{} {}", if is_read { "read" } else { "insert" }, self.words);
        (self.key, self.objects) = (key(&self.to, &self.shape), vec![table]);
        (self.kind, self.is_write, self.is_lasting) =
            (if is_read { Kind::HttpRead } else { Kind::HttpWrite }, !is_read, !is_read);
    }

    /// Takes the [IDs](crate::ids) that are known by now out of its keys.
    pub(super) fn hide_ids(&mut self) {
        for object in self.objects.iter_mut().filter(|_| self.kind == Kind::Message) {
            let general = crate::ids::hidden(object.clone());
            if general != *object {
                for text in [&mut self.words, &mut self.shape].into_iter().chain(&mut self.committed) {
                    *text = text.replace(&*object, &general);
                }
                // Only a commit has no shape, and only a commit has writes.
                self.key = key(&self.to, &(self.shape.clone() + &self.committed.join(", ")));
                *object = general;
            }
        }
    }

    /// Makes it the commit of the writes with these words.
    pub(crate) fn commits(&mut self, writes: impl Iterator<Item = String>) {
        let mut distinct: Vec<String> = Vec::new();
        writes.for_each(|words| distinct.extend((!distinct.contains(&words)).then_some(words)));
        self.objects =
            distinct.iter().filter_map(|words| Some(words.rsplit_once(' ')?.1.to_owned())).collect();
        (self.key, self.shape, self.is_lasting) = (key(&self.to, &distinct.join(", ")), String::new(), true);
        self.committed.clone_from(&distinct);
        let more = distinct.drain(NAMED_MAX.min(distinct.len())..).count();
        self.words = format!("{} of {}", self.words, distinct.join(", "));
        self.words.extend((more > 0).then(|| format!(" and {more} more")));
    }

    /// Its words, or those of each write that it commits.
    pub(crate) fn writes(&self) -> impl Iterator<Item = &str> {
        self.committed.iter().chain(self.committed.is_empty().then_some(&self.words)).map(String::as_str)
    }

    /// The call without its values. Those on disks and commits have only their words.
    pub(crate) fn statement(&self) -> &str {
        if self.is_commit() || self.kind == Kind::Disk { &self.words } else { &self.shape }
    }

    /// The role or outside host that gets it.
    pub(crate) fn callee(&self) -> &str {
        self.host.as_ref().unwrap_or(&self.to)
    }

    pub(crate) fn is_commit(&self) -> bool {
        self.shape.is_empty()
    }

    /// Whether it opens a file to write it, while its user waits.
    pub(crate) fn opens_to_write(&self) -> bool {
        self.kind == Kind::Disk && !self.is_background && self.words.starts_with("WRITE ")
    }

    pub(crate) fn is_http(&self) -> bool {
        matches!(self.kind, Kind::HttpRead | Kind::HttpWrite)
    }

    /// The tables of `catalogue` that it writes, or that it reads first. A view or a function may stand for any.
    pub(crate) fn targets(&self, catalogue: &Snapshot) -> BTreeSet<String> {
        let own = || catalogue.iter().filter(|(_, table)| table.role == self.to);
        let named = own().filter(|(_, table)| {
            self.objects.iter().any(|object| object.eq_ignore_ascii_case(&table.object))
        });
        let named: BTreeSet<String> = named.map(|(name, _)| name.clone()).collect();
        if named.is_empty() && self.is_sql { own().map(|(name, _)| name.clone()).collect() } else { named }
    }

    /// Those, and all others that its text names.
    pub(crate) fn tables(&self, catalogue: &Snapshot) -> BTreeSet<String> {
        let words: BTreeSet<String> =
            self.shape.split(' ').filter(|_| self.is_sql).map(str::to_lowercase).collect();
        let named = catalogue
            .iter()
            .filter(|(_, table)| table.role == self.to && words.contains(&table.object.to_lowercase()));
        named.map(|(name, _)| name.clone()).chain(self.targets(catalogue)).collect()
    }

    /// The tables that it is known to query, if it only reads. A read of SQLite names none.
    pub(crate) fn checks(&self, catalogue: &Snapshot) -> BTreeSet<String> {
        let is_named =
            |table: &Rc<Table>| self.objects.iter().any(|own| own.eq_ignore_ascii_case(&table.object));
        if self.is_write || !catalogue.values().any(is_named) {
            BTreeSet::new()
        } else {
            self.tables(catalogue)
        }
    }

    /// Whether it adds no row of its own.
    pub(crate) fn needs_old_rows(&self) -> bool {
        self.is_commit() || self.shape.starts_with("update ") || self.shape.starts_with("delete ")
    }

    /// Whether a statement reads rows, even if it also locks or writes them.
    pub(crate) fn has_query(&self) -> bool {
        self.shape.contains("select ") || self.needs_old_rows() && self.shape.contains(" returning ")
    }

    /// Whether a query computes a number from many rows.
    pub(crate) fn is_aggregate(&self) -> bool {
        let columns = self.shape.strip_prefix("select").and_then(|rest| rest.split(" from ").next());
        columns
            .is_some_and(|all| [" count (", " sum (", " max (", " avg ("].iter().any(|one| all.contains(one)))
    }

    /// Whether what it does depends on what is stored. Only a plain insert or a commit doesn't.
    pub(crate) fn is_reading(&self) -> bool {
        let is_plain_insert = self.shape.starts_with("insert ")
            && !self.shape.contains(" on ")
            && !self.shape.contains(" select ");
        !self.is_commit() && !is_plain_insert
    }
}
