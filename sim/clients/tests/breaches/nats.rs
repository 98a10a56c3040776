//! A stream of JetStream with one replica, a mirror and a pull consumer.

use crate::log::{self, Connection, Log};
use crate::{NONE, Product};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::io;
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _};

pub(crate) const PRODUCT: Product = Product {
    law: "delivery",
    settings: &[
        ("workload.client", "nats"),
        ("workload.operations", "compare batch rollup get replay delete"),
        ("workload.options", "deduplicate mirror"),
        ("workload.timeout", "300ms"),
    ],
    serve: |_, breach| Box::pin(log::serve(4222, breach, talk)),
    adapt: |plan, breach| {
        let (name, value) = match breach {
            "purge-does-nothing" | "purge-takes-all" => ("workload.operations", "purge"),
            "ignores-max-messages" => ("workload.options", "max-messages"),
            "ignores-max-per-subject" => ("workload.options", "max-per-subject"),
            _ => return,
        };
        plan.settings.insert(name.to_owned(), value.to_owned());
        plan.workload.rate_per_s = 100.0;
    },
    breaches: &[
        ("invents-a-message", "message invented"),
        ("stores-a-refused-comparison", "aborted message read"),
        ("stores-a-refused-batch", "aborted message read"),
        ("drops-a-message", "message lost"),
        ("purge-takes-all", "message lost"),
        ("mirror-lacks-a-message", "message lost on a replica"),
        ("get-gives-another-body", "position changes its message"),
        ("delete-does-nothing", "removed message returns"),
        ("purge-does-nothing", "removed message returns"),
        ("rollup-does-nothing", "removed message returns"),
        ("ignores-max-messages", "removed message returns"),
        ("ignores-max-per-subject", "removed message returns"),
        ("get-gives-a-deleted-message", "removed message returns"),
        ("retry-adds-a-copy", "message stored twice"),
        ("stores-half-a-batch", "batch stored in part"),
        ("splits-a-batch", "batch stored in part"),
        ("replay-skips-a-message", "read skips a message"),
        ("replay-begins-late", "read skips a message"),
        ("ignores-conditions", "condition ignored"),
        ("get-gives-the-next", "read gives another position"),
        ("replay-begins-early", "read gives another position"),
        ("get-denies", "read denies a message"),
        ("delete-denies", "read denies a message"),
        ("refuses-a-true-condition", "message refused without reason"),
        ("names-an-old-last-message", "message refused without reason"),
        ("claims-contention", "message refused without reason"),
        ("forgets-a-delivery", "message not redelivered"),
        ("redelivers-late", "late"),
    ],
};

pub(crate) const ORDER: Product = Product {
    law: "order",
    breaches: &[("swaps-deliveries", "message overtaken"), ("drops-a-pull-and-swaps", "message overtaken")],
    settings: &[("workload.client", "nats"), ("workload.timeout", "300ms")],
    ..PRODUCT
};

#[derive(Default)]
struct Stream {
    config: Value,
    subjects: BTreeMap<u64, String>,
    /// The positions of messages by their names, and the open batches.
    names: BTreeMap<String, u64>,
    batches: BTreeMap<String, Vec<(String, Vec<u8>)>>,
    deleted: BTreeMap<u64, Vec<u8>>,
    deliveries: u64,
    /// A message that comes after the next one, as a first delivery.
    held: Option<(u64, Vec<u8>)>,
    passes_one: bool,
}

thread_local! {
    /// Each world has its own thread.
    static STREAM: RefCell<Stream> = RefCell::default();
}

fn message(reply: &str, body: &[u8]) -> Vec<u8> {
    [format!("MSG inbox 1 {reply} {}\r\n", body.len()).as_bytes(), body, b"\r\n"].concat()
}

fn delivery(times: u64, position: u64, number: u64, body: &[u8]) -> Vec<u8> {
    message(&format!("$JS.ACK.hogwash.workers.{times}.{position}.{number}.0.0"), body)
}

fn error(code: u64, description: &str) -> Value {
    json!({"error": {"code": 404, "err_code": code, "description": description}})
}

impl Stream {
    fn of(&self, log: &Log, subject: &str) -> Vec<u64> {
        Vec::from_iter(
            log.entries.keys().copied().filter(|at| self.subjects.get(at).is_some_and(|it| it == subject)),
        )
    }

    fn store(&mut self, log: &mut Log, subject: &str, body: &[u8], rolls_up: bool) -> u64 {
        let position = log.append(body);
        self.subjects.insert(position, subject.to_owned());
        let limit = |key: &str, breach| self.config[key].as_u64().filter(|_| !log.has(breach));
        let rollup = (rolls_up && !log.has("rollup-does-nothing")).then_some(1);
        let limits = [
            (rollup.or(limit("max_msgs_per_subject", "ignores-max-per-subject")), self.of(log, subject)),
            (limit("max_msgs", "ignores-max-messages"), Vec::new()),
        ];
        for (most, positions) in limits {
            let all =
                if positions.is_empty() { Vec::from_iter(log.entries.keys().copied()) } else { positions };
            let kept = most.map_or(usize::MAX, |most| usize::try_from(most).unwrap());
            all.iter().rev().skip(kept).for_each(|old| drop(log.entries.remove(old)));
        }
        position
    }

    fn publish(&mut self, log: &mut Log, subject: &str, head: &str, body: &[u8]) -> Option<Value> {
        let header = |name: &str| head.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(": "));
        if let Some(name) = header("Nats-Batch-Id") {
            self.batches.entry(name.to_owned()).or_default().push((subject.to_owned(), body.to_vec()));
            return header("Nats-Batch-Commit").and_then(|_| self.commit(log, name));
        }
        if let Some(expected) = header("Nats-Expected-Last-Subject-Sequence") {
            let all = self.of(log, subject);
            let last = all.last().copied().unwrap_or(0);
            let is_wrong = expected != last.to_string() && !log.has("ignores-conditions");
            if log.has("claims-contention") {
                return Some(error(10_164, "wrong last sequence"));
            } else if is_wrong || log.once("refuses-a-true-condition") {
                if log.once("stores-a-refused-comparison") {
                    self.store(log, subject, body, false);
                }
                let named = if log.has("names-an-old-last-message") { all[0] } else { last };
                return Some(error(10_071, &format!("wrong last sequence: {named}")));
            }
        }
        let name = header("Nats-Msg-Id").filter(|_| !log.has("retry-adds-a-copy"));
        if let Some(position) = name.and_then(|name| self.names.get(name)) {
            return Some(json!({"seq": position, "duplicate": true}));
        }
        let position = self.store(log, subject, body, header("Nats-Rollup").is_some());
        self.names.extend(name.map(|name| (name.to_owned(), position)));
        // Some answers get lost, so that clients retry.
        (position % 50 != 49).then(|| json!({"seq": position}))
    }

    fn commit(&mut self, log: &mut Log, name: &str) -> Option<Value> {
        let mut batch = self.batches.remove(name)?;
        let (is_halved, is_split) = (log.once("stores-half-a-batch"), log.once("splits-a-batch"));
        let is_refused = log.breach == "refuses-batches";
        batch.truncate(if is_refused { 0 } else { batch.len() / if is_halved { 2 } else { 1 } });
        for (subject, body) in batch {
            log.last += u64::from(is_split);
            self.store(log, &subject, &body, false);
        }
        if is_refused || log.once("stores-a-refused-batch") {
            return Some(error(10_176, "atomic publish batch is incomplete"));
        }
        (!is_halved && !is_split).then(|| json!({"seq": log.last}))
    }

    fn get(&self, log: &Log, request: &Value, is_mirror: bool) -> Value {
        let asked = request["seq"].as_u64().unwrap();
        let is_final = sim::fault::are_over();
        let has = |breach| log.has(breach) && !is_final;
        let next = log.entries.range(asked + u64::from(has("get-gives-the-next"))..).next();
        let mut found = next
            .filter(|(at, _)| **at == asked || has("get-gives-the-next") || request["next_by_subj"] == ">");
        if has("get-gives-a-deleted-message") {
            found = self.deleted.get_key_value(&asked).or(found);
        } else if has("get-gives-another-body") {
            found = found.map(|(position, _)| (position, log.entries.values().next().unwrap()));
        } else if has("get-denies")
            || is_mirror && log.has("mirror-lacks-a-message") && asked % 20 == 3 && asked < 100
        {
            found = None;
        }
        match found {
            Some((position, body)) => json!({"message": {"seq": position, "data": STANDARD.encode(body)}}),
            None => error(10_037, "no message found"),
        }
    }

    fn manage(&mut self, log: &mut Log, words: &[&str], request: Value) -> Value {
        let position = request["seq"].as_u64().unwrap_or(0);
        match words {
            ["CONSUMER", "INFO", ..] if self.config.is_null() => return error(10_059, "stream not found"),
            ["STREAM", "CREATE", "hogwash"] => self.config = request,
            ["STREAM", "INFO", _] => {
                let mut config = self.config.clone();
                config["retention"] = json!("limits");
                let last = log.entries.keys().next_back();
                return json!({"config": config, "state": {"first_seq": 1, "last_seq": last, "messages": log.entries.len()}});
            }
            ["STREAM", "MSG", "GET", name] => return self.get(log, &request, *name != "hogwash"),
            ["STREAM", "MSG", "DELETE", _] if !log.has("delete-does-nothing") => {
                match (!log.has("delete-denies")).then(|| log.entries.remove(&position)).flatten() {
                    Some(body) => drop(self.deleted.insert(position, body)),
                    None => return error(10_057, "no message found"),
                }
            }
            ["STREAM", "PURGE", _] if log.has("purge-takes-all") => log.entries.clear(),
            ["STREAM", "PURGE", _] if !log.has("purge-does-nothing") => {
                log.entries.retain(|at, _| *at >= position)
            }
            _ => {}
        }
        json!({"success": true})
    }

    fn pull(&mut self, log: &mut Log) -> Vec<u8> {
        if log.once("drops-a-pull-and-swaps") || log.once("takes-a-delivery-back") {
            self.held = log.deliver().map(|(position, _, body)| (position, body));
            // Only a pull that has reached the consumer uses a number up.
            self.deliveries += u64::from(log.has("takes-a-delivery-back"));
            self.passes_one = true;
            return Vec::new();
        }
        let held = self.held.take_if(|_| !self.passes_one);
        match held.map(|(position, body)| (position, false, body)).or_else(|| log.deliver()) {
            Some((position, is_again, body)) => {
                self.deliveries += 1;
                self.passes_one &= is_again;
                delivery(1 + u64::from(is_again), position, self.deliveries, &body)
            }
            None => b"HMSG inbox 1 16 16\r\nNATS/1.0 404\r\n\r\n\r\n".to_vec(),
        }
    }

    fn answer(&mut self, log: &mut Log, subject: &str, head: &str, body: &[u8]) -> Vec<u8> {
        let request = serde_json::from_slice::<Value>(body).unwrap_or_default();
        let answer = match Vec::from_iter(subject.split('.'))[..] {
            ["$JS", "API", "CONSUMER", "MSG", "NEXT", ..] => return self.pull(log),
            ["$JS", "API", "CONSUMER", "CREATE", _] => {
                let asked = request["config"]["opt_start_seq"].as_u64().unwrap();
                let from = if log.has("replay-begins-early") { 1 } else { asked };
                let entries =
                    log.entries.range(from..).skip(log.has("replay-begins-late").into()).enumerate();
                let entries = entries.filter(|(index, _)| *index != 1 || !log.has("replay-skips-a-message"));
                return (1..=60)
                    .zip(entries)
                    .flat_map(|(number, (_, (at, body)))| delivery(1, *at, number, body))
                    .collect();
            }
            ["$JS", "API", ref words @ ..] => Some(self.manage(log, words, request)),
            ["$JS", "ACK", _, _, _, position, ..] => {
                Some(json!(log.pending.remove(&position.parse().unwrap()).is_some()))
            }
            _ => self.publish(log, subject, head, body),
        };
        answer.map(|answer| message("", answer.to_string().as_bytes())).unwrap_or_default()
    }
}

async fn talk(mut connection: Connection) -> io::Result<()> {
    connection.write_all(b"INFO {\"version\":\"2.12.0\"}\r\n").await?;
    let mut line = String::new();
    while connection.read_line(&mut line).await? > 0 {
        let line = std::mem::take(&mut line);
        let (subject, head, all) = match Vec::from_iter(line.split_whitespace())[..] {
            ["PUB", subject, .., all] => (subject, "0", all),
            ["HPUB", subject, .., head, all] => (subject, head, all),
            _ => continue,
        };
        let [head, all] = [head, all].map(|length| length.parse::<usize>().unwrap());
        let mut bytes = vec![0; all + 2];
        connection.read_exact(&mut bytes).await?;
        let (head, body) = (String::from_utf8_lossy(&bytes[..head]), &bytes[head..all]);
        let answer =
            log::with(|log| STREAM.with_borrow_mut(|stream| stream.answer(log, subject, &head, body)));
        connection.write_all(&answer).await?;
    }
    Ok(())
}

#[test]
#[ignore = "slow: one run for each of many breaches"]
fn each_breach_of_nats_is_caught() {
    PRODUCT.assert_breaches_are_caught();
    ORDER.assert_breaches_are_caught();
}

#[test]
fn purges_and_limits_that_work_break_no_rule() {
    for name in ["purge-does-nothing", "ignores-max-messages", "ignores-max-per-subject"] {
        PRODUCT.assert_holds(name, NONE);
    }
}

#[test]
fn a_message_that_an_unanswered_pull_has_taken_may_come_late_and_leaves_the_order_undecided() {
    let (finding, _) = ORDER.run("takes-a-delivery-back", &ORDER.plan(NONE, 0));
    assert_eq!(finding.verdict, invariants::Verdict::Undecided, "{finding:#?}");
    assert!(finding.because.unwrap().starts_with("1 message came out of order"));
}

#[test]
fn batches_that_are_all_refused_are_named_as_not_tested() {
    let remark = PRODUCT.assert_holds(NONE, "refuses-batches");
    assert!(remark.contains("not judged: stored batches"), "{remark}");
}
