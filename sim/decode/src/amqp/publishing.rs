//! The frames that log in, and publish one persistent message with a confirm.

use super::HEADER;
use super::properties::NAMES;
use crate::broker::Content;
use crate::input::Fields;
use crate::publish::counted;

/// The least size of frames that brokers accept.
const FRAME: usize = 8192;
const START_OK: &[u8] = b"\0\x0a\0\x0b";
const OPEN: &[u8] = b"\0\x0a\0\x28";

pub(crate) fn publishing(opening: &[u8], exchange: &str, key: &str, content: &Content) -> Vec<u8> {
    let frame = |kind: u8, channel: u8, parts: &[&[u8]]| {
        [&[kind, 0, channel], &counted(4, &parts.concat())[..], b"\xce"].concat()
    };
    let said = |method: &[u8], default: &[u8]| {
        let mut rest = Fields(opening.get(HEADER.len()..).unwrap_or_default());
        let mut frames = std::iter::from_fn(|| {
            let (_, fields, _) = (rest.bytes(3).ok()?, rest.counted(4).ok()?, rest.byte().ok()?);
            Some(fields)
        });
        frame(1, 0, &[method, frames.find_map(|fields| fields.strip_prefix(method)).unwrap_or(default)])
    };
    let [exchange, key] = [exchange, key].map(|name| counted(1, name.as_bytes()));
    let frames = [
        HEADER.to_vec(),
        said(START_OK, b"\0\0\0\0\x05PLAIN\0\0\0\x0c\0guest\0guest\x05en_US"),
        // `tune-ok`: one channel, and no heartbeats.
        frame(1, 0, &[b"\0\x0a\0\x1f\0\x01", &(FRAME as u32).to_be_bytes(), b"\0\0"]),
        said(OPEN, b"\x01/\0\0"),
        // `channel.open`, `confirm.select`, and a mandatory `basic.publish`.
        frame(1, 1, &[b"\0\x14\0\x0a\0"]),
        frame(1, 1, &[b"\0\x55\0\x0a\0"]),
        frame(1, 1, &[b"\0\x3c\0\x28\0\0", &exchange, &key, b"\x01"]),
        frame(2, 1, &[b"\0\x3c\0\0", &(content.payload.len() as u64).to_be_bytes(), &properties(content)]),
    ];
    frames
        .into_iter()
        .chain(content.payload.chunks(FRAME - 8).map(|part| frame(3, 1, &[part])))
        .flatten()
        .collect()
}

/// A header with a property's name becomes that property. All others are sent as texts.
fn properties(content: &Content) -> Vec<u8> {
    let (mut flags, mut bytes) = (0_u16, Vec::new());
    for (index, name) in (0..).zip(NAMES) {
        let field = match name {
            "headers" => {
                let others = content.headers.iter().filter(|(name, _)| !NAMES.contains(&name.as_str()));
                let entries = others
                    .map(|(name, value)| [counted(1, name.as_bytes()), b"S".to_vec(), counted(4, value)]);
                Some(counted(4, &Vec::from_iter(entries.flatten().flatten())))
            }
            "delivery_mode" => Some(vec![2]),
            "priority" | "timestamp" => None,
            _ => content.headers.iter().find(|(own, _)| own == name).map(|(_, value)| counted(1, value)),
        };
        flags |= u16::from(field.is_some()) << (15 - index);
        bytes.extend(field.unwrap_or_default());
    }
    [&flags.to_be_bytes()[..], &bytes].concat()
}
