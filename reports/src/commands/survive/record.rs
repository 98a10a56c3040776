//! `hogwash record`: sends an application's requests once, and says what works and what they miss.

pub(super) mod visit;

use super::{Opened, SurviveArgs, call, described, open, say, say_notes};
use crate::cli::ComposeArgs;
use crate::exit::Exit;
use crate::program::Program;
use anyhow::{Context, Result, ensure};
use base64::Engine;
use clap::Args;
use judge::report::{Outcome, Report, Request, Unreached};
use serde_json::{Value, json};
use sim::plan::Plan;
use sim::text::counted;
use std::path::{Path, PathBuf};
use survive::start::Recorded;

/// The most names in a line without `-v`.
const NAMES_MAX: usize = 12;

/// `record`.
#[derive(Clone, Debug, Args)]
#[command(group = clap::ArgGroup::new("writes").args(["output", "proxy"]).multiple(true))]
pub struct RecordArgs {
    /// A compose file, Kubernetes manifests, their folder, or a scenario
    #[arg(default_value = ".")]
    pub system: String,
    /// Record a visit of the application that runs at this address, and send it twice [default: its published port]
    #[arg(long, value_name = "URL", conflicts_with = "from")]
    pub proxy: Option<Option<String>>,
    /// The proxy's own port, on loopback [default: a free one]
    #[arg(long, value_name = "PORT", requires = "proxy")]
    pub listen: Option<u16>,
    /// With `--proxy`: browser tests that make the visit, and find the proxy in BASE_URL
    #[arg(last = true, requires = "proxy")]
    pub command: Vec<String>,
    /// Write the requests as a Hurl file, with their uploads beside it [default with `--proxy`: hogwash.hurl]
    #[arg(short, long, value_name = "FILE")]
    pub output: Option<PathBuf>,
    /// Replace that file and its uploads if they exist
    #[arg(long, requires = "writes")]
    pub force: bool,
    /// Write what came of each request, and what none has reached, as JSON lines
    #[arg(long, value_name = "FILE")]
    pub json: Option<PathBuf>,
    /// List only which lines of the change from this git revision, folder or file the requests run
    #[arg(long, value_name = "OLD", conflicts_with = "output")]
    pub from: Option<String>,
    /// The rules file, which may exempt paths from that list
    #[arg(long, value_name = "FILE", requires = "from")]
    pub rules: Option<PathBuf>,
    /// Change a setting of the system
    #[arg(long, value_name = "KEY=VALUE", value_parser = crate::cli::setting)]
    pub set: Vec<(String, String)>,
    /// Flags for compose files.
    #[command(flatten)]
    pub compose: ComposeArgs,
}

pub(crate) fn record(program: &Program, arguments: &RecordArgs) -> Result<Exit> {
    let RecordArgs { system, set, compose, .. } = arguments.clone();
    let survey = SurviveArgs {
        system,
        set,
        compose,
        campaign: crate::cli::CampaignArgs::with_jobs(Some(1)),
        ..SurviveArgs::default()
    }
    .found(program)?;
    if let Some(address) = &arguments.proxy {
        return visit::record(program, arguments, &survey, address.as_deref());
    }
    if let Some(from) = &arguments.from {
        let survey = SurviveArgs { rules: arguments.rules.clone(), json: arguments.json.clone(), ..survey };
        let keep = |line: &str| arguments.json.iter().try_for_each(|path| write(path, line.as_bytes()));
        return super::change::reach::list(program, &survey, from, keep);
    }
    arguments.output.iter().try_for_each(|path| check_output(path, arguments.force))?;
    let Some(mut opened) = open(program, &survey, described(program, &survey)?)? else {
        return Ok(Exit::NothingRan);
    };
    say(program, "sending the requests without faults …");
    let recorded = match send(program, &mut opened)? {
        Ok(recorded) => recorded,
        Err(exit) => return Ok(exit),
    };
    say_notes(program, &opened.notes());
    show(program, arguments, &recorded, &opened.system.plan)?;
    if let Some(path) = &arguments.output {
        write_recording(path, &recorded.report, arguments.force)?;
        say(
            program,
            &format!(
                "wrote {}: name it as `description` in hogwash.toml or `x-hogwash`, without `traffic`",
                path.display()
            ),
        );
        for name in &recorded.report.secrets {
            say(program, &format!("it needs a secret: export HURL_VARIABLE_{name}=…"));
        }
    }
    Ok(exit(&recorded))
}

/// Sends the requests once, or says why the system doesn't take them.
pub(super) fn send(program: &Program, opened: &mut Opened<'_>) -> Result<Result<Recorded, Exit>> {
    let recorded = opened.system.record().inspect_err(|_| say_notes(program, &opened.notes()))?;
    Ok(recorded.map_err(|failure| opened.not_served(program, &failure)))
}

fn show(program: &Program, arguments: &RecordArgs, recorded: &Recorded, plan: &Plan) -> Result<()> {
    let lines = String::from_iter(json_lines(recorded).iter().map(|line| format!("{line}\n")));
    print!("{}", if program.json() { lines.clone() } else { text(program, recorded, plan) });
    arguments.json.iter().try_for_each(|path| write(path, lines.as_bytes()))
}

fn exit(Recorded { report, crashes, .. }: &Recorded) -> Exit {
    match () {
        () if count(report, Outcome::Fails) > 0 || !crashes.is_empty() => Exit::Violation,
        () if report.experiments == 0 => Exit::NothingRan,
        () => Exit::Success,
    }
}

fn check_output(path: &Path, may_replace: bool) -> Result<()> {
    ensure!(
        path.extension().is_some_and(|suffix| suffix == "hurl"),
        "the name `{}` must end in `.hurl`",
        path.display()
    );
    is_free(path, may_replace)
}

fn is_free(path: &Path, may_replace: bool) -> Result<()> {
    ensure!(may_replace || !path.exists(), "`{}` exists: add `--force` to replace it", path.display());
    Ok(())
}

pub(super) fn write(path: &Path, content: &[u8]) -> Result<()> {
    let written =
        path.parent().map_or(Ok(()), std::fs::create_dir_all).and_then(|()| std::fs::write(path, content));
    written.with_context(|| format!("`{}` can't be written", path.display()))
}

fn write_recording(path: &Path, report: &Report, may_replace: bool) -> Result<()> {
    for (name, content) in &report.uploads {
        let (upload, content) = (
            path.with_file_name(name),
            base64::engine::general_purpose::STANDARD.decode(content).map_err(anyhow::Error::msg)?,
        );
        is_free(&upload, may_replace || std::fs::read(&upload).is_ok_and(|known| known == content))?;
        write(&upload, &content)?;
    }
    write(path, report.hurl.as_bytes())
}

fn count(report: &Report, outcome: Outcome) -> usize {
    report.requests.iter().filter(|request| request.outcome == outcome).count()
}

fn json_lines(Recorded { report, logs, crashes, run }: &Recorded) -> Vec<Value> {
    let request = |(Request { operation, line, file, status, outcome, effects, why, during_ns }, logs): (
        &Request,
        &Vec<String>,
    )| {
        json!({"v": 1, "type": "request", "operation": operation, "line": line, "file": file, "status": status, "outcome": outcome,
            "effects": effects, "why": why, "logs": logs, "from-ns": during_ns[0], "to-ns": during_ns[1]})
    };
    let end = json!({"v": 1, "type": "recording-finished", "requests": report.requests.len(), "failed": count(report, Outcome::Fails),
        "experiments": report.experiments, "warnings": report.notes, "unreached": report.unreached, "crashes": crashes, "run": run});
    report.requests.iter().zip(logs).map(request).chain([end]).collect()
}

fn text(program: &Program, Recorded { report, logs, crashes, run }: &Recorded, plan: &Plan) -> String {
    let mut lines = Vec::new();
    for (Request { operation, line, file, status, outcome, effects, why, .. }, logs) in
        report.requests.iter().zip(logs)
    {
        let word = match outcome {
            Outcome::Works => "works",
            Outcome::NoEffect => "no effect",
            Outcome::Fails => "FAILS",
        };
        let status = status.map_or("-".to_owned(), |status| status.to_string());
        let file = file.as_ref().map(|file| format!(" of {file}")).unwrap_or_default();
        let line =
            line.filter(|_| why.is_some()).map(|line| format!("line {line}{file}: ")).unwrap_or_default();
        lines.push(format!("{word:9}  {status:3}  {operation}  {effects}").trim_end().to_owned());
        lines.extend(
            why.iter()
                .map(|why| format!("{line}{why}"))
                .chain(logs.clone())
                .map(|text| format!("{:16}{text}", "")),
        );
    }
    lines.extend(crashes.iter().map(|(role, why)| format!("{:16}{role}: {why}", "CRASHES")));
    lines.push(String::new());
    let Unreached { operations, tables, queues, workers } = &report.unreached;
    let most = if program.common.verbose > 0 { usize::MAX } else { NAMES_MAX };
    let kinds = [
        ("operations that no request uses", operations.as_ref()),
        ("tables that no request changes", Some(tables)),
        ("queues without a job", Some(queues)),
        ("workers without work", Some(workers)),
    ];
    for (kind, names) in
        kinds.into_iter().filter_map(|(kind, names)| Some((kind, names.filter(|names| !names.is_empty())?)))
    {
        let more = (names.len() > most).then(|| format!(", and {} more that `-v` shows", names.len() - most));
        lines.push(format!(
            "{kind}: {}{}",
            names[..names.len().min(most)].join(", "),
            more.unwrap_or_default()
        ));
    }
    lines.extend(report.notes.iter().map(|note| format!("warning: {note}")));
    let (all, failed) = (report.requests.len(), count(report, Outcome::Fails));
    lines.push(format!(
        "{} of {} work; a survey can make {}",
        all - failed,
        counted(all, "request"),
        counted(report.experiments, "experiment")
    ));
    if failed > 0 {
        let file = plan
            .settings
            .get(programs::effects::DESCRIPTION)
            .filter(|_| report.requests.iter().any(|one| one.line.is_some()));
        let place = file.map_or("your smoke test", String::as_str);
        lines.push(format!("next: correct what fails in {place}, and record again"));
    }
    lines.extend(
        crashes.keys().map(|role| {
            format!("next: {role} crashes without any fault, so correct its code or its settings")
        }),
    );
    lines.extend(
        run.iter()
            .filter(|_| failed > 0 || !crashes.is_empty())
            .map(|run| format!("all that the programs say: {} events {run} --kind note", call(program))),
    );
    lines.join("\n") + "\n"
}
