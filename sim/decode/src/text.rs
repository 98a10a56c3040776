//! Bounded text, and patterns of names.

use std::fmt::Write as _;
use std::hash::{DefaultHasher, Hasher as _};

/// Most bytes of a call's or reply's text.
pub(crate) const MAX_TEXT: usize = 16 << 10;

pub(crate) fn cut(mut text: String) -> String {
    let end = (0..=text.len().min(MAX_TEXT)).rfind(|&end| text.is_char_boundary(end));
    text.truncate(end.unwrap_or(0));
    text
}

pub(crate) fn lossy(bytes: &[u8]) -> String {
    cut(String::from_utf8_lossy(&bytes[..bytes.len().min(MAX_TEXT)]).into_owned())
}

pub(crate) fn hex(bytes: &[u8]) -> String {
    bytes.iter().fold(String::new(), |mut text, byte| {
        let _ = write!(text, "{byte:02x}");
        text
    })
}

/// Tells payloads apart within one process.
pub(crate) fn digest(bytes: &[u8]) -> u64 {
    let mut hasher = DefaultHasher::new();
    hasher.write(bytes);
    hasher.finish()
}

/// Replaces the IDs in a key or path by `*`: numbers, UUIDs, long tokens and words with digits.
///
/// ```
/// assert_eq!(hogwash_decode::pattern("order:17:items"), "order:*:items");
/// assert_eq!(hogwash_decode::pattern("/v1/charges/ch_8f3k2/refund"), "/v1/charges/*/refund");
/// ```
pub fn pattern(text: &str) -> String {
    let is_separator = |c: char| !c.is_alphanumeric() && !"-_%+@".contains(c);
    let mut pattern = String::new();
    for piece in text.split_inclusive(is_separator) {
        let segment = piece.strip_suffix(is_separator).unwrap_or(piece);
        if is_id(segment) {
            pattern.push_str(name_before_id(segment));
            pattern.push('*');
        } else {
            pattern.push_str(segment);
        }
        pattern.push_str(&piece[segment.len()..]);
    }
    pattern
}

fn is_id(segment: &str) -> bool {
    let count = |test: fn(&u8) -> bool| segment.bytes().filter(test).count();
    let (length, digits) = (segment.len(), count(u8::is_ascii_digit));
    let is_version = length <= 3 && digits + 1 == length && segment.starts_with(['v', 'V']);
    let is_hex = length >= 8 && count(u8::is_ascii_hexdigit) == length;
    // Names in camel case have fewer capitals than random tokens.
    let is_token =
        length >= 16 && count(u8::is_ascii_uppercase) * 4 > length && count(u8::is_ascii_lowercase) > 0;
    (digits > 0 && !is_version) || is_hex || is_token || segment.contains('@')
}

/// The `task-meta-` of `task-meta-17`. A short prefix such as `ch_` belongs to the ID.
fn name_before_id(segment: &str) -> &str {
    if segment.contains(['@', '%']) {
        return "";
    }
    let is_name = |word: &&str| {
        word.strip_suffix(['-', '_'])
            .is_some_and(|word| !is_id(word) && word.bytes().all(|byte| byte.is_ascii_lowercase()))
    };
    let length = segment.split_inclusive(['-', '_']).take_while(is_name).map(str::len).sum();
    if length > 4 { &segment[..length] } else { "" }
}
