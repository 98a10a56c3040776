//! `hogwash import`: writes a scenario file for a compose file or manifests.
#![expect(clippy::disallowed_methods, reason = "the file is written to the machine's disk")]

mod adapter;

use crate::cli::ComposeArgs;
use crate::compose;
use crate::entry::Entry;
use crate::exit::Exit;
use crate::observed::Observed;
use crate::program::Program;
use anyhow::{Context, Result, bail};
use clap::Args;
use import::{Load, Project, Selection};
use sim::text::quoted;
use std::path::{Path, PathBuf};

/// `import`.
#[derive(Debug, Args)]
pub struct ImportArgs {
    /// The compose file, the manifests, or their folder; `-` reads manifests from standard input
    #[arg(default_value = ".")]
    pub file: PathBuf,
    /// The scenario file to write [default: beside the compose file, with the project's name]
    #[arg(long, value_name = "FILE")]
    pub output: Option<PathBuf>,
    /// For a cluster without a built-in client: write the skeleton of an adapter and its lines for the compose file, and no scenario
    #[arg(long, conflicts_with = "output")]
    pub adapter: bool,
    /// Replace the files if they exist
    #[arg(long)]
    pub force: bool,
    /// Flags for compose files.
    #[command(flatten)]
    pub compose: ComposeArgs,
}

pub(crate) fn import(program: &Program, arguments: &ImportArgs) -> Result<Exit> {
    let say = |text: &str| {
        if !program.common.quiet {
            eprintln!("{text}");
        }
    };
    let entry = Entry::find(program, &arguments.file, &arguments.compose)?;
    if arguments.adapter {
        return adapter::write(program, &entry, arguments.force);
    }
    let mut project = read(program, &entry)?;
    let output = arguments.output.clone().unwrap_or_else(|| project.scenario_path());
    if import::ProjectFile::is_at(&output) {
        bail!("`{}` describes this project: `--output` names another file", output.display());
    } else if output.exists() && !arguments.force {
        bail!("`{}` exists; `--force` replaces it, `--output` names another file", output.display());
    }
    let unbuilt = project.build(&program.common.store, entry.flags.build, &say);
    let unbuilt = unbuilt.inspect_err(|_| say_notes(program, &project))?;
    if !unbuilt.is_empty() {
        say(&format!(
            "note: `--build` installs what the Dockerfiles of {} do, such as their libraries, into {}. Without it, \
             these services start only if this machine has those libraries",
            unbuilt.join(", "),
            program.common.store.display()
        ));
    }
    let can_start = unbuilt.is_empty() && project.missing().is_none();
    let observed = can_start.then(|| observed(program, &entry, &project)).transpose()?.flatten();
    let project = observed.as_ref().map_or(&project, |observed| &observed.project);
    say_notes(program, project);
    let is_cluster = is_cluster(project);
    let folder = output.parent().unwrap_or(Path::new(""));
    let text = if is_cluster {
        project.scenario(folder) + &project.faults()
    } else {
        project.scenario_to_keep(folder)
    };
    std::fs::write(&output, text).with_context(|| format!("`{}` can't be written", output.display()))?;
    say("wrote a scenario, which describes your services to the simulator:");
    println!("{}", output.display());
    let (call, output) = (program.call(), quoted(&output.display().to_string()));
    let first = if unbuilt.is_empty() { "" } else { "this command again with `--build --force`, then " };
    say(&format!("next: {first}{call} {} {output}", if is_cluster { "test" } else { "survive" }));
    Ok(Exit::Success)
}

fn say_notes(program: &Program, project: &Project) {
    let notes = project.notes.iter().cloned().chain(project.missing());
    notes.for_each(|note| program.say_once(&format!("note: {note}")));
}

fn is_cluster(project: &Project) -> bool {
    project.is_cluster_alone() && project.load() != Load::Requests
}

/// The project of `entry`. A cluster without an application is read as `fuzz` reads it.
fn read(program: &Program, entry: &Entry) -> Result<Project> {
    let images = import::Images { sources: &program.images, may_build: entry.flags.may_build() };
    let usual = Project::read_with(&entry.system, &entry.selection(program), Some(images))?;
    if import::is_kubernetes(&entry.system) || is_cluster(&usual) || !usual.has_only_products() {
        return Ok(usual);
    }
    let selection = Selection { tests_cluster: true, ..entry.selection(program) };
    Ok(Project::read_with(&entry.system, &selection, Some(images)).ok().filter(is_cluster).unwrap_or(usual))
}

/// What starts show of `project`, if it is a cluster of which its files don't say enough.
fn observed(program: &Program, entry: &Entry, project: &Project) -> Result<Option<std::rc::Rc<Observed>>> {
    if project.needs_start() {
        // The scenario is where its user can fix a system that doesn't start.
        let say = |error: &anyhow::Error| {
            program.say_once(&format!("note: the scenario has no `disk.warm`: {error:#}"))
        };
        return Ok(Observed::of(program, entry, &[]).inspect_err(say).ok());
    }
    compose::is_observed_cluster(program, entry, &[])?.then(|| Observed::of(program, entry, &[])).transpose()
}
