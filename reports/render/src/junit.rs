//! Writes JUnit XML, in the schema that Jenkins and most other readers use.

use crate::markup::Markup;
use std::fmt::Display;
use std::io::{self, Write};

/// A test case.
pub struct Case {
    /// Its class: packages and a name, separated by dots.
    pub class: String,
    /// Its name.
    pub name: String,
    /// How long it took.
    pub seconds: f64,
    /// Its result.
    pub outcome: Outcome,
    /// What it printed; may be empty.
    pub output: String,
}

/// The result of a case.
pub enum Outcome {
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
pub struct Problem {
    /// A word for its kind.
    pub kind: String,
    /// One line.
    pub message: String,
    /// All details.
    pub text: String,
}

impl Problem {
    /// A problem whose message is the first line of `text`.
    pub fn new(kind: &str, text: String) -> Self {
        Self { kind: kind.to_owned(), message: text.lines().next().unwrap_or_default().to_owned(), text }
    }
}

impl Case {
    /// Its element, and a line break.
    pub fn xml(&self) -> String {
        let (mut markup, time) = (Markup::default(), format!("{:.3}", self.seconds));
        let attributes: [(&str, &dyn Display); 3] =
            [("classname", &self.class), ("name", &self.name), ("time", &time)];
        markup.element("testcase", &attributes, |case| {
            let mut problem = |element, Problem { kind, message, text }: &Problem| {
                case.leaf(element, &[("message", message), ("type", kind)], text);
            };
            match &self.outcome {
                Outcome::Passed => {}
                Outcome::Failure(failure) => problem("failure", failure),
                Outcome::Error(error) => problem("error", error),
                Outcome::Skipped(why) => case.leaf("skipped", &[("message", why)], ""),
            }
            if !self.output.is_empty() {
                case.leaf("system-out", &[], &self.output);
            }
        });
        markup.finish() + "\n"
    }
}

/// The number of cases by result, and their time.
#[derive(Clone, Copy, Debug, Default)]
pub struct Counts {
    tests: u64,
    failures: u64,
    errors: u64,
    skipped: u64,
    /// The time of all cases.
    pub seconds: f64,
}

impl Counts {
    /// These counts with `case`.
    #[must_use]
    pub fn with(self, case: &Case) -> Self {
        self.and(Self {
            tests: 1,
            failures: u64::from(matches!(case.outcome, Outcome::Failure(_))),
            errors: u64::from(matches!(case.outcome, Outcome::Error(_))),
            skipped: u64::from(matches!(case.outcome, Outcome::Skipped(_))),
            seconds: case.seconds,
        })
    }

    /// The sum of both.
    #[must_use]
    pub fn and(self, other: Self) -> Self {
        Self {
            tests: self.tests + other.tests,
            failures: self.failures + other.failures,
            errors: self.errors + other.errors,
            skipped: self.skipped + other.skipped,
            seconds: self.seconds + other.seconds,
        }
    }
}

/// A test suite without its cases.
#[derive(Default)]
pub struct Suite {
    /// Its name.
    pub name: String,
    /// The counts of its cases.
    pub counts: Counts,
    /// Names and values that describe it.
    pub properties: Vec<(&'static str, String)>,
    /// What it printed; may be empty.
    pub output: String,
}

impl Suite {
    /// The suite of `cases`.
    pub fn of(name: &str, cases: &[Case]) -> Self {
        let counts = cases.iter().fold(Counts::default(), Counts::with);
        Self { name: name.to_owned(), counts, ..Self::default() }
    }
}

/// Writes a file with `suites`. `cases` writes the [elements](Case::xml) of the suite with an index, so they needn't be in memory.
pub fn write<W: Write>(
    sink: &mut W,
    name: &str,
    suites: &[Suite],
    mut cases: impl FnMut(usize, &mut W) -> io::Result<()>,
) -> io::Result<()> {
    let all = suites.iter().fold(Counts::default(), |all, suite| all.and(suite.counts));
    // The schema has no `skipped` for the whole file.
    writeln!(sink, "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<testsuites {}>", attributes(name, all))?;
    for (index, Suite { name, counts, properties, output }) in suites.iter().enumerate() {
        let (mut head, mut tail) = (Markup::default(), Markup::default());
        if !properties.is_empty() {
            head.element("properties", &[], |all| {
                for (name, value) in properties {
                    all.leaf("property", &[("name", name), ("value", value)], "");
                }
            });
        }
        if !output.is_empty() {
            tail.leaf("system-out", &[], output);
        }
        let attributes = attributes(name, *counts);
        writeln!(sink, "<testsuite {attributes} skipped=\"{}\">{}", counts.skipped, head.finish())?;
        cases(index, sink)?;
        writeln!(sink, "{}</testsuite>", tail.finish())?;
    }
    writeln!(sink, "</testsuites>")
}

/// A file with one suite.
pub fn document(name: &str, suite: Suite, cases: &[Case]) -> String {
    let mut bytes = Vec::new();
    write(&mut bytes, name, &[suite], |_, sink| {
        cases.iter().try_for_each(|case| sink.write_all(case.xml().as_bytes()))
    })
    .expect("memory takes any write");
    String::from_utf8(bytes).expect("only text was written")
}

/// One file with the suites of two that [`write()`] has written. `None` if either is something else.
pub fn joined(first: &str, second: &str) -> Option<String> {
    // Markup within names and texts is escaped, so these are the root's own tags.
    let parts = |file: &str| {
        let (head, suites) = file.split_once("<testsuites ")?.1.split_once(">\n")?;
        let number =
            |name: &str| head.split_once(&format!(" {name}=\""))?.1.split('"').next().map(str::to_owned);
        let count = |name: &str| number(name)?.parse().ok();
        let (tests, failures, errors) = (count("tests")?, count("failures")?, count("errors")?);
        let counts = Counts { tests, failures, errors, skipped: 0, seconds: number("time")?.parse().ok()? };
        Some((counts, suites.strip_suffix("</testsuites>\n")?.to_owned()))
    };
    let ((counts, suites), (more, further)) = (parts(first)?, parts(second)?);
    let head = attributes("hogwash", counts.and(more));
    Some(format!(
        "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<testsuites {head}>\n{suites}{further}</testsuites>\n"
    ))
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
            Outcome::Passed,
            Outcome::Skipped("why".to_owned()),
            Outcome::Failure(problem()),
            Outcome::Failure(problem()),
            Outcome::Error(problem()),
        ];
        let cases = outcomes.map(|outcome| Case {
            class: "a".to_owned(),
            name: "b".to_owned(),
            seconds: 0.5,
            outcome,
            output: String::new(),
        });
        let file = document("all", Suite::of("\"&", &cases), &cases);
        let file = roxmltree::Document::parse(&file).unwrap();
        let find = |name| file.descendants().find(|node| node.has_tag_name(name)).unwrap();
        let values = ["name", "tests", "failures", "errors", "skipped", "time"];
        let values = values.map(|name| find("testsuite").attribute(name).unwrap());
        assert_eq!(values, ["\"&", "5", "2", "1", "1", "2.500"]);
        assert_eq!(find("error").attribute("message"), Some("<one>"));
    }
}
