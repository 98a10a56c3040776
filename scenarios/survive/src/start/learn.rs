//! Lets users learn the whole application, if something describes it.

use super::{Failure, Start, health, reasons};
use crate::roles::Link;
use crate::seen::Watching;
use crate::system::System;
use crate::{setting, stores};
use anyhow::{Result, bail};
use programs::effects::{self, Learned, Lesson, Unlearned};
use sim::history::Fact;
use std::sync::Arc;

const CLIENT: &str = "workload.client";
/// The most requests per second. Aimed faults do the fine work, so the load only has to show outages and keep workers busy.
const RATE_MAX: f64 = 6.0;

/// What learning has led to.
pub(super) enum Learning {
    /// The plan has users who know the application.
    Done(Box<Learned>),
    /// The plan keeps its clients, for these reasons.
    Skipped(Vec<String>),
    /// The system didn't start.
    Down,
    Failed(Failure),
}

impl System<'_> {
    pub(super) fn learn(&mut self) -> Result<Learning> {
        let is_asked = stores::has_app_users(&self.plan);
        let is_by_hand =
            ["workload.http-create", "workload.pages"].iter().any(|key| !setting(&self.plan, key).is_empty());
        if !is_asked && (setting(&self.plan, CLIENT) != "web" || is_by_hand) {
            return Ok(Learning::Skipped(Vec::new()));
        }
        let plan = effects::learning(&self.plan);
        let stop = Arc::default();
        let (watching, report) = self.run(&plan, Watching::for_script(&plan, &self.idle), &stop, true)?;
        let run = report.stored.map(|stored| stored.name());
        let lesson = watching.find(|fact| {
            if let Fact::Lesson { json } = fact { serde_json::from_str::<Lesson>(json).ok() } else { None }
        });
        let failed = |reasons| Learning::Failed(Failure::new(reasons, &plan, &watching, run));
        Ok(match lesson {
            Some(Ok(learned)) if learned.has_effects() || is_asked => {
                self.adopt_users(&learned);
                Learning::Done(learned.into())
            }
            Some(Ok(learned)) => Learning::Skipped(
                ["no operation of its description has an effect that can be judged".to_owned()]
                    .into_iter()
                    .chain(learned.notes)
                    .collect(),
            ),
            Some(Err(Unlearned::NoDescription)) if !is_asked => Learning::Skipped(Vec::new()),
            Some(Err(Unlearned::Down(why))) if is_asked => {
                failed([vec![why], reasons(&watching, &watching.all())].concat())
            }
            Some(Err(Unlearned::Down(_))) => Learning::Down,
            Some(Err(Unlearned::Unusable(why))) => bail!(why),
            Some(Err(why)) => failed(vec![why.to_string()]),
            None => failed(vec![
                watching
                    .all()
                    .error
                    .unwrap_or_else(|| "the run in which users learn the application didn't end".to_owned()),
            ]),
        })
    }

    fn adopt_users(&mut self, learned: &Learned) {
        let plan = &mut self.plan;
        // These users write no keys of their own.
        plan.settings.retain(|name, _| {
            !["workload.keys", "workload.paths", "workload.fields"].contains(&name.as_str())
        });
        plan.settings.extend([
            (CLIENT.to_owned(), effects::CLIENT.to_owned()),
            (effects::LEARNED.to_owned(), learned.json()),
        ]);
        (plan.workload.clients, plan.workload.rate_per_s) = (1, plan.workload.rate_per_s.min(RATE_MAX));
        let within_ns = sim::duration_text::parse(setting(plan, effects::WITHIN.name))
            .or_else(|_| sim::duration_text::parse(effects::WITHIN.default));
        plan.drain_ns = plan.drain_ns.max(within_ns.unwrap_or_default().saturating_mul(3));
    }
}

impl Start {
    /// Takes over what users have learned.
    pub(super) fn know(&mut self, learned: &Learned) {
        self.broken.extend(
            learned.is_home_broken.then(|| health::broken_home(vec!["`GET /` gives status 500".to_owned()])),
        );
        self.broken.extend(learned.piles.iter().map(|(queue, waiting)| health::pile(queue, *waiting)));
        self.effects = learned.summaries();
        self.rules = Some(learned.rules());
        self.aims = learned.aims();
        self.warnings.extend(learned.notes.iter().cloned());
        for (from, to) in learned.links() {
            self.usage.roles.extend([from.to_owned(), to.to_owned()]);
            self.usage.links.insert(Link::new(from, to));
            self.links.insert(Link::new(from, to));
        }
    }
}
