//! Studies one entrance of a deployed system.

use super::exposures::{self, Exposed};
use super::needs::Way;
use super::surveyed::Surveyed;
use super::worth::Worth;
use super::{LEDGER, advice, claims, doubts, fleet, gaps, rows, shards, stated, variants};
use crate::cli::ReviewArgs;
use crate::commands::survive::say;
use crate::exit::Exit;
use crate::program::Program;
use anyhow::{Context as _, Result, ensure};
use catalogue::spread::Row;
use import::IdleSafeguard;
use programs::cluster::Fleet;
use review::answer::{Answer, ClaimVerdict, Figure, Idle};
use review::batch::Runs;
use review::deployed::{Cure, Deployed, RUN, down_hours, frequency_of};
use review::failing::UNSERVED_MAX;
use review::figures::percent;
use review::file::{Inputs, Measure};
use review::outcome::Frame;
use review::software::{Exposure, Software};
use review::study::Study;
use scenarios::campaign::{Campaign, Shard};
use scenarios::case::Case;
use sim::plan::Plan;
use std::ops::Range;
use std::time::Duration;
use survive::trial::{Effort, Remedy, Subject};

/// Runs of a case; cures get a third. Those of programs take far longer than those of stand-ins.
const SEEDS_OF_STAND_INS: u64 = 12;
const SEEDS_OF_PROGRAMS: u64 = 3;
/// A case that costs fewer seconds a year needs no cure.
const SECONDS_LEAST: f64 = 1.0;

/// What an entrance is reviewed with.
#[derive(Clone, Copy)]
pub(super) struct Context<'a> {
    pub(super) program: &'a Program,
    pub(super) campaign: &'a Campaign,
    pub(super) given: &'a Inputs,
    pub(super) surveyed: &'a Surveyed,
    pub(super) ready_ns: u64,
    /// What the shared causes did to the programs.
    pub(super) measured: &'a [Row],
    pub(super) idle: &'a [IdleSafeguard],
}

/// An entrance under review.
pub(super) struct Entrance<'a> {
    pub(super) context: Context<'a>,
    /// The given ones, with the logged outages on its way.
    pub(super) inputs: Inputs,
    pub(super) subject: Subject,
    pub(super) fleet: Fleet,
}

impl<'a> Entrance<'a> {
    pub(super) fn new(context: Context<'a>, subject: &Subject) -> Result<Self> {
        let Context { given, surveyed, ready_ns, .. } = context;
        let needed = subject.roles().filter(|role| !surveyed.is_optional(role));
        let inputs = given.with_outages_of(&Vec::from_iter(needed.cloned()));
        let subject = stated::with_quorums(&variants::with_starts(subject, &surveyed.starts_ns), &inputs)?;
        let fleet = fleet::of(&subject, &inputs, surveyed, ready_ns);
        Ok(Self { context, inputs, subject, fleet })
    }

    /// The same entrance of a changed `subject`.
    pub(super) fn with(&self, subject: &Subject) -> Result<Self> {
        Self::new(self.context, subject)
    }

    /// Its answer without any fixes; `None` if no event can happen, or a run has no outcome.
    pub(super) fn estimate(&self, seeds: u64) -> Result<Option<Answer>> {
        let (deployed, software) = self.planned(seeds);
        let Some(review) = deployed.review_with(&self.inputs, &software, self.subject.plan()) else {
            return Ok(None);
        };
        let runs = self.run(deployed.runs(), Runs::default(), "trying other dependencies")?;
        let study =
            Study::of(&review, self.context.program.stack.as_ref(), &deployed)?.with_software(&software);
        Ok(Some(study.answer(&runs)?)
            .filter(|answer| answer.failed.is_empty() && deployed.unserved(&runs) <= UNSERVED_MAX))
    }

    /// Its downtime a year alone, which takes far less time than an answer; `None` if a run has no outcome.
    pub(super) fn own_hours(&self, seeds: u64) -> Result<Option<f64>> {
        let (deployed, software) = self.planned(seeds);
        let Some(review) = deployed.review_with(&self.inputs, &software, self.subject.plan()) else {
            return Ok(Some(0.0));
        };
        let runs = self.run(deployed.runs(), Runs::default(), "trying it alone")?;
        let modelled: f64 = software.counted().map(Exposure::down_hours).sum();
        Ok(down_hours(&review, &deployed.cases, &runs).map(|hours| hours + modelled))
    }

    fn seeds(&self, arguments: &ReviewArgs) -> u64 {
        arguments.seeds.unwrap_or(if self.subject.has_stand_ins {
            SEEDS_OF_STAND_INS
        } else {
            SEEDS_OF_PROGRAMS
        })
    }

    /// Makes the runs of its cases that belong to `shard`, and returns how the worst ended.
    pub(super) fn run_share(&self, arguments: &ReviewArgs, shard: Shard) -> Result<Option<Exit>> {
        ensure!(
            self.subject.has_stand_ins,
            "`--shard` isn't for an application's own programs, whose runs depend on the CPU times of their host"
        );
        let (deployed, _) = self.planned(self.seeds(arguments));
        Ok(super::trouble(&self.run(
            shards::share(shard, deployed.runs()),
            Runs::default(),
            "trying events",
        )?))
    }

    /// The claims of `answer` that `study` misses only with the guessed time of a restore.
    fn missed_by_guess(
        &self,
        (study, cases): (&Study<'_>, &[Case]),
        answer: &Answer,
        runs: &mut Runs,
    ) -> Result<Vec<String>> {
        let inputs = &self.inputs;
        if !empties_a_store(cases, runs) || inputs.restore_seconds.is_some() || inputs.counts_guesses {
            return Ok(Vec::new());
        }
        runs.set_restore(0.0);
        let without = study.answer(runs)?;
        runs.set_restore(Duration::from_secs(inputs.restore()).as_secs_f64());
        let names = claims::binding(answer).map(|claim| claim.name.clone());
        Ok(names.filter(|name| claims::binding(&without).all(|claim| claim.name != *name)).collect())
    }

    /// Runs its cases, and then those with the cures that they suggest. Also returns how the worst run ended, and the claims
    /// that only a guessed restore misses.
    pub(super) fn study(
        &self,
        arguments: &ReviewArgs,
        way: &Way<'_>,
    ) -> Result<(Answer, Option<Exit>, Vec<String>)> {
        let Self { context: Context { program, campaign, surveyed, .. }, inputs, subject, fleet } = self;
        let seeds = self.seeds(arguments);
        let (mut deployed, mut software) = self.planned(seeds);
        let review = deployed.review_with(inputs, &software, subject.plan());
        let review = review.context("no event can happen: all have the frequency 0")?;
        let mut runs = self.run(deployed.runs(), Runs::default(), "trying events")?;
        let unserved = deployed.unserved(&runs);
        ensure!(
            unserved <= UNSERVED_MAX,
            "without any event, {} of the {} fail; if a pod finds no host, add `--hosts` or `--zones`",
            percent(unserved),
            review.why
        );
        if arguments.campaign.fail_fast {
            let study = Study::of(&review, program.stack.as_ref(), &deployed)?.with_software(&software);
            let answer = study.answer(&runs)?;
            let guessed = self.missed_by_guess((&study, &deployed.cases), &answer, &mut runs)?;
            if !claims::failing(&answer, &guessed, &arguments.campaign.known).is_empty() {
                campaign.fail_fast();
            }
        }
        let is_stopped = || campaign.end().is_some();
        if !is_stopped() {
            runs = self.try_cures(&mut deployed, &mut software, runs)?;
        }
        let study = Study::of(&review, program.stack.as_ref(), &deployed)?.with_software(&software);
        let (mut answer, trouble) = (study.answer(&runs)?, super::trouble(&runs));
        super::keep_plans(&mut answer, &study, &super::folder(program))?;
        for patch in answer.mitigations.iter_mut().flat_map(|one| &mut one.patch) {
            *patch =
                import::as_values(&arguments.file, &arguments.compose.files, patch).unwrap_or(patch.clone());
        }
        answer.software.unsimulated = stated::unsimulated(inputs, (subject, fleet), &review, &deployed.cases);
        self.leave_losses_open(&mut answer);
        if empties_a_store(&deployed.cases, &runs) {
            let hours = Duration::from_secs(inputs.restore()).as_secs_f64() / 3_600.0;
            answer.software.grounds.restore = Some((hours, inputs.restore_seconds.is_some()));
            answer.software.grounds.unpatched_stores = variants::without_volumes(subject);
        }
        let missed_by_guess = self.missed_by_guess((&study, &deployed.cases), &answer, &mut runs)?;
        answer.mark_guessed(doubts::guessed(&answer, inputs));
        answer.software.grounds = doubts::grounds(self, way, surveyed, &answer)?;
        // A dependency has one status, that of its evidence.
        for (stop, need) in answer.way.iter_mut().zip(&answer.software.grounds.needs) {
            stop.why = format!("{}: {}{}", need.certainty.word(), need.evidence, stop.why);
        }
        answer.software.grounds.file = super::needs_file(program, subject.name()).display().to_string();
        if !is_stopped() {
            answer.software.advice = advice::all(self, &review, &deployed.cases, &mut answer)?;
            Worth { entrance: self, deployed: &deployed, review: &review }.add(&mut answer, runs)?;
        }
        answer.software.grounds.idle = self.context.idle.iter().map(|one| idle(one, &answer)).collect();
        rows::complete(&mut answer, self.exposed(&deployed.cases), self.measured());
        Ok((answer, trouble, missed_by_guess))
    }

    /// Adds the cures that its `runs` suggest, and the corrections of its idle safeguards, and makes their runs too.
    fn try_cures(&self, deployed: &mut Deployed, software: &mut Software, runs: Runs) -> Result<Runs> {
        let mut remedies = remedies(&self.subject, &deployed.cases, &self.inputs, &runs);
        remedies
            .splice(..0, self.context.idle.iter().filter_map(|one| variants::repaired(&self.subject, one)));
        let few = deployed.seeds.div_ceil(3);
        for Remedy { name, patch, contains, subject } in remedies {
            let cases = self.cases(&subject, few);
            software
                .cured
                .push(exposures::all(Exposed { fleet: &self.fleet_of(&subject), ..self.exposed(&cases) }));
            deployed.cures.push(Cure { name, patch, contains, cases });
        }
        if deployed.cures.is_empty() {
            return Ok(runs);
        }
        deployed.uncured = self.cases(&self.subject, few);
        self.run(deployed.runs(), runs, "trying fixes")
    }

    /// What was measured, unless stand-ins serve it.
    fn measured(&self) -> &[Row] {
        if self.subject.has_stand_ins { &[] } else { self.context.measured }
    }

    /// Keeps hours of production that come from an incident log from deciding claims about lost data.
    fn leave_losses_open(&self, answer: &mut Answer) {
        if self.context.given.production.is_none() && self.inputs.production.is_some() {
            for claim in answer.claims.iter_mut().filter(|claim| claim.measure == Measure::Loss) {
                claim.production.figure =
                    Figure::None { reason: "an incident log doesn't tell of lost data".to_owned() };
                claim.production.verdict = ClaimVerdict::Open;
            }
        }
    }

    /// What can happen to it: in runs, and in software.
    fn planned(&self, seeds: u64) -> (Deployed, Software) {
        let Self { inputs, subject, fleet, .. } = self;
        let (caveats, unchecked_writes) = gaps::caveats(subject, fleet, inputs);
        let deployed = Deployed {
            name: subject.name().to_owned(),
            way: gaps::way(subject),
            cases: self.cases(subject, seeds),
            uncured: Vec::new(),
            cures: Vec::new(),
            seeds,
            has_stand_ins: subject.has_stand_ins,
            caveats,
            unchecked_writes,
        };
        // Where a caller names one pod, P^N is about that.
        let quorums = deployed.way.iter().filter_map(|stop| {
            let quorum = fleet.objects.quorum_of(&stop.roles[0]).filter(|one| one.pods <= stop.replicas)?;
            Some((stop.name(), quorum.pods))
        });
        let (exposures, quorums) = (exposures::all(self.exposed(&deployed.cases)), quorums.collect());
        (deployed, Software { exposures, cured: Vec::new(), quorums })
    }

    /// Its fleet, in a review that runs these `cases`.
    pub(super) fn exposed<'s>(&'s self, cases: &'s [Case]) -> Exposed<'s> {
        Exposed {
            fleet: &self.fleet,
            inputs: &self.inputs,
            surveyed: self.context.surveyed,
            cases,
            measured: self.measured(),
            // Kubernetes starts its pods again, and the containers of a compose file share one host.
            blackouts: if self.fleet.hosts.is_empty() { &exposures::BLACKOUTS[..2] } else { &[] },
        }
    }

    /// The fleet of a changed `subject`.
    pub(super) fn fleet_of(&self, subject: &Subject) -> Fleet {
        fleet::of(subject, &self.inputs, self.context.surveyed, self.context.ready_ns)
    }

    /// The cases of `subject` that are run.
    pub(super) fn cases(&self, subject: &Subject, seeds: u64) -> Vec<Case> {
        let seconds = |kind: &str| {
            let lasting = self.inputs.frequency(kind).and_then(|one| one.lasting);
            lasting
                .map_or(u64::MAX, |one| Duration::from_secs_f64(one.hours_mean() * 3_600.0).as_secs().max(1))
        };
        let mut all = subject.cases(Effort { seeds, seconds: &seconds });
        all.retain_mut(|case| {
            case.places *= exposures::share_of_runs(self.exposed(&[]), case);
            case.places > 0.0
        });
        all
    }

    /// Makes those of the `wanted` runs that weren't made `before`.
    pub(super) fn run<'p>(
        &self,
        wanted: impl Iterator<Item = &'p (Plan, Range<u64>)>,
        before: Runs,
        what: &str,
    ) -> Result<Runs> {
        let Self { context: Context { program, campaign, .. }, subject, .. } = self;
        let mut wanted = wanted.peekable();
        if wanted.peek().is_none() {
            return Ok(before);
        }
        // The files of programs may have changed since the last review.
        let ledger = subject.has_stand_ins.then(|| super::folder(program).join(LEDGER));
        say(program, &format!("requests to {}: {what} …", subject.way[0].roles.join(" or ")));
        let ((batch, progress), users_apart) =
            (super::batch(program, campaign, &RUN, ledger.as_deref()), subject.users_apart());
        let plans = wanted.map(|(plan, lasts)| (plan, Some(Frame { lasts: lasts.clone(), users_apart })));
        let mut runs = batch.resume(before, plans, &progress)?;
        runs.set_restore(Duration::from_secs(self.inputs.restore()).as_secs_f64());
        Ok(runs)
    }
}

/// `one` with what its correction saves in `answer`.
fn idle(one: &IdleSafeguard, answer: &Answer) -> Idle {
    let tried = answer.mitigations.iter().find(|tried| tried.names == [variants::correction(one)]);
    Idle::new(one.name.clone(), one.why.clone(), tried.map(|tried| -tried.down_hours.value))
}

fn empties_a_store(cases: &[Case], runs: &Runs) -> bool {
    let mut outcomes =
        cases.iter().flat_map(|case| &case.runs).filter_map(|(plan, _)| runs.of(plan)?.outcome());
    outcomes.any(|one| one.is_emptied)
}

/// What to try against those of `cases` whose `runs` had downtime or lost data.
fn remedies(subject: &Subject, cases: &[Case], inputs: &Inputs, runs: &Runs) -> Vec<Remedy> {
    let hurts = |case: &&Case| {
        let per_year = frequency_of(inputs, case).map_or(0.0, |one| one.rate.per_year);
        let mut outcomes = case.runs.iter().filter_map(|(plan, _)| runs.of(plan)?.outcome());
        outcomes.any(|one| per_year * (one.down_within_seconds + one.down_after_seconds) > SECONDS_LEAST)
    };
    let mut all = subject.remedies(&Vec::from_iter(cases.iter().filter(hurts)));
    // With programs, there is time for only the largest.
    all.drain(..if subject.has_stand_ins { 0 } else { all.len().saturating_sub(1) });
    let mut outcomes =
        cases.iter().flat_map(|case| &case.runs).filter_map(|(plan, _)| runs.of(plan)?.outcome());
    all.extend(outcomes.any(|one| one.lost > 0).then(|| variants::with_volumes(subject)).flatten());
    all
}
