//! Tells shards from replicas. A shard lacks the keys of others, which for a replica would be a loss.
//!
//! The nodes are shards if new keys, all written through one node, spread over them so that none has them all. A replica that has
//! fallen behind doesn't look like that, since the node that it follows has every key.

use super::steps;
use super::trial::in_time;
use super::workers::{self, offers};
use crate::Trouble;
use crate::settings::{self, Endpoint, Settings};
use serde_json::{Value, json};
use sim::history::Fact;
use sim::node::record;
use sim::time::sleep;
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// With this many new keys for each node, hardly any shard gets none.
const KEYS_PER_NODE: usize = 8;
/// The time for those to reach all their copies.
const LAG: Duration = Duration::from_secs(3);
/// The first of them for transactions, whose keys are numbers.
const FIRST_LIST: usize = 10_000_000;
/// The writes that can make them, each with its read.
const GROUPS: [(&str, &str); 5] =
    [("put", "get"), ("add", "count"), ("insert", "members"), ("append", "read"), ("transact", "transact")];

#[derive(Default)]
struct Layout {
    is_known: bool,
    /// The nodes that have got some of the new keys; none if they are replicas.
    shards: BTreeSet<Endpoint>,
    /// The least number of nodes that have one of those keys.
    copies: usize,
    /// By key, the shards that had it at their last read.
    holders: BTreeMap<String, BTreeSet<String>>,
}

thread_local! {
    /// Each world has its own thread.
    static LAYOUT: RefCell<Layout> = RefCell::default();
}

/// The write and the local read of each new key. Their names begin like the workload's, since shards may be ranges of keys.
pub(super) fn probes(settings: &Settings) -> Vec<[Value; 2]> {
    let Some((write, read)) = GROUPS.into_iter().find(|(write, _)| offers(write)) else { return Vec::new() };
    let stems = if write == "put" {
        Vec::from_iter((0..settings.keys).map(settings::key))
    } else {
        steps::keys(write)
    };
    let probe = |(number, stem): (usize, &String)| {
        let (key, list) = (format!("{stem}-probe{number}"), FIRST_LIST + number);
        let read = json!({"op": read, "key": key, "local": true});
        match write {
            "transact" => [
                json!({"op": write, "steps": [["append", list, 1]], "local": false}),
                json!({"op": write, "steps": [["r", list, null]], "local": true}),
            ],
            "add" => [json!({"op": write, "key": key, "amount": 1}), read],
            _ => [json!({"op": write, "key": key, "value": "one"}), read],
        }
    };
    (0..KEYS_PER_NODE * settings.replicas.len()).zip(stems.iter().cycle()).map(probe).collect()
}

/// Whether `result` is what a read gives for a key that doesn't exist.
fn is_absent(result: &Value) -> bool {
    match result {
        // The steps of a transaction are lists themselves.
        Value::Array(all) => all.iter().all(|step| step.get(2).is_some_and(is_absent)),
        _ => result.is_null() || result.as_i64() == Some(0),
    }
}

/// The results of `requests` at `endpoint`; none if it refuses one.
async fn ask(settings: &Settings, endpoint: &Endpoint, requests: &[&Value]) -> Result<Vec<Value>, String> {
    let mut worker = in_time("`open`", workers::take(settings, endpoint)).await?;
    let mut results = Vec::new();
    for request in requests {
        let answer = async {
            match worker.call((*request).clone(), "anything", |result| Some(result.clone())).await {
                Err(Trouble::Unavailable(_)) => Ok(None),
                answer => answer.map(Some),
            }
        };
        let Some(result) = in_time("a request", answer).await? else { return Ok(Vec::new()) };
        results.push(result);
    }
    Ok(results)
}

/// By node, the indexes of the `reads` that find their key there; `None` as soon as one node has them all.
async fn spread(settings: &Settings, reads: &[&Value]) -> Result<Option<Vec<BTreeSet<usize>>>, String> {
    let mut all = Vec::new();
    for replica in &settings.replicas {
        let results = ask(settings, replica, reads).await?;
        let found = BTreeSet::from_iter((0..results.len()).filter(|index| !is_absent(&results[*index])));
        if found.len() == reads.len() {
            return Ok(None);
        }
        all.push(found);
    }
    Ok(Some(all))
}

/// Finds out whether the nodes are shards, unless that is known. Until then they count as replicas.
pub(crate) async fn learn(settings: &Settings) {
    if settings.replicas.len() > 1
        && !LAYOUT.with_borrow(|layout| layout.is_known)
        && let Ok(layout) = layout(settings).await
    {
        if !layout.shards.is_empty() {
            let text = format!("hogwash: the nodes are shards, and {} of them keep each key", layout.copies);
            record(Fact::Note { text });
        }
        LAYOUT.set(layout);
    }
}

async fn layout(settings: &Settings) -> Result<Layout, String> {
    let (probes, replicas) = (probes(settings), Layout { is_known: true, ..Layout::default() });
    let [writes, reads] = [0, 1].map(|index| Vec::from_iter(probes.iter().map(|probe| &probe[index])));
    for target in &settings.targets {
        if !ask(settings, target, &writes).await?.is_empty() {
            break;
        }
    }
    if spread(settings, &reads).await?.is_none() {
        return Ok(replicas);
    }
    sleep(LAG).await;
    let Some(found) = spread(settings, &reads).await? else { return Ok(replicas) };
    let copies =
        (0..reads.len()).map(|index| found.iter().filter(|keys| keys.contains(&index)).count()).min();
    let Some(copies @ 1..) = copies else { return Ok(replicas) };
    let shards = settings.replicas.iter().zip(&found).filter(|(_, keys)| !keys.is_empty());
    Ok(Layout { shards: shards.map(|(node, _)| node.clone()).collect(), copies, ..replicas })
}

/// Notes the `result` of a local read. Returns whether its key is on other shards, so that an ordinary read must take its place.
pub(super) fn is_elsewhere(endpoint: &Endpoint, request: &Value, result: &Value) -> bool {
    LAYOUT.with_borrow_mut(|layout| {
        if request["local"] != true || !layout.shards.contains(endpoint) {
            return false;
        }
        let key =
            request["key"].as_str().map_or_else(|| format!("list {}", request["steps"][0][1]), str::to_owned);
        let (holders, is_absent) = (layout.holders.entry(key).or_default(), is_absent(result));
        if is_absent {
            holders.remove(&endpoint.node);
        } else {
            holders.insert(endpoint.node.clone());
        }
        is_absent
    })
}

/// A key that too few shards had at their last reads, in words.
pub(crate) fn lacking_copy() -> Option<String> {
    LAYOUT.with_borrow(|Layout { copies, holders, .. }| {
        let (key, nodes) = holders.iter().find(|(_, nodes)| (1..*copies).contains(&nodes.len()))?;
        let nodes = Vec::from_iter(nodes.iter().map(String::as_str)).join(", ");
        Some(format!("`{key}` is only on {nodes}, but each new key gets {copies} copies"))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_read_has_its_own_way_to_find_nothing() {
        for result in [json!(null), json!(0), json!([]), json!([["r", 1, []]]), json!([["r", 1, null]])] {
            assert!(is_absent(&result), "{result}");
        }
        for result in [json!(""), json!(3), json!(["one"]), json!([["r", 1, [7]]])] {
            assert!(!is_absent(&result), "{result}");
        }
    }
}
