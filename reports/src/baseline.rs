//! The findings that a team knows, so that only new ones fail a command.
//!
//! The file has JSON lines. An [`Acceptance`] names a finding of any strategy. A survey's lines have its answers, against which
//! it compares each harm.

use anyhow::{Context as _, Result, ensure};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use sim::text::quoted;
use std::path::{Path, PathBuf};

/// The baseline of commands in its folder that name no other.
pub(crate) const USUAL_FILE: &str = "hogwash-known.jsonl";

/// The line that accepts a finding.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Acceptance {
    /// The fingerprints of violations, or the name of a test, a cause or a claim.
    #[serde(rename = "accept")]
    pub(crate) names: Vec<String>,
    /// The system, scenario, test program or review that has it. Empty for any.
    #[serde(rename = "in", default)]
    pub(crate) subject: String,
    /// For those who review the file.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    note: String,
}

/// What is known.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Baseline {
    /// `None` if the command has no baseline, or writes one.
    pub(crate) file: Option<PathBuf>,
    pub(crate) accepted: Vec<Acceptance>,
    /// Whether the command writes the file, and so accepts all that it finds.
    #[serde(skip)]
    pub(crate) is_adopted: bool,
    /// The text of the file, if it has answers of a survey.
    #[serde(skip)]
    pub(crate) survey: Option<String>,
}

/// A distinct violation in the last JSON line of a batch.
#[derive(Deserialize)]
struct Violation {
    scenario: String,
    variant: Option<String>,
    fingerprint: String,
    /// What a scenario has allowed is news once it no longer does.
    #[serde(default)]
    expected: bool,
}

/// The subject of the runs of a scenario.
pub(crate) fn subject(scenario: &str, variant: Option<&str>) -> String {
    variant.map_or(scenario.to_owned(), |variant| format!("{scenario} ({variant})"))
}

impl Acceptance {
    pub(crate) fn new(subject: &str, names: impl IntoIterator<Item = String>) -> Self {
        Self { names: names.into_iter().collect(), subject: subject.to_owned(), note: String::new() }
    }

    fn json(&self) -> String {
        serde_json::to_string(self).expect("texts are JSON")
    }

    /// Its line in a new baseline, with a `note`. Empty if it names nothing.
    pub(crate) fn line(&self, note: &str) -> String {
        if self.names.is_empty() {
            return String::new();
        }
        Self { note: note.to_owned(), ..self.clone() }.json() + "\n"
    }

    /// The shell command that adds it to the baseline in `file`, or else to the usual one.
    pub(crate) fn command(&self, file: Option<&Path>) -> String {
        let (line, file) = (self.json(), file.unwrap_or(Path::new(USUAL_FILE)).display().to_string());
        // The `echo` of some shells interprets backslashes.
        let print = if line.contains('\\') { r"printf '%s\n'" } else { "echo" };
        format!("{print} {} >>{}", quoted(&line), quoted(&file))
    }
}

impl Baseline {
    #[expect(clippy::disallowed_methods, reason = "the baseline is a file of the machine")]
    pub(crate) fn read(path: &Path) -> Result<Self> {
        let file = path.display();
        let bytes = std::fs::read(path)
            .with_context(|| format!("the baseline `{file}` can't be read; `--adopt {file}` writes it"))?;
        let baseline = Self::parse(&sim::encoding::lines(&bytes))
            .with_context(|| format!("`{file}` isn't a baseline, such as `--adopt` writes"))?;
        Ok(Self { file: Some(path.to_owned()), ..baseline })
    }

    fn parse(text: &str) -> Result<Self> {
        let (mut baseline, mut has_results) = (Self::default(), false);
        // A formatter may have given an object several lines.
        let values = serde_json::Deserializer::from_str(text.trim_start_matches('\u{feff}')).into_iter();
        let values = values.collect::<Result<Vec<Value>, _>>()?;
        for value in &values {
            match value["type"].as_str() {
                None => baseline.accepted.push(Acceptance::deserialize(value)?),
                Some("answer") => _ = baseline.survey.get_or_insert_with(|| text.to_owned()),
                Some("fuzz-finished") => {
                    let all = Vec::<Violation>::deserialize(&value["distinct"])?;
                    baseline.accepted.extend(all.into_iter().filter(|one| !one.expected).map(|one| {
                        Acceptance::new(&subject(&one.scenario, one.variant.as_deref()), [one.fingerprint])
                    }));
                }
                Some(_) => continue,
            }
            has_results = true;
        }
        ensure!(has_results || values.is_empty(), "it has neither findings nor answers");
        Ok(baseline)
    }

    /// Whether the command was given one, or writes one.
    pub(crate) fn is_used(&self) -> bool {
        self.file.is_some() || self.is_adopted
    }

    /// The accepted names of `subject`.
    pub(crate) fn names<'a>(&'a self, subject: &'a str) -> impl Iterator<Item = &'a String> {
        self.accepted
            .iter()
            .filter(move |one| one.subject == subject || one.subject.is_empty())
            .flat_map(|one| &one.names)
    }

    /// Whether it has all names of `wanted`. A failure without any is never known.
    pub(crate) fn has(&self, wanted: &Acceptance) -> bool {
        let is_known = |name| self.is_adopted || self.names(&wanted.subject).any(|known| known == name);
        !wanted.names.is_empty() && wanted.names.iter().all(is_known)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failure_is_known_only_with_all_its_names_and_in_its_own_subject() {
        let baseline = Baseline::parse(
            r#"{"type": "run-finished"} {"accept": ["stale"], "in": "a"} {"accept": ["slow"]} {"type": "fuzz-finished", "distinct": [
                {"scenario": "a", "fingerprint": "lost"}, {"scenario": "a", "fingerprint": "late", "expected": true}]}"#,
        )
        .unwrap();
        let has = |subject: &str, names: &[&str]| {
            baseline.has(&Acceptance::new(subject, names.iter().map(|name| (*name).to_owned())))
        };
        assert!(has("a", &["lost", "stale"]) && has("b", &["slow"]));
        assert!(
            !has("a", &["lost", "twice"]) && !has("a", &["late"]) && !has("b", &["lost"]) && !has("a", &[])
        );
    }

    #[test]
    fn a_file_of_another_kind_or_with_a_misspelt_line_is_refused() {
        for text in ["no", r#"{"type": "host"}"#, r#"{"acept": ["a"], "in": "b"}"#, r#"{"in": "a"}"#] {
            assert!(Baseline::parse(text).is_err(), "{text}");
        }
    }
}
