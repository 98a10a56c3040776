//! Values that identify their write.

use serde_json::Value;
use sim::history::{Digest, Fact, Id};

/// The length of a value without padding.
const NAME_BYTES: usize = 32;
/// Maximum length of a value's text in the history.
const TEXT_CHARS_MAX: usize = 200;

/// The sizes that a rollout tries, up to what brokers and stores take by default.
const SIZES: [usize; 4] = [1_000_000, 100_000, 10_000, 1_000];
/// The tester's operations from this number on have those sizes in turn.
const SIZED_FROM: u32 = 1 << 30;

/// An operation for each of those sizes, in this `round`.
pub(super) fn sized(round: u32) -> [Id; 4] {
    [0, 1, 2, 3].map(|index| Id::new(super::mix::TESTER, SIZED_FROM + 4 * round + index))
}

/// The bytes of the value of request `id`, if a rollout has sent it to try that size.
pub fn size(id: Id) -> Option<usize> {
    let number = id.operation().checked_sub(SIZED_FROM).filter(|_| id.client() == super::mix::TESTER)?;
    Some(SIZES[number as usize % SIZES.len()])
}

/// The value of operation `id`, different from all others.
pub(super) fn of(id: Id, bytes: usize) -> String {
    let (client, operation) = (u64::from(id.client()) + 1, u64::from(id.operation()) + 1);
    let name = format!("{client:012x}{operation:020x}");
    let padding = "x".repeat(size(id).unwrap_or(bytes).saturating_sub(name.len()));
    name + &padding
}

/// The operation whose complete value is `text`.
fn id(text: &str, bytes: usize) -> Option<Id> {
    let number = |digits: &str| u32::try_from(u64::from_str_radix(digits, 16).ok()?.checked_sub(1)?).ok();
    let id = Id::new(number(text.get(..12)?)?, number(text.get(12..NAME_BYTES)?)?);
    (of(id, bytes) == text).then_some(id)
}

/// The length that `text` must have, if most values have `bytes`.
fn length(text: &str, bytes: usize) -> usize {
    if text.len() == bytes { bytes } else { id(text, bytes).and_then(size).unwrap_or(bytes) }
}

/// The same, but a damaged value gets an id that no operation has.
pub(super) fn owner(text: &str, bytes: usize) -> Id {
    id(text, bytes).unwrap_or_else(|| Id::of_key(text))
}

/// The name of the value `text` in histories, if it is complete.
pub(super) fn digest(text: &str, bytes: usize) -> Digest {
    let bytes = length(text, bytes);
    let name = text.split_at_checked(NAME_BYTES);
    let name = name.filter(|(_, rest)| text.len() == bytes && rest.bytes().all(|byte| byte == b'x'));
    digest_of_text(name.map_or(text, |(name, _)| name))
}

/// Puts `text` into the history if no client can have written it, since its digest explains nothing.
pub(super) fn record_if_foreign(text: &str, bytes: usize) {
    if named(text, bytes) != Some(text) {
        let shown = text.chars().take(TEXT_CHARS_MAX).collect();
        sim::node::record(Fact::Value { value: digest(text, bytes), text: shown });
    }
}

/// 32 hexadecimal digits are already a digest; other text is hashed.
pub(super) fn digest_of_text(text: &str) -> Digest {
    let is_digest = text.len() == NAME_BYTES && text.bytes().all(|byte| byte.is_ascii_hexdigit());
    let bytes = is_digest.then(|| u128::from_str_radix(text, 16).ok()).flatten();
    bytes.map_or_else(|| Digest::of(text.as_bytes()), |bytes| Digest(bytes.to_be_bytes()))
}

/// The value that an operation wrote, wherever it is in `text`.
pub(super) fn named(text: &str, bytes: usize) -> Option<&str> {
    let mut words = text.split(|sign: char| !sign.is_ascii_alphanumeric());
    let is_name = |word: &&str| {
        // Hashes and ids of the service have as many digits.
        word.len() == length(word, bytes)
            && word.starts_with("000")
            && word.get(..NAME_BYTES).is_some_and(|name| name.bytes().all(|byte| byte.is_ascii_hexdigit()))
    };
    words.find(is_name)
}

/// The value in `body`, which may be JSON or a page; `None` for an empty body or result set.
pub(super) fn find(body: &str, bytes: usize) -> Option<String> {
    let text = named(body, bytes).unwrap_or(body).trim();
    let is_empty = text.is_empty() || serde_json::from_str(text).is_ok_and(|json| is_empty(&json));
    (!is_empty).then(|| text.to_owned())
}

/// Whether `json` is nothing, or has only what describes a result set: counts, flags, and any text beside an empty list.
fn is_empty(json: &Value) -> bool {
    let is_none = |json: &Value| json.is_null() || json.as_array().is_some_and(Vec::is_empty);
    let describes = |json: &Value| json.is_number() || json.is_boolean() || is_empty(json);
    match json {
        Value::Null => true,
        Value::String(text) => text.is_empty(),
        Value::Array(entries) => entries.iter().all(is_empty),
        Value::Object(fields) => fields.values().any(is_none) || fields.values().all(describes),
        Value::Number(_) | Value::Bool(_) => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_is_known_by_its_name_where_it_is_whole() {
        for bytes in [32, 100, 100_000] {
            let (one, other) = (of(Id::new(0, 4), bytes), of(Id::new(0, 5), bytes));
            assert_eq!(one.len(), bytes);
            assert_eq!(digest(&one, bytes).to_string(), "00000000000100000000000000000005");
            assert_eq!((id(&one, bytes), id(&one, bytes + 1)), (Some(Id::new(0, 4)), None));
            assert_ne!(digest(&one, bytes), digest(&other, bytes));
            assert_eq!(find(&format!(r#"{{"key":"k1","value":"{one}"}}"#), bytes), Some(one));
        }
        let torn = of(Id::new(0, 4), 100).replace("xxxx", "xx\0x");
        assert_eq!(digest(&torn, 100), Digest::of(torn.as_bytes()));
        for empty in ["", "null", r#"{"rows": [], "status": "ok"}"#, r#"{"results": [{"statement_id": 0}]}"#]
        {
            assert_eq!(find(empty, 32), None, "{empty}");
        }
        assert!(find(r#"{"rows": ["other"]}"#, 32).is_some());
        assert_eq!(find("something else", 32), Some("something else".to_owned()));
    }
}
