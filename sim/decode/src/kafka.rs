//! Kafka: <https://kafka.apache.org/protocol>. Each partition's records and each commit are a call, as is any other request.
//!
//! The crate `kafka-protocol` isn't used: it has 100 000 lines to compile, and reserves memory for any length that it reads.

mod consuming;
mod fields;
mod producing;
mod publishing;
mod records;

pub(crate) use publishing::publishing;

use crate::broker::Place;
use crate::context::remember;
use crate::input::{Fields, Input};
use crate::text::{MAX_TEXT, lossy};
use crate::{Call, Protocol, Reply, Side, Undecodable, Verb, pattern};
use crate::{Codec, MALFORMED, MAX_BATCH, MAX_PENDING, Output, Step, Stop, TOO_LONG};
use consuming::{Commit, Positions};
use fields::{Body, Partition};
use producing::{Batches, Ending, Transaction};
use records::Records;
use std::collections::BTreeMap;

const PRODUCE: i16 = 0;
const FETCH: i16 = 1;
const METADATA: i16 = 3;
const OFFSET_COMMIT: i16 = 8;
const SASL_HANDSHAKE: i16 = 17;
const API_VERSIONS: i16 = 18;
const INIT_PRODUCER_ID: i16 = 22;
const END_TXN: i16 = 26;
const TXN_OFFSET_COMMIT: i16 = 28;
const SHARE_FETCH: i16 = 78;

/// The requests whose bodies are read: each one's key, its first flexible version, and the last version that is known.
const READ: [(i16, i16, i16); 7] = [
    (PRODUCE, 9, 13),
    (FETCH, 12, 18),
    (METADATA, 9, 13),
    (OFFSET_COMMIT, 8, 10),
    (INIT_PRODUCER_ID, 2, 6),
    (END_TXN, 3, 5),
    (TXN_OFFSET_COMMIT, 3, 6),
];
/// The names of the first requests, by key.
const NAMES: &str = "Produce Fetch ListOffsets Metadata LeaderAndIsr StopReplica UpdateMetadata ControlledShutdown \
    OffsetCommit OffsetFetch FindCoordinator JoinGroup Heartbeat LeaveGroup SyncGroup DescribeGroups ListGroups \
    SaslHandshake ApiVersions CreateTopics DeleteTopics DeleteRecords InitProducerId OffsetForLeaderEpoch \
    AddPartitionsToTxn AddOffsetsToTxn EndTxn WriteTxnMarkers TxnOffsetCommit";

/// What the connections to a cluster have told.
#[derive(Default)]
pub(crate) struct Cluster {
    /// Names by ID.
    topics: BTreeMap<Vec<u8>, String>,
    /// By transactional ID.
    transactions: BTreeMap<String, Transaction>,
    /// The last offset that each group has committed.
    offsets: BTreeMap<(String, Partition), u64>,
}

/// What the answer to a request will tell.
enum Awaited {
    Nothing,
    Topics,
    Batches(Batches),
    Records(Positions),
    Commit(Commit),
    Ending(Ending),
}

struct Pending {
    key: i16,
    version: i16,
    /// Unless its partitions are the calls.
    call: Option<u64>,
    awaited: Awaited,
}

#[derive(Default)]
pub(crate) struct Kafka {
    /// By correlation ID.
    pending: BTreeMap<u64, Pending>,
    positions: Positions,
    /// After the oldest form of `SaslHandshake`, the login comes in frames without a header.
    is_logging_in: bool,
}

impl Codec for Kafka {
    fn recognises(from: Side, opening: &[u8]) -> Option<bool> {
        if from == Side::Server || *opening.first()? != 0 {
            return Some(false);
        }
        let mut fields = Fields(opening);
        let [size, key, version, _, length] = [4, 2, 2, 4, 2].map(|bytes| fields.signed(bytes).ok());
        let (size, key, version, length) = (size?, key?, version?, length?);
        // ZooKeeper's first packet looks like the oldest `Produce` of a client without a name.
        let is_named = length > 0 || key == i64::from(API_VERSIONS) || key == i64::from(METADATA);
        if !is_plausible(key, version) || !(-1..=size - 10).contains(&length) || !is_named {
            return Some(false);
        }
        let name = fields.bytes(length.clamp(0, 8) as usize).ok()?;
        Some(!name.iter().any(u8::is_ascii_control))
    }

    fn client(&mut self, input: &mut Input, out: &mut Output) -> Step {
        let mut fields = frame(input)?;
        let header = (fields.signed(2), fields.signed(2));
        let (key, version) = match header {
            (Ok(key), Ok(version)) if is_plausible(key, version) => (key as i16, version as i16),
            _ => return if self.is_logging_in { Ok(()) } else { Err(MALFORMED) },
        };
        self.is_logging_in = (key, version) == (SASL_HANDSHAKE, 0);
        let (correlation, client) = (fields.big_endian(4)?, fields.signed(2)?);
        fields.bytes(client.max(0) as usize)?;
        let Some((call, awaited)) = request(key, &mut body(key, version, fields)?, out)? else {
            return Ok(());
        };
        if self.pending.len() >= MAX_PENDING {
            return Err(TOO_LONG);
        }
        let call = call.map(|call| out.call(call));
        self.pending.insert(correlation, Pending { key, version, call, awaited });
        Ok(())
    }

    fn server(&mut self, input: &mut Input, out: &mut Output) -> Step {
        let mut fields = frame(input)?;
        let pending = fields.big_endian(4).ok().and_then(|correlation| self.pending.remove(&correlation));
        let Some(Pending { key, version, call, awaited }) = pending else { return Ok(()) };
        let (body, mut error, mut text) = (&mut body(key, version, fields)?, None, String::new());
        match awaited {
            Awaited::Nothing => {}
            Awaited::Topics => topics(body, out)?,
            Awaited::Batches(batches) => producing::produced(body, batches, out)?,
            Awaited::Records(positions) => {
                positions.into_iter().for_each(|(key, offset)| remember(&mut self.positions, key, offset));
                text = format!("{} records", consuming::fetched(body, &self.positions, out)?);
            }
            Awaited::Commit(commit) => consuming::committed(body, commit, out)?,
            Awaited::Ending(ending) => error = producing::ended(body, ending, out)?,
        }
        if let Some(call) = call {
            out.reply(error.map_or_else(|| Reply::ok(call, false, text), |error| Reply::error(call, error)));
        }
        Ok(())
    }
}

fn is_plausible(key: i64, version: i64) -> bool {
    (0..128).contains(&key) && (0..32).contains(&version)
}

fn frame(input: &mut Input) -> Step<Fields<'_>> {
    let length = 4 + u32::from_be_bytes(input.peek()?) as usize;
    if length > MAX_BATCH {
        return Err(TOO_LONG);
    }
    Ok(Fields(&input.frame(length, length)?[4..]))
}

/// What follows the fixed fields of a header.
fn body(key: i16, version: i16, fields: Fields<'_>) -> Step<Body<'_>> {
    let known = READ.iter().find(|(known, ..)| *known == key);
    // The messages of a newer version or of a share group would pass unseen.
    if key == SHARE_FETCH || known.is_some_and(|(.., last)| version > *last) {
        return Err(Stop::Failed(Undecodable::Unknown));
    }
    let mut body =
        Body { fields, version, is_flexible: known.is_some_and(|(_, first, _)| version >= *first) };
    body.tagged(0)?;
    Ok(body)
}

/// Takes a request that has an answer. Returns its call, unless its partitions are the calls.
fn request(key: i16, body: &mut Body<'_>, out: &mut Output) -> Step<Option<(Option<Call>, Awaited)>> {
    let plain =
        |verb, action: &str| Some(Call::new(Protocol::Kafka, verb, action, String::new(), String::new()));
    let awaited = match key {
        PRODUCE => return Ok(producing::produce(body, out)?.map(|batches| (None, Awaited::Batches(batches)))),
        FETCH => consuming::fetch(body, out)?.map_or(Awaited::Nothing, Awaited::Records),
        METADATA if body.version >= 10 => Awaited::Topics,
        OFFSET_COMMIT | TXN_OFFSET_COMMIT => match consuming::commit(body, key == TXN_OFFSET_COMMIT, out)? {
            commit if commit.moved.is_empty() => Awaited::Nothing,
            commit => return Ok(Some((None, Awaited::Commit(commit)))),
        },
        INIT_PRODUCER_ID => Awaited::Ending(producing::begin_anew(body, out)?),
        END_TXN => match producing::end(body, out)? {
            // Its records went over other connections, so it is a write of its own.
            (ending, true) => return Ok(Some((plain(Verb::Write, "commit"), Awaited::Ending(ending)))),
            (ending, false) => Awaited::Ending(ending),
        },
        _ => Awaited::Nothing,
    };
    let name = NAMES.split(' ').nth(key as usize).map_or_else(|| format!("request {key}"), str::to_owned);
    Ok(Some((plain(Verb::Other, &name), awaited)))
}

/// Learns the IDs of topics from the answer to a `Metadata`.
fn topics(body: &mut Body<'_>, out: &Output) -> Step {
    body.skip(4)?;
    body.each(|broker| {
        let (_id, _host, _port, _rack) = (broker.skip(4)?, broker.text()?, broker.skip(4)?, broker.text()?);
        Ok(())
    })?;
    let (_cluster, _controller) = (body.text()?, body.skip(4)?);
    body.each(|topic| {
        let (_error, name, id) = (topic.skip(2)?, topic.text()?, topic.fields.bytes(16)?);
        if !name.is_empty() {
            remember(&mut out.context.shared().kafka.topics, id.to_vec(), name);
        }
        topic.skip(1)?;
        topic.each(|partition| {
            partition.skip(14).and_then(|()| (0..3).try_for_each(|_| partition.skip_numbers()))
        })?;
        topic.skip(4)
    })
}

/// Whether Kafka keeps its own state in the topic. That of the cluster's metadata has the ID 1.
fn is_internal(topic: &str) -> bool {
    topic.starts_with("__") || topic == "00000000000000000000000000000001"
}

fn place((topic, partition): &Partition, offset: u64) -> Place {
    Place { log: topic.clone(), partition: Some(*partition), offset, sequence: None }
}

/// A call whose text has the keys and payloads of `records`.
fn call(verb: Verb, action: &str, topic: &str, records: &Records) -> Call {
    let mut text = topic.to_owned();
    for part in records.all.iter().flat_map(|(_, content)| content.key.iter().chain([&content.payload])) {
        if text.len() >= MAX_TEXT {
            break;
        }
        text.extend([" ", &lossy(part)]);
    }
    Call::new(Protocol::Kafka, verb, action, pattern(topic), text)
}

fn error(code: i64) -> Option<String> {
    let name = match code {
        0 => return None,
        2 => "CORRUPT_MESSAGE",
        3 => "UNKNOWN_TOPIC_OR_PARTITION",
        6 => "NOT_LEADER_OR_FOLLOWER",
        7 => "REQUEST_TIMED_OUT",
        10 => "MESSAGE_TOO_LARGE",
        14 => "COORDINATOR_LOAD_IN_PROGRESS",
        15 => "COORDINATOR_NOT_AVAILABLE",
        16 => "NOT_COORDINATOR",
        19 => "NOT_ENOUGH_REPLICAS",
        20 => "NOT_ENOUGH_REPLICAS_AFTER_APPEND",
        22 => "ILLEGAL_GENERATION",
        25 => "UNKNOWN_MEMBER_ID",
        27 => "REBALANCE_IN_PROGRESS",
        29 => "TOPIC_AUTHORIZATION_FAILED",
        45 => "OUT_OF_ORDER_SEQUENCE_NUMBER",
        47 => "INVALID_PRODUCER_EPOCH",
        51 => "CONCURRENT_TRANSACTIONS",
        56 => "KAFKA_STORAGE_ERROR",
        87 => "INVALID_RECORD",
        90 => "PRODUCER_FENCED",
        100 => "UNKNOWN_TOPIC_ID",
        _ => return Some(format!("error {code}")),
    };
    Some(name.to_owned())
}
