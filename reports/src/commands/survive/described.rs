//! Reads the system that a survey is about.

use super::{SurviveArgs, costs, files, say, say_notes};
use crate::entry::Entry;
use crate::program::Program;
use anyhow::{Result, anyhow};
use import::change::Declared;
use import::{Charts, Images, Project, ProjectFile, Selection};
use scenarios::scenario::Scenario;
use scenarios::{library, planner};
use sim::plan::Plan;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use survive::costs::Source;
use survive::{members, system};

/// A system as a file describes it.
pub(super) struct Described {
    pub(super) plan: Plan,
    /// What differs from the system as it is deployed.
    pub(super) notes: Vec<String>,
    /// The safeguards of its manifests that do nothing.
    pub(super) idle: Vec<import::IdleSafeguard>,
    pub(super) is_imported: bool,
    /// Whether its start makes a map, all of which must be judged.
    pub(super) is_mapped: bool,
    /// Whether the user has named its client or its target.
    pub(super) is_aimed: bool,
    pub(super) declared: Declared,
    /// The file that describes it, unless it is built in.
    pub(super) file: Option<PathBuf>,
    /// The services whose Dockerfiles install something that `--build` hasn't.
    pub(super) unbuilt: Vec<String>,
    /// A sentence for each service that installs packages at its start.
    pub(super) installs: Vec<String>,
    /// Whether hogwash itself looks for its requests.
    pub(super) lacks_smoke_test: bool,
    /// The flags that would let more of it run.
    pub(super) flags: Vec<&'static str>,
    /// By service, the commands of its Dockerfile that no build runs.
    pub(super) skipped: BTreeMap<String, Vec<String>>,
    /// Why its application can't run, if only what serves it is left.
    pub(super) missing_application: Option<String>,
    /// Where its costs come from, and whether its load is only a guess.
    pub(super) costs: (Source, bool),
    /// For a rollout of members, the plans of its first seeds, with their faults.
    pub(super) seeded: Vec<Plan>,
}

impl SurviveArgs {
    /// These, with the system that their path stands for, and with what its `hogwash.toml` says.
    pub(crate) fn found(&self, program: &Program) -> Result<Self> {
        Ok(self.at(Entry::find(program, Path::new(&self.system), &self.compose)?))
    }

    /// The same, once that is known.
    pub(crate) fn at(&self, Entry { system, flags, file }: Entry) -> Self {
        let typed = Some((self.system.clone(), self.compose.clone()));
        Self { system: system.display().to_string(), compose: flags, file, typed, ..self.clone() }
    }

    /// These, with the requests of `recording` in place of all others.
    pub(super) fn sending(&self, recording: &Path) -> Self {
        let own = [
            ("workload.traffic", String::new()),
            (programs::effects::DESCRIPTION, recording.display().to_string()),
        ];
        let set = self.set.iter().cloned().chain(own.map(|(key, value)| (key.to_owned(), value))).collect();
        Self { set, ..self.clone() }
    }

    /// What their compose files or manifests say; `None` for a scenario.
    pub(super) fn unbuilt_project(&self, program: &Program) -> Result<Option<Project>> {
        let entry = Entry {
            system: self.system.clone().into(),
            flags: self.compose.clone(),
            file: self.file.clone(),
        };
        match entry.is_deployed() {
            true => entry.unbuilt_project(program).map(Some),
            false => Ok(library::find(&self.system, program.stack.as_ref()).map(|_| None)?),
        }
    }
}

pub(super) fn described(program: &Program, arguments: &SurviveArgs) -> Result<Described> {
    described_as(program, arguments, None)
}

/// The files that hogwash writes, or that say how it judges. They are no part of the system.
pub(super) fn own_files(program: &Program, arguments: &SurviveArgs) -> Vec<PathBuf> {
    let named =
        [&arguments.rules, &arguments.campaign.baseline].into_iter().flatten().chain([&program.common.store]);
    let declared = arguments.file.iter().flat_map(ProjectFile::own_files);
    files::written(arguments).map(PathBuf::from).chain(named.cloned()).chain(declared).collect()
}

fn missing_flags(program: &Program, arguments: &SurviveArgs, project: &Project) -> Vec<&'static str> {
    let is_given =
        |flag: &str| if flag == "--build" { arguments.compose.build } else { program.images.may_pull() };
    project.helpful_flags().into_iter().filter(|flag| !is_given(flag)).collect()
}

/// The project, and those of its services that lack a build.
fn built(
    program: &Program,
    arguments: &SurviveArgs,
    change: Option<(&Charts, Option<&Path>)>,
) -> Result<(Project, Vec<String>)> {
    let selection = Selection {
        successor: change.and_then(|(_, successor)| successor).map(Path::to_owned),
        change: change.map(|(charts, _)| charts.clone()),
        stand_ins: arguments.stand_ins,
        tests_cluster: arguments.rolls_members || arguments.follows_members,
        follows_messages: arguments.rolls_members || arguments.follows_members,
        ..arguments.compose.selection(&own_files(program, arguments), arguments.file.as_ref())
    };
    let usual = built_as(program, arguments, &selection)?;
    if change.is_some() || usual.0.orders(&arguments.set).is_none() {
        return Ok(usual);
    }
    let selection = Selection { tests_cluster: true, follows_messages: true, ..selection };
    match crate::observed::peers(program, &built_as(program, arguments, &selection)?.0, &arguments.set)? {
        Some(seen) => built_as(program, arguments, &Selection { seen, ..selection }),
        None => Ok(usual),
    }
}

fn built_as(
    program: &Program,
    arguments: &SurviveArgs,
    selection: &Selection,
) -> Result<(Project, Vec<String>)> {
    // The steps of a change depend on what its builds give.
    let is_built = !arguments.list || selection.change.is_some() && arguments.compose.may_build();
    let images = Images { sources: &program.images, may_build: arguments.compose.may_build() && is_built };
    let mut project = Project::read_with(Path::new(&arguments.system), selection, Some(images))?;
    let flags = missing_flags(program, arguments, &project);
    let unbuilt = match project.missing().filter(|_| !arguments.list) {
        Some(missing) if !flags.is_empty() => Err(anyhow!("{missing}\n{}", program.advice(&flags.join(" ")))),
        Some(missing) => Err(anyhow!(missing)),
        None if is_built => {
            project.build(&program.common.store, arguments.compose.build, &|text| say(program, text))
        }
        None => Ok(Vec::new()),
    };
    let unbuilt = unbuilt.inspect_err(|_| say_notes(program, &project.notes))?;
    Ok((project, unbuilt))
}

/// The settings that flags other than `--set` stand for.
fn of_flags(arguments: &SurviveArgs) -> Vec<(String, String)> {
    let mut settings = Vec::new();
    let rules = arguments.rules.as_ref().filter(|path| path.exists());
    settings.extend(rules.map(|path| (programs::effects::RULES.to_owned(), path.display().to_string())));
    settings.extend(arguments.data_loss.map(|writes| ("workload.data-loss".to_owned(), writes.to_string())));
    for (key, limit_ns) in
        [("workload.back-after", arguments.back_after), ("objectives.errors-for", arguments.errors_for)]
    {
        settings.extend(limit_ns.map(|limit_ns| (key.to_owned(), format!("{limit_ns}ns"))));
    }
    settings
}

/// The settings that `arguments` give `scenario`, which may be that of a version that `is_old`.
fn settings(arguments: &SurviveArgs, scenario: &Scenario, is_old: bool) -> Vec<(String, String)> {
    let mut settings = arguments.set.clone();
    // A command would be sent in place of the file that a flag names.
    if arguments.file.is_some() && settings.iter().any(|(key, _)| key == programs::effects::DESCRIPTION) {
        settings.insert(0, ("workload.traffic".to_owned(), String::new()));
    }
    if is_old {
        // The new version has accepted them, so they may be those of a service that it adds.
        let has_role = |role: &str| {
            ["workload", "objectives"].contains(&role) || scenario.nodes.iter().any(|own| own.role == role)
        };
        settings.retain(|(name, _)| name.rsplit_once('.').is_none_or(|(role, _)| has_role(role)));
    }
    settings.extend(of_flags(arguments));
    settings
}

/// For a version of a `change`: what both share, and for the old one the path of the new.
pub(super) fn described_as(
    program: &Program,
    arguments: &SurviveArgs,
    change: Option<(&Charts, Option<&Path>)>,
) -> Result<Described> {
    let (stack, path) = (program.stack.as_ref(), Path::new(&arguments.system));
    let (mut notes, mut unbuilt, mut missing_application) = (Vec::new(), Vec::new(), None);
    let (mut skipped, mut declared) = (BTreeMap::new(), Declared::of_scenario(path));
    let (mut is_guessed, mut file) = (false, path.to_owned());
    let (mut flags, mut installs, mut idle) = Default::default();
    let (mut lacks_smoke_test, mut is_aimed) = (false, crate::observed::aim(&arguments.set));
    let is_imported = import::is_compose(path) || import::is_kubernetes(path);
    let mut with_faults = None;
    let scenario = if is_imported {
        let project;
        (project, unbuilt) = built(program, arguments, change)?;
        (flags, installs) = (missing_flags(program, arguments, &project), project.installs());
        lacks_smoke_test =
            !project.names_requests() && arguments.set.iter().all(|(key, _)| key != "workload.description");
        (is_aimed, idle) = (project.is_aimed(&arguments.set), project.idle_safeguards());
        (skipped, declared) = (project.skipped_steps(), project.declared());
        (is_guessed, file) = (!project.has_rate(), project.path.clone());
        let scenario = crate::observed::parsed(program, &project, None)?;
        if arguments.rolls_members {
            with_faults = Some(crate::observed::parsed(program, &project, Some(&project.faults()))?);
        }
        (notes, missing_application) = (project.notes, project.missing_application);
        scenario
    } else {
        if arguments.compose.build {
            say(
                program,
                "note: `--build` is for compose files: `import --build --force` builds, and writes the scenario file again",
            );
        }
        library::find(&arguments.system, stack)?
    };
    let mut settings = settings(arguments, &scenario, matches!(change, Some((_, Some(_)))));
    let costs = (costs::source(&scenario, arguments, &mut settings)?, is_guessed);
    let plan = planner::plan(&scenario, stack, None, arguments.seed, &settings)?;
    let of_seed = |seed| {
        let plan = planner::plan(with_faults.as_ref().unwrap_or(&scenario), stack, None, seed, &settings)?;
        Ok(members::lightened(plan, is_guessed))
    };
    let seeds = members::seeds(arguments.seed).filter(|_| arguments.rolls_members);
    Ok(Described {
        seeded: seeds.map(of_seed).collect::<Result<_>>()?,
        plan: if arguments.rolls_members {
            members::prepared(plan, is_guessed)
        } else if arguments.follows_members {
            system::prepared(members::prepared(plan, is_guessed))
        } else {
            system::prepared(plan)
        },
        notes,
        idle,
        is_imported,
        is_mapped: is_imported || crate::observed::asks_for_map(&scenario.settings),
        is_aimed,
        declared,
        file: file.exists().then_some(file),
        unbuilt,
        installs,
        lacks_smoke_test,
        flags,
        skipped,
        missing_application,
        costs,
    })
}
