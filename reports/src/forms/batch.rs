//! Reports a batch to people and CI: failures by scenario, JUnit XML with a case per run, and a summary in Markdown.

mod findings;

use crate::baseline::{self, Acceptance};
use crate::finding::Finding;
use crate::junit::{self, Case, CaseResult, Problem};
use crate::lost;
use crate::run::conclusion::listed;
use crate::run::reproduce::{Started, is_file, quoted};
use crate::run::words::brief;
use invariants::outage::Outage;
use render::markdown;
use scenarios::expectation::Judgement;
use scenarios::fuzz::{Run, RunResult, Summary};
use scenarios::store::Broken;
use sim::text::counted;
use sim::text::harmless;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

/// Maximum number of laws in a failure's first line.
const LAWS_MOST: usize = 4;

/// Failed runs with one cause.
pub(crate) struct Failure {
    /// The scenario, with its variant.
    pub(crate) target: String,
    /// The broken laws, the root first. Empty if the runs didn't end normally, or served nobody.
    pub(crate) laws: Vec<String>,
    /// The fingerprints of its violations, the root's first.
    pub(crate) acceptance: Acceptance,
    /// Whether the baseline has all its violations.
    pub(crate) is_known: bool,
    /// The root's violation, or why the runs didn't end normally.
    pub(crate) message: String,
    /// The hops of the message that shows it, and the cure.
    pub(crate) story: Vec<String>,
    /// The other ways in which its runs harm messages, each of which has a cure of its own.
    pub(crate) others: Vec<String>,
    /// Whether they reached a limit, and so have no verdict.
    pub(crate) is_error: bool,
    /// Faults and changed settings of the first run, if its plan is at hand.
    pub(crate) cause: Vec<String>,
    /// What the analyses of the first run say of its cause, a sentence each.
    pub(crate) leads: Vec<String>,
    /// How many of those are its story, which comes before its message.
    pub(crate) told: usize,
    /// Number of runs.
    pub(crate) runs: u64,
    /// The first.
    pub(crate) first: Run,
    /// The smallest of their seeds.
    pub(crate) seeds: Vec<u64>,
    /// The longest outage in the first one.
    pub(crate) outage: Option<Outage>,
    /// The command that reproduces the first one.
    pub(crate) reproduce: String,
    /// Its page.
    pub(crate) page: Option<String>,
}

impl Failure {
    /// Its seeds, if there are several.
    fn which(&self) -> Option<String> {
        let seeds: Vec<String> = self.seeds.iter().map(u64::to_string).collect();
        let more = if self.runs > self.seeds.len() as u64 { " …" } else { "" };
        (seeds.len() > 1).then(|| format!("seeds {}{more}", seeds.join(" ")))
    }

    /// What happened, on `seeds`.
    fn headline(&self, seeds: &str) -> String {
        let laws: Vec<&str> = self.laws.iter().map(String::as_str).collect();
        match laws.len() {
            0 => format!("{} on {seeds}", self.message.lines().next().unwrap_or_default()),
            1..=LAWS_MOST => format!("{} broken on {seeds}", listed(&laws)),
            count => format!("{} and {} more laws broken on {seeds}", laws[..2].join(", "), count - 2),
        }
    }
}

/// The runs of one scenario and variant.
struct Suite {
    cases: junit::Suite,
    runs: u64,
}

/// The summary of a batch.
pub(crate) struct Batch<'a> {
    pub(crate) summary: &'a Summary,
    pub(crate) failures: Vec<Failure>,
    /// The longest outage of all runs, and its run.
    pub(crate) longest: Option<(Outage, Run)>,
    /// By target and reason: the runs of a harness that nothing has checked, and one of them.
    unchecked: BTreeMap<(String, String), (u64, Run)>,
    started: &'a Started,
    call: String,
    /// How often each name of a guided run or a strike was given. Several can have one seed.
    guided: BTreeMap<String, u64>,
    suites: BTreeMap<String, Suite>,
    /// Whether a JUnit file is wanted. Without one, nobody sees the runs one by one.
    wants_cases: bool,
}

/// Scenario and variant, for titles.
pub(crate) fn target(run: &Run) -> String {
    baseline::subject(&run.scenario, run.variant.as_deref())
}

/// What accepts these `violations` of `run`.
pub(crate) fn acceptance<'a>(run: &Run, violations: impl IntoIterator<Item = &'a Broken>) -> Acceptance {
    Acceptance::new(&target(run), violations.into_iter().map(|broken| broken.fingerprint.clone()))
}

/// Whether `run` fails only in ways that the baseline of its batch has. One that didn't end, or served nobody, is never known.
pub(crate) fn is_known(started: &Started, run: &Run, result: &RunResult) -> bool {
    let RunResult::Ended(summary) = result else { return false };
    let fails = |one: &&Broken| summary.judgements.get(&one.invariant) == Some(&Judgement::Unexpected);
    summary.shows_nothing().is_none()
        && started.baseline.has(&acceptance(run, summary.violations.iter().filter(fails)))
}

impl<'a> Batch<'a> {
    pub(crate) fn new(
        summary: &'a Summary,
        failures: Vec<Failure>,
        wants_cases: bool,
        started: &'a Started,
        call: String,
    ) -> Self {
        let (unchecked, guided, suites) = Default::default();
        Self { summary, failures, longest: None, unchecked, started, call, guided, suites, wants_cases }
    }

    /// Adds a run. It `is_missed` if its faults never happened.
    #[expect(clippy::cast_precision_loss, reason = "milliseconds are shown")]
    pub(crate) fn add(&mut self, run: &Run, result: &RunResult, is_missed: bool) {
        if let RunResult::Ended(summary) = result {
            summary.outage.iter().for_each(|outage| self.note_outage(run, *outage));
            summary.unchecked.iter().for_each(|why| self.note_unchecked(run, why));
        }
        self.suite(run).runs += 1;
        if !self.wants_cases {
            return;
        }
        let mut seconds = 0.0;
        let again = |message: &str| {
            let command = self.started.command(&self.call, run, None);
            let leads = self.failures.iter().filter(|one| one.first == *run).flat_map(|one| &one.leads);
            let leads = String::from_iter(leads.map(|lead| format!("{lead}\n")));
            Problem::new("violated", format!("{message}\n{leads}Reproduce with: {command}\n"))
        };
        let outcome = match result {
            RunResult::Ended(summary) => {
                seconds = summary.wall_ns as f64 / 1e9;
                let is_expected =
                    |one: &&Broken| summary.judgements.get(&one.invariant) != Some(&Judgement::Unexpected);
                let (expected, broken): (Vec<_>, Vec<_>) = summary.violations.iter().partition(is_expected);
                let lines = |broken: &[&Broken]| {
                    let lines = broken.iter().map(|one| format!("{}: {}", one.invariant, one.message));
                    lines.collect::<Vec<_>>().join("\n")
                };
                match (broken.is_empty(), expected.is_empty()) {
                    (false, _) if is_known(self.started, run, result) => {
                        CaseResult::Skipped(format!("as in the baseline: {}", lines(&broken)))
                    }
                    (false, _) => CaseResult::Failure(again(&lines(&broken))),
                    (true, false) => CaseResult::Skipped(format!("known failure: {}", lines(&expected))),
                    (true, true) => match (summary.shows_nothing(), summary.undecided().next()) {
                        (Some(why), _) => CaseResult::Error(again(&format!("nothing served: {why}"))),
                        (None, Some(law)) => {
                            CaseResult::Skipped(format!("not judged: the check of {law} couldn't finish"))
                        }
                        (None, None) if is_missed => {
                            CaseResult::Skipped("its fault never happened".to_owned())
                        }
                        (None, None) => CaseResult::Passed,
                    },
                }
            }
            RunResult::CutOff(cut) => CaseResult::Error(again(&cut.to_string())),
            RunResult::Bug(message) => {
                CaseResult::Error(again(&format!("this is a bug in hogwash: {message}")))
            }
            RunResult::NotDeterministic { .. } => {
                CaseResult::Failure(again("not deterministic: a second run had another history"))
            }
        };
        self.case(run, outcome, seconds);
    }

    fn suite(&mut self, run: &Run) -> &mut Suite {
        let new = |name: &String| Suite { cases: junit::Suite::of(name, []), runs: 0 };
        self.suites.entry(target(run)).or_insert_with_key(new)
    }

    fn note_unchecked(&mut self, run: &Run, why: &str) {
        let (runs, known) = self.unchecked.entry((target(run), why.to_owned())).or_insert((0, run.clone()));
        *runs += 1;
        // Runs end in any order.
        let rank = |run: &Run| (run.seed, run.strike.as_ref().map(|strike| strike.plan.clone()));
        if rank(run) < rank(known) {
            *known = run.clone();
        }
    }

    fn note_outage(&mut self, run: &Run, outage: Outage) {
        let is_first = |one: &&mut Failure| one.first == *run;
        self.failures.iter_mut().filter(is_first).for_each(|one| one.outage = Some(outage));
        // Runs end in any order, so the seed decides between equal ones.
        let rank = |outage: &Outage, run: &Run| (outage.length_ns(), std::cmp::Reverse(run.seed));
        if self.longest.as_ref().is_none_or(|(known, other)| rank(known, other) < rank(&outage, run)) {
            self.longest = Some((outage, run.clone()));
        }
    }

    /// The longest outage of all runs as a sentence, if any request failed.
    fn longest_outage(&self) -> Option<String> {
        let (outage, run) = self.longest.as_ref()?;
        Some(format!("longest outage: {outage}, in {}, seed {}", target(run), run.seed))
    }

    /// Adds runs that weren't tried.
    pub(crate) fn add_untried(&mut self, runs: &[Run]) {
        for run in if self.wants_cases { runs } else { &[] } {
            self.case(run, CaseResult::Skipped("not tried".to_owned()), 0.0);
        }
    }

    fn case(&mut self, run: &Run, result: CaseResult, seconds: f64) {
        let output = self.started.seed_of_commit.map(|_| format!("seed {}\n", run.seed)).unwrap_or_default();
        let case = Case { class: class(&target(run)), name: self.name(run), seconds, result, output };
        self.suite(run).cases.add(&case);
    }

    /// The run's name: unique by itself, because some readers ignore the class and others the suite, and the same for each commit,
    /// so that its history can be shown.
    fn name(&mut self, run: &Run) -> String {
        let target = target(run);
        if is_file(&run.scenario) {
            return target;
        }
        let seed = match self.started.seed_of_commit {
            Some(base) => format!("seed commit+{}", run.seed.wrapping_sub(base)),
            None => format!("seed {}", run.seed),
        };
        let name = match &run.strike {
            Some(strike) => format!("{target}, {seed}: {}", strike.faults.join("; ")),
            None if run.guided => format!("{target}, {seed}, guided"),
            None => return format!("{target}, {seed}"),
        };
        let times = self.guided.entry(name.clone()).or_default();
        *times += 1;
        if *times == 1 { name } else { format!("{name} {times}") }
    }

    /// Takes the JUnit suite of each scenario and variant, and adds what fails without being a run.
    fn take_suites(&mut self) -> Vec<junit::Suite> {
        let mut all = Vec::new();
        for (target, suite) in &mut self.suites {
            for (of, law) in self.summary.missing.iter().filter(|(of, _)| plain(of) == *target) {
                let failure = CaseResult::Failure(Problem::new("missing", missing(of, law)));
                suite.cases.add(&Case::new(
                    &class(target),
                    &format!("{target}: some seed breaks {law}"),
                    failure,
                ));
            }
            all.push(std::mem::replace(&mut suite.cases, junit::Suite::of(target, [])));
        }
        for (path, why) in &self.started.unreadable {
            let error = CaseResult::Error(Problem::new("unreadable", why.clone()));
            all.push(junit::Suite::of(path, [Case::new(&class(path), path, error)]));
        }
        let lost = &self.summary.lost_shards;
        all.extend(
            (!lost.is_empty()).then(|| junit::Suite::of("shards", lost.iter().copied().map(lost::case))),
        );
        all
    }

    /// The command that accepts `one`, unless it is known or can't be.
    pub(crate) fn accepting(&self, one: &Failure) -> Option<String> {
        (!one.is_known && !one.acceptance.names.is_empty())
            .then(|| one.acceptance.command(self.started.baseline.file.as_deref()))
    }

    /// The end of the log: the longest outage, the unchecked runs, and the failures.
    pub(crate) fn lines(&self) -> Vec<String> {
        let mut lines = Vec::from_iter(self.longest_outage());
        for ((target, why), (runs, run)) in &self.unchecked {
            lines.push(format!("NOT JUDGED {target}: nothing checked {}", counted(*runs, "run")));
            lines.push(format!("     {why}"));
            lines.push(format!("     Reproduce with: {}", self.started.command(&self.call, run, None)));
        }
        for one in &self.failures {
            let word = match one {
                Failure { is_error: true, .. } => "ERROR",
                Failure { is_known: true, .. } => "KNOWN",
                _ => "FAIL",
            };
            lines.push(format!("{word} {}: {}", one.target, one.headline(&self.seeds(one))));
            let message = one.message.lines().skip(usize::from(one.laws.is_empty()));
            let (story, leads) = one.leads.split_at(one.told);
            let said = story.iter().cloned().chain(message.map(brief)).chain(leads.iter().cloned());
            lines.extend(said.map(|line| format!("     {line}")));
            lines.extend(self.shrink(one).map(|command| format!("     Next: {command}")));
            lines.extend(one.story.iter().map(|line| format!("     {line}")));
            lines.extend(one.others.iter().map(|other| format!("     also: {}", brief(other))));
            lines.extend(one.cause.iter().map(|cause| format!("     {cause}")));
            lines.extend(one.outage.map(|outage| format!("     outage: {outage}")));
            lines.extend(one.which().map(|seeds| format!("     {seeds}")));
            lines.extend(self.accepting(one).map(|command| format!("     Accept with: {command}")));
            lines.push(format!("     Reproduce with: {}", one.reproduce));
            lines.extend(one.page.iter().map(|page| format!("     Page: {page}")));
        }
        for (path, why) in &self.started.unreadable {
            lines.push(format!("FAIL {path}: it can't be read"));
            lines.extend(
                why.lines().filter(|line| !line.trim().is_empty()).map(|line| format!("     {line}")),
            );
            lines.push(format!("     Reproduce with: {} check {}", self.call, quoted(path)));
        }
        for (target, law) in &self.summary.missing {
            lines.push(format!("FAIL {}: {}", plain(target), missing(target, law)));
        }
        lines.extend(self.summary.lost_shards.iter().map(|shard| format!("ERROR {}", lost::words(*shard))));
        lines.iter().map(|line| harmless(line)).collect()
    }

    /// The command that finds what the violation of `one` needs.
    fn shrink(&self, one: &Failure) -> Option<String> {
        let (verb, run) = one.reproduce.strip_prefix(&self.call)?.trim_start().split_once(' ')?;
        (["run", "replay"].contains(&verb) && !one.laws.is_empty())
            .then(|| format!("{} shrink {run}", self.call))
    }

    /// Number of affected seeds, and of all.
    fn seeds(&self, one: &Failure) -> String {
        let unit = if one.first.strike.is_some() { "run" } else { "seed" };
        match self.suites.get(&one.target) {
            Some(suite) if suite.runs > 0 => {
                format!("{} of {}", one.runs, counted(suite.runs, unit))
            }
            _ => counted(one.runs, unit),
        }
    }

    /// The number of runs by result, of files that can't be read, and of failures that the baseline lacks.
    pub(crate) fn outcome(&self) -> String {
        let mut text = outcome(self.summary);
        if !self.started.unreadable.is_empty() {
            let _ = write!(text, "; {} can't be read", counted(self.started.unreadable.len(), "regression"));
        }
        if self.started.baseline.is_used() {
            let _ = match self.failures.iter().filter(|one| !one.is_known && !one.is_error).count() {
                0 => write!(text, "; nothing is worse than the baseline"),
                new => write!(text, "; the baseline lacks {}", counted(new, "failure")),
            };
        }
        text
    }

    /// The summary in Markdown, with the `others` that fail the batch without being a run.
    fn markdown(&self, others: &[Finding]) -> String {
        let mut text = format!("### hogwash: {}\n\n", self.outcome());
        if let Some(outage) = self.longest_outage() {
            let _ = writeln!(text, "{}\n", markdown::escaped(&outage));
        }
        let others = others.iter().map(|one| format!("{}: {}", one.subject, one.headline));
        for line in others.chain(self.summary.lost_shards.iter().copied().map(lost::words)) {
            let _ = writeln!(text, "{}\n", markdown::escaped(&line));
        }
        if self.failures.is_empty() {
            return text;
        }
        text.push_str("| scenario | law | seeds | what happened |\n|---|---|---|---|\n");
        for one in &self.failures {
            let what = one
                .leads
                .iter()
                .fold(brief(&one.message), |text, lead| format!("{}. {lead}", text.trim_end_matches('.')));
            let cells = [&one.target, &one.laws.join(", "), &one.runs.to_string(), &what]
                .map(|cell| markdown::escaped(cell));
            let _ = writeln!(text, "| {} |", cells.join(" | "));
        }
        let commands: BTreeSet<&str> = self.failures.iter().map(|one| one.reproduce.as_str()).collect();
        let _ = write!(text, "\n{}", markdown::block(&Vec::from_iter(commands).join("\n")));
        text
    }
}

/// An expected violation that no seed showed. `target` is as in `Summary::missing`.
fn missing(target: &str, law: &str) -> String {
    if target.contains(" --variant ") {
        return format!("no seed violated {law}, as this variant must");
    }
    format!(
        "no seed violated {law}, a known failure: if it is mended, say so in `[expect]`: {law} = \"held\""
    )
}

/// Formats a target such as `SCENARIO --variant V` for people.
fn plain(target: &str) -> String {
    target
        .split_once(" --variant ")
        .map_or(target.to_owned(), |(name, variant)| format!("{name} ({variant})"))
}

/// A class name for Jenkins: packages and a name, separated by dots.
fn class(target: &str) -> String {
    let letters = target.chars().filter(|letter| !"()".contains(*letter));
    letters.map(|letter| if "/ ".contains(letter) { '.' } else { letter }).collect()
}

/// Number of runs by result.
fn outcome(summary: &Summary) -> String {
    let Summary {
        runs,
        violated,
        expected,
        cut_off,
        errors,
        bugs,
        not_deterministic,
        nothing_served,
        undecided,
        without_fault,
        ..
    } = summary;
    let spinning = &cut_off.saturating_sub(*errors);
    let failed = violated + spinning + bugs + not_deterministic + nothing_served;
    let passed = runs.saturating_sub(failed + errors + undecided + without_fault);
    let mut text = format!("{}: {failed} failed, {passed} passed", counted(*runs, "run"));
    if *expected > 0 {
        let _ = write!(text, " ({expected} broken as expected)");
    }
    if !summary.missing.is_empty() {
        let missing = counted(summary.missing.len() as u64, "expected violation");
        let _ = write!(text, ", {missing} didn't occur");
    }
    for (count, what) in [
        (undecided, "not judged, since a check couldn't finish"),
        (without_fault, "without their fault"),
        (nothing_served, "served nobody"),
        (spinning, "stopped early"),
        (errors, "reached a limit"),
        (bugs, "hit a bug in hogwash"),
    ] {
        if *count > 0 {
            let _ = write!(text, ", {count} {what}");
        }
    }
    text
}
