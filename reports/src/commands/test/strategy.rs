//! What `hogwash test` takes a system for, and which strategies fit it.

use crate::compose;
use crate::entry::Entry;
use crate::program::Program;
use anyhow::Result;
use catalogue::Family;
use catalogue::spread::SharedCause;
use import::{Images, Load, Project, Selection};
use scenarios::scope::FaultClass;
use sim::description::{Work, Workload};

/// The number of seeds. A pipeline takes three to try each of its faults once.
const SEEDS: u64 = 6;
/// The same if each seed has another shape of partition.
const PARTITION_SEEDS: u64 = 8;
/// The runs of a sweep without a time limit.
pub(super) const SWEEP_RUNS: u64 = 30;

/// What is tested.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Subject {
    Suite,
    Change,
    /// A system, and whether Kubernetes places it on hosts.
    System(Load, bool),
}

/// One way to choose runs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Strategy {
    Suite,
    Rehearsal,
    /// All usual questions, or those of a family, which stands for a class of faults.
    Survey(Option<(FaultClass, Family)>),
    /// With faults of these classes, or with any if there is none.
    Seeds(Vec<FaultClass>),
    Sweep(Vec<FaultClass>),
    Poison,
    /// Measures how far these causes spread.
    Spread(Vec<SharedCause>),
}

impl Subject {
    /// That of a system with these `overrides`. Only one that may be a cluster is built and started for this.
    pub(super) fn of(program: &Program, entry: &Entry, overrides: &[(String, String)]) -> Result<Self> {
        if !entry.is_deployed() {
            let scenario = scenarios::library::find(&entry.system.to_string_lossy(), program.stack.as_ref())?;
            let load = match Workload::of(&scenario.settings) {
                workload if workload.is_application() => Load::Requests,
                workload if workload.work == Work::Flows => Load::Messages,
                _ => Load::Own,
            };
            return Ok(Self::System(load, false));
        }
        if compose::is_observed_cluster(program, entry, overrides)? {
            return Ok(Self::System(Load::Clients, false));
        }
        let is_kubernetes = import::is_kubernetes(&entry.system);
        // Testing a StatefulSet as a cluster leaves all other workloads out.
        if is_kubernetes
            && !Project::read(&entry.system, &entry.selection(program))
                .is_ok_and(|all| all.has_only_products())
        {
            return Ok(Self::System(Load::Requests, true));
        }
        let selection = Selection { tests_cluster: true, follows_messages: true, ..entry.selection(program) };
        // An application may run only from its image. Copying one takes long, so the files are asked first.
        let load = match Project::read(&entry.system, &selection).map(|project| project.load()) {
            Ok(Load::Requests) => Load::Requests,
            _ => {
                let images = Images { sources: &program.images, may_build: entry.flags.may_build() };
                Project::read_with(&entry.system, &selection, Some(images))?.load()
            }
        };
        Ok(Self::System(load, is_kubernetes))
    }

    /// Whether clients write data of their own to the system of `entry`, so that a pass needs a confirmed write.
    pub(super) fn needs_writes(self, program: &Program, entry: &Entry) -> bool {
        match self {
            Self::System(Load::Clients, _) => true,
            Self::System(Load::Own, _) if entry.is_deployed() => {
                entry.unbuilt_project(program).is_ok_and(|project| project.has_adapter())
            }
            Self::System(Load::Own, _) => {
                scenarios::library::find(&entry.system.to_string_lossy(), program.stack.as_ref())
                    .is_ok_and(|scenario| Workload::of(&scenario.settings).has_own_data())
            }
            _ => false,
        }
    }

    /// Its word in JSON, and what it is for people.
    pub(super) fn words(self) -> (&'static str, &'static str) {
        match self {
            Self::Suite => ("suite", "a command that runs your tests"),
            Self::Change => ("change", "a new version, which replaces the old one"),
            Self::System(Load::Requests, _) => ("application", "an application that takes requests"),
            Self::System(Load::Messages, _) => ("pipeline", "a pipeline of your own producers and consumers"),
            Self::System(Load::Clients, _) => ("servers", "servers that hogwash has a client for"),
            Self::System(Load::Own, _) => ("driven", "a system with its own adapter, harness or scenario"),
        }
    }

    /// The strategies that fit it and can inject `classes`, the most telling first. No class means any fault.
    pub(super) fn strategies(self, classes: &[FaultClass]) -> Vec<Strategy> {
        let (load, is_kubernetes) = match self {
            Self::Suite => return vec![Strategy::Suite],
            Self::Change => return vec![Strategy::Rehearsal],
            Self::System(load, is_kubernetes) => (load, is_kubernetes),
        };
        let is_surveyed = load == Load::Requests || load == Load::Clients && !is_kubernetes;
        let families = classes.iter().filter(|_| is_surveyed).flat_map(|class| {
            families(*class, load, is_kubernetes).iter().map(move |family| (*class, *family))
        });
        let mut all = Vec::from_iter(families.map(Some).map(Strategy::Survey));
        // It comes first, since it fails only against a limit, and a failure ends the command.
        let causes =
            Vec::from_iter(SharedCause::ALL.into_iter().filter(|cause| classes.contains(&class_of(*cause))));
        let spread = (!causes.is_empty()).then_some(Strategy::Spread(causes));
        if load == Load::Requests {
            all.extend(classes.is_empty().then_some(Strategy::Survey(None)));
            return spread.into_iter().chain(all).collect();
        }
        all.extend(
            (load == Load::Messages && classes.contains(&FaultClass::Poison)).then_some(Strategy::Poison),
        );
        let is_injected = |class: &FaultClass| ![FaultClass::Poison, FaultClass::Config].contains(class);
        let injected = Vec::from_iter(classes.iter().copied().filter(is_injected));
        if classes.is_empty() || !injected.is_empty() {
            // The seeds come first, since a pass rests on their counts, and a survey may take all the time.
            all.insert(0, Strategy::Seeds(injected.clone()));
            all.push(Strategy::Sweep(injected));
        }
        spread.into_iter().chain(all).collect()
    }
}

/// The class of faults that `cause` belongs to.
pub(super) fn class_of(cause: SharedCause) -> FaultClass {
    match cause {
        SharedCause::Power => FaultClass::Power,
        SharedCause::Config => FaultClass::Config,
        SharedCause::Poison => FaultClass::Poison,
    }
}

/// The number of seeds with faults of these `classes`.
pub(super) fn seeds(classes: &[FaultClass]) -> u64 {
    if classes.contains(&FaultClass::Partitions) { PARTITION_SEEDS } else { SEEDS }
}

/// The families of questions that inject the faults of `class`.
fn families(class: FaultClass, load: Load, is_kubernetes: bool) -> &'static [Family] {
    match class {
        FaultClass::Partitions if load == Load::Clients => &[Family::Partitions],
        FaultClass::Partitions if is_kubernetes => &[Family::CutLinks, Family::Partitions],
        FaultClass::Partitions => &[Family::CutLinks],
        FaultClass::Crashes => &[Family::Crashes],
        FaultClass::Power => &[Family::PowerLosses],
        FaultClass::Disks => &[Family::Disks],
        FaultClass::Clocks => &[Family::Clocks],
        FaultClass::Poison => &[Family::Poison],
        _ => &[],
    }
}

/// Reads a value of `--faults`. Results call a survey by its family, so that name stands for its class too.
pub(super) fn class(word: &str) -> Result<FaultClass, String> {
    let has =
        |class: &FaultClass| families(*class, Load::Requests, true).iter().any(|one| one.name() == word);
    FaultClass::ALL.into_iter().find(has).map_or_else(|| word.parse(), Ok)
}

impl Strategy {
    /// Its name in results.
    pub(super) fn name(&self) -> String {
        match self {
            Self::Suite => "tests".to_owned(),
            Self::Rehearsal => "rehearsal".to_owned(),
            Self::Survey(None) => "survey".to_owned(),
            Self::Survey(Some((_, family))) => format!("survey of {}", family.name()),
            Self::Seeds(_) => "seeds".to_owned(),
            Self::Sweep(_) => "sweep".to_owned(),
            Self::Poison => "poison".to_owned(),
            Self::Spread(_) => "shared causes".to_owned(),
        }
    }

    /// What it tries.
    pub(super) fn purpose(&self, has_time_limit: bool) -> String {
        let faults = |classes: &[FaultClass]| match classes {
            [] => "faults".to_owned(),
            _ => format!("faults ({})", Vec::from_iter(classes.iter().map(|class| class.word())).join(", ")),
        };
        match self {
            Self::Suite => "each test under other schedules and speeds".to_owned(),
            Self::Rehearsal => "each stage of the rollout, and the rollback".to_owned(),
            Self::Survey(None) => "one fault, race or duplicate at a time".to_owned(),
            Self::Survey(Some(_)) => "one fault at a time".to_owned(),
            Self::Seeds(classes) => format!("{} runs, each with other {}", seeds(classes), faults(classes)),
            Self::Sweep(classes) if has_time_limit => {
                format!("runs with many {} and other operations, in the time that is left", faults(classes))
            }
            Self::Sweep(classes) => {
                format!("up to {SWEEP_RUNS} runs with many {} and other operations", faults(classes))
            }
            Self::Poison => "damaged copies of your messages, among the real ones".to_owned(),
            Self::Spread(causes) => {
                let words = Vec::from_iter(causes.iter().map(|cause| cause.word()));
                format!("how many replicas fall together ({})", words.join(", "))
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use FaultClass::*;

    fn names(load: Load, classes: &[FaultClass]) -> Vec<String> {
        Subject::System(load, false).strategies(classes).iter().map(Strategy::name).collect()
    }

    #[test]
    fn an_application_is_surveyed_and_other_systems_get_seeds_and_then_a_sweep() {
        assert_eq!(names(Load::Requests, &[]), ["survey"]);
        for load in [Load::Messages, Load::Clients, Load::Own] {
            assert_eq!(names(load, &[]), ["seeds", "sweep"]);
        }
    }

    #[test]
    fn a_class_of_faults_gets_only_the_strategies_that_can_inject_it() {
        assert_eq!(names(Load::Clients, &[Partitions]), ["seeds", "survey of partitions", "sweep"]);
        assert_eq!(names(Load::Requests, &[Partitions, Config]), ["shared causes", "survey of cut-links"]);
        assert_eq!(names(Load::Messages, &[Poison]), ["shared causes", "poison"]);
        assert_eq!(names(Load::Own, &[Poison, Config]), ["shared causes"]);
    }

    #[test]
    fn the_name_of_each_survey_chooses_its_faults() {
        for (load, wanted) in
            FaultClass::ALL.into_iter().flat_map(|one| [(Load::Requests, one), (Load::Clients, one)])
        {
            for name in names(load, &[wanted]).iter().filter_map(|name| name.strip_prefix("survey of ")) {
                assert_eq!(class(name), Ok(wanted));
            }
        }
    }
}
