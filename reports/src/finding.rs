//! What batches, sweeps and surveys find, in the one form that the writers for code scanning take.

use invariants::outcomes::Severity;
use sim::history::Digest;
use std::path::{Path, PathBuf};

/// One cause of failures.
pub(crate) struct Finding {
    /// The system or scenario that has it.
    pub(crate) subject: String,
    pub(crate) harm: Harm,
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

/// What goes wrong.
pub(crate) struct Harm {
    pub(crate) rule: Rule,
    /// Tells it from the other harms of its subject, and stays the same if lines move.
    pub(crate) key: String,
    pub(crate) headline: String,
    /// What follows the headline where there is room for only one line.
    pub(crate) gist: Option<String>,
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

/// All that a command has found.
pub(crate) struct Findings {
    /// What it has tested, and the file of that.
    pub(crate) subject: String,
    pub(crate) file: String,
    /// The worst first.
    pub(crate) all: Vec<Finding>,
    pub(crate) notes: Vec<Note>,
    /// Why findings may be missing, as a sentence. Platforms take a finding that is absent for fixed.
    pub(crate) incompleteness: Option<String>,
    /// What else a reader must know to trust them.
    pub(crate) caveats: Vec<String>,
    /// How to check a fix, as a sentence.
    pub(crate) help: &'static str,
}

impl Finding {
    /// By this, platforms know it again after the next commit.
    pub(crate) fn fingerprint(&self) -> String {
        Digest::of(format!("{} {}", self.subject, self.harm.key).as_bytes()).to_string()
    }
}

impl Place {
    /// A whole file.
    pub(crate) fn of(file: String) -> Self {
        Self { file, ..Self::default() }
    }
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
