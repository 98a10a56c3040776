//! `hogwash report`: writes a stored run as a page or for another tool.
#![expect(clippy::disallowed_methods, reason = "reports are written to the machine's disk")]

use crate::cli::{ReportArgs, ReportFormat};
use crate::commands::show;
use crate::exit::Exit;
use crate::forms::{elle, github, issue, json, junit, ledger, perfetto};
use crate::page::Page;
use crate::program::Program;
use crate::run::past::PastRun;
use crate::run::reproduce::Reproduce;
use anyhow::{Context, Result};
use invariants::Verdict;
use scenarios::runner;
use scenarios::store::StoredRun;
use serde_json::json;
use std::collections::BTreeMap;

pub(crate) fn report(program: &Program, arguments: &ReportArgs) -> Result<Exit> {
    let run = PastRun::find(&arguments.run, &program.store(), program.stack.as_ref())?;
    if arguments.check {
        return Ok(check(program, &run));
    }
    let stored = StoredRun { folder: run.folder.clone() };
    let reproduce = Reproduce::of(program, &run.plan, None, Some(&stored)).line();
    let text = match arguments.format {
        ReportFormat::Html => {
            let page = Page::of(&run, program.stack.as_ref(), &program.call());
            page.with_passage(program.stack.clone()).html()
        }
        ReportFormat::Perfetto => perfetto::trace(&run),
        ReportFormat::Junit => junit::xml(&run, &reproduce),
        ReportFormat::Json => json::report(&run),
        ReportFormat::Elle => elle::history(&run)?,
        ReportFormat::Ledger => ledger::of_run(&run),
        ReportFormat::Issue => issue::text(&run),
        ReportFormat::Github => {
            github::summarize(&github::summary(&run, &reproduce))?;
            github::annotations(&run, &reproduce)
        }
    };
    let page = (arguments.format == ReportFormat::Html).then(|| run.folder.join("report.html"));
    match arguments.output.as_ref().or(page.as_ref()) {
        Some(path) => {
            let written = std::fs::write(path, text);
            written.with_context(|| format!("`{}` cannot be written", path.display()))?;
            if program.json() {
                println!(
                    "{}",
                    json!({"v": 1, "type": "report-finished", "path": path.display().to_string()})
                );
            } else {
                println!("{}", path.display());
            }
        }
        None => print!("{text}"),
    }
    Ok(Exit::Success)
}

/// Checks every law on the stored history again.
fn check(program: &Program, run: &PastRun) -> Exit {
    let laws = runner::check(&run.plan, run.events());
    let changed: Vec<_> = laws
        .iter()
        .filter_map(|law| {
            let recorded = run.capsule.verdicts.get(law.law.name).copied();
            (recorded != Some(law.finding.verdict)).then_some((law, recorded))
        })
        .collect();
    if program.json() {
        let verdicts: BTreeMap<_, _> = laws.iter().map(|law| (law.law.name, law.finding.verdict)).collect();
        let exercised: BTreeMap<_, _> =
            laws.iter().map(|law| (law.law.name, law.finding.exercised)).collect();
        let changed: Vec<_> = changed.iter().map(|(law, _)| law.law.name).collect();
        println!(
            "{}",
            json!({"v": 1, "type": "check-finished", "run": run.folder.display().to_string(), "verdicts": verdicts,
                "exercised": exercised, "changed": changed})
        );
    } else {
        println!("{}", run.title());
        show::laws(program, &laws);
        for (law, recorded) in &changed {
            let recorded = recorded.map_or("nothing", Verdict::word);
            println!(
                "  {}: {} now, {recorded} when it ran: the laws were changed since",
                law.law.name, law.finding.verdict
            );
        }
        if changed.is_empty() {
            println!("  the same verdicts as when it ran");
        }
    }
    show::exit_of(&laws, false)
}
