//! The bytes with which a client logs in to a broker and sends it one message. A [`Decoder`](crate::Decoder) reads the answer.

use crate::broker::{Content, Destination};
use crate::input::Fields;
use crate::{amqp, kafka};
use serde_json::{Map, Value};

/// All that the client says on a new connection. It needn't wait for the broker.
///
/// It repeats the login in `opening`, which is the start of what another client has said to that broker. That works
/// for passwords and tokens, but not for a challenge such as SCRAM. Only Kafka needs `partition` and the date.
pub fn conversation(
    opening: &[u8],
    to: &Destination,
    partition: u32,
    content: &Content,
    time_ms: i64,
) -> Vec<u8> {
    let job = &content.payload[..];
    let redis = |words: &[&[u8]]| [redis_login(opening), command(words)].concat();
    match to {
        Destination::Topic(topic) => kafka::publishing(opening, topic, partition, content, time_ms),
        Destination::Route { exchange, key } => amqp::publishing(opening, exchange, key, content),
        Destination::Subject(subject) => nats(opening, subject, content),
        Destination::Stream(key) => {
            let fields = content.headers.iter().flat_map(|(name, value)| [name.as_bytes(), value]);
            redis(&Vec::from_iter([&b"XADD"[..], key.as_bytes(), b"*"].into_iter().chain(fields)))
        }
        Destination::List(key) => redis(&[b"LPUSH", key.as_bytes(), job]),
        Destination::Channel(name) => redis(&[b"PUBLISH", name.as_bytes(), job]),
    }
}

fn command(words: &[&[u8]]) -> Vec<u8> {
    let bulk = |word: &&[u8]| [format!("${}\r\n", word.len()).as_bytes(), word, b"\r\n"].concat();
    format!("*{}\r\n", words.len()).bytes().chain(words.iter().flat_map(bulk)).collect()
}

/// The commands in `opening` that log in and choose a database.
fn redis_login(opening: &[u8]) -> Vec<u8> {
    fn number(rest: &mut Fields<'_>) -> Option<usize> {
        let line = rest.bytes(rest.0.iter().position(|byte| *byte == b'\n')? + 1).ok()?;
        std::str::from_utf8(&line[1..]).ok()?.trim().parse().ok()
    }
    fn word<'a>(rest: &mut Fields<'a>) -> Option<&'a [u8]> {
        let length = number(rest)?;
        rest.bytes(length.checked_add(2)?).ok()?.get(..length)
    }
    let mut rest = Fields(opening);
    let commands =
        std::iter::from_fn(|| (0..number(&mut rest)?).map(|_| word(&mut rest)).collect::<Option<Vec<_>>>());
    let is_login = |words: &Vec<&[u8]>| {
        let name = words.first().map(|name| name.to_ascii_uppercase()).unwrap_or_default();
        matches!(&name[..], b"AUTH" | b"HELLO" | b"SELECT")
    };
    commands.filter(is_login).flat_map(|words| command(&words)).collect()
}

/// It asks for an answer, which a stream gives, and a plain subscriber needn't.
fn nats(opening: &[u8], subject: &str, content: &Content) -> Vec<u8> {
    const INBOX: &str = "_INBOX.hogwash";
    let line = opening.split(|byte| *byte == b'\n').next().and_then(|line| line.strip_prefix(b"CONNECT "));
    let mut options: Map<String, Value> =
        line.and_then(|json| serde_json::from_slice(json).ok()).unwrap_or_default();
    let own = [("verbose", false), ("headers", true), ("no_responders", true)];
    options.extend(own.map(|(name, is_on)| (name.to_owned(), is_on.into())));
    let lines =
        content.headers.iter().flat_map(|(name, value)| [name.as_bytes(), b": ", value, b"\r\n"].concat());
    let header = Vec::from_iter(b"NATS/1.0\r\n".iter().copied().chain(lines).chain(*b"\r\n"));
    let (options, lengths) =
        (Value::Object(options), format!("{} {}", header.len(), header.len() + content.payload.len()));
    let head = format!("CONNECT {options}\r\nSUB {INBOX} 1\r\nHPUB {subject} {INBOX} {lengths}\r\n");
    [head.as_bytes(), &header, &content.payload, b"\r\n"].concat()
}

/// `bytes` after their big-endian length of `width` bytes. What doesn't fit is cut off.
pub(crate) fn counted(width: usize, bytes: &[u8]) -> Vec<u8> {
    let length = (bytes.len() as u64).min((1 << (8 * width)) - 1);
    [&length.to_be_bytes()[8 - width..], &bytes[..length as usize]].concat()
}
