//! Batches of records: <https://kafka.apache.org/documentation/#recordbatch>.

use crate::broker::Content;
use crate::compression::{inflated, unsnapped};
use crate::input::Fields;
use crate::text::lossy;
use crate::{MALFORMED, MAX_HEADERS, MAX_KEPT, PART_COST, Step, TOO_LONG};
use std::borrow::Cow;
use std::collections::BTreeSet;

const IS_TRANSACTIONAL: u64 = 1 << 4;
const IS_CONTROL: u64 = 1 << 5;
/// The start of the framing that Java's Snappy adds. Two versions follow it.
const XERIAL: &[u8] = b"\x82SNAPPY\0";

/// The records of one partition, as a client sees them.
#[derive(Default)]
pub(super) struct Records {
    /// Each with its offset.
    pub(super) all: Vec<(u64, Content)>,
    /// Why some are missing.
    pub(super) trouble: Option<&'static str>,
}

struct Batch<'a> {
    first: u64,
    attributes: u64,
    producer: i64,
    count: u64,
    records: &'a [u8],
}

impl Records {
    /// Reads the batches in `bytes`, whose last one may be cut off, without the `aborted` transactions: each is a
    /// first offset and a producer. What the records take is subtracted from `room`.
    pub(super) fn of(bytes: &[u8], mut aborted: BTreeSet<(u64, i64)>, room: &mut usize) -> Self {
        let (mut records, mut rest, mut dropped) = (Self::default(), Fields(bytes), BTreeSet::new());
        while let (Ok(first), Ok(bytes)) = (rest.big_endian(8), rest.counted(4)) {
            let Ok(batch) = Batch::of(first, Fields(bytes)) else {
                records.trouble = Some("Kafka's records have a format from before version 0.11");
                break;
            };
            while aborted.first().is_some_and(|(offset, _)| *offset <= first) {
                dropped.extend(aborted.pop_first().map(|(_, producer)| producer));
            }
            if batch.attributes & IS_CONTROL != 0 {
                dropped.remove(&batch.producer);
            } else if (batch.attributes & IS_TRANSACTIONAL == 0 || !dropped.contains(&batch.producer))
                && batch.read(&mut records.all, room).is_err()
            {
                records.trouble = Some("a batch of Kafka's records is damaged or too long");
                break;
            }
        }
        records
    }
}

impl<'a> Batch<'a> {
    fn of(first: u64, mut fields: Fields<'a>) -> Step<Self> {
        // The leader's epoch, the format, and the checksum.
        if fields.bytes(9)?[4] != 2 {
            return Err(MALFORMED);
        }
        let attributes = fields.big_endian(2)?;
        // The last offset and two times come before the producer, and its epoch and sequence after it.
        let (_, producer, _) = (fields.bytes(20)?, fields.signed(8)?, fields.bytes(6)?);
        Ok(Self { first, attributes, producer, count: fields.big_endian(4)?, records: fields.0 })
    }

    fn plain(&self, most: usize) -> Option<Cow<'a, [u8]>> {
        let bytes = self.records;
        Some(Cow::Owned(match self.attributes & 7 {
            0 => return Some(bytes.into()),
            1 => inflated("gzip", bytes, most)?,
            2 if bytes.starts_with(XERIAL) => {
                let (mut blocks, mut plain) = (Fields(bytes.get(XERIAL.len() + 8..)?), Vec::new());
                while let Ok(block) = blocks.counted(4) {
                    plain.extend(unsnapped(block, most.saturating_sub(plain.len()))?);
                }
                plain
            }
            2 => unsnapped(bytes, most)?,
            3 => inflated("lz4", bytes, most)?,
            4 => inflated("zstd", bytes, most)?,
            _ => return None,
        }))
    }

    fn read(&self, all: &mut Vec<(u64, Content)>, room: &mut usize) -> Step {
        let plain = self.plain(*room).ok_or(MALFORMED)?;
        let mut spend = |bytes: usize| room.checked_sub(bytes).map(|left| *room = left).ok_or(TOO_LONG);
        spend(plain.len())?;
        let mut rest = Fields(&plain);
        for _ in 0..self.count {
            let mut record = Fields(sized(&mut rest)?.ok_or(MALFORMED)?);
            let (_attributes, _time, delta) = (record.byte()?, record.zigzag()?, record.zigzag()?);
            let (key, payload) = (kept(&mut record)?, kept(&mut record)?.unwrap_or_default());
            let headers = (0..record.zigzag()?).take(MAX_HEADERS).map(|_| {
                Ok((lossy(sized(&mut record)?.unwrap_or_default()), kept(&mut record)?.unwrap_or_default()))
            });
            let headers = headers.collect::<Step<Vec<_>>>()?;
            spend(PART_COST * (4 + headers.len()))?;
            all.push((self.first.wrapping_add_signed(delta), Content { key, headers, payload }));
        }
        Ok(())
    }
}

/// The bytes after their length; `None` if that is negative.
fn sized<'a>(fields: &mut Fields<'a>) -> Step<Option<&'a [u8]>> {
    usize::try_from(fields.zigzag()?).ok().map(|length| fields.bytes(length)).transpose()
}

fn kept(fields: &mut Fields<'_>) -> Step<Option<Vec<u8>>> {
    Ok(sized(fields)?.map(|bytes| bytes[..bytes.len().min(MAX_KEPT)].to_vec()))
}
