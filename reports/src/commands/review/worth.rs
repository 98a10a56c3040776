//! What a further replica and each safeguard would save, and what a slower start would cost.

use super::deployed::Entrance;
use super::{exposures, variants};
use anyhow::Result;
use programs::cluster::{Fleet, Safeguard};
use review::answer::{Answer, Figure, Saving};
use review::batch::Runs;
use review::deployed::{Deployed, down_hours};
use review::file::Review;
use scenarios::case::Case;
use survive::trial::{Stop, Subject};

/// A case with a smaller share of the downtime isn't run again with a further replica.
const SHARE_LEAST: f64 = 0.01;

/// A reviewed entrance.
pub(super) struct Worth<'a> {
    pub(super) entrance: &'a Entrance<'a>,
    pub(super) deployed: &'a Deployed,
    pub(super) review: &'a Review,
}

fn saving(name: String, hours: Result<f64, &str>) -> Saving {
    let hours = hours
        .map_or_else(|reason| Figure::None { reason: reason.to_owned() }, |value| Figure::Computed { value });
    Saving { name, hours, hours_with_others: None }
}

impl Worth<'_> {
    /// Adds all to `answer`, which follows from `runs`.
    pub(super) fn add(&self, answer: &mut Answer, runs: Runs) -> Result<()> {
        let Entrance { subject, fleet, .. } = self.entrance;
        let ((roles, grown), slow) =
            (variants::with_replicas(subject, fleet), variants::with_slow_starts(subject, fleet));
        let least = SHARE_LEAST * answer.down_hours.value().unwrap_or(0.0);
        let hurting = Vec::from_iter(self.deployed.cases.iter().filter(|case| {
            case.roles.iter().any(|role| roles.contains(role))
                && !exposures::IMAGES.contains(&case.kind)
                && down_hours(self.review, std::slice::from_ref(case), &runs) > Some(least)
        }));
        // Hosts and zones change their classes, so all of these count.
        let may_gain = |case: &Case| {
            hurting.iter().any(|one| one.kind == case.kind && (one.all_places.is_some() || one.id == case.id))
        };
        let of_replicas = self.paired(&grown, self.deployed.seeds.div_ceil(3), &may_gain);
        let of_starts =
            slow.as_ref().map(|slow| self.paired(slow, 1, &|case| case.ends_by_itself)).unwrap_or_default();
        let plans = of_replicas.iter().chain(&of_starts).flatten().flat_map(|case| &case.runs);
        let runs = self.entrance.run(plans, runs, "trying a further replica and a slower start")?;
        let now = self.modelled(fleet);
        let in_runs = |[before, after]: &[Vec<Case>; 2]| {
            Some(down_hours(self.review, after, &runs)? - down_hours(self.review, before, &runs)?)
        };
        let added = |changed: &Subject, cases| {
            Some(in_runs(cases)? + self.modelled(&self.entrance.fleet_of(changed)) - now)
        };
        let by_formula = |stop: &Stop| {
            Some(
                answer.hours_by_formula(subject.replicas(stop), 1)?
                    - answer.hours_by_formula(grown.replicas(stop), 1)?,
            )
        };
        let promised =
            subject.way.iter().map(by_formula).sum::<Option<f64>>().ok_or("no host or zone is lost");
        let simulated =
            added(&grown, &of_replicas).map(|hours| -hours).ok_or("not measured: its runs failed");
        answer.software.replica =
            Some([("P^N", promised), ("the simulation", simulated)].map(|(by, hours)| match roles.len() {
                0 => saving(
                    format!("a further replica, by {by}"),
                    Err("not tried: a further replica of a store would need its data"),
                ),
                1..4 => saving(format!("a further replica of {}, by {by}", roles.join(", ")), hours),
                count => saving(format!("a further replica of {count} workloads, by {by}"), hours),
            }));
        if let Some(slow) = &slow {
            let hours = added(slow, &of_starts);
            answer.software.slow_start = hours.map(|hours| (variants::SLOW_START, hours));
            answer.caveats.extend(hours.is_none().then(|| "a slower start: its runs failed".to_owned()));
        }
        answer.software.safeguards = self.safeguards(now);
        Ok(())
    }

    /// The cases that `count`, on the same `seeds`: as the system is, and as it is `changed`.
    fn paired(&self, changed: &Subject, seeds: u64, counts: &dyn Fn(&Case) -> bool) -> [Vec<Case>; 2] {
        if !self.deployed.cases.iter().any(counts) {
            return Default::default();
        }
        [&self.entrance.subject, changed]
            .map(|subject| self.entrance.cases(subject, seeds).into_iter().filter(counts).collect())
    }

    /// The hours a year that causes in software cost a `changed` fleet.
    fn modelled(&self, changed: &Fleet) -> f64 {
        exposures::down_hours(self.entrance.exposed(&self.deployed.cases), changed)
    }

    /// What each safeguard saves of the hours that are lost `now`, and all together.
    fn safeguards(&self, now: f64) -> Vec<Saving> {
        let fleet = &self.entrance.fleet;
        let all = Vec::from_iter(
            Safeguard::ALL.into_iter().filter(|one| !fleet.hosts.is_empty() || !one.needs_cluster()),
        );
        let without = |left_out: Option<Safeguard>| {
            all.iter().copied().filter(|one| Some(*one) != left_out).fold(fleet.clone(), Fleet::with)
        };
        let best = self.modelled(&without(None));
        let alone = |one: &Safeguard| match fleet.clone().with(*one) {
            same if same == *fleet => saving(one.to_string(), Err("nothing to add")),
            guarded => Saving {
                hours_with_others: Some(self.modelled(&without(Some(*one))) - best),
                ..saving(one.to_string(), Ok(now - self.modelled(&guarded)))
            },
        };
        all.iter().map(alone).chain([saving("all these safeguards".to_owned(), Ok(now - best))]).collect()
    }
}
