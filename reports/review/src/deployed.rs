//! A system as a team deploys it, from manifests or a compose file. It brings its own runs, where a review file has a topology and
//! faults. With its [`Inputs`] it becomes a [`Review`] and strata, and all that follows is the same.

use super::batch::Runs;
use super::compose::{self, Seen, seconds};
use super::failing::UNSERVED_MAX;
use super::file::{Claim, Event, Frequency, Good, Inputs, Lasting, Review, Run};
use super::models::real;
use super::rows;
use super::software::Software;
use super::strata::{Origin, Stratum};
use catalogue::spread::Trial;
use scenarios::case::Case;
use scenarios::scenario::{Injection, Scenario, Targets};
use scenarios::target::Target;
use serde::Serialize;
use sim::plan::Plan;
use std::collections::BTreeMap;
use std::ops::Range;

const SECOND: u64 = 1_000_000_000;

/// How its runs are measured. Each has its own times.
pub const RUN: Run = Run {
    at_ns: 0,
    fault_ns: 0,
    after_ns: 10 * SECOND,
    drain_ns: 0,
    good: Good::Answered,
    served_within_ns: 2 * SECOND,
    down_below: 0.5,
};

/// One entrance of a deployed system.
#[derive(Clone, Debug)]
pub struct Deployed {
    /// The system's name.
    pub name: String,
    /// What a request needs, the entrance first.
    pub way: Vec<Stop>,
    /// What can happen to that.
    pub cases: Vec<Case>,
    /// The same with the seeds of the cures.
    pub uncured: Vec<Case>,
    /// The changes that are tried.
    pub cures: Vec<Cure>,
    /// The runs of a case.
    pub seeds: u64,
    /// Whether stand-ins run in place of its programs.
    pub has_stand_ins: bool,
    /// What the figures lack, so that they may be too good.
    pub caveats: Vec<String>,
    /// Why runs don't show lost data, if they don't.
    pub unchecked_writes: Option<String>,
}

/// Replicas of which a request needs one.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Stop {
    /// Their workloads or services.
    pub roles: Vec<String>,
    /// N.
    pub replicas: u32,
    /// Why they count.
    pub why: String,
}

/// A change of the system.
#[derive(Clone, Debug)]
pub struct Cure {
    /// The change as a phrase.
    pub name: String,
    /// The change as a patch.
    pub patch: String,
    /// The names of the smaller cures that it contains.
    pub contains: Vec<String>,
    /// What can happen with it.
    pub cases: Vec<Case>,
}

impl Stop {
    /// Its name.
    pub fn name(&self) -> String {
        self.roles.join(" or ")
    }
}

fn hours_in_runs(case: &Case) -> f64 {
    case.runs.first().map_or(0.0, |(_, lasts)| seconds(lasts.end - lasts.start) / 3_600.0)
}

impl Deployed {
    /// Its review; `None` if no event can happen.
    pub fn review(&self, inputs: &Inputs) -> Option<Review> {
        self.review_with(inputs, &Software::default(), &self.cases.first()?.runs.first()?.0)
    }

    /// The same with its `software`. Unless it has runs, its load is that of `plan`.
    pub fn review_with(&self, inputs: &Inputs, software: &Software, plan: &Plan) -> Option<Review> {
        let (entrance, rest) = self.way.split_first()?;
        let failures = |stop: &Stop| {
            (stop.replicas + 1).saturating_sub(software.quorums.get(&stop.name()).copied().unwrap_or(1))
        };
        let chain = BTreeMap::from_iter(rest.iter().map(|stop| (stop.name(), failures(stop))));
        let about = |claim| Claim {
            role: entrance.name(),
            failures: failures(entrance),
            chain: chain.clone(),
            ..claim
        };
        let (plan, mut events) = (self.runs().next().map_or(plan, |(first, _)| first), self.events(inputs));
        for exposure in software.counted() {
            if events.iter().all(|event| event.name != exposure.frequency.title()) {
                events.push(event(&exposure.frequency, exposure.lasting()));
            }
        }
        (!events.is_empty()).then(|| Review {
            name: self.name.clone(),
            why: format!("requests to {}", entrance.name()),
            horizon_hours: super::models::HOURS_PER_YEAR,
            confidence: 0.95,
            seeds: self.seeds,
            base: 0,
            run: RUN,
            topology: load_of(plan),
            claims: inputs.claims_of(&entrance.roles).into_iter().map(about).collect(),
            events,
            dependencies: inputs.dependencies.clone(),
            past_outages: Vec::new(),
            mitigations: Vec::new(),
            mitigation_seeds: self.seeds,
            combinations: false,
            floor_seeds: None,
            floor_replicas: 0,
            set_seeds: None,
            production: inputs.production.clone(),
            repair_crews: None,
            costs: BTreeMap::new(),
        })
    }

    fn events(&self, inputs: &Inputs) -> Vec<Event> {
        let events =
            inputs.frequencies.iter().filter(|one| one.rate.per_year > 0.0).filter_map(|frequency| {
                let is_own = |case: &&Case| {
                    case.kind == frequency.kind
                        && frequency_of(inputs, case).is_some_and(|one| one.of == frequency.of)
                };
                let cases = Vec::from_iter(self.cases.iter().filter(is_own));
                let places = cases.first()?.all_places.unwrap_or(cases.len());
                let in_runs =
                    cases.iter().map(|case| hours_in_runs(case)).sum::<f64>() / real(cases.len() as u64);
                let lasting = frequency.lasting.filter(|_| cases.iter().any(|case| !case.ends_by_itself));
                Some(Event {
                    rate: frequency.among(places as u64),
                    ..event(frequency, lasting.unwrap_or(Lasting::always(in_runs)))
                })
            });
        events.collect()
    }

    /// The share of requests that fail just before the events of its `runs`.
    pub fn unserved(&self, runs: &Runs) -> f64 {
        unserved(&self.cases, runs)
    }

    /// All its runs, with and without cures.
    pub fn runs(&self) -> impl Iterator<Item = &(Plan, Range<u64>)> {
        self.cases
            .iter()
            .chain(&self.uncured)
            .chain(self.cures.iter().flat_map(|cure| &cure.cases))
            .flat_map(|case| &case.runs)
    }
}

fn unserved(cases: &[Case], runs: &Runs) -> f64 {
    let before = cases.iter().flat_map(|case| &case.runs).filter_map(|(plan, lasts)| {
        runs.of(plan)?
            .outcome()?
            .served
            .get(usize::try_from(lasts.start / SECOND).ok()?.checked_sub(2)?)
            .copied()
    });
    let before = Vec::from_iter(before);
    before.iter().map(|served| 1.0 - served).sum::<f64>() / real(before.len().max(1) as u64)
}

/// The workload or ConfigMap that `case` happens to, with which its id begins.
pub fn subject(case: &Case) -> &str {
    case.id.split(' ').next().unwrap_or_default()
}

/// The frequency of `case`.
pub fn frequency_of(inputs: &Inputs, case: &Case) -> Option<Frequency> {
    inputs.frequency_of(case.kind, subject(case))
}

/// The hours a year that `cases` cost; `None` if a run has no outcome, or users aren't served before the events.
pub fn down_hours(review: &Review, cases: &[Case], runs: &Runs) -> Option<f64> {
    let strata = strata(review, cases);
    let seen = Seen::all(&strata, runs);
    let is_whole = seen.iter().flat_map(|one| &one.outcomes).all(Option::is_some);
    (is_whole && unserved(cases, runs) <= UNSERVED_MAX)
        .then(|| compose::a_year(&seen, |one, outcome| one.down_hours(outcome)))
}

/// The worst of the `runs` of `cases` that are like the run `before`.
pub fn paired(review: &Review, way: &[Stop], cases: &[Case], runs: &Runs, before: &Trial) -> Option<Trial> {
    let strata = strata(review, cases);
    let then = rows::paired(&Seen::all(&strata, runs), &rows::of_way(way), before)?;
    // No study keeps its plan.
    Some(Trial { run: None, ..then })
}

fn target(subject: Option<&str>) -> Targets {
    Targets::On(subject.map_or(Target::Open, |role| Target::Role { role: role.to_owned(), count: None }))
}

pub(crate) fn event(frequency: &Frequency, lasting: Lasting) -> Event {
    let targets = target(frequency.of.as_deref());
    Event {
        name: frequency.title(),
        rate: frequency.rate,
        lasting,
        source: frequency.credit(),
        injection: Injection { kind: frequency.kind, targets, fields: Vec::new(), texts: Vec::new() },
        cause: frequency.cause(),
        sizes: None,
        is_planned: false,
        stall_ns: None,
    }
}

/// The strata of `cases`, in the order of the events of `review`.
pub(crate) fn strata(review: &Review, cases: &[Case]) -> Vec<Stratum> {
    let event_of = |case: &Case| {
        [Some(subject(case)), None].map(target).iter().find_map(|targets| {
            review
                .events
                .iter()
                .position(|one| one.injection.kind == case.kind && one.injection.targets == *targets)
        })
    };
    let of_event = |(index, event): (usize, &Event)| {
        let stratum = |case: &Case| Stratum {
            name: format!("{}: {}", event.name, case.id),
            event: Some(event.name.clone()),
            place: Some(case.place.clone()),
            per_year: event.rate.per_year * case.places,
            hours: if case.ends_by_itself { hours_in_runs(case) } else { event.lasting.hours_mean() },
            origin: if case.ends_by_itself { Origin::Operation(index) } else { Origin::Event(index) },
            plans: case.runs.iter().map(|(plan, _)| plan.clone()).collect(),
        };
        Vec::from_iter(cases.iter().filter(|case| event_of(case) == Some(index)).map(stratum))
    };
    review.events.iter().enumerate().flat_map(of_event).collect()
}

/// A scenario with the load of `plan`, and no nodes: those differ from run to run.
fn load_of(plan: &Plan) -> Scenario {
    let rate_per_s = plan.workload.steps.first().map_or(plan.workload.rate_per_s, |step| step.rate_per_s);
    Scenario {
        name: plan.scenario.clone(),
        why: String::new(),
        incident: None,
        duration_ns: plan.duration_ns,
        drain_ns: plan.drain_ns,
        nodes: Vec::new(),
        workload: sim::plan::Workload { rate_per_s, ..plan.workload.clone() },
        network: plan.network.clone(),
        disk: plan.disk.clone(),
        byte_scale: plan.byte_scale,
        settings: BTreeMap::new(),
        secrets: BTreeMap::new(),
        faults: Vec::new(),
        expect: BTreeMap::new(),
        objectives: plan.objectives,
        variants: Vec::new(),
    }
}
