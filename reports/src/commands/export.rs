//! `hogwash export`: a folder with which a maintainer sees a failure in real processes, without hogwash.
#![expect(clippy::disallowed_methods, reason = "an export is on the machine's disk")]

mod report;
mod script;
mod talks;
mod writes;

use crate::cli::ExportArgs;
use crate::exit::Exit;
use crate::inspect::export;
use crate::program::Program;
use crate::run::analysis::Subject;
use crate::run::happened::Happened;
use crate::run::past::PastRun;
use crate::run::story::Story;
use crate::run::witness::{self, DIFFERS, Witness, lock};
use crate::run::words::moment;
use anyhow::{Context, Result, bail};
use scenarios::store::StoredRun;
use script::Script;
use serde_json::json;
use sim::history::NodeIndex;
use sim::inspect::{Files, Inspection, Then};
use sim::secrets::Mask;
use sim::text::counted;
use std::net::IpAddr;
use std::path::Path;
use std::sync::{Arc, Mutex};
use talks::Talks;

const SCRIPT: &str = "reproduce.py";
/// The exit code of the script if the servers have failed, if they haven't, and if it can't tell.
const FAILED: i32 = 1;
const PASSED: i32 = 0;
const UNTOLD: i32 = 4;

/// A server at the moment from which the script goes on.
struct Server {
    index: NodeIndex,
    address: IpAddr,
    program: programs::Program,
    files: Files,
    is_up: bool,
}

pub(crate) fn export(program: &Program, arguments: &ExportArgs) -> Result<Exit> {
    let run = PastRun::find(&arguments.run, &program.store(), program.stack.as_ref())?;
    let happened = Happened::of(run.events());
    let comparison =
        StoredRun { folder: run.folder.clone() }.comparison()?.filter(|twin| twin.of_shrunk.is_none());
    let subject = Subject::of(&run, &happened);
    let (blamed, mut violations) =
        (subject.story().map(Story::faults).unwrap_or_default(), subject.broken.clone());
    violations.sort_by_key(|one| comparison.as_ref().is_some_and(|twin| twin.invariant != one.invariant));
    let broken = violations.first().context("no law is violated in this run: there is nothing to export")?;
    check(&run, arguments)?;
    let decisive_ns = comparison.as_ref().and_then(|twin| Some(twin.decisive.as_ref()?.at_ns));
    let cause_ns =
        decisive_ns.map(|at_ns| script::first_ns(&run, &blamed).map_or(at_ns, |first| first.min(at_ns)));
    let from_ns =
        script::start_ns(&run, arguments.from.or_else(|| cause_ns.max(script::after_aimed_kill_ns(&run))));
    let (servers, talks) = repeat(program, &run, from_ns)?;
    let script =
        Script::of(&run, (&violations, comparison.as_ref(), &happened), (from_ns, &blamed), &servers, &talks);
    let folder = &arguments.folder;
    for server in &servers {
        warn_of_copies(run.node(server.index), &server.program);
        export::write(&folder.join("nodes").join(run.node(server.index)), &server.files)?;
    }
    let texts = [
        (SCRIPT, include_str!("export/reproduce.py").to_owned()),
        ("steps.json", serde_json::to_string_pretty(&script)? + "\n"),
        ("README.md", report::markdown(&run, broken, comparison.as_ref(), &script)),
    ];
    for (name, text) in texts {
        let path = folder.join(name);
        std::fs::write(&path, text).with_context(|| format!("`{}` cannot be written", path.display()))?;
    }
    if !program.json() {
        let (nodes, steps) = (counted(servers.len(), "node"), counted(script.steps.len(), "step"));
        println!("{}: {nodes} as of {}, and {steps} after that", folder.display(), moment(from_ns));
        script
            .left_out
            .iter()
            .for_each(|fault| println!("  not in the script: {}", sim::text::harmless(fault)));
        println!("Run it with: python3 {}", folder.join(SCRIPT).display());
    }
    let shows = arguments.is_tried.then(|| attempt(program, &run, folder)).transpose()?;
    let fails = shows.map(|shows| shows && script.simulated.is_empty());
    if program.json() {
        let line = json!({"v": 1, "type": "exported", "folder": folder, "from-ns": from_ns, "left-out": script.left_out,
            "simulated": script.simulated, "fails-too": fails});
        println!("{line}");
    }
    Ok(if fails == Some(false) { Exit::NothingRan } else { Exit::Success })
}

/// hogwash knows only the secrets that are declared.
fn warn_of_copies(node: &str, program: &programs::Program) {
    for source in program.files.iter().chain(program.volumes.iter().map(|(source, _)| source)) {
        let text = format!(
            "{node} has a copy of `{}`: look for secrets in it before you send the export",
            source.display()
        );
        eprintln!("warning: {}", sim::text::harmless(&text));
    }
}

/// An export has the real commands, variables and files. So it may have settings from an env file, but no secret.
fn check_secrets(run: &PastRun) -> Result<()> {
    let mut mask = Mask::of_plan(&run.plan);
    run.events().for_each(|event| mask.spare_names(&event.fact));
    let sources = |is_guarded: bool| {
        let all = run.plan.secrets.iter().filter(|(name, secret)| mask.guards(name, secret) == is_guarded);
        Vec::from_iter(all.map(|(name, secret)| sim::text::harmless(&secret.source(name)))).join("; ")
    };
    let (secrets, settings) = (sources(true), sources(false));
    if !secrets.is_empty() {
        bail!(
            "the commands and files of this run would give secrets away: {secrets}. Repeat it with made-up values that stand \
             in the compose file or scenario itself"
        );
    }
    if !settings.is_empty() {
        eprintln!("note: the export has the values of these settings: {settings}");
    }
    Ok(())
}

fn check(run: &PastRun, arguments: &ExportArgs) -> Result<()> {
    if !run.plan.is_programs() {
        bail!("only a run of unmodified programs can be exported");
    }
    check_secrets(run)?;
    if arguments.from.is_some_and(|from_ns| from_ns > run.capsule.sim_ns) {
        bail!("this run ends at {}: name an earlier time with `--from`", moment(run.capsule.sim_ns));
    }
    export::check(&arguments.folder)
}

/// Repeats `run` for its servers at `from_ns`, and for all that its clients say and hear.
fn repeat(program: &Program, run: &PastRun, from_ns: u64) -> Result<(Vec<Server>, Talks)> {
    let (servers, talks) = (Arc::new(Mutex::new(Vec::new())), Arc::new(Mutex::new(Talks::of(run))));
    let (seen, heard) = (servers.clone(), talks.clone());
    let names = Vec::from_iter(run.plan.nodes.iter().map(|node| node.name.clone()));
    let look = |(index, name): (NodeIndex, &String)| {
        sim::control::on(index, || {
            let (program, mut files) = (programs::inspect::last_program()?, sim::inspect::files(index));
            programs::inspect::update(name, &mut files);
            let (address, is_up) = (sim::inspect::address(index), !programs::inspect::processes().is_empty());
            Some(Server { index, address, program, files, is_up })
        })
    };
    let visit = move || {
        *lock(&seen) = (0..).map(NodeIndex).zip(&names).filter_map(look).collect();
        Then::GoOn
    };
    let inspection = Inspection {
        visit: Some((from_ns, Box::new(visit))),
        packets: Some(Box::new(move |packet| lock(&heard).add(packet))),
        ..Inspection::default()
    };
    let witness = Witness::of(run);
    witness::repeat(run, &program.stack, vec![Box::new(witness.clone())], inspection)?;
    if !witness.finish(run, u64::MAX).is_same {
        bail!("{DIFFERS}");
    }
    let (mut servers, talks) = (std::mem::take(&mut *lock(&servers)), std::mem::take(&mut *lock(&talks)));
    servers.retain(|server| !talks.clients.contains(&server.index));
    if let Some(server) = servers.iter().find(|server| server.program.root.is_some()) {
        bail!(
            "{} runs from an image, and the script can only start programs of the host",
            run.node(server.index)
        );
    }
    if servers.is_empty() {
        bail!("no program has started by {}: name a later time with `--from`", moment(from_ns));
    }
    Ok((servers, talks))
}

/// Runs the script once. Returns whether it has seen a sign of the failure.
fn attempt(program: &Program, run: &PastRun, folder: &Path) -> Result<bool> {
    let mut command = std::process::Command::new("python3");
    command.arg(folder.join(SCRIPT)).env("PATH", sim::host::of_plan(&run.plan, sim::host::path));
    if program.json() {
        command.stdout(std::io::stderr());
    }
    match command.status().context("`python3` cannot be started")?.code() {
        Some(FAILED) => Ok(true),
        Some(PASSED | UNTOLD) => Ok(false),
        _ => bail!("the export is written, but its script can't run on this host"),
    }
}
