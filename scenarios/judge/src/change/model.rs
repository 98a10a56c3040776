//! A change as a plan has it: the services of both versions, and how each is replaced.

use super::objection::Objection;
use crate::service::Kind;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The setting with the [`Change`].
pub const SETTING: &str = crate::settings::CHANGE;

/// A version of the system.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Version {
    /// The one that runs.
    Old,
    /// The one that is rolled out.
    New,
    /// A copy of the old one. What fails when this is rolled out isn't due to the change.
    Control,
}

/// How a service gets its new version.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Update {
    /// The rollout leaves it alone.
    #[default]
    Never,
    /// Nothing restarts it. It gets its files at once, and the rest at its next start.
    Push,
    /// All old replicas stop before the new ones start.
    Recreate,
    /// Old replicas serve until new ones are ready.
    Rolling {
        /// The number of new replicas that start before any is ready.
        first: u32,
        /// The number of old ones that stop meanwhile.
        unavailable: u32,
    },
}

/// When Helm runs a job, beside an installation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Hook {
    /// In an upgrade.
    Upgrade,
    /// Only in a rollback.
    Rollback,
    /// In both.
    Both,
}

/// A kind of warning that the team wants to fail.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Requirement {
    /// The old version works again after the new one.
    Rollback,
    /// An interrupted migration can run again.
    Resume,
    /// No request waits for a migration.
    NoWaits,
    /// Links and forms of either version's pages keep working.
    Links,
    /// Each value is one that the old or the new version gives.
    KnownValues,
    /// This many percent of the changed lines run.
    Reach(u8),
}

/// One program of a replica.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", default)]
pub struct Container {
    /// The role whose nodes run it.
    pub role: String,
    /// What the team calls it, in all versions.
    pub name: String,
    /// The folders in which it finds what its predecessor has written.
    pub kept: Vec<String>,
    /// The same for volumes that it mounts elsewhere: the predecessor's folder, and its own.
    pub moved: Vec<[String; 2]>,
    /// The files that a push replaces while it runs.
    pub pushed: Vec<String>,
}

/// The replicas of one version of a service.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", default)]
pub struct Group {
    /// That of its main container.
    pub role: String,
    /// All its containers.
    pub containers: Vec<Container>,
    /// As many as the team runs.
    pub replicas: u32,
    /// The port on which it listens once it has started, if that is known.
    pub port: Option<u16>,
    /// Whether users send their requests to that port.
    pub is_entrance: bool,
    /// How long its probes keep it from being ready.
    pub unready_seconds: u64,
    /// How long a ready replica may run until a liveness probe that never passes has ended it.
    pub liveness_seconds: u64,
}

/// A service, or a workload of a cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", default)]
pub struct Unit {
    /// What the team calls it.
    pub name: String,
    /// What it is.
    pub kind: Kind,
    /// Those of the versions that have it. They are equal if it hasn't changed.
    pub groups: BTreeMap<Version, Group>,
    /// How it gets its new version.
    pub update: Update,
    /// When it runs, if it is a hook. Other jobs run whenever their version is deployed.
    pub hook: Option<Hook>,
    /// Whether it is a hook that no installation runs, or needs.
    pub skips_install: bool,
    /// Whether each replica has data of its own. Then all of them run in every trial, and never beside their successors.
    pub is_stateful: bool,
    /// Units start by rising step. Nothing orders those of one step.
    pub step: usize,
}

/// All that a rehearsal needs beside the roles.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", default)]
pub struct Change {
    /// All services, changed or not.
    pub units: Vec<Unit>,
    /// What the rules of Docker or Kubernetes have against it.
    pub objections: Vec<Objection>,
    /// Whether it changes something that only those rules judge, such as an Ingress.
    pub has_platform_settings: bool,
    /// Whether all changed services stop before any starts, as with Compose.
    pub stops_first: bool,
    /// Whether only a guess makes it a rolling update. Then no stage counts as reached that Compose doesn't reach.
    pub is_overlap_guessed: bool,
    /// The `accept` lines that the old version has too. They were written for earlier changes.
    pub spent: BTreeSet<String>,
    /// Whether the team says that old code never runs during a rollout.
    pub has_downtime: bool,
    /// The kinds of warning that fail.
    pub required: BTreeSet<Requirement>,
    /// The settings in which the new version's users differ.
    pub new_users: BTreeMap<String, String>,
    /// Whether they send other requests.
    pub has_new_requests: bool,
    /// Whether the team names no requests, so that they come from a description that hogwash has found, if from any.
    pub lacks_smoke_test: bool,
    /// Whether the caller also asks for nothing but the default, so that stages may be left out which could only warn.
    pub is_brief: bool,
    /// Whether the caller names no stages, so that those may be left out which only mix two versions that do the same.
    pub may_skip_stages: bool,
    /// Whether git's diff has nothing but documents.
    pub has_only_documents: bool,
    /// Whether a part of it is in no run.
    pub has_unapplied: bool,
    /// The names of the files of the migrations that it adds.
    pub added_migrations: Option<String>,
    /// Whether the stores start from the team's dump.
    pub has_dump: bool,
    /// Whether a long migration is killed after all its commits.
    pub is_thorough: bool,
    /// Whether it is also tried under load, and in races.
    pub asks_worse: bool,
    /// If there are any, only questions with one of these words are asked.
    pub only: Vec<String>,
}

impl Change {
    /// Whether there is anything to rehearse.
    pub fn has_effect(&self) -> bool {
        self.units.iter().any(Unit::is_changed) || self.has_platform_settings
    }

    /// Whether all changed services may stop before any starts.
    pub(super) fn may_stop_first(&self) -> bool {
        self.stops_first || self.is_overlap_guessed
    }

    /// Whether it only changes configuration, and restarts nothing.
    pub fn is_push(&self) -> bool {
        self.units
            .iter()
            .filter(|unit| unit.is_changed() && unit.hook != Some(Hook::Rollback))
            .all(|unit| unit.update == Update::Push)
    }

    /// The value of [`SETTING`]. References to secrets are escaped, since their values could break the JSON.
    pub fn to_setting(&self) -> String {
        serde_json::to_string(self).expect("its keys are texts").replace("{secret:", "\\u007bsecret:")
    }

    /// The indices of the units that are `such`, by step.
    pub fn steps(&self, such: impl Fn(&Unit) -> bool) -> Vec<Vec<usize>> {
        let mut all = Vec::from_iter((0..self.units.len()).filter(|unit| such(&self.units[*unit])));
        all.sort_by_key(|unit| (self.units[*unit].step, self.units[*unit].kind));
        all.chunk_by(|one, other| self.units[*one].step == self.units[*other].step)
            .map(<[_]>::to_vec)
            .collect()
    }

    /// The containers of all versions.
    pub fn containers(&self) -> impl Iterator<Item = &Container> {
        self.units.iter().flat_map(|unit| unit.groups.values()).flat_map(|group| &group.containers)
    }

    /// The team's name for `role`.
    pub fn name_of<'a>(&'a self, role: &'a str) -> &'a str {
        self.containers().find(|container| container.role == role).map_or(role, |container| &container.name)
    }
}

impl Unit {
    /// Whether the rollout replaces, adds or removes it.
    pub fn is_changed(&self) -> bool {
        self.update != Update::Never
    }

    /// Whether `version` has it.
    pub fn is_in(&self, version: Version) -> bool {
        self.groups.contains_key(&version)
    }

    /// Whether its old and new replicas serve together.
    pub fn is_rolling(&self) -> bool {
        matches!(self.update, Update::Rolling { .. })
    }
}
