//! Undoes the `content-encoding` of a body, and the compression of MongoDB's and Kafka's messages.

use crate::MAX_KEPT;
use flate2::read::{DeflateDecoder, MultiGzDecoder, ZlibDecoder};
use std::io::Read;

/// The start of what `body` stands for. `None` if it isn't compressed in a known way.
pub(crate) fn expanded(encoding: &str, body: &[u8]) -> Option<Vec<u8>> {
    inflated(encoding, body, MAX_KEPT)
}

/// The same, up to `most` bytes.
pub(crate) fn inflated(encoding: &str, body: &[u8], most: usize) -> Option<Vec<u8>> {
    let reader: Box<dyn Read + '_> = match encoding.trim().to_ascii_lowercase().as_str() {
        "gzip" | "x-gzip" => Box::new(MultiGzDecoder::new(body)),
        "deflate" if body.first()? & 0x0F == 8 => Box::new(ZlibDecoder::new(body)),
        // Some servers leave out the header.
        "deflate" => Box::new(DeflateDecoder::new(body)),
        "lz4" => Box::new(lz4_flex::frame::FrameDecoder::new(body)),
        "zstd" => Box::new(ruzstd::decoding::StreamingDecoder::new(body).ok()?),
        _ => return None,
    };
    let mut plain = Vec::new();
    // A body that was cut has no end.
    let read = reader.take(most as u64).read_to_end(&mut plain);
    (read.is_ok() || !plain.is_empty()).then_some(plain)
}

/// The start of what a block of Snappy stands for, up to about `most` bytes.
pub(crate) fn unsnapped(block: &[u8], most: usize) -> Option<Vec<u8>> {
    // It begins with its length.
    let (mut rest, mut plain) = (&block[block.iter().position(|byte| *byte < 0x80)? + 1..], Vec::new());
    while plain.len() < most && add_element(&mut rest, &mut plain).is_some() {}
    (!plain.is_empty()).then_some(plain)
}

/// Takes a literal, or a copy of earlier bytes.
fn add_element(rest: &mut &[u8], plain: &mut Vec<u8>) -> Option<()> {
    let mut number = |length: usize| {
        Some(rest.split_off(..length)?.iter().rfold(0, |sum, byte| sum << 8 | usize::from(*byte)))
    };
    let tag = number(1)?;
    let (length, distance) = match (tag & 3, tag >> 2) {
        (0, short) => {
            let length = 1 + if short < 60 { short } else { number(short - 59)? };
            plain.extend_from_slice(rest.split_off(..length.min(rest.len()))?);
            return Some(());
        }
        (1, bits) => (4 + (bits & 7), (bits >> 3) << 8 | number(1)?),
        (kind, bits) => (1 + bits, number(if kind == 2 { 2 } else { 4 })?),
    };
    for _ in 0..length {
        plain.push(*plain.get(plain.len().checked_sub(distance)?)?);
    }
    Some(())
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_copy_of_snappy_may_overlap_itself_but_not_reach_before_the_start() {
        assert_eq!(super::unsnapped(b"\x09\x08xab\x01\x02\x06\x07\x00", 99).unwrap(), b"xabababxa");
        assert_eq!(super::unsnapped(b"\x04\x01\x02", 99), None);
    }
}
