//! All parts of the result of `survive --from`. Each shard stores its own, and they can be joined.

mod accepted;
mod gaps;
mod summary;
#[cfg(test)]
mod tests;

pub use summary::{Order, Summary};

use crate::answer::Answer;
use crate::change::{Qualification, Rehearsal, Staged};
use crate::reach::Reach;
use crate::worse::Tally;
use invariants::books::Books;
use serde::{Deserialize, Serialize};

/// See [the module](self).
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct Whole {
    /// What names the old version.
    pub from: String,
    /// What differs, and the steps.
    pub outline: Vec<String>,
    /// The differences that no run has.
    pub unapplied: Vec<String>,
    /// What limits a "yes", as far as that is known before any run.
    #[serde(default)]
    pub scope: Vec<Qualification>,
    /// Whether git's trees differ.
    #[serde(default)]
    pub has_other_files: bool,
    /// Whether the change adds or edits `hogwash.toml`, and has no code.
    #[serde(default)]
    pub is_adoption: bool,
    /// The `accept` lines about stages, and those about what gets worse.
    #[serde(default)]
    pub accept_lines: [Vec<String>; 2],
    /// The upgrade and its stages.
    pub staged: Staged,
    /// How much of the change has run, if that is measured.
    pub reach: Option<Reach>,
    /// Whether it makes anything worse.
    pub worse: Option<Tally>,
    /// The failures that those two have found.
    pub further: Vec<Answer>,
    /// What has become of the [unused](Self::unused) programs.
    #[serde(default, skip_serializing_if = "Books::is_empty")]
    pub books: Books,
}

impl Whole {
    /// Its stages, with the gaps.
    pub fn rehearsal(&self) -> Rehearsal {
        let mut rehearsal = self.staged.rehearsal();
        rehearsal.add_gaps(&self.unapplied);
        rehearsal.waive(&self.accept_lines[0]);
        rehearsal
    }

    /// The changed programs that have got no work, if the answer would be a "yes" for requests.
    pub fn unused(&self) -> Vec<String> {
        let summary = self.summary();
        let rests_on_requests = summary.is_yes() && !summary.scope.contains(&Qualification::UpgradeOnly);
        let outline = self.staged.upgrade.outline.iter().filter(|_| rests_on_requests);
        let units = outline.flat_map(|outline| &outline.unused);
        units.map(|unit| self.staged.change.units[*unit].name.clone()).collect()
    }

    /// Its first lines.
    pub fn summary(&self) -> Summary {
        let rehearsal = self.rehearsal();
        if rehearsal.answers.is_empty() {
            let summary = Summary::unchanged(&self.from, self.has_other_files, &self.scope);
            return if self.is_adoption { summary.with_yes() } else { summary };
        }
        let mut summary = rehearsal.summary(&self.staged.change);
        summary.add_further(self.reach.clone().unwrap_or_default(), self.worse.clone(), &self.further);
        summary.add_unjudged(&self.books);
        let uses = self.uses(&rehearsal);
        let limits =
            (!uses.is_empty()).then_some(Qualification::Accepted).into_iter().chain(self.scope.clone());
        summary.add_limits(limits);
        summary.answers.extend(self.about_lines(&uses, summary.is_yes()));
        summary
    }

    /// Whether the old version lacks changes that the named one has. `--strict` doesn't accept that.
    pub fn is_behind(&self) -> bool {
        self.scope.iter().any(|one| matches!(one, Qualification::MergeBase { .. }))
    }

    pub(crate) fn join(&mut self, other: Self) {
        // A limit may have ended the upgrade of one shard only.
        if self.staged.upgrade.unfinished.is_some() && other.staged.upgrade.unfinished.is_none() {
            self.staged.upgrade = other.staged.upgrade;
        }
        self.staged.add(other.staged.answers);
        if other.worse.is_some() {
            self.reach = other.reach;
            self.worse = other.worse;
            self.further = other.further;
            self.books = other.books;
        }
    }
}
