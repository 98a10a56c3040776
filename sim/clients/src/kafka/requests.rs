//! The requests of Kafka's protocol, each in one version that brokers have from 2.4 on: <https://kafka.apache.org/protocol>.
//! All are about one partition of the clients' topic.

mod sasl;

use super::records;
use crate::binary::{Reader, Writer};
use crate::settings::Endpoint;
use crate::wire::Wire;
use crate::{QUEUE, Trouble};
use sim::history::Ground;
use std::collections::BTreeMap;
use std::io::{self, ErrorKind};

/// A request's name, key and version.
#[derive(Clone, Copy)]
struct Api(&'static str, i16, i16);

const PRODUCE: Api = Api("Produce", 0, 3);
/// The first version that followers answer.
const FETCH: Api = Api("Fetch", 1, 11);
const LIST_OFFSETS: Api = Api("ListOffsets", 2, 1);
const METADATA: Api = Api("Metadata", 3, 4);
const SASL_HANDSHAKE: Api = Api("SaslHandshake", 17, 1);
const API_VERSIONS: Api = Api("ApiVersions", 18, 0);
const CREATE_TOPICS: Api = Api("CreateTopics", 19, 2);
const DELETE_RECORDS: Api = Api("DeleteRecords", 21, 0);
const INIT_PRODUCER_ID: Api = Api("InitProducerId", 22, 0);
const DESCRIBE_CONFIGS: Api = Api("DescribeConfigs", 32, 1);
const ELECT_LEADERS: Api = Api("ElectLeaders", 43, 1);
const REASSIGN: Api = Api("AlterPartitionReassignments", 45, 0);

pub(super) const OFFSET_OUT_OF_RANGE: i16 = 1;
const UNKNOWN_TOPIC: i16 = 3;
const ILLEGAL_SASL_STATE: i16 = 34;
pub(super) const TOPIC_EXISTS: i16 = 36;
/// The broker no longer knows where a producer was.
pub(super) const PRODUCER_FORGOTTEN: [i16; 2] = [45, 59];
/// How long a broker may wait for others.
const WAIT_MS: i32 = 5_000;

/// An answer, or the broker's error code.
pub(super) type Answer<T> = Result<Result<T, i16>, Trouble>;

/// What a broker knows of its cluster.
#[derive(Clone, Debug)]
pub(super) struct Metadata {
    pub(super) brokers: BTreeMap<i32, Endpoint>,
    pub(super) controller: i32,
    /// By number; empty if the topic doesn't exist.
    pub(super) partitions: BTreeMap<i32, Partition>,
}

#[derive(Clone, Debug)]
pub(super) struct Partition {
    pub(super) leader: i32,
    pub(super) replicas: Vec<i32>,
    pub(super) in_sync: Vec<i32>,
}

/// The answer to a fetch.
pub(super) struct Fetched {
    pub(super) records: Vec<(u64, String)>,
    /// The first offset that the replica has, and its high watermark, if it names them.
    pub(super) first: Option<u64>,
    pub(super) watermark: Option<u64>,
}

/// A connection to one broker.
#[derive(Debug)]
pub(super) struct Link {
    pub(super) wire: Wire,
    /// The versions of each request that it has.
    versions: BTreeMap<i16, (i16, i16)>,
}

/// The trouble that an error code means.
pub(super) fn trouble(code: i16) -> Trouble {
    let named = |name: &str| format!("Kafka's error {code}, {name}");
    match code {
        OFFSET_OUT_OF_RANGE => Trouble::unavailable(named("OFFSET_OUT_OF_RANGE")),
        UNKNOWN_TOPIC => Trouble::unavailable(named("UNKNOWN_TOPIC_OR_PARTITION")),
        5 => Trouble::unavailable(named("LEADER_NOT_AVAILABLE")),
        // A leader that is deposed while it waits has appended the message.
        6 => Trouble::unknown(named("NOT_LEADER_OR_FOLLOWER")),
        7 => Trouble::unknown(named("REQUEST_TIMED_OUT")),
        10 => Trouble::refused(413, named("MESSAGE_TOO_LARGE")),
        19 => Trouble::unavailable(named("NOT_ENOUGH_REPLICAS")),
        20 => Trouble::unknown(named("NOT_ENOUGH_REPLICAS_AFTER_APPEND")),
        29 | 31 => Trouble::refused(403, named("AUTHORIZATION_FAILED")),
        38 => Trouble::unavailable(named("INVALID_REPLICATION_FACTOR")),
        40 => Trouble::refused(400, named("INVALID_CONFIG")),
        44 => Trouble::refused(403, named("POLICY_VIOLATION")),
        56 => Trouble::unknown(named("KAFKA_STORAGE_ERROR")),
        _ => Trouble::unknown(format!("Kafka's error {code}")),
    }
}

/// Why a broker has refused a message, if it answers with this code only before it appends.
pub(super) fn ground(code: i16) -> Option<Ground> {
    match code {
        45 => Some(Ground::Sequence),
        // The record is corrupt, too large or invalid, too few replicas are in sync, or the producer isn't allowed or known.
        2 | 10 | 18 | 32 | 87 | 19 | 21 | 29 | 31 | 47 | 59 => Some(Ground::Other),
        _ => None,
    }
}

fn broken(error: io::Error) -> Trouble {
    if error.kind() == ErrorKind::Unsupported {
        Trouble::refused(501, error)
    } else {
        Trouble::unknown(error)
    }
}

/// The lists of one topic with one partition, up to that partition's fields.
fn about(writer: Writer, partition: i32) -> Writer {
    writer.count(1).short_text(QUEUE).count(1).i32(partition)
}

/// Skips the same in an answer.
fn skip_about(reader: &mut Reader) -> io::Result<()> {
    reader.count()?;
    reader.short_text()?;
    reader.take(8).map(drop)
}

fn unless<T>(code: i16, value: T) -> Result<T, i16> {
    if code == 0 { Ok(value) } else { Err(code) }
}

impl Link {
    pub(super) async fn open(endpoint: &Endpoint) -> Result<Self, Trouble> {
        let wire = Wire::connect(endpoint).await.map_err(Trouble::unavailable)?;
        let mut link = Self { wire, versions: BTreeMap::from([(API_VERSIONS.1, (0, 0))]) };
        let versions = link.ask(API_VERSIONS, Writer::default(), |reader| {
            reader.i16()?;
            reader.list(|reader| Ok((reader.i16()?, (reader.i16()?, reader.i16()?))))
        });
        link.versions = versions.await?.into_iter().collect();
        link.log_in().await?;
        Ok(link)
    }

    async fn send(&mut self, Api(name, key, version): Api, body: Writer) -> Result<(), Trouble> {
        if !self.versions.get(&key).is_some_and(|(least, most)| (least..=most).contains(&&version)) {
            return Err(Trouble::refused(
                501,
                format!("this broker lacks version {version} of the request {name}"),
            ));
        }
        let request = Writer::default().i16(key).i16(version).i32(0).short_text(QUEUE).bytes(&body.0);
        self.wire.send(request.frame()).await.map_err(Trouble::unknown)
    }

    async fn ask<T>(
        &mut self,
        api: Api,
        body: Writer,
        read: impl FnOnce(&mut Reader) -> io::Result<T>,
    ) -> Result<T, Trouble> {
        self.send(api, body).await?;
        let mut reader = Reader::frame(&mut self.wire).await.map_err(broken)?;
        // Only one request is open, so its number says nothing.
        reader.i32().and_then(|_| read(&mut reader)).map_err(broken)
    }

    /// Whether the listener wants a login, without which it closes connections in silence.
    pub(super) async fn needs_login(&mut self) -> bool {
        let answer = self.ask(SASL_HANDSHAKE, Writer::default().short_text("PLAIN"), Reader::i16).await;
        answer.is_ok_and(|code| code != ILLEGAL_SASL_STATE)
    }

    pub(super) async fn metadata(&mut self) -> Result<Metadata, Trouble> {
        self.ask(METADATA, Writer::default().count(1).short_text(QUEUE).i8(0), |reader| {
            reader.i32()?;
            let brokers = reader.list(|reader| {
                let (id, node, port, _rack) =
                    (reader.i32()?, reader.short_text()?, reader.i32()?, reader.short_text()?);
                Ok((id, Endpoint { node, port: u16::try_from(port).unwrap_or(0) }))
            })?;
            let (_cluster, controller) = (reader.short_text()?, reader.i32()?);
            // The number of topics, and the error, name and kind of the only one.
            let _topic = (reader.count()?, reader.i16()?, reader.short_text()?, reader.take(1)?);
            let partitions = reader.list(|reader| {
                let (_error, number, leader) = (reader.i16()?, reader.i32()?, reader.i32()?);
                let (replicas, in_sync) = (reader.list(Reader::i32)?, reader.list(Reader::i32)?);
                Ok((number, Partition { leader, replicas, in_sync }))
            })?;
            Ok(Metadata {
                brokers: brokers.into_iter().collect(),
                controller,
                partitions: partitions.into_iter().collect(),
            })
        })
        .await
    }

    pub(super) async fn create_topic(
        &mut self,
        partitions: i32,
        replicas: i16,
        configs: &[(&str, String)],
    ) -> Answer<()> {
        let topic = Writer::default().count(1).short_text(QUEUE).i32(partitions).i16(replicas).count(0);
        let add = |writer: Writer, (name, value): &(&str, String)| writer.short_text(name).short_text(value);
        let body = configs.iter().fold(topic.count(configs.len()), add).i32(WAIT_MS).i8(0);
        self.ask(CREATE_TOPICS, body, |reader| {
            reader.take(8)?;
            reader.short_text()?;
            Ok(unless(reader.i16()?, ()))
        })
        .await
    }

    /// The number that broker `id` has for the setting `name`, unless nobody has set it. Its default is 1.
    pub(super) async fn setting(&mut self, id: i32, name: &str) -> Answer<Option<usize>> {
        const BROKER: i8 = 4;
        /// A value comes from the broker's file, or was set for it later. Kafka writes its default for the whole cluster itself.
        const OF_THIS_BROKER: [u8; 2] = [4, 2];
        let body =
            Writer::default().count(1).i8(BROKER).short_text(&id.to_string()).count(1).short_text(name).i8(1);
        self.ask(DESCRIBE_CONFIGS, body, |reader| {
            let (_throttled, _count, code) = (reader.i32()?, reader.count()?, reader.i16()?);
            let _resource = (reader.short_text()?, reader.take(1)?[0], reader.short_text()?);
            let values = reader.list(|reader| {
                let (_name, value, _flags) = (reader.short_text()?, reader.short_text()?, reader.take(3)?[0]);
                let sources = reader
                    .list(|reader| Ok((reader.short_text()?, reader.short_text()?, reader.take(1)?[0]).2))?;
                let is_set = sources.iter().any(|source| OF_THIS_BROKER.contains(source));
                Ok(value.parse().ok().filter(|number| is_set || *number != 1))
            })?;
            Ok(unless(code, values.into_iter().flatten().next()))
        })
        .await
    }

    pub(super) async fn new_producer(&mut self) -> Answer<records::Producer> {
        self.ask(INIT_PRODUCER_ID, Writer::default().i16(-1).i32(WAIT_MS), |reader| {
            let (_throttled, code, id, epoch) = (reader.i32()?, reader.i16()?, reader.i64()?, reader.i16()?);
            Ok(unless(code, records::Producer { id, epoch, sequence: 0 }))
        })
        .await
    }

    /// The offset of `batch`. With `acks` of 0 there is no answer, and so no offset.
    pub(super) async fn produce(&mut self, partition: i32, acks: i16, batch: &[u8]) -> Answer<Option<u64>> {
        let body = about(Writer::default().i16(-1).i16(acks).i32(WAIT_MS), partition).block(batch);
        if acks == 0 {
            return self.send(PRODUCE, body).await.map(|()| Ok(None));
        }
        self.ask(PRODUCE, body, |reader| {
            skip_about(reader)?;
            Ok(unless(reader.i16()?, u64::try_from(reader.i64()?).ok()))
        })
        .await
    }

    /// The committed records from `offset` on, in about `bytes`.
    pub(super) async fn fetch(
        &mut self,
        partition: i32,
        offset: u64,
        bytes: i32,
        wait_ms: i32,
    ) -> Answer<Fetched> {
        // A consumer without a session, which waits for a single byte.
        let head =
            Writer::default().i32(-1).i32(wait_ms).i32(wait_ms.signum()).i32(bytes).i8(0).i32(0).i32(-1);
        let body = about(head, partition)
            .i32(-1)
            .i64(offset.cast_signed())
            .i64(-1)
            .i32(bytes)
            .count(0)
            .short_text("");
        self.ask(FETCH, body, |reader| {
            let (_throttled, code, _session) = (reader.i32()?, reader.i16()?, reader.i32()?);
            if code != 0 {
                return Ok(Err(code));
            }
            skip_about(reader)?;
            let code = reader.i16()?;
            let (watermark, _stable, first) = (reader.i64()?, reader.i64()?, reader.i64()?);
            let [watermark, first] = [watermark, first].map(|offset| u64::try_from(offset).ok());
            // The aborted transactions, and the preferred replica.
            reader.list(|reader| reader.take(16).map(drop))?;
            reader.i32()?;
            let mut records = records::parse(reader.block()?)?;
            records.retain(|(own, _)| *own >= offset);
            Ok(unless(code, Fetched { records, first, watermark }))
        })
        .await
    }

    /// The first offset that the partition has. Only its leader answers.
    pub(super) async fn first_offset(&mut self, partition: i32) -> Answer<u64> {
        const EARLIEST: i64 = -2;
        self.ask(LIST_OFFSETS, about(Writer::default().i32(-1), partition).i64(EARLIEST), |reader| {
            skip_about(reader)?;
            let (code, _time) = (reader.i16()?, reader.i64()?);
            Ok(unless(code, reader.position()?))
        })
        .await
    }

    /// Asks to delete all records before `offset`.
    pub(super) async fn delete_records(&mut self, partition: i32, offset: u64) -> Answer<()> {
        let body = about(Writer::default(), partition).i64(offset.cast_signed()).i32(WAIT_MS);
        self.ask(DELETE_RECORDS, body, |reader| {
            reader.i32()?;
            skip_about(reader)?;
            let (_first, code) = (reader.i64()?, reader.i16()?);
            Ok(unless(code, ()))
        })
        .await
    }

    /// Asks to make the first replica the leader.
    pub(super) async fn elect_preferred(&mut self, partition: i32) -> Result<(), Trouble> {
        self.ask(ELECT_LEADERS, about(Writer::default().i8(0), partition).i32(WAIT_MS), |_| Ok(())).await
    }

    pub(super) async fn reassign(&mut self, partition: i32, replicas: &[i32]) -> Answer<()> {
        // This request has compact lengths, which are one too high, and an empty list of tags after the head and each structure.
        let compact = |count: usize| i8::try_from(count + 1).unwrap_or(i8::MAX);
        let topic = Writer::default()
            .i8(0)
            .i32(WAIT_MS)
            .i8(compact(1))
            .i8(compact(QUEUE.len()))
            .bytes(QUEUE.as_bytes());
        let list = topic.i8(compact(1)).i32(partition).i8(compact(replicas.len()));
        let body = replicas.iter().fold(list, |writer, id| writer.i32(*id)).bytes(&[0; 3]);
        self.ask(REASSIGN, body, |reader| {
            reader.take(5)?;
            let code = reader.i16()?;
            if code != 0 {
                return Ok(Err(code));
            }
            // An empty message, the topic, and the partition's number.
            reader.take(QUEUE.len() + 8)?;
            Ok(unless(reader.i16()?, ()))
        })
        .await
    }
}
