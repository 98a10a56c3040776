//! What requests do that hogwash can't see. Caches, logs and queues don't count: they are left out on purpose.

use super::Application;
use super::step::{Kind, Step};
use crate::stores::{self, Snapshot, services};
use decode::Undecodable;
use std::collections::BTreeSet;
use std::fmt;

/// The statements and commands that name the table whose rows they change. A function may only read.
const CHANGING: [&str; 9] =
    ["insert", "replace", "update", "delete", "merge", "truncate", "copy", "refresh", "findandmodify"];
const NO_LOGIN: &str = "hogwash can't log in there";
const NO_TABLE: &str = "it is no table that hogwash reads";
const NO_ROW: &str = "hogwash reads only objects and documents";
const NO_BUCKET: &str = "hogwash reads no bucket of JetStream";
const TRUNCATED: &str = "it has over 50 000 rows, and no trigger sees `TRUNCATE`";

/// A part of an outcome that is unknown.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Unseen {
    /// `from` has sent bytes to `to` that can't be decoded.
    Calls { from: String, to: String, why: Undecodable },
    /// `store` has accepted a write to `object`, whose contents aren't read.
    Write { store: String, object: String, why: &'static str },
}

impl fmt::Display for Unseen {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Calls { from, to, why } => {
                write!(formatter, "the calls of {from} to {to} ({why}) can't be decoded")
            }
            Self::Write { store, object, why } => {
                write!(formatter, "a write to {object} in {store} can't be seen, since {why}")
            }
        }
    }
}

impl Unseen {
    fn write(store: &str, object: &str, why: &'static str) -> Self {
        Self::Write { store: store.to_owned(), object: object.to_owned(), why }
    }
}

/// The writes to SQL databases and MongoDB among `steps` whose result the snapshots lack.
fn unseen_rows<'a>(
    steps: impl Iterator<Item = &'a Step>,
    before: &Snapshot,
    after: &Snapshot,
) -> Vec<Unseen> {
    let writes =
        BTreeSet::from_iter(steps.flat_map(|step| step.writes().map(move |words| (&step.to, words))));
    let unseen = |(store, words): (&String, &str)| {
        let (verb, object) =
            words.split_once(' ').filter(|(verb, _)| CHANGING.contains(&&*verb.to_lowercase()))?;
        let mut tables = after.values().chain(before.values());
        let why = match tables.find(|table| table.role == *store && table.object.eq_ignore_ascii_case(object))
        {
            Some(table) => {
                table.caveat.or((table.replaced.is_some() && verb == "TRUNCATE").then_some(TRUNCATED))
            }
            // A write to a view or a partition shows in another table.
            None => (!stores::has_changed(store, before, after)).then_some(NO_TABLE),
        };
        Some(Unseen::write(store, object, why?))
    };
    writes.into_iter().filter_map(unseen).collect()
}

impl Application {
    /// What [`Self::entries`] lacks of the work since the log of steps was cleared.
    pub(crate) fn unseen(&self, before: &Snapshot, after: &Snapshot) -> BTreeSet<Unseen> {
        let (wire, caches) = (self.wire.borrow(), services::caches(&self.deployment));
        let before = wire.local.borrow().completed(before);
        let servers = Vec::from_iter(services::beside(&self.deployment));
        // Servers replicate in protocols of their own.
        let calls = wire.undecoded.iter().filter(|(from, to, _)| {
            let is_store = self.nodes(from).into_iter().any(crate::programs::is_store);
            !caches.contains(to.as_str()) && !is_store && servers.iter().all(|(_, role, _)| role != from)
        });
        let mut unseen =
            BTreeSet::from_iter(calls.cloned().map(|(from, to, why)| Unseen::Calls { from, to, why }));
        let writes = wire.steps.iter().filter(|step| step.is_lasting && !caches.contains(step.to.as_str()));
        let (read, unread): (Vec<_>, Vec<_>) = writes.partition(|step| self.store_roles.contains(&step.to));
        unseen.extend(unseen_rows(read.into_iter().filter(|step| step.kind == Kind::Sql), &before, after));
        for Step { to, kind, objects, words, .. } in unread {
            if *kind == Kind::Message && words.starts_with("put ") {
                unseen.extend(objects.iter().map(|object| Unseen::write(to, object, NO_BUCKET)));
            }
            let is_redis = servers.iter().any(|(scheme, role, _)| *scheme == "redis" && role == to);
            // A pool of connections passes its calls on.
            if (*kind == Kind::Sql || is_redis) && wire.pairs.iter().all(|(from, _)| from != to) {
                unseen.extend(objects.iter().map(|object| Unseen::write(to, object, NO_LOGIN)));
            }
        }
        for outgoing in wire.outgoing.iter().filter(|outgoing| self.store_roles.contains(&outgoing.to)) {
            let Some((product, request)) = wire.products.get(&outgoing.to).zip(outgoing.call.http.as_ref())
            else {
                continue;
            };
            let object = product.access(request).0;
            let table = after.values().find(|table| table.role == outgoing.to && table.object == object);
            let why =
                table.and_then(|table| table.caveat).or(product.changes_settings(request).then_some(NO_ROW));
            unseen.extend(why.map(|why| Unseen::write(&outgoing.to, &object, why)));
        }
        let tables = stores::unread_changes(&before, after);
        unseen.extend(tables.map(|(table, why)| Unseen::write(&table.role, &table.object, why)));
        unseen
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::rc::Rc;

    #[test]
    fn a_write_is_unseen_unless_its_table_is_read_or_another_one_shows_it() {
        let snapshot = |row, caveat| {
            let mut snapshot = stores::tests::table("db.orders", &[row]);
            let table = Rc::make_mut(snapshot.get_mut("db.orders").unwrap());
            (table.role, table.object, table.caveat) = ("db".to_owned(), "orders".to_owned(), caveat);
            snapshot
        };
        let unseen = |words: &str, row, caveat| {
            let step = Step { words: words.to_owned(), ..Step::of_sqlite("api", "db", "", 0) };
            unseen_rows([&step].into_iter(), &snapshot("n=1", caveat), &snapshot(row, caveat))
        };
        assert_eq!(unseen("UPDATE orders", "n=1", None), []);
        assert_eq!(unseen("UPDATE orders", "n=1", Some("large")), [Unseen::write("db", "orders", "large")]);
        assert_eq!(unseen("UPDATE remote", "n=1", None), [Unseen::write("db", "remote", NO_TABLE)]);
        assert_eq!(unseen("UPDATE a_view", "n=2", None), []);
    }
}
