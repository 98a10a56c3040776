//! Rehearses a release or a config push: holds each stage of its rollout, and sends the recorded requests there.
//!
//! ```text
//! change --agenda--> trials --rig--> passes --oracle--> differences --control--> findings
//! ```
//!
//! A run has both versions, each on nodes of its own. It makes their references and the upgrade, and starts the old version again from
//! saved disks. Up to there, all runs are equal, so the stages are branches of one.
//!
//! To speed up the next rehearsal, hogwash caches three things about the old version, keyed by its content: its databases after
//! their first start, its list of experiments, and its answers under faults. The old version's requests are recorded anew each
//! time. Their tokens and IDs are valid only on the disks of one run, and a stored run must replay from its plan alone.
//!
//! `import::change` merges the old and the new system into one plan, with an old and a new role for each changed service. This
//! module starts and stops these roles through `programs::fleet`, and lists the stages, which `survive::ask` runs like
//! experiments.

mod acceptance;
mod admission;
mod agenda;
mod alone;
mod clues;
mod commands;
mod dump;
mod examiner;
mod filters;
mod finding;
mod first;
mod folders;
mod future;
mod head;
mod likeness;
mod load;
mod locks;
mod migrations;
mod model;
mod news;
mod noise;
mod objection;
mod oracle;
mod outcome;
mod pass;
mod past;
mod platform;
mod player;
mod pooled;
mod queued;
mod race;
mod references;
mod rehearsal;
mod rig;
mod script;
mod stages;
mod statements;
mod strangers;
mod tables;
#[cfg(test)]
pub(crate) mod tests;
mod traffic;
mod trials;
mod unsteady;
mod untouched;
mod verdict;
mod versions;
mod workers;

pub use crate::service::{Clues, Kind, without_numbers};
pub use acceptance::{AcceptLines, Accepted, fingerprint, line as accept_line, with_fingerprint};
pub use agenda::{Agenda, Outline};
pub use commands::AFTER_GUESS;
pub use finding::{Answer, Finding, Harm, Health, News, Question, Stage, StageKind, Visit};
pub use model::{Change, Container, Group, Hook, Requirement, SETTING, Unit, Update, Version};
pub use news::Probed;
pub use objection::{Call, Condition, Objection, Route, Rule};
pub use platform::{Disk, Platform, Status};
pub use untouched::Confinement;

use crate::command::{Command, Depth};
use crate::lesson::Lesson;
use crate::observe::Shell;
use news::tell;
use sim::plan::Plan;
use sim::stack::Deployment;
use std::collections::BTreeSet;
use std::rc::Rc;
use std::sync::Arc;

/// The team's requests for one version.
pub struct Users {
    /// Has their settings.
    pub deployment: Arc<Deployment>,
    /// Runs their commands.
    pub shell: Shell,
}

/// The run that makes the upgrade of `change`, and ends with its [`Outline`]. `system` has the nodes of all its versions.
pub fn upgrading(system: &Plan, change: &Change) -> Plan {
    let mut plan = system.clone();
    plan.settings.insert(SETTING.to_owned(), change.to_setting());
    Command::Study(Depth::Draft).plan(&plan)
}

/// Lets the later runs of `plan` follow the [`Agenda`] that avoids these stages.
pub fn avoid(plan: &mut Plan, unsafe_stages: BTreeSet<String>) {
    Lesson { unsafe_stages, ..Lesson::default() }.teach(plan);
}

/// Whether `plan` has two versions.
pub fn is_rehearsal(plan: &Plan) -> bool {
    !crate::settings::setting(plan, SETTING).is_empty()
}

/// Rehearses `change` on the current node, and records its [`News`]. `users` are those of the old and the new version.
pub async fn rehearse(change: Change, platform: Rc<dyn Platform>, users: [Users; 2]) {
    if let Err(why) = rehearsal::run(change, platform, users).await {
        tell(&News::Unusable(why));
    }
    sim::control::end_load();
}
