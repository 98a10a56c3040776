//! Clients and servers in any language: a line of JSON in their output is recorded as a fact.

use super::value::digest_of_text;
use serde_json::{Map, Value};
use sim::history::{Fact, Id};
use std::cell::Cell;

thread_local! {
    /// Whether any request of this world's programs was answered; `None` without requests. Each world has its own thread.
    static SERVED: Cell<Option<bool>> = const { Cell::new(None) };
}

/// Takes note of requests and answers in a program's fact, so that a run waits until one was served.
pub fn notice(fact: &Fact) {
    match fact {
        Fact::Submit { .. }
        | Fact::Write { .. }
        | Fact::Delete { .. }
        | Fact::Read { .. }
        | Fact::Add { .. }
        | Fact::Publish { .. }
        | Fact::Transact { .. }
        | Fact::CompareAndSet { .. } => {
            SERVED.set(SERVED.get().or(Some(false)));
        }
        Fact::Acknowledge { .. }
        | Fact::Receive { .. }
        | Fact::Refuse { .. }
        | Fact::Written { .. }
        | Fact::Sum { .. }
        | Fact::Confirm { .. }
        | Fact::Commit { .. }
        | Fact::Apply { .. }
        | Fact::Found { .. } => SERVED.set(Some(true)),
        Fact::Note { text } => crate::logs::pass_on(text),
        _ => {}
    }
}

/// Whether programs have sent requests and none was ever answered.
pub(super) fn is_nobody_served() -> bool {
    SERVED.get() == Some(false)
}

/// Facts that only the simulator records.
const OF_THE_WORLD: &[&str] = &[
    "boot",
    "exit",
    "panic",
    "fault-start",
    "fault-effect",
    "fault-end",
    "disk-loss",
    "unsynced",
    "healed",
    "drained",
    "end",
    "set-off",
    "await",
    "overstay",
    "unhealthy",
    "replicas",
    "place",
    "blocked",
    "operated",
    "ready",
    "value",
    "killed",
    "uses",
    "discover",
    "logged-out",
    "poison",
    "unanswered",
    "complete",
    "invalid-fact",
    "unsupported",
    "run-error",
    "assertion",
    "drive",
    "command",
    "command-end",
    "throttle",
];

/// Parses a fact such as `{"fact": "written", "id": "0.4"}`; `None` for other lines.
///
/// An invalid fact becomes a [`Fact::InvalidFact`].
///
/// ```
/// # extern crate hogwash_clients as clients;
/// use clients::fact;
/// use sim::history::{Fact, Id};
///
/// assert_eq!(fact(r#"{"fact": "written", "id": "0.4"}"#), Some(Fact::Written { id: Id::new(0, 4) }));
/// assert_eq!(fact("ready to accept connections"), None);
///
/// let Some(Fact::InvalidFact { why, .. }) = fact(r#"{"fact": "written"}"#) else { panic!("it names no operation") };
/// assert_eq!(why, "`id` is missing");
/// ```
pub fn fact(line: &str) -> Option<Fact> {
    let line = line.trim();
    let fields: Map<String, Value> = serde_json::from_str(line).ok().filter(|_| line.starts_with('{'))?;
    let word = fields.get("fact")?.as_str()?.to_owned();
    let fact = stated(&word, fields).unwrap_or_else(|why| Fact::InvalidFact { why, line: line.to_owned() });
    Some(fact)
}

fn stated(word: &str, fields: Map<String, Value>) -> Result<Fact, String> {
    let known = Fact::fields_of(word).ok_or_else(|| format!("no fact is called `{word}`"))?;
    if OF_THE_WORLD.contains(&word) {
        return Err(format!("only hogwash can say `{word}`"));
    }
    if let Some(other) = fields.keys().find(|name| *name != "fact" && !known.contains(&name.as_str())) {
        return Err(format!("`{word}` has no `{other}`"));
    }
    let mut texts = Vec::new();
    for name in known {
        let text = match fields.get(*name) {
            Some(value) => text(name, value).ok_or_else(|| format!("`{name}` can't be {value}"))?,
            None => default(word, name).ok_or_else(|| format!("`{name}` is missing"))?,
        };
        texts.push(((*name).to_owned(), text));
    }
    Fact::from_fields(word, &texts).ok_or_else(|| format!("a field of `{word}` has the wrong form"))
}

/// The default of a missing field.
fn default(word: &str, name: &str) -> Option<String> {
    match name {
        "attempt" => Some("1".to_owned()),
        "handled" => Some("true".to_owned()),
        "lease" if word == "propose" => Some("0".to_owned()),
        "key" if word == "require" => Some(String::new()),
        "number" if word == "require" => Some("0".to_owned()),
        "revision" if word == "decline" => Some("0".to_owned()),
        "error" if word == "return" => Some(String::new()),
        "puts" | "deletes" => Some(String::new()),
        "session" | "redelivered" | "failed" | "copy" => Some("false".to_owned()),
        "over" => Some("any".to_owned()),
        "kind" => Some("other".to_owned()),
        "ground" => Some("other".to_owned()),
        "then" => Some("give-up".to_owned()),
        "detail" => Some(String::new()),
        _ => None,
    }
}

/// A field as [`Fact::from_fields`] reads it.
fn text(name: &str, value: &Value) -> Option<String> {
    let plain = |value: &Value| match value {
        Value::String(text) => Some(text.clone()),
        Value::Number(number) => Some(number.to_string()),
        Value::Bool(is) => Some(is.to_string()),
        _ => None,
    };
    let digest = |value: &Value| plain(value).map(|text| digest_of_text(&text).to_string());
    match (name, value) {
        ("id", value) => plain(value).map(|text| Id::of_key(&text).to_string()),
        ("steps", Value::Array(steps)) => {
            Some(steps.iter().map(step).collect::<Option<Vec<_>>>()?.join("; "))
        }
        ("entries", Value::Array(entries)) => {
            Some(entries.iter().map(entry).collect::<Option<Vec<_>>>()?.join(","))
        }
        ("versions", Value::Array(versions)) => {
            Some(versions.iter().map(version).collect::<Option<Vec<_>>>()?.join(","))
        }
        ("output", Value::Null) => Some("refusal".to_owned()),
        ("value" | "output", value) => digest(value),
        ("values" | "over" | "content" | "expected", Value::Null) => Some(String::new()),
        ("values" | "over" | "content" | "expected", Value::String(text)) if text.is_empty() => {
            Some(String::new())
        }
        ("values" | "over" | "content" | "expected", Value::Array(values)) => {
            Some(values.iter().map(digest).collect::<Option<Vec<_>>>()?.join(","))
        }
        ("values" | "over" | "content" | "expected", value) => digest(value),
        (_, value) => plain(value),
    }
}

/// An entry of a log, such as `[7, "0.4"]`, as a fact has it.
fn entry(entry: &Value) -> Option<String> {
    let [position, id] = &entry.as_array()?[..] else { return None };
    Some(format!("{}={}", position.as_u64()?, text("id", id)?))
}

/// A version of a key, such as `["k1", "0.4", 7]`, or with `null` a deletion, as a fact has it.
fn version(version: &Value) -> Option<String> {
    let [key, id, revision] = &version.as_array()?[..] else { return None };
    let id = if id.is_null() { String::new() } else { text("id", id)? };
    Some(format!("{}={id}@{}", key.as_str().filter(|key| !key.contains(','))?, revision.as_u64()?))
}

/// A step in Elle's form, such as `["append", 7, 3]` or `["r", 7, [1, 2]]`, as a fact has it.
fn step(step: &Value) -> Option<String> {
    let [verb, key, value] = &step.as_array()?[..] else { return None };
    match verb.as_str()? {
        "append" => Some(format!("append {key} {value}")),
        "r" if value.is_null() => Some(format!("read {key}")),
        "r" => Some(format!("read {key} {value}")),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use sim::history::Digest;

    #[test]
    fn any_text_can_be_a_value_and_is_found_again() {
        let written = fact(r#"{"fact": "write", "id": 7, "key": "k", "value": "seven, or 7"}"#);
        let Some(Fact::Write { id, value, over, .. }) = written else { panic!("{written:?}") };
        assert_eq!((id, over), (Id::of_key("7"), vec![Digest::ANY]));
        let found = |values: &str| fact(&format!(r#"{{"fact": "found", "id": 7, "values": {values}}}"#));
        assert_eq!(found(r#""seven, or 7""#), Some(Fact::Found { id, values: vec![value] }));
        assert_eq!(found(r#"["seven, or 7"]"#), Some(Fact::Found { id, values: vec![value] }));
        for nothing in [r#""""#, "[]", "null"] {
            assert_eq!(found(nothing), Some(Fact::Found { id, values: vec![] }));
        }
    }

    #[test]
    fn the_steps_of_a_transaction_are_those_of_elle() {
        let line =
            r#"{"fact": "commit", "id": 7, "steps": [["append", 1, 3], ["r", 1, [2, 3]], ["r", 2, null]]}"#;
        assert_eq!(fact(line).unwrap().fields()[1].1, "append 1 3; read 1 [2,3]; read 2");
        assert!(matches!(fact(&line.replace("append", "w")), Some(Fact::InvalidFact { .. })));
    }

    #[test]
    fn entries_and_versions_are_lists_of_lists() {
        let last =
            |line: &str| fact(line).unwrap().fields().into_iter().map(|(_, text)| text).collect::<Vec<_>>();
        let contents =
            r#"{"fact": "contents", "queue": "q", "replica": "r", "entries": [[0, "0.4"], [2, "0.5"]]}"#;
        assert_eq!(last(contents), ["q", "r", "0=0.4,2=0.5", "false"]);
        let apply = r#"{"fact": "apply", "id": "0.4", "replica": "r", "revision": 7, "versions": [["a", "0.4", 7], ["b", null, 7]]}"#;
        assert_eq!(last(apply), ["0.4", "r", "7", "a=0.4@7,b=@7"]);
        assert!(matches!(fact(&contents.replace("[2,", "[-2,")), Some(Fact::InvalidFact { .. })));
    }

    #[test]
    fn what_is_no_fact_says_why_and_other_lines_are_left_alone() {
        let why = |line: &str| match fact(line) {
            Some(Fact::InvalidFact { why, .. }) => why,
            other => panic!("{line}: {other:?}"),
        };
        assert_eq!(why(r#"{"fact": "writen", "id": "0.4"}"#), "no fact is called `writen`");
        assert_eq!(why(r#"{"fact": "healed"}"#), "only hogwash can say `healed`");
        assert_eq!(why(r#"{"fact": "written", "id": "0.4", "key": "k"}"#), "`written` has no `key`");
        assert_eq!(why(r#"{"fact": "submit", "id": "0.4", "attempt": {}}"#), "`attempt` can't be {}");
        assert_eq!(
            why(r#"{"fact": "submit", "id": "0.4", "attempt": "one"}"#),
            "a field of `submit` has the wrong form"
        );
        for line in
            ["", "{", "{}", "[1]", r#"{"level": "info", "msg": "fact"}"#, r#""fact""#, r#"{"fact": 1}"#]
        {
            assert_eq!(fact(line), None, "{line}");
        }
    }
}
