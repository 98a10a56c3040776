//! `hogwash report`: writes a stored run as a page or for another tool.
#![expect(clippy::disallowed_methods, reason = "reports are written to the machine's disk")]

use crate::cli::{ReportArgs, ReportFormat};
use crate::commands::show;
use crate::exit::Exit;
use crate::forms::{analysis, elle, github, issue, json, junit, ledger, pcap, perfetto};
use crate::page::Page;
use crate::program::Program;
use crate::run::analysis::Subject;
use crate::run::calls;
use crate::run::cause::described;
use crate::run::happened::Happened;
use crate::run::past::PastRun;
use crate::run::path::{last_ns, paths};
use crate::run::reproduce::Reproduce;
use crate::run::witness::DIFFERS;
use crate::survive::kept;
use anyhow::{Context, Result, bail};
use invariants::Verdict;
use scenarios::runner;
use scenarios::store::StoredRun;
use serde_json::{Value, json};
use sim::history::Id;
use sim::text::harmless;
use std::collections::BTreeMap;
use std::io::{IsTerminal, Write};
use std::path::Path;

pub(crate) fn report(program: &Program, arguments: &ReportArgs) -> Result<Exit> {
    let wants_page =
        arguments.format == ReportFormat::Html && !arguments.check && arguments.request.is_none();
    if let Some(page) =
        kept::latest(&program.common.store).filter(|_| wants_page && arguments.run == "latest")
    {
        let path = arguments.output.as_ref().unwrap_or(&page);
        let copied = std::fs::read(&page)
            .and_then(|html| if *path == page { Ok(()) } else { std::fs::write(path, html) });
        copied.with_context(|| format!("`{}` cannot be written", path.display()))?;
        finished(program, path);
        return Ok(Exit::Success);
    }
    let run = PastRun::find(&arguments.run, &program.store(), program.stack.as_ref())?;
    if arguments.check {
        return Ok(check(program, &run));
    }
    let stored = StoredRun { folder: run.folder.clone() };
    let reproduce = Reproduce::of(program, &run.plan, None, Some(&stored)).line();
    if let Some(id) = arguments.request {
        if !matches!(arguments.format, ReportFormat::Html | ReportFormat::Path) {
            bail!("`--request` is for the page, and for `--format path`");
        }
        last_ns(&run, &[id]).with_context(|| format!("this run has no request {id}"))?;
    }
    let page = || Page::of(&run, program.stack.as_ref(), &program.call()).with_request(arguments.request);
    let text = match arguments.format {
        ReportFormat::Html => page().with_passage(program.stack.clone()).html(),
        ReportFormat::Path => path(program, &run, arguments.request.or_else(|| page().first_request()))?,
        ReportFormat::Pcap => return packets(program, &run, arguments.output.as_deref()),
        ReportFormat::Perfetto => perfetto::trace(&run),
        ReportFormat::Junit => junit::xml(&run, &reproduce),
        ReportFormat::Json => json::report(&run),
        ReportFormat::Elle => elle::history(&run)?,
        ReportFormat::Ledger => ledger::of_run(&run),
        ReportFormat::Issue => {
            let about = described(&run.plan.scenario, run.plan.variant.as_deref(), program.stack.as_ref());
            issue::with_description(&run, &about)
        }
        ReportFormat::Github => {
            github::summarize(&github::summary(&run, &reproduce))?;
            github::annotations(&run, &reproduce)
        }
    };
    let page = (arguments.format == ReportFormat::Html).then(|| stored.page_path());
    match arguments.output.as_ref().or(page.as_ref()) {
        Some(path) => {
            let written = std::fs::write(path, text);
            written.with_context(|| format!("`{}` cannot be written", path.display()))?;
            finished(program, path);
        }
        None => print!("{text}"),
    }
    Ok(Exit::Success)
}

/// The calls of the request `id`, as text or JSON lines.
fn path(program: &Program, run: &PastRun, id: Option<Id>) -> Result<String> {
    let paths = paths(run, &program.stack, id.as_slice())?;
    let id = paths.first().context("this run has no requests")?.id;
    let found = calls::analysis(&Subject { paths: &paths, ..Subject::of(run, &Happened::default()) });
    let lines = if program.json() {
        let calls = found.fields.get(calls::FIELD).and_then(Value::as_array);
        calls.into_iter().flatten().map(Value::to_string).collect()
    } else {
        let mut lines = vec![harmless(&format!("request {id} of {}", run.title()))];
        lines.extend(analysis::lines(&found.details));
        lines.extend(found.is_empty().then(|| "its client sent nothing".to_owned()));
        lines
    };
    Ok(lines.into_iter().map(|line| line + "\n").collect())
}

fn finished(program: &Program, path: &Path) {
    if program.json() {
        println!("{}", json!({"v": 1, "type": "report-finished", "path": path.display().to_string()}));
    } else {
        println!("{}", path.display());
    }
}

/// An empty file that only its owner can read.
fn private_file(path: &Path) -> std::io::Result<std::fs::File> {
    let file = std::fs::File::create(path)?;
    #[cfg(unix)]
    if file.metadata()?.is_file() {
        file.set_permissions(std::os::unix::fs::PermissionsExt::from_mode(0o600))?;
    }
    Ok(file)
}

/// Writes a pcap file. It never goes into the store by itself, which must be fit to upload.
fn packets(program: &Program, run: &PastRun, output: Option<&Path>) -> Result<Exit> {
    let out: Box<dyn Write + Send> = match output {
        Some(path) => {
            let file = private_file(path);
            Box::new(file.with_context(|| format!("`{}` cannot be written", path.display()))?)
        }
        None if std::io::stdout().is_terminal() => {
            bail!("a pcap file is binary: name it with `--output`, or pipe it to `tshark -r -`")
        }
        None => Box::new(std::io::stdout()),
    };
    let is_same = pcap::write(run, &program.stack, out)?;
    output.into_iter().for_each(|path| finished(program, path));
    if !program.common.quiet {
        let address =
            |(index, name)| format!("{name} is {}", sim::inspect::address(sim::history::NodeIndex(index)));
        eprintln!("{}", Vec::from_iter((0..).zip(run.node_names()).map(address)).join(", "));
        eprintln!("note: packets can hold secrets, as the programs sent them");
    }
    if !is_same {
        eprintln!("warning: {DIFFERS}");
    }
    Ok(if is_same { Exit::Success } else { Exit::NotDeterministic })
}

/// Checks every law on the stored history again.
fn check(program: &Program, run: &PastRun) -> Exit {
    let mut laws = runner::check(&run.plan, run.events());
    if run.capsule.marks.contains_key(scenarios::statics::MARK) {
        laws.iter_mut().for_each(|law| law.doubt("a static"));
    }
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
