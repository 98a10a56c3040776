//! `hogwash import --adapter`: writes the skeleton of an adapter for a cluster, and its lines for the compose file.

use crate::compose;
use crate::entry::Entry;
use crate::exit::Exit;
use crate::program::Program;
use anyhow::{Context, Result, bail};
use sim::text::quoted;

const SKELETON: &str = include_str!("adapter.py");

pub(super) fn write(program: &Program, entry: &Entry, may_replace: bool) -> Result<Exit> {
    let (project, peers) = compose::cluster(program, entry)?;
    let Some(import::Peers { roles, port, .. }) = peers else {
        bail!(
            "a start of `{}` shows no cluster that lacks an adapter: the manual's page on adapters has examples for any system",
            project.path.display()
        );
    };
    let lines = format!(
        "services:
  adapter:
    image: python:3
    command: python3 /adapter.py
    volumes: [\"./adapter.py:/adapter.py:ro\"]
x-hogwash:
  client: adapter
  target: {}
  port: {port}
",
        roles.join(", ")
    );
    let [script, merged] =
        ["adapter.py", "compose.adapter.yaml"].map(|name| project.path.with_file_name(name));
    if let Some(file) = [&script, &merged].into_iter().find(|file| file.exists() && !may_replace) {
        bail!("`{}` exists; `--force` replaces it", file.display());
    }
    for (file, text) in [(&script, SKELETON), (&merged, &lines)] {
        std::fs::write(file, text).with_context(|| format!("`{}` can't be written", file.display()))?;
        println!("{}", file.display());
    }
    let further = project.files().iter().skip(1).chain([&merged]).map(|file| file.display().to_string());
    let flags = String::from_iter(further.map(|file| format!(" -f {}", quoted(&file))));
    let (call, system) = (program.call(), quoted(&project.path.display().to_string()));
    if !program.common.quiet {
        eprintln!("the second file has these lines, which may also go into the compose file:\n\n{lines}");
        eprintln!("next: fill in the functions of {}, and then run", script.display());
        eprintln!(
            "  {call} check --adapter {system}{flags}\n  {call} test {system}{flags} --faults partitions"
        );
    }
    Ok(Exit::Success)
}
