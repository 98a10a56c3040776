//! Compose files are recognised, so that their error names the cure. `hogwash.toml` is not.

use crate::cli::ComposeArgs;
use crate::program::Program;
use anyhow::{Result, bail};
use scenarios::ScenarioError;
use scenarios::scenario::Scenario;
use sim::plan::Plan;
use std::path::Path;

pub(crate) fn is_file(word: &str) -> bool {
    [".yaml", ".yml"].iter().any(|ending| word.ends_with(ending))
}

pub(crate) fn with_declared(words: &[String]) -> Vec<String> {
    words.to_vec()
}

#[derive(Clone, Copy)]
pub(crate) enum Faults {
    None,
    All,
    OfOneStyle,
}

pub(crate) fn scenario(
    _: &Program,
    word: &str,
    _: &ComposeArgs,
    _: Faults,
    _: &[(String, String)],
) -> Result<Scenario> {
    bail!(programs::effects::lean_lacks(&format!("the importer for `{word}`")))
}

pub(crate) fn add_map(_: &Program, scenario: &mut Scenario, _: &[(String, String)]) -> Result<()> {
    match scenario.settings.contains_key(sim::description::map::Map::KEY) {
        true => bail!(programs::effects::lean_lacks("the key `map`")),
        false => Ok(()),
    }
}

pub(crate) fn check(program: &Program, path: &Path, flags: &ComposeArgs) -> Result<Vec<String>> {
    scenario(program, &path.to_string_lossy(), flags, Faults::None, &[]).map(|_| Vec::new())
}

pub(crate) fn add_lines_of_flows(
    _: &Program,
    _: &[scenarios::fuzz::Failure],
    _: &mut [crate::forms::batch::Failure],
) {
}

pub(crate) fn is_project_file(_: &Path) -> bool {
    false
}

pub(crate) fn check_project_file(_: &Program, _: &Path) -> Result<(), ScenarioError> {
    Ok(())
}

pub(crate) fn restore_checkouts(_: &Program, _: &mut Plan) -> Result<Vec<()>> {
    Ok(Vec::new())
}

pub(crate) fn needs_pull(_: &anyhow::Error) -> bool {
    false
}
