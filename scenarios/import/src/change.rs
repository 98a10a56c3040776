//! Compares two descriptions of a system, and derives the rollout from one to the other.

mod account;
mod base;
mod builds;
mod commits;
pub(crate) mod contents;
mod data;
mod declared;
mod diff;
mod differences;
mod dump;
pub(crate) mod git;
mod libraries;
mod limits;
mod members;
mod merge;
mod platform;
mod revision;
mod rollout;
#[cfg(test)]
mod tests;
mod unnoticed;
mod validation;

pub use builds::{ChangedFile, Compiled};
pub use contents::{Line, differing, sources};
pub use declared::Declared;
pub use diff::Diff;
pub use members::Members;
pub use merge::{with_own_secrets, with_users_of};
pub use revision::{Checkout, is_revision};
pub use unnoticed::Unnoticed;

use anyhow::{Result, ensure};
use differences::Differences;
use judge::change::{Change, Condition, Hook, Kind, Unit, Version};
use programs::cluster::{self, Objects, Setup, Workload};
use programs::known_products::Instance;
use sim::plan::Plan;
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

/// The key of Compose that only a rehearsal and the push of a wrong value read.
const UPDATE_CONFIG: &str = "deploy.update_config";

/// Takes that key out of those that `service` lists as ignored, if the command `is_change` or the service is updated in batches.
/// If the change `has_members`, their operator also waits for its health check.
pub(crate) fn use_rollout_keys(service: &mut crate::service::Service, is_change: bool, has_members: bool) {
    service.deployment.rules.is_watched = is_change && has_members;
    if is_change || service.update_batch().is_some() {
        service.deployment.ignored.retain(|key| key != UPDATE_CONFIG);
    }
}

/// One version of a system.
pub struct Description {
    plan: Plan,
    /// Its settings with the values of secrets, which must reach no plan.
    revealed: BTreeMap<String, String>,
    objects: Option<Objects>,
    declared: Declared,
}

/// All that differs between two versions.
pub struct Comparison {
    /// The plan with the nodes of both.
    pub plan: Plan,
    /// How one replaces the other.
    pub change: Change,
    /// A sentence for each service that differs.
    pub differences: Vec<String>,
    /// Whether they all differ in the same single way, such as in their variables.
    pub is_single: bool,
    /// The differences that no run has.
    pub unapplied: Vec<String>,
    /// If the platform's files differ and none of its tools has read them: the command that would.
    pub unvalidated: Option<String>,
    /// The fields that differ, and can change nothing.
    pub inert: Option<String>,
    /// The steps of the rollout, as sentences.
    pub steps: Vec<String>,
    /// The lines that the new version adds to the team's files.
    pub lines: Vec<Line>,
    /// The files that differ, for each service that runs them.
    pub files: Vec<ChangedFile>,
    /// The changed files that no service has, for each service whose changed program may be built of them.
    pub sources: Vec<ChangedFile>,
}

impl Description {
    /// The system of `plan`, whose files have `declared` more than that.
    pub fn new(plan: Plan, declared: Declared) -> Self {
        let objects = Setup::of(&plan).map(|setup| setup.objects);
        Self { revealed: plan.revealed_settings(), objects, plan, declared }
    }

    /// It alone, without faults.
    pub fn plan(&self) -> &Plan {
        &self.plan
    }

    /// Its roles that have `key`.
    pub fn roles_with(&self, key: &str) -> BTreeSet<String> {
        self.plan
            .nodes
            .iter()
            .map(|node| &node.role)
            .filter(|role| !self.key(role, key).is_empty())
            .cloned()
            .collect()
    }

    /// For each role that is a container, the key `inherits` with which one like it takes its place.
    pub fn lasting_folders(&self) -> BTreeMap<String, String> {
        let own = |role: &String| Some((role.clone(), data::Data::of([self; 2], role).inherits()?));
        BTreeSet::from_iter(self.plan.nodes.iter().map(|node| &node.role))
            .into_iter()
            .filter_map(own)
            .collect()
    }

    /// The version in which all roles run their `next`. Replicas get that one by one, unless the team says otherwise.
    #[must_use]
    pub fn next(mut self) -> Self {
        for role in self.roles_with("next") {
            let is_unsaid = self.objects.is_none()
                && ["", "derived", "guessed"].contains(&self.key("workload", "rollout"));
            if is_unsaid && self.replicas(&role) > 1 {
                self.plan.settings.insert("workload.rollout".to_owned(), "rolling".to_owned());
            }
            self.plan.settings.insert(format!("{role}.run"), self.key(&role, "next").to_owned());
        }
        Self::new(self.plan, self.declared)
    }

    /// The version in which `role` has its `bad-env`.
    #[must_use]
    pub fn misconfigured(mut self, role: &str) -> Self {
        let variables = format!("{} {}", self.key(role, "env"), self.key(role, "bad-env"));
        self.plan.settings.insert(format!("{role}.env"), variables);
        Self::new(self.plan, self.declared)
    }

    fn key(&self, role: &str, key: &str) -> &str {
        self.plan.settings.get(&format!("{role}.{key}")).map_or("", String::as_str)
    }

    fn clear(&self, role: &str, key: &str) -> &str {
        self.revealed.get(&format!("{role}.{key}")).map_or("", String::as_str)
    }

    fn keys(&self, role: &str) -> impl Iterator<Item = &str> {
        self.plan.settings.keys().filter_map(move |name| name.strip_prefix(role)?.strip_prefix('.'))
    }

    fn words(&self, role: &str, key: &str) -> Vec<String> {
        programs::words(self.key(role, key)).unwrap_or_default()
    }

    /// The host's files and folders that `role` has, each with its path there.
    fn mounts(&self, role: &str) -> Vec<(PathBuf, String)> {
        let volumes = self.words(role, "volumes");
        let volumes = volumes.iter().filter_map(|volume| volume.rsplit_once(':'));
        let files = Some((self.key(role, "files"), "/")).filter(|(files, _)| !files.is_empty());
        files.into_iter().chain(volumes).map(|(source, target)| (source.into(), target.to_owned())).collect()
    }

    fn instance(&self, role: &str) -> Option<Instance> {
        Instance::of_role(&self.revealed, role)
    }

    fn workload(&self, unit: &str) -> Option<&Workload> {
        self.objects.as_ref()?.workloads.iter().find(|workload| workload.role == unit)
    }

    /// The names of its services or workloads.
    fn units(&self) -> Vec<&str> {
        if let Some(objects) = &self.objects {
            let own = objects.workloads.iter().filter(|workload| workload.kind != cluster::Kind::CronJob);
            return own.map(|workload| workload.role.as_str()).collect();
        }
        let mut roles = Vec::from_iter(
            self.plan.nodes.iter().filter(|node| !node.is_client()).map(|node| node.role.as_str()),
        );
        roles.dedup();
        roles.retain(|role| self.key(role, crate::outside::KEY) != "true");
        roles
    }

    /// The roles of the containers of `unit`; none if it has no such unit.
    fn roles<'a>(&'a self, unit: &str) -> Vec<&'a str> {
        match self.workload(unit) {
            Some(workload) => workload.containers.iter().map(|container| container.role.as_str()).collect(),
            None => self.units().into_iter().filter(|own| *own == unit).collect(),
        }
    }

    fn replicas(&self, unit: &str) -> u32 {
        let nodes = || self.plan.nodes.iter().map(|node| u32::from(node.role == unit)).sum();
        self.workload(unit).map_or_else(nodes, |workload| workload.replicas)
    }

    fn kind(&self, unit: &str) -> Kind {
        let is_server =
            |one: &Instance| one.login().is_some() || one.product.runs_server(&one.config.command);
        match self.instance(unit).filter(is_server) {
            _ if sim::description::runs_once(|key| self.key(unit, key))
                || self.workload(unit).is_some_and(|one| one.kind.ends()) =>
            {
                Kind::Job
            }
            Some(instance) if instance.product.kind.holds_data() => Kind::Store,
            Some(_) => Kind::Proxy,
            None => Kind::Server,
        }
    }
}

/// `words` as the value of a key.
fn joined(words: &[String]) -> String {
    Vec::from_iter(words.iter().map(|word| sim::text::quoted(word))).join(" ")
}

/// Compares two versions. The files and folders in `skipped` belong to neither.
pub fn compare(old: Description, new: &Description, skipped: &[PathBuf]) -> Result<Comparison> {
    ensure!(
        old.objects.is_some() == new.objects.is_some(),
        "only one version is a cluster: compare two of a kind"
    );
    let old = &Description { plan: with_own_secrets(old.plan, &new.plan), ..old };
    let account::Account { judged, inert, mut unapplied } = account::of([old, new]);
    let new = &platform::with_early_hooks(old, new, &mut unapplied)?;
    let (mut names, skipped) =
        (new.units(), Vec::from_iter(skipped.iter().filter_map(|path| path.canonicalize().ok())));
    names.extend(old.units().into_iter().filter(|name| new.roles(name).is_empty()));
    let all = Vec::from_iter(names.iter().map(|name| Differences::of([old, new], name, &skipped)));
    let mut change = rollout::derive([old, new], &names, &all)?;
    let ruling = platform::judge([old, new], &change)?;
    change.objections.extend(ruling.objections);
    change.has_platform_settings =
        !judged.is_empty() || change.objections.iter().any(|one| one.condition == Condition::Always);
    unapplied.extend(ruling.gaps);
    let plan = merge::plan([old, new], &mut change, &all, &skipped)?;
    let sentence = |(name, own): (&&str, &Differences)| {
        (!own.words.is_empty()).then(|| format!("{name}: {}", own.words.join("; ")))
    };
    let is_dormant = |(unit, own): &(&Unit, &Differences)| {
        !unit.is_changed() && !own.words.is_empty() && unit.is_in(Version::New)
    };
    let dormant = change.units.iter().zip(&all).filter(is_dormant);
    let mut steps = rollout::sentences(&change);
    steps.extend(dormant.map(|(unit, _)| format!("{} runs only in a new installation", unit.name)));
    let mut pairs = Vec::from_iter(all.iter().flat_map(|own| own.sources.clone()));
    pairs.extend(old.declared.pairs(&new.declared));
    let changed = Vec::from_iter(
        names.iter().zip(&all).filter(|(_, own)| !own.words.is_empty()).map(|(name, _)| *name),
    );
    unapplied.extend(builds::unapplied([old, new], &skipped, |_| false));
    unapplied.extend(builds::unrun_release([old, new], &skipped));
    unapplied.sort();
    unapplied.dedup();
    let is_for_later = |name: &&&str| rollout::hook(new, name) == Some(Hook::Rollback);
    unapplied.extend(
        changed
            .iter()
            .filter(is_for_later)
            .map(|name| format!("the new {name}: a rollback runs the old version's hooks")),
    );
    Ok(Comparison {
        differences: names.iter().zip(&all).filter_map(sentence).chain(judged).collect(),
        inert: (!inert.is_empty()).then(|| crate::notes::some_of(&inert)),
        unapplied,
        unvalidated: ruling.unvalidated,
        lines: contents::added_lines(&pairs, &skipped),
        is_single: BTreeSet::from_iter(all.iter().flat_map(|own| &own.words)).len() <= 1,
        files: all.iter().flat_map(|own| own.changed.clone()).collect(),
        sources: Vec::new(),
        plan,
        change,
        steps,
    })
}
