//! Chooses the keys that expire and are data all the same, such as a cart. Locks, sessions, caches and rate limits aren't.

use super::Application;
use super::exchange::Exchange;
use super::step::Step;
use super::wire::habit;
use crate::requests::{self, vary};
use crate::stores::{self, Row, Snapshot};
use invariants::outcomes::{Change, Entry, Part};
use std::collections::BTreeSet;
use std::time::Duration;

/// A key that lives no longer may come and go within an experiment.
const BRIEF: Duration = Duration::from_secs(60);
/// The fewest letters of a key's end that stand in a credential not by chance.
const SECRET_MIN: usize = 8;

fn changes(name: &str, before: &Snapshot, after: &Snapshot) -> Vec<Entry> {
    stores::of_table(name, [before.get(name), after.get(name)])
}

/// The keys that `exchange` itself removes from the table `name`. No outcome has them, but they make it a write, whose answers are judged.
fn removals(name: &str, Exchange { before, after, path, .. }: &Exchange) -> Vec<Entry> {
    let writes = path.iter().any(|step| step.is_lasting && step.targets(before).contains(name));
    let keys = before.get(name).filter(|_| writes).into_iter().flat_map(|table| table.rows.keys());
    let removal = |key: &String| {
        let (part, change) = (Part::Table(name.to_owned()), Change::Removed(key.clone()));
        Entry { part, change, fields: Vec::new(), before: Vec::new() }
    };
    keys.filter(|key| after.get(name).is_none_or(|table| !table.rows.contains_key(*key)))
        .map(removal)
        .collect()
}

/// Why the table `name` is no data.
fn reason(name: &str, exchanges: &[Exchange]) -> Option<&'static str> {
    let tables = || exchanges.iter().filter_map(|exchange| exchange.after.get(name));
    let credentials = BTreeSet::from_iter(exchanges.iter().flat_map(|one| vary::credentials(&one.request)));
    let is_session = |key: &str| {
        let end = Some(key.rsplit(':').next().unwrap_or(key)).filter(|end| end.len() >= SECRET_MIN);
        credentials.iter().any(|secret| key.contains(secret) || end.is_some_and(|end| secret.contains(end)))
    };
    let is_bystander = |one: &Exchange| {
        (requests::is_read(&one.request) || one.response.status >= 400)
            && !changes(name, &one.before, &one.after).is_empty()
    };
    let keys = BTreeSet::from_iter(tables().flat_map(|table| table.rows.values()).filter_map(Row::redis_key));
    match () {
        () if tables().all(|table| table.lifetime <= Some(BRIEF)) => Some("its keys expire within a minute"),
        () if keys.into_iter().any(is_session) => Some("its keys expire, and are named by sessions"),
        () if exchanges.iter().any(is_bystander) => {
            Some("its keys expire, and reads or refusals change them too")
        }
        () => None,
    }
}

impl Application {
    /// Gives each of `exchanges` its changes of those keys, and the other tables their reasons.
    pub(super) fn choose_expiring(&mut self, exchanges: &mut [Exchange], catalogue: &Snapshot) {
        for (name, table) in catalogue.iter().filter(|(_, table)| table.lifetime.is_some()) {
            // A script may write any key.
            let writes = |step: &Step| {
                step.is_write
                    && step.to == table.role
                    && !self.wire.borrow().idle.noise.contains_key(&habit(step))
                    && (step.words.starts_with("EVAL") || step.targets(catalogue).contains(name))
            };
            let is_written = exchanges.iter().flat_map(|exchange| &exchange.path).any(writes);
            match reason(name, exchanges) {
                _ if self.exempt.tables.contains_key(name) => {}
                Some(why) => _ = self.exempt.tables.insert(name.clone(), why),
                None => self.lasting_keys.extend(is_written.then(|| name.clone())),
            }
        }
        for exchange in exchanges {
            exchange.expiring = self.expiring(&exchange.before, &exchange.after);
            for name in &self.lasting_keys {
                exchange.expiring.append(&mut removals(name, exchange));
            }
        }
    }

    /// The changes of those keys from `before` to `after`.
    pub(crate) fn expiring(&self, before: &Snapshot, after: &Snapshot) -> Vec<Entry> {
        self.lasting_keys.iter().flat_map(|name| changes(name, before, after)).collect()
    }
}
