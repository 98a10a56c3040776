//! One partition of Kafka on three brokers, of which the first leads.

use crate::log::{self, Connection, Log};
use crate::{NONE, Product};
use bytes::{Buf as _, BufMut as _};
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::io;
use std::time::Duration;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

pub(crate) const PRODUCT: Product = Product {
    law: "delivery",
    settings: &[
        ("workload.client", "kafka"),
        ("workload.operations", "acks-0 acks-1 reread follow"),
        ("workload.options", "idempotent"),
    ],
    serve: |process, breach| {
        let is_last = process.node.name.ends_with('3');
        Box::pin(log::serve(9092, breach, move |connection| talk(connection, is_last)))
    },
    adapt: |plan, breach| {
        let mut set =
            |name: &str, value: &str| plan.settings.insert(format!("workload.{name}"), value.to_owned());
        if breach.starts_with("deletion-") {
            set("operations", "delete-records");
            plan.workload.rate_per_s = 100.0;
        } else if ["fills-an-old-gap", "replica-has-an-extra-copy"].contains(&breach) {
            // A reader would find the gap first, and an idempotent producer may add no copy.
            set("operations", "");
            set("options", "");
            set("consumer-lag", "20s");
        }
    },
    breaches: &[
        ("stores-a-refused-message", "aborted message read"),
        ("drops-a-message", "message lost"),
        ("deletion-takes-more", "message lost"),
        ("replica-lacks-a-message", "message lost on a replica"),
        ("reuses-an-offset", "position changes its message"),
        ("deletion-does-nothing", "removed message returns"),
        ("retry-adds-a-copy", "message stored twice"),
        ("replica-has-an-extra-copy", "replicas of a log differ"),
        ("fetch-skips-a-record", "read skips a message"),
        ("fills-an-old-gap", "log reordered"),
        ("watermark-is-ahead", "high watermark too high"),
        ("watermark-is-behind", "high watermark too low"),
        ("says-out-of-range", "read denies a message"),
        ("names-a-late-first-offset", "read denies a message"),
        ("refuses-a-right-sequence", "message refused without reason"),
    ],
};

const NOT_ENOUGH_REPLICAS: i16 = 19;
const TIMED_OUT: i16 = 7;
const OUT_OF_ORDER: i16 = 45;

#[derive(Default)]
struct Topic {
    is_made: bool,
    first: u64,
    producers: i64,
    /// By producer and sequence, the offset.
    offsets: BTreeMap<Vec<u8>, u64>,
    /// A position without a message.
    gap: Option<u64>,
    /// The copy of a retried message that only the last broker has.
    extra: Option<(u64, Vec<u8>)>,
}

thread_local! {
    /// Each world has its own thread.
    static TOPIC: RefCell<Topic> = RefCell::default();
}

fn put_text(answer: &mut Vec<u8>, text: &str) {
    answer.put_u16(text.len().try_into().unwrap());
    answer.put(text.as_bytes());
}

fn put_numbers(answer: &mut Vec<u8>, numbers: &[i32]) {
    numbers.iter().for_each(|number| answer.put_i32(*number));
}

/// The lists of one topic with one partition, up to that partition's fields. They are the same in requests.
const ABOUT: &[u8] = b"\0\0\0\x01\0\x07hogwash\0\0\0\x01\0\0\0\0";

impl Topic {
    fn metadata(&self, answer: &mut Vec<u8>) {
        put_numbers(answer, &[0, 3]);
        for id in 1..=3 {
            answer.put_i32(id);
            put_text(answer, &format!("server-{id}"));
            answer.put_i32(9092);
            put_text(answer, "");
        }
        put_text(answer, "cluster");
        put_numbers(answer, &[1, 1]);
        answer.put(&b"\0\0\0\x07hogwash\0"[..]);
        answer.put_i32(self.is_made.into());
        answer.put_i16(0);
        put_numbers(answer, &[0, 1, 3, 1, 2, 3, 3, 1, 2, 3]);
    }

    fn produce(&mut self, log: &mut Log, batch: &[u8], acks: i16) -> Result<u64, i16> {
        let name = Some(batch[43..57].to_vec()).filter(|name| name[0] != 0xFF);
        if let Some(offset) = name.as_ref().and_then(|name| self.offsets.get(name)) {
            return Ok(if log.has("retry-adds-a-copy") { log.append(batch) } else { *offset });
        } else if name.is_some() && log.once("refuses-a-right-sequence") {
            return Err(OUT_OF_ORDER);
        } else if acks == 1 && log.once("stores-a-refused-message") {
            log.append(batch);
            return Err(NOT_ENOUGH_REPLICAS);
        } else if log.once("replica-has-an-extra-copy") {
            log.last += 1;
            self.extra = Some((log.last, batch.to_vec()));
            return Err(TIMED_OUT);
        }
        let offset = match self.gap.take_if(|gap| *gap + 10 < log.last) {
            Some(gap) => {
                log.entries.insert(gap, batch.to_vec());
                gap
            }
            None => {
                if log.once("fills-an-old-gap") {
                    log.last += 1;
                    self.gap = Some(log.last);
                }
                log.append(batch)
            }
        };
        self.offsets.extend(name.map(|name| (name, offset)));
        // Some answers are timeouts, so that clients retry.
        match offset % 20 {
            19 => Err(TIMED_OUT),
            _ if acks == -1 && log.once("reuses-an-offset") => Ok(offset - 1),
            _ => Ok(offset),
        }
    }

    fn fetch(&self, log: &Log, offset: u64, is_last: bool, answer: &mut Vec<u8>) {
        let is_final = sim::fault::are_over();
        let has = |breach| log.has(breach) && !is_final;
        let is_out = offset < self.first || offset > log.last + 1 || has("says-out-of-range");
        let mut entries = BTreeMap::from_iter(log.entries.range(offset..).filter(|_| !is_out));
        if is_last && is_final {
            entries.retain(|at, _| !log.has("replica-lacks-a-message") || **at / 5 != 4);
            entries.extend(self.extra.iter().filter(|(at, _)| *at >= offset).map(|(at, batch)| (at, batch)));
        } else if is_last && has("fetch-skips-a-record") {
            entries.remove(&(offset + 1));
        }
        let ahead = if has("watermark-is-ahead") { 5 } else { 0 };
        let watermark = if has("watermark-is-behind") { log.last / 2 } else { log.last + 1 + ahead };
        answer.put(&[0; 10][..]);
        answer.put(ABOUT);
        answer.put_i16(is_out.into());
        for number in [watermark, watermark, if has("names-a-late-first-offset") { 20 } else { self.first }] {
            answer.put_u64(number);
        }
        let records = Vec::from_iter(
            entries.into_iter().flat_map(|(at, batch)| [&at.to_be_bytes(), &batch[8..]].concat()),
        );
        put_numbers(answer, &[0, -1, records.len().try_into().unwrap()]);
        answer.extend(records);
    }

    /// The answer to a request with this `key`, if it gets one.
    fn answer(&mut self, log: &mut Log, key: i16, mut body: &[u8], is_last: bool) -> Option<Vec<u8>> {
        let mut answer = Vec::new();
        match key {
            0 => {
                let acks = (&body[2..]).get_i16();
                let offset = self.produce(log, &body[12 + ABOUT.len()..], acks);
                answer.put((acks != 0).then_some(ABOUT)?);
                answer.put_i16(offset.err().unwrap_or(0));
                answer.put_u64(offset.unwrap_or(u64::MAX));
            }
            1 => self.fetch(log, (&body[29 + ABOUT.len()..]).get_u64(), is_last, &mut answer),
            2 => answer = [ABOUT, &[0; 10], &self.first.to_be_bytes()].concat(),
            3 => self.metadata(&mut answer),
            18 => {
                answer.put(&[0, 0, 0, 0, 0, 50][..]);
                (0..50).for_each(|key| answer.put(&[0, key, 0, 0, 0, 20][..]));
            }
            19 => (self.is_made, answer) = (true, vec![0; 12]),
            21 => {
                body.advance(ABOUT.len());
                if !log.has("deletion-does-nothing") {
                    self.first =
                        self.first.max(body.get_u64() + if log.has("deletion-takes-more") { 10 } else { 0 });
                    log.entries.retain(|offset, _| *offset >= self.first);
                }
                answer = [&[0; 4], ABOUT, &[0; 10]].concat();
            }
            22 => {
                self.producers += 1;
                answer = [&[0; 6][..], &self.producers.to_be_bytes(), &[0; 2]].concat();
            }
            32 => {
                answer.put(&[0, 0, 0, 0, 0, 0, 0, 1, 0, 0, 0, 0, 4, 0, 0, 0, 0, 0, 1, 0, 0][..]);
                put_text(&mut answer, if log.breach == "has-own-settings" { "2" } else { "1" });
                answer.put(&[0; 7][..]);
            }
            _ => panic!("the request {key} is unknown"),
        }
        Some(answer)
    }
}

async fn talk(mut connection: Connection, is_last: bool) -> io::Result<()> {
    loop {
        let mut request = vec![0; connection.read_u32().await? as usize];
        connection.read_exact(&mut request).await?;
        // The header ends with the client's name, which is that of the topic.
        let (key, body) = ((&request[..]).get_i16(), &request[17..]);
        if key == 1 && (&body[4..]).get_i32() > 0 {
            sim::time::sleep(Duration::from_millis(200)).await;
        }
        if let Some(answer) =
            log::with(|log| TOPIC.with_borrow_mut(|topic| topic.answer(log, key, body, is_last)))
        {
            let length = u32::try_from(answer.len() + 4).unwrap();
            connection.write_all(&[&length.to_be_bytes()[..], &[0; 4], &answer].concat()).await?;
        }
    }
}

#[test]
#[ignore = "slow: one run for each of many breaches"]
fn each_breach_of_kafka_is_caught() {
    PRODUCT.assert_breaches_are_caught();
    PRODUCT.assert_holds("deletion-does-nothing", NONE);
}

#[test]
fn the_replication_of_the_topic_is_named_only_where_the_brokers_set_none() {
    let chosen = PRODUCT.assert_holds(NONE, NONE);
    assert!(
        chosen
            .contains("`default.replication.factor`, since the brokers name none, and hogwash's topic has 3"),
        "{chosen}"
    );
    assert!(
        chosen.contains("`min.insync.replicas`, since the brokers name none, and hogwash's topic has 2"),
        "{chosen}"
    );
    assert!(!PRODUCT.assert_holds(NONE, "has-own-settings").contains("not judged"));
}
