//! The findings of a batch or a sweep.

use super::{Batch, Failure, missing, plain};
use crate::finding::{Finding, Findings, Harm, Place, Rule, in_repository};
use crate::run::reproduce::{is_file, quoted};
use crate::run::words::brief;
use invariants::outcomes::Severity;
use scenarios::fuzz::sweep::{State, Swept};
use sim::text::counted;
use std::path::Path;

const HELP: &str = "The command that follows \"Reproduce with\" makes the same run on your own host.";

impl Batch<'_> {
    /// One for each cause. `left` runs weren't tried.
    pub(crate) fn findings(&self, left: u64, sweeps: &[Swept]) -> Findings {
        let failures = self.failures.iter().filter(|one| !one.is_error).map(|one| self.of_failure(one));
        let unreadable = self.started.unreadable.iter().map(|(path, why)| {
            let rule = Rule { id: "unreadable".to_owned(), meaning: "A regression can't be read." };
            let harm = Harm {
                rule,
                key: "unreadable".to_owned(),
                headline: format!("{path} can't be read"),
                gist: None,
            };
            self.finding(path, path, harm, vec![why.clone()], format!("{} check {}", self.call, quoted(path)))
        });
        let unseen = self.summary.missing.iter().map(|(target, law)| {
            let rule = Rule {
                id: "missing".to_owned(),
                meaning: "No seed breaks a law that the scenario expects to break.",
            };
            let harm =
                Harm { rule, key: format!("missing {law}"), headline: missing(target, law), gist: None };
            let words = self.started.arguments.iter().map(|word| quoted(word));
            let run = words.fold(self.call.clone(), |command, word| format!("{command} {word}"));
            self.finding(&plain(target), target, harm, Vec::new(), run)
        });
        let subject = self.started.files.keys().chain(self.suites.keys()).next().cloned().unwrap_or_default();
        Findings {
            all: failures.chain(unreadable).chain(unseen).collect(),
            file: self.file(&subject),
            subject,
            notes: Vec::new(),
            incompleteness: self.gap(left, sweeps).map(|why| {
                format!("The search is incomplete: {why}. A finding that is absent here may not be fixed.")
            }),
            caveats: Vec::new(),
            help: HELP,
        }
    }

    /// Why it may lack findings.
    fn gap(&self, left: u64, sweeps: &[Swept]) -> Option<String> {
        let summary = self.summary;
        let unjudged = summary.errors + summary.bugs + summary.nothing_served + summary.undecided;
        if let Some(shard) = summary.lost_shards.first() {
            Some(format!("shard {shard} has left no result"))
        } else if left > 0 || summary.interrupted || summary.timed_out || summary.failed_fast {
            Some("it has ended before its last run".to_owned())
        } else if sweeps.iter().any(|swept| swept.state == State::FailsAlone) {
            Some("the system fails even without an added fault".to_owned())
        } else if !summary.books.complaint().is_empty() {
            Some("some of the system's work isn't judged".to_owned())
        } else if unjudged + summary.lost > 0 {
            Some(format!("{} not judged", counted(unjudged + summary.lost, "run")))
        } else {
            (summary.runs == summary.without_fault).then(|| "no run had its fault".to_owned())
        }
    }

    fn of_failure(&self, one: &Failure) -> Finding {
        let rule =
            match invariants::all_laws().find(|law| one.laws.first().is_some_and(|own| own == law.name)) {
                Some(law) => Rule { id: format!("law/{}", law.name), meaning: law.sentence },
                None => Rule {
                    id: "run".to_owned(),
                    meaning: "A run serves nobody, doesn't end, or can't be repeated.",
                },
            };
        let first = one.message.lines().next().unwrap_or_default();
        let key = one.fingerprint.clone().unwrap_or_else(|| first.to_owned());
        let headline = format!("{}: {}", one.target, one.headline(&self.seeds(one)));
        let harm = Harm { rule, key, headline, gist: one.fingerprint.as_ref().map(|_| brief(first)) };
        let evidence =
            [std::slice::from_ref(&one.message), &one.leads, &one.story, &one.others, &one.cause].concat();
        let finding = self.finding(&one.target, &one.first.scenario, harm, evidence, one.reproduce.clone());
        Finding { fails: !one.is_known, ..finding }
    }

    fn finding(
        &self,
        subject: &str,
        scenario: &str,
        harm: Harm,
        mut evidence: Vec<String>,
        run: String,
    ) -> Finding {
        evidence.push(format!("Reproduce with: {run}"));
        let (subject, place) = (subject.to_owned(), Place::of(self.file(scenario)));
        Finding {
            subject,
            harm,
            severity: Severity::High,
            evidence,
            run,
            place,
            steps: Vec::new(),
            fails: true,
        }
    }

    /// The file of a scenario or a regression, or else its name.
    fn file(&self, scenario: &str) -> String {
        let own =
            self.started.files.get(scenario).map(String::as_str).or(is_file(scenario).then_some(scenario));
        let file = own
            .and_then(|file| in_repository(Path::new(file)))
            .or_else(|| scenarios::library::file(scenario));
        file.unwrap_or_else(|| scenario.to_owned())
    }
}
