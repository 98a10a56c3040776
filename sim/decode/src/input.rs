//! Buffers one direction of a stream, and reads the fields of a frame.

use crate::{MALFORMED, Step, Stop};

/// Bytes that have arrived and aren't decoded yet.
#[derive(Default)]
pub(crate) struct Input {
    bytes: Vec<u8>,
    start: usize,
    /// Unread bytes known to hold no line feed.
    scanned: usize,
    /// Bytes of the current frame that were dropped.
    dropped: usize,
}

impl Input {
    pub(crate) fn push(&mut self, bytes: &[u8]) {
        self.bytes.drain(..self.start);
        self.start = 0;
        if self.bytes.is_empty() {
            self.bytes.shrink_to(4096);
        }
        self.bytes.extend_from_slice(bytes);
    }

    pub(crate) fn unread(&self) -> &[u8] {
        &self.bytes[self.start..]
    }

    pub(crate) fn peek<const N: usize>(&self) -> Step<[u8; N]> {
        self.unread().first_chunk().copied().ok_or(Stop::NeedMore)
    }

    /// Takes between one and `most` bytes.
    pub(crate) fn some(&mut self, most: usize) -> Step<&[u8]> {
        match self.unread().len().min(most) {
            0 => Err(Stop::NeedMore),
            length => Ok(self.take(length, length)),
        }
    }

    /// Takes a frame once all of it has arrived, and returns its first `keep` bytes.
    pub(crate) fn frame(&mut self, length: usize, keep: usize) -> Step<&[u8]> {
        let (present, wanted) = (self.unread().len(), length.saturating_sub(self.dropped));
        if present >= wanted {
            return Ok(self.take(wanted, keep));
        }
        self.dropped += present.saturating_sub(keep);
        self.bytes.truncate(self.start + keep.min(present));
        Err(Stop::NeedMore)
    }

    /// Takes a line, and returns its first `keep` bytes without the line end.
    pub(crate) fn line(&mut self, keep: usize) -> Step<&[u8]> {
        let Some(offset) = self.unread()[self.scanned..].iter().position(|&byte| byte == b'\n') else {
            self.scanned = self.unread().len().min(keep);
            self.bytes.truncate(self.start + self.scanned);
            return Err(Stop::NeedMore);
        };
        let end = self.scanned + offset;
        let line = self.take(end + 1, end.min(keep));
        Ok(line.strip_suffix(b"\r").unwrap_or(line))
    }

    fn take(&mut self, length: usize, keep: usize) -> &[u8] {
        let start = self.start;
        (self.start, self.scanned, self.dropped) = (start + length, 0, 0);
        &self.bytes[start..start + length.min(keep)]
    }
}

/// The rest of a frame.
pub(crate) struct Fields<'a>(pub(crate) &'a [u8]);

impl<'a> Fields<'a> {
    pub(crate) fn bytes(&mut self, length: usize) -> Step<&'a [u8]> {
        let (taken, rest) = self.0.split_at_checked(length).ok_or(MALFORMED)?;
        self.0 = rest;
        Ok(taken)
    }

    /// Up to `length` bytes: the frame may have been cut.
    pub(crate) fn at_most(&mut self, length: usize) -> &'a [u8] {
        self.bytes(length.min(self.0.len())).unwrap_or_default()
    }

    pub(crate) fn byte(&mut self) -> Step<u8> {
        Ok(self.bytes(1)?[0])
    }

    pub(crate) fn big_endian(&mut self, length: usize) -> Step<u64> {
        Ok(self.bytes(length)?.iter().fold(0, |number, &byte| number << 8 | u64::from(byte)))
    }

    /// A big-endian number with a sign, of one to eight bytes.
    pub(crate) fn signed(&mut self, length: usize) -> Step<i64> {
        let unused = 64 - 8 * length;
        Ok((self.big_endian(length)? << unused).cast_signed() >> unused)
    }

    /// A number with seven bits in each byte, the lowest first.
    pub(crate) fn varint(&mut self) -> Step<u64> {
        let last = self.0.iter().take(10).position(|byte| *byte < 0x80).ok_or(MALFORMED)?;
        Ok(self.bytes(last + 1)?.iter().rfold(0, |number, &byte| number << 7 | u64::from(byte & 0x7f)))
    }

    /// Such a number whose lowest bit is its sign.
    pub(crate) fn zigzag(&mut self) -> Step<i64> {
        self.varint().map(|number| (number >> 1).cast_signed() ^ -(number & 1).cast_signed())
    }

    pub(crate) fn little_endian(&mut self, length: usize) -> Step<u64> {
        Ok(self.bytes(length)?.iter().rfold(0, |number, &byte| number << 8 | u64::from(byte)))
    }

    /// Bytes after their big-endian length of `width` bytes.
    pub(crate) fn counted(&mut self, width: usize) -> Step<&'a [u8]> {
        let length = self.big_endian(width)?;
        self.bytes(length as usize)
    }

    /// Bytes up to a zero byte or the end.
    pub(crate) fn c_string(&mut self) -> &'a [u8] {
        let string = self.at_most(self.0.iter().position(|&byte| byte == 0).unwrap_or(usize::MAX));
        self.at_most(1);
        string
    }
}

/// Appends as much as fits in `limit`.
pub(crate) fn append(kept: &mut Vec<u8>, bytes: &[u8], limit: usize) {
    kept.extend_from_slice(&bytes[..bytes.len().min(limit.saturating_sub(kept.len()))]);
}
