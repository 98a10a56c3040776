//! The findings of a batch or a sweep.

use super::{Batch, Failure, missing, plain};
use crate::finding::{Finding, Place, REPRODUCE, Report, Rule, in_repository, incomplete};
use crate::run::reproduce::{is_file, quoted};
use crate::run::words::brief;
use scenarios::fuzz::sweep::{State, Swept};
use sim::text::counted;
use std::path::Path;

const UNREADABLE: &str = "A regression can't be read.";
const MISSING: &str = "No seed breaks a law that the scenario expects to break.";
const TROUBLE: &str = "A run serves nobody, doesn't end, or can't be repeated.";

impl Batch<'_> {
    /// A finding for each cause, and the cases of all runs so far. `left` runs weren't tried.
    pub(crate) fn report(&mut self, left: u64, sweeps: &[Swept]) -> Report {
        let suites = self.take_suites();
        let failures = self.failures.iter().filter(|one| !one.is_error).map(|one| self.of_failure(one));
        let unreadable = self.started.unreadable.iter().map(|(path, why)| {
            let (rule, headline) = (Rule::new("unreadable", UNREADABLE), format!("{path} can't be read"));
            let finding = Finding::new(path, rule, "unreadable".to_owned(), headline, self.place(path));
            shown(finding, vec![why.clone()], format!("{} check {}", self.call, quoted(path)))
        });
        let unseen = self.summary.missing.iter().map(|(target, law)| {
            let (rule, key) = (Rule::new("missing", MISSING), format!("missing {law}"));
            let words = self.started.arguments.iter().map(|word| quoted(word));
            let run = words.fold(self.call.clone(), |command, word| format!("{command} {word}"));
            shown(
                Finding::new(&plain(target), rule, key, missing(target, law), self.place(target)),
                Vec::new(),
                run,
            )
        });
        let subject = self.started.files.keys().chain(self.suites.keys()).next().cloned().unwrap_or_default();
        let others = Vec::from_iter(unreadable.chain(unseen));
        Report {
            markdown: self.markdown(&others),
            title: "hogwash fuzz".to_owned(),
            findings: failures.chain(others).collect(),
            file: self.place(&subject).file,
            subject,
            incompleteness: self.gap(left, sweeps).map(|why| incomplete("search", &why)),
            help: REPRODUCE,
            suites,
            adoption: self.failures.iter().map(|one| one.acceptance.line(&brief(&one.message))).collect(),
            ..Report::default()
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
        let law = invariants::all_laws().find(|law| one.laws.first().is_some_and(|own| own == law.name));
        let rule = law
            .map_or(Rule::new("run", TROUBLE), |law| Rule::new(&format!("law/{}", law.name), law.sentence));
        let (first, root) = (one.message.lines().next().unwrap_or_default(), one.acceptance.names.first());
        let key = root.map_or(first, String::as_str).to_owned();
        let headline = format!("{}: {}", one.target, one.headline(&self.seeds(one)));
        let evidence =
            [std::slice::from_ref(&one.message), &one.leads, &one.story, &one.others, &one.cause].concat();
        let finding = Finding::new(&one.target, rule, key, headline, self.place(&one.first.scenario));
        Finding {
            gist: root.map(|_| brief(first)),
            fails: !one.is_known,
            ..shown(finding, evidence, one.reproduce.clone())
        }
    }

    /// The file of a scenario or a regression, or else its name.
    fn place(&self, scenario: &str) -> Place {
        let own =
            self.started.files.get(scenario).map(String::as_str).or(is_file(scenario).then_some(scenario));
        let file = own
            .and_then(|file| in_repository(Path::new(file)))
            .or_else(|| scenarios::library::file(scenario));
        Place::of(file.unwrap_or_else(|| scenario.to_owned()))
    }
}

/// `finding` with its `evidence`, and the command that repeats its `run`.
fn shown(finding: Finding, mut evidence: Vec<String>, run: String) -> Finding {
    evidence.push(format!("Reproduce with: {run}"));
    Finding { evidence, run, ..finding }
}
