//! The values of Protobuf and Avro, without their schemas.

use super::{Found, MAX_DEPTH, below, is_textual, text_of};
use crate::input::Fields;
use crate::{MALFORMED, Step};

/// Most bytes of Avro that are searched.
const MAX_SEARCHED: usize = 16 << 10;

enum Field<'a> {
    Whole(u64),
    Fraction(f64),
    Bytes(&'a [u8]),
}

/// The next field of Protobuf, and its number.
fn field<'a>(rest: &mut Fields<'a>) -> Step<(u64, Field<'a>)> {
    let tag = rest.varint()?;
    let field = match tag & 7 {
        0 => Field::Whole(rest.varint()?),
        1 => {
            // A fraction of a usual size, or else a whole number.
            let bits = rest.little_endian(8)?;
            let fraction = f64::from_bits(bits);
            if (1e-9..1e15).contains(&fraction.abs()) {
                Field::Fraction(fraction)
            } else {
                Field::Whole(bits)
            }
        }
        2 => {
            let length = usize::try_from(rest.varint()?).map_err(|_| MALFORMED)?;
            Field::Bytes(rest.bytes(length)?)
        }
        5 => Field::Whole(rest.little_endian(4)?),
        _ => return Err(MALFORMED),
    };
    Ok((tag >> 3, field))
}

/// Whether `bytes` are whole fields in the order of their numbers, as libraries write them.
pub(super) fn is_protobuf(bytes: &[u8]) -> bool {
    let (mut rest, mut last) = (Fields(bytes), 0_u64);
    while !rest.0.is_empty() {
        match field(&mut rest) {
            Ok((number, _)) if (last.max(1)..last + 1000).contains(&number) => last = number,
            _ => return false,
        }
    }
    last > 0
}

/// Whether `bytes` begin with a UUID after its length, which in Avro is the letter H. That looks like plain text.
pub(super) fn opens_with_avro_uuid(bytes: &[u8]) -> bool {
    bytes.len() >= 37 && bytes[0] == b'H' && [9, 14, 19, 24].iter().all(|at| bytes[*at] == b'-')
}

/// One value of Avro, and the likeliest reading of what follows it.
#[derive(Clone, Copy, Default)]
struct Reading {
    /// What all that takes to describe.
    bits: usize,
    end: usize,
    /// Where its text begins, unless it is a number.
    text: Option<usize>,
}

/// Avro has no tags, so each offset has several readings: a text after its length, or a number. The likeliest is the one
/// that takes the fewest bits, where the usual characters of IDs are cheap.
fn readings(bytes: &[u8]) -> Vec<Reading> {
    const NO_TEXT: usize = 1 << 20;
    let of_char = |byte: u8| match byte {
        b'0'..=b'9' | b'a'..=b'f' | b'-' => 4,
        b'g'..=b'z' | b' ' => 5,
        b'A'..=b'Z' => 6,
        _ if is_textual(byte) => 7,
        _ => NO_TEXT,
    };
    // The bits of the characters before each offset.
    let mut sums = vec![0_usize];
    for chunk in bytes.utf8_chunks() {
        for bits in chunk.valid().bytes().map(of_char).chain(chunk.invalid().iter().map(|_| NO_TEXT)) {
            sums.push(sums[sums.len() - 1] + bits);
        }
    }
    let mut best = vec![Reading::default(); bytes.len() + 1];
    for at in (0..bytes.len()).rev() {
        let mut rest = Fields(&bytes[at..]);
        let number = rest.zigzag().ok();
        let start = bytes.len() - rest.0.len();
        let length = number.and_then(|number| usize::try_from(number).ok());
        let reading = |bits: usize, end: usize, text| Reading { bits: bits + best[end].bits, end, text };
        let text = length.filter(|length| (2..=bytes.len() - start).contains(length)).map(|length| {
            let own = if opens_with_avro_uuid(&bytes[at..]) { 0 } else { sums[start + length] - sums[start] };
            reading(8 * (start - at) + 4 + own, start + length, Some(start))
        });
        // A single byte is skipped where a fraction ends.
        let all =
            [text, number.map(|_| reading(8 * (start - at), start, None)), Some(reading(8, at + 1, None))];
        best[at] = all.into_iter().flatten().min_by_key(|reading| reading.bits).unwrap_or_default();
    }
    best
}

impl Found {
    pub(super) fn protobuf(&mut self, path: &str, bytes: &[u8], depth: usize) {
        let mut rest = Fields(bytes);
        while let Some((number, field)) = field(&mut rest).ok().filter(|_| !self.is_full()) {
            let path = below(path, &format!("field {number}"));
            match field {
                Field::Whole(number) => self.add(&path, &number.cast_signed()),
                Field::Fraction(number) => self.add(&path, &number),
                Field::Bytes(bytes) => match text_of(bytes) {
                    Some(text) if !text.starts_with('\n') => self.text(&path, text, depth),
                    _ if depth < MAX_DEPTH && is_protobuf(bytes) => self.protobuf(&path, bytes, depth + 1),
                    Some(text) => self.text(&path, text, depth),
                    None => self.raw(&path, bytes),
                },
            }
        }
    }

    pub(super) fn avro(&mut self, path: &str, bytes: &[u8], depth: usize) {
        let bytes = &bytes[..bytes.len().min(MAX_SEARCHED)];
        let best = readings(bytes);
        let (mut at, mut texts, mut numbers) = (0, 0, 0);
        while at < bytes.len() && !self.is_full() {
            let Reading { end, text: start, .. } = best[at];
            if let Some(text) = start.and_then(|start| text_of(&bytes[start..end])) {
                (texts, numbers) = (texts + 1, 0);
                self.text(&below(path, &format!("text {texts}")), text, depth);
            } else if let Ok(number) = Fields(&bytes[at..end]).zigzag() {
                numbers += 1;
                let after = if texts == 0 { String::new() } else { format!(" after text {texts}") };
                self.add(&below(path, &format!("number {numbers}{after}")), &number);
            }
            at = end;
        }
    }
}
