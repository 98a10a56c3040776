//! The requests that log in, and produce one record with `acks=all`.

use super::{METADATA, PRODUCE, SASL_HANDSHAKE};
use crate::broker::Content;
use crate::input::Fields;
use crate::publish::counted;

const SASL_AUTHENTICATE: i16 = 36;
const ONE: [u8; 4] = 1_u32.to_be_bytes();
const TIMEOUT_MS: u32 = 10_000;

pub(crate) fn publishing(
    opening: &[u8],
    topic: &str,
    partition: u32,
    content: &Content,
    time_ms: i64,
) -> Vec<u8> {
    let mut rest = Fields(opening);
    let is_login = |request: &&[u8]| {
        [SASL_HANDSHAKE, SASL_AUTHENTICATE].iter().any(|key| request.starts_with(&key.to_be_bytes()))
    };
    let login =
        std::iter::from_fn(|| rest.counted(4).ok()).filter(is_login).map(|request| counted(4, request));
    let request = |key: i16, version: i16, body: &[&[u8]]| {
        // No request of the login has this correlation ID.
        let correlation = (i32::MAX - 100 - i32::from(key)).to_be_bytes();
        let header: [&[u8]; 4] = [&key.to_be_bytes(), &version.to_be_bytes(), &correlation, b"\0\x07hogwash"];
        counted(4, &[header.concat(), body.concat()].concat())
    };
    let (topic, timeout) = (counted(2, topic.as_bytes()), TIMEOUT_MS.to_be_bytes());
    let records = counted(4, &batch(content, time_ms));
    let own = [
        // It may create the topic, as that of other producers does.
        request(METADATA, 4, &[&ONE, &topic, &[1]]),
        // No transactional ID, and all replicas.
        request(PRODUCE, 3, &[&[0xff; 4], &timeout, &ONE, &topic, &ONE, &partition.to_be_bytes(), &records]),
    ];
    login.chain(own).flatten().collect()
}

fn batch(Content { key, headers, payload }: &Content, time_ms: i64) -> Vec<u8> {
    let sized = |bytes: &[u8]| [&length(bytes.len())[..], bytes].concat();
    let pairs = headers.iter().flat_map(|(name, value)| [sized(name.as_bytes()), sized(value)]);
    // Attributes, and the differences of time and offset. A key of length -1 is none.
    let start = [vec![0; 3], key.as_deref().map_or(vec![1], sized), sized(payload), length(headers.len())];
    let record = sized(&Vec::from_iter(start.into_iter().chain(pairs).flatten()));
    // No attributes or further offsets. The producer is -1, which is none.
    let checked = [&[0; 6][..], &time_ms.to_be_bytes().repeat(2), &[0xff; 14], &ONE, &record].concat();
    let rest = [&b"\xff\xff\xff\xff\x02"[..], &crc32c(&checked).to_be_bytes(), &checked].concat();
    [vec![0; 8], counted(4, &rest)].concat()
}

/// In the zigzag encoding.
fn length(length: usize) -> Vec<u8> {
    let rests = std::iter::successors(Some(2 * length), |rest| Some(rest >> 7).filter(|rest| *rest > 0));
    rests.map(|rest| rest as u8 & 0x7f | u8::from(rest > 0x7f) << 7).collect()
}

/// Castagnoli's checksum, RFC 3720.
fn crc32c(bytes: &[u8]) -> u32 {
    let shift = |crc: u32, _| (crc >> 1) ^ (0x82f6_3b78 * (crc & 1));
    !bytes.iter().fold(!0, |crc, byte| (0..8).fold(crc ^ u32::from(*byte), shift))
}
