//! The known failures of batches and sweeps, so that CI fails only for new ones.
//!
//! The file is the part of `fuzz-finished` that names the distinct violations, so all JSON lines of a batch are a baseline too.

use anyhow::{Context as _, Result};
use scenarios::expectation::Judgement;
use scenarios::fuzz::{Distinct, Failure, Run, RunResult, Summary};
use scenarios::store::Broken;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::path::Path;

const TYPE: &str = "fuzz-finished";

/// The ways in which scenarios are known to break laws.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Baseline {
    distinct: Vec<Known>,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
struct Known {
    scenario: String,
    variant: Option<String>,
    fingerprint: String,
    /// For those who review the file.
    #[serde(default)]
    message: String,
    /// What a scenario has allowed is news once it no longer does.
    #[serde(default, skip_serializing)]
    expected: bool,
}

impl Baseline {
    /// The violations that fail the batch of `summary`.
    pub(crate) fn of(summary: &Summary) -> Self {
        let known = |Distinct { first, broken, .. }: &Distinct| Known {
            scenario: first.scenario.clone(),
            variant: first.variant.clone(),
            fingerprint: broken.fingerprint.clone(),
            message: broken.message.clone(),
            expected: false,
        };
        let mut distinct = Vec::from_iter(summary.distinct.iter().filter(|one| !one.expected).map(known));
        distinct.sort();
        Self { distinct }
    }

    #[expect(clippy::disallowed_methods, reason = "the baseline is a file of the machine")]
    pub(crate) fn read(path: &Path) -> Result<Self> {
        let file = path.display();
        let bytes = std::fs::read(path).with_context(|| {
            format!("the baseline `{file}` can't be read; `fuzz --adopt {file}` writes it")
        })?;
        Self::parse(&sim::encoding::lines(&bytes))
            .with_context(|| format!("`{file}` isn't a file that `fuzz --adopt` wrote"))
    }

    fn parse(text: &str) -> Result<Self> {
        let values =
            serde_json::Deserializer::from_str(text.trim_start_matches('\u{feff}')).into_iter::<Value>();
        let last = values.collect::<Result<Vec<_>, _>>()?.into_iter().rfind(|value| value["type"] == TYPE);
        let mut baseline: Self =
            serde_json::from_value(last.with_context(|| format!("it has no `{TYPE}`"))?)?;
        baseline.distinct.retain(|one| !one.expected);
        Ok(baseline)
    }

    /// Its file.
    pub(crate) fn text(&self) -> String {
        format!("{:#}\n", json!({"v": 1, "type": TYPE, "distinct": self.distinct}))
    }

    /// Whether `run` has `violations`, and only known ones.
    fn has_all<'a>(&self, run: &Run, violations: impl Iterator<Item = &'a Broken>) -> bool {
        let own =
            || self.distinct.iter().filter(|one| one.scenario == run.scenario && one.variant == run.variant);
        let mut violations = violations.peekable();
        violations.peek().is_some()
            && violations.all(|broken| own().any(|one| one.fingerprint == broken.fingerprint))
    }

    /// Whether `run` fails only in known ways. One that didn't end, or served nobody, is never known.
    pub(crate) fn has_run(&self, run: &Run, result: &RunResult) -> bool {
        let RunResult::Ended(summary) = result else { return false };
        let fails = |one: &&Broken| summary.judgements.get(&one.invariant) == Some(&Judgement::Unexpected);
        summary.shows_nothing().is_none() && self.has_all(run, summary.violations.iter().filter(fails))
    }

    /// The same for all runs of `failure`.
    pub(crate) fn has(&self, failure: &Failure) -> bool {
        self.has_all(&failure.first, failure.broken.iter().map(|(broken, _)| broken))
    }

    /// Whether the batch of `summary` has violations that fail it, and only known ones.
    pub(crate) fn has_violations(&self, summary: &Summary) -> bool {
        let mut all = summary.distinct.iter().filter(|one| !one.expected).peekable();
        all.peek().is_some() && all.all(|one| self.has_all(&one.first, std::iter::once(&one.broken)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failure_is_known_only_with_all_its_violations_and_in_its_own_scenario() {
        let baseline = Baseline::parse(
            r#"{"type": "run-finished"} {"type": "fuzz-finished", "distinct": [
                {"scenario": "a", "fingerprint": "lost"}, {"scenario": "a", "fingerprint": "late", "expected": true}]}"#,
        );
        let baseline = Baseline::parse(&baseline.unwrap().text()).unwrap();
        let has = |scenario: &str, fingerprints: &[&str]| {
            let run =
                Run { scenario: scenario.to_owned(), variant: None, seed: 0, guided: false, strike: None };
            let broken =
                |fingerprint: &&str| Broken { fingerprint: (*fingerprint).to_owned(), ..Broken::default() };
            baseline.has_all(&run, Vec::from_iter(fingerprints.iter().map(broken)).iter())
        };
        assert!(has("a", &["lost"]));
        assert!(
            !has("a", &["lost", "twice"]) && !has("a", &["late"]) && !has("b", &["lost"]) && !has("a", &[])
        );
        assert!(["", "no", r#"{"type": "answer"}"#].iter().all(|text| Baseline::parse(text).is_err()));
    }
}
