//! The trial of an adapter: requests whose answers are known, one after the other and without faults.

use super::steps::LOCK_LASTS;
use super::workers::{self, Worker, is_broken, offers, quoted};
use crate::settings::{Endpoint, Settings};
use crate::{Trouble, value};
use serde_json::{Value, json};
use sim::history::{Fact, Id, ListStep};
use sim::node::record;
use sim::time::{Instant, sleep, timeout};
use std::time::Duration;

/// The time for the nodes to start serving, for one request, and for a replica to show a write.
const START: Duration = Duration::from_secs(60);
pub(super) const ANSWER: Duration = Duration::from_secs(10);
const LAG: Duration = Duration::from_secs(15);
const PAUSE: Duration = Duration::from_millis(500);
/// The operations that have a script.
const SCRIPTS: [&str; 9] = ["put", "cas", "delete", "add", "insert", "append", "lock", "transact", "leads"];

/// A request, and what is due.
struct Row(Value, Due);

enum Due {
    /// Any result, as that of a write.
    Done,
    Result(Value),
    /// Even a failure.
    Anything,
}

/// Why a script wasn't completed.
enum Miss {
    /// A result is wrong.
    Wrong(String),
    /// The row with this index has failed, which another node or a later attempt may not.
    Failed(usize, String),
}

/// The requests for `operation`. Each `round` has its own keys, since the last one may have had effects. A key with the name of a
/// read is never written. The requests of a lock come from two processes, by their owners.
fn script(operation: &str, round: u64, bytes: usize) -> Vec<Row> {
    let (key, long_key) = (format!("{operation}{round}"), format!("long-{operation}{round}"));
    let long = value::of(Id::new(0, 1), bytes);
    let write =
        |op: &str, key: &str, value: &str| Row(json!({"op": op, "key": key, "value": value}), Due::Done);
    let read = |op: &str, key: &str, found: Value| Row(json!({"op": op, "key": key}), Due::Result(found));
    let swap = |expected: Value, value: &str, is_done: bool| {
        Row(
            json!({"op": "cas", "key": key, "expected": expected, "value": value}),
            Due::Result(json!(is_done)),
        )
    };
    let add = |amount: i64| Row(json!({"op": "add", "key": key, "amount": amount}), Due::Done);
    let lock = |owner: &str, is_taken: bool| {
        let request = json!({"op": "lock", "key": key, "owner": owner, "ms": LOCK_LASTS.as_secs() * 1000});
        Row(request, Due::Result(json!(is_taken)))
    };
    let unlock = |owner: &str, due| Row(json!({"op": "unlock", "key": key, "owner": owner}), due);
    let values = |read_op, [none, all, only_long]: [Value; 3]| {
        vec![
            write(operation, &key, "two"),
            write(operation, &key, "one"),
            write(operation, &long_key, &long),
            read(read_op, read_op, none),
            read(read_op, &long_key, only_long),
            read(read_op, &key, all),
        ]
    };
    match operation {
        "put" => values("get", [Value::Null, json!("one"), json!(long)]),
        "insert" => values("members", [json!([]), json!(["one", "two"]), json!([long])]),
        "append" => values("read", [json!([]), json!(["two", "one"]), json!([long])]),
        "cas" => vec![
            swap(Value::Null, "one", true),
            swap(Value::Null, "two", false),
            swap(json!("zero"), "two", false),
            swap(json!("one"), "two", true),
            read("get", &key, json!("two")),
        ],
        "delete" => {
            let delete = || Row(json!({"op": "delete", "key": key}), Due::Done);
            let mut rows = vec![write("put", &key, "one"), delete()];
            // A deleted key is as absent as a new one.
            rows.extend([swap(Value::Null, "two", true), delete()].into_iter().filter(|_| offers("cas")));
            rows.push(read("get", &key, Value::Null));
            rows
        }
        "add" => vec![add(2), add(3), read("count", "count", json!(0)), read("count", &key, json!(5))],
        "lock" => vec![
            lock("one", true),
            lock("two", false),
            // It isn't the owner, so the lock stays.
            unlock("two", Due::Anything),
            lock("two", false),
            unlock("one", Due::Done),
            lock("two", true),
            unlock("two", Due::Done),
        ],
        "transact" => {
            let (own, other) = (2 * round + 1, 2 * round + 2);
            let steps = json!([["append", own, 7], ["r", own, null], ["r", other, null]]);
            let done = json!([["append", own, 7], ["r", own, [7]], ["r", other, []]]);
            vec![Row(json!({"op": "transact", "steps": steps}), Due::Result(done))]
        }
        _ => vec![Row(json!({"op": operation}), Due::Done)],
    }
}

/// Records a check for each target, and for each operation that the adapter offers.
pub(crate) async fn run(settings: &Settings) {
    let check = |name: String, result: Result<(), String>| {
        if !is_broken() {
            record(Fact::Check { name, ok: result.is_ok(), detail: result.err().unwrap_or_default() });
        }
    };
    let end = Instant::now() + START;
    for endpoint in &settings.targets {
        let opened = until(end, || worker(settings, endpoint)).await.map(drop);
        check(format!("open {}", endpoint.node), opened);
    }
    for operation in SCRIPTS.into_iter().filter(|operation| offers(operation)) {
        check(operation.to_owned(), follow(settings, operation, end).await);
    }
}

/// Repeats `attempt` until it succeeds, or until `end`.
async fn until<T, F: Future<Output = Result<T, String>>>(
    end: Instant,
    attempt: impl Fn() -> F,
) -> Result<T, String> {
    loop {
        match attempt().await {
            Err(_) if Instant::now() < end && !is_broken() => sleep(PAUSE).await,
            result => return result,
        }
    }
}

async fn worker(settings: &Settings, endpoint: &Endpoint) -> Result<Worker, String> {
    let opened = timeout(ANSWER, workers::take(settings, endpoint)).await;
    let hint = "`open` gets no answer: end each with a line break, and flush the output";
    opened.map_err(|_| hint.to_owned())?.map_err(|trouble| format!("`open` fails: {}", trouble.why()))
}

pub(super) async fn in_time<T>(
    request: &str,
    answer: impl Future<Output = Result<T, Trouble>>,
) -> Result<T, String> {
    match timeout(ANSWER, answer).await {
        Ok(answer) => answer.map_err(|trouble| format!("{request} fails: {}", trouble.why())),
        Err(_) => Err(format!("{request} gets no answer within {ANSWER:?}")),
    }
}

/// Makes the script of `operation` at `endpoint`, with the keys of `round`.
pub(super) async fn once(
    settings: &Settings,
    endpoint: &Endpoint,
    operation: &str,
    round: u64,
) -> Result<(), String> {
    let played = play(settings, endpoint, &script(operation, round, settings.value_bytes)).await;
    played.map_err(|(Miss::Wrong(why) | Miss::Failed(_, why))| why)
}

/// Makes the script of `operation` at one target after the other, until one completes it or until `end`.
async fn follow(settings: &Settings, operation: &str, end: Instant) -> Result<(), String> {
    let (mut furthest, mut pause) = (None::<(usize, String)>, PAUSE);
    for (round, endpoint) in (0..).zip(settings.targets.iter().cycle()) {
        let rows = script(operation, round, settings.value_bytes);
        match play(settings, endpoint, &rows).await {
            Ok(()) => return compare_replicas(settings, endpoint, &rows).await,
            Err(Miss::Wrong(why)) => return Err(why),
            // A follower's refusal must not hide what the leader has said.
            Err(Miss::Failed(row, why)) if furthest.as_ref().is_none_or(|(known, _)| row > *known) => {
                furthest = Some((row, why));
            }
            Err(Miss::Failed(..)) => {}
        }
        if settings.targets.last() == Some(endpoint) {
            if Instant::now() >= end || is_broken() {
                break;
            }
            sleep(pause).await;
            pause = (2 * pause).min(ANSWER);
        }
    }
    furthest.map_or(Ok(()), |(_, why)| Err(why))
}

async fn play(settings: &Settings, endpoint: &Endpoint, rows: &[Row]) -> Result<(), Miss> {
    let mut workers = Vec::new();
    for (index, row @ Row(request, due)) in rows.iter().enumerate() {
        let failed = |why| Miss::Failed(index, why);
        let owner = usize::from(request["owner"] == "two");
        if workers.len() == owner {
            workers.push(worker(settings, endpoint).await.map_err(failed)?);
        }
        let is_long = request["key"].as_str().is_some_and(|key| key.starts_with("long-"));
        let explained = |why: String| match is_long {
            true => format!("{why}; values may have {} bytes: `value-bytes` sets less", settings.value_bytes),
            false => why,
        };
        match (result(&mut workers[owner], request).await, due) {
            (_, Due::Anything) => {}
            (Ok(Value::Bool(false)), _) if request["op"] == "leads" => {
                return Err(failed("no target says that it leads".to_owned()));
            }
            (Ok(found), _) => compare(row, &found).map_err(|why| Miss::Wrong(explained(why)))?,
            (Err(why), _) => return Err(failed(explained(why))),
        }
    }
    Ok(())
}

/// If the last of the `rows` that were made at `endpoint` is a read, all replicas must agree with it.
async fn compare_replicas(settings: &Settings, endpoint: &Endpoint, rows: &[Row]) -> Result<(), String> {
    let Some(Row(request, Due::Result(due))) = rows.last().filter(|last| last.0["key"].is_string()) else {
        return Ok(());
    };
    let mut local = Row(request.clone(), Due::Result(due.clone()));
    local.0["local"] = json!(true);
    for replica in &settings.replicas {
        let shown = || async {
            let mut worker = worker(settings, replica).await?;
            let found = result(&mut worker, &local.0).await;
            // A follower may refuse to be read.
            if found.is_err() && replica != endpoint && worker.has_refused() {
                Ok(())
            } else {
                compare(&local, &found?)
            }
        };
        if shown().await.is_err() {
            super::shards::learn(settings).await;
        }
        let shown = until(Instant::now() + LAG, shown).await;
        shown.map_err(|why| format!("after writes to {}, on {}: {why}", endpoint.node, replica.node))?;
    }
    Ok(())
}

fn compare(Row(request, due): &Row, found: &Value) -> Result<(), String> {
    match due {
        Due::Result(due) if due != found => {
            let [request, found, due] = [request, found, due].map(|json| quoted(&json.to_string()));
            Err(format!("{request} gives {found}, where {due} is right"))
        }
        _ => Ok(()),
    }
}

/// The result of `request`, read as the workload does.
async fn result(worker: &mut Worker, request: &Value) -> Result<Value, String> {
    let [operation, key] = ["op", "key"].map(|name| request[name].as_str().unwrap_or_default());
    let is_local = request["local"] == true;
    let answer = async {
        Ok(match operation {
            "get" => json!(worker.get(key, is_local).await?),
            "count" => json!(worker.count(key, is_local).await?),
            "read" => json!(worker.list(operation, key, is_local).await?),
            "members" => {
                let mut members = worker.list(operation, key, is_local).await?;
                members.sort_unstable();
                json!(members)
            }
            "cas" | "lock" | "leads" => json!(worker.flag(request.clone()).await?),
            "transact" => {
                let step = |step: &Value| match (step[1].as_u64().unwrap_or_default(), step[2].as_u64()) {
                    (key, Some(element)) => ListStep::Append { key, element },
                    (key, None) => ListStep::Read { key, found: None },
                };
                let steps = Vec::from_iter(request["steps"].as_array().into_iter().flatten().map(step));
                let done = worker.transact(&steps, false).await?;
                json!(done.map(|steps| Vec::from_iter(steps.iter().map(super::written))))
            }
            _ => worker.change(request.clone()).await.map(|()| Value::Null)?,
        })
    };
    in_time(&quoted(&request.to_string()), answer).await
}
