//! The start and answers of an earlier call. Its start spares the runs that find out when the system serves, what it depends on, and what it costs.

use super::Start;
use super::kept::Slot;
use crate::answer::Answer;
use crate::costs::Source;
use crate::system::System;
use anyhow::Result;
use scenarios::costs::Profile;
use scenarios::plan_file;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::path::PathBuf;

/// All that a start and its costs leave behind.
#[derive(Serialize, Deserialize)]
struct Started {
    /// As in a stored run.
    plan: String,
    idle: BTreeSet<String>,
    start: Start,
    experiments: Vec<judge::Experiment>,
}

/// Where the store keeps the start of one system.
pub struct Earlier(Slot);

impl System<'_> {
    /// The place of its start, if that is [charged](Self::charge) with these arguments. It depends on the plan before the start.
    pub fn earlier(&self, source: &Source, is_guessed: bool) -> Earlier {
        let written = &self.studied.written;
        Earlier(Slot::new(self.store.folder(), &self.plan, written, &format!("{source:?} {is_guessed}")))
    }

    /// What `ask` gives, or has given in an earlier call with the same files and programs. `about` is all else that it depends on.
    pub(crate) fn kept_answer(
        &self,
        about: &str,
        ask: impl FnOnce() -> Result<Option<Answer>>,
    ) -> Result<Option<Answer>> {
        let slot = Slot::new(self.store.folder(), &self.plan, &self.studied.written, about).among_answers();
        if self.studied.takes_earlier
            && let Some((_, answer)) = slot.read::<Answer>()
            && answer.run.iter().all(|run| self.store.find(run).is_ok())
        {
            tracing::info!(id = answer.id, "an earlier call has the answer");
            return Ok(Some(answer));
        }
        let is_whole = || self.unstored.get().is_none() && !self.is_stopped() && !self.is_late();
        let answer = ask()?;
        if let Some(answer) = answer.as_ref().filter(|answer| answer.limit.is_none() && is_whole()) {
            slot.write(answer, self.studied.used().clone());
        }
        Ok(answer)
    }
}

impl Earlier {
    /// Gives `system` the plan that its start has led to. `None` if there is none, or if its cost profile has changed.
    pub fn take(&self, system: &mut System<'_>) -> Option<Start> {
        system.studied.takes_earlier.then_some(())?;
        let (programs, Started { plan, idle, start, experiments }) = self.0.read()?;
        let mut plan = plan_file::read(plan.as_bytes(), "plan.toml", system.stack.as_ref()).ok()?;
        let is_same =
            |(profile, path): &(Profile, PathBuf)| Profile::read(path).is_ok_and(|now| now == *profile);
        start.costs.profile.as_ref().is_none_or(is_same).then(|| {
            system.studied.used().extend(programs);
            // Only this call has their values.
            plan.secrets = std::mem::take(&mut system.plan.secrets);
            (system.plan, system.idle) = (plan, idle);
            Start { experiments, ..start }
        })
    }

    /// Keeps a start that has ended well. Without a stored run, nothing tells which programs it depends on.
    pub fn keep(&self, system: &System<'_>, start: &Start) {
        if system.unstored.get().is_none() && !system.is_stopped() {
            let (plan, idle) = (plan_file::write(&system.plan), system.idle.clone());
            let started =
                Started { plan, idle, start: start.clone(), experiments: start.experiments.clone() };
            self.0.write(&started, system.studied.used().clone());
        }
    }
}
