//! Writes JUnit XML, in the schema that Jenkins and most other readers use.

use render::markup::Markup;
use std::fmt::Display;
use std::io::{self, Seek as _, Write};
use tempfile::SpooledTempFile;

/// The most bytes of a suite's cases that stay in memory. A batch may have millions of runs.
const IN_MEMORY_MOST: usize = 1 << 20;

/// A test case.
pub(crate) struct Case {
    /// Its class: packages and a name, separated by dots.
    pub(crate) class: String,
    /// Its name.
    pub(crate) name: String,
    /// How long it took.
    pub(crate) seconds: f64,
    /// Its result.
    pub(crate) result: CaseResult,
    /// What it printed; may be empty.
    pub(crate) output: String,
}

/// The result of a case.
pub(crate) enum CaseResult {
    /// It passed.
    Passed,
    /// It tested nothing, for this reason.
    Skipped(String),
    /// It found a defect.
    Failure(Problem),
    /// It couldn't be run to its end.
    Error(Problem),
}

/// Why a case didn't pass.
pub(crate) struct Problem {
    /// A word for its kind.
    pub(crate) kind: String,
    /// One line.
    pub(crate) message: String,
    /// All details.
    pub(crate) text: String,
}

impl Problem {
    /// A problem whose message is the first line of `text`.
    pub(crate) fn new(kind: &str, text: String) -> Self {
        Self { kind: kind.to_owned(), message: text.lines().next().unwrap_or_default().to_owned(), text }
    }
}

impl Case {
    /// One that took no time, and printed nothing.
    pub(crate) fn new(class: &str, name: &str, result: CaseResult) -> Self {
        Self { class: class.to_owned(), name: name.to_owned(), seconds: 0.0, result, output: String::new() }
    }

    /// Its element, and a line break.
    fn xml(&self) -> String {
        let (mut markup, time) = (Markup::default(), format!("{:.3}", self.seconds));
        let attributes: [(&str, &dyn Display); 3] =
            [("classname", &self.class), ("name", &self.name), ("time", &time)];
        markup.element("testcase", &attributes, |case| {
            let mut problem = |element, Problem { kind, message, text }: &Problem| {
                case.leaf(element, &[("message", message), ("type", kind)], text);
            };
            match &self.result {
                CaseResult::Passed => {}
                CaseResult::Failure(failure) => problem("failure", failure),
                CaseResult::Error(error) => problem("error", error),
                CaseResult::Skipped(why) => case.leaf("skipped", &[("message", why)], ""),
            }
            if !self.output.is_empty() {
                case.leaf("system-out", &[], &self.output);
            }
        });
        markup.finish() + "\n"
    }
}

/// The number of cases by result, and their time.
#[derive(Clone, Copy, Default)]
struct Counts {
    tests: u64,
    failures: u64,
    errors: u64,
    skipped: u64,
    seconds: f64,
}

impl Counts {
    fn of(case: &Case) -> Self {
        Self {
            tests: 1,
            failures: u64::from(matches!(case.result, CaseResult::Failure(_))),
            errors: u64::from(matches!(case.result, CaseResult::Error(_))),
            skipped: u64::from(matches!(case.result, CaseResult::Skipped(_))),
            seconds: case.seconds,
        }
    }

    fn and(self, other: Self) -> Self {
        Self {
            tests: self.tests + other.tests,
            failures: self.failures + other.failures,
            errors: self.errors + other.errors,
            skipped: self.skipped + other.skipped,
            seconds: self.seconds + other.seconds,
        }
    }
}

/// A test suite.
pub(crate) struct Suite {
    name: String,
    counts: Counts,
    /// The elements of its cases, or why these couldn't be kept.
    cases: io::Result<SpooledTempFile>,
    /// Names and values that describe it.
    pub(crate) properties: Vec<(&'static str, String)>,
    /// What it printed; may be empty.
    pub(crate) output: String,
}

impl Suite {
    pub(crate) fn of(name: &str, cases: impl IntoIterator<Item = Case>) -> Self {
        let (counts, properties, output) = Default::default();
        let empty = Ok(SpooledTempFile::new(IN_MEMORY_MOST));
        let mut suite = Self { name: name.to_owned(), counts, cases: empty, properties, output };
        cases.into_iter().for_each(|case| suite.add(&case));
        suite
    }

    pub(crate) fn add(&mut self, case: &Case) {
        self.counts = self.counts.and(Counts::of(case));
        if let Ok(cases) = &mut self.cases
            && let Err(error) = cases.write_all(case.xml().as_bytes())
        {
            self.cases = Err(error);
        }
    }

    /// Replaces the sum of its cases' times, if they have run together.
    pub(crate) fn set_time(&mut self, seconds: f64) {
        self.counts.seconds = seconds;
    }
}

/// Writes a file with `suites`.
pub(crate) fn write(sink: &mut dyn Write, name: &str, suites: &mut [Suite]) -> io::Result<()> {
    let all = suites.iter().fold(Counts::default(), |all, suite| all.and(suite.counts));
    // The schema has no `skipped` for the whole file.
    writeln!(sink, "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<testsuites {}>", attributes(name, all))?;
    for Suite { name, counts, cases, properties, output } in suites {
        let (mut head, mut tail) = (Markup::default(), Markup::default());
        if !properties.is_empty() {
            head.element("properties", &[], |all| {
                for (name, value) in &*properties {
                    all.leaf("property", &[("name", name), ("value", value)], "");
                }
            });
        }
        if !output.is_empty() {
            tail.leaf("system-out", &[], output);
        }
        let attributes = attributes(name, *counts);
        writeln!(sink, "<testsuite {attributes} skipped=\"{}\">{}", counts.skipped, head.finish())?;
        let cases = cases.as_mut().map_err(|error| io::Error::other(format!("a temporary file: {error}")))?;
        cases.rewind()?;
        io::copy(cases, sink)?;
        writeln!(sink, "{}</testsuite>", tail.finish())?;
    }
    writeln!(sink, "</testsuites>")
}

/// A file with one suite.
pub(crate) fn document(suite: Suite) -> String {
    let mut bytes = Vec::new();
    write(&mut bytes, &suite.name.clone(), &mut [suite]).expect("a few cases stay in memory");
    String::from_utf8(bytes).expect("only text was written")
}

fn attributes(name: &str, Counts { tests, failures, errors, seconds, .. }: Counts) -> String {
    let mut escaped = Markup::default();
    escaped.text(name);
    let name = escaped.finish();
    format!(r#"name="{name}" tests="{tests}" failures="{failures}" errors="{errors}" time="{seconds:.3}""#)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_counts_its_cases_and_escapes_their_text() {
        let problem = || Problem::new("kind", "<one>\ntwo".to_owned());
        let outcomes = [
            CaseResult::Passed,
            CaseResult::Skipped("why".to_owned()),
            CaseResult::Failure(problem()),
            CaseResult::Failure(problem()),
            CaseResult::Error(problem()),
        ];
        let cases = outcomes.map(|result| Case { seconds: 0.5, ..Case::new("a", "b", result) });
        let file = document(Suite::of("\"&", cases));
        let file = roxmltree::Document::parse(&file).unwrap();
        let find = |name| file.descendants().find(|node| node.has_tag_name(name)).unwrap();
        let values = ["name", "tests", "failures", "errors", "skipped", "time"];
        let values = values.map(|name| find("testsuite").attribute(name).unwrap());
        assert_eq!(values, ["\"&", "5", "2", "1", "1", "2.500"]);
        assert_eq!(find("error").attribute("message"), Some("<one>"));
    }

    #[test]
    fn cases_that_do_not_fit_in_memory_are_written_whole() {
        let cases = (0..30_000).map(|number| Case::new("a", &number.to_string(), CaseResult::Passed));
        let suite = Suite::of("long", cases);
        assert!(suite.cases.as_ref().unwrap().is_rolled());
        assert_eq!(document(suite).matches("<testcase ").count(), 30_000);
    }
}
