//! The run that records a team's own requests, and lists the experiments with them.

use super::Start;
use crate::roles::Link;
use crate::seen::Watching;
use crate::system::System;
use crate::{costs, setting, stores};
use anyhow::{Result, bail};
use judge::{Failure, Study};
use sim::history::Fact;
use std::sync::Arc;

impl System<'_> {
    /// Whether users send HTTP, and a command or a HAR file has their requests.
    pub fn has_recording(&self) -> bool {
        let is_by_hand =
            ["workload.http-create", "workload.pages"].iter().any(|key| !setting(&self.plan, key).is_empty());
        let is_web = setting(&self.plan, "workload.client") == "web" && !is_by_hand;
        judge::has_recording(&self.plan) && (is_web || stores::has_app_users(&self.plan))
    }

    /// What the recording shows; `None` without one, or if the system doesn't serve, for which a [start](Self::start) finds the cause.
    pub fn study(&self) -> Result<Option<Study>> {
        if !self.has_recording() {
            return Ok(None);
        }
        let plan = judge::plan(&costs::without(&self.plan), &[]);
        let (watching, _) =
            self.run(&plan, Watching::for_script(&plan, &self.idle), &Arc::default(), true)?;
        let study = watching.find(|fact| match fact {
            Fact::Lesson { json } => serde_json::from_str::<Result<Study, Failure>>(json).ok(),
            _ => None,
        });
        match study {
            Some(Ok(study)) => Ok(Some(study)),
            Some(Err(Failure::Unusable(why))) => bail!(why),
            Some(Err(Failure::Down(_))) | None => Ok(None),
        }
    }
}

impl Start {
    /// Takes over the experiments of `study`, in place of the aimed questions that ask the same.
    #[must_use]
    pub fn with(mut self, study: &Study) -> Self {
        if !study.experiments.is_empty() {
            self.aims.retain(|aim| !aim.is_replaced());
            self.effects.clone_from(&study.operations);
            self.experiments.clone_from(&study.experiments);
            self.rules.get_or_insert_with(|| "# A line for each difference that you accept.\n".to_owned());
            for (from, to) in &study.links {
                self.usage.roles.extend([from.clone(), to.clone()]);
                self.usage.links.insert(Link::new(from, to));
                self.links.insert(Link::new(from, to));
            }
        }
        self.warnings.splice(..0, study.notes.iter().cloned());
        self
    }
}
