//! Lets a stored run of a suite test today's code: builds its program again, and gives its plan the new build.
//!
//! A build runs commands on the host. So they never come from a plan or a store, which may be a stranger's, but from a record
//! in the user's cache: only what this user has run in this folder runs again.

use super::project::Project;
use super::unit::Unit;
use crate::program::Program;
use anyhow::{Context, Result};
use scenarios::scenario::Scenario;
use scenarios::store::fingerprint;
use scenarios::suite::ROLE;
use serde::{Deserialize, Serialize};
use sim::plan::Plan;
use sim::secrets::{reference, references};
use sim::suite::Runner;
use sim::text::{harmless, quoted};
use std::collections::{BTreeMap, BTreeSet};
use std::io::Write;
use std::path::{Path, PathBuf};

/// How a scenario's program was last built.
#[derive(Serialize, Deserialize)]
struct Record {
    folder: PathBuf,
    label: String,
    /// Empty if a build tool has started hogwash.
    command: Vec<String>,
    /// The role's command with that build.
    run: String,
    /// The variables that the build tool has ever set.
    variables: BTreeSet<String>,
}

impl Record {
    fn path(folder: &Path, scenario: &str) -> Option<PathBuf> {
        let name = fingerprint(&scenario.replace('/', "-"), &folder.to_string_lossy());
        Some(images::user_cache()?.join("tests/builds").join(name + ".json"))
    }

    fn read(scenario: &str) -> Option<Self> {
        let here = std::env::current_dir().ok()?;
        let record: Self = serde_json::from_slice(&std::fs::read(Self::path(&here, scenario)?).ok()?).ok()?;
        (record.folder == here).then_some(record)
    }

    /// Only its owner can read the file, since a command may have a password.
    fn write(&self, scenario: &str) -> Option<()> {
        let path = Self::path(&self.folder, scenario)?;
        std::fs::create_dir_all(path.parent()?).ok()?;
        let mut new = tempfile::NamedTempFile::new_in(path.parent()?).ok()?;
        new.write_all(&serde_json::to_vec(self).ok()?).ok()?;
        new.persist(path).ok().map(drop)
    }
}

fn key(name: &str) -> String {
    format!("{ROLE}.{name}")
}

/// Notes that `command` builds `unit`, whose scenario this is. Without that note, a replay says that it doesn't build.
pub(super) fn remember(project: &Project, unit: &Unit, scenario: &Scenario, command: &[String]) {
    let mut variables = Record::read(&scenario.name).map(|record| record.variables).unwrap_or_default();
    variables.extend(unit.set_by_tool().cloned());
    let run = scenario.settings.get(&key("run")).cloned().unwrap_or_default();
    let record = Record {
        folder: project.here.clone(),
        label: unit.label.clone(),
        command: command.to_vec(),
        run,
        variables,
    };
    let _ = record.write(&scenario.name);
}

fn variables(settings: &BTreeMap<String, String>) -> BTreeMap<String, String> {
    let words = settings.get(&key("env")).and_then(|line| programs::words(line)).unwrap_or_default();
    let pairs = words.iter().filter_map(|word| word.split_once('='));
    pairs.map(|(name, value)| (name.to_owned(), value.to_owned())).collect()
}

fn set_variables(plan: &mut Plan, all: &BTreeMap<String, String>) {
    if variables(&plan.settings) != *all {
        let words = Vec::from_iter(all.iter().map(|(name, value)| quoted(&format!("{name}={value}"))));
        plan.settings.insert(key("env"), words.join(" "));
    }
}

/// The build that a plan runs. It stays as long as this does.
#[derive(Default)]
pub(crate) struct Today {
    _unit: Option<Unit>,
    /// The variables that the run had of its shell, and that the plan has lost, since this shell lacks them.
    pub(crate) lacking: Vec<String>,
}

impl Today {
    /// [`Self::of`] each of `plans`.
    pub(crate) fn of_all<'a>(
        program: &Program,
        plans: impl Iterator<Item = &'a mut Plan>,
    ) -> Result<Vec<Self>> {
        plans.map(|plan| Self::of(program, plan)).collect()
    }

    /// Gives `plan` today's build if it is a suite's, or else says that it can't.
    pub(crate) fn of(program: &Program, plan: &mut Plan) -> Result<Self> {
        let runner = Runner::of(&plan.settings, ROLE).filter(|_| plan.scenario.starts_with("test/"));
        let Some(runner) = runner else { return Ok(Self::default()) };
        let tell = |text: &str| match program.json() {
            true => eprintln!("note: {}", harmless(text)),
            false => println!("note: {}", harmless(text)),
        };
        let mut unit = None;
        match Record::read(&plan.scenario) {
            Some(record) if !record.command.is_empty() => unit = Some(build_again(program, plan, &record)?),
            Some(record) => {
                plan.settings.insert(key("run"), record.run);
                tell(
                    "this runs an older build, if the code has changed since its build tool last started hogwash",
                );
            }
            None if matches!(runner, Runner::Go | Runner::Libtest | Runner::Facts) => tell(
                "this runs an older build, if the code has changed: a replay builds again only what `fuzz -- COMMAND` has built in this folder",
            ),
            None => {}
        }
        let lacking = drop_lacking(plan);
        if !lacking.is_empty() {
            tell(&format!("the run had variables that this shell lacks: {}", lacking.join(" ")));
        }
        Ok(Self { _unit: unit, lacking })
    }
}

fn build_again(program: &Program, plan: &mut Plan, record: &Record) -> Result<Unit> {
    let Record { label, command, variables: before, .. } = record;
    let line = Vec::from_iter(super::portable(command).iter().map(|word| quoted(word))).join(" ");
    if !program.common.quiet {
        eprintln!("{}", harmless(&format!("building the tests again: {line}")));
    }
    let (project, built) = (Project::around(&super::portable(command))?, super::built(program));
    let unit = super::units(command, &built)?.into_iter().find(|unit| unit.label == *label);
    let unit = unit.with_context(|| format!("`{line}` no longer has the test program `{label}`"))?;
    let scenario = unit.scenario(&project, &built).parse(&unit, program.stack.as_ref())?;
    for name in ["run", "folder"].map(key) {
        match scenario.settings.get(&name) {
            Some(value) => plan.settings.insert(name, value.clone()),
            None => plan.settings.remove(&name),
        };
    }
    let (mut all, mut now) = (variables(&plan.settings), variables(&scenario.settings));
    for name in BTreeSet::from_iter(before.iter().chain(unit.set_by_tool())) {
        all.remove(name);
        all.extend(now.remove_entry(name));
    }
    set_variables(plan, &all);
    for (_, name) in plan.settings.values().flat_map(|value| references(value)) {
        if let Some(secret) = scenario.secrets.get(name) {
            plan.secrets
                .entry(name.to_owned())
                .or_insert_with(|| secret.clone())
                .value
                .clone_from(&secret.value);
        }
    }
    Ok(unit)
}

/// Takes the variables from `plan` that it has of its shell, and that this shell lacks. Returns their names.
fn drop_lacking(plan: &mut Plan) -> Vec<String> {
    let (mut all, mut lacking) = (variables(&plan.settings), Vec::new());
    let used =
        Vec::from_iter(plan.settings.values().flat_map(|value| references(value)).map(|(_, name)| name));
    plan.secrets.retain(|name, secret| {
        let variable = secret.variable.as_ref().unwrap_or(name);
        let is_only_passed = all.get(variable) == Some(&reference(name))
            && used.iter().filter(|one| **one == name).count() == 1;
        let is_lacking = secret.value.is_none() && is_only_passed;
        lacking.extend(is_lacking.then(|| variable.clone()));
        !is_lacking
    });
    all.retain(|name, _| !lacking.contains(name));
    set_variables(plan, &all);
    lacking
}
