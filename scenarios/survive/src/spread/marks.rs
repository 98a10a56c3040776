//! Finds a value of one write or message that can be the mark of a deadly request.
//!
//! A run without faults shows all that is sent. A value will do if its sender makes it up, and sends it in one operation. The same seed sends
//! it again in the next run, so nothing has to be added to the load, whatever its protocol is.

use base64::Engine;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use sim::history::NodeIndex;
use sim::net::tap::{Stream, Written};
use sim::secrets::Mask;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

/// A word of this length stands for itself. A shorter one, such as a count, needs the bytes before and after it.
const WHOLE_LEAST: usize = 16;
const BEFORE_MOST: usize = 10;
const MARK_BYTES: Range<usize> = 8..65;
/// The bytes of one write that are looked at.
const SCANNED_MOST: usize = 16 << 10;
/// A secret this close to a value may overlap it.
const NEAR: usize = 200;
/// One operation may send its value twice within this time, as to create an entry and then to set it.
const OPERATION_NS: u64 = 20_000_000;
/// How a record of TLS with data begins.
const SEALED: [u8; 3] = [0x17, 3, 3];

/// A value, and where it goes.
#[derive(Clone, Debug)]
pub(super) struct Value {
    pub(super) text: String,
    pub(super) sender: NodeIndex,
    /// The first node that gets it.
    pub(super) receiver: NodeIndex,
    pub(super) at_ns: u64,
    /// The method and the path of the request that has it, without its IDs; empty in another protocol.
    pub(super) request: String,
    /// All nodes that get it.
    pub(super) readers: BTreeSet<NodeIndex>,
    is_repeated: bool,
}

/// Reads all writes to connections.
pub(super) struct Search {
    /// The time in which a value must first be sent.
    span: Range<u64>,
    mask: Mask,
    /// Each value so far; `None` if it can't be a mark.
    values: BTreeMap<Vec<u8>, Option<Value>>,
    sealed: BTreeSet<Stream>,
    /// The latest request of HTTP on each connection.
    requests: BTreeMap<Stream, String>,
    /// The nodes that get bytes over TLS since the span began.
    pub(super) behind_tls: BTreeSet<NodeIndex>,
}

/// Where `bytes` has a word with a digit, with enough of its surroundings.
fn values(bytes: &[u8]) -> impl Iterator<Item = Range<usize>> {
    let is_letter = |byte: &u8| byte.is_ascii_alphanumeric() || *byte == b'-';
    let is_text = |byte: &&u8| byte.is_ascii_graphic() || b" \r\n".contains(byte);
    let mut end = 0;
    let words =
        bytes.chunk_by(move |one, other| is_letter(one) == is_letter(other)).filter_map(move |word| {
            end += word.len();
            word.iter().any(u8::is_ascii_digit).then(|| end - word.len()..end)
        });
    let widened = words.map(move |Range { start, end }| match end - start {
        WHOLE_LEAST.. => start..end.min(start + MARK_BYTES.end - 1),
        _ => {
            let before = bytes[..start].iter().rev().take(BEFORE_MOST).take_while(is_text).count();
            start - before..end + bytes[end..].iter().take(1).filter(is_text).count()
        }
    });
    widened.filter(|range| MARK_BYTES.contains(&range.len()))
}

/// The method and path with which `bytes` begin, if they are a request of HTTP. Parts with digits are IDs.
fn request(bytes: &[u8]) -> Option<String> {
    let line = std::str::from_utf8(bytes.split(|byte| *byte == b'\r').next()?).ok()?;
    let (method, target) = line.strip_suffix(" HTTP/1.1")?.split_once(' ')?;
    let parts = target.split('?').next()?.split('/');
    let parts = parts.map(|part| {
        if part.len() > 2 && part.contains(|sign: char| sign.is_ascii_digit()) || part.parse::<u8>().is_ok() {
            "*"
        } else {
            part
        }
    });
    Some(format!("{method} {}", Vec::from_iter(parts).join("/")))
}

/// The texts that `bytes` has in Base64. A receiver may pass them on as they are.
fn decoded(bytes: &[u8]) -> impl Iterator<Item = Vec<u8>> {
    let words = bytes.split(|byte| !(byte.is_ascii_alphanumeric() || b"+/".contains(byte)));
    let all =
        words.filter(|word| word.len() >= WHOLE_LEAST).filter_map(|word| STANDARD_NO_PAD.decode(word).ok());
    all.filter(|text| text.is_ascii())
}

impl Search {
    pub(super) fn new(span: Range<u64>, mask: Mask) -> Self {
        Self {
            span,
            mask,
            values: BTreeMap::new(),
            sealed: BTreeSet::new(),
            requests: BTreeMap::new(),
            behind_tls: BTreeSet::new(),
        }
    }

    pub(super) fn read(
        &mut self,
        Written { stream, caller, callee, is_callers, bytes, at_ns, .. }: Written<'_>,
    ) {
        let [sender, receiver] = if is_callers { [caller, callee] } else { [callee, caller] };
        if bytes.starts_with(&SEALED) {
            self.sealed.insert(stream);
        }
        if self.sealed.contains(&stream) {
            return self.behind_tls.extend((at_ns >= self.span.start).then_some(receiver));
        }
        let bytes = &bytes[..bytes.len().min(SCANNED_MOST)];
        self.requests.extend(request(bytes).map(|request| (stream, request)));
        let request = is_callers.then(|| self.requests.get(&stream).cloned().unwrap_or_default());
        for text in decoded(bytes).chain([bytes.to_vec()]) {
            self.note(&text, [sender, receiver], request.as_deref(), at_ns);
        }
    }

    fn note(&mut self, bytes: &[u8], [sender, receiver]: [NodeIndex; 2], request: Option<&str>, at_ns: u64) {
        for range in values(bytes) {
            let text = &bytes[range.clone()];
            match self.values.get_mut(text) {
                Some(Some(value)) => {
                    value.readers.insert(receiver);
                    value.is_repeated |= sender == value.sender && at_ns > value.at_ns + OPERATION_NS;
                }
                Some(None) => {}
                None => {
                    let is_fit = request.is_some() && sender != receiver && self.span.contains(&at_ns) && {
                        let near =
                            &bytes[range.start.saturating_sub(NEAR)..bytes.len().min(range.end + NEAR)];
                        self.mask
                            .conceal(&String::from_utf8_lossy(near))
                            .contains(&*String::from_utf8_lossy(text))
                    };
                    let value = is_fit.then(|| {
                        let (text, readers) = (String::from_utf8_lossy(text).into_owned(), [receiver].into());
                        Value {
                            text,
                            sender,
                            receiver,
                            at_ns,
                            request: request.unwrap_or_default().to_owned(),
                            readers,
                            is_repeated: false,
                        }
                    });
                    self.values.insert(text.to_vec(), value);
                }
            }
        }
    }

    /// All that can be marks, those that get furthest first.
    pub(super) fn finish(&self, counts: impl Fn(NodeIndex) -> bool) -> Vec<&Value> {
        let mut all = Vec::from_iter(self.values.values().flatten().filter(|value| !value.is_repeated));
        all.sort_by_key(|value| {
            let readers =
                value.readers.iter().filter(|node| **node != value.sender && counts(**node)).count();
            (std::cmp::Reverse((readers, value.text.len().min(WHOLE_LEAST))), value.at_ns)
        });
        all
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::SECOND_NS;

    fn best(mask: Mask, writes: &[(u64, u32, u32, &str)]) -> Option<String> {
        let mut search = Search::new(10 * SECOND_NS..20 * SECOND_NS, mask);
        for (at_s, from, to, text) in writes {
            search.note(text.as_bytes(), [NodeIndex(*from), NodeIndex(*to)], Some(""), at_s * SECOND_NS);
        }
        search.finish(|_| true).first().map(|value| value.text.clone())
    }

    #[test]
    fn the_mark_is_a_new_value_that_is_sent_once_and_gets_furthest() {
        let writes = [
            (1, 0, 1, "session=0123456789abcdef0 {\"order\": 16}"),
            (11, 0, 1, "session=0123456789abcdef0 {\"order\": 17, \"minute\": 2027011005000000}"),
            (12, 0, 1, "{\"order\": 18, \"minute\": 2027011005000000}"),
            (13, 1, 2, "{\"order\": 18, \"minute\": 2027011005000000}"),
        ];
        // With its comma, it is no part of order 180.
        assert_eq!(best(Mask::default(), &writes).as_deref(), Some("{\"order\": 18,"));
    }

    #[test]
    fn no_part_of_a_secret_is_a_mark() {
        let (mut mask, writes) = (Mask::default(), [(11, 0, 1, "AUTH s3cr3t+0123456789abcdef0")]);
        assert!(best(Mask::default(), &writes).is_some());
        mask.add("PASSWORD", "s3cr3t+0123456789abcdef0", true);
        assert_eq!(best(mask, &writes), None);
    }
}
