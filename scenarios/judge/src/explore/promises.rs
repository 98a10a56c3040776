//! Checks the recording against the team's own rules. No reference shows an effect that is always missing.

use super::Lab;
use crate::observe::operations::Operation;
use crate::observe::recording::Exchange;
use crate::requests::{self, vary};
use crate::rules::{self, Rule};
use invariants::outcomes::Part;
use serde_json::Value;
use sim::history::{Fact, Id, Manner};
use sim::node::record;

/// In a rule about a read: the field for its status, the value of a field with the request's text, and of one that isn't there.
const STATUS: &str = "(status)";
const AS_SENT: &str = "(as sent)";
const ABSENT: &str = "(absent)";

impl Lab {
    /// Records the first request of `operation` as a round of the law `effects`, with the ID `aim`.
    pub(super) fn keeps_promises(&self, aim: &str, Operation { name, exchanges, .. }: &Operation) {
        let (id, index) = (Id::new(0, u32::try_from(exchanges[0]).unwrap_or(0)), exchanges[0]);
        let exchange @ Exchange { before, after, calls, .. } = self.exchange(index);
        let mut found = Vec::new();
        for rule in self.rules.get(name).into_iter().flatten() {
            match rule {
                Rule::Moves { count, limit, amount } => {
                    let effect = count.to_string();
                    record(Fact::Rule {
                        operation: name.clone(),
                        effect: effect.clone(),
                        limit: *limit,
                        amount: *amount,
                    });
                    found.push(Fact::Effect { effect, amount: count.between(before, after, calls) });
                }
                Rule::Reaches(place) => {
                    found.push(Fact::Trace { id, effect: place.clone(), found: reaches(exchange, place) })
                }
                Rule::Shows { view, field, value } => {
                    found.extend(self.shown(index, view, field, value).map(|shown| {
                        let (view, replica) = (format!("{view} {field}"), "the service".to_owned());
                        Fact::Shown {
                            id,
                            view,
                            replica,
                            found: shown.clone(),
                            learned: value.clone(),
                            before: shown,
                        }
                    }))
                }
            }
        }
        record(Fact::Round { manner: Manner::Served, aim: aim.to_owned() });
        let sent = [Fact::Perform { id, operation: name.clone() }, Fact::Acknowledge { id }];
        sent.into_iter().chain(found).chain([Fact::Quiet { obstacle: String::new() }]).for_each(record);
    }

    /// The `field` of the read `view` after an exchange, as JSON. `None` if there is no such read, or if `wanted` is a number, which
    /// depends on earlier requests, or stands for text.
    fn shown(&self, index: usize, view: &str, field: &str, wanted: &str) -> Option<String> {
        let read = self.reads_after(index).into_iter().find(|read| self.operations.names[*read] == view)?;
        let response = &self.exchange(read).response;
        if field == STATUS {
            return Some(response.status.to_string());
        }
        let body: Value = serde_json::from_slice(&response.body).ok()?;
        let is_comparable =
            wanted != AS_SENT && rules::amount(wanted.trim_matches('"')).is_none() && !field.contains('(');
        let value = body.pointer(&format!("/{}", field.replace('.', "/")));
        is_comparable.then(|| value.map_or(ABSENT.to_owned(), Value::to_string))
    }
}

/// Whether a text of the request has arrived in a table or a kind of call. One without text, such as an upload, can't tell.
fn reaches(exchange: &Exchange, place: &str) -> bool {
    let is_text = |(place, value): &(vary::Place, String)| {
        matches!(place, vary::Place::Body(_)) && vary::is_text(value)
    };
    let texts =
        Vec::from_iter(vary::values(&exchange.request).into_iter().filter(is_text).map(|(_, text)| text));
    let calls =
        || exchange.calls.iter().filter(|entry| matches!(&entry.part, Part::Call(name) if name == place));
    let is_called = |text: &String| {
        calls().flat_map(|call| &call.fields).flat_map(|(_, value)| value).any(|value| value.contains(text))
    };
    texts.is_empty()
        || !requests::secrets(&exchange.request).is_empty()
        || texts.iter().any(|text| rules::has_text(&exchange.after, place, text) || is_called(text))
}
