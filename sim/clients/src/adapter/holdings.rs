//! What each replica holds in the end beside its keys: its sets, counters, logs and lists.

use super::workers::{offers, quoted, while_answering};
use super::{Connection, shards, steps, swapped_keys, trial};
use crate::{Trouble, mix, transactions, value};
use sim::history::{Digest, Entry, Fact, ListStep};
use sim::node::record;
use sim::text::counted;
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};

type ByReplica = BTreeMap<String, String>;

thread_local! {
    /// By kind and key, what each replica has recorded last. Each world has its own thread.
    static RECORDED: RefCell<BTreeMap<(&'static str, String), ByReplica>> = RefCell::default();
    /// The sums of counters that any replica has recorded.
    static SUMS: RefCell<BTreeSet<(String, i64)>> = RefCell::default();
}

/// The content of a key. Replicas that agree have equal ones.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Holding {
    Set(String, Vec<Digest>),
    Counter(String, i64),
    Log(String, Vec<Entry>),
    List(u64, Vec<u64>),
}

impl Connection {
    pub(crate) async fn holdings(&self, is_local: bool) -> Result<Vec<Holding>, Trouble> {
        let (mut worker, bytes) = (self.worker().await?, self.settings.value_bytes);
        let keys = |kind: &str| if offers(kind) { steps::keys(kind) } else { Vec::new() };
        let mut all = Vec::new();
        for key in keys("insert") {
            let members = worker.list("members", &key, is_local).await?;
            let mut values = Vec::from_iter(members.iter().map(|text| value::digest(text, bytes)));
            values.sort_unstable();
            all.push(Holding::Set(key, values));
        }
        for key in keys("add") {
            let amount = worker.count(&key, is_local).await?;
            all.push(Holding::Counter(key, amount));
        }
        for key in keys("append") {
            let entries = steps::entries(&worker.list("read", &key, is_local).await?, bytes);
            all.push(Holding::Log(key, entries));
        }
        for key in transactions::lists() {
            let steps = worker.transact(&[ListStep::Read { key, found: None }], is_local).await?;
            let Some([ListStep::Read { found: Some(found), .. }]) = steps.as_deref() else {
                return Err(Trouble::unknown("a read conflicts with a transaction"));
            };
            all.push(Holding::List(key, found.clone()));
        }
        Ok(all)
    }

    /// The values of all plain keys, and all holdings.
    async fn everything(
        &self,
        is_local: bool,
    ) -> Result<(Vec<(String, Option<String>)>, Vec<Holding>), String> {
        let all = async {
            let (mut worker, mut values) = (self.worker().await?, Vec::new());
            for key in self.settings.all_keys().chain(swapped_keys(&self.settings)).filter(|_| offers("put"))
            {
                let value = worker.get(&key, is_local).await?;
                values.push((key, value));
            }
            drop(worker);
            Ok::<_, Trouble>((values, self.holdings(is_local).await?))
        };
        let answer = while_answering(&self.endpoint.node, trial::ANSWER, all).await;
        answer.ok_or("a read gets no answer")?.map_err(|trouble| format!("a read fails: {}", trouble.why()))
    }
}

/// A key for which an ordinary read on `connection` gives something else than the replicas have, in words.
pub(super) async fn difference(connection: &Connection) -> Result<Option<String>, String> {
    let (values, holdings) = connection.everything(false).await?;
    let mut held = Err(String::new());
    for replica in &connection.settings.replicas {
        held = Connection::to(&connection.settings, replica).everything(true).await;
        if held.is_ok() {
            break;
        }
    }
    let (held_values, held) = held?;
    let text = |value: &Option<String>| value.as_deref().map_or_else(|| "nothing".to_owned(), quoted);
    let plain = values.iter().zip(&held_values).find(|(found, held)| found != held);
    let plain = plain.map(|((key, found), (_, held))| (format!("`{key}`"), text(found), text(held)));
    let other = holdings.iter().zip(&held).find(|(found, held)| found != held).map(|(found, held)| {
        let ((key, found), (_, held)) = (found.words(), held.words());
        (key, if found == held { "other ones".to_owned() } else { found }, held)
    });
    Ok(plain.or(other).map(|(key, found, held)| {
        format!("the replicas have {held} in {key}, but an ordinary read gives {found}")
    }))
}

impl Holding {
    /// Its key, and how much it has.
    fn words(&self) -> (String, String) {
        match self {
            Self::Set(key, values) => (format!("`{key}`"), counted(values.len(), "value")),
            Self::Counter(key, amount) => (format!("`{key}`"), amount.to_string()),
            Self::Log(key, entries) => (format!("`{key}`"), counted(entries.len(), "value")),
            Self::List(key, elements) => (format!("list {key}"), format!("{elements:?}")),
        }
    }

    /// Records it as that of the current node.
    pub(crate) fn record(self) {
        let replica = sim::node::name();
        let compare = |kind, key: String, text| {
            RECORDED
                .with_borrow_mut(|all| all.entry((kind, key)).or_default().insert(sim::node::name(), text));
        };
        match self {
            Self::Set(key, values) => record(Fact::Hold { key, values }),
            Self::Log(queue, entries) => record(Fact::Contents { queue, replica, entries, copy: false }),
            Self::List(key, elements) => compare("lists", format!("list {key}"), format!("{elements:?}")),
            Self::Counter(key, amount) => {
                compare("counters", format!("`{key}`"), amount.to_string());
                SUMS.with_borrow_mut(|sums| sums.insert((key, amount)));
            }
        }
    }
}

/// Records the sums, and whether the replicas have equal counters and lists. The laws of those know only one answer for each.
pub(crate) fn compare_replicas() {
    // A replica that recorded its own reads would count as a client, which a sweep spares.
    for (key, amount) in SUMS.take() {
        let id = mix::next_id();
        record(Fact::Read { id, key, session: false });
        record(Fact::Sum { id, amount });
    }
    if let Some(detail) = shards::lacking_copy() {
        record(Fact::Check { name: "shards keep all their copies".to_owned(), ok: false, detail });
    }
    for ((kind, key), replicas) in RECORDED.take().into_iter().filter(|(_, replicas)| replicas.len() > 1) {
        let ok = replicas.values().all(|text| Some(text) == replicas.values().next());
        let all = Vec::from_iter(replicas.iter().map(|(replica, text)| format!("{text} on {replica}")));
        let detail = if ok { String::new() } else { format!("{key} is {}", all.join(", ")) };
        record(Fact::Check { name: format!("replicas have equal {kind}"), ok, detail });
    }
}
