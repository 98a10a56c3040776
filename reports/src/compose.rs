//! Compose files as the scenarios of `run` and `fuzz`.

use crate::batch::selection::has_scenarios;
use crate::cli::ComposeArgs;
use crate::entry::Entry;
use crate::forms::batch::Failure;
use crate::observed::{self, Observed, peers};
use crate::program::Program;
use anyhow::{Result, bail};
use import::change::Checkout;
use import::{Images, Project, ProjectFile, Selection};
use scenarios::ScenarioError;
use scenarios::scenario::Scenario;
use sim::plan::Plan;
use std::collections::BTreeMap;
use std::path::Path;

/// Whether `path` is a `hogwash.toml`.
pub(crate) fn is_project_file(path: &Path) -> bool {
    ProjectFile::is_at(path)
}

pub(crate) fn check_project_file(program: &Program, path: &Path) -> Result<(), ScenarioError> {
    ProjectFile::read(path, program.stack.as_ref()).map(drop)
}

/// Checks out the commits that a rehearsal's `plan` has used, until the result is dropped.
pub(crate) fn restore_checkouts(program: &Program, plan: &mut Plan) -> Result<Vec<Checkout>> {
    Checkout::restore(plan, std::slice::from_ref(&program.common.store), &|line| eprintln!("{line}"))
}

/// Whether `--pull` would help against `error`.
pub(crate) fn needs_pull(error: &anyhow::Error) -> bool {
    error.is::<import::NeedsPull>()
}

/// Whether `word` names no scenario, but a system: by a file in YAML, by `hogwash.toml`, or by a folder without scenarios.
pub(crate) fn is_file(word: &str) -> bool {
    let path = Path::new(word);
    match path.is_dir() {
        true => scenarios::library::file(word).is_none() && !has_scenarios(path) && import::has_system(path),
        false => !word.contains(['*', '?']) && import::is_compose(path) || ProjectFile::is_at(path),
    }
}

/// The `words` of `fuzz`, with each `hogwash.toml` that stands beside their scenarios. Without any word, it is that of this folder.
pub(crate) fn with_declared(words: &[String]) -> Vec<String> {
    let folders = words
        .iter()
        .filter(|word| !is_file(word))
        .map(Path::new)
        .chain(words.is_empty().then_some(Path::new("")));
    let files =
        folders.map(|folder| folder.join(import::PROJECT_FILE)).filter(|file| ProjectFile::is_at(file));
    words.iter().cloned().chain(files.map(|file| file.display().to_string())).collect()
}

/// Which runs get the faults that hogwash has for a compose file.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Faults {
    None,
    All,
    /// A sweep brings its own, and has these in the runs of one style.
    OfOneStyle,
}

/// The scenario of the compose file `word`. If it has faults, it also has the map of a start with these `overrides`.
pub(crate) fn scenario(
    program: &Program,
    word: &str,
    flags: &ComposeArgs,
    faults: Faults,
    overrides: &[(String, String)],
) -> Result<Scenario> {
    let entry = Entry::find(program, Path::new(word), flags)?;
    let (path, call) = (&entry.system, program.call());
    let selection = Selection { tests_cluster: true, ..entry.selection(program) };
    let is_cluster = || Project::read(path, &selection).map(|project| project.tests_servers());
    if import::is_kubernetes(path) && !is_cluster()? {
        bail!(
            "`{word}` has manifests of Kubernetes, and no StatefulSet of a known cluster: `{call} survive {0}` tests those, and `{call} import {0}` writes their scenario",
            sim::text::quoted(word)
        );
    }
    if faults == Faults::None {
        let project = observed::built(program, &entry, &Selection { follows_messages: true, ..selection })?;
        return observed::parsed(program, &project, None);
    }
    with_faults(program, &*Observed::of(program, &entry, overrides)?, faults)
}

/// The scenario of a sweep that rolls out the `new` compose file. It has the map of the `old` one.
pub(crate) fn rolled_out(
    program: &Program,
    [old, new]: [&str; 2],
    flags: &ComposeArgs,
    overrides: &[(String, String)],
) -> Result<Scenario> {
    let [old, new] = [old, new].map(|word| Entry::find(program, Path::new(word), flags));
    let observed = Observed::of(program, &old?, overrides)?.followed_by(program, &new?)?;
    with_faults(program, &observed, Faults::OfOneStyle)
}

fn with_faults(
    program: &Program,
    Observed { project, map, .. }: &Observed,
    faults: Faults,
) -> Result<Scenario> {
    let mut scenario = observed::parsed(program, project, Some(&project.faults()))?;
    map.put(&mut scenario.settings);
    if faults == Faults::OfOneStyle {
        let own = observed::parsed(program, project, None)?.faults.len();
        let names = Vec::from_iter(scenario.faults.iter().skip(own).map(|fault| fault.name.as_str()));
        scenario.settings.insert(scenarios::fuzz::sweep::PLAIN_FAULTS.to_owned(), names.join(" "));
    } else {
        scenario.settings.entry("workload.draw".to_owned()).or_insert_with(|| "true".to_owned());
    }
    Ok(scenario)
}

/// Gives `scenario` the map of a start with these `overrides`, if it asks for one.
pub(crate) fn add_map(
    program: &Program,
    scenario: &mut Scenario,
    overrides: &[(String, String)],
) -> Result<()> {
    if observed::asks_for_map(&scenario.settings) {
        observed::map_of(program, scenario, overrides)?.put(&mut scenario.settings);
    }
    Ok(())
}

/// Reads the system at `path` as the other commands would, and returns its notes. Only `--build` builds it.
pub(crate) fn check(program: &Program, path: &Path, flags: &ComposeArgs) -> Result<Vec<String>> {
    let entry = Entry::find(program, path, flags)?;
    let selection = Selection { tests_cluster: true, follows_messages: true, ..entry.selection(program) };
    let selection = if import::is_kubernetes(&entry.system) { entry.selection(program) } else { selection };
    let images = Images { sources: &program.images, may_build: flags.build };
    let mut project = Project::read_with(&entry.system, &selection, Some(images))?;
    if flags.build {
        project.build(&program.common.store, true, &|line| eprintln!("{line}"))?;
    }
    let origin = project.scenario_path();
    let text = project.scenario(origin.parent().unwrap_or(Path::new("")));
    Scenario::parse(text.as_bytes(), &origin.display().to_string(), program.stack.as_ref())?;
    Ok(project.notes.iter().cloned().chain(project.missing()).collect())
}

/// The scenario of the cluster in the compose file of `entry`, without faults.
pub(crate) fn of_entry(program: &Program, entry: &Entry) -> Result<Scenario> {
    let selection = Selection { tests_cluster: true, ..entry.selection(program) };
    let project = observed::built(program, entry, &selection)?;
    match project.orders(&[]).is_some() || project.needs_start() {
        true => observed::parsed(program, &Observed::of(program, entry, &[])?.project, None),
        false => observed::parsed(program, &project, None),
    }
}

/// Whether the compose file of `entry` is a cluster without an application, by its files or else by a start.
pub(crate) fn is_cluster_alone(program: &Program, entry: &Entry) -> Result<bool> {
    let Ok(project) = entry.unbuilt_project(program) else { return Ok(false) };
    Ok(project.is_cluster_alone() || is_observed_cluster(program, entry, &[])?)
}

/// Whether a start with these `overrides` shows that `entry` is a cluster. Fails for one in which no write can be checked.
pub(crate) fn is_observed_cluster(
    program: &Program,
    entry: &Entry,
    overrides: &[(String, String)],
) -> Result<bool> {
    let selection = Selection { tests_cluster: true, follows_messages: true, ..entry.selection(program) };
    Ok(may_be_cluster(program, entry, overrides)
        && peers(program, &observed::built(program, entry, &selection)?, overrides)?.is_some())
}

/// The project of `entry`, and the cluster that a start without load shows in it.
pub(crate) fn cluster(program: &Program, entry: &Entry) -> Result<(Project, Option<import::Peers>)> {
    let selection = Selection { tests_cluster: true, follows_messages: true, ..entry.selection(program) };
    let project = observed::built(program, entry, &selection)?;
    let peers = observed::scouted(program, &project, &[])?.map(|scouted| scouted.peers.clone());
    Ok((project, peers))
}

/// Whether only a start can say that the compose file of `entry` is a cluster.
fn may_be_cluster(program: &Program, entry: &Entry, overrides: &[(String, String)]) -> bool {
    if import::is_kubernetes(&entry.system) {
        return false;
    }
    let selection = Selection { tests_cluster: true, follows_messages: true, ..entry.selection(program) };
    let images = Images { sources: &program.images, may_build: false };
    // Copying an image takes long, so the files are asked first.
    let project = match Project::read(&entry.system, &selection) {
        Ok(project) if !project.lacks_services() => Ok(project),
        _ => Project::read_with(&entry.system, &selection, Some(images)),
    };
    project.is_ok_and(|project| project.orders(overrides).is_some())
}

/// Adds the lines of code that the messages of each of the `failures` pass, above its cure. `found` has the same failures.
pub(crate) fn add_lines_of_flows(
    program: &Program,
    found: &[scenarios::fuzz::Failure],
    failures: &mut [Failure],
) {
    let mut all = BTreeMap::new();
    for (one, failure) in found.iter().zip(failures).filter(|(_, failure)| !failure.story.is_empty()) {
        let Some(((root, _), plan)) = one.broken.first().zip(one.plan.as_deref()) else { continue };
        let lines = all.entry(&one.first.scenario).or_insert_with(|| {
            let Ok(run) = scenarios::replay::find(plan, &program.store(), program.stack.as_ref()) else {
                return Vec::new();
            };
            if !program.common.quiet {
                eprintln!("starting the system with tracers, to find the lines of code …");
            }
            survive::flow_lines(
                &run.plan,
                &program.stack,
                Path::new("."),
                program.budget(),
                &crate::interrupt::has_come,
            )
        });
        let own = lines.iter().filter(|line| invariants::messages::is_about(&root.shape, &line.topic));
        let last = failure.story.len() - 1;
        failure.story.splice(last..last, own.map(|line| sim::text::harmless(&format!("code: {line}"))));
    }
}
