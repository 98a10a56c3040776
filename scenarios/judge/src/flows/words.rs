//! Finds the values in the bytes of any protocol, each with the word before it.
//!
//! A value is a word with a digit. One with fewer than eight letters counts only after the same word, such as its name in JSON.

use super::names::LONG;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use std::rc::Rc;

pub(super) const UUID_LETTERS: usize = 36;
/// A shorter run of Base64 or hexadecimal digits is a value itself.
const ENCODED_LEAST: usize = 24;
const VALUE_MAX: usize = 128;
/// The most encodings within each other.
const DEPTH_MAX: usize = 2;

/// The likeliest to be an ID come first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Class {
    Uuid,
    Token,
    Digits,
}

/// Where a value stands, in terms that stay the same from one message to the next.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Field {
    /// The last word before it, such as its name in JSON.
    pub(super) label: Rc<str>,
    pub(super) class: Class,
    /// The number of values of its class between that word and it.
    nth: usize,
}

pub(super) struct Word {
    pub(super) field: Field,
    pub(super) text: String,
}

impl Word {
    /// What is equal wherever it travels. A short value is anywhere by chance, and so counts only after its label.
    pub(super) fn identity(&self) -> (&str, &str) {
        (if self.text.len() < LONG { &self.field.label } else { "" }, &self.text)
    }
}

#[derive(Default)]
pub(super) struct Words {
    pub(super) values: Vec<Word>,
    /// The words without a digit.
    pub(super) labels: Vec<Rc<str>>,
    /// By class, the number of values since the last of those.
    counts: [usize; 3],
}

pub(super) fn is_uuid(bytes: &[u8]) -> bool {
    let fits = |(at, byte): (usize, &u8)| {
        if [8, 13, 18, 23].contains(&at) { *byte == b'-' } else { byte.is_ascii_hexdigit() }
    };
    bytes.len() == UUID_LETTERS && bytes.iter().enumerate().all(fits)
}

impl Words {
    pub(super) fn of(bytes: &[u8]) -> Self {
        let mut words = Self::default();
        words.read(bytes, 0);
        words
    }

    fn read(&mut self, bytes: &[u8], depth: usize) {
        let bytes = std::borrow::Cow::from(percent_encoding::percent_decode(bytes));
        let is_letter = |byte: &u8| byte.is_ascii_alphanumeric() || b"-_".contains(byte);
        let mut at = 0;
        for run in bytes.chunk_by(|one, other| is_letter(one) == is_letter(other)) {
            // Those are lengths in Redis's protocol, and parameters in SQL.
            let is_syntax = at > 0 && b"$*".contains(&bytes[at - 1]) && run.iter().all(u8::is_ascii_digit);
            if is_letter(&run[0]) && !is_syntax {
                self.add_run(run);
            }
            at += run.len();
        }
        self.add_binary(&bytes);
        let runs = bytes.split(|byte| !byte.is_ascii_alphanumeric() && !b"+/".contains(byte));
        for run in runs.filter(|run| run.len() >= ENCODED_LEAST && depth < DEPTH_MAX) {
            decoded(run).into_iter().for_each(|plain| self.read(&plain, depth + 1));
        }
    }

    fn add_run(&mut self, run: &[u8]) {
        // In a binary format, the bytes around a UUID may be letters too.
        if let Some(uuid) = run.windows(UUID_LETTERS).find(|part| is_uuid(part)) {
            return self.add(Class::Uuid, String::from_utf8_lossy(uuid).into_owned());
        }
        let text = String::from_utf8_lossy(run);
        match run.iter().filter(|byte| byte.is_ascii_digit()).count() {
            // One or two letters are mostly bytes of a binary value.
            0 if run.len() < 3 && !run.eq_ignore_ascii_case(b"id") => {}
            0 => {
                self.labels.push(text.into());
                self.counts = [0; 3];
            }
            _ if run.len() > VALUE_MAX => {}
            digits => {
                self.add(if digits == run.len() { Class::Digits } else { Class::Token }, text.into_owned())
            }
        }
    }

    /// Takes the UUIDs and large numbers that follow their length, as in the binary rows of PostgreSQL.
    fn add_binary(&mut self, bytes: &[u8]) {
        for at in 0..bytes.len() {
            let [0, 0, 0, length @ (4 | 8 | 16), rest @ ..] = &bytes[at..] else { continue };
            let Some(value) = rest.get(..usize::from(*length)) else { continue };
            let number = value.iter().fold(0_u128, |number, byte| number << 8 | u128::from(*byte));
            let (class, text) = match length {
                16 => {
                    let hex = format!("{number:032x}");
                    (Class::Uuid, [0..8, 8..12, 12..16, 16..20, 20..32].map(|part| &hex[part]).join("-"))
                }
                _ => (Class::Digits, number.to_string()),
            };
            if text.len() >= LONG && !value.iter().all(u8::is_ascii_graphic) {
                self.values.push(Word { field: Field { label: "binary".into(), class, nth: 0 }, text });
            }
        }
    }

    fn add(&mut self, class: Class, text: String) {
        let (label, count) =
            (self.labels.last().cloned().unwrap_or_default(), &mut self.counts[class as usize]);
        self.values.push(Word { field: Field { label, class, nth: *count }, text });
        *count += 1;
    }
}

/// What `run` stands for in hexadecimal digits or in Base64, if that is mostly text.
fn decoded(run: &[u8]) -> Option<Vec<u8>> {
    let digits = run.strip_prefix(b"x").unwrap_or(run);
    let byte = |pair: &[u8]| u8::from_str_radix(std::str::from_utf8(pair).ok()?, 16).ok();
    let plain = digits
        .chunks(2)
        .map(byte)
        .collect::<Option<Vec<u8>>>()
        .or_else(|| STANDARD_NO_PAD.decode(run).ok())?;
    let letters = plain.iter().filter(|byte| byte.is_ascii_graphic() || **byte == b' ').count();
    (10 * letters >= 7 * plain.len()).then_some(plain)
}

#[cfg(test)]
mod tests {
    use super::*;

    const ID: &str = "0b9f6c1e-54a7-4c1d-8f3e-2a7d9c4b6e10";

    fn labels_of(bytes: &[u8], text: &str) -> Vec<String> {
        let words = Words::of(bytes).values.into_iter().filter(|word| word.text == text);
        words.map(|word| word.field.label.to_string()).collect()
    }

    #[test]
    fn a_value_keeps_its_label_in_each_encoding() {
        let json = format!(r#"{{"order": "{ID}"}}"#);
        let hex = String::from_iter(json.bytes().map(|byte| format!("{byte:02x}")));
        let form =
            percent_encoding::utf8_percent_encode(&json, percent_encoding::NON_ALPHANUMERIC).to_string();
        let forms = [
            serde_json::json!({"body": json}).to_string(),
            format!("data={}==", STANDARD_NO_PAD.encode(&json)),
            format!("values ('\\x{hex}')"),
            format!("Body={form}"),
            format!("\u{1}order\u{a}${ID}B\u{2}"),
        ];
        for form in forms {
            assert_eq!(labels_of(form.as_bytes(), ID), ["order"], "{form}");
        }
    }

    #[test]
    fn a_length_is_no_value_and_a_binary_column_is_one() {
        assert_eq!(labels_of(b"*2\r\n$5\r\norder\r\n$2\r\n17\r\n", "2"), [""; 0]);
        assert_eq!(labels_of(b"*2\r\n$5\r\norder\r\n$2\r\n17\r\n", "17"), ["order"]);
        let row = [&b"D\0\0\0\x0e\0\x01\0\0\0\x04"[..], &11_000_007_u32.to_be_bytes()].concat();
        assert_eq!(labels_of(&row, "11000007").len(), 1);
    }
}
