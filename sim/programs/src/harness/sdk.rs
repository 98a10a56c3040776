//! The messages of Antithesis's SDKs: <https://antithesis.com/docs/using_antithesis/sdk/fallback/>.

use serde_json::{Map, Value};
use sim::history::Fact;
use sim::{fault, node, time};
use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::time::Duration;

/// The keys of the messages that have an effect.
const KEYS: [&str; 3] = ["antithesis_assert", "antithesis_setup", "antithesis_stop_faults"];
const POLL: Duration = Duration::from_millis(20);
/// The most characters of an assertion's details that the history keeps.
const DETAIL_CHARS_MAX: usize = 2000;
/// The history keeps this many failures of one assertion.
const FAILURES_MOST: usize = 20;

thread_local! {
    /// Whether a program has reported `setup_complete`. Each world has its own thread.
    static IS_SET_UP: Cell<bool> = const { Cell::new(false) };
    /// The number of messages about evaluated assertions.
    static EVALUATED: Cell<u64> = const { Cell::new(0) };
    /// Until when programs have asked for no faults.
    static QUIET_NS: Cell<u64> = const { Cell::new(0) };
    /// The recorded assertions, each with whether it was evaluated and true, and the number of that record.
    static RECORDED: RefCell<BTreeSet<(String, [bool; 3], usize)>> = const { RefCell::new(BTreeSet::new()) };
}

/// What a line of an SDK says.
#[derive(Debug, PartialEq)]
enum Message {
    Fact(Fact),
    SetUp,
    StopFaults(Duration),
    /// Its version, or guidance for a search.
    Other,
}

/// Acts on `line` if it is a message of an SDK, and returns whether it is.
pub(crate) fn hear(line: &str) -> bool {
    let Some(message) = parse(line) else { return false };
    if matches!(message, Message::Fact(Fact::Assertion { hit: true, .. })) {
        EVALUATED.set(EVALUATED.get() + 1);
    }
    match message {
        Message::Fact(fact) if is_news(&fact) => node::record(fact),
        Message::SetUp if !IS_SET_UP.replace(true) => {
            node::record(Fact::Note { text: "hogwash: the setup is complete".to_owned() })
        }
        Message::StopFaults(length) => {
            node::record(Fact::Note { text: format!("hogwash: faults pause for {length:?}") });
            fault::pause(length);
            let length_ns = u64::try_from(length.as_nanos()).unwrap_or(u64::MAX);
            QUIET_NS.set(QUIET_NS.get().max(time::Instant::now().as_nanos().saturating_add(length_ns)));
        }
        _ => {}
    }
    true
}

pub(super) fn evaluated() -> u64 {
    EVALUATED.get()
}

/// Whether a program has asked for no faults now.
pub(super) fn is_quiet() -> bool {
    time::Instant::now().as_nanos() < QUIET_NS.get()
}

/// Lets the faults begin, unless a program has asked for a longer pause.
pub(super) fn resume_faults() {
    fault::resume();
    if let left_ns @ 1.. = QUIET_NS.get().saturating_sub(time::Instant::now().as_nanos()) {
        fault::pause(Duration::from_nanos(left_ns));
    }
}

/// Each process repeats its catalogue, and a script reports every evaluation.
fn is_news(fact: &Fact) -> bool {
    let Fact::Assertion { name, is_mark, hit, ok, .. } = fact else { return true };
    let most = if *hit && !ok && !is_mark { FAILURES_MOST } else { 1 };
    RECORDED.with_borrow_mut(|known| {
        (0..most).any(|number| known.insert((name.clone(), [*is_mark, *hit, *ok], number)))
    })
}

/// Waits until a program has reported `setup_complete`, or the load is over. Returns whether one has.
pub(crate) async fn await_setup() -> bool {
    while !IS_SET_UP.get() && !fault::are_over() {
        time::sleep(POLL).await;
    }
    IS_SET_UP.get()
}

fn parse(line: &str) -> Option<Message> {
    let text = line.trim_start_matches('\u{feff}').trim();
    let (is_object, rest) = text.strip_prefix('{').map_or((false, text), |rest| (true, rest.trim_start()));
    // In indented JSON, a message's key begins a line of its own.
    let key = rest.strip_prefix('"').and_then(|rest| rest.split_once('"'));
    let is_message = key.is_some_and(|(key, rest)| match is_object {
        true => key.starts_with("antithesis_"),
        false => KEYS.contains(&key) && rest.trim_start().starts_with(':'),
    });
    (is_message || is_object && rest.contains("\"antithesis_")).then_some(())?;
    let invalid = |why: &str| Message::Fact(Fact::RunError { reason: format!("{why}: {}", shortened(text)) });
    let read = |text: &str| serde_json::from_str::<Map<String, Value>>(text);
    // Python writes such numbers, which JSON lacks, and half of a surrogate pair for each byte that isn't UTF-8.
    let finite =
        |text: &str| text.replace("-Infinity", "null").replace("Infinity", "null").replace("NaN", "null");
    let Ok(fields) =
        read(text).or_else(|_| read(&finite(text))).or_else(|_| read(&finite(&whole_letters(text))))
    else {
        return is_message.then(|| invalid("a message of an SDK must be one line of JSON"));
    };
    let (name, body) = fields.iter().find(|(name, _)| name.starts_with("antithesis_"))?;
    Some(match name.as_str() {
        "antithesis_assert" => assertion(body).map_or_else(
            || invalid("an assertion needs a `message`, a known `assert_type`, and true or false in `hit`, `must_hit` and `condition`"),
            Message::Fact,
        ),
        "antithesis_setup" if body["status"] == "complete" => Message::SetUp,
        "antithesis_stop_faults" => {
            Message::StopFaults(Duration::try_from_secs_f64(body.as_str()?.parse().ok()?).ok()?)
        }
        "antithesis_sdk" | "antithesis_guidance" => Message::Other,
        _ => return None,
    })
}

/// The JSON `text` with a replacement character for each escaped surrogate.
fn whole_letters(text: &str) -> String {
    let mut parts = text.split("\\ud");
    let first = parts.next().unwrap_or_default().to_owned();
    parts.fold(first, |all, part| {
        match part.get(3..).filter(|_| part.bytes().take(3).all(|byte| byte.is_ascii_hexdigit())) {
            Some(rest) => all + "\\ufffd" + rest,
            None => all + "\\ud" + part,
        }
    })
}

fn assertion(body: &Value) -> Option<Fact> {
    let (hit, must_hit) = (body["hit"].as_bool()?, body["must_hit"].as_bool());
    let is_due = must_hit.unwrap_or(true);
    let (is_mark, ok) = match body["assert_type"].as_str()? {
        "always" => (false, body["condition"].as_bool().or((!hit).then_some(false))?),
        "sometimes" => (true, body["condition"].as_bool().or((!hit).then_some(false))?),
        // Only this field tells `reachable` from `unreachable`.
        "reachability" => (must_hit?, is_due),
        _ => return None,
    };
    let place = match (
        body["location"]["file"].as_str().unwrap_or_default(),
        body["location"]["begin_line"].as_u64(),
    ) {
        (file, Some(line @ 1..)) if !file.is_empty() => format!("{file}:{line}"),
        (file, _) => file.to_owned(),
    };
    let has_details =
        !body["details"].is_null() && body["details"].as_object().is_none_or(|all| !all.is_empty());
    let detail = if hit && !ok && !is_mark && has_details {
        shortened(&body["details"].to_string())
    } else {
        String::new()
    };
    let name = body["message"].as_str().or(body["id"].as_str())?.to_owned();
    Some(Fact::Assertion { name, place, is_mark, is_due, hit, ok: hit && ok, detail })
}

fn shortened(text: &str) -> String {
    match text.char_indices().nth(DETAIL_CHARS_MAX) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(kind: &str, must_hit: bool, hit: bool, condition: bool) -> (bool, bool, String) {
        let line = format!(
            r#"{{"antithesis_assert": {{"message": "m", "assert_type": "{kind}", "must_hit": {must_hit}, "hit": {hit},
            "condition": {condition}, "location": {{"file": "a.go", "begin_line": 7}}, "details": {{"n": 1}}}}}}"#
        );
        let Some(Message::Fact(Fact::Assertion { place, is_mark, ok, detail, .. })) = parse(&line) else {
            panic!("{line}")
        };
        assert_eq!(place, "a.go:7");
        (is_mark, ok, detail)
    }

    #[test]
    fn only_a_false_always_and_a_reached_unreachable_fail() {
        let failed = (false, false, r#"{"n":1}"#.to_owned());
        assert_eq!(read("always", true, true, false), failed);
        // SDKs differ in the condition that they give these.
        assert_eq!(
            [true, false].map(|condition| read("reachability", false, true, condition)),
            [failed.clone(), failed]
        );
        assert_eq!(read("always", false, true, true), (false, true, String::new()));
        assert_eq!(read("sometimes", true, true, false), (true, false, String::new()));
        assert_eq!(read("reachability", true, true, true), (true, true, String::new()));
        assert_eq!(read("reachability", true, false, true), (true, false, String::new()));
    }

    #[test]
    fn details_may_have_bytes_that_are_no_text() {
        let line = r#"{"antithesis_assert": {"message": "m", "assert_type": "always", "hit": true, "condition": false,
            "details": {"key": "k\udcff1"}}}"#;
        let Some(Message::Fact(Fact::Assertion { detail, .. })) = parse(line) else { panic!("{line}") };
        assert_eq!(detail, "{\"key\":\"k\u{fffd}1\"}");
    }

    #[test]
    fn a_damaged_message_is_named_and_a_log_is_left_alone() {
        let indented = r#"  "antithesis_assert": {"#;
        let unsure = r#"{"antithesis_assert": {"message": "m", "assert_type": "reachability", "hit": true}}"#;
        for line in
            [r#"{"antithesis_assert": {"message": "m"}}"#, r#"{"antithesis_setup": "#, indented, unsure]
        {
            assert!(matches!(parse(line), Some(Message::Fact(Fact::RunError { .. }))), "{line}");
        }
        assert_eq!(parse(r#"{ "antithesis_setup": {"status": "complete"}}"#), Some(Message::SetUp));
        assert_eq!(parse(r#"{"at": 1, "antithesis_setup": {"status": "complete"}}"#), Some(Message::SetUp));
        for line in [r#"{"msg": "antithesis_setup"}"#, r#"{"msg": "antithesis_"#, r#"  "antithesis_setup","#]
        {
            assert_eq!(parse(line), None, "{line}");
        }
    }
}
