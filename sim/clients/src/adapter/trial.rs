//! The trial of an adapter: requests whose answers are known, one after the other and without faults.

use super::steps::LOCK_LASTS;
use super::workers::{self, Worker, is_broken, offers};
use crate::Trouble;
use crate::settings::{Endpoint, Settings};
use serde_json::{Value, json};
use sim::history::{Fact, ListStep};
use sim::node::record;
use sim::time::{Instant, sleep, timeout};
use std::time::Duration;

/// The time for the nodes to start serving, for one request, and for a replica to show a write.
const START: Duration = Duration::from_secs(60);
const ANSWER: Duration = Duration::from_secs(10);
const LAG: Duration = Duration::from_secs(15);
const PAUSE: Duration = Duration::from_millis(500);

/// A request, and its result. That of a write doesn't matter.
type Row = (Value, Option<Value>);

/// The requests for each operation. A key with the name of a read is never written. Those of a lock come from two processes, by their owners.
fn scripts() -> Vec<(&'static str, Vec<Row>)> {
    let write = |op: &str, key: &str, value: &str| (json!({"op": op, "key": key, "value": value}), None);
    let read = |op: &str, key: &str, found: Value| (json!({"op": op, "key": key}), Some(found));
    let swap = |expected: Value, value: &str, is_done: bool| {
        (json!({"op": "cas", "key": "b", "expected": expected, "value": value}), Some(json!(is_done)))
    };
    let add = |amount: i64| (json!({"op": "add", "key": "d", "amount": amount}), None);
    let lock = |owner: &str, is_taken: bool| {
        (
            json!({"op": "lock", "key": "g", "owner": owner, "ms": LOCK_LASTS.as_secs() * 1000}),
            Some(json!(is_taken)),
        )
    };
    let unlock = |owner: &str| (json!({"op": "unlock", "key": "g", "owner": owner}), None);
    let delete = (json!({"op": "delete", "key": "c"}), None);
    let swaps = vec![
        swap(Value::Null, "one", true),
        swap(Value::Null, "two", false),
        swap(json!("zero"), "two", false),
        swap(json!("one"), "two", true),
        read("get", "b", json!("two")),
    ];
    let lists = |op, read_op, key, all| {
        vec![
            write(op, key, "two"),
            write(op, key, "one"),
            read(read_op, read_op, json!([])),
            read(read_op, key, all),
        ]
    };
    vec![
        (
            "put",
            vec![
                write("put", "a", "one"),
                write("put", "a", "two"),
                read("get", "get", Value::Null),
                read("get", "a", json!("two")),
            ],
        ),
        ("cas", swaps),
        ("delete", vec![write("put", "c", "one"), delete, read("get", "c", Value::Null)]),
        ("add", vec![add(2), add(3), read("count", "count", json!(0)), read("count", "d", json!(5))]),
        ("insert", lists("insert", "members", "e", json!(["one", "two"]))),
        ("append", lists("append", "read", "f", json!(["two", "one"]))),
        (
            "lock",
            vec![lock("one", true), lock("two", false), unlock("one"), lock("two", true), unlock("two")],
        ),
        (
            "transact",
            vec![(json!({"op": "transact"}), Some(json!(["append 1 7", "read 1 [7]", "read 2 []"])))],
        ),
        ("leads", vec![(json!({"op": "leads"}), None)]),
    ]
}

/// Records a check for each target, and for each operation that the adapter offers.
pub(crate) async fn run(settings: &Settings) {
    let check = |name: String, result: Result<(), String>| {
        if !is_broken() {
            record(Fact::Check { name, ok: result.is_ok(), detail: result.err().unwrap_or_default() });
        }
    };
    let begun = Instant::now();
    for endpoint in &settings.targets {
        let opened = until(begun + START, || worker(settings, endpoint)).await.map(drop);
        check(format!("open {}", endpoint.node), opened);
    }
    for (operation, rows) in scripts().into_iter().filter(|(operation, _)| offers(operation)) {
        check(operation.to_owned(), follow(settings, &rows, begun + START).await);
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
    in_time("open", workers::take(settings, endpoint)).await
}

async fn in_time<T>(request: &str, answer: impl Future<Output = Result<T, Trouble>>) -> Result<T, String> {
    match timeout(ANSWER, answer).await {
        Ok(answer) => answer.map_err(|trouble| format!("`{request}` fails: {}", trouble.why())),
        Err(_) => {
            Err(format!("`{request}` gets no answer: end each with a line break, and flush the output"))
        }
    }
}

/// Makes the requests of `rows` at the first target that takes them by `end`. If the last is a read, all replicas must agree with it.
async fn follow(settings: &Settings, rows: &[Row], end: Instant) -> Result<(), String> {
    let (mut targets, mut first_error) = (settings.targets.iter().enumerate().cycle(), None);
    let (endpoint, mut first) = loop {
        let Some((index, endpoint)) = targets.next() else { return Ok(()) };
        let begin = async {
            let mut worker = worker(settings, endpoint).await?;
            Ok::<_, String>((result(&mut worker, &rows[0].0).await?, worker))
        };
        match begin.await {
            Ok((found, worker)) => break compare(&rows[0], &found).map(|()| (endpoint, worker))?,
            Err(why) if index == 0 => first_error = Some(why),
            Err(_) => {}
        }
        if index + 1 == settings.targets.len() {
            if Instant::now() >= end || is_broken() {
                return Err(first_error.unwrap_or_default());
            }
            sleep(PAUSE).await;
        }
    };
    let mut second = worker(settings, endpoint).await?;
    for row in &rows[1..] {
        let worker = if row.0["owner"] == "two" { &mut second } else { &mut first };
        compare(row, &result(worker, &row.0).await?)?;
    }
    drop((first, second));
    let Some(last) = rows.last().filter(|(request, found)| found.is_some() && request["key"].is_string())
    else {
        return Ok(());
    };
    for replica in &settings.replicas {
        let mut request = last.0.clone();
        request["local"] = json!(true);
        let shown = || async {
            let mut worker = worker(settings, replica).await?;
            let found = result(&mut worker, &request).await;
            // A follower may refuse to be read.
            if found.is_err() && replica != endpoint && worker.has_refused() {
                Ok(())
            } else {
                compare(last, &found?)
            }
        };
        let shown = until(Instant::now() + LAG, shown).await;
        shown.map_err(|why| format!("after writes to {}, on {}: {why}", endpoint.node, replica.node))?;
    }
    Ok(())
}

fn compare((request, due): &Row, found: &Value) -> Result<(), String> {
    match due {
        Some(due) if due != found => Err(format!("`{request}` gives {found}, where {due} is right")),
        _ => Ok(()),
    }
}

/// The result of `request`, read as the workload does.
async fn result(worker: &mut Worker, request: &Value) -> Result<Value, String> {
    let [operation, key] = ["op", "key"].map(|name| request[name].as_str().unwrap_or_default());
    let answer = async {
        Ok(match operation {
            "get" => json!(worker.get(key, request["local"] == true).await?),
            "count" => json!(worker.count(key).await?),
            "read" => json!(worker.list(operation, key).await?),
            "members" => json!(std::collections::BTreeSet::from_iter(worker.list(operation, key).await?)),
            "cas" | "lock" | "leads" => json!(worker.flag(request.clone()).await?),
            "transact" => {
                let read = |key| ListStep::Read { key, found: None };
                let steps =
                    worker.transact(&[ListStep::Append { key: 1, element: 7 }, read(1), read(2)]).await?;
                json!(steps.map(|steps| Vec::from_iter(steps.iter().map(ToString::to_string))))
            }
            _ => worker.change(request.clone()).await.map(|()| Value::Null)?,
        })
    };
    in_time(&request.to_string(), answer).await
}
