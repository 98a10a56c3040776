//! The `accept` lines about changes. Each belongs to one difference, whose fingerprint ends it, and to the change that adds it.
//!
//! The lines of 0.9.0 and before have no fingerprint. They accept each difference of their kind.

use super::{Change, Finding, Harm};
use crate::service::without_numbers;
use invariants::outcomes::versions::Sent;
use invariants::outcomes::{ACCEPT, accepting};
use serde::{Deserialize, Serialize};
use sim::history::Digest;
use sim::plan::Plan;
use std::collections::{BTreeMap, BTreeSet};

const PART: &str = "the change";
const MARK: &str = " @";
const DIGITS: usize = 8;

/// One use of a line.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Accepted {
    /// As the rules file has it.
    pub line: String,
    /// The operation, service or table.
    pub subject: String,
    /// What would have been wrong with it.
    pub what: String,
}

impl Accepted {
    /// Whether its line has no fingerprint, and so accepts later differences too.
    pub fn is_lasting(&self) -> bool {
        without_fingerprint(&self.line) == self.line
    }
}

/// The fingerprint of the difference that `text` describes.
pub fn fingerprint(text: &str) -> String {
    Digest::of(text.as_bytes()).to_string()[..DIGITS].to_owned()
}

/// `line` for the one difference with this `fingerprint`, if there is one.
pub fn with_fingerprint(line: &str, fingerprint: &str) -> String {
    if fingerprint.is_empty() { line.to_owned() } else { format!("{line}{MARK}{fingerprint}") }
}

fn without_fingerprint(line: &str) -> &str {
    let is_fingerprint =
        |end: &str| end.len() == DIGITS && end.bytes().all(|digit| digit.is_ascii_hexdigit());
    line.rsplit_once(MARK).filter(|(_, end)| is_fingerprint(end)).map_or(line, |(start, _)| start)
}

/// The line that accepts each `damage` of `subject`.
pub fn line(damage: &str, subject: &str) -> String {
    accepting(damage, PART, subject)
}

/// The lines that may accept a difference of one change.
#[derive(Clone, Debug, Default)]
pub struct AcceptLines(BTreeSet<String>);

impl AcceptLines {
    pub(super) fn new(all: &BTreeSet<String>, change: &Change) -> Self {
        Self(all - &change.spent)
    }

    /// Those in the rules file of `plan`.
    pub fn of(plan: &Plan, change: &Change) -> Self {
        Self::new(&crate::accepted_by(plan), change)
    }

    /// Those of the `rules` file that have a fingerprint. Once the old version has them, they are spent.
    pub fn with_fingerprints(rules: &str) -> BTreeSet<String> {
        let mut all = crate::settings::accepted_in(rules.trim_start_matches('\u{feff}'));
        all.retain(|line| without_fingerprint(line) != line);
        all
    }

    /// Those about the stages of a change, and those about what it makes worse.
    pub fn about_changes(&self) -> [Vec<String>; 2] {
        let [of_stages, of_worse] = [format!(" in {PART} for "), format!("{ACCEPT} worse in ")];
        [of_stages, of_worse]
            .map(|words| self.0.iter().filter(|line| line.contains(&words)).cloned().collect())
    }

    /// The one that is among `lines`, with this `fingerprint` or without any.
    pub fn find(&self, lines: impl IntoIterator<Item = String>, fingerprint: &str) -> Option<&String> {
        lines
            .into_iter()
            .find_map(|line| self.0.get(&with_fingerprint(&line, fingerprint)).or(self.0.get(&line)))
    }

    /// The one that accepts `finding`. A failure of the team's own test must be named.
    pub(super) fn accepting(&self, finding: &Finding) -> Option<&String> {
        let Finding { harm, subject, .. } = finding;
        let words = [harm].into_iter().chain(harm.released()).map(|harm| harm.word());
        let words = words.chain((*harm != Harm::TestFails).then(|| "any".to_owned()));
        self.find(words.map(|word| line(&word, subject)), &of_finding(finding))
    }

    /// Whether one is about this harm, whatever its difference.
    pub(super) fn may_accept(&self, harm: Harm, subject: &str) -> bool {
        let wanted = [line(&harm.word(), subject), line("any", subject)];
        self.0.iter().any(|own| wanted.iter().any(|line| line == without_fingerprint(own)))
    }
}

/// The fingerprint of `finding`: by default that of its error, or else of its first sentence.
pub(super) fn of_finding(finding: &Finding) -> String {
    if finding.fingerprint.is_empty() {
        fingerprint(&without_numbers(
            finding.clues.error.as_ref().or(finding.wrong.first()).map_or("", |text| text),
        ))
    } else {
        finding.fingerprint.clone()
    }
}

/// Gives the findings of the new version alone one fingerprint for each harm and subject: that of all their places and values.
/// Those that users have `sent` are left out, since a test may invent them.
pub(super) fn fingerprint_together(all: &mut [Finding], sent: &Sent) {
    // A later release's check mustn't alter the fingerprints in written lines.
    let group = |finding: &Finding| (finding.harm, finding.subject.clone(), finding.stage.since);
    let mut groups = BTreeMap::<_, BTreeSet<String>>::new();
    for finding in all.iter() {
        let values = finding.differences.iter().flat_map(|one| &one.values);
        let mut texts = Vec::from_iter(values.map(|value| {
            let both = [&value.expected, &value.found].into_iter().flatten();
            format!("{} {:?}", value.path, Vec::from_iter(both.filter(|text| !sent.is_in(text))))
        }));
        texts.extend(texts.is_empty().then(|| of_finding(finding)));
        groups.entry(group(finding)).or_default().extend(texts);
    }
    for finding in all {
        finding.fingerprint = fingerprint(&format!("{:?}", groups[&group(finding)]));
    }
}

#[cfg(test)]
mod tests {
    use super::super::{Stage, StageKind};
    use super::*;
    use invariants::effects::Damage;
    use invariants::outcomes::{Difference, Reason, Value};

    fn fee(harm: Harm, expected: &str, found: &str) -> Finding {
        let mut difference = Difference::new(Damage::OtherValues, Reason::Unexplained, String::new());
        let [expected, found] = [expected, found].map(|value| Some(value.to_owned()));
        difference.values.push(Value { path: "fee".to_owned(), found, expected, before: None });
        let plain =
            Finding::new(harm, "GET /".to_owned(), Stage::new(StageKind::Finished, "", true), Vec::new());
        let mut all = [Finding { differences: vec![difference], ..plain }];
        fingerprint_together(&mut all, &Sent::default());
        all[0].clone()
    }

    #[test]
    fn a_line_holds_for_its_own_difference_until_the_old_version_has_it() {
        let [intended, later] = [fee(Harm::Differs, "20", "40"), fee(Harm::Differs, "40", "0")];
        let all = BTreeSet::from([intended.accepting()]);
        let lines = AcceptLines::new(&all, &Change::default());
        assert!(lines.accepting(&intended).is_some() && lines.accepting(&later).is_none());
        let merged =
            Change { spent: AcceptLines::with_fingerprints(&intended.accepting()), ..Change::default() };
        assert_eq!(AcceptLines::new(&all, &merged).accepting(&intended), None);
    }

    #[test]
    fn a_released_line_keeps_accepting_but_no_failure_of_the_smoke_test() {
        let released = "accept any in the change for GET /";
        assert!(AcceptLines::with_fingerprints(released).is_empty());
        let lines = AcceptLines::new(&[released.to_owned()].into(), &Change::default());
        let is_accepted = |harm| lines.accepting(&fee(harm, "20", "40")).is_some();
        assert_eq!([Harm::Differs, Harm::Fails, Harm::TestFails].map(is_accepted), [true, true, false]);
    }
}
