//! Results on GitHub: annotations and a job summary.

use crate::finding::{Place, Report};
use crate::run::analyses;
use crate::run::analysis::Subject;
use crate::run::happened::Happened;
use crate::run::ledger::Ledger;
use crate::run::past::PastRun;
use crate::run::reproduce;
use anyhow::{Context, Result};
use render::markdown::escaped;
use scenarios::expectation::Judgement;
use scenarios::library;
use scenarios::store::{Broken, StoredRun};
use sim::text::harmless;
use std::fmt::Write;
use std::fs::OpenOptions;
use std::io::Write as _;
use std::path::Path;

/// GitHub's limit on annotations per kind and step.
const ANNOTATIONS_MOST: usize = 10;

/// Workflow commands, one per line: an error for each unexpected violation, a notice for each expected one.
pub fn annotations(run: &PastRun, reproduce: &str) -> String {
    let mut lines = String::new();
    let origin = reproduce::origin(&StoredRun { folder: run.folder.clone() });
    let file = file(&run.capsule.scenario, origin.as_deref());
    if let Some(why) = run.capsule.shows_nothing() {
        let (title, message) =
            (format!("nothing served: {}", run.title()), format!("{why}\nReproduce with: {reproduce}"));
        lines.push_str(&annotation("error", file.as_deref(), &title, &message));
    }
    for (command, unexpected) in [("error", true), ("notice", false)] {
        let is = |broken: &&Broken| {
            (run.capsule.judgements.get(&broken.invariant) == Some(&Judgement::Unexpected)) == unexpected
        };
        let violations: Vec<&Broken> = run.capsule.violations.iter().filter(is).collect();
        // The last annotation gives the number of the others.
        let shown = if violations.len() > ANNOTATIONS_MOST { ANNOTATIONS_MOST - 1 } else { violations.len() };
        for broken in &violations[..shown] {
            let title = format!("{} {}: {}", broken.invariant, verdict(run, &broken.invariant), run.title());
            let message = format!("{}\nReproduce with: {reproduce}", broken.message);
            lines.push_str(&annotation(command, file.as_deref(), &title, &message));
        }
        if shown < violations.len() {
            let _ =
                writeln!(lines, "::{command}::{} more violations in result.json", violations.len() - shown);
        }
    }
    lines
}

/// Workflow commands: an error for each finding that fails, a warning for each other one, and a notice for each note.
pub(crate) fn of_report(report: &Report) -> String {
    let at = |level, place: &Place, title: &str, message: &str| {
        let line = place.line.map(|line| format!("line={line},")).unwrap_or_default();
        format!(
            "::{level} file={},{line}title={}::{}\n",
            property(&place.file),
            property(title),
            data(message)
        )
    };
    let findings = |level, fails: bool| {
        let own = report.findings.iter().filter(move |one| one.fails == fails);
        own.map(move |one| at(level, &one.place, &one.headline, &one.evidence.join("\n")))
    };
    let gaps = report.incompleteness.iter().map(|why| annotation("warning", None, "hogwash", why));
    let notes = report.notes.iter().map(|note| at("notice", &note.place, "hogwash", &note.text));
    let limited = |level: &str, mut all: Vec<String>| {
        if all.len() > ANNOTATIONS_MOST {
            let more = all.split_off(ANNOTATIONS_MOST - 1).len();
            all.push(format!("::{level}::{more} more are in the log\n"));
        }
        all.concat()
    };
    limited("error", findings("error", true).collect())
        + &limited("warning", gaps.chain(findings("warning", false)).collect())
        + &limited("notice", notes.collect())
}

/// The verdict of a broken law, compared with the expected one.
fn verdict(run: &PastRun, law: &str) -> String {
    let word = run.capsule.verdicts.get(law).map_or("broken", |verdict| verdict.word());
    match run.capsule.judgements.get(law) {
        Some(Judgement::Expected) => format!("{word}, as expected"),
        Some(Judgement::Excused) => format!("{word}, not a failure"),
        _ => word.to_owned(),
    }
}

/// The file of a scenario, if it is in the repository: that of a built-in one, or `origin` if it is a relative path.
pub(crate) fn file(scenario: &str, origin: Option<&str>) -> Option<String> {
    library::file(scenario).or_else(|| origin.filter(|path| Path::new(path).is_relative()).map(str::to_owned))
}

/// A workflow command, beside `file` if there is one.
fn annotation(command: &str, file: Option<&str>, title: &str, message: &str) -> String {
    let file = file.map_or(String::new(), |file| format!("file={},", property(file)));
    format!("::{command} {file}title={}::{}\n", property(title), data(message))
}

/// Escapes the text of a workflow command.
fn data(text: &str) -> String {
    harmless(text).replace('%', "%25").replace('\n', "%0A")
}

/// Escapes a property of a workflow command.
fn property(text: &str) -> String {
    data(text).replace(':', "%3A").replace(',', "%2C")
}

/// The job summary in Markdown.
pub fn summary(run: &PastRun, reproduce: &str) -> String {
    let summary = &run.capsule;
    let mut text = format!("### {}\n\n", escaped(&run.title()));
    if let Some(why) = &summary.nothing_served {
        let _ = writeln!(text, "**Nothing served**: {}\n", escaped(why));
    }
    text.push_str("| law | verdict | |\n|---|---|---|\n");
    for (law, verdict) in &summary.verdicts {
        let judged = match summary.judgements.get(law) {
            Some(Judgement::Unexpected) => "❌ not expected",
            Some(Judgement::Expected) => "✅ as expected",
            Some(Judgement::Excused) => "✅ beyond what the design promises",
            Some(Judgement::Weak) => "⚪ no evidence",
            Some(Judgement::Missing) => "⚪ a violation is expected on some seed",
            None => "",
        };
        let _ = writeln!(text, "| {} | {verdict} | {judged} |", escaped(law));
    }
    text.push('\n');
    for broken in &summary.violations {
        let _ = writeln!(text, "- **{}**: {}", escaped(&broken.invariant), escaped(&broken.message));
    }
    let happened = Happened::of(run.events());
    for fault in happened.all_faults(&run.plan) {
        let _ = writeln!(text, "- fault: {}", escaped(&fault));
    }
    let ledger = Ledger::of_run(run);
    let _ = writeln!(
        text,
        "\nRequests: {} sent, {} acknowledged, {} done, {} received, {} missing.\n\n{}{}",
        ledger.submitted,
        ledger.acknowledged,
        ledger.done,
        ledger.received,
        ledger.missing.len(),
        super::analysis::markdown(&analyses::of(&Subject::of(run, &happened))),
        render::markdown::block(reproduce)
    );
    text
}

/// Appends to the job summary within GitHub Actions.
pub(crate) fn summarize(summary: &str) -> Result<()> {
    let Some(path) = std::env::var_os("GITHUB_STEP_SUMMARY").filter(|path| !path.is_empty()) else {
        return Ok(());
    };
    let file = OpenOptions::new().append(true).create(true).open(&path);
    let written = file.and_then(|mut file| file.write_all(summary.as_bytes()));
    written.with_context(|| format!("the summary `{}` cannot be written", path.display()))
}
