//! Compares two versions of a system whose nodes are replaced where they are, as the members of a cluster are.

use super::data::Data;
use super::differences::Differences;
use super::{ChangedFile, Description, Unnoticed, account, unnoticed, with_own_secrets};
use crate::Project;
use crate::service::Service;
use scenarios::planner::rolling::KEPT;
use sim::plan::Plan;
use sim::stack::{IMAGE, is_image_path};
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

/// All that differs between two such versions.
#[non_exhaustive]
pub struct Members {
    /// The old and the new version, each alone. The old one has the secrets of both.
    pub plans: [Plan; 2],
    /// The roles that both have, and that differ.
    pub roles: BTreeSet<String>,
    /// A sentence for each of those roles, in their order.
    pub differences: Vec<String>,
    /// Whether they all differ in the same single way.
    pub is_single: bool,
    /// The differences that no run has.
    pub unapplied: Vec<String>,
    /// The differences that no step could notice.
    pub unnoticed: Vec<Unnoticed>,
    /// The files that differ, for each service that has them.
    pub files: Vec<ChangedFile>,
    /// The settings by which the containers that Compose replaces keep only their volumes. Without them, each keeps its disk.
    pub replacements: BTreeMap<String, String>,
}

impl Project {
    /// Whether its load is that of a cluster's clients or of its own producers, and no application takes requests.
    pub fn is_without_http(&self) -> bool {
        let is_application = |service: &Service| service.known().is_none() && !service.ports.is_empty();
        let has_client = self.workload.iter().any(|(key, _)| key == "client")
            || self.tested.as_ref().is_some_and(|tested| tested.is_observed);
        let is_alone = self.left_out.is_empty() && self.services.iter().all(|one| !one.may_serve_http());
        let is_tested = self.tested.as_ref().is_some_and(|tested| is_alone || tested.is_cluster());
        let has_application =
            self.services.iter().any(is_application) || self.left_out.iter().any(|one| one.recipe.is_some());
        self.cluster.is_none()
            && !self.names_requests()
            && (self.pipeline.is_some() || is_tested && (has_client || !has_application))
    }
}

impl Members {
    /// Compares two versions. The files and folders in `skipped` belong to neither.
    pub fn compare(old: Description, new: &Description, skipped: &[PathBuf]) -> Self {
        let old = &Description { plan: with_own_secrets(old.plan, &new.plan), ..old };
        let skipped = Vec::from_iter(skipped.iter().filter_map(|path| path.canonicalize().ok()));
        let mut all = Self {
            plans: [old.plan.clone(), new.plan.clone()],
            roles: BTreeSet::new(),
            differences: Vec::new(),
            is_single: true,
            unapplied: account::of([old, new]).unapplied,
            unnoticed: Vec::new(),
            files: Vec::new(),
            replacements: BTreeMap::new(),
        };
        all.plans[0].secrets.extend(new.plan.secrets.clone());
        let have_releases = |service: &Service| {
            service.known().is_some() && service.runs_server() && service.recipe.is_none()
        };
        let mut unbuilt = super::builds::unapplied([old, new], &skipped, have_releases);
        unbuilt.retain(|what| !all.unapplied.contains(what));
        all.unapplied.extend(unbuilt);
        let mut ways = BTreeSet::new();
        for role in BTreeSet::from_iter(old.units().into_iter().chain(new.units())) {
            let Differences { mut words, changed, has_settings, .. } =
                Differences::of([old, new], role, &skipped);
            // The host's programs may stand in for both images, and then only their names differ.
            let [from, to] = [old, new].map(|version| version.key(role, IMAGE));
            let is_renamed = from != to
                && [old, new].iter().all(|it| it.key(role, "digest").is_empty())
                && ![from, to].into_iter().any(is_image_path);
            if is_renamed {
                words.push("the image".to_owned());
            }
            all.unapplied
                .extend(unapplied([old, new], role).into_iter().map(|what| format!("{role}: {what}")));
            all.unnoticed.extend(unnoticed::of([old, new], role));
            // If only the content of a mounted file differs, the old container is restarted.
            let is_replaced = has_settings || is_renamed;
            if let Some(folders) = Data::of([old, new], role).inherits().filter(|_| is_replaced) {
                all.replacements.insert(format!("{role}.inherits"), folders);
            }
            if !words.is_empty() && old.replicas(role) > 0 && new.replicas(role) > 0 {
                all.roles.insert(role.to_owned());
                all.differences.push(format!("{role}: {}", words.join("; ")));
                all.files.extend(changed);
                ways.extend(words);
            }
        }
        Self { is_single: ways.len() <= 1, ..all }
    }
}

/// What differs in `role`, and stays as it is when its nodes are replaced.
fn unapplied(versions @ [old, new]: [&Description; 2], role: &str) -> Vec<String> {
    let [before, after] = versions.map(|version| version.replicas(role));
    if before != after {
        return vec![format!("{after} nodes in place of {before}, since no member joins or leaves here")];
    }
    let names = versions.map(|version| match version.declared.service(role) {
        // The key also has a name with that of the project's folder.
        Some(service) => service.aliases.join(" "),
        None => version.key(role, "aliases").to_owned(),
    });
    let limits = versions.map(|version| {
        let node = version.plan.nodes.iter().find(|node| node.role == role);
        // Computing is free in a rollout, so a share of a core limits nothing.
        node.map(|node| (node.cores, node.memory_bytes, version.key(role, "cpus")))
    });
    let targets = |version: &Description, key: &str| {
        Vec::from_iter(
            version.words(role, key).iter().filter_map(|word| word.rsplit(':').next()).map(str::to_owned),
        )
    };
    let keys = KEPT.into_iter().filter(|key| *key != "aliases" && targets(old, key) != targets(new, key));
    let others = [(names[0] != names[1], "its host names"), (limits[0] != limits[1], "its cores and memory")];
    let others = others.into_iter().filter(|(differs, _)| *differs).map(|(_, what)| what.to_owned());
    keys.map(|key| format!("`{key}`")).chain(others).chain(Data::of(versions, role).detachment()).collect()
}
