//! How one service differs between two versions.

use super::builds::{self, ChangedFile};
use super::data::{self, Data};
use super::libraries::Libraries;
use super::{Description, contents};
use crate::notes::some_of;
use programs::cluster::{Container, Service};
use sim::stack::is_image_path;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

/// Keys that are compared in other ways, or that say how hogwash runs a service and not what it is.
const OTHER_KEYS: &str = "env texts volumes files image digest aliases shared after ready once health \
    answers reload next bad-env bad-setting update-batch changes remember remember-with";

#[derive(Default)]
pub(super) struct Differences {
    /// A few words for each. They have no values, which may be secrets.
    pub(super) words: Vec<String>,
    /// By role, the files that differ.
    pub(super) files: BTreeMap<String, Vec<String>>,
    /// The host's files and folders that have them.
    pub(super) sources: Vec<[PathBuf; 2]>,
    /// Those files, the sources of its build, and the files of its libraries.
    pub(super) changed: Vec<ChangedFile>,
    /// Whether anything differs but files.
    pub(super) has_settings: bool,
    /// Whether one of the files is in a folder, or is named by the command, as code is.
    pub(super) has_code: bool,
}

pub(super) fn assignments(text: &str) -> BTreeMap<String, String> {
    let words = programs::words(text).unwrap_or_default();
    words
        .iter()
        .filter_map(|word| word.split_once('='))
        .map(|(name, value)| (name.to_owned(), value.to_owned()))
        .collect()
}

pub(super) fn unequal<T: PartialEq>([old, new]: &[BTreeMap<String, T>; 2]) -> Vec<String> {
    let names = BTreeSet::from_iter(old.keys().chain(new.keys()));
    names.into_iter().filter(|name| old.get(*name) != new.get(*name)).cloned().collect()
}

fn is_other_image(versions @ [old, new]: [&Description; 2], role: &str, skipped: &[PathBuf]) -> bool {
    let images = versions.map(|version| version.key(role, "image"));
    match images.map(is_image_path) {
        [true, true] => !contents::differing(images.map(Path::new), skipped).is_empty(),
        [one, other] => one != other || old.key(role, "digest") != new.key(role, "digest"),
    }
}

impl Differences {
    pub(super) fn of(versions: [&Description; 2], unit: &str, skipped: &[PathBuf]) -> Self {
        let (mut all, [old, new]) = (Self::default(), versions.map(|version| version.roles(unit)));
        if old.is_empty() || new.is_empty() {
            all.setting(if old.is_empty() { "is added" } else { "is removed" });
            all.changed.extend(new.iter().flat_map(|role| builds::added_files(versions, role, skipped)));
            return all;
        }
        for role in new.iter().filter(|role| old.contains(role)) {
            let known = all.words.len();
            all.compare_files(versions, role, skipped);
            all.compare_keys(versions, role);
            all.words[known..]
                .iter_mut()
                .filter(|_| *role != unit)
                .for_each(|words| *words += &format!(" of {role}"));
        }
        let [before, after] = versions.map(|version| version.replicas(unit));
        if before != after {
            all.setting(&format!("{after} replicas in place of {before}"));
        }
        all.compare_objects(versions, unit);
        all
    }

    fn setting(&mut self, words: &str) {
        self.words.push(words.to_owned());
        self.has_settings = true;
    }

    fn compare_files(&mut self, versions: [&Description; 2], role: &str, skipped: &[PathBuf]) {
        let mut files = unequal(&versions.map(|version| assignments(version.clear(role, "texts"))));
        let [mut old, new] = versions.map(|version| version.mounts(role));
        let service = versions[1].declared.service(role);
        let mut changed = Vec::new();
        for (source, target) in new {
            let earlier = old.iter().position(|(_, other)| *other == target).map(|at| old.remove(at).0);
            self.has_settings |= earlier.is_none();
            let earlier = earlier.unwrap_or_else(|| "/dev/null/none".into());
            let mut paths = contents::differing([&earlier, &source], skipped);
            if service.is_some_and(builds::is_unbuilt) {
                // A document alone doesn't call for a build.
                paths.retain(|path| !versions[1].is_document(&contents::below(&source, path)));
            }
            changed.extend(
                paths.iter().map(|path| ChangedFile::new(role, [&earlier, &source], Some(&target), path)),
            );
            files.extend(
                paths.iter().map(|path| contents::below(Path::new(&target), path).display().to_string()),
            );
            if !paths.is_empty() {
                let is_built = service.is_some_and(|one| one.files.iter().any(|(_, own)| *own == target));
                self.has_settings |= is_built;
                self.has_code |= source.is_dir()
                    || versions[1].words(role, "run").iter().take(3).any(|word| target.ends_with(word));
                self.sources.push([earlier, source]);
            }
        }
        self.has_settings |= !old.is_empty();
        files.extend(old.into_iter().map(|(_, target)| target));
        let sources = builds::changed_sources(versions, role, skipped);
        let is_other_image = is_other_image(versions, role, skipped);
        let libraries = match is_other_image || !files.is_empty() || !sources.is_empty() {
            true => Libraries::of(versions, role),
            false => Libraries::default(),
        };
        let named = Vec::from_iter(files.iter().filter(|file| !libraries.have(file)).cloned());
        self.words.extend((!named.is_empty()).then(|| some_of(&named)));
        if is_other_image {
            let names = Vec::from_iter(sources.iter().map(|(name, _)| name.clone()));
            let with = if names.is_empty() { String::new() } else { format!(", with {}", some_of(&names)) };
            self.setting(&format!("the image{with}"));
        }
        self.words.extend(libraries.words());
        self.files.insert(role.to_owned(), files);
        if service.is_some_and(|one| one.installed.is_some() || is_other_image) {
            // A reader knows the repository's files, and not the build's copies.
            let paths = BTreeSet::from_iter(sources.iter().map(|(_, source)| &source.path));
            changed.retain(|copy| !paths.contains(&copy.path));
            changed.extend(sources.into_iter().map(|(_, source)| source));
        }
        changed.retain(|file| file.path.as_ref().is_none_or(|path| !libraries.have(path)));
        self.changed.extend(changed.into_iter().chain(libraries.files(role)));
    }

    fn compare_keys(&mut self, versions @ [old, new]: [&Description; 2], role: &str) {
        let mut variables = unequal(&versions.map(|version| assignments(version.clear(role, "env"))));
        if versions
            .iter()
            .any(|version| version.declared.service(role).is_some_and(|one| one.installed.is_some()))
        {
            // These lead into the build's folder.
            let is_built =
                variables.extract_if(.., |name| ["PATH", "GEM_HOME"].contains(&name.as_str())).count() > 0;
            is_built.then(|| self.setting("the build"));
        }
        if !variables.is_empty() {
            self.setting(&format!(
                "the variable{} {}",
                if variables.len() > 1 { "s" } else { "" },
                some_of(&variables)
            ));
        }
        let keys = BTreeSet::from_iter(old.keys(role).chain(new.keys(role)));
        for key in keys.into_iter().filter(|key| OTHER_KEYS.split_whitespace().all(|other| other != *key)) {
            if old.clear(role, key) != new.clear(role, key) {
                self.setting(&if key == "run" { "the command".to_owned() } else { format!("`{key}`") });
            }
        }
        let [before, after] = versions.map(|version| {
            let node = version.plan.nodes.iter().find(|node| node.role == role);
            let service = version.declared.service(role);
            let times =
                service.map(|one| [one.deployment.rules.health_timeout, one.deployment.rules.health_within]);
            [
                ("the limits", format!("{:?}", node.map(|node| (node.cores, node.memory_bytes)))),
                (
                    "what it waits for",
                    format!(
                        "{:?}",
                        service.map(|service| BTreeMap::from_iter(service.deployment.after.clone()))
                    ),
                ),
                (
                    "the grace period",
                    format!("{:?}", version.workload(role).map(|workload| workload.grace_seconds)),
                ),
                ("its tries", format!("{:?}", version.workload(role).map(|workload| &workload.job))),
                ("the host names", format!("{:?}", service.map(|service| &service.aliases))),
                ("the ports", format!("{:?}", service.map(|service| &service.ports))),
                ("the health check", format!("{:?}", service.map(|service| &service.health).zip(times))),
            ]
        });
        before
            .iter()
            .zip(&after)
            .filter(|(one, other)| one != other)
            .for_each(|((words, _), _)| self.setting(words));
        let data = Data::of(versions, role);
        if let Some(why) = data.detachment() {
            self.setting(&why);
        } else if data.has_other_volumes() || data::volumes(old, role) != data.new_volumes() {
            self.setting("the volumes");
        }
    }

    fn compare_objects(&mut self, versions: [&Description; 2], unit: &str) {
        let [before, after] = versions.map(|version| {
            let containers = version.workload(unit).into_iter().flat_map(|workload| &workload.containers);
            let services = version.objects.iter().flat_map(|objects| &objects.services);
            let ports = |service: &Service| {
                let ports = service.ports.iter().map(|port| (port.port, port.targets.get(unit).copied()));
                (service.name.clone(), Vec::from_iter(ports))
            };
            (
                Vec::from_iter(
                    containers.map(|container| Container { uses: Vec::new(), ..container.clone() }),
                ),
                Vec::from_iter(
                    services.filter(|service| service.roles.iter().any(|role| role == unit)).map(ports),
                ),
            )
        });
        if before.0 != after.0 {
            self.setting("the containers, probes or hooks");
        }
        if before.1 != after.1 {
            self.setting("its Services");
            self.has_code = true;
        }
        if self.words.is_empty() && super::platform::has_other_template(versions, unit) {
            self.setting("the pod's template");
        }
    }
}
