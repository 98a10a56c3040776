//! The claims of a review as findings and test cases.

use super::Reviewed;
use crate::baseline::{Acceptance, Baseline};
use crate::finding::{Finding, Place, REPRODUCE, Report, Rule, in_repository, incomplete};
use crate::junit::{Case, CaseResult, Problem, Suite};
use review::answer::{Answer, ClaimAnswer, ClaimVerdict};
use review::file::{USUAL_CLAIM, USUAL_LOSS_CLAIM};
use review::words;
use std::path::Path;

const MISSED: &str = "With all causes, the system misses a claim about its downtime or its risk of loss.";
const UNENDED: &str = "A run of a review doesn't end, which leaves its claims unproven.";

/// The team's own claims that `answer` misses.
fn missed(answer: &Answer) -> impl Iterator<Item = &ClaimAnswer> {
    let own = answer.claims.iter().filter(|claim| ![USUAL_CLAIM, USUAL_LOSS_CLAIM].contains(&&*claim.name));
    own.filter(|claim| claim.correlated.verdict == ClaimVerdict::Missed)
}

/// Those of them that it also misses without the guessed causes in software.
pub(super) fn binding(answer: &Answer) -> impl Iterator<Item = &ClaimAnswer> {
    missed(answer).filter(|claim| answer.binding_verdict(claim) == ClaimVerdict::Missed)
}

/// Whether only those causes make it miss one.
pub(super) fn is_missed_by_guess(answer: &Answer) -> bool {
    missed(answer).count() > binding(answer).count()
}

/// Whether a run has no outcome although all were made, as when a task spins.
fn has_unended(answer: &Answer) -> bool {
    answer.made == answer.runs && !answer.failed.is_empty()
}

/// The review, and the entrance if it has any.
fn subject(answer: &Answer) -> String {
    crate::baseline::subject(&answer.review, answer.way.first().map(|entrance| entrance.roles[0].as_str()))
}

/// What accepts that `answer` misses `claim`.
pub(super) fn acceptance(answer: &Answer, claim: &ClaimAnswer) -> Acceptance {
    Acceptance::new(&subject(answer), [claim.name.clone()])
}

/// The missed claims of `answer` that count, and that the baseline lacks. A guess alone misses none.
pub(super) fn failing<'a>(answer: &'a Answer, guessed: &[String], known: &Baseline) -> Vec<&'a ClaimAnswer> {
    let is_new = |claim: &&ClaimAnswer| !known.has(&acceptance(answer, claim));
    binding(answer).filter(|claim| !guessed.contains(&claim.name)).filter(is_new).collect()
}

impl Reviewed {
    /// The claims that fail the command, each with its answer.
    pub(super) fn failing(&self, known: &Baseline) -> Vec<(&Answer, &ClaimAnswer)> {
        let all = self.answers.iter().enumerate().flat_map(|(index, answer)| {
            let guessed = self.missed_by_guess.get(&index).map_or(&[][..], Vec::as_slice);
            failing(answer, guessed, known).into_iter().map(move |claim| (answer, claim))
        });
        all.collect()
    }

    /// Whether it misses such a claim, or has a run that didn't end.
    pub(super) fn fails(&self, known: &Baseline) -> bool {
        !self.failing(known).is_empty() || self.answers.iter().any(has_unended)
    }

    /// Whether runs or entrances were left out.
    pub(super) fn is_cut_short(&self) -> bool {
        self.has_skipped || self.answers.iter().any(|answer| answer.made < answer.runs)
    }

    /// Its report for CI. `command` makes it again from the review or system in `file`.
    pub(super) fn report(&self, known: &Baseline, file: &Path, command: &str, screen: &[String]) -> Report {
        let file = in_repository(file).unwrap_or_else(|| file.display().to_string());
        let (failing, mut report) = (self.failing(known), Report::default());
        let fails = |claim: &ClaimAnswer| failing.iter().any(|(_, one)| std::ptr::eq(*one, claim));
        for answer in &self.answers {
            let subject = subject(answer);
            let finding = |rule, key: &str, headline: String, text: String| Finding {
                evidence: vec![text, format!("Reproduce with: {command}")],
                run: command.to_owned(),
                ..Finding::new(&subject, rule, key.to_owned(), headline, Place::of(file.clone()))
            };
            for claim in missed(answer) {
                let (headline, text) = (format!("Missed: {}", claim.name), words::sentence(claim, answer));
                report.adoption += &acceptance(answer, claim).line(&text);
                let missed = finding(Rule::new("claim", MISSED), &claim.name, headline, text.clone());
                report.findings.push(Finding { gist: Some(text), fails: fails(claim), ..missed });
            }
            let mut suite =
                Suite::of(&subject, answer.claims.iter().map(|claim| case(answer, claim, fails(claim))));
            if has_unended(answer) {
                let (headline, text) = ("A run has no outcome".to_owned(), answer.failed.join("\n"));
                suite.add(&Case::new(
                    &subject,
                    "each run ends",
                    CaseResult::Error(Problem::new("run", text.clone())),
                ));
                report.findings.push(finding(Rule::new("run", UNENDED), "run", headline, text));
            }
            report.suites.push(suite);
        }
        Report {
            title: "hogwash review".to_owned(),
            subject: self.answers[0].review.clone(),
            file,
            incompleteness: self
                .is_cut_short()
                .then(|| incomplete("review", "it has ended before its last run")),
            caveats: self.notes.clone(),
            help: REPRODUCE,
            markdown: render::markdown::block(&screen.join("\n")),
            ..report
        }
    }
}

fn case(answer: &Answer, claim: &ClaimAnswer, fails: bool) -> Case {
    let (verdict, text) = (claim.correlated.verdict, words::sentence(claim, answer));
    let result = match verdict {
        _ if fails => CaseResult::Failure(Problem::new("missed", text)),
        ClaimVerdict::Met => CaseResult::Passed,
        ClaimVerdict::Missed => CaseResult::Skipped(format!("missed, doesn't fail: {text}")),
        ClaimVerdict::Open => CaseResult::Skipped(format!("{}: {text}", words::verdict(verdict))),
    };
    Case::new(&subject(answer), &claim.name, result)
}
