//! The events of a review one at a time, as 0.6.0 offered them. New programs should use [`Subject::cases`].

use super::{Case, Effort, Needs, Subject};
use crate::question::Kind;
use crate::start::Start;
use crate::system::System;
use crate::{SECOND_NS, costs::real};
use anyhow::{Context, Result, bail};
use invariants::outage::{Requests, Window};
use programs::cluster::Cure;
use scenarios::sandbox::{self, Ending, Sandbox};
use sim::history::{self, Observer};
use sim::plan::Plan;
use std::ops::Range;
use std::sync::mpsc::{self, Sender};

const KINDS: [Kind; 8] = [
    Kind::HostLost,
    Kind::ZoneLost,
    Kind::Drain,
    Kind::Rollout,
    Kind::BadImage,
    Kind::BadConfigMap,
    Kind::SlowDependency,
    Kind::ClusterRestart,
];
/// The end of an event that shows what lasts.
const LAST_NS: u64 = 10 * SECOND_NS;

/// Something that happens to a cluster now and then.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Event {
    /// Its kind.
    pub kind: Kind,
    /// What happens, and where.
    pub name: String,
    places: usize,
}

/// What one event has cost users.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Loss {
    /// The failed requests, as seconds of a full outage.
    pub seconds: f64,
    /// The seconds for which its cause lasted in the run.
    pub lasted_seconds: f64,
    /// The share of requests that still failed then.
    pub lasting_share: f64,
    /// The cures that may help, each as a set.
    pub cures: Vec<Vec<Cure>>,
}

impl Event {
    /// The number of hosts or zones that have it each by itself; 1 for other events.
    pub fn places(&self) -> usize {
        self.places
    }

    fn of(case: &Case) -> Option<Self> {
        let kind = match case.kind {
            super::pods::STORE_ROLLOUT => Kind::Rollout,
            super::pods::BAD_STORE_IMAGE => Kind::BadImage,
            word => KINDS.into_iter().find(|kind| kind.word() == word)?,
        };
        let name = case.all_places.map_or(format!("{}:{}", case.kind, case.id), |_| case.kind.to_owned());
        Some(Self { kind, name, places: case.all_places.unwrap_or(1) })
    }
}

impl System<'_> {
    /// The events of a review of this cluster's first entrance.
    pub fn events(&self, start: &Start) -> Vec<Event> {
        let cases = self.first_cases(&self.plan, start).filter(|_| crate::cluster::is_cluster(&self.plan));
        let mut events = Vec::from_iter(cases.iter().flatten().filter_map(Event::of));
        events.dedup();
        events
    }

    /// What `event` costs on average with the seed of this `number`, and with the `plan` of this system or a cured one.
    ///
    /// # Errors
    /// If no workload serves users, or a run has an error.
    pub fn trial(&self, plan: &Plan, start: &Start, event: &Event, number: u64) -> Result<Loss> {
        let plan = Plan { seed: plan.seed.wrapping_add(number), ..plan.clone() };
        let mut total = Loss::default();
        for case in self.first_cases(&plan, start).context("no workload serves users")? {
            let Some((plan, lasts)) = case.runs.first().filter(|_| Event::of(&case).as_ref() == Some(event))
            else {
                continue;
            };
            let (requests, share) = (self.requests(plan)?, case.places / real(event.places as u64));
            let failed = |Range { start: from_ns, end: to_ns }| {
                let seen = requests.availability(Window { from_ns, healed_ns: from_ns, to_ns }, |_| true);
                share * real(seen.failed) / real(seen.sent.max(1))
            };
            let seconds = |span: &Range<u64>| real(span.end - span.start) / real(SECOND_NS);
            let rest = lasts.start..plan.duration_ns;
            total.seconds += seconds(&rest) * failed(rest);
            total.lasted_seconds = total.lasted_seconds.max(seconds(lasts));
            if !case.ends_by_itself {
                total.lasting_share += failed(lasts.end.saturating_sub(LAST_NS).max(lasts.start)..lasts.end);
            }
            total.cures.extend(super::pods::cures(&[&case]).into_iter().filter(|cures| !cures.is_empty()));
        }
        Ok(total)
    }

    fn requests(&self, plan: &Plan) -> Result<Requests> {
        let ((sender, events), mut requests) = (mpsc::channel(), Requests::new(plan));
        let sandbox = Sandbox { budget: self.budget, ..Sandbox::default() };
        match sandbox::run_observed(plan, self.stack, &sandbox, vec![Box::new(Forward(sender))])? {
            Ending::Ended(_) => events.try_iter().for_each(|event| requests.observe(&event)),
            Ending::CutOff(cut) => bail!(cut),
            Ending::Bug(message) => bail!(message),
        }
        Ok(requests)
    }

    fn first_cases(&self, plan: &Plan, start: &Start) -> Option<Vec<Case>> {
        let entrances = self.entrances(&[], &Needs::new()).ok()?;
        let subject = self.subject(start, entrances.first()?, &entrances, &Needs::new());
        Some(Subject { plan: plan.clone(), ..subject }.cases(Effort { seeds: 1, seconds: &|_| u64::MAX }))
    }
}

struct Forward(Sender<history::Event>);

impl Observer for Forward {
    fn observe(&mut self, event: &history::Event) {
        // The receiver is gone only after a run that was cut off.
        drop(self.0.send(event.clone()));
    }
}
