//! `hogwash record --proxy`: records a visit of the running application, and checks it in the simulation.

use super::{RecordArgs, check_output, count, exit, send, show, write};
use crate::commands::survive::{Opened, SurviveArgs, again, described, open, say};
use crate::exit::Exit;
use crate::interrupt;
use crate::program::Program;
use crate::proxy::{self, Proxy};
use anyhow::{Context, Result, bail};
use import::{Project, ProjectFile};
use judge::report::Outcome;
use judge::visit::{Exchange, Visit};
use sim::plan::Plan;
use sim::text::{counted, harmless};
use std::collections::BTreeMap;
use std::io::IsTerminal;
use std::path::{Path, PathBuf};
use std::process::{Child, Command};
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};
use survive::start::Recorded;

/// How often the proxy is asked what is new.
const POLL: Duration = Duration::from_millis(100);

/// A visit, and its file.
struct Recording {
    path: PathBuf,
    exchanges: Vec<Exchange>,
}

impl Recording {
    /// Writes the file, unless it would have no request.
    fn save(&self, test_values: &BTreeMap<String, String>) -> Result<Visit> {
        let visit = Visit::of(&self.exchanges, &import::uploads_of(&self.path), test_values);
        if visit.requests > 0 {
            visit
                .uploads
                .iter()
                .try_for_each(|(name, content)| write(&self.path.with_file_name(name), content))?;
            // A process that is killed leaves the last whole file.
            let draft = self.path.with_extension("hurl.part");
            write(&draft, visit.hurl.as_bytes())?;
            std::fs::rename(&draft, &self.path)
                .with_context(|| format!("`{}` can't be written", self.path.display()))?;
        }
        Ok(visit)
    }
}

pub(super) fn record(
    program: &Program,
    arguments: &RecordArgs,
    survey: &SurviveArgs,
    address: Option<&str>,
) -> Result<Exit> {
    let declared = survey.file.as_ref().and_then(ProjectFile::recording);
    let path = arguments.output.clone().or(declared.clone()).unwrap_or(import::RECORDING.into());
    check_output(&path, arguments.force)?;
    let proxy = Proxy::start(&application(program, survey, address)?, arguments.listen.unwrap_or(0))?;
    let mut recording = Recording { path, exchanges: Vec::new() };
    let is_whole = watch(program, &proxy, &arguments.command, &mut recording)?;
    let visit = recording.save(&BTreeMap::new())?;
    proxy.traffic().left_out.iter().for_each(|what| eprintln!("warning: not recorded: {}", harmless(what)));
    if visit.requests == 0 {
        eprintln!(
            "error: no request came through {}, so nothing is written: use that address, and not the application's own",
            proxy.url()
        );
        return Ok(if is_whole { Exit::NothingRan } else { Exit::Interrupted });
    }
    summarise(program, &recording.path, &visit);
    let sending = survey.sending(&recording.path);
    let is_declared =
        declared.is_some_and(|own| own.canonicalize().ok() == recording.path.canonicalize().ok());
    let next = if is_declared { survey } else { &sending };
    judge::visit::lend_variables(visit.secrets.clone());
    let checked =
        if is_whole { check(program, &sending, &recording, &visit) } else { Ok(Err(Exit::Interrupted)) };
    let has_test_values = matches!(checked, Ok(Ok(Checked { has_test_values: true, .. })));
    let name_secrets = || {
        let names = visit.secrets.keys().filter(|_| !has_test_values);
        names.for_each(|name| eprintln!("it needs what you have typed: export HURL_SECRET_{name}=…"));
    };
    if !matches!(checked, Ok(Ok(_))) {
        name_secrets();
        eprintln!("the recording is kept, and this checks it: {}", again(program, "record", next));
    }
    let Checked { recorded, plan, .. } = match checked? {
        Ok(checked) => checked,
        Err(exit) => return Ok(exit),
    };
    show(program, arguments, &recorded, &plan)?;
    name_secrets();
    let exit = exit(&recorded);
    match exit {
        Exit::Success => {
            say(program, &format!("next: {}", again(program, "survive", &with_last_commit(next))))
        }
        Exit::NothingRan => eprintln!(
            "error: the visit has no write that changes anything: record it again with `--force`, and save something"
        ),
        _ => eprintln!(
            "the visit must make its own account and data, and `empty` in hogwash.toml must name the mounted folders that it has filled; if those also have tracked files, `git clean -nX` shows what to remove\nto check an edit: {}",
            again(program, "record", next)
        ),
    }
    Ok(exit)
}

fn with_last_commit(survey: &SurviveArgs) -> SurviveArgs {
    let from = import::change::is_revision(Path::new(&survey.system), "HEAD~").then(|| "HEAD~".to_owned());
    SurviveArgs { from, ..survey.clone() }
}

/// The command that starts `project` on the host, unless it has manifests.
pub(in crate::commands::survive) fn compose_up(
    program: &Program,
    project: Option<&Project>,
    survey: &SurviveArgs,
) -> Result<Option<String>> {
    let (selection, path) =
        (survey.compose.selection(&[], survey.file.as_ref()), program.common.store.join("visit.yaml"));
    let line = project.map_or(Ok(None), |project| project.compose_up(&selection, &path));
    Ok(line.with_context(|| format!("`{}` can't be written", path.display()))?.map(|line| harmless(&line)))
}

/// The host and port of the running application. It reads the system first, since an error after the visit would waste that.
fn application(program: &Program, survey: &SurviveArgs, address: Option<&str>) -> Result<String> {
    let named = address.map(proxy::authority).transpose()?;
    let project = survey.unbuilt_project(program)?;
    let published = project
        .iter()
        .flat_map(Project::published_ports)
        .filter_map(|port| proxy::authority(&port.to_string()).ok());
    let all = named.map_or_else(|| published.collect(), |named| vec![named]);
    let how = compose_up(program, project.as_ref(), survey)?
        .map(|line| format!("\nthis starts it: {line}"))
        .unwrap_or_default();
    match all.iter().find(|address| proxy::connect(address).is_ok()) {
        Some(address) => Ok(address.clone()),
        None if all.is_empty() => bail!(
            "the system publishes no fixed port: name the running application, as in `--proxy http://localhost:8000`"
        ),
        None => bail!(
            "nothing answers at {}: start the application with empty stores, or name its address after `--proxy`{how}",
            all.join(" or ")
        ),
    }
}

fn spawn(command: &[String], proxy: &Proxy) -> Result<Option<Child>> {
    let Some((name, arguments)) = command.split_first() else { return Ok(None) };
    let child =
        Command::new(name).args(arguments).env("BASE_URL", proxy.url()).stdout(std::io::stderr()).spawn();
    child.map(Some).with_context(|| format!("`{name}` can't be started"))
}

/// Keeps `recording` current until the user or the `command` ends the visit. Returns false if that command is interrupted.
fn watch(program: &Program, proxy: &Proxy, command: &[String], recording: &mut Recording) -> Result<bool> {
    let stop = interrupt::flag("the visit ends, and its recording is kept")?;
    let mut child = spawn(command, proxy)?;
    let enter = (child.is_none() && std::io::stdin().is_terminal())
        .then(|| std::thread::spawn(|| std::io::stdin().read_line(&mut String::new())));
    if child.is_none() {
        let key = if enter.is_some() { "Enter" } else { "Ctrl-C" };
        eprintln!(
            "open {} in a private window: register, write something, and look at it. {key} ends the visit",
            proxy.url()
        );
    }
    let (mut due, mut told) = (Instant::now(), 0);
    while !stop.load(Ordering::Relaxed) && !enter.as_ref().is_some_and(std::thread::JoinHandle::is_finished) {
        if let Some(status) = child.as_mut().map(Child::try_wait).transpose()?.flatten() {
            if !status.success() {
                eprintln!("warning: `{}` has failed ({status}), so the visit may be incomplete", command[0]);
            }
            break;
        }
        if Instant::now() >= due && proxy.traffic().exchanges.len() > recording.exchanges.len() {
            let begun = Instant::now();
            recording.exchanges = proxy.traffic().exchanges.values().cloned().collect();
            let Visit { requests, writes, .. } = recording.save(&BTreeMap::new())?;
            if std::mem::replace(&mut told, writes) != writes {
                say(
                    program,
                    &format!("so far: {} with {}", counted(requests, "request"), counted(writes, "write")),
                );
            }
            // A long visit leaves most of the time to the browser.
            due = begun + 10 * begun.elapsed();
        }
        std::thread::sleep(POLL);
    }
    proxy.stop();
    recording.exchanges = proxy.traffic().exchanges.values().cloned().collect();
    child.iter_mut().for_each(|child| drop(child.kill().and_then(|()| child.wait())));
    Ok(!stop.swap(false, Ordering::Relaxed) || child.is_none())
}

fn summarise(program: &Program, path: &Path, Visit { requests, writes, old_cookies, .. }: &Visit) {
    say(
        program,
        &format!(
            "wrote {}: {} with {}",
            path.display(),
            counted(*requests, "request"),
            counted(*writes, "write")
        ),
    );
    if *writes == 0 {
        eprintln!("warning: the visit has no write, so no lost or doubled data can show");
    }
    if !old_cookies.is_empty() {
        let names = harmless(&Vec::from_iter(old_cookies.iter().cloned()).join(", "));
        eprintln!(
            "warning: the cookies from before the visit are left out: {names}. If one was a login, record again in a private window"
        );
    }
}

/// What the simulation makes of a visit.
struct Checked {
    /// A request works here only if it works both times.
    recorded: Recorded,
    plan: Plan,
    /// Whether the file works without the typed secrets, and has others in their place.
    has_test_values: bool,
}

fn check(
    program: &Program,
    survey: &SurviveArgs,
    recording: &Recording,
    visit: &Visit,
) -> Result<Result<Checked, Exit>> {
    let Some(mut opened) = open(program, survey, described(program, survey)?)? else {
        return Ok(Err(Exit::NothingRan));
    };
    say(program, "sending the recording in the simulation …");
    let first = match send(program, &mut opened)? {
        Ok(first) => first,
        Err(exit) => return Ok(Err(exit)),
    };
    // The application makes other tokens and IDs with another seed.
    opened.system.plan.seed += 1;
    say(program, "sending it again, after a new start with other random values …");
    let made_up = with_test_values(program, &mut opened, recording, visit, &first)?;
    let has_test_values = made_up.is_some();
    let second = made_up.map_or_else(|| send(program, &mut opened), |second| Ok(Ok(second)))?;
    Ok(second.map(|second| Checked {
        recorded: worse(first, second),
        plan: opened.system.plan,
        has_test_values,
    }))
}

/// Sends the recording with made-up secrets, which work for the accounts that it registers. The file keeps them if all works as at `first`.
fn with_test_values(
    program: &Program,
    opened: &mut Opened<'_>,
    recording: &Recording,
    visit: &Visit,
    first: &Recorded,
) -> Result<Option<Recorded>> {
    if visit.secrets.is_empty() || count(&first.report, Outcome::Fails) > 0 {
        return Ok(None);
    }
    // A plan has only references to what isn't committed.
    let variables = opened.system.plan.settings.iter().filter(|(key, _)| key.ends_with(".env"));
    let committed = Vec::from_iter(variables.flat_map(|(_, text)| programs::words(text).unwrap_or_default()));
    let value = |(number, (name, typed)): (usize, (&String, &String))| {
        let is_committed =
            committed.iter().any(|word| word.split_once('=').is_some_and(|(_, value)| value == typed));
        (name.clone(), if is_committed { typed.clone() } else { format!("Made-up-{number}-for-Tests!") })
    };
    recording.save(&(1..).zip(&visit.secrets).map(value).collect())?;
    let results = |one: &Recorded| {
        Vec::from_iter(one.report.requests.iter().map(|one| (one.outcome, one.effects.is_empty())))
    };
    let second =
        opened.system.record().ok().and_then(Result::ok).filter(|second| results(second) == results(first));
    match second {
        Some(_) => say(
            program,
            "the file's passwords are variables with test values: made-up ones, or those of the system's own files",
        ),
        None => drop(recording.save(&BTreeMap::new())?),
    }
    Ok(second)
}

/// The `second`, with the failures of the `first` too.
fn worse(first: Recorded, mut second: Recorded) -> Recorded {
    let later = second.report.requests.iter_mut().zip(&mut second.logs);
    for ((earlier, earlier_logs), (request, logs)) in
        first.report.requests.into_iter().zip(first.logs).zip(later)
    {
        if (earlier.outcome == Outcome::Fails) != (request.outcome == Outcome::Fails) {
            if earlier.outcome == Outcome::Fails {
                (*request, *logs) = (earlier, earlier_logs);
            }
            request.why = request.why.take().map(|why| format!("in one of two runs, {why}"));
        }
    }
    second.crashes.extend(first.crashes);
    second
}
