//! The same message with one field damaged, as a careless producer would send it.

use super::{Field, all};
use decode::HttpRequest;
use decode::broker::Content;
use serde_json::{Map, Value};

/// The most texts of a binary payload that are damaged.
const TEXTS_MAX: usize = 3;

/// Each damaged form of `content`, after its flaw in words. Those that no parser takes come first.
pub(crate) fn of_message(content: &Content) -> Vec<(String, Content)> {
    if !content.payload.is_empty() {
        let whole = |(words, payload)| (words, Content { payload, ..content.clone() });
        return of_payload(&content.payload).into_iter().map(whole).collect();
    }
    // An entry of a stream has only fields.
    let mut all = Vec::new();
    for (at, (name, value)) in content.headers.iter().enumerate() {
        let of_field = |(words, new): (String, Option<Vec<u8>>)| {
            let mut damaged = content.clone();
            damaged.headers.splice(at..=at, new.map(|new| (name.clone(), new)));
            // Redis takes no entry without fields.
            damaged.headers.extend(damaged.headers.is_empty().then(|| ("a".to_owned(), Vec::new())));
            (words.strip_prefix("body ").map_or(words.clone(), |flaw| format!("{name} {flaw}")), damaged)
        };
        let forms = of_payload(value).into_iter().map(|(words, new)| (words, Some(new)));
        all.extend(forms.chain([("body is missing".to_owned(), None)]).map(of_field));
    }
    all
}

fn of_payload(payload: &[u8]) -> Vec<(String, Vec<u8>)> {
    let is_structure = |json: &Value| json.is_object() || json.is_array();
    let is_line = |text: &&str| !text.contains(char::is_control);
    let mut forms = vec![("body has invalid UTF-8".to_owned(), b"a\xC0\xAF\xFF".to_vec())];
    if serde_json::from_slice::<Value>(payload).is_ok_and(|json| is_structure(&json)) {
        forms.extend(of_body(payload, |_| true));
    } else if let Some(text) = std::str::from_utf8(payload).ok().filter(is_line) {
        // A single value is damaged as a field is.
        let json = Value::Object(Map::from_iter([("body".to_owned(), text.into())])).to_string();
        forms.extend(of_body(json.as_bytes(), |field| *field != Field::Body).into_iter().filter_map(
            |(words, new)| {
                Some((
                    words,
                    serde_json::from_slice::<Value>(&new).ok()?["body"].as_str()?.as_bytes().to_vec(),
                ))
            },
        ));
    } else {
        forms.extend(of_body(payload, |_| true));
        forms.extend(of_binary(payload));
    }
    forms.retain(|(_, new)| new != payload);
    forms
}

/// The forms that `body` would have as that of a request.
fn of_body(body: &[u8], is_wanted: fn(&Field) -> bool) -> Vec<(String, Vec<u8>)> {
    let (method, target) = ("POST".to_owned(), "/".to_owned());
    let request = HttpRequest { method, target, headers: Vec::new(), body: body.to_vec() };
    let mut poisons =
        Vec::from_iter(all(&request, "").into_iter().flatten().filter(|one| is_wanted(&one.field)));
    poisons.sort_by_key(|one| one.field != Field::Body);
    poisons.iter().map(|poison| (poison.words(), poison.apply(&request).body)).collect()
}

/// Protobuf and Avro still parse if a text keeps its length.
fn of_binary(payload: &[u8]) -> Vec<(String, Vec<u8>)> {
    let values = decode::payload::values(&Content { payload: payload.to_vec(), ..Content::default() });
    let texts = values.iter().filter(|value| value.text.len() >= 4).filter_map(|value| {
        Some((value, payload.windows(value.text.len()).position(|part| part == value.text.as_bytes())?))
    });
    let mut forms = Vec::new();
    for (value, at) in texts.take(TEXTS_MAX) {
        for (flaw, byte) in [("has a null byte", 0), ("has invalid UTF-8", 0xff), ("is malformed", b'?')] {
            let mut new = payload.to_vec();
            new[at + value.text.len() / 2] = byte;
            forms.push((format!("{} {flaw}", value.path), new));
        }
    }
    forms
}

#[cfg(test)]
mod tests {
    use super::*;

    fn has(content: &Content, words: &str, headers: &[(&str, &str)], payload: &[u8]) -> bool {
        let headers = headers.iter().map(|(name, value)| ((*name).to_owned(), (*value).into())).collect();
        of_message(content)
            .contains(&(words.to_owned(), Content { key: None, headers, payload: payload.into() }))
    }

    #[test]
    fn a_message_is_damaged_as_a_whole_and_field_by_field() {
        let plain = |payload: &[u8]| Content { payload: payload.into(), ..Content::default() };
        let json = plain(br#"{"cents":5,"id":"a"}"#);
        assert!(has(&json, "body is cut short", &[], b"{"));
        assert!(has(&json, "cents is out of range", &[], br#"{"cents":9223372036854775807,"id":"a"}"#));
        assert!(has(&plain(b"17"), "body is of another type", &[], b"NaN"));
        let protobuf = plain(b"\x0a\x04abcd\x10\x05");
        assert!(has(&protobuf, "body is cut short", &[], b"\x0a\x04ab"));
        assert!(has(&protobuf, "field 1 has a null byte", &[], b"\x0a\x04ab\0d\x10\x05"));
        let headers = vec![("order".to_owned(), br#"{"id":"a"}"#.into()), ("n".to_owned(), b"1".into())];
        let entry = Content { headers, ..Content::default() };
        assert!(has(&entry, "id is missing", &[("order", "{}"), ("n", "1")], b""));
        assert!(has(&entry, "n is out of range", &[("order", r#"{"id":"a"}"#), ("n", "-1")], b""));
        assert!(has(&entry, "order is missing", &[("n", "1")], b""));
    }
}
