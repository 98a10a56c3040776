//! A stream of Redis with one consumer group.

use crate::log::{self, Connection, Log};
use crate::{NONE, Product};
use std::io;
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _};

pub(crate) const PRODUCT: Product = Product {
    law: "delivery",
    settings: &[("workload.client", "redis-streams")],
    serve: |process, breach| {
        let is_last = process.node.name.ends_with('3');
        Box::pin(log::serve(6379, breach, move |connection| talk(connection, is_last)))
    },
    adapt: |_, _| {},
    breaches: &[
        ("invents-a-message", "message invented"),
        ("drops-a-message", "message lost"),
        ("loses-handled-messages", "message lost"),
        ("trims-waiting-messages", "message lost"),
        ("replica-lacks-a-message", "message lost on a replica"),
        ("stores-twice", "message stored twice"),
        ("forgets-a-delivery", "message not redelivered"),
        ("redelivers-late", "late"),
        ("replica-repairs-late", "late"),
    ],
};

pub(crate) const ORDER: Product =
    Product { law: "order", breaches: &[("swaps-deliveries", "message overtaken")], ..PRODUCT };

fn list(words: &[String]) -> String {
    let texts = words.iter().map(|word| format!("${}\r\n{word}\r\n", word.len()));
    format!("*{}\r\n{}", words.len(), String::from_iter(texts))
}

fn entry(position: u64, body: &[u8]) -> [String; 3] {
    [format!("{position}-0"), "body".to_owned(), String::from_utf8_lossy(body).into_owned()]
}

/// Clients read nested lists as flat ones.
fn answer(log: &mut Log, words: &[&str], is_last: bool, held: &mut Option<[String; 3]>) -> String {
    let delivery = |entry: [String; 3]| list(&[&["hogwash".to_owned()], &entry[..]].concat());
    match words {
        ["XADD", .., body] => {
            if log.has("trims-handled-messages") || log.has("loses-handled-messages") {
                log.trim();
            } else if log.once("trims-waiting-messages") {
                log.entries.clear();
            }
            list(&[format!("{}-0", log.append(body.as_bytes()))])
        }
        // A new message waits for the request that follows.
        ["XAUTOCLAIM", ..] => match log.deliver() {
            Some((position, true, body)) => delivery(entry(position, &body)),
            new => {
                *held = new.map(|(position, _, body)| entry(position, &body));
                list(&[])
            }
        },
        ["XREADGROUP", ..] => held.take().map_or_else(|| list(&[]), delivery),
        ["XACK", .., name] => {
            log.pending.remove(&name.trim_end_matches("-0").parse().unwrap());
            ":1\r\n".to_owned()
        }
        ["XRANGE", ..] => {
            let is_unrepaired = sim::time::Instant::now().as_nanos() < 50 * crate::SECOND_NS;
            let lacks =
                log.has("replica-lacks-a-message") || log.has("replica-repairs-late") && is_unrepaired;
            let entries = log.entries.iter().filter(|(position, _)| !(is_last && lacks && **position == 20));
            list(&Vec::from_iter(entries.flat_map(|(position, body)| entry(*position, body))))
        }
        ["XINFO", ..] => {
            let length = log.entries.len() as u64;
            let is_counted = log.has("trims-handled-messages") || log.has("trims-waiting-messages");
            let added = if is_counted { log.last } else { length };
            list(&["length", &length.to_string(), "entries-added", &added.to_string()].map(str::to_owned))
        }
        _ => "+OK\r\n".to_owned(),
    }
}

async fn talk(connection: Connection, is_last: bool) -> io::Result<()> {
    let (mut lines, mut held) = (connection.lines(), None);
    while let Some(head) = lines.next_line().await? {
        let mut words = Vec::new();
        for _ in 0..head[1..].parse().unwrap() {
            lines.next_line().await?;
            words.extend(lines.next_line().await?);
        }
        let words = Vec::from_iter(words.iter().map(String::as_str));
        let answer = log::with(|log| answer(log, &words, is_last, &mut held));
        lines.get_mut().write_all(answer.as_bytes()).await?;
    }
    Ok(())
}

#[test]
fn each_breach_of_a_stream_of_redis_is_caught() {
    PRODUCT.assert_breaches_are_caught();
    ORDER.assert_breaches_are_caught();
}

#[test]
fn a_stream_of_redis_may_be_trimmed_of_handled_messages() {
    PRODUCT.assert_holds(NONE, "trims-handled-messages");
}
