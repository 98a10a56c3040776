//! Prints a run: a summary or a failure's first screen, all details with `-v`, or a JSON line.

use crate::exit::Exit;
use crate::forms::analysis;
use crate::program::Program;
use crate::run::analyses;
use crate::run::analysis::{Analysis, Subject};
use crate::run::conclusion::{self, RunVerdict, title};
use crate::run::happened::Happened;
use crate::run::measures::Figures;
use crate::run::reproduce::{self, Reproduce};
use crate::run::sharing::Sharing;
use crate::terminal::coloured;
use invariants::Verdict;
use render::terminal::Paint;
use scenarios::describe;
use scenarios::expectation::Judgement;
use scenarios::runner::{LawReport, RunReport};
use scenarios::store::{DEFAULT_STORE, Provenance};
use serde_json::{Value, json};
use sim::duration_text;
use sim::text::harmless;
use std::path::Path;

/// Maximum lines of evidence. The store keeps more.
const EVIDENCE_LINES: usize = 5;

/// A run with its measurements.
pub(crate) struct Shown<'a> {
    pub(crate) report: &'a RunReport,
    pub(crate) happened: &'a Happened,
    pub(crate) sharing: &'a [Sharing],
    pub(crate) figures: Option<&'a Figures>,
    /// How to reproduce it.
    pub(crate) reproduce: &'a Reproduce,
    /// Whether its verdict rests on costs that `run` has measured unasked.
    pub(crate) is_measured: bool,
}

/// Prints the results of a run.
pub(crate) fn run(program: &Program, shown: &Shown<'_>) {
    let Shown { report, happened, sharing, figures, reproduce, is_measured } = shown;
    if let Some(why) = &report.unstored {
        eprintln!("error: the run isn't stored: {why}");
    }
    if happened.only_reads && report.books().close().is_some() {
        eprintln!(
            "warning: clients found no way to write, so they would notice no lost data: `http-create` names one, and `pages` says that reads are enough"
        );
    }
    let summary = report.summary();
    let subject = Subject {
        stored: report.stored.clone(),
        stack: Some(program.stack.as_ref()),
        call: program.call(),
        wants_details: program.common.verbose > 0,
        ..Subject::new(&report.plan, &summary, happened)
    };
    let analyses = analyses::of(&subject);
    if program.json() {
        let mut line = finished(report);
        analysis::add_to(&mut line, &analyses);
        if let Some(figures) = figures {
            line["figures"] = json!(figures);
        }
        let never: Vec<&str> = happened.never(&report.plan).iter().map(|fault| fault.name.as_str()).collect();
        line["never-happened"] = json!(never);
        let idle = happened.without_effect(&report.plan);
        line["without-effect"] = json!(idle.iter().map(|fault| fault.name.as_str()).collect::<Vec<_>>());
        line["run-error"] = json!(report.nothing_served.as_ref().filter(|_| report.is_error));
        line["minorities"] = json!(happened.minorities.all(&report.plan));
        if *is_measured {
            line["measured-costs"] = json!(true);
        }
        line["reproduce"] = json!(reproduce.line());
        println!("{line}");
        return;
    }
    let paint = Paint(coloured(program.common.color, &std::io::stdout()));
    let verdict = RunVerdict::of(&report.laws);
    let why = report.nothing_served.as_ref().map_or(String::new(), |why| format!(": {}", harmless(why)));
    let is_error = report.is_error && verdict != RunVerdict::Violated;
    let is_unjudged = report.books().close().is_none() && report.broken().is_empty();
    let verdict = match () {
        () if is_error => paint.doubtful("ERROR, not judged"),
        () if is_unjudged => paint.doubtful("NOT JUDGED"),
        () => verdict.painted(paint),
    };
    println!("{verdict}: {}{why}", paint.strong(&title(report)));
    let is_brief = is_brief(program, report);
    let mut lines = if is_brief {
        conclusion::screen(report, (&subject, &analyses), sharing)
    } else {
        conclusion::lines(report, (&subject, &analyses), sharing, *figures, program.stack.as_ref())
    };
    if *is_measured {
        let text = "requests take the CPU time that was measured on this host; with `--costs none`, computing is free and the run holds";
        lines.extend(conclusion::lines_of("costs", text));
    }
    lines.extend(report.books().complaint().into_iter().filter(|_| !is_brief));
    lines.iter().for_each(|line| println!("{}", harmless(line)));
    if is_brief {
        println!("{}", next(program, report, reproduce));
    }
    if program.common.verbose > 0 {
        details(program, shown, &analyses);
    }
    if !program.common.quiet {
        eprintln!("  {}", conclusion::pace(report));
    }
}

/// Whether only the first screen of a failure is shown.
fn is_brief(program: &Program, report: &RunReport) -> bool {
    program.common.verbose == 0 && !report.broken().is_empty()
}

/// The line with the command that leads from a violation to its cause. A run that isn't stored must be made again.
fn next(program: &Program, report: &RunReport, reproduce: &Reproduce) -> String {
    if report.stored.is_none() {
        return reproduce::pasted("Reproduce with:", &reproduce.line());
    }
    let store = Some(&program.common.store).filter(|store| *store != Path::new(DEFAULT_STORE));
    let flag = store.map(|store| format!(" --store {}", reproduce::quoted(&store.display().to_string())));
    conclusion::next_line(&format!("{} shrink latest{}", program.call(), flag.unwrap_or_default()))
}

/// The details that the summary leaves out.
fn details(program: &Program, shown: &Shown<'_>, analyses: &[Analysis]) {
    let Shown { report, happened, sharing, figures, .. } = shown;
    println!();
    for fault in happened.faults(&report.plan) {
        println!("  fault: {fault}");
    }
    for fault in happened.never(&report.plan) {
        println!("  never happened: {}", describe::fault(fault));
    }
    for one in analyses.iter().filter(|one| !one.details.is_empty()) {
        println!("  {}:", harmless(&one.title));
        analysis::lines(&one.details).iter().for_each(|line| println!("  {line}"));
    }
    // Most laws are about services that record more than programs do.
    let is_told = |law: &&LawReport| law.named || !law.is_idle() || !report.plan.is_programs();
    laws(program, &report.laws.iter().filter(is_told).cloned().collect::<Vec<_>>());
    for sharing in sharing.iter().filter(|sharing| sharing.nodes > 1) {
        for line in sharing.lines() {
            println!("  {line}");
        }
    }
    for line in figures.iter().flat_map(|figures| figures.lines(&report.plan)) {
        println!("  {line}");
    }
    println!("  {} events, {} messages, digest {}", report.events, report.messages, &report.digest[..16]);
    if let Some(stored) = &report.stored {
        println!("  kept in {}", stored.folder.display());
    }
}

/// Prints each law's verdict. Laws that were neither requested nor exercised share a line.
pub(crate) fn laws(program: &Program, laws: &[LawReport]) {
    let paint = Paint(coloured(program.common.color, &std::io::stdout()));
    let (idle, shown): (Vec<_>, Vec<_>) = laws.iter().partition(|law| !law.named && law.is_idle());
    shown.into_iter().for_each(|law| law_line(law, paint));
    if !idle.is_empty() {
        let names: Vec<_> = idle.iter().map(|law| law.law.name).collect();
        println!("  not judged, since nothing exercised them: {}", names.join(", "));
    }
}

/// Commands to copy after a violation, unless its first screen has given the next one.
pub(crate) fn further_commands(program: &Program, report: &RunReport, reproduce: &Reproduce) {
    if !is_brief(program, report) {
        ways_out(program, report, reproduce);
    }
}

/// Commands to copy after a violation.
pub(crate) fn ways_out(program: &Program, report: &RunReport, reproduce: &Reproduce) {
    if program.json() || report.broken().is_empty() {
        return;
    }
    println!("{}", reproduce::pasted("Reproduce with:", &reproduce.line()));
    if let Some(minimize) = reproduce.minimize() {
        println!("{}", reproduce::pasted("Minimize:", &minimize));
    }
    if !program.common.quiet {
        eprintln!("  on {}", reproduce::holds_for(&Provenance::here()));
    }
}

fn law_line(law: &LawReport, paint: Paint) {
    let verdict = format!("{:<13}", law.finding.verdict);
    let verdict = match law.finding.verdict {
        Verdict::Held => paint.good(&verdict),
        Verdict::Violated => paint.bad(&verdict),
        _ => paint.doubtful(&verdict),
    };
    let expected = match law.judgement {
        Judgement::Expected if law.finding.verdict != Verdict::Held => "as expected: ",
        Judgement::Missing => "where some seed must show a violation: ",
        _ => "",
    };
    println!("  {:>10}  {verdict} {expected}{}", law.law.name, law.law.sentence);
    if let Some(because) = &law.finding.because {
        println!("              {because}");
    }
    for violation in &law.finding.violations {
        println!("              {}: {}", duration_text::readable(violation.at_ns), violation.message);
        for line in violation.evidence.iter().take(EVIDENCE_LINES) {
            println!("                {line}");
        }
        let hidden = violation.evidence.len().saturating_sub(EVIDENCE_LINES);
        if hidden > 0 {
            let lines = if hidden == 1 { "line" } else { "lines" };
            println!("                {hidden} more {lines} in result.json");
        }
    }
}

/// The last line of `run` and `replay`, and one line per run of `fuzz`.
pub(crate) fn finished(report: &RunReport) -> Value {
    let plan = report.stored.as_ref().map(|stored| stored.plan_path().display().to_string());
    crate::forms::json::finished(&report.summary(), plan)
}

/// The exit code: 1 if a law is violated, expected or not, so that `git bisect` can use it. With `strict`, a fault that never
/// happened or had no effect counts like a law that wasn't exercised.
pub(crate) fn exit(report: &RunReport, happened: &Happened, strict: bool) -> Exit {
    let is_idle =
        !happened.never(&report.plan).is_empty() || !happened.without_effect(&report.plan).is_empty();
    let is_doubted = report.coverage.marks.contains_key(scenarios::statics::MARK)
        && report.laws.iter().any(|law| law.finding.verdict == Verdict::Undecided);
    match exit_of(&report.laws, strict).with(report.books()) {
        Exit::Success | Exit::Undecided if report.is_error || is_doubted || report.unchecked().is_some() => {
            Exit::NothingRan
        }
        Exit::Success if report.unstored.is_some() => Exit::Usage,
        Exit::Success if strict && is_idle => Exit::Undecided,
        exit => exit,
    }
}

/// The exit code for these verdicts.
pub(crate) fn exit_of(laws: &[LawReport], strict: bool) -> Exit {
    let weak = |law: &LawReport| {
        (law.finding.verdict == Verdict::Undecided || law.is_idle() && law.named) && !law.expected.is_any()
    };
    if laws.iter().any(|law| law.finding.verdict == Verdict::Violated) {
        Exit::Violation
    } else if RunVerdict::of(laws) == RunVerdict::NothingServed {
        Exit::NothingRan
    } else if strict && laws.iter().any(weak) {
        Exit::Undecided
    } else {
        Exit::Success
    }
}
