//! What JetStream says in subjects and answers: <https://docs.nats.io/reference/reference-protocols/nats_api_reference>.

use crate::broker::{Outcome, Place};
use crate::context::remember;
use serde_json::Value;
use std::collections::BTreeMap;

/// The acknowledgements that a consumer wants.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Policy {
    None,
    /// One covers all earlier messages too.
    All,
    Explicit,
}

/// The policy of each stream's consumers, as far as clients have asked for them.
#[derive(Default)]
pub(crate) struct Consumers(BTreeMap<(String, String), Policy>);

impl Consumers {
    /// Takes an answer of the API, which may describe a consumer.
    pub(super) fn learn(&mut self, answer: &[u8]) {
        let Ok(info) = serde_json::from_slice::<Value>(answer) else { return };
        let policy = match info["config"]["ack_policy"].as_str() {
            Some("none") => Policy::None,
            Some("all") => Policy::All,
            _ => Policy::Explicit,
        };
        if let Some((stream, name)) = info["stream_name"].as_str().zip(info["name"].as_str()) {
            remember(&mut self.0, (stream.to_owned(), name.to_owned()), policy);
        }
    }

    pub(super) fn policy(&self, receipt: &Receipt) -> Policy {
        let key = (receipt.place.log.clone(), receipt.consumer.clone());
        self.0.get(&key).copied().unwrap_or(Policy::Explicit)
    }
}

/// What the reply subject of a delivery says.
pub(super) struct Receipt {
    consumer: String,
    pub(super) place: Place,
    pub(super) deliveries: u64,
}

impl Receipt {
    pub(super) fn of(subject: &str) -> Option<Self> {
        let tokens = Vec::from_iter(subject.strip_prefix("$JS.ACK.")?.split('.'));
        // The longer form begins with a domain and an account.
        let [stream, consumer, deliveries, sequence, ..] = tokens[if tokens.len() > 8 { 2 } else { 0 }..]
        else {
            return None;
        };
        let place = place(stream, sequence.parse().ok()?);
        Some(Self { consumer: consumer.to_owned(), place, deliveries: deliveries.parse().ok()? })
    }
}

/// What an acknowledgement with this body does. One that reports progress does nothing.
pub(super) fn outcome(body: &[u8]) -> Option<Outcome> {
    match body {
        [] | [b'+', b'A', b'C', b'K', ..] | [b'+', b'N', b'X', b'T', ..] | b"+OK" => {
            Some(Outcome::Acknowledged)
        }
        [b'-', b'N', b'A', b'K', ..] => Some(Outcome::Requeued),
        [b'+', b'T', b'E', b'R', b'M', ..] => Some(Outcome::Rejected),
        _ => None,
    }
}

/// Where a stream has stored a message, or its error. Any other answer comes from a subscriber, which has the message.
pub(super) fn confirmation(answer: &[u8]) -> Result<Option<Place>, String> {
    let answer = serde_json::from_slice::<Value>(answer).unwrap_or_default();
    let Some(stream) = answer["stream"].as_str() else { return Ok(None) };
    match &answer["error"] {
        Value::Null => Ok(answer["seq"].as_u64().map(|sequence| place(stream, sequence))),
        error => Err(format!("{} {}", error["code"], error["description"].as_str().unwrap_or_default())),
    }
}

fn place(stream: &str, offset: u64) -> Place {
    Place { log: stream.to_owned(), partition: None, offset, sequence: None }
}
