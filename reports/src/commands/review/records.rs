//! Reads the files of a review: a team's inputs, and the logs and surveys that they name.

use super::surveyed::Surveyed;
use crate::cli::ReviewArgs;
use anyhow::{Context, Result, anyhow, ensure};
use programs::cluster::Setup;
use review::file::{Components, Inputs, LogFile};
use sim::plan::Plan;
use survive::roles;

/// The flags of `evidence`, which are keys of a log's table here.
const OF_LOGS: &str = "column components date-format down duration-unit skip-bad-rows time-zone watched-from watched-until with-planned";

/// `text` with the keys of a review's inputs in place of the flags that only other commands have.
pub(super) fn with_keys(text: &str) -> String {
    let mut place = "";
    let mut as_key = |flag: &str| {
        let (name, value) = flag.split_once(' ').unwrap_or((flag, ""));
        place = match name {
            "set" => " (in the file of `--inputs`)",
            _ if OF_LOGS.split(' ').any(|known| known == name) => {
                " (keys of `[[incidents]]` or `[[deployments]]` in the file of `--inputs`)"
            }
            _ => return None,
        };
        Some(match value.trim_matches('\'') {
            "" => name.to_owned(),
            number if number.parse::<u64>().is_ok() => format!("{name} = {number}"),
            value => format!("{name} = {value:?}"),
        })
    };
    let parts = text.split('`').map(|part| {
        let keys: Option<Vec<String>> =
            part.strip_prefix("--").and_then(|flags| flags.split(" --").map(&mut as_key).collect());
        keys.map_or_else(|| part.to_owned(), |keys| keys.join(", "))
    });
    Vec::from_iter(parts).join("`") + place
}

fn read(path: &str, sources: &mut Vec<Vec<u8>>) -> Result<String> {
    let bytes = std::fs::read(path).with_context(|| format!("`{path}` can't be read"))?;
    let text = sim::encoding::lines(&bytes).to_string();
    sources.push(bytes);
    Ok(text)
}

/// The inputs that `arguments` name, without the content of their records. `sources` gets each file.
pub(super) fn inputs(arguments: &ReviewArgs, sources: &mut Vec<Vec<u8>>) -> Result<Inputs> {
    let mut inputs = Inputs::default();
    for path in arguments.inputs.iter().chain(&arguments.frequencies).map(|path| path.display().to_string()) {
        if path.ends_with(".toml") {
            inputs.add(&read(&path, sources)?, &path)?;
        } else if inputs.records.logs.iter().all(|log| log.path != path) {
            inputs.records.logs.push(LogFile::new(&path));
        }
    }
    Ok(inputs)
}

/// Whether `inputs` name a survey, by its key or in the place of a log.
pub(super) fn has_survey(inputs: &Inputs) -> bool {
    // A pipe can be read only once.
    let is_survey = |log: &LogFile| {
        std::path::Path::new(&log.path).is_file()
            && read(&log.path, &mut Vec::new()).is_ok_and(|text| survive::baseline::read(&text).is_ok())
    };
    !inputs.records.surveys.is_empty() || inputs.records.logs.iter().any(is_survey)
}

fn components(plan: &Plan) -> Components {
    let mut roles = roles::all(plan);
    roles.retain(|role| !role.is_outside);
    let mut all = Components::default();
    all.stores.extend(roles.iter().filter(|role| role.is_store()).map(|role| role.name.clone()));
    let Some(Setup { objects, .. }) = Setup::of(plan) else {
        all.workloads.extend(roles.into_iter().map(|role| (role.name.clone(), vec![role.name])));
        return all;
    };
    for config in objects.configs.iter().filter(|one| !one.is_secret) {
        all.workloads
            .insert(config.name.clone(), objects.users_of(&config.id).map(|one| one.role.clone()).collect());
    }
    let services = objects.services.iter().filter(|one| one.pod.is_empty());
    all.workloads.extend(services.map(|one| (one.name.clone(), one.roles.clone())));
    all.workloads.extend(objects.workloads.iter().map(|one| (one.role.clone(), vec![one.role.clone()])));
    all.workloads.retain(|_, roles| !roles.is_empty());
    all.stores.extend(objects.workloads.into_iter().filter(|one| one.is_store).map(|one| one.role));
    all
}

/// Adds the logs that `inputs` name about the system of `plan`, and returns the answers of their surveys.
pub(super) fn add(inputs: &mut Inputs, plan: &Plan, sources: &mut Vec<Vec<u8>>) -> Result<Surveyed> {
    let mut system = components(plan);
    let mut surveys = inputs.records.surveys.clone();
    for log in inputs.records.logs.clone() {
        let text = read(&log.path, sources)?;
        if survive::baseline::read(&text).is_ok() {
            surveys.push(log.path);
        } else if let Err(error) = inputs.add_log(&text, &log, &system) {
            return Err(anyhow!("`{}` has no frequencies: {}", log.path, with_keys(&format!("{error:#}"))));
        }
    }
    // The hosts that this role stands in for have answers of their own.
    system.workloads.entry("outside".to_owned()).or_default();
    let mut surveyed = Surveyed::default();
    for path in &surveys {
        let added = surveyed.add(&read(path, sources)?, &inputs.records, &system);
        added.with_context(|| format!("`{path}` isn't a file that `survive --json` wrote"))?;
    }
    let strangers =
        Vec::from_iter(surveyed.strangers.keys().filter(|name| !name.contains('.')).map(|name| {
            format!(
                "the survey's `{name}`{} is no workload; `components` in the file of `--inputs` maps it",
                system.nearest(name)
            )
        }));
    ensure!(
        surveys.is_empty() || !surveyed.is_empty(),
        "`{}` has no answer about the dependencies, starts or poison of these programs{}",
        surveys.join("`, `"),
        String::from_iter(strangers.iter().map(|text| format!("\n  {text}")))
    );
    inputs.records.warnings.extend(strangers);
    // The team may know requests that the survey lacks.
    for role in inputs.needs.values().flatten() {
        if surveyed.is_optional(role) {
            surveyed.uses.remove(role);
        }
    }
    Ok(surveyed)
}
