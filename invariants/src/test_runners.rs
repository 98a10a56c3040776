//! Reads what test runners say at their end. A program whose runners ran no test has shown nothing, whatever its exit code.

use crate::logs::without_colours;

/// What one program has printed.
#[derive(Default)]
pub(crate) struct Summaries {
    /// Whether any summary had a test that ran, and the first that had none.
    has_run: bool,
    empty: Option<String>,
    /// Since the last summary: whether a test ran, and the first sign of one that didn't.
    passed: bool,
    skipped: Option<String>,
    /// The number of tests that Python's `unittest` has just named, which includes skipped ones.
    counted: Option<u64>,
}

/// The number that `text` has just before `words`.
fn before(text: &str, words: &str) -> Option<u64> {
    text[..text.find(words)?].rsplit(|letter: char| !letter.is_ascii_digit()).next()?.parse().ok()
}

/// The number that follows `words` in `text`.
fn after(text: &str, words: &str) -> Option<u64> {
    text.split_once(words)?.1.split(|letter: char| !letter.is_ascii_digit()).next()?.parse().ok()
}

/// The number of tests that ran, if `line` is a summary that stands alone.
fn ran(line: &str) -> Option<u64> {
    let sum = |words: &[&str]| words.iter().filter_map(|words| before(line, words)).sum();
    let begins = |start: &str| line.starts_with(start);
    let is_count = line.starts_with(|letter: char| letter.is_ascii_digit());
    let is_timed = line
        .rsplit_once(" in ")
        .is_some_and(|(_, time)| time.starts_with(|letter: char| letter.is_ascii_digit()));
    let outcomes = [" passed", " failed", " xfailed", " xpassed", " measured"];
    let has_outcome =
        || outcomes.iter().chain(&[" skipped", " deselected"]).any(|words| before(line, words).is_some());
    match () {
        // Rust, Jest, and pytest.
        () if begins("test result: ") || begins("Tests: ") && line.ends_with(" total") => {
            Some(sum(&outcomes))
        }
        () if is_timed && (is_count && has_outcome() || begins("no tests ran")) => Some(sum(&outcomes)),
        // GoogleTest, JUnit 4 and 5, Node.js, and Mocha.
        () if begins("[  PASSED  ] ") || begins("OK (") && line.ends_with(" tests)") => before(line, " test"),
        () if begins("[ ") && line.ends_with(']') => before(line, " tests successful"),
        () if begins("# pass ") || begins("ℹ pass ") => after(line, "pass "),
        () if is_count && line.ends_with("s)") => before(line, " passing ("),
        () => None,
    }
}

impl Summaries {
    pub(crate) fn read(&mut self, line: &str) {
        let plain = if line.contains('\x1b') { without_colours(line) } else { line.to_owned() };
        let line = plain.trim_matches([' ', '=']);
        if line.starts_with("--- PASS") || line.contains(" ns/op") {
            self.passed = true;
        } else if line == "testing: warning: no tests to run" {
            // Go says so too if a filter has matched a test, and none of its subtests.
            (self.passed, self.skipped) = (false, Some(line.to_owned()));
        } else if line.starts_with("--- SKIP") {
            self.skipped.get_or_insert_with(|| line.to_owned());
        } else if line == "PASS" {
            let skipped = self.skipped.take().filter(|_| !self.passed);
            self.passed = false;
            self.close(skipped);
        } else if line.starts_with("Ran ") && line.contains(" in ") {
            self.counted = before(line, " test");
        } else if let Some(count) = self.counted.take_if(|_| line.starts_with("OK") || line == "NO TESTS RAN")
        {
            let skipped = after(line, "skipped=").unwrap_or(0);
            self.close((count <= skipped).then(|| format!("Ran {count} tests: {line}")));
        } else if let Some(count) = ran(line) {
            self.close((count == 0).then(|| line.to_owned()));
        }
    }

    /// A runner has ended. `empty` is its line, if it ran no test.
    fn close(&mut self, empty: Option<String>) {
        self.has_run |= empty.is_none();
        self.empty = self.empty.take().or(empty);
    }

    /// The line that says so, if all its runners ran no test.
    pub(crate) fn without_tests(&self) -> Option<&str> {
        self.empty.as_deref().filter(|_| !self.has_run)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ran_none(output: &str) -> bool {
        let mut summaries = Summaries::default();
        output.lines().for_each(|line| summaries.read(line));
        summaries.without_tests().is_some()
    }

    #[test]
    fn a_runner_that_ran_no_test_is_told_from_one_that_did() {
        for (none, some) in [
            ("testing: warning: no tests to run\nPASS", "PASS"),
            ("--- SKIP: TestA (0.00s)\nPASS", "--- SKIP: TestA (0.00s)\n--- PASS: TestB (0.00s)\nPASS"),
            (
                "--- PASS: TestA (0.00s)\ntesting: warning: no tests to run\nPASS",
                "BenchmarkA 10 5 ns/op\nPASS",
            ),
            (
                "test result: ok. 0 passed; 0 failed; 1 ignored",
                "test result: ok. 10 passed; 0 failed; 1 ignored",
            ),
            ("===== 2 skipped in 0.01s =====", "1 passed, 2 skipped in 0.01s"),
            ("no tests ran in 0.01s", "20 passed in 61.01s (0:01:01)"),
            ("Ran 2 tests in 0.000s\n\nOK (skipped=2)", "Ran 2 tests in 0.000s\n\nOK (skipped=1)"),
            ("[  PASSED  ] 0 tests.", "[  PASSED  ] 1 test."),
            ("[         0 tests successful      ]", "[        10 tests successful      ]"),
            ("OK (0 tests)", "OK (20 tests)"),
            ("# pass 0", "ℹ pass 3"),
            ("  0 passing (1ms)", "  10 passing (1ms)"),
            ("Tests:       2 skipped, 2 total", "Tests:       1 skipped, 1 passed, 2 total"),
        ] {
            assert!(ran_none(none), "{none}");
            assert!(!ran_none(some) && !ran_none(&format!("{none}\n{some}")), "{some}");
        }
        assert!(!ran_none("migrations: 0 passed, 2 skipped"));
    }
}
