//! The first lines of a rehearsal's result.

mod order;

pub use order::Order;

use super::accepted::{ACCEPTED, SPENT};
use crate::change::{Qualification, Rehearsal, is_late, scope, words};
use crate::reach::Reach;
use crate::worse::Tally;
use catalogue::Kind;
use invariants::books::Books;
use judge::change::{Answer, Change, Finding, Harm, Stage, StageKind, Version};
use serde::{Deserialize, Serialize};
use sim::text::counted;
use std::collections::BTreeSet;

const ROLLS_OUT: &str = "Can it roll out?";
const ORDER: &str = "In which order?";
const UNCHANGED: &str = "No service changes";
const WARNING: &str = "Warning:";
const NOT_JUDGED: &str = "Not judged:";
const SKIPPED: &str = "Skipped:";
/// The questions on which a "yes" for the upgrade itself rests.
const OF_UPGRADE: [Kind; 5] = [Kind::Unapplied, Kind::Unmigrated, Kind::Upgraded, Kind::Install, Kind::Rest];

/// Whether a change can roll out, in which order, and whether it can be rolled back; then its warnings.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Summary {
    /// Each question and its bare answer, as JSON has them.
    pub answers: Vec<(String, String)>,
    /// What limits the first answer, if that is "yes".
    pub scope: Vec<Qualification>,
    /// Whether the order matters, if several were tried.
    pub order: Option<Order>,
    /// How much of the change has run.
    pub reach: Reach,
    /// Whether it makes anything worse.
    pub worse: Option<Tally>,
}

impl Summary {
    /// That of a system which is the same as the version `from`, though git may know of other files that differ.
    pub fn unchanged(from: &str, has_other_files: bool, scope: &[Qualification]) -> Self {
        let (label, remark) = if has_other_files || !scope.is_empty() {
            (UNCHANGED, ", though files differ")
        } else {
            ("Nothing differs", "")
        };
        let answers = vec![(label.to_owned(), format!("from {from}{remark}"))];
        Self { answers, scope: scope.to_vec(), ..Self::default() }
    }

    /// The same after a "yes", for a change that is only about hogwash.
    pub(super) fn with_yes(mut self) -> Self {
        self.answers[0] = (UNCHANGED.to_owned(), "with hogwash's own files, so nothing was run".to_owned());
        self.answers.insert(0, (ROLLS_OUT.to_owned(), "yes".to_owned()));
        self
    }

    /// Its answers for JSON. Without a smoke test, the first is no bare "yes".
    pub fn bare_answers(&self) -> Vec<(String, String)> {
        let mut all = self.answers.clone();
        if self.is_yes() && self.scope.contains(&Qualification::UpgradeOnly) {
            "yes, for the upgrade itself".clone_into(&mut all[0].1);
        }
        all
    }

    pub(super) fn is_yes(&self) -> bool {
        self.answers.first().is_some_and(|(label, answer)| label == ROLLS_OUT && answer == "yes")
    }

    /// Adds `limits` to a "yes".
    pub(super) fn add_limits(&mut self, limits: impl Iterator<Item = Qualification>) {
        if self.is_yes() {
            self.scope.extend(limits);
        }
    }

    /// Takes back a "yes" if `books` have a gap.
    pub(super) fn add_unjudged(&mut self, books: &Books) {
        if let Some((subject, _)) = books.gaps().next().filter(|_| self.is_yes()) {
            self.answers[0].1 = not_known(&format!("the work of {subject}"));
            self.scope.clear();
        }
    }

    /// Each question and its whole answer, for a reader.
    pub fn lines(&self) -> impl Iterator<Item = (&str, String)> {
        let all = self.answers.iter().map(|(label, answer)| match (label.as_str(), &self.order) {
            (label @ (ROLLS_OUT | UNCHANGED), _) => (label, scope::qualified(answer, &self.scope)),
            (ORDER, Some(order)) => (ORDER, order.to_string()),
            (label, _) => (label, answer.clone()),
        });
        // JSON and stored shards keep their word.
        let all = all.map(|(label, answer)| match answer.strip_prefix("not known") {
            Some(reason) => (label, format!("not judged{reason}")),
            None => (label, answer),
        });
        let (warnings, answers): (Vec<_>, Vec<_>) =
            all.partition(|(label, _)| [WARNING, NOT_JUDGED, SKIPPED, ACCEPTED, SPENT].contains(label));
        let worse = self.worse.iter().map(|tally| (Tally::QUESTION, tally.words()));
        answers
            .into_iter()
            .chain(worse)
            .chain(self.reach.headline().map(|text| (Reach::QUESTION, text)))
            .chain(warnings)
    }

    /// Adds how much of the change has run, whether it makes anything worse, and the `failures` that these have found.
    pub(super) fn add_further(
        &mut self,
        reach: Reach,
        worse: Option<Tally>,
        failures: &[crate::answer::Answer],
    ) {
        let (fatal, mild): (Vec<_>, Vec<_>) =
            crate::finding::findings(failures).into_iter().partition(|finding| finding.severity.fails());
        let doubts = || worse.iter().flat_map(|tally| &tally.doubts);
        let mut unseen = Vec::new();
        let Some((_, first)) = self.answers.iter_mut().find(|(label, _)| label == ROLLS_OUT) else { return };
        if let Some(finding) = fatal.first().filter(|_| !first.starts_with("no.")) {
            *first = format!("no. {}", finding.headline);
            self.scope.clear();
        } else if first == "yes" && !self.scope.contains(&Qualification::UpgradeOnly) {
            self.scope.extend(reach.qualification());
            self.scope
                .extend(worse.as_ref().is_some_and(Tally::is_open).then_some(Qualification::WithoutFaults));
            self.scope.extend(doubts().next().map(|_| Qualification::NotJudged));
            unseen.extend(reach.removals());
            unseen.extend(crate::answer::masked_numbers(worse.iter().flat_map(|tally| &tally.masked)));
        }
        let open = doubts().map(|(why, question)| format!("if {question}: {why}")).chain(unseen);
        self.answers.extend(open.map(|line| (NOT_JUDGED.to_owned(), sim::text::harmless(&line))));
        self.answers.extend(mild.iter().map(|finding| (WARNING.to_owned(), finding.headline.clone())));
        self.reach = reach;
        self.worse = worse;
    }
}

fn not_known(gap: &str) -> String {
    format!("not known. Nothing fails, but this isn't judged: {gap}")
}

/// Whether `finding` fails, or would in a rollout that reaches its stage.
fn fails_if_reached(finding: &Finding, change: &Change) -> bool {
    Finding { stage: Stage { is_reached: true, ..finding.stage.clone() }, ..finding.clone() }.fails(change)
}

impl Rehearsal {
    /// Its first lines.
    pub fn summary(&self, change: &Change) -> Summary {
        let all = self.answers.iter().flat_map(|answer| &answer.findings);
        let (back, forward): (Vec<&Finding>, Vec<_>) =
            all.partition(|finding| finding.stage.kind == StageKind::RolledBack);
        let (failures, warnings): (Vec<_>, Vec<_>) =
            forward.into_iter().partition(|finding| finding.fails(change));
        let (broken, mild): (Vec<_>, Vec<_>) =
            back.into_iter().partition(|finding| finding.harm < Harm::Link);
        let safe =
            self.safe_order.as_deref().filter(|_| !self.in_any_order().any(|one| failures.contains(&one)));
        let order =
            safe.filter(|_| failures.is_empty()).and_then(|safe| Order::of(&self.answers, safe, change));
        let mut scope = Vec::new();
        let rolls_out =
            match (failures.first(), self.gaps().min_by_key(|gap| !gap.question.is(Kind::Unapplied))) {
                (Some(first), _) if safe.is_some() => {
                    format!("only in a safe order. {}", words::headline(first))
                }
                (Some(first), _) => format!("no. {}", words::headline(first)),
                (None, Some(gap)) => not_known(&gap.question.text),
                (None, None) if !change.only.is_empty() => {
                    "not known. Nothing fails in the chosen questions".to_owned()
                }
                (None, None) => {
                    // What a safe order avoids needs no downtime.
                    let unavoidable =
                        if order.is_some() { self.in_any_order().collect() } else { warnings.clone() };
                    scope.extend(downtime(&unavoidable, change));
                    scope.extend(self.qualifications.iter().cloned());
                    if self.open().next().is_some() && !scope.contains(&Qualification::UpgradeOnly) {
                        scope.push(Qualification::UpgradeOnly);
                    }
                    "yes".to_owned()
                }
            };
        let mut answers = vec![
            (ROLLS_OUT, rolls_out),
            (ORDER, bare_order(safe, !failures.is_empty(), change)),
            ("Can it be rolled back?", self.rolls_back(&broken, change)),
        ];
        let mut causes = BTreeSet::from_iter(failures.iter().map(|finding| finding.cause()));
        let warnings = warnings.into_iter().chain(mild).filter(|finding| causes.insert(finding.cause()));
        answers.extend(warnings.map(|finding| (WARNING, words::headline(finding))));
        answers.extend(self.skipped_stages().map(|words| (SKIPPED, words)));
        let answers = answers.into_iter().map(|(label, answer)| (label.to_owned(), answer)).collect();
        Summary { answers, scope, order, ..Summary::default() }
    }

    /// Which stages weren't asked, and why.
    fn skipped_stages(&self) -> Option<String> {
        let mixed = (self.skipped > 0).then(|| counted(self.skipped, "mixed stage"));
        let untouched = (self.untouched > 0)
            .then(|| format!("{} without changed code", counted(self.untouched, "stage")));
        let stages = Vec::from_iter(mixed.into_iter().chain(untouched)).join(" and ");
        let why = "both versions make the same calls, and have the same rows and answers";
        (!stages.is_empty()).then(|| format!("{stages}, since {why}; `--all` asks every stage"))
    }

    /// The findings of the questions that try no order.
    fn in_any_order(&self) -> impl Iterator<Item = &Finding> {
        let others = self.answers.iter().filter(|answer| !answer.question.is(Kind::PartialRollout));
        others.flat_map(|answer| &answer.findings)
    }

    /// The answers that aren't judged.
    fn open(&self) -> impl Iterator<Item = &Answer> {
        self.answers
            .iter()
            .filter(|answer| answer.unjudged.is_some() && !self.waived.contains(&answer.question.id))
    }

    /// The answers that keep the first one from being "yes", since they aren't judged.
    pub(super) fn gaps(&self) -> impl Iterator<Item = &Answer> {
        // The upgrade ends with its first answer, or else its outline. A time limit that cuts later stages short leaves its answer.
        let is_narrow = self.qualifications.contains(&Qualification::UpgradeOnly);
        let counts =
            |kind: Kind| OF_UPGRADE.contains(&kind) || kind == Kind::Unfinished && self.outline.is_none();
        let open = self.open().filter(|answer| !self.has_started || !is_late(answer));
        open.filter(move |answer| !is_narrow || answer.question.kind().is_some_and(counts))
    }

    fn rolls_back(&self, broken: &[&Finding], change: &Change) -> String {
        let tried = Vec::from_iter(self.answers.iter().filter(|answer| answer.question.rolls_back));
        let is_judged = |answer: &&Answer| {
            answer.unjudged.is_none() && answer.findings.iter().all(|one| one.harm >= Harm::Link)
        };
        let is_doubtful = self.has(Kind::Unapplied)
            || self.has(Kind::Recording)
            || self.unfinished.is_some()
            || !change.only.is_empty();
        match broken.iter().min_by_key(|finding| !finding.fails(change)) {
            Some(finding) => format!("no. {}", words::headline(finding)),
            None if tried.is_empty() || !tried.iter().all(is_judged) || is_doubtful => "not known".to_owned(),
            None => "yes".to_owned(),
        }
    }
}

/// Whether the "yes" holds only because the old version stops first.
fn downtime(warnings: &[&Finding], change: &Change) -> Option<Qualification> {
    // Replicas that start together, and what the platform refuses, have nothing to do with it.
    let needs_it = |one: &&Finding| {
        !one.stage.is_reached
            && !matches!(one.harm, Harm::AtOnce | Harm::Rejected)
            && fails_if_reached(one, change)
    };
    if change.has_downtime {
        Some(Qualification::PlannedDowntime)
    } else {
        warnings.iter().any(needs_it).then_some(Qualification::NeedsDowntime)
    }
}

fn bare_order(safe: Option<&[String]>, has_failures: bool, change: &Change) -> String {
    let is_single = change.steps(|unit| unit.is_changed() && unit.is_in(Version::New)).concat().len() < 2;
    match safe {
        Some(order) if has_failures => {
            format!(
                "{}. Make sure of that, and say `rollout-order: {}`",
                order.join(", then "),
                order.join(", ")
            )
        }
        Some(_) if is_single => "it has only one step".to_owned(),
        None if has_failures => "none that was tried is safe".to_owned(),
        Some(order) if !order.is_empty() => order.join(", then "),
        _ => "not known".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use judge::change::{Group, Question, Unit, Update};

    /// The summary of a release of a worker and a server. Requests fail in the `harmed` stages, which Compose doesn't reach.
    fn summary(harmed: &[&str], amend: impl Fn(&mut Rehearsal)) -> Summary {
        let names = ["worker", "web"].map(str::to_owned);
        let unit = |name| Unit {
            name,
            update: Update::Recreate,
            groups: [(Version::New, Group::default())].into(),
            ..Unit::default()
        };
        let answer = |id: &str| {
            let finding = serde_json::json!({"harm": "fails", "subject": "GET /", "wrong": [], "clues": judge::change::Clues::default(),
                "stage": {"kind": "partial", "when": id, "is-reached": false}});
            let findings =
                Vec::from_iter(harmed.contains(&id).then(|| serde_json::from_value(finding).unwrap()));
            let question = Question { id: format!("change:{id}"), text: id.to_owned(), rolls_back: false };
            Answer { question, findings, ..Answer::default() }
        };
        let mut rehearsal = Rehearsal::default();
        rehearsal.answers = ["after:worker", "after:web", "after:web:first", "both:web"].map(answer).into();
        rehearsal.safe_order = Some(names.to_vec());
        amend(&mut rehearsal);
        rehearsal.summary(&Change { units: names.map(unit).into(), ..Change::default() })
    }

    #[test]
    fn a_reader_learns_of_downtime_and_of_a_mandatory_order_and_json_keeps_its_values() {
        for (harmed, needs_downtime, order) in [
            (&[][..], false, "worker and web in any order"),
            (&["after:web:first"], false, "only worker, then web"),
            (&["after:worker"], false, "only web, then worker"),
            (&["after:worker", "after:web"], true, "worker, then web"),
            (&["both:web"], true, "worker and web in any order"),
        ] {
            let summary = summary(harmed, |_| {});
            let lines = Vec::from_iter(summary.lines().map(|(_, text)| text));
            assert_eq!(lines[0].starts_with("yes, with downtime"), needs_downtime, "{lines:?}");
            assert!(lines[1].starts_with(order), "{lines:?}");
            assert_eq!([&summary.answers[0].1, &summary.answers[1].1], ["yes", "worker, then web"]);
        }
    }

    #[test]
    fn a_time_limit_leaves_the_yes_for_an_upgrade_that_has_ended() {
        let yes = "yes, for the upgrade itself";
        for (has_ended, answer, in_json) in [(true, yes, yes), (false, "not judged", "not known")] {
            let summary = summary(&[], |rehearsal| {
                rehearsal.qualifications.push(Qualification::UpgradeOnly);
                rehearsal.outline = has_ended.then(judge::change::Outline::default);
                rehearsal.unfinished = Some("the time limit".to_owned());
                rehearsal.add_gaps(&[]);
            });
            assert!(summary.lines().next().unwrap().1.starts_with(answer));
            assert!(summary.bare_answers()[0].1.starts_with(in_json));
        }
    }

    #[test]
    fn a_time_limit_within_the_recording_leaves_the_first_answer() {
        let summary = summary(&[], |rehearsal| {
            rehearsal.has_started = true;
            rehearsal.unfinished = Some("the time limit".to_owned());
            rehearsal.add_gaps(&[]);
        });
        assert!(summary.lines().next().unwrap().1.starts_with("yes, for the upgrade itself"));
    }

    #[test]
    fn a_part_that_is_not_applied_leaves_no_yes_for_the_upgrade_itself() {
        for (unapplied, answer) in
            [(vec![], "yes, for the upgrade itself"), (vec!["a".to_owned()], "not judged")]
        {
            let summary = summary(&[], |rehearsal| {
                rehearsal.qualifications.push(Qualification::UpgradeOnly);
                rehearsal.add_gaps(&unapplied);
            });
            assert!(summary.lines().next().unwrap().1.starts_with(answer));
        }
    }
}
