//! The format of a segment: blobs, each with a header.

use super::AsOf;
use crate::limits::READ_BYTES;
use bytes::{BufMut, Bytes, BytesMut};
use sim::fs::File;
use sim::history::Digest;
use std::io;

const MAGIC: u32 = 0x4842_4c42;
pub(super) const HEAD_BYTES: usize = 48;

/// A blob's header.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Head {
    pub(super) digest: Digest,
    pub(super) length: u32,
    /// The log position that this replica had applied when it stored the blob.
    pub(super) as_of: AsOf,
    /// Checksum of the blob.
    pub(super) check: u32,
}

/// Encodes the header. Its checksum covers segment number and offset, so a misplaced blob is detected.
pub(super) fn write_head(head: &Head, number: u64, offset: u64) -> Bytes {
    let mut bytes = BytesMut::with_capacity(HEAD_BYTES);
    bytes.put_u32_le(MAGIC);
    bytes.put_u32_le(head.length);
    bytes.put_slice(&head.digest.0);
    bytes.put_u64_le(head.as_of.position);
    bytes.put_u64_le(head.as_of.clock_ns);
    bytes.put_u32_le(head.check);
    bytes.put_u32_le(place_check(&bytes, number, offset));
    bytes.freeze()
}

pub(super) fn read_head(bytes: &[u8], number: u64, offset: u64) -> Option<Head> {
    let bytes = bytes.get(..HEAD_BYTES)?;
    let word = |at: usize| Some(u32::from_le_bytes(*bytes.get(at..)?.first_chunk()?));
    let long = |at: usize| Some(u64::from_le_bytes(*bytes.get(at..)?.first_chunk()?));
    if word(0)? != MAGIC || word(44)? != place_check(&bytes[..44], number, offset) {
        return None;
    }
    let digest = Digest(*bytes.get(8..)?.first_chunk()?);
    let as_of = AsOf { position: long(24)?, clock_ns: long(32)? };
    Some(Head { digest, length: word(4)?, as_of, check: word(40)? })
}

fn place_check(bytes: &[u8], number: u64, offset: u64) -> u32 {
    let mut hasher = crc32fast::Hasher::new();
    hasher.update(bytes);
    hasher.update([number, offset].map(u64::to_le_bytes).as_flattened());
    hasher.finalize()
}

/// Scans a segment, passes each header and its blob's offset to `found`, and returns the end of the last
/// whole blob. `verify` also checks the blobs' bytes, for the last segment, whose end may not be durable.
pub(super) async fn scan(
    file: &File,
    number: u64,
    verify: bool,
    mut found: impl FnMut(Head, u64),
) -> io::Result<u64> {
    let length = file.len().await?;
    let (mut window, mut window_at) = (Bytes::new(), 0_u64);
    let mut offset = 0_u64;
    while offset < length {
        let wanted = HEAD_BYTES as u64;
        if offset < window_at || offset + wanted > window_at + window.len() as u64 {
            if offset > 0 {
                READ_BYTES.reach();
            }
            (window, window_at) = (file.read_at(offset, READ_BYTES.get()).await?, offset);
        }
        let at = usize::try_from(offset - window_at).map_err(io::Error::other)?;
        let Some(head) = read_head(&window[at..], number, offset) else { break };
        let (start, size) = (offset + wanted, head.length as usize);
        if start + u64::from(head.length) > length {
            break;
        }
        if verify {
            let bytes = match window.get(at + HEAD_BYTES..at + HEAD_BYTES + size) {
                Some(bytes) => Bytes::copy_from_slice(bytes),
                None => file.read_at(start, size).await?,
            };
            if crc32fast::hash(&bytes) != head.check {
                break;
            }
        }
        found(head, start);
        offset = start + u64::from(head.length);
    }
    Ok(offset)
}

/// Writes a file's first `length` bytes again and syncs them. They may only be in the page cache, and after a failed sync only a
/// new write makes them durable (Rebello et al. 2020, "Can applications recover from fsync failures?").
pub(super) async fn write_again(file: &File, length: u64) -> io::Result<()> {
    let mut offset = 0;
    while offset < length {
        let wanted =
            usize::try_from(length - offset).map_or(READ_BYTES.get(), |left| left.min(READ_BYTES.get()));
        let bytes = file.read_at(offset, wanted).await?;
        if bytes.is_empty() {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        let end = offset + bytes.len() as u64;
        file.write_at(offset, bytes).await?;
        offset = end;
    }
    file.sync_data().await
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn a_head_is_read_where_it_was_written_and_nowhere_else(
            content in any::<[u8; 16]>(),
            length in any::<u32>(),
            numbers in any::<(u64, u64, u64, u64)>(),
            check in any::<u32>(),
            at in any::<proptest::sample::Index>(),
            bit in 0_u32..8,
        ) {
            let (position, clock_ns, number, offset) = numbers;
            let as_of = AsOf { position, clock_ns };
            let head = Head { digest: Digest(content), length, as_of, check };
            let bytes = write_head(&head, number, offset);
            prop_assert_eq!(bytes.len(), HEAD_BYTES);
            prop_assert_eq!(read_head(&bytes, number, offset), Some(head));
            prop_assert_eq!(read_head(&bytes, number, offset ^ 8), None);
            prop_assert_eq!(read_head(&bytes, number ^ 1, offset), None);
            let mut damaged = bytes.to_vec();
            damaged[at.index(HEAD_BYTES)] ^= 1 << bit;
            prop_assert_eq!(read_head(&damaged, number, offset), None);
            prop_assert_eq!(read_head(&bytes[..at.index(HEAD_BYTES)], number, offset), None);
        }
    }
}
