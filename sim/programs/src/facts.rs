//! What programs report: facts with the texts of their values, who waits for whom, and who is still at work.

use serde_json::{Map, Value};
use sim::history::{Digest, Fact};
use sim::net::TcpStream;
use sim::{node, time};
use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::time::Duration;

/// Interval of connection attempts until a program is ready.
const READY_POLL: Duration = Duration::from_millis(20);
/// Interval of the check whether programs have ended.
const END_POLL: Duration = Duration::from_millis(100);
/// Maximum length of a value's text in the history.
const TEXT_CHARS_MAX: usize = 200;

thread_local! {
    /// Values whose text is in the history. Each world has its own thread.
    static TOLD: RefCell<BTreeSet<Digest>> = const { RefCell::new(BTreeSet::new()) };
    /// Who waits for which program.
    static WAITING: RefCell<BTreeSet<(String, String, u16)>> = const { RefCell::new(BTreeSet::new()) };
    /// Number of running programs that end once their work is done.
    static AT_WORK: Cell<u32> = const { Cell::new(0) };
}

/// Records a line of a program's output: a fact, or else a note.
pub(crate) fn record(line: &str) {
    tracing::debug!(target: "hogwash_output", "{}", node::with_mask(|mask| mask.conceal_output(line)));
    if crate::harness::hear(line) {
        return;
    }
    let fact = clients::fact(line).unwrap_or_else(|| Fact::Note { text: line.to_owned() });
    clients::notice(&fact);
    crate::jobs::notice(&fact);
    let new = |(value, _): &(Digest, String)| TOLD.with_borrow_mut(|told| told.insert(*value));
    for (value, text) in values(&fact, line).into_iter().filter(new) {
        node::record(Fact::Value { value, text });
    }
    node::record(fact);
}

/// The values in a fact, with their texts in the line that stated it.
fn values(fact: &Fact, line: &str) -> Vec<(Digest, String)> {
    let (digests, field) = match fact {
        Fact::Write { value, .. } => (std::slice::from_ref(value), "value"),
        Fact::Found { values, .. } | Fact::Hold { values, .. } => (&values[..], "values"),
        _ => return Vec::new(),
    };
    let fields: Map<String, Value> = serde_json::from_str(line).unwrap_or_default();
    let texts = match fields.get(field) {
        Some(Value::Array(texts)) => texts.iter().collect(),
        text => Vec::from_iter(text),
    };
    let short = |text: &Value| {
        let text = text.as_str().map_or_else(|| text.to_string(), str::to_owned);
        match text.char_indices().nth(TEXT_CHARS_MAX) {
            Some((end, _)) => format!("{}…", &text[..end]),
            None => text,
        }
    };
    digests.iter().copied().zip(texts.into_iter().map(short)).collect()
}

/// Waits until the program of `other` answers on `port`.
pub(crate) async fn until_ready(other: &str, port: u16) {
    let me = node::plan().name;
    let mut waits = false;
    while TcpStream::connect(other, port).await.is_err() {
        if !waits && WAITING.with_borrow_mut(|waiting| waiting.insert((me.clone(), other.to_owned(), port))) {
            waits = true;
            node::record(Fact::Await { program: other.to_owned(), port: port.into() });
        }
        time::sleep(READY_POLL).await;
    }
    if waits {
        node::record(Fact::Ready { program: other.to_owned(), port: port.into() });
    }
}

/// A running program that ends once its work is done, such as a client.
pub(crate) struct AtWork;

impl AtWork {
    pub(crate) fn new() -> Self {
        AT_WORK.set(AT_WORK.get() + 1);
        Self
    }
}

impl Drop for AtWork {
    fn drop(&mut self) {
        AT_WORK.set(AT_WORK.get() - 1);
    }
}

/// Waits until all of them have ended.
pub(crate) async fn all_done() {
    while AT_WORK.get() > 0 {
        time::sleep(END_POLL).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_keeps_its_text() {
        let texts = |line: &str| {
            let fact = clients::fact(line).unwrap();
            values(&fact, line).into_iter().map(|(_, text)| text).collect::<Vec<_>>()
        };
        assert_eq!(texts(r#"{"fact": "write", "id": 7, "key": "k", "value": "seven"}"#), ["seven"]);
        assert_eq!(texts(r#"{"fact": "found", "id": 7, "values": ["a", 2]}"#), ["a", "2"]);
        assert_eq!(texts(r#"{"fact": "found", "id": 7, "values": null}"#), [""; 0]);
        let long = "x".repeat(1000);
        assert_eq!(texts(&format!(r#"{{"fact": "found", "id": 7, "values": "{long}"}}"#))[0].len(), 203);
    }
}
