//! The big-endian fields and frames that Kafka and ZooKeeper share.

use super::wire::Wire;
use std::io::{self, ErrorKind};

/// A message that is being written.
#[derive(Default)]
pub(super) struct Writer(pub(super) Vec<u8>);

impl Writer {
    pub(super) fn bytes(mut self, bytes: &[u8]) -> Self {
        self.0.extend_from_slice(bytes);
        self
    }

    pub(super) fn i8(self, value: i8) -> Self {
        self.bytes(&value.to_be_bytes())
    }

    pub(super) fn i16(self, value: i16) -> Self {
        self.bytes(&value.to_be_bytes())
    }

    pub(super) fn i32(self, value: i32) -> Self {
        self.bytes(&value.to_be_bytes())
    }

    pub(super) fn i64(self, value: i64) -> Self {
        self.bytes(&value.to_be_bytes())
    }

    /// The length of a list or a block.
    pub(super) fn count(self, count: usize) -> Self {
        self.i32(i32::try_from(count).unwrap_or(i32::MAX))
    }

    /// `bytes` after their length.
    pub(super) fn block(self, bytes: &[u8]) -> Self {
        self.count(bytes.len()).bytes(bytes)
    }

    /// `text` after a length of 16 bits.
    pub(super) fn short_text(self, text: &str) -> Self {
        self.i16(i16::try_from(text.len()).unwrap_or(i16::MAX)).bytes(text.as_bytes())
    }

    /// It as a frame on the wire.
    pub(super) fn frame(self) -> Vec<u8> {
        Self::default().block(&self.0).0
    }
}

/// A message that is being read.
#[derive(Debug, Default)]
pub(super) struct Reader {
    bytes: Vec<u8>,
    at: usize,
}

impl Reader {
    pub(super) fn new(bytes: Vec<u8>) -> Self {
        Self { bytes, at: 0 }
    }

    /// The next frame of `wire`.
    pub(super) async fn frame(wire: &mut Wire) -> io::Result<Self> {
        let head = wire.exactly(4).await?;
        // A record of TLS begins with its type and the version 3.
        if matches!(head[..], [21 | 22, 3, ..]) {
            return Err(io::Error::new(ErrorKind::Unsupported, "this port needs TLS: set `workload.tls`"));
        }
        let length = Self::new(head).count()?;
        wire.exactly(length).await.map(Self::new)
    }

    pub(super) fn rest(&self) -> &[u8] {
        &self.bytes[self.at..]
    }

    pub(super) fn take(&mut self, count: usize) -> io::Result<&[u8]> {
        if count > self.rest().len() {
            return Err(io::Error::new(ErrorKind::InvalidData, "an answer ends too early"));
        }
        self.at += count;
        Ok(&self.bytes[self.at - count..self.at])
    }

    fn array<const N: usize>(&mut self) -> io::Result<[u8; N]> {
        self.take(N).map(|bytes| bytes.try_into().expect("it has that length"))
    }

    pub(super) fn i16(&mut self) -> io::Result<i16> {
        self.array().map(i16::from_be_bytes)
    }

    pub(super) fn i32(&mut self) -> io::Result<i32> {
        self.array().map(i32::from_be_bytes)
    }

    pub(super) fn i64(&mut self) -> io::Result<i64> {
        self.array().map(i64::from_be_bytes)
    }

    /// An offset or a revision. A negative one counts as 0.
    pub(super) fn position(&mut self) -> io::Result<u64> {
        self.i64().map(|value| u64::try_from(value).unwrap_or(0))
    }

    /// The length of a list or a block. A missing one is empty.
    pub(super) fn count(&mut self) -> io::Result<usize> {
        self.i32().map(|count| usize::try_from(count).unwrap_or(0))
    }

    pub(super) fn block(&mut self) -> io::Result<&[u8]> {
        let length = self.count()?;
        self.take(length)
    }

    pub(super) fn text(&mut self) -> io::Result<String> {
        self.block().map(|bytes| String::from_utf8_lossy(bytes).into_owned())
    }

    pub(super) fn short_text(&mut self) -> io::Result<String> {
        let length = usize::try_from(self.i16()?).unwrap_or(0);
        self.take(length).map(|bytes| String::from_utf8_lossy(bytes).into_owned())
    }

    pub(super) fn list<T>(&mut self, mut item: impl FnMut(&mut Self) -> io::Result<T>) -> io::Result<Vec<T>> {
        (0..self.count()?).map(|_| item(self)).collect()
    }
}
