//! Reads what a test binary of Go prints for `test2json`.

use super::progress::{LINES_MAX, Report};
use super::{Suite, exactly, take_flag};
use linux::suites::Author;
use sim::fault::stalls::Frame;
use sim::suite::Step;
use std::collections::BTreeMap;

/// Begins each line that is Go's own, since Go 1.20.
const MARKER: char = '\x16';
/// Newer releases enclose each error in these, and put the last before any of the four that a test prints itself.
const ERROR_BEGIN: char = '\x0f';
const ERROR_END: char = '\x0e';
const ESCAPE: char = '\x1b';
/// How the runtime's last words begin, and those that mean a hang.
const FATAL: [&str; 2] = ["panic: ", "fatal error: "];
const HANGS: [&str; 2] = ["panic: test timed out", "fatal error: all goroutines are asleep"];
const RACE: &str = "WARNING: DATA RACE";

/// The flags for `suite`. It takes those from `words` that they replace.
pub(super) fn flags(suite: &Suite, words: &mut Vec<String>) -> Vec<String> {
    let pattern = |name: &String| Vec::from_iter(name.split('/').map(exactly)).join("/");
    let mut flags = Vec::new();
    if !words.iter().any(|word| word.starts_with("-test.v")) {
        flags.push("-test.v=test2json".to_owned());
    }
    if !suite.only.is_empty() {
        take_flag(words, &["-test.run", "--test.run"]);
        flags.push(format!("-test.run={}", Vec::from_iter(suite.only.iter().map(pattern)).join("|")));
    }
    if !suite.skipped.is_empty() {
        let own = take_flag(words, &["-test.skip", "--test.skip"]).filter(|own| !own.is_empty());
        flags.push(format!(
            "-test.skip={}",
            Vec::from_iter(suite.skipped.iter().map(pattern).chain(own)).join("|")
        ));
    }
    flags
}

/// `line` as the test has printed it.
pub(super) fn without_markers(line: &str) -> String {
    let is_marker = |sign: &char| matches!(*sign, MARKER | ERROR_BEGIN | ERROR_END | ESCAPE);
    let (mut signs, mut plain) = (line.chars().peekable(), String::new());
    while let Some(sign) = signs.next() {
        match sign {
            ESCAPE => plain.push(signs.next_if(is_marker).unwrap_or(ESCAPE)),
            _ if is_marker(&sign) => {}
            _ => plain.push(sign),
        }
    }
    plain
}

/// Whether a goroutine with these calls prints a failure. The output of older releases doesn't tell `t.Error` from `t.Log`.
pub(super) fn is_assertion(frames: &[Frame]) -> bool {
    let mut methods = frames.iter().filter_map(|frame| frame.function.strip_prefix("testing.(*common)."));
    methods.any(|method| matches!(method, "Error" | "Errorf" | "Fatal" | "Fatalf"))
}

/// What a test has logged.
#[derive(Default)]
struct Log {
    assertions: Vec<String>,
    /// Its last entry, and whether that is an assertion.
    last: Vec<String>,
    is_assertion: bool,
}

#[derive(Default)]
pub(super) struct Reader {
    is_framed: bool,
    /// Whether the runner begins no test after a failure.
    fails_fast: bool,
    /// The process that runs the tests, until its last line. A test may start another test binary.
    process: Option<i32>,
    /// The test whose log follows.
    current: String,
    logs: BTreeMap<String, Log>,
    /// Tests that have failed without an assertion. A panic, a subtest or an example's output may follow, and explain that.
    unexplained: Vec<String>,
    after: Vec<String>,
    failed: Vec<String>,
    /// The runtime's last words, and whether a test has been blamed for them.
    fatal: Vec<String>,
    has_blamed: bool,
    /// Why the runtime gives up, if those words mean a hang.
    hang: Option<String>,
    /// The last report of the race detector, and whether it goes on.
    race: Vec<String>,
    is_in_race: bool,
}

fn push(lines: &mut Vec<String>, line: &str) {
    if lines.len() < LINES_MAX {
        lines.push(line.to_owned());
    }
}

/// Such as `a write at a_test.go:9, and a previous read at a_test.go:12`.
fn accesses(report: &[String]) -> String {
    let access = |part: &[String]| {
        let (kind, _) = part.first()?.split_once(" at 0x")?;
        // Maps and slices are written within the runtime.
        let frame = part[1..].chunks(2).find(|frame| !frame[0].trim_start().starts_with("runtime."))?;
        let place = frame.get(1)?.split_whitespace().next()?.rsplit('/').next()?;
        Some(format!("a {} at {place}", kind.to_lowercase()))
    };
    Vec::from_iter(report.split(String::is_empty).filter_map(access)).join(", and ")
}

impl Reader {
    /// For the program of `command`, which may be within a line for a shell.
    pub(super) fn new(command: &[String]) -> Self {
        let has = |flag: &str| command.iter().any(|word| word.contains(flag));
        let fails_fast = has("-test.failfast") && !has("-test.failfast=false");
        Self { is_framed: has("-test.v=test2json"), fails_fast, ..Self::default() }
    }

    /// Whether a failure may have kept tests from running.
    pub(super) fn has_stopped(&self) -> bool {
        self.fails_fast && !self.failed.is_empty()
    }

    /// `is_assertion` tells whether a failure is being printed.
    pub(super) fn read(
        &mut self,
        line: &str,
        author: Option<Author>,
        is_assertion: &dyn Fn() -> bool,
    ) -> Vec<Report> {
        let process = author.map(|author| author.process);
        if self.process.zip(process).is_some_and(|(own, process)| own != process) {
            return Vec::new();
        }
        let own = line.split_once(MARKER).map(|(_, own)| own);
        self.is_framed |= own.is_some();
        if let Some(reports) =
            own.or((!self.is_framed).then_some(line)).and_then(|own| self.read_own(own.trim()))
        {
            self.process = process.filter(|_| !reports.contains(&Report::Done));
            return reports;
        }
        let (is_error, plain) = (line.starts_with(ERROR_BEGIN), without_markers(line));
        let line = plain.as_str();
        if is_error {
            self.go_on();
        }
        if FATAL.iter().any(|start| line.starts_with(start)) {
            self.hang = HANGS
                .iter()
                .any(|start| line.starts_with(start))
                .then(|| line.split_once(": ").unwrap_or_default().1.to_owned());
            push(&mut self.fatal, line);
            return Vec::from_iter(self.hang.is_some().then_some(Report::MayHang));
        } else if !self.fatal.is_empty() {
            push(&mut self.fatal, line);
        } else if line == RACE {
            (self.race, self.is_in_race) = (Vec::new(), true);
        } else if self.is_in_race {
            self.is_in_race = !line.starts_with("=====");
            self.race.extend(self.is_in_race.then(|| line.to_owned()));
        } else if !self.unexplained.is_empty() {
            push(&mut self.after, line);
        } else if let Some(text) = line.strip_prefix("    ") {
            let log = self.logs.entry(self.current.clone()).or_default();
            if !text.starts_with([' ', '\t']) && !text.is_empty() {
                (log.last, log.is_assertion) = (Vec::new(), is_error || is_assertion());
            }
            push(&mut log.last, text);
            if log.is_assertion {
                push(&mut log.assertions, text);
            }
        }
        Vec::new()
    }

    /// The program goes on, so a test has printed what looked like its last words.
    fn go_on(&mut self) {
        (self.fatal, self.hang) = (Vec::new(), None);
    }

    /// `None` if `line` isn't one of Go's own.
    fn read_own(&mut self, line: &str) -> Option<Vec<Report>> {
        if matches!(line, "PASS" | "FAIL") {
            self.go_on();
            return Some(self.flush().into_iter().chain([Report::Done]).collect());
        }
        let rest = line.strip_prefix("=== ").or_else(|| line.strip_prefix("--- "))?;
        let mut words = rest.split_whitespace();
        let (verb, name) = (words.next()?, words.next().unwrap_or_default().to_owned());
        if name.starts_with("Benchmark") {
            return Some(Vec::new());
        }
        let mut reports = Vec::new();
        if matches!(verb, "RUN" | "CONT" | "PASS:" | "SKIP:") {
            self.go_on();
            reports = if verb.ends_with(':') && !self.is_framed { reports } else { self.flush() };
        }
        match verb {
            "RUN" | "CONT" => reports.push(Report::Test(name.clone(), Step::Begin, String::new())),
            "PAUSE" => reports.push(Report::Rests(name.clone())),
            "NAME" => {}
            "PASS:" | "SKIP:" => {
                let log = self.logs.remove(&name).filter(|_| verb == "SKIP:").unwrap_or_default();
                let step = if verb == "SKIP:" { Step::Skip } else { Step::Pass };
                reports.push(Report::Test(name.clone(), step, log.last.join("\n")));
            }
            "FAIL:" => reports.extend(self.fail(&name)),
            _ => return None,
        }
        self.current = name;
        Some(reports)
    }

    fn fail(&mut self, name: &str) -> Option<Report> {
        self.failed.push(name.to_owned());
        if self.logs.get(name).is_none_or(|log| log.assertions.is_empty()) {
            self.unexplained.push(name.to_owned());
            return None;
        }
        let detail = self.logs.remove(name)?.assertions.join("\n");
        Some(match detail.contains("race detected during execution of test") {
            true => Report::Test(
                name.to_owned(),
                Step::Race,
                format!("{}\n{}", accesses(&self.race), self.race.join("\n")),
            ),
            false => Report::Test(name.to_owned(), Step::Fail, detail),
        })
    }

    /// The ends of the tests that have failed without an assertion. One whose subtest has failed is not to blame.
    pub(super) fn flush(&mut self) -> Vec<Report> {
        let (mut reports, after) = (Vec::new(), std::mem::take(&mut self.after));
        for name in std::mem::take(&mut self.unexplained) {
            let last = self.logs.remove(&name).unwrap_or_default().last;
            let (step, detail) = match self.fatal() {
                _ if self.failed.iter().any(|other| other.starts_with(&format!("{name}/"))) => {
                    (Step::Pass, String::new())
                }
                Some(fatal) => (Step::Crash, fatal),
                None => (Step::Fail, if last.is_empty() { &after } else { &last }.join("\n")),
            };
            self.has_blamed |= step == Step::Crash;
            reports.push(Report::Test(name, step, detail));
        }
        reports
    }

    pub(super) fn fatal(&self) -> Option<String> {
        (!self.fatal.is_empty()).then(|| self.fatal.join("\n"))
    }

    /// Why the program has hung, if it has now ended with `code`. The runtime exits with 2.
    pub(super) fn hang(&self, code: i32) -> Option<String> {
        self.hang.clone().filter(|_| code == 2)
    }

    pub(super) fn has_blamed(&self) -> bool {
        self.has_blamed
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The ends of the tests in `output`, where `!` stands for the marker, and assertions have the word `want`.
    fn ends(output: &str) -> Vec<String> {
        let mut reader = Reader::default();
        let read = |line: &str| reader.read(&line.replace('!', "\x16"), None, &|| line.contains("want"));
        let mut reports = Vec::from_iter(output.lines().flat_map(read));
        reports.extend(reader.flush());
        let end = |report| match report {
            Report::Test(name, step, detail) if step != Step::Begin => {
                Some(format!("{name} {} {}", step.word(), detail.lines().next().unwrap_or_default()))
            }
            _ => None,
        };
        reports.into_iter().filter_map(end).collect()
    }

    #[test]
    fn a_failure_has_its_assertion_and_not_its_last_log_line() {
        let output = "!=== RUN   TestA\n!=== RUN   TestA/b\n    a_test.go:5: 1, want 2\n    a_test.go:9: closing\n--- PASS: TestFake (0.00s)
!--- FAIL: TestA/b (0.00s)\n!--- FAIL: TestA (0.00s)\n!FAIL";
        assert_eq!(ends(output), ["TestA/b fail a_test.go:5: 1, want 2", "TestA pass "]);
    }

    #[test]
    fn an_error_that_go_marks_is_the_assertion() {
        let output = "!=== RUN   TestA\n\x0f    a_test.go:5: \x1b\x1b[1mno\x0e\n    a_test.go:9: closing\n!--- FAIL: TestA (0.00s)\n!FAIL";
        assert_eq!(ends(output), ["TestA fail a_test.go:5: \x1b[1mno"]);
    }

    #[test]
    fn a_panic_explains_the_failure_before_it() {
        let output = "=== RUN   TestA\n    a_test.go:3: no server\n--- SKIP: TestA (0.00s)\n=== RUN   TestB\n--- FAIL: TestB (0.00s)\npanic: boom";
        assert_eq!(ends(output), ["TestA skip a_test.go:3: no server", "TestB crash panic: boom"]);
    }
}
