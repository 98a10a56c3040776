//! `hogwash init`: writes `hogwash.toml`, and starts the system once.

use super::record::{send, visit};
use super::{SurviveArgs, again, answers, call, described, open, say, say_notes};
use crate::cli::ComposeArgs;
use crate::exit::Exit;
use crate::program::Program;
use anyhow::{Context, Result, ensure};
use clap::Args;
use import::{OPEN, PROJECT_FILE, ProjectFile, Proposal};
use serde_json::json;
use sim::text::{harmless, quoted};
use std::io::{IsTerminal, Write};
use std::path::{Path, PathBuf};

const WORKFLOW: &str = ".github/workflows/hogwash.yml";

/// `init`.
#[derive(Clone, Debug, Args)]
pub struct InitArgs {
    /// The project's folder, which gets the file; or its compose file or manifest
    #[arg(default_value = ".")]
    pub system: PathBuf,
    /// Also write a GitHub workflow that rehearses each pull request, with the action of this copy of hogwash
    #[arg(long, value_name = "OWNER/NAME@REFERENCE", require_equals = true)]
    pub ci: Option<Option<String>>,
    /// Flags for compose files.
    #[command(flatten)]
    pub compose: ComposeArgs,
}

pub(crate) fn init(program: &Program, InitArgs { system, ci, compose }: &InitArgs) -> Result<Exit> {
    let folder = folder_for(system)?;
    let action = ci.iter().flatten().next().map(|copy| action(copy)).transpose()?;
    let (path, mut open) = (folder.join(PROJECT_FILE), Vec::new());
    let path = path.strip_prefix(".").unwrap_or(&path);
    let mut survey = SurviveArgs {
        system: folder.display().to_string(),
        campaign: crate::cli::CampaignArgs::with_jobs(Some(1)),
        ..SurviveArgs::default()
    };
    if path.symlink_metadata().is_ok() {
        ensure!(
            ProjectFile::is_at(path),
            "`{}` exists, and is something else, such as a scenario: rename it",
            path.display()
        );
        say(program, &format!("{} exists, and stays as it is", path.display()));
        (survey.system, survey.compose) = (system.display().to_string(), compose.clone());
    } else {
        let builds = (compose.build || compose.no_build).then_some(compose.build);
        let proposal = Proposal::new(
            &folder,
            system.is_file().then_some(system),
            &compose.selection(&[], None),
            builds,
            &ask,
        )?;
        create(program, path, &(proposal.lines.join("\n") + "\n"))?;
        proposal.decided.iter().for_each(|line| say(program, &harmless(&format!("  {line}"))));
        open = proposal.open;
        // The file has the other flags now, but it can't allow a build on the host.
        survey.compose.build = compose.build;
    }
    if ci.is_some() {
        write_workflow(program, &folder, action.as_deref())?;
    }
    if !open.is_empty() {
        open.iter().for_each(|question| eprintln!("open: {}", harmless(question)));
        eprintln!(
            "next: replace each `{OPEN}` in {}, then: {}",
            path.display(),
            again(program, "init", &survey)
        );
        return Ok(Exit::Usage);
    }
    let exit = start(program, &survey.found(program)?)?;
    if exit == Exit::NothingRan {
        eprintln!(
            "test values and a migration belong under `[services.NAME]` in {}; this starts it again: {}",
            path.display(),
            again(program, "init", &survey)
        );
    }
    Ok(exit)
}

/// The folder that gets the file. For a compose file below the current folder, it is that.
fn folder_for(system: &Path) -> Result<PathBuf> {
    let whole = system.canonicalize().with_context(|| format!("`{}` can't be read", system.display()))?;
    if system.is_dir() {
        return Ok(system.to_owned());
    }
    ensure!(
        import::is_compose(system) || import::is_kubernetes(system),
        "`{}` is no folder, compose file or manifest",
        system.display()
    );
    let goes_down = system.is_relative() && system.iter().all(|part| part != "..");
    let is_below = goes_down || whole.starts_with(Path::new(".").canonicalize()?);
    Ok(system.parent().filter(|_| !is_below).unwrap_or(Path::new(".")).to_owned())
}

fn ask(question: &str, choices: &[String]) -> Option<usize> {
    (std::io::stdin().is_terminal() && std::io::stderr().is_terminal()).then_some(())?;
    eprintln!("{}", harmless(question));
    (1..).zip(choices).for_each(|(number, choice): (usize, _)| eprintln!("  {number}  {}", harmless(choice)));
    loop {
        eprint!("1 to {}, or Enter to leave it open: ", choices.len());
        let line = std::io::stdin().lines().next()?.ok().filter(|line| !line.trim().is_empty())?;
        if let Some(number) = line.trim().parse().ok().filter(|number| (1..=choices.len()).contains(number)) {
            return Some(number - 1);
        }
    }
}

/// Writes a file that doesn't exist.
fn create(program: &Program, path: &Path, text: &str) -> Result<()> {
    let made =
        path.parent().map_or(Ok(()), std::fs::create_dir_all).and_then(|()| std::fs::File::create_new(path));
    made.and_then(|mut file| file.write_all(text.as_bytes()))
        .with_context(|| format!("`{}` can't be written", path.display()))?;
    match program.json() {
        true => println!("{}", json!({"v": 1, "type": "written", "path": path.to_string_lossy()})),
        false => println!("wrote {}", path.display()),
    }
    Ok(())
}

/// The action in this `copy` of hogwash's repository.
fn action(copy: &str) -> Result<String> {
    let parts = copy.split_once('@').filter(|(name, reference)| {
        name.contains('/') && !reference.is_empty() && !copy.contains(char::is_whitespace)
    });
    let (name, reference) = parts
        .context("`--ci` takes a repository with its tag or commit, as in `--ci=acme/hogwash@v1.0.0`")?;
    Ok(format!("{name}/.github/actions/hogwash@{reference}"))
}

fn write_workflow(program: &Program, folder: &Path, own_action: Option<&str>) -> Result<()> {
    let (folder, here) = (folder.canonicalize()?, Path::new(".").canonicalize()?);
    let root = import::root_of(&folder);
    let path = root.strip_prefix(here).unwrap_or(&root).join(WORKFLOW);
    if path.symlink_metadata().is_ok() {
        say(program, &format!("{} exists, and stays as it is", path.display()));
        return Ok(());
    }
    let system = Path::new(".").join(folder.strip_prefix(&root)?);
    let arguments = format!(
        "{} --pull --strict --time-limit 20min",
        quoted(&system.components().as_path().to_string_lossy())
    );
    let unknown = action("OWNER/hogwash@REFERENCE")?;
    let why = "replace OWNER and REFERENCE with your copy of hogwash's repository, and its tag or commit";
    let line = own_action.map_or(format!("{unknown} # {OPEN}: {why}"), str::to_owned);
    create(
        program,
        &path,
        &include_str!("workflow.yml")
            .replace("ARGUMENTS", &json!(arguments).to_string())
            .replace(&unknown, &line),
    )?;
    if own_action.is_none() {
        eprintln!("open: in {}, {why}", path.display());
    }
    Ok(())
}

const NO_ENTRANCE: &str = "no service is known to take HTTP requests; to record a visit, name one under `[workload]` in hogwash.toml, as in `target = \"web:8000\"`";

/// Starts the system, asks for its front page, and names the next command.
fn start(program: &Program, survey: &SurviveArgs) -> Result<Exit> {
    let described = described(program, survey)?;
    let (journal, has_requests) =
        (answers::journal(program, survey, &described.plan, ""), judge::has_recording(&described.plan));
    let Some(mut opened) = open(program, survey, described)? else { return Ok(Exit::NothingRan) };
    let (mut next, mut words) = (again(program, "survive", survey), "it starts".to_owned());
    if opened.system.may_record() && !survive::cluster::is_cluster(&opened.system.plan) {
        let probe = program.common.store.join("front-page.hurl");
        super::record::write(&probe, b"GET /\n")?;
        opened.system.plan.settings.extend(survey.sending(&probe).set);
        say(program, "starting the system without faults …");
        let recorded = match send(program, &mut opened)? {
            Ok(recorded) => recorded,
            Err(exit) => return Ok(exit),
        };
        say_notes(program, &opened.notes());
        let front = recorded.report.requests.first();
        let Some(status) =
            front.and_then(|one| one.status).filter(|status| *status < 500 && recorded.crashes.is_empty())
        else {
            eprintln!("error: the system doesn't work, even without faults");
            let crashes = recorded.crashes.iter().map(|(role, why)| format!("{role}: {why}"));
            let why = front.and_then(|one| one.why.as_ref()).map(|why| format!("GET /: {why}"));
            crashes
                .chain(why)
                .chain(recorded.logs.concat())
                .for_each(|line| eprintln!("  {}", harmless(&line)));
            recorded.run.iter().for_each(|run| {
                eprintln!("all that the programs say: {} events {run} --kind note", call(program))
            });
            return Ok(Exit::NothingRan);
        };
        words += &format!(", and `GET /` gets {status}");
        if status == 400 {
            words +=
                "\nit may refuse the name of its host; `environment` in hogwash.toml gives it test values";
        }
        next = again(program, "record", survey);
        // The command of an earlier call must get today's test values, too.
        let up = visit::compose_up(program, survey.unbuilt_project(program)?.as_ref(), survey)?;
        if let Some(up) = up.filter(|_| !has_requests) {
            words += &format!("\nto record a visit, start the application in another terminal: {up}");
            next += " --proxy";
        }
    } else if let Err(failure) = opened.start(program, &journal)? {
        return Ok(opened.not_served(program, &failure));
    } else {
        say_notes(program, &opened.notes());
        if !survive::cluster::is_cluster(&opened.system.plan) && !has_requests {
            say(program, NO_ENTRANCE);
        }
    }
    match program.json() {
        true => println!("{}", json!({"v": 1, "type": "started", "next": next})),
        false => println!("{words}\nnext: {next}"),
    }
    Ok(Exit::Success)
}
