//! What any strategy finds, in the one form that all writers for CI take.

use crate::junit::Suite;
use invariants::outcomes::Severity;
use sim::history::Digest;
use std::path::{Path, PathBuf};

/// The [help](Report::help) for findings whose evidence has such a command.
pub(crate) const REPRODUCE: &str =
    "The command that follows \"Reproduce with\" makes the same run on your own host.";

/// One cause of failures.
pub(crate) struct Finding {
    /// The system or scenario that has it.
    pub(crate) subject: String,
    pub(crate) rule: Rule,
    /// Tells it from the other findings of its subject, and stays the same if lines move.
    pub(crate) key: String,
    pub(crate) headline: String,
    /// What follows the headline where there is room for only one line.
    pub(crate) gist: Option<String>,
    pub(crate) severity: Severity,
    /// What happened, a sentence each.
    pub(crate) evidence: Vec<String>,
    /// The command that shows or repeats its run.
    pub(crate) run: String,
    /// Its line of code, or else the file of its system.
    pub(crate) place: Place,
    /// The steps that lead to it, each with its line of code.
    pub(crate) steps: Vec<(Place, String)>,
    /// Whether it fails the command: it is severe enough, and no baseline has it.
    pub(crate) fails: bool,
}

/// A kind of finding.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Rule {
    pub(crate) id: String,
    /// What all its findings have in common.
    pub(crate) meaning: &'static str,
}

/// A file, with a line of it if one is known.
#[derive(Clone, Default)]
pub(crate) struct Place {
    /// From the root of the repository.
    pub(crate) file: String,
    /// Counts from 1.
    pub(crate) line: Option<usize>,
    /// The function and the text of that line. Either may be empty.
    pub(crate) function: String,
    pub(crate) code: String,
}

/// A remark on a line of code, which fails nothing.
pub(crate) struct Note {
    pub(crate) rule: Rule,
    pub(crate) place: Place,
    pub(crate) text: String,
    pub(crate) fingerprint: String,
}

/// All that a strategy has found, or several.
#[derive(Default)]
pub(crate) struct Report {
    /// The command.
    pub(crate) title: String,
    /// What it has tested, and the file of that.
    pub(crate) subject: String,
    pub(crate) file: String,
    /// The worst first.
    pub(crate) findings: Vec<Finding>,
    pub(crate) notes: Vec<Note>,
    /// Why findings may be missing, as a [sentence](incomplete). Platforms take a finding that is absent for fixed.
    pub(crate) incompleteness: Option<String>,
    /// What else a reader must know to trust them.
    pub(crate) caveats: Vec<String>,
    /// How to check a fix, as a sentence.
    pub(crate) help: &'static str,
    /// A case for each run, test, question or claim.
    pub(crate) suites: Vec<Suite>,
    /// The summary for a pull request.
    pub(crate) markdown: String,
    /// The lines of a baseline that knows all its findings.
    pub(crate) adoption: String,
}

impl Report {
    /// With that of a `later` strategy, which may show the same findings by other runs.
    pub(crate) fn joined(mut self, later: Self) -> Self {
        for finding in later.findings {
            match self.findings.iter_mut().find(|own| own.fingerprint() == finding.fingerprint()) {
                // Its later runs may break further laws, which the baseline lacks.
                Some(own) => own.fails |= finding.fails,
                None => self.findings.push(finding),
            }
        }
        self.notes.extend(later.notes);
        self.incompleteness = self.incompleteness.or(later.incompleteness);
        self.caveats.extend(later.caveats);
        self.suites.extend(later.suites);
        self.adoption += &later.adoption;
        self.title = "hogwash".to_owned();
        self
    }
}

impl Finding {
    /// A severe one that fails the command, without any evidence yet.
    pub(crate) fn new(subject: &str, rule: Rule, key: String, headline: String, place: Place) -> Self {
        let (subject, severity) = (subject.to_owned(), Severity::High);
        let (gist, evidence, run, steps) = Default::default();
        Self { subject, rule, key, headline, gist, severity, evidence, run, place, steps, fails: true }
    }

    /// By this, platforms know it again after the next commit.
    pub(crate) fn fingerprint(&self) -> String {
        Digest::of(format!("{} {}", self.subject, self.key).as_bytes()).to_string()
    }
}

impl Rule {
    pub(crate) fn new(id: &str, meaning: &'static str) -> Self {
        Self { id: id.to_owned(), meaning }
    }
}

impl Place {
    /// A whole file.
    pub(crate) fn of(file: String) -> Self {
        Self { file, ..Self::default() }
    }
}

/// Says `why` a strategy, such as a `survey`, may lack findings.
pub(crate) fn incomplete(strategy: &str, why: &str) -> String {
    format!("The {strategy} is incomplete: {why}. A finding that is absent here may not be fixed.")
}

/// The root of the repository that has the current folder, or else that folder.
pub(crate) fn repository() -> Option<PathBuf> {
    let here = Path::new(".").canonicalize().ok()?;
    Some(here.ancestors().find(|folder| folder.join(".git").exists()).unwrap_or(&here).to_owned())
}

/// `path` from that root, if it is in there.
pub(crate) fn in_repository(path: &Path) -> Option<String> {
    let path = path.canonicalize().or_else(|_| std::path::absolute(path)).ok()?;
    Some(path.strip_prefix(repository()?).ok()?.to_string_lossy().replace('\\', "/"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_finding_of_two_strategies_is_listed_once_and_fails_if_it_does_in_either() {
        let report = |findings: &[(&str, bool)]| {
            let finding = |&(key, fails): &(&str, bool)| Finding {
                fails,
                ..Finding::new("shop", Rule::new("law", ""), key.to_owned(), String::new(), Place::default())
            };
            Report { findings: findings.iter().map(finding).collect(), ..Report::default() }
        };
        let all = report(&[("lost", false)]).joined(report(&[("lost", true), ("stale", false)]));
        let all = Vec::from_iter(all.findings.iter().map(|one| (one.key.as_str(), one.fails)));
        assert_eq!(all, [("lost", true), ("stale", false)]);
    }
}
