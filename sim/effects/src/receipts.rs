//! Counts the calls that took effect at their receiver. A retry is no second effect if the receiver can recognise it.

use crate::state::{Calls, failures, is_bookkeeping, is_time, marks};
use decode::{Call, Reply};
use serde_json::{Map, Value};
use sim::history::Digest;
use std::collections::{BTreeMap, BTreeSet};

/// A receipt that calls about this many things get is a mock's constant. Two may get one from a counter that a restart has reset.
const SUBJECTS_MAX: usize = 3;

/// Fields by which a receiver tells a message's repeats. An `event_id` without a type may be that of a concert.
const MESSAGE_IDS: [&str; 2] = ["messageid", "notificationid"];

#[derive(Debug, Default)]
pub(crate) struct Receipts {
    pub(crate) calls: BTreeMap<String, Calls>,
    /// What identifies the calls so far, by their kind.
    known: BTreeSet<(String, String)>,
    /// By kind and receipt, what the first calls that got it were about.
    subjects: BTreeMap<(String, String), BTreeSet<String>>,
}

impl Receipts {
    /// The receiver has accepted `call`.
    pub(crate) fn add(&mut self, kind: &str, call: &Call, reply: &Reply) {
        let mut identities = keys(call);
        let receipt = receipt(call, reply);
        // A receiver that gives each repeat a new ID doesn't recognise it.
        let given = receipt.as_ref().map_or("", |(receipt, _)| receipt);
        identities.extend(named_message(call).map(|message| format!("message {message} {given}")));
        if let Some((receipt, subject)) = receipt {
            let subjects = self.subjects.entry((kind.to_owned(), receipt.clone())).or_default();
            if subjects.len() < SUBJECTS_MAX {
                subjects.insert(subject.clone());
            }
            identities.extend((subjects.len() < SUBJECTS_MAX).then(|| format!("receipt {receipt}{subject}")));
        }
        let count = identities.len();
        let new = identities
            .into_iter()
            .filter(|identity| self.known.insert((kind.to_owned(), identity.clone())))
            .count();
        let content = format!("content {}", Digest::of(call.text.as_bytes()));
        let is_distinct = self.known.insert((kind.to_owned(), content));
        let calls = self.calls.entry(kind.to_owned()).or_default();
        let is_effect = new == count && (is_distinct || !is_recognised(reply));
        let is_notice =
            call.http.as_ref().is_none_or(|request| failures(&fields(&request.body)).next().is_some());
        calls.count += usize::from(is_effect);
        calls.unnamed += usize::from(call.http.is_none() && call.key.is_none());
        calls.notices += usize::from(is_effect && is_notice);
        calls.distinct += usize::from(is_distinct);
        calls.marks.extend(marks(&call.text));
    }
}

fn fields(body: &[u8]) -> Map<String, Value> {
    serde_json::from_slice(body).unwrap_or_default()
}

fn is_key(name: &str) -> bool {
    ["idempoten", "dedup"].iter().any(|word| name.to_lowercase().contains(word))
}

/// Whether the receiver says that it has had this call before.
fn is_recognised(reply: &Reply) -> bool {
    let is_word =
        |text: &str| ["duplicate", "replay", "already"].iter().any(|word| text.to_lowercase().contains(word));
    let says = |(name, value): (&String, &Value)| {
        (is_word(name) && *value == true) || value.as_str().is_some_and(is_word)
    };
    reply.http.as_ref().is_some_and(|response| fields(&response.body).iter().any(says))
}

/// Each of these is equal only for a retry of the same call.
fn keys(call: &Call) -> Vec<String> {
    let mut keys = Vec::from_iter(call.key.as_ref().map(|key| format!("key {key}")));
    let Some(request) = &call.http else { return keys };
    if matches!(request.method.as_str(), "PUT" | "DELETE") {
        keys.push(format!("target {} {}", request.target, String::from_utf8_lossy(&request.body)));
    }
    let sent = fields(&request.body);
    let in_body =
        sent.iter().filter(|(name, key)| is_key(name) && !key.is_null() && key.as_str() != Some(""));
    keys.extend(in_body.map(|(_, key)| format!("key {key}")));
    keys
}

/// The content of a call that has the ID of a message or an event, without what differs between its tries.
fn named_message(call: &Call) -> Option<Value> {
    let mut sent = fields(&call.http.as_ref()?.body);
    let plain = |name: &String| name.to_lowercase().replace('_', "");
    let is_event = sent.keys().any(|name| ["type", "event", "eventtype"].contains(&&*plain(name)));
    let is_id =
        |name: &String| MESSAGE_IDS.contains(&&*plain(name)) || (is_event && plain(name) == "eventid");
    let is_named = sent.iter().any(|(name, id)| is_id(name) && !id.is_null());
    sent.retain(|name, _| !is_bookkeeping(name) && !is_time(name));
    is_named.then_some(Value::Object(sent))
}

/// The ID that the receiver gives, and what the call is about: its target, its text and its own IDs.
fn receipt(call: &Call, reply: &Reply) -> Option<(String, String)> {
    let (request, response) = (call.http.as_ref()?, reply.http.as_ref()?);
    let sent = fields(&request.body);
    let receipt = Some(new_ids(&fields(&response.body), &sent)).filter(|ids| !ids.is_empty())?;
    let is_id = |name: &str| name.to_lowercase().ends_with("id") && !is_key(name);
    let ids = sent.iter().filter(|(name, _)| is_id(name)).map(|(_, value)| value.to_string());
    let mut about: String = marks(&call.text).chain(ids).collect();
    if about.is_empty() && !receipt.to_lowercase().contains("id=") {
        // Only the whole body then tells its calls apart.
        about = String::from_utf8_lossy(&request.body).into_owned();
    }
    Some((receipt, format!("{} {about}", request.target)))
}

/// The IDs in `answer` that weren't `sent`. Without any, those in its envelope, or else its references.
fn new_ids(answer: &Map<String, Value>, sent: &Map<String, Value>) -> String {
    let given = |fields: &Map<String, Value>, is_wanted: &dyn Fn(&str, &Value) -> bool| -> String {
        let own = fields.iter().filter(|(name, value)| !value.is_null() && !sent.contains_key(*name));
        own.filter(|(name, value)| is_wanted(name, value))
            .map(|(name, value)| format!("{name}={value} "))
            .collect()
    };
    let is_id =
        |name: &str, _: &Value| name == "id" || ["_id", "Id", "ID"].iter().any(|end| name.ends_with(end));
    // Such as `ch_17`. A time or an amount has no letter in front, and a state has no digit.
    let is_reference = |_: &str, value: &Value| {
        let is_code = |text: &str| {
            text.len() >= 4
                && text.starts_with(char::is_alphabetic)
                && text.contains(char::is_numeric)
                && text.chars().all(|sign| sign.is_ascii_alphanumeric() || "_-".contains(sign))
                && marks(text).next().is_none()
        };
        value.as_str().is_some_and(is_code) && !sent.values().any(|other| other == value)
    };
    let inner = answer.values().filter_map(Value::as_object).map(|inner| given(inner, &is_id)).collect();
    [given(answer, &is_id), inner, given(answer, &is_reference)]
        .into_iter()
        .find(|ids| !ids.is_empty())
        .unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;
    use decode::{Decoder, Message, Side};

    /// The number of effects of these calls: a header, a body, and the answer's body.
    fn count(calls: &[(&str, &str, &str)]) -> usize {
        let mut receipts = Receipts::default();
        for (header, body, answer) in calls {
            let mut decoder = Decoder::default();
            let request = format!("POST /a HTTP/1.1\r\n{header}content-length: {}\r\n\r\n{body}", body.len());
            let response =
                format!("HTTP/1.1 201 Created\r\ncontent-length: {}\r\n\r\n{answer}", answer.len());
            let mut messages = decoder.feed(Side::Client, request.as_bytes());
            messages.extend(decoder.feed(Side::Server, response.as_bytes()));
            let [Message::Call(call), Message::Reply(reply)] = &messages[..] else {
                panic!("one call and its reply")
            };
            receipts.add("a", call, reply);
        }
        receipts.calls["a"].count
    }

    #[test]
    fn a_retry_is_one_effect_only_if_its_receiver_can_tell() {
        let key = "idempotency-key: k\r\n";
        assert_eq!(count(&[(key, r#"{"at": 1}"#, "{}"), (key, r#"{"at": 2}"#, "{}")]), 1);
        assert_eq!(count(&[("", "{}", r#"{"id": 7}"#), ("", "{}", r#"{"id": 7, "again": true}"#)]), 1);
        assert_eq!(count(&[("", "{}", r#"{"id": 7}"#), ("", "{}", r#"{"id": 8}"#)]), 2);
        assert_eq!(count(&[("", "{}", "{}"), ("", "{}", r#"{"duplicate": true}"#)]), 1, "it says so");
        assert_eq!(count(&[("", "{}", r#"{"duplicate": false}"#); 2]), 2);
        assert_eq!(count(&[("", r#"{"event_id": 7, "type": "paid"}"#, "{}"); 2]), 1);
        assert_eq!(count(&[("", r#"{"event_id": 7, "seats": 1}"#, "{}"); 2]), 2);
        assert_eq!(count(&[("", r#"{"messageId": "a"}"#, "{}"); 2]), 1);
        let message = r#"{"message_id": 7}"#;
        assert_eq!(
            count(&[("", message, r#"{"id": 1}"#), ("", message, r#"{"id": 2}"#)]),
            2,
            "a new receipt"
        );
        let seats = [
            r#"{"event_id": 7, "type": "booked", "seat": 1}"#,
            r#"{"event_id": 7, "type": "booked", "seat": 2}"#,
        ];
        assert_eq!(count(&seats.map(|body| ("", body, "{}"))), 2, "other content");
        assert_eq!(count(&[("", "{}", r#"{"data": {"id": 7}}"#); 2]), 1, "in an envelope");
        assert_eq!(count(&[("", "{}", r#"{"charge": "ch_7"}"#); 2]), 1, "a reference");
        assert_eq!(count(&[("", "{}", r#"{"state": "ok", "at": "2026-01-01"}"#); 2]), 2, "no reference");
        assert_eq!(count(&[("", "{}", r#"{"message": "charged order 17", "api": "v2"}"#); 2]), 2, "words");
        let bodies = [r#"{"order": 1}"#, r#"{"order": 2}"#];
        assert_eq!(count(&bodies.map(|body| ("", body, r#"{"server": "mock1"}"#))), 2, "other things");
        assert_eq!(count(&[("", r#"{"a_id": 1}"#, r#"{"a_id": 1}"#); 2]), 2, "an echo");
        assert_eq!(count(&[("", r#"{"idempotency_key": null}"#, "{}"); 2]), 2, "no key");
        assert_eq!(
            count(&[("", r#"{"a_id": 1}"#, r#"{"id": 0}"#), ("", r#"{"a_id": 2}"#, r#"{"id": 0}"#)]),
            2,
            "a mock"
        );
        let bodies = [r#"{"a_id": 1}"#, r#"{"a_id": 2}"#, r#"{"a_id": 3}"#, r#"{"a_id": 3}"#];
        assert_eq!(
            count(&bodies.map(|body| ("", body, r#"{"id": 0}"#))),
            4,
            "a mock's constant is no receipt"
        );
    }
}
