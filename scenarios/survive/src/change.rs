//! Makes the runs that rehearse a change, and turns what they record into answers.
//!
//! A recording also makes the state in which later requests begin, so every simulation needs its own. The rollout starts and
//! stops each replica itself. The questions about faults and load need all replicas of one version, with their start order and
//! health checks. Measuring the reach changes the timing, and a faster clock must be faster from the start. None of these can
//! be a branch of the rollout: both versions must be alive at once, and a branch runs only while its original stands still.

mod findings;
mod overview;
mod places;
mod questions;
pub(crate) mod scope;
pub(crate) mod stages;
pub(crate) mod words;

pub use crate::answer::CHANGE as LAW;
pub use overview::StageOverview;
pub use places::Sources;
pub(crate) use places::{is_code, quoted_code};
pub(crate) use questions::without_load;
pub use questions::{Subject, subject};
pub use scope::Qualification;
pub use stages::{Staged, unsafe_stages};

use catalogue::{Kind, Selector};
use judge::change::{self, News, Outline, Question};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

const UNCOMPARED: &str = "the rehearsal has ended before its answers and rows were compared";

/// Whether `answer` isn't judged because the rehearsal has ended early.
pub(crate) fn is_late(answer: &change::Answer) -> bool {
    answer.question.is(Kind::Unfinished) || answer.unjudged.as_deref() == Some(UNCOMPARED)
}

/// What a rehearsal shows.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", default)]
pub struct Rehearsal {
    /// Why the old version can't be used. Nothing is asked then.
    pub unusable: Option<String>,
    /// What isn't judged.
    pub warnings: Vec<String>,
    /// What the versions do differently, each alone.
    pub differences: Vec<String>,
    /// The differences that the rules file accepts, once for each line.
    pub accepted: Vec<change::Accepted>,
    /// The IDs of the questions that may stay unjudged by the rules file.
    #[serde(skip)]
    pub(crate) waived: BTreeSet<String>,
    /// What limits a "yes".
    pub qualifications: Vec<Qualification>,
    /// Why it has ended before its last question.
    pub unfinished: Option<String>,
    /// The stored run of the upgrade.
    pub run: Option<String>,
    /// By question, the stored run that shows its failure.
    runs: BTreeMap<String, String>,
    pub(crate) outline: Option<Outline>,
    /// Whether the rollout has ended well before any recording, and no run has died since.
    pub has_started: bool,
    /// The limit that has ended it.
    limit: Option<scenarios::sandbox::Cut>,
    pub(crate) answers: Vec<change::Answer>,
    migration: Vec<String>,
    /// The columns that the versions fill differently.
    columns: Vec<String>,
    pub(crate) safe_order: Option<Vec<String>>,
    /// The number of stages that are left out, since both versions do the same.
    pub(crate) skipped: usize,
    /// The number of further ones, in which no changed code runs.
    pub(crate) untouched: usize,
}

impl Rehearsal {
    fn hear(&mut self, news: News) {
        match news {
            News::Begins(_) | News::Probed(_) => {}
            News::Unusable(why) => self.unusable = Some(why),
            News::Warning(text) if self.warnings.contains(&text) => {}
            News::Warning(text) => self.warnings.push(text),
            News::Accepted(one) if self.accepted.iter().any(|own| own.line == one.line) => {}
            News::Accepted(one) => self.accepted.push(one),
            News::Starts { .. } => self.has_started = true,
            News::NoTraffic {} => self.qualifications.push(Qualification::UpgradeOnly),
            News::WrongGuess {} if self.qualifications.contains(&Qualification::Unmigrated) => {}
            News::WrongGuess {} => self.qualifications.push(Qualification::Unmigrated),
            News::Differences(all) => self.differences = all,
            News::Columns(columns) => {
                self.differences.extend((!columns.is_empty()).then(|| {
                    format!("the stores: other values in {}", crate::logs::short(&columns.join(", ")))
                }));
                self.columns = columns;
            }
            News::Migration(statements) => self.migration = statements,
            News::Upgraded(answer) => {
                self.answers.push(change::Answer { unjudged: Some(UNCOMPARED.to_owned()), ..*answer });
            }
            News::Answer(answer) => {
                self.answers.retain(|own| {
                    own.question != answer.question || own.unjudged.as_deref() != Some(UNCOMPARED)
                });
                self.answers.push(*answer);
            }
            News::Outline(outline) => self.outline = Some(*outline),
        }
    }

    /// Adds an answer for each part of the change that is `unapplied`, and for what wasn't asked.
    pub fn add_gaps(&mut self, unapplied: &[String]) {
        let unapplied = (!unapplied.is_empty())
            .then(|| (Kind::Unapplied, "the parts of the change that aren't applied", unapplied.join("; ")));
        let unfinished =
            self.unfinished.clone().map(|why| (Kind::Unfinished, "the remaining questions", why));
        for (kind, text, why) in unapplied.into_iter().chain(unfinished) {
            let question = Question::new(kind, text);
            self.answers.push(change::Answer { question, unjudged: Some(why), ..Default::default() });
        }
    }

    /// Whether the question `id` is judged, and doesn't fail. One that the change no longer has can't.
    pub fn passes(&self, id: &str, change: &change::Change) -> bool {
        let is_fine = |answer: &change::Answer| {
            answer.findings.iter().all(|finding| !finding.fails(change))
                && (answer.question.id != id || answer.unjudged.is_none())
        };
        self.unusable.is_none() && self.unfinished.is_none() && self.answers.iter().all(is_fine)
    }

    /// Whether `selector` has selected one of its questions.
    pub fn has_asked(&self, selector: &Selector) -> bool {
        self.answers.iter().any(|answer| answer.question.is_in(selector))
    }

    /// Whether it has an answer of this `kind`.
    pub fn has(&self, kind: Kind) -> bool {
        self.answers.iter().any(|answer| answer.question.is(kind))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_result_of_an_upgrade_stays_until_its_whole_answer_comes_and_is_no_pass() {
        let whole = change::Answer { question: Question::new(Kind::Upgraded, ""), ..Default::default() };
        let mut rehearsal = Rehearsal::default();
        rehearsal.hear(News::Upgraded(whole.clone().into()));
        assert!(rehearsal.answers[0].unjudged.is_some());
        rehearsal.hear(News::Answer(whole.clone().into()));
        assert_eq!(rehearsal.answers, [whole]);
    }

    #[test]
    fn a_missing_smoke_test_or_a_wrong_guess_of_the_migration_limits_the_yes_once() {
        let mut rehearsal = Rehearsal::default();
        for news in
            [News::Begins(String::new()), News::WrongGuess {}, News::NoTraffic {}, News::WrongGuess {}]
        {
            rehearsal.hear(news);
        }
        assert_eq!(rehearsal.qualifications, [Qualification::Unmigrated, Qualification::UpgradeOnly]);
    }

    #[test]
    fn a_survey_rehearses_the_next_command_and_the_bad_configuration_of_a_job() {
        for (keys, expected) in [
            ("", &[][..]),
            ("next = 'false'", &["upgrade:migrate", "rollback:migrate"]),
            ("bad-env = { TZ = 'Mars' }", &["bad-config:migrate"]),
        ] {
            let plan = crate::plan_of(&format!("[nodes.migrate]\nrun = 'true'\nonce = true\n{keys}"));
            let all = without_load(&plan);
            assert_eq!(Vec::from_iter(all.iter().map(|question| question.id.as_str())), expected);
            assert!(all.iter().all(|question| subject(&plan, question).is_some()), "{keys}");
        }
    }

    #[test]
    fn the_faults_of_a_scenario_are_not_injected_during_a_rehearsal() {
        let plan = crate::plan_of(
            "nodes.web.run = 'true'\n[[fault]]\nat = '0.2s'\nfor = '0.1s'\ninject.crash = { role = 'web' }",
        );
        let rehearsal = change::upgrading(&plan, &change::Change::default());
        assert_eq!([plan.faults.len(), rehearsal.faults.len()], [1, 0]);
    }
}
