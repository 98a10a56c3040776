//! Reads the JSON events of a test binary of Rust.

use super::progress::{LINES_MAX, Report};
use super::{Suite, take_flag};
use serde_json::Value;
use sim::suite::Step;

/// How an event begins.
const START: &str = r#"{ "type": ""#;
/// The flags whose value is the next word.
const WITH_VALUE: [&str; 6] = ["--test-threads", "--skip", "--logfile", "--color", "--shuffle-seed", "-Z"];
const PANICKED: &str = " panicked at ";
/// An event has all that its test has printed. One that is longer is dropped.
const EVENT_BYTES_MAX: usize = 64 << 20;

/// The flags for `suite`. It takes those from `words` that they replace.
pub(super) fn flags(suite: &Suite, words: &mut Vec<String>) -> Vec<String> {
    take_flag(words, &["--format"]);
    let mut flags = vec!["--format=json".to_owned()];
    if !words.iter().any(|word| word.starts_with("-Z")) {
        flags.push("-Zunstable-options".to_owned());
    }
    let is_filter =
        |at: usize| at > 0 && !words[at].starts_with('-') && !WITH_VALUE.contains(&words[at - 1].as_str());
    let has_filter =
        (0..words.len()).any(|at| is_filter(at) || words[at].starts_with("--skip") || words[at] == "--exact");
    if !suite.only.is_empty() {
        let kept = (0..words.len()).filter(|at| !is_filter(*at) && words[*at] != "--exact");
        *words = kept.map(|at| words[at].clone()).collect();
        flags.extend(suite.only.iter().cloned().chain(["--exact".to_owned()]));
    } else if !suite.skipped.is_empty() && !has_filter {
        flags.push("--exact".to_owned());
    }
    flags.extend(suite.skipped.iter().map(|name| format!("--skip={name}")));
    flags
}

#[derive(Default)]
pub(super) struct Reader {
    /// The start of an event that is longer than a line may be.
    begun: String,
    /// What tests have printed since the last event, if nothing captures their output.
    printed: Vec<String>,
}

/// The first panic in `output`, with its place in front; or else the end of `output`.
fn reason(output: &str) -> String {
    let Some((_, panic)) = output.split_once(PANICKED) else {
        return Vec::from_iter(output.trim_end().lines().next_back()).concat();
    };
    let lines = panic.lines().take_while(|line| !line.starts_with("note: run with `RUST_BACKTRACE"));
    Vec::from_iter(lines).join("\n").trim_end().replacen(":\n", ": ", 1)
}

impl Reader {
    /// Gives `say` what is no event, and what a test that fails has printed.
    pub(super) fn read(&mut self, line: &str, say: &dyn Fn(&str)) -> Vec<Report> {
        let at = line.find(START).unwrap_or(line.len());
        let (before, rest) = line.split_at(if self.begun.is_empty() { at } else { 0 });
        if !before.is_empty() || rest.is_empty() {
            say(before);
            if self.printed.len() < LINES_MAX && (!self.printed.is_empty() || before.contains(PANICKED)) {
                self.printed.push(before.to_owned());
            }
        }
        self.begun.push_str(rest);
        let event = serde_json::from_str::<Value>(&self.begun);
        if !event.as_ref().is_err_and(serde_json::Error::is_eof) || self.begun.len() > EVENT_BYTES_MAX {
            self.begun.clear();
        }
        let Some(event) = event.ok().filter(|event| event["type"] == "test") else { return Vec::new() };
        let text = |field: &str| event[field].as_str().unwrap_or_default();
        text("stdout").lines().for_each(say);
        let (step, detail) = match text("event") {
            "started" => (Step::Begin, String::new()),
            "ok" => (Step::Pass, String::new()),
            "ignored" => (Step::Skip, text("message").to_owned()),
            "failed" if !text("message").is_empty() => (Step::Fail, text("message").to_owned()),
            "failed" => (Step::Fail, reason(&[text("stdout"), &self.printed.join("\n")].concat())),
            _ => return Vec::new(),
        };
        if step.has_run() {
            self.printed.clear();
        }
        vec![Report::Test(text("name").to_owned(), step, detail)]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_event_may_be_split_and_follow_other_output() {
        let mut reader = Reader::default();
        let lines = [
            r#"no break{ "type": "test", "name": "a::b", "event": "failed", "stdout": "\nthread 'a::b' panicked at src/"#,
            r#"lib.rs:7:5:\nsold twice\nnote: run with `RUST_BACKTRACE=1`\n" }"#,
        ];
        let reports = Vec::from_iter(lines.into_iter().flat_map(|line| reader.read(line, &|_| ())));
        assert_eq!(
            reports,
            [Report::Test("a::b".to_owned(), Step::Fail, "src/lib.rs:7:5: sold twice".to_owned())]
        );
    }
}
