//! Reads the JSON events of a test binary of Rust.

use super::progress::{LINES_MAX, Report};
use super::{Suite, take_flag, with_flags};
use linux::suites::Author;
use serde_json::Value;
use sim::suite::Step;
use sim::text::quoted;

/// How an event begins.
const START: &str = r#"{ "type": ""#;
/// The flags whose value is the next word.
const WITH_VALUE: [&str; 6] = ["--test-threads", "--skip", "--logfile", "--color", "--shuffle-seed", "-Z"];
const PANICKED: &str = " panicked at ";
/// An event has all that its test has printed. One that is longer is dropped.
const EVENT_BYTES_MAX: usize = 64 << 20;

/// Replaces the filters by the names of the tests that they match. `LIST` prints a line `NAME: test` for each.
const RESOLVE: &str = r#"set -f
all=$(LIST) || exit
for word in $all; do case $word in *:) names="$names ${word%:}";; esac; done
exec "$@" "no test" $names"#;

/// `words` without the filters, and without `--exact`.
fn unfiltered(words: &[String]) -> Vec<String> {
    let is_filter =
        |at: usize| at > 0 && !words[at].starts_with('-') && !WITH_VALUE.contains(&words[at - 1].as_str());
    (0..words.len())
        .filter(|at| !is_filter(*at) && words[*at] != "--exact")
        .map(|at| words[at].clone())
        .collect()
}

/// The command `words`, with the flags for `suite`.
pub(super) fn command(suite: &Suite, mut words: Vec<String>) -> Vec<String> {
    take_flag(&mut words, &["--format"]);
    let mut flags = vec!["--format=json".to_owned()];
    if !words.iter().any(|word| word.starts_with("-Z")) {
        flags.push("-Zunstable-options".to_owned());
    }
    if suite.only.is_empty() && suite.skipped.is_empty() {
        return with_flags(words, flags);
    }
    flags.extend(suite.only.iter().cloned().chain(["--exact".to_owned()]));
    flags.extend(suite.skipped.iter().map(|name| format!("--skip={name}")));
    let exact = with_flags(unfiltered(&words), flags);
    let has_filter = unfiltered(&words) != words || words.iter().any(|word| word.starts_with("--skip"));
    if !suite.only.is_empty() || !has_filter {
        return exact;
    }
    // `--exact` goes for all filters, and without it, `--skip` would leave out each test whose name contains another's.
    let list = with_flags(words, vec!["--list".to_owned(), "--format=terse".to_owned()]);
    let script = RESOLVE.replace("LIST", &Vec::from_iter(list.iter().map(|word| quoted(word))).join(" "));
    ["sh", "-c", &script, "list"].map(str::to_owned).into_iter().chain(exact).collect()
}

#[derive(Default)]
pub(super) struct Reader {
    /// The start of an event that is longer than a line may be.
    begun: String,
    /// What tests have printed since the last event, if nothing captures their output.
    printed: Vec<String>,
    /// The thread that prints the events, from the start of its suite to the end.
    runner: Option<Author>,
    left: u64,
}

/// The first panic in `output`, with its place in front; or else the end of `output`.
fn reason(output: &str) -> String {
    let Some((_, panic)) = output.split_once(PANICKED) else {
        return Vec::from_iter(output.trim_end().lines().next_back()).concat();
    };
    let is_end =
        |line: &str| line.starts_with("note: run with `RUST_BACKTRACE") || line == "stack backtrace:";
    let lines = panic.lines().take_while(|line| !is_end(line));
    Vec::from_iter(lines).join("\n").trim_end().replacen(":\n", ": ", 1)
}

impl Reader {
    /// The number of tests that the runner has announced, and that haven't ended.
    pub(super) fn left(&self) -> u64 {
        self.left
    }

    /// Gives `say` what is no event, and what a test that fails has printed.
    pub(super) fn read(&mut self, line: &str, author: Option<Author>, say: &dyn Fn(&str)) -> Vec<Report> {
        let is_own = self.runner.zip(author).is_none_or(|(runner, author)| runner == author);
        let at = if self.begun.is_empty() { line.find(START) } else { Some(0) };
        let (before, rest) = line.split_at(at.filter(|_| is_own).unwrap_or(line.len()));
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
        let Ok(event) = event else { return Vec::new() };
        if event["type"] == "suite" {
            self.runner = author.filter(|_| event["event"] == "started");
            self.left += event["test_count"].as_u64().unwrap_or(0);
        } else if event["event"] != "started" && event["event"] != "timeout" {
            self.left = self.left.saturating_sub(1);
        }
        if event["type"] != "test" {
            return Vec::new();
        }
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
        let reports = Vec::from_iter(lines.into_iter().flat_map(|line| reader.read(line, None, &|_| ())));
        assert_eq!(
            reports,
            [Report::Test("a::b".to_owned(), Step::Fail, "src/lib.rs:7:5: sold twice".to_owned())]
        );
    }
}
