//! The fields of Kafka's requests and responses, in their old and their flexible encoding.

use crate::input::Fields;
use crate::text::{hex, lossy};
use crate::{Context, MALFORMED, MAX_PENDING, Step, TOO_LONG};

pub(super) struct Body<'a> {
    pub(super) fields: Fields<'a>,
    pub(super) version: i16,
    pub(super) is_flexible: bool,
}

impl<'a> Body<'a> {
    pub(super) fn skip(&mut self, bytes: usize) -> Step {
        self.fields.bytes(bytes).map(drop)
    }

    /// Skips fields that the message has from `version` on.
    pub(super) fn skip_from(&mut self, version: i16, bytes: usize) -> Step {
        self.skip(if self.version >= version { bytes } else { 0 })
    }

    /// A signed number of so many bytes.
    pub(super) fn int(&mut self, bytes: usize) -> Step<i64> {
        self.fields.signed(bytes)
    }

    /// `None` stands for null.
    fn length(&mut self, bytes: usize) -> Step<Option<usize>> {
        Ok(match self.is_flexible {
            true => self.fields.varint()?.checked_sub(1).and_then(|length| usize::try_from(length).ok()),
            false => usize::try_from(self.int(bytes)?).ok(),
        })
    }

    /// Null is empty.
    pub(super) fn text(&mut self) -> Step<String> {
        let length = self.length(2)?.unwrap_or(0);
        self.fields.bytes(length).map(lossy)
    }

    pub(super) fn block(&mut self) -> Step<&'a [u8]> {
        let length = self.length(4)?.unwrap_or(0);
        self.fields.bytes(length)
    }

    /// Calls `read` for each structure of a list, and skips its tagged fields.
    pub(super) fn each(&mut self, mut read: impl FnMut(&mut Self) -> Step) -> Step {
        let count = self.length(4)?.unwrap_or(0);
        if count > MAX_PENDING {
            return Err(TOO_LONG);
        }
        (0..count).try_for_each(|_| read(self).and_then(|()| self.tagged(u64::MAX)).map(drop))
    }

    /// Skips a list of 32-bit numbers.
    pub(super) fn skip_numbers(&mut self) -> Step {
        let count = self.length(4)?.unwrap_or(0);
        self.skip(count.checked_mul(4).ok_or(MALFORMED)?)
    }

    /// Takes the tagged fields that end a structure, and returns the `wanted` one.
    pub(super) fn tagged(&mut self, wanted: u64) -> Step<Option<Fields<'a>>> {
        let mut found = None;
        for _ in 0..if self.is_flexible { self.fields.varint()? } else { 0 } {
            let (tag, length) = (self.fields.varint()?, self.fields.varint()?);
            let bytes = self.fields.bytes(usize::try_from(length).map_err(|_| MALFORMED)?)?;
            found = found.or((tag == wanted).then_some(Fields(bytes)));
        }
        Ok(found)
    }

    /// A topic's name. From the version `by_id` on, the message has its ID, which stands in for an unknown name.
    pub(super) fn topic(&mut self, by_id: i16, context: &Context) -> Step<String> {
        if self.version < by_id {
            return self.text();
        }
        let id = self.fields.bytes(16)?;
        Ok(context.shared().kafka.topics.get(id).cloned().unwrap_or_else(|| hex(id)))
    }

    /// Calls `read` for each partition of each topic, after its number.
    pub(super) fn partitions(
        &mut self,
        by_id: i16,
        context: &Context,
        mut read: impl FnMut(&mut Self, Partition) -> Step,
    ) -> Step {
        self.each(|body| {
            let topic = body.topic(by_id, context)?;
            if topic.len() > MAX_NAME {
                return Err(MALFORMED);
            }
            body.each(|body| {
                let number = body.fields.big_endian(4)? as u32;
                read(body, (topic.clone(), number))
            })
        })
    }
}

/// Above Kafka's limit for the name of a topic.
const MAX_NAME: usize = 255;

/// A topic, and the number of one of its partitions.
pub(super) type Partition = (String, u32);
