//! The values in a message, by which it is recognised in rows and in other messages. No schema is needed.

mod binary;

use crate::broker::Content;
use crate::compression::expanded;
use crate::input::Fields;
use crate::text::hex;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::Value as Json;

/// Most values of one message.
pub const MAX_VALUES: usize = 512;
/// Longer texts are only split into words.
const MAX_LENGTH: usize = 1024;
/// Most encodings or messages of Protobuf within each other.
const MAX_DEPTH: usize = 6;

/// A text, a number or a truth value in a message.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Value {
    /// Where it is, in words that stay the same from message to message: `items[].sku` in JSON, `field 2.field 1` in
    /// Protobuf, `text 1` and `number 1` in Avro, `word 3` in plain text, `key`, or `header.NAME`.
    pub path: String,
    /// As a database would print it. Sixteen raw bytes are a UUID.
    pub text: String,
}

/// The values of the payload, then those of the key and the headers.
///
/// ```
/// use hogwash_decode::{broker::Content, payload::values};
///
/// let found = values(&Content { payload: br#"{"items": [{"sku": 7}]}"#.into(), ..Content::default() });
/// assert_eq!((&*found[0].path, &*found[0].text), ("items[].sku", "7"));
/// ```
pub fn values(content: &Content) -> Vec<Value> {
    let mut found = Found::default();
    found.bytes("", &content.payload, 0);
    let headers = content.headers.iter().map(|(name, value)| (format!("header.{name}"), value));
    for (path, bytes) in content.key.iter().map(|key| ("key".to_owned(), key)).chain(headers) {
        // So that a large payload can't crowd it out.
        let mut own = Found::default();
        match (bytes.len(), text_of(bytes)) {
            // Kafka's serializers write numbers so.
            (4 | 8, None) if bytes[0] == 0 && path == "key" && !is_framed_text(bytes) => {
                own.add(&path, &Fields(bytes).signed(bytes.len()).unwrap_or(0));
            }
            (16, None) if bytes[..3] != [0; 3] => own.raw(&path, bytes),
            _ => own.bytes(&path, bytes, 0),
        }
        found.0.extend(own.0.into_iter().take((2 * MAX_VALUES).saturating_sub(found.0.len())));
    }
    found.0
}

/// Whether eight bytes are Confluent's framing and a text of Avro, rather than a number.
fn is_framed_text(bytes: &[u8]) -> bool {
    matches!(bytes, [0, 0, 0, _, 1..=255, 4, text @ ..] if text_of(text).is_some())
}

/// The text that `bytes` are, unless they have control characters other than white space.
fn text_of(bytes: &[u8]) -> Option<&str> {
    std::str::from_utf8(bytes).ok().filter(|_| bytes.iter().all(|byte| is_textual(*byte)))
}

fn is_textual(byte: u8) -> bool {
    !byte.is_ascii_control() || matches!(byte, b'\t' | b'\n' | b'\r')
}

fn below(path: &str, name: &str) -> String {
    if path.is_empty() { name.to_owned() } else { format!("{path}.{name}") }
}

#[derive(Default)]
struct Found(Vec<Value>);

impl Found {
    fn is_full(&self) -> bool {
        self.0.len() >= MAX_VALUES
    }

    fn add(&mut self, path: &str, value: &dyn ToString) {
        let text = value.to_string();
        if !self.is_full() && (1..=MAX_LENGTH).contains(&text.len()) {
            self.0.push(Value { path: if path.is_empty() { "body" } else { path }.to_owned(), text });
        }
    }

    /// Takes bytes in any format.
    fn bytes(&mut self, path: &str, bytes: &[u8], depth: usize) {
        let encoding = match bytes {
            [0x1f, 0x8b, ..] => "gzip",
            [0x78, 0x01 | 0x9c | 0xda, ..] => "deflate",
            [0x28, 0xb5, 0x2f, 0xfd, ..] => "zstd",
            _ => "",
        };
        // Only once, since each value might expand again.
        if let Some(plain) = (depth <= 1).then(|| expanded(encoding, bytes)).flatten() {
            return self.bytes(path, &plain, 2);
        }
        // Confluent's framing has a schema's number. Protobuf then names its message, which is mostly the first.
        let whole = bytes.len();
        let bytes = match bytes {
            [0, 0, _, _, _, rest @ ..] if !rest.is_empty() => match rest {
                [0, own @ ..] | [2, 2..=0x7f, own @ ..] if binary::is_protobuf(own) => own,
                _ => rest,
            },
            // Avro's encoding of a single object has its schema's fingerprint.
            [0xc3, 1, _, _, _, _, _, _, _, _, rest @ ..] => rest,
            _ => bytes,
        };
        match text_of(bytes).filter(|_| bytes.len() == whole) {
            _ if self.structure(path, bytes, depth) => {}
            Some(text) if text.starts_with('\n') && binary::is_protobuf(bytes) => {
                self.protobuf(path, bytes, depth)
            }
            Some(text) if !binary::opens_with_avro_uuid(bytes) => self.words(path, text, depth),
            None if binary::is_protobuf(bytes) => self.protobuf(path, bytes, depth),
            _ => self.avro(path, bytes, depth),
        }
    }

    /// Takes an object or a list of JSON, if that is what `bytes` are.
    fn structure(&mut self, path: &str, bytes: &[u8], depth: usize) -> bool {
        let may_be = depth < MAX_DEPTH && matches!(bytes.trim_ascii_start(), [b'{' | b'[', ..]);
        let json = may_be.then(|| serde_json::from_slice::<Json>(bytes).ok()).flatten();
        json.map(|json| self.json(path, &json, depth + 1)).is_some()
    }

    fn json(&mut self, path: &str, json: &Json, depth: usize) {
        match json {
            _ if self.is_full() || path.len() > MAX_LENGTH => {}
            Json::Object(members) => {
                members.iter().for_each(|(name, own)| self.json(&below(path, name), own, depth))
            }
            Json::Array(items) => {
                let path = format!("{path}[]");
                items.iter().for_each(|item| self.json(&path, item, depth));
            }
            Json::String(text) => self.text(path, text, depth),
            Json::Number(number) => self.add(path, number),
            Json::Bool(flag) => self.add(path, flag),
            Json::Null => {}
        }
    }

    /// Takes one field's text. Envelopes such as Celery's keep JSON there, also in Base64.
    fn text(&mut self, path: &str, text: &str, depth: usize) {
        let is_unpacked = |found: &mut Self, bytes: Vec<u8>| found.structure(path, &bytes, depth);
        if !self.structure(path, text.as_bytes(), depth)
            && !STANDARD.decode(text).is_ok_and(|bytes| is_unpacked(self, bytes))
        {
            self.add(path, &text);
        }
    }

    /// Takes plain text, such as a line of CSV, a form or XML: the whole, and its words if it has several.
    fn words(&mut self, path: &str, text: &str, depth: usize) {
        let is_separator = |sign: char| sign.is_whitespace() || ",;|&=<>\"'()[]{}".contains(sign);
        let words = Vec::from_iter(text.split(is_separator).filter(|word| !word.is_empty()).take(MAX_VALUES));
        match words[..] {
            [word] if text.trim().trim_matches('"') == word => self.text(path, word, depth),
            _ => self.text(path, text.trim(), depth),
        }
        for (number, word) in (1..).zip(&words).filter(|_| words.len() > 1) {
            self.add(&below(path, &format!("word {number}")), word);
        }
    }

    /// Takes bytes without a structure.
    fn raw(&mut self, path: &str, bytes: &[u8]) {
        match bytes.len() {
            16 => self.add(path, &[0..4, 4..6, 6..8, 8..10, 10..16].map(|part| hex(&bytes[part])).join("-")),
            ..=64 => self.add(path, &hex(bytes)),
            _ => {}
        }
    }
}
