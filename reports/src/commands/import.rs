//! `hogwash import`: writes a scenario file for a compose file or manifests.
#![expect(clippy::disallowed_methods, reason = "the file is written to the machine's disk")]

use crate::cli::ComposeArgs;
use crate::entry::Entry;
use crate::exit::Exit;
use crate::program::Program;
use anyhow::{Context, Result, bail};
use clap::Args;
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
    /// Replace the scenario file if it exists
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
    let images = import::Images { sources: &program.images, may_build: entry.flags.may_build() };
    let mut project = import::Project::read_with(&entry.system, &entry.selection(program), Some(images))?;
    let output = arguments.output.clone().unwrap_or_else(|| project.scenario_path());
    if import::ProjectFile::is_at(&output) {
        bail!("`{}` describes this project: `--output` names another file", output.display());
    } else if output.exists() && !arguments.force {
        bail!("`{}` exists; `--force` replaces it, `--output` names another file", output.display());
    }
    project.notes.iter().cloned().chain(project.missing()).for_each(|note| say(&format!("note: {note}")));
    let unbuilt = project.build(&program.common.store, entry.flags.build, &say)?;
    if !unbuilt.is_empty() {
        say(&format!(
            "note: `--build` installs what the Dockerfiles of {} do, such as their libraries, into {}. Without it, \
             these services start only if this machine has those libraries",
            unbuilt.join(", "),
            program.common.store.display()
        ));
    }
    let text = project.scenario(output.parent().unwrap_or(Path::new("")));
    std::fs::write(&output, text).with_context(|| format!("`{}` can't be written", output.display()))?;
    say("wrote a scenario, which describes your services to the simulator:");
    println!("{}", output.display());
    let (call, output) = (program.call(), quoted(&output.display().to_string()));
    let first = if unbuilt.is_empty() { "" } else { "this command again with `--build --force`, then " };
    say(&format!("next: {first}{call} survive {output}"));
    Ok(Exit::Success)
}
