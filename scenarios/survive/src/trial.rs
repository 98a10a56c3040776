//! Runs for a review: what one event costs users, with a seed and perhaps with cures.

use crate::answer::Answer;
use crate::cause::Cause;
use crate::cluster::{Concern, domain, pods_in, stand_ins, topology};
use crate::question::Kind;
use crate::start::Start;
use crate::system::System;
use crate::targets::Targets;
use crate::{SECOND_NS, costs, timetable};
use anyhow::{Context, Result, bail};
use invariants::tolerances::CALM_NS;
use programs::cluster::{Cure, Setup, Workload};
use sim::plan::Plan;
use std::collections::BTreeSet;

/// Something that happens to a cluster now and then.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Event {
    /// Its kind.
    pub kind: Kind,
    /// What happens, as a sentence.
    pub name: String,
    /// Its forms: one for each host or zone that it may hit, or else one.
    forms: Vec<Concern>,
}

impl Event {
    /// The number of hosts or zones that have it each by itself; 1 for other events.
    pub fn places(&self) -> usize {
        self.forms.len()
    }

    /// Its forms that can do harm with this `seed`, in groups of which each needs one run. The places with all pods of a workload that
    /// users need are a group of their own: they are few, and cause most of the downtime.
    fn strata(&self, setup: &Setup, seed: u64, start: &Start) -> Vec<Vec<&Concern>> {
        let (cluster, topology) = (setup.started(seed), topology(self.kind));
        let (mut fatal, mut others) = (Vec::new(), Vec::new());
        for form in &self.forms {
            let pods = |workload: &Workload| pods_in(&cluster, &workload.role, topology, &form.other);
            let mut hit = setup.objects.workloads.iter().filter(|workload| pods(workload) > 0).peekable();
            if !form.takes_hosts() || hit.peek().is_some() {
                let is_emptied = |workload: &Workload| {
                    start.usage.roles.contains(&workload.role) && pods(workload) >= workload.replicas as usize
                };
                if hit.any(is_emptied) { &mut fatal } else { &mut others }.push(form);
            }
        }
        [fatal, others].into_iter().filter(|forms| !forms.is_empty()).collect()
    }
}

/// What one event has cost users.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Loss {
    /// The failed requests, as seconds of a full outage.
    pub seconds: f64,
    /// The seconds for which its cause lasted in the run, and the share of requests that still failed then.
    pub lasted_seconds: f64,
    /// See [`Self::lasted_seconds`].
    pub lasting_share: f64,
    /// The cures that fit what the run showed, each as a set.
    pub cures: Vec<Vec<Cure>>,
}

impl System<'_> {
    /// The events of a review of this cluster.
    pub fn events(&self, start: &Start) -> Vec<Event> {
        let Some(setup) = Setup::of(&self.plan) else { return Vec::new() };
        let everywhere = |kind, name: &str| {
            let places: BTreeSet<&str> =
                setup.hosts.iter().map(|host| domain(host, topology(kind))).collect();
            Event {
                kind,
                name: name.to_owned(),
                forms: places.into_iter().map(|place| Concern::new(kind, "", place)).collect(),
            }
        };
        let mut events =
            vec![everywhere(Kind::HostLost, "a host is lost"), everywhere(Kind::ZoneLost, "a zone is lost")];
        let kinds = [
            Kind::Drain,
            Kind::Rollout,
            Kind::BadImage,
            Kind::BadConfigMap,
            Kind::SlowDependency,
            Kind::ClusterRestart,
        ];
        for question in crate::questions::questions(&self.plan, &self.idle, start)
            .into_iter()
            .filter(|question| !question.is_skipped)
        {
            // Without its hook, a rollout would be blamed for requests that it doesn't drop.
            let is_fair = |concern: &Concern| {
                concern.kind != Kind::Rollout || crate::cluster::without_hook(&setup, &concern.role).is_none()
            };
            // What users don't reach behind stand-ins costs them nothing here.
            let is_felt = |concern: &Concern| {
                concern.role.is_empty()
                    || !stand_ins::replace_application(&self.plan, &start.usage)
                    || start.usage.roles.contains(&concern.role)
            };
            let concern = question.concern.filter(|concern| {
                kinds.contains(&concern.kind) && !concern.is_worst && is_fair(concern) && is_felt(concern)
            });
            events.extend(concern.map(|concern| Event {
                kind: concern.kind,
                name: question.name,
                forms: vec![concern],
            }));
        }
        events
    }

    /// What `event` costs on average with the seed of this `number`, and with the `plan` of this system or a cured one.
    pub fn trial(&self, plan: &Plan, start: &Start, event: &Event, number: u64) -> Result<Loss> {
        let plan = Plan { seed: plan.seed.wrapping_add(number), ..plan.clone() };
        let setup = Setup::of(&plan).context("only a cluster has events")?;
        let mut total = Loss::default();
        for alike in event.strata(&setup, plan.seed, start) {
            let concern = alike[usize::try_from(number % alike.len() as u64)?];
            let mut loss = self.measure_loss(&plan, start, (concern, &setup), false)?;
            // Only a longer run shows whether pods are replaced.
            if loss.lasting_share > 0.0 && concern.takes_hosts() {
                loss = self.measure_loss(&plan, start, (concern, &setup), true)?;
            }
            let share = costs::real(alike.len() as u64) / costs::real(event.places() as u64);
            total.seconds += share * loss.seconds;
            total.lasting_share += share * loss.lasting_share;
            total.lasted_seconds = total.lasted_seconds.max(loss.lasted_seconds);
            total.cures.extend(loss.cures);
        }
        Ok(total)
    }

    fn measure_loss(
        &self,
        base: &Plan,
        start: &Start,
        (concern, setup): (&Concern, &Setup),
        is_long: bool,
    ) -> Result<Loss> {
        let targets = Targets::of(base);
        // Another seed may start more slowly.
        let ready_ns = start.ready_ns + 15 * SECOND_NS;
        let question =
            concern.question(base, start.ready_ns, is_long).context("only a cluster has events")?;
        let (plan, slots) =
            timetable::plan(base, &[&question], ready_ns, targets.back_after_ns + 2 * CALM_NS);
        let seen = self.seen(&plan, &slots, false)?.0.remove(0);
        if let Some(error) = &seen.error {
            bail!("the run in which {} had an error: {error}", question.name);
        }
        let answer = Answer::new(&targets, &question, &seen);
        let window = slots[0].window;
        let seconds = |nanoseconds: u64| costs::real(nanoseconds) / costs::real(SECOND_NS);
        let lasted_ns =
            concern.bad_seconds().map_or(window.healed_ns - window.from_ns, |bad| bad * SECOND_NS);
        let has_cause = !question.harms.is_empty() || concern.bad_seconds().is_some();
        let end_ns = window.from_ns + lasted_ns;
        let lasting = seen
            .spans
            .iter()
            .zip(&seen.outages)
            .find(|(span, _)| has_cause && span.start < end_ns && end_ns <= span.end + CALM_NS);
        let cures =
            match concern.symptom((setup, base.seed), &seen, &answer, false).map(|symptom| symptom.cause) {
                Some(Cause::Cluster { risk, subject }) => risk.cures(&subject, &concern.role),
                _ => Vec::new(),
            };
        Ok(Loss {
            seconds: seconds(window.to_ns - window.from_ns) * costs::real(seen.failed.values().sum())
                / costs::real(seen.sent.max(1)),
            lasted_seconds: seconds(lasted_ns),
            lasting_share: lasting
                .map_or(0.0, |(_, outage)| costs::real(outage.failed) / costs::real(outage.sent.max(1))),
            cures,
        })
    }
}
