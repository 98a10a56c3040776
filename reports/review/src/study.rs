//! A review from plans to answer: which runs it needs, and what they show.

mod basis;
mod claims;
mod contributors;
mod curves;
mod deployed;
mod events;
mod floors;
mod formula;
mod in_rounds;
mod mitigations;
mod open;
mod past;
mod periods;
mod phases;
mod production;
mod rows;
mod sets;
mod software;

use super::answer::{Answer, Figure};
use super::batch::Runs;
use super::compose::{self, Seen};
use super::failing::Failing;
use super::file::{Claim, Event, Measure, Review};
use super::models::real;
use super::outcome::Outcome;
use super::software::Software;
use super::strata::{Strata, Stratum};
use super::worlds::{self, Worlds};
use floors::Size;
use mitigations::Mitigated;
use scenarios::ScenarioError;
use sets::Candidate;
use sim::plan::Plan;
use sim::stack::Stack;
use std::collections::{BTreeMap, BTreeSet};

/// All runs of a review.
pub struct Study<'a> {
    review: &'a Review,
    strata: Strata<'a>,
    /// The seeds of an event and location, on average.
    seeds: u64,
    /// Whether its plans are [simplified](Self::sharing_runs).
    shares_runs: bool,
    /// Possible frequencies and durations of all inputs.
    worlds: Worlds,
    /// Events with shared causes, by location.
    shared: Vec<Stratum>,
    /// The baseline without shared causes, by node.
    private: Vec<Stratum>,
    /// What goes wrong besides `shared`: overlapping failures of one node at a time, and dependencies.
    shared_rest: Vec<Stratum>,
    /// The same besides `private`, where all failures may overlap.
    private_rest: Vec<Stratum>,
    /// The runs of each past outage.
    past: Vec<Stratum>,
    /// All that goes wrong without mitigations, on the seeds of the mitigations.
    unmitigated: Vec<Stratum>,
    /// Mitigations, one by one and in pairs.
    mitigated: Vec<Mitigated>,
    /// By claim: each number of replicas.
    floors: Vec<(&'a Claim, Vec<Size>)>,
    sets: Vec<Candidate>,
    software: Option<&'a Software>,
}

impl<'a> Study<'a> {
    /// Plans the review before it is measured which events make nodes fail.
    ///
    /// # Errors
    /// If a setting isn't one of the stack.
    pub fn new(review: &'a Review, stack: &'a dyn Stack) -> Result<Self, ScenarioError> {
        Self::with(review, stack, Failing::default())
    }

    /// Plans the review, given which events make nodes fail.
    ///
    /// # Errors
    /// If a setting isn't one of the stack.
    pub fn with(review: &'a Review, stack: &'a dyn Stack, failing: Failing) -> Result<Self, ScenarioError> {
        let strata = Strata::with(review, stack, failing);
        let (topology, seeds) = (&review.topology, review.seeds);
        Ok(Self {
            shared: strata.shared(topology, seeds)?,
            private: strata.private(topology, seeds)?,
            shared_rest: strata.rest(topology, true, seeds, seeds)?,
            private_rest: strata.rest(topology, false, seeds, seeds)?,
            past: past::strata(&strata)?,
            unmitigated: mitigations::strata_of(&strata, topology)?,
            mitigated: mitigations::all(&strata)?,
            floors: floors::sizes(&strata)?,
            sets: sets::candidates(&strata)?,
            ..Self::empty(strata)
        })
    }

    /// A study without runs.
    fn empty(strata: Strata<'a>) -> Self {
        let (shared, private, shared_rest, private_rest, past, unmitigated, mitigated, floors, sets) =
            Default::default();
        let (review, worlds) = (strata.review, Worlds::of(strata.review));
        Self {
            review,
            strata,
            seeds: review.seeds,
            shares_runs: false,
            worlds,
            shared,
            private,
            shared_rest,
            private_rest,
            past,
            unmitigated,
            mitigated,
            floors,
            sets,
            software: None,
        }
    }

    /// All plans, including duplicates.
    pub fn plans(&self) -> Vec<&Plan> {
        // Without `..`, so that the compiler asks for new strata here.
        let Self {
            review: _,
            strata: _,
            seeds: _,
            shares_runs: _,
            worlds: _,
            software: _,
            shared,
            private,
            shared_rest,
            private_rest,
            past,
            unmitigated,
            mitigated,
            floors,
            sets,
        } = self;
        let floors = floors.iter().flat_map(|(_, sizes)| sizes).flat_map(|step| [&step.events, &step.twin]);
        [shared, shared_rest, private, private_rest, past, unmitigated]
            .into_iter()
            .chain(mitigated.iter().map(|(_, strata)| strata))
            .chain(floors)
            .flatten()
            .flat_map(|stratum| &stratum.plans)
            .chain(sets.iter().flat_map(|set| &set.plans))
            .collect()
    }

    fn plans_mut(&mut self) -> impl Iterator<Item = &mut Plan> {
        let Self {
            shared,
            private,
            shared_rest,
            private_rest,
            past,
            unmitigated,
            mitigated,
            floors,
            sets,
            ..
        } = self;
        let floors = floors
            .iter_mut()
            .flat_map(|(_, sizes)| sizes)
            .flat_map(|step| [&mut step.events, &mut step.twin]);
        [shared, shared_rest, private, private_rest, past, unmitigated]
            .into_iter()
            .chain(mitigated.iter_mut().map(|(_, strata)| strata))
            .chain(floors)
            .flatten()
            .flat_map(|stratum| &mut stratum.plans)
            .chain(sets.iter_mut().flat_map(|set| &mut set.plans))
    }

    /// The answer that follows from `runs`.
    ///
    /// # Errors
    /// If a setting isn't one of the stack.
    pub fn answer(&self, runs: &Runs) -> Result<Answer, ScenarioError> {
        let review = self.review;
        let shared = Seen::all(&self.shared, runs);
        let all = self.correlated(runs);
        let claims = self.claims(runs)?;
        let down: f64 =
            all.iter().map(|one| one.stratum.per_year * one.mean(|outcome| one.down_hours(outcome))).sum();
        let mitigations = self.mitigations(runs);
        let (loss, down_hours) =
            (self.weighed(Measure::Loss, &all), self.with_inputs(Measure::Downtime, &all));
        let after = compose::a_year(&all, |_, outcome| {
            (outcome.down_after_seconds + outcome.restore_seconds) / 3_600.0
        });
        let plans: BTreeMap<String, bool> = self
            .plans()
            .into_iter()
            .map(|plan| (scenarios::store::plan_digest(plan), runs.of(plan).is_some()))
            .collect();
        let mut answer = Answer {
            rows: self.rows(&shared, runs),
            way: Vec::new(),
            has_stand_ins: false,
            caveats: Vec::new(),
            loss,
            down_hours,
            review: review.name.clone(),
            why: review.why.trim().to_owned(),
            horizon_hours: review.horizon_hours,
            confidence: review.confidence,
            run: review.run,
            first_seed: review.base,
            seeds: self.seeds,
            runs: plans.len() as u64,
            made: plans.values().filter(|made| **made).count() as u64,
            failed: self.failed(runs),
            claims,
            software: self.software(runs),
            events: self.events(&shared),
            dependencies: self.dependencies(),
            phases: self.phases(&all),
            past_outages: self.past_outages(runs),
            contributors: self.contributors(&all),
            after_trigger: (down > 0.0).then(|| after / down),
            blast_radius: events::blast_radius(&self.strata, &shared),
            common_causes: self.common_causes(&shared),
            floors: self.floor_answers(runs, &mitigations)?,
            mitigations,
            minimal_sets: sets::minimal(&self.sets, runs),
            production: review.production.clone(),
            curves: self.curves(&shared, &all)?,
            known_answers: super::known::answers(),
            not_modelled: self.not_modelled(&shared),
        };
        self.add_formula(&mut answer)?;
        answer.mark_guessed(self.guessed());
        Ok(self.of_system(&shared, answer))
    }

    /// All that goes wrong, with shared causes.
    fn correlated<'s>(&'s self, runs: &'s Runs) -> Vec<Seen<'s>> {
        [Seen::all(&self.shared, runs), Seen::all(&self.shared_rest, runs)].concat()
    }

    /// Duration of a run's load in hours.
    fn run_hours(&self) -> f64 {
        #[expect(clippy::cast_precision_loss, reason = "hours of a run")]
        let nanoseconds = self.review.run.duration_ns() as f64;
        nanoseconds / 3.6e12
    }

    fn failed(&self, runs: &Runs) -> Vec<String> {
        let failed = self.plans().into_iter().filter_map(|plan| {
            let Some(ran) = runs.of(plan) else {
                return Some("not run: the review was interrupted".to_owned());
            };
            let why = ran.why_none()?;
            let faults: Vec<&str> = plan.faults.iter().map(|fault| fault.name.as_str()).collect();
            Some(format!("{}, seed {}: {why}", faults.join(", "), plan.seed))
        });
        failed.collect::<BTreeSet<_>>().into_iter().collect()
    }

    /// Losses or hours of downtime per year.
    fn a_year(&self, measure: Measure, seen: &[Seen<'_>]) -> Figure {
        match measure {
            Measure::Loss => compose::losses(seen, self.review.confidence),
            Measure::Downtime => compose::down_hours(seen, self.review.confidence, self.run_hours()),
        }
    }

    /// The same, with the given ranges of inputs.
    fn with_inputs(&self, measure: Measure, seen: &[Seen<'_>]) -> Figure {
        self.widen(self.a_year(measure, seen), seen, measure, measured(measure))
    }

    /// Widens `figure`, the sum of `value` over a year of `seen`, by the given ranges of inputs. `measure` says whether these are
    /// events or hours.
    fn widen(
        &self,
        figure: Figure,
        seen: &[Seen<'_>],
        measure: Measure,
        value: impl Fn(&Seen<'_>, &Outcome, f64) -> f64,
    ) -> Figure {
        let exposed = |one: &Seen<'_>, _: &Outcome, hours: f64| match measure {
            _ if one.stratum.known().is_some() => 0.0,
            Measure::Loss => 1.0,
            Measure::Downtime => hours,
        };
        self.worlds.widen(figure, worlds::total(seen, value), worlds::total(seen, exposed))
    }

    /// All plans, by the names that answers use.
    pub fn plans_by_name(&self) -> BTreeMap<String, &Plan> {
        self.plans().into_iter().map(|plan| (plan_name(plan), plan)).collect()
    }

    /// The events after which a run ended with the service down.
    fn unrecovered<'s>(&self, shared: &[Seen<'s>]) -> Vec<&'s str> {
        let ends_down = |one: &&Seen<'_>| one.known().any(|outcome| outcome.ends_down(&self.review.run));
        let events = shared.iter().filter(ends_down).filter_map(|one| one.stratum.event.as_deref());
        Vec::from_iter(BTreeSet::from_iter(events))
    }

    fn not_modelled(&self, shared: &[Seen<'_>]) -> Vec<String> {
        let mut left_out: Vec<String> = [
            "people: the times to detect, respond and repair are inputs",
            "long events: only their beginning is simulated, and its steady state extrapolated",
            "two shared events at once, a shared event while a node is down, and failures in two roles at once",
            "wear, seasons and trends: frequencies are constant",
            "failures and costs of mitigations",
        ]
        .map(str::to_owned)
        .to_vec();
        if self.strata.deployed.is_some() {
            left_out.push(
                "replicas whose hosts fail at the same time by chance: that is what P^N has".to_owned(),
            );
            left_out.push(
                "overload of the replicas that are left, and the time to pull images and attach volumes"
                    .to_owned(),
            );
            left_out.push("surges of load, retry storms, growing data, migrations, operators' mistakes, and changes that damage data".to_owned());
        } else if !self.review.events.iter().any(|event| event.is_planned) {
            left_out.push("planned maintenance: no event has `planned = true`".to_owned());
        }
        if self.review.dependencies.is_empty() {
            left_out.push("other services that requests need: there is no `[[dependency]]`".to_owned());
        }
        let open = self.unrecovered(shared);
        if !open.is_empty() && self.strata.deployed.is_none() {
            left_out.push(format!(
                "downtime after the end of a run, where the service had not recovered by then (`run.after` makes runs longer): {}",
                open.join(", ")
            ));
        }
        let unread = |one: &&Seen<'_>| {
            one.stratum.plans.first().is_some_and(|plan| plan.boot().is_some())
                && one.known().any(|outcome| !outcome.drained)
        };
        let unread = Vec::from_iter(shared.iter().filter(unread).map(|one| one.stratum.name.as_str()));
        if !unread.is_empty() {
            left_out.push(format!(
                "losses that a run didn't see, since it couldn't read every replica in the end: {}",
                unread.join(", ")
            ));
        }
        let unserved = self.strata.failing.unserved;
        if unserved > 0.0 {
            left_out.push(format!(
                "requests that fail without any event: {} of them in a run without faults",
                super::figures::percent(unserved)
            ));
        }
        let constant =
            |event: &&Event| event.lasting.hours_p90.is_none() && event.lasting.hours_mean.is_none();
        let constant: Vec<&str> =
            self.review.events.iter().filter(constant).map(|event| event.name.as_str()).collect();
        if !constant.is_empty() && self.strata.deployed.is_none() {
            left_out.push(format!(
                "varying durations of events with only a median (add `down-hours-p90` or `down-hours-mean`): {}",
                constant.join(", ")
            ));
        }
        let load = super::figures::rough(self.review.topology.workload.rate_per_s);
        left_out.push(format!(
            "changing load: all runs have {load} requests/s, and a busier service has more requests at risk in an outage"
        ));
        if !self.floors.is_empty() {
            left_out.push(
                "under \"more replicas\": guessed causes in software; with all causes, independent failures that overlap; with independent failures, those of other roles"
                    .to_owned(),
            );
        }
        left_out
    }
}

/// The value of an outcome for a measure, if its event lasts the given hours.
fn measured(measure: Measure) -> impl Fn(&Seen<'_>, &Outcome, f64) -> f64 {
    move |one, outcome, hours| match measure {
        Measure::Loss => one.lost(outcome),
        Measure::Downtime => outcome.down_hours(hours),
    }
}

/// The event of a group of strata, or the name of overlapping failures.
fn name_of<'s>(seen: &[Seen<'s>]) -> &'s str {
    seen.first().map_or("", |one| one.stratum.event.as_deref().unwrap_or(&one.stratum.name))
}

/// Groups strata by event, in order. Overlapping failures stay single.
fn groups<'s>(all: &[Seen<'s>]) -> Vec<Vec<Seen<'s>>> {
    let mut groups: Vec<Vec<Seen<'s>>> = Vec::new();
    for one in all {
        match groups.last_mut() {
            Some(last) if name_of(last) == name_of(std::slice::from_ref(one)) => last.push(one.clone()),
            _ => groups.push(vec![one.clone()]),
        }
    }
    groups
}

/// The outcomes of `seen`, each with the share of its events that it stands for. A rare location has more runs than its share.
fn weighted<'s>(seen: &[Seen<'s>]) -> Vec<(f64, &'s Outcome)> {
    let mut all = Vec::new();
    for one in seen {
        let each = one.stratum.per_year / real(one.known().count() as u64);
        all.extend(one.known().map(|outcome| (each, outcome)));
    }
    let whole: f64 = all.iter().map(|(weight, _)| weight).sum();
    all.into_iter().map(|(weight, outcome)| (weight / whole, outcome)).collect()
}

/// The file name of a run's plan.
pub(crate) fn plan_name(plan: &Plan) -> String {
    format!("{}-seed{}.toml", scenarios::store::plan_digest(plan), plan.seed)
}

/// The run that contributes most to the first of `measures` to which any run contributes. Ties go to the first, so equal reviews
/// name equal runs.
fn heaviest(seen: &[Seen<'_>], measures: &[Measure]) -> Option<String> {
    let mut heaviest: Option<(f64, &Plan)> = None;
    for measure in measures {
        for one in seen {
            for (plan, outcome) in one.stratum.plans.iter().zip(&one.outcomes) {
                let Some(outcome) = outcome else { continue };
                #[expect(clippy::cast_precision_loss, reason = "for an order")]
                let harm = match measure {
                    Measure::Loss => outcome.lost as f64,
                    Measure::Downtime => one.down_hours(outcome),
                };
                let weight = one.stratum.per_year * harm;
                if heaviest.is_none_or(|(most, _)| weight > most) {
                    heaviest = Some((weight, plan));
                }
            }
        }
        if heaviest.is_some_and(|(weight, _)| weight > 0.0) {
            break;
        }
    }
    heaviest.map(|(_, plan)| plan_name(plan))
}
