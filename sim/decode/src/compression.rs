//! Undoes the `content-encoding` of a body.

use crate::MAX_KEPT;
use flate2::read::{DeflateDecoder, MultiGzDecoder, ZlibDecoder};
use std::io::Read;

/// The start of what `body` stands for. `None` if it isn't compressed in a known way.
pub(crate) fn expanded(encoding: &str, body: &[u8]) -> Option<Vec<u8>> {
    let reader: Box<dyn Read + '_> = match encoding.trim().to_ascii_lowercase().as_str() {
        "gzip" | "x-gzip" => Box::new(MultiGzDecoder::new(body)),
        "deflate" if body.first()? & 0x0F == 8 => Box::new(ZlibDecoder::new(body)),
        // Some servers leave out the header.
        "deflate" => Box::new(DeflateDecoder::new(body)),
        "zstd" => Box::new(ruzstd::decoding::StreamingDecoder::new(body).ok()?),
        _ => return None,
    };
    let mut plain = Vec::new();
    // A body that was cut has no end.
    let read = reader.take(MAX_KEPT as u64).read_to_end(&mut plain);
    (read.is_ok() || !plain.is_empty()).then_some(plain)
}
