//! Adapters: programs of the team that pass the built-in clients' requests to a product's own client library.
//!
//! Each process of an adapter serves one node. It reads a request as a line of JSON, and answers with one. The protocol is in
//! `docs/reference/adapters.md`.

mod again;
mod counters;
mod holdings;
mod peers;
mod shards;
mod steps;
mod trial;
mod workers;

pub use super::settings::TRIAL;
pub use workers::{Process, next_start, open_ahead, start_spares};

pub(super) use again::{try_all as try_again, try_reads};
pub(super) use holdings::{Holding, compare_replicas};
pub(super) use peers::do_followers_serve;
pub(super) use shards::{lacking_copy, learn as learn_shards};
pub(super) use steps::Step;
pub(super) use trial::run as run_trial;
pub(super) use workers::{is_broken, is_writable, while_answering};

use super::leader::{Leader, Replica, Standing};
use super::mix::{self, Operation, Repertoire};
use super::operations::{Ask, Caller, LAST_CLIENT};
use super::settings::{Endpoint, LAST_KEY, MUST_KEEP, Settings};
use super::{About, Operate, Protocol, Speak, Trouble, transactions};
use serde_json::{Value, json};
use sim::description::Workload;
use sim::history::{Fact, Id, Isolation, ListStep};
use sim::node::record;
use sim::rng::Stream;
use std::sync::Arc;
use workers::{Worker, offers};

pub(super) const ABOUT: About = About {
    needs_preparation: true,
    settings: &[Workload::ADAPTER_KEY, TRIAL, MUST_KEEP],
    repertoire: &Repertoire { operations: &KINDS, ..Repertoire::PLAIN },
    leader: Some(Leader::asked_at_targets::<Connection>()),
    ..About::plain("adapter", 0)
};

/// The operations that an adapter may offer, each with the one that it needs beside it.
const OPERATIONS: [(&str, &str); 14] = [
    ("put", "get"),
    ("get", "put"),
    ("delete", "put"),
    ("cas", "put"),
    ("add", "count"),
    ("count", "add"),
    ("insert", "members"),
    ("members", "insert"),
    ("append", "read"),
    ("read", "append"),
    ("lock", "unlock"),
    ("unlock", "lock"),
    ("transact", "transact"),
    ("leads", "leads"),
];
/// The kinds of request, each named after its write, and how often they are made. `put` stands for plain reads and writes.
const KINDS: [Operation; 7] = {
    const fn kind(word: &'static str, weight: u64) -> Operation {
        Operation { word, weight, is_operators: false }
    }
    [
        kind("add", 1),
        kind("insert", 1),
        kind("append", 1),
        kind("cas", 1),
        kind("lock", 1),
        kind("transact", 1),
        kind("put", 3),
    ]
};

/// The way to one node. Each request takes one of the processes that serve it.
#[derive(Clone, Debug)]
pub(super) struct Connection {
    settings: Arc<Settings>,
    endpoint: Endpoint,
}

impl Operate for Connection {}

impl Speak for Connection {
    async fn open(settings: &Settings, endpoint: &Endpoint) -> Result<Self, Trouble> {
        let connection = Self::to(settings, endpoint);
        connection.worker().await?;
        Ok(connection)
    }

    async fn get(&mut self, key: &str, is_local: bool) -> Result<Option<String>, Trouble> {
        self.worker().await?.get(key, is_local).await
    }

    async fn set(&mut self, key: &str, value: &str) -> Result<(), Trouble> {
        self.worker().await?.change(json!({"op": "put", "key": key, "value": value})).await
    }

    fn can_delete(&self) -> bool {
        offers("delete")
    }

    async fn delete(&mut self, key: &str) -> Result<(), Trouble> {
        self.worker().await?.change(json!({"op": "delete", "key": key})).await
    }

    fn is_idle(&mut self) -> bool {
        true
    }

    fn keeps_data(&self) -> bool {
        offers("put")
    }
}

impl Replica for Connection {
    async fn connect(settings: &Settings, endpoint: &Endpoint) -> Result<Self, Trouble> {
        // The adapter runs on another node.
        if endpoint.node == "localhost" {
            return Err(Trouble::unavailable("only the node's name leads to it"));
        }
        Self::open(settings, endpoint).await
    }

    async fn standing(&mut self) -> Result<Standing, Trouble> {
        if !offers("leads") {
            return Ok(Standing::Alone);
        }
        self.worker().await?.flag(json!({"op": "leads"})).await.map(Standing::leads_if)
    }
}

impl Connection {
    fn to(settings: &Settings, endpoint: &Endpoint) -> Self {
        Self { settings: Arc::new(settings.clone()), endpoint: endpoint.clone() }
    }

    async fn worker(&self) -> Result<Worker, Trouble> {
        workers::take(&self.settings, &self.endpoint).await
    }

    /// Whether its node has confirmed the last write that it answered. Another node may be a replica that lags.
    pub(super) fn takes_writes(&self) -> bool {
        workers::takes_writes(&self.endpoint)
    }

    /// One attempt of transaction `id`. A conflict is an answer, like a commit.
    pub(super) async fn transact(&self, id: Id, steps: Vec<ListStep>) -> Result<(), Trouble> {
        let mut worker = self.worker().await?;
        let usual = if self.settings.is_linearizable {
            Isolation::StrictSerializable
        } else {
            Isolation::Serializable
        };
        let level = self.settings.must_keep.unwrap_or(usual);
        record(Fact::Transact { id, level, steps: steps.clone() });
        let answer = worker.transact(&steps, false).await;
        let is_last = id.client() == LAST_CLIENT;
        match &answer {
            Ok(Some(steps)) => record(Fact::Commit { id, steps: steps.clone() }),
            Ok(None) | Err(Trouble::Unavailable(_)) => {
                record(Fact::Abort { id, failed: answer.is_err() || is_last })
            }
            Err(_) => {}
        }
        match answer? {
            None if is_last => {
                Err(Trouble::unavailable("the last read of a list conflicts with a transaction"))
            }
            _ => Ok(()),
        }
    }
}

impl Worker {
    async fn get(&mut self, key: &str, is_local: bool) -> Result<Option<String>, Trouble> {
        let read =
            |value: &Value| if value.is_null() { Some(None) } else { Some(Some(value.as_str()?.to_owned())) };
        self.call(json!({"op": "get", "key": key, "local": is_local}), "a text or null", read).await
    }

    /// Makes a request whose result doesn't matter.
    async fn change(&mut self, request: Value) -> Result<(), Trouble> {
        self.call(request, "anything", |_| Some(())).await
    }

    async fn flag(&mut self, request: Value) -> Result<bool, Trouble> {
        self.call(request, "true or false", Value::as_bool).await
    }

    async fn count(&mut self, key: &str, is_local: bool) -> Result<i64, Trouble> {
        let read = |value: &Value| if value.is_null() { Some(0) } else { value.as_i64() };
        self.call(json!({"op": "count", "key": key, "local": is_local}), "a whole number", read).await
    }

    /// The values of a set or a log.
    async fn list(&mut self, operation: &str, key: &str, is_local: bool) -> Result<Vec<String>, Trouble> {
        let read = |value: &Value| {
            serde_json::from_value::<Option<_>>(value.clone()).ok().map(Option::unwrap_or_default)
        };
        self.call(json!({"op": operation, "key": key, "local": is_local}), "a list of texts", read).await
    }

    /// The `steps` with what they have read; `None` after a conflict.
    async fn transact(
        &mut self,
        steps: &[ListStep],
        is_local: bool,
    ) -> Result<Option<Vec<ListStep>>, Trouble> {
        let done = |(step, answer): (&ListStep, &Value)| match step {
            ListStep::Read { key, .. } => {
                let found: Option<Vec<u64>> = serde_json::from_value(answer.get(2)?.clone()).ok()?;
                Some(ListStep::Read { key: *key, found: Some(found.unwrap_or_default()) })
            }
            ListStep::Append { .. } => Some(step.clone()),
        };
        let read = |value: &Value| match value {
            Value::Null => Some(None),
            Value::Array(all) if all.len() == steps.len() => {
                steps.iter().zip(all).map(done).collect::<Option<_>>().map(Some)
            }
            _ => None,
        };
        let request =
            json!({"op": "transact", "steps": Vec::from_iter(steps.iter().map(written)), "local": is_local});
        self.call(request, "its steps with a list of numbers in each read, or null", read).await
    }
}

/// `step` as the protocol writes it.
fn written(step: &ListStep) -> Value {
    match step {
        ListStep::Append { key, element } => json!(["append", key, element]),
        ListStep::Read { key, found } => json!(["r", key, found]),
    }
}

/// The operations in the answer to `open`.
///
/// # Errors
/// What is wrong with them, to follow "it offers".
fn check_offers(offered: &[String]) -> Result<(), String> {
    for word in offered {
        let Some((_, needed)) = OPERATIONS.iter().find(|(known, _)| known == word) else {
            let known = OPERATIONS.map(|(known, _)| known).join(", ");
            return Err(format!("`{word}`, which is none of {known}"));
        };
        if !offered.iter().any(|other| other == needed) {
            return Err(format!("`{word}` without `{needed}`"));
        }
    }
    if offered.iter().all(|word| word == "leads") {
        return Err("nothing that writes".to_owned());
    }
    Ok(())
}

/// The kinds that clients make: those that the adapter offers and the workload names, or else all that it offers.
fn kinds(settings: &Settings) -> impl Iterator<Item = &'static Operation> {
    let offered = KINDS.iter().filter(|kind| offers(kind.word));
    let names_none = !offered.clone().any(|kind| settings.makes(kind.word));
    offered.filter(move |kind| names_none || settings.makes(kind.word))
}

/// The load begins for `client`. Records the kinds that the workload names and the adapter lacks.
pub(super) fn begin(settings: &Settings, client: u32) {
    if settings.protocol == Protocol::Adapter {
        if client == 0 && settings.replicas.len() > 1 {
            sim::task::spawn(peers::ask_followers(settings.clone()));
        }
        for lacking in settings.operations.iter().filter(|word| *word != mix::ALL && !offers(word)) {
            mix::skip(&format!("`{lacking}`"), "the adapter doesn't offer it");
        }
    }
}

/// The next request of a client, unless that is a plain read or write.
pub(super) fn draw(settings: &Settings, rng: &mut Stream) -> Option<Ask> {
    let deck = Vec::from_iter(kinds(settings).flat_map(|kind| (0..kind.weight).map(|_| kind.word)));
    match *rng.pick(&deck)? {
        "put" => None,
        "transact" => Some(Ask::Transact(transactions::Script::draw(settings, rng))),
        kind => Some(Ask::Step(Step::draw(kind, rng))),
    }
}

/// Whether clients read and write plain keys.
pub(super) fn has_keys(settings: &Settings) -> bool {
    settings.protocol != Protocol::Adapter || kinds(settings).any(|kind| kind.word == "put")
}

/// The keys that only compare-and-set writes.
pub(super) fn swapped_keys(settings: &Settings) -> Vec<String> {
    if settings.protocol == Protocol::Adapter && offers("cas") { steps::keys("cas") } else { Vec::new() }
}

/// Writes after the faults, until that succeeds.
pub(super) async fn write_last(caller: &Caller, id: Id) -> bool {
    let mut rng = sim::node::stream("drained");
    if offers("transact") {
        return transactions::read_all(caller).await;
    }
    match Step::KINDS.into_iter().find(|word| offers(word) && !offers("put")) {
        Some(kind) => caller.ask(id, &Ask::Step(Step::draw(kind, &mut rng).writing()), u32::MAX, rng).await,
        None => caller.write(id, LAST_KEY.to_owned(), u32::MAX, rng).await,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_offer_needs_its_counterpart() {
        let checked =
            |words: &str| check_offers(&Vec::from_iter(words.split_whitespace().map(str::to_owned)));
        assert_eq!(checked("get put cas leads"), Ok(()));
        assert_eq!(checked("transact"), Ok(()));
        assert_eq!(checked("get put add").unwrap_err(), "`add` without `count`");
        assert_eq!(checked("leads").unwrap_err(), "nothing that writes");
        assert!(checked("set get").unwrap_err().starts_with("`set`, which is none of put, get"));
    }
}
